-- Deploys in the company of everything else, held against models: seeds 1 to 25 of spec/sim/deploys/run.lua, and 1 to 15 of
-- spec/sim/deploys/indexes.lua, where versions differ in their indexes. SEEDS=A..B runs others.
require 'spec.support.preloaded'
local BIN = (os.getenv('TIDELOCK_BUILD') or 'build/release') .. '/tidelock'
local seeds = require 'spec.support.seeds'

local function run(script, words)
  local pipe = assert(io.popen(('timeout -s KILL 3000 %s sim spec/sim/deploys/%s.lua %s 2>&1; echo "#!$?"'):format(BIN, script, words)))
  local said, status = pipe:read('*a'):match('^(.*)#!(%d+)\n$')
  pipe:close()
  return tonumber(status), said
end

for script, facts in pairs {
  run = { 25, 'done refused aborted undeployed counted gone rang paid formats policies snapshots restored tolled joined followed' },
  indexes = { 15, 'done failed ended waited resumed snapshots restored refused' },
} do
  local first, last, enough = seeds.covering(facts[1])
  describe('deploys in any company: ' .. script, function()
    it(('come out as the model says, seeds %s to %s, and end in every way that there is'):format(first, last), function()
      local ways = {}
      for seed in seeds.each(first, last) do
        local status, said = run(script, '--seed ' .. seed)
        assert.equal(0, status, said)
        for way, count in said:gmatch('(%a+) (%d+)') do ways[way] = (ways[way] or 0) + tonumber(count) end
      end
      if not enough then return pending(seeds.TOO_FEW) end
      for way in facts[2]:gmatch('%a+') do assert.is_true((ways[way] or 0) > 0, way) end
    end)
  end)
end

describe('a deploy that a restore takes back', function()
  it('is not called done', function()
    local status, said = run('taken_back', '--seed 1')
    assert.same({ 0, 'unknown\nunknown\nback_at_once\n' }, { status, said })
  end)
end)
