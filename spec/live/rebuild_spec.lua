-- States of real nodes replaced by that of the leader, as an operator asks for it.
local P = require 'spec.support.processes'

local p

before_each(function()
  p = P.new(3)
  for id = 1, 3 do p:start(id, 'n' .. id, '--machine examples/kv.lua --cluster ' .. p.line) end
  p:ready()
  p:says('call kv.set a teal', 0)
end)
after_each(function() p:close() end)

describe('rebuild', function()
  it('takes one healthy node after the other', function()
    p:says('status --wait --up all --timeout 20000', 0)
    for id = 1, 3 do
      local log = ('n%d.log'):format(id)
      local before = #p:read(log)
      p:says('rebuild ' .. id, 0, '{"index":')
      p:wait('it has taken a state', function() return p:read(log):find('this node installed the snapshot', before, true) end)
    end
    for id = 1, 3 do -- a stale read is of the node's own state
      assert.equal('teal\n', p:says(('query kv.get a --read stale --to 127.0.0.1:%d'):format(p.ports[id]), 0))
    end
  end)

  it('refuses a node that is needed, once the others had time to answer', function()
    local _, said = p:run('status --json')
    local leader = tonumber(said:match '"leader":(%d)')
    p:stop(leader % 3 + 1, 'KILL')
    p:says('rebuild ' .. (leader + 1) % 3 + 1, 6, 'too few other nodes can confirm a snapshot; waiting for them',
      'CONFLICT: without this node no majority can agree on a snapshot', 'first start the nodes that are down')
  end)
end)
