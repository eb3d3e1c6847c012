-- The credentials of end users at real nodes. PyJWT makes them, so the node and this spec share no code for JSON Web Tokens.
-- Needs: python node
local P = require 'spec.support.processes'
local recorded = require 'spec.support.recorded'
local sh = require 'spec.support.sh'
local users = require 'spec.support.users'

local SERVICE = [[
local app = { name = 'app', version = 1, state = { rows = 'map' }, commands = {}, queries = {} }
local function who(ctx) return { user = ctx.user, claims = ctx.claims } end
app.commands.enter = { allow = 'guests', run = who }
app.commands.staff = { allow = { role = 'staff' }, run = who }
app.queries.who = { allow = 'guests', run = who }
app.commands.mark = { run = function(ctx) ctx.db.rows:put('state', 'marked') end }
app.queries.state = { allow = 'users', run = function(ctx) return ctx.db.rows:get('state') or 'none' end }
return app
]]

-- A file of login_credentials.py, and a part of the reason for its refusal.
local REFUSED = {
  expired = 'has expired', endless = 'no expiry', early = 'not valid yet', audience = 'another audience', no_audience = 'another audience',
  issuer = 'is not trusted', guest = 'no trusted key', no_subject = 'needs a subject', long_subject = 'needs a subject',
  newline = 'needs a subject', large_claims = 'exceed 1 KiB', crit = 'crit', unsigned = 'no trusted key',
  other_key = 'signature', rs256_for_ec = 'no trusted key', ps256 = 'no trusted key', hs256 = 'no trusted key', altered = 'signature',
  zeros = 'signature', padded = 'no JSON Web Token',
}
local TRUST = 'users trust --issuer https://pyjwt.example --audience shop --claims email --role-claim realm.roles --keys '

describe('a credential', function()
  local p, key, ca, issuer, guest

  local function settle() p:says('status --wait --timeout 60000' .. key, 0) end
  local function change(words)
    p:says(words .. key, 0)
    settle()
  end
  local function start(name)
    local words = ('--machine %s --cluster %s --key %s'):format(p:path 'app.lua', p.line, p:path 'key')
    for id = 1, 2 do p:start(id, name .. id, words) end
    settle()
  end
  local function as(file, path, id)
    return ("--cacert %s -H 'Authorization: Bearer %s' 'https://127.0.0.1:%d/v1/app/%s'"):format(p:path 'crt', p:read(file),
      p.ports[id or 1], path)
  end
  local function enter(file, id) return (select(2, sh("curl -sSi -m 60 -w ' %{http_code}' --json [] " .. as(file, 'enter', id)))) end
  local function has(text, part) assert(text:find(part, 1, true), ('wanted: %s\ngot: %s'):format(part, text)) end

  setup(function()
    p = P.new(2)
    p.times = '--heartbeat 20 --election 5000' -- the first leader stays, also on a busy machine
    p:says('key new ' .. p:path 'key', 0)
    key, ca = ' --cluster-key ' .. p:path 'key', ' --tls-ca ' .. p:path 'crt'
    p:write('crt', (select(2, p:run('key cert ' .. p:path 'key'))))
    p:write('app.lua', SERVICE)
    assert.same({ 0, '' }, { sh('/usr/bin/python3 spec/live/login_credentials.py ' .. p.dir .. ' 2>&1') })
    start 'n'
    change(TRUST .. p:path 'all.json')
    issuer = users.trust(p, key)
    local token
    token, guest = users.guest(p, ca)
    p:write('first_guest', token)
    settle()
  end)
  teardown(function() p:close() end)

  it('gives every node the user and only the chosen claims', function()
    for id = 1, 2 do
      has(enter('es256', id), '{"claims":{"email":"ann@example.com","role":["staff"]},"user":"https://pyjwt.example|ann"}')
      has(enter('rs256', id), '{"claims":{},"user":"https://pyjwt.example|ann"}')
      has(enter('first_guest', id), guest)
    end
    p:says('call app.enter --token-file ' .. p:write('namesake', issuer:mint 'ann') .. ca, 0, 'https://login.example|ann')
    local redis = ('redis-cli --tls --cacert %s -p %d --no-auth-warning -a %%s app.who 2>&1'):format(p:path 'crt', p.ports[2])
    has(select(2, sh(redis:format(p:read 'es256'))), 'https://pyjwt.example|ann')
    has(select(2, sh(redis:format(p:read 'expired'))), 'WRONGPASS this credential has expired')
    local function is_stored(text) return sh(("grep -rqaF -e '%s' %s"):format(text, p:path 'n1')) == 0 end
    assert.same({ true, false, false }, { is_stored 'ann@example.com', is_stored 'unchosen', is_stored(p:read 'es256':sub(-40)) })
  end)

  it('is refused for each fault, and neither a refusal nor a new guest writes an entry', function()
    local before = p:sealed(p:path 'key')
    for file, why in pairs(REFUSED) do
      local said = enter(file)
      for _, part in ipairs { '"DENIED"', why, '"definite":true', ' 401' } do has(file .. ': ' .. said, part) end
    end
    assert.are_not.equal(guest, (select(2, users.guest(p, ca))))
    assert.equal(before + 1, tonumber(enter 'es256':match 'Index: (%d+)'))
  end)

  it('is refused beyond 16 KiB', function() -- HTTP takes no such header
    has(select(2, sh(('TIDELOCK_TOKEN=%s %s call app.enter --to 127.0.0.1:%d%s 2>&1'):format(p:read 'large', p.BIN, p.ports[1], ca))),
      'at most 16 KiB')
  end)

  it('ends its stream when its key is retired, and not when another key is', function()
    p:stream(as('old', 'who?live'), { { '|ann', function() change(TRUST .. p:path 'new.json') end }, { 'DENIED' } })
    has(enter 'old', 'no trusted key')
    p:stream(as('es256', 'state?live'), {
      { 'none', function()
        change(TRUST .. p:path 'all.json')
        p:says('call app.mark' .. key, 0)
      end },
      { 'marked', function() change 'users distrust https://pyjwt.example' end }, { 'DENIED' } })
    has(enter 'es256', 'is not trusted')
    change(TRUST .. p:path 'new.json')
  end)

  it('ends its stream when it expires', function()
    for seconds = 2, 20, 6 do -- on a busy machine a credential may expire before its stream begins
      p:write('brief', issuer:mint('ann', { exp = os.time() + seconds }))
      local status, said = sh('curl -sS -N -m 60 ' .. as('brief', 'who?live'))
      has(said, 'DENIED')
      if status == 0 and said:find '|ann' then return end
    end
    error 'no stream began'
  end)

  it('does not give way to the cluster key of its connection when it expires #long', function()
    local script = p:write('expiry.lua', [[
      local c, sys = assert(require 'tidelock.client'.new(nil, { token = arg[1] })), require 'tidelock.sys'
      repeat
        local who, err = c:query 'app.who'
        assert(not who or who.user, 'the query ran without a user')
      until err and err.code == 'DENIED' or sys.wall() > tonumber(arg[2]) + 60]])
    local expiry = os.time() + 2
    assert.same({ 0, '' }, { sh(('TIDELOCK_CLUSTER_KEY=%s TIDELOCK_TO=127.0.0.1:%d %s run %s %s %d 2>&1'):format(p:path 'key', p.ports[1],
      p.BIN, script, issuer:mint('ann', { exp = expiry }), expiry)) })
  end)

  it('comes from no issuer whose names could collide', function()
    local words = 'users trust --audience shop --keys ' .. p:path 'new.json' .. key
    has(select(2, p:run(words .. ' --issuer guest')), 'the issuer guest is the cluster itself')
    has(select(2, p:run(words .. " --issuer 'a|b'")), 'an issuer has no |')
    p:says(TRUST .. p:path 'app.lua' .. key, 2, 'no JSON Web Key Set')
    p:says('users list' .. key, 0, 'https://pyjwt.example  audience shop  claims email,role=realm.roles  keys rsa (RS256), ec (ES256)')
  end)

  it('stays valid in a restored cluster, until its issuer is distrusted', function()
    p:says('backup ' .. p:path 'backup' .. key, 0)
    for id = 1, 2 do
      p:stop(id, 'KILL')
      p:says(('restore %s --data %s --keep-tokens'):format(p:path 'backup', p:path('restored' .. id)), 0)
    end
    start 'restored'
    has(enter 'es256', 'https://pyjwt.example|ann')
    has(enter 'first_guest', guest)
    change 'users distrust guest'
    local token, user = users.guest(p, ca)
    settle()
    p:write('next_guest', token)
    has(enter 'next_guest', user)
    has(enter 'first_guest', 'DENIED')
  end)
end)

describe("a provider's token", function()
  it('works with the options of the manual, and the audit trail has only changes', function()
    local p = P.new(1)
    finally(function() p:close() end)
    p:start(1, 'n1', ('--machine %s --cluster %s'):format(p:write('app.lua', SERVICE), p.line))
    p:ready()
    assert.same({ 0, '' }, { sh(('node spec/live/providers.mjs %s %s 127.0.0.1:%d 2>&1'):format(p.BIN, p.dir, p.ports[1])) })
    p:says('users list', 0, 'audience CLIENT_ID in client_id  require token_use=access  claims role=cognito:groups')
    local function trust(words)
      p:says(('users trust --issuer https://google.example --keys %s --audience WEB_ID %s'):format(p:path 'jwks.json', words), 0)
      return p:says('audit', 0)
    end
    assert.equal(p:says('audit', 0), trust '--audience MOBILE_ID --require hd=shop.example')
    p:write('jwks.json', (p:read 'jwks.json':gsub('"kid":"k"', '"kid":"next"')))
    assert.equal('; audience WEB_ID; claims role=groups; require none; keys added next; keys removed k',
      trust '--role-claim groups --unset require':match '.*google.example([^\n]*)')
    p:says('users trust --issuer x --audience a --require hd --keys ' .. p:path 'jwks.json', 2, 'write NAME=VALUE')
  end)
end)

describe("an issuer's settings", function()
  local p, issuer
  local MANY = { 'staff', 'banned' }
  for i = 3, 40 do MANY[i] = ('%036d'):format(i) end

  local function start(words)
    p = P.new(1)
    p:start(1, 'n1', ('--machine %s --cluster %s %s'):format(p:write('app.lua', SERVICE), p.line, words))
    p:ready()
    issuer = users.trust(p)
  end
  after_each(function() p:close() end)

  local function trust(words, code, ...)
    p:says(('users trust --issuer %s --keys %s %s'):format(users.ISSUER, p:path 'jwks.json', words), code or 0, ...)
    return (p:says('users list', 0):match '  (audience.*)  keys')
  end
  local function enter(role)
    return (select(2, p:run('call app.enter --json --token-file ' .. p:write('ann', issuer:mint('ann', { role = role })))))
  end

  it('stay until an option changes or unsets them', function()
    start ''
    local all = 'audience a b in azp  refuse x=1  require hd=h  roles r,s t  claims email,role=groups'
    assert.equal(all, trust "--audience a --audience b --audience-claim azp --require hd=h --refuse x=1 --role-claim groups --roles 'r, s t'")
    assert.equal(all, trust '')
    assert.equal(all, trust('--unset keys', 2, 'name one of'))
    assert.equal(all, trust('--unset role-claim', 2, '--unset roles'))
    assert.equal(all, trust("--roles ''", 2, 'empty name'))
    assert.equal('audience a b in azp  refuse x=2  require hd=h  require ok=true  roles r,s t  claims name,role=groups',
      trust '--require ok=true --refuse x=2 --claims name')
    assert.equal('audience a b  require z=1  claims -',
      trust '--unset audience-claim --unset require --require z=1 --unset refuse --unset claims --unset role-claim --unset roles')
    p:says('users trust --issuer other --keys ' .. p:path 'jwks.json', 2, 'needs --audience')
  end)

  it('choose the roles of every user, and claims that are too large are refused', function()
    start ''
    assert.matches('DENIED.*%-%-roles', enter(MANY))
    trust '--roles banned,staff'
    assert.matches('"role":["staff","banned"]', enter(MANY), 1, true)
    assert.matches('"role":[]', enter { 'other' }, 1, true)
    assert.matches('"role":"banned"', enter 'banned', 1, true)
    assert.matches('"claims":{}', enter 'other', 1, true)
  end)

  it('keep their roles from a request that does not know them, as that of 0.11.0', function()
    start ''
    trust '--roles staff'
    local key = ('x'):rep(32)
    p:says(([=[call tidelock.users %s a {} '[["k", "ES256", "%s", "%s"]]']=]):format(users.ISSUER, key, key), 6, 'upgrade the tidelock command')
    p:says('users list', 0, 'roles staff')
  end)

  it('have no roles under runtime 9, and large claims are shortened until a service has newer rules', function()
    start '--runtime 9'
    trust('--roles banned', 2, 'needs runtime 10')
    assert.matches('"role":["staff"]', enter(MANY), 1, true)
    p:stop(1)
    p:start(1, 'n1')
    p:wait('the switch', function() return (tonumber((select(2, p:run 'limits runtime'))) or 0) > 9 end)
    assert.matches('"role":["staff"]', enter(MANY), 1, true)
    p:says('deploy other=examples/kv.lua', 0)
    assert.matches('DENIED.*%-%-roles', enter(MANY))
  end)
end)

describe("a provider's key set", function()
  local p

  setup(function()
    p = P.new(1)
    p:start(1, 'n1', ('--machine %s --cluster %s'):format(p:write('app.lua', SERVICE), p.line))
    p:ready()
  end)
  teardown(function() p:close() end)

  local function rsa(kid, bytes, more)
    return ('{"kty":"RSA","kid":%s,"e":"AQAB","n":"%s"%s}'):format(kid, ('____'):rep(bytes / 3), more or '')
  end
  local GOOD = rsa('"good"', 258)
  local function trust(keys, start)
    local text = ('%s{"keys":[%s]}'):format(start or '', table.concat(keys, ','))
    return 'users trust --issuer https://login.example --audience shop --keys ' .. p:write('keys.json', text)
  end

  it('loses each key that a node would refuse, with a note that names it', function()
    for key, name in pairs {
      [rsa('"short"', 129)] = 'key 1 (kid "short")',
      [rsa('"long"', 1026)] = 'key 1 (kid "long")',
      [rsa('"good"', 129)] = 'key 1 (kid "good")',
      [rsa('"a b"', 258)] = 'key 1 (kid "a b")',
      [rsa('7', 258)] = 'key 1 of',
      [rsa('{"a":[1]}', 258)] = 'key 1 of',
      ['{"kty":"RSA","kid":"bare"}'] = 'key 1 (kid "bare")',
      ['{"kty":"EC","crv":"P-256","kid":"half","x":"AQAB"}'] = 'key 1 (kid "half")',
      ['{"kty":"OKP","kid":"other"}'] = 'key 1 (kid "other")',
      ['7'] = 'key 1 of',
    } do
      p:says(trust { key, GOOD }, 0, name, 'is left out')
      p:says('users list', 0, 'keys good (RS256)\n')
    end
  end)

  it('is refused with a private key, with one kid twice, and without a usable key', function()
    p:says(trust { rsa('"secret"', 129, ',"d":"AQAB"'), GOOD }, 2, 'it has a private key')
    p:says(trust { GOOD, GOOD }, 2, 'the same kid')
    p:says(trust { rsa('"short"', 129) } .. ' --json', 2, '2048 to 4096 bits', '"code":"BAD_ARGS"')
  end)

  it('may begin with a byte order mark', function() p:says(trust({ GOOD }, '\239\187\191'), 0) end)
end)

describe('an issuer that 0.3.0 has stored', function()
  it('outlasts the upgrade, and takes a second audience only after it', function()
    local p = P.new(3)
    finally(function() p:close() end)
    if not recorded.open(p, '0.3.0/issuer') then return pending(recorded.NO_NAMESPACE) end
    local enter = 'call app.enter --timeout 60000 --token-file ' .. p:path 'ann'
    local both = ('users trust --issuer %s --audience shop --audience app --timeout 60000 --keys %s'):format(users.ISSUER, p:path 'jwks.json')
    for id = 1, 3 do p:start(id, 'n' .. id) end
    p:ready()
    p:says(enter, 0, '|ann')
    p:wait('runtime 4', function() return p:run(both) == 0 end)
    p:says(enter, 0, '|ann')
  end)
end)

describe('dev --users', function()
  it('prints credentials that work', function()
    local p = P.new(0)
    finally(function() p:close() end)
    p:background(('dev %s --nodes 1 --users ann,bob:staff'):format(p:write('app.lua', SERVICE)), 'dev', 'TMPDIR=' .. p.dir .. ' ')
    p:wait('the credentials', function() return p:read 'dev.said':find '# dev|bob' end)
    local said = p:read 'dev.said'
    p:says(('call app.enter --to %s --token-file %s'):format(said:match 'TIDELOCK_TO=(%S+)\n', p:write('bob', said:match '=(%S+) +# dev|bob')),
      0, '{"claims":{"role":"staff"},"user":"dev|bob"}')
    sh('kill -INT ' .. tonumber(p:read 'dev.group'))
    p:wait('the end of dev', function() return io.open(p:path 'dev.status') end)
  end)
end)
