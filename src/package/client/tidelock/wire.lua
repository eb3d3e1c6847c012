-- luacheck: std max
-- tidelock/wire.lua: MessagePack and MessagePack-RPC for tidelock.client in plain Lua 5.1 to 5.4 and LuaJIT. The binary has the same functions
-- in C (src/cli/bind_wire.c), which give the same bytes, the same values and the same errors.
--
-- Each value has exactly one form: the shortest integer for a whole number up to 2^53, float 64 for other numbers, str for text that is UTF-8,
-- bin for any other. A table with the keys 1..n is a list, one whose keys are all text is a map, sorted by its keys.
--
-- Numbers: where Lua has integers (5.3 and later), those of 64 bits are exact. Elsewhere a whole number beyond 2^53 in an answer is refused.
local wire = {}

local DEPTH_MAX = 31 -- nesting of a value that is packed; one that is read may have one more
local EXACT = 2 ^ 53

-- tidelock/client.lua tries another node, if there is one, when a node is silent for this time (ms).
wire.patience_ms = 500

local byte, char, sub, floor, concat = string.byte, string.char, string.sub, math.floor, table.concat
local is_integer = math.type and function(n) return math.type(n) == 'integer' end or function() return false end

-- An empty map of an answer has this mark, so it is sent back as a map. {} is a list.
local empty_map = {}

local error_mark = { __tostring = function(err)
  if type(err.code) ~= 'string' or type(err.message) ~= 'string' then
    return type(err.message) == 'string' and err.message or 'an error without a code'
  end
  return err.code .. ': ' .. err.message
end }

--- Has tostring and print show an error as "CODE: message".
---@param err table
---@return tidelock.error err the same table
function wire.error(err) return setmetatable(err, error_mark) end

-- --- Lua to MessagePack ---

-- Returns the bytes of a whole number from 0 to 2^53, or of a negative one in two's complement, with the highest first.
local function bytes_of(n, count)
  if count == 1 then return char(n % 256) end
  if count == 2 then return char(floor(n / 256) % 256, n % 256) end
  local low = char(floor(n / 16777216) % 256, floor(n / 65536) % 256, floor(n / 256) % 256, n % 256)
  return count == 4 and low or bytes_of(floor(n / 4294967296), 4) .. low
end

-- Returns the 8 bytes of a float.
local function float_bytes(n)
  if string.pack then return string.pack('>d', n) end
  local sign = (n < 0 or 1 / n < 0) and 2048 or 0
  local mantissa, exponent = math.frexp(n < 0 and -n or n)
  if mantissa == 0 then return bytes_of(sign * 1048576, 4) .. '\0\0\0\0' end
  local biased = exponent + 1022
  local fraction = biased > 0 and (mantissa * 2 - 1) * 2 ^ 52 or math.ldexp(mantissa, biased + 52)
  return bytes_of((sign + math.max(biased, 0)) * 1048576 + floor(fraction / 4294967296), 4) .. bytes_of(fraction % 4294967296, 4)
end

-- Returns a head, and as many bytes as the number needs. heads: for 1, 2, 4 and 8 bytes
local function sized(n, heads)
  local at = n < 256 and 1 or n < 65536 and 2 or n < 4294967296 and 3 or 4
  while not heads[at] do at = at + 1 end
  return char(heads[at]) .. bytes_of(n, 2 ^ (at - 1))
end

local NATURAL, TEXT, BYTES = { 0xCC, 0xCD, 0xCE, 0xCF }, { 0xD9, 0xDA, 0xDB }, { 0xC4, 0xC5, 0xC6 }
local LIST, MAP = { nil, 0xDC, 0xDD }, { nil, 0xDE, 0xDF }

local function pack_number(n)
  local large = n > EXACT or n < -EXACT
  if large and is_integer(n) then return string.pack(n > 0 and '>BI8' or '>Bi8', n > 0 and 0xCF or 0xD3, n) end
  if large or n ~= floor(n) or n == 0 and 1 / n < 0 then return '\203' .. float_bytes(n) end
  if n >= 0 then return n < 128 and char(n) or sized(n, NATURAL) end
  if n >= -32 then return char(n + 256) end
  local at = n >= -128 and 0 or n >= -32768 and 1 or n >= -2147483648 and 2 or 3
  return char(0xD0 + at) .. bytes_of(n, 2 ^ at)
end

-- Returns the size of the character of UTF-8 that begins at `at`; nil: there is none.
local function character(text, at)
  local a, b, c, d = byte(text, at, at + 3)
  local function follows(n, low, high) return n ~= nil and n >= (low or 0x80) and n <= (high or 0xBF) end
  if a >= 0xC2 and a <= 0xDF then return follows(b) and 2 or nil end
  if a >= 0xE0 and a <= 0xEF then return follows(b, a == 0xE0 and 0xA0, a == 0xED and 0x9F) and follows(c) and 3 or nil end
  if a >= 0xF0 and a <= 0xF4 then return follows(b, a == 0xF0 and 0x90, a == 0xF4 and 0x8F) and follows(c) and follows(d) and 4 or nil end
end

local function is_utf8(text)
  local at = text:find('[\128-\255]')
  while at do
    local size = character(text, at)
    if not size then return false end
    at = text:find('[\128-\255]', at + size)
  end
  return true
end

local function pack_text(text)
  local good = is_utf8(text)
  if good and #text < 32 then return char(0xA0 + #text) .. text end
  return sized(#text, good and TEXT or BYTES) .. text
end

local pack_any

-- Each of these appends to `out`. -> nil; or why the value cannot be packed, and the way to the part of it that is to blame

local function pack_list(list, count, depth, out)
  out[#out + 1] = count < 16 and char(0x90 + count) or sized(count, LIST)
  for i = 1, count do
    local why, way = pack_any(list[i], depth, out)
    if why then return why, '.' .. i .. way end
  end
end

local function pack_map(map, keys, depth, out)
  table.sort(keys)
  out[#out + 1] = #keys < 16 and char(0x80 + #keys) or sized(#keys, MAP)
  for _, key in ipairs(keys) do
    out[#out + 1] = pack_text(key)
    local why, way = pack_any(map[key], depth, out)
    if why then return why, '.' .. sub(key, 1, 40) .. way end
  end
end

local function pack_table(value, depth, out)
  if depth >= DEPTH_MAX then return 'nested too deep, or a cycle', '' end
  local mark = getmetatable(value)
  if mark and mark ~= empty_map and mark ~= error_mark then return 'a table with a metatable is no value', '' end
  local count, highest, keys = 0, 0, {}
  for key in next, value do
    count = count + 1
    if type(key) == 'string' then keys[#keys + 1] = key
    elseif type(key) ~= 'number' or key < 1 or key ~= floor(key) then return 'keys must be 1..n, or all text', ''
    else highest = math.max(highest, key) end
  end
  if #keys == count and (count > 0 or mark == empty_map) then return pack_map(value, keys, depth + 1, out) end
  if #keys > 0 then return 'keys must be 1..n, or all text', '' end
  if highest ~= count then return 'a list with holes', '' end
  return pack_list(value, count, depth + 1, out)
end
if jit then jit.off(pack_table) end -- a compiled loop over a table's keys can miss some: LuaJIT's issues 827 and 1510

function pack_any(value, depth, out)
  local kind = type(value)
  local bytes
  if kind == 'table' then return pack_table(value, depth, out)
  elseif kind == 'string' then bytes = pack_text(value)
  elseif kind == 'number' then
    if value ~= value or value == math.huge or value == -math.huge then return 'NaN and infinities are no values', '' end
    bytes = pack_number(value)
  elseif kind == 'boolean' then bytes = value and '\195' or '\194'
  elseif kind == 'nil' then bytes = '\192'
  else return 'a ' .. kind .. ' is no value', '' end
  out[#out + 1] = bytes
end

--- Packs a value.
---@param value tidelock.value?
---@return string? bytes
---@return string? why 'value.a.1: a function is no value'
function wire.pack(value)
  local out = {}
  local why, way = pack_any(value, 0, out)
  if why then return nil, 'value' .. way .. ': ' .. why end
  return concat(out)
end

-- --- MessagePack to Lua ---

-- By the head of an item: its kind, and how many bytes after the head hold its number or its size
local forms = { [0xC0] = { 'nil' }, [0xC2] = { 'boolean', value = false }, [0xC3] = { 'boolean', value = true },
  [0xC4] = { 'text', 1 }, [0xC5] = { 'text', 2 }, [0xC6] = { 'text', 4 }, [0xCA] = { 'float', 4 }, [0xCB] = { 'float', 8 },
  [0xCC] = { 'natural', 1 }, [0xCD] = { 'natural', 2 }, [0xCE] = { 'natural', 4 }, [0xCF] = { 'natural', 8 },
  [0xD0] = { 'integer', 1 }, [0xD1] = { 'integer', 2 }, [0xD2] = { 'integer', 4 }, [0xD3] = { 'integer', 8 },
  [0xD9] = { 'text', 1 }, [0xDA] = { 'text', 2 }, [0xDB] = { 'text', 4 },
  [0xDC] = { 'list', 2 }, [0xDD] = { 'list', 4 }, [0xDE] = { 'map', 2 }, [0xDF] = { 'map', 4 } }
for head = 0, 0x7F do forms[head] = { 'number', value = head } end
for head = 0x80, 0x8F do forms[head] = { 'map', value = head - 0x80 } end
for head = 0x90, 0x9F do forms[head] = { 'list', value = head - 0x90 } end
for head = 0xA0, 0xBF do forms[head] = { 'text', value = head - 0xA0 } end
for head = 0xE0, 0xFF do forms[head] = { 'number', value = head - 0x100 } end

-- Returns the whole number of 1, 2 or 4 bytes, without a sign.
local function natural(bytes, at, count)
  local a, b, c, d = byte(bytes, at, at + count - 1)
  if count == 1 then return a end
  if count == 2 then return a * 256 + b end
  return a * 16777216 + b * 65536 + c * 256 + d
end

-- Returns a whole number of 8 bytes. -> the number, true if Lua holds it exactly
local function long(bytes, at, signed)
  if string.unpack then
    local n = string.unpack('>i8', bytes, at)
    if n >= 0 or signed then return n, true end
    return n + 2.0 ^ 64, false
  end
  local high, low = natural(bytes, at, 4), natural(bytes, at + 4, 4)
  if signed and high >= 2147483648 then high = high - 4294967296 end
  return high * 4294967296 + low, high < 2097152 and high >= -2097152 or high == 2097152 and low == 0
end

-- Returns the float of 4 or 8 bytes.
local function float(bytes, at, count)
  if string.unpack then return (string.unpack(count == 4 and '>f' or '>d', bytes, at)) end
  local high, low, scale, bias, special = natural(bytes, at, 4), 0, 8388608, 127, 255
  if count == 8 then low, scale, bias, special = natural(bytes, at + 4, 4), 1048576, 1023, 2047 end
  local sign, exponent = 1, floor(high / scale)
  if exponent > special then sign, exponent = -1, exponent - special - 1 end
  local fraction = (high % scale + low / 4294967296) / scale
  if exponent == special then return fraction == 0 and sign * math.huge or 0 / 0 end
  if exponent == 0 then return sign * math.ldexp(fraction, 1 - bias) end
  return sign * math.ldexp(1 + fraction, exponent - bias)
end

-- Reads the item at `at`. -> kind ('nil', 'boolean', 'number', 'large', 'text', 'list', 'map'), its value, the place after it. A large number
-- is rounded. The value of a text is its size, that of a list or a map how many elements or pairs follow. nil: more bytes are needed; false:
-- this is no MessagePack
local function item(bytes, at)
  local head = byte(bytes, at)
  if not head then return nil end
  local form = forms[head]
  if not form then return false end
  local kind, count, value = form[1], form[2] or 0, form.value
  local after = at + 1 + count
  if after - 1 > #bytes then return nil end
  if kind == 'float' then return 'number', float(bytes, at + 1, count), after end
  if count == 8 then
    local n, exact = long(bytes, at + 1, kind == 'integer')
    return exact and 'number' or 'large', n, after
  end
  if count > 0 then value = natural(bytes, at + 1, count) end
  if kind == 'text' then
    after = after + value
    if after - 1 > #bytes then return nil end
  elseif (kind == 'list' or kind == 'map') and after - 1 + value * (kind == 'map' and 2 or 1) > #bytes then return nil -- a byte each, at least
  elseif kind == 'integer' and value >= 2 ^ (8 * count - 1) then value = value - floor(2 ^ (8 * count))
  end
  return (kind == 'integer' or kind == 'natural') and 'number' or kind, value, after
end

local read

local function read_list(bytes, at, count, depth)
  local list = {}
  for i = 1, count do
    local after, value = read(bytes, at, depth)
    if not after then return nil, value end
    if value == nil then return nil, 'null has no place in a list' end
    list[i], at = value, after
  end
  return at, list
end

-- Null in a map is absent.
local function read_map(bytes, at, count, depth)
  local map = {}
  for _ = 1, count do
    local kind, size, after = item(bytes, at)
    if kind ~= 'text' then return nil, 'the keys of a map must be text' end
    local next_at, value = read(bytes, after, depth)
    if not next_at then return nil, value end
    map[sub(bytes, after - size, after - 1)], at = value, next_at
  end
  return at, next(map) == nil and setmetatable(map, empty_map) or map
end

-- Reads the value at `at`. -> the place after it, the value; nil, why
function read(bytes, at, depth)
  local kind, value, after = item(bytes, at)
  if not kind or depth > DEPTH_MAX and (kind == 'list' or kind == 'map') then return nil, 'not a MessagePack value' end
  if kind == 'text' then return after, sub(bytes, after - value, after - 1) end
  if kind == 'list' then return read_list(bytes, after, value, depth + 1) end
  if kind == 'map' then return read_map(bytes, after, value, depth + 1) end
  if kind == 'large' then return nil, 'a whole number beyond 2^53: send it as text' end
  if kind == 'number' and (value ~= value or value == math.huge or value == -math.huge) then return nil, 'NaN and infinities are no values' end
  return after, value
end

--- Reads a packed value.
---@param bytes string
---@return true? good
---@return tidelock.value|string|nil value or why not
function wire.unpack(bytes)
  local after, value = read(bytes, 1, 0)
  if after == #bytes + 1 then return true, value end
  return nil, after and 'not a MessagePack value' or value
end

-- Passes by `left` values from `at` on. -> the place after them; nil: more bytes are needed; false: this is no MessagePack
local function skip(bytes, at, left)
  while left > 0 do
    local kind, value, after = item(bytes, at)
    if kind == nil then return nil end
    if kind == false then return false end
    left = left - 1 + (kind == 'list' and value or kind == 'map' and 2 * value or 0)
    at = after
  end
  return at
end

--- Replaces whole numbers that Lua cannot hold by the nearest ones that it can: only for display.
---@param bytes string
---@return string bytes
function wire.rough(bytes)
  local out, at = {}, 1
  while at <= #bytes do
    local kind, value, after = item(bytes, at)
    if not kind then break end
    out[#out + 1] = kind == 'large' and '\203' .. float_bytes(value) or sub(bytes, at, after - 1)
    at = after
  end
  return concat(out)
end

--- Splits a packed list or map.
---@param bytes string
---@return string[]? parts its elements, or each key and its value
---@return string? why
function wire.parts(bytes)
  local kind, count, at = item(bytes, 1)
  if kind ~= 'list' and kind ~= 'map' then return nil, 'not a list' end
  local parts = {}
  for i = 1, kind == 'map' and 2 * count or count do
    local after = skip(bytes, at, 1)
    if not after then return nil, 'not a list' end
    parts[i], at = sub(bytes, at, after - 1), after
  end
  return parts
end

-- --- MessagePack-RPC ---

--- Makes a request.
---@param id integer
---@param name string
---@param args string packed
---@param options string packed
---@return string bytes
function wire.request(id, name, args, options)
  return '\149\0' .. pack_number(id) .. pack_text(name) .. args .. options
end

local function unpacked(part)
  if part then return (select(2, wire.unpack(part))) end
end

--- Reads the first message of a server.
---@param bytes string
---@return integer? used nil: more bytes are needed, or this is no answer
---@return integer|string|nil id or the method of a notification, or why this is no answer
---@return string? error packed
---@return string? value packed; of a notification: its parameters
---@return integer? index
function wire.response(bytes)
  local after = skip(bytes, 1, 1)
  if after == nil then return end
  local parts = after and wire.parts(sub(bytes, 1, after - 1)) or {}
  local kind, id, index = unpacked(parts[1]), unpacked(parts[2]), unpacked(parts[5]) or 0
  if kind == 2 and #parts == 3 and type(id) == 'string' then return after - 1, id, nil, parts[3] end
  if kind ~= 1 or #parts < 4 or type(id) ~= 'number' or type(index) ~= 'number' then return nil, 'not an answer' end
  return after - 1, id, parts[3] ~= '\192' and parts[3] or nil, parts[4], index
end

return wire
