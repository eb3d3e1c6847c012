-- Seeds of the simulator in which views have almost no room, so that nodes pause (src/tools/sim/swarm/tight_memory.c).
-- SEEDS=A..B runs others.
local seeds = require 'spec.support.seeds'
local swarm = require 'spec.support.swarm'

local FIRST, LAST, ARE_ENOUGH = seeds.covering(50)

-- Few seeds reach these events, so only a long run requires them. replica_pause_spec.lua has a case for each.
local IS_RARE = { cancelled = true, installed = true }
local IS_LONG_RUN = LAST - FIRST + 1 >= 1000

local function bit_of(fault) return bit.lshift(1ULL, tonumber(swarm.C.fault_named(fault))) end

-- A list of faults that names `tight-memory` or `snapshot-rot` has that fault in every seed. Clients have sessions in even seeds.
local function options_of(seed)
  return {
    faults = bit.bnot(bit_of 'snapshot-rot'),
    streams = seed % 3 == 1,
    format = seed % 5 < 2,
    -- These seeds compact often. If each job of a disk also takes seconds, status can call it hung while writes are still served.
    ignores_status = true,
    churn = seed % 7 < 2 and seed % 7 + 1 or 0,
  }
end

describe('a swarm with tight memory', function()
  it(('pauses safely, seeds %d to %d'):format(FIRST, LAST), function()
    local failed, sums = {}, { round_trips = 0, granted = 0, events_watched = 0 }
    for seed in seeds.each(FIRST, LAST) do
      local r = swarm.run(seed, options_of(seed))
      if r.broken then failed[#failed + 1] = ('seed %d, %s, at %d ms: %s'):format(seed, r.phase, r.at, r.broken) end
      for _, name in ipairs { 'round_trips', 'granted', 'events_watched' } do sums[name] = sums[name] + r[name] end
      for name, count in pairs(r.pauses) do sums[name] = (sums[name] or 0) + count end
    end
    if os.getenv 'SEEDS' then
      for name, count in pairs(sums) do print(name, count) end
    end
    if failed[1] then error(table.concat(failed, '\n'), 0) end
    if not ARE_ENOUGH then return pending(seeds.TOO_FEW) end
    for name, count in pairs(sums) do
      if IS_LONG_RUN or not IS_RARE[name] then assert.is_true(count > 0, name) end
    end
  end)
end)
