-- How `make` provides packages: it never removes one, and unpacks those that apt cannot install. Most cases use a mock of apt;
-- `make test-fresh` with WHO=nobody and WHO=nginx uses the real one with Debian's packages.
local P = require 'spec.support.processes'

-- The packages in $CONFLICTS cannot be installed beside nginx-extras, which is on hold if $HOLD is set. The texts are those of apt 2.6,
-- or of apt 3.3 with HOLD=3. libev-dev needs a newer libev4 than is installed, and $ALSO is one more line of the plan.
local APT = [[#!/bin/sh
packages=$(printf '%s\n' "$@" | grep -vE '^(-|install$|download$|update$|[A-Za-z]*::)' | sed 's/=.*//' | paste -sd ' ')
if [ "$1" != --simulate ]; then
  echo "$1${packages:+ $packages}" >> "$COMMANDS"
  echo "$* APT_CONFIG=$APT_CONFIG LD_LIBRARY_PATH=$LD_LIBRARY_PATH" > "$COMMANDS.$1"
fi
case $1 in
  update)
    [ -z "$DEAD_SOURCE$OFFLINE" ] || { echo 'E: Failed to fetch the lists'; exit 100; }
    exit 0 ;;
  download)
    [ -z "$NO_DOWNLOAD" ] || { echo 'E: Failed to fetch'; exit 100; }
    for package in $packages; do touch "${package}_1_all.deb"; done
    exit 0 ;;
  install)
    [ -z "$LOCKED" ] || echo "$*" | grep -q Lock::Timeout || { echo 'E: Could not get lock /var/lib/dpkg/lock-frontend.'; exit 100; }
    exit 0 ;;
esac
[ -z "$OFFLINE" ] || { echo 'E: Unable to locate package'; exit 100; }
case $* in
  *status=/dev/null*) CONFLICTS= ;;
  *ignore-hold*) HOLD= ;;
esac
for package in $CONFLICTS; do
  echo " $packages " | grep -q " $package " || continue
  if [ "$HOLD" = 3 ]; then
    printf '%s\n' 'E: Unable to satisfy dependencies. Reached two conflicting assignments:' '   1. nginx-extras:amd64=1 is selected for install'
    exit 100
  elif [ -n "$HOLD" ]; then
    printf '%s\n' 'The following packages have unmet dependencies:' ' nginx-extras : Depends: libnginx-mod-http-lua' \
      'E: Error, pkgProblemResolver::Resolve generated breaks, this may be caused by held packages.'
    exit 100
  elif echo "$*" | grep -q no-remove; then
    printf '%s\n' 'The following packages will be REMOVED:' '  nginx-extras' 'The following NEW packages will be installed:' "  $package" \
      'E: Packages need to be removed but remove is disabled.'
    exit 100
  fi
done
for package in $packages; do
  case $package in
    libev-dev) printf '%s\n' 'Inst libev4 [4.32] (4.33 Debian)' 'Inst libev4:i386 [4.32] (4.33 Debian)' 'Conf libev4 (4.33 Debian)' ;;
    libluajit-5.1-dev) echo 'Inst libluajit-5.1-2 (2.1 Debian)' ;;
    lua-busted) echo 'Inst libyaml-dev (0.2 Debian)' ;;
    libmsgpack-c-dev) echo "E: Unable to locate package $package"; exit 100 ;;
    libmsgpack-dev) echo 'Inst libboost-dev (1.74 Debian)' ;;
  esac
  echo "Inst $package (4.33 Debian)"
done
echo "$ALSO"
]]

-- dpkg -x ARCHIVE FOLDER. Its libev is a real library, with an absolute link as some of Debian's have.
local DPKG = [[#!/bin/sh
lib=$3/usr/lib/x86_64-linux-gnu
mkdir -p "$3/usr/bin" "$lib/pkgconfig"
case ${2##*/} in
  luajit_*) install /dev/null "$3/usr/bin/luajit" ;;
  libluajit-5.1-dev_*)
    touch "$lib/libluajit-5.1.a"
    printf '%s\n' prefix=/usr 'libdir=${prefix}/lib/x86_64-linux-gnu' 'Name: LuaJIT' 'Description: a mock' 'Version: 2.1' \
      'Cflags: -I${prefix}/include' > "$lib/pkgconfig/luajit.pc" ;;
  libev4_*) echo 'int absent(void) { return 7; }' | $CC -shared -fPIC -Wl,-soname,libabsent.so.4 -o "$lib/libabsent.so.4" -x c - ;;
  libev-dev_*)
    echo 'int absent(void);' | install -D /dev/stdin "$3/usr/include/x86_64-linux-gnu/absent.h"
    ln -s /lib/x86_64-linux-gnu/libabsent.so.4 "$lib/libabsent.so" ;;
  libmsgpack-dev_*) install -D /dev/null "$3/usr/include/packed.h" ;;
  tzdata_*) install -D /dev/null "$3/usr/share/zoneinfo/UTC" ;;
esac
]]

-- `show` prints what the build and the programs of its recipes find. The program needs the mock of libev, and exits with 7.
local SHOW = [[
show: build/.build-deps
	@echo "links $$(realpath --relative-to=. $(LUAJIT_LIBS))"
	@echo "runs $$(command -v luajit)"
	@echo "searches $$PATH"
	@echo "loads $$LD_LIBRARY_PATH"
	@pkg-config --exists luajit && echo 'pkg-config knows it'
build/release/program: build/.build-deps
	@mkdir -p $(@D)
	@printf '#include <absent.h>\nint main(void) { return absent(); }\n' | $(CC) $(LDFLAGS_ALL) -o $@ -x c - -labsent
]]

local LUAJIT = 'luajit.pc:LuaJIT:libluajit-5.1-dev'
local LIBEV = 'absent.h:libev:libev-dev'
local MSGPACK = 'packed.h:msgpack-c:libmsgpack-c-dev|libmsgpack-dev'
local DOWNLOAD_LUAJIT = 'download libluajit-5.1-2 libluajit-5.1-dev luajit\n'
local ADVICE = 'Install them: sudo apt-get install -y --no-install-recommends --no-remove '
local USER = 'USER_ID=1000 CONFLICTS= '

describe('make', function()
  local p, tree

  -- Returns the exit status, the output, and the commands that apt-get received. The user is root, unless USER_ID says otherwise.
  -- pkg-config may be an unpacked one, which needs its library.
  local function make(needs, goal, environment)
    p:write('commands', '')
    local status, said = P.sh(([[cd '%s' && env -i PATH=%s:"$PATH" COMMANDS=%s PKG_CONFIG_LIBDIR=/absent LD_LIBRARY_PATH="$LD_LIBRARY_PATH" \
      CC="$CC" CONFLICTS='libluajit-5.1-dev luajit' %s \
      make -f Makefile -f ../show.mk -o build/.luajit BUILD_NEEDS='%s' build/.build-deps %s 2>&1]])
      :format(tree, p:path 'mock', p:path 'commands', environment or '', needs, goal))
    return status, said, p:read 'commands'
  end

  local function exists(path) return P.sh(("test -e '%s/%s'"):format(tree, path)) == 0 end

  local function run(program) return (P.sh(("env -i '%s' 2> /dev/null"):format(program))) end

  local function assert_says(said, ...)
    for _, part in ipairs { ... } do assert.matches(part, said, 1, true) end
  end

  before_each(function()
    p = P.new(0)
    tree = p:path 'tree'
    assert.equal(0, (P.sh(('mkdir %s %s && cp --parents Makefile $(find src -name "*.mk") spec/lint.mk src/package/*.sh %s')
      :format(tree, p:path 'mock', tree))))
    p:write('mock/apt-get', APT)
    p:write('mock/apt-config', '#!/bin/sh\necho status=/dev/null\n')
    p:write('mock/dpkg', DPKG)
    p:write('mock/id', '#!/bin/sh\necho ${USER_ID:-0}\n')
    p:write('mock/sudo', '#!/bin/sh\n[ "$1" = -n ] || echo "sudo asks for a password" >> "$COMMANDS"\nexit 1\n')
    p:write('mock/systemctl', '#!/bin/sh\n[ "$1" != cat ] || exec test "$2" = "$OWN_UNIT"\necho "systemctl $*" >> "$COMMANDS"\n')
    p:write('show.mk', SHOW)
    assert.equal(0, (P.sh(('chmod +x %s/*'):format(p:path 'mock'))))
  end)
  after_each(function() p:close() end)

  it('gives recipes the paths of the environment unchanged, and the checkers', function()
    local _, said = make('', 'show', [[LD_LIBRARY_PATH='$ORIGIN/lib']])
    assert_says(said, 'loads $ORIGIN/lib\n', '/build/tools/bin')
  end)

  describe('as root', function()
    it('prints what apt will install and upgrade, keeps changed configuration files, and unpacks nothing', function()
      local status, said, commands = make(LUAJIT .. ' ' .. LIBEV, '', 'CONFLICTS=')
      assert.same({ 0, 'update\ninstall libluajit-5.1-dev libev-dev\n' }, { status, commands }, said)
      assert_says(said, '\napt will install: libluajit-5.1-2 libluajit-5.1-dev libev-dev\napt will upgrade: libev4 libev4:i386\n')
      assert_says(p:read 'commands.install', '--no-remove', '--force-confold')
      assert.is_false(exists 'build/unpacked')
    end)

    it('only unpacks a package of which it needs C files, also for a library that it installs', function()
      local status, said, commands = make(MSGPACK, 'system-libraries')
      assert.same({ 0, 'update\ndownload libmsgpack-dev\n' }, { status, commands }, said)
      assert.same({ true, false }, { exists 'build/unpacked/include/packed.h', exists 'build/lib/tidelock' })
      assert.equal('', (select(3, make(MSGPACK, '-B system-libraries'))))
    end)

    it('continues after a dead source, but names it if apt has no lists', function()
      assert.equal(0, (make(LIBEV, '', 'DEAD_SOURCE=1')))
      for _, needs in ipairs { LIBEV, MSGPACK } do
        for _, user in ipairs { '', USER } do
          local status, said = make(needs, '-B', user .. 'OFFLINE=1')
          assert.equal(2, status)
          assert_says(said, 'apt-get update failed', 'E: Failed to fetch the lists')
        end
      end
    end)

    it("shows apt's reason if it offers none of the choices", function()
      local status, said = make('absent:libmsgpack-c-dev|libmsgpack-c-dev', '')
      assert.equal(2, status)
      assert_says(said, 'apt offers none of', 'E: Unable to locate package libmsgpack-c-dev')
    end)

    it('waits for the lock of dpkg, and says so', function()
      local status, said = make(LIBEV, '', 'LOCKED=1')
      assert.equal(0, status, said)
      assert_says(said, 'another program is installing packages; waiting')
    end)

    it('disables a server that it has installed, unless the user had a unit of that name', function()
      local _, said, commands = make('absent:nginx absent:haproxy', '', 'OWN_UNIT=nginx')
      assert.equal('update\ninstall nginx haproxy\nsystemctl disable --now haproxy\n', commands, said)
    end)
  end)

  describe('without root', function()
    it('unpacks what is missing, with the upgrade that its headers need, and keeps no lists', function()
      local status, said, commands = make(LIBEV .. ' ' .. MSGPACK, '', USER)
      assert.same({ 0, 'update\ndownload libev4 libev-dev libmsgpack-dev\n' }, { status, commands }, said)
      assert_says(p:read 'commands.update', 'APT_CONFIG=' .. tree .. '/build/download/')
      assert_says(p:read 'commands.download', 'libev4=4.33')
      assert.is_false(exists 'build/download')
    end)

    it('links a program that runs outside make, through a link, after a move, and once it is installed', function()
      local status, said = make(LIBEV, 'build/release/program', USER)
      assert.equal(0, status, said)
      assert(os.rename(tree, p:path 'moved tree'))
      tree = p:path 'moved tree'
      P.sh(("ln -s '%s/build/release/program' %s"):format(tree, p:path 'link'))
      assert.equal(7, run(p:path 'link'))

      status, said = P.sh(("cd '%s' && install -D build/release/program ../prefix/bin/program && "
        .. 'sh src/package/bundle.sh build/release/program ../prefix/lib/tidelock'):format(tree))
      assert.equal(0, status, said)
      assert_says(said, 'get no security updates from the system: libabsent.so.4\n', 'libtidelock was not installed')
      P.sh(("rm -r '%s'"):format(tree))
      assert.equal(7, run(p:path 'prefix/bin/program'))
    end)

    it('adds to what it has unpacked, and finds the time zones there', function()
      assert.equal(0, (make(LIBEV, '', USER)))
      assert.equal(0, (make('absent:tzdata', '-B', USER)))
      local status, said, commands = make(LIBEV .. ' zoneinfo:tzdata', [[-B --eval='zones: ; @echo "[$$TZDIR]"' zones]], USER)
      assert.same({ 0, '' }, { status, commands }, said)
      assert_says(said, '[' .. tree .. '/build/unpacked/share/zoneinfo]')
    end)

    it('finds what it has unpacked with any SHELL', function()
      local status, said = make(LIBEV, 'SHELL=/bin/bash build/release/program', USER)
      assert.equal(0, status, said)
    end)

    it('uninstalls only the libraries that it has bundled', function()
      assert.equal(0, (make(LIBEV, 'build/release/program', USER)))
      P.sh(('cd %s && sh src/package/bundle.sh build/release/program ../prefix/lib/tidelock'):format(tree))
      p:write('prefix/lib/tidelock/libmine.so', '')
      assert.equal(0, (make(LIBEV, 'uninstall PREFIX=../prefix', USER)))
      assert.equal('libmine.so\n', (select(2, P.sh('ls ' .. p:path 'prefix/lib/tidelock'))))
    end)

    it('makes no bundle for the tools of the tests', function()
      local status, said, commands = make('absent:lua-busted', '', USER)
      assert.same({ 0, 'update\ndownload libyaml-dev lua-busted\n' }, { status, commands }, said)
      assert.is_false(exists 'build/lib/tidelock')
    end)

    it('completes an unpacking that was interrupted', function()
      assert.equal(0, (make(LIBEV, '', USER)))
      P.sh(('cd %s/build && rm .build-deps && cp -a unpacked unpacked.new && rm -r unpacked/lib'):format(tree))
      local status, said, commands = make(LIBEV, 'build/release/program', USER)
      assert.same({ 0, '' }, { status, commands }, said)
      assert.equal(7, run(tree .. '/build/release/program'))
    end)

    it('never unpacks the C library, and advises the command', function()
      for _, line in ipairs { 'Inst libc6 [2.36-8] (2.36-9 Debian)', 'Inst libc6-dev (2.36-9 Debian)' } do
        local status, said, commands = make(LIBEV, '', ('%s ALSO=%q'):format(USER, line))
        assert.same({ 2, 'update\n' }, { status, commands }, said)
        assert_says(said, 'C library', ADVICE .. 'libev-dev\n')
      end
    end)

    it('does not take c-ares for the C library', function()
      local status, said, commands = make(LIBEV, '', USER .. 'ALSO="Inst libc-ares2 (1.18 Debian)"')
      assert.same({ 0, 'update\ndownload libev4 libev-dev libc-ares2\n' }, { status, commands }, said)
    end)

    it('advises the command for a target whose packages work only if they are installed', function()
      for _, goal in ipairs { 'build/.lab-deps LAB_NEEDS=/absent:libev-dev', '-B system-libraries BUILD_NEEDS=' .. LIBEV } do
        local status, said, commands = make('', goal, USER)
        assert.same({ 2, 'update\n' }, { status, commands }, said)
        assert_says(said, ADVICE .. 'libev-dev\n')
      end
    end)

    it('lets root replace what it has unpacked, and loses nothing if that fails', function()
      local needs = LIBEV .. ' ' .. MSGPACK
      assert.equal(0, (make(needs, 'build/release/program', USER)))
      assert.equal(2, (make(needs, 'system-libraries', 'CONFLICTS=libev-dev')))
      assert.equal(7, run(tree .. '/build/release/program'))
      local status, said, commands = make(needs, 'system-libraries')
      assert.same({ 0, 'update\ninstall libev-dev\ndownload libmsgpack-dev\n' }, { status, commands }, said)
      assert.same({ false, false }, { exists 'build/lib', exists 'build/unpacked/include/absent.h' })
    end)

    it('leaves nothing that a later run would use if the download fails', function()
      local status, said = make(LUAJIT, '', USER .. 'NO_DOWNLOAD=1')
      assert.equal(2, status)
      assert_says(said, 'apt-get download failed', 'E: Failed to fetch')
      assert.is_false(exists 'build/unpacked')
      assert.equal(0, (make(LUAJIT, 'show', USER)))
    end)
  end)

  describe('beside conflicting packages', function()
    for case, environment in pairs {
      ['would remove a package'] = '',
      ['would break a held package'] = 'HOLD=1',
      ['3 would break a held package'] = 'HOLD=3',
    } do
      it('unpacks LuaJIT if apt ' .. case .. ', installs the rest, and uses it in the same run', function()
        local status, said, commands = make(LUAJIT .. ' ' .. LIBEV, 'show', environment)
        assert.same({ 0, 'update\ninstall libev-dev\n' .. DOWNLOAD_LUAJIT }, { status, commands }, said)
        assert_says(said, ' nginx-extras', 'links build/unpacked/lib/libluajit-5.1.a\n', 'runs ' .. tree .. '/build/unpacked/bin/luajit\n',
          'loads ' .. tree .. '/build/unpacked/lib', 'pkg-config knows it')
      end)
    end

    it('keeps the unpacked LuaJIT when the folder has moved, and hides it from the servers that apt restarts', function()
      assert.equal(0, (make(LUAJIT, '')))
      assert(os.rename(tree, p:path 'another tree'))
      tree = p:path 'another tree'
      local status, said, commands = make(LUAJIT .. ' ' .. LIBEV, '-B show')
      assert.same({ 0, 'update\ninstall libev-dev\n' }, { status, commands }, said)
      assert_says(p:read 'commands.install', 'LD_LIBRARY_PATH=\n')
      assert_says(said, 'links build/unpacked/lib/libluajit-5.1.a\n', 'runs ' .. tree .. '/build/unpacked/bin/luajit\n')
    end)

    it('unpacks only the interpreter if the build has a LuaJIT of its own', function()
      local status, said, commands = make('absent-command:luajit', '')
      assert.same({ 0, 'update\ndownload luajit\n' }, { status, commands }, said)
      assert.same({ true, false }, { exists 'build/unpacked/bin/luajit', exists 'build/lib/tidelock' })
    end)

    it('downloads nothing with INSTALL=no, and advises no command that would fail', function()
      for _, needs in ipairs { LUAJIT, LUAJIT .. ' ' .. LIBEV .. ' ' .. MSGPACK } do
        for _, user in ipairs { '', 'USER_ID=1000' } do
          local status, said, commands = make(needs, 'INSTALL=no', user)
          assert.same({ 2, '' }, { status, commands }, said)
          assert_says(said, '\n  nginx-extras\n', 'Without INSTALL=no, make unpacks libluajit-5.1-dev')
          assert.not_matches('Install them:[^\n]*luajit', said)
        end
      end
    end)

    it('stops if the package works only when it is installed, and names the packages in the way', function()
      for _, package in ipairs { 'clang', 'clang|clang-other' } do
        local status, said, commands = make('', ("build/.lab-deps LAB_NEEDS='/absent:%s'"):format(package), 'CONFLICTS="clang clang-other"')
        assert.same({ 2, 'update\n' }, { status, commands }, said)
        assert_says(said, 'apt cannot install clang, because that would remove or break these packages:\n  nginx-extras\nmake never')
      end
    end)

    it('refuses to install or package a library with the unpacked LuaJIT, until the conflict is gone', function()
      assert.equal(0, (make(LUAJIT, '')))
      for _, goal in ipairs { 'install', 'install-library', 'install-test-library', 'deb', 'dist' } do
        local status, said = make(LUAJIT, '-j1 DESTDIR=installed ' .. goal)
        assert.equal(2, status)
        assert_says(said, 'cannot install or package libtidelock', 'nginx-extras')
        assert.same({ false, true }, { exists 'installed', exists 'build/unpacked/bin/luajit' })
      end
      assert.equal(0, (make(LUAJIT, 'system-libraries', 'CONFLICTS=')))
      assert.is_false(exists 'build/unpacked')
    end)
  end)

  -- It has a root of its own, with a local archive, and never runs dpkg.
  describe('with the real apt', function()
    local NO_APT = P.sh 'command -v apt-get' ~= 0 and 'this machine has no apt'
    local NEED = LIBEV .. '|libev-other-dev'
    local BROWSER = 'Package: browser\nVersion: 1\nStatus: install ok unpacked\nDepends: fonts,\n more-fonts\n'
    local INSTALLED = 'Status: install ok installed\n'

    local function stanzas(list) return table.concat(list, 'Architecture: all\n\n') .. 'Architecture: all\n' end

    -- Prepares a system that has these packages, and returns the environment for it.
    local function system(...)
      assert.equal(0, (P.sh(('cd %s && rm mock/apt-* && mkdir -p archive root/etc/apt root/var/lib/apt/lists root/var/cache/apt')
        :format(p.dir))))
      local hash = select(2, P.sh('sha256sum ' .. p:write('archive/any.deb', 'x'))):match '%x+'
      local file = ('Version: 2\nFilename: ./any.deb\nSize: 1\nSHA256: %s\n'):format(hash)
      p:write('archive/Packages', stanzas {
        'Package: libev-dev\nDepends: libev4 (= 2)\n' .. file,
        'Package: libev4\nDepends: base\n' .. file,
        'Package: base\n' .. file,
      })
      p:write('root/etc/apt/sources.list', ('deb [trusted=yes] copy:%s ./\n'):format(p:path 'archive'))
      local status = p:write('status', stanzas { ... })
      local settings = ('Dir "%s"; Dir::State::status "%s"; Debug::pkgDPkgPM "true";\n'):format(p:path 'root', status)
      return 'APT_CONFIG=' .. p:write('apt.conf', settings)
    end

    for who, user in pairs { ['as root'] = '', ['without root'] = USER } do
      it('unpacks only what is missing beside a broken package, ' .. who, function()
        if NO_APT then return pending(NO_APT) end
        local status, said = make(NEED, '', user .. system(BROWSER, 'Package: libev4\nVersion: 2\nDepends: base\n' .. INSTALLED))
        assert.same({ 0, 'libev-dev\n' }, { status, p:read 'tree/build/unpacked/packages' }, said)
      end)

      it('names a library that is newer than its headers, ' .. who, function()
        if NO_APT then return pending(NO_APT) end
        local status, said = make(NEED, '', user .. system('Package: libev4\nVersion: 3\n' .. INSTALLED))
        assert.equal(2, status)
        assert.matches('apt cannot provide all of these: libev%-dev\n.*Depends: libev4 %(= 2%) but 3 is', said)
      end)
    end

    it('names the broken package if it keeps apt from installing', function()
      if NO_APT then return pending(NO_APT) end
      local status, said = make('', 'build/.lab-deps LAB_NEEDS=/absent:base', system(BROWSER))
      assert.equal(2, status)
      assert_says(said, 'browser : Depends: fonts', '--fix-broken')
    end)
  end)
end)

describe('a command of apt that installs packages', function()
  local INSTALLS = [[apt(-get|itude)?( +(-[cot] +[^ ]+|-[^ ]+))* +((re)?install|(dist-|full-)?upgrade|build-dep|satisfy) +[^ ]+]]

  -- Returns the lines of these files that have such a command without --no-remove, unless it only simulates.
  -- Prose is left out, because no program runs it.
  local function unguarded(paths)
    return (select(2, P.sh(([[grep -rnIE --exclude='*.md' '%s' %s | grep -v -e --no-remove -e --simulate]]):format(INSTALLS, paths))))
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
