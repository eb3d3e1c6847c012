-- tools/packed.lua: builds MessagePack from packed parts, and splits it into them.
local wire = require 'tidelock.wire'

local packed = {}

packed.NIL = '\192'

--- Builds a list of n values, which are already packed. Missing ones become nil, which a Lua list cannot hold.
---@param n integer
---@param list table<integer, string>
---@return string
function packed.list(n, list)
  local out = { n < 16 and string.char(0x90 + n) or '\220' .. string.char(math.floor(n / 256), n % 256) }
  for i = 1, n do out[i + 1] = list[i] or packed.NIL end
  return table.concat(out)
end

--- Returns the values that follow each other in the payload of an entry, each still packed: at most three.
---@param payload string
---@return string[]
function packed.values(payload)
  for count = 3, 1, -1 do
    local parts = wire.parts(string.char(0x90 + count) .. payload)
    if parts then return parts end
  end
  return {}
end

return packed
