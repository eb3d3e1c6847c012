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

--- Reads pages until it has `limit` rows.
---@param client tidelock.client
---@param mount string
---@param limit number
---@param keep fun(row: internal.failed_timer): any returns what to keep of a row; nil skips it
---@return { rows: any[], more: boolean, kept: integer, lost: integer }? found `kept` and `lost` count all failures of the service
---@return tidelock.error? error
---@return integer? index
function failed_timers.read(client, mount, limit, keep)
  local found = { rows = {}, more = false } ---@type table<string, any>
  local page = {} ---@type table<string, any>
  while true do
    local value, err, index = client:raw('tidelock.failed_timers', wire.pack { mount, page.next }, {}, true)
    if not value then return nil, err end
    page = failed_timers.unpack_except(value, 'rows')
    local rows = assert(wire.parts(page.rows))
    found.kept, found.lost = found.kept or page.kept or #rows, page.lost
    for _, bytes in ipairs(rows) do
      local kept = keep(failed_timers.one(bytes))
      found.more = kept ~= nil and #found.rows == limit
      if found.more then break end
      found.rows[#found.rows + 1] = kept
    end
    if found.more or not page.next then return found, nil, index end
  end
end

return failed_timers
