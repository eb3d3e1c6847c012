-- The files that `make install` and `make deb` put beside the binary. One file has both, because they make the same pages below build/.
-- Needs: tools
local P = require 'spec.support.processes'

local p

after_each(function() p:close() end)

-- Runs make as from a shell of its own -> exit status, what it wrote
local function make(words)
  return P.sh(('env -u MAKEFLAGS -u MAKELEVEL -u MAKEOVERRIDES make -s %s PREFIX=/usr DESTDIR=%s 2>&1'):format(words, p.dir))
end

local function lines_of(command)
  local out = {}
  for line in select(2, P.sh(command)):gmatch '[^\n]+' do out[#out + 1] = line end
  return out
end

describe('an installed tree', function()
  it('has what the manual, three shells and editors look for, and uninstall takes all of it out', function()
    p = P.new(0)
    local status, said = make 'install'
    assert.equal(0, status, said)
    for _, file in ipairs { 'bin/tidelock', 'share/tidelock/examples/kv.lua', 'share/tidelock/lua/tidelock/types.lua',
      'include/tidelock.h', 'lib/libtidelock.so.0', 'lib/libtidelock-test.so.0', 'lib/libtidelock.a', 'lib/pkgconfig/tidelock.pc',
      'share/man/man1/tidelock.1', 'share/man/man7/tidelock-running.7', 'share/bash-completion/completions/tidelock',
      'share/zsh/site-functions/_tidelock', 'share/fish/vendor_completions.d/tidelock.fish' } do
      assert.truthy(io.open(p:path('usr/' .. file)), file)
    end
    local topics = [[for _, t in ipairs(require "tidelock.pages".topics()) do print(t) end]]
    assert.equal(#lines_of(("%s run -e '%s' | sort -u"):format(P.BIN, topics)), #lines_of('ls ' .. p:path 'usr/share/man/man7'))
    assert.same({}, lines_of(('cd %s && groff -man -wall -K utf8 -T utf8 -Z man1/* man7/* 2>&1 > /dev/null'):format(p:path 'usr/share/man')))
    local page = select(2, P.sh(('groff -man -K utf8 -T ascii -P -c %s | sed "s/.\b//g"'):format(p:path 'usr/share/man/man1/tidelock.1')))
    assert.truthy(page:find('\n +%-%-data DIR\n +the data directory, which is created'), page:sub(1, 3000))
    assert.equal(0, (make 'uninstall'))
    assert.same({}, lines_of(('find %s ! -type d'):format(p:path 'usr')))
  end)
end)

local function sh(command)
  local status, said = P.sh('(' .. command .. ') 2>&1')
  assert.equal(0, status, said)
  return said
end

describe("root's make install", function()
  -- Without the sources, the build fails.
  it('returns build/ to the owner of the source also after a failure, but not the staged files', function()
    p = P.new(0)
    if sh 'id -u' ~= '0\n' or P.sh('chown 65534 ' .. p.dir) ~= 0 then return pending 'only root may give a file away' end
    sh(('cp --parents Makefile $(find src -name "*.mk") src/package/*.sh %s && mkdir -p %s'):format(p.dir, p:path 'build/stage/usr'))
    local function owners_after(options)
      P.sh(('cd %s && env -i PATH="$PATH" CC="$CC" make %s install BUILD_NEEDS= DESTDIR=build/stage 2>&1'):format(p.dir, options))
      return sh(('cd %s && stat -c %%u build build/stage/usr'):format(p.dir))
    end
    assert.equal('0\n0\n', owners_after '-n')
    assert.equal('65534\n0\n', owners_after '')
  end)
end)

-- Puts a value where the configuration has a comment.
local function set(config, key, value)
  local changed, count = config:gsub('%-%- (' .. key .. ' = )[^\n]*', function(left) return left .. value .. ',' end)
  assert.equal(1, count, key)
  return changed
end

describe('the Debian package', function()
  it('has all that a node needs, and leaves its data at a purge', function()
    p = P.new(1)
    sh 'env -u MAKEFLAGS -u MAKELEVEL -u MAKEOVERRIDES DPKG_DEB_COMPRESSOR_LEVEL=0 make -s deb TUNED=no' -- xz and training are slow
    local file = sh('ls ' .. P.BIN:gsub('[^/]+$', 'deb/tidelock_*.deb')):match '%S+'
    sh(('dpkg-deb -x %s %s && dpkg-deb -e %s %s'):format(file, p.dir, file, p:path 'scripts'))
    local needs = sh(('dpkg-deb -f %s Depends'):format(file))
    assert.truthy(needs:find('libc6 (>= ', 1, true) and needs:find('libev4', 1, true) and needs:find('libedit2, tzdata', 1, true), needs)
    assert.truthy(needs:find('libmpfr6', 1, true), needs)
    assert.falsy(io.open(p:path 'usr/include/tidelock.h'))
    local shared, dev = file:gsub('tidelock_', 'libtidelock0_'), file:gsub('tidelock_', 'libtidelock-dev_')
    assert.matches('libluajit%-5.1%-2', sh(('dpkg-deb -f %s Depends'):format(shared)))
    assert.matches('^libtidelock0 %(= ', sh(('dpkg-deb -f %s Depends'):format(dev)))
    sh(('dpkg-deb -x %s %s && dpkg-deb -x %s %s'):format(shared, p.dir, dev, p.dir))
    assert.equal('5\n', sh('cd ' .. p.dir .. [[ && lib=$(dirname usr/lib/*/libtidelock.so) && $CC usr/share/tidelock/examples/embed/counter.c \
      -Iusr/include -L$lib $(PKG_CONFIG_PATH=$lib/pkgconfig pkg-config --cflags --libs tidelock) && LD_LIBRARY_PATH=$lib ./a.out]]))
    local unit = p:read 'lib/systemd/system/tidelock.service'
    assert.equal('/usr/bin/tidelock start --config /etc/tidelock/node.lua', unit:match 'ExecStart=([^\n]*)')
    assert.equal('/bin/kill', unit:match 'ExecReload=(%S*)')
    assert.matches(', procps,', needs) -- which has /bin/kill
    sh('test -x ' .. p.dir .. p:read('lib/systemd/system/tidelock-backup.service'):match 'ExecStart=(%S+)')
    assert.matches('OnCalendar=', p:read 'lib/systemd/system/tidelock-backup.timer')

    assert.falsy(io.open(p:path 'scripts/conffiles')) -- dpkg asks nothing about what the operator changed
    local first, upgrade = 'DPKG_ROOT=%s sh %s configure', 'DPKG_ROOT=%s sh %s configure 0.1'
    sh(first:format(p.dir, p:path 'scripts/postinst'))
    local config, address = p:read 'etc/tidelock/node.lua', '127.0.0.1:' .. p.ports[1]
    config = config:gsub("'/var/lib/tidelock'", ('%q'):format(p:path 'var/lib/tidelock'))
    config = set(set(config, 'id', 1), 'listen', ('%q'):format(address))
    config = set(set(config, 'key', ('%q'):format(p:path 'cluster.key')), 'cluster', ('%q'):format('1=' .. address))
    config = set(config, 'machine', ('{ %q }'):format(p:path 'usr/share/tidelock/examples/kv.lua'))
    p:write('etc/tidelock/node.lua', config)
    sh(upgrade:format(p.dir, p:path 'scripts/postinst'))
    assert.equal(config, p:read 'etc/tidelock/node.lua')
    p.binary = p:path 'usr/bin/tidelock'
    sh(('mkdir -p %s && cd / && %s key new %s'):format(p:path 'var/lib', p.binary, p:path 'cluster.key'))
    p:background('start --config ' .. p:path 'etc/tidelock/node.lua', 'node')
    local key = ' --cluster-key ' .. p:path 'cluster.key'
    p:says('init' .. key, 0)
    p:says('call kv.set colour teal' .. key, 0)

    local said = sh(('DPKG_ROOT=%s sh %s purge'):format(p.dir, p:path 'scripts/postrm'))
    assert.truthy(said:find('the data of this node stays', 1, true) and said:find('rm -r ' .. p:path 'var/lib/tidelock', 1, true), said)
    assert.falsy(io.open(p:path 'etc/tidelock/node.lua'))
    p:says('query kv.get colour' .. key, 0, 'teal')
    assert.truthy(io.open(p:path 'var/lib/tidelock/identity'))
  end)
end)
