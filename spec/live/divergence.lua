-- Memory of a real node rots under load: found without a scrub by a command that reads the row, else within a pass of the scrub; named,
-- parked, rebuilt; the cluster serves on throughout. spec/sim/replica_diverge_spec.lua says how soon. Only test builds have tidelock.tamper:
-- exit 99 without.
local cluster, sys, wire = require 'tidelock.cluster', require 'tidelock.sys', require 'tidelock.wire'

local c

local function open(scrub_rate)
  if c then c:close() end
  c = cluster { nodes = 3, machines = { kv = 'examples/kv.lua' }, mode = 'live', direct = true, flags = { '--scrub-rate', scrub_rate } }
  for i = 1, 200 do
    local _, err = c:call('kv.set', ('row %03d'):format(i), i)
    assert(not err, err and err.message)
  end
  c:wait_equal() -- a follower may not have the rows yet
end

local function rot(node, rank)
  local done, err = node:client():raw('tidelock.tamper', wire.pack { rank }, {})
  if not done and err.code == 'UNKNOWN_COMMAND' then
    c:close()
    os.exit(99)
  end
  assert(done, err and err.message)
  local _, answer = wire.unpack(done)
  return assert(answer.row), assert(answer.row:match('key "([^"]*)"'))
end

-- While f runs, a client writes all the time; each of its writes succeeds, but for those that a leader had when it parked.
local function under_load(f)
  local over, writes = false, 0
  local task = c:go(function()
    while not over do
      local _, err = c:call('kv.set', 'load', writes)
      assert(not err or err.code == 'LOST', err and err.message)
      writes = writes + (err and 0 or 1)
      c:sleep(2)
    end
  end)
  f()
  local before = writes
  c:wait('more writes', 20000, function() return writes > before + 10 end)
  over = true
  task:wait()
end

local function parked(node, within, name)
  local deadline = sys.now() + within
  local status
  repeat
    status = node:status()
    if status and status.parked_at > 0 and status.parked_why:find(name, 1, true) then return status end
    c:sleep(10)
  until sys.now() > deadline
  error(('node %d did not park for %s: %s'):format(node.id, name, status and status.parked_why))
end

local function is_silent(node)
  local door = node:client()
  door.read = 'stale'
  local _, err = door:query('kv.get', 'load')
  return err and err.code == 'PARKED'
end

for round = 1, 3 do
  if round ~= 2 then open(round == 1 and 'off' or '50000000') end
  local leader = c:wait_leader { within = 10000 }
  local node = round == 2 and leader or c:node(leader.id % 3 + 1)
  under_load(function()
    local name, key = rot(node, 120 + 7 * round)
    if round < 3 then
      c:call('kv.cas', key, 0, 1) -- CONFLICT, with the value that is there
      c:wait('a node that answers no more', 20000, function() return is_silent(node) end)
    end
    parked(node, 20, name)
    c:wait_leader { not_node = node, within = 10000 }
    local packed, err = node:client(30000):raw('tidelock.rebuild', wire.pack {}, {})
    assert(packed, err and err.message)
    assert(node:client(30000):status().parked_at == 0)
    print(('round %d: node %d, %s'):format(round, node.id, name))
  end)
  c:wait_equal()
end
c:close()
print 'found, named, parked, rebuilt'
