-- Nodes with damaged logs mend them from each other (replica/repair/repair.h). The world's checks hold each restart, vote and campaign against
-- what the node had made durable.
local core = require 'spec.support.core'
local W, files = require 'spec.support.replicas', require 'spec.support.log_files'
local R, disk_log = require 'spec.support.restored', require 'spec.support.disk_log'
local C = core.load('tools/sim/cluster/steering.h')

local BLOCK = 4096
local IDLE_MS = 300 -- after this time without a write, file committed names the last entry

local function disk(w, node) return C.replica_world_disk(w.world, node) end
local function text(i) return ('note-%03d'):format(i) end

local function note(w, first, last)
  w.index_of = w.index_of or {}
  for i = first, last do
    local reply = w:call(w:leader(), 'counter.note', text(i))
    assert.is_true(reply.ok)
    w.index_of[i] = reply.index
  end
  w:run(60) -- until all nodes have them
end

-- -> the world, its leader, the two others
local function noted(options)
  local w = W.formed(options)
  note(w, 1, 20)
  local leader = w:leader()
  return w, leader, (leader + 1) % 3, (leader + 2) % 3
end

local function crash_all(w) for node = 0, w.nodes - 1 do w:crash(node) end end

local function heals(w, notes)
  w:until_true('all have healed', function()
    for node = 0, w.nodes - 1 do
      local status = w:status(node)
      if not status.raft or status.owes or status.stopping then return false end
    end
    return true
  end, 5000)
  w:ready()
  w:equal()
  for node = 0, w.nodes - 1 do assert.equal(notes, w:query(node, 'counter.value', 'notes').value) end
end

local function cut_at(w, node, i)
  w:crash(node)
  files.cut(disk(w, node), files.find(disk(w, node), text(i)))
end

-- Starts a node whose log must become shorter, and cuts it off before a leader can send the rest.
local function shorten(w, node)
  w:start(node)
  for _ = 1, 3000 do
    if w:status(node).owes then return w:isolate(node) end
    w:run(1)
  end
  error 'it does not shorten its log'
end

describe('nodes with damaged logs', function()
  it('heal each other without a leader, if each lacks another entry', function()
    local w = noted()
    crash_all(w)
    for node = 0, 2 do
      files.spoil(disk(w, node), text(5 + node))
      files.spoil(disk(w, node), text(15 - node))
    end
    w:start(0)
    assert.equal('mending', w:report(0).role)
    assert.equal('NO_LEADER', w:call(0, 'counter.add', 'a').code)
    w:start_all()
    heals(w, 20)
    for node = 0, 2 do assert.same({ '', 1 }, { w:report(node).damage, w:report(node).mended }) end
  end)

  it('keep an acknowledged entry whose last frame is damaged, if file committed names it, while the other copy is down', function()
    local w, leader, node, behind = noted()
    w:crash(behind)
    note(w, 21, 21)
    w:run(IDLE_MS)
    crash_all(w)
    local name, at = files.find(disk(w, node), text(21))
    files.put(disk(w, node), name, at, 'garbage')
    w:start(behind)
    w:start(node)
    w:run(2000)
    assert.same({ W.NOBODY, true }, { w:leader(), w:status(node).mending })
    w:start(leader)
    heals(w, 21)
  end)

  it('lose nothing, and repair nothing, if unused space is cut off their files', function()
    for _, case in ipairs { { nodes = 1, cut = 1 }, { nodes = 2, cut = 1 }, { nodes = 3, cut = 3 } } do
      local w = noted { nodes = case.nodes }
      crash_all(w)
      for node = 0, case.cut - 1 do
        local name, at = files.last_byte(disk(w, node))
        files.cut(disk(w, node), name, at - at % BLOCK + 2 * BLOCK)
      end
      for notes = 20, 22 do
        w:start_all()
        for node = 0, case.nodes - 1 do
          local status = w:status(node)
          assert.same({ true, false, 0 }, { status.raft, status.owes, status.mended })
        end
        heals(w, notes)
        note(w, notes + 1, notes + 1)
        crash_all(w)
      end
    end
  end)

  it('heal if one of two voters, or two of three, have lost the end of their logs', function()
    for nodes = 2, 3 do
      for _, idle in ipairs { 0, IDLE_MS } do
        local w = noted { nodes = nodes }
        w:run(idle)
        crash_all(w)
        for node = 1, nodes - 1 do cut_at(w, node, 14 + node) end
        w:start_all()
        heals(w, 20)
      end
    end
  end)

  it('wait, and change no log, if all have lost committed entries, and heal when one file is put back', function()
    local w = noted()
    w:run(IDLE_MS)
    crash_all(w)
    local name = files.find(disk(w, 2), text(20))
    local intact, truncated = files.read(disk(w, 2), name), {}
    for node = 0, 2 do
      cut_at(w, node, 15 + node)
      truncated[node] = files.read(disk(w, node), name)
    end
    w:start_all()
    w:run(3000)
    for node = 0, 2 do assert.is_true(w:status(node).mending and truncated[node] == files.read(disk(w, node), name)) end
    w:crash(2)
    files.swap(disk(w, 2), name, intact)
    w:start(2)
    heals(w, 20)
  end)

  -- The leader alone has notes 21 and 22, and the first of them is damaged. -> the world with all nodes down, and that node
  local function with_sole_copy()
    local w, leader, one, other = noted()
    w:crash(one)
    w:crash(other)
    for i = 21, 22 do
      w:ask(leader, {}, 'counter.note', text(i))
      w:run(20)
    end
    w:crash(leader)
    files.spoil(disk(w, leader), text(21))
    return w, leader, one, other
  end

  it('drop an uncommitted entry that no other voter has, but only when all of them have answered', function()
    local w, node, one, other = with_sole_copy()
    w:start(node)
    w:start(one)
    w:run(3000)
    assert.is_true(w:status(node).mending)
    C.replica_world_delay_timeouts(w.world, one, 60000) -- so no election brings an up-to-date voter
    w:start(other)
    C.replica_world_delay_timeouts(w.world, other, 60000)
    w:until_true('it drops them', function() return w:status(node).raft end)
    heals(w, 20)
  end)

  it('keep a committed entry that is damaged, even if no other voter has it', function()
    local w, node, one, other = noted()
    w:crash(other)
    note(w, 21, 22)
    w:run(IDLE_MS)
    crash_all(w)
    C.replica_world_history_lost(w.world)
    local name, at = files.find(disk(w, one), text(21))
    files.put(disk(w, one), name, at - at % BLOCK, ('\0'):rep(4 * BLOCK)) -- two notes, and their seals
    files.remove(disk(w, one), 'committed')
    files.spoil(disk(w, node), text(21))
    w:start_all()
    for _, voter in ipairs { one, other } do C.replica_world_delay_timeouts(w.world, voter, 60000) end
    w:run(3000)
    assert.truthy(w:status(node).mending and files.find(disk(w, node), text(22)))
  end)

  it('stop at an entry that none has, say where it is, and go on when a copy is back', function()
    local w = noted()
    crash_all(w)
    local name, at = files.find(disk(w, 2), text(7))
    for node = 0, 2 do files.spoil(disk(w, node), text(7)) end
    files.spoil(disk(w, 0), text(3))
    w:start_all()
    w:run(2000)
    local function keeps() return table.concat(R.files(disk(w, 0)), ' '):find('fetched') ~= nil end
    assert.is_true(keeps())
    assert.is_true(C.replica_world_has_lost_entry(w.world, 7))
    for node = 0, 2 do assert.matches('^entry %d+ is damaged %(file log%-00000001, offset %d+%)', w:report(node).damage) end
    w:crash(2)
    files.flip(disk(w, 2), name, at)
    w:start(2)
    heals(w, 20)
    assert.is_false(keeps())
  end)

  it('leave the choice to recover then', function()
    local w = noted { nodes = 1 }
    w:crash(0)
    files.spoil(disk(w, 0), text(7))
    w:start(0)
    w:until_true('it ends', function() return not w:status(0).up end, 2000)
    assert.matches('^file log%-00000001, offset %d+: .* no other member has a copy', w:fatal(0))
    local whole = tonumber(select(2, R.alone(disk(w, 0))):match('^file log%-00000001, offset .*intact up to entry (%d+).*%-%-drop%-damaged'))
    assert.equal(whole, tonumber(assert(R.alone(disk(w, 0), nil, nil, true)).from))
  end)

  local function whole_up_to(w, node) return tonumber(w:report(node).damage:match('intact up to entry (%d+)$')) end

  it('keep what they can fetch below an entry that none has, so that recover loses nothing before it', function()
    local w = noted()
    crash_all(w)
    for node = 0, 2 do files.spoil(disk(w, node), text(17)) end
    for _, i in ipairs { 3, 4, 9, 12, 19 } do files.spoil(disk(w, 0), text(i)) end
    for _, i in ipairs { 4, 10 } do files.spoil(disk(w, 1), text(i)) end
    for _, i in ipairs { 3, 12 } do files.spoil(disk(w, 2), text(i)) end
    w:start_all()
    assert.equal(w.index_of[3] - 1, whole_up_to(w, 0))
    w:run(1000)
    for node = 0, 2 do assert.equal(w.index_of[17] - 1, whole_up_to(w, node)) end
    crash_all(w)
    assert.equal(w.index_of[17] - 1, tonumber(assert(R.alone(disk(w, 0), nil, nil, true)).from))
    files.flip(disk(w, 1), 'fetched', 40)
    assert.equal(w.index_of[4] - 1, tonumber(assert(R.alone(disk(w, 1), nil, nil, true)).from))
  end)

  it('keep what they have fetched while they wait with a lost end', function()
    local w, _, node, other = noted()
    crash_all(w)
    cut_at(w, node, 18)
    cut_at(w, other, 16)
    files.spoil(disk(w, node), text(5))
    w:start(node)
    w:start(other)
    assert.equal(w.index_of[5] - 1, whole_up_to(w, node))
    w:run(1000)
    w:crash(node)
    w:start(node)
    assert.equal(w.index_of[18] - 1, whole_up_to(w, node))
  end)

  it('need no peer for a header, or for what their snapshot includes', function()
    local w = noted { nodes = 1, snapshots = { keep = 100 } }
    assert.is_true(w:snapshot(0).ok)
    note(w, 21, 22)
    w:crash(0)
    files.flip(disk(w, 0), files.spoil(disk(w, 0), text(7)), 9)
    w:start(0)
    heals(w, 22)
  end)

  it('get from the leader what was in files that are cut or gone, with or without a snapshot', function()
    for case = 1, 4 do
      local w, leader, node = noted()
      if case == 3 then assert.is_true(w:snapshot(node).ok) end
      note(w, 21, 25)
      cut_at(w, node, 23)
      if case > 1 then for _, name in ipairs(files.segments(disk(w, node))) do files.remove(disk(w, node), name) end end
      if case == 3 then disk(w, node).remove(disk(w, node), 'committed') end
      if case == 4 then assert.is_true(w:snapshot(leader).ok) end
      w:start(node)
      heals(w, 25)
      assert.equal(leader, w:leader())
    end
  end)

  it('do not start with a snapshot alone, if their vote is gone, too', function()
    local w, _, node = noted()
    assert.is_true(w:snapshot(node).ok)
    w:crash(node)
    for _, name in ipairs { 'vote', unpack(files.segments(disk(w, node))) } do files.remove(disk(w, node), name) end
    C.replica_world_damaged(w.world, node)
    for _ = 1, 2 do
      w:start(node)
      assert.matches('its log is gone .* cannot know how it has voted', w:fatal(node))
    end
  end)

  it('notice by their note of commits that the last frames are zeros', function()
    local w, _, node = noted()
    C.replica_world_stop(w.world, node)
    w:run(100)
    local name, at = files.find(disk(w, node), text(18))
    files.put(disk(w, node), name, at - at % 4096, ('\0'):rep(10 * 4096))
    w:start(node)
    assert.matches('file committed says', w:report(node).damage)
    assert.matches(('^the first missing entry is %d; '):format(whole_up_to(w, node) + 1), w:report(node).damage)
    heals(w, 20)
  end)

  -- Leaves zeros from a text on, over the rest of its block and the next one.
  local function zero_from(w, node, wanted)
    local name, at = files.find(disk(w, node), wanted)
    files.put(disk(w, node), name, at, ('\0'):rep(2 * 4096 - at % 4096))
    return name
  end

  it('keep the intact entries of a last frame that looks torn, if their note of commits names it', function()
    local w = noted { nodes = 1 }
    local asked = { w:ask(0, {}, 'counter.note', text(21)), w:ask(0, {}, 'counter.note', text(22)) } -- one write
    for _, number in ipairs(asked) do assert.is_true(w:wait(number).ok) end
    local last = tonumber(w:status(0).applied)
    C.replica_world_stop(w.world, 0)
    w:run(100)
    local name = zero_from(w, 0, text(22))
    local before = files.read(disk(w, 0), name)
    w:start(0)
    w:until_true('it ends', function() return not w:status(0).up end, 2000)
    assert.matches('file committed says', w:fatal(0))
    assert.is_true(before == files.read(disk(w, 0), name))
    assert.equal(last - 1, tonumber(assert(R.alone(disk(w, 0), nil, nil, true)).from))
  end)

  -- Leaves what a power failure leaves of one more write.
  local function tear(w, node)
    local storage, model = assert(disk_log.open(disk(w, node))), disk_log.model()
    model.last, model.term = tonumber(C.storage_last_index(storage)), tonumber(C.storage_last_term(storage))
    model.history[model.last] = { term = model.term, chain = C.storage_last_chain(storage) }
    assert(disk_log.write(storage, model, { count = 1, bytes = 2000 }))
    C.storage_close(storage)
    zero_from(w, node, 'pppppppp')
  end

  it('heal other damage after a power failure that tore the same write on all, and need no third node for that', function()
    local w = noted()
    crash_all(w)
    for node = 0, 2 do
      tear(w, node)
      files.spoil(disk(w, node), text(5 + node))
    end
    w:start(0)
    w:start(1)
    w:until_true('a leader', function() return w:leader() ~= W.NOBODY end)
    assert.same({ false, false }, { w:status(0).owes, w:status(1).owes })
    w:start(2)
    heals(w, 20)
  end)

  it('start alone after a power failure, with damage that their snapshot includes', function()
    local w = noted { nodes = 1, snapshots = { keep = 100 } }
    assert.is_true(w:snapshot(0).ok)
    note(w, 21, 22)
    w:crash(0)
    tear(w, 0)
    files.spoil(disk(w, 0), text(7))
    w:start(0)
    heals(w, 22)
  end)

  it("take the leader's snapshot for an entry that the others have compacted", function()
    local w, leader, node, other = noted { segment_bytes = 32768 }
    note(w, 21, 30)
    assert.is_true(w:snapshot(leader).ok and w:snapshot(other).ok)
    w:run(200)
    w:crash(node)
    files.spoil(disk(w, node), text(3))
    w:start(node)
    heals(w, 30)
    assert.equal(1, tonumber(w:status(node).received))
  end)

  it('neither vote nor campaign by a log that they had to shorten, also after a restart and more damage', function()
    local w, leader, node, behind = noted()
    w:crash(behind)
    note(w, 21, 25) -- these are on two disks
    cut_at(w, node, 15)
    shorten(w, node)
    w:crash(leader)
    w:isolate(node, false)
    w:start(behind)
    for round = 1, 2 do
      w:run(2000)
      assert.equal(W.NOBODY, w:leader())
      assert.matches('lost entries', w:report(node).damage)
      w:crash(node)
      if round == 1 then files.spoil(disk(w, node), text(3)) end
      w:start(node)
    end
    w:start(leader)
    heals(w, 25)
  end)

  it('wait for a node that can have all that they had', function()
    local w, leader, node, behind = noted()
    w:crash(behind)
    note(w, 21, 25)
    crash_all(w)
    files.spoil(disk(w, node), text(22))
    w:start(behind)
    w:start(node)
    w:run(2000)
    assert.truthy(w:status(node).mending and files.find(disk(w, node), text(25)))
    w:start(leader)
    heals(w, 25)
  end)

  it("drop no entry whose other copy has rotted, though that node does not know it", function()
    local w, leader, node, behind = noted { segment_bytes = 32768, cache_bytes = 256 }
    note(w, 21, 30)
    assert.is_true(w:snapshot(leader).ok)
    w:run(200)
    w:crash(behind)
    note(w, 31, 35)
    w:crash(node)
    files.spoil(disk(w, node), text(3))
    files.spoil(disk(w, leader), text(33))
    w:start(node)
    w:run(1000)
    crash_all(w)
    w:start_all()
    heals(w, 35)
  end)

  it('heal beside a leader of an earlier term than their own', function()
    local w, _, node = noted()
    local term = w:status(node).term
    w:crash(node)
    local storage = assert(require 'spec.support.disk_log'.open(disk(w, node)))
    assert(C.storage_write(storage, core.ffi.new('struct storage_write', { vote = true, term = term + 2 })) == C.STATUS_OK)
    C.storage_close(storage)
    C.replica_world_damaged(w.world, node)
    cut_at(w, node, 18)
    w:start(node)
    heals(w, 20)
  end)

  it('are refused if they are an older copy, though its end is lost', function()
    local w, leader, node, other = noted()
    local old = C.sim_disk_new(1)
    C.sim_disk_copy(old, disk(w, node)) -- while the node runs, so its list of starts is not older
    w:crash(leader)
    w:ready()
    w:start(leader)
    w:ready()
    if w:leader() == node then
      assert.is_true(w:change(node, { { op = 'transfer', id = other + 1 } }).ok)
      w:until_true('the other one leads', function() return w:leader() == other end)
    end
    note(w, 21, 25)
    w:crash(node)
    C.replica_world_history_lost(w.world)
    C.sim_disk_copy(disk(w, node), old)
    old.free(old)
    cut_at(w, node, 18)
    w:start(node)
    w:run(1000)
    assert.matches('older copy', w:fatal(node))
    note(w, 26, 26)
  end)

  it('find old damage by their scrub while they lead, and mend it', function()
    local w = W.new()
    C.replica_world_scrub_logs(w.world, 600 * 1024 * 1024)
    w:start_all()
    w:ready()
    note(w, 1, 30)
    local leader = w:leader()
    files.spoil(disk(w, leader), text(2))
    w:until_true('it is mended', function() return w:status(leader).mended == 1 end, 3000)
    heals(w, 30)
  end)

  it('mend the entry before a cut, when the cut finds it damaged', function()
    for seed = 1, 6 do
      local w, old = noted { seed = seed, offers_writes = seed % 2 == 0 }
      w:settle()
      local name, at = files.last_byte(disk(w, old))
      w:isolate(old)
      w:run(20)
      w:ask(old, {}, 'counter.note', 'never committed')
      w:until_true('another one leads', function() return w:leader() ~= old and w:leader() ~= W.NOBODY end)
      note(w, 21, 25)
      files.flip(disk(w, old), name, at)
      w:isolate(old, false)
      w:until_true('it is mended', function() return w:status(old).mended == 1 end, 3000)
      heals(w, 25)
    end
  end)

  it('rest between the passes of their scrub, however long one takes', function()
    core.load('replica/replica_private.h', 'tools/sim/cluster/world_private.h')
    local w, busy = W.new { nodes = 1 }, 0
    C.replica_world_scrub_logs(w.world, 2 ^ 40)
    w:start_all()
    w:ready()
    note(w, 1, 60)
    for _ = 1, 2000 do
      w:run(1)
      if w.world.nodes[0].replica.log_scrub.index ~= 0 then busy = busy + 1 end
    end
    assert.is_true(busy > 0 and busy < 300, busy)
  end)

  it('keep their state by a snapshot if the scrub finds damage, and no other node votes', function()
    local w = W.new { nodes = 1 }
    C.replica_world_scrub_logs(w.world, 600 * 1024 * 1024)
    w:start_all()
    w:ready()
    note(w, 1, 20)
    files.spoil(disk(w, 0), text(7))
    w:run(3000)
    assert.equal('', w:fatal(0))
    note(w, 21, 22)
    w:crash(0)
    w:start(0)
    heals(w, 22)
  end)

  it('forget nothing that they owe, at whichever step of mending the power fails', function()
    for step = 1, 100 do
      local w, _, node = noted { seed = step }
      cut_at(w, node, 15)
      w:start(node)
      C.replica_world_fail_disk(w.world, node, step - 1)
      w:until_true('it ends', function() return not w:status(node).mending end, 2000)
      local crashed = w:fatal(node) ~= ''
      w:run(5)
      w:start_all()
      heals(w, 20)
      if not crashed then return assert.is_true(step > 15) end
    end
    error 'mending has no end'
  end)
end)
