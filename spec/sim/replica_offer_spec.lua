-- Snapshots that whole nodes are offered: some fit on no disk, some are given up, and some need the room of others.
local W = require 'spec.support.replicas'
local room = require 'spec.support.room'
local seeds = require 'spec.support.seeds'
local C = W.C
local MB, service, world = room.MB, room.service, room.world
local disk, disk_bytes, small, has_file = room.disk, room.disk_bytes, room.small, room.has_file

describe('an offered snapshot', function()
  -- Sends these bytes as the leader of a later term would, on a link of its own.
  local function offer(w, node, bytes)
    local leader = w:leader()
    local s = w:status(node)
    return w:say(node, '\193' .. W.frame(function(message)
      message.type = C.MESSAGE_HELLO
      message.hello.protocol_min, message.hello.protocol_max = 1, 1
      message.hello.cluster_id, message.hello.set_hash, message.hello.formation = s.cluster_id, s.cluster_id, 2
      message.hello.from, message.hello.to = leader + 1, node + 1
      message.hello.incarnation = w:status(leader).incarnation
    end) .. W.frame(function(message)
      message.type = C.MESSAGE_RAFT
      message.raft.type, message.raft.from, message.raft.to = C.RAFT_INSTALL_SNAPSHOT, leader + 1, node + 1
      message.raft.term = s.term
      message.raft.install_snapshot.last_included_index = s.last + 1000
      message.raft.install_snapshot.last_included_term = s.term
      message.snapshot.index, message.snapshot.term, message.snapshot.bytes = s.last + 1000, s.term, bytes
      message.snapshot.hash.lo = 1
    end))
  end

  it('that fits on no disk is refused before a byte of it is fetched', function()
    local w = world {}
    w:equal()
    local follower = (w:leader() + 1) % 3
    offer(w, follower, 2 ^ 52)
    w:until_true('it is refused', function() return w:status(follower).failed == 1 end, 1000)
    w:run(200)
    assert.is_false(has_file(w, follower, 'snapshot.in'))
    assert.is_true(w:call(w:leader(), 'counter.add', 'x').ok)
    w:equal()
  end)

  it('that turns out not to fit leaves nothing; with more room it is taken', function()
    local w = world { snapshots = { keep = 0, chunk_bytes = 4096, rate = 100000 } }
    local leader = w:leader()
    local down = (leader + 1) % 3
    w:crash(down)
    for i = 1, 30 do assert.is_true(w:call(leader, 'counter.add', ('k'):rep(900) .. i).ok) end
    assert.is_true(w:snapshot(leader).ok)
    w:run(200)
    w:start(down)
    w:until_true('a part of it came', function() return w:status(down).fetched > 8000 end)
    C.sim_disk_full(disk(w, down), true)
    w:until_true('it fails', function() return w:status(down).failed > 0 or not w:status(down).up end)
    assert.is_true(w:status(down).up, w:fatal(down))
    w:run(100)
    assert.is_false(has_file(w, down, 'snapshot.in'))
    C.sim_disk_full(disk(w, down), false)
    w:equal(60000)
    assert.equal(1, tonumber(w:status(down).received))
  end)

  it('that is needed no more does not stay half there', function()
    local w = world { snapshots = { keep = 0, chunk_bytes = 4096, rate = 10000 } }
    local leader = w:leader()
    local down = (leader + 1) % 3
    local third = 3 - leader - down
    w:equal()
    w:crash(down)
    for i = 1, 30 do assert.is_true(w:call(leader, 'counter.add', ('k'):rep(900) .. i).ok) end
    assert.is_true(w:snapshot(leader).ok)
    w:run(200)
    w:start(down)
    w:until_true('a part of it came', function() return w:status(down).fetched > 8000 end)
    w:crash(leader) -- the other has the whole log
    w:until_true('the third node leads', function() return w:leader() == third end)
    w:equal(60000)
    w:run(1000)
    assert.equal(0, tonumber(w:status(down).received))
    assert.is_false(has_file(w, down, 'snapshot.in'))
  end)
end)

describe('a snapshot that is given up', function()
  -- A node has written one, and before anybody could say whether it is of the majority's state a leader's is installed. Its disk has much
  -- to do just then, and the next snapshot begins at once.
  it('leaves the file of the next one alone', function()
    for seed = 2, 1 + seeds.some(4) do
      local w = W.formed { seed = seed, snapshot_ms_max = 2, snapshots = { entries = 10, keep = 0 } }
      w:equal()
      w:run(300)
      local node = (w:leader() + 1) % 3
      local function others_lead() return w:leader() ~= node and w:leader() ~= W.NOBODY end
      local function fill(count)
        for _ = 1, count do assert.is_true(w:call(w:leader(), 'counter.add', 'x').ok) end
      end
      C.replica_world_slow(w.world, node, 2, 400)
      fill(20)
      w:isolate(node)
      w:run(3000)
      C.replica_world_slow(w.world, node, 2, 1)
      w:until_true('others lead', others_lead)
      fill(60)
      w:run(500)
      for i = 0, 2 do if i ~= node then w:crash(i) end end -- they forget what their digest was then
      w:start_all()
      w:until_true('others lead', others_lead)
      w:run(500)
      C.replica_world_slow_snapshots(w.world, node, 3000)
      w:isolate(node, false)
      for _ = 1, 40000 do
        w:run(1)
        if w:status(node).installing then break end
      end
      C.replica_world_slow_snapshots(w.world, node, 0)
      for _ = 1, 100 do
        w:ask(w:leader(), { timeout = 3000 }, 'counter.add', 'x')
        w:run(5)
      end
      w:until_true('the next one counts', function() return w:status(node).taken > 0 end, 10000)
      assert.equal(0, tonumber(w:status(node).failed))
    end
  end)
end)

describe('a leader\'s snapshot that has too little room', function()
  -- The leader's is larger than the own ones. So the disk is not full for them, and nothing else removes the own one.
  it('takes that of the own one, which counts for nothing yet', function()
    local w = W.new { segment_bytes = 64 * 1024, snapshot_ms_max = 20, bundles = W.bundles { counter = service },
      snapshots = { bytes = 64 * MB, every_ms = 20000, keep = 10, keep_bytes = 64 * 1024 } }
    w:start_all()
    w:ready()
    local leader = w:leader()
    local node = (leader + 1) % 3
    local function grow(first, last)
      for i = first, last do assert.is_true(w:call(leader, 'counter.keep', 'k' .. i, ('x'):rep(20000)).ok) end
    end
    grow(1, 100)
    w:equal()
    for i = 0, 2 do assert.is_true(w:snapshot(i, 5000).ok) end
    w:run(3000)
    for _ = 1, 5 do w:call(leader, 'counter.add', 'a') end
    w:equal()
    w:isolate(node) -- nobody says whether its next snapshot is right
    w:until_true('it has taken one', function() return has_file(w, node, 'snapshot.new') end, 40000)
    w:run(500)
    small(w, node, disk_bytes(w, node) + 3.3 * MB)
    grow(101, 210)
    for i = 0, 2 do if i ~= node then assert.is_true(w:snapshot(i, 5000).ok) end end
    w:until_true('the log begins later', function() return w:status(leader).base > w:status(node).last end)
    for i = 0, 2 do if i ~= node then w:crash(i) end end -- they forget what their digest was then
    w:start_all()
    w:until_true('others lead', function() return w:leader() ~= node and w:leader() ~= W.NOBODY end)
    w:isolate(node, false)
    w:equal(60000)
  end)

  it('takes that of the log, where the leader\'s is far larger than the own ones', function()
    for _, own in ipairs { true, false } do
      local w = W.new { segment_bytes = 64 * 1024, snapshot_ms_max = 20, bundles = W.bundles { counter = service },
        snapshots = { bytes = 64 * MB, keep = 100, keep_bytes = 512 * MB } }
      for i = 0, 2 do small(w, i, i == 2 and 4 * MB or 0) end
      w:start_all()
      w:ready()
      for _ = 1, 200 do assert.is_true(w:call(0, 'counter.keep', 'k', ('x'):rep(20000)).ok) end
      w:equal()
      if own then assert.is_true(w:snapshot(2, 5000).ok) end
      w:run(2000)
      w:isolate(2)
      w:until_true('another leads', function() return w:leader() ~= 2 and w:leader() ~= W.NOBODY end)
      local leader = w:leader()
      for i = 1, 148 do assert.is_true(w:call(leader, 'counter.keep', i, ('x'):rep(20000)).ok) end
      w:run(500) -- the snapshot must include the last seal: it fills that disk, which then takes no entry
      assert.is_true(w:snapshot(leader, 5000).ok)
      w:until_true('the log begins later', function() return w:status(leader).base > w:status(2).last end)
      w:isolate(2, false)
      w:equal(60000)
    end
  end)
end)
