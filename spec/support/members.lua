-- spec/support/members.lua: the members of a cluster of bare cores (lua/tools/native/stepper.lua), changed at random.
local members = {}

local PRIORITY_MAX = 100

-- The ids of all that a configuration names.
function members.all(configuration)
  local seen, out = {}, {}
  for _, name in ipairs { 'voters', 'old_voters', 'learners' } do
    for _, id in ipairs(configuration[name]) do
      if not seen[id] then seen[id], out[#out + 1] = true, id end
    end
  end
  return out
end

-- One operation, or several, or quite another set.
local function draw(now, nodes, random)
  local roles, wanted = {}, { voters = {}, learners = {}, priorities = {} }
  for _, id in ipairs(now.voters) do roles[id] = 'voter' end
  for _, id in ipairs(now.learners) do roles[id] = 'learner' end
  for _ = 1, random(4) == 1 and 3 or 1 do
    local id = random(nodes)
    local what = random(3)
    if roles[id] == nil then roles[id] = random(3) == 1 and 'voter' or 'learner'
    elseif what == 1 then roles[id] = nil
    else roles[id] = roles[id] == 'voter' and what == 2 and 'learner' or 'voter' end
  end
  if random(8) == 1 then
    for id = 1, nodes do roles[id] = ({ 'voter', 'voter', 'learner' })[random(4)] end
  end
  for id = 1, nodes do
    if roles[id] == 'voter' then
      wanted.voters[#wanted.voters + 1] = id
      wanted.priorities[#wanted.voters] = random(2) == 1 and random(0, PRIORITY_MAX) or 0
    elseif roles[id] == 'learner' then wanted.learners[#wanted.learners + 1] = id end
  end
  return wanted
end

-- A change of members, the abort of one, or a transfer, asked of a node. Gives 1 if a configuration was appended, else 0.
function members.churn(stepper, id, nodes, random)
  if not stepper:glance(id).up then return 0 end
  local what = random(10)
  if what == 1 then return stepper:abort_change(id) == 'taken' and 1 or 0 end
  if what <= 3 then
    stepper:transfer(id, random(0, nodes))
    return 0
  end
  local now = stepper:configuration(id)
  return stepper:change(id, draw(now, nodes, random), now.id, random(4) == 1) == 'taken' and 1 or 0
end

return members
