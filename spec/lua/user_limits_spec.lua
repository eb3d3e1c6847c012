-- The replicated limits of end users: their budget, and their share of sessions.
local core, machine = require 'spec.support.core', require 'spec.support.machine'

local MODULE = [[
local function spin(ctx, n) for _ = 1, n do end return true end
return { name = 'm', version = 1, commands = {
  spin = { allow = 'guests', run = spin },
  large = { allow = 'guests', run = function(ctx, n) return ('x'):rep(n) end },
}, queries = { who = function(ctx) return ctx.user end } }]]

describe('an end user', function()
  local m, owners, opened

  before_each(function() m, owners, opened = machine.new { m = MODULE }, {}, 0 end)

  ---@return string code of the error, or 'ok'
  local function call(ticket, name, ...)
    local ok, value = m:entry(4, machine.pack(name) .. machine.pack { ... } .. machine.pack(ticket))
    return ok and 'ok' or value.code
  end

  --- Opens a session as a leader does. -> its id, or the code of the refusal
  local function open(user)
    opened, m.now = opened + 1, m.now + 1
    owners[user] = owners[user] or ('%08x%08x'):format(opened * 2654435761 % 2 ^ 32, opened)
    local ok, value = m:entry(6, machine.pack { 'open', 60000, user, ('%032x'):format(opened) .. owners[user] })
    return ok and value or value.code
  end

  local function open_many(prefix, count)
    local ids = {}
    for i = 1, count do ids[i] = open(prefix .. i) end
    return ids
  end

  local function alive(ids)
    local count = 0
    for _, id in ipairs(ids) do count = count + (m:session('keep', id) and 1 or 0) end
    return count
  end

  it('has the smaller of budget and user_budget', function()
    assert.equal('ok', call({ '', 0, 0, 'dev|ann' }, 'm.spin', 100000))
    assert.equal('BUDGET', call({ '', 0, 0, 'dev|ann' }, 'm.spin', 1000000))
    assert.equal('ok', call({ '', 0, 0, 'worker' }, 'm.spin', 1000000))
    assert.equal(500000, m:limit('user_budget', 1e9))
    assert.equal('ok', call({ '', 0, 0, 'guest|1' }, 'm.spin', 1000000))
    assert.equal('BUDGET', call({ '', 0, 0, 'guest|1' }, 'm.spin', 20000000))
  end)

  it('has a budget that its error names', function()
    local function message(user)
      return select(2, m:entry(4, machine.pack 'm.spin' .. machine.pack { 1e9 } .. machine.pack { '', 0, 0, user })).message
    end
    assert.matches('the limit user_budget$', message 'dev|ann')
    assert.matches('is spent$', message 'worker')
  end)

  it('leaves no usage to the next caller at a node where nobody waits for the answer', function()
    local C, native = machine.C, m.own
    for _, name in ipairs { 'm.who', 'tidelock.commands' } do
      local record, payload = core.buffer(), machine.pack 'm.spin' .. machine.pack { 1000 } .. machine.pack { '', 0, 0, 'dev|ann' }
      local index = C.machine_applied(native.m) + 1
      C.entry_encode(record, core.ffi.new('struct entry', { index = index, term = 1, kind = 4, payload = core.slice(payload) }), 0)
      assert(C.machine_apply(native.m, core.ffi.new('struct slice', { record.data, record.size }), false, native.results) == index)
      assert.is_true((native:query(name, machine.pack {}, 0, machine.pack { '', 0, 0, 'worker' })))
      assert.same({ 0, false }, { native.results.list[0].usage.cost, native.results.list[0].usage.shareable })
    end
  end)

  it('has no limits that runtime 2 would store or name', function()
    local _, err = machine.new { runtime = 2 }:limit('user_rate', 100000)
    assert.matches('^there is no limit user_rate; there are .* timers$', err.message)
  end)

  it('loses the least recently used of 16 sessions to the next', function()
    local other, ids = open 'dev|bob', {}
    for i = 1, 16 do ids[i] = open 'dev|ann' end
    m.now = m.now + 1
    assert.equal(1, alive { ids[1] })
    ids[17] = open 'dev|ann'
    assert.same({ 0, 16, 1 }, { alive { ids[2] }, alive(ids), alive { other } })
  end)

  it('displaces sessions of the same or a lower kind only', function()
    m:limit('sessions', 80)
    local tokens, guests = open_many('token', 10), open_many('guest|', 100)
    assert.same({ 10, 60 }, { alive(tokens), alive(guests) })
    local users = open_many('dev|', 30)
    local late_guests = open_many('guest|late', 50)
    assert.same({ 10, 30, 30 }, { alive(tokens), alive(users), alive(guests) + alive(late_guests) })
    local late_users = open_many('dev|late', 100)
    assert.same({ 10, 60, 0 }, { alive(tokens), alive(users) + alive(late_users), alive(guests) + alive(late_guests) })
    assert.equal('BUSY', open 'guest|last')
    local late_tokens = open_many('late', 70)
    assert.same({ 'BUSY', 10, 70 }, { open 'dev|last', alive(tokens), alive(late_tokens) })
  end)

  it('loses a session at the limit only if no other user has more', function()
    m:limit('sessions', 80)
    local light = open_many('guest|light', 4)
    for i = 1, 300 do open('guest|heavy' .. i % 20) end
    assert.equal(4, alive(light))
  end)

  it('keeps 64 KiB of answers in a session', function()
    local id = open 'dev|ann'
    assert.equal('ok', call({ id, 1, 0, 'dev|ann' }, 'm.large', 70000))
    assert.equal('BUSY', call({ id, 2, 0, 'dev|ann' }, 'm.large', 1))
    assert.equal('ok', call({ id, 2, 2, 'dev|ann' }, 'm.large', 1))
  end)
end)
