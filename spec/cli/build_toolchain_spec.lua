-- What `make` says about an old compiler or Node.js, and that a build follows its compiler. The Makefile runs without the sources.
local P = require 'spec.support.processes'

-- The build's compiler, with the macros and the version of another one.
local COMPILER = [[#!/bin/sh
case $1 in
  --version) echo '%s'; echo Copyright ;;
  -dumpversion) echo %d ;;
  *) exec %s -U__GNUC__ -U__clang_major__ %s "$@" ;;
esac
]]

describe('make', function()
  local p

  local function make(arguments)
    return P.sh(('cd %s && env -u MAKEFLAGS -u MAKELEVEL PATH="$PWD:$PATH" make INSTALL=no BUILD_NEEDS= %s 2>&1'):format(p.dir, arguments))
  end

  local function install(name, script)
    p:write(name, script)
    assert.equal(0, (P.sh('chmod +x ' .. p:path(name))))
  end

  -- Returns the argument of make that selects it.
  local function compiler(family, major)
    local name = ('mock-%s-%d'):format(family, major)
    local macros = (family == 'clang' and '-D__GNUC__=4 -D__clang_major__=' or '-D__GNUC__=') .. major
    install(name, COMPILER:format(('%s version %d'):format(family, major), major, os.getenv 'CC', macros))
    return 'CC=' .. name
  end

  before_each(function()
    p = P.new(0)
    local copy = 'cp --parents Makefile $(find src -name "*.mk") src/package/*.sh %s && cd %s && mkdir examples && echo "int one;" > src/one.c'
    assert.equal(0, (P.sh(copy:format(p.dir, p.dir))))
  end)
  after_each(function() p:close() end)

  for family, first in pairs { gcc = 16, clang = 22 } do
    it(('needs %s %d, and says so before it looks for packages'):format(family, first), function()
      local status, said = make(compiler(family, first - 1) .. ' BUILD_NEEDS=absent.h:absent -k')
      assert.equal(2, status)
      assert.matches(('needs GCC 16 or clang 22, but the compiler "mock%%-.*" is %s version %d%%.\n'):format(family, first - 1), said)
      assert.not_matches('absent', said)
      for major = first, first + 1 do assert.same({ 0, '' }, { make(compiler(family, major) .. ' build/.build-deps') }) end
    end)
  end

  it('advises the commands of the manual if there is no compiler', function()
    local status, said = make 'CC=no-such-compiler build/.build-deps'
    assert.equal(2, status)
    assert.matches('"no-such-compiler" cannot be run', said, 1, true)
    local _, manual = P.sh 'cat lua/help/installing.md'
    local commands = 0
    for command in said:gmatch '\n    ([^\n]+)' do
      assert.matches('\n' .. command .. '\n', manual, 1, true)
      commands = commands + 1
    end
    assert.equal(4, commands)
  end)

  it('compiles again with another compiler, and keeps the build if that is too old', function()
    local function compiles(family, major)
      local _, said = make(compiler(family, major) .. ' V=1 WARN= -o build/.luajit build/release/one.o')
      return said:find('-o build/release/one.o', 1, true) ~= nil
    end
    assert.same({ true, false }, { compiles('gcc', 16), compiles('gcc', 16) })
    assert.same({ false, false }, { compiles('gcc', 12), compiles('gcc', 16) })
    assert.same({ true, true }, { compiles('gcc', 17), compiles('gcc', 16) })
  end)

  it('needs Node.js 26, and does not ask apt for it', function()
    install('npm', '#!/bin/sh\n')
    for _, goal in ipairs { 'build/.needs.node', 'build/.npm-deps' } do
      install('node', '#!/bin/sh\necho v24.11.0\n')
      local status, said = make(goal)
      assert.equal(2, status)
      assert.matches('needs Node.js 26 with npm, but PATH has v24.11.0%..*conda%-forge nodejs=26\n', said)
      install('node', '#!/bin/sh\necho v26.0.0\n')
      assert.same({ 0, '' }, { make(goal) })
    end
  end)
end)
