-- A leader whose links are too slow for its load reports them, and steps down if it serves nobody (replica/links/give_up.c).
local W = require 'spec.support.replicas'
local C = require 'spec.support.core'.load('replica/replica_private.h')

local ELECTION_MS = 1000
local RATE = 50000 -- bytes a second on a slow link: enough to keep its leader (replica/links/slow_frames.c)
local TEXT = ('x'):rep(20000) -- four of these a second need 1.6 times that rate
local WRITE_EVERY_MS = 250
local RESUME_MS = 30000

local warnings

-- `setup` gets the cluster before its nodes start. Returns the cluster, and its leader.
local function formed(options, setup)
  options.election_ms, options.heartbeat_ms = ELECTION_MS, 100
  options.segment_bytes, options.lua_bytes_max = 4 * 2 ^ 20, 32 * 2 ^ 20
  local w = W.new(options)
  if setup then setup(w) end
  w:start_all()
  w:ready()
  w:run(3 * ELECTION_MS)
  w:equal()
  return w, w:leader()
end

-- Any write during a snapshot then makes a node pause for memory.
local function leave_no_room(w)
  for node = 0, w.nodes - 1 do C.replica_world_view_room(w.world, node, { views = 1 }) end
end

local function now(w) return tonumber(C.replica_world_now(w.world)) end
local function after(w, node) return (node + 1) % w.nodes end

local function slow_down(w, node, rate)
  for peer = 0, w.nodes - 1 do C.replica_world_bandwidth(w.world, node, peer, rate or RATE) end
end

local function count_warnings(text)
  local count = 0
  for _, line in ipairs(warnings) do count = count + (line:find(text, 1, true) and 1 or 0) end
  return count
end

local function times_given_up() return count_warnings 'this leader steps down' end

-- Writes through a node for `ms`. Returns the longest time without a success, and how many writes of the last 10 s have failed.
local function load(w, node, ms, timeout)
  local began, requests = now(w), {}
  while now(w) < began + ms do
    requests[#requests + 1] = w:ask(node, { timeout = timeout or 5000 }, 'counter.note', TEXT)
    w:run(WRITE_EVERY_MS)
  end
  local served_at, gap, failed_lately = began, 0, 0
  for _, request in ipairs(requests) do
    local reply = w:reply(request)
    if reply.ok then gap, served_at = math.max(gap, reply.at - served_at), math.max(served_at, reply.at) end
    if reply.replies > 0 and not reply.ok and reply.at > now(w) - 10000 then failed_lately = failed_lately + 1 end
  end
  return math.max(gap, now(w) - served_at), failed_lately
end

-- Returns the nodes to which this one reports a slow link.
local function slow_links(w, node)
  local peers = {}
  for _, member in ipairs(w:report(node).members) do
    if member.slow_link_ms > 0 then peers[#peers + 1] = member.id - 1 end
  end
  return peers
end

local function case(title, body)
  it(title, function()
    warnings = W.warnings('link', finally)
    body()
  end)
end

describe('a leader that serves nobody on its slow links', function()
  for _, nodes in ipairs { 3, 5 } do
    for _, is_forwarded in ipairs { false, true } do
      case(('is replaced within 30 s (%d nodes, forwarded: %s)'):format(nodes, is_forwarded), function()
        local w, leader = formed { nodes = nodes }
        slow_down(w, leader)
        if not is_forwarded then load(w, leader, 22000) end
        local gap, failed = load(w, after(w, leader), is_forwarded and 45000 or 20000)
        assert.same({ 1, 0 }, { times_given_up(), failed })
        assert.is_true(gap < RESUME_MS, gap)
        assert.not_equal(leader, w:leader())
      end)
    end
  end

  case('stays for ten election timeouts after its first timeout', function()
    local w, leader = formed {}
    slow_down(w, leader)
    for _ = 1, 40 do w:ask(leader, { timeout = 5000 }, 'counter.note', TEXT) end
    load(w, leader, 5000 + 10 * ELECTION_MS - WRITE_EVERY_MS)
    assert.equal(0, times_given_up())
    load(w, leader, 2 * ELECTION_MS)
    assert.equal(1, times_given_up())
  end)

  case('goes on counting when it loses its quorum, while its queues keep the followers from electing another', function()
    local w, leader = formed {}
    local function stall_answers(on)
      for peer = 0, 2 do C.replica_world_stall(w.world, peer, leader, on) end
    end
    slow_down(w, leader)
    for _ = 1, 60 do w:ask(leader, { timeout = 5000 }, 'counter.note', TEXT) end
    load(w, leader, 8000)
    stall_answers(true)
    load(w, leader, 2500)
    stall_answers(false)
    assert.same({ 0, W.NOBODY }, { times_given_up(), w:leader() })
    load(w, after(w, leader), 10000)
    assert.equal(1, times_given_up())
    assert.is_true(w:call(after(w, leader), 'counter.add', 'a').ok)
    assert.not_equal(leader, w:leader())
  end)

  case('stays if the others are no majority, and reports the link', function()
    local w, leader = formed {}
    w:crash(after(w, leader))
    slow_down(w, leader)
    local _, failed = load(w, leader, 50000)
    assert.is_true(failed > 0)
    assert.same({ 0, leader, 1 }, { times_given_up(), w:leader(), #slow_links(w, leader) })
  end)

  case('stays, and reports nothing, if links have no deadlines', function()
    local w, leader = formed { link_deadlines = false }
    slow_down(w, leader)
    local _, failed = load(w, leader, 50000)
    assert.is_true(failed > 0)
    assert.same({ {}, leader, {} }, { warnings, w:leader(), slow_links(w, leader) })
  end)

  case('stays while a patient client may still be served', function()
    local w, leader = formed {}
    slow_down(w, leader)
    load(w, leader, 8000)
    for _ = 1, 60 do w:ask(leader, { timeout = 5000 }, 'counter.note', TEXT) end
    local patient = w:ask(leader, { timeout = 60000 }, 'counter.add', 'a')
    load(w, leader, 32000)
    assert.is_true(w:reply(patient).ok)
    assert.equal(0, times_given_up())
  end)

  case('gives up at most nine times in 300 s if all links are slow', function()
    local w = formed {}
    -- Each leader gets a burst, and then as much as its links carry. Queues that kept growing would be slow to simulate.
    for node = 0, 2 do slow_down(w, node, #TEXT * 1000 / WRITE_EVERY_MS) end
    local loaded = w:leader()
    for second = 1, 300 do
      local leader = w:leader()
      if leader ~= W.NOBODY and (leader ~= loaded or second == 1) then
        loaded = leader
        for _ = 1, 30 do w:ask(leader, { timeout = 5000 }, 'counter.note', TEXT) end
      end
      load(w, loaded, 1000)
    end
    assert.is_true(times_given_up() >= 3 and times_given_up() <= 9, times_given_up())
  end)
end)

describe('a leader does not give up', function()
  case('behind a burst of 6 MB with a long timeout', function()
    local w, leader = formed {}
    slow_down(w, leader, 2.5 * RATE)
    local requests = {}
    for i = 1, 300 do requests[i] = w:ask(leader, { timeout = 60000 }, 'counter.note', TEXT) end
    w:run(55000)
    for _, request in ipairs(requests) do assert.is_true(w:reply(request).ok) end
    assert.same({ 0, leader, {} }, { times_given_up(), w:leader(), slow_links(w, leader) })
  end)

  case('for a client with a timeout of 1 ms', function()
    local w, leader = formed {}
    slow_down(w, leader)
    load(w, leader, 50000, 1)
    assert.same({ 0, leader }, { times_given_up(), w:leader() })
  end)

  for title, includes_leader in pairs { ['of its followers'] = false, ['of all nodes'] = true } do
    case('for slow disks ' .. title, function()
      local w, leader = formed {}
      for node = 0, 2 do
        if node ~= leader or includes_leader then C.replica_world_throttle(w.world, node, 7000) end
      end
      assert.is_true(load(w, leader, 60000) > RESUME_MS)
      assert.same({ {}, leader }, { warnings, w:leader() })
    end)
  end

  case('while all nodes pause for memory', function()
    local w, leader = formed({}, leave_no_room)
    assert.is_true(w:call(leader, 'counter.note', '').ok)
    w:settle()
    for node = 0, 2 do
      C.replica_world_hang_snapshots(w.world, node, 60000)
      C.replica_world_snapshot(w.world, node, 90000)
    end
    w:run(ELECTION_MS)
    assert.is_true(load(w, leader, 40000) > RESUME_MS)
    assert.is_true(w:report(leader).memory_pauses.present_ms > RESUME_MS)
    assert.same({ {}, leader }, { warnings, w:leader() })
  end)
end)

describe('the report of slow links', function()
  case('names one slow link while the other serves, and ends with its queue', function()
    local w, leader = formed {}
    local starved = after(w, leader)
    C.replica_world_bandwidth(w.world, leader, starved, RATE)
    local _, failed = load(w, leader, 40000)
    assert.same({ 0, 0, 1 }, { failed, times_given_up(), count_warnings 'wait in its queue' })
    assert.same({ starved }, slow_links(w, leader))
    w:equal(40000)
    w:run(3 * ELECTION_MS)
    assert.same({}, slow_links(w, leader))
  end)

  case('is not raised by a follower that was frozen', function()
    local w, leader = formed {}
    C.replica_world_pause(w.world, after(w, leader), 4500)
    load(w, leader, 20000)
    assert.equal(0, count_warnings 'too slow')
  end)
end)

describe('a node that has given up', function()
  -- Returns a cluster whose preferred node 0 has just given up, and the new leader. The third node is far behind, so it is no successor.
  local function given_up()
    local w = formed({}, function(w)
      C.replica_world_priority(w.world, 0, 9)
      leave_no_room(w)
    end)
    assert.equal(0, w:leader())
    slow_down(w, 0)
    load(w, 1, 30000)
    w:equal()
    assert.equal(1, times_given_up())
    local leader = w:leader()
    C.replica_world_hang_machine(w.world, 3 - leader, 20000)
    assert.is_true(w:call(leader, 'counter.add', 'a').ok)
    w:run(3 * ELECTION_MS)
    assert.is_true(leader ~= 0 and w:leader() == leader)
    return w, leader
  end

  local function takes_over(w, within)
    w:until_true('node 0 leads', function() return w:leader() == 0 end, within)
  end

  case('declines the handover by priority until its pause ends', function()
    local w, leader = given_up()
    w:run(40000)
    assert.equal(leader, w:leader())
    takes_over(w, 120000)
  end)

  case('says that it declines, so that no write waits for it', function()
    local w, leader = given_up()
    local ends, longest, core = now(w) + 40000, 0, C.replica_world_replica(w.world, leader).core
    local transfers = core.transfers
    while now(w) < ends do
      local asked_at = now(w)
      local reply = w:call(leader, 'counter.add', 'a')
      assert.is_true(reply.ok)
      longest = math.max(longest, reply.at - asked_at)
      w:run(100)
    end
    assert.is_true(longest < ELECTION_MS / 4, longest)
    assert.is_true(core.transfers > transfers)
  end)

  case("takes over at an operator's order, and may then give up again", function()
    local w, leader = given_up()
    assert.is_true(w:call(leader, 'tidelock.transfer', 1).ok)
    assert.equal(0, w:leader())
    load(w, leader, 30000)
    assert.equal(2, times_given_up())
  end)

  case('takes over from a leader that stops', function()
    local w, leader = given_up()
    C.replica_world_stop(w.world, leader)
    takes_over(w, ELECTION_MS / 2)
  end)

  case('takes over from a leader that is full', function()
    local w, leader = given_up()
    C.sim_disk_full(C.replica_world_disk(w.world, leader), true)
    for _ = 1, 30 do
      if w:leader() == leader then load(w, leader, WRITE_EVERY_MS) end
    end
    takes_over(w, ELECTION_MS / 2)
  end)

  case('takes over from a leader that pauses for memory', function()
    local w, leader = given_up()
    C.replica_world_hang_snapshots(w.world, leader, 15000)
    C.replica_world_snapshot(w.world, leader, 20000)
    w:run(ELECTION_MS / 2)
    load(w, leader, 2 * WRITE_EVERY_MS)
    takes_over(w, 3 * ELECTION_MS)
  end)
end)
