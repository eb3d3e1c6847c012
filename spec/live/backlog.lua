-- prlimit --as=268435456 tidelock run spec/live/backlog.lua: checkouts on three small nodes, against a bank that fails with large errors.
--
-- Once the backlog is full, orders must be refused clearly. No node may abort, also when the leader gets kill -9 then. When the bank
-- returns with large receipts, every order must end once, with one key at the bank.
local cluster, sys = require 'tidelock.cluster', require 'tidelock.sys'
local CUSTOMERS, PATIENCE_MS, STOCK = 32, 600000, 1000000
local ERROR_PAGE, RECEIPT = ('x'):rep(3000), ('r'):rep(2000)

local dir = assert(sys.tmpdir())
local source = assert(io.open 'examples/checkout.lua'):read '*a':gsub("lease = '3s'", "tries = 1000, backoff = '2s'")
local file = assert(io.open(dir .. '/checkout.lua', 'w'))
assert(file:write(source) and file:close())
local c = cluster { machine = dir .. '/checkout.lua', direct = true, timeout = 120000 }
c:wait_leader()
os.remove(dir .. '/checkout.lua')
os.remove(dir)
local limit = c:wait('the limit of the state', 60000, function()
  local bytes = assert(c:call 'tidelock.limits').state_bytes
  return bytes > 0 and bytes
end)
assert(limit < 256 * 2 ^ 20, 'the nodes are not small: run this under prlimit')

local is_down, failures, keys = true, 0, {}
c:work('shop.charge', function(order, task)
  if is_down then
    failures = failures + 1
    task.fail('HTTP_503', ERROR_PAGE:sub(1, 1000), { definite = true, data = ERROR_PAGE })
  end
  assert((keys[order.id] or task.key) == task.key, 'an order has two keys')
  keys[order.id] = task.key
  return { receipt = RECEIPT }
end, { concurrency = 100 })
c:work('shop.ship', function() end, { concurrency = 100 })

local peak = 0
local function counts()
  for id = 1, 3 do
    assert(c:node(id):alive(), ('node %d has aborted'):format(id))
    local status = c:node(id):status()
    peak = math.max(peak, status and status.memory.state or 0)
  end
  assert(peak <= limit, 'the state has passed its limit')
  return assert(c:query 'shop.tasks.counts')
end

local tried, placed, refusal, customers, began = 0, {}, nil, {}, sys.now()
local function order()
  tried = tried + 1
  local id = 'o' .. tried
  local err
  repeat err = select(2, c:call('shop.order', id, 'lamp', 1000, '10ms')) until not err or err.code == 'EXISTS' or err.code == 'QUOTA'
  if err and err.code == 'QUOTA' then refusal = err.message else placed[#placed + 1] = id end
end
assert(not select(2, c:call('shop.restock', 'lamp', STOCK)))
for i = 1, CUSTOMERS do customers[i] = c:go(function() repeat order() until refusal end) end
for _, customer in ipairs(customers) do customer:wait() end
assert(refusal:find('open tasks and flows need', 1, true), refusal)
print(('%d orders fill the backlog in %.0f s; then: %s'):format(#placed, sys.now() - began, refusal))

local old = c:leader():kill()
c:wait_leader { not_node = old, within = 60000 }
old:start()
local due = failures + #placed
c:wait('the orders to fail again', PATIENCE_MS, function() return counts() and failures >= due end)

is_down, began = false, sys.now()
c:wait('the orders to end', PATIENCE_MS, function()
  local flows = counts().flows
  return flows.open + flows.failed == 0
end)
local seconds = sys.now() - began
for _, id in ipairs(placed) do
  assert(keys[id], id .. ' was not charged')
  keys[id] = nil
end
assert(not next(keys), 'a refused order was charged')
assert(c:query('shop.ended').shipped == #placed and counts().endings.total.checkout.ok == #placed, 'an order has not shipped exactly once')
assert(c:query('shop.free', 'lamp') == STOCK - #placed, 'the stock is wrong')
c:wait_equal()
print(('%d attempts failed; %d orders shipped in %.0f s; the state took at most %.0f%% of %d MiB'):format(failures, #placed, seconds,
  100 * peak / limit, limit / 2 ^ 20))
