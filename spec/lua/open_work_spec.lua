-- What runtime 4 adds to tasks and flows: their reserve in the state, late results, derived keys, stated costs, and flows that last.
local core = require 'spec.support.core'
local machine = require 'spec.support.machine'
local seeds = require 'spec.support.seeds'
local snapshot = require 'spec.support.snapshot'
local C = core.load 'machine/work_counts.h'

local SECOND, DAY, LIMIT = 1000, 86400000, 1000000

-- A service whose flow `f` has this body. `more` is further source.
local function module(body, more, version)
  return ([[
local m = { name = 'm', version = %d, state = { rows = 'map', ints = { row = 'n:int' } }, commands = {}, queries = {}, flows = {} }
local function count(ctx) return ctx.db.rows:add('count', 1) end
m.tasks = { job = {}, once = { tries = 1 }, paid = { tries = 1000, done = function(ctx, input, result, err, key)
  if input == 'chain' then return ctx.task('job') end
  ctx.db.rows:add(err and err.code or 'ok', 1)
  if input == 'keep' then ctx.db.rows:put(key, result) end
end } }
function m.flows.f(flow, input) %s end
function m.commands.start(ctx, id, input, options) ctx.start('f', id, input, options) end
function m.commands.order(ctx, name, input, count) for _ = 1, count or 1 do ctx.task(name, input) end end
function m.commands.signal(ctx, ...) return ctx.signal(...) end
function m.commands.put(ctx, key, bytes) if bytes then ctx.db.rows:put(key, ('x'):rep(bytes)) else ctx.db.rows:del(key) end end
function m.queries.flow(ctx, id) return ctx.flow(id) end
function m.queries.row(ctx, key) return ctx.db.rows:get(key) end
%s
return m]]):format(version or 1, body or '', more or '')
end

local function settle(m, ms)
  m.now = m.now + (ms or 0)
  while m:status().next_due_ms <= m.now do assert(m:due()) end
end

local function call(m, name, ...)
  local result, err = m:call('m.' .. name, ...)
  assert(not err, err and err.message)
  settle(m)
  return result
end

local function ask(m, name, ...)
  local result, err = m:query('m.' .. name, ...)
  assert(not err, err and err.message)
  return result
end

local function new(body, more, runtime) return machine.new { m = module(body, more), runtime = runtime } end

local function started(body, input, more)
  local m = new(body, more)
  call(m, 'start', 'a', input)
  return m
end

local function code(_, err) return err and err.code end
local function flow(m, id) return ask(m, 'flow', id or 'a') end
local function set_runtime(m, state_bytes) assert(m:entry(14, machine.pack(4) .. machine.pack(state_bytes))) end
local function take(m, name, most) return call(m, name .. '.take', 'lease' .. m.index, most or 1000).tasks end
local function item(task, result, err) return { id = task.id, key = task.key, attempt = task.attempt, result = result, error = err } end
local function report(m, name, task, result, err) return call(m, name .. '.report', { item(task, result, err) })[1] end

local function deploy(m, text)
  local ok, value = m:entry(8, machine.pack { kind = 'machine', mount = 'm', expect = m:code_hash 'm' } .. assert(machine.bundle('m', text)))
  assert(ok, value.message)
  settle(m)
end

local function restored(m)
  local copy
  snapshot.with_disk(function(disk)
    assert.equal('OK', snapshot.take(m, disk, 'a'))
    copy = assert(snapshot.build(disk, 'a'))
  end)
  copy.now = m.now + 5
  C.machine_hold_work(copy.m)
  assert.is_true(call(copy, 'tasks.release'))
  return copy
end

describe('open work in a limited state', function()
  local BANK_DOWN = { code = 'HTTP_503', message = ('x'):rep(1000), data = ('y'):rep(3000), definite = true }

  local function fill(m, name, first, ...)
    for count = 0, math.huge do
      local _, err = m:call('m.' .. name, first or 'k' .. count, ...)
      if err then return count, err end
      settle(m)
    end
  end

  -- Reports this outcome for each ready task, and returns their number.
  local function work(m, name, result, err)
    local count = 0
    repeat
      local tasks = take(m, name, 20)
      for _, task in ipairs(tasks) do
        m:call('m.' .. name .. '.report', { item(task, result, err) })
        settle(m)
        assert.is_true(m:status().footprint <= LIMIT)
      end
      count = count + #tasks
    until not tasks[1]
    return count
  end

  it('is refused early, so that every task can fail and then end', function()
    local m = new()
    set_runtime(m, LIMIT)
    local count, err = fill(m, 'order', 'paid', 1)
    assert.matches('^module.lua:10: the state is full.*open tasks and flows need %d+ more', err.message)
    assert.is_true(count > 500)
    assert.is_true(fill(m, 'put', nil, 1000) > 150, 'other writes go on')
    assert.equal(count, work(m, 'paid', nil, BANK_DOWN))
    local kept = ask(m, 'tasks.list', { limit = 1 }).rows[1].error
    assert.same({ code = 'HTTP_503', message = ('x'):rep(60), definite = true }, kept)
    settle(m, SECOND)
    work(m, 'paid', ('r'):rep(2000))
    assert.equal(count, ask(m, 'row', 'ok'))
  end)

  it('lets every flow of a full backlog end', function()
    local m = new "flow.step('a', count) flow.task('job', input) flow.step('b', count) return flow.task('once')"
    set_runtime(m, LIMIT)
    local count = fill(m, 'start', nil, 'an order')
    work(m, 'job', nil, BANK_DOWN)
    settle(m, SECOND)
    work(m, 'job', 'a receipt')
    work(m, 'once', 'shipped')
    assert.same({ ok = count, error = 0, cancelled = 0 }, ask(m, 'tasks.counts').endings.total.f)
  end)

  it('lets flows that were admitted asleep all order a task at once', function()
    local m = new "flow.sleep('1h') flow.step('a', count) flow.task('job', input) flow.step('b', count)"
    set_runtime(m, LIMIT)
    local count = fill(m, 'start', nil, 'an order')
    settle(m, 3600 * SECOND)
    assert.equal(count, work(m, 'job', nil, BANK_DOWN))
    settle(m, SECOND)
    work(m, 'job', ('r'):rep(1000))
    assert.equal(count, ask(m, 'tasks.counts').endings.total.f.ok)
  end)

  it('leaves room for the steps of flows that hold large results', function()
    local m = new "flow.task('job') flow.sleep('1s') flow.step('a', count) flow.step('b', count)"
    set_runtime(m, LIMIT)
    local count, receipt = fill(m, 'start', nil), ('r'):rep(3000)
    local tasks = take(m, 'job')
    while tasks[1] do
      local before = #tasks
      while tasks[1] and m:call('m.job.report', { item(tasks[#tasks], receipt) }) do
        tasks[#tasks] = nil
        settle(m)
      end
      assert(#tasks < before, 'no result fits')
      settle(m, SECOND)
    end
    assert.same({ count, 0 }, { ask(m, 'tasks.counts').endings.total.f.ok, tonumber(m:status().timers_failed) })
  end)

  it('runs again by itself when a full state has room', function()
    local m = new "flow.wait('go') flow.step('big', function(ctx) ctx.db.rows:put('big', ('x'):rep(50000)) end)"
    set_runtime(m, LIMIT)
    call(m, 'start', 'a')
    call(m, 'order', 'paid', 'keep')
    local rows = fill(m, 'put', nil, 1000)
    call(m, 'signal', 'a', 'go')
    settle(m, 60 * SECOND)
    assert.same({ 'failed', 'QUOTA', true }, { flow(m).state, flow(m).error.code, ask(m, 'tasks.counts').stalled })
    assert.equal('QUOTA', code(m:call('m.paid.report', { item(take(m, 'paid')[1], ('r'):rep(100000)) })))
    for i = 0, rows / 2 do call(m, 'put', 'k' .. i) end
    settle(m, 10 * SECOND)
    assert.same({ 'ended' }, { flow(m).state, ask(m, 'tasks.counts').stalled })
  end)

  it('runs again by itself if the state had room, but too little for it', function()
    local m = new "flow.wait('go') flow.step('big', function(ctx) ctx.db.rows:put('big', ('x'):rep(200000)) end)"
    set_runtime(m, LIMIT)
    call(m, 'start', 'a')
    for i = 1, 17 do call(m, 'put', 'k' .. i, 50000) end
    call(m, 'signal', 'a', 'go')
    assert.equal('failed', flow(m).state)
    assert.is_nil(assert(snapshot.query(m, 'm.tasks.counts')).room, 'a long query cannot know it')
    for i = 1, 5 do call(m, 'put', 'k' .. i) end
    settle(m, 10 * SECOND)
    assert.equal('ended', flow(m).state)
  end)

  it('reserves nothing while there is none', function()
    local m = new()
    set_runtime(m, LIMIT)
    fill(m, 'put', nil, 1000)
    assert.is_true(m:status().footprint > LIMIT - 2000)
  end)
end)

describe('a task', function()
  it('with an unknown outcome keeps its key, and then its late result, for a time', function()
    local m = started("local _, err, key = flow.task('once', 7) return { err.code, key }", nil, "m.tasks.once.keep = '1h'")
    local task = take(m, 'once')[1]
    settle(m, 11 * SECOND)
    assert.same({ 'LEASE_EXPIRED', task.key }, flow(m).result)
    assert.same({ {}, task.key }, { ask(m, 'tasks.list').rows, ask(m, 'tasks.list', { state = 'unknown' }).rows[1].key })
    assert.is_false(report(m, 'once', { id = task.id, key = 'another', attempt = 1 }, 'forged'))
    settle(m, 1800 * SECOND)
    local receipt = ('r'):rep(2000)
    assert.is_false(report(m, 'once', task, receipt))
    assert.is_false(report(m, 'once', task, 'again'))
    settle(m, 3599 * SECOND)
    local shown = ask(m, 'tasks.show', task.id)
    assert.same({ 'late', 7, receipt, 'a' }, { shown.state, shown.input, shown.result, shown.flow })
    assert.same({ 'late', { unknown = 0, late = 1 } }, { ask(m, 'tasks.list').rows[1].state, ask(m, 'tasks.counts').outcomes.once })
    settle(m, SECOND)
    assert.equal('NOT_FOUND', code(m:query('m.tasks.show', task.id)))
  end)

  it('keeps the result of an attempt that was running when it was cancelled, until that is dismissed', function()
    local m = new()
    call(m, 'order', 'paid')
    local task = take(m, 'paid')[1]
    call(m, 'tasks.cancel', task.id)
    report(m, 'paid', task, 'receipt')
    assert.same({ 1, 'receipt' }, { ask(m, 'row', 'CANCELLED'), ask(m, 'tasks.show', task.id).result })
    assert.is_true(call(m, 'tasks.cancel', task.id))
    assert.same({}, ask(m, 'tasks.list').rows)
  end)

  it('is retried after an error with too much data', function()
    local m = new()
    call(m, 'order', 'job')
    assert.is_true(report(m, 'job', take(m, 'job')[1], nil, { code = 'A', message = 'm', data = ('x'):rep(300000), definite = true }))
    local shown = ask(m, 'tasks.list').rows[1]
    assert.same({ 'delayed', true }, { shown.state, shown.error.definite })
    assert.matches('data was dropped.* m$', shown.error.message)
  end)

  it('that crashes its worker takes no other with it', function()
    for seed in seeds.each(seeds.range(30)) do
      local m, random, succeeded = new(), core.random(seed), 0
      local poison = random(10)
      for i = 1, 10 do call(m, 'order', 'job', i) end
      local cancelled = random(2) == 1 and random(10)
      for round = 1, 40 do
        local tasks, crashes = take(m, 'job'), false
        for _, task in ipairs(tasks) do crashes = crashes or task.input == poison end
        for _, task in ipairs(crashes and {} or tasks) do succeeded = succeeded + (report(m, 'job', task) and 1 or 0) end
        settle(m, 11 * SECOND)
        settle(m, 20 * SECOND)
        local row = round == 2 and cancelled and ask(m, 'tasks.list').rows[cancelled]
        if row then cancelled = call(m, 'tasks.cancel', row.id) and row.input ~= poison end
      end
      assert.equal(cancelled and 8 or 9, succeeded, 'seed ' .. seed)
    end
  end)

  it('stops waiting for its turn when a deploy gives it more tries', function()
    local m = new(nil, 'm.tasks.job = { tries = 2, backoff = 0 }')
    call(m, 'order', 'job', 1, 3)
    local ids = take(m, 'job')
    settle(m, 11 * SECOND)
    local first = take(m, 'job')
    assert.same({ 1, first[1].id }, { #first, ask(m, 'tasks.show', ids[2].id).waits_for })
    deploy(m, module(nil, nil, 2))
    call(m, 'tasks.retry', ids[2].id)
    assert.is_true(report(m, 'job', first[1]))
    assert.equal(2, #take(m, 'job'))
  end)

  it('shows since when the oldest one waits, also behind retries', function()
    for tried = 1, 9 do
      local m = new()
      call(m, 'order', 'job', 1, tried + 1)
      local since = m.now
      for _, task in ipairs(take(m, 'job', tried)) do report(m, 'job', task, nil, { code = 'DOWN' }) end
      assert.same({ job = { count = tried, code = 'DOWN' } }, ask(m, 'tasks.counts').retrying)
      settle(m, DAY)
      call(m, 'order', 'job', 1, 20)
      assert.same({ job = since }, ask(m, 'tasks.counts').ready_since)
    end
  end)

  it('shows since when the next one waits', function()
    local m = new()
    call(m, 'order', 'job')
    local since = m.now
    settle(m, DAY)
    call(m, 'order', 'job')
    assert.same({ job = since }, ask(m, 'tasks.counts').ready_since)
  end)
end)

describe('work that other work orders', function()
  local DECLINED = { code = 'DECLINED', definite = true, retry = false }

  it('has the same key after a restore, and no definite error', function()
    local old = started([[if input == 'child' then return flow.task('job', 'of the child') end
      if input == 'again' then return flow.task('job', 'restarted') end
      local mail = flow.wait('go')
      flow.step('more', function(ctx)
        if mail == 'mail' then ctx.task('once') end
        ctx.task('job', 'first') ctx.task('job', 'second') ctx.start('f', 'b', 'child')
      end)
      flow.restart('again')]])
    call(old, 'order', 'paid', 'chain')
    local keys = {}
    for i, m in ipairs { restored(old), old } do
      local distinct = {}
      keys[i] = {}
      call(m, 'signal', 'a', 'go', m == old and 'mail' or 'none')
      report(m, 'paid', take(m, 'paid')[1])
      for _, task in ipairs(take(m, 'job')) do
        assert.is_nil(distinct[task.key])
        keys[i][task.input or 'of done'], distinct[task.key] = task.key, true
        report(m, 'job', task, nil, DECLINED)
      end
      local errors = { flow(m).error, flow(m, 'b').error }
      for _, row in ipairs(ask(m, 'tasks.list', { state = 'failed' }).rows) do errors[#errors + 1] = row.error end
      assert.equal(5, #errors)
      for _, err in ipairs(errors) do assert.equal(m == old, err.definite) end
    end
    assert.same(keys[1], keys[2])
  end)
end)

describe('a flow', function()
  it('that breaks a schema fails, and a deploy repeats the step', function()
    local BODY = "flow.step('a', count) flow.step('b', function(ctx) ctx.db.ints:put('k', { n = %s }) end) return 'done'"
    local m = started(BODY:format '1.5')
    assert.same({ 'failed', 'BAD_ARGS', 'b' }, { flow(m).state, flow(m).error.code, flow(m).step })
    deploy(m, module(BODY:format '1', nil, 2))
    assert.same({ 'done', 1 }, { flow(m).result, ask(m, 'row', 'count') })
  end)

  it('may catch the error of a schema', function()
    assert.equal('BAD_ARGS', flow(started "return select(2, pcall(flow.step, 'b', function(ctx) ctx.db.ints:put('k', {}) end)).code").result)
  end)

  it('that ends with an error or unhandled signals is shown, and can be replaced', function()
    local m = started "flow.wait('go') return nil, { code = 'NO', message = 'sold out' }"
    call(m, 'signal', 'a', 'refund', 5)
    call(m, 'signal', 'a', 'go')
    assert.same({ { name = 'refund', value = 5 } }, flow(m).unhandled)
    assert.same({ error = 1, unhandled = 1, total = { f = { ok = 0, error = 1, cancelled = 0 } },
      last_error = { id = 'a', name = 'f', code = 'NO', message = 'sold out', at = m.now } }, ask(m, 'tasks.counts').endings)
    for _, state in ipairs { 'error', 'unhandled' } do assert.equal('a', ask(m, 'tasks.list', { flows = true, state = state }).rows[1].id) end
    assert.equal(1, #ask(m, 'tasks.list', { flows = true }).rows)
    assert.equal('EXISTS', code(m:call('m.start', 'a')))
    call(m, 'start', 'a', 1, { replace = true })
    assert.equal('EXISTS', code(m:call('m.start', 'a', 1, { replace = true })))
    local endings = ask(m, 'tasks.counts').endings
    assert.same({ 'open', 0, 0 }, { flow(m).state, endings.error, endings.unhandled })
  end)

  it('restarts with its signals, an empty history, new keys and the current version', function()
    local BODY = "flow.task('job') if input == 2 then return { flow.wait('early'), flow.version } end flow.restart(input + 1)"
    local m = started(BODY, 1)
    call(m, 'signal', 'a', 'early', 'kept')
    deploy(m, module(BODY, nil, 2))
    local first = take(m, 'job')[1]
    report(m, 'job', first)
    local second, shown = take(m, 'job')[1], ask(m, 'tasks.show', 'a')
    assert.not_equal(first.key, second.key)
    assert.same({ 1, 2, { { name = 'early', value = 'kept' } } }, { shown.restarts, shown.input, shown.signals })
    assert.same({ { position = 1, kind = 'task', name = 'job', at = m.now, task = second.id, key = second.key } }, shown.history)
    report(m, 'job', second)
    assert.same({ 'kept', 2 }, flow(m).result)
    assert.matches('would loop forever', flow(started 'flow.restart()').error.message)
  end)

  it('waits for the first of several signals', function()
    local m = started [[flow.sleep(10) local got = {}
      for i = 1, 4 do got[i] = { flow.wait({ 'paid', 'cancel' }, '1h') } end return got]]
    call(m, 'signal', 'a', 'cancel', 1)
    call(m, 'signal', 'a', 'paid', false)
    settle(m, 10)
    local shown = ask(m, 'tasks.show', 'a')
    assert.same({ { 'paid', 'cancel' }, m.now + 3600 * SECOND }, { shown.awaits, shown.due })
    call(m, 'signal', 'a', 'cancel', 3)
    settle(m, DAY)
    assert.same({ { 1, 'cancel' }, { false, 'paid' }, { 3, 'cancel' }, {} }, flow(m).result)
  end)

  it('runs tasks side by side', function()
    local m = started [[local results, errors, keys = flow.tasks { room = { 'job', 1 }, car = { 'job', 2 }, ship = { 'once' } }
      return { results, errors.car.code, keys, { flow.tasks {} } }]]
    local car, room = unpack(take(m, 'job'))
    report(m, 'job', room, 'room 5')
    report(m, 'once', take(m, 'once')[1])
    deploy(m, module("flow.tasks { { 'job' }, { 'job' }, { 'once' } } return 'other code'", nil, 2))
    deploy(m, module([[local results, errors, keys = flow.tasks { room = { 'job', 1 }, car = { 'job', 2 }, ship = { 'once' } }
      return { results, errors.car.code, keys, { flow.tasks {} } }]], nil, 3))
    assert.equal('open', flow(m).state)
    report(m, 'job', car, nil, { code = 'NONE', retry = false })
    assert.same({ { room = 'room 5', ship = true }, 'NONE', { car = car.key }, { {} } }, flow(m).result)
  end)

  it('fails with a clear message for a misuse', function()
    for body, message in pairs { ['flow.wait {}'] = 'list of signals is empty', ['flow.wait { a = 1 }'] = 'or a list',
      ['flow.wait()'] = 'must be a string', ["flow.tasks { 'job', 1 }"] = 'takes a table', ["flow.tasks('job')"] = 'takes a table',
      ["flow.tasks { { 'jab' } }"] = "no task 'jab'", ['flow.sleep(0/0)'] = 'must be milliseconds' } do
      local failed = flow(started(body))
      assert.equal('failed', failed.state, body)
      assert.matches(message, failed.error.message, 1, true)
    end
    assert.equal('ended', flow(started 'flow.sleep(-5.5)').state)
  end)

  describe('that is cancelled', function()
    local BODY = "flow.step('reserve', count) flow.tasks { { 'job', 1 }, { 'job', 2 }, { 'job', 3 } } flow.wait('never')"
    local CANCEL = [[m.flows.f = { run = m.flows.f, cancel = function(flow, input, steps)
      for i, step in ipairs(steps) do steps[i] = step.name .. ' ' .. (step.result or step.error.code) end
      flow.task('once', { input, steps })
    end }]]

    it('compensates, once its running attempts have ended', function()
      local m = started(BODY, 'order', CANCEL)
      local first, second = unpack(take(m, 'job', 2))
      assert.is_true(call(m, 'tasks.cancel', 'a'))
      report(m, 'job', first, 'receipt')
      assert.same({}, take(m, 'once'))
      report(m, 'job', second, nil, { code = 'DOWN', definite = true })
      assert.is_false(call(m, 'tasks.cancel', 'a'))
      deploy(m, module(BODY, CANCEL, 2))
      local task = take(m, 'once')[1]
      assert.same({ 'order', { 'reserve 1', 'job receipt', 'job DOWN', 'job CANCELLED' } }, task.input)
      report(m, 'once', task)
      assert.same({ 'ended', 'CANCELLED' }, { flow(m).state, flow(m).error.code })
    end)

    it('compensates after a failure too, and ends at once by force', function()
      local m = started("flow.step('reserve', count) error('bug')", 'order', CANCEL)
      call(m, 'tasks.cancel', 'a')
      assert.same({ 'open', 1 }, { flow(m).state, ask(m, 'tasks.counts').tasks.once.ready })
      assert.is_true(call(m, 'tasks.cancel', 'a', true))
      assert.same({ 'ended', {} }, { flow(m).state, ask(m, 'tasks.list').rows })
    end)
  end)

  describe('with many consecutive steps', function()
    it('costs about the same for each', function()
      local function cost(steps)
        local m = new "for _ = 1, input do flow.step('s', count) end"
        local before = m:status().spent
        call(m, 'start', 'a', steps)
        assert.equal(steps, ask(m, 'row', 'count'))
        return tonumber(m:status().spent - before)
      end
      assert.is_true(cost(900) < 25 * cost(90))
    end)

    it('loses what a step assigns to outer variables', function()
      local m = started [[local n, t, big, words = 0, { n = 0 }, {}, ('a b '):rep(100):gmatch '%a'
        local function bump() n = n + 1 end
        local function deep(k) if k > 0 then return 1 + deep(k - 1) end return 0 end
        for i = 1, 2000 do big[i] = 0 end
        for i = 1, 100 do
          local seen = flow.step('s', function() bump() deep(150) t.n, t[i], G = t.n + 1, 1, (G or 0) + 1 return n .. t.n .. G .. words() end)
          if i % 20 == 0 then flow.step('large', function() big[1] = 1 end) end
          assert(seen == '111a' and n == 0 and #t == 0 and not G and big[1] == 0, seen)
        end]]
      assert.same({ 'ended' }, { flow(m).state, flow(m).error })
    end)

    it('loses what a step assigns through ctx.call', function()
      local m = started("for _ = 1, 60 do assert(flow.step('s', function(ctx) return ctx.call('m.bump') end) == 1 and not HITS) end", nil,
        'function m.commands.bump() HITS = (HITS or 0) + 1 return HITS end')
      assert.same({ 'ended' }, { flow(m).state, flow(m).error })
    end)

    it('lets each step emit as many events as a timer', function()
      local m = started [[for _ = 1, 30 do
        flow.step('s', function(ctx) for i = 1, 600 do if pcall(ctx.emit, 't', nil, i) then count(ctx) end end end) end]]
      assert.same({ 30 * 600, 0 }, { ask(m, 'row', 'count'), tonumber(m:status().timers_failed) })
    end)

    it('keeps earlier steps when a later one is refused, also inside pcall', function()
      local m = started [[return select(2, pcall(function()
        for i = 1, 40 do flow.step('s', function(ctx) count(ctx) if i == 30 then ctx.fail('NO') end end) end end)).code]]
      assert.same({ 'NO', 29 }, { flow(m).result, ask(m, 'row', 'count') })
    end)

    it('fails at the step that has a bug, which its pcall cannot catch', function()
      for bug, expected in pairs { ["error('bug')"] = 'SCRIPT_ERROR', ['while true do end'] = 'BUDGET', ['flow.sleep(1)'] = 'SCRIPT_ERROR' } do
        local m = started("for i = 1, 40 do pcall(flow.step, 's' .. i, function(ctx) count(ctx) if i == 30 then " .. bug .. ' end end) end')
        assert.same({ 'failed', expected, 's30', 29 }, { flow(m).state, flow(m).error.code, flow(m).step, ask(m, 'row', 'count') })
      end
    end)
  end)
end)

describe('runtime 4', function()
  it('continues the open tasks and flows of runtime 3', function()
    local m = new([[flow.step('a', count) return { flow.task('job'), flow.wait('go'), (flow.wait('go')) }]], nil, 3)
    for _, id in ipairs { 'waits', 'works', 'cancelled' } do call(m, 'start', id) end
    call(m, 'order', 'paid')
    local tasks, paid = take(m, 'job'), take(m, 'paid')[1]
    report(m, 'job', tasks[1], 1)
    call(m, 'signal', 'works', 'go', 2)
    assert.equal('UNKNOWN_COMMAND', code(m:query('m.tasks.show', 'waits')))
    set_runtime(m, LIMIT)
    assert.same({ 'go' }, ask(m, 'tasks.show', 'waits').awaits)
    assert.equal(tasks[2].key, ask(m, 'tasks.show', 'works').history[2].key)
    call(m, 'signal', 'works', 'go', 3)
    report(m, 'job', tasks[2], 1)
    for i = 2, 3 do call(m, 'signal', 'waits', 'go', i) end
    call(m, 'tasks.cancel', 'cancelled')
    report(m, 'paid', paid)
    assert.same({ { 1, 2, 3 }, { 1, 2, 3 }, 1 }, { flow(m, 'waits').result, flow(m, 'works').result, ask(m, 'row', 'ok') })
    assert.equal('unknown', ask(m, 'tasks.show', tasks[3].id).state)
  end)

  it('charges the stated amounts, which are no more than runtime 3 charged', function()
    local MORE = [[function m.commands.loop(ctx, what)
      for i = 1, 1000 do
        if what == 'task' then ctx.task('job') elseif what == 'start' then ctx.start('f', 'f' .. i)
        elseif what == 'signal' then ctx.signal('f' .. i, 's') elseif what == 'flow' then ctx.flow('f' .. i) end
      end end]]
    local old, m = new(nil, MORE, 3), new(nil, MORE)
    for _, case in ipairs { { 'task', 150 }, { 'start', 150 }, { 'signal', 150 }, { 'flow', 50 } } do
      local cost = m:cost('m.loop', case[1]) / 1000
      assert.is_true(cost >= case[2] and cost < case[2] + 40, case[1] .. ' ' .. cost)
      assert.is_true(cost <= old:cost('m.loop', case[1]) / 1000, case[1])
    end
  end)

  it('charges for the items and unhandled signals of a flow', function()
    local m = started("flow.wait('go') local list = {} for i = 1, input do list[i] = {} end return list", 10000,
      'function m.commands.read(ctx, id) ctx.flow(id) end')
    call(m, 'start', 'b', 0)
    for _ = 1, 100 do call(m, 'signal', 'b', 'other', true, { buffer = true }) end
    for _, id in ipairs { 'a', 'b' } do
      call(m, 'signal', id, 'go')
      assert.is_true(m:cost('m.read', id) > 5000, id)
    end
  end)

  it('charges for metamethods that the library runs', function()
    local SLOW = [[local function slow() for _ = 1, 2e7 do end return 'X' end
      local odd = setmetatable({}, { __tostring = slow, __index = slow }) ]]
    for _, body in ipairs { 'error(odd)', "error { code = 'X', message = odd }", "flow.step('s', function(ctx) ctx.start(odd, 'b') end)" } do
      assert.equal('BUDGET', flow(started(SLOW .. body)).error.code, body)
    end
  end)

  it('stops a loop that spends its time between calls of the library', function()
    local m = new(nil, "function m.commands.spin(ctx) while true do pcall(ctx.task, 'job', print) pcall(ctx.flow, 7) end end")
    assert.equal('BUDGET', code(m:call 'm.spin'))
  end)
end)
