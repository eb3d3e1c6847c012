-- Links that are silent (replica/links/deadlines.c) or slow (replica/links/slow_frames.c).
local W = require 'spec.support.replicas'
local C = W.C

local ELECTION_MS = 1000
local DEADLINE_MS = 6500 -- six ticks, of which the last may be late
local MBIT = 125000 -- bytes a second

local function formed(options)
  options.election_ms, options.heartbeat_ms = options.election_ms or ELECTION_MS, 100
  options.segment_bytes, options.lua_bytes_max = 4 * 2 ^ 20, 32 * 2 ^ 20
  local w = W.formed(options)
  w:equal()
  local leader = w:leader()
  return w, leader, (leader + 1) % 3, (leader + 2) % 3
end

local function now(w) return tonumber(C.replica_world_now(w.world)) end
local function term(w, node) return tonumber(w:status(node).term) end
local function member(w, node, peer) return w:report(node).members[peer + 1] end
local function note(w, node, bytes) return w:ask(node, { timeout = 60000 }, 'counter.note', ('x'):rep(bytes)) end

local function set_bandwidth(w, node, peers, bytes_per_second)
  for _, peer in ipairs(peers) do
    C.replica_world_bandwidth(w.world, node, peer, bytes_per_second)
    C.replica_world_bandwidth(w.world, peer, node, bytes_per_second)
  end
end

local function writes_within(w, node, ms)
  local reply = w:wait(w:ask(node, { timeout = ms }, 'counter.add', 'a'), ms + 100)
  return reply.ok
end

local function has_leader_within(w, old, ms)
  for _ = 1, ms / 10 do
    if w:leader() ~= old and w:leader() ~= W.NOBODY then return true end
    w:run(10)
  end
  return false
end

describe('a link that goes silent', function()
  for step = 0, 6 do
    it(('is replaced, so that two followers can elect a leader (step %d)'):format(step), function()
      local w, leader, one, other = formed { seed = step + 1 }
      C.replica_world_silence(w.world, one, other, step)
      if step > 0 then C.replica_world_break(w.world, one, other) end
      w:run(step * 1000) -- the later steps are echoes
      w:crash(leader)
      assert.is_true(has_leader_within(w, leader, DEADLINE_MS + 2 * ELECTION_MS))
      w:until_true('a write succeeds', function() return writes_within(w, one, 500) end, 200)
    end)
  end

  it('stays if the nodes have no deadlines, as in scripts', function()
    local w, leader, one, other = formed { link_deadlines = false }
    C.replica_world_silence(w.world, one, other, 0)
    w:crash(leader)
    assert.is_false(has_leader_within(w, leader, 60000))
  end)

  it('is kept for longer if the election timeout is longer, but never for less than five seconds', function()
    for election_ms, kept_ms in pairs { [200] = 5000, [1000] = 5000, [4000] = 20000 } do
      local w, _, one, other = formed { election_ms = election_ms }
      C.replica_world_silence(w.world, one, other, 1)
      C.replica_world_break(w.world, one, other)
      w:run(kept_ms - 100)
      assert.is_false(member(w, one, other).linked)
      w:run(1700)
      assert.is_true(member(w, one, other).linked)
    end
  end)

  it('is replaced if it was to carry a snapshot', function()
    for step = 1, 8 do
      local w, leader, behind = formed { seed = step, snapshots = { entries = 20, keep = 0, chunk_bytes = 256 } }
      w:crash(behind)
      for i = 1, 80 do assert.is_true(w:call(leader, 'counter.add', 'key' .. i).ok) end
      w:run(2000)
      C.replica_world_cut(w.world, behind, leader, true) -- holds back the request for the snapshot
      w:start(behind)
      w:run(200)
      C.replica_world_silence(w.world, leader, behind, step)
      C.replica_world_cut(w.world, behind, leader, false)
      w:run(3000)
      assert.equal(0, tonumber(w:status(behind).received))
      w:until_true('the snapshot arrives', function() return w:status(behind).received > 0 end, DEADLINE_MS)
    end
  end)

  it('is named in the status if its successor goes silent too, until a link works', function()
    local w, _, one, other = formed {}
    C.replica_world_silence(w.world, one, other, 0)
    C.replica_world_silence(w.world, one, other, 2)
    w:until_true('two links have failed', function() return member(w, one, other).silent_links == 2 end, 2 * DEADLINE_MS)
    w:run(4000)
    assert.equal(0, member(w, one, other).silent_links)
  end)
end)

describe('the deadline of a link', function()
  it('closes nothing in a healthy cluster, whether idle or busy', function()
    local warnings = W.warnings('link', finally)
    local w, leader = formed {}
    w:run(60000)
    for _ = 1, 600 do assert.is_true(w:call(leader, 'counter.add', 'a').ok) end
    assert.same({}, warnings)
  end)

  it('does not count a pause of the node itself', function()
    local warnings = W.warnings('link', finally)
    local w = formed {}
    for node = 0, 2 do C.replica_world_pause(w.world, node, 60000) end
    w:run(70000)
    assert.same({}, warnings)
  end)

  it('closes a connection that never says HELLO', function()
    local w = formed {}
    local connection = C.replica_world_say(w.world, 0, require 'spec.support.core'.slice '\193')
    local open = require 'ffi'.new 'bool[1]'
    w:run(4900)
    C.replica_world_heard(w.world, connection, open)
    assert.is_true(open[0])
    w:run(DEADLINE_MS - 4900)
    C.replica_world_heard(w.world, connection, open)
    assert.is_false(open[0])
  end)
end)

describe('a slow link', function()
  it('causes no election and keeps its links while one entry takes seven election timeouts', function()
    local warnings = W.warnings('link', finally)
    local w, leader, one, other = formed {}
    local first = term(w, leader)
    set_bandwidth(w, leader, { one, other }, 1000000 / 7)
    for _ = 1, 3 do assert.is_true(w:wait(note(w, leader, 1000000), 8000).ok) end
    assert.same({ first, leader }, { term(w, one), w:leader() })
    for _, warning in ipairs(warnings) do assert.matches('messages wait in its queue', warning) end
  end)

  it('causes no election while the only follower forwards a large command', function()
    local w, leader, one, other = formed {}
    local first = term(w, leader)
    w:crash(other)
    set_bandwidth(w, leader, { one }, 2 * MBIT)
    assert.is_true(w:wait(note(w, one, 1000000), 10000).ok)
    assert.equal(first, term(w, one))
  end)

  for _, entry_bytes in ipairs { 2000, 1000000 } do
    it(('lets the only follower catch up on 20 MB at half its rate or more (entries of %d bytes)'):format(entry_bytes), function()
      local w, leader, behind, other = formed { cache_bytes = 2 ^ 22 }
      local first = term(w, leader)
      w:crash(behind)
      for _ = 1, 20 do
        local last
        for _ = 1, 1000000 / entry_bytes do last = note(w, leader, entry_bytes) end
        assert.is_true(w:wait(last).ok)
      end
      set_bandwidth(w, leader, { behind }, 4 * MBIT)
      w:start(behind)
      w:run(5000)
      w:crash(other)
      w:equal(2 * 20000000 / (4 * MBIT) * 1000 - 5000)
      assert.is_true(writes_within(w, leader, 1000))
      assert.same({ first, leader }, { term(w, behind), w:leader() })
    end)
  end

  it('carries several entries in frames of at most 128 KiB', function()
    local w, leader, one, other = formed {}
    for _, peer in ipairs { one, other } do C.replica_world_room(w.world, leader, peer, 129 * 1024) end
    local last
    for i = 1, 300 do last = note(w, leader, i * 40) end
    assert.is_true(w:wait(last).ok)
    w:equal()
  end)

  for _, entry_bytes in ipairs { 4000, 20000, 1000000 } do
    it(('does not keep a leader at 10 kbit/s under steady writes of %d bytes'):format(entry_bytes), function()
      local w, leader, one, other = formed {}
      set_bandwidth(w, leader, { one, other }, 1250)
      local began, writing = now(w), note(w, leader, entry_bytes)
      while w:leader() == leader or w:leader() == W.NOBODY do
        assert.is_true(now(w) - began < 14 * ELECTION_MS)
        if C.replica_world_settled(w.world, writing) then writing = note(w, leader, entry_bytes) end
        w:run(10)
      end
    end)
  end

  -- Followers must not keep following the queued frames of a leader that has given up for lack of their receipts.
  it('leaves no cluster without a leader when the grace runs out just below the least rate', function()
    for _, rate in ipairs { 22000, 25000, 28000, 30000 } do
      local w, leader, one, other = formed { seed = rate }
      set_bandwidth(w, leader, { one, other }, rate)
      for _ = 1, 100 do note(w, leader, 50000) end
      w:until_true('the grace runs out', function() return w:leader() ~= leader end, 120000)
      assert.is_true(has_leader_within(w, leader, 6 * ELECTION_MS), rate)
    end
  end)

  it('renews no lease and confirms no read', function()
    local w, leader, one, other = formed {}
    assert.is_true(w:call(leader, 'tidelock.limits', 'lease_drift_ms', 10).ok)
    w:run(1000)
    assert.is_true(w:report(leader).lease_ms > 0)
    set_bandwidth(w, leader, { one, other }, 2 * MBIT)
    local write = note(w, leader, 1000000)
    w:run(1500)
    local read = w:ask(leader, { query = true, lease = true, timeout = 10000 }, 'counter.value', 'a')
    w:run(1500)
    assert.same({ 0, 0, leader }, { w:report(leader).lease_ms, w:reply(read).replies, w:leader() })
    assert.is_true(w:wait(write).ok and w:wait(read).ok)
  end)
end)
