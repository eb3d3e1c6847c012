-- The page at `/`, without a browser: its files as a node serves them. spec/live/page/in_browser.lua uses it (make test-page).
-- Needs: tools
local P = require 'spec.support.processes'

local TYPES = { html = 'text/html; charset=utf-8', js = 'text/javascript; charset=utf-8', css = 'text/css; charset=utf-8',
  svg = 'image/svg+xml' }

describe('the page', function()
  local p
  local files = {}
  setup(function()
    for name in select(2, P.sh 'ls -p src/web | grep -v /'):gmatch('%S+') do
      files[name] = assert(io.open((name == 'client.js' and 'build/src/web/' or 'src/web/') .. name, 'rb')):read('*a')
    end
    p = P.new(1)
    p:start(1, 'n1', '--machine examples/kv.lua --cluster ' .. p.line)
    p:ready()
  end)
  teardown(function() p:close() end)

  -- -> status, type, policy, body
  local function get(path, words)
    local _, said = P.sh(("curl -sS -m 60 -D %s %s 'http://127.0.0.1:%d%s' 2>&1"):format(p:path 'head', words or '', p.ports[1], path))
    local head = p:read 'head'
    return tonumber(head:match('^HTTP/1.1 (%d+)')), head:match('Content%-Type: ([^\r]+)'),
      head:match('Content%-Security%-Policy: ([^\r]+)'), said
  end

  it('is at / for a browser; others get a text', function()
    local status, kind, policy, body = get('/', "-H 'Accept: text/html,application/xhtml+xml;q=0.9,*/*;q=0.8'")
    assert.same({ 200, TYPES.html, files['index.html'] }, { status, kind, body })
    assert.truthy(policy:find("default-src 'none'; script-src 'self';", 1, true), policy)
    assert.falsy(policy:find('unsafe', 1, true))
    status, kind, policy, body = get '/'
    assert.same({ 200, 'text/plain; charset=utf-8' }, { status, kind, policy })
    assert.truthy(body:find('This is a tidelock node.', 1, true), body)
    assert.equal(405, (get('/', "-H 'Accept: text/html' --json '[]'")))
  end)

  it('has each file under its type', function()
    for name, text in pairs(files) do
      local status, kind, policy, body = get('/page/' .. name)
      assert.same({ 200, TYPES[name:match('%.(%w+)$')], text }, { status, kind, body }, name)
      assert.truthy(policy, name)
    end
    assert.equal(files['client.js'], select(4, get '/client.js'))
    for _, path in ipairs { '/page/', '/page/none.js', '/page/../main.js', '/page/../../lua/cli/main.lua', '/page/main.js/' } do
      assert.equal(404, (get(path, '--path-as-is')), path)
    end
  end)

  it('keeps no memory for the files that it has served', function()
    local function file_kib() return tonumber(select(2, P.sh(('cat /proc/%d/status'):format(p.pids[1].pid))):match 'RssFile:%s*(%d+)') end
    local urls = {}
    for name in select(4, get '/page/lessons.json'):gmatch '"name":"([^"]+)"' do
      urls[#urls + 1] = ('http://127.0.0.1:%d/page/lessons/%s.json'):format(p.ports[1], name)
    end
    local before = file_kib()
    assert.truthy(tonumber((select(2, P.sh('curl -sf -m 60 ' .. table.concat(urls, ' ') .. ' | wc -c')))) > 1e6)
    assert.truthy(file_kib() < before + 500, file_kib() - before)
  end)

  it('names only files that are there, and no other site', function()
    local served_at_root = { ['index.html'] = true, ['show.html'] = true }
    for name, text in pairs(files) do
      for file in text:gmatch("from '%./([^']+)'") do assert.truthy(files[file], name .. ' imports ' .. file) end
      for file in text:gmatch(' [hs]r[ec]f?="([^"#]+)"') do
        local is_route = file == '../' or name == 'show.html' and file == 'script.lua'
        assert.truthy(is_route or files[served_at_root[name] and file:match '^page/(.*)' or file], name .. ' names ' .. file)
      end
      assert.is_nil(text:match '[(,=] ?[\'"`]/[vpm][1ae][^\n]*', name) -- lost below the prefix of a proxy
      for address in text:gmatch('%w+://[^\'"`%s]+') do
        assert.truthy(address == 'http://www.w3.org/2000/svg' or address:find('^http://%${'), name .. ' names ' .. address)
      end
    end
  end)

  it('takes the header and the palette of every page from one style sheet', function()
    for name, text in pairs(files) do
      if name:find '%.html$' then
        assert.truthy(text:match('<link rel="stylesheet" href="([^"]+)"'):find 'style%.css$', name)
        assert.truthy(text:find '<header class="top">%s*<%w+ class="brand">tidelock', name)
      elseif name ~= 'style.css' then
        for variable in files['style.css']:gmatch '%-%-%a+:' do assert.falsy(text:find(variable, 1, true), name .. ' sets ' .. variable) end
      end
    end
  end)

  it('has lines that fit', function()
    for name, text in pairs(files) do
      for line in text:gmatch '[^\n]+' do assert.truthy(#line <= 144 or name == 'icon.svg', name .. ': ' .. line) end
    end
  end)

  it('never makes markup of a text, and needs no inline script or style', function()
    for name, text in pairs(files) do
      for _, word in ipairs { 'innerHTML', 'outerHTML', 'insertAdjacentHTML', 'document%.write', 'DOMParser', 'setHTML',
        'createContextualFragment', '%f[%w]eval%f[%W]', 'new Function', ' on%w+="', ' style="', '<style', '<script>' } do
        assert.falsy(text:find(word), name .. ' has ' .. word)
      end
    end
  end)
end)
