-- What tells an operator that clients are locked out, or soon will be ("Rotate keys and certificates" in lua/help/security.md).
local P = require 'spec.support.processes'

local KV = [[
return { name = 'kv', version = 1, state = { rows = 'map' },
  commands = { set = function(ctx, key, value) ctx.db.rows:put(key, value) ctx.emit('set', key, value) end },
  queries = { get = function(ctx, key) return ctx.db.rows:get(key) end } }]]

local p, key, as_admin

local function start()
  p:start(1, 'n1', ('--key %s --machine %s --cluster %s'):format(key, p:write('kv.lua', KV), p.line))
  p:says('status --wait --timeout 60000' .. as_admin, 0)
end

-- Returns the options of a client that has the new token.
local function add_token(name, options)
  local secret = p:says(('token add %s %s --timeout 60000%s'):format(name, options, as_admin), 0)
  return (' --tls-ca %s --token-file %s'):format(p:path 'crt', p:write(name, secret))
end

local function shows(name, pattern)
  p:wait(name .. ' shows ' .. pattern, function() return p:read(name .. '.said'):find(pattern) end)
end

before_each(function()
  p = P.new(1)
  key = p:path 'key'
  as_admin = ' --cluster-key ' .. key
  p:says('key new ' .. key, 0)
  p:write('crt', p:says('key cert ' .. key, 0))
  start()
end)
after_each(function() p:close() end)

it('commands that follow a stream print each reason for an outage once, and then its end', function()
  local as_client = add_token('shop', '--role read')
  local old_key = p:read 'key'
  p:background('query --live kv.get a' .. as_client, 'live')
  p:background('watch kv' .. as_client, 'watch')
  p:wait('the watch has started', function()
    p:run('call kv.set a before' .. as_admin)
    return p:read('watch.said'):find 'before'
  end)
  shows('live', 'before')
  p:stop(1, 'KILL')
  for _, name in ipairs { 'live', 'watch' } do shows(name, 'cannot reconnect: [^\n]*refused') end

  p:says('key rotate ' .. key, 0)
  p:says('key retire ' .. key, 0)
  start()
  p:background('work kv.mail' .. as_client .. ' -- true', 'work')
  for _, name in ipairs { 'live', 'watch', 'work' } do shows(name, 'certificate[^\n]*; trying again') end

  p:stop(1, 'KILL')
  p:write('key', old_key)
  start()
  p:says('call kv.set a after' .. as_admin, 0)
  for _, name in ipairs { 'live', 'watch' } do
    shows(name, 'reconnected\n.*after')
    assert.equal(1, select(2, p:read(name .. '.said'):gsub('certificate[^\n]*', '')))
  end
end)

it('doctor shows an admin the tokens that expire within 30 days, as notices about the cluster', function()
  local function metrics() return (p:says('query tidelock.metrics --timeout 60000' .. as_admin, 0)) end
  local as_reader = add_token('soon', '--role read --days 29')
  add_token('later', '--role read --days 31')
  add_token('never', '--role read')
  local status, said = p:run('doctor --timeout 60000' .. as_admin)
  assert.matches('the token soon expires at %d+%-%d+%-%d+ ', said)
  assert.equal(1, select(2, said:gsub('the token', '')))
  assert.equal(said:find 'node 1: ' and 1 or 0, status) -- a busy machine has findings of its own, such as a slow disk
  assert.matches('"code":"token_expiry"', (select(2, p:run('doctor --json --timeout 60000' .. as_admin))))
  assert.not_matches('the token', (select(2, p:run('doctor --timeout 60000' .. as_reader))))
  assert.not_matches('DENIED[^ ]* [1-9]', metrics())
  local check = 'doctor --check-tokens --timeout 60000'
  assert.matches('the token soon expires', (select(2, p:run(check .. add_token('anna', '--role admin')))))
  assert.matches('the tokens were not checked: this needs the role admin', (select(2, p:run(check .. as_reader))))
  assert.matches('DENIED[^ ]* 1', metrics())
end)

it('a reload that retires a key closes the connections of that key', function()
  p:background(('query --live kv.get a --cluster-key %s'):format(p:write('leaked', p:read 'key')), 'live')
  p:says('call kv.set a before' .. as_admin, 0)
  shows('live', 'before')
  p:says('key rotate ' .. key, 0)
  p:says('key retire ' .. key, 0)
  P.sh(('kill -HUP %d'):format(p.pids[1].pid))
  shows('live', 'certificate[^\n]*; trying again')
end)

it('a token decides the rights of a client that has the key too', function()
  local token = add_token('reader', '--role read'):match ' %-%-token%-file .*'
  p:says('query kv.get a' .. as_admin .. token, 0)
  p:says('call kv.set a 1' .. as_admin .. token, 7)
end)

it('doctor compares a key that comes through a pipe', function()
  p:says('key rotate ' .. p:write('newer', p:read 'key'), 0)
  local _, said = P.sh(('cat %s | %s doctor --to 127.0.0.1:%d --cluster-key /dev/stdin 2>&1'):format(p:path 'newer', P.BIN, p.ports[1]))
  assert.matches('it has other keys', said)
end)
