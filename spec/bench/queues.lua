-- The instructions in which one machine applies a take of one task, with few tasks and with many (`make bench-queues`). It fails if many
-- take over twice as long. Each case runs in a process of its own, under callgrind, which counts only the takes.
local TAKES, BATCH = 200, 500

local SERVICE = [[
return { name = 'm', version = 1, tasks = { job = {} }, commands = {
  order = function(ctx, first, last, groups) for i = first, last do ctx.task('job', i, { group = i % groups }) end end,
  limit = function(ctx, group, running) ctx.task_limit('job', group, { running = running }) end } }]]

--- A quarter of the groups is paused, and a quarter is at its limit.
---@param tasks integer
---@param groups integer
local function run_case(tasks, groups)
  local m = require 'spec.support.machine'.new { m = SERVICE }
  local function call(name, ...)
    local result, err = m:call('m.' .. name, ...)
    assert(not err, err and err.message)
    return result
  end
  for first = 1, tasks, BATCH do call('order', first, first + BATCH - 1, groups) end
  for group = 1, math.floor(groups / 2) do call('limit', group, group % 2) end
  for i = 1, math.floor(groups / 4) do call('job.take', 'fill' .. i, 1) end
  local stat = assert(io.open '/proc/self/stat')
  local pid = stat:read '*n'
  stat:close()
  assert(os.execute(('callgrind_control -i on %d > /dev/null 2>&1'):format(pid)) == 0)
  for i = 1, TAKES do assert(call('job.take', 'lease' .. i, 1).tasks[1]) end
end

---@param tasks integer
---@param groups integer
---@return number instructions
local function count(tasks, groups)
  local profile = os.tmpname()
  local command = 'valgrind -q --tool=callgrind --instr-atstart=no --toggle-collect=machine_apply --callgrind-out-file=%s luajit -joff %s %d %d'
  assert(os.execute(command:format(profile, arg[0], tasks, groups)) == 0)
  local file = assert(io.open(profile))
  local total = assert(file:read '*a':match '\ntotals: (%d+)') / TAKES
  file:close()
  os.remove(profile)
  print(('%d tasks in %d groups: %.0f instructions'):format(tasks, groups, total))
  return total
end

if arg[1] then return run_case(assert(tonumber(arg[1])), assert(tonumber(arg[2]))) end
local few = count(1000, 1)
local ratio = count(1000000, 10000) / few
print(('ratio: %.2f'):format(ratio))
os.exit(ratio <= 2 and 0 or 1)
