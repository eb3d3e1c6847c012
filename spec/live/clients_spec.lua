-- Clients in great number, at real nodes: they get neither the files that the log needs nor the places of members.
local P = require 'spec.support.processes'

local p

after_each(function() p:close() end)

-- Opens so many connections to a node, asks on each, says how many were answered, and how many were told to turn elsewhere; holds
-- them until the file `go` is there; then takes a snapshot through the first of them. With `bytes` each says that alone, and nothing is
-- waited for.
local HOLD = [[
local sys, wire, client = require 'tidelock.sys', require 'tidelock.wire', require 'tidelock.client'
local to, count, go, bytes = arg[1], tonumber(arg[2]), arg[3], arg[4]
local first, held, answered, busy = client.new(to, { timeout = 20000 }), {}, 0, 0
assert(first:status())
for i = 1, count do
  local c = client.new(to)
  assert(c:connect(5))
  c.socket:send(bytes or wire.request(1, 'kv.exists', wire.pack { 'a' }, wire.pack { timeout_ms = 5000 }))
  local got, err
  if bytes then held[i] = c else got, err = c:receive(1, c.now() + 5000) end
  if got and not err then answered = answered + 1 held[i] = c
  elseif got and select(2, wire.unpack(err)).code == 'BUSY' then busy = busy + 1 end
end
print(answered, busy)
io.stdout:flush()
while not io.open(go) do sys.sleep(0.02) end
local _, err = first:snapshot()
print(err and err.code or 'snapshot')
]]

-- Starts nodes whose shell has said `ulimit` with these words.
local function start(limit, nodes)
  p = P.new(nodes)
  local plain = p.binary
  p.binary = ('ulimit %s; %s'):format(limit, plain)
  for id = 1, nodes do p:start(id, 'n' .. id, '--machine examples/kv.lua --cluster ' .. p.line) end
  p.binary = plain
  p:ready()
end

-- Begins it, and waits until all are connected -> answered, told to turn elsewhere
local function hold(count, bytes)
  p:background(('run %s 127.0.0.1:%d %d %s %s'):format(p:write('hold.lua', HOLD), p.ports[1], count, p:path('go'), bytes or ''), 'hold')
  p:wait('all clients are there', function() return P.sh('grep -q . ' .. p:path('hold.said')) == 0 end)
  local answered, busy = p:read('hold.said'):match('^(%d+)%s+(%d+)')
  assert(answered, p:read('hold.said'))
  return tonumber(answered), tonumber(busy)
end

-- The other node comes back, and the snapshot is written.
local function goes_on()
  p:stop(2, 'KILL')
  p:start(2, 'n2')
  p:says('call kv.set colour teal --timeout 20000 --to 127.0.0.1:' .. p.ports[2], 0)
  p:write('go', '')
  p:wait('the snapshot', function() return P.sh('test -s ' .. p:path('hold.status')) == 0 end)
  assert.truthy(p:read('hold.said'):find('\nsnapshot\n', 1, true), p:read('hold.said'))
end

describe('a node with more clients than it may have files', function()
  it('tells the others where to turn, has its members come back, and writes its snapshots', function()
    start('-n 160', 2)
    local answered, busy = hold(530)
    assert(answered >= 40, answered)
    assert.equal(530, answered + busy)
    local _, said = P.sh(('redis-cli -p %d get a 2>&1'):format(p.ports[1]))
    assert.truthy(said:find('^BUSY this node has %d+ clients, and takes no more: ask another node'), said)
    _, said = P.sh(("curl -s -w '%%{http_code}' 'http://127.0.0.1:%d/v1/kv/get?key=a'"):format(p.ports[1]))
    assert.truthy(said:find('"code":"BUSY".*clients, and takes no more: ask another node.*503$'), said)
    goes_on()
  end)

  it('lets operators in, who are told that it is full', function()
    start('-n 160', 1)
    hold(100)
    p:says('status', 0, 'node 1 leads', 'has 53 clients, and refuses more')
    local _, said = p:run 'doctor'
    assert.truthy(said:find('has 53 clients, and refuses more', 1, true), said)
    for _ = 1, 3 do p:says('members', 0) end
    _, said = P.sh(('curl -s http://127.0.0.1:%d/metrics'):format(p.ports[1]))
    assert.truthy(said:find('\ntidelock_clients_max 53\n', 1, true), said)
    p:write('go', '')
  end)

  it('is as well off when they begin like members, and say no more', function()
    start('-n 160', 2)
    hold(530, [["$(printf '\301')"]])
    goes_on()
  end)

  it('takes as many files as the machine allows it', function()
    start('-Sn 64', 1)
    assert.same({ 150, 0 }, { hold(150) })
    p:write('go', '')
  end)
end)

describe('a client that is left alone while its node restarts', function()
  -- A node that is killed says no goodbye, after which the client would send its command again.
  it('notices it before it sends its next command, also after a kill', function()
    p = P.new(1)
    local status, said = p:run('run ' .. p:write('idle.lua', [[
      local c = require 'tidelock.cluster' { nodes = 1, machine = 'examples/counter.lua', mode = 'live' }
      c:wait_leader()
      local client = require 'tidelock.client'.new(c.to)
      assert(client:call('counter.add', 'n', 1) == 1)
      for _, ends in ipairs { 'stop', 'kill' } do
        c[ends](c, 1)
        c:start(1)
        c:wait_equal()
        local value, err = client:call('counter.add', 'n', 1)
        print(value, err and err.message)
      end
    ]]))
    assert.same({ 0, '2\tnil\n3\tnil\n' }, { status, said })
  end)
end)

describe('a node that tells numbers beyond measure', function()
  it('is understood roughly, for then one wants to see them', function()
    p = P.new(0)
    assert.same({ 0, '1152921504606846976\n' }, { p:run('run ' .. p:write('absurd.lua', [[
      local sys, port = require 'tidelock.sys', require 'tidelock.sys'.free_port()
      local door = sys.listen(port)
      local client = require 'tidelock.client'.new('127.0.0.1:' .. port)
      client:begin_status()
      local socket
      repeat socket = door:accept() until socket
      socket:receive(5)
      socket:send('\148\1\1\192\129\164term\207\16\0\0\0\0\0\0\0')
      print(('%.0f'):format(client:end_status(sys.now() + 5).term))
    ]])) })
  end)
end)
