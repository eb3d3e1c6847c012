-- What a flow receives from a signal, and what errors tell new code (RULE_NIL_SIGNALS_REFUSED, RULE_CURRENT_REMEDIES).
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

describe('an error of new code', function()
  it('quotes the message of an error object that a replay meets', function()
    local m = new "flow.step('s', function() end) flow.wait 'ok'"
    flows.settle(m)
    local err = flows.deploy(m, flows.module("flow.step('s', function() end) flow.wait('ok', 1e13)", 2))
    assert.matches('raises "[^"]*over 31 years', err.message)
  end)

  it('recommends a way to empty a map that this code may use', function()
    local REPLACES = 'function m.commands.replace(ctx) ctx.state.rows = {} end'
    assert.matches('ctx.db.rows:clear(ctx.all)', select(2, new('', REPLACES):call 'm.replace').message, 1, true)
    assert.matches('ctx.db.rows:clear()', select(2, stored('', REPLACES):call 'm.replace').message, 1, true)
  end)
end)
