-- HTTP at real nodes, as curl speaks it, and as bytes that curl would not send.
-- Needs: node npm
local exchange = require 'spec.support.exchange'
local npm = require 'spec.support.npm'
local P = require 'spec.support.processes'

-- An answer in JSON ends its line, for the prompt of a shell. The cases below leave that out.
local function without_end(head, body)
  if body == '' or not head:find('Content-Type: application/json', 1, true) then return body end
  assert.equal('\n', body:sub(-1))
  return body:sub(1, -2)
end

local function request(line, body, fields)
  return ('%s HTTP/1.1\r\nHost: localhost\r\n%s%s\r\n%s'):format(line, fields or '',
    body and 'Content-Type: application/json\r\nContent-Length: ' .. #body .. '\r\n' or '', body or '')
end

describe('HTTP', function()
  local p
  setup(function()
    p = P.new(3)
    p.times = '--heartbeat 100 --election 3000' -- a node that stalls keeps its leader: curl asks only once
    p:write('shop.lua', [=[
return { name = 'shop', version = 1, state = { rows = 'map' },
  commands = {
    put = { args = 'key value:any', help = 'stores a value', run = function(ctx, key, value)
      ctx.db.rows:put(key, value) ctx.emit('changed', key, value) return ctx.index end },
    keep = { args = 'doc:json', run = function(ctx, doc) ctx.db.rows:put('doc', doc) return doc end },
    slow = function(ctx)
      local n = 0
      for i = 1, 2000000 do n = n + i end
      return n and ctx.index end,
    refuse = { args = 'code', run = function(ctx, code) return ctx.fail(code, 'no <b>mint</b>', { left = 0 }) end },
    once = { session = true, args = 'n:int=1', run = function(ctx, n) return ctx.db.rows:add('once', n) end } },
  queries = {
    get = { args = 'key', help = 'reads a value', run = function(ctx, key) return ctx.db.rows:get(key) end },
    show = { args = 'text n:int=7 flag:bool=false [tags:text[]]',
      run = function(_, ...) return { ... } end },
    document = { args = 'doc:json [name:any]', run = function(_, doc, name) return { doc, name or '1' } end },
    any = { args = 'doc:any [more:json]', run = function(_, doc, more) return { doc, more } end },
    rest = { args = 'a b:text...', run = function(_, ...) return { ... } end },
    all = { args = 'list:any...', run = function(_, ...) return { ... } end },
    long = { args = 'n:int', run = function(_, n)
      local list = {}
      for i = 1, n do list[i] = ('\1'):rep(1000000) end
      return list end },
    echo = function(_, ...) return { ... } end } }
]=])
    for id = 1, 3 do p:start(id, 'n' .. id, ('--machine %s --cluster %s%s'):format(p:path 'shop.lua', p.line,
      id == 3 and ' --http-host shop.example --http-origin https://shop.example' or '')) end
    p:ready()
  end)
  teardown(function() p:close() end)

  -- curl with words, at node `id` -> status, body, head
  local function curl(words, path, id)
    local _, said = P.sh(("curl -sS -m 60 -D %s %s 'http://127.0.0.1:%d%s' 2>&1"):format(p:path 'head', words, p.ports[id or 1], path))
    local head = p:read 'head'
    local status
    for one in head:gmatch('HTTP/1.1 (%d+)') do status = tonumber(one) end
    return status, without_end(head, said), head
  end

  -- A stream of node `id`, up to a text. -> the stream, its head
  local function follow(words, path, wanted, id)
    local said = p:stream(("-D %s %s 'http://127.0.0.1:%d%s'"):format(p:path 'head', words, p.ports[id or 1], path), { { wanted } })
    return said, p:read 'head'
  end

  -- -> { status, body }
  local function ask(...)
    local status, body = curl(...)
    return { status, body }
  end

  local function talk(bytes, piece, pause) return exchange(p, p.ports[2], bytes, piece, pause) end

  -- The bodies in a text of answers.
  local function bodies(text)
    local found, at = {}, 1
    while text:find('^HTTP', at) do
      local size, from = text:match('\r\nContent%-Length: +(%d+)\r\n\r\n()', at)
      found[#found + 1] = without_end(text:sub(at, from - 1), text:sub(from, from + size - 1))
      at = from + size
    end
    return found, text:sub(at)
  end

  -- The bodies of all answers on a connection that stays open behind them: one more request is answered, and closes it.
  local function answers(bytes, piece, pause)
    local said = talk(bytes .. request('GET /livez', nil, 'Connection: close\r\n'), piece, pause)
    local found, rest = bodies((said:gsub('HTTP/1.1 100 Continue\r\n\r\n', '')))
    assert.same({ 'ok\n', '<closed>' }, { table.remove(found), rest })
    return found
  end

  it('calls commands and queries at any node, by place and by name', function()
    for id = 1, 3 do
      local status, body, head = curl([[--json '["a",{"n":[1,2.5,9007199254740992,"\u00fc"]}]']], '/v1/shop/put', id)
      assert.equal(200, status, body)
      assert.equal(body, head:match('Tidelock%-Index: (%d+)'))
      assert.same({ 200, '{"n":[1,2.5,9007199254740992,"ü"]}' }, ask('', '/v1/shop/get?key=a', id))
    end
    assert.equal(200, (curl([[--json '{"key":"b","value":"<i>"}']], '/v1/shop/put')))
    assert.same({ 200, '"<i>"' }, ask('--json \'{"key":"b"}\'', '/v1/shop/get'))
    assert.same({ 200, 'null' }, ask('', '/v1/shop/get?key=none'))
    assert.same({ 200, '["007",7,false]' }, ask('', '/v1/shop/show?text=007'))
    assert.same({ 200, '["5",6,true,["a","b"]]' }, ask('-g', '/v1/shop/show?text=5&n=6&tags=["a","b"]&flag=true'))
    assert.same({ 200, '["x",8,false]' }, ask('-g', '/v1/shop/show?args=["x",8]'))
    assert.same({ 200, '["%2F"]' }, ask('', '/v1/shop/echo?args=%5B%22%252F%22%5D'))
  end)

  it('never takes an object with names for a value, nor a value for names', function()
    for id = 1, 3 do
      assert.same({ 200, '[{"a":1},2]' }, ask([[--json '{"name":2,"doc":{"a":1}}']], '/v1/shop/document', id))
      assert.same({ 200, '[{"doc":{"a":1}},"1"]' }, ask([[--json '[{"doc":{"a":1}}]']], '/v1/shop/document', id))
      assert.same({ 200, '["x"]' }, ask('', '/v1/shop/any?doc=x', id))
      assert.same({ 200, '[{"b":2},{"c":3}]' }, ask([[--json '{"more":{"c":3},"doc":{"b":2}}']], '/v1/shop/any', id))
      assert.same({ 200, '["1","2","3"]' }, ask([[--json '{"b":[2,3],"a":1}']], '/v1/shop/rest', id))
      assert.same({ 200, '[{"list":[1]}]' }, ask([[--json '[{"list":[1]}]']], '/v1/shop/all', id))
      local status, body = curl([[--json '{"list":[1]}']], '/v1/shop/all', id)
      assert.equal(400, status)
      assert.truthy(body:find('send a list of arguments', 1, true), body)
      assert.same({ 200, '[{"a":5}]' }, ask('', '/v1/shop/echo?a=5', id))
      assert.equal(400, (curl('', '/v1/shop/all?live&list=1', id)))
      follow('', '/v1/shop/any?live&doc=x', 'data: ["x"]\n', id)
      local fields = ('-H "Tidelock-Session: %s" -H "Tidelock-Seq: 1"'):format(select(2,
        curl([[--json '{"ttl_ms":60000}']], '/v1/tidelock/session_open')):match('^"(.*)"$'))
      assert.same({ 200, '{"name":"n"}' }, ask(fields .. [[ --json '{"doc":{"name":"n"}}']], '/v1/shop/keep', id))
    end
  end)

  it('says what is wrong, with the status and the code for it', function()
    local cases = {
      { '', '/v1/shop/get', 400, 'BAD_ARGS', "argument 'key': is missing" },
      { '', '/v1/shop/get?ky=a', 400, 'BAD_ARGS', "there is no argument 'ky'" },
      { '', '/v1/shop/get?key=a&read=old', 400, 'BAD_ARGS', 'write read=linearizable, read=lease or read=stale' },
      { '', '/v1/shop/get?key=a&live=1', 400, 'BAD_ARGS', 'write live without a value' },
      { [[--json '{"key":"a","read":"stale"}']], '/v1/shop/get', 400, 'BAD_ARGS', 'send the field Tidelock-Read: linearizable' },
      { '', '/v1/shop/get?key=%zz', 400, 'BAD_ARGS', 'write a % as %25' },
      { '', '/v1/shop/nothing', 404, 'UNKNOWN_COMMAND', 'there is no query shop.nothing' },
      { '', '/v1/shop', 404, 'UNKNOWN_COMMAND', 'use POST /v1/MOUNT/COMMAND' },
      { '', '/v1/shop/put?key=a&value=1', 405, 'BAD_REQUEST', 'use POST', 'Allow: POST' },
      { '', '/v1/tidelock/rebuild', 405, 'BAD_REQUEST', 'use POST', 'Allow: POST' },
      { '', '/v1/batch', 405, 'BAD_REQUEST', 'this address takes POST', 'Allow: POST' },
      { '-X DELETE', '/v1/shop/put', 405, 'BAD_REQUEST', 'use POST', 'Allow: GET, HEAD, POST, OPTIONS\r' },
      { '--json 5', '/v1/shop/put', 400, 'BAD_ARGS', 'the body must be a list of arguments' },
      { [[--json '["a",}']], '/v1/shop/put', 400, 'BAD_ARGS', 'the body must be JSON' },
      { '--json []', '/v1/shop/put?key=a', 400, 'BAD_ARGS', 'give the arguments in the body' },
      { '-H "Tidelock-Timeout: soon"', '/v1/shop/get?key=a', 400, 'BAD_REQUEST', 'timeout_ms must be a whole number' },
      { '-H "Tidelock-Read: old"', '/v1/shop/get?key=a', 400, 'BAD_REQUEST', 'read must be' },
      { [[--json '["NOT_FOUND"]']], '/v1/shop/refuse', 404, 'NOT_FOUND', '"data":{"left":0}' },
      { [[--json '["CONFLICT"]']], '/v1/shop/refuse', 412, 'CONFLICT', '"definite":true' },
      { [[--json '["SOLD_OUT"]']], '/v1/shop/refuse', 422, 'SOLD_OUT', '"index":' },
      { '--json []', '/v1/shop/once', 409, 'NO_SESSION', 'session' } }
    for _, case in ipairs(cases) do
      local status, body, head = curl(case[1], case[2])
      assert.equal(case[3], status, case[2] .. ' ' .. body)
      assert.equal(case[4], body:match('^{"error":{"code":"([%u_]+)"'), body)
      assert.truthy((case[5] .. '\n' .. body):find(case[5], 1, true) and body:find(case[5], 1, true), body)
      assert.truthy(head:find(case[6] or 'HTTP', 1, true), head)
    end
  end)

  it('runs a command of a session once, however often it is sent', function()
    local status, session = curl([[--json '{"ttl_ms":60000}']], '/v1/tidelock/session_open')
    assert.equal(200, status, session)
    local words = ('-H "Tidelock-Session: %s" -H "Tidelock-Seq: %%d" --json "[5]"'):format(session:match('^"(.*)"$'))
    for id = 1, 3 do assert.same({ 200, '5' }, ask(words:format(1), '/v1/shop/once', id)) end
    assert.same({ 200, '10' }, ask(words:format(2), '/v1/shop/once'))
  end)

  it('does a batch as one entry', function()
    local _, body = curl([=[--json '[["shop.put",["x",1]],["shop.put",["y",2]]]']=], '/v1/batch')
    local first, second = body:match('^%[(%d+),(%d+)%]$')
    assert.equal(first, second, body)
  end)

  it('answers many requests of one connection in their order, however they are cut', function()
    local bytes = ''
    for i = 1, 60 do
      bytes = bytes .. request('POST /v1/shop/put', ('["k",%d]'):format(i)) .. request('GET /livez') .. request('GET /v1/shop/get?key=k')
        .. request('GET /v1/shop/echo?args=[' .. i .. ']') .. request('GET /none')
    end
    for _, piece in ipairs { #bytes, 701 } do
      local found = answers(bytes, piece)
      assert.equal(300, #found)
      for i = 1, 60 do
        assert.truthy(found[5 * i - 4]:find('^%d+$'), found[5 * i - 4])
        assert.equal('ok\n', found[5 * i - 3])
        assert.equal(tostring(i), found[5 * i - 2])
        assert.equal('[' .. i .. ']', found[5 * i - 1])
        assert.truthy(found[5 * i]:find('UNKNOWN_COMMAND', 1, true))
      end
    end
  end)

  it('sends long results, and says so if one is too long as JSON', function()
    local patient = '-m 60 -H "Tidelock-Timeout: 60000"' -- a busy machine needs seconds for so many bytes
    local _, body = curl(patient, '/v1/shop/long?n=3')
    assert.equal(3 * 6000003 + 1, #body)
    local status, said = curl(patient, '/v1/shop/long?n=7')
    assert.equal(500, status, said:sub(1, 200))
    assert.truthy(said:find('"code":"TOO_LARGE"', 1, true), said)
    follow(patient, '/v1/shop/long?live&n=7', 'event: refused\ndata: {"code":"TOO_LARGE"')
  end)

  it('answers more requests than it takes at once', function()
    local lines = {}
    for i = 1, 5000 do lines[i] = request('GET /v1/shop/echo?args=[' .. i .. ']') end
    local found = answers(table.concat(lines))
    assert.equal(5000, #found)
    for i = 1, 5000 do assert.equal('[' .. i .. ']', found[i]) end
  end)

  it('closes the connection when the client wants it, or when it cannot read on', function()
    local found, rest = bodies(talk(request('GET /livez', nil, 'Connection: close\r\n') .. request 'GET /livez'))
    assert.same({ { 'ok\n' }, '<closed>' }, { found, rest })
    found, rest = bodies(talk(request 'GET /livez' .. 'nonsense\r\n\r\n'))
    assert.equal('<closed>', rest)
    assert.truthy(found[2]:find('BAD_REQUEST', 1, true), found[2])
    assert.truthy(talk('GET / HTTP/1.0\r\n\r\n'):find('This is a tidelock node.*<closed>$'))
  end)

  it('takes bodies in chunks, and bodies that wait to be asked for', function()
    p:write('large', '["large","' .. ('x'):rep(900000) .. '"]')
    local words = '--json @' .. p:path 'large'
    assert.equal(200, (curl(words .. ' -H "Transfer-Encoding: chunked"', '/v1/shop/put')))
    local status, _, head = curl(words .. ' -H "Expect: 100-continue"', '/v1/shop/put')
    assert.equal(200, status)
    assert.truthy(head:find('^HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 200 OK'), head)
    status, _, head = curl(words .. ' -H "Expect: 100-continue" -H "Content-Type: text/plain"', '/v1/shop/put')
    assert.equal(415, status)
    assert.is_nil(head:find('100 Continue', 1, true), head)
    assert.equal(900002, #select(2, curl('', '/v1/shop/get?key=large')))
  end)

  it('takes a body that was asked for while an earlier command goes on', function()
    local first = request('POST /v1/shop/slow', '[]')
    local head = 'POST /v1/shop/put HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\n'
      .. 'Expect: 100-continue\r\nContent-Length: %d\r\n\r\n'
    local size = #first + #head:format(100)
    local pair = first .. head:format(size) .. '["w",2]' .. (' '):rep(size - 7)
    local found = answers(pair, size, 0.01)
    assert(tonumber(found[2]) > tonumber(found[1]), found[2])
  end)

  it('refuses what is too large, at once', function()
    p:write('huge', ('x'):rep(3 * 1024 * 1024))
    local status, body = curl('--json @' .. p:path 'huge', '/v1/shop/put')
    assert.equal(413, status)
    assert.truthy(body:find('"code":"TOO_LARGE"', 1, true), body)
    status, body = curl('-H "X: ' .. ('x'):rep(17000) .. '"', '/livez')
    assert.equal(431, status)
    assert.truthy(body:find('16 KiB', 1, true), body)
  end)

  it('lets no page of another site write or read', function()
    for _, words in ipairs { '-d a=1', '-H "Content-Type: text/plain" -d []', '-H "Content-Type: application/jsonp" -d []' } do
      local status, body = curl(words, '/v1/shop/put')
      assert.equal(415, status, words)
      assert.truthy(body:find('curl --json', 1, true), body)
    end
    assert.equal(421, (curl('-H "Host: evil.example"', '/v1/shop/get?key=a')))
    assert.equal(421, (curl('-H "Host: evil.example:7301" --json []', '/v1/shop/put')))
    for _, host in ipairs { 'localhost', 'LOCALHOST:7301', 'a.localhost', '10.1.2.3:80', '[::1]:7301', '[fe80::1]' } do
      assert.equal(200, (curl('-H "Host: ' .. host .. '"', '/livez')), host)
    end
    local status, _, head = curl('-X OPTIONS -H "Origin: http://evil.example" -H "Access-Control-Request-Method: POST"', '/v1/shop/put')
    assert.equal(403, status)
    assert.is_nil(head:find('Access-Control', 1, true), head)
    status, _, head = curl('-H "Origin: http://evil.example"', '/v1/shop/get?key=b', 3)
    assert.equal(200, status)
    assert.is_nil(head:find('Access-Control', 1, true), head)
    head = select(3, curl('', '/v1/shop/get?key=b'))
    assert.truthy(head:find('Content%-Type: application/json\r\n.*X%-Content%-Type%-Options: nosniff'), head)
  end)

  it('lets those call that a node was told of', function()
    assert.equal(200, (curl('-H "Host: Shop.example:80"', '/v1/shop/get?key=b', 3)))
    local status, _, head = curl('-X OPTIONS -H "Origin: https://shop.example" -H "Access-Control-Request-Method: POST"', '/v1/shop/put', 3)
    assert.equal(204, status)
    assert.truthy(head:find('Allow%-Methods: GET, POST\r\n.*Allow%-Headers: Authorization, Content%-Type.*Allow%-Origin: %*\r\n'), head)
    head = select(3, curl('-H "Origin: https://shop.example"', '/v1/shop/get?key=b', 3))
    assert.truthy(head:find('Access-Control-Allow-Origin: *\r\n', 1, true), head)
    assert.equal(421, (curl('-H "Host: shop.example"', '/v1/shop/get?key=b', 1)))
  end)

  it('describes the services for programs: OpenAPI without loose ends', function()
    local status, body = curl('', '/v1/openapi.json', 3)
    assert.equal(200, status)
    p:write('openapi.json', body)
    p:write('look.lua', [=[
local document = assert(require 'tidelock.json'.decode(io.open(arg[1]):read('*a')))
local ids, count = {}, 0
local function look(value)
  if type(value) ~= 'table' then return end
  for key, inside in pairs(value) do
    if key == '$ref' then
      local at = document
      for name in inside:sub(3):gmatch('[^/]+') do at = assert(at[name], inside) end
    elseif key == 'operationId' then
      assert(not ids[inside], inside)
      ids[inside], count = true, count + 1
    end
    look(inside)
  end
end
look(document)
local put = document.paths['/v1/shop/put'].post
local show = document.paths['/v1/shop/show'].get.parameters
local said = {}
for i, one in ipairs(show) do said[i] = one.name and one.name .. (one.required and '!' or '') .. (one.content and '{}' or '') or '' end
local rest = document.paths['/v1/shop/rest'].get.parameters[3].name
print(count, put.summary, table.concat(put.requestBody.content['application/json'].schema.required, ' '),
  table.concat(said, ' '), rest)
]=])
    assert.same({ 0, '28\tstores a value\tkey value\t  text! n flag tags{}\targs\n' },
      { P.sh(('%s run %s %s 2>&1'):format(P.BIN, p:path 'look.lua', p:path 'openapi.json')) })
  end)

  it('describes them in a document that a validator of OpenAPI accepts #npm', function()
    local modules = npm()
    p:write('all.json', select(2, curl('', '/v1/openapi.json', 3)))
    p:write('check.mjs', "import { Validator } from '" .. modules .. "/node_modules/@seriousme/openapi-schema-validator/index.js'\n"
      .. 'const found = await new Validator().validate(process.argv[2])\nconsole.log(found.valid, found.errors ?? 0)\n')
    assert.same({ 0, 'true 0\n' }, { P.sh(('node %s %s 2>&1'):format(p:path 'check.mjs', p:path 'all.json')) })
  end)

  it('sends events, and goes on behind the last that a browser had', function()
    local first = follow('', '/v1/watch?mount=shop', '\n\n')
    local id = first:match('^id: ([%w.-]+)\n\n')
    assert(id, first)
    curl([[--json '["e","<b>\n"]']], '/v1/shop/put')
    curl([[--json '["f",2]']], '/v1/shop/put')
    local said, head = follow('-H "Last-Event-ID: ' .. id .. '"', '/v1/watch?mount=shop&topic=changed', '"data":2}\n\n')
    assert.truthy(head:find('^HTTP/1.1 200 '), head)
    assert.truthy(head:find('Content-Type: text/event-stream', 1, true), head)
    local next_id = said:match('\nid: ([%w.-]+)\ndata: {"topic":"changed","key":"e","data":"<b>\\n"}\n\nid: [%w.-]+\n'
      .. 'data: {"topic":"changed","key":"f","data":2}\n\n')
    assert(next_id, said)
    said = follow('-H "Last-Event-ID: ' .. next_id .. '"', '/v1/watch?mount=shop&prefix=f', '"key":"f"', 3)
    assert.is_nil(said:find('"key":"e"', 1, true), said)
    assert.equal(400, (curl('', '/v1/watch?mout=shop')))
    assert.truthy(select(2, curl('', '/v1/watch')):find("the argument 'mount' is missing", 1, true))
    assert.equal(410, (curl('-H "Last-Event-ID: 9.0-00000000"', '/v1/watch?mount=shop')))
  end)

  it('tells who speaks something else what to do', function()
    assert.truthy(talk('\22\3\1\2\0\1\0'):find('^%-ERR this port speaks .*\r\n<closed>$'))
    assert.truthy(talk('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n'):find('^HTTP/1.1 505 .*this port speaks HTTP/1.1.*<closed>$'))
  end)

  it('says whether a node runs, and whether it serves', function()
    assert.same({ 200, 'ready\n' }, ask('', '/readyz', 2))
    local _, checks = curl('', '/readyz?verbose', 3)
    assert.truthy(checks:find('^%[%+%]service: .-\n%[%+%]leader: node %d, term %d+\n%[%+%]state: current at entry %d+\nready\n$'), checks)
    p:stop(2, 'KILL')
    p:stop(3, 'KILL')
    p:wait('it knows that it is alone', function() return curl('', '/readyz') == 503 end)
    local status, why = curl('', '/readyz?verbose')
    assert.equal(503, status)
    assert.truthy(why:find('%[%-%]state'), why)
    assert.same({ 200, 'ok\n' }, ask('', '/livez'))
    status, why = curl('-H "Tidelock-Timeout: 300" --json \'["a",1]\'', '/v1/shop/put')
    assert(status == 503 or status == 504, why)
    assert.same({ 200, '"<i>"' }, ask('-H "Tidelock-Read: stale"', '/v1/shop/get?key=b'))
    assert.same({ 200, '"<i>"' }, ask('', '/v1/shop/get?key=b&read=stale'))
  end)
end)
