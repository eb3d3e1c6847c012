-- Users with a unique address. The mistake: a stale entry of an index that is kept by hand removes the new owner.
local s = { name = 'names', version = 1, state = { users = 'map', owners = 'map' }, commands = {}, queries = {} }

s.commands.register = { args = 'user mail', run = function(ctx, user, mail)
  ctx.db.owners:insert(mail, user)
  ctx.db.users:insert(user, { mail = mail, active = true })
end }

s.commands.deactivate = { args = 'user', run = function(ctx, user)
  local row = ctx.db.users:need(user)
  if row.active then ctx.db.owners:del(row.mail) end
  ctx.db.users:patch(user, { active = false })
end }

s.commands.erase = { args = 'user', run = function(ctx, user)
  local gone = ctx.db.users:take(user) or ctx.fail('NOT_FOUND')
  ctx.db.owners:del(gone.mail)
end }

function s.invariant(ctx)
  for user, row in ctx.db.users:pairs() do
    if row.active and ctx.db.owners:get(row.mail) ~= user then return false, user .. ' is not found by the address' end
  end
end

return s
