-- `make test-dist`: a user without root or a compiler installs each package of `make dist` from its file, on minimal Debian 12 and 13.
local P, follow_tutorial = require 'spec.support.processes', require 'spec.support.tutorial'

local ROOTS, HOME = assert(os.getenv 'DIST_ROOTS'), '/home/nobody'
-- The commands of lua/help/installing.md, and where they put the binary.
local PACKAGES = {
  { name = 'archive', install = 'tar -xzf ~/dist/tidelock-*-linux-*.tar.gz --strip-components=1', binary = 'bin/tidelock' },
  { name = 'npm', install = 'npm install --offline --no-audit ~/dist/tidelock-linux-*.tgz', binary = 'node_modules/.bin/tidelock' },
  { name = 'wheel', install = 'python3 -m venv . && bin/pip install --no-index ~/dist/tidelock_bin-*.whl', binary = 'bin/tidelock' },
}

local function must(command, ...)
  local status, said = P.sh('(' .. command:format(...) .. ') 2>&1')
  assert.equal(0, status, said)
  return said
end

describe('the archive of the website', function()
  it('has the pages, the recordings and the lab in one folder', function()
    local files = must 'tar -tzf build/dist/tidelock-*-site.tar.gz'
    for _, path in ipairs { 'index.html', 'manual/tutorial.html', 'demos/failover.html', 'lab/lab.wasm' } do
      assert.matches('-site/' .. path .. '\n', files, 1, true)
    end
  end)

  it('has the portable release, and a source archive with every file of the repository', function()
    local p = P.new(0)
    finally(function() p:close() end)
    must('tar -xzf build/dist/tidelock-*-site.tar.gz --strip-components=1 -C %s', p.dir)
    must('cmp build/dist/tidelock-*-linux-*.tar.gz %s/tidelock-*-linux-*.tar.gz', p.dir)
    must('tar -tzf %s/tidelock-*-source.tar.gz | cut -d / -f 2- > %s', p.dir, p:path 'packed')
    assert.equal('', must('{ git ls-files 2> /dev/null || find src spec -name README.md; } | grep -vxFf %s; test $? = 1', p:path 'packed'))
  end)
end)

for _, suite in ipairs { 'bookworm', 'trixie' } do
  describe(suite, function()
    local root, p = ROOTS .. '/' .. suite, nil

    local function as_nobody(command) return ('sh %s/as_nobody.sh %s %s %s'):format(p.dir, root, p.dir, command) end
    local function shell(script) return must('%s', as_nobody('sh -e ' .. p:write('script.sh', script))) end

    local function prepare()
      p = P.new(3)
      p.times = '--heartbeat 50 --election 1000'
      must('cp spec/platform/as_nobody.sh examples/kv.lua %s && mkdir %s/bin && chown nobody %s', p.dir, p.dir, p.dir)
    end

    setup(function()
      local home = root .. HOME
      must('rm -rf %s && mkdir -p %s && cp -r build/dist %s', home, home, home)
      must('cp %s %s/unpackaged && chown -R nobody %s', P.BIN, home, home)
    end)

    it("has no compiler, and lacks tidelock's libraries", function()
      prepare()
      finally(function() p:close() end)
      local said = shell 'id -un; ! command -v cc gcc clang make && ldd ~/unpackaged && ! /sbin/ldconfig -p | grep libedit'
      assert.matches('^nobody\n', said)
      for _, name in ipairs { 'libev', 'libaio', 'libwslay', 'libmpfr' } do assert.matches(name .. '%.so%S* => not found', said) end
    end)

    for _, package in ipairs(PACKAGES) do
      describe(package.name, function()
        local prefix = HOME .. '/' .. package.name
        local binary = prefix .. '/' .. package.binary

        setup(function()
          prepare()
          shell(('mkdir %s; cd %s; %s'):format(prefix, prefix, package.install))
          p:close()
        end)
        before_each(function()
          prepare()
          p.binary = p:write('bin/tidelock', ('#!/bin/sh\nexec %s "$@"\n'):format(as_nobody(binary)))
          must('chmod +x %s', p.binary)
        end)
        after_each(function() p:close() end)

        it('runs the tutorial', function() assert.equal('', follow_tutorial(p)) end)

        it('runs a demo', function() p:says('demo failover < /dev/null', 0) end)

        it('runs dev, and serves the lab', function()
          if package.name == 'npm' then p.binary = as_nobody(('env -C %s npx --offline tidelock'):format(prefix)) end
          p:background('dev ' .. p:path 'kv.lua', 'dev')
          p:background('lab --json --port ' .. p.ports[1], 'lab')
          p:wait('dev and the lab', function() return p:read 'dev.said':find 'TIDELOCK_TO=.*\n' and p:read 'lab.said':find 'url' end)
          p:says('call kv.set a 1 --to ' .. p:read 'dev.said':match 'TIDELOCK_TO=(%S+)', 0)
          must('curl -fsS 127.0.0.1:%d/page/lab.wasm | cmp - build/lab/src/web/lab.wasm', p.ports[1])
        end)

        it('forms a cluster over TLS with nodes built from source, and imports UTF-16', function()
          local packaged, key = p.binary, ' --cluster-key ' .. p:path 'key'
          p:says('key new key', 0)
          p.as_typed = true -- each node must create its own directory, because the first runs as another user
          for id, program in ipairs { packaged, P.BIN, P.BIN } do
            p.binary = program
            p:start(id, 'n' .. id, ('--key %s --machine %s --cluster %s'):format(p:path 'key', p:path 'kv.lua', p.line))
          end
          p.binary = packaged
          p:says('init' .. key, 0)
          p:says('status --wait --timeout 60000' .. key, 0, 'all 3 nodes are up')
          for id, city in ipairs { 'Zürich', '東京' } do
            p:wait('a transfer', function() return p:run('transfer ' .. id .. key) == 0 end)
            must([[printf 'key,value\ncity,%s\n' | iconv -f UTF-8 -t UTF-16 > %s]], city, p:path(id .. '.csv'))
            p:says(('import kv.rows %d.csv --encoding utf-16 --replace %s'):format(id, key), 0)
            for _, port in ipairs(p.ports) do p:says(('query kv.get city --to 127.0.0.1:%d %s'):format(port, key), 0, city) end
          end
          p:wait('equal digests', function()
            local states = {}
            for at, digest in p:says('status --json' .. key, 0):gmatch '"applied":(%d+).-"digest":"(%x+)"' do
              states[#states + 1] = at .. digest
            end
            return #states == 3 and states[1] == states[2] and states[2] == states[3]
          end)

          -- Red Hat and SUSE have no /usr/lib/ssl, where Debian's OpenSSL looks for authorities.
          must('%s key cert key > %s && %s token add anna --role read --to 127.0.0.1:%d %s > %s 2> /dev/null', packaged, p:path 'ca.crt',
            packaged, p.ports[1], key, p:path 'token')
          local query = ('query kv.get city --to 127.0.0.1:%d --tls-ca system --token-file token'):format(p.ports[2])
          p:says(query .. ' --timeout 1s', 3, 'does not trust')
          p.binary = ([[unshare --mount sh -ec 'mount -t tmpfs tmpfs %s/usr/lib/ssl; mount --bind %s %s; exec "$0" "$@"' %s]])
            :format(root, p:path 'ca.crt', root .. '/etc/ssl/certs/ca-certificates.crt', packaged)
          p:says(query, 0, '東京')
        end)

        it('loads a Lua C module and its own libraries, each with a licence', function()
          p:write('answer.c', '#include <lua.h>\nint luaopen_answer(lua_State *L) { lua_pushinteger(L, 42); return 1; }\n')
          must('cd %s && $CC -shared -fPIC $(pkg-config --cflags luajit) -o answer.so answer.c', p.dir)
          p:write('load.lua', [[assert(require 'answer' == 42)
            local libedit = require 'ffi'.load 'libedit.so.2'
            io.write(io.open '/proc/self/maps':read '*a')]])
          local own, system = {}, {}
          for folder, name in p:says('run load.lua', 0):gmatch '(/%S+)/(lib[%w_]+%.so%S*)' do
            if folder:find(prefix, 1, true) == 1 then own[name] = folder else system[name:match '^[^.]+'] = true end
          end
          assert.same({ libc = true, libm = true, libgcc_s = true }, system)
          assert.truthy(own['libedit.so.2'])
          for name, folder in pairs(own) do
            shell(([[cd %s/../../share/doc/tidelock; test -s "$(awk '$2 == "lib/tidelock/%s" { print $4 }' README.md)"]]):format(folder, name))
          end
        end)

        if package.name == 'npm' then
          it('installs beside the client', function()
            shell(([[cd %s; npm install --offline --no-audit ~/dist/tidelock-[0-9]*.tgz; npx --offline tidelock version
              node --input-type=module -e 'import { connect } from "tidelock"']]):format(prefix))
          end)
        elseif package.name == 'wheel' then
          it('installs beside the client', function()
            shell(('cd %s; bin/pip install --no-index --no-deps ~/dist/tidelock-*.whl; bin/tidelock version; '
              .. 'test -f lib/python*/site-packages/tidelock/__init__.py'):format(prefix))
          end)
        end
      end)
    end
  end)
end
