-- A queue with leases. The mistake: a slow worker finishes a job that is ready again, and it stays in the queue.
local s = { name = 'jobs', version = 1, state = { jobs = 'map', ready = 'map', leased = 'map' }, commands = {}, queries = {} }

s.commands.push = { args = 'body', run = function(ctx, body)
  local id = ctx.db.jobs:insert(ctx.id(), { body = body, tries = 0 })
  ctx.db.ready:put(id, true)
end }

s.commands.pull = { args = '', run = function(ctx)
  local id = ctx.db.ready:first()
  if not id then return nil end
  ctx.db.ready:del(id)
  ctx.db.leased:put(id, true, { ttl = 30000 })
  return { id = id, tries = ctx.db.jobs:add(id, 1, 'tries') }
end }

s.commands.done = { args = 'id:int', run = function(ctx, id)
  if ctx.db.jobs:need(id).tries == 0 then return ctx.fail('CONFLICT', 'nobody has pulled it') end
  ctx.db.leased:del(id)
  ctx.db.jobs:del(id)
end }

function s.on_expire(ctx, _, id) ctx.db.ready:put(id, true) end

function s.invariant(ctx)
  for id in ctx.db.ready:pairs() do if not ctx.db.jobs:has(id) then return false, 'a job is ready that does not exist' end end
end

return s
