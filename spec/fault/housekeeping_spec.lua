-- The log's thread zeroes and packs segments in steps, and an append waits for one of them (tail_step_bytes in storage/log/tail.h).
local core, log, files = require 'spec.support.core', require 'spec.support.disk_log', require 'spec.support.log_files'
local ffi = core.ffi
local C = core.load('base/trace.h', 'storage/storage.h', 'storage/log/packing.h', 'tools/sim/disk/sim_disk.h')

C.log_setup(C.LOG_ERROR, C.LOG_TEXT)

local KIB, MIB = 1024, 1024 * 1024
local SEGMENT = 8 * MIB

describe('the housekeeping of the log', function()
  local usual = log.segment_bytes
  local disk, storage, model

  before_each(function()
    log.segment_bytes = SEGMENT
    disk, model = C.sim_disk_new(1), log.model()
    storage = assert(log.open(disk))
  end)

  after_each(function()
    log.segment_bytes = usual
    C.storage_close(storage)
    disk.free(disk)
  end)

  local function append(bytes)
    assert(log.write(storage, model, { count = 1, term = 1, bytes = bytes }))
    model.history = { [model.last] = model.history[model.last] } -- each write copies the model's history
  end

  local function spare_bytes()
    local file, bytes = ffi.new('struct disk_file *[1]'), ffi.new('uint64_t[1]')
    if disk.open(disk, 'log-spare', 0, file) ~= C.STATUS_OK then return 0 end
    assert(disk.size(disk, file[0], bytes) == C.STATUS_OK)
    disk.close(disk, file[0])
    return tonumber(bytes[0])
  end

  local function zeroed_by_one_step()
    local before = spare_bytes()
    C.storage_prepare(storage)
    return spare_bytes() - before
  end

  local function pack_one_step()
    local more = ffi.new('bool[1]')
    assert(C.storage_packing_step(storage, 0, more) == C.STATUS_OK)
    return more[0]
  end

  local function append_until_segments(count, bytes, between)
    repeat
      if between then between() end
      append(bytes)
    until #files.segments(disk) == count
  end

  local function note_writes(count, took_us)
    for _ = 1, count do C.storage_note_write_time(storage, took_us) end
  end

  it('zeroes in small steps while appends are small and fast, and in large ones on a slow disk', function()
    for _ = 1, 300 do append(100) end
    note_writes(100, 150)
    assert.equal(64 * KIB, zeroed_by_one_step())
    note_writes(1, 1000000)
    assert.equal(64 * KIB, zeroed_by_one_step(), 'after one write that was held up')
    note_writes(100, 5000)
    assert.equal(MIB, zeroed_by_one_step())
    note_writes(100, 150)
    assert.equal(64 * KIB, zeroed_by_one_step())
  end)

  it('packs in small steps while appends are small', function()
    append_until_segments(2, 100)
    local steps = 1
    while pack_one_step() do steps = steps + 1 end
    assert.is_true(steps >= 2 * MIB / (64 * KIB), steps .. ' steps for the first segment, which has 2 MiB')
  end)

  for _, bytes in ipairs { 100, KIB, 10 * KIB, 60 * KIB, 120 * KIB } do
    it(('has the next segment ready if appends grow to %d bytes, with one step for three of them'):format(bytes), function()
      append_until_segments(2, 100)
      for _ = 1, SEGMENT / 2 / (4 * KIB) - 2 do append(100) end
      local appends, spare_before_roll = 0, 0
      append_until_segments(3, bytes, function()
        appends = appends + 1
        if appends % 3 == 0 then C.storage_prepare(storage) end
        spare_before_roll = spare_bytes()
      end)
      assert.equal(SEGMENT, spare_before_roll)
    end)

    it(('packs a segment before appends of %d bytes have filled the next, with one step for three of them'):format(bytes), function()
      append_until_segments(3, 100)
      while pack_one_step() do end -- the first segment is small
      assert.is_true(C.storage_wants_packing(storage))
      local appends, was_packed = 0, false
      append_until_segments(4, bytes, function()
        appends = appends + 1
        if appends % 3 == 0 then pack_one_step() end
        was_packed = not C.storage_wants_packing(storage)
      end)
      assert.is_true(was_packed)
    end)
  end
end)
