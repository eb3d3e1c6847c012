-- shop.lua: the service in which changes.lua plants changes of behaviour. It has indexes, ids, timers, rows with a ttl and events.
local shop = { name = 'shop', version = 1, commands = {}, timers = {}, state = {
  stock = 'map', money = 'map', holds = 'map', notes = 'map', log = 'map',
  orders = { row = '[customer:any] [item:any] ...', index = { customer = 'customer' } },
  users = { row = '[mail:any] ...', unique = { 'mail' } },
} }

shop.commands.restock = { args = 'item count:int', run = function(ctx, item, count)
  if count < 1 then return ctx.fail('BAD_ARGS', 'count: at least one') end
  local have = ctx.db.stock:add(item, count)
  if have > 60 then ctx.emit('plenty', item, have) end
  return have
end }

shop.commands.deposit = { args = 'who amount:int', run = function(ctx, who, amount)
  if amount > 90 then return ctx.fail('TOO_MUCH', 'at most 90 at once', { most = 90 }) end
  local bonus = amount >= 50 and 5 or 0
  return { balance = ctx.db.money:add(who, amount + bonus), bonus = bonus }
end }

shop.commands.place = { args = 'who item count:int', run = function(ctx, who, item, count)
  if (ctx.db.stock:get(item) or 0) < count then return ctx.fail('SOLD_OUT', item .. ' is sold out') end
  ctx.db.stock:add(item, -count)
  local id = ctx.id()
  local reminder = ctx.after(40, 'remind', id)
  ctx.db.orders:put(id, { customer = who, item = item, count = count, price = count * 7, reminder = reminder })
  ctx.emit('placed', who, id)
  return id
end }

shop.commands.pay = { args = 'id:int', run = function(ctx, id)
  local order = ctx.db.orders:need(id)
  if order.paid then return ctx.fail('CONFLICT', 'it is paid already') end
  if ctx.db.money:add(order.customer, -order.price) < 0 then return ctx.fail('NO_FUNDS', 'too little money') end
  ctx.cancel(order.reminder)
  ctx.db.orders:patch(id, { paid = ctx.now })
  ctx.after(15, 'ship', id)
  return order.price
end }

shop.commands.cancel = { args = 'id:int', run = function(ctx, id)
  local gone = ctx.db.orders:get(id)
  if not gone then return false end
  if gone.paid then error('a paid order stays') end
  ctx.db.stock:add(gone.item, gone.count)
  ctx.db.orders:del(id)
  return true
end }

shop.commands.bill = { args = 'who', run = function(ctx, who)
  local sum, ids = 0, {}
  for id, one in ctx.db.orders:by('customer', who) do
    if not one.paid then sum, ids[#ids + 1] = sum + one.price, id end
  end
  return { sum = sum, ids = ids }
end }

shop.commands.register = { args = 'who mail', run = function(ctx, who, mail)
  local known = ctx.db.users:get(who)
  ctx.db.users:put(who, { mail = mail:lower(), changes = known and known.changes + 1 or 0 })
  return known ~= nil
end }

shop.commands.hold = { args = 'item who', run = function(ctx, item, who)
  local holder = ctx.db.holds:get(item)
  if holder and holder ~= who then return ctx.fail('HELD', 'it is held', holder) end
  ctx.db.holds:put(item, who, { ttl = 30 })
end }

shop.commands.draw = { args = 'who', run = function(ctx, who)
  local prize = ctx.random(100)
  ctx.db.notes:put({ 'prize', who }, prize)
  return { prize = prize, ticket = ctx.uuid() }
end }

shop.commands.note = { args = 'who text', run = function(ctx, who, text)
  local sound, why = pcall(function() assert(#text > 2, 'too short') end)
  if not sound then return why end
  ctx.db.notes:put({ 'text', who }, text:sub(1, 8))
  return #text
end }

function shop.timers.remind(ctx, id)
  local late = ctx.db.orders:get(id)
  if not late then return end
  ctx.db.log:add('reminders', 1)
  ctx.emit('reminded', late.customer, late.price)
end

function shop.timers.ship(ctx, id)
  local parcel = ctx.db.orders:need(id)
  ctx.db.log:add({ 'shipped', parcel.item }, parcel.count)
  ctx.emit('shipped', parcel.customer, id)
end

function shop.on_expire(ctx, _, item, who)
  ctx.db.log:put({ 'released', item }, who)
  ctx.emit('released', item)
end

return shop
