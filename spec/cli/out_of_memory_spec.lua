-- A command whose own process runs out of memory.
local P = require 'spec.support.processes'

local SERVICE = [[return { name = 'big', version = 1, state = { rows = 'map' }, commands = {
  fill = function(ctx, first) for id = first, first + 199 do ctx.db.rows:put(id, ('x'):rep(2 ^ 16)) end end } }]]

describe('a command that runs out of memory', function()
  it('says so', function()
    local p = P.new(0)
    finally(function() p:close() end)
    -- `run` calls this function after the script, so the allocation fails in the command itself.
    local script = p:write('large.lua', "require 'tidelock.sys'.interrupted = function() return ('xx'):rep(2 ^ 30) end")
    p:says('run ' .. script, 70, 'tidelock: out of memory; ')
  end)

  it('says the same if it cannot load a state', function()
    local p = P.new(1)
    finally(function() p:close() end)
    p:start(1, 'n1', ('--machine %s --cluster %s --snapshot-zstd'):format(p:write('big.lua', SERVICE), p.line))
    p:ready()
    for first = 1, 1200, 200 do p:says('call big.fill ' .. first, 0) end
    local index = p:says('backup --timeout 60s ' .. p:path 'backup', 0):match '"index":(%d+)'
    for _, words in ipairs { ('restore %s --data %s'):format(p:path 'backup', p:path 'restored'), 'why big.rows 1',
      'export big.rows --at ' .. index, ('backup %s --at %s'):format(p:path 'earlier', index) } do
      local status, said = p:run(words, 'ulimit -c 0; ulimit -v 70000; ')
      assert.equal(70, status, words .. ': ' .. said)
      assert.matches('out of memory; give this command more memory', said)
    end
  end)
end)

describe('a script under ulimit -v', function()
  it('can make many hosts, because they take no chunks', function()
    local p = P.new(0)
    finally(function() p:close() end)
    local script = p:write('hosts.lua', "local hosts = {} for i = 1, 150 do hosts[i] = require 'tidelock.test'.host 'examples/kv.lua' end")
    assert.same({ 0, '' }, { p:run('run ' .. script, 'ulimit -v 524288; ') })
  end)
end)

describe('a node that runs out of memory', function()
  it('aborts, because it parks only after a crash', function()
    local p = P.new(1)
    finally(function() p:close() end)
    p:start(1, 'n1', ('--machine %s --cluster %s'):format(p:write('big.lua', SERVICE), p.line))
    p:ready()
    local pid = tonumber(p:read 'n1.pid')
    local data_kib = select(2, P.sh(('cat /proc/%d/status'):format(pid))):match 'VmData:%s*(%d+)'
    assert.equal(0, (P.sh(('prlimit --pid %d --core=0 --data=%d'):format(pid, (data_kib + 20 * 1024) * 1024))))
    for first = 1, 4000, 200 do
      if p:run('call big.fill --timeout 30s ' .. first) ~= 0 then break end
    end
    p:wait('the node has stopped', function() return p:read('n1.log'):find 'crashed while applying' and io.open(p:path 'n1.ended') end)
  end)
end)
