-- overwrite.lua: entries that only a minority has stored are overwritten by the next leader.
--
--   tidelock demo overwrite --show        (with --mode sim, a low speed shows the messages)
local c = require 'tidelock.cluster' { title = 'A log is overwritten', nodes = 5, machines = { kv = 'examples/kv.lua' } }
c:guard()
c:show('kv.get', 'x')
assert(c:call('kv.set', 'x', 'first'))
c:wait_equal()

c:step('Five nodes have committed x = first', nil, { focus = 'nodes logs' })
c:prompt('All logs are equal. Next, we cut off the leader and one follower')
local old, new = c:leader(), nil
c:step(('Node %d appends two entries, but 2 of 5 cannot commit'):format(old.id), function()
  c:partition({ old, c:node(old.id % #c:nodes() + 1) }, 'rest')
  for i = 1, 2 do
    local ok, err = c:with { node = old, timeout = 200 }:call('kv.set', 'x', 'lost' .. i)
    assert(not ok, 'the minority acknowledged a write')
    c:note('Writing lost%d ends with %s', i, err.code)
  end
  new = c:wait_leader { not_node = old }
end, { focus = 'nodes logs' })

c:prompt(('The majority has elected node %d. Next, it gets a write'):format(assert(new).id))
c:step('The majority commits other entries at the same indexes', function()
  assert(c:with { node = c:wait_leader { not_node = old } }:call('kv.set', 'x', 'kept'))
  c:sleep(300)
end, { focus = 'nodes logs', speed = 0.05 })

c:prompt('Which entries survive when we repair the network?')
c:step('The entries of the higher term overwrite the others', function() c:heal() c:wait_equal() end, { focus = 'nodes logs' })

local nodes = 0
c.recording:follow(function(line) nodes = nodes + (line.kind == 'overwritten' and 1 or 0) end)()
assert(nodes > 0, 'no entry was overwritten')
assert(c:with { node = old, read = 'stale' }:query('kv.get', 'x') == 'kept', "the minority's write survived")
c:step(('Verdict: %d nodes dropped entries that had never been acknowledged'):format(nodes), nil, { focus = 'nodes logs' })
