-- spec/support/relayed.lua: real nodes of examples/kv.lua that reach each other through spec/support/link_relay.lua.
local closed_port = require 'spec.support.closed_port'
local P = require 'spec.support.processes'

---@class Relayed also has the methods of spec/support/processes.lua
---@field relay_ports integer[]
---@field words string for `tidelock start`
---@field environment string for commands
local Relayed = setmetatable({}, { __index = P })
Relayed.__index = Relayed

-- Starts the relay for three nodes, but no node.
---@param options { tls?: boolean, bytes_per_second?: number, words?: string }
---@return Relayed
function Relayed.new(options)
  local self = setmetatable(P.new(3), Relayed)
  local members, routes = {}, {}
  self.relay_ports, self.times, self.environment = {}, '', ''
  for id, port in ipairs(self.ports) do
    self.relay_ports[id] = closed_port()
    members[id] = ('%d=127.0.0.1:%d'):format(id, self.relay_ports[id])
    routes[id] = ('%d:%d'):format(self.relay_ports[id], port)
  end
  self.line = table.concat(members, ',')
  self.words = ('--machine examples/kv.lua --cluster %s %s'):format(self.line, options.words or '')
  local relay = 'run spec/support/link_relay.lua %s %d %s'
  self:background(relay:format(self:path 'order', options.bytes_per_second or 1e9, table.concat(routes, ' ')), 'relay')
  if options.tls then
    self:says('key new ' .. self:path 'key', 0)
    self.words = ('%s --key %s'):format(self.words, self:path 'key')
    self.environment = ('TIDELOCK_CLUSTER_KEY=%s '):format(self:path 'key')
  end
  return self
end

function Relayed:run(words, before) return P.run(self, words, (before or '') .. self.environment) end

---@param ... integer ids
function Relayed:start_nodes(...)
  for _, id in ipairs { ... } do self:start(id, 'n' .. id, ('%s --advertise 127.0.0.1:%d'):format(self.words, self.relay_ports[id])) end
end

-- Waits until the relay has carried out the orders.
---@param orders string calls of `orders` in spec/support/link_relay.lua
function Relayed:order(orders)
  assert(os.rename(self:write('order.new', orders), self:path 'order'))
  self:wait('the relay takes its orders', function() return self.sh('test -e ' .. self:path 'order') ~= 0 end)
end

-- Counts an event on the connections to a node.
---@param event 'opened'|'closed'|'silent'
---@param id integer
---@return integer
function Relayed:count(event, id) return select(2, self:read('relay.said'):gsub(('%s %d\n'):format(event, id), '')) end

-- Asks a node directly, so that the relay sees no connection.
---@param id integer
---@param field string a Lua expression, such as 'members[2].linked'
---@return string
function Relayed:status(id, field)
  local script = 'io.write(tostring(require "tidelock.client".new("127.0.0.1:%d", { timeout = 60000 }):query "tidelock.status".%s))'
  return self:says(("run -e '%s'"):format(script:format(self.ports[id], field)), 0)
end

---@param id integer
---@param text string
---@return boolean
function Relayed:has_logged(id, text) return self:read(('n%d.log'):format(id)):find(text, 1, true) ~= nil end

-- Waits until each node has a link to both others.
function Relayed:wait_linked()
  self:ready()
  for id = 1, 3 do
    for _, peer in ipairs { id % 3 + 1, (id + 1) % 3 + 1 } do
      self:wait('a link', function() return self:status(id, ('members[%d].linked'):format(peer)) == 'true' end)
    end
  end
end

-- Stores a value, and repeats that until it succeeds.
---@param id integer the node to ask
---@param bytes integer
function Relayed:store(id, bytes)
  local script = 'local _, err = require "tidelock.client".new("127.0.0.1:%d", { timeout = 30000 }):call("kv.set", "key", ("x"):rep(%d)) '
    .. 'os.exit(err and 1 or 0)'
  self:wait('a write', function() return self:run(("run -e '%s'"):format(script:format(self.ports[id], bytes))) == 0 end)
end

return Relayed
