-- The audit trail, the log lines of denied requests, and backups by a token that may do nothing else.
local P, json = require 'spec.support.processes', require 'dkjson'

describe('a cluster with a key', function()
  local p, key

  local function settle() p:says('status --wait --timeout 60000' .. key, 0) end
  local function at(id) return ' --to 127.0.0.1:' .. p.ports[id] end
  local function as(name) return (' --tls-ca %s --token-file %s'):format(p:path 'crt', p:path(name)) end

  local function add_token(name, roles)
    p:write(name, p:says(('token add %s %s%s'):format(name, roles, key), 0))
    settle()
  end

  -- Returns the records after `index` as lines, and the index of the last record.
  local function trail(index, id)
    local lines, last = {}, 0
    for _, one in ipairs(json.decode(p:says('audit --json' .. key .. at(id or 1), 0)).ok) do
      assert.is_true(one.index > last and one.time_ms > 1.7e12)
      last = one.index
      if one.index > index then lines[#lines + 1] = ('%s: %s: %s'):format(one.who, one.action, one.detail:gsub(('%x'):rep(32), 'HASH')) end
    end
    return lines, last
  end

  local function curl(id, token, path, body)
    return select(2, P.sh(("curl -sS -m 60 --cacert %s -H 'Authorization: Bearer %s' --json '%s' 'https://127.0.0.1:%d/v1/%s'"):format(
      p:path 'crt', token, body or '[]', p.ports[id], path)))
  end

  setup(function()
    p = P.new(3)
    key = ' --cluster-key ' .. p:path 'key'
    p.times = '--heartbeat 20 --election 5000' -- the leader stays, also on a busy machine
    p:says('key new ' .. p:path 'key', 0)
    for id = 1, 3 do p:start(id, 'n' .. id, ('--machine examples/kv.lua --cluster %s --key %s'):format(p.line, p:path 'key')) end
    settle()
    p:write('crt', p:says('key cert ' .. p:path 'key', 0))
    add_token('anna', '--role admin')
    add_token('saver', '--role backup')
  end)
  teardown(function() p:close() end)

  it('records who made each change, through the leader and through followers', function()
    for id = 1, 3 do
      local _, before = trail(0)
      local anna = as 'anna' .. at(id)
      p:says('limits quota 7000000' .. id .. anna, 0)
      p:says('limits nothing 1' .. anna, 2) -- a refused request leaves no record
      p:says('token add bob --role kv=read' .. key .. at(id), 0)
      p:says('token revoke bob' .. anna, 0)
      for _ = 1, 2 do p:says('deploy examples/counter.lua --yes' .. anna, 0) end -- nor does one that changes nothing
      p:says('undeploy counter --yes' .. key .. at(id), 0)
      assert.same({ ('token:anna: limit: quota 7000000%d (was %s)'):format(id, id == 1 and '0' or '7000000' .. id - 1),
        'key: token add: bob kv=read ends_ms=0', 'token:anna: token revoke: bob', 'token:anna: deploy: counter HASH (was none)',
        'key: undeploy: counter (was HASH)' }, (trail(before, id)))
    end
    local _, before = trail(0)
    local secret = ('s'):rep(32)
    for _, args in ipairs { ('["dev","dev",{},[["1","HS256","%s",""]]]'):format(secret), '["dev"]' } do
      assert.equal('true\n', curl(2, p:read('anna'):match '%S+', 'tidelock/users', args))
    end
    assert.same({ 'token:anna: users trust: dev; audience dev; keys added 1', 'token:anna: users distrust: dev' }, (trail(before)))
    local text = p:says('audit' .. as 'anna', 0)
    assert.matches('\n20%d%d%-%d%d%-%d%dT[%d:.]+Z +%d+  key +token add +saver %*=backup\n', text)
    assert.falsy(text:find(p:read('anna'):match '%S+', 1, true) or text:find(('%x'):rep(64)))
  end)

  it('gives the role backup a backup, and nothing else', function()
    local token, allowed = p:read('saver'):match '%S+', {}
    local function last_backup(id)
      return p:says('query tidelock.metrics' .. key .. at(id), 0):match '[\nn]tidelock_backup_success_seconds ([%d.e+]+)'
    end
    for id = 1, 3 do
      assert.equal('0', last_backup(id))
      p:says('backup ' .. p:path('copy' .. id) .. as 'saver' .. at(id), 0)
      assert.is_true(tonumber(last_backup(id)) > 1.7e9)
      assert.falsy(p:read('n' .. id .. '.log'):find('access: denied', 1, true))
    end
    p:says('call kv.set colour teal' .. key, 0)
    p:says('export kv.rows' .. as 'saver', 0, 'teal')
    p:says('export kv.rows --tls-ca ' .. p:path 'crt', 7, 'the role backup')
    p:says('backup --at 5 ' .. p:path 'past' .. as 'saver', 7)
    for name in curl(1, p:read('anna'):match '%S+', 'tidelock/nothing'):match('available are(.*)'):gmatch 'tidelock%.([%l_]+)' do
      local streams = name == 'watch' or name == 'live' -- they take no POST
      if not streams and not curl(2, token, 'tidelock/' .. name):find('DENIED', 1, true) then allowed[#allowed + 1] = name end
    end
    table.sort(allowed)
    -- tidelock.adopt needs no role, and answers BAD_ARGS to everyone but an end user.
    assert.equal('adopt auth backup_done ping ready snapshot snapshot_read status unwatch', table.concat(allowed, ' '))
    p:says('watch kv' .. as 'saver', 7)
    p:says('query kv.get a --live' .. as 'saver', 7)
    assert.matches('DENIED', curl(2, token, 'kv/get', '["a"]'))
    assert.falsy(curl(2, token, 'tidelock/status'):find('"kv"', 1, true))
    p:says('token add more --role backup --role read' .. key, 2, 'takes no other role')
    assert.matches('BAD_ARGS', curl(2, p:read('anna'):match '%S+', 'tidelock/tokens', ('["x","%s",{"kv":"backup"},0]'):format(('0'):rep(64))))
  end)

  it('keeps the newest backups of the timer, and all of them after a failure', function()
    local function run(token, keep)
      return (P.sh(('PATH=$(dirname $(realpath %s)):$PATH TIDELOCK_TO=127.0.0.1:%d TIDELOCK_TLS_CA=%s TIDELOCK_TOKEN=%s KEEP=%s '
        .. 'sh src/package/backup.sh %s 2>&1'):format(p.binary, p.ports[1], p:path 'crt', token, keep, p:path 'kept')))
    end
    local function files() return (select(2, P.sh('LC_ALL=C ls ' .. p:path 'kept')):gsub('tidelock%-(%d%d%d%d)%w+%.snapshot\n', '%1 ')) end
    P.sh(('mkdir %s && cd %s && touch mine tidelock-1.part'):format(p:path 'kept', p:path 'kept'))
    for _, year in ipairs { 1998, 1999, 2998, 2999 } do p:write(('kept/tidelock-%d0101T000000Z.snapshot'):format(year), '') end
    assert.equal(7, run('wrong', 1))
    assert.equal(2, run(p:read('saver'):match '%S+', 0))
    assert.equal('mine\n1998 1999 2998 2999 ', files())
    assert.equal(0, run(p:read('saver'):match '%S+', 2))
    assert.matches('^mine\n20%d%d 2999 $', files())
  end)

  it('is asked for its status only once by a client that may not read it', function()
    add_token('worker', '--role kv.job=work')
    p:says('run ' .. p:write('look.lua', ([[local c = require 'tidelock.client'.new('127.0.0.1:%d', { token = '%s', ca = '%s' })
      assert(c:connect(30))
      for _ = 1, 3 do assert(c:look(30000)) end]]):format(p.ports[3], p:read('worker'):match '%S+', p:path 'crt')), 0)
    assert.equal(1, select(2, p:read('n3.log'):gsub('denied tidelock.status[^\n]*the token worker', '')))
  end)

  it('logs one denied ping a minute, because a client that lacks a token may send nothing else', function()
    local url = ('https://127.0.0.1:%d/v1/tidelock/ping'):format(p.ports[1])
    local began = os.time()
    for _ = 1, 12 do
      assert.matches('DENIED', select(2, P.sh(("curl -sS -m 60 --cacert %s --json '[]' %s"):format(p:path 'crt', url))))
    end
    local _, lines = p:read('n1.log'):gsub('denied tidelock.ping from 127.0.0.1', '')
    assert.is_true(lines >= 1 and lines <= 1 + (os.time() + 1 - began) / 60, lines .. ' lines')
  end)

  it('logs a few denied requests, each in one line', function()
    local function lines() return select(2, p:read('n3.log'):gsub('access: denied', '')) end
    add_token('reader', '--role kv=read')
    local token = p:read('reader'):match '%S+'
    curl(3, 'not-a-token', 'kv/get')
    curl(3, token, 'tidelock/code', '["x\\nforged\\u001b[2J"]')
    for _ = 1, 25 do curl(3, token, 'kv/set', '["a",1]') end
    local log = p:read 'n3.log'
    assert.matches('denied a token from 127.0.0.1:%d+: this token is not known here', log)
    assert.matches('denied tidelock.code from 127.0.0.1:%d+: this needs the role read for x\\x0aforged\\x1b%[2J, which the token reader', log)
    assert.matches('further denials are not logged', log)
    assert.falsy(log:find('not-a-token', 1, true) or log:find(token, 1, true))
    assert.is_true(lines() <= 20) -- a second minute may have begun
  end)
end)

describe('the audit trail of an open cluster', function()
  it('names anonymous clients and the policy, is bounded, and survives a restore', function()
    local p = P.new(3)
    finally(function() p:close() end)
    local founding = ('--machine examples/kv.lua --cluster 1=127.0.0.1:%d'):format(p.ports[1])
    local to = ' --to 127.0.0.1:' .. p.ports[1]
    p:start(1, 'n1', founding)
    p:says('status --wait --timeout 60000' .. to, 0)
    p:says('deploy --policy examples/policy_autopilot.lua --yes' .. to, 0)
    for _ = 1, 2 do p:says(('members add 3=127.0.0.1:%d%s'):format(p.ports[3], to), 0) end
    p:says('members remove 3' .. to, 0)
    p:says('deploy --yes --policy ' .. p:write('inviter.lua', ([[return { name = 'inviter', version = 1, review = function(ctx, view)
      return #view.members == 1 and { { op = 'add', id = 2, address = '127.0.0.1:%d' } } or nil end }]]):format(p.ports[2])) .. to, 0)
    p:wait('the invitation', function() return p:says('audit' .. to, 0):find 'policy +members +invite 2 at' end)
    p:start(2, 'n2', '--join 127.0.0.1:' .. p.ports[1])
    p:wait('the join', function() return p:says('audit' .. to, 0):find 'members +add 2 at' end)
    p:says('members remove 2 --force' .. to, 0)
    local text = p:says('audit' .. to, 0)
    for _, line in ipairs { 'members +invite 3 at', 'members +uninvite 3', 'members %-%-force +remove 2' } do
      assert.equal(1, select(2, text:gsub('anonymous +' .. line, '')), text)
    end
    p:says('run ' .. p:write('many.lua', ([[local c = require 'tidelock.client'.new '127.0.0.1:%d'
      local ids = {}
      assert(c:connect(60))
      for i = 1, 1010 do ids[i] = c:post('tidelock.limits', require 'tidelock.wire'.pack { 'quota', 1e9 + i }, { timeout_ms = 6e4 }, 6e4) end
      assert(c:receive(ids[1010], c.now() + 60000))]]):format(p.ports[1])), 0)
    p:says('backup ' .. p:path 'copy' .. to, 0)
    p:stop(1)
    p:says(('restore %s --data %s --keep-tokens'):format(p:path 'copy', p:path 'again'), 0)
    p:start(1, 'again', founding)
    p:says('status --wait --timeout 60000' .. to, 0)
    text = p:says('audit' .. to, 0, 'deploy           (policy)', 'quota 1000001010 (was')
    assert.equal(1002, select(2, text:gsub('\n', '')))
    assert.falsy(text:find('quota 1000000001 (was', 1, true))
  end)
end)
