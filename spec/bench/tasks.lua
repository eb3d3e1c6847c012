-- tasks.lua: tasks and flows on three nodes: the rate from order to done, the delay until a waiting worker has a task, and the CPU of
-- sleeping flows. README.md describes the method.
--
--   make bench-tasks      Settings by environment: TASKS=300000 WORKERS=2 REPS=3 ORDERS=1000 FLOWS=100000 SECS=5
local client, sys = require 'tidelock.client', require 'tidelock.sys'
local measure, report = require 'measure', require 'report'

local TAKE_MAX, LEASE_S = 1000, 10

--- Takes up to `max` tasks.
---@param c tidelock.client
---@param max integer
---@return table[] reports a successful one for each task
local function take(c, max)
  local reports = assert(c:call('bench.empty.take', sys.secret(), max)).tasks
  for i, task in ipairs(reports) do reports[i] = { id = task.id, key = task.key, attempt = task.attempt, result = true } end
  return reports
end

--- Works until `goal` tasks are done. Runs in a process of its own.
---@param address string
---@param goal number
local function work(address, goal)
  local c = assert(client.new(address, { timeout = 60000 }))
  local ready = assert(c:live 'bench.empty.ready')
  while assert(c:query 'bench.done') < goal do
    local answer = ready:next(100)
    local reports = answer and answer.value and take(c, TAKE_MAX) or {}
    while reports[1] do
      assert(c:call('bench.empty.report', reports))
      reports = take(c, TAKE_MAX)
    end
  end
end

if arg[1] == 'worker' then return work(arg[2], assert(tonumber(arg[3]))) end

local loadgen, binary = arg[1], arg[2]
local cluster = require 'tidelock.cluster' { nodes = 3, machines = { bench = 'spec/bench/tasks_service.lua' }, mode = 'live', direct = true }
local pids = {} ---@type integer[]
local ordered = 0

---@param leader table
---@param command string
---@param count integer
local function send(leader, command, count)
  measure.run(loadgen, ('-p rpc -P %d -a %s -q -n %d -c 4 -d 256 -v 1 -t 3600'):format(leader.port, command, count))
end

---@param leader table
---@param c tidelock.client
local function measure_rate(leader, c)
  local count, runs = measure.setting('TASKS', 300000), {}
  for run = 1, measure.setting('REPS', 3) do
    ordered = ordered + count
    local goal, workers = ordered, {}
    for i = 1, measure.setting('WORKERS', 2) do
      workers[i] = assert(io.popen(('exec %s run %s worker %s %d'):format(binary, arg[0], leader:address(), goal)))
    end
    local nodes, all = measure.begin(pids), measure.begin(pids, true)
    send(leader, 'bench.order', count)
    measure.wait('all tasks are done', 600, function() return assert(c:query 'bench.done') >= goal end)
    nodes = measure.finish(nodes)
    for _, worker in ipairs(workers) do worker:close() end
    assert(c:query 'bench.done' == goal, 'done ran more often than there were tasks')
    local seconds = nodes.to - nodes.from
    runs[run] = { rate = count / seconds, us = nodes.own * seconds / #pids / count * 1e6, other = measure.finish(all).other }
  end
  print(('order to done: %s tasks/s; %.1f us of CPU per task and node; other programs used %.2f cores'):format(report.whole(runs, 'rate'),
    report.spread(runs, 'us'), (report.spread(runs, 'other'))))
end

--- The worker learns of each order only through its live query.
---@param leader table
---@param node table where the worker connects
local function measure_delay(leader, node)
  local orders, worker = assert(client.new(leader:address())), assert(client.new(node:address()))
  local ready, delays = assert(worker:live 'bench.empty.ready'), {}
  assert(orders:query 'bench.done') -- connects
  for i = 1, measure.setting('ORDERS', 1000) do
    repeat until not assert(ready:next(10000)).value
    ordered = ordered + 1
    local began = sys.now()
    local id = orders:post('bench.order', '\144', { timeout_ms = 10000 }, 10000)
    repeat until assert(ready:next(10000)).value
    local reports = take(worker, 1)
    delays[i] = (sys.now() - began) * 1000
    assert(#reports == 1 and orders:receive(id, client.now() + 10000) and worker:call('bench.empty.report', reports))
  end
  table.sort(delays)
  print(('order to a worker at %s: median %.2f ms, p99 %.2f ms'):format(node == leader and 'the leader' or 'a follower',
    delays[math.ceil(#delays / 2)], delays[math.ceil(#delays * 0.99)]))
  for _, one in ipairs { ready, orders, worker } do one:close() end
end

--- Waits for the last lease to end, then watches the idle nodes.
---@param c tidelock.client
---@param flows integer how many sleep
local function measure_rest(c, flows)
  cluster:wait_equal { within = 60000 }
  sys.sleep(LEASE_S + 1)
  local before, window = assert(c:status()).last, measure.begin(pids)
  sys.sleep(measure.setting('SECS', 5))
  print(('%s sleeping flows: %.2f %% of a core per node, %d log entries'):format(report.thousands(flows),
    measure.finish(window).own / #pids * 100, assert(c:status()).last - before))
end

local ok, why = pcall(function()
  local leader, flows = cluster:wait_leader {}, measure.setting('FLOWS', 100000)
  local c, follower = assert(client.new(leader:address(), { timeout = 60000 })), nil
  cluster:wait_equal {}
  for i, node in ipairs(cluster:nodes()) do pids[i], follower = node.pid, node ~= leader and node or follower end
  measure_delay(leader, leader)
  measure_delay(leader, follower)
  measure_rate(leader, c)
  send(leader, 'bench.start', flows)
  measure.wait('all flows sleep', 600, function() return assert(c:query 'bench.asleep') == flows end)
  measure_rest(c, flows)
end)
cluster:close()
if not ok then error(why, 0) end
