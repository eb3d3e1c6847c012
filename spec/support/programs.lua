-- spec/support/programs.lua: services made at random, of all that replicated code can do with tables, texts and rows. The same seed gives the
-- same text. Each command says what it saw, errors too, so that whatever depends on more than contents shows.
local programs = {}

-- Numbers of its own: the same under every version and process.
local function drawer(seed)
  local state = seed * 2654435761 % 2147483647 + 1
  return function(n)
    state = state * 48271 % 2147483647
    return math.floor(state / 7) % n + 1
  end
end

local function pick(draw, list) return list[draw(#list)] end

-- The parts that a line may have: %t a table, %v a value, %k a key, %i a small number, %n a name, %o options.
local holes = {
  t = { 'a', 'b', 'c', 'a.list', 'b.list' },
  v = { '1', '2.5', "'x'", "'yy'", 'nil', 'true', 'false', '{}', '{ 1, 2 }', 'a', 'b', '#a', '#b + 1', 'n', 's', 'ctx.db.rows:get(%i)' },
  k = { '%i', '%i', '%i', "'%n'", "'%n'", 'true', '#a + 1', '#b', 'n', 's', '{ %i, %i }', '{}', 'pairs', '1.5' },
  i = { '0', '1', '2', '3', '4', '5', '7', '9', '16', '33' },
  n = { 'open', 'owner', 'x', 'y', 'zeta', 'alpha', 'list', 'note' },
  o = { 'nil', '{ limit = %i }', '{ %n = 1, %n = 2 }', '{ %n = 1, %n = 2, %n = 3 }', '{ ttl = 5000 }', '{ reverse = true, %n = 1 }',
    '{ max = %i, from = 1, order = 2 }', '{ [%i] = 1, %n = 1 }' },
}

local lines = {
  'a = {}', 'b = {}', 'c = {}', 'a = { 1, 2, 3 }', 'a = { 1, nil, 3 }', 'b = { list = {}, %n = 1 }', 'a = { list = { %i, %i }, %v }',
  'a = { %v, %v, %v }', 'b = { %v, %n = 1, %v }', 'a, b = b, a', 'c = a', 'n = n + 1', "s = s .. 'k'", 's = s:rep(2):sub(1, 20)',
  '%t[%k] = %v', '%t[%k] = %v', '%t[%k] = %v', '%t[%i] = %v', '%t[%i] = nil', '%t.%n = %v', '%t.%n = nil', '%t[#%t + 1] = %v',
  'for i = 1, %i do %t[i] = i end', 'for i = %i, 1, -1 do %t[i] = i end', 'for i = 1, %i do %t[#%t] = nil end',
  'for i = 1, %i do %t["k" .. i] = i end', 'for i = 1, %i do %t["k" .. i] = nil end', 'local t = {} for i = 1, %i do t[#t + 1] = i end say(#t)',
  'local t = {} for i = 1, %i do t[#t + 1] = i t.%n = i end t[%i] = nil say(#t)', 'local t, u = {}, {} t[#t + 1] = u u[%i] = 1 say(#t, #u)',
  'local t = {} local function f() t[%i] = 1 end t[#t + 1] = 1 f() say(#t)', 'local t = {} local u = n > 2 and t or a u[%i] = 1 say(#t)',
  'table.insert(%t, %v)', 'table.insert(%t, %i, %v)', 'say(table.remove(%t))', 'say(table.remove(%t, %i))', 'table.sort(%t)',
  'table.sort(%t, function(x, y) return tostring(x) > tostring(y) end)', "say(table.concat(%t, ','))", "say(table.concat(%t, '', %i))",
  'say(unpack(%t))', 'say(unpack(%t, 1, %i))', 'say(#%t)', 'say(#%t, #%t)', 'say(#s)', 'say(next(%t) ~= nil)', 'say(select("#", unpack(%t)))',
  'for k, v in pairs(%t) do say(k, v) end', 'for i, v in ipairs(%t) do say(i, v) end', "say(('%s %5.1f'):format(%v, n))",
  'say(json.encode(%t))', 'say(json.encode(%v))', 'say(csv.encode(%t))', 'say(csv.encode(%t, %i))',
  'ctx.db.rows:put(%k, %v)', 'ctx.db.rows:put(%k, %v, %o)', 'say(ctx.db.rows:get(%k))', 'say(ctx.db.rows:add(%k, %i))',
  'say(ctx.db.rows:len())',
  'for k, v in ctx.db.rows:pairs(nil, %o) do say(k, v) end', 'say(ctx.db.rows:del(%k))', 'ctx.db.rows:update(%k, function(v) return %v end)',
  "ctx.emit('%n', %k, %v)", "ctx.fail('FULL', 'no room', %v)", 'error(%v)', 'error({ code = "X", %n = 1, data = %v })',
  'say(%t.%n.%n)', 'say(#%t.%n)', '%t()', '%t.%n()', 'say(%t < %t)', 'say(%t .. s)', 'say(%t + 1)', 'say((#%t).%n)', 'say(-%v)',
  "say(('abc'):gsub('%a', %t))", "say(('abc'):gsub('.', function() return %v end))", 'say(math.max(n, #s), math.floor(%v))',
  'say(bit.bxor(%i, %i), math.random(9))', 'say(rawget(%t, %k), rawequal(%t, %t))', 'rawset(%t, %k, %v)', 'setmetatable(%t, { __index = %t })',
  'setmetatable(%t, { __newindex = %t })', 'setmetatable(%t, { __tostring = function() return %v end })', 'say(getmetatable(%t) ~= nil)',
  'setmetatable(%t, { __concat = function(x, y) return #s end, __call = function(x, y) return #x end })', 'say(%t(%t))',
  'say(ctx.db.rows:first())', 'say(ctx.db.rows:last(%k))', 'say(ctx.db.rows:take(%k))', 'say(ctx.db.rows:clear(%k))',
  'for k, v in ctx.db.rows:range(%k, %k, %o) do say(k, v) ctx.db.rows:put(%k, %v) end', 'say(ctx.after(%i, "tick", %v))',
  'say(ctx.cancel(%i))', 'say(json.decode(json.encode(%t)))', 'say(csv.decode(csv.encode(%t)))', 'say(#(%t.%n or %t))',
  'local t = %t.%n or {} t[#t + 1] = %v say(#t)', 'for i = 1, #%t do say(i, %t[i]) end', 'say(select(%i, unpack(%t)))',
  'error(setmetatable({}, { __tostring = function() return s end }))', 'ctx.log("%s", %t)', 'say(tostring(%t), ctx.map())',
  'say(pcall(function() ctx.db.rows:put(%k, %v) error(%v) end))', 'say(tostring(%v), type(%v), tonumber(%v))',
  'say(ctx.random(%i), ctx.id())', 'say(s:byte(1, -1))', 'say(s:find("%n"), s:gsub("k", "%n"))',
}

-- The same, of what version 0.1.0 does not have.
local newer_lines = {
  'say(os.time(%t))', 'say(os.date("!*t", %i))', 'say(os.date("!%%c", %v))', 'say(os.time(os.date("!*t", %v)))', 'say(ctx.uuid())',
  'say(utf8.words(s .. " %n"))', 'say(utf8.upper(%v), utf8.fold(%v))', 'say(utf8.char(%v, %i))', 'say(hash.sha256(s), hash.xxh3(%v))',
  'ctx.db.items:put(%k, %v)', 'ctx.db.items:put(%k, { x = %v, list = %t, %n = %v }, %o)', 'say(ctx.db.items:count("list", %v))',
  'for k, v in ctx.db.items:by("x", %v, %o) do say(k, v) ctx.db.items:put(%k, { x = %i }) end', 'say(ctx.db.items:one("parts", %v))',
  'for k, v in ctx.db.items:pairs(ctx.all, { where = function(k, v) %t.%n = v return %v end, limit = %i }) do say(k, v) end',
  'for k, v in ctx.db.items:by("x", ctx.all, { where = function(k, v) say(k) return ctx.db.items:has(%i) end }) do say(v) end',
  'a = ctx.db.items:page { keys = ctx.all, limit = %i, by = "x", page = a.next } say(a)', 'say(ctx.db.items:page(%o))',
    'say(ctx.db.items:page { keys = %v })',
  'a = ctx.db.rows:page { keys = ctx.all, limit = %i, page = a.next, where = function(k, v) return v ~= %v end } say(a)',
  'say(ctx.db.items:list { by = "x", keys = %v, limit = %i, row = function(k, v) say(k) return %v end })', 'say(ctx.db.rows:list(%o))',
  'for k, v in ctx.db.rows:pairs(ctx.all, %o) do say(k, v) end', 'say(ctx.db.rows:clear { %k, ctx.all })',
  'say(ctx.db.rows:sum(%o))', 'say(ctx.db.items:sum { field = "%n", keys = %v })', 'say(ctx.db.rows:need(%k))',
  'say(ctx.db.items:insert(%k, %v))',
  'a = ctx.db.items:patch(%k, %t) say(a)', 'a = ctx.db.items:patch(%k, { %n = %v, x = %v }) say(a)', 'say(ctx.db.items:add(%k, %i, "%n"))',
  'for k, v in ctx.db.items:by("both", %v) do say(k, v) end', 'say(ctx.db.items:count("each", %v))', 'say(ctx.db.items:count("part", %v))',
  'for k, v in ctx.db.items:by("parts") do say(k, v) end', 'say(ctx.db.items:del(%k), ctx.db.items:count("open"))',
  'say(base64.encode(%v), base64.decode(s))', 'for i, c in utf8.codes(s) do say(i, c) end', 'say(utf8.codepoint(s, %i, %v))',
}
for _, line in ipairs(lines) do newer_lines[#newer_lines + 1] = line end

local function fill(draw, text)
  for _ = 1, 4 do text = text:gsub('%%([tvkino])', function(kind) return pick(draw, holes[kind]) end) end
  return text
end

-- A table with a past: what came and went, and then a look at it.
local function past(draw)
  local out = { draw(2) == 1 and 'local t = {}' or 'local t = ctx.db.rows:get(%i) or { %v }' }
  for _ = 1, 2 + draw(9) do
    out[#out + 1] = pick(draw, { 't[%i] = 1', 't[%i] = 1', 't[%i] = nil', 't.%n = 1', 't.%n = nil', 't[#t + 1] = 1' })
  end
  out[#out + 1] = pick(draw, { 'say(#t)', 'table.insert(t, 2) say(t)', 'say(table.remove(t)) say(t)', 't[#t + 1] = 3 say(t)',
    'say(csv.encode(t))', 'say(table.concat(t))', 'say(next(t))' })
  return table.concat(out, ' ')
end

local HEAD = [[
local json, csv = require 'tidelock.json', require 'tidelock.csv'
local m = { name = 'm', version = 1, state = { rows = 'map' }, commands = {}, queries = {},
  timers = { tick = function() end } }
local function text(v, deep)
  if type(v) ~= 'table' then return tostring(v) end
  local out = deep > 3 and '...' or '{'
  if deep <= 3 then for k, x in pairs(v) do out = out .. text(k, deep + 1) .. '=' .. text(x, deep + 1) .. ' ' end end
  return out .. '}'
end
]]

local INDEXED = [=[state = { rows = 'map', items = { row = '[open:any] [x:any] [list:any[]] ...', unique = { 'open' }, index = {
  x = 'x', list = 'list[]', part = 'key[2]',
  both = { 'x', 'list[]' }, each = { each = function(_, row) return type(row) == 'table' and row.list or nil end }, parts = function(key, row)
  if type(row) ~= 'table' then return row end
  local out = {}
  for name, one in pairs(row) do out[#out + 1] = type(one) == 'table' and #one or name end
  return #row, unpack(out)
end } } }]=]

-- The text of a module with so many commands, c1 and up, without arguments. newer: it need not load in version 0.1.0.
function programs.module(seed, commands, newer)
  local draw, out = drawer(seed), { HEAD }
  if newer then
    out[1] = "local base64, hash = require 'tidelock.base64', require 'tidelock.hash'\n"
      .. HEAD:gsub("state = { rows = 'map' }", function() return INDEXED end)
  end
  for i = 1, commands do
    out[#out + 1] = ('function m.commands.c%d(ctx)\n  local said, a, b, c, n, s = \'\', {}, { list = {} }, {}, %d, \'ab\''):format(i, draw(9))
    out[#out + 1] = [[
  local function say(...)
    for i = 1, select('#', ...) do said = said .. text((select(i, ...)), 1) .. ' ' end
    said = said .. '\n'
  end
  local function try(f)
    local ok, err = pcall(f)
    if not ok then say(err.code, err.message, err.data) end
  end]]
    for _ = 1, 4 + draw(12) do
      out[#out + 1] = '  try(function() ' .. fill(draw, draw(5) == 1 and past(draw) or pick(draw, newer and newer_lines or lines)) .. ' end)'
    end
    if draw(4) == 1 then out[#out + 1] = '  do ' .. fill(draw, pick(draw, lines)) .. ' end' end -- as the command's own end
    out[#out + 1] = '  return said\nend'
  end
  out[#out + 1] = 'return m\n'
  return table.concat(out, '\n')
end

return programs
