-- What `tidelock dev` prints: the calls to try, and what its services print or fail with.
local P = require 'spec.support.processes'

local SERVICE = [[
local m = { name = 'app', version = %d, commands = {}, queries = {}, tasks = { mail = { tries = 1 } }, flows = {},
  state = { cards = { row = 'title owner' }, seen = 'map' } }
print('loading', m.version)
function m.init(ctx) ctx.log('init %%d', 1) end
m.commands.add = { allow = 'guests', args = 'title', run = function(ctx, title)
  ctx.db.cards:put(ctx.id(), { title = title, owner = ctx.user }) return ctx.user end }
m.commands.join = { allow = 'users', session = true, args = 'room', run = function(ctx) ctx.db.seen:put(ctx.session, ctx.user) return 'in' end }
m.commands.ban = { allow = { role = 'staff' }, args = '', run = function(ctx) return ctx.claims.role end }
m.queries.me = { allow = 'users', args = '', run = function(ctx) return ctx.user end }
m.commands.t_say = { args = 'text', run = function(ctx, text) for _ = 1, 2 do print(text) end end }
m.commands.t_need = { allow = 'users', args = '', run = function(ctx) ctx.db.cards:need(404) end }
m.commands.t_loop = function() for i = 1, 500 do print('hot', i) end end
m.commands.t_work = function(ctx) ctx.task('mail', 1) ctx.start('trip', 'f1') ctx.after(1, 'tick') ctx.after(1, 'tick') end
m.timers = { tick = function() print('tick') end }
function m.flows.trip() error { code = 'SOLD_OUT', message = 'no seat' } end
m.queries.t_long = function() print('begun') local n = 0 for i = 1, 300000 do n = n + i %% 3 end return n end
m.queries.t_live = { allow = 'users', args = '', run = function(ctx) if ctx.db.cards:len() > 1 then error('the cause') end return 'fine' end }
%s
m.commands.t_fail = function(ctx) ctx.fail('CLOSED', 'not today') end
return m
]]

describe("dev's terminal", function()
  local p, pid, exports
  local port = P.dev_port()

  local function start()
    p:write('said', '')
    local line = 'TMPDIR=%s %s dev %s --data %s %s --work mail=false > %s 2>&1 & echo $!'
    pid = tonumber(select(2, P.sh(line:format(p.dir, P.BIN, p:path 'app.lua', p:path 'data', port, p:path 'said'))):match '%d+')
    p:wait('dev is ready', function() return p:read 'said':find 'TIDELOCK_TOKEN=' end)
    exports = p:read 'said':match 'export TIDELOCK_TO=%S+' .. '; ' .. p:read 'said':match 'export TIDELOCK_DEV_USERS=%S+' .. '; '
  end
  local function stop() P.sh(('kill -INT %d; while kill -0 %d 2> /dev/null; do sleep 0.05; done'):format(pid, pid)) end

  setup(function()
    p = P.new(0)
    p:write('app.lua', SERVICE:format(1, ''))
    start()
  end)

  teardown(function()
    stop()
    p:close()
  end)

  local function run(words) return select(2, P.sh(('%s%s %s 2>&1'):format(exports, P.BIN, words))) end
  local function count(pattern) return select(2, p:read 'said':gsub(pattern, '')) end
  local function await(pattern) p:wait(pattern, function() return count(pattern) > 0 end) end

  it('has calls that work as printed', function()
    local answers = {}
    for line, name in p:read 'said':gmatch '\n  (%S+ %l+ [^\n]-app%.(%l+)%f[ \n][^\n]*)' do
      answers[name] = select(2, P.sh(exports .. line .. ' 2> /dev/null'))
    end
    assert.same({ add = 'dev|ann\n', join = 'in\n', ban = 'staff\n', me = 'dev|ann\n' }, answers)
    assert.equal('dev|staff\n', run 'query app.me --as staff':match '[^\n]*\n$')
    assert.matches('dev has only the users ann, staff', run 'query --as eve app.me')
    assert.matches('--as needs the users of tidelock dev', select(2, P.sh(P.BIN .. ' query --as ann app.me 2>&1')), 1, true)
  end)

  it('shows the error of a live query once, which the user cannot see and the node keeps', function()
    local to = exports:match 'TIDELOCK_TO=([^,]+)'
    local _, started = P.sh(('%s%s query --to %s --as ann --live app.t_live > %s 2>&1 & echo $!'):format(exports, P.BIN, to, p:path 'live'))
    finally(function() P.sh('kill ' .. started:match '%d+') end)
    p:wait('the first answer', function() return p:read 'live':find 'fine' end)
    for _ = 1, 4 do run 'call --as ann app.add x' end
    p:wait('the error', function() return p:read 'live':find 'only its operators' end)
    await 'the query app.t_live FAILED at entry %d+: SCRIPT_ERROR: app.lua:17: the cause'
    assert.falsy(p:read 'live':find 'the cause')
    local notable = run('query tidelock.notable --to ' .. to)
    assert.equal(1, select(2, notable:gsub('"command":"app.t_live",[^}]*"message":"app.lua:17: the cause"', '')))
  end)

  it('shows prints and failures once for three nodes, as text and within bounds', function()
    run [[call app.t_say "$(printf 'a\033[2J')"]]
    run 'call --dry-run app.t_say trial'
    run 'call --as ann app.t_need'
    run 'query app.t_long'
    run 'call app.t_loop'
    run 'call app.t_work'
    await 'the task app.mail FAILED at entry %d+: '
    p:write('new', SERVICE:format(2, "m.migrate = { [m.version] = function() print('migrating') error('stuck') end }"))
    os.rename(p:path 'new', p:path 'app.lua')
    await 'migrating'
    run 'call app.t_say last'
    await 'last\n'
    for pattern, times in pairs { ['app.lua:3: loading 1\n'] = 1, loading = 2, ['app.lua:3: loading 2\n'] = 1, ['app.lua:4: init 1\n'] = 1,
      ['app.lua:10: a\\x1b%[2J\n'] = 2, ['\27'] = 0, ['app.lua:10: trial\n'] = 2, ['app.lua:16: begun\n'] = 1, BUDGET = 0,
      ['app.t_need FAILED at entry %d+: NOT_FOUND: [^\n]*404[^\n]*\n?[^\n]*\n?[^\n]*app.lua:11'] = 1, ['app.lua:14: tick\n'] = 2,
      ['the flow app.trip ended with an error at entry %d+: SOLD_OUT: no seat[^\n]*tasks app %-%-reopen'] = 1,
      ['the task app.mail FAILED'] = 1, ['t_live FAILED'] = 1,
      ['app.lua:18: migrating\n'] = 1, ['app.lua:18: stuck'] = 1 } do
      assert.equal(times, count(pattern), pattern .. '\n' .. p:read 'said')
    end
    assert.is_true(count 'app.lua:12: hot' >= 20 and count 'app.lua:12: hot' <= 40)
  end)

  it("says once why an end user's call is refused", function()
    for _ = 1, 2 do run 'call --as ann app.t_say x' run 'call --as ann app.typo' run 'call --as ann app.ban' end
    run 'call app.t_say refused'
    await 'refused\n'
    for name, why in pairs { t_say = 'allow', typo = 'no deployed', ban = 'allow' } do
      assert.equal(1, count("an end user's call of app." .. name .. ' FAILED at entry %d+: DENIED: [^\n]*' .. why), p:read 'said')
    end
  end)

  it('advises --as if a function for users has failed without a user', function()
    local advice = 'add --as NAME'
    local code, said = P.sh(('%s; %s call app.add x 2>&1'):format(exports:match '[^;]+', P.BIN)) -- without TIDELOCK_DEV_USERS
    assert.equal(2, code)
    assert.matches('owner is missing.*no ctx%.user', said)
    assert.matches(advice, said, 1, true)
    for _, words in ipairs { 'call app.add', 'call app.add {}', 'call app.add x --json', 'call --as ann app.t_need', 'call app.t_fail' } do
      assert.matches('%u%u%u', run(words)) -- the code of its error
      assert.not_matches(advice, run(words), 1, true)
    end
  end)

  it('does not show them again when the nodes replay their logs', function()
    stop()
    p:write('app.lua', SERVICE:format(1, ''))
    start()
    run 'call app.t_say again'
    await 'again\n[^\n]*again\n'
    assert.same({ 0, 0, 0 }, { count 'FAILED', count 'app.lua:10: last', count 'init 1' }, p:read 'said')
  end)

  it('shows the prints of a migration that runs again on a restored state', function()
    p:write('new', SERVICE:format(2, "m.migrate = { [m.version] = function() print('moving') end }"))
    os.rename(p:path 'new', p:path 'app.lua')
    await 'moving'
    for _ = 1, 20 do run 'call app.t_say later' end
    p:write('data/remigrate', '')
    p:wait('the second migration', function() return count 'moving' == 2 end)
  end)

  it('shows the contents of a table once, though each node lays it out differently', function()
    p:write('new', SERVICE:format(2, "function m.commands.t_row() print({ d = 4, c = 3, b = { 2 }, a = 'one' }) print 'shown' end"))
    os.rename(p:path 'new', p:path 'app.lua')
    await '%+ command t_row'
    run 'call app.t_row'
    await ': shown\n'
    assert.equal(1, count '{ a = "one", b = { 2 }, c = 3, d = 4 }\n', p:read 'said')
    assert.equal(1, count 'a = "one"')
  end)

  it('warns once of each variable that grows large', function()
    p:write('new', SERVICE:format(2, [[m.vars = { first = '', second = '' }
      function m.commands.t_grow(ctx, name) ctx.state[name] = ctx.state[name] .. ('x'):rep(40000) end]]))
    os.rename(p:path 'new', p:path 'app.lua')
    await '%+ variable second'
    for _ = 1, 2 do run 'call app.t_grow first' end
    await 'warning: the variable first of app has grown to 800%d%d bytes; [^\n]*keep what grows in a map'
    for _, name in ipairs { 'first', 'second', 'second' } do run('call app.t_grow ' .. name) end
    await 'warning: the variable second of app'
    assert.equal(1, count 'the variable first')
  end)

  it('warns of failed timers whose arguments migrate does not convert', function()
    local code = [[m.vars = { first = '', second = '' }
      function m.timers.pay() error('no') end
      function m.commands.t_pay(ctx) ctx.after(0, 'pay', 3) end ]]
    p:write('new', SERVICE:format(3, code))
    os.rename(p:path 'new', p:path 'app.lua')
    await '%+ timer pay'
    run 'call app.t_pay'
    await 'app.pay FAILED'
    p:write('new', SERVICE:format(4, code .. 'm.migrate = { [m.version] = function() end }'))
    os.rename(p:path 'new', p:path 'app.lua')
    await 'arguments: failed calls of pay %(1 kept%)'
  end)
end)
