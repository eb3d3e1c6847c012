-- spec/support/operator.lua: a pinned cluster of three real nodes with a key, and the single steps that an operator takes on it.
local P = require 'spec.support.processes'
local closed_port = require 'spec.support.closed_port'

local Operator = {}
Operator.__index = Operator

function Operator.new()
  local p = P.new(3)
  p.times = ''
  -- ids: the members, with the one that was changed last at the end. writes: how many were acknowledged.
  return setmetatable({ p = p, key = p:path 'cluster.key', ids = { 1, 2, 3 }, last_id = 3, directories = {}, made = 0, writes = 0 }, Operator)
end

function Operator:address(id) return '127.0.0.1:' .. self.p.ports[id] end

function Operator:new_address(id) self.p.ports[id] = closed_port() end

function Operator:data(id) return self.p:path(self.directories[id]) end

function Operator:new_directory(id)
  self.made = self.made + 1
  self.directories[id] = 'data' .. self.made
end

function Operator:cluster_option()
  local members = {}
  for i, id in ipairs(self.ids) do members[i] = id .. '=' .. self:address(id) end
  return '--cluster ' .. table.concat(members, ',')
end

function Operator:client_options()
  local addresses = {}
  for i, id in ipairs(self.ids) do addresses[i] = self:address(id) end
  return (' --to %s --cluster-key %s %s'):format(table.concat(addresses, ','), self.key, self.pin or '')
end

-- Runs a command against the cluster, and returns its output. It must succeed.
function Operator:ask(command) return self.p:says(command .. ' --timeout 60s' .. self:client_options(), 0) end

function Operator:log(id) return self.p:read(self.directories[id] .. '.log') end

-- Starts a node with exactly these further options. Returns true once it listens, or false and its log if it exits.
function Operator:launch(id, options)
  local p = self.p
  p:write(self.directories[id] .. '.log', '')
  p:start(id, self.directories[id], options)
  local exited
  p:wait('the start of node ' .. id, function()
    exited = io.open(p.pids[id].ended)
    return exited or self:log(id):find 'this node listens on'
  end)
  if exited then exited:close() end
  return not exited, self:log(id)
end

-- Like launch, with the options that the manual gives to every start.
function Operator:start(id, options)
  return self:launch(id, table.concat({ '--key', self.key, self.pin or '', self.hold or '', options }, ' '))
end

-- Gives a stopped node a new address, at which its start is refused. Then follows the printed remedy, with the address of node `named`.
function Operator:move(id, named)
  self:new_address(id)
  self:start(id)
  local remedy
  self.p:wait('the refusal of node ' .. id, function()
    remedy = self:log(id):match 'if the node has moved, add ([^;(]+)'
    return remedy
  end)
  self.p:stop(id)
  assert(self:start(id, (remedy:gsub('HOST:PORT', self:address(named)))))
end

function Operator:stop_all(signal)
  for _, id in ipairs(self.ids) do self.p:stop(id, signal) end
end

function Operator:settle() self:ask 'status --wait' end

function Operator:status(id)
  return self.p:says(('query tidelock.status --json --to %s --cluster-key %s'):format(self:address(id), self.key), 0)
end

function Operator:found(options)
  self.pin = nil
  for _, id in ipairs(self.ids) do assert(self:start(id, self:cluster_option() .. ' ' .. options)) end
  self:settle()
  self.pin = '--cluster-id ' .. self:status(self.ids[1]):match '"cluster":"(%x+)"'
end

-- Invites a new node by `members CHANGE ID=HOST:PORT`, and starts it by the line that this prints. Returns its id.
function Operator:invite(change)
  local id = self.last_id + 1
  self.last_id = id
  self:new_address(id)
  self:new_directory(id)
  local printed = self:ask(('members %s %d=%s'):format(change, id, self:address(id)))
  local options = printed:match(('\ntidelock start %%-%%-id %d %%-%%-data DIR %%-%%-listen %s ([^\n]+)'):format(id, self:address(id)))
  assert(self:launch(id, (assert(options, printed))))
  table.insert(self.ids, id)
  return id
end

-- Waits until each member's own log has exactly the expected voters, at their addresses.
function Operator:await_members()
  for _, asked in ipairs(self.ids) do
    self.p:wait('the members on node ' .. asked, function()
      local query = ('query tidelock.members --json --read stale --to %s --cluster-key %s'):format(self:address(asked), self.key)
      local _, listed = self.p:run(query)
      local members = listed:match '"joint":false.-"members":(%b[])' or ''
      for _, id in ipairs(self.ids) do
        if not members:find('"' .. self:address(id) .. '"', 1, true) then return false end
      end
      return select(2, members:gsub('"role":"voter"', '')) == #self.ids and not members:find '"learner"'
    end)
  end
  self:settle()
end

-- All writes increment one counter, so a lost or repeated write shows in every later result.
function Operator:write()
  self.writes = self.writes + 1
  self:check_count(self:ask 'call kv.incr writes')
end

function Operator:check_count(printed)
  assert(tonumber(printed:match '(%d+)\n$') == self.writes, ('%d writes were acknowledged, but got: %s'):format(self.writes, printed))
end

-- Checks that a node has every acknowledged write.
function Operator:check_writes(id)
  self:check_count(self.p:says(('query kv.get writes --to %s --cluster-key %s %s'):format(self:address(id), self.key, self.pin), 0))
end

return Operator
