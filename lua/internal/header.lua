-- internal/header.lua: the MessagePack header of a list or a map whose elements are packed separately.

-- The first byte of each form: with the count in its low four bits, before a count of two bytes, and before one of four.
local FORMS = { list = { 0x90, 0xDC, 0xDD }, map = { 0x80, 0xDE, 0xDF } }

--- Returns the shortest header, which is the one that wire.pack writes.
---@param kind 'list'|'map'
---@param count integer of elements, or of pairs
---@return string
return function(kind, count)
  local fixed, short, long = unpack(FORMS[kind])
  local function byte(position) return math.floor(count / 256 ^ position) % 256 end
  if count < 16 then return string.char(fixed + count) end
  if count < 65536 then return string.char(short, byte(1), byte(0)) end
  return string.char(long, byte(3), byte(2), byte(1), byte(0))
end
