-- network.lua: what networks do to real nodes, in a network namespace of its own (spec/live/network_spec.lua makes it).
--
--   tidelock run spec/live/network.lua outage|own_port|names|lost_names|unread DIRECTORY
local sys, client = require 'tidelock.sys', require 'tidelock.client'
local founder = require 'spec.support.founder'
local dir = arg[2]

-- No other program uses ports in this namespace.
local PORTS = { 7310, 7320, 7330 }
local CLUSTER_BY_NAME = ('1=node-1:%d,2=node-2:%d,3=node-3:%d'):format(unpack(PORTS))

local function sh(command)
  local status = os.execute(command)
  assert(status == 0, command)
end

local function wait(what, f)
  local deadline = sys.now() + 60
  while not f() do
    if sys.now() > deadline then error('not in time: ' .. what, 0) end
    sys.sleep(0.05)
  end
end

local function read(path)
  local file = io.open(path)
  local text = file and file:read('*a') or ''
  if file then file:close() end
  return text
end

-- Counts the established connections that the nodes with these process ids have dialled to the three ports.
local function count_links(pids)
  local pipe = assert(io.popen(("ss -Htnp state established '( dport = :%d or dport = :%d or dport = :%d )'"):format(unpack(PORTS))))
  local connections = pipe:read '*a'
  pipe:close()
  local count = 0
  for _, pid in ipairs(pids) do
    count = count + select(2, connections:gsub('pid=' .. pid .. ',', ''))
  end
  return count
end

-- Asks the nodes, because a connection that still waits for its handshake sends nothing more, and so does not time out like a link.
local function wait_for_links(key)
  for id, port in ipairs(PORTS) do
    local node = assert(client.new('127.0.0.1:' .. port, { key = key }))
    wait(('node %d has links to both others'):format(id), function()
      local status = node:status()
      local members = status and status.members or {}
      return #members == 3 and members[1].linked and members[2].linked and members[3].linked
    end)
    node:close()
  end
end

-- Takes the network down, and waits until no link is left. The links between followers time out last, because they are idle until an election.
-- One could otherwise break after the network is back, and a command that was forwarded on it would fail as LOST.
local function break_all_links(pids)
  wait('ss shows the six links', function() return count_links(pids) == 6 end)
  sh 'ip link set lo down'
  wait('all links are given up', function() return count_links(pids) == 0 end)
end

local tries = {}

-- All packets are lost for a while. Nodes give their links up meanwhile: the kernel would send again in ever longer pauses.
function tries.outage()
  local c = require 'tidelock.cluster' { nodes = 3, machine = 'examples/kv.lua', mode = 'live', direct = true, ports = PORTS }
  c:wait_equal()
  local pids = {}
  for id, node in ipairs(c:nodes()) do
    pids[id] = node.pid
  end
  wait_for_links()
  break_all_links(pids)
  sh 'ip link set lo up'
  assert(c:call('kv.set', 'colour', 'teal'))
  c:wait_equal()
end

-- One node dies, and its port is among the few that the kernel gives to those who dial.
function tries.own_port()
  sh 'echo 0 > /proc/sys/net/ipv4/tcp_max_tw_buckets' -- else connections that have ended keep it for a minute
  -- The cluster holds ports that it has drawn itself, and the kernel gives a held port to nobody who dials.
  local c = require 'tidelock.cluster' { nodes = 3, machine = 'examples/kv.lua', mode = 'live', direct = true, ports = PORTS }
  c:wait_equal()
  local port = c:node(2).port
  c:kill(2)
  local range = '/proc/sys/net/ipv4/ip_local_port_range'
  local usual = read(range):gsub('%s+', ' ')
  sh(('echo %d %d > %s'):format(port, port + 1, range))
  sys.sleep(1.5) -- each of the others dials it at least once a second
  assert(not sys.connect('127.0.0.1', port, 1), 'nobody listens there, and somebody was connected')
  sh(('echo %s > %s'):format(usual, range))
  c:start(2)
  c:wait_equal()
end

-- Names lead to two addresses, and nodes listen on the second.
function tries.names()
  local hosts = io.open(dir .. '/hosts', 'w')
  hosts:write('::1 node-1 node-2 node-3\n127.0.0.1 node-1 node-2 node-3\n')
  hosts:close()
  sh(('mount --bind %s/hosts /etc/hosts'):format(dir))
  local pids = {}
  for id = 1, 3 do
    pids[id] = sys.spawn({ sys.exe(), 'start', '--id', tostring(id), '--data', founder(dir .. '/n' .. id), '--trust-local',
      '--listen', '127.0.0.1:' .. PORTS[id], '--advertise', ('node-%d:%d'):format(id, PORTS[id]), '--cluster', CLUSTER_BY_NAME,
      '--machine', 'examples/kv.lua' }, dir .. '/log' .. id)
  end
  local c = client.new(('node-1:%d,node-2:%d'):format(PORTS[1], PORTS[2]), { timeout = 20000 })
  local _, err = c:call('kv.set', 'colour', 'teal')
  for id = 1, 3 do sys.kill(pids[id], 'KILL') sys.wait(pids[id], true) end
  assert(not err, err and err.message)
end

-- All links break while the name servers answer nothing: nodes find each other where they were the last time.
function tries.lost_names()
  local function write(name, text)
    local file = assert(io.open(dir .. '/' .. name, 'w'))
    file:write(text)
    file:close()
  end
  write('hosts', '127.0.0.1 localhost node-1 node-2 node-3\n')
  write('resolv', 'nameserver 127.0.0.1\n')
  sh(('mount --bind %s/hosts /etc/hosts && mount --bind %s/resolv /etc/resolv.conf'):format(dir, dir))
  local silent = sys.spawn { '/usr/bin/python3', '-c', 'import socket, time\ns = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)\n'
    .. "s.bind(('127.0.0.1', 53))\ntime.sleep(600)" }
  local key, nodes = dir .. '/key', {}
  sh(('%s key new %s && %s key cert %s > %s/crt'):format(sys.exe(), key, sys.exe(), key, dir))
  for id = 1, 3 do
    nodes[id] = sys.spawn({ sys.exe(), 'start', '--id', tostring(id), '--data', founder(dir .. '/n' .. id),
      '--listen', '0.0.0.0:' .. PORTS[id], '--cluster', CLUSTER_BY_NAME, '--machine', 'examples/kv.lua', '--key', key }, dir .. '/log' .. id)
  end
  local c = assert(client.new(('127.0.0.1:%d,127.0.0.1:%d,127.0.0.1:%d'):format(unpack(PORTS)), { timeout = 30000, key = key }))
  local _, err = c:call('kv.set', 'colour', 'teal')
  assert(not err, err and err.message)
  local socket, why = sys.connect('node-1', PORTS[1], 5, assert(sys.tls { ca = dir .. '/crt' }))
  assert(socket, why) -- the certificate is for the name in --cluster
  wait_for_links(key)
  write('hosts', '127.0.0.1 localhost\n')
  local function count_unreachable()
    local logs = read(dir .. '/log1') .. read(dir .. '/log2') .. read(dir .. '/log3')
    return select(2, logs:gsub('net: node %d does not answer at', ''))
  end
  local before = count_unreachable()
  break_all_links(nodes)
  -- The first attempts after a break use the last address without a lookup, so the outage must outlast them.
  wait('each node has failed to dial both others', function() return count_unreachable() >= before + 6 end)
  sh 'ip link set lo up'
  _, err = c:call('kv.set', 'colour', 'blue')
  for _, pid in pairs(nodes) do sys.kill(pid, 'KILL') sys.wait(pid, true) end
  sys.kill(silent, 'KILL')
  assert(not err, err and err.message)
end

-- Clients that read nothing, each within its own bound, and ten times as much as all of them may leave unread. The kernel keeps little of
-- it here.
function tries.unread()
  sh 'echo 4096 65536 65536 > /proc/sys/net/ipv4/tcp_rmem; echo 4096 65536 65536 > /proc/sys/net/ipv4/tcp_wmem'
  local wire = require 'tidelock.wire'
  local c = require 'tidelock.cluster' { nodes = 1, machine = 'examples/kv.lua', mode = 'live', direct = true }
  local node, sockets = c:wait_leader(), {}
  c:wait_equal()
  assert(c:call('kv.set', 'large', ('x'):rep(1000000)))
  local asked = wire.request(1, 'kv.get', wire.pack { 'large' }, wire.pack { query = true, timeout_ms = 100000 }):rep(30)
  for i = 1, 180 do
    sockets[i] = assert(sys.connect('127.0.0.1', node.port, 5))
    assert(sockets[i]:send(asked))
    if i % 10 == 0 then
      assert(#assert(c:with { timeout = 60000 }:query('kv.get', 'large')) == 1000000)
      local peak = tonumber(read('/proc/' .. node.pid .. '/status'):match('VmHWM:%s+(%d+)'))
      assert(peak < 800000, peak .. ' KiB')
    end
  end
  c:close()
end

tries[arg[1]]()
