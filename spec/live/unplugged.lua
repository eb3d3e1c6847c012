-- unplugged.lua: followers tell a stopped leader, whose kernel still answers, from one whose packets are lost (replica/links/silence.c).
--
--   unshare -rnmp --fork --kill-child --mount-proc build/release/tidelock run spec/live/unplugged.lua DIRECTORY
--
-- spec/live/machines_spec.lua runs this.
local sys, client = require 'tidelock.sys', require 'tidelock.client'
local founder = require 'spec.support.founder'
local machines = require 'spec.support.machines'(arg[1])

local ALARM = 'has acknowledged nothing'
local pids, sockets = {}, {}
local function address(id) return ('10.9.0.%d:7300'):format(id) end
local function logs() return machines.read 'log2' .. machines.read 'log3' end

-- Sends kv.set to a node over HTTP, so that the node forwards it. The socket stays open until the script ends.
local function post(id, body)
  local socket = assert(sys.connect('10.9.0.' .. id, 7300, 5))
  sockets[#sockets + 1] = socket
  assert(socket:send(('POST /v1/kv/set HTTP/1.1\r\nHost: %s\r\nTidelock-Timeout: 60000\r\nContent-Type: application/json\r\n'
    .. 'Content-Length: %d\r\n\r\n%s'):format(address(id), #body, body)))
  return socket
end

machines.write('kv.lua', [[return { name = 'kv', version = 1, state = { rows = 'map' },
  commands = { set = function(ctx, key, value) ctx.db.rows:put(key, value) return true end } }]])
machines.sh 'ip addr add 10.9.0.254/24 dev switch'
for id = 1, 3 do
  pids[id] = machines.spawn(machines.add(), 'log' .. id, sys.exe(), 'start', '--id', tostring(id), '--data', founder(machines.path('n' .. id)),
    '--listen', address(id), '--cluster', ('1=%s,2=%s,3=%s'):format(address(1), address(2), address(3)),
    '--machine', machines.path 'kv.lua', '--election', '8000', '--insecure', '--log-level', 'debug')
end
machines.sh('%s status --wait --timeout 60000 --to %s && %s transfer 1 --to %s', sys.exe(), address(2), sys.exe(), address(2))
local c = assert(client.new(address(2) .. ',' .. address(3), { timeout = 60000 }))
assert(c:call('kv.set', 'colour', 'teal') == true)

-- A node that is still starting refuses links. Once node 3 has forwarded a command, its link works, and must stay open.
local forwarder = post(3, '["colour","teal"]')
assert(assert(forwarder:receive(60)):find '^HTTP/1.1 200')
local linked_at = #machines.read 'log3'

-- Node 3 sends only probes. Node 2 forwards more than the leader's socket takes, so its window closes.
sys.kill(pids[1], 'STOP')
for _ = 1, 8 do post(2, ('["large","%s"]'):format(('x'):rep(900000))) end
machines.wait('the window closes', function() return machines.sh('ip netns exec m2 ss -tno dst %s', address(1)):find 'persist' end)
sys.sleep(1.8) -- four probes
sys.kill(pids[1], 'CONT')
assert(c:call('kv.set', 'colour', 'plum') == true)
assert(not logs():find(ALARM), logs())
local since = machines.read('log3'):sub(linked_at + 1)
assert(not since:find('link to ' .. address(1), 1, true), 'the leader has closed the link at a probe:\n' .. since)

machines.sh 'ip link set vm1 nomaster'
machines.wait('a follower notices', function() return logs():find(ALARM) end)
-- The client's follower may not be the one that has noticed, and then forwards the first command in vain.
assert(c:call('kv.set', 'colour', 'sand') or c:call('kv.set', 'colour', 'sand'))
