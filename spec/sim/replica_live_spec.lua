-- Live queries: who follows one hears of its answer again whenever that has changed (replica/requests/live.c).
local core = require 'spec.support.core'
local ffi = require 'ffi'
local machine = require 'spec.support.machine'
local W = require 'spec.support.replicas'

local service = [[
return { name = 'shop', version = 1,
  state = { rows = 'map', items = { row = '[tag:any] ...', index = { tag = 'tag' } } },
  commands = {
    put = function(ctx, k, v) ctx.db.rows:put(k, v) end,
    ttl = function(ctx, k, v, ms) ctx.db.rows:put(k, v, { ttl = ms }) end,
    del = function(ctx, k) ctx.db.rows:del(k) end,
    item = function(ctx, k, tag, n) ctx.db.items:put(k, { tag = tag, n = n }) end,
    fill = function(ctx, n) for i = 1, n do ctx.db.rows:put(i, i) end end },
  queries = {
    get = function(ctx, k) return ctx.db.rows:get(k) end,
    must = function(ctx, k) return ctx.db.rows:get(k) or ctx.fail('NOT_FOUND', 'no ' .. k) end,
    len = function(ctx) return ctx.db.rows:len() end,
    first = function(ctx, n)
      local list = {}
      for k, v in ctx.db.rows:pairs(ctx.all, { limit = n }) do list[#list + 1] = k .. '=' .. v end
      return list
    end,
    tagged = function(ctx, tag)
      local list = {}
      for k, item in ctx.db.items:by('tag', tag) do list[#list + 1] = k .. item.n end
      return list
    end,
    count = function(ctx, tag) return ctx.db.items:count('tag', tag) end,
    many = function(ctx)
      local sum = 0
      for i = 1, 1500 do sum = sum + (ctx.db.rows:get('m' .. i) or 0) end
      return sum
    end,
    sum = function(ctx, times)
      local sum = 0
      for _ = 1, times do for _, v in ctx.db.rows:pairs() do sum = sum + v end end
      return sum
    end } }]]

local bundles = W.bundles { shop = service }

local function formed(options)
  options = options or {}
  options.bundles, options.keep_log = options.bundles or bundles, true
  local w = W.new(options)
  w:start_all()
  w:until_true('the service answers', function()
    return w:leader() ~= W.NOBODY and w:wait(w:ask(w:leader(), { timeout = 400 }, 'shop.put', 'a', 1)).ok
  end)
  return w
end

local function follow(w, node, ...)
  local number = w:follow(node, {}, ...)
  local reply = w:wait(number)
  assert.is_true(reply.ok, reply.message)
  return number, reply
end

-- Runs until the follower was told this, and sees that nothing more comes.
local function hears(w, number, value)
  local last
  w:until_true('the follower hears of it', function()
    last = w:follower(number)
    return machine.pack(last.value) == machine.pack(value)
  end, 3000)
  w:run(200)
  assert.same(last, w:follower(number))
  return last
end

describe('a live query', function()
  it('answers at once, and again when the row was changed, at any node', function()
    local w = formed()
    for node = 0, 2 do
      local number, reply = follow(w, node, 'shop.get', 'a')
      assert.equal(1, reply.value.value)
      assert.equal(reply.index, reply.value.index)
      assert.equal(1, w:follower(number).answers)
    end
    local number = follow(w, 1, 'shop.get', 'a')
    w:call(0, 'shop.put', 'a', 2)
    local told = hears(w, number, 2)
    assert.equal(2, told.answers)
    w:call(0, 'shop.put', 'b', 7)
    w:call(0, 'shop.put', 'a', 2) -- the same again
    w:run(300)
    assert.equal(2, w:follower(number).answers)
    w:hold_followers()
  end)

  it('hears of rows that were missing, ranges, counts and indexes', function()
    local w = formed()
    local missing = follow(w, 0, 'shop.get', 'z')
    local must, reply = follow(w, 0, 'shop.must', 'z')
    assert.equal('NOT_FOUND', reply.value.error.code)
    local len, first = follow(w, 1, 'shop.len'), follow(w, 2, 'shop.first', 2)
    local tagged, count = follow(w, 1, 'shop.tagged', 'red'), follow(w, 2, 'shop.count', 'red')
    w:call(0, 'shop.put', 'z', 5)
    hears(w, missing, 5)
    hears(w, must, 5)
    hears(w, len, 2)
    hears(w, first, { 'a=1', 'z=5' })
    w:call(0, 'shop.put', 'b', 6)
    local two = hears(w, first, { 'a=1', 'b=6' })
    w:call(0, 'shop.del', 'z') -- behind what it has read
    hears(w, len, 2)
    assert.same(two, w:follower(first))
    w:call(0, 'shop.item', 'x', 'blue', 1)
    assert.equal(1, w:follower(tagged).answers)
    w:call(0, 'shop.item', 'x', 'red', 1)
    hears(w, tagged, { 'x1' })
    hears(w, count, 1)
    w:call(0, 'shop.item', 'x', 'red', 2)
    hears(w, tagged, { 'x2' })
    w:call(0, 'shop.item', 'x', 'green', 2)
    hears(w, tagged, {})
    hears(w, count, 0)
    hears(w, missing, nil)
    w:hold_followers()
  end)

  it('rests while a timer fails again and again, for that changes no answer', function()
    local w = formed { bundles = W.bundles { shop = [[
return { name = 'shop', version = 1, commands = { put = function() end }, queries = { now = function(ctx) return ctx.now end },
  timers = { bad = { every = '100ms', run = function() error 'never' end } } }]] } }
    local number = follow(w, 0, 'shop.now')
    w:run(3000)
    assert(tonumber(w:status(0).applied) > 20)
    assert.equal(1, w:follower(number).answers)
  end)

  it('hears of a row that runs out, and of one among very many places', function()
    local w = formed()
    w:call(0, 'shop.ttl', 't', 9, 1000)
    local row, len, many = follow(w, 0, 'shop.get', 't'), follow(w, 1, 'shop.len'), follow(w, 2, 'shop.many')
    assert.equal(9, w:follower(row).value)
    hears(w, row, nil)
    hears(w, len, 1)
    w:call(0, 'shop.put', 'm1400', 3)
    hears(w, many, 3)
    w:hold_followers()
  end)

  it('that takes long misses nothing that is written while it runs', function()
    local w = formed { nodes = 1, apply_ms_max = 20, view_ms_max = 300 }
    w:call(0, 'shop.fill', 100)
    local number = follow(w, 0, 'shop.sum', 60)
    local quiet = follow(w, 0, 'shop.sum', 59)
    for i = 1, 30 do
      w:call(0, 'shop.put', i, 0)
      w:follow(0, {}, 'shop.sum', 60) -- shares the runs, and may bring an older answer than the others have
      w:run(i % 7 * 20)
    end
    local sum = 5050 + 1 - 465
    hears(w, number, sum * 60)
    hears(w, quiet, sum * 59)
    w:hold_followers()
  end)

  it('goes on at another node with the id of its last answer, and is not told that again', function()
    local w = formed()
    local old = follow(w, 0, 'shop.get', 'a')
    w:call(0, 'shop.put', 'a', 2)
    local id = hears(w, old, 2).id
    w:crash(0)
    assert.is_true(w:follower(old).gone)
    local number = w:follow(1, { id = id, timeout = 5000 }, 'shop.get', 'a')
    local reply = w:wait(number)
    assert.same({ true, true, nil }, { reply.ok, reply.value.known, reply.value.value })
    w:call(2, 'shop.put', 'a', 3)
    hears(w, number, 3)
    number = w:follow(2, { id = id, stale = true }, 'shop.get', 'a')
    reply = w:wait(number)
    assert.same({ true, 3 }, { reply.ok, reply.value.value })
    assert.is_nil(reply.value.known)
    w:hold_followers()
  end)

  it('skips answers for who reads slowly, and ends with the newest', function()
    local w = formed()
    local slow, quick = follow(w, 1, 'shop.get', 'a'), follow(w, 1, 'shop.get', 'a')
    W.C.replica_world_follower_reads(w.world, slow, false)
    for i = 2, 9 do
      w:call(0, 'shop.put', 'a', i)
      hears(w, quick, i)
    end
    assert.equal(1, w:follower(slow).answers)
    W.C.replica_world_follower_reads(w.world, slow, true)
    assert.equal(2, hears(w, slow, 9).answers)
    w:hold_followers()
  end)

  it('follows new code, and ends when its query is gone', function()
    local w = formed()
    local get, first = follow(w, 1, 'shop.get', 'a'), follow(w, 2, 'shop.first', 1)
    local second = service:gsub('version = 1', 'version = 2'):gsub('return ctx.db.rows:get%(k%) end', "return 'new' end", 1)
      :gsub('first = function', 'other = function')
    local hash = w:query(0, 'tidelock.code').value[1].hash
    local bundle = assert(machine.bundle('shop', second))
    local reply = w:call(0, 'tidelock.deploy', { kind = 'machine', mount = 'shop', expect = hash }, bundle)
    assert.is_true(reply.ok, reply.message)
    hears(w, get, 'new')
    local ended = w:follower(first)
    assert.same({ true, 'UNKNOWN_COMMAND' }, { ended.ended, ended.value.code })
    w:hold_followers()
  end)

  it('ends with its client, and goes on for others', function()
    local w = formed()
    local leaver, stays, late = follow(w, 1, 'shop.get', 'a'), follow(w, 1, 'shop.get', 'a'), follow(w, 1, 'shop.get', 'a')
    local alone = follow(w, 1, 'shop.len')
    for _, one in ipairs { leaver, late, alone } do W.C.replica_world_follower_leaves(w.world, one) end
    w:call(0, 'shop.put', 'a', 2)
    w:call(0, 'shop.put', 'b', 2)
    hears(w, stays, 2)
    for _, one in ipairs { leaver, late, alone } do assert.equal(1, w:follower(one).answers) end
    hears(w, follow(w, 1, 'shop.len'), 2)
    w:hold_followers()
  end)

  it('may end, or have run for long, any number of times while the machine stands still', function()
    core.load('tools/sim/cluster/world_private.h')
    local w = formed { nodes = 1, view_ms_max = 1 }
    w:call(0, 'shop.fill', 10)
    local leavers = {}
    for i = 1, 100 do leavers[i] = follow(w, 0, 'shop.get', i) end
    for i = 1, 40 do w:follow(0, { timeout = 20000 }, 'shop.sum', 600 + i) end
    local function running() return w.world.nodes[0].readers[0].job ~= nil end
    w:until_true('readers run some', running)
    W.C.replica_world_hang_machine(w.world, 0, 1000)
    for i = 1, 100 do
      W.C.replica_world_follower_leaves(w.world, leavers[i])
      w:run(5)
    end
    assert.is_false(running())
    w:run(2000)
    w:call(0, 'shop.put', 5, 6)
    hears(w, follow(w, 0, 'shop.get', 5), 6)
    w:hold_followers()
  end)

  it('costs nothing when others leave', function()
    local w = formed { nodes = 1 }
    local C = core.load('tools/sim/cluster/world_private.h', 'replica/replica_private.h')
    for i = 1, 4000, 100 do
      local last
      for k = i, i + 99 do last = w:follow(0, {}, 'shop.get', k) end
      w:wait(last)
    end
    local replica = w.world.nodes[0].replica
    local buckets, total, longest = replica.live.clients.buckets, 0, 0
    for i = 0, C.OWNERS_BUCKETS - 1 do
      local first, length = buckets[i], 0
      local owned = first
      while owned ~= nil do owned, length = owned.next, length + 1 end
      total, longest = total + length, math.max(longest, length)
      if first ~= nil then -- only a walk over all followers would find one that its bucket does not list
        buckets[i] = nil
        assert.is_false(C.replica_live_stop(replica, first.owner, ffi.cast('uint64_t', -1)))
        buckets[i] = first
      end
    end
    assert.equal(4000, total)
    assert(longest <= 40, ('a client that leaves is compared with %d others'):format(longest))
  end)

  it('runs again for code that came into force, and not for the steps that lead to it', function()
    local w = formed { sweep_rows = 5, bundles = W.bundles { shop = service,
      clock = "return { name = 'clock', version = 1, queries = { now = function(ctx) return ctx.now end } }" } }
    w:call(0, 'shop.fill', 100)
    local get, clock = follow(w, 1, 'shop.get', 50), follow(w, 2, 'clock.now')

    -- Deploys a version of the shop whose `get` adds its number, and waits for it. -> the runs of clock.now until then, the entries
    local function deploy(version, source)
      local answers, first = w:follower(clock).answers, tonumber(w:status(0).applied)
      local hash
      for _, one in ipairs(w:query(0, 'tidelock.code').value) do if one.mount == 'shop' then hash = one.hash end end
      local bundle = assert(machine.bundle('shop', (source:gsub('version = 1,', ('version = %d,'):format(version))
        :gsub('return ctx.db.rows:get%(k%) end', ('return ctx.db.rows:get(k) + %d end'):format(version), 1))))
      local reply = w:call(0, 'tidelock.deploy', { kind = 'machine', mount = 'shop', expect = hash }, bundle)
      assert.is_true(reply.ok, reply.message)
      assert.is_true(reply.value.migrating)
      hears(w, get, 50 + version)
      return w:follower(clock).answers - answers, tonumber(w:status(0).applied) - first
    end

    local runs, entries = deploy(2, (service:gsub('version = 1,', [[version = 1,
      migrate = { [2] = function(ctx)
        local at = ctx.db.items:len()
        ctx.db.items:put(at, { tag = 'step', n = at })
        return at < 30 and 'more' or nil
      end },]])))
    assert.is_true(entries > 30)
    assert.equal(2, runs) -- the mount is busy from one entry on, and no more from another

    runs, entries = deploy(3, (service:gsub("tag = 'tag'", "tag = 'tag', n = 'n'"):gsub('%[tag:any%]', '%0 [n:any]')))
    assert.is_true(entries > 6)
    assert.equal(1, runs)
  end)

  it('follows a state that came as a snapshot', function()
    local w = formed { snapshots = { entries = 40, keep = 1 } }
    local node = (w:leader() + 1) % 3
    local number = follow(w, node, 'shop.get', 'a')
    w:isolate(node)
    for i = 1, 150 do w:call(w:leader(), 'shop.put', 'a', i) end
    w:until_true('the log begins later', function() return w:status(w:leader()).base > w:status(node).last end)
    assert.equal(1, w:follower(number).value)
    w:isolate(node, false)
    w:until_true('it was installed', function() return w:status(node).received > 0 end)
    hears(w, number, 150)
    w:call(w:leader(), 'shop.put', 'a', 'x')
    hears(w, number, 'x')
    w:hold_followers()
  end)

  it('ends at a node that parks, with an error that says so', function()
    local w = formed()
    local number = follow(w, 2, 'shop.get', 'a')
    assert.is_true(W.C.replica_world_starve(w.world, 2))
    w:call(0, 'shop.put', 'a', 5)
    w:until_true('it has ended', function() return w:follower(number).ended end)
    assert.equal('PARKED', w:follower(number).value.code)
    assert.equal('PARKED', w:wait(w:follow(2, {}, 'shop.get', 'a')).code)
  end)

  it('is refused if it cannot be one', function()
    local w = formed { nodes = 1 }
    local function refused(...) return w:wait(w:ask(0, {}, 'tidelock.live', ...)).code end
    assert.equal('UNKNOWN_COMMAND', refused('shop.none'))
    assert.equal('UNKNOWN_COMMAND', refused('shop.put', { 'a', 1 }))
    assert.equal('BAD_ARGS', refused())
    assert.equal('BAD_ARGS', refused('tidelock.members'))
    assert.equal('BAD_ARGS', refused('shop.get', 'a'))
    assert.equal('BAD_ARGS', refused('shop.get', { 'a' }, '12'))
    assert.equal('BAD_ARGS', refused('shop.get', { 'a' }, '12-x'))
  end)
end)

describe('a follower with a live query', function()
  it('hears of a commit before the notice that other followers wait for', function()
    local w = formed { delay_ms_max = 1, write_ms_max = 1, heartbeat_ms = 100, election_ms = 1000 }
    local leader = w:leader()
    local following, other = (leader + 1) % 3, (leader + 2) % 3
    assert.is_true(w:wait(w:follow(following, {}, 'shop.get', 'a')).ok)
    w:run(500)
    local sooner = 0
    for value = 2, 101 do
      local index = w:call(leader, 'shop.put', 'a', value).index
      w:run(4)
      if w:report(following).commit >= index and w:report(other).commit < index then sooner = sooner + 1 end
      w:run(130)
    end
    assert.is_true(sooner >= 40, sooner .. ' of 100') -- it looks at one moment, which falls between the two in about half of the rounds
  end)
end)
