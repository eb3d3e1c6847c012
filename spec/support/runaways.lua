-- Ordinary mistakes that take memory without end: bodies of commands, by name. `service` has them all.
local runaways = {
  doubling = "local s = ' ' while true do s = s .. s end",
  many_operands = "local s = ' ' while true do s = s .. s .. s .. s .. s .. s .. s .. s .. s .. s end",
  prefixes = "local t, s = {}, '' for i = 1, 1e9 do s = s .. 'one more line of the report\\n' t[i] = s end",
  copies = "local t, s = {}, ('x'):rep(400000) for i = 1, 1e9 do t[i] = s .. i end",
  short_copies = "local t, s = {}, ('x'):rep(1400) for i = 1, 1e9 do t[i] = s .. i end",
  repeats = "local t = {} for i = 1, 1e9 do t[i] = ('x'):rep(1000000 - i) end",
  joins = "local t, s = {}, ('x'):rep(1000000) for i = 1, 1e9 do t[i] = table.concat { s, s, s, s, s, s, s, i } end",
  numbers = 'local t = {} for i = 1, 1e9 do t[i] = i end',
  sparse = 'local t = {} for i = 1, 1e9 do t[i * 1000] = i end',
  strides = 'local t = {} for i = 1, 1e9, 3 do t[i] = i end',
  evens = 'local t = {} for i = 2, 1e9, 2 do t[i] = i end',
  ids = 'local t = {} for i = 1e6, 1e9 do t[i] = i end',
  absent_fields = 'local t, r = {}, {} '
    .. 'for i = 1, 1e9 do t[i] = { a = r.a, b = r.b, c = r.c, d = r.d, e = r.e, f = r.f, g = r.g, h = r.h, i = r.i } end',
  one_of_many_fields = 'local t, x = {} '
    .. 'for i = 1, 1e9 do t[i] = { id = i, b = x, c = x, d = x, e = x, f = x, g = x, h = x, i = x } assert(t[1].id == 1) end',
  absent_items = 'local t, x = {} for i = 1, 1e9 do t[i] = { ' .. ('x, '):rep(40) .. '} end',
  nil_fields = 'local t = {} for i = 1, 1e9 do t[i] = { left = nil, right = nil, parent = nil } end',
  listed = "local row = {} for i = 1, 300 do row[i] = {} end for i = 1, 2000 do ctx.db.rows:put(i, row) end "
    .. 'local t while true do t = { t, ctx.db.rows:list { keys = ctx.all, limit = 1000 } } end',
  errors = "local t = {} for i = 1, 1e9 do t[i] = select(2, pcall(error, ('x'):rep(900) .. i)) end",
  fractions = 'local t = {} for i = 0.5, 1e9 do t[i] = i end',
  names = "local t = {} for i = 1, 1e9 do t['user:' .. i] = { i } end",
  tables = 'local t = {} for i = 1, 1e9 do t[i] = {} end',
  records = 'local t = {} for i = 1, 1e9 do t[i] = { a = 1, b = 2, c = 3, d = 4, e = 5 } end',
  wide_records = 'local t = {} for i = 1, 1e9 do t[i] = { a = 1, b = 2, c = 3, d = 4, e = 5, f = 6, g = 7, h = 8, i = 9 } end',
  chain = 'local last while true do last = { next = last } end',
  closures = 'local f while true do local g = f f = function() return g end end',
  metatables = 'local t = {} while true do t = setmetatable({}, t) end',
  tree = 'local function tree(n) if n == 0 then return {} end return { tree(n - 1), tree(n - 1) } end tree(40)',
  arguments = 'local function pair(a, b) return { a, b, {}, {}, {}, {} } end '
    .. 'local function tree(n) if n == 0 then return {} end return pair(tree(n - 1), tree(n - 1)) end tree(40)',
  global = 'seen = {} while true do seen[{}] = true end',
  module_cache = 'for i = 1, 1e9 do cache[i] = { i } end',
  caught = "local t = {} while true do pcall(function() while true do t = { t } end end) end",
  callback = "local t = {} string.gsub(('x'):rep(1000), '.', function() for _ = 1, 1e6 do t = { t } end end)",
  encoded = "local t = { ('\\1'):rep(10000) } for _ = 1, 20 do t = { t, t } end json.encode(t)",
  escaped = "local s = '\"' while true do s = json.encode(s) end",
  decoded = "local s = ('[],'):rep(300000) local t = {} while true do s = s .. s .. s t = { t, json.decode('[' .. s .. '1]') } end",
  csv_row = "local t, s = {}, ('x'):rep(1000000) for i = 1, 1000 do t[i] = s end csv.encode(t)",
  passed_on = "local t = { ('x'):rep(10000) } for _ = 1, 20 do t = { t, t } end ctx.call('runaway.put', t)",
  rows = "local row, t = {}, {} for i = 1, 5000 do row[i] = {} end ctx.db.rows:put(1, row) for i = 1, 1e9 do t[i] = ctx.db.rows:get(1) end",
  loops = 'ctx.db.rows:put(1, 1) local t = {} for i = 1, 1e9 do t[i] = { ctx.db.rows:range() } t[i][1](t[i][2]) end',
  long_bounds = "local t, k = {}, ('k'):rep(1000) for i = 1, 1e9 do t[i] = { ctx.db.rows:range(k, k .. 'z') } end",
  cursors = "local s = ('x'):rep(100000) for i = 1, 1e9 do next({ a = s .. i, b = 1 }, 'a') end",
  binary_keys = "local t, s = {}, ('x'):rep(100000) for i = 1, 1e9 do t[string.char(1) .. i] = s .. i end",
  iterators = 'local keys, t = {}, {} for i = 1, 10000 do keys[i * 2] = true end for i = 1, 1e9 do t[i] = { pairs(keys) } end',
}

local names, commands = {}, {}
for name in pairs(runaways) do names[#names + 1] = name end
table.sort(names)
for i, name in ipairs(names) do commands[i] = ('%s = function(ctx) ctx.db.rows:put(0, 0) %s end'):format(name, runaways[name]) end

return { names = names, service = ([[
local json, csv, cache = require 'tidelock.json', require 'tidelock.csv', {}
return { name = 'runaway', version = 1, state = { rows = 'map' }, queries = { count = function(ctx) return ctx.db.rows:len() end },
  commands = { put = function() end,
%s } }]]):format(table.concat(commands, ',\n')) }
