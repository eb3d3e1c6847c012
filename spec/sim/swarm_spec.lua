-- Seeds of the simulator: clients and faults on a world of replicas, then rest (tools/sim/swarm/swarm.h). SEEDS=A..B runs others (make
-- sim); a seed that fails is named, and is the whole bug report.
local core = require 'spec.support.core'
local swarm = require 'spec.support.swarm'
core.load('base/checksum.h')

local seeds = require 'spec.support.seeds'
local FIRST, LAST = seeds.range(25)

describe('a swarm', function()
  local reports = {}

  it(('finds nothing broken, seeds %s to %s'):format(FIRST, LAST), function()
    local hashes, sums, began = {}, { ms = 0, events = 0, ok = 0, unknown = 0, strikes = 0 }, os.clock()
    for seed in seeds.each(FIRST, LAST) do
      local r = swarm.run(seed)
      if r.broken then error(('seed %d, %s, at %d ms: %s'):format(seed, r.phase, r.at, r.broken), 0) end
      hashes[#hashes + 1] = seed .. ' ' .. r.hash
      reports[seed] = r
      for k, v in pairs(sums) do sums[k] = v + r[k] end
    end
    -- The suite compares what the builds wrote here: a seed is the same everywhere.
    local file = assert(io.open(core.build .. '/swarm.hashes', 'w'))
    file:write(table.concat(hashes, '\n'), '\n')
    file:close()
    if os.getenv('SEEDS') then
      local s = os.clock() - began
      print(('%d s simulated in %.1f s: %.0f x; %d events, %.0f a second; %d ok, %d unknown, %d strikes'):format(
        sums.ms / 1000, s, sums.ms / 1000 / s, sums.events, sums.events / s, sums.ok, sums.unknown, sums.strikes))
    end
  end)

  it('tells what happened, the same when its seed is run again (bug 113), and in every build', function()
    local hashes = {}
    for i = 1, seeds.some(3) do
      local seed = 2 * i + 1
      local report, transcript = swarm.run(seed, nil, true)
      assert.same(reports[seed] or swarm.run(seed), report)
      assert.equal(transcript, (select(2, swarm.run(seed, nil, true))))
      hashes[#hashes + 1] = ('%d %s'):format(seed, tostring(core.C.hash64(transcript, #transcript)))
    end
    -- The suite compares these, too.
    local file = assert(io.open(core.build .. '/swarm.transcripts', 'w'))
    file:write(table.concat(hashes, '\n'), '\n')
    file:close()
  end)
end)
