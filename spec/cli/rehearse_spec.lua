-- `tidelock rehearse`, on the backup of one real node.
local P = require 'spec.support.processes'
local p

local SHOP = [[
local shop = { name = 'shop', version = VERSION, state = { prices = STATE }, commands = {}, queries = {}, timers = {} }
shop.commands.fill = { args = 'n:int(1..300)', run = function(ctx, n)
  for i = 1, n do ctx.db.prices:put(i, i == 250 and 'free' or i) end
end }
shop.queries.price = { args = 'item:int', run = function(ctx, item) return ctx.db.prices:get(item) end }
MORE
return shop]]

local function shop(version, more, state)
  return p:write('shop.lua', (SHOP:gsub('%u%u%u%u+', { VERSION = version, MORE = more or '', STATE = state or "'map'" })))
end

local function rehearse(file, words, ...) return p:says(('rehearse %s --from %s %s'):format(file, p:path 'backup', words), ...) end

setup(function()
  p = P.new(1)
  p:start(1, 'n1', ('--cluster %s --machine %s --machine examples/kv.lua'):format(p.line, shop(1)))
  p:ready()
  p:says('call shop.fill 300', 0)
  p:says('bench --each --keys 2500 kv.set key-{n} {n}', 0)
  p:says('backup ' .. p:path 'backup', 0)
  p:says('bench --each --clients 1 --pipeline 1 --keys 70 --size 500000 kv.set large-{n} {value}', 0)
  p:says('backup ' .. p:path 'large', 0)
  p:stop(1)
end)

teardown(function() p:close() end)

describe('tidelock rehearse', function()
  it('migrates the rows of a backup, then under faults', function()
    local said = rehearse('kv=examples/kv_v2.lua', '--seeds 1..3', 0, 'kv: kv 6 -> kv 7', 'the deploy succeeds in 4 entries',
      '-        2,500  cells\n       2,500            -  rows', 'version 7 reads every row', '3 seeds of three nodes')
    assert.truthy(said:find '%d faults: the deploy succeeds in each.-%([1-9][%d,]* by the new version', said)
    rehearse('kv=examples/kv_v2.lua', '--seeds none --json', 0, '"rows_after":{"cells":2500}', '"simulated":false', '"ok":true')
  end)

  it('deploys under the newest runtime, also on the backup of an old release', function()
    local file = p:write('samples.lua', [[return { name = 'samples', version = 2, queries = { get = function() end },
      state = { values = 'map', numbered = 'map', unused = 'map' } }]])
    p:says(('rehearse %s --from spec/fixtures/0.2.0/default.backup --seeds none'):format(file), 0, 'the deploy succeeds')
  end)

  it('calls a function with a rule as an end user', function()
    rehearse(shop(2, [[shop.commands.mark = { allow = { role = 'staff' }, session = true, args = '', run = function(ctx)
      error(ctx.user:match '^dev' .. ' ' .. ctx.claims.role) end }]]), '--seeds 1..1', 1, 'dev staff')
  end)

  it('names the row at which migrate fails', function()
    local file = shop(2, 'shop.migrate = { [shop.version] = function(ctx) \z
      for k, v in ctx.db.prices:pairs() do ctx.db.prices:put(k, v * 100) end end }')
    rehearse(file, '', 1, 'the deploy fails in its entry 1, and is undone: SCRIPT_ERROR: shop.lua:6:', 'shop.prices 250 = "free"')
    rehearse(file, '--json', 1, '"row":{"map":"shop.prices","key":250,"value":"free"}')
    assert.is_nil(rehearse(file, '--budget 1000', 1, 'BUDGET'):find 'last row')
    rehearse(shop(1, '-- edited'), '', 1, 'CONFLICT', 'raise it')
  end)

  it('finds rows that fail only when they are read or written', function()
    rehearse(shop(2, 'function shop.upgrade_row(_, _, value) return value * 100 end'), '', 1, 'the deploy succeeds in 1 entry',
      '1 row fails in version 2; the first: shop.prices 250 = "free"', 'attempt to perform arithmetic')
    local file = shop(2, '', "{ row = 'cents:int' }")
    rehearse(file, '--accept misfits@3', 1, 'CONFLICT: 300 rows do not fit', 'add --accept misfits@2')
    rehearse(file, '--accept misfits@2', 1, '300 rows fail in version 2; the first: shop.prices 1 = 1', 'does not fit the schema')
  end)

  it('fails at what would stop a deploy, and blames no row for a conflict', function()
    local file = shop(2, 'local n = 0 function shop.commands.count() n = n + 1 return n end')
    rehearse(file, '--seeds none', 1, 'check: shop.lua:', 'add: --accept check@2')
    rehearse(file, '--seeds none --accept check@2', 0)
    rehearse(file, '--accept chek@2', 2, 'write KIND@VERSION')
    assert.not_matches('last row', rehearse(shop(2, '', "{ row = 'cents:int' }"), '', 1, 'CONFLICT'))
  end)

  it('holds the invariant on the real rows', function()
    rehearse(shop(2, "function shop.invariant(ctx) return ctx.db.prices:get(250) ~= 'free', 'a gift' end"), '', 1,
      'after the deploy, the invariant of shop does not hold: a gift')
    rehearse(shop(2, 'function shop.invariant(ctx) return ctx.db.prices:len() == 300 end'), '--seeds none', 0, 'the invariant holds')
  end)

  it('prints a line that repeats a failing seed', function()
    local file = shop(2, "shop.queries.cents = { args = 'item:int', run = function(ctx, item) return ctx.db.prices:need(item) * 100 end }\n"
      .. "function shop.workload(ctx) return { 'cents', 245 + ctx.random(10) } end")
    local said = rehearse(file, '', 1, 'after the deploy, at ', 'shop.cents [250]: SCRIPT_ERROR')
    local finding, again = said:match '\n(seed [^\n]+)\ntidelock ([^\n]+)\n$'
    p:says(again, 1, finding)
    p:says(again .. ' --trace', 1, '"kind":"apply"', finding)
  end)

  it('simulates no cluster with a state beyond its bound, and says so', function()
    p:says(('rehearse %s --from %s'):format(shop(2), p:path 'large'), 0, 'the deploy succeeds in 1 entry',
      'note: no cluster was simulated', 'at most 250,000 rows and 32 MiB')
  end)

  it('says what is wrong with its words and files', function()
    p:says('rehearse examples/kv_v2.lua', 2, '--from kv.snapshot')
    rehearse('kv=examples/kv_v2.lua', '--seeds 5', 2, 'wants A..B')
    rehearse('kv=examples/kv_v2.lua', '--trace', 2, '--seed N')
    rehearse('examples/bank.lua', '', 5, 'has no mount bank')
    rehearse('examples/kv.lua', '', 2, 'this code is already deployed')
    p:says('rehearse kv=examples/kv_v2.lua --from ' .. p:path 'none', 5, 'none')
    p:says('rehearse kv=examples/kv_v2.lua --from ' .. p:write('half', p:read('backup'):sub(1, 5000)), 78, 'half')
  end)
end)
