-- tidelock sim --exhaustive: what it finds, what it says of its space, its bounds, and the scripts that it writes. `make exhaustive` runs all
-- services with a mistake, their twins and the examples with four calls.
local order_bugs, seeds = require 'spec.support.order_bugs', require 'spec.support.seeds'
local P = require 'spec.support.processes'
local BIN, sh = P.BIN, P.sh
local dir

local function write(name, text)
  local file = assert(io.open(dir .. '/' .. name, 'w'))
  file:write(text)
  file:close()
  return dir .. '/' .. name
end

-- Runs tidelock sim, which must end with this code and say all these texts. -> what it said
local function says(words, code, ...)
  local status, said = sh(('timeout 600 %s sim %s 2>&1'):format(BIN, words))
  assert.equal(code, status, said)
  for _, text in ipairs { ... } do assert.truthy(said:find(text, 1, true), text .. '\nis not in\n' .. said) end
  return said
end

local function bug(name, mended)
  for _, row in ipairs(order_bugs.rows) do if row[1] == name then return order_bugs.write(dir, row, mended) end end
end

local function service(body) return write('s.lua', "return { name = 's', version = 1, state = { m = 'map' }, " .. body .. ' }') end
local function plan(text) return ' --plan ' .. write('plan.lua', "local sim = require 'tidelock.sim' return " .. text) end

setup(function() dir = select(2, sh('mktemp -d')):gsub('%s', '') end)
teardown(function() sh('rm -rf ' .. dir) end)

describe('tidelock sim --exhaustive', function()
  for at, row in ipairs(order_bugs.rows) do
    local tag = at % 5 > 1 and ' #long' or '' -- two of five run by default
    it('finds the mistake of ' .. row[1] .. ', and writes a script that fails until it is mended' .. tag, function()
      local words = order_bugs.write(dir, row) .. ' ' .. (row[4] or '')
      local steps, script = says(words .. ' --exhaustive 4', 1):match 'None is shorter%.\n(.*)\ntidelock sim (%S+)\n'
      says(script, 1, steps)
      order_bugs.write(dir, row, true)
      says(script, 0)
      if at % seeds.step() == 0 then says(words .. ' --exhaustive 3', 0, 'none exists') end
    end)
  end

  it('tells the order in words, and leaves out the steps that it does not need', function()
    says(bug 'lease' .. ' --exhaustive 4', 1, [[
  1. lease.acquire "a" "a" -> ok; the answer is lost
  2. lease.release "a" "a" -> ok
  3. the client sends step 1 again: lease.acquire "a" "a" -> ok
  4. 29998 ms later: the timer lease.expire fires
the invariant of lease does not hold: a has lost a lease before its end
]])
  end)

  it('finds nothing where the fault or the wait that a mistake needs is left out', function()
    says(bug 'auction' .. ' --exhaustive 2', 1, 'the leader crashes, and the next one begins')
    says(bug 'auction' .. ' --exhaustive 2 --faults lost,late', 0, 'none exists')
    says(bug 'presence' .. ' --exhaustive 2', 1, 'crashes, and its session ends')
    says(bug 'presence' .. ' --exhaustive 2 --faults none', 0, 'and no fault.')
    says(bug 'quota' .. ' --exhaustive 2 --max-waits 0', 0, 'with no wait')
    says(bug 'refunds' .. ' --exhaustive 2', 0, 'note: refunds has no invariant(ctx), and --once names no command')
  end)

  it('retries in the session, and in another only after a crash', function()
    local add = "commands = { add = { args = '', session = %s, run = function(ctx) return ctx.db.m:add('n', 1) end } }"
    says(service(add:format(false)) .. ' --exhaustive 1 --once add', 1, 'the answer is lost', 'sends step 1 again: s.add -> 2')
    says(service(add:format(true)) .. ' --exhaustive 3 --once add', 0, 'none exists')
    says(service(add:format(true)) .. ' --exhaustive 1 --once add --max-faults 2', 1, '2. client 1 crashes', 'has taken effect twice')
  end)

  it('lets a client use an id only if it has got the answer', function()
    local path = service [[commands = {
      open = { args = '', run = function(ctx) ctx.db.m:add('opened', 1) return ctx.db.m:insert(ctx.uuid(), 1) end },
      shut = { args = 'handle', run = function(ctx, id) ctx.db.m:need(id) ctx.db.m:put('shut at', ctx.db.m:get 'opened') end } },
      invariant = function(ctx) return ctx.db.m:get 'shut at' ~= 1 or ctx.db.m:get 'opened' == 1 end]]
    says(path .. ' --exhaustive 2 --faults lost', 0, 's.shut handle="a"|<s.open>')
    says(path .. ' --exhaustive 2 --faults late', 1, '3. the late copy of step 1 arrives')
  end)

  it('fails for an error in a query, and for a loop', function()
    local put = "commands = { put = { args = '', run = function(ctx) ctx.db.m:put(1, {}) %s end } }"
    says(service(put:format '' .. ", queries = { get = { args = '', run = function(ctx) return (ctx.db.m:get(1) or 0) + 1 end } }")
      .. ' --exhaustive 2', 1, 's.get ends with SCRIPT_ERROR')
    says(service(put:format 'while true do end') .. ' --exhaustive 2', 1, 's.put ends with BUDGET')
  end)

  it('fails for a loop also where the arguments are open', function()
    says(service 'commands = { spin = function(ctx, n) while n == 1 do end end }' .. ' --exhaustive 1', 1, 's.spin ends with BUDGET')
  end)

  it('starts each call from the module as it was loaded', function()
    says(write('s.lua', [[local NEW, take = { n = 0 }, ('12'):gmatch '.' return { name = 's', version = 1, state = { m = 'map' },
      commands = { put = { args = '', run = function(ctx) NEW.n = NEW.n + take() ctx.db.m:put(1, NEW.n) end } },
      invariant = function(ctx) return (ctx.db.m:get(1) or 1) == 1 end }]]) .. ' --exhaustive 2', 0)
  end)

  it('knows the answers of the calls before, however few follow', function()
    says(service [[commands = { open = { args = '', run = function() return 77 end },
      shut = { args = 'id:int', run = function(ctx, id) ctx.db.m:put(id, 1) end } }, invariant = function(ctx) return not ctx.db.m:has(77) end]]
      .. ' --exhaustive 1' .. plan "{ before = { { 'open' } }, calls = { { 'shut', sim.any(1, sim.answer 'open') } } }", 1, '1. s.shut 77')
  end)

  it('keeps sessions alive through a long wait', function()
    local said = says(service [[commands = { use = { args = '', session = true, run = function(ctx)
        if ctx.db.m:has 'over' then error 'used after the trial' end
        ctx.after(30 * 86400000, 'over')
      end } }, timers = { over = function(ctx) ctx.db.m:put('over', true) end }]] .. ' --exhaustive 2 --faults none', 1,
      '2. 30 d later: the timer s.over fires', 'used after the trial')
    says(said:match 'tidelock sim (%S+)', 1, 'used after the trial')
    says(service [[commands = { arm = { args = '', session = true, run = function(ctx) ctx.after(7300 * 86400000, 'ring') end } },
      timers = { ring = function() end }]] .. ' --exhaustive 1', 0, 'within ten years', 'note: s.ring never ran')
  end)

  it('lets no control character of a failure out', function()
    local path = service [[commands = { no = { args = '', run = function() error '\194\155\27' end } }]]
    for _, option in ipairs { '', ' --json' } do assert.is_nil(says(path .. ' --exhaustive 1' .. option, 1):find '[\27\155]') end
  end)

  it('never says that none exists when a bound has cut it short', function()
    for words, text in pairs { ['4 --max-states 500'] = '--max-states 500 is reached',
      ['20 --max-seconds 1'] = '--max-seconds 1 is reached' } do
      assert.falsy(says('examples/orders.lua --exhaustive ' .. words, 4, 'cut short', text):find 'none exists')
    end
    says('examples/orders.lua --exhaustive 4 --max-states 500 --json', 4, '"verdict":"cut short"', '"complete":1')
    local many = 'sim.any(' .. table.concat({ ('abcdefghijklmnopqrstuvwxyz'):byte(1, -1) }, ', ') .. ')'
    says('examples/kv.lua --exhaustive 1' .. plan(("{ calls = { { 'cas', %s, %s, %s } } }"):format(many, many, many)), 4,
      'one state offers more than 10,000 calls')
  end)

  it('states its space, and names what it has not reached', function()
    says('examples/queue.lua --exhaustive 1', 0, 'Orders of up to 1 call,', '<queue.pull.lease>', 'note: queue.done never succeeded in ',
      'note: queue.on_expire never ran', 'and up to 1 fault:\n  lost ')
    says('examples/queue.lua --exhaustive 1 --strict', 1, 'no call succeeded of queue.done queue.failed')
    says('examples/leaderboard.lua --exhaustive 1', 0, 'drawn from workload(ctx)', 'note: leaderboard.remove was never called')
    says(service "commands = { no = function(ctx) return nil, ctx.db.m:get(1) or 'no' end }" .. ' --exhaustive 1', 0, 'note: no call succ')
  end)

  it('makes a call with an id of its own only once', function()
    local path = write('orders.lua', assert(io.open 'spec/sim/services/orders.lua'):read '*a')
    says(path .. ' --exhaustive 3 --faults none', 0, '(at most once)')
    says(path .. ' --exhaustive 3', 1, 'An order of 2 steps', 'an order is placed twice')
  end)

  it('takes calls and values from a plan, and writes them into the script as they are', function()
    local text = [["it's\n\255\27]]
    local said = says(bug 'approvals' .. ' --exhaustive 3' .. plan [[{ before = { { 'claim', 5 } },
      calls = { { 'amend', sim.answer 'claim', sim.any(4, 9) }, { 'approve', 1 }, { 'pay', 1 } } }]], 1,
      'approvals.amend <approvals.claim> 4|9', '2. approvals.amend 1 9')
    says(said:match 'tidelock sim (%S+)', 1, 'more was paid than approved')
    said = says(service [[commands = { put = { args = 'v:any', run = function(ctx, v) ctx.db.m:put(1, v) end } },
      invariant = function(ctx) local v = ctx.db.m:get(1) return not (v and v.a[1] == "it's\n\255\27" and v.n == 0.1) end]] .. ' --exhaustive 1'
      .. plan('{ values = { v = { { a = { ' .. text .. '" }, n = 0.1 } } } }'), 1)
    assert.falsy(said:find '\27')
    says(said:match 'tidelock sim (%S+)', 1, 'the invariant of s does not hold')
  end)

  it('refuses wrong options, plans and scripts', function()
    local bank = 'examples/bank.lua --exhaustive 2'
    says('examples/bank.lua --once open', 2, '--once goes with --exhaustive N')
    says(bank .. ' --seeds 1..2', 2, '--seeds is for seeds')
    says(bank .. ' --faults partition', 2, 'there are lost late crash failover')
    says(bank .. ' --once total', 78, 'bank.total is a query')
    for text, why in pairs { ['1'] = 'a plan returns a table', ['{ call = {} }'] = 'a plan has no field call',
      ["{ calls = { { 'opn' } } }"] = 'calls[1]: there is no command or query bank.opn',
      ['{ values = { x = { 1 } } }'] = 'declares an argument x',
      ["{ before = { { 'balance', 'a' } } }"] = 'before[1]: bank.balance is refused: NOT_FOUND', ['{ waits = { 0 } }'] = 'waits[1]' } do
      says(bank .. plan(text), 78, why)
    end
    bug 'pool'
    for step, why in pairs { ['{ again = 1 }'] = 'steps[1]: again: expects the number of an earlier step',
      ['{ wait = -1 }'] = 'expects a whole number', ['{ sleep = 1 }'] = 'expects call, again, wait, failover or crash' } do
      says(write('script.lua', ("assert(require 'tidelock.sim'.play { service = 'pool.lua', steps = { %s } })"):format(step)), 1, why)
    end
  end)

  it('loses no order by pruning, and gives what a plain machine gives', function()
    local status, said = sh(('%s run spec/sim/pruning.lua %s 1 %d 2>&1'):format(BIN, dir, math.max(8, seeds.some(60))))
    assert.equal(0, status, said)
    local failing, pruned, all = said:match '^(%d+) services fail; (%d+) states with pruning, (%d+) without'
    assert.truthy(tonumber(failing) > 0 and tonumber(pruned) < 0.9 * tonumber(all), said)
  end)
end)
