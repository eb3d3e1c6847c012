-- cli/dev_prototype.lua: the port at which `tidelock dev` serves the user's page, so that its address outlives any node.
--
-- It has no page of the operator's, so scripts of a prototype never share an origin with one.
local dev_relay, sys, tasks = require 'cli.dev_relay', require 'tidelock.sys', require 'tools.cluster.tasks'

local dev_prototype = {}

-- Browsers keep logins and guests by origin, so the port must be the same at each start. It follows the last one that a node can have.
local PORT_OFFSET = 9

---@type cli.relay_rules
local RULES = {
  admit = function(line)
    local path = line:match ' ([^ ?]*)'
    if path == '/client.js' or path:find '^/files/' or path:find '^/v1/' then return line end
  end,
  refusal = 'this port serves only /files/, /client.js and /v1/; open a link that tidelock dev has printed',
  line_bytes_max = 16 * 1024, connections_max = 256, exchange_ms = math.huge, -- WebSockets and event streams stay open
}

--- Opens the port, or any free one if that is in use.
---@param first_port integer of node 1
---@param cli table
---@return string address
---@return fun(cluster: table) begin serves the port from then on, whenever dev waits
function dev_prototype.listen(first_port, cli)
  local port = first_port + PORT_OFFSET
  local listener = sys.listen(port)
  if not listener then
    cli.say(('note: port %d is in use, so your page has another address this time, without the logins and guests of open tabs'):format(port))
    local other, held = assert(sys.hold_port())
    port, listener = other, assert(sys.listen(other))
    held:close()
  end
  return '127.0.0.1:' .. port, function(cluster) tasks.go(dev_relay.run, listener, cluster, RULES) end
end

return dev_prototype
