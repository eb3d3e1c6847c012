-- The trace context of an entry, as tasks and flows pass it on.
local machine = require 'spec.support.machine'

local TRACEPARENT = '00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01'
local SHOP = [[
return { name = 'shop', version = 1,
  tasks = { mail = {}, charge = { backoff = 0, done = function(ctx, input) ctx.task('mail', input) end } },
  flows = { ship = function(flow, input) flow.sleep(10) flow.task('mail', input) end },
  commands = {
    order = function(ctx, input, count) for _ = 1, count or 1 do ctx.task('charge', input) end end,
    ship = function(ctx, id) ctx.start('ship', id, id) end } }
]]

describe('the context of a sampled command', function()
  local m
  before_each(function() m = machine.new { shop = SHOP } end)

  local function sampled(name, ...)
    return m:entry(4, machine.pack(name) .. machine.pack { ... } .. machine.pack { '', 0, 0, '', TRACEPARENT })
  end

  -- Returns the tasks, and their contexts by input.
  local function take(name)
    m.now = m.now + 1000
    while m:status().next_due_ms <= m.now do assert(m:due()) end
    local tasks, contexts = assert(m:call('shop.' .. name .. '.take', 'lease' .. m.now, 1000)).tasks, {}
    for _, task in ipairs(tasks) do contexts[task.input] = task.traceparent or false end
    return tasks, contexts
  end

  it('stays with its task through a failed attempt, and passes to the tasks that `done` orders', function()
    assert(sampled('shop.order', 'sampled'))
    m:call('shop.order', 'plain')
    for _, err in ipairs { { code = 'DOWN', data = { traceparent = 'other' } }, false } do
      local tasks, contexts = take 'charge'
      assert.same({ sampled = TRACEPARENT, plain = false }, contexts)
      for _, task in ipairs(tasks) do task.error = err or nil end
      assert.same({ true, true }, m:call('shop.charge.report', tasks))
    end
    assert.same({ sampled = TRACEPARENT, plain = false }, (select(2, take 'mail')))
  end)

  it('passes to the later tasks of its flow', function()
    assert(sampled('shop.ship', 'sampled'))
    m:call('shop.ship', 'plain')
    take 'mail'
    assert.same({ sampled = TRACEPARENT, plain = false }, (select(2, take 'mail')))
  end)

  it('counts towards the size of the answer of take', function()
    assert(sampled('shop.order', 'x', 100))
    assert(m:limit('answer_bytes', 4096))
    local tasks = take 'charge'
    assert.is_true(#tasks > 10 and #machine.pack(tasks) < 4096)
  end)
end)

describe('runtime 2', function()
  it('refuses an entry with a context, as version 0.2.0 does', function()
    local m = machine.new { runtime = 2, kv = "return { name = 'kv', version = 1, commands = { run = function() end } }" }
    local ok, err = m:entry(4, machine.pack 'kv.run' .. machine.pack {} .. machine.pack { '', 0, 0, '', TRACEPARENT })
    assert.same({ false, 'BAD_REQUEST' }, { ok, err.code })
  end)
end)
