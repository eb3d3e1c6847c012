-- Whole nodes pack the segments of their logs (replica/log/pack_log.h).
local W, files = require 'spec.support.replicas', require 'spec.support.log_files'
local C = W.C

local SEGMENT = 64 * 1024

local function disk(w, node) return C.replica_world_disk(w.world, node) end
local function text(i) return ('note-%03d'):format(i) end

local function new(nodes, snapshots)
  snapshots = snapshots or {}
  snapshots.packs = true
  return W.new { nodes = nodes, segment_bytes = SEGMENT, snapshot_ms_max = 20, snapshots = snapshots }
end

local function started(w)
  w:start_all()
  w:ready()
  return w
end

local function note(w, first, last)
  for i = first, last do assert.is_true(w:call(w:leader(), 'counter.note', text(i)).ok) end
end

-- -> the number of sealed segments that are not packed
local function padded(w, node)
  local names, count = files.segments(disk(w, node)), 0
  for i = 1, #names - 1 do count = count + (#files.read(disk(w, node), names[i]) == SEGMENT and 1 or 0) end
  return count
end

describe('nodes that get one small command at a time', function()
  it('pack all sealed segments, and start from them', function()
    local w = started(new(3))
    note(w, 1, 100)
    w:run(2000)
    for node = 0, 2 do
      assert.is_true(#files.segments(disk(w, node)) > 6)
      assert.equal(0, padded(w, node))
      assert.is_true(w:identity(node).packs)
      w:crash(node)
    end
    started(w)
    assert.equal(100, w:query(0, 'counter.value', 'notes').value)
  end)

  it('take no snapshot for padding that is gone', function()
    local w = started(new(1, { bytes = 100000, padded = 800000 }))
    for i = 1, 300 do
      note(w, i, i)
      w:run(30)
    end
    assert.equal(0, tonumber(w:status(0).snapshot))
  end)

  it('mend the damage that packing finds', function()
    local w = started(new(3))
    local node = (w:leader() + 1) % 3
    note(w, 1, 1)
    w:run(20)
    files.spoil(disk(w, node), text(1))
    note(w, 2, 30)
    w:until_true('it has mended its log', function() return w:status(node).mended == 1 and w:status(node).raft end, 5000)
    w:equal()
  end)

  it('take a snapshot for that, if there is no other voter', function()
    local w = started(new(1))
    note(w, 1, 1)
    files.spoil(disk(w, 0), text(1))
    note(w, 2, 30)
    w:until_true('it has a snapshot', function() return w:status(0).snapshot > 0 end, 5000)
    w:crash(0)
    assert.equal(30, started(w):query(0, 'counter.value', 'notes').value)
  end)
end)
