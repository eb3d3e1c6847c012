-- changes.lua: new versions of shop.lua. `planted` has 100 changes of behaviour, by the command or timer that they are in. `rewritten` has
-- edits that change no behaviour. Each is { text of shop.lua, what stands in its place }.
local planted = {
  restock = {
    { 'count < 1 then', 'count < 2 then' }, { 'count < 1 then', 'count < 0 then' }, { "'count: at least one'", "'count: one at least'" },
    { "fail('BAD_ARGS', 'count", "fail('NO_COUNT', 'count" }, { 'add(item, count)', 'add(item, count + 1)' }, { 'have > 60', 'have > 600000' },
    { "'plenty'", "'much'" }, { "item, have) end", "item, count) end" }, { 'return have', 'return count' },
  },
  deposit = {
    { 'amount > 90', 'amount >= 90' }, { 'amount > 90', 'amount > 95' }, { 'most = 90', 'most = 91' }, { 'amount >= 50', 'amount > 50' },
    { 'and 5 or 0', 'and 6 or 0' }, { 'amount + bonus', 'amount' }, { 'bonus = bonus }', 'extra = bonus }' },
    { "'who amount:int'", "'who amount:int(..80)'" }, { 'money:add(who,', 'money:add(who:upper(),' },
  },
  place = {
    { "' is sold out'", "' is out'" }, { "'SOLD_OUT'", "'NONE_LEFT'" }, { 'add(item, -count)', 'add(item, -1)' },
    { 'local id = ctx.id()', 'ctx.id() local id = ctx.id()' }, { 'ctx.after(40,', 'ctx.after(41,' }, { "'remind', id)", "'ship', id)" },
    { 'count * 7', 'count * 8' }, { 'customer = who,', 'customer = item,' }, { "ctx.emit('placed', who, id)", '' },
    { '  return id\n', '  return tostring(id)\n' }, { '  return id\n', "  ctx.after(5, 'remind', id) return id\n" },
    { '(ctx.db.stock:get(item) or 0)', 'ctx.db.stock:get(item)' },
  },
  pay = {
    { 'if order.paid then', 'if false then' }, { "'CONFLICT'", "'EXISTS'" }, { '-order.price) < 0', '-order.price) < -1e9' },
    { '-order.price)', '-order.count)' }, { 'ctx.cancel(order.reminder)', '' }, { 'paid = ctx.now', 'paid = true' },
    { "ctx.after(15, 'ship', id)", '' }, { "15, 'ship', id)", "15, 'ship', id + 1)" }, { 'return order.price', 'return order.count' },
    { 'order = ctx.db.orders:need(id)', 'order = ctx.db.orders:get(id)' },
  },
  cancel = {
    { 'then return false end', 'then return nil end' }, { "'a paid order stays'", "'a paid order is kept'" },
    { "error('a paid order stays')", "ctx.fail('PAID', 'a paid order stays')" }, { 'if gone.paid then', 'if false then' },
    { 'ctx.db.stock:add(gone.item, gone.count)', '' }, { 'ctx.db.orders:del(id)', '' }, { '  return true\n', '  return id\n' },
    { '  return true\n', "  ctx.emit('cancelled', gone.item) return true\n" }, { '  return true\n', '  ctx.id() return true\n' },
  },
  bill = {
    { 'sum, ids = 0,', 'sum, ids = 1,' }, { 'if not one.paid then', 'if true then' }, { 'sum + one.price', 'one.price' },
    { 'ids[#ids + 1]', 'ids[1]' }, { "by('customer', who)", "by('customer', who, { reverse = true })" }, { ', ids = ids }', ' }' },
    { '  return { sum =', "  ctx.db.log:add('bills', 1) return { sum =" },
  },
  register = {
    { 'mail:lower()', 'mail' }, { 'known.changes + 1', 'known.changes' }, { '+ 1 or 0 })', '+ 1 or 1 })' }, { 'known ~= nil', 'known == nil' },
    { 'users:put(who', 'users:insert(who' }, { '+ 1 or 0 })', '+ 1 or 0 }, { ttl = 20 })' },
      { "{ row = '[mail:any] ...', unique = { 'mail' } }", "'map'" },
  },
  hold = {
    { 'holder and holder ~= who', 'holder' }, { 'holder and holder ~= who', 'false' }, { "held', holder)", "held', who)" },
    { 'ttl = 30', 'ttl = 10' }, { ', { ttl = 30 }', '' }, { 'holds:put(item, who', 'holds:put(who, item' },
    { '{ ttl = 30 })\n', '{ ttl = 30 }) return true\n' },
  },
  draw = {
    { 'ctx.random(100)', 'ctx.random(99)' }, { 'ctx.random(100)', 'ctx.random(100) + 0.5' }, { "'prize', who }", "who, 'prize' }" },
    { 'ticket = ctx.uuid()', 'ticket = ctx.uuid():upper()' }, { '  local prize =', '  ctx.random() local prize =' },
    { 'who }, prize)', 'who }, { prize })' },
  },
  note = {
    { '#text > 2', '#text > 3' }, { "'too short'", "'short'" }, { 'then return why end', 'then return nil, why end' },
    { 'text:sub(1, 8)', 'text:sub(1, 7)' }, { 'return #text', 'return #text - 1' }, { "ctx.db.notes:put({ 'text'", "ctx.db.log:put({ 'text'" },
  },
  remind = {
    { 'if not late then return end', '' }, { "'reminders', 1", "'reminders', 2" }, { "ctx.db.log:add('reminders', 1)", '' },
    { 'late.customer, late.price', 'late.customer, late.count' }, { "'reminded'", "'late'" },
    { 'late.price)\n', 'late.price) ctx.db.orders:del(id)\n' }, { 'late.price)\n', "late.price) ctx.after(5, 'remind', id)\n" },
  },
  ship = {
    { '}, parcel.count)', '}, 1)' }, { 'parcel.item }', 'parcel.customer }' }, { "ctx.emit('shipped', parcel.customer, id)", '' },
    { 'parcel.customer, id)\n', "parcel.customer, id) error 'lost'\n" },
    { 'parcel = ctx.db.orders:need(id)', 'parcel = ctx.db.orders:need(-id)' },
    { 'parcel.customer, id)\n', 'parcel.customer, id) ctx.db.orders:patch(id, { sent = true })\n' },
  },
  on_expire = {
    { "item }, who)", "item }, true)" }, { "ctx.emit('released', item)", "ctx.emit('released', item, who)" },
    { "ctx.db.log:put({ 'released', item }, who)", '' }, { 'function shop.on_expire(', 'local function unused(' },
    { "ctx.emit('released', item)", "ctx.emit('released', item) ctx.db.holds:put(item, who, { ttl = 5 })" },
  },
}

local rewritten = {
  { 'local shop = {', '\n\n-- moved down\nlocal shop = {' },
  { "  local have = ctx.db.stock:add(item, count)\n",
    "  local have = (ctx.db.stock:get(item) or 0) + count\n  ctx.db.stock:put(item, have)\n" },
  { '  ctx.db.holds:put(item, who,', "  ctx.db.holds:put(item, 'nobody', { ttl = 5 })\n  ctx.db.holds:put(item, who," },
  { '  ctx.db.stock:add(gone.item, gone.count)\n  ctx.db.orders:del(id)',
    '  ctx.db.orders:del(id)\n  ctx.db.stock:add(gone.item, gone.count)' },
  { "ctx.db.orders:by('customer', who) do\n    if not", 'ctx.db.orders:pairs() do\n    if one.customer == who and not' },
  { "index = { customer = 'customer' }", "index = { customer = 'customer', item = 'item' }" },
  { "log = 'map',", "log = 'map', calls = 'map',", '  local bonus =', "  ctx.db.calls:add(who, 1)\n  local bonus =" },
  { '  local prize =', '  for _ = 1, 20000 do end\n  local prize =', dearer = 'shop.draw' },
  { "log = 'map',", "log = 'map', seen = 'map',", '  local id = ctx.id()', '  ctx.db.seen:put(who, 1, { ttl = 40 })\n  local id = ctx.id()',
    '(ctx, _, item, who)', "(ctx, map, item, who)\n  if map == 'seen' then return end" },
  { '\nreturn shop', "\nshop.schedule = { idle = { every = '100ms' } }\nfunction shop.timers.idle() end\nreturn shop" },
  { '\nreturn shop', '\nshop.migrate = { [shop.version] = function(_, from) assert(from == 1) end }\nreturn shop' },
  { '\nreturn shop', '\nfunction shop.upgrade_row(_, _, value) return value end\nreturn shop' },
}

return { planted = planted, rewritten = rewritten }
