-- Cores under faults, by seed: safety while anything may happen, then heal, then liveness within a bound.
-- SEEDS=A..B runs others (make sim). A seed that fails is named; it is the whole bug report.
local core = require 'spec.support.core'
local cores = require 'spec.support.cores'
local members = require 'spec.support.members'
local C, open, run, leader_of, isolate, compact = cores.C, cores.open, cores.run, cores.leader_of, cores.isolate, cores.compact

local seeds = require 'spec.support.seeds'
local FIRST, LAST, ENOUGH = seeds.covering(30)

-- Every member has applied the same, one leads, no change is pending, and a fresh entry commits.
local function live_again(world, seed, settles)
  C.core_world_heal(world.w)
  for _ = 1, 100 do
    run(world, 100)
    local leader = leader_of(world)
    if leader then
      world.s:propose(leader, 1)
      run(world, 300)
      local now = world.s:status(leader)
      local same = now.commit == #now.log and #now.configuration.old_voters == 0
      for _, id in ipairs(members.all(now.configuration)) do
        same = same and world.s:glance(id).commit == #now.log and world.s:configuration(id).id == now.configuration.id
      end
      if same then
        -- A removed node that asks for votes disturbs nobody (thesis §4.2.3). A leader that is parked hands over by itself.
        if settles and not world.parked[leader] then run(world, 3000) end
        assert(world.s:glance(leader).term == now.term, ('seed %d: the leader was disturbed'):format(seed))
        return
      end
    end
  end
  error(('seed %d: not live within 40 s of healing'):format(seed), 0)
end

-- For 40 election time-outs entries are proposed all the time. One that cannot lead is handed nothing, so there is room for one transfer, and
-- for one attempt that fails.
local function writable(world, seed)
  local refused, parts = 0, 2000
  for _ = 1, parts do
    local leader = leader_of(world)
    if not leader or not world.s:propose(leader, 1) then refused = refused + 1 end
    run(world, 2)
  end
  assert(refused < parts / 10, ('seed %d: nobody took proposals for %d ms of %d'):format(seed, 2 * refused, 2 * parts))
end

-- Gives the world, how many snapshots were taken from a leader, and how many changes of members were appended.
local function swarm(seed)
  local random = core.random(seed)
  local nodes = ({ 1, 2, 3, 3, 5, 5, 7 })[random(7)]
  local options = { seed = seed, nodes = nodes, delay_ms_max = random(3) == 1 and random(150) or random(20),
    write_ms_max = random(4) == 1 and random(120) or random(10) }
  if random(2) == 1 then options.loss = random(200000) end
  if random(3) == 1 then options.duplication = random(100000) end
  local crashes, cuts = random(2) == 1, random(2) == 1
  local isolations = random(3) == 1
  local compactions, keep = random(3) > 1 and random(20), random(2) == 1 and random(30) or 0
  options.fetch_ms_max = random(3) == 1 and random(1500) or random(100)
  if random(2) == 1 then options.fetch_loss = random(500000) end
  local churn = random(2) == 1 and random(4, 20)
  if churn then
    nodes = random(7)
    options.nodes, options.voters = nodes, random(nodes)
    options.follow_priority = random(2) == 1
  end
  if random(3) == 1 then
    options.drift = random(100000)
    -- A voter's clock against the leader's, over an election time-out of 100 ms, and a millisecond that either cuts off.
    options.lease_drift_ms = math.ceil(2 * 100 * options.drift / (1000000 - options.drift)) + 2
  end
  -- Some cannot lead, for a while or to the end; somebody always can.
  local parks = random(2) == 1 and random(5, 40)
  local changes = 0
  local world = open(options)
  local steps = world.s
  for _ = 1, 300 do
    run(world, random(60))
    local at = random(nodes)
    local leader, up = leader_of(world), steps:glance(at).up
    if leader and random(3) > 1 then steps:propose(leader, random(5)) end
    -- One that leads no more, and does not know it yet, gets entries that conflict with those of the others.
    if isolations and random(5) == 1 and up then steps:propose(at, random(8)) end
    if isolations and leader and random(20) == 1 then isolate(world, leader, true) end
    if isolations and random(12) == 1 then isolate(world, at, false) end
    if compactions and random(compactions) == 1 then compact(world, at, random(keep + 1) - 1) end
    if churn and random(churn) == 1 then
      changes = changes + members.churn(steps, leader and random(4) > 1 and leader or at, nodes, random)
    end
    if parks and random(parks) == 1 then
      local standing = at > 1 and ({ 'able', 'last-choice', 'unable' })[random(3)] or 'able'
      steps:park(at, standing)
      world.parked[at] = standing ~= 'able'
    end
    if random(15) == 1 and up then steps:campaign(at) end
    if leader and random(15) == 1 then steps:transfer(leader, random(0, nodes)) end
    -- A lease that lasts too long shows in reads of whoever leads no more, and has not heard of it.
    if options.lease_drift_ms and leader and random(12) == 1 then
      steps:transfer(leader, 0)
      run(world, random(10))
      if isolations then isolate(world, leader, true) end
    end
    for id = 1, options.lease_drift_ms and nodes or 0 do if steps:glance(id).up then steps:read(id, true) end end
    if up and random(4) == 1 then steps:read(at, options.lease_drift_ms ~= nil) end
    if crashes and random(12) == 1 and up then steps:crash(at, 0) end
    if crashes and random(6) == 1 then C.core_world_start(world.w, random(nodes)) end
    if cuts and random(15) == 1 then C.core_world_cut(world.w, at, random(nodes), true) end
    if cuts and random(10) == 1 then C.core_world_cut(world.w, random(nodes), random(nodes), false) end
  end
  live_again(world, seed, not options.follow_priority)
  writable(world, seed)
  return world, tonumber(C.core_world_snapshots_taken(world.w)), changes
end

-- All of three nodes read by lease again and again.
local function read_for(world, random, times)
  for _ = 1, times do
    run(world, random(0, 4))
    for id = 1, 3 do world.s:read(id, true) end
  end
end

-- A leader that reads by lease is cut off for as long as others need to campaign, is heard for a moment, and is cut off again. Disks are
-- slow, so what one has voted for is durable late, and others hear of the term before.
local function flicker(seed)
  local random = core.random(seed)
  local world = open { seed = seed, delay_ms_max = random(2, 8), write_ms_max = random(5, 30), lease_drift_ms = 2 }
  for _ = 1, 20 do
    run(world, random(150, 300))
    local leader = leader_of(world)
    if leader then
      -- One that hands over may be cut off before it hears who leads.
      if random(3) == 1 then
        world.s:transfer(leader, 0)
        run(world, random(0, 12))
      end
      isolate(world, leader, true)
      read_for(world, random, 10)
      run(world, random(70, 110))
      for other = 1, 3 do
        if other ~= leader then
          world.s:campaign(other)
          run(world, random(0, 12))
        end
      end
      isolate(world, leader, false)
      run(world, random(4, 30))
      isolate(world, leader, true)
      read_for(world, random, 30)
      isolate(world, leader, false)
    end
  end
end

describe('cores under faults', function()
  it(('stay safe and come back, seeds %s to %s'):format(FIRST, LAST), function()
    local taken, changed = 0, 0
    for seed in seeds.each(FIRST, LAST) do
      local _, snapshots, changes = swarm(seed)
      taken, changed = taken + snapshots, changed + changes
    end
    if not ENOUGH then return pending(seeds.TOO_FEW) end
    assert(taken > 0, 'no snapshot was taken: these seeds show nothing of them')
    assert(changed > 0, 'no change of members was made: these seeds show nothing of them')
  end)

  it('read by lease what is committed, while leaders come and go', function()
    for seed = FIRST, LAST + 100 do flicker(seed) end
  end)

  it('do the same for the same seed', function()
    assert.equal(tostring(C.core_world_hash(swarm(77).w)), tostring(C.core_world_hash(swarm(77).w)))
  end)
end)

describe('three quiet cores', function()
  it('elect one leader, and commit what it is given', function()
    local world = open { seed = 5 }
    run(world, 1000)
    assert.is_true(world.s:propose(leader_of(world), 10))
    run(world, 200)
    for id = 1, 3 do assert.equal(12, world.s:glance(id).commit) end
  end)

  it('give up leadership without a majority (thesis §6.2), and do not raise the term alone (§9.6)', function()
    local world = open { seed = 6 }
    run(world, 1000)
    local leader = leader_of(world)
    local term = world.s:glance(leader).term
    isolate(world, leader, true)
    run(world, 3000)
    assert.not_equal('leader', world.s:glance(leader).role)
    assert.equal(term, world.s:glance(leader).term)
  end)

  it('answer reads only while they lead (thesis §6.4)', function()
    local world = open { seed = 8 }
    run(world, 1000)
    local leader = leader_of(world)
    world.s:read(leader, false)
    run(world, 100)
    assert.equal('answered', (world.s:read_state(1)))
    for id = 1, 3 do C.core_world_cut(world.w, id, leader, true) end
    world.s:read(leader, false)
    run(world, 1000)
    assert.not_equal('answered', (world.s:read_state(2)))
  end)
end)
