-- The modules that made replicas of earlier runtimes differ, on real nodes.
local P = require 'spec.support.processes'

describe('the modules of spec/lua/nondeterministic', function()
  it('give equal states and replies on three nodes, of which one starts from a snapshot and one answers queries', function()
    local p = P.new(0)
    finally(function() p:close() end)
    assert.same({ 0, '21\n' }, { p:run('run spec/live/module_state.lua', 'TMPDIR=' .. p.dir .. ' ') })
  end)
end)
