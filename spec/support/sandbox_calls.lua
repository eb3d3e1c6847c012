-- spec/support/sandbox_calls.lua: finds every function that a service can reach, and builds a service that calls them with any values.
-- spec/lua/sandbox_property_spec.lua compares the outcomes between hosts, and spec/bench/worst_arguments.lua measures their time.
local machine = require 'spec.support.machine'
local sh = require 'spec.support.sh'

local M = {}

-- Arguments, as expressions that the service evaluates for each call. `plain` are those that most functions accept.
M.plain = { 'nil', '1', '2', '"a"', '"path"', '{ 3, 1, 2 }', '{ path = "p", n = 1 }', 'function(...) return ... end' }

M.values = {
  'true', 'false', '0', '-zero', '-1', '0.5', '255', '2147483648', '9007199254740992', '-9223372036854775808', '1e308', '5e-324',
  '1 / zero', '-1 / zero', 'zero / zero',
  '""', '"12"', '" 0x1p4 "', '"1e999"', '"a\\0b"', '"\\255é"', '"#"', '"(%a)(.-)()"', '"!*t"', '"NOT_FOUND"', '"probe.echo"',
  '"tick"', '"part"',
  '"%s"', '"%q"', '"%-9q"', '"%p"', '"%d %5.2f"', [['{"b":[1,null],"a":{}}']], [['a,b\n1,"x"\n']], '("ab "):rep(500)',
  'ctx.db.rows:page { keys = ctx.all, limit = 1 }.next',
  '{}', 'ctx.map()', '{ "a", "b" }', '{ 1, nil, 3, nil, nil, 6 }', 'grown(9, 3, 4, 8)', '{ { 1, "a" }, { b = {} } }', 'cycle()',
  '{ a = type, b = {}, c = zero / zero, d = ctx, [true] = 1, [0.5] = 2 }', '{ [{}] = 1, [{}] = 2, [function() end] = 3, [type] = 4 }',
  '{ [ctx] = 1, [CONSTANT] = 2, [string] = 3, [math] = 4 }', '{ [ctx.db.rows] = 1, [ctx.db.indexed] = 2 }',
  '{ [ctx.id] = 1, [ctx.db.rows.get] = 2, [ctx.db.rows.put] = 3, [ctx.uuid] = 4, [ipairs {}] = 5 }',
  '{ year = 2026, month = 14, day = 1 }', '{ code = "NO", message = "no", data = { 1 } }', '{ limit = 1, reverse = true }', '{ ttl = 5 }',
  '{ by = "path", limit = 1 }', '{ where = function(key) return key ~= 2 end }', 'CONSTANT',
  'setmetatable({}, { __tostring = function() return {} end })',
  'setmetatable({}, { __tostring = tostring, __index = rawget, __call = pcall })',
  'setmetatable({ {}, {} }, { ["__" .. "mode"] = "kv", ["__" .. "gc"] = error })',
  'setmetatable({}, { __metatable = "locked" })',
  'function() return {}, type end', 'function() error {} end', 'function(a, b) return tostring(a) < tostring(b) end', 'type', 'error',
  'pairs { a = 1, b = 2 }', 'ctx.db.rows:pairs()', 'ctx', 'ctx.db', 'ctx.db.rows', 'ctx.db.indexed', 'string', '_G',
  'caught(error, "boom")', 'caught(ctx.fail, "NO", "no", {})',
}
for event in ('index newindex call tostring concat len eq lt le add unm pairs ipairs'):gmatch '%S+' do
  table.insert(M.values, ('setmetatable({ 1 }, { __%s = function() return "%s" end })'):format(event, event))
end

-- Once a command has a long string, the host charges for all its comparisons of strings (script/language/heavy.h).
M.long = { '("ab "):rep(2000)', '("7"):rep(2000)', '{ ("k"):rep(2000), [("k"):rep(2000)] = 1 }',
  'ctx.db.indexed:page { by = "path", keys = ctx.all, limit = 1 }.next',
    '{ by = "path", keys = ctx.all, page = ctx.db.indexed:page { by = "path", keys = ctx.all, limit = 1 }.next }' }

-- Operators get these in pairs. `overload` makes an object that has its argument as every metamethod.
M.operands = { 'nil', '2', '"a"', '"12"', '{}', 'ctx.db.rows', 'function(...) return ... end',
  'caught(error, "boom")', 'caught(ctx.fail, "NO", "no", {})', 'caught(get)', 'caught(error, overload(type))',
  'overload(function() return "text" end)', 'overload(function(...) return ... end)', 'overload(function() end)',
  'overload(function() return caught(error, "inner") end)', 'overload(function() error "raised" end)',
  'overload(function(a, b) return caught(get) .. type(b) end)', 'overload(function() return descend(60) end)',
  'overload(function() return #many({}, 300) end)', 'overload(rawequal)', 'overload(error)', 'overload(ctx.fail)',
  'overload(overload(type))', 'overload(caught(get))', 'overload("text")' }

-- The functions of these values are methods, so they get the value as their first argument.
local RECEIVERS = { 'ctx.db.rows', 'ctx.db.indexed', 'caught(error, "boom")' }

local SERVICE = [[
local _G = $GLOBALS
local pcall, type, select, pairs, tostring, unpack, concat = pcall, type, select, pairs, tostring, unpack, table.concat
local CONSTANT, zero = { 1, 2, inner = { 3 } }, 0
local function pack(...) return { n = select('#', ...), ... } end
local function get(holder, key) return holder[key] end
local function caught(...) return (select(2, pcall(...))) end
local function cycle() local t = {} t[1] = t return t end
local function grown(size, ...)
  local t = {}
  for i = 1, size do t[i] = i end
  for _, hole in ipairs { ... } do t[hole] = nil end
  return t
end
local function many(value, count) local t = {} for i = 1, count do t[i] = value end return t end
local operator = {
  index = get, assign = function(t, k, v) t[k] = v end, call = function(f, ...) return f(...) end, length = function(a) return #a end,
  concat = function(a, b) return a .. b end, less = function(a, b) return a < b, a <= b end, equal = function(a, b) return a == b end,
  arithmetic = function(a, b) return -a, a + b, a * b, a / b, a % b end,
  add = function(a, b) return a + b end, subtract = function(a, b) return a - b end, multiply = function(a, b) return a * b end,
  divide = function(a, b) return a / b end, modulo = function(a, b) return a % b end, power = function(a, b) return $POWER end,
  constants = function(a, b) return 1 - a, b % 2, a == 'a', b > 1 end, at_least = function(a, b) return a >= b end,
  chain = function(a, b, c) return 'x' .. a .. b .. 1 .. c end, differ = function(a, b) return a ~= b and not a or b end,
  method = function(a, b) return a:find(b) end, construct = function(a, ...) return { [a] = a, ... } end,
  count = function(a, b, c) for i = a, b, c do return i end end, iterate = function(a, b, c) for k, v in a, b, c do return k, v end end,
}
local function overload(handler)
  local meta = {}
  for event in ('index newindex call tostring concat len eq lt le add sub mul div mod pow unm'):gmatch '%S+' do
    meta['__' .. event] = handler
  end
  return setmetatable({}, meta)
end
local function descend(depth) return depth > 0 and descend(depth - 1) .. 'x' or '' end
$LIBRARIES
local makers = {}
$MAKERS

local function find(ctx, path)
  local value = makers[path[1] ](ctx)
  for i = 2, #path do value = value[path[i] ] end
  return value
end

local function make(ctx, call)
  local args = {}
  for i = 1, #call do args[i] = makers[call[i] ](ctx) end
  return args
end

-- Appends all that a service can observe of a value. Comparing a string shows in the cost whether the host knows that it is long.
local function observe(out, value, depth)
  local kind = type(value)
  if kind == 'string' then
    out[#out + 1] = value <= value and #value > 300 and #value .. value:sub(1, 150) .. value:sub(-150) or value
  elseif kind ~= 'table' then
    out[#out + 1] = tostring(value)
  elseif depth == 0 or value == _G or value == string then
    out[#out + 1] = kind
  else
    local ok, step = pcall(pairs, value)
    out[#out + 1] = '{'
    if ok then
      for key, item in step do observe(out, key, depth - 1) observe(out, item, depth - 1) end
    end
    out[#out + 1] = ok and '}' or step.message
  end
end

local function try(ctx, out, f, call)
  local args = make(ctx, call)
  local results = pack(pcall(f, unpack(args, 1, #call)))
  for i = 1, math.min(results.n, 9) do observe(out, results[i], 3) end
  if results[1] and type(results[2]) == 'function' then -- an iterator: two steps as in a loop, then one with other arguments
    local first = pack(pcall(results[2], results[3], results[4]))
    observe(out, { first, pack(pcall(results[2], results[3], first[2])), pack(pcall(results[2], args[#call], args[2])) }, 3)
  end
  for i = 1, #call do if type(args[i]) == 'table' then observe(out, args[i], 1) end end
end

local function run(ctx, path, calls)
  local f, outcomes = find(ctx, path), {}
  for i, call in ipairs(calls) do
    local out = {}
    local ok, err = pcall(try, ctx, out, f, call)
    outcomes[i] = ok and concat(out, ' '):sub(1, 1500) or 'false ' .. tostring(err.message):sub(1, 300)
  end
  return outcomes
end

local function fill(ctx)
  ctx.db.rows:clear(ctx.all)
  ctx.db.indexed:clear(ctx.all)
  for i = 1, 3 do
    ctx.db.rows:put(i, i == 1 and { n = 1 } or i)
    ctx.db.indexed:put(('k'):rep(700) .. i, { path = ('p'):rep(700) }) -- short strings that make a long page token
  end
  ctx.db.indexed:put(1, { path = 'q', n = 1 })
end

-- Frozen libraries, ctx and maps hide their keys from pairs, so the walk tries `words` on them.
local function walk(found, value, path, words, seen)
  if type(value) == 'function' then found[#found + 1] = path end
  if type(value) ~= 'table' and type(value) ~= 'userdata' or seen[value] or value == _G then return end
  seen[value] = true
  local keys = {}
  if type(value) == 'table' and select(2, pcall(rawget, value, 'code')) == nil then for key in pairs(value) do keys[#keys + 1] = key end end
  for _, key in ipairs(#keys > 0 and keys or words) do
    local ok, item = pcall(get, value, key)
    if ok and item and key ~= 'loaded' then
      local longer = { unpack(path) }
      longer[#longer + 1] = key
      walk(found, item, longer, words, seen)
    end
  end
end

return { name = 'probe', version = 1, state = { rows = 'map', indexed = { row = '[path:any] ...', index = { path = 'path' } } },
  timers = { tick = function() end },
  queries = { look = run },
  commands = {
    echo = function(_, ...) return { ... } end,
    fill = fill,
    discover = function(ctx, roots, words)
      local found, seen = {}, {}
      for _, root in ipairs(roots) do walk(found, makers[root](ctx), { root }, words, seen) end
      return found
    end,
    run = function(ctx, path, calls)
      fill(ctx)
      local outcomes, rows = run(ctx, path, calls), {}
      for key, row in ctx.db.rows:pairs() do observe(rows, { key, row }, 3) end
      return { outcomes = outcomes, rows = concat(rows, ' '), indexed = ctx.db.indexed:count 'path' }
    end,
    spin = function(ctx, path, call, protected)
      local f, args = find(ctx, path), make(ctx, call)
      local a, b, c, d, e = unpack(args, 1, 5)
      local loops = { [0] = function() f() end, function() f(a) end, function() f(a, b) end, function() f(a, b, c) end,
        function() f(a, b, c, d) end, function() f(a, b, c, d, e) end }
      while protected do pcall(loops[#call]) end
      if #call == 1 then while true do f(a) f(a) f(a) f(a) end end
      if #call == 2 then while true do f(a, b) f(a, b) f(a, b) f(a, b) end end
      while true do loops[#call]() end
    end,
  } }
]]

-- Deploys a service over whatever is at its mount. `files`: { name, source } for each required file. Returns true, or false and the error.
function M.deploy(host, mount, source, files)
  local ok, hash = pcall(host.code_hash, host, mount)
  return host:entry(8, machine.pack { kind = 'machine', mount = mount, expect = ok and hash or '' }
    .. machine.pack { 1, 'machine', mount, 'main', { { 'main', source }, unpack(files or {}) } })
end

-- Returns the words that the host's source may register a function under, and the libraries that it registers.
local function read_names()
  local _, source = sh 'cat src/script/language/*.c src/script/host/*.[ch]'
  local words, libraries, seen = {}, {}, { db = true } -- the maps are found as RECEIVERS
  for _, pattern in ipairs { '[".]([%l%d_]+)"', ' X%(([%l_]+),' } do
    for word in source:gmatch(pattern) do
      if not seen[word] then words[#words + 1], seen[word] = word, true end
    end
  end
  for name in source:gmatch '{"(tidelock%.[%l%d_]+)", %l' do libraries[#libraries + 1] = name end
  return words, libraries
end

-- Returns the globals that a service has under this runtime. Older runtimes have no _G, and refuse a module that names another global.
local function read_globals(runtime)
  local head = "return { name = 'g', version = 1, commands = { run = function() %s end } }"
  local names = machine.new { g = head:format 'local t = {} for name in pairs(_G) do t[#t + 1] = name end return t' }:call 'g.run'
  local globals = {}
  for _, name in ipairs(names) do
    if runtime >= 3 or name ~= 'require' and not machine.refusal(head:format('return ' .. name), runtime) then globals[#globals + 1] = name end
  end
  return globals
end

local Probe = {}
Probe.__index = Probe

-- Deploys the service, as a required file so that tostring numbers objects, and fills its maps.
function Probe:install(host)
  local ok, err = M.deploy(host, 'probe', "return require 'calls'", { { 'calls', self.source }, { 'part', 'return { {}, ... }' } })
  assert(ok, err and err.message)
  host:cost 'probe.fill'
end

-- Returns a call as the service takes it: the numbers of its argument expressions.
function Probe:encode(call)
  local numbers = {}
  for i, expression in ipairs(call) do numbers[i] = self.numbers[expression] end
  return numbers
end

-- Returns the service for a runtime. Its `functions` lists { name, path, receiver }. `extra`: further argument expressions.
function M.probe(runtime, extra)
  local words, libraries = read_names()
  local self, expressions, makers = setmetatable({ numbers = {}, functions = {} }, Probe), {}, {}
  local roots, requires, is_receiver = { 'ctx', 'operator', unpack(RECEIVERS) }, {}, {}
  for _, receiver in ipairs(RECEIVERS) do is_receiver[receiver] = true end
  for _, name in ipairs(read_globals(runtime)) do roots[#roots + 1] = name end
  for _, name in ipairs(libraries) do
    if name ~= 'tidelock.cron' or runtime >= 10 then
      roots[#roots + 1] = name:match '[^.]*$'
      requires[#requires + 1] = ('local %s = require %q'):format(roots[#roots], name)
    end
  end
  for _, list in ipairs { M.plain, M.values, M.long, M.operands, extra or {}, roots } do
    for _, expression in ipairs(list) do
      local number = #expressions + 1
      expressions[number], self.numbers[expression] = expression, number
      makers[number] = ('makers[%d] = function(ctx) return (%s) end'):format(number, expression)
    end
  end
  self.source = SERVICE:gsub('%$(%u+)',
    { POWER = runtime >= 3 and 'a ^ b' or 'a, b',
      GLOBALS = runtime >= 3 and '_G' or 'false', LIBRARIES = table.concat(requires, '\n'), MAKERS = table.concat(makers, '\n') })
  if runtime < 5 then self.source = self.source:gsub('ctx%.all', 'nil') end -- there, nil selects all rows
  local host = machine.new { runtime = runtime }
  self:install(host)
  for i, path in ipairs(select(2, host:cost('probe.discover', self:encode(roots), words))) do
    local root = expressions[path[1]]
    self.functions[i] = { name = table.concat({ root, unpack(path, 2) }, '.'), path = path, receiver = is_receiver[root] and root or nil }
  end
  return self
end

return M
