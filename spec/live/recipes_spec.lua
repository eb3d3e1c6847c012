-- Runs the five recipes of lua/help/backups.md as the page has them, while a client keeps writing. Then compares the rows, the indexes
-- and the charges at a mock provider with a ledger.
local P, console = require 'spec.support.processes', require 'spec.support.console'

local file = assert(io.open 'lua/help/backups.md')
local PAGE = file:read '*a'
file:close()

local ROWS, BUSY_ACCOUNTS, RESTORE_JUMP = 30, 10, 2 ^ 32

local SHOP = [[
local shop = { name = 'shop', version = %d, commands = {}, queries = {}, timers = {}, flows = {} }
shop.state = { deposits = 'map', progress = 'map',
  accounts = { row = 'cents:int', index = { cents = 'cents' } },
  prices = { row = 'cents:int', unique = { 'cents' } } }
shop.tasks = { charge = { tries = 2, backoff = '10ms' } }

function shop.init(ctx)
  for id = 1, %d do
    ctx.db.accounts:put(id, { cents = id })
    ctx.db.prices:put(id, { cents = id })
  end
  ctx.after(86400000, 'renew', 'ann', 'may')
end

function shop.commands.deposit(ctx, number, id) -- idempotent; returns the entry that made the deposit
  if not ctx.db.deposits:get(number) then
    ctx.db.deposits:put(number, ctx.index)
    ctx.db.accounts:put(id, { cents = ctx.db.accounts:get(id).cents + 1 })
  end
  return ctx.db.deposits:get(number)
end

function shop.commands.put(ctx, map, id, cents) ctx.db[map]:put(id, { cents = cents }) end
function shop.commands.close(ctx, first, last) for id = first, last do ctx.db.accounts:del(id) end end
function shop.commands.order(ctx, customer) ctx.start('checkout', customer, customer) end
function shop.timers.renew(ctx, customer, period) ctx.task('charge', { customer = customer, period = period }) end
function shop.flows.checkout(flow, customer) return flow.task('charge', { customer = customer }) end
shop.queries.ping = { allow = 'guests', run = function() return 'pong' end }

function shop.queries.by_index(ctx, map)
  local rows = {}
  for id, row in ctx.db[map]:by 'cents' do rows[#rows + 1] = { key = id, value = row } end
  return rows
end
%s
return shop
]]

local BAD_MIGRATION = [[
shop.migrate = { [2] = function(ctx)
  local id = ctx.db.progress:add('last', 1)
  if not ctx.db.prices:get(id) then return end
  ctx.db.prices:put(id, { cents = 1000 + id })
  return 'more'
end }]]

-- Each row gets the unique value that the row before it had.
local RENUMBERING = [[
shop.migrate = { [2] = function(ctx)
  for id, row in ctx.db.prices:pairs() do ctx.db.prices:put(id, { cents = row.cents - 1 }) end
end }]]

-- Converts a map that the bad deploy does not damage.
local TO_CENTS = [[
local function to_cents(ctx) ctx.db.accounts:put(30, { cents = ctx.db.accounts:get(30).cents * 100 }) end
]]

local BAD_UPGRADE = [[
function shop.upgrade_row(map, key, value)
  if map == 'prices' then value.cents = value.cents + 1000 end
  return value
end]]

-- Prints each acknowledged deposit, until the file arg[1] exists. arg[2]: how many accounts; arg[3]: the nodes
local WRITER = [[
local new, accounts = require 'tidelock.client'.new, tonumber(arg[2])
local client, number = assert(new(arg[3])), 1
io.stdout:setvbuf 'line'
for _ = 1, 30000 do
  local id = number % accounts + 1
  local index = client:call('shop.deposit', number, id)
  if index then
    print(('deposit %d %.0f'):format(id, index))
    if io.open(arg[1]) then return print 'stopped' end
    number = number + 1
  else
    client:close()
    client = assert(new(arg[3])) -- the old client would refuse a restored cluster
  end
  client.sleep(10)
end
]]

-- A worker and its provider. It prints each accepted request, and exits when no work is open. arg[1]: 'up' or 'down'; arg[2]: the nodes
local WORKER = [[
local new = require 'tidelock.client'.new
local client, observer = assert(new(arg[2])), assert(new(arg[2]))

local function charge(input, task)
  local is_down = arg[1] == 'down'
  if is_down and input.customer == 'thief' then task.fail('DECLINED', 'a stolen card', { definite = true, retry = false }) end
  if is_down and input.customer ~= 'unanswered' then task.fail('UNAVAILABLE', 'no connection', { definite = true }) end
  print(('charged %s %s'):format(input.customer, input.period and input.customer .. '/' .. input.period or task.key))
  if is_down then task.fail('UNAVAILABLE', 'no answer') end
  return 'paid'
end

local function is_idle()
  local counts = assert(observer:query 'shop.tasks.counts')
  local tasks = counts.tasks.charge
  return counts.flows.open + tasks.ready + tasks.delayed + tasks.running == 0
end

client:work('shop.charge', charge, { stop = is_idle })
]]

local p, ledger, requests, addresses, production

local function ask(words, ...) return p:says(words .. production, 0, ...) end

local function write_shop(name, version, migration) return p:write(name, SHOP:format(version, ROWS, migration or '')) end

local function await_deposits()
  local function count() return select(2, p:read 'writer.said':gsub('deposit', '')) end
  local before = count()
  p:wait('more deposits', function() return count() >= before + 3 end)
end

--- Stops the writer, and adds its deposits to the ledger.
---@param is_lost? fun(index: integer): boolean
local function settle_deposits(is_lost)
  p:write('stop', '')
  p:wait('the writer stops', function() return p:read 'writer.said':find 'stopped' end)
  for id = 1, BUSY_ACCOUNTS do ledger.accounts[id] = id end
  for id, index in p:read 'writer.said':gmatch 'deposit (%d+) (%d+)' do
    id = tonumber(id)
    if not (is_lost and is_lost(tonumber(index))) then ledger.accounts[id] = ledger.accounts[id] + 1 end
  end
end

local function check_rows(cluster)
  for map, expected in pairs(ledger) do
    for _, command in ipairs { 'export shop.', 'query shop.by_index --json ' } do
      local found = {}
      for id, cents in p:says(command .. map .. cluster, 0):gmatch '"key":(%d+),"value":{"cents":(%d+)}' do
        assert.is_nil(found[tonumber(id)])
        found[tonumber(id)] = tonumber(cents)
      end
      assert.same(expected, found, command .. map)
    end
  end
end

--- Runs a worker until no work is open, and returns what its provider has accepted.
local function run_worker(state, key, address)
  p:background(('run %s %s %s'):format(p:path 'worker.lua', state, address), 'worker', ('TIDELOCK_CLUSTER_KEY=%s '):format(p:path(key)))
  p:wait('the work is done', function() return P.sh('test -s ' .. p:path 'worker.status') == 0 end)
  assert.equal('0\n', p:read 'worker.status', p:read 'worker.said')
  return p:read 'worker.said'
end

local function work(state) requests = requests .. run_worker(state, 'cluster.key', addresses) end

--- Counts the charges of each customer at a provider that honours idempotency keys.
local function charges(accepted)
  local counts, seen = {}, {}
  for customer, key in accepted:gmatch 'charged (%S+) (%S+)' do
    if not seen[key] then counts[customer] = (counts[customer] or 0) + 1 end
    seen[key] = true
  end
  return counts
end

local function fire_timer(cluster)
  p:says('tasks shop --pending --run all --yes' .. cluster, 0)
  p:wait('the timer fires', function() return p:says('tasks shop' .. cluster, 0):find '"may"' end)
end

--- Returns the command lines of a recipe.
local function recipe(title)
  local lines = {}
  for i, command in ipairs(console.commands(assert(PAGE:match('\n## ' .. title .. '(\n.-)\n## '), title))) do lines[i] = command.line end
  return lines
end

--- Runs lines in one shell, and returns the output of the last. The page's port 7301 stands for that of node `first`.
--- A recipe that starts nodes begins in a shell without a key.
local function follow(lines, words, first)
  local starts_nodes = table.concat(lines, '\n'):find 'tidelock start'
  local commands = { { line = starts_nodes and 'unset TIDELOCK_CLUSTER_KEY' or 'export TIDELOCK_CLUSTER_KEY=cluster.key' } }
  for _, line in ipairs(lines) do
    for word, other in pairs(words or {}) do line = line:gsub(word, other) end
    commands[#commands + 1] = { line = line }
  end
  assert.equal('', table.concat(console.run(p, commands, first or 1), '\n'))
  await_deposits()
  return p:read('out.' .. #commands)
end

--- Follows a recipe whose first line shows the entry of the mistake, which the page calls 4711.
local function follow_from_entry(title)
  local lines = recipe(title)
  local shown = follow { table.remove(lines, 1) }
  local entry = assert(shown:match '.* (%d+) +key +deploy ' or shown:match 'entry (%d+)', shown)
  return follow(lines, { ['47%d%d'] = function(example) return example - 4711 + entry end })
end

--- Returns the index of the backup. Later deposits follow it.
local function back_up()
  local index = tonumber(ask('backup --json ' .. p:path 'shop.snapshot'):match '"index":(%d+)')
  await_deposits()
  return index
end

before_each(function()
  p = P.new(4) -- the fourth is for staging
  p.line = p.line:gsub(',4=.*', '')
  local key = p:path 'cluster.key'
  addresses = p.line:gsub('%d+=', '')
  production = (' --to %s --cluster-key %s'):format(addresses, key)
  ledger, requests = { accounts = {}, prices = {} }, ''
  for id = 1, ROWS do ledger.accounts[id], ledger.prices[id] = id, id end
  console.prepare(p)
  p:write('worker.lua', WORKER)
  p:says('key new ' .. key, 0)
  for id = 1, 3 do p:start(id, 'n' .. id, ('--cluster %s --key %s --machine %s'):format(p.line, key, write_shop('shop.lua', 1))) end
  ask 'status --wait --timeout 60s'
  local writer = ('run %s %s %d %s'):format(p:write('writer.lua', WRITER), p:path 'stop', BUSY_ACCOUNTS, addresses)
  p:background(writer, 'writer', ('TIDELOCK_CLUSTER_KEY=%s '):format(key))
  ask 'call shop.order bob'
  await_deposits()
end)

after_each(function() p:close() end)

describe('the recipe', function()
  -- Ann's timer and Bob's flow were open throughout.
  local function check_production()
    fire_timer(production)
    work 'up'
    settle_deposits()
    check_rows(production)
    assert.same({ ann = 1, bob = 1 }, charges(requests))
  end

  it('for deleted rows keeps later writes, and revives later deletions', function()
    ask 'call shop.close 29 29'
    ledger.accounts[29] = nil
    ask 'call shop.close 15 20' -- the mistake
    ask 'call shop.close 30 30'
    ask 'call shop.put accounts 20 777'
    ledger.accounts[20] = 777
    follow_from_entry 'Rows were deleted'
    check_production()
  end)

  it('for deleted rows reports too few if the deletion took several entries, and is repeated with an earlier moment', function()
    local before = ask('call --json shop.close 21 20'):match '"index":(%d+)' -- deletes nothing
    for first = 11, 26, 5 do ask(('call shop.close %d %d'):format(first, first + 4)) end
    assert.matches('which had 10 and now has 25;', follow_from_entry 'Rows were deleted')
    local repeated = follow({ unpack(recipe 'Rows were deleted', 2) }, { ['4710'] = before })
    assert.matches('which had 25 and now has 30;', repeated)
    check_production()
  end)

  it('for a bad deploy undoes every step of its migration, and keeps newer rows and other maps', function()
    ask('deploy --yes ' .. write_shop('bad.lua', 2, BAD_MIGRATION))
    ask('export shop.prices', '"key":17,"value":{"cents":1017}')
    ask 'call shop.put prices 5 555' -- lost, as the page says
    ask 'call shop.put prices 31 777'
    ledger.prices[31] = 777
    write_shop('fixed.lua', 3)
    follow_from_entry 'A deploy damaged rows'
    check_production()
  end)

  it('for deleted rows converts those of an older version', function()
    ask('deploy --yes ' .. write_shop('euros.lua', 2, "shop.state.goods = { row = 'price:int' }"))
    ask('import shop.goods ' .. p:write('goods.jsonl', '{"key":"tea","value":{"price":3}}\n'))
    ask('export shop.goods -o ' .. p:path 'rows.jsonl')
    ask('deploy --yes ' .. write_shop('emptied.lua', 3, [[
      shop.state.goods = { row = 'cents:int' }
      shop.migrate = { [shop.version] = function(ctx) ctx.db.goods:clear(ctx.all) end }]]))
    p:write('cents.lua', assert(PAGE:match '```lua\n(return function%(record%).-)```'))
    follow({ recipe('Rows were deleted')[3] .. ' --convert cents.lua' }, { accounts = 'goods' })
    ask('export shop.goods', '{"key":"tea","value":{"cents":300}}')
  end)

  it("for a bad deploy keeps the old code's table of migrations", function()
    local as_table = TO_CENTS .. 'shop.migrate = { [2] = to_cents }'
    ask('deploy --yes ' .. write_shop('old.lua', 2, as_table))
    ledger.accounts[30] = 3000
    ask('deploy --yes ' .. write_shop('bad.lua', 3, (RENUMBERING:gsub('%[2%]', '[3]'):gsub('%- 1', '+ 1000'))))
    write_shop('fixed.lua', 4, as_table)
    follow_from_entry 'A deploy damaged rows'
    check_production()
  end)

  it('for a bad deploy undoes an upgrade_row', function()
    ask('deploy --yes ' .. write_shop('bad.lua', 2, BAD_UPGRADE))
    ask('export shop.prices', '"key":17,"value":{"cents":1017}')
    ask 'call shop.put prices 5 1005' -- stores a damaged row, which other code alone cannot repair
    p:says('deploy --yes ' .. write_shop('fixed.lua', 3) .. production, 6, 'CONFLICT')
    write_shop('fixed.lua', 3, assert(PAGE:match '```lua\n(function shop.upgrade_row.-)```'))
    follow_from_entry 'A deploy damaged rows'
    check_production()
  end)

  it('for a bad deploy undoes the renumbering of a unique field, and keeps newer rows', function()
    ask('export shop.prices -o ' .. p:path 'old.jsonl')
    ask('deploy --yes ' .. write_shop('bad.lua', 2, RENUMBERING))
    p:says('import shop.prices ' .. p:path 'old.jsonl' .. ' --replace' .. production, 6, 'EXISTS', 'line 1')
    ask 'call shop.put prices 31 777'
    ledger.prices[31] = 777
    write_shop('fixed.lua', 3, "shop.state.prices = { row = 'cents:int', index = { cents = 'cents' } }")
    follow_from_entry 'A deploy damaged rows'
    ask('deploy --yes ' .. write_shop('unique.lua', 4))
    p:says('call --timeout 60s shop.put prices 32 777' .. production, 6, 'EXISTS')
    check_production()
  end)

  it('for an outage charges each customer once, but not one who was refused', function()
    ask 'call shop.order thief'
    ask 'call shop.order unanswered'
    fire_timer(production)
    work 'down'
    assert.same({ unanswered = 1 }, charges(requests))
    local failed = follow(recipe 'A provider was down', { [' all'] = ' all --yes' })
    ask('tasks shop --retry ' .. assert(failed:match '(%d+) +charge.-UNAVAILABLE', failed))
    work 'up'
    settle_deposits()
    check_rows(production)
    assert.same({ ann = 1, bob = 1, unanswered = 1 }, charges(requests))
  end)

  it('for lost machines loses exactly the writes after the backup, and charges nobody twice', function()
    local backup_index = back_up()
    ask 'call shop.order late'
    fire_timer(production)
    work 'up'
    for id = 1, 3 do p:stop(id, 'KILL') end
    local lines = recipe 'All machines are lost'
    for id = 2, 3 do
      for i = 1, 2 do table.insert(lines, 2 + i, (lines[i]:gsub('1 ', id .. ' '))) end
    end
    follow(lines, { MEMBERS = p.line })
    fire_timer(production)
    local repeated = run_worker('up', 'cluster.key', addresses)
    assert.same({ ann = 1, bob = 1 }, charges(repeated))
    assert.same({ ann = 1, bob = 1, late = 1 }, charges(requests .. repeated))
    settle_deposits(function(index) return index > backup_index and index < RESTORE_JUMP end)
    check_rows(production)
  end)

  it("for staging refuses production's credentials, and leaves production alone", function()
    local address = '127.0.0.1:' .. p.ports[4]
    local staging = (' --to %s --cluster-key %s'):format(address, p:path 'staging.key')
    follow {
      'tidelock key cert cluster.key > cluster.crt',
      'tidelock token add worker --role admin > worker.token',
      [[curl -f --cacert cluster.crt --json '[]' https://127.0.0.1:7301/v1/guest | cut -d'"' -f4 > guest.token]],
    }
    local backup_index = back_up()
    follow(recipe 'Staging from a backup', { ['7401'] = '7301' }, 4)
    follow { 'tidelock key cert staging.key > staging.crt' }
    for _, token in ipairs { 'worker.token', 'guest.token' } do
      local ping = ('query shop.ping --token-file %s --tls-ca '):format(p:path(token))
      p:says(ping .. p:path 'cluster.crt' .. ' --to ' .. addresses, 0, 'pong')
      assert.matches('DENIED', (select(2, p:run(ping .. p:path 'staging.crt' .. ' --to ' .. address))))
    end
    assert.not_equal(p:read 'cluster.key', p:read 'staging.key')
    fire_timer(staging)
    assert.same({ ann = 1, bob = 1 }, charges(run_worker('up', 'staging.key', address)))
    check_production()
    settle_deposits(function(index) return index > backup_index end)
    check_rows(staging)
  end)
end)
