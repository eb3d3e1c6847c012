-- A cart with prices. The mistake: an item is taken out at the price of today, not at the one that it went in with.
local s = { name = 'cart', version = 1, state = { prices = 'map', lines = 'map', totals = 'map' }, commands = {}, queries = {} }

s.commands.price = { args = 'item cents:int(1..)', run = function(ctx, item, cents) ctx.db.prices:put(item, cents) end }

s.commands.add = { args = 'item', run = function(ctx, item)
  local cents = ctx.db.prices:need(item)
  ctx.db.lines:insert(item, cents)
  return ctx.db.totals:add('cart', cents)
end }

s.commands.remove = { args = 'item', run = function(ctx, item)
  local cents = ctx.db.lines:take(item)
  if cents then ctx.db.totals:add('cart', -ctx.db.prices:get(item)) end
end }

function s.invariant(ctx) return (ctx.db.totals:get 'cart' or 0) == ctx.db.lines:sum(), 'the total is not the sum of the lines' end

return s
