-- Older copies of data directories are put back. While the others run, they refuse the node. Where the whole cluster was down, what was
-- acknowledged since may be gone, and nobody can bring it back; but no node may go on with it beside others that never had it: it ends, and
-- says what to do.
local core = require 'spec.support.core'
local W = require 'spec.support.replicas'
local files = require 'spec.support.log_files'
local seeds = require 'spec.support.seeds'
local C = W.C

-- The node ends itself, with the sentence, however often it is started.
local function hold_ended(w, node, what)
  for life = 1, 3 do
    if life > 1 then w:start(node) end
    w:until_true(what .. ': it ends', function() return not w:status(node).up end, 6000)
    assert.equal(78, w:status(node).fatal_code, what)
    assert.truthy(w:fatal(node):find("is in this node's log: a log's end was erased or truncated, or an older copy", 1, true),
      what .. ', life ' .. life .. ': ' .. w:fatal(node))
  end
end

local function elect_anew(w, node, times)
  for _ = 1, times do
    w:crash(node)
    w:run(400)
    w:start(node)
    w:ready()
  end
end

-- Nodes 0 and 1 write 25 entries, as node 2 is down; `ending` ends node 0. Then node 1 gets an older copy of its disk, and forms a majority
-- with node 2, in terms that were led before. `elections`: how often the first two elect anew. `before` may act before that majority elects.
local function fork(options, elections, ending, before)
  local unsealed = options.unsealed
  options.unsealed = nil
  local w = W.formed(options)
  local old = C.sim_disk_new(1)
  w:run(300)
  w:crash(1)
  C.sim_disk_copy(old, C.replica_world_disk(w.world, 1))
  w:start(1)
  w:ready()
  w:crash(2)
  w:run(400)
  w:ready()
  elect_anew(w, 1, elections)
  local via = 0
  if unsealed then -- A seal would tell what was committed. There is none without the follower's digest.
    w:settle()
    via = w:leader()
    C.replica_world_hang_machine(w.world, 1 - via, 1000)
  end
  for i = 1, 25 do assert.equal(i, w:call(via, 'counter.add', 'a').value) end
  ending(w)
  w:crash(1)
  C.replica_world_history_lost(w.world)
  C.sim_disk_copy(C.replica_world_disk(w.world, 1), old)
  old.free(old)
  w:start(1)
  w:start(2)
  if before then before(w) else w:ready() end
  return w
end

describe('a node that knows what was committed', function()
  it('does not follow a majority that an older copy has made without it, and does not end it', function()
    for seed = 1, seeds.some(12) do
      local snapshots, elections, after = seed % 4 < 2, seed % 3, seed % 3 * 15
      local what = ('seed %d, snapshots %s, elections %d'):format(seed, tostring(snapshots), elections)
      local w = fork({ seed = seed, snapshots = snapshots and { entries = 10, keep = seed % 2 * 1000 } or nil }, elections, function(w)
        if snapshots then w:until_true('a snapshot', function() return w:status(0).snapshot > 15 end) end
        C.replica_world_stop(w.world, 0)
        w:until_true('it ends', function() return not w:status(0).up end)
      end)
      for i = 1, after do assert.equal(i, w:call(1, 'counter.add', 'a').value) end
      w:start(0)
      hold_ended(w, 0, what)
      assert.equal(after + 1, w:call(2, 'counter.add', 'a').value)
    end
  end)

  it('ends at each start, also if it has yet to cut its log behind a snapshot', function()
    local w = fork({ segment_bytes = 32 * 1024, snapshots = { keep = 0 } }, 3, function(w)
      w:run(6000)
      elect_anew(w, 1, 1) -- its term is above those of the others, so it could overthrow them
      w:run(6000)
      local disk = C.replica_world_disk(w.world, 0)
      local log = {}
      for _, name in ipairs(files.segments(disk)) do log[name] = files.read(disk, name) end
      assert.is_true(w:snapshot(0).ok)
      w:crash(0)
      for name, bytes in pairs(log) do files.swap(disk, name, bytes) end -- compaction may have been faster than the crash
    end)
    w:start(0)
    assert.is_true(w:status(0).base == 0 and w:status(0).snapshot > 25)
    hold_ended(w, 0, 'with a snapshot')
  end)

  it('ends at the entries of such a leader, if its links are older than the election', function()
    local w = fork({ seed = 1 }, 0, function(w)
      w:run(6000)
      w:crash(0)
    end, function(w)
      w:start(0)
      w:run(8) -- all have said hello, and none campaigns yet
      C.replica_world_pause(w.world, 0, 5000)
      w:until_true('the others elect', function() return w:status(1).leader ~= 0 end)
    end)
    for i = 1, 30 do assert.equal(i, w:call(1, 'counter.add', 'a').value) end
    assert.is_true(w:status(0).up)
    hold_ended(w, 0, 'linked')
  end)

  it('knows that after a loss of power, too, a few seconds later', function()
    local w = fork({ seed = 1 }, 0, function(w)
      w:run(6000)
      w:crash(0)
    end)
    w:start(0)
    hold_ended(w, 0, 'power')
  end)

  it('knows that from the seals of its log, if file committed is lost', function()
    local w = fork({ seed = 1 }, 0, function(w)
      w:settle()
      w:crash(0)
      files.remove(C.replica_world_disk(w.world, 0), 'committed')
    end)
    w:start(0)
    hold_ended(w, 0, 'sealed')
  end)
end)

describe('a node that does not know what was committed', function()
  local function crash_and_forget(w)
    w:crash(0)
    files.remove(C.replica_world_disk(w.world, 0), 'committed')
  end

  it('gives up entries that differ from the leader\'s, though index and term agree', function()
    for seed = 1, seeds.some(12) do
      local w = fork({ seed = seed, unsealed = true }, 0, crash_and_forget)
      for i = 1, 10 + seed do assert.equal(i, w:call(1, 'counter.add', 'b').value) end
      elect_anew(w, w:leader(), 2) -- so that the others' log is newer
      w:start(0)
      w:ready()
      w:equal()
      assert.equal(11 + seed, w:call(0, 'counter.add', 'b').value)
    end
  end)

  -- The others' log begins after an entry in whose place this node has another, of the same term. -> their world, with the node still down;
  -- nil: the others elected a leader in that term too late
  local function fork_with_snapshot(seed)
    local term
    local w = fork({ seed = seed, unsealed = true, snapshot_ms_max = 2, snapshots = { keep = 0 } }, 2, function(w)
      term = w:status(0).term
      crash_and_forget(w)
    end)
    while w:status(w:leader()).term < term do elect_anew(w, w:leader(), 1) end
    if w:status(w:leader()).term > term then return nil end
    for i = 1, 15 do assert.equal(i, w:call(1, 'counter.add', 'b').value) end
    for node = 1, 2 do
      assert.is_true(w:snapshot(node).ok)
      w:until_true('the log is cut', function() return w:status(node).base > 15 end)
    end
    elect_anew(w, w:leader(), 2) -- so that the others' log is newer
    return w
  end

  it('takes a snapshot in their place, and keeps none of them', function()
    local tried = 0
    for seed = 1, 12 do
      local w = fork_with_snapshot(seed)
      tried = tried + (w and 1 or 0)
      for life = 1, w and 2 or 0 do
        w:start(0)
        w:until_true('it goes on', function() return w:status(0).applied == w:status(w:leader()).commit end)
        w:equal()
        assert.equal(15 + life, w:call(0, 'counter.add', 'b').value)
        w:crash(0)
      end
    end
    assert.is_true(tried > 3, tried .. ' seeds')
  end)

  it('starts again after a crash in any step of that', function()
    local seed, steps = 1, 0
    while not fork_with_snapshot(seed) do seed = seed + 1 end
    for step = 0, 400 do
      local w = fork_with_snapshot(seed)
      w:start(0)
      C.replica_world_fail_disk(w.world, 0, step)
      w:until_true('it crashed, or took it', function() return not w:status(0).up or w:status(0).received == 1 end)
      if w:status(0).up then break end
      steps = steps + 1
      w:run(50)
      assert.is_true(w:start(0), w:fatal(0))
      w:equal()
    end
    assert.is_true(steps > 10, 'crashed in ' .. steps .. ' steps')
  end)
end)

describe('a node that took a snapshot in place of entries that nobody committed', function()
  -- `away` is down meanwhile, and knows less committed than the snapshot has. `again`: how often the first has restarted when it comes back.
  it('does not take them for committed, and ends nobody who has others', function()
    for again = 0, 1 do
      local w = W.formed { nodes = 5, snapshots = { entries = 10, keep = 0 } }
      local node = w:leader()
      w:equal()
      w:isolate(node)
      w:run(10)
      for _ = 1, 100 do w:ask(node, { timeout = 100, forward = false }, 'counter.add', 'x') end
      w:until_true('another leads', function() return w:leader() ~= node and w:leader() ~= W.NOBODY end)
      local leader = w:leader()
      local away = (leader + 1) % 5 ~= node and (leader + 1) % 5 or (leader + 2) % 5
      for i = 1, 5 do assert.equal(i, w:call(leader, 'counter.add', 'y').value) end
      w:run(200)
      C.replica_world_stop(w.world, away)
      w:until_true('it ends', function() return not w:status(away).up end)
      for i = 6, 40 do assert.equal(i, w:call(leader, 'counter.add', 'y').value) end
      w:until_true('the log is cut', function() return w:status(leader).base > 25 end)
      assert.is_true(w:status(node).last > w:status(leader).base)
      w:isolate(node, false)
      w:equal()
      assert.equal(1, tonumber(w:status(node).received))
      for _ = 1, again do
        w:crash(node)
        w:start(node)
        w:equal()
      end
      w:start(away)
      w:run(3000)
      assert.is_true(w:status(away).up, w:fatal(away))
      w:equal()
    end
  end)

  it('ends nobody under random faults: leaders are cut off with much in their logs, and nodes end and come back', function()
    for seed = 1, seeds.some(16) do
      local random = core.random(seed)
      local w = W.formed { seed = seed, nodes = 5, snapshots = { entries = random(5, 20), keep = 0 } }
      local function connect() for node = 0, 4 do w:isolate(node, false) end end
      local function start_some(one_in)
        for node = 0, 4 do
          if not w:status(node).up and random(one_in) == 1 then w:start(node) end
          assert.equal(0, w:status(node).fatal_code, ('seed %d: %s'):format(seed, w:fatal(node)))
        end
      end
      for _ = 1, 14 do
        local leader, down = w:leader(), random(0, 4)
        if leader ~= W.NOBODY and random(2) == 1 then
          w:isolate(leader)
          w:run(10)
          for _ = 1, random(5, 80) do w:ask(leader, { timeout = 100, forward = false }, 'counter.add', 'x') end
          w:run(random(200, 700))
        end
        if random(2) == 1 and down ~= leader and w:status(down).up then
          C.replica_world_stop(w.world, down)
          w:run(random(10, 400))
          w:crash(down)
        end
        for _ = 1, random(0, 60) do
          local node = random(0, 4)
          if w:status(node).up then w:ask(node, { timeout = 1000 }, 'counter.add', 'y') end
          w:run(random(1, 6))
        end
        if random(3) > 1 then connect() end
        w:run(random(0, 400))
        start_some(2)
      end
      connect()
      start_some(1)
      w:ready()
      w:equal()
      start_some(1)
    end
  end)
end)

describe('a disk that was set back to an older copy', function()
  -- It has acknowledged what it no longer holds: it would help to elect a leader without that.
  it('ends its node with a sentence, and the others go on (bug 67)', function()
    local w = W.formed()
    local leader = w:leader()
    local node = (leader + 1) % 3
    w:crash(node)
    local older = W.new { seed = 7 }
    w.C.sim_disk_copy(w.C.replica_world_disk(older.world, 0), w.C.replica_world_disk(w.world, node))
    w:start(node)
    for i = 1, 5 do assert.equal(i, w:call(leader, 'counter.add', 'a').value) end
    w:equal()
    w:crash(node)
    assert.equal(leader, w:leader())
    w.C.replica_world_damaged(w.world, node)
    w.C.sim_disk_copy(w.C.replica_world_disk(w.world, node), w.C.replica_world_disk(older.world, 0))
    w:start(node)
    w:run(1000)
    assert.is_false(w:status(node).up)
    assert.equal(78, w:status(node).fatal_code)
    assert.truthy(w:fatal(node):find('its data directory is an older copy; put the newer one back', 1, true), w:fatal(node))
    assert.equal(6, w:call(leader, 'counter.add', 'a').value)
  end)

  it('but for its log does not start: what it promised since is not known', function()
    local w = W.formed()
    local leader = w:leader()
    local node = (leader + 1) % 3
    local disk = w.C.replica_world_disk(w.world, node)
    local function vote(text) -- reads the file, or writes it
      local file, bytes, got = core.ffi.new('struct disk_file *[1]'), core.ffi.new('uint8_t[8192]'), core.ffi.new('size_t[1]')
      if text then core.ffi.copy(bytes, text, 8192) end
      assert(tonumber(disk.open(disk, 'vote', 0, file)) == 0)
      if text then assert(tonumber(disk.write_at(disk, file[0], 0, bytes, 8192)) == 0 and tonumber(disk.sync(disk, file[0])) == 0)
      else assert(tonumber(disk.read_at(disk, file[0], 0, bytes, 8192, got)) == 0) end
      disk.close(disk, file[0])
      return core.ffi.string(bytes, 8192)
    end
    local older = vote()
    w:crash(leader)
    w:ready()
    w:start(leader)
    assert.equal(1, w:call(node, 'counter.add', 'a').value)
    w:equal()
    w:crash(node)
    w.C.replica_world_damaged(w.world, node)
    local newer = vote()
    vote(older)
    w:start(node)
    assert.is_false(w:status(node).up)
    assert.truthy(w:fatal(node):find('file vote is of term 2, and the log has entries of term 3: an older copy', 1, true), w:fatal(node))
    vote(newer)
    w:start(node)
    w:equal()
  end)

  -- A crash alone never looks like that, whatever is on its way and however often links break.
  it('is not seen where a node merely crashed', function()
    local w = W.formed { seed = 5, delay_ms_max = 30, write_ms_max = 20 }
    for round = 1, 40 do
      local node = round % 3
      w:ask(node, {}, 'counter.add', 'a')
      w:run(round * 7 % 50)
      w:crash(node)
      w:run(round * 3 % 20)
      w:start(node)
      w:run(300)
      for i = 0, 2 do assert.is_true(w:status(i).up, w:fatal(i)) end
    end
  end)
end)

describe('a node whose log begins after the last entry of its leader', function()
  it('ends, and nobody else does', function()
    local how = { snapshots = { entries = 10, keep = 1, keep_bytes = 4096 }, segment_bytes = 65536, snapshot_ms_max = 20 }
    local before, after = W.formed(how), W.new(how)
    local function put(node)
      C.sim_disk_copy(C.replica_world_disk(after.world, node), C.replica_world_disk(before.world, node))
      C.replica_world_damaged(after.world, node)
      C.replica_world_history_lost(after.world)
    end
    before:run(500)
    before:crash(1)
    put(1)
    before:start(1)
    before:ready()
    before:crash(2)
    put(2)
    after:start(1)
    after:start(2)
    after:ready()
    for i = 1, 3 do assert.equal(i, after:call(1, 'counter.add', 'a').value) end
    local leader = after:leader()
    while tonumber(before:status(0).term) < tonumber(after:status(leader).term) do
      before:call(0, 'tidelock.transfer')
      before:ready()
    end
    for i = 1, 160 do assert.equal(i, before:call(0, 'counter.add', 'a').value) end
    before:run(2000)
    before:crash(0)
    put(0)
    after:start(0)
    after:until_true('it ends', function() return not after:status(0).up end, 6000)
    assert.truthy(after:fatal(0):find('an older copy of a data directory was put back', 1, true), after:fatal(0))
    assert.equal(4, after:call(leader, 'counter.add', 'a').value)
    for node = 1, 2 do assert.is_true(after:status(node).up) end
  end)
end)
