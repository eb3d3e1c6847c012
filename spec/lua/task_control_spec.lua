-- Priorities, groups, limits, pauses, cancellation, progress and exchange (src/script/work/queues.lua, control.lua, progress.lua).
local C = require 'spec.support.core'.load 'wire/entry.h'
local flows = require 'spec.support.flows'
local machine = require 'spec.support.machine'
local call, code, settle, take, report = flows.call, flows.code, flows.settle, flows.take, flows.report

local SERVICE = [[
local m = { name = 'm', version = %d, state = { rows = 'map' }, commands = {}, queries = {}, flows = {} }
local function log(ctx, value) ctx.db.rows:put(ctx.id(), value) end
local calls = 0
m.tasks = { bare = { backoff = 0 }, job = { backoff = 0, timeout = '1h', %s
  done = function(ctx, input, result, err)
    if input == 'bug' then error 'bug' end
    if input == 'no value' then return print end
    log(ctx, { input, result or err.code, ctx.user or err and err.definite })
  end,
  progress = function(ctx, input, value)
    calls = calls + 1
    log(ctx, { input, value == 'count' and calls or value })
    if value == 'refuse' then return nil, { code = 'NO', message = 'not so' } end
  end } }
function m.commands.order(ctx, input, options, name) return ctx.task(name or 'job', input, options) end
function m.commands.limit(ctx, group, limits) ctx.task_limit('job', group or ctx.all, limits) end
function m.commands.cancel(ctx, id) return ctx.cancel_task(id) end
function m.commands.start(ctx, name, input) ctx.start(name, 'a', input) end
function m.commands.cancel_flow(ctx) return ctx.cancel_flow 'a' end
function m.commands.signal(ctx, name) return ctx.signal('a', name) end
function m.commands.who(ctx) return { ctx.user, ctx.session } end
function m.queries.flow(ctx, id) return ctx.flow(id) end
function m.queries.log(ctx) return ctx.db.rows:list { keys = ctx.all } end
function m.flows.ranked(flow)
  flow.tasks { { 'job', 'low', { priority = 1 } }, { 'job', 'high', { priority = 8, group = 'g' } } }
  flow.task('job', 'last', { group = 7 })
end
function m.flows.own(flow, last)
  for i = 1, 40 do flow.step('s', function(ctx) if i == last then ctx.cancel_flow(flow.id) end log(ctx, i) end) end
end
m.flows.undone = { run = function(flow, input) flow.task('job', input) flow.wait 'go' flow.step('s', function(ctx) log(ctx, 'went on') end) end,
  cancel = function(flow) flow.step('undo', function(ctx) log(ctx, 'undone') end) end }
return m]]

local m

local function new(fields) m = machine.new { m = SERVICE:format(1, fields or '') } end

local function order(input, group, priority) return call(m, 'order', input, (group or priority) and { group = group, priority = priority }) end

local function inputs(max)
  local list, tasks = {}, take(m, max or 100)
  for i, task in ipairs(tasks) do list[i] = task.input end
  return table.concat(list, ' '), tasks
end

local function log() return (m:query 'm.log') end
local function ready() return (m:query 'm.job.ready') end
local function outcome(task, result) return { id = task.id, key = task.key, attempt = task.attempt, result = result } end

before_each(function() new() end)

describe('a take', function()
  it('gets the highest priority first, and the groups of one priority in turn', function()
    for i = 1, 3 do order('a' .. i, 'a') end
    order('plain1')
    order('plain2')
    order('low', nil, 0)
    order('b1', 'b')
    order('urgent', 'a', 9)
    assert.equal(8, m:query 'm.tasks.counts'.tasks.job.ready)
    assert.equal('urgent plain1 a1 b1 plain2 a2 a3 low', (inputs()))
  end)

  it('keeps the place of a group whose urgent tasks come in between', function()
    for _, group in ipairs { 'a', 'b', 'c' } do order(group, group) end
    call(m, 'limit', 'a', { running = 1 })
    order('urgent', 'a', 9)
    report(m, take(m)[1], true)
    assert.equal('a b c', (inputs()))
  end)

  it('fits the answer, however large the inputs are', function()
    for i = 1, 8 do order(('x'):rep(200000), i % 2 == 0 and 'a' or nil) end
    local first = #take(m, 8)
    assert.is_true(first > 0 and first < 8)
  end)

  it('refuses wrong options', function()
    assert.equal('BAD_ARGS', code(m:call('m.order', 1, { priority = 10 })))
    assert.equal('BAD_ARGS', code(m:call('m.order', 1, { group = '' })))
    assert.matches("got 'prio'", select(2, m:call('m.order', 1, { prio = 1 })).message)
    assert.matches('must be a table like', select(2, m:call('m.limit', 'a')).message)
    assert.matches('per_group must be integers', select(2, machine.bundle('m', SERVICE:format(2, 'per_group = { running = -1 },'))))
  end)
end)

describe('a limit', function()
  it('of running tasks holds back only its group, and wakes the workers when a slot is free', function()
    new 'per_group = { running = 1 },'
    call(m, 'limit', 'b', { running = 2 })
    for i = 1, 3 do order('a' .. i, 'a') order('b' .. i, 'b') end
    local before, taken, tasks = ready(), inputs()
    assert.equal('a1 b1 b2', taken)
    assert.is_false(ready())
    local shown = m:query('m.tasks.list', false, 'ready').rows[1]
    assert.same({ 'a2', 'a', 'ready', 'running', 'group' }, { shown.input, shown.group, shown.state, shown.waits, shown.waits_on })
    report(m, tasks[1], true)
    assert.is_true(ready() > before)
    assert.equal('a2', (inputs()))
  end)

  it('of the whole task counts plain tasks that were running already', function()
    for i = 1, 3 do order(i) end
    local first = take(m)[1]
    call(m, 'limit', nil, { running = 2 })
    local before = ready()
    assert.equal('2', (inputs()))
    assert.same({ false, { job = 'running' } }, { ready(), m:query 'm.tasks.counts'.waits })
    report(m, first, true)
    assert.is_true(ready() > before)
    assert.equal('3', (inputs()))
  end)

  it('per minute also counts while the group is empty, which then takes no space', function()
    new 'per_group = { per_minute = 2 },'
    local function finish_all() for _, task in ipairs(take(m, 9)) do report(m, task, true) end end
    local function count_groups() return #m:query('m.tasks.groups', 'job').rows - 1 end
    order(1, 'a') order(2, 'a')
    finish_all()
    settle(m, 59000)
    order(3, 'a')
    assert.same({ false, '' }, { ready(), (inputs()) })
    settle(m, 1100)
    assert.is_number(ready())
    finish_all()
    assert.same({ 3, 1 }, { #log(), count_groups() })
    settle(m, 60100)
    assert.equal(0, count_groups())
  end)

  it('can be raised in a full state, so that the backlog drains', function()
    call(m, 'limit', 'a', { running = 0 })
    order(1, 'a')
    assert(m:limit('quota', 1))
    assert.equal('QUOTA', code(m:call('m.limit', 'b', { running = 1 })))
    call(m, 'limit', 'a', { running = 1 })
    assert.equal('1', (inputs()))
  end)

  it('can be set by init', function()
    m = machine.new { m = SERVICE:format(1, ''):gsub('return m$', "function m.init(ctx) ctx.task_limit('job', 'a', { running = 0 }) end %0") }
    order('a', 'a')
    assert.is_false(ready())
  end)

  it('of the declaration follows a deploy, in all groups', function()
    new 'per_group = { running = 0 },'
    for i = 1, 250 do order(i, i) end
    assert.is_false(ready())
    assert.is_nil(flows.deploy(m, SERVICE:format(2, 'per_group = { running = 1 },')))
    assert.equal(250, #take(m, 300))
  end)

  it('does not let a paused suspect hold up the suspects of other groups', function()
    order('a', 'a') order('b', 'b')
    for _ = 1, 2 do
      take(m, 2)
      settle(m, 10001)
    end
    call(m, 'limit', 'a', { running = 0 })
    settle(m, 1000)
    assert.equal('b', (inputs()))
  end)

  it('lets paused suspects sleep, and runs the one that is resumed', function()
    order('a', 'a') order('b', 'b')
    for _ = 1, 2 do
      take(m, 2)
      settle(m, 10001)
    end
    for _, group in ipairs { 'a', 'b' } do call(m, 'tasks.pause', 'job', group) end
    for _ = 1, 3 do settle(m, 20000) end
    assert.is_true(m:status().next_due_ms > m.now + 3600000)
    call(m, 'tasks.resume', 'job', 'b')
    settle(m, 1000)
    assert.equal('b', (inputs()))
  end)
end)

describe("an operator's pause", function()
  it('is not lifted by the service, and lifts no limit of the service', function()
    order('a', 'a') order('plain')
    assert.same({ true, false }, { call(m, 'tasks.pause', 'job', 'a'), call(m, 'tasks.pause', 'job', 'a') })
    call(m, 'limit', 'a', {})
    call(m, 'tasks.pause', 'job')
    assert.equal('', (inputs()))
    assert.is_nil(m:query 'm.tasks.counts'.ready_since.job)
    call(m, 'tasks.resume', 'job')
    assert.equal('plain', (inputs()))
    call(m, 'limit', 'a', { running = 0 })
    call(m, 'tasks.resume', 'job', 'a')
    assert.same({ group = 'a', ready = 1, running = 0, limits = { running = 0 }, waits = 'running' }, m:query('m.tasks.groups', 'job').rows[2])
  end)
end)

describe('code with older rules', function()
  local OLD = flows.module("return flow.task('job', 1, { priority = 'ignored' })", 1,
    "function m.commands.order(ctx, ...) return ctx.task('job', ...) end")

  it('can be paused and use exchange after the switch, and has no options', function()
    m = machine.new { runtime = 9, m = OLD }
    call(m, 'start', 'a')
    assert.equal('UNKNOWN_COMMAND', code(m:call('m.tasks.pause', 'job')))
    assert(m:entry(C.ENTRY_RUNTIME, machine.pack(10)))
    call(m, 'start', 'b')
    call(m, 'tasks.pause', 'job')
    assert.equal('', (inputs()))
    call(m, 'tasks.resume', 'job')
    assert.equal(1, #call(m, 'job.exchange', { outcome(take(m)[1], 'r') }, 'next', 9)[2].tasks)
    assert.equal('r', flows.flow(m).result)
    assert.matches('takes a name and one input', select(2, m:call('m.order', 1, { priority = 1 })).message)
  end)
end)

describe('ctx.cancel_task', function()
  it('ends a task that has had no attempt, and keeps no failure', function()
    local id, bare = order('x', 'a'), call(m, 'order', 'y', nil, 'bare')
    assert.same({ true, false, true }, { call(m, 'cancel', id), call(m, 'cancel', id), call(m, 'cancel', bare) })
    assert.same({ { 'x', 'CANCELLED', true } }, log())
    assert.same({}, m:query 'm.tasks.list'.rows)
  end)

  it('tells a running worker to stop, which holds its slot until it reports or its lease ends', function()
    call(m, 'limit', 'a', { running = 2 })
    for i = 1, 4 do order(i, 'a') end
    local tasks = call(m, 'job.take', 'lease', 9).tasks
    for _, task in ipairs(tasks) do assert.is_true(call(m, 'cancel', task.id)) end
    assert.same({ {}, '' }, { call(m, 'job.renew', { 'lease' }), (inputs()) })
    report(m, tasks[1], 'in time')
    settle(m, 10001)
    assert.same({ { 1, 'in time' }, { 2, 'CANCELLED', false } }, log())
    assert.equal('3 4', (inputs()))
  end)

  it('leaves a failed `done` alone', function()
    local id = order 'bug'
    report(m, take(m)[1], true)
    assert.same({ false, 'failed' }, { call(m, 'cancel', id), m:query('m.tasks.show', id).state })
  end)
end)

describe('a flow', function()
  it('gives its tasks a priority and a group', function()
    order 'plain'
    call(m, 'start', 'ranked')
    local taken, tasks = inputs()
    assert.equal('high plain low', taken)
    for _, task in ipairs(tasks) do report(m, task, true) end
    assert.equal('7', m:query 'm.tasks.list'.rows[1].group)
  end)

  for _, last in ipairs { 2, 30 } do -- a long flow runs several steps in one replay
    it('that cancels itself finishes step ' .. last .. ', and makes no other', function()
      call(m, 'start', 'own', last)
      assert.same({ last, 'CANCELLED' }, { #log(), flows.flow(m).error.code })
    end)
  end

  it('is cancelled before an advance that was due already, and runs its `cancel`', function()
    call(m, 'start', 'undone', 'book')
    report(m, take(m)[1], true)
    assert(m:call('m.signal', 'go'))
    assert(m:call 'm.cancel_flow')
    settle(m)
    assert.same({ { 'book', true }, 'undone' }, log())
    assert.is_false(call(m, 'cancel_flow'))
  end)

  it('that is cancelled keeps a failed `done`, for which its `cancel` waits', function()
    call(m, 'start', 'undone', 'bug')
    local task = take(m)[1]
    report(m, task, true)
    call(m, 'cancel_flow')
    assert.same({ {}, 'failed' }, { log(), m:query('m.tasks.show', task.id).state })
    assert.is_nil(flows.deploy(m, (SERVICE:format(2, ''):gsub("error 'bug'", ''))))
    assert.same({ { 'bug', true }, 'undone' }, log())
  end)

  it('that is cancelled stops its running task, which keeps its slot', function()
    call(m, 'start', 'ranked')
    local high = take(m)[1]
    assert.is_true(call(m, 'cancel_flow'))
    assert.same({ 'CANCELLED', true }, { flows.flow(m).error.code, m:query('m.tasks.show', high.id).cancelled })
    assert.same({ { 'low', 'CANCELLED', true } }, log())
  end)
end)

describe('progress', function()
  local function send(task, number, value)
    return call(m, 'job.progress', { { id = task.id, key = task.key, attempt = task.attempt, number = number, value = value } })[1]
  end

  it('counts only if it is newer, and the attempt still runs', function()
    order 'x'
    local first = take(m)[1]
    assert.same({ true, false, false, true }, { send(first, 2, 'b'), send(first, 2, 'b'), send(first, 1, 'a'), send(first, 3, 'c') })
    settle(m, 10001)
    local second = take(m)[1]
    assert.same({ false, true }, { send(first, 4, 'lost'), send(second, 1, 'again') })
    assert.same({ { 'x', 'b' }, { 'x', 'c' }, { 'x', 'again' } }, log())
  end)

  it('finds the module as it was loaded, also after another report of the same call', function()
    order(1) order(2)
    local reports = take(m, 2)
    for _, one in ipairs(reports) do one.number, one.value = 1, 'count' end
    call(m, 'job.progress', reports)
    assert.same({ { 1, 1 }, { 2, 1 } }, log())
  end)

  it("of an end user's task gets only public errors, also without `done`", function()
    m = machine.new { m = flows.module('', 1, [[
      m.commands.order = { allow = 'users', run = function(ctx) ctx.task 'job' end }
      function m.tasks.job.progress(ctx) ctx.db.rows:put('seen', select(2, pcall(function() return nil .. 1 end)).message) end]]) }
    assert(m:entry(4, machine.pack 'm.order' .. machine.pack {} .. machine.pack { '', 0, 0, 'issuer|ann' }))
    assert.is_true(send(take(m)[1], 1, 0))
    assert.matches('only its operators can see why', m:query('m.row', 'seen'))
  end)

  it('that fails changes nothing, and tells the worker why', function()
    order 'x'
    local task = take(m)[1]
    assert.same({ code = 'NO', message = 'not so' }, send(task, 1, 'refuse'))
    assert.equal('TOO_LARGE', send(task, 1, ('x'):rep(5000)).code)
    assert.same({}, log())
  end)
end)

describe('an exchange', function()
  it('reports, runs `done` and takes in one entry, and can be repeated', function()
    order(1) order(2)
    local first = take(m)[1]
    local answer = m:call('m.job.exchange', { outcome(first, 'r') }, 'next', 1)
    assert.same({ { true }, 2, { { 1, 'r' } } }, { answer[1], answer[2].tasks[1].input, log() })
    assert.is_true(m:status().next_due_ms > m.now + 5000)
    assert.same({ { false }, answer[2] }, (m:call('m.job.exchange', { outcome(first, 'r') }, 'next', 1)))
    assert.equal(1, #log())
  end)

  it('in a batch leaves the later commands their client, as progress does', function()
    order(1)
    local task, session = take(m)[1], m:session('open', 10000)
    local batch = { { 'm.job.progress', { { { id = task.id, key = task.key, attempt = 1, number = 1, value = 0 } } } }, { 'm.who', {} },
      { 'm.job.exchange', { { outcome(task, 'r') }, 'next', 1 } }, { 'm.who', {} } }
    local _, answers = assert(m:entry(5, machine.pack(batch) .. machine.pack { session, 1, 0, 'ann' }))
    assert.same({ { 'ann', session }, { 'ann', session } }, { answers[2], answers[4] })
    assert.same({ { 1, 0 }, { 1, 'r' } }, log())
  end)

  it('in a batch does not lend later commands the space that is reserved for open work', function()
    order(1)
    local task, big = take(m)[1], ('x'):rep(20000)
    assert(m:entry(C.ENTRY_RUNTIME, machine.pack(10) .. machine.pack(2 ^ 20)))
    repeat until not m:call('m.order', big)
    local _, err = m:batch { { 'm.job.exchange', { { outcome(task, 'r') }, 'next', 1 } }, { 'm.order', { big .. big } } }
    assert.same({ 'QUOTA', 2 }, { err.code, err.command })
  end)

  it('gives `done` the same outcome as its timer does, if it returns a function', function()
    local id = order 'no value'
    call(m, 'job.exchange', { outcome(take(m)[1], 'r') }, 'next', 1)
    assert.matches('the answer', m:query('m.tasks.show', id).error.message)
  end)

  it('leaves a `done` that fails to its timer', function()
    local id = order 'bug'
    assert.same({ true }, call(m, 'job.exchange', { outcome(take(m)[1], 'r') }, 'next', 1)[1])
    assert.matches('bug', m:query('m.tasks.show', id).error.message)
  end)
end)
