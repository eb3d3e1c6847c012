-- disk_trace.lua: a trace of a real disk by the kernel's tracepoints: when a sector became durable, and when a process sent on a socket.
--
--   local trace = disk_trace.begin(dir, pid)      the disk below dir, and the sockets of this process. It needs root
--   trace:finish()
--   trace:durable(file, offset, bytes)            when the last write of these bytes was durable, in seconds of the monotonic clock
--   trace.sends[fd]                               the times at which the process began to send there
--
-- A disk with a cache may lose a write that it has completed. So a write is durable once a flush has ended that began after the write's end.
-- A write with FUA needs no flush, nor does a disk without a cache. The kernel drops an event now and then, and does not say so. Then
-- a request has a begin and no end, or an end and no begin, and the trace cannot tell when its writes were durable.
local sys, measure = require 'tidelock.sys', require 'measure'

local disk_trace = {}
disk_trace.__index = disk_trace

local SECTOR = 512
local SENDS = { 'sendto', 'sendmsg', 'write', 'writev' }

local function sysfs(path) return measure.output(('cat %s 2> /dev/null'):format(path)):match '[^\n]+' end

-- Tracepoints name the whole disk, and count from its first sector. A file system counts from the first one of its partition.
local function find_disk(self, dir)
  local at = '/sys/dev/block/' .. measure.output(('findmnt -n -r -o MAJ:MIN -T "%s"'):format(dir)):match '%S+'
  self.first = tonumber(sysfs(at .. '/start'))
  if self.first then at = at .. '/..' end
  if not sysfs(at .. '/mq/0/nr_tags') then error(dir .. ' is not right on a disk or a partition: set TMPDIR to a place that is', 0) end
  local major, minor = sysfs(at .. '/dev'):match '(%d+):(%d+)'
  self.device, self.first, self.has_cache = major * 2 ^ 20 + minor, self.first or 0, sysfs(at .. '/queue/write_cache') ~= 'write through'
  if self.has_cache and sysfs(at .. '/queue/fua') ~= '1' and sysfs(at .. '/mq/1/nr_tags') then
    error('the disk of ' .. dir .. ' flushes on several queues, which a trace cannot tell apart: set TMPDIR to another disk', 0)
  end
end

-- A tracepoint's common_pid is the thread. More than one thread of a node sends (src/node/relief.h).
local function threads_filter(pid)
  local terms = {}
  for thread in measure.output(('ls /proc/%d/task'):format(pid)):gmatch '%d+' do terms[#terms + 1] = 'common_pid == ' .. thread end
  return table.concat(terms, ' || ')
end

function disk_trace.begin(dir, pid)
  local self = setmetatable({ file = dir .. '/perf.data', log = dir .. '/perf.log' }, disk_trace)
  find_disk(self, dir)
  local words = { 'perf', 'record', '-a', '-k', 'monotonic', '-m', '8M', '--no-buildid', '--synth=no', '-o', self.file }
  local function add(...) for _, word in ipairs { ... } do words[#words + 1] = word end end
  for _, name in ipairs { 'issue', 'complete' } do add('-e', 'block:block_rq_' .. name, '--filter', ('dev == %d'):format(self.device)) end
  for _, name in ipairs(SENDS) do add('-e', 'syscalls:sys_enter_' .. name, '--filter', threads_filter(pid)) end
  add('--', 'sh', '-c', 'touch "$0"; exec sleep 600', dir .. '/perf.runs')
  self.pid = assert(sys.spawn(words, self.log))
  measure.wait('perf begins', 60, function()
    if sys.wait(self.pid, false) then error('perf cannot trace; run this as root:\n' .. measure.output('cat ' .. self.log), 0) end
    return io.open(dir .. '/perf.runs')
  end)
  return self
end

-- Takes the events of the disk, in the order of time. self.writes[sector] is the last write there. Its `durable` is a time; math.huge while
-- it waits for a flush to begin; nil while it or its flush is under way, and for good if the trace lacks their end.
local function disk_reader(self)
  local cached, flushing = {}, nil -- one flush runs at a time
  return function(time, event, kind, sector, count)
    if kind:find '^F+$' and event == 'complete' and flushing then
      for _, write in ipairs(flushing) do write.durable = time end
      flushing = nil
    elseif kind:find '^F+$' then
      for _, write in ipairs(cached) do write.durable = nil end
      cached, flushing = {}, event == 'issue' and cached or nil
    elseif kind:find '^F?W' and count > 0 then
      local write = {}
      for at = sector, sector + count - 1 do self.writes[at] = write end
      if event == 'issue' then return end
      if kind:find 'WF' or not self.has_cache then write.durable = time else write.durable, cached[#cached + 1] = math.huge, write end
    end
  end
end

-- Ends the trace. A second call does nothing.
function disk_trace:stop()
  if not self.pid then return end
  sys.kill(self.pid, 'INT')
  sys.wait(self.pid, true)
  self.pid = nil
end

-- Ends the trace, and reads it.
function disk_trace:finish()
  self:stop()
  self.writes, self.sends, self.extents = {}, {}, {}
  local take = disk_reader(self)
  local command = ('perf script -i "%s" --ns --show-lost-events -F trace:time,event,trace 2>> "%s"'):format(self.file, self.log)
  for line in measure.output(command):gmatch '[^\n]+' do
    if line:find 'PERF_RECORD_LOST' then error('the trace has lost events: try again on an idle machine', 0) end
    local time, fd = line:match '([%d.]+): +syscalls:.- fd[:=] ?([%xx]+)' -- "fd: 0xf"; "fd=15" if the kernel is newer than perf
    if time then
      fd = tonumber(fd)
      self.sends[fd] = self.sends[fd] or {}
      table.insert(self.sends[fd], tonumber(time))
    else
      local at, event, kind, sector, count = line:match '([%d.]+): +block:block_rq_(%l+): %S+ (%u+) .-%) (%d+) %+ (%d+)'
      if not at then error('perf writes a line of another form: ' .. line, 0) end
      take(tonumber(at), event, kind, tonumber(sector), tonumber(count))
    end
  end
end

local function sector_of(self, file, number)
  self.extents[file] = self.extents[file] or measure.output(('/usr/sbin/filefrag -e -b%d "%s"'):format(SECTOR, file))
  for from, to, physical in self.extents[file]:gmatch '\n *%d+: *(%d+)%.%. *(%d+): *(%d+)' do
    if number >= tonumber(from) and number <= tonumber(to) then return self.first + physical + number - from end
  end
end

-- -> math.huge if the trace has no write of these bytes, or no flush after it; nil if it cannot tell
function disk_trace:durable(file, offset, bytes)
  local latest = 0
  for number = math.floor(offset / SECTOR), math.floor((offset + bytes - 1) / SECTOR) do
    local write = self.writes[sector_of(self, file, number)]
    if write and not write.durable then return nil end
    latest = math.max(latest, write and write.durable or math.huge)
  end
  return latest
end

return disk_trace
