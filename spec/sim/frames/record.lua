-- Records five nodes under load and with faults, in the file that its argument names.
local c = require 'tidelock.cluster' { nodes = 5, machines = { kv = 'examples/kv.lua' } }
c:show('kv.get', 'k1')

local done, clients = false, {}
for i = 1, 5 do
  clients[i] = c:go(function()
    local quick, n = c:with { node = c:node(i), timeout = 200 }, 0
    while not done do
      n = n + 1
      if not quick:call('kv.set', 'k' .. i, n) then c:sleep(20) end
    end
  end)
end
c:wait_leader()
for _ = 1, 10 do
  c:sleep(103)
  c:prompt 'A frame that stays'
end
local old = c:wait_leader()
c:partition({ old, c:node(old.id % 5 + 1) }, 'rest')
c:sleep(100)
c:with { node = old, timeout = 100 }:call('kv.set', 'k1', 'lost')
local new = c:wait_leader { not_node = old }
c:sleep(300)
c:heal()
c:wait('the old leader follows', 60000, function() return (old:status() or {}).leader == c:wait_leader().id end)
c:sleep(1000)
new:kill()
c:wait_leader()
new:start()
c:sleep(700)
c:wait_leader():kill() -- the last frame has entries that their leader never reported
c:sleep(100)
done = true
for _, client in ipairs(clients) do client:wait() end
c:report { trace = arg[1] }
