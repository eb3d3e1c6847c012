-- nearest.lua: a policy that keeps the leader in the first of these zones that has a healthy voter.
local RANK = { europe = 1, america = 2, asia = 3 }

local function rank(member) return RANK[member.zone] or math.huge end

---@type tidelock.policy
return { name = 'nearest', version = 2, every = '1s',
  review = function(_, view)
    local best
    for _, m in ipairs(view.members) do
      if m.is_leader then best = m end
    end
    for _, m in ipairs(view.members) do
      if best and m.role == 'voter' and m.steady_ms >= 1000 and rank(m) < rank(best) then best = m end
    end
    if best and not best.is_leader then return { op = 'transfer', id = best.id, why = best.zone .. ' is nearer to the users' } end
  end }
