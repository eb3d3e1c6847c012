-- A node that needs long to apply its log is the last choice for leader. Nodes are numbered from 0.
local W = require 'spec.support.replicas'
local C = W.C

local TIMEOUT_MS, REPLAY_MS = 1000, 20000

-- Returns a cluster that node 1 leads, with a few entries: the time to apply them counts, and not their number.
local function open(options)
  options = options or {}
  local w = W.new { election_ms = TIMEOUT_MS, heartbeat_ms = 100, bundles = options.bundles, seed = options.seed }
  C.replica_world_priority(w.world, 0, options.priority or 0)
  w:start_all()
  w:ready()
  w:until_true('a write succeeds', function() return w:call(1, 'counter.add', 'n').ok end)
  w:settle()
  w:crash(0)
  w:until_true('node 1 leads', function() return w:call(1, 'tidelock.transfer', 2).ok end)
  w:until_true('a write succeeds', function() return w:call(1, 'counter.add', 'n').ok end)
  w:settle()
  w:run(TIMEOUT_MS)
  return w
end

local function replay(w, node, ms)
  w:crash(node)
  C.replica_world_slow_replay(w.world, node, (ms or REPLAY_MS) / tonumber(C.replica_world_committed(w.world)))
  w:start(node)
end

local function term(w) return tonumber(w:status(w:leader()).term) end

local function takes_lead_after_replay(w)
  local before = term(w)
  w:run(REPLAY_MS - 2 * TIMEOUT_MS)
  assert.equal(before, term(w))
  w:until_true('node 0 leads', function() return w:leader() == 0 end, 6 * TIMEOUT_MS)
  assert.is_true(w:call(0, 'counter.add', 'n').ok)
end

describe('a node that replays its log', function()
  it('gets the leadership by priority once it has applied it', function()
    local w = open { priority = 10 }
    replay(w, 0)
    takes_lead_after_replay(w)
  end)

  it("gets it by a policy's transfer once it has applied it", function()
    local w = open { bundles = W.with_policy [[return { name = 'p', admit = function() return true end, review = function(_, view)
      if view.leader ~= 1 and view.members[1].silent_ms == 0 then return { op = 'transfer', id = 1 } end
    end }]] }
    replay(w, 0)
    takes_lead_after_replay(w)
  end)

  it("gets it by an operator's transfer at once, and keeps it", function()
    local w = open()
    replay(w, 0)
    w:run(TIMEOUT_MS)
    assert.is_true(w:call(1, 'tidelock.transfer', 1).ok)
    w:run(REPLAY_MS / 2)
    assert.equal(0, w:leader())
    assert.is_true(w:report(0).catching_up_blocks_writes)
    w:run(REPLAY_MS / 2)
    assert.is_false(w:report(0).catching_up_blocks_writes)
  end)

  it('is not the successor of a leader that stops', function()
    local w = open()
    replay(w, 0)
    w:run(TIMEOUT_MS)
    C.replica_world_stop(w.world, 1)
    w:run(TIMEOUT_MS)
    assert.equal(2, w:leader())
  end)

  it('lets another voter campaign first, and votes for it', function()
    local w = open { priority = 10 }
    replay(w, 0)
    w:run(TIMEOUT_MS)
    local before = term(w)
    w:crash(1)
    w:until_true('node 2 leads', function() return w:leader() == 2 end, TIMEOUT_MS / 2)
    assert.equal(before + 1, term(w))
  end)

  it('campaigns within one more timeout if it has the longest log, and then hands over', function()
    local w = open()
    replay(w, 0)
    w:run(TIMEOUT_MS)
    C.replica_world_stall(w.world, 1, 2, true)
    assert.is_true(w:call(1, 'counter.add', 'n').ok)
    w:crash(1)
    w:until_true('node 0 leads', function() return w:leader() == 0 end, TIMEOUT_MS + 100)
    w:until_true('node 2 leads', function() return w:leader() == 2 end, 1.5 * TIMEOUT_MS)
    assert.is_true(w:call(2, 'counter.add', 'n').ok)
  end)

  it('hands over within eight timeouts after the disks have recovered from slow syncs', function()
    local w = open()
    local function set_syncs(ms)
      for node = 0, 2 do C.replica_world_throttle(w.world, node, ms) end
    end
    replay(w, 0, 10 * REPLAY_MS)
    w:run(TIMEOUT_MS)
    C.replica_world_stall(w.world, 1, 2, true)
    assert.is_true(w:call(1, 'counter.add', 'n').ok)
    set_syncs(4 * TIMEOUT_MS)
    w:crash(1)
    w:until_true('node 0 leads', function() return w:leader() == 0 end, 60 * TIMEOUT_MS)
    w:until_true('its first entry is committed', function() return w:status(0).commit == w:status(0).last end, 60 * TIMEOUT_MS)
    set_syncs(0)
    w:until_true('node 2 leads', function() return w:leader() == 2 end, 8 * TIMEOUT_MS)
  end)

  it('keeps the leadership on slow disks if its replay ends sooner than an election would', function()
    local w = open()
    replay(w, 0, 9 * TIMEOUT_MS)
    w:run(TIMEOUT_MS)
    C.replica_world_stall(w.world, 1, 2, true)
    assert.is_true(w:call(1, 'counter.add', 'n').ok)
    for node = 0, 2 do C.replica_world_throttle(w.world, node, TIMEOUT_MS) end
    w:crash(1)
    w:until_true('node 0 leads', function() return w:leader() == 0 end, 8 * TIMEOUT_MS)
    local before = term(w)
    w:until_true('node 2 has applied the first entry', function() return w:status(2).applied == w:status(0).last end, 8 * TIMEOUT_MS)
    assert.is_true(w:report(0).catching_up_blocks_writes)
    w:run(10 * TIMEOUT_MS)
    assert.same({ 0, before }, { w:leader(), term(w) })
  end)

  it('does not count the wait for its first commit as replay', function()
    local w = open()
    w:start(0)
    w:equal()
    w:run(TIMEOUT_MS)
    w:crash(1)
    for _ = 1, 10 * TIMEOUT_MS do
      if w:leader() == W.NOBODY then w:run(1) end
    end
    local leader, before = w:leader(), term(w)
    C.replica_world_hang(w.world, 2 - leader, 8 * TIMEOUT_MS)
    C.replica_world_hang_machine(w.world, leader, 8.75 * TIMEOUT_MS)
    w:run(15 * TIMEOUT_MS)
    assert.same({ leader, before }, { w:leader(), term(w) })
  end)

  it('leads without further elections if all voters replay', function()
    local w = open()
    for node = 0, 2 do replay(w, node) end
    w:until_true('some node leads', function() return w:leader() ~= W.NOBODY end, 3 * TIMEOUT_MS)
    local before = term(w)
    w:run(REPLAY_MS - 4 * TIMEOUT_MS)
    assert.equal(before, term(w))
    w:until_true('a write succeeds', function() return w:call(1, 'counter.add', 'n').ok end)
  end)
end)
