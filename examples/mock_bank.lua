-- mock_bank.lua: stands in for a payment provider in examples/checkout.lua. Like a real one, it charges once for each idempotency key.
local bank = { name = 'bank', version = 3, commands = {}, queries = {}, state = {
  charges = { row = 'order cents:int', index = { order = 'order' } },
  counts = 'map',
} }

bank.commands.charge = {
  args = 'key payment:map', help = 'charge { id, cents }; an amount whose last digit is 3 is declined',
  run = function(ctx, key, payment)
    if type(payment.cents) ~= 'number' then return ctx.fail('BAD_ARGS', 'a payment needs id and cents') end
    if payment.cents % 10 == 3 then return ctx.fail('DECLINED', 'the card was declined') end
    if not ctx.db.charges:has(key) then ctx.db.charges:put(key, { order = payment.id, cents = payment.cents }) end
    ctx.db.counts:add('requests', 1)
    return { receipt = key }
  end,
}

bank.queries.keys = {
  args = 'order', help = 'the keys with which an order was charged',
  run = function(ctx, order) return ctx.db.charges:list { by = 'order', keys = order, row = function(key) return key end } end,
}

bank.queries.totals = {
  help = 'the number of charges, and of the requests for them',
  run = function(ctx) return { charges = ctx.db.charges:len(), requests = ctx.db.counts:get 'requests' or 0 } end,
}

function bank.workload(ctx)
  local id = ctx.random(20)
  return ({ { 'charge', 'key ' .. id, { id = 'o' .. id, cents = id } }, { 'keys', 'o' .. id }, { 'totals' } })[ctx.random(3)]
end

return bank
