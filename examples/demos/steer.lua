-- steer.lua: commands of a service resize the cluster and move its leader, through a Lua policy.
local c = require 'tidelock.cluster' { title = 'Steering by commands', nodes = 5, founders = 3, machines = { ops = 'examples/ops.lua' },
  policy = 'examples/policy_steered.lua' }
c:guard()
c:show { 'ops.wishes', label = 'wish', text = function(wishes) return ('wants %s voters'):format(wishes.size) end }

---@param size integer
local function resize(size)
  assert(c:call('ops.resize', size))
  local voters = c:wait(size .. ' voters', 60000, function()
    local ids = {}
    for _, member in ipairs(c:members()) do
      if member.voter then ids[#ids + 1] = member.id end
    end
    return #ids == size and ids
  end)
  c:note('The voters are %s', table.concat(voters, ', '))
end

local function wait_until_5_leads()
  c:wait('node 5 to lead', 60000, function() return c:leader().id == 5 end)
end

c:step('The policy reads ops.wishes. Nodes 4 and 5 join as spares', function()
  resize(3)
  c:start(4)
  c:start(5)
  c:wait_equal()
end, { focus = 'nodes' })

c:prompt('Next, a command asks for five voters')
c:step('ops.resize 5', function() resize(5) end, { focus = 'nodes' })

c:prompt('Next, a command chooses the leader')
c:step('ops.lead 5', function()
  assert(c:call('ops.lead', 5))
  wait_until_5_leads()
end, { focus = 'nodes' })

c:prompt('Next, a command asks for three voters again')
c:step('ops.resize 3', function()
  wait_until_5_leads()
  resize(3)
end, { focus = 'nodes' })

c:wait_equal()
c:step(('Verdict: the members followed three commands, and node %d leads'):format(c:leader().id), nil, { focus = 'nodes' })
