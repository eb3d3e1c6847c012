-- Seats that are held, then bought. The mistake: a buyer without a hold, or with one that has expired, buys on the hold of another.
local s = { name = 'seats', version = 1, state = { holds = 'map', sold = 'map' }, commands = {}, queries = {} }

s.commands.hold = { args = 'seat who', run = function(ctx, seat, who)
  if ctx.db.sold:has(seat) then return ctx.fail('SOLD') end
  ctx.db.holds:insert({ seat, who }, true, { ttl = 600000 })
  if ctx.db.holds:len { seat, ctx.all } > 1 then return ctx.fail('HELD') end
end }

s.commands.buy = { args = 'seat who', run = function(ctx, seat, who)
  if ctx.db.holds:len { seat, ctx.all } == 0 then return ctx.fail('NOT_HELD') end
  ctx.db.holds:del { seat, who }
  ctx.db.sold:insert(seat, who)
end }

function s.invariant(ctx)
  for seat in ctx.db.sold:pairs() do
    if ctx.db.holds:len { seat, ctx.all } > 0 then return false, seat .. ' is sold, and somebody holds it' end
  end
end

return s
