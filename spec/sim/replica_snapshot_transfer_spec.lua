-- Snapshots on their way to a follower (§7): sent, installed, gone on with after every break.
-- spec/scenario/README.md explains the bug numbers.
local core = require 'spec.support.core'
local W = require 'spec.support.replicas'
local worlds = require 'spec.support.snapshot_worlds'
local world, fill, take = worlds.world, worlds.fill, worlds.take

-- A leader whose log was cut, and a node that is down and lacks what was; its snapshot is of some 60 KB.
local function behind(more)
  local o = { snapshots = { keep = 0, chunk_bytes = 1024 } }
  for k, v in pairs(more or {}) do
    if k == 'snapshots' then for name, value in pairs(v) do o.snapshots[name] = value end else o[k] = v end
  end
  local w = world(o)
  fill(w, 10, w:leader())
  w:equal()
  local leader = w:leader()
  local down = (leader + 1) % 3
  w:crash(down)
  fill(w, 60, leader, 1000)
  take(w, leader)
  if o.snapshots.keep == 0 then w:until_true('the log is cut', function() return w:status(leader).base > 20 end) end
  return w, leader, down
end

local function bytes_of(w, node)
  local s = w:status(node)
  return tonumber(s.fetched)
end

describe('a follower that was down while the log was cut', function()
  it('takes the leader\'s snapshot and goes on', function()
    local w, leader, down = behind()
    fill(w, 10, leader)
    w:start(down)
    w:equal()
    assert.equal(1, tonumber(w:status(down).received))
    assert.equal(w:status(leader).snapshot, w:status(down).snapshot)
    fill(w, 10, leader)
    w:equal()
    w:crash(down)
    w:start(down)
    w:equal()
    assert.equal(0, tonumber(w:status(down).received))
  end)

  it('needs none if as much was kept', function()
    local w, leader, down = behind { snapshots = { keep = 1000 } }
    w:start(down)
    w:equal()
    assert.equal(0, tonumber(w:status(down).received))
    assert.equal(0, tonumber(w:status(leader).sent))
  end)

  it('goes on where a broken link left off', function()
    local w, leader, down = behind { snapshot_ms_max = 60, snapshots = { rate = 20000 } }
    w:start(down)
    local size
    for _ = 1, 3 do
      local before = bytes_of(w, down)
      w:until_true('some more of it came', function() return bytes_of(w, down) > before + 2000 end)
      assert.is_true(w.C.replica_world_break_bulk(w.world, leader, down))
    end
    w:equal(60000)
    size = bytes_of(w, down)
    assert.equal(1, tonumber(w:status(down).received))
    assert.equal(0, tonumber(w:status(down).failed))
    w:until_true('the leader knows', function() return w:status(leader).sent == 1 end)
    assert.is_true(size < 70000, 'fetched ' .. size)
  end)

  it('loses its link any number of times while the leader\'s disk hangs, and that reads a few pieces for it', function()
    local w, leader, down = behind()
    w:start(down)
    w:until_true('some of it came', function() return bytes_of(w, down) > 0 end)
    w.C.replica_world_slow_snapshots(w.world, leader, 600000)
    for _ = 1, 300 do
      w.C.replica_world_break_bulk(w.world, leader, down)
      w:run(50)
    end
    w.C.replica_world_slow_snapshots(w.world, leader, 0)
    w:equal(3600000)
  end)

  it('goes on where its own crash left off (bug 74)', function()
    local w, leader, down = behind { snapshot_ms_max = 60, snapshots = { rate = 20000 } }
    w:start(down)
    w:until_true('half of it came', function() return bytes_of(w, down) > 30000 end)
    w:crash(down)
    w:run(200)
    w:start(down)
    w:equal(60000)
    assert.equal(1, tonumber(w:status(down).received))
    -- Not all that was written had reached the disk.
    assert.is_true(bytes_of(w, down) < 60000, 'fetched ' .. bytes_of(w, down))
    w:until_true('the leader knows', function() return w:status(leader).sent == 1 end)
  end)

  it('goes on after the leader was restarted, or takes the new leader\'s (bug 76)', function()
    local w, leader, down = behind { snapshot_ms_max = 60, snapshots = { rate = 20000 } }
    w:start(down)
    w:until_true('half of it came', function() return bytes_of(w, down) > 30000 end)
    w:crash(leader)
    w:run(400)
    w:start(leader)
    w:equal(60000)
    assert.equal(0, tonumber(w:status(down).failed))
    fill(w, 5, w:leader())
    w:equal()
  end)

  it('begins anew when another leader has another snapshot (bug 76)', function()
    local w, leader, down = behind { snapshot_ms_max = 60, snapshots = { rate = 20000 } }
    local third = 3 - leader - down
    fill(w, 5, leader, 1000)
    take(w, third)
    w:start(down)
    w:until_true('half of it came', function() return bytes_of(w, down) > 30000 end)
    w:crash(leader)
    w:until_true('the third node leads', function() return w:leader() == third end)
    w:until_true('its snapshot was taken', function() return w:status(down).received == 1 end, 60000)
    assert.equal(0, tonumber(w:status(down).failed))
    assert.equal(w:status(third).snapshot, w:status(down).snapshot)
    w:start(leader)
    w:equal()
  end)

  it('has old or new state after a crash in any step of it (bug 74)', function()
    local steps = 0
    for step = 0, 400 do
      local w, _, down = behind { seed = 7, snapshot_ms_max = 2, snapshots = { chunk_bytes = 8192 } }
      w:start(down)
      w:run(1)
      w.C.replica_world_fail_disk(w.world, down, step)
      w:until_true('it crashed, or took it', function() return not w:status(down).up or w:status(down).received == 1 end)
      if w:status(down).up then break end
      steps = steps + 1
      w:run(50)
      w:start(down)
      w:equal(60000)
      fill(w, 3, w:leader())
      w:equal()
    end
    assert.is_true(steps > 10, 'crashed in ' .. steps .. ' steps')
  end)

  it('ends for its disk, if that fails as the snapshot is to count, whatever another leader has it write next', function()
    core.load('tools/sim/cluster/world_private.h', 'replica/replica_private.h')
    for seed = 1, 4 do
      local w, leader, down = behind { nodes = 5, seed = seed, offers_writes = true, snapshots = { chunk_bytes = 8192 } }
      local node, disk = w.world.nodes[down], w.C.replica_world_disk(w.world, down)
      w:start(down)
      w:until_true('it fetches', function() return w:status(down).fetched > 0 end)
      w.C.replica_world_hang(w.world, down, 5000)
      w:until_true('the snapshot is to count', function()
        return node.replica.log.write_out ~= nil and node.replica.log.write_out.publish > 0
      end)
      w:crash(leader)
      w:until_true('it is to write entries behind the snapshot', function()
        if w:leader() < w.nodes then w:ask(w:leader(), {}, 'counter.add', 'x') end
        return node.replica.log.last_index > node.replica.log.write_out.publish
      end, 4000)
      w.C.sim_disk_fail_at(disk, w.C.sim_disk_operations(disk) + 1, w.C.STATUS_IO)
      w:until_true('it ends', function() return not w:status(down).up end)
      assert.truthy(w:fatal(down):find('the log failed', 1, true))
    end
  end)

  it('is not sent the same twice because reading it takes longer than any time-out (bug 77)', function()
    local w, leader, down = behind { snapshot_ms_max = 30 }
    w.C.replica_world_slow_snapshots(w.world, down, 8000)
    w:start(down)
    w:equal(120000)
    assert.equal(1, tonumber(w:status(down).received))
    w:until_true('the leader knows', function() return w:status(leader).sent == 1 end)
    assert.is_true(bytes_of(w, down) < 70000)
  end)

  it('gets another when the one that is sent is damaged on the leader\'s disk (bug 75)', function()
    local w, leader, down = behind()
    local disk = w.C.replica_world_disk(w.world, leader)
    local name = ('snapshot-%016x'):format(tonumber(w:status(leader).snapshot))
    local file = core.ffi.new('struct disk_file *[1]')
    assert.equal(0, tonumber(disk.open(disk, name, 0, file)))
    assert.equal(0, tonumber(disk.write_at(disk, file[0], 20000, 'damaged', 7)))
    disk.close(disk, file[0])
    w:start(down)
    w:equal(60000)
    assert.equal(1, tonumber(w:status(down).received))
    assert.equal(1, tonumber(w:status(down).failed))
  end)
end)

describe('pieces (bug 75)', function()
  -- A bulk link from the leader that is none, with such pieces; `piece` changes what the next one that is wanted would be.
  local function forge(w, leader, node, pieces)
    local s, out = w:status(node), {}
    out[1] = '\193' .. W.frame(function(message)
      message.type, message.hello.bulk = w.C.MESSAGE_HELLO, true
      message.hello.protocol_min, message.hello.protocol_max = 1, 1
      message.hello.cluster_id, message.hello.set_hash, message.hello.formation = s.cluster_id, s.cluster_id, 2
      message.hello.from, message.hello.to = leader + 1, node + 1
      message.hello.incarnation = w:status(leader).incarnation
    end)
    for _, piece in ipairs(pieces) do
      out[#out + 1] = W.frame(function(message)
        message.type = w.C.MESSAGE_SNAPSHOT_PIECE
        message.piece.index, message.piece.offset = w:status(leader).snapshot, piece.offset
        message.piece.hash = piece.hash or w:seal(leader).hash
        message.piece.crc = w.C.crc32c(0, piece.bytes, #piece.bytes)
      end, piece.bytes)
    end
    w:say(node, table.concat(out))
  end

  it('that are not the next of the file, or of another, are passed over', function()
    local w, leader, down = behind { snapshot_ms_max = 60, snapshots = { rate = 20000 } }
    w:start(down)
    w:until_true('half of it came', function() return bytes_of(w, down) > 30000 end)
    local other = core.ffi.new('struct hash128', 1, 2)
    local next_one = bytes_of(w, down)
    forge(w, leader, down, { { offset = 0, bytes = 'again' }, { offset = next_one + 7, bytes = 'a hole' },
      { offset = next_one - 7, bytes = 'overlapping' }, { offset = next_one, bytes = 'of another file', hash = other } })
    w:equal(60000)
    assert.equal(0, tonumber(w:status(down).failed))
    assert.equal(1, tonumber(w:status(down).received))
  end)

  it('that were changed on their way cost the transfer, never the state', function()
    local w, leader, down = behind { snapshot_ms_max = 60, snapshots = { rate = 20000 } }
    w:start(down)
    w:until_true('half of it came', function() return bytes_of(w, down) > 30000 end)
    local pieces = {}
    for offset = bytes_of(w, down), bytes_of(w, down) + 20480, 1024 do
      pieces[#pieces + 1] = { offset = offset, bytes = ('x'):rep(1024) }
    end
    forge(w, leader, down, pieces)
    w:equal(60000)
    assert.equal(1, tonumber(w:status(down).failed))
    assert.equal(1, tonumber(w:status(down).received))
  end)
end)

describe('a follower that is slower than the log grows (bug 78)', function()
  it('needs one snapshot, for what follows it is kept', function()
    local w, leader, down = behind { snapshot_ms_max = 10, snapshots = { rate = 15000, entries = 20 } }
    w:start(down)
    for _ = 1, 40 do
      fill(w, 5, leader, 300)
      w:run(60)
    end
    w:equal(60000)
    assert.is_true(w:status(leader).taken > 5)
    assert.equal(1, tonumber(w:status(down).received))
    assert.is_true(bytes_of(w, down) < 70000, 'fetched ' .. bytes_of(w, down)) -- and it did not begin another
  end)
end)

describe('what the tests of async-raft assert of snapshots', function()
  it('compaction: who comes later gets the same snapshot, and a log that ends where the others\' do', function()
    local w = world { snapshots = { entries = 500, keep = 0 } }
    w:crash(2)
    w:run(1000)
    fill(w, 1000, 0, 10)
    w:run(2000)
    w:start(2)
    w:equal()
    local late, leader = w:status(2), w:status(w:leader())
    assert.is_true(leader.snapshot >= 500)
    assert.equal(leader.snapshot, late.snapshot)
    assert.equal(leader.last, late.last)
    assert.equal(1, tonumber(late.received))
  end)

  it('a node that cannot be reached in mid-transfer is not called without end (S15)', function()
    local w, leader, down = behind { snapshot_ms_max = 60, snapshots = { rate = 20000 } }
    local function events(ms)
      local before = tonumber(w.C.replica_world_events(w.world))
      w:run(ms)
      return tonumber(w.C.replica_world_events(w.world)) - before
    end
    local without = events(5000)
    w:start(down)
    w:until_true('half of it came', function() return bytes_of(w, down) > 30000 end)
    w:cut(leader, down)
    w:run(500)
    local cut = events(5000)
    assert.is_true(cut < without * 2, ('%d events, %d without it'):format(cut, without))
    w:cut(leader, down, false)
    w:equal(60000)
    assert.equal(1, tonumber(w:status(down).received))
  end)
end)
