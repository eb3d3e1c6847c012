-- Seeds of spec/support/policy_faults.lua. SEEDS=A..B runs others, and lists all that fail.
local policy_faults = require 'spec.support.policy_faults'
local seeds = require 'spec.support.seeds'
local FIRST, LAST = seeds.range(100)

local function check(theme, last)
  local failures = {}
  for seed in seeds.each(FIRST, last) do
    local broken = policy_faults(theme, seed)
    if broken then failures[#failures + 1] = ('seed %d: %s'):format(seed, broken) end
  end
  if #failures > 0 then error(table.concat(failures, '\n'), 0) end
end

describe('under a policy', function()
  it('a minority of full disks stops no writes', function() check('full_minority', LAST) end)
  it('a stop of the whole cluster costs no voter', function() check('shutdown', LAST) end)

  it("an hour without a majority with space leaves room for an election and an operator's change", function()
    check('full_majority', FIRST + math.floor((LAST - FIRST) / 50)) -- an hour costs as much as many other seeds
  end)
end)
