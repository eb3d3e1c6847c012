-- Every client as every kind of caller, on a fast and a slow link, and at each limit (conformance/README.md).
-- The cells without the tag `long` cover each value of each dimension. DRIVERS=lua,python selects clients.
-- Needs: python node npm 0.11.0
local needs = require 'spec.support.needs'
local P = require 'spec.support.processes'
local closed_port = require 'spec.support.closed_port'
local drivers = require 'spec.live.conformance.drivers'
local users = require 'spec.support.users'

local HERE = drivers.HERE
local RELEASE = '0.11.0'
local LINKS = { fast = {}, slow = { bytes_per_second = 125000, latency_ms = 40 } }
local TIMEOUT_MS = 60000
-- A client that retries a lasting refusal, or lets other calls wait for it, answers only at its timeout. In these cases that is the longest
-- which the protocol allows, so its driver counts as hung before.
local TIMEOUTS_MS = { lives = 600000, refusals = 600000 }
local LOGIN_SECONDS = { expiry = 4, lives = 600 } -- an idle live query of Lua would end with its login, and make room
local QUICK = {}
for _, cell in ipairs { 'new late fast expiry', 'new guest slow transfer', 'new guest fast requests', 'new login fast rate',
  'new guest fast lives', 'new guest fast answers', 'new token fast refusals', RELEASE .. ' guest fast refusals' } do QUICK[cell] = true end

for _, version in ipairs { 'new', RELEASE } do
  describe(('the clients of a %s node'):format(version == 'new' and version or '#' .. version), function()
    local p, proxy, issuer, token
    local clients, addresses, cell = {}, {}, 0

    local function ask(make, check) drivers.ask(clients, make, check) end

    local function set_link(link)
      proxy.send(link)
      return proxy.receive().bytes
    end

    local function connect(caller, seconds, timeout)
      cell = cell + 1
      ask(function(client)
        client.key, client.count = ('%s_%d'):format(client.name, cell), 0
        local login = ('sh %smint.sh %s %s %d %s'):format(HERE, issuer.key, client.key, seconds, caller)
        local fixed = caller == 'token' and token or caller == 'guest' and users.guest(p)
        return { op = 'connect', addresses = addresses, token = fixed or '', login = not fixed and login or nil, discover = false,
          timeout = timeout or TIMEOUT_MS, ttl = 120000 }
      end)
    end

    -- Every command must succeed, and run once.
    local function add(count, width, text)
      ask(function(client) return { op = 'call', name = 'c.add', args = { client.key, text }, count = count, width = width } end,
        function(reply, client)
          local seen = {}
          for _, result in ipairs(reply.results) do seen[assert(result.value, result.error and result.error.code).n] = true end
          for n = client.count + 1, client.count + count do assert(seen[n], 'no command has returned ' .. n) end
          client.count = client.count + count
        end)
    end

    local function call(name, argument, check)
      ask(function() return { op = 'call', name = name, args = { argument }, count = 1 } end, function(reply) check(reply.results[1]) end)
    end

    local function open_lives(count, check) ask(function(client) return { op = 'lives', key = client.key, count = count } end, check) end

    local CASES = {}

    function CASES.expiry(caller)
      open_lives(1)
      local ends = os.time() + (caller == 'late' and 4 or caller == 'login' and 6 or 0)
      repeat
        add(2)
        ask(function(client) return { op = 'lives', key = client.key, count = 1, close = true } end,
          function(reply) assert.same({}, reply.errors) end)
      until os.time() >= ends
      for _, client in ipairs(caller == 'login' and clients or {}) do
        local early, expiry = false, 0
        for now, next_expiry in p:read('issuer.pem.' .. client.key):gmatch '(%d+) (%d+)' do
          early, expiry = early or tonumber(now) < expiry, tonumber(next_expiry)
        end
        assert(early, client.name .. ' renews its login only after the expiry')
      end
    end

    function CASES.transfer(caller, link, is_last)
      local size = 400000
      add(1)
      local before = set_link(link)
      call('c.text', size, function(result) assert.equal(size, #result.value) end)
      call('c.measure', ('x'):rep(size), function(result) assert.equal(size, result.value) end)
      local repeated = set_link(link) - before > (2 * #clients + 0.25) * size
      if repeated and caller ~= 'login' and not is_last then -- a proxy that stands still on a busy machine looks like a hung node
        connect(caller, 10)
        return CASES.transfer(caller, link, true)
      end
      assert(not repeated or caller == 'login', 'a client has dropped a connection that was delivering data') -- a login may expire meanwhile
    end

    function CASES.requests() add(60, 60) end

    function CASES.rate()
      p:says('limits user_rate 40000 --timeout 60000', 0) -- 20 requests a second, and 40 at once
      finally(function() p:says('limits user_rate 2000000 --timeout 60000', 0) end)
      add(60, 20)
    end

    function CASES.lives(caller)
      add(1)
      open_lives(66, function(reply, client)
        -- Each live query of Lua has a connection, of which a user has 64 as well.
        local refused = caller == 'token' and 0 or client.name:find 'lua' and 3 or 2
        assert.equal(refused, #reply.errors)
        for _, err in ipairs(reply.errors) do assert.same({ code = 'BUSY', definite = true }, err) end
      end)
      add(2)
    end

    function CASES.answers() add(60, 60, ('x'):rep(2000)) end

    function CASES.refusals()
      call('c.measure', ('x'):rep(2200000), function(result) assert.same({ code = 'TOO_LARGE', definite = true }, result.error) end)
      call('c.closed', nil, function(result) assert.is_true(result.error.definite) end)
      p:says('limits args_bytes 1024 --timeout 60000', 0)
      finally(function() p:says('limits args_bytes 1048576 --timeout 60000', 0) end)
      call('c.measure', ('x'):rep(2000), function(result) assert.same({ code = 'TOO_LARGE', definite = true }, result.error) end)
      add(2)
    end

    if version == 'new' and not needs.has(RELEASE) then pending('include the Lua client of #' .. RELEASE) end
    if version == 'new' and not needs.HAS_HISTORY then pending 'include the other released clients #history' end

    setup(function()
      p = P.new(1)
      if version ~= 'new' then p.binary = P.released(version) end
      p:start(1, 'n1', ('--machine %smatrix.lua --cluster %s'):format(HERE, p.line))
      local routes = {}
      for i = 1, 3 do -- a client with several addresses is quicker to leave one
        local port = closed_port()
        addresses[i], routes[i] = '127.0.0.1:' .. port, port .. '=' .. p.ports[1]
      end
      proxy = drivers.spawn(p, 'proxy', '/usr/bin/python3 ' .. HERE .. 'proxy.py ' .. table.concat(routes, ' '))
      for _, name in ipairs { 'lua', 'python', 'javascript' } do
        if drivers.is_selected(name) then
          clients[#clients + 1] = drivers.spawn(p, name, drivers.commands[name](p.dir))
          local has_released = needs.HAS_HISTORY and (name ~= 'lua' or needs.has(RELEASE))
          if version == 'new' and has_released then
            clients[#clients + 1] = drivers.spawn(p, 'released_' .. name, drivers.released(name, p.dir, RELEASE))
          end
        end
      end
      p:ready()
      issuer = users.trust(p)
      token = p:says('token add app --role c=write --timeout 60000', 0):match 'tidelock_%w+'
    end)

    teardown(function()
      p:close()
      for _, program in ipairs { proxy, unpack(clients) } do program.input:close() end
    end)

    for _, case in ipairs { 'expiry', 'transfer', 'requests', 'rate', 'lives', 'answers', 'refusals' } do
      for _, caller in ipairs { 'token', 'guest', 'login', case == 'expiry' and 'late' or nil } do
        for _, link in ipairs { 'fast', 'slow' } do
          local name = table.concat({ version, caller, link, case }, ' ')
          it('pass the cell ' .. name .. (QUICK[name] and '' or ' #long'), function()
            set_link(LINKS[link])
            connect(caller, LOGIN_SECONDS[case] or 10, TIMEOUTS_MS[case])
            CASES[case](caller, LINKS[link])
          end)
        end
      end
    end

    for _, name in ipairs { 'python', 'javascript' } do
      it('repeat a request that is refused while its login is renewed, in ' .. name .. (version == 'new' and ' #long' or ''), function()
        if not drivers.is_selected(name) then return pending 'DRIVERS leaves this client out' end
        local commands = {
          python = ('env PYTHONPATH=src/package/python /usr/bin/python3 -B %srenewal.py'):format(HERE),
          javascript = ('node %srenewal.mjs %s/client.mjs'):format(HERE, p.dir),
        }
        set_link { bytes_per_second = LINKS.slow.bytes_per_second, latency_ms = 150 }
        local mint = ('sh %smint.sh %s renewing_%s'):format(HERE, issuer.key, name)
        local _, said = P.sh(("timeout 120 %s %s '%s' 2>&1"):format(commands[name], addresses[1], mint))
        assert.equal('0\n', said)
      end)
    end

    if version == 'new' then
      it('name the event loop when an asyncio client is used in a second one', function()
        local script = p:write('loops.py', [[
import asyncio, sys, tidelock
async def login(old):
    return sys.argv[2]
async def first():
    db = tidelock.aio.connect(sys.argv[1], token=login, timeout=60)
    print(await db.c.count('none'))
    return db
db = asyncio.run(first())
try:
    asyncio.run(db.c.count('none'))
except tidelock.Error as error:
    print(db.state, error)
asyncio.run(db.close())
]])
        local status, said = P.sh(('PYTHONPATH=src/package/python /usr/bin/python3 -B %s 127.0.0.1:%d %s 2>&1'):format(script, p.ports[1],
          issuer:mint 'ann'))
        assert.equal(0, status, said)
        assert.matches('^0\nclosed CLOSED: this client belongs to another event loop', said)
      end)
    end
  end)
end
