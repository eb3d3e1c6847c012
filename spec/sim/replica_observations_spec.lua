-- What a leader logs about the members, and when (replica/members/observations.c).
local W = require 'spec.support.replicas'
local machine = require 'spec.support.machine'
local room = require 'spec.support.room'
local C = W.C

local MINUTE = 60000

-- Raises the alarm if any review sees a silence of half a minute.
local WATCHFUL = [[ every = '1s', review = function(_, view)
  for _, member in ipairs(view.members) do assert(member.silent_ms < 30000, 'long silence') end
end ]]
local IDLE = 'review = function() end'
local NO_EVENTS = 'review = function() end, observe = function(_, event) error(event.kind) end'
local PERIODIC = 'every = "1s", review = function() end'
local WAITING = "review = function() return { wait = 1000, why = 'not yet' } end"

-- Starts three voters under a policy with these fields. Returns the world, its leader and the two followers.
local function governed(fields, options)
  local source = ("return { name = 'p', version = 1, admit = function() return true end, %s }"):format(fields)
  local policy = machine.pack { 1, 'policy', '', 'policy', { { 'policy', source } } }
  options = options or {}
  options.bundles = machine.pack { machine.bundles { counter = W.counter }[1], policy }
  options.segment_bytes = room.MB / 4
  options.election_ms = 1000
  options.heartbeat_ms = 250
  local w = room.world(options)
  w:run(6000)
  local leader = w:leader()
  return w, leader, (leader + 1) % 3, (leader + 2) % 3
end

local function record(w, node) return w:members(w:leader()).members[node + 1] end

local function entries_during(w, ms)
  local leader = w:leader()
  local before = w:status(leader).last
  w:run(ms)
  return tonumber(w:status(leader).last - before)
end

local function write(w, count)
  for _ = 1, count do
    w:ask(w:leader(), {}, 'counter.add', 'x')
    w:run(1000)
  end
end

-- A node notices a full disk only after a write.
local function fill(w, nodes)
  for _, node in ipairs(nodes) do room.small(w, node, tonumber(C.replica_world_disk_bytes(w.world, node))) end
  write(w, 3)
end

local function elect(w)
  local old = w:leader()
  local term = w:status(old).term
  w:crash(old)
  w:start(old)
  w:until_true('a new term', function() return w:leader() ~= W.NOBODY and w:status(w:leader()).term > term end, MINUTE)
end

describe('silence', function()
  -- The other voter lacks an entry, so the same node leads again. A busy machine delays its first observation beyond an election timeout.
  for _, how in ipairs { 'restarts', 'is elected again' } do
    it('counts from zero before any review if the leader ' .. how, function()
      local w, leader, dead, other = governed(WATCHFUL)
      w:crash(dead)
      w:run(20000)
      w:crash(other)
      write(w, 1)
      if how == 'restarts' then w:crash(leader) end
      w:run(MINUTE)
      if how == 'restarts' then w:start(leader) end
      w:start(other)
      w:until_true('it leads again', function() return w:leader() == leader end, MINUTE)
      C.replica_world_hang_machine(w.world, leader, 3000)
      w:run(15000)
      assert.is_nil(w:members(leader).alarm)
      assert.near(15000, record(w, dead).silent_ms, 2500)
      w:run(20000)
      assert.matches('long silence', w:members(leader).alarm)
    end)
  end

  it('leaves out a pause of all processes', function()
    local w, leader, dead, other = governed(WATCHFUL)
    w:crash(dead)
    w:run(5000)
    for _, node in ipairs { leader, other } do C.replica_world_pause(w.world, node, MINUTE) end
    w:run(MINUTE + 10000)
    assert.is_nil(w:members(w:leader()).alarm)
  end)

  it('grows while the majority includes a full voter', function()
    local w, _, dead, full = governed(IDLE)
    fill(w, { full })
    w:crash(dead)
    w:run(MINUTE)
    assert.equal(0, record(w, full).silent_ms)
    assert.is_true(record(w, dead).silent_ms > 0)
    room.small(w, full, 0)
    write(w, 3)
    assert.near(MINUTE + 3000, record(w, dead).silent_ms, 2000)
  end)
end)

describe("a member's record", function()
  it('has `full` until the disk has space, also if the member is down under a new leader', function()
    local w, leader, full = governed(IDLE)
    fill(w, { full })
    assert.same({ true, false }, { record(w, full).full, record(w, leader).full })
    w:crash(full)
    elect(w)
    w:run(3000)
    assert.is_true(record(w, full).full)
    room.small(w, full, 0)
    w:start(full)
    w:run(5000)
    assert.is_false(record(w, full).full)
  end)

  for _, who in ipairs { 'leader', 'follower' } do
    it(('has `slow` for a %s, which neither times between the thresholds nor single writes change'):format(who), function()
      local w, leader, follower = governed(IDLE)
      local node = who == 'leader' and leader or follower
      local function slow_after(count, ms)
        C.replica_world_throttle(w.world, node, ms)
        write(w, count)
        return record(w, node).slow
      end
      assert.is_false(slow_after(10, 75))
      for _ = 1, 6 do assert.same({ false, false }, { slow_after(1, 200), slow_after(1, 0) }) end
      assert.is_true(slow_after(6, 200))
      assert.is_true(slow_after(10, 75))
      for _ = 1, 6 do assert.same({ true, true }, { slow_after(1, 0), slow_after(1, 200) }) end
      assert.is_false(slow_after(6, 0))
    end)
  end

  it('costs an idle cluster no entries, with a full, a slow and a dead member', function()
    local w, leader = governed(IDLE, { nodes = 5 })
    local full, slow, dead = (leader + 1) % 5, (leader + 2) % 5, (leader + 3) % 5
    C.replica_world_throttle(w.world, slow, 200)
    w:crash(dead)
    fill(w, { full })
    write(w, 6)
    w:run(2 * MINUTE)
    assert.same({ true, true }, { record(w, full).full, record(w, slow).slow })
    assert.equal(0, entries_during(w, 5 * MINUTE))
  end)

  it('causes no event when `full` or `slow` changes', function()
    local w, leader, full, slow = governed(NO_EVENTS)
    C.replica_world_throttle(w.world, slow, 200)
    fill(w, { full })
    write(w, 6)
    assert.same({ true, true }, { record(w, full).full, record(w, slow).slow })
    assert.is_nil(w:members(leader).alarm)
  end)

  it('is restored from a snapshot', function()
    local w, _, full, other = governed(IDLE)
    fill(w, { full })
    assert.is_true(w:snapshot(other).ok)
    w:crash(other)
    w:start(other)
    w:run(5000)
    assert.is_true(w:wait(w:ask(other, { query = true, stale = true }, 'tidelock.members')).value.members[full + 1].full)
  end)
end)

describe('a leader without a majority with space', function()
  for _, nodes in ipairs { 1, 3 } do
    it(('logs news, but nothing for `every`, if all %d disks are full'):format(nodes), function()
      local w = governed(PERIODIC, { nodes = nodes })
      fill(w, nodes == 1 and { 0 } or { 0, 1, 2 })
      w:run(5000)
      for node = 0, nodes - 1 do assert.is_true(record(w, node).full) end
      assert.equal(0, entries_during(w, MINUTE))
      for node = 0, nodes - 1 do room.small(w, node, 0) end
      assert.is_true(entries_during(w, MINUTE) > 40)
    end)
  end

  it('logs a bounded number of waits, and then a bounded amount of news', function()
    local w, _, first, second = governed(WAITING)
    fill(w, { first, second })
    assert.near(6, entries_during(w, MINUTE), 2)
    local news = 0
    for _ = 1, 20 do
      C.replica_world_pause(w.world, first, 2000)
      news = news + entries_during(w, 4000)
    end
    assert.near(6, news, 2)
  end)

  for name, policy in pairs { every = PERIODIC, wait = WAITING } do
    it(("leaves room for an election and an operator's change after an hour of `%s`"):format(name), function()
      local w, leader, first, second = governed(policy)
      fill(w, { first, second })
      w:run(60 * MINUTE)
      elect(w)
      w:run(MINUTE)
      assert.is_true(record(w, first).full)
      assert.is_true(w:change(leader, { { op = 'demote', id = first + 1 }, { op = 'demote', id = second + 1 } }).ok)
      w:until_members(leader, { [leader + 1] = 'voter', [first + 1] = 'learner', [second + 1] = 'learner' })
      assert.is_true(w:call(leader, 'counter.add', 'x').ok)
    end)
  end
end)
