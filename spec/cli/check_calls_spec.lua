-- `tidelock check` calls commands and timers with generated arguments, and fails a service only with a counterexample.
local checker = require 'spec.support.checker'
local change, check, write = checker.change, checker.check, checker.write

teardown(checker.close)

describe('tidelock check', function()
  local m = "local m = { name = 'm', version = 1, state = { rows = 'map' }, commands = {}, queries = {} }\n"
    .. "m.commands.put = { args = 'key', run = function(ctx, key) ctx.db.rows:put(key, 1) end }\n"

  -- Checks the service with `body` as its third line.
  local function says(body, want, pattern, options)
    local status, said = check((options or '') .. write('m.lua', m .. body .. '\nreturn m\n'))
    assert.equal(want, status, said)
    assert.truthy(said:find(pattern), said)
  end

  it('prints a call that crashes, and only the calls that it needs before', function()
    local never = 'function m.commands.never(ctx, key) return ctx.db.rows:get(key).v.w end'
    says(never, 1, '^m.lua:3: m.never%([^\n]+%) fails on the initial state: SCRIPT_ERROR: attempt to index [^\n]+\n$')
    says(never .. ' -- check: as it is', 0, '^$')
    says("m.queries.size = { args = 'key', run = function(ctx, key) return ctx.db.rows:need(key).v.w end }", 1,
      "^m.lua:3: m.size%((%b'')%) fails after m.put%(%1%): SCRIPT_ERROR: ")
    says("function m.init(ctx) ctx.db.rows:put('a', ctx.db.rows:get('b') + 1) end", 1, 'm.lua:3: attempt to perform arithmetic on a nil value')
  end)

  it('prints a call that never ends #long', function()
    says('function m.commands.spin() local n = 0 while n >= 0 do n = n + 1 end end', 1,
      '^m.lua:3: m.spin%(%) fails on the initial state: BUDGET')
  end)

  it('only notes a crash that needs arguments or rows which real clients may never produce', function()
    for name, body in pairs {
      ship = 'function m.commands.ship(ctx, order) ctx.db.rows:put(order.id, order.address.street) end',
      send = "m.commands.send = { args = 'order:json', run = function(_, order) return order.address.street.name end }",
      by = "m.queries.by = { args = 'name', run = function(ctx, name) return ctx.db[name .. '!']:len() end }",
      add = 'function m.commands.add(ctx, key) return ctx.db.rows:get(key).v.w end m.version, m.migrate = 2, { [2] = function() end }',
      use = "m.commands.use = { args = 'key', run = function(ctx, key) return ctx.db.plans:need(key).limits.seats.most end }"
        .. " m.state.plans = 'map' m.commands.plan = { args = 'key plan:json', run = function(ctx, ...) ctx.db.plans:put(...) end }",
    } do
      says(body, 0, ('^note: m.lua:3: no call of m.%s was seen to succeed: SCRIPT_ERROR: [^\n]+\n$'):format(name))
    end
  end)

  it('advises `args` in a note, if the function has parameters and declares none', function()
    local advice = '; declare its `args`[^\n]*\n$'
    says("m.commands.open = { run = function(ctx, code) ctx.fail 'SHUT' end }", 0, '^note: m.lua:3: no call of m.open [^\n]*SHUT' .. advice)
    says("function m.commands.open(ctx) ctx.fail 'SHUT' end", 0, '^note: m.lua:3: no call of m.open [^\n]*SHUT\n$')
  end)

  local renew = "m.commands.renew = { args = 'code', run = function(ctx, code) if code:reverse() ~= 'emases' then ctx.fail 'SHUT' end end }"

  it('only notes a command that rejects all its calls', function()
    says(renew, 0, '^note: m.lua:3: no call of m.renew was seen to succeed: SHUT\n$')
  end)

  it('fails such a command with --strict', function()
    says(renew, 1, '^m.lua:3: no call of m.renew was seen to succeed: SHUT; ', '--strict ')
  end)

  it('does so in sim and the determinism check too, unless a spec or the workload shows a call #long', function()
    local file = write('m.lua', m .. renew .. '\nreturn m\n')
    local function all_tools(want, pattern)
      for _, tool in ipairs { 'check', 'sim --seed 1 --nodes 1 --faults none', 'test --check-determinism --runs 1 --commands 30' } do
        local status, said = checker.sh(('timeout 600 %s %s --strict %s 2>&1'):format(checker.BIN, tool, file))
        assert.equal(want, status, said)
        assert.equal(want == 1, said:find(pattern, 1, true) ~= nil, said)
      end
    end
    all_tools(1, 'm.lua:3: no call of m.renew was seen to succeed: SHUT; ')
    local spec = write('m_spec.lua', "it('renews', function() require 'tidelock.test'.host 'm.lua':call('renew', 'sesame') end)")
    all_tools(0, 'no call of')
    os.remove(spec)
    says(renew .. " function m.workload() return { 'renew', ('emases'):reverse() } end", 0, '^$', '--strict ')
  end)

  it('lets weeks pass between calls with --strict', function()
    says("m.commands.lend = { args = '', run = function(ctx) ctx.db.rows:insert(0, ctx.now) end } m.commands.fine = { args = '',"
      .. " run = function(ctx) if ctx.now < ctx.db.rows:need(0) + 28 * 86400000 then ctx.fail 'EARLY' end end }", 0, '^$', '--strict ')
  end)

  it('names changes to copies of rows that are lost, as a spec does', function()
    local head = "local m = { name = 'm', version = 1, state = { rows = 'map', log = 'map' }, commands = {} }\n"
      .. "m.commands.add = { args = 'k', run = function(ctx, k) ctx.db.rows:put(k, { n = 1 }) end }\n"
      .. "m.commands.more = { args = 'k', run = function(ctx, k) local row = ctx.db.rows:need(k)\n  row.n = row.n + 1\n  "
    local lost = 'm.lua:4: this writes to the copy of a row that rows gave at m.lua:3, and the row is never put: what was written is lost; '
      .. 'put it back, or write to a table of your own\n'
    for ends, want in pairs {
      ['return true'] = { 1, lost },
      ['ctx.db.log:put(k, 1)'] = { 1, lost },
      ["ctx.db.rows:put(k .. '2', { n = 1 })"] = { 1, lost },
      -- The row may be put, though these calls ended before.
      ['if row.n < 9 then return false end ctx.db.rows:put(k, row)'] = { 0, 'note: ' .. lost },
      ['ctx.db.rows:put(k, row)'] = { 0, '' },
      ['return true -- check: as it is\n'] = { 1, lost },
    } do
      assert.same(want, { check(write('m.lua', head .. ends .. ' end }\nreturn m\n')) }, ends)
    end
    assert.same({ 0, '' }, { check(write('m.lua', (change(head, 'row.n + 1', 'row.n + 1 -- check: as it is')) .. 'end }\nreturn m\n')) })
  end)

  it('notes a change to a table that ctx.db has replaced, and passes', function()
    says("function m.commands.add(ctx) ctx.state.rows.a = { items = {} } local items = ctx.state.rows.a.items\n"
      .. "ctx.db.rows:put('a', { items = { 'bag' } })\nitems[1] = 'tea' end", 0,
      'note: m.lua:5: this changes a table that ctx.db.rows has replaced at m.lua:4, so the change is lost', '--strict ')
  end)

  local scheduled = "local m = { name = 'm', version = 1, state = { rows = 'map', rates = 'map' }, commands = {}, timers = {} }\n"
    .. "m.commands.add = { args = 'k', run = function(ctx, k) ctx.db.rows:put(k, { n = 1 }) end }\n"
    .. "m.commands.rate = { args = 'n:int', run = function(ctx, n) ctx.db.rates:put('rate', n) end }\nm.timers.fine = { every = '%s', run = "
    .. 'function(ctx)\n  for k, row in ctx.db.rows:pairs() do row.n = row.n %s ctx.db.rows:put(k, row) end\nend }\nreturn m\n'

  for _, every in ipairs { '1d', '100ms', '366d', '0 5 1 * *' } do
    it('lets the schedule ' .. every .. ' run, and names it if it fails each time' .. (every == '1d' and '' or ' #long'), function()
      assert.same({ 1, "m.lua:5: the timer fine fails here each time that it is due: SCRIPT_ERROR: attempt to index field 'sum' "
        .. '(a nil value); correct it\n' }, { check(write('m.lua', scheduled:format(every, '+ row.sum.x'))) }, every)
      assert.same({ 0, '' }, { check(write('m.lua', scheduled:format(every, "+ (ctx.db.rates:get 'rate' or 1)"))) }, every)
    end)
  end

  it('only notes a schedule that is rejected each time', function()
    local status, said = check(write('m.lua', scheduled:format('1d', "+ ctx.db.rates:need 'rates'")))
    assert.equal(0, status)
    assert.truthy(said:find '^note: m.lua:%d: the timer fine fails here each time that it is due: NOT_FOUND: rates has no row ', said)
  end)
end)
