-- tools/packed.lua: builds MessagePack from packed parts, and splits it into them.
local header, wire = require 'internal.header', require 'tidelock.wire'

local packed = {}

packed.NIL = '\192'

--- Builds a list of n values, which are already packed. Missing ones become nil, which a Lua list cannot hold.
---@param n integer
---@param list table<integer, string>
---@return string
function packed.list(n, list)
  local out = { header('list', n) }
  for i = 1, n do out[i + 1] = list[i] or packed.NIL end
  return table.concat(out)
end

--- Builds a map of values that are already packed.
---@param fields table<string, string>
---@return string
function packed.map(fields)
  local out = {}
  for i, name in ipairs(require 'internal.names'.sorted(fields)) do out[i] = wire.pack(name) .. fields[name] end
  return header('map', #out) .. table.concat(out)
end

--- Returns the values that follow each other in the payload of an entry, each still packed: at most three.
---@param payload string
---@return string[]
function packed.values(payload)
  for count = 3, 1, -1 do
    local parts = wire.parts(header('list', count) .. payload)
    if parts then return parts end
  end
  return {}
end

local function hide(part) return ('x'):rep(#part) end

--- Packs arguments, given as a JSON list. null stands for an omitted argument; elsewhere lists cannot contain null.
---@param text string
---@return string? bytes, string? why
function packed.from_json(text)
  local plain = text:gsub('\\.', 'xx'):gsub('"[^"]*"', hide)
  local from, inside = plain:match '^%s*%[()(.*)%]%s*$'
  if not inside or not inside:find 'null' then return wire.json_pack(text) end
  local list, n = {}, 0
  for first, last in (inside:gsub('%b[]', hide):gsub('%b{}', hide) .. ','):gmatch '()[^,]*(),' do
    local element = text:sub(from + first - 1, from + last - 2)
    n = n + 1
    if not element:find '^%s*null%s*$' then
      local bytes, why = wire.json_pack(element)
      if not bytes then return nil, why end
      list[n] = bytes
    end
  end
  return packed.list(n, list)
end

return packed
