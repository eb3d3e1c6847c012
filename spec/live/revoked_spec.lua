-- A client that has lost its right to follow something hears nothing more, whatever its connection is doing at that moment.
local P = require 'spec.support.processes'

local SERVICE = [[
return { name = 'slow', version = 1, state = { rows = 'map' },
  commands = { set = { args = 'value', run = function(ctx, value)
    ctx.db.rows:put('a', value)
    ctx.emit('set', value)
    return true
  end },
    spin = { args = 'padding', run = function()
      local n = 0
      for i = 1, 100000 do n = (n + i) % 7 end
      return n
    end } },
  queries = {
    get = { args = '', run = function(ctx) return ctx.db.rows:get 'a' end },
    long = { args = '', run = function(ctx)
      local n = 0
      for i = 1, 2000000 do n = (n + i) % 7 end
      return ctx.db.rows:get 'a'
    end } } }
]]

-- arg: the port, the cluster's key, the name of a case, how much work it gives the node
local SCRIPT = [[
local sys, wire, hash = require 'tidelock.sys', require 'tidelock.wire', require 'tidelock.hash'
local owner = require 'tidelock.client'.new('127.0.0.1:' .. arg[1], { key = arg[2], timeout = 60000 })
local socket = assert(sys.connect('127.0.0.1', tonumber(arg[1]), 5, assert(sys.tls { ca = arg[2] .. '.crt' })))
local out, heard = {}, ''
local function tokens(...) assert(owner:raw('tidelock.tokens', wire.pack { ... }, {})) end
local function ask(name, args, options)
  out[#out + 1] = wire.request(#out + 1, name, wire.pack(args), wire.pack(options or { timeout_ms = 60000 }))
end
-- Reads until the text has come, or the connection ends. -> whether it came
local function hears(text)
  while not heard:find(text, 1, true) do
    local bytes = assert(socket:receive(30))
    if bytes == '' then return false end
    heard = heard .. bytes
  end
  return true
end
assert(owner:call('slow.set', 'public'))

local cases = {}
-- The node has admitted the live query, and its first run waits behind long ones.
function cases.first_answer()
  tokens('anonymous', '', { slow = 'read' }, 0)
  for _ = 1, 20 do ask('slow.long', {}) end
  ask('tidelock.live', { 'slow.long' })
  socket:send(table.concat(out))
  assert(hears 'public')
  tokens 'anonymous'
  hears 'live'
  assert(owner:call('slow.set', 'secret'))
end
-- The node reads no more from the connection. A request that waits for a later entry keeps it open.
function cases.stopped()
  local token = ('t'):rep(32)
  tokens('anna', hash.sha256(token), { slow = 'read' }, 0)
  ask('tidelock.auth', { token })
  ask('tidelock.watch', { 'slow' })
  ask('tidelock.live', { 'slow.get', {}, '1000000-1' }, { read = 'stale', timeout_ms = 2000 })
  socket:send(table.concat(out) .. '\193')
  assert(hears 'from')
  tokens 'anna'
  assert(owner:call('slow.set', 'secret'))
end
-- The log has much work, a revocation, an event, and far behind them a new token. Until the node has applied that, it denies no token.
function cases.behind()
  local token = ('b'):rep(32)
  tokens('ben', hash.sha256(token), { slow = 'read' }, 0)
  ask('tidelock.auth', { token })
  ask('tidelock.watch', { 'slow' })
  socket:send(table.concat(out))
  assert(hears 'from')
  local observer = require 'tidelock.client'.new('127.0.0.1:' .. arg[1], { key = arg[2], timeout = 60000 })
  local before = assert(observer:status()).last
  local function post(name, ...) return owner:post(name, wire.pack { ... }, { timeout_ms = 60000 }, 60000) end
  for _ = 1, tonumber(arg[4]) do post('slow.spin', '') end
  local revocation = post('tidelock.tokens', 'ben')
  post('slow.set', 'secret')
  for _ = 1, 4 do post('slow.spin', ('x'):rep(900000)) end -- the node applies one of these at a time
  local new_token = post('tidelock.tokens', 'carl', hash.sha256(('c'):rep(32)), { slow = 'read' }, 0)
  local deadline, statuses = owner.now() + 60000, {}
  local function index_of(id)
    local answered, err, _, index = owner:receive(id, deadline)
    assert(answered and not err, 'a change of tokens failed')
    return index
  end
  -- Seals come between these entries, so only the answers tell their indexes.
  repeat
    assert(owner.now() < deadline, 'the node does not catch up')
    owner.sleep(2)
    local status = assert(observer:status())
    statuses[#statuses + 1] = status
  until status.applied > before + tonumber(arg[4]) and status.applied == status.last
  local revoked_at, added_at = index_of(revocation), index_of(new_token)
  for _, status in ipairs(statuses) do
    if status.last >= added_at and status.applied < revoked_at then return end
  end
  return 'too soon'
end
local missed = cases[arg[3] ]()
print(hears 'secret' and 'leaked' or missed or 'ended')
]]

describe('a client that loses its right', function()
  local p
  setup(function()
    p = P.new(1)
    p:says('key new ' .. p:path 'key', 0)
    p:write('key.crt', (select(2, p:run('key cert ' .. p:path 'key'))))
    p:start(1, 'n1', ('--machine %s --cluster %s --key %s'):format(p:write('slow.lua', SERVICE), p.line, p:path 'key'))
    p:says('status --wait --timeout 20000 --cluster-key ' .. p:path 'key', 0)
    p:write('cases.lua', SCRIPT)
  end)
  teardown(function() p:close() end)

  local function result_of(case, work)
    return (select(2, p:run(('run %s %d %s %s %d'):format(p:path 'cases.lua', p.ports[1], p:path 'key', case, work or 0))))
  end

  it('does not begin a live query whose first run was under way', function()
    assert.equal('ended\n', result_of 'first_answer')
  end)

  it('gets no events while its connection waits for a last answer', function()
    assert.equal('ended\n', result_of 'stopped')
  end)

  it('gets no events from a node that has applied the revocation, and has not caught up yet', function()
    local result
    for _, work in ipairs { 200, 800, 3200 } do -- the work must last until the log has the new token
      result = result_of('behind', work)
      if result ~= 'too soon\n' then break end
    end
    assert.equal('ended\n', result)
  end)
end)
