-- Files of the operator's for browsers (--http-files), without a browser. `make test-page` shows examples/guests.html in one.
local P = require 'spec.support.processes'

describe('--http-files', function()
  local p
  local image = '\137PNG\r\n\0no line end'

  setup(function()
    p = P.new(2)
    P.sh(('mkdir -p "%s" %s %s'):format(p:path 'shown/deep er', p:path 'shown/.git', p:path 'empty'))
    p:write('shown/index.html', '<p>front')
    p:write('shown/main.js', 'export {}\n')
    p:write('shown/deep er/a.png', image)
    p:write('shown/.git/config', 'secret')
    for _, name in ipairs { 'a.JPG', 'a.mp4', 'a.Pdf', 'a.bin' } do p:write('shown/' .. name, 'bytes') end
    p:write('secret.txt', 'secret')
    P.sh(('ln -s ../secret.txt %s'):format(p:path 'shown/link.txt'))
    for _, folder in ipairs { 'docs', 'docs/v1.2', 'a:b', 'c d' } do
      P.sh(('mkdir "%s"'):format(p:path('shown/' .. folder)))
      p:write('shown/' .. folder .. '/index.html', '<p>in ' .. folder)
    end
    p:write('shown/app.html', '<!DOCTYPE html><script src=main.js></script>')
    p:start(1, 'n1', ('--http-files %s --machine examples/kv.lua --cluster %s'):format(p:path 'shown', p.line))
    p:start(2, 'n2', '--machine examples/kv.lua --cluster ' .. p.line)
    p:ready()
  end)
  teardown(function() p:close() end)

  -- -> status, body, head
  local function get(path, id, words)
    local _, body = P.sh(("curl -sS --path-as-is -m 60 -D %s %s 'http://127.0.0.1:%d%s' 2>&1"):format(p:path 'head', words or '',
      p.ports[id or 1], path))
    local head = p:read 'head'
    return tonumber(head:match '^HTTP/1.1 (%d+)'), body, head
  end

  it('shows the files of a folder, as they are', function()
    local status, body, head = get '/files/'
    assert.same({ 200, '<p>front' }, { status, body })
    assert.truthy(head:find('Content-Type: text/html; charset=utf-8\r\n', 1, true), head)
    assert.truthy(head:find("Content-Security-Policy: frame-ancestors 'self'\r\n", 1, true), head)
    status, body, head = get '/files/main.js?v=1'
    assert.same({ 200, 'export {}\n' }, { status, body })
    assert.truthy(head:find('Content-Type: text/javascript', 1, true), head)
    assert.equal(image, (select(2, get '/files/deep%20er/a.png')))
    assert.equal(405, (get('/files/', 1, '--json []')))
  end)

  it('gives each file an entity tag, and answers conditions', function()
    local function tag_of(path, id, words) return select(3, get(path, id, words)):match 'ETag: ("%x+")\r\n' end
    assert.equal(assert(tag_of('/client.js', 1)), tag_of('/client.js', 2))
    assert.is_nil(tag_of '/livez')
    for _, path in ipairs { '/files/main.js', '/client.js', '/page/index.html' } do
      local tag = tag_of(path)
      for field, expected in pairs { ['If-None-Match: %s'] = 304, ['If-None-Match: "a,b", W/%s'] = 304, ['If-None-Match: *'] = 304,
        ['If-None-Match: ' .. tag_of '/files/'] = 200, ['If-Match: %s'] = 200, ['If-Match: W/%s'] = 412 } do
        local status, body, head = get(path, 1, ("-H '%s'"):format(field:format(tag)))
        assert.same({ expected, expected == 304 }, { status, body == '' }, field)
        assert.equal(expected ~= 412, head:find('Cache-Control: no-cache\r\nVary: Accept, Origin\r\nETag: ' .. tag, 1, true) ~= nil, head)
      end
    end
  end)

  it("redirects a folder's address to the one with a final slash", function()
    for path, location in pairs { docs = './docs/', ['docs?a=b/c&d'] = './docs/?a=b/c&d', ['docs/v1.2'] = './v1.2/', ['a:b'] = './a:b/',
      ['c%20d'] = './c%20d/' } do
      for _, words in ipairs { '', "-H 'If-None-Match: *'", [[-H 'If-Match: "a"']] } do
        local status, body, head = get('/files/' .. path, 1, words)
        assert.same({ 307, '', location }, { status, body, head:match '\nLocation: (%S+)' })
      end
      assert.equal('<p>in ' .. path:match '^[^?]*':gsub('%%20', ' '), (select(2, get('/files/' .. path, 1, '-L'))))
    end
    assert.equal(307, (get('/files/docs', 1, '--head')))
    assert.equal(405, (get('/files/docs', 1, '--json []')))
  end)

  it('shows nothing else', function()
    for _, path in ipairs { 'none.html', '../secret.txt', '%2e%2e/secret.txt', '.git/config', 'link.txt', 'deep%20er', 'deep%20er/', '%zz',
      'main.js/', '/main.js', 'main.js%00' } do
      local status, body = get('/files/' .. path)
      assert.equal(404, status, path)
      assert.truthy(body:find('no such file among those of --http-files', 1, true), body)
    end
    local status, body = get('/files/index.html', 2)
    assert.equal(404, status)
    assert.truthy(body:find('start it with --http-files', 1, true), body)
  end)

  it('knows the types of media, in either case', function()
    for ending, expected in pairs { JPG = 'image/jpeg', mp4 = 'video/mp4', Pdf = 'application/pdf', bin = 'application/octet-stream' } do
      local _, _, head = get('/files/a.' .. ending)
      assert.equal(expected, head:match 'Content%-Type: (%S+)')
    end
  end)

  it('answers deep links with the page of --http-fallback, but not missing assets', function()
    local other = P.new(1)
    finally(function() other:close() end)
    local flags = ('--http-files %s --http-fallback '):format(p:path 'shown')
    other:says(('start --id 1 --data %s --listen 127.0.0.1:%d %sapp.htm'):format(other:path 'n', other.ports[1], flags), 2, 'an .html file')
    other:start(1, 'n1', flags .. 'app.html --machine examples/kv.lua --cluster ' .. other.line)
    other:ready()
    local function open(path, accept)
      return (select(2, P.sh(("curl -sf -m 60 -H 'Accept: %s' http://127.0.0.1:%d/files/%s"):format(accept, other.ports[1], path))))
    end
    for path, base in pairs { board = '', ['board/7?a=b/c'] = '<base href="../">', ['v1.2/users/'] = '<base href="../../">' } do
      assert.equal('<!DOCTYPE html>' .. base .. '<script src=main.js></script>', open(path, '*/*'))
    end
    assert.equal('<p>in docs', (select(2, P.sh(('curl -sfL -m 60 http://127.0.0.1:%d/files/docs'):format(other.ports[1])))))
    for _, path in ipairs { 'users/ann.lee', 'preview/b.pdf', 'preview/b.JPG' } do assert.matches('<script', open(path, 'text/html')) end
    assert.same({ '', '', '', 'export {}\n' },
      { open('gone.js', 'text/html'), open('board/a.png', '*/*'), open('font.ttf', '*/*'), open('main.js', 'text/html') })
  end)

  it('lets pages that a member shows call this node, and no others', function()
    local function allows(origin, id)
      return get('/v1/kv/count', id, ('-H "Origin: %s"'):format(origin)) == 200
        and p:read 'head':find('Access-Control-Allow-Origin: *', 1, true) ~= nil
    end
    local other = p.ports[2]
    for _, host in ipairs { '127.0.0.1', 'localhost' } do assert.is_true(allows(('http://%s:%d'):format(host, other)), host) end
    for _, origin in ipairs { 'http://127.0.0.1', 'https://127.0.0.1:' .. other, 'http://127.0.0.2:' .. other, 'http://evil.example:' .. other,
      'http://localhost:' .. other .. '0', 'null', 'http://', 'http://localhost:' } do
      assert.is_false(allows(origin), origin)
    end
    assert.is_false(allows('http://127.0.0.1:' .. p.ports[1], 2)) -- it was not told
  end)

  it('reads them again at SIGHUP, or leaves them as they were', function()
    local function signalled(path, text)
      P.sh('kill -HUP ' .. p.pids[1].pid)
      p:wait(text, function() return select(2, get(path)):find(text, 1, true) end)
    end
    p:write('shown/index.html', '<p>changed')
    p:write('shown/new.txt', 'new')
    signalled('/files/', 'changed')
    assert.equal('new', (select(2, get '/files/new.txt')))
    P.sh(('mv %s %s'):format(p:path 'shown', p:path 'moved'))
    P.sh('kill -HUP ' .. p.pids[1].pid)
    p:wait('a word on it', function() return p:read 'n1.log':find('--http-files cannot be read', 1, true) end)
    assert.equal('new', (select(2, get '/files/new.txt')))
  end)

  it('leaves out secrets and data, also those that appear later, and doctor names them', function()
    local site = p:path 'site'
    P.sh(('mkdir -p %s/dev'):format(site))
    p:says(('key new %s/a.key'):format(site), 0)
    local key, token = p:read 'site/a.key', p:says('token add anna --role admin', 0):match 'tidelock_%x+'
    p:write('site/main.js', ('const key = `\n%s`, token = "%s"\n'):format(key, token))
    p:write('site/public.json', '{"keys":[{"kty":"EC","x":"AQAB"}]}')
    p:write('site/public.crt', (select(2, p:run(('key cert %s/a.key'):format(site)))))
    p:stop(2)
    P.sh(('mv %s %s/data'):format(p:path 'n2', site))
    p:start(2, 'site/data', '--http-files ' .. site)
    p:ready()
    assert.matches('does not serve: [^\n]*a%.key, [^\n]*data/', (select(2, p:run 'doctor')))
    p:says(('backup %s/backup'):format(site), 0)
    P.sh(('cd %s && truncate -s 17M backup && openssl pkey -in a.key -outform DER -out der'):format(site))
    local secrets = { token = token .. '\n', login = 'eyJhbGciOiJFUzI1NiJ9.e30.c2ln', bag = 'Bag Attributes\n' .. key,
      jwk = '{"kty":"EC","d":"AQAB"}', ['dev/tidelock-dev.json'] = '{}', ['dev/env'] = 'x', ['data/notes'] = 'x' }
    for name, text in pairs(secrets) do p:write('site/' .. name, text) end
    p:write('site/new.txt', 'new')
    P.sh('kill -HUP ' .. p.pids[2].pid)
    p:wait('the reload', function() return get('/files/new.txt', 2) == 200 end)
    for name in pairs(secrets) do assert.equal(404, get('/files/' .. name, 2), name) end
    for _, name in ipairs { 'a.key', 'der', 'backup', 'data/identity' } do assert.equal(404, get('/files/' .. name, 2), name) end
    for _, name in ipairs { 'main.js', 'public.json', 'public.crt' } do assert.equal(200, get('/files/' .. name, 2), name) end
  end)

  it('is refused if there is nothing to show, or too much', function()
    local start = ('start --id 1 --data %s --listen 127.0.0.1:%d --http-files '):format(p:path 'n3', p.ports[1])
    p:says(start .. p:path 'none', 2, 'none: No such file or directory')
    p:says(start .. p:path 'empty', 2, 'empty: there are no files')
    P.sh(('truncate -s 17M %s'):format(p:path 'empty/large'))
    p:says(start .. p:path 'empty', 2, 'a node shows at most 16 MiB of files')
    p:says(start .. p:path 'empty/large', 2, 'a node shows at most 16 MiB of files')
  end)
end)
