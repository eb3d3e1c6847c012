-- Snapshot files that a disk has spoiled: found at a start, by the scrub, or by whoever reads them; and replaced without an operator.
local core = require 'spec.support.core'
local S = require 'spec.support.spoiled'
local log_files = require 'spec.support.log_files'
local swarm = require 'spec.support.swarm'
local some = require('spec.support.seeds').some
local C = swarm.C

local function follower(w, step) return (w:leader() + (step or 1)) % w.founders end
local function says(text, part) assert(text:find(part, 1, true), text) end
local function parked_why(w, node) return core.ffi.string(w:status(node).parked_why) end

local function facts(w, node) return w:report(node).snapshot end

local function restart(w, node, how)
  S.stop(w, node)
  local index, bytes = S.spoil(w, node, how)
  w:start(node)
  return index, bytes
end

describe('a node whose newest snapshot is damaged at its start', function()
  it('applies its log, if that is whole', function()
    local w = S.world({ nodes = 1 }, { keep = 1000 })
    restart(w, 0, 'head')
    assert.same({}, S.files(w, 0))
    S.heals(w, 0)
  end)

  it('heals if the disk cannot read its head: by its log, or by the leader', function()
    for _, w in ipairs { S.world({ nodes = 1 }, { keep = 1000 }), S.world() } do
      local node = follower(w)
      S.stop(w, node)
      S.lose_head(w, node)
      assert(w:start(node), w:fatal(node))
      S.heals(w, node)
    end
  end)

  it('begins with an older snapshot that its log goes on from, and with no other', function()
    for _, keep in ipairs { 20, 0 } do
      local w = S.world({ nodes = 1 }, { keep = keep })
      local older, bytes = S.files(w, 0)[1], S.bytes(w, 0)
      S.add(w, 15)
      S.take(w, 0)
      S.stop(w, 0)
      local newest = S.spoil(w, 0, 'body')
      S.put(w, 0, S.name(older), bytes)
      w:start(0)
      if keep > 0 then
        assert.same({ older }, S.files(w, 0))
        S.heals(w, 0)
      else
        says(w:fatal(0), 'knows no other voter')
        assert.same({ newest, older }, S.files(w, 0))
      end
    end
  end)

  for _, how in ipairs { 'body', 'head', 'cut', 'empty' } do
    it('takes the state of the leader: ' .. how, function()
      local w = S.world()
      local node = follower(w)
      restart(w, node, how)
      says(parked_why(w, node), 'file snapshot-')
      w:until_true('it has a state', function() return not w:status(node).parked end)
      assert.equal(1, facts(w, node).damaged)
      S.heals(w, node)
    end)
  end

  it('learns the members again, if they changed before the snapshot whose head is gone', function()
    local w = S.world { nodes = 4, founders = 3 }
    local leader, node, gone = w:leader(), follower(w), follower(w, 2)
    assert.is_true(w:change(leader, { { op = 'add', id = 4, address = 'h:7303' } }).ok)
    assert.is_true(w:join(3, leader).ok)
    w:equal()
    w:until_true('it is replaced', function() return w:change(leader, { { op = 'replace', id = gone + 1, with = 4 } }).ok end)
    w:until_members(leader, { [leader + 1] = 'voter', [node + 1] = 'voter', [4] = 'voter' })
    w:crash(gone)
    S.add(w, 15)
    S.take(w, node, 3)
    for _, one in ipairs { node, 3 } do
      restart(w, one, 'empty')
      w:until_true('it has a state', function() return not w:status(one).parked end)
      w:until_true('it leads', function() return w:call(w:leader(), 'tidelock.transfer', one + 1).ok end)
      S.add(w, 1)
    end
    S.heals(w, node)
  end)

  it('answers nothing from what it lacks, and counts for writes and elections meanwhile', function()
    local w = S.world()
    local leader, node, third = w:leader(), follower(w), follower(w, 2)
    S.take(w, node) -- the leader's is older, and without the third node it gets no newer one
    w:crash(third)
    S.stop(w, node)
    w:run(1000) -- the next term begins with an entry at which no digest was agreed
    restart(w, node, 'body')
    w:run(1000)
    S.add(w, 3)
    local reply = w:wait(w:ask(node, { query = true, stale = true }, 'counter.value', 'sum'))
    assert.is_true(not reply.ok or reply.value == w.sum)
    assert.is_true(w:status(node).parked)
    w:crash(leader) -- now it alone has the last writes
    w:start(third)
    w:until_true('the third leads', function() return w:leader() == third end)
    w:ready()
    assert.equal(w.sum, w:query(third, 'counter.value', 'sum').value)
    w:start(leader)
    S.heals(w, node)
  end)

  it('heals beside another one, from the only state that is left', function()
    local w = S.world()
    local one, other = follower(w), follower(w, 2)
    S.take(w, one, other)
    for _, node in ipairs { one, other } do S.stop(w, node) end
    for _, node in ipairs { one, other } do
      S.spoil(w, node, 'body')
      w:start(node)
    end
    S.heals(w, one)
    S.heals(w, other)
  end)

  it('keeps its log for a node that lags, and has the only state', function()
    local w = S.world()
    local leader, other, lagging = w:leader(), follower(w), follower(w, 2)
    local function newest_segment() return table.remove(log_files.segments(S.disk(w, leader))) end
    local before = newest_segment()
    repeat -- until the log begins a file, which compaction will keep
      S.add(w, 1)
      w:settle()
    until newest_segment() ~= before
    w:crash(lagging)
    S.add(w, 1)
    S.take(w, leader, other)
    for _, node in ipairs { leader, other } do w:crash(node) end
    for _, node in ipairs { leader, other } do S.spoil(w, node, 'body') end
    w:start_all()
    S.heals(w, leader)
  end)

  it('is not left as the only voter', function()
    local w = S.world()
    local leader, node, third = w:leader(), follower(w), follower(w, 2)
    local changes = { { op = 'remove', id = leader + 1 }, { op = 'remove', id = third + 1 } }
    C.replica_world_slow_snapshots(w.world, node, 100000)
    restart(w, node, 'body')
    w:run(300)
    assert.is_true(w:change(leader, changes).ok)
    w:until_members(leader, { 'voter', 'voter', 'voter' }, 5000)
    assert.is_true(w:status(node).parked)
    S.add(w, 1)
  end)

  it('waits for the digest of every node that has a state', function()
    local w = S.world { nodes = 4 }
    local leader, one, other, witness = w:leader(), follower(w), follower(w, 2), follower(w, 3)
    S.take(w, one, other)
    for _, node in ipairs { witness, one, other } do w:crash(node) end
    w:run(1000)
    for _, node in ipairs { one, other } do restart(w, node, 'body') end
    w:until_true('the leader leads', function() return w:leader() == leader end)
    w:run(3000)
    assert.is_true(w:status(one).parked and w:status(other).parked)
    w:start(witness)
    S.heals(w, one)
  end)

  -- Too few nodes have a state to agree on a new snapshot. The leader has the highest priority, and takes leadership back in the end.
  it('gets the snapshot of a follower, if the leader has none and cannot make one', function()
    for _, nodes in ipairs { 4, 6 } do
      local w = require('spec.support.replicas').new { nodes = nodes, segment_bytes = 48 * 1024, snapshots = { chunk_bytes = 512, rate = 500 } }
      C.replica_world_priority(w.world, 0, 50)
      w:start_all()
      w:ready()
      w:until_true('the first node leads', function() return w:leader() == 0 end)
      S.add(w, 12, true)
      w:equal()
      local lost, lender = 1, nodes / 2 + 1
      S.take(w, lost, lender)
      for node = 2, nodes - 1 do if node ~= lender and (nodes == 4 or node ~= 2) then w:crash(node) end end
      S.stop(w, lost)
      restart(w, lost, 'body')
      S.add(w, 1)
      assert.is_true(w:status(lost).parked)
      local term = w:status(0).term
      w:until_true('it has a state', function() return not w:status(lost).parked end)
      assert.same({ lender, tonumber(term) + 1 }, { w:leader(), tonumber(w:status(lender).term) })
      S.heals(w, lost)
      w:until_true('the first node leads again', function() return w:leader() == 0 end)
    end
  end)

  it('keeps the file while no node has a state, and all heal when one file is put back', function()
    local w, index, bytes = S.world()
    for node = 0, 2 do w:crash(node) end
    for node = 0, 2 do index, bytes = S.spoil(w, node, 'body') end
    w:start_all()
    w:run(3000)
    assert.is_false(w:query(0, 'counter.value', 'sum').ok)
    for node = 0, 2 do assert.equal(1, #S.files(w, node)) end
    w:crash(2)
    S.put(w, 2, S.name(index), bytes)
    w:start(2)
    for node = 0, 2 do S.heals(w, node) end
  end)

  it('keeps its new snapshot, if that has the damaged one\'s name', function()
    local w = S.world({}, { keep = 5 })
    local node = follower(w)
    S.take(w, 0, 1, 2)
    local index = restart(w, node, 'head')
    assert.is_true(w:status(node).parked and w:status(node).snapshot < index)
    w:run(3000)
    assert.same({ index }, S.files(w, node))
  end)

  it('is refused if it is alone, with the place of the damage, and nothing is removed', function()
    local w = S.world { nodes = 1 }
    local index, bytes = restart(w, 0, 'body')
    assert.equal(78, w:status(0).fatal_code)
    assert.truthy(w:fatal(0):find('^file snapshot%-%x+, offset %d+: chunk %d+ does not match.*keep this directory'), w:fatal(0))
    assert.same({ index }, S.files(w, 0))
    S.put(w, 0, S.name(index), bytes)
    w:start(0)
    S.heals(w, 0)
  end)

  it('keeps a snapshot that was written and did not count yet', function()
    local w = S.world { nodes = 1 }
    S.stop(w, 0)
    local _, bytes = S.spoil(w, 0, 'body')
    S.put(w, 0, 'snapshot.new', bytes)
    w:start(0)
    says(w:fatal(0), 'keep this directory')
    assert.equal(bytes, require('spec.support.snapshots').bytes(S.disk(w, 0), 'snapshot.new'))
  end)

  it('is refused if its log has another entry there', function()
    local w, other = S.world(), S.world() -- the same seed gives the same cluster
    local node = follower(w)
    S.add(w, 5)
    other:call(0, 'counter.add', 'elsewhere', 1)
    S.take(other, 0)
    S.stop(w, node)
    S.spoil(w, node, 'gone')
    S.put(w, node, S.name(S.files(other, 0)[1]), S.bytes(other, 0):sub(1, -300))
    assert.is_false(w:start(node))
    says(w:fatal(node), "its last entry differs from the log's")
  end)
end)

describe('a node whose log ends before its damaged snapshot', function()
  -- As if a crash had come between publishing the leader's snapshot and beginning the log after it. -> the index of that file
  local function interrupt(w, nodes, how)
    local leader = w:leader()
    for _, node in ipairs(nodes) do S.stop(w, node) end
    S.add(w, 5)
    S.take(w, leader)
    local index = S.files(w, leader)[1]
    for _, node in ipairs(nodes) do
      S.put(w, node, S.name(index), S.bytes(w, leader))
      assert.equal(index, (S.spoil(w, node, how or 'body')))
    end
    return index
  end

  it('mends, also beside another such node', function()
    for _, how in ipairs { 'body', 'head' } do
      local w = S.world { nodes = 5 }
      local nodes = { follower(w), follower(w, 2) }
      interrupt(w, nodes, how)
      for _, node in ipairs(nodes) do assert.is_true(w:start(node) and w:status(node).mending) end
      for _, node in ipairs(nodes) do S.heals(w, node) end
    end
  end)

  it('mends, if it has just joined, and its log is empty', function()
    local w = S.world { nodes = 4, founders = 3 }
    assert.is_true(w:change(w:leader(), { { op = 'add', id = 4, address = 'h:7303' } }).ok)
    C.replica_world_slow_snapshots(w.world, 3, 100000)
    assert.is_true(w:join(3, w:leader()).ok)
    w:until_true('it has a term', function() return w:status(3).term > 0 end)
    w:run(50)
    assert.equal(0, tonumber(w:status(3).last))
    w:crash(3)
    C.replica_world_slow_snapshots(w.world, 3, 10)
    interrupt(w, { 3 })
    assert.is_true(w:start(3) and w:status(3).mending, w:fatal(3))
    S.heals(w, 3)
  end)

  for _, keep in ipairs { 0, 1000 } do
    it(('heals, at whichever step of mending the power fails, with %d entries kept'):format(keep), function()
      for step = 1, 100 do
        local w = S.world({}, { keep = keep })
        local node = follower(w)
        interrupt(w, { node })
        assert.is_true(w:start(node), w:fatal(node))
        C.replica_world_fail_disk(w.world, node, step - 1)
        w:until_true('it ends', function() return not w:status(node).mending end, 2000)
        local crashed = w:fatal(node) ~= ''
        w:run(5)
        w:start_all()
        S.heals(w, node)
        if not crashed then return assert.is_true(step > 15) end
      end
      error 'mending has no end'
    end)
  end

  it('waits, and keeps that file, while no other node has what it included', function()
    for _, case in ipairs { { nodes = { 0 }, up = 0 }, { nodes = { 0 }, up = 2 }, { nodes = { 0, 1, 2 }, up = 2 } } do
      local w = S.world()
      for node = 0, 2 do w:crash(node) end
      for _, node in ipairs(case.nodes) do S.put(w, node, S.name(1000), 'rubbish') end
      for node = 0, case.up do assert.is_true(w:start(node)) end
      w:run(5000)
      for _, node in ipairs(case.nodes) do
        assert.is_true(w:status(node).mending)
        says(w:report(node).damage, S.name(1000))
        assert.equal('rubbish', S.bytes(w, node, 1000))
      end
    end
  end)

  it('ends if it is alone, is refused by recover, and removes nothing', function()
    local w = S.world { nodes = 1 }
    local older = S.files(w, 0)[1]
    w:crash(0)
    S.put(w, 0, S.name(1000), 'rubbish')
    w:start(0)
    w:until_true('it ends', function() return not w:status(0).up end, 2000)
    says(w:fatal(0), 'keep this directory')
    says(select(2, require('spec.support.restored').alone(S.disk(w, 0), nil, nil, true)), 'keep this directory')
    assert.same({ 1000, older }, S.files(w, 0))
  end)

  it('is told to keep its directory, if that is recovered and has no log yet', function()
    local w = S.world { nodes = 1 }
    S.stop(w, 0)
    assert(require('spec.support.restored').alone(S.disk(w, 0), 'h:7300'))
    S.spoil(w, 0, 'body')
    assert.is_false(w:start(0))
    says(w:fatal(0), 'keep this directory')
  end)
end)

describe('a running node', function()
  it('finds a damaged snapshot by itself, and writes a new one', function()
    for _, how in ipairs { 'body', 'head', 'cut', 'gone' } do
      local w = S.world({ nodes = 1 }, { scrub_rate = 100000, scrub_ms = 600 })
      S.spoil(w, 0, how)
      S.heals(w, 0)
    end
  end)

  it('takes a file that its disk cannot read for damaged', function()
    local w = S.world({ nodes = 1 }, { scrub_rate = 100000, scrub_ms = 600 })
    C.sim_disk_fail_read(S.disk(w, 0), 3)
    w:until_true('a new snapshot', function() return w:status(0).taken == 2 end, 2000)
  end)

  it('reads its snapshot again at the rate, and begins anew with a newer one', function()
    local w = S.world({ nodes = 1 }, { scrub_rate = 200, scrub_ms = 600 })
    local ms = #S.bytes(w, 0) / 200 * 1000
    w:run(ms / 2)
    S.take(w, 0)
    w:run(ms * 0.6)
    assert.equal(0, facts(w, 0).scrubbed)
    w:run(ms * 0.6)
    assert.same({ 1, 0 }, { facts(w, 0).scrubbed, facts(w, 0).damaged })
  end)

  it('replaces a file that turns out cut short or gone while a follower fetches it', function()
    for _, how in ipairs { 'cut', 'gone' } do
      local w = S.world()
      local leader, node = w:leader(), follower(w)
      w:crash(node)
      S.add(w, 30)
      S.take(w, leader)
      S.spoil(w, leader, how)
      w:start(node)
      w:equal()
      S.heals(w, leader)
    end
  end)

  it('answers a request for a snapshot with a whole file, once it knows of the damage', function()
    local w = S.world({ nodes = 1 }, { scrub_rate = 100000, scrub_ms = 600 })
    S.take(w, 0)
    C.replica_world_slow_snapshots(w.world, 0, 500)
    S.spoil(w, 0, 'body')
    w:until_true('it knows', function() return facts(w, 0).damaged == 1 end)
    assert.is_true(w:snapshot(0).ok)
    assert.is_true(S.is_well(w, 0))
  end)
end)

describe('a swarm', function()
  it('heals snapshot files that are damaged on all nodes, alone and beside any other faults', function()
    local asked = 0
    for seed = 1, some(6) do
      local faults = bit.lshift(1ULL, tonumber(C.fault_named 'snapshot-rot'))
      local r, told = swarm.run(seed, { faults = seed % 2 == 0 and faults or bit.rshift(-1ULL, 1) }, seed % 2 == 0)
      assert.is_nil(r.broken, ('seed %d: %s'):format(seed, r.broken or ''))
      for _ in (told or ''):gmatch '"message":"Rebuild"' do asked = asked + 1 end
    end
    assert.is_true(some(6) < 6 or asked > 3, 'no node lost its state')
  end)
end)
