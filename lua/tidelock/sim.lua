-- tidelock/sim.lua: runs a user's service in the simulator (lua/help/simulator.md).
local node, swarm = require 'tidelock.node', require 'tools.native.swarm'
local packed, setting = require 'tools.packed', require 'tools.cluster.script_options'

local sim = {}

local ERRORS_MAX = 100

---@class tidelock.sim.strike
---@field at integer ms after the start of the first phase, which begins with the service's first answer
---@field fault string
---@field node integer|'leader'
---@field peer? integer
---@field lasts? integer ms
---@field amount? integer

---@class tidelock.sim.call results of a command or query
---@field name string
---@field query boolean
---@field begun integer
---@field ok integer
---@field refused integer
---@field unknown integer
---@field weight integer how much the refusal says: of a missing row least, of SCRIPT_ERROR most (src/tools/sim/workload/service.h)
---@field refusal? string the service's first refusal of this weight
---@field errors? string[] in sums: the first SCRIPT_ERROR of each seed, without repetitions, and at most ERRORS_MAX

---@class tidelock.sim.report
---@field calls tidelock.sim.call[]
---@field timers string[] MOUNT.TIMER, the timers that ran, and MOUNT.on_expire and MOUNT.on_session_end; empty for a failed seed
---@field work? tidelock.sim.work of services with tasks or flows
---@field hooks? tidelock.sim.hooks with a policy or a format
---@field failed? string the failure
---@field phase string
---@field at integer virtual ms

local function bundle_of(file)
  local bytes, why = node.bundle('', file, 'any')
  if not bytes then error(why, 0) end
  return bytes
end

-- Lists the names of all faults.
function sim.faults()
  local names = {}
  for i, fault in ipairs(swarm.faults()) do names[i] = fault.name end
  return names
end

-- Adds one seed's results of calls to `sums`, a list that also has each element under its name.
local function add_calls(sums, calls)
  for _, call in ipairs(calls) do
    local sum = sums[call.name]
    if not sum then
      sum = { name = call.name, query = call.query, begun = 0, ok = 0, refused = 0, unknown = 0, weight = 0, errors = {} }
      sums[call.name], sums[#sums + 1] = sum, sum
    end
    for _, field in ipairs { 'begun', 'ok', 'refused', 'unknown' } do sum[field] = sum[field] + call[field] end
    if call.refusal and (not sum.refusal or call.weight > sum.weight) then sum.refusal, sum.weight = call.refusal, call.weight end
    local message = (call.refusal or ''):match '^SCRIPT_ERROR: (.*)$'
    for _, known in ipairs(sum.errors) do message = message ~= known and message end
    if message and #sum.errors < ERRORS_MAX then table.insert(sum.errors, message) end
  end
end

local function bundles_of(files)
  local out = {}
  for i, file in ipairs(files or {}) do out[i] = bundle_of(file) end
  return out
end

local function pass(run, seed) return run(seed) end

-- Runs seeds of the service in `file`, until one fails. options: seed, or seeds = { first, last }; nodes; faults, the list of allowed faults;
-- clients (8); commands, of all clients in a second (100); fault_ms, the length of the phase with faults (15000); others, files of services
-- that it calls, of a policy and of a format; zones, for a policy; examples, a list of tools.example; trace, writes the transcript to standard
-- output; each(report, sums), called after each seed; through(run, seed), returns run(seed), perhaps from another process. Returns the
-- sums over all seeds: `calls` has each command and query, `timers` the names of timers that ran. Or returns nil, the failure, and
-- the report of the failed seed. Raises an error if the file is not a module. With call_all, clients also call the other services.
---@return table|nil sums, string? failed, tidelock.sim.report? report
function sim.run(file, options)
  options = options or {}
  local seeds = options.seeds or { options.seed or 1, options.seed or 1 }
  local how = { bundle = bundle_of(file), others = bundles_of(options.others), nodes = options.nodes, faults = options.faults,
    clients = options.clients, examples = options.examples, zones = options.zones, call_all = options.call_all,
    commands = options.commands, fault_ms = options.fault_ms, trace = options.trace or setting.trace }
  local sums = { seeds = 0, ms = 0, events = 0, ok = 0, refused = 0, unknown = 0, struck = {}, calls = {}, timers = {} }
  local function run(seed)
    how.seed = seed
    return swarm.run(how)
  end
  for seed = seeds[1], seeds[2] do
    local report, why = (options.through or pass)(run, seed)
    if not report then error(file .. ': ' .. why, 0) end
    report.seed, report.clients, report.commands, report.zones = seed, how.clients, how.commands, how.zones
    for k, v in pairs(sums) do if type(v) == 'number' and report[k] then sums[k] = v + report[k] end end
    sums.refusal = sums.refusal or report.refusal
    for name, count in pairs(report.struck) do sums.struck[name] = (sums.struck[name] or 0) + count end
    add_calls(sums.calls, report.calls)
    sums.work = report.work and require 'tools.sim.work_summary'.add(sums.work or {}, report.work) or sums.work
    sums.hooks = report.hooks and require 'tools.sim.hooks'.add(sums.hooks, report.hooks)
    for _, name in ipairs(report.timers) do sums.timers[name] = true end
    sums.seeds = sums.seeds + 1
    if options.each then options.each(report, sums) end
    if report.failed then
      report.sums, report.examples = sums, how.examples
      report.call_all = how.call_all
      return nil, report.failed, report
    end
  end
  return sums
end

local function by_time(list)
  local sorted = {}
  for i, one in ipairs(list) do sorted[i] = { one, i } end
  table.sort(sorted, function(a, b)
    if a[1].at ~= b[1].at then return a[1].at < b[1].at end
    return a[2] < b[2]
  end)
  for i, pair in ipairs(sorted) do sorted[i] = pair[1] end
  return sorted
end

local function copy(from, more)
  local to = {}
  for k, v in pairs(from) do to[k] = v end
  for k, v in pairs(more) do to[k] = v end
  return to
end

local function strikes_of(list)
  local out = {}
  for i, strike in ipairs(list) do
    if type(strike.at) ~= 'number' then error(('strikes[%d]: at: wants ms'):format(i), 0) end
    out[i] = copy(strike, strike.node == 'leader' and { node = 1, leader = true } or {})
  end
  return by_time(out)
end

local function requests_of(list)
  local out = {}
  for i, command in ipairs(list) do
    if type(command.at) ~= 'number' then error(('commands[%d]: at: wants ms'):format(i), 0) end
    local args, why = packed.from_json(command.args or '[]')
    if not args then error(('commands[%d]: args: %s'):format(i, why), 0) end
    out[i] = copy(command, { args = args })
  end
  return by_time(out)
end

-- Returns the directory, with its slash, of the script that called the caller.
local function directory_of_caller()
  local file = setting.mode == 'sim' and setting.file or debug.getinfo(3, 'S').source:match('^@(.*)') or ''
  return file:match('^.*/') or ''
end

-- Runs one seed with scripted faults and commands. t has these fields. service: a file, relative to the calling script. others: a list of such
-- files, with services that it calls. seed: still draws delays and similar values. nodes (3). strikes: a list that replaces the faults of the
-- seed (lua/help/simulator.md describes the fields). commands: a list of { at, client, node, name, args = JSON text, query, timeout, forward,
-- again, user, claims } that replaces the workload; the first phase then begins at `forms` ms. examples: a list of { name, args, user,
-- claims } for generated calls. clients: as for sim.run. lasts: ms of the first phase. Returns the report; or nil, the failure, the report.
---@return tidelock.sim.report|nil report, string? failed, tidelock.sim.report? report
function sim.replay(t)
  local path = t.service
  if type(path) ~= 'string' then error('replay: service: wants the name of a file', 0) end
  local directory = directory_of_caller()
  local function beside(file) return file:sub(1, 1) == '/' and file or directory .. file end
  path = beside(path)
  local others = {}
  for i, file in ipairs(t.others or {}) do others[i] = beside(file) end
  local report, why = swarm.run { bundle = bundle_of(path), others = bundles_of(others), seed = t.seed, nodes = t.nodes or 3,
    clients = t.clients, fault_ms = t.lasts, form_ms = t.forms, strikes = strikes_of(t.strikes or {}),
    requests = t.commands and requests_of(t.commands), examples = t.examples, zones = t.zones, call_all = t.call_all, trace = setting.trace }
  if not report then error(path .. ': ' .. why, 0) end
  report.seed = t.seed or 1
  if report.failed then return nil, report.failed, report end
  return report
end

--- For a plan of `tidelock sim --exhaustive`: an argument that is each of these in turn. nil leaves it out.
---@param ... any values, or results of sim.answer
---@return table
function sim.any(...) return setmetatable({ n = select('#', ...), ... }, require 'tools.sim.exhaustive.space'.ANY) end

--- For a plan: an argument that is each value that a client has got as the answer of a command, or in a field of it.
---@param command string
---@param field? string
---@return table
function sim.answer(command, field)
  if field ~= nil and type(field) ~= 'string' then error("answer: wants the name of a field, as in sim.answer('pull', 'lease')", 2) end
  return setmetatable({ command = command, field = field }, require 'tools.sim.exhaustive.space'.ANSWER)
end

---@class tidelock.sim.step one of call, again, wait, failover and crash
---@field call? any[] { 'name', arguments... }
---@field client? integer who sends a call with session = true (1)
---@field fault? 'lost'|'late' of a call: it may come again
---@field again? integer the number of that step
---@field wait? integer ms; then one entry fires what is due
---@field failover? integer ms without a leader; nothing fires yet
---@field crash? integer the client whose session ends

--- Plays one order, as `tidelock sim --exhaustive` writes it. service and others are files, relative to the calling script.
--- clients, once and before are as in a plan.
---@param t { service: string, steps: tidelock.sim.step[], others?: string[], seed?: integer, clients?: integer, once?: table, before?: table }
---@return string[]|nil steps in words
---@return string? failed the steps in words, and the failure
function sim.play(t)
  local order, space = require 'tools.sim.exhaustive.order', require 'tools.sim.exhaustive.space'
  if type(t.service) ~= 'string' then error('play: service: wants the name of a file', 0) end
  if type(t.steps) ~= 'table' then error('play: steps: wants a list', 0) end
  local directory, files = directory_of_caller(), { t.service, unpack(t.others or {}) }
  for i, file in ipairs(files) do files[i] = file:sub(1, 1) == '/' and file or directory .. file end
  local failure, lines = require 'tools.native.machine'.silently(function()
    local bare = space.bare(files, { clients = t.clients, once = t.once, before = t.before }, t.seed or 1)
    return order.play(bare, order.read(bare, t.steps))
  end)
  if not failure then return lines end
  for i, line in ipairs(lines) do lines[i] = ('%3d. %s\n'):format(i, line) end
  return nil, ('this order fails:\n%s%s'):format(table.concat(lines), require 'internal.escape'.line(failure))
end

return sim
