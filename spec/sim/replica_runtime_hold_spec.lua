-- Nodes that hold their cluster at a runtime (replica/state/runtimes.c).
local core = require 'spec.support.core'
local machine = require 'spec.support.machine'
local restored = require 'spec.support.restored'
local W = require 'spec.support.replicas'

local C = core.load 'script/language/runtime.h'
local HELD, NEWEST = tonumber(C.RUNTIME_OLDEST_LIVE), tonumber(C.RUNTIME_NEWEST)

-- holds: by node, from 0
local function formed(holds, options)
  local w = W.new(options)
  for node, hold in pairs(holds) do w.C.replica_world_hold_runtime(w.world, node, hold) end
  for node = 0, w.founders - 1 do w:start(node) end
  w:ready()
  return w
end

local function restart(w, node, hold)
  w:crash(node)
  w.C.replica_world_hold_runtime(w.world, node, hold)
  w:start(node)
end

local function add_fourth(w)
  assert.is_true(w:change(0, { { op = 'add', id = 4, address = 'h:7303' } }).ok)
  assert.is_true(w:join(3, 0).ok)
  w:until_members(0, { 'voter', 'voter', 'voter', 'learner' })
end

-- Gives a leader the time to raise the runtime, and returns the one that all running nodes then have.
local function runtime_of(w)
  w:run(2000)
  w:equal()
  return tonumber(w:status(w:leader()).runtime)
end

describe('a hold of the runtime', function()
  it('keeps the facts of a deploy that older nodes cannot read out of the log', function()
    local w = formed { [1] = HELD }
    local bundle = assert(machine.bundle('other', "return { name = 'other', version = 1, commands = {} }"))
    for name, value in pairs { drop = { 'rows' }, accept_misfits = true } do
      local reply = w:call(0, 'tidelock.deploy', { kind = 'machine', mount = 'other', expect = '', [name] = value }, bundle)
      assert.matches('need runtime 10; upgrade all nodes', reply.message)
    end
    assert.is_true(w:call(0, 'tidelock.deploy', { kind = 'machine', mount = 'other', expect = '' }, bundle).ok)
  end)

  it('is reported by every member, until the last one has dropped it', function()
    local w = formed { [1] = HELD, [2] = HELD }
    for node = 0, 2 do assert.same({ by = 2, lowest = HELD, own = node > 0 and HELD or 0 }, w:report(node).runtime_hold) end
    restart(w, 1, 0)
    assert.equal(HELD, runtime_of(w))
    assert.equal(3, w:report(0).runtime_hold.by)
    restart(w, 2, 0)
    assert.equal(NEWEST, runtime_of(w))
    assert.same({ by = 0, lowest = 0, own = 0 }, w:report(0).runtime_hold)
  end)

  if HELD == NEWEST then return pending 'keeps a newer runtime away: there is none' end

  it('founds a cluster at its runtime, whichever founder has it', function()
    for node = 0, 2 do assert.equal(HELD, runtime_of(formed { [node] = HELD })) end
  end)

  it('binds a restored cluster, whose state rises only as far as the hold', function()
    for _, runtime in ipairs { 4, HELD } do
      local w, old = W.new(), machine.new { counter = W.counter, runtime = runtime }
      for node = 0, 2 do restored.near(old, w.C.replica_world_disk(w.world, node), 50) end
      w.C.replica_world_hold_runtime(w.world, 2, HELD)
      w:start_all()
      w:ready()
      assert.equal(HELD, runtime_of(w))
    end
  end)

  it('lasts while the held member is down, also across restarts of the others', function()
    local w = formed { [2] = HELD }
    w:crash(2)
    assert.equal(HELD, runtime_of(w))
    for node = 0, 1 do restart(w, node, 0) end
    assert.equal(HELD, runtime_of(w))
  end)

  it('counts for a member that has joined, until it is removed', function()
    local w = formed({ [0] = HELD, [3] = HELD }, { nodes = 4, founders = 3 })
    add_fourth(w)
    restart(w, 0, 0)
    assert.equal(HELD, runtime_of(w))
    assert.is_true(w:change(0, { { op = 'remove', id = 4 } }).ok)
    w:until_true('the newest runtime', function() return w:status(0).runtime == NEWEST end)
  end)

  it('below the runtime of the cluster stops no node, and keeps the runtime', function()
    local w = formed {}
    for node = 0, 2 do restart(w, node, HELD) end
    assert.equal(NEWEST, runtime_of(w))
    for node = 0, 2 do assert.equal(node + 1, w:call(node, 'counter.add', 'a').value) end
  end)
end)
