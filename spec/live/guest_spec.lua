-- Nodes leave the process that they run in as they found it. The checks are in spec/guest/cycles.c; `make cycles` runs many more.
-- Needs: tools
local P = require 'spec.support.processes'

-- A locale of its own, because few machines have one with a decimal comma installed.
local LOCALE = 'LC_NUMERIC\ndecimal_point "<U002C>"\nthousands_sep ""\ngrouping -1\nEND LC_NUMERIC\n'

describe('nodes inside a program', function()
  it('leak nothing, print nothing, survive a failed disk, and ignore the locale and the rounding mode', function()
    local p = P.new(0)
    finally(function() p:close() end)
    local status, said = P.sh 'env -u MAKEFLAGS -u MAKELEVEL -u MAKEOVERRIDES make -s build/release/cycles 2>&1'
    assert.equal(0, status, said)
    assert.equal(0, (p:run('key new ' .. p:path 'key')))
    p:write('comma.source', LOCALE)
    P.sh(('localedef -c -i %s %s 2>&1'):format(p:path 'comma.source', p:path 'comma')) -- warns of the missing categories
    status, said = P.sh(('TIDELOCK_BINARY=build/release/tidelock LOCPATH=%s timeout 250 build/release/cycles %s 20 comma 2>&1')
      :format(p.dir, p.dir))
    assert.equal(0, status, said)
    assert.matches('^%d+ opens; [^\n]+\n$', said)
  end)
end)
