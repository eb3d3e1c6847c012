-- Declared indexes as authors use them: what `by`, `count` and `one` take and give, and what is refused, with why.
local machine = require 'spec.support.machine'
local OPEN = require 'spec.support.open_selector'

local function module(state, body)
  return OPEN .. ([[
local HOLD = { ctx = false }
local m = { name = 'm', version = 1, state = { items = %s }, commands = {}, queries = {} }
function m.commands.put(ctx, key, row, ttl) ctx.db.items:put(key, row, ttl and { ttl = ttl }) end
function m.commands.del(ctx, key) return ctx.db.items:del(key) end
%s
return m]]):format(state, body or '')
end

-- A command `go` and a query `look` with these bodies.
local function bodies(go, look)
  return ('function m.commands.go(ctx, a, b) %s end function m.queries.look(ctx, a, b) %s end'):format(go or '', look or '')
end

local function new(state, go, look) return machine.new { m = module(state, bodies(go, look)) } end

-- Why the module is refused.
local function refused(state)
  local bundle, why = machine.bundle('m', module(state))
  assert.is_nil(bundle)
  return why
end

local function error_of(_, err) return err and err.code .. ': ' .. err.message end

local function deploy(m, text)
  local ok, value = m:entry(8, machine.pack { kind = 'machine', mount = 'm', expect = m:code_hash 'm' }
    .. assert(machine.bundle('m', text)))
  if ok then return value end
  return nil, value
end

describe('by', function()
  local keys = 'local out = {} for key in ctx.db.items:by(a, open(ctx, b), c) do out[#out + 1] = key end return out'
  local m
  before_each(function()
    m = new("{ row = '[price:any] [tags:any[]] [city:any] [street:any] ...', "
      .. "index = { price = 'price', tag = 'tags[]', place = { 'city', 'street' } } }", 'return ctx.db.items:clear(ctx.all)',
      'local c = nil if type(b) == "table" and b.opts then b, c = b.of, b.opts end ' .. keys)
    m:call('m.put', 1, { price = 5, tags = { 'hot', 'new', 'hot' }, city = 'Rome', street = 'Via Appia' })
    m:call('m.put', 2, { price = 1, tags = { n = 0 }, city = 'Rome', street = 'Corso' })
    m:call('m.put', 3, { price = 5, tags = { 'hot' }, city = 'Oslo' })
    m:call('m.put', 4, { price = 'on request', city = 'Rom', street = 'Via' })
    m:call('m.put', 5, 5)
  end)
  local function by(...) return m:query('m.look', ...) end

  it('gives the rows of a key in the order of their keys, and all in the order of the index', function()
    assert.same({ 1, 3 }, by('price', 5))
    assert.same({ 2, 1, 3, 4 }, by('price'))
    assert.same({ 1, 3 }, by('tag', 'hot'))
    assert.same({ 1, 3 }, by('tag')) -- 1 has two keys
    assert.same({ 1, 3 }, by('tag', { opts = { reverse = true } })) -- 'new', then 'hot'
    assert.same({ 1 }, by('tag', { prefix = 'n' }))
    assert.same({ 1, 3 }, by('tag', { opts = { limit = 2 } }))
    assert.same({}, by('tag', 'ho'))
    assert.same({ 4, 2, 1 }, by('place'))
    assert.same({ 2, 1 }, by('place', 'Rome'))
    assert.same({ 1 }, by('place', { 'Rome', 'Via Appia' }))
  end)

  it('takes ranges, prefixes, and the options of loops', function()
    assert.same({ 1, 3 }, by('price', { from = 2 }) and by('price', { from = 2, to = 1e9 }))
    assert.same({ 2 }, by('price', { to = 5 }))
    assert.same({}, by('price', { from = 5, to = 5 }))
    assert.same({ 4 }, by('price', { prefix = 'on' }))
    assert.same({ 4, 2, 1 }, by('place', { prefix = 'Rom' }))
    assert.same({ 1 }, by('place', { prefix = { 'Rome', 'V' } }))
    assert.same({ 2, 1 }, by('place', { from = { 'Rome', 'A' }, to = { 'Rome', 'W' } }))
    assert.same({ 4, 3 }, by('price', { opts = { limit = 2, reverse = true } }))
    assert.same({ 3 }, by('price', { of = 5, opts = { limit = 1, reverse = true } }))
  end)

  it('says what is wrong with what it is given', function()
    local function why(...) return (error_of(by(...)):gsub('^SCRIPT_ERROR: module.lua:5: items:by: ', '')) end
    assert.equal("there is no index 'prize'; there are place price tag", why('prize'))
    assert.equal('the first argument is the name of an index, got number', why(5))
    assert.equal('the key has 2 elements, and the index price has 1', why('price', { 1, 2 }))
    assert.equal("there is no option 'form'; there are from to prefix", why('price', { form = 1 }))
    assert.equal('prefix stands alone: it has no from and to beside it', why('price', { prefix = 'a', to = 'b' }))
    assert.equal("there is no option 'after'; there are limit reverse where", why('price', { opts = { after = 3 } }))
    assert.equal('the keys are an empty table, which chooses nothing; ctx.all chooses all', why('price', { n = 0 }))
  end)
end)

describe('a loop over an index', function()
  it('passes rows that its body takes out of the index, and gives the others as they are', function()
    local m = new("{ row = '[tags:any[]] ...', index = { tag = 'tags[]' } }", [[
      local seen = {}
      for key, row in ctx.db.items:by('tag') do
        seen[#seen + 1] = { key, row.v }
        if key == 1 and row.v == 1 then
          ctx.db.items:del(2)
          ctx.db.items:put(3, { tags = { 'z' }, v = 30 })
          ctx.db.items:put(5, { v = 50 })
          ctx.db.items:put(4, { tags = { 'd', 'zz' }, v = 40 })
          ctx.db.items:update(1, function(was) was.v = 10 return was end)
        end
      end
      return seen]])
    m:call('m.put', 1, { tags = { 'a', 'e' }, v = 1 })
    m:call('m.put', 2, { tags = { 'b' }, v = 2 })
    m:call('m.put', 3, { tags = { 'c' }, v = 3 })
    m:call('m.put', 4, { tags = { 'd' }, v = 4 })
    m:call('m.put', 5, { tags = { 'e' }, v = 5 })
    assert.same({ { 1, 1 }, { 3, 30 }, { 4, 40 } }, m:call 'm.go')
  end)
end)

describe('a row with several keys in an index', function()
  local m
  before_each(function()
    m = new("{ row = '[tags:any[]] [cents:any] ...', "
      .. "index = { tag = 'tags[]', word = function(_, row) return unpack(row.tags) end, pair = { 'cents', 'tags[]' } } }", [[
      local seen = {}
      for key, row in ctx.db.items:by(a) do
        seen[#seen + 1] = key
        table.remove(row.tags, 1)
        row.tags[#row.tags + 1] = 'zz'
        ctx.db.items:put(key, row)
        local other = ctx.db.items:get(3) -- gets a key before the one that it will be met at
        if other.tags[1] == 'x' then other.tags[2] = 'a' ctx.db.items:put(3, other) end
      end
      return seen]], [[
      b = open(ctx, b)
      local o = { by = a, keys = b }
      local names = ctx.db.items:list { by = a, keys = b, row = function(key) return key end }
      o.field = 'cents'
      return { names, ctx.db.items:sum(o), ctx.db.items:count(a, b) }]])
    m:call('m.put', 1, { tags = { 'hot', 'huge' }, cents = 100 })
    m:call('m.put', 2, { tags = { 'hot' }, cents = 5 })
    m:call('m.put', 3, { tags = { 'x' }, cents = 1 })
  end)

  it('comes once in lists and sums; count counts its keys', function()
    for _, name in ipairs { 'tag', 'word' } do
      assert.same({ { 1, 2 }, 105, 3 }, m:query('m.look', name, { map = true, prefix = 'h' }))
      assert.same({ { 1, 2, 3 }, 106, 4 }, m:query('m.look', name))
      assert.same({ { 1, 2 }, 105, 2 }, m:query('m.look', name, 'hot'))
    end
    assert.same({ { 1 }, 100, 2 }, m:query('m.look', 'pair', 100))
    assert.same({ { 1 }, 100, 1 }, m:query('m.look', 'pair', { 100, 'hot' }))
  end)

  it('comes once in a loop that changes its keys, and is not left out when it gets one that the loop has passed', function()
    for _, name in ipairs { 'tag', 'word' } do
      m:call('m.put', 3, { tags = { 'x' }, cents = 1 })
      m:call('m.put', 1, { tags = { 'hot', 'huge' }, cents = 100 })
      m:call('m.put', 2, { tags = { 'hot' }, cents = 5 })
      assert.same({ 1, 2, 3 }, m:call('m.go', name))
    end
  end)
end)

describe('count', function()
  it('leaves out rows that have expired, as by does, before an entry takes them away', function()
    local m = new("{ row = '[tags:any[]] ...', index = { tag = 'tags[]', first = function(_, row) return row.tags[1] end } }", '',
      'if not b then return { ctx.db.items:count(a), ctx.db.items:one(a) } end return { ctx.db.items:count(a, b), ctx.db.items:one(a, b) }')
    for i = 1, 4 do m:call('m.put', i, { tags = { 'hot', i } }, i * 10) end
    assert.equal(4, m:query('m.look', 'tag', 'hot')[1])
    m.query_now = m.now + 20
    for _, name in ipairs { 'tag', 'first' } do assert.same({ 2, 3, { tags = { 'hot', 3 } } }, m:query('m.look', name, 'hot')) end
    assert.equal(4, m:query('m.look', 'tag')[1])
    m.now = m.now + 20
    m:due()
    assert.same({ 2, 3, { tags = { 'hot', 3 } } }, m:query('m.look', 'first', 'hot'))
    m.query_now = m.now + 1000
    assert.same({ 0 }, m:query('m.look', 'tag', 'hot'))
  end)
end)

describe('one', function()
  it('gives the first row of all where no key is wanted, and none where a key is missing', function()
    local m = new("{ row = '[token:any] ...', unique = { 'token' } }", nil,
      'if a == 0 then return ctx.db.items:one "token" end return ctx.db.items:one("token", a)')
    m:call('m.put', 7, { token = 'secret' })
    assert.equal(7, m:query('m.look', 'secret'))
    assert.equal(7, m:query('m.look', 0))
    assert.equal("SCRIPT_ERROR: module.lua:5: items:one: the key is nil; one('token') gives the first row of all", error_of(m:query 'm.look'))
  end)
end)

describe('unique', function()
  local m
  before_each(function()
    m = new("{ row = '[iban:any] ...', "
      .. "index = { name = function(_, row) return row.name and row.name:lower() end }, unique = { 'iban', 'name' } }",
      'local ok, err = pcall(ctx.db.items.put, ctx.db.items, a, b) return { ok, err }')
    m:call('m.put', 7, { iban = 'DE1', name = 'Ann' })
  end)

  it('refuses a second row with the same key as EXISTS, with the index, the key and the other row', function()
    local _, err = m:call('m.put', 8, { iban = 'DE1' })
    assert.same({ code = 'EXISTS', message = 'module.lua:3: items:put: the row 7 has the iban "DE1" already',
      data = { index = 'iban', value = 'DE1', key = 7 } }, err)
    _, err = m:call('m.put', { 'a', 1 }, { iban = 'DE2', name = 'ANN' })
    assert.same({ index = 'name', value = 'ann', key = 7 }, err.data)
    assert.same({ false, { code = 'EXISTS', message = 'module.lua:5: items:put: the row 7 has the iban "DE1" already',
      data = { index = 'iban', value = 'DE1', key = 7 } } }, m:call('m.go', 8, { iban = 'DE1' }))
  end)

  it('lets a row keep its key, and gives it on when the row is gone, changed or has expired', function()
    assert.is_nil(error_of(m:call('m.put', 7, { iban = 'DE1', name = 'Ben' })))
    assert.is_nil(error_of(m:call('m.put', 8, { name = 'ann' })))
    m:call('m.del', 7)
    assert.is_nil(error_of(m:call('m.put', 9, { iban = 'DE1' }, 10)))
    assert.truthy(error_of(m:call('m.put', 10, { iban = 'DE1' })))
    m.now = m.now + 10
    assert.is_nil(error_of(m:call('m.put', 10, { iban = 'DE1' })))
    assert.equal(10, select(2, m:call('m.put', 9, { iban = 'DE1' })).data.key)
    m:due()
    assert.truthy(error_of(m:call('m.put', 11, { iban = 'DE1' })))
  end)
end)

describe('a row', function()
  it('is refused where the index wants another value', function()
    local m = machine.new { runtime = 9, m = module "{ index = { price = 'price', tag = 'tags[]' } }" } -- no schema refuses them first
    local function why(row) return (error_of(m:call('m.put', 1, row)):gsub('^SCRIPT_ERROR: module.lua:3: items:put: ', '')) end
    assert.equal('the index price wants a text, a number or a boolean in the field price, got a list', why { price = { 1 } })
    assert.equal('the index tag wants a list of texts, numbers or booleans in the field tags, got no list', why { tags = 'hot' })
    assert.equal('the index tag wants a list of texts, numbers or booleans in the field tags, got a list of maps',
      why { tags = { { a = 1 } } })
    local many = {}
    for i = 1, 1001 do many[i] = i end
    assert.equal('the row has more than 1000 keys in the index tag', why { tags = many })
    for i = 1, 5000 do many[i] = i % 1000 end
    assert.is_nil(error_of(m:call('m.put', 1, { tags = many })))
    m:call('m.del', 1)
    assert.equal('TOO_LARGE: module.lua:3: items:put: a key of 1102 bytes in the index price; at most 1024',
      why { price = ('x'):rep(1100) })
    assert.equal(0, tonumber(m:status().service_rows))
  end)
end)

describe("an index's function", function()
  it('sees its row alone: no time, no chance, no maps, and it cannot change what is stored', function()
    local function why(body)
      local m = new(('{ index = { f = function(key, row) %s end } }'):format(body), '', 'return ctx.db.items:get(a)')
      return error_of(m:call('m.put', 1, { a = 1 })) or m:query('m.look', 1)
    end
    assert.equal('SCRIPT_ERROR: module.lua:2: the function of an index has no time: its keys follow from the row alone '
      .. '(the index f of items, row 1)',
      why 'return (os.time())')
    assert.equal('SCRIPT_ERROR: module.lua:2: the function of an index has no random numbers: its keys follow from the row alone '
      .. '(the index f of items, row 1)',
      why 'return (math.random())')
    assert.matches('attempt to index', why 'return row.b.c')
    assert.same({ a = 1 }, why 'row.a = 2 return row.a')
    assert.equal('SCRIPT_ERROR: module.lua:3: items:put: a key of the index f: a list has 1 to 16 elements, got an empty one', why 'return {}')
    assert.matches('^BUDGET', why 'while true do end')
  end)

  it('is named where it fails, with the row', function()
    local m = new("{ index = { mail = function(_, row) return utf8.lower(row.mail) end } }",
      'local ok, err = pcall(ctx.db.items.put, ctx.db.items, a, b) if not ok then return err.message end ctx.x()')
    assert.matches('^SCRIPT_ERROR: module.lua:%d+: utf8.lower: text is expected, got nil.* %(the index mail of items, row "ann"%)$',
      error_of(m:call('m.put', 'ann', {})))
    assert.matches('^module.lua:%d+: .*the byte at 1 is not UTF%-8.* %(the index mail of items, row %["a",1%]%)$',
      m:call('m.go', { 'a', 1 }, { mail = '\255' }))
    assert.is_nil(error_of(m:call('m.go', 'bob', { mail = 'x' })):find('the index', 1, true)) -- it no longer runs
  end)

  it('gives one list if it is declared with each: more keys than a function returns', function()
    local m = new([[{ index = { w = { each = function(key, row)
        return type(row) ~= "number" and row or row > 0 and utf8.words(("a b "):rep(row) .. "c") or nil
      end } } }]], '', 'return ctx.db.items:count("w", open(ctx, a))')
    for key, value in pairs { 3000, -1, { { 'a', 1 }, 'c' } } do assert.is_nil(error_of(m:call('m.put', key, value))) end
    assert.same({ 2, 2, 5 }, { m:query('m.look', 'a'), m:query('m.look', 'c'), m:query 'm.look' })
    local function why(row) return (error_of(m:call('m.put', 9, row)):gsub('^SCRIPT_ERROR: module.lua:%d: items:put: ', '')) end
    assert.equal('the function of the index w gives a list, got string', why 'text')
    assert.equal('the function of the index w gives a list with elements 1 to n, and nothing else', why { a = 1 })
    local many = {}
    for i = 1, 2100 do many[i] = i end
    assert.equal('the row has more than 1000 keys in the index w', why(many))
  end)

  it('cannot reach a map or ctx through a table of the module, either', function()
    for body, why in pairs {
      ['HOLD.ctx.db.items:len()'] = "items:len: an index's function sees its row alone",
      ['HOLD.ctx.id()'] = "ctx.id: an index's function sees its row alone",
      ['HOLD.ctx.now'] = 'the function of an index has no time: its keys follow from the row alone',
    } do
      local m = new(('{ index = { f = function(key, row) return (%s) end } }'):format(body),
        'local function set(t) t.ctx = ctx end set(HOLD) ctx.db.items:put(1, { a = 1 })')
      assert.equal('SCRIPT_ERROR: module.lua:2: ' .. why .. ' (the index f of items, row 1)', error_of(m:call 'm.go'))
    end
  end)
end)

describe('a declaration', function()
  it('is checked when the module loads', function()
    for state, why in pairs {
      ["{ indexes = {} }"] = "there is no field 'indexes'; did you mean index?",
      ["{ index = 'price' }"] = "index must be a table like { price = 'price', tag = 'tags[]' }",
      ["{ index = { 'price' } }"] = 'the names of indexes must be text',
      ["{ index = { price = 'a..b' } }"] = "index.price must be a field like 'price', 'address.city' or 'tags[]', a part of "
        .. "the key like 'key[2]', a list of up to 8 of these with at most one [], a function(key, row), or { each = function }",
      ["{ row = 'tags[] more[]', index = { price = { 'tags[]', 'more[]' } } }"] =
        "index.price must be a field like 'price', 'address.city' or 'tags[]', a part of "
        .. "the key like 'key[2]', a list of up to 8 of these with at most one [], a function(key, row), or { each = function }",
      ["{ unique = { 'key[1]' } }"] = "unique: 'key[1]' is no plain field; give it an index, and name that here",
      ["{ row = 'price', index = { Price = 'price' } }"] = 'the index Price: a name is made of a-z, 0-9 and _, and begins with a letter',
      ["{ row = 'price', index = { ['" .. ('x'):rep(47) .. "'] = 'price' } }"] =
        'the names of the map and of the index xxxxxxxxxxxxxxxxxxxx... have '
        .. 'more than 50 bytes together',
      ["{ unique = 'iban' }"] = "unique must be a list of fields or indexes, like { 'email' }",
      ["{ row = 'tags[]', unique = { 'tags[]' } }"] = "unique: 'tags[]' is no plain field; give it an index, and name that here",
    } do assert.equal('module.lua: state.items: ' .. why, refused(state)) end
  end)

  it('is nothing that a module may have by the rules of version 0.1.0', function()
    local m = machine.new { runtime = 1, m = module "'map'" }
    local _, err = deploy(m, (module("{ row = '[price:any] ...', index = { price = 'price' } }"):gsub('version = 1', 'version = 2')))
    assert.equal("module.lua: state.items: state is a table like { rows = 'map' }, names made of a-z, 0-9 and _", err.message)
  end)
end)

describe('a deploy that adds an index', function()
  local m
  before_each(function()
    m = new("'map'", 'for i = a, b do ctx.db.items:put(i, { v = i }) end')
    for i = 1, 5 do m:call('m.put', i, { v = i % 3 }) end
  end)
  local look = bodies('', 'local out = {} for key in ctx.db.items:by("v") do out[#out + 1] = key end return out')
  local function version(state) return (module(state, look):gsub('version = 1', 'version = 2')) end

  it('fills it in the same entry', function()
    assert.is_truthy(deploy(m, version "{ row = '[v:any] ...', index = { v = 'v' } }"))
    assert.same({ 3, 1, 4, 2, 5 }, m:query 'm.look')
  end)

  it('is refused, and changes nothing, where two rows have one unique key', function()
    local digest = m:status().quota_bytes
    local _, err = deploy(m, version "{ row = '[v:any] ...', unique = { 'v' } }")
    assert.same({ code = 'EXISTS', message = 'the row 4 cannot be indexed: items:index: the row 1 has the v 1 already',
      data = { index = 'v', value = 1, key = 1 } }, err)
    assert.equal(digest, m:status().quota_bytes)
    assert.equal(1, m:query('tidelock.code')[1].version)
  end)
end)

describe('the function of an index', function()
  local shop = [[
%s
local json = require 'tidelock.json'
local names = { a = 'apple', [1] = { true, 'x' } }
local function cut(text) return text:sub(1, %d), names[text] or json.encode(text) end
names.cut = cut
return { version = %d, name = 'm', state = { items = { index = { short = function(_, row)
  return (cut(row))
end } } }, commands = { fill = function(ctx, from, to) for i = from, to do ctx.db.items:put(i, 'row ' .. i) end end },
  queries = { count = function(ctx, short) return ctx.db.items:count('short', short) end } }]]

  it('is known by its text and all that it holds: a version that has the same goes on with the index, however large it is', function()
    local m = machine.new { m = shop:format('', 5, 1) }
    m:call('m.fill', 1, 5000)
    assert.equal(1111, m:query('m.count', 'row 1'))
    local bytes = m:status().quota_bytes
    assert.is_truthy(deploy(m, shop:format('-- further down\n', 5, 2)))
    assert.equal(bytes, m:status().quota_bytes)
    assert.is_true(deploy(m, shop:format('', 4, 3)).migrating)
  end)

  it('is built anew where it holds something else', function()
    local m = machine.new { m = shop:format('', 5, 1) }
    m:call('m.fill', 1, 50)
    assert.is_truthy(deploy(m, shop:format('', 6, 2)))
    assert.same({ 1, 1 }, { m:query('m.count', 'row 1'), m:query('m.count', 'row 12') })
  end)

  it('is not taken for another one of its line', function()
    local look = bodies('', 'return ctx.db.items:count("at", 1)')
    local function version(number, name)
      return ('local x, y = function(_, row) return row.x end, function(_, row) return row.y end\n'
        .. module(('{ index = { at = %s } }'):format(name), look)):gsub('version = 1', 'version = ' .. number)
    end
    local m = machine.new { m = version(1, 'x') }
    m:call('m.put', 'a', { x = 1, y = 2 })
    assert.equal(1, m:query 'm.look')
    assert.is_truthy(deploy(m, (version(2, 'y'))))
    assert.equal(0, m:query 'm.look')
  end)

  it('is another one where it gives a list', function()
    local function version(number, at)
      local text = module(('{ index = { at = %s } }'):format(at), bodies('', 'return ctx.db.items:count("at", open(ctx, a))'))
      return ('local function tags(_, row) return row.tags end\n' .. text):gsub('version = 1', 'version = ' .. number)
    end
    local m = machine.new { m = version(1, 'tags') }
    m:call('m.put', 'a', { tags = { 'x', 'y' } })
    assert.same({ 1, 0 }, { m:query('m.look', { 'x', 'y' }), m:query('m.look', 'y') })
    assert.is_truthy(deploy(m, (version(2, '{ each = tags }'))))
    assert.same({ 0, 1 }, { m:query('m.look', { 'x', 'y' }), m:query('m.look', 'y') })
  end)
end)

describe('a deploy that changes the fields of an index', function()
  it('builds it anew, whatever is in their names', function()
    local look, row = bodies('', 'return ctx.db.items:count("at")'), { ['a b'] = 1, code = 2 }
    for before, now in pairs { ["{ index = { at = 'a b' } }"] = "{ row = '[a:any] [b:any] ...', index = { at = { 'a', 'b' } } }",
      ["{ index = { at = { 'unique', 'code' } } }"] = "{ row = '[code:any] ...', index = { at = 'code' }, unique = { 'at' } }" } do
      local m = machine.new { runtime = 9, m = module(before, look) } -- a schema cannot declare the field 'a b'
      m:call('m.put', 1, row)
      local had = m:query 'm.look'
      assert.is_truthy(deploy(m, (module(now, look):gsub('version = 1', 'version = 2'))))
      assert.equal(1 - had, m:query 'm.look', now)
    end
  end)
end)

describe('a row that leaves an index', function()
  it('costs what it takes to pass its large fields: by del, and when it expires', function()
    local m = new("{ row = '[z:any] ...', index = { z = 'z' } }", [[
      local row = { a = {}, z = 1 }
      for i = 1, 40000 do row.a[i] = i % 100 end
      for key = 1, 61 do ctx.db.items:put(key, row, key > 1 and { ttl = 10 } or nil) end]])
    assert.is_nil(select(2, m:call 'm.go'))
    local before = tonumber(m:status().spent)
    m:call('m.del', 1)
    assert.is_true(m:status().spent - before > 2500)
    m:limit('budget', 100000)
    m.now = m.now + 10
    m:due() -- until that is spent
    assert.equal(20, tonumber(m:status().service_rows) / 2) -- each has an entry in the index
    m:due()
    assert.equal(0, tonumber(m:status().service_rows))
  end)
end)

describe('the example of the manual', function()
  it('does what the manual says', function()
    local page = assert(io.open 'lua/help/services.md'):read '*a'
    local m = machine.new { shop = assert(page:match '## Add a schema and indexes.-```lua\n(.-)```') }
    m:call('shop.add', 1, { name = 'Pear', price = 3, tags = { 'green' }, code = 'a' })
    m:call('shop.add', 2, { name = 'Fig', price = 2, code = 'b' })
    m:call('shop.add', 3, { name = 'Melon', price = 10 })
    assert.same({ 'Fig', 'Pear' }, m:query 'shop.cheap')
    local _, err = m:call('shop.add', 4, { name = 'Lime', price = 1, code = 'a' })
    assert.same({ index = 'code', value = 'a', key = 1 }, err.data)
  end)
end)
