-- stale.lua: a node that is cut off answers a stale read with an old value, and no linearizable read.
--
--   tidelock demo stale        (or: tidelock run examples/demos/stale.lua)
local c = require 'tidelock.cluster' { title = 'Stale or linearizable', nodes = 3, machine = 'examples/kv.lua' }
c:guard()
c:show('kv.get', 'score')

-- Connects the referee and Ann to the leader, and Bob and Cat to a follower.
local far, referee, ann, bob, cat
local function take_seats()
  c:wait_equal()
  local leader = c:leader()
  far = c:node(leader.id == 3 and 1 or 3)
  referee, ann = c:with { name = 'Referee', node = leader }, c:with { name = 'Ann', node = leader }
  bob, cat = c:with { name = 'Bob', node = far, read = 'stale' }, c:with { name = 'Cat', node = far, timeout = 2000 }
end
take_seats()

c:step('The match begins, and every reader sees the same score', function()
  assert(referee:call('kv.set', 'score', '0:0'))
  c:wait_equal()
  for _, reader in ipairs { ann, bob, cat } do assert(reader:query('kv.get', 'score') == '0:0', 'a reader has missed the start') end
end, { focus = 'nodes' })

c:prompt('Next, we cut off the node of Bob and Cat, and a goal is scored')
take_seats() -- the presenter may have caused an election
c:step(('Node %d is cut off, and misses the goal'):format(far.id), function()
  c:partition({ far }, 'rest')
  assert(referee:call('kv.set', 'score', '1:0'))
  assert(ann:query('kv.get', 'score') == '1:0', 'Ann has missed the goal')
  assert(bob:query('kv.get', 'score') == '0:0', 'the goal has crossed the partition')
  c:note("Bob's stale read returns 0:0 at once, although Ann has seen 1:0")
  local score, err = cat:query('kv.get', 'score')
  assert(not score, 'a linearizable read was answered without a majority')
  c:note("Cat's linearizable read needs a majority, so it fails with %s", err.code)
end, { focus = 'nodes' })

c:prompt('Next, we repair the network')
c:step(('Node %d catches up'):format(far.id), function()
  c:heal()
  c:wait_equal()
  for _, reader in ipairs { bob, cat } do assert(reader:query('kv.get', 'score') == '1:0', 'a reader has missed the goal') end
end, { focus = 'nodes' })
c:step(('Verdict: without the stale reads, the history is %s'):format((c:check_history())), nil, { focus = 'nodes' })
