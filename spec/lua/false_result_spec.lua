-- `return false, reason` fails a function that can write, in code that was deployed under runtime 10.
local machine = require 'spec.support.machine'

local MESSAGE = 'the function returned false and a second value; to refuse and undo its changes, write `return nil, reason`; '
  .. 'to keep them, return one value, such as false or a table'

local SERVICE = [[
local m = { name = 't', version = 1, state = { rows = 'map' }, commands = {}, queries = {}, timers = {}, flows = {} }
local function write(ctx, ...) ctx.db.rows:add('n', 1) return ... end
local function refuse(ctx) return write(ctx, false, 'why') end
function m.commands.give(ctx, ...) return write(ctx, ...) end
function m.commands.with_nil(ctx) return write(ctx, false, nil) end
function m.commands.try(ctx) write(ctx) return pcall(error, 'no') end
function m.commands.nested(ctx) return ctx.call('t.give', false, 'why') end
function m.queries.ask() return false, 'why' end
function m.queries.count(ctx) return ctx.db.rows:get 'n' or 0 end
function m.queries.flow(ctx) return ctx.flow 'f' end
m.timers.tick, m.on_expire, m.tasks = refuse, refuse, { job = { tries = 1, done = refuse } }
function m.flows.stepping(flow) return flow.step('refuse', refuse) end
function m.flows.ending() return false, 'why' end
function m.commands.timer(ctx) ctx.after(0, 'tick') end
function m.commands.hook(ctx) ctx.db.rows:put('brief', 1, { ttl = 1 }) end
function m.commands.task(ctx) ctx.task 'job' end
function m.commands.start(ctx, name) ctx.start(name, 'f') end
return m]]

local function settle(m)
  m.now = m.now + 10
  for _ = 1, 5 do m:due() end
end

local function raised()
  local m = machine.new { runtime = 9, t = SERVICE }
  assert(m:entry(machine.C.ENTRY_RUNTIME, machine.pack(10)))
  return m
end

-- Each causes one call that writes, and returns false and a reason.
local CAUSES = {
  ['a command'] = function(m) m:call('t.give', false, 'why') end,
  ['a failed pcall'] = function(m) m:call 't.try' end,
  ['ctx.call'] = function(m) m:call 't.nested' end,
  ['a timer'] = function(m) m:call 't.timer' end,
  ['a hook'] = function(m) m:call 't.hook' end,
  ['a step'] = function(m) m:call('t.start', 'stepping') end,
  ['done'] = function(m)
    m:call 't.task'
    local task = assert(m:call('t.job.take', 'lease', 1)).tasks[1]
    assert(m:call('t.job.report', { { id = task.id, key = task.key, attempt = task.attempt, result = 1 } }))
  end,
}

describe('false and a second value', function()
  for name, cause in pairs(CAUSES) do
    it('undoes ' .. name .. ', except in code of runtime 9', function()
      local counts = {}
      for i, m in ipairs { machine.new { t = SERVICE }, machine.new { runtime = 9, t = SERVICE }, raised() } do
        cause(m)
        settle(m)
        counts[i] = m:query 't.count'
      end
      assert.same({ 0, 1, 1 }, counts)
    end)
  end

  it('names the function and both remedies', function()
    local m = machine.new { t = SERVICE }
    local expected = { code = 'SCRIPT_ERROR', message = 'module.lua:4: ' .. MESSAGE }
    assert.same({ nil, expected }, { m:call('t.give', false, 0) })
    assert.same({ nil, expected }, { m:call 't.nested' })
    m:call('t.start', 'stepping')
    settle(m)
    assert.equal('failed', m:query 't.flow'.state)
    assert.matches(MESSAGE, m:query 't.flow'.error.message, 1, true)
  end)

  it('fails init', function()
    local text = "return { name = 't', version = 1, commands = { go = function() end }, init = function() return false, 'why' end }"
    assert.matches(MESSAGE, machine.refusal(text, 10), 1, true)
    assert.is_nil(machine.refusal(text, 9))
  end)

  it('is not the case of false alone, of false and nil, or of two other values', function()
    local m = machine.new { t = SERVICE }
    assert.same({ false }, { m:call('t.give', false) })
    assert.same({ false }, { m:call 't.with_nil' })
    assert.same({ true }, { m:call('t.give', true, 'why') })
    assert.equal(3, m:query 't.count')
  end)

  it("is false from a query and from a flow's function, which commit nothing", function()
    local m = machine.new { t = SERVICE }
    assert.same({ false }, { m:query 't.ask' })
    m:call('t.start', 'ending')
    settle(m)
    assert.same({ 'ended', false }, { m:query 't.flow'.state, m:query 't.flow'.result })
  end)
end)
