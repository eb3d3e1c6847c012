-- tidelock run spec/live/random_language.lua FROM TO RUNTIME [show|send]: prints the result and cost of each seed's program.
-- The programs use what builds of LuaJIT differ in.
-- `send` passes them to the cluster of spec/platform/generated.lua instead.
local test, wire = require 'tidelock.test', require 'tidelock.wire'

local state
local function draw(n)
  state = state * 48271 % 2147483647
  return math.floor(state / 7) % n + 1
end
local function pick(list) return list[draw(#list)] end
local function several(count, make, separator)
  local list = {}
  for i = 1, count do list[i] = make(i) end
  return table.concat(list, separator)
end

local NAMES = { 'id', 'count', 'state', 'name', 'item', 'price', 'paid', 'sent', 'note', 'owner', 'due', 'goto', 'tags', 'total', 'kind' }
local KEYS = { '[0]', '[1]', '[2]', '[3]', '[2 + 2]', '[5]', '[9]', '[40]', '[-1]', '[1.5]', '[true]', '[i]', '[i and nil or 6]' }
local VALUES = { '1', '-2.5', '-0', '60 * 1000', 'true', 'false', 'not 1', "'a,}'", '[[{]]', 'i', 'i', 'i == 1', 'i and 1', 'i and nil or 5',
  'type(i)', "'a' .. 'b'", '1 --[[ } ]]', 'function(a, b) if a then repeat a, b = {}, 1; until b end return { a = a }, b end' }

local function constructor(depth)
  local named, keyed, count = pick { 0, 5, 10, 10 }, pick { 0, 3, 10 }, draw(pick { 8, 14, 60 })
  return '{ ' .. several(count, function(at)
    local key = draw(10) <= named and pick { '%s = ', '%s = ', "['%s'] = ", '%s' .. at .. ' = ' }:format(pick(NAMES))
      or draw(10) <= keyed and pick(KEYS) .. ' = ' or ''
    return key .. (draw(5) == 1 and pick { 'nil', '(nil)' } or depth < 2 and draw(20) == 1 and constructor(depth + 1)
      or pick(VALUES))
  end, pick { ', ', ';\n' }) .. ' }'
end

-- One key more than the table has slots. It is resized, which moves the numeric keys to its list, unless one reuses the slot of a nil.
local function overfull()
  local indexes = 1 + draw(3)
  return ('{ %s, gone = nil, %s }'):format(several(pick { 8, 16 } - indexes, function(at) return pick(NAMES) .. at .. ' = 1' end, ', '),
    several(indexes, function(at) return ('[%d] = 1'):format(at) end, ', '))
end

local function tables()
  return ('local t, out = nil, {} for i = 1, 200 do t = %s end for k, v in pairs(t) do out[#out + 1] = { k, type(v) } end return out')
    :format(draw(5) == 1 and overfull() or constructor(0))
end

local function numbers()
  return 'return { ' .. several(20, function()
    return ("tostring(tonumber('%s', %s))"):format(pick { '', ' ', '-', '+' } .. pick { '', '0b', '0B', '0x', '0b0b' }
      .. pick { '', '0', '101', '12', 'f', ('1'):rep(70) } .. pick { '', '', ' ', '.', '\\0x' }, pick { 2, 2, "'2'", 2.5, 8, 10, 16, 36 })
  end, ', ') .. ' }'
end

local function upvalues()
  local names = several(pick { 59, 60, 61, 120, 121 }, function(i) return 'u' .. i end, pick { ', ', ',\n' })
  return ('local %s\nreturn type(function(...)\n%s end) %s'):format(names,
    pick { 'return %s', 'return function() return { %s } end', 'u1 = function() return ctx end return %s' }:format(names), pick { '', '', '+' })
end

-- A number whose last digit is a 5, and mostly the 15th. Returns it as a literal, and its numbers of digits in all and behind the point.
local function tie()
  local places = pick { 0, 0, 1, 1, 2, 3, draw(20), draw(60) }
  local digits = math.max(1, pick { 15, 15, draw(16) } - places)
  local whole = tonumber(draw(9) .. several(digits - 1, function() return draw(10) - 1 end, ''))
  local number = places == 0 and (whole - whole % 10 + 5) * pick { 1, 1, 1000 } or pick { whole, whole, 0 }
    + (2 * draw(2 ^ places) - 1) / 2 ^ places
  if draw(8) == 1 then number = number * 2 ^ (draw(2000) - 1050) end
  return ('%a'):format(pick { number, -number }), #('%.99e'):format(number):match '%.(%d-)0*e' + 1, places
end

local CONVERSIONS = { 'tostring(n)', "n .. ''", "'<' .. n .. n .. '>'", 'table.concat({ n, n }, n)', "('%s %q'):format(n, n)",
  'string.rep(n, 2)',
  "string.match(n, '.+')", "(('a'):gsub('a', n))", "(('a'):gsub('a', { a = n }))", 'tonumber(n, 36) or 0', 'string.format(n)',
  'select(2, pcall(error, n)).message', "n .. setmetatable({}, { __concat = function(a) return a end })",
  "setmetatable({}, { __concat = function(_, b) return b end }) .. n .. 'x'", "select(2, pcall(table.concat, {}, '', n, n)).message" }

local function ties()
  return 'local n, out = 0, {} ' .. several(30, function(at)
    local number, digits, places = tie()
    local letter = pick { 'f', 'e', 'E', 'g', 'G' }
    local precision = (letter == 'f' and places - 1 or digits - (letter:lower() == 'e' and 2 or 1)) + pick { 0, 0, 0, 0, 1, -1 }
    local directive = ('%%%s%s.%d%s'):format(pick { '', '-', '+', '#', '0', ' ' }, pick { '', 8, 40 },
      math.min(99, math.max(0, precision)), letter)
    return ("n = %s out[%d] = { ('2e%%%% %s|%%s|%s'):format(n, 2, %s), %s }"):format(number, at, directive, directive,
      pick { 'n', "'" .. number .. "'" }, pick(CONVERSIONS))
  end, '\n') .. ' return out'
end

local function steps()
  return "local step, t = ipairs {}, { [0] = 'z', 'a', 'b', [-1] = 'm', [-2147483648] = 'least' } return { " .. several(8, function()
    return ('{ pcall(step, %s, %s) }'):format(pick { 't', 't', 't', '1' },
      pick { 0, 1, 2, 0.5, -0.5, -1.5, -2, "'0.5'", '1 - 1e-16', 2147483647, -2147483649, '1e300', 'nil', 't' })
  end, ', ') .. ' }'
end

local STATEMENTS = { 'a = a ~= 1', 'a = a + 1', 'a = t . b . c . d', 'a = { t . x . y , 1 }', 'a = 1 < 2', 'const = 1', 'continue = 2',
  'a = a .. 1', 'a = - a',
  'for i = 1 , 2 do goto continue :: continue :: end', 'function t . x . y : m ( ) end', 'a = goto goto = 1', 'a = t . b : m ( ) . x',
  'a = tostring ( a ) ;', 'while a do break ; end', 'do goto on local b :: on :: ; end', 'goto . b = ( 1 )' }
local EXTENSIONS = { '+=', '..=', '~=', '!=', '!', '~', '&', '&&', '|', '||', '<<', '>>', '~>>', '?', '?.', '??', '->', '1_0', '0x_f', '1e_+1',
  'const', 'continue', 'goto', '@', '? 1 : 2', '| a | -> a', 'const b = 1', 'continue end', ';', 'break', '( a )',
  'goto goto :: goto ::', "'near \\'!=\\''" }

-- Statements that are spread over lines, some with the syntax of Lua 5.2, or that which LuaJIT gained in 2026.
local function statements()
  local extended = draw(3) > 1
  return 'local a, t, const, continue, goto = 1, { b = {} } ' .. several(draw(3), function() return pick(STATEMENTS) end, ' '):gsub('(%S+) ?',
    function(token) return (extended and draw(8) == 1 and pick(EXTENSIONS) or token) .. pick { ' ', ' ', '\n' } end) .. ' return a'
end

local HANDLERS = { 'nil', 'nil', 'first', 'first', 'second', 'false' }

local function operand()
  if draw(3) == 1 then return pick { 'nil', 'true', 'false', '1', "'5'", 'type', 'ctx', '{ 1 }' } end
  return ('setmetatable({ 1 }, { __lt = %s, __le = %s, __len = first, __ipairs = first })'):format(pick(HANDLERS), pick(HANDLERS))
end

-- The operations for which Lua 5.2 calls other metamethods.
local function metamethods()
  local cases = several(12, function()
    local use = pick { 'a < b', 'a <= b', 'a > b', 'not (a >= b)', '#a', "select('#', ipairs(a))", 'table.sort { a, b }' }
    return ('{ pcall(function(a, b) return %s end, %s, %s) }'):format(use, operand(), operand())
  end, ',\n')
  return "local function first() return 1 end local function second() end return { " .. cases .. ' }'
end

local PROGRAMS = { [0] = upvalues, numbers, ties, ties, steps, statements, statements, statements, metamethods }

local session = arg[4] == 'send' and assert(require 'tidelock.client'.new():session { ttl = 600000 })

local function send(seed, source)
  local _, err = session:call('programs.run', seed, source)
  assert(not err, err and err.message)
end

local function run(seed, source)
  local h = test.host_of({}, { runtime = tonumber(arg[3]) })
  local function apply(kind, payload) return h.machine:apply(h.machine:status().applied + 1, 1, kind, 1700000000000, payload) end
  local ok, bytes = apply(8, wire.pack { kind = 'machine', mount = 'm', expect = '' }
    .. wire.pack { 1, 'machine', 'm', 'm', { { 'm', source } } })
  if ok then ok, bytes = apply(4, wire.pack 'm.run' .. wire.pack {}) end
  if arg[4] == 'show' then print(source) end
  print(seed, ok == nil and 'parked' or h.machine:status().spent .. ' ' .. wire.pack_json(bytes))
  h:close()
end

for seed = tonumber(arg[1]), tonumber(arg[2]) do
  state = seed * 2654435761 % 2147483647 + 1
  local body = (PROGRAMS[seed % 14] or tables)()
  local source = ("return { name = 'm', version = 1, state = {}, commands = { run = function(ctx) %s end } }"):format(body)
  local use = session and send or run
  use(seed, source)
end
