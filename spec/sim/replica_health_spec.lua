-- Who is down, as the node itself, the leader and a policy see it (replica/shared/health.c).
local W = require 'spec.support.replicas'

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
  -- Three voters and a spare. Returns the world, its leader, and a voter that follows.
  local function with_spare()
    local bundles = W.governed 'autopilot { target = 3, steady = 400, dead = 6000 }'
    local w = W.formed { nodes = 4, founders = 3, election_ms = 1000, heartbeat_ms = 100, bundles = bundles }
    local leader = w:leader()
    assert.is_true(w:change(leader, { { op = 'add', id = 4, address = 'h:7303' } }).ok)
    assert.is_true(w:join(3, leader).ok)
    w:until_members(leader, { 'voter', 'voter', 'voter', 'learner' })
    w:run(2000)
    return w, leader, (leader + 1) % 3
  end

  local function until_replaced(w, leader, ill)
    local roles = { 'voter', 'voter', 'voter', 'voter' }
    roles[ill + 1] = nil
    w:until_members(leader, roles, 120000)
  end

  -- All disks stall for `ms`, and that of `last` for two seconds more. Returns when the others are back.
  local function stall_disks(w, ms, last)
    for node = 0, 3 do w.C.replica_world_hang(w.world, node, node == last and ms + 2000 or ms) end
    w:ask(w:leader(), {}, 'counter.add', 'x')
    w:run(ms)
  end

  local function assert_same_voters(w)
    w:run(10000)
    w:until_members(w:leader(), { 'voter', 'voter', 'voter', 'learner' }, 100)
  end

  it('replaces a voter whose disk hangs', function()
    local w, leader, ill = with_spare()
    w.C.replica_world_hang(w.world, ill, FOREVER)
    assert.is_true(w:call(leader, 'counter.add', 'x').ok)
    until_replaced(w, leader, ill)
  end)

  for _, ms in ipairs { 9000, 20000, 60000 } do
    for _, last in ipairs { 'leader', 'follower' } do
      it(("keeps all voters if all disks stall for %d ms, and the %s's returns last"):format(ms, last), function()
        local w, leader, follower = with_spare()
        stall_disks(w, ms, last == 'leader' and leader or follower)
        assert_same_voters(w)
      end)
    end
  end

  it('does not count a stall against a voter that was silent before it', function()
    local w, _, ill = with_spare()
    w:crash(ill)
    w:run(1500)
    stall_disks(w, 20000)
    w:run(500)
    w:start(ill)
    assert_same_voters(w)
  end)

  it('replaces a dead voter after a stall', function()
    local w, leader, ill = with_spare()
    w:crash(ill)
    stall_disks(w, 20000)
    until_replaced(w, leader, ill)
  end)

  it('sees the silence of a dead voter grow although every write takes longer than an election timeout', function()
    local w, leader, ill = with_spare()
    for node = 0, 3 do w.C.replica_world_throttle(w.world, node, 1200) end
    w:crash(ill)
    for _ = 1, 60 do
      w:ask(leader, {}, 'counter.add', 'x')
      w:run(500)
    end
    local silent_ms = w:members(leader).members[ill + 1].silent_ms
    assert.is_true(silent_ms > 20000, silent_ms .. ' ms')
  end)
end)
