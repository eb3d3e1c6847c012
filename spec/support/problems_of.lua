-- spec/support/problems_of.lua: applies the table of problems (wire/problems.h) to a made-up status, as a node does to its own.
local core, wire = require 'spec.support.core', dofile 'src/package/client/tidelock/wire.lua'
local C = core.load 'wire/problems.h'

---@param status table
---@param metrics string? without them, the problems of the node's resources are not found
---@return cli.problem[]
return function(status, metrics)
  local out = core.buffer()
  C.problems_pack(core.slice(wire.pack(status)), core.slice(metrics or ''), out)
  return (select(2, assert(wire.unpack(core.buffer_text(out)))))
end
