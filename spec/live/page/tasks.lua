-- A service with waiting tasks, an open flow and a failed one, for tasks.mjs.
return { name = 'shop', version = 1, tasks = { charge = { tries = 1, lease = '1h', timeout = '1h' }, mail = {} },
  flows = { checkout = function(flow, input)
    flow.step('reserve', function() return assert(input.item, 'there is no <b>item</b>') end)
    flow.wait('paid')
  end },
  commands = { fill = function(ctx)
    for order = 1, 3 do ctx.task('charge', { order = order, cents = 995 }) end
    for n = 1, 9 do ctx.task('mail', { to = ('<img src=x>%d@example.com'):format(n), text = ('Thank you. '):rep(n) }) end
    ctx.start('checkout', 'order-7', { item = 'tea' })
    ctx.start('checkout', '8', {})
  end } }
