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
    p:background(('dev %s %s %s'):format(p:path 'stock.lua', P.dev_port(), options), 'dev', ('TMPDIR=%s '):format(p.dir))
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

  it('lead to a node that runs', function()
    local second = start '':match 'TIDELOCK_TO=[^,]+,([^,]+)'
    get('control', [[-d '{"do":"kill","node":1}']])
    p:wait('a link to node 2', function() return shown_links()[1].url:find(second, 1, true) end)
  end)

  it('lead to functions that admit users, which new writes only with --web', function()
    p:says('new plain --dir ' .. p.dir, 0)
    assert.not_matches('allow', p:read 'plain.lua', 1, true)
    p:says('test ' .. p:path 'stock_spec.lua', 0)
    p:says('check ' .. p:path 'stock.lua', 0, 'command stock.add for users', 'query stock.list for users')
  end)
end)
