-- A service with tasks and flows, whose own code and invariant check what it is promised. tasks_spec.lua deploys variants of it.
local VERSION, WAITS_FOR = 1, 'close'
local STOCK = 1000000

local shop = { name = 'shop', version = VERSION, state = { orders = 'map', totals = 'map' }, commands = {}, queries = {}, tasks = {},
  flows = {} }

local function charge(ctx, input)
  if input.cents > 80 then ctx.fail('DECLINED', 'over the limit') end
  return { order = input.order, note = ('r'):rep(ctx.random(400)) } -- large results are stored apart
end

local function outcome_of(order, result, err)
  assert(not result or result.order == order, 'the result is of another task')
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

shop.tasks.mail = { tries = 2, backoff = 0, lease = '1h', timeout = '2h' }
shop.tasks.charge = { tries = 3, lease = 600, timeout = '2s', backoff = 100, simulate = charge, done = function(ctx, input, result, err)
  move(ctx, input.order, 'charging', outcome_of(input.order, result, err))
  if result then ctx.task('mail') end
end }
shop.tasks.capture = { simulate = charge }

function shop.flows.checkout(flow, order)
  flow.step('reserve', function(ctx)
    move(ctx, order.order, 'starting', 'reserved')
    ctx.db.totals:add('stock', -1)
  end)
  local outcome = outcome_of(order.order, flow.task('capture', order))
  if flow.version > 1 then flow.sleep(200) end
  local cancelled = outcome == 'paid' and flow.wait('cancel', '1h')
  flow.step('settle', function(ctx)
    move(ctx, order.order, 'reserved', cancelled and 'cancelled' or 'flow_' .. outcome)
    ctx.db.totals:add('stock', 1)
  end)
end

-- This flow is always open, so a deploy that renames its step must always be refused.
function shop.flows.lifetime(flow) flow.wait(WAITS_FOR) end

function shop.init(ctx)
  ctx.db.totals:put('stock', STOCK)
  ctx.start('lifetime', 'lifetime')
end

function shop.commands.pay(ctx, cents) ctx.task('charge', { order = new_order(ctx, 'charging'), cents = cents }) end
function shop.commands.cancel(ctx, order) return ctx.signal('order ' .. order, 'cancel') end

function shop.commands.buy(ctx, cents)
  local order = new_order(ctx, 'starting')
  ctx.start('checkout', 'order ' .. order, { order = order, cents = cents })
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
  local calls = { { 'pay', ctx.random(100) }, { 'buy', ctx.random(100) }, { 'cancel', ctx.random(50) }, { 'refuse' }, { 'totals' } }
  return calls[ctx.random(#calls)]
end

function shop.invariant(ctx)
  local totals = ctx.db.totals
  return totals:get('stock') + (totals:get('reserved') or 0) == STOCK, 'stock was lost'
end

return shop
