-- The lab without a browser: `tidelock lab`, and its WebAssembly under Node.js against the binary. spec/live/page/lab.mjs has the browser.
-- Needs: tools node
local P = require 'spec.support.processes'

describe('the lab', function()
  local p, url

  setup(function()
    p = P.new(1)
    p:write('mine.txt', '# Mine <b>.\nnodes 2\n\n# First\ncampaign 1 # goes\nexpect 1 pre-candidate\nstabilize\n')
    p:background(('lab %s --port %d --json'):format(p:path 'mine.txt', p.ports[1]), 'lab')
    url = ('http://127.0.0.1:%d/page/'):format(p.ports[1])
    assert.equal(0, (P.sh(('curl -s -o /dev/null --retry 30 --retry-connrefused --retry-delay 1 %slab.html'):format(url))))
  end)

  teardown(function() p:close() end)

  -- -> status, body, head
  local function get(name, words)
    local _, body = P.sh(("curl -sS -m 60 -D %s %s '%s%s' 2>&1"):format(p:path 'head', words or '', url, name))
    return tonumber(p:read 'head':match '^HTTP/1.1 (%d+)'), body, p:read 'head'
  end

  local function check(name)
    local code, said = P.sh(('node spec/cli/lab/wasm.mjs %s %s %s %s 2>&1'):format(name, url, p.dir, P.BIN))
    assert.equal(0, code, said)
    return said
  end

  it('plays every scenario in WebAssembly as the binary does: the same transcript, and the same state after each step', function()
    local files = 'src/tools/lab/tour/*.txt spec/scenario/*.txt'
    local code, said = P.sh(('%s run spec/cli/lab/native_states.lua %s %s 2>&1'):format(P.BIN, p.dir, files))
    assert.equal(0, code, said)
    local lessons, states = check 'scenarios':match '^(%d+) lessons, (%d+) states'
    assert.equal(tonumber((select(2, P.sh(('ls %s | wc -l'):format(files))))), tonumber(lessons))
    assert.truthy(tonumber(states) > 2000, states)
  end)

  it('saves a play from a seed, or out of a lesson, as a scenario that gives the same in the binary', function()
    assert.truthy(tonumber(check 'seeds':match '^(%d+) lines') > 500)
  end)

  it('does so for more seeds and longer plays #long', function() assert.truthy(tonumber(check 'moreSeeds':match '^(%d+) lines') > 1500) end)

  it('loses a committed entry in the tour where the rule is off, and only there', function() check 'tour' end)

  it('ends a play at its limit, tells of a failed CHECK, and goes on after a step back', function() check 'limits' end)

  it('says where it is, and lets its page alone compile WebAssembly', function()
    assert.equal(('{"url":"%slab.html#own-1"}\n'):format(url), p:read 'lab.said')
    assert.truthy(select(3, get 'lab.html'):find("script-src 'self' 'wasm-unsafe-eval';", 1, true))
    assert.truthy(select(3, get 'run.html'):find("script-src 'self';", 1, true))
    assert.truthy(select(3, get '..'):find('\r\nLocation: /page/lab.html\r\n', 1, true))
  end)

  it("makes steps of a user's file, and reads it anew each time", function()
    local _, lesson = get 'lessons/own-1.json'
    assert.truthy(lesson:find('{"first":1,"last":2,"code":"nodes 2","text":"Mine <b>.","calls":[["new",', 1, true), lesson)
    assert.truthy(lesson:find('{"first":4,"last":6,"code":"campaign 1","text":"First\\ngoes","calls":[["say","> campaign 1"],["pass",1,', 1,
      true), lesson)
    for text, wanted in pairs { ['campaign 1\nexpect 1 leader\n'] = { 200, '"failed":"' .. p:path 'mine.txt' .. ':2: node 1 is a pre' },
      ['campaing 1\n'] = { 422, 'mine.txt:1: campaing is no verb' }, ['# only this\n'] = { 200, '"title":"only this"' },
      ['set heartbeat 1\nrun 10000000\n'] = { 422, 'mine.txt:2: a lesson has at most' } } do
      p:write('mine.txt', text)
      local status, body = get 'lessons/own-1.json'
      assert.equal(wanted[1], status, body)
      assert.truthy(body:find(wanted[2], 1, true), body)
    end
  end)

  it('refuses what is no request for a file of the lab', function()
    assert.equal(404, (get('../lua/cli/main.lua', '--path-as-is')))
    assert.equal(404, (get 'lessons/own-2.json'))
    assert.equal(405, (get('lab.html', '-X POST')))
    assert.equal(403, (get('lessons/own-1.json', "-H 'Host: other.invalid'")))
    assert.equal(431, (get('lab.html', ("-H 'Long: %s'"):format(('x'):rep(17000)))))
  end)

  it('answers a changed request with HTTP, or waits for more', function()
    p:write('fuzz.lua', [[
      local server, seen = require 'cli.file_server', {}
      math.randomseed(1)
      for _ = 1, 20000 do
        local input = 'GET /page/lab.html?a=1 HTTP/1.1\r\nHost: localhost:7300\r\nAccept: */*\r\n\r\n'
        for _ = 1, math.random(3) do
          local at = math.random(#input)
          input = input:sub(1, at - 1) .. string.char(math.random(0, 255)):rep(math.random(0, 2)) .. input:sub(at + math.random(0, 3))
        end
        local answer = server.answer(input, function(path) return { status = 200, body = assert(path:match '^/[^%s?]*$') } end)
        seen[answer and assert(answer:match '^HTTP/1%.1 (%d+) ') or 'waits'] = true
      end
      assert(seen['200'] and seen['400'] and seen['403'] and seen['405'] and seen.waits)]])
    local code, said = P.sh(('%s run %s 2>&1'):format(P.BIN, p:path 'fuzz.lua'))
    assert.equal(0, code, said)
  end)

  it('says what is wrong with a file or a port', function()
    for words, wanted in pairs { [p:write('bad.txt', 'nodes 9\n')] = { 78, 'bad.txt:1: nodes wants a whole number from 1 to 7' },
      [p:path 'none.txt'] = { 78, 'none.txt' }, ['examples/kv.lua'] = { 2, 'a scenario ends in .txt' },
      ['--port 0'] = { 2, 'expects a whole number' }, ['--port ' .. p.ports[1]] = { 75, 'choose another with --port' } } do
      local code, said = P.sh(('timeout 60 %s lab %s 2>&1'):format(P.BIN, words))
      assert.equal(wanted[1], code, said)
      assert.truthy(said:find(wanted[2], 1, true), said)
    end
  end)
end)
