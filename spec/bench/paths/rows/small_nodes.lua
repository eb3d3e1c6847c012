-- small_nodes.lua: Lua that makes tables, on a small node beside a large one. Both hold all items, so their heaps are in use.
local expect, loop_side, server_side = require 'expect', require 'loop_side', require 'server_side'
local json, thousands = require 'tidelock.json', require 'report'.thousands

local LOOPS, DECODES = 200, 20 -- in each command

---@param work string
---@param side fun(node: paths.node): paths.side
---@return paths.row
local function row(work, side)
  local function start(s) return side(s:filled_node(512)), side(s:filled_node(2048)) end
  return { work = 'node of 512 MiB: ' .. work, peer = 'node of 2 GiB', goal = 1.3, start = start }
end

---@param inputs paths.inputs
---@return paths.row[]
return function(inputs)
  local loops, steps = require 'loops'(inputs)
  local decoded, listed = inputs.list(inputs.size(1000)), inputs.list(inputs.size(10000))
  local text = json.encode(decoded)
  return {
    row(thousands(steps) .. ' new records', function(node) return loop_side(node, 'new_records', loops.new_records(), LOOPS) end),
    row(('`json.decode` of %s records'):format(thousands(#decoded)), function(node)
      return server_side(node, function() expect(decoded[#decoded], node.client:call('paths.decode', text, DECODES)) end, DECODES)
    end),
    row(('`map:list` of %s rows'):format(thousands(#listed)), function(node)
      return server_side(node, function() expect(listed, node.client:query('paths.list', #listed)) end)
    end),
  }
end
