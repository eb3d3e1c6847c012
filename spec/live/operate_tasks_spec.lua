-- Tasks and flows as an operator sees them: who may call what, tidelock tasks, status, metrics, and the hold after a restore.
local P, sh = require 'spec.support.processes', require 'spec.support.sh'
local json = require 'dkjson'

local SHOP = [[
local shop = { name = 'shop', version = VERSION, state = { rows = 'map' }, commands = {}, queries = {}, flows = {} }
shop.tasks = { mail = {}, charge = { done = function(ctx, input)
  if input == 'bad' and shop.version == 1 then error('no \27[2J luck') end
  ctx.db.rows:add('done', 1)
end } }
function shop.flows.broken(flow) flow.step('first', function() error('a bug') end) end
function shop.commands.order(ctx, name, input) return ctx.task(name, input) end
function shop.commands.start(ctx, id) ctx.start('broken', id) end
function shop.queries.done(ctx) return ctx.db.rows:get 'done' or 0 end
return shop]]

local CLUB = [[
local shop = { name = 'shop', version = 1, commands = {}, flows = {}, tasks = { mail = {}, charge = { tries = 1, done = function() end } } }
shop.flows.member = { cancel = function(flow) local _ = flow.task('mail', 'bye') end, run = function(flow)
  flow.step('greet', function() return 'hello' end)
  local _, signal = flow.wait({ 'cancel', 'pay\27' }, '1h')
  if signal == 'cancel' then return nil, { code = 'FAILED', message = 'has left' } end
  flow.sleep '1d'
end }
function shop.flows.broken(flow) flow.step('first', function() error 'a bug' end) end
function shop.commands.order(ctx, name, input) return ctx.task(name, input) end
function shop.commands.start(ctx, name, prefix, count) for i = 1, count do ctx.start(name, prefix .. i) end end
function shop.commands.fill(ctx, count) for _ = 1, count do ctx.task 'mail' end end
function shop.commands.tell(ctx, id, name) return ctx.signal(id, name, 7) end
return shop]]

-- Takes any name, also one with dots.
local RAW = [[return { name = 'shop', version = 1, apply = function() return true end, query = function() return true end }]]

-- Prints for each token what it may send. arg: address, pairs of a name and a token
local TRY = [[
local client, wire = require 'tidelock.client', require 'tidelock.wire'
local requests = {
  { 'ready', 'shop.mail.ready', {} }, { 'take', 'shop.mail.take', { 'x', 1 } }, { 'dry', 'shop.mail.report', { {} }, { dry_run = true } },
  { 'stale', 'shop.mail.ready', {}, { read = 'stale' } }, { 'live', 'tidelock.live', { 'shop.mail.ready' } },
  { 'batch', 'tidelock.batch', { { 'shop.mail.renew', { {} } } } }, { 'other', 'shop.charge.take', { 'x', 1 } },
  { 'both', 'tidelock.batch', { { 'shop.mail.renew', { {} } }, { 'shop.done', {} } } },
  { 'list', 'shop.tasks.list', {} }, { 'live_list', 'tidelock.live', { 'shop.tasks.list' } }, { 'release', 'shop.tasks.release', {} },
  { 'query', 'shop.done', {} }, { 'live_query', 'tidelock.live', { 'shop.done' } }, { 'status', 'tidelock.status', {} },
  { 'session', 'tidelock.session_open', { 60000 } }, { 'ping', 'tidelock.ping', {} }, { 'raw', 'raw.a.take', {} } }
for i = 2, #arg, 2 do
  local c, allowed = client.new(arg[1], { token = arg[i + 1] }), {}
  for _, one in ipairs(requests) do
    local ok, err = c:raw(one[2], wire.pack(one[3]), one[4] or {})
    assert(ok or err.code == 'DENIED', one[1] .. ': ' .. tostring(err))
    allowed[#allowed + 1] = ok and one[1] or nil
  end
  print(arg[i] .. ': ' .. table.concat(allowed, ' '))
end]]

describe('a service with tasks', function()
  local p

  local function source(version) return p:write(('shop%d.lua'):format(version), (SHOP:gsub('VERSION', version))) end

  local function start(machines)
    p:start(1, 'n1', ('%s --cluster %s'):format(machines, p.line))
    p:ready()
  end

  local function curl(path, words)
    return (select(2, sh(("curl -s -m 60 %s 'http://127.0.0.1:%d%s'"):format(words or '', p.ports[1], path))))
  end

  local function post(name, args, token)
    return curl('/v1/shop/' .. name, ("--json '%s'%s"):format(json.encode(args), token and " -H 'Authorization: Bearer " .. token .. "'" or ''))
  end

  local function take(name, token) return json.decode(post(name .. '.take', { 'lease' .. math.random(1e9), 10 }, token)).tasks end

  local function succeed(name, task, token)
    return post(name .. '.report', { { { id = task.id, key = task.key, attempt = task.attempt, result = 1 } } }, token)
  end

  local function await(words, text)
    local said
    p:wait(words .. ' says ' .. text, function()
      said = select(2, p:run(words))
      return said:find(text, 1, true)
    end)
    return said
  end

  local function token(name, roles) return (select(2, p:run(('token add %s --role %s'):format(name, roles))):match '(%S+)%s*$') end

  before_each(function() p = P.new(1) end)
  after_each(function() p:close() end)

  it('lets only workers and deployers work, and workers do nothing else', function()
    start(('--machine %s --machine raw=%s'):format(source(1), p:write('raw.lua', RAW)))
    local tokens, words = {}, ''
    for i, roles in ipairs { 'shop.mail=work', 'shop=work', 'raw=work', 'read', 'write', 'shop=deploy', 'shop=work --role shop=write' } do
      tokens[i] = token('t' .. i, roles)
      words = ('%s %d %s'):format(words, i, tokens[i])
    end
    local mail = 'ready take dry stale live batch'
    assert.equal(table.concat({ '1: ' .. mail .. ' ping', '2: ' .. mail .. ' other ping', '3: ping', '4: query live_query status ping',
      '5: query live_query status session ping raw', '6: ' .. mail .. ' other both list live_list release query live_query status session ping',
      '7: ' .. mail .. ' other both query live_query status session ping', '' }, '\n'),
      p:says(('run %s 127.0.0.1:%d%s'):format(p:write('try.lua', TRY), p.ports[1], words), 0))

    post('order', { 'mail', 'hello' })
    assert.matches('needs the role work for shop.mail', post('mail.take', { 'x', 1 }, tokens[5]), 1, true)
    local task = take('mail', tokens[1])[1]
    assert.equal('hello', task.input)
    assert.matches('DENIED', succeed('mail', task, tokens[5]))
    assert.same({ true }, json.decode(succeed('mail', task, tokens[1])))
    local function redis(secret)
      return select(2, sh(('redis-cli --no-auth-warning -p %d -a %s shop.mail.take x 1'):format(p.ports[1], secret)))
    end
    assert.matches('role work', redis(tokens[5]))
    assert.matches('lease_ms', redis(tokens[1]))

    p:wait('metrics of tasks', function() return curl '/metrics':find('tidelock_tasks{mount="shop"', 1, true) end)
    local stranger = "-H 'Authorization: Bearer " .. token('stranger', 'raw=read') .. "'"
    for _, path in ipairs { '/metrics', '/v1/status' } do
      assert.matches('mail', curl(path))
      assert.not_matches('mail', curl(path, stranger))
    end
    p:says('token add bad --role shop.mail=write', 2, 'MOUNT.TASK=work')
    token('root', 'admin')
    p:says('token add anonymous --role shop.mail=work', 0)
    assert.same({}, take 'mail')
    assert.matches('DENIED', post('charge.take', { 'x', 1 }))
  end)

  it("ends a reader's live query once a deploy makes it an operator's", function()
    start('--machine ' .. p:write('raw.lua', RAW))
    local said = p:stream(("-H 'Authorization: Bearer %s' 'http://127.0.0.1:%d/v1/shop/tasks.counts?live'"):format(token('reader', 'read'),
      p.ports[1]), { { 'true', function() p:says('deploy ' .. source(2), 0) end }, { 'DENIED' } })
    assert.not_matches('charge', said)
  end)

  it('names a failed done and a failed flow until they are repaired or cancelled', function()
    start('--machine ' .. source(1))
    post('order', { 'charge', 'bad' })
    post('order', { 'mail', '\27[31m' })
    post('start', { '7' })
    local task = take 'charge'[1]
    succeed('charge', task)
    await('status', 'tasks shop.charge: 1 FAILED')
    for words, status in pairs { status = 0, doctor = 1 } do
      assert.not_matches('\27', p:says(words, status, ('task %d: SCRIPT_ERROR'):format(task.id), 'luck', 'flow broken "7": SCRIPT_ERROR',
        'tidelock tasks shop'))
    end
    local metrics = curl '/metrics'
    for _, line in ipairs { 'tidelock_tasks{mount="shop",task="charge",state="failed"} 1', 'tidelock_flows{mount="shop",state="failed"} 1',
      'tidelock_tasks{mount="shop",task="mail",state="ready"} 1', 'tidelock_tasks_held{mount="shop"} 0' } do
      assert.matches('\n' .. line .. '\n', metrics, 1, true)
    end
    p:says('tasks', 0, 'shop.charge', '0 finishing, 1 failed')
    assert.not_matches('\27', p:says('tasks shop', 0, 'luck', '[31m'))
    assert.not_matches('[31m', p:says('tasks shop --state failed', 0, task.key), 1, true)
    local listed = json.decode(p:says('tasks shop --limit 1 --json', 0)).ok
    assert.same({ 1, true, 1 }, { #listed.rows, listed.more, listed.counts.flows.failed })
    p:says('tasks shop --flows', 0, 'flow "7"', 'a bug')
    p:says('tasks shop --retry ' .. task.id, 0, 'runs again')
    p:says('tasks shop --cancel 7', 5, 'NOT_FOUND')
    p:says('tasks shop --flows --cancel 7', 0, 'flow 7 is cancelled')
    p:says('tasks shop --retry 1 --release', 2, 'cannot be combined')
    p:says('tasks --release', 2, 'name the mount')
    assert.matches('no service with tasks or flows runs as other', (select(2, p:run 'tasks other')))

    local changed = p:write('next.lua', (SHOP:gsub('VERSION', 2):gsub('mail = {}', 'mail = {}, ship = {}'):gsub('broken', 'new')))
    assert.not_matches(' map _', p:says('deploy --dry-run ' .. changed, 0, '+ task ship', '+ flow new', '- flow broken'))
    p:says('deploy ' .. source(2), 0)
    await('query shop.done', '1')
    p:wait('status names no failure', function() return not p:says('status', 0):find 'FAILED' end)
    p:says('undeploy shop', 0, 'discards 1 task and 0 flows')
    p:says('tasks', 0, 'no service declares tasks')
  end)

  it("shows a flow's history and what it waits for, until it has ended", function()
    start('--machine ' .. p:write('club.lua', CLUB))
    post('start', { 'member', 'm', 2 })
    post('tell', { 'm1', 'extra\27' })
    await('tasks shop m1', 'waits for the signal cancel or pay\\x1b until 20')
    assert.not_matches('\27', p:says('tasks shop m1', 0, ' UTC  step greet  result "hello"', 'buffered signal extra\\x1b 7'))
    assert.not_matches('greet', p:says('tasks shop m1 --limit 1', 0, '   2  20'))
    post('tell', { 'm2', 'pay\27' })
    await('tasks shop --flows --name member', 'sleeps until 20')
    p:says('tasks shop --cancel m2', 0)
    await('tasks shop m2', 'cancel: task mail')
    p:says('tasks shop --flows --state open', 0, 'open, being cancelled', 'waits for the task ')
    p:says('tasks shop --cancel m2', 0, '--force')
    p:says('tasks shop --cancel m2 --force', 0)
    assert.equal('CANCELLED', json.decode(p:says('tasks shop m2 --json', 0)).ok.error.code)
    post('tell', { 'm1', 'cancel' })
    await('tasks shop --flows --state unhandled', 'unhandled signal extra\\x1b 7')
    assert.not_matches('m2', p:says('tasks shop --flows --state error', 0, '0 failed, 1 error, 1 unhandled', 'FAILED: has left'))
    await('doctor', '1 ended with unhandled signals')
    local status, said = p:run 'doctor'
    assert.matches('the last was member "m1" at 20.*FAILED: has left', said)
    assert.equal(('\n' .. said):find '\nnode 1' and 1 or 0, status, said) -- a busy machine may have a slow disk
    assert.not_matches('ended with', p:says('status', 0))
    assert.matches('\ntidelock_flows_ended_total{mount="shop",flow="member",outcome="error"} 1\n', curl '/metrics', 1, true)
    p:says('tasks shop nobody', 5, 'NOT_FOUND')
    p:says('tasks shop m1 --cancel m2', 2, 'cannot be combined')
    p:says('tasks shop --retry m1 --force', 2, '--force needs --cancel')
  end)

  it('retries and cancels a selection of several pages, also if it fails again', function()
    start('--machine ' .. p:write('club.lua', CLUB))
    post('start', { 'broken', 'b', 101 })
    post('start', { 'member', 'm', 2 })
    await('tasks shop', '2 open, 101 failed')
    p:says('tasks shop --flows --state failed --cancel all </dev/null', 2, 'would cancel 101 flows of shop; add --yes')
    p:says('tasks shop --flows --state failed --cancel b1', 2, 'write --cancel all')
    p:says('tasks shop --flows --cancel all --yes', 5, 'NOT_FOUND')
    p:says('tasks shop --flows --state failed --retry all --yes', 0, 'retried 101 of 101 flows',
      'tidelock tasks shop --flows --state failed')
    p:says('tasks shop --flows --name broken --cancel all --yes --limit 99', 0, 'cancelled 99 of 99 flows; --limit')
    assert.same({ selected = 2, changed = 2 }, json.decode(p:says('tasks shop --flows --name broken --cancel all --yes --json', 0)).ok)
    p:says('tasks shop', 0, '2 open, 0 failed')
  end)

  it('keeps a late result until an operator discards it', function()
    start('--machine ' .. p:write('club.lua', CLUB))
    post('order', { 'charge', 'card' })
    local function age() return tonumber(curl '/metrics':match 'tidelock_tasks_ready_age_seconds{mount="shop",task="charge"} (%S+)') end
    p:wait('the task has an age', age)
    p:sealed()
    local first = age()
    p:wait('the age grows in an idle cluster', function() return age() > first end)
    assert.is_true(first < 300)
    local task, receipt = take 'charge'[1], ('r'):rep(2000)
    p:says('tasks shop --cancel ' .. task.id, 0)
    await('tasks shop --state unknown', task.key)
    await('doctor', '1 ended with an unknown outcome')
    post('charge.report', { { { id = task.id, key = task.key, attempt = 1, result = receipt } } })
    p:says('tasks shop --name charge --cancel all --yes', 0, 'cancelled 0 of 0 tasks')
    assert.not_matches('rrr', p:says('tasks shop', 0, '0 failed, 1 late', 'charge  late'))
    p:says('tasks shop ' .. task.id, 0, receipt)
    await('status', 'tasks shop.charge: 1 succeeded LATE')
    p:says('doctor', 1, '--state late')
    assert.matches('tidelock_task_outcomes{mount="shop",task="charge",state="late"} 1', curl '/metrics', 1, true)
    p:says('tasks shop --state late --cancel all --yes', 0, 'cancelled 1 of 1 task')
    assert.not_matches('late', p:says('tasks shop', 0))
  end)

  it('reports that the reserve for open work refuses orders, although the state is far from full', function()
    start('--memory-bytes 128MiB --machine ' .. p:write('club.lua', CLUB))
    for round = 1, 100 do
      if post('fill', { 200 }):find 'QUOTA' then break end
      assert(round < 100, 'the state never fills')
    end
    assert.not_matches('commands that add data', await('doctor', 'new tasks and flows of shop are refused'))
  end)

  for _, way in ipairs { 'restore', 'recover' } do
    it(('holds its tasks from a %s until they are released'):format(way), function()
      start('--machine ' .. source(1))
      post('order', { 'charge', 'before' })
      local key = json.decode(p:says('tasks shop --json', 0)).ok.rows[1].key
      if way == 'restore' then p:says('backup ' .. p:path 'backup', 0) end
      p:stop(1)
      if way == 'restore' then p:says(('restore %s --data %s'):format(p:path 'backup', p:path 'n2'), 0, 'tasks are HELD')
      else p:says('recover --force-new-cluster --data ' .. p:path 'n1', 0, 'tasks are HELD') end
      p:start(1, way == 'restore' and 'n2' or 'n1', way == 'restore' and '--cluster ' .. p.line or '')
      p:ready()
      await('status', 'tasks of shop: HELD')
      p:says('doctor', 1, 'tasks of shop: HELD', '--release')
      assert.matches('tidelock_tasks_held{mount="shop"} 1', curl '/metrics', 1, true)
      assert.same({}, take 'charge')
      p:stream(("'http://127.0.0.1:%d/v1/shop/charge.ready?live'"):format(p.ports[1]),
        { { 'false', function() p:says('tasks shop --release', 0) end }, { 'data: ' } })
      local task = take 'charge'[1]
      assert.same({ 'before', key }, { task.input, task.key })
      succeed('charge', task)
      await('query shop.done', '1')
      p:wait('status names no hold', function() return not p:says('status', 0):find 'HELD' end)
    end)
  end
end)
