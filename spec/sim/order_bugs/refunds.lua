-- Payments that are refunded in parts. The mistake: the retry of a refund pays again.
local s = { name = 'refunds', version = 1, state = { payments = 'map', refunds = 'map' }, commands = {}, queries = {} }

s.commands.charge = { args = 'card', run = function(ctx, card) return ctx.db.payments:insert(ctx.id(), { card = card, left = 100 }) end }

s.commands.refund = { args = 'request id:int cents:int(1..)', run = function(ctx, request, id, cents)
  if ctx.db.payments:add(id, -cents, 'left') < 0 then return ctx.fail('TOO_MUCH', 'more than was paid') end
  ctx.db.refunds:put(request, { payment = id, cents = cents })
  ctx.emit('refunded', request, cents)
end }

return s
