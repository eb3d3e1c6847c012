-- One leader among sessions. The mistake: a candidate that died in the queue becomes the leader.
local s = { name = 'election', version = 1, state = { leader = 'map', queue = 'map', alive = 'map' }, commands = {}, queries = {} }

local function promote(ctx)
  local place, session = ctx.db.queue:first()
  if ctx.db.leader:has 'now' or not place then return end
  ctx.db.queue:del(place)
  ctx.db.leader:put('now', session)
end

s.commands.campaign = { args = '', session = true, run = function(ctx)
  local place = ctx.id()
  ctx.db.alive:insert(ctx.session, place)
  ctx.db.queue:put(place, ctx.session)
  promote(ctx)
end }

s.commands.resign = { args = '', session = true, run = function(ctx)
  if ctx.db.leader:get 'now' ~= ctx.session then return ctx.fail('DENIED', 'another leads') end
  ctx.db.leader:del 'now'
  ctx.db.alive:del(ctx.session)
  promote(ctx)
end }

function s.on_session_end(ctx, session)
  if not ctx.db.alive:has(session) then return end
  ctx.db.alive:del(session)
  if ctx.db.leader:get 'now' == session then ctx.db.leader:del 'now' end
  promote(ctx)
end

function s.invariant(ctx)
  local leader = ctx.db.leader:get 'now'
  return not leader or ctx.db.alive:has(leader), 'the leader is dead'
end

return s
