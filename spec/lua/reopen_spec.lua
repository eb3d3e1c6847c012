-- The kept history of a flow that has ended with an error, and what operators can do with it; ending a wait; signals without a buffer.
local core = require 'spec.support.core'
local flows = require 'spec.support.flows'
local machine = require 'spec.support.machine'
local reached = require 'spec.support.reached'
local C = core.load 'machine/work_counts.h'

local module, settle, call, started, flow = flows.module, flows.settle, flows.call, flows.started, flows.flow
local code, take, report, deploy = flows.code, flows.take, flows.report, flows.deploy

local DAY = 24 * 3600 * 1000
local DECLINED, UNKNOWN = { code = 'DECLINED', definite = true, retry = false }, { code = 'LOST', definite = false, retry = false }

-- The step `gate` refuses until the command `open` has run.
local GATED = [[
  flow.step('count', count)
  return flow.step('gate', function(ctx) return ctx.db.rows:get 'open' or ctx.fail('CLOSED', 'not yet') end)]]
local OPEN = "function m.commands.open(ctx) ctx.db.rows:put('open', 'through') end "

local function show(m, id) return assert(m:query('m.tasks.history', id or 'a')) end

local function history_bytes(m)
  local bytes = 0
  for key, value in pairs(reached.rows(m)) do
    if reached.is_history(key) then bytes = bytes + #key + #value + 56 end
  end
  return bytes
end

local function reopen_and_retry(m)
  local facts = call(m, 'tasks.reopen', 'a')
  assert.is_true(call(m, 'tasks.retry', 'a'))
  return facts
end

local function limit_state(m, runtime, bytes) assert(m:entry(C.ENTRY_RUNTIME, machine.pack(runtime) .. machine.pack(bytes))) end

describe('the history of a flow that has ended with an error', function()
  it('is shown with its input, also after a restart, until its keep is over', function()
    local m = flows.through_snapshot(started(GATED, { item = 'tea' }))
    local shown = show(m)
    assert.same({ 'ended', true, { item = 'tea' }, 1 }, { shown.state, shown.kept, shown.input, shown.version })
    assert.same({ 1, 'CLOSED' }, { shown.history[1].result, shown.history[2].error.code })
    assert.is_true(m:query('m.tasks.list', true, 'error').rows[1].kept)
    settle(m, DAY - 1000)
    assert.is_true(show(m).kept)
    settle(m, 1000)
    assert.equal(0, history_bytes(m))
  end)

  it('is not kept of a flow that succeeds, restarts or is cancelled, even after an unknown outcome', function()
    for _, ending in ipairs { 'return 1', "flow.restart 'again'", "flow.wait 'never'" } do
      local m = started("if input then flow.wait 'never' end flow.task 'job' " .. ending)
      report(m, take(m)[1], nil, UNKNOWN)
      if ending:find 'never' then call(m, 'tasks.cancel', 'a') end
      assert.equal(0, history_bytes(m), ending)
    end
  end)

  it('goes when the flow is replaced, the service is undeployed, or it has no flows any more', function()
    local function ended()
      local m = started('if input then flow.wait "never" end return nil, "no"', nil,
        "function m.commands.replace(ctx) ctx.start('f', 'a', 1, { replace = true }) end")
      assert.is_true(history_bytes(m) > 0)
      return m
    end
    local replaced, undeployed, plain = ended(), ended(), ended()
    call(replaced, 'replace')
    assert(undeployed:entry(8, machine.pack { kind = 'machine', mount = 'm', undeploy = true, expect = undeployed:code_hash 'm' }))
    assert.is_nil(deploy(plain, "return { name = 'm', version = 2, state = { rows = 'map' }, commands = { f = function() end } }"))
    assert.same({ 0, 0, 0 }, { history_bytes(replaced), history_bytes(undeployed), history_bytes(plain) })
  end)

  it('stays if a migration replaces the flow, and then fails', function()
    local m = started(GATED)
    local migrate = [[m.migrate = { [m.version] = function(ctx)
      if ctx.flow('a').state == 'open' then error 'second step' end
      ctx.start('f', 'a', nil, { replace = true })
      return 'more'
    end }]]
    assert.equal('SCRIPT_ERROR', deploy(m, module(GATED, 2, migrate)).code)
    assert.is_true(show(m).kept)
  end)

  it('is not mixed with that of the flow that it has replaced', function()
    local m = started("if input then return nil, 'at once' end " .. GATED, nil,
      "function m.commands.replace(ctx) ctx.start('f', 'a', 1, { replace = true }) end")
    local before = history_bytes(m)
    call(m, 'replace')
    assert.is_true(show(m).kept and history_bytes(m) < before - 200)
  end)

  it('is not displaced by the unknown outcomes of flows that have gone on', function()
    local m = started "flow.task 'job' flow.wait 'never'"
    report(m, take(m)[1], nil, UNKNOWN)
    assert.equal(0, history_bytes(m))
  end)

  it('makes room for newer ones, and is not kept if it exceeds the bound alone', function()
    local m = machine.new { m = module "return nil, 'no'" }
    local bound = 64 * 1024
    limit_state(m, 8, 16 * bound)
    for i = 1, 10 do call(m, 'start', 'f' .. i, ('x'):rep(bound / 5)) end
    call(m, 'start', 'large', ('x'):rep(bound))
    local kept = {}
    for i = 1, 10 do kept[#kept + 1] = show(m, 'f' .. i).kept and i or nil end
    assert.same({ 7, 8, 9, 10 }, kept)
    assert.is_false(show(m, 'large').kept)
    assert.is_true(history_bytes(m) <= bound)
    assert.equal('CONFLICT', code(m:call('m.tasks.reopen', 'f1')))
  end)

  it('changes no answer, charge or limit, also in a full state', function()
    local source = module([[
      flow.step('grow', function(ctx) ctx.db.rows:put(flow.id, input) end)
      flow.step('timer', function(ctx) return ctx.after(1e9, 'never') end)
      return flow.task('job', input)]], 1, 'm.timers = { never = function() end }')
    local old, new = machine.new { runtime = 7, m = source }, machine.new { runtime = 8, m = source }
    limit_state(old, 7, 256 * 1024)
    limit_state(new, 8, 256 * 1024)
    new.index, new.now = old.index, old.now
    local refusals = 0
    local function on_both(name, ...)
      local outcomes = {}
      for i, m in ipairs { old, new } do
        local spent = m.own:spent()
        local result, err = m:call('m.' .. name, ...)
        settle(m)
        outcomes[i] = { result = result, err = err, charge = m.own:spent() - spent, footprint = tonumber(m:status().footprint) }
      end
      assert.same(outcomes[1], outcomes[2])
      refusals = refusals + (outcomes[1].err and 1 or 0)
      return outcomes[1].result
    end
    for i = 1, 150 do
      on_both('start', 'f' .. i, ('x'):rep(1500))
      for _, task in ipairs(on_both('job.take', 'lease' .. i, 1).tasks) do
        on_both('job.report', { { id = task.id, key = task.key, attempt = task.attempt, error = i % 2 == 0 and UNKNOWN or DECLINED } })
      end
    end
    assert.is_true(refusals > 10 and history_bytes(new) > 8 * 1024 and history_bytes(old) == 0)
  end)
end)

describe('a query that runtime 7 answers within lowered limits', function()
  it('shows an ended flow, even if its history does not fit', function()
    for _, case in ipairs { { 'budget', 100000, 'BUDGET' }, { 'answer_bytes', 1024, 'TOO_LARGE' } } do
      local name, value, refusal = unpack(case)
      local m = started([[
        local data = {}
        for i = 1, 100 do data[i] = {} end
        for _ = 1, 200 do pcall(flow.step, 's', function() return nil, { code = 'NO', data = data } end) end
        return nil, { code = 'NO' }]])
      assert.equal(200, #m:query('m.tasks.history', 'a', 1000).history)
      m:limit(name, value)
      assert.equal(refusal, code(m:query('m.tasks.history', 'a', 1000)))
      assert.equal(1, #m:query('m.tasks.history', 'a', 1).history)
      local shown = assert(m:query('m.tasks.show', 'a', 1000))
      assert.same({ true, 200 }, { shown.kept, shown.steps, shown.history })
    end
  end)

  it('lists all flows, on pages that fit', function()
    local m = started "flow.wait 'x'"
    call(m, 'many', 1, 999)
    assert.equal(1000, #m:query('m.tasks.list', { flows = true, limit = 1000 }).rows)
    m:limit('answer_bytes', 70000)
    local count, page = 0, nil
    repeat
      local answer = assert(m:query('m.tasks.list', { flows = true, limit = 1000, page = page }))
      count, page = count + #answer.rows, answer.next
    until not page
    assert.equal(1000, count)
  end)
end)

describe('a reopened flow', function()
  it('is failed with its steps and signals, and repeats its last step at a retry', function()
    local m = started("flow.wait 'go' flow.step('gate', function(ctx) return ctx.db.rows:get 'open' or ctx.fail 'CLOSED' end) "
      .. "return #flow.wait 'large'", nil, OPEN)
    call(m, 'signal', 'a', 'large', ('x'):rep(1000))
    call(m, 'signal', 'a', 'go')
    local history = show(m).history
    assert.same({ compensates = false, cancelled = false, repeats = true }, call(m, 'tasks.reopen', 'a'))
    assert.same({ 'failed', 'CLOSED', history }, { flow(m).state, flow(m).error.code, show(m).history })
    assert.same({ 0, 0 }, { history_bytes(m), m:query('m.tasks.counts').endings.error })
    call(m, 'open')
    call(m, 'tasks.retry', 'a')
    assert.equal(1000, flow(m).result)
  end)

  it('is no longer listed for its unhandled signals', function()
    local m = started "flow.wait 'go' return nil, 'no'"
    call(m, 'signal', 'a', 'other')
    call(m, 'signal', 'a', 'go')
    assert.equal(1, #m:query('m.tasks.list', true, 'unhandled').rows)
    call(m, 'tasks.reopen', 'a')
    assert.same({ rows = {} }, (m:query('m.tasks.list', true, 'unhandled')))
  end)

  it('continues after the next deploy, without repeating earlier steps, and can end and be reopened again', function()
    local m = started(GATED, nil, OPEN)
    reopen_and_retry(m)
    assert.same({ 'ended', true }, { show(m).state, show(m).kept })
    call(m, 'tasks.reopen', 'a')
    call(m, 'open')
    assert.is_nil(deploy(m, module(GATED, 2, OPEN)))
    assert.same({ 'through', 1 }, { flow(m).result, m:query('m.row', 'count') })
  end)

  it('does not repeat a step or task whose error it has caught', function()
    local step = started("pcall(flow.step, 'gate', function(ctx) if not ctx.db.rows:get 'open' then ctx.fail 'CLOSED' end count(ctx) end) "
      .. "return nil, 'own'", nil, OPEN)
    local task = started "flow.task 'job' return nil, 'own'"
    call(step, 'open')
    report(task, take(task)[1], nil, DECLINED)
    assert.same({ false, false }, { reopen_and_retry(step).repeats, reopen_and_retry(task).repeats })
    assert.same({ 'ended', 'ended' }, { flow(step).state, flow(task).state })
    assert.is_nil((step:query('m.row', 'count')))
  end)

  it('repeats only the failed tasks of its last flow.tasks, with their keys and inputs', function()
    local m = started [[
      flow.task('job', 'earlier')
      local results, errors = flow.tasks { { 'job', 1 }, { 'job', 2 }, { 'job', 3 } }
      if errors then return nil, errors[1] end
      return results]]
    report(m, take(m)[1], nil, DECLINED)
    local first = take(m, 3)
    report(m, first[1], nil, DECLINED)
    report(m, first[2], 'two')
    report(m, first[3], nil, UNKNOWN)
    reopen_and_retry(m)
    local again = {}
    for _, task in ipairs(take(m, 9)) do
      again[task.input] = task.key
      report(m, task, task.input)
    end
    assert.same({ [1] = first[1].key, [3] = first[3].key }, again)
    assert.same({ 1, 'two', 3 }, flow(m).result)
  end)

  it('has an unknown outcome for good, also if the repeated task is refused or cancelled', function()
    local m = started "return flow.task 'job'"
    report(m, take(m)[1], nil, UNKNOWN)
    reopen_and_retry(m)
    report(m, take(m)[1], nil, DECLINED)
    assert.same({ 'DECLINED', false }, { flow(m).error.code, flow(m).error.definite })
    settle(m, DAY / 2)
    reopen_and_retry(m)
    call(m, 'tasks.cancel', show(m).tasks[1])
    assert.same({ 'CANCELLED', false }, { flow(m).error.code, flow(m).error.definite })
  end)

  for _, moment in ipairs { 'before it is reopened', 'before it is retried', 'after it is retried' } do
    it('uses a late result that comes ' .. moment, function()
      local m = started "return flow.task 'job'"
      local task = take(m)[1]
      report(m, task, nil, UNKNOWN)
      if moment == 'before it is reopened' then report(m, task, 'late') end
      call(m, 'tasks.reopen', 'a')
      if moment == 'before it is retried' then report(m, task, 'late') end
      call(m, 'tasks.retry', 'a')
      if moment == 'after it is retried' then report(m, task, 'late') end
      assert.equal('late', flow(m).result)
      assert.same({ {}, { late = 0, unknown = 0 } }, { take(m), m:query('m.tasks.counts').outcomes.job })
    end)
  end

  for _, declaration in ipairs { '{ tries = 1 }', '{ done = function(ctx) count(ctx) end }' } do
    it('never repeats a task ' .. declaration .. ', but uses its late result', function()
      local m = started("return flow.task 'job'", nil, 'm.tasks.job = ' .. declaration)
      local task = take(m)[1]
      report(m, task, nil, UNKNOWN)
      assert.is_false(reopen_and_retry(m).repeats)
      assert.same({ {}, 'LOST' }, { take(m), flow(m).error.code })
      report(m, task, 'late')
      reopen_and_retry(m)
      assert.same({ 'late', declaration:find 'done' and 1 }, { flow(m).result, (m:query('m.row', 'count')) })
      assert.equal(declaration:find 'done' and 1 or 0, m:query('m.tasks.counts').outcomes.job.late)
    end)
  end

  it('shows `cancel` the steps as they were, and keeps how far that got', function()
    local m = started("return flow.task('job', 'do')", nil, OPEN .. [[
      m.flows.f = { run = m.flows.f, cancel = function(flow, _, steps)
        flow.step('count', count)
        flow.step('gate', function(ctx) return ctx.db.rows:get 'open' or ctx.fail('CLOSED', steps[1].error.code) end)
      end }]])
    report(m, take(m)[1], nil, UNKNOWN)
    assert.is_true(call(m, 'tasks.reopen', 'a').compensates)
    assert.is_true(call(m, 'tasks.cancel', 'a'))
    assert.same({ {}, 'LOST' }, { take(m), flow(m).error.message })
    assert.same({ compensates = true, cancelled = true, repeats = true }, call(m, 'tasks.reopen', 'a'))
    call(m, 'open')
    assert.is_true(call(m, 'tasks.cancel', 'a'))
    assert.same({ 'CANCELLED', 1 }, { flow(m).error.code, m:query('m.row', 'count') })
    assert.equal('CONFLICT', code(m:call('m.tasks.reopen', 'a')))
  end)

  it('gives `cancel` a late result', function()
    local m = started("return flow.task 'job'", nil,
      "m.flows.f = { run = m.flows.f, cancel = function(flow, _, steps) flow.task('job', steps[1].result) end }")
    local task = take(m)[1]
    report(m, task, nil, UNKNOWN)
    report(m, task, 'late')
    call(m, 'tasks.reopen', 'a')
    call(m, 'tasks.cancel', 'a')
    assert.equal('late', take(m)[1].input)
  end)

  it('has no definite errors after a restore', function()
    local m = started "return flow.task 'job'"
    report(m, take(m)[1], nil, DECLINED)
    m = flows.through_snapshot(m)
    C.machine_hold_work(m.m)
    call(m, 'tasks.release')
    reopen_and_retry(m)
    report(m, take(m)[1], nil, DECLINED)
    assert.is_false(flow(m).error.definite)
  end)

  it('gives `cancel` no definite error after a restore, because the old cluster may have repeated the task', function()
    local m = started("return flow.task 'job'", nil,
      "m.flows.f = { run = m.flows.f, cancel = function(_, _, steps) return nil, tostring(steps[1].error.definite) end }")
    report(m, take(m)[1], nil, DECLINED)
    local restored = flows.through_snapshot(m)
    C.machine_hold_work(restored.m)
    for _, one in ipairs { m, restored } do
      call(one, 'tasks.reopen', 'a')
      call(one, 'tasks.cancel', 'a')
    end
    assert.same({ 'true', 'false' }, { flow(m).error.message, flow(restored).error.message })
  end)

  it('is refused if it is unknown, open, has succeeded or is no longer declared; and blocks a deploy only once it is reopened', function()
    local OTHER = "m.flows.g = function() return nil, 'no' end"
    local m = started("if input then flow.wait 'never' end", nil, OTHER)
    call(m, 'start', 'open', true)
    call(m, 'start', 'g', nil, 'g')
    assert.is_nil(deploy(m, module("if input then flow.wait 'never' end", 2)))
    for id, expected in pairs { none = 'NOT_FOUND', a = 'CONFLICT', open = 'CONFLICT', g = 'CONFLICT' } do
      assert.equal(expected, code(m:call('m.tasks.reopen', id)), id)
    end
    assert.is_nil(deploy(m, module("if input then flow.wait 'never' end", 3, OTHER)))
    call(m, 'tasks.reopen', 'g')
    assert.equal('CONFLICT', deploy(m, module("if input then flow.wait 'never' end", 4)).code)
  end)

  it('does not exist before runtime 8', function()
    local m = machine.new { runtime = 7, m = module(GATED) }
    call(m, 'start', 'a')
    assert.equal('UNKNOWN_COMMAND', code(m:call('m.tasks.reopen', 'a')))
    limit_state(m, 8, 0)
    assert.is_false(show(m).kept)
    assert.equal('CONFLICT', code(m:call('m.tasks.reopen', 'a')))
  end)
end)

describe('a `cancel` that has ended on an unknown outcome', function()
  -- It refunds each charge, and refuses while the outcome of one is unknown. `before` runs first.
  local function cancelled(runtime, before)
    local m = machine.new { runtime = runtime, m = module("flow.tasks { { 'job' }, { 'job' } }", 1, ([[
      m.flows.f = { run = m.flows.f, cancel = function(flow, _, steps)
        %s
        for _, step in ipairs(steps) do
          if step.error and not step.error.definite then error(step.error) end
        end
        for _, step in ipairs(steps) do
          if step.result then flow.task('job', step.result) end
        end
      end }]]):format(before or '')) }
    call(m, 'start', 'a')
    local charges = take(m, 2)
    call(m, 'tasks.cancel', 'a')
    report(m, charges[1], nil, UNKNOWN)
    report(m, charges[2], nil, DECLINED)
    assert.same({ 'ended', 'LOST' }, { flow(m).state, flow(m).error.code })
    return m, charges[1]
  end

  local CONTINUATIONS = {
    ['a retry'] = function(m) call(m, 'tasks.retry', 'a') end,
    ['a cancellation'] = function(m) call(m, 'tasks.cancel', 'a') end,
  }

  for what, continue in pairs(CONTINUATIONS) do
    it(('gets the late result at %s, and keeps a definite error, also after a restore'):format(what), function()
      local m, charge = cancelled()
      report(m, charge, 'receipt')
      m = flows.through_snapshot(m)
      C.machine_hold_work(m.m)
      call(m, 'tasks.release')
      assert.is_true(call(m, 'tasks.reopen', 'a').late)
      continue(m)
      local refunds = take(m, 2)
      assert.same({ 1, 'receipt' }, { #refunds, refunds[1].input })
      report(m, refunds[1], true)
      assert.same({ 'CANCELLED', 0 }, { flow(m).error.code, m:query('m.tasks.counts').outcomes.job.late })
    end)
  end

  it('runs no task again, and gets a result that comes after it was reopened in vain', function()
    local m, charge = cancelled()
    reopen_and_retry(m)
    assert.same({ {}, 'LOST' }, { take(m), flow(m).error.code })
    report(m, charge, 'receipt')
    reopen_and_retry(m)
    assert.equal('receipt', take(m)[1].input)
  end)

  it('gets the late result of a task that was not repeated with its sibling', function()
    local m = started("error(select(2, flow.tasks { { 'once' }, { 'job' } })[1])", nil, [[
      m.tasks.once = { tries = 1 }
      m.flows.f = { run = m.flows.f, cancel = function(flow, _, steps) flow.task('job', steps[1].result or error(steps[1].error)) end }]])
    local once = call(m, 'once.take', 'lease', 1).tasks[1]
    call(m, 'once.report', { { id = once.id, key = once.key, attempt = once.attempt, error = UNKNOWN } })
    report(m, take(m)[1], nil, UNKNOWN)
    reopen_and_retry(m)
    local repeated = take(m)[1]
    call(m, 'tasks.cancel', 'a')
    report(m, repeated, nil, UNKNOWN)
    call(m, 'once.report', { { id = once.id, key = once.key, attempt = once.attempt, result = 'receipt' } })
    reopen_and_retry(m)
    assert.equal('receipt', assert(take(m)[1], 'no refund').input)
  end)

  local function assert_stays_unknown(m)
    for _ = 1, 2 do
      reopen_and_retry(m)
      assert.same({ {}, 'LOST' }, { take(m), flow(m).error.code })
    end
  end

  it('gets none once it has made a step', function()
    local m, charge = cancelled(nil, "flow.step('count', count)")
    report(m, charge, 'receipt')
    assert_stays_unknown(m)
  end)

  it('gets none if the flow has ended before runtime 9, however often it is reopened', function()
    local m, charge = cancelled(8)
    assert(m:entry(C.ENTRY_RUNTIME, machine.pack(9)))
    report(m, charge, 'receipt')
    assert_stays_unknown(m)
  end)

  it('gets none that an operator has dismissed', function()
    local m, charge = cancelled()
    report(m, charge, 'receipt')
    assert.is_true(call(m, 'tasks.cancel', charge.id))
    assert_stays_unknown(m)
  end)

  it('cannot be reopened after an operator has ended it by force', function()
    local m, charge = cancelled()
    call(m, 'tasks.reopen', 'a')
    call(m, 'tasks.cancel', 'a', true)
    report(m, charge, 'receipt')
    assert.same({ 'CONFLICT', {} }, { code(m:call('m.tasks.reopen', 'a')), take(m) })
  end)
end)

describe('an operator', function()
  it('ends a sleep or a timeout, and by repeating that no later one', function()
    local m = started "flow.sleep '3d' if not flow.wait('go', '3d') and not input then flow.restart(true) end"
    for _, step in ipairs { { 1, 0 }, { 2, 0 }, { 1, 1 } } do
      assert.same(step, { show(m).steps, show(m).restarts or 0 })
      assert.is_true(m:call('m.tasks.run', 'a', unpack(step)))
      assert.is_false(call(m, 'tasks.run', 'a', unpack(step)))
      assert.is_false(call(m, 'tasks.run', 'a', 1, 0))
    end
    assert.same({ 'go' }, show(m).awaits)
  end)

  it('cannot end a wait for a task, for a signal alone, or one that has not begun', function()
    for _, body in ipairs { "flow.task 'job'", "flow.wait 'go'" } do
      assert.equal('CONFLICT', code(started(body):call('m.tasks.run', 'a', 1)))
    end
    assert.equal('CONFLICT', code(started("flow.sleep '1d' flow.sleep '1d'"):call('m.tasks.run', 'a', 2)))
  end)
end)

describe('ctx.signal with buffer = false', function()
  local BODY = "return { flow.wait 'go', flow.wait 'go' }"
  local UNBUFFERED = { buffer = false }

  it('delivers only to a flow that waits for it now', function()
    local m = started(BODY)
    assert.is_false(m:call('m.signal', 'a', 'other', 0, UNBUFFERED))
    assert.is_true(m:call('m.signal', 'a', 'go', 1, UNBUFFERED))
    assert.is_false(call(m, 'signal', 'a', 'go', 2, UNBUFFERED))
    assert.is_true(call(m, 'signal', 'a', 'go', 3, UNBUFFERED))
    assert.same({ name = 'f', state = 'ended', step = 'go', result = { 1, 3 } }, flow(m))
  end)

  it('is ignored before runtime 8, like any other fourth argument', function()
    for runtime, options in pairs { [7] = { UNBUFFERED }, [8] = { false, 'text', { buffer = 0 }, { buffer = true } } } do
      for _, option in ipairs(options) do
        local m = machine.new { runtime = runtime, m = module(BODY) }
        call(m, 'start', 'a')
        assert.is_true(call(m, 'signal', 'a', 'other', 0, option))
      end
    end
  end)
end)
