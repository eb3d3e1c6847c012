-- Seeds of the simulator in which the logs of all nodes are damaged again and again, beside the other faults (sim/swarm/worn_logs.c). In every
-- fourth one members come and go. SEEDS=A..B runs others (make sim).
local swarm = require 'spec.support.swarm'
local FIRST, LAST = require 'spec.support.seeds'.range(16)

describe('a swarm with worn logs', function()
  it(('loses nothing, and heals while an intact copy is within reach, seeds %s to %s'):format(FIRST, LAST), function()
    local worn, beyond = 0, 0
    for seed = FIRST, LAST do
      local r = swarm.run(seed, { wear = 1, churn = seed % 4 == 0 and 1 or 0 })
      if r.broken then error(('seed %d, %s, at %d ms: %s'):format(seed, r.phase, r.at, r.broken), 0) end
      worn, beyond = worn + r.worn, beyond + (r.beyond_repair and 1 or 0)
    end
    if LAST - FIRST >= 15 then assert.is_true(worn > LAST - FIRST and beyond * 2 < LAST - FIRST, worn .. ' ' .. beyond) end
    if os.getenv('SEEDS') then print(('%d strikes on logs; %d seeds ended beyond repair'):format(worn, beyond)) end
  end)
end)
