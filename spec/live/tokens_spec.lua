-- Tokens: what each role may do, through every door; and how a token ends.
-- Needs: python
local P = require 'spec.support.processes'

-- Requests that nobody is harmed by, with what each needs. Those that are allowed may still be refused for their arguments.
local REQUESTS = {
  { 'kv.get', '["a"]', 'read' }, { 'kv.set', '["a",1]', 'write' }, { 'kv.nix', '[]', 'write' },
  { 'other.get', '["a"]', 'admin' }, { 'other.set', '["a",1]', 'admin' },
  { 'tidelock.batch', '[["kv.set",["a",1]]]', 'write' }, { 'tidelock.batch', '[["kv.set",["a",1]],["other.set",["a",1]]]', 'admin' },
  { 'tidelock.session_open', '[1000]', 'write' }, { 'tidelock.status', '[]', 'read' }, { 'tidelock.members', '[]', 'read' },
  { 'tidelock.limits', '[]', 'read' }, { 'tidelock.limits', '["quota",0]', 'admin' }, { 'tidelock.commands', '[]', 'read' },
  { 'tidelock.deploy', '[{"mount":"kv"},"x"]', 'deploy' }, { 'tidelock.deploy', '[{"mount":"other"},"x"]', 'admin' },
  { 'tidelock.deploy', '[{"kind":"policy"},"x"]', 'admin' }, { 'tidelock.undeploy', '[{"mount":"kv"}]', 'deploy' },
  { 'tidelock.code', '[]', 'read' }, { 'tidelock.code', '["kv"]', 'read' }, { 'tidelock.code', '["other"]', 'admin' },
  { 'tidelock.members_change', '[]', 'admin' }, { 'tidelock.skip', '[]', 'admin' }, { 'tidelock.transfer', '["x"]', 'admin' },
  { 'tidelock.snapshot_read', '[]', 'admin' }, { 'tidelock.tokens', '[]', 'admin' }, { 'tidelock.tokens', '["x"]', 'admin' },
  { 'tidelock.users', '[]', 'admin' }, { 'tidelock.users', '["x"]', 'admin' },
  { 'tidelock.sync_time', '[1]', 'admin' }, { 'tidelock.reach', '[]', 'deploy' },
  { 'tidelock.pending_timers', '["kv"]', 'deploy' }, { 'tidelock.pending_timers', '["other"]', 'admin' },
  { 'tidelock.pending_timer_change', '["kv","run",1]', 'deploy' }, { 'tidelock.pending_timer_change', '["other","run",1]', 'admin' },
  { 'tidelock.failed_timers', '["kv"]', 'deploy' }, { 'tidelock.failed_timers', '["other"]', 'admin' },
  { 'tidelock.failed_timer_change', '["kv","retry",1]', 'deploy' }, { 'tidelock.failed_timer_change', '["other","retry",1]', 'admin' },
  { 'tidelock.import', '["kv.rows"]', 'deploy' }, { 'tidelock.import', '["other.rows"]', 'admin' },
  { 'tidelock.notable', '[]', 'admin' }, -- or a role in all services
  { 'tidelock.past', '[]', 'admin' }, { 'tidelock.past_log', '[]', 'admin' }, { 'tidelock.past_snapshot', '[]', 'admin' },
  { 'tidelock.why', '[]', 'admin' },
  { 'tidelock.past_digest', '[]', 'admin' }, { 'tidelock.rows', '["kv","rows"]', 'admin' }, { 'tidelock.ready', '[]', 'none' },
  { 'tidelock.code', '[""]', 'admin' }, { 'tidelock.code', '["(format)"]', 'admin' }, { 'tidelock.code', '["(policy)"]', 'admin' },
  { 'tidelock.code', '["kv","interface"]', 'read' }, { 'tidelock.code', '["other","interface"]', 'admin' },
  { 'tidelock.deploy', '[{"kind":"format"},"x"]', 'admin' }, { 'tidelock.deploy', '[{"mount":"kv2"},"x"]', 'admin' },
  { 'tidelock.undeploy', '[{"mount":"other"}]', 'admin' }, { 'tidelock.undeploy', '[{"kind":"policy"}]', 'admin' },
  { 'tidelock.batch', '[["kv.get",["a"]]]', 'read' }, { 'tidelock.batch', '[["kv.get",["a"]],["other.get",["a"]]]', 'admin' },
  { 'tidelock.session_keep', '[]', 'write' }, { 'tidelock.session_end', '[]', 'write' }, { 'tidelock.members_history', '[]', 'read' },
  { 'tidelock.metrics', '[]', 'read' }, { 'tidelock.openapi', '[]', 'read' }, { 'tidelock.join', '[]', 'admin' },
  { 'tidelock.recorded', '[1]', 'admin' }, { 'tidelock.auth', '[]', 'none' }, { 'tidelock.unwatch', '[]', 'none' },
  { 'tidelock.adopt', '[]', 'none' },
  { 'kv.a.b', '[]', 'write' }, { 'other.a.b', '[]', 'admin' },
  { 'tidelock.audit', '[]', 'admin' }, { 'tidelock.backup_done', '[]', 'admin' }, { 'tidelock.init', '[]', 'admin' },
  { 'tidelock.ping', '[]', 'read' }, { 'tidelock.live_sync', '[1]', 'read' }, { 'tidelock.code', '["kv","misfits"]', 'deploy' },
  { 'tidelock.code', '["kv","names"]', 'deploy' }, { 'tidelock.code', '["kv","uses"]', 'deploy' },
}
-- spec/live/isolation_spec.lua tries these: they begin a stream, or change a node whatever their arguments are.
-- tidelock.guest depends on the deployed code: spec/live/login_spec.lua.
local ELSEWHERE = { 'tidelock.guest', 'tidelock.watch', 'tidelock.live', 'tidelock.snapshot', 'tidelock.rebuild' }
local ROLES = { 'none', 'read', 'write', 'deploy', 'admin' } -- each includes those before it

-- Prints for each role and request whether it was denied. arg: addresses, certificates, folder of tokens, requests as JSON
local BY_RPC = [[
local client, wire, json = require 'tidelock.client', require 'tidelock.wire', require 'tidelock.json'
for _, role in ipairs(json.decode(arg[4]).roles) do
  local file, line = io.open(arg[3] .. '/' .. role), {}
  local c = client.new(arg[1], { ca = arg[2], token = file and file:read '*l' })
  for i, one in ipairs(json.decode(arg[4]).requests) do
    local ok, err = c:raw(one[1], wire.pack(json.decode(one[2])), {})
    line[i] = ok == nil and err.code == 'DENIED' and 'n' or 'y'
  end
  print(role, table.concat(line))
end
]]

describe('a token', function()
  local p, expected

  -- A node refuses with NO_LEADER in place of DENIED while it has no leader, or has yet to apply a change of tokens. An answer to
  -- `token list` does not show that it has applied one, for the leader makes that.
  local function settle() p:says('status --wait --timeout 60000 --cluster-key ' .. p:path 'key', 0) end

  setup(function()
    p = P.new(3)
    p.times = '--heartbeat 20 --election 5000' -- the first leader stays, also on a busy machine
    p:write('by_rpc.lua', BY_RPC)
    p:says('key new ' .. p:path 'key', 0)
    for id = 1, 3 do
      p:start(id, 'n' .. id, ('--machine examples/kv.lua --machine other=examples/kv.lua --cluster %s --key %s'):format(p.line, p:path 'key'))
    end
    settle()
    p:write('crt', (select(2, p:run('key cert ' .. p:path 'key'))))
    local key = ' --cluster-key ' .. p:path 'key'
    p:write('admin', (select(2, p:run('token add root --role admin' .. key))))
    for _, role in ipairs { 'read', 'write', 'deploy' } do
      p:write(role, (select(2, p:run(('token add %s --role kv=%s%s'):format(role, role, key)))))
    end
    expected = {}
    for i, role in ipairs(ROLES) do
      local line = {}
      for at, one in ipairs(REQUESTS) do
        for place, needed in ipairs(ROLES) do if needed == one[3] then line[at] = place <= i and 'y' or 'n' end end
      end
      expected[i] = role .. '\t' .. table.concat(line)
    end
  end)
  before_each(settle)
  teardown(function() p:close() end)

  it('is checked by the command that makes it, and shown as ended in the list', function()
    local key = ' --cluster-key ' .. p:path 'key'
    for _, name in ipairs { 'a b', '', 'caf\195\169', ('x'):rep(65) } do
      p:says(("token add '%s' --role read%s"):format(name, key), 2, 'a name has 1 to 64 of the characters a-z A-Z 0-9 . _ - @ +')
    end
    p:says('token add typo --role write --role kv=read' .. key, 2, 'kv=read would restrict nothing')
    p:says("token add typo --role kv=write --role kv=browse --role 'kv.*=work'" .. key, 2, 'only in two tokens')
    p:says('token add typo --role nothere=write --role read' .. key, 0, 'no service runs as nothere')
    assert.falsy(p:says('token add good --role kv=read --days 1' .. key, 0):find 'no service')
    p:says(('run %s %d %s'):format(p:write('ended.lua', [[
      local c = require 'tidelock.client'.new('127.0.0.1:' .. arg[1], { key = arg[2] })
      assert(c:call('tidelock.tokens', 'ended', ('0'):rep(64), { kv = 'read' }, 1000))]]), p.ports[1], p:path 'key'), 0)
    local list = p:says('token list' .. key, 0, 'ENDED 1970-01-01 00:00 UTC')
    assert.truthy(list:find('good +kv=read  until 20%d%d') and select(2, list:gsub('ENDED', '')) == 1, list)
    for _, name in ipairs { 'typo', 'good', 'ended' } do p:says('token revoke ' .. name .. key, 0) end
  end)

  -- The token of a role, or nil
  local function of(role) return role ~= 'none' and p:read(role):match '%S+' or nil end

  it('may do what its role says, by MessagePack-RPC', function()
    local list = {}
    for i, one in ipairs(REQUESTS) do list[i] = ('[%q,%q]'):format(one[1], one[2]) end
    local to = p.line:gsub('%d=', '')
    local _, said = p:run(("run %s %s %s %s '{\"roles\":[\"%s\"],\"requests\":[%s]}'"):format(p:path 'by_rpc.lua', to, p:path 'crt', p.dir,
      table.concat(ROLES, '","'), table.concat(list, ',')))
    assert.equal(table.concat(expected, '\n') .. '\n', said)
  end)

  it('with the role browse may read rows, and otherwise only what read may', function()
    p:write('browse', p:says('token add browse --role kv=browse --cluster-key ' .. p:path 'key', 0))
    settle()
    local list, line = {}, {}
    for i, one in ipairs(REQUESTS) do
      list[i] = ('[%q,%q]'):format(one[1], one[2])
      line[i] = (one[3] == 'none' or one[3] == 'read' or one[1] == 'tidelock.rows') and 'y' or 'n'
    end
    assert.equal(('browse\t%s\n'):format(table.concat(line)), p:says(([[run %s %s %s %s '{"roles":["browse"],"requests":[%s]}']]):format(
      p:path 'by_rpc.lua', p.line:gsub('%d=', ''), p:path 'crt', p.dir, table.concat(list, ',')), 0))
    p:says('token revoke browse --cluster-key ' .. p:path 'key', 0)
  end)

  it('has a role stated above for every request that a node knows', function()
    local listed = {}
    for _, one in ipairs(REQUESTS) do listed[one[1]] = true end
    for _, name in ipairs(ELSEWHERE) do listed[name] = true end
    local _, said = P.sh(('curl -sS -m 60 --cacert %s -b tidelock_token=%s --json [] https://127.0.0.1:%d/v1/tidelock/nothing'):format(
      p:path 'crt', of 'admin', p.ports[1]))
    for name in assert(said:match 'available are(.*)', said):gmatch 'tidelock%.[%l_]+' do assert.is_true(listed[name], name) end
  end)

  it('may do the same by HTTP', function()
    local found = {}
    for i, role in ipairs(ROLES) do
      local config = {}
      for at, one in ipairs(REQUESTS) do
        config[at] = ('url = "https://127.0.0.1:%d/v1/%s"\ncacert = "%s"\njson = "%s"\noutput = "/dev/null"\n'
          .. 'write-out = "%%{http_code} "\n%s')
          :format(p.ports[at % 3 + 1], one[1] == 'tidelock.batch' and 'batch' or one[1]:gsub('%.', '/', 1), p:path 'crt',
            (one[2]:gsub('"', '\\"')),
            of(role) and ('header = "Authorization: Bearer %s"\n'):format(of(role)) or '')
      end
      p:write('config', table.concat(config, 'next\n'))
      local _, codes = P.sh(('curl -sS -m 60 -K %s 2>&1'):format(p:path 'config'))
      found[i] = role .. '\t' .. codes:gsub('(%d+) ', function(code) return code == '403' and 'n' or 'y' end)
    end
    assert.same(expected, found)
  end)

  it('may do the same by the Redis protocol', function()
    for _, role in ipairs(ROLES) do
      p:write('commands', 'GET a\nSET a 1\nkv.get a\nother.get a\n')
      local _, said = P.sh(('timeout 60 redis-cli --no-auth-warning --tls --cacert %s -p %d %s < %s 2>&1'):format(p:path 'crt', p.ports[2],
        of(role) and '-a ' .. of(role) or '', p:path 'commands'))
      local denied = select(2, said:gsub('NOPERM', ''))
      assert.equal(({ none = 4, read = 2, write = 1, deploy = 1, admin = 0 })[role], denied, role .. ': ' .. said)
    end
    assert.truthy(select(2, P.sh(('redis-cli --tls --cacert %s -p %d -a wrong get a 2>&1'):format(p:path 'crt', p.ports[1])))
      :find('WRONGPASS this token is not known here', 1, true))
  end)

  it('belongs to the client that shows it, and to nobody after it', function()
    p:write('reset.lua', [[
local sys = require 'tidelock.sys'
local socket = assert(sys.connect('127.0.0.1', tonumber(arg[1]), 5, assert(sys.tls { ca = arg[2] })))
for line in io.lines(arg[3]) do
  local words = {}
  for word in line:gmatch '%S+' do words[#words + 1] = ('$%d\r\n%s\r\n'):format(#word, word) end
  socket:send(('*%d\r\n%s'):format(#words, table.concat(words)))
  io.stdout:write((socket:receive(5)))
end
]])
    p:write('commands', ('AUTH %s\nSET a 1\nRESET\nSET a 1\n'):format(of 'write'))
    local _, said = p:run(('run %s %d %s %s'):format(p:path 'reset.lua', p.ports[1], p:path 'crt', p:path 'commands'))
    assert.truthy(said:find('^%+OK\r\n%+OK\r\n%+RESET\r\n%-NOPERM'), said)
    -- A password for a proxy before the node is no token.
    local url = (' -sS -m 10 --cacert %s https://127.0.0.1:%d/v1/kv/get?key=a 2>&1'):format(p:path 'crt', p.ports[1])
    assert.truthy(select(2, P.sh('curl -u some:body' .. url)):find('this needs a token with the role read for kv', 1, true))
    assert.equal('"1"\n', (select(2, P.sh(('curl -u some:body -b tidelock_token=%s'):format(of 'read') .. url))))
  end)

  it('is not left behind by a client that follows something', function()
    p:write('follow.lua', [[
local sys, wire = require 'tidelock.sys', require 'tidelock.wire'
-- Sends what the words say, at once or one after the other -> whether the connection ended within so many seconds
local function ends(seconds, at_once, ...)
  local socket = assert(sys.connect('127.0.0.1', tonumber(arg[1]), 5, assert(sys.tls { ca = arg[2] })))
  local out = {}
  for id, word in ipairs { ... } do
    local name, args = 'tidelock.auth', { word }
    if word == 'watch' then name, args = 'tidelock.watch', { 'kv' } end
    if word == 'live' then name, args = 'tidelock.live', { 'kv.get', { 'a' } } end
    if word == 'unwatch' then name, args = 'tidelock.unwatch', { id - 1 } end
    out[id] = wire.request(id, name, wire.pack(args), '\128')
  end
  if at_once then out = { table.concat(out) } end
  for _, bytes in ipairs(out) do
    socket:send(bytes)
    if #out > 1 then assert(not assert(socket:receive(5)):find('code', 1, true)) end
  end
  local got
  repeat got = socket:receive(seconds) until got == '' or not got
  socket:close()
  return got == '' and 'ended' or 'open'
end
local first, second = arg[3], arg[4]
for _, what in ipairs { 'watch', 'live' } do
  for _, at_once in ipairs { false, true } do
    print(what, ends(10, at_once, first, what, second), ends(10, at_once, first, what, ''), ends(1, at_once, first, what, first))
  end
  print(what, ends(1, false, first, what, 'unwatch', second))
end
]])
    local _, said = p:run(('run %s %d %s %s %s'):format(p:path 'follow.lua', p.ports[1], p:path 'crt', of 'read', of 'write'))
    local expected_lines = {}
    for _, what in ipairs { 'watch', 'live' } do
      expected_lines[#expected_lines + 1] = (what .. '\tended\tended\topen\n'):rep(2) .. what .. '\topen\n'
    end
    assert.equal(table.concat(expected_lines), said)
  end)

  it('serves clients that send no more, and wait for the answer', function()
    for _, how in ipairs { 'notice', 'socket' } do
      local _, said = P.sh(('/usr/bin/python3 spec/live/clients/half_closed.py %s %d %s %s 2>&1'):format(how, p.ports[3], p:path 'crt',
        p:path 'write'))
      assert.equal("['+OK', '+OK'] ended\n", said, how)
    end
  end)

  it('is refused from its end on, also where something is followed', function()
    local with = (' --token-file %s --tls-ca %s'):format(p:path 'admin', p:path 'crt')
    p:write('short', (select(2, p:run('token add short --role kv=read' .. with))))
    p:background(('query --live kv.get short --token-file %s --tls-ca %s'):format(p:path 'short', p:path 'crt'), 'live')
    p:wait('the first answer', function() return p:read 'live.said':find 'NOT_FOUND' end)
    p:says('token revoke short' .. with, 0, 'short is revoked')
    p:wait('it ends', function() return io.open(p:path 'live.status') end)
    assert.matches('DENIED: .*token', p:read 'live.said') -- the node refuses either the open query, or the next connection
    p:says(('query kv.get a --token-file %s --tls-ca %s'):format(p:path 'short', p:path 'crt'), 7, 'DENIED', 'not known here')
    p:says('token revoke short' .. with, 5, 'there is no token of this name')
    p:says('token add read --role read' .. with, 6, 'revoke it first')
  end)

  it('ends its streams of HTTP with the event end', function()
    local key = ' --cluster-key ' .. p:path 'key'
    for name, path in pairs { events = 'watch?mount=kv', answers = 'kv/get?live&key=a' } do
      local secret = p:says(('token add %s --role kv=read%s'):format(name, key), 0):match '%S+'
      p:write(name .. '.config', ('header = "Authorization: Bearer %s"\n'):format(secret))
      local ask = ("curl -sSN -m 60 -K %s --cacert %s 'https://127.0.0.1:%d/v1/%s'"):format(p:path(name .. '.config'), p:path 'crt',
        p.ports[1], path)
      settle()
      local curl = assert(io.popen(ask .. ' 2>&1'))
      assert.matches('^%l+: ', curl:read '*l')
      p:says('token revoke ' .. name .. key, 0)
      local said = curl:read '*a'
      curl:close()
      assert.matches('event: end\ndata: {[^\n]*"DENIED"[^\n]*revoked[^\n]*}\n\n$', said)
    end
  end)

  it('is nowhere to be read', function()
    local secret = of 'admin'
    for _, words in ipairs { 'status --json', 'token list --json', 'limits --json', 'query tidelock.metrics' } do
      local _, said = p:run(('%s --token-file %s --tls-ca %s'):format(words, p:path 'admin', p:path 'crt'))
      assert.is_nil(said:find(secret, 1, true), words)
    end
    P.sh('cat /proc/[0-9]*/cmdline > ' .. p:path 'ps')
    assert.equal(1, (P.sh(('grep -raqF -e %s %s %s'):format(secret, p:path 'ps', p.dir .. '/n?.log ' .. p.dir .. '/n?'))))
  end)

  it('is not needed for what the row anonymous allows', function()
    local with = (' --token-file %s --tls-ca %s'):format(p:path 'admin', p:path 'crt')
    p:says('token add anonymous --role kv=read' .. with, 0)
    p:says('query kv.get a --tls-ca ' .. p:path 'crt', 0)
    p:says('call kv.set a 1 --tls-ca ' .. p:path 'crt', 7, 'this needs a token with the role write for kv')
    p:background('query --live kv.get a --tls-ca ' .. p:path 'crt', 'open')
    p:wait('the first answer', function() return p:read 'open.said':find '%S' end)
    p:says('token revoke anonymous' .. with, 0)
    p:wait('it ends', function() return io.open(p:path 'open.status') end)
    assert.truthy(p:read 'open.said':find('this needs a token with the role read for kv', 1, true), p:read 'open.said')
  end)
end)

-- Asks for many long commands by a token that ends meanwhile. Prints how many were asked for and answered, and how the connection ended.
-- arg: the port, the cluster's key, a token
local OUTLIVED = [[
local sys, wire, hash = require 'tidelock.sys', require 'tidelock.wire', require 'tidelock.hash'
local address = '127.0.0.1:' .. arg[1]
local owner = require 'tidelock.client'.new(address, { key = arg[2], timeout = 60000 })
local began = sys.wall()
assert(owner:call 'slow.turn')
local each = sys.wall() - began
-- Makes a token that lasts so many seconds, and asks by it. -> the socket, the number of commands, when the token ends
local function ask(seconds)
  local token, count, ends = arg[3] .. seconds, math.ceil((seconds + 2.5) / each), sys.wall() + seconds
  assert(owner:raw('tidelock.tokens', wire.pack { 'short' .. seconds, hash.sha256(token), { slow = 'write' }, math.ceil(ends * 1000) }, {}))
  local socket = assert(sys.connect('127.0.0.1', tonumber(arg[1]), 5, assert(sys.tls { ca = arg[2] .. '.crt' })))
  local out = { wire.request(0, 'tidelock.auth', wire.pack { token }, '\128') }
  for id = 1, count do out[#out + 1] = wire.request(id, 'slow.turn', '\144', wire.pack { timeout_ms = 60000 }) end
  socket:send(table.concat(out))
  return socket, count, ends
end
local socket, count, ends, input
for _, seconds in ipairs { 0.5, 2, 8 } do -- on a busy machine, the token may end before the node sees it
  socket, count, ends = ask(seconds)
  input = assert(socket:receive(30))
  if not input:find('DENIED', 1, true) or sys.wall() < ends then break end
  socket:close()
end
local done = -1
repeat
  local bytes = socket:receive(30)
  input = input .. (bytes or '')
  local used, _, err = wire.response(input)
  while used do
    done = done + (err and 0 or 1)
    input = input:sub(used + 1)
    used, _, err = wire.response(input)
  end
until not bytes or bytes == ''
print(done == count and 'all' or done .. ' of ' .. count)
]]

describe('a token that ends', function()
  it('has its requests answered that were taken before', function()
    local p = P.new(1)
    finally(function() p:close() end)
    p:write('slow.lua', [[return { name = 'slow', version = 1, state = { rows = 'map' }, commands = { turn = { args = '', run = function(ctx)
      local n = 0
      for i = 1, 2000000 do n = (n + i) % 7 end
      return ctx.db.rows:add('n', 1)
    end } } }]])
    p:says('key new ' .. p:path 'key', 0)
    p:write('key.crt', (select(2, p:run('key cert ' .. p:path 'key'))))
    p:start(1, 'n1', ('--machine %s --cluster %s --key %s'):format(p:path 'slow.lua', p.line, p:path 'key'))
    p:says('status --wait --timeout 20000 --cluster-key ' .. p:path 'key', 0)
    p:says(('run %s %d %s %s'):format(p:write('outlived.lua', OUTLIVED), p.ports[1], p:path 'key', ('t'):rep(32)), 0, 'all')
  end)
end)
