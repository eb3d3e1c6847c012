-- Connections of a pool. The mistake: a double release frees one twice.
local s = { name = 'pool', version = 1, state = { free = 'map', loans = 'map' }, commands = {}, queries = {} }

function s.init(ctx) ctx.db.free:put('count', 2) end

s.commands.borrow = { args = 'user', run = function(ctx, user)
  if ctx.db.free:add('count', -1) < 0 then return ctx.fail('EMPTY', 'all are in use') end
  return ctx.db.loans:insert(ctx.id(), { user = user, open = true })
end }

s.commands.release = { args = 'id:int', run = function(ctx, id)
  local loan = ctx.db.loans:need(id)
  ctx.db.loans:patch(id, { open = false })
  ctx.db.free:add('count', 1)
  return loan.user
end }

function s.invariant(ctx)
  local open = #ctx.db.loans:list { keys = ctx.all, where = function(_, loan) return loan.open end }
  return ctx.db.free:get 'count' + open == 2, 'the pool has grown or shrunk'
end

return s
