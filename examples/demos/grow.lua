-- grow.lua: a Lua policy grows one node to five, replaces a dead one, and shrinks to three, under load.
--
--   tidelock demo grow        (or: tidelock run examples/demos/grow.lua)
local c = require 'tidelock.cluster' { title = 'Growing by a policy', nodes = 6, founders = 1,
  machines = { kv = 'examples/kv.lua' }, policy = 'examples/policy_autopilot.lua' }
c:guard()
c:show('kv.count')

local acknowledged, done = {}, false
local client = c:go(function()
  for n = 1, math.huge do
    if done then break end
    if c:call('kv.set', 'key-' .. n, n) then acknowledged[#acknowledged + 1] = n end
    c:sleep(20)
  end
end)

local function changes_of(decision)
  local texts = {}
  for i, change in ipairs(decision.changes) do texts[i] = ('%s %d'):format(change[1], change[2]) end
  return table.concat(texts, ', ')
end

-- Waits until there are `count` voters, none of them `dead`, and prints the decisions on the way. Returns the voters' ids.
local printed = {}
local function wait_for_voters(count, dead)
  return c:wait(count .. ' voters', 90000, function()
    local now, ids = c:query('tidelock.members'), {}
    for _, one in ipairs(c:query('tidelock.members_history') or {}) do
      if one.done == true and not printed[one.index] then c:note('Decided by %s: %s -- %s', one.by, changes_of(one), one.why) end
      printed[one.index] = one.done
    end
    for _, member in ipairs(now and not now.joint and not now.decision and now.members or {}) do
      if member.role == 'voter' and member.id == dead then return false end
      if member.role == 'voter' then ids[#ids + 1] = member.id end
    end
    return #ids == count and ids
  end)
end

c:display { file = 'examples/policy_autopilot.lua', block = 'return require' }
c:step('One node runs, and its policy wants five voters', nil, { focus = 'nodes code' })
c:prompt('Next, we start four more')
c:step('Nodes 2 to 5 join as learners, and the policy promotes them', function()
  for id = 2, 5 do c:start(id) end
end, { focus = 'nodes' })
wait_for_voters(5)

c:prompt('Next, we start a spare node and kill the leader')
c:step('Node 6 joins as a spare', function() c:start(6) end, { focus = 'nodes' })
c:wait('the spare', 60000, function() return ((c:node(6):status() or {}).applied or 0) > 0 end)
local dead = c:leader()
c:step(('kill -9 of node %d, which never returns'):format(dead.id), function() dead:kill().left = true end, { focus = 'nodes' })
wait_for_voters(5, dead.id)

c:prompt('Next, we deploy a policy that wants three voters')
c:step('The new policy demotes two voters', function()
  assert(c:deploy('examples/policy_autopilot_three.lua', { kind = 'policy' }))
end, { focus = 'nodes' })
local voters = wait_for_voters(3)
done = true
client:wait()

c:wait_equal()
local keys
for _, id in ipairs(voters) do
  local replica, found = c:with { node = id, read = 'stale' }, {} -- reads this node's own state
  keys = assert(replica:query('kv.list', 'key-', 1e6))
  for _, row in ipairs(keys) do found[row[1]] = row[2] end
  for _, n in ipairs(acknowledged) do assert(found['key-' .. n] == n, 'a write is lost') end
end
assert(#acknowledged > 0 and c:check_history() == 'linearizable', 'the history proves nothing')
c:note('The other requests have read the members and the keys; the history is linearizable')
local others = #keys > #acknowledged and (', and %d whose answer was lost'):format(#keys - #acknowledged) or ''
c:step(('Verdict: each of the 3 voters has %d keys: all %d acknowledged writes%s'):format(#keys, #acknowledged, others),
  nil, { focus = 'nodes' })
