-- `make` or a package upgrade replaces the binary while a command runs. The command still starts its processes, and from its own version.
local P = require 'spec.support.processes'

local POST = [[
return {
  name = 'post', version = 1, state = { rows = 'map' },
  tasks = { send = { done = function(ctx, id, result) ctx.db.rows:put(id, result) end } },
  commands = { letter = function(ctx, id) ctx.task('send', id) end },
  queries = { get = function(ctx, id) return ctx.db.rows:get(id) end },
}
]]

describe('after its binary is replaced,', function()
  local p, binary, replace, dev

  before_each(function()
    p = P.new(0)
    binary = p:path 'tidelock'
    -- The new file only fails, so a process that starts from it fails the case.
    local successor = p:write('successor', '#!/bin/sh\nexit 70\n')
    assert.equal(0, (P.sh(('cp %s %s && chmod +x %s'):format(P.BIN, binary, successor))))
    replace = ('mv %s %s'):format(successor, binary)
    p:write('post.lua', POST)
  end)

  after_each(function()
    if dev then
      P.sh(('kill -INT %d'):format(dev))
      p:wait('dev has ended', function() return P.sh(('kill -0 %d 2> /dev/null'):format(dev)) ~= 0 end)
    end
    dev = nil
    p:close()
  end)

  -- Runs the code with a live cluster `c`, once the binary is replaced. Returns the exit status and the output.
  local function run(code)
    local script = p:write('script.lua', ([[
      local c = require 'tidelock.cluster' { nodes = 1, machine = %q, mode = 'live', timeout = 60000 }
      c:wait_leader()
      assert(os.execute %q == 0)
      %s]]):format(p:path 'post.lua', replace, code))
    return P.sh(('TMPDIR=%s %s run %s 2>&1'):format(p.dir, binary, script))
  end

  it('run restores a cluster, whose node is still named tidelock', function()
    assert.same({ 0, 'tidelock\n' }, { run [[
      assert(c:restore(1))
      os.execute('ps -o comm= -p ' .. c:wait_leader().pid)]] })
  end)

  it('run starts a worker, whose command finds the installed tidelock', function()
    assert.same({ 0, (select(2, P.sh('realpath ' .. binary))) }, { run [[
      c:work('post.send', { 'sh', '-c', 'printf \'"%s"\' "$(realpath "$(command -v tidelock)")"' })
      c:call('post.letter', 'a')
      print(c:wait('the result', 60000, function() return (c:query('post.get', 'a')) end))]] })
  end)

  it('test checks determinism', function()
    local spec = p:write('post_spec.lua', ([[
      it('posts', function()
        assert(os.execute %q == 0)
        require 'tidelock.test'.host(%q):call('post.letter', 'a')
      end)]]):format(replace, p:path 'post.lua'))
    local status, said = P.sh(('%s test --check-determinism %s 2>&1'):format(binary, spec))
    assert.equal(0, status, said)
  end)

  it('dev deploys a service that is saved', function()
    local _, started = P.sh(('TMPDIR=%s %s dev ' .. P.dev_port()
      .. ' %s --nodes 1 > %s 2>&1 & echo $!'):format(p.dir, binary, p:path 'post.lua', p:path 'said'))
    dev = tonumber(started)
    p:wait('dev is ready', function() return p:read 'said':find('In a browser', 1, true) end)
    assert.equal(0, (P.sh(replace)))
    assert(os.rename(p:write('saved', POST .. '-- saved\n'), p:path 'post.lua'))
    p:wait('it is deployed', function() return p:read 'said':find('deployed again', 1, true) end)
  end)
end)
