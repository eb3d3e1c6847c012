-- The port of dev --webhooks, and what a tunnel gets at dev's other ports.
local P = require 'spec.support.processes'

local SERVICE = [[
return { name = 'pay', version = 1, state = { counts = 'map' },
  commands = {
    hook = { allow = 'guests', webhook = { 'Signature' }, args = 'body signature',
      run = function(ctx, body, signature) return { ctx.user, #body, signature } end },
    private = { webhook = {}, args = 'body', run = function(ctx) ctx.state.counts.calls = 1 end },
    plain = { allow = 'guests', run = function(ctx) ctx.state.counts.calls = 1 end },
  },
  queries = { calls = function(ctx) return ctx.state.counts.calls or 0 end } }
]]

-- Sends the file ARG[2] to the port ARG[1], and prints all that comes back until the connection ends.
local EXCHANGE = [[
local port, path = ...
local socket = assert(require 'tidelock.sys'.connect('127.0.0.1', tonumber(port), 30))
assert(socket:send(assert(io.open(path)):read '*a', 30))
repeat
  local bytes = assert(socket:receive(30))
  io.write(bytes)
until bytes == ''
]]

local HOOK = '/v1/webhooks/pay/hook'
local p, to

local function await(pattern) p:wait(pattern, function() return p:read 'dev.said':find(pattern) end) end

local function start(flags)
  p = P.new(1)
  flags = flags .. ' ' .. P.dev_port()
  p:background(('dev %s --webhooks %d %s'):format(p:write('pay.lua', SERVICE), p.ports[1], flags), 'dev', ('TMPDIR=%s '):format(p.dir))
  await 'In a browser'
  to = p:read 'dev.said':match 'TIDELOCK_TO=([^,%s]+)'
end

local function stop()
  P.sh('kill -INT ' .. p:read 'dev.group':match '%d+')
  p:wait('dev has ended', function() return io.open(p:path 'dev.status') end)
  p:close()
end

local function request(method, path, headers)
  return ('%s %s HTTP/1.1\r\nHost: tunnel.example\r\nSignature: s\r\nContent-Type: application/json\r\n%sContent-Length: 2\r\n\r\n[]')
    :format(method, path, headers or '')
end

local function exchange(bytes)
  return p:says(('run %s %d %s'):format(p:write('exchange.lua', EXCHANGE), p.ports[1], p:write('request', bytes)), 0)
end

local function curl(address, options)
  local headers = "-H 'Host: tunnel.example' -H 'X-Forwarded-For: 203.0.113.9' -H 'Signature: s'"
  return (select(2, P.sh(("curl -si -m 60 --noproxy '*' %s %s %s%s"):format(headers, options, address, HOOK))))
end

local function deliver(options) return curl('127.0.0.1:' .. p.ports[1], options) end

describe('dev --webhooks', function()
  setup(function() start '--nodes 3' end)
  teardown(stop)

  it('delivers as a guest, under any host name', function()
    local body = ' --data-binary @' .. p:write('body', ('\0\r\n'):rep(70000))
    for _, options in ipairs { '', '--http1.0', "-H 'Transfer-Encoding: chunked'", "-H 'Expect: 100-continue'" } do
      assert.matches('["guest|webhook",210000,"s"]', deliver(options .. body), 1, true)
    end
    assert.matches('DENIED', exchange(request('POST', '/v1/webhooks/pay/private')))
    assert.matches('no such webhook', exchange(request('POST', '/v1/webhooks/pay/plain')))
    assert.matches('no such webhook', exchange(request('POST', '/v1/webhooks/tidelock/rows')))
  end)

  it('refuses every other route', function()
    local paths = { '/v1/pay/plain', '/v1/webhooks/hook', '/v1/webhooks/../status', '/v1/webhooks/%2e%2e/status', HOOK .. '/../../../pay/plain',
      '/v1/pay/plain?' .. HOOK, 'http://localhost/v1/pay/plain', '/files/a.html', '/users.json', '/control' }
    local listed = #paths
    for _, source in ipairs { 'src/wire/admin.h', 'src/net/http/route.c' } do
      for line in io.lines(source) do paths[#paths + 1] = line:match '%("(/[^"]*)"' end
    end
    assert.is_true(#paths >= listed + 10)
    for _, path in ipairs(paths) do
      for _, method in ipairs { 'GET', 'POST' } do assert.matches('^HTTP/1.1 404.*serves only', exchange(request(method, path))) end
    end
    for _, method in ipairs { 'GET', 'OPTIONS', 'PUT', 'CONNECT' } do assert.matches('serves only', exchange(request(method, HOOK))) end
  end)

  it('refuses MessagePack-RPC, Redis, TLS and HTTP/2', function()
    for _, bytes in ipairs { '\x94\0\1\xa9pay.plain\x90', '*1\r\n$4\r\nPING\r\n', '\x16\3\1\0\5', 'PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n' } do
      assert.matches('serves only', exchange(bytes))
    end
  end)

  it('serves nothing that follows a webhook on its connection', function()
    local second = request('POST', 'http://localhost/v1/pay/plain')
    local upgrade = 'Connection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\nSec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n'
    local firsts = { request('POST', HOOK), request('POST', HOOK, 'Connection: keep-alive\r\n'), request('POST', HOOK, upgrade),
      request('POST', HOOK, 'Transfer-Encoding: chunked\r\n'), request('POST', '/v1/webhooks/pay/missing'),
      (request('POST', HOOK):gsub('\r\n', '\r\n folded\r\n', 1)) }
    for _, first in ipairs(firsts) do
      local answer = exchange(first .. second)
      assert.equal(1, select(2, answer:gsub('HTTP/1.1 %d', '')), answer)
    end
    assert.equal('0\n', p:says('query pay.calls --to ' .. to, 0))
  end)

  it('bounds a request', function()
    assert.matches('serves only', exchange(('x'):rep(3000)))
    assert.matches('^HTTP/1.1 431', exchange(request('POST', HOOK, 'Long: ' .. ('x'):rep(20000) .. '\r\n')))
    assert.matches('^HTTP/1.1 413', deliver('-H Expect: --data-binary @' .. p:write('body', ('x'):rep(3e6))))
  end)

  it('serves more senders than it has connections', function()
    local command = "curl -s -m 60 --noproxy '*' --no-progress-meter -Z --parallel-immediate --parallel-max 80 -H 'Signature: s' -d x"
    local _, answers = P.sh(command .. (' 127.0.0.1:' .. p.ports[1] .. HOOK):rep(80))
    assert.equal(80, select(2, answers:gsub('guest|webhook', '')), answers)
  end)

  it('reports a port in use', function()
    p:says(('dev %s --webhooks %d'):format(p:path 'pay.lua', p.ports[1]), 75, 'choose another')
  end)

  it("is named when a forwarded request comes to a node's port", function()
    assert.not_matches('warning: ', p:read 'dev.said')
    assert.matches('^HTTP/1.1 421.*%-%-webhooks PORT', curl(to, '-d x'))
  end)

  it("leaves a proxy's visitors no rights at a node or at dev's page", function()
    local page = p:read 'dev.said':match 'In a browser, (%S+)'
    for _, header in ipairs { 'X-Forwarded-For: 203.0.113.9', 'Forwarded: for=203.0.113.9', 'X-Real-IP: 203.0.113.9' } do
      for _, target in ipairs { to .. '/v1/pay/calls', page .. 'users.json', '-d {} ' .. page .. 'control' } do
        assert.matches('^HTTP/1.1 40[13].* a proxy', (select(2, P.sh(("curl -si -m 60 --noproxy '*' -H '%s' %s"):format(header, target)))))
      end
    end
  end)

  it('delivers while a node is down', function()
    local url = p:read 'dev.said':match 'In a browser, (%S+)'
    assert.matches('"ok":true', (select(2, P.sh(([[curl -s -m 60 -d '{"do":"kill","node":1}' %scontrol]]):format(url)))))
    p:wait('a delivery', function() return deliver '-d x':find '^HTTP/1.1 200' end)
  end)
end)

describe('dev --http-host', function()
  setup(function() start '--nodes 1 --http-host tunnel.example' end)
  teardown(stop)

  it('warns of a tunnel that does not mark its requests', function() await 'warning: %-%-http%-host' end)
end)
