-- A flow receives exactly the value that a signal gives it (RULE_NIL_SIGNALS_REFUSED).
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
