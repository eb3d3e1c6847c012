-- tools/native/problems.lua: applies the table of problems (wire/problems.h) to a node before 0.4.0, which reports none itself.
local native, wire = require 'tools.native', require 'tidelock.wire'
local C = native.C
if jit then jit.off(true, true) end

---@param node table its status
---@param metrics string? without them, the problems of the node's resources are not found
---@return cli.problem[]
return function(node, metrics)
  -- Those releases name two causes only in texts, which can no longer change.
  local facts = { needs_upgrade = not node.waits and (node.parked_why or ''):find('version of tidelock', 1, true) ~= nil,
    parked_for = (node.parked_at or 0) > 0 and (node.parked_why == 'out of memory' and 'memory' or 'other') }
  for key, value in pairs(node) do facts[key] = value end
  local out = native.buffer()
  C.problems_pack(native.slice(wire.pack(facts)), native.slice(metrics or ''), out)
  return (select(2, assert(wire.unpack(native.text(out)))))
end
