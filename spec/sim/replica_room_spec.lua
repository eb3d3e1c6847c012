-- Whole nodes with little room: small volumes, and what is kept on them. A node bounds all that it keeps for others, and never ends of it.
local core = require 'spec.support.core'
local W = require 'spec.support.replicas'
local room = require 'spec.support.room'
local seeds = require 'spec.support.seeds'
local C = core.load('replica/replica.h', 'tools/sim/cluster/world_private.h')
local MB, DEFAULTS, service, world = room.MB, room.DEFAULTS, room.service, room.world
local disk, disk_bytes, small, has_file = room.disk, room.disk_bytes, room.small, room.has_file

describe('a small volume', function()
  it('is not filled by little data that is written over and over', function()
    local w = world({ nodes = 1 }, 6 * MB)
    local text = ('x'):rep(20000)
    for i = 1, 1200 do
      local reply = w:call(0, 'counter.note', text)
      assert(reply.ok, ('write %d: %s %s'):format(i, reply.message, w:fatal(0)))
    end
    assert.is_true(w:status(0).up)
    assert.is_true(w:status(0).taken >= 3)
  end)

  -- Earlier versions made files of 16 MiB on every volume. With two of them, there is no room for a third.
  it('takes writes again by itself when the files of its log are large for it', function()
    for size = 40, 64, 8 * seeds.step() do
      local w = world({ nodes = 1, segment_bytes = 16 * MB }, size * MB)
      local text = ('x'):rep(200000)
      for i = 1, 400 do
        local waits = 0
        while not w:call(0, 'counter.note', text).ok do
          waits = waits + 1
          assert(waits < 100, ('%d MiB: write %d is refused for ever'):format(size, i))
          w:run(100)
        end
      end
      assert.is_true(w:status(0).up, w:fatal(0))
    end
  end)

  it('keeps room for the first snapshot, however much is written before there is one', function()
    local w = world({ nodes = 1, snapshot_ms_max = 4000, bundles = W.bundles { counter = service } }, 2 * MB)
    for i = 1, 200 do
      local waits = 0
      while not w:call(0, 'counter.keep', 'k' .. i % 25, ('x'):rep(20000)).ok do
        waits = waits + 1
        assert(waits < 200, ('write %d is refused for ever'):format(i))
        w:run(100)
      end
    end
    assert.is_true(w:status(0).taken >= 3)
  end)

  it('no longer tells of a snapshot that found no room, once there is room', function()
    local w = world { nodes = 1, segment_bytes = 256 * 1024 }
    local function failure()
      local status = core.ffi.new 'struct replica_snapshot_status'
      C.replica_get_snapshots(w.world.nodes[0].replica, status)
      return core.ffi.string(status.why)
    end
    assert.is_true(w:call(0, 'counter.add', 'x').ok)
    w:run(500)
    small(w, 0, disk_bytes(w, 0) + 100)
    assert.is_false(w:snapshot(0).ok)
    C.replica_look_at_room(w.world.nodes[0].replica)
    w:run(500)
    assert.not_equal('', failure())
    small(w, 0, 0)
    C.replica_look_at_room(w.world.nodes[0].replica)
    w:run(500)
    assert.equal('', failure())
  end)

  it('gives up the next file of its log for a snapshot that makes room', function()
    local w = world { nodes = 1, segment_bytes = 256 * 1024 }
    repeat assert.is_true(w:call(0, 'counter.note', ('x'):rep(20000)).ok) until has_file(w, 0, 'log-00000004') and has_file(w, 0, 'log-spare')
    small(w, 0, disk_bytes(w, 0) + 256 * 1024 + 1000)
    w:until_true('it has a snapshot', function() return w:status(0).taken > 0 end, 5000)
    w:until_true('it takes writes again', function() return w:call(0, 'counter.add', 'x').ok end, 5000)
  end)

  it('that was full takes writes as soon as the log has given room back', function()
    local w = world({ nodes = 1, snapshot_ms_max = 400 }, 3 * MB)
    local text, base, refused, cut_at, waits = ('x'):rep(20000), w:status(0).base, false, nil, {}
    local function now() return tonumber(C.replica_world_now(w.world)) end
    for _ = 1, 600 do
      local ok = w:call(0, 'counter.note', text).ok
      refused = refused or not ok
      if w:status(0).base > base then base, cut_at = w:status(0).base, refused and now() or nil end
      if ok and cut_at then waits[#waits + 1], refused, cut_at = now() - cut_at, false, nil end
      if not ok then w:run(10) end
    end
    assert.is_true(#waits >= 2)
    assert.is_true(math.max(unpack(waits)) < 100)
  end)

  -- A file of the log is renamed, then the directory is synced, then the next file goes. Without room no later snapshot brings another try.
  it('that is full has the log shortened again after that failed once, at any step', function()
    for step = 1, 4 do
      local w = world { nodes = 1, snapshots = { keep = 0 } }
      for _ = 1, 40 do assert.is_true(w:call(0, 'counter.note', ('x'):rep(20000)).ok) end
      w:run(2000) -- nothing else is to be written
      C.replica_world_hang(w.world, 0, 500)
      assert.is_true(w:snapshot(0).ok)
      small(w, 0, disk_bytes(w, 0) + 150000)
      C.sim_disk_fail_at(disk(w, 0), C.sim_disk_operations(disk(w, 0)) + step, C.STATUS_IO)
      w:run(600)
      assert.is_true(C.sim_disk_has_failed(disk(w, 0)))
      w:until_true('it takes writes again', function() return w:call(0, 'counter.add', 'x').ok end, 5000)
    end
  end)

  it('that somebody else fills has writes refused, and goes on when there is room', function()
    local w = world({ nodes = 1 }, 6 * MB)
    local text, refused = ('x'):rep(20000), nil
    for _ = 1, 40 do assert.is_true(w:call(0, 'counter.note', text).ok) end
    small(w, 0, disk_bytes(w, 0) + 150000)
    w:run(1000)
    for _ = 1, 100 do
      local reply = w:call(0, 'counter.note', text)
      if not reply.ok then refused = reply break end
    end
    assert.equal('BUSY', refused.code, w:fatal(0))
    assert.is_true(refused.definite)
    assert.truthy(refused.message:find('disk', 1, true))
    assert.is_true(w:status(0).up)
    assert.equal(0, w:query(0, 'counter.value', 'none').value)
    small(w, 0, 6 * MB)
    w:until_true('it takes writes again', function() return w:call(0, 'counter.add', 'x').ok end, 5000)
  end)

  it('of a follower has it take no more entries, at the pace of heartbeats; the others serve on', function()
    local w = world()
    local leader = w:leader()
    local follower = (leader + 1) % 3
    local function events(ms)
      local before = tonumber(C.replica_world_events(w.world))
      w:run(ms)
      return tonumber(C.replica_world_events(w.world)) - before
    end
    w:equal()
    local idle = events(3000)
    small(w, follower, disk_bytes(w, follower) + 70000)
    for _ = 1, 40 do assert.is_true(w:call(leader, 'counter.note', ('x'):rep(20000)).ok) end
    assert.is_true(events(3000) < 3 * idle) -- each heartbeat repeats the entries, in several frames
    assert.is_true(w:status(follower).up, w:fatal(follower))
    assert.is_true(w:status(follower).last < w:status(leader).last)
    assert.equal(w:status(leader).term, w:status(follower).term)
    small(w, follower, 0)
    w:equal()
  end)

  it('of a follower takes those entries of a batch that fit, and so makes room for the others', function()
    local w = world()
    local leader = w:leader()
    local follower = (leader + 1) % 3
    w:equal()
    w:isolate(follower)
    for _ = 1, 60 do assert.is_true(w:call(leader, 'counter.note', ('x'):rep(20000)).ok) end
    small(w, follower, disk_bytes(w, follower) + 700000)
    w:run(2000) -- it measures that
    w:isolate(follower, false)
    w:equal(10000)
    assert.equal(0, tonumber(w:status(follower).received))
  end)

  -- The snapshot that would make room waits for a majority to have the same digest. The others began at later snapshots of their own, and
  -- cannot say theirs.
  it('of a follower whose snapshot nobody can confirm is given room by the leader\'s', function()
    local w = world()
    local node = (w:leader() + 1) % 3
    local function others_lead() return w:leader() ~= node and w:leader() ~= W.NOBODY end
    for _ = 1, 40 do assert.is_true(w:call(w:leader(), 'counter.note', ('x'):rep(20000)).ok) end
    w:equal()
    w:isolate(node)
    small(w, node, disk_bytes(w, node) + 150000)
    w:until_true('it has taken a snapshot', function() return has_file(w, node, 'snapshot.new') end, 5000)
    assert.is_true(w:call(w:leader(), 'counter.note', ('x'):rep(70000)).ok) -- more than the files of its log hold
    for _ = 1, 20 do assert.is_true(w:call(w:leader(), 'counter.add', 'x').ok) end
    for i = 0, 2 do if i ~= node then assert.is_true(w:snapshot(i).ok) end end
    for i = 0, 2 do if i ~= node then w:crash(i) end end
    w:start_all()
    w:until_true('others lead', others_lead)
    w:isolate(node, false)
    w:equal(10000)
    assert.equal(1, tonumber(w:status(node).received))
  end)

  -- The leader is late with its digest, so the follower asks for the leader's snapshot. That one would need the follower, or entries that
  -- nobody can commit without it.
  it('of a follower makes room by its own snapshot after all, when the third node is down', function()
    for lacks = 0, 1 do
      local w = world()
      local leader = w:leader()
      local full, third = (leader + 1) % 3, (leader + 2) % 3
      for _ = 1, 40 do assert.is_true(w:call(leader, 'counter.note', ('x'):rep(20000)).ok) end
      w:equal()
      local function write(times) for _ = 1, times do w:ask(leader, { timeout = 90000 }, 'counter.add', 'x') w:run(20) end end
      C.replica_world_hang_machine(w.world, leader, 20000)
      write(5)
      small(w, full, disk_bytes(w, full) + 150000)
      w:run(2000)
      if lacks == 0 then w:isolate(third) end
      w:ask(leader, { timeout = 90000 }, 'counter.note', ('x'):rep(70000)) -- more than the files of its log hold
      write(40)
      assert.is_true(w:status(full).last < w:status(leader).last)
      assert.equal(lacks == 1, w:status(full).last < w:status(leader).commit)
      w:crash(third)
      w:run(20000)
      w:until_true('writes go on', function() return w:call(leader, 'counter.add', 'x').ok end, 20000)
    end
  end)

  it('of a follower has others answer what it is asked, at once', function()
    local w = world { election_ms = 2000, heartbeat_ms = 100 }
    local follower = (w:leader() + 1) % 3
    w:equal()
    small(w, follower, disk_bytes(w, follower) + 70000)
    w:run(1000)
    for i = 1, 60 do assert.equal(i, w:call(follower, 'counter.add', 'x').value) end
    w:run(1000)
    assert.is_true(w:status(follower).last < w:status(w:leader()).last)
    assert.equal(60, w:wait(w:ask(follower, { query = true, timeout = 200 }, 'counter.value', 'x')).value)
  end)

  it('of a leader costs it leadership, and writes go on', function()
    local w = world()
    local old = w:leader()
    w:equal()
    small(w, old, disk_bytes(w, old) + 150000)
    w:run(1000)
    local function write() return w:call((old + 1) % 3, 'counter.note', ('x'):rep(20000)).ok end
    w:until_true('another leads', function()
      write()
      return w:leader() ~= old and w:leader() ~= W.NOBODY
    end, 10000)
    for _ = 1, 50 do assert.is_true(write()) end
    assert.is_true(w:status(old).up, w:fatal(old))
  end)

  -- 70000 bytes are too few for a snapshot; with 205000 one makes room, which is soon used up again.
  it('of the voter that is to lead rather than others keeps no write out, while others have room', function()
    for left, idle in pairs { [70000] = 100000, [205000] = 20000 } do
      local w = W.new { election_ms = 1000, heartbeat_ms = 100, segment_bytes = 64 * 1024, snapshot_ms_max = 20, snapshots = DEFAULTS }
      C.replica_world_priority(w.world, 0, 50)
      w:start_all()
      w:ready()
      w:until_true('it leads', function() return w:leader() == 0 end, 30000)
      small(w, 0, disk_bytes(w, 0) + left)
      w:run(idle)
      local refused = 0
      for i = 1, 80 do
        if not w:call(1 + i % 2, 'counter.note', ('x'):rep(2000)).ok then refused = refused + 1 end
        w:run(500)
      end
      assert.is_true(refused <= 2, ('%d bytes left: %d of 80 writes were refused'):format(left, refused))
      assert.is_true(w:status(0).up, w:fatal(0))
    end
  end)

  it('of a majority does not keep a new leader from committing what is there', function()
    local w = world()
    w:equal()
    for i = 0, 2 do small(w, i, disk_bytes(w, i) + 70000) end
    w:run(1000)
    for _ = 1, 3 do w:call(w:leader(), 'counter.add', 'x') end
    local term, old = w:status(w:leader()).term, w:leader()
    w:crash(old)
    w:until_true('another leads', function() return w:leader() ~= old and w:leader() ~= W.NOBODY end)
    local leader = w:leader()
    w:until_true('it commits its first entry', function() return w:query(leader, 'counter.value', 'none').ok end)
    assert.is_true(w:status(leader).term > term)
  end)

  it('gets back what a replaced log took, also when the node ends before that', function()
    local w = world { write_ms_max = 40, snapshots = { keep = 0 } }
    local leader = w:leader()
    local node = (leader + 1) % 3
    for _ = 1, 20 do assert.is_true(w:call(leader, 'counter.note', ('x'):rep(20000)).ok) end
    w:equal()
    local function segments()
      local count = 0
      for i = 1, 20 do count = count + (has_file(w, node, ('log-%08x'):format(i)) and 1 or 0) end
      return count
    end
    w:isolate(node)
    for _ = 1, 5 do assert.is_true(w:call(leader, 'counter.note', ('x'):rep(20000)).ok) end
    assert.is_true(w:snapshot(leader).ok)
    w:until_true('the log begins later', function() return w:status(leader).base > w:status(node).last end)
    w:isolate(node, false)
    for _ = 1, 20000 do
      w:run(1)
      if w:status(node).received > 0 then break end
    end
    assert.is_true(segments() > 4)
    w:crash(node)
    w:start(node)
    w:equal()
    w:until_true('one is left', function() return segments() == 1 end)
  end)

  it('that is full refuses a snapshot that would lack writes, and says why', function()
    local w = world()
    local leader = w:leader()
    local full = (leader + 1) % 3
    small(w, full, disk_bytes(w, full) + 70000)
    w:run(1000)
    for _ = 1, 10 do assert.is_true(w:call(leader, 'counter.note', ('x'):rep(50000)).ok) end
    assert.is_true(w:status(full).last < w:status(leader).last)
    local began = tonumber(C.replica_world_now(w.world))
    local reply = w:snapshot(full, 600000)
    assert.is_false(reply.ok)
    assert.truthy(reply.message:find('the disk of this node is nearly full', 1, true), reply.message)
    assert(tonumber(C.replica_world_now(w.world)) - began < 2000)
  end)

  it('that is full says what to do', function()
    local w = world { nodes = 1 }
    C.sim_disk_full(disk(w, 0), true)
    for _ = 1, 100 do
      if w:call(0, 'counter.note', ('x'):rep(50000)).died then break end
    end
    assert.equal(1, w:status(0).fatal_code)
    assert.truthy(w:fatal(0):find('the log needs', 1, true), w:fatal(0))
    assert.truthy(w:fatal(0):find('free that much space there', 1, true), w:fatal(0))
  end)
end)

describe('what is kept behind a snapshot', function()
  it('has its bound in bytes on disk, where a small entry takes a block', function()
    local w = world { nodes = 1, segment_bytes = 16 * 4096, snapshots = { keep = 100000, keep_bytes = 50 * 4096 } }
    for _ = 1, 300 do assert.is_true(w:call(0, 'counter.add', 'x').ok) end
    local snapshot = w:snapshot(0)
    assert.is_true(snapshot.ok, snapshot.message)
    w:run(100)
    local kept = snapshot.value.index - tonumber(w:status(0).base)
    assert.is_true(kept >= 40 and kept <= 50 + 16, kept .. ' entries')
  end)
end)
