-- `tidelock test`, `check` and `sim` on a service with tasks and flows.
local checker = require 'spec.support.checker'

local SOURCE = checker.read 'spec/cli/tester/checkout.lua'

teardown(checker.close)

-- Each flow of this service ends with an error. Its other variants break the schema of `orders`, and restart for ever.
local REFUSING = [[
local m = { name = 'm', version = 1, state = { orders = { row = 'cents:int' } }, commands = {}, flows = {} }
function m.flows.pay(flow, cents)
  flow.step('record', function(ctx) ctx.db.orders:put(flow.id, { cents = cents }) end)
  return nil, { code = 'NO', message = 'never' }
end
m.commands.buy = { args = 'n:int(1..3)', run = function(ctx, n) ctx.start('pay', 'order ' .. n, n) end }
return m]]
local NEVER_OK = 'm.lua:2: the flow pay was never seen to end without an error (NO: never)'
local BREAKING = REFUSING:gsub('cents = cents', 'cents = cents / 7')
local ENDLESS = REFUSING:gsub('return nil, %b{}', "flow.sleep '1h' flow.restart(cents)")

-- The flows of this service wait for a signal, and undo a step when they are cancelled.
local WAITING = [[
local m = { name = 'm', version = 1, state = { orders = { row = 'cents:int' } }, commands = {}, flows = {} }
m.flows.pay = { run = function(flow) flow.wait({ 'paid', 'left' }, '1h') end,
  cancel = function(flow) flow.step('undo', function(ctx) ctx.db.orders:put(flow.id, { cents = #flow.id }) end) end }
m.commands.buy = { args = 'n:int(1..20)', run = function(ctx, n) ctx.start('pay', 'order ' .. n, n) end }
m.commands.pay = { args = 'n:int(1..20)', run = function(ctx, n) ctx.signal('order ' .. n, 'left') end }
return m]]
local MISSPELT = WAITING:gsub("n, 'left'", "n, 'leftt'")
local BAD_CANCEL = MISSPELT:gsub('#flow.id', '#flow.id / 11')

-- Each command starts four flows, which end in one entry: one well, one with LATE and two with NO. A later one replaces them.
local MIXED = [[
local m = { name = 'm', version = 1, commands = {}, flows = {} }
m.flows.pay = { keep = '1ms', run = function(_, code) return nil, code and { code = code } or nil end }
m.commands.buy = { args = 'n:int(1..3)', run = function(ctx, n)
  for i, code in ipairs { 'NO', 'LATE', false, 'NO' } do ctx.start('pay', n .. ' ' .. i, code, { replace = true }) end
end }
return m]]

local function run(words) return checker.sh(('timeout 600 %s %s 2>&1'):format(checker.BIN, words)) end

-- Writes the service with one change. -> its path, the line of the change
local function changed(from, to)
  local text, line = checker.change(SOURCE, from, to)
  return checker.write('m.lua', text), line
end

local function expect(wanted_status, text, status, said)
  assert.equal(wanted_status, status, said)
  assert.truthy(said:find(text, 1, true), said)
end

describe('tidelock test', function()
  it('lets specs answer tasks', function() expect(0, '16 passed, 0 failed', run 'test spec/cli/tester/tasks.lua') end)
end)

describe('tidelock check', function()
  it('accepts a correct service', function() assert.same({ 0, '' }, { checker.check 'spec/cli/tester/checkout.lua' }) end)

  for _, case in ipairs {
    { "ctx.task('charge'", "ctx.task('charg'", "ctx.task: there is no task 'charg'; did you mean charge?" },
    { "ctx.start('deliver'", "ctx.start('delivery'", "ctx.start: there is no flow 'delivery'; did you mean deliver?" },
    { "flow.task('ship'", "flow.task('mail'", "flow.task: there is no task 'mail'; there are charge ship" },
    { "flow.sleep '1h'", "flow.slep '1h'", "flow has no field 'slep'; did you mean sleep?" },
    { "flow.sleep '1h'", "flow.sleep '1 hour'", "flow.sleep: the duration must be a number of milliseconds, or a string like '5s'" },
    { "flow.sleep '1h'", "flow.tasks { a = { 'ship' }, b = { 'charg', order } }", "flow.tasks: there is no task 'charg'" },
    { "flow.sleep '1h'", "flow.tasks { 'ship', order }", "flow.tasks: each task must be a list like { 'book', input }, and is text" },
    { "flow.sleep '1h'", "flow.tasks 'ship'", 'flow.tasks: the tasks must be a table like' },
    { "flow.sleep '1h'", "flow.wait { 'a', timeout = 5 }", 'flow.wait: the signals are a list without names' },
    { "flow.sleep '1h'", "flow.wait { 'a', 5000 }", 'flow.wait: the signal must be text, and is a number' },
    { "flow.sleep '1h'", 'flow.restart(print)', 'flow.restart: the value is a function' },
    { 'order, order)', 'order, order, { replce = true })', "ctx.start: there is no option 'replce'; did you mean replace?" },
    { "flow.sleep '1h'", "flow:sleep '1h'", 'flow.sleep: call it with a dot' },
    { "flow.sleep '1h'", "flow.db.orders:del(order)", 'a flow gets `flow` instead of ctx; use ctx.db in a step' },
    { "flow.sleep '1h'", "ctx.db.orders:del(order)", "there is no variable 'ctx'; a flow has ctx only in a step" },
    { "ctx.db.orders:put(order,", "ctx.db.order:put(order,", "there is no map 'order'" },
    { "ctx.db.orders:put(order, 'bought')", 'flow.sleep(5)', 'flow.sleep: a step cannot contain another step' },
    { "ctx.db.orders:put(order, 'bought')", 'return ctx', 'flow.step: the answer is ctx' },
    { 'ctx.db.orders:put(input', 'ctx.db._tasks:put(input', "there is no map '_tasks'; there is orders" },
    { 'function() return { receipt = 1 }', 'function(ctx) return ctx.uuid()', "ctx of a workload has no field 'uuid'" },
  } do
    it('finds ' .. case[2], function()
      local path, line = changed(case[1], case[2])
      expect(1, ('m.lua:%d: %s'):format(line, case[3]), checker.check(path))
    end)
  end

  it('accepts parallel tasks, restart and cancel', function() assert.same({ 0, '' }, { checker.check 'spec/cli/tester/trip.lua' }) end)

  it("checks a flow's cancel as a flow", function()
    for to, said in pairs { ["flow.task('undo'"] = "there is no task 'undo'", ['flow.restart(steps) print(1'] = 'cannot start over' } do
      local text = checker.change(checker.read 'spec/cli/tester/trip.lua', "flow.task('unbook'", to)
      expect(1, said, checker.check(checker.write('m.lua', text)))
    end
  end)

  it('runs cancel', function()
    expect(0, 'm.lua:3: cancel of the flow pay failed here after generated calls: BAD_ARGS', checker.check(checker.write('m.lua', BAD_CANCEL)))
  end)

  it('notes a signal that no flow waits for, unless a name is computed', function()
    expect(0, "note: m.lua:5: ctx.signal: no flow.wait names the signal 'leftt'; did you mean left?",
      checker.check(checker.write('m.lua', MISSPELT)))
    for _, text in ipairs { WAITING, (MISSPELT:gsub("'paid'", 'flow.id')) } do
      assert.same({ 0, '' }, { checker.check(checker.write('m.lua', text)) })
    end
  end)

  it('shows an error without a message by its code', function()
    expect(0, 'without an error (NO);', checker.check(checker.write('m.lua', (REFUSING:gsub(", message = 'never'", '')))))
  end)

  it('runs done and flows with the results of simulate', function()
    expect(0, 'note: m.lua:5: done of the task charge failed here', checker.check((changed('{ receipt = 1 }', '{}'))))
    expect(0, 'note: m.lua:12: the flow deliver failed here', checker.check((changed("{ parcel = 'p' }", '{}'))))
  end)

  it('notes a flow that breaks a schema or only ends with errors, which --strict fails', function()
    expect(0, 'the flow pay failed here after generated calls: BAD_ARGS', checker.check(checker.write('m.lua', BREAKING)))
    expect(1, 'the flow pay was never seen to end', run('check --strict ' .. checker.write('m.lua', BREAKING)))
    expect(0, 'note: ' .. NEVER_OK, checker.check(checker.write('m.lua', REFUSING)))
    assert.same({ 0, '' }, { run('check --strict ' .. checker.write('m.lua', (REFUSING:gsub('cents%)\n', 'cents) -- check: as it is\n', 1)))) })
  end)
end)

describe('tidelock sim', function()
  local function sim_text(text, more)
    return run(('sim %s --seed 1 --nodes 1 --faults none %s'):format(checker.write('m.lua', text), more or ''))
  end

  it('reports how flows ended, and --strict fails one that only ends with errors', function()
    local status, said = sim_text(REFUSING, '--strict')
    expect(1, '\n' .. NEVER_OK, status, said)
    expect(1, '0         3         0  m.pay (NO: never)\nflows: 0 still open, 0 failed, 0 ended with unhandled signals', status, said)
  end)

  it('notes the endings by error code, also of flows that end together, expire at once, or are replaced', function()
    local status, said = run(('sim %s --seeds 1..2 --nodes 3 --faults crash'):format(checker.write('m.lua', MIXED)))
    local errors = tonumber(said:match '(%d+) +0  m%.pay')
    local total, late, no = said:match '\nnote: (%d+) flows of m%.pay ended with an error: (%d+) LATE, (%d+) NO\n'
    assert.equal(0, status, said)
    assert.same({ errors, errors / 3, 2 * errors / 3 }, { tonumber(total), tonumber(late), tonumber(no) }, said)
  end)

  it('has the endings by error code in --json, and no note if no flow ends with an error', function()
    expect(0, '"codes":{"NO":3}', sim_text(REFUSING, '--json'))
    expect(0, '"codes":{"\\\\xff":3}', sim_text(REFUSING:gsub("code = 'NO'", "definite = true, code = '\\255'"), '--json'))
    assert.falsy(select(2, sim_text(WAITING)):find 'ended with an error')
  end)

  it('fails a seed whose flow breaks a schema', function() expect(1, 'the flow m.pay failed: BAD_ARGS', sim_text(BREAKING)) end)

  it('cancels flows that declare cancel, and names unhandled signals', function()
    local status, said = sim_text(MISSPELT)
    expect(0, 'ended with unhandled signals: leftt\n', status, said)
    assert.matches(' [1-9]%d*  m%.pay\n', said)
    expect(1, 'the flow m.pay failed: BAD_ARGS', sim_text(BAD_CANCEL))
  end)

  it('accepts a flow that restarts for ever', function() expect(0, 'flows: 3 still open', sim_text(ENDLESS, '--strict')) end)

  local function sim(from, to) return run(('sim %s --seed 1 --nodes 1 --faults none'):format((changed(from, to)))) end

  it('finds a done that expects only results', function()
    local status, said = sim('err and err.code', 'false and err.code')
    expect(1, 'done of the task checkout.charge failed', status, said)
    assert.truthy(said:find 'tasks: [1-9]%d* unknown outcomes, %d+ late results; the oldest ready task waited [1-9]', said)
  end)

  it('finds a flow that fails after a long sleep #long', function()
    expect(1, 'm.lua:14: attempt to', sim('return parcel', 'return parcel + sent'))
  end)

  it('finds a simulate that fails', function()
    expect(1, 'simulate of checkout.charge: m.lua:3: ', sim('function() return { receipt = 1 }', 'function(_, input) return input.a.b'))
  end)

  it('notes a done that never ran, and lists no call of the workers #long', function()
    local status, said = sim("return ctx.task('charge', { order = order })", 'return ctx.now, order')
    expect(0, 'done of the task charge never ran', status, said)
    assert.is_nil(said:find 'the flow deliver never' or said:find '%.take', said)
  end)
end)
