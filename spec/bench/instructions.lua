-- instructions.lua LOADGEN BASELINE...: the instructions that three nodes run for one request, counted by callgrind, beside those of
-- other builds. The counts hardly depend on what else the machine does. It fails if one exceeds LIMIT times that of the first baseline.
--
--   make bench-instructions      Settings by environment: ONLY=pattern REQUESTS=20000 LIMIT=1.02, and KEEP=FOLDER for the profiles
local client, sys = require 'tidelock.client', require 'tidelock.sys'
local measure, report = require 'measure', require 'report'

local loadgen, baselines = arg[1], { unpack(arg, 2) }
local REQUESTS, LIMIT, KEEP = measure.setting('REQUESTS', 20000), measure.setting('LIMIT', 1.02), os.getenv 'KEEP'
local TIMEOUT_MS, TAKE_MAX, PLAIN_CALLS = 300000, 1000, 200
-- glibc copies large blocks with `rep movsb`, which callgrind counts once for each byte. The counts would then follow the batch sizes.
local NO_REP = 'GLIBC_TUNABLES=glibc.cpu.x86_rep_movsb_threshold=0x7fffffff:glibc.cpu.x86_rep_stosb_threshold=0x7fffffff'

--- Makes a load that keeps 1,024 requests outstanding, on as many rows as it sends requests.
---@param words string of loadgen
---@return fun(port: integer)
local function load(words)
  return function(port) measure.run(loadgen, ('-P %d -q -K %d -n %d -c 16 -d 64 -t 3600 %s'):format(port, REQUESTS, REQUESTS, words)) end
end

--- Orders tasks, and does them all as one worker.
---@param port integer
---@param c tidelock.client
local function tasks(port, c)
  local expected = assert(c:call 'bench.done') + REQUESTS
  load '-p rpc -a bench.order -v 1'(port)
  repeat
    local reports = assert(c:call('bench.empty.take', sys.secret(), TAKE_MAX)).tasks
    for i, task in ipairs(reports) do reports[i] = { id = task.id, key = task.key, attempt = task.attempt, result = true } end
    assert(not reports[1] or c:call('bench.empty.report', reports))
  until not reports[1]
  measure.wait('each `done` has run', 120, function() return c:call 'bench.done' == expected end)
end

---@class bench.case
---@field name string
---@field service string
---@field requests? integer how many `run` makes, if not REQUESTS
---@field fill? fun(port: integer, c: tidelock.client) makes the rows; by default a first `run`, which is not counted
---@field run fun(port: integer, c: tidelock.client)
---@field shows_apply? boolean adds a row with the instructions in which one node applies the command
---@field plain? string the call of the service in plain Lua, whose instructions that row shows too

-- The baseline cannot load today's examples.
local KV, POLL = 'spec/fixtures/0.4.0/examples/kv.lua', 'spec/bench/poll_service.lua'
local WORK, WORK_REQUESTS = 'spec/bench/work_service.lua', math.ceil(REQUESTS / 500)

--- Makes a case that calls work_service.lua, one request at a time.
---@param name string
---@param method string
---@return bench.case
local function work(name, method)
  local case = { name = name, service = WORK, requests = WORK_REQUESTS, shows_apply = not method:find '^read_' }
  if case.shows_apply then case.plain = ('service.commands.%s(ctx)'):format(method) end
  function case.run(_, c)
    for _ = 1, WORK_REQUESTS do assert(c:call('work.' .. method)) end
  end
  return case
end

---@type bench.case[]
local CASES = {
  { name = 'write', service = KV, run = load '-p rpc' },
  { name = 'read', service = KV, fill = load '-p rpc', run = load '-p rpc -a kv.get -v 0' },
  { name = 'poll.vote', service = POLL, run = load '-p rpc -a poll.vote -v 0', shows_apply = true },
  { name = 'write with a schema and two indexes', service = 'spec/bench/instructions_service.lua', run = load '-p rpc -a items.put' },
  { name = 'write in a session over WebSocket', service = KV, run = load '-p websocket -S' },
  { name = 'task', service = 'spec/bench/tasks_service.lua', run = tasks },
  (require 'rooms_load'),
  work('command that only computes', 'compute'),
  work('query of a variable of 1,000 records', 'read_records'),
  work('change in a variable of 1,000 records', 'change_records'),
  work('query of a variable of 1,000 objects', 'read_objects'),
  work('change in a variable of 1,000 objects', 'change_objects'),
}

--- Starts three nodes under callgrind, which does not count yet. Work that follows the elapsed time is left out, because
--- callgrind multiplies it: the scrub, the counts of tasks (machine_pack_work), the search for late requests (requests_scan), the
--- list of slow ones (notable_add), and the collection of garbage on a node that has become idle (machine_rest).
---@param binary string
---@param service string
---@param dir string
---@return { pid: integer, port: integer, held: table, profile: string }[]
local function start(binary, service, dir)
  local nodes, members = {}, {}
  for id = 1, 3 do
    local port, held = assert(sys.hold_port())
    nodes[id], members[id] = { port = port, held = held, profile = dir .. '/profile' .. id }, ('%d=127.0.0.1:%d'):format(id, port)
  end
  for id, node in ipairs(nodes) do
    local trust = measure.output(('sh spec/support/founder.sh %s %s/n%d'):format(binary, dir, id)):match '%S+' -- nil for an old baseline
    node.pid = assert(sys.spawn({ '/usr/bin/env', NO_REP, 'valgrind', '--tool=callgrind', '--instr-atstart=no',
      '--callgrind-out-file=' .. node.profile, '--compress-strings=no', '--toggle-collect=machine_pack_work',
      '--toggle-collect=requests_scan', '--toggle-collect=notable_add', '--toggle-collect=machine_rest', '--collect-atstart=yes',
      binary, 'start', '--id', tostring(id), '--data', dir .. '/n' .. id, '--listen', '127.0.0.1:' .. node.port,
      '--cluster', table.concat(members, ','), '--machine', service, '--heartbeat', '500', '--election', id == 1 and '4000' or '30000',
      '--scrub-rate', 'off', trust }, dir .. '/log' .. id))
  end
  return nodes
end

--- Sums the calls that apply entries, on the Lua thread and on the loop, with all that they call.
---@param profile string the text of a profile
---@return number
local function applying(profile)
  local sum = 0
  for _, name in ipairs { 'machine_apply', 'machine_apply_briefly' } do
    for cost in profile:gmatch('\ncfn=' .. name .. '\ncalls=[^\n]*\n%S+ (%d+)') do sum = sum + tonumber(cost) end
  end
  return sum
end

--- Counts the instructions for one request: those of all nodes, and those in which one node applies it.
---@param nodes table[]
---@param case bench.case
---@return { all: number, apply: number }
local function count(nodes, case)
  local clients, pids = {}, {}
  for id, node in ipairs(nodes) do
    clients[id], pids[id] = assert(client.new('127.0.0.1:' .. node.port, { timeout = TIMEOUT_MS })), node.pid
  end
  local function status(id) return clients[id]:status() or {} end
  -- These requests are counted too. A status takes a million instructions, so this asks for something cheap.
  local function applied(id) return (select(3, clients[id]:query 'tidelock.members')) end
  local function settle()
    measure.wait('the followers have applied all', 120, function()
      sys.sleep(1)
      return math.min(applied(2), applied(3)) >= applied(1)
    end)
  end
  measure.wait('node 1 leads', 120, function()
    local leader = status(1).leader
    if leader == 2 or leader == 3 then clients[leader]:call('tidelock.transfer', 1) end -- any node may win the first election
    return leader == 1 and status(2).leader == 1 and status(3).leader == 1
  end)
  local fill = case.fill or case.run
  fill(nodes[1].port, clients[1])
  settle()
  measure.output(('callgrind_control -i on %s 2>&1'):format(table.concat(pids, ' ')))
  case.run(nodes[1].port, clients[1])
  settle()
  measure.output(('callgrind_control -d %s 2>&1'):format(table.concat(pids, ' ')))
  local all, apply = 0, 0
  for _, node in ipairs(nodes) do
    local profile = measure.output(('cat %s.1'):format(node.profile))
    all, apply = all + tonumber(profile:match '\ntotals: (%d+)'), apply + applying(profile)
  end
  assert(apply > 0 or not case.shows_apply, 'the profiles have no call of machine_apply; use a binary with symbols')
  local requests = case.requests or REQUESTS
  return { all = all / requests, apply = apply / #nodes / requests }
end

--- Counts the instructions of a case's call in LuaJIT's interpreter. Each os.clock ends a profile, so the second has only the calls.
---@param case bench.case
---@return number
local function count_plain(case)
  local dir = assert(sys.tmpdir())
  local script = ('local service = dofile "%s"; local ctx = { state = service.vars }; os.clock(); for _ = 1, %d do %s end; os.clock()')
    :format(case.service, PLAIN_CALLS, case.plain)
  local command = "%s valgrind -q --tool=callgrind --dump-before=clock --callgrind-out-file=%s/profile luajit -joff -e '%s' && cat %s/profile.2"
  local profile = measure.output(command:format(NO_REP, dir, script, dir))
  os.execute('rm -rf "' .. dir .. '"')
  return assert(profile:match '\ntotals: (%d+)', 'callgrind wrote no profile of luajit') / PLAIN_CALLS
end

-- Whether a baseline loads a service, by the command that checks it. It takes seconds for large variables, so it runs once.
local loads = {}

---@param binary string
---@param case bench.case
---@param keep_as? string the path of the profiles, without the node's id
---@return { all: number, apply: number }? instructions nil: this version does not load the service
local function run(binary, case, keep_as)
  local check = ('%s check %s > /dev/null 2>&1'):format(binary, case.service)
  if loads[check] == nil then loads[check] = binary == sys.exe() or os.execute(check) == 0 end
  if not loads[check] then return nil end
  local dir = assert(sys.tmpdir())
  local nodes = start(binary, case.service, dir)
  local ok, result = pcall(count, nodes, case)
  for id, node in ipairs(nodes) do
    sys.kill(node.pid, 'KILL')
    sys.wait(node.pid, true)
    node.held:close()
    if ok and keep_as then os.execute(('cp %s.1 "%s%d"'):format(node.profile, keep_as, id)) end
  end
  if not ok then result = ('%s\n%s'):format(result, measure.output(('tail -n 8 "%s"/log?'):format(dir))) end
  os.execute('rm -rf "' .. dir .. '"')
  return ok and result or error(result, 0)
end

local heads, slower = { 'Instructions of three nodes', 'This build' }, {}
for _, binary in ipairs(baselines) do heads[#heads + 1] = measure.output(binary .. ' version'):match '%d[%d.]+' end
heads[#heads + 1] = '`luajit -joff`'
report.head(heads)
for number, case in ipairs(CASES) do
  if case.name:find(os.getenv 'ONLY' or '') then
    local own = assert(run(sys.exe(), case, KEEP and ('%s/case%d.node'):format(KEEP, number)))
    local others = {}
    for i, binary in ipairs(baselines) do
      others[i] = run(binary, case, KEEP and ('%s/baseline%d.case%d.node'):format(KEEP, i, number)) or {}
    end
    for _, part in ipairs { 'all', case.shows_apply and 'apply' or nil } do
      local cells = { part == 'all' and case.name or case.name .. ': one node applies it', report.thousands(own[part]) }
      for i, counts in ipairs(others) do
        local other = counts[part]
        cells[#cells + 1] = other and ('%s (**%.2f**)'):format(report.thousands(other), own[part] / other) or '-'
        if i == 1 and other and own[part] > LIMIT * other then slower[#slower + 1] = cells[1] end
      end
      local plain = part == 'apply' and case.plain and count_plain(case)
      cells[#cells + 1] = plain and report.thousands(plain) or '-'
      report.row(cells)
    end
    io.stdout:flush()
  end
end
if slower[1] then
  error(('more than %g times the instructions of %s: %s. KEEP=FOLDER keeps profiles')
    :format(LIMIT, heads[3], table.concat(slower, '; ')), 0)
end
