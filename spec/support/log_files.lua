-- spec/support/log_files.lua: reads and damages the segments of a log on a simulated disk, behind the back of its node.
local core = require 'spec.support.core'
local ffi = core.ffi
local C = core.load('storage/log/log.h', 'tools/sim/disk/sim_disk.h')

local files = {}

-- Returns the names of the segments, oldest first.
function files.segments(disk)
  local numbers, names = ffi.new('struct segment_numbers'), {}
  assert(C.segment_list(disk, 'log-', numbers) == C.STATUS_OK)
  for i = 1, tonumber(numbers.count) do names[i] = ('log-%08x'):format(tonumber(numbers.list[i - 1])) end
  C.mem_free(numbers.list)
  return names
end

local function with_file(disk, name, f)
  local file = ffi.new('struct disk_file *[1]')
  assert(disk.open(disk, name, 0, file) == C.STATUS_OK, name)
  local result = f(file[0])
  assert(disk.sync(disk, file[0]) == C.STATUS_OK)
  disk.close(disk, file[0])
  return result
end

function files.read(disk, name)
  return with_file(disk, name, function(file)
    local size, got = ffi.new('uint64_t[1]'), ffi.new('size_t[1]')
    assert(disk.size(disk, file, size) == C.STATUS_OK)
    local bytes = ffi.new('char[?]', size[0])
    assert(disk.read_at(disk, file, 0, bytes, size[0], got) == C.STATUS_OK)
    return ffi.string(bytes, got[0])
  end)
end

function files.put(disk, name, offset, bytes)
  with_file(disk, name, function(file) assert(disk.write_at(disk, file, offset, bytes, #bytes) == C.STATUS_OK) end)
end

function files.flip(disk, name, offset)
  files.put(disk, name, offset, string.char(255 - files.read(disk, name):byte(offset + 1)))
end

function files.cut(disk, name, size)
  with_file(disk, name, function(file) assert(disk.resize(disk, file, size) == C.STATUS_OK) end)
end

function files.remove(disk, name)
  assert(disk.remove(disk, name) == C.STATUS_OK and disk.sync_directory(disk) == C.STATUS_OK)
end

-- Gives the name to a new file with these bytes, as rsync does.
function files.swap(disk, name, bytes)
  local file = ffi.new('struct disk_file *[1]')
  assert(disk.open(disk, 'swapped', C.DISK_CREATE, file) == C.STATUS_OK)
  disk.close(disk, file[0])
  files.put(disk, 'swapped', 0, bytes)
  assert(disk.rename(disk, 'swapped', name) == C.STATUS_OK and disk.sync_directory(disk) == C.STATUS_OK)
end

-- Finds the first place of a text. -> file, offset
function files.find(disk, text)
  for _, name in ipairs(files.segments(disk)) do
    local at = files.read(disk, name):find(text, 1, true)
    if at then return name, at - 1 end
  end
end

-- Finds the last byte of the log that is not zero. -> file, offset
function files.last_byte(disk)
  local name = table.remove(files.segments(disk))
  local bytes = files.read(disk, name)
  return name, #bytes - bytes:reverse():find '%Z'
end

-- Damages the record that holds a text. -> its file
function files.spoil(disk, text)
  local name, at = files.find(disk, text)
  files.flip(disk, assert(name, text), at)
  return name
end

-- Appends a mark to a closed log, as versions up to 0.2.0 did when they were idle. It names the last frame as synced.
function files.add_mark(disk)
  local at, header = ffi.new('struct log_end'), ffi.new('uint8_t[72]')
  assert(C.log_scan(disk, ffi.new('struct log_visitor'), at, core.buffer()) == C.STATUS_OK)
  assert(at.offset + 2 * 4096 <= at.last.bytes, 'the segment is full')
  local name, mark = ('log-%08x'):format(tonumber(at.segment)), ffi.new('struct frame')
  local bytes, offset = files.read(disk, name), tonumber(at.offset)
  repeat offset = offset - 4096 until C.frame_decode(bytes:sub(offset + 1, offset + 72), mark)
  mark.type, mark.number, mark.synced, mark.bytes, mark.count, mark.first = C.FRAME_MARK, at.number + 1, at.number, 72, 0, mark.last + 1
  C.frame_encode(header, mark)
  files.put(disk, name, at.offset, ffi.string(header, 72))
end

return files
