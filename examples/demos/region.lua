-- region.lua: a region fails, and a Lua policy moves the leader to the nearest one that is left.
local c = require 'tidelock.cluster' { title = 'Three regions', nodes = 5, machines = { kv = 'examples/kv.lua' },
  policy = 'examples/demos/services/nearest.lua', zones = { 'europe', 'europe', 'america', 'america', 'asia' },
  latency = { { 'europe', 'america', 40 }, { 'america', 'asia', 70 }, { 'europe', 'asia', 110 } } }
c:guard()
c:show('kv.count')

local written = 0
local function write_in(zone)
  local leader = c:wait('a leader in ' .. zone, 60000, function()
    local node = c:leader()
    return c.zones[node.id] == zone and node
  end)
  local client, began = c:with { node = leader, session = assert(c:session()), name = zone }, c:time()
  for n = written + 1, written + 10 do assert(client:call('kv.set', 'key-' .. n, n)) end
  written = written + 10
  c:note('Node %d leads in %s, and a write takes %.0f ms', leader.id, zone, (c:time() - began) / 10)
end

c:step('The policy wants the leader in Europe, or else in America', function() write_in 'europe' end, { focus = 'nodes' })

c:prompt('Next, Europe loses power')
c:step('Europe is gone, so a majority now needs Asia', function()
  for _, node in ipairs(c:zone 'europe') do node:kill() end
  write_in 'america'
end, { focus = 'nodes' })

c:prompt('Raft would keep this leader. Next, Europe returns')
c:step('Europe catches up, and the policy moves the leader back', function()
  for _, node in ipairs(c:zone 'europe') do node:start() end
  write_in 'europe'
end, { focus = 'nodes' })

c:wait_equal()
for n = 1, written do assert(c:query('kv.get', 'key-' .. n) == n, ('write %d is lost'):format(n)) end
c:step(('Verdict: the leader followed the policy, and all %d writes are there'):format(written), nil, { focus = 'nodes' })
