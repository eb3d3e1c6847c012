-- checkout.lua: an order is reserved, charged and shipped by a flow, which survives crashes and deploys (tidelock help flows).
--
--   tidelock dev examples/checkout.lua examples/mock_bank.lua --work charge=examples/charge.sh --work ship=true --work refund=true
--   tidelock call shop.restock lamp 10
--   tidelock call shop.order o1 lamp 1950 5s
--   tidelock query shop.state o1
local shop = { name = 'shop', version = 3, edition = 2, commands = {}, queries = {}, flows = {}, state = {
  stock = { row = 'free:int(0..) total:int' },
  orders = { row = 'item state:enum(open|shipped|declined|refunded|unclear)', index = { item = { 'item', 'state' } } },
  ended = { row = ':int' }, -- the number of orders in each final state
} }

shop.tasks = {
  charge = { lease = '3s', simulate = function(ctx, order)
    if order.cents % 10 == 3 then return ctx.fail('DECLINED', 'the card was declined') end
    return { receipt = order.id }
  end },
  refund = {},
  ship = { lease = '3s' },
}

-- Ends an order. Its item returns to the stock only if it is certain that the customer has not paid.
---@param flow table
---@param order table
---@param state string
---@return string state
local function finish(flow, order, state)
  flow.step('finish', function(ctx)
    ctx.db.orders:patch(flow.id, { state = state })
    ctx.db.ended:add(state, 1)
    if state == 'declined' or state == 'refunded' then ctx.db.stock:add(order.item, 1, 'free') end
  end)
  return state
end

function shop.flows.checkout(flow, order)
  flow.step('reserve', function(ctx)
    if ctx.db.stock:need(order.item).free == 0 then return ctx.fail('SOLD_OUT', order.item .. ' is sold out') end
    ctx.db.stock:add(order.item, -1, 'free')
    ctx.db.orders:insert(flow.id, { item = order.item, state = 'open' })
  end)
  local paid, err = flow.task('charge', { id = flow.id, cents = order.cents })
  -- After an error that is not definite, the bank may have charged the card. A person has to find out.
  if err then return finish(flow, order, err.definite and 'declined' or 'unclear') end
  if flow.wait('cancel', order.hold) then return finish(flow, order, flow.task('refund', paid) and 'refunded' or 'unclear') end
  return finish(flow, order, flow.task('ship', { id = flow.id, item = order.item }) and 'shipped' or 'unclear')
end

shop.commands.restock = {
  args = 'item count:int(1..)', help = 'add to the stock',
  run = function(ctx, item, count)
    local stock = ctx.db.stock:get(item) or { free = 0, total = 0 }
    ctx.db.stock:put(item, { free = stock.free + count, total = stock.total + count })
  end,
}

shop.commands.order = {
  args = 'id:text(1..80) item cents:int(1..) hold:ms(1ms..1d)=1h', help = 'place an order, which can be cancelled for `hold` after its payment',
  run = function(ctx, id, item, cents, hold) ctx.start('checkout', id, { item = item, cents = cents, hold = hold }) end,
}

shop.commands.cancel = { args = 'id', help = 'ask for a refund; false if it is too late', run = function(ctx, id)
  -- An open flow accepts any signal, also one that it no longer waits for.
  local step = (ctx.flow(id) or {}).step
  return step ~= 'ship' and step ~= 'finish' and ctx.signal(id, 'cancel')
end }

shop.queries.state = { args = 'id', help = "the state of an order's flow", run = function(ctx, id) return ctx.flow(id) end }
shop.queries.free = { args = 'item', help = 'how many can be ordered', run = function(ctx, item) return ctx.db.stock:need(item).free end }
shop.queries.ended = { help = 'the number of orders in each final state', run = function(ctx)
  local counts = ctx.map()
  for state, count in ctx.db.ended:pairs() do counts[state] = count end
  return counts
end }

-- For `tidelock sim examples/checkout.lua`: what clients do there, and what must hold after every entry.
function shop.workload(ctx)
  local id, item, draw = 'o' .. ctx.random(300), 'item ' .. ctx.random(3), ctx.random(10)
  if draw <= 2 then return { 'restock', item, ctx.random(5) } end
  if draw <= 4 then return { 'cancel', id } end
  if draw == 5 then return ({ { 'state', id }, { 'free', item }, { 'ended' } })[ctx.random(3)] end
  return { 'order', id, item, ctx.random(5000), ctx.random(2000) }
end

function shop.invariant(ctx)
  local orders, open = ctx.db.orders, 0
  for item, stock in ctx.db.stock:pairs() do
    local function count(state) return orders:count('item', { item, state }) end
    open = open + count 'open'
    if stock.free + count 'open' + count 'shipped' + count 'unclear' ~= stock.total then return false, 'the stock is wrong: ' .. item end
  end
  return ctx.db.ended:sum() + open == orders:len(), 'an order has ended twice'
end

return shop
