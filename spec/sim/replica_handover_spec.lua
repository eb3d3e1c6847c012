-- Leadership handed over on whole nodes (replica/members/leadership_transfer.c): asked for, or because the leader ends.
local W = require 'spec.support.replicas'

local function ask(w, node, to, timeout)
  return w:ask(node, { timeout = timeout or 5000 }, 'tidelock.transfer', to and to + 1 or nil)
end

describe('tidelock.transfer', function()
  it('makes the node lead that is named, asked at whatever node', function()
    local w = W.formed { election_ms = 1000, heartbeat_ms = 100 }
    for round = 1, 6 do
      local to = (w:leader() + 1 + round % 2) % 3
      local reply = w:wait(ask(w, round % 3, to))
      assert.is_true(reply.ok, reply.message)
      assert.equal(to + 1, reply.value.leader)
      assert.equal(to, w:leader())
      assert.equal(round, w:call(round % 3, 'counter.add', 'a').value)
    end
    w:equal()
  end)

  it('without a name takes whoever lacks least, and to the leader itself changes nothing', function()
    local w = W.formed { election_ms = 1000, heartbeat_ms = 100 }
    local old = w:leader()
    assert.equal(old + 1, w:wait(ask(w, old, old)).value.leader)
    local behind = (old + 1) % 3
    w:isolate(behind)
    w:call(old, 'counter.add', 'a')
    local reply = w:wait(ask(w, old))
    assert.is_true(reply.ok, reply.message)
    assert.equal((old + 2) % 3, w:leader())
  end)

  it('loses and doubles no command that comes meanwhile', function()
    for seed = 1, 10 do
      local w = W.formed { seed = seed, election_ms = 600, heartbeat_ms = 60, delay_ms_max = 8 }
      local asked = {}
      for i = 1, 120 do
        asked[i] = w:ask(i % 3, { timeout = 8000 }, 'counter.add', 'a')
        if i % 30 == 10 then w:wait(ask(w, i % 3, (w:leader() + 1) % 3)) end
        w:run(3)
      end
      local least, unknown = 0, 0
      for _, number in ipairs(asked) do
        local reply = w:wait(number)
        if reply.ok then least = least + 1 elseif not reply.definite then unknown = unknown + 1 end
      end
      local value = w:query(0, 'counter.value', 'a').value
      assert.is_true(value >= least and value <= least + unknown, ('seed %d: %d, %d ok, %d unknown'):format(seed, value, least, unknown))
      assert.is_true(least > 90, 'seed ' .. seed .. ': only ' .. least)
      w:equal()
    end
  end)

  it('gives up after an election time-out, and the old leader goes on, with what waited', function()
    local w = W.formed { election_ms = 400, heartbeat_ms = 40 }
    local old = w:leader()
    local gone = (old + 1) % 3
    w:isolate(gone)
    local number = ask(w, old, gone)
    w:run(50)
    local waits = w:ask(old, {}, 'counter.add', 'a')
    local reply = w:wait(number)
    assert.equal('CONFLICT', reply.code)
    assert.truthy(reply.message:find('did not take over within an election time-out', 1, true))
    assert.equal(old, w:leader())
    assert.equal(1, w:wait(waits).value)
  end)

  it('is refused with a sentence when it makes no sense', function()
    local w = W.formed { nodes = 1 }
    assert.equal('there is no other voter that answers and can lead: this node leads on', w:wait(ask(w, 0)).message)
    assert.equal('NOT_FOUND', w:wait(ask(w, 0, 8)).code)
    assert.equal('BAD_ARGS', w:wait(w:ask(0, {}, 'tidelock.transfer', 'x')).code)
    assert.equal('BAD_ARGS', w:wait(w:ask(0, {}, 'tidelock.transfer', 1, 2)).code)
    local three = W.formed { election_ms = 1000, heartbeat_ms = 100 }
    local old = three:leader()
    three:isolate((old + 1) % 3)
    ask(three, old, (old + 1) % 3)
    three:run(10)
    assert.equal('CONFLICT', three:wait(ask(three, old, (old + 2) % 3)).code)
  end)
end)

describe('a leader that ends', function()
  it('hands over first: another leads long before an election time-out', function()
    for seed = 1, 10 do
      local w = W.formed { seed = seed, election_ms = 2000, heartbeat_ms = 100 }
      local old = w:leader()
      assert.equal(1, w:call(old, 'counter.add', 'a').value)
      w.C.replica_world_stop(w.world, old)
      w:until_true('it is gone', function() return not w:status(old).up end, 1000)
      w:until_true('another leads', function() return w:leader() ~= old and w:leader() ~= W.NOBODY end, 200)
      assert.equal(2, w:call((old + 1) % 3, 'counter.add', 'a').value)
    end
  end)

  -- A query that the machine has yet to answer, and may for long.
  local function ask_slowly(w, node)
    w.C.replica_world_hang_machine(w.world, node, 5000)
    local number = w:ask(node, { query = true, timeout = 20000 }, 'counter.value', 'a')
    w:run(50)
    return number
  end

  it('hands over before it has answered a long query, and answers it', function()
    local w = W.formed { election_ms = 2000, heartbeat_ms = 100 }
    local old = w:leader()
    local slow = ask_slowly(w, old)
    w.C.replica_world_stop(w.world, old)
    w:until_true('another leads', function() return w:leader() ~= old and w:leader() ~= W.NOBODY end, 300)
    assert.equal(0, w:wait(slow).value)
  end)

  it('does not hand over to one that ends, too', function()
    for seed = 1, 5 do
      local w = W.formed { seed = seed, election_ms = 2000, heartbeat_ms = 100 }
      local old = w:leader()
      local first = old == 0 and 1 or 0 -- of equals the lowest is chosen
      ask_slowly(w, first)
      w.C.replica_world_stop(w.world, first)
      w:run(50)
      w.C.replica_world_stop(w.world, old)
      w:until_true('another leads', function() return w:leader() == 3 - old - first end, 300)
    end
  end)

  it('does not take over any more, though the leader has yet to hear that it ends', function()
    for seed = 1, 5 do
      local w = W.formed { seed = seed, election_ms = 2000, heartbeat_ms = 100 }
      local old = w:leader()
      local ending = (old + 1) % 3
      ask_slowly(w, ending)
      ask(w, old, ending)
      w.C.replica_world_stop(w.world, ending)
      for _ = 1, 100 do
        w:run(5)
        assert.not_equal(ending, w:leader())
      end
    end
  end)

  it('hands over though who led before has yet to answer what was forwarded to it, and is not handed back what it gives up', function()
    local w = W.new { election_ms = 1000, heartbeat_ms = 100 }
    local high, other = 1, 2
    w.C.replica_world_priority(w.world, high, 10)
    w:start_all()
    local function until_leads(node, within)
      w:until_true(('node %d leads'):format(node), function() return w:leader() == node end, within)
    end
    w:until_true('its priority counts', function()
      local now = w:members(other)
      return now and not now.decision and now.members[high + 1].priority == 10
    end)
    until_leads(high)
    w:settle() -- so that the new leader has heard from both followers
    local moved = w:wait(ask(w, high, other))
    assert.is_true(moved.ok, moved.message)
    w.C.replica_world_hang_machine(w.world, other, 30000)
    local slow = w:ask(high, { timeout = 20000 }, 'counter.add', 'a')
    until_leads(high)
    assert.equal(0, w:reply(slow).replies)
    w:run(2000)
    w.C.replica_world_stop(w.world, high)
    w:until_true('another leads', function() return w:leader() ~= high and w:leader() ~= W.NOBODY end, 500)
    assert.is_true(w:status(high).up)
    for _ = 1, 300 do
      w:run(10)
      assert.not_equal(high, w:leader())
    end
  end)

  it('ends all the same when nobody takes over', function()
    local w = W.formed { election_ms = 300, heartbeat_ms = 40 }
    local old = w:leader()
    w:isolate(old)
    w.C.replica_world_stop(w.world, old)
    w:until_true('it is gone', function() return not w:status(old).up end, 1500)
  end)
end)

-- The time until another than `old` takes a write.
local function until_written(w, old)
  local from = tonumber(w.C.replica_world_now(w.world))
  local reply
  repeat
    local node = w:leader()
    reply = node ~= old and node ~= W.NOBODY and w:wait(w:ask(node, { timeout = 500 }, 'counter.add', 'a'))
    if not reply then w:run(5) end
  until reply and reply.ok
  return tonumber(w.C.replica_world_now(w.world)) - from
end

-- Three nodes; the machine of one that does not lead is parked, and the leader has heard so.
local function with_parked(priority)
  local w = W.new { election_ms = 1000, heartbeat_ms = 100 }
  if priority then w.C.replica_world_priority(w.world, 0, priority) end
  w:start_all()
  w:ready()
  if w:leader() == 0 and not priority then w:wait(ask(w, 0, 1)) end
  if priority then w:until_true('it leads', function() return w:leader() == 0 end, 30000) end
  assert.is_true(w.C.replica_world_starve(w.world, 0))
  w:ask(w:leader(), {}, 'counter.add', 'a')
  w:until_true('it is parked, and another leads', function() return w:status(0).parked and w:leader() ~= 0 and w:leader() ~= W.NOBODY end,
    30000)
  w:run(500)
  return w
end

describe('leadership goes to nodes that can lead:', function()
  it('to none that is parked, by order or when the leader ends (bug 23)', function()
    local w = with_parked()
    local old = w:leader()
    local reply = w:wait(ask(w, old, 0))
    assert.equal('CONFLICT', reply.code)
    assert.truthy(reply.message:find('node 1 is parked', 1, true), reply.message)
    reply = w:wait(ask(w, old))
    assert.is_true(reply.ok, reply.message)
    old = w:leader()
    w.C.replica_world_stop(w.world, old)
    assert.is_true(until_written(w, old) < 300)
  end)

  it('no write waits while the voter of the highest priority is parked', function()
    local w = with_parked(50)
    for i = 1, 300 do
      local from = tonumber(w.C.replica_world_now(w.world))
      local reply = w:wait(w:ask(w:leader(), {}, 'counter.add', 'a'))
      assert.is_true(reply.ok, reply.message)
      assert.is_true(tonumber(w.C.replica_world_now(w.world)) - from < 200, 'write ' .. i)
      w:run(100)
    end
  end)

  it('to none that is dead, whatever its id', function()
    local w = W.formed { nodes = 5, election_ms = 1000, heartbeat_ms = 100 }
    if w:leader() == 0 then assert.is_true(w:wait(ask(w, 0, 1)).ok) end
    w:run(500)
    local old = w:leader()
    w:crash(0)
    w:run(100)
    w.C.replica_world_stop(w.world, old)
    assert.is_true(until_written(w, old) < 300)
  end)

  it('at the end of a rolling upgrade to one that was upgraded, and before that to none', function()
    for seed = 1, 3 do
      local w = W.formed { seed = seed, election_ms = 1000, heartbeat_ms = 100 }
      local old = w:leader()
      local first, second = (old + 1) % 3, (old + 2) % 3
      local function upgrade(node)
        w.C.replica_world_stop(w.world, node)
        w:until_true('it ends', function() return not w:status(node).up end)
        w.C.replica_world_runtime(w.world, node, 1)
        w:start(node)
        w:run(2000)
      end
      upgrade(first)
      assert.truthy(w:wait(ask(w, old, first)).message:find('another version', 1, true))
      assert.equal(old, w:leader())
      upgrade(second)
      w.C.replica_world_stop(w.world, old)
      local took = until_written(w, old)
      assert.is_true(took < 300, ('seed %d: nobody took a write for %d ms'):format(seed, took))
    end
  end)
end)
