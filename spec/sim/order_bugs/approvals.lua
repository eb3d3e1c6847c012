-- Expenses that need an approval. The mistake: the approval stays when the amount is changed afterwards.
local s = { name = 'approvals', version = 1, state = { claims = 'map', paid = 'map' }, commands = {}, queries = {} }

s.commands.claim = { args = 'cents:int(1..)', run = function(ctx, cents) return ctx.db.claims:insert(ctx.id(), { cents = cents }) end }

s.commands.amend = { args = 'id:int cents:int(1..)', run = function(ctx, id, cents)
  ctx.db.claims:patch(id, { cents = cents })
end }

s.commands.approve = { args = 'id:int', run = function(ctx, id) ctx.db.claims:patch(id, { approved = ctx.db.claims:need(id).cents }) end }

s.commands.pay = { args = 'id:int', run = function(ctx, id)
  if not ctx.db.claims:need(id).approved then return ctx.fail('DENIED', 'it is not approved') end
  ctx.db.paid:put(id, ctx.db.claims:take(id))
end }

function s.invariant(ctx)
  for _, claim in ctx.db.paid:pairs() do if claim.cents > claim.approved then return false, 'more was paid than approved' end end
end

return s
