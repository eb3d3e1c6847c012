-- A flow receives exactly the values that a signal or a step gives it (RULE_FLOW_VALUES_EXACT).
local flows = require 'spec.support.flows'
local machine = require 'spec.support.machine'

-- Starts a flow under the newest runtime, in a service that was deployed under runtime 9.
local function stored(body, more)
  local m = machine.new { runtime = 9, m = flows.module(body, 1, more) }
  assert(m:entry(machine.C.ENTRY_RUNTIME, machine.pack(tonumber(machine.C.RUNTIME_NEWEST))))
  flows.call(m, 'start', 'a')
  return m
end

local function new(body, more) return flows.started(body, nil, more) end

describe('ctx.signal', function()
  -- Returns what the flow receives, or the message of the error.
  local function received(start, arguments)
    local m = start("return (flow.wait 'ok')", ("function m.commands.decide(ctx) ctx.signal('a', %s) end"):format(arguments))
    local _, err = m:call 'm.decide'
    flows.settle(m)
    return err and err.message or flows.flow(m).result
  end

  it('refuses nil as its last argument', function()
    for _, arguments in ipairs { "'ok', nil", "'ok', nil, nil" } do
      assert.matches('ctx.signal: the value is nil, which the flow would receive as true; pass', received(new, arguments), 1, true)
      assert.is_true(received(stored, arguments))
    end
  end)

  it('sends true for an omitted value and for nil before options', function()
    assert.is_true(received(new, "'ok'"))
    assert.is_true(received(new, "'ok', nil, { buffer = false }"))
    assert.is_false(received(new, "'ok', false"))
  end)
end)

describe('a step', function()
  local function step(results) return ("return flow.step('s', function(ctx) count(ctx) return %s end)"):format(results) end

  it('fails with further results, and runs again after a deploy', function()
    for _, results in ipairs { '100, 20', '100, nil, 20', 'nil, nil, 20' } do
      local m = new(step(results))
      assert.equal('failed', flows.flow(m).state)
      assert.matches('^the step returned several values, but only one is saved; return them in a table', flows.flow(m).error.message)
      assert.is_nil(flows.deploy(m, flows.module(step '{ 100, 20 }', 2, 'm.retry_on_deploy = true')))
      assert.same({ { 100, 20 }, 1 }, { flows.flow(m).result, (m:query('m.row', 'count')) })
      assert.equal('ended', flows.flow(stored(step(results))).state)
    end
  end)

  it('may return further nils, or refuse', function()
    assert.equal(100, flows.flow(new(step '100, nil')).result)
    assert.same({ code = 'FAILED', message = 'no' }, flows.flow(new(step "nil, 'no', 3")).error)
  end)
end)
