-- tools/cluster/node_facts.lua: the zone, tags and priority that the options of tidelock.cluster give each node.
local node_facts = {}

---@alias tools.node_facts { zone?: string, tags?: table<string, string>, priority?: integer }

---@param options table
---@param id integer
---@return tools.node_facts
function node_facts.of(options, id)
  local tags = (options.tags or {})[id]
  return { zone = (options.zones or {})[id], tags = next(tags or {}) and tags, priority = (options.priorities or {})[id] }
end

---@param facts tools.node_facts
---@return string[] flags of `tidelock start`
---@return string[] tags as KEY=VALUE
function node_facts.flags(facts)
  local flags, tags = { facts.zone and '--zone=' .. facts.zone }, {}
  flags[#flags + 1] = facts.priority and '--priority=' .. facts.priority
  for key, value in pairs(facts.tags or {}) do
    tags[#tags + 1] = key .. '=' .. value
    flags[#flags + 1] = '--tag=' .. tags[#tags]
  end
  return flags, tags
end

---@param options table
---@return string[]? zones of all nodes, '' for one that has none; nil if no node has one
function node_facts.zones(options)
  local zones = {}
  for id = 1, options.nodes do zones[id] = (options.zones or {})[id] or '' end
  return next(options.zones or {}) and zones
end

local FORMS = { zones = "zones are strings by the ids of nodes: { 'a', 'b', 'c' }",
  tags = "tags are maps of strings by the ids of nodes: { [2] = { disk = 'ssd' } }" }

local function is_tags(tags)
  for key, value in pairs(type(tags) == 'table' and tags or { false }) do
    if type(key) ~= 'string' or key:find '=' or type(value) ~= 'string' then return false end
  end
  return true
end

--- Applies the rules of `tidelock start` to zones and tags, so that both modes refuse the same.
---@param options table
---@param nodes integer
---@return string? why they are invalid
function node_facts.check(options, nodes)
  for _, name in ipairs { 'zones', 'tags' } do
    if type(options[name] or {}) ~= 'table' then return FORMS[name] end
    for id, value in pairs(options[name] or {}) do
      local is_id = type(id) == 'number' and id >= 1 and id <= nodes and id % 1 == 0
      if not (is_id and (name == 'zones' and type(value) == 'string' or name == 'tags' and is_tags(value))) then return FORMS[name] end
      local valid, _, why = require 'tidelock.node'.check(name == 'zones' and { zone = value }
        or { tag = select(2, node_facts.flags(node_facts.of({ tags = { value } }, 1))) })
      if not valid then return ('node %d: %s'):format(id, why) end
    end
  end
end

return node_facts
