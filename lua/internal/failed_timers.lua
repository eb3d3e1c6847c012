-- internal/failed_timers.lua: reads the answers of tidelock.failed_timers. Arguments may be nil, which wire.unpack refuses in a list.
local wire = require 'tidelock.wire'

local failed_timers = {}

---@class internal.failed_timer
---@field id integer
---@field name string
---@field args string packed: a list, or a string that says the size of a long one
---@field error { code: string, message: string }
---@field failures integer
---@field since integer
---@field packed string the row as the node has sent it

---@param bytes string a packed map
---@param kept_packed string the name of a field that is not unpacked
---@return table<string, any>
function failed_timers.unpack_except(bytes, kept_packed)
  local parts, fields = assert(wire.parts(bytes)), {}
  for i = 1, #parts, 2 do
    local name = select(2, assert(wire.unpack(parts[i])))
    fields[name] = name == kept_packed and parts[i + 1] or select(2, assert(wire.unpack(parts[i + 1])))
  end
  return fields
end

---@param bytes string the answer for one id
---@return internal.failed_timer
function failed_timers.one(bytes)
  local timer = failed_timers.unpack_except(bytes, 'args')
  timer.packed = bytes
  return timer
end

---@param bytes string the answer for a mount
---@return internal.failed_timer[] timers
---@return integer lost how many more were not kept
function failed_timers.list(bytes)
  local answer, timers = failed_timers.unpack_except(bytes, 'rows'), {}
  for i, row in ipairs(assert(wire.parts(answer.rows))) do timers[i] = failed_timers.one(row) end
  return timers, answer.lost
end

return failed_timers
