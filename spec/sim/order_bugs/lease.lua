-- Locks with a lease. The mistake: the timer of an older lease ends a newer one.
local s = { name = 'lease', version = 1, state = { held = 'map', told = 'map' }, commands = {}, queries = {}, timers = {} }

s.commands.acquire = { args = 'name owner', run = function(ctx, name, owner)
  ctx.db.held:insert(name, { owner = owner, ends = ctx.now + 30000 })
  ctx.db.told:put({ name, owner }, ctx.now + 30000)
  ctx.after(30000, 'expire', name)
end }

s.commands.release = { args = 'name owner', run = function(ctx, name, owner)
  if ctx.db.held:need(name).owner ~= owner then return ctx.fail('DENIED', 'another has it') end
  ctx.db.held:del(name)
  ctx.db.told:del { name, owner }
end }

function s.timers.expire(ctx, name)
  local lease = ctx.db.held:get(name)
  if lease then ctx.db.held:del(name) end
end

function s.invariant(ctx)
  for key, ends in ctx.db.told:pairs() do
    if ends > ctx.now and not ctx.db.held:has(key[1]) then return false, key[2] .. ' has lost a lease before its end' end
  end
end

return s
