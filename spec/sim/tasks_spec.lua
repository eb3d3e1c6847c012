-- Tasks and flows under faults, with snapshots, deploys, restores and a small state (spec/sim/tasks/shop.lua). The simulator supplies the
-- workers and checks their ledger (src/tools/sim/workload/task_ledger.h). SEEDS=A..B runs other seeds.
local core, machine, seeds = require 'spec.support.core', require 'spec.support.machine', require 'spec.support.seeds'
local task_limits = require 'spec.support.task_limits'
local ffi, C = core.ffi, core.load('base/memory_budget.h', 'base/trace.h', 'machine/work_counts.h', 'tools/sim/workload/service.h')

local SOURCE = assert(io.open 'spec/sim/tasks/shop.lua'):read '*a'
local TENANTS = assert(io.open 'spec/sim/tasks/tenants.lua'):read '*a'
local DEPLOY_EVERY_MS, CANCEL_EVERY_MS, SMALL_STATE_BYTES, SEEDS = 1500, 900, 100000, 30

local function variant(version, waits_for, is_small)
  return machine.bundle('shop', (SOURCE:gsub("= 1, 'close', false", ("= %d, '%s', %s"):format(version, waits_for, is_small or false), 1)))
end

local function peek(world, name, ...)
  local out = core.buffer()
  assert(C.replica_world_peek(world, C.replica_world_leader(world), core.slice(name), core.slice(machine.pack { ... }), out))
  return machine.unpack(core.buffer_text(out))
end

-- Returns the open flows of this name; none while the leader cannot tell.
local function open_flows(world, name)
  local out, args = core.buffer(), machine.pack { true, 'open', name }
  local ok = C.replica_world_peek(world, C.replica_world_leader(world), core.slice 'shop.tasks.list', core.slice(args), out)
  return ok and machine.unpack(core.buffer_text(out)).rows or {}
end

local function send(world, name, ...)
  return C.replica_world_request(world, C.replica_world_leader(world), core.slice(name), core.slice(machine.pack { ... }), 3000,
    false, true, false)
end

local function deploy(world, mount, bundle)
  return send(world, 'tidelock.deploy', { kind = 'machine', mount = mount, expect = peek(world, 'tidelock.code')[1].hash }, bundle)
end

-- Returns an operator who cancels trips, and deploys unless the state is small. Every other deploy renames the step at which a flow waits.
-- `record` gets the deploys, and the log up to the last cancellation.
local function shop_operator(record, is_small)
  local deploy_ms, cancel_ms, deploys = is_small and math.huge or 0, 0, record.deploys
  return function(world, now)
    if now >= deploy_ms and (open_flows(world, 'lifetime')[1] or {}).step then -- before its first step, any code fits a flow
      local renames = #deploys % 2 == 1
      deploy_ms = now + DEPLOY_EVERY_MS
      deploys[#deploys + 1] = { renames = renames,
        request = deploy(world, 'shop', (variant(#deploys + 2, renames and 'renamed' or 'close'))) }
    end
    if now >= cancel_ms then
      local trips = open_flows(world, 'trip')
      if trips[1] then send(world, 'shop.tasks.cancel', trips[now % #trips + 1].id) end
      cancel_ms, record.log_bytes = now + CANCEL_EVERY_MS, C.replica_world_log(world).size
    end
  end
end

-- Returns an operator who pauses and resumes, and deploys versions with other limits for each group.
local function tenants_operator(seed)
  local act_ms, version = 0, 1
  math.randomseed(seed)
  return function(world, now)
    if now < act_ms or not pcall(peek, world, 'tenants.record') then return end
    act_ms = now + math.random(CANCEL_EVERY_MS)
    local verb = ({ 'pause', 'resume', 'resume', 'resume' })[math.random(5)]
    if verb then return send(world, 'tenants.tasks.' .. verb, 'run', ({ 'ann', 'bob' })[math.random(3)]) end
    version = version + 1
    deploy(world, 'tenants', assert(machine.bundle('tenants', (TENANTS:gsub('VERSION = 1', 'VERSION = ' .. version, 1)))))
  end
end

-- Returns a `work` that also calls `operate` during the faults.
local function with_operator(work, operate)
  return ffi.cast('bool (*)(void *, struct replica_world *, uint32_t, bool)', function(context, world, nodes, healed)
    local leader = C.replica_world_leader(world)
    if not healed and leader ~= C.REPLICA_WORLD_NOBODY and not C.replica_world_look(world, leader).paused then
      operate(world, tonumber(C.replica_world_now(world)))
    end
    return work(context, world, nodes, healed)
  end)
end

-- Applies a log to a new machine, lets all its work succeed, and returns the keys by task and input. A restored machine continues at
-- another time, with other ids, and in another order.
local function keys_after(log, is_restored)
  local m, keys = machine.empty {}, {}
  m.index = tonumber(C.machine_apply(m.m, log, false, m.results))
  m.now = tonumber(m:status().now_ms) + (is_restored and 7 or 0)
  if is_restored and C.machine_hold_work(m.m) then
    m:call('shop.tasks.release')
    m:call('shop.pay', 99)
  end
  for round = 1, 6 do
    m.now = m.now + 3600000
    while m:status().next_due_ms <= m.now do assert(m:due()) end
    for name in (is_restored and 'mail charge capture book' or 'book capture charge mail'):gmatch '%S+' do
      local tasks = (m:call('shop.' .. name .. '.take', 'lease ' .. round, 1000) or {}).tasks or {}
      for i, task in ipairs(tasks) do
        keys[name .. machine.pack(task.input)] = task.key
        tasks[i] = { id = task.id, key = task.key, attempt = task.attempt, result = { order = task.input.order } }
      end
      m:call('shop.' .. name .. '.report', tasks)
    end
  end
  return keys
end

local function compare_keys(seed, log, seen)
  local old = keys_after(log, false)
  for task, key in pairs(keys_after(log, true)) do
    assert.equal(old[task] or key, key, ('seed %d: a restore changes the key of %q'):format(seed, task))
    seen.derived = seen.derived or old[task] and task:find 'invitation'
  end
end

local function note_samples(service, seen)
  local samples = core.buffer()
  C.service_work_samples(service, samples)
  for _, sample in ipairs(seen.late and {} or machine.unpack(core.buffer_text(samples))) do
    for _, outcomes in pairs(type(sample) == 'table' and sample.shop and sample.shop.outcomes or {}) do
      seen.late, seen.unknown = seen.late or outcomes.late > 0, seen.unknown or outcomes.unknown > 0
    end
  end
  local count, at = ffi.new 'struct service_count', 0
  while C.service_count(service, at, count) do
    seen.full, at = seen.full or count.refusal ~= nil and ffi.string(count.refusal):find 'open tasks and flows need', at + 1
  end
end

-- Runs a seed, and returns its swarm, service and report.
local function simulate(seed, bundle, operate, is_small)
  local bundles = machine.pack { bundle }
  local service = ffi.gc(C.service_new(core.slice(bundle), C.RUNTIME_NEWEST, core.buffer()), C.service_free)
  C.service_add_workers(service, core.slice(bundles), seed)
  local options = ffi.new('struct swarm_options', { seed = seed, clients = 4, commands_per_second = 30, fault_ms = 10000, faults = -1ULL,
    invariants = true, bundles = core.slice(bundles), workload = C.service_workload(service) })
  local work = with_operator(options.workload.work, operate)
  options.workload.work = work
  local swarm, report, plan = ffi.gc(C.swarm_new(options), C.swarm_free), ffi.new 'struct swarm_report', C.memory_plan_get()
  C.memory_plan_set { state_limit = is_small and SMALL_STATE_BYTES or 0, ceiling = plan.ceiling }
  C.swarm_run(swarm, report)
  C.memory_plan_set(plan)
  work:free()
  if report.broken ~= nil then error(('seed %d, %s: %s'):format(seed, ffi.string(report.phase), ffi.string(report.broken)), 0) end
  return swarm, service, report
end

-- Runs a seed of the shop, and adds what happened in it to `seen`.
local function run(seed, seen)
  local is_small, record = seed % 3 == 0, { deploys = {} }
  local swarm, service, report = simulate(seed, variant(1, 'close', is_small), shop_operator(record, is_small), is_small)
  local world = C.swarm_world(swarm)
  local totals = peek(world, 'shop.totals')
  assert.equal('close', totals.waits_for, 'seed ' .. seed)
  if seed % 3 == 1 then compare_keys(seed, ffi.new('struct slice', C.replica_world_log(world).data, record.log_bytes or 0), seen) end
  note_samples(service, seen)
  for _, one in ipairs(record.deploys) do
    local reply = C.replica_world_reply(world, one.request)
    local said = ffi.string(reply.value.data, reply.value.size)
    assert.is_false(one.renames and reply.ok, 'seed ' .. seed)
    seen.refused = seen.refused or said:find 'lifetime' and said:find 'renamed'
  end
  local unfinished = (totals.charging or 0) + (totals.starting or 0) + (totals.reserved or 0)
  assert.same({ 0, { open = 1, failed = 0 } }, { unfinished, peek(world, 'shop.tasks.counts').flows }, 'seed ' .. seed)
  for name, count in pairs(totals) do seen[name] = seen[name] or count ~= 0 end
  seen.deployed, seen.installed = seen.deployed or totals.version > 1, seen.installed or report.installed > 0
  C.swarm_free(ffi.gc(swarm, nil))
  C.service_free(ffi.gc(service, nil))
end

describe('tasks and flows in the simulator', function()
  local level
  setup(function() level = C.log_set_level(C.LOG_NONE) end)
  teardown(function() C.log_set_level(level) end)

  it('keep their promises under faults, snapshots and deploys', function()
    local first, last, is_enough = seeds.covering(SEEDS)
    local seen = {}
    for seed in seeds.each(first, last) do run(seed, seen) end
    if not is_enough then return pending(seeds.TOO_FEW) end
    for name in ([[paid declined unclear flow_paid flow_declined flow_unclear cancelled deployed refused installed travelled compensated
      restarted unhandled late unknown full derived]]):gmatch '%S+' do
      assert(seen[name], 'no seed has shown: ' .. name)
    end
  end)

  it('stay within their limits and pauses, and run when they may', function()
    local first, last, is_enough = seeds.covering(SEEDS)
    local seen = {}
    for seed in seeds.each(first, last) do
      local swarm, service, report = simulate(seed, assert(machine.bundle('tenants', TENANTS)), tenants_operator(seed))
      local ok, err = pcall(task_limits.check, C.replica_world_log(C.swarm_world(swarm)), seen)
      assert(ok, ('seed %d: %s'):format(seed, tostring(err)))
      seen.installed = seen.installed or report.installed > 0
      C.swarm_free(ffi.gc(swarm, nil))
      C.service_free(ffi.gc(service, nil))
    end
    if not is_enough then return pending(seeds.TOO_FEW) end
    for name in ([[paused_task paused_group running_task running_group per_minute_task per_minute_group progress exchange succeeded CANCELLED
      flows_cancelled undone deployed installed left]]):gmatch '%S+' do
      assert(seen[name], 'no seed has shown: ' .. name)
    end
  end)
end)
