-- A member with a bug, or a wall clock gone mad: what it says is good in form and absurd in value
-- (tools/sim/cluster/absurd_message.h). The others go on, and when it has come to its senses, so does it.
local core = require 'spec.support.core'
local W = require 'spec.support.replicas'
local seeds = require 'spec.support.seeds'

local NUMBER_MAX = 2 ^ 53

-- Nobody has ended, and there are terms left for elections.
local function check_well(w)
  for i = 0, w.nodes - 1 do
    local s = w:status(i)
    assert.is_true(s.up, ('node %d ended: %s'):format(i, w:fatal(i)))
    assert.is_true(s.term < NUMBER_MAX, ('node %d is in term %s'):format(i, tostring(s.term)))
  end
end

-- Sends frames to a node in the name of another; -> whether the link was left open.
local function speak(w, to, as, frames)
  local connection = w:say(to, '\193' .. W.frame(function(message)
    local hello = message.hello
    message.type = W.C.MESSAGE_HELLO
    hello.protocol_min, hello.protocol_max, hello.formation = 1, 1, 2
    hello.cluster_id, hello.incarnation = w:status(to).cluster_id, w:status(as).incarnation
    hello.from, hello.to = as + 1, to + 1
  end) .. frames)
  w:run(30)
  return select(2, w:heard(connection))
end

local function raft(kind, from, to, term, fill, records)
  return W.frame(function(message)
    message.type, message.raft.type = W.C.MESSAGE_RAFT, kind
    message.raft.from, message.raft.to, message.raft.term = from + 1, to + 1, term
    if fill then fill(message) end
  end, records)
end

describe('a member that babbles', function()
  it('ends nobody, and leaves nothing behind', function()
    for seed = 1, seeds.some(12) do
      local random = core.random(seed)
      local w = W.formed { seed = seed, nodes = 3, snapshots = { entries = 20 } }
      local mad = random(0, 2)
      w.C.replica_world_babble(w.world, mad, random(3) * 100000)
      local asked = {}
      for i = 1, 40 do
        asked[i] = w:ask(random(0, 2), { timeout = 1000 }, 'counter.add', 'a')
        w:ask(random(0, 2), { timeout = 1000, query = true }, 'counter.value', 'a')
        w:run(random(60))
        check_well(w)
      end
      local done, unknown = 0, 0
      for _, number in ipairs(asked) do
        local reply = w:wait(number)
        if reply.ok then done = done + 1 elseif not reply.definite then unknown = unknown + 1 end
      end
      w.C.replica_world_babble(w.world, mad, 0)
      w:ready()
      w:equal()
      check_well(w)
      local value = w:query(random(0, 2), 'counter.value', 'a').value
      assert.is_true(value >= done and value <= done + unknown, ('%d, acknowledged %d, unknown %d'):format(value, done, unknown))
    end
  end)

  -- At the bound there would be no next term.
  it('cannot use up the terms with the highest that there is', function()
    for _, term in ipairs { NUMBER_MAX, NUMBER_MAX - 1, NUMBER_MAX / 2 + 2 ^ 40, NUMBER_MAX / 2 } do
      local w = W.formed()
      local leader = w:leader()
      local to, as = (leader + 1) % 3, (leader + 2) % 3
      for _ = 1, 3 do
        speak(w, leader, as, raft(W.C.RAFT_APPEND_RESPONSE, as, leader, term))
        speak(w, to, as, raft(W.C.RAFT_VOTE_RESPONSE, as, to, term))
      end
      w:crash(w:leader() == W.NOBODY and leader or w:leader())
      w:run(500)
      w:start_all()
      w:ready()
      assert.is_true(w:call(to, 'counter.add', 'a').ok)
      check_well(w)
    end
  end)
end)

describe('a wall clock that is absurd', function()
  local wall = 1700000000000 -- a world's, at its beginning
  local function now(w) return w:query(w:leader(), 'counter.now').value end
  local function set(w, node, ms) w.C.replica_world_skew(w.world, node, core.ffi.cast('int64_t', ms) - wall) end
  local absurd = { 2LL ^ 62, -1LL, 2LL ^ 53, 2LL ^ 49, 2LL ^ 47, 1LL, -2LL ^ 62, core.ffi.cast('int64_t', wall) * 2 }

  for _, when in ipairs { 'when a cluster forms', 'when all are back', 'while a leader leads' } do
    it(when .. ' does not move cluster time, however many clocks are known', function()
      for i, ms in ipairs(absurd) do
        local w = W.new { seed = i }
        local mad = i % 3
        if when == 'when a cluster forms' then set(w, mad, ms) end
        w:start_all()
        w:ready()
        if when == 'when all are back' then
          for node = 0, 2 do w:crash(node) end
          set(w, mad, ms)
          w:start(mad)
          w:start((mad + 1) % 3)
          w:ready()
        elseif when == 'while a leader leads' then
          w:crash((mad + 1) % 3) -- two clocks are known
          w:ready()
          set(w, mad, ms)
        end
        w:run(8000)
        w:ready()
        local off = now(w) - wall - tonumber(w.C.replica_world_now(w.world))
        assert.is_true(math.abs(off) < 500, ('%s: off by %d ms'):format(tostring(ms), off))
      end
    end)
  end
end)

describe('configurations in a message', function()
  local function entries(count, kind, term)
    local out, entry, last = core.buffer(), core.ffi.new('struct entry[1]'), 0
    local one = W.pack { { 1, 1, 'h:7300' } }
    return function(first, chain)
      for i = first, first + count - 1 do
        entry[0].index, entry[0].term, entry[0].kind, entry[0].payload = i, term, kind, core.slice(one)
        W.C.entry_encode(out, entry, i == first and chain or last)
        last = entry[0].chain
      end
      return core.buffer_text(out)
    end
  end

  local function memory()
    for line in io.lines('/proc/self/status') do
      local kib = line:match('^VmHWM:%s+(%d+)')
      if kib then return tonumber(kib) end
    end
  end

  -- 20,000 of them, 64 bytes each, took 300 times their bytes.
  it('take no more memory than their bytes allow, whether they are too many or said to be committed', function()
    for _, committed in ipairs { 0, 30000 } do
      local w = W.formed()
      local leader = w:leader()
      w:run(100)
      local to, term, last = (leader + 1) % 3, w:status(leader).term, tonumber(w:status(leader).last)
      local records = entries(20000, W.C.ENTRY_CONFIGURATION, term)(last + 2, 0)
      w:isolate(leader)
      local before = memory()
      local open = speak(w, to, leader, raft(W.C.RAFT_APPEND_ENTRIES, leader, to, term, function(message)
        local append = message.raft.append_entries
        append.prev_log_index, append.prev_log_term, append.last_index = last + 1, term, last + 20001
        append.leader_commit = committed
      end, records))
      assert.equal(committed > 0, open)
      if not core.build:find('asan') then assert.is_true(memory() - before < 40000, memory() - before .. ' KiB') end
      w:isolate(leader, false)
      w:ready()
      check_well(w)
    end
  end)
end)

describe('a forwarded request whose arguments are no list', function()
  it('ends no leader, though it says that they are by name', function()
    for _, name in ipairs { 'counter.add', 'counter.value', 'tidelock.members' } do
      local w = W.formed()
      local leader = w:leader()
      speak(w, leader, (leader + 1) % 3, W.frame(function(message)
        message.type = W.C.MESSAGE_FORWARD
        local forward = message.forward
        forward.id, forward.timeout_ms, forward.flags = 1, 1000, W.C.FORWARD_BY_NAME
        forward.name, forward.args = core.slice(name), core.slice '\7'
      end))
      w:run(100)
      check_well(w)
    end
  end)
end)

describe('an answer that is larger than a frame', function()
  -- Each answer of a batch is within the limit for answers; all of them are more than a frame takes.
  it('ends no leader: the batch is refused without effect', function()
    local w = W.new { bundles = W.bundles { counter = W.counter:gsub("commands = {", [[commands = {
      page = function(ctx)
        local list = {}
        for i = 1, 4 do list[i] = ('x'):rep(1000000) end
        ctx.db.count:add('pages', 1)
        return list
      end,]]) } }
    w:start_all()
    w:ready()
    local from = (w:leader() + 1) % 3
    local function pages(count)
      local batch = {}
      for i = 1, count do batch[i] = { 'counter.page', {} } end
      return w:wait(w:ask(from, { timeout = 4000 }, 'tidelock.batch', unpack(batch)))
    end
    assert.equal(2, #pages(2).value)
    local reply = pages(3)
    check_well(w)
    assert.same({ 'TOO_LARGE', true }, { reply.code, reply.definite })
    assert.equal(2, w:query(from, 'counter.value', 'pages').value)
  end)
end)
