-- orders.lua: orders of a shop, found by number and by customer.
--
--   tidelock dev examples/orders.lua
--   tidelock call orders.place ada lamp 2 19.5
--   tidelock call orders.pay 1
--   tidelock query orders.of ada
local orders = { name = 'orders', version = 5, commands = {}, queries = {}, state = {
  orders = { row = 'customer item count:int(1..) price:number paid:bool [note]', index = { customer = 'customer' } },
} }

orders.commands.place = {
  args = 'customer item count:int(1..) price:number [note]', returns = ':int', help = 'place an order; its number',
  run = function(ctx, customer, item, count, price, note)
    local order = { customer = customer, item = item, count = count, price = price, paid = false, note = note }
    return ctx.db.orders:insert(ctx.id(), order)
  end,
}

orders.commands.pay = {
  args = 'id:int', returns = 'nil', help = 'an order is paid',
  run = function(ctx, id)
    if ctx.db.orders:need(id).paid then return ctx.fail('CONFLICT', 'it is paid already') end
    ctx.db.orders:patch(id, { paid = true })
  end,
}

orders.queries.get = {
  args = 'id:int', returns = '@orders', help = 'one order',
  run = function(ctx, id) return ctx.db.orders:need(id) end,
}

orders.queries.of = {
  args = 'customer', returns = ':int[]', help = "the numbers of a customer's orders, oldest first",
  run = function(ctx, customer)
    return ctx.db.orders:list { by = 'customer', keys = customer, row = function(id) return id end }
  end,
}

return orders
