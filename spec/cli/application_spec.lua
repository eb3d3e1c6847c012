-- Every command that reads or runs a service meets the application of data/application. A command that judges must pass it, and catch a
-- planted fault.
local P, users, sorted = require 'spec.support.processes', require 'spec.support.users', require 'internal.names'.sorted

-- Why a command has no case.
local EXEMPT = {
  demo = 'it runs its own services',
  help = 'it prints the manual',
  history = 'it reads the records of clients, and no service',
  init = 'it founds a cluster, and reads only the status of its nodes',
  key = 'it makes and shows keys',
  lab = 'it runs Raft without services',
  limits = 'it shows and sets numbers',
  members = 'it shows and changes the membership',
  new = 'it writes templates',
  rebuild = 'it fetches a snapshot from another node, and loads it as start does',
  skip = 'it takes the index of an entry',
  token = 'it manages tokens',
  transfer = 'it takes the id of a node',
  version = 'it prints the version',
}

-- Each gets a folder with both services: the shop's version, a pattern in its text, and the replacement.
local VARIANTS = {
  first = { 1 },
  renumbered = { 2 },
  migrates = { 3 },
  crashes_in_command = { 2, 'cents = order:total%(%) }', 'cents = order:sum() }' },
  crashes_in_timer = { 2, 'reminded%[id%]', 'reminded[id].sent' },
  crashes_after_task = { 2, 'charge%.receipt', 'charge.data.receipt' },
  books_twice = { 2, "book', order.cents", '%0 * 2' },
  overcharges = { 2, "'charge', order", "'charge', { id = order.id, cents = order.cents * (flow.version > 1 and 100 or 1) }" },
  renames_step = { 2, "step%('book'", "step('enter'" },
  raises_price = { 2, '2500', '2600' },
  migrates_wrongly = { 3, "currency = 'EUR'", '%0 ctx.state.paid = 0' },
}

local SPEC = [[
it('books an order', function()
  local h = require 'tidelock.test'.host { 'shop.lua', 'ledger.lua' }
  h.user = 'dev|ann'
  assert.equal(1, h:call('shop.buy', 'basic', 2))
  h:take 'shop.charge':succeed { receipt = 'r1' }
  h.user = nil
  h:through_snapshot()
  assert(h:deploy 'shop=../migrates/shop.lua')
  assert.equal(1000, h:query 'ledger.balance')
end)
]]

describe('one application', function()
  local p, as_ann, first_buy
  local reads, changes = {}, {} -- the cases by command; those that leave the cluster as it is share one

  -- @NAME is a file of the test's directory, and +NAME stands for both services of a variant.
  local function expand(words) return (words:gsub('%+([%l_]+)', '@%1/shop.lua @%1/ledger.lua'):gsub('@', p.dir .. '/')) end

  local function says(words, status, ...)
    local said = p:says(expand(words), status, ...)
    assert.not_matches('stack traceback', said)
    return said
  end

  local function await(words, text)
    p:wait(words, function() return select(2, p:run(words)):find(text, 1, true) end)
  end

  -- `status`, `doctor`, `undeploy` and `tasks` without a mount read the node's copy of the counts, which lags behind the state.
  local function await_counts(pattern)
    p:wait('the counts ' .. pattern, function() return select(2, p:run 'tasks'):find(pattern) end)
  end

  local function await_output(name, text)
    p:wait(name, function() return p:read(name .. '.said'):find(text, 1, true) end)
  end

  local function interrupt(name)
    local wrapper = tonumber(p:read(name .. '.group')) -- `timeout`, which would pass the signal on twice
    P.sh(('kill -INT $(cat /proc/%d/task/%d/children)'):format(wrapper, wrapper))
    p:wait('the end of ' .. name, function() return P.sh('test -s ' .. p:path(name .. '.status')) == 0 end)
    return tonumber(p:read(name .. '.status')), p:read(name .. '.said')
  end

  local function start_worker() p:background(expand 'work shop.charge -- cat @receipt', 'work') end

  -- Ann orders for 5,000 cents. Returns the entry's index once the timer has run.
  local function buy()
    local id, index = p:says('call shop.buy pro-2026 2 --json' .. as_ann, 0):match '"ok":(%d+),"index":(%d+)'
    await('export shop.reminded', '"key":' .. id)
    return tonumber(index)
  end

  local function pay(balance)
    start_worker()
    await('query ledger.balance', tostring(balance))
    interrupt 'work'
  end

  local function write_variants()
    local shop = select(2, P.sh 'cat spec/cli/data/application/shop.lua')
    local ledger = select(2, P.sh 'cat spec/cli/data/application/ledger.lua')
    P.sh(('cd %s && mkdir %s'):format(p.dir, table.concat(sorted(VARIANTS), ' ')))
    for name, variant in pairs(VARIANTS) do
      local text, edits = shop:gsub('version = 1', 'version = ' .. variant[1]):gsub(variant[2] or '^', variant[3] or '')
      assert.equal(1, edits, name)
      p:write(name .. '/shop.lua', text)
      p:write(name .. '/ledger.lua', ledger)
    end
  end

  -- Each case begins with two paid orders, whose flows sleep, and a third whose task waits for a worker.
  local function start_application()
    p = P.new(1)
    write_variants()
    p:write('receipt', '{"receipt":"r1"}')
    p:start(1, 'n', expand('--machine @first/shop.lua --machine @first/ledger.lua --cluster ' .. p.line))
    p:ready()
    as_ann = ' --token-file ' .. p:write('ann', users.trust(p):mint('ann', {}))
    P.sh('chmod 600 ' .. p:path 'ann')
    first_buy = buy()
    buy()
    pay(10000)
    buy()
    await_counts ' 1 ready, 0 delayed, 0 running, 0 finishing.* 3 open'
  end

  local function assert_continues()
    says('query shop.spent' .. as_ann, 0, '15000')
    pay(15000)
  end

  -- Deploys a version in which the third order's flow fails.
  local function break_flow()
    says('deploy @crashes_after_task/shop.lua', 0)
    start_worker()
    await('tasks shop --flows --state failed', 'order-3')
    await_counts 'open, 1 failed'
  end

  local function shadow(variant, balance)
    p:background(expand(('deploy @%s/shop.lua --shadow 5m --eager'):format(variant)), 'shadow')
    await_output('shadow', 'runs beside')
    buy()
    pay(balance)
    return interrupt 'shadow'
  end

  function reads.at()
    says("at last -e 'rows shop.orders' -e ledger.balance --stop-on-error", 0, 'pro-2026', '10000')
    says(("at %d -e 'break shop.lua:18' -e continue -e 'print ctx.user' -e locals --stop-on-error"):format(first_buy - 1), 0, '|ann', 'seats')
  end
  function reads.backup()
    says('backup @past --at ' .. first_buy, 0)
    says('snapshot inspect @past', 0, 'shop.orders 1,')
  end
  function reads.check()
    says('check +first --strict', 0)
    says('check @migrates/shop.lua', 0)
    says('check +crashes_in_command', 1, "'sum'")
    says('check +crashes_after_task', 0, 'note:', "'data'")
  end
  function reads.code() says('code shop', 0, 'buy', 'orders', 'paid') end
  function reads.export() says('export shop.orders', 0, 'Order', 'pro-2026', '|ann') end
  function reads.query()
    assert.equal('15000\n', says('query shop.spent' .. as_ann, 0))
    assert.equal('0\n', says('query shop.spent', 0))
  end
  function reads.rehearse()
    says('backup @backup', 0)
    local rehearse = 'rehearse @%s/shop.lua --from @backup --seed 1'
    says(rehearse:format 'migrates', 0, 'the invariant holds')
    says(rehearse:format 'migrates_wrongly', 1, 'the ledger disagrees')
    says(rehearse:format 'renames_step', 1, 'does not fit')
    says(rehearse:format 'crashes_in_command', 1, "'sum'")
    says(rehearse:format 'crashes_in_timer', 1, 'remind')
    says(rehearse:format 'crashes_after_task', 0, 'no task ran', 'tidelock sim')
  end
  function reads.run() says([[run -e "print(require 'tidelock.client'.new():query 'ledger.balance')"]], 0, '10000') end
  function reads.sim()
    says('sim +first --seed 1 --nodes 1 --strict', 0)
    says('sim +crashes_after_task --seed 1 --nodes 1', 1, "'data'")
    says('sim +books_twice --seed 1', 1, 'the ledger disagrees')
    says('sim +first --exhaustive 1', 0, 'the task shop.charge never ran')
    says('sim +crashes_in_timer --exhaustive 1', 1, 'remind')
  end
  function reads.test()
    says('test ' .. p:write('first/shop_spec.lua', SPEC), 0)
    says('test ' .. p:write('books_twice/shop_spec.lua', SPEC), 1, '2000')
    says('test --check-determinism @first/shop.lua --runs 1 --commands 20 --strict', 0)
  end
  function reads.types() says('types --ts', 0, 'pro-2026', 'balance') end
  function reads.users() says('users list', 0, users.ISSUER) end

  function changes.audit()
    says('deploy @migrates/shop.lua', 0)
    says('audit', 0, 'deploy', 'shop')
  end
  function changes.bench()
    says('bench shop.buy basic 1 --each --keys 4 --clients 1', 0)
    pay(17000)
  end
  function changes.call()
    says('call shop.buy basic 1 --dry-run', 0, '"answer":4')
    says('call ledger.book 1' .. as_ann, 7)
    assert_continues()
  end
  function changes.deploy()
    local status, said = shadow('renumbered', 20000)
    assert.equal(0, status, said)
    status, said = shadow('overcharges', 25000)
    assert.equal(1, status, said)
    assert.matches('{"cents":500000,"id":5}', said, 1, true)
    status, said = shadow('migrates', 30000)
    assert.equal(3, status, said)
    assert.matches('nothing differs.*but some maps were not compared', said)
    says('deploy @raises_price/shop.lua --dry-run', 0, '2600')
    says('deploy @renames_step/shop.lua', 6, 'enter')
    says('deploy @renumbered/shop.lua', 0)
    says('deploy @migrates/shop.lua', 0)
    assert.equal(6, select(2, says('export shop.orders', 0):gsub('EUR', '')))
  end
  function changes.dev()
    local port = P.dev_port()
    p:background(expand("dev +first --nodes 1 --work 'charge=cat @receipt' " .. port), 'dev')
    local to = ' --to 127.0.0.1:' .. port:match '%d+'
    await('query shop.spent --json' .. to, '"ok"')
    says('call shop.buy basic 3' .. to, 0)
    await('query ledger.balance --json' .. to, '"ok":1500')
    p:write('first/shop.lua', p:read 'migrates/shop.lua')
    await('export shop.orders' .. to, 'EUR')
  end
  function changes.doctor()
    assert.not_matches('shop', select(2, p:run 'doctor'))
    break_flow()
    says('doctor', 1, 'checkout')
  end
  function changes.import()
    local exported = says('export shop.orders', 0)
    p:write('fourth', (exported:match '{"key":3.*':gsub('"key":3', '"key":40')))
    says('import shop.orders @fourth', 0)
    says('query shop.spent' .. as_ann, 0, '20000')
  end
  function changes.incident()
    says('incident @all.lua', 0, 'the tasks shop.charge cannot be replayed')
    says('sim @all.lua', 1, 'the tasks shop.charge cannot be replayed')
    local from = buy()
    buy()
    says('deploy @migrates/shop.lua', 0)
    assert.not_matches('tasks', says('incident @late.lua --from ' .. from, 0))
    says('sim @late.lua', 0)
    p:write('late.lua', (p:read 'late.lua':gsub('\nr:at', expand "\nr:code 'shop=@crashes_in_command/shop.lua'%0", 1)))
    says('sim @late.lua', 1, 'SCRIPT_ERROR')
  end
  function changes.log()
    says('snapshot', 0)
    p:stop(1)
    says('log cat @n', 0, 'shop.buy ["pro-2026",2] by')
    says('log verify @n', 0)
    says('log replay @n --with @books_twice/shop.lua', 0, 'no command was tried')
    assert.equal(0, (P.sh(expand 'rm -r @n/snapshot*'))) -- so that replays begin at the first entry
    says('log replay @n', 0, 'shop.buy')
    assert.not_matches('internal row', says('log replay @n --with @renumbered/shop.lua', 0))
    says('log replay @n --with @books_twice/shop.lua', 0, 'ledger.vars', '20000')
    says('log replay @n --without ' .. first_buy, 1, 'shop.orders', 'later reports miss their tasks')
  end
  function changes.recover()
    p:stop(1)
    says('recover --data @n --force-new-cluster --keep-tokens --yes --listen 127.0.0.1:' .. p.ports[1], 0)
    p:start(1, 'n')
    p:ready()
    says('tasks shop --release --yes', 0)
    assert_continues()
  end
  function changes.repl() says("repl -e 'shop.buy basic 3' -e shop.spent -e 'rows shop.orders' --stop-on-error", 0, '1500', 'pro-2026') end
  function changes.restore()
    says('backup @backup', 0)
    p:stop(1)
    says('restore @backup --data @restored --keep-tokens', 0)
    p:start(1, 'restored', '--cluster ' .. p.line)
    p:ready()
    says('tasks shop --release --yes', 0)
    assert_continues()
  end
  function changes.snapshot()
    says('snapshot', 0)
    p:stop(1)
    p:start(1, 'n')
    p:ready()
    assert_continues()
  end
  function changes.start()
    says('deploy @migrates/shop.lua', 0)
    p:stop(1, 'KILL')
    p:start(1, 'n')
    p:ready()
    assert_continues()
  end
  function changes.status()
    assert.not_matches('failed', says('status', 0, 'shop', 'ledger'))
    break_flow()
    says('status', 0, 'checkout', 'failed')
  end
  function changes.tasks()
    says('tasks', 0, '1 ready', '3 open')
    break_flow()
    says('tasks shop order-3', 0, "'data'", '5000')
    says('deploy @migrates/shop.lua', 0)
    await('query ledger.balance', '15000')
  end
  function changes.undeploy()
    says('undeploy shop --keep-rows', 6)
    says('undeploy shop --yes', 0, '1 task and 3 flows', 'shop.orders with 3 rows')
  end
  function changes.watch()
    p:background('watch shop', 'watch')
    start_worker()
    p:wait('an event', function() return buy() and p:read 'watch.said':find 'paid.*order%-%d+.*5000' end)
  end
  function changes.why()
    says('why shop.orders 3', 0, 'shop.buy', '|ann')
    says('why shop.reminded 3', 0, 'remind')
    says('why ledger.vars balance', 0, 'the flow shop.checkout')
    says('deploy @migrates/shop.lua', 0)
    says('why shop.orders 3', 0, 'migrat', 'EUR')
  end
  function changes.work()
    pay(15000)
    says('tasks shop order-3', 0, 'r1')
  end

  describe('on a shared cluster', function()
    setup(start_application)
    teardown(function() p:close() end)

    it('meets every command, or it gives a reason', function()
      local listed = {}
      for name in p:says([[run -e "print(table.concat(require 'cli.manual'.commands(), ' '))"]], 0):gmatch '%S+' do listed[name] = 1 end
      local known = {}
      for _, group in ipairs { reads, changes, EXEMPT } do
        for name in pairs(group) do known[name] = (known[name] or 0) + 1 end
      end
      assert.same(listed, known)
    end)

    for _, name in ipairs(sorted(reads)) do it('meets ' .. name, reads[name]) end
  end)

  describe('on its own cluster', function()
    before_each(start_application)
    after_each(function() p:close() end)

    for _, name in ipairs(sorted(changes)) do it('meets ' .. name, changes[name]) end
  end)
end)
