-- tools/native/swarm.lua: runs seeds of the simulator with a user's service (tools/sim/workload/service.h).
local native, random_calls = require 'tools.native', require 'tools.native.random_calls'
local wire, work_summary = require 'tidelock.wire', require 'tools.sim.work_summary'
local hooks = require 'tools.sim.hooks'
local ffi, C = native.ffi, native.C
if jit then jit.off(true, true) end

local swarm = {}

local CLIENTS, COMMANDS_PER_SECOND, FAULT_MS, FAULT_MS_MAX, TIMEOUT_MS, SEED_MAX = 8, 100, 15000, 3600000, 1000, 2 ^ 53
local POLICY_FAULT_MS, POLICY_COMMANDS = 60000, 25 -- policies wait long before they act; the number of commands stays the same

-- --- options ---

-- Returns the whole number `name` of a table; `standard` if it is missing.
local function whole(from, name, standard, low, high)
  local value = from[name]
  if value == nil then value = standard end
  return native.whole(name, value, low, high)
end

local function flag(from, name, standard)
  if from[name] == nil then return standard end
  return from[name] and true or false
end

local function text(from, name)
  local value = from[name]
  if type(value) ~= 'string' then error(name .. ': wants text', 0) end
  return value
end

local function list(from, name)
  local value = from[name]
  if value ~= nil and type(value) ~= 'table' then error(name .. ': wants a list', 0) end
  return value
end

local function fault_of(name)
  if type(name) ~= 'string' then error('fault: wants a name', 0) end
  local place = C.fault_named(name)
  if place == C.faults_count() or C.fault_is_own(place) then error(("there is no fault '%s'"):format(name), 0) end
  return tonumber(place)
end

local function faults_of(options)
  local names = list(options, 'faults')
  if not names then return -1ULL end
  local bits = 0ULL
  for _, name in ipairs(names) do
    local one = ffi.cast('uint64_t', 2 ^ fault_of(name))
    if bits / one % 2 == 0 then bits = bits + one end
  end
  return bits
end

local function requests_of(options, how)
  local from = list(options, 'requests')
  if not from then return nil end
  local out, callers = ffi.new('struct swarm_request[?]', #from + 1), {}
  for i, one in ipairs(from) do
    local to = out[i - 1]
    to.at = whole(one, 'at', 0, 0, FAULT_MS_MAX)
    to.client = whole(one, 'client', 1, 1, how.clients)
    to.node = whole(one, 'node', 1, 1, how.nodes) - 1
    to.timeout_ms = whole(one, 'timeout', TIMEOUT_MS, 1, FAULT_MS_MAX)
    to.forward, to.query, to.again = flag(one, 'forward', true), flag(one, 'query', false), flag(one, 'again', false)
    to.name, to.args = native.slice(text(one, 'name')), native.slice(text(one, 'args'))
    to.caller, callers[i] = random_calls.caller(one)
    if C.pack_check(to.args) ~= C.STATUS_OK then error('args: wants the bytes of a MessagePack list', 0) end
  end
  native.kept.callers = callers -- C reads them during the run
  return out, #from
end

local function strikes_of(options, nodes)
  local from = list(options, 'strikes')
  if not from then return nil end
  if #from > C.SWARM_STRIKES_MAX then error(('strikes: more than %d'):format(C.SWARM_STRIKES_MAX), 0) end
  local out = ffi.new('struct strike[?]', #from + 1)
  for i, one in ipairs(from) do
    local to, node = out[i - 1], whole(one, 'node', 1, 1, nodes)
    to.fault, to.node, to.peer = fault_of(one.fault), node - 1, whole(one, 'peer', node % nodes + 1, 1, nodes) - 1
    local fault = C.fault_at(to.fault)
    to.at, to.leader = whole(one, 'at', 0, 0, FAULT_MS_MAX), flag(one, 'leader', false)
    to.amount, to.lasts = whole(one, 'amount', 0, 0, fault.amount_max), whole(one, 'lasts', fault.lasts_ms, 0, FAULT_MS_MAX)
  end
  return out, #from
end

-- --- results ---

local function strikes_drawn(ran)
  local count, out = ffi.new('size_t *[1]'), {}
  local from = C.swarm_script(ran, count)
  for i = 1, tonumber(count[0][0]) do
    local one = from[i - 1]
    out[i] = { fault = ffi.string(C.fault_at(one.fault).name), at = one.at, node = one.node + 1, peer = one.peer + 1, amount = one.amount,
      lasts = one.lasts, leader = one.leader or nil }
  end
  return out
end

local function requests_made(ran)
  local count, out = ffi.new('size_t[1]'), {}
  local from = C.swarm_requests(ran, count)
  for i = 1, tonumber(count[0]) do
    local one = from[i - 1]
    local ticket = random_calls.ticket(one.caller) or {}
    out[i] = { at = one.at, client = one.client, node = one.node + 1, timeout = one.timeout_ms, forward = one.forward, query = one.query,
      again = one.again, name = native.text(one.name), args = native.text(one.args), user = ticket[4], claims = ticket[6] }
  end
  return out
end

local function calls_of(service)
  local count, out = ffi.new('struct service_count'), {}
  while C.service_count(service, #out, count) do
    out[#out + 1] = { name = ffi.string(count.name), query = count.query, begun = count.begun, ok = count.ok, refused = count.refused,
      unknown = count.unknown, weight = count.weight, refusal = native.string(count.refusal) }
  end
  return out
end

-- MOUNT.TIMER, of the timers that ran, and of on_expire and on_session_end.
local function timers_of(service)
  local out = {}
  repeat
    local name = native.string(C.service_timer(service, #out))
    out[#out + 1] = name
  until not name
  return out
end

-- Describes a failed flow of this service. One that breaks a schema fails no timer, so the run itself has not found it.
local function failed_flow(world, nodes, mount)
  for node = 0, nodes - 1 do
    local out = native.buffer()
    local row = C.replica_world_look(world, node).up
      and C.replica_world_peek(world, node, native.slice(mount .. '.tasks.list'), native.slice(wire.pack { true, 'failed' }), out)
      and select(2, wire.unpack(native.text(out))).rows[1]
    if row then
      return ('the flow %s.%s failed: %s: %s; correct it, or catch the error with pcall'):format(mount, row.name, row.error.code,
        row.error.message)
    end
  end
  return ('a flow of %s failed'):format(mount)
end

local function report_of(ran, report, service, fault_ms, sorted)
  local counts, hook_failure = hooks.result(sorted, C.replica_world_hooks(C.swarm_world(ran)))
  local samples = native.buffer()
  C.service_work_samples(service, samples)
  local work, mount = work_summary.of_seed(native.text(samples), fault_ms)
  local failed = hook_failure or native.string(report.broken) or mount and failed_flow(C.swarm_world(ran), report.nodes, mount)
  if failed and not failed:find 'client %d+: ' then -- the failure of a client's call already has its traceback
    failed = failed .. require 'tools.native.diagnostics'.traceback(failed)
  end
  local out = { work = work, failed = failed and failed:gsub('^at %d+ ms: ', ''), phase = ffi.string(report.phase),
    at = tonumber(C.replica_world_now(C.swarm_world(ran))), hash = native.hex(report.hash), struck = {}, hooks = counts, fault_ms = fault_ms,
    refusal = report.refusal[0] ~= 0 and ffi.string(report.refusal) or nil, calls = calls_of(service), timers = timers_of(service) }
  for _, name in ipairs { 'ms', 'events', 'ok', 'refused', 'unknown', 'committed', 'nodes', 'form_ms' } do
    out[name] = tonumber(report[name])
  end
  for i = 0, tonumber(C.faults_count()) - 1 do
    local times = C.swarm_struck(ran, i)
    if times > 0 then out.struck[ffi.string(C.fault_at(i).name)] = times end
  end
  if failed then out.strikes, out.requests = strikes_drawn(ran), requests_made(ran) end
  return out
end

-- --- functions ---

-- options: bundle, others (bundles of services that it calls, a policy, a format), zones, seed, nodes, clients, commands (a second), fault_ms,
-- faults = { names }, examples, call_all, strikes, requests, form_ms, trace (to standard output). Returns the report; or nil, why the service
-- cannot be tried. `strikes` and `requests`, sorted by time, replace those that the seed would draw.
-- The report of a failed seed contains them.
function swarm.run(options)
  local sorted = hooks.sort { text(options, 'bundle'), unpack(options.others or {}) }
  local policy, format = sorted.policy[1], sorted.format[1]
  local how = ffi.new('struct swarm_options', { seed = whole(options, 'seed', 1, 0, SEED_MAX),
    nodes = whole(options, 'nodes', 0, 0, C.REPLICA_WORLD_NODES_MAX), clients = whole(options, 'clients', CLIENTS, 1, C.SWARM_CLIENTS_MAX),
    commands_per_second = whole(options, 'commands', policy and POLICY_COMMANDS or COMMANDS_PER_SECOND, 1, 10000),
    fault_ms = whole(options, 'fault_ms', policy and POLICY_FAULT_MS or FAULT_MS, 0, FAULT_MS_MAX),
    churn = policy and 2 or 0, spares = policy ~= nil, format = format ~= nil, form_ms = whole(options, 'form_ms', 0, 0, FAULT_MS_MAX),
    faults = faults_of(options), invariants = true })
  if how.nodes == 0 and (options.strikes or options.requests) then
    error('nodes: a script of strikes or requests wants their number', 0)
  end
  local strikes, strikes_count = strikes_of(options, how.nodes)
  local requests, requests_count = requests_of(options, how)
  local bundle = sorted.machine[1]
  local bundles = { unpack(sorted.machine, 2) }
  local service, why = random_calls.service(bundle, options.examples, bundles, flag(options, 'call_all', false))
  if not service then return nil, why end
  bundles[#bundles + 1] = bundle -- the other services exist when this one begins
  local services = native.pack_texts(bundles)
  C.service_add_workers(service, native.slice(services), how.seed)
  bundles[#bundles + 1] = format
  bundles[#bundles + 1] = policy
  bundles = native.pack_texts(bundles)
  native.kept.bundles = { services, bundles } -- C reads them during the run
  how.bundles, how.workload = native.slice(bundles), C.service_workload(service)
  how.requests, how.requests_count = requests, requests_count or 0
  local ran, report = ffi.gc(C.swarm_new(how), C.swarm_free), ffi.new('struct swarm_report')
  local zones = list(options, 'zones') or { 'a', 'b', 'c' }
  for node = 0, policy and C.REPLICA_WORLD_NODES_MAX - 1 or -1 do
    require 'tools.native.world'.describe(C.swarm_world(ran), node, { zone = zones[node % #zones + 1] })
  end
  if strikes then
    local count = ffi.new('size_t *[1]')
    ffi.copy(C.swarm_script(ran, count), strikes, strikes_count * ffi.sizeof('struct strike'))
    count[0][0] = strikes_count
  end
  if options.trace then C.replica_world_trace(C.swarm_world(ran), ffi.new('struct trace_sink', { C.transcript_print })) end
  local level = C.log_set_level(C.LOG_NONE) -- log lines of simulated nodes have wall-clock times, and the report already has the facts
  C.swarm_run(ran, report)
  C.log_set_level(level)
  swarm.ran()
  local out = report_of(ran, report, service, how.fault_ms, sorted)
  C.swarm_free(ffi.gc(ran, nil))
  C.service_free(ffi.gc(service, nil))
  return out
end

-- Called when a seed has run. A script on virtual time puts a function here: this time does not count as a script that hangs.
function swarm.ran() end

-- Returns a list of { name, help, lasts, amount }; the last two are maxima.
function swarm.faults()
  local out = {}
  for i = 0, tonumber(C.faults_count()) - 1 do
    local fault = C.fault_at(i)
    if not C.fault_is_own(i) then
      out[#out + 1] = { name = ffi.string(fault.name), help = ffi.string(fault.help), lasts = fault.lasts_ms, amount = fault.amount_max }
    end
  end
  return out
end

return swarm
