-- What authors see of their code: tracebacks, the lines that spend the budget, and coverage.
local P = require 'spec.support.processes'

local CLAMP = [[
local clamp = {}
function clamp.low(x, low)
  if x < low then return low end
  return x
end
return clamp
]]

local SHOP = [[
local clamp = require 'lib.clamp'
local m = { name = 'shop', version = 1, state = { rows = 'map' }, commands = {}, queries = {}, timers = {} }
local function price(item)
  return 1 + clamp.low(item.price, 1)
end
function m.commands.price(_, item) return (price(item)) end
function m.queries.quote() return (price {}) end
function m.timers.late() price {} end
function m.commands.arm(ctx, timer) ctx.after(10, timer) end
m.tasks = { pack = { done = function() price {} end } }
function m.commands.order(ctx) ctx.task('pack', 1) end
m.flows = { ship = function(flow) flow.step('weigh', function() price {} end) end }
function m.commands.ship(ctx) ctx.start('ship', 'a', 1) end
function m.commands.again()
  local _, err = pcall(function() price {} end)
  error(err)
end
function m.commands.twice()
  pcall(function() price {} end)
  price {}
end
local function dive(n) return 1 + (n == 0 and price {} or dive(n - 1)) end
function m.commands.dive() dive(100) end
local function spin(n)
  for _ = 1, n do
    local text = ('x'):rep(100000)
    for _ = 1, 500 do text = nil end
  end
end
function m.commands.spin(ctx, n) spin(n) ctx.db.rows:put('n', n) end
function m.timers.spin() spin(1e9) end
function m.commands.plain() error 'no' end
return m
]]

local FRAMES = "\nservice traceback:\n  lib/clamp.lua:3: in function 'low'\n  shop.lua:4: in function 'price'\n"

describe('diagnostics', function()
  local p
  setup(function()
    p = P.new(0)
    P.sh('mkdir ' .. p:path 'lib' .. ' ' .. p:path 'other')
    p:write('lib/clamp.lua', CLAMP)
    p:write('shop.lua', SHOP)
  end)
  teardown(function() p:close() end)

  local function run(words) return P.sh(('bin=$(realpath %s); cd %s && timeout 600 $bin %s 2>&1'):format(P.BIN, p.dir, words)) end

  -- Runs one test with a host `h`. Returns the output without the indentation of failures.
  local function run_spec(body, words, want)
    p:write('a_spec.lua', ("local test = require 'tidelock.test'\nit('runs', function() local h = test.host 'shop.lua'\n%s end)"):format(body))
    local status, said = run('test a_spec.lua ' .. (words or ''))
    assert.equal(want or 0, status, said)
    return (said:gsub('\n      ', '\n'))
  end

  local function has(said, text) assert.truthy(said:find(text, 1, true), said) end

  for what, case in pairs {
    ['a command'] = { "assert(h:call('price', {}))", 6 },
    ['a query'] = { "assert(h:query 'quote')", 7 },
    ['a timer'] = { "h:call('arm', 'late') h:advance(10)", 8 },
    ["a task's done"] = { "h:call 'order' h:take 'pack':succeed()", 10 },
    ["a flow's step"] = { "h:call 'ship' h:advance(0)", 12 },
    ['an error that is raised again'] = { "assert(h:call 'again')", 15 },
    ['an error that equals a caught one'] = { "assert(h:call 'twice')", 20 },
  } do
    it('shows the traceback of ' .. what, function()
      local said = run_spec(case[1], '', 1)
      has(said, FRAMES .. ('  shop.lua:%d: in function <shop.lua:'):format(case[2]))
      assert.falsy(said:find('(tidelock)', 1, true), said)
    end)
  end

  it('shows the callers of a recursion, and leaves errors as they are', function()
    has(run_spec [[
      local _, err = h:call 'dive'
      assert.same({ code = 'SCRIPT_ERROR', message = 'lib/clamp.lua:3: attempt to compare nil with number' }, err)
      assert.equal('SCRIPT_ERROR: shop.lua:32: no', tostring(select(2, h:call 'plain')))
      print(err)]], FRAMES .. "  shop.lua:22: in function 'dive'\n  shop.lua:23: in function <shop.lua:23>\n")
  end)

  it('names the lines that spent the budget', function()
    for _, body in ipairs { "assert(h:call('spin', 1e9))", "h:call('arm', 'spin') h:advance(10)" } do
      local said = run_spec("h:limit('budget', 200000)" .. body, '', 1)
      assert.matches('the budget was spent at:\n  shop.lua:26: %d%d%%\n  shop.lua:27: %d+%%\n', said)
    end
  end)

  it('names the line of slow work, which costs time instead of units', function()
    p:write('other/heavy.lua', [[
      return { name = 'heavy', version = 1, commands = { parse = function()
        while true do
          tonumber '1.2345678901234567e300'
          for _ = 1, 5 do end
        end
      end } }]])
    local said = run_spec("assert(test.host './other/heavy.lua':call 'parse')", '', 1)
    assert.is_true(tonumber(said:match 'the budget was spent at:\n  heavy.lua:3: (%d+)%%') >= 90, said)
  end)

  it('profiles instructions exactly, also in calls too short for the hook', function()
    local said = run_spec("for _ = 1, 100 do h:call('spin', 1) h:call('price', { price = 2 }) end", '--profile')
    assert.matches('units of budget\n[^\n]* shop.lua:26  local text', said)
    assert.matches('100,400 +[%d.]+%%  shop.lua:27 ', said) -- two instructions a round, and four before the loop
    assert.matches(' 100 +[%d.]+%%  lib/clamp.lua:4 ', said)
  end)

  it('writes the coverage of files with equal names, and of functions that are never called', function()
    p:write('other/shop.lua', "return { name = 'other', version = 1, commands = {\n  used = function() return 1 end,\n"
      .. '  unused = function() return 2 end,\n  long = function()\n    return 3\n  end,\n} }\n')
    local said = run_spec("h = test.host { 'shop.lua', './other/shop.lua' } h:call 'other.used' h:call('shop.price', { price = 2 })",
      '--coverage')
    has(said, 'coverage: other/shop.lua: 2 of 4 lines (50%)\n')
    has(p:read 'lcov.info', 'TN:\nSF:other/shop.lua\nDA:1,1\nDA:2,1\nDA:3,0\nDA:5,0\nLH:2\nLF:4\nend_of_record\n')
    has(p:read 'lcov.info', 'SF:lib/clamp.lua\nDA:1,2\nDA:2,2\nDA:3,1\nDA:4,1\nDA:6,2\nLH:5\n')
    has(run_spec('', '--coverage-file missing/lcov.info', 1), 'cannot write the coverage: missing/lcov.info')
  end)

  it('changes no answer, digest or cost', function()
    local body = [[
      local function play(h)
        local out = {}
        h:limit('budget', 200000)
        for _, call in ipairs { { 'spin', 3 }, { 'spin', 1e9 }, { 'price', {} }, { 'again' }, { 'dive' }, { 'ship' }, { 'arm', 'late' } } do
          local value, err = h:call(unpack(call))
          h:advance(10, { may_fail = true })
          out[#out + 1] = ('= %s %s %s %.0f'):format(value, err and err.message, h:digest(), h:status().spent)
        end
        return table.concat(out, '\n')
      end
      local played = play(h)
      assert.equal(play(test.host_of(test.bundles 'shop.lua', {})), played) -- a host without hooks, as on a node
      print(played)]]
    local function played(words) return (assert(run_spec(body, words):match '\n= .*\n= [^\n]*')) end
    assert.equal(played '', played '--profile --coverage')
  end)

  it('shows tracebacks in sim', function()
    local head = "local clamp = require 'lib.clamp'\nlocal function run() clamp.low(nil, 1) end\nreturn { name = 'bad', version = 1, "
    local frames = "\nservice traceback:\n  lib/clamp.lua:3: in function 'low'\n  bad.lua:2: in function <bad.lua:2>\n"
    for _, rest in ipairs { 'commands = { go = run } }', "timers = { t = run }, commands = { go = function(ctx) ctx.after(1, 't') end } }" } do
      p:write('bad.lua', head .. rest)
      has(select(2, run 'sim bad.lua --seed 1 --examples none'), frames)
      has(select(2, run 'sim bad.lua --exhaustive 2'), frames)
    end
    p:write('bad.lua', head .. 'commands = { go = run } }')
    p:write('ask.lua', "local c = require 'tidelock.cluster' { nodes = 1, machine = 'bad.lua' }\nassert(c:call 'bad.go')")
    has(select(2, run 'sim ask.lua'), frames)
  end)

  it('shows each error once in dev, and to no client', function()
    local _, started = P.sh(('TMPDIR=%s %s dev ' .. P.dev_port()
      .. ' %s > %s 2>&1 & echo $!'):format(p.dir, P.BIN, p:path 'shop.lua', p:path 'said'))
    local pid = tonumber(started:match '%d+')
    finally(function() P.sh(('kill -INT %d; while kill -0 %d 2> /dev/null; do sleep 0.05; done'):format(pid, pid)) end)
    p:wait('dev is ready', function() return p:read 'said':find 'export TIDELOCK_TO=%S+\n' end)
    local to = ' --to ' .. p:read 'said':match 'export TIDELOCK_TO=(%S+)\n'
    local steps = { { 'call shop.again', 'the command shop.again' }, { 'call shop.arm late', 'the timer shop.late' },
      { 'query shop.quote', 'the query shop.quote' }, { 'call shop.twice', 'the command shop.twice' } }
    for _, step in ipairs(steps) do
      assert.falsy(select(2, run(step[1] .. to)):find 'traceback')
      p:wait(step[2], function() return p:read 'said':find(step[2] .. ' FAILED at entry %d+: SCRIPT_ERROR: [^\n]*' .. FRAMES) end)
    end
    for _, step in ipairs(steps) do assert.equal(1, select(2, p:read 'said':gsub(step[2] .. ' FAILED', '')), p:read 'said') end
  end)
end)
