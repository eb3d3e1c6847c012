-- On virtual time, a guarded talk continues from the state of its prompt, whatever the presenter has clicked there.
local P = require 'spec.support.processes'
local controls = require 'tools.cluster.controls'

-- At the prompt, each control applies to some node or link: node 4 is paused, node 5 is down, and 2 and 3 are cut.
local TALK = [[
local c = require 'tidelock.cluster' { nodes = 5, machines = { kv = 'examples/kv.lua' } }
c:guard()
c:hold_timeouts()
c:campaign(1)
assert(c:call('kv.set', 'a', 1))
c:pause(4)
c:kill(5)
c:cut(2, 3)
for round = 1, tonumber(arg[2]) do
  c:prompt('round ' .. round .. '.')
  assert(c:with { node = 1 }:call('kv.set', 'a', math.random(1000)))
end
c:report { trace = arg[1] }
c:note('Verdict')]]

local CLICKS = { { 'play' }, { 'step' } }
for verb in pairs(controls) do CLICKS[#CLICKS + 1] = { verb } end
table.sort(CLICKS, function(a, b) return a[1] < b[1] end)
CLICKS[#CLICKS + 1] = { 'kill', 'start', 'heal', 'pause' }

local TARGETS = { '"node":1,"a":1,"b":2', '"node":4,"a":2,"b":3', '"node":5' }

local p, url
before_each(function()
  p = P.new(1)
  url = ('http://127.0.0.1:%d/'):format(p.ports[1])
end)
after_each(function() p:close() end)

local function await(file, text) p:wait(text, function() return p:read(file):find(text, 1, true) end) end

local function post(verb, target)
  return select(2, P.sh(([[curl -sS -m 60 -d '{"do":"%s",%s}' %scontrol]]):format(verb, target or '"speed":100', url)))
end

local function click(verb)
  for _, target in ipairs(TARGETS) do
    if post(verb, target):find '"ok":true' then return end
  end
  error(('the control %s applies to no target'):format(verb))
end

local function present(words, mode)
  p:background(('run --mode %s --show=%d %s'):format(mode or 'sim', p.ports[1], words), 'show')
  await('show.said', url)
  P.sh(('curl -sN -m 300 %sevents > %s 2>&1 & true'):format(url, p:write('events', '')))
end

-- Returns what a page shows: the lines since it last started again.
local function page() return p:read 'events':match '.*("kind":"cluster".*)' end

describe('Next in a guarded talk on virtual time', function()
  for seed = 1, 3 do
    it(('undoes each control, in the output, the recording and the page (seed %d)'):format(seed), function()
      local words = ('--seed %d %s %%s %d'):format(seed, p:write('talk.lua', TALK), #CLICKS)
      local expected = p:says('run --mode sim ' .. words:format(p:path 'alone.trace'), 0)
      present(words:format(p:path 'shown.trace'))
      for round, verbs in ipairs(CLICKS) do
        await('show.said', ('round %d.'):format(round))
        if round == 1 then post 'speed' end
        for _, verb in ipairs(verbs) do click(verb) end
        if controls[verbs[1]] then p:wait('the click on the page', function() return page():find('"by_hand":true', 1, true) end) end
        click 'continue'
      end
      await('events', 'The script has ended')
      await('show.said', 'Ctrl-C.\n') -- its last line is written in two parts
      assert.equal(expected, (p:read 'show.said':gsub('  %[Enter%]', ''):gsub('[^\n]*http://[^\n]*\n', '')))
      local function without_messages(name) return (p:read(name):gsub('[^\n]*"kind":"message"[^\n]*\n', '')) end -- only a page asks for them
      assert.equal(without_messages 'alone.trace', without_messages 'shown.trace')
      assert.is_nil(page():find('by_hand', 1, true))
      assert.equal(#CLICKS, select(2, page():gsub('"kind":"prompt"', '')))
    end)
  end

  it("writes no file for the copy, and keeps the presenter's speed", function()
    present(p:write('talk.lua', [[
      local c = require 'tidelock.cluster' { machines = { kv = 'examples/kv.lua' } }
      c:guard()
      c:wait_equal()
      c:go(function()
        while c:node(3):alive() do c:sleep(100) end
        c:report { trace = arg[1] }
        c:note('reported')
      end)
      c:prompt('first')
      c:prompt('second')]]) .. ' ' .. p:path 'copy.trace')
    await('show.said', 'first')
    post('kill', '"node":3')
    post('speed', '"speed":7')
    await('events', 'reported')
    click 'continue'
    await('events', '"second"')
    assert.matches('"speed":7', page():match '.*("speed":%d+)')
    assert.is_nil(io.open(p:path 'copy.trace'))
  end)

  it('keeps the announced kill and time that Play lets pass, and outlives a task that a click makes fail', function()
    present(p:write('talk.lua', [[
      local c = require 'tidelock.cluster' { machines = { kv = 'examples/kv.lua' } }
      c:guard()
      c:wait_equal()
      local before = c:time()
      c:prompt('first')
      print('time has passed:', c:time() - before > 250)
      c:go(function() while true do c:sleep(100) assert(c:node(3):alive(), 'node 3 is missing') end end)
      local dead = c:prompt('second', { kill = 1 })
      print('dead:', dead.id, c:node(1):alive(), c:node(2):alive(), c:node(3):alive())]]))
    await('show.said', 'first')
    click 'play'
    post 'speed'
    click 'continue'
    await('show.said', 'second')
    post('kill', '"node":3')
    await('show.said', 'node 3 is missing')
    for _, id in ipairs { 2, 1, 2 } do assert.matches('"ok":true', post('kill', '"node":' .. id)) end
    click 'continue'
    await('show.said', 'dead:\t1\tfalse\ttrue\ttrue')
    assert.matches('time has passed:\ttrue', p:read 'show.said')
  end)
end)

describe('a prompt that announces a start', function()
  for _, case in ipairs { { 'sim', 'c:guard()' }, { 'live', 'c:guard()' }, { 'sim', '' }, { 'live', '' } } do
    it(('accepts the click, and keeps the node running (%s)'):format(table.concat(case, ' ')), function()
      present(p:write('talk.lua', "local c = require 'tidelock.cluster' { machines = { kv = 'examples/kv.lua' } }\n" .. case[2] .. [[

        c:wait_equal()
        c:kill(3)
        print('without a click:', c:prompt('first', { start = 3 }), c:node(3):alive())
        local started = c:prompt('second', { start = 3 })
        print('with a click:', started.id, started:alive())
        c:start(3)
        c:wait_equal()
        c:note('Verdict')]]), case[1])
      await('show.said', 'first')
      click 'continue'
      await('show.said', 'second')
      for _, verb in ipairs { 'start', 'kill', 'start' } do assert.matches('"ok":true', post(verb, '"node":3')) end
      click 'continue'
      await('show.said', 'Verdict')
      assert.matches('without a click:\tnil\tfalse.*with a click:\t3\ttrue', p:read 'show.said')
    end)
  end
end)

describe('a guarded talk on real processes', function()
  it("refuses clicks that would end the script's faults, but lets the presenter repair their own", function()
    present(p:write('talk.lua', [[
      local c = require 'tidelock.cluster' { machines = { kv = 'examples/kv.lua' } }
      c:guard()
      c:wait_equal()
      c:lose(0.01)
      c:prompt('first')
      c:heal()
      c:prompt('second')
      c:pause(2)
      c:kill(3)
      c:cut('2->3')
      c:prompt('third')]]), 'live')
    local function expect(text, target, verbs)
      for verb in verbs:gmatch '%S+' do assert.matches(text, post(verb, target)) end
    end
    local refusal, own = 'a fault that the script has caused', '"node":1,"a":2,"b":1'
    await('show.said', 'first')
    expect(refusal, own, 'heal')
    click 'continue'
    await('show.said', 'second')
    expect('"ok":true', own, 'cut heal continue')
    await('show.said', 'third')
    expect(refusal, '"node":2,"a":3,"b":2', 'resume kill cut reconnect heal')
    expect(refusal, '"node":3', 'start')
    expect('"ok":true', own, 'pause resume pause kill start cut reconnect')
  end)
end)
