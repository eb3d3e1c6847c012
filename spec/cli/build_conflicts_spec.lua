-- `make` never removes a package. These cases use a mock of apt; `make test-fresh WHO=nginx SUITE=bookworm` uses the real one.
local P = require 'spec.support.processes'

-- The packages in $CONFLICTS cannot be installed beside nginx-extras, which is on hold if $HOLD is set. The texts are those of apt 2.6.
local APT = [[#!/bin/sh
[ "$1" = --simulate ] || echo "$*${LD_LIBRARY_PATH:+ with a library path}" >> "$COMMANDS"
case $1 in
  update) exit 0 ;;
  download)
    [ -z "$OFFLINE" ] || { echo 'E: Failed to fetch'; exit 100; }
    shift
    for package; do touch "$package.deb"; done
    exit 0 ;;
esac
for package in $CONFLICTS; do
  echo " $* " | grep -q " $package " || continue
  if [ -n "$HOLD" ]; then
    printf '%s\n' 'The following packages have unmet dependencies:' ' nginx-extras : Depends: libnginx-mod-http-lua' \
      'E: Error, pkgProblemResolver::Resolve generated breaks, this may be caused by held packages.'
  else
    printf '%s\n' 'The following packages will be REMOVED:' '  nginx-extras' 'The following NEW packages will be installed:' "  $package" \
      'E: Packages need to be removed but remove is disabled.'
  fi
  exit 100
done
printf '%s\n' 'Inst libc6 [2.36-8] (2.36-9 Debian)' 'Inst libev4 (4.33 Debian)' 'Inst libev-dev (4.33 Debian)' 'Conf libev4 (4.33 Debian)'
]]

-- dpkg -x ARCHIVE FOLDER
local DPKG = [[#!/bin/sh
lib=$3/usr/lib/x86_64-linux-gnu
case $2 in
  */luajit.deb)
    mkdir -p "$3/usr/bin"
    install /dev/null "$3/usr/bin/luajit" ;;
  */libluajit-5.1-dev.deb)
    mkdir -p "$3/usr/include" "$lib/pkgconfig"
    touch "$lib/libluajit-5.1.a"
    printf '%s\n' prefix=/usr 'libdir=${prefix}/lib/x86_64-linux-gnu' 'Name: LuaJIT' 'Description: a mock' 'Version: 2.1' \
      'Cflags: -I${prefix}/include' > "$lib/pkgconfig/luajit.pc" ;;
esac
]]

-- `show` prints what the build and the programs of its recipes find.
local SHOW = [[
show: build/.build-deps
	@echo "links $$(realpath --relative-to=. $(LUAJIT_LIBS))"
	@echo "runs $$(command -v luajit)"
	@echo "searches $$PATH"
	@echo "loads $$LD_LIBRARY_PATH"
	@pkg-config --exists luajit && echo 'pkg-config knows it'
]]

local LUAJIT, LIBEV = 'luajit.pc:LuaJIT:libluajit-5.1-dev', 'absent.h:libev:libev-dev'
local DOWNLOAD = 'download libluajit-5.1-dev libluajit-5.1-2 luajit\n'
local INSTALL = 'install -y --no-install-recommends --no-remove '

describe('make, on a machine with conflicting packages,', function()
  local p, tree

  -- Returns the exit status, the output, and the commands that apt-get received. The user is root, unless USER_ID says otherwise.
  local function make(needs, goal, environment)
    p:write('commands', '')
    local status, said = P.sh(([[cd '%s' && env -i PATH=%s:"$PATH" COMMANDS=%s PKG_CONFIG_LIBDIR=/absent \
      CONFLICTS='libluajit-5.1-dev luajit' %s make -f Makefile -f ../show.mk -o build/.luajit BUILD_NEEDS='%s' %s 2>&1]])
      :format(tree, p:path 'mock', p:path 'commands', environment or '', needs, goal))
    return status, said, p:read 'commands'
  end

  local function exists(path) return P.sh(("test -e '%s/%s'"):format(tree, path)) == 0 end

  local function assert_says(said, ...)
    for _, part in ipairs { ... } do assert.matches(part, said, 1, true) end
  end

  it('gives recipes the paths of the environment unchanged, and the checkers', function()
    local _, said = make('', 'show', [[LD_LIBRARY_PATH='$ORIGIN/lib']])
    assert_says(said, 'loads $ORIGIN/lib\n', '/build/tools/bin')
  end)

  before_each(function()
    p = P.new(0)
    tree = p:path 'tree'
    assert.equal(0, (P.sh(('mkdir %s %s && cp --parents Makefile $(find src -name "*.mk") spec/lint.mk src/package/needs.sh %s')
      :format(tree, p:path 'mock', tree))))
    p:write('mock/apt-get', APT)
    p:write('mock/dpkg', DPKG)
    p:write('mock/id', '#!/bin/sh\necho ${USER_ID:-0}\n')
    p:write('mock/sudo', '#!/bin/sh\nexit 1\n')
    p:write('show.mk', SHOW)
    assert.equal(0, (P.sh(('chmod +x %s/*'):format(p:path 'mock'))))
  end)
  after_each(function() p:close() end)

  it('prints what apt will install and upgrade, and unpacks no LuaJIT that it can install', function()
    local status, said, commands = make(LUAJIT, 'deps', 'CONFLICTS=')
    assert.same({ 0, 'update\n' .. INSTALL .. 'libluajit-5.1-dev\n' }, { status, commands }, said)
    assert_says(said, '\napt will install: libev4 libev-dev\napt will upgrade: libc6\n')
    assert.is_false(exists 'build/unpacked')
  end)

  for case, environment in pairs { ['would remove a package'] = '', ['would break a held package'] = 'HOLD=1' } do
    it('unpacks LuaJIT if apt ' .. case .. ', installs the rest, and uses it in the same run', function()
      local status, said, commands = make(LUAJIT .. ' ' .. LIBEV, 'show', environment)
      assert.same({ 0, 'update\n' .. DOWNLOAD .. INSTALL .. 'libev-dev\n' }, { status, commands }, said)
      assert_says(said, ' nginx-extras', 'links build/unpacked/lib/libluajit-5.1.a\n', 'runs ' .. tree .. '/build/unpacked/bin/luajit\n',
        'loads ' .. tree .. '/build/unpacked/lib\n', 'pkg-config knows it')
    end)
  end

  it('keeps the unpacked LuaJIT when the folder has moved, and hides it from the servers that apt restarts', function()
    assert.equal(0, (make(LUAJIT, 'deps')))
    assert(os.rename(tree, p:path 'another tree'))
    tree = p:path 'another tree'
    local status, said, commands = make(LUAJIT .. ' ' .. LIBEV, '-B show')
    assert.same({ 0, 'update\n' .. INSTALL .. 'libev-dev\n' }, { status, commands }, said)
    assert_says(said, 'links build/unpacked/lib/libluajit-5.1.a\n', 'runs ' .. tree .. '/build/unpacked/bin/luajit\n')
  end)

  it('unpacks only the interpreter if the build has a LuaJIT of its own', function()
    local status, said, commands = make('absent-command:luajit', 'no-unpacked-luajit')
    assert.same({ 0, 'update\ndownload luajit\n' }, { status, commands }, said)
    assert.is_true(exists 'build/unpacked/bin/luajit')
  end)

  it('unpacks LuaJIT without sudo, and advises a command for the rest', function()
    local status, said, commands = make(LUAJIT .. ' ' .. LIBEV, 'deps', 'USER_ID=1000')
    assert.same({ 2, DOWNLOAD }, { status, commands }, said)
    assert_says(said, 'sudo apt-get ' .. INSTALL .. 'libev-dev\n')
    assert.equal(0, (make(LUAJIT, 'deps', 'USER_ID=1000')))
  end)

  it('downloads nothing with INSTALL=no, and advises no command that would fail', function()
    for _, needs in ipairs { LUAJIT, LUAJIT .. ' ' .. LIBEV } do
      local status, said, commands = make(needs, 'deps INSTALL=no')
      assert.same({ 2, '' }, { status, commands }, said)
      assert_says(said, '\n  nginx-extras\n', 'Without INSTALL=no, make unpacks LuaJIT')
      assert.not_matches('Install them:[^\n]*luajit', said)
    end
  end)

  it('leaves nothing that a later run would use if the download fails', function()
    local status, said = make(LUAJIT, 'deps', 'OFFLINE=1')
    assert.equal(2, status)
    assert_says(said, 'apt-get download failed', 'E: Failed to fetch')
    assert.is_false(exists 'build/unpacked')
    assert.equal(0, (make(LUAJIT, 'show')))
  end)

  it('stops at any other conflict, and names the packages in the way', function()
    for _, needs in ipairs { LIBEV, LIBEV .. '|libev-other' } do
      local status, said, commands = make(needs, 'deps', 'CONFLICTS="libev-dev libev-other"')
      assert.same({ 2, 'update\n' }, { status, commands }, said)
      assert_says(said, 'apt cannot install libev-dev, because that would remove or break these packages:\n  nginx-extras\nmake never')
    end
  end)

  it('refuses to install or package a library with the unpacked LuaJIT, until the conflict and build/ are gone', function()
    for _, goal in ipairs { 'install', 'install-library', 'install-test-library', 'deb', 'dist' } do
      local status, said = make(LUAJIT, '-j1 DESTDIR=installed ' .. goal)
      assert.equal(2, status)
      assert_says(said, 'cannot install or package libtidelock', 'build/unpacked', 'make clean')
      assert.is_false(exists 'installed')
    end
    assert.equal(0, (make(LUAJIT, 'clean')))
    assert.equal(0, (make(LUAJIT, 'no-unpacked-luajit', 'CONFLICTS=')))
  end)
end)

describe('a command of apt that installs packages', function()
  local INSTALLS = [[apt(-get|itude)?( +(-[cot] +[^ ]+|-[^ ]+))* +((re)?install|(dist-|full-)?upgrade|build-dep|satisfy) +[^ ]+]]

  -- Returns the lines of these files that have such a command without --no-remove. Prose is left out, because no program runs it.
  local function unguarded(paths)
    return (select(2, P.sh(([[grep -rnIE --exclude='*.md' '%s' %s | grep -v -e --no-remove]]):format(INSTALLS, paths))))
  end

  it('has --no-remove on its line, in every file', function()
    assert.equal('', unguarded 'Makefile $(ls -d .ci 2> /dev/null) src lua spec examples')
  end)

  it('is found however it is written', function()
    local p = P.new(0)
    finally(function() p:close() end)
    for _, command in ipairs { 'sudo apt %s curl', 'apt-get -qq -c "$file" %s -y curl', 'run_apt %s $packages', 'RUN apt-get -y %s \\' } do
      assert.not_equal('', unguarded(p:write('script', command:format 'install')), command)
    end
  end)
end)
