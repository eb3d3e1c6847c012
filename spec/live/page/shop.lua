-- The service that data.mjs browses.
local shop = { name = 'shop', version = 1, commands = {}, queries = {},
  state = { items = { row = '[shelf:any] ...', index = { shelf = 'shelf' } }, odd = 'map' } }

shop.commands.fill = { args = 'first:int last:int', help = 'add numbered items', run = function(ctx, first, last)
  for id = first, last do ctx.db.items:put(id, { shelf = 's' .. id % 1000, stock = 5 }) end
end }

shop.commands.sell = { args = 'id:int [count:int=1]', help = 'take from the stock', run = function(ctx, id, count)
  local item = ctx.db.items:need(id)
  item.stock = item.stock - count
  ctx.db.items:put(id, item)
end }

function shop.commands.fill_odd(ctx)
  local odd = ctx.db.odd
  odd:put(true, false)
  odd:put(1.5, { 1, 2 })
  odd:put('42nd', 'street', { ttl = 3600000 })
  odd:put('<img src=x>', '<script>1</script>')
  odd:put({ 'anna', 7 }, 'left\226\128\174right')
  odd:put('large', ('x'):rep(900000))
  odd:put('b\255\0', '\254')
end

shop.queries.item = { args = 'id:int', run = function(ctx, id) return ctx.db.items:get(id) end }

return shop
