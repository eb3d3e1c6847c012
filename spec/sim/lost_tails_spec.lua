-- The promise of the election rule (src/raft/ballot.c) on bare cores whose logs lose their ends: a search by seed, and the promise's limits.
local cores = require 'spec.support.cores'
local lost_tails = require 'spec.support.lost_tails'
local seeds = require 'spec.support.seeds'
local C, run, leader_of, isolate = cores.C, cores.run, cores.leader_of, cores.isolate

local DOWN = 'the holder is down or cut off'
local NOT_ASKED = "the holder is not a voter in the leader's log"

-- Restarts nodes together, after each has lost so many entries.
---@param world CoreWorld
---@param counts table<integer, integer> by id
---@param loss ffi.cdata*
local function lose(world, counts, loss)
  for id = 1, world.nodes do
    if counts[id] then
      world.s:crash(id, 0)
      C.stepper_lose(world.s.s, id, counts[id], loss)
    end
  end
  for id = 1, world.nodes do
    if counts[id] then C.core_world_start(world.w, id) end
  end
end

-- Lets a node win the next term, and stores its first entry on no other node. The others do not time out meanwhile.
---@param world CoreWorld
---@param id integer
local function elect_alone(world, id)
  for other = 1, world.nodes do C.core_world_starve(world.w, other, true) end
  world.s:campaign(id)
  run(world, 30)
  assert.equal(id, leader_of(world))
end

describe('cores whose logs lose their ends', function()
  it('keep each committed entry that the election rule promises to keep', function()
    local first, last, enough = seeds.covering(300)
    local excused = {}
    for seed in seeds.each(first, last) do excused[lost_tails.search(seed) or 'nothing is lost'] = true end
    if not enough then return pending(seeds.TOO_FEW) end
    for _, outcome in ipairs { 'nothing is lost', DOWN, NOT_ASKED } do assert(excused[outcome], 'no seed ends with: ' .. outcome) end
  end)
end)

describe('a running voter cannot keep an entry, even if every loss leaves evidence,', function()
  it('if all old voters have lost the change that made it a voter', function()
    local world = cores.open { lossy_logs = true, voters = 2 }
    run(world, 1000)
    assert.equal('taken', world.s:change(leader_of(world), { voters = { 1, 2, 3 } }, 1, true))
    run(world, 200)
    assert.equal(4, world.s:glance(3).commit)
    lose(world, { 2, 2 }, C.CORE_LOSS_KNOWN_END)
    world.s:campaign(1)
    assert.equal(NOT_ASKED, lost_tails.run(world, 100))
  end)

  it('if all voters have lost the entry of a later term that committed it (Figure 8)', function()
    local world = cores.open { lossy_logs = true, delay_ms_max = 1, write_ms_max = 1 }
    elect_alone(world, 3)
    elect_alone(world, 1)
    isolate(world, 1, true)
    C.core_world_starve(world.w, 2, false)
    run(world, 1000)
    assert.same({ { 1, 3 }, { 1, 2, 4 }, 3 }, { world.s:status(1).log, world.s:status(2).log, world.s:committed() })
    isolate(world, 1, false)
    lose(world, { [2] = 1, [3] = 1 }, C.CORE_LOSS_KNOWN_END)
    assert.equal('the holder lacks the later entry that committed it', lost_tails.run(world, 1000))
  end)
end)
