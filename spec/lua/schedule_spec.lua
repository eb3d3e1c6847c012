-- Timers that a module declares to be due again and again (machine/apply/schedule.h): nothing but a deploy ends them.
local machine = require 'spec.support.machine'
local snapshot = require 'spec.support.snapshot'

local function module(version, schedule, more)
  return ([[
local m = { name = 'm', version = %d, state = { rows = 'map' }, commands = {}, queries = {}, timers = {}, schedule = %s }
function m.timers.tick(ctx) ctx.db.rows:add('tick', 1) ctx.emit('tick', 'at', ctx.now) end
function m.timers.bad(ctx) ctx.db.rows:add('bad', 1) while true do end end
function m.timers.cross(ctx) ctx.db.rows:add('cross', 1) error('cross') end
function m.commands.add(ctx, k) return ctx.db.rows:add(k, 1) end
function m.commands.cancel(ctx, id) return ctx.cancel(id) end
function m.queries.get(ctx, k) return ctx.db.rows:get(k) or 0 end
%s
return m]]):format(version, schedule, more or '')
end

-- Lets time pass as a leader does: what is due happens once its time has come. -> when each `tick` was
local function advance(m, ms)
  local until_ms, ticks = m.now + ms, {}
  while tonumber(m:status().next_due_ms) <= until_ms do
    m.now = math.max(m.now, tonumber(m:status().next_due_ms))
    assert.is_true((m:due()))
    for _, event in ipairs(m.events) do ticks[#ticks + 1] = event[5] end
  end
  m.now = until_ms
  return ticks
end

local function deploy(m, text)
  local expect
  for _, one in ipairs((m:query 'tidelock.code')) do expect = one.mount == 'm' and one.hash or expect end
  local ok, value = m:entry(8, machine.pack { kind = 'machine', mount = 'm', expect = expect }
    .. assert(machine.bundle('m', text)))
  assert.is_true(ok, not ok and value.message)
end

describe('a schedule', function()
  it('fires its timer at each multiple of its time', function()
    local m = machine.new { m = module(1, '{ tick = { every = "1s" } }') }
    local began = m.now
    assert.same({ began + 1000, began + 2000, began + 3000 }, advance(m, 3500))
    assert.equal(0, tonumber(m:status().timers)) -- they are not of those that a service arms
    for id = 0, 10 do assert.is_false(m:call('m.cancel', id)) end
    assert.equal(1, #advance(m, 1000))
  end)

  it('goes on whatever a timer does: its budget is spent, it fails', function()
    local m = machine.new { m = module(1, "{ tick = { every = '1s' }, bad = { every = '1s' }, cross = { every = '500ms' } }") }
    assert.equal(5, #advance(m, 5000))
    assert.equal(15, tonumber(m:status().timers_failed))
    assert.equal(0, m:query('m.get', 'bad'))
  end)

  it('is named by status after a run failed: when, and why', function()
    local text = "{ tick = { every = '1s' }, cross = { every = '1s' } }"
    local heals = "function m.timers.cross(ctx) if ctx.db.rows:len() < 2 then error('too few') end end"
    local m = machine.new { m = module(1, text, heals), other = 'return { name = "other", version = 1, commands = { a = function() end } }' }
    assert.same({}, m:info().failures)
    advance(m, 2000)
    local failures = m:info().failures
    assert.equal(1, #failures)
    assert.equal('the timer m.cross', failures[1].what)
    assert.equal(m.now, failures[1].at)
    assert.equal('SCRIPT_ERROR', failures[1].code)
    assert.truthy(failures[1].message:find('too few', 1, true))
    m:call('m.add', 'second')
    advance(m, 1000)
    assert.same(failures, m:info().failures)
  end)

  it('makes up for time that passed unseen with one call', function()
    local m = machine.new { m = module(1, '{ tick = { every = "1s" } }') }
    local began = m.now
    m.now = m.now + 10500
    m:due()
    assert.equal(1, m:query('m.get', 'tick'))
    assert.same({ began + 11000, began + 12000 }, advance(m, 2000))
  end)

  it('ends at the last time that an entry can have', function()
    local m = machine.new { m = module(1, '{ tick = { every = "1s" } }') }
    m.now = 2 ^ 53
    for _ = 1, 2 do assert.is_true((m:due())) end
    assert.equal(1, m:query('m.get', 'tick'))
    deploy(m, module(2, '{ tick = { every = "2s" } }'))
    assert.equal(2 ^ 64, tonumber(m:status().next_due_ms)) -- nothing waits
  end)

  it('is in snapshots', function()
    local m = machine.new { m = module(1, '{ tick = { every = "1s" } }') }
    advance(m, 1700)
    snapshot.with_disk(function(disk)
      assert.equal('OK', (snapshot.take(m, disk, 'a')))
      local built = assert(snapshot.build(disk, 'a'))
      built.now = m.now
      assert.same(advance(m, 5000), advance(built, 5000))
      assert.equal(m:digest(), built:digest())
    end)
  end)

  it('stays where it is when a deploy leaves it as it is; others begin anew, or end', function()
    local m = machine.new { m = module(1, '{ tick = { every = "1s" }, cross = { every = "700ms" } }') }
    local began = m.now
    advance(m, 400)
    deploy(m, module(2, '{ tick = { every = "1s" }, bad = { every = "100s" } }'))
    assert.same({ began + 1000 }, advance(m, 800))
    assert.equal(0, tonumber(m:status().timers_failed))
    deploy(m, module(3, '{ tick = { every = "300ms" } }'))
    assert.same({ began + 1500, began + 1800 }, advance(m, 600))
    deploy(m, module(4, 'nil'))
    assert.same({}, advance(m, 100000))
    deploy(m, module(5, '{ tick = { every = "300ms" } }'))
    assert.is_true((m:entry(8, machine.pack { kind = 'machine', mount = 'm', expect = m:query('tidelock.code')[1].hash, undeploy = true })))
    assert.same({}, advance(m, 100000))
  end)

  it('waits for the end of a migration, and is as before when that is taken back', function()
    local m = machine.new { m = module(1, '{ tick = { every = "1s" } }') }
    for _, way in ipairs { 'fails', 'ends' } do
      local began, ticks = m.now, m:query('m.get', 'tick')
      deploy(m, module(way == 'ends' and 2 or 3, '{ tick = { every = "5s" } }', ([[
        m.migrate = { [m.version] = function(ctx)
          if ctx.db.rows:add('step', 1) %% 2 == 1 then return 'more' end
          if %s then error('no') end
        end }]]):format(tostring(way == 'fails'))))
      m.now = m.now + 2500
      m:due()
      m:entry(9, machine.pack 'm')
      assert.equal(ticks, m:query('m.get', 'tick'))
      m:due()
      assert.equal(ticks + (way == 'fails' and 1 or 0), m:query('m.get', 'tick'))
      assert.same(way == 'fails' and { began + 3000, began + 4000 } or { began + 7500 }, advance(m, way == 'fails' and 1500 or 5000))
    end
  end)

  it('that makes no sense is refused, with the reason', function()
    for schedule, why in pairs { ['{ tick = { every = "99ms" } }'] = 'schedule.tick: every must be a time of 100 ms to 366 days',
      ["{ tick = { every = '1y' } }"] = 'schedule.tick: every must be', ['{ tick = 1000 }'] = "it must be a table like { every = '1m' }",
      ['{ tick = { every = "1s", at = 5 } }'] = "schedule.tick: there is no field 'at'; there are every missed",
      ['{ tock = { every = "1s" } }'] = 'schedule.tock: there is no such function in timers', ['5'] = 'schedule must be a table' } do
      local bundle, said = machine.bundle('m', module(1, schedule))
      assert.is_nil(bundle)
      assert.truthy(said:find(why, 1, true), said)
    end
  end)

  it('is no field of a module for an entry by the rules of version 0.1.0', function()
    local m = machine.new { runtime = 1, other = 'return { name = "other", version = 1, commands = { a = function() end } }' }
    local ok, err = m:entry(8, machine.pack { kind = 'machine', mount = 'm', expect = '' } .. assert(machine.bundle('m',
      module(1, '{ tick = { every = "1s" } }'))))
    assert.is_false(ok)
    assert.equal("module.lua: there is no field 'schedule'; there are name version state init commands queries apply query timers "
      .. 'on_expire on_session_end migrate upgrade_row workload invariant', err.message)
  end)
end)

local MINUTE = 60000

-- A module with one timer that repeats, as its table in `timers` says, and tells when it was due.
local function repeats(version, how, more)
  return ([[
local m = { name = 'm', version = %d, state = { rows = 'map' }, commands = {}, queries = {}, timers = {} }
local function tell(ctx, due) ctx.emit('tick', 'due', due or 'none') end
m.timers.tick = { run = tell, %s }
function m.timers.other(ctx) ctx.emit('tick', 'due', 'other') end
function m.commands.arm(ctx, ms, ...) return ctx.after(ms, ...) end
function m.commands.tick(ctx, due) m.timers.tick(ctx, due) end
%s
return m]]):format(version, how, more or '')
end

-- Applies an entry for all that is due, and returns the data of its events.
local function due(m)
  local told = {}
  assert.is_true((m:due()))
  for _, event in ipairs(m.events) do told[#told + 1] = event[5] end
  return told
end

describe('a timer that says when it is due', function()
  it('runs then, and gets the time that it was due', function()
    local m = machine.new { m = repeats(1, "every = '1m'") }
    local began = m.now
    assert.same({ began + MINUTE, began + 2 * MINUTE }, advance(m, 2 * MINUTE))
    m.now = m.now + MINUTE + 70
    assert.same({ began + 3 * MINUTE }, due(m))
  end)

  it('does what the manual shows', function()
    local page = assert(io.open 'lua/help/services.md'):read '*a'
    local m = machine.new { m = "return { name = 'm', version = 1, state = { drafts = 'map' }, commands = { put = function(ctx) "
      .. "ctx.db.drafts:put(1, 1) end }, queries = { count = function(ctx) return ctx.db.drafts:len() end },\n"
      .. assert(page:match '```lua\n(timers = %b{})') .. '}' }
    m:call 'm.put'
    local days, ends = {}, m.now + 7 * 86400000 -- from Tuesday, November 14 of 2023 on
    while m.now < ends do
      m.now = tonumber(m:status().next_due_ms)
      assert.is_true((m:due()))
      for _, event in ipairs(m.events) do days[#days + 1] = event[4] end
    end
    assert.same({ '2023-11-15', '2023-11-16', '2023-11-17', '2023-11-20', '2023-11-21' }, days)
    assert.equal(0, m:query 'm.count')
  end)

  it('runs by a cron text, in UTC, and goes on when it fails', function()
    local m = machine.new { m = repeats(1, "every = '30 6 * * mon-fri'",
      "m.timers.bad = { every = '0 * * * *', run = function() error 'no' end }") }
    local days = {} -- it is Tuesday, November 14 of 2023, 22:13
    for i, ms in ipairs(advance(m, 7 * 86400000)) do days[i] = os.date('!%a %d %H:%M', ms / 1000) end
    assert.same({ 'Wed 15 06:30', 'Thu 16 06:30', 'Fri 17 06:30', 'Mon 20 06:30', 'Tue 21 06:30' }, days)
    assert.equal(7 * 24, tonumber(m:status().timers_failed))
  end)

  it('makes up for missed runs with one, which gets the last time', function()
    local m = machine.new { m = repeats(1, "every = '1m'"), n = repeats(1, "every = '0 * * * *', missed = 'once'") }
    local began, hour = m.now, math.floor(m.now / 3600000) * 3600000
    m.now = m.now + 100 * 3600000 + 90
    assert.same({ hour + 100 * 3600000, began + 100 * 3600000 }, (function(told) table.sort(told) return told end)(due(m)))
    assert.same({}, due(m))
  end)

  it('leaves out what is late by more than a minute, if it says skip', function()
    local m = machine.new { m = repeats(1, "every = '0 * * * *', missed = 'skip'") }
    local hour = math.floor(m.now / 3600000) * 3600000
    m.now = hour + 5 * 3600000 + MINUTE + 1
    assert.same({}, due(m))
    m.now = hour + 6 * 3600000 + MINUTE
    assert.same({ hour + 6 * 3600000 }, due(m))
    m.now = hour + 6 * 3600000 + 2 * MINUTE
    assert.same({}, due(m))
  end)

  it('makes up for each missed run, if it says all: in order, a bounded number in an entry', function()
    local m = machine.new { m = repeats(1, "every = '* * * * *', missed = 'all'") }
    local first, got = math.floor(m.now / MINUTE) * MINUTE + MINUTE, {}
    m:call('m.arm', 150 * MINUTE, 'other')
    m.now = first + 299 * MINUTE
    for entry = 1, 3 do
      local told = due(m)
      assert.equal(({ 128, 128, 45 })[entry], #told)
      for _, one in ipairs(told) do got[#got + 1] = one end
    end
    assert.same({}, due(m))
    for i = 1, 301 do
      assert.equal(i < 151 and first + (i - 1) * MINUTE or i == 151 and 'other' or first + (i - 2) * MINUTE, got[i])
    end
  end)

  it('makes up for each run of the last year alone, also after decades', function()
    local m = machine.new { m = repeats(1, "every = '0 0 1 * *', missed = 'all'") }
    m.now = m.now + 30 * 365.25 * 86400000 -- 2053-11-14
    local days = due(m)
    for i, ms in ipairs(days) do days[i] = os.date('!%F', ms / 1000) end
    assert.same({ '2023-12-01', '2052-12-01', '2053-01-01' }, { unpack(days, 1, 3) })
    assert.equal(13, #days)
  end)

  it('can be armed by commands, too, also with arguments of their own, and be called', function()
    local m = machine.new { m = repeats(1, "every = '1m'") }
    local began = m.now
    m:call('m.arm', 10, 'tick')
    m:call('m.arm', 20, 'tick', 'mine')
    assert.same({ began + 10, 'mine', began + MINUTE }, advance(m, MINUTE))
    m:call('m.tick', 'called')
    assert.equal('called', m.events[1][5])
  end)

  it('keeps its time over deploys that leave it, also where another table says the same, and over snapshots', function()
    local m = machine.new { m = module(1, "{ tick = { every = '1m' } }") }
    local began = m.now
    advance(m, 1000)
    deploy(m, repeats(2, "every = '60s'"))
    advance(m, 1000)
    deploy(m, repeats(3, "every = '1m', missed = 'all'"))
    m.now = began + 3 * MINUTE
    snapshot.with_disk(function(disk)
      assert.equal('OK', (snapshot.take(m, disk, 'a')))
      local built = assert(snapshot.build(disk, 'a'))
      built.now = m.now
      for _, one in ipairs { m, built } do assert.same({ began + MINUTE, began + 2 * MINUTE, began + 3 * MINUTE }, due(one)) end
      assert.equal(m:digest(), built:digest())
    end)
    deploy(m, repeats(4, "every = '*/20 * * * *', missed = 'skip'"))
    snapshot.with_disk(function(disk)
      assert.equal('OK', (snapshot.take(m, disk, 'a')))
      local built = assert(snapshot.build(disk, 'a'))
      built.now = m.now
      assert.same(advance(m, 3600000), advance(built, 3600000))
      assert.equal(m:digest(), built:digest())
    end)
  end)

  it('that makes no sense is refused, with the reason', function()
    local many = {}
    for i = 1, 64 do many[i] = ('m.timers.t%d = { every = "1s", run = tell }'):format(i) end
    local scheduled = table.concat(many, ' ')
    for text, why in pairs { ["every = '* 25 * * *'"] = "timers.tick: every: the hour is '25', and must be of 0 to 23",
      ["every = '0 0 30 2 *'"] = 'timers.tick: every: it is never due',
      ['at = 5, every = "1s"'] = "timers.tick: there is no field 'at'; there are every run missed",
      ["evry = '1m'"] = "there is no field 'evry'; did you mean every?",
      ['missed = "all"'] = 'timers.tick: every must be a time of 100 ms to 366 days',
      ["every = '1m', missed = 'none'"] = "timers.tick: missed must be 'once', 'skip' or 'all'",
      ["every = '30s', missed = 'all'"] = "timers.tick: missed = 'all' needs an every of at least one minute",
      ["every = '1s' } m.schedule = { tick = { every = '1s' }"] =
        'schedule.tick: its table in timers says when it is due; take it out of schedule',
      ['every = "1s" } m.timers.tock = { '] = 'timers.tock: it has no function run',
      ['every = "1s" } ' .. scheduled .. ' m.timers.more = { every = "1s", run = tell'] = 'more than 64 timers are on a schedule' } do
      local bundle, said = machine.bundle('m', repeats(1, text))
      assert.is_nil(bundle, text)
      assert.truthy(said:find(why, 1, true), said)
    end
  end)

  it('is no timer for an entry by the rules of version 0.1.0', function()
    local m = machine.new { runtime = 1, other = 'return { name = "other", version = 1, commands = { a = function() end } }' }
    local ok, err = m:entry(8, machine.pack { kind = 'machine', mount = 'm', expect = '' } .. assert(machine.bundle('m',
      repeats(1, 'every = "1s"'))))
    assert.is_false(ok)
    assert.equal('module.lua: timers.tick: it must be a function', err.message)
  end)
end)
