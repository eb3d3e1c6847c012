-- Every mistake known from other Raft implementations keeps at least one test. README.md in this folder explains the numbers.
require 'spec.support.preloaded'
local sh = require 'spec.support.sh'

-- Returns the numbers from 1 to `last` that the command does not print.
local function missing(command, last)
  local printed, list = {}, {}
  for number in select(2, sh(command)):gmatch '%d+' do printed[tonumber(number)] = true end
  for number = 1, last do
    if not printed[number] then list[#list + 1] = number end
  end
  return list
end

local function numbers_in(scenario_name, spec_title)
  return ("ls spec/scenario | grep -oE '%s'; grep -ohE '%s' spec/*/*_spec.lua"):format(scenario_name, spec_title)
end

describe('a scenario or a spec', function()
  it('covers each of the 113 known bugs', function()
    assert.same({}, missing(numbers_in('^[0-9]{3}_', [[bugs? [0-9, ]+\)]]), 113))
  end)

  it('covers each of the 18 defects of async-raft', function()
    assert.same({}, missing(numbers_in('^s[0-9]{2}_', [[\(S[0-9]+[,)] ?]]), 18))
  end)
end)
