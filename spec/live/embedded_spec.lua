-- libtidelock, as programs outside the checkout use it: built by pkg-config against installed files. The cases are in
-- spec/live/embedded/cases.c.
-- Needs: tools
local P = require 'spec.support.processes'

local installed, p

local function sh(command)
  local status, said = P.sh('(' .. command .. ') 2>&1')
  assert.equal(0, status, said)
  return said
end

-- Runs a command in a directory, where pkg-config and the loader find only the installed library.
local function outside(directory, command)
  local lib = installed:path 'lib'
  return sh(('cd %s && export PKG_CONFIG_PATH=%s/pkgconfig LD_LIBRARY_PATH=%s && %s'):format(directory, lib, lib, command))
end

local function compile(command) return outside(installed.dir, command) end

local function run(words) return outside(p.dir, ('timeout 120 %s/%s'):format(installed.dir, words)) end

describe('libtidelock', function()
  setup(function()
    installed = P.new(0)
    sh('env -u MAKEFLAGS -u MAKELEVEL -u MAKEOVERRIDES make -s install-library PREFIX=' .. installed.dir)
    sh('cp examples/embed/counter.c examples/embed/failover.c examples/kv.lua spec/live/embedded/cases.c ' .. installed.dir)
    -- An RPATH, unlike a RUNPATH, takes precedence over LD_LIBRARY_PATH.
    local sanitized = ('-fsanitize=address,undefined -Wl,--disable-new-dtags,-rpath,%s'):format(sh('realpath ' .. P.NODE_BUILD):match '[^\n]+')
    compile(('$CC -Wall -Werror -pthread %s -o cases cases.c $(pkg-config --cflags --libs tidelock)'):format(P.SANITIZED and sanitized or ''))
  end)
  teardown(function() installed:close() end)
  before_each(function() p = P.new(3) end)
  after_each(function() p:close() end)

  it('exports only the functions of its header, shared and static', function()
    local declared =
      compile "grep -oE '^[a-z].*[ *]tidelock_[a-z_]+\\(' include/tidelock.h | grep -oE 'tidelock_[a-z_]+\\($' | tr -d '(' | sort"
    assert.truthy(declared:find('tidelock_open\n', 1, true))
    assert.equal(declared, compile "nm -D --defined-only lib/libtidelock.so | awk '{ print $3 }' | sort")
    assert.equal(declared, compile "nm -g --defined-only lib/libtidelock.a | awk 'NF == 3 { print $3 }' | sort")
    assert.truthy(compile('readelf -d lib/libtidelock.so'):find('soname: [libtidelock.so.0]', 1, true))
  end)

  it('has a header that is valid C99 and C++', function()
    installed:write('version.c', '#include <tidelock.h>\nint main(void) { return !tidelock_version(); }\n')
    compile '$CC -std=c99 -pedantic -Wall -Wextra -Werror -fsyntax-only version.c $(pkg-config --cflags tidelock)'
    compile 'clang-22 -x c++ -std=c++11 -pedantic -Wall -Wextra -Werror -o version version.c $(pkg-config --cflags --libs tidelock)'
  end)

  -- Compilers accept designated initializers in C++11, but GCC only in the order of the members.
  it('has examples that also compile as C++11', function()
    sh 'clang-22 -x c++ -std=c++11 -Werror -Wno-c99-designator -Wreorder-init-list -fsyntax-only -Isrc/library examples/embed/*.c'
  end)

  for linking, flags in pairs {
    shared = '$(pkg-config --cflags --libs tidelock)',
    static = '$(pkg-config --cflags --static --libs tidelock | sed s/-ltidelock/-l:libtidelock.a/)',
  } do
    it('runs the examples, linked as a ' .. linking .. ' library', function()
      for name, lines in pairs { counter = 30, failover = 69 } do
        assert.is_true(tonumber(compile(('wc -l < %s.c'):format(name))) <= lines, name)
        compile(('$CC -std=c99 -Wall -Wextra -Werror -o %s %s.c %s'):format(name, name, flags))
        assert.equal(linking == 'shared', compile('readelf -d ' .. name):find('libtidelock', 1, true) ~= nil)
      end
      assert.equal('5\n', run 'counter')
      assert.equal('10\n', run 'counter')
      local said = run(('failover %s %s init'):format(installed:path 'kv.lua', p.line))
      assert.matches('closing node %d, the leader\n.*colour: "teal"\n.*shape: "round"\n$', said)
    end)
  end

  for _, case in ipairs {
    { 'answers', 'answers a call made right after open, in JSON and MessagePack, and refuses invalid ones by their callbacks' },
    { 'services', 'takes several services from files and strings, with what they require, and passes its log on' },
    { 'refusals', 'says why it does not open' },
    { 'held_runtime', 'holds the runtime by a setting' },
    { 'streams', 'gives live queries and watches one last callback, whenever they are cancelled' },
    { 'descriptor', 'can be driven by poll(2) alone' },
    { 'many_threads', 'gives each call of many threads exactly one callback' },
    { 'race_with_close', 'tells the truth about calls that race with close' },
    { 'race_with_failure', 'tells the truth about calls that race with a failing disk' },
    { 'close_in_callback', 'lets a callback call, poll and close' },
    { 'unpolled', 'bounds the answers of a program that does not poll, and serves it again afterwards #long' },
    { 'changed_directory', 'keeps its files when the program changes its working directory' },
    { 'member_without_cluster', "does not take the default of `cluster` for a member's new address" },
    { 'few_descriptors', 'refuses to open without enough descriptors, and leaves most of them to the program' },
    { 'trust_and_init', 'needs a trust option and tidelock_init with a port or `dial`, and neither without them' },
    { 'unformed', 'times requests out, and bounds them, while the cluster has not formed' },
  } do
    it(case[2], function() assert.equal('', run(('cases %s %s %s'):format(case[1], installed:path 'kv.lua', p.line))) end)
  end

  it('takes over a directory that joined a cluster by tidelock start', function()
    p:start(2, 'node2', ('--cluster 2=127.0.0.1:%d --machine %s'):format(p.ports[2], installed:path 'kv.lua'))
    p:wait('a write', function() return p:run 'call kv.set colour teal' == 0 end)
    p:says('members add 1=127.0.0.1:' .. p.ports[1], 0)
    p:start(1, 'data', '--join 127.0.0.1:' .. p.ports[2])
    p:wait('it has joined', function() return p:read('data.log'):find('listens on', 1, true) end)
    p:stop(1)
    assert.equal('', run(('cases joined none 127.0.0.1:%d'):format(p.ports[1])))
  end)

  it('forms a cluster with two nodes of tidelock start, and survives their kill -9', function()
    local key = ' --cluster-key ' .. p:path 'cluster.key'
    local function start(id)
      p:start(id, 'node' .. id, ('--key %s --cluster %s --machine %s'):format(p:path 'cluster.key', p.line, installed:path 'kv.lua'))
    end
    local function echoes(word)
      p:wait('a write', function() return p:run('call kv.set ask ' .. word .. key) == 0 end)
      p:wait('the echo of ' .. word, function() return select(2, p:run('query kv.get echo' .. key)):find(word, 1, true) end)
    end
    p:says('key new ' .. p:path 'cluster.key', 0)
    p.binary = ('env -C %s LD_LIBRARY_PATH=%s/lib %s'):format(p.dir, installed.dir, installed:path 'cases')
    p:background(('member %s %s'):format(installed:path 'kv.lua', p.line), 'member')
    p.binary = P.BIN
    start(2)
    start(3)
    echoes 'formed'
    p:transfer('2' .. key)
    p:stop(2, 'KILL')
    echoes 'without_the_leader'
    p:stop(3, 'KILL')
    start(2)
    echoes 'after_both'
    p:run('call kv.set ask stop' .. key)
    p:wait('the program ends', function() return P.sh('test -s ' .. p:path 'member.status') == 0 end)
    assert.equal('0\n', p:read 'member.said' .. p:read 'member.status')
  end)
end)
