-- Linearizable queries at a follower (replica/reads/read_queue.c): it asks the leader for an index, and answers itself.
local core = require 'spec.support.core'
local machine = require 'spec.support.machine'
local W = require 'spec.support.replicas'
local seeds = require 'spec.support.seeds'

local function value(w, node, how)
  how.query = true
  return w:wait(w:ask(node, how, 'counter.value', 'a'))
end

describe('a query at a follower', function()
  it('is answered there, and sees all that was acknowledged, at whatever node', function()
    local w = W.formed()
    for i = 1, 30 do
      assert.equal(i, w:call(i % 3, 'counter.add', 'a').value)
      for node = 0, 2 do assert.equal(i, value(w, node, { forward = false }).value) end
    end
  end)

  it('waits until it has applied what the leader had committed (bug 87)', function()
    local w = W.formed()
    local leader = w:leader()
    local node = (leader + 1) % 3
    w.C.replica_world_slow(w.world, node, 2, 400)
    for i = 1, 10 do
      local done -- more jobs than are at a machine at once
      for _ = 1, 5 do done = w:call(leader, 'counter.add', 'a') end
      local reply = value(w, node, { timeout = 9000, forward = false })
      assert.equal(5 * i, reply.value)
      assert.is_true(reply.index >= done.index)
    end
  end)

  it('has the time that it is at the leader', function()
    local w = W.formed()
    local leader = w:leader()
    w:run(5000)
    local reply = w:wait(w:ask((leader + 1) % 3, { query = true, forward = false }, 'counter.now'))
    assert.is_true(reply.value >= tonumber(w:status(leader).stamp_ms) + 4000)
  end)

  it('is not answered with the word of a leader that others have replaced (bugs 84, 85)', function()
    for seed = 1, seeds.some(6) do
      local w = W.formed { nodes = 5, seed = seed }
      local old = w:leader()
      local with = (old + 1) % 5
      assert.equal(1, w:call(old, 'counter.add', 'a').value)
      w:equal()
      for i = 0, 4 do -- these two on one side
        for _, n in ipairs { old, with } do
          if i ~= old and i ~= with then
            w:cut(n, i)
            w:cut(i, n)
          end
        end
      end
      local early = w:ask(with, { query = true, timeout = 3000, forward = false }, 'counter.value', 'a')
      w:until_true('others lead', function() return w:leader() ~= old and w:leader() ~= W.NOBODY end)
      assert.equal(2, w:call(w:leader(), 'counter.add', 'a').value)
      local late = w:ask(with, { query = true, timeout = 3000, forward = false }, 'counter.value', 'a')
      local reply = w:wait(late)
      assert.is_false(reply.ok)
      assert.is_true(reply.definite)
      reply = w:wait(early)
      assert.is_true(not reply.ok or reply.value == 1)
    end
  end)

  it('takes no answer to a question of its last life', function()
    local w = W.formed { nodes = 5, election_ms = 3000 }
    local leader = w:leader()
    local node = (leader + 1) % 5
    local function others(cut)
      for i = 2, 4 do
        w:cut(leader, (leader + i) % 5, cut)
        w:cut((leader + i) % 5, leader, cut)
      end
    end
    w:call(leader, 'counter.add', 'a')
    w:equal()
    others(true)
    w:ask(node, { query = true, forward = false }, 'counter.value', 'a') -- too few say that the leader leads
    w:run(20)
    w:crash(node)
    w:start(node)
    w:until_true('it follows', function() return w:status(node).leader == leader + 1 and w:status(node).applied == w:status(leader).applied end)
    w.C.replica_world_stall(w.world, leader, node, true)
    others(false)
    assert.equal(2, w:call(leader, 'counter.add', 'a').value)
    local number = w:ask(node, { query = true, forward = false, timeout = 5000 }, 'counter.value', 'a')
    w:run(50)
    w.C.replica_world_stall(w.world, leader, node, false)
    assert.equal(2, w:wait(number).value)
  end)

  it('finds the next leader when this one is lost', function()
    local w = W.formed()
    local leader = w:leader()
    local node = (leader + 1) % 3
    w:call(leader, 'counter.add', 'a')
    w:crash(leader)
    assert.equal(1, value(w, node, { timeout = 9000 }).value)
  end)

  it('is asked for with one message a turn, whatever there is to ask', function()
    local w = W.formed()
    local node = (w:leader() + 1) % 3
    local asked = {}
    for i = 1, 500 do asked[i] = w:ask(node, { query = true, forward = false }, 'counter.value', 'a') end
    for i = 1, 500 do assert.is_true(w:wait(asked[i]).ok) end
  end)

  it('is answered by the leader when the follower is far behind', function()
    local w = W.formed()
    local leader = w:leader()
    local node = (leader + 1) % 3
    w.C.replica_world_slow(w.world, node, 2, 60000)
    for _ = 1, 11 do
      for _ = 1, 1000 do w:ask(leader, { timeout = 9000 }, 'counter.add', 'a') end
      w:run(50)
    end
    w:until_true('the leader has applied all', function() return w:status(leader).applied > 11000 end)
    assert.equal(11000, value(w, node, { timeout = 2000 }).value)
    assert.equal('TIMEOUT', value(w, node, { timeout = 200, forward = false }).code)
  end)

  it('is answered by the leader when what the follower lacks does not come within an election time-out', function()
    local w = W.formed()
    local leader = w:leader()
    local node = (leader + 1) % 3
    w.C.replica_world_hang_machine(w.world, node, 60000)
    assert.equal(1, w:call(leader, 'counter.add', 'a').value)
    assert.equal(1, value(w, node, { timeout = 1000 }).value)
    assert.equal('TIMEOUT', value(w, node, { timeout = 1000, forward = false }).code)
  end)

  it('is forgotten when the leader has answered it, however long the machine is busy', function()
    core.load('tools/sim/cluster/world_private.h', 'replica/replica_private.h')
    local w = W.formed()
    local leader = w:leader()
    local node = (leader + 1) % 3
    w:equal()
    w.C.replica_world_hang_machine(w.world, node, 600000)
    w:ask(node, { query = true, stale = true, timeout = 500000 }, 'counter.value', 'a') -- the machine has this one
    w:run(10)
    assert.equal(1, w:call(leader, 'counter.add', 'a').value)
    for _ = 1, 1000 do
      w:ask(node, { query = true, timeout = 1000 }, 'counter.value', 'a')
      w:run(1)
    end
    assert.equal(1, value(w, node, { timeout = 1000 }).value)
    assert.is_true(w.world.nodes[node].replica.reads.count < 600)
  end)

  it('is answered when the generation of its slot wraps around', function()
    core.load('tools/sim/cluster/world_private.h', 'replica/replica_private.h')
    local w = W.formed()
    local node = (w:leader() + 1) % 3
    assert.equal(1, w:call(node, 'counter.add', 'a').value)
    local requests = w.world.nodes[node].replica.requests
    assert.same({ 0, 0 }, { tonumber(requests.count), requests.first_free })
    requests.slots[0].generation = 2 ^ 32 - 2
    for _ = 1, 3 do assert.equal(1, value(w, node, { timeout = 1000 }).value) end
  end)

  it('is right under random faults', function()
    for seed = 1, seeds.some(8) do
      local w, random, known = W.formed { seed = seed }, core.random(seed), 0
      for _ = 1, 60 do
        local fault = random(1, 6)
        if fault == 1 then w:crash(random(0, 2)) elseif fault == 2 then w:isolate(random(0, 2))
        elseif fault == 3 then
          for i = 0, 2 do w:isolate(i, false) end
          w:start_all()
        end
        local add = w:ask(random(0, 2), { timeout = 300 }, 'counter.add', 'a')
        local before, asked = known, {}
        for i = 0, 2 do asked[i] = w:ask(i, { query = true, timeout = 400, forward = random(2) == 1 }, 'counter.value', 'a') end
        w:run(random(1, 60))
        for i = 0, 2 do
          local reply = w:wait(asked[i])
          assert.is_true(not reply.ok or reply.value >= before)
          if reply.ok then known = math.max(known, reply.value) end
        end
        local reply = w:wait(add)
        if reply.ok then known = math.max(known, reply.value) end
      end
    end
  end)
end)

describe('a name that a deploy makes a command of', function()
  local service = [[return { name = 'm', version = 1, state = { rows = 'map' },
    commands = { add = function(ctx, k) return ctx.db.rows:add(k, 1) end },
    queries = { get = function(ctx, k) return ctx.db.rows:get(k) or 0 end, take = function(ctx, k) return 0 end } }]]
  local later = service:gsub('version = 1', 'version = 2, migrate = { [2] = function() \z
    end }'):gsub(', take = function%(ctx, k%) return 0 end', '')
    :gsub('commands = {', 'commands = { take = function(ctx, k) return ctx.db.rows:add(k, 1) end,')

  local function formed(seed)
    local w = W.new { seed = seed, bundles = W.bundles { m = service } }
    w:start_all()
    w:until_true('the service answers', function()
      return w:leader() ~= W.NOBODY and w:wait(w:ask(w:leader(), { timeout = 400 }, 'm.add', 'a')).ok
    end)
    w:equal()
    return w, w:leader(), (w:leader() + 1) % 3
  end

  local function deploy(w, leader, code)
    local hash = w:query(leader, 'tidelock.code').value[1].hash
    return w:ask(leader, {}, 'tidelock.deploy', { kind = 'machine', mount = 'm', expect = hash },
      (assert(machine.bundle('m', code or later))))
  end

  it('runs once, though the node that sends it on knows it as a query, and links break', function()
    for after = 1, 12, seeds.step() do
      local w, leader, node = formed(after)
      w.C.replica_world_starve(w.world, node) -- it parks, and hears of no deploy
      w:call(leader, 'm.add', 'b')
      w:until_true('it has parked', function() return w:status(node).parked end)
      assert.is_true(w:wait(deploy(w, leader)).ok)
      local number = w:ask(node, { timeout = 5000 }, 'm.take', 'c')
      w:run(after)
      w.C.replica_world_break(w.world, leader, node)
      w.C.replica_world_break(w.world, node, leader)
      local reply = w:wait(number)
      local count = w:query(leader, 'm.get', 'c').value
      assert.is_true(count <= 1)
      assert.is_true(count == 1 or not reply.ok)
    end
  end)

  it('may have run, whatever a query of that name says after the next deploy', function()
    local w, leader, node = formed(1)
    w.C.replica_world_starve(w.world, node) -- it parks, and hears of no deploy
    w:call(leader, 'm.add', 'b')
    w:until_true('it has parked', function() return w:status(node).parked end)
    assert.is_true(w:wait(deploy(w, leader)).ok)
    w.C.replica_world_stall(w.world, leader, node, true) -- the answer does not arrive
    local number = w:ask(node, { timeout = 9000 }, 'm.take', 'c')
    w:until_true('it ran', function() return w:query(leader, 'm.get', 'c').value == 1 end)
    w:isolate(node)
    w:run(100)
    assert.is_true(w:wait(deploy(w, leader, (service:gsub('version = 1', 'version = 3, migrate = { [3] = function() end }')
      :gsub('return 0 end }', "ctx.fail('NONE', 'no') end }")))).ok)
    w.C.replica_world_stall(w.world, leader, node, false)
    w:isolate(node, false)
    local reply = w:wait(number)
    assert.same({ 'LOST', false }, { reply.code, reply.definite }, reply.message)
  end)

  it('is done as what it is by then, whoever was asked for it before', function()
    for seed = 1, seeds.some(4) do
      local w, leader, node = formed(seed)
      w.C.replica_world_slow(w.world, node, 2, 20)
      local number, asked = deploy(w, leader), {}
      for i = 1, 60 do
        asked[i] = w:ask(i % 2 == 0 and node or leader, { timeout = 5000 }, 'm.take', i)
        w:run(1)
      end
      assert.is_true(w:wait(number).ok)
      for i = 1, 60 do
        local reply = w:wait(asked[i])
        assert.is_true(reply.ok, reply.message)
        assert.equal(reply.value, w:query(leader, 'm.get', i).value)
      end
    end
  end)

  it('is a query again by the next deploy, also at a leader that has yet to apply that', function()
    local w, leader, node = formed(1)
    assert.is_true(w:wait(deploy(w, leader)).ok)
    w:equal()
    w.C.replica_world_hang_machine(w.world, node, 1000)
    assert.is_true(w:wait(deploy(w, leader, (service:gsub('version = 1', 'version = 3, migrate = { [3] = function() end }')))).ok)
    assert.equal(0, w:query(leader, 'm.take', 'a').value)
    assert.is_true(w:call(leader, 'tidelock.transfer', node + 1).ok)
    local reply = w:wait(w:ask(node, { query = true, timeout = 5000 }, 'm.take', 'a'))
    assert.equal(0, reply.value, reply.message)
  end)
end)

describe('a query that asks for the time', function()
  -- `ahead`: how far all wall clocks are ahead until somebody sets them right, which is just before another node leads.
  local function hand_over(ahead_before_leading, ahead_after)
    local w = W.formed { election_ms = 300, heartbeat_ms = 60 }
    local function set_clocks(ahead) for i = 0, 2 do w.C.replica_world_skew(w.world, i, ahead) end end
    local function lead(node)
      if w:leader() ~= node then assert.is_true(w:call(w:leader(), 'tidelock.transfer', node + 1).ok) end
    end
    set_clocks(ahead_before_leading)
    local old = (w:leader() + 1) % 3
    lead(old)
    set_clocks(ahead_after)
    w:run(20000)
    local before = w:query(old, 'counter.now').value
    set_clocks(0)
    lead((old + 1) % 3)
    local after = w:query((old + 1) % 3, 'counter.now').value
    assert.is_true(after >= before - 20, ('%d ms back'):format(before - after)) -- an entry is on its way for some ms
  end

  it('is told no earlier time when another leads', function()
    hand_over(60000, 60000)
    hand_over(0, 60000)
  end)
end)
