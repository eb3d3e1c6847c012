-- A node reads its keys and its configuration again without waiting for them.
local P = require 'spec.support.processes'

describe('a node that reads its files again', function()
  local p, with_key
  before_each(function()
    p = P.new(1)
    p:says('key new ' .. p:path 'key', 0)
    with_key = ' --cluster-key ' .. p:path 'key'
  end)
  after_each(function() p:close() end)

  local function start(words)
    p:start(1, 'n1', ('--machine examples/kv.lua --cluster %s %s'):format(p.line, words))
    p:says('status --wait --timeout 60000' .. with_key, 0)
  end

  -- Writes the file to the named pipe `pipe`, as soon as that has a reader.
  local function feed(name)
    P.sh((("test -p PIPE || mkfifo -m 600 PIPE; timeout 60 sh -c 'cat %s > PIPE' > /dev/null 2>&1 & true"):format(p:path(name))
      :gsub('PIPE', p:path 'pipe')))
  end

  local function hang_up() P.sh('kill -HUP ' .. p.pids[1].pid) end
  local function await_line(text) p:wait(text, function() return p:read 'n1.log':find(text, 1, true) end) end

  local function readers()
    return select(2, select(2, P.sh(('cat /proc/%d/task/*/comm 2> /dev/null'):format(p.pids[1].pid))):gsub('tidelock%-reread', ''))
  end

  local function assert_serves_while_a_read_hangs()
    hang_up()
    p:wait('a read that hangs', function() return readers() == 1 end)
    for _ = 1, 3 do
      hang_up()
      p:says('call kv.set a 1' .. with_key, 0)
    end
    assert.equal(1, readers())
  end

  local function assert_stops()
    p:stop(1)
    assert.equal('0\n', p:read 'n1.ended')
  end

  -- Rotates the key, and returns an option that works only with a node that has the new one.
  local function rotate()
    p:says('key rotate ' .. p:path 'key', 0)
    P.sh(('cp %s %s'):format(p:path 'key', p:path 'newest'))
    p:says('key retire ' .. p:path 'newest', 0)
    return ' --cluster-key ' .. p:path 'newest'
  end

  it('takes a new key from a pipe, and keeps it when the pipe has no writer', function()
    feed 'key'
    start('--key ' .. p:path 'pipe')
    local with_newest = rotate()
    feed 'key'
    hang_up()
    await_line 'the keys were read again'
    p:says('call kv.set a 1' .. with_newest, 0)
    hang_up()
    await_line('nothing was written to the pipe ' .. p:path 'pipe')
    p:says('query tidelock.metrics' .. with_newest, 0, '\ntidelock_keys_not_read 0\n')
  end)

  -- A lease makes open() wait, as a hung file system does.
  local function start_and_hold()
    P.sh(('cp %s %s'):format(p:path 'key', p:path 'held'))
    start('--key ' .. p:path 'held')
    return P.hold(p:path 'held')
  end

  it('serves and stops while its key file hangs', function()
    local lease = start_and_hold()
    if not lease then return pending 'this file system has no leases' end
    assert_serves_while_a_read_hangs()
    assert_stops()
    P.release(lease)
  end)

  it('reports a key file that hangs, and takes the key that has replaced it meanwhile #long', function()
    local lease = start_and_hold()
    if not lease then return pending 'this file system has no leases' end
    hang_up()
    await_line(('check whether %s hangs'):format(p:path 'held'))
    p:says('doctor' .. with_key, 1, 'could not reload its keys')
    local with_newest = rotate()
    P.sh(('cp %s %s && mv %s %s'):format(p:path 'key', p:path 'next', p:path 'next', p:path 'held'))
    hang_up()
    P.release(lease)
    p:wait('the new key', function() return p:run('call kv.set a 1 --timeout 500' .. with_newest) == 0 end)
    p:says('query tidelock.metrics' .. with_newest, 0, '\ntidelock_keys_not_read 0\n')
  end)

  it('serves, reloads its keys and stops while its configuration hangs', function()
    p:write('node.lua', 'return {}')
    feed 'node.lua'
    start(('--key %s --config %s'):format(p:path 'key', p:path 'pipe'))
    hang_up()
    await_line 'the keys were read again'
    p:says('call kv.set a 1' .. with_key, 0)
    assert.equal(1, readers())
    assert_stops()
  end)

  it('has doctor name the day on which a certificate expires that it cannot renew', function()
    local _, said = P.sh(('cd %s && openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout own.key -out own.crt '
      .. '-subj /CN=a -days 10 2>&1 && date -u +%%F -d "$(openssl x509 -in own.crt -noout -enddate | cut -d= -f2)"'):format(p.dir))
    start(('--key %s --tls-cert %s --tls-key %s'):format(p:path 'key', p:path 'own.crt', p:path 'own.key'))
    p:says('doctor' .. with_key, 1, 'the node cannot renew it (expiry: ' .. assert(said:match '(%d+%-%d+%-%d+)\n$'))
  end)
end)
