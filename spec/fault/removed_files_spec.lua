-- Somebody removes files of an open log (storage/removed.h): whatever crash or failure comes while the last one is put back.
local core = require 'spec.support.core'
local disk_log, files = require 'spec.support.disk_log', require 'spec.support.log_files'
local C = core.load('base/trace.h', 'storage/removed.h')

local level
setup(function() level = C.log_set_level(C.LOG_NONE) end)
teardown(function() C.log_set_level(level) end)

local FIRST = 'log-00000001'

local function write(storage, model, count)
  for _ = 1, count do assert.is_true(disk_log.write(storage, model, { count = 1, term = 1 })) end
end

-- -> disk, storage and model of a log with `count` writes
local function written(count)
  local disk, model = core.ffi.gc(C.sim_disk_new(1), function(one) one.free(one) end), disk_log.model()
  local storage = assert(disk_log.open(disk))
  assert(C.storage_write(storage, core.ffi.new('struct storage_write', { vote = true, term = 1 })) == C.STATUS_OK)
  write(storage, model, count)
  return disk, storage, model
end

local function crash(disk, storage, seed)
  C.sim_disk_crash(disk)
  C.storage_close(storage)
  C.sim_disk_restart(disk, seed)
end

local function survives(disk, storage, model, seed)
  crash(disk, storage, seed)
  storage = assert(disk_log.open(disk))
  disk_log.check(storage, model, 'after the crash')
  C.storage_close(storage)
end

-- -> the operations that putting a file back takes
local function steps()
  local disk, storage = written(3)
  local before = C.sim_disk_operations(disk)
  C.storage_put_back(storage)
  assert.equal(before, C.sim_disk_operations(disk))
  files.remove(disk, FIRST)
  before = C.sim_disk_operations(disk)
  C.storage_put_back(storage)
  C.storage_close(storage)
  return tonumber(C.sim_disk_operations(disk) - before) - 1 -- the mark
end

describe('the last file of a log that was removed', function()
  it('is whole or missing after a crash at any step', function()
    local whole = 0
    for step = 1, steps() + 1 do
      for seed = 1, 4 do
        local disk, storage, model = written(3)
        files.remove(disk, FIRST)
        C.sim_disk_crash_at(disk, C.sim_disk_operations(disk) + step)
        C.storage_put_back(storage)
        local done = not C.storage_files(storage).unnamed
        crash(disk, storage, seed)
        if done or #files.segments(disk) > 0 then
          storage, whole = assert(disk_log.open(disk)), whole + 1
          disk_log.check(storage, model, 'step ' .. step)
          C.storage_close(storage)
        end
      end
    end
    assert.is_true(whole >= 4)
  end)

  it('is put back by the next try after a failure at any step, with the writes between the two', function()
    local failed = 0
    for step = 1, steps() do
      local disk, storage, model = written(3)
      files.remove(disk, FIRST)
      C.sim_disk_fail_at(disk, C.sim_disk_operations(disk) + step, C.STATUS_IO)
      C.storage_put_back(storage)
      failed = failed + (C.storage_files(storage).unnamed and 1 or 0)
      write(storage, model, 1)
      C.storage_put_back(storage)
      assert.is_false(C.storage_files(storage).unnamed)
      write(storage, model, 1)
      survives(disk, storage, model, step)
    end
    assert.is_true(failed >= 4)
  end)

  it('is put back again if it was only moved away, and is moved back over the copy', function()
    for between = 0, 1 do
      local disk, storage, model = written(2)
      assert.is_true(disk.rename(disk, FIRST, 'aside') == C.STATUS_OK)
      C.storage_put_back(storage)
      write(storage, model, between)
      local before = C.sim_disk_operations(disk)
      C.storage_put_back(storage)
      assert.is_true(C.sim_disk_operations(disk) - before < steps()) -- no second copy
      assert.is_true(disk.rename(disk, 'aside', FIRST) == C.STATUS_OK and disk.sync_directory(disk) == C.STATUS_OK)
      write(storage, model, 1)
      C.storage_put_back(storage)
      write(storage, model, 1)
      survives(disk, storage, model, 1)
    end
  end)

  it('is not put back into a directory that was emptied', function()
    local sh = require('spec.support.processes').sh
    local path, opened = select(2, sh 'mktemp -d'):match '%S+', core.ffi.new 'struct disk *[1]'
    assert.is_true(C.disk_posix_open(path, false, true, opened, core.buffer()) == C.STATUS_OK)
    local disk = opened[0]
    local storage = assert(disk_log.open(disk))
    finally(function()
      C.storage_close(storage)
      disk.free(disk)
      sh('rm -r ' .. path)
    end)
    write(storage, disk_log.model(), 1)
    sh(('rm %s/*'):format(path))
    C.storage_put_back(storage)
    assert.same({}, files.segments(disk))
  end)

  it('is put back when the log goes on in a spare that was removed, too', function()
    local disk, storage, model = written(5)
    while C.storage_prepare(storage) do end
    files.remove(disk, FIRST)
    files.remove(disk, 'log-spare')
    write(storage, model, 5)
    survives(disk, storage, model, 1)
  end)
end)
