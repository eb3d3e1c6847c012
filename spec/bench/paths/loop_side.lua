-- loop_side.lua: a side in which a node runs one of the loops of service/loops.lua.
local expect, server_side = require 'expect', require 'server_side'

---@param node paths.node
---@param name string of the loop
---@param result integer of the loop
---@param times integer how often each command runs it: so often that the command's own cost does not matter
---@return paths.side
return function(node, name, result, times)
  return server_side(node, function() expect(result * times, node.client:call('paths.loop', name, times)) end, times)
end
