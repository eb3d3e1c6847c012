-- tidelock/transport.lua: how tidelock.client reaches a node, by the sockets of the binary, plain or with TLS.
--
--   local dial, why = transport.dialer{ ca = 'cluster.crt' }
--   local socket, why, looked_up, reason = dial('127.0.0.1', 7301, 0.5)      within seconds; looked_up: how long it took to find the address
--
-- The client for plain Lua has another file of this name, src/package/client/tidelock/transport.lua. Its sockets have the same methods: send,
-- receive, is_open, close.
local sys = require 'tidelock.sys'

local transport = {}

-- Time in seconds. (Scripts on virtual time load this file, and have no such functions.)
function transport.now() return sys.now() end
function transport.sleep(seconds) sys.sleep(seconds) end

-- Waits for input on one of these sockets. -> whether there is some
function transport.poll(sockets, seconds) return sys.poll(sockets, seconds) end

-- The files of clients that name none, instead of those of the environment: { key = FILE, ca = FILE, cert = FILE, cert_key = FILE }
transport.files = nil

-- Returns transport.files, or those of the environment.
function transport.default_files()
  return transport.files or { key = os.getenv('TIDELOCK_CLUSTER_KEY'), ca = os.getenv('TIDELOCK_TLS_CA') }
end

local contexts = {} -- for TLS, by the files

-- Returns what sys.connect needs for TLS; nil: connections are plain; nil, why: a file cannot be used.
local function context_of(options, is_visitor)
  local files = (options.key or options.ca) and options or transport.default_files()
  if files.key == '' then return nil, '--cluster-key or TIDELOCK_CLUSTER_KEY is empty; name the file of the key, or leave it unset' end
  if files.ca == '' then return nil, '--tls-ca or TIDELOCK_TLS_CA is empty; name the trusted certificates, or leave it unset' end
  if is_visitor then
    if files.key and not files.ca then
      return nil, "a visitor cannot use the cluster key: give the cluster's certificate as `ca` or TIDELOCK_TLS_CA"
    end
    files = { ca = files.ca }
  end
  local key, ca = files.key, files.ca
  if not key and not ca then return nil end
  if key and ca then ca = nil end -- the key says enough
  local name = (key or '') .. '\0' .. (ca or '') .. '\0' .. (files.cert or '')
  if not contexts[name] then
    local made, why = sys.tls { key = key, ca = ca ~= 'system' and ca or nil, cert = files.cert, cert_key = files.cert_key }
    if not made then return nil, why end
    contexts[name] = made
  end
  return contexts[name]
end

-- Returns the names of the cluster keys in the default files, the oldest first. It reads no file twice, because that may be a pipe.
---@return string[]
function transport.keys()
  local tls = context_of {}
  return tls and { sys.tls_keys(tls) } or {}
end

-- Returns the function that connects a client with these options (tidelock.client.new). A visitor's shows no key or certificate.
-- -> function, nil, true if it encrypts; nil, why: a file cannot be used
function transport.dialer(options, is_visitor)
  local tls, why = context_of(options, is_visitor)
  if why then return nil, why end
  return function(host, port, seconds) return sys.connect(host, port, seconds, tls) end, nil, tls ~= nil
end

return transport
