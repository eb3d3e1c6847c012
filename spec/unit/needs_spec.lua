-- A spec gets the programs and releases that it declares, and no others (spec/support/needs.lua and spec/spec.mk).
local needs = require 'spec.support.needs'
local sh = require 'spec.support.sh'

-- Returns a variable for the environment, with which needs.lua takes LuaJIT for a build with or without LUAJIT_ENABLE_LUA52COMPAT.
local function pretend(has_compat)
  return ([[LUA_INIT="require 'spec.support.luajit'.LUA52COMPAT = %s"]]):format(has_compat or false)
end

describe('a spec', function()
  local dir, file

  local function write(path, text)
    local out = assert(io.open(path, 'w'))
    out:write(text)
    out:close()
  end

  -- Runs a file with these lines. The machine has a `node`, which prints its name.
  local function run(lines, without, has_compat)
    write(file, table.concat(lines, '\n'))
    return sh(("%s PATH=%s:$PATH SPEC_WITHOUT='%s' SPEC_PROGRESS=/dev/null luajit $(command -v busted) --lpath='./?.lua' "
      .. '--helper=spec/support/helper.lua -o TAP %s 2>&1'):format(pretend(has_compat), dir, without or '', file))
  end

  -- Returns the packages and the releases that `make spec` asks for.
  local function plan(has_compat)
    local _, said = sh(('%s env -u MAKEFLAGS -u MAKELEVEL make -nB -o build/.build-deps MAKE=: spec SPEC=%s 2>&1')
      :format(pretend(has_compat), file))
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

  it('cannot use a release that it does not declare', function()
    local _, said = run { '-- Needs: 0.4.0', case('upgrades', "require 'spec.support.processes'.released '0.5.0'") }
    assert.matches('not ok 1.*the spec uses 0%.5%.0', said)
  end)

  it('skips the tagged cases of what a run leaves out, and fails in those that lack the tag', function()
    local _, said = run({ '-- Needs: node 0.4.0', case('tagged #node', USES_NODE), case('untagged', USES_NODE),
      case('upgrades', "require 'spec.support.processes'.released '0.4.0'"),
      "describe('a group #0.4.0', function() setup(error)", case('inside', 'error()'), 'end)' }, 'node 0.4.0')
    assert.matches('ok 1 %- # SKIP tagged.*not ok 2.*not ok 3.*put #0%.4%.0 into the title.*ok 4 %- # SKIP .*\n1%.%.4', said)
  end)

  it('makes `make spec` ask for only the packages and releases that it declares #history', function()
    write(file, '')
    assert.same({ 'luajit:luajit busted:lua-busted' }, { plan() })
    write(file, '-- Needs: node 0.4.0\n')
    assert.same({ 'luajit:luajit busted:lua-busted node:Node.js', 'build/released/9aa50b23/tidelock' }, { plan() })
  end)

  it('neither builds nor runs a release that refuses the LuaJIT, and says why #history', function()
    local lines = { '-- Needs: 0.7.0', case('upgrades #0.7.0', ''), "describe('a group #0.7.0', function()", case('inside', ''), 'end)' }
    assert.matches('^ok 1 %- upgrades.*\nok 2 %- a group', select(2, run(lines)))
    assert.equal('build/released/46c15993/tidelock', select(2, plan()))
    local SKIP = '# SKIP releases up to 0%.7%.0 refuse this LuaJIT[^\n]*\n'
    assert.matches('^ok 1 %- ' .. SKIP .. 'ok 2 %- ' .. SKIP, select(2, run(lines, '', true)))
    assert.is_nil((select(2, plan(true))))
  end)

  it('skips what needs the git history if that is missing, and says why', function()
    write(dir .. '/git', '#!/bin/sh\nexit 128\n')
    sh(('chmod +x %s/git'):format(dir))
    local _, said = run { '-- Needs: 0.7.0', case('upgrades #0.7.0', 'error()'), case('reads #history', 'error()'), case('runs', '') }
    local SKIP = '# SKIP this copy of the source lacks the git history[^\n]*\n'
    assert.matches('^ok 1 %- ' .. SKIP .. 'ok 2 %- ' .. SKIP .. 'ok 3 %- runs', said)
  end)

  it('goes without 0.7.0 only if that release refuses the LuaJIT of this machine #history', function()
    local probe = needs.COMMITS['0.7.0'] .. ':src/script/language/probe_luajit.sh'
    assert.equal(0, (sh(('mkdir %s/build && git show %s > %s/probe.sh'):format(dir, probe, dir))))
    local status, said = sh(('cd %s && sh probe.sh . $CC -o build/luajit build/luajit.c $(pkg-config --cflags --libs luajit) 2>&1'):format(dir))
    if needs.UNUSABLE['0.7.0'] then
      assert.matches('built with LUAJIT_ENABLE_LUA52COMPAT', said)
    else
      assert.equal(0, status, said)
    end
  end)
end)
