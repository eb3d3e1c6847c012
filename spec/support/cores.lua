-- spec/support/cores.lua: a world of bare cores (spec/support/sim/core_world.h), for the specs that search it by seed.
local core = require 'spec.support.core'
local ffi = core.ffi
local C = core.load('cli/native.h', 'spec/support/sim/core_world.h')
local stepper = require 'tools.native.stepper'

local cores = { C = C }

---@class CoreWorld
---@field w ffi.cdata* the world
---@field s table its stepper
---@field nodes integer
---@field parked table<integer, boolean> the nodes that cannot lead

---@param options table fields of struct core_world_options
---@return CoreWorld
function cores.open(options)
  local usual = { seed = 1, nodes = 3, delay_ms_max = 5, write_ms_max = 3, fetch_ms_max = 50, election_ms = 100, heartbeat_ms = 20 }
  local o = ffi.new('struct core_world_options', usual)
  for k, v in pairs(options) do o[k] = v end
  local w = ffi.gc(C.core_world_new(o), C.core_world_free)
  return { w = w, s = stepper.wrap(C.core_world_stepper(w)), nodes = o.nodes, parked = {} }
end

-- Raises an error if a check fails.
---@param world CoreWorld
---@param ms integer
function cores.run(world, ms)
  local broken = C.core_world_run(world.w, ms)
  if broken ~= nil then error(ffi.string(broken), 0) end
end

---@param world CoreWorld
---@return integer? leader of the highest term
function cores.leader_of(world)
  local best, term
  for id = 1, world.nodes do
    local now = world.s:glance(id)
    if now.role == 'leader' and (not best or now.term > term) then best, term = id, now.term end
  end
  return best
end

---@param world CoreWorld
---@param id integer
---@param cut boolean
function cores.isolate(world, id, cut)
  for other = 1, world.nodes do
    C.core_world_cut(world.w, id, other, cut)
    C.core_world_cut(world.w, other, id, cut)
  end
end

-- Takes a snapshot of what is committed and durable at a node, and keeps some entries behind it.
---@param world CoreWorld
---@param id integer
---@param keep integer
function cores.compact(world, id, keep)
  local now = world.s:glance(id)
  local index = now.up and math.min(now.commit, now.durable)
  if now.up then world.s:compact(id, index, math.max(0, index - keep)) end
end

return cores
