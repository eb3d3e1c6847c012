-- The promises of all clients, on real nodes with faults. Each case runs all drivers at once (conformance/README.md).
-- DRIVERS=lua,python selects some.
-- Needs: tools python node npm 0.11.0
local json = require 'dkjson'
local P = require 'spec.support.processes'
local closed_port = require 'spec.support.closed_port'
local support = require 'spec.live.conformance.drivers'

local HERE = support.HERE
local MACHINE = '--machine ' .. HERE .. 'service.lua'
local TIMES = '--heartbeat 50 --election 300'
local LAGS = os.getenv 'LAG_MS'
local ONLY_WORKERS = { asyncio = true, command = true }

describe('every client', function()
  local p, proxy, addresses, token
  local all_drivers, drivers, programs, case = {}, {}, {}, 0
  local unavailable -- why a driver is left out

  -- Selects the drivers of this case.
  local function without(names)
    drivers = {}
    for _, driver in ipairs(all_drivers) do
      if not names[driver.name] then drivers[#drivers + 1] = driver end
    end
  end

  local function spawn(name, command)
    programs[#programs + 1] = support.spawn(p, name, command)
    return programs[#programs]
  end

  local function set_faults(faults, at)
    at = at or proxy
    at.send(faults)
    at.receive()
  end

  local function start(id) p:start(id, 'n' .. id, ('%s --cluster %s --advertise %s'):format(MACHINE, p.line, addresses[id])) end
  local function signal(id, name) assert(P.sh(('kill -%s %d'):format(name, p.pids[id].pid)) == 0) end

  -- A follower denies a token of which it has not heard yet, so this waits until all nodes have applied it.
  local function new_token(nodes, name, role)
    local secret = nodes:says(('token add %s --role %s --timeout 60000'):format(name, role or 'c=write'), 0):match 'tidelock_%w+'
    nodes:ready()
    return secret
  end

  local function query(name, driver) return (p:says(('query c.%s %s --timeout 60000'):format(name, driver.key), 0):match '%S+') end

  local function ask(make, check, meanwhile) return support.ask(drivers, make, check, meanwhile) end

  -- Gives each driver a new client and a new counter. By default the client knows only node 1.
  local function connect(options)
    options, case = options or {}, case + 1
    ask(function(driver)
      driver.key, driver.count = ('%s_%d_'):format(driver.name, case), 0
      return { op = 'connect', addresses = driver.addresses or options.addresses or { addresses[1] }, token = options.token or token,
        discover = driver.discover, ca = options.ca, worker = options.worker, timeout = options.timeout or 30000, ttl = options.ttl or 60000,
        cluster_id = options.cluster_id }
    end)
    if options.follow then ask(function(driver) return { op = 'follow', key = driver.key } end) end
    for _, driver in ipairs(drivers) do driver.follows = options.follow end
  end

  local function calling(name, marker, count)
    return function(driver)
      return { op = 'call', name = name, args = { driver.key, marker and marker:format(driver.key) }, count = count or 1 }
    end
  end

  local function range(first, last)
    local list = {}
    for n = first, last do list[#list + 1] = n end
    return list
  end

  -- Every command must succeed, run once, and be visible in the live query when it returns.
  local function add(count, meanwhile, marker)
    ask(calling('c.add', marker, count), function(reply, driver)
      local numbers = {}
      for i, result in ipairs(reply.results) do
        numbers[i] = assert(result.value, 'a command failed').n
        assert(not driver.follows or result.live >= numbers[i], "the live query lacks the caller's write")
      end
      table.sort(numbers)
      assert.same(range(driver.count + 1, driver.count + count), numbers)
      driver.count = driver.count + count
    end, meanwhile)
  end

  local function check_streams()
    ask(function(driver) return { op = 'collect', last = driver.count, timeout = 30000 } end, function(reply, driver)
      local values = reply.live.items
      assert.same({ items = range(1, driver.count) }, reply.watch)
      assert.same({ driver.count }, { values[#values], reply.live.error })
      for i = 2, #values do assert(values[i] >= values[i - 1], 'the live query went back') end
    end)
  end

  local function fails(request, check, meanwhile)
    ask(request, function(reply, driver) check(assert(reply.results[1].error, 'the command succeeded'), driver) end, meanwhile)
  end

  -- Injects a fault while commands are in progress. The fault lasts until later commands and the streams have got past it.
  local function survives(fault)
    add(2)
    add(12, fault)
    add(2)
    check_streams()
  end

  setup(function()
    p, addresses = P.new(3), {}
    p.times = TIMES
    local members, routes = {}, {}
    for id = 1, 3 do
      local port = closed_port()
      addresses[id], members[id], routes[id] = '127.0.0.1:' .. port, id .. '=127.0.0.1:' .. port, port .. '=' .. p.ports[id]
    end
    p.line = table.concat(members, ',')
    -- A node answers a change only after it has applied it, so changes must not go through the node that is meant to lag.
    if LAGS then p.binary = ('env TIDELOCK_TO=127.0.0.1:%d,127.0.0.1:%d %s'):format(p.ports[3], p.ports[2], P.BIN) end
    proxy = spawn('proxy', '/usr/bin/python3 ' .. HERE .. 'proxy.py ' .. table.concat(routes, ' '))
    for name, command_of in pairs(support.commands) do
      if support.is_selected(name) then
        local command, why = command_of(p.dir)
        if command then table.insert(all_drivers, spawn(name, command)) else unavailable = why end
      end
    end
  end)

  before_each(function()
    without(ONLY_WORKERS)
    set_faults {}
    for id = 1, 3 do
      if p.pids[id] then signal(id, 'CONT') else start(id) end
    end
    p:ready()
    if LAGS then p:transfer(2) end
    token = token or new_token(p, 'app')
  end)

  teardown(function()
    p:close()
    for _, program in ipairs(programs) do program.input:close() end
  end)

  for _, role in ipairs { 'leader', 'follower' } do
    for what, fault in pairs { ['is killed'] = function() p:stop(1, 'KILL') end, ['is paused'] = function() P.pause(p.pids[1].pid) end,
      ['is partitioned'] = function() set_faults { isolated = 1 } end } do
      it(('discovers the members, and continues when its node, a %s, %s'):format(role, what), function()
        p:transfer(role == 'leader' and 1 or 2)
        connect { follow = true }
        survives(fault)
      end)
    end
  end

  it('continues after all nodes were killed and restarted', function()
    connect { follow = true }
    survives(function()
      for id = 1, 3 do p:stop(id, 'KILL') end
      for id = 1, 3 do start(id) end
    end)
  end)

  it('does not go back when it moves to a node that is behind', function()
    p:transfer(1)
    connect { follow = true, addresses = addresses }
    set_faults { isolated = 2 }
    add(2)
    check_streams()
    p:stop(1, 'KILL')
    -- No majority is left, so the clients try every node while they wait for the live query to change.
    ask(function(driver) return { op = 'collect', last = driver.count + 1, timeout = 1000 } end)
    set_faults {}
    add(2)
    check_streams()
  end)

  it('receives the events and the result that it missed while it was disconnected', function()
    connect { follow = true }
    add(1)
    set_faults { refuse = true }
    for _, driver in ipairs(drivers) do
      p:run('call c.add --timeout 60000 ' .. driver.key)
      driver.count = tonumber(query('count', driver))
    end
    set_faults {}
    check_streams()
  end)

  it('gets the first result or error of a command whose answer was lost', function()
    connect { follow = true }
    add(1, nil, 'lose-once-%s;')
    check_streams()
    fails(calling('c.refuse', 'lose-once-error_%s;'), function(err, driver)
      assert.same({ code = 'TAKEN', definite = true, data = { key = driver.key } }, err)
    end)
  end)

  it('reports an unknown outcome if no answer arrives in time', function()
    connect { timeout = 1000 }
    fails(calling('c.add', 'lose-always'), function(err, driver)
      local count = query('count', driver)
      assert(count == '0' or count == '1' and err.definite == false, 'the command ran ' .. count .. ' times') -- 0: a slow machine
    end)
  end)

  it('reports a definite error if it reaches no node', function()
    connect { timeout = 200, addresses = { '127.0.0.1:' .. closed_port() } }
    fails(calling 'c.add', function(err) assert.is_true(err.definite) end)
  end)

  it('replaces a session that has expired', function()
    connect { ttl = 1000 }
    add(1)
    set_faults { refuse = true }
    for _, driver in ipairs(drivers) do p:wait('the session expires', function() return query('session', driver) == 'false' end) end
    set_faults {}
    add(4)
  end)

  it('does not repeat a command under a new session if it may have run', function()
    connect()
    fails(calling('c.add', 'lose-always'), function(err, driver)
      assert.is_false(err.definite)
      driver.count = 1
    end, function()
      for _, driver in ipairs(drivers) do
        p:wait('the command runs', function() return query('count', driver) ~= '0' end)
        p:wait('the session ends', function() -- an election leaves the outcome of one request unknown
          local session = query('session', driver)
          return session == 'false' or p:run('call tidelock.session_end --timeout 60000 ' .. session, 'TIDELOCK_TOKEN=' .. token .. ' ') == 0
        end)
      end
    end)
    add(1)
  end)

  it('ends its streams and refuses commands when its token is revoked', function()
    connect { follow = true, token = new_token(p, 'revoked') }
    add(1)
    p:says('token revoke revoked --timeout 60000', 0)
    p:ready() -- a client may move to a node that has not heard of it yet
    ask(function() return { op = 'collect', last = -1, timeout = 30000 } end, function(reply)
      assert.same({ 'DENIED', 'DENIED' }, { reply.live.error.code, reply.watch.error.code })
    end)
    -- In OpenResty, a client notices a connection that was closed a moment ago only by using it, so its first call may be LOST.
    ask(calling 'c.add', function(reply, driver)
      local err = reply.results[1].error
      assert(err.code == 'DENIED' and err.definite or driver.name == 'openresty' and err.code == 'LOST')
    end)
    fails(calling 'c.add', function(err, driver) assert.same({ 'DENIED', true, '1' }, { err.code, err.definite, query('count', driver) }) end)
  end)

  it('follows a deploy that turns a command into a query, or the reverse', function()
    local function deploy(version, command, a_query)
      p:says('deploy --timeout 60000 ' .. p:write('k.lua', ([[local function run() return 1 end
        return { name = 'k', version = %d, commands = { %s = run }, queries = { %s = run, fixed = run } }]])
        :format(version, command, a_query)), 0)
    end
    local function succeeds(name)
      ask(calling(name), function(reply, driver)
        assert(reply.results[1].value == 1 or driver.name == 'lua' or driver.name == 'openresty') -- driver.lua opens a session for every call
      end)
    end
    deploy(1, 'a', 'b')
    for i, role in ipairs { 'read', 'write' } do
      connect { token = new_token(p, role .. 'r', 'k=' .. role) }
      succeeds 'k.fixed'
      deploy(1 + i, i == 1 and 'b' or 'a', i == 1 and 'a' or 'b')
      succeeds 'k.a'
    end
  end)

  it('does not move to another cluster that answers at the address of a member, as behind a tunnel', function()
    local own, other = P.new(1), P.new(1)
    finally(function()
      own:close()
      other:close()
    end)
    other:start(1, 'n1', MACHINE .. ' --cluster ' .. other.line)
    own:start(1, 'n1', ('%s --cluster %s --advertise 127.0.0.1:%d'):format(MACHINE, other.line, other.ports[1]))
    other:ready()
    own:ready()
    connect { addresses = { '127.0.0.1:' .. own.ports[1] }, token = '', timeout = 2000 }
    ask(calling 'c.add') -- this discovers the address
    own:stop(1, 'KILL')
    fails(calling 'c.add', function(_, driver) assert.equal('0\n', other:says('query c.count --timeout 60000 ' .. driver.key, 0)) end)
  end)

  describe('that is made for each request', function()
    -- Gives each driver a proxy of its own, whose addresses are new to its process. They lead to the nodes in the given order.
    local function use_new_addresses(order)
      for _, driver in ipairs(drivers) do
        local routes = {}
        driver.addresses, driver.discover = {}, false
        for i, id in ipairs(order) do
          local port = closed_port()
          driver.addresses[i], routes[i] = '127.0.0.1:' .. port, port .. '=' .. p.ports[id]
        end
        driver.proxy = spawn('proxy' .. #programs, '/usr/bin/python3 ' .. HERE .. 'proxy.py ' .. table.concat(routes, ' '))
      end
      for _, driver in ipairs(drivers) do set_faults({}, driver.proxy) end
    end

    -- Makes a client and a request. Passes `check` the positions of the addresses to which the client has connected, in that order.
    local function request(cluster_id, check)
      connect { cluster_id = cluster_id }
      add(1)
      for _, driver in ipairs(drivers) do
        driver.proxy.send {}
        check(driver.proxy.receive().accepted, driver)
      end
    end

    after_each(function()
      for _, driver in ipairs(drivers) do driver.addresses, driver.discover, driver.proxy = nil, nil, nil end
    end)

    for frozen, order in ipairs { { 1, 2, 3 }, { 2, 1, 3 } } do
      for _, pin in ipairs { 'with', 'without' } do
        it(('avoids address %d of three while it is frozen, %s a pinned cluster'):format(frozen, pin), function()
          local cluster_id = pin == 'with' and assert(p:says('status --json --timeout 60000', 0):match '"cluster":%s*"(%x+)"') or nil
          p:transfer(2)
          use_new_addresses(order)
          P.pause(p.pids[1].pid)
          request(cluster_id, function(accepted, driver)
            assert.equal(1, accepted[1], driver.name)
            driver.waits = 0
          end)
          for _ = 1, 10 do
            request(cluster_id, function(accepted, driver)
              -- The vote of Lua asks one address after the other. The other clients ask all at once, and do not wait for the last.
              local is_lua = driver.name == 'lua' or driver.name == 'openresty'
              local awaited = is_lua and table.concat(accepted) or tostring(accepted[1])
              if awaited:find(frozen) then driver.waits = driver.waits + 1 end
            end)
          end
          -- A silent address is tried again after 10 s, and when a healthy node on a busy machine has seemed silent too.
          for _, driver in ipairs(drivers) do assert(driver.waits <= 4, ('%s has waited %d times'):format(driver.name, driver.waits)) end
        end)
      end
    end

    it('returns to the first address after its node has recovered #long', function()
      p:transfer(2)
      use_new_addresses { 1, 2, 3 }
      P.pause(p.pids[1].pid)
      request(nil, function() end)
      signal(1, 'CONT')
      local gives_up = os.time() + 120
      repeat
        assert(os.time() < gives_up, 'a client still avoids the address')
        local has_returned = true
        request(nil, function(accepted) has_returned = has_returned and accepted[1] == 1 end)
      until has_returned
    end)
  end)

  it('ignores the newline after a token that was read from a file', function()
    connect { token = token .. '\n' }
    add(1)
  end)

  it('fails over with TLS, and refuses a certificate that it does not trust', function()
    without { asyncio = true, command = true, openresty = true } -- nginx trusts one file for all connections
    local secure = P.new(3)
    finally(function() secure:close() end)
    for _, key in ipairs { 'key', 'other' } do
      secure:says('key new ' .. secure:path(key), 0)
      secure:write(key .. '.crt', secure:says('key cert ' .. secure:path(key), 0))
    end
    secure.times, secure.binary = TIMES, ('env TIDELOCK_CLUSTER_KEY=%s %s'):format(secure:path 'key', P.BIN)
    for id = 1, 3 do secure:start(id, 'n' .. id, ('%s --cluster %s --key %s'):format(MACHINE, secure.line, secure:path 'key')) end
    secure:ready()
    secure:transfer(1)
    local first, secret = { '127.0.0.1:' .. secure.ports[1] }, new_token(secure, 'app')
    connect { addresses = first, token = secret, ca = secure:path 'other.crt', timeout = 300 }
    fails(calling 'c.add', function(err) assert.is_true(err.definite) end)
    connect { addresses = first, token = secret, ca = secure:path 'key.crt', follow = true }
    survives(function() secure:stop(1, 'KILL') end)
  end)

  describe('as a worker', function()
    local mount, version, work_token, session

    local function run(words, ...) return json.decode(p:says(words:format(mount, ...) .. ' --json --timeout 60000', 0)).ok end
    local function order(inputs) return run("call %s.order '%s' --session %s", json.encode(inputs), session) end

    local function progress(request, check, meanwhile)
      request.op = 'progress'
      ask(function() return request end, function(reply, driver)
        assert(not reply.late, 'not in time: ' .. json.encode(request))
        if check then check(reply.errors, driver) end
      end, meanwhile)
    end

    local function with_code(errors, code)
      local found = {}
      for _, err in ipairs(errors) do found[#found + 1] = err.code == code and err.message or nil end
      return found
    end

    local function await_ends(count)
      for _, driver in ipairs(drivers) do p:wait('the tasks end', function() return #run('query %s.ended %s', driver.name) >= count end) end
    end

    local function service(name, options)
      return (select(2, P.sh('cat ' .. HERE .. 'tasks.lua')):gsub('MOUNT', name):gsub('%-%-%[%[OPTIONS%]%]', options))
    end

    local function deploy(options)
      local source = service(mount, options)
      version = version + 1
      p:says('deploy --timeout 60000 ' .. p:write(mount .. '.lua', (source:gsub('version = 1', 'version = ' .. version))), 0)
    end

    local function open_session()
      p:wait('a session opens', function() -- with it, the commands of the spec survive an election
        session = session or select(2, p:run 'call tidelock.session_open 600000 --json'):match '"ok":"(.-)"'
        return session
      end)
    end

    before_each(function()
      without {}
      work_token = work_token or new_token(p, 'worker', 'work')
      open_session()
    end)

    -- Runs this case on a cluster of one node, which has the ports for a second one. Returns its proxy, at which each driver has an address.
    local function use_own_cluster(binary, options)
      local shared = { p, addresses, work_token, session }
      p, work_token, session = P.new(2), '', nil
      finally(function()
        p:close()
        p, addresses, work_token, session = unpack(shared)
        for _, driver in ipairs(all_drivers) do driver.addresses, driver.discover = nil, nil end
      end)
      addresses, p.times, p.binary = { '127.0.0.1:' .. p.ports[1] }, TIMES, binary or P.BIN
      p:start(1, 'n1', ('%s --cluster 1=%s %s'):format(MACHINE, addresses[1], options or ''))
      p:ready()
      open_session()
      local routes = {}
      for i, driver in ipairs(drivers) do
        local port = closed_port()
        driver.addresses, routes[i] = { '127.0.0.1:' .. port }, port .. '=' .. p.ports[1]
      end
      local entrance = spawn('entrance', '/usr/bin/python3 ' .. HERE .. 'proxy.py ' .. table.concat(routes, ' '))
      set_faults({}, entrance) -- it listens now
      return entrance
    end

    -- Each case has a service of its own. Without options, it is not deployed yet.
    local function work(concurrency, options, timeout, prints)
      connect { token = work_token, addresses = addresses, timeout = timeout, worker = true }
      mount, version = 'w' .. case, 0
      if options then deploy(options) end
      ask(function(driver) return { op = 'work', name = mount .. '.' .. driver.name, concurrency = concurrency, prints = prints } end)
    end

    -- Stops the workers, and expects that the tasks end with these outcomes.
    local function stop(outcomes, check, meanwhile)
      ask(function() return { op = 'stop' } end, function(reply, driver)
        assert.equal(0, reply.running)
        local ended
        p:wait('the tasks end', function()
          ended = run('query %s.ended %s', driver.name)
          return #ended >= #outcomes
        end)
        assert.same(outcomes, ended)
        if check then check(reply, driver) end
      end, meanwhile)
    end

    it('reports that it reaches no node', function()
      without { command = true } -- its timeout is five seconds
      connect { timeout = 200, addresses = { '127.0.0.1:' .. closed_port() } }
      ask(function() return { op = 'work', name = 'w.unreachable', concurrency = 1 } end)
      progress { errors = 1 }
      ask(function() return { op = 'stop' } end, function(reply) assert.equal(0, #reply.attempts) end)
    end)

    it('waits for the deploy, and reports results, errors, and results that cannot be stored', function()
      local bad, large = { code = 'BAD_RESULT', definite = false }, { bytes = 250000 }
      work(16)
      progress { errors = 1 }
      deploy "tries = 2, backoff = '1ms', lease = '1m'"
      order { { result = { a = { 1, 'é' } } }, { nothing = true }, { result = false }, { raise = true },
        { fail = { code = 'LATER', definite = true } }, { fail = { code = 'DECLINED', definite = true, retry = false, data = { 7 } } },
        { unencodable = true }, { bytes = 300000 }, { bytes = 3000000 }, { nested = 40 }, large, large, large, large, large }
      progress { attempts = 17 }
      large = { result = large.bytes }
      stop({ { result = { a = { 1, 'é' } } }, { result = true }, { result = false }, { code = 'WORKER_ERROR', definite = false },
        { code = 'LATER', definite = true }, { code = 'DECLINED', definite = true, data = { 7 } }, bad, bad, bad, bad,
        large, large, large, large, large }, function(reply)
        local keys, retried = {}, {}
        for _, one in ipairs(reply.attempts) do
          assert.equal(one.attempt == 2 and one.key or nil, keys[one.n])
          keys[one.n], retried[one.n] = one.key, one.attempt == 2 or nil
        end
        assert.same({ [4] = true, [5] = true }, retried)
      end)
    end)

    it('without a callback, prints that its task is missing, and each code of a failed attempt once', function()
      without { command = true } -- it prints every failure
      work(4, nil, nil, true)
      for _, driver in ipairs(drivers) do
        local text = ('the cluster has no task %s.%s; waiting for a deploy'):format(mount, driver.name)
        p:wait(text, function() return p:read(driver.name .. '.log'):find(text, 1, true) end)
      end
      deploy "tries = 1, lease = '1m'"
      local down, outcome = { fail = { code = 'DOWN', definite = true } }, { code = 'DOWN', definite = true }
      order { down, down, down, { raise = true } }
      progress { finished = 4 }
      stop({ outcome, outcome, outcome, { code = 'WORKER_ERROR', definite = false } }, function(_, driver)
        for _, code in ipairs { 'DOWN', 'WORKER_ERROR' } do
          assert.equal(1, select(2, p:read(driver.name .. '.log'):gsub(': task %d+, attempt 1: ' .. code .. ': ', '')), code)
        end
      end)
    end)

    it('takes a task at a round trip of 2.4 s #long', function()
      without {}
      set_faults({ delay_ms = 1200 }, use_own_cluster())
      for _, driver in ipairs(drivers) do driver.discover = false end
      work(1, "tries = 1, lease = '1m'", 10000)
      order { { result = 1 } }
      ask(function() return { op = 'progress', attempts = 1, timeout = 90000 } end,
        function(reply) assert(not reply.late, 'it takes no task') end)
      ask(function() return { op = 'stop' } end)
    end)

    it('fills its slots although the answer to a take is lost, and at a stop finishes only what it has', function()
      work(3, "tries = 1, lease = '1m'")
      local task, outcome = { wait = 'open', result = 1 }, { result = 1 }
      order { { wait = 'open', result = 1, lose = true }, task, task, task, task }
      progress { attempts = 3 }
      stop({ outcome, outcome, outcome }, function(reply, driver)
        assert.same({ 3, 3, 2 }, { reply.peak, #reply.attempts, run('query %s.tasks.counts').tasks[driver.name].ready })
      end)
    end)

    it('says once that it has lost the cluster, keeps a result meanwhile, and continues at another node', function()
      p:transfer(1)
      work(1, "tries = 1, lease = '1m'", 500)
      order { { wait = 'open', result = 1 }, { result = 2 } }
      progress { attempts = 1 }
      progress { forget = true }
      set_faults { refuse = true }
      p:stop(1, 'KILL')
      progress { errors = 1 } -- without a request that could fail
      progress({ open = true, finished = 1 }, function(errors) assert.equal(1, #errors) end)
      set_faults {}
      progress { attempts = 2 }
      stop { { result = 1 }, { result = 2 } }
    end)

    it('follows the cluster when the member that it was given is replaced while it is idle', function()
      local entrance = use_own_cluster()
      local second = '127.0.0.1:' .. p.ports[2]
      for _, driver in ipairs(drivers) do driver.addresses[2] = addresses[1] end -- with only a proxy, Lua workers do not discover
      work(1, "tries = 1, lease = '1m'")
      order { { result = 1 } }
      progress { attempts = 1 }
      progress({ attempts = 2 }, nil, function()
        p:says('members add --timeout 60000 2=' .. second, 0)
        p:start(2, 'n2', '--join ' .. addresses[1])
        set_faults({ ['until'] = second }, entrance)
        p:says('members promote 2 remove 1 --timeout 60000', 0)
        p:stop(1, 'KILL')
        order { { n = 2, result = 2 } }
      end)
      stop { { result = 1 }, { result = 2 } }
    end)

    it('frees the slot of a hung handler, says so, and reports its result if one comes', function()
      work(1, "timeout = '200ms', lease = '1m', backoff = '1h'")
      order { { hang = 'open', result = 1 } }
      ask(function(driver) return { op = 'progress', errors = 1, code = driver.name == 'command' and 'TIMED_OUT' or 'HANDLER_HUNG' } end,
        function(reply) assert(not reply.late, 'it said nothing') end)
      deploy "lease = '1m'"
      order { { n = 2, result = 2 } }
      progress { flag = 'returned2' }
      ask(function(driver) return { op = 'progress', open = true, finished = driver.name == 'command' and 1 or 2 } end)
      without { command = true }
      stop { { result = 1 }, { result = 2 } }
      without { lua = true, openresty = true, javascript = true, python = true, asyncio = true }
      stop { { result = 2 } } -- the first command was killed
    end)

    it('frees the slots of 100 hung handlers at most, and stops without them #long', function()
      without { command = true }
      local function many(input)
        local inputs = {}
        for i = 1, 101 do inputs[i] = input end
        return inputs
      end
      work(101, "timeout = '200ms', lease = '1m', backoff = '1h'")
      order(many { hang = 'never' })
      progress({ errors = 101, code = 'HANDLER_HUNG' }, function(errors)
        assert.matches('keeps its', with_code(errors, 'HANDLER_HUNG')[101])
      end)
      deploy "lease = '1m'"
      order(many { wait = 'open' })
      progress { attempts = 201 }
      ask(function() return { op = 'stop' } end, function(reply) assert.same({ 201, 101 }, { #reply.attempts, reply.running }) end)
    end)

    it('completes the tasks that ran beside one that crashes it', function()
      work(3, "tries = 2, lease = '1s', backoff = 0")
      order { { crash = true }, { wait = 'crashed2', result = 2 }, { wait = 'crashed2', result = 3 } }
      progress { flag = 'returned3' }
      stop { { code = 'LEASE_EXPIRED', definite = false }, { result = 2 }, { result = 3 } }
    end)

    it('keeps a result that a full state refuses, and meanwhile reports the small ones', function()
      use_own_cluster('env TIDELOCK_MEMORY_BYTES=128MiB ' .. P.BIN)
      work(2, "tries = 1, lease = '1m'")
      order { { wait = 'open', bytes = 250000 }, { wait = 'open', result = 2 }, { result = 3 } }
      progress { attempts = 2 }
      for _, rows in ipairs { 50, 7, 1 } do
        repeat until p:run(('call %s.fill %d --timeout 60000'):format(mount, rows)) ~= 0
      end
      progress { open = true, finished = 3, errors = 1, code = 'QUOTA' }
      await_ends(2)
      run 'call %s.empty'
      stop({ { result = 250000 }, { result = 2 }, { result = 3 } }, function(reply) assert.equal(1, #with_code(reply.errors, 'QUOTA')) end)
    end)

    for _, release in ipairs { false, '0.11.0' } do
      local nodes = release and ', on #' .. release or ''

      it('says that a result did not count, but not because the answer to its report was lost' .. nodes, function()
        local entrance = use_own_cluster(release and P.released(release))
        work(1, "tries = 1, lease = '1m'")
        local first = order { { hang = 'open', result = 1 }, { result = 2 }, { result = 3 } }
        progress { attempts = 1 }
        for _, driver in ipairs(drivers) do run('call %s.tasks.cancel %d --session %s', first[driver.name], session) end
        set_faults({ lose_reports = true }, entrance)
        progress({ open = true, attempts = 3 }, nil, function()
          await_ends(2)
          set_faults({}, entrance)
        end)
        stop({ { code = 'CANCELLED', definite = false }, { result = 2 }, { result = 3 } }, function(reply, driver)
          local said = with_code(reply.errors, 'NOT_COUNTED')
          assert.equal(1, #said)
          assert.truthy(said[1]:find(('task %d (key %s)'):format(first[driver.name], reply.attempts[1].key), 1, true))
        end)
      end)

      it('drops the data of an error that is too large, and keeps its meaning' .. nodes, function()
        if release then use_own_cluster(P.released(release)) end
        work(3, "tries = 2, backoff = 0, lease = '1m'")
        local fail, outcome = { code = 'LATER', definite = true }, { code = 'LATER', definite = true }
        order { { fail = fail, data_bytes = 5000 }, { fail = fail, data_bytes = 1500000 }, { fail = fail, data_bytes = 3000000 } }
        progress { attempts = 6 }
        stop { outcome, outcome, outcome }
      end)
    end

    it('renews its leases while it stops, and ends only the attempt whose task was cancelled', function()
      work(2, "tries = 1, lease = '6s'")
      local first = order { { wait = 'aborted' }, { wait = 'aborted', result = 'kept' } }
      progress { attempts = 2 }
      stop({ { code = 'CANCELLED', definite = false }, { result = 'kept' } }, function(reply)
        assert.equal('aborted', reply.aborted)
      end, function()
        for _, driver in ipairs(drivers) do run('call %s.tasks.cancel %d --session %s', first[driver.name], session) end
      end)
    end)

    it('stops an attempt that its service cancels, and reports it, which frees the slot', function()
      work(1, "tries = 2, backoff = 0, lease = '6s'")
      local first = order { { wait = 'never' }, { result = 2 } }
      progress { attempts = 1 }
      progress({ flag = 'returned2' }, nil, function() run("call %s.cancel '%s' --session %s", json.encode(first), session) end)
      without { command = true }
      stop { { result = 'aborted' }, { result = 2 } }
      without { lua = true, openresty = true, javascript = true, python = true, asyncio = true }
      stop({ { code = 'CANCELLED', definite = false }, { result = 2 } }, function(reply) -- the command was killed
        assert.matches('was cancelled or lost its lease', reply.errors[1].message)
      end)
    end)

    it('needs one log entry for each task, at a concurrency of 1', function()
      use_own_cluster()
      local inputs, outcomes = {}, {}
      for n = 1, 200 do inputs[n], outcomes[n] = { result = n }, { result = n } end
      work(1, "tries = 1, lease = '10m', timeout = '10m'")
      local function count_entries() -- without the seals that a cluster of one node writes whenever it is idle
        local log = p:says('log cat ' .. p:path 'n1', 0)
        return select(2, log:gsub('\n', '')) - select(2, log:gsub('seal of entry', ''))
      end
      local before = count_entries()
      order(inputs)
      progress { finished = 200, timeout = 120000 }
      stop(outcomes, function(reply) assert.equal(1, reply.peak) end)
      local entries = count_entries() - before -- each worker needs at least 200, so none can hide more behind the others
      assert(entries <= 203 * #drivers + 1, ('%d entries for %d workers'):format(entries, #drivers))
    end)

    it('sends the latest progress while the handler runs, and the last one before the result', function()
      work(2, "tries = 1, lease = '1m', progress = true")
      order { { count = 1000, wait = 'open', last = { done = 'é' }, result = 1 }, { last = 'only', result = 2 } }
      progress { finished = 1 }
      for _, driver in ipairs(drivers) do
        p:wait('the progress', function()
          ask(function() return { op = 'progress', flag = 'never', timeout = 50 } end) -- a Lua worker runs only during a request
          return run('query %s.heard %s 1', driver.name).value == 1000
        end)
      end
      stop({ { result = 1 }, { result = 2 } }, function(reply, driver)
        local heard = run('query %s.heard %s 1', driver.name)
        assert.same({ {}, { done = 'é' }, 'only' }, { reply.errors, heard.value, run('query %s.heard %s 2', driver.name).value })
        assert(heard.calls <= 20, heard.calls .. ' calls')
      end)
    end)

    it('says once that progress is too large, and still reports the results', function()
      work(1, "tries = 1, lease = '1m', progress = true")
      order { { progress_bytes = 5000, result = 1 }, { progress_bytes = 1500000, result = 2 }, { last = 3, result = 3 } }
      progress { finished = 3 }
      stop({ { result = 1 }, { result = 2 }, { result = 3 } }, function(reply, driver)
        assert.same({ 1, 3 }, { #reply.errors, run('query %s.heard %s 3', driver.name).value })
        assert.matches('its progress was refused', reply.errors[1].message)
      end)
    end)

    for _, release in ipairs { false, '0.11.0' } do
      it('works without exchange and progress, ' .. (release and 'on #' .. release or 'under runtime 9'), function()
        local file = p:write('old.lua', service('w' .. case + 1, "tries = 1, lease = '1m'")) -- a held cluster refuses a deploy
        use_own_cluster(release and P.released(release), '--runtime 9 --machine ' .. file)
        work(1)
        order { { last = 1, result = 1 }, { last = 2, result = 2 }, { result = 3 } }
        progress { finished = 3 }
        stop({ { result = 1 }, { result = 2 }, { result = 3 } }, function(reply)
          assert.same({ 1, 'UNKNOWN_COMMAND' }, { #reply.errors, reply.errors[1].code })
          assert.matches('its progress was refused', reply.errors[1].message)
        end)
      end)
    end

    it('ends an attempt at its timeout, reports its late result, and does not poll meanwhile', function()
      without { command = true }
      work(4, "timeout = '500ms', lease = '1m', backoff = '1h'")
      order { { wait = 'aborted' } }
      progress { attempts = 1 }
      progress { flag = 'aborted' }
      stop({ { result = 'aborted' } }, function(_, driver)
        local takes, pattern = 0, ('requests_total{command="%s.%s.take",result="ok"} (%%d+)'):format(mount, driver.name)
        for _, port in ipairs(p.ports) do
          takes = takes + (select(2, P.sh(('curl -sS -m 60 http://127.0.0.1:%d/metrics'):format(port))):match(pattern) or 0)
        end
        assert(takes >= 1 and takes <= 4, takes .. ' takes') -- one or two, unless an election made it repeat some
      end)
    end)
  end)

  it('was tested', function()
    if unavailable then return pending(unavailable) end
    assert(all_drivers[1], 'DRIVERS names no driver')
  end)
end)
