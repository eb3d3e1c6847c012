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
c:wait('30 commits', 60000, function() return ((c:node(1):status() or {}).commit or 0) >= 30 end)

-- Returns a leader that is cut off with an entry which it cannot commit. On a busy machine, it may step down before a write arrives.
local function isolate_leader()
  for _ = 1, 20 do
    local leader = c:wait_leader()
    c:partition({ leader, c:node(leader.id % 5 + 1) }, 'rest')
    c:sleep(100)
    local before = assert(leader:status()).last
    local patient = c:with { node = leader, timeout = 5000 } -- a leader with stalled entries refuses a call that has little time
    c:go(function() patient:call('kv.set', 'k1', 'lost') end)
    c:sleep(100)
    if assert(leader:status()).last > before then return leader end
    c:heal()
  end
  error 'no leader accepted a write after it was cut off'
end

local old = isolate_leader()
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
