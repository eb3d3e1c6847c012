-- Somebody removes or replaces files of an open log (storage/repair/removed.h): whatever crash or failure comes while one is put back.
local core = require 'spec.support.core'
local disk_log, files = require 'spec.support.disk_log', require 'spec.support.log_files'
local C = core.load('base/trace.h', 'storage/repair/removed.h', 'storage/log/packing.h', 'storage/archive/past.h', 'tools/sim/disk/directory.h')

local level
setup(function() level = C.log_set_level(C.LOG_NONE) end)
teardown(function() C.log_set_level(level) end)

local FIRST = 'log-00000001'

local function write(storage, model, count)
  for _ = 1, count do assert.is_true(disk_log.write(storage, model, { count = 1, term = 1 })) end
end

local function vote(storage, term) return C.storage_write(storage, core.ffi.new('struct storage_write', { vote = true, term = term })) end
local function is_unnamed(storage) return C.storage_files(storage).unnamed ~= C.STATUS_OK end
local function fail_next(disk, status) C.sim_disk_fail_at(disk, C.sim_disk_operations(disk) + 1, status) end

-- -> disk, storage and model of a log with `count` writes
local function written(count)
  local disk, model = core.ffi.gc(C.sim_disk_new(1), function(one) one.free(one) end), disk_log.model()
  local storage = assert(disk_log.open(disk))
  assert(vote(storage, 1) == C.STATUS_OK)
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
        local done = not is_unnamed(storage)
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
      failed = failed + (is_unnamed(storage) and 1 or 0)
      write(storage, model, 1)
      C.storage_put_back(storage)
      assert.is_false(is_unnamed(storage))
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

  it('is put back before the log goes on in the next file, at whichever step a crash comes', function()
    for step = 1, math.huge do
      local disk, storage, model = written(6)
      while C.storage_prepare(storage) do end
      files.remove(disk, FIRST)
      C.sim_disk_crash_at(disk, C.sim_disk_operations(disk) + step)
      local done = disk_log.write(storage, model, { count = 1, term = 1 })
      crash(disk, storage, step)
      if done or #files.segments(disk) > 0 then
        storage = assert(disk_log.open(disk))
        disk_log.check(storage, model, 'step ' .. step)
        C.storage_close(storage)
      end
      if done then return assert.same({ FIRST, 'log-00000002' }, files.segments(disk)) end
    end
  end)

  it('counts as a removed earlier file if the log has to go on without a copy', function()
    local disk, storage, model = written(6)
    while C.storage_prepare(storage) do end
    files.remove(disk, FIRST)
    C.sim_disk_full(disk, true)
    write(storage, model, 1)
    assert.equal(6, tonumber(C.storage_removed_up_to(storage)))
    C.storage_close(storage)
  end)

  it('is put back when the log has failed, because a cut has missed an earlier file', function()
    local disk, storage, model = written(8)
    local first = files.read(disk, FIRST)
    files.remove(disk, FIRST)
    files.remove(disk, 'log-00000002')
    assert.is_false(disk_log.write(storage, model, { cut = 3 }))
    C.storage_put_back(storage)
    files.swap(disk, FIRST, first)
    model.stages = nil
    survives(disk, storage, model, 1)
  end)

  it('needs no room if it was only moved away, and is back', function()
    local disk, storage, model = written(2)
    assert.is_true(disk.rename(disk, FIRST, 'aside') == C.STATUS_OK and disk.sync_directory(disk) == C.STATUS_OK)
    C.sim_disk_full(disk, true)
    C.storage_put_back(storage)
    assert.is_true(is_unnamed(storage))
    assert.is_true(disk.rename(disk, 'aside', FIRST) == C.STATUS_OK)
    C.storage_put_back(storage)
    assert.is_false(is_unnamed(storage))
    assert.equal(0, tonumber(C.sim_disk_names(disk).changes_count)) -- its name is durable
    survives(disk, storage, model, 1)
  end)
end)

describe('a vote that cannot be put back', function()
  local function ends(storage) return C.storage_put_back_at_end(storage, core.buffer()) == C.STORAGE_LOSS_VOTE end
  local function votes(storage) return vote(storage, 2) ~= C.STATUS_OK and C.storage_vote_is_lost(storage) end

  for when, is_lost in pairs { ['at the end'] = ends, ['before a write'] = votes } do
    it(('counts as lost %s only if the next start misses it'):format(when), function()
      local unsynced, lost = 0, 0
      for step = 1, steps() do
        local disk, storage = written(3)
        files.remove(disk, 'vote')
        C.sim_disk_fail_at(disk, C.sim_disk_operations(disk) + step, C.STATUS_IO)
        local said = is_lost(storage)
        local unnamed = is_unnamed(storage)
        C.sim_disk_fail_at(disk, 0, C.STATUS_OK)
        C.storage_close(storage)
        storage = disk_log.open(disk)
        assert.equal(not storage, said, 'step ' .. step)
        if storage then C.storage_close(storage) end
        unsynced, lost = unsynced + (unnamed and storage and 1 or 0), lost + (said and 1 or 0)
      end
      assert.is_true(unsynced > 0 and lost > 0)
    end)
  end
end)

describe('an earlier file of a log that was removed', function()
  it('is named to a client that reads the past', function()
    local disk, storage = written(8)
    local reader, span, why = C.past_reader_new(), core.ffi.new 'struct past_span', core.buffer()
    files.remove(disk, FIRST)
    assert.is_true(C.storage_locate(storage, 1, 8, 4096, span))
    assert.is_true(C.past_read(reader, disk, span, 4096, core.buffer(), core.ffi.new 'raft_index[1]', why) == C.STATUS_NOT_FOUND)
    assert.equal('file log-00000001 is missing, with entry 1; another node may have it', core.buffer_text(why))
    C.past_reader_free(reader)
    C.storage_close(storage)
  end)
end)

describe('a file whose name another file has taken', function()
  -- -> as `written`; the last file of the log is an older copy
  local function swapped()
    local disk, storage, model = written(1)
    local older = files.read(disk, FIRST)
    write(storage, model, 2)
    files.swap(disk, FIRST, older)
    return disk, storage, model
  end

  it('is put back if it is the last of the log', function()
    local disk, storage, model = swapped()
    C.storage_put_back(storage)
    write(storage, model, 1)
    survives(disk, storage, model, 1)
  end)

  it('leaves no older copy for a start to trust, if it cannot be put back', function()
    for step = 1, steps() do
      local disk, storage, model = swapped()
      C.sim_disk_fail_at(disk, C.sim_disk_operations(disk) + step, C.STATUS_IO)
      C.storage_put_back(storage)
      if step < steps() then -- the last step is the sync that follows the rename
        assert.same({}, files.segments(disk))
        assert.equal(disk_log.segment_bytes, #files.read(disk, FIRST .. '.replaced'))
        assert.equal(0, tonumber(C.sim_disk_names(disk).changes_count))
      end
      C.storage_put_back(storage)
      assert.is_true(disk.remove(disk, FIRST .. '.replaced') == C.STATUS_NOT_FOUND)
      survives(disk, storage, model, step)
    end
  end)

  it('is not used if it is the spare', function()
    local disk, storage, model = written(5)
    while C.storage_prepare(storage) do end
    files.swap(disk, 'log-spare', files.read(disk, 'log-spare'))
    write(storage, model, 3)
    survives(disk, storage, model, 1)
  end)

  it('counts as removed if it is an earlier one, also after packing and after a start', function()
    for _, before in ipairs { 'nothing', 'packing', 'start' } do
      local disk, storage = written(14)
      while before == 'packing' and C.storage_wants_packing(storage) do
        assert.is_true(C.storage_packing_step(storage, 0, core.ffi.new 'bool[1]') == C.STATUS_OK)
      end
      if before == 'start' then
        C.storage_close(storage)
        storage = assert(disk_log.open(disk))
      end
      assert.equal(before == 'packing', #files.read(disk, FIRST) < disk_log.segment_bytes)
      local function is_there_at_a_glance()
        local operations = C.sim_disk_operations(disk)
        assert.equal(0, tonumber(C.storage_removed_up_to(storage)), before)
        assert.equal(operations, C.sim_disk_operations(disk), before)
      end
      is_there_at_a_glance()
      files.swap(disk, FIRST, files.read(disk, FIRST))
      assert.equal(0, tonumber(C.storage_removed_up_to(storage)), before) -- this copy lacks nothing
      is_there_at_a_glance()
      files.swap(disk, FIRST, files.read(disk, FIRST):sub(1, -4097) .. ('\0'):rep(4096))
      assert.equal(6, tonumber(C.storage_removed_up_to(storage)), before)
      C.storage_close(storage)
    end
  end)
end)

describe('the same file of another log', function()
  it('does not pass for an earlier one', function()
    local disk, storage = written(8)
    local other = core.ffi.gc(C.sim_disk_new(2), function(one) one.free(one) end)
    local others = assert(disk_log.open(other, 6))
    write(others, disk_log.model(), 8)
    C.storage_close(others)
    files.swap(disk, FIRST, files.read(other, FIRST))
    assert.equal(6, tonumber(C.storage_removed_up_to(storage)))
    C.storage_close(storage)
  end)
end)

describe('a file system that gives a name another id than its open file, and another each time', function()
  setup(function() jit.off() jit.flush() end) -- C calls Lua
  teardown(function() jit.on() end)

  local function odd(count)
    local disk, storage, model = written(count)
    local id_of_name, asked = disk.id_of_name, 0
    disk.id_of_name = function(self, name, id)
      local status = id_of_name(self, name, id)
      asked = asked + 1
      id[0] = id[0] + 1000 * asked
      return status
    end
    return disk, storage, model
  end

  it('has no file copied, and keeps its spare', function()
    local disk, storage = odd(5)
    while C.storage_prepare(storage) do end
    local before = C.sim_disk_operations(disk)
    C.storage_put_back(storage)
    assert.equal(before, C.sim_disk_operations(disk))
    C.storage_close(storage)
  end)

  it('keeps its log when it is full', function()
    local disk, storage, model = odd(3)
    C.sim_disk_full(disk, true)
    C.storage_put_back(storage)
    C.sim_disk_full(disk, false)
    survives(disk, storage, model, 1)
  end)

  it('misses no earlier file', function()
    local _, storage, model = odd(4)
    assert.is_true(disk_log.write(storage, model, { cut = 2 }))
    write(storage, model, 14)
    assert.equal(0, tonumber(C.storage_removed_up_to(storage)))
    C.storage_close(storage)
  end)

  it('has an older copy of the last file noticed', function()
    local disk, storage, model = odd(1)
    local older = files.read(disk, FIRST)
    write(storage, model, 2)
    files.swap(disk, FIRST, older)
    C.storage_put_back(storage)
    survives(disk, storage, model, 1)
  end)
end)

describe('the file of the vote', function()
  local function term_after_a_crash(disk, storage)
    local report = core.ffi.new 'struct storage_vote_report'
    crash(disk, storage, 1)
    return C.storage_check_vote(disk, report, core.buffer()) == C.STATUS_OK and tonumber(report.term)
  end

  it('is put back by a look', function()
    local disk, storage = written(1)
    files.remove(disk, 'vote')
    C.storage_put_back(storage)
    assert.equal(1, term_after_a_crash(disk, storage))
  end)

  it('is put back before it takes a vote', function()
    local disk, storage = written(1)
    files.swap(disk, 'vote', files.read(disk, 'vote'))
    assert.is_true(vote(storage, 2) == C.STATUS_OK)
    assert.equal(2, term_after_a_crash(disk, storage))
  end)

  it('does not name its copy if only room is missing', function()
    local disk, storage = written(1)
    files.remove(disk, 'vote')
    C.sim_disk_full(disk, true)
    assert.is_true(vote(storage, 2) == C.STATUS_NO_SPACE)
    assert.matches('cannot be put back: no space left', core.ffi.string(C.storage_why(storage)))
    C.storage_close(storage)
  end)

  it('takes no vote if it cannot be put back', function()
    local disk, storage = written(1)
    files.remove(disk, 'vote')
    fail_next(disk, C.STATUS_IO)
    assert.is_true(vote(storage, 2) == C.STATUS_IO)
    assert.matches('file vote was removed', core.ffi.string(C.storage_why(storage)))
    C.storage_close(storage)
  end)
end)
