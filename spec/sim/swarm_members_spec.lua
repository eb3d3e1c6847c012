-- Seeds of the simulator in which members come and go (src/tools/sim/swarm/churn.c); SEEDS=A..B runs others.
local core = require 'spec.support.core'
local swarm = require 'spec.support.swarm'

local seeds = require 'spec.support.seeds'
local FIRST, LAST = seeds.range(25)

describe('a swarm', function()
  it(('lets members come and go, seeds %s to %s: by operators in one, by a policy, too, in the next'):format(FIRST, LAST), function()
    local sums = { asked = 0, granted = 0, joined = 0, removed = 0, lost = 0, strikes = 0 }
    for seed in seeds.each(FIRST, LAST) do
      local r = swarm.run(seed, { churn = seed % 2 + 1 })
      if r.broken then error(('seed %d, %s, at %d ms: %s'):format(seed, r.phase, r.at, r.broken), 0) end
      for k, v in pairs(sums) do sums[k] = v + r[k] end
    end
    for what, count in pairs(sums) do assert.is_true(count > 0, what) end
    if os.getenv('SEEDS') then
      print(('churn: %d changes asked for, %d granted; %d nodes joined, %d were removed, %d lost their disks; %d strikes'):format(
        sums.asked, sums.granted, sums.joined, sums.removed, sums.lost, sums.strikes))
    end
  end)

  it('does not take the members from a leader that the others have replaced', function()
    local W = require 'spec.support.replicas'
    local C = core.load 'tools/sim/swarm/swarm_private.h'
    swarm.run(1, { churn = 1, fault_ms = 0 }, false, function(running)
      local w = setmetatable({ world = C.swarm_world(running) }, W)
      local old = w:leader()
      assert.is_true(C.swarm_is_member(running, old))
      C.replica_world_pause(w.world, old, 600000)
      w:until_true('another leads', function() return w:leader() ~= old end, 60000)
      w:crash(w:leader())
      assert.equal(old, w:leader())
      assert.is_false(C.swarm_is_member(running, old))
    end)
  end)
end)
