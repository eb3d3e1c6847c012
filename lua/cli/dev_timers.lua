-- cli/dev_timers.lua: tells `tidelock dev` when pending timers no longer block a deploy. Merely repeating the deploy would fill the log.
local sys, wire = require 'tidelock.sys', require 'tidelock.wire'

local dev_timers = {}

local POLL_SECONDS = 1

--- Returns a function that reads at most one page of timers in each call, and returns true once `built` has a function for all of them.
--- The list has every timer that can block a deploy, so only a new timer can cause another refusal.
---@param client table
---@param built table the refused service
---@return fun(): boolean
function dev_timers.watch(client, built)
  local next_at = 0
  local page
  return function()
    if sys.now() < next_at then return false end
    next_at = sys.now() + POLL_SECONDS
    local packed = client:raw('tidelock.pending_timers', wire.pack { built.mount, page }, { query = true }, true)
    if not packed then return false end
    local _, answer = wire.unpack(packed)
    for _, timer in ipairs(answer.rows) do
      if not timer.schedule and built.shape.timers[timer.name] == nil then return false end
    end
    page = answer.next
    if page then next_at = 0 end
    return not page
  end
end

return dev_timers
