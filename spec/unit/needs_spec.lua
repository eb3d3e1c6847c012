-- A spec gets the programs and releases that it declares, and no others (spec/support/needs.lua and spec/spec.mk).
local needs = require 'spec.support.needs'
local sh = require 'spec.support.sh'

local RELEASE = needs.LATEST

describe('a spec', function()
  local dir, file

  local function write(path, text)
    local out = assert(io.open(path, 'w'))
    out:write(text)
    out:close()
  end

  -- Runs a file with these lines. The machine has a `node`, which prints its name.
  local function run(lines, without)
    write(file, table.concat(lines, '\n'))
    return sh(("PATH=%s:$PATH SPEC_WITHOUT='%s' SPEC_PROGRESS=/dev/null luajit $(command -v busted) --lpath='./?.lua' "
      .. '--helper=spec/support/helper.lua -o TAP %s 2>&1'):format(dir, without or '', file))
  end

  -- Returns the packages and the releases that `make spec` asks for.
  local function plan()
    local _, said = sh(('PATH=%s:$PATH env -u MAKEFLAGS -u MAKELEVEL make -nB -o build/.build-deps MAKE=: spec SPEC=%s 2>&1'):format(dir, file))
    return said:match "needs%.sh '(.-)'", said:match 'build/released/[^\n]*'
  end

  local function case(title, code) return ('it(%q, function() %s end)'):format(title, code) end
  local USES_NODE = [[assert(io.popen 'node':read() == 'node')]]

  before_each(function()
    dir = select(2, sh 'mktemp -d'):match '%S+'
    file = dir .. '/example_spec.lua'
    write(dir .. '/node', '#!/bin/sh\necho node\n')
    sh(('chmod +x %s/node'):format(dir))
  end)
  after_each(function() sh('rm -r ' .. dir) end)

  it('can start a program only if it or its folder declares it', function()
    local status, said = run { case('starts', USES_NODE) }
    assert.equal(1, status)
    assert.matches('node is hidden from this spec', said)
    assert.equal(0, (run { '-- Needs: node', case('starts', USES_NODE) }))
    write(dir .. '/needs.txt', '-- Needs: node\n')
    assert.equal(0, (run { case('starts', USES_NODE) }))
  end)

  it('cannot start Python by its path without declaring it', function()
    assert.not_equal(0, (sh '/usr/bin/python3 -c pass 2>&1'))
  end)

  local USES_RELEASE = ("require 'spec.support.processes'.released '%s'"):format(RELEASE)

  it('cannot use the release without declaring it', function()
    local _, said = run { case('upgrades', USES_RELEASE) }
    assert.matches('not ok 1.*the spec uses ' .. RELEASE, said)
  end)

  it('skips the tagged cases of what a run leaves out, and fails in those that lack the tag', function()
    local _, said = run({ '-- Needs: node ' .. RELEASE, case('tagged #node', USES_NODE), case('untagged', USES_NODE),
      case('upgrades', USES_RELEASE), ("describe('a group #%s', function() setup(error)"):format(RELEASE), case('inside', 'error()'), 'end)' },
      'node ' .. RELEASE)
    assert.matches('ok 1 %- # SKIP tagged.*not ok 2.*not ok 3.*put #' .. RELEASE .. ' into the title.*ok 4 %- # SKIP .*\n1%.%.4', said)
  end)

  it('makes `make spec` ask for only the packages and the release that it declares #history', function()
    write(file, '')
    assert.same({ 'luajit:luajit busted:lua-busted' }, { plan() })
    write(file, ('-- Needs: node %s\n'):format(RELEASE))
    assert.same({ 'luajit:luajit busted:lua-busted node:Node.js', ('build/released/%s/tidelock'):format(needs.COMMITS[RELEASE]) }, { plan() })
  end)

  it('neither builds nor runs what needs the git history if that is missing, and says why', function()
    write(dir .. '/git', '#!/bin/sh\nexit 128\n')
    sh(('chmod +x %s/git'):format(dir))
    local _, said = run { '-- Needs: ' .. RELEASE, case('upgrades #' .. RELEASE, 'error()'), case('reads #history', 'error()'),
      case('runs', '') }
    local SKIP = '# SKIP this copy of the source lacks the git history[^\n]*\n'
    assert.matches('^ok 1 %- ' .. SKIP .. 'ok 2 %- ' .. SKIP .. 'ok 3 %- runs', said)
    assert.same({ 'luajit:luajit busted:lua-busted' }, { plan() })
  end)
end)
