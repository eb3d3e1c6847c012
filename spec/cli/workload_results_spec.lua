-- ctx.results of a workload, in each tool that runs one.
local checker, P = require 'spec.support.checker', require 'spec.support.processes'
local machine = require 'spec.support.machine'

teardown(checker.close)

-- Nobody can guess the id of an order, so `ship` and `close` succeed only for a workload that follows it.
local ORDERS = [[
local m = { name = 'm', version = 1, state = { orders = 'map' }, commands = {} }
m.commands.buy = { args = '', run = function(ctx)
  local id = 'order ' .. ctx.random(1000000000)
  ctx.db.orders:put(id, 'bought')
  return id
end }
local function move(from, to)
  return { args = 'id', run = function(ctx, id)
    if ctx.db.orders:get(id) ~= from then ctx.fail('CONFLICT', 'it is not ' .. from) end
    ctx.db.orders:put(id, to)
  end }
end
m.commands.ship = move('bought', 'shipped')
m.commands.close = move('shipped', 'closed')
function m.workload(ctx)
  local last = ctx.results[#ctx.results]
  if last and last.ok and last.name == 'buy' then return { 'ship', last.result } end
  if last and last.ok and last.name == 'ship' then return { 'close', last.args[1] } end
  return { 'buy' }
end
return m]]
local CRASHING = ORDERS:gsub("move%('shipped', 'closed'%)",
  "{ args = 'id', run = function(ctx, id) return ctx.db.orders:need(id) == 'shipped' and id + 1 end }")

-- Its workload numbers each client's calls, and checks every entry. It raises an error when STOP holds for one.
local CHECKING = [[
local m = { name = 'm', version = 1, commands = {}, queries = {} }
local function answer(ctx, client, n)
  if n % 3 == 0 then ctx.fail('NO', 'never', { n = n }) end
  return n % 5 == 0 and ('x'):rep(20000) or { client, n }
end
m.commands.c = { args = 'client:int n:int', run = answer }
m.queries.q = { args = 'client:int n:int', run = answer }
function m.workload(ctx)
  local results, n = ctx.results, 0
  assert(#results <= 20)
  for i, one in ipairs(results) do
    local is_resent = i > 1 and not results[i - 1].ok and not results[i - 1].error.definite and one.args[2] == n
    assert(one.args[1] == ctx.client and (i == 1 or is_resent or one.args[2] == n + 1))
    n = one.args[2]
    assert(one.name == (n % 2 == 0 and 'c' or 'q') and one.user == 'ann' and one.ok == (one.error == nil))
    if one.ok then assert(n % 5 == 0 and one.omitted and not one.result or one.result[2] == n) end
    if not one.ok and one.error.code == 'NO' then assert(one.error.definite and one.error.message == 'never' and one.error.data.n == n) end
    if STOP then error 'it has stopped' end
  end
  return { call = { n % 2 == 1 and 'm.c' or 'q', ctx.client, n + 1 }, user = 'ann' }
end
return m]]
local AFTER_20 = CHECKING:gsub('STOP', 'i == 20 and n == 30')
local AFTER_UNKNOWN = CHECKING:gsub('STOP', 'one.error and one.error.definite == false and #one.error.code > 0')
local ONE_NODE = '--seed 1 --nodes 1 --faults none'

local function run(command, text, words)
  checker.write('m.lua', text)
  local binary = select(2, checker.sh('realpath ' .. checker.BIN)):gsub('%s+$', '')
  return checker.sh(('cd %s && timeout 600 %s %s m.lua %s 2>&1'):format(checker.dir, binary, command, words or ''))
end

local function expect(wanted_status, pattern, status, said)
  assert.equal(wanted_status, status, said)
  assert.matches(pattern, said)
end

describe('ctx.results', function()
  it('lets a workload follow an order in sim', function()
    expect(0, '\n +%d+ +[1-9]%d* +0 +0  m%.close\n', run('sim', ORDERS, ONE_NODE))
  end)

  it("has the client's last 20 calls in order, without large values", function()
    expect(1, 'it has stopped', run('sim', AFTER_20, ONE_NODE))
    expect(1, 'it has stopped', run('test --check-determinism', (CHECKING:gsub('STOP', 'i == 8'))))
  end)

  it('tells an unknown outcome from a refusal', function()
    expect(1, 'it has stopped', run('sim', AFTER_UNKNOWN, '--seeds 1..5 --nodes 3'))
  end)

  it("has the generated calls of other services under their mount's name", function()
    checker.write('pay.lua', [[return { name = 'pay', version = 1,
      commands = { c = { args = '[a:int] [b:int] [c:int]', run = function() return 1 end } } }]])
    local watching = ORDERS:gsub('if last and', "if last and last.name == 'pay.c' and ctx.random(100) == 1 then error 'seen' end %0", 1)
    expect(1, 'workload: [^\n]*seen', run('sim', watching, 'pay.lua --call-all ' .. ONE_NODE))
  end)

  it('leads to a failure that shrinks to a script', function()
    expect(1, 'shrunk to 0 strikes and %d+ commands', run('sim', CRASHING, ONE_NODE .. ' --shrink'))
    expect(1, 'm%.close.*SCRIPT_ERROR', checker.sh(('%s sim %s/m.seed1.lua 2>&1'):format(checker.BIN, checker.dir)))
  end)

  it('lets a workload follow an order in check', function()
    assert.same({ 0, '' }, { checker.check('--strict ' .. checker.write('m.lua', ORDERS)) })
    expect(1, 'it has stopped', run('check', (CHECKING:gsub('STOP', 'i == 8'))))
  end)

  it('lets a workload follow an order in rehearse', function()
    local p = P.new(1)
    finally(function() p:close() end)
    p:start(1, 'n1', ('--cluster %s --machine %s'):format(p.line, p:write('m.lua', ORDERS)))
    p:ready()
    p:says('backup ' .. p:path 'backup', 0)
    p:stop(1)
    local function rehearse(text) return run('rehearse', text:gsub('version = 1', 'version = 2'), '--from ' .. p:path 'backup') end
    expect(1, 'm%.close.*SCRIPT_ERROR', rehearse(CRASHING))
    expect(1, 'it has stopped', rehearse(AFTER_UNKNOWN:gsub("name = 'm',", "%0 state = { orders = 'map' },")))
  end)

  it('is empty where calls are only sampled', function()
    expect(0, 'drawn from workload', run('sim', ORDERS:gsub('local last =', 'assert(#ctx.results == 0) %0'), '--exhaustive 2'))
  end)

  it('is named when a workload reads the state, or a call never succeeds', function()
    expect(1, 'sees no state[^\n]*ctx%.results', run('sim', ORDERS:gsub('local last =', 'ctx.db.orders:len() %0'), ONE_NODE))
    expect(0, 'm%.ship never succeeded[^\n]*ctx%.results', run('sim', ORDERS:gsub('last%.result', "'guess'"), ONE_NODE))
  end)

  it('is no member of the ctx of a service', function()
    local text = "return { name = 'm', version = 1, commands = { c = function(ctx, name) return ctx[name] end } }"
    for runtime = 1, tonumber(machine.C.RUNTIME_NEWEST) do
      local m = machine.new { runtime = runtime, m = text }
      local unknown = select(2, m:call('m.c', 'x')).message
      assert.falsy(unknown:find 'results')
      assert.equal(unknown:gsub("'x'", "'results'"), select(2, m:call('m.c', 'results')).message)
    end
    expect(1, "ctx has no field 'results'", run('check', (text:gsub('%[name%]', '.results'))))
  end)
end)
