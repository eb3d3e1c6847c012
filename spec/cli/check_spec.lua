-- `tidelock check`: names the line of each mistake that can only fail, and clears what is right.
local closed_port = require 'spec.support.closed_port'
local checker, planted = require 'spec.support.checker', require 'spec.support.planted'
local change, check, read, sh, write = checker.change, checker.check, checker.read, checker.sh, checker.write
local BIN, dir = checker.BIN, checker.dir

teardown(checker.close)

describe('tidelock check', function()
  for _, one in ipairs(planted) do
    it('finds ' .. one[1], function()
      local folder = one[2] == 'lock' and 'spec/fixtures/0.5.0/examples/' or 'examples/' -- its mistakes are written for version 3
      local source = read(folder .. one[2] .. '.lua')
      local text, line = change(source, one[3], one[4], one.at)
      local status, said = check(write(one[2] .. '.lua', text))
      os.remove(dir .. '/' .. one[2] .. '.lua')
      assert.equal(one.passes and 0 or 1, status, said)
      local named = false
      for each in said:gmatch '[^\n]+' do
        named = named or (each:gsub('^note: ', ''):find(('^%s%%.lua:%d: '):format(one[2], line)) and each:find(one[5], 1, true)) ~= nil
      end
      assert.is_true(named, ('wanted line %d: %s\nsaid: %s'):format(line, one[5], said))
    end)
  end

  it('clears the examples', function()
    local status, said = check '--strict examples/*.lua'
    said = said:gsub('public: %l+ seats%.[^\n]*\n', '')
    said = said:gsub('public: %l+ presence%.[^\n]*\n', '')
    said = said:gsub('note: examples/policy_steered.lua: [^\n]*use h:input in a spec\n', '')
    assert.same({ 0, '' }, { status, said })
    assert.same({ 0, '' }, { check '--strict examples/formats/*.lua spec/sim/services/*.lua' })
  end)

  for _, one in ipairs(planted.right) do
    it('clears ' .. one[1], function()
      local text = "local m = { name = 'm', version = 2, state = { rows = 'map' }, commands = {}, queries = {}, timers = {} }\n" .. one[2]
      local status, said = check(write('m.lua', text .. '\nreturn m\n'))
      assert.equal(0, status, said)
      assert.matches(one.prints or '^$', said)
    end)
  end

  it('finds a hook that is defined as a command, or with a colon', function()
    local text = "local m = { name = 'm', version = 1, state = { rows = 'map' }, commands = { a = function() end } }\n"
      .. 'function %s(ctx, guest) ctx.db.rows:del(guest) end\nreturn m\n'
    local status, said = check('--strict ' .. write('m.lua', text:format 'm.commands.on_login'))
    assert.matches('m.lua:2: commands.on_login never runs as the hook on_login', said, 1, true)
    assert.equal(1, status)
    status, said = check(write('m.lua', text:format 'm:on_login'))
    assert.same({ 1, 'm.lua:2: on_login: define it with a dot, not with a colon\n' }, { status, (said:gsub('public: .*', '')) })
  end)

  it('knows services that call each other', function()
    local shop = write('shop.lua', "return { name = 'shop', version = 1,\n"
      .. "  commands = { buy = function(ctx) return ctx.call('till.pay', 1) end } }\n")
    local status, said = check(shop)
    assert.equal(0, status) -- it may be right
    assert.equal("shop.lua:2: ctx.call: there is no service 'till' here; if it is another file, name it, too: till=FILE\n", said)
    local till = "return { name = 'till', version = 1, commands = { %s = function(ctx, n) return n end } }\n"
    sh('mkdir ' .. dir .. '/other')
    assert.same({ 0, '' }, { check(shop .. ' ' .. write('other/money.lua', till:format 'pay')) })
    write('money.lua', till:format 'pay')
    assert.same({ 0, '' }, { check(shop) })
    write('money.lua', "return function(name) return { name = name, version = 1, commands = { pay = function() end } } end")
    write('made.lua', "return require 'money' 'till'")
    assert.same({ 0, '' }, { check(shop) })
    os.remove(dir .. '/made.lua')
    write('money.lua', till:format 'play')
    status, said = check(shop)
    assert.equal(1, status)
    assert.truthy(said:find("there is no 'till.pay'; did you mean play?", 1, true), said)
  end)

  it('follows what reads CSV, what converts rows, and functions that nobody was seen to call', function()
    local status, said = check(write('more.lua', [[
local csv = require 'tidelock.csv'
local WORDS = csv.decode 'a,b,c'
local m = { name = 'more', version = 2, state = { rows = 'map' }, commands = {} }
function m.commands.ask(ctx) return csv.encode { #WORDS, ctx.fial } end
function m.upgrade_row(map, key, value) return { map = map:trim(), key = key, value = value } end
function m.commands.later(ctx, key)
  ctx.db.rows:put(key, 1)
  return ctx.call('more.ask', (function() return function() return ctx.db.rowz end end)()())
end
return m
]]))
    assert.same({ 1, "more.lua:4: ctx has no field 'fial'; did you mean fail?\n"
      .. "more.lua:5: text has no 'trim'; write a function for it\n"
      .. "more.lua:8: there is no map 'rowz'; did you mean rows?\n" }, { status, said })
  end)

  it('takes no longer for functions that call each other in many ways', function()
    local lines = { "local m = { name = 'm', version = 1, state = { rows = 'map' }, commands = {} }",
      'local function f0(ctx) local f = function() return ctx.now end return ctx.fial and f() end' }
    for i = 1, 36 do lines[#lines + 1] = ('local function f%d(ctx) f%d(ctx) return f%d(ctx) end'):format(i, i - 1, i - 1) end
    lines[#lines + 1] = 'local all = {}'
    for i = 1, 12 do
      lines[#lines + 1] = ('all[%d] = function(ctx, a, b, c) if a then return all[#a](ctx, { x = a }, b and "a", c or %d) end '
        .. 'return all[#b](ctx, b, c, { y = a }) end'):format(i, i)
    end
    lines[#lines + 1] = 'function m.commands.go(ctx, ...) return { f36(ctx), all[1](ctx, ...) } end\nreturn m\n'
    local status, said = sh(('timeout 60 %s check %s 2>&1'):format(BIN, write('ways.lua', table.concat(lines, '\n'))))
    assert.same({ 1, "ways.lua:2: ctx has no field 'fial'; did you mean fail?\n" }, { status, said })
  end)

  it('follows programs of all that a service can do, and finds nothing in those that work', function()
    local status, said = sh(('%s run %s 2>&1'):format(BIN, write('programs.lua', ([[
      package.path = './?.lua;' .. package.path
      local node, project, service = require 'tidelock.node', require 'internal.project', require 'tools.check.service'
      local cases, followed = require 'spec.bench.cases', 0
      for _, program in ipairs(dofile 'spec/fixtures/0.1.0/programs.lua') do
        local file = assert(io.open('%s/p.lua', 'w'))
        file:write(cases.module { program.body })
        file:close()
        local found, _, unseen = project.look { { bundle = assert(node.bundle('p', '%s/p.lua')), path = 'p.lua' } }
        if not program.error and found[1][1] then print(program.body, service.text(found[1][1])) end
        for _, why in ipairs(unseen) do print(program.body, why) end
        followed = followed + 1
      end
      assert(followed > 50)]]):format(dir, dir))))
    os.remove(dir .. '/p.lua')
    assert.same({ 0, '' }, { status, said })
  end)

  it('finds no fault with what went well, in services made at random', function()
    local status, said = sh(BIN .. ' run spec/cli/tester/random_services.lua 1 100 2> /dev/null')
    assert.equal(0, status)
    local well, found = said:match '^(%d+) lines went well; a fault was found in (%d+) others\n$'
    assert.is_true((tonumber(well) or 0) > 500 and tonumber(found) > 20, said)
  end)

  it('lets a service call an iterator', function()
    local status, said = check(write('calls.lua', [[
return { name = 'calls', version = 1, state = { rows = 'map' }, queries = {
  list = function() return ipairs {} ({ 'a' }, 0) end,
  map = function(ctx) return (ctx.db.rows:pairs()()) end } }]]))
    os.remove(dir .. '/calls.lua')
    assert.equal(0, status, said)
  end)

  it('knows the indexes that a map declares', function()
    local file = write('shop.lua', [[
local shop = { name = 'shop', version = 1, queries = {}, state = { plain = 'map', items = { row = 'tags[] iban ...',
  index = { tag = 'tags[]', low = function(key, row) return ('x'):lowr() end }, unique = { 'iban' } } } }
function shop.queries.a(ctx) return ctx.db.items:count('tga', 'x') end
function shop.queries.b(ctx) return (ctx.db.plain:one('tag')) end
function shop.queries.c(ctx) return ctx.db.plain:count() end
function shop.queries.d(ctx) return (ctx.db.items:one('iban', { form = 1 })) end
function shop.queries.e(ctx) for k in ctx.db.items:by('tag', 'x', { after = 1 }) do return k end end
function shop.queries.f(ctx) for k in ctx.db.items:by('low', { from = 'a' }, { limit = 1 }) do return k end end
return shop
]])
    assert.equal([[
shop.lua:2: text has no 'lowr'; write a function for it
shop.lua:3: count: the map 'items' has no index 'tga'; did you mean tag?
shop.lua:4: the map 'plain' has no index; declare one: state = { plain = { row = 'field ...', index = { NAME = 'field' } } }
shop.lua:5: the map 'plain' has no method 'count'; did you mean len?
shop.lua:6: one: there is no option 'form'; did you mean from?
shop.lua:7: by: there is no option 'after'; there are limit reverse where
]], select(2, check(file)))
  end)

  it('finds indexes of fields that no row has', function()
    local file = write('shop.lua', [[
local shop = { name = 'shop', version = 1, commands = {}, state = { made = { row = '[whom:any] ...', index = { who = 'whom' } },
  copied = { row = '[done:any] [who] [typ] [cod] ...', index = { done = 'done', both = { 'who', 'typ' } }, unique = { 'who', 'cod' } },
  changed = { row = '[x:any] [y:any] [z.deep:any] ...', index = { x = 'x', y = 'y', z = 'z.deep' } }, plain = 'map',
  given = { row = '[thing:any] ...', index = { any = 'thing' } }, unused = { row = '[thing:any] ...', index = { any = 'thing' } } } }
local C = shop.commands
function C.a(ctx, id, who) ctx.db.made:put(id, { who = who }) end
function C.b(ctx, id)
  local row = ctx.db.made:take(id)
  row.done, row.type = true, 1
  ctx.db.copied:put(id, row)
end
function C.c(ctx, id) ctx.db.plain:put(id, 1) end
function C.d(ctx, id) ctx.db.changed:put(id, { x = 1 }) end
function C.e(ctx, id) ctx.db.changed:update(id, function(row) row.y = 2 return row end) end
return shop
]])
    assert.equal([[
shop.lua:6: no row that is put into the map 'made' has the field 'whom' of its index 'who'; did you mean who?
shop.lua:10: no row that is put into the map 'copied' has the field 'cod' of its index 'cod'; there are done type who x y
shop.lua:10: no row that is put into the map 'copied' has the field 'typ' of its index 'both'; did you mean type?
shop.lua:13: no row that is put into the map 'changed' has the field 'z' of its index 'z'; did you mean x?
]], select(2, check(file)))
    -- A row from a client or an unknown table can have any field, and so can its copies in other maps.
    for _, body in ipairs { 'function C.f(ctx, id, row) ctx.db.%s:put(id, row) end',
      'function C.f(ctx, map, id) ctx.db[map]:put(id, { a = 1 }) end',
      'function C.f(ctx, id, name) local row = ctx.db.%s:get(id) row[name] = 1 ctx.db.%s:put(id, row) end' } do
      local text = [[
local shop = { name = 'shop', version = 1, commands = {}, state = { rows = { row = '[whom:any] ...', index = { who = 'whom' } } } }
local C = shop.commands
function C.a(ctx, id, who) ctx.db.rows:put(id, { who = who }) end
]] .. body:gsub('%%s', 'rows') .. '\nreturn shop\n'
      local status, said = check(write('shop.lua', text))
      assert.same({ 0, '' }, { status, (said:gsub('note: [^\n]* no call of [^\n]*\n', '')) })
    end
  end)

  it('accepts an index on a field that only imported rows have', function()
    local function check_shop(row, body)
      return check(write('shop.lua', ([[
return { name = 'shop', version = 1, state = { rows = { row = %s, index = { city = 'city' } } }, commands = {
  go = function(ctx, id) local rows = ctx.db.rows if rows:has(id) then %s end end } }]]):format(row, body)))
    end
    local write_back = 'local row = rows:get(id) row.price = 1 rows:put(id, row)'
    for _, body in ipairs { 'rows:patch(id, { price = 1 })', "rows:add(id, 1, 'price')",
      'rows:update(id, function(row) row.price = 1 return row end)' } do
      assert.same({ 0, '' }, { check_shop("'[city] ...'", body) }, body)
    end
    assert.same({ 0, '' }, { check_shop("'city price:int'", write_back) })
    for _, body in ipairs { 'rows:put(id, { price = 1 })', 'rows:update(id, function(row) return row or { price = 1 } end)' } do
      assert.matches("no row that is put into the map 'rows' has the field 'city'", (select(2, check_shop("'[city] price:int'", body))))
    end
  end)

  it('finds fields that the schema of a map lacks', function()
    local text = [[
local shop = { name = 'shop', version = VERSION, commands = {}, queries = {}, state = { seen = 'map', sums = { row = ':text' },
  users = { row = 'name age:int at.city tags[]', index = { tag = 'tags[]' } }, open = { row = 'name ...' } } }
local C, Q = shop.commands, shop.queries
function C.put(ctx, id, name) ctx.db.users:put(id, { nmae = name, age = 1, at = { city = 'x' }, tags = {} }) end
function Q.get(ctx, id) return ctx.db.users:get(id).nmae end
function Q.taken(ctx, id)
  local user = ctx.db.users:get(id) or ctx.fail('NOT_FOUND', 'nobody')
  return { user.aeg, user.at.zip, user.tags[1], user.name:upper() }
end
function Q.all(ctx) for _, user in ctx.db.users:pairs() do if user.phone then return user.name end end end
function Q.by(ctx) for _, user in ctx.db.users:by('tag', 'x') do if user.tag then return user.name end end end
function C.older(ctx, id) ctx.db.users:update(id, function(user) user.age = user.agee + 1 return user end) end
-- These are right.
function Q.plain(ctx, id) return { ctx.db.seen:get(id).nmae, ctx.db.sums:get(id):upper(), ctx.db.open:get(id).nmae } end
function Q.with_id(ctx, id) local user = ctx.db.users:get(id) user.id = id return user.id and user end
function Q.perhaps(ctx, id) local user = ctx.db.users:get(id) or { nmae = 1 } return user.nmae end
local function convert(ctx) for id, user in ctx.db.users:pairs() do if user.names then ctx.db.users:del(id) end end end
shop.migrate = shop.version > 1 and { [2] = convert } or nil
return shop
]]
    local sure = [[
shop.lua:4: put: the schema of the map 'users' has no field 'nmae'; did you mean name?
shop.lua:5: the schema of the map 'users' has no field 'nmae'; did you mean name?
shop.lua:8: the schema of the map 'users' has no field 'aeg'; did you mean age?
%sshop.lua:11: the schema of the map 'users' has no field 'tag'; did you mean tags?
shop.lua:12: the schema of the map 'users' has no field 'agee'; did you mean age?
]]
    assert.equal(sure:format [[
shop.lua:8: the schema of the map 'users' has no field 'at.zip'; there is city
shop.lua:10: the schema of the map 'users' has no field 'phone'; there are age at name tags
]], select(2, check(write('shop.lua', (text:gsub('VERSION', '1'))))))
    assert.equal(sure:format '', select(2, check(write('shop.lua', (text:gsub('VERSION', '2'))))))
  end)

  it('finds them wherever rows are looked at: in sum, where, row, one, need, lists, and inside rows', function()
    local file = write('shop.lua', [[
local shop = { name = 'shop', version = 1, queries = {}, commands = {}, state = {
  x = { row = 'cents:int tags[] at.zip at.free:int lines[].sku', index = { tag = 'tags[]' } } } }
local Q, C = shop.queries, shop.commands
function Q.sum(ctx) return ctx.db.x:sum { keys = ctx.all, field = 'cent' } end
function Q.where(ctx) return ctx.db.x:list { keys = ctx.all, where = function(k, r) return r.cent == 100 end } end
function Q.pairs(ctx) for k in ctx.db.x:pairs(ctx.all, { where = function(_, r) return r.cent end }) do return k end end
function Q.row(ctx) return ctx.db.x:list { keys = ctx.all, row = function(k, r) return r.cent end } end
function Q.one(ctx) local k, r = ctx.db.x:one('tag', 'hot') return r.cent end
function Q.need(ctx) local r = ctx.db.x:need('a') return r.cent end
function Q.last(ctx) local _, r = ctx.db.x:last() return r and r.cent end
function Q.list(ctx) for _, r in ipairs(ctx.db.x:list()) do return r.cent end end
function Q.inside(ctx) local r = ctx.db.x:get('a') return { r.at.zp, r.lines[1].skv } end
function C.put(ctx, id, row) ctx.db.x:put(id, row) end
function C.add(ctx) ctx.db.x:add('a', 1, 'at.fre') end
function C.add_far(ctx) ctx.db.x:add('a', 1, 'free') end
function Q.sum_inside(ctx) return ctx.db.x:sum { keys = ctx.all, field = 'at.fre' } end
-- These are right.
function Q.fine(ctx, by)
  local k, r = ctx.db.x:one('tag', 'hot')
  local sum = ctx.db.x:sum { keys = ctx.all, field = 'at.free', where = function(_, row) return row.at.zip == by and row.lines[1].sku end }
  local list = ctx.db.x:list { keys = ctx.all, row = function(key, row) return { id = key, cent = row.cents } end }
  return { k, r.tags[1], r.at.zip:upper(), #r.lines, sum, list[1].cent, ctx.db.x:list()[1].cents }
end
shop.version, shop.migrate = 2, { [2] = function(ctx) return ctx.db.x:sum { keys = ctx.all, field = 'old' } > 0 and nil end }
return shop
]])
    assert.equal([[
shop.lua:4: sum: the schema of the map 'x' has no field 'cent'; did you mean cents?
shop.lua:5: the schema of the map 'x' has no field 'cent'; did you mean cents?
shop.lua:6: the schema of the map 'x' has no field 'cent'; did you mean cents?
shop.lua:7: the schema of the map 'x' has no field 'cent'; did you mean cents?
shop.lua:8: the schema of the map 'x' has no field 'cent'; did you mean cents?
shop.lua:9: the schema of the map 'x' has no field 'cent'; did you mean cents?
shop.lua:10: the schema of the map 'x' has no field 'cent'; did you mean cents?
shop.lua:11: the schema of the map 'x' has no field 'cent'; did you mean cents?
shop.lua:12: the schema of the map 'x' has no field 'at.zp'; did you mean zip?
shop.lua:12: the schema of the map 'x' has no field 'lines.skv'; did you mean sku?
shop.lua:14: add: the schema of the map 'x' has no field 'at.fre'; did you mean free?
shop.lua:15: put: the schema of the map 'x' has no field 'free'; there are at cents lines tags
shop.lua:16: sum: the schema of the map 'x' has no field 'at.fre'; did you mean free?
]], select(2, check(file)))
  end)

  it('knows what lists, sums and parts of rows may be told', function()
    local file = write('shop.lua', [[
local shop = { name = 'shop', version = 1, queries = {}, commands = {},
  state = { items = { row = '[price:any] [stock:any] ...', index = { price = 'price', stock = 'stock', shelf = 'key[2]' } }, plain = 'map' } }
function shop.commands.a(ctx, id) ctx.db.items:insert(id, { price = 1 }) ctx.db.items:patch(id, { name = 'x' }) end
function shop.commands.k(ctx, id) ctx.db.items:add(id, 1, 'stock') end
function shop.queries.b(ctx) return ctx.db.items:list { keys = ctx.all, by = 'prize' } end
function shop.queries.c(ctx) return ctx.db.items:list { keys = ctx.all, page = 'x' } end
function shop.queries.d(ctx) return ctx.db.items:sum { keys = ctx.all, field = 5 } end
function shop.queries.e(ctx) return ctx.db.items:list { keys = ctx.all, row = function(_, item) return ctx.db.palin:get(item.name) end } end
function shop.queries.f(ctx, id) return ctx.db.items:need(id, 'no such') end
function shop.queries.g(ctx, id) return ctx.db.items:patch(id, { price = 2 }) end
function shop.commands.h(ctx, id) ctx.db.items:patch(id, 5) end
function shop.commands.i(ctx, id) ctx.db.items:add(id, 1, { tll = 5 }) end
function shop.commands.j(ctx) for _, r in ipairs(ctx.db.items:list { keys = 1, by = 'shelf' }) do ctx.db.plain:add(r.id, 1, { ttl = 5 }) end end
function shop.commands.l(ctx) ctx.db.plain:put(1, 1, 'keep_expiry') ctx.db.plain:put(1, 1, 'no_expiry') end
function shop.commands.m(ctx) ctx.db.plain:put(1, 1, 'keep') end
return shop
]])
    assert.equal([[
shop.lua:5: list: the map 'items' has no index 'prize'; did you mean price?
shop.lua:6: list: there is no option 'page'; there are after by keys limit reverse row where
shop.lua:7: sum: the option field must be text, and is a number
shop.lua:8: there is no map 'palin'; did you mean plain?
shop.lua:9: need: the code 'no such' is not made of A-Z, 0-9 and _, after a letter; write 'NO_SUCH'
shop.lua:10: patch: a query does not write; make it a command
shop.lua:11: patch: the fields must be a table like { open = false }, and is a number
shop.lua:12: add: there is no option 'tll'; did you mean ttl?
shop.lua:15: put: 'keep' is no expiry; write 'keep_expiry', 'no_expiry' or { ttl = 5000 }
]], select(2, check(file)))
  end)

  it('knows what loops and pages may be told', function()
    local file = write('shop.lua', [[
local shop = { name = 'shop', version = 1, queries = {}, commands = {},
  state = { items = { row = 'tags[] ...', index = { tag = 'tags[]' } }, plain = 'map' } }
function shop.queries.a(ctx, page) return ctx.db.items:page { keys = ctx.all, by = 'tga', limit = 20, page = page } end
function shop.queries.b(ctx, page) return ctx.db.plain:page { keys = ctx.all, by = 'tag', page = page } end
function shop.queries.c(ctx, page) return ctx.db.plain:page { keys = ctx.all, token = page } end
function shop.queries.d(ctx) for key in ctx.db.plain:pairs(ctx.all, { where = 'odd' }) do return key end end
function shop.queries.e(ctx, city) return ctx.db.items:page { where = function(_, row) return row.at == city end, keys = { to = 'a' } } end
function shop.queries.f(ctx) return ctx.db.items:page { keys = { form = 1 } } end
function shop.queries.g(ctx) for k in ctx.db.items:by('tag', 'x', { where = function(k) return ctx.db.palin:has(k) end }) do return k end end
function shop.commands.h(ctx) local rows = ctx.db.plain for k in rows:pairs(1, { where = function(k) rows:take(k) end }) do return k end end
function shop.commands.i(ctx) return ctx.db.plain:page { keys = ctx.all, where = function() return ctx.id() end } end
function shop.commands.j(ctx) return ctx.db.plain:page { keys = ctx.all, where = function(k) return ctx.call('shop.i', k) end } end
function shop.commands.k(ctx) for k in ctx.db.plain:pairs(ctx.all, { where = function(k) return k ~= 1 end }) do ctx.db.plain:del(k) end end
return shop
]])
    assert.equal([[
shop.lua:3: page: the map 'items' has no index 'tga'; did you mean tag?
shop.lua:4: the map 'plain' has no index; declare one: state = { plain = { row = 'field ...', index = { NAME = 'field' } } }
shop.lua:5: page: there is no option 'token'; there are by keys limit page reverse where
shop.lua:6: pairs: the option where must be a function that gets key and row, and is text
shop.lua:9: there is no map 'palin'; did you mean plain?
shop.lua:10: take: where does not write; do it in the loop
shop.lua:11: ctx.id: where changes nothing; do it in the loop
shop.lua:12: ctx.call: 'shop.i' is a command, and where calls none; do it in the loop
]], select(2, check(file)))
  end)

  it('is heard at a first start that accepts it, and in dev', function()
    local file = write('shaky.lua', "return { name = 'shaky', version = 1, commands = { ask = function(ctx) return ctx.fial() end } }\n")
    local finding = "shaky.lua:1: ctx has no field 'fial'; did you mean fail?"
    for _, format in ipairs { 'text', 'json' } do require 'spec.support.founder'(dir .. '/' .. format) end
    local start = ([[p=%d
      for format in text json text; do
        : > %s/log
        %s start --id 1 --data %s/$format --listen 127.0.0.1:$p --cluster 1=127.0.0.1:$p --machine %s --log-format $format \
          --trust-local --accept check@1 2> %s/log &
        sh spec/support/await.sh grep -q 'leads in term' %s/log
        kill $!; wait $!; grep -h fial %s/log
      done]]):format(closed_port(), dir, BIN, dir, file, dir, dir, dir)
    assert.equal(finding .. '\n' .. ('{"comp":"check","level":"warn","msg":"%s"}\n'):format(finding), (select(2, sh(start))))
    local _, said = sh(('TMPDIR=%s timeout -s KILL 600 %s dev ' .. require 'spec.support.processes'.dev_port()
      .. [[ %s --nodes 1 > %s/dev 2>&1 & p=$!
      sh spec/support/await.sh grep -q 'call shaky' %s/dev
      save() { sed "$1" %s > %s/new; mv %s/new %s; } # at once: dev would report the file while it is empty
      save 's/fial/emti/'
      sh spec/support/await.sh grep -q 'was not deployed' %s/dev
      save 's/ctx.emti()/tonumber("x") + 1/'
      sh spec/support/await.sh grep -q 'initial state' %s/dev
      kill -INT $(cat /proc/$p/task/$p/children); wait $p; grep shaky.lua: %s/dev | grep -v 'deploy would stop']])
      :format(dir, BIN, file, dir, dir, file, dir, dir, file, dir, dir, dir))
    local seen, called = said:match '^(.-emti.-\n)(.*)$'
    assert.equal(finding .. "\n  check: shaky.lua:1: ctx has no field 'emti'; did you mean emit?\n", seen, said)
    assert.truthy(called:find '^shaky.lua:1: shaky.ask%(%) fails on the initial state: .- attempt to perform arithmetic [^\n]+\n$', said)
  end)

  it('names what it was given: a directory, a file with another ending, a name that no module has', function()
    sh('mkdir -p ' .. dir .. '/sub')
    for _, name in ipairs { '.', dir .. '/sub', dir .. '/sub/' } do
      assert.equal(name .. ': this is a directory; name a file in it, like kv.lua\n', select(2, check(name)))
    end
    assert.equal("dev.out:1: unexpected symbol near '='; mend the syntax\n", select(2, check(write('dev.out', 'local x = = 3\n'))))
    assert.equal("dev.out:2: attempt to index local 'x' (a nil value)\n", select(2, check(write('dev.out', 'local x\nx.y = 1\n'))))
    local counter = read 'examples/counter.lua'
    assert.equal(0, (check(write('counter.out', counter))))
    for name, why in pairs { ['.hidden.lua'] = "the name of a module's file does not begin with a dot",
      ['tidelock.json.lua'] = "tidelock's own modules are called so; give the file another name",
      ['tidelock.none.lua'] = "tidelock's own modules are called so; give the file another name" } do
      local path = write(name, counter)
      assert.equal(path .. ': ' .. why .. '\n', select(2, check(path)))
    end
  end)

  it('says that a module has no last return', function()
    local status, said = check(write('bank.lua', (read 'examples/bank.lua':gsub('return bank%s*$', ''))))
    assert.equal(1, status)
    assert.equal('bank.lua: a module returns a table, not nothing; end the file with `return` and the name of its table\n', said)
  end)
end)
