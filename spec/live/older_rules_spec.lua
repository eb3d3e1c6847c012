-- Code that 0.11.0 has stored keeps its rules through an upgrade, and new code waits for the switch to the newest runtime.
-- Needs: 0.11.0
local P = require 'spec.support.processes'

local NEWEST = tonumber(require 'spec.support.machine'.C.RUNTIME_NEWEST)

-- It has no field `edition`, and `loose` uses a form that new code may not.
local SHOP = [[
local shop = { name = 'shop', version = VERSION, state = { totals = 'map', scratch = 'map' },
  commands = {}, queries = {}, flows = {}, timers = {} }
shop.tasks = { pack = { lease = '3s', tries = 100, backoff = '10ms' } }
function shop.flows.order(flow)
  assert(flow.task('pack', flow.id) == flow.id)
  flow.wait 'paid'
  flow.step('ship', function(ctx) ctx.db.totals:add('shipped', 1) end)
end
function shop.timers.remind(ctx) ctx.db.totals:add('reminded', 1) end
function shop.commands.order(ctx, id)
  ctx.start('order', id)
  ctx.after(86400000, 'remind')
end
function shop.commands.pay(ctx, id) return ctx.signal(id, 'paid') end
function shop.commands.count(ctx) return ctx.db.totals:add('counted', 1) end
function shop.commands.loose(ctx, missing)
  ctx.db.scratch:put('a', 1)
  return ctx.db.scratch:clear(missing)
end
function shop.queries.total(ctx, what) return ctx.db.totals:get(what) or 0 end
return shop]]

local POLICY = "return { name = 'idle', version = 1, every = '1h', review = function() end }"

local LOAD = [[
local session = assert(require 'tidelock.client'.new(nil, { timeout = 60000 }):session { ttl = 600000 })
local count = 0
while count < 100000 and not io.open(...) do
  count = count + 1
  assert(session:call 'shop.count' == count)
end
print(count)]]

describe('a cluster of #0.11.0', function()
  local p, orders

  local function shop(version) return p:write('shop.lua', (SHOP:gsub('VERSION', version))) end
  local function output(words) return (select(2, p:run(words))) end
  local function await_runtime(number) p:wait('runtime ' .. number, function() return tonumber(output 'limits runtime') == number end) end

  local function order()
    orders = orders + 1
    p:says('call shop.order o' .. orders, 0)
  end

  local function restart(id, words, signal)
    p:stop(id, signal)
    p:start(id, 'n' .. id, words)
    p:ready()
  end

  local function assert_older_rules()
    p:says('call shop.loose', 0, '1')
    assert.matches('\nshop +shop 1 +%x+  older rules\n', '\n' .. p:says('code', 0, 'a deploy with a higher version ends them'))
    assert.matches('the service shop has older rules', output 'doctor')
    assert.matches('the policy has older rules', output 'doctor')
  end

  before_each(function()
    p, orders = P.new(3), 0
    p.binary = P.released '0.11.0'
    local words = ('--cluster %s --machine %s --policy %s'):format(p.line, shop(1), p:write('idle.lua', POLICY))
    for id = 1, 3 do p:start(id, 'n' .. id, words) end
    p:ready()
    p.binary = P.BIN
  end)

  after_each(function() p:close() end)

  it('gets no new code before the switch, and the refusal names what it waits for', function()
    local function assert_refused(id, why)
      local to = ' --to 127.0.0.1:' .. p.ports[id]
      for _, words in ipairs { 'deploy ', 'deploy --dry-run ', 'deploy --shadow 1s ' } do
        local remedy = words:find 'shadow' and 'tidelock rehearse' or "previous release's command"
        p:says(words .. shop(2) .. to, 6, 'which has runtime 9', why, remedy)
      end
    end
    assert_refused(3, 'node 3 runs version 0.11.0')
    restart(1, '--runtime 9')
    assert_refused(1, 'waits for node 1, which is held')
    restart(1)
    restart(2)
    assert_refused(1, 'waits for node 3, which runs an older version')
    assert.matches('the switch to runtime %d+ waits for node 3, which runs an older version', output 'doctor')
    local script = [[local c = require 'tidelock.cluster' { nodes = 1, machine = 'examples/kv.lua', flags = { '--runtime', '9' } }
      print(select(2, c:deploy(...)).message)]]
    p:says(('run %s %s'):format(p:write('script.lua', script), shop(2)), 0, 'waits for node 1, which is held')

    p:says('deploy ' .. shop(1), 0, 'already deployed')
    p:says('deploy --yes --policy ' .. p:path 'idle.lua', 0)
    p:says('deploy --policy manual', 0)
    p:says('deploy --format default', 0)
    p:says('undeploy shop --yes', 0)

    p:stop(3)
    for id = 1, 2 do p:stop(id) end
    for id = 1, 2 do p:start(id, 'n' .. id) end
    p:wait('a leader', function() return p:run 'limits runtime' == 0 end)
    p:says('deploy ' .. shop(2), 6, 'waits for node 3, which has not answered; start that node')
    p:start(3, 'n3')
    p:wait('node 3', function() return p:run('status --to 127.0.0.1:' .. p.ports[3]) ~= 3 end)
    await_runtime(NEWEST)
    p:says('deploy ' .. shop(2), 0)
    assert.not_matches('runtime', output 'doctor')
  end)

  it('takes an unchanged file whose declarations are refused in new code', function()
    local text = "return { name = 'old', version = 1, migrate = function() end, commands = { get = function() return require 'part' end } }"
    local file = p:write('old.lua', text)
    p:write('part.lua', 'return 1')
    p.binary = P.released '0.11.0'
    for _, mount in ipairs { '', 'named=' } do p:says('deploy ' .. mount .. file, 0) end
    p.binary = P.BIN
    for _, words in ipairs { '', 'named=', '--dry-run ' } do p:says('deploy ' .. words .. file, 0, 'already deployed') end
    p:says('deploy --json ' .. file, 0, '"unchanged":true')
    p:says('deploy other=' .. file, 1, 'migrate must be a table')
    p:write('part.lua', 'return 2')
    p:says('deploy ' .. file, 1, 'migrate must be a table')
  end)

  it('keeps its rules and its open work through the switch, kill -9 and a restore, until the next deploy', function()
    p:background(('run %s %s'):format(p:write('load.lua', LOAD), p:path 'stop'), 'load')
    for id = 1, 3 do
      order()
      restart(id, nil, id == 2 and 'KILL' or nil)
    end
    await_runtime(NEWEST)
    order()
    assert_older_rules()

    p:says('snapshot --to 127.0.0.1:' .. p.ports[1], 0)
    for id = 1, 3 do p:stop(id, 'KILL') end
    for id = 1, 3 do p:start(id, 'n' .. id) end
    p:ready()
    assert_older_rules()
    p:write('stop', '')
    p:wait('the end of the load', function() return P.sh('test -s ' .. p:path 'load.status') == 0 end)
    assert.equal('0\n', p:read 'load.status', p:read 'load.said')
    local counted = p:read 'load.said':match '(%d+)\n$'

    p:says('backup ' .. p:path 'backup', 0)
    for id = 1, 3 do
      p:stop(id)
      p:says(('restore %s --data %s'):format(p:path 'backup', p:path('r' .. id)), 0)
    end
    for id = 1, 3 do p:start(id, 'r' .. id, '--cluster ' .. p.line) end
    p:ready()
    assert_older_rules()
    assert.equal(counted .. '\n', p:says('query shop.total counted', 0))

    p:says('deploy ' .. shop(2), 0)
    p:says('call shop.loose', 1, 'SCRIPT_ERROR', 'ctx.all')
    p:says('deploy --yes --policy ' .. p:write('idle.lua', (POLICY:gsub('version = 1', 'version = 2'))), 0)
    assert.not_matches('older rules', output 'code' .. output 'doctor')

    p:says('tasks shop --release', 0)
    p:background('run ' .. p:write('worker.lua', "require 'tidelock.client'.new():work('shop.pack', function(id) return id end)"), 'worker')
    for i = 1, orders do p:says('call shop.pay o' .. i, 0, 'true') end
    p:says('tasks shop --pending --name remind --run all --yes', 0)
    for _, total in ipairs { 'shipped', 'reminded' } do
      p:wait(total, function() return tonumber(output('query shop.total ' .. total)) == orders end)
    end
  end)
end)
