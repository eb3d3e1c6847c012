-- `why`, `log`, `at`, a shadow and an incident keep the names and claims of end users. OpenAPI has the rules.
local P, users = require 'spec.support.processes', require 'spec.support.users'

local SHOP = [=[
local shop = { name = 'shop', version = 1, state = { rows = 'map' }, commands = {} }
shop.commands.put = { allow = { role = 'staff' }, args = 'key [tags[]] [n:int]', run = function(ctx, key)
  ctx.db.rows:put(key, ctx.user .. ' ' .. ctx.claims.email)
  return ctx.claims.email
end }
shop.commands.hidden = { internal = true, run = function() end }
return shop]=]

local BOB, CLAIMS = users.ISSUER .. '|bob', '{"email":"bob@example.com","role":"staff"}'

describe('the calls of an end user', function()
  local p, credential, as_bob, index, in_session

  local function changed()
    return p:write('changed.lua', (SHOP:gsub('version = 1', 'version = 2'):gsub('return ctx.claims.email', '%0:upper()')))
  end

  setup(function()
    p = P.new(1)
    p:start(1, 'n', ('--cluster %s --machine %s'):format(p.line, p:write('shop.lua', SHOP)))
    p:ready()
    credential = users.trust(p):mint('bob', { role = 'staff', email = 'bob@example.com' })
    as_bob = ' --token-file ' .. p:write('bob', credential)
    P.sh('chmod 600 ' .. p:path 'bob')
    index = tonumber(p:says('call shop.put a --json' .. as_bob, 0):match '"index":(%d+)')
    local session = p:says('call tidelock.session_open 600000' .. as_bob, 0):match '%S+'
    in_session = p:says(('call shop.put b --json --session %s --seq 1%s'):format(session, as_bob), 0):match '"index":(%d+)'
    p:says('call --batch ' .. p:write('batch.json', '[["shop.put", ["c"]]]') .. as_bob, 0)
  end)

  teardown(function() p:close() end)

  it('show the user and the claims in why, log and at, and never the credential', function()
    p:says('why shop.rows a', 0, ('by %s\n  claims  %s\n'):format(BOB, CLAIMS))
    p:says('why shop.rows c --json', 0, ('"user":"%s","claims":%s'):format(BOB, CLAIMS))
    local by = (' by %s %s\n'):format(BOB, CLAIMS)
    local log = p:says('log cat ' .. p:path 'n', 0, 'shop.put ["a"]' .. by, 'shop.put ["b"]' .. by, '["c"]]]' .. by)
    assert.falsy(log:find(credential:match '[^.]*$', 1, true))
    p:says(('at %d < %s'):format(index - 1, p:write('lines', 'break shop.lua:3\nc\nprint ctx.claims\nprint ctx.user\n')), 0, CLAIMS, BOB)
  end)

  it('run with their claims in a replay', function()
    p:says(('log replay %s --with shop=%s'):format(p:path 'n', changed()), 1, 'bob@example.com', 'BOB@EXAMPLE.COM')
  end)

  it('repeat in an incident, also in a session that began before it', function()
    for name, flags in pairs { whole = '', late = ' --from ' .. in_session } do
      p:says('incident ' .. p:path(name .. '.lua') .. flags, 0)
      local _, said = P.sh(('%s sim %s 2>&1'):format(P.BIN, p:path(name .. '.lua')))
      assert.truthy(said:find '\nsame +rows +3 in 1 map' and not said:find 'DIFFERS', said)
    end
  end)

  it('run with their claims in a shadow', function()
    p:background(('deploy shop=%s --shadow 5m --eager'):format(changed()), 'shadow')
    p:wait('the shadow', function() return p:read('shadow.said'):find 'runs beside' end)
    p:says('call shop.put 7 --n 1' .. as_bob, 0) -- an end user learns the types without reading the code
    p:says('deploy shop=' .. changed(), 0) -- ends the shadow
    p:wait('the end of the shadow', function() return P.sh('test -s ' .. p:path 'shadow.status') == 0 end)
    assert.truthy(p:read('shadow.said'):find('BOB@EXAMPLE.COM', 1, true), p:read 'shadow.said')
  end)

  it('are described in OpenAPI, without internal functions', function()
    local _, document = P.sh(('curl -s http://127.0.0.1:%d/v1/openapi.json'):format(p.ports[1]))
    assert.truthy(document:find('"x-tidelock-allow":{"role":"staff"}', 1, true), document)
    assert.falsy(document:find('shop/hidden', 1, true))
  end)
end)
