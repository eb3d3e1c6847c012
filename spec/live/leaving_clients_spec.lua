-- Clients of all protocols leave at any moment, and a node ends while others have requests, streams and transactions open. The typical
-- fault is a use after free, which only a node with a sanitizer shows.
-- Needs: python
local P = require 'spec.support.processes'

describe('clients that leave', function()
  local p
  setup(function()
    p = P.new(3)
    for id = 1, 3 do p:start(id, 'n' .. id, ('--machine examples/kv.lua --cluster %s'):format(p.line)) end
    p:ready()
  end)
  teardown(function() p:close() end)

  it('are served by nodes with a sanitizer', function()
    if not P.SANITIZED then return pending 'this build has no sanitizer: use make test-more, or MODE=asan' end
    assert.equal(0, (P.sh(('grep -q asan /proc/%d/maps'):format(p.pids[1].pid))))
    assert.matches('__asan_report', (select(2, P.sh(('nm -u %s/net/client/*.o'):format(P.NODE_BUILD)))))
  end)

  it('harm neither a node that goes on, nor one that ends', function()
    local said, seed = p:path 'said', os.time()
    P.sh(('(/usr/bin/python3 spec/live/clients/leave.py 4 %d %s > %s 2>&1 &)'):format(seed, table.concat(p.ports, ' '), said))
    p:wait('most have left', function() return P.sh(('grep -qs left %s'):format(said)) == 0 end)
    p:says('call kv.set here 1', 0)
    for id = 1, 3 do
      p:says(('query kv.get here --to 127.0.0.1:%d'):format(p.ports[id]), 0, '1')
      p:stop(id, 'TERM')
      local log = p:read('n' .. id .. '.log')
      assert(p:read('n' .. id .. '.ended') == '0\n' and not log:find 'bug: ', ('seed %d: %s'):format(seed, log:sub(-4000)))
      assert(log:find('ended', 1, true), log:sub(-2000))
      p:start(id, 'n' .. id)
      p:ready()
    end
  end)
end)
