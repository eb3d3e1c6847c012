-- wallet.lua: adds up what each customer has paid. A payment that runs twice counts twice.
return {
  name = 'wallet', version = 1, edition = 2, state = { paid = 'map' },
  commands = { pay = { args = 'who amount:int', run = function(ctx, who, amount) return ctx.db.paid:add(who, amount) end } },
  queries = { paid = { args = 'who', run = function(ctx, who) return ctx.db.paid:get(who) or 0 end } },
}
