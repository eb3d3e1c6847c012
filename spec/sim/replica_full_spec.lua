-- Whole nodes whose disks are nearly full while leadership changes: the cluster serves on. sim/replica_room_spec.lua has the rest of what nodes
-- do with little room.
local W = require 'spec.support.replicas'
local files = require 'spec.support.log_files'
local room = require 'spec.support.room'
local S = require 'spec.support.spoiled'
local seeds = require 'spec.support.seeds'
local C = W.C
local world, disk_bytes, small, has_file = room.world, room.disk_bytes, room.small, room.has_file

local TEXT = ('x'):rep(20000)

describe('a leader whose disk is nearly full', function()
  it('hands over at once each time, however soon after the last', function()
    local w = world()
    local node = w:leader()
    w:equal()
    for round = 1, 3 do
      small(w, node, disk_bytes(w, node) + 70000)
      assert.is_true(w:call(node, 'counter.add', 'x').ok) -- a node that writes nothing does not look for room
      w:until_true('another leads', function() return w:leader() ~= node and w:leader() ~= W.NOBODY end, 5000)
      w:equal()
      -- In the last round its log has a closed segment, so it may make room by itself.
      if round < 3 then assert.matches('did not take over, because it is full', w:call(w:leader(), 'tidelock.transfer', node + 1).message) end
      small(w, node, 0)
      w:run(2000) -- it notices that
      assert.is_true(w:call(w:leader(), 'tidelock.transfer', node + 1).ok)
      w:until_true('it leads again', function() return w:leader() == node end, 5000)
    end
  end)

  it('keeps its handover for when the only voter with room is up again', function()
    local w = world { election_ms = 1000, heartbeat_ms = 100 }
    local old = w:leader()
    local hung, full = (old + 1) % 3, (old + 2) % 3
    w:equal()
    local term = w:status(old).term
    C.replica_world_hang(w.world, hung, 20000)
    assert.is_true(w:call(old, 'counter.add', 'x').ok)
    w:run(11000)
    for _, node in ipairs { full, old } do
      small(w, node, disk_bytes(w, node) + 70000)
      w:call(old, 'counter.add', 'x')
      w:run(2000)
    end
    assert.equal(term, w:status(old).term)
    w:until_true('the voter with room leads', function() return w:leader() == hung end, 10000)
  end)
end)

describe('a new leader', function()
  -- A full follower takes the entries before the leader's first one only when its own snapshot has made room. That counts when the leader can
  -- say its digest there: it has to apply that entry, and after a crash it does not know it as committed.
  it('that does not know how far its log is committed goes on with a follower whose disk is full', function()
    local w = world()
    local old = w:leader()
    local full, new = (old + 1) % 3, (old + 2) % 3
    for _ = 1, 40 do assert.is_true(w:call(old, 'counter.note', TEXT).ok) end
    w:equal()
    w:isolate(full)
    small(w, full, disk_bytes(w, full) + 150000)
    w:until_true('it has taken a snapshot', function() return has_file(w, full, 'snapshot.new') end, 5000)
    for _ = 1, 5 do assert.is_true(w:call(old, 'counter.note', TEXT).ok) end
    w:crash(old)
    w:crash(new)
    w:isolate(full, false)
    w:start(new)
    w:until_true('it serves', function() return w:leader() == new and w:call(new, 'counter.add', 'x').ok end, 20000)
  end)

  it('does not call its disk full because of a large entry that it has refused as a follower', function()
    local w = world()
    local old = w:leader()
    local function says_full(node) return w:report(node).nearly_full end
    w:equal()
    for i = 0, 2 do if i ~= old then small(w, i, disk_bytes(w, i) + 700000) end end
    assert.is_true(w:call(old, 'counter.add', 'x').ok) -- a node that writes nothing does not look for room
    w:run(2000)
    w:ask(old, {}, 'counter.note', ('x'):rep(400000))
    w:run(500)
    assert.is_true(says_full((old + 1) % 3) and says_full((old + 2) % 3))
    w:crash(old)
    w:until_true('it serves', function() return w:call((old + 1) % 3, 'counter.add', 'x').ok end, 20000)
    w:run(3000)
    assert.is_false(says_full(w:leader()))
  end)
end)

describe('a leader whose followers have full disks', function()
  -- Fills the followers' volumes to the last byte, after so many writes. -> the world, the leader
  local function filled(writes, segment_bytes)
    local w = world { segment_bytes = segment_bytes or 256 * 1024 }
    local leader = w:leader()
    for _ = 1, writes do assert.is_true(w:call(leader, 'counter.add', 'x').ok) end
    w:equal()
    w:run(1100)
    for i = 0, 2 do if i ~= leader then small(w, i, disk_bytes(w, i)) end end
    w:call(leader, 'counter.add', 'x') -- a node that writes nothing does not look for room
    w:run(2000)
    return w, leader
  end

  -- Leaves a write in the leader's log alone, and has that node elected again: the others' logs are shorter. With `forget`, it
  -- does not know what is committed.
  local function restart_after(w, leader, text, forget)
    local third, last = (leader + 2) % 3, w:status(leader).last
    for i = 0, 2 do small(w, i, 0) end
    w:run(6000)
    w:isolate(leader)
    w:run(10)
    w:ask(leader, {}, 'counter.note', text)
    w:run(20)
    w:crash(leader)
    if forget then files.remove(S.disk(w, leader), 'committed') end
    for i = 0, 2 do
      if i ~= leader then
        small(w, i, disk_bytes(w, i))
        w:crash(i) -- a node that starts looks for room
        w:start(i)
      end
    end
    w:isolate(leader, false)
    w:isolate(third)
    w:start(leader)
    assert.is_true(w:status(leader).last > last)
    w:until_true('it leads again', function() return w:leader() == leader end, 20000)
    w:isolate(third, false)
  end

  local function all_up(w) for i = 0, 2 do assert.is_true(w:status(i).up, w:fatal(i)) end end

  it('answers queries after a restart, though they refused its last write', function()
    for writes = 1, 29, 14 do
      local w, leader = filled(writes)
      restart_after(w, leader, 'short')
      assert.is_true(w:wait(w:ask(leader, { query = true, timeout = 5000 }, 'counter.value', 'x')).ok)
      assert.is_true(w:query((leader + 1) % 3, 'counter.value', 'x').value >= writes)
      all_up(w)
    end
  end)

  it('does not end them by its elections', function()
    local w, leader = filled(1, 64 * 1024)
    w:isolate((leader + 2) % 3) -- the followers do not elect each other
    for _ = 1, 20 do
      w:isolate(leader)
      w:until_true('nobody leads', function() return w:leader() == W.NOBODY end, 20000)
      w:isolate(leader, false)
      w:until_true('one leads', function() return w:leader() ~= W.NOBODY end, 20000)
      w:run(1500)
      all_up(w)
    end
    assert.is_true(w:status((leader + 1) % 3).last < w:status(leader).last)
  end)

  it('commits what it has accepted, refuses the rest as definite, and goes on when one has room', function()
    for _, down in ipairs { false, true } do
      local w = world { segment_bytes = 256 * 1024 }
      local leader, asked, done = w:leader(), {}, 0
      local one, other = (leader + 1) % 3, (leader + 2) % 3
      w:equal()
      if down then w:crash(other) end
      w:run(2200)
      for _, node in ipairs { one, other } do small(w, node, disk_bytes(w, node)) end
      for i = 1, 40 do
        asked[i] = w:ask(i % 2 == 0 and leader or one, {}, 'counter.add', 'x')
        w:run(2)
      end
      for _, number in ipairs(asked) do
        local reply = w:wait(number)
        if reply.ok then done = done + 1 else
          assert.same({ 'BUSY', true }, { reply.code, reply.definite })
          assert.truthy(reply.message:find(('the disk of node %d'):format((down and one or math.min(one, other)) + 1), 1, true), reply.message)
        end
      end
      assert.is_true(done > 1 and done < 30, done)
      small(w, one, 0)
      w:run(1500)
      assert.equal(done + 1, w:call(leader, 'counter.add', 'x').value)
    end
  end)

  it('goes on after a large command, for which they make room by a snapshot', function()
    local w = world() -- the command fits into no file that their logs have
    local leader = w:leader()
    for _ = 1, 10 do assert.is_true(w:call(leader, 'counter.note', TEXT).ok) end
    w:equal()
    for i = 0, 2 do if i ~= leader then small(w, i, disk_bytes(w, i) + 850000) end end
    assert.is_true(w:call(leader, 'counter.add', 'x').ok) -- a node that writes nothing does not look for room
    w:run(2000)
    assert.is_true(w:wait(w:ask(leader, { timeout = 5000 }, 'counter.note', ('x'):rep(400000))).ok)
    w:run(5000)
    assert.is_true(w:call(leader, 'counter.add', 'x').ok)
  end)

  -- They have no room for a second one, but they lack none.
  it('goes on with small commands after a large one that they took into their files', function()
    local w = world { segment_bytes = room.MB }
    local leader = w:leader()
    w:equal()
    for i = 0, 2 do if i ~= leader then small(w, i, disk_bytes(w, i) + room.MB + 700000) end end
    assert.is_true(w:call(leader, 'counter.add', 'x').ok) -- a node that writes nothing does not look for room
    w:run(2000)
    assert.is_true(w:call(leader, 'counter.note', ('x'):rep(400000)).ok)
    w:until_true('it takes a small command', function() return w:call(leader, 'counter.add', 'x').ok end, 5000)
  end)

  it('goes on with small commands after a large one that they have, and get again because their answers were lost', function()
    local w = world()
    local leader = w:leader()
    w:equal()
    for i = 0, 2 do if i ~= leader then small(w, i, disk_bytes(w, i) + 1200000) end end
    assert.is_true(w:call(leader, 'counter.add', 'x').ok) -- a node that writes nothing does not look for room
    w:run(2000)
    for i = 0, 2 do if i ~= leader then C.replica_world_stall(w.world, i, leader, true) end end
    w:ask(leader, {}, 'counter.note', ('x'):rep(400000))
    w:run(40)
    for i = 0, 2 do assert.equal(tonumber(w:status(leader).commit) + 1, tonumber(w:status(i).last)) end
    for i = 0, 2 do
      if i ~= leader then
        small(w, i, disk_bytes(w, i) + 300000)
        C.replica_world_break(w.world, leader, i)
        C.replica_world_break(w.world, i, leader)
        C.replica_world_stall(w.world, i, leader, false)
      end
    end
    w:run(1000)
    w:until_true('it takes a small command', function() return w:call(leader, 'counter.add', 'x').ok end, 5000)
  end)

  it('goes on with small commands after a large one that a former leader sends late', function()
    local w = world()
    local old = w:leader()
    w:equal()
    for i = 0, 2 do if i ~= old then small(w, i, disk_bytes(w, i) + 700000) end end
    assert.is_true(w:call(old, 'counter.add', 'x').ok) -- a node that writes nothing does not look for room
    w:run(2000)
    for i = 0, 2 do if i ~= old then C.replica_world_stall(w.world, old, i, true) end end
    for _, text in ipairs { 'short', ('x'):rep(400000) } do -- the large one comes after all that the next leader writes
      w:ask(old, {}, 'counter.note', text)
      w:run(10)
    end
    C.replica_world_pause(w.world, old, 60000)
    w:until_true('another leads', function() return w:leader() ~= old and w:leader() ~= W.NOBODY end)
    w:run(500)
    for i = 0, 2 do if i ~= old then C.replica_world_stall(w.world, old, i, false) end end
    w:run(1000)
    w:crash(old)
    w:run(100)
    w:until_true('it takes a small command', function() return w:call(w:leader(), 'counter.add', 'x').ok end, 5000)
  end)

  it('keeps leadership when its own disk is full, too, and hands it to the first that has room', function()
    local w, leader = filled(1)
    local term, last = w:status(leader).term, math.max((leader + 1) % 3, (leader + 2) % 3)
    small(w, leader, disk_bytes(w, leader))
    w:change(leader, { { op = 'add', id = 9, address = 'h:7309' } }) -- a node that writes nothing does not look for room
    w:run(5000)
    assert.equal(term, w:status(leader).term)
    small(w, last, 0)
    w:until_true('that one leads', function() return w:leader() == last end, 2000)
  end)

  it('says why it serves nothing if their files cannot hold that write, and goes on when there is room', function()
    local w, leader = filled(1)
    restart_after(w, leader, ('x'):rep(400000))
    w:run(2000)
    for node = 0, 2 do
      local reply = w:wait(w:ask(node, { query = true, timeout = 1000 }, 'counter.value', 'x'))
      all_up(w)
      assert.truthy(reply.message:find('committed nothing since its election', 1, true), reply.message)
      reply = w:snapshot(node, 20000)
      assert.same({ 'BUSY', true }, { reply.code, reply.definite })
      assert.truthy(reply.message:find('free space there', 1, true), reply.message)
    end
    for i = 0, 2 do small(w, i, 0) end
    w:until_true('it serves', function() return w:call(leader, 'counter.add', 'x').ok end, 10000)
  end)
end)

describe('a node whose disk is full', function()
  it('does not end however often it is elected, and serves again when there is room', function()
    for _, nodes in ipairs { 1, 3 } do
      local w = world { nodes = nodes }
      assert.is_true(w:call(w:leader(), 'counter.add', 'x').ok)
      assert.is_true(nodes == 1 or w:change(w:leader(), { { op = 'add', id = 9, address = 'h:7309' } }).ok) -- leaders write observations
      w:run(6000) -- nodes have noted by then what is committed
      for node = 0, nodes - 1 do small(w, node, disk_bytes(w, node)) end
      for _ = 1, 30 do
        local node = w:leader() % nodes
        S.stop(w, node)
        w:start(node)
        w:run(1500)
        for i = 0, nodes - 1 do assert.is_true(w:status(i).up, w:fatal(i)) end
      end
      assert.equal(W.NOBODY, w:leader())
      assert.equal(1, w:wait(w:ask(0, { query = true, stale = true }, 'counter.value', 'x')).value)
      for node = 0, nodes - 1 do small(w, node, 0) end
      w:until_true('it serves', function() return w:call(0, 'counter.add', 'x').ok end, 5000)
    end
  end)
end)

describe('nodes on copy-on-write volumes', function()
  local function fill(w) for node = 0, 2 do small(w, node, tonumber(C.replica_world_disk_bytes(w.world, node))) end end
  local function ballast(w, node) return #require('spec.support.log_files').read(room.disk(w, node), 'log-ballast') end

  local function filled_world()
    local w = world { segment_bytes = 2 * room.MB }
    for node = 0, 2 do room.disk(w, node).copies_on_write = true end
    assert.is_true(w:call(w:leader(), 'counter.add', 'x').ok)
    w:run(6000)
    assert.equal(room.MB, ballast(w, 0))
    fill(w)
    return w
  end

  local function restart_leader(w)
    local node = w:leader() % 3
    S.stop(w, node)
    w:start(node)
    w:run(1500)
    for i = 0, 2 do assert.is_true(w:status(i).up, w:fatal(i)) end
  end

  it('elect leaders and answer queries while others take all freed space, and refill the ballast later', function()
    local w = filled_world()
    for _ = 1, 4 do
      restart_leader(w)
      assert.equal(1, w:query(w:leader(), 'counter.value', 'x').value)
      fill(w)
    end
    assert.is_true(ballast(w, 0) < room.MB)
    for node = 0, 2 do small(w, node, 0) end
    w:until_true('it takes writes again', function() return w:call(0, 'counter.add', 'x').ok end, 5000)
    w:run(3000)
    assert.equal(room.MB, ballast(w, 0))
  end)

  it('stop campaigning when the ballast is used up', function()
    local w = filled_world()
    for node = 0, 2 do
      S.stop(w, node)
      local disk = room.disk(w, node)
      assert.equal(0, tonumber(disk.remove(disk, 'log-ballast')))
    end
    fill(w)
    w:start_all()
    w:run(3000)
    for i = 0, 2 do assert.is_true(w:status(i).up, w:fatal(i)) end
    assert.equal(W.NOBODY, w:leader())
    for node = 0, 2 do small(w, node, 0) end
    w:until_true('it serves', function() return w:call(0, 'counter.add', 'x').ok end, 5000)
  end)
end)

describe('a state that outgrows its volume', function()
  it('is named as the cause', function()
    local function refusal(w)
      for i = 1, 400 do
        local reply = w:call(0, 'counter.keep', 'k' .. i, TEXT)
        if not reply.ok then
          w:run(3000)
          reply = w:call(0, 'counter.keep', 'k' .. i, TEXT)
          if not reply.ok then return reply.message end
        end
      end
    end
    local w = world({ nodes = 1, bundles = W.bundles { counter = room.service } }, 2 * room.MB)
    assert.truthy(refusal(w):find('the state has outgrown its volume', 1, true))
    small(w, 0, 8 * room.MB)
    w:until_true('it takes writes again', function() return w:call(0, 'counter.add', 'x').ok end, 5000)
  end)
end)

describe('a follower', function()
  -- The leader has restarted from a later snapshot, so it can confirm none of the follower's. Then the leader's makes room; also where only
  -- small entries would still fit.
  it('gets room for the next entry by a snapshot, however much it lacks', function()
    for left = 150000, 300000, 10000 do
      local w = world()
      local leader = w:leader()
      local node = (leader + 1) % 3
      for _ = 1, 20 do assert.is_true(w:call(leader, 'counter.note', TEXT).ok) end
      w:equal()
      w:isolate(node)
      small(w, node, disk_bytes(w, node) + left)
      for _ = 1, 5 do assert.is_true(w:call(leader, 'counter.note', TEXT).ok) end
      assert.is_true(w:snapshot(leader).ok)
      for i = 0, 2 do w:crash(i) end
      w:start(node)
      w:start(leader)
      w:isolate(node, false)
      w:until_true(left .. ' bytes are enough', function() return w:call(leader, 'counter.note', TEXT).ok end, 20000)
    end
  end)
end)

-- Events in a cluster. is: `full`, `down`, `cut`: the node of which that is so, at most one each; `was`: the last one that was full;
-- `helps`: a snapshot makes room at the full one.
local happens = {}

function happens.disk(w, is, node)
  if is.full then
    small(w, is.full, 0)
    if is.full ~= is.down and not w:status(is.full).up then w:start(is.full) end -- it had ended before it noticed, and said what to do
    is.full, is.was = nil, is.full
  elseif not is.down and not is.cut then
    if math.random(3) > 1 and w:leader() ~= W.NOBODY then node = w:leader() end
    for _ = 1, 20 do w:call(node, 'counter.note', TEXT) end -- a snapshot can give these back,
    w:run(6000) -- also after a crash: nodes have noted by then that they are committed
    is.full, is.helps = node, math.random(2) == 1 -- whether what is left is enough for a snapshot
    small(w, node, disk_bytes(w, node) + (is.helps and 150000 + tonumber(C.snapshot_reserve(disk_bytes(w, node))) or 70000))
    w:call(node, 'counter.add', 'x') -- a node that writes nothing does not look for room,
    if math.random(3) == 1 then happens.cut(w, is) end
    w:run(1100) -- and one that does looks once a second
  end
end

function happens.power(w, is, node) -- goes at all nodes, and comes back at two or three
  for i = 0, 2 do if i ~= is.down then w:crash(i) end end
  is.down = math.random(3) > 1 and node or nil
  for i = 0, 2 do if i ~= is.down then w:start(i) end end
end

function happens.crash(w, is, node)
  if is.down then w:start(is.down) else w:crash(node) end
  is.down = not is.down and node or nil
end

function happens.cut(w, is, node)
  w:isolate(is.cut or is.full or node, not is.cut)
  is.cut = not is.cut and (is.full or node) or nil
end

function happens.transfer(w, is, node)
  if w:leader() ~= W.NOBODY then w:ask(w:leader(), {}, 'tidelock.transfer', (is.was or node) + 1) end
end

function happens.writes(w, _, node)
  for _ = 1, 5 do w:ask(w:leader() ~= W.NOBODY and w:leader() or node, {}, 'counter.note', TEXT) w:run(20) end
end

function happens.snapshot(w, _, node) C.replica_world_snapshot(w.world, node, 1000) end

local NAMES = { 'disk', 'disk', 'disk', 'power', 'crash', 'cut', 'transfer', 'transfer', 'writes', 'snapshot' }

describe('a cluster', function()
  -- Two nodes are enough if both have room, or one of them can make room by a snapshot.
  it('serves on while one disk at a time is nearly full, whatever else happens', function()
    local first, last = seeds.range(50)
    for seed in seeds.each(first, last) do
      local w, is, story = world { seed = seed }, {}, {}
      math.randomseed(seed)
      for step = 1, 30 do
        local name, node = NAMES[math.random(#NAMES)], math.random(0, 2)
        if w:status(node).up or name == 'disk' or name == 'crash' then happens[name](w, is, node) end
        story[step] = ('%s %d: full %s %s down %s cut %s'):format(name, node, is.full, is.helps, is.down, is.cut)
        w:run(math.random(2) == 1 and 100 or 1500)
        if math.random(3) == 1 then
          if is.cut then happens.cut(w, is) end
          if is.full and is.full ~= is.down and not w:status(is.full).up then happens.disk(w, is) end
          local asked = is.down and (is.down + 1) % 3 or node
          if not (is.full and is.down and is.full ~= is.down and not is.helps) then
            local ok, why = pcall(w.until_true, w, 'a write', function() return w:call(asked, 'counter.note', TEXT).ok end,
              is.down and 20000 or 5000)
            if not ok then error(('seed %d: %s\n%s'):format(seed, why, table.concat(story, '\n')), 0) end
          end
        end
      end
    end
  end)
end)
