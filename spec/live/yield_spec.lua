-- Real nodes whose core is wanted by others (support/slow_yield.c).
local P = require 'spec.support.processes'
local compiler = require 'spec.support.compiler'

describe('while it applies entries', function()
  it('a follower yields its core, but not for long, and a leader never', function()
    local p = P.new(3)
    finally(function() p:close() end)
    p.times = '--heartbeat 20 --election 5000'
    compiler.library(p:path 'slow_yield.so', 'spec/support/slow_yield.c')
    for id = 1, 3 do
      p.binary = ('LD_PRELOAD=%s YIELDS=%s %s'):format(p:path 'slow_yield.so', p:write('yields' .. id, ''), P.BIN)
      p:start(id, 'n' .. id, '--machine examples/kv.lua --cluster ' .. p.line)
    end
    p.binary = P.BIN
    p:ready()
    local leader = tonumber(p:says('status --json', 0):match '"leader":(%d)')
    local follower, before = leader % 3 + 1, 0
    p:wait('a follower yields', function()
      before = #p:read('yields' .. follower)
      p:says('bench --each --keys 30000 --clients 1 --pipeline 1000', 0) -- a follower applies them in some 1,000 parts
      p:ready()
      return #p:read('yields' .. follower) > before
    end)
    p:says('query kv.get colour --to 127.0.0.1:' .. p.ports[follower], 5, 'NOT_FOUND') -- it has applied all
    local yields = #p:read('yields' .. follower) - before
    assert.is_true(yields < 300, yields .. ' yields')
    assert.equal('', p:read('yields' .. leader))
  end)
end)
