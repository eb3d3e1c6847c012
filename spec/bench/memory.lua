-- memory.lua: the memory of one node after workloads that leave holes in it, beside Redis. It fails if a node stays above the bound of
-- `tidelock help limits`.
--
--   make bench-memory        (or: tidelock run spec/bench/memory.lua)
--
-- By environment: ONLY=PATTERN selects workloads of memory_workloads.lua; ROWS=200000 scales the small ones; REDIS=0 leaves Redis out;
-- SETTLE=8 seconds without a change end a measurement; PORT=N is the port of the servers.
package.path = arg[0]:gsub('[^/]*$', '') .. '?.lua;' .. package.path
local measure, report, sys = require 'measure', require 'report', require 'tidelock.sys'
local servers, workloads = require 'memory_servers', require 'memory_workloads'

local ONLY = os.getenv 'ONLY' or ''
local WITH_REDIS = measure.setting('REDIS', 1) ~= 0
local SETTLE_S = measure.setting('SETTLE', 8)
local BOUND_S = 60 -- an idle machine needs a few seconds
local BOUND_MIB = 32
local LOAD_MIB = 16 -- for the heaps of long queries and the rows that they hold, which the bound leaves out
local IDLE_CORES = 0.03

---@param field 'RssAnon'|'VmHWM'
---@return number mib
local function resident(server, field)
  local file = assert(io.open(('/proc/%d/status'):format(server.pid)))
  local kib = file:read('*a'):match(field .. ':%s*(%d+)')
  file:close()
  return kib / 1024
end

--- Waits for a period in which the server does no work of its own, and its memory does not change.
local function settle(server)
  measure.wait('the memory settles', 1200, function()
    local before, window = resident(server, 'RssAnon'), measure.begin { server.pid }
    sys.sleep(SETTLE_S)
    local is_quiet = server.load or measure.finish(window).own < IDLE_CORES
    local has_snapshot = not server.is_redis and server:status().snapshot.doing ~= ''
    return is_quiet and not has_snapshot and math.abs(resident(server, 'RssAnon') - before) < 1
  end)
end

--- Runs a workload on a new server.
---@param factor? number of the bound
---@return { state: number, busy: number, idle: number, peak: number, bound: number? } mib
local function run(server, workload, factor)
  local ok, found = pcall(function()
    server:start()
    workload.run(server)
    local busy = resident(server, 'RssAnon')
    if SETTLE_S > 0 then settle(server) end
    local state = server:state_mib()
    local bound = factor and factor * state + BOUND_MIB + (server.load and LOAD_MIB or 0)
    local deadline = sys.now() + BOUND_S
    while bound and resident(server, 'RssAnon') > bound and sys.now() < deadline do sys.sleep(0.1) end
    if server.load then server:check_load() end
    return { state = state, busy = busy, idle = resident(server, 'RssAnon'), peak = resident(server, 'VmHWM'), bound = bound }
  end)
  server:close()
  if not ok then error(workload.name .. ': ' .. tostring(found), 0) end
  return found
end

local function cell(mib) return mib and report.thousands(math.floor(mib + 0.5)) or '-' end

io.stdout:setvbuf 'line'
report.head { 'Workload', 'State', 'Busy', 'Idle', 'Peak', 'Bound', 'Redis: state', 'Busy', 'Idle', 'Peak' }
local notes, failures, count = {}, {}, 0
for _, workload in ipairs(workloads) do
  if workload.name:find(ONLY) then
    local name, memory_mib = workload.name, workload.memory_mib or 2048
    local node = run(servers.node(memory_mib), workload, workload.factor)
    local redis = WITH_REDIS and not workload.node_only and run(servers.redis(), workload) or {}
    report.row { '`' .. name .. '`', cell(node.state), cell(node.busy), cell(node.idle), cell(node.peak), cell(node.bound),
      cell(redis.state), cell(redis.busy), cell(redis.idle), cell(redis.peak) }
    if redis.idle and node.idle > redis.idle then
      table.insert(notes, ('%s: the idle node takes %.1f MiB more than Redis'):format(name, node.idle - redis.idle))
    end
    if node.peak > memory_mib then table.insert(notes, ('%s: the node has passed its %d MiB'):format(name, memory_mib)) end
    if node.bound and node.idle > node.bound then table.insert(failures, name) end
    count = count + 1
  end
end
if count == 0 then error('ONLY matches no workload: ' .. ONLY, 0) end
report.machine()
print '- all figures are MiB'
for _, note in ipairs(notes) do print('- ' .. note) end
if #failures > 0 then error("the node stays above the manual's bound after: " .. table.concat(failures, ', '), 0) end
