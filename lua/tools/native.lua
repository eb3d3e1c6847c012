-- tools/native.lua: the simulator's C functions, through LuaJIT's FFI. src/cli/native.h names the headers.
--
-- C does not check what it gets: a wrong pointer or number ends the process. So only the modules in lua/tools/native/ call these functions.
-- They check what a user can get wrong, and raise an error that says it. The binary exports the functions that they call through `C`.
-- Each turns the compiler off for itself: Debian's LuaJIT compiles some code wrongly, and the time is spent in C.
local ffi = require 'ffi'
ffi.cdef(require 'internal.declarations')

local new_slice, new_buffer = ffi.typeof 'struct slice', ffi.typeof 'struct buffer'
local native = { ffi = ffi, C = ffi.C, kept = {} }

local KEPT, kept_at = 64, 0

-- Returns `value`, if it is a whole number from `low` to `high`. Otherwise raises an error that begins with `what`.
function native.whole(what, value, low, high)
  if type(value) == 'number' and value >= low and value <= high and value % 1 == 0 then return value end
  error(('%s: wants a whole number from %.0f to %.0f'):format(what, low, high), 0)
end

-- Returns a slice of a text. The last few texts are kept alive: a temporary one may be in no variable while C reads it.
function native.slice(text)
  if type(text) ~= 'string' then text = type(text) == 'number' and tostring(text) or error('wants text, not a ' .. type(text), 0) end
  kept_at = kept_at % KEPT + 1
  native.kept[kept_at] = text
  return new_slice(text, #text)
end

-- Returns the bytes of a slice or a buffer.
function native.text(slice)
  return slice.size == 0 and '' or ffi.string(slice.data, slice.size)
end

-- Returns the text of a char pointer; nil for NULL.
function native.string(pointer)
  return pointer ~= nil and ffi.string(pointer) or nil
end

-- Returns the 16 hexadecimal digits of a uint64_t.
function native.hex(number)
  return ('%08x%08x'):format(tonumber(number / 2 ^ 32), tonumber(number % 2 ^ 32))
end

-- Returns an empty buffer, which the collector frees.
function native.buffer()
  return ffi.gc(new_buffer(), native.C.buffer_close)
end

-- Empties an object whose memory was freed. Its methods raise an error from now on: "the cluster was closed".
function native.close(object, what)
  for field in pairs(object) do object[field] = nil end
  setmetatable(object, { __index = function() error(what .. ' was closed', 0) end })
end

-- Returns the MessagePack list of some texts.
function native.pack_texts(texts)
  local out = native.buffer()
  native.C.pack_array(out, #texts)
  for _, text in ipairs(texts) do native.C.pack_text(out, native.slice(text)) end
  return native.text(out)
end

return native
