-- Lots that close at a time. The mistake: a bid after the end counts, if it comes before the timer.
local s = { name = 'auction', version = 1, state = { lots = 'map' }, commands = {}, queries = {}, timers = {} }

s.commands.offer = { args = 'title', run = function(ctx, title)
  local id = ctx.db.lots:insert(ctx.id(), { title = title, price = 0, ends = ctx.now + 3600000, open = true })
  ctx.after(3600000, 'close', id)
  return id
end }

s.commands.bid = { args = 'id:int amount:int', run = function(ctx, id, amount)
  local lot = ctx.db.lots:need(id)
  if not lot.open then return ctx.fail('CLOSED') end
  if amount <= lot.price then return ctx.fail('TOO_LOW') end
  ctx.db.lots:patch(id, { price = amount, at = ctx.now })
end }

function s.timers.close(ctx, id) ctx.db.lots:patch(id, { open = false }) end

function s.invariant(ctx)
  for _, lot in ctx.db.lots:pairs() do if lot.at and lot.at > lot.ends then return false, 'a bid came after the end' end end
end

return s
