-- spec/support/seeds.lua: which seeds a spec runs.
--
-- A build with sanitizers takes some five times as long for each, so it runs a share of them: what it looks for, a wrong use of memory, shows
-- in most seeds. The build without sanitizers that checks the invariants, too, runs most (MODE=checked). suite.sh names its share, and that
-- of the release (SEEDS_SHARE).
local progress = require 'spec.support.progress'

local FIRST = assert(tonumber(os.getenv 'FIRST_SEED' or 1), 'FIRST_SEED must be a number')
local SHARE = tonumber(os.getenv 'SEEDS_SHARE') or (os.getenv('TIDELOCK_BUILD') or ''):find('san', 1, true) and 0.1 or 1

local seeds = {}

-- The share that this build runs of `count` seeds. -> a whole number, 1 or more
function seeds.some(count) return math.ceil(count * SHARE) end

-- `count` where the share is a tenth or more, and half of it under the sanitizers of `make test-more`. -> a whole number, 1 or more
function seeds.most(count) return math.min(count, seeds.some(10 * count)) end

-- By how much to step through what is tried one after the other: a build with sanitizers passes over most of it. -> a whole number, 1 or more
function seeds.step() return math.ceil(0.5 / SHARE) end

-- The first and the last seed to run: of SEEDS=A..B (`make sim`), else the share of `count`, from FIRST_SEED or 1. -> two numbers
-- `make new-seeds` runs each spec that calls this, `covering` or `shifted`, so its cases must hold for any seed.
function seeds.range(count)
  local first, last = (os.getenv('SEEDS') or ''):match('^(%d+)%.%.(%d+)$')
  if first then return tonumber(first), tonumber(last) end
  return FIRST, FIRST + seeds.some(count) - 1
end

-- Like `range`, for a spec that checks that its seeds reached every rare event, which takes all of them. A share of a half (FULL=1) runs all.
-- -> the first seed, the last, and whether they are enough. If not, the case ends with `pending(seeds.TOO_FEW)`.
function seeds.covering(count)
  local first, last = seeds.range(count)
  if SHARE >= 0.5 and not os.getenv 'SEEDS' then last = first + count - 1 end
  return first, last, last - first + 1 >= count
end

-- Moves a range by FIRST_SEED, for a spec that computes its own share.
---@param first integer
---@param last integer
---@return integer first
---@return integer last
function seeds.shifted(first, last) return FIRST + first - 1, FIRST + last - 1 end

-- Iterates over seeds, and reports each as progress: `for seed in seeds.each(seeds.range(100))`.
---@param first integer
---@param last integer
---@return fun(): integer?
function seeds.each(first, last)
  local seed = first - 1
  return function()
    if seed >= last then return nil end
    seed = seed + 1
    progress.step(('seed %d'):format(seed))
    return seed
  end
end

seeds.TOO_FEW = 'its seeds passed, but are too few to check that they reach every event: FULL=1 does'

return seeds
