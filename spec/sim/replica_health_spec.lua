-- Who is down, as the node itself, the leader and a policy see it (replica/shared/health.c).
local W = require 'spec.support.replicas'
local machine = require 'spec.support.machine'

local FOREVER = 1e9

local function formed() return W.formed { election_ms = 1000, heartbeat_ms = 100 } end

local function down_ms(w, node) return w:report(w:leader()).members[node + 1].down_ms end

describe('a member', function()
  it('is down once a write has been pending for ten election timeouts, and up when it ends', function()
    local w = formed()
    local leader = w:leader()
    local ill = (leader + 1) % 3
    w.C.replica_world_hang(w.world, ill, 15000)
    assert.is_true(w:call(leader, 'counter.add', 'x').ok)
    w:run(9000)
    assert.same({ '', 0 }, { w:report(ill).down_for, down_ms(w, ill) })
    w:run(2000)
    assert.same({ 'disk', true }, { w:report(ill).down_for, down_ms(w, ill) > 0 })
    assert.equal(1, w:wait(w:ask(ill, { query = true, timeout = 100 }, 'counter.value', 'x')).value) -- it does not wait for its disk
    w:run(5000)
    assert.same({ '', 0 }, { w:report(ill).down_for, down_ms(w, ill) })
  end)

  for what, ask in pairs {
    snapshot = function(w, node) return w.C.replica_world_snapshot(w.world, node, 600000), 'BUSY' end,
    rebuild = function(w, node) return w.C.replica_world_rebuild(w.world, node, 600000), 'LOST' end,
    read = function(w, node) return w:ask(node, { query = true, forward = false, timeout = 600000 }, 'counter.value', 'x'), 'BUSY' end,
  } do
    it(('fails a %s as soon as its disk makes it down, also one that came earlier'):format(what), function()
      local w = formed()
      local leader = w:leader()
      local ill = (leader + 1) % 3
      local function fails(number, code)
        local reply = w:wait(number, 100)
        assert.equal(code, reply.code)
        assert.matches('the disk of this node hangs', reply.message)
      end
      w.C.replica_world_hang(w.world, ill, FOREVER)
      for _ = 1, 200 do assert.is_true(w:call(leader, 'counter.add', 'x').ok) end
      local early, code = ask(w, ill)
      w:run(1000)
      assert.same({ '', true }, { w:report(ill).down_for, w:report(ill).pending_write_ms >= 1000 })
      w:until_true('it is down', function() return w:report(ill).down_for == 'disk' end, 11000)
      fails(early, code)
      fails(ask(w, ill))
    end)
  end

  for _, way in ipairs { 'to', 'from' } do
    it(('stays down while no messages pass %s it'):format(way), function()
      local w = formed()
      local ill = (w:leader() + 1) % 3
      w.C.replica_world_reject(w.world, true)
      for node = 0, 2 do w.C.replica_world_cut(w.world, way == 'to' and node or ill, way == 'to' and ill or node, true) end
      w:run(10000)
      for _ = 1, 50 do
        assert.same({ 'leader', true }, { w:report(ill).down_for, down_ms(w, ill) > 8000 })
        w:run(100)
      end
    end)
  end

  it('is down within an election timeout if it hears the leader, but cannot connect to it', function()
    local w = formed()
    local leader = w:leader()
    local ill = (leader + 1) % 3
    w.C.replica_world_reject(w.world, true)
    w.C.replica_world_cut(w.world, ill, leader, true)
    w:until_true('its link is gone', function() return not w:report(ill).members[leader + 1].linked end, 10000)
    assert.equal('', w:report(ill).down_for)
    w:run(1000)
    assert.same({ 'leader', leader + 1 }, { w:report(ill).down_for, w:report(ill).leader })
    w.C.replica_world_cut(w.world, ill, leader, false)
    w:until_true('it is up', function() return w:report(ill).down_for == '' end, 5000)
  end)

  it('is not down during an election', function()
    local w = formed()
    local old = w:leader()
    w.C.replica_world_pause(w.world, old, FOREVER)
    for _ = 1, 100 do
      w:run(100)
      for i = 1, 2 do assert.equal('', w:report((old + i) % 3).down_for) end
    end
    assert.not_equal(old, w:leader())
  end)
end)

describe('autopilot', function()
  it('replaces a voter whose disk hangs', function()
    local library = assert(assert(io.open 'lua/tidelock/policy.lua'):read '*a')
    local text = "return require 'tidelock.policy'.autopilot { target = 3, steady = 400, dead = 1500 }"
    local policy = machine.pack { 1, 'policy', '', 'policy', { { 'policy', text }, { 'tidelock.policy', library } } }
    local w = W.formed { nodes = 4, founders = 3, bundles = machine.pack { machine.bundles { counter = W.counter }[1], policy } }
    local leader = w:leader()
    local ill, roles = (leader + 1) % 3, { 'voter', 'voter', 'voter', 'learner' }
    assert.is_true(w:change(leader, { { op = 'add', id = 4, address = 'h:7303' } }).ok)
    assert.is_true(w:join(3, leader).ok)
    w:until_members(leader, roles)
    w.C.replica_world_hang(w.world, ill, FOREVER)
    assert.is_true(w:call(leader, 'counter.add', 'x').ok)
    roles[ill + 1], roles[4] = nil, 'voter'
    w:until_members(leader, roles)
  end)
end)
