-- A node with a key refuses a request over 64 KiB before it reads it, and does not say that the login has expired. Clients must tell by
-- their own clocks.
-- Needs: python node npm 0.11.0
local P = require 'spec.support.processes'
local closed_port = require 'spec.support.closed_port'
local drivers = require 'spec.live.conformance.drivers'
local users = require 'spec.support.users'

local HERE = drivers.HERE
local LOGIN_SECONDS = 4
local TEXT = ('x'):rep(70000)

for _, release in ipairs { false, '0.11.0' } do
  local node = release and '#' .. release or 'this build'
  it('clients repeat a large query whose login expires on the way to a node of ' .. node, function()
    local p, clients, port = P.new(1), {}, closed_port()
    local proxy = drivers.spawn(p, 'proxy', ('/usr/bin/python3 %sproxy.py %d=%d'):format(HERE, port, p.ports[1]))
    finally(function()
      for _, program in ipairs { proxy, unpack(clients) } do program.input:close() end
      p:close()
    end)
    p:says('key new ' .. p:path 'key', 0)
    local ca = p:write('cluster.crt', p:says('key cert ' .. p:path 'key', 0))
    p.binary = ('env TIDELOCK_CLUSTER_KEY=%s %s'):format(p:path 'key', release and P.released(release) or P.BIN)
    p:start(1, 'n1', ('--machine %smatrix.lua --cluster %s --key %s'):format(HERE, p.line, p:path 'key'))
    for i, name in ipairs { 'lua', 'python', 'javascript' } do clients[i] = drivers.spawn(p, name, drivers.commands[name](p.dir)) end
    p:ready()
    local issuer = users.trust(p)
    proxy.send { bytes_per_second = 10000000, latency_ms = 40 } -- so a request is nearly always on its way
    proxy.receive()

    drivers.ask(clients, function(client)
      return { op = 'connect', addresses = { '127.0.0.1:' .. port }, ca = ca, token = '', discover = false, timeout = 60000, ttl = 120000,
        login = ('sh %smint.sh %s %s %d late'):format(HERE, issuer.key, client.name, LOGIN_SECONDS) }
    end)
    local ends = os.time() + 2 * LOGIN_SECONDS
    repeat
      drivers.ask(clients, function() return { op = 'call', name = 'c.length', args = { TEXT }, count = 5, width = 1 } end, function(reply)
        for _, result in ipairs(reply.results) do assert.same({ value = #TEXT }, result) end
      end)
    until os.time() > ends
  end)
end
