-- The rules of runtime 10 for rows. Code that was deployed before it keeps the earlier ones.
local machine = require 'spec.support.machine'

local STATE = [=[state = { rows = 'map', counts = { row = ':number' }, names = { row = 'name n:int', unique = { 'name' } },
  items = { row = '[price:int] [city] [hot:bool] [note:any] [ratio:number] [sizes:number[]] [box.wide:number] [more:map]',
    index = { price = 'price', hot = 'hot', note = 'note', size = 'sizes[]', place = { 'city', 'price' }, own = 'key[1]' } } }]=]

-- Each body becomes a command, which is named by its position.
local function module(version, bodies, fields)
  local commands = {}
  for i, body in ipairs(bodies) do
    commands[i] = ('c%d = function(ctx) local rows, items, state = ctx.db.rows, ctx.db.items, ctx.state %s end'):format(i, body)
  end
  return ("return { name = 't', version = %d, edition = 2, %s, commands = { %s }, %s }")
    :format(version, STATE, table.concat(commands, ',\n'), fields or '')
end

local function new(...) return machine.new { t = module(1, { ... }) } end

-- Returns a machine under the newest runtime, whose service was deployed under runtime 9.
local function stored(...)
  local m = machine.new { runtime = 9, t = module(1, { ... }) }
  assert(m:entry(machine.C.ENTRY_RUNTIME, machine.pack(tonumber(machine.C.RUNTIME_NEWEST))))
  return m
end

-- Returns the result of a command, or the message of its error.
local function run(m, n)
  local result, err = m:call('t.c' .. (n or 1))
  return err and err.message or result
end

-- Returns the message of the error, or nil.
local function deploy(m, text)
  local ok, err = m:entry(8, machine.pack { kind = 'machine', mount = 't', expect = m:code_hash 't' } .. assert(machine.bundle('t', text)))
  while ok and m:query('tidelock.code')[1].migrating do ok, err = m:entry(9, machine.pack 't') end
  return not ok and err.message or nil
end

local function import(m, map, row) return select(2, m:entry(17, machine.pack { 't.' .. map, false, '', '', { row } })) end

describe('a loop', function()
  it('returns current values, skips deleted rows, and does not visit added ones', function()
    local body = [[for key = 1, 4 do rows:put(key, { n = 0 }) end
      local seen, third = '', state.rows[3]
      for key, row in rows:pairs() do
        if key == 1 then rows:add(2, 5, 'n') rows:del(4) third.n = 7 end
        state.rows[key + 10] = 1
        seen = seen .. row.n
      end
      return seen]]
    assert.equal('057', run(new(body)))
    assert.equal('0000', run(stored(body)))
  end)

  it('in an index skips a row that ctx.state has moved out of the selection', function()
    local body = [[for key = 1, 3 do items:put(key, { price = key }) end
      local seen = ''
      for key in items:by('price', { from = 0, to = 10 }) do state.items[2].price, seen = 50, seen .. key end
      return seen]]
    assert.equal('13', run(new(body)))
    assert.equal('123', run(stored(body)))
  end)

  it('lets ctx.state swap the unique keys of rows that it has not reached', function()
    assert.equal('acb', run(new [[for key, name in ipairs { 'a', 'b', 'c' } do state.names[key] = { name = name, n = 0 } end
      local seen = ''
      for key, row in ctx.db.names:pairs() do
        if key == 1 then state.names[2].name, state.names[3].name = 'c', 'b' end
        seen = seen .. row.name
      end
      return seen]]))
  end)

  it('costs the same for each row when it changes the next one through ctx.state', function()
    local body = [[for key = 1, %d do rows:put(key, { n = 1 }) end
      for key, row in rows:pairs() do if state.rows[key + 1] then state.rows[key + 1].n = row.n + 1 end end
      return select(2, rows:last()).n]]
    local small = new(body:format(100)):cost 't.c1'
    local large, last = new(body:format(400)):cost 't.c1'
    assert.equal(400, last)
    assert.is_true(large < 4.2 * small)
  end)
end)

describe('a repeated table', function()
  for _, write in ipairs { 'row = ctx.copy(value)', 'rows:put(1, value)', 'rows:insert(1, value)', 'rows:put(1, {}) rows:patch(1, value)',
    'rows:update(1, function() return value end)' } do
    it('stays one in ' .. write, function()
      for _, others in ipairs { 0, 40 } do
        local body = ([[local t, row = {}, nil
          local value = { a = {}, b = t, c = { t } }
          for i = 1, %d do value.a[i] = {} end
          %s
          row = row or rows:get(1)
          return tostring(row.b == row.c[1])]]):format(others, write)
        assert.equal('true', run(new(body)))
        assert.equal('false', run(stored(body)))
      end
    end)
  end

  it('may be a cycle, and excuses no other fault of the value', function()
    local m = new('local t = {} t.me = t rows:put(1, t) t = rows:get(1) return t.me == t', 'local t = {} rows:put(1, { t, t, 1 / 0 })')
    assert.is_true(run(m, 1))
    assert.matches('value.3: NaN and infinities are no values', run(m, 2))
  end)
end)

describe('the function of update', function()
  local function body(inner)
    return ([[rows:put(1, { n = 1, c = 0 }) rows:put(2, { c = 0 })
      rows:update(1, function(row) %s row.n = 2 return row end) return rows:get(1).c .. rows:get(2).c]]):format(inner)
  end

  for _, write in ipairs { "rows:add(1, 5, 'c')", 'rows:del(1)', 'state.rows[1] = 5', 'state.rows[1].c = 5',
    'rows:update(1, function() return 5 end)' } do
    it('cannot write its own row with ' .. write, function()
      assert.matches('rows:update: the function wrote the row that its result replaces; change', run(new(body(write))), 1, true)
      assert.equal('00', run(stored(body(write))))
    end)
  end

  it('can read its row, write others, and undo a write', function()
    assert.equal('06', run(new(body [[rows:add(2, 5, 'c') state.rows[2].c = 5 + state.rows[1].n
      pcall(function() rows:del(1) error 'undone' end)]])))
  end)
end)

describe('patch', function()
  local rows = "rows:put(1, { card = { num = 1 }, ['card.old'] = 1, n = 1 }) items:put(1, { price = 1 }) "
  local path = "' is a path, but patch takes only fields of the row itself; use update, or change the row through ctx.state"
  for body, message in pairs {
    ["rows:patch(1, {}, { remove = 'card.num' })"] = "'card.num" .. path,
    ["rows:patch(1, { ['card.z'] = 1, ['card.a.b'] = 1, ['card.num'] = 2 })"] = "'card.a.b" .. path,
    ["items:patch(1, {}, { remove = { 'city', 'prise' } })"] = "cannot remove 'prise', which neither the schema nor the row has",
  } do
    it('refuses ' .. body, function()
      assert.matches(message, run(new(rows .. body)), 1, true)
      assert.is_nil(run(stored(rows .. body)))
    end)
  end

  it('takes other names with dots, and removes absent fields that a row may have', function()
    assert.same({ ['card.old'] = 2, ['n.x'] = 3, ['example.com'] = 4 }, run(new(rows .. [[items:patch(1, {}, { remove = 'city' })
      rows:patch(1, { ['card.old'] = 2, ['n.x'] = 3, ['example.com'] = 4 }, { remove = { 'card.old', 'absent' } })
      return rows:patch(1, {}, { remove = { 'card', 'n' } })]])))
  end)

  it('removes a field of an earlier schema in migrate', function()
    local m = new(rows)
    run(m)
    assert.is_nil(deploy(m, module(2, {}, "migrate = { [2] = function(ctx) ctx.db.items:patch(1, {}, { remove = 'legacy' }) end }")))
  end)
end)

describe("a map's class", function()
  local SERVICE = [[local Unit = { hp = 100, private = true }
    Unit.__index = %s
    return { name = 't', version = 1, edition = 2, state = { units = 'map' }, classes = { units = Unit }, %s commands = {
      c1 = function(ctx) ctx.state.units.k = { name = 'k' } end,
      c2 = function(ctx) return { ctx.db.units:add('k', -10, 'hp'), ctx.db.units:add('k', 1, 'hits'), ctx.db.units:get('k') } end,
      c3 = function(ctx) return #ctx.db.units:list { keys = ctx.all, where = function(_, row) return not row.private end } end } }]]

  local function results(runtime, index, fields)
    local m = machine.new { runtime = runtime, t = SERVICE:format(index, fields) }
    if runtime then assert(m:entry(machine.C.ENTRY_RUNTIME, machine.pack(tonumber(machine.C.RUNTIME_NEWEST)))) end
    run(m, 1)
    return { run(m, 2), run(m, 3) }
  end

  for _, index in ipairs { 'Unit', 'function(_, name) return Unit[name] end' } do
    for fields, listed in pairs { [''] = 1, ['constants = { Unit = Unit },'] = 0 } do
      it(('counts for add and where, with %s %s'):format(index, fields), function()
        assert.same({ { 90, 1, { name = 'k', hp = 90, hits = 1 } }, 0 }, results(nil, index, fields))
        assert.same({ { -10, 1, { name = 'k', hp = -10, hits = 1 } }, listed }, results(9, index, fields))
      end)
    end
  end
end)

describe('bounds', function()
  local advice = "; declare the type of the argument, as in 'n:int', or convert the bound"
  local mixed = 'the lower bound has a number where the upper bound has a string' .. advice
  local price = 'a bound has a string where the field price is a number' .. advice
  for body, message in pairs {
    ["rows:clear { from = 0, to = '2' }"] = mixed,
    ["rows:range(0, '2')"] = mixed,
    ["rows:range({ 'a', 0 }, { 'a', '2' })"] = mixed,
    ["rows:list { keys = { from = { 0, 1 }, to = '2' } }"] = mixed,
    ["items:count('note', { from = 0, to = '2' })"] = mixed,
    ["items:count('price', { from = ctx.all, to = '15' })"] = price,
    ["items:by('price', { from = '1', to = '2' })"] = price,
    ["items:page { by = 'place', keys = { from = 'Rome', to = { 'Rome', '15' } } }"] = price,
    ["items:one('size', { from = true, to = ctx.all })"] = 'a bound has a boolean where the field sizes is a number',
  } do
    it('are refused in ' .. body, function()
      assert.matches(message, run(new(body)), 1, true)
      assert.is_nil(run(stored(body)))
    end)
  end

  it('of one type are accepted', function()
    assert.is_nil(run(new [[rows:range({ 'a', 0 }, { 'b', 'z' })
      rows:range(ctx.all, 'a') rows:range(false, true) rows:range({ 'a', 1 }, 'b') rows:range('a', { 'a', 1 })
      items:count('hot', { from = false, to = true }) items:count('price', { from = 0.5, to = ctx.all })
      items:count('note', { from = 'a', to = 'b' }) items:count('note', { from = 1, to = 2 }) items:count('own', { from = 1, to = 2 })
      items:count('place', { from = { 'Rome', 1 }, to = { 'Rome', 2 } })]]))
  end)

  it('may have the type of an earlier schema in migrate', function()
    assert.is_nil(deploy(new(), module(2, {}, "migrate = { [2] = function(ctx) \z
      ctx.db.items:count('price', { from = '', to = ctx.all }) end }")))
  end)
end)

describe('a typed field', function()
  local refusal = 'must not be infinite or NaN; check for a division by zero, or store a finite limit'
  for body, path in pairs {
    ['state.items[1] = { ratio = 1 / 0 }'] = 'ratio',
    ['state.items[1] = { city = 0 / 0 }'] = 'city',
    ['state.items[1] = { price = 1 } state.items[1].price = -1 / 0'] = 'price',
    ['state.items[1] = { box = { wide = 1 / 0 } }'] = 'box.wide',
    ['state.counts[1] = 1 / 0'] = 'row 1:',
    ['state.items[1] = { more = { [5] = 1 } } items:patch(1, { ratio = 1 / 0 })'] = 'ratio',
    ['state.rows[1] = 1 / 0 items:put(1, { sizes = { 1, state.rows[1] } })'] = 'sizes[2]',
  } do
    it('refuses ' .. body, function()
      assert.matches(path .. ' ' .. refusal, run(new(body)), 1, true)
      assert.is_nil(run(stored(body)))
    end)
  end

  it('takes the largest number, and leaves other fields alone', function()
    assert.is_nil(run(new 'state.items[1] = { ratio = 1.7976931348623157e308, note = 1 / 0, more = { n = 0 / 0 } }'))
  end)

  it('refuses an infinity from an import', function()
    local row = { 1, { '\1v', {}, { ratio = { ['%number'] = 'inf' } } } }
    assert.matches(refusal, import(new(), 'items', row).message, 1, true)
    assert.equal(1, import(stored(), 'items', row).rows)
  end)

  it('refuses an infinity from migrate and upgrade_row', function()
    local migrate = 'migrate = { [2] = function(ctx) ctx.state.items[1] = { ratio = 1 / 0 } end }'
    assert.matches(refusal, deploy(new(), module(2, {}, migrate)), 1, true)
    local m = new 'state.counts[1] = 1'
    run(m)
    assert.is_nil(deploy(m, module(2, { 'return state.counts[1] > 0' }, 'upgrade_row = function() return 1 / 0 end')))
    assert.matches(refusal, run(m), 1, true)
  end)

  for _, fields in ipairs { '', 'upgrade_row = function(_, _, row) return row end' } do
    it('can be read and repaired if it was stored with an infinity ' .. fields, function()
      local m = stored 'state.items[1] = { price = 1 / 0 }'
      run(m)
      assert.is_nil(deploy(m, module(2, { 'return state.items[1].price == math.huge and items:get(1).price == math.huge',
        "state.items[1].city = 'Rome'", "items:patch(1, { price = 3 }) return items:count('price', 3) + items:count('price')" }, fields)))
      assert.is_true(run(m, 1))
      assert.matches(refusal, run(m, 2), 1, true)
      assert.equal(2, run(m, 3))
    end)
  end
end)

describe('put over a row with an expiry', function()
  local advice = "as the third argument, pass 'keep_expiry', 'no_expiry', or a new expiry like { ttl = 5000 }"
  local offer = "rows:put('tea', 1, { ttl = 5000 })"
  local left = " for _, n, expires in rows:pairs() do return n .. ' for ' .. (expires and expires - ctx.now or 'ever') end"

  it('must say what becomes of it', function()
    local body = offer .. "rows:put('tea', 2)" .. left
    assert.matches('rows:put: row "tea" has an expiry; ' .. advice, run(new(body)), 1, true)
    assert.equal('2 for ever', run(stored(body)))
    assert.equal('1 for 5000', run(new(offer .. "pcall(rows.put, rows, 'tea', 2)" .. left)))
  end)

  it('keeps, removes or changes it', function()
    for expiry, outcome in pairs { ["'keep_expiry'"] = '2 for 5000', ["'no_expiry'"] = '2 for ever', ['{ ttl = 9 }'] = '2 for 9' } do
      assert.equal(outcome, run(new(offer .. "rows:put('tea', 2, " .. expiry .. ')' .. left)))
    end
    assert.matches('this string is no expiry; ' .. advice, run(new "rows:put('tea', 2, '5s')"), 1, true)
    assert.matches('the options must be a table', run(stored "rows:put('tea', 2, 'no_expiry')"))
  end)

  it('finds no row once that has passed', function()
    for _, expiry in ipairs { 'nil', "'keep_expiry'" } do
      local m = new(offer, "rows:put('tea', 2, " .. expiry .. ')' .. left)
      run(m)
      m.now = m.now + 5000
      assert.equal('2 for ever', run(m, 2))
    end
  end)

  it('is no obstacle to an import, whose record has the whole row', function()
    local m = new(offer, left)
    run(m)
    assert.equal(1, import(m, 'rows', { 'tea', 2 }).rows)
    assert.equal('2 for ever', run(m, 2))
  end)
end)
