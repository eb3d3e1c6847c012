-- With ledger.lua, the application of spec/cli/application_spec.lua. That spec makes other versions by replacing parts of this text.
local shop = { name = 'shop', version = 1, commands = {}, queries = {}, flows = {}, timers = {} }

local PLANS = { basic = { cents = 500 }, ['pro-2026'] = { cents = 2500 } }
local Order = {}
Order.__index = Order
function Order:total() return self.plan.cents * self.seats end

shop.constants = { PLANS = PLANS, Order = Order }
shop.vars = { paid = 0 }
shop.state = { orders = { row = 'buyer seats:int ...', index = { buyer = 'buyer' } }, reminded = 'map', progress = 'map' }
shop.tasks = { charge = { simulate = function() return { receipt = 'r1' } end } }

shop.commands.buy = { allow = 'users', args = 'plan:enum(basic|pro-2026) seats:int(1..9)', run = function(ctx, plan, seats)
  local id = ctx.id()
  local order = setmetatable({ buyer = ctx.user or 'operator', plan = PLANS[plan], seats = seats }, Order)
  ctx.state.orders[id] = order
  ctx.start('checkout', 'order-' .. id, { id = id, cents = order:total() })
  ctx.after(100, 'remind', id)
  return id
end }

function shop.flows.checkout(flow, order)
  local charge = flow.task('charge', order)
  if not charge then return 'declined' end
  flow.step('book', function(ctx)
    ctx.state.orders[order.id].receipt = charge.receipt
    ctx.state.paid = ctx.state.paid + order.cents
    ctx.call('ledger.book', order.cents)
    ctx.emit('paid', flow.id, order.cents)
  end)
  flow.sleep '30d'
end

function shop.timers.remind(ctx, id) ctx.state.reminded[id] = true end

shop.queries.spent = { allow = 'users', args = '', run = function(ctx)
  local cents = 0
  for _, order in ctx.db.orders:by('buyer', ctx.user or 'operator', { limit = 10 }) do cents = cents + order:total() end
  return cents
end }

function shop.invariant(ctx)
  return ctx.state.paid == ctx.call 'ledger.balance', 'the ledger disagrees with the orders'
end

-- Version 3 gives the existing orders a currency.
if shop.version >= 3 then
  shop.migrate = { [3] = function(ctx)
    local last
    for id in ctx.db.orders:pairs(ctx.all, { after = ctx.state.progress.last, limit = 2 }) do
      ctx.state.orders[id].currency = 'EUR'
      last = id
    end
    ctx.state.progress.last = last
    return last and 'more'
  end }
end

return shop
