-- Failed timers and hooks are kept until a retry succeeds or they are cancelled (machine/apply/failed_timers.h).
local machine = require 'spec.support.machine'
local snapshot = require 'spec.support.snapshot'

local ENTRY_DEPLOY, ENTRY_RUNTIME, ENTRY_FAILED_TIMER = 8, 14, 18

local function module(version, more)
  return ([[
local m = { name = 'm', version = %d, state = { rows = 'map', ran = 'map', leases = 'map' }, commands = {}, queries = {}, timers = {} }
local function run(ctx, name, ...)
  ctx.db.ran:put(ctx.db.ran:len() + 1, { name, ... })
  if not ctx.db.rows:get('repaired') then error('a bug') end
end
function m.timers.close(ctx, ...) run(ctx, 'close', ...) end
function m.on_expire(ctx, ...) run(ctx, 'on_expire', ...) end
function m.on_session_end(ctx, ...) run(ctx, 'on_session_end', ...) end
function m.commands.arm(ctx, ...) return ctx.after(10, 'close', ...) end
function m.commands.arm_many(ctx, count) for i = 1, count do ctx.after(10, 'close', i) end end
function m.commands.lease(ctx) ctx.db.leases:put('ann', { n = 1 }, { ttl = 20 }) end
function m.commands.put(ctx, key, value) ctx.db.rows:put(key, value) end
function m.commands.cancel(ctx, id) return ctx.cancel(id) end
function m.queries.ran(ctx) local all = {} for _, row in ctx.db.ran:pairs() do all[#all + 1] = row end return all end
%s
return m]]):format(version, more or '')
end

local function advance(m, ms)
  m.now = m.now + ms
  while tonumber(m:status().next_due_ms) <= m.now do assert.is_true((m:due())) end
end

local function deploy(m, text)
  local ok, value = m:entry(ENTRY_DEPLOY, machine.pack { kind = 'machine', mount = 'm', expect = m:code_hash 'm' } .. machine.bundle('m', text))
  assert.is_true(ok, not ok and value.message)
end

local function list(m) return assert(m:query('tidelock.failed_timers', 'm')) end
local function change(m, verb, id) return m:entry(ENTRY_FAILED_TIMER, machine.pack { 'm', verb, id }) end
local function repair(m) m:call('m.put', 'repaired', true) end

local function retry_all(m)
  for _, row in ipairs(list(m).rows) do assert.is_true((change(m, 'retry', row.id))) end
  advance(m, 0)
end

local function restored(m)
  local built, why
  snapshot.with_disk(function(disk)
    assert.equal('OK', (snapshot.take(m, disk, 'file')))
    built, why = snapshot.build(disk, 'file')
  end)
  return assert(built, why)
end

-- Makes one of each kind due. Returns the machine, and the calls that they make.
local function one_of_each()
  local m = machine.new { m = module(1, "m.timers.tick = { every = '1h', run = function(ctx, due) run(ctx, 'tick', due) end }") }
  local due = m.now + 3600000
  m:call('m.arm', 7, { a = 'b' })
  m:call 'm.lease'
  local session = assert(m:session('open', 60000))
  m.now = due
  return m, { { 'close', 7, { a = 'b' } }, { 'on_expire', 'leases', 'ann', { n = 1 } }, { 'on_session_end', session }, { 'tick', due } }
end

local function by_name(calls)
  table.sort(calls, function(a, b) return a[1] < b[1] end)
  return calls
end

local function kept_calls(m, code)
  local calls = {}
  for i, row in ipairs(list(m).rows) do
    calls[i] = { row.name, unpack(row.args) }
    assert.equal(code, row.error.code)
  end
  return by_name(calls)
end

describe('a failed timer or hook', function()
  it('is kept with its arguments, also in a snapshot, and runs once however often it is retried', function()
    local m, calls = one_of_each()
    advance(m, 0)
    assert.same(calls, kept_calls(m, 'SCRIPT_ERROR'))
    repair(m)
    local rows = list(m).rows
    for _, row in ipairs(rows) do change(m, 'retry', row.id) end
    m = restored(m)
    m.now = m.now + 1
    retry_all(m)
    assert.same(calls, by_name(m:query 'm.ran'))
    assert.same({ { rows = {}, lost = 0 }, {} }, { list(m), m:info().failures })
    assert.equal('NOT_FOUND', select(2, change(m, 'retry', rows[1].id)).code)
  end)

  it('stays under its id if a retry fails', function()
    local m, calls = one_of_each()
    advance(m, 0)
    local before = list(m).rows
    retry_all(m)
    assert.same(calls, kept_calls(m, 'SCRIPT_ERROR'))
    for i, row in ipairs(list(m).rows) do assert.same({ before[i].id, 2 }, { row.id, row.failures }) end
  end)

  it('is kept if its entry is skipped, and then no deploy retries it', function()
    local m, calls = one_of_each()
    repair(m)
    m.own:note_skip(m.index + 1, 0)
    advance(m, 0)
    assert.same(calls, kept_calls(m, 'SKIPPED'))
    deploy(m, module(2, "m.retry_on_deploy = true function m.timers.tick(ctx) run(ctx, 'tick') end"))
    advance(m, 0)
    assert.same({}, m:query 'm.ran')
    retry_all(m)
    assert.equal(4, #m:query 'm.ran')
  end)

  it('stays in the status after a later success and a deploy, until an operator cancels it', function()
    local m = machine.new { m = module(1) }
    local id = m:call('m.arm', 1)
    advance(m, 10)
    repair(m)
    m:call('m.arm', 2)
    advance(m, 10)
    deploy(m, module(2))
    advance(m, 10)
    local failure = m:info().failures[1]
    assert.same({ 'the timer m.close', 1, 0, 'm' }, { failure.what, failure.kept, failure.lost, failure.mount })
    assert.is_true((change(m, 'cancel', id)))
    assert.same({ {}, { { 'close', 2 } } }, { m:info().failures, m:query 'm.ran' })
  end)

  it('is discarded by ctx.cancel, even after a retry is ordered; a hook or a schedule is not', function()
    local m = one_of_each()
    advance(m, 0)
    repair(m)
    for _, row in ipairs(list(m).rows) do
      change(m, 'retry', row.id)
      local before = m:status().info_version
      assert.equal(row.name == 'close', m:call('m.cancel', row.id))
      assert.equal(row.name == 'close', m:status().info_version ~= before)
    end
    advance(m, 0)
    assert.same({ 3, 'on_expire' }, { #m:query 'm.ran', by_name(m:query 'm.ran')[1][1] })
  end)

  for name, migrate in pairs { deploy = '', ['short migration'] = 'm.migrate = { [m.version] = function() end }',
    ['long migration'] = "m.migrate = { [m.version] = function(ctx) if ctx.db.rows:add('steps', 1) < 2 then return 'more' end end }" } do
    it('is retried once after a ' .. name .. ' with retry_on_deploy', function()
      local m = machine.new { m = module(1) }
      m:call('m.arm', 1)
      advance(m, 10)
      deploy(m, module(2, 'm.retry_on_deploy = true ' .. migrate))
      while m:info().migration do m:entry(9, machine.pack 'm') end
      advance(m, 0)
      assert.equal(2, list(m).rows[1].failures)
    end)
  end

  it('comes back if a migration cancels it and is then undone', function()
    local m = machine.new { m = module(1) }
    local id = m:call('m.arm', 1)
    advance(m, 10)
    local before = list(m)
    deploy(m, module(2, ("m.migrate = { [m.version] = function(ctx) assert(ctx.cancel(%d)) return 'more' end }"):format(id)))
    assert.same({}, list(m).rows)
    m = restored(m)
    assert.is_true((m:entry(ENTRY_DEPLOY, machine.pack { kind = 'machine', mount = 'm', expect = m:code_hash 'm', abort = true })))
    assert.same(before, list(m))
  end)

  it('needs a boolean as retry_on_deploy', function()
    assert.matches('retry_on_deploy must be true or false', machine.refusal(module(1, "m.retry_on_deploy = 'no'")))
  end)

  it('is kept once for a schedule, also if a deploy changes its times', function()
    local tick = "m.timers.tick = { every = '%dms', run = function(ctx) run(ctx) end }"
    local m = machine.new { m = module(1, tick:format(100)) }
    for _ = 1, 3 do advance(m, 100) end
    deploy(m, module(2, tick:format(200)))
    advance(m, 200)
    local rows = list(m).rows
    assert.same({ 1, 4, { m.now } }, { #rows, rows[1].failures, rows[1].args })
  end)

  it('is kept beyond 1,000, and listed in pages', function()
    local m = machine.new { m = module(1) }
    m:call('m.arm_many', 1003)
    advance(m, 10)
    local first = list(m)
    local rest = m:query('tidelock.failed_timers', 'm', first.next)
    assert.same({ 1003, 0, 1000 }, { first.kept, first.lost, #first.rows })
    assert.same({ 3, { 1001 } }, { #rest.rows, rest.rows[1].args, rest.next })
  end)

  it("is counted as lost beyond a sixteenth of state_bytes, which is each service's own", function()
    local m = machine.new { runtime = 9, m = module(1), mm = module(1) }
    local function fail(mount, count)
      for _ = 1, count do m:call(mount .. '.arm', ('x'):rep(10000)) end
      advance(m, 10)
      local listed = m:query('tidelock.failed_timers', mount)
      return { #listed.rows, listed.lost }
    end
    fail('m', 3)
    assert.is_nil(m:info().failures[1].bytes)
    m:entry(ENTRY_RUNTIME, machine.pack(10) .. machine.pack(2 ^ 21))
    assert.same({ 12, 2 }, fail('m', 11))
    assert.same({ 1, 0 }, fail('mm', 1))
    local now = m.now
    m = restored(m)
    m.now = now
    local rows, failure = list(m).rows, m:info().failures[1]
    assert.same({ 12, 2 ^ 17 }, { math.floor(failure.bytes / 10000), failure.bytes_max })
    change(m, 'cancel', rows[1].id)
    m:call('m.cancel', rows[2].id)
    change(m, 'retry', rows[3].id)
    assert.same({ 12, 3 }, fail('m', 3))
    repair(m)
    retry_all(m)
    change(m, 'cancel', 0)
    m:call('m.put', 'repaired', false)
    assert.same({ 12, 1 }, fail('m', 13))
  end)

  it("is kept for each run of a schedule with missed = 'all', from runtime 10 on", function()
    for runtime, count in pairs { [9] = 1, [10] = 3 } do
      local m = machine.new { runtime = runtime,
        m = module(1, "m.timers.tick = { every = '1h', missed = 'all', run = function(ctx, due) run(ctx, 'tick', due) end }") }
      advance(m, 3 * 3600000)
      retry_all(m)
      assert.equal(count, #list(m).rows)
      repair(m)
      retry_all(m)
      local ran = m:query 'm.ran'
      assert.same({ count, (count - 1) * 3600000 }, { #ran, ran[count][2] - ran[1][2] })
    end
  end)

  it('is counted as lost beyond 1,000 under runtime 9, until the count is reset', function()
    local m = machine.new { runtime = 9, m = module(1) }
    m:call('m.arm_many', 1003)
    advance(m, 10)
    assert.same({ 1000, 3 }, { #list(m).rows, list(m).lost })
    repair(m)
    retry_all(m)
    m = restored(m)
    local failure = m:info().failures[1]
    assert.same({ 1000, 0, 3 }, { #m:query 'm.ran', failure.kept, failure.lost })
    assert.is_false((change(m, 'retry', 0)))
    assert.is_true((change(m, 'cancel', 0)))
    assert.same({}, m:info().failures)
  end)

  it('is counted as lost if the state has no room for it', function()
    local m = machine.new { m = module(1) }
    for i = 1, 40 do m:call('m.put', i, ('x'):rep(60000)) end
    m:call('m.arm', 1)
    m:entry(ENTRY_RUNTIME, machine.pack(5) .. machine.pack(2 ^ 20))
    advance(m, 10)
    assert.same({ rows = {}, lost = 1 }, list(m))
  end)

  it('shows long arguments only on request', function()
    local m = machine.new { m = module(1) }
    local id = m:call('m.arm', ('x'):rep(1000))
    advance(m, 10)
    assert.equal('(1004 bytes)', list(m).rows[1].args)
    assert.same({ ('x'):rep(1000) }, m:query('tidelock.failed_timers', 'm', id).args)
  end)

  it('ends with an undeploy of its service, and of no other', function()
    local m = machine.new { m = module(1), mm = module(1) }
    m:call('mm.arm', 1)
    local id = m:call('m.arm', 1)
    advance(m, 10)
    change(m, 'retry', id)
    assert.is_true((m:entry(ENTRY_DEPLOY, machine.pack { kind = 'machine', mount = 'm', expect = m:code_hash 'm', undeploy = true })))
    assert.equal('NOT_FOUND', select(2, m:query('tidelock.failed_timers', 'm')).code)
    assert.same({ 1, 1, 0 }, { #m:info().failures, m:info().failures[1].kept, tonumber(m:status().timers) })
  end)
end)
