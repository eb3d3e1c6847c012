-- tidelock.sync_time takes cluster time back on every node, however that node learns of it.
local S, W = require 'spec.support.spoiled', require 'spec.support.replicas'
require('spec.support.core').load('tools/sim/cluster/world_private.h', 'replica/replica_private.h')

local MONTH_MS = 30 * 86400000

local function now(w) return w:query(w:leader(), 'counter.now').value end

local function restart_all(w, skew_ms)
  for node = 0, 2 do
    w:crash(node)
    w.C.replica_world_skew(w.world, node, skew_ms)
  end
  w:start_all()
  w:ready()
end

describe('an idle cluster', function()
  it('logs one entry a day, so that a restart does not take the idle time for a jump', function()
    local w = W.formed { nodes = 1 }
    local replica = w.world.nodes[0].replica
    replica.config.limits_clock_jumps = true
    w:run(1000)
    local applied = w:status(0).applied
    for hours = 10, 60, 10 do
      replica.clock.stamp = replica.clock.stamp + 10 * 3600000 -- simulating the heartbeats of these hours would take too long
      w:run(1000)
      assert.equal(math.floor(hours / 30), tonumber(w:status(0).applied - applied))
    end
  end)
end)

describe('cluster time that an operator has taken back', function()
  it('passes the expiry of a token again in an entry', function()
    local w = S.world()
    local expires_ms = now(w) + 20000
    assert.is_true(w:call(w:leader(), 'tidelock.tokens', 'short', ('a'):rep(64), { counter = 'read' }, expires_ms).ok)
    restart_all(w, MONTH_MS)
    restart_all(w, 0)
    assert.is_true(w:call(w:leader(), 'tidelock.sync_time').value < expires_ms)
    w:run(21000)
    assert.is_true(w:status(w:leader()).stamp_ms >= expires_ms)
  end)

  for _, way in ipairs { 'the log', 'the log after a restart', 'a snapshot' } do
    it('stays back under a new leader that has learned it from ' .. way, function()
      local w = S.world()
      local before = now(w)
      restart_all(w, MONTH_MS)
      S.take(w, 0, 1, 2)
      restart_all(w, 0)
      assert.is_true(now(w) > before + MONTH_MS)
      local leader = w:leader()
      local late = (leader + 1) % 3
      local received = w:status(late).received
      if way == 'a snapshot' then w:crash(late) end
      assert.is_true(w:call(leader, 'tidelock.sync_time').ok)
      if way == 'a snapshot' then
        S.add(w, 200)
        S.take(w, leader, (leader + 2) % 3)
        w:run(10000)
      end
      w:run(200)
      if way == 'the log after a restart' then w:crash(late) end
      w:start_all()
      w:until_true('it leads', function() return w:leader() == late or w:call(leader, 'tidelock.transfer', late + 1).ok end)
      assert.equal(way == 'a snapshot', w:status(late).received > received)
      assert.is_true(w:call(late, 'counter.add', 'a').ok)
      assert.is_true(now(w) < before + 600000)
    end)
  end
end)
