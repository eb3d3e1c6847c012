-- partition.lua: a leader that is cut off from the majority cannot commit, and no client sees stale data.
--
--   tidelock demo partition        (or: tidelock sim examples/demos/partition.lua --seeds 1..100)
--
-- An argument names a file for the report.
local c = require 'tidelock.cluster' { title = 'A minority partition', nodes = 3, machines = { kv = 'examples/kv.lua' }, mode = 'sim' }
assert(c:call('kv.set', 'colour', 'green'))
c:guard()
c:show { 'kv.get', 'colour', label = 'colour' }

-- Clients read from every node throughout. The cluster object records every answer.
local done, readers = false, {}
for i, node in ipairs(c:nodes()) do
  readers[i] = c:go(function()
    while not done do
      assert(c:with { node = node, timeout = 400 }:query('kv.get', 'colour') ~= 'red', 'a client read an uncommitted write')
      c:sleep(math.random(60))
    end
  end)
end
c:step(('Node %d leads %d nodes, and the colour is green'):format(c:wait_leader().id, #c:nodes()), nil, { focus = 'nodes logs' })
c:sleep(1500)

c:prompt('Next, we cut the leader off, and Ann writes to it')
local old = c:leader()
c:step(("Node %d stores Ann's red, but cannot commit it alone"):format(old.id), function()
  c:partition({ old }, 'rest')
  assert(not c:with { name = 'Ann', node = old, timeout = 1000 }:call('kv.set', 'colour', 'red'), 'the minority acknowledged a write')
end, { focus = 'nodes logs' })

c:prompt('Next, Bob writes to the other side')
c:step("The majority has a new leader, and commits Bob's blue", function()
  local new = c:wait_leader { not_node = old }
  assert(c:with { name = 'Bob', node = new }:call('kv.set', 'colour', 'blue'))
  assert(not c:with { node = old, timeout = 1000 }:query('kv.get', 'colour'), 'the minority answered a read')
  c:note('Node %d still has green, and does not answer a linearizable read', old.id)
end, { focus = 'nodes logs' })

c:prompt('Next, we repair the network')
c:step(("Node %d rejoins, and Ann's red is overwritten"):format(old.id), function()
  c:heal()
  c:sleep(1500)
  done = true
  for _, reader in ipairs(readers) do reader:wait() end
  c:wait_equal()
  c:note('Red was never acknowledged, and nobody has read it')
end, { focus = 'nodes logs' })

assert(c:with { node = old, read = 'stale' }:query('kv.get', 'colour') == 'blue', "the minority's write survived")
assert(c:check_history() == 'linearizable', 'the checker could not decide')
c:step('Verdict: every node has blue, and all reads and writes are linearizable', nil, { focus = 'nodes logs' })
if arg[1] then c:report { html = arg[1] } end
