-- Generated services give the same answers, costs and states in processes with other hash seeds and addresses.
-- released_programs_spec.lua compares stored ones with the releases.
local P = require 'spec.support.processes'
local NEWEST = require 'spec.support.machine'.C.RUNTIME_NEWEST

local SERVICES = 400

---@return string[] a line for each service
local function run()
  local status, said = P.sh(('%s run spec/live/random_services.lua 1 %d %d 2> /dev/null'):format(P.BIN, SERVICES, NEWEST))
  assert.equal(0, status, said)
  local lines = {}
  for line in said:gmatch '[^\n]+' do table.insert(lines, line) end
  assert.equal(SERVICES, #lines)
  return lines
end

describe('a service made at random', function()
  it('gives the same in every process', function() assert.same(run(), run()) end)

  it('gives under runtime 3 the answer of runtime 2 at no higher cost, unless it shows the result of next', function()
    local function results(runtime)
      local list, said = {}, select(2, P.sh(('%s run spec/live/random_services.lua 1 200 %d show 2> /dev/null'):format(P.BIN, runtime)))
      for answer, cost in said:gmatch '%d+\t(.-)\ncost (%d+)[^\n]*' do list[#list + 1] = { answer = answer, cost = tonumber(cost) } end
      assert.equal(200, #list)
      return list
    end
    local old, new = results(2), results(3)
    for seed = 1, #old do
      if not require 'spec.support.programs'.module(seed, 1):find('say(next(t))', 1, true) then
        assert.equal(old[seed].answer, new[seed].answer, seed)
        assert.is_true(new[seed].cost <= old[seed].cost, seed)
      end
    end
  end)
end)
