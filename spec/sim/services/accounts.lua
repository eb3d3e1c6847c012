-- A service whose commands want ids that others answered, with the names and numbers that belong to them (cli/random_calls_spec.lua).
local accounts = { name = 'accounts', version = 1, state = { accounts = 'map', holds = 'map', notes = 'map' }, commands = {}, queries = {} }

local function take(ctx, id, amount)
  local balance = ctx.db.accounts:get(id) or ctx.fail('NOT_FOUND', 'there is no such account')
  if amount <= 0 or balance < amount then return ctx.fail('NO_FUNDS', 'it has ' .. balance) end
  return ctx.db.accounts:add(id, -amount)
end

accounts.commands.open = { args = 'owner balance:int=5', run = function(ctx, owner, balance)
  local id = 'acc' .. ctx.id()
  ctx.db.accounts:put(id, balance)
  ctx.emit('opened', owner, id)
  return id
end }

accounts.commands.transfer = { args = 'from to amount:int', run = function(ctx, from, to, amount)
  take(ctx, from, amount)
  return ctx.db.accounts:has(to) and ctx.db.accounts:add(to, amount) or ctx.fail('NOT_FOUND', 'nobody gets it')
end }

accounts.commands.hold = { args = 'id amount:int', run = function(ctx, id, amount)
  take(ctx, id, amount)
  local hold = ctx.id()
  ctx.db.holds:put({ id, hold }, amount)
  return { token = ctx.uuid(), hold = hold }
end }

accounts.commands.capture = { args = 'id amount:int hold:int', run = function(ctx, id, amount, hold)
  local held = ctx.db.holds:take { id, hold } or ctx.fail('NOT_FOUND', 'there is no such hold')
  return held == amount or ctx.fail('WRONG_AMOUNT', 'it holds ' .. held)
end }

accounts.commands.write = { args = 'user room text', run = function(ctx, user, room, text)
  local n = ctx.db.notes:len { room, ctx.all } + 1
  ctx.db.notes:put({ room, n }, { user = user, text = text })
  return n
end }

accounts.commands.edit = { args = 'user room n:int text', run = function(ctx, user, room, n, text)
  local note = ctx.db.notes:get { room, n } or ctx.fail('NOT_FOUND', 'there is no such note')
  if note.user ~= user then return ctx.fail('FORBIDDEN', 'somebody else wrote it') end
  ctx.db.notes:put({ room, n }, { user = user, text = text })
end }

accounts.queries.balance = { args = 'id', run = function(ctx, id)
  return ctx.db.accounts:get(id) or ctx.fail('NOT_FOUND', 'there is no such account')
end }

return accounts
