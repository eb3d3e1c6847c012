-- spec/support/broken_disk.lua WHAT: a short life of real files in which a system call fails, or is the last; prints what is wrong.
package.path = './?.lua;./lua/?.lua;' .. package.path
local core = require 'spec.support.core'
local ffi, calls = core.ffi, require('spec.support.system_calls').C
local log, snapshots = require 'spec.support.disk_log', require 'spec.support.snapshots'
local C = core.load('base/trace.h', 'storage/storage.h', 'storage/log/packing.h', 'storage/snapshot/snapshot_file.h')

C.log_setup(C.LOG_ERROR, C.LOG_TEXT)

local OK, EIO, EINVAL, ENOSPC, ENOLCK, ENOSYS, EOPNOTSUPP = 0, 5, 22, 28, 37, 38, 95
local shm = io.open('/dev/shm/.') and '/dev/shm' or '/tmp'
local wrong = 0

local function say(...)
  wrong = wrong + 1
  if wrong < 20 then print((...):format(select(2, ...))) end
end

local function directory()
  local pipe = io.popen('mktemp -d ' .. shm .. '/tidelock.XXXXXX')
  local path = pipe:read('*l')
  pipe:close()
  return path
end

local function open(path)
  local disk, why = ffi.new('struct disk *[1]'), core.buffer()
  local status = tonumber(C.disk_posix_open(path, true, true, disk, why))
  if status ~= OK then return nil, core.buffer_text(why), status end
  return disk[0]
end

-- Runs f(disk) in a directory that is empty then.
local place, place_disk
local function within(f)
  place = place or directory()
  place_disk = place_disk or assert(open(place))
  local found, names = f(place_disk), {}
  calls.calls_begin(false)
  calls.calls_power_loss()
  local each = ffi.cast('void (*)(void *, const char *)', function(_, name) names[#names + 1] = ffi.string(name) end)
  place_disk.list(place_disk, each, nil)
  each:free()
  for _, name in ipairs(names) do if name ~= 'LOCK' then place_disk.remove(place_disk, name) end end
  return found
end

local checks = {}

-- --- the log --------------------------------------------------------------------------------------------------------------

local function life(storage, model)
  for term = 1, 3 do
    if not log.write(storage, model, { count = 2, term = term, bytes = 3000 }) then return false end
    if not log.write(storage, model, { count = 3, term = term, bytes = 2000 }) then return false end
  end
  return log.write(storage, model, { cut = 12, count = 4, term = 4, bytes = 5000 })
    and log.compact(storage, model, 8) == OK and log.write(storage, model, { count = 2, term = 5, bytes = 9000 })
end

-- All that the process finds at its next start is still there when the power has failed.
local function log_breaks(direct, where, break_it, live)
  return within(function(disk)
    local model = log.model()
    calls.calls_direct(direct)
    calls.calls_begin(true)
    break_it()
    local storage, _, why = log.open(disk)
    local whole = storage and (live or life)(storage, model)
    local count = calls.calls_count()
    if storage then
      local failed, said = ffi.string(calls.calls_failed()), ffi.string(C.storage_why(storage))
      local file = failed:match('([^/ ]*)$')
      if not whole and file ~= '' and not said:find(file, 1, true) then say('%s: "%s" failed, and it said "%s"', where, failed, said) end
      C.storage_close(storage)
    elseif not why:find(': repair the disk, and start again', 1, true) and not why:find('MiB for its next file: free that much', 1, true) then
      say('%s: "%s" says not what to do', where, why)
    end
    for _, time in ipairs { 'restart', 'power failure' } do
      calls.calls_begin(true)
      storage, _, why = log.open(disk)
      if not storage then
        say('%s, %s: %s', where, time, why)
        return count
      end
      local good, what = pcall(log.check, storage, model, time)
      if not good then say('%s: %s', where, tostring(what)) end
      -- a node that has started says what it has: nothing else makes that durable
      calls.calls_stop(1)
      C.storage_close(storage)
      calls.calls_begin(false)
      calls.calls_power_loss()
    end
    return count
  end)
end

-- Each of these appends needs a new segment, which is allocated.
local function large_life(storage, model)
  for term = 1, 3 do if not log.write(storage, model, { count = 1, term = term, bytes = 140000 }) then return false end end
  return true
end

function checks.large()
  for number = 1, log_breaks(4096, 'large', function() end, large_life) do
    log_breaks(4096, 'large, the process ends at call ' .. number, function() calls.calls_stop(number) end, large_life)
    for _, error in ipairs { EIO, ENOSPC } do
      log_breaks(4096, ('large, call %d fails'):format(number), function() calls.calls_fail(number, error) end, large_life)
    end
  end
  for _, error in ipairs { ENOSYS, EOPNOTSUPP } do
    log_breaks(4096, 'no fallocate', function() calls.calls_fail_next('allocate', error) end, function(storage, model)
      if not large_life(storage, model) then say('without fallocate: %s', ffi.string(C.storage_why(storage))) end
      if not ffi.string(calls.calls_failed()):find '^allocate' then say('fallocate was not called') end
      return true
    end)
  end
end

function checks.log()
  for _, direct in ipairs { 4096, 16384, 0 } do
    local count = log_breaks(direct, 'blocks of ' .. direct, function() end)
    if count < 30 then say('blocks of %d: %d calls', direct, count) end
    for number = 1, count do
      log_breaks(direct, ('blocks of %d, the process ends at call %d'):format(direct, number), function() calls.calls_stop(number) end)
      log_breaks(direct, ('blocks of %d, call %d fails'):format(direct, number), function()
        calls.calls_fail(number, number % 3 == 0 and ENOSPC or EIO)
      end)
    end
  end
end

-- Packs a segment, and writes on into the file that this frees. -> { calls: their number, packed }
local function packing_breaks(where, break_it)
  return within(function(disk)
    local model, more = log.model(), ffi.new('bool[1]')
    calls.calls_begin(true)
    local storage = assert(log.open(disk))
    for _ = 1, 8 do assert(log.write(storage, model, { count = 1, term = 1 })) end
    calls.calls_begin(true)
    break_it()
    repeat C.storage_packing_step(storage, 0, more) until not more[0]
    local done = { calls = calls.calls_count(), packed = C.storage_files(storage).held < 2 * log.segment_bytes }
    for _ = 1, 8 do
      if not log.write(storage, model, { count = 1, term = 1 }) then
        if not where:find 'ends' then say('%s: a write failed', where) end
        break
      end
    end
    calls.calls_stop(calls.calls_count() + 1)
    C.storage_close(storage)
    calls.calls_begin(false)
    calls.calls_power_loss()
    local again, _, why = log.open(disk)
    local good, what = pcall(log.check, assert(again, why), model, where)
    if not good then say('%s', tostring(what)) end
    C.storage_close(again)
    return done
  end)
end

function checks.packing()
  local sound = packing_breaks('sound', function() end)
  local renamed = packing_breaks('no exchange', function() calls.calls_fail_next('exchange', EINVAL) end)
  if not (sound.packed and renamed.packed) then say('nothing was packed') end
  for number = 1, sound.calls do
    packing_breaks(('the process ends at call %d'):format(number), function() calls.calls_stop(number) end)
    packing_breaks(('call %d fails'):format(number), function() calls.calls_fail(number, EIO) end)
  end
end

-- --- a snapshot -------------------------------------------------------------------------------------------------------------

local rows = {}
for i = 1, 25 do rows[i] = { 1, string.char(64 + i):rep(100000 + i) } end

-- If it is said to count, it is whole when the power has failed.
local function snapshot_breaks(number)
  return within(function(disk)
    calls.calls_begin(true)
    calls.calls_fail(number, EIO)
    local done = snapshots.write(disk, 'snapshot.new', 'head', rows) and tonumber(C.snapshot_publish(disk, 'snapshot.new', 7)) == OK
    local count, failed = calls.calls_count(), ffi.string(calls.calls_failed())
    calls.calls_begin(false)
    calls.calls_power_loss()
    if done then
      local found, why = snapshots.read(disk, 'snapshot-0000000000000007')
      if not found then say('call %d ("%s") failed, the snapshot counts, and %s', number, failed, why) end
    elseif number == 0 then say('no snapshot, and nothing failed') end
    return count
  end)
end

function checks.snapshot()
  for number = 1, snapshot_breaks(0) do snapshot_breaks(number) end
end

-- The same of one that comes in pieces, and goes on where a failure left it.
local function transfer_breaks(number, bytes)
  return within(function(disk)
    local size = 700000
    calls.calls_begin(true)
    calls.calls_fail(number, EIO)
    local offset, tries = 0, 0
    while offset < #bytes and tries < 30 do
      tries = tries + 1
      if tonumber(C.snapshot_write_piece(disk, offset, core.slice(bytes:sub(offset + 1, offset + size)))) == OK then
        offset = math.min(#bytes, offset + size)
      else
        offset = snapshots.resume(disk) or offset
      end
    end
    local done = offset == #bytes and tonumber(C.snapshot_publish(disk, 'snapshot.in', 7)) == OK
    local count, failed = calls.calls_count(), ffi.string(calls.calls_failed())
    calls.calls_begin(false)
    calls.calls_power_loss()
    if done then
      local found, why = snapshots.read(disk, 'snapshot-0000000000000007')
      if not found then say('call %d ("%s") failed, the transfer went on, and %s', number, failed, why) end
    elseif number == 0 then say('nothing came over, and nothing failed') end
    return count
  end)
end

function checks.transfer()
  local bytes
  within(function(disk)
    local more = {}
    for i = 1, 3 do for _, row in ipairs(rows) do more[#more + 1] = { i, row[2] } end end
    assert(snapshots.write(disk, 'whole', 'head', more))
    bytes = snapshots.bytes(disk, 'whole')
  end)
  for number = 1, transfer_breaks(0, bytes) do transfer_breaks(number, bytes) end
end

-- --- the directory ------------------------------------------------------------------------------------------------------------

function checks.directory()
  local path = directory()
  calls.calls_begin(true)
  calls.calls_fail_next('flock', ENOLCK)
  local disk, why = open(path)
  if disk or why:find('in use', 1, true) or not why:find('No locks available', 1, true) then say('flock: %s', tostring(why)) end
  calls.calls_fail_next('write', ENOSPC) -- who holds the lock is for people alone
  disk, why = open(path)
  if disk then disk.free(disk) else say('a full disk: %s', why) end
  disk = assert(open(path .. '/new'))
  local pipe = io.popen('stat -c %i ' .. path)
  local inode = pipe:read('*l')
  pipe:close()
  if not ffi.string(calls.calls_synced()):find(' ' .. inode .. ' ', 1, true) then say('the new name was not made durable') end
  local each = ffi.cast('void (*)(void *, const char *)', function() end)
  calls.calls_fail_next('readdir', EIO)
  if tonumber(disk.list(disk, each, nil)) == OK then say('a directory that cannot be read is a shorter one') end
  disk.free(disk)
  calls.calls_begin(false)
  os.execute('rm -rf ' .. path)
end

checks[arg[1]]()
if place then os.execute('rm -rf ' .. place) end
if wrong >= 20 then print(('%d in all'):format(wrong)) end
