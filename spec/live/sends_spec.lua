-- How often real nodes write to their sockets (support/counted_sends.c).
local P = require 'spec.support.processes'

describe('the messages of one turn', function()
  it('go to a member by one system call', function()
    local p = P.new(3)
    finally(function() p:close() end)
    assert.equal(0, (P.sh(('cc -std=gnu11 -O1 -shared -fPIC -o %s spec/support/counted_sends.c'):format(p:path 'counted_sends.so'))))
    p.binary = ('LD_PRELOAD=%s SENDS=%s %s'):format(p:path 'counted_sends.so', p:path 'sends', P.BIN)
    for id = 1, 3 do p:start(id, 'n' .. id, '--machine examples/kv.lua --heartbeat 100 --election 500 --cluster ' .. p.line) end
    p.binary = P.BIN
    p:ready()
    local before = #p:read 'sends'
    -- Followers get some 4,000 of these. Each is a message to the leader, and its answer is another.
    p:says('bench --each --keys 6000 --spread --clients 3 --pipeline 1000', 0)
    local sends = #p:read 'sends' - before
    assert.is_true(sends > 0 and sends < 2000, sends .. ' system calls')
  end)
end)
