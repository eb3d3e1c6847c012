-- policy_office_hours.lua: runs the autopilot only while operators can watch it, Monday to Friday from 09:00 to 17:00. A dead or full
-- voter is replaced at any time. For other changes outside these hours, an operator must pass --force, which is recorded.
--
--   tidelock deploy --policy examples/policy_office_hours.lua
local HOUR, DAY = 3600000, 86400000 -- ms
local OPENS, CLOSES = 9, 17
local EAST = 0 -- hours east of Greenwich
local DEAD = 30000 -- ms of silence after which a voter is replaced

local pilot = require 'tidelock.policy'.autopilot { target = 3, dead = DEAD }

-- Cluster time counts milliseconds from the Unix epoch, which was a Thursday.
local function is_open(now)
  local here = now + EAST * HOUR
  local day, hour = (math.floor(here / DAY) + 3) % 7, math.floor(here / HOUR) % 24 -- 0: Monday
  return day < 5 and hour >= OPENS and hour < CLOSES
end

-- Returns the time until the office opens, but less than a day, because the policy is reviewed at least daily.
local function until_open(now)
  local next_hour = HOUR - now % HOUR
  for hours = 0, 22 do
    if is_open(now + next_hour + hours * HOUR) then return next_hour + hours * HOUR end
  end
  return next_hour + 22 * HOUR
end

local function has_full_voter(view)
  for _, m in ipairs(view.members) do
    if m.role == 'voter' and m.full then return true end
  end
  return false
end

-- While a change waits for the morning, the policy must still be reviewed when a silent voter becomes dead.
local function until_review(view)
  local wait = until_open(view.now)
  for _, m in ipairs(view.members) do
    if m.role == 'voter' and m.silent_ms > 0 and m.silent_ms < DEAD then wait = math.min(wait, DEAD - m.silent_ms) end
  end
  return wait
end

return {
  name = 'office_hours', version = 4,

  admit = function(_, view, change)
    if change.by ~= 'operator' or is_open(view.now) then return true end
    return nil, ('the office is closed until %d o\'clock; --force does it all the same'):format(OPENS)
  end,

  review = function(ctx, view)
    local wanted = pilot.review(ctx, view)
    if not wanted or wanted.wait then return wanted end
    local is_urgent = wanted.op == 'replace' or has_full_voter(view)
    if is_urgent or is_open(view.now) then return wanted end
    return { wait = until_review(view), why = 'until the office opens: ' .. wanted.why }
  end,
}
