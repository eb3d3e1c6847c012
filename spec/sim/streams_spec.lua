-- Seeds of the simulator in which clients have live queries and watches (tools/sim/swarm/swarm_streams.c). Each stream must stay current, or be
-- ended. SEEDS=A..B runs others.
local swarm = require 'spec.support.swarm'
local seeds = require 'spec.support.seeds'
local FIRST, LAST = seeds.range(6)

describe('streams', function()
  it(('are current or ended, seeds %s to %s'):format(FIRST, LAST), function()
    local failed, ended, events = {}, 0, 0
    for seed in seeds.each(FIRST, LAST) do
      local r = swarm.run(seed, { streams = true, churn = seed % 8 == 0 and 1 or 0, wear = seed % 8 == 5 and 1 or 0 })
      if r.broken then failed[#failed + 1] = ('seed %d, %s, at %d ms: %s'):format(seed, r.phase, r.at, r.broken) end
      ended, events = ended + r.streams_ended, events + r.events_watched
    end
    if os.getenv('SEEDS') then print(('%d events watched; %d live queries ended by a node that was not current'):format(events, ended)) end
    if failed[1] then error(table.concat(failed, '\n'), 0) end
    assert.is_true(events > 0)
  end)
end)
