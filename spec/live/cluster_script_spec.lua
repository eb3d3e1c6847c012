-- The scripts of virtual time (spec/sim/cluster_script_spec.lua) on real processes: the same verbs, and a clear refusal of
-- what only the simulator can make.
local BIN = (os.getenv('TIDELOCK_BUILD') or 'build/release') .. '/tidelock'
local sh = require 'spec.support.sh'

local dir
setup(function() dir = select(2, sh('mktemp -d')):gsub('%s', '') end)
teardown(function() sh('rm -rf ' .. dir) end)

local function play(code)
  local file = assert(io.open(dir .. '/script.lua', 'w'))
  file:write("local c = require 'tidelock.cluster' { nodes = 3, machines = { kv = 'examples/kv.lua' }, flags = { '--heartbeat', '30', "
    .. "'--election', '1000' } }\n" .. code)
  file:close()
  return sh(('TMPDIR=%s timeout -s KILL 600 %s run %s/script.lua 2>&1'):format(dir, BIN, dir))
end

describe('a script on real processes', function()
  it("lets a page from one node's port call the other members, and no other page", function()
    local status, said = sh(([[timeout 600 BIN run -e "
      local c = require 'tidelock.cluster' { nodes = 2, machine = 'examples/kv.lua', flags = { '--http-files', 'examples/guests.html' } }
      local own = c:node(1):address()
      c:wait_equal()
      local other = assert(c:node(1):client(60000):status()).members[2].address
      for _, origin in ipairs { own, (own:gsub('127.0.0.1', 'localhost')), '127.0.0.1:1' } do
        os.execute(('curl -si -m 60 -H Origin:http://%s %s/v1/status | grep -ci ^access-control-allow-origin'):format(origin, other))
      end" 2>&1]]):gsub('BIN', BIN))
    assert.same({ 0, '1\n1\n0\n' }, { status, said })
  end)

  it('loads C modules', function()
    local status, said = sh(BIN .. [[ run -e "print(require 'socket.url'.escape 'a b', require 'socket'.gettime() > 0)" 2>&1]])
    assert.same({ 0, 'a%20b\ttrue\n' }, { status, said })
  end)

  it('has tasks, faults, a history and a report', function()
    local status, said = play(([[
      local n = c:wait_leader()
      local over, done, all = false, 0, 0
      local function work(name)
        local count = 0
        while not over do
          count, all = count + 1, all + 1
          local key = 'k' .. count %% 3
          if count %% 2 == 0 then c:query('kv.get', key) else c:call('kv.set', key, name .. count) end
          c:sleep(2)
        end
        return count
      end
      local tasks = { c:go(work, 'a'), c:go(work, 'b'), c:go(work, 'c') }
      c:sleep(300)
      n:pause()
      local new = c:wait_leader { not_node = n }
      print('another leads', new ~= n)
      c:sleep(300)
      n:resume()
      c:kill(new)
      c:sleep(300)
      c:start(new)
      assert(new:client(60000):status()) -- else the report may have it down once more, while it starts
      local before = all -- they go on, however slow this machine is
      while all < before + 50 do c:sleep(20) end
      over = true
      for _, task in ipairs(tasks) do done = done + task:wait() end
      c:wait_equal()
      print('worked', done == all)
      print(c:wait_commit() > 20, #c:members(), c:members()[1].up)
      print((c:check_history()))
      c:report { html = '%s/r.html', trace = '%s/r.jsonl' }
      local _, err = c:with { node = 1, timeout = 20000 }:call('kv.cas', 'none', 1, 2)
      print(err.code, c:with { node = 2, read = 'stale' }:query('kv.get', 'k1') ~= nil)]]):format(dir, dir))
    assert.equal('another leads\ttrue\nworked\ttrue\ntrue\t3\ttrue\nlinearizable\nNOT_FOUND\ttrue\n', said)
    assert.equal(0, status)
    local file = assert(io.open(dir .. '/r.html'))
    local page = file:read('*a')
    file:close()
    assert.truthy(page:find('"mode":"live"', 1, true))
    assert.truthy(page:find('kill node %d'))
    local killed = page:match('kill node (%d)')
    assert.equal(1, select(2, page:gsub(('"node":%s,"kind":"stopped"'):format(killed), '')))
    file = assert(io.open(dir .. '/r.jsonl'))
    local recorded = file:read('*a')
    file:close()
    assert.truthy(recorded:find(('"node":%s,"kind":"script","what":"kill","text":"kill node %s"}\n'):format(killed, killed), 1, true))
    assert.equal(1, select(2, recorded:gsub(('"node":%s,"kind":"stopped"'):format(killed), '')))
  end)

  it('has priorities and snapshots', function()
    local status, said = play([[
      c:close()
      c = require 'tidelock.cluster' { nodes = 3, machine = 'examples/kv.lua', priorities = { [2] = 10 }, snapshots = { keep = 10, bytes = 0 },
        flags = { '--heartbeat', '30', '--election', '1000' } }
      for i = 1, 40 do c:call('kv.set', 'a' .. i, i) end
      local index = c:wait_equal()
      print(c:snapshot(1).index >= index, c:node(1):status().base > 20)
      c:wait('node 2 to lead', 20000, function() return c:leader().id == 2 end)]])
    assert.same({ 0, 'true\ttrue\n' }, { status, said })
  end)

  it('starts nodes again that had hardly begun, and keeps their ports meanwhile', function()
    local status, said = play([[
      for id = 1, 3 do c:kill(id) end
      local take = [=[luajit -e "os.exit(require 'spec.support.closed_port'(%d) and 1 or 0)"]=]
      for id = 1, 3 do print(os.execute(take:format(c:node(id):address():match '%d+$'))) end
      for id = 1, 3 do c:start(id) end
      print(c:wait_leader() ~= nil)]])
    assert.same({ 0, '0\n0\n0\ntrue\n' }, { status, said })
  end)

  it('changes members, and waits for one that is on its way in', function()
    local status, said = play([[
      c:close()
      c = require 'tidelock.cluster' { nodes = 4, founders = 3, machine = 'examples/kv.lua', timeout = 20000 }
      local old = c:leader()
      print(select(2, c:change_members { promote = 4 }).code, c:change_members { add = 4 }.invited)
      local change = c:go(function() return c:change_members({ promote = 4, remove = old }, { why = 'a better disk' }) end)
      c:node(4):start()
      print(select(2, change:wait()), c:wait_leader { not_node = old } ~= old)
      c:wait_equal()
      local history = c:query 'tidelock.members_history'
      print(#c:query('tidelock.members').members, history[#history].why, history[#history].done)]])
    assert.same({ 0, 'NOT_FOUND\t4\nnil\ttrue\n3\ta better disk\ttrue\n' }, { status, said })
  end)

  it('spoils bytes of a stopped node, which mends them', function()
    local status, said = play([[
      c:wait_leader()
      c:call('kv.set', 'a', 1)
      c:wait_equal()
      print(pcall(c.corrupt, c, 1, { file = 'log' }))
      print(c:stop(1))
      print(c:corrupt(1, { file = 'log', at = 4100, bytes = 4 }))
      c:start(1)
      c:wait('it is mended', 60000, function() return (c:node(1):status() or {}).mended == 1 end)
      c:wait_equal()]])
    assert.equal(0, status, said)
    assert.truthy(said:find('^false\tcorrupt: node 1 runs: stop or kill it first\n0\nlog%-00000001 at 4100\n'), said)
  end)

  it('cuts links: a minority commits nothing, and follows when it is healed', function()
    local status, said = play([[
      local n = c:wait_leader()
      c:call('kv.set', 'a', 1)
      c:partition({ n }, 'rest')
      local new = c:wait_leader { not_node = n }
      local value, err = c:with { node = n, timeout = 1000 }:call('kv.set', 'a', 2)
      print(new ~= n, value, err ~= nil)
      print((c:with { node = new }:call('kv.set', 'a', 3)))
      print(pcall(c.wait_equal, c, { within = 500 }))
      c:heal()
      c:wait_equal()
      print((c:with { node = n }:query('kv.get', 'a')))
      local before = n:status().term
      new = c:leader() -- a busy machine may have had another election
      for _, other in ipairs(c:nodes()) do if other ~= new then c:cut(new, other) end end
      c:wait_leader { not_node = new }
      c:heal()
      c:wait_equal()
      print(n:status().term > before, (c:check_history()))]])
    assert.equal('true\tnil\ttrue\ntrue\nfalse\twaited 500 ms for all nodes equal\n3\ntrue\tlinearizable\n', (said:gsub(': node 1 [^\n]*', '')))
    assert.equal(0, status)
  end)

  it('loses, doubles, turns round and delays what nodes say, and they live with it', function()
    local status, said = play([[
      c:wait_leader()
      local function median_ms() -- a stall of the machine does not move it
        local times = {}
        for i = 1, 21 do
          local began = c:time()
          assert(c:call('kv.set', 'a', i))
          times[i] = c:time() - began
        end
        table.sort(times)
        return times[11]
      end
      local quick = median_ms()
      c:slow { links = 100 }
      print(median_ms() > quick + 20)
      c:heal()
      c:lose { lost = 0.1, doubled = 0.2, overtaken = 0.1 }
      for i = 1, 100 do c:call('kv.set', 'k' .. i % 5, i) end
      c:heal()
      c:wait_equal()
      for i = 0, 4 do c:query('kv.get', 'k' .. i) end
      print((c:check_history()))]])
    assert.equal('true\nlinearizable\n', said)
    assert.equal(0, status)
  end)

  it('restore: a new cluster begins with what a node has, and rows with a ttl run on', function()
    local status, said = play([[
      for i = 1, 20 do assert(c:call('kv.set', 'k' .. i, i)) end
      assert(c:call('kv.set', 'short', 1, { ttl = '3s' }))
      local cluster = c:leader():status().cluster
      assert(c:restore(2).index > 20)
      print(c:query('kv.get', 'k20'), c:leader():status().cluster ~= cluster)
      assert(c:call('kv.set', 'k20', 21))
      c:sleep(3000)
      print(select(2, c:query('kv.get', 'short')).code, (c:query('kv.get', 'k20')))]])
    assert.equal(0, status, said)
    assert.truthy(said:find('^20\t[^\n]*true\nNOT_FOUND\t21\n'), said)
  end)

  it('refuses what only the simulator can make, by name', function()
    local status, said = play([[
      local faults = { { 'slow', 1, { disk = 1 } }, { 'skew', 1, 5 }, { 'fill_disk', 1 } }
      for _, fault in ipairs(faults) do print(select(2, pcall(c[fault[1] ], c, unpack(fault, 2)))) end
      c:heal()
      c:close()
      local direct = require 'tidelock.cluster' { nodes = 2, machine = 'examples/kv.lua', direct = true }
      direct:wait_leader()
      print(pcall(direct.partition, direct, { 1 }, 'rest'))]])
    assert.equal(0, status, said)
    for _, verb in ipairs { 'slow', 'skew', 'fill_disk' } do
      assert.truthy(said:find(verb .. ": this fault is made on virtual time only: mode = 'sim'", 1, true), said)
    end
    assert.truthy(said:find('false\t[^\n]*partition: no proxy runs between the nodes'), said)
  end)

  it('fails by what a task failed with', function()
    local status, said = play("c:go(function() c:sleep(20) error('lost') end) c:sleep(1000) print('never')")
    assert.equal(1, status)
    assert.truthy(said:find('script.lua:2: lost', 1, true), said)
    assert.falsy(said:find('never', 1, true), said)
    assert.equal('', select(2, sh('ls -d ' .. dir .. '/tidelock.* 2> /dev/null')))
  end)
end)
