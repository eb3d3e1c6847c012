-- How long writes stop if the leader's disk hangs (replica/members/give_way.c), or its machine is silent (replica/links/silence.c).
local W = require 'spec.support.replicas'
local C = W.C

local function formed(options)
  options.election_ms, options.heartbeat_ms = options.election_ms or 1000, 100
  local w = W.formed(options)
  w:equal()
  return w, w:leader(), tonumber(w:status(w:leader()).term)
end

local function now(w) return tonumber(C.replica_world_now(w.world)) end
local function term(w, node) return tonumber(w:status(node).term) end

-- One client at each of `nodes` writes every 10 ms, for `ms`. -> the longest gap between two successes, and the number of failures
local function write(w, nodes, ms)
  local asked, times, failed, gap = {}, { now(w) }, 0, 0
  for _ = 1, ms / 10 do
    for _, node in ipairs(nodes) do asked[#asked + 1] = w:ask(node, { timeout = 8000, sender = node + 1 }, 'counter.add', 'a') end
    w:run(10)
  end
  times[2] = now(w)
  for _, number in ipairs(asked) do
    local reply = w:wait(number)
    if reply.ok then times[#times + 1] = reply.at else failed = failed + 1 end
  end
  table.sort(times)
  for i = 2, #times do gap = math.max(gap, times[i] - times[i - 1]) end
  return gap, failed
end

local function stall(w, node, peers, on)
  for _, peer in ipairs(peers) do
    C.replica_world_stall(w.world, node, peer, on)
    C.replica_world_stall(w.world, peer, node, on)
  end
end

local function others(leader) return { (leader + 1) % 3, (leader + 2) % 3 } end

describe('a leader whose disk hangs', function()
  it('hands over without its disk, and every node serves all its requests meanwhile', function()
    for seed = 1, 5 do
      local w, old, first = formed { seed = seed }
      C.replica_world_hang(w.world, old, 60000)
      local gap, failed = write(w, { 0, 1, 2 }, 4000)
      assert.is_true(gap < 100, gap .. ' ms')
      assert.equal(0, failed)
      assert.are_not.equal(old, w:leader())
      assert.equal(first + 1, term(w, w:leader()))
      assert.equal(1200, w:query(old, 'counter.value', 'a').value)
    end
  end)

  it('stays if the others are no majority without a voter that is down', function()
    local w, old, first = formed {}
    C.replica_world_hang(w.world, others(old)[1], 60000)
    assert.is_true(w:call(old, 'counter.add', 'a').ok)
    w:run(11000)
    C.replica_world_hang(w.world, old, 4000)
    assert.is_true(w:wait(w:ask(old, { timeout = 8000 }, 'counter.add', 'a')).ok)
    for node = 0, 2 do assert.equal(first, term(w, node)) end
  end)

  it('steps down if the successor does not take over', function()
    local w, old, first = formed {}
    C.replica_world_hang(w.world, old, 60000)
    assert.is_true(w:call(old, 'counter.add', 'a').ok)
    w:run(100)
    for _, node in ipairs(others(old)) do C.replica_world_hang(w.world, node, 60000) end -- none can store the next entry
    w:ask(old, {}, 'counter.add', 'a')
    w:run(1400)
    assert.equal(old, w:leader())
    w:until_true('it steps down', function() return w:status(old).role ~= C.RAFT_LEADER end, 1000)
    assert.equal(first, term(w, old))
  end)
end)

describe('a leader whose packets are all lost', function()
  it('is replaced well within an election timeout, also for clients whose earlier commands it has swallowed', function()
    for seed = 1, 5 do
      local w, old, first = formed { seed = seed }
      w:run(17 * seed)
      stall(w, old, others(old), true)
      local gap = write(w, others(old), 1000)
      assert.is_true(gap < 400, gap .. ' ms')
      assert.equal(first + 1, term(w, others(old)[1]))
      stall(w, old, others(old), false)
      w:equal()
    end
  end)

  it('has more time if the election timeout or the round trip is longer', function()
    for _, case in ipairs { { election_ms = 5000, latency = 0 }, { election_ms = 1000, latency = 100 } } do
      local w, old, first = formed { election_ms = case.election_ms }
      for from = 0, 2 do
        for to = 0, 2 do C.replica_world_link(w.world, from, to, case.latency, 0) end
      end
      w:run(1000)
      stall(w, old, others(old), true)
      w:run(450)
      stall(w, old, others(old), false)
      w:run(1000)
      for node = 0, 2 do assert.equal(first, term(w, node)) end
    end
  end)
end)

describe('on slow disks', function()
  local SYNC_MS = 1200

  local function slow_down(w)
    for node = 0, 2 do C.replica_world_throttle(w.world, node, SYNC_MS) end
    for _ = 1, 3 do assert.is_true(w:wait(w:ask(w:leader(), { timeout = 20000 }, 'counter.add', 'a')).ok) end
  end

  local function until_replaced(w, old, within)
    w:until_true('another leads', function() return w:leader() ~= old and w:leader() ~= W.NOBODY end, within)
  end

  it('a pause of the network for half an election timeout causes no election', function()
    local w, old, first = formed {}
    slow_down(w)
    stall(w, old, others(old), true)
    w:run(500)
    stall(w, old, others(old), false)
    w:run(10000)
    for node = 0, 2 do assert.equal(first, term(w, node)) end
  end)

  it('one election replaces a leader that has crashed', function()
    for seed = 1, 5 do
      local w, old, first = formed { seed = seed }
      slow_down(w)
      w:crash(old)
      until_replaced(w, old, 60000)
      assert.is_true(w:wait(w:ask(w:leader(), { timeout = 20000 }, 'counter.add', 'a')).ok)
      assert.equal(first + 1, term(w, w:leader()))
    end
  end)

  it('a leader with the slowest disk stays until that disk hangs', function()
    local w, old, first = formed {}
    slow_down(w)
    C.replica_world_throttle(w.world, old, 7 * SYNC_MS)
    w:ask(old, {}, 'counter.add', 'a')
    w:run(30000)
    assert.equal(first, term(w, old))
    C.replica_world_hang(w.world, old, 1e9)
    w:ask(old, {}, 'counter.add', 'a')
    until_replaced(w, old, 25000)
  end)

  it('a priority causes no handover until the disks are fast again', function()
    local w, high = W.new { election_ms = 1000, heartbeat_ms = 100 }, 1
    local function high_leads() return w:leader() == high end
    C.replica_world_priority(w.world, high, 10)
    w:start_all()
    w:ready()
    w:run(5000)
    w:until_true('the priority counts', high_leads)
    slow_down(w)
    w:isolate(high)
    until_replaced(w, high, 60000)
    w:isolate(high, false)
    local other = w:leader()
    local elected_in = term(w, other)
    w:run(60000)
    assert.equal(elected_in, term(w, other))
    for node = 0, 2 do C.replica_world_throttle(w.world, node, 0) end
    assert.is_true(w:call(other, 'counter.add', 'a').ok)
    w:until_true('the priority counts again', high_leads, 5000)
  end)
end)

describe('after a single stall of all disks, a leader', function()
  it('is still replaced well within an election timeout when its packets are lost', function()
    local w, old = formed {}
    for node = 0, 2 do C.replica_world_hang(w.world, node, 3000) end
    assert.is_true(w:wait(w:ask(old, { timeout = 8000 }, 'counter.add', 'a')).ok)
    stall(w, old, others(old), true)
    assert.is_true(write(w, others(old), 1000) < 400)
  end)
end)

describe('a leader stays, and no command fails,', function()
  it('if its process pauses for less than an election timeout', function()
    local w, old, first = formed {}
    C.replica_world_pause(w.world, old, 800)
    assert.equal(0, (select(2, write(w, others(old), 2000))))
    assert.equal(first, term(w, old))
  end)

  it('if only one follower takes it for unplugged', function()
    local w, old, first = formed {}
    local follower = others(old)[1]
    stall(w, old, { follower }, true)
    local asked = w:ask(follower, {}, 'counter.add', 'a')
    w:until_true('it gives the leader up', function() return w:status(follower).role ~= C.RAFT_FOLLOWER end, 500)
    w:run(300)
    stall(w, old, { follower }, false)
    assert.is_true(w:wait(asked).ok)
    w:run(2000)
    assert.equal(first, term(w, old))
  end)
end)
