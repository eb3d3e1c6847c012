-- `at`, `why`, `log replay`, `deploy --shadow` and `rehearse` on a service with tasks and flows. None of them hands out a task.
local P = require 'spec.support.processes'

local SOURCE = assert(io.open 'spec/cli/tester/checkout.lua'):read '*a'

local p

-- Writes version 2, with one change.
local function version_2(from, to)
  return p:write('checkout.lua', (SOURCE:gsub('version = 1', 'version = 2'):gsub(from or '^', to or '')))
end

-- Answers a ready task of one name as a worker, and waits until `done` has run.
local function work(task, result, order)
  local script = [[
    local c = require 'tidelock.client'.new()
    local one = assert(c:call('checkout.%s.take', 'lease of %s', 1)).tasks[1]
    assert(c:call('checkout.%s.report', { { id = one.id, key = one.key, attempt = 1, result = %s } })[1])]]
  p:says('run ' .. p:write('work.lua', script:format(task, order, task, result)), 0)
  p:wait('done', function() return not p:says('call checkout.tasks.list', 0):find 'finishing' end)
end

local function wait_for_task(name) p:wait('the task', function() return p:says('call checkout.' .. name .. '.ready', 0):find '^%d' end) end

describe('a service with tasks and flows', function()
  before_each(function()
    p = P.new(1)
    p:start(1, 'n', ('--cluster %s --machine spec/cli/tester/checkout.lua'):format(p.line))
    p:ready()
    p:says('call checkout.pay a', 0)
    work('charge', '{ receipt = 7 }', 'a')
    p:says('call checkout.buy b', 0)
    wait_for_task 'ship'
  end)

  after_each(function() p:close() end)

  local function expect_untouched()
    local listed = p:says('call checkout.tasks.list --json', 0, '"attempts":0', '"state":"ready"')
    assert.is_nil(listed:find '"attempts":[1-9]', listed)
  end

  it('shows its past, and can be replayed and rehearsed', function()
    p:says('why checkout.orders a', 0, 'cause   done of the task checkout.charge', 'line    checkout.lua:5 ', 'after   "paid 7"')
    p:says('why checkout.orders b', 0, 'cause   the flow checkout.deliver "b"', 'line    checkout.lua:9 ')
    assert.is_nil(select(2, p:run 'why checkout.order a'):find '_tasks')
    p:says("at last -e 'checkout.tasks.list' -e 'checkout.ship.take x 1 --dry-run'", 0, 'ready')
    p:says(('log replay %s --with %s'):format(p:path 'n', version_2()), 0)
    p:says(('log replay %s --with %s'):format(p:path 'n', version_2("'paid '", "'PAID '")), 0, 'checkout.orders', 'PAID 7')
    p:says('backup ' .. p:path 'backup', 0)
    local rehearsed = p:says(('rehearse %s --from %s --seeds 1..1'):format(version_2(), p:path 'backup'), 0, 'orders',
      'no task ran (charge, ship)', 'tidelock sim')
    p:says(('rehearse %s --from %s --seeds none --json'):format(version_2(), p:path 'backup'), 0, '"untried_tasks":["charge","ship"]')
    assert.is_nil((rehearsed .. p:says('code', 0)):find '_tasks', rehearsed)
    p:says(('rehearse %s --from %s'):format(version_2("'note'", "'remark'"), p:path 'backup'), 1, 'deliver', 'remark')
    expect_untouched()
  end)

  it('shows the inputs that differ as JSON, also behind a long common part', function()
    local replay = ('log replay %s --with '):format(p:path 'n')
    p:says('call checkout.pay c', 0)
    p:sealed()
    p:says(replay .. version_2('{ order = order }', '{ order = order, cents = 2500 }'), 1, '{"order":"c"}', '{"cents":2500,"order":"c"}')
    p:says(replay .. version_2('order, order%)', "order, order .. '!')"), 0, 'was  "b"', 'with "b!"')
    local script = [[
      local function side(n) return { value = require 'tidelock.wire'.pack { ('é'):rep(200), n } } end
      print(require 'cli.findings'.text({ what = 'answer', was = side(1), with = side(2) }, '', 'with'))]]
    p:says('run ' .. p:write('long.lua', script), 0, 'was  ...é', 'é",1]', 'é",2]')
  end)

  it('is not replayed by an incident, which says so', function()
    p:says('incident ' .. p:path 'incident.lua', 0, 'note: the tasks checkout.charge cannot be replayed')
    p:says('sim ' .. p:path 'incident.lua', 1, 'note: the tasks checkout.charge cannot be replayed')
  end)

  it('runs in a shadow, which reports a done that differs and nothing else', function()
    local file = version_2("'paid '(.*)return shop", "'PAID '%1shop.migrate = { [shop.version] = function() end } return shop")
    p:background(('deploy %s --shadow 5m --eager'):format(file), 'shadow')
    p:wait('the shadow', function() return p:read('shadow.said'):find 'runs beside' end)
    expect_untouched()
    work('ship', "{ parcel = 'p' }", 'b')
    p:says('call checkout.pay c', 0)
    work('charge', '{ receipt = 8 }', 'c')
    p:says('deploy ' .. file, 0)
    p:wait('the end of the shadow', function() return P.sh('test -s ' .. p:path 'shadow.status') == 0 end)
    local said = p:read 'shadow.said'
    assert.truthy(said:find('done of the task checkout.charge: other rows in checkout.orders', 1, true), said)
    assert.truthy(said:find '\n1 difference in %d+ commands', said)
    assert.is_nil(said:find 'checkout%._', said)
  end)
end)
