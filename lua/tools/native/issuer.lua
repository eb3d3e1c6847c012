-- tools/native/issuer.lua: a node's check of the keys of a login provider (wire/issuer.h).
local native, wire = require 'tools.native', require 'tidelock.wire'
if jit then jit.off(true, true) end

local issuer = {}

--- Returns why a node would refuse this key; nil if it would accept it.
---@param key any[] kid, algorithm, first, second
---@return string?
function issuer.key_fault(key)
  if type(key[1]) ~= 'string' then return 'its kid is not a string' end
  local with_this_key = assert(wire.pack { 'issuer', 'audience', {}, { key } })
  return native.string(native.C.issuer_check(native.slice(with_this_key), native.C.RUNTIME_NEWEST))
end

return issuer
