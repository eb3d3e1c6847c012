-- The WebSocket at /v1/socket, and the requests that clients need for failover. Most cases are in spec/live/websocket.py.
-- Needs: python
local P = require 'spec.support.processes'
local exchange = require 'spec.support.exchange'

local SERVICE = [[
local function zeros(count) -- string.rep stops at 1 MiB
  local fifth = ('\0'):rep(math.floor(count / 5))
  return table.concat { fifth, fifth, fifth, fifth, fifth }
end
return { name = 'kv', version = 1, state = { rows = 'map' },
  commands = { set = { args = 'key value:any', run = function(ctx, key, value)
    ctx.db.rows:put(key, value)
    if key:sub(1, 1) == 'w' then ctx.emit('set', key, value) end
  end },
    emit_zeros = { args = 'count:int', run = function(ctx, count) ctx.emit('zeros', 'the key', zeros(count)) end } },
  queries = {
    get = { args = 'key', run = function(ctx, key) return ctx.db.rows:get(key) end },
    slow = { args = 'key', run = function(ctx, key) -- long enough to run on another thread
      local sum = 0
      for i = 1, 1000000 do sum = sum + i end
      return ctx.db.rows:get(key)
    end },
    zeros = { args = '[count:int]', run = function(ctx, count) return zeros(count or ctx.db.rows:get('count')) end },
  } }]]

local BY_RPC = [[
local c, wire = require 'tidelock.client'.new(arg[1]), require 'tidelock.wire'
assert(c:connect(60))
local function send(id, name, args) c.socket:send(wire.request(id, name, wire.pack(args), '\128')) end
local input = ''
local function await(bytes)
  while not input:find(bytes, 1, true) do input = input .. assert(c.socket:receive(60)) end
  return (input:find(bytes, 1, true))
end
send(1, 'tidelock.live', { 'kv.get', { 'wr' } })
send(77, 'tidelock.watch', { 'kv', 'set', 'wr', '', false, true })
await '\149\1\77\192'
local value = ('v'):rep(3000)
send(3, 'kv.set', { 'wr', value })
local at = await '\149\1\3\192\192'
send(4, 'tidelock.live_sync', { input:byte(at + 5) == 0xcc and input:byte(at + 6) or input:byte(at + 5) })
assert(await('\149\1\4\192\195') > await('\165value' .. wire.pack(value)))
await('tidelock.event\149')
await('\162wr' .. wire.pack(value) .. '\77')
]]

local function start(nodes, words)
  local p = P.new(nodes)
  for id = 1, nodes do p:start(id, 'n' .. id, ('--machine %s --cluster %s %s'):format(p:write('kv.lua', SERVICE), p.line, words or '')) end
  p:ready()
  return p
end

local function check(...)
  assert.same({ 0, '' }, { P.sh('timeout 120 /usr/bin/python3 spec/live/websocket.py ' .. table.concat({ ... }, ' ') .. ' 2>&1') })
end

describe('a WebSocket', function()
  local p
  -- A node ends its live queries when it stalls for a few election timeouts, as it can over large results under ASan.
  setup(function() p = start(1, '--http-origin https://shop.example --election 5s') end)
  teardown(function() p:close() end)

  it('carries calls as JSON, also in fragments around a ping #python', function() check('calls', p.ports[1]) end)
  it('answers earlier requests, and then closes with the code of a violation #python', function() check('violations', p.ports[1]) end)
  it('replaces a result that is too large as JSON by an error #python', function() check('large_results', p.ports[1]) end)
  it('delivers an event that is larger as JSON than a result may be #python', function() check('large_event', p.ports[1]) end)
  it('is refused for a foreign origin or host #python', function() check('origins', p.ports[1]) end)
  it('tells tagged watches apart, also in events that clients share #python', function() check('watches', p.ports[1]) end)
  it('delays live_sync until a slow reader has the results that it missed #python', function() check('slow_reader', p.ports[1]) end)
  it('holds an answer until the live queries show its command, if asked to #python', function() check('held_answers', p.ports[1]) end)
  it('does not hold an answer for as long as a client reads nothing #python', function() check('held_for_slow_reader', p.ports[1]) end)

  it('shares tagged watches and live_sync with MessagePack-RPC', function()
    p:says(('run %s 127.0.0.1:%d'):format(p:write('rpc.lua', BY_RPC), p.ports[1]), 0)
  end)

  it('answers a call in a frame that is written by hand', function()
    local handshake = 'GET /v1/socket HTTP/1.1\r\nHost: localhost\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n'
      .. 'Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n'
    local FINAL_TEXT, MASKED, ZERO_MASK = 0x81, 0x80, '\0\0\0\0'
    local function frame(text) return string.char(FINAL_TEXT, MASKED + #text) .. ZERO_MASK .. text end
    local call = '[0,7,"tidelock.batch",[["kv.set",["hand","teal"]],["kv.get",["hand"]]]]'
    local received = exchange(p, p.ports[1], handshake .. frame(call) .. frame 'invalid JSON makes the node close')
    assert.matches('^HTTP/1.1 101 .*s3pPLMBiTxaQ9kYGzzhZRbK%+xOo=', received) -- the example of RFC 6455
    assert.matches('[1,7,null,[null,"teal"]', received, 1, true)
  end)

  it('needs a complete opening handshake', function()
    local function status(headers)
      return select(2, P.sh(('curl -s -m 60 -o /dev/null -w "%%{http_code}" %s 127.0.0.1:%d/v1/socket'):format(headers, p.ports[1])))
    end
    local upgrade = '-H "Upgrade: websocket" -H "Connection: Upgrade" -H "Sec-WebSocket-Version: '
    assert.same({ '426', '405', '426', '400' },
      { status '', status '--json []', status(upgrade .. '8"'), status(upgrade .. '13" -H "Sec-WebSocket-Key: short"') })
  end)

  it('ends with a goodbye when its node stops #python', function() check('goodbye', p.ports[1], p.pids[1].pid) end)
end)

describe('a WebSocket in a cluster #python', function()
  it("shows another node's write after live_sync, and reports a lost majority without closing", function()
    local p = start(3)
    finally(function() p:close() end)
    p:transfer(2)
    check('live_sync', p.ports[1], p.ports[2])
    check('held_answers', p.ports[1])
    check('cut_off', p.ports[1], p.pids[2].pid, p.pids[3].pid)
  end)

  it('takes a token from the first message or a header but not from a cookie, and closes when it is revoked', function()
    local p = P.new(1)
    finally(function() p:close() end)
    local key = ' --timeout 60000 --cluster-key ' .. p:path 'key'
    p:says('key new ' .. p:path 'key', 0)
    p:start(1, 'n1', ('--machine %s --cluster %s --key %s'):format(p:write('kv.lua', SERVICE), p.line, p:path 'key'))
    p:says('status --wait' .. key, 0)
    check('tokens', p.ports[1], p:write('cluster.crt', p:says('key cert ' .. p:path 'key', 0)),
      p:says('token add anna --role admin' .. key, 0):match '%S+', p:says('token add reader --role read' .. key, 0):match '%S+')
  end)
end)
