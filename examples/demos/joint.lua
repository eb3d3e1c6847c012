-- joint.lua: while the voters change, a decision needs a majority of the old voters and one of the new.
--
--   tidelock demo joint --show        (always on virtual time, because it holds messages back)
local c = require 'tidelock.cluster' {
  title = 'Joint consensus',
  mode = 'sim',
  nodes = 5,
  founders = 3,
  machine = 'examples/kv.lua',
}
c:guard()
c:hold_timeouts()
c:campaign(3)
for id = 4, 5 do
  assert(c:change_members { add = id })
  c:start(id)
end
c:wait_equal()
local change = { promote = { 4, 5 }, demote = { 1, 2 } }

c:step('Nodes 1, 2 and 3 vote, and nodes 4 and 5 are learners', nil, { focus = 'nodes logs' })
c:prompt('Next, 4 and 5 replace 1 and 2, but are slow to hear of it')
if c:node(3):status().role ~= 'leader' then -- the presenter may have caused a fault on the page
  c:campaign(3)
  c:wait_equal()
end
c:step('All old voters have the joint configuration, but it is not committed', function()
  c:release_timeouts()
  c:hold('3->4')
  c:hold('3->5')
  local done = c:change_members(change, { timeout = 100, force = true })
  assert(not done, 'the old voters decided alone')
  assert(c:node(1):status().last > c:node(3):status().commit, 'the change has not begun')
end, { focus = 'nodes logs' })

c:prompt('That is 3 of 3 old voters, but only 1 of 3 new ones. Next, the messages reach node 4')
c:step('With both majorities it commits, and the new configuration follows', function()
  c:release('3->4')
  c:sleep(1000)
  -- If the clock ran at the prompt, the leader heard no new majority and has undone the change.
  -- Otherwise it refuses to repeat it.
  local done, err = c:change_members(change, { force = true })
  assert(done or err.code == 'CONFLICT', err)
end, { focus = 'nodes logs' })

c:prompt('Nodes 3, 4 and 5 vote. Next, we stop nodes 1 and 2')
c:step('The new voters decide alone', function()
  c:release('3->5')
  c:kill(1)
  c:kill(2)
  assert(c:call('kv.set', 'x', 'new'))
  c:wait_commit()
end, { focus = 'nodes logs' })
c:step('Verdict: the change needed both majorities, and now the new one is enough', nil, { focus = 'nodes logs' })
