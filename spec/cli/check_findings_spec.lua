-- `tidelock check` finds code that runs without an error, and cannot do what was meant. A finding stops a deploy, so each has correct twins.
local checker = require 'spec.support.checker'

teardown(checker.close)

local HEAD = "local m = { name = 'm', version = 1, state = { rows = 'map' }, commands = {}, queries = {}, timers = {}, flows = {}, "
  .. 'tasks = { pay = {} } }\n'

-- Checks a service whose `body` begins in line 2.
local function check(body) return checker.check(checker.write('m.lua', HEAD .. body .. '\nreturn m\n')) end

local function finds(text, body)
  it('is found: ' .. body, function()
    local status, said = check(body)
    assert.equal(1, status, said)
    assert.matches(text, said, 1, true)
  end)
end

local function passes(body)
  it('is not found: ' .. body, function()
    local status, said = check(body)
    assert.equal(0, status, said)
  end)
end

describe('a discarded failure', function()
  local function flow(body) return 'function m.flows.go(flow) ' .. body .. ' end' end
  finds('m.lua:2: flow.task: its results are discarded, so the flow continues after a failure; write `local _, err = flow.task(...)` and '
    .. '`if err then error(err) end`; to ignore failures, write `local _ = flow.task(...)`', flow "flow.task('pay', 1)")
  finds('flow.tasks: its results are discarded', flow "flow.tasks { { 'pay', 1 } }")
  finds('flow.task: its results', "m.tasks.mail = { done = function() end } local function pay(f) f.task 'pay' end " .. flow 'pay(flow)')
  passes(flow "local _ = flow.task 'pay' local _ = flow.tasks { { 'pay' } } flow.wait('nudge', '1h') return flow.task 'pay'")
  passes('m.tasks.pay.done = function() end ' .. flow "flow.task 'pay' flow.tasks { { 'pay' } }")
end)

describe('a misuse of priorities, limits or cancellations', function()
  local function command(body) return 'function m.commands.go(ctx, n) ' .. body .. ' end' end
  finds("ctx.task: there is no option 'prio'", command "ctx.task('pay', 1, { prio = 7 })")
  finds('ctx.task: the option priority must be from 0 to 9, and is 10', command "ctx.task('pay', n, { priority = 10, group = n })")
  finds('flow.task: the option group must be text or an integer', "function m.flows.go(flow) return flow.task('pay', 1, { group = {} }) end")
  finds('flow.tasks: the options are a table', "function m.flows.go(flow) return (flow.tasks { a = { 'pay', 1, 7 } }) end")
  finds("ctx.task_limit: there is no task 'pai'", command "ctx.task_limit('pai', n, {})")
  finds('ctx.task_limit: the group must be text or an integer', command "ctx.task_limit('pay', true, {})")
  finds('ctx.task_limit: the option per_minute must be from 1', command "ctx.task_limit('pay', ctx.all, { per_minute = 0 })")
  finds('ctx.cancel_task: the id must be a number', command "ctx.cancel_task 'pay'")
  finds('ctx.cancel_flow: the id must be text', command 'ctx.cancel_flow(1)')
  finds("m.lua:2: ctx has no field 'nwo'", 'function m.tasks.pay.progress(ctx, _, value) ctx.db.rows:put(ctx.nwo, value) end')
  passes('m.tasks.pay.per_group = { running = 1 } function m.tasks.pay.progress(ctx, _, value) ctx.db.rows:put(1, value) end '
    .. "function m.flows.go(flow) return (flow.tasks { a = { 'pay', 1, { priority = 0 } } }) end "
    .. command [[ctx.task_limit('pay', ctx.all, { running = 0 }) ctx.task_limit('pay', 'a', {}) ctx.cancel_task(nil) ctx.cancel_flow 'a'
      ctx.cancel_task(ctx.task('pay', n, { priority = 9, group = 7 }))]])
end)

describe('false and a second value', function()
  finds('m.lua:3: commands.go returns false and a second value; to refuse',
    "function m.commands.go(_, n)\nif n then return false, 'why' end end")
  finds('timers.tick returns false and', "function m.timers.tick() return false, 'why' end")
  finds('flow.step: the step returns false and', "function m.flows.go(flow) flow.step('s', function() return false, 'why' end) end")
  passes "function m.queries.ask() return false, 'why' end function m.commands.go() return false, nil end"
  passes "local function try(n) if n then return false, 'why' end return true end function m.commands.go(_, n) return (try(n)) end"
end)

describe('a missing parameter', function()
  finds("on_expire lacks a parameter, so 'key' gets another value; write function(ctx, map, key, value)",
    'function m.on_expire(ctx, key, value) ctx.db.rows:put(key, value) end')
  finds("tasks.pay.done lacks a parameter, so 'err' gets", "function m.tasks.pay.done(ctx, result, err) ctx.db.rows:put(1, err or result) end")
  finds('the key comes first', 'function m.queries.all(ctx) return ctx.db.rows:list { where = function(row) return row.open end } end')
  passes "function m.on_expire(ctx, key) ctx.db.rows:add('expired', 1) end"
  passes 'function m.on_expire(ctx, _, key) ctx.db.rows:del(key) end function m.tasks.pay.done(ctx, key) ctx.db.rows:del(key) end'
end)

describe('a second definition', function()
  local GO = 'function m.commands.go() return 1 end\n'
  finds('m.lua:3: m.commands.go is defined twice, and the definition in line 2 never runs; remove or rename one', GO .. GO)
  finds('m.queries.get is defined twice', "m.queries.get = { args = 'a',\nrun = function() end }\nm.queries.get = function() end")
  passes(GO .. 'm.commands.go = nil')
  passes(GO .. 'm.commands.go = { run = m.commands.go }')
  passes(GO .. 'local old = m.commands.go\nfunction m.commands.go() return old() + 1 end')
  passes('--[[\n' .. GO .. ']]\n' .. GO)
  passes('if m.version > 1 then\n' .. GO .. 'else\n' .. GO .. 'end')
  passes('local function make(f) return f() end\nm.commands.go = make(function()\nreturn function() end end)\n'
    .. 'm.commands.go = { run = m.commands.go }')
end)

describe('a write to the result of `and`', function()
  local function query(expression)
    return select(2, check('local RANGES = { { 0, 59 } } local function make(low) return { low = low } end\n'
      .. "m.queries.get = { args = 'n:int(1..1)', run = function(_, n) local range = RANGES[n]\n"
      .. 'local set = ' .. expression .. ' set.any = true return set end }'))
  end

  it('is a write to the module only if the right side is its table', function()
    assert.not_matches('RANGES', query 'range and make(range[1])')
    assert.matches('RANGES', query 'range or make(0)')
    assert.matches('RANGES', query 'n > 0 and range')
  end)
end)
