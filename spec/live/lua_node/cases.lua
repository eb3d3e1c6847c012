-- The behaviour of tidelock.node. lua_node_spec.lua runs this file under a plain busted, in a directory that has kv.lua.
local ffi, tidelock = require 'ffi', require 'tidelock.node'

ffi.cdef 'struct pollfd { int fd; short events, revents; }; int poll(struct pollfd *, unsigned long, int);'

local service = assert(io.open('bell.lua', 'w'))
service:write [[return { name = 'bell', version = 1, commands = { ring = function(ctx, from, to)
  for n = from, to do ctx.emit('rang', 'key' .. n % 2, n) end
end } }]]
service:close()

local ADDRESS, node, options, opened = os.getenv 'CLUSTER':match '=([^,]*)', nil, nil, 0

local function check(value, err)
  if err then error(tostring(err), 2) end
  return value
end

-- With LUAJIT_ENABLE_LUA52COMPAT, os.execute reports success as true.
local function shell(command)
  local status = os.execute(command)
  assert(status == 0 or status == true, command)
end

local function code(_, err) return err.code end

-- An event loop that polls only when the descriptor is readable.
local function loop_until(done)
  local fds = ffi.new('struct pollfd', node:fd(), 1)
  while not done() do
    assert.equal(1, ffi.C.poll(fds, 1, 60000))
    node:poll()
  end
end

-- Lets a node found its cluster at once, as in a script. node:init() takes more than a second.
local function founder(data)
  shell(('test -e @ || { mkdir @ && touch @/founder; }'):gsub('@', data))
  return data
end

before_each(function()
  opened = opened + 1
  options = { data = founder('data' .. opened), services = { 'kv.lua', door = 'bell.lua' }, listen = ADDRESS, trust_local = true,
    election_ms = 100, timeout = 60000 }
  node = check(tidelock.open(options))
end)
after_each(function() node:close() end)

it('gives the results and errors of the client', function()
  assert.is_number(select(3, node:call('kv.set', 'a', { 1, 'b\0\255', { c = 0.5 } })))
  local client = check(require 'tidelock.client'.new(ADDRESS, { timeout = 60000 }))
  local function outcome(value, err, index)
    if err and err.index then err.index = err.index > 0 end
    return { value, err, err and tostring(err), type(index) }
  end
  for _, request in ipairs {
    { 'query', 'kv.get', 'a' }, { 'query', 'kv.get', 'none' }, { 'query', 'kv.set', 'a', 1 }, { 'call', 'kv.del', 'none' },
    { 'call', 'kv.cas', 'a', 1, 2 }, { 'call', 'kv.none' }, { 'call', 'kv.set', 'b', print }, { 'call', 'kv.set', 'b', ('x'):rep(2 ^ 20) },
    { 'call', 'tidelock.batch', { 'kv.set', { 'b', 1 } }, { 'kv.get', { 'b' } } },
    { 'call', 'tidelock.batch', { 'kv.set', { 'b', 1 } }, { 'kv.get', { 'none' } } },
  } do
    assert.same(outcome(client[request[1]](client, unpack(request, 2))), outcome(node[request[1]](node, unpack(request, 2))))
  end
  for _, key in ipairs { 'a', 'none' } do
    local theirs, ours = check(client:live('kv.get', key)), check(node:live('kv.get', key))
    local expected, result = theirs:next(), ours:next()
    expected.id, expected.index, result.id, result.index = nil, nil, nil, nil
    assert.same(expected, result)
  end
  local theirs, ours = check(client:watch('door.rang', { prefix = 'key0' })), check(node:watch('door.rang', { prefix = 'key0' }))
  check(node:call('door.ring', 1, 2))
  assert.same(theirs:next(), ours:next())
  assert.equal('TIMEOUT', code(ours:next(0)))
  assert.equal(code(client:live 'kv.none'), code(node:live 'kv.none'))
  assert.equal(code(client:watch('door', { from = 'x' })), code(node:watch('door', { from = 'x' })))
end)

it('says why it does not open', function()
  for message, wrong in pairs {
    ['no option `dat`'] = { dat = 'x' }, ['`id` must be a number'] = { id = '1' }, ['`id` must be a whole'] = { id = -1 },
    ['`election_ms` must be a whole'] = { election_ms = 2 ^ 32 + 100 }, ['`services` must'] = { services = { 1 } },
    ['`log` must'] = { log = 'all' }, ['`data` must'] = {}, ['takes a table'] = 'data',
  } do
    assert.matches('^USAGE: .*' .. message, tostring(select(2, tidelock.open(wrong))))
  end
  assert.equal('LATER', code(tidelock.open(options)))
  assert.matches('none.lua', select(2, tidelock.open { data = 'other', service = 'none.lua' }).message)
end)

it('needs a trust option and init, if it has a port', function()
  node:close()
  options.data, options.trust_local = 'new', nil
  assert.matches('^CONFIG: .*whom to trust', tostring(select(2, tidelock.open(options))))
  options.trust_local = true
  node = check(tidelock.open(options))
  node.timeout = 50
  assert.matches('waits for tidelock init', select(2, node:call('kv.incr', 'a')).message)
  assert.is_true(check(node:init()))
  assert.is_true(check(node:init()))
  node.timeout = 60000
  assert.equal(1, (node:call('kv.incr', 'a')))
  node:close()
  assert.equal('STOPPED', code(node:init()))
end)

it('takes the options of --config', function()
  local file = assert(io.open('small.lua', 'w'))
  file:write "return { name = 's', version = 1, commands = { one = function() return 1 end } }"
  file:close()
  local machines = {}
  for i = 1, 65 do machines['s' .. i] = 'small.lua' end
  local other = assert(tidelock.open { data = 'configured', machine = machines, zone = 'b', priority = 7, election = '0.2s', timeout = 60000,
    tag = { ['a-b'] = 'y', a = 1 }, memory_bytes = '1G', snapshot_entries = 5, snapshot_zstd = true, http_host = { 'db.example' } })
  finally(function() other:close() end)
  for i = 1, 65 do assert.equal(1, (other:call('s' .. i .. '.one'))) end
  local member
  for _ = 1, 6000 do
    member = assert(other:query 'tidelock.members').members[1]
    if member.zone == 'b' then break end
    other:poll(10)
  end
  assert.same({ 'b', 7, { a = '1', ['a-b'] = 'y' } }, { member.zone, member.priority, member.tags })
end)

it('has a default heartbeat of a tenth of the election timeout', function()
  local other = assert(tidelock.open { data = 'slow', service = 'kv.lua', election_ms = 1500, timeout = 60000 })
  finally(function() other:close() end)
  assert.equal(150, assert(other:query 'tidelock.recorded').heartbeat)
end)

it('works in hot loops and in coroutines', function()
  assert.is_true((jit.status()))
  jit.opt.start 'hotloop=1'
  finally(function() jit.opt.start 'hotloop=56' end)
  check(node:call('kv.set', 'a', 1))
  coroutine.wrap(function() for _ = 1, 200 do assert.equal(1, (node:query('kv.get', 'a'))) end end)()
  for _ = 1, 1000 do node:poll() end
end)

it('keeps only the newest result of a live query', function()
  check(node:call('kv.set', 'a', 1))
  local live = check(node:live('kv.get', 'a'))
  check(node:call('tidelock.live_sync', (select(3, node:call('kv.set', 'a', 2)))))
  assert.equal(2, live:next().value)
  assert.equal('TIMEOUT', code(live:next(1)))
  live:close()
  assert.equal('CANCELLED', code(live:next()))
end)

it('bounds the unread events of a watch, and loses none', function()
  local unread, read = check(node:watch 'door'), check(node:watch 'door')
  for from = 1, 5000, 250 do check(node:call('door.ring', from, from + 249)) end
  for n = 1, 5000 do assert.equal(n, check(read:next()).data) end
  assert.is_true(unread.last <= 4096)
  for n = 1, 5000 do assert.equal(n, check(unread:next()).data) end
  assert.equal('TIMEOUT', code(unread:next(0)))
end)

it('resumes a watch after an event', function()
  local watch = check(node:watch 'door')
  check(node:call('door.ring', 1, 2))
  assert.equal(2, check(node:watch('door', { from = watch:next().id })):next().data)
end)

it('fits into an event loop, even if blocking calls receive its answers', function()
  local seen = {}
  local function note(value) seen[#seen + 1] = value end
  node:submit(note, 'kv.incr', 'a', 7)
  loop_until(function() return seen[1] end)
  node:submit(note, 'kv.incr', 'a')
  check(node:call('kv.incr', 'a'))
  assert.same({ 7 }, seen)
  loop_until(function() return seen[2] end)
  node:submit(function(_, err) note(err.code) end, 'kv.set', print)
  loop_until(function() return seen[3] end)
  check(node:watch 'door'):each(function(event) if event then note(event.data + node:query('kv.get', 'a')) end end)
  node:submit(function() end, 'door.ring', 1, 2)
  loop_until(function() return seen[5] end)
  assert.same({ 7, 8, 'BAD_ARGS', 10, 11 }, seen)
end)

it('raises the error of a callback in poll, and continues with the next callback', function()
  local ran
  node:submit(function() error 'mistake' end, 'kv.incr', 'a')
  node:submit(function() ran = true end, 'kv.incr', 'a')
  assert.equal(3, (node:call('kv.incr', 'a')))
  assert.matches('mistake', select(2, pcall(node.poll, node)))
  assert.is_nil(ran)
  loop_until(function() return ran end)
end)

it('ends every request at close, also from a callback', function()
  local ended, answers = {}, 0
  local live = check(node:live('kv.get', 'a'))
  check(node:watch 'door'):each(function(_, err) ended[#ended + 1] = err.code end)
  for _ = 1, 50 do node:submit(function() answers = answers + 1 node:close() end, 'kv.incr', 'b') end
  while node:poll(math.huge) do end
  assert.same({ 50, { 'STOPPED' } }, { answers, ended })
  assert.truthy(live:next())
  assert.equal('STOPPED', code(live:next()))
  assert.equal('STOPPED: the node was closed', tostring(select(2, node:call('kv.incr', 'b'))))
  assert.equal('STOPPED', code(node:watch 'door'))
  assert.is_nil(node:fd())
end)

it('closes a node that is collected, although its callbacks refer to it', function()
  coroutine.wrap(function()
    local lost = node
    check(lost:call('kv.set', 'a', 1))
    check(lost:live('kv.get', 'a')):each(function() lost:close() end)
    node = nil
  end)()
  collectgarbage()
  collectgarbage()
  node = check(tidelock.open(options))
  assert.equal(1, (node:query('kv.get', 'a')))
end)

it('fails requests while there is no leader, but continues a live query afterwards', function()
  local function member(id)
    return check(tidelock.open { id = id, data = founder('member' .. id), service = 'kv.lua', cluster = os.getenv 'CLUSTER',
      trust_local = true, election_ms = 100, timeout = 60000 })
  end
  node:close()
  node = member(1)
  local second, third = member(2), member(3)
  check(check(node:session()):call('kv.set', 'a', 1))
  local live = check(node:live('kv.get', 'a'))
  local request = live.id
  assert.equal(1, live:next().value)
  second:close()
  third:close()
  repeat assert.equal('TIMEOUT', code(live:next(10))) until live.id ~= request
  node.timeout = 50
  assert.equal('NO_LEADER', code(node:call('kv.set', 'a', 3)))
  node.timeout, second = 60000, member(2)
  local position = live.from
  repeat assert.equal('TIMEOUT', code(live:next(10))) until live.from ~= position
  check(check(second:session()):call('kv.set', 'a', 2))
  assert.equal(2, check(live:next()).value)
  second:close()
end)

it('deploys, works on tasks, backs up and restores', function()
  assert.equal('SCRIPT_ERROR', code(node:deploy 'missing.lua'))
  assert.is_true(check(node:deploy 'kv.lua').unchanged)
  assert.equal('jobs', check(node:deploy { mount = 'jobs', source = [[return { name = 'tasks', version = 1,
    tasks = { double = { done = function(ctx, _, result) ctx.call('kv.set', 'result', result) end } },
    commands = { order = function(ctx, n) ctx.task('double', n) end } }]] }).mount)
  check(node:call('jobs.order', 21))
  node:work('jobs.double', function(n) return n * 2 end, { on_error = error, stop = function() return node:query('kv.get', 'result') end })
  check(node:call('tidelock.tokens', 'anna', ('ab'):rep(32), { kv = 'read' }, 0))
  assert.is_number(check(node:backup 'backup').index)
  assert.equal('EXISTS', code(node:backup 'backup'))
  node:close()
  assert.equal('CONFIG', code(tidelock.restore('backup', options)))
  options.data = 'restored'
  assert.equal('FAILED', code(tidelock.restore('backup', options)))
  options.drop_tokens, options.keep_ids = true, true
  check(tidelock.restore('backup', options))
  node = check(tidelock.open(options))
  assert.equal(42, (node:query('kv.get', 'result')))
end)

it('joins over TCP, keeps its zone, and reports its role', function()
  local address = os.getenv 'CLUSTER':match '2=([^,]*)'
  check(node:call('tidelock.members_change', { { op = 'add', id = 2, address = address } }))
  for _, zone in ipairs { 'b', false } do
    local state = {}
    local second = check(tidelock.open { id = 2, data = 'joined', listen = address, join = ADDRESS, zone = zone or nil,
      tag = zone and 'a=b' or nil, trust_local = true, timeout = 60000, on_change = function(new) state = new end })
    repeat check(second:poll(60000)) until state.leader
    assert.same({ role = 'follower', leader = 1, term = state.term, service_differs = false }, state)
    local member = check(second:query 'tidelock.members').members[2]
    assert.same({ 'b', { a = 'b' } }, { member.zone, member.tags })
    second:close()
  end
end)

it('refuses to join from a copy of a directory whose node runs', function()
  local address, elsewhere = os.getenv 'CLUSTER':match '2=([^,]*),3=([^,]*)'
  local function open(data, listen)
    return check(tidelock.open { id = 2, data = data, listen = listen, join = ADDRESS, trust_local = true, timeout = 60000 })
  end
  check(node:call('kv.set', 'a', 1))
  check(node:call('tidelock.members_change', { { op = 'add', id = 2, address = address } }))
  local original = open('original', address)
  finally(function() original:close() end)
  check(original:query('kv.get', 'a'))
  original:close()
  shell 'cp -r original copy'
  original = open('original', address)
  check(original:query('kv.get', 'a'))
  local copy = open('copy', elsewhere)
  local _, err = copy:query('kv.get', 'a')
  copy:close()
  assert.matches(('node 2 still runs at %s: stop it there'):format(address), err.message, 1, true) -- the leader's refusal has other words
  assert.equal(address, check(node:query 'tidelock.members').members[2].address)
end)

it('joins with an admin token if the cluster limits clients without one', function()
  local SHA256_OF_SECRET = '2bb80d537b1da3e38bd30361aa855686bde0eacd7162fef6a25fe97bf527a25b'
  local joining = { id = 2, data = 'with token', listen = os.getenv 'CLUSTER':match '2=([^,]*)', join = ADDRESS, trust_local = true,
    timeout = 60000 }
  local function outcome()
    local second = check(tidelock.open(joining))
    local _, err = second:query('kv.get', 'a')
    second:close()
    return err and err.message
  end
  check(node:call('kv.set', 'a', 1))
  check(node:call('tidelock.members_change', { { op = 'add', id = 2, address = joining.listen } }))
  check(node:call('tidelock.tokens', 'root', SHA256_OF_SECRET, { ['*'] = 'admin' }, 0))
  check(node:call('tidelock.tokens', 'anonymous', '', { kv = 'read' }, 0))
  assert.matches('an admin token (--token-file FILE)', outcome(), 1, true)
  shell 'echo secret > token'
  joining.token_file = 'token'
  assert.is_nil(outcome())
end)
