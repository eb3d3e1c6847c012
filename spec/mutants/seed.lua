-- spec/mutants/seed.lua SEED: runs a seed of the simulator, first with fixed members and then with changing ones. Fails if a check does.
local swarm = require 'spec.support.swarm'

local seed = assert(tonumber(arg[1]))
for _, churn in ipairs { 0, seed % 2 + 1 } do
  local report = swarm.run(seed, { churn = churn })
  if report.broken then
    print(report.phase .. ': ' .. report.broken)
    os.exit(1)
  end
end
