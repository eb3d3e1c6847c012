-- Damaged logs (sim/replica_mend_spec.lua) and damaged snapshots (sim/replica_spoiled_spec.lua) in one cluster, and on one node.
local S, files, R = require 'spec.support.spoiled', require 'spec.support.log_files', require 'spec.support.restored'
local C = require('spec.support.replicas').C

local function note(w, text)
  assert.is_true(w:call(w:leader(), 'counter.note', text).ok)
  S.add(w, 1)
  w:run(60) -- until all nodes have it
end

-- Every node has a snapshot, and the entry 'after' behind it. -> the world, its leader, the two others
local function noted()
  local w = S.world()
  note(w, 'after')
  local leader = w:leader()
  return w, leader, (leader + 1) % 3, (leader + 2) % 3
end

-- Takes a snapshot that covers an entry 'after' whose file stays. Compaction removes that file if the next one has just begun.
local function cover_note(w, node)
  S.take(w, node)
  if files.find(S.disk(w, node), 'after') then return end
  note(w, 'after')
  S.take(w, node)
end

local function crash_all(w) for node = 0, 2 do w:crash(node) end end
local function all_heal(w) for node = 0, 2 do S.heals(w, node) end end

-- -> the bytes of each file of a node but its identity, by its name
local function contents(w, node)
  local all = {}
  for _, name in ipairs(R.files(S.disk(w, node))) do all[name] = files.read(S.disk(w, node), name) end
  all.identity = nil -- it counts the starts
  return all
end

describe('a node whose log begins after its snapshot', function()
  it('mends its log, whether the snapshot is gone or the first file of the log', function()
    for _, gone in ipairs { 'snapshot', 'log' } do
      local w, _, node = noted()
      S.add(w, 15)
      w:crash(node)
      local disk = S.disk(w, node)
      files.remove(disk, gone == 'log' and files.segments(disk)[1] or S.name(S.files(w, node)[1]))
      w:start(node)
      assert.is_true(w:status(node).mending, gone)
      S.heals(w, node)
    end
  end)

  it('leads no more without a state, if the only voter with one is about to stop voting', function()
    local w, leader, leaving, lagging = noted()
    w:crash(lagging)
    S.add(w, 30)
    S.take(w, leader)
    assert.is_true(w:change(leader, { { op = 'demote', id = leaving + 1 } }, { force = true }).ok)
    w:run(8) -- the joint configuration is in force, and not undone yet
    for _, node in ipairs { leader, leaving } do w:crash(node) end
    S.spoil(w, leader, 'body')
    for _, node in ipairs { leader, lagging } do w:start(node) end
    w:until_true('it leads', function() return w:leader() == leader end)
    w:start(leaving)
    all_heal(w)
  end)

  it('keeps its log while no node has a snapshot, and all heal when one is put back', function()
    local w = noted()
    local index, bytes
    crash_all(w)
    for node = 0, 2 do index, bytes = S.spoil(w, node, 'gone') end
    w:start_all()
    w:run(2000)
    for node = 0, 2 do assert.truthy(w:status(node).mending and files.find(S.disk(w, node), 'after')) end
    w:crash(2)
    S.put(w, 2, S.name(index), bytes)
    w:start(2)
    all_heal(w)
  end)
end)

describe('a node with a damaged log and a damaged snapshot', function()
  local function spoil_both(w, node, how)
    files.spoil(S.disk(w, node), 'after')
    return S.spoil(w, node, how)
  end

  for _, how in ipairs { 'body', 'head', 'empty' } do
    it("takes the leader's snapshot: " .. how, function()
      local w, _, node = noted()
      S.stop(w, node)
      spoil_both(w, node, how)
      assert.is_true(w:start(node) and w:status(node).mending)
      S.heals(w, node)
    end)
  end

  it('heals without a leader if the others have all entries, also if all three have both damaged', function()
    local w = S.world({}, { keep = 1000 })
    for node = 0, 2 do note(w, 'note' .. node) end
    crash_all(w)
    for node = 0, 2 do
      files.spoil(S.disk(w, node), 'note' .. node)
      S.spoil(w, node, 'body')
    end
    w:start_all()
    all_heal(w)
  end)

  it('changes no file while no peer has all that its snapshot had, is refused by recover, and heals when one has', function()
    local w, leader, node, other = noted()
    cover_note(w, node)
    crash_all(w)
    S.put(w, node, 'snapshot.new', select(2, spoil_both(w, node, 'body')))
    for _, name in ipairs(files.segments(S.disk(w, node))) do -- no record is left, and the end is known
      local bytes = files.read(S.disk(w, node), name)
      for at = 4096, #bytes - 1, 4096 do files.put(S.disk(w, node), name, at + 72, ('\0'):rep(4096 - 72)) end
    end
    S.spoil(w, leader, 'body')
    local before = contents(w, node)
    assert.matches('^file log%-%x+, offset %d+: .*; file snapshot%-%x+, offset %d+: .*keep this directory',
      (select(2, R.alone(S.disk(w, node), nil, nil, true))))
    w:start(leader)
    w:start(node)
    w:run(2000)
    assert.is_true(require('luassert.util').deepcompare(before, contents(w, node)))
    w:start(other)
    all_heal(w)
  end)

  it('ends, names both places and keeps its snapshot, if it is the only member', function()
    local w = S.world { nodes = 1 }
    note(w, 'after')
    w:crash(0)
    local index = spoil_both(w, 0, 'body')
    w:start(0)
    w:until_true('it ends', function() return not w:status(0).up end, 2000)
    assert.matches('^file log%-%x+, offset %d+: .*; file snapshot%-%x+, offset %d+: .*keep this directory', w:fatal(0))
    assert.same({ index }, S.files(w, 0))
  end)

  it('heals, at whichever step of mending the power fails', function()
    for step = 1, 100 do
      local w, _, node = noted()
      cover_note(w, node)
      S.stop(w, node)
      local name, at = files.find(S.disk(w, node), 'after') -- only the note of commits shows this loss
      at = at - at % 4096
      files.put(S.disk(w, node), name, at, ('\0'):rep(#files.read(S.disk(w, node), name) - at))
      S.spoil(w, node, 'body')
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
end)

describe('a node without a state', function()
  for _, how in ipairs { 'body', 'head' } do
    it('lends its entries to one that mends: ' .. how, function()
      local w, leader, node, other = noted()
      crash_all(w)
      S.spoil(w, leader, how)
      files.spoil(S.disk(w, node), 'after')
      w:start(leader)
      w:start(node)
      w:until_true('it is mended', function() return w:status(node).mended == 1 end, 2000)
      assert.is_true(w:status(leader).parked)
      w:start(other)
      all_heal(w)
    end)
  end

  it('hands leadership over, though it cannot commit: a majority needs its snapshot', function()
    local w = S.world { nodes = 4 }
    local leader = w:leader()
    local lagging, down, whole = (leader + 1) % 4, (leader + 2) % 4, (leader + 3) % 4
    w:crash(lagging)
    S.add(w, 25, true)
    S.take(w, leader)
    for _, node in ipairs { down, whole } do w:crash(node) end
    w:ask(leader, {}, 'counter.note', 'longest') -- so only this node can be elected
    w:run(50)
    w:crash(leader)
    S.spoil(w, leader, 'body')
    for _, node in ipairs { leader, lagging, whole } do w:start(node) end
    w:until_true('the node with a state leads', function() return w:leader() == whole end)
  end)

  it('lets another without a state lead, whose log has what the only one with a state lacks', function()
    local w = S.world()
    local cut = w:leader()
    local whole, behind = (cut + 1) % 3, (cut + 2) % 3
    w:crash(behind)
    S.add(w, 25, true)
    S.take(w, cut)
    for _, node in ipairs { cut, whole } do w:crash(node) end
    for _, node in ipairs { cut, whole } do S.spoil(w, node, 'body') end
    for _, node in ipairs { cut, behind } do w:start(node) end
    w:until_true('the one that has cut leads', function() return w:status(cut).role == C.RAFT_LEADER end)
    w:start(whole)
    S.heals(w, cut)
  end)

  it('is no witness for entries that only its damaged snapshot has', function()
    local w, leader, node, other = noted()
    note(w, 'intact')
    S.add(w, 15)
    S.take(w, leader)
    crash_all(w)
    assert.is_nil(files.find(S.disk(w, leader), 'intact'))
    S.spoil(w, leader, 'body')
    files.spoil(S.disk(w, node), 'after')
    files.spoil(S.disk(w, other), 'intact') -- so that node needs the copy which the first one would drop
    w:start(leader)
    w:start(node)
    w:run(2000)
    assert.truthy(w:status(node).mending and files.find(S.disk(w, node), 'intact'))
    w:start(other)
    all_heal(w)
  end)
end)

describe('a witness that has compacted the entries', function()
  -- Its snapshot is damaged while it runs. The node lacks 'after', and has the only intact 'intact'. -> also the file as it was
  local function witnessed()
    local w, witness, node, other = noted()
    note(w, 'intact')
    S.add(w, 15)
    S.take(w, witness)
    assert.is_nil(files.find(S.disk(w, witness), 'intact'))
    w:crash(node)
    w:crash(other)
    files.spoil(S.disk(w, node), 'after')
    files.spoil(S.disk(w, other), 'intact')
    w:crash(witness) -- it forgets the digests that were agreed, so it can take no new snapshot
    w:start(witness)
    w:run(1000)
    local index, bytes = S.spoil(w, witness, 'body')
    w:start(node)
    w:run(2000)
    assert.truthy(w:status(node).mending and files.find(S.disk(w, node), 'intact'))
    return w, witness, node, S.name(index), bytes
  end

  it('reads its snapshot before a node drops them', function()
    local w = witnessed()
    w:start_all()
    all_heal(w)
  end)

  it('counts again if a later read finds its snapshot whole', function()
    local w, witness, node, name, bytes = witnessed()
    S.put(w, witness, name, bytes)
    S.heals(w, node)
  end)
end)

describe('a damaged snapshot of a running node', function()
  it('is replaced, though the only other voter that runs with a state needs it to catch up', function()
    local w, leader, node, lost = noted()
    w:crash(node)
    S.add(w, 25, true)
    S.take(w, leader, lost)
    S.add(w, 1)
    w:crash(lost)
    w:crash(leader) -- it forgets the digests that were agreed
    w:start(leader)
    for _, one in ipairs { leader, lost } do S.spoil(w, one, 'body') end
    w:start_all()
    all_heal(w)
  end)

  it('costs a leader its office if a voter needs that file, and no new one can count', function()
    local w = S.world { nodes = 4 }
    local leader = w:leader()
    local lagging, down = (leader + 1) % 4, (leader + 2) % 4
    w:crash(lagging)
    S.add(w, 25, true)
    S.take(w, leader)
    C.replica_world_hang_machine(w.world, down, 1000) -- it acknowledges the next entry, and says no digest there
    S.add(w, 1)
    w:crash(down)
    S.spoil(w, leader, 'body')
    w:start(lagging)
    local applied = w:status(leader).applied
    w:until_true('it has caught up', function() return w:status(lagging).applied >= applied end)
  end)

  it('makes a leader give way to a voter without a state, whose log has what the lagging voters lack', function()
    local w = S.world { nodes = 5 }
    local leader = w:leader()
    local lost, down, one, other = (leader + 1) % 5, (leader + 2) % 5, (leader + 3) % 5, (leader + 4) % 5
    for _, node in ipairs { one, other } do w:crash(node) end
    S.add(w, 25, true)
    S.take(w, leader)
    S.add(w, 1)
    for _, node in ipairs { lost, down, leader } do w:crash(node) end -- the leader forgets the digests that were agreed
    w:start(leader)
    for _, node in ipairs { leader, lost } do S.spoil(w, node, 'body') end
    for _, node in ipairs { lost, one, other } do w:start(node) end
    w:until_true('the one that has cut leads', function() return w:status(leader).role == C.RAFT_LEADER end)
    w:until_true('the parked one leads', function() return w:status(lost).role == C.RAFT_LEADER end)
    assert.is_true(w:status(lost).parked)
    for _, node in ipairs { lost, leader, one, other } do S.heals(w, node) end
  end)

  -- The leader and a voter without a state are the majority. No new snapshot counts, for the third voter is down.
  it('makes no leader step down for a learner that needs it', function()
    local w = S.world { nodes = 4, founders = 3 }
    local leader = w:leader()
    local lost, down, learner = (leader + 1) % 3, (leader + 2) % 3, 3
    assert.is_true(w:change(leader, { { op = 'add', id = 4, address = 'h:7303' } }).ok)
    assert.is_true(w:join(learner, leader).ok)
    w:equal()
    w:crash(learner)
    S.add(w, 25, true)
    S.take(w, leader)
    S.add(w, 1)
    for _, node in ipairs { lost, down, leader } do w:crash(node) end -- the leader forgets the digests that were agreed
    w:start(leader)
    for _, node in ipairs { leader, lost } do S.spoil(w, node, 'body') end
    for _, node in ipairs { lost, learner } do w:start(node) end
    w:until_true('the one that has cut leads', function() return w:status(leader).role == C.RAFT_LEADER end)
    local term = w:status(leader).term
    w:run(120000)
    assert.equal(tonumber(term), tonumber(w:status(leader).term))
    assert.is_true(w:status(lost).parked and w:status(learner).last < w:status(leader).base)
    S.add(w, 1)
    w:start(down)
    for _, node in ipairs { lost, leader, learner } do S.heals(w, node) end
  end)

  it('is replaced, though the others have started from snapshots after the one that it began', function()
    local w = S.world(nil, { scrub_rate = 100000, scrub_ms = 600, keep = 1000 })
    local leader = w:leader()
    local node, other = (leader + 1) % 3, (leader + 2) % 3
    for _, peer in ipairs { leader, other } do C.replica_world_cut(w.world, node, peer, true) end
    for _, peer in ipairs { leader, other } do C.replica_world_cut(w.world, peer, node, true) end
    S.spoil(w, node, 'body')
    w:run(2000)
    S.add(w, 3)
    S.take(w, leader, other)
    for _, peer in ipairs { leader, other } do w:crash(peer) end
    for _, peer in ipairs { leader, other } do C.replica_world_cut(w.world, node, peer, false) end
    for _, peer in ipairs { leader, other } do C.replica_world_cut(w.world, peer, node, false) end
    w:start_all()
    S.heals(w, node)
  end)
end)

describe('a node that mends', function()
  it('takes entries from a node that knows no members, though it knows none either', function()
    local w, _, node, lender = noted()
    crash_all(w)
    for _, one in ipairs { node, lender } do S.spoil(w, one, 'head') end
    files.spoil(S.disk(w, node), 'after')
    w:start(lender)
    w:start(node)
    local function wanted() return tonumber(w:report(node).damage:match 'entry (%d+) is damaged') end
    local damaged = wanted()
    w:until_true('it has the entry', function() return (wanted() or damaged) < damaged end)
  end)

  it('drops no entry on the word of a learner, and takes its snapshot', function()
    local w, leader, node, learner = noted()
    assert.is_true(w:change(leader, { { op = 'demote', id = learner + 1 } }).ok)
    w:until_members(leader, { [leader + 1] = 'voter', [node + 1] = 'voter', [learner + 1] = 'learner' })
    S.add(w, 25, true)
    w:equal()
    S.take(w, learner)
    crash_all(w)
    for _, voter in ipairs { leader, node } do S.spoil(w, voter, 'gone') end
    w:start_all()
    all_heal(w)
  end)

  it('must say its digest before a node without a state gets a new snapshot', function()
    local w, leader, node, lost = noted()
    S.take(w, lost) -- the leader's is older
    crash_all(w)
    S.spoil(w, lost, 'body')
    files.spoil(S.disk(w, node), 'after')
    w:start(node)
    C.replica_world_hang(w.world, node, 4000)
    w:start_all()
    w:run(3000)
    assert.equal(leader, w:leader())
    assert.is_true(w:status(node).mending and w:status(lost).parked)
    S.add(w, 1)
    all_heal(w)
  end)

  it('is not left as the only voter', function()
    local w, leader, node, other = noted()
    w:crash(node)
    files.spoil(S.disk(w, node), 'after')
    w:start(node)
    C.replica_world_hang(w.world, node, 1000)
    w:run(300)
    local reply = w:change(leader, { { op = 'remove', id = leader + 1 }, { op = 'remove', id = other + 1 } })
    assert.matches('0 are heard', reply.message)
    assert.is_true(w:status(node).mending)
    S.add(w, 1)
    S.heals(w, node)
  end)
end)
