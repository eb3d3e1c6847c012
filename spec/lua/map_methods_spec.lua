-- Methods of maps that save authors a loop: list and sum against loops, rows that must be there or must not, and parts of rows.
local core = require 'spec.support.core'
local machine = require 'spec.support.machine'
local OPEN = require 'spec.support.open_selector'
local seeds = require 'spec.support.seeds'

local INDEXED = "{ row = '[price:any] [tags:any[]] ...', index = { price = 'price', tag = { 'tags[]', 'price' } } }"

-- A service whose command `go` and query `look` have this body. `items` declares that map.
local function new(body, runtime, items)
  return machine.new { runtime = runtime, m = OPEN .. ([=[
local m = { name = 'm', version = 1, commands = {}, queries = {}, state = { rows = 'map',
  items = %s } }
function m.commands.put(ctx, key, row, ttl) ctx.db.items:put(key, row, ttl and { ttl = ttl }) end
local function go(ctx, a, b, c, d) %s end
m.commands.go, m.queries.look = go, go
return m]=]):format(items or INDEXED, body) }
end

local function error_of(_, err) return err and err.code .. ': ' .. err.message:gsub('module.lua:%d+: ', '') end

describe('list and sum', function()
  it('give what a loop with the same options gives', function()
    local m = new [[
      local function fits(_, row) return row.price ~= 2 end
      local o = a
      o.where = o.odd and fits or nil
      o.odd, o.keys = nil, open(ctx, o.keys)
      local list, prices, sum = ctx.db.items:list(o), {}, 0
      local loop = { limit = o.limit, reverse = o.reverse, where = o.where }
      if not o.by then loop.after = o.after end
      local rows = {}
      if o.by then for key, row in ctx.db.items:by(o.by, o.keys, loop) do rows[#rows + 1] = { key, row } end
      else for key, row in ctx.db.items:pairs(o.keys, loop) do rows[#rows + 1] = { key, row } end end
      for i, one in ipairs(rows) do prices[i], sum = one[2].price or false, sum + (one[2].price or 0) end
      o.row = function(key, row) return row.price or false end
      local shaped = ctx.db.items:list(o)
      o.row, o.field = nil, 'price'
      return { list, rows, shaped, prices, ctx.db.items:sum(o), sum }]]
    for seed in seeds.each(seeds.range(20)) do
      local random = core.random(seed)
      for _ = 1, 20 do
        m:call('m.put', { random(3), random(9) }, { price = random(5) > 1 and random(4) or nil, tags = { 'a', random(2) == 1 and 'b' or 'a' } })
      end
      for turn = 1, 10 do
        local by = ({ 'price', 'tag' })[random(3)]
        local keys = ({ price = 3, tag = ({ 'a', { 'b', 2 } })[random(2)] })[by or '']
        local o = { map = true, by = by, limit = random(3) == 1 and random(9) or nil, reverse = random(2) == 1, odd = random(2) == 1 or nil,
          keys = keys or not by and random(2) == 1 and { random(3) } or nil, after = not by and random(3) == 1 and { 2, random(9) } or nil }
        local got, err = m:query('m.look', o)
        assert.is_nil(err)
        local where = ('seed %d, turn %d'):format(seed, turn)
        for i, row in ipairs(got[2]) do got[2][i] = row[2] end
        assert.same(got[2], got[1], where)
        assert.same(got[4], got[3], where)
        assert.equal(got[6], got[5], where)
      end
    end
  end)

  it('cost as much as they look at', function()
    for _, what in ipairs { 'sum()', 'list { keys = ctx.all, limit = 20000, row = function() return 1 end }' } do
      local m = new('for i = 1, 20000 do ctx.db.rows:put(i, i) end for _ = 1, a do ctx.db.rows:' .. what .. ' end')
      assert.same({}, { error_of(m:call('m.go', 2)) })
      assert.matches('^BUDGET', error_of(m:call('m.go', 200)))
    end
  end)

  it('say what is wrong', function()
    local m = new [[
      ctx.db.items:insert(1, { price = 5, name = 'x' })
      ctx.db.rows:insert(1, b or 9007199254740992)
      ctx.db.rows:insert(2, 1)
      local o = { by = 'price', keys = ctx.all, after = 1 }
      if a == 1 then ctx.db.items:list(o) end
      if a == 2 then ctx.db.items:list { keys = ctx.all, row = function() end } end
      if a == 3 then ctx.db.rows:sum() end
      if a == 4 then ctx.db.items:sum() end
      if a == 5 then ctx.db.items:sum { keys = ctx.all, field = 'name' } end
      if a == 6 then ctx.db.rows:list { keys = ctx.all, row = 1 } end
      if a == 7 then ctx.db.rows:sum { keys = ctx.all, row = 1 } end
      if a == 8 then ctx.db.items:sum { keys = ctx.all, field = 'price\0' } end
      if a == 9 then ctx.db.items:add(1, 1, ('x'):rep(64)) end]]
    for i, why in ipairs { "items:list: after is a row's own key, and goes with no index; map:page goes on in one",
      'items:list: the function row has returned nothing: it returns what stands in the list for a row',
      'rows:sum: 1 cannot be added: the sum is beyond 2^53, where not every number can be told',
      "items:sum: a row is a table, and no number; name one of its fields: { field = 'NAME' }",
      'items:sum: the field is a string in a row, and no number',
      'rows:list: the option row must be a function of key and row, got number',
      "rows:sum: there is no option 'row'; there are limit reverse where by keys after field",
      'items:sum: the option field must be the name of a field: a text of 1 to 63 bytes, none of them 0',
      'items:add: the third argument must be the name of a field: a text of 1 to 63 bytes, none of them 0' } do
      assert.equal('SCRIPT_ERROR: ' .. why, error_of(m:call('m.go', i)))
    end
  end)
end)

describe('need', function()
  it('gives the row, or refuses with its key, and the code and text that the service wants', function()
    local m = new 'return ctx.db.rows:need(a, b, c)'
    local _, err = m:query('m.look', { 'a', 7 })
    assert.same({ code = 'NOT_FOUND', message = 'rows has no row ["a",7]', data = { map = 'rows', key = { 'a', 7 } } }, err)
    assert.equal('GONE: rows has no row "k"', error_of(m:query('m.look', 'k', 'GONE')))
    assert.equal('GONE: it went', error_of(m:query('m.look', 'k', 'GONE', 'it went')))
    assert.matches('^SCRIPT_ERROR: rows:need: an error must have a code like NOT_FOUND', error_of(m:query('m.look', 'k', 'no code')))
    assert.is_false(new 'ctx.db.rows:put(1, false) return ctx.db.rows:need(1)':call 'm.go')
  end)
end)

describe('insert', function()
  it('refuses a key that is taken, and gives the key', function()
    local m = new 'return ctx.db.rows:insert(a, b, c and { ttl = c })'
    assert.same({ 'a', 1 }, m:call('m.go', { 'a', 1 }, 5, 10))
    local _, err = m:call('m.go', { 'a', 1 }, 6)
    assert.same({ code = 'EXISTS', message = 'rows has the row ["a",1] already', data = { map = 'rows', key = { 'a', 1 } } }, err)
    m.now = m.now + 10
    assert.same({ 'a', 1 }, m:call('m.go', { 'a', 1 }, 7))
  end)
end)

describe('patch', function()
  it('sets fields, keeps the others and the time that the row has, and gives the row', function()
    local m = new [[
      if a then return ctx.db.items:patch(a, b) end
      return { ctx.db.items:get(1) or false, ctx.db.items:count('price', 9) }]]
    m:call('m.put', 1, { price = 1, open = true, deep = { a = 1 } }, 100)
    assert.same({ price = 9, open = false, deep = { a = 1 } }, m:call('m.go', 1, { price = 9, open = false }))
    assert.same({ { price = 9, open = false, deep = { a = 1 } }, 1 }, m:query 'm.look')
    assert.equal('NOT_FOUND: items has no row 2', error_of(m:call('m.go', 2, { price = 9 })))
    assert.equal("SCRIPT_ERROR: items:patch: the fields must be a table like { open = false }, got number", error_of(m:call('m.go', 1, 5)))
    assert.equal("SCRIPT_ERROR: items:patch: the fields must have names, as in { open = false }", error_of(m:call('m.go', 1, { 5 })))
    m.now = m.now + 100
    assert.same({ false, 0 }, m:call 'm.go')
    m = new('return ctx.db.items:patch(a, b)', nil, "'map'")
    for row, why in pairs { [5] = 'the row is a number, and has no fields; put stores another one',
      [{ 5 }] = 'the row is a list, and has no fields; put stores another one' } do
      m:call('m.put', 3, row)
      assert.equal('SCRIPT_ERROR: items:patch: ' .. why, error_of(m:call('m.go', 3, { a = 1 })))
    end
  end)
end)

describe('the option remove of patch', function()
  local source = [[
    local json = require 'tidelock.json'
    return { name = 'm', version = 1, state = { any = 'map', books = { row = 'title [reader] [due:int]', unique = { 'reader' } } }, commands = {
      put = function(ctx, map, key, row) ctx.db[map]:put(key, row) end,
      get = function(ctx, map, key) return json.encode(ctx.db[map]:get(key)) end,
      patch = function(ctx, map, key, fields, options) return ctx.db[map]:patch(key, fields, options) end } }]]
  local m
  before_each(function()
    m = machine.new { m = source }
    m:call('m.put', 'books', 1, { title = 'Emma', reader = 'ann', due = 5 })
  end)

  it('removes one field or several, and then sets fields', function()
    assert.same({ title = 'Emma', reader = 'ann', due = 5 }, m:call('m.patch', 'books', 1, {}, { remove = {} }))
    assert.same({ title = 'Emma', due = 6 }, m:call('m.patch', 'books', 1, { due = 6 }, { remove = { 'reader', 'due', 'reader' } }))
    assert.same({ title = 'Emma' }, m:call('m.patch', 'books', 1, {}, { remove = 'due' }))
    assert.equal('{"title":"Emma"}', m:call('m.get', 'books', 1))
  end)

  it('leaves a map when it removes the last field', function()
    m:call('m.put', 'any', 1, { a = 1 })
    m:call('m.patch', 'any', 1, {}, { remove = 'a' })
    assert.equal('{}', m:call('m.get', 'any', 1))
  end)

  it('obeys the schema, and frees a unique key', function()
    assert.matches('^BAD_ARGS: .*title is missing', error_of(m:call('m.patch', 'books', 1, {}, { remove = 'title' })))
    assert.matches('^EXISTS', error_of(m:call('m.put', 'books', 2, { title = 'Kim', reader = 'ann' })))
    m:call('m.patch', 'books', 1, {}, { remove = 'reader' })
    assert.is_nil(error_of(m:call('m.put', 'books', 2, { title = 'Kim', reader = 'ann' })))
  end)

  it('says how to write it', function()
    for _, options in ipairs { 'due', { 'due' }, { remove = 5 }, { remove = { 'due', 5 } }, { remove = { due = true } } } do
      assert.matches('^SCRIPT_ERROR: books:patch: .*{ remove = ', error_of(m:call('m.patch', 'books', 1, {}, options)))
    end
    assert.matches("no option 'unset'; there is remove", error_of(m:call('m.patch', 'books', 1, {}, { unset = 'due' })))
  end)

  it('is refused under runtime 2', function()
    local old = machine.new { runtime = 2, m = source }
    assert.matches('takes at most 2 arguments, got 3', error_of(old:call('m.patch', 'books', 1, {}, { remove = 'due' })))
  end)
end)

describe('add', function()
  it('adds to a field of a row, also inside another, and can set when a row expires', function()
    local m = new('return ctx.db.items:add(a, b, c, d)', nil, "'map'")
    m:call('m.put', 1, { price = 1, deep = { a = 1 }, name = 'x' })
    assert.same({ 3, 5, 4 }, { m:call('m.go', 1, 2, 'price'), m:call('m.go', 1, 4, 'deep.a'), m:call('m.go', 1, 4, 'deep.b') })
    assert.equal('NOT_FOUND: items has no row 2', error_of(m:call('m.go', 2, 1, 'price')))
    assert.equal('SCRIPT_ERROR: items:add: the field must be a number, is a string', error_of(m:call('m.go', 1, 1, 'name')))
    assert.equal('SCRIPT_ERROR: items:add: the row has no field x.a: what it would be in is no table', error_of(m:call('m.go', 1, 1, 'x.a')))
    assert.same({ 1, 3 }, { m:call('m.go', 7, 1, { ttl = 10 }), m:call('m.go', 7, 2) })
    m.now = m.now + 10
    assert.equal(1, m:call('m.go', 7, 1))
    m:call('m.go', 1, 0, 'price', { ttl = 10 })
    m.now = m.now + 10
    assert.equal('NOT_FOUND: items has no row 1', error_of(m:call('m.go', 1, 1, 'price')))
  end)
end)

describe('the examples of the manual', function()
  it('do what the manual says', function()
    local manual = assert(io.open 'lua/help/services.md'):read '*a'
    local shop, lists = manual:match '## Add a schema and indexes.-```lua\n(.-)return shop\n```', manual:match '\n## List rows(.-)\n## '
    for example in lists:gmatch '```lua\n(.-)```' do shop = shop .. example end
    local m = machine.new { shop = shop .. 'return shop' }
    m:call('shop.add', { 'a', 'b' }, { name = 'Pear', tags = { 'green' } })
    m:call('shop.add', 'c', { name = 'Fig' })
    assert.same({ { name = 'Pear', tags = { 'green' } } }, m:query('shop.tagged', 'green'))
    assert.same({ { id = { 'a', 'b' }, name = 'Pear' }, { id = 'c', name = 'Fig' } }, m:query 'shop.names')
  end)
end)

describe('a method', function()
  it('takes only a map of its own type', function()
    for _, first in ipairs { '', 'nil', '1', "'a'", '{}', 'ctx', 'ctx.db.items' } do
      assert.equal('SCRIPT_ERROR: call get of a map with a colon: map:get(...), not map.get(...)',
        error_of(new(('local found = ctx.db.rows.get(%s)'):format(first)):call 'm.go'))
    end
  end)
end)

describe('the rules of version 0.1.0', function()
  it('have none of these', function()
    for _, name in ipairs { 'list', 'sum', 'need', 'insert', 'patch' } do
      local m = machine.new { runtime = 1, m = ([[return { name = 'm', version = 1, state = { rows = 'map' },
        commands = { go = function(ctx) return ctx.db.rows:%s(1) end } }]]):format(name) }
      assert.equal(("SCRIPT_ERROR: a map has no method '%s'; there are get has put del take add update clear len first last pairs range")
        :format(name), error_of(m:call 'm.go'))
    end
  end)

  it('end with the entry that raises the runtime', function()
    local m = machine.new { runtime = 1, m = [[return { name = 'm', version = 1, state = { rows = 'map' },
      commands = { go = function(ctx) return ctx.db.rows:insert('a', 1) end } }]] }
    assert.matches("a map has no method 'insert'", error_of(m:call 'm.go'))
    assert.is_true(m:entry(14, machine.pack(2)))
    assert.equal('a', m:call 'm.go')
  end)
end)
