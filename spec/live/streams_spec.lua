-- The contract of streams at real nodes, on every protocol ("Streams" in lua/help/sessions.md).
local P = require 'spec.support.processes'

local SHOP = [[
return { name = 'shop', version = 1, state = { rows = 'map' },
  commands = { put = { args = 'value', run = function(ctx, value) ctx.db.rows:put('a', value) ctx.emit('put', 'a', value) end },
    rest = function() end, shout = function(ctx) ctx.emit('shout', 'a', ('x'):rep(1000000)) end },
  queries = { get = function(ctx) return ctx.db.rows:get('a') end } }]]

-- Sends 60 commands before it reads an answer, so that the node applies many in one turn.
local BURST = [[
local wire, client, requests = require 'tidelock.wire', require 'tidelock.client'.new(), {}
assert(client:connect(60))
for id = 1, 60 do requests[id] = wire.request(id, 'shop.shout', wire.pack {}, wire.pack { timeout_ms = 600000 }) end
assert(client.socket:send(table.concat(requests), 60))
for id = 1, 60 do
  local answered, err = client:receive(id, client.now() + 60000)
  assert(answered and not err, err)
end]]

local function cluster(nodes, election_ms)
  local p = P.new(nodes)
  p.times = '--heartbeat 50 --election ' .. (election_ms or 300)
  p:write('shop.lua', SHOP)
  for id = 1, nodes do p:start(id, 'n' .. id, ('--machine %s --cluster %s'):format(p:path 'shop.lua', p.line)) end
  p:ready()
  return p
end

-- Starts a client, and reads its output up to a line that matches. -> the pipe, which ends with the client's exit status
local function open(command, pattern)
  local pipe = assert(io.popen(('timeout 60 %s 2>&1; echo "exit $?"'):format(command)))
  for line in pipe:lines() do if line:find(pattern) then return pipe end end
  error(command .. ' ended before ' .. pattern)
end

local function rest_of(pipe)
  local text = pipe:read '*a'
  pipe:close()
  return text
end

local function shows(p, name, text) p:wait(name .. ' shows ' .. text, function() return p:read(name .. '.said'):find(text, 1, true) end) end

-- A watch prints nothing when it starts, so this writes until it prints an event.
local function start_watch(p, words)
  p:background('watch shop ' .. words, 'watch')
  p:wait('the watch has started', function()
    p:run 'call shop.put first'
    return p:read('watch.said'):find 'first'
  end)
end

describe('streams', function()
  local p
  after_each(function() p:close() end)

  it('end at a node that has lost its majority, and the commands resume when it is back', function()
    p = cluster(3)
    local to, url = '--to 127.0.0.1:' .. p.ports[3], ("curl -sN 'http://127.0.0.1:%d/v1/%%s'"):format(p.ports[3])
    start_watch(p, to)
    p:background('query --live shop.get ' .. to, 'live')
    shows(p, 'live', 'first')
    local live, watch = open(url:format 'shop/get?live', '^data'), open(url:format 'watch?mount=shop', '^id')
    local redis = open(('redis-cli -p %d subscribe shop.put'):format(p.ports[3]), '^1$')
    p:stop(1, 'KILL')
    p:stop(2, 'KILL')
    p:background('query --live shop.get --timeout 200 ' .. to, 'late')
    for _, pipe in ipairs { live, watch } do assert.matches('"code":"NO_LEADER".*exit 0\n$', rest_of(pipe)) end
    assert.matches('exit 1\n$', rest_of(redis))
    shows(p, 'late', 'trying again')
    p:start(1, 'n1')
    p:wait('a write', function() return p:run 'call shop.put second' == 0 end)
    for _, name in ipairs { 'watch', 'live', 'late' } do shows(p, name, 'second') end
  end)

  it('that are quiet advance their position, and resume after a snapshot and a restart', function()
    p = cluster(1)
    start_watch(p, '')
    p:says('call shop.rest', 0)
    local index = p:sealed()
    p:stream(("'http://127.0.0.1:%d/v1/watch?mount=shop&topic=never&from=0'"):format(p.ports[1]), { { ('id: %d.0-'):format(index + 1) } })
    p:says('snapshot', 0)
    p:stop(1)
    p:start(1, 'n1')
    p:ready()
    p:says('call shop.put second', 0)
    shows(p, 'watch', 'second')
  end)

  it('outlast a burst of other topics that is larger than what the node keeps', function()
    p = cluster(1, 60000) -- a node that is a few election timeouts behind its log ends its watches
    p:background('watch shop.put', 'watch')
    p:wait('the watch has started', function() return p:run 'call shop.put first' and p:read('watch.said'):find 'first' end)
    p:says('run ' .. p:write('burst.lua', BURST), 0)
    p:says('call shop.put second --timeout 60000', 0)
    p:wait('an event or the end', function() return p:read('watch.said'):find 'second' or io.open(p:path 'watch.status') end)
    assert.matches('second', p:read 'watch.said')
  end)
end)
