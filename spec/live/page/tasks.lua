-- A service with waiting tasks, an open flow, a failed one, and one that ends with an error, for tasks.mjs.
local shop = { name = 'shop', version = 1, flows = {}, commands = {} }
shop.tasks = { charge = { tries = 1, lease = '1h', timeout = '1h' }, mail = {} }

function shop.flows.checkout(flow, input)
  flow.step('reserve', function() return assert(input.item, 'there is no <b>item</b>') end)
  flow.wait('paid')
end

shop.flows.trial = { cancel = function() end, run = function(flow)
  flow.step('<i>greet</i>', function() return '<img src=x>' end)
  flow.sleep '3d'
  flow.wait('paid', '3d')
  flow.step('book', function(ctx) ctx.fail('CLOSED', 'the books are closed') end)
end }

function shop.commands.fill(ctx)
  for order = 1, 3 do ctx.task('charge', { order = order, cents = 995 }) end
  for n = 1, 9 do ctx.task('mail', { to = ('<img src=x>%d@example.com'):format(n), text = ('Thank you. '):rep(n) }) end
  ctx.start('checkout', 'order-7', { item = 'tea' })
  ctx.start('checkout', '8', {})
end

function shop.commands.try(ctx) ctx.start('trial', 'ann', { plan = 'gold' }) end
function shop.commands.tell(ctx) ctx.signal('ann', 'late') end

return shop
