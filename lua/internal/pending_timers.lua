-- internal/pending_timers.lua: reads the pages of tidelock.pending_timers.
local failed_timers, wire = require 'internal.failed_timers', require 'tidelock.wire'

local pending_timers = {}

---@class internal.pending_timer
---@field id integer
---@field name string
---@field due integer in ms of cluster time
---@field schedule boolean
---@field args string packed: a list, or a string that says the size of a long one
---@field packed string the row as the node has sent it

--- Reads pages until it has `limit` rows.
---@param client tidelock.client
---@param mount string
---@param limit number
---@param keep fun(row: internal.pending_timer): any returns what to keep of a row; nil skips it
---@return { rows: any[], more: boolean }? found
---@return tidelock.error? error
---@return integer? index
function pending_timers.read(client, mount, limit, keep)
  local rows = {} ---@type any[]
  local page = {} ---@type table<string, any>
  while true do
    local value, err, index = client:raw('tidelock.pending_timers', wire.pack { mount, page.next }, {}, true)
    if not value then return nil, err end
    page = failed_timers.unpack_except(value, 'rows')
    for _, bytes in ipairs(assert(wire.parts(page.rows))) do
      local row = failed_timers.unpack_except(bytes, 'args')
      row.packed = bytes
      local kept = keep(row)
      if kept and #rows == limit then return { rows = rows, more = true }, nil, index end
      rows[#rows + 1] = kept
    end
    if not page.next then return { rows = rows, more = false }, nil, index end
  end
end

return pending_timers
