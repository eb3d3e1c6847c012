-- A script that drives a cluster on virtual time: one seed fixes all that it sees and writes; its faults do what they say; what it
-- must not have is not there.
require 'spec.support.preloaded'
local BUILD = os.getenv('TIDELOCK_BUILD') or 'build/release'
local BIN = BUILD .. '/tidelock'
local some = require('spec.support.seeds').some
local sh = require 'spec.support.sh'

local dir
setup(function() dir = select(2, sh('mktemp -d')):gsub('%s', '') end)
teardown(function() sh('rm -rf ' .. dir) end)

local function write(name, text)
  local file = assert(io.open(dir .. '/' .. name, 'w'))
  file:write(text)
  file:close()
  return dir .. '/' .. name
end

local function tidelock(words) return sh(('timeout -s KILL 600 %s %s 2>&1'):format(BIN, words)) end

-- Runs the code below an opened cluster `c`; -> exit status, what it wrote.
local function play(code, words)
  local file = write('script.lua', "local c = require 'tidelock.cluster' { nodes = 3, machines = { kv = 'examples/kv.lua' }, mode = 'sim' }\n"
    .. code)
  return tidelock(('sim %s %s'):format(words or '', file))
end

local function gives(code, wanted, words)
  local status, said = play(code, words)
  assert.equal(wanted, said)
  assert.equal(0, status, said)
end

local function fails(code, wanted)
  local status, said = play(code)
  assert.equal(1, status, said)
  assert.truthy(said:find(wanted, 1, true), said)
end

describe('one seed', function()
  it('gives the same bytes again, in every build, and another seed others', function()
    local all = {}
    for _, words in ipairs { 'run --mode sim --seed 1 examples/demos/failover.lua 200',
      'run --mode sim --seed 2 examples/demos/failover.lua 200',
      'sim --seed 3 examples/demos/partition.lua', 'sim --seed 3 --trace examples/demos/partition.lua' } do
      local status, said = sh(('timeout 600 %s %s 2> /dev/null'):format(BIN, words))
      assert.equal(0, status, said)
      assert.truthy(#said > 300, said)
      if some(2) == 2 then assert.equal(said, (select(2, sh(('timeout 600 %s %s 2> /dev/null'):format(BIN, words)))), words) end
      all[#all + 1] = said
    end
    assert.not_equal(all[1], all[2])
    for i = 1, 2 do assert.truthy(all[i]:find 'Verdict: every node has %d+ keys: all %d+ acknowledged', all[i]) end -- a failover loses nothing
    local file = assert(io.open(BUILD .. '/script.outputs', 'w')) -- spec/support/suite.sh compares it between builds
    file:write(table.concat(all))
    file:close()
  end)

  it('draws the random numbers of the script, too', function()
    local code = 'print(math.random(1000000), math.random(1000000)) print(c:leader().id)'
    local _, one = play(code, '--seed 1')
    local _, again = play(code, '--seed 1')
    local _, two = play(code, '--seed 2')
    assert.equal(one, again)
    assert.not_equal(one, two)
  end)
end)

describe('the demos', function()
  it('grow and shrink by a policy, and lose nothing', function()
    local status, said = tidelock('sim examples/demos/grow.lua --seeds 1..' .. some(3))
    assert.equal(0, status, said)
    assert.truthy(said:find('none failed', 1, true), said)
  end)

  it('tell no lie in a partition, of three nodes and of five', function()
    for nodes, seeds in pairs { [3] = some(12), [5] = some(4) } do
      if nodes == 3 or seeds > 1 then -- a small share is that of three nodes
        local status, said = tidelock(('sim examples/demos/partition.lua --seeds 1..%d --nodes %d'):format(seeds, nodes))
        assert.equal(0, status, said)
        assert.truthy(said:find('none failed', 1, true), said)
      end
    end
  end)
end)

describe('a script on virtual time', function()
  it('has sorted pairs, virtual time, and no addresses', function()
    gives('for k in pairs { b = 1, a = 1, 7 } do print(k) end print(tostring {}, os.time()) c:sleep(60000) print(os.time())',
      '1\na\nb\ntable\t1700000001\n1700000061\n')
  end)

  it('may keep what it likes in locals and globals', function()
    gives('local n = 0 local function more() n = n + 1 all = n end more() more() print(n, all)', '2\t2\n')
  end)

  it('has the correctly rounded math of services', function()
    gives('print(0.1875 ^ 61 == 4.4986022475012563e-45, math.sin(56.91) == 0.3535207551531669)', 'true\ttrue\n')
  end)

  it('reaches nothing outside', function()
    for code, text in pairs { ['io.open("x")'] = 'io.open is not there', ['os.getenv("HOME")'] = "there is no 'getenv' here",
      ['print(jit)'] = "there is no 'jit' here", ['require "ffi"'] = "neither a library 'ffi'",
      ['require "tidelock.sys"'] = 'neither a library', ['setmetatable({}, { __mode = "k" })'] = 'script.lua:2: __mode',
      ['print(coroutine)'] = "there is no 'coroutine' here", ['loadstring("x")'] = "there is no 'loadstring' here" } do
      fails(code, text)
    end
  end)

  it('requires files beside it, once', function()
    write('beside.lua', 'print("loaded", ...) return { three = 3 }')
    gives('print(require("beside").three, require("beside") == require "beside")', 'loaded\tbeside\n3\ttrue\n')
  end)

  it('is ended when it lets no time pass, whatever it catches', function()
    local code = 'while true do pcall(function() while true do end end) end'
    local status, said = tidelock(([[run -e 'print(require("tidelock.sim_script").play { source = "%s", name = "loop", args = {},
      seconds = 0.3 })']]):format(code))
    assert.equal(0, status, said)
    assert.truthy(said:find('let no virtual time pass', 1, true), said)
  end)

  it('is not ended while it waits for the reader of its output', function()
    local code = 'print(string.rep([[x]], 500000)) for _ = 1, 500000 do end print [[awake]]'
    local _, said = tidelock(([[run -e 'print(require("tidelock.sim_script").play { source = "%s", name = "pager", args = {},
      seconds = 0.5 })' 2>&1 | { head -c 1; sleep 0.6; tail -c 200; }]]):format(code))
    assert.matches('awake', said)
  end)

  it('is not ended in a sleep that takes longer than that', function()
    local code = "local c = require [[tidelock.cluster]] { machine = [[examples/kv.lua]] } c:show [[kv.count]] c:sleep(3600000) print [[awake]]"
    local status, said = tidelock(([[run -e 'print(require("tidelock.sim_script").play { source = "%s", name = "sleep", args = {},
      seconds = 1, analyse = function() return require("tidelock.wire").pack {} end })']]):format(code))
    assert.equal(0, status, said)
    assert.matches('awake', said)
  end)

  it('gives its exit status, its arguments and its lines', function()
    local file = write('exit.lua', "print(arg[1], ...) io.write('a', 1, '\\n') return 7")
    assert.same({ 7, 'x\tx\ty\na1\n' }, { tidelock(('run --mode sim %s x y'):format(file)) })
    local status, said = tidelock('sim ' .. write('raise.lua', '\n\nlocal t = nil\nprint(t.x)'))
    assert.equal(1, status)
    assert.truthy(said:find('raise.lua:4: attempt to index', 1, true), said)
    assert.falsy(said:find '0x%x%x%x%x%x%x%x', said) -- the file's name is random
  end)

  it('is started over from real time before anything has happened, else not', function()
    local code = "local c = require 'tidelock.cluster' { machine = 'examples/kv.lua', mode = 'sim', nodes = 1, seed = 4 } c:leader() "
    assert.same({ 0, '1\t4\n' }, { tidelock('run ' .. write('over.lua', code .. 'print(#c:nodes(), c.seed)')) })
    assert.same({ 0, '2\t9\n' }, { tidelock('run --mode sim --seed 9 --nodes 2 ' .. dir .. '/over.lua') })
    local status, said = tidelock('run ' .. write('late.lua', "print('here')\n" .. code))
    assert.equal(1, status, said)
    assert.truthy(said:find('late.lua:2: cluster: mode \'sim\' starts the script over', 1, true), said)
    assert.truthy(said:find('--mode sim', 1, true), said)
    status, said = tidelock('run --mode live ' .. write('live.lua', code .. 'print(c.mode, c.seed) c:close()'))
    assert.same({ 0, "note: the option seed has no effect in mode 'live'\nlive\tnil\n" }, { status, said })
  end)

  it('names the seed that failed', function()
    local file = write('seeds.lua', [[
      local c = require 'tidelock.cluster' { machine = 'examples/kv.lua', mode = 'sim' }
      if c.seed == 3 then error('three') end]])
    local status, said = tidelock(('sim %s --seeds 1..5'):format(file))
    assert.equal(1, status, said)
    assert.truthy(said:find('seeds.lua:2: three', 1, true), said)
    assert.truthy(said:find(('repeat it by: tidelock sim %s --seed 3'):format(file), 1, true), said)
  end)
end)

describe('what a script does at once', function()
  it('runs together, in one order, and its results come back', function()
    gives([[
      local said = {}
      local function work(name, ms) for i = 1, 3 do c:sleep(ms) said[#said + 1] = name .. i end return name, nil, ms end
      local a, b = c:go(work, 'a', 20), c:go(work, 'b', 30)
      print(a:wait()) print(b:wait()) print(table.concat(said, ' '))]], 'a\tnil\t20\nb\tnil\t30\na1 b1 a2 a3 b2 b3\n')
  end)

  it('is no secret when it fails', function()
    gives("local t = c:go(function() c:sleep(5) error('x', 0) end) print(pcall(t.wait, t))", 'false\tx\n')
    fails("c:go(function() c:sleep(5) error('lost', 0) end) c:sleep(100) print('never')", 'lost')
    fails("c:go(function() error('lost', 0) end)", 'lost')
    fails('local t t = c:go(function() c:sleep(1) t:wait() end) t:wait()', 'every task waits for another')
  end)
end)

describe('faults', function()
  it('kill: an answer that did not come is unknown; a restart has what was acknowledged', function()
    gives([[
      local n = c:wait_leader()
      c:call('kv.set', 'a', 1)
      local one = c:go(function() return select(2, c:with { node = n }:call('kv.set', 'b', 1)) end)
      c:kill(n)
      local err = one:wait()
      print(err.code, err.definite)
      for _, each in ipairs(c:nodes()) do if each ~= n then each:kill() end end
      local _, down = c:with { timeout = 300 }:call('kv.set', 'c', 1)
      print(down.code, down.definite)
      for _, each in ipairs(c:nodes()) do each:start() end
      c:wait_equal()
      print(c:query('kv.get', 'a'), c:check_history())]], 'LOST\tfalse\nNO_LEADER\ttrue\n1\tlinearizable\ttable\n')
  end)

  it('pause: a node does nothing, and then what it was asked', function()
    gives([[
      local n = c:wait_leader()
      local before = c:wait_equal()
      n:pause()
      local _, err = c:with { node = n, timeout = 100 }:query('kv.get', 'a')
      print(err.code, n:alive(), n:status())
      c:wait_leader { not_node = n }
      n:resume()
      print(c:wait_equal() - before)
      print(c:node(n.id) == n, c:stop(n), n:alive())]], 'TIMEOUT\ttrue\tnil\n1\ntrue\t0\tfalse\n')
  end)

  it('call gives something true for a command that gives nothing', function()
    gives("assert(c:call('kv.set', 'a', 1)) print((c:query('kv.count')), (c:call('kv.set')))", '1\tnil\n')
  end)

  it('partition and cut: a minority commits nothing, heal ends it', function()
    gives([[
      local n = c:wait_leader()
      c:partition({ n }, 'rest')
      local new = c:wait_leader { not_node = n }
      print(select(2, c:with { node = n, timeout = 2000 }:call('kv.set', 'a', 1)) ~= nil, new ~= n)
      local ok, _, written = c:with { node = new }:call('kv.set', 'a', 2)
      c:heal()
      local healed = c:wait_equal()
      local value, _, read = c:with { node = n }:query('kv.get', 'a')
      print(ok, value, healed >= written, read == healed)
      for _, other in ipairs(c:nodes()) do if other ~= n then c:cut(n, other) end end
      c:with { node = new }:call('kv.set', 'a', 3)
      local why = select(2, pcall(c.wait_equal, c, { within = 500 })):gsub(' %(digest %x+%)', '')
      print((why:gsub('(%d+) of (%d+)', function(applied, last) return ('+%d of +%d'):format(applied - healed, last - healed) end)))]],
      'true\ttrue\ntrue\t2\ttrue\ttrue\nwaited 500 ms for all nodes equal: node 1 has applied entry +0 of +0; '
        .. 'node 2 has applied entry +2 of +2; node 3 has applied entry +2 of +2\n')
  end)

  it('snapshot: a node takes one when it is asked, or says why not; what is kept behind it is what cluster{} says', function()
    gives([[
      c:close()
      c = require 'tidelock.cluster' { machine = 'examples/kv.lua', mode = 'sim', snapshots = { keep = 10 } }
      for i = 1, 40 do c:call('kv.set', 'a' .. i, i) end
      local index = c:wait_equal()
      local one, two = c:snapshot(1), c:with { node = 2 }:call('tidelock.snapshot')
      print(one.index >= index, two.index >= index, one.bytes > 40)
      print(c:node(1):status().snapshot.index == one.index, c:node(1):status().base > 20, c:node(3):status().base)
      c:partition({ 3 }, 'rest')
      c:sleep(2000)
      print(select(2, c:snapshot(3, 500)).code)
      c:heal()
      c:slow(3, { snapshots = 5000 })
      local began = c:time()
      print(c:snapshot(3) ~= nil, c:time() - began > 500)]], 'true\ttrue\ttrue\ntrue\ttrue\t0\nTIMEOUT\ntrue\ttrue\n')
  end)

  it('restore: a new cluster begins with what a node has; time goes on, and so do rows with a ttl', function()
    gives([[
      for i = 1, 20 do assert(c:call('kv.set', 'k' .. i, i)) end
      assert(c:call('kv.set', 'short', 1, { ttl = '3s' }))
      local waits = c:go(function() c:sleep(50) return select(2, c:with { timeout = 60000 }:query('kv.get', 'none')).code end)
      local before = c:time()
      assert(c:restore(2).index > 20)
      print((c:query('kv.get', 'k20')), c:time() > before, waits:wait())
      assert(c:call('kv.set', 'k20', 21))
      c:sleep(3000)
      print(select(2, c:query('kv.get', 'short')).code, (c:query('kv.get', 'k20')))
      c:wait_equal()]], '20\ttrue\tNOT_FOUND\nNOT_FOUND\t21\n')
  end)

  it('priorities: the node of the highest one leads, and again after it was away', function()
    gives([[
      c:close()
      c = require 'tidelock.cluster' { machine = 'examples/kv.lua', mode = 'sim', priorities = { [2] = 10, [3] = 5 } }
      local function leads(id) c:wait('node ' .. id .. ' to lead', 20000, function() return c:leader().id == id end) end
      leads(2)
      c:sleep(11000) -- a node that loses the leadership within ten election timeouts is not offered it again soon
      c:kill(2)
      leads(3)
      c:start(2)
      leads(2)
      print(c:query('tidelock.members').members[2].priority)]], '10\n')
  end)

  -- A leader that is demoted in the same change leads until it is done, and hands over.
  it('change_members: a node votes that is on its way in, in place of the leader, whatever the links do', function()
    local file = write('grow.lua', [[
      local c = require 'tidelock.cluster' { nodes = 4, founders = 3, machine = 'examples/kv.lua', mode = 'sim', timeout = 20000 }
      local old, over = c:leader(), false
      assert(select(2, c:change_members { promote = 4 }).code == 'NOT_FOUND' and c:time() < 5000)
      assert(c:change_members { add = 4 }.invited == 4)
      if c.seed % 3 == 0 then c:lose(0.05) elseif c.seed % 3 == 1 then c:slow { links = 50 } end
      c:go(function() while not over do c:call('kv.set', 'a', c:time()) c:sleep(5) end end)
      local change = c:go(function() return c:change_members { promote = 4, [c.seed % 2 == 0 and 'demote' or 'remove'] = old } end)
      c:sleep(math.random(1500))
      c:node(4):start()
      local began = c:time()
      local answer, err = change:wait()
      assert(answer, tostring(err))
      assert(c:time() - began < 5000, 'it took long')
      assert(c:wait_leader { not_node = old, within = 5000 } ~= old)
      over = true
      c:heal()
      for _, m in ipairs(c:query('tidelock.members').members) do assert((m.role == 'voter') == (m.id ~= old.id), m.id) end
      c:wait_equal()]])
    local status, said = tidelock(('sim --seeds 1..%d %s'):format(some(24), file))
    assert.equal(0, status, said)
  end)

  it('change_members: waits for a learner that has just started, and refuses one that is dead after some seconds', function()
    gives([[
      c:close()
      c = require 'tidelock.cluster' { nodes = 4, founders = 3, machine = 'examples/kv.lua', mode = 'sim', timeout = 20000 }
      local function learner() return (c:query 'tidelock.members').members[4] or {} end
      assert(c:change_members { add = 4 }.invited == 4)
      c:node(4):start()
      c:wait('node 4 to catch up', 20000, function() return learner().caught_up end)
      c:kill(4)
      c:wait('its silence', 20000, function() return learner().silent_ms > 0 end)
      local began = c:time()
      local _, err = c:change_members { promote = 4 }
      print(err.code, c:time() - began > 3000, c:time() - began < 8000)
      local change = c:go(function() return c:change_members { promote = 4 } end)
      c:sleep(500)
      c:start(4)
      print(select(2, change:wait()), learner().role)]], 'CONFLICT\ttrue\ttrue\nnil\tvoter\n')
  end)

  it('corrupt: names where, and a node that finds it mends it', function()
    gives([[
      c:wait_leader()
      for i = 1, 5 do c:call('kv.set', 'a', i) end
      c:wait_equal()
      print(pcall(c.corrupt, c, 1, { file = 'log' }))
      c:kill(1)
      print(c:corrupt(1, { file = 'log', at = 4100, bytes = 4 }))
      print(c:corrupt(1, { file = 'vote' }))
      c:start(1)
      c:wait('it is mended', 5000, function() return (c:node(1):status() or {}).mended == 1 end)
      c:wait_equal()
      print((c:with { node = 1, read = 'stale' }:query('kv.get', 'a')))]], [[
false	corrupt: node 1 runs: stop or kill it first
log-00000001 at 4100
vote at 4135
5
]])
  end)

  it('are refused where they make no sense', function()
    for code, text in pairs { ['c:partition({ 1 }, { 1 })'] = 'node 1 is in two groups', ['c:partition(1)'] = 'takes lists of nodes',
      ['c:kill(9)'] = 'script.lua:2: there is no node 9', ['c:kill(1) c:kill(1)'] = 'node 1 does not run',
      ['c:start(1)'] = 'node 1 runs already', ['c:corrupt(1, { file = "x" })'] = "file is 'log' or 'vote'",
      ['c:with { time = 1 }'] = 'unknown key time', ['c:cut(1, 1)'] = 'takes two nodes',
      ['c:change_members { vote = 1 }'] = 'script.lua:2: change_members: unknown key vote',
      ['c:change_members { promote = 9 }'] = 'script.lua:2: there is no node 9', ['c:lose(2)'] = 'share',
      ["require 'tidelock.cluster' { machine = 'x', mode = 'sim', priorities = { 101 } }"] = 'priorities are whole numbers from 0 to 100',
      ["require 'tidelock.cluster' { machine = 'x', mode = 'sim', snapshots = { rate = 1 } }"] = 'bytes, entries, every, keep' } do
      fails(code, text)
    end
  end)
end)

describe('check_history', function()
  it('raises what nothing explains, and does not judge nothing', function()
    fails([[c:call('kv.set', 'a', 1) c:call('kv.del', 'a') c:query('kv.get', 'a')
      c:query('kv.count') c:call('kv.cas', 'a', 1, 2) -- a query and a refused command change nothing
      c:check_history { ['kv.set'] = function(k, v) return 'put', k, v end, ['kv.get'] = function(k) return 'get', k end,
        ['kv.del'] = function() end }]], 'what the clients saw: NOT linearizable: key a')
    fails('c:check_history()', 'none of the calls is one that it knows')
  end)

  it('gives no verdict that a command without a mapping may have caused', function()
    fails("c:call('kv.set', 'a', 1) c:call('kv.incr', 'a') c:query('kv.get', 'a') c:check_history()",
      'cannot judge key a, because it has no mapping for kv.incr')
    gives("c:call('kv.set', 'a', 1) c:call('kv.incr', 'b') c:query('kv.get', 'a') print((c:check_history()))", 'linearizable\n')
  end)

  it('is not misled by a script that changes a table after a call', function()
    gives([[local row = {}
      for n = 1, 2 do row.n = n c:call('kv.set', 'a', row) c:query('kv.get', 'a').n = 'changed' end
      print((c:check_history()))]], 'linearizable\n')
  end)

  it('leaves out what was refused because it makes no sense', function()
    gives("c:call('kv.set', 'a', 1) c:call('kv.set') c:call('kv.set', 'a') print((c:check_history()))", 'linearizable\n')
  end)

  it('knows kv.lua, with all that it refuses', function()
    gives([[
      c:call('kv.cas', 'a b', 1, 2) c:call('kv.set', 'a b', { 1, 'x y' }) c:call('kv.set', 'n', 1) c:call('kv.set', 'n', '1', true)
      c:call('kv.cas', 'n', '1', 2) c:call('kv.cas', 'n', 1, 'two') c:query('kv.get', 'n') c:query('kv.get', 'a b')
      c:call('kv.del', 'n') c:call('kv.del', 'n') c:query('kv.get', 'n') c:query('kv.count')
      local verdict, report = c:check_history()
      print(verdict, report.operations, report.keys)]], 'linearizable\t11\t2\n')
  end)
end)

describe('report', function()
  local function read(name)
    local file = assert(io.open(dir .. '/' .. name))
    local text = file:read('*a')
    file:close()
    return text
  end

  -- Returns the page without its recording, and the recording.
  local function split(name)
    local before, lines, after = read(name):match '^(.-id="recording">)(.-)(</script>.*)$'
    return before .. after, lines
  end

  it('has zones and the changed field of a long pin in its SVG', function()
    local status, said = play(([[
      c = require 'tidelock.cluster' { machine = 'examples/kv.lua', zones = { 'oslo', 'a<b', 'rome' } }
      c:show('kv.get', 'a')
      for n = 1, 2 do
        assert(c:call('kv.set', 'a', { padding = ('x'):rep(60), seat = n }))
        c:sleep(500)
      end
      assert(c:call('kv.set', 'a', { 'head', ('x'):rep(60) }))
      c:sleep(500)
      c:report { svg = '@/long.svg' }]]):gsub('@', dir), nil)
    assert.equal(0, status, said)
    assert.matches('>a&lt;b<', read 'long.svg')
    assert.matches('>seat=2 padding=', read 'long.svg')
    assert.matches('>%[[^<]*head', read 'long.svg')
  end)

  it('has whole pins and displays, and hook lines within a share of their own', function()
    local status, said = play(([[
      c:display(('d'):rep(4000))
      c.recording:add('shown', { node = 1, pin = 1, value = { ('p'):rep(4000) } })
      for _ = 1, 9500 do c.recording:add('timer', { node = 1 }) end
      for _ = 1, 900 do c.recording:add('hook', { what = 'print', text = ('<'):rep(300) }) end
      c.recording:add('hook', { what = 'decision', text = 'a rare one' })
      c:report { html = '@/whole.html' }
      for _ = 1, 400 do
        c:sleep(100)
        for id = 1, 3 do c.recording:add('shown', { node = id, pin = 1, value = ('p'):rep(4000) }) end
      end
      c:note 'the last note'
      c:report { html = '@/crowded.html' }]]):gsub('@', dir), nil)
    assert.equal(0, status, said)
    local html = read 'whole.html'
    for _, text in ipairs { ('d'):rep(4000), ('p'):rep(4000), 'a rare one', 'no room for further' } do
      assert.truthy(html:find(text, 1, true), text:sub(1, 20))
    end
    assert.is_true(select(2, html:gsub('"kind":"timer"', '')) >= 9500)
    assert.is_true(select(2, html:gsub('"what":"print"', '')) < 100)
    assert.truthy(read 'crowded.html':find 'the last note')
  end)

  it('is one page that needs no other file, and an SVG without scripts; text stays text in both', function()
    local status, said = play(([[
      local n = c:wait_leader()
      c:step('</script>&"', function() n:kill() end)
      c:note("Gr\195\188\195\159e \255\1 <!--\239\191\191")
      c:wait_leader()
      c:call('kv.set', 'a', 1) c:call('kv.set', 'a', 1, true)
      c:report { html = '@/r.html', svg = '@/r.svg', title = '<b>' }]]):gsub('@', dir), nil)
    assert.equal(0, status, said)
    local page, lines = split 'r.html'
    assert.falsy(lines:find '<')
    for _, text in ipairs { [["title":"\u003cb>"]], [[\u003c/script>&\"]], [[Grüße \\xff\\x01 \u003c!--]], '"role":"leader","term":2' } do
      assert.truthy(lines:find(text, 1, true), text)
    end
    for _, bad in ipairs { 'http:', 'https:', 'src=', '<link rel="stylesheet"', '@import' } do assert.falsy(page:find(bad), bad) end
    for address in page:gmatch 'url(%b())' do assert.matches('^%(data:', address) end
    assert.truthy(page:find('</html>\n$'))
    local svg = read 'r.svg'
    for _, text in ipairs { '>&lt;/script&gt;&amp;&quot;<', [[>Grüße \xff\x01 &lt;!--?<]], 'class="node down"', '>term 2<', '<animate ' } do
      assert.truthy(svg:find(text, 1, true), text)
    end
    assert.falsy(svg:find '<script')
  end)

  it('stays small for many calls, large values and many notes, and keeps the totals', function()
    local status, said = play(([[
      c:call('kv.set', 'a', ('x'):rep(100000))
      for i = 1, 12000 do
        c.recording:add('request', { request = -i, name = 'kv.get' })
        c.recording:add('reply', { request = -i, ok = i % 3 > 0, definite = true })
        if i % 100 == 0 then c:sleep(1) end
      end
      c:report { html = '@/calls.html' }
      for _ = 1, 2500 do c.recording:add('script', { what = 'note', text = ('y'):rep(1900) }) end
      c:report { html = '@/notes.html', svg = '@/notes.svg' }]]):gsub('@', dir), nil)
    assert.equal(0, status, said)
    local totals, lines = { ['true'] = 0, ['false'] = 0 }, select(2, split 'calls.html')
    for count, ok in lines:gmatch '"count":(%d+),"definite":true,[^\n]-"ok":(%a+)' do totals[ok] = totals[ok] + tonumber(count) end
    assert.same({ ['true'] = 8001, ['false'] = 4000 }, totals)
    assert.truthy(#lines < 90000, #lines)
    lines = select(2, split 'notes.html')
    assert.truthy(#lines < 4.01 * 2 ^ 20 and lines:find 'The report is full', #lines)
    assert.truthy(#read 'notes.svg' < 50000)
  end)

  it('is written by --html, also of a script that fails', function()
    for code, text in pairs { ["c:note('well') c:close()"] = 'well', ["c:note('ill') error('no luck')"] = 'ill' } do
      local path = dir .. '/option.html'
      local status, said = play(code, '--html ' .. path)
      local plain, told = play(code)
      assert.equal(plain, status)
      assert.equal(told:gsub(': in [^\n]*', ''), said:gsub(': in [^\n]*', '')) -- what a frame of ours is called does not count
      local file = assert(io.open(path))
      assert.truthy(file:read('*a'):find(text, 1, true))
      file:close()
      os.remove(path)
    end
    local status, said = tidelock('sim examples/kv.lua --html x.html')
    assert.equal(2, status)
    assert.truthy(said:find('--html is for a script', 1, true), said)
  end)

  it('notes the options that only real processes have', function()
    local file = write('live.lua', [[local c = require 'tidelock.cluster' { machine = 'examples/kv.lua', ports = { 7301, 7302, 7303 },
      flags = { '--http-files', 'examples/guests.html' }, direct = true }
      print(c.mode, (c:call('kv.set', 'a', 1)))]])
    local notes = ('direct flags ports '):gsub('(%a+) ', "note: the option %1 has no effect in mode 'sim'\n")
    assert.same({ 0, notes .. 'sim\ttrue\n' }, { tidelock('run --mode sim ' .. file) })
  end)

  it('does not begin with more nodes than there can be', function()
    local status, said = tidelock('run --mode sim --nodes 9 examples/demos/failover.lua')
    assert.equal(1, status)
    assert.truthy(said:find('nodes must be a whole number from 1 to 7', 1, true), said)
  end)
end)
