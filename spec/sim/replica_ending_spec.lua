-- Nodes that are told to end while others forward commands to them (replica/requests/forward.c): none is lost, and none is done twice.
-- No command has a session. The world itself holds each answer against the log (tools/sim/cluster/reply_checker.c).
local W = require 'spec.support.replicas'

local function until_down(w, node) w:until_true('it ends', function() return not w:status(node).up end, 5000) end

describe('a command that is on its way to a leader that ends', function()
  it('is done by the next leader', function()
    for seed = 1, 5 do
      local w = W.formed { seed = seed, election_ms = 300, heartbeat_ms = 60 }
      local old, asked = w:leader(), {}
      local at = (old + 1) % 3
      w:equal()
      w.C.replica_world_stall(w.world, at, old, true)
      for i = 1, 5 do asked[i] = w:ask(at, { timeout = 20000 }, 'counter.add', 'x') end
      w:run(seed)
      w.C.replica_world_stop(w.world, old)
      until_down(w, old)
      w.C.replica_world_stall(w.world, at, old, false)
      for i = 1, 5 do
        local reply = w:wait(asked[i], 5000)
        assert.is_true(reply.ok, reply.message)
      end
      assert.equal(5, w:query(at, 'counter.value', 'x').value)
    end
  end)

  it('waits for the next leader at the node that was asked, where that knows that this one ends', function()
    for seed = 1, 5 do
      local w, asked = W.formed { seed = seed, election_ms = 300, heartbeat_ms = 60 }, {}
      local old = w:leader()
      w:settle()
      w.C.replica_world_stop(w.world, old)
      for i = 1, 40 do
        asked[i] = w:ask((old + 1 + i % 2) % 3, { timeout = 20000 }, 'counter.add', 'x')
        w:run(1)
      end
      for i = 1, 40 do
        local reply = w:wait(asked[i], 5000)
        assert.is_true(reply.ok, reply.message)
      end
      assert.is_false(w:status(old).up)
      assert.equal(40, w:query((old + 1) % 3, 'counter.value', 'x').value)
    end
  end)
end)

describe('a command that a leader has done before it ends', function()
  it('is not done again when its answer was lost with an older link', function()
    local w, asked = W.formed { election_ms = 1000, heartbeat_ms = 100 }, {}
    local old = w:leader()
    local at = (old + 1) % 3
    w:equal()
    w.C.replica_world_half_open(w.world, old, at)
    for i = 1, 3 do asked[i] = w:ask(at, { timeout = 20000 }, 'counter.add', 'x') end
    w:run(50)
    w.C.replica_world_break(w.world, old, at)
    w:run(50)
    asked[4] = w:ask(at, { timeout = 20000 }, 'counter.add', 'x')
    w.C.replica_world_stop(w.world, old)
    until_down(w, old)
    for i = 1, 3 do assert.equal('LOST', w:wait(asked[i], 5000).code) end
    assert.is_true(w:wait(asked[4], 5000).ok)
    assert.equal(4, w:query(at, 'counter.value', 'x').value)
  end)

  it('is not done again when its answer found no room in the queue of the link', function()
    local echo = W.bundles { counter = [[
      return { name = 'counter', version = 1, state = { count = 'map' },
        commands = { echo = { args = 'text', run = function(ctx, text) ctx.db.count:add('x', 1) return text end } },
        queries = { value = { args = 'name', run = function(ctx, name) return ctx.db.count:get(name) or 0 end } } }]] }
    local w = W.formed { election_ms = 300, heartbeat_ms = 60, bundles = echo }
    local old = w:leader()
    local at = (old + 1) % 3
    w:equal()
    w.C.replica_world_room(w.world, old, at, 1000)
    local asked = w:ask(at, { timeout = 20000 }, 'counter.echo', ('x'):rep(2000))
    w:run(50)
    w.C.replica_world_stop(w.world, old)
    until_down(w, old)
    assert.equal('LOST', w:wait(asked, 5000).code)
    assert.equal(1, w:query(at, 'counter.value', 'x').value)
  end)

  it('is answered when it was in progress', function()
    for seed = 1, 5 do
      local w, asked = W.formed { seed = seed, election_ms = 300, heartbeat_ms = 60 }, {}
      local old = w:leader()
      w:equal()
      for i = 1, 30 do
        asked[i] = w:ask((old + i) % 3, { timeout = 20000 }, 'counter.add', 'x')
        if i % 3 == 0 then w:run(1) end
      end
      w.C.replica_world_stop(w.world, old)
      for i = 1, 30 do
        local reply = w:wait(asked[i], 5000)
        assert.is_true(reply.ok or reply.code == 'NO_LEADER' and reply.definite, reply.message)
      end
      until_down(w, old)
    end
  end)
end)

describe('a leader that is removed', function()
  it('answers all that it was asked, also in the moment of its removal', function()
    for seed = 1, 30 do
      local w, asked = W.formed { seed = seed, election_ms = 300, heartbeat_ms = 60, gathers = true }, {}
      local old = w:leader()
      w:equal()
      w:ask(old, {}, 'tidelock.members_change', { { op = 'remove', id = old + 1 } }, { map = true })
      for i = 1, 100 do
        asked[i] = w:ask(old, { timeout = 20000 }, 'counter.add', 'x')
        w:run(i % 2)
      end
      w:until_true('it ends', function() return not w:status(old).up end, 2000)
      for _, one in ipairs(asked) do
        local reply = w:reply(one)
        assert.is_true(reply.ok or reply.definite or reply.died and reply.replies == 0, reply.message)
      end
    end
  end)
end)
