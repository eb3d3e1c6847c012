-- tools/cluster/links.lua: the delays of single links: the latency that a script describes, and the slowdowns that it causes.
local links = {}
links.__index = links

local MS_MAX = 60000
local FORM = "latency lists two zones or node ids and the ms in each direction: { { 'berlin', 'paris', 10 }, { 1, 2, 40 } }"

--- Returns the links between two places, each a zone, a node's id, or nil for any node.
---@return integer[][]
local function between(options, from, to)
  local function is_at(id, place) return place == nil or place == id or place == (options.zones or {})[id] end
  local list = {}
  for a = 1, options.nodes do
    for b = 1, options.nodes do list[#list + 1] = a ~= b and is_at(a, from) and is_at(b, to) and { a, b } or nil end
  end
  return list
end

--- Sets a delay of the links between two places.
---@return string? why it cannot
local function set(self, delays, from, to, ms)
  local list = between(self.options, from, to)
  if type(ms) ~= 'number' or ms < 0 or ms > MS_MAX or ms % 1 ~= 0 then return ('give a whole number of ms from 0 to %d'):format(MS_MAX) end
  if not list[1] then return ('no link leads from %s to %s; name zones or nodes'):format(tostring(from or 'any'), tostring(to or 'any')) end
  if self.is_direct then return 'no proxy runs between the nodes, because cluster{} has direct = true' end
  for _, link in ipairs(list) do delays[link[1] * 100 + link[2]] = ms end
end

---@param options table of the cluster, with `nodes`
---@param mode 'live'|'sim'
---@return table? links
---@return string? why the option `latency` is invalid
function links.new(options, mode)
  local self = setmetatable({ options = options, is_direct = mode == 'live' and options.direct, latency = {}, slowed = {} }, links)
  local rows = options.latency or {}
  for key, row in pairs(type(rows) == 'table' and rows or { false }) do
    if type(key) ~= 'number' or type(row) ~= 'table' or not (row[1] and row[2]) then return nil, FORM end
    for field in pairs(row) do if field ~= 1 and field ~= 2 and field ~= 3 then return nil, FORM end end
    local why = set(self, self.latency, row[1], row[2], row[3]) or set(self, self.latency, row[2], row[1], row[3])
    if why then return nil, 'latency: ' .. why end
  end
  return self
end

--- Gives the delays to the proxy or the simulated world of a cluster's nodes.
---@param back table
function links:apply(back)
  for _, link in ipairs((next(self.latency) or next(self.slowed)) and between(self.options) or {}) do
    local name, network = link[1] * 100 + link[2], back.proxy or back.world
    network:link(link[1], link[2], self.latency[name] or 0, self.slowed[name] or 0)
  end
end

--- Delays each message from one place to another by up to `ms` more than their latency.
---@return boolean done
---@return string? why
function links:slow(back, from, to, ms)
  local why = ms ~= 0 and back.no_link_faults or set(self, self.slowed, from, to, ms)
  if not why then self:apply(back) end
  return not why, why
end

--- Ends all slowdowns. The latency stays.
---@param back table
function links:heal(back)
  if next(self.slowed) then self:slow(back, nil, nil, 0) end
end

return links
