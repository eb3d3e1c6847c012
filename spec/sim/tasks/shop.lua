-- A service with tasks and flows, whose own code and invariant check what it is promised. tasks_spec.lua deploys variants of it.
-- No two tasks of one name have the same input, so the spec can compare their keys after a restore.
local VERSION, WAITS_FOR, IS_SMALL = 1, 'close', false -- in a small state, most calls add to a backlog with large results
local STOCK, MEMBERS, TRIP_STEPS, KEEP = 1000000, 3, 24, '60d' -- KEEP outlasts the run, so no expiry frees a state that is stuck

local shop = { name = 'shop', version = VERSION, state = { orders = 'map', totals = 'map', members = 'map' }, commands = {}, queries = {},
  tasks = {}, flows = {} }

local function charge(ctx, input)
  if input.cents > 80 then ctx.fail('DECLINED', 'over the limit') end
  return { order = input.order, note = ('r'):rep(ctx.random(IS_SMALL and input.cents > 4 and 8000 or 400)) } -- large results are stored apart
end

local function outcome_of(order, result, err, key)
  assert(not result or result.order == order, 'the result is of another task')
  assert(result or type(key) == 'string', 'an error came without its key')
  return result and 'paid' or err.definite and 'declined' or 'unclear'
end

-- Moves an order on, and fails if a `done` or a step takes effect twice.
local function move(ctx, order, from, to)
  assert(ctx.db.orders:get(order) == from, 'this has already run')
  ctx.db.orders:put(order, to)
  ctx.db.totals:add(from, -1)
  ctx.db.totals:add(to, 1)
end

local function new_order(ctx, state)
  local order = ctx.id()
  ctx.db.orders:put(order, state)
  ctx.db.totals:add(state, 1)
  return order
end

local function reserve(flow, order)
  flow.step('reserve', function(ctx)
    move(ctx, order, 'starting', 'reserved')
    ctx.db.totals:add('stock', -1)
  end)
end

local function settle(flow, order, outcome)
  flow.step('settle', function(ctx)
    move(ctx, order, 'reserved', outcome)
    ctx.db.totals:add('stock', 1)
    if outcome == 'flow_paid' then ctx.start('survey', 'survey ' .. order, order) end
  end)
end

shop.tasks.mail = { tries = 2, backoff = 0, lease = '1h', timeout = '2h' }
shop.tasks.charge = { tries = 3, lease = '600ms', timeout = '2s', backoff = '100ms', simulate = charge,
  done = function(ctx, input, result, err, key)
  move(ctx, input.order, 'charging', outcome_of(input.order, result, err, key))
  if result then ctx.task('mail', 'receipt ' .. input.order) end
end }
shop.tasks.capture = { tries = 8, keep = KEEP, simulate = charge }
shop.tasks.book = { tries = 1, lease = '100ms', timeout = '100ms', keep = KEEP, simulate = charge } -- its results often come late

shop.flows.checkout = { keep = KEEP }

function shop.flows.checkout.run(flow, order)
  reserve(flow, order.order)
  local outcome = outcome_of(order.order, flow.task('capture', order))
  if flow.version > 1 then flow.sleep(200) end
  settle(flow, order.order, outcome == 'paid' and flow.wait('cancel', '1h') and 'cancelled' or 'flow_' .. outcome)
end

function shop.flows.survey(flow, order)
  flow.step('invite', function(ctx) for i = 1, 2 do ctx.task('mail', ('invitation %d of %d'):format(i, order)) end end)
  local _ = flow.task('book', { order = order, cents = 1 })
end

shop.flows.trip = {}

function shop.flows.trip.run(flow, order)
  reserve(flow, order)
  local booked, errors, keys = flow.tasks { room = { 'book', { order = order, cents = 2 } }, car = { 'book', { order = -order, cents = 3 } } }
  outcome_of(order, booked.room, errors and errors.room, keys and keys.room)
  outcome_of(-order, booked.car, errors and errors.car, keys and keys.car)
  flow.sleep(1000)
  for i = 1, order % 4 == 0 and TRIP_STEPS or 0 do -- the later ones run inside one replay
    assert(flow.step('count', function(ctx) return ctx.db.orders:add(-order, 1) end) == i, 'a step was lost or repeated')
  end
  settle(flow, order, 'travelled')
end

function shop.flows.trip.cancel(flow, order, steps)
  if not steps[1] then reserve(flow, order) end
  for i, step in ipairs(steps) do
    assert(step.kind == 'step' or step.result or step.error, 'a task has no outcome yet')
    if step.name == 'settle' then return end
    if step.name == 'book' and step.result then local _ = flow.task('capture', { order = step.result.order, cents = i }) end
  end
  settle(flow, order, 'compensated')
end

-- A member's row counts the signals that were accepted, and not yet handled.
function shop.flows.member(flow, input)
  local value, name = flow.wait({ 'renew', 'leave' }, '1d')
  if not name then return end
  flow.step('handle', function(ctx)
    local row = ctx.db.members:get(flow.id)
    assert(value.name == name and value.number > row.handled, 'a signal came twice, or out of order')
    ctx.db.members:put(flow.id, { waiting = row.waiting - 1, handled = value.number })
    ctx.db.totals:add('restarted', input.month > 1 and 1 or 0)
  end)
  local _ = flow.task('book', { order = input.since, cents = 4, month = input.month })
  if name == 'renew' then flow.restart { since = input.since, month = input.month + 1 } end
end

-- This flow is always open, so a deploy that renames its step must always be refused.
function shop.flows.lifetime(flow) flow.wait(WAITS_FOR) end

function shop.init(ctx)
  ctx.db.totals:put('stock', STOCK)
  ctx.start('lifetime', 'lifetime')
end

function shop.commands.pay(ctx, cents) ctx.task('charge', { order = new_order(ctx, 'charging'), cents = cents }) end
function shop.commands.cancel(ctx, order) return ctx.signal('order ' .. order, 'cancel', true, { buffer = true }) end

function shop.commands.buy(ctx, cents)
  for _ = 1, IS_SMALL and 10 or 1 do
    local order = new_order(ctx, 'starting')
    ctx.start('checkout', 'order ' .. order, { order = order, cents = cents })
  end
end

function shop.commands.travel(ctx)
  local order = new_order(ctx, 'starting')
  ctx.start('trip', 'trip ' .. order, order)
end

-- Sends a signal to a member, who joins first if necessary.
function shop.commands.tell(ctx, member, name)
  local id = 'member ' .. member
  local known = ctx.flow(id)
  if not known or known.state == 'ended' then
    ctx.db.totals:add('unhandled', known and known.unhandled and 1 or 0)
    ctx.db.members:put(id, { waiting = 0, handled = 0 })
    ctx.start('member', id, { since = ctx.id(), month = 1 }, { replace = true })
  end
  assert(ctx.signal(id, name, { name = name, number = ctx.id() }, { buffer = true }), 'an open flow refused a signal')
  ctx.db.members:add(id, 1, 'waiting')
end

function shop.commands.refuse(ctx)
  ctx.task('charge', { order = 0, cents = 1 })
  ctx.fail('REFUSED', 'so the task does not exist')
end

function shop.queries.totals(ctx)
  local totals = { version = VERSION, waits_for = WAITS_FOR }
  for name, count in ctx.db.totals:pairs() do totals[name] = count end
  return totals
end

function shop.workload(ctx)
  if IS_SMALL and ctx.random(4) > 1 then return { 'buy', ctx.random(80) } end
  local tell = { 'tell', ctx.random(MEMBERS), ctx.random(3) == 1 and 'leave' or 'renew' }
  local calls = { { 'pay', ctx.random(100) }, { 'buy', ctx.random(100) }, { 'cancel', ctx.random(50) }, tell, tell,
    ({ { 'travel' }, { 'travel' }, { 'refuse' }, { 'totals' } })[ctx.random(4)] }
  return calls[ctx.random(#calls)]
end

function shop.invariant(ctx)
  for id, row in ctx.db.members:pairs() do
    local flow = ctx.flow(id)
    if flow and flow.state == 'ended' and row.waiting ~= #(flow.unhandled or {}) then return false, 'a signal has vanished: ' .. id end
  end
  local totals = ctx.db.totals
  return totals:get('stock') + (totals:get('reserved') or 0) == STOCK, 'stock was lost'
end

return shop
