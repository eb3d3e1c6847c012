-- wallet.lua: adds up what each customer has paid. A payment that runs twice counts twice.
local wallet = { name = 'wallet', version = 3, commands = {}, queries = {} }
wallet.state = { paid = 'map' }

wallet.commands.pay = {
  args = 'who amount:int',
  run = function(ctx, who, amount)
    return ctx.db.paid:add(who, amount)
  end,
}

wallet.queries.paid = {
  args = 'who',
  run = function(ctx, who)
    return ctx.state.paid[who] or 0
  end,
}

return wallet
