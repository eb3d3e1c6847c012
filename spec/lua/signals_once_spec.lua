-- A client's command cannot repeat a signal by accident (RULE_SIGNALS_ONCE, script/work/signals.lua).
local flows = require 'spec.support.flows'
local machine = require 'spec.support.machine'
local call, code, settle = flows.call, flows.code, flows.settle

local ENTRY_RUNTIME = 14
local TWO_WAITS = "flow.sleep '1s' local first = flow.wait 'go' flow.sleep '1s' return { first, flow.wait 'go' }"

local function waiting(body, more)
  local m = flows.started(body or TWO_WAITS, nil, more)
  settle(m, 1000)
  return m
end

local function signal(m, ...) return m:call('m.signal', 'a', ...) end

describe("a signal from a client's command", function()
  it('fails if one of its name is buffered, and names the option', function()
    local m = flows.started(TWO_WAITS)
    assert.is_true(signal(m, 'go'))
    assert.is_true(signal(m, 'other'))
    local _, err = signal(m, 'go')
    assert.equal('CONFLICT', err.code)
    assert.matches("the flow 'a' already has the signal 'go'; .*{ buffer = true }", err.message)
  end)

  it('fails from the moment that a wait has received it until the next wait', function()
    local m = waiting()
    assert.is_true(signal(m, 'go', 1))
    assert.equal('CONFLICT', code(signal(m, 'go', 2)))
    settle(m)
    m = flows.through_snapshot(m)
    assert.equal('CONFLICT', code(signal(m, 'go', 3)))
    settle(m, 1000)
    call(m, 'signal', 'a', 'go', 4)
    assert.same({ 1, 4 }, flows.flow(m).result)
  end)

  it('is buffered after a wait that has timed out, or has received another name', function()
    assert.is_true(signal(waiting "flow.wait('go', '1s') flow.sleep '1h'", 'go'))
    local m = waiting "flow.wait { 'go', 'stop' } flow.sleep '1h'"
    call(m, 'signal', 'a', 'stop')
    assert.equal('CONFLICT', code(signal(m, 'stop')))
    assert.is_true(signal(m, 'go'))
  end)

  it('is buffered once a wait for another name has begun', function()
    local m = waiting "flow.wait 'go' flow.wait 'other'"
    call(m, 'signal', 'a', 'go')
    assert.is_true(signal(m, 'go'))
  end)

  it('still fails after flow.restart', function()
    local m = waiting "flow.sleep '1s' if (input or 0) % 2 == 0 then flow.wait 'go' end flow.restart((input or 0) + 1)"
    call(m, 'signal', 'a', 'go')
    for _ = 1, 2 do
      assert.equal('CONFLICT', code(signal(m, 'go')))
      settle(m, 1000)
    end
    assert.is_true(signal(m, 'go'))
  end)

  it('is buffered with buffer = true, and dropped with buffer = false', function()
    local m = waiting()
    signal(m, 'go', 1)
    assert.is_false(signal(m, 'go', 2, { buffer = false }))
    assert.is_true(signal(m, 'go', 3, { buffer = true }))
    settle(m)
    settle(m, 1000)
    assert.same({ 1, 3 }, flows.flow(m).result)
  end)

  it('takes no other options', function()
    for _, options in ipairs { true, { bufer = false }, { buffer = 'no' } } do
      assert.matches('ctx.signal: the options are wrong', select(2, signal(waiting(), 'go', 1, options)).message)
    end
  end)

  it('fails its batch, and also fails behind ctx.call', function()
    local m = waiting(nil, "function m.commands.relay(ctx) return ctx.call('m.signal', 'a', 'go') end")
    assert.equal('CONFLICT', code(m:batch { { 'm.signal', { 'a', 'go' } }, { 'm.signal', { 'a', 'go' } } }))
    assert.is_true(m:call 'm.relay')
    assert.equal('CONFLICT', code(m:call 'm.relay'))
  end)

  it('is buffered if a timer or a step has called the command', function()
    local m = waiting(nil, [[
      local function twice(ctx) for _ = 1, 2 do ctx.call('m.signal', 'a', 'go') end end
      m.timers = { twice = twice }
      function m.flows.child(flow) flow.step('twice', twice) end
      function m.commands.arm(ctx) ctx.after(0, 'twice') end]])
    call(m, 'arm')
    call(m, 'start', 'b', 0, 'child')
    assert.equal(3, #m:query('m.tasks.show', 'a').signals)
  end)

  it('is buffered for stored code, whose open flows get the rule with the next deploy', function()
    local m = machine.new { runtime = 9, m = flows.module(TWO_WAITS) }
    for _, id in ipairs { 'a', 'b' } do call(m, 'start', id) end
    settle(m, 1000)
    m:entry(ENTRY_RUNTIME, machine.pack(10))
    for _, id in ipairs { 'a', 'b', 'b' } do assert.is_true(call(m, 'signal', id, 'go', 1, { unknown = true })) end
    assert.is_nil(flows.deploy(m, flows.module(TWO_WAITS, 2)))
    assert.equal('CONFLICT', code(signal(m, 'go')))
  end)
end)
