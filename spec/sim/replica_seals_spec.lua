-- The log carries the agreed digests, and a replay that contradicts them is refused (replica/state/seals.c).
local core = require 'spec.support.core'
local room = require 'spec.support.room'
local seeds = require 'spec.support.seeds'
local W = require 'spec.support.replicas'
local C = core.load('tools/sim/cluster/world_private.h')

local bundles = W.bundles { counter = [[
return { name = 'counter', version = 1, state = { count = 'map' },
  commands = { add = function(ctx) ctx.db.count:add('n', 2) ctx.emit('added', 'n') end,
    hoard = function() local t = {} for i = 1, 60 do t[i] = ('x'):rep(100000 + i) end return #t end },
  queries = { value = function(ctx) return ctx.db.count:get 'n' or 0 end } }]] }

local function add(w) assert.is_true(w:call(w:leader(), 'counter.add').ok) end
local function stale(w, node) return w:ask(node, { stale = true, query = true }, 'counter.value') end
local function why(w, node) return core.ffi.string(w:status(node).parked_why) end

local function each(w, f)
  for node = 0, w.nodes - 1 do f(w, node) end
end

-- Returns a cluster whose snapshots have the value 2, and which has just acknowledged the value 4.
local function cluster(nodes, seed)
  local w = W.formed { nodes = nodes, seed = seed, bundles = bundles }
  add(w)
  each(w, function(_, node) assert.is_true(w:snapshot(node).ok) end)
  w:run(100 + (seed or 0))
  add(w)
  return w
end

-- A flipped bit in the loaded snapshot stands for any cause of a different replay.
local function start_wrong(w, node)
  assert.is_true(w:start(node))
  assert.is_true(C.replica_world_rot(w.world, node, 0, core.buffer()))
end

local function stop(w, node) C.replica_world_stop(w.world, node) end
local function stopped(w, node) w:until_true('the node stops', function() return not w:status(node).up end, 1000) end

local function refuses(w, node)
  w:until_true('the node parks', function() return w:status(node).parked_at > 0 end, 3000)
  assert.matches('differs from what the cluster acknowledged', why(w, node))
end

local endings = {
  ['a crash'] = function(w)
    w:run(4 * 30)
    each(w, W.crash)
  end,
  ['a stop of all nodes at once'] = function(w, seed)
    each(w, function(_, node)
      stop(w, node)
      w:run(seed % 4)
    end)
    each(w, stopped)
  end,
  ['a stop of one node after another'] = function(w)
    each(w, function(_, node)
      stop(w, node)
      stopped(w, node)
    end)
  end,
}

describe('a replay that differs', function()
  for name, ending in pairs(endings) do
    for _, nodes in ipairs { 1, 3 } do
      it(('is refused by %d of %d nodes after %s'):format(nodes, nodes, name), function()
        for seed = 1, seeds.some(100) do
          local w = cluster(nodes, seed)
          ending(w, seed)
          each(w, start_wrong)
          w:run(1000)
          each(w, function(_, node) assert.is_true(w:status(node).parked, 'seed ' .. seed) end)
          each(w, W.crash)
          w:start_all()
          w:ready()
          assert.equal(4, w:query(0, 'counter.value').value)
        end
      end)
    end
  end

  it('reaches no stale read, watch or snapshot, also on a node without its peers', function()
    local w = cluster(3)
    for _ = 1, 600 do w:ask(w:leader(), {}, 'counter.add') end
    w:run(500)
    local snapshot = w:status(0).snapshot
    each(w, W.crash)
    start_wrong(w, 0)
    local watch = assert(w:watch(0, 'counter', nil, nil, tostring(tonumber(snapshot))))
    assert.equal('PARKED', w:wait(stale(w, 0)).code)
    refuses(w, 0)
    local events, ended = w:events(watch)
    assert.same({ {}, 'PARKED' }, { events, ended.code })
    assert.equal('PARKED', w:snapshot(0).code)
    assert.equal(snapshot, w:status(0).snapshot)
  end)

  it('is refused by a node that cannot commit the only seal after its snapshot', function()
    local w = W.formed { bundles = bundles }
    add(w)
    w:settle()
    assert.is_true(w:snapshot(0).ok)
    add(w)
    w:settle()
    each(w, W.crash)
    start_wrong(w, 0)
    refuses(w, 0)
  end)

  it('reaches no client or file while it is still under way', function()
    local w = W.formed { bundles = bundles, election_ms = 1000 }
    add(w)
    w:settle()
    each(w, function(_, node) assert.is_true(w:snapshot(node).ok) end)
    -- The replay takes several reads, and meets its first seal near its end, because the followers report their digests late.
    local node = w:leader()
    for i = 1, 2 do C.replica_world_hang_machine(w.world, (node + i) % 3, 1000) end
    for i = 1, 60 do
      assert.is_true(w:call(node, 'counter.add', ('x'):rep(200000)).ok)
      -- A busy node takes snapshots only at multiples of this step.
      for _ = 1, i == 20 and C.MACHINE_DIGEST_STEP or 0 do w:ask(node, {}, 'counter.add') end
    end
    w:settle()
    local snapshot = w:status(node).snapshot
    each(w, W.crash)
    w.world.options.snapshots.entries = 5
    start_wrong(w, node)
    C.replica_world_hang_machine(w.world, node, 100)
    local watch = assert(w:watch(node, 'counter', nil, nil, tostring(tonumber(snapshot))))
    local asked = {}
    for _, name in ipairs { 'counter.value', 'counter.unknown', 'tidelock.members' } do
      asked[#asked + 1] = w:ask(node, { stale = true, query = true }, name)
    end
    for _ = 1, 1000 do
      if w:status(node).parked then break end
      assert.same({}, (w:events(watch)))
      assert.is_false(room.has_file(w, node, 'snapshot.new'))
      w:run(1)
    end
    refuses(w, node)
    for _, request in ipairs(asked) do assert.equal('PARKED', w:wait(request).code) end
  end)

  it('on a majority does not outvote the correct node', function()
    local w = cluster(3)
    endings['a crash'](w)
    start_wrong(w, 0)
    start_wrong(w, 1)
    w:start(2)
    refuses(w, 0)
    refuses(w, 1)
    w:run(2000)
    assert.equal(4, w:query(2, 'counter.value').value)
  end)

  it('on a majority that only now receives the entries does not outvote the correct node', function()
    local w = W.formed { nodes = 5, bundles = bundles }
    add(w)
    each(w, function(_, node) assert.is_true(w:snapshot(node).ok) end)
    local leader = w:leader()
    for i = 1, 2 do w:crash((leader + i) % 5) end
    add(w)
    w:run(200)
    w:crash((leader + 3) % 5)
    for i = 1, 3 do start_wrong(w, (leader + i) % 5) end
    w:run(3000)
    for i = 0, 4 do assert.equal(i >= 1 and i <= 3, w:status((leader + i) % 5).parked) end
  end)

  it('on a majority that only now receives the seal does not outvote the correct node', function()
    for seed = 1, seeds.some(100) do
      local w = W.formed { seed = seed, bundles = bundles, write_ms_max = 1 + seed % 5 * 10 }
      add(w)
      w:settle()
      each(w, function(_, node) assert.is_true(w:snapshot(node).ok) end)
      local leader = w:leader()
      local written = w:call(leader, 'counter.add').index
      while w:status(leader).last == written do w:run(1) end
      for i = 1, 2 do w:crash((leader + i) % 3) end
      w:run(100)
      w:crash(leader)
      w:start(leader)
      for i = 1, 2 do start_wrong(w, (leader + i) % 3) end
      w:run(5000)
      each(w, function(_, node) assert.equal(node ~= leader, w:status(node).parked, 'seed ' .. seed .. ': ' .. why(w, node)) end)
    end
  end)

  it('cannot be skipped', function()
    local w = cluster(1)
    endings['a crash'](w)
    start_wrong(w, 0)
    refuses(w, 0)
    assert.equal('CONFLICT', w:wait(w:ask(0, { timeout = 8000 }, 'tidelock.skip', tonumber(w:status(0).parked_at))).code)
  end)

  it('is repaired by a rebuild, after which the node no longer needs those entries', function()
    local w = cluster(3)
    w:run(200)
    local node = (w:leader() + 1) % 3
    w:crash(node)
    start_wrong(w, node)
    refuses(w, node)
    local parked_at = w:status(node).parked_at
    assert.is_true(w:wait(C.replica_world_rebuild(w.world, node, 10000)).ok)
    assert.equal(4, w:wait(stale(w, node)).value)
    w:until_true('it takes a snapshot', function() return w:status(node).snapshot >= parked_at end)
  end)
end)

describe('seals', function()
  it('leave an idle cluster idle', function()
    for _, nodes in ipairs { 1, 3 } do
      local w = cluster(nodes)
      local written = w:call(w:leader(), 'counter.add').index
      w:run(10000)
      local commit = tonumber(w:status(0).commit)
      assert.is_true(commit > written and commit <= written + 2)
    end
  end)

  it('let a node without its peers answer stale reads with all that was sealed', function()
    local w = cluster(3)
    endings['a crash'](w)
    w:start(0)
    assert.equal(4, w:wait(stale(w, 0)).value)
  end)

  it('forbid the skip of an entry that only a replay cannot apply', function()
    local w = W.formed { nodes = 1, bundles = bundles, lua_bytes_max = 64 * room.MB }
    assert.equal(60, w:call(0, 'counter.hoard').value)
    endings['a crash'](w)
    -- A lower limit, of which the node has no record, stands for a build that needs more memory.
    local identity = w:identity(0)
    identity.lua_bytes = 4 * room.MB
    assert(C.identity_save(room.disk(w, 0), identity) == C.STATUS_OK)
    C.replica_world_memory(w.world, 0, identity.lua_bytes)
    w:start(0)
    w:run(1000)
    local reply = w:wait(w:ask(0, { timeout = 8000 }, 'tidelock.skip', tonumber(w:status(0).parked_at)))
    assert.matches('a majority has applied this entry', reply.message)
  end)

  it('do not delay the stop of an idle follower', function()
    local w = cluster(3)
    w:run(500)
    local node = (w:leader() + 1) % 3
    stop(w, node)
    w:run(20)
    assert.is_false(w:status(node).up)
  end)
end)
