-- Schemas, defaults, indexes and classes treat a converted row as they treat a plain one.
local machine, seeds = require 'spec.support.machine', require 'spec.support.seeds'
local C, random = machine.C, math.random

local function pick(list) return list[random(#list)] end

local MOST_STEPS = 1000

local function is_busy(m) return m:status().migrating or m:status().sweeping end

-- Returns the error of a deploy, or nil. It applies the entries that continue the deploy or clean up after it, or only `steps` of them.
local function deploy(m, text, facts, steps)
  facts = facts or {}
  facts.kind, facts.mount, facts.expect = 'machine', 't', m:code_hash 't'
  local ok, err = m:entry(C.ENTRY_DEPLOY, machine.pack(facts) .. assert(machine.bundle('t', text)))
  for _ = 1, steps or MOST_STEPS do
    if not is_busy(m) then break end
    local goes_on, failure = m:entry(C.ENTRY_MIGRATE, machine.pack 't')
    if ok and not goes_on then ok, err = false, failure end
  end
  assert(steps or not is_busy(m), 'the deploy does not end')
  return not ok and err or nil
end

teardown(function() C.machine_sweep_rows = C.MACHINE_SWEEP_ROWS end)
before_each(function() C.machine_sweep_rows = C.MACHINE_SWEEP_ROWS end)

describe('a generated service', function()
  local SERVICE = [[
local Box = {} Box.__index = Box
local M = { name = 't', version = %d, edition = 2, constants = { Box = Box }, commands = {}, queries = {},
  state = { rows = { row = '%s', index = { %s } } } }
local OBJECTS = %s
local function build(value) -- the field `object` marks the tables that are objects, and `list` stands for a list that is one
  if type(value) ~= 'table' then return value end
  local built = {}
  for key, part in pairs(value.list or value) do built[key] = key ~= 'object' and build(part) or nil end
  return OBJECTS and (value.object or value.list) and setmetatable(built, Box) or built
end
function M.commands.put(ctx, key, row)
  row = build(row)
  ctx.db.rows:put(key, row)
  return row
end
function M.commands.assign(ctx, key, row) ctx.state.rows[key] = build(row) return ctx.state.rows[key] end
function M.commands.patch(ctx, key, _, size) return ctx.db.rows:patch(key, { size = size }) end
function M.commands.update(ctx, key) return ctx.db.rows:update(key, function(row) if row then row.notes = ctx.map() end return row end) end
function M.commands.change(ctx, key, _, size)
  local row = ctx.state.rows[key] or ctx.fail 'NOT_FOUND'
  row.size, row.tags = size, ctx.map()
end
function M.queries.all(ctx) return ctx.db.rows:list { keys = ctx.all } end
local FIELDS = { size = function(row) return row.size end, level = function(row) return row.level end,
  zip = function(row) return row.place and row.place.zip end,
  qty = function(row) return row.lines and row.lines[1] and row.lines[1].qty end }
function M.queries.index_equals_scan(ctx)
  for name in pairs(M.state.rows.index) do
    for value = 0, 3 do
      local scanned = 0
      for _, row in ctx.db.rows:pairs(ctx.all) do scanned = scanned + (FIELDS[name](row) == value and 1 or 0) end
      if scanned ~= ctx.db.rows:count(name, value) then return name end
    end
  end
  return true
end
%s
return M]]
  local FIELDS = {
    { 'size:int', 'size:int(0..2)', 'size:int=1' }, { '[level:int]', 'level:int=2', 'level:int=3' }, { '[notes:map]', '[notes:any]' },
    { '[tags[]]', '[tags:any]' }, { '[box:any]' },
    { '[place.box:any] [place.zip:int] [place.rooms[]]', '[place.box:any] place.zip:int=1 [place.rooms[]]' },
    { '[lines[].box:any] [lines[].qty:int] [lines[].more:map]', '[lines[].box:any] lines[].qty:int=1 [lines[].more:map]' },
  }
  local INDEXES = { "size = 'size'", "level = 'level'", "zip = 'place.zip'",
    'qty = function(_, row) return row.lines and row.lines[1] and row.lines[1].qty end' }
  local MIGRATE = 'M.migrate = M.version > 1 and { [M.version] = function(ctx) \z
    for _, row in pairs(ctx.state.rows) do row.size = 0 end end } or nil'
  local UPGRADE = 'function M.upgrade_row(_, _, row) row.tags = {} return row end'

  -- Returns the sources with plain rows and with objects.
  local function make_version(number, upgrades)
    local fields, indexes = {}, {}
    for i, choices in ipairs(FIELDS) do fields[i] = pick(choices) end
    for _, index in ipairs(INDEXES) do indexes[#indexes + 1] = random(2) == 1 and index or nil end
    local more = (random(5) == 1 and MIGRATE or '') .. ' ' .. (upgrades and UPGRADE or '')
    local function source(objects) return SERVICE:format(number, table.concat(fields, ' '), table.concat(indexes, ', '), objects, more) end
    return source(false), source(true)
  end

  local function maybe(value) return random(2) == 1 and value or nil end

  local function make_row()
    local line = { qty = maybe(random(3)), more = maybe {} }
    local row = { size = random(0, 3), level = maybe(random(3)), notes = maybe {}, tags = maybe {},
      place = maybe { zip = maybe(random(3)), rooms = maybe {} }, lines = maybe { line, { qty = maybe(1) } } }
    local holder = pick { row, row.place or row, row.lines and line or row }
    holder.box, holder.object = { object = true, size = 1 }, maybe(true)
    row.lines = row.lines and pick { row.lines, { list = row.lines } }
    return row
  end

  local function outcome(m, kind, name, ...)
    if kind == 'query' then return { m.own:query(name, machine.pack { n = select('#', ...), ... }, 0) } end
    local ok, value, bytes = m:entry(C.ENTRY_COMMAND, machine.pack(name) .. machine.pack { n = select('#', ...), ... })
    return { ok, ok and bytes or value.code }
  end

  it('answers alike with plain rows and with objects in them, and each index equals a scan', function()
    local accepted, refused, converted = 0, 0, 0
    for seed in seeds.each(seeds.range(100)) do
      math.randomseed(seed)
      C.machine_sweep_rows = pick { 2, C.MACHINE_SWEEP_ROWS }
      local upgrades_from = random(2, 12)
      local sources = { make_version(1) }
      local plain, objects = machine.new { t = sources[1] }, machine.new { t = sources[2] }
      local function both(where, ...)
        assert.same(outcome(plain, ...), outcome(objects, ...), where)
        assert.same(outcome(plain, 'query', 't.all'), outcome(objects, 'query', 't.all'), where)
        local equals, err = objects:query 't.index_equals_scan'
        assert.equal(true, equals or err and err.message:find 'upgrade_row: rows: row' ~= nil, where) -- a scan fails at a row that does not fit
      end
      for version = 2, 6 do
        for step = 1, 10 do
          local name = pick { 't.put', 't.put', 't.assign', 't.assign', 't.patch', 't.update', 't.change' }
          both(('seed %d, before version %d, step %d: %s'):format(seed, version, step, name), 'call', name, random(6), make_row(), random(0, 3))
        end
        sources = { make_version(version, version >= upgrades_from) }
        local strict, where = random(3) == 1, ('seed %d, version %d'):format(seed, version)
        local errors = { deploy(plain, sources[1], { accept_misfits = not strict }),
          deploy(objects, sources[2], { accept_misfits = not strict }) }
        assert.same(errors[1], errors[2], where)
        both(where, 'query', 'tidelock.code', 't', 'misfits')
        accepted, refused = accepted + (errors[1] and 0 or 1), refused + (errors[1] and 1 or 0)
      end
      converted = converted + #objects:query('tidelock.code', 't', 'names')
      assert.same({}, plain:query('tidelock.code', 't', 'names'))
    end
    assert.is_true(accepted > refused and refused > 0 and converted > seeds.some(100) / 2)
  end)
end)

describe('a converted row', function()
  local function service(version, row, more)
    return ([[local KINDS = { book = { rate = 2 }, none = {} } local Box = {} Box.__index = Box
      local M = { name = 't', version = %d, edition = 2, constants = { KINDS = KINDS, Box = Box }, commands = {}, queries = {},
        state = { rows = { row = '%s' } } }
      function M.commands.put(ctx, key) ctx.db.rows:put(key or 1, { kind = KINDS.book, lines = setmetatable({ {} }, Box) }) end
      function M.queries.get(ctx) return ctx.db.rows:get(1) end %s return M]]):format(version, row, more or '')
  end

  it("gets its defaults without a change to the caller's tables or a constant", function()
    local m = machine.new { t = service(1, '[kind.rate:int] none:map a.n:int=1 b.n:int=1', [[function M.commands.try(ctx)
      local shared = {}
      ctx.db.rows:put(1, { kind = KINDS.book, none = KINDS.none, a = shared, b = shared })
      local row = ctx.db.rows:get(1)
      return { next(shared) == nil, row.a == row.b, row.a.n, row.kind == KINDS.book, getmetatable(KINDS.none) == nil }
    end]]) }
    assert.same({ true, true, 1, true, true }, m:call 't.try')
    local _, err = machine.new { t = service(1, 'kind.rate:int kind.size:int=1 lines:any') }:call 't.put'
    assert.matches('kind.size is missing', err.message)
  end)

  for row, takes_fields in pairs { ['{ [7] = 1 }'] = true, ['{ [0] = 1, 2 }'] = true, ['{ 1, nil, 3 }'] = true, ['{ [1.5] = 1 }'] = true,
    ['{ [true] = 1 }'] = true, ['{ [{}] = 1 }'] = true, ['{ 1, x = 2 }'] = true, ['setmetatable({ 1, 2 }, Box)'] = true,
    ['{ KINDS.book, 2 }'] = false } do
    it(('takes defaults as under runtime 5 if it is %s'):format(row), function()
      local command = ('function M.commands.try(ctx) ctx.db.rows:put(1, %s) return ctx.db.rows:get(1).n end'):format(row)
      for runtime = 5, 6 do
        local n, err = machine.new { runtime = runtime, t = service(1, 'n:int=1 ...', command) }:call 't.try'
        assert.equal(takes_fields and 1 or 'BAD_ARGS', err and err.code or n)
      end
    end)
  end

  -- The row stores KINDS.book. Each alias sorts before that name, and makes a row that is converted again smaller, equal or larger.
  for _, alias in ipairs { 'A', 'ABCDEFG', 'ABCDEFGHIJKLMNOP' } do
    local function deploy_default(row)
      local m = machine.new { t = service(1, 'kind:any lines:any') }
      m:cost 't.put'
      assert.is_nil(deploy(m, service(2, row, ('M.constants.%s = KINDS.book'):format(alias))))
      for _ = 1, 10 do m:entry(C.ENTRY_MIGRATE, machine.pack '') end
      return m
    end

    it('keeps its names when it gets a default beside the new alias ' .. alias, function()
      local m = deploy_default 'kind:any lines:any n:int=1'
      assert.equal(1, m:query 't.get'.n)
      assert.is_nil(deploy(m, service(3, 'kind:any lines:any n:int=1')))
    end)

    it('gets a default inside an object that is a list, beside the new alias ' .. alias, function()
      local m = deploy_default 'kind:any lines[].n:int=1'
      assert.equal(1, m:query 't.get'.lines[1].n)
    end)
  end

  for steps = 0, 8 do
    it(('is filled and indexed by one rule if runtime 6 begins after %d steps of a deploy'):format(steps), function()
      C.machine_sweep_rows = 1
      local more = [[M.state.rows.index = { n = function(_, row) return row.lines[1].n end }
        function M.commands.plain(ctx, key, n) ctx.db.rows:put(key, { kind = 1, lines = { { n = n } } }) end
        function M.commands.remove(ctx, key) ctx.db.rows:del(key) end
        function M.queries.counts(ctx)
          local filled = ctx.db.rows:list { keys = ctx.all, where = function(_, row) return row.lines[1].n == 1 end }
          return { scan = #filled, index = ctx.db.rows:count('n', 1), plain = ctx.db.rows:get(2).lines[1].n }
        end]]
      local m = machine.new { runtime = 5, t = service(1, 'kind:any lines:any', more) }
      m:cost('t.put', 1)
      m:cost('t.plain', 2)
      for key = 3, 5 do m:cost('t.plain', key, 1) end
      m:cost('t.put', 6)
      assert.is_nil(deploy(m, service(2, 'kind:any lines[].n:int=1', more), nil, 0))
      for _ = 1, steps do m:entry(C.ENTRY_MIGRATE, machine.pack '') end
      assert(m:entry(C.ENTRY_RUNTIME, machine.pack(6)))
      m:cost('t.remove', 1)
      for _ = 1, 30 do m:entry(C.ENTRY_MIGRATE, machine.pack '') end
      assert.same({ scan = 4, index = 4, plain = 1 }, m:query 't.counts')
    end)
  end

  describe('of a service without constants', function()
    local WITHOUT_CONSTANTS = [[local M = { name = 't', version = %d, edition = 2, commands = {}, queries = {},
        state = { rows = { row = '%s', index = { n = function(_, row) return row.lines[1].n end } } } }
      function M.commands.put(ctx, key)
        local line = {}
        ctx.state.rows[key] = %s
      end
      function M.queries.counts(ctx)
        local filled = ctx.db.rows:list { keys = ctx.all, where = function(_, row) return row.lines[1].n == 1 end }
        return { scan = #filled, index = ctx.db.rows:count('n', 1) }
      end
      return M]]
    local OLD_SCHEMA, NEW_SCHEMA, ROWS = 'lines:any [selected:any]', 'lines[].n:int=1 [selected.n:int]', 4

    for name, row in pairs {
      ['a list with a metatable'] = '{ lines = setmetatable({ line }, { __index = { x = 1 } }) }',
      ['a table in two places'] = '{ lines = { line }, selected = line }',
    } do
      local function machine_with_rows(runtime)
        C.machine_sweep_rows = 1
        local m = machine.new { runtime = runtime, t = WITHOUT_CONSTANTS:format(1, OLD_SCHEMA, row) }
        for key = 1, ROWS do m:cost('t.put', key) end
        return m
      end

      it(('gets a default inside %s, with a restart after each step'):format(name), function()
        local m = machine_with_rows(6)
        assert.is_nil(deploy(m, WITHOUT_CONSTANTS:format(2, NEW_SCHEMA, row), {}, 0))
        for _ = 1, 20 do
          m = machine.of(assert(m.own:through()), m.index, m.now)
          m:entry(C.ENTRY_MIGRATE, machine.pack '')
        end
        assert.same({ scan = ROWS, index = ROWS }, m:query 't.counts')
      end)

      it(('with %s keeps the rule of a deploy that began under runtime 5, until the next deploy'):format(name), function()
        for steps = 0, 8 do
          local m = machine_with_rows(5)
          assert.is_nil(deploy(m, WITHOUT_CONSTANTS:format(2, NEW_SCHEMA, row), nil, 0))
          for _ = 1, steps do m:entry(C.ENTRY_MIGRATE, machine.pack '') end
          assert(m:entry(C.ENTRY_RUNTIME, machine.pack(6)))
          for _ = 1, 20 do m:entry(C.ENTRY_MIGRATE, machine.pack '') end
          assert.same({ scan = 0, index = 0 }, m:query 't.counts')
          assert.is_nil(deploy(m, WITHOUT_CONSTANTS:format(3, NEW_SCHEMA, row), nil, 0))
          for _ = 1, 20 do m:entry(C.ENTRY_MIGRATE, machine.pack '') end
          assert.same({ scan = ROWS, index = ROWS }, m:query 't.counts')
        end
      end)
    end
  end)

  describe('whose indexed table would get a default through another path', function()
    local SHARING = [[local M = { name = 't', version = %d, edition = 2, commands = {}, queries = {},
        state = { rows = { row = '%s', index = { n = 'selected.n' } } } }
      function M.commands.put(ctx, key, is_shared)
        local line = {}
        ctx.state.rows[key] = { %s, selected = is_shared and line or setmetatable({}, { __index = { x = 1 } }) }
      end
      function M.queries.counts(ctx)
        local filled = ctx.db.rows:list { keys = ctx.all, where = function(_, row) return row.selected.n == 1 end }
        return { scan = #filled, index = ctx.db.rows:count('n', 1) }
      end
      %s
      return M]]
    local SETS_FIELD = 'M.migrate = { [M.version] = function(ctx) for _, row in pairs(ctx.state.rows) do row.selected.n = 1 end end }'
    local ROWS = 4

    -- The other path sorts before the indexed one, or after it.
    for _, case in ipairs {
      { old = 'lines:any', new = 'lines[].n:int=1', field = 'lines = { line }' },
      { old = 'first:any', new = 'first.n:int=1', field = 'first = line' },
      { old = 'top:any', new = 'top.n:int=1', field = 'top = line' },
    } do
      local function version(number, selected, migrate)
        local schema = (number == 1 and case.old or case.new) .. ' ' .. (selected or '[selected.n:int]')
        return SHARING:format(number, schema, case.field, migrate or '')
      end

      local function machine_with_rows(is_shared, runtime)
        local m = machine.new { runtime = runtime or 6, t = version(1) }
        for key = 1, ROWS do m:cost('t.put', key, is_shared) end
        return m
      end

      local function assert_refused(m, err)
        assert.equal('CONFLICT', err.code)
        assert.matches('the row 1 cannot be indexed: .*one table in two places.*the index n of rows', err.message)
        assert.same({ scan = 0, index = 0 }, m:query 't.counts')
      end

      it(('stops a deploy that adds %s, and each remedy works'):format(case.new), function()
        for _, rows_per_step in ipairs { 1, C.MACHINE_SWEEP_ROWS } do
          C.machine_sweep_rows = rows_per_step
          local renamed = version(2):gsub('index = { n =', 'index = { n2 ='):gsub("count%('n'", "count('n2'")
          for _, remedy in ipairs { version(2, 'selected.n:int=1'), version(2, nil, SETS_FIELD), renamed } do
            local m = machine_with_rows(true)
            assert_refused(m, deploy(m, version(2)))
            assert.is_nil(deploy(m, remedy))
            assert.same({ scan = ROWS, index = ROWS }, m:query 't.counts')
          end
        end
      end)

      it(('stops a deploy that adds %s, if the row is written while it waits'):format(case.new), function()
        C.machine_sweep_rows = 1
        local m = machine_with_rows(false)
        assert.is_nil(deploy(m, version(2), nil, 2))
        m:cost('t.put', 1, true)
        for _ = 1, 20 do m:entry(C.ENTRY_MIGRATE, machine.pack 't') end
        assert.equal(1, m:query('tidelock.code')[1].version)
        assert.same({ scan = 0, index = 0 }, m:query 't.counts')
      end)

      it(('does not stop a deploy that adds %s, or charge it more, if the tables are distinct'):format(case.new), function()
        local spent = {}
        for runtime = 5, 6 do
          local m = machine_with_rows(false, runtime)
          local before = m:status().spent
          assert.is_nil(deploy(m, version(2)))
          spent[runtime] = tonumber(m:status().spent - before)
          assert.equal(2, m:query('tidelock.code')[1].version)
          assert.same({ scan = 0, index = 0 }, m:query 't.counts')
        end
        assert.equal(spent[5], spent[6])
      end)
    end
  end)

  it('gives a shared table the same default as runtime 5', function()
    local command = [[function M.commands.try(ctx)
      local shared = {}
      ctx.db.rows:put(1, { a = shared, b = shared })
      return ctx.db.rows:get(1).a.n
    end]]
    for runtime = 5, 6 do
      assert.equal(2, (machine.new { runtime = runtime, t = service(1, 'a.n:int=1 b.n:int(2..5)=2', command) }:call 't.try'))
    end
  end)

  it('has new defaults at once, also when it is browsed, and stores them later', function()
    C.machine_sweep_rows = 1
    local more = 'function M.commands.fill(ctx) for i = -5, 0 do ctx.db.rows:put(i, { kind = {}, lines = { {} } }) end end'
    local m = machine.new { t = service(1, 'kind:any lines:map[]', more) }
    m:cost 't.fill'
    m:cost 't.put'
    assert.is_nil(deploy(m, service(2, 'kind:any lines[].qty:int=7'), nil, 0))
    local seen = 0
    for _ = 1, 30 do
      m:entry(C.ENTRY_MIGRATE, machine.pack '')
      if m:query 'tidelock.code'[1].version == 2 then
        seen = seen + 1
        assert.equal(7, m:query 't.get'.lines[1].qty)
        local page = m:query('tidelock.rows', 't', 'rows')
        assert.equal(7, page.rows[#page.rows].value[3].lines['%list'][1].qty)
      end
    end
    assert.is_true(seen > 10)
  end)

  it("is checked again if a constant's contents change, and only then", function()
    local ROW = 'kind.rate:int lines:any'
    local m = machine.new { t = service(1, ROW) }
    m:cost 't.put'
    local spent = m:status().spent
    assert.is_nil(deploy(m, service(2, ROW), {}))
    assert.equal(spent, m:status().spent)
    local err = deploy(m, service(3, ROW, 'KINDS.book.rate = 2.5'), {})
    assert.matches('kind.rate must be a whole number', err.message)
    C.machine_sweep_rows = 1 -- the version waits
    m:cost('t.put', 2)
    err = deploy(m, service(3, ROW, 'KINDS.book.rate = 2.5'), {})
    assert.matches('kind.rate must be a whole number', err.message)
  end)
end)

describe('the class of a map, in a service with constants,', function()
  local function service(version, more)
    return ([[local Loan = { status = 'open' } Loan.__index = Loan
      local M = { name = 't', version = %d, edition = 2, constants = { Loan = Loan }, classes = { loans = Loan }, commands = {}, queries = {},
        state = { loans = { index = { status = function(_, loan) return loan.status end } }, expired = 'map' } }
      function M.commands.put(ctx, key, ttl) ctx.db.loans:put(key, setmetatable({ days = 7 }, Loan), ttl and { ttl = ttl }) end
      function M.commands.renew(ctx, key) ctx.state.loans[key].days = 14 end
      function M.on_expire(ctx, _, key, loan) ctx.db.expired:put(key, loan.status or 'no class') end
      function M.queries.expired(ctx, key) return ctx.db.expired:get(key) end
      function M.queries.open(ctx)
        local filtered, with_class = 0, 0
        for _, loan in ctx.db.loans:pairs(ctx.all, { where = function(_, loan) return loan.status == 'open' end }) do
          filtered, with_class = filtered + 1, with_class + (getmetatable(loan) and 1 or 0)
        end
        return { ctx.db.loans:count('status', 'open'), filtered, with_class }
      end %s return M]]):format(version, more or '')
  end

  -- Of four loans, ctx.state has written two last.
  local function with_loans(runtime)
    local m = machine.new { t = service(1), runtime = runtime }
    for key = 1, 4 do m:cost('t.put', key) end
    for key = 1, 2 do m:cost('t.renew', key) end
    return m
  end
  local function raise(m) assert(m:entry(C.ENTRY_RUNTIME, machine.pack(6))) end
  local OLD, NEW = { 2, 2, 2 }, { 4, 4, 2 }

  it('reaches indexes, filters and on_expire, and no result of a loop', function()
    local m = with_loans()
    assert.same(NEW, m:query 't.open')
    m:cost('t.put', 5, 1000)
    m:cost('t.renew', 5)
    m.now = m.now + 2000
    m:due()
    assert.equal('open', m:query('t.expired', 5))
  end)

  it('stays on a row if the filter sets it', function()
    local m = machine.new { t = service(1, [[function M.queries.first(ctx)
      local where = function(_, loan) return setmetatable(loan, Loan) end
      for _, loan in ctx.db.loans:pairs(ctx.all, { where = where }) do return loan.status end end]]) }
    m:cost('t.put', 1)
    m:cost('t.renew', 1)
    assert.equal('open', m:query 't.first')
  end)

  it('leaves rows as they are stored after a filter has caught the error of an inner one', function()
    local m = machine.new { t = service(1, [[function M.queries.classes(ctx)
      local function where() return not pcall(ctx.db.loans.list, ctx.db.loans, { keys = ctx.all, where = error }) end
      local found = {}
      for key, loan in ctx.db.loans:pairs(ctx.all, { where = where }) do found[key] = getmetatable(loan) ~= nil end
      return found end]]) }
    for key = 1, 4 do m:cost('t.put', key) end
    for key = 1, 2 do m:cost('t.renew', key) end
    assert.same({ false, false, true, true }, m:query 't.classes')
  end)

  it('does not keep on_expire from storing its row, if the class is no constant', function()
    local m = machine.new { t = service(1, [[M.constants = { KINDS = {} }
      function M.on_expire(ctx, _, key, loan) ctx.state.expired[key] = loan end]]) }
    m:cost('t.put', 1, 1000)
    assert.same({ 1, 1, 0 }, m:query 't.open')
    m.now = m.now + 2000
    m:due()
    assert.same({ days = 7 }, m:query('t.expired', 1))
  end)

  it('begins with the next deploy under runtime 6, and not with one that is undone', function()
    local m = with_loans(5)
    raise(m)
    m:cost('t.renew', 2)
    assert.same(OLD, m:query 't.open')
    assert.is_nil(deploy(m, service(2, [[M.migrate = { [M.version] = function(ctx)
      assert(not ctx.db.expired:has 'step') ctx.db.expired:put('step', 1) return 'more' end }]]), nil, 0))
    for _ = 1, 5 do m:entry(C.ENTRY_MIGRATE, machine.pack 't') end
    assert.same(OLD, m:query 't.open')
    assert.is_nil(deploy(m, service(2)))
    assert.same(NEW, m:query 't.open')
  end)

  it('does not begin with a version that began to wait under runtime 5', function()
    C.machine_sweep_rows = 1
    local m = with_loans(5)
    assert.is_nil(deploy(m, service(2), nil, 1))
    raise(m)
    for _ = 1, 20 do m:entry(C.ENTRY_MIGRATE, machine.pack '') end
    assert.equal(2, m:query 'tidelock.code'[1].version)
    assert.same(OLD, m:query 't.open')
    assert.is_nil(deploy(m, service(3)))
    assert.same(NEW, m:query 't.open')
  end)

  it('is the cause that the error for an index in migrate names', function()
    local err = deploy(with_loans(), service(2, "M.migrate = { [M.version] = function(ctx) ctx.db.loans:count('status', 'open') end }"))
    assert.matches('because each deploy of a service with constants', err.message)
  end)
end)
