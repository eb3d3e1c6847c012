-- Rows of ctx.state that are not plain values: their stored form, constants, and what ctx.db, schemas, indexes and deploys do with them.
local machine = require 'spec.support.machine'

local HEAD = [=[
local Vec = {} Vec.__index = Vec
local function vec(x) return setmetatable({ x = x }, Vec) end
function Vec.__add(a, b) return vec(a.x + b.x) end
local Pil = {} function Pil:new(o) self.__index = self return setmetatable(o, self) end function Pil:get() return self.n end
local Sub = setmetatable({}, Vec) Sub.__index = Sub
local Set = { __tostring = function() return 'set' end }
local ITEMS = { sword = { name = 'Sword', tags = { 'sharp' } }, { name = 'first' }, start = { class = Vec, bag = {} } }
local function red() return 'red' end
local m = { name = 't', version = 1, vars = { 'x', 'y', n = 0 }, commands = {}, queries = {}, state = { rows = 'map',
  users = { row = 'name role:text=guest [tags[]] [item.name] [item.tags[]] [best:number] [more:any]', unique = { 'name' },
    index = { item = 'item.name', tag = 'tags[]', best = 'best',
      kind = function(_, row) return row.more and row.more.get and row.more:get() end } } } }
]=]
local CONSTANTS = 'm.constants = { Vec = Vec, Pil = Pil, Sub = Sub, Set = Set, ITEMS = ITEMS, red = red }'

-- A service with a command `a`, `b` and so on for each body. `more` is further source, and declares all constants unless it is given.
local function source(bodies, more)
  local lines = { HEAD, more or CONSTANTS }
  for i, body in ipairs(bodies) do
    lines[#lines + 1] = ('function m.commands.%c(ctx, arg) local s, db = ctx.state, ctx.db %s end'):format(96 + i, body)
  end
  return table.concat(lines, '\n') .. '\nreturn m'
end

-- Runs the bodies as commands. Returns the last answer, or the first error's message; and the machine.
local function run(bodies, more, runtime)
  local m = machine.new { t = source(bodies, more), runtime = runtime }
  local answer, err
  for i = 1, #bodies do
    answer, err = m:call(('t.%c'):format(96 + i))
    if err then return err.message, m end
  end
  return answer, m
end

local function answer(...) return (run(...)) end

local function deploy(m, text)
  return m:entry(8, machine.pack { kind = 'machine', mount = 't', expect = m:code_hash 't' } .. assert(machine.bundle('t', text)))
end

describe('a row of ctx.state', function()
  -- A name, what one command stores, and what must be true in the next.
  for _, case in ipairs {
    { 'sparse, zero and mixed keys', "s.x = { [0] = 1, [7] = 2, [-1.5] = 3, [true] = 4, 5, a = 6 }",
      's.x[0] + s.x[7] + s.x[-1.5] + s.x[true] + s.x[1] + s.x.a == 21' },
    { 'one table twice', 'local t = {} s.x = { a = t, b = { t } }', 's.x.a == s.x.b[1]' },
    { 'itself', 'local t = {} t.t = t s.rows.a = t', 's.rows.a.t == s.rows.a' },
    { 'a ring of 1,000',
      'local a = {} local p = a for i = 1, 1000 do p.next = { v = i, prev = p } p = p.next end p.next, a.prev = a, p s.x = a',
      's.x.prev.v == 1000 and s.x.prev.prev.next.next == s.x' },
    { 'a deep list', 'for i = 1, 200 do s.x = { [0] = s.x, v = i } end',
      '(function() local n, l = 0, s.x while l do n, l = n + l.v, l[0] end return n end)() == 20100' },
    { 'tables as keys, in their order', 'local t = {} for i = 1, 9 do t[{ i }] = i end s.x = t',
      "(function() local text = '' for k, v in pairs(s.x) do text = text .. k[1] .. v end return text end)() == '112233445566778899'" },
    { 'infinity and NaN', 's.x, s.y = 1 / 0, { -1 / 0, 0 / 0 }', 's.x == math.huge and s.y[1] == -math.huge and s.y[2] ~= s.y[2]' },
    { 'objects at any depth', 's.rows.a = { { at = vec(1) } } s.x = vec(2)', '(s.rows.a[1].at + s.x).x == 3' },
    { 'an object of a subclass', 's.x = setmetatable({ 1, 2 }, Sub)', 'getmetatable(s.x) == Sub and #s.x == 2' },
    { 'an object whose constructor sets __index', 's.x = Pil:new { n = 4 }', 's.x:get() == 4' },
    { 'an object with a metatable of its own', 's.x = setmetatable({ n = 4 }, { __index = Pil })', 's.x:get() == 4' },
    { 'a chain of scopes', 'local outer = { a = 1 } s.x = { outer, setmetatable({}, { __index = outer }) } outer.a = 2', 's.x[2].a == 2' },
    { 'a metatable without __index', 's.x = { setmetatable({}, Set) }', "tostring(s.x[1]) == 'set'" },
    { 'constants', 's.x, s.y = ITEMS.sword, { [ITEMS[1]] = ITEMS.sword.tags, f = red }',
      's.x == ITEMS.sword and s.y[ITEMS[1]] == ITEMS.sword.tags and s.y.f == red' },
    { 'keys that look like tags', "s.x = { ['%const'] = 'ITEMS' } s.y = { [0] = { ['%ref'] = 1, ['%class'] = 'Vec' } }",
      "s.x['%const'] == 'ITEMS' and s.y[0]['%ref'] == 1 and getmetatable(s.y[0]) == nil" },
    { 'a list that looks marked', "s.x = { '\\1v', {}, { ['%const'] = 'ITEMS' } } db.rows:put('a', s.x)",
      "s.x[3]['%const'] == 'ITEMS' and s.rows.a[3]['%const'] == 'ITEMS'" },
    { 'nil, in a listed variable', 's.x = 1 s.x = nil', "s.x == nil and s.y == nil and db.vars:len() == 1" },
    { 'what pcall has left', "local a = {} s.x = { [0] = a, b = a } pcall(function() s.x.b.n = 1 s.x[0] = nil error 'no' end) a.m = 2",
      's.x[0] == s.x.b and s.x.b.m == 2 and s.x.b.n == nil' },
    { 'a copy of a constant', 's.x = ctx.copy(ITEMS.sword) s.x.tags[2] = 1', '#s.x.tags == 2 and #ITEMS.sword.tags == 1' },
    { 'a copy of a constant that contains another', 's.x = ctx.copy(ITEMS.start)', 's.x.class == Vec and s.x.bag ~= ITEMS.start.bag' },
    { 'a copy of a graph', 'local v = vec(1) s.x = { v, v, ITEMS } s.y = ctx.copy(s.x) v.x = 2',
      's.y[1] == s.y[2] and (s.y[1] + s.x[1]).x == 3 and s.y[3] == ITEMS' },
  } do
    it('holds ' .. case[1], function()
      assert.equal(true, answer({ case[2], 'return ' .. case[3] }, CONSTANTS .. ' m.edition = 2'))
    end)
  end

  it('begins as any Lua data', function()
    assert.equal(true, answer({ 'return (s.v + s.v).x == 2 and s.w[0] == ITEMS[1] and s.p:get() == 3' },
      CONSTANTS .. ' m.vars.v, m.vars.w, m.vars.p = vec(1), { [0] = ITEMS[1] }, setmetatable({ n = 3 }, { __index = Pil })'))
  end)

  it('is stored as before if it is plain, and marked otherwise', function()
    local _, m = run { "s.rows.a = { ['%const'] = 'ITEMS', list = { 1 } } local t = { 1 } s.rows.b = { t, t, at = vec(1), [5] = ITEMS[1] }" }
    local rows = assert(m:query('tidelock.rows', 't', 'rows')).rows
    assert.same({ ['%const'] = 'ITEMS', list = { 1 } }, rows[1].value)
    assert.same({ '\1v', { { 1 } }, { at = { ['%class'] = 'Vec', x = 1 }, ['%list'] = { { ['%ref'] = 1 }, { ['%ref'] = 1 } },
      ['%pairs'] = { { 5, { ['%const'] = 'ITEMS[1]' } } } } }, rows[2].value)
  end)

  it('is answered as its fields', function()
    assert.same({ { x = 1 }, { name = 'first' } }, answer { 's.x = { vec(1), ITEMS[1] }', 'return s.x' })
  end)

  for _, case in ipairs {
    { 's.x = { at = vec(1) }', 'ctx.state.x: value.at: its metatable is not declared.*constants = { Vec = Vec }', '' },
    { 's.x = { [3] = { ITEMS.sword } }', 'value%[3%]%[1%]: this table of the module.*constants = { ITEMS = ITEMS }', 'm.edition = 2' },
    { 's.x = setmetatable({}, Set)', 'value: its metatable is not declared.*{ Set = Set }', 'm.edition = 2' },
    { 's.x = setmetatable({}, { __index = Pil })', 'constants = { Pil = Pil }', '' },
    { 's.x = { f = red }', 'value.f: this function is not declared.*{ red = red }', '' },
    { 's.x = { f = function() return s end }', 'value.f: this function was created in this call' },
    { 's.x = { s.rows }', 'value%[1%]: a whole map is no value' },
    { 's.x = { ctx }', 'value%[1%]' },
    { 's.x = {} s.y = { [s.x] = true }', 'ctx.state.y%[...%]: it shares a table with ctx.state.x.*its key in the other' },
    { 's.x = { ITEMS.sword } s.x[1].tags[2] = 1', 'changed the constant ITEMS.sword.tags.*ctx.copy%(ITEMS.sword.tags%)' },
    { 'for i = 1, 2 do BIG[i * 300][1] = 0 end', 'changed the constant BIG%[300%]',
      'BIG = {} for i = 1, 900 do BIG[i] = { i } end m.constants = { BIG = BIG }' },
    { 's.x = ctx.copy { setmetatable({}, Set) }', 'its metatable is not declared', 'm.edition = 2' },
    { "db.rows:put('a', setmetatable({}, Set))", 'its metatable would be lost', 'm.edition = 2' },
    { 's.n = nil', "declare it as vars = { 'n' }" },
    { 's.head = 1', "vars = { 'head' }" },
  } do
    it('refuses ' .. case[1], function() assert.matches(case[2], answer({ case[1] }, case[3])) end)
  end

  it('refuses keys that are tables of another module, because they have no order', function()
    local m = machine.new { runtime = 9, t = source({ "s.x = ctx.call 'u.a'" }), u = source({ 'return { [ITEMS[1]] = 1, [Set] = 2 }' }, '') }
    assert.matches("another service's module", select(2, m:call 't.a').message)
  end)

  it('copies undeclared tables and drops a metatable without __index in edition 1, as 0.4.0 did', function()
    assert.same({ false, true }, answer({ 's.x = { ITEMS[1], setmetatable({}, Set) }',
      'return { s.x[1] == ITEMS[1], not getmetatable(s.x[2]) }' }, '', 9))
  end)
end)

describe('ctx.db', function()
  it('reads a converted row as Lua data, and keeps it when it writes it again', function()
    assert.equal(true, answer({ 'local t = {} s.rows.a = { n = 1, [0] = t, t = t }',
      "db.rows:add('a', 1, 'n') db.rows:patch('a', { m = 1 }) db.rows:update('a', function(row) row.t.k = 1 return row end)",
      "db.rows:put('b', db.rows:take 'a')", 'return s.rows.b.n == 2 and s.rows.b.t == s.rows.b[0] and s.rows.b[0].k == 1' }, ''))
  end)

  it('patches a row that has both a list and fields', function()
    assert.same({ 5, 7 }, answer { 's.rows.a = { 5, a = 6 }', "db.rows:patch('a', { b = 7 }, { remove = 'a' })",
      'return { s.rows.a[1], s.rows.a.b, s.rows.a.a }' })
    assert.matches('the row is a list', answer { "s.rows.a = { 1 / 0 } db.rows:patch('a', { b = 7 })" })
  end)

  it('adds to a field that an object inherits, which runtime 9 refuses', function()
    local body = "s.rows.a = { inner = setmetatable({}, { __index = { n = 5 } }) } return db.rows:add('a', 1, 'inner.n')"
    assert.equal(6, answer { body })
    assert.matches('no field n of its own', answer({ "s.rows.a = vec(1) db.rows:add('a', 1, 'n')" }, nil, 9))
  end)

  it('takes only plain values and repeated tables, unless the service has constants', function()
    assert.matches('keys must be 1..n', answer({ "db.rows:put('a', { [0] = 1 })" }, ''))
    assert.matches("host's own mark", answer({ "db.rows:put('a', { '\\1v', {}, 1 })" }, ''))
    assert.same({ true, true }, answer({ "local t = {} db.rows:put('a', { t, t }) s.x = ctx.copy { t, t }",
      'return { s.rows.a[1] == s.rows.a[2], s.x[1] == s.x[2] }' }, ''))
    assert.equal(true, answer { "db.rows:put('a', { vec(1), ITEMS })", 'return getmetatable(s.rows.a[1]) == Vec and s.rows.a[2] == ITEMS' })
  end)

  it('leaves a replaced table as it was, and the others in the row', function()
    local stored = 's.rows.a = { home = { city = 1 }, stats = { n = 1 }, list = { { 1 }, { 2 } }, set = { [{ 7 }] = true } }'
    assert.same({ { 1, 2, 1, true }, { 2, 5, 3, 8 } }, answer { stored, [[
      local row = s.rows.a
      local home, stats, first, second, key = row.home, row.stats, row.list[1], row.list[2], next(row.set)
      db.rows:patch('a', { home = { city = 2 } })
      db.rows:add('a', 1, 'stats.n')
      db.rows:update('a', function(copy) table.remove(copy.list, 1) return copy end)
      s.x = { home.city, stats.n, first[1], row.list[1] == second }
      home.city, stats.n, second[1], key[1] = 9, 5, 3, 8]],
      'local row = s.rows.a return { s.x, { row.home.city, row.stats.n, row.list[1][1], next(row.set)[1] } }' })
  end)

  for _, write in ipairs {
    "local copy = db.rows:get 'a' db.rows:get 'a' copy.n = 1 db.rows:put('a', copy) db.rows:put('a', copy)",
    "db.rows:update('a', function(copy) for _ in db.rows:pairs() do end copy.stats.n = 1 return copy end)",
    "db.rows:put('a', { stats = stats })", "db.rows:patch('a', { stats = stats, more = {} })",
  } do
    it('keeps a table that it has not replaced in the row: ' .. write, function()
      assert.equal(5, answer { 's.rows.a = { stats = { { 0 } } }', 'local stats = s.rows.a.stats ' .. write .. ' stats[1][1] = 5',
        'return s.rows.a.stats[1][1]' })
    end)
  end

  it('keeps a shared table in the row when patch replaces one of its fields', function()
    assert.equal(5, answer { "local t = {} s.rows.a = { a = t, b = t } db.rows:patch('a', { a = { 1 } }) t.n = 5", 'return s.rows.a.b.n' })
  end)

  it('finds a converted row by its indexes, and forgets it', function()
    local stored = "s.users.a = { name = 'a', item = ITEMS.sword, tags = { 'x' }, best = 9, more = Pil:new { n = 4, [0] = 0 } }"
    local counts = [[return { db.users:one('item', 'Sword') or '-', db.users:one('tag', 'x') or '-', db.users:one('kind', 4) or '-',
      db.users:one('best', { from = 5, to = ctx.all }) or '-' }]]
    assert.same({ 'a', 'a', 'a', 'a' }, answer { stored, counts })
    assert.same({ '-', '-', '-', '-' }, answer { stored, "s.users.a = { name = 'a' }", counts })
    assert.same({ '-', '-', '-', '-' }, answer { stored, 's.users.a = nil', counts })
    assert.matches('name', answer { stored, "s.users.b = { name = 'a', more = { [0] = 0 } }" })
  end)
end)

describe('a schema', function()
  it('gives a converted row its defaults, and keeps its tables', function()
    assert.same({ 'guest', 1 }, answer { "local t = {} s.users.a = { name = 'a', more = { t, t } } t.n = 1",
      'return { s.users.a.role, s.users.a.more[2].n }' })
  end)

  it('names the field of a converted row that does not fit', function()
    assert.matches('item.name must be a text', answer { "s.users.a = { name = 'a', item = { name = 1 }, more = 1 / 0 }" })
    assert.matches('tags must be a list', answer { "s.users.a = { name = 'a', tags = { [2] = 'x' } }" })
    assert.matches('%[5%] is not in the schema', answer { "s.users.a = { name = 'a', [5] = 1 }" })
  end)
end)

describe('a deploy', function()
  local STORES = 's.rows.a = { vec(1), ITEMS.sword }'

  it('is refused while a row uses a name that it drops', function()
    local _, m = run { STORES }
    for _, more in ipairs { '', 'ITEMS.sword = nil ' .. CONSTANTS } do
      local _, err = deploy(m, source({}, more .. ' m.version = 2'))
      assert.matches('the row "a" of rows: .*constant ITEMS.sword', err.message)
    end
    assert(deploy(m, source({ 's.rows.a[2] = nil' }, 'm.constants = { Vec = Vec, ITEMS = ITEMS } m.version = 2')))
    m:cost 't.a'
    assert(deploy(m, source({ 'return (s.rows.a[1] + vec(1)).x' }, 'm.constants = { Vec = Vec } m.version = 3')))
    assert.equal(2, (m:call 't.a'))
  end)

  it('gives converted rows to upgrade_row, new defaults and new indexes', function()
    local _, m = run { "s.rows.a = { at = vec(1), item = ITEMS.sword }" }
    local v2 = CONSTANTS .. " m.version, m.state.rows = 2, { row = 'n:int=3 [item.name] [item.tags[]] ...', index = { item = 'item.name' } }"
    assert(deploy(m, source({ "return { s.rows.a.n, (db.rows:one('item', 'Sword')) }" }, v2)))
    assert.same({ 3, 'a' }, (m:call 't.a'))
    assert(deploy(m, source({ "db.rows:add('a', 1, 'n')", 'return { s.rows.a.at.x, s.rows.a.n, s.rows.a.item == ITEMS.sword }' },
      v2 .. ' m.version = 3 function m.upgrade_row(map, _, row) if map == "rows" then row.at = row.at + row.at end return row end')))
    m:cost 't.a'
    assert.same({ 2, 4, true }, (m:call 't.b'))
  end)

  it('stores new defaults in converted rows, so that a later default does not reach them', function()
    local _, m = run { 'local row = { part = {} } row[row], row.again = 1, row.part s.rows.a = row' }
    for version, default in ipairs { 3, 7 } do
      assert(deploy(m, source({ 'return { s.rows.a.n, s.rows.a.again.k }' },
        ("m.version, m.state.rows = %d, { row = 'n:int=%d part.k:int=%d ...' }"):format(version + 1, default, default))))
      assert.same({ 3, 3 }, (m:call 't.a'))
    end
  end)

  it('finds a name under its old path when a shorter one is added', function()
    local _, m = run { 's.x = ITEMS.sword.tags' }
    assert(deploy(m, source({ 'return s.x == ITEMS.sword.tags' }, 'm.version, m.constants = 2, { ITEMS = ITEMS, BEST = ITEMS.sword }')))
    assert.equal(true, (m:call 't.a'))
  end)

  it('refuses declarations with two readings', function()
    for more, pattern in pairs {
      ["m.vars = { 'a', a = 1 }"] = "vars has 'a' twice", ['m.constants = { Vec }'] = 'needs a name',
      ['local t = {} m.edition, m.vars.a, m.vars.b = 2, t, t'] = 'one table',
      ['m.edition, m.vars.a = 2, { ITEMS[1] } function m.commands.f() return ITEMS end'] = 'vars.a%[1%] is a table.*{ ITEMS = ITEMS }',
      ["m.constants = { A = { b = {} }, ['A.b'] = {} }"] = 'two values have the path A.b', ['m.constants = { N = 5 }'] = 'constants.N',
    } do
      assert.matches(pattern, select(2, machine.bundle('t', source({}, more))))
    end
  end)
end)
