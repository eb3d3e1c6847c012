-- tidelock.node and tidelock.test in a plain LuaJIT: outside the checkout, with only the rock and the installed libraries.
-- Needs: tools python
local P = require 'spec.support.processes'

local installed, p

local function sh(command)
  local status, said = P.sh('(' .. command .. ') 2>&1')
  assert.equal(0, status, said)
  return said
end

local function outside(command, libraries)
  return P.sh(("cd %s && LUA_PATH='%s/lua/?.lua;;' LD_LIBRARY_PATH=%s timeout 200 %s 2>&1")
    :format(p.dir, installed.dir, libraries or installed:path 'lib', command))
end

local function run(command)
  local status, said = outside(command)
  assert.equal(0, status, said)
  return said
end

describe('the rock in a plain LuaJIT', function()
  setup(function()
    installed = P.new(0)
    sh('env -u MAKEFLAGS -u MAKELEVEL -u MAKEOVERRIDES make -s install-library install-test-library PREFIX=' .. installed.dir)
    sh(('sh src/package/rock.sh 1.0 @/rock && python3 -m zipfile -e @/rock/tidelock-client-1.0-1.all.rock @'):gsub('@', installed.dir))
  end)
  teardown(function() installed:close() end)
  before_each(function() p = P.new(3) end)
  after_each(function() p:close() end)

  it('runs the specs of the examples under busted, with the results of tidelock test', function()
    sh('cp -r examples ' .. p.dir)
    local passed = sh(P.BIN .. ' test examples/spec'):match '(%d+) passed, 0 failed, 0 pending\n$'
    assert.matches('\n' .. passed .. ' successes / 0 failures / 0 errors / 0 pending', run 'busted --lua=luajit -o plainTerminal examples/spec')
  end)

  it('gives a spec its libraries and the files of its service, and fails its wrong assertions', function()
    sh(('mkdir -p @/shop/spec && cp examples/kv.lua @/shop'):gsub('@', p.dir))
    p:write('shop/prices.lua', 'return { tea = 3 }')
    p:write('shop/spec/shop_spec.lua', [[
      local test = require 'tidelock.test'
      it('passes', function()
        assert.equal('{"tea":3}', require 'tidelock.json'.encode(require 'prices'))
        assert.equal(1, utf8.len '\195\169')
        assert.truthy(require 'tidelock.policy'.autopilot)
        assert.truthy(require 'tidelock.node'.open)
        assert.has_error(function() test.host 'missing.lua' end)
      end)
      it('fails', function() assert.holds(test.host 'kv.lua', 'rows', { a = 1 }) end)]])
    local status, said = outside 'busted --lua=luajit -o plainTerminal shop/spec'
    assert.equal(1, status, said)
    assert.matches('\n1 success / 1 failure / 0 errors.*shop_spec.lua:9: .*expected.*%[a%] = 1.*found', said)
  end)

  it('shows the traceback of a script error under busted', function()
    p:write('shop.lua', "local function price(item) return item.price end\n"
      .. "return { name = 'shop', version = 1, commands = { buy = function() price() end } }")
    p:write('shop_spec.lua', "it('buys', function() assert(require 'tidelock.test'.host 'shop.lua':call 'buy') end)")
    local _, said = outside 'busted --lua=luajit -o plainTerminal shop_spec.lua'
    assert.matches("service traceback:\n  shop.lua:1: in function 'price'\n  shop.lua:2: ", said)
  end)

  it('runs the example, which closes the leader of three nodes', function()
    assert.is_true(tonumber(sh 'wc -l < examples/embed/failover.lua') < 60)
    sh('cp examples/embed/failover.lua examples/kv.lua ' .. p.dir)
    assert.matches('^colour: teal\nclosing node %d, the leader\ncolour: red\n$', run('luajit failover.lua kv.lua ' .. p.line .. ' init'))
  end)

  it('passes the cases of lua_node/cases.lua', function()
    sh('cp spec/live/lua_node/cases.lua examples/kv.lua ' .. p.dir)
    assert.matches('\n%d%d successes / 0 failures', run(('env CLUSTER=%s busted --lua=luajit -o plainTerminal cases.lua'):format(p.line)))
  end)

  it('has written the spans of a sampled command when close returns', function()
    sh('cp examples/kv.lua ' .. p.dir)
    run [[luajit -e "local node = require 'tidelock.node'.open { data = 'data', service = 'kv.lua', trace = 'spans' }
      node.traceparent = '00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01'
      assert(node:call('kv.incr', 'a')) node:close()"]]
    assert.matches('"parentSpanId":"00f067aa0ba902b7","name":"received".*"answered"', p:read 'spans')
  end)

  it('closes a node that is open when the program ends, and logs only on request', function()
    sh('cp examples/kv.lua ' .. p.dir)
    local program = [[luajit -e "NODE = require 'tidelock.node'.open { data = 'data', service = 'kv.lua', %s }
      print((NODE:call('kv.incr', 'a'))) NODE:live('kv.get', 'a'):each(print)"]]
    assert.equal('1\n', run(program:format ''))
    assert.matches('^tidelock: .*\n2\n', run(program:format "log = 'info'"))
  end)

  it('finishes the requests that it has accepted before close, and refuses later ones', function()
    sh('cp examples/kv.lua ' .. p.dir)
    assert.equal('20\tSTOPPED\n', run [[luajit -e "local done, node = 0
      local function count(value) done = done + (value and 1 or 0) end
      for round = 1, 2 do
        node = require 'tidelock.node'.open { data = 'data', service = 'kv.lua' }
        if round == 2 then assert(node:call('kv.count')) end
        assert(select(2, pcall(node.submit, node, 'kv.count', print)):find 'a callback, and then a name')
        for _ = 1, 10 do assert(node:submit(count, 'kv.incr', 'a')) end
        node:close()
      end
      print(done, select(2, node:submit(count, 'kv.count')).code)"]])
  end)

  it('refuses a deploy with an option that it would ignore', function()
    sh('cp examples/kv.lua ' .. p.dir)
    p:write('deploy.lua', [[
      local node = assert(require 'tidelock.node'.open { data = 'data', service = 'kv.lua', timeout = 60000 })
      for _, args in ipairs { {}, { {} }, { { 'kv.lua' } }, { { path = 7 } },
        { { path = 'kv.lua', dry_run = true } }, { 'kv.lua', { strict = true } } } do
        assert(select(2, node:deploy(unpack(args))).code == 'BAD_ARGS')
      end
      print(node:deploy { path = 'kv.lua', mount = 'other' }.unchanged)]])
    assert.equal('false\n', run 'luajit deploy.lua')
  end)

  it('removes rows and leaves misfits only if it is told to, and reports both', function()
    p:write('one.lua', [[return { name = 'shop', version = 1, state = { old = 'map', items = 'map' },
      commands = { fill = function(ctx) ctx.db.old:put('a', 1) ctx.db.items:put('b', { price = 1 }) end } }]])
    p:write('two.lua', "return { name = 'shop', version = 2, state = { items = { row = 'price:int owner' } }, commands = {} }")
    p:write('deploy.lua', [[
      local node = assert(require 'tidelock.node'.open { data = 'data', service = 'one.lua', timeout = 60000 })
      assert(not select(2, node:call 'shop.fill'))
      assert(select(2, node:deploy('two.lua', { accept_misfits = true })).message:find '%-%-drop old$')
      assert(select(2, node:deploy('two.lua', { drop = { 'old' } })).message:find 'misfits@2$')
      for _, file in ipairs { 'one.lua', 'two.lua', 'two.lua' } do
        local outcome = assert(node:deploy(file, { drop = { 'none', 'old' }, accept_misfits = true }))
        print(outcome.unchanged, outcome.removed and outcome.removed.rows.old, outcome.misfits and outcome.misfits.rows)
      end]])
    assert.equal('true\tnil\tnil\nfalse\t1\t1\ntrue\t1\t1\n', run 'luajit deploy.lua')
  end)

  it('gives on_change only the latest state, after blocking calls', function()
    sh('cp examples/kv.lua ' .. p.dir)
    p:write('roles.lua', [[
      local node = assert(require 'tidelock.node'.open { data = 'data', service = 'kv.lua', timeout = 60000,
        on_change = function(state) print(state.role) end })
      assert(node:call('kv.incr', 'a'))
      node:poll()]])
    assert.equal('leader\n', run 'luajit roles.lua')
  end)

  it("ends a backup without a leader after the node's timeout, and names a directory that is in the way", function()
    sh(('cp examples/kv.lua @ && mkdir @/backups'):gsub('@', p.dir))
    p:write('backup.lua', [[
      local tidelock = require 'tidelock.node'
      local lonely = tidelock.open { data = 'lonely', service = 'kv.lua', cluster = ..., trust_local = true, timeout = 100 }
      print(select(2, lonely:backup 'file').code)
      print(select(2, tidelock.open { data = 'data', service = 'kv.lua', timeout = 60000 }:backup 'backups'))]])
    assert.equal('NO_LEADER\nEXISTS: backups is there already\n', run('luajit backup.lua ' .. p.line))
  end)

  it('warns that `cluster` adds no members to a cluster that has formed', function()
    sh('cp examples/kv.lua ' .. p.dir)
    local program = [[luajit -e "assert(require 'tidelock.node'.open { data = 'data', service = 'kv.lua', log = 'warn', cluster = '%s',
      trust_local = true }:call('kv.incr', 'a'))"]]
    P.mark_as_founder(p:path 'data')
    assert.not_matches('members add', run(program:format(p.line:match '[^,]+')))
    assert.matches('names 3 members, but this cluster has 1.*members add', run(program:format(p.line)))
  end)

  it('answers HTTP for the names of http_host and the pages of http_origin', function()
    sh('cp examples/kv.lua ' .. p.dir)
    P.mark_as_founder(p:path 'data')
    p:write('http.lua', [[
      local options = { data = 'data', service = 'kv.lua', listen = ..., trust_local = true,
        http_host = 'db.example:80', http_origin = 'https://a.example' }
      print(select(2, require 'tidelock.node'.open(options)).code)
      options.http_host = 'db.example,other.example'
      local node = assert(require 'tidelock.node'.open(options))
      assert(node:call('kv.count'))
      for _, header in ipairs { 'Host: other.example', 'Host: x.example', 'Origin: https://a.example', 'Origin: https://x.example' } do
        local curl = io.popen(("curl -si -H '%s' http://%s/v1/kv/count"):format(header, options.listen))
        print(curl:read '*a':lower():find(header:find 'Host' and '^http/1.1 200' or 'access%-control%-allow%-origin') ~= nil)
      end
      node:close()]])
    assert.equal('USAGE\ntrue\nfalse\ntrue\nfalse\n', run('luajit http.lua 127.0.0.1:' .. p.ports[1]))
  end)

  it('says what to install', function()
    local function refusal(lua, module, libraries)
      local status, said = outside(([[%s -e "require '%s'"]]):format(lua, module), libraries)
      assert.equal(1, status, said)
      return said
    end
    -- The machine may have the real libraries, so files that cannot be loaded hide them.
    p:write('libtidelock.so.0', '')
    p:write('libtidelock-test.so.0', '')
    for module, package in pairs { ['tidelock.node'] = 'libtidelock0', ['tidelock.test'] = 'libtidelock%-dev' } do
      assert.matches(module .. ' needs LuaJIT, and this is Lua 5.1. Install luajit', refusal('lua5.1', module))
      assert.matches(module .. ' needs LuaJIT, and this is Lua 5.4. Install luajit', refusal('lua5.4', module))
      assert.matches('Install the package ' .. package, refusal('luajit', module, p.dir))
    end
    p:write('other.c', 'const char *tidelock_version(void) { return VERSION; }')
    run [[$CC -shared -fPIC -DVERSION='"0.11.9"' -o libtidelock.so.0 other.c]]
    assert.matches('is version 0.11.9. Install the rock of that version', refusal('luajit', 'tidelock.node', p.dir))
    for _, later in ipairs { '0.12.0', '0.100.1', '1.0.0' } do
      run(([[$CC -shared -fPIC -DVERSION='"%s"' -o libtidelock.so.0 other.c]]):format(later))
      assert.same({ 0, '' }, { outside([[luajit -e "require 'tidelock.node'"]], p.dir) })
    end
  end)

  it('declares what tidelock.h declares', function()
    local function compact(code) return (code:gsub('/%*.-%*/', ''):gsub('%s', '')) end
    local header, source = compact(installed:read 'include/tidelock.h'), installed:read 'lua/tidelock/node_native.lua'
    header = header:gsub('mount,constchar%*topic', 'name,constchar*args')
    local declarations = compact(source:match 'HEADER = %[%[(.-)%]%]')
    for kind in ('call query live watch'):gmatch '%S+' do
      declarations = declarations .. compact(source:match 'REQUEST = %[%[(.-)%]%]':format(kind))
    end
    declarations = declarations:gsub('(struct[%w_]+%b{});', function(struct)
      assert.truthy(header:find(struct:find '{size_tsize;' and struct:sub(1, -2) or struct, 1, true), struct)
      return ''
    end)
    for declaration in declarations:gmatch '[^;]+;' do assert.truthy(header:find(declaration, 1, true), declaration) end
  end)

  it("binds all of the libraries' calls of Lua to the program's LuaJIT, and none to a second one", function()
    local providers = run [[env LD_BIND_NOW=1 LD_DEBUG=bindings luajit -e "require 'tidelock.node' require 'tidelock.test'" 2>&1 |
      awk '$4 ~ /libtidelock/ && $11 ~ /^`lua/ { print $7 }' | sort -u]]
    assert.matches('^%S*luajit%S*\n$', providers)
  end)
end)
