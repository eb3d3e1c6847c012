-- Webhooks at real nodes with a key: the manual's example with a mock provider, and how a POST becomes arguments.
-- Needs: python nginx
local closed_port = require 'spec.support.closed_port'
local P = require 'spec.support.processes'
local proxy = require 'spec.support.proxy'

local SECRET = 'whsec_of_the_mock'
local ECHO = [[
local hash = require 'tidelock.hash'
local function echo(ctx, body, id, kind) return table.concat({ ctx.user, hash.sha256(body), id, kind or 'nil' }, ' ') end
return { name = 'echo', version = 1, commands = {
  open = { allow = 'guests', webhook = { 'Idempotency-Key', 'content-type' }, args = 'body id [kind]', run = echo },
  closed = { webhook = { 'Idempotency-Key' }, args = 'body id', run = echo },
  plain = { args = 'body id', run = echo } } }]]
local INBOX = [[
return { name = 'inbox', version = 1, vars = { total = 0 }, state = { seen = 'map' },
  queries = { total = function(ctx) return { ctx.state.total, ctx.db.seen:len(ctx.all) } end },
  commands = { take = { allow = 'guests', webhook = { 'Id', 'Signature' }, args = 'body id signature', run = function(ctx, body, id, signature)
    if signature ~= require('tidelock.hash').hmac_sha256('secret', id .. body) then return ctx.fail('UNSIGNED', 'wrong signature') end
    if id == 'bug' then error 'a bug' end
    while id == 'loop' do end
    ctx.state.seen[id], ctx.state.total = true, ctx.state.total + 1
  end } } }]]
-- Arguments: port, certificate, sender's address, secret, size of a body, ids. Sends all deliveries, each on its own connection, before it
-- reads an answer. It repeats none, and closes no connection. Prints how many got each status.
local SENDER = [[
import collections, hmac, http.client, ssl, sys
port, certificate, address, secret, size, *ids = sys.argv[1:]
context = ssl.create_default_context(cafile=certificate)
connections = [http.client.HTTPSConnection('127.0.0.1', int(port), timeout=60, context=context) for _ in ids]
for connection in connections:
    connection.connect()
body = 'x' * int(size)
for name, connection in zip(ids, connections):
    signature = hmac.new(secret.encode(), (name + body).encode(), 'sha256').hexdigest()
    connection.request('POST', '/v1/webhooks/inbox/take', body, {'Id': name, 'Signature': signature, 'X-Forwarded-For': address})
print(dict(collections.Counter(connection.getresponse().status for connection in connections)), end='')]]

describe('a webhook', function()
  local p, key, token

  local function curl(body, words)
    local _, said = P.sh(("curl -sS -m 60 --noproxy '*' -w '%%{http_code}' --data-binary @%s %s 2>&1"):format(p:write('body', body), words))
    return tonumber(said:sub(-3)), said:sub(1, -5)
  end

  local function post(path, body, words, id)
    return curl(body, ('--cacert %s %s https://127.0.0.1:%d/v1/%s'):format(p:path 'cluster.crt', words or '', p.ports[id or 1], path))
  end

  local function sha256(bytes, words)
    return select(2, P.sh(('openssl dgst -sha256 -r %s %s'):format(words or '', p:write('signed', bytes)))):match '^%x+'
  end

  local function send_together(id, address, secret, size, ids)
    return (select(2, P.sh(('/usr/bin/python3 %s %d %s %s %s %d %s 2>&1'):format(
      p:write('sender.py', SENDER), p.ports[id], p:path 'cluster.crt', address, secret, size, ids))))
  end

  setup(function()
    p = P.new(3)
    key = ' --timeout 60000 --cluster-key ' .. p:path 'key'
    p:says('key new ' .. p:path 'key', 0)
    p:write('cluster.crt', p:says('key cert ' .. p:path 'key', 0))
    p:write('payments.lua', assert(io.open 'lua/help/http.md'):read '*a':match '```lua\n(%-%- payments%.lua.-\n)```')
    p:write('echo.lua', ECHO)
    for id = 1, 3 do
      p:start(id, 'n' .. id, ('--machine %s --machine %s --cluster %s --key %s --http-host db.example --http-origin %s'):format(
        p:path 'payments.lua', p:path 'echo.lua', p.line, p:path 'key', 'https://shop.example'))
    end
    p:says('status --wait' .. key, 0)
    token = p:says('token add ops --role write' .. key, 0):match '%S+'
    p:says('deploy --yes ' .. p:write('inbox.lua', INBOX) .. key, 0)
    p:says('call payments.set_secret ' .. SECRET .. key, 0)
    p:says('status --wait' .. key, 0)
  end)
  teardown(function() p:close() end)

  it('gets the body byte for byte, and its headers in any case', function()
    for _, body in ipairs { '', '{ "body": "x",\r\n\r\n"id":1.0 }\n', '\0\255\r\nIdempotency-Key: other\r\n', ('\200'):rep(100000) } do
      for _, words in ipairs { '', body ~= '' and "-H 'Transfer-Encoding: chunked' -H 'Expect: 100-continue'" or nil } do
        assert.same({ 200, ('"guest|webhook %s 007 text/xml"'):format(sha256(body)) },
          { post('webhooks/echo/open', body, "-H 'IDEMPOTENCY-key:  007 ' -H 'Content-Type: text/xml' " .. words) })
      end
    end
    assert.equal(413, (post('webhooks/echo/open', ('x'):rep(2 * 1024 * 1024 + 1), "-H 'Idempotency-Key: 1'")))
  end)

  it('omits the argument of a missing header, and refuses a repeated one', function()
    assert.matches(' 1 nil"$', select(2, post('webhooks/echo/open', 'x', "-H 'Idempotency-Key: 1' -H 'Content-Type:'")))
    assert.matches('BAD_ARGS', select(2, post('webhooks/echo/open', 'x')))
    assert.matches('idempotency%-key is given twice',
      select(2, post('webhooks/echo/open', 'x', "-H 'Idempotency-Key: 1' -H 'idempotency-key: 1'")))
  end)

  it('applies each of 100 signed deliveries that arrive together once, at any node', function()
    for id, size in ipairs { 1000, 1000, 40000 } do -- the large ones also exceed a guest's rate
      assert.equal('{200: 100}', send_together(id, '192.0.2.1', 'secret', size, ('$(seq %d %d)'):format(id * 100, id * 100 + 99)))
      p:says('query inbox.total --json' .. key, 0, ('[%d,%d]'):format(id * 100, id * 100))
    end
  end)

  it("is reported by doctor if it fails in the service, at whichever node, without changing doctor's exit code", function()
    assert.equal('{422: 1}', send_together(2, '192.0.2.4', 'forged', 10, 'a'))
    assert.not_matches('webhook', (select(2, p:run('doctor' .. key))))
    assert.equal('{500: 2}', send_together(2, '192.0.2.4', 'secret', 10, 'bug bug'))
    assert.equal('{500: 1}', send_together(3, '192.0.2.4', 'secret', 10, 'loop'))
    local status, said = p:run('doctor --json' .. key)
    assert.matches('inbox.take: 2 failed, the last with SCRIPT_ERROR', said)
    assert.matches('inbox.take: 1 failed, the last with BUDGET', said)
    local _, others = said:gsub('"code":"webhook_failed"', '')
    assert.equal(select(2, said:gsub('"what":', '')) > others and 1 or 0, status, said) -- a busy machine may have a slow disk
    for mount, sees in pairs { inbox = true, echo = false } do
      local reader = p:says(('token add %s --role %s=read --to 127.0.0.1:%d'):format(mount, mount, p.ports[2]) .. key, 0):match '%S+'
      p:says('status --wait' .. key, 0)
      local code, answer = post('status', '', '-X GET --oauth2-bearer ' .. reader, 2)
      assert.same({ 200, sees }, { code, answer:find('inbox.take', 1, true) ~= nil })
    end
  end)

  it('ends the wait of a sender who is in debt for a forged body, and serves other senders #long', function()
    finally(function() p:says('limits user_rate 2000000' .. key, 0) end)
    p:says('limits user_rate 10000 --to 127.0.0.1:' .. p.ports[1] .. key, 0)
    p:says('status --wait' .. key, 0)
    assert.equal('{422: 1}', send_together(1, '192.0.2.2', 'forged', 500000, 'a'))
    assert.equal('{503: 3}', send_together(1, '192.0.2.2', 'forged', 10, 'b c d'))
    assert.equal('{422: 1}', send_together(1, '192.0.2.3', 'forged', 10, 'e'))
    assert.matches('inbox.take: 3 failed, the last with BUSY', (select(2, p:run('doctor --json' .. key))))
  end)

  it('says what is wrong with its address, and logs a refused origin or host', function()
    assert.matches('a webhook takes no query string', select(2, post('webhooks/echo/open?a=1', 'x')))
    assert.matches('/v1/webhooks/MOUNT/NAME, without a final slash', select(2, post('webhooks/echo/open/', 'x')))
    assert.equal(403, (post('webhooks/echo/open', 'x', "-H 'Origin: https://page.example'", 2)))
    assert.equal(421, (post('webhooks/echo/open', 'x', "-H 'Host: other.example'", 2)))
    for _, line in ipairs { 'Origin https://page.example does not match Host 127.0.0.1:' .. p.ports[2], 'not known as other.example' } do
      p:wait(line, function() return p:read 'n2.log':find(line, 1, true) end)
    end
  end)

  it('opens nothing else, and nothing to other sites', function()
    local id = "-H 'Idempotency-Key: 1' "
    assert.equal(403, (post('webhooks/echo/closed', 'x', id)))
    assert.equal(403, (post('webhooks/echo/closed', 'x', id .. '-b tidelock_token=' .. token)))
    assert.matches('^"ops ', select(2, post('webhooks/echo/closed', 'x', id .. '--oauth2-bearer ' .. token)))
    for _, name in ipairs { 'echo/plain', 'echo/missing', 'tidelock/ping' } do assert.equal(404, (post('webhooks/' .. name, '[]', id))) end
    assert.equal(405, (post('webhooks/echo/open', '', id .. '-X GET')))
    assert.equal(403, (post('guest', '[]', "-H 'Content-Type: application/json'")))
    for origin, status in pairs { ['https://other.example'] = 403, null = 403, ['https://shop.example'] = 200 } do
      assert.equal(status, (post('webhooks/echo/open', 'x', ("%s -H 'Origin: %s'"):format(id, origin))))
    end
    -- The next request on the same connection is no guest's.
    local first = ("%s -H 'Content-Type: application/json' https://127.0.0.1:%d/v1/webhooks/echo/open"):format(id, p.ports[1])
    assert.matches('^"guest|webhook .*\n200.*needs a token', select(2, post('echo/open', '["x","1"]', first)))
  end)

  it('stays an ordinary command, and is described as both', function()
    p:says('call echo.open x 1 --token-file ' .. p:write('token', token) .. ' --tls-ca ' .. p:path 'cluster.crt', 0, sha256 'x' .. ' 1 nil')
    assert.matches(sha256 'x', select(2, post('echo/open', '["x","1"]', "-H 'Content-Type: application/json' --oauth2-bearer " .. token)))
    local _, document = post('openapi.json', '', '-X GET --oauth2-bearer ' .. token)
    assert.equal(0, (P.sh('/usr/bin/python3 -m json.tool ' .. p:write('openapi.json', document))))
    assert.truthy(document:match '"/v1/webhooks/echo/open":(%b{})':find(
      '[{"in":"header","name":"idempotency-key","required":true,"schema":{"type":"string"}},'
      .. '{"in":"header","name":"content-type","schema":{"type":"string"}}],"requestBody":{"content":{"*/*"', 1, true))
    assert.matches('"requestBody":{"required":true,"content":{"application/json"', document:match '"/v1/echo/open":(%b{})')
    assert.not_matches('/v1/webhooks/echo/plain', document)
    p:says('types --ts ' .. p:path 'payments.lua', 0, 'body: string', 'signature: string')
    p:says('check ' .. p:path 'payments.lua', 0, 'public: command payments.stripe for guests, and for anybody as a webhook')
  end)

  it('is refused at deploy if it chooses a credential, or does not fit its arguments', function()
    for fields, why in pairs {
      ["webhook = { 'AUTHORIZATION' }"] = 'may hold a credential', ["webhook = { 'Proxy-Authorization' }"] = 'may hold a credential',
      ["webhook = { 'cookie' }"] = 'may hold a credential', ["webhook = { 'Tidelock-Session' }"] = 'may hold a credential',
      ["webhook = 'A'"] = 'a list of header names', ["webhook = { 'A: b' }"] = 'a list of header names',
      ["webhook = { a = 'A' }"] = 'a list of header names', ['webhook = {}'] = 'then one argument for each header',
      ["webhook = { 'A' }, internal = true"] = 'remove webhook or internal',
    } do
      local file = p:write('bad.lua',
        ("return { name = 'bad', version = 1, commands = { a = { %s, args = 'body a', run = type } } }"):format(fields))
      local status, said = p:run('deploy ' .. file .. key)
      assert.truthy(status ~= 0 and said:find(why, 1, true), said)
    end
    local file = p:write('bad.lua', "return { name = 'bad', version = 1, queries = { a = { webhook = {}, args = 'body', run = type } } }")
    assert.matches("there is no field 'webhook'", select(2, p:run('deploy ' .. file .. key)))
  end)

  it("from the manual is verified and applied once behind a proxy, also across the leader's death #nginx", function()
    local port = closed_port()
    proxy.start(p, 'nginx', port, proxy.of_manual(p, 'nginx', port))
    local events = 0 -- one charge may come in several
    -- Like a provider, it repeats a delivery after an error of the server.
    local function deliver(charge, secret, time)
      events = events + 1
      local id = 'evt_' .. events
      local object = ('{"id": "%s", "amount": 250, "of": [820000000000000001, null]}'):format(charge)
      local body = ('{\n  "id": "%s",\n  "type": "charge.succeeded",\n  "data": {"object": %s}\n}'):format(id, object)
      local status
      time = time or os.time()
      p:wait('an answer', function()
        status = curl(body, ("-H 'Stripe-Signature: t=%d,v1=%s,v1=%s' -H 'Content-Type: application/json; charset=utf-8' --cacert %s "
          .. '--resolve db.example:%d:127.0.0.1 https://db.example:%d/db/v1/webhooks/payments/stripe'):format(time, ('0'):rep(64),
          sha256(time .. '.' .. body, '-hmac ' .. secret), p:path 'site.pem.crt', port, port))
        return status > 0 and status < 500
      end)
      return status
    end
    local function total() return tonumber(p:says('query payments.total' .. key, 0)) end

    assert.same({ 200, 200, 422, 422 }, { deliver('ch_1', SECRET), deliver('ch_1', SECRET), deliver('ch_2', 'wrong'),
      deliver('ch_2', SECRET, os.time() - 3600) })
    assert.equal(250, total())
    p:stop(tonumber(p:says('query tidelock.ping --json' .. key, 0):match '"leader":(%d)'), 'KILL')
    assert.same({ 200, 422, 200, 200 }, { deliver('ch_1', SECRET), deliver('ch_3', 'wrong'),
      deliver('ch_2', SECRET), deliver('ch_2', SECRET) })
    assert.equal(500, total())
  end)
end)
