-- A talk whose audience calls it from other machines.
-- Needs: tools nginx
local P = require 'spec.support.processes'

describe('a talk with a key', function()
  it("serves phones as guests, and nothing else, by the manual's recipe #nginx", function()
    if P.sh(P.APART .. 'ip link add switch type bridge 2> /dev/null') ~= 0 then return pending 'no network namespace may be made here' end
    local p = P.new(0)
    finally(function() p:close() end)
    local status, said = P.sh(('%stimeout 300 %s run spec/live/talk_audience.lua %s 2>&1'):format(P.APART, P.BIN, p.dir))
    assert.equal(0, status, said)
  end)

  it('refuses each fault that it cannot cause on encrypted links, and draws none', function()
    local p = P.new(0)
    finally(function() p:close() end)
    p:says('key new ' .. p:path 'key', 0)
    local status, said = p:run(('run %s %s'):format(p:write('talk.lua', [[
      local function refuses(...)
        local ok, why = pcall(...)
        assert(not ok and why:find 'the links between the nodes are encrypted; kill or pause', why or 'it was not refused')
      end
      local cluster, flags = require 'tidelock.cluster', { '--key', arg[1] }
      local c = cluster { machine = 'examples/kv.lua', flags = flags }
      refuses(c.partition, c, { 1 }, 'rest')
      refuses(c.cut, c, 1, 2)
      refuses(c.lose, c, 0.5)
      refuses(c.slow, c, 1, { links = 5 })
      refuses(c.slow, c, { from = 1, links = 5 })
      refuses(cluster, { machine = 'examples/kv.lua', flags = flags, latency = { { 1, 2, 5 } } })
      c:reconnect(1, 2) c:lose(0) c:slow(1, { links = 0 })
      local drawn
      c.recording:follow(function(line) drawn = drawn or (line.cut or line.marks or {})[1] end)
      assert(not drawn)
      c:slow { links = 5 }
      c:heal()
      assert(c:call('kv.set', 'a', 1))]]), p:path 'key'), ('TIDELOCK_CLUSTER_KEY=%s '):format(p:path 'key'))
    assert.equal(0, status, said)
  end)
end)
