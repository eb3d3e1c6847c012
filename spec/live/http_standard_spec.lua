-- The requirements of RFC 9110, RFC 9112, CORS and the standard of server-sent events, at real nodes.
local exchange = require 'spec.support.exchange'
local P = require 'spec.support.processes'

local HOST = 'Host: localhost\r\n'
local JSON = HOST .. 'Content-Type: application/json\r\n'
local LAST = 'GET /livez HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n'
local CHUNKS = '\r\n7\r\n["a",1]\r\n0\r\n\r\n'

local function has(text, ...)
  for _, part in ipairs { ... } do assert(text:find(part, 1, true), ('%q is not in:\n%s'):format(part, text)) end
end

local function lacks(text, part) assert(not text:find(part, 1, true), ('%q is in:\n%s'):format(part, text)) end

describe('HTTP by its standards', function()
  local p, token
  setup(function()
    p = P.new(1)
    p:start(1, 'n1', '--machine examples/kv.lua --http-origin https://shop.example --cluster ' .. p.line)
    p:ready()
    token = p:says('token add anna --role admin', 0):match '%S+'
  end)
  teardown(function() p:close() end)

  -- -> the first response, and whether the connection stayed open after it
  local function ask(bytes)
    local said = exchange(p, p.ports[1], bytes .. LAST)
    local first = said:match '^(.+)HTTP/1.1 200 OK\r\n.*\r\n\r\nok\n<closed>$'
    return first or said, first ~= nil
  end

  local function get(target, fields) return ask(('GET %s HTTP/1.1\r\n%s%s\r\n'):format(target, HOST, fields or '')) end
  local function post(fields) return ask('POST /v1/kv/set HTTP/1.1\r\n' .. JSON .. fields .. 'Content-Length: 7\r\n\r\n["a",1]') end

  it('answers each request with its status and a reason, and announces when it closes the connection', function()
    for _, case in ipairs {
      { 200, '\r\n\r\nGET /livez HTTP/1.1\r\n' .. HOST .. '\r\n\r\n' },
      { 200, 'GET /livez HTTP/1.0\r\n\r\n' },
      { 200, 'GET /livez HTTP/1.0\r\nHost: an_upstream\r\n\r\n' },
      { 421, 'GET /livez HTTP/1.0\r\nHost: other.example\r\n\r\n' },
      { 421, 'GET /livez HTTP/1.1\r\nHost: other\r\n\r\n' },
      { 200, 'GET HTTP://localhost:1/livez HTTP/1.1\r\nHost: other.example\r\n\r\n' },
      { 200, 'GET https://[::1]?a=/b HTTP/1.1\r\n' .. HOST .. '\r\n' },
      { 421, 'GET http://other.example/livez HTTP/1.1\r\n' .. HOST .. '\r\n' },
      { 400, 'GET http://user@localhost/livez HTTP/1.1\r\n' .. HOST .. '\r\n' },
      { 400, 'GET http:///livez HTTP/1.1\r\n' .. HOST .. '\r\n' },
      { 400, 'GET ftp://localhost/livez HTTP/1.1\r\n' .. HOST .. '\r\n' },
      { 400, 'GET /livez HTTP/1.1\r\nHost: localhost:80@other.example\r\n\r\n' },
      { 400, 'GET /livez HTTP/1.1\r\nHost: [::1]x\r\n\r\n' },
      { 400, 'GET /livez HTTP/1.1\r\nHost: a b\r\n\r\n' },
      { 400, 'GET /livez HTTP/1.1\r\n' .. HOST .. 'Tidelock-Read: sta\r\n le\r\n\r\n' },
      { 414, 'GET /' .. ('x'):rep(17000) .. ' HTTP/1.1\r\n' .. HOST .. '\r\n' },
      { 414, 'GET /' .. ('x'):rep(300000) .. ' HTTP/1.1\r\n' .. HOST .. '\r\n' },
      { 501, 'BREW /livez HTTP/1.1\r\n' .. HOST .. '\r\n' },
      { 200, 'POST /v1/kv/set HTTP/1.1\r\n' .. JSON .. 'Transfer-Encoding: Chunked\r\n' .. CHUNKS },
      { 501, 'POST /v1/kv/set HTTP/1.1\r\n' .. JSON .. 'Transfer-Encoding: gzip, chunked\r\n' .. CHUNKS },
      { 501, 'POST /v1/kv/set HTTP/1.1\r\n' .. JSON .. 'Transfer-Encoding: gzip\r\nTransfer-Encoding: chunked\r\n' .. CHUNKS },
      { 400, 'POST /v1/kv/set HTTP/1.1\r\n' .. JSON .. 'Transfer-Encoding: chunked, chunked\r\n' .. CHUNKS },
      { 400, 'POST /v1/kv/set HTTP/1.0\r\n' .. JSON .. 'Transfer-Encoding: chunked\r\n' .. CHUNKS },
      { 200, 'POST /v1/kv/set HTTP/1.1\r\n' .. HOST .. 'Content-Type: Application/JSON ; charset="utf-8"\r\nContent-Length: 7\r\n\r\n["a",1]' },
      { 401, 'GET /v1/status HTTP/1.1\r\n' .. HOST .. 'Authorization: Bearer wrong\r\n\r\n' },
      { 404, 'GET /none HTTP/1.1\r\n' .. HOST .. 'Authorization: Bearer wrong\r\n\r\n' },
      { 400, 'GET /v1/watch HTTP/1.1\r\n' .. HOST .. '\r\n' },
      { 404, 'GET /v1/kv/none?live HTTP/1.1\r\n' .. HOST .. '\r\n' },
    } do
      local said, open = ask(case[2])
      local what = case[2]:sub(1, 200) .. said
      assert.equal(case[1], tonumber(said:match '^HTTP/1.1 (%d+) %u[%a ]+\r\nDate: '), what)
      assert.equal(not open, said:find('\r\nConnection: close\r\n', 1, true) ~= nil, what)
    end
  end)

  it('closes the connection if close is among the options of Connection', function()
    assert.is_false(select(2, get('/livez', 'Connection: TE\r\nConnection: , CLOSE\t\r\n')))
    assert.is_true(select(2, get('/livez', 'Connection: closer\r\nProxy-Connection: close\r\n')))
  end)

  it('does not merge trailers into the head', function()
    local said, open = ask('POST /v1/kv/set HTTP/1.1\r\n' .. JSON .. 'Transfer-Encoding: chunked\r\n' .. CHUNKS:sub(1, -3)
      .. 'Authorization: Bearer wrong\r\nConnection: close\r\n\r\n')
    has(said, ' 200 OK')
    assert.is_true(open)
  end)

  it('sends 100 Continue to HTTP/1.1 only', function()
    for version, start in pairs { ['1.1'] = 'HTTP/1.1 100 Continue', ['1.0'] = 'HTTP/1.1 200 OK' } do
      local head = ('POST /v1/kv/set HTTP/%s\r\n%sExpect: ,\r\nExpect: 100-Continue\r\nConnection: close\r\nContent-Length: 100000\r\n\r\n')
        :format(version, JSON)
      -- The node reads at most 256 KiB at once, so it sees the head before the whole body.
      assert.equal(start, exchange(p, p.ports[1], head:gsub('100000', '300000') .. '["a",1]' .. (' '):rep(299993)):match '[^\r]*')
    end
  end)

  it('combines the lines of a list field, and weighs Accept', function()
    for accept, type in pairs { ['text/plain;q=0.5\r\nAccept: TEXT/HTML'] = 'html', ['text/html;q=0, */*'] = 'plain',
      ['text/html; q=0.25, text/*;q=0.3'] = 'plain', ['text/html;q=0.5, */*, text/plain;q=0.1'] = 'html',
      ['a/b;c="d, text/html, e"'] = 'plain', ['text/html-sandboxed'] = 'plain', [' , text/html;level=1,'] = 'html' } do
      has(get('/', 'Accept: ' .. accept .. '\r\n'), 'Content-Type: text/' .. type)
    end
  end)

  it('finds a token however its field is written, and challenges a wrong one', function()
    for _, form in ipairs { 'Authorization: bEARER   %s', 'Cookie: a=b\r\nCookie: tidelock_token=%s',
      'Cookie: a={";tidelock_token="%s"; b=c' } do
      has(get('/v1/status', form:format(token) .. '\r\n'), ' 200 OK')
      has(get('/v1/status', form:format 'wrong' .. '\r\n'), ' 401 Unauthorized', '\r\nWWW-Authenticate: Bearer realm="tidelock"')
    end
    has(get('/v1/status', 'Cookie: a=b tidelock_token=wrong\r\n'), ' 200 OK')
  end)

  it('answers HEAD without content, also for streams and malformed requests', function()
    for target, part in pairs { ['/v1/kv/count'] = 'Content-Length: ', ['/v1/kv/count?live'] = 'text/event-stream',
      ['/v1/watch?mount=kv'] = 'text/event-stream', ['/a b'] = ' 400 ', ['/none'] = ' 404 ' } do
      local said = exchange(p, p.ports[1], 'HEAD ' .. target .. ' HTTP/1.1\r\n' .. HOST .. 'Connection: close\r\n\r\n')
      has(said, part)
      assert.equal('<closed>', said:match '\r\n\r\n(.*)', said)
    end
  end)

  it('answers OPTIONS with the methods of the address', function()
    for target, allow in pairs { ['*'] = 'GET, HEAD, POST', ['/'] = 'GET, HEAD', ['/v1/batch'] = 'POST', ['/v1/watch'] = 'GET, HEAD' } do
      local said = ask('OPTIONS ' .. target .. ' HTTP/1.1\r\n' .. HOST .. '\r\n')
      has(said, ' 204 No Content', 'Allow: ' .. allow .. ', OPTIONS\r\n')
      lacks(said, 'Content-Length')
    end
    has(ask('PUT /livez HTTP/1.1\r\n' .. HOST .. '\r\n'), ' 405 ', 'Allow: GET, HEAD, OPTIONS\r\n')
  end)

  it('runs no command whose precondition or content coding it cannot honour', function()
    p:says('call kv.set a kept', 0)
    has(post 'If-Match: "7"\r\n', ' 412 ')
    has(post 'If-None-Match: *\r\n', ' 412 ')
    has(post 'Content-Encoding: gzip\r\n', ' 415 ', 'Accept-Encoding: identity')
    has(get('/v1/kv/get?key=a', 'If-Match: *\r\nIf-None-Match: "7"\r\n'), '\r\n\r\n"kept"')
    assert.matches('^HTTP/1.1 304 Not Modified\r\n.*\r\n\r\n$', (get('/v1/kv/get?key=a', 'If-None-Match: *\r\n')))
    has(get('/v1/kv/none', 'If-None-Match: *\r\n'), ' 404 ')
  end)

  it('accepts a misplaced charset, as released versions do', function()
    has(post 'Content-Encoding: UTF-8\r\n', ' 200 ')
    local fields = HOST .. 'Content-Type: application/json charset=utf-8\r\nContent-Length: 7\r\n'
    has(ask('POST /v1/kv/set HTTP/1.1\r\n' .. fields .. '\r\n["a",1]'), ' 200 ')
  end)

  it('lets an EventSource of an allowed origin authenticate, by cookie or in the address', function()
    local function head(target, origin, fields)
      return (ask(('HEAD %s HTTP/1.1\r\n%sOrigin: %s\r\n%s\r\n'):format(target, HOST, origin, fields or '')))
    end
    local WITH_COOKIES = 'Access-Control-Allow-Origin: https://shop.example\r\nAccess-Control-Allow-Credentials: true\r\n'
    p:says('token add anonymous --role other=read', 0)
    finally(function() p:run('token add anonymous --role admin', 'TIDELOCK_TOKEN=' .. token .. ' ') end)
    for _, target in ipairs { '/v1/kv/get?key=a&live', '/v1/watch?mount=kv' } do
      has(head(target, 'https://shop.example'), ' 403 ', WITH_COOKIES)
      has(head(target, 'https://shop.example', 'Cookie: tidelock_token=' .. token .. '\r\n'), ' 200 ', WITH_COOKIES)
      has(head(target .. '&tidelock_token=' .. token, 'https://shop.example'), ' 200 ')
      has(head(target .. '&tidelock_token=wrong', 'https://shop.example'), ' 401 ')
      has(ask('OPTIONS ' .. target .. ' HTTP/1.1\r\n' .. HOST .. 'Origin: https://shop.example\r\n\r\n'), ' 204 ', WITH_COOKIES)
      lacks(head(target, 'https://other.example', 'Cookie: tidelock_token=' .. token .. '\r\n'), 'Access-Control')
    end
    lacks(head('/v1/kv/get?key=a', 'https://shop.example'), 'Allow-Credentials')
    has(ask('POST /v1/kv/set HTTP/1.1\r\n' .. JSON .. 'Origin: https://shop.example\r\nContent-Length: 9999999\r\n\r\n'), ' 413 ',
      'Access-Control-Allow-Origin: *')
  end)
end)

describe('a temporary refusal of a stream', function()
  local function check(p, fields, code, host)
    for target, id in pairs { ['/v1/kv/count?live'] = '1-0123456789abcdef', ['/v1/watch?mount=kv'] = '1' } do
      local said = exchange(p, p.ports[1], ('GET %s HTTP/1.1\r\n%s%sTidelock-Timeout: 50\r\nLast-Event-ID: %s\r\n\r\n'):format(target,
        host or HOST, fields, id))
      has(said, 'HTTP/1.1 200 OK', 'Content-Type: text/event-stream\r\n', 'Connection: close\r\n', '\r\n\r\nretry: 1000\nid: ' .. id)
      assert.matches('\nevent: retry\ndata: {"code":"' .. code .. '"[^\n]*}\n\n<closed>$', said)
      if fields:find 'Origin' then has(said, 'Access-Control-Allow-Origin') end
    end
  end

  local function listens(p) return P.sh(('curl -sf -m 60 http://127.0.0.1:%d/livez'):format(p.ports[1])) == 0 end

  it('is a stream that asks to reconnect: without a leader, and with a token that the node cannot judge', function()
    local p = P.new(3)
    finally(function() p:close() end)
    p:start(1, 'n1', '--machine examples/kv.lua --cluster ' .. p.line)
    p:wait('it has started', function() return P.sh(('curl -sf -m 60 http://127.0.0.1:%d/v1/status'):format(p.ports[1])) == 0 end)
    check(p, '', '[NT][%u_]+')
    check(p, 'Authorization: Bearer unknown\r\n', 'NO_LEADER')
  end)

  it('is one at a starting node, too, which does not know the names and pages of the members yet', function()
    local p = P.new(1)
    finally(function() p:close() end)
    p:start(1, 'n1', '--machine examples/kv.lua --cluster ' .. p.line)
    p:ready()
    p:stop(1)
    local lease = P.hold(select(2, P.sh('ls ' .. p:path 'n1/log-0*')):match '%S+')
    if not lease then pending 'this file system has no leases' return end
    p:start(1, 'n1')
    p:wait('it listens', function() return listens(p) end)
    check(p, '', 'NO_LEADER')
    check(p, 'Origin: http://member.example:7301\r\n', 'NO_LEADER')
    check(p, '', 'NO_LEADER', 'Host: member.example\r\n')
    P.release(lease)
  end)
end)

describe('a client that offers only TLS 1.2', function()
  it('is named in the log, once', function()
    local p = P.new(1)
    finally(function() p:close() end)
    p:says('key new ' .. p:path 'key', 0)
    p:start(1, 'n1', ('--machine examples/kv.lua --cluster %s --key %s'):format(p.line, p:path 'key'))
    p:says('status --wait --timeout 60000 --cluster-key ' .. p:path 'key', 0)
    local url = (' https://127.0.0.1:%d/livez'):format(p.ports[1])
    p:says('key new ' .. p:path 'other', 0)
    local other_authority = p:write('other.crt', (select(2, p:run('key cert ' .. p:path 'other'))))
    assert.equal(60, (P.sh('curl -s -m 10 --cacert ' .. other_authority .. url))) -- another failure, which must not use up the log line
    for _ = 1, 3 do assert.equal(35, (P.sh('curl -sk -m 60 --tls-max 1.2' .. url))) end
    p:stop(1)
    assert.equal(1, select(2, p:read 'n1.log':gsub('handshake with 127%.0%.0%.1 failed: it offers only TLS 1%.2', '')), p:read 'n1.log')
  end)
end)
