-- Seeds of the simulator in which logs and snapshots of all nodes are damaged again and again, beside the other faults
-- (tools/sim/swarm/worn_logs.c), and outages erase the last writes (outages.c). In every fourth one members come and go.
-- SEEDS=A..B runs others, and lists all that fail.
local swarm = require 'spec.support.swarm'
local seeds = require 'spec.support.seeds'
local FIRST, LAST, ENOUGH = seeds.covering(14)

describe('a swarm with worn disks', function()
  it(('loses nothing, and heals while an intact copy is within reach, seeds %s to %s'):format(FIRST, LAST), function()
    local sums, failures = { worn = 0, erased = 0, rotted = 0, refusals = 0, rescues = 0 }, {}
    for seed in seeds.each(FIRST, LAST) do
      local r = swarm.run(seed, { wear = 1, churn = seed % 4 == 0 and 1 or 0 })
      if r.broken then failures[#failures + 1] = ('seed %d, %s, at %d ms: %s'):format(seed, r.phase, r.at, r.broken) end
      for name, sum in pairs(sums) do sums[name] = sum + r[name] end
    end
    local summary = ('%d strikes on logs, %d on snapshots, %d erased ends; '):format(sums.worn, sums.rotted, sums.erased)
      .. ('files were put back on %d nodes that refused to start, and on all nodes in %d seeds'):format(sums.refusals, sums.rescues)
    if os.getenv('SEEDS') then print(summary) end
    if #failures > 0 then error(table.concat(failures, '\n'), 0) end
    if not ENOUGH then return pending(seeds.TOO_FEW) end
    local count = LAST - FIRST + 1
    assert.is_true(sums.worn > count and sums.erased > count and sums.rotted > 0 and sums.rescues * 3 < count, summary)
  end)
end)
