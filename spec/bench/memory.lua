-- memory.lua: the memory of nodes. It fails if a node stays above the bound of `tidelock help limits` after a workload of
-- memory_workloads.lua, which also run on Redis, or if its peak passes the bound of a workload of memory_peaks.lua.
--
--   make bench-memory        (or: tidelock run spec/bench/memory.lua)
--
-- By environment: ONLY=PATTERN selects workloads; ROWS=200000 scales the small ones; REDIS=0 leaves Redis out; SETTLE=8 seconds without a
-- change end a measurement; WAIT_MS=2000 is the longest that a write may wait where a workload limits it, and 0 allows any time;
-- CGROUP=FOLDER gives each node a real memory limit, in a new control group below that one.
package.path = arg[0]:gsub('[^/]*$', '') .. '?.lua;' .. package.path
local measure, report, sys = require 'measure', require 'report', require 'tidelock.sys'
local peaks, servers, workloads = require 'memory_peaks', require 'memory_servers', require 'memory_workloads'

local ONLY = os.getenv 'ONLY' or ''
local WITH_REDIS = measure.setting('REDIS', 1) ~= 0
local SETTLE_S = measure.setting('SETTLE', 8)
local WAIT_MS = measure.setting('WAIT_MS', 2000)
local BOUND_S = 60 -- an idle machine needs a few seconds
local BOUND_MIB = 32
local LOAD_MIB = 16 -- for the heaps of long queries and the rows that they hold, which the bound leaves out
local IDLE_CORES = 0.03

--- Waits for a period in which the server does no work of its own, and its memory does not change.
local function settle(server)
  measure.wait('the memory settles', 1200, function()
    local before, window = server:resident 'RssAnon', measure.begin { server.pid }
    sys.sleep(SETTLE_S)
    local is_quiet = server.load or measure.finish(window).own < IDLE_CORES
    local has_snapshot = not server.is_redis and server:status().snapshot.doing ~= ''
    return is_quiet and not has_snapshot and math.abs(server:resident 'RssAnon' - before) < 1
  end)
end

--- Runs a workload on a new server.
---@param factor? number of the bound
---@return { state: number, busy: number, idle: number, peak: number, bound: number? } mib
local function run(server, workload, factor)
  local ok, found = pcall(function()
    server:start()
    workload.run(server)
    local busy = server:resident 'RssAnon'
    if SETTLE_S > 0 then settle(server) end
    local state = server:state_mib()
    local bound = factor and factor * state + BOUND_MIB + (server.load and LOAD_MIB or 0)
    local deadline = sys.now() + BOUND_S
    while bound and server:resident 'RssAnon' > bound and sys.now() < deadline do sys.sleep(0.1) end
    if server.load then server:check_load() end
    return { state = state, busy = busy, idle = server:resident 'RssAnon', peak = server:resident 'VmHWM', bound = bound }
  end)
  server:close()
  if not ok then error(workload.name .. ': ' .. tostring(found), 0) end
  return found
end

local function cell(mib) return mib and report.thousands(math.floor(mib + 0.5)) or '-' end

local notes, failures = {}, {}

local function check(name, is_right, problem)
  if is_right then return end
  table.insert(failures, name)
  io.stderr:write(name, ': ', problem, '\n')
end

local function report_idle(workload)
  local name, memory_mib = workload.name, workload.memory_mib or 2048
  local node = run(servers.node(memory_mib), workload, workload.factor)
  local redis = WITH_REDIS and not workload.node_only and run(servers.redis(), workload) or {}
  report.row { '`' .. name .. '`', cell(node.state), cell(node.busy), cell(node.idle), cell(node.peak), cell(node.bound),
    cell(redis.state), cell(redis.busy), cell(redis.idle), cell(redis.peak) }
  if redis.idle and node.idle > redis.idle then
    table.insert(notes, ('%s: the idle node takes %.1f MiB more than Redis'):format(name, node.idle - redis.idle))
  end
  check(name, node.peak <= memory_mib, "the peak passes the node's memory")
  check(name, not node.bound or node.idle <= node.bound, "the node stays above the manual's bound")
  check(name, not workload.bounds_peak or node.peak <= node.bound, 'the peak passes the bound')
end

local function report_peak(workload)
  local name = workload.name
  local ok, found = pcall(peaks.run, workload)
  if not ok then return check(name, false, tostring(found)) end
  report.row { '`' .. name .. '`', cell(found.state), cell(found.peak), cell(found.bound), cell(found.overlap), cell(found.pauses),
    cell(found.pause_ms), cell(found.wait_ms), cell(found.failed), cell(found.seconds) }
  check(name, found.peak < found.bound, 'the peak passes the bound')
  check(name, not workload.load.never_pauses or found.pauses == 0, 'a snapshot alone has caused a pause')
  if workload.limits_wait and WAIT_MS > 0 then
    check(name, found.wait_ms <= WAIT_MS, ('a write has waited for more than %d ms'):format(WAIT_MS))
  end
end

--- Prints a table with a row for each workload that ONLY selects.
---@return integer count of these workloads
local function report_table(list, head, report_row)
  local count = 0
  for _, workload in ipairs(list) do
    if workload.name:find(ONLY) then
      if count == 0 then report.head(head) end
      report_row(workload)
      count = count + 1
    end
  end
  return count
end

local IDLE_HEAD = { 'Workload', 'State', 'Busy', 'Idle', 'Peak', 'Bound', 'Redis: state', 'Busy', 'Idle', 'Peak' }
local PEAK_HEAD = { 'Workload', 'State', 'Peak', 'Bound', 'Overlap', 'Pauses', 'Longest, ms', 'Wait, ms', 'Failed writes', 'Run, s' }

io.stdout:setvbuf 'line'
local idle_count = report_table(workloads, IDLE_HEAD, report_idle)
if idle_count > 0 then print() end
local peak_count = report_table(peaks.workloads, PEAK_HEAD, report_peak)
if idle_count + peak_count == 0 then error('ONLY matches no workload: ' .. ONLY, 0) end
report.machine()
print '- all sizes are MiB'
for _, note in ipairs(notes) do print('- ' .. note) end
if #failures > 0 then error('failed: ' .. table.concat(failures, ', '), 0) end
