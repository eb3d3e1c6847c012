-- The rows that a deploy rewrites make a snapshot due, but only once the rewrite has finished.
local core = require 'spec.support.core'
local machine = require 'spec.support.machine'
local W = require 'spec.support.replicas'
local worlds = require 'spec.support.snapshot_worlds'
local C = core.load('base/memory_budget.h', 'machine/machine.h', 'tools/sim/cluster/world_private.h', 'replica/replica_private.h')

local ROWS, ROW_BYTES = 600, 4000
local SERVICE = [[
return { name = 'app', version = %d, state = { users = { row = 'bio %s' } },
  migrate = %s,
  commands = { fill = function(ctx, first, last, bio)
    for id = first, last do ctx.db.users:put(id, { bio = bio }) end
  end } }]]
local FAILS_AT_THE_END = [[function(ctx)
  local last = ctx.db.users:get(1).visits or 1
  if last >= 590 then error 'undo it all' end
  for id = last + 1, last + 10 do ctx.db.users:put(id, ctx.db.users:get(id)) end
  ctx.db.users:put(1, { bio = '', visits = last + 10 })
  return 'more'
end]]

local function replica(w) return w.world.nodes[0].replica end

local function is_rewriting(w) return replica(w).machine.clearing or replica(w).machine.migrating end

local function taken(w) return tonumber(w:status(0).taken) end

local function deploy(w, version, fields, migrate)
  local facts = { kind = 'machine', mount = 'app' }
  for _, one in ipairs(w:query(0, 'tidelock.code').value) do
    if one.mount == 'app' then facts.expect = one.hash end
  end
  local bundle = assert(machine.bundle('app', SERVICE:format(version, fields, migrate and ('{ [%d] = %s }'):format(version, migrate) or 'nil')))
  local reply = w:call(0, 'tidelock.deploy', facts, bundle)
  assert.is_true(reply.ok, reply.message)
  w:until_true('the rewrite begins', function() return is_rewriting(w) end)
end

-- Returns a node with a snapshot of its rows, for which half a rewrite is enough work to take the next one.
local function filled()
  local options = worlds.options { nodes = 1, snapshots = { work = ROWS * ROW_BYTES / 4 } }
  options.bundles = W.bundles { app = SERVICE:format(1, '', 'nil'), counter = W.counter }
  local w = W.formed(options)
  for first = 1, ROWS, 100 do assert.is_true(w:call(0, 'app.fill', first, first + 99, ('x'):rep(ROW_BYTES)).ok) end
  worlds.take(w, 0)
  return w
end

local function finish_without_snapshot(w)
  local before = taken(w)
  for _ = 1, 60000 do
    if not is_rewriting(w) then return assert.equal(before, taken(w)) end
    assert.equal(C.WRITER_IDLE, tonumber(replica(w).snapshots.writer.state))
    w:run(1)
  end
  error 'the deploy does not finish'
end

local function takes_one_snapshot(w)
  local before = taken(w)
  w:run(10000)
  assert.equal(before + 1, taken(w))
end

describe('a deploy that rewrites all rows', function()
  before_each(function() C.machine_sweep_rows = 10 end)
  after_each(function()
    C.machine_sweep_rows = C.MACHINE_SWEEP_ROWS
    C.memory_budget_adopt { 0 }
  end)

  it('is followed by a snapshot when its defaults are stored', function()
    local w = filled()
    deploy(w, 2, 'visits:int=0')
    finish_without_snapshot(w)
    takes_one_snapshot(w)
  end)

  it('is followed by a snapshot when its migration is undone', function()
    local w = filled()
    deploy(w, 2, '[visits:int]', FAILS_AT_THE_END)
    finish_without_snapshot(w)
    takes_one_snapshot(w)
  end)

  it('still gets snapshots during a migration that computes for long', function()
    local w = filled()
    local before = taken(w)
    deploy(w, 2, '', [[function(ctx)
      for _ = 1, 100000 do end
      ctx.db.users:put(1, { bio = tostring(ctx.id()) })
      return 'more'
    end]])
    w:until_true('a snapshot', function() return taken(w) > before end)
    assert.is_true(is_rewriting(w))
  end)

  for title, memory in pairs { ['cancels such a snapshot if the state does not fit twice'] = 64 * 2 ^ 20,
    ['lets such a snapshot finish if memory is ample'] = 0 } do
    it(title, function()
      local w = filled()
      deploy(w, 2, 'visits:int=0')
      finish_without_snapshot(w)
      local before, writer = taken(w), replica(w).snapshots.writer
      w.C.replica_world_slow_snapshots(w.world, 0, 5000)
      w:until_true('the snapshot is being written', function() return writer.state == C.WRITER_WRITING end)
      C.memory_budget_adopt { memory }
      deploy(w, 3, 'visits:int=0 score:int=0')
      w.C.replica_world_slow_snapshots(w.world, 0, 20)
      w:run(60000)
      assert.equal(before + (memory > 0 and 1 or 2), taken(w))
      assert.equal(0, tonumber(replica(w).snapshots.failed))
    end)
  end
end)
