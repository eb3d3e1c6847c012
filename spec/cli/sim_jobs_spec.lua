-- tidelock sim --jobs: several processes print what one prints.
local P = require 'spec.support.processes'

local SERVICE = [[return { name = 'dice', version = 1, state = { rows = 'map' },
  commands = { roll = function(ctx) ctx.db.rows:put('a', 1) end } }]]

local SCRIPT = [[
local c = require 'tidelock.cluster' { nodes = 1, machine = 'examples/kv.lua' }
local drawn = math.random(6)
print(drawn)
c:close()
assert(drawn ~= 1, 'bad luck')]]

describe('seeds in several processes', function()
  local p
  before_each(function() p = P.new(1) end)
  after_each(function() p:close() end)

  local function run(words, jobs)
    local status, said = P.sh(('timeout 600 %s sim %s --jobs %d 2>&1'):format(P.BIN, words, jobs))
    return { status, (said:gsub('%(%d+ a second%)', ''):gsub('seed %d+, to %d+: [^\n]*\n', '')) }
  end

  it('give the sums of one process', function()
    local words = p:write('dice.lua', SERVICE) .. ' --seeds 1..5 --nodes 1'
    local one = run(words, 1)
    assert.matches('^5 seeds', one[2])
    assert.same(one, run(words, 3))
  end)

  it('end at the first seed that fails', function()
    local words = p:write('luck.lua', SCRIPT) .. ' --seeds 1..100'
    local one = run(words, 1)
    assert.is_true(tonumber(one[2]:match 'seed (%d+) fails') > 1, one[2])
    assert.same(one, run(words, 3))
  end)
end)
