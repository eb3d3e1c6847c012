-- The order, resumption and failure of `make release-check`, in a repository of its own and with a stand-in for make.
-- Needs: tools
local P = require 'spec.support.processes'

local ALL = 'test-page test-portable test-recipe test-arm64 bench-instructions ageing overload peaks test-moves test-model damage storm fuzz '
  .. 'bugs new-seeds test-dist test-shipping test-debian test-last-release test ' .. ('test-fresh '):rep(5)
local COMMIT = 'git -c user.name=spec -c user.email=spec@example.invalid commit -q --allow-empty -m change'

describe('the release check', function()
  local p
  local function inside(command) return P.sh(('cd %s && %s 2>&1'):format(p:path 'tree', command)) end

  -- Returns the exit status, the goals that make received, and the output.
  local function check(stages, environment)
    p:write('goals', '')
    local status, said = inside(('%s MAKE="sh ../make" sh ../release_check.sh %s'):format(environment or '', stages))
    return status, p:read 'goals', said
  end

  local function expect(status, goals, ...)
    local got, made, said = check(...)
    assert.same({ status, goals }, { got, made }, said)
    return said
  end

  before_each(function()
    p = P.new(0)
    p:write('make', 'printf "%s " "$1" >> ../goals; echo "output of $*"; [ "$1" != "$EDITS" ] || touch edited; [ "$1" != "$FAILS" ]')
    assert.equal(0, (P.sh(('cp spec/support/release_check.sh %s && git init -q %s'):format(p.dir, p:path 'tree'))))
    assert.equal(0, (inside('mkdir -p .git/info && echo build > .git/info/exclude && ' .. COMMIT)))
  end)
  after_each(function() p:close() end)

  it('continues after a failure, then repeats only that stage, and starts over at the next commit', function()
    local said = expect(1, ALL, '', 'FAILS=fuzz')
    assert.matches('commit ' .. select(2, inside 'git rev-parse HEAD'):match '%x+', said)
    assert.matches('\nstorms +passed.*\nfuzzers +FAILED.*\nmutants +passed', said)
    assert.equal('output of test FULL=1 CHECKERS=required\n', select(2, inside 'cat build/release-check/*/full.log'))
    expect(0, 'fuzz ', '')
    expect(0, '', '')
    inside(COMMIT)
    expect(0, ALL, '')
  end)

  it('runs or lists single stages, and refuses an unknown one', function()
    expect(0, 'bugs damage ', 'mutants damage')
    assert.matches('\nbrowser +not run.*\ndamage +passed', expect(0, '', 'list'))
    assert.matches('there is no stage storm;', expect(2, '', 'browser storm'))
  end)

  it('gives each Debian its codename and its root', function()
    expect(0, 'test-fresh test-fresh test-fresh ', 'debian12 debian13 debian14', 'DEBIAN12_ROOT=/a DEBIAN13_ROOT=/b DEBIAN14_ROOT=/c')
    local _, logs = inside 'cat build/release-check/*/debian*.log'
    assert.matches('SUITE=bookworm FRESH_ROOT=/a\n.*SUITE=trixie FRESH_ROOT=/b\n.*SUITE=forky FRESH_ROOT=/c\n', logs)
  end)

  it('records no result for a working tree that differs from the commit', function()
    expect(2, 'damage ', 'damage storms', 'EDITS=damage')
    expect(2, '', 'damage')
    assert.matches('\ndamage +not run', expect(0, '', 'list'))
  end)
end)
