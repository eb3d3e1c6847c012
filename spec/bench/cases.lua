-- bench/cases.lua: all that a service can do, as loops: for what a unit of the budget takes (prices.lua), and for what it makes the host do
-- (lua/cost_spec.lua).
local M = {}

-- Texts of 1 and 8 MiB that are numbers: `s`.
local LONG = "local s = ('7'):rep(1048576) "
local LONGEST = LONG .. "do local p = {} for k = 1, 8 do p[k] = s end s = table.concat(p) end "

-- { name, what comes before the loop, the loop's body }: `i` counts, `n` is ROWS, `rows` has texts { 'r', 1 } .. { 'r', n }.
M.cases = {
  { 'nothing', '', '' },
  { 'table', '', 'local t = {} if t == i then return end' },
  { 'record of 16 fields', '',
    'local t = { a=1,b=2,c=3,d=4,e=5,f=6,g=7,h=8,i=9,j=10,k=11,l=12,m=13,n=14,o=15,p=16 } if t == i then return end' },
  { 'closure', '', 'local f = function() return i end if f == i then return end' },
  { 'write to a growing list', 'local t = {}', 't[i] = i' },
  { 'write to a table that keeps the last 1,024 keys', 'local t, n = {}, 0 for k = 1, 1023 do t[k + 0.5] = k end',
    'n = n + 1 t[n + 1023.5] = i t[n + 0.5] = nil' },
  { 'constructor of 1,000 constants', '', 'local t = { ' .. ('7, '):rep(1000) .. '} if t == i then return end' },
  { 'constructor of 60 constants', '', 'local t = { ' .. ('7, '):rep(60) .. '} if t == i then return end' },
  { 'constructor of 16 constants', '', 'local t = { ' .. ('7, '):rep(16) .. '} if t == i then return end' },
  { 'concat small', '', 'local s = "k" .. i if s == i then return end' },
  { 'concat 100 KB', 'local s = ("x"):rep(100000)', 'local t = s .. i if t == i then return end' },
  { 'concat 500 KB', 'local s = ("x"):rep(500000)', 'local t = s .. i if t == i then return end' },
  { 'concat 1 MiB', LONG, 'local t = s .. i if t == i then return end' },
  { 'texts that differ in the middle alone', 'local a, b = ("a"):rep(24), ("b"):rep(10)',
    'local s = a .. 1000000 + i .. b if s == i then return end' },
  { 'append to a text', 'local s = ""', 's = s .. "a line of text" if #s > 1000000 then s = "" end' },
  { 'compare equal texts of 100 KB',
    'local a, b = ("x"):rep(100000) .. 1, ("x"):rep(100000) .. 2', 'if a < b and b < a then return end' },
  { 'arithmetic on 1 MiB of digits', LONG, 'local x = s + 1 if x == i then return end' },
  { 'arithmetic on 8 MiB of digits', LONGEST, 'local x = s + 1 if x == i then return end' },
  { 'tonumber of 1 MiB of digits', LONG, 'tonumber(s)' },
  { 'tonumber of 8 MiB of digits', LONGEST, 'tonumber(s)' },
  { 'concat 8 MiB', LONGEST:gsub('8 do', '7 do') .. '', 'local t = s .. i if t == i then return end' },
  { 'compare equal texts of 8 MiB', LONGEST .. 'local a = s:sub(1, -2) .. 8 ', 'if a < s then return end' },
  { 'pcall of an error of 8 MiB', LONGEST, 'pcall(error, s)' },
  { 'pcall of an unknown name of 8 MiB', LONGEST, 'pcall(function() return ctx[s] end)' },
  { 'ctx.call with 8 MiB', LONGEST, 'ctx.call("p.nothing", s)' },
  { 'ctx.log of 8 MiB', LONGEST, 'ctx.log(s)' },
  { 'quote 8 MiB', LONGEST, '("%q"):format(s)' },
  { 'varargs of 200',
    'local function f(...) return select("#", ...) end local l = {} for k = 1, 200 do l[k] = k end '
      .. 'local function g(...) while true do f(...) end end g(unpack(l))', '' },
  { 'next, emptied list', 'local t = {} for k = 1, 20000 do t[k] = k end for k = 1, 20000 do t[k] = nil end', 'next(t)' },
  { 'next, emptied from the front', 'local t = {} for k = 1, 20000 do t[k] = k end for k = 1, 9000 do t[k] = nil end', 'next(t)' },
  { 'pairs, emptied list', 'local t = {} for k = 1, 20000 do t[k] = k end for k = 1, 20000 do t[k] = nil end',
    'for _ in pairs(t) do i = i + 1 end' },
  { 'pairs, 1,000 texts', 'local t = {} for k = 1, 1000 do t["k" .. k] = k end', 'for _ in pairs(t) do break end' },
  { 'table.sort of 1,000', 'local t = {} for k = 1, 1000 do t[k] = k * 7919 % 1000 end', 'table.sort(t)' },
  { 'table.concat of 1,000', 'local t = {} for k = 1, 1000 do t[k] = k end', 'table.concat(t)' },
  { 'table.insert in front of 1,000', 'local t = {} for k = 1, 1000 do t[k] = k end', 'table.insert(t, 1, 0) t[#t] = nil' },
  { 'tostring of a number', '', 'tostring(i + 0.1)' },
  { 'tonumber', '', 'tonumber("123.456")' },
  { 'string.format', '', '("%d %s %g"):format(i, "x", 0.1)' },
  { 'string.format of 99 digits', '', '("%.99f"):format(1e300)' },
  { 'string.rep 1 KB', '', '("x"):rep(1000)' },
  { 'string.find plain', 'local s = ("a"):rep(10000)', 's:find("ab", 1, true)' },
  { 'string.match', 'local s = ("a"):rep(100)', 's:match("a*b")' },
  { 'string.upper 1 KB', 'local s = ("a"):rep(1000)', 's:upper()' },
  { 'string.reverse 1 KB', 'local s = ("a"):rep(1000)', 's:reverse()' },
  { 'string.byte 200', 'local s = ("a"):rep(1000)', 's:byte(1, 200)' },
  { 'utf8.len 1 KB', 'local s = ("aé"):rep(350)', 'utf8.len(s)' },
  { 'utf8.lower 1 KB', 'local s = ("aÉΣ"):rep(200)', 'utf8.lower(s)' },
  { 'utf8.fold 1 KB', 'local s = ("aÉΐ"):rep(200)', 'utf8.fold(s)' },
  { 'utf8.compose 1 KB of marks', 'local s = ("\204\136\204\163"):rep(250)', 'utf8.compose(s)' },
  { 'utf8.upper of a letter', '', 'utf8.upper("ß")' },
  { 'utf8.words 1 KB', 'local s = ("Über can\'t "):rep(80)', 'utf8.words(s)' },
  { 'utf8.words, a character each', 'local s = ("日 "):rep(250)', 'utf8.words(s)' },
  { 'utf8.words, one of 1 KB', 'local s = ("é"):rep(500)', 'utf8.words(s)' },
  { 'utf8.sub', 'local s = ("é"):rep(500)', 'utf8.sub(s, 200, 210)' },
  { 'utf8.codes', 'local s = ("é"):rep(500)', 'for _ in utf8.codes(s) do i = i + 1 end' },
  { 'os.date', '', 'os.date("!%Y-%m-%d", i)' },
  { 'os.date %c', '', 'os.date("!%c", i)' },
  { 'os.date *t', '', 'os.date("!*t", i)' },
  { 'os.time', 'local t = { year = 2026, month = 1, day = 5 }', 'os.time(t)' },
  { 'ctx.uuid', '', 'ctx.uuid()' },
  { 'math.random', '', 'math.random(10)' },
  { 'pcall', 'local function f() end', 'pcall(f)' },
  { 'pcall of an error', 'local function f() error("x") end', 'pcall(f)' },
  { 'pcall of ctx.fail with data', 'local t = {} for k = 1, 1000 do t[k] = k end', 'pcall(ctx.fail, "X", "x", t)' },
  { 'pcall of error with data', 'local t = {} for k = 1, 1000 do t[k] = k end', 'pcall(error, { code = "X", data = t })' },
  { 'ctx.log', '', 'ctx.log("x")' },
  { 'ctx.id', '', 'ctx.id()' },
  { 'ctx.random', '', 'ctx.random()' },
  { 'ctx.now', '', 'local t = ctx.now if t == i then return end' },
  { 'ctx.map', '', 'ctx.map()' },
  { 'ctx.db.rows', '', 'local t = ctx.db.rows if t == i then return end' },
  { 'ctx.emit, rolled back', '', 'pcall(function() ctx.emit("x", "k", 1) error("x") end)' },
  { 'ctx.emit of a list, rolled back', 'local t = {} for k = 1, 1000 do t[k] = 1 end',
    'pcall(function() ctx.emit("x", "k", t) error("x") end)' },
  { 'ctx.after and cancel', '', 'ctx.cancel(ctx.after(1000, "t"))' },
  { 'ctx.call', '', 'ctx.call("p.nothing")' },
  { 'ctx.call with a list', 'local t = {} for k = 1, 1000 do t[k] = 1 end', 'ctx.call("p.nothing", t)' },
  { 'get', '', 'rows:get(key(i))' },
  { 'has', '', 'rows:has(key(i))' },
  { 'has nothing', '', 'rows:has(i)' },
  { 'put in place', '', 'rows:put(key(i), i)' },
  { 'put new, in order', '', 'rows:put(i, i)' },
  { 'put new, anywhere', '', 'rows:put({ "r", far(i) + 0.5 }, i)' },
  { 'put with ttl', '', 'rows:put({ "r", far(i) + 0.5 }, i, { ttl = 1000 })' },
  { 'put a list of 1,000', 'local t = {} for k = 1, 1000 do t[k] = 1 end', 'rows:put(1, t)' },
  { 'put 100 KB', 'local t = ("x"):rep(100000)', 'rows:put(1, t)' },
  { 'get a list of 1,000', 'local t = {} for k = 1, 1000 do t[k] = 1 end rows:put(1, t)', 'rows:get(1)' },
  { 'del and put', '', 'local k = key(i) rows:del(k) rows:put(k, i)' },
  { 'del', '', 'rows:del(key(i))' },
  { 'take', '', 'rows:take(key(i))' },
  { 'add', '', 'rows:add(key(i), 1)' },
  { 'update', '', 'rows:update(key(i), function(x) return x end)' },
  { 'len of a prefix', '', 'rows:len({ "r", ctx.all })' },
  { 'first', '', 'rows:first({ "r", ctx.all })' },
  { 'last', '', 'rows:last({ "r", ctx.all })' },
  { 'clear of 100 rows, rolled back', 'for k = 1, 100 do rows:put({ "c", k }, k) end',
    'pcall(function() rows:clear({ "c", ctx.all }) error("x") end)' },
  { 'clear and fill', '', 'for k = 1, 100 do rows:put({ "c", k }, k) end rows:clear({ "c", ctx.all })' },
  { 'pairs, all', '', 'for _ in rows:pairs() do i = i + 1 end' },
  { 'pairs, backwards', '', 'for _ in rows:pairs(ctx.all, { reverse = true }) do i = i + 1 end' },
  { 'pairs, one row', '', 'for _ in rows:pairs({ "r", ctx.all }, { after = key(i), limit = 1 }) do end' },
  { 'pairs that deletes', '', 'for k in rows:pairs() do rows:del(k) end' },
  { 'pairs that adds ahead', '', 'for k in rows:pairs({ "r", ctx.all }) do rows:put({ "r", n + k[2] }, 1) end' },
  { 'pairs, 2,000 changed ahead, then one added at a time', '', 'local m = 0 for _ in rows:pairs({ "r", ctx.all }) do m = m + 1\n'
    .. 'if m > 1 then rows:put({ "s", m }, i) else for k in rows:pairs({ "r", ctx.all }, { limit = 2000 }) do rows:put(k, 2) end end end' },
  { 'pairs that adds behind', '', 'for k in rows:pairs({ "r", ctx.all }, { reverse = true }) do rows:put({ "r", n + k[2] }, 1) end' },
  { 'pairs with failing pcalls', '', 'for k in rows:pairs({ "r", ctx.all }) do pcall(function() rows:put(k, 2) error("x") end) end' },
  { 'pairs, changes and failing pcalls', '',
    'for k in rows:pairs({ "r", ctx.all }) do rows:put({ "s", k[2] }, 2) pcall(function() rows:put(k, 2) error("x") end) end' },
  { 'pairs, where keeps all', '', 'for _ in rows:pairs(ctx.all, { where = function() return true end }) do i = i + 1 end' },
  { 'pairs, where keeps none', '', 'for _ in rows:pairs(ctx.all, { where = function(k) i = i + 1 end }) do end' },
  { 'pairs, where is a function in C', '', 'for _ in rows:pairs(ctx.all, { where = type }) do i = i + 1 end' },
  { 'pairs, where has a loop of its own', '',
    'for _ in rows:pairs(ctx.all, { where = function(k) for _ in rows:pairs(ctx.all, { limit = 3 }) do i = i + 1 end end }) do end' },
  { 'page of one row', '', 'rows:page { keys = ctx.all, limit = 1 }' },
  { 'page of 100 rows', '', 'rows:page { keys = ctx.all, reverse = true }' },
  { 'page, the next of 10', 'local token', 'token = rows:page({ keys = ctx.all, limit = 10, page = token }).next' },
  { 'page with a wrong token', '', 'pcall(rows.page, rows, { page = "AtkL768DwBy2Xjq4" })' },
  { 'page with a token of 1 MiB', LONG, 'pcall(rows.page, rows, { page = s })' },
  { 'list', '', 'rows:list { keys = { "r", ctx.all } }' },
  { 'list of keys', '', 'rows:list { keys = { "r", ctx.all }, row = function(k) return k end }' },
  { 'list, row is a function in C', '', 'rows:list { keys = { "r", ctx.all }, row = type }' },
  { 'list of one row', '', 'rows:list { keys = ctx.all, limit = 1 }' },
  { 'sum', '', 'pcall(rows.sum, rows, { keys = { "r", ctx.all } })' },
  { 'need', '', 'pcall(rows.need, rows, key(i))' },
  { 'need of a missing row', '', 'pcall(rows.need, rows, { "s", i })' },
  { 'insert', '', 'pcall(rows.insert, rows, i, i)' },
  { 'insert of a key that is taken', '', 'pcall(rows.insert, rows, key(i), i)' },
  { 'abandoned loops', '', 'for _ in rows:pairs() do break end' },
  { 'failing pcalls with 1,000 loops open',
    'local open = {} for k = 1, 1000 do open[k] = rows:pairs() open[k]() end',
    'pcall(function() rows:put(1, 2) error("x") end)' },
}

-- The same over ctx.db.items, which has indexes: M.module(bodies, true).
M.indexed = {
  { 'put held to a schema', 'local typed, one = ctx.db.typed, { name = "a", n = 1, tags = { 1, 2 } }', 'typed:put(far(i), one)' },
  { 'put of a long list held to a schema', 'local typed, one = ctx.db.typed, { name = "a", n = 1, tags = {} } for k = 1, 1000 do '
    .. 'one.tags[k] = k end', 'typed:put(1, one)' },
  { 'put that a schema refuses', 'local typed, one = ctx.db.typed, { name = 5 }', 'pcall(typed.put, typed, i, one)' },
  { 'put of a field that a schema lacks', 'local typed, one = ctx.db.typed, { [("x"):rep(40)] = 5 }', 'pcall(typed.put, typed, i, one)' },
  { 'put with 3 indexes, new', '', 'items:put(i, row(i))' },
  { 'put with 3 indexes, in place', '', 'items:put(far(i), row(far(i), i))' },
  { 'put with 3 indexes, unchanged', 'local one = row(1)', 'items:put(1, one)' },
  { 'put with 3 indexes, a field changed', 'local one = row(1)', 'one.price = i items:put(1, one)' },
  { 'put of 100 tags', 'local one = { tags = {} } for k = 1, 100 do one.tags[k] = k end', 'one.tags[1] = i items:put(1, one)' },
  { 'put of a wide row', 'local one = { price = 1 } for k = 1, 1000 do one["k" .. k] = k end', 'one.x = i items:put(1, one)' },
  { 'put of a unique key that is taken', 'items:put(1, { code = 1 })', 'pcall(items.put, items, 2, { code = 1 })' },
  { 'put where a function gives 50 keys', 'local one = { words = {} } for k = 1, 50 do one.words[k] = k end',
    'one.words[1] = i items:put(1, one)' },
  { 'put of 1,000 tags', 'local one = { tags = {} } for k = 1, 1000 do one.tags[k] = k end', 'one.tags[1] = i items:put(1, one)' },
  { 'put of a tag that comes 10,000 times', 'local one = { tags = {} } for k = 1, 10000 do one.tags[k] = k % 5 end',
    'one.x = i items:put(1, one)' },
  { 'put of a long list that an index refuses', 'local one = { tags = {} } for k = 1, 10000 do one.tags[k] = 1 end one.tags[10001] = {}',
    'pcall(items.put, items, 1, one)' },
  { 'patch with 3 indexes', '', 'pcall(items.patch, items, far(i), { price = i })' },
  { 'patch of a wide row', 'local one = {} for k = 1, 1000 do one["k" .. k] = k end items:put(1, one)',
    'pcall(items.patch, items, 1, { k1 = i })' },
  { 'add to a field with 3 indexes', '', 'pcall(items.add, items, far(i), 1, "price")' },
  { 'sum of a field', '', 'pcall(items.sum, items, { by = "price", field = "price" })' },
  { 'del with 3 indexes', '', 'items:put(i, row(i)) items:del(i)' },
  { 'clear with 3 indexes', '', 'for k = 1, 100 do items:put("c" .. k, row("c" .. k, k)) end items:clear { prefix = "c" }' },
  { 'update with 3 indexes', '', 'items:update(far(i), function(one) one = one or row(far(i)) one.price = i return one end)' },
  { 'by, all', '', 'for _ in items:by "price" do i = i + 1 end' },
  { 'by, one key', '', 'for _ in items:by("price", far(i)) do end' },
  { 'by, rows that are deleted', '', 'for key in items:by "price" do items:del(key) end' },
  { 'by, rows that leave the index', '', 'for k = 1, 100 do items:put(k, row(k)) end for _ in items:by "tag" do items:clear(ctx.all) end' },
  { 'by, where keeps none', '', 'for _ in items:by("tag", ctx.all, { where = function() i = i + 1 end }) do end' },
  { 'page by an index, the next of 10', 'local token', 'token = items:page({ by = "price", keys = ctx.all, limit = 10, page = token }).next' },
  { 'one', '', 'items:one("price", far(i))' },
  { 'count', '', 'items:count("price", { from = far(i), to = ctx.all })' },
}

local ITEMS = "{ row = '[code:any] [price:any] [tags:any[]] ...', unique = { 'code' }, index = { price = 'price', tag = 'tags[]', "
  .. 'words = function(key, item) return unpack(item.words or {}) end } }'
local TYPED = "{ row = 'name:text(1..9) n:int(0..) [note] [at.city] tags:int[]' }"

-- A module with the map `rows`, a command `fill` for it, and one for each body, c1 to cn. It stays line for line what it is:
-- fixtures/0.1.0/programs.lua was made with it. `indexed`: bodies have the map `items`, too, and a command `fill_items`.
function M.module(bodies, indexed)
  local out = { [[
local commands = {
  fill = function(ctx, from, to) for i = from, to do ctx.db.rows:put({ 'r', i }, i) end end,
  nothing = function() end,
}]] }
  if indexed then
    out[#out + 1] = [[
local function row(key, price) return { price = price or key, tags = { 'hot', (price or key) % 100 }, name = 'item', code = key } end
commands.fill_items = function(ctx, from, to) for i = from, to do ctx.db.items:put(i, row(i)) end end]]
  end
  for i, body in ipairs(bodies) do
    if indexed then body = 'local items = ctx.db.items ' .. body end
    out[#out + 1] = ([[
commands.c%d = function(ctx, n)
  local rows, i = ctx.db.rows, 0
  local function far(k) return k * 7919 %% n + 1 end -- rows are visited far from each other
  local function key(k) return { 'r', far(k) } end
  if far == key then return end
  %s
end]]):format(i, body)
  end
  out[#out + 1] = ('return { name = "p", version = 1, state = { rows = "map"%s }, commands = commands, timers = { t = function() end } }')
    :format(indexed and ', items = ' .. ITEMS .. ', typed = ' .. TYPED or '')
  return table.concat(out, '\n')
end

return M
