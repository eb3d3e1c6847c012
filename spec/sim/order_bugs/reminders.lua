-- Reminders that can be moved. The mistake: the new timer is not noted, so it outlives its row, and fails.
local s = { name = 'reminders', version = 1, state = { notes = 'map' }, commands = {}, queries = {}, timers = {} }

s.commands.add = { args = 'text', run = function(ctx, text)
  local id = ctx.id()
  return ctx.db.notes:insert(id, { text = text, timer = ctx.after(60000, 'ring', id) })
end }

s.commands.snooze = { args = 'id:int', run = function(ctx, id)
  ctx.cancel(ctx.db.notes:need(id).timer)
  ctx.after(300000, 'ring', id)
end }

s.commands.remove = { args = 'id:int', run = function(ctx, id)
  ctx.cancel(ctx.db.notes:need(id).timer)
  ctx.db.notes:del(id)
end }

function s.timers.ring(ctx, id) ctx.emit('ring', nil, ctx.db.notes:take(id).text) end

return s
