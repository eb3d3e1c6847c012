-- What a replica does for tasks: it wakes workers at once, keeps up with many done functions, and guards workers' calls across a deploy.
local core = require 'spec.support.core'
local W = require 'spec.support.replicas'
local C = core.load('replica/replica.h', 'tools/sim/cluster/world_private.h')

local SHOP = [[return { name = 'shop', version = 2, state = { rows = 'map' },
  tasks = { mail = { done = function(ctx) ctx.db.rows:add(ctx.now, 1) end } },
  commands = { order = function(ctx, count) for _ = 1, count do ctx.task 'mail' end return ctx.db.rows:add(0, count) end },
  queries = { ordered = function(ctx) return ctx.db.rows:get(0) or 0 end,
    done = function(ctx)
      local counts = {}
      for _, count in ctx.db.rows:range(1, ctx.all) do counts[#counts + 1] = count end
      return counts
    end } }]]
local RAW = [[return { name = 'shop', version = 1, apply = function() return 'raw' end }]]

describe('a replica with tasks', function()
  it('tells a worker of every order, while other live queries pause', function()
    local w = W.formed { bundles = W.bundles { counter = W.counter, shop = SHOP } }
    local leader = w:leader()
    local ready, ordered = w:follow(leader, {}, 'shop.mail.ready'), w:follow(leader, {}, 'shop.ordered')
    assert.is_true(w:wait(ready).ok and w:wait(ordered).ok)
    for _ = 1, 30 do
      w:ask(leader, {}, 'shop.order', 1)
      w:run(10)
    end
    w:run(100)
    assert.is_true(w:follower(ready).answers > 25 and w:follower(ordered).answers < 20,
      w:follower(ready).answers .. ' and ' .. w:follower(ordered).answers)
  end)

  it('runs more done functions in one round trip than one entry holds', function()
    local w = W.formed { bundles = W.bundles { counter = W.counter, shop = SHOP } }
    local leader = w:leader()
    assert.is_true(w:call(leader, 'shop.order', 300).ok)
    local tasks = w:call(leader, 'shop.mail.take', 'lease', 300).value.tasks
    assert.is_true(w:call(leader, 'shop.mail.report', tasks).ok)
    w:run(1000)
    assert.same({ 300 }, w:query(leader, 'shop.done').value)
  end)

  it("denies a writer a worker's call that comes right behind the deploy that declares the task", function()
    for seed = 1, 4 do
      local w = W.formed { seed = seed, bundles = W.bundles { counter = W.counter, shop = RAW }, gathers = true }
      local leader, token = w:leader(), core.ffi.new('uint8_t[32]', ('\171'):rep(32))
      local how = { caller = core.ffi.new('struct replica_caller', { closed = true, token = token }), timeout = 20000 }
      assert.is_true(w:call(leader, 'tidelock.tokens', 'anna', ('ab'):rep(32), { shop = 'write' }, 0).ok)
      w:run(1000)
      assert.equal('raw', w:wait(w:ask(leader, how, 'shop.mail.take', 'x', 1)).value)
      local target = { kind = 'machine', mount = 'shop', expect = w:report(leader).service.mounts.shop.hash }
      local deployed = w:ask(leader, { timeout = 20000 }, 'tidelock.deploy', target, (W.bundle('shop', SHOP)))
      for node = 0, 2 do C.replica_world_hang_machine(w.world, node, 100) end
      local asked = { w:ask(leader, how, 'shop.mail.take', 'x', 1), w:ask((leader + 1) % 3, how, 'shop.mail.take', 'x', 1),
        w:ask(leader, how, 'tidelock.batch', { 'shop.other', {} }, { 'shop.mail.take', { 'x', 1 } }) }
      assert.is_true(w:wait(deployed).ok, w:reply(deployed).message)
      for _, one in ipairs(asked) do assert.equal('DENIED', w:wait(one).code) end
    end
  end)
end)
