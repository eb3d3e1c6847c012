-- server_side.lua: a side whose cost is the CPU time of a server, while this process sends the requests.
local ffi, sys = require 'ffi', require 'tidelock.sys'

ffi.cdef [[
int paths_cpu_clock(int pid, int *clock) asm("clock_getcpuclockid");
int paths_read_clock(int clock, long *time) asm("clock_gettime");
]]

--- Counts all threads. /proc has only ticks of 10 ms, which are too coarse for a turn.
---@param pid integer
---@return number seconds
local function cpu(pid)
  local clock, time = ffi.new 'int[1]', ffi.new 'long[2]'
  assert(ffi.C.paths_cpu_clock(pid, clock) == 0 and ffi.C.paths_read_clock(clock[0], time) == 0, 'the server has ended')
  return tonumber(time[0]) + tonumber(time[1]) / 1e9
end

---@param server { pid: integer }
---@param request fun(number: integer) sends one, and checks its result
---@param times integer? how often a request does the work (1)
---@return paths.side
return function(server, request, times)
  return function(seconds)
    local count, deadline, before = 0, sys.now() + seconds, cpu(server.pid)
    repeat
      count = count + 1
      request(count)
    until sys.now() >= deadline
    return (cpu(server.pid) - before) / count / (times or 1)
  end
end
