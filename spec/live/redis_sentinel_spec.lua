-- Stock Redis clients use the nodes as Sentinels, with TLS and a token, and continue after kill -9 of the leader.
-- Needs: python node npm
local P = require 'spec.support.processes'
local npm = require 'spec.support.npm'

describe('a Redis client with Sentinel discovery', function()
  local p, token
  local function start(id) p:start(id, 'n' .. id, ('--machine examples/kv.lua --cluster %s --key %s'):format(p.line, p:path 'key')) end
  setup(function()
    p = P.new(3)
    p.times = '--heartbeat 20 --election 400'
    p:says('key new ' .. p:path 'key', 0)
    p:write('crt', p:says('key cert ' .. p:path 'key', 0))
    p.binary = ('env TIDELOCK_CLUSTER_KEY=%s %s'):format(p:path 'key', P.BIN)
    for id = 1, 3 do start(id) end
    p:ready()
    token = p:says('token add app --role kv=write 2> /dev/null | cat', 0):match '%S+'
  end)
  teardown(function() p:close() end)

  local function cli(id, words)
    return (select(2, P.sh(('redis-cli --no-auth-warning --tls --cacert %s -p %d %s 2>&1'):format(p:path 'crt', p.ports[id], words))))
  end
  local function master_at(id) return cli(id, ('-a %s sentinel get-master-addr-by-name x'):format(token)) end

  local function survives(program)
    p:ready()
    p:transfer(1)
    p:wait('node 2 names the leader', function() return master_at(2) == ('127.0.0.1\n%d\n'):format(p.ports[1]) end)
    local nodes = {}
    for id = 1, 3 do nodes[id] = p.ports[id] .. '=' .. p.pids[id].pid end
    local _, said = P.sh(('timeout 100 %s %s %s %s 2>&1'):format(program, p:path 'crt', token, table.concat(nodes, ' ')))
    local port = tonumber((assert(said:match '^killed (%d+)\n$', said)))
    for id = 1, 3 do
      if p.ports[id] == port then
        p:stop(id, 'KILL')
        start(id)
      end
    end
  end

  it('continues with redis-py', function() survives '/usr/bin/python3 spec/live/redis/failover.py' end)

  it('continues with ioredis', function()
    local modules = npm()
    survives('node spec/live/redis/failover.mjs ' .. modules)
  end)

  it('leaves a leader that hangs, with ioredis and node-redis', function()
    survives('node spec/live/redis/hung_leader.mjs ' .. npm())
  end)

  it('needs a token', function()
    assert.matches('^NOPERM', cli(2, 'sentinel masters'))
    assert.matches('^NOPERM', cli(2, 'subscribe +switch-master'))
  end)

  it('is told of no master by a node without a majority', function()
    p:stop(1, 'KILL')
    p:stop(3, 'KILL')
    p:wait('no master', function() return master_at(2) == '\n' end)
  end)
end)
