-- Clients and commands whose name lookups take 5 s, as when the first name server is down.
-- Needs: python node npm
local P = require 'spec.support.processes'
local compiler = require 'spec.support.compiler'
local closed_port = require 'spec.support.closed_port'
local support = require 'spec.live.conformance.drivers'

local RESOLVER = [[
#define _GNU_SOURCE
#include <dlfcn.h>
#include <netdb.h>
#include <poll.h>
#include <string.h>
#include <unistd.h>
int getaddrinfo(const char *host, const char *service, const struct addrinfo *hints, struct addrinfo **list)
{
    typeof(getaddrinfo) *real = dlsym(RTLD_NEXT, "getaddrinfo");
    if (host != NULL && strstr(host, ".test") != NULL && write(2, "lookup\n", 7) > 0) {
        if (strcmp(host, "hung.test") == 0)
            poll(&(struct pollfd){.fd = 0}, 1, -1); /* until the driver's input is closed */
        else
            sleep(5);
        host = "127.0.0.1";
    }
    return real(host, service, hints, list);
}
]]

-- Arguments: the node's address, a closed one. Prints the result of each case. Its lookups only advance the client's clock.
local SCRIPT = [[
local clients = require 'tidelock.client'
local node, closed = arg[1], arg[2]
local skipped_ms, refusals = 0, 0

local function now() return clients.now() + skipped_ms end

local function new_client(addresses, discover)
  local client = assert(clients.new(addresses, { timeout = 60000, discover = discover, now = now }))
  local dial = client.dial
  function client.dial(host, port, seconds)
    skipped_ms, refusals = skipped_ms + 100000, refusals - 1
    if refusals >= 0 then return nil, 'refused', 100, 'refused' end
    local socket, why, _, reason = dial(host, port, seconds)
    return socket, why, 100, reason
  end
  return client
end

local function report(case, value, err) print(case .. ': ' .. (value and 'done' or tostring(err))) end

report('discovery', new_client(closed .. ',' .. node, true):call('c.add', 'key'))

refusals = 1
report('second attempt', new_client(node):call('c.add', 'key'))

local client = new_client(node)
local watch = assert(client:watch 'c.added')
watch.client.socket:close()
watch.client.socket, watch.open = nil, nil -- as after the loss of its connection
assert(client:call('c.add', 'key'))
report('stream', watch:next(150000))
]]
local TIMEOUT_MS = 4000 -- shorter than a lookup

local function count_lookups(log) return select(2, log:gsub('lookup\n', '')) end

describe('with slow name lookups,', function()
  local p, slowly, drivers

  local function start(directory)
    p:start(1, directory, ('--machine %sservice.lua --cluster %s --http-host a.test --http-host b.test --dev-logins')
      :format(support.HERE, p.line))
    p:ready()
  end

  local function addresses(...)
    local list = {}
    for i, host in ipairs { ... } do list[i] = ('%s.test:%d'):format(host, p.ports[1]) end
    return list
  end

  local function connect(names, list)
    for i, name in ipairs(names) do drivers[i] = support.spawn(p, name, slowly .. support.commands[name](p.dir)) end
    local request = { op = 'connect', addresses = list, token = '', discover = false, timeout = TIMEOUT_MS, ttl = 60000 }
    support.ask(drivers, function() return request end)
  end

  -- Repeats a call until it succeeds in each driver.
  local function await_success()
    local gives_up = os.time() + 90
    repeat
      local failure
      support.ask(drivers, function(driver) return { op = 'call', name = 'c.add', args = { driver.name }, count = 1 } end,
        function(reply, driver) failure = reply.results[1].error and driver.name .. ': ' .. reply.results[1].error.code or failure end)
      assert(not failure or os.time() < gives_up, failure)
    until not failure
  end

  local function query(to)
    local pipe = assert(io.popen(('%s%s query c.count key --json --timeout %d --to %s 2>&1'):format(slowly, P.BIN, TIMEOUT_MS, to)))
    local output = pipe:read '*a'
    pipe:close()
    return output
  end

  before_each(function()
    p, drivers = P.new(1), {}
    local source = p:write('resolver.c', RESOLVER)
    compiler.library(source .. '.so', source)
    slowly = ('env LD_PRELOAD=%s.so '):format(source)
    start 'n1'
  end)

  after_each(function()
    for _, driver in ipairs(drivers) do driver.input:close() end
    p:close()
  end)

  it('each client connects, and does not begin the lookup again and again', function()
    connect({ 'lua', 'python', 'javascript' }, addresses 'a')
    await_success()
    for _, driver in ipairs(drivers) do assert(count_lookups(p:read(driver.name .. '.log')) <= 2, driver.name) end
  end)

  it('JavaScript and Python do not wait for one name if another address answers', function()
    connect({ 'python', 'javascript' }, { 'hung.test:' .. p.ports[1], '127.0.0.1:' .. p.ports[1] })
    await_success()
  end)

  it('no client takes a stray at its first address for the cluster', function()
    local stray = P.new(1)
    finally(function() stray:close() end)
    stray:start(1, 'n1', ('--machine %sservice.lua --cluster %s --http-host a.test'):format(support.HERE, stray.line))
    stray:ready()
    local names = { 'lua', 'python', 'javascript' }
    connect(names, { 'a.test:' .. stray.ports[1], unpack(addresses('a', 'b')) })
    await_success()
    for _, name in ipairs(names) do assert.equal('0\n', stray:says('query c.count --timeout 60000 ' .. name, 0), name) end
  end)

  it('Lua awaits the answer after it has looked an address up again', function()
    local _, said = P.sh(('%s run %s 127.0.0.1:%d 127.0.0.1:%d 2>&1'):format(P.BIN, p:write('again.lua', SCRIPT), p.ports[1], closed_port()))
    assert.equal('discovery: done\nsecond attempt: done\nstream: done\n', said)
  end)

  it('a command adds the lookups of all its requests to its timeout', function()
    assert.matches('"ok":0', query(table.concat(addresses('a', 'b'), ',')))
  end)

  it('a command gives up on a node that is down', function()
    local output = query('a.test:' .. closed_port())
    assert.matches('NO_LEADER', output)
    assert.is_true(count_lookups(output) <= 2)
  end)

  it('JavaScript and Python move to a cluster of dev that has replaced theirs #long', function()
    connect({ 'python', 'javascript' }, addresses('a', 'b'))
    await_success()
    p:stop(1, 'KILL')
    start 'replacement'
    await_success()
  end)
end)

-- Firefox makes one handshake at a time with each IP address, even on different ports.
it('a page ends its handshake with a silent node before it tries the next address', function()
  local p = P.new(1)
  finally(function() p:close() end)
  assert(P.sh('cp build/src/web/client.js ' .. p:path 'client.mjs') == 0)
  local script = p:write('page.mjs', [[
    import { connect } from './client.mjs'

    let first
    class SilentSocket {
      readyState = 0
      constructor() {
        first ??= this
        if (first === this) return
        console.log(first.readyState === 0 ? 'still connecting' : 'closed')
        process.exit()
      }
      close() { this.readyState = 3 }
    }
    globalThis.location = new URL('http://a.test/')
    await connect(['a.test:1', 'a.test:2'], { WebSocket: SilentSocket, timeout: 60000 }).call('c.add', ['key'])
  ]])
  assert.equal('closed\n', select(2, P.sh(('node %s 2>&1'):format(script))))
end)
