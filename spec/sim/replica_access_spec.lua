-- Tokens between nodes (replica/requests/access.c): the leader decides about what others forward.
local core = require 'spec.support.core'
local machine = require 'spec.support.machine'
local restored = require 'spec.support.restored'
local W = require 'spec.support.replicas'
local C = core.load('replica/replica.h', 'machine/code/deploy.h', 'tools/sim/cluster/world_private.h')

local HASH = ('ab'):rep(32)

-- Asks a node whether a client with this token may make a request; without one, in a cluster without a key. -> nil; or the code of the
-- refusal, and whether the token may be valid
local function refused(w, node, hash, name, args)
  local token = hash and core.ffi.new('uint8_t[32]', (hash:gsub('%x%x', function(two) return string.char(tonumber(two, 16)) end)))
  local replica = w.world.nodes[node].replica
  local caller = core.ffi.new('struct replica_caller', { closed = hash ~= nil, token = token })
  local request, refusal = core.ffi.new('struct request[1]'), core.ffi.new('struct replica_refusal[1]')
  request[0].name, request[0].args = core.slice(name), core.slice(args)
  if C.replica_admits(replica, caller, request, refusal) then return nil end
  w.refused_why = core.ffi.string(refusal[0].why)
  return tonumber(refusal[0].code), token and (C.replica_has_token(replica, token) or not C.replica_knows_access(replica))
end

local function hang(w, node, ms) C.replica_world_hang_machine(w.world, node, ms) end

describe('the leader', function()
  it('refuses the request of a revoked token, whatever the node knows that forwards it', function()
    local w = W.formed {}
    local leader = w:leader()
    local follower = (leader + 1) % 3
    assert.is_true(w:call(leader, 'tidelock.tokens', 'anna', HASH, { counter = 'write' }, 0).ok)
    assert.is_true(w:call(leader, 'tidelock.tokens', 'ben', HASH:gsub('a', 'c'), { counter = 'read' }, 0).ok)
    local function add(user) return w:wait(w:ask(follower, { user = user }, 'counter.add', 'x'), 2000) end
    assert.is_true(add('anna').ok)
    assert.equal('this needs the role write for counter, which the token ben does not have', add('ben').message)
    assert.is_true(w:call(leader, 'tidelock.tokens', 'anna').ok)
    assert.equal('the token anna was revoked, or has ended', add('anna').message)
    w:equal()
  end)

  it('names its clock if a token has ended only by that', function()
    local DAY_MS = 86400000
    local w = W.formed {}
    local leader = w:leader()
    local ends_ms = w:call(leader, 'counter.now').value + DAY_MS
    assert.is_true(w:call(leader, 'tidelock.tokens', 'anna', HASH, { counter = 'write' }, ends_ms).ok)
    local function add() return w:wait(w:ask((leader + 1) % 3, { user = 'anna' }, 'counter.add', 'x'), 2000) end
    assert.is_true(add().ok)
    C.replica_world_skew(w.world, leader, 2 * DAY_MS)
    assert.equal(('the token anna was revoked, or has ended by the clock of node %d'):format(leader + 1), add().message)
  end)

  it('takes commands of a client without the key while tokens change without a pause, and keeps the order of who changes them', function()
    local w = W.formed {}
    local leader = w:leader()
    local nobody = { caller = core.ffi.new 'struct replica_caller', timeout = 200 }
    local changes, commands = {}, {}
    for i = 1, 400 do
      changes[#changes + 1] = w:ask(leader, {}, 'tidelock.tokens', 'anna', HASH, { counter = 'read' }, 0)
      changes[#changes + 1] = w:ask(leader, {}, 'counter.add', 'key')
      if i % 20 == 0 then commands[#commands + 1] = w:ask(i / 20 % 3, nobody, 'counter.add', 'x') end
      w:run(1)
    end
    for _, one in ipairs(commands) do assert.is_true(w:wait(one).ok, w:reply(one).message) end
    for i = 2, #changes do assert.is_true(w:wait(changes[i - 1]).index < w:wait(changes[i]).index) end
  end)
end)

describe('a follower', function()
  it('refuses a query of a revoked token, though it hears of that only while the query waits', function()
    local w = W.formed {}
    local leader = w:leader()
    local follower = (leader + 1) % 3
    assert.is_true(w:call(leader, 'tidelock.tokens', 'anna', HASH, { counter = 'read' }, 0).ok)
    w:run(1000)
    local function value() return w:wait(w:ask(follower, { user = 'anna' }, 'counter.value', 'x'), 2000) end
    assert.is_true(value().ok)
    local function applied() return tonumber(C.replica_applied(w.world.nodes[follower].replica)) end
    local before = applied()
    assert.is_true(w:call(leader, 'tidelock.tokens', 'anna').ok)
    assert.equal(before, applied())
    assert.equal('the token anna was revoked, or has ended', value().message)
    assert.is_true(w:wait(w:ask(follower, {}, 'counter.value', 'x'), 2000).ok)
  end)
end)

describe('a right that the leader has taken away', function()
  local token = core.ffi.new('uint8_t[32]', ('\171'):rep(32))
  local CLIENTS = {
    { 'a token', row = 'anna', hash = HASH, caller = { closed = true, token = token }, says = 'the token anna was revoked' },
    { 'no token, in a cluster with a key', row = 'anonymous', hash = '', caller = { closed = true }, says = 'this needs a token' },
    { 'no token, in a cluster without a key', row = 'anonymous', hash = '', caller = {}, says = 'this needs a token',
      left = { '', { other = 'read' }, 0 } },
  }
  local REQUESTS = { { 'counter.add', 'x' }, { 'counter.value', 'x' }, { 'tidelock.live', 'counter.value', { 'x' } },
    { 'tidelock.batch', { 'counter.add', { 'x' } } }, { 'tidelock.limits', 'quota', 0 }, { 'tidelock.members_change', {} } }

  -- Both followers admit all requests, because they have not heard that the change is committed.
  local function is_refused(client, leader_dies)
    local w = W.formed {}
    local leader = w:leader()
    assert.is_true(w:call(leader, 'tidelock.tokens', client.row, client.hash, { ['*'] = 'admin' }, 0).ok)
    w:run(1000)
    local how = { caller = core.ffi.new('struct replica_caller', client.caller), timeout = 20000 }
    assert.equal(1, w:wait(w:ask((leader + 1) % 3, how, 'counter.add', 'x')).value)
    w:settle() -- a seal right after the change would carry its commit index
    assert.is_true(w:call(leader, 'tidelock.tokens', client.row, unpack(client.left or {})).ok)
    if leader_dies then w:crash(leader) end
    if leader_dies then w:until_true('it is missed', function() return w:status((leader + 1) % 3).leader ~= leader + 1 end) end
    local asked = {}
    for step = 1, 2 do
      for _, request in ipairs(REQUESTS) do asked[#asked + 1] = { request[1], w:ask((leader + step) % 3, how, unpack(request)) } end
    end
    for _, one in ipairs(asked) do
      local reply = w:wait(one[2], 21000)
      assert.equal('DENIED', reply.code, one[1])
      assert.truthy(reply.message:find(client.says, 1, true), reply.message)
    end
    assert.equal(1, w:query((leader + 1) % 3, 'counter.value', 'x').value)
  end

  for _, client in ipairs(CLIENTS) do
    it('is gone at a follower that is behind, for a client with ' .. client[1], function() is_refused(client, false) end)
    it('is gone at the next leader, for a client with ' .. client[1], function() is_refused(client, true) end)
  end
end)

describe('a node whose machine is behind', function()
  local function caller(byte)
    local token = byte and core.ffi.new('uint8_t[32]', byte:rep(32))
    return { caller = core.ffi.new('struct replica_caller', { closed = byte ~= nil, token = token }), token = token, timeout = 20000 }
  end

  -- The followers store what `change` does at the leader, and one of them leads before it has applied that. -> that one
  local function next_leader(w, change)
    local leader = w:leader()
    w:run(1000)
    for step = 1, 2 do hang(w, (leader + step) % 3, 5000) end
    assert.is_true(change(leader).ok)
    w:crash(leader)
    w:until_true('another leads', function() return w:leader() ~= W.NOBODY and w:leader() ~= leader end)
    return w:leader()
  end

  it('does not pass a revoked token off as a new one of the same name', function()
    local w = W.formed {}
    local leader = w:leader()
    local follower = (leader + 1) % 3
    assert.is_true(w:call(leader, 'tidelock.tokens', 'anna', HASH, { counter = 'write' }, 0).ok)
    w:run(1000)
    hang(w, follower, 1000)
    assert.is_true(w:call(leader, 'tidelock.tokens', 'anna').ok)
    assert.is_true(w:call(leader, 'tidelock.tokens', 'anna', ('cd'):rep(32), { counter = 'write' }, 0).ok)
    local old = caller '\171'
    local asked = { w:ask(follower, old, 'counter.add', 'x'), w:ask(follower, old, 'counter.value', 'x') }
    for _, one in ipairs(asked) do assert.equal('the token anna was revoked, or has ended', w:wait(one).message) end
    w:equal()
    assert.equal(1, w:wait(w:ask(follower, caller '\205', 'counter.add', 'x')).value)
  end)

  it('takes no command behind the end of its token, which a follower has applied already', function()
    local w = W.formed {}
    local leader = w:leader()
    assert.is_true(w:call(leader, 'tidelock.tokens', 'anna', HASH, { counter = 'write' }, 0).ok)
    hang(w, leader, 1000)
    w:ask(leader, {}, 'tidelock.tokens', 'anna')
    w:run(100)
    assert.equal(tonumber(C.ERROR_DENIED), (refused(w, (leader + 1) % 3, HASH, 'counter.add', W.pack { 'x' })))
    assert.equal('DENIED', w:wait(w:ask(leader, caller '\171', 'counter.add', 'x')).code)
  end)

  it('keeps the end of a token that is in the snapshot which it still installs, as the next leader', function()
    local w = require('spec.support.snapshot_worlds').world()
    local leader = w:leader()
    local late = (leader + 1) % 3
    assert.is_true(w:call(leader, 'tidelock.tokens', 'anna', HASH, { counter = 'write' }, 0).ok)
    w:equal()
    assert.is_true(w:snapshot(late).ok) -- it starts with the token
    w:crash(late)
    local ended = w:call(leader, 'tidelock.tokens', 'anna')
    for _ = 1, 3 do assert.is_true(w:call(leader, 'counter.note', ('x'):rep(70000)).ok) end
    assert.is_true(w:snapshot(leader).ok)
    w:until_true('the log is cut', function() return w:status(leader).base >= ended.index end)
    C.replica_world_slow(w.world, late, 100, 1)
    w:start(late)
    w:until_true('it has taken the snapshot', function() return w:status(late).last >= w:status(leader).snapshot end)
    hang(w, late, 5000)
    C.replica_world_slow(w.world, late, 2, 1)
    w:until_true('it leads', function() return w:call(w:leader(), 'tidelock.transfer', late + 1).ok end)
    assert.is_true(w:status(late).applied < w:status(leader).snapshot)
    assert.equal('DENIED', w:wait(w:ask(late, caller '\171', 'counter.add', 'x')).code)
  end)

  it('keeps the first row of a cluster without a key, as the next leader', function()
    local w = W.formed {}
    local leader = next_leader(w, function(old) return w:call(old, 'tidelock.tokens', 'anonymous', '', { counter = 'read' }, 0) end)
    assert.equal('DENIED', w:wait(w:ask(leader, caller(), 'counter.add', 'x')).code)
  end)

  it('keeps that row while it applies its log after a start', function()
    local w = W.formed { nodes = 1 }
    for _ = 1, 3 do assert.is_true(w:call(0, 'counter.note', ('x'):rep(900000)).ok) end -- more than it reads back at once
    assert.is_true(w:call(0, 'tidelock.tokens', 'anonymous', '', { counter = 'read' }, 0).ok)
    w:crash(0)
    w:start(0)
    hang(w, 0, 1000)
    local function adds() return (refused(w, 0, nil, 'counter.add', W.pack { 'x' })) end
    w:until_true('it has applied the row', function() return assert(adds(), 'admitted') == tonumber(C.ERROR_DENIED) end)
  end)

  it('hands leadership over for a token that its log does not change', function()
    local w = W.formed {}
    assert.is_true(w:call(w:leader(), 'tidelock.tokens', 'anna', HASH, { ['*'] = 'admin' }, 0).ok)
    local gone = w:leader()
    local leader = next_leader(w, function(old) return w:call(old, 'counter.add', 'x') end)
    local other, anna = 3 - gone - leader, caller '\171'
    anna.timeout = 2000
    local reply = w:wait(w:ask(leader, anna, 'tidelock.transfer', other + 1))
    assert.is_true(reply.ok, reply.message)
  end)

  it('says why a request has waited in vain', function()
    local w = W.formed {}
    local leader = next_leader(w, function(old) return w:call(old, 'tidelock.tokens', 'anna', HASH, { counter = 'read' }, 0) end)
    local nobody = caller()
    nobody.timeout = 1000
    assert.matches('the leader has not applied', w:wait(w:ask(leader, nobody, 'tidelock.transfer', 0)).message)
  end)

  it('runs no command for a token that may read, though it took the name for a query', function()
    local w = W.formed {}
    assert.is_true(w:call(w:leader(), 'tidelock.tokens', 'anna', HASH, { counter = 'read' }, 0).ok)
    local leader = next_leader(w, function(old)
      local code = W.counter:gsub('version = 1', 'version = 2'):gsub('value =', 'sum ='):gsub('add =', 'value =')
      local facts = { kind = 'machine', mount = 'counter', expect = w:query(old, 'tidelock.code').value[1].hash }
      return w:call(old, 'tidelock.deploy', facts, (W.bundle('counter', code)))
    end)
    local anna = caller '\171'
    local asked = { w:ask(leader, anna, 'counter.value', 'x'), w:ask(leader, anna, 'tidelock.batch', { 'counter.value', { 'x' } }) }
    for _, one in ipairs(asked) do assert.equal('DENIED', w:wait(one).code) end
  end)
end)

describe('a node that has lost its state', function()
  it('does not take a token for revoked, nor its cluster for open to all', function()
    local S = require 'spec.support.spoiled'
    local w = S.world()
    local node = (w:leader() + 1) % 3
    assert.is_true(w:call(w:leader(), 'tidelock.tokens', 'anna', HASH, { counter = 'read' }, 0).ok)
    assert.is_true(w:call(w:leader(), 'tidelock.tokens', 'anonymous', '', { counter = 'read' }, 0).ok)
    w:equal()
    assert.equal(tonumber(C.ERROR_DENIED), (refused(w, node, nil, 'counter.add', W.pack { 'x' })))
    w:crash(node)
    S.spoil(w, node, 'body')
    C.replica_world_slow_snapshots(w.world, node, 100000)
    w:start(node)
    w:until_true('it follows', function() return w:status(node).leader ~= 0 end)
    assert.same({ tonumber(C.ERROR_NO_LEADER), true }, { refused(w, node, HASH, 'counter.value', W.pack { 'x' }) })
    assert.equal(tonumber(C.ERROR_NO_LEADER), (refused(w, node, nil, 'counter.add', W.pack { 'x' })))
    assert.truthy(w.refused_why:find('this node is parked: its snapshot is damaged', 1, true), w.refused_why)
    assert.is_nil(refused(w, node, nil, 'tidelock.status', W.pack {}))
  end)
end)

describe('a node that mends its log', function()
  it('does not take its cluster for open to all', function()
    local w = W.formed {}
    assert.is_true(w:call(w:leader(), 'tidelock.tokens', 'anna', HASH, { counter = 'read' }, 0).ok)
    w:run(100)
    w:crash(0)
    require('spec.support.log_files').flip(W.C.replica_world_disk(w.world, 0), 'log-00000001', 9)
    w:start(0)
    assert.is_true(w:status(0).mending)
    assert.equal(tonumber(C.ERROR_NO_LEADER), (refused(w, 0, nil, 'tidelock.notable', W.pack {})))
    assert.is_nil(refused(w, 0, nil, 'tidelock.status', W.pack {}))
  end)

  it('does not give back a right whose end it has lost with the end of its log', function()
    local w, files = W.formed {}, require 'spec.support.log_files'
    local leader = w:leader()
    local node = (leader + 1) % 3
    assert.is_true(w:call(leader, 'tidelock.tokens', 'anna', HASH, { counter = 'read' }, 0).ok)
    assert.is_true(w:snapshot(node).ok) -- it starts with the token
    for _, text in ipairs { 'kept', 'cut here' } do assert.is_true(w:call(leader, 'counter.note', text).ok) end
    assert.is_true(w:call(leader, 'tidelock.tokens', 'anna').ok)
    local function reads() return (refused(w, node, HASH, 'counter.value', W.pack { 'x' })) end
    w:run(100)
    assert.equal(tonumber(C.ERROR_DENIED), reads())
    w:crash(node)
    local disk = C.replica_world_disk(w.world, node)
    files.cut(disk, files.find(disk, 'cut here'))
    w:start(node)
    for _ = 1, 3000 do
      if not w:status(node).owes then w:run(1) end
    end
    w:isolate(node)
    w:run(500)
    assert.is_true(w:status(node).owes)
    assert.equal(tonumber(C.ERROR_NO_LEADER), reads())
    hang(w, node, 3000) -- it gets the entries back long before it applies them
    w:isolate(node, false)
    w:until_true('it knows again', function() return assert(reads(), 'admitted') == tonumber(C.ERROR_DENIED) end)
    assert.is_nil(refused(w, node, nil, 'counter.value', W.pack { 'x' }))
  end)
end)

describe('a session', function()
  local NO_KEY = {}
  local function token(byte) return { closed = true, token = core.ffi.new('uint8_t[32]', byte:rep(32)) } end
  local ANNA, BEN, KEY = token '\171', token '\203', { proven = true }

  -- `old`: a machine whose state the cluster is restored from
  local function world(old)
    local w = W.new {}
    for node = 0, old and 2 or -1 do restored.near(old, C.replica_world_disk(w.world, node), 50) end
    w:start_all()
    w:ready()
    for name, hash in pairs { anna = HASH, ben = HASH:gsub('a', 'c') } do
      assert.is_true(w:call(w:leader(), 'tidelock.tokens', name, hash, { counter = 'write' }, 0).ok)
    end
    w:run(500)
    return w
  end

  -- W:ask adds the session after the follower has admitted the request, so the leader's own check decides.
  local function ask(w, caller, session, ...)
    local how = { caller = core.ffi.new('struct replica_caller', caller), session = session, seq = 1 }
    return w:wait(w:ask((w:leader() + 1) % 3, how, ...), 3000)
  end

  it('is refused by the leader to other clients, whatever the node that forwards has checked', function()
    local w = world()
    for i, owner in ipairs { ANNA, KEY, NO_KEY } do
      local session = ask(w, owner, nil, 'tidelock.session_open', 30000).value
      for _, other in ipairs { ANNA, BEN, NO_KEY } do
        if other ~= owner then assert.equal('SESSION_EXPIRED', ask(w, other, session, 'counter.add', 'x').code) end
      end
      for _ = 1, 2 do assert.equal(i, ask(w, owner, session, 'counter.add', 'x').value) end
    end
    w:equal()
  end)

  it('that runtime 2 has opened serves no token after a restore, and gives a reader no stored answer', function()
    local old = machine.new { counter = W.counter, runtime = 2 }
    local session = old:session('open', 3600000)
    assert.matches('^%x+%-' .. ('%x'):rep(8) .. '$', session)
    local w = world(old)
    assert.equal('SESSION_EXPIRED', ask(w, BEN, session, 'counter.add', 'x').code)
    assert.is_true(w:call(w:leader(), 'tidelock.tokens', 'anonymous', '', { counter = 'read' }, 0).ok)
    local batch = { 'counter.value', { 'x' } }
    assert.equal('DENIED', ask(w, NO_KEY, session, 'tidelock.batch', batch).code)
    assert.is_true(ask(w, NO_KEY, nil, 'tidelock.batch', batch).ok)
  end)
end)

describe('a row that expires', function()
  it('leaves clients without a token no rights, and moves the time of an idle cluster past its expiry', function()
    local w = W.formed {}
    local ends_ms = w:query(w:leader(), 'counter.now').value + 5000
    assert.is_true(w:call(w:leader(), 'tidelock.tokens', 'anonymous', '', { counter = 'read' }, ends_ms).ok)
    w:run(1000)
    assert.is_nil(refused(w, 0, nil, 'counter.value', W.pack { 'x' }))
    w:run(5000)
    for node = 0, 2 do
      assert.equal(tonumber(C.ERROR_DENIED), (refused(w, node, nil, 'counter.value', W.pack { 'x' })))
      assert.equal(tonumber(C.ERROR_DENIED), (refused(w, node, nil, 'tidelock.tokens', W.pack {})))
      assert.is_true(w:report(node).now >= ends_ms)
    end
  end)
end)

describe('a parked node', function()
  it('gives its log to no token once that log has a change of tokens that it cannot apply', function()
    local w = W.formed {}
    local leader = w:leader()
    local node = (leader + 1) % 3
    assert.is_true(w:call(leader, 'tidelock.tokens', 'anna', HASH, { ['*'] = 'admin' }, 0).ok)
    w:run(500)
    C.machine_park(w.world.nodes[node].machine, 'for this spec')
    assert.is_true(w:call(leader, 'counter.add', 'x').ok)
    w:until_true('it is parked', function() return w:report(node).parked_at > 0 end)
    assert.is_nil(refused(w, node, HASH, 'tidelock.past_log', W.pack {}))
    assert.is_true(w:call(leader, 'tidelock.tokens', 'anna').ok)
    w:run(100)
    assert.equal(tonumber(C.ERROR_NO_LEADER), (refused(w, node, HASH, 'tidelock.past_log', W.pack {})))
    assert.is_nil(refused(w, node, HASH, 'tidelock.rebuild', W.pack {}))
  end)
end)

describe('a node that has just joined', function()
  it('does not take its cluster for open to all while it has no state', function()
    local w = W.new { nodes = 4, founders = 3 }
    for node = 0, 2 do w:start(node) end
    w:ready()
    assert.is_true(w:call(w:leader(), 'tidelock.tokens', 'anonymous', '', { counter = 'read' }, 0).ok)
    assert.is_true(w:change(w:leader(), { { op = 'add', id = 4, address = 'h:7303' } }).ok)
    local joined = w:join(3, w:leader())
    assert.is_true(joined.ok, joined.message)
    for _, name in ipairs { 'tidelock.past_log', 'tidelock.snapshot_read', 'tidelock.watch' } do
      assert.equal(tonumber(C.ERROR_NO_LEADER), (refused(w, 3, nil, name, W.pack { 'counter' })), name)
    end
    w:until_true('it knows the row', function()
      return assert(refused(w, 3, nil, 'tidelock.past_log', W.pack {}), 'admitted') == tonumber(C.ERROR_DENIED)
    end)
    assert.is_nil(refused(w, 3, nil, 'tidelock.watch', W.pack { 'counter' }))
  end)
end)

describe('a node that has just started', function()
  it('does not give such a right back while it applies its log under the same leader', function()
    local w = W.formed {}
    local leader = w:leader()
    local follower = (leader + 1) % 3
    assert.is_true(w:call(leader, 'tidelock.tokens', 'anna', HASH, { counter = 'read' }, 0).ok)
    assert.is_true(w:snapshot(follower).ok) -- it starts with the token, and in the leader's term
    assert.is_true(w:call(leader, 'tidelock.tokens', 'anna').ok)
    local function reads() return (refused(w, follower, HASH, 'counter.value', W.pack { 'x' })) end
    w:until_true('it has applied that', reads)
    w:crash(follower)
    w:start(follower)
    hang(w, follower, 1000)
    w:until_true('it knows again', function() return assert(reads(), 'admitted') == tonumber(C.ERROR_DENIED) end)
  end)

  -- A node starts with a change of tokens that the next leader cuts off. -> the world, that node, a function: does it admit clients?
  local function cut_off()
    local w = W.formed {}
    local old = w:leader()
    w:isolate(old)
    w:run(20) -- until its links have broken
    for _ = 1, 5 do w:ask(old, {}, 'counter.add', 'x') end
    w:ask(old, {}, 'tidelock.tokens', 'anna', HASH, { counter = 'read' }, 0)
    w:run(100)
    w:crash(old)
    w:isolate(old, false)
    w:ready()
    w:start(old)
    assert.equal(tonumber(C.ERROR_NO_LEADER), (refused(w, old, nil, 'counter.value', W.pack { 'x' })))
    local function admits() return not refused(w, old, nil, 'counter.value', W.pack { 'x' }) end
    w:until_true('it admits', admits)
    assert.equal(0, w:query(old, 'counter.value', 'x').value)
    return w, old, admits
  end

  it('admits clients again when a leader has cut its change of tokens off, and takes their commands when it leads', function()
    local w, old = cut_off()
    assert.is_true(w:call(w:leader(), 'tidelock.transfer', old + 1).ok)
    assert.equal(1, w:wait(w:ask(old, { caller = core.ffi.new 'struct replica_caller' }, 'counter.add', 'x')).value)
  end)

  it('admits them after the next start, too', function()
    local w, old, admits = cut_off()
    w:run(100)
    w:crash(old)
    w:start(old) -- its files still have the entry, and the cut behind it
    w:until_true('it admits after the next start', admits)
  end)

  it('does not deny a token that was made while it was down, under the same leader', function()
    local w = W.formed {}
    local leader = w:leader()
    local follower = (leader + 1) % 3
    w:equal()
    assert.is_true(w:snapshot(follower).ok) -- it starts in the leader's term
    w:crash(follower)
    for _ = 1, 3 do assert.is_true(w:call(leader, 'counter.note', ('x'):rep(900000)).ok) end -- more than one message has
    assert.is_true(w:call(leader, 'tidelock.tokens', 'anna', HASH, { counter = 'read' }, 0).ok)
    w:start(follower)
    hang(w, follower, 1000)
    for _ = 1, 2000 do
      assert.not_equal(tonumber(C.ERROR_DENIED), (refused(w, follower, HASH, 'counter.value', W.pack { 'x' })))
      w:run(1)
    end
    assert.is_nil(refused(w, follower, HASH, 'counter.value', W.pack { 'x' }))
  end)

  it('does not give back a right whose end it had applied before it crashed', function()
    local w = W.formed {}
    local leader = w:leader()
    assert.is_true(w:call(leader, 'tidelock.tokens', 'anna', HASH, { counter = 'read' }, 0).ok)
    w:run(5000)
    assert.is_true(w:call(leader, 'tidelock.tokens', 'anna').ok)
    local function reads() return (refused(w, leader, HASH, 'counter.value', W.pack { 'x' })) end
    assert.equal(tonumber(C.ERROR_DENIED), reads())
    for node = 0, 2 do w:crash(node) end
    w:start(leader)
    w:run(5000)
    assert.equal(tonumber(C.ERROR_NO_LEADER), reads())
    assert.is_nil(refused(w, leader, nil, 'tidelock.status', W.pack {}))
    w:start((leader + 1) % 3)
    w:until_true('it knows', function() return reads() == tonumber(C.ERROR_DENIED) end)
    assert.is_nil(refused(w, leader, nil, 'counter.value', W.pack { 'x' }))
  end)

  it('refuses an unknown token for good only once it has caught up', function()
    local w = W.formed {}
    local leader = w:leader()
    local follower = (leader + 1) % 3
    w:crash(follower)
    assert.is_true(w:call(leader, 'tidelock.tokens', 'anna', HASH, { counter = 'write' }, 0).ok)
    w:isolate(follower)
    w:start(follower)
    w:run(100)
    local function add(hash)
      local code, known = refused(w, follower, hash, 'counter.add', W.pack { 'x' })
      assert.is_true(code == nil or known == (code ~= tonumber(C.ERROR_DENIED)))
      return code
    end
    assert.equal(tonumber(C.ERROR_NO_LEADER), add(HASH))
    w:isolate(follower, false)
    w:until_true('the token is known', function() return not add(HASH) end)
    assert.equal(tonumber(C.ERROR_DENIED), add(HASH:gsub('a', 'c')))
  end)

  it('does not refuse, as a new leader, a token that it has yet to apply', function()
    local w = W.formed {}
    local leader = w:leader()
    assert.is_true(w:call(leader, 'tidelock.tokens', 'anna', HASH, { counter = 'write' }, 0).ok)
    w:crash(leader)
    w:until_true('it is missed', function() return w:status((leader + 1) % 3).leader ~= leader + 1 end)
    local asked = {}
    for step = 1, 2 do asked[step] = w:ask((leader + step) % 3, { user = 'anna', timeout = 20000 }, 'counter.add', 'x') end
    for step = 1, 2 do assert.is_true(w:wait(asked[step], 21000).ok) end
  end)
end)

describe('a token for the code of one service', function()
  -- A map with the pairs of a list, in their order, also where a name comes twice
  local function map(pairs_of)
    local out = { string.char(0x80 + #pairs_of / 2) }
    for _, word in ipairs(pairs_of) do out[#out + 1] = W.pack(word) end
    return table.concat(out)
  end

  it('deploys there alone, however the fields are written', function()
    local w = W.formed {}
    local leader = w:leader()
    assert.is_true(w:call(leader, 'tidelock.tokens', 'anna', HASH, { counter = 'deploy', kind = 'deploy' }, 0).ok)
    local function admits(fields, more)
      local args = string.char(0x90 + (more and 2 or 1)) .. map(fields) .. (more and W.pack(more) or '')
      return not refused(w, leader, HASH, more and 'tidelock.deploy' or 'tidelock.undeploy', args), args
    end
    assert.is_true((admits({ 'kind', 'machine', 'mount', 'counter', 'expect', '' }, 'x')))
    assert.is_true((admits { 'kind', 'machine', 'mount', 'counter', 'expect', '' }))
    local words = { { 'mount', 'counter' }, { 'mount', 'other' }, { 'mount', '' }, { 'kind', 'policy' }, { 'kind', 'machine' },
      { 'expect', 'mount' } }
    local deployed = 0
    for at = 0, (#words) ^ 4 - 1 do
      local fields, left = {}, at
      for _ = 1, 4 do
        local pair = words[left % #words + 1]
        fields[#fields + 1] = pair[1]
        fields[#fields + 1] = pair[2]
        left = math.floor(left / #words)
      end
      local allowed, args = admits(fields, 'x')
      local payload = core.buffer()
      if allowed and C.deploy_from_request(core.slice(args), false, payload) == nil then
        deployed = deployed + 1
        assert.truthy(core.buffer_text(payload):find('\165mount\167counter'), table.concat(fields, ' '))
      end
    end
    assert.is_true(deployed > 0)
  end)
end)
