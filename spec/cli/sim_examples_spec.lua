-- The simulator calls a service as several users, and with example arguments from the service's own specs.
local checker = require 'spec.support.checker'
local dir, write = checker.dir, checker.write

teardown(checker.close)

local CALM = ' --seed 1 --nodes 1 --faults none'

local function run(words) return checker.sh(('bin=$(realpath %s) && cd %s && timeout 600 "$bin" %s 2>&1'):format(checker.BIN, dir, words)) end
local function successes(said, name) return tonumber(said:match('%d+ +(%d+) +%d+ +%d+  m%.' .. name .. '\n')) end

local function service(body)
  write('m.lua', "local m = { name = 'm', version = 1, state = { rows = 'map' }, commands = {}, queries = {} }\n" .. body .. '\nreturn m\n')
end

local function spec(body) write('spec/m_spec.lua', "local h = require 'tidelock.test'.host { other = 'm.lua' }\n" .. body) end

describe('the simulator', function()
  before_each(function() checker.sh(('rm -rf %s/* && mkdir %s/spec'):format(dir, dir)) end)

  it('calls as several users, also in sessions and through other nodes', function()
    service [[
      m.commands.ask = { args = 'id', session = true, run = function(ctx, id)
        ctx.db.rows:put(id, ctx.user or ctx.fail 'WHO')
        assert((ctx.db.rows:get { ctx.session } or ctx.user) == ctx.user, 'a session has two users')
        ctx.db.rows:put({ ctx.session }, ctx.user) end }
      m.commands.approve = { args = 'id', run = function(ctx, id)
        if not ctx.user or ctx.db.rows:need(id) == ctx.user then ctx.fail 'OWN' end end }
      m.queries.me = function(ctx) return ctx.user or ctx.fail 'WHO' end]]
    local status, said = run 'sim m.lua --seed 1 --nodes 3'
    assert.equal(0, status, said)
    for _, name in ipairs { 'ask', 'approve', 'me' } do assert.is_true(successes(said, name) > 0, said) end
  end)

  it('lets a workload choose the user, and keeps the user in a shrunk script', function()
    local text = "m.commands.c = function(ctx) if ctx.user == 'user 2' then error 'boom' end end\n"
      .. "function m.workload(ctx) return { call = { 'c' }, %s = 'user ' .. ctx.client } end"
    service(text:format 'user')
    local status, said = run('sim m.lua --shrink' .. CALM)
    assert.equal(1, status, said)
    assert.truthy(said:find('m.c [] as "user 2": SCRIPT_ERROR', 1, true), said)
    assert.truthy(select(2, run 'sim m.seed1.lua'):find('boom', 1, true))
    service(text:format 'usr')
    assert.truthy(select(2, run('sim m.lua' .. CALM)):find('to choose ctx.user', 1, true))
  end)

  local BOOK = [[
    m.commands.book = { args = 'day', run = function(ctx, day)
      if not day:find '^%d+%-%d+%-%d+$' or #(ctx.user or '') < 5 then ctx.fail 'INVALID' end
      ctx.db.rows:add(day, 1) end }
  ]]

  it('takes arguments and users from a spec, even if that fails or exits', function()
    service(BOOK)
    spec "h.user = 'clerk' it('fails', function() h:call('book', '2030-01-02') error 'no' end) it('exits', function() os.exit(3) end)"
    local status, said = run('sim m.lua' .. CALM)
    assert.equal(0, status, said)
    assert.is_true(successes(said, 'book') > 0, said)
    status, said = run('sim m.lua --examples none' .. CALM)
    assert.same({ 0, 0 }, { status, successes(said, 'book') }, said)
  end)

  it('runs a spec only once, even if it starts the simulator itself', function()
    service(BOOK)
    spec(("local log = io.open('runs', 'a') log:write 'x' log:flush()\n"
      .. "if log:seek 'end' < 3 then os.execute(require 'tidelock.sys'.exe() .. ' sim m.lua%s') end"):format(CALM))
    assert.equal(0, (run('sim m.lua' .. CALM)))
    assert.equal('x', checker.read(dir .. '/runs'))
  end)

  describe('with a low limit on the work of specs', function()
    -- Returns the number of examples, and the note. The spec makes 12 calls that each spend about `loops` units.
    local function collect(limits, loops)
      service 'function m.commands.spin(ctx, id, loops) for _ = 1, loops do end end'
      spec(("require 'tools.test.examples'.limits = %s for id = 1, 12 do h:call('spin', id, %d) end"):format(limits, loops))
      write('collect.lua', [[local list, note = require 'tools.test.examples'.collect('m.lua', require 'tidelock.node'.bundle('', 'm.lua'))
        print(#list, note)]])
      return select(2, run 'run collect.lua')
    end

    it('counts their calls and the budget that these spend', function()
      assert.matches('^5\t.* stopped after too much work', collect('{ work = 550000, min_cpu_seconds = 0 }', 100000))
      assert.matches('^6\t.* stopped after too much work', collect('{ work = 13000, min_cpu_seconds = 0 }', 0))
      assert.equal('12\tnil\n', collect('{ work = 550000, min_cpu_seconds = 0 }', 0))
    end)

    it('keeps all examples of a quick spec', function()
      assert.equal('12\tnil\n', collect('{ work = 1, min_cpu_seconds = 5 }', 0))
    end)
  end)

  it('gives the same run if a spec is delayed #long', function()
    service(BOOK)
    local function booked(delay)
      spec(("require 'tidelock.sys'.sleep(%d) h.user = 'clerk' h:call('book', '2030-01-02')"):format(delay))
      return successes(select(2, run('sim m.lua' .. CALM)), 'book')
    end
    local expected = booked(0)
    assert.is_true(expected > 0)
    assert.equal(expected, booked(6))
  end)

  it('stops a spec that never ends, and keeps its calls #long', function()
    service(BOOK)
    spec "h.user = 'clerk' h:call('book', '2030-01-02') while true do require 'tidelock.sys'.sleep(1) end"
    local status, said = run('sim m.lua' .. CALM)
    assert.equal(0, status, said)
    assert.is_true(successes(said, 'book') > 0 and said:find('note: the specs of m.lua were stopped', 1, true) ~= nil, said)
  end)

  it('prints a command that repeats a failed seed after the spec has changed, with a bounded number of examples', function()
    service(BOOK .. 'function m.invariant(ctx) return ctx.db.rows:len() < 3, "overbooked" end')
    spec "h.user = 'clerk' h:call('book', ('1'):rep(2000) .. '-1-1') for day = 1, 40 do h:call('book', '2030-01-' .. day) end"
    local status, said = run('sim m.lua' .. CALM)
    assert.equal(1, status, said)
    local failure, again = said:match '^(seed 1, [^\n]*overbooked[^\n]*)\ntidelock ([^\n]*)\n'
    local saved = dofile(dir .. '/m.seed1.examples.lua')
    assert.equal(16, #saved)
    for _, example in ipairs(saved) do assert.truthy(example.args:find '^%["2030%-01%-%d+"%]$', example.args) end
    spec ''
    assert.equal(failure, select(2, run(again)):match '[^\n]*')
  end)

  it('refuses an invalid file of examples', function()
    service(BOOK)
    for _, text in ipairs { 'return 1', 'return {', "return { { name = 'm.book' } }", "return { { name = 'm.book', args = '{}' } }",
      "return { { name = 'm.book', args = '[]', user = 1 } }" } do
      write('bad.lua', text)
      assert.equal(78, (run('sim m.lua --examples bad.lua' .. CALM)), text)
    end
  end)
end)
