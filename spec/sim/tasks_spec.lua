-- Tasks and flows under faults, with snapshots and deploys (spec/sim/tasks/shop.lua). The simulator supplies the workers and checks their
-- ledger (src/tools/sim/workload/task_ledger.h). SEEDS=A..B runs other seeds.
local core, machine, seeds = require 'spec.support.core', require 'spec.support.machine', require 'spec.support.seeds'
local ffi, C = core.ffi, core.load('base/trace.h', 'tools/sim/workload/service.h')

local SOURCE = assert(io.open 'spec/sim/tasks/shop.lua'):read '*a'
local DEPLOY_EVERY_MS, SEEDS = 1500, 30

local function variant(version, waits_for)
  return machine.bundle('shop', (SOURCE:gsub("= 1, 'close'", ("= %d, '%s'"):format(version, waits_for), 1)))
end

local function peek(world, name, ...)
  local out = core.buffer()
  assert(C.replica_world_peek(world, C.replica_world_leader(world), core.slice(name), core.slice(machine.pack { ... }), out))
  return machine.unpack(core.buffer_text(out))
end

-- True once the flow `lifetime` waits. Before its first step, any code fits it.
local function has_begun(world)
  local out, args = core.buffer(), machine.pack { true, 'open', 'lifetime' }
  return C.replica_world_peek(world, C.replica_world_leader(world), core.slice 'shop.tasks.list', core.slice(args), out)
    and machine.unpack(core.buffer_text(out)).rows[1].step ~= nil
end

-- Returns a `work` that also sends deploys during the faults. Every other one renames the step at which a flow waits.
local function with_deploys(work, deploys)
  local next_ms = 0
  return ffi.cast('bool (*)(void *, struct replica_world *, uint32_t, bool)', function(context, world, nodes, healed)
    local now, leader = tonumber(C.replica_world_now(world)), C.replica_world_leader(world)
    if not healed and now >= next_ms and leader ~= C.REPLICA_WORLD_NOBODY and not C.replica_world_look(world, leader).paused
      and has_begun(world) then
      local renames = #deploys % 2 == 1
      local facts = { kind = 'machine', mount = 'shop', expect = peek(world, 'tidelock.code')[1].hash }
      local args = machine.pack { facts, variant(#deploys + 2, renames and 'renamed' or 'close') }
      next_ms = now + DEPLOY_EVERY_MS
      deploys[#deploys + 1] = { renames = renames,
        request = C.replica_world_request(world, leader, core.slice 'tidelock.deploy', core.slice(args), 3000, false, true, false) }
    end
    return work(context, world, nodes, healed)
  end)
end

-- Runs a seed, and adds what happened in it to `seen`.
local function run(seed, seen)
  local bundle, deploys = variant(1, 'close'), {}
  local bundles = machine.pack { bundle }
  local service = ffi.gc(C.service_new(core.slice(bundle), core.buffer()), C.service_free)
  C.service_add_workers(service, core.slice(bundles), seed)
  local options = ffi.new('struct swarm_options', { seed = seed, clients = 4, commands_per_second = 30, fault_ms = 10000, faults = -1ULL,
    invariants = true, bundles = core.slice(bundles), workload = C.service_workload(service) })
  local work = with_deploys(options.workload.work, deploys)
  options.workload.work = work
  local swarm, report = ffi.gc(C.swarm_new(options), C.swarm_free), ffi.new 'struct swarm_report'
  C.swarm_run(swarm, report)
  work:free()
  if report.broken ~= nil then error(('seed %d, %s: %s'):format(seed, ffi.string(report.phase), ffi.string(report.broken)), 0) end

  local world = C.swarm_world(swarm)
  local totals = peek(world, 'shop.totals')
  assert.equal('close', totals.waits_for, 'seed ' .. seed)
  for _, deploy in ipairs(deploys) do
    local reply = C.replica_world_reply(world, deploy.request)
    local said = ffi.string(reply.value.data, reply.value.size)
    assert.is_false(deploy.renames and reply.ok, 'seed ' .. seed)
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
    local first, last = seeds.range(SEEDS)
    local seen = {}
    for seed = first, last do run(seed, seen) end
    if last - first + 1 < SEEDS / 2 then return pending(seeds.TOO_FEW) end
    for name in ('paid declined unclear flow_paid flow_declined flow_unclear cancelled deployed refused installed'):gmatch '%S+' do
      assert(seen[name], 'no seed has shown: ' .. name)
    end
  end)
end)
