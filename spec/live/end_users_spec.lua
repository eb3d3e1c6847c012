-- Who may make which request by which protocol, and what one end user can learn of another.
-- Needs: python
local P = require 'spec.support.processes'
local users = require 'spec.support.users'

local SERVICE = [[
local t = { name = 't', version = 1, state = { notes = { row = 'text', unique = { 'text' } } }, commands = {}, queries = {} }
local function who(ctx) return { ctx.user or '', ctx.claims and ctx.claims.role or '' } end
for name, rule in pairs { plain = {}, guests = { allow = 'guests' }, users = { allow = 'users' },
    staff = { allow = { role = 'staff' } }, hidden = { internal = true } } do
  t.commands[name] = { allow = rule.allow, internal = rule.internal, run = who }
  t.queries['get_' .. name] = { allow = rule.allow, internal = rule.internal, run = who }
end
t.commands.through = { allow = 'guests', run = function(ctx) return ctx.call 't.hidden' end }
t.commands.write = { allow = 'users', args = 'text', run = function(ctx, text)
  ctx.db.notes:put(ctx.user, { text = text })
  ctx.emit('written', ctx.user, text)
  return text
end }
t.queries.mine = { allow = 'users', run = function(ctx) return (ctx.db.notes:get(ctx.user) or { text = 'nothing' }).text end }
t.queries.broken = { allow = 'users', run = function(ctx) error(ctx.db.notes:get('https://login.example|ann').text) end }
t.tasks = { mail = {} }
return t]]

-- The token has the role write in all services. The key is a member's certificate, which every protocol can show.
local KEY, TOKENS = 'key', 'token key'
local END_USERS, EVERYBODY = 'guest user staff token key', 'none guest user staff token key'

-- name, args, who is admitted. may_fail: an admitted request may be refused for its arguments. get, resp: its form in HTTP and RESP.
-- by: the protocols that have the row. absent: a protocol that refuses the name for every caller.
local ROWS = {
  { 't.through', '[]', END_USERS }, { 't.missing', '[]', TOKENS, may_fail = true }, { 'raw.any', '[]', TOKENS },
  { 't.mail.take', '[]', KEY, may_fail = true }, { 't.tasks.list', '[]', KEY, may_fail = true },
  { 't.guests', '[]', TOKENS, options = '{"dry_run":true}', by = 'Rpc WebSocket' },
  { 'tidelock.batch', '[]', TOKENS, by = 'Rpc WebSocket Http', may_fail = true },
  { 'tidelock.batch', '[["tidelock.ping",[]]]', TOKENS, by = 'Rpc WebSocket Http', may_fail = true },
  { 'tidelock.auth', '[]', EVERYBODY, may_fail = true }, { 'tidelock.guest', '[]', EVERYBODY },
  { 'tidelock.unwatch', '[0]', EVERYBODY, may_fail = true, absent = 'Resp' }, { 'tidelock.ready', '[]', EVERYBODY },
  { 'tidelock.adopt', '[]', EVERYBODY, may_fail = true },
  { 'tidelock.ping', '[]', END_USERS }, { 'tidelock.commands', '[]', END_USERS },
  { 'tidelock.live_sync', '[1]', END_USERS, may_fail = true }, { 'tidelock.session_open', '[600000]', END_USERS },
  { 'tidelock.session_keep', '[]', END_USERS, may_fail = true }, { 'tidelock.session_end', '[]', END_USERS, may_fail = true },
  { 'tidelock.watch', '["t"]', TOKENS, get = '/v1/watch?mount=t', resp = 'SUBSCRIBE t.written' },
  { 'tidelock.watch', '[]', TOKENS, by = 'Resp', resp = 'PSUBSCRIBE t.*' },
  { 'tidelock.status', '[]', TOKENS, by = 'Http Resp', get = '/v1/status', resp = 'INFO' },
  { 'tidelock.status', '[]', EVERYBODY, by = 'Resp', resp = 'ROLE' }, -- a constant
  { 'tidelock.status', '[]', TOKENS, by = 'Resp', resp = 'SENTINEL masters' },
  { 'tidelock.metrics', '[]', TOKENS, by = 'Http', get = '/metrics' },
  { 'tidelock.openapi', '[]', TOKENS, by = 'Http', get = '/v1/openapi.json' },
  { 'tidelock.init', '[]', KEY }, { 'tidelock.code', '["t"]', TOKENS }, { 'tidelock.rows', '["t","notes"]', KEY },
  { 'tidelock.limits', '["nothing",1]', KEY, may_fail = true }, { 'tidelock.nothing', '[]', KEY, may_fail = true },
}
for name in ('status metrics notable code openapi limits members members_history'):gmatch '%S+' do
  ROWS[#ROWS + 1] = { 'tidelock.' .. name, '[]', TOKENS }
end
for name in ([[past past_digest past_log past_snapshot rebuild snapshot snapshot_read recorded reach why deploy undeploy import join
  members_change skip sync_time tokens transfer users audit backup_done failed_timers failed_timer_change
  pending_timers pending_timer_change]]):gmatch '%S+' do
  ROWS[#ROWS + 1] = { 'tidelock.' .. name, '[]', KEY, may_fail = true }
end
for _, rule in ipairs { { 'plain', TOKENS }, { 'guests', END_USERS }, { 'users', 'user staff token key' }, { 'staff', 'staff token key' },
  { 'hidden', '' } } do
  local command, query, who = 't.' .. rule[1], 't.get_' .. rule[1], rule[2]
  ROWS[#ROWS + 1] = { command, '[]', who }
  ROWS[#ROWS + 1] = { query, '[]', who }
  ROWS[#ROWS + 1] = { query, '[]', who, options = '{"read":"stale"}', by = 'Rpc WebSocket Http',
    get = '/v1/t/get_' .. rule[1] .. '?read=stale' }
  ROWS[#ROWS + 1] = { 'tidelock.live', ('["%s"]'):format(query), who, get = '/v1/t/get_' .. rule[1] .. '?live', absent = 'Resp' }
  ROWS[#ROWS + 1] = { 'tidelock.batch', ('[["t.guests",[]],["%s",[]]]'):format(command), who, resp = 'MULTI;t.guests;' .. command .. ';EXEC' }
end

---@param row table
---@return string
local function to_json(row)
  local fields = { ('"name":%q,"args":%s,"who":%q'):format(row[1], row[2], row[3]) }
  for name, value in pairs(row) do
    if type(name) == 'string' then
      fields[#fields + 1] = ('%q:%s'):format(name, (name == 'options' or value == true) and tostring(value) or ('%q'):format(value))
    end
  end
  return '{' .. table.concat(fields, ',') .. '}'
end

describe('the table of callers, requests and protocols', function()
  local p
  setup(function() p = P.new(1) end)
  teardown(function() p:close() end)

  it('has every admin request', function()
    local listed = { ['tidelock.tamper'] = true } -- only debug builds have it, and it damages the state
    for _, row in ipairs(ROWS) do listed[row[1]] = true end
    local header, count = assert(io.open 'src/wire/admin.h'), 0
    for name in header:read '*a':gmatch '%u+%(([%l_]+), %u+, [%u_]+, ' do
      assert.is_true(listed['tidelock.' .. name], name)
      count = count + 1
    end
    header:close()
    assert.is_true(count > 40)
  end)

  it('holds in every cell, and no refusal writes an entry', function()
    local crt, key = p:path 'node.crt', p:path 'node.key'
    assert.equal(0, (P.sh(('openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=node -days 1 '
      .. '-addext subjectAltName=IP:127.0.0.1 -out %s -keyout %s 2>&1'):format(crt, key))))
    local member = (' --tls-ca %s --tls-cert %s --tls-key %s'):format(crt, crt, key)
    p:start(1, 'n1', ('--machine %s --machine %s --cluster %s%s'):format(p:write('t.lua', SERVICE),
      p:write('raw.lua', "return { name = 'raw', version = 1, apply = function() return 1 end }"), p.line, member))
    p:says('status --wait --timeout 60000' .. member, 0)
    local issuer, rows, cells = users.trust(p, member), {}, 0
    for i, row in ipairs(ROWS) do
      rows[i], cells = to_json(row), cells + 6 * (row.by and select(2, row.by:gsub('%S+', '')) or 4)
    end
    p:write('table.json', ('{"callers":{"none":"","guest":%q,"user":%q,"staff":%q,"token":%q,"key":""},"rows":[%s]}'):format(
      users.guest(p, '--tls-ca ' .. crt), issuer:mint 'ann', issuer:mint('bob', { role = { 'cook', 'staff' } }),
      p:says('token add ops --role write' .. member, 0):match '%S+', table.concat(rows, ',')))
    local function try(half)
      local _, said = P.sh(('/usr/bin/python3 spec/live/clients/end_users.py %s %d %s 2>&1'):format(p.dir, p.ports[1], half))
      return tonumber((assert(said:match '^(%d+) cells\n$', said)))
    end
    -- Seals, and the leader's observations of the members, may come at any time.
    local function entries()
      return (p:says('log cat ' .. p:path 'n1', 0):gsub('[^\n]*observation[^\n]*\n', ''):gsub('[^\n]*seal of[^\n]*\n', ''))
    end
    local before = entries()
    local denied = try 'denied'
    assert.equal(before, entries())
    assert.equal(cells, denied + try 'allowed')
  end)
end)

describe('an end user at a follower', function()
  local p, issuer, port, ann, bob

  -- Sends a request by HTTP, with further headers -> the body
  local function post(token, path, body, ...)
    local config = { ('json = %q'):format(body), token and ('header = "Authorization: Bearer %s"'):format(token) or '' }
    for _, header in ipairs { ... } do config[#config + 1] = ('header = %q'):format(header) end
    return (select(2, P.sh(('curl -sS -m 60 -H "Tidelock-Timeout: 60000" -K %s http://127.0.0.1:%d/v1/%s 2>&1'):format(
      p:write('config', table.concat(config, '\n')), port, path))):gsub('\n$', ''))
  end

  setup(function()
    p = P.new(3)
    p.times = '--heartbeat 20 --election 5000' -- the first leader stays, also on a busy machine
    p:write('t.lua', SERVICE)
    for id = 1, 3 do p:start(id, 'n' .. id, ('--machine %s --cluster %s'):format(p:path 't.lua', p.line)) end
    p:says('status --wait --timeout 60000', 0)
    issuer, port = users.trust(p), p.ports[1]
    port = p.ports[tonumber(post(nil, 'tidelock/ping', '[]'):match '"leader":(%d)') % 3 + 1]
    ann, bob = issuer:mint 'ann', issuer:mint('bob', { role = 'staff' })
    assert.equal('"diary"', post(ann, 't/write', '["diary"]'))
  end)
  teardown(function() p:close() end)

  it('keeps name and claims on the way to the leader, also in a trace', function()
    local expected = '["https://login.example|bob","staff"]'
    assert.equal(expected, post(bob, 't/staff', '[]'))
    assert.equal(expected, post(bob, 't/staff', '[]', 'traceparent: 00-' .. ('1'):rep(32) .. '-' .. ('2'):rep(16) .. '-01'))
    assert.equal(expected, post(bob, 't/get_staff', '[]'))
  end)

  it("finds none of another's rows, in answers or in errors, which operators see in full", function()
    assert.same({ '"diary"', '"nothing"' }, { post(ann, 't/mine', '[]'), post(bob, 't/mine', '[]') })
    local follower = port
    for _, node in ipairs(p.ports) do -- the leader answers a command by another path
      port = node
      for path, code in pairs { ['t/write'] = 'EXISTS', ['t/broken'] = 'SCRIPT_ERROR' } do
        local said = post(bob, path, path == 't/write' and '["diary"]' or '[]')
        assert.matches('"code":"' .. code .. '"', said)
        assert.is_nil(said:find '|ann' or said:find 'diary' or said:find '%.lua', said)
      end
    end
    port = follower
    assert.matches('t%.lua:%d+: diary', post(nil, 'tidelock/notable', '[]'))
    local stream = assert(io.popen(('curl -sSN -m 60 -b tidelock_token=%s "http://127.0.0.1:%d/v1/t/broken?live" 2> /dev/null & echo $!; wait')
      :format(bob, port)))
    local pid, data
    for line in stream:lines() do
      pid, data = pid or line:match '^%d+$', data or line:match '^data: (.*)'
      if pid and data then break end
    end
    P.sh('kill ' .. pid)
    stream:close()
    assert.matches('SCRIPT_ERROR.*only its operators', data)
  end)

  it("gets neither another's events nor the answers of another's session, whose id it knows", function()
    local session = assert(post(ann, 'tidelock/session_open', '[600000]'):match '^"(.*)"$')
    local once = { 'Tidelock-Session: ' .. session, 'Tidelock-Seq: 1' }
    assert.equal('"letter"', post(ann, 't/write', '["letter"]', unpack(once)))
    for _, other in ipairs { bob, (users.guest(p)), false } do
      assert.matches('SESSION_EXPIRED', post(other, 't/guests', '[]', unpack(once)))
      assert.matches('SESSION_EXPIRED', post(other, 'batch', '[["t.get_guests",[]]]', unpack(once)))
      assert.matches('SESSION_EXPIRED', post(other, 'tidelock/session_end', ('["%s"]'):format(session)))
    end
    assert.equal('"letter"', post(issuer:mint('ann', { email = 'renewed' }), 't/write', '["again"]', unpack(once)))
    p:says('watch t --token-file ' .. p:write('bob', bob), 7, 'DENIED')
  end)

  it('learns from the ping that the node has no leader, so that the Lua client tries another', function()
    local others = {}
    for id, other in ipairs(p.ports) do others[#others + 1] = other ~= port and p.pids[id].pid or nil end
    local script = p:write('look.lua', ([[
      local sys = require 'tidelock.sys'
      local c = assert(require('tidelock.client').new('127.0.0.1:%d', { token = %q }))
      assert(c:connect(60) and c:look(60000, true))
      for _, pid in ipairs { %s } do sys.kill(pid, 'KILL') end
      while c:query('tidelock.ping').leader ~= 0 do sys.sleep(0.05) end
      print(c:look(60000, true))]]):format(port, ann, table.concat(others, ', ')))
    p:says('run ' .. script, 0, 'knows no leader')
  end)
end)
