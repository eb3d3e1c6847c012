-- The Lua client and the commands, given addresses of several clusters.
local P = require 'spec.support.processes'

describe('addresses of two clusters', function()
  local ours, stray, id, stray_id, a, b, x
  local function address(p, node) return '127.0.0.1:' .. p.ports[node] end
  local function id_of(p) return (p:says('status --json', 0):match '"cluster":"(%x+)"') end
  local function found(p, name)
    for node in ipairs(p.ports) do p:start(node, name .. node, '--machine examples/kv.lua --cluster ' .. p.line) end
    p:ready()
    return id_of(p)
  end
  local function lua(code, before)
    local status, said = ours:run('run ' .. ours:write('script.lua', 'local client = require "tidelock.client"\n' .. code), before)
    assert.equal(0, status, said)
    return said
  end

  setup(function()
    ours, stray = P.new(2), P.new(1)
    id, stray_id = found(ours, 'n'), found(stray, 'n')
    a, b, x = address(ours, 1), address(ours, 2), address(stray, 1)
  end)
  teardown(function() ours:close() stray:close() end)

  it('takes the cluster of most addresses, and refuses a tie', function()
    ours:says(('call kv.set most 1 --to %s,%s,%s'):format(x, a, b), 0)
    assert.equal('1\n', ours:says('query kv.get most', 0))
    for _, command in ipairs { 'call kv.set tie 1', 'status', 'doctor', 'snapshot', 'watch kv', 'bench', 'backup ' .. ours:path 'copy' } do
      ours:says(('%s --to %s,%s'):format(command, x, a), 3, 'WRONG_CLUSTER', x, a, id, stray_id)
    end
    for _, key in ipairs { 'most', 'tie' } do stray:says('query kv.get ' .. key, 5, 'NOT_FOUND') end
  end)

  it('follows a pin, also against the majority', function()
    ours:says(('call kv.set pinned 1 --to %s,%s,%s --cluster-id %s'):format(a, b, x, stray_id:upper()), 0)
    assert.equal('1\n', stray:says('query kv.get pinned', 0))
    for _, command in ipairs { 'call kv.set pinned 2', 'status', 'snapshot', 'work kv.task -- true' } do
      local status, said = ours:run(command, 'TIDELOCK_CLUSTER_ID=' .. stray_id .. ' ')
      assert.equal(3, status, said)
      assert.matches('WRONG_CLUSTER.*' .. id, said)
    end
    assert.same({ 0, '1\n' }, { ours:run 'query kv.get most' })
    ours:says('status --cluster-id 12', 2, '16 hex digits')
  end)

  it('shows no token to another cluster', function()
    assert.equal('WRONG_CLUSTER\ttrue\ttidelock.ping\n', lua(([[
      local c, sent = client.new(%q, { cluster_id = %q, token = 'secret' }), {}
      function c:post(name, ...) sent[#sent + 1] = name return client.post(self, name, ...) end
      local _, err = c:call('kv.set', 'a', 1)
      print(err.code, err.definite, unpack(sent))]]):format(x, id)))
  end)

  it('checks the cluster of a connection that has only read the status', function()
    assert.equal('WRONG_CLUSTER\n', lua(([[
      local c = client.new(%q, { cluster_id = %q })
      c:begin_status()
      c:end_status(math.huge)
      print(select(2, c:call('kv.set', 'a', 1)).code)]]):format(x, id)))
  end)

  it('skips a stray that denies a client without a token, and refuses the token of dev', function()
    local closed = P.new(1)
    finally(function() closed:close() end)
    found(closed, 'closed')
    local token = closed:write('token', closed:says('token add root --role admin', 0))
    closed:says('token add anonymous --role none=read --token-file ' .. token, 0)
    closed:says('token revoke anonymous --token-file ' .. token, 0)
    closed:says('query kv.get most --cluster-id ' .. id, 3, 'WRONG_CLUSTER')
    closed:says('query kv.get most', 7)
    local dev = closed:write('dev', closed:says('token add tidelock-dev --role admin --token-file ' .. token, 0))
    closed:says('query kv.get most --token-file ' .. dev, 7, 'the token of tidelock dev')
    ours:says(('query kv.get most --to 127.0.0.1:%d,%s,%s --cluster-id %s'):format(closed.ports[1], a, b, id), 0)
  end)

  it('names the strays in status and doctor, and the cluster in deploy', function()
    local to = (' --to %s,%s,%s'):format(x, a, b)
    ours:says('status' .. to, 0, 'cluster ' .. id, x .. ' is of cluster ' .. stray_id)
    ours:says('doctor' .. to, 1, x .. ' is of cluster ' .. stray_id)
    ours:says('deploy other=examples/kv.lua' .. to, 0, ('cluster %s at %s'):format(id, a))
  end)

  it('keeps the pin from the clusters that a script starts', function()
    assert.matches('^1\n', lua([[
      local c = require 'tidelock.cluster' { nodes = 1, machine = 'examples/kv.lua', mode = 'live' }
      assert(c:call('kv.set', 'a', 1))
      print((client.new(c.to):query('kv.get', 'a')))]], 'TIDELOCK_CLUSTER_ID=' .. id .. ' '))
  end)

  it('gives a visitor nothing but its own token', function()
    assert.equal('DENIED\nDENIED\nDENIED\nDENIED\n', lua([[
      for _, token in ipairs { false, '', ' ' } do print(select(2, client.connect_visitor(nil, token or nil)).code) end
      print(select(2, client.connect_visitor(nil, 'unknown'):call('kv.set', 'a', 1)).code)]]))
    for _, empty in ipairs { 'false', '""', '" "' } do
      assert.matches('token is empty', lua(('print(pcall(client.new, nil, { token = %s }))'):format(empty)))
    end
  end)

  it('tells a connected client that its cluster was replaced', function()
    stray:background('run ' .. stray:write('kept.lua', ([[
      local c = require 'tidelock.client'.new(nil, { timeout = 60000 })
      c:query('kv.get', 'a')
      local watch = assert(c:watch 'kv')
      io.open(%q, 'w'):close()
      print(select(2, watch:next()))
      print(select(2, c:call('kv.set', 'moved', 1)))]]):format(stray:path 'connected')), 'kept')
    stray:wait('the client', function() return io.open(stray:path 'connected') end)
    stray:stop(1)
    found(stray, 'again')
    stray:wait('its end', function() return io.open(stray:path 'kept.status') end)
    assert.equal(2, select(2, stray:read 'kept.said':gsub('WRONG_CLUSTER[^\n]*connect again', '')), stray:read 'kept.said')
  end)

  it('moves only a worker without a pin to a new cluster of dev, where its old result counts for no other task', function()
    local p = P.new(2)
    finally(function() p:close() end)
    local service = p:write('mail.lua', [[
      return { name = 'mail', version = 1, vars = { sent = '' }, commands = { order = function(ctx, to) ctx.task('send', to) end },
        tasks = { send = { lease = '1h', timeout = '1h', done = function(ctx, to, result) ctx.state.sent = to .. '=' .. result end },
          idle = {} },
        queries = { sent = function(ctx) return ctx.state.sent end } }]])
    local function start(name, flag)
      for node in ipairs(p.ports) do p:start(node, name .. node, ('--machine %s --cluster %s %s'):format(service, p.line, flag)) end
      p:ready()
    end
    local function exists(name) return function() return io.open(p:path(name)) end end
    start('old', '--dev-logins')
    p:background('work mail.idle -- cat', 'pinned', 'TIDELOCK_CLUSTER_ID=' .. id_of(p) .. ' ')
    p:background('work mail.send -- sh ' .. p:write('send.sh', ([[
      read to
      : > %s
      until [ -e %s ] || [ ! -d %s ]; do sleep 0.05; done
      echo "$to"]]):format(p:path 'taken', p:path 'go', p.dir)), 'free')
    p:says('call mail.order ann', 0)
    p:wait('the first task', exists 'taken')
    for node in ipairs(p.ports) do p:stop(node) end
    start('new', '--dev-logins')
    p:says('call mail.order bob', 0) -- it has the id of the first task
    p:write('go', '')
    p:wait('the second task', function() return p:says('query mail.sent', 0):find '=' end)
    p:says('query mail.sent', 0, 'bob=bob')
    assert.matches('NOT_COUNTED', p:read 'free.said')
    p:wait('the end of the pinned worker', exists 'pinned.status')
    assert.matches('WRONG_CLUSTER', p:read 'pinned.said')
    for node in ipairs(p.ports) do p:stop(node) end
    start('other', '')
    p:wait('the end of the other worker', exists 'free.status')
    assert.matches('WRONG_CLUSTER', p:read 'free.said')
  end)

  it('takes a cluster for the successor only if all given addresses have it, and no member has the old one', function()
    local successor = dofile 'lua/tidelock/identity.lua'.successor
    local given = { { name = 'a' }, { name = 'b' } }
    assert.equal('new', successor({ a = 'new', b = 'new' }, given, 'old'))
    for _, seen in ipairs { {}, { a = 'new' }, { b = 'new' }, { a = 'new', b = 'third' }, { a = 'new', b = 'new', member = 'old' } } do
      assert.is_nil(successor(seen, given, 'old'))
    end
  end)
end)
