-- The election rule for logs whose end is unconfirmed (src/raft/ballot.c), directly against raft_step. The election timeout is 100 ms.
local server = require 'spec.support.server'
local C = require 'spec.support.core'.load('raft/types.h', 'raft/raft.h')

local only = server.only
local PRE_CANDIDATE, CANDIDATE, LEADER = 1, 2, 3
local REQUEST_VOTE, VOTE_RESPONSE, APPEND = 0, 1, 2
local CONFIRMED, UNCONFIRMED, LOST, NOT = C.RAFT_COVERS_CONFIRMED, C.RAFT_COVERS_UNCONFIRMED, C.RAFT_COVERS_LOST, C.RAFT_COVERS_NOT

local function role(s) return tonumber(s:status().role) end

local function starts(s, peer, for_ms)
  s:step(C.RAFT_EVENT_PEER_STARTS, function(e) e.peer_starts.peer, e.peer_starts.for_ms = peer, for_ms end)
end

-- Answers the current round. A voter grants its vote unless the candidate is behind, or `granted` is false.
local function answer(s, from, cover, granted)
  local pre_vote = role(s) == PRE_CANDIDATE
  if granted == nil then granted = cover ~= NOT end
  local term = s:status().current_term + (pre_vote and granted and 1 or 0)
  return s:receive(from, VOTE_RESPONSE, term, { granted = granted, pre_vote = pre_vote, cover = cover })
end

-- A restarted server whose pre-vote has just begun.
local function asking(options)
  options = options or {}
  options.unconfirmed = options.unconfirmed or {}
  local s = server.new(options)
  s:pass(200)
  assert.equal(PRE_CANDIDATE, role(s))
  return s
end

local function asked(s, from, index)
  local request = { last_log_index = index, last_log_term = 1, pre_vote = true }
  local response = only(s:receive(from, REQUEST_VOTE, s:status().current_term + 1, request)).vote_response
  return { response.granted, tonumber(response.cover) }
end

describe('a candidate', function()
  it('wins at once with a majority of confirmed voters, though another is ahead or starting', function()
    local s = asking { nodes = 5 }
    starts(s, 5, 3000)
    answer(s, 5, NOT)
    answer(s, 2, CONFIRMED)
    answer(s, 3, CONFIRMED)
    assert.equal(PRE_CANDIDATE, role(s))
    answer(s, 4, CONFIRMED)
    assert.equal(CANDIDATE, role(s))
  end)

  it('wins at once if it covers all voters, also lost ones and one that has voted for another', function()
    local s = asking()
    answer(s, 2, LOST)
    answer(s, 3, LOST)
    s:persist()
    answer(s, 2, LOST)
    assert.equal(CANDIDATE, role(s))
    answer(s, 3, UNCONFIRMED, false)
    assert.equal(LEADER, role(s))
    assert.is_false(C.raft_is_unconfirmed(s.raft))
  end)

  it('waits half an election timeout for a silent voter, in each round', function()
    local s = asking()
    for _, next_role in ipairs { CANDIDATE, LEADER } do
      assert.equal(s.now + 50, tonumber(answer(s, 2, UNCONFIRMED).wake_at))
      s:pass(49)
      assert.equal(next_role - 1, role(s))
      s:pass(1)
      assert.equal(next_role, role(s))
      s:persist()
    end
  end)

  it('does not win with unconfirmed votes while a voter is ahead', function()
    local s = asking()
    answer(s, 2, UNCONFIRMED)
    answer(s, 3, NOT)
    s:pass(60)
    assert.equal(PRE_CANDIDATE, role(s))
  end)

  it('does not win with the answer to a request that it sent before it lost entries', function()
    local s = asking { log = { 1 } }
    answer(s, 2, UNCONFIRMED)
    s:pass(50)
    s:persist()
    answer(s, 2, UNCONFIRMED)
    local term = s:status().current_term
    local holder = server.new { log = { 1, 1 } }
    for _, request in ipairs { { term = term, last = 1 }, { term = term - 1, last = 2 } } do
      local refusal = only(holder:receive(2, REQUEST_VOTE, request.term, { last_log_index = request.last, last_log_term = 1 }))
      s:receive(3, VOTE_RESPONSE, refusal.term, { granted = refusal.vote_response.granted, cover = refusal.vote_response.cover })
      assert.equal(CANDIDATE, role(s), 'after the request that ends at ' .. request.last)
    end
  end)

  it('wins with a vote that follows a refusal without evidence', function()
    local s = asking()
    answer(s, 2, UNCONFIRMED)
    answer(s, 3, UNCONFIRMED)
    s:persist()
    answer(s, 3, NOT)
    answer(s, 2, UNCONFIRMED)
    assert.equal(CANDIDATE, role(s))
    answer(s, 3, UNCONFIRMED)
    assert.equal(LEADER, role(s))
  end)

  it('does not win with the vote of a lost voter while another is down', function()
    local s = asking()
    answer(s, 2, LOST)
    s:pass(60)
    assert.equal(PRE_CANDIDATE, role(s))
  end)

  it('needs only a majority if it has led the term before', function()
    local s = server.leader()
    s:step(C.RAFT_EVENT_STEP_DOWN, function(e) e.step_down.why = 'a test' end)
    s:pass(200)
    answer(s, 2, LOST)
    s:persist()
    answer(s, 2, LOST)
    assert.equal(LEADER, role(s))
  end)

  it('waits for a starting voter, but for five minutes at most', function()
    local s = asking()
    local began = s.now
    while role(s) == PRE_CANDIDATE and s.now < began + 400000 do
      starts(s, 3, 3000)
      s:pass(1000)
      answer(s, 2, UNCONFIRMED)
      s:pass(50)
    end
    assert.is_true(s.now >= began + 300000 and s.now < began + 302000, s.now - began)
  end)

  it('gives a voter that has finished its start the time to answer', function()
    local s = asking()
    starts(s, 3, 3000)
    answer(s, 2, UNCONFIRMED)
    s:pass(60)
    starts(s, 3, 0)
    s:pass(0)
    assert.equal(PRE_CANDIDATE, role(s))
  end)

  it('does not elect itself as the only voter of a log that has lost entries', function()
    assert.equal(CANDIDATE, role(server.new { nodes = 1, unconfirmed = {} }))
    assert.equal(PRE_CANDIDATE, role(server.new { nodes = 1, unconfirmed = { term = 2 } }))
  end)
end)

describe('a voter that still hears from a leader', function()
  it('keeps its term, and tells every candidate at once that it is not covered', function()
    local s = server.new { log = { 1, 1 } }
    s:receive(3, APPEND, 1, { prev_log_index = 2, prev_log_term = 1 })
    for last = 1, 3 do
      local refusal = only(s:receive(2, REQUEST_VOTE, 2, { last_log_index = last, last_log_term = 1 }))
      assert.same({ 2, false, NOT }, { tonumber(refusal.term), refusal.vote_response.granted, tonumber(refusal.vote_response.cover) })
      assert.equal(0, tonumber(refusal.after_write))
      assert.equal(1, tonumber(s:status().current_term))
    end
  end)
end)

describe('a voter that has promised a lease', function()
  it('refuses at once, and gives evidence only when the new term is durable', function()
    local s = server.new { lease = 10 }
    s:receive(3, APPEND, 1, { prev_log_index = 1, prev_log_term = 1 })
    s:receive(2, VOTE_RESPONSE, 2, { granted = false })
    local function assert_refuses(cover)
      local refusal = only(s:receive(2, REQUEST_VOTE, 2, { last_log_index = 1, last_log_term = 1 }))
      assert.same({ false, cover }, { refusal.vote_response.granted, tonumber(refusal.vote_response.cover) })
      assert.equal(0, tonumber(refusal.after_write))
    end
    assert_refuses(NOT)
    s:persist()
    assert_refuses(CONFIRMED)
  end)

  it('stores the term and gives evidence if it has restarted and knows no leader, so that the election need not wait', function()
    local s = server.new { lease = 10, start_wait = 110, unconfirmed = {} }
    local effects = s:receive(2, REQUEST_VOTE, 2, { last_log_index = 1, last_log_term = 1 })
    local refusal = only(effects)
    assert.same({ false, UNCONFIRMED }, { refusal.vote_response.granted, tonumber(refusal.vote_response.cover) })
    assert.same({ 2, 0 }, { tonumber(effects.write.term), tonumber(effects.write.voted_for) })
    assert.equal(tonumber(effects.write.number), tonumber(refusal.after_write))
  end)
end)

describe('an unconfirmed voter', function()
  it('says how much its vote proves', function()
    local s = server.new { log = { 1, 1 }, unconfirmed = { term = 1, index = 4 } }
    assert.same({ false, NOT }, asked(s, 2, 1))
    assert.same({ true, LOST }, asked(s, 2, 3))
    assert.same({ true, UNCONFIRMED }, asked(s, 2, 4))
  end)

  it('waits only once for a start that hangs, and again after a pause', function()
    local s = server.new { unconfirmed = {} }
    local function grants_after(ms)
      s.now = s.now + ms
      starts(s, 3, 3000)
      return asked(s, 2, 1)[1]
    end
    for second = 0, 900 do assert.equal(second >= 300, grants_after(1000), second) end
    assert.is_false(grants_after(70000))
  end)

  it('refuses while a voter is starting, or a better candidate has asked', function()
    local s = server.new { unconfirmed = {} }
    starts(s, 3, 3000)
    assert.same({ false, UNCONFIRMED }, asked(s, 2, 1))
    starts(s, 3, 0)
    assert.same({ true, UNCONFIRMED }, asked(s, 3, 2))
    assert.same({ false, UNCONFIRMED }, asked(s, 2, 1))
    s.now = s.now + 300
    assert.same({ true, UNCONFIRMED }, asked(s, 2, 1))
  end)

  it('stores the new term before it sends a refusal that counts for the candidate', function()
    local reasons = {
      ['a voter is starting'] = function(s) starts(s, 3, 3000) end,
      ['a better candidate has asked'] = function(s) asked(s, 3, 2) end,
    }
    for reason, arrange in pairs(reasons) do
      local s = server.new { unconfirmed = {} }
      arrange(s)
      local effects = s:receive(2, REQUEST_VOTE, 2, { last_log_index = 1, last_log_term = 1 })
      local refusal = only(effects)
      assert.same({ false, UNCONFIRMED }, { refusal.vote_response.granted, tonumber(refusal.vote_response.cover) }, reason)
      assert.is_true(effects.write.vote, reason)
      assert.equal(tonumber(effects.write.number), tonumber(refusal.after_write), reason)
    end
  end)

  it('names a better candidate, and waits only ten seconds for one that it cannot answer', function()
    for _, linked in ipairs { true, false } do
      local s = server.new { unconfirmed = {} }
      if linked then s:step(C.RAFT_EVENT_PEER_UP, function(e) e.peer.peer = 3 end) end
      for second = 0, 20 do
        local waits = linked or second < 10
        asked(s, 3, 2)
        assert.same({ not waits, waits and 3 or 0 }, { asked(s, 2, 1)[1], tonumber(C.raft_voter_ahead(s.raft)) }, second)
        s.now = s.now + 1000
      end
    end
  end)

  it('is confirmed when it has stored a commit index of the leader\'s own term', function()
    local s = server.new { unconfirmed = { term = 2 } }
    local function append(prev, prev_term, commit, terms)
      s:receive(2, APPEND, 2, { prev_log_index = prev, prev_log_term = prev_term, leader_commit = commit }, terms)
    end
    append(1, 1, 1, { 1, 2 })
    s:persist()
    assert.is_true(C.raft_owes(s.raft), 'the commit index is of an earlier term')
    append(3, 2, 5, { 2 })
    s:persist()
    assert.is_true(C.raft_owes(s.raft), 'the log ends before the commit index')
    append(4, 2, 5, { 2 })
    assert.is_true(C.raft_owes(s.raft), 'the entry is not durable')
    s:persist()
    assert.same({ false, false }, { C.raft_owes(s.raft), C.raft_is_unconfirmed(s.raft) })
  end)
end)
