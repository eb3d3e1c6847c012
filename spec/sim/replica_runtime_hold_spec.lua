-- Nodes that hold their cluster at a runtime (replica/state/runtimes.c).
local core = require 'spec.support.core'
local W = require 'spec.support.replicas'
local seeds = require 'spec.support.seeds'

local NEWEST = tonumber(core.load 'script/language/runtime.h'.RUNTIME_NEWEST)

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
  for hold = 4, NEWEST do
    it('founds a cluster at runtime ' .. hold .. ', whichever founder has it', function()
      for node = 0, 2 do assert.equal(hold, runtime_of(formed { [node] = hold })) end
    end)
  end

  it('lasts until the last member has dropped it, and the lowest one counts', function()
    local w = formed { [0] = 4, 4, 5 }
    for node = 0, 2 do assert.same({ by = 1, lowest = 4, own = node < 2 and 4 or 5 }, w:report(node).runtime_hold) end
    restart(w, 0, 0)
    assert.equal(4, runtime_of(w))
    restart(w, 1, 0)
    assert.equal(5, runtime_of(w))
    restart(w, 2, 0)
    assert.equal(NEWEST, runtime_of(w))
    assert.same({ by = 0, lowest = 0, own = 0 }, w:report(0).runtime_hold)
  end)

  it('lasts while the held member is down, also across restarts of the others', function()
    local w = formed { [2] = 5 }
    w:crash(2)
    assert.equal(5, runtime_of(w))
    for node = 0, 1 do restart(w, node, 0) end
    assert.equal(5, runtime_of(w))
  end)

  it('counts for a member that has joined, until it is removed', function()
    local w = formed({ [0] = 5, [3] = 5 }, { nodes = 4, founders = 3 })
    add_fourth(w)
    restart(w, 0, 0)
    assert.equal(5, runtime_of(w))
    assert.is_true(w:change(0, { { op = 'remove', id = 4 } }).ok)
    w:until_true('the newest runtime', function() return w:status(0).runtime == NEWEST end)
  end)

  it('below the runtime of the cluster stops no node, and keeps the runtime', function()
    local w = formed { [0] = 5 }
    for node = 0, 2 do restart(w, node, 4) end
    assert.equal(5, runtime_of(w))
    for node = 0, 2 do assert.equal(node + 1, w:call(node, 'counter.add', 'a').value) end
  end)
end)

describe('under a hold at 4, a call of the service\'s own query', function()
  local bundles = W.bundles { counter = W.counter, bank = [[
    local function withdraw(ctx)
      ctx.call 'bank.balance'
      return ctx.db.accounts:add('ann', -1)
    end
    return { name = 'bank', version = 1, state = { accounts = 'map' }, timers = { fee = withdraw }, init = withdraw,
      queries = { balance = function(ctx) return ctx.db.accounts:get 'ann' or 0 end },
      commands = { withdraw = withdraw, later = function(ctx) ctx.after(1, 'fee') end } }]] }

  it('parks no node that crashes before a seal, lags behind an election, or joins', function()
    local warnings = W.warnings('machine', finally) -- a node that has parked soon has the leader's state, so only its log tells
    for seed = 1, seeds.some(10) do
      local w = formed({ [0] = 4, 4, 4, 4 }, { nodes = 4, founders = 3, bundles = bundles, seed = seed })
      local balance = -1
      local function withdraw()
        balance = balance - 1
        assert.equal(balance, w:call(w:leader(), 'bank.withdraw').value)
      end
      withdraw()
      if seed % 2 == 0 then assert.is_true(w:snapshot(w:leader()).ok) end
      w:crash((w:leader() + 1) % 3)
      assert.is_true(w:call(w:leader(), 'bank.later').ok)
      balance = balance - 1
      w:until_true('the timer', function() return w:query(w:leader(), 'bank.balance').value == balance end)
      withdraw()
      for node = 0, 2 do if w:status(node).up then w:crash(node) end end
      for node = 0, 2 do w:start(node) end
      w:ready()
      withdraw()
      add_fourth(w)
      assert.equal(4, runtime_of(w))
      assert.equal(balance, w:query(3, 'bank.balance').value)
      assert.same({}, warnings)
    end
  end)
end)
