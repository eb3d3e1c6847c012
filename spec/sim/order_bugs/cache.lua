-- A cache with a tag for each row. The mistake: on_expire of an old row removes the tag of the row that replaced it.
local s = { name = 'cache', version = 1, state = { rows = 'map', tags = 'map' }, commands = {}, queries = {} }

s.commands.put = { args = 'key value', run = function(ctx, key, value)
  ctx.db.rows:put(key, value, { ttl = 60000 })
  ctx.db.tags:put(key, #value)
end }

s.commands.drop = { args = 'key', run = function(ctx, key)
  if ctx.db.rows:del(key) then ctx.db.tags:del(key) end
end }

function s.on_expire(ctx, _, key)
  ctx.db.tags:del(key) -- the row is gone
end

function s.invariant(ctx)
  for key in ctx.db.rows:pairs() do if not ctx.db.tags:has(key) then return false, key .. ' has no tag' end end
end

return s
