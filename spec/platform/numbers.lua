-- A service that applies each operator and library function to the numbers on which processors tend to differ.
-- luacheck: read globals utf8, ignore 581
local numbers = { name = 'numbers', version = 1, commands = {}, queries = {}, state = { results = {} } }

-- On arm64, LuaJIT keeps whole literals as integers, and results of divisions as floats. Both kinds are here.
local function values()
  local zero = 0
  return { 0, -zero, zero / 1, zero / -1, 1, -1, 2, 3, -7, 10, 255, 6 / 2, 0.1, -0.5, 2.5, 1 / 3, 1e-7, 5e-324, 709.9, 1e15, 1e17, 1e308,
    2147483647, -2147483647 - 1, 2147483648, 4294967297, 2 ^ 53, 2 ^ 63, -2 ^ 63, 2 ^ 64, 1 / zero, -1 / zero, zero / zero, -(zero / zero),
    '-0', '5.5', '0x10', '\200' }
end

local function loop(from, to, step)
  local seen = {}
  for i = from, to, step do
    seen[#seen + 1] = 1 / i
    if #seen == 3 then break end
  end
  return unpack(seen)
end

local unary = {
  negate = function(a) return -a, a * -1, -1 * a, a * 0, a % 0.1, 7.7 % a, a .. '' end,
  literals = function() return -0, -0.0, 0 * -1, 5.5 % 0.1, 1e17 % 7, -1e-320 * 1e-10, 2147483647 + 1, 65536 * 65536, 2 ^ 0.5 end,
  tostring = tostring,
  tonumber = function(a) return tonumber(a), tonumber(tostring(a)), tonumber(('%.17g'):format(a)), tonumber(a .. '.0') end,
  key = function(a) local t = { 1, 2, [a] = 3 } local keys = {} for k in pairs(t) do keys[#keys + 1] = k end return #t, unpack(keys) end,
  index = function(a) return ({ 'a', 'b', 'c' })[a] end,
  ipairs = function(a) return ipairs {} ({ 'a', 'b', 'c', 'd', 'e', 'f' }, a) end,
  select = function(a) return select(a, 'a', 'b', 'c') end,
  level = function(a) error('x', a) end,
  json = function(a) local json = require 'tidelock.json' return json.encode { a }, json.decode(tostring(a)) end,
  date = function(a) return os.date('!%c', a), os.time { year = 2000, month = 1, day = a } end,
  char = string.char, utf8 = utf8.char,
  rep = function(a) return #('x'):rep(a) end,
  insert = function(a) local t = { 1, 2, 3 } table.insert(t, a, 9) return table.remove(t, a), #t end,
}
for format in ('%d %5i %u %x %o %c %e %.3f %g %.17g %s %q'):gmatch '%S+' do
  unary['format' .. format] = function(a) return format:format(a) end
end

local binary = {
  add = function(a, b) return a + b, a - b end,
  multiply = function(a, b) return a * b, a * b + a end,
  divide = function(a, b) return a / b end,
  modulo = function(a, b) return a % b end,
  power = function(a, b) return a ^ b end,
  compare = function(a, b) return a == b, rawequal(a, b), a < b, a <= b, a > b, not (a >= b) end,
  loop = function(a, b) return loop(a, b, 1) end,
  step = function(a, b) return loop(a, 2, b) end,
  computed_step = function(a, b) return #{ loop(1, 2, math.fmod(a, b)) }, #{ loop(1, 2, a % b) }, #{ loop(1, 2, a * b) } end,
  sub = function(a, b) return ('abcdef'):sub(a, b), ('abcdef'):byte(a, b) end,
  find = function(a, b) return ('a1b2\200'):find(b, a) end,
  unpack = function(a, b) return select('#', unpack({ 1, 2, 3 }, a, b)) end,
  base = tonumber,
  sort = function(a, b) local t = { a, b, a } table.sort(t) return unpack(t) end,
}
local TAKES_TWO = ' atan2 fmod ipow ldexp log max min pow random band bor bxor lshift rshift arshift rol ror tohex '
for _, library in ipairs { math, bit } do
  for name, f in pairs(library) do
    if type(f) == 'function' then (TAKES_TWO:find(' ' .. name .. ' ') and binary or unary)[name] = f end
  end
end

local function shown(...)
  local words = {}
  for i = 1, select('#', ...) do
    local value = select(i, ...)
    words[i] = type(value) == 'number' and ('%.17g'):format(value) or tostring(value)
  end
  return table.concat(words, ' ')
end

-- The calls of `compute` that cover everything.
function numbers.queries.cases()
  local cases = {}
  for name in pairs(unary) do cases[#cases + 1] = { name } end
  for name in pairs(binary) do
    for second = 1, #values() do cases[#cases + 1] = { name, second } end
  end
  return cases
end

-- Applies one function to each value, with value number `second` as its second argument. The results go into the state.
function numbers.commands.compute(ctx, name, second)
  local all, lines = values(), {}
  for i, a in ipairs(all) do
    local results = second and shown(pcall(binary[name], a, all[second])) or shown(pcall(unary[name], a))
    lines[i] = ('%s(%s) = %s'):format(name, second and shown(a, all[second]) or shown(a), results)
  end
  ctx.db.results:put(name .. ' ' .. (second or ''), lines)
  return lines
end

return numbers
