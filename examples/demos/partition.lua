-- partition.lua: a leader that is cut off from the majority cannot commit, and no client sees stale data.
--
--   tidelock demo partition        (or: tidelock sim examples/demos/partition.lua --seeds 1..100)
--
-- An argument names a file for the report.
local c = require 'tidelock.cluster' { title = 'A minority partition', nodes = 3, machines = { kv = 'examples/kv.lua' }, mode = 'sim' }
assert(c:call('kv.set', 'side', 'nobody'))
c:guard()
c:show('kv.get', 'side')

-- Four clients read, write and swap three keys throughout. The cluster object records every answer.
local done, clients = false, {}
for i = 1, 4 do
  clients[i] = c:go(function()
    local quick, n = c:with { timeout = 400 }, 0
    while not done do
      n = n + 1
      local key, value = 'k' .. math.random(3), i .. '-' .. n
      local seen = quick:query('kv.get', key)
      if seen and n % 2 == 0 then quick:call('kv.cas', key, seen, value) else quick:call('kv.set', key, value) end
      c:sleep(math.random(60))
    end
  end)
end
c:step(('Node %d leads %d nodes, and four clients read and write'):format(c:wait_leader().id, #c:nodes()), nil, { focus = 'nodes logs' })
c:sleep(1500)

c:prompt('Next, we cut the leader off from the other nodes')
local old = c:leader()
c:step(('Node %d is in the minority; clients can still reach it'):format(old.id), function()
  c:partition({ old }, 'rest')
  local ok, err = c:with { node = old, timeout = 1000 }:call('kv.set', 'side', 'minority')
  assert(not ok, 'the minority acknowledged a write')
  c:note('A write to node %d is not acknowledged: %s', old.id, err.code)
  local new = c:wait_leader { not_node = old }
  assert(c:with { node = new }:call('kv.set', 'side', 'majority'))
  c:note('The majority elects node %d, which commits a write', new.id)
  assert(not c:with { node = old, timeout = 1000 }:query('kv.get', 'side'), 'the minority answered a read')
  c:note('Node %d has an old value, and does not answer a linearizable read', old.id)
end, { focus = 'nodes logs' })

c:prompt('Next, we repair the network')
c:step(('Node %d rejoins, and drops the entries that it could not commit'):format(old.id), function()
  c:heal()
  c:sleep(1500)
  done = true
  for _, client in ipairs(clients) do client:wait() end
  c:wait_equal()
end, { focus = 'nodes logs' })

assert(c:with { node = old, read = 'stale' }:query('kv.get', 'side') == 'majority', "the minority's write survived")
local verdict, checked = c:check_history()
assert(verdict == 'linearizable', 'the checker could not decide')
c:note('Verdict: %d operations on %d keys are linearizable', checked.operations, checked.keys)
if arg[1] then c:report { html = arg[1] } end
