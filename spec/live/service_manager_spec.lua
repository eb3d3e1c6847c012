-- A node tells systemd how it is. Here the spec has the socket that systemd would have.
local P, Manager = require 'spec.support.processes', require 'spec.support.service_manager'

local p, manager

after_each(function()
  manager:close()
  p:close()
end)

local function start(id, environment, words)
  local plain = p.binary
  p.binary = ('env %s %s'):format(environment, plain)
  p:start(id, 'n' .. id, words)
  p.binary = plain
end

describe('a node under a service manager', function()
  it('is ready when it serves, and says what it does from its start to its end', function()
    p = P.new(3)
    manager = Manager.new(p:path 'notify')
    p.as_typed = true
    local words = '--trust-local --machine examples/kv.lua --cluster ' .. p.line
    -- The socket may hold only ten messages. More frequent signs of life would fill it while the spec waits for something else.
    start(1, ('NOTIFY_SOCKET=%s WATCHDOG_USEC=1500000'):format(p:path 'notify'), words)
    p:wait('it waits for init', function() return manager:has 'STATUS=waits for tidelock init' end)
    p:wait('signs of life', function() return manager:has('WATCHDOG=1', (manager:has 'WATCHDOG=1' or 0) + 1) end)
    P.sh('kill -HUP ' .. p.pids[1].pid)
    p:wait('a word on the signal', function() return p:read('n1.log'):find('signal 1 ignored', 1, true) end)
    assert.falsy(manager:has 'READY=1')
    assert.falsy(manager:has 'RELOADING=1')
    assert.matches('\nTimeoutStartSec=infinity\n', io.open 'src/package/tidelock.service':read '*a')

    for id = 2, 3 do p:start(id, 'n' .. id, words) end
    p:background('init', 'init')
    p:wait('it is ready', function() return manager:has 'READY=1' end)
    assert.equal(0, (P.sh(('curl -sf -m 60 http://127.0.0.1:%d/readyz > /dev/null'):format(p.ports[1]))))
    p:wait('its role', function() return manager:has 'STATUS=leads the cluster' or manager:has 'STATUS=follows node ' end)

    local before = #manager:read()
    P.sh('kill -HUP ' .. p.pids[1].pid)
    p:wait('it is ready again', function() return manager:has('READY=1', before + 1) end)
    local began = manager:has('RELOADING=1', before + 1)
    assert.truthy(began and began < manager:has('READY=1', before + 1))
    local up = tonumber(io.open('/proc/uptime'):read '*n')
    assert.near(up, tonumber(manager.lines[began + 1]:match '^MONOTONIC_USEC=(%d+)$') / 1e6, 60)

    before = #manager:read()
    p:stop(1)
    assert.truthy(manager:has('STOPPING=1', before + 1))
    assert.falsy(manager:has('READY=1', before + 1))
  end)

  it('announces a reload that is requested while another is under way', function()
    p = P.new(1)
    manager = Manager.new(p:path 'notify')
    local pipe = p:path 'config'
    local feed = ([[timeout 60 sh -c 'echo "return {}" > %s' > /dev/null 2>&1 & true]]):format(pipe)
    P.sh(('mkfifo %s; %s'):format(pipe, feed))
    start(1, 'NOTIFY_SOCKET=' .. p:path 'notify', ('--machine examples/kv.lua --cluster %s --config %s'):format(p.line, pipe))
    p:wait('it is ready', function() return manager:has 'READY=1' end)
    for _ = 1, 2 do -- the pipe has no writer, so the first read does not end
      local before = #manager:read()
      P.sh('kill -HUP ' .. p.pids[1].pid)
      p:wait('the announcement', function() return manager:has('RELOADING=1', before + 1) end)
    end
  end)

  it('says again what a full socket did not take', function()
    p = P.new(2)
    manager = Manager.new(p:path 'notify')
    local words = '--machine examples/kv.lua --cluster ' .. p.line
    start(1, ('NOTIFY_SOCKET=%s WATCHDOG_USEC=4000'):format(p:path 'notify'), words)
    p:wait('the socket is full', function() return p:read('n1.log'):find('the service manager does not take', 1, true) end)
    p:start(2, 'n2', words)
    p:ready()
    p:wait('its role', function() return manager:has 'STATUS=leads the cluster' or manager:has 'STATUS=follows node 2' end)
    p:wait('it is ready', function() return manager:has 'READY=1' end)
  end)

  it('says how far it has read its log, and leaves the watchdog of another process alone', function()
    p = P.new(1)
    local name = '@tidelock' .. p.dir
    manager = Manager.new(name)
    p:start(1, 'n1', '--machine examples/kv.lua --cluster ' .. p.line)
    p:ready()
    p:stop(1)
    local held = P.hold(p:path 'n1/log-00000001')
    if not held then return pending('this file system has no leases') end
    start(1, ('NOTIFY_SOCKET=%s WATCHDOG_USEC=100000 WATCHDOG_PID=1'):format(name), '')
    p:wait('its progress', function() return manager:has 'STATUS=has read 0 of 1 files of its log' end)
    assert.falsy(manager:has 'READY=1')
    P.release(held)
    p:wait('it is ready', function() return manager:has 'READY=1' end)
    assert.falsy(manager:has 'WATCHDOG=1')
  end)

  it('says how far it has applied its log, until it serves', function()
    p = P.new(1)
    manager = Manager.new(p:path 'notify')
    p:write('slow.lua', [[return { name = 'slow', version = 1, state = {}, commands = { turn = { args = '', run = function()
      local sum = 0
      for i = 1, 1500000 do sum = (sum + i) % 1000003 end
      return sum
    end } } }]])
    p:start(1, 'n1', ('--snapshot-bytes off --machine %s --cluster %s'):format(p:path 'slow.lua', p.line))
    p:ready()
    for _ = 1, 16 do p:says('call slow.turn', 0) end
    p:stop(1, 'KILL')
    start(1, 'NOTIFY_SOCKET=' .. p:path 'notify', '--snapshot-bytes off')
    p:wait('it is ready', function() return manager:has 'READY=1' end)
    local progress = manager:has 'STATUS=applies its log: entry '
    assert.truthy(progress and progress < manager:has 'READY=1', table.concat(manager.lines, '\n'))
  end)

  it('marks the lines of its log for the journal, and for nobody else', function()
    p = P.new(1)
    manager = Manager.new(p:path 'notify')
    p:write('n1.log', '')
    local stream = select(2, P.sh('stat -c %d:%i ' .. p:path 'n1.log')):match '%S+'
    start(1, 'JOURNAL_STREAM=' .. stream, '--machine examples/kv.lua --cluster ' .. p.line)
    p:ready()
    p:stop(1)
    local lines = p:read 'n1.log'
    assert.truthy(lines:find '^<6>%d+%-%d+%-%d+T[^\n]+ info ', lines)
    assert.falsy(lines:find '\n[^<]', lines)
    p:write('n1.log', '')
    start(1, 'JOURNAL_STREAM=1' .. stream, '')
    p:ready()
    assert.truthy(p:read('n1.log'):find '^%d+%-')
  end)
end)
