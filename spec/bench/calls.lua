-- calls.lua: the system calls and page faults of a leader and of a follower, for 1,000 commands. Needs root.
--
--   make bench-calls           (or: tidelock run spec/bench/calls.lua LOADGEN)
--
-- By environment: SECS=2 a run, OUTSTANDING="1 64 4096 0", on at most 16 connections. With 0 the nodes rest, and the figures are for a second.
local kv_nodes, measure, report, sys = require 'kv_nodes', require 'measure', require 'report', require 'tidelock.sys'

local program = assert(arg[1], 'which loadgen?')
local seconds = measure.setting('SECS', 2)
local KEYS, CONNECTIONS_MAX, REST_S = 100000, 16, 12
local ALL, OTHERS, FAILED, FAULTS = 'all calls', 'other calls', 'of all, failed', 'page faults'
local NAMED_SHARE = 0.02 -- a call has a row if it is this part of all calls in some column

local function faults(pid)
  local file = assert(io.open(('/proc/%d/stat'):format(pid)))
  local minor, major = file:read '*a':match '^.*%) %S+ %S+ %S+ %S+ %S+ %S+ %S+ (%d+) %d+ (%d+)'
  file:close()
  return minor + major
end

-- Runs a command of the shell while the kernel's tracepoints note each system call of the nodes. -> what it wrote, and the counts by pid
local function trace(pids, command)
  local file, counts = os.tmpname(), {}
  for _, pid in ipairs(pids) do counts[pid] = { calls = {}, [ALL] = 0, [FAILED] = 0, [FAULTS] = -faults(pid) } end
  local said = measure.output(('perf record -q -B -N -m 32M -e raw_syscalls:sys_enter,raw_syscalls:sys_exit -o %s -p %s -- %s'):format(file,
    table.concat(pids, ','), command))
  for _, pid in ipairs(pids) do counts[pid][FAULTS] = counts[pid][FAULTS] + faults(pid) end
  local of
  for line in measure.output(('perf trace -s -i %s 2>&1'):format(file)):gmatch '[^\n]+' do
    local thread = line:match '%((%d+)%), %d+ events'
    local name, calls, errors = line:match '^%s+([%l%d_]+)%s+(%d+)%s+(%d+)%s'
    if thread then
      local group = measure.output(('grep -s ^Tgid: /proc/%d/status'):format(thread)):match '%d+'
      of = counts[tonumber(group)]
    elseif name and of then
      of.calls[name] = (of.calls[name] or 0) + calls
      of[ALL], of[FAILED] = of[ALL] + calls, of[FAILED] + errors
    end
  end
  os.remove(file)
  assert(counts[pids[1]][ALL] > 0, 'perf has traced nothing: run this as root, on a kernel with tracepoints')
  return said, counts
end

-- -> the counts by pid, and what to divide them by
local function run(kv, pids, outstanding)
  if outstanding == 0 then
    sys.sleep(REST_S)
    return select(2, trace(pids, 'sleep ' .. REST_S)), REST_S
  end
  local connections = math.min(outstanding, CONNECTIONS_MAX)
  local words = ('-p rpc -P %d -K %d -c %d -d %d -t %g'):format(kv.leader.port, KEYS, connections, outstanding / connections, seconds)
  measure.run(program, words)
  local said, counts = trace(pids, program .. ' ' .. words)
  return counts, assert(tonumber(said:match '"sent":(%d+)'), said) / 1000
end

-- -> the calls that get a row, the most frequent first. Sums up the others.
local function choose_rows(columns)
  local names, shares = {}, {}
  for _, column in ipairs(columns) do
    for name, count in pairs(column.calls) do shares[name] = math.max(shares[name] or 0, count / column[ALL]) end
  end
  for name, share in pairs(shares) do
    if share >= NAMED_SHARE then names[#names + 1] = name end
  end
  table.sort(names, function(a, b) return shares[a] > shares[b] end)
  for _, column in ipairs(columns) do
    column[OTHERS] = column[ALL]
    for _, name in ipairs(names) do column[OTHERS] = column[OTHERS] - (column.calls[name] or 0) end
  end
  return names
end

local function print_row(name, columns)
  local cells = { name }
  for i, column in ipairs(columns) do
    local figure = (column[name] or column.calls[name] or 0) / column.divisor
    cells[i + 1] = figure == 0 and '' or figure < 10 and ('%.1f'):format(figure) or report.thousands(math.floor(figure + 0.5))
  end
  report.row(cells)
end

kv_nodes.with(program, { nodes = 3 }, function(kv)
  kv:fill(0, KEYS)
  local pids, heads, columns = { kv.leader.pid, kv.c:node(kv.leader.id % 3 + 1).pid }, { 'outstanding' }, {}
  for word in (os.getenv 'OUTSTANDING' or '1 64 4096 0'):gmatch '%d+' do
    local counts, divisor = run(kv, pids, tonumber(word))
    if kv.c:wait_leader {} ~= kv.leader then error('another node leads since the last run, so its figures say nothing', 0) end
    for i, role in ipairs { 'leader', 'follower' } do
      heads[#heads + 1] = ('%s, %s'):format(word == '0' and 'at rest' or report.thousands(tonumber(word)), role)
      columns[#columns + 1] = counts[pids[i]]
      columns[#columns].divisor = divisor
    end
  end
  report.head(heads)
  for _, name in ipairs(choose_rows(columns)) do print_row(name, columns) end
  for _, name in ipairs { OTHERS, ALL, FAILED, FAULTS } do print_row(name, columns) end
end)
report.machine()
print(('- for 1,000 kv.set over 100,000 rows, in runs of %g s; at rest: for a second; all threads of a node'):format(seconds))
