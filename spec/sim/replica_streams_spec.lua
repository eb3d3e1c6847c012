-- The contract of streams, case by case: a live query or a watch is current, or it is ended (replica/requests/streams.c).
local W = require 'spec.support.replicas'
local C = W.C

local bundles = W.bundles { shop = [[
return { name = 'shop', version = 1, state = { rows = 'map' },
  commands = { put = function(ctx, k, v) ctx.db.rows:put(k, v) ctx.emit('put', k, v) end, rest = function() end },
  queries = { get = function(ctx, k) return ctx.db.rows:get(k) end,
    long = function(ctx, times) for _ = 1, times do end return ctx.db.rows:get('a') end } }]] }

local ELECTION_MS = 300
local STALE_MS = 4 * ELECTION_MS + 1000

-- -> a world that serves, its leader, a follower
local function formed(options)
  options = options or {}
  options.bundles, options.keep_log, options.election_ms = bundles, true, ELECTION_MS
  local w = W.new(options)
  w:start_all()
  w:until_true('the service answers', function()
    return w:leader() ~= W.NOBODY and w:wait(w:ask(w:leader(), { timeout = 400 }, 'shop.put', 'a', 1)).ok
  end)
  w:run(100)
  return w, w:leader(), (w:leader() + 1) % 3
end

local function open_both(w, node)
  local live = w:follow(node, {}, 'shop.get', 'a')
  assert.is_true(w:wait(live).ok)
  return live, (assert(w:watch(node, 'shop')))
end

local function put(w, not_at, value)
  w:until_true('another node takes a write', function()
    return w:wait(w:ask((not_at + 1) % 3, { timeout = 200 }, 'shop.put', 'a', value)).ok
  end)
end

local function each_other(node, f) for other = 0, 2 do if other ~= node then f(other) end end end

describe('the streams of a node', function()
  for _, case in ipairs {
    { 'is cut off', function(w, node) w:isolate(node) end },
    { 'is cut off while it leads', function(w, node) w:isolate(node) end, leads = true },
    { 'hears nothing', function(w, node) each_other(node, function(other) w:cut(other, node) end) end },
    { 'is not heard', function(w, node) each_other(node, function(other) w:cut(node, other) end) end },
    { 'cannot apply entries', function(w, node) C.replica_world_hang_machine(w.world, node, 60000) end },
    { 'was paused, and is cut off', function(w, node)
      w:isolate(node)
      C.replica_world_pause(w.world, node, STALE_MS)
    end },
  } do
    it('end if it ' .. case[1], function()
      local w, leader, follower = formed()
      local node = case.leads and leader or follower
      local live, watch = open_both(w, node)
      local from = tonumber(C.replica_world_now(w.world))
      case[2](w, node)
      put(w, node, 2)
      w:run(math.max(1, from + STALE_MS + 100 - tonumber(C.replica_world_now(w.world))))
      assert.same({ true, 'NO_LEADER' }, { w:follower(live).ended, w:follower(live).value.code })
      assert.equal('NO_LEADER', select(2, w:events(watch)).code)
    end)
  end

  it('outlast an election, and a long time without writes', function()
    local w, leader, follower = formed()
    local live, watch = open_both(w, follower)
    w:crash(leader)
    w:run(5 * STALE_MS)
    put(w, leader, 2)
    w:run(200)
    assert.same({ false, 2 }, { w:follower(live).ended, w:follower(live).value })
    local events, ending = w:events(watch)
    assert.same({ 1, nil }, { #events, ending })
  end)

  it('end if it is too busy to run their queries', function()
    local w = formed { nodes = 1, view_ms_max = 200 }
    local all, told = {}, { current = 0, BUSY = 0 }
    for i = 1, 150 do all[i] = w:follow(0, { timeout = 60000 }, 'shop.long', 30000 + i) end
    w:until_true('all have started', function() return w:follower(all[149]) and w:follower(all[150]) end)
    w:call(0, 'shop.put', 'a', 2)
    w:run(STALE_MS + 4000) -- and the time for those that were already running
    for _, live in ipairs(all) do
      local last = w:follower(live)
      local how = last.ended and last.value.code or last.value == 2 and 'current'
      told[how] = assert(told[how], 'a live query is stale') + 1
    end
    assert.is_true(told.current > 0 and told.BUSY > 0)
  end)

  it('do not delay its stop while it is cut off', function()
    local w, _, follower = formed()
    open_both(w, follower)
    w:isolate(follower)
    C.replica_world_stall(w.world, follower, w:leader(), true)
    w:run(ELECTION_MS)
    C.replica_world_stop(w.world, follower)
    w:until_true('it has stopped', function() return not w:status(follower).up end, 100)
  end)
end)

describe('at a node that is behind', function()
  local function lagging()
    local w, leader, follower = formed()
    C.replica_world_follower_leaves(w.world, (open_both(w, follower))) -- the first live query of a node runs twice
    w:run(100)
    C.replica_world_hang_machine(w.world, follower, 3 * ELECTION_MS)
    for value = 2, 5 do w:call(leader, 'shop.put', 'a', value) end
    return w, leader, follower
  end

  it('a live query starts with the present answer, and follows every change', function()
    local w, leader, follower = lagging()
    local live = w:follow(follower, { timeout = 5000 }, 'shop.get', 'a')
    assert.equal(5, w:wait(live).value.value)
    w:run(3 * ELECTION_MS)
    w:call(leader, 'shop.put', 'a', 6)
    w:run(200)
    assert.equal(6, w:follower(live).value)
  end)

  it('a watch starts at the present', function()
    local w, leader, follower = lagging()
    local watch = assert(w:watch(follower, 'shop'))
    w:call(leader, 'shop.put', 'a', 6)
    w:run(3 * ELECTION_MS)
    local events = w:events(watch)
    assert.same({ 1, 6 }, { #events, events[1][4] })
  end)

  it('a watch is refused if the node cannot learn what the present is, but one with a position gets what the node has', function()
    local w, _, follower = formed()
    w:isolate(follower)
    assert.equal('NO_LEADER', select(2, w:watch(follower, 'shop')).code)
    local watch = assert(w:watch(follower, 'shop', nil, nil, '0'))
    assert.equal(1, #w:events(watch))
    w:run(STALE_MS + 10)
    assert.equal('NO_LEADER', select(2, w:events(watch)).code)
  end)
end)

describe('the position of a quiet watch', function()
  it('passes more events of other topics than the node keeps', function()
    local w, leader, follower = formed { events_bytes = 4000 }
    local quiet, loud = assert(w:watch(follower, 'shop', 'never', nil, nil, true)), assert(w:watch(follower, 'shop', 'put'))
    for i = 1, 20 do w:call(leader, 'shop.put', 'a', ('x'):rep(1000 + i)) end
    w:equal()
    local events, ending, position = w:events(quiet)
    assert.same({ 0, nil, true }, { #events, ending, position ~= nil })
    assert.equal('COMPACTED', select(2, w:events(loud)).code)
  end)

  it('advances, so that it resumes after a snapshot and a restart', function()
    local w, leader, follower = formed()
    local watch, from = w:watch(follower, 'shop', 'never', nil, nil, true)
    local plain = w:watch(follower, 'shop', 'never')
    w:call(leader, 'shop.put', 'a', 2)
    w:call(leader, 'shop.rest')
    assert.is_true(w:wait(C.replica_world_snapshot(w.world, follower, 5000)).ok)
    w:run(ELECTION_MS)
    local position = select(3, w:events(watch))
    assert.is_nil((select(3, w:events(plain))))
    w:crash(follower)
    w:start(follower)
    assert.equal('COMPACTED', select(2, w:watch(follower, 'shop', 'never', nil, from)).code)
    assert.truthy(w:watch(follower, 'shop', 'never', nil, (assert(position))))
  end)
end)
