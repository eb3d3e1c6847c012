-- cli/join_options.lua: finds the options of `tidelock start` that a new node needs to be accepted by a cluster.
local address, client, transport = require 'tidelock.address', require 'tidelock.client', require 'tidelock.transport'
local quote = require 'internal.shell'.quote

--- Derives the options from a member's metrics. Files that this command does not know appear as placeholders in capitals.
---@param metrics string the result of tidelock.metrics; empty if no member gave it
---@param listen string the address of the new node
---@param options table<string, any> the options of this command
---@return string words each option after a space
---@return string[] notes what the operator has to provide on the new machine
return function(metrics, listen, options)
  local files, words, notes = transport.default_files(), {}, {}
  local function file(path, placeholder) return path and quote(path) or placeholder end
  local function is_set(name) return metrics:find('\n' .. name .. ' 1\n', 1, true) ~= nil end
  local has_key = files.key ~= nil or metrics:find('\ntidelock_cluster_key{', 1, true) ~= nil
    or metrics == '' and files.ca ~= nil -- never suggest --insecure for a cluster that is reached by TLS
  local is_proven, allows_plain = has_key or is_set 'tidelock_members_proven', is_set 'tidelock_plain_allowed'
  if client.cluster_id then words[#words + 1] = '--cluster-id ' .. client.cluster_id end
  if has_key then
    words[#words + 1] = '--key ' .. file(files.key, 'CLUSTER_KEY_FILE')
    notes[#notes + 1] = "--key names a copy of the cluster's key file on that machine"
  elseif is_proven then words[#words + 1] = '--tls-ca ' .. file(files.ca ~= 'system' and files.ca or nil, 'CA_FILE') end
  if is_proven and not has_key or metrics:find '\ntidelock_certificate_end_seconds [1-9]' then
    words[#words + 1] = '--tls-cert CERT_FILE --tls-key KEY_FILE'
    notes[#notes + 1] = ('CERT_FILE is a certificate for %s, and KEY_FILE its private key'):format(address.one(listen).host)
  end
  if allows_plain then words[#words + 1] = '--allow-plain' end
  local is_local = address.is_loopback(address.one(listen).host)
  if allows_plain or not is_proven then words[#words + 1] = is_local and '--trust-local' or '--insecure' end
  if not is_proven and options['token-file'] then words[#words + 1] = '--token-file ' .. quote(options['token-file'])
  elseif not is_proven and client.given_token() then notes[#notes + 1] = 'to join, it needs an admin token in TIDELOCK_TOKEN' end
  return words[1] and ' ' .. table.concat(words, ' ') or '', notes
end
