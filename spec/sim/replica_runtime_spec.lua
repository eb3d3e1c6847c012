-- Nodes whose runtimes are not the same (replica/state/runtimes.c): no cluster forms of them, and who differs from its leader waits.
local core = require 'spec.support.core'
local machine = require 'spec.support.machine'
local restored = require 'spec.support.restored'
local W = require 'spec.support.replicas'
local seeds = require 'spec.support.seeds'

local RUNTIMES = core.load('script/language/runtime.h', 'tools/sim/cluster/world_private.h')
local OLDEST_LIVE, NEWEST = RUNTIMES.RUNTIME_OLDEST_LIVE, RUNTIMES.RUNTIME_NEWEST

local function restart(w, node, version)
  w:crash(node)
  w.C.replica_world_runtime(w.world, node, version)
  w:start(node)
end

describe('a runtime of another version', function()
  it('is refused while a cluster forms', function()
    local w = W.new()
    w.C.replica_world_runtime(w.world, 2, 7)
    w:start_all()
    w:run(3000)
    for i = 0, 2 do assert.is_false(w:status(i).raft) end
    w:crash(2)
    w.C.replica_world_runtime(w.world, 2, 0)
    w:start(2)
    w:ready()
  end)

  it('of a follower makes it wait: it stores, acknowledges and votes, and answers nothing', function()
    local w = W.formed()
    local leader = w:leader()
    local other, third = (leader + 1) % 3, (leader + 2) % 3
    assert.equal(1, w:call(leader, 'counter.add', 'a').value)
    w:equal()
    restart(w, other, 7)
    w:until_true('it waits', function() return w:status(other).parked end)
    local why = core.ffi.string(w:status(other).parked_why)
    assert.truthy(why:find('its runtime (0000000000000008) differs from that of the leader, node ' .. leader + 1, 1, true), why)
    local before = tonumber(w:status(other).applied)
    w:crash(third)
    for i = 2, 20 do assert.equal(i, w:call(leader, 'counter.add', 'a').value) end -- it takes two disks
    assert.equal(before, tonumber(w:status(other).applied))
    for _, stale in ipairs { true, false } do -- by itself; it passes on what it is asked
      assert.is_false(w:wait(w:ask(other, { query = true, stale = stale, forward = false }, 'counter.value', 'a')).ok)
    end
    assert.equal(20, w:query(other, 'counter.value', 'a').value)
    assert.is_false(w:snapshot(other, 500).ok)
    assert.equal('CONFLICT', w:wait(w.C.replica_world_rebuild(w.world, other, 500)).code)
    w:start(third)
    restart(w, other, 0)
    w:equal()
    assert.equal(20, w:wait(w:ask(other, { query = true, forward = false }, 'counter.value', 'a')).value)
  end)

  it('node by node takes over, and the service goes on (a rolling upgrade)', function()
    for seed = 1, seeds.some(8) do
      local w = W.formed { seed = seed }
      local count = 0
      local function add()
        local reply
        for _ = 1, 40 do
          reply = w:wait(w:ask(count % 3, { timeout = 1500 }, 'counter.add', 'a'))
          if reply.ok then break end
          w:run(50)
        end
        assert.is_true(reply.ok, reply.message)
        count = reply.value
      end
      for step = 1, 3 do
        add()
        local leader = w:leader()
        -- The leader comes last.
        local node
        for i = 0, 2 do
          if tonumber(w:status(i).cluster_id) and not (i == leader and step < 3) and not w['new' .. i] then node = i end
        end
        w['new' .. node] = true
        restart(w, node, 7)
        w:until_true('it is back', function() return w:status(node).up end)
        w:run(400)
      end
      add()
      w:equal(30000)
      for i = 0, 2 do assert.is_false(w:status(i).parked) end
      assert.is_true(count >= 4)
    end
  end)
end)

-- Versions that differ in the rules of replicated Lua alone (script/language/runtime.h).
describe('the rules that the state is computed by', function()
  local function know(w, node, newest) w.C.replica_world_rules(w.world, node, newest) end

  local function upgrade(w, node, newest)
    w:crash(node)
    know(w, node, newest or 0)
    w:start(node)
    w:until_true('it is back', function() return w:status(node).raft end)
  end

  local function old_cluster(options)
    local w = W.new(options)
    for i = 0, w.nodes - 1 do know(w, i, OLDEST_LIVE) end
    w:start_all()
    w:ready()
    return w
  end

  local function all(w, runtime)
    for i = 0, w.nodes - 1 do
      if w:status(i).up and tonumber(w:status(i).runtime) ~= runtime then return false end
    end
    return true
  end

  local function kinds(w)
    local bytes, list, entry = core.text(w.C.replica_world_log(w.world)), {}, core.ffi.new('struct entry[1]')
    while #bytes > 0 do
      assert(tonumber(w.C.entry_peek(core.slice(bytes), entry)) == 0)
      list[#list + 1], bytes = core.ffi.string(w.C.entry_kind_name(entry[0].kind)), bytes:sub(entry[0].size + 1)
    end
    return table.concat(list, ' ')
  end

  it('are the newest in a new cluster, before there is any code', function()
    for seed = 1, seeds.some(20) do
      local w = W.formed { seed = seed, keep_log = true }
      assert.truthy(kinds(w):find('^configuration noop [noop ]*runtime [noop ]*bundle'), kinds(w))
      assert.is_true(all(w, NEWEST))
      assert.equal(NEWEST, w:query(0, 'tidelock.limits').value.runtime)
      assert.equal('BAD_ARGS', w:call(0, 'tidelock.limits', 'runtime', 3).code)
      assert.equal('BAD_ARGS', w:call(0, 'tidelock.limits', 'runtime', 1).code)
    end
  end)

  -- Returns a new cluster at the moment when it has its first leader, and that leader.
  local function elected(seed, oldest)
    local w = W.new { seed = seed, keep_log = true }
    know(w, 2, oldest or 0)
    w:start_all()
    for _ = 1, 5000 do
      if w:leader() ~= W.NOBODY then break end
      w:run(1)
    end
    return w, w:leader()
  end

  local function assert_runtime_came_first(w, runtime)
    w:ready()
    w:equal()
    assert.truthy(kinds(w):match('^(.-)bundle'):find('runtime'), kinds(w))
    assert.is_true(all(w, runtime))
  end

  it('come before the first modules, whenever the first leader is told to stop', function()
    for delay = 0, 15 do
      local w, leader = elected(delay + 1)
      w:run(delay)
      w.C.replica_world_stop(w.world, leader)
      w:until_true('it has stopped', function() return not w:status(leader).up end)
      w:start(leader)
      assert_runtime_came_first(w, NEWEST)
    end
  end)

  for _, runtime in ipairs { 1, 4, OLDEST_LIVE - 1 } do
    it(('rise from %d before any request or timer, although a member is silent'):format(runtime), function()
      local TICKING = W.counter:gsub('commands = {', "timers = { tick = function() end }, %0 later = function(ctx) ctx.after(1, 'tick') end,")
      for seed = 1, seeds.some(10) do
        local w, old = W.new { seed = seed, keep_log = true }, machine.new { counter = TICKING, runtime = runtime }
        old:call('counter.add', 'a')
        old:call 'counter.later'
        for node = 0, 2 do w.world.log_last = restored.near(old, w.C.replica_world_disk(w.world, node), 50) end -- the kept log follows
        w:start_all()
        for _ = 1, 5000 do
          if w:status(0).raft and w:status(1).raft then break end
          w:run(1)
        end
        for node = 0, 2 do w:crash(node) end -- no leader will have heard the third node
        w:start(0)
        w:start(1)
        local asked = { w:ask(0, { timeout = 5000 }, 'counter.add', 'a'), w:ask(1, { timeout = 5000 }, 'tidelock.session_open', 30000) }
        assert.equal(2, w:wait(asked[1]).value)
        assert.is_true(w:wait(asked[2]).ok)
        w:run(500)
        assert.is_true(all(w, OLDEST_LIVE))
        assert.matches('^configuration noop [noop ]*runtime .*due', kinds(w))
      end
    end)
  end

  it('let no peer link that is too old for them, and tell it how to upgrade', function()
    local w = W.formed()
    local function answer_to(newest)
      local connection = w:say(0, '\193' .. W.frame(function(message)
        local hello = message.hello
        message.type = w.C.MESSAGE_HELLO
        hello.protocol_min, hello.protocol_max, hello.formation, hello.from, hello.to = 1, 1, 2, 2, 1
        hello.cluster_id, hello.incarnation = w:status(0).cluster_id, w:status(1).incarnation
        hello.runtime_newest = newest
      end))
      w:run(30)
      return (W.decode((w:heard(connection))))
    end
    local refusal = answer_to(OLDEST_LIVE - 1)
    assert.is_true(refusal.type == w.C.MESSAGE_GOODBYE)
    assert.matches('^node 2 runs a version before 0.10.0.*upgrade them together', core.text(refusal.goodbye.text))
    assert.is_false(refusal.goodbye['end'])
    assert.is_true(answer_to(OLDEST_LIVE).type == w.C.MESSAGE_HELLO)
  end)

  if OLDEST_LIVE == NEWEST then return pending 'rise during a rolling upgrade: there is no newer runtime' end

  it('come before the first modules, which wait for a founder that the leader has not heard', function()
    local warnings = W.warnings('replica', finally)
    for _, oldest in ipairs { NEWEST, NEWEST - 1 } do
      local w = elected(1, oldest)
      for i = 0, 2 do w:crash(i) end
      w:start(0)
      w:start(1)
      w:run(5000)
      assert.falsy(kinds(w):find('bundle'), kinds(w))
      assert.matches('the first modules wait for node 3', table.concat(warnings))
      assert.matches('start all of its nodes', w:call(w:leader(), 'counter.add', 'a').message)
      w:start(2)
      assert_runtime_came_first(w, oldest)
    end
  end)

  it('are the newest that every member knows, and then for good', function()
    local w = old_cluster()
    local leader = w:leader()
    for step = 1, 3 do
      w:call(w:leader(), 'counter.add', 'a')
      w:run(500)
      assert.is_true(all(w, OLDEST_LIVE))
      upgrade(w, (leader + step) % 3)
    end
    w:until_true('the next rules hold', function() return all(w, NEWEST) end)
    w:equal()

    -- An older version comes back: it waits, and computes nothing by rules that it does not know.
    local old = (w:leader() + 1) % 3
    local applied = tonumber(w:status(old).applied)
    upgrade(w, old, OLDEST_LIVE)
    w:until_true('it waits', function() return w:status(old).parked end)
    local why = core.ffi.string(w:status(old).parked_why)
    assert.truthy(why:find(('(runtime %d; this one knows %d)'):format(NEWEST, OLDEST_LIVE), 1, true), why)
    w:crash((old + 1) % 3 == w:leader() and (old + 2) % 3 or (old + 1) % 3)
    for i = 4, 10 do assert.equal(i, w:call(w:leader(), 'counter.add', 'a').value) end -- it takes its disk
    assert.is_true(tonumber(w:status(old).applied) <= applied)
    w:start_all()
    upgrade(w, old)
    w:equal()
    assert.is_false(w:status(old).parked)
  end)

  it('cannot be skipped by an older version that comes back on all nodes', function()
    local w = old_cluster { nodes = 1 }
    upgrade(w, 0)
    w:until_true('the next rules hold', function() return all(w, NEWEST) end)
    assert.equal(1, w:call(0, 'counter.add', 'a').value)
    upgrade(w, 0, OLDEST_LIVE)
    w:until_true('it waits', function() return w:status(0).parked_at ~= 0 end)
    local skip = w:wait(w:ask(0, { timeout = 20000 }, 'tidelock.skip', tonumber(w:status(0).parked_at)))
    assert.equal('CONFLICT', skip.code)
    assert.truthy(skip.message:find('start the nodes with that version', 1, true))
    upgrade(w, 0)
    w:ready()
    assert.equal(2, w:call(0, 'counter.add', 'a').value)
  end)

  it('stay as they are while a learner, or a member that nobody has heard, may not know others', function()
    local w = old_cluster { nodes = 4, founders = 3 }
    know(w, 3, OLDEST_LIVE)
    assert.is_true(w:change(w:leader(), { { op = 'add', id = 4, address = 'h:7303' } }).ok)
    assert.is_true(w:join(3, w:leader()).ok)
    w:until_members(w:leader(), { 'voter', 'voter', 'voter', 'learner' })
    local silent = (w:leader() + 1) % 3
    for i = 0, 2 do if i ~= silent then upgrade(w, i) end end
    w:crash(silent)
    for i = 0, 2 do if i ~= silent then upgrade(w, i) w:ready() end end
    w:run(2000)
    assert.is_true(all(w, OLDEST_LIVE)) -- nobody who is up has heard what the silent one knows
    know(w, silent, 0)
    w:start(silent)
    w:run(2000)
    assert.is_true(all(w, OLDEST_LIVE)) -- the learner
    upgrade(w, 3)
    w:until_true('the next rules hold', function() return all(w, NEWEST) end)
    w:equal()
  end)

  -- Crashes, elections and snapshots strike while the change is on its way.
  it('change under faults: nobody is locked out, and nobody differs', function()
    for seed = 1, seeds.some(60) do
      local w = old_cluster { seed = seed, snapshots = { entries = 20, keep = seed % 2 * 10 } }
      local r = seed * 7919
      local function draw(n)
        r = (r * 48271) % 2147483647
        return r % n
      end
      local first = draw(3)
      for step = 0, 2 do
        for _ = 1, draw(30) do w:ask(draw(3), { timeout = 300 }, 'counter.add', 'a') end
        upgrade(w, (first + step) % 3)
      end
      for _ = 1, 1 + draw(4) do
        w:run(draw(200))
        local node = draw(3) == 0 and w:leader() < 3 and w:leader() or draw(3)
        if w:status(node).up then w:crash(node) end
        if draw(3) == 0 then know(w, node, OLDEST_LIVE) end -- the older binary, once more
        w:ask((node + 1) % 3, { timeout = 300 }, 'counter.add', 'a')
        w:run(draw(400))
        w:start(node)
        know(w, node, 0)
      end
      w:run(1000)
      for i = 0, 2 do
        if w:status(i).up then w:crash(i) end
        w:start(i)
      end
      w:ready()
      w:until_true('the next rules hold', function() return all(w, NEWEST) end)
      assert.is_true(w:call(w:leader(), 'counter.add', 'a').ok)
      w:equal()
      for i = 0, 2 do assert.is_false(w:status(i).parked) end
    end
  end)
end)
