-- policy_steered.lua: an autopilot whose size and leader are set by the commands of examples/ops.lua. Anybody who can write or deploy that
-- service steers the members.
--
--   tidelock deploy --policy examples/policy_steered.lua
local autopilot = require 'tidelock.policy'.autopilot

local STEADY = 2000 -- ms; short enough for a demo
local standard = autopilot {}

local function member(view, id)
  for _, m in ipairs(view.members) do
    if m.id == id then return m end
  end
end

-- Each transfer stops writes briefly, and a full or slower node would hand the leadership back.
local function can_replace(m, leader)
  local is_slower = m.slow and not leader.slow
  return m.role == 'voter' and m.steady_ms >= STEADY and not m.full and not is_slower
end

---@type tidelock.policy
return { name = 'steered', version = 3, input = 'ops.wishes', every = '1s',
  admit = standard.admit,

  review = function(ctx, view)
    local wishes = view.input -- the last good answer, even while the service migrates
    local decision = autopilot { target = wishes.size, steady = STEADY }.review(ctx, view)
    if decision and not decision.wait then return decision end
    local wanted, leader = member(view, wishes.leader), member(view, view.leader)
    if wanted and wanted ~= leader and can_replace(wanted, leader) then
      return { op = 'transfer', id = wanted.id, why = 'ops.lead has chosen it' }
    end
    return decision
  end }
