-- TLS on every door, and the key of a cluster that its members prove to each other (lua/help/security.md).
local closed_port = require 'spec.support.closed_port'
local P = require 'spec.support.processes'

-- Writes one number after another until the file arg[1] is there; prints how many were answered, and each refusal.
local LOAD = [[
local client = require 'tidelock.client'.new(nil, { timeout = 10000 })
local count = 0
repeat
  local ok, err = client:call('kv.set', 'count', count)
  if err then print('failed', err.code, err.message) else count = count + 1 end
  local there = io.open(arg[1])
until there
print(count)
]]

-- Connects to port arg[1], with the key file arg[2] unless it is "plain", sends the bytes of the file arg[3], and prints what comes back.
local SEND = [[
local sys = require 'tidelock.sys'
local socket, why = sys.connect('127.0.0.1', tonumber(arg[1]), 5, arg[2] ~= 'plain' and assert(sys.tls { key = arg[2] }) or nil)
if not socket then print(why) os.exit(0) end
socket:send(io.open(arg[3], 'rb'):read('*a'))
print(socket:receive(5) == '' and 'closed' or 'open')
]]

local SET = '--machine examples/kv.lua '

describe('a cluster with a key', function()
  local p
  setup(function()
    p = P.new(3)
    p:write('load.lua', LOAD)
    p:write('send.lua', SEND)
    p:says('key new ' .. p:path 'key', 0, 'copy it to all nodes', 'tidelock token add NAME --role admin --cluster-key ' .. p:path 'key')
    p:says('key new ' .. p:path 'other', 0)
    for id = 1, 3 do
      p:start(id, 'n' .. id, ('%s--http-files examples/guests.html --cluster %s --key %s'):format(SET, p.line, p:path 'key'))
    end
    assert.equal(0, (p:run('status --wait --timeout 20000 --cluster-key ' .. p:path 'key')))
    p:says('token add anonymous --role write --cluster-key ' .. p:path 'key', 0)
  end)
  teardown(function() p:close() end)

  local function curl(words, scheme, id)
    return select(2, P.sh(('curl -sS -m 60 %s %s://localhost:%d/v1/kv/get?key=a 2>&1'):format(words, scheme, p.ports[id])))
  end

  it('counts no denial when a service refuses an anonymous call', function()
    p:write('crt', select(2, p:run('key cert ' .. p:path 'key')))
    local key = ' --cluster-key ' .. p:path 'key'
    local at_first = ' --to 127.0.0.1:' .. p.ports[1]
    local function denials() return (assert(p:says('query tidelock.metrics' .. at_first .. key, 0):match '{code="DENIED"} (%d+)')) end
    local before = denials()
    assert.matches('NOT_FOUND', (select(2, p:run('call kv.cas absent 1 2 --tls-ca ' .. p:path 'crt' .. at_first))))
    assert.equal(before, denials())
  end)

  it('serves clients that trust its certificates, on every door', function()
    local _, certificates = p:run('key cert ' .. p:path 'key')
    p:write('crt', certificates)
    assert.equal(0, (p:run('call kv.set a b --cluster-key ' .. p:path 'key')))
    p:says('token add anonymous --role kv=read --cluster-key ' .. p:path 'key', 0)
    assert.equal('b\n', (select(2, p:run('query kv.get a --tls-ca ' .. p:path 'crt'))))
    assert.equal('b\n', (select(2, p:run('query kv.get a', ('TIDELOCK_CLUSTER_KEY=%s '):format(p:path 'key')))))
    local event_key = ('TIDELOCK_KEY=%s '):format(p:path 'key')
    local function write(variables) return (select(2, p:run('call kv.set a c', event_key .. variables))) end
    assert.matches('DENIED.*rename TIDELOCK_KEY to TIDELOCK_CLUSTER_KEY', write(('TIDELOCK_TLS_CA=%s '):format(p:path 'crt')))
    assert.matches('rename TIDELOCK_KEY', write '')
    assert.not_matches('rename', write 'TIDELOCK_TOPIC=kv.expired ')
    assert.equal('"b"\n', curl('--cacert ' .. p:path 'crt', 'https', 2))
    assert.equal('b\n', (select(2, P.sh(('redis-cli --tls --cacert %s -p %d get a 2>&1'):format(p:path 'crt', p.ports[3])))))
  end)

  it('serves the command of a watch by the key that the watch has', function()
    local key = ('TIDELOCK_CLUSTER_KEY=%s '):format(p:path 'key')
    local from = select(2, p:run('call kv.set brief 1 --ttl 100ms --json', key)):match '"index":(%d+)'
    local watch = ([[ --from %s -- sh -c '%s call kv.set seen 1 > /dev/null && echo "$TIDELOCK_KEY" && exit 9']]):format(from, p.binary)
    for _, how in ipairs { { '', key }, { ' --cluster-key ' .. p:path 'key', '' } } do
      local status, said = p:run('watch kv.expired' .. how[1] .. watch, how[2])
      assert.same({ 9, 'brief' }, { status, said:match '^[^\n]*' }, said)
    end
  end)

  it('tells clients without encryption, or with another key, what is wrong', function()
    p:says('status --wait --timeout 1000', 7, '--cluster-key FILE or --tls-ca FILE')
    assert.truthy(curl('', 'http', 1):find('this node takes encrypted connections alone: https://', 1, true))
    assert.truthy(select(2, P.sh('redis-cli -p ' .. p.ports[1] .. ' get a 2>&1')):find('NOPERM this node takes encrypted', 1, true))
    p:says('status --timeout 1000', 7, 'this node takes encrypted connections alone')
    p:says('query kv.get a', 7, 'this node takes encrypted connections alone')
    p:says('call kv.set a c', 7, 'this node takes encrypted connections alone')
    p:says('watch kv', 7, 'this node takes encrypted connections alone')
    p:says('watch kv --cluster-key ' .. p:path 'load.lua', 78, 'it is not the key file of a cluster')
    p:says('status --timeout 1000 --cluster-key ' .. p:path 'other', 3, 'does not trust: is it of another key?')
    p:says('status --cluster-key ' .. p:path 'load.lua', 78, 'it is not the key file of a cluster')
    local other_authority = p:write('other.crt', (select(2, p:run('key cert ' .. p:path 'other'))))
    assert.truthy(curl('--cacert ' .. other_authority, 'https', 1):find('curl: (60)', 1, true)) -- the certificate cannot be verified
  end)

  it('lets pages that a member shows call it, if they came encrypted', function()
    p:write('page.crt', (select(2, p:run('key cert ' .. p:path 'key'))))
    local function head(scheme)
      return curl(('-D - --cacert %s -H "Origin: %s://127.0.0.1:%d"'):format(p:path 'page.crt', scheme, p.ports[2]), 'https', 1)
    end
    assert.truthy(head 'https':find('Access-Control-Allow-Origin', 1, true))
    assert.falsy(head 'http':find('Access-Control-Allow-Origin', 1, true))
  end)

  it('reads nothing of a member that has not proven the key', function()
    p:write('frame', '\193\255\255\255') -- the first bytes of a frame that never ends
    local function send(key) return select(2, p:run(('run %s %d %s %s'):format(p:path 'send.lua', p.ports[1], key, p:path 'frame'))) end
    assert.equal('closed\n', send 'plain')
    assert.truthy(send(p:path 'other'):find('does not trust', 1, true))
    assert.truthy(p:read 'n1.log':find('was refused as a member: it has not proven', 1, true))
  end)

  it('keeps out a node with another key', function()
    local port = closed_port()
    p:says(('members add 4=127.0.0.1:%s --cluster-key %s'):format(port, p:path 'key'), 0)
    p:says(('start --id 4 --listen 127.0.0.1:%s --data %s --join 127.0.0.1:%d --key %s'):format(port, p:path 'n4', p.ports[1],
      p:path 'other'), 3, 'does not trust', 'Compare ' .. p:path 'other' .. ' with the key file of a member')
    p:says('members remove 4 --cluster-key ' .. p:path 'key', 0)
  end)

  it('lets a connection change its keys, but not without end', function()
    local function change(count) return select(2, P.sh(('luajit spec/live/clients/change_keys.lua %d %d 2>&1'):format(p.ports[1], count))) end
    assert.equal('HTTP/1.1 200 OK\n', change(100))
    assert.equal('closed\n', change(2000))
  end)

  it('says of a node with another key that it runs, and cannot be asked', function()
    p:stop(3)
    p:start(3, 'n3', '--key ' .. p:path 'other')
    local with = ' --cluster-key ' .. p:path 'key'
    p:wait('it refuses', function()
      return select(2, p:run('status' .. with)):find 'node 3 %S+ runs, and cannot be asked: TLS: the other side'
    end)
    p:says('doctor' .. with, 1, 'node 3: it runs, and cannot be asked: TLS: the other side', 'compare its keys and certificates')
    p:stop(3)
    p:start(3, 'n3', '--key ' .. p:path 'key')
    p:says('status --wait --timeout 20000' .. with, 0)
  end)

  it('warns of a key that every user can read', function()
    local key = p:path 'key'
    P.sh(('chmod 644 %s; kill -HUP %d'):format(key, p.pids[2].pid))
    p:wait('it says so', function() return p:read 'n2.log':find('lets every user read the private key in it: chmod o= ' .. key, 1, true) end)
    p:says('doctor --cluster-key ' .. key, 1, 'node 2: every user can read')
    P.sh(('chmod 600 %s; kill -HUP %d'):format(key, p.pids[2].pid))
    p:wait('all is well', function() return not select(2, p:run('doctor --cluster-key ' .. key)):find 'every user can read' end)
  end)

  it('goes on with its keys when their file is damaged', function()
    local whole = p:read 'key'
    p:write('good', whole)
    p:write('key', whole:sub(1, -200))
    P.sh(('kill -HUP %d'):format(p.pids[1].pid))
    p:wait('it says so', function() return p:read 'n1.log':find('the keys were not read again, and stay as they were', 1, true) end)
    assert.truthy(p:read 'n1.log':find(p:path 'key' .. ': a private key is not followed by its certificate: copy the file again', 1, true))
    p:says('call kv.set a b --cluster-key ' .. p:path 'good', 0)
    p:says('doctor --cluster-key ' .. p:path 'good', 1, 'node 1: the node could not reload its keys')
    p:write('key', whole)
  end)

  it('changes its key, and loses only the answers that are under way when the old key goes', function()
    local key = p:path 'key'
    -- A client that reads the file before a change goes on through it.
    local function everywhere(action)
      p:background(('run %s %s'):format(p:path 'load.lua', p:path(action)), 'load', ('TIDELOCK_CLUSTER_KEY=%s '):format(key))
      p:says(('key %s %s'):format(action, key), 0)
      for id = 1, 3 do
        local before = select(2, p:read('n' .. id .. '.log'):gsub('the keys were read again', ''))
        P.sh(('kill -HUP %d'):format(p.pids[id].pid))
        p:wait('keys read', function() return select(2, p:read('n' .. id .. '.log'):gsub('the keys were read again', '')) > before end)
        p:says('call kv.set changed ' .. action .. ' --cluster-key ' .. key, 0)
        local _, found = select(2, p:run('doctor --cluster-key ' .. key)):gsub('it has other keys than ' .. key, '')
        assert.equal(3 - id, found)
      end
      p:stop(1) -- its links, and those to it, begin anew
      p:start(1, 'n1', '--key ' .. key)
      p:says('status --wait --timeout 20000 --cluster-key ' .. key, 0)
      p:write(action, '')
      p:wait('the load ends', function() return p:read 'load.said':find('%d+\n$') end)
      local said = action == 'retire' and p:read 'load.said':gsub('failed\tLOST[^\n]*\n', '') or p:read 'load.said'
      assert.truthy(said:find('^%d+\n$'), said)
    end
    everywhere 'rotate'
    everywhere 'retire'
  end)
end)

describe('the file of a key', function()
  it('has its owner and mode also after a change, so that the node can read it', function()
    local p = P.new(0)
    finally(function() p:close() end)
    local key = p:path 'key'
    local function readers() return select(2, P.sh("stat -c '%u:%g %a' " .. key)) end
    p:says('key new ' .. key, 0)
    assert.truthy(readers():find ' 600')
    P.sh(('chmod 640 %s; chown 65534:65534 %s 2> /dev/null'):format(key, key)) -- only root may give a file away
    local before = readers()
    p:says('key rotate ' .. key, 0)
    p:says('key retire ' .. key, 0)
    assert.equal(before, readers())
  end)
end)

describe('a cluster with certificates of an authority', function()
  -- Makes an authority, ca.crt, and a certificate for all nodes, node.crt.
  local function certify(p)
    p:write('names', 'subjectAltName=IP:127.0.0.1')
    local _, said = P.sh(([[cd %s && new='-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes' &&
      openssl req -x509 $new -keyout ca.key -out ca.crt -subj /CN=authority -days 30 2>&1 &&
      openssl req $new -keyout node.key -out node.csr -subj /CN=node 2>&1 &&
      openssl x509 -req -in node.csr -CA ca.crt -CAkey ca.key -CAcreateserial -days 30 -extfile names -out node.crt 2>&1]]):format(p.dir))
    assert(io.open(p:path 'node.crt'), said)
  end

  it('lets a node in whose certificate is for clients alone', function()
    local p = P.new(2)
    finally(function() p:close() end)
    certify(p)
    p.binary = ('env TIDELOCK_TLS_CA=%s %s'):format(p:path 'ca.crt', P.BIN)
    local shown = (' --tls-cert %s --tls-key %s'):format(p:path 'node.crt', p:path 'node.key')
    p:start(1, 'n1', SET .. '--cluster ' .. p.line:match '^[^,]+' .. shown)
    local first = ' --to 127.0.0.1:' .. p.ports[1]
    p:says('status --wait --timeout 20000' .. first, 0)
    p:says(('members add 2=127.0.0.1:%d'):format(p.ports[2]) .. first, 0)
    p:start(2, 'n2', '--join 127.0.0.1:' .. p.ports[1] .. shown)
    p:says('status --wait --up 1,2 --timeout 20000', 0) -- a node that is only invited is no member yet
  end)

  it('has them for members, and for who makes the first token', function()
    local p = P.new(3)
    finally(function() p:close() end)
    certify(p)
    local shown = (' --tls-ca %s --tls-cert %s --tls-key %s'):format(p:path 'ca.crt', p:path 'node.crt', p:path 'node.key')
    for id = 1, 2 do p:start(id, 'n' .. id, SET .. '--cluster ' .. p.line:match '^[^,]+,[^,]+' .. shown) end
    assert.equal(0, (p:run('status --wait --timeout 20000 --to ' .. p.line:match '=([^,]+)' .. shown)))
    p:says('members add 3=127.0.0.1:' .. p.ports[3] .. shown, 0)
    p:start(3, 'n3', '--join 127.0.0.1:' .. p.ports[1] .. shown)
    p:says('status --wait --up 1,2,3 --timeout 20000' .. shown, 0)
    p:says('query kv.get a --tls-ca ' .. p:path 'ca.crt', 7, 'this needs a token with the role read for kv')
    local refused = select(2, p:run('members remove 3 --tls-ca ' .. p:path 'ca.crt'))
    assert.truthy(refused:find('this needs a token with the role', 1, true) and not refused:find('--force', 1, true), refused)
    p:write('token', (select(2, p:run('token add shop --role kv=write' .. shown))))
    p:says(('call kv.set a 1 --tls-ca %s --token-file %s'):format(p:path 'ca.crt', p:path 'token'), 0)
  end)
end)

describe('an open cluster', function()
  it('gets its key node by node, without a failed request', function()
    local p = P.new(3)
    finally(function() p:close() end)
    p:write('load.lua', LOAD)
    local key = p:path 'key'
    p:says('key new ' .. key, 0)
    for id = 1, 3 do p:start(id, 'n' .. id, SET .. '--cluster ' .. p.line) end
    p:ready()
    -- restarts all nodes with these words, while a client writes
    local function restart(words, name, environment)
      p:background(('run %s %s'):format(p:path 'load.lua', p:path(name .. '.over')), name, environment)
      for id = 1, 3 do
        p:stop(id)
        p:start(id, 'n' .. id, words)
        assert.equal(0, (p:run('status --wait --timeout 20000', environment)))
        if name == 'plain' and id == 1 then p:says('doctor', 1, 'first start node 2, 3 with --key FILE --allow-plain') end
      end
      p:write(name .. '.over', '')
      p:wait('the load ends', function() return p:read(name .. '.said'):find('%d+\n$') end)
      assert.truthy(p:read(name .. '.said'):find('^%d+\n$'), p:read(name .. '.said'))
    end
    restart('--allow-plain --key ' .. key, 'plain')
    p:says('doctor', 1, 'node 3: it takes connections without TLS (--allow-plain), and this command used that')
    p:says('doctor --cluster-key ' .. key, 1, 'node 3: it takes connections without TLS (--allow-plain), and a client used that')
    restart('--key ' .. key, 'encrypted', ('TIDELOCK_CLUSTER_KEY=%s '):format(key))
    p:says('status --timeout 1000', 7, 'this node takes encrypted connections alone')
  end)
end)
