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

-- arg: the port, the cluster's key, the name of a case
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
if arg[3] ~= 'behind' then assert(owner:call('slow.set', 'public')) end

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
-- The snapshot has a token. The log revokes it behind much work.
function cases.history()
  tokens('ben', hash.sha256(('b'):rep(32)), { slow = 'read' }, 0)
  assert(owner:raw('tidelock.snapshot', wire.pack {}, {}))
  for _ = 1, 400 do assert(owner:call('slow.spin', '')) end
  tokens 'ben'
  assert(owner:call('slow.set', 'secret'))
  for _ = 1, 3 do assert(owner:call('slow.spin', ('x'):rep(900000))) end -- more than the node applies at once
  os.exit(0)
end
-- The node has started, and does that work again.
function cases.behind()
  ask('tidelock.auth', { ('b'):rep(32) })
  ask('tidelock.watch', { 'slow' })
  socket:send(table.concat(out))
end
cases[arg[3] ]()
print(hears 'secret' and 'leaked' or 'ended')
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

  local function result_of(case) return (select(2, p:run(('run %s %d %s %s'):format(p:path 'cases.lua', p.ports[1], p:path 'key', case)))) end

  it('does not begin a live query whose first run was under way', function()
    assert.equal('ended\n', result_of 'first_answer')
  end)

  it('gets no events while its connection waits for a last answer', function()
    assert.equal('ended\n', result_of 'stopped')
  end)

  it('gets no events from a node that has applied the revocation, and has not caught up yet', function()
    assert.equal('', result_of 'history')
    p:stop(1, 'KILL')
    p:start(1, 'n1', '--key ' .. p:path 'key')
    p:wait('it has read its files', function() return p:run('call tidelock.status --cluster-key ' .. p:path 'key') == 0 end)
    assert.equal('ended\n', result_of 'behind')
  end)
end)
