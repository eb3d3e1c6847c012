-- tidelock run spec/live/orders.lua ORDERS [LEASE]: checkouts against a mock bank, while leaders and workers get kill -9.
--
-- Every order must end once, every paid order must have one key at the bank, and no declined order may have any.
local cluster, sys = require 'tidelock.cluster', require 'tidelock.sys'
local ORDERS, LEASE = tonumber(arg[1]), arg[2] or '3s'
local OPEN_MAX, WORKERS, CHARGES_BETWEEN_KILLS = 400, 2, math.min(math.ceil(ORDERS / 5), 100)

local bank = cluster { nodes = 1, machine = 'examples/mock_bank.lua', timeout = 120000 }
local source = assert(io.open 'examples/checkout.lua'):read '*a':gsub("lease = '3s'", ("lease = '%s', backoff = '100ms'"):format(LEASE))
assert(bank.back.write_file(bank.dir .. '/checkout.lua', source))
local c = cluster { machine = bank.dir .. '/checkout.lua', direct = true, timeout = 120000, snapshots = { entries = 5000 },
  flags = { '--heartbeat', '30', '--election', '300' } }
c:wait_leader()
bank:wait_leader()

-- Some attempts crash after they have paid, and some later ones are refused before they reach the bank. An order that meets both was
-- charged although its last error says "no effect", so it must not end as declined.
local CHARGE = [[
  read -r input
  cents=${input#*:}
  pay() { echo "$input" | . examples/charge.sh; }
  case $TIDELOCK_TASK_ATTEMPT.$((${cents%%,*} % 13)) in
    1.1|1.2) pay; exit 1;;
    1.3|1.4) exit 75;;
    2.2|2.4) exit 65;;
  esac
  pay]]
local workers = {}
for i = 1, WORKERS do
  workers[i] = c:work('shop.charge', { 'env', 'BANK=' .. bank.to, 'sh', '-c', CHARGE }, { concurrency = 4, log = c.dir .. '/workers.log' })
end
c:work('shop.ship', function() end, { concurrency = 100 })

local function ended()
  local sum = 0
  for _, count in pairs(c:query('shop.ended') or {}) do sum = sum + count end
  return sum
end

local placed, kills, began = 0, { leader = 0, worker = 0 }, sys.now()
local customers = c:go(function()
  local once = c:with { session = assert(c:session { ttl = 600000 }) }
  assert(once:call('shop.restock', 'lamp', ORDERS))
  while placed < ORDERS do
    if placed % 100 == 0 then c:wait('orders to end', 300000, function() return placed - ended() < OPEN_MAX end) end
    assert(once:call('shop.order', 'o' .. placed + 1, 'lamp', 1000 + placed, '10ms'))
    placed = placed + 1
  end
end)

-- Kills follow the bank's progress and not the clock, so they strike during payments on a machine of any speed.
local due = CHARGES_BETWEEN_KILLS
while c:wait('progress', 300000, function()
  return bank:query('bank.totals').charges >= due and 'kill' or ended() >= ORDERS and 'done'
end) == 'kill' do
  due, kills.worker = due + CHARGES_BETWEEN_KILLS, kills.worker + 1
  workers[math.random(WORKERS)]:kill():start()
  if kills.worker % 2 == 1 then
    local old = c:leader():kill()
    c:wait_leader { not_node = old, within = 60000 }
    old:start()
    kills.leader = kills.leader + 1
  end
end
customers:wait()
local seconds = sys.now() - began
for _, worker in ipairs(workers) do worker:stop() end

local states, unclear_paid = { shipped = 0, declined = 0, unclear = 0 }, 0
for n = 1, ORDERS do
  local flow, keys = assert(c:query('shop.state', 'o' .. n)), #assert(bank:query('bank.keys', 'o' .. n))
  local right = ({ shipped = keys == 1, declined = keys == 0, unclear = keys <= 1 })[flow.result or '']
  assert(flow.state == 'ended' and right, ('order %d is %s as %s, with %d keys at the bank'):format(n, flow.state, flow.result, keys))
  states[flow.result], unclear_paid = states[flow.result] + 1, unclear_paid + (flow.result == 'unclear' and keys or 0)
end
for state, count in pairs(assert(c:query('shop.ended'))) do assert(states[state] == count, 'an order has ended twice as ' .. state) end
assert(c:query('shop.free', 'lamp') == states.declined, 'the stock is wrong')
local counts, totals = assert(c:query('shop.tasks.counts')), assert(bank:query('bank.totals'))
assert(counts.flows.open + counts.flows.failed == 0, 'flows are left')
assert(totals.charges == states.shipped + unclear_paid, 'the bank has charges for no order')
assert(kills.leader > 0 and totals.requests > totals.charges, 'no payment was repeated')
c:wait_equal()
print(('%d orders in %.0f s: %d shipped, %d declined, %d unclear (%d of them paid)'):format(ORDERS, seconds, states.shipped, states.declined,
  states.unclear, unclear_paid))
print(('%d requests made %d charges; killed %d leaders and %d workers'):format(totals.requests, totals.charges, kills.leader, kills.worker))
