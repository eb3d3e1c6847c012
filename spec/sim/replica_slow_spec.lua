-- Whole nodes that are slower than the writes: followers, a leader's disk, a leader's machine. Entries that wait for them have bounds.
local W = require 'spec.support.replicas'
local room = require 'spec.support.room'
local seeds = require 'spec.support.seeds'
local C = W.C
local MB, world = room.MB, room.world
local disk_bytes = room.disk_bytes

describe('a follower that is slower than the writes', function()
  it('does not hold the log for ever, gets newer snapshots, and catches up in the end', function()
    local w = world({ snapshots = { entries = 20, keep = 10 }, election_ms = 1000, heartbeat_ms = 100 }, 16 * MB)
    local leader = w:leader()
    local slow = (leader + 1) % 3
    local text, most, before = ('x'):rep(40000), 0, 0
    w:isolate(slow)
    for _ = 1, 100 do assert.is_true(w:call(leader, 'counter.add', 'x').ok) end
    w:run(2000)
    C.replica_world_slow(w.world, slow, 3000, 1)
    w:isolate(slow, false)
    for second = 1, 60 do
      for _ = 1, 20 do w:ask(leader, { timeout = 60000 }, 'counter.note', text) end
      w:run(1000)
      assert.is_true(w:status(leader).up, w:fatal(leader))
      most = math.max(most, disk_bytes(w, leader))
      if second % 20 == 0 then -- it gets on, though it never catches up
        assert.is_true(w:status(slow).applied > before, 'it stands still at ' .. before)
        before = tonumber(w:status(slow).applied)
      end
    end
    assert.is_true(most < 12 * MB, 'on the leader\'s disk: ' .. most)
    assert.is_true(w:status(slow).received >= 2, 'snapshots: ' .. tonumber(w:status(slow).received))
    C.replica_world_slow(w.world, slow, 2, 1)
    w:equal(120000)
  end)
end)

describe('a follower that fetches a snapshot more slowly than the log grows', function()
  it('gets it whole before it is offered the next', function()
    local w = world({ nodes = 3, snapshots = { entries = 50, keep = 0, chunk_bytes = 4096, rate = 4000 } }, 8 * MB)
    local leader = w:leader()
    local down = (leader + 1) % 3
    local text = ('x'):rep(20000)
    w:crash(down)
    for i = 1, 100 do assert.is_true(w:call(leader, 'counter.add', ('k'):rep(900) .. i).ok) end
    w:start(down)
    for _ = 1, 40 do
      for _ = 1, 20 do w:ask(leader, { timeout = 5000 }, 'counter.note', text) end
      w:run(1000)
    end
    assert.is_true(w:status(down).received >= 1, 'fetched ' .. tonumber(w:status(down).fetched))
    w:equal(60000)
  end)
end)

describe('a leader whose disk is slower than its followers\'', function()
  it('writes what waits at once, and so keeps up', function()
    local w = world { election_ms = 1000, heartbeat_ms = 100 }
    local leader = w:leader()
    C.replica_world_slow(w.world, leader, 100, 1)
    for _ = 1, 6000 do
      w:ask(leader, { timeout = 5000 }, 'counter.add', 'x')
      w:run(1)
    end
    assert.equal(leader, w:leader())
    local last = tonumber(w:status(leader).last)
    w:crash(leader)
    w:start(leader)
    local lost = last - tonumber(w:status(leader).last)
    assert.is_true(lost < 600, lost .. ' entries were in memory alone')
  end)

  it('refuses writes beyond its backlog, and has the rest written', function()
    local w = world { election_ms = 5000, heartbeat_ms = 100, cache_bytes = 1 * MB }
    local leader = w:leader()
    C.replica_world_hang(w.world, leader, 3000)
    local text, asked, ok, busy = ('x'):rep(100000), {}, 0, 0
    for i = 1, 60 do
      asked[i] = w:ask(leader, { timeout = 20000 }, 'counter.note', text)
      w:run(5)
    end
    for i = 1, 60 do
      local reply = w:wait(asked[i])
      if reply.ok then ok = ok + 1 else
        assert.equal('BUSY', reply.code)
        assert.is_true(reply.definite)
        busy = busy + 1
      end
    end
    assert.is_true(ok >= 10 and ok <= 25, ok .. ' were taken')
    assert.equal(60, ok + busy)
    assert.equal(ok, w:query(leader, 'counter.value', 'notes').value)
  end)

  it('cuts its log only where it is durable, however much waits', function()
    for i = 1, seeds.some(3) do
      local w = W.formed { seed = ({ 1, 3, 4 })[i], election_ms = 1000, heartbeat_ms = 100, snapshots = { entries = 20, keep = 0 } }
      local leader = w:leader()
      C.replica_world_slow(w.world, leader, 200, 1)
      for _ = 1, 2000 do
        w:ask(leader, { timeout = 5000 }, 'counter.add', 'x')
        w:run(1)
      end
      w:run(2000)
      assert.is_true(w:status(leader).base > 100)
    end
  end)
end)

-- The machine applies each entry of the log, also when nobody waits for it any more: so the leader bounds what gets there.
describe('a leader whose machine is slower than the writes', function()
  it('refuses writes beyond what may wait to be applied, and does the rest', function()
    local w = world { cache_bytes = 1 * MB, apply_ms_max = 2000 }
    local leader = w:leader()
    local text, asked, seen = ('x'):rep(100000), {}, {}
    for i = 1, 200 do
      asked[i] = w:ask(leader, { timeout = 600000 }, 'counter.note', text) -- for all that it may wait
      w:run(10)
      seen[i] = w:status(leader)
    end
    assert.equal(leader, w:leader())
    local is_write, most = {}, 0 -- The log also holds seals.
    for i = 1, 200 do
      local reply = w:wait(asked[i], 600000)
      if reply.ok then is_write[reply.index] = true end
    end
    for _, s in ipairs(seen) do
      local waiting = 0
      for index = tonumber(s.applied) + 1, tonumber(s.last) do waiting = waiting + (is_write[index] and 1 or 0) end
      most = math.max(most, waiting)
    end
    assert.is_true(most >= 10 and most <= 22, most .. ' waited')
    local busy = 0
    for i = 1, 200 do
      local reply = w:wait(asked[i], 600000)
      if not reply.ok then
        assert.equal('BUSY', reply.code)
        assert.is_true(reply.definite)
        busy = busy + 1
      end
    end
    w:equal(60000)
    local notes = w:wait(w:ask(leader, { query = true, timeout = 20000 }, 'counter.value', 'notes'), 20000).value
    assert.is_true(busy > 0)
    assert.equal(200 - busy, notes)
  end)

  -- A command takes 50 ms here, and one comes every 10 ms, from clients that go on asking.
  it('does none that come too late for who asked, and so is there for who asks next', function()
    for seed = 1, seeds.some(3) do
      local w, asked, busy = world { seed = seed, nodes = 1, apply_ms_max = 100 }, {}, 0
      for i = 1, 500 do
        asked[i] = w:ask(0, { timeout = 500 }, 'counter.add', 'x')
        w:run(10)
      end
      local began = tonumber(w.C.replica_world_now(w.world))
      local reply = w:wait(w:ask(0, { timeout = 60000 }, 'counter.add', 'y'), 60000)
      assert.is_true(reply.ok)
      assert.is_true(reply.at - began < 10000, reply.at - began .. ' ms')
      for i = 1, 500 do busy = busy + (w:reply(asked[i]).code == 'BUSY' and 1 or 0) end
      assert.is_true(busy > 200, busy .. ' were refused')
    end
  end)
end)

describe('a deposed leader whose disk and machine hang', function()
  it('applies no entry from its disk that is about to be cut', function()
    local w = W.formed { cache_bytes = 256 }
    local old = w:leader()
    w:equal()
    w.C.replica_world_hang_machine(w.world, old, 3000) -- so it has to read its entries back from the disk
    for _ = 1, 12 do w:ask(old, { timeout = 100 }, 'counter.add', ('a'):rep(300)) w:run(8) end
    local function stall(on) for i = 1, 2 do w.C.replica_world_stall(w.world, old, (old + i) % 3, on) end end
    stall(true)
    for _ = 1, 3 do w:ask(old, { timeout = 100 }, 'counter.add', 'lost') end
    w:run(10)
    w.C.replica_world_hang(w.world, old, 5000) -- the cut will wait behind this write, and the read will not
    w:ask(old, { timeout = 100 }, 'counter.add', 'lost')
    w:run(5)
    w:isolate(old)
    w:until_true('another leads', function() return w:leader() ~= old and w:leader() ~= W.NOBODY end)
    for _ = 1, 5 do assert(w:call(w:leader(), 'counter.add', 'a').ok) end
    stall(false)
    w:isolate(old, false)
    w:run(6000)
    w:equal()
    assert.equal(0, w:query(old, 'counter.value', 'lost').value)
  end)
end)
