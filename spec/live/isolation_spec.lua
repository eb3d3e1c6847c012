-- Isolation between credentials: their sessions, their services, and lists of services. The cases are in isolation.lua.
local P = require 'spec.support.processes'
local compiler = require 'spec.support.compiler'
local recorded = require 'spec.support.recorded'

describe('a cluster with a key', function()
  local p, key

  local function start(data, words)
    p:start(1, data, ('--key %s %s'):format(p:path 'key', words or ''))
    p:says('status --wait --timeout 60000' .. key, 0)
  end
  local function passes(case) p:says(('run spec/live/isolation.lua %s 127.0.0.1:%d %s'):format(case, p.ports[1], p.dir), 0, 'passed') end

  before_each(function()
    p = P.new(1)
    p:says('key new ' .. p:path 'key', 0)
    p:write('crt', p:says('key cert ' .. p:path 'key', 0))
    key = ' --cluster-key ' .. p:path 'key'
    start('n1', '--machine examples/kv.lua --machine vault=examples/kv.lua --cluster ' .. p.line)
  end)
  after_each(function() p:close() end)

  it('lets only the credential that opened a session use, keep and end it', function() passes 'sessions' end)

  it('makes room for a session at the cost of the credential that has the most', function() passes 'session_limit' end)

  it('passes no code from a service with limited reach to its caller', function() passes 'answers' end)

  it('lets code call only the services that its deployer could use', function()
    passes 'reach'
    p:stop(1)
    start('n1')
    passes 'reach_after_restart'
  end)

  it('shows a large variable only to those who may read its service', function()
    local diary = p:write('diary.lua', "return { name = 'diary', version = 1, vars = { text = ('x'):rep(70000) }, apply = function() end }")
    p:says('deploy ' .. diary .. key, 0)
    local function status_for(mount)
      local secret = p:says(('token add %s --role %s=read%s'):format(mount, mount, key), 0):match '(%S+)\n$'
      return p:says(('query tidelock.status --tls-ca %s --token-file %s'):format(p:path 'crt', p:write(mount, secret)), 0)
    end
    p:wait('the node has measured it', function() return p:says('status --json' .. key, 0):find '"code":"variable_large"' end)
    assert.matches('the variable text of diary', status_for 'diary')
    assert.not_matches('diary', status_for 'kv')
  end)

  it('tells a deployer with limited roles which services the new code can call', function()
    local function as(name, roles)
      local secret = p:says(('token add %s %s%s'):format(name, roles, key), 0):match '(%S+)\n$' -- after a note that desk does not run yet
      return (' --tls-ca %s --token-file %s'):format(p:path 'crt', p:write(name, secret))
    end
    local narrow, deploy = as('narrow', '--role desk=deploy'), 'deploy desk=examples/kv.lua'
    p:says(deploy .. ' --dry-run' .. narrow, 0, 'note: ', 'ctx.call in desk can reach no other service')
    p:says(deploy .. ' --dry-run' .. as('some', '--role desk=deploy --role kv=write --role vault=read'), 0, 'only kv, queries of vault;')
    p:says(deploy .. ' --dry-run' .. as('reader', '--role desk=deploy --role read'), 0, 'only queries of all services;')
    p:says(deploy .. ' --dry-run' .. as('browser', '--role desk=deploy --role desk=browse --role vault=browse'), 0, 'only queries of vault;')
    for _, unlimited in ipairs { key, as('wide', '--role desk=deploy --role write') } do
      assert.falsy(p:says(deploy .. ' --dry-run' .. unlimited, 0):find('ctx.call', 1, true))
    end
    p:says(deploy .. narrow, 0, 'ctx.call in desk can reach no other service', 'in a new mount')
  end)

  it('denies the export of a service that the client may not read', function()
    local as = (' --tls-ca %s --token-file %s'):format(p:path 'crt', p:write('kv', p:says('token add kv --role kv=read' .. key, 0)))
    p:says('code export vault ' .. p:path 'out' .. as, 7, 'DENIED')
    p:says('code export kv ' .. p:path 'out' .. as, 0, 'kv.lua')
    p:says('code export nothing ' .. p:path 'out' .. key, 5, 'there is no mount nothing')
  end)

  it('shows a client only the services that it may read', function() passes 'lists' end)

  it('sends no event from after the expiry of a token', function() passes 'expiry' end)

  it('does not open a session of version 0.2.0 to clients without a token by a restore', function()
    p:stop(1)
    recorded.unpack(p, '0.2.0/sessions')
    local annas, keys = p:read 'session_of_anna':match '%S+', p:read 'session_of_key':match '%S+'
    -- The sessions expired a day after they were recorded.
    compiler.library(p:path 'clock.so', 'spec/support/clock.c')
    p.binary = ('env LD_PRELOAD=%s CLOCK_FILE=%s %s'):format(p:path 'clock.so', p:write('clock', p:read 'time' - os.time()), P.BIN)
    local anonymous = ' --tls-ca ' .. p:write('crt', p:says('key cert ' .. p:path 'key', 0))
    p:says(('restore %s --data %s --keep-tokens'):format(p:path 'backup', p:path 'new'), 0)
    start('new', '--cluster ' .. p.line)
    p:says('call tidelock.session_keep ' .. annas .. anonymous, 6, 'SESSION_EXPIRED')
    p:says('call tidelock.session_keep ' .. keys .. key, 0)
  end)

  it('is restored with the tokens that the operator keeps', function()
    local shown = {}
    for _, name in ipairs { 'anna', 'eve' } do
      local file = p:write(name, p:says(('token add %s --role admin%s'):format(name, key), 0))
      shown[name] = (' --token-file %s --tls-ca %s'):format(file, p:path 'crt')
    end
    p:says('token add anonymous --role kv=read' .. key, 0)
    p:says('backup ' .. p:path 'backup' .. key, 0)
    for _, name in ipairs { 'anna', 'eve' } do p:says('token revoke ' .. name .. key, 0) end
    p:says('backup ' .. p:path 'open' .. key, 0)
    p:stop(1)
    local open = ('restore %s --data %s'):format(p:path 'open', p:path 'closed')
    p:says(open, 1, 'such as anonymous', '--drop-tokens or --keep-tokens')
    p:says(open .. ' --drop-tokens', 0, 'dropped tokens: anonymous')
    start('closed', '--cluster ' .. p.line)
    p:says('query kv.get a --tls-ca ' .. p:path 'crt', 7, 'DENIED')
    p:says('backup ' .. p:path 'without_roles' .. key, 0)
    p:stop(1)
    p:says(('restore %s --data %s --json'):format(p:path 'without_roles', p:path 'again'), 0, '"*":"none"')

    local function restore(data, words) return ('restore %s --data %s %s < /dev/null'):format(p:path 'backup', p:path(data), words) end
    p:says(restore('all', ''), 1, 'such as anna', '--drop-tokens or --keep-tokens')
    p:says(restore('all', '--drop-tokens --keep-tokens'), 2)
    p:says(restore('all', '--keep-tokens'), 0, 'kept tokens', 'anna', 'eve', 'kv=read')
    p:says(restore('none', '--drop-tokens --json'), 0, '"dropped_tokens":["anna","anonymous","eve"]', '"tokens":[]', '"*":"none"')
    p:says(restore('some', '--drop-token evie'), 1, 'the file has no token of this name')
    p:says(restore('named', '--drop-token anonymous --keep-tokens'), 0, 'dropped tokens: anonymous')
    p:says(restore('some', '--drop-token eve'), 1, 'such as anna')
    p:says(restore('some', '--drop-token eve --keep-tokens'), 0, 'dropped tokens: eve')
    start('some', '--cluster ' .. p.line)
    p:says('token list' .. shown.anna, 0, 'anonymous')
    p:says('token list' .. shown.eve, 7, 'DENIED')

    p:stop(1)
    local recover = 'recover --force-new-cluster --yes --data ' .. p:path 'some'
    p:says(recover, 1, 'such as anna', '--drop-tokens or --keep-tokens')
    p:says(recover .. ' --drop-tokens', 0)
    start('some', '')
    p:says('token list' .. shown.anna, 7, 'DENIED')
  end)
end)
