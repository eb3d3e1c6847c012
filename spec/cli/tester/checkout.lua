-- A service with a task and a flow. Specs name its lines.
local shop = { name = 'checkout', version = 1, state = { orders = 'map' }, commands = {}, flows = {} }
shop.tasks = { ship = { simulate = function() return { parcel = 'p' } end }, charge = { simulate = function() return { receipt = 1 } end } }
function shop.tasks.charge.done(ctx, input, result, err)
  ctx.db.orders:put(input.order, err and err.code .. ' ' .. tostring(err.definite) or 'paid ' .. result.receipt)
end

function shop.flows.deliver(flow, order)
  flow.step('note', function(ctx) ctx.db.orders:put(order, 'bought') end)
  local sent, err = flow.task('ship', order)
  if err then return 'lost' end
  local parcel = sent.parcel:upper()
  flow.sleep '1h'
  return parcel
end

shop.commands.pay = { args = 'order:text(1..9)', run = function(ctx, order) return ctx.task('charge', { order = order }) end }
shop.commands.buy = { args = 'order:text(1..9)', run = function(ctx, order) ctx.start('deliver', order, order) end }

return shop
