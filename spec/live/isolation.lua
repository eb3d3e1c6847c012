-- The cases of isolation_spec.lua, run by `tidelock run`. arg: the case, the node's address, the folder with `key` and `crt`
local client, deploy, sys = require 'tidelock.client', require 'internal.deploy', require 'tidelock.sys'
local hash, json, wire = require 'tidelock.hash', require 'tidelock.json', require 'tidelock.wire'

local case, address, dir = arg[1], arg[2], arg[3]
local holder = assert(client.new(address, { key = dir .. '/key', timeout = 60000 }))
local anonymous = assert(client.new(address, { ca = dir .. '/crt', timeout = 60000 }))

local function token(name, roles, ends_ms)
  local secret = sys.secret()
  assert(holder:call('tidelock.tokens', name, hash.sha256(secret), roles, ends_ms or 0))
  return assert(client.new(address, { ca = dir .. '/crt', token = secret, timeout = 60000 }))
end

local function outcome(value, err) return value == nil and err and err.code or 'ok' end

local function expect(wanted, what, ...)
  local got = outcome(...)
  if got ~= wanted then error(('%s: expected %s, got %s'):format(what, wanted, select(2, ...) or got), 2) end
end

local function eventually(what, condition)
  for _ = 1, 3000 do
    if condition() then return end
    sys.sleep(0.02)
  end
  error('never: ' .. what, 2)
end

-- A service that calls any name, from each place where code runs. `tried` has the outcomes of timers and hooks.
local RELAY = [[
local m = { name = 'relay', version = %d, state = { rows = 'map', tried = 'map' }, commands = {}, queries = {}, timers = {} }
local function try(ctx, place)
  local ok, err = pcall(ctx.call, 'vault.set', 'k', place)
  ctx.db.tried:put(place, ok and 'ok' or err.code)
end
function m.commands.go(ctx, ...) return ctx.call(...) end
function m.queries.ask(ctx, ...) return ctx.call(...) end
function m.queries.slow(ctx, ...)
  for _ = 1, 500000 do end
  return ctx.call(...)
end
function m.queries.tried(ctx, place) return ctx.db.tried:get(place) end
function m.commands.arm(ctx)
  ctx.after(1, 'fire')
  ctx.db.rows:put('k', 1, { ttl = 1 })
end
function m.commands.crash(ctx) ctx.after(1, 'crash') end
function m.timers.crash() error 'private words' end
function m.timers.fire(ctx) try(ctx, 'timer') end
function m.init(ctx) try(ctx, 'init') end
function m.on_expire(ctx) try(ctx, 'on_expire') end
function m.on_session_end(ctx) try(ctx, 'on_session_end') end
%s
return m
]]

local function put(c, mount, version, more)
  local file = assert(io.open(dir .. '/relay.lua', 'w'))
  file:write(RELAY:format(version, more or ''))
  file:close()
  local built = assert(deploy.build(mount .. '=' .. dir .. '/relay.lua'))
  local before, err = deploy.before(c, built)
  if not before then return nil, err end
  return deploy.change(c, built, {}, before)
end

local cases = {}

function cases.sessions()
  assert(holder:call('tidelock.tokens', 'anonymous', '', { kv = 'write' }, 0))
  local clients = { key = holder, anonymous = anonymous, anna = token('anna', { kv = 'write' }), ben = token('ben', { ['*'] = 'admin' }) }
  local function uses(c, id, wanted, what)
    local command = wire.pack { 'n', 1 }
    expect(wanted, what .. ', command', c:raw('kv.incr', command, { session = id, seq = 1 }))
    expect(wanted, what .. ', dry run', c:raw('kv.incr', command, { session = id, seq = 2, dry_run = true }))
    expect(wanted, what .. ', batch', c:raw('tidelock.batch', wire.pack { { 'kv.incr', { 'n', 1 } } }, { session = id, seq = 2 }))
    expect(wanted, what .. ', keep', c:call('tidelock.session_keep', id))
    expect(wanted, what .. ', keep by name', c:call('tidelock.session_keep', { session = id }))
    expect(wanted, what .. ', end', c:call('tidelock.session_end', id))
  end
  local seen = {}
  for name, owner in pairs(clients) do
    local id = assert(owner:call('tidelock.session_open', 600000))
    local random = assert(id:match('^%x+%-(' .. ('%x'):rep(32) .. ')'), id)
    assert(not seen[random])
    seen[random] = true
    for other, c in pairs(clients) do
      if other ~= name then uses(c, id, 'SESSION_EXPIRED', other .. ' in the session of ' .. name) end
    end
    uses(owner, id, 'ok', name)
  end
  local id = assert(clients.anna:call('tidelock.session_open', 600000))
  assert(holder:call('tidelock.tokens', 'anna'))
  uses(token('anna', { kv = 'write' }), id, 'SESSION_EXPIRED', 'a new token of the same name')
  assert(holder:call('tidelock.tokens', 'anonymous'))
end

function cases.session_limit()
  assert(holder:call('tidelock.tokens', 'anonymous', '', { kv = 'write' }, 0))
  assert(holder:call('tidelock.limits', 'sessions', 6))
  local function open(c, ttl_ms) return (assert(c:call('tidelock.session_open', ttl_ms))) end
  local few, many = { open(holder, 600000) }, {}
  for i = 1, 12 do many[i] = open(anonymous, 6000000) end
  few[2] = open(holder, 600000)
  for _, id in ipairs(few) do expect('ok', 'one of few', holder:call('tidelock.session_keep', id)) end
  for i, id in ipairs(many) do expect(i > 8 and 'ok' or 'SESSION_EXPIRED', 'session ' .. i, anonymous:call('tidelock.session_keep', id)) end
end

-- Code in an answer or an error would run as the service that receives it.
function cases.answers()
  assert(put(holder, 'third', 1, [[
    function m.commands.price(ctx, name) return ctx.call(name).price or 'none' end
    function m.commands.caught(ctx, name)
      local _, err = pcall(ctx.call, name)
      return { err.code, err.data and err.data.price or 'none' }
    end]]))
  assert(put(token('team', { shop = 'deploy' }), 'shop', 1, [[
    local function lazy(ctx) return setmetatable({}, { __index = function() return ctx.call('vault.get', 'k') end }) end
    function m.commands.plain() return { price = 7 } end
    function m.commands.refuse(ctx) ctx.fail('SOLD_OUT', 'no', { price = 7 }) end
    function m.commands.lazy(ctx) return lazy(ctx) end
    function m.commands.raise(ctx) error { code = 'SOLD_OUT', data = lazy(ctx) } end
    function m.commands.code() return { price = function() end } end]]))
  expect('ok', 'set', holder:call('vault.set', 'k', 'secret'))
  assert(holder:call('third.price', 'shop.plain') == 7)
  assert(json.encode(holder:call('third.caught', 'shop.refuse') or nil) == '["SOLD_OUT",7]')
  assert(json.encode(holder:call('third.caught', 'shop.raise') or nil) == '["SCRIPT_ERROR","none"]')
  expect('SCRIPT_ERROR', 'a metatable', holder:call('third.price', 'shop.lazy'))
  assert(select(2, holder:call('third.price', 'shop.code')).message:find 'the answer of shop.code')
end

function cases.reach()
  local team = token('team', { shop = 'deploy', third = 'write', kv = 'read' })
  assert(put(holder, 'third', 1))
  assert(put(team, 'shop', 1))
  expect('ok', 'set', holder:call('vault.set', 'k', 1))
  expect('ok', 'set', holder:call('kv.set', 'k', 1))
  for _, row in ipairs {
    { 'ok', 'shop.go', 'kv.get', 'k' }, { 'DENIED', 'shop.go', 'kv.set', 'k', 2 }, { 'ok', 'shop.go', 'shop.ask', 'kv.get', 'k' },
    { 'DENIED', 'shop.go', 'vault.set', 'k', 2 }, { 'DENIED', 'shop.ask', 'vault.get', 'k' }, { 'DENIED', 'shop.go', 'vault.nothing' },
    { 'ok', 'shop.slow', 'kv.get', 'k' }, { 'DENIED', 'shop.slow', 'vault.get', 'k' },
    { 'ok', 'shop.go', 'third.go', 'kv.get', 'k' }, { 'DENIED', 'shop.go', 'third.go', 'vault.get', 'k' },
    { 'DENIED', 'third.go', 'shop.go', 'vault.get', 'k' }, { 'ok', 'third.go', 'vault.set', 'k', 1 },
  } do expect(row[1], table.concat(row, ' ', 2), holder:call(unpack(row, 2))) end
  expect('ok', 'code that runs already', team:call('third.go', 'vault.get', 'k'))

  expect('ok', 'the command', team:call 'shop.arm')
  assert(assert(team:session()):close())
  for _, place in ipairs { 'init', 'timer', 'on_expire', 'on_session_end' } do
    eventually(place, function() return team:query('shop.tried', place) end)
    assert(team:query('shop.tried', place) == 'DENIED', place)
  end
  local claim = wire.pack { { kind = 'machine', mount = 'shop', expect = '', reach = { ['*'] = 'admin' } }, 'x' }
  expect('BAD_ARGS', 'a reach that the client claims', team:raw('tidelock.deploy', claim, {}))

  -- The reach changes with the code, and only with it.
  local FAILS_LATER = "m.migrate = { [m.version] = function(ctx) if ctx.db.rows:add('step', 1) > 1 then error 'no' end return 'more' end }"
  local function reaches(wanted, what) expect(wanted, what, holder:call('shop.go', 'vault.get', 'k')) end
  assert(not put(holder, 'shop', 2, FAILS_LATER))
  reaches('DENIED', 'after a migration that was rolled back')
  assert(put(holder, 'shop', 2))
  reaches('ok', 'deployed by the key')
  assert(put(team, 'shop', 2))
  assert(not put(team, 'shop', 3, FAILS_LATER))
  reaches('ok', 'after the same code, and a migration that was rolled back')
  assert(put(team, 'shop', 3))
  assert(holder:call('tidelock.tokens', 'team'))
  assert(holder:call 'tidelock.snapshot')
end

function cases.reach_after_restart()
  expect('ok', 'kv', holder:call('shop.go', 'kv.get', 'k'))
  expect('DENIED', 'vault', holder:call('shop.go', 'vault.get', 'k'))
end

function cases.lists()
  assert(put(holder, 'hidden', 1))
  assert(not put(holder, 'hidden', 2, "m.migrate = { [m.version] = function(ctx) \z
    if ctx.db.rows:add('step', 1) > 1 then error 'no' end return 'more' end }"))
  expect('ok', 'the command', holder:call 'hidden.crash')
  eventually('the timer fails', function() return holder:status().service.failures[1] end)
  expect('ok', 'set', holder:call('kv.set', 'k', 1))
  assert(holder:call('tidelock.tokens', 'anonymous', '', { kv = 'read' }, 0))
  local guest, auditor = token('guest', { kv = 'deploy', hidden = 'none' }), token('auditor', { ['*'] = 'read' })
  for _, name in ipairs { 'code', 'commands', 'openapi', 'status', 'metrics' } do
    for c, sees in pairs { [guest] = false, [anonymous] = false, [auditor] = true, [holder] = true } do
      local text = json.encode((assert(c:query('tidelock.' .. name))))
      assert(text:find 'kv', name)
      assert((text:find 'hidden' ~= nil) == sees, name .. ': ' .. text)
      assert(sees or not text:find 'private words', name)
    end
  end
  for _, row in ipairs { { 'ok', 'watch', 'kv' }, { 'DENIED', 'watch', 'hidden' }, { 'DENIED', 'watch', '*' }, { 'DENIED', 'watch', '.' },
    { 'ok', 'live', 'kv.get', { 'k' } }, { 'DENIED', 'live', 'hidden.tried', { 'k' } }, { 'DENIED', 'snapshot' }, { 'DENIED', 'rebuild' } } do
    expect(row[1], row[2], guest:call('tidelock.' .. row[2], unpack(row, 3)))
    guest:close()
  end
  expect('DENIED', 'a dry run', guest:raw('hidden.arm', wire.pack {}, { dry_run = true }))
end

function cases.expiry()
  -- The service emits an event with its time every 10 ms. None from after the expiry may reach the watcher.
  assert(put(holder, 'clock', 1, [[
    function m.commands.start(ctx) ctx.after(10, 'tick') end
    function m.timers.tick(ctx) ctx.emit('tick', 'k', ctx.now) ctx.after(10, 'tick') end]]))
  expect('ok', 'the command', holder:call 'clock.start')
  local events, lifetime_ms = 0, 300
  while events == 0 do -- on a busy machine, the token may expire before the watch begins
    lifetime_ms = 2 * lifetime_ms
    local ends_ms = math.floor(sys.wall() * 1000) + lifetime_ms
    local event, err
    local watch = token('short' .. lifetime_ms, { clock = 'read' }, ends_ms):watch 'clock.tick'
    while watch do
      event, err = watch:next(60000)
      if not event then break end
      assert(event.data < ends_ms, 'an event from after the expiry')
      events = events + 1
    end
    assert(not watch or err.code == 'DENIED', err)
  end
end

cases[case]()
print 'passed'
