-- A presenter cannot break a demo: long pauses at prompts, and the mouse. Also pins that choose a field or a text.
local P = require 'spec.support.processes'

local OPEN = "local c = require 'tidelock.cluster' { machines = { kv = 'examples/kv.lua' } }\n"

local p
before_each(function() p = P.new(1) end)
after_each(function() p:close() end)

describe('a guarded demo', function()
  for _, name in ipairs { 'checkout', 'deploy', 'failover', 'grow', 'lock', 'overwrite', 'partition', 'region', 'snapshot', 'stale',
    'steer' } do
    it(('%s survives a long pause at each prompt #long'):format(name), function()
      local source, found = select(2, P.sh(('cat examples/demos/%s.lua'):format(name))):gsub('c:guard%(%)', 'c:guard { rehearse = 40000 }')
      assert.equal(1, found)
      local said = p:says('run --mode sim ' .. p:write('demo.lua', source), 0)
      if source:find('c:go(', 1, true) then assert.is_true(tonumber(said:match '([%d.]+) s  Verdict') > 40, said)
      else assert.equal(p:says(('run --mode sim examples/demos/%s.lua'):format(name), 0), said) end
    end)
  end

  for what, case in pairs {
    ['stands without tasks'] = { '', 0 },
    ['stands with a session and a worker'] = { "assert(c:session { ttl = 3000 }) c:work('kv.none', function() end)", 0 },
    ['stands while a task waits for its first call'] = { "c:partition({ 1 }, { 2 }) c:go(c.call, c, 'kv.set', 'a', 1)", 0 },
    ['runs with a loop of calls'] = { "c:go(function() while true do c:call('kv.set', 'a', 1) end end)", 3000 },
    ['runs with a loop on a client of its own'] = {
      "c:go(function() c:call('kv.set', 'a', 1) local own = c:node(1):client() while true do own:call('kv.set', 'a', 1) end end)", 3000 },
    ['runs until a task has ended'] = { "c:go(function() c:call('kv.set', 'a', 1) c:sleep(1500) end)", 2000 },
  } do
    it('has a clock that at a prompt ' .. what, function()
      p:says('run --mode sim ' .. p:write('clock.lua', OPEN .. 'c:guard { rehearse = 3000 } c:wait_equal() ' .. case[1] .. [[

        local before = c:time()
        c:prompt('wait')
        print(('passed %d ms'):format(c:time() - before - 250))]]), 0, ('passed %d ms'):format(case[2]))
    end)
  end

  it('slows its tasks down at a quiet prompt, and only there', function()
    p:says('run --mode sim ' .. p:write('quiet.lua', OPEN .. [[
      c:guard { rehearse = 30000 }
      local turns = 0
      c:go(function() while true do c:sleep(100) turns = turns + 1 end end)
      c:prompt('wait')
      assert(turns > 200 and turns < 220, turns)
      c:sleep(3000)
      assert(turns > 225, turns)
      assert(not pcall(c.guard, c, { rehearsal = 1 }) and not pcall(c.guard, c, 5))]]), 0)
  end)

  it('counts a kill and a restart by mouse as done, and repairs other faults', function()
    local url = ('http://127.0.0.1:%d/'):format(p.ports[1])
    local function await(text) p:wait(text, function() return p:read 'show.said':find(text, 1, true) end) end
    local function control(body, expected)
      assert.matches(expected or '"ok":true', (select(2, P.sh(([[curl -sS -m 60 -d '{"do":%s}' %scontrol]]):format(body, url)))))
    end
    p:background(('run --mode sim --show=%d %s'):format(p.ports[1], p:write('talk.lua', OPEN .. [[
      c:guard()
      local dead = c:prompt('first', { kill = c:node(1) })
      dead:kill()
      assert(c:call('kv.set', 'a', 1))
      c:prompt('second')
      dead:start()
      c:wait_equal()
      print('again:', pcall(dead.start, dead))
      while true do c:sleep(1000) end]])), 'show')
    await(url)
    P.sh(('curl -sN -m 300 %sevents > /dev/null 2>&1 & true'):format(url))
    await 'first'
    for _, body in ipairs { '"speed","speed":20', '"kill","node":1', '"kill","node":2', '"pause","node":3', '"cut","a":2,"b":3',
      '"continue"' } do control(body) end
    await 'second'
    control '"start","node":1'
    control '"continue"'
    await 'node 1 runs already'
    assert.matches('again:\tfalse', p:read 'show.said')
    control('"kill","node":1', 'only at a prompt')
  end)

  it('runs no task or worker after its last line on real processes, but still refreshes its pins', function()
    local service = p:write('jobs.lua', [[return { name = 'jobs', version = 1, tasks = { job = {} },
      commands = { order = function(ctx) ctx.task('job', {}) end }, queries = { ping = function() return 'pong' end } }]])
    local status, said = p:run('run ' .. p:write('ends.lua', ([[
      local c = require 'tidelock.cluster' { nodes = 1, machine = %q }
      local has_ended, is_working = false, false
      local function spin()
        repeat c:sleep(1) until has_ended
        print 'too late'
      end
      c:guard()
      c:go(spin)
      c:work('jobs.job', function()
        is_working = true
        spin()
      end)
      assert(select(2, c:call('jobs.order')) == nil)
      c:wait('the worker', 60000, function() return is_working end)
      c:show('jobs.ping')
      c:node(1).peek = function() print 'refreshed' end -- a busy node might not answer in time
      has_ended = true]]):format(service)))
    assert.equal(0, status, said)
    assert.matches('refreshed', said)
    assert.not_matches('too late', said)
  end)

  it("keeps a pin's value if its text needs what the script has closed", function()
    local said = p:says('run ' .. p:write('closes.lua', OPEN .. [[
      local is_closed, shown = false, 0
      c:guard()
      c.recording:follow(function(line)
        if line.kind == 'shown' then print(line.value or line.error) end
        if line.value == 'open' then shown = shown + 1 end
      end)
      for _, node in ipairs(c.list) do node.peek = function() return '\1' end end -- a busy node might not answer in time
      c:show { 'kv.count', text = function() return assert(not is_closed) and 'open' end }
      c:wait('the pin', 60000, function() return shown == 3 end)
      is_closed = true]]), 0, 'open')
    assert.not_matches('BAD_PIN', said)
  end)

  it('leaves alone the fields that a script keeps on its cluster', function()
    local script = p:write('own.lua', OPEN .. [[
      c.founders, c.warned, c.announced = 'ann', true, 'bob'
      assert(c:members()[3].voter)
      c:guard()
      c:prompt 'Next'
      print(c.founders, c.warned, c.announced)]])
    assert.matches('ann\ttrue\tbob', p:says('run ' .. script .. ' < /dev/null', 0))
  end)

  it('ends at once when a task exits', function()
    local status, said = p:run('run ' .. p:write('exits.lua', OPEN .. "c:guard() c:show('kv.count') c:go(os.exit, 9) print 'too late'"))
    assert.equal(9, status, said)
    assert.not_matches('too late', said)
  end)
end)

describe('a pin', function()
  it('shows a field or a text of an answer, and says what is wrong with it', function()
    p:says('run --mode sim ' .. p:write('pins.lua', OPEN .. [[
      assert(c:call('kv.set', 'a', { token = 7, padding = ('x'):rep(5000) }))
      c:show { 'kv.get', 'a', field = 'token' }
      c:show { 'kv.get', 'a', label = 'lease', text = function(row) return 'token ' .. row.token end }
      c:show { 'kv.count', field = 'size' }
      c:wait_equal()
      c:sleep(200)
      c.recording:follow(function(line) if line.pin then print(line.pin, line.label or line.value or line.error) end end)
      print(pcall(c.show, c, { 'kv.get', 'a', feld = 'token' }))]]), 0,
      '1\ttoken\n', '1\t7\n', '2\tlease\n', '2\ttoken 7\n', '3\tBAD_PIN: the answer has no fields\n', 'cannot use feld')
  end)
end)
