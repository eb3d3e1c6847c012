-- Tickets with numbers. The mistake: a number comes from the count of rows, so it comes twice after a removal.
local s = { name = 'tickets', version = 1, state = { open = 'map', stats = 'map' }, commands = {}, queries = {} }

s.commands.create = { args = 'title', run = function(ctx, title)
  local id = ctx.db.open:len() + 1
  ctx.db.open:put(id, title)
  ctx.db.stats:add('open', 1)
  return id
end }

s.commands.close = { args = 'id:int', run = function(ctx, id)
  if ctx.db.open:del(id) then ctx.db.stats:add('open', -1) end
end }

function s.invariant(ctx) return ctx.db.open:len() == (ctx.db.stats:get 'open' or 0), 'a ticket was overwritten' end

return s
