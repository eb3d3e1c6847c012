-- lost_packets.lua: who closes a link on which all packets are lost: its deadline where both nodes echo, and the kernel elsewhere.
--
--   unshare -rnmp --fork --kill-child --mount-proc build/release/tidelock run spec/live/lost_packets.lua DIRECTORY
--
-- spec/live/machines_spec.lua runs this. Node 1 leads, and the packets to it are lost. Nodes 1 and 2 echo, and node 3 does not.
local sys, client = require 'tidelock.sys', require 'tidelock.client'
local founder = require 'spec.support.founder'
local machines = require 'spec.support.machines'(arg[1])

local ELECTION_MS = 2000
local function address(id) return ('10.9.0.%d:7300'):format(id) end
local function has_logged(id, text) return machines.read('log' .. id):find(text, 1, true) end

machines.sh 'ip addr add 10.9.0.254/24 dev switch'
for id = 1, 3 do
  machines.spawn(machines.add(), 'log' .. id, sys.exe(), 'start', '--id', tostring(id), '--data', founder(machines.path('n' .. id)),
    '--listen', address(id), '--cluster', ('1=%s,2=%s,3=%s'):format(address(1), address(2), address(3)), '--machine', 'examples/kv.lua',
    '--election', tostring(ELECTION_MS), '--insecure', '--log-level', 'debug', unpack(id == 3 and { '--no-link-deadlines' } or {}))
end
machines.sh('%s status --wait --timeout 60000 --to %s && %s transfer 1 --to %s', sys.exe(), address(2), sys.exe(), address(2))
for id = 1, 3 do
  local node = assert(client.new(address(id), { timeout = 60000 }))
  machines.wait('all links work', function()
    local members = assert(node:status()).members
    return members[1].linked and members[2].linked and members[3].linked
  end)
end

local linked_at = #machines.read 'log1'

-- The switch delivers these packets to nobody, and the sender gets no error.
machines.sh 'ip -n m2 neighbour replace 10.9.0.1 lladdr 02:00:00:00:00:01 dev eth0 nud permanent'
machines.sh 'ip -n m3 neighbour replace 10.9.0.1 lladdr 02:00:00:00:00:01 dev eth0 nud permanent'

local longest_pause_ms = 0
machines.wait('node 1 gives up its link to node 2', function()
  local sockets = machines.sh('ip netns exec m1 ss -Hti state established dst %s', address(2))
  longest_pause_ms = math.max(longest_pause_ms, tonumber(sockets:match ' rto:(%d+)') or 0)
  return machines.read('log1'):find('link to ' .. address(2), linked_at, true)
end)
assert(has_logged(1, ('node 2 at %s has given no sign of life'):format(address(2))), machines.read 'log1')
machines.wait('the kernel closes the link without echoes', function()
  return has_logged(1, ('a link with node 3 at %s broke: Connection timed out'):format(address(3)))
end)
machines.wait('node 2 gives up its link to node 1', function() return has_logged(2, 'has given no sign of life') end)

assert(not has_logged(1, 'a link with node 2'), machines.read 'log1')
assert(not has_logged(2, 'a link with node 1'), machines.read 'log2')
if io.open '/proc/sys/net/ipv4/tcp_rto_max_ms' then
  assert(longest_pause_ms == ELECTION_MS, ('the longest pause before resending was %d ms'):format(longest_pause_ms))
end
