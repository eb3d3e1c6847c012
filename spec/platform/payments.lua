-- payments.lua STOP_FILE: pays for the orders 1, 2, ... until the file exists, and prints the number of each acknowledged payment.
local sys = require 'tidelock.sys'
local client = assert(require 'tidelock.client'.new())

local paid, deadline = 0, os.time() + 300
repeat
  assert(os.time() < deadline, 'nobody stopped the payments')
  local _, err = client:call('shop.pay', paid + 1) -- idempotent, so it is repeated after any error
  if not err then
    paid = paid + 1
    print(paid)
    io.stdout:flush()
  end
  sys.sleep(0.005) -- a fast log would cause a snapshot, and then no node would replay the deploy
until not err and io.open(arg[1])
