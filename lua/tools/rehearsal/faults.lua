-- tools/rehearsal/faults.lua: the faults of one seed of a rehearsal. The first strikes while the deploy runs.
local faults = {}
faults.__index = faults

local LASTS_MS, STEP_MS, AROUND_MS = 2500, 12, 3000

local function crash(cluster, id)
  if not cluster.world:look(id) then return nil end
  cluster.world:crash(id)
  return function() cluster.start(id) end
end

local function cut_off(cluster, id, on)
  for other = 1, cluster.nodes do
    if other ~= id then
      cluster.world:cut(id, other, on)
      cluster.world:cut(other, id, on)
    end
  end
end

-- Each strikes at a node, for `ms`. It returns the function that mends it, or true if it ends by itself; nil: it could not strike.
local kinds = {
  { 'crash', crash },
  { 'partition', function(cluster, id)
    cut_off(cluster, id, true)
    return function() cut_off(cluster, id, false) end
  end },
  { 'pause', function(cluster, id, ms)
    if not cluster.world:look(id) then return nil end
    cluster.world:pause(id, ms)
    return true
  end },
  { 'blackout', function(cluster)
    for id = 1, cluster.nodes do crash(cluster, id) end
    return function() for id = 1, cluster.nodes do cluster.start(id) end end
  end },
  { 'loss', function(cluster)
    cluster.world:lose(0.2, 0.05, 0.1)
    return function() cluster.world:lose(0, 0, 0) end
  end },
  { 'slow disk', function(cluster, id)
    cluster.slow(id, 100)
    return function() cluster.slow(id) end
  end },
  { 'snapshot', function(cluster, id) return cluster.ask('tidelock.snapshot', '\144', { node = id, timeout = LASTS_MS }) and true end },
}

--- Draws the faults.
---@param cluster table draw(n), nodes, world, leader() -> id or nil, start(id), slow(id, ms), ask
---@param deploy_at integer virtual ms
---@param entries integer that the deploy takes
function faults.draw(cluster, deploy_at, entries)
  local self, draw = setmetatable({ cluster = cluster, list = {}, struck = 0 }, faults), cluster.draw
  for i = 1, 1 + draw(4) do
    local at = deploy_at + (i == 1 and draw(STEP_MS * entries) or draw(AROUND_MS + STEP_MS * entries) - AROUND_MS / 3)
    local one = { kind = kinds[draw(i == 1 and 4 or #kinds)], at = at, lasts = draw(LASTS_MS), at_leader = draw(3) > 1,
      id = draw(cluster.nodes) }
    self.list[i] = one
  end
  return self
end

--- Strikes and mends what is due.
---@return boolean calm all faults have struck, and are mended
function faults:turn()
  local cluster, calm = self.cluster, true
  local now = cluster.world:now()
  for _, one in ipairs(self.list) do
    if not one.ends_at and now >= one.at then
      local id = one.at_leader and cluster.leader() or one.id
      one.ends_at, one.mend = now + one.lasts, one.kind[2](cluster, id, one.lasts)
      if one.mend then
        self.struck = self.struck + 1
        cluster.world:tell(one.kind[1], ('%s for %d ms'):format(one.kind[1], one.lasts), id)
      end
    elseif one.mend and now >= one.ends_at then
      if one.mend ~= true then one.mend() end
      one.mend = nil
    end
    calm = calm and one.ends_at ~= nil and not one.mend
  end
  return calm
end

return faults
