-- The limits of end users at real nodes: rate, connections, new guests and live queries. `make bench-visitors` measures their effect.
local processes = require 'spec.support.processes'
local users = require 'spec.support.users'

local SERVICE = [[
local function spin(ctx, n) for _ = 1, n do end return true end
return { name = 's', version = %d, state = { rows = 'map' },
  commands = {
    spin = { allow = 'guests', run = spin },
    count = { allow = 'guests', run = function(ctx, n) return spin(ctx, n) and ctx.db.rows:add('count', n > 0 and 1 or 0) end },
    ignore = { allow = 'guests', run = function() end },
    typed = { allow = 'guests', args = 'n:int', run = spin },
    set = function(ctx, value) ctx.db.rows:put(1, value) end,
  },
  queries = {
    think = { allow = 'guests', run = spin },
    costly = { allow = 'guests', run = function(ctx) return ctx.user and spin(ctx, ctx.db.rows:get(1) == 0 and 1 or 400000) end },
    board = { allow = %s, run = function(ctx)
      local value = ctx.db.rows:get(1)
      return value == 'user' and ctx.user or value == 'claims' and ctx.claims.email or value
    end },
  } }]]

-- Precedes each script. A connection is raw, so that no client library hides a refusal by trying again.
local PRELUDE = [[
local sys, wire = require 'tidelock.sys', require 'tidelock.wire'
local port, ann, bob = tonumber(arg[1]), arg[2], arg[3]
local function connect(token)
  local c = { socket = assert(sys.connect('127.0.0.1', port, 60)), input = '' }
  function c.send(name, ...) assert(c.socket:send(wire.pack { 0, 1, name, { ... } }, 60)) end
  function c.read()
    while true do
      local used, _, err, value = wire.response(c.input)
      if used then
        c.input = c.input:sub(used + 1)
        value = select(2, wire.unpack(err or value))
        return err and value.code or 'ok', value
      end
      local bytes = assert(c.socket:receive(60))
      if bytes == '' then return 'closed' end
      c.input = c.input .. bytes
    end
  end
  function c.ask(...) c.send(...) return c.read() end
  function c.hear()
    local notice = select(2, c.read())
    notice = notice[1] or notice
    return notice.error and notice.error.code or notice.value
  end
  if token then assert(c.ask('tidelock.auth', token) == 'ok') end
  return c
end
local operator = connect()
local function guest() return select(2, operator.ask 'tidelock.guest').token end
local function metric(name) return tonumber(select(2, operator.ask 'tidelock.metrics'):match('\n' .. name .. ' (%d+)')) end
--- Asks until the answer is not ok. -> how many were, and the code
local function exhaust(c, ...)
  for count = 0, 1000 do
    local code = c.ask(...)
    if code ~= 'ok' then return count, code end
  end
end
]]

describe('end users', function()
  local p, issuer, ann, bob

  --- Runs a script against node 2, which does not lead. -> what it printed
  local function run(script, ...)
    return p:says(('run %s %d %s %s %s'):format(p:write('script.lua', PRELUDE .. script), p.ports[2], ann, bob, table.concat({ ... }, ' ')), 0)
  end

  lazy_setup(function()
    p = processes.new(2)
    p.times = '--heartbeat 50 --election 1000'
    local service = p:write('s.lua', SERVICE:format(1, "'guests'"))
    for id = 1, 2 do p:start(id, 'n' .. id, ('--machine %s --cluster %s --max-clients 100'):format(service, p.line)) end
    p:ready()
    p:transfer(1)
    issuer = users.trust(p)
    ann, bob = issuer:mint('ann', { email = 'a@x', role = 'staff' }), issuer:mint('bob', { email = 'b@x' })
  end)
  lazy_teardown(function() p:close() end)

  it('wait with a pipeline that is within the rate', function()
    assert.equal('200\n', run [[
      local c, good = connect(guest()), 0
      for _ = 1, 200 do c.send('s.think', 1) end
      for _ = 1, 200 do good = good + (c.read() == 'ok' and 1 or 0) end
      print(good)]])
  end)

  it('each pay for instructions, also at a follower, and still get pings', function()
    p:says('limits user_rate 10000', 0)
    finally(function() p:says('limits user_rate 2000000', 0) end)
    assert.equal(('1\tBUSY\tBUSY\tok\tok\tok\n'):rep(2) .. '4\n', run([[
      assert(operator.ask('s.think', 1) == 'ok') -- this node has the limit now
      for i, name in ipairs { 's.spin', 's.think' } do
        local c = connect(arg[3 + i])
        local count, code = exhaust(c, name, 400000)
        print(count, code, connect(arg[3 + i]).ask(name, 1), c.ask 'tidelock.ping', connect(bob).ask(name, 1), (operator.ask(name, 400000)))
      end
      print(metric 'tidelock_throttled_total{limit="rate"}')]], issuer:mint 'cat', issuer:mint 'dan'))
  end)

  it('pay for malformed requests', function()
    p:says('limits user_rate 10000', 0)
    finally(function() p:says('limits user_rate 2000000', 0) end)
    assert.equal('BAD_REQUEST\tBUSY\n', run([[
      assert(operator.ask('s.think', 1) == 'ok') -- this node has the limit now
      local c = connect(arg[4])
      print(c.ask(('x'):rep(400000)), (c.ask('s.think', 1)))]], issuer:mint 'malformed'))
  end)

  it('take connections from the visitor that has the most, and leave some to operators', function()
    assert.equal('64\tBUSY\tclosed\n75\t37\t25\n18\tBUSY\tclosed\nok\n', run [[
      local kept, guests = {}, { guest(), guest(), guest() }
      local function fill(token)
        for count = 0, 100 do
          local c = connect(token)
          local code = c.ask 'tidelock.ping'
          if code ~= 'ok' then return print(count, code, c.read()) end
          kept[#kept + 1] = c
        end
      end
      local function fill_with_guests(address)
        for count = 0, 100 do
          local c = connect()
          local request = 'GET /v1/s/board HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer %s\r\nX-Forwarded-For: %s\r\n\r\n'
          assert(c.socket:send(request:format(guests[count % #guests + 1], address), 60))
          if not assert(c.socket:receive(60)):find '^HTTP/1.1 200' then
            c.socket:close()
            return count
          end
          kept[#kept + 1] = c
        end
      end
      local function empty()
        while #kept > 0 do table.remove(kept).socket:close() end
        while metric 'tidelock_end_user_clients' > 0 do end
      end
      empty()
      fill(ann)
      empty()
      print(fill_with_guests '198.51.100.1', fill_with_guests '198.51.100.2', fill_with_guests '198.51.100.3')
      fill(bob)
      print((connect().ask('s.spin', 1)))]])
  end)

  it('pay more for arguments that the service refuses than for those that it accepts', function()
    p:says('limits user_rate 100000', 0)
    finally(function() p:says('limits user_rate 2000000', 0) end)
    assert.equal('ok\tok\nBAD_ARGS\tBUSY\n', run([[
      assert(operator.ask('s.think', 1) == 'ok') -- this node has the limit now
      for i, name in ipairs { 's.ignore', 's.typed' } do
        local c = connect(arg[3 + i])
        print(c.ask(name, 1, ('x'):rep(100000)), (c.ask('s.think', 1)))
      end]], issuer:mint 'accepted', issuer:mint 'refused'))
  end)

  it('keep nobody else waiting with their reads, which end with their connections', function()
    assert.equal('ok\n', run [[
      local request = 'GET /v1/s/board?live&read=stale HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer %s\r\n'
        .. 'X-Forwarded-For: 192.0.2.%d\r\nLast-Event-ID: 999999999-0000000000000001\r\nTidelock-Timeout: 600000\r\n\r\n'
      local function wait_for(count)
        local ends = sys.now() + 20 -- less than the requests' timeout
        while metric 'tidelock_end_user_clients' ~= count do assert(sys.now() < ends, count) end
      end
      wait_for(0)
      local kept = {}
      for i = 1, 8 do
        local token = guest()
        for _ = 1, 8 do
          kept[#kept + 1] = connect().socket
          assert(kept[#kept]:send(request:format(token, i), 60))
        end
      end
      wait_for(64)
      local other = connect(guest())
      print((other.ask('s.think', 1)))
      for _, socket in ipairs(kept) do socket:close() end
      wait_for(1)]])
  end)

  it('overtake the costly requests of those who have used more', function()
    local tokens = {}
    for i = 1, 10 do tokens[i] = issuer:mint('turn' .. i) end
    local overtaken_by = tonumber(run([[
      local all, most = {}, 0
      local function is_light(i) return i == 1 or i == 10 end -- the node may read its connections in either order
      for i = 1, 10 do
        all[i] = connect(arg[4 + i])
        assert(all[i].ask('s.spin', is_light(i) and 0 or 400000) == 'ok')
      end
      assert(os.execute('kill -STOP ' .. arg[4]) == 0) -- so that all requests arrive at once
      for i, c in ipairs(all) do
        for _ = 1, is_light(i) and 1 or 3 do c.send('s.count', is_light(i) and 0 or 400000) end
      end
      assert(os.execute('kill -CONT ' .. arg[4]) == 0)
      for i, c in ipairs(all) do
        for _ = 1, is_light(i) and 1 or 3 do
          local code, count = c.read()
          assert(code == 'ok', code)
          if is_light(i) then most = math.max(most, count) end
        end
      end
      print(most)]], p.pids[2].pid, unpack(tokens)))
    assert.is_true(overtaken_by < 8, overtaken_by .. ' of 24 costly commands came first')
  end)

  it('wait for the reruns of their own live queries only', function()
    p:says('limits user_rate 100000', 0)
    finally(function() p:says('limits user_rate 2000000', 0) end)
    assert.equal('true\n', run([[
      assert(operator.ask('s.set', 0) == 'ok' and operator.ask('s.think', 1) == 'ok')
      local heavy, light = connect(arg[4]), connect(arg[5])
      for i = 1, 40 do assert(heavy.ask('tidelock.live', 's.costly', { i }) == 'ok') end
      assert(light.ask('tidelock.live', 's.board') == 'ok')
      local before = metric 'tidelock_live_runs_total'
      for value = 1, 3 do
        assert(operator.ask('s.set', value) == 'ok')
        assert(light.hear() == value)
      end
      print(metric 'tidelock_live_runs_total' - before < 30)]], issuer:mint 'heavy', issuer:mint 'light'))
  end)

  it('get few guests for one address, as the proxy reports it', function()
    local function ask(address, times)
      local curl = "curl -s --json '[]' -H 'X-Forwarded-For: %s' -o /dev/null -w '%%{http_code} ' 'http://127.0.0.1:%d/v1/guest#[1-%d]'"
      return select(2, p.sh(curl:format(address, p.ports[2], times)))
    end
    assert.matches('^' .. ('200 '):rep(100) .. '.*503', ask('2001:db8::1', 130))
    assert.matches('503', ask('198.51.100.1, 2001:db8::2', 30))
    assert.equal(('200 '):rep(30), ask('2001:db8::1, 198.51.100.1', 30))
  end)

  it('have 64 live queries each', function()
    assert.equal('64\tBUSY\tBUSY\tok\tTOO_LARGE\nok\n', run [[
      local c = connect(ann)
      local count, code = exhaust(c, 'tidelock.live', 's.think', { 1 })
      print(count, code, connect(ann).ask('tidelock.live', 's.board'), connect(bob).ask('tidelock.live', 's.board'),
        (connect(bob).ask('tidelock.live', 's.think', { ('x'):rep(5000) })))
      c.socket:close()
      while metric 'tidelock_live_subscriptions' > 1 do end
      print((connect(ann).ask('tidelock.live', 's.board')))]])
  end)

  it('share a live query only while it ignores who asks, and its rule admits each', function()
    local staff_only = p:write('s2.lua', SERVICE:format(2, "{ role = 'staff' }"))
    assert.equal(table.concat({ 'true', users.ISSUER .. '|ann\t' .. users.ISSUER .. '|bob', 'b\tb', 'a@x\tb@x', 'c\tc', 'DENIED', 'secret',
      'DENIED', '' }, '\n'), run([[
      local function follow(token)
        local c = connect(token)
        assert(c.ask('tidelock.live', 's.board') == 'ok')
        return c
      end
      local function set(value) assert(operator.ask('s.set', value) == 'ok') end
      local crowd = {}
      for i = 1, 20 do crowd[i] = follow(guest()) end
      local before = metric 'tidelock_live_runs_total'
      set 'a'
      for _, c in ipairs(crowd) do assert(c.hear() == 'a') end
      print(metric 'tidelock_live_runs_total' - before <= 4)
      for _, c in ipairs(crowd) do c.socket:close() end
      local b, a = follow(bob), follow(ann)
      for _, value in ipairs { 'user', 'b', 'claims', 'c' } do
        set(value)
        print(a.hear(), b.hear())
      end
      assert(os.execute(('%s deploy %s --yes > /dev/null 2>&1'):format(arg[4], arg[5])) == 0)
      print(b.hear())
      set 'secret'
      print(a.hear())
      print((b.ask 's.board'))]], p.BIN, staff_only))
  end)
end)

describe('a node with --trusted-proxy', function()
  it('takes X-Forwarded-For from those addresses alone, and reports it from others', function()
    local p = processes.new(1)
    finally(function() p:close() end)
    p:start(1, 'n1', ('--machine %s --cluster %s --trusted-proxy 127.0.0.8/29 --trusted-proxy ::1'):format(
      p:write('s.lua', SERVICE:format(1, "'guests'")), p.line))
    p:ready()
    local function ask(from, visitor, times)
      local curl = "curl -s --json '[]' --interface %s -H 'X-Forwarded-For: %s' -o /dev/null -w '%%{http_code} ' "
        .. "'http://127.0.0.1:%d/v1/guest#[1-%d]'"
      return select(2, p.sh(curl:format(from, visitor, p.ports[1], times)))
    end
    local function is_reported() return p:says('call tidelock.metrics', 0):find '\ntidelock_forwarded_for_ignored 1' ~= nil end
    p:wait('guests are admitted', function() return ask('127.0.0.15', '192.0.2.9', 1) == '200 ' end)
    assert.equal(('200 '):rep(160), ask('127.0.0.15', '192.0.2.1', 80) .. ask('127.0.0.15', '192.0.2.2', 80))
    assert.is_false(is_reported())
    assert.matches('503', ask('127.0.0.16', '192.0.2.3', 80) .. ask('127.0.0.16', '192.0.2.4', 80))
    assert.is_true(is_reported())
    for _, range in ipairs { 'proxy.example', '10.0.0.0/33', '10.0.0.0/', '10.0.0.1:80' } do
      assert.matches('expects an IP address', p:says(('start --id 1 --data %s --trusted-proxy %s'):format(p:path 'none', range), 2))
    end
  end)
end)

describe('a node with little memory for live queries', function()
  it('ends one of the user who has the most for a newcomer', function()
    local p = processes.new(1)
    finally(function() p:close() end)
    p:start(1, 'n1', ('--machine %s --cluster %s --memory-bytes 128MiB'):format(p:write('s.lua', SERVICE:format(1, "'guests'")), p.line))
    p:ready()
    assert.equal('BUSY\tok\n', p:says(('run %s %d %s'):format(p:write('script.lua', PRELUDE .. [[
      local kept, code = {}, 'ok'
      while code == 'ok' do
        kept[#kept + 1] = connect(guest())
        for i = 1, 64 do code = code == 'ok' and kept[#kept].ask('tidelock.live', 's.think', { 1, i, ('x'):rep(4000) }) or code end
      end
      print(code, (connect(ann).ask('tidelock.live', 's.think', { 1, 1, ('x'):rep(4000) })))]]),
      p.ports[1], users.trust(p):mint 'ann'), 0))
  end)
end)

describe('a node that needs credentials', function()
  it('closes a connection that shows none #long', function()
    local p = processes.new(1)
    finally(function() p:close() end)
    p:says('key new ' .. p:path 'key', 0)
    p:start(1, 'n1', ('--machine examples/kv.lua --cluster %s --key %s'):format(p.line, p:path 'key'))
    p:says('status --wait --timeout 60000 --cluster-key ' .. p:path 'key', 0)
    local idle = "printf 'GET /livez HTTP/1.1\\r\\nHost: localhost\\r\\n\\r\\n'"
      .. ' | timeout 60 openssl s_client -quiet -connect 127.0.0.1:%d 2>&1'
    local status, said = p.sh(idle:format(p.ports[1]))
    assert.matches('HTTP/1.1 200', said)
    assert.not_equal(124, status)
  end)
end)

describe('a full node that needs credentials', function()
  it('closes a client without one for a new connection', function()
    local p = processes.new(1)
    finally(function() p:close() end)
    local key = ' --cluster-key ' .. p:path 'key'
    p:says('key new ' .. p:path 'key', 0)
    p:start(1, 'n1', ('--machine examples/kv.lua --cluster %s --max-clients 4 --key %s'):format(p.line, p:path 'key'))
    p:says('status --wait --timeout 60000' .. key, 0)
    local token = p:says('token add app --role write' .. key, 0):match '(%S+)%s*$'
    assert.equal('nil\n', p:says(('run %s %s %s'):format(p:write('script.lua', [[
      local client, kept = require 'tidelock.client', {}
      for i = 1, 8 do
        kept[i] = assert(client.new(nil, { ca = arg[1] }))
        assert(select(2, kept[i]:call('kv.set', 'k', 'v')).code == 'DENIED')
      end
      print((select(2, client.new(nil, { ca = arg[1], token = arg[2] }):call('kv.set', 'k', 'v'))))]]),
      p:write('crt', p:says('key cert ' .. p:path 'key', 0)), token), 0))
  end)
end)
