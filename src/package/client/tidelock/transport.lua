-- tidelock/transport.lua: how tidelock.client reaches a node in plain Lua: by LuaSocket, by OpenResty's cosockets, or by sockets of the caller.
--
--   local dial, why = transport.dialer{ connect = f }         f(host, port, seconds) -> a connected socket; nil, why
--   local socket, why, looked_up, reason = dial('127.0.0.1', 7301, 0.5)
--
-- A caller's socket has the methods that both libraries share: send(bytes), receive(count), settimeout(time), close(). They return nil, why on
-- failure. A socket with the method `setkeepalive`, like those of OpenResty, counts its time-outs in ms, any other in seconds. If it has
-- `receiveany`, that is called in place of `receive`.
--
-- The binary has another file of this name, lua/tidelock/transport.lua.
local transport = {}

-- Returns what f gives, or nil if it raises an error.
local function attempt(f, ...)
  local good, value = pcall(f, ...)
  return good and value or nil
end

local ngx, socket = attempt(function() return _G.ngx end), attempt(require, 'socket')

-- Time in seconds.
transport.now = ngx and ngx.now or socket and socket.gettime
transport.sleep = ngx and ngx.sleep or socket and socket.sleep

local CHUNK_BYTES = 65536
local TIMEOUT_MAX = 3600 -- seconds
local FRESH_MS = 1000

-- The reasons that libraries give when the time is over
local timeouts = { timeout = true, wantread = true, wantwrite = true, ['Operation timed out'] = true }

-- --- a socket as tidelock.client needs it ---

local stream = {}
stream.__index = stream

-- 0 means: do not wait. Cosockets would take it as "the default time", so they wait for 1 ms.
local function set_timeout(self, seconds)
  seconds = math.min(math.max(seconds, 0), TIMEOUT_MAX)
  self.socket:settimeout(self.counts_ms and math.max(1, math.ceil(seconds * 1000)) or seconds)
end

-- Reads what has arrived, and waits for the first byte of it. -> bytes, which may be '', why there are no more
local function read(self, seconds)
  local raw = self.socket
  set_timeout(self, seconds)
  if raw.receiveany then
    local bytes, why, part = raw:receiveany(CHUNK_BYTES)
    return bytes or part or '', why
  end
  local first, why = raw:receive(1)
  if not first then return '', why end
  set_timeout(self, 0)
  local rest, problem, part = raw:receive(CHUNK_BYTES)
  return first .. (rest or part or ''), problem
end

--- Sends bytes. Gives up if nothing of them can be sent for so many seconds.
---@param bytes string
---@param seconds number
---@return true? sent
---@return string? why
function stream:send(bytes, seconds)
  set_timeout(self, seconds)
  local sent, why, part = self.socket:send(bytes)
  while not sent and timeouts[why] and (part or 0) > 0 and part < #bytes do
    local before = part
    sent, why, part = self.socket:send(bytes, before + 1)
    if not sent and part <= before then break end
  end
  if sent then return true end
  return nil, 'send: ' .. tostring(why)
end

--- Waits for bytes.
---@param seconds number
---@return string? bytes '': the other side has closed
---@return string? why 'timeout', or another reason
function stream:receive(seconds)
  local bytes, why = self.early, nil
  self.early = ''
  if bytes == '' then bytes, why = read(self, seconds) end
  if bytes ~= '' then
    self.heard = self.now()
    return bytes
  end
  if why == 'closed' then return '' end
  return nil, timeouts[why] and 'timeout' or 'receive: ' .. tostring(why)
end

--- Returns true if the other side may still answer. `receive` gives later what it has sent meanwhile.
---@return boolean
function stream:is_open()
  -- A cosocket cannot look without waiting, so it looks only after a silence.
  if self.counts_ms and self.heard and self.now() - self.heard < FRESH_MS then return true end
  local bytes, why = read(self, 0)
  self.early = self.early .. bytes
  return why == nil or timeouts[why] == true
end

function stream:close() self.socket:close() end

-- --- connecting ---

local function by_ngx(host, port, seconds)
  local new = ngx.socket.tcp()
  new:settimeout(math.max(1, math.ceil(seconds * 1000)))
  -- In the default pool, HOST:PORT, a Redis or HTTP library may have left a connection to this node.
  local options = { pool = 'tidelock:' .. host .. ':' .. port }
  local good, why = new:connect(host:find(':', 1, true) and '[' .. host .. ']' or host, port, options)
  if good then return new end
  return nil, why
end

local function by_luasocket(host, port, seconds)
  local new = socket.tcp()
  new:settimeout(seconds)
  local good, why = new:connect(host, port)
  if good then
    new:setoption('tcp-nodelay', true)
    return new
  end
  new:close()
  return nil, why
end

--- Returns the function that connects a client with these options (tidelock.client_options).
---@param options tidelock.client_options
---@return fun(host: string, port: integer, seconds: number)? dial -> a socket, why not, seconds of the lookup, which no library tells
---@return string? why
---@return nil is_encrypted this is not known
---@return boolean? is_callers the caller makes the sockets, and so decides what protects the token
function transport.dialer(options)
  local connect = options.connect or ngx and by_ngx or socket and by_luasocket
  if not connect then return nil, 'there is neither LuaSocket nor OpenResty: install luasocket, or give the option `connect`' end
  if not (options.now and options.sleep) and not transport.now then
    return nil, 'there is neither LuaSocket nor OpenResty: give the options `now` and `sleep`, too, which count in ms'
  end
  if options.key or options.ca then return nil, 'for TLS, give the option `connect`, and have it return an encrypted socket' end
  if os.getenv 'TIDELOCK_TLS_CA' and not options.connect then
    return nil, 'TIDELOCK_TLS_CA asks for TLS: give the option `connect`, and have it return an encrypted socket, or unset the variable'
  end
  local now = options.now or function() return transport.now() * 1000 end
  return function(host, port, seconds)
    local new, why = connect(host, port, math.max(seconds, 0.001))
    if new then return setmetatable({ socket = new, now = now, counts_ms = new.setkeepalive ~= nil, early = '' }, stream), nil, 0 end
    if timeouts[why] then return nil, 'connect: timed out', 0, 'timeout' end
    -- The client reports a failure of TLS rather than the timeout of its last attempt.
    return nil, 'connect: ' .. tostring(why), 0, tostring(why):find 'certificate' and 'tls' or 'other'
  end, nil, nil, options.connect ~= nil
end

return transport
