-- Mistakes in a talk get one warning on standard error, and change neither its output nor its exit code.
local P = require 'spec.support.processes'

describe('a script', function()
  local p
  before_each(function() p = P.new(0) end)
  after_each(function() p:close() end)

  local function warnings(words, code)
    local command = words:format(p:write('talk.lua', code .. ' print "done"'))
    local status, said = P.sh(('(%s %s 2> %s < /dev/null)'):format(P.BIN, command, p:path 'errors'))
    assert.same({ 0, 'done\n' }, { status, said })
    return p:read 'errors'
  end

  it('is warned of a service that real processes cannot load', function()
    assert.matches('^warning: node %d ended [^\n]*bad.lua:1[^\n]*\n$', warnings('run %s ' .. p:write('bad.lua', 'return }'), [[
      local c = require 'tidelock.cluster' { machine = arg[1] }
      repeat c:sleep(20) until require 'tidelock.sys'.has_ended(c:node(1).pid)
      c:sleep(50)]]))
  end)

  it('gets its mode from a --mode after its file, unless it may read that itself', function()
    local is_simulated = [[assert(table.concat(arg, ' ') == 'a b')
      assert(require 'tidelock.cluster' { nodes = 1, machine = 'examples/kv.lua' }.mode == 'sim')]]
    assert.equal('', warnings('run %s a --mode sim b', is_simulated))
    assert.equal('', warnings('run %s a --mode=sim b', is_simulated))
    assert.matches('^warning: [^\n]*live and sim\n$', warnings('run %s --mode smi', 'assert(#arg == 2)'))
    assert.equal('', warnings('run %s -- --mode sim', ''))
    assert.equal('', warnings('run %s --mode sim', 'assert(arg[1] == "--mode")'))
  end)

  it('is warned of a pin that only ever failed', function()
    assert.matches('^warning: the pin kv.rows [^\n]*UNKNOWN_COMMAND[^\n]*\n$', warnings('run --mode sim %s', [[
      local c = require 'tidelock.cluster' { machine = 'examples/kv.lua' }
      c:show 'kv.rows'
      c:show('later.get', 'a')
      c:sleep(2000)
      assert(c:deploy 'later=examples/kv.lua')
      c:wait_equal()]]))
  end)
end)
