-- The service that shop.lua calls.
local ledger = { name = 'ledger', version = 1, vars = { balance = 0 }, commands = {}, queries = {} }

ledger.commands.book = { internal = true, args = 'cents:int(1..)', run = function(ctx, cents)
  ctx.state.balance = ctx.state.balance + cents
end }

ledger.queries.balance = { args = '', run = function(ctx) return ctx.state.balance end }

return ledger
