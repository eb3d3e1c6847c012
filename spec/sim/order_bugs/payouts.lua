-- Payouts with a key against retries. The mistake: the key is forgotten when the payout is settled.
local s = { name = 'payouts', version = 1, state = { pending = 'map', balance = 'map' }, commands = {}, queries = {} }

s.commands.send = { args = 'key cents:int(1..)', run = function(ctx, key, cents)
  if ctx.db.pending:has(key) then return end
  ctx.db.pending:put(key, { cents = cents, settled = false })
  ctx.db.balance:add('out', cents)
end }

s.commands.settle = { args = 'key', run = function(ctx, key)
  if ctx.db.pending:need(key).settled then return end
  ctx.db.pending:del(key)
  ctx.emit('settled', key)
end }

return s
