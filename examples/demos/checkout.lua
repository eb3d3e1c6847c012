-- checkout.lua: the leader and the worker are killed in mid-payment, and every card is charged once.
--
--   tidelock demo checkout        (or: tidelock run examples/demos/checkout.lua)
local cluster, ORDERS = require 'tidelock.cluster', 4
local bank = cluster { title = 'The bank', nodes = 1, machine = 'examples/mock_bank.lua' } -- a process of its own
local simulated = bank.mode == 'sim'
if simulated then bank:close() end -- --html and --trace record one cluster, so there the bank is a second service
local c = cluster { title = 'A checkout', machines = { shop = 'examples/checkout.lua', bank = simulated and 'examples/mock_bank.lua' or nil } }
if simulated then bank = c end
c:guard()
c:show { 'shop.ended', label = 'shop', text = function(ended) return (ended.shipped or 0) .. ' shipped' end }
bank:show { 'bank.totals', label = 'bank', text = function(totals)
  return ('%d charges, %d requests'):format(totals.charges, totals.requests)
end }

-- Starts a worker that pays at the bank, and then takes `delay` seconds to finish. A simulation cannot run a command.
---@param delay integer
local function start_worker(delay)
  return c:work('shop.charge', simulated and function(order, task)
    local paid = assert(bank:call('bank.charge', task.key, order))
    task.sleep(delay * 1000)
    return paid
  end or { 'env', 'BANK=' .. bank.to, 'sh', '-c', 'sh "$0" && sleep ' .. delay, 'examples/charge.sh' }, { concurrency = ORDERS })
end

c:wait_leader()
c:work('shop.ship', function() end)
c:step('A shop takes orders, and a worker pays at a bank', nil, { focus = 'nodes logs' })
c:prompt('Next, some orders arrive')
local worker = start_worker(50)
c:step(('%d orders arrive, and a slow worker charges their cards'):format(ORDERS), function()
  local once = c:with { session = assert(c:session {}) }
  assert(once:call('shop.restock', 'lamp', ORDERS))
  for id = 1, ORDERS do assert(once:call('shop.order', 'o' .. id, 'lamp', 1950, '100ms')) end
  c:wait('the charges', 40000, function() return (bank:query('bank.totals') or {}).charges == ORDERS end)
end, { focus = 'nodes logs' })

c:note('The bank has the money, but the shop does not know yet')
c:prompt('Next, the worker and the leader die')
local old = c:leader()
c:step(('kill -9 of the worker and of node %d'):format(old.id), function()
  worker:kill()
  old:kill()
  c:note('Node %d takes over, with the open flows and their tasks', c:wait_leader { not_node = old }.id)
end, { focus = 'nodes logs' })

c:prompt('Next, we start another worker')
c:step('The leases run out, and a new worker repeats the payments with the same keys', function()
  start_worker(0)
  c:wait('the orders to ship', 60000, function() return (c:query('shop.ended') or {}).shipped == ORDERS end)
  old:start()
end, { focus = 'nodes logs' })

c:wait_equal()
for id = 1, ORDERS do assert(#assert(bank:query('bank.keys', 'o' .. id)) == 1, 'a card was charged twice') end
local totals = assert(bank:query('bank.totals'))
assert(totals.requests >= 2 * ORDERS, 'the payments were not repeated')
c:step(('Verdict: %d orders shipped; the bank got %d requests, and charged each card once'):format(ORDERS, totals.requests),
  nil, { focus = 'nodes logs' })
