-- spec/mutants/seed.lua SEED [wear|alarms|recovery|lost_tails]: runs a seed of the simulator, first with fixed members and then with changing
-- ones, or once as that workload's spec in spec/sim/ does. Fails if a check does.
local seed = assert(tonumber(arg[1]))

local function run_swarm(options)
  local report = require('spec.support.swarm').run(seed, options)
  return report.broken and report.phase .. ': ' .. report.broken
end

local broken
if arg[2] == 'alarms' then
  broken = require 'spec.support.alarms'(seed)
elseif arg[2] == 'recovery' then
  broken = require 'spec.support.recovery'(seed, 'passing')
elseif arg[2] == 'lost_tails' then -- its seeds are short and rarely fail, so each number stands for many
  local BATCH = 200
  for one = (seed - 1) * BATCH + 1, seed * BATCH do
    require('spec.support.lost_tails').search(one)
    collectgarbage()
  end
elseif arg[2] == 'wear' then
  broken = run_swarm { wear = 1, churn = seed % 4 == 0 and 1 or 0 }
else
  broken = run_swarm { churn = 0 } or run_swarm { churn = seed % 2 + 1 }
end
if broken then
  print(broken)
  os.exit(1)
end
