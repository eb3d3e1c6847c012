-- The client for plain Lua, as `make rock` packs it: under each version of Lua, in OpenResty, and with sockets of its caller.
-- doors_spec.lua compares its answers with those of all other clients.
-- Needs: tools utilities python other-luas
local P = require 'spec.support.processes'
local compiler = require 'spec.support.compiler'
local needs = require 'spec.support.needs'
local openresty = require 'spec.support.openresty'

-- How each is started: a name, and the words of a shell
local luas = {}
local names = { 'lua5.1', 'lua5.4', 'luajit' }
if needs.has 'other-luas' then
  names = { 'lua5.2', 'lua5.3', unpack(names) }
else
  pending 'the client works in Lua 5.2 and 5.3 #other-luas'
end
for i, name in ipairs(names) do luas[i] = { name, name } end

-- The environment of such a command: it finds the rock's modules, and no others of tidelock.
local environment, unpacked
setup(function()
  unpacked = P.new(0)
  local status, said = P.sh(('(sh src/package/rock.sh 1.0 %s && cd %s && python3 -m zipfile -e tidelock-client-1.0-1.all.rock .) 2>&1')
    :format(unpacked:path 'rock', unpacked:path 'rock'))
  assert.equal(0, status, said)
  environment = ("LUA_PATH='%s/lua/?.lua;;' "):format(unpacked:path 'rock')
end)
teardown(function() unpacked:close() end)

describe('the source rock', function()
  it('names its commit, for `tidelock version`', function()
    local _, said = P.sh(('cd %s && python3 -m zipfile -e tidelock-1.0-1.src.rock . && tar -xzOf *.tar.gz tidelock-1.0/src/cli/commit')
      :format(unpacked:path 'rock'))
    assert.matches('^' .. ('%x'):rep(40) .. '\n$', said)
  end)
end)

describe('MessagePack in plain Lua', function()
  local p
  after_each(function() p:close() end)

  local random = math.random

  -- Makes MessagePack at random: any head that there is, and the bytes that belong to it.
  local function random_value(depth)
    local kind = random(depth > 3 and 7 or 10)
    local function bytes(count)
      local list = {}
      for i = 1, count do list[i] = string.char(random(4) == 1 and random(0, 255) or random(97, 122)) end
      return table.concat(list)
    end
    if kind == 1 then return string.char(random(0xC0, 0xC3)) end
    if kind == 2 then return string.char(random(0xE0, 0x17F) % 256) end
    if kind == 3 then
      local size = random(0, 3)
      return string.char((random(2) == 1 and 0xCC or 0xD0) + size) .. bytes(2 ^ size)
    end
    if kind == 4 then return random(2) == 1 and '\202' .. bytes(4) or '\203' .. bytes(8) end
    if kind <= 7 then
      local size = random(0, 40)
      return (size < 32 and string.char(0xA0 + size) or string.char(random(2) == 1 and 0xD9 or 0xC4, size)) .. bytes(size)
    end
    local parts, count = {}, random(0, 4)
    for i = 1, count do parts[i] = (kind == 8 and '\162' .. string.char(96 + i) .. bytes(1) or '') .. random_value(depth + 1) end
    return string.char((kind == 8 and 0x80 or 0x90) + count) .. table.concat(parts)
  end

  -- Changes, adds or takes away a byte, or cuts the end off.
  local function damaged(bytes)
    local at, how = random(#bytes), random(4)
    if how == 1 then return bytes:sub(1, at) end
    return bytes:sub(1, how == 2 and at or at - 1) .. (how == 3 and #bytes > 1 and '' or string.char(random(0, 255))) .. bytes:sub(at + 1)
  end

  it('gives the same bytes, values and errors as that of the binary', function()
    p = P.new(0)
    math.randomseed(7)
    local lines = {}
    for i = 1, 3000 do
      local bytes = random_value(0)
      lines[i] = (i % 3 == 0 and damaged(bytes) or bytes):gsub('.', function(one) return ('%02x'):format(one:byte()) end)
    end
    local file = p:write('bytes', table.concat(lines, '\n') .. '\n')
    local status, wanted = P.sh(('%s run spec/live/lua_client/codec.lua %s 2>&1'):format(P.BIN, file))
    assert.equal(0, status, wanted)
    assert(select(2, wanted:gsub('\nno\t', '')) > 300 and select(2, wanted:gsub('\n%x', '')) > 1500, wanted:sub(1, 2000))
    for _, lua in ipairs(luas) do
      local said = select(2, P.sh(('%s %s spec/live/lua_client/codec.lua %s 2>&1'):format(environment, lua[2], file)))
      if said ~= wanted then
        local next_wanted, number = wanted:gmatch '[^\n]+', 0
        for line in said:gmatch '[^\n]+' do
          number = number + 1
          assert.equal(next_wanted(), line, ('%s: line %d, of %s'):format(lua[1], number, lines[math.ceil(number / 4)] or 'a value'))
        end
      end
      assert.equal(#wanted, #said)
    end
  end)
end)

describe('the client for plain Lua', function()
  it('gives up on a silent node, though its sockets wait a little less than they should', function()
    for _, lua in ipairs(luas) do
      assert.equal('done\n', select(2, P.sh(('%s %s spec/live/lua_client/silent.lua 2>&1'):format(environment, lua[2]))), lua[1])
    end
  end)

  it('sends no command to nodes that are too old to name their cluster', function()
    assert.equal('done\n', select(2, P.sh(environment .. 'luajit spec/live/lua_client/too_old.lua 2>&1')))
  end)
end)

describe('the client for plain Lua, on nodes', function()
  local p
  after_each(function() p:close() end)

  local clients = { { 'traversals', 'luajit spec/live/lua_client/traversals.lua' },
    { 'given_sockets', 'lua5.4 spec/live/lua_client/given_sockets.lua' }, unpack(luas) }
  local no_openresty
  setup(function()
    no_openresty = openresty.missing()
    if not no_openresty then table.insert(clients, { 'openresty', openresty.command(unpacked.dir) }) end
  end)

  -- Starts the nodes, and a script under each Lua: SCRIPT PORTS NAME DIRECTORY.
  local function start(script)
    for id in ipairs(p.ports) do p:start(id, 'n' .. id, '--machine spec/live/lua_client/service.lua --cluster ' .. p.line) end
    p:ready()
    if #p.ports > 1 then p:transfer(1) end
    for _, lua in ipairs(clients) do
      P.sh(('(%s timeout 100 %s spec/live/lua_client/%s %s %s %s > %s 2>&1; echo $? > %s) > /dev/null 2>&1 & true'):format(environment, lua[2],
        script, table.concat(p.ports, ','), lua[1], p.dir, p:path(lua[1] .. '.said'), p:path(lua[1] .. '.status')))
    end
  end

  -- nginx logs a connection that a stopped node resets, even without lua_socket_log_errors.
  local function output_of(name)
    return (p:read(name .. '.said'):gsub('[^\n]*%[error%][^\n]* %a+%(%) failed %([^\n]*\n', ''))
  end

  -- Waits until each script has made its file of this kind. One that has ended must have said that it is done.
  local function wait_for_all(what, ending)
    p:wait(what, function()
      for _, lua in ipairs(clients) do
        if P.sh('test -s ' .. p:path(lua[1] .. '.status')) == 0 then assert.equal('done\n', output_of(lua[1]), lua[1])
        elseif P.sh('test -e ' .. p:path(lua[1] .. ending)) ~= 0 then return false end
      end
      return true
    end)
  end

  it("leaves another library's pooled connection alone in OpenResty", function()
    p = P.new(1)
    if no_openresty then return pending(no_openresty) end
    p:start(1, 'n1', '--machine spec/live/lua_client/service.lua --cluster ' .. p.line)
    p:ready()
    local command = ('%s timeout 100 %s spec/live/lua_client/pooled.lua %d 2>&1'):format(environment, openresty.command(p.dir), p.ports[1])
    assert.same({ 0, 'done\n' }, { P.sh(command) })
  end)

  it('returns to its balancer after a dropped connection, before it tries the members', function()
    p = P.new(1)
    p:start(1, 'n1', '--machine spec/live/lua_client/service.lua --cluster ' .. p.line)
    p:ready()
    local command = ('%s timeout 100 lua5.4 spec/live/lua_client/balancer.lua %d 2>&1'):format(environment, p.ports[1])
    assert.same({ 0, 'done\n' }, { P.sh(command) })
  end)

  it('loses no command and no event while its leader is killed', function()
    p = P.new(3)
    start 'work.lua'
    wait_for_all('all are at work', '.begun')
    p:stop(1, 'KILL')
    p:write('killed', '')
    wait_for_all('all are done', '.status')
  end)

  it('knows what a node took that was told to end', function()
    p = P.new(1)
    compiler.library(p:path 'lingering.so', 'spec/support/lingering_port.c')
    p.binary = ('env LD_PRELOAD=%s %s'):format(p:path 'lingering.so', P.BIN)
    start 'restart.lua'
    wait_for_all('all are at work', '.begun')
    p:stop(1)
    p:start(1, 'n1')
    p:ready()
    p:write('restarted', '')
    wait_for_all('all are done', '.status')
  end)
end)

describe("the manual's function for TLS", function()
  local p, token

  -- Starts a node with the cluster's own certificate, and one whose certificate is trusted too, but is for another name.
  setup(function()
    p = P.new(2)
    local key = p:path 'key'
    p:says('key new ' .. key, 0)
    assert.equal(0, (P.sh(('openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout @.key -out @.crt '
      .. '-subj /CN=other.example -addext subjectAltName=DNS:other.example 2>&1'):gsub('@', p:path 'other'))))
    p:write('cluster.crt', p:says('key cert ' .. key, 0) .. p:read 'other.crt')
    for id, words in ipairs { '', ('--tls-cert @.crt --tls-key @.key'):gsub('@', p:path 'other') .. '' } do
      p:start(id, 'n' .. id, ('--machine spec/live/lua_client/service.lua --cluster %s --key %s %s'):format(p.line, key, words))
    end
    local node = (' --cluster-key %s --to 127.0.0.1:%d'):format(key, p.ports[1])
    token = p:says('token add shop --role admin' .. node, 0):match '%S+'
  end)
  teardown(function() p:close() end)

  -- Returns a function that queries node `id` with the first Lua example under this heading.
  local function asker(heading, command)
    local file = assert(io.open 'lua/help/clients.md')
    local source = file:read '*a':match('### ' .. heading .. '\n.-```lua\n(.-local function connect.-\nend\n)')
    file:close()
    local path = p:write('connect.lua', source:gsub('cluster%.crt', p:path 'cluster.crt') .. 'return connect')
    return function(host, id, ms)
      return select(2, P.sh(('TRUSTED=%s %s timeout 100 %s spec/live/lua_client/manual_tls.lua %s %s:%d %s %d 2>&1')
        :format(p:path 'cluster.crt', environment, command, path, host, p.ports[id], token, ms or 2000)))
    end
  end

  it('checks the name or address with LuaSec', function()
    local ask = asker('Use TLS or other sockets in Lua', 'lua5.4')
    for _, host in ipairs { 'localhost', '127.0.0.1' } do
      assert.equal('0\n', ask(host, 1, 30000))
      assert.matches('the certificate is not for ' .. host, ask(host, 2), 1, true)
    end
  end)

  it('checks the name in OpenResty, and refuses a numeric address', function()
    local missing = openresty.missing()
    if missing then return pending(missing) end
    local ask = asker('Run in OpenResty', openresty.command(p.dir))
    assert.equal('0\n', ask('localhost', 1, 30000))
    assert.matches('certificate host mismatch', ask('localhost', 2))
    assert.matches('certificate host mismatch', ask('127.0.0.1', 1))
  end)
end)
