-- The options of c:step: what they record, and how they pace a page.
local P = require 'spec.support.processes'
local pace = require 'tools.cluster.pace'

local OPEN = "local c = require 'tidelock.cluster' { machines = { kv = 'examples/kv.lua' } }\n"
local TALK = OPEN .. [[
c:wait_equal()
c:step('plain')
c:step('words', nil, { focus = 'nodes logs' })
print(c:step('slow', function() return assert(c:call('kv.set', 'a', 1)) and 'result', nil, 3 end, { focus = { 'code' }, speed = 0.2 }))
print(pcall(c.step, c, 'fails', function() error('no luck', 0) end, { speed = 0.5 }))
c:sleep(500)
c:report { trace = arg[1] }
c:note('Verdict')]]

describe('c:step', function()
  local p
  before_each(function() p = P.new(1) end)
  after_each(function() p:close() end)

  local function run(mode, source, ...)
    return p:says(('run --mode %s --seed 1 %s %s'):format(mode, p:write('talk.lua', source), p:path 'out'), 0, ...)
  end

  it('records its focus and speed, its end, and its messages without a pin', function()
    run('sim', TALK, 'result\tnil\t3\n', 'false\tno luck\n')
    local before, during, after = p:read 'out':match '^(.*"text":"slow"})(.-"kind":"step_end","speed":[%d.]+})(.*)$'
    assert.matches('"what":"step","text":"plain"}', before, 1, true)
    assert.matches('"focus":["nodes","logs"],"text":"words"}', before, 1, true)
    assert.matches('"focus":["code"],"speed":0.2,', before, 1, true)
    assert.matches('"kind":"message"', during)
    assert.matches('"text":"fails".*"kind":"step_end"', after)
    assert.falsy((before .. after):find '"kind":"message"')
  end)

  it('has the same run without its speed', function()
    local function trace(source)
      run('sim', source)
      local text = p:read 'out':gsub('[^\n]*"kind":"message"[^\n]*\n', ''):gsub('[^\n]*"step_end"[^\n]*\n', '')
      return (text:gsub('"speed":[%d.]+,', ''))
    end
    assert.equal(trace((TALK:gsub('speed = [%d.]+', ''))), trace(TALK))
  end)

  it('records no speed on real processes', function()
    run('live', TALK, 'result\tnil\t3\n')
    assert.matches('"focus":["code"],"text":"slow"', p:read 'out', 1, true)
    assert.falsy(p:read 'out':find 'step_end')
  end)

  it('keeps its messages in a report that has too many', function()
    run('sim', OPEN .. [[
      c:show('kv.count')
      for _ = 1, 500 do c:note('.') c:sleep(300) end
      c:step('slow', function() c:sleep(1000) end, { speed = 0.1 })
      c:report { html = arg[1] }]])
    assert.matches('"kind":"message"', p:read 'out':match '"text":"slow"}(.*)"step_end"')
  end)

  it("refuses invalid options at the script's line", function()
    for given, text in pairs {
      ["{ fokus = 'nodes' }"] = 'unknown key fokus; there are focus, speed',
      ["{ focus = 'nodes lgos' }"] = 'focus has no part lgos; there are nodes, logs, replicas',
      ['{ speed = 2 }'] = 'speed must be a number from 0.001 to 1',
      ['5'] = 'the options must be a table',
    } do
      local file = p:write('talk.lua', OPEN .. ("c:step('a', nil, %s)"):format(given))
      p:says('run --mode sim --seed 1 ' .. file, 1, 'talk.lua:2: step: ' .. text)
    end
  end)

  it('slows a page while it runs', function()
    p:background(('run --mode sim --show=%d %s %s'):format(p.ports[1], p:write('talk.lua', TALK), p:path 'out'), 'show')
    p:wait('the address', function() return p:read 'show.said':find 'http://' end)
    local events, speeds = p:stream(('http://127.0.0.1:%d/events'):format(p.ports[1]), { { '"ended"' } }), {}
    for line in events:gmatch '[^\n]+' do speeds[#speeds + 1] = line:find '"kind":"pace"' and line:match '"speed":([%d.]+)' or nil end
    assert.equal('1 0.2 1 0.5 1', table.concat(speeds, ' '))
    assert.matches('"slow".*"kind":"message".*"step_end"', events)
  end)

  it("restores the speed of an outer step, and yields to the presenter's", function()
    local one = pace.new(function() end)
    local end_outer, end_inner = one:slow(0.5), one:slow(0.1)
    end_inner()
    assert.equal(0.5, one.speed)
    pace.controls.speed(one, { speed = 4 })
    end_outer()
    one:slow(0.1)
    assert.equal(4, one.speed)
  end)
end)
