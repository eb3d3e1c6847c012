-- What the server of dev's page answers. spec/live/page/dev.mjs uses the page in a browser.
local P = require 'spec.support.processes'

describe("dev's page", function()
  local p, url, to
  setup(function()
    p = P.new(0)
    p:background('dev examples/kv.lua --nodes 2', 'dev', ('TMPDIR=%s '):format(p.dir))
    p:wait('dev is ready', function() return p:read 'dev.said':find 'In a browser' end)
    url, to = p:read 'dev.said':match 'In a browser, (%S+)', p:read 'dev.said':match 'TIDELOCK_TO=(%S+)'
  end)
  teardown(function()
    P.sh('kill -INT ' .. p:read 'dev.group':match '%d+')
    p:wait('dev has ended', function() return io.open(p:path 'dev.status') end)
    p:close()
  end)

  local function get(path, options) return (select(2, P.sh(('curl -si -m 60 %s %s%s'):format(options or '', url, path)))) end

  it('frames the forms, which can reach every node', function()
    assert.matches(('data-nodes="%s"'):format(to), get '', 1, true)
    assert.matches("frame-ancestors 'none'", get '', 1, true)
    assert.matches("frame-ancestors 'self'", get 'node', 1, true)
    for address in to:gmatch '[^,]+' do assert.matches('ws://' .. address, get 'node', 1, true) end
  end)

  it('names its project, with the id that an open page compares', function()
    local project = get 'project.json'
    assert.matches('"name":"[^"]*: kv%.lua"', project)
    assert.matches(('data-project="%s"'):format(project:match '"id":"(%x+)"'), get '', 1, true)
  end)

  it('refuses other sites', function()
    assert.matches('^HTTP/1.1 403', get('node', '-H "Sec-Fetch-Site: cross-site" -H "Sec-Fetch-Dest: iframe"'))
    assert.matches('^HTTP/1.1 403', get('control', [[-H "Origin: http://site.example" -d '{"do":"kill","node":1}']]))
  end)

  it('counts the calls of any client, and names a refused one', function()
    p:says(('repl --to %s < %s'):format(to, p:write('lines', ('kv.set a 1\n'):rep(30))), 0)
    p:run('query kv.get missing --to ' .. to)
    p.binary = 'curl'
    p:background(('-sN %sevents'):format(url), 'events')
    p.binary = P.BIN
    p:wait('the calls', function()
      local events, count = p:read 'events.said', 0
      for line in events:gmatch '%b{}' do
        if line:find '"name":"kv.set"' and line:find '"kind":"reply"' then count = count + line:match '^{"count":(%d+)' end
      end
      return count == 30 and events:find '"code":"NOT_FOUND"'
    end)
  end)
end)
