-- What a node without a key refuses: the visitors of a proxy, and the logins of `tidelock dev`.
-- Needs: node
local processes, users = require 'spec.support.processes', require 'spec.support.users'

local SERVICE = "return { name = 's', version = 1, "
  .. "queries = { me = { allow = 'users', run = function(ctx) return ctx.user or 'nobody' end } } }"

local function ask(p, id, header)
  return select(2, p.sh(("curl -s -H '%s' http://127.0.0.1:%d/v1/s/me"):format(header, p.ports[id])))
end

local function found(p, words)
  p:start(1, 'n1', ('--machine %s --cluster 1=127.0.0.1:%d %s'):format(p:write('s.lua', SERVICE), p.ports[1], words))
end

describe('a node without a key', function()
  local FORWARDED = 'X-Forwarded-For: 192.0.2.1'

  it('gives a forwarded request only the rights of its credential or of anonymous, on a leader and on a follower', function()
    local p = processes.new(2)
    finally(function() p:close() end)
    local service = p:write('s.lua', (SERVICE:gsub('users', 'guests')))
    for id = 1, 2 do p:start(id, 'n' .. id, ('--machine %s --cluster %s'):format(service, p.line)) end
    p:ready()
    local guest, name = users.guest(p)
    local admin = p:says('token add root --role admin', 0):match 'tidelock_%x+'
    p:says('status --wait --timeout 60000', 0)
    for id = 1, 2 do
      assert.matches('nobody', ask(p, id, 'Accept: */*'))
      for _, header in ipairs { FORWARDED, 'Forwarded: for=192.0.2.1', 'X-Real-IP: 192.0.2.1' } do
        assert.matches('DENIED.*through a proxy.*token add anonymous', ask(p, id, header))
      end
      assert.matches(name, ask(p, id, FORWARDED .. "' -H 'Authorization: Bearer " .. guest), 1, true)
      assert.matches('root', ask(p, id, FORWARDED .. "' -H 'Authorization: Bearer " .. admin))
      assert.matches('"token"', (select(2, p.sh(("curl -s --json [] -H '%s' 127.0.0.1:%d/v1/guest"):format(FORWARDED, p.ports[id])))))
    end
    p:says('token add anonymous --role s=read', 0)
    for id = 1, 2 do p:wait('the role of anonymous', function() return ask(p, id, FORWARDED):find 'nobody' end) end
  end)

  it("refuses a forwarded WebSocket's requests, unless it runs with --insecure", function()
    local p = processes.new(1)
    finally(function() p:close() end)
    local script = p:write('socket.mjs', ([[
      const socket = new WebSocket('ws://127.0.0.1:%d/v1/socket', { headers: { 'X-Forwarded-For': '192.0.2.1' } })
      socket.onopen = () => socket.send('[0,1,"s.me",[] ]')
      socket.onmessage = ({ data }) => { console.log(data); process.exit() }]]):format(p.ports[1]))
    for _, case in ipairs { { '--trust-local', 'through a proxy' }, { '--insecure', 'nobody' } } do
      found(p, case[1])
      p:ready()
      assert.matches(case[2], (select(2, p.sh('node ' .. script .. ' 2>&1'))))
      p:stop(1)
    end
  end)
end)

describe('an anonymous call that fails', function()
  for _, case in ipairs { { 'kv=write', 'NOT_FOUND', 0 }, { 'kv=read', 'DENIED', 1 }, { 'other=work', 'DENIED', 1 } } do
    local role, code, denials = unpack(case)
    it(('causes no further denial with the role %s'):format(role), function()
      local p = processes.new(1)
      finally(function() p:close() end)
      p:start(1, 'n1', '--machine examples/kv.lua --cluster ' .. p.line)
      p:ready()
      local as_admin = ' --token-file ' .. p:write('admin', p:says('token add root --role admin', 0):match '%S+')
      p:says('token add anonymous --role ' .. role .. as_admin, 0)
      local function count() return tonumber(p:says('query tidelock.metrics' .. as_admin, 0):match '{code="DENIED"} (%d+)') end
      local before = count()
      assert.matches(code, (select(2, p:run 'call kv.cas absent 1 2')))
      assert.equal(before + denials, count())
    end)
  end
end)

describe('the logins of dev', function()
  it("are refused by a node that dev did not start, unlike those of an operator's issuer named dev", function()
    local p = processes.new(1)
    finally(function() p:close() end)
    found(p, '--dev-logins')
    p:ready()
    local script = "local list = { { name = 'ann' } }; "
      .. "require 'cli.users'.add_for_dev('127.0.0.1:%d', list, ('s'):rep(32)); print(list[1].credential)"
    local ann = 'Authorization: Bearer ' .. p:says('run ' .. p:write('add.lua', script:format(p.ports[1])), 0):match 'eyJ%S+'
    assert.matches('dev|ann', ask(p, 1, ann))
    assert.not_matches('not in effect', p:says('users list', 0))
    p:stop(1)
    p:start(1, 'n1', '')
    p:ready()
    assert.matches('DENIED.*tidelock dev', ask(p, 1, ann))
    assert.matches('dev  audience dev[^\n]*not in effect', p:says('users list', 0))
    assert.matches('dev_issuer', p:says('status --json', 0))
    local issuer = users.trust(p)
    p:says(('users trust --issuer dev --audience %s --keys %s'):format(users.AUDIENCE, p:path 'jwks.json'), 0)
    assert.matches('dev|bob', ask(p, 1, 'Authorization: Bearer ' .. issuer:mint('bob', { iss = 'dev' })))
    assert.not_matches('not in effect', p:says('users list', 0))
  end)
end)

describe('X-Forwarded-For with several addresses', function()
  -- An address gets about 100 new guests at once. Returns whether two visitors, who ask for 80 each, count as one.
  local function are_one(p, first, lines)
    local curl, codes = "curl -s --json '[]' %s -o /dev/null -w '%%{http_code} ' 'http://127.0.0.1:%d/v1/guest#[1-80]'", ''
    for visitor = first, first + 1 do
      local headers = lines:format(visitor):gsub('[^\n]+', "-H 'X-Forwarded-For: %0'"):gsub('\n', ' ')
      codes = codes .. select(2, p.sh(curl:format(headers, p.ports[1])))
    end
    assert.matches('200', codes)
    return codes ~= ('200 '):rep(160)
  end

  local function start(p, words)
    p:start(1, 'n1', ('--machine %s --cluster %s %s'):format(p:write('s.lua', (SERVICE:gsub('users', 'guests'))), p.line, words))
    p:ready()
    users.guest(p)
  end

  it('skips up to 16 named proxies from the right', function()
    local p = processes.new(1)
    finally(function() p:close() end)
    start(p, '--trusted-proxy 127.0.0.1 --trusted-proxy 10.0.0.0/8 --trusted-proxy fd00::/8')
    assert.is_false(are_one(p, 1, '198.51.100.1, 192.0.2.%d:4711 , [fd00::1]:80\nfd00::2,10.0.0.9:80'))
    assert.is_false(are_one(p, 3, '10.1.0.%d, 10.0.0.9'))
    assert.is_false(are_one(p, 5, '192.0.2.%d' .. (', 10.0.0.9'):rep(16)))
    assert.is_true(are_one(p, 7, '192.0.2.%d' .. (', 10.0.0.9'):rep(17)))
    assert.is_true(are_one(p, 9, '192.0.2.%d, 198.51.100.2, 10.0.0.9'))
    assert.is_true(are_one(p, 11, '192.0.2.%d, unknown, 10.0.0.8'))
  end)

  it('does not skip addresses that are trusted only by default', function()
    local p = processes.new(1)
    finally(function() p:close() end)
    start(p, '')
    assert.is_true(are_one(p, 1, '192.0.2.%d, 10.0.0.9'))
  end)

  it('skips empty elements, and counts the IPv4 address within one of NAT64', function()
    local p = processes.new(1)
    finally(function() p:close() end)
    start(p, '')
    assert.is_false(are_one(p, 1, '192.0.2.%d, ,'))
    assert.is_false(are_one(p, 3, '64:ff9b::192.0.2.%d'))
    assert.is_true(are_one(p, 5, '64:ff9b:0:0:1::%d'))
  end)

  it('is asked for if a proxy sends only another header', function()
    local p = processes.new(1)
    finally(function() p:close() end)
    start(p, '')
    local function is_reported(headers)
      p.sh(("curl -s --json '[]' %s http://127.0.0.1:%d/v1/guest"):format(headers, p.ports[1]))
      return select(2, p:run 'doctor'):find('a proxy sends only Forwarded or X-Real-IP', 1, true) ~= nil
    end
    assert.is_false(is_reported "-H 'X-Real-IP: 192.0.2.1' -H 'X-Forwarded-For: 192.0.2.1'")
    assert.is_true(is_reported "-H 'Forwarded: for=192.0.2.1'")
  end)
end)
