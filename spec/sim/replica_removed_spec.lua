-- Members that are removed while they hear nothing, and go on later (replica/members/members.c): they end, and nobody else does.
local W = require 'spec.support.replicas'

-- Grows a cluster of three voters by a learner, node 3.
local function with_learner(w)
  w:change(w:leader(), { { op = 'add', id = 4, address = 'h:7303' } })
  w:until_true('it is let in', function() return w:status(3).up or w:join(3, w:leader()).ok end)
  w:until_members(w:leader(), { 'voter', 'voter', 'voter', 'learner' })
  w:equal()
end

local function add(w, count)
  for _ = 1, count do assert.is_true(w:call(w:leader(), 'counter.add', 'a').ok) end
end

-- Freezes a node; the others write, take it out of the cluster, and write.
local function remove_frozen(w, node, before, after)
  w.C.replica_world_pause(w.world, node, 1000000)
  w:until_true('another leads', function() return w:leader() ~= node end)
  add(w, before)
  local count = #w:members(w:leader()).members
  assert.truthy(w:change(w:leader(), { { op = 'remove', id = node + 1 } }).ok)
  w:until_true('it is removed', function()
    local all = w:members(w:leader())
    return #all.members == count - 1 and not all.joint and not all.decision
  end)
  add(w, after)
  w:run(1000)
  w.C.replica_world_resume(w.world, node)
end

local function ends(w, node, within)
  w:until_true('it ends', function() return not w:status(node).up end, within or 1500)
  assert.equal(78, w:status(node).fatal_code)
  assert.truthy(w:fatal(node):find('removed', 1, true), w:fatal(node))
  for other = 0, w.nodes - 1 do assert.equal(other ~= node, w:status(other).up, w:fatal(other)) end
end

describe('a member that is removed while it is frozen', function()
  for _, writes in ipairs { { 0, 0 }, { 0, 200 }, { 200, 0 }, { 200, 200 } } do
    local when = ('%d writes before that and %d after'):format(writes[1], writes[2])

    it('ends soon after it goes on: who led, ' .. when, function()
      local w = W.formed()
      local old = w:leader()
      remove_frozen(w, old, writes[1], writes[2])
      ends(w, old)
    end)

    it('ends soon after it goes on: a learner, ' .. when, function()
      local w = W.formed { nodes = 4, founders = 3 }
      with_learner(w)
      remove_frozen(w, 3, writes[1], writes[2])
      ends(w, 3)
    end)
  end
end)

describe('a member that is asked to remove itself', function()
  -- The leader's words come late, and another member is the first to say that it was removed.
  it('hears that this is done, though others tell it first that it is no member', function()
    local w = W.formed()
    local leader = w:leader()
    local leaves = (leader + 1) % 3
    w:equal()
    w:run(200)
    local change = w:ask(leaves, {}, 'tidelock.members_change', { { op = 'remove', id = leaves + 1 } }, { map = true })
    local last = w:status(leader).last
    while w:status(leader).last == last do w:run(1) end -- the leader has it
    w.C.replica_world_stall(w.world, leader, leaves, true)
    w:until_true('it hears that it was removed', function() return w:status(leaves).stopping or w:reply(change).replies > 0 end)
    w.C.replica_world_stall(w.world, leader, leaves, false)
    local answer = w:wait(change)
    assert.is_true(answer.ok, answer.message)
    ends(w, leaves)
  end)
end)

describe('a leader whose log has its own removal', function()
  -- It leads until that entry is committed. Nobody would tell it what became of a later one.
  it('appends no command, and says that it did nothing', function()
    local w = W.formed()
    local old = w:leader()
    w:equal()
    local removal = w:status(old).last + 4 -- an observation, the request, the joint configuration, the new one
    w:ask(old, {}, 'tidelock.members_change', { { op = 'remove', id = old + 1 } }, { map = true })
    for _ = 1, 1000 do
      if w:status(old).last >= removal then break end
      w:run(1)
    end
    assert.is_true(w:status(old).commit < removal)
    local command = w:ask(old, { forward = false }, 'counter.add', 'a')
    w:run(1) -- less than the way to a follower and back
    assert.same({ W.LEADER, tonumber(removal) }, { w:status(old).role, tonumber(w:status(old).last) })
    local reply = w:wait(command)
    assert.same({ false, true }, { reply.ok, reply.definite })
    w:until_members((old + 1) % 3, { [(old + 1) % 3 + 1] = 'voter', [(old + 2) % 3 + 1] = 'voter' })
    assert.equal(1, w:call(w:leader(), 'counter.add', 'a').value)
  end)
end)

describe('a member whose log says that it was removed', function()
  it('ends by itself, when nobody can tell it any more', function()
    local w = W.formed()
    local leader = w:leader()
    local leaves = (leader + 1) % 3
    w:equal()
    local removal = w:status(leader).last + 4 -- an observation, the request, the joint configuration, the new one
    w:ask(leader, {}, 'tidelock.members_change', { { op = 'remove', id = leaves + 1 } }, { map = true })
    for _ = 1, 1000 do
      if w:status(leaves).commit >= removal then break end
      w:run(1)
    end
    assert.is_true(w:status(leaves).up)
    w:isolate(leaves)
    ends(w, leaves, 3000)
  end)
end)

describe('a node whose log never had it as a member', function()
  -- It was let in and removed while it heard nobody, and the leader's snapshot is from after that. So it believes others only when it has
  -- heard no leader for ten election time-outs.
  it('ends when it is told that it was removed', function()
    local w = W.formed { nodes = 4, founders = 3, election_ms = 1000, heartbeat_ms = 50, snapshots = { entries = 10, keep = 0 } }
    local leader = w:leader()
    assert.truthy(w:change(leader, { { op = 'add', id = 4, address = 'h:7303' } }).ok)
    w:isolate(3)
    assert.is_true(w:join(3, leader).ok)
    w:until_members(leader, { 'voter', 'voter', 'voter', 'learner' })
    assert.truthy(w:change(leader, { { op = 'remove', id = 4 } }).ok)
    w:until_members(leader, { 'voter', 'voter', 'voter' })
    add(w, 30)
    w:isolate(3, false)
    w:until_true('it has the snapshot', function() return w:status(3).received == 1 end, 1000)
    ends(w, 3, 15000)
  end)
end)

describe('a learner that hears no leader', function()
  it('asks whether it is a member, and stays one', function()
    local w = W.formed { nodes = 4, founders = 3 }
    with_learner(w)
    w:cut(w:leader(), 3)
    w:run(3000)
    w:cut(w:leader(), 3, false)
    add(w, 1)
    w:equal()
    assert.is_true(w:status(3).up, w:fatal(3))
  end)
end)

describe('a node that was removed and let in again', function()
  -- Its log ends with its removal, and the leader may need longer than an election time-out to reach it.
  it('is not ended by its own log', function()
    local w = W.formed { nodes = 4, founders = 3 }
    with_learner(w)
    for _, gone in ipairs { 3, (w:leader() + 1) % 3 } do -- one that joined, and a founder
      local leader, id, address = w:leader(), gone + 1, 'h:730' .. gone
      assert.truthy(w:change(leader, { { op = 'remove', id = id } }).ok)
      w:until_true('it was told', function() return not w:status(gone).up end)
      assert.truthy(w:change(leader, { { op = 'add', id = id, address = address } }).ok)
      local incarnation = tonumber(w.C.replica_world_joiner(w.world, gone, 0))
      assert.truthy(w:call(leader, 'tidelock.join', { id = id, incarnation = incarnation, address = address }).ok)
      for i = 0, 3 do if i ~= gone then w:cut(i, gone) w:cut(gone, i) end end
      w:start(gone)
      w:run(1000)
      assert.is_true(w:status(gone).up, w:fatal(gone))
      for i = 0, 3 do if i ~= gone then w:cut(i, gone, false) w:cut(gone, i, false) end end
      w:equal()
    end
  end)

  -- That hears the leader, but has no room for entries: what it knows committed is old, and it is told so.
  it('is not ended by a member whose disk is full', function()
    local w = W.formed { nodes = 4, founders = 3 }
    with_learner(w)
    local leader = w:leader()
    local lags = (leader + 1) % 3
    w:crash(3)
    assert.truthy(w:change(leader, { { op = 'remove', id = 4 } }).ok)
    w:until_members(leader, { 'voter', 'voter', 'voter' })
    w:run(500)
    w.C.sim_disk_set_size(w.C.replica_world_disk(w.world, lags), 1)
    w:run(1500)
    assert.truthy(w:change(leader, { { op = 'add', id = 4, address = 'h:7303' } }).ok)
    local incarnation = tonumber(w.C.replica_world_joiner(w.world, 3, 0))
    assert.truthy(w:call(leader, 'tidelock.join', { id = 4, incarnation = incarnation, address = 'h:7303' }).ok)
    w:until_members(leader, { 'voter', 'voter', 'voter', 'learner' })
    w:start(3)
    w:run(1000)
    assert.is_true(w:status(lags).commit < w:status(leader).commit)
    assert.is_true(w:status(3).up, w:fatal(3))
  end)

  -- A node without a vote goes on naming the leader that it heard last.
  it('is not ended by a learner that hears no leader', function()
    local w = W.formed { nodes = 5, founders = 3 }
    with_learner(w)
    local leader = w:leader()
    local function let_in()
      assert.truthy(w:change(leader, { { op = 'add', id = 5, address = 'h:7304' } }).ok)
      local incarnation = tonumber(w.C.replica_world_joiner(w.world, 4, 0))
      assert.truthy(w:call(leader, 'tidelock.join', { id = 5, incarnation = incarnation, address = 'h:7304' }).ok)
      w:until_members(leader, { 'voter', 'voter', 'voter', 'learner', 'learner' })
      w.C.replica_world_joiner(w.world, 4, w:status(leader).cluster_id)
    end
    let_in()
    w:start(4)
    w:equal()
    w:crash(4)
    assert.truthy(w:change(leader, { { op = 'remove', id = 5 } }).ok)
    w:until_members(leader, { 'voter', 'voter', 'voter', 'learner' })
    w:run(500)
    w:cut(leader, 3)
    w:run(500)
    let_in()
    w:start(4)
    w:run(1000)
    assert.is_true(w:status(4).up, w:fatal(4))
  end)
end)

describe('a node that is removed while it fetches a snapshot', function()
  it('gets no more of it, and the leader sleeps between requests', function()
    local w = W.formed { nodes = 4, founders = 3, snapshots = { keep = 0, chunk_bytes = 4096, rate = 10000 } }
    local leader = w:leader()
    for i = 1, 30 do assert.is_true(w:call(leader, 'counter.add', ('k'):rep(900) .. i).ok) end
    assert.is_true(w:snapshot(leader).ok)
    assert.truthy(w:change(leader, { { op = 'add', id = 4, address = 'h:7303' } }).ok)
    assert.is_true(w:join(3, leader).ok)
    w:until_true('a part of it came', function() return w:status(3).fetched > 8000 end)
    w.C.replica_world_pause(w.world, 3, 1000000)
    assert.truthy(w:change(leader, { { op = 'remove', id = 4 } }).ok)
    w:until_members(leader, { 'voter', 'voter', 'voter' })
    w:run(5000)
  end)
end)
