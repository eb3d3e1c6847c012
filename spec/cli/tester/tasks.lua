-- Specs that answer tasks. spec/cli/tasks_tools_spec.lua runs them with `tidelock test`.
local test = require 'tidelock.test'

describe('a spec', function()
  local h
  before_each(function() h = test.host 'checkout.lua' end)

  it('sees a task, and answers it with a result', function()
    local id = h:call('pay', 'a')
    assert.same({ id, 'ready', { order = 'a' } }, { h:tasks()[1].id, h:tasks('charge')[1].state, h:tasks()[1].input })
    local attempt = h:take 'charge'
    assert.same({ id, 1, { order = 'a' } }, { attempt.id, attempt.attempt, attempt.input })
    assert.is_nil(h:take 'charge')
    assert.is_true(attempt:succeed { receipt = 7 })
    assert.is_false(attempt:succeed { receipt = 8 })
    assert.holds(h, 'orders', { a = 'paid 7' })
    assert.same({ checkout = { orders = { a = 'paid 7' } } }, h:state())
    assert.same({}, h:tasks())
  end)

  it('refuses a task', function()
    h:call('pay', 'a')
    h:take('charge'):refuse('DECLINED', 'no funds')
    assert.holds(h, 'orders', { a = 'DECLINED true' })
  end)

  it('fails an attempt, after which no error is definite', function()
    h:call('pay', 'a')
    h:take('charge'):fail()
    assert.is_nil(h:take 'charge')
    h:advance(1000)
    h:take('charge'):refuse 'DECLINED'
    assert.holds(h, 'orders', { a = 'DECLINED false' })
  end)

  it('loses a worker, whose late result counts', function()
    h:call('pay', 'a')
    local attempt = h:take 'charge'
    attempt:abandon()
    assert.equal('LEASE_EXPIRED', h:tasks()[1].error.code)
    assert.is_true(attempt:succeed { receipt = 1 })
    assert.holds(h, 'orders', { a = 'paid 1' })
  end)

  it('drives a flow', function()
    h:call('buy', 'a')
    h:take('ship'):succeed { parcel = 'p1' }
    h:advance(3600000)
    assert.same({ 'ended', 'P1' }, { h:flows()[1].state, h:flows('deliver')[1].result })
  end)

  it('reopens a flow that has ended with an error', function()
    h = test.host 'mailer.lua'
    h:call 'greet'
    local first = h:take 'mail'
    first:refuse 'CLOSED'
    assert.is_true(h:reopen 'ann'.repeats)
    assert.is_true(h:retry 'ann')
    assert.equal(first.key, h:take 'mail'.key)
  end)

  it('shows the history of such a flow, or why it does not fit', function()
    h = test.host 'mailer.lua'
    h:call 'greet'
    h:take 'mail':refuse('CLOSED', ('x'):rep(700))
    assert.equal('CLOSED', h:show 'ann'.history[1].error.code)
    h:limit('answer_bytes', 1024)
    assert.same({ 'CLOSED', 'TOO_LARGE' }, { h:show 'ann'.error.code, h:show 'ann'.history_error.code })
  end)

  it('fails with the line of a done or flow that fails', function()
    h:call('pay', 'a')
    h:call('buy', 'b')
    local charge, ship = h:take 'charge', h:take 'ship'
    assert.matches('tasks.lua:%d+: .*done of the task checkout.charge .*checkout.lua:5: ', select(2, pcall(function() charge:succeed() end)))
    assert.matches('the flow checkout.deliver .*checkout.lua:12: ', select(2, pcall(function() ship:succeed() end)))
  end)

  it('is told of a task that does not exist', function()
    assert.matches("there is no task 'charg'", select(2, pcall(h.take, h, 'charg')))
  end)
end)

describe('a spec of a flow with parallel tasks', function()
  local h
  before_each(function()
    h = test.host 'trip.lua'
    h:call('plan', 'ann')
  end)

  it('answers them in any order, and sees the flow start over', function()
    local room, car = h:take 'book', h:take 'rent'
    car:succeed 'c1'
    assert.same({ room.id }, h:flows()[1].tasks)
    room:succeed 'r1'
    assert.same({ 'again', 'stop' }, h:show 'ann'.awaits)
    h:call('tell', 'ann', 'again')
    local digest = h:digest()
    assert.is_nil(h:show 'ann'.restarts)
    assert.equal(digest, h:digest())
    assert.equal(2031, h:take 'book'.input)
  end)

  it('cancels it, and answers the compensation', function()
    h:take 'book':succeed 'r1'
    assert.is_true(h:cancel 'ann')
    assert.is_false(h:cancel 'ann')
    local undo = h:take 'unbook'
    assert.equal('r1', undo.input)
    undo:fail()
    assert.is_true(h:retry(undo.id))
    h:take 'unbook':succeed()
    assert.equal('CANCELLED', h:show 'ann'.error.code)
  end)

  it('cancels it by force', function()
    h:take 'book':succeed 'r1'
    assert.is_true(h:cancel('ann', { force = true, service = 'trip' }))
    assert.same({ 'ended', {} }, { h:show 'ann'.state, h:tasks() })
    assert.matches("tasks.lua:%d+: NOT_FOUND: there is no flow 'bob'", select(2, pcall(function() h:show 'bob' end)))
  end)

  it('reports a late result', function()
    local room = h:take 'book'
    room:abandon()
    assert.equal('unknown', h:show(room.id).state)
    assert.holds(h, 'keys', { [room.key] = 'LEASE_EXPIRED' })
    assert.is_false(room:succeed 'r1')
    assert.same({ 'late', 'r1' }, { h:tasks 'book'[1].state, h:tasks 'book'[1].result })
    h:advance(7200000)
    assert.same({}, h:tasks 'book')
  end)
end)

describe('a spec of a service that controls its tasks', function()
  local h
  before_each(function()
    h = test.host 'tenants.lua'
    for _, job in ipairs { { 'a1', 'ann' }, { 'a2', 'ann' }, { 'b1', 'bob' }, { 'urgent', 'cy', 9 } } do h:call('submit', unpack(job)) end
  end)

  it('gets them by priority, within their limits and pauses', function()
    h:call('tenants.tasks.pause', 'run', 'bob')
    assert.equal('urgent', h:take 'run'.input)
    local first = h:take 'run'
    assert.is_nil(h:take 'run')
    assert.is_true(first:succeed())
    assert.same({ 'a1', 'a2' }, { first.input, h:take 'run'.input })
    h:call('tenants.tasks.resume', 'run', 'bob')
    assert.equal('b1', h:take 'run'.input)
  end)

  it('reports progress while an attempt runs', function()
    local attempt = h:take 'run'
    assert.same({ true, true }, { attempt:progress(10), attempt:progress(20) })
    assert.matches('tasks.lua:%d+: TOO_MUCH: over 100', select(2, pcall(function() attempt:progress(101) end)))
    attempt:succeed()
    assert.is_false(attempt:progress(30))
    assert.holds(h, 'percent', { urgent = 20 })
  end)
end)

describe('the checkout example', function()
  it('accepts a cancellation only until the order ships', function()
    local h = test.host 'examples/checkout.lua'
    h:call('restock', 'lamp', 2)
    for _, id in ipairs { 'early', 'late' } do
      h:call('order', id, 'lamp', 100, '5s')
      h:take 'charge':succeed { receipt = id }
    end
    h:advance(4999)
    assert.is_true(h:call('cancel', 'early'))
    h:advance(1)
    assert.is_false(h:call('cancel', 'late'))
    assert.same({ 'early', 'late' }, { h:take 'refund'.input.receipt, h:take 'ship'.input.id })
  end)
end)
