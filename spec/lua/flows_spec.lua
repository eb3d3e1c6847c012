-- Flows: steps, signals, errors, bounds, the operators' calls and the check at a deploy; and random flows against coroutines.
local core = require 'spec.support.core'
local flows = require 'spec.support.flows'
local machine = require 'spec.support.machine'
local seeds = require 'spec.support.seeds'
local C = core.load 'machine/work_counts.h'

local DAY = 24 * 3600 * 1000

local module, settle, call, started, flow = flows.module, flows.settle, flows.call, flows.started, flows.flow
local code, rows, version, take, report = flows.code, flows.rows, flows.version, flows.take, flows.report
local send, finish, deploy, through_snapshot = flows.send, flows.finish, flows.deploy, flows.through_snapshot

describe('a flow', function()
  it('runs steps once, and waits for tasks, time and signals', function()
    local m = started([[
      local n = flow.step('count', count)
      local done = flow.task('job', input)
      flow.sleep('1m')
      return { flow.id, flow.version, n, done, flow.wait('go'), flow.wait('never', 500) == nil }]], 'input')
    assert.same({ name = 'f', state = 'open', step = 'job' }, flow(m))
    local task = take(m)[1]
    assert.equal('input', task.input)
    assert.is_true(report(m, task, 'done'))
    settle(m, 59999)
    assert.equal('sleep', flow(m).step)
    settle(m, 1)
    assert.equal('go', flow(m).step)
    assert.is_true(call(m, 'signal', 'a', 'go'))
    settle(m, 500)
    assert.same({ name = 'f', state = 'ended', step = 'never', result = { 'a', 1, 1, 'done', true, true } }, flow(m))
    assert.equal(1, m:query('m.row', 'count'))
    assert.is_false(call(m, 'signal', 'a', 'go'))
    assert.is_false(call(m, 'signal', 'unknown', 'go'))
  end)

  it('starts only if its command commits, and only once for an id', function()
    local m = started("flow.wait('go')", nil, "function m.commands.undone(ctx) ctx.start('f', 'b') ctx.fail('NO') end")
    assert.equal('NO', code(m:call 'm.undone'))
    assert.is_nil(flow(m, 'b'))
    assert.equal('EXISTS', code(m:call('m.start', 'a')))
    call(m, 'signal', 'a', 'go')
    assert.equal('EXISTS', code(m:call('m.start', 'a')))
    assert.equal('SCRIPT_ERROR', code(m:call('m.start', 7)))
    for _, id in ipairs { '', '\255', ('x'):rep(201) } do assert.equal('BAD_ARGS', code(m:call('m.start', id))) end
    assert.matches("there is no flow 'g'", select(2, m:call('m.start', 'b', 1, 'g')).message)
  end)

  it('buffers early signals in order, up to a limit', function()
    local m = started "flow.sleep(10) return { flow.wait('x'), flow.wait('y', 0), flow.wait('x') }"
    for i = 1, 99 do call(m, 'signal', 'a', 'x', i, { buffer = true }) end
    call(m, 'signal', 'a', 'y', false)
    assert.equal('QUOTA', code(m:call('m.signal', 'a', 'z')))
    settle(m, 10)
    assert.same({ 1, false, 2 }, flow(m).result)
  end)

  it('keeps a signal that comes after the timeout for the next wait', function()
    local m = started([[
      local first = flow.wait('x', 10)
      flow.step('late', function(ctx) ctx.signal(flow.id, 'x', 'late') end)
      return { first or 'timeout', flow.wait('x') }]])
    settle(m, 10)
    assert.same({ 'timeout', 'late' }, flow(m).result)
  end)

  it('cannot catch its suspension', function()
    local m = started([[
      local caught = 0
      if not pcall(pcall, flow.sleep, 10) then caught = caught + 1 end
      xpcall(function() flow.wait('go') end, function() caught = caught + 1 end)
      xpcall(error, function() flow.step('in the handler', count) end)
      table.sort({ 1, 2 }, function() flow.sleep(1) end)
      return caught]])
    settle(m, 10)
    assert.equal('go', flow(m).step)
    call(m, 'signal', 'a', 'go')
    for _ = 1, 3 do settle(m, 1) end
    assert.equal(0, flow(m).result)
    assert.equal(1, m:query('m.row', 'count'))
  end)

  it('gets fresh values and a fresh module in each replay', function()
    local m = started([[
      replays = (replays or 0) + 1
      input.v = input.v + 1
      local saved = flow.step('table', function() replays = 100 return { v = 1 } end)
      saved.v = saved.v + 1
      for i = 1, 3 do flow.step('count', count) end
      return { replays, input.v, saved.v }]], { v = 1 })
    assert.same({ 1, 2, 2 }, flow(m).result)
  end)

  it('gets the refusal of a step, whose changes are undone', function()
    local m = started([[
      local _, first = pcall(flow.step, 'fail', function(ctx) count(ctx) ctx.fail('SOLD_OUT', 'none left', { 7 }) end)
      local _, second = pcall(flow.step, 'return', function(ctx) count(ctx) return nil, 'no' end)
      flow.step('keep', function(ctx) ctx.db.rows:put('seen', { tostring(first), first.data[1], tostring(second) }) end)
      flow.step('need', function(ctx) ctx.db.rows:need('missing') end)]])
    assert.same({ 'ended', 'NOT_FOUND' }, { flow(m).state, flow(m).error.code })
    assert.same({ 'SOLD_OUT: none left', 7, 'FAILED: no' }, m:query('m.row', 'seen'))
    assert.is_nil(m:query('m.row', 'count'))
  end)

  it('ends with the error of a task that it returns', function()
    local m = started "return flow.task('job', 1)"
    report(m, take(m)[1], nil, { code = 'DECLINED', message = 'no funds', definite = true, retry = false })
    assert.same({ name = 'f', state = 'ended', step = 'job', error = { code = 'DECLINED', message = 'no funds', definite = true } }, flow(m))
  end)

  for _, case in ipairs {
    { 'os.time()', 'SCRIPT_ERROR', ':3: a flow has no time' },
    { 'math.random()', 'SCRIPT_ERROR', ':3: a flow has no random numbers' },
    { 'local x = nil + 1', 'SCRIPT_ERROR', ':3: attempt to perform arithmetic' },
    { "error { code = 'lower' }", 'SCRIPT_ERROR', 'an error must have a code' },
    { "flow.sleep('soon')", 'SCRIPT_ERROR', ':3: flow.sleep: ' },
    { "flow:wait('x')", 'SCRIPT_ERROR', ':3: flow.wait: ' },
    { "flow.wait('')", 'SCRIPT_ERROR', ':3: flow.wait: ' },
    { "flow.step('x')", 'SCRIPT_ERROR', ':3: flow.step: ' },
    { "flow.task('jbo')", 'SCRIPT_ERROR', "no task 'jbo'" },
    { "flow.step('x', function() flow.sleep(1) end)", 'SCRIPT_ERROR', 'inside a step' },
    { "pcall(flow.step, 'x', function(ctx) count(ctx) error('bug') end)", 'SCRIPT_ERROR', ':3: bug' },
    { "flow.step('x', function() return print end)", 'SCRIPT_ERROR', 'function' },
    { "flow.step('x', function() return ('x'):rep(300000) end)", 'TOO_LARGE', 'result' },
    { "return ('x'):rep(300000)", 'TOO_LARGE', 'result' },
    { 'local function down() return 1 + down() end pcall(down)', 'DEPTH', ':3: ' },
    { 'error()', 'SCRIPT_ERROR', 'an error must be text or a table' },
    { 'pcall(function() while true do end end)', 'BUDGET', 'budget' },
  } do
    it('fails at ' .. case[1] .. ', and continues after a deploy', function()
      local m = started("flow.step('count', count) " .. case[1])
      assert.same({ 'failed', case[2] }, { flow(m).state, flow(m).error.code })
      assert.matches(case[3], flow(m).error.message, 1, true)
      assert.is_true(call(m, 'signal', 'a', 'go', 5))
      assert.is_nil(deploy(m, module([[return flow.step('count', count) + flow.wait('go')
        + flow.step('time', function(ctx) return os.time() and math.random() and count(ctx) end)]], 2)))
      assert.same({ name = 'f', state = 'ended', step = 'time', result = 8 }, flow(m))
    end)
  end

  for body, step in pairs {
    ["flow.step('x', function() error('bug') end)"] = 'x',
    ["flow.sleep(0) flow.step('x', function() while true do end end)"] = 'x',
    ["flow.sleep(0) flow.task('jbo')"] = 'jbo',
    ["flow.step('count', count) error('bug')"] = 'count',
  } do
    it('shows the step in or after which it failed: ' .. body, function()
      local m = started(body)
      assert.same({ 'failed', step }, { flow(m).state, flow(m).step })
    end)
  end

  it('does not show the step of another flow when its entry is skipped', function()
    local m = started("flow.wait('go') flow.sleep(10)")
    call(m, 'start', 'b')
    call(m, 'signal', 'b', 'go')
    assert(m:call('m.signal', 'a', 'go'))
    C.machine_skip(m.m, m.index + 1)
    settle(m)
    assert.same({ 'failed', 'go' }, { flow(m).state, flow(m).step })
  end)

  it('gets every error that a worker may report', function()
    local m, data, kept = started "return flow.task('job')", 1, 0
    for depth = 1, 28 do
      data = { data }
      call(m, 'start', 'f' .. depth)
    end
    report(m, take(m)[1], true)
    for depth = 1, 28 do
      report(m, take(m)[1], nil, { code = 'NO', data = data, retry = false })
      local ended = flow(m, 'f' .. depth)
      assert.same({ 'ended', 'NO' }, { ended.state, ended.error.code })
      if ended.error.data then assert.same(data, ended.error.data) else assert.matches('data was dropped', ended.error.message) end
      data, kept = data[1], kept + (ended.error.data and 1 or 0)
    end
    assert.equal(26, kept)
    assert.equal(29, #m:query('m.tasks.list', { flows = true }).rows)
  end)

  it('shortens the message of a refusal between characters', function()
    local m = started "flow.step('x', function(ctx) ctx.fail('NO', 'x' .. ('\\195\\169'):rep(1000)) end)"
    assert.matches('\169$', flow(m).error.message)
  end)

  it('may have 1,000 steps, and no more #long', function()
    local m = started("local n for i = 1, input do n = flow.step('count', count) end return n", 1000)
    assert.equal(1000, flow(m).result)
    call(m, 'start', 'b', 1001)
    assert.same({ 'failed', 'QUOTA' }, { flow(m, 'b').state, flow(m, 'b').error.code })
  end)

  it('leaves one row when it ends, which expires', function()
    local m = started("flow.step('x', function() return 1 end) flow.wait('go', '2d')", 1, "m.flows.g = { run = m.flows.f, keep = '7d' }")
    call(m, 'signal', 'a', 'go')
    settle(m, DAY)
    assert.is_nil(flow(m))
    local before = rows(m)
    call(m, 'start', 'a', 1, 'g')
    call(m, 'signal', 'a', 'go')
    assert.equal(before + 4, rows(m)) -- the row, two for its deadline, and the count of endings of `g`
    settle(m, 7 * DAY - 1)
    assert.equal('ended', flow(m).state)
    settle(m, 1)
    assert.equal(before + 1, rows(m))
  end)

  it('gives each of its tasks another key', function()
    local m = started "flow.task('job') flow.task('job')"
    call(m, 'start', 'b')
    local keys = {}
    for _ = 1, 4 do
      local task = take(m)[1]
      assert.is_nil(keys[task.key])
      keys[task.key] = report(m, task, true)
    end
  end)

  it('has the same key for the same task after a restore, and no definite errors', function()
    local old = started("return flow.task(flow.wait('go'))", nil, 'm.tasks.other = {}')
    local same, other = through_snapshot(old), through_snapshot(old)
    for _, restored in ipairs { same, other } do
      C.machine_hold_work(restored.m)
      assert.is_true(call(restored, 'tasks.release'))
    end
    call(old, 'signal', 'a', 'go', 'job')
    call(same, 'signal', 'a', 'go', 'job')
    call(other, 'signal', 'a', 'go', 'other')
    local key, task = take(old)[1].key, take(same)[1]
    assert.equal(key, task.key)
    assert.not_equal(key, call(other, 'other.take', 'lease', 1).tasks[1].key)
    report(same, task, nil, { code = 'DECLINED', definite = true, retry = false })
    assert.is_false(flow(same).error.definite)
  end)

  it('fails if its entry is skipped, and keeps the signal that woke it', function()
    local m = started "return flow.wait('go')"
    assert.is_true(m:call('m.signal', 'a', 'go', 7))
    C.machine_skip(m.m, m.index + 1)
    settle(m)
    assert.same({ 'failed', 'SKIPPED' }, { flow(m).state, flow(m).error.code })
    call(m, 'tasks.retry', 'a')
    assert.equal(7, flow(m).result)
  end)

  it('can end beyond the quota, but not start', function()
    local m = started("flow.wait('go') return #flow.step('x', function() return ('x'):rep(input) end)", 10)
    call(m, 'start', 'b', 1000)
    assert(m:limit('quota', 1))
    assert.equal('QUOTA', code(m:call('m.start', 'c')))
    assert.equal('QUOTA', code(m:call('m.signal', 'a', 'early')))
    call(m, 'signal', 'a', 'go')
    call(m, 'signal', 'b', 'go')
    assert.same({ 10, 1000 }, { flow(m).result, flow(m, 'b').result })
  end)

  it('is declared as a function, or as run and keep', function()
    for text, message in pairs { ['7'] = 'flows', ['{ f = 7 }'] = 'flows.f', ['{ f = {} }'] = 'run', ["{ ['a b'] = print }"] = 'a name',
      ["{ f = { run = print, keep = 'long' } }"] = 'keep', ["{ f = { run = print, kepe = '1d' } }"] = 'kepe' } do
      local source = ("return { name = 't', version = 1, commands = { c = print }, flows = %s }"):format(text)
      assert.matches(message, machine.refusal(source), 1, true)
    end
  end)

  it('runs as the manual shows it', function()
    local file = assert(io.open 'lua/help/flows.md')
    local source, change = file:read '*a':match '```lua\n(.-)```.*```lua\n(.-)```'
    file:close()
    local m = machine.new { m = source }
    local function work(name, result)
      local task = call(m, name .. '.take', name, 1).tasks[1]
      call(m, name .. '.report', { { id = task.id, key = task.key, attempt = 1, result = result } })
    end
    call(m, 'order', 'a', 'book')
    call(m, 'order', 'b', 'book')
    assert.is_nil(deploy(m, (source:gsub('version = 1', 'version = 2'):gsub('  if flow.wait', change .. '%0'))))
    assert.is_true(call(m, 'cancel', 'a'))
    settle(m, 3600 * 1000)
    work('ship', 'shipped')
    assert.same({ 'cancelled', 'shipped' }, { m:query('m.progress', 'a').result, m:query('m.progress', 'b').result })
  end)
end)

describe('an operator', function()
  local BODY = [[
    if input == 'fail' then flow.step('x', function(ctx) assert(ctx.db.rows:has('count')) end) end
    if input == 'task' then flow.task('job', 1) elseif input == 'sleep' then flow.sleep('1h') end
    return input]]
  local m
  before_each(function()
    m = machine.new { m = module(BODY, 1, 'm.commands.count, m.flows.g = count, m.flows.f') }
    for _, id in ipairs { 'end', 'fail', 'task' } do call(m, 'start', id, id) end
    call(m, 'start', 'sleep', 'sleep', 'g')
  end)

  local function ids(options)
    local list = {}
    options.flows, options.limit = true, 1
    repeat
      local page = assert(m:query('m.tasks.list', options))
      for _, row in ipairs(page.rows) do list[#list + 1] = row.id end
      options.page = page.next
    until not page.next
    return table.concat(list, ' ')
  end

  it('counts and lists flows', function()
    assert.same({ open = 2, failed = 1 }, m:query('m.tasks.counts').flows)
    assert.equal('fail sleep task end', ids {})
    assert.equal('sleep task', ids { state = 'open' })
    assert.equal('fail', ids { state = 'failed' })
    assert.equal('end', ids { state = 'ended' })
    assert.equal('sleep', ids { name = 'g' })
    assert.same({ { id = 'end', name = 'f', state = 'ended', since = m.now, result = 'end' } },
      m:query('m.tasks.list', { flows = true, state = 'ended' }).rows)
  end)

  it('retries a failed flow, but does not wake an open one', function()
    call(m, 'tasks.retry', 'fail')
    assert.equal('failed', flow(m, 'fail').state)
    call(m, 'count')
    call(m, 'tasks.retry', 'fail')
    assert.equal('fail', flow(m, 'fail').result)
    assert.is_false(call(m, 'tasks.retry', 'sleep'))
    assert.equal('NOT_FOUND', code(m:call('m.tasks.retry', 'end')))
  end)

  it('cancels a flow together with its task or timer', function()
    for _, id in ipairs { 'fail', 'task', 'sleep' } do
      call(m, 'tasks.cancel', id)
      assert.same({ 'ended', 'CANCELLED' }, { flow(m, id).state, flow(m, id).error.code })
      assert.equal('NOT_FOUND', code(m:call('m.tasks.cancel', id)))
    end
    assert.same({}, m:query('m.tasks.list', { limit = 10 }).rows)
    assert.same({ open = 0, failed = 0 }, m:query('m.tasks.counts').flows)
    assert.equal(m.now + DAY, tonumber(m:status().next_due_ms))
  end)

  it("cancels a flow's task, and the flow gets the error", function()
    m = started "return select(2, flow.task('job', 1)).code"
    call(m, 'tasks.cancel', m:query('m.tasks.list', { limit = 1 }).rows[1].id)
    assert.equal('CANCELLED', flow(m).result)
  end)
end)

describe('a deploy under open flows', function()
  local OLD = "flow.step('count', count) flow.wait('go') return 'old'"
  after_each(function() C.machine_sweep_rows = C.MACHINE_SWEEP_ROWS end)

  for _, case in ipairs {
    { "flow.step('count', count) flow.wait('start')", "step 2 of f was flow.wait('go'), but version 2 calls flow.wait('start') there" },
    { "flow.task('count') flow.wait('go')", "step 1 of f was flow.step('count'), but version 2 calls flow.task('count') there" },
    { "pcall(flow.sleep, 1) flow.step('count', count) flow.wait('go')", "step 1 of f was flow.step('count'), but version 2 calls flow.sleep" },
    { "flow.step('count', count)", "step 2 of f was flow.wait('go'), but version 2 returns there" },
    { "flow.step('count', count) error('bug')", "step 2 of f was flow.wait('go'), but version 2 raises \"module.lua:3: bug\"" },
    { 'while true do end', 'budget' },
  } do
    it('is refused for ' .. case[1], function()
      local m = started(OLD)
      local err = deploy(m, module(case[1], 2))
      assert.equal('CONFLICT', err.code)
      for _, part in ipairs { case[2], "'a'", 'flow.version', 'cancel' } do assert.matches(part, err.message, 1, true) end
      call(m, 'signal', 'a', 'go')
      assert.equal('old', flow(m).result)
      assert.is_nil(deploy(m, module(case[1], 2)))
    end)
  end

  it('takes one entry, and may change what follows the saved steps', function()
    local m = started(OLD)
    assert.is_false(send(m, module("flow.step('count', error) flow.wait('go', 5) return 'new'", 2)).migrating)
    call(m, 'signal', 'a', 'go')
    assert.equal('new', flow(m).result)
  end)

  it('checks each flow with a fresh module', function()
    local m = started(OLD)
    call(m, 'start', 'b')
    assert.is_nil(deploy(m, module('assert(not seen) seen = true ' .. OLD, 2)))
  end)

  it('checks a reload that keeps the version', function()
    local m = started(OLD)
    assert.equal('CONFLICT', deploy(m, module "flow.wait('go')", true).code)
  end)

  it('is not blocked by a failed flow, which fails again if it does not fit', function()
    local m = started "flow.step('count', count) error('bug')"
    assert.is_nil(deploy(m, module("flow.step('other', count)", 2)))
    assert.matches("step 1 of f was flow.step('count')", flow(m).error.message, 1, true)
    assert.same({ 'failed', 1 }, { flow(m).state, (m:query('m.row', 'count')) })
  end)

  it('continues more failed flows than one entry can', function()
    local m = machine.new { m = module "error('bug')" }
    call(m, 'many', 1, 450)
    assert(m:limit('budget', 100000))
    assert.is_nil(deploy(m, module("assert(input % 3 == 0)", 2)))
    assert.same({ open = 0, failed = 300 }, m:query('m.tasks.counts').flows)
  end)

  for _, case in ipairs { { 'm.flows.f = nil', "flow 'f'" }, { 'm.tasks = nil', "task 'job'" },
    { 'm.tasks, m.flows = nil', 'tasks and flows' } } do
    it('is refused for ' .. case[1] .. ' until the work has ended', function()
      local m = started "flow.task('job', 1)"
      local text = module("flow.task('job', 1)", 2, case[1])
      local err = deploy(m, text)
      assert.equal('CONFLICT', err.code)
      assert.matches(case[2], err.message, 1, true)
      report(m, take(m)[1], true)
      assert.is_nil(deploy(m, text))
      settle(m, DAY)
      assert.equal(2, version(m))
    end)
  end

  it('does not drop a flow that has no timer or task, or has failed', function()
    for _, body in ipairs { "flow.wait('go')", "error('bug')" } do
      local m = started(body)
      assert.equal('CONFLICT', deploy(m, module('', 2, 'm.flows = nil')).code)
      assert.equal('CONFLICT', deploy(m, module('', 2, 'm.tasks, m.flows = nil')).code)
    end
  end)

  local MIGRATE = "m.migrate = { [m.version] = function(ctx) if ctx.db.rows:add('migrated', 1) < 3 then return 'more' end end }"
  for _, case in ipairs { { 'without migrate', 2, '' }, { 'after migrate', 2, MIGRATE, 3 }, { 'in a reload', 1, '' } } do
    it('checks many flows in portions ' .. case[1] .. ', across snapshots', function()
      C.machine_sweep_rows = 5
      local m = machine.new { m = module(OLD) }
      call(m, 'many', 1, 23)
      assert.is_true(send(m, module("if input == 23 then return end " .. OLD, case[2], case[3]), true).migrating)
      assert.equal('BUSY', code(m:call('m.signal', '000001', 'go')))
      assert.equal(not case[4] or nil, m:info().migration.checking)
      local err
      m, err = finish(m, through_snapshot)
      assert.matches("'000023'", err.message)
      assert.same({ 1 }, { version(m), (m:query('m.row', 'migrated')) })
      assert.is_true(send(m, module(OLD:gsub('old', 'new'), case[2], case[3]), true).migrating)
      m, err = finish(m, through_snapshot)
      assert.is_nil(err)
      assert.equal(case[4], m:query('m.row', 'migrated'))
      call(m, 'signal', '000023', 'go')
      assert.equal('new', flow(m, '000023').result)
    end)
  end

  it('is undone by an abort between two portions', function()
    C.machine_sweep_rows = 5
    local m = machine.new { m = module(OLD) }
    call(m, 'many', 1, 23)
    assert.is_true(send(m, module(OLD:gsub('old', 'new'), 2)).migrating)
    assert.is_true(m:entry(8, machine.pack { kind = 'machine', mount = 'm', expect = m:code_hash 'm', undeploy = false, abort = true }))
    m = finish(m, through_snapshot)
    call(m, 'signal', '000001', 'go')
    assert.equal('old', flow(m, '000001').result)
    assert.is_nil(deploy(m, module(OLD, 2, MIGRATE)))
    assert.equal(3, m:query('m.row', 'migrated'))
  end)

  it('checks the flows that began while its indexes were built, and discards those if it is refused', function()
    C.machine_sweep_rows = 5
    local m = machine.new { m = module("flow.wait('go')", 1,
      'function m.commands.fill(ctx, v) for i = 1, 20 do ctx.db.rows:put(i, { v = v }) end end') }
    local function text(body)
      return module(body, 2, "m.state.rows = { row = '[v:any] ...', index = { v = 'v' } } "
        .. "function m.queries.with(ctx, v) return ctx.db.rows:count('v', v) end")
    end
    call(m, 'fill', 1)
    assert.is_true(send(m, text "if input < 12 then flow.wait('go') end").migrating)
    local entry = m.index
    call(m, 'many', 1, 12)
    local err
    m, err = finish(m, through_snapshot)
    assert.matches("'000012'", err.message)
    assert.same({ { entry = entry, mount = 'm', failed = err } }, m:info().migrations)
    call(m, 'fill', 2)
    assert.is_nil(deploy(m, text "flow.wait('go')"))
    assert.same({ 0, 20 }, { m:query('m.with', 1), (m:query('m.with', 2)) })
  end)

  it('checks 100,000 sleeping flows, for which nothing is due #long', function()
    local m = machine.new { m = module "flow.sleep('1h')" }
    for i = 0, 100 do call(m, 'many', i * 1000 + 1, i * 1000 + 1000) end
    assert.equal(m.now + 3600 * 1000, tonumber(m:status().next_due_ms))
    assert.is_nil(deploy(m, module("flow.sleep('2h')", 2)))
    assert.same({ open = 101000, failed = 0 }, m:query('m.tasks.counts').flows)
  end)
end)

-- The source of a random flow. It appends all that it sees to `log`, and its branches and loops depend on that.
local function random_body(random)
  local function block(depth)
    local lines = {}
    for i = 1, random(1, 4) do
      local signal = random(2)
      local simple = { "see(flow.step('count', count))", "see(flow.task('job', #log))", ('flow.sleep(%d)'):format(random(0, 30)),
        ("see(flow.wait('s%d'))"):format(signal), ("see(flow.wait('s%d', %d))"):format(signal, random(0, 30)),
        "see(flow.step('odd', function(ctx) if #log % 3 == 0 then count(ctx) ctx.fail('ODD') end return #log end))" }
      local nested = { 'for _ = 1, 1 + #log %% 3 do %s end', 'if #log %% 2 == 0 then %s end', 'see(pcall(function() %s end))',
        'see(xpcall(function() %s end, function(err) flow.sleep(1) return err end))' }
      lines[i] = depth < 3 and random(3) == 1 and nested[random(#nested)]:format(block(depth + 1)) or simple[random(#simple)]
    end
    return table.concat(lines, ' ')
  end
  return ([[local log = {} local function see(value, err) log[#log + 1] = err and err.code or tostring(value) end
    see(pcall(function() %s end)) %s return table.concat(log, ' ')]]):format(block(1), block(1))
end

-- The same flow as a coroutine, which is never replayed.
local function model_of(body)
  local model = { now = 0, count = 0, signals = { s1 = {}, s2 = {} } }
  local ctx = { fail = function(name) error { code = name } end }
  local function pause(waits)
    model.waits = waits
    return coroutine.yield()
  end
  local steps = { task = function(_, input) return pause { input = input } end }
  function steps.sleep(ms) if ms > 0 then pause { deadline = model.now + ms } end end
  function steps.step(_, f)
    local before, ok, value = model.count, pcall(f, ctx)
    if ok then return value end
    model.count = before
    error(value)
  end
  function steps.wait(name, ms)
    if model.signals[name][1] or ms == 0 then return table.remove(model.signals[name], 1) end
    return pause { signal = name, deadline = ms and model.now + ms }
  end
  local function count()
    model.count = model.count + 1
    return model.count
  end
  -- Plain xpcall cannot yield in its handler.
  local function xpcall(f, handler)
    local ok, err = pcall(f)
    return ok, not ok and handler(err) or nil
  end
  local thread = coroutine.create(assert(loadstring('local flow, count, xpcall = ... ' .. body)))
  function model.resume(...)
    model.waits = {}
    local ok, value = coroutine.resume(thread, ...)
    if coroutine.status(thread) == 'dead' then model.ended = ok and { result = value } or { code = value.code } end
  end
  model.resume(steps, count, xpcall)
  return model
end

describe('a random flow', function()
  it('behaves like a coroutine, across snapshots and deploys', function()
    for seed in seeds.each(seeds.range(400)) do
      math.randomseed(seed)
      local body = random_body(math.random)
      local m, model, place = started(body), model_of(body), 'seed ' .. seed
      while not model.ended do
        assert.equal('open', flow(m).state, place)
        local action, waits = math.random(20), model.waits
        if action == 1 then
          m = through_snapshot(m)
        elseif action == 2 then
          assert.is_nil(deploy(m, module(body, version(m) + 1)), place)
        elseif action < 8 then
          local name = 's' .. math.random(2)
          if #model.signals[name] < 40 then
            if waits.signal == name then model.resume(m.index) else table.insert(model.signals[name], m.index) end
            call(m, 'signal', 'a', name, m.index, { buffer = true })
          end
        elseif waits.input then
          local task, err = take(m)[1], action < 12 and { code = 'REFUSED', message = '', retry = false } or nil
          assert.equal(waits.input, task.input, place)
          report(m, task, not err and action or nil, err)
          model.resume(not err and action or nil, err)
        elseif waits.deadline then
          local ms = math.min(math.random(20), waits.deadline - model.now)
          model.now = model.now + ms
          settle(m, ms)
          if model.now == waits.deadline then model.resume(nil) end
        end
        assert.equal(model.count, m:query('m.row', 'count') or 0, place)
      end
      local ended = flow(m)
      assert.same({ 'ended', model.ended }, { ended.state, { result = ended.result, code = ended.error and ended.error.code } }, place)
    end
  end)
end)
