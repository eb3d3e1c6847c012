-- unplugged.lua: followers tell a stopped leader, whose kernel still answers, from one whose packets are lost (replica/links/silence.c).
--
--   unshare -rnmp --fork --kill-child --mount-proc build/release/tidelock run spec/live/unplugged.lua DIRECTORY
--
-- spec/live/machines_spec.lua runs this.
local sys, client = require 'tidelock.sys', require 'tidelock.client'
local machines = require 'spec.support.machines'(arg[1])

local ALARM = 'has acknowledged nothing'
local pids = {}
local function address(id) return ('10.9.0.%d:7300'):format(id) end
local function logs() return machines.read 'log2' .. machines.read 'log3' end

machines.write('kv.lua', [[return { name = 'kv', version = 1, state = { rows = 'map' },
  commands = { set = function(ctx, key, value) ctx.db.rows:put(key, value) return true end } }]])
machines.sh 'ip addr add 10.9.0.254/24 dev switch'
for id = 1, 3 do
  pids[id] = machines.spawn(machines.add(), 'log' .. id, sys.exe(), 'start', '--id', tostring(id),
    '--data', machines.path('n' .. id), '--listen', address(id), '--cluster', ('1=%s,2=%s,3=%s'):format(address(1), address(2), address(3)),
    '--machine', machines.path 'kv.lua', '--election', '8000', '--insecure', '--log-level', 'debug')
end
machines.sh('%s status --wait --timeout 60000 --to %s && %s transfer 1 --to %s', sys.exe(), address(2), sys.exe(), address(2))
local c = assert(client.new(address(2) .. ',' .. address(3), { timeout = 60000 }))
assert(c:call('kv.set', 'colour', 'teal') == true)

-- Node 3 sends only probes. Node 2 forwards more than the leader's socket takes, so its window closes.
sys.kill(pids[1], 'STOP')
local sockets, body = {}, ('["large","%s"]'):format(('x'):rep(900000))
for i = 1, 8 do
  sockets[i] = assert(sys.connect('10.9.0.2', 7300, 5))
  assert(sockets[i]:send(('POST /v1/kv/set HTTP/1.1\r\nHost: %s\r\nContent-Type: application/json\r\nContent-Length: %d\r\n\r\n%s')
    :format(address(2), #body, body)))
end
machines.wait('the window closes', function() return machines.sh('ip netns exec m2 ss -tno dst %s', address(1)):find 'persist' end)
sys.sleep(1.8) -- four probes
sys.kill(pids[1], 'CONT')
assert(c:call('kv.set', 'colour', 'plum') == true)
assert(not logs():find(ALARM), logs())
assert(not machines.read('log3'):find('link to ' .. address(1), 1, true), 'the leader has closed the link at a probe')

machines.sh 'ip link set vm1 nomaster'
machines.wait('a follower notices', function() return logs():find(ALARM) end)
-- The client's follower may not be the one that has noticed, and then forwards the first command in vain.
assert(c:call('kv.set', 'colour', 'sand') or c:call('kv.set', 'colour', 'sand'))
