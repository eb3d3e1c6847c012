-- The limit state_bytes, which the leader derives from the nodes' memory, and the ways to shrink a state.
local machine = require 'spec.support.machine'

local module = [[
return { name = 'm', version = 1, state = { rows = 'map', users = { row = '[city:any] ...', index = { city = 'city' } } },
  commands = {
    put = function(ctx, key, size, times) for _ = 1, times or 1 do ctx.db.rows:put(key, ('x'):rep(size)) end end,
    take = function(ctx, key) return ctx.db.rows:take(key) end,
    del = function(ctx, key) return ctx.db.rows:del(key) end,
    get = function(ctx, key) return ctx.db.rows:get(key) end,
    arm = function(ctx, size) ctx.after(1, 'rewrite', ('x'):rep(size)) end,
    move = function(ctx, from, to) ctx.db.rows:put(to, ctx.db.rows:take(from)) end,
    repeats = function(ctx) ctx.after(1, 'again') end,
    users = function(ctx, from, to) for i = from, to do ctx.db.users:put('u' .. i, { city = 'c' .. i % 5 }) end end,
    clear = function(ctx, ...) return ctx.db.users:clear(...) end,
    clear_all = function(ctx, options) return ctx.db.users:clear(ctx.all, options) end,
  },
  timers = { again = function(ctx) ctx.after(1, 'again') end, rewrite = function(ctx) ctx.db.rows:put(1, ('y'):rep(40000)) end },
  queries = { count = function(ctx) return { ctx.db.users:len(), ctx.db.users:count('city', 'c1') } end } }
]]

local ENTRY_RUNTIME, LIMIT = 14, 200000

local function code(_, err) return err and err.code end

describe('the limit state_bytes', function()
  local m
  before_each(function()
    m = machine.new { m = module }
    m:entry(ENTRY_RUNTIME, machine.pack(3) .. machine.pack(LIMIT))
  end)

  local function fill() for key = 1, 4 do assert.is_nil(code(m:call('m.put', key, 45000))) end end

  it('refuses what makes the state larger, and allows what does not', function()
    fill()
    local _, err = m:call('m.put', 5, 45000)
    assert.equal('QUOTA', err.code)
    assert.truthy(err.message:find('the limit state_bytes is 200000', 1, true), err.message)
    assert.equal('QUOTA', code(m:call('m.arm', 45000)))
    assert.is_nil(code(m:call('m.put', 4, 45000)))
    assert.is_true((m:call('m.del', 4)))
    assert.is_nil(code(m:call('m.put', 5, 45000)))
  end)

  it('lets an entry replace what it has removed, in a state that is already beyond the limit', function()
    fill()
    m:call('m.repeats')
    m:entry(ENTRY_RUNTIME, machine.pack(3) .. machine.pack(LIMIT / 2))
    assert.is_nil(code(m:call('m.move', 1, 5)))
    m.now = m.now + 10
    m:due()
    assert.same({ 1, 0 }, { tonumber(m:status().timers), tonumber(m:status().timers_failed) })
    assert.equal('QUOTA', code(m:call('m.put', 6, 1)))
  end)

  it('counts the overhead of small rows and of their indexes', function()
    assert.is_nil(code(m:call('m.users', 1, 600)))
    assert.is_nil(code(m:call('m.users', 601, 1200)))
    assert.equal('QUOTA', code(m:call('m.users', 1201, 1800)))
    assert.is_true(m:status().bytes < LIMIT / 2)
  end)

  it('bounds the rows that one entry keeps for undo', function()
    assert.is_nil(code(m:call('m.put', 1, 10000, 9)))
    assert.equal('TOO_LARGE', code(m:call('m.put', 1, 10000, 10)))
  end)

  it('does not refuse a timer for what other timers have written', function()
    for _ = 1, 5 do m:call('m.arm', 1) end
    m.now = m.now + 10
    for _ = 1, 5 do m:due() end
    assert.same({ 0, 0 }, { tonumber(m:status().timers), tonumber(m:status().timers_failed) })
  end)

  it('bounds the answers that sessions keep, and still lets them delete', function()
    fill()
    local one, other = m:session('open', 60000), m:session('open', 60000)
    assert.is_true((m:ticket(one, 1, 1, 'm.get', 1)))
    assert.equal('QUOTA', select(2, m:ticket(other, 1, 1, 'm.get', 1)).code)
    assert.same({ true, true }, { unpack({ m:ticket(other, 2, 2, 'm.del', 1) }, 1, 2) })
  end)

  it('cannot be set by a request', function()
    assert.equal('BAD_ARGS', code(m:limit('state_bytes', 1)))
    assert.equal(LIMIT, m:query('tidelock.limits').state_bytes)
  end)
end)

describe("the memory of open loops", function()
  it("counts as Lua's, and is given back when they end", function()
    local m = machine.new { lua_bytes_max = 4 * 2^20, m = [[return { name = 'm', version = 1, state = { rows = 'map' }, commands = {
      loops = function(ctx, count)
        for i = 1, 5000 do ctx.db.rows:put(i, 1) end
        local open = {}
        for i = 1, count do open[i] = ctx.db.rows:pairs() end
        for i = 1, 5000 do ctx.db.rows:put(i, 2) end
        for i = 1, count do open[i]() end
        return count
      end } }]] }
    for _ = 1, 3 do assert.equal(40, (m:call('m.loops', 40))) end
    m:call('m.loops', 400)
    assert.equal(m.index, tonumber(m:status().parked_at))
  end)
end)

describe('clear', function()
  it('removes at most `limit` rows, with their index entries', function()
    local m = machine.new { m = module }
    m:call('m.users', 1, 25)
    assert.equal(0, (m:call('m.clear_all', { limit = 0 })))
    assert.equal(3, (m:call('m.clear', { prefix = 'u2' }, { limit = 3 })))
    assert.same({ 22, 4 }, (m:query 'm.count'))
    for _, removed in ipairs { 10, 10, 2, 0 } do assert.equal(removed, (m:call('m.clear_all', { limit = 10 }))) end
    assert.same({ 0, 0 }, (m:query 'm.count'))
    assert.equal('SCRIPT_ERROR', code(m:call('m.clear_all', { reverse = true })))
  end)

  it('says how to continue when the budget is too small for all rows', function()
    local m = machine.new { m = module }
    m:call('m.users', 1, 5000)
    m:limit('budget', 100000)
    local _, err = m:call('m.clear_all')
    assert.equal('BUDGET', err.code)
    assert.truthy(err.message:find('clear(prefix, { limit = 1000 })', 1, true), err.message)
    assert.equal(500, (m:call('m.clear_all', { limit = 500 })))
  end)

  it('takes no options in runtime 2', function()
    local _, err = machine.new { m = module, runtime = 2 }:call('m.clear', 'u', { limit = 1 })
    assert.truthy(err.message:find('takes at most 1 argument', 1, true), err.message)
  end)
end)
