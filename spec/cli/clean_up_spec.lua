-- The nodes of dev and of scripts are gone when these end, however they end; mistakes in cluster{...} start nothing.
local BIN = (os.getenv('TIDELOCK_BUILD') or 'build/release') .. '/tidelock'
local sh = require 'spec.support.sh'

local home
setup(function() home = select(2, sh('mktemp -d')):gsub('%s', '') end)
teardown(function() sh('rm -rf ' .. home) end)

-- Nothing of ours is left: no process with the directory in its words, no file in it.
local function clean(what)
  assert.equal('', select(2, sh('ls -d ' .. home .. '/tidelock.* 2> /dev/null')), what)
  assert.equal('', select(2, sh(("pgrep -af '[s]tart --id .* --data %s/'"):format(home))), what)
end

describe('dev', function()
  for _, signal in ipairs { 'INT', 'TERM', 'HUP', 'QUIT' } do
    it('cleans up at SIG' .. signal, function()
      local log = home .. '/out.' .. signal
      local status, said = sh(('TMPDIR=%s timeout -s KILL 600 %s dev ' .. require 'spec.support.processes'.dev_port()
      .. [[ examples/kv.lua --nodes 1 > %s 2>&1 & p=$!
        sh spec/support/await.sh grep -q 'call kv' %s
        child=$(cat /proc/$p/task/$p/children); kill -%s $child; wait $p]]):format(home, BIN, log, log, signal))
      assert.equal(130, status, said .. (select(2, sh('cat ' .. log))))
      clean(signal)
    end)
  end
end)

describe('cluster{...}', function()
  local function run(code) return sh(("TMPDIR=%s timeout -s KILL 600 %s run -e '%s' 2>&1"):format(home, BIN, code)) end

  it('refuses mistakes at the line that made them', function()
    for code, text in pairs {
      ['{ nods = 3, machine = "examples/kv.lua" }'] = '-e:1: cluster: unknown key nods',
      ['{ nodes = 0, machine = "examples/kv.lua" }'] = '-e:1: cluster: nodes must be a whole number from 1 to 9',
      ['{ nodes = 1 }'] = "-e:1: cluster: no machine",
      ['{ machine = "examples/kv.lua", mode = "fast" }'] = "-e:1: cluster: mode 'fast' is not there",
    } do
      local status, said = run('require "tidelock.cluster" ' .. code .. ' print(1)')
      assert.equal(1, status, said)
      assert.truthy(said:find(text, 1, true), said)
      clean(code)
    end
  end)

  it('leaves nothing behind when the script exits, or a signal ends it', function()
    local status, said = run('require "tidelock.cluster" { nodes = 1, machine = "examples/kv.lua" }:wait_leader() os.exit(7)')
    assert.equal(7, status, said)
    clean('exit')
    local log = home .. '/out.run'
    local code = 'local c = require "tidelock.cluster" { nodes = 1, machine = "examples/kv.lua" } c:wait_leader() print("up") '
      .. 'io.stdout:flush() while true do c:sleep(50) end'
    for signal, code_wanted in pairs { INT = 130, TERM = 130, HUP = 130, KILL = 137 } do
      os.remove(log) -- what the one before said is not for this one
      status, said = sh(([[TMPDIR=%s timeout -s KILL 600 %s run -e '%s' > %s 2>&1 & p=$!
        sh spec/support/await.sh grep -q up %s
        child=$(cat /proc/$p/task/$p/children); kill -%s $child; wait $p]]):format(home, BIN, code, log, log, signal))
      if signal == 'KILL' then -- nobody could remove the directory; but the nodes end
        sh(([[sh spec/support/await.sh sh -c '! pgrep -f "[s]tart --id .* --data %s/"'; rm -rf %s/tidelock.*]]):format(home, home))
      else assert.equal(code_wanted, status, said .. (select(2, sh('cat ' .. log)))) end
      clean(signal)
    end
  end)

  it('leaves nothing behind when the script fails', function()
    local status, said = run('require "tidelock.cluster" { nodes = 1, machine = "examples/kv.lua" }:wait_leader() error("x")')
    assert.equal(1, status, said)
    assert.truthy(said:find('-e:1: x', 1, true), said)
    clean('error')
  end)
end)

describe('pause', function()
  it('returns when every thread of the node has stopped', function()
    local code = [[local c = require "tidelock.cluster" { nodes = 1, machine = "examples/kv.lua" }
      c:wait_leader()
      local node, running = c:node(1), 0
      local threads = "/proc/" .. node.pid .. "/task/"
      local names = {}
      for name in io.popen("ls " .. threads):lines() do names[#names + 1] = name end
      for _ = 1, 50 do
        node:pause()
        for _, name in ipairs(names) do
          local file = io.open(threads .. name .. "/stat")
          if file and not (file:read "*a" or ") T "):find "%) T " then running = running + 1 end
          if file then file:close() end
        end
        node:resume()
      end
      print(#names > 1, running)]]
    local status, said = sh(("TMPDIR=%s timeout -s KILL 600 %s run -e '%s' 2>&1"):format(home, BIN, code))
    assert.equal(0, status, said)
    assert.equal('true\t0\n', said)
    clean('pause')
  end)
end)

describe('status', function()
  it('waits for all nodes at once', function()
    local code = [[local sys = require "tidelock.sys"
      local c = require "tidelock.cluster" { nodes = 4, machine = "examples/kv.lua" }
      c:wait_equal()
      for id = 2, 4 do c:node(id):pause() end
      local address, now, sleep = c:node(1):address(), sys.now, sys.sleep
      local waited, list, before = dofile "spec/support/waited.lua", nil, nil
      repeat -- on a busy machine, node 1 may miss the question
        before = waited()
        list = require "cli.status".gather(address, 1000)
      until list
      sys.now, sys.sleep = now, sleep
      for id = 2, 4 do c:node(id):resume() end
      -- One after the other, the three paused nodes would use up 1 s each.
      print(#list, list[1].id, list[2].down, list[3].down, list[4].down, waited() - before < 2.5)]]
    local status, said = sh(("TMPDIR=%s timeout -s KILL 600 %s run -e '%s' 2>&1"):format(home, BIN, code))
    assert.equal(0, status, said)
    assert.equal('4\t1\ttrue\ttrue\ttrue\ttrue\n', said)
    clean('status')
  end)
end)

describe('a node that a script has spawned', function()
  it('ends if the script has ended before the node began', function()
    local p = require 'spec.support.processes'.new(1)
    finally(function() sh(('kill -KILL %s 2> /dev/null'):format(p:read 'pid')) p:close() end)
    p:write('late.sh', ([[while kill -0 $TIDELOCK_PARENT 2> /dev/null; do sleep 0.02; done
      exec %s start --trust-local --id 1 --data %s --listen 127.0.0.1:%d --cluster %s --machine examples/kv.lua]])
      :format(BIN, p:path 'n1', p.ports[1], p.line))
    p:write('spawn.lua', "io.write((require 'tidelock.sys'.spawn({ 'sh', arg[1] }, '/dev/null')))")
    assert.equal(0, (sh(('%s run %s %s > %s'):format(BIN, p:path 'spawn.lua', p:path 'late.sh', p:path 'pid'))))
    p:wait('the node has ended', function() return not select(2, sh('ps -o stat= -p ' .. p:read 'pid')):find '^[^Z]' end)
  end)
end)
