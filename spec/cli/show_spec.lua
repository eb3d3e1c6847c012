-- `tidelock run --show` and the picture of `tidelock dev`, over real sockets.
local P = require 'spec.support.processes'
local sh = P.sh

local OPEN = "local c = require 'tidelock.cluster' { machines = { counter = 'examples/counter.lua' } }\n"
local TALK = OPEN .. [[
print('arguments', ...)
c:wait_equal()
local over, votes = false, 0
local load = c:go(function()
  while not over do votes = votes + (c:call('counter.add', 'votes') and 1 or 0) c:sleep(50) end
end)
c:step('Voting', function() c:prompt('<b>"Break" it') end)
over = true
load:wait()
c:wait_equal()
]]

describe('a shown script', function()
  local p, url
  before_each(function()
    p = P.new(1)
    url = ('http://127.0.0.1:%d/'):format(p.ports[1])
  end)
  after_each(function() p:close() end)

  local function await(file, text, from) p:wait(text, function() return p:read(file):find(text, from or 1, true) end) end

  local function http(path, words)
    local said = select(2, sh(("curl -sS -m 60 -w ' %%{http_code}' %s %s%s"):format(words or '', url, path)))
    return tonumber(said:sub(-3)), said:sub(1, -5)
  end

  local function control(body, reason)
    local status, said = http('control', ("-d '%s'"):format(body))
    assert.equal(reason and 409 or 200, status, said)
    assert.truthy(said:find(reason or '"ok":true', 1, true), said)
  end

  -- Starts the command, and a viewer that writes to the file `events` until the command ends.
  local function start(words, environment)
    p:background(words:gsub('PORT', p.ports[1]), 'show', environment)
    await('show.said', url)
    p:write('events', '')
    sh(('curl -sN -m 300 %sevents > %s 2>&1 & true'):format(url, p:path 'events'))
    await('events', 'data: ')
  end

  local function interrupt()
    sh('kill -INT ' .. p:read 'show.group':match '%d+')
    p:wait('the command ends', function() return sh('test -s ' .. p:path 'show.status') == 0 end)
    return tonumber(p:read 'show.status')
  end

  for _, mode in ipairs { 'live', 'sim' } do
    it('waits at a prompt under load, obeys controls and keeps its last picture, in mode ' .. mode, function()
      start(('run --mode %s %s one --show=PORT two'):format(mode, p:write('talk.lua', TALK)))
      if mode == 'sim' then
        await('events', '"pace"')
        control '{"do":"speed","speed":5}'
      else control('{"do":"hold"}', 'needs virtual time') end
      await('events', '<b>\\"Break\\" it')
      await('show.said', 'arguments\tone\ttwo\n')
      await('events', '"reply"', #p:read 'events')
      for _, case in ipairs { { '"kill","node":2' }, { '"kill","node":2', 'node 2 is not running' }, { '"start","node":2' },
        { '"start","node":2', 'already running' }, { '"resume","node":1', 'not paused' }, { '"pause","node":1' }, { '"resume","node":1' },
        { '"cut","a":1,"b":3' }, { '"reconnect","a":3,"b":1' }, { '"reconnect","a":3,"b":1', 'is not cut' }, { '"heal"' },
        { '"cut","a":1,"b":1', 'two different nodes' }, { '"kill","node":{"id":1}', 'name a node from 1 to 3' },
        { '"kill","node":4', 'name a node' }, { '"close"', 'no such control' }, { '"continue"' } } do
        control('{"do":' .. case[1] .. '}', case[2])
      end
      await('events', '"ended"')
      assert.equal(7, select(2, p:read 'events':gsub('"by_hand":true', '')))
      control('{"do":"kill","node":1}', 'the script has ended')
      assert.matches('"cluster".*"continued".*"ended"', (p:stream(url .. 'events', { { '"ended"' } })))
      assert.equal(0, interrupt())
    end)
  end

  it('shows several clusters, directs controls to each, and waits at the prompts of all', function()
    start('run --show=PORT ' .. p:write('two.lua', [[
      local cluster, options = require 'tidelock.cluster', { nodes = 1, machine = 'examples/counter.lua' }
      local a, b = cluster(options), cluster(options)
      a:prompt('of the first')
      b:prompt('of the second')
      a:note('alive: %s %s', a:node(1):alive(), b:node(1):alive())]]))
    await('events', 'of the first')
    control '{"do":"kill","node":1,"cluster":2}'
    control('{"do":"kill","node":1,"cluster":3}', 'not open')
    control '{"do":"continue"}'
    await('events', 'of the second')
    control '{"do":"continue"}'
    await('events', 'alive: true false')
    local late = p:stream(url .. 'events', { { '"ended"' } })
    assert.equal(2, select(2, late:gsub('"kind":"cluster"', '')))
    assert.matches('"cluster":2', late:match '{[^{]*of the second[^}]*}')
    assert.equal(0, interrupt())
  end)

  it('refuses other origins, foreign hosts and malformed controls', function()
    start('run --show=PORT ' .. p:write('fails.lua', "error('no luck')"))
    await('events', 'no luck')
    for words, status in pairs { ["-d {} -H 'Origin: http://other.invalid'"] = 403, ["-d {} -H 'Origin: http://127.0.0.1'"] = 403,
      ["-d {} -H 'Host: other.invalid'"] = 403, ["-d '{\"do\":\"heal\"}' -H 'Origin: " .. url:sub(1, -2) .. "'"] = 409,
      [''] = 405, ['-d {'] = 400, ['-d []'] = 400, ['-d ' .. ('x'):rep(1025)] = 413 } do
      assert.equal(status, (http('control', words)), words)
    end
    assert.equal(403, (http('events', "-H 'Sec-Fetch-Site: cross-site'")))
    assert.equal(404, (http 'script.lua'))
    p:says(('run --show=%d -e ""'):format(p.ports[1]), 75, 'choose another')
    assert.equal(1, interrupt())
  end)

  it('holds and steps virtual time, and prints what it prints unwatched', function()
    local file = p:write('run.lua', OPEN .. [[
      c:step('Working', function()
        for round = 1, 60 do
          c:wait_leader { not_node = c:leader():kill() }
          c:note('%s %s', c:call('counter.add', 'votes'), math.random(1000))
          for _, n in ipairs(c:nodes()) do if not n:alive() then n:start() end end
          c:sleep(1500 + round) -- long enough for the controls below to arrive
        end
      end)]])
    start('run --mode sim --show=PORT ' .. file)
    await('events', 'Working')
    control '{"do":"hold"}'
    control('{"do":"kill","node":1}', 'in the middle of a step')
    control '{"do":"heal"}'
    control('{"do":"speed","speed":0}', 'speed is a number')
    await('events', '"paused":true')
    local held = #p:read 'events'
    control '{"do":"step"}'
    await('events', '"paused":true', held)
    local stepped, events = p:read 'events':sub(held), 0 -- where the hold fell decides which kind of line ends the step
    local routine = { pace = true, request = true, reply = true, progress = true }
    for kind in stepped:gmatch '"kind":"(%a+)"' do events = events + (routine[kind] and 0 or 1) end
    assert.is_true(events > 0, stepped)
    control '{"do":"speed","speed":100}'
    control '{"do":"play"}'
    await('show.said', 'The final picture')
    assert.equal(p:says('run --mode sim ' .. file, 0), p:read 'show.said':match '^[^\n]*\n(.*)The final picture')
  end)

  describe('at a prompt on virtual time', function()
    local PARKED = OPEN .. [[
      assert(c:session { ttl = 3000 })
      local old = c:leader()
      c:partition({ old }, 'rest')
      local call = c:go(function() return c:with { node = old }:call('counter.add', 'votes') end)
      c:sleep(50)
      c:prompt('Cut off')
      c:note('%s', old:status().role)
      c:note('%s', select(2, call:wait()).code)
      c:heal()
      c:wait_equal()
      c.recording:follow(function(line)
        if line.kind ~= 'message' and line.kind ~= 'logs' then print(line.at, line.kind, line.node, line.term) end -- only for viewers
      end)]]

    for _, polls in ipairs { 0, 20 } do
      it(('gives the events of an unwatched run, after a pause of %d requests'):format(polls), function()
        local file = p:write('parked.lua', PARKED)
        start('run --mode sim --show=PORT ' .. file)
        control '{"do":"speed","speed":100}'
        await('events', '"paused":true')
        for _ = 1, polls do control('{"do":"resume","node":1}', 'not paused') end
        control '{"do":"continue"}'
        await('show.said', 'The final picture')
        assert.equal(p:says('run --mode sim ' .. file, 0), (p:read 'show.said':match '^[^\n]*\n(.*)The final picture':gsub('  %[Enter%]', '')))
      end)
    end

    it('steps, runs after a fault by hand, and stands again at the next prompt', function()
      start('run --mode sim --show=PORT ' .. p:write('hand.lua', OPEN .. [[
        c:prompt('Kill node ' .. c:leader().id) c:sleep(10) c:prompt('Again') c:sleep(10)]]))
      await('events', '"paused":true')
      local seen = #p:read 'events'
      control(('{"do":"kill","node":%s}'):format(p:read 'events':match 'Kill node (%d)'))
      await('events', '"role":"leader"', seen)
      for _, verb in ipairs { 'continue', 'step' } do
        seen = #p:read 'events'
        control(('{"do":"%s"}'):format(verb))
        await('events', '"paused":true', seen)
      end
      control '{"do":"continue"}'
      await('show.said', 'The final picture')
    end)
  end)

  it('summarizes calls that are too many to read, and keeps their total', function()
    start('run --mode sim --show=PORT ' .. p:write('load.lua', OPEN .. [[
      local loads = {}
      for i = 1, 50 do loads[i] = c:go(function() for _ = 1, 10 do assert(c:call('counter.add', 'votes')) end end) end
      for _, load in ipairs(loads) do load:wait() end]]))
    await('events', '"ended"')
    local lines, total = 0, 0
    for reply in p:read 'events':gmatch '{[^{}]*"kind":"reply"' do lines, total = lines + 1, total + (reply:match '"count":(%d+)' or 1) end
    assert.equal(500, total)
    assert.is_true(lines < 250, lines)
    assert.matches('{"count":[^{}]*"args":%["votes"%]', p:read 'events')
  end)

  it('publishes a rare call under load with its name', function()
    start('run --mode sim --show=PORT ' .. p:write('load.lua', OPEN .. [[
      for _ = 1, 50 do c:go(function() for _ = 1, 10 do c:call('counter.add', 'votes') end end) end
      c:sleep(1)
      assert(c:with { name = 'Ann' }:call('counter.add', 'rare'))
      assert(not c:call('counter.nothing', 'refused'))]]))
    await('events', '"ended"')
    for _, text in ipairs { '"client":"Ann"', '"name":"counter.nothing"', '"args":["refused"]' } do
      assert.truthy(p:read 'events':find(text, 1, true), text)
    end
  end)

  it('does not wait at a prompt without an audience', function()
    local file = p:write('talk.lua', TALK)
    p:says('run --mode sim ' .. file .. ' -- --show < /dev/null', 0, '"Break" it\n', 'arguments\t--\t--show\n')
    p:says(('run %s --show'):format(p:write('own.lua', "print(arg[1] == '--show')")), 0, 'true')
    p:says('sim ' .. file .. ' --seeds 1..2', 0, 'none failed')
  end)

  it('waits for Enter on a terminal', function()
    if not P.has_terminals() then return pending 'there are no terminals' end
    local file, said = p:write('key.lua', OPEN .. "c:prompt('Ready') print('went on')"), p:write('said', '')
    sh(([[(sh spec/support/await.sh grep -q Enter %s; cp %s %s; echo) |
      timeout 100 script -qefc '%s run --mode sim %s' %s]]):format(said, said, p:path 'before', P.BIN, file, said))
    assert.matches('Ready  %[Enter%]', p:read 'before')
    assert.falsy(p:read 'before':find 'went on')
    assert.matches('went on', p:read 'said')
  end)

  it('goes on while a viewer reads nothing, and bounds viewers and old lines', function()
    p:says('run ' .. p:write('stuck.lua', ([[
      local sys, audience, sockets = require 'tidelock.sys', require 'cli.audience'.new(), {}
      audience:listen(%d)
      for i = 1, 17 do
        sockets[i] = assert(sys.connect('127.0.0.1', %d, 10))
        sockets[i]:send 'GET /events HTTP/1.1\r\nHost: localhost\r\n\r\n'
        local answer
        repeat audience.link('poll', '1') answer = sockets[i]:receive(-1) until answer
        assert(answer:find(i <= 16 and '^HTTP/1.1 200' or '^HTTP/1.1 503'))
      end
      audience.link('line', '"first"', 'cluster')
      audience.link('line', '"leads"', 'state 1')
      for _ = 1, 400 do
        audience.link('line', '{' .. ('1'):rep(100000), 'reply')
        audience.link('poll', '0')
      end
      assert(#audience.viewers == 0)
      local kept = table.concat(audience.backlog:lines())
      assert(#kept < 5e6 and kept:find '^"first""leads"')
      assert(kept:match '"count":(%%d+)' + #audience.backlog:lines() - 3 == 400)]]):format(p.ports[1], p.ports[1])), 0)
  end)

  it('is what dev serves, which deploys after a kill by hand and saves the controls as a script', function()
    local source = select(2, sh 'cat examples/counter.lua')
    p:write("it's.lua", source)
    start(('dev "counter=%s" --show PORT %s'):format(p:path "it's.lua", P.dev_port()), 'TMPDIR=' .. p.dir .. ' ')
    control '{"do":"cut","a":1,"b":2}'
    control '{"do":"kill","node":1}'
    p:write('new', source .. '-- saved\n')
    os.rename(p:path 'new', p:path "it's.lua")
    control '{"do":"reconnect","a":1,"b":2}'
    await('show.said', 'counter deployed again')
    local status, script = http 'script.lua'
    assert.equal(200, status)
    assert.equal(130, interrupt())
    for _, mode in ipairs { 'sim', 'live' } do
      p:says(('run --mode %s %s'):format(mode, p:write('saved.lua', (script:gsub('sleep%(%d+', 'sleep(1')))), 0, 'Cut nodes 1 and 2',
        'Kill node 1', 'Reconnect nodes 1 and 2')
    end
  end)
end)
