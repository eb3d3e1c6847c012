-- tools/rehearsal/clients.lua: the clients of a simulated cluster that was restored from a backup.
--
-- They call what the version in force offers, as in `tidelock sim`: by its workload, or by its declared arguments. Half of the calls that are
-- made up get a key of the backup for their first argument. Only answers of the new version are judged.
local random_calls, packed, wire = require 'tools.native.random_calls', require 'tools.packed', require 'tidelock.wire'
local is_end_user = require 'tools.native.machine'.is_end_user

local clients = {}
clients.__index = clients

local COUNT, PAUSE_MS, TIMEOUT_MS, SESSION_MS = 4, 40, 1000, 60000

local function unpacked(bytes) return (select(2, wire.unpack(bytes))) end

--- Makes the clients.
---@param cluster table draw(n), prng, ask(name, args, how) -> a number or nil, world, ahead_ms (of the cluster's clocks)
---@param keys any[] of the backup
function clients.new(cluster, keys)
  local self = setmetatable({ cluster = cluster, list = {}, keys = { string = {}, number = {} }, ok = 0, refused = 0, unknown = 0, ok_new = 0 },
    clients)
  for _, key in ipairs(keys) do
    for _, element in ipairs(type(key) == 'table' and key or { key }) do table.insert(self.keys[type(element)] or {}, element) end
  end
  for id = 1, COUNT do self.list[id] = { id = id, at = 0, seq = 0 } end
  return self
end

--- From now on the clients call this version. A module that lists no commands and has no workload gets no calls.
---@param version { bundle: string, shape: table, runtime?: integer }
---@param judged boolean
function clients:use(version, judged)
  local calls = random_calls.new(version.bundle, self.cluster.prng, nil, version.runtime)
  self.version = calls and { calls = calls, judged = judged, made_up = not version.shape.workload }
end

local function with_real_key(self, args)
  local parts = wire.parts(args)
  local keys = parts[1] and self.keys[type(unpacked(parts[1]))]
  if not keys or #keys == 0 or self.cluster.draw(2) == 1 then return args end
  parts[1] = wire.pack(keys[self.cluster.draw(#keys)])
  return packed.list(#parts, parts)
end

local function begin(self, client)
  local cluster, version = self.cluster, self.version
  local name, args, query, ticket = version.calls:next(client.id, math.max(0, cluster.world:now() + cluster.ahead_ms))
  if not name then return end
  local call, how = { version = version, name = name, query = query }, { timeout = TIMEOUT_MS, query = query }
  local user = ticket and is_end_user(ticket[4]) and ticket[4] or nil -- the cluster would refuse the name of a token that it does not have
  how.caller = user and wire.pack(ticket) or nil
  call.args = version.made_up and with_real_key(self, args) or args
  if version.calls:demands_session(name) then
    if user ~= client.user then client.user, client.session = user, nil end
    if not client.session then call = { name = 'tidelock.session_open', args = wire.pack { SESSION_MS } } end
    client.seq = client.seq + 1
    how.session, how.seq, how.query = client.session, client.seq, client.session and query
  end
  call.number = cluster.ask(call.name, call.args, how)
  client.call = call.number and call
end

-- Takes the reply to a client's call. -> why the new version must not answer so, or nil
local function finish(self, client, kind, value, index, definite)
  local call, version = client.call, client.call.version
  client.call = nil
  if not version then
    client.session = kind == 'ok' and unpacked(value) or nil
    return nil
  end
  local outcome = kind == 'ok' and 'ok' or kind == 'error' and definite and 'refused' or 'unknown'
  self[outcome] = self[outcome] + 1
  version.calls:add_result(client.id, outcome, value)
  if outcome == 'refused' and unpacked(value).code == 'SESSION_EXPIRED' then client.session = nil end
  if outcome == 'unknown' then return nil end
  if not version.judged then return outcome == 'ok' and not call.query and version.calls:learn(call.name, call.args, value, true) or nil end
  self.ok_new = self.ok_new + (outcome == 'ok' and 1 or 0)
  return version.calls:judge(client.id, call.name, call.args, call.query, outcome == 'ok', value, index)
end

--- Takes replies, and makes the calls whose time has come.
---@return string? wrong
function clients:turn()
  local world = self.cluster.world
  for _, client in ipairs(self.list) do
    if client.call then
      local kind, value, index, definite = world:reply(client.call.number)
      local wrong = kind and finish(self, client, kind, value, index, definite)
      if wrong then return wrong end
    elseif self.version and world:now() >= client.at then
      client.at = world:now() + self.cluster.draw(PAUSE_MS)
      local made, why = pcall(begin, self, client)
      if not made then return why end
    end
  end
end

return clients
