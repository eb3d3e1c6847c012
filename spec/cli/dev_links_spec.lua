-- The links that open a page as one of dev's users. spec/live/page/new_web.mjs follows them in a browser.
local P, json = require 'spec.support.processes', require 'dkjson'

describe("dev's login links", function()
  local p

  before_each(function()
    p = P.new(0)
    p:says('new stock --web --dir ' .. p.dir, 0)
  end)

  after_each(function()
    if next(p.begun) then -- dev must stop its nodes before their directory is deleted
      P.sh('kill -INT ' .. p:read 'dev.group':match '%d+')
      p:wait('dev has ended', function() return io.open(p:path 'dev.status') end)
    end
    p:close()
  end)

  ---@param options string
  ---@return string output
  local function start(options)
    p:background(('dev %s %s'):format(p:path 'stock.lua', options), 'dev', ('TMPDIR=%s '):format(p.dir))
    p:wait('dev is ready', function() return p:read 'dev.said':find 'acts as the operator' end)
    return p:read 'dev.said'
  end

  ---@param path string on the server of dev's page
  ---@param options string? for curl
  ---@return string
  local function get(path, options)
    local url = p:read 'dev.said':match 'In a browser, (%S+)'
    return (select(2, P.sh(('curl -s -m 60 %s %s%s'):format(options or '', url, path))))
  end

  ---@return { page: string, user: string, url: string }[]
  local function shown_links() return json.decode(get 'links.json') end

  it('are printed and shown for each user, with the credential in the fragment', function()
    local said = start '--nodes 1 --users ann,bob:staff'
    local page = said:match 'Your page: (%S+)\n'
    local expected = {}
    for i, user in ipairs { 'ann', 'bob' } do
      local url = page .. '#tidelock_dev_login=' .. said:match('TIDELOCK_TOKEN=(%S+) +# dev|' .. user)
      assert.matches(('as %s: %s\n'):format(user, url), said, 1, true)
      expected[i] = { page = 'stock.html', user = user, url = url }
    end
    assert.same(expected, shown_links())
    assert.matches('^HTTP/1.1 403', get('links.json', '-i -H "Origin: http://site.example"'))
  end)

  it('are offered only for pages that read them, as those were saved last', function()
    local reader = p:read 'stock.html'
    P.sh('mkdir ' .. p:path 'web')
    p:write('web/plain.html', '<h1>plain</h1>')
    p:write('web/notes.txt', reader)
    local said = start('--nodes 1 --http-files ' .. p:path 'web')
    assert.matches('Your page: %S+/plain.html\n', said)
    assert.not_matches('tidelock_dev_login', said, 1, true)
    assert.same({}, shown_links())
    p:write('web/my #1.html', reader)
    p:wait('the link', function() return shown_links()[1] end)
    assert.matches('/files/my%20%231.html#tidelock_dev_login=', shown_links()[1].url, 1, true)
  end)

  ---@param words string for curl
  ---@return string
  local function curl(words) return (select(2, P.sh("curl -si -m 60 --noproxy '*' " .. words))) end

  it('outlive each node, as do the other addresses that dev prints', function()
    local said = start ''
    local page, credential = said:match 'as ann: (%S+)#tidelock_dev_login=(%S+)'
    local links, query = shown_links(), ("-H 'Authorization: Bearer %s' %s/v1/stock/list"):format(credential, page:match 'http://[^/]+')
    assert.matches(("connect('%s')"):format(said:match 'TIDELOCK_TO=(%S+)'), said, 1, true)
    for id = 1, 3 do
      for _, fault in ipairs { { 'kill', 'start' }, { 'pause', 'resume' } } do
        assert.matches('"ok":true', get('control', ([[-d '{"do":"%s","node":%d}']]):format(fault[1], id)))
        assert.matches('^HTTP/1.1 200.*<h1>stock', curl(page))
        assert.matches('^HTTP/1.1 200', curl(said:match 'curl (%S+)'))
        p:wait('an answer for ann', function() return curl(query):find '^HTTP/1.1 200' end)
        assert.matches('"ok":true', get('control', ([[-d '{"do":"%s","node":%d}']]):format(fault[2], id)))
      end
    end
    assert.same(links, shown_links())
  end)

  it("lead to a port that has a node's checks, and no page of the operator's", function()
    P.sh('mkdir ' .. p:path 'web')
    p:write('web/index.html', p:read 'stock.html')
    p:write('web/admin.token', 'tidelock_' .. ('a'):rep(64))
    local origin = start('--nodes 1 --http-fallback index.html --http-files ' .. p:path 'web'):match 'Your page: (http://[^/]+)'
    assert.matches("^HTTP/1.1 200.*frame%-ancestors 'self'.*<base href", curl(origin .. '/files/a/b'))
    assert.matches('^HTTP/1.1 404', curl(origin .. '/files/admin.token'))
    assert.matches('^HTTP/1.1 421', curl("-H 'Host: site.example' " .. origin .. '/files/'))
    assert.matches('^HTTP/1.1 431', curl(("-H 'Long: %s' %s/files/"):format(('x'):rep(20000), origin)))
    assert.matches('^HTTP/1.1 40[13].* a proxy', curl("-H 'X-Forwarded-For: 203.0.113.9' " .. origin .. '/v1/stock/list'))
    local upgrade = "-H 'Connection: Upgrade' -H 'Upgrade: websocket' -H 'Sec-WebSocket-Version: 13' "
      .. "-H 'Sec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==' "
    assert.matches('^HTTP/1.1 403', curl(upgrade .. "-H 'Origin: http://site.example' " .. origin .. '/v1/socket'))
    for _, path in ipairs { '/', '/?/files/', '/page/index.html', '/node', '/users.json', '/links.json', '/control' } do
      -- curl would reuse the connection of the first request.
      local answers = curl(("-H 'Accept: text/html' %s/v1/socket '%s%s'"):format(origin, origin, path))
      assert.matches('^HTTP/1.1 426.*HTTP/1.1 404.*serves only', answers)
    end
    assert.matches('^HTTP/1.1 403', get('users.json', ("-i -H 'Origin: %s'"):format(origin)))
    get('control', [[-d '{"do":"kill","node":1}']])
    assert.matches('^HTTP/1.1 503.*no node is running', curl(origin .. '/files/'))
  end)

  it('lead to another port if the usual one is in use', function()
    local port = P.dev_port()
    local usual = port:match '%d+' + 9
    local said = start(('--nodes 1 %s --show %d'):format(port, usual))
    assert.matches(('port %d is in use'):format(usual), said)
    assert.matches('<h1>stock', curl(said:match 'Your page: (%S+)'))
  end)

  it('lead to functions that admit users, which new writes only with --web', function()
    p:says('new plain --dir ' .. p.dir, 0)
    assert.not_matches('allow', p:read 'plain.lua', 1, true)
    p:says('test ' .. p:path 'stock_spec.lua', 0)
    p:says('check ' .. p:path 'stock.lua', 0, 'command stock.add for users', 'query stock.list for users')
  end)
end)
