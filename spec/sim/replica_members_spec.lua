-- Nodes that join and leave, on whole nodes (replica/members/members.c, membership_change.c, observations.c).
-- spec/scenario/README.md explains the bug numbers.
local core = require 'spec.support.core'
local W = require 'spec.support.replicas'
local membership = require 'spec.support.membership'

local function value(w, node, key) return w:query(node, 'counter.value', key).value end

local function grown(nodes, options)
  local how = { nodes = nodes, founders = 1 }
  for k, v in pairs(options or {}) do how[k] = v end
  local w = W.formed(how)
  for node = 1, nodes - 1 do
    w:change(0, { { op = 'add', id = node + 1, address = 'h:730' .. node } })
    w:until_true('node ' .. node .. ' is let in', function() return w:status(node).up or w:join(node, 0).ok end)
    w:until_true('it is a learner', function()
      local all = w:members(0)
      return all and #all.members == node + 1 and not all.decision
    end)
  end
  w:until_true('all caught up', function()
    for _, m in ipairs(w:members(0).members) do if not m.caught_up then return false end end
    return true
  end)
  return w
end

-- Those of 2..nodes vote, by one change.
local function all_vote(w, nodes)
  local changes, roles = {}, { 'voter' }
  for id = 2, nodes do changes[#changes + 1], roles[id] = { op = 'promote', id = id }, 'voter' end
  for id = nodes + 1, w.nodes do roles[id] = 'learner' end
  assert.truthy(w:change(0, changes).value.decision)
  return w:until_members(0, roles)
end

local function not_led_by(w, old)
  w:until_true('another leads', function() return w:leader() ~= W.NOBODY and w:leader() ~= old end)
  return w:leader()
end

-- Cuts one of the first three nodes from the other two alone.
local function apart(w, node, on)
  for i = 0, 2 do
    if i ~= node then
      w:cut(i, node, on)
      w:cut(node, i, on)
    end
  end
end

describe('a cluster of one', function()
  it('lets in whom an operator invited, as a learner, and makes a voter of it', function()
    local w = W.formed { nodes = 3, founders = 1 }
    assert.equal(1, w:call(0, 'counter.add', 'a').value)
    local denied = w:join(1, 0)
    assert.equal('DENIED', denied.code)
    assert.truthy(denied.message:find('tidelock members add 2=h:7301', 1, true))
    assert.same({ invited = 2 }, w:change(0, { { op = 'add', id = 2, address = 'h:7301' } }).value)
    assert.truthy(w:join(1, 0).value.decision)
    w:until_members(0, { 'voter', 'learner' })
    w:until_true('it caught up', function() return w:members(0).members[2].caught_up end)
    assert.truthy(w:change(0, { { op = 'promote', id = 2 } }).value.decision)
    w:until_members(0, { 'voter', 'voter' })
    assert.equal(2, w:call(1, 'counter.add', 'a').value)
    w:equal()
    local lines = w:history(1)
    assert.same({ true, true }, { lines[1].done, lines[2].done })
    assert.same({ 'join', 'operator' }, { lines[1].by, lines[2].by })
  end)

  -- As async-raft documents it: one node, four more, all of them voters in one change, and then the first one is gone.
  it('grows to five in one change; what it acknowledges afterwards, cut off, is nothing (defect S2)', function()
    local w = grown(5)
    all_vote(w, 5)
    for i = 1, 10 do assert.equal(i, w:call(i % 5, 'counter.add', 'a').value) end
    local old = w:leader()
    w:isolate(old)
    w:run(50) -- until its links are closed
    local lost = w:ask(old, { timeout = 300, forward = false }, 'counter.add', 'a')
    local new = not_led_by(w, old)
    assert.equal(11, w:call(new, 'counter.add', 'a').value)
    assert.is_false(w:wait(lost).ok)
    w:isolate(old, false)
    w:equal()
    assert.equal(11, value(w, old, 'a'))
  end)
end)

describe('a member that is removed', function()
  it('stepdown: ends and says so; a leader leads to the end and hands over (bugs 60, 61)', function()
    local w = grown(3)
    all_vote(w, 3)
    local leader = w:leader()
    assert.truthy(w:change(leader, { { op = 'remove', id = leader + 1 } }).value.decision)
    w:until_true('it ended', function() return not w:status(leader).up end)
    assert.truthy(w:fatal(leader):find('this node was removed from the cluster by the configuration at entry', 1, true))
    local new = not_led_by(w, leader)
    assert.equal(1, w:call(new, 'counter.add', 'a').value)
    assert.equal(2, #w:members(new).members)
  end)

  it('and was down is told when it comes back, and ends (bug 66)', function()
    local w = grown(3)
    all_vote(w, 3)
    local gone = (w:leader() + 1) % 3
    w:crash(gone)
    assert.truthy(w:change(w:leader(), { { op = 'remove', id = gone + 1 } }).value.decision)
    w:until_true('it is removed', function() return #w:members(w:leader()).members == 2 end)
    local term = tonumber(w:status(w:leader()).term)
    w:start(gone)
    w:until_true('it was told', function() return not w:status(gone).up end)
    assert.truthy(w:fatal(gone):find('^this node was removed from the cluster by the configuration at entry %d+; to have it back, '),
      w:fatal(gone))
    assert.equal(term, tonumber(w:status(w:leader()).term)) -- and disturbed nobody
  end)
end)

describe('a node that was removed and let in again', function()
  -- A member that lagged behind its return told it that it was removed, and it ended (seed 4327 with churn).
  it('is not ended by a member that has yet to hear of that', function()
    local w = grown(4)
    all_vote(w, 3)
    local leader = w:leader()
    w:crash(3)
    assert.truthy(w:change(leader, { { op = 'remove', id = 4 } }).ok)
    w:until_true('removed', function() return #w:members(leader).members == 3 end)
    local lags = (leader + 1) % 3
    w:run(500)
    apart(w, lags)
    w:run(1000)
    assert.truthy(w:change(leader, { { op = 'add', id = 4, address = 'h:7303' } }).ok)
    local incarnation = tonumber(w.C.replica_world_joiner(w.world, 3, 0))
    assert.truthy(w:call(leader, 'tidelock.join', { id = 4, incarnation = incarnation, address = 'h:7303' }).ok)
    w:run(300)
    w:start(3)
    w:run(1000)
    assert.is_true(w:status(3).up, w:fatal(3))
    apart(w, lags, false)
    w:equal()
  end)
end)

describe('a directory', function()
  it('that is lost is another node: its id is refused, and the new one takes its place (bugs 66, 67)', function()
    local w = grown(4)
    all_vote(w, 3)
    local lost = (w:leader() + 1) % 3
    w:anew(lost, lost + 1)
    local refused = w:join(lost, w:leader())
    assert.equal('EXISTS', refused.code)
    assert.truthy(refused.message:find(('tidelock members replace %d NEW=h:730%d'):format(lost + 1, lost), 1, true), refused.message)
    w:anew(lost, 9)
    local replaced = w:change(w:leader(), { { op = 'replace', id = lost + 1, with = 9, address = 'h:730' .. lost } })
    assert.same({ invited = 9 }, replaced.value or replaced)
    w:until_true('it is let in', function() return w:status(lost).up or w:join(lost, w:leader()).ok end)
    local wanted = { 'voter', 'voter', 'voter', 'learner' }
    wanted[lost + 1], wanted[9] = nil, 'voter'
    w:until_members(w:leader(), wanted)
    assert.equal(1, w:call(lost, 'counter.add', 'a').value)
  end)

  it('that joined and lost its log does not begin anew: what it acknowledged would be gone', function()
    local w = grown(3)
    all_vote(w, 3)
    w:crash(2)
    local identity, disk = core.ffi.new('struct identity[1]'), w.C.replica_world_disk(w.world, 2)
    assert.equal(0, tonumber(w.C.identity_load(disk, identity, core.buffer())))
    w.C.replica_world_wipe(w.world, 2)
    assert.equal(0, tonumber(w.C.identity_save(disk, identity)))
    w:start(2)
    w:run(10)
    assert.is_false(w:status(2).up)
    assert.truthy(w:fatal(2):find('its log is gone', 1, true), w:fatal(2))
  end)

  -- Of a node that was let in again within an election time-out its leader knew what the lost directory had held, and sent it nothing.
  it('that is lost, under the same id at once, is filled from the beginning', function()
    local w = W.formed { nodes = 4, founders = 3, election_ms = 300, heartbeat_ms = 30 }
    local leader = w:leader()
    for _ = 1, 20 do w:call(leader, 'counter.add', 'a') end
    local gone = (leader + 1) % 3
    w:crash(gone)
    assert.truthy(w:change(leader, { { op = 'remove', id = gone + 1 } }, { force = true }).ok)
    w:until_true('removed', function()
      local all = w:members(leader)
      return #all.members == 2 and not all.joint and not all.decision
    end)
    w:anew(gone, gone + 1)
    w:change(leader, { { op = 'add', id = gone + 1, address = 'h:730' .. gone } })
    assert.truthy(w:join(gone, leader).ok)
    w:until_true('it has the log', function() return w:status(gone).applied >= 20 end, 3000)
  end)

  it('that was not let in yet does not start; asked again, it is the same node', function()
    local w = W.formed { nodes = 2, founders = 1 }
    local first = w.C.replica_world_joiner(w.world, 1, 0)
    assert.is_false(w:start(1))
    assert.equal(first, w.C.replica_world_joiner(w.world, 1, 0))
  end)
end)

-- A copy of a member's directory, as another node of the world, which has its id.
local function copied(w, from, to)
  w.C.replica_world_flags(w.world, to, from + 1, '', core.slice(w.packed))
  w.C.replica_world_copy_disk(w.world, from, to)
  w.ids = { [to] = from + 1 }
end

-- Returns the starts of a directory, as a node that joins says them: the time and the number of each.
local function lives(w, node)
  local identity, list = core.ffi.new('struct identity[1]'), {}
  assert(tonumber(w.C.identity_load(w.C.replica_world_disk(w.world, node), identity, core.buffer())) == 0)
  for i = 0, tonumber(identity[0].lives.count) - 1 do
    local life = identity[0].lives.list[i]
    list[#list + 1], list[#list + 2] = tonumber(life.began), tonumber(life.number)
  end
  return list
end

describe('a copy of a member\'s directory', function()
  local only_one = 'only one may run: stop that one, or set this directory aside'

  it('that is started beside the original ends, whichever came first (15 worlds)', function()
    for seed = 1, 5 do
      for _, order in ipairs { { 1, 3, seed }, { 3, 1, seed }, { 1, 3, 700 } } do
        local w = W.formed { seed = seed, nodes = 4, founders = 3 }
        w:crash(1)
        copied(w, 1, 3)
        w:start(order[1])
        w:run(order[3])
        w:start(order[2])
        w:until_true('the copy ends', function() return not w:status(3).up end, 3000)
        assert.equal(78, w:status(3).fatal_code)
        assert.truthy(w:fatal(3):find(only_one, 1, true) or w:fatal(3):find('older copy', 1, true), w:fatal(3))
        w:run(1000)
        for i = 0, 2 do assert.is_true(w:status(i).up, w:fatal(i)) end
      end
    end
  end)

  it('does not take the place of one that was started again, though that is silent', function()
    local w = W.formed { nodes = 4, founders = 3 }
    local leader = w:leader()
    local node = (leader + 1) % 3
    w:crash(node)
    copied(w, node, 3)
    local before = lives(w, 3)
    w:start(node)
    w:run(10)
    local refused = w:join(3, leader)
    assert.equal('BUSY', refused.code, refused.message)
    assert.truthy(refused.message:find(('node %d still runs at h:730%d'):format(node + 1, node), 1, true))
    w:run(500)
    w:crash(node)
    w:run(2000)
    local last = w:status(leader).last
    refused = w:join(3, leader, { lives = before })
    assert.equal('EXISTS', refused.code, refused.message)
    assert.truthy(refused.message:find('this one is older, or a copy, and must not run', 1, true), refused.message)
    assert.equal(last, w:status(leader).last) -- no refusal is an entry
  end)

  it('that was let in while nobody else ran is the member: the original ends', function()
    local w = W.formed { nodes = 4, founders = 3 }
    local leader = w:leader()
    local node = (leader + 1) % 3
    w:crash(node)
    w:run(2000)
    copied(w, node, 3)
    local reply = w:join(3, leader, { lives = lives(w, 3) })
    assert.is_true(reply.ok, reply.message)
    w:run(500)
    w:start(node)
    w:until_true('the original ends', function() return not w:status(node).up end, 3000)
    assert.truthy(w:fatal(node):find(', at h:7303; ' .. only_one, 1, true) or w:fatal(node):find('older copy', 1, true), w:fatal(node))
    w:run(1000)
    assert.is_true(w:status(3).up, w:fatal(3))
    assert.equal(1, w:call(3, 'counter.add', 'a').value)
  end)
end)

describe('an older copy of a disk', function()
  -- It was copied while its node ran, so its list of starts is current. `later` acts before the copy is put back.
  local function put_back(later)
    local w = W.formed { election_ms = 1000, heartbeat_ms = 100 }
    local old = w:leader()
    local node = (old + 1) % 3
    local older = W.new { seed = 7 }
    w.C.sim_disk_copy(w.C.replica_world_disk(older.world, 0), w.C.replica_world_disk(w.world, node))
    for i = 1, 5 do assert.equal(i, w:call(old, 'counter.add', 'a').value) end
    later(w, old)
    w:run(500)
    w:crash(node)
    w.C.replica_world_damaged(w.world, node)
    w.C.sim_disk_copy(w.C.replica_world_disk(w.world, node), w.C.replica_world_disk(older.world, 0))
    w:start(node)
    w:run(100)
    return w, node
  end

  it('is refused if its term is older, because it has forgotten a vote', function()
    local w, node = put_back(function(w, old) assert.is_true(w:call(old, 'tidelock.transfer', (old + 2) % 3 + 1).ok) end)
    assert.is_false(w:status(node).up)
    assert.truthy(w:fatal(node):find('its data directory is an older copy; put the newer one back', 1, true), w:fatal(node))
  end)

  it('gets its entries again if only its log is shorter', function()
    local w, node = put_back(function() end)
    w:equal()
    assert.equal(5, w:wait(w:ask(node, { query = true, stale = true }, 'counter.value', 'a')).value)
  end)

  -- Two of five go on with entries that are never committed; then one of them hears of the next leader, and cuts them.
  it('is not seen by a leader that was deposed where a follower cut what nobody committed (5 seeds)', function()
    local cuts = 0
    for seed = 1, 5 do
      local w = W.formed { seed = seed, nodes = 5, election_ms = 1000, heartbeat_ms = 100 }
      local old = w:leader()
      local mate = (old + 1) % 5
      w:run(500)
      for i = 0, 4 do
        if i ~= old and i ~= mate then
          for _, node in ipairs { old, mate } do
            w:cut(i, node)
            w:cut(node, i)
          end
        end
      end
      w:run(20)
      for i = 1, 20 do w:ask(old, {}, 'counter.add', 'k' .. i) end
      w:run(50)
      local had = w:status(mate).last
      for _ = 1, 2500 do
        w:run(1)
        local new = w:leader()
        if new ~= old and new ~= mate and new ~= W.NOBODY then
          w:cut(new, mate, false)
          w:cut(mate, new, false)
        end
        if w:status(mate).last < had or w:status(old).role ~= W.LEADER then break end
      end
      if w:status(mate).last < had and w:status(old).role == W.LEADER then
        cuts = cuts + 1
        w.C.replica_world_break(w.world, mate, old)
        w:run(1000)
        assert.is_true(w:status(mate).up, w:fatal(mate))
      end
    end
    assert.is_true(cuts > 0)
  end)
end)

describe('a node that has a snapshot of what was committed', function()
  -- While all are down, an older copy of a disk is put back; with a node that had been down for longer it is a majority. The time before that
  -- is another world, for none of its promises holds any more.
  it('ends where the others go on without that, and says what to do', function()
    local how = { snapshots = { entries = 10, keep = 1000 } }
    local before, after = W.formed(how), W.new(how)
    local function keep(node)
      after.C.sim_disk_copy(W.C.replica_world_disk(after.world, node), W.C.replica_world_disk(before.world, node))
      W.C.replica_world_damaged(after.world, node)
    end
    before:run(500)
    before:crash(1)
    keep(1)
    before:start(1)
    before:ready()
    before:crash(2)
    keep(2)
    for i = 1, 30 do assert.equal(i, before:call(0, 'counter.add', 'a').value) end
    before:until_true('there is a snapshot', function() return before:status(0).snapshot > 20 end)
    before:crash(0)
    keep(0)
    W.C.replica_world_history_lost(after.world)
    after:start(1)
    after:start(2)
    after:ready()
    for i = 1, 50 do assert.equal(i, after:call(1, 'counter.add', 'a').value) end
    after:start(0)
    after:until_true('it ends', function() return not after:status(0).up end, 3000)
    assert.equal(78, after:status(0).fatal_code)
    assert.truthy(after:fatal(0):find("is in this node's log: a log's end was erased or truncated, or an older copy", 1, true),
      after:fatal(0))
    assert.equal(51, after:call(2, 'counter.add', 'a').value)
  end)
end)

describe('a stray directory that speaks for a newer configuration', function()
  -- As a leader that was deposed let it in, under the id of a member: nobody committed that.
  it('does not take the place of the member', function()
    for at = 0, 2 do
      local w = W.formed()
      local leader = w:leader()
      local node = (leader + 1) % 3
      local third = 3 - leader - node
      local to = at == 0 and leader or third
      if at == 2 then
        w:crash(node)
        w:run(50)
      end
      w:say(to, '\193' .. W.frame(function(message)
        local hello = message.hello
        message.type = W.C.MESSAGE_HELLO
        hello.protocol_min, hello.protocol_max, hello.cluster_id, hello.formation = 1, 1, w:status(to).cluster_id, 2
        hello.from, hello.to, hello.incarnation, hello.configuration = node + 1, to + 1, 777, 999
        hello.address = core.slice('h:7309')
      end))
      w:run(50)
      if at == 2 then w:start(node) end
      w:run(500)
      w:crash(at == 0 and third or leader) -- now `to` and the member are needed
      w:until_true('writes are taken', function() return w:call(to, 'counter.add', 'a').ok end, 3000)
    end
  end)
end)

describe('a learner', function()
  it('non_voter_restart: goes on from where it was when it starts again, and is no voter', function()
    local w = grown(3)
    w:call(0, 'counter.add', 'a')
    w:crash(2)
    for _ = 1, 20 do w:call(0, 'counter.add', 'a') end
    w:start(2)
    w:equal()
    assert.equal(21, value(w, 2, 'a'))
    w:crash(1)
    w:crash(2)
    assert.equal(22, w:call(0, 'counter.add', 'a').value) -- one vote is a majority
    w:start(1)
    w:crash(0)
    w:run(3000)
    assert.equal(W.NOBODY, w:leader())
    w:start(0)
    w:start(2)
    w:equal()
  end)

  it('that is silent is said to be, for as long as it is', function()
    local w = grown(3)
    assert.equal(0, w:members(0).members[3].silent_ms)
    w:crash(2)
    w:run(2000)
    local silent = w:members(0).members[3].silent_ms
    assert.is_true(silent > 1500 and silent < 2500, silent)
    w:start(2)
    w:until_true('it is heard', function() return w:members(0).members[3].silent_ms == 0 end)
  end)

  it('that comes late takes a snapshot, and the members with it', function()
    local w = W.formed { nodes = 4, founders = 3, snapshots = { entries = 20, keep = 5 }, segment_bytes = 65536 }
    for i = 1, 120 do assert.equal(i, w:call(i % 3, 'counter.add', 'a').value) end
    w:until_true('the log begins after a snapshot', function() return w:status(w:leader()).base > 20 end)
    w:change(0, { { op = 'add', id = 4, address = 'h:7303' } })
    w:until_true('it is let in', function() return w:status(3).up or w:join(3, w:leader()).ok end)
    w:equal()
    assert.equal(120, value(w, 3, 'a'))
    assert.is_true(w:status(3).received > 0)
    assert.equal('learner', w:members(3).members[4].role)
  end)
end)

describe('a change', function()
  it('that a leader was lost over is carried out by the next one, once', function()
    local w = grown(5)
    all_vote(w, 3)
    local leader = w:leader()
    local asked = w:ask(leader, {}, 'tidelock.members_change', { { op = 'promote', id = 4 }, { op = 'promote', id = 5 } })
    w:until_true('decided', function() return w:reply(asked).replies > 0 or w:members(leader).decision end)
    w:crash(leader)
    not_led_by(w, leader)
    w:start(leader)
    w:until_members(w:leader(), { 'voter', 'voter', 'voter', 'voter', 'voter' })
    local count = 0
    for _, line in ipairs(w:history(w:leader())) do
      if line.changes[1][1] == 'promote' and line.changes[1][2] == 4 then count = count + 1 end
    end
    assert.equal(1, count)
  end)

  it('that cannot finish is given up, and the history says so', function()
    local w = grown(3)
    w:crash(1)
    w:crash(2)
    assert.truthy(w:change(0, { { op = 'promote', id = 2 }, { op = 'promote', id = 3 } }, { force = true }).value.decision)
    w:until_true('the old members are in force', function()
      local all = w:query(0, 'tidelock.members', {}).value
      return all and not all.joint and not all.decision and all.members[2].role == 'learner'
    end)
    assert.equal(1, w:call(0, 'counter.add', 'a').value)
    local lines = w:history(0)
    assert.truthy(tostring(lines[#lines].done):find('undone', 1, true), tostring(lines[#lines].done))
  end)

  -- They hear the leader and answer, so nobody is silent; but no entry can be committed.
  it('whose new voters answer but cannot write is given up, and the history says so', function()
    local w = grown(5)
    all_vote(w, 3)
    local change = w:ask(0, {}, 'tidelock.members_change', { { op = 'promote', id = 4 }, { op = 'promote', id = 5 }, { op = 'demote', id = 2 },
      { op = 'demote', id = 3 } })
    w:run(2)
    for node = 3, 4 do w.C.replica_world_hang(w.world, node, 600000) end
    assert.is_true(w:wait(change).ok)
    w:until_members(0, { 'voter', 'voter', 'voter', 'learner', 'learner' }, 4000)
    assert.is_true(w:call(0, 'counter.add', 'a').ok)
    local all = w:history(0)
    assert.truthy(all[#all].done:find('it was undone', 1, true), tostring(all[#all].done))
  end)

  it('is refused for another configuration than the one in force, of who lags, and of everybody (bug 111)', function()
    local w = grown(3)
    local id = w:members(0).configuration
    assert.equal('STALE_CONFIG', w:change(0, { { op = 'promote', id = 2 } }, { expected = id - 1 }).code)
    assert.equal('CONFLICT', w:change(0, { { op = 'remove', id = 1 } }).code)
    assert.equal('NOT_FOUND', w:change(0, { { op = 'remove', id = 7 } }).code)
    assert.equal('BAD_ARGS', w:change(0, { { op = 'marry', id = 7 } }).code)
    assert.equal('BAD_ARGS', w:call(0, 'tidelock.members_change', 7).code)
    w:isolate(2)
    w:run(1000)
    assert.equal('CONFLICT', w:change(0, { { op = 'promote', id = 3 } }).code)
  end)

  it('of an address is followed by whoever dials it', function()
    local w = grown(2)
    local reply = w:change(0, { { op = 'address', id = 2, address = 'h:7302' } })
    assert.truthy(reply.value.decision)
    w:until_true('it has that address', function() return w:members(0).members[2].address == 'h:7302' end)
    w:run(500)
    assert.truthy(w:change(0, { { op = 'address', id = 2, address = 'h:7301' } }).value.decision)
    w:call(0, 'counter.add', 'a')
    w:equal()
  end)
end)

describe('a policy', function()
  local function governed(text, nodes)
    local bundle = assert(membership.bundle(text))
    return W.formed { nodes = nodes or 3, founders = 3, bundles = W.pack { assert(W.bundle('counter', W.counter)), bundle } }
  end

  for what, text in pairs {
    ['has a bug'] = "return { name = 'p', version = 1, every = '200ms', review = function() local x = nil; return x.y end }",
    ['loops'] = "return { name = 'p', version = 1, every = '200ms', review = function() while true do end end }",
    ['asks to remove everyone'] = [[return { name = 'p', version = 1, every = '200ms', review = function(_, view)
      local list = { why = 'away with them' }
      for i, m in ipairs(view.members) do list[i] = { op = 'remove', id = m.id } end
      return list end }]],
  } do
    it('that ' .. what .. ' changes nothing, and the operator sees why', function()
      local w = governed(text)
      w:until_true('the alarm', function()
        local all = w:query(0, 'tidelock.members').value
        return all and all.alarm
      end)
      assert.equal(3, #w:members(1).members)
      assert.equal(1, w:call(2, 'counter.add', 'a').value)
      w:equal()
      local invited = w:change(0, { { op = 'demote', id = 3 } }) -- as under manual
      assert.truthy(invited.value.decision)
    end)
  end

  it('is asked as often as it wants, and its decision is carried out', function()
    local w = governed [[return { name = 'p', version = 1, every = '300ms', state = { seen = 'map' }, review = function(ctx)
      if ctx.db.seen:add('reviews', 1) == 4 then return { op = 'demote', id = 3, why = 'the fourth time' } end end }]]
    w:until_members(0, { 'voter', 'voter', 'learner' })
    local lines = w:history(1)
    assert.same({ 'policy', 'the fourth time', true }, { lines[#lines].by, lines[#lines].why, lines[#lines].done })
  end)

  -- It says of itself what it was started with, for it has yet to hear that it was removed.
  it('that admits anybody lets nobody in who was removed and does not know it', function()
    local w = governed "return { name = 'p', version = 1, review = function() end, admit = function() return true end }"
    local leader = w:leader()
    local gone = (leader + 1) % 3
    w:cut(leader, gone)
    assert.truthy(w:change(leader, { { op = 'remove', id = gone + 1 } }).ok)
    w:until_true('removed', function() return #w:members(leader).members == 2 end, 140)
    w:ask(gone, {}, 'tidelock.join', { id = gone + 1, incarnation = tonumber(w:identity(gone).incarnation), address = 'h:730' .. gone,
      zone = 'b' })
    w:run(100)
    w:cut(leader, gone, false)
    w:run(2000)
    assert.equal(2, #w:members(leader).members)
    assert.truthy(w:fatal(gone):find('removed', 1, true))
  end)

  local function founded_in_zones()
    core.load 'tools/sim/cluster/world_private.h'
    local w = W.new { bundles = W.pack { assert(W.bundle('counter', W.counter)), assert(membership.bundle [[
      return { name = 'p', review = function(_, view)
        local zones = {}
        for i, m in ipairs(view.members) do zones[i] = m.zone end
        error('saw ' .. table.concat(zones, ','), 0)
      end }]]) } }
    for node = 0, 2 do
      local self = w.world.nodes[node].self
      self.zone, self.zone_given = 'z' .. node, true
    end
    w:start_all()
    w:ready()
    return w
  end

  local function first_view(w)
    w:until_true('the first review', function() return w:members(w:leader()).alarm end, 30000)
    return w:members(w:leader()).alarm:match 'saw (%S*)'
  end

  it('sees the founders only with their zones', function()
    assert.equal('z0,z1,z2', first_view(founded_in_zones()))
  end)

  it('waits only 10 s for the zone of a founder that has died', function()
    local w = founded_in_zones()
    local zones, dead = { 'z0', 'z1', 'z2' }, nil
    for i, m in ipairs(w:members(w:leader()).members) do
      if m.zone == '' and i - 1 ~= w:leader() then dead = i end
    end
    w:crash(dead - 1)
    w:run(9000)
    assert.equal(('node %d has not reported its zone and tags yet'):format(dead), w:members(w:leader()).waiting.why)
    zones[dead] = ''
    assert.equal(table.concat(zones, ','), first_view(w))
  end)

  it('is asked by observations alone: an idle group stays idle', function()
    local w = governed "return { name = 'p', version = 1, review = function() end, admit = function() return true end }"
    w:run(3000)
    local last = tonumber(w:status(w:leader()).last)
    w:run(5000)
    assert.equal(last, tonumber(w:status(w:leader()).last))
  end)
end)
