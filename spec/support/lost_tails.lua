-- spec/support/lost_tails.lua: a search over bare cores whose logs lose their ends at any moment. src/tools/sim/cores/core_losses.h has
-- the promise that it checks.
--
-- A hole in the election rule needs several faults within one election, which independent faults almost never give. So a seed alternates
-- between calm periods and bursts: a few writes, campaigns, losses and restarts, in random order. `make bugs` checks that it finds the
-- known holes, so run their mutants after you change a probability.
local core = require 'spec.support.core'
local cores = require 'spec.support.cores'
local members = require 'spec.support.members'
local C, ffi, random = cores.C, core.ffi, math.random

local BURSTS, CALM_MS = 10, 300

local lost_tails = {}

---@class Burst
---@field world CoreWorld
---@field losses ffi.cdata*[] the kinds of loss that may happen
---@field committed integer the commit index before the burst
---@field leader integer
---@field starved integer gets no entries, so that it lacks the writes of the burst
---@field repairing integer|false each node that restarts hears that this one is repairing its log
---@field looping integer|false crashes whenever its term is not yet durable

-- Like cores.run, but the promise may allow a loss. The world cannot continue after one.
---@param world CoreWorld
---@param ms integer
---@return string? excuse why a leader was allowed to lack a committed entry
function lost_tails.run(world, ms)
  local broken = C.core_world_run(world.w, ms)
  if broken == nil then return nil end
  return ffi.string(broken):match 'an allowed loss: (.*) %(' or error(ffi.string(broken), 0)
end

local function pick(list) return list[random(#list)] end
local function node_of(burst, id) return C.stepper_node(burst.world.s.s, id) end
local function is_up(burst, id) return node_of(burst, id).raft ~= nil end

-- --- faults: each gets a burst and a node ---

local function crash(burst, id)
  if is_up(burst, id) then burst.world.s:crash(id, pick { 0, 0, 0, 1 }) end
end

local function restart(burst, id)
  crash(burst, id)
  C.core_world_start(burst.world.w, id)
  if burst.repairing and burst.repairing ~= id then C.stepper_peer_starts(burst.world.s.s, id, burst.repairing, 100) end
end

local function lose(burst, id)
  crash(burst, id)
  local recent = math.max(0, tonumber(node_of(burst, id).disk_last) - burst.committed)
  C.stepper_lose(burst.world.s.s, id, random(4) > 1 and recent or random(recent + 2), pick(burst.losses))
  if random(8) > 1 then restart(burst, id) end
end

local function propose(burst)
  for id = 1, burst.world.nodes do
    if is_up(burst, id) then burst.world.s:propose(id, 1) end
  end
end

local function campaign(burst, id)
  local steps = burst.world.s
  local now = steps:glance(id)
  if not now.up then return end
  if now.role == 'leader' then steps:step_down(id, 'a fault') elseif now.leader > 0 then steps:gone(id, now.leader) end
  steps:campaign(id)
end

local function change_members(burst, id)
  members.churn(burst.world.s, cores.leader_of(burst.world) or id, burst.world.nodes, random)
end

local OTHER_FAULTS = {
  crash, restart, lose, campaign,
  function(burst, id) C.core_world_cut(burst.world.w, id, random(burst.world.nodes), random(3) > 1) end,
  function(burst, id) cores.isolate(burst.world, id, random(2) == 1) end,
  function(burst, id) C.core_world_starve(burst.world.w, id, random(2) == 1) end,
  function(burst, id) cores.compact(burst.world, id, random(0, 3)) end,
}

-- --- bursts ---

---@param world CoreWorld
---@param losses ffi.cdata*[]
---@return Burst
local function begin_burst(world, losses)
  local leader, followers = cores.leader_of(world) or random(world.nodes), {}
  for id = 1, world.nodes do
    if id ~= leader then followers[#followers + 1] = id end
  end
  local starved = table.remove(followers, random(#followers))
  C.core_world_starve(world.w, starved, true)
  local options = C.core_world_options(world.w)
  options.loss, options.stalls, options.duplication = pick { 0, 0, 200000 }, pick { 0, 200000, 400000 }, pick { 0, 300000 }
  options.delay_ms_max, options.write_ms_max = pick { 2, 10 }, pick { 2, 10, 30 }
  return { world = world, losses = losses, committed = world.s:committed(), leader = leader, starved = starved,
    repairing = pick { false, leader, leader, random(world.nodes) }, looping = pick { false, pick(followers) } }
end

---@param burst Burst
---@param changes_members boolean
---@return { inject: fun(burst: Burst, id: integer), id: integer }[]
local function draw_faults(burst, changes_members)
  local faults, nodes = {}, burst.world.nodes
  local function add(count, inject, id)
    for _ = 1, count do faults[#faults + 1] = { inject = inject, id = id } end
  end
  add(pick { 1, 1, 2 }, propose)
  add(pick { 1, 1, 2 }, campaign, pick { burst.leader, burst.starved })
  add(pick { 1, 1, 2 }, lose, pick { burst.leader, burst.leader, random(nodes) })
  add(burst.looping and random(3) or 0, restart, burst.looping)
  add(changes_members and 2 or 0, change_members, burst.leader)
  for _ = 1, pick { 0, 0, 1, 3 } do add(1, pick(OTHER_FAULTS), random(nodes)) end
  return faults
end

---@param burst Burst
---@param ms integer
---@return string? excuse
local function pause(burst, ms)
  local looping = burst.looping
  if not looping then return lost_tails.run(burst.world, ms) end
  for _ = 1, ms do
    local excuse = lost_tails.run(burst.world, 1)
    if excuse then return excuse end
    local node = node_of(burst, looping)
    if node.effects.term > node.disk_term then
      if random(2) == 1 then C.core_world_cut(burst.world.w, burst.starved, looping, true) end
      restart(burst, looping)
    end
  end
end

---@param burst Burst
---@param changes_members boolean
---@return string? excuse
local function run_burst(burst, changes_members)
  local faults, longest_ms = draw_faults(burst, changes_members), pick { 20, 40, 80 }
  while #faults > 0 do
    local fault = table.remove(faults, random(#faults))
    fault.inject(burst, fault.id)
    local excuse = pause(burst, random(longest_ms))
    if excuse then return excuse end
  end
  return lost_tails.run(burst.world, random(200))
end

-- Raises an error, which names the seed, if the cores break the promise.
---@param seed integer
---@return string? excuse of the allowed loss that ended the run, if there was one
function lost_tails.search(seed)
  core.random(seed)
  local nodes, changes_members = pick { 3, 3, 3, 3, 3, 3, 4, 5 }, random(5) == 1
  -- Pre-votes only prevent some campaigns, so most seeds do without them.
  local world = cores.open { seed = seed, nodes = nodes, voters = changes_members and random(nodes) or nodes, lossy_logs = true,
    no_pre_vote = random(4) > 1, lease_drift_ms = random(5) == 1 and 2 or 0 }
  local losses = pick { { C.CORE_LOSS_SILENT }, { C.CORE_LOSS_KNOWN_END, C.CORE_LOSS_UNKNOWN_END } }
  for _ = 1, BURSTS do
    local excuse = lost_tails.run(world, CALM_MS) or run_burst(begin_burst(world, losses), changes_members)
    if excuse then return excuse end
    C.core_world_heal(world.w)
  end
  return lost_tails.run(world, CALM_MS)
end

return lost_tails
