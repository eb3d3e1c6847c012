-- Snapshots on replicas (§7): taken, agreed on, and the log cut behind them. replica_snapshot_transfer_spec.lua sends them.
-- spec/scenario/README.md explains the bug numbers.
local core = require 'spec.support.core'
local W = require 'spec.support.replicas'
local seeds = require 'spec.support.seeds'
local worlds = require 'spec.support.snapshot_worlds'
local world, fill, take = worlds.world, worlds.fill, worlds.take

describe('a snapshot by hand', function()
  it('counts when a majority has its digest, and holds what was applied', function()
    local w = world()
    fill(w, 20, w:leader())
    local before = tonumber(w:status(w:leader()).applied)
    local reply = w:snapshot(w:leader())
    assert.is_true(reply.ok, reply.message)
    assert.is_true(reply.value.index >= before)
    assert.equal(1, tonumber(w:status(w:leader()).taken))
    assert.equal(reply.value.index, tonumber(w:status(w:leader()).snapshot))
  end)

  it('is taken when a node would need long to repeat the entries after the last one, however few they are', function()
    local dear = [[return { name = 'dear', version = 1, commands = { run = function(ctx, n) for _ = 1, n do end end } }]]
    local o = worlds.options { snapshots = { work = 1000000 } }
    o.bundles = W.bundles { dear = dear, counter = W.counter }
    local w = W.formed(o)
    for _ = 1, 4 do assert.is_true(w:call(w:leader(), 'dear.run', 10).ok) end
    w:run(3000)
    for node = 0, 2 do assert.equal(0, tonumber(w:status(node).taken)) end
    for _ = 1, 2 do assert.is_true(w:call(w:leader(), 'dear.run', 1000000).ok) end
    w:until_true('each node has taken one', function()
      for node = 0, 2 do if tonumber(w:status(node).taken) == 0 then return false end end
      return true
    end)
    w:run(3000)
    for node = 0, 2 do assert.equal(1, tonumber(w:status(node).taken)) end
  end)

  it('of a cluster of one counts by itself', function()
    local w = world { nodes = 1 }
    fill(w, 5)
    take(w, 0)
  end)

  it('of a follower is agreed on by the leader', function()
    local w = world()
    fill(w, 20, w:leader())
    local follower = (w:leader() + 1) % 3
    local reply = w:snapshot(follower)
    assert.is_true(reply.ok, reply.message)
  end)

  it('of a follower that lags has what was acknowledged before it was asked for', function()
    local w = world { apply_ms_max = 40 }
    local follower = (w:leader() + 1) % 3
    for i = 1, 10 do
      local reply = w:call(w:leader(), 'store.put', 'k', i)
      assert.is_true(take(w, follower).index >= tonumber(reply.index))
    end
  end)

  it('does not count without a majority', function()
    local w = world { snapshots = { every_ms = 5000 } }
    fill(w, 5, w:leader())
    local leader = w:leader()
    w:isolate(leader)
    local reply = w:snapshot(leader, 12000) -- nor is one begun: others may know more by now
    assert.is_false(reply.ok)
    assert.equal(0, tonumber(w:status(leader).snapshot)) -- its own time for one has come
    w:isolate(leader, false)
    w:until_true('it counts after all', function() return w:status(leader).snapshot > 0 end)
  end)

  it('gives way to a later one, if the others have started from snapshots after it', function()
    local w = world { snapshots = { every_ms = 5000, keep = 1000 } }
    local leader = w:leader()
    local node, other = (leader + 1) % 3, (leader + 2) % 3
    fill(w, 5, leader)
    w:equal()
    w:isolate(node)
    fill(w, 5, leader)
    w:run(8000) -- each has begun one
    for _, peer in ipairs { leader, other } do w:crash(peer) end
    w:isolate(node, false)
    w:start_all()
    w:equal()
    assert.equal(0, tonumber(w:status(node).snapshot))
    w:until_true('a later one counts', function() return w:status(node).snapshot > 0 end)
  end)

  it('cuts the log, and a restart begins from it', function()
    core.load('tools/sim/cluster/world_private.h', 'replica/replica_private.h')
    local w = world { snapshots = { keep = 5 } }
    fill(w, 40, w:leader())
    w:equal()
    for i = 0, 2 do take(w, i) end
    w:run(500)
    for i = 0, 2 do
      local s = w:status(i)
      assert.equal(tonumber(s.snapshot) - 5, tonumber(s.base))
      local cache = w.world.nodes[i].replica.log.cache
      assert.is_true(cache.count > 0 and cache.count <= 10, 'entries stay in memory that the log has given back')
    end
    for i = 0, 2 do w:crash(i) end
    w:start_all()
    w:ready()
    w:equal()
    assert.equal('v', w:query(0, 'store.get', 'k7').value:sub(1, 1))
  end)
end)

describe('a digest', function()
  -- As the leader would say it on a link of its own: a heartbeat that tells what was agreed on at `index`.
  local function tell(w, node, leader, index)
    local s = w:status(node)
    w:say(node, '\193' .. W.frame(function(message)
      message.type = w.C.MESSAGE_HELLO
      message.hello.protocol_min, message.hello.protocol_max = 1, 1
      message.hello.cluster_id, message.hello.set_hash, message.hello.formation = s.cluster_id, s.cluster_id, 2
      message.hello.from, message.hello.to = leader + 1, node + 1
      message.hello.incarnation = w:status(leader).incarnation
    end) .. W.frame(function(message)
      message.type = w.C.MESSAGE_RAFT
      message.raft.type, message.raft.from, message.raft.to = w.C.RAFT_APPEND_ENTRIES, leader + 1, node + 1
      message.raft.term = s.term
      message.digests.index = index
      message.digests.digest.lo, message.digests.digest.hi = 1, 2
    end))
  end

  it('that is not the majority\'s is noticed', function()
    local w = world()
    fill(w, 10, w:leader())
    w:equal()
    w:run(1000)
    local leader = w:leader()
    local follower = (leader + 1) % 3
    local agreed = w:status(follower).agreed
    assert.equal(w:status(follower).applied, agreed)
    assert.is_false(w:status(follower).differs)
    tell(w, follower, leader, agreed)
    w:until_true('it is noticed', function() return w:status(follower).differs end, 200)
    w:until_true('it parks', function() return w:status(follower).parked end, 10)
  end)

  it('that is not the majority\'s makes a snapshot worth nothing', function()
    local w = world()
    fill(w, 10, w:leader())
    w:settle()
    local leader = w:leader()
    local follower = (leader + 1) % 3
    local number = w.C.replica_world_snapshot(w.world, follower, 5000)
    w:run(12)
    assert.equal(0, tonumber(w:status(follower).snapshot))
    w:isolate(follower)
    w:run(100)
    tell(w, follower, leader, w:status(follower).applied)
    local reply = w:wait(number)
    assert.equal('BUSY', reply.code)
    assert.equal(0, tonumber(w:status(follower).snapshot))
    assert.equal(1, tonumber(w:status(follower).failed))
  end)
end)

describe('taking snapshots', function()
  it('goes on beside commands, and holds the state at its index (bug 79)', function()
    local w = world { snapshot_ms_max = 400, snapshots = { entries = 30, keep = 3 } }
    fill(w, 400, w:leader())
    w:equal()
    w:run(3000)
    for i = 0, 2 do
      assert.is_true(w:status(i).taken > 1)
      w:crash(i)
      w:start(i)
    end
    w:ready()
    w:equal()
  end)

  it('by time, while there is something new', function()
    local w = world { snapshots = { every_ms = 1000 } }
    fill(w, 5, w:leader())
    w:run(6000)
    local taken = tonumber(w:status(0).taken)
    assert.equal(1, taken)
    fill(w, 5, w:leader())
    w:run(4000)
    taken = tonumber(w:status(0).taken)
    assert.is_true(taken == 2 or taken == 3) -- the first of the new entries, and the rest
    w:run(5000)
    assert.equal(taken, tonumber(w:status(0).taken))
  end)

  it('by bytes of the log, and not before it has as many as the last snapshot', function()
    local w = world { nodes = 1, snapshots = { bytes = 5000 } }
    for i = 1, 200 do assert(w:call(0, 'store.put', i, ('v'):rep(400)).ok) end
    w:run(1000)
    assert.is_true(w:status(0).taken >= 3)
    assert.is_true(w:status(0).taken <= 6, tostring(w:status(0).taken))
  end)

  it('by the bytes on the disk, where single small commands fill a block each', function()
    for padded, expected in pairs { [0] = 0, [400000] = 1 } do
      local w = world { snapshots = { bytes = 100000, padded = padded } }
      fill(w, 60, w:leader(), 10)
      assert.equal(0, tonumber(w:status(0).taken))
      fill(w, 80, w:leader(), 10)
      w:run(2000)
      for i = 0, 2 do assert.equal(expected, tonumber(w:status(i).taken)) end
    end
  end)

  it('at rest, by a quarter of those bytes and an eighth of the last snapshot', function()
    local w = world { segment_bytes = 1024 * 1024, snapshots = { bytes = 400000, rest_ms = 2000 } }
    local function put(first, last)
      for i = first, last do
        assert(w:call(w:leader(), 'store.put', i, ('v'):rep(10000)).ok)
        w:run(1000) -- too short for a rest
      end
    end
    local function taken(count)
      for i = 0, 2 do assert.equal(count, tonumber(w:status(i).taken)) end
    end
    put(1, 5)
    w:run(10000)
    taken(0)
    put(6, 20)
    taken(0)
    w:run(2500)
    taken(1)
    for i = 0, 2 do assert.equal(w:status(i).applied, w:status(i).snapshot) end
    put(21, 200)
    w:run(10000)
    assert.is_true(take(w, 0).bytes > 2000000)
    local before = tonumber(w:status(0).taken)
    put(201, 215) -- more than a quarter of the setting, and less than an eighth of the snapshot
    w:run(10000)
    assert.equal(before, tonumber(w:status(0).taken))
    put(216, 228)
    w:run(10000)
    assert.equal(before + 1, tonumber(w:status(0).taken))
  end)

  it('waits when it fails, keeps the log, and serves on (bug 80)', function()
    local w = world { nodes = 1, segment_bytes = 1024 * 1024, snapshots = { entries = 10, keep = 0 } }
    w:run(100) -- until its identity says that the cluster has formed
    w.C.sim_disk_full(w.C.replica_world_disk(w.world, 0), true)
    fill(w, 30)
    w:run(5000)
    local s = w:status(0)
    assert.equal(0, tonumber(s.taken))
    assert.is_true(s.failed >= 2)
    assert.is_true(s.failed <= 4)
    assert.equal(0, tonumber(s.base))
    w.C.sim_disk_full(w.C.replica_world_disk(w.world, 0), false)
    w:run(20000)
    assert.is_true(w:status(0).taken > 0)
    assert.is_true(w:status(0).base > 0)
  end)

  it('of idle nodes says and does nothing', function()
    local w = world { snapshots = { entries = 10 } }
    fill(w, 30, w:leader())
    w:run(5000)
    local taken = tonumber(w:status(0).taken)
    w:run(20000)
    assert.equal(taken, tonumber(w:status(0).taken))
  end)
end)

describe('what the tests of async-raft assert of snapshots', function()
  it('client_writes: six clients, thousands of writes, one term, all equal, and each node has a snapshot of late', function()
    local w = world { snapshots = { entries = 500, keep = 100 } }
    local term, asked, count = w:status(w:leader()).term, {}, math.floor(1000 / seeds.step())
    for n = 1, count do
      for client = 1, 6 do asked[client] = w:ask(client % 3, {}, 'counter.add', 'c' .. client, n) end
      for client = 1, 6 do assert.is_true(w:wait(asked[client]).ok) end
    end
    w:equal()
    w:run(1000)
    for i = 0, 2 do
      local s = w:status(i)
      assert.equal(term, s.term)
      assert.equal(w:status(0).last, s.last)
      assert.is_true(s.last - s.snapshot <= 750, 'the last at ' .. tonumber(s.snapshot) .. ' of ' .. tonumber(s.last))
      assert.equal(count * (count + 1) / 2, w:query(i, 'counter.value', 'c3').value)
    end
  end)
end)

-- Commands at a rate, for so long; the disk, transfers and snapshots are looked at all the time.
describe('hours of it', function()
  local long = os.getenv('SEEDS') ~= nil
  local seconds = long and 7200 or math.max(40, seeds.some(120)) -- so that a node crashes
  it(('%d seconds at 100 commands each leave a small disk'):format(seconds), function()
    local w = world { segment_bytes = long and 512 * 1024 or 64 * 1024,
      snapshots = { entries = long and 2400 or 200, keep = long and 500 or 100, chunk_bytes = 16384 } }
    local random, most, row = core.random(5), 0, { [0] = 0, 0, 0 }
    for second = 1, seconds do
      for _ = 1, 100 do
        w:ask(random(3) - 1, { timeout = 4000 }, 'store.put', 'k' .. random(500), ('v'):rep(random(200)))
        w:run(10)
      end
      if second % 37 == 0 then
        local node = random(3) - 1
        w:crash(node)
        w:run(random(3000))
        w:start(node)
        row[node] = 0
      end
      for i = 0, 2 do
        if w:status(i).up then
          most = math.max(most, tonumber(w.C.replica_world_disk_bytes(w.world, i)))
          row[i] = math.max(row[i], tonumber(w:status(i).received))
          assert(row[i] <= 1, 'two transfers in a row')
        end
      end
    end
    w:equal(60000)
    -- A command here is a block of 4 KiB on disk: a log of its threshold, half of that again, and what is kept.
    assert.is_true(w.C.replica_world_taken(w.world) >= (long and 600 or seconds * 5 / 6))
    assert.is_true(most < (long and 32 or 4) * 1024 * 1024, 'bytes on a disk: ' .. most)
  end)
end)
