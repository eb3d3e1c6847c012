-- After large appends, the next segment is allocated instead of filled with zeros (storage/log/tail.c).
local core, log, seeds = require 'spec.support.core', require 'spec.support.disk_log', require 'spec.support.seeds'
local C = core.load('base/trace.h', 'storage/storage.h', 'tools/sim/disk/sim_disk.h')

C.log_setup(C.LOG_ERROR, C.LOG_TEXT)

local LARGE, SEGMENT = 140000, 512 * 1024

-- Fills three segments. The second is prepared ahead, and the third when it is needed. Small appends end the life.
local function life(storage, model)
  for term, bytes in ipairs { LARGE, LARGE, LARGE, LARGE, LARGE, LARGE, LARGE, 20, 20 } do
    if not log.write(storage, model, { count = 1, term = term, bytes = bytes }) then return false end
    if term == 2 then C.storage_prepare(storage) end
  end
  return true
end

describe('a log of large appends', function()
  local usual = log.segment_bytes
  setup(function() log.segment_bytes = SEGMENT end)
  teardown(function() log.segment_bytes = usual end)

  -- -> whether the life was whole, its operations, and whether a later start refused the log
  local function run(seed, where, break_it, may_refuse)
    local disk, model = C.sim_disk_new(seed), log.model()
    local storage = assert(log.open(disk))
    local first = tonumber(C.sim_disk_operations(disk))
    break_it(disk, first)
    local whole, operations = life(storage, model), tonumber(C.sim_disk_operations(disk)) - first
    for restart = 1, 2 do
      C.storage_close(storage)
      C.sim_disk_set_size(disk, 0)
      C.sim_disk_restart(disk, seed * 31 + restart)
      local status, why
      storage, status, why = log.open(disk)
      if not storage then
        assert(may_refuse and status == tonumber(C.STATUS_CORRUPT), where .. ': ' .. why)
        break
      end
      log.check(storage, model, where)
      assert(log.write(storage, model, { count = 2, term = 20, bytes = LARGE }), where)
    end
    if storage then C.storage_close(storage) end
    disk.free(disk)
    return whole, operations, not storage
  end

  local function each_operation(f) for at = 1, select(2, run(1, 'no fault', function() end)) do f(at) end end

  -- -> the bytes that are written for eight appends, after the first segment has begun
  local function written(bytes, prepare_disk)
    local disk, model, sum = C.sim_disk_new(1), log.model(), 0
    local storage, write_at = assert(log.open(disk)), disk.write_at
    prepare_disk(disk)
    assert(log.write(storage, model, { count = 1, term = 1, bytes = bytes }))
    local counted = core.ffi.cast(core.ffi.typeof(write_at), function(_, file, offset, data, size)
      sum = sum + tonumber(size)
      return write_at(disk, file, offset, data, size)
    end)
    disk.write_at = counted
    for _ = 1, 8 do assert(log.write(storage, model, { count = 1, term = 1, bytes = bytes })) end
    log.check(storage, model, 'counted')
    C.storage_close(storage)
    disk.free(disk)
    counted:free()
    return sum / (8 * bytes)
  end

  it('writes each byte once, but zeros first for smaller appends and where allocating is impossible or reserves nothing', function()
    local unsupported = core.ffi.cast('enum status (*)(struct disk *, struct disk_file *, uint64_t)',
      function() return C.STATUS_UNSUPPORTED end)
    assert.is_true(written(LARGE, function() end) < 1.1)
    assert.is_true(written(100000, function() end) > 1.5)
    assert.is_true(written(LARGE, function(disk) disk.allocate = nil end) > 1.5)
    assert.is_true(written(LARGE, function(disk) disk.allocate = unsupported end) > 1.5)
    assert.is_true(written(LARGE, function(disk) disk.copies_on_write = true end) > 1.5)
    unsupported:free()
  end)

  it('survives a crash at every operation', function()
    each_operation(function(at)
      for seed in seeds.each(seeds.shifted(1, seeds.most(6))) do
        run(seed, ('crash at %d, seed %d'):format(at, seed), function(disk, first) C.sim_disk_crash_at(disk, first + at) end)
      end
    end)
  end)

  it('survives an error at every operation', function()
    each_operation(function(at)
      for _, status in ipairs { C.STATUS_IO, C.STATUS_NO_SPACE } do
        run(at, 'error at ' .. at, function(disk, first) C.sim_disk_fail_at(disk, first + at, status) end)
      end
    end)
  end)

  it('refuses, or has everything, after a lost write', function()
    local refused = 0
    each_operation(function(at)
      local _, _, no = run(at, 'lost at ' .. at, function(disk, first) C.sim_disk_lose_write(disk, first + at) end, true)
      refused = refused + (no and 1 or 0)
    end)
    assert.is_true(refused > 5)
  end)

  it('fails on a full volume before it uses a segment that does not fit', function()
    for segments = 1, 3 do
      assert.equal(segments == 3, (run(1, 'room for ' .. segments, function(disk) C.sim_disk_set_size(disk, (segments + 0.5) * SEGMENT) end)))
    end
  end)

  it('keeps nothing of a spare that a crash has left', function()
    local disk, model, file = C.sim_disk_new(1), log.model(), core.ffi.new 'struct disk_file *[1]'
    local storage = assert(log.open(disk))
    for _ = 1, 2 do assert(log.write(storage, model, { count = 1, term = 1, bytes = LARGE })) end
    assert(disk.open(disk, 'log-spare', C.DISK_CREATE, file) == 0 and disk.write_at(disk, file[0], 0, ('x'):rep(SEGMENT), SEGMENT) == 0)
    C.storage_prepare(storage)
    local bytes, got = core.ffi.new('char[?]', SEGMENT), core.ffi.new 'size_t[1]'
    assert(disk.read_at(disk, file[0], 0, bytes, SEGMENT, got) == 0)
    assert.is_true(core.ffi.string(bytes, got[0]) == ('\0'):rep(SEGMENT))
    disk.close(disk, file[0])
    C.storage_close(storage)
    disk.free(disk)
  end)
end)
