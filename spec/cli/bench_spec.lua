-- `tidelock bench`, on a node, on nodes of its own, and on a server that answers as the spec wants.
local closed_port = require 'spec.support.closed_port'
local P = require 'spec.support.processes'

-- Answers every request as a leader would, but the 20th kv.set. arg: a port; `stall`: it takes 0.6 s; `hang_up`: its connection is closed;
-- `mute`: neither it nor later ones have an answer. `interrupt`: after the first kv.set, whoever asks for its status is interrupted; the
-- process id is in the file arg[3]. `die`: the server ends
local SERVER = [[
  local sys, wire = require 'tidelock.sys', require 'tidelock.wire'
  local door, mistake, clients, requests = assert(sys.listen(tonumber(arg[1]))), arg[2], {}, 0
  local function answer(client, request)
    if request[3] == 'kv.set' then requests = requests + 1 end
    if mistake == 'interrupt' and requests > 0 and request[3] ~= 'kv.set' then return sys.kill(tonumber(io.open(arg[3]):read '*l'), 'INT') end
    if mistake == 'mute' and request[3] == 'kv.set' and requests >= 20 then return true end
    if requests == 20 then
      requests = 21
      if mistake == 'hang_up' then return false end
      if mistake == 'die' then os.exit(0) end
      sys.sleep(0.6)
    end
    client:send('\148\1' .. wire.pack(request[2]) .. '\192' .. wire.pack { role = 'leader', term = 1 }) -- [1, id, nil, {...}]
    return true
  end
  print 'ready'
  io.stdout:flush()
  while true do
    sys.poll({ door, unpack(clients) }, 1)
    local client = door:accept()
    if client then clients[#clients + 1] = client end
    for i = #clients, 1, -1 do
      local bytes, why = clients[i]:receive(-1)
      local open = bytes ~= '' and (bytes or why == 'timeout')
      while open and bytes and bytes ~= '' do
        local _, request, rest = wire.unpack_first(bytes)
        open, bytes = answer(clients[i], request), rest
      end
      if not open then
        clients[i]:close()
        table.remove(clients, i)
      end
    end
  end
]]

-- Reads what --json printed.
local function result_of(p, said)
  local file = p:write('result.json', said)
  local status, lua = P.sh(([[%s run -e '
    local file = io.open("%s")
    local found = require "tidelock.json".decode(file:read "*a")
    local codes = {}
    for i, err in ipairs(found.errors) do codes[i] = err.code .. "=" .. err.count end
    local rows = 0
    for _, row in ipairs(found.below_us) do rows = rows + row[2] end
    print(("return { answered = %%d, failed = %%d, codes = %%q, rows = %%d, p50 = %%g, p90 = %%g, max = %%g, seconds = %%g }"):format(
      found.answered, found.failed, table.concat(codes, " "), rows, found.latency_us.p50, found.latency_us.p90, found.latency_us.max,
      found.seconds))' 2>&1]]):format(P.BIN, file))
  assert.equal(0, status, said .. lua)
  return assert(loadstring(lua))()
end

describe('bench', function()
  local p

  setup(function()
    p = P.new(1)
    p:start(1, 'n1', '--machine examples/kv.lua --machine examples/bank.lua --cluster ' .. p.line)
    p:ready()
  end)
  teardown(function() p:close() end)

  it('measures commands and queries', function()
    local status, said = p:run 'bench --reads 50 --keys 500 --clients 3 --pipeline 5 --seconds 1 --json'
    assert.equal(0, status, said)
    local found = result_of(p, said)
    assert(found.answered > 0 and found.rows > 0, said)
    assert.equal(0, found.failed)
    assert(found.p50 <= found.p90 and found.p90 <= found.max and found.seconds == 1, said)
    p:says('query kv.count', 0, '500')
    p:says('bench --seconds 1 --warmup 0', 0, 'kv.set: 16 clients at 127.0.0.1:' .. p.ports[1], ' requests a second', 'p99.9', 'below ')
  end)

  it('sends each request once, with what is drawn in its places', function()
    p:says([[bench --each --keys 12 --size 3 kv.set each-{n} '["{n}\"",{n},{value},{"{n}":"-{value}"}]']], 0, '12 in ')
    local said = p:says('query kv.list each- 20', 0)
    assert.equal(12, select(2, said:gsub('each%-', '')))
    for i = 1, 12 do
      assert.truthy(said:find(('%%["each%%-%d",%%["%d\\"",%d,"...",{"%d":"%%-..."}%%]%%]'):format(i, i, i, i)), i .. ': ' .. said)
    end
  end)

  it('writes the same rows whatever --keys says', function()
    p:says('bench --each --keys 120 kv.set same-{n} {value}', 0)
    p:says('bench --each --keys 9 kv.del same-{n}', 0)
    p:says('query kv.list same- 1', 0, '"same-10"')
    p:says('bench --each --keys 1000 kv.del same-{n}', 0)
    assert.equal('[]', (p:says('query kv.list same- 1', 0):gsub('%s', '')))
  end)

  it('sends texts of every length, also such that are no UTF-8', function()
    local long = ('x'):rep(28)
    p:says(("bench --each --keys 1001 kv.set %s{n}-$(printf '\\377') {n}"):format(long), 0, '1,001 in ')
    for _, i in ipairs { 9, 10, 1001 } do p:says(("query kv.get %s%d-$(printf '\\377')"):format(long, i), 0, tostring(i)) end
  end)

  it('names how many requests its latencies are of', function()
    local said = p:says('bench --seconds 1 --warmup 0 --clients 1 --pipeline 1 --rate 50', 0, '\nlatency of the 50 that were due in this time:')
    assert(tonumber(said:match '\n%d+ requests a second: (%d+) in ') <= 50, said)
  end)

  it('counts all the time of a rate, also that after the last answer', function()
    assert.matches('\n[01] requests a second: [01] in 1.0 s', p:says('bench --rate 1 --seconds 1 --warmup 0', 0))
  end)

  it('names different numbers under a steep law, too', function()
    p:says('bench --zipf 10 --keys 2 --rate 50 --seconds 1 --warmup 0 kv.set steep-{n}-{n} 0', 0)
    assert.falsy(p:says('query kv.list steep- 9', 0, 'steep-1-2'):find 'steep%-1%-1')
  end)

  it('fills no faster than its rate', function()
    local function now() return tonumber((select(2, P.sh 'date +%s.%N'))) end
    local began = now()
    p:says('bench --fill kv.set slow-{n} {n} + kv.get slow-{n} --keys 11 --rate 10 --seconds 1 --warmup 0', 0, 'first, 10 a second')
    assert.is_true(now() - began >= 1.9) -- the last of the fill is due after 1 s, the last of the run after 0.9 s
  end)

  it('asks for a request of the service that its own nodes have', function()
    local _, said = p:run 'bench --local --nodes 1 --machine examples/bank.lua'
    assert.matches('name a command or query of your service', said)
  end)

  it('counts what a service refuses, and names different numbers in a request', function()
    local found = result_of(p, (select(2, p:run 'bench --fill bank.open {n}x 1000000 + bank.transfer {n}x {n}x 1 --keys 2 --seconds 1 --json')))
    assert(found.answered > 0 and found.failed == 0, found.codes) -- from one to the other, so both stay rich
    p:says('query bank.total', 0, '2000000')
    local status, said = p:run 'bench bank.transfer {n}y {n}y 1 --seconds 1 --warmup 0 --json'
    assert.equal(5, status, said)
    assert.truthy(result_of(p, said).codes:find '^NOT_FOUND=%d+$', said)
  end)

  it('says what is wrong before it begins', function()
    p:says('bench nix.set 1', 2, 'UNKNOWN_COMMAND: ', 'tidelock call lists them')
    p:says('bench kv.ste a{n} x', 2, 'UNKNOWN_COMMAND: there is no command or query kv.ste\ntidelock: did you mean call kv.set?')
    p:says('bench kv.set', 2, "BAD_ARGS: argument 'key': is missing")
    p:says('bench kv', 2, 'kv: a request begins with its name, like kv.set')
    p:says('bench kv.set a 5{n}', 2, '{n} is a number as a word of its own')
    p:says('bench kv.set a{N} 5', 2, '{N} stands for nothing; there are {n} and {value}')
    p:says('bench kv.set a 1 --reads 5', 2, '--reads wants a second request after a +')
    p:says('bench kv.set a 1 + kv.get a + kv.get b', 2, 'there can be two requests')
    p:says('bench kv.set a 1 --fill', 2, '--fill wants a second request')
    p:says('bench kv.set a 1 --size 5', 2, '--size is about {value}')
    p:says('bench --each --seconds 5', 2, '--each sends each number once')
    p:says('bench --read stale', 2, '--read is about queries')
    p:says('bench --secs 1', 2, 'unknown option --secs; did you mean --seconds?')
    p:says('bench --pipe 1', 2, 'did you mean --pipeline?')
    p:says('bench --kes 1', 2, 'did you mean --keys?')
    p:says('bench --zipf x', 2, '--zipf x: wants a number')
    p:says('bench --zipf 1000', 2, '--zipf 1000: wants a number above 0 and at most 10')
    p:says('bench --each --keys 20 --reads 50', 2, '--each sends one request, and goes without --reads')
    p:says('bench --keys 1 --seconds 1 kv.set k{n} {n}', 2, 'kv.set has {n} 2 times, and these numbers differ: give --keys 2 or more')
    p:says('bench --clients 4096 --pipeline 8192', 2, 'do not fit')
    p:says('bench --nodes 3', 2, '--machine and --nodes go with --local')
    p:says('bench --to 127.0.0.1:1', 3, 'Connection refused', 'tidelock bench --local')
  end)

  it('says that there is no place for its own nodes', function()
    local status, said = p:run('bench --local', 'TMPDIR=/nosuch ')
    assert.equal(1, status)
    assert.equal('tidelock: there can be no temporary directory in /nosuch: No such file or directory; TMPDIR=DIR names another place\n', said)
  end)

  it('measures through TLS, with a token', function()
    local one = P.new(1)
    finally(function() one:close() end)
    one:says('key new ' .. one:path 'key', 0)
    one:start(1, 'n1', ('--machine examples/kv.lua --cluster %s --key %s'):format(one.line, one:path 'key'))
    assert.equal(0, (one:run('status --wait --timeout 20000 --cluster-key ' .. one:path 'key')))
    one:write('crt', (select(2, one:run('key cert ' .. one:path 'key'))))
    one:write('token', (select(2, one:run('token add ada --role kv=write --cluster-key ' .. one:path 'key'))))
    local how = ('bench --each --keys 2000 --size 500 --tls-ca %s'):format(one:path 'crt')
    one:says(how, 7, 'DENIED')
    local found = result_of(one, one:says(('%s --json --token-file %s'):format(how, one:path 'token'), 0))
    assert.equal(2000, found.answered)
    assert.equal(0, found.failed)
  end)

  it('ends with DENIED when its token is revoked, and does not begin with such a token', function()
    for i, how in ipairs { '--rate 100 --seconds 30 --warmup 0', '--each --rate 100', '--seconds 30 --warmup 0 --pipeline 1' } do
      local name = 'revoked' .. i
      local shown = ' --token-file ' .. p:write(name, p:says(('token add %s --role write'):format(name), 0))
      p:background(('bench --clients 2 %s kv.set %s {n}%s'):format(how, name, shown), name)
      p:wait('there is load', function() return p:run('query kv.get ' .. name) == 0 end)
      p:says('token revoke ' .. name, 0)
      p:wait('the load ends', function() return io.open(p:path(name .. '.status')) and p:read(name .. '.status'):find '\n' end)
      local said = p:read(name .. '.said')
      assert.equal('7\n', p:read(name .. '.status'), said)
      assert.matches(' requests a second: .*DENIED: [^\n]*this token is not known here', said)
      assert.falsy(said:find 'no node', said)
      p:says('bench' .. shown, 7, 'DENIED: ', 'this token is not known here')
    end
  end)

  it('writes values of the largest size that it offers', function()
    local most = p:says('bench --size 1048577', 2):match ' to (%d+)'
    p:says('bench --each --keys 1 --size ' .. most, 0, ': 1 in ')
    p:says(('bench --each --keys 1 --size %s kv.set bench-1000000000000 {value}'):format(most), 0, ': 1 in ')
  end)

  -- The requests that are due while the old leader hangs go to the new one.
  it('goes to another leader when one hangs', function()
    local three = P.new(3)
    finally(function() three:close() end)
    for id = 1, 3 do three:start(id, 'n' .. id, '--machine examples/kv.lua --cluster ' .. three.line) end
    three:ready()
    local to = ('127.0.0.1:%d,127.0.0.1:%d,127.0.0.1:%d'):format(unpack(three.ports))
    three:background('bench --json --each --keys 2000 --rate 400 --to ' .. to, 'load')
    three:wait('there is load', function() return three:says('query kv.count', 0) > '1' end)
    P.pause(three.pids[tonumber(three:says('status', 0):match 'node (%d) leads')].pid)
    three:wait('the load ends', function() return io.open(three:path 'load.status') end)
    local found = result_of(three, three:read 'load.said')
    assert.truthy(found.codes:find '^LOST=%d+$', found.codes)
    assert.equal(2000, found.answered + found.failed)
    assert(found.answered > 100, found.answered)
  end)

  it('needs a checkout for --peers', function()
    P.sh(('cp %s %s'):format(P.BIN, p:path 'tidelock'))
    local status, said = P.sh(p:path 'tidelock' .. ' bench --peers 2>&1')
    assert.equal(2, status)
    assert.truthy(said:find('needs a checkout of tidelock', 1, true), said)
  end)

  it('ends its own nodes, also at Ctrl-C', function()
    for _, signal in ipairs { '', 'INT' } do
      local status, said = P.sh(([[TMPDIR=%s timeout -s KILL 600 %s bench --local --nodes 1 --seconds %d > %s 2>&1 & p=$!
        if test -n "%s"; then
          sh spec/support/await.sh sh -c 'ls %s/tidelock.*/n1/log-*'
          kill -INT $(cat /proc/$p/task/$p/children)
        fi; wait $p]]):format(p.dir, P.BIN, signal == '' and 1 or 600, p:path 'own', signal, p.dir))
      assert.equal(signal == '' and 0 or 130, status, said .. p:read 'own')
      assert.equal('', select(2, P.sh(('ls -d %s/tidelock.* 2> /dev/null'):format(p.dir))))
      assert.equal('', select(2, P.sh(("pgrep -af '[s]tart --id .* --data %s/tidelock'"):format(p.dir))))
    end
  end)

  describe('on a server', function()
    local function serve(mistake)
      local port = closed_port()
      p:write('server.lua', SERVER)
      p:background(('run %s %s %s %s'):format(p:path 'server.lua', port, mistake, p:path 'pid'), mistake)
      p:wait('the server listens', function() return p:read(mistake .. '.said'):find 'ready' end)
      return port
    end

    local function measure(mistake, words)
      local port = serve(mistake)
      local status, said = P.sh(('%s bench --to 127.0.0.1:%s --warmup 0 --json %s 2>&1'):format(P.BIN, port, words))
      assert.equal(0, status, said .. p:read(mistake .. '.said'))
      return result_of(p, said)
    end

    it('says that it was interrupted, also before it measures', function()
      local port = serve 'interrupt'
      local status, said = P.sh(("sh -c 'echo $$ > %s; exec %s bench --to 127.0.0.1:%s' 2>&1"):format(p:path 'pid', P.BIN, port))
      assert.equal(130, status, said)
      assert.equal('tidelock: interrupted\n', said)
    end)

    it('that stands still counts all requests late that were due meanwhile', function()
      local found = measure('stall', '--rate 100 --seconds 1 --clients 1 --pipeline 1')
      assert.equal(0, found.failed, found.codes)
      assert.equal(100, found.rows)
      assert(found.p90 > 200000 and found.max >= 590000, ('p90 %g us, max %g us'):format(found.p90, found.max))
    end)

    it('that answers no more counts the request that waits, and those that were never sent', function()
      local found = measure('mute', '--rate 100 --seconds 1 --clients 1 --pipeline 1')
      assert.truthy(found.codes:find '^TIMEOUT=1 UNSENT=%d+$', found.codes)
      assert.equal(100, found.rows + found.failed)
    end)

    it('that ends half-way prints what it has measured, and ends with 3', function()
      p:says('bench --warmup 0 --rate 100 --seconds 1 --clients 1 --pipeline 1 --to 127.0.0.1:' .. serve 'die', 3, ' requests a second: ',
        'failed: UNSENT: no node could be reached', 'tidelock: no node answers at the end of the run')
    end)

    it('that hangs up connects again, and counts the requests that it lost', function()
      local found = measure('hang_up', '--rate 100 --seconds 1 --clients 1 --pipeline 5')
      assert.truthy(found.codes:find '^LOST=%d$', found.codes)
      assert.equal(100, found.rows + found.failed)
    end)
  end)
end)
