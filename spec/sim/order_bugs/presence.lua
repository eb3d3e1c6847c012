-- Users who are online. The mistake: the end of one session takes a user offline who has another.
local s = { name = 'presence', version = 1, state = { devices = 'map', online = 'map' }, commands = {}, queries = {} }

s.commands.connect = { args = 'user', session = true, run = function(ctx, user)
  ctx.db.devices:insert(ctx.session, user)
  ctx.db.online:put(user, true)
end }

function s.on_session_end(ctx, session)
  local user = ctx.db.devices:take(session)
  if user then ctx.db.online:del(user) end
end

function s.invariant(ctx)
  for _, user in ctx.db.devices:pairs() do if not ctx.db.online:has(user) then return false, user .. ' is connected, and offline' end end
end

return s
