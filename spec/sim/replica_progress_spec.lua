-- Who leads, and what clients and operators see, while a fault lasts. The seeds check only that writes go on
-- (tools/sim/swarm/lasting_faults.c).
local W = require 'spec.support.replicas'

local function formed(nodes) return W.formed { nodes = nodes, election_ms = 1000, heartbeat_ms = 100 } end
local function write(w, node) return w:wait(w:ask(node, { timeout = 60000 }, 'counter.add', 'x'), 60000) end

describe('a leader with a slow disk', function()
  for _, case in ipairs { { 'it is the only voter', 1, 1 }, { 'all disks are as slow', 3, 3 }, { 'each majority needs it', 2, 1 } } do
    it('keeps its term if ' .. case[1], function()
      local w = formed(case[2])
      local leader = w:leader()
      local term = w:status(leader).term
      for i = 1, case[3] do w.C.replica_world_throttle(w.world, (leader + i - 1) % case[2], 2500) end
      for _ = 1, 200 do
        w:ask(leader, { timeout = 60000 }, 'counter.add', 'x')
        w:run(30)
      end
      for i = 1, 5 do
        assert.is_true(write(w, leader).ok)
        w:run(i * 200)
      end
      assert.equal(term, w:status(leader).term)
    end)
  end

  it('gives way to a faster voter', function()
    local w = formed(3)
    local old = w:leader()
    w.C.replica_world_throttle(w.world, old, 2500)
    write(w, old)
    w:until_true('another leads', function() return w:leader() ~= old and w:leader() ~= W.NOBODY end, 10000)
  end)
end)

describe('a write that was forwarded to a frozen leader', function()
  it('ends as unknown soon after another leader has committed', function()
    local w = formed(3)
    local old = w:leader()
    w.C.replica_world_pause(w.world, old, 100000)
    local asked = w:ask((old + 1) % 3, { timeout = 60000 }, 'counter.add', 'x')
    w:until_true('another leads', function() return w:leader() ~= old and w:leader() ~= W.NOBODY end, 10000)
    local reply = w:wait(asked, 1500)
    assert.same({ false, 'LOST' }, { reply.definite, reply.code })
  end)
end)

describe('a start that hangs', function()
  it('is named in the status of the others, and delays their election for 30 seconds', function()
    local w = formed(3)
    for node = 0, 2 do w:crash(node) end
    w.C.replica_world_hang_start(w.world, 2)
    for node = 0, 1 do w:start(node) end
    w:run(29000)
    assert.same({ W.NOBODY, 3 }, { w:leader(), w:report(0).awaited_voter })
    w:run(15000)
    assert.same({ true, 0 }, { write(w, 0).ok, w:report(0).awaited_voter })
  end)
end)
