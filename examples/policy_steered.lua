-- policy_steered.lua: an autopilot whose size and leader are set by the commands of examples/ops.lua. Anybody who can write or deploy that
-- service steers the members.
--
--   tidelock deploy --policy examples/policy_steered.lua
local autopilot = require 'tidelock.policy'.autopilot

local STEADY = 2000 -- ms; short enough for a demo
local standard = autopilot {}

---@type tidelock.policy
return { name = 'steered', version = 1, edition = 2, input = 'ops.wishes', every = '1s',
  admit = standard.admit,

  review = function(ctx, view)
    local wishes = view.input -- the last good answer, even while the service migrates
    local decision = autopilot { target = wishes.size, steady = STEADY }.review(ctx, view)
    if decision and not decision.wait then return decision end
    for _, m in ipairs(view.members) do
      local can_lead = m.role == 'voter' and m.steady_ms >= STEADY and not m.full
      if m.id == wishes.leader and can_lead and not m.is_leader then
        return { op = 'transfer', id = m.id, why = 'ops.lead has chosen it' }
      end
    end
    return decision
  end }
