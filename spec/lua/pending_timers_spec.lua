-- An operator lists, runs and cancels pending timers (machine/apply/pending_timers.h).
local machine = require 'spec.support.machine'
local snapshot = require 'spec.support.snapshot'

local HOUR = 3600000
local SCHEDULES = [[
m.timers.tick = { every = '1h', run = function(ctx, due) record(ctx, due) end }
m.timers.tock = record
m.schedule = { tock = { every = '2h' } }]]

local function module(more)
  return [[
local m = { name = 'm', version = 1, state = { ran = 'map' }, commands = {}, queries = {} }
local function record(ctx, ...) ctx.db.ran:put(ctx.db.ran:len() + 1, { ctx.now, ... }) end
m.timers = { remind = record }
function m.commands.arm(ctx, ms, ...) return ctx.after(ms, 'remind', ...) end
function m.commands.arm_many(ctx, count) for i = 1, count do ctx.after(1000, 'remind', i) end end
function m.commands.cancel(ctx, id) return ctx.cancel(id) end
function m.queries.ran(ctx) local all = {} for _, row in ctx.db.ran:pairs() do all[#all + 1] = row end return all end
]] .. (more or '') .. '\nreturn m'
end

local function advance(m, ms)
  m.now = m.now + ms
  while tonumber(m:status().next_due_ms) <= m.now do assert.is_true((m:due())) end
end

local function list(m, page) return assert(m:query('tidelock.pending_timers', 'm', page)) end

-- Returns true, or the code of the refusal.
local function change(m, verb, id)
  local ok, value = m:entry(machine.C.ENTRY_PENDING_TIMER, machine.pack { 'm', verb, id })
  return ok or value.code
end

local function deploy(m, more)
  local facts = machine.pack { kind = 'machine', mount = 'm', expect = m:code_hash 'm' }
  return m:entry(machine.C.ENTRY_DEPLOY, facts .. machine.bundle('m', module('m.version = 2 ' .. more)))
end

describe('a pending timer', function()
  it('is listed by its due time, and runs once without moving the clock', function()
    local m = machine.new { m = module() }
    local late = m:call('m.arm', HOUR, 'ann')
    local early = m:call('m.arm', 1000, ('x'):rep(2000))
    assert.same({ rows = {
      { id = early, name = 'remind', due = m.now + 1000, args = '(2004 bytes)', schedule = false },
      { id = late, name = 'remind', due = m.now + HOUR, args = { 'ann' }, schedule = false },
    } }, list(m))
    for _ = 1, 2 do assert.is_true(change(m, 'run', late)) end
    advance(m, 0)
    local runs = { { m.now, 'ann' } }
    assert.equal('NOT_FOUND', change(m, 'run', late))
    assert.is_true(change(m, 'cancel', early))
    advance(m, HOUR)
    assert.same(runs, m:query 'm.ran')
  end)

  it('keeps its id for ctx.cancel', function()
    local m = machine.new { m = module() }
    local id = m:call('m.arm', HOUR)
    assert.is_true(change(m, 'run', id))
    assert.is_true((m:call('m.cancel', id)))
    advance(m, HOUR)
    assert.same({}, m:query 'm.ran')
  end)

  it('is out of reach if it belongs to a flow or to another service', function()
    local m = machine.new { other = module(SCHEDULES), m = module [[
      m.flows = { nap = function(flow) flow.sleep(1000) end }
      function m.commands.start(ctx) ctx.start('nap', 'a') return true end]] }
    assert(m:call 'm.start')
    advance(m, 0)
    assert.equal(m.now + 1000, tonumber(m:status().next_due_ms))
    for id = 0, m:call('other.arm', HOUR) do
      assert.equal('NOT_FOUND', change(m, 'run', id))
      assert.equal('NOT_FOUND', change(m, 'cancel', id))
    end
    assert.same({ rows = {} }, list(m))
  end)

  it('is found in bounded pages behind 100,000 timers of another service with the same due time', function()
    local m = machine.new { m = module(), other = module() }
    assert(m:entry(machine.C.ENTRY_LIMIT, machine.pack { 'timers', 200000 }))
    for _ = 1, 100 do m:call('other.arm_many', 1000) end
    m:call('m.arm_many', 250)
    local page, pages, seen = {}, 0, 0
    repeat
      page = list(m, page.next)
      pages = pages + 1
      for _, row in ipairs(page.rows) do
        seen = seen + 1
        assert.same({ seen }, row.args)
        assert.is_true(change(m, 'cancel', row.id))
      end
    until not page.next
    assert.equal(250, seen)
    assert.equal(100000 / 2000 + 3, pages)
  end)

  it('blocks a deploy, whose refusal names the command from runtime 7 on', function()
    for runtime, ending in pairs { [6] = 'have fired$', [7] = 'tidelock tasks m %-%-pending$' } do
      local m = machine.new { runtime = runtime, m = module() }
      m:call('m.arm', HOUR)
      assert.matches(ending, select(2, deploy(m, 'm.timers = nil')).message)
    end
  end)

  it('cannot be changed while its service migrates', function()
    local m = machine.new { m = module() }
    local id = m:call('m.arm', HOUR)
    assert(deploy(m, "m.migrate = { [m.version] = function(ctx) record(ctx) return 'more' end }"))
    assert.equal('BUSY', change(m, 'cancel', id))
  end)

  it('refuses malformed requests', function()
    local m = machine.new { m = module() }
    for _, page in ipairs { 1, 'a', {}, { 2, 0, 0 }, { true, -1, 0 }, { true, 0, 0, 0 } } do
      assert.equal('BAD_ARGS', select(2, m:query('tidelock.pending_timers', 'm', page)).code)
    end
    assert.equal('NOT_FOUND', select(2, m:query('tidelock.pending_timers', 'absent')).code)
    assert.equal('BAD_ARGS', change(m, 'retry', 1))
  end)
end)

describe('a schedule', function()
  it('gets one more run with its usual arguments, keeps its next run, and cannot be cancelled', function()
    local m = machine.new { m = module(SCHEDULES) }
    m:call('m.arm', 1000)
    local before = list(m)
    local tick, tock = before.rows[1], before.rows[2]
    assert.same({ id = tick.id, name = 'tick', due = m.now + HOUR, args = {}, schedule = true }, tick)
    assert.equal('CONFLICT', change(m, 'cancel', tick.id))
    for _, row in ipairs { tick, tock, tock } do assert.is_true(change(m, 'run', row.id)) end
    snapshot.with_disk(function(disk)
      assert.equal('OK', (snapshot.take(m, disk, 'file')))
      assert(snapshot.build(disk, 'file'))
    end)
    advance(m, 0)
    assert.same({ { m.now, m.now }, { m.now }, { m.now } }, m:query 'm.ran')
    assert.same(before, list(m))
  end)

  it('keeps an extra run as a failed timer if a deploy has removed its function', function()
    local m = machine.new { m = module(SCHEDULES) }
    for _, row in ipairs(list(m).rows) do assert.is_true(change(m, 'run', row.id)) end
    assert(deploy(m, ''))
    advance(m, 0)
    local names = {}
    for _, row in ipairs(m:query('tidelock.failed_timers', 'm').rows) do names[row.name] = true end
    assert.same({ tick = true, tock = true }, names)
  end)

  it('keeps failed extra runs as one failed timer', function()
    local m = machine.new { m = module "m.timers.tick = { every = '1h', run = function() error 'a bug' end }" }
    for _ = 1, 2 do assert.is_true(change(m, 'run', list(m).rows[1].id)) end
    advance(m, HOUR)
    local failed = m:query('tidelock.failed_timers', 'm').rows
    assert.equal(1, #failed)
    assert.equal(3, failed[1].failures)
  end)
end)
