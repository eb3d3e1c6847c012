-- The messages of a node at its later starts, while it has much to read, or was given words that it ignores.
local P = require 'spec.support.processes'

local p

after_each(function() p:close() end)

local SERVICE = [[
return { name = 'kv', version = %d, state = { rows = 'map' },
  commands = { set = function(ctx, key, value) ctx.db.rows:put(key, value) end },
  queries = { get = function(ctx, key) return %s end } }
]]
local OLD, NEW = SERVICE:format(1, 'ctx.db.rows:get(key)'), SERVICE:format(3, "'new'")

describe('a mistake in the options', function()
  it('is explained', function()
    p = P.new(1)
    local function says(config, status, ...) p:says('start --config ' .. p:write('node.lua', 'return ' .. config), status, ...) end
    says('{ electon = 1 }', 78, 'unknown key electon; did you mean election?')
    says('{ snapshot_evry = 1 }', 78, 'did you mean snapshot_every?')
    says("{ snapshot_every = '1h30m' }", 2, 'from 100ms upward', 'only one, as in 90m')
    says('{ election = 2 }', 2, 'for seconds, write 2s', 'start needs --id')
    says('{ resp = off }', 78, "off is not defined; for text, write 'off'")
    p:says('help snapshot-every', 2, 'tidelock help configuration')
  end)
end)

describe('TIDELOCK_LUA_BYTES_MAX', function()
  it('is refused unless it is a number in its range, before the node makes its directory', function()
    p = P.new(1)
    for _, value in ipairs { '1024', '1048575', '32K', 'abc', '-5', '2000000.5', 'nan', '1e30' } do
      local status, said = P.sh(('TIDELOCK_LUA_BYTES_MAX=%s timeout 60 %s start --trust-local --id 1 --listen 127.0.0.1:%d '
        .. '--data %s --cluster %s %s 2>&1'):format(value, P.BIN, p.ports[1], p:path 'n1', p.line, '--machine examples/kv.lua'))
      assert.equal(2, status, said)
      assert.matches(('TIDELOCK_LUA_BYTES_MAX=%s: expects a size from 1MiB '):format(value), said, 1, true)
    end
    assert.not_equal(0, (P.sh('test -e ' .. p:path 'n1')))
  end)

  it('may be empty, 0, or the least of its range', function()
    p = P.new(1)
    for _, value in ipairs { '', '0', '1048576' } do
      p.binary = ('env TIDELOCK_LUA_BYTES_MAX=%s %s'):format(value, P.BIN)
      p:start(1, 'n1', '--machine examples/kv.lua --cluster ' .. p.line)
      p:ready()
      p:says('call kv.set colour teal', 0)
      p:stop(1)
    end
  end)

  it('is named by the log and by status when a replay needs more, and so is skip', function()
    p = P.new(1)
    local hog = p:write('hog.lua', [[return { name = 'hog', version = 1,
      commands = { eat = function() local all = {} for i = 1, 300 do all[i] = ('x'):rep(100000) .. i end return #all end } }]])
    p:start(1, 'n1', ('--machine %s --cluster %s'):format(hog, p.line))
    p:ready()
    p:says('call hog.eat --timeout 60000', 0)
    p:stop(1, 'KILL')
    p.binary = 'env TIDELOCK_LUA_BYTES_MAX=4000000 ' .. P.BIN
    p:start(1, 'n1')
    local at
    p:wait('it parks', function()
      at = select(2, p:run 'status'):match 'PARKED at entry (%d+)'
      return at
    end)
    assert.matches('parked at entry[^\n]*TIDELOCK_LUA_BYTES_MAX[^\n]*tidelock skip ' .. at, p:read 'n1.log')
    p:says('status', 3, 'TIDELOCK_LUA_BYTES_MAX', 'tidelock skip ' .. at)
  end)
end)

describe('a first start', function()
  it('is refused on a volume that has never room for a log', function()
    p = P.new(1)
    if P.sh('unshare -rm true 2> /dev/null') ~= 0 then return pending 'no volume may be made here' end
    P.sh('mkdir ' .. p:path 'n1')
    for _, way in ipairs { '--machine examples/kv.lua --cluster ' .. p.line, '--join 127.0.0.1:' .. p.ports[1] } do
      local start = ('start --trust-local --id 1 --listen 127.0.0.1:%d --data %s %s'):format(p.ports[1], p:path 'n1', way)
      local status, said = P.sh(("unshare -rm sh -c 'mount -t tmpfs -o size=24m none %s && exec %s %s' 2>&1"):format(p:path 'n1', P.BIN, start))
      assert.equal(78, status, said)
      assert.equal('tidelock: the volume of --data has 24 MiB, and a node needs 32: make it larger, or choose another one\n',
        said)
    end
  end)

  it('on the smallest volume is one of a node that takes writes for ever', function()
    p = P.new(1)
    if P.sh('unshare -rm true 2> /dev/null') ~= 0 then return pending 'no volume may be made here' end
    P.sh('mkdir ' .. p:path 'n1')
    -- Fifteen times the volume, over one row. A part is refused as BUSY, most on a slow machine; the write after each round waits for room.
    local status, said = P.sh(([[unshare -rm sh -c '
      export TIDELOCK_TO=127.0.0.1:%d
      mount -t tmpfs -o size=32m none %s && : > %s/founder || exit 1
      %s start --trust-local --id 1 --listen $TIDELOCK_TO --data %s --machine examples/kv.lua --cluster %s > %s 2>&1 &
      node=$!
      %s status --wait --timeout 20000
      for i in 1 2 3 4 5; do
        %s bench kv.set one {value} --each --keys 1000 --size 100000 --clients 1 --pipeline 4
        %s call kv.set two 2 --timeout 20000
        status=$?
      done
      kill $node
      wait $node
      exit $status' 2>&1]]):format(p.ports[1], p:path 'n1', p:path 'n1', P.BIN, p:path 'n1', p.line, p:path 'n1.log', P.BIN, P.BIN, P.BIN))
    assert.equal(0, status, said .. p:read 'n1.log')
    local written = 0
    for count in said:gmatch ': ([%d,]+) in ' do written = written + tonumber((count:gsub(',', ''))) end
    assert.is_true(written > 500, said)
  end)
end)

describe('a module that is named at a later start', function()
  it('is not in force if it was changed, and the log says how to put it there', function()
    p = P.new(1)
    local words = '--machine ' .. p:write('kv.lua', OLD)
    p:start(1, 'n1', words .. ' --cluster ' .. p.line)
    p:ready()
    p:says('call kv.set a old', 0)
    local function warnings()
      p:stop(1)
      p:write('n1.log', '')
      p:start(1, 'n1', words)
      p:ready()
      p:says('query kv.get a', 0) -- by a leader that has applied an entry of its term
      return (p:read('n1.log'):gsub('[^\n]* info [^\n]*\n', ''))
    end
    assert.equal('', warnings())
    p:write('kv.lua', '\239\187\191' .. OLD:gsub('\n', '\r\n'))
    assert.equal('', warnings())
    p:write('kv.lua', NEW)
    assert.truthy(warnings():find('it is not the code in force for mount kv, or has another name; tidelock deploy kv=FILE', 1, true))
    p:says('query kv.get a', 0, 'old')
    p:says('deploy kv=' .. p:path('kv.lua') .. ' --yes', 0)
    p:says('query kv.get a', 0, 'new')
    assert.equal('', warnings())
    words = words .. ' --policy ' .. p:write('policy.lua', "return require 'tidelock.policy'.autopilot { target = 3 }")
    assert.truthy(warnings():find('tidelock deploy --policy FILE puts it in force', 1, true))
  end)

  it('keeps no node from its start if it can be read no more, unlike a configuration', function()
    p = P.new(1)
    local config = "return { zone = 'caf\233',\n data = '" .. p:path 'n1' .. "' }\n"
    local words = '--machine ' .. p:write('kv.lua', OLD)
    p:start(1, 'n1', words .. ' --cluster ' .. p.line)
    p:ready()
    p:stop(1)
    p:says('start --trust-local --id 1 --listen 127.0.0.1:' .. p.ports[1] .. ' --config ' .. p:write('node.conf', config), 78,
      'node.conf:1:21: byte E9')
    p:write('kv.lua', OLD .. 'local _ = "caf\233"\n')
    p:start(1, 'n1', words)
    p:ready()
    p:says('call kv.set a b', 0)
    assert.matches('kv.lua:4:15: byte E9', p:read 'n1.log', 1, true)
  end)
end)

describe('the first start of a cluster', function()
  it('wants the same files by the same names, says so, and goes on once it has them', function()
    p = P.new(2)
    local words = ' --cluster ' .. p.line
    p:start(1, 'n1', '--machine ' .. p:write('kv.lua', OLD) .. words)
    p:start(2, 'n2', '--machine kv=' .. p:write('copy.lua', OLD) .. words)
    p:wait('they refuse each other', function() return p:read 'n2.log':find('give every node the same files, by the same names', 1, true) end)
    p:says('status', 3, 'by the same names')
    p:stop(2)
    p:start(2, 'n2', '--machine ' .. p:path 'kv.lua' .. words)
    p:ready()
    p:says('call kv.set a b', 0)
  end)
end)

describe('a node that reads its log for long', function()
  it('says how far it is, to whoever asks and in its own log, and is not taken for dead', function()
    p = P.new(3)
    for id = 1, 3 do p:start(id, 'n' .. id, '--machine examples/kv.lua --cluster ' .. p.line) end
    p:ready()
    p:says('call kv.set a 1', 0)
    p:write('n1.log', '')
    p:stop(3)
    local held = P.hold(p:path('n3/log-00000001'))
    if not held then return pending('this file system has no leases') end
    local named = ('node 3 (127.0.0.1:%d) is starting: it has read 0 of 1 files of its log'):format(p.ports[3])
    p:wait('node 1 misses it', function() return p:read('n1.log'):find('node 3 does not answer at ', 1, true) end)
    p:write('n3.log', '')
    p:start(3, 'n3')
    p:wait('a word on the node', function() return select(2, p:run('status')):find(named, 1, true) end)
    assert.truthy(p:read('n3.log'):find('listens on', 1, true))
    p:says_in_time('status --wait --timeout 1000', 3, 'node 3 is starting: it has read')
    p:says_in_time('members', 0, ('%-4d %-22s voter    starting'):format(3, '127.0.0.1:' .. p.ports[3]))
    p:says_in_time('query kv.get a --timeout 500 --to 127.0.0.1:' .. p.ports[3], 3, 'NO_LEADER: this node is starting')
    p:says(('query kv.get a --to 127.0.0.1:%d,127.0.0.1:%d'):format(p.ports[3], p.ports[1]), 0, '1')
    p:says_in_time('status --to 127.0.0.1:' .. p.ports[3], 3, 'no node serves yet; one is starting, and has read 0 of 1 files')
    p:wait('a line in its log', function() return p:read('n3.log'):find('node: this node is starting: it has read 0 of 1 files', 1, true) end)
    local back = ('node 3 answers at 127.0.0.1:%d'):format(p.ports[3])
    assert.falsy(p:read('n1.log'):find(back, 1, true))
    P.release(held)
    p:ready()
    p:says('status', 0, 'all 3 nodes are up')
    p:wait('a word on its return', function() return p:read('n1.log'):find(back, 1, true) end)
  end)

  it('is waited for by the election, so a write survives that only its disk has kept', function()
    p = P.new(3)
    local quick = ' --election 200 --heartbeat 40'
    for id = 1, 3 do p:start(id, 'n' .. id, '--machine examples/kv.lua --cluster ' .. p.line .. quick) end
    p:ready()
    p:stop(3)
    p:says('call kv.set key acknowledged', 0)
    for id = 1, 2 do p:stop(id, 'KILL') end
    local log = p:read 'n2/log-00000001'
    local kept = math.floor(log:find('acknowledged', 1, true) / 4096) * 4096
    p:write('n2/log-00000001', log:sub(1, kept) .. ('\0'):rep(#log - kept))
    os.remove(p:path 'n2/committed')
    local held = P.hold(p:path 'n1/log-00000001')
    if not held then return pending('this file system has no leases') end
    p:write('n1.log', '')
    p:start(1, 'n1', quick)
    p:wait('it listens', function() return p:read('n1.log'):find('listens on', 1, true) end)
    for id = 2, 3 do p:start(id, 'n' .. id, quick) end
    p:wait('it has read for a second', function() return p:read('n1.log'):find('this node is starting', 1, true) end)
    p:wait('status says why nobody leads', function() return select(2, p:run 'status'):find('the election waits for the start of', 1, true) end)
    p:says('doctor', 1, 'the start of node 1 ', 'at most 5 minutes', 'writes that only it holds can then be lost')
    p:wait('a log says so, too', function() return p:read('n2.log'):find('waits up to 5 minutes for node 1, .* can then be lost') end)
    P.release(held)
    p:ready()
    p:says('query kv.get key', 0, 'acknowledged')
  end)
end)

describe('a node with a snapshot', function()
  it('reads it while it waits for its log', function()
    p = P.new(1)
    p:start(1, 'n1', '--machine examples/kv.lua --cluster ' .. p.line)
    p:ready()
    p:says('call kv.set a 1', 0)
    p:says('snapshot', 0)
    p:says('call kv.set b 2', 0)
    p:stop(1)
    local snapshot = select(2, P.sh('ls ' .. p:path 'n1/snapshot-*')):gsub('%s', '')
    local log_held, snapshot_held = P.hold(p:path 'n1/log-00000001'), P.hold(snapshot)
    if not log_held then return pending('this file system has no leases') end
    p:start(1, 'n1')
    local inode = select(2, P.sh('stat -c %i ' .. snapshot)):gsub('%s', '')
    p:wait('it opens the snapshot', function() return P.sh(("grep -q 'BREAKING.*:%s ' /proc/locks"):format(inode)) == 0 end)
    p:wait('its progress', function() return select(2, p:run 'status'):find('has read 0 of 1 files', 1, true) end)
    P.release(log_held)
    P.release(snapshot_held)
    p:ready()
    p:says('query kv.get a', 0, '1')
    p:says('query kv.get b', 0, '2')
  end)
end)

describe('a signal to a node that reads its log', function()
  it('has it read its log level again, or end with a word', function()
    p = P.new(1)
    local config = ' --config ' .. p:write('node.lua', "return { log_level = 'info' }")
    p:start(1, 'n1', '--machine examples/kv.lua --cluster ' .. p.line .. config)
    p:ready()
    p:stop(1)
    local held = P.hold(p:path('n1/log-00000001'))
    if not held then return pending('this file system has no leases') end
    p:write('n1.log', '')
    p:start(1, 'n1', config)
    p:wait('it reads', function() return select(2, p:run('status')):find('one is starting', 1, true) end)
    P.sh('kill -HUP ' .. p.pids[1].pid)
    p:wait('a word on the level', function() return p:read('n1.log'):find('signal 1: log_level of --config', 1, true) end)
    p:says('status', 3, 'one is starting')
    p:stop(1)
    P.release(held)
    assert.truthy(p:read('n1.log'):find('signal 15: this node ends before it has started', 1, true), p:read('n1.log'))
    p:start(1, 'n1')
    p:ready()
  end)
end)

describe('a node that may not start after all', function()
  it('names the user to whom its directory must belong', function()
    p = P.new(1)
    P.sh(('cp %s %s && mkdir %s && : > %s && chmod 755 %s && chmod 0 %s'):format(P.BIN, p:path 'tidelock', p:path 'n1', p:path 'n1/LOCK',
      p.dir, p:path 'n1/LOCK'))
    local other = select(2, P.sh 'id -u') == '0\n' and 'setpriv --reuid=65534 --regid=65534 --clear-groups ' or ''
    local line = ('%s%s start --trust-local --id 1 --listen 127.0.0.1:%d --cluster %s --machine %s --data %s 2>&1')
      :format(other, p:path 'tidelock', p.ports[1], p.line, p:write('kv.lua', OLD), p:path 'n1')
    local code, said = P.sh(line)
    assert.truthy(code == 78 and said:find('give it to the user of the process %(chown %-R %d+%)'), said)
  end)

  it('can open what root restored or recovered in its directory', function()
    if select(2, P.sh 'id -u') ~= '0\n' then return pending('only root may give a file away') end
    p = P.new(1)
    local own = '--cluster ' .. p.line
    P.sh(('cp %s %s && chmod 755 %s && mkdir %s && chown 65534:65534 %s'):format(P.BIN, p:path 'tidelock', p.dir, p:path 'n1', p:path 'n1'))
    p:start(1, 'n0', '--machine examples/kv.lua ' .. own)
    p:ready()
    p:says('call kv.set colour teal', 0)
    p:says('backup ' .. p:path 'kv.snapshot', 0)
    p:stop(1)

    local root, node = p.binary, 'setpriv --reuid=65534 --regid=65534 --clear-groups ' .. p:path 'tidelock'
    for _, command in ipairs { 'restore ' .. p:path 'kv.snapshot', 'recover --force-new-cluster' } do
      p:says(command .. ' --data ' .. p:path 'n1', 0)
      p.binary = node
      p:start(1, 'n1', command:find 'restore' and own or '')
      p.binary = root
      p:ready()
      p:says('query kv.get colour', 0, 'teal')
      p:stop(1)
    end
  end)

  it('says why in its log, and closes the clients that came while it read', function()
    p = P.new(2)
    local own = ' --cluster 1=127.0.0.1:' .. p.ports[1]
    p:start(1, 'n1', '--machine examples/kv.lua' .. own)
    p:ready()
    p:stop(1)
    P.sh(('cp -r %s %s'):format(p:path('n1'), p:path('copy')))
    local held = P.hold(p:path('copy/log-00000001'))
    if not held then return pending('this file system has no leases') end
    p:start(2, 'copy', '--id 1')
    p:background(('run %s %d'):format(p:write('stays.lua', [[
      local sys, wire = require 'tidelock.sys', require 'tidelock.wire'
      local socket
      for _ = 1, 1000 do
        socket = sys.connect('127.0.0.1', tonumber(arg[1]), 1)
        if socket then break end
        sys.sleep(0.02)
      end
      socket:send(wire.request(1, 'kv.get', wire.pack { 'a' }, wire.pack {}))
      print(#socket:receive(5) > 0)
      io.stdout:flush()
      print(socket:receive(20))]]), p.ports[2]), 'stays')
    p:wait('its answer', function() return p:read('stays.said') == 'true\n' end)
    P.release(held)
    p:wait('the end of both', function() return P.sh(('test -s %s -a -e %s'):format(p:path('stays.status'), p:path('copy.ended'))) == 0 end)
    assert.equal('true\n\n', p:read('stays.said'))
    assert.truthy(p:read('copy.log'):find('else this directory is a copy, which must not run', 1, true), p:read('copy.log'))
  end)
end)
