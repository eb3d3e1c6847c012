-- Every command that contacts a cluster runs against a node of a later release, which support/newer_relay.lua imitates.
local P, closed_port, core = require 'spec.support.processes', require 'spec.support.closed_port', require 'spec.support.core'
local sorted = require 'internal.names'.sorted

local UPGRADE = 'upgrade this command'
local NEWEST = tonumber(core.load('script/language/runtime.h').RUNTIME_NEWEST)

-- Why a command with --to has no case.
local EXEMPT = {}

local SHOP = [[
local shop = { name = 'shop', version = 1, state = { items = { row = 'count:int' } }, tasks = { pack = {} }, flows = {},
  commands = {}, queries = {}, timers = {} }
shop.commands.put = { args = 'name count:int', run = function(ctx, name, count)
  ctx.db.items:put(name, { count = count })
  ctx.emit('stored', name, { count = count })
end }
shop.queries.get = { args = 'name', run = function(ctx, name) return ctx.db.items:get(name) end }
function shop.commands.refuse(ctx) return ctx.fail('CONFLICT', 'on purpose') end
function shop.commands.unsure() end
function shop.commands.begin(ctx)
  ctx.start('order', 'first')
  ctx.after(3600000, 'ring')
  ctx.after(0, 'ring')
end
function shop.flows.order(flow)
  flow.step('note', function() end)
  return flow.task('pack', { size = 1 })
end
function shop.timers.ring() error 'on purpose' end
return shop
]]

-- The relay makes this service one that only a later version can load.
local FUTURE = [[
return { name = 'future', edition = 2, version = 1, state = { rows = 'map' },
  commands = { put = { args = 'key [value]', run = function(ctx, key, value) ctx.db.rows:put(key, value or '') end } },
  queries = { get = { args = 'key', returns = ':text', run = function(ctx, key) return ctx.db.rows:get(key) end } } }
]]

local COMMANDS_WITH_TO = [[
for _, name in ipairs(require 'cli.manual'.commands()) do
  if require 'cli.declaration'.index(require('cli.' .. name).options).to then print(name) end
end
]]

local function start_relay(relay, p, mode)
  relay:background(('run spec/support/newer_relay.lua %d %d %s %s'):format(relay.ports[1], p.ports[1], relay.dir, mode or ''), 'relay',
    ('SPEC_LUAJIT="%s" '):format(core.luajit))
  relay:ready()
end

describe('a cluster of a later release', function()
  local p, relay, put_at
  local cases = {}

  -- Runs a command through the relay. @NAME is a file of the test's directory.
  local function says(words, status, ...)
    local said = relay:says(words:gsub('@', p.dir .. '/'), status, ...)
    assert(not said:find('stack traceback', 1, true), words .. '\n' .. said)
    return said
  end

  -- Works like `says`, with and without --json.
  local function shows(words, status, ...)
    says(words .. ' --json', status, '{')
    return says(words, status, ...)
  end

  -- Expects the refusal of a command that would run the cluster's Lua.
  local function refuses(words) says(words, 1, UPGRADE) end

  -- Starts a command that does not end by itself, and waits until it has printed a text.
  local function prints(words, text)
    local name = words:match '%l+'
    relay:background(words, name)
    relay:wait(text, function() return relay:read(name .. '.said'):find(text, 1, true) end)
  end

  setup(function()
    p, relay = P.new(1), P.new(1)
    p:write('shop2.lua', (SHOP:gsub('version = 1', 'version = 2')))
    p:write('future2.lua', (FUTURE:gsub('version = 1', 'version = 2')))
    p:write('spare.lua', "return { name = 'spare', version = 1, tasks = { idle = {} }, commands = { f = function() end } }")
    p:write('policy.lua', "return { name = 'open', admit = function() return true end }")
    p:write('items.csv', 'key,count\nlamp,3\n')
    p:start(1, 'n1', ('--cluster %s --machine %s --machine %s'):format(p.line, p:write('shop.lua', SHOP), p:write('future.lua', FUTURE)))
    p:ready()
    put_at = tonumber(p:says('call shop.put tea 2 --json', 0):match '"index":(%d+)')
    p:says('call shop.begin', 0)
    p:wait('the failed timer', function() return p:says('tasks', 0):find 'shop timers +1 failed' end)
    start_relay(relay, p)
  end)
  before_each(function() assert.equal('', relay:read 'relay.said') end) -- without the relay, each case would wait for a timeout
  teardown(function()
    relay:close()
    p:close()
  end)

  function cases.at()
    refuses "at last -e 'shop.get tea'"
    refuses(('at %d -e where'):format(put_at))
  end
  function cases.audit() shows('audit', 0, 'a later action') end
  function cases.backup()
    says('backup @backup', 0, '"format":"rows"')
    refuses 'backup @converted --format examples/formats/jsonl.lua'
    says('backup @past --at ' .. put_at, 5, UPGRADE)
    refuses 'snapshot inspect @backup'
    refuses 'restore @backup --data @restored'
    says('rehearse shop=@shop2.lua --from @backup', 78, UPGRADE)
  end
  function cases.bench() shows('bench shop.put bench-{n} 1 --each --keys 4 --clients 1', 0) end
  function cases.call()
    shows('call', 0, 'shop.put name count:int', 'future.put key')
    shows('call shop.put --name cup --count 1', 0)
    shows('call future.put --key a --value b', 0)
    shows('call shop.refuse', 6, 'on purpose')
    shows('call shop.unsure', 4, 'LATER: a later error; the outcome is unknown')
  end
  function cases.code()
    shows('code', 0, 'future')
    shows('code shop', 0, 'count:int')
    shows('code future', 0, 'put key', UPGRADE)
    says('code export future @sources', 0, 'future.lua')
  end
  function cases.deploy()
    refuses 'deploy shop=@shop2.lua --shadow 100ms'
    says('deploy shop=@shop2.lua --dry-run', 0)
    says('deploy shop=@shop2.lua', 0, 'shop is version 2')
    shows('deploy future=@future2.lua --dry-run', 6, 'unknown: ', UPGRADE)
    says('deploy future=@future2.lua', 6, UPGRADE)
    says('deploy --format examples/formats/jsonl.lua --dry-run', 0, 'has survived a round trip')
    says('deploy --policy @policy.lua --yes', 0, 'warning: the policy was not tried', UPGRADE, 'the policy is version')
    says('deploy --policy manual', 0)
  end
  function cases.doctor() shows('doctor', 1, 'a later problem', 'a later remedy') end
  function cases.export()
    refuses 'export shop.items'
    says('export shop.items --at ' .. put_at, 5, UPGRADE)
  end
  function cases.import()
    shows('import shop.items @items.csv', 0, 'imported 1 row')
    refuses 'import future.rows @items.csv'
  end
  function cases.incident() refuses 'incident @incident.lua' end
  function cases.limits()
    shows('limits', 0, 'later ')
    says('limits runtime', 0, tostring(NEWEST + 1))
    shows('limits quota 1GiB', 0)
  end
  function cases.log() refuses('log replay --without ' .. put_at) end
  function cases.members()
    shows('members', 0, 'leads')
    shows('members history', 0, 'later 1 -- a later change')
    says('members add 2=127.0.0.1:' .. closed_port(), 0, 'tidelock start --id 2')
    says('members remove 2', 0)
  end
  function cases.query()
    shows('query shop.get tea', 0, '{"count":2}')
    prints('query --live shop.get tea', '{"count":2}')
  end
  function cases.init() shows('init', 0, 'exists already') end
  function cases.rebuild() shows('rebuild 1', 2, 'there is no other node') end
  function cases.repl()
    shows("repl --stop-on-error -e services -e 'rows shop.items' -e 'shop.get tea' -e 'future.put --key c'", 0, 'future')
  end
  function cases.skip() shows('skip 1', 6) end
  function cases.snapshot() shows('snapshot', 0, '"bytes"') end
  function cases.status()
    shows('status', 0, 'node 1 leads', 'a later problem')
    says('status --wait --timeout 60000', 0)
  end
  function cases.tasks()
    shows('tasks', 0, '0 failed, 7 later')
    shows('tasks shop', 0, 'on purpose', '{"size":1}')
    shows('tasks shop --flows', 0, 'first')
    shows('tasks shop first', 0, 'later')
    shows('tasks shop --pending', 0, 'ring')
    says('tasks shop --timers --cancel all --yes', 0, 'cancelled 1 of 1')
  end
  function cases.token()
    says('token add reader --role shop=read', 0)
    shows('token list', 0, 'shop=read')
    says('token revoke reader', 0)
  end
  function cases.transfer() shows('transfer 1', 0) end
  function cases.types()
    says('types --ts', 0, 'count: number', 'result: unknown')
    says('types --python', 0, 'count: int', '-> T.Any')
  end
  function cases.undeploy()
    says('deploy @spare.lua', 0)
    says('undeploy spare', 0, 'spare is gone')
  end
  function cases.users()
    p:write('keys.json', ('{"keys":[{"kty":"RSA","kid":"one","n":"%s","e":"AQAB"}]}'):format(('_'):rep(341) .. 'w'))
    says('users trust --issuer https://login.example --audience shop --keys @keys.json --claims email', 0)
    shows('users list', 0, 'claims email  keys one')
    says('users distrust https://login.example', 0)
  end
  function cases.watch()
    local index = tonumber(says('call shop.put pot 5 --json', 0):match '"index":(%d+)')
    prints('watch shop --from ' .. index - 1, 'stored pot {"count":5}')
  end
  function cases.why() refuses 'why shop.items tea' end
  function cases.work()
    relay:background('work shop.pack -- cat', 'work')
    relay:wait('the end of the flow', function() return says('tasks shop first', 0):find('result {"size":1}', 1, true) end)
  end

  it('meets every command with --to, or that gives a reason', function()
    local listed = {}
    for name in p:says('run ' .. p:write('commands.lua', COMMANDS_WITH_TO), 0):gmatch '%S+' do listed[name] = true end
    local known = {}
    for name in pairs(cases) do known[name] = true end
    for name in pairs(EXEMPT) do known[name] = not known[name] end
    assert.same(known, listed)
  end)

  for _, name in ipairs(sorted(cases)) do it('is handled by ' .. name, cases[name]) end
end)

describe('a cluster that switches to a later runtime', function()
  local p, relay
  before_each(function() p, relay = P.new(1), P.new(1) end)
  after_each(function()
    relay:close()
    p:close()
  end)

  it('ends a running deploy --shadow, which says to upgrade the command', function()
    p:start(1, 'n1', ('--cluster %s --machine %s'):format(p.line, p:write('shop.lua', SHOP)))
    p:ready()
    start_relay(relay, p, 'held')
    local file = p:write('shop2.lua', (SHOP:gsub('version = 1', 'version = 2')))
    relay:background(('deploy shop=%s --shadow 5m --eager'):format(file), 'shadow')
    relay:wait('the shadow', function() return relay:read('shadow.said'):find 'runs beside' end)
    p:says('limits budget 2000000', 0)
    relay:wait('the end of the shadow', function() return P.sh('test -s ' .. relay:path 'shadow.status') == 0 end)
    local said = relay:read 'shadow.said'
    assert.equal(1, tonumber(relay:read 'shadow.status'), said)
    assert.matches(UPGRADE, said, 1, true)
  end)
end)
