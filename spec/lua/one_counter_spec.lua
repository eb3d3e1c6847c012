-- Timers and tasks take their ids from one counter (RULE_ONE_COUNTER).
local flows = require 'spec.support.flows'
local machine = require 'spec.support.machine'

local ENTRY_RUNTIME = 14
local MORE = [[
m.timers = { tick = count }
function m.commands.arm(ctx) return ctx.after(1000, 'tick') end
function m.commands.order(ctx) return ctx.task('job') end
function m.commands.cancel(ctx, id) return ctx.cancel(id) end]]

local function new(runtime) return machine.new { runtime = runtime, m = flows.module('', 1, MORE), n = flows.module('', 1, MORE) } end
local function switch(m) assert.is_true((m:entry(ENTRY_RUNTIME, machine.pack(10)))) end

local function ids(m, ...)
  local list = {}
  for i, name in ipairs { ... } do list[i] = assert(m:call(name)) end
  return list
end

describe('the ids of timers and tasks', function()
  it('come from one counter in all services', function()
    assert.same({ 1, 2, 3, 4, 5 }, ids(new(), 'm.arm', 'm.order', 'n.order', 'n.arm', 'm.order'))
    assert.same({ 1, 1, 1, 2, 2 }, ids(new(9), 'm.arm', 'm.order', 'n.order', 'n.arm', 'm.order'))
  end)

  it('begin above all earlier ones after the switch', function()
    for _, earlier in ipairs { 'n.order', 'n.arm' } do
      local m = new(9)
      ids(m, 'm.order', earlier, earlier, earlier)
      switch(m)
      assert.same({ 4, 5 }, ids(flows.through_snapshot(m), 'm.arm', 'm.order'))
    end
  end)

  it('cost stored code what they did', function()
    local old, m = new(9), new(9)
    switch(m)
    for _ = 1, 2 do assert.equal(old:cost 'm.order', (m:cost 'm.order')) end
  end)

  it('change the answer that wakes workers', function()
    local m = new()
    m:call 'm.order'
    local before = m:query 'm.job.ready'
    m:call 'm.order'
    assert.is_true(m:query 'm.job.ready' > before)
  end)
end)

describe("ctx.cancel with a task's id", function()
  it('fails, and cancels nothing', function()
    local m = new()
    local timer, task = unpack(ids(m, 'm.arm', 'm.order'))
    local _, err = m:call('m.cancel', task)
    assert.equal('SCRIPT_ERROR', err.code)
    assert.matches('^module.lua:%d+: ctx.cancel: 2 is the id of a task, and not of a timer; write ctx.cancel_task', err.message)
    assert.equal(1, #flows.take(m))
    assert.same({ true, false }, { m:call('m.cancel', timer), (m:call('m.cancel', timer)) })
  end)

  it('returns false in stored code', function()
    local m = new(9)
    m:call 'm.arm'
    switch(m)
    assert.is_false(m:call('m.cancel', (m:call 'm.order')))
    flows.settle(m, 1000)
    assert.same({ 1, 1 }, { m:query('m.row', 'count'), #flows.take(m) })
  end)

  it('returns false if an older timer that has fired had this id too', function()
    local m = new(9)
    assert.same({ 1, 1 }, ids(m, 'm.arm', 'm.order'))
    flows.settle(m, 1000)
    switch(m)
    assert.is_nil(flows.deploy(m, flows.module('', 2, MORE)))
    m = flows.through_snapshot(m)
    assert.is_false(m:call('m.cancel', 1))
    assert.equal('SCRIPT_ERROR', flows.code(m:call('m.cancel', (m:call 'm.order'))))
  end)
end)
