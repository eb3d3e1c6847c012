-- checkout.lua: a flow reserves, charges and ships an order, and survives crashes and deploys.
-- It uses ctx.db for an index, and for sums and changes of single fields (tidelock help flows).
--
--   tidelock dev examples/checkout.lua examples/mock_bank.lua \
--     --work charge=examples/charge.sh --work ship=true --work refund=true
--   tidelock call shop.restock lamp 10
--   tidelock call shop.order o1 lamp 1950 5s
--   tidelock query shop.state o1
local shop = { name = 'shop', version = 5, commands = {}, queries = {}, flows = {} }

shop.state = {
  stock = { row = 'free:int(0..) total:int' },
  orders = {
    row = 'item state:enum(open|shipped|declined|refunded|unclear)',
    index = { item = { 'item', 'state' } },
  },
  ended = { row = ':int' }, -- the number of orders in each final state
}

shop.tasks = {
  charge = {
    lease = '3s',
    simulate = function(ctx, order)
      if order.cents % 10 == 3 then
        return ctx.fail('DECLINED', 'the card was declined')
      end
      return { receipt = order.id }
    end,
  },
  refund = {},
  ship = { lease = '3s' },
}

-- Ends an order. Its item returns to the stock only if the customer has certainly not paid.
---@param flow table
---@param order table
---@param state string
---@return string state
local function finish(flow, order, state)
  flow.step('finish', function(ctx)
    ctx.db.orders:patch(flow.id, { state = state })
    ctx.db.ended:add(state, 1)
    if state == 'declined' or state == 'refunded' then
      ctx.db.stock:add(order.item, 1, 'free')
    end
  end)
  return state
end

function shop.flows.checkout(flow, order)
  flow.step('reserve', function(ctx)
    if ctx.db.stock:need(order.item).free == 0 then
      return ctx.fail('SOLD_OUT', order.item .. ' is sold out')
    end
    ctx.db.stock:add(order.item, -1, 'free')
    ctx.db.orders:insert(flow.id, { item = order.item, state = 'open' })
  end)

  local paid, err = flow.task('charge', { id = flow.id, cents = order.cents })
  if err then
    -- After an error that is not definite, the card may have been charged. A person must find out.
    return finish(flow, order, err.definite and 'declined' or 'unclear')
  end

  local cancelled = flow.wait('cancel', order.hold)
  if cancelled then
    local refunded = flow.task('refund', paid)
    return finish(flow, order, refunded and 'refunded' or 'unclear')
  end

  local shipped = flow.task('ship', { id = flow.id, item = order.item })
  return finish(flow, order, shipped and 'shipped' or 'unclear')
end

shop.commands.restock = {
  args = 'item count:int(1..)',
  help = 'add to the stock',
  run = function(ctx, item, count)
    local stock = ctx.state.stock[item] or { free = 0, total = 0 }
    ctx.state.stock[item] = { free = stock.free + count, total = stock.total + count }
  end,
}

shop.commands.order = {
  args = 'id:text(1..80) item cents:int(1..) hold:ms(1ms..1d)=1h',
  help = 'place an order, which can be cancelled for `hold` after its payment',
  run = function(ctx, id, item, cents, hold)
    ctx.start('checkout', id, { item = item, cents = cents, hold = hold })
  end,
}

shop.commands.cancel = {
  args = 'id',
  help = 'ask for a refund; false if it is too late',
  run = function(ctx, id)
    -- An open flow accepts any signal, also one that it no longer waits for.
    local flow = ctx.flow(id)
    if flow and (flow.step == 'ship' or flow.step == 'finish') then
      return false
    end
    -- Asking twice does no harm, so the second request is no conflict.
    return ctx.signal(id, 'cancel', true, { buffer = true })
  end,
}

shop.queries.state = {
  args = 'id',
  help = "the state of an order's flow",
  run = function(ctx, id)
    return ctx.flow(id)
  end,
}

shop.queries.free = {
  args = 'item',
  help = 'how many can be ordered',
  run = function(ctx, item)
    return ctx.db.stock:need(item).free
  end,
}

shop.queries.ended = {
  help = 'the number of orders in each final state',
  run = function(ctx)
    local counts = ctx.map()
    for state, count in pairs(ctx.state.ended) do
      counts[state] = count
    end
    return counts
  end,
}

-- What clients do in `tidelock sim examples/checkout.lua`.
function shop.workload(ctx)
  local id = 'o' .. ctx.random(300)
  local item = 'item ' .. ctx.random(3)
  local draw = ctx.random(10)
  if draw <= 2 then
    return { 'restock', item, ctx.random(5) }
  elseif draw <= 4 then
    return { 'cancel', id }
  elseif draw == 5 then
    local queries = { { 'state', id }, { 'free', item }, { 'ended' } }
    return queries[ctx.random(#queries)]
  end
  return { 'order', id, item, ctx.random(5000), ctx.random(2000) }
end

-- What must hold there after every entry.
function shop.invariant(ctx)
  local orders = ctx.db.orders
  local all_open = 0
  for item, stock in ctx.db.stock:pairs() do
    local open = orders:count('item', { item, 'open' })
    local shipped = orders:count('item', { item, 'shipped' })
    local unclear = orders:count('item', { item, 'unclear' })
    if stock.free + open + shipped + unclear ~= stock.total then
      return false, 'the stock is wrong: ' .. item
    end
    all_open = all_open + open
  end
  return ctx.db.ended:sum() + all_open == orders:len(), 'an order has ended twice'
end

return shop
