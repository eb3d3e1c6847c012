-- Schemas of rows, `state = { users = { row = 'name age:int' } }`: what is stored, what is refused and how that reads, against a plain model,
-- too; the schema in migrations, in upgrade_row and beside indexes.
local core = require 'spec.support.core'
local machine = require 'spec.support.machine'
local seeds = require 'spec.support.seeds'

local function module(row, version, more)
  return ([[
local m = { name = 'm', version = %d, state = { users = { row = '%s' } }, commands = {}, queries = {} }
function m.commands.put(ctx, key, row) ctx.db.users:put(key, row) end
function m.commands.add(ctx, key, n) return ctx.db.users:add(key, n) end
function m.commands.set(ctx, key, field, value)
  return ctx.db.users:update(key, function(row) row[field] = value return row end)
end
function m.queries.get(ctx, key) return ctx.db.users:get(key) end
%s
return m]]):format(version or 1, row, more or '')
end

local function deploy(m, text)
  local ok, value = m:entry(8, machine.pack { kind = 'machine', mount = 'm', expect = m:code_hash 'm', accept_misfits = true }
    .. assert(machine.bundle('m', text)))
  return ok, type(value) == 'table' and value.message or value
end

-- How the refusal reads, without its place: 'nothing' where the row is stored.
local function refusal(m, ...)
  local _, err = m:call('m.put', ...)
  return err and err.code .. ': ' .. err.message:gsub('^module.lua:%d+: users:put: ', '') or 'nothing'
end

describe('a row', function()
  local ann = { name = 'Ann', age = 30, tags = { 'a', 'b' } }
  local function with(field, value)
    local row = {}
    for k, v in pairs(ann) do row[k] = v end
    row[field] = value
    return row
  end
  local function without(field)
    local row = with('x', nil)
    row[field] = nil
    return row
  end

  it('is stored if it is as the schema says, and is as it was', function()
    local m = machine.new { m = module 'name age:int(0..) [email] tags[]' }
    for _, row in ipairs { ann, with('email', 'a@b'), with('tags', {}), with('age', 0) } do
      assert.equal('nothing', refusal(m, 'ann', row))
      assert.same(row, m:query('m.get', 'ann'))
    end
  end)

  it('is refused with its map, its key and the field', function()
    local m = machine.new { m = module 'name age:int(0..) [email] tags[]' }
    for _, case in ipairs {
      { with('tags', { 'a', 5 }), 'tags[2] must be a text, got a number', 'tags[2]' },
      { with('tags', 'a'), 'tags must be a list, got a text', 'tags' },
      { with('age', 1.5), 'age must be a whole number', 'age' },
      { with('age', -1), 'age must be at least 0, got -1', 'age' },
      { with('age', '30'), 'age must be a whole number, got a text', 'age' },
      { with('email', false), 'email must be a text, got a boolean', 'email' },
      { with('nmae', 'x'), 'nmae is not in the schema; did you mean name?', 'nmae' },
      { with('phone', 'x'), 'phone is not in the schema; there are age email name tags', 'phone' },
      { without 'name', 'name is missing', 'name' },
      { {}, 'age is missing', 'age' },
    } do
      local _, err = m:call('m.put', 'ann', case[1])
      assert.same({ code = 'BAD_ARGS', message = 'module.lua:2: users:put: row "ann": ' .. case[2],
        data = { map = 'users', key = 'ann', field = case[3] } }, err)
    end
    assert.equal('BAD_ARGS: row ["a",7]: must be a map, got a number', refusal(m, { 'a', 7 }, 5))
    assert.is_nil((m:query('m.get', 'ann')))
  end)

  it('is checked by update, which then changes nothing', function()
    local m = machine.new { m = module 'name age:int(0..) [email] tags[]' }
    assert.equal('nothing', refusal(m, 'ann', ann))
    assert.equal(31, m:call('m.set', 'ann', 'age', 31).age)
    assert.equal('module.lua:4: users:update: row "ann": age must be a whole number, got a text',
      select(2, m:call('m.set', 'ann', 'age', 'x')).message)
    assert.equal(31, m:query('m.get', 'ann').age)
  end)

  it('is checked by all that writes one', function()
    local m = machine.new { m = module('name age:int(0..)', 1, [[
      function m.commands.patch(ctx, key, fields) return ctx.db.users:patch(key, fields) end
      function m.commands.insert(ctx, key, row) return ctx.db.users:insert(key, row) end
      function m.commands.grow(ctx, key, n) return ctx.db.users:add(key, n, 'age') end]]) }
    m:call('m.put', 'ann', { name = 'Ann', age = 1 })
    for name, case in pairs { patch = { { age = 'x' }, 'age must be a whole number, got a text' }, insert = { { age = 1 }, 'name is missing' },
      grow = { -2, 'age must be at least 0, got -1' } } do
      local _, err = m:call('m.' .. name, name == 'insert' and 'new' or 'ann', case[1])
      assert.equal('BAD_ARGS', err.code)
      assert.equal(case[2], err.message:match '": (.*)')
    end
    assert.same({ name = 'Ann', age = 1 }, m:query('m.get', 'ann'))
  end)

  it('may be a value, which add holds to its bounds', function()
    local m = machine.new { m = module ':int(0..100)' }
    assert.equal(70, m:call('m.add', 'ann', 70))
    assert.equal('module.lua:3: users:add: row "ann": must be from 0 to 100, got 110', select(2, m:call('m.add', 'ann', 40)).message)
    assert.equal('BAD_ARGS: row "ann": must be a whole number, got a map', refusal(m, 'ann', { a = 1 }))
    assert.equal(70, m:query('m.get', 'ann'))
    local list = machine.new { m = module ':text[](1..)' }
    assert.equal('BAD_ARGS: row "ann": must have at least 1 element, got 0', refusal(list, 'ann', {}))
    assert.equal('BAD_ARGS: row "ann": [2] must be a text, got a boolean', refusal(list, 'ann', { 'a', true }))
  end)

  it('has maps with fields, and lists of them', function()
    local m = machine.new { m = module '[at:map] at.city at.zip:int [note:map] lines[].sku [lines[].size:int(1..)]' }
    local lines = { { sku = 'a' }, { sku = 'b', size = 2 } }
    for why, row in pairs {
      ['nothing'] = { at = { city = 'Rome', zip = 1 }, note = { any = { 1 } }, lines = lines },
      ['BAD_ARGS: row "k": at.zip is missing'] = { at = { city = 'Rome' }, lines = lines },
      ['BAD_ARGS: row "k": at.cty is not in the schema; did you mean city?'] = { at = { cty = 'Rome', zip = 1 }, lines = lines },
      ['BAD_ARGS: row "k": lines[2].size must be at least 1, got 0'] = { lines = { { sku = 'a' }, { sku = 'b', size = 0 } } },
      ['BAD_ARGS: row "k": lines[1] must be a map, got a text'] = { lines = { 'a' } },
      ['BAD_ARGS: row "k": lines is missing'] = { note = {} },
      ['BAD_ARGS: row "k": note must be a map, got a list'] = { note = { 1 }, lines = lines },
    } do assert.equal(why, refusal(m, 'k', row)) end
    assert.equal('nothing', refusal(m, 'k', { lines = {} })) -- at is optional as a whole
  end)

  it('has texts of characters', function()
    local m = machine.new { m = module 'name:chars(..3)' }
    assert.equal('nothing', refusal(m, 'k', { name = 'äöü' }))
    assert.equal('BAD_ARGS: row "k": name must have at most 3 characters, got 4', refusal(m, 'k', { name = 'äöüß' }))
    assert.equal('BAD_ARGS: row "k": name must be UTF-8, which its byte 3 is not', refusal(m, 'k', { name = 'ä\255' }))
    assert.equal('BAD_ARGS: row "k": name must be a text, got a number', refusal(m, 'k', { name = 5 }))
  end)

  it('says what an empty table is: a list or a map', function()
    local more = [[
      local json = require 'tidelock.json'
      function m.commands.patch(ctx, key, fields) return json.encode(ctx.db.users:patch(key, fields)) end
      function m.commands.change(ctx, key, row) return json.encode(ctx.db.users:update(key, function() return row end)) end
      function m.queries.json(ctx, key) return json.encode(ctx.db.users:get(key)) end]]
    local schema = '[tags[]] [opts:map] [lines[].n:int] [at.city] [maps:map[]] [any:any]'
    local m = machine.new { m = module(schema, 1, more) }
    local map, list = { map = true }, { n = 0 }
    local right = '{"any":%s,"at":{},"lines":[],"maps":[{},{}],"opts":{},"tags":[]}'
    for _, empty in ipairs { map, list } do
      local row = { tags = empty, opts = empty, lines = empty, at = empty, any = empty, maps = { empty, empty } }
      local want = right:format(empty == map and '{}' or '[]')
      assert.equal('nothing', refusal(m, 'k', row))
      assert.equal(want, m:query('m.json', 'k'))
      assert.equal(want, m:call('m.patch', 'k', { opts = empty, tags = empty }))
      assert.equal(want, m:call('m.change', 'k', row))
      assert.equal('nothing', refusal(m, 'none', empty))
      assert.equal('{}', m:query('m.json', 'none'))
    end
    assert.is_true((deploy(m, module(schema, 2, more .. ' function m.upgrade_row(_, _, row) row.opts, row.tags = {}, ctx_map return row end')
      :gsub('ctx_map', "json.decode '{}'"))))
    assert.equal(right:format '[]', m:query('m.json', 'k'))
  end)

  it('may have other fields where the schema ends with dots', function()
    local m = machine.new { m = module 'name ...' }
    assert.equal('nothing', refusal(m, 'k', { name = 'a', a = { 1 }, z = true }))
    assert.equal('BAD_ARGS: row "k": name is missing', refusal(m, 'k', { a = 1 }))
  end)

  it('costs more to check the more there is of it', function()
    local plain = module('x', 1,
      'function m.commands.fill(ctx, n) local t = {} for i = 1, n do t[i] = i end ctx.db.users:put(1, { t = t }) end')
    local free, checked = machine.new { m = plain:gsub("{ row = 'x' }", "'map'") }, machine.new { m = plain:gsub("'x'", "'t:int[]'") }
    local before, after = free:cost('m.fill', 2000), checked:cost('m.fill', 2000)
    assert.is_true(after - before >= 2000 and after - before < 4000, after - before)
  end)
end)

-- --- random schemas and rows, against a model -------------------------------------------------------------------------------------------

local types = { '', ':int', ':int(0..5)', ':number(..1)', ':bool', ':any', ':map', '[]', ':int(1..)[](..2)', ':text(1..2)', ':ms' }
local meanings = {
  [''] = { type = 'text' }, [':int'] = { type = 'int' }, [':int(0..5)'] = { type = 'int', least = 0, most = 5 },
  [':number(..1)'] = { type = 'number', most = 1 }, [':bool'] = { type = 'bool' }, [':any'] = { type = 'any' }, [':map'] = { type = 'map' },
  ['[]'] = { type = 'list', of = 'text' }, [':int(1..)[](..2)'] = { type = 'list', of = 'int', least = 1, most_count = 2 },
  [':text(1..2)'] = { type = 'text', least = 1, most = 2 }, [':ms'] = { type = 'ms' },
}
local names = { 'a', 'b', 'c', 'in.a', 'in.b', 'l[].x', 'l[].y', 'B', 'a1' }

-- A value; most are of the type.
local function value_of(random, kind)
  if random(12) == 1 then return ({ 1, 'x', true, { 1 }, { k = 1 }, -0.5, {} })[random(7)] end
  local one = meanings[kind]
  if one.type == 'list' then
    local list = {}
    for i = 1, random(4) - 1 do list[i] = one.of == 'int' and random(4) - 1 or 'x' end
    return list
  end
  return ({ text = ('x'):rep(random(4) - 1), int = random(8) - 1, number = random(5) / 2 - 1, bool = random(2) == 1, any = { 'any' },
    map = { k = random(3) }, ms = random(3) - 1 })[one.type]
end

local function within(value, least, most) return value >= (least or value) and value <= (most or value) end

local function fits_type(value, one)
  if one.type == 'list' then
    if type(value) ~= 'table' or next(value) ~= nil and value[1] == nil
      or not within(#value, one.least_count, one.most_count) then return false end
    for _, v in ipairs(value) do if not fits_type(v, { type = one.of, least = one.least, most = one.most }) then return false end end
    return true
  end
  if one.type == 'any' then return true end
  if one.type == 'text' then return type(value) == 'string' and within(#value, one.least, one.most) end
  if one.type == 'bool' then return type(value) == 'boolean' end
  if one.type == 'map' then return type(value) == 'table' and value[1] == nil end
  return type(value) == 'number' and (one.type == 'number' or value % 1 == 0) and (one.type ~= 'ms' or value >= 0)
    and within(value, one.least, one.most)
end

-- fields: { [name] = { kind =, optional = } }; whether the map has them all and no others
local function fits_map(row, fields)
  if type(row) ~= 'table' or row[1] ~= nil then return false end
  for name, field in pairs(fields) do
    if row[name] == nil and not field.optional then return false end
  end
  for name, value in pairs(row) do
    local field = fields[name]
    if not field then return false end
    if field.inside and field.list then
      if type(value) ~= 'table' or next(value) ~= nil and value[1] == nil then return false end
      for _, one in ipairs(value) do if not fits_map(one, field.inside) then return false end end
    elseif field.inside then
      if not fits_map(value, field.inside) then return false end
    elseif not fits_type(value, meanings[field.kind]) then return false end
  end
  return true
end

-- Returns the fields of the model as tidelock.code describes them.
local function told(fields)
  local out = {}
  for name, field in pairs(fields) do
    local one = meanings[field.kind or ':map']
    out[#out + 1] = { name = name, type = one.of or one.type, list = field.list or one.type == 'list' or nil, optional = field.optional or nil,
      least = one.least, most = one.most, most_count = one.most_count, fields = field.inside and told(field.inside) }
  end
  table.sort(out, function(a, b) return a.name < b.name end)
  return out
end

describe('schemas at random', function()
  local function run(seed)
    local function random(n) return math.random(n) end
    math.randomseed(seed)
    local list, fields = {}, {}
    for _, name in ipairs(names) do
      if random(2) == 1 then
        local kind, optional = types[random(#types)], random(3) == 1
        list[#list + 1] = (optional and '[%s]' or '%s'):format(name .. kind)
        local outer, many, inner = name:match '^(%w+)(%[?%]?)%.(%w+)$'
        if outer then
          fields[outer] = fields[outer] or { inside = {}, list = many == '[]', optional = true }
          fields[outer].inside[inner] = { kind = kind, optional = optional }
          fields[outer].optional = fields[outer].optional and optional
        else fields[name] = { kind = kind, optional = optional } end
      end
    end
    if #list == 0 then return 0, 0 end
    local text, good, bad = table.concat(list, ' '), 0, 0
    local m = machine.new { m = module(text) }
    assert.same({ type = 'map', fields = told(fields) }, m:query('tidelock.code', 'm', 'interface').maps.users.row)
    local function make(from)
      local row, sorted = {}, {}
      for name in pairs(from) do sorted[#sorted + 1] = name end
      table.sort(sorted) -- so that a seed is the same each time
      for _, name in ipairs(sorted) do
        local field = from[name]
        if random(field.optional and 2 or 15) > 1 then
          if field.list then
            row[name] = {}
            for i = 1, random(3) - 1 do row[name][i] = make(field.inside) end
          else row[name] = field.inside and make(field.inside) or not field.inside and value_of(random, field.kind) or nil end
          if not field.inside and row[name] == nil then row[name] = false end
        end
      end
      if random(15) == 1 then row.other = 1 end
      return row
    end
    for _ = 1, 40 do
      local row = make(fields)
      local fits, why = fits_map(row, fields), refusal(m, 'k', row)
      assert.equal(fits, why == 'nothing', ('seed %d: %s: %s'):format(seed, text, why))
      if fits then good = good + 1 else bad = bad + 1 end
    end
    return good, bad
  end

  it('take the rows that a plain model takes, and tools read them alike', function()
    local good, bad = 0, 0
    for seed in seeds.each(seeds.range(100)) do
      local g, b = run(seed)
      good, bad = good + g, bad + b
    end
    assert.is_true(good > 0 and bad > 0)
  end)
end)

describe('a schema', function()
  local function refused(state)
    local bundle, why = machine.bundle('m', ("return { name = 'm', version = 1, state = { users = %s }, commands = {} }"):format(state))
    return bundle == nil and why:match 'state.users: (.*)' or 'taken'
  end

  it('is refused where it makes no sense', function()
    for row, why in pairs {
      ['age:what'] = 'the types are any text int number bool ms map chars',
      ['age:flag'] = 'the types are any text int number bool ms map chars',
      ['n:int=x'] = 'the default is not a value of this type', ['[name'] = 'a bracket is not closed',
      ['a a:int'] = 'there is a field of that name already', ['a a.b'] = 'the field before the dot is not a map',
      ['a.b a'] = 'there are fields inside it, so its type is map or map[]',
      ['a[].b a:map'] = 'there are fields inside it, so its type is map or map[]',
      ['a.b a[].c'] = 'the field before [] is not a list of maps', ['a:int :int'] = 'a type without a name stands alone',
      [':int a'] = 'a type without a name stands alone', ['... a'] = 'nothing can follow ...',
      ['a..b'] = 'a name is made of letters, digits and _',
      ['a-b'] = 'a name is made of letters, digits and _', ['a b;'] = 'a name is made of letters, digits and _',
      ['a,b'] = "fields are separated by spaces, not by commas, as in 'name age:int'", ['n:int(2..1)'] = 'no value is within these bounds',
    } do assert.equal(('row: "%s": %s'):format(row:match '%S+$', why), refused(("{ row = '%s' }"):format(row)), row) end
    assert.equal([[row: "": it names no field; it is like 'name age:int [email] tags[]']], refused "{ row = '' }")
    assert.equal([[row: "title,": fields are separated by spaces, not by commas, as in 'name age:int']], refused "{ row = 'title, copies' }")
    assert.equal("row must be text, like 'name age:int [email] tags[]'", refused '{ row = { } }')
    local many = {}
    for i = 1, 65 do many[i] = 'f' .. i end
    assert.equal('row: "f65": there are too many fields', refused(("{ row = '%s' }"):format(table.concat(many, ' '))))
  end)

  it('has the fields of the indexes', function()
    local row = "row = 'name price:number tags[] at.city free:map lines[].sku'"
    for index, why in pairs {
      ["'prise'"] = "row has no field 'prise'; did you mean price?", ["'at.cty'"] = "row has no field 'at.cty'; did you mean city?",
      ["'tags'"] = "in a row 'tags' is a list; write 'tags[]', and each element is a key",
      ["'price[]'"] = "in a row 'price' is no list; write it without []",
      ["'at'"] = "in a row 'at' is a map, which is no key; name a field inside it",
      ["'name.x'"] = "row has no field 'name.x': what it would be in is no map",
      ["'lines.sku'"] = "row has no field 'lines.sku': what it would be in is a list",
      ["{ 'name', 'x' }"] = "row has no field 'x'; there are at free lines name price tags",
    } do assert.equal('the index i: ' .. why, refused(('{ index = { i = %s }, %s }'):format(index, row))) end
    assert.equal("the index emial: row has no field 'emial'; did you mean email?", refused "{ unique = { 'emial' }, row = 'email' }")
    assert.equal('taken', refused("{ index = { b = 'at.city', c = 'tags[]', d = { 'name', 'price' }, e = function() end }, "
      .. row .. ' }'))
    assert.equal('taken', refused "{ index = { a = 'x' }, row = 'name [x:any] ...' }")
    assert.is_nil(machine.refusal([[return { name = 'm', version = 1, queries = {},
      state = { users = { row = 'free:map ...', index = { a = 'free.x', b = 'x' } } } }]], 9))
  end)

  it('looks at no row when it is deployed, and at each that is written from then on', function()
    local m = machine.new { m = (module 'x'):gsub("{ row = 'x' }", "'map'") }
    m:call('m.put', 'ann', { nmae = 'Ann' })
    assert.is_true((deploy(m, module('name', 2))))
    assert.same({ nmae = 'Ann' }, m:query('m.get', 'ann'))
    local _, why = m:call('m.set', 'ann', 'name', 'Ann')
    assert.equal('module.lua:4: users:update: row "ann": nmae is not in the schema; did you mean name?; an earlier version stored it so: '
      .. 'change such rows in migrate or upgrade_row', why.message)
    assert.equal('SCRIPT_ERROR', why.code)
  end)

  it('blames who calls for what the call brings, and not for what an earlier version stored', function()
    local patch = 'function m.commands.patch(ctx, key, row) ctx.db.users:patch(key, row) end'
    local m = machine.new { m = module('age:int(0..1000) size:int', 1, patch) }
    m:call('m.put', 'ann', { age = 12, size = 1 })
    m:call('m.put', 'bob', { age = 3, size = 1 })
    assert.is_true((deploy(m, module('age:int(0..5) size:int', 2, patch))))
    local function code(...) return (select(2, m:call('m.patch', ...)) or {}).code end
    assert.equal('SCRIPT_ERROR', code('ann', { size = 2 }))
    assert.equal('BAD_ARGS', code('ann', { age = 13 }))
    assert.equal('BAD_ARGS', code('bob', { age = 12 }))
    assert.is_nil(code('ann', { age = 5 }))
    assert.is_nil(code('ann', { size = 2 }))
  end)

  it('holds for what migrate puts, and the deploy is refused', function()
    local m = machine.new { m = (module 'x'):gsub("{ row = 'x' }", "'map'") }
    m:call('m.put', 'ann', { name = 'Ann' })
    local migrate = [[m.migrate = { [m.version] = function(ctx)
      for key, row in ctx.db.users:pairs() do row.age = %s ctx.db.users:put(key, row) end end }]]
    local ok, why = deploy(m, module('name age:int', 2, migrate:format "'old'"))
    assert.is_false(ok)
    assert.truthy(why:find('such as users "ann": age must be a whole number, got a text', 1, true), why)
    assert.same({ name = 'Ann' }, m:query('m.get', 'ann'))
    assert.is_true((deploy(m, module('name age:int', 2, migrate:format '7'))))
    assert.same({ name = 'Ann', age = 7 }, m:query('m.get', 'ann'))
  end)

  it('is what sum looks at: a field that no row has is refused, but in migrate', function()
    local sum = 'function m.queries.sum(ctx, field) return ctx.db.users:sum { keys = ctx.all, field = field } end '
    local m = machine.new { m = module('cents:int at.free:int lines[].size:int [other:map]', 1, sum) }
    m:call('m.put', 1, { cents = 5, at = { free = 2 }, lines = { { size = 1 } } })
    local function why(field) return (select(2, m:query('m.sum', field)).message:gsub('^module.lua:%d+: users:sum: ', '')) end
    assert.same({ 5, 2, 0 }, { m:query('m.sum', 'cents'), m:query('m.sum', 'at.free'), m:query('m.sum', 'other.n') })
    assert.equal("row has no field 'cent'; did you mean cents?", why 'cent')
    assert.equal("row has no field 'at.fre'; did you mean free?", why 'at.fre')
    assert.equal("row has no field 'lines.size': what it would be in is a list", why 'lines.size')
    assert.is_true((deploy(m, module('euros:int', 2, sum .. [[
      m.migrate = { [m.version] = function(ctx)
        local all = ctx.db.users:sum { keys = ctx.all, field = 'cents' }
        ctx.db.users:put(1, { euros = all })
      end }]]))))
    assert.equal(5, m:query('m.sum', 'euros'))
  end)

  it('holds for what upgrade_row gives', function()
    local upgrade = 'function m.upgrade_row(_, _, row) row.age = row.name == "Ann" and 7 or nil return row end'
    local m = machine.new { m = (module 'x'):gsub("{ row = 'x' }", "'map'") }
    m:call('m.put', 'ann', { name = 'Ann' })
    m:call('m.put', { 'bob', 1 }, { name = 'Bob' })
    assert.is_true((deploy(m, module('name age:int', 2, upgrade))))
    assert.same({ name = 'Ann', age = 7 }, m:query('m.get', 'ann'))
    local _, err = m:query('m.get', { 'bob', 1 })
    assert.same({ 'SCRIPT_ERROR', 'upgrade_row: users: row ["bob",1]: age is missing' },
      { err.code, (err.message:gsub('^module.lua:%d+: ', '')) })
    assert.equal('nothing', refusal(m, 'cid', { name = 'Cid', age = 1 }))
    assert.same({ name = 'Cid', age = 1 }, m:query('m.get', 'cid'))
  end)

  it('lets rows of older versions be read and indexed that are larger than rows may be by now', function()
    local upgrade, ann = 'function m.upgrade_row(_, _, row) return row end', { name = ('Ann'):rep(100) }
    local m = machine.new { m = (module 'x'):gsub("{ row = 'x' }", "'map'") }
    m:call('m.put', 'ann', ann)
    m:limit('row_bytes', 64)
    assert.is_true((deploy(m, (module('name', 2, upgrade):gsub("'name' }", "'name', index = { name = 'name' } }")))))
    assert.same(ann, m:query('m.get', 'ann'))
  end)

  it('is nothing that a module may have by the rules of version 0.1.0', function()
    local m = machine.new { runtime = 1, m = (module 'x'):gsub("{ row = 'x' }", "'map'") }
    local ok, why = deploy(m, module('name', 2))
    assert.is_false(ok)
    assert.equal("module.lua: state.users: state is a table like { rows = 'map' }, names made of a-z, 0-9 and _", why)
  end)
end)

describe('the interface of a mount', function()
  local function of(text, mount) return machine.new { m = text }:query('tidelock.code', mount or 'm', 'interface') end

  it('tells clients what a service takes and holds', function()
    local got = of [[return { name = 'shop', version = 3, state = { seen = 'map', sums = { row = ':int(0..)' },
      orders = { row = 'item [at:map] at.zip:int lines[].sku:text(1..9)[](..5) ...' } }, queries = { all = function() end },
      commands = { order = { session = true, args = 'item count:int(1..)=1 [left:ms(..1s)] f:flag more:map...', run = function() end } } }]]
    assert.same({ name = 'shop', version = 3, open = false, queries = { all = {} },
      commands = { order = { session = true, args = {
        { name = 'item', type = 'text' }, { name = 'count', type = 'int', least = 1, optional = true, default = '1' },
        { name = 'left', type = 'ms', most = 1000, optional = true }, { name = 'f', type = 'flag', optional = true },
        { name = 'more', type = 'map', rest = true } } } },
      maps = { seen = {}, sums = { row = { type = 'int', least = 0 } },
        orders = { order = { 'item', 'at', 'lines' }, row = { type = 'map', open = true, fields = {
        { name = 'at', type = 'map', optional = true, fields = { { name = 'zip', type = 'int' } } }, { name = 'item', type = 'text' },
        { name = 'lines', type = 'map', list = true, fields = {
          { name = 'sku', type = 'text', list = true, least = 1, most = 9, most_count = 5 } } } } } } } }, got)
  end)

  it('leaves the order of fields out of the answer for all mounts, which must stay as small as it was', function()
    local all = machine.new { m = "return { name = 'm', version = 1, state = { t = { row = 'b a' } }, commands = { c = function() end } }" }
      :query('tidelock.commands')
    assert.same({ row = { type = 'map', fields = { { name = 'a', type = 'text' }, { name = 'b', type = 'text' } } } }, all.m.maps.t)
  end)

  it('says that a service takes any name, and that there is none', function()
    assert.is_true(of("return { name = 'm', version = 1, apply = function() end }").open)
    assert.equal('NOT_FOUND', select(2, of("return { name = 'm', version = 1, apply = function() end }", 'x')).code)
    local _, err = machine.new { m = module 'x' }:query('tidelock.code', 'm', 'shape')
    assert.same({ 'BAD_ARGS',
      "tidelock.code takes nothing, or a mount, or a mount and 'interface', 'removed', 'misfits', 'names', 'uses' or 'runtime'" },
      { err.code, err.message })
  end)
end)

describe('a call that is made up', function()
  local C, ffi = core.load 'tools/test/sim_hooks.h', core.ffi

  -- How many of 400 such calls succeed.
  local function successes(args)
    local text = ([[return { name = 'm', version = 1, state = { sums = { row = ':int' },
      users = { row = 'name:text(1..) age:int(0..150) [email] at.city lines[].sku tags[](1..)' } },
      commands = { put = { %s run = function(ctx, id, row) ctx.db.users:put(id, row) end } } }]]):format(args)
    local m, tree = machine.new { m = text }, ffi.gc(core.C.tree_new(), core.C.tree_free)
    local vm, why, prng, good = ffi.gc(C.vm_new(tree, 64 * 1024 * 1024), C.vm_free), core.buffer(), ffi.new 'struct prng', 0
    assert.equal(0, tonumber(C.vm_mount_scratch(vm, core.slice(assert(machine.bundle('m', text))), why)))
    C.prng_seed(prng, 7)
    for _ = 1, 400 do
      local packed = core.buffer()
      C.vm_random_args(vm, core.slice 'm.put', prng, nil, packed)
      good = good + (m:entry(4, machine.pack 'm.put' .. core.buffer_text(packed)) and 1 or 0)
    end
    return good
  end

  it('often has a row as a map of the service wants it', function()
    for _, args in ipairs { "args = 'id row:any',", "args = 'id row:map',", "args = 'id row:json',", '' } do
      local good = successes(args)
      assert.is_true(good > 200 and good < 400, args .. ' ' .. good)
    end
  end)
end)

describe('null in an argument', function()
  local wire = { name = '\164name\163Ann', null_email = '\165email\192', null_name = '\164name\192', null_other = '\165other\192' }
  local function service(args, runtime)
    return machine.new { runtime = runtime, m = ([[
      return { name = 'm', version = 1, state = { users = { row = 'name [email] [home:map] [home.zip] ...' } },
        commands = { put = { %s run = function(ctx, id, row) ctx.db.users:put(id, row) return ctx.db.users:get(id) end } } }]]):format(args) }
  end
  local function put(m, packed) return m:entry(4, machine.pack 'm.put' .. '\146\161k' .. packed) end

  it('means absent in a field that a schema declares as optional, and is refused in any other', function()
    for _, args in ipairs { "args = 'id row:any',", "args = 'id row:map',", "args = 'id row:json',", '' } do
      local m = service(args)
      assert.same({ name = 'Ann' }, (select(2, put(m, '\130' .. wire.null_email .. wire.name))))
      for _, row in ipairs { '\129' .. wire.null_name, '\130' .. wire.name .. wire.null_other } do
        local ok, err = put(m, row)
        assert.same({ false, 'BAD_ARGS' }, { ok, err.code })
        assert.matches('null has no place in a map', err.message)
      end
    end
  end)

  it('means the same in nested fields, and in an argument that comes as a JSON string', function()
    local row = service "args = 'id row:map',":call('m.put', 'k', '{"name":"Ann","email":null,"home":{"zip":null}}')
    assert.same({ name = 'Ann', home = {} }, row)
  end)

  it('leaves a field unchanged in patch; update removes it', function()
    local m = machine.new { m = [[
      return { name = 'm', version = 1, state = { users = { row = 'name [email]' } }, init = function(ctx)
          ctx.db.users:put('k', { name = 'Ann', email = 'a@b' })
        end,
        commands = { patch = { args = 'fields:map', run = function(ctx, fields) return ctx.db.users:patch('k', fields) end },
          remove = function(ctx) return ctx.db.users:update('k', function(row) row.email = nil return row end) end } }]] }
    assert.same({ name = 'Ann', email = 'a@b' }, m:call('m.patch', '{"email":null}'))
    assert.same({ name = 'Ann' }, m:call 'm.remove')
  end)

  it('stays refused under runtime 2', function()
    local m = service("args = 'id row:map',", 2)
    assert.matches('null has no place in a map', select(2, put(m, '\130' .. wire.null_email .. wire.name)).message)
    assert.matches('null in an object', select(2, m:call('m.put', 'k', '{"name":"Ann","email":null}')).message)
  end)
end)
