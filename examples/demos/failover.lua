-- failover.lua: the leader is killed under load, and no acknowledged write is lost.
--
--   tidelock demo failover        (or: tidelock run examples/demos/failover.lua [WRITES])
local c = require 'tidelock.cluster' { title = 'A failover', nodes = 3, machines = { kv = 'examples/kv.lua' } }
local WRITES = tonumber(arg[1]) or 1000
local VIEW = { focus = 'nodes logs' }
c:guard()
c:show('kv.count')

-- One client writes new keys throughout, and remembers those that the cluster acknowledged. A write whose answer is lost with the
-- leader has an unknown outcome: the nodes may have it or not.
local acknowledged, done = {}, false
local client = c:go(function()
  local n = 0
  while not done do
    n = n + 1
    if c:call('kv.set', 'key-' .. n, n) then acknowledged[#acknowledged + 1] = n end
    c:sleep(3)
  end
end)

local function wait_for_writes()
  local goal = #acknowledged + WRITES / 2
  c:wait('more writes', 60000 + WRITES * 20, function() return #acknowledged >= goal end)
end

c:step('Three nodes store what a client writes', function()
  c:note('Node %d leads', c:wait_leader().id)
  wait_for_writes()
end, VIEW)

local old = c:prompt('Next, we kill the leader', { kill = c:leader() }) or c:leader()
c:step(('kill -9 of node %d, the leader'):format(old.id), function()
  old:kill()
  c:wait_leader { not_node = old }
end, { focus = VIEW.focus, speed = 0.01 }) -- on virtual time, the page shows the election in slow motion
c:step(('The other two elect node %d, and the client continues'):format(c:wait_leader().id), wait_for_writes, VIEW)

c:prompt('The dead node is behind. Next, we restart it', { start = old })
c:step(('Node %d restarts and catches up'):format(old.id), function() old:start() end, VIEW)
done = true
client:wait()
c:wait_equal()

c:note('One more request to each node reads all its keys')
local keys
for _, node in ipairs(c:nodes()) do
  local replica, found = c:with { node = node, read = 'stale' }, {} -- reads this node's own state
  keys = assert(replica:query('kv.list', 'key-', 1e6))
  for _, row in ipairs(keys) do found[row[1]] = row[2] end
  for _, n in ipairs(acknowledged) do assert(found['key-' .. n] == n, ('node %d lost write %d'):format(node.id, n)) end
end
local others = #keys > #acknowledged and (', and %d whose answer was lost'):format(#keys - #acknowledged) or ''
c:step(('Verdict: every node has %d keys: all %d acknowledged writes%s'):format(#keys, #acknowledged, others), nil, VIEW)
