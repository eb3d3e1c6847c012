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

  it('warns once of each fault that it cannot cause on encrypted links, and draws none', function()
    local p = P.new(0)
    finally(function() p:close() end)
    p:says('key new ' .. p:path 'key', 0)
    local status, said = p:run(('run %s %s'):format(p:write('talk.lua', [[
      local c = require 'tidelock.cluster' { machine = 'examples/kv.lua', flags = { '--key', arg[1] }, latency = { { 1, 2, 5 } } }
      assert(c:call('kv.set', 'a', 1))
      local arguments = { cut = { 1, 2 }, partition = { { 1 }, 'rest' }, ['lossy network'] = { 0.5 },
        ['slow link'] = { 1, { links = 5 } }, ['slow network'] = { { links = 5 } } }
      local drawn, action
      c.recording:follow(function(line)
        drawn = drawn or (line.cut or line.marks or {})[1] ~= nil
        action = line.kind == 'script' and line or action
      end)
      local simulated = { ['slow script'] = true, ['slow disk'] = true, ['slow snapshots'] = true, ['disk full'] = true }
      for _, row in ipairs(require 'tools.cluster.faults'.rows) do
        if (row.undo == 'heal' or row.undo == 'reconnect') and not simulated[row.mark] then
          c:heal()
          drawn = false
          c[row.method](c, unpack(arguments[row.method] or arguments[row.mark]))
          assert(drawn == (row.mark == 'slow network'), row.mark)
          assert(drawn == not action.text:find 'no effect', action.text)
          assert(drawn == not action.no_effect, action.text)
        end
      end
      c.by_hand = true
      assert(not pcall(require 'tools.cluster.controls'.cut, c, { a = 1, b = 2 }))
      c:heal()]]), p:path 'key'), ('TIDELOCK_CLUSTER_KEY=%s '):format(p:path 'key'))
    assert.equal(0, status, said)
    assert.equal(4, select(2, said:gsub('warning: [^\n]*the links between the nodes are encrypted', '')), said)
  end)
end)
