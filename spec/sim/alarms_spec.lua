-- Seeds of transient faults on one node or on all nodes together (spec/support/alarms.lua). SEEDS=A..B runs others, and lists all that fail.
local alarms = require 'spec.support.alarms'
local seeds = require 'spec.support.seeds'
local FIRST, LAST = seeds.range(60)

describe('transient faults', function()
  it(('cost no voter, no lease and little time, seeds %s to %s'):format(FIRST, LAST), function()
    local failures = {}
    for seed in seeds.each(FIRST, LAST) do
      local broken = alarms(seed)
      if broken then failures[#failures + 1] = ('seed %d: %s'):format(seed, broken) end
    end
    if #failures > 0 then error(table.concat(failures, '\n'), 0) end
  end)

  it('let a successor on slow disks finish its election, seed 429', function() assert.is_nil(alarms(429)) end)
end)
