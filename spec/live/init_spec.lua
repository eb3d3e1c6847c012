-- A node needs to be told whom to trust, and only `tidelock init` founds a cluster.
local P = require 'spec.support.processes'
local closed_port = require 'spec.support.closed_port'

local p

local function new(nodes)
  p = P.new(nodes)
  p.as_typed = true
end

after_each(function() p:close() end)

local function address(id) return '127.0.0.1:' .. p.ports[id] end

local function start(id, words)
  p:start(id, 'n' .. id, words or ('--trust-local --machine examples/kv.lua --cluster ' .. p.line))
end

local function status_of(id) return select(2, p:run('query tidelock.status --json --timeout 1s --to ' .. address(id))) end

local function await_waiting(id)
  p:wait('node ' .. id .. ' to wait', function() return status_of(id):find '"awaits_init":true' end)
end

describe('a start', function()
  local function says(words, ...)
    p:says(('start --id 1 --data %s --machine examples/kv.lua --cluster 1=%s %s'):format(p:path 'n1', address(1), words), 78, ...)
    assert.not_equal(0, (P.sh('test -e ' .. p:path 'n1')))
  end

  it('is refused unless it says whom to trust', function()
    new(1)
    says('--listen ' .. address(1), '--key FILE', 'tidelock key new FILE', '--tls-ca', '--trust-local', '--insecure', 'proxy or tunnel')
    p:says('key new ' .. p:path 'key', 0)
    says(('--listen %s --key %s --allow-plain'):format(address(1), p:path 'key'), 'with --allow-plain', '--trust-local')
  end)

  it('is refused with --trust-local beyond loopback', function()
    new(1)
    says('--trust-local --listen 0.0.0.0:' .. p.ports[1], '--listen is beyond loopback')
    says(('--trust-local --listen %s --advertise 192.0.2.1:7301'):format(address(1)), '--advertise is beyond loopback')
  end)
end)

describe('tidelock init', function()
  it('is awaited by new nodes, waits for the last one, and can be repeated', function()
    new(3)
    start(1)
    start(2)
    await_waiting(1)
    p:says('status', 3, 'waits for tidelock init', 'volume may not be mounted')
    p:says_in_time('status --wait --timeout 1s', 3, 'node 1 is empty, and waits for tidelock init')
    p:says('call kv.set a 1 --timeout 300', 3, 'waits for tidelock init')
    assert.matches('waits for tidelock init.*volume', p:read 'n1.log')
    p:says('init --timeout 300', 3, ('node 3 at %s does not answer'):format(address(3)))
    p:background('init --to ' .. address(1), 'first')
    p:background('init --to ' .. address(2), 'second')
    start(3)
    for _, name in ipairs { 'first', 'second' } do
      p:wait('the end of init', function() return io.open(p:path(name .. '.status')) and p:read(name .. '.status') ~= '' end)
      assert.equal('0\n', p:read(name .. '.status'), p:read(name .. '.said'))
    end
    p:says('call kv.set a 1', 0)
    local cluster = status_of(1):match '"cluster":"(%x+)"'
    p:says('init', 0, cluster .. ' exists already')
    for id = 1, 3 do p:stop(id, 'KILL') end
    for id = 1, 3 do start(id) end
    assert.equal('1\n', p:says('query kv.get a', 0):match '%d+\n$')
  end)

  it('needs the key', function()
    new(1)
    p:says('key new ' .. p:path 'key', 0)
    start(1, ('--key %s --machine examples/kv.lua --cluster %s'):format(p:path 'key', p.line))
    p:says('init', 7, '--cluster-key')
    local code, said = p:run('init --cluster-key ' .. p:path 'key', 'TIDELOCK_TOKEN=tidelock_other ')
    assert.equal(0, code, said)
    local token = p:says('token add root --role admin --cluster-key ' .. p:path 'key', 0):match 'tidelock_%S+'
    local ca = p:write('crt', p:says('key cert ' .. p:path 'key', 0))
    p:says(('init --tls-ca %s --token-file %s'):format(ca, p:write('token', token)), 7, 'init takes no token', '--cluster-key')
  end)

  it('survives kill -9 of the nodes while they form the cluster', function()
    new(3)
    for id = 1, 3 do start(id) end
    p:background('init', 'init')
    p:wait('a pinned set', function() return p:read 'n1.log':find 'members are known' end)
    for id = 1, 3 do p:stop(id, 'KILL') end
    for id = 1, 3 do start(id) end
    p:says('init', 0)
    p:says('call kv.set a 1', 0)
  end)

  it('founds nothing if an address of --to or --join answers for a cluster', function()
    new(2)
    local line = '--trust-local --machine examples/kv.lua --cluster %d=%s'
    start(2, line:format(2, address(2)) .. ' --join ' .. address(1))
    await_waiting(2)
    start(1, line:format(1, address(1)))
    local cluster = p:says('init --to ' .. address(1), 0):match 'cluster (%x+) is founded'
    p:says('init --to ' .. address(2), 6, 'answers for cluster ' .. cluster)
    p:stop(2)
    start(2, line:format(2, address(2)))
    await_waiting(2)
    p:says(('init --to %s,%s'):format(address(2), address(1)), 6, 'answers for cluster ' .. cluster)
    assert.matches('"awaits_init":true', status_of(2))
  end)

  it('founds nothing at the first node of a grown cluster, if its volume is missing', function()
    new(1)
    start(1)
    local cluster = p:says('init', 0):match 'cluster (%x+) is founded'
    p:says('call kv.set balance 100', 0)
    p.ports[2] = closed_port()
    p:says('members add 2=' .. address(2), 0)
    start(2, '--trust-local --join ' .. address(1))
    p:says('members promote 2 --timeout 60s', 0)
    p:stop(1, 'KILL')
    assert(os.rename(p:path 'n1', p:path 'unmounted'))
    start(1)
    p:wait('the member to dial', function() return status_of(1):find('"other_cluster":"' .. cluster, 1, true) end)
    p:says('status --to ' .. address(2), 3, 'its directory is empty')
    p:stop(2, 'KILL')
    p:says('init --to ' .. address(1), 6, ('a member of cluster %s has dialled node 1'):format(cluster))
    p:stop(1)
    assert.equal(0, (P.sh(('rm -r %s && mv %s %s'):format(p:path 'n1', p:path 'unmounted', p:path 'n1'))))
    start(1)
    start(2, '--trust-local')
    assert.equal('105\n', p:says('call kv.incr balance 5', 0):match '%d+\n$')
  end)
end)
