-- A voter that has promised a lease does not vote for itself before the promise ends (thesis §6.4.1). The election timeout is 100 ms.
local core = require 'spec.support.core'
local server = require 'spec.support.server'
local C = core.load('raft/types.h', 'raft/raft.h')

local function peer_event(kind, peer)
  return function(s) s:step(kind, function(e) e.peer.peer = peer end) end
end

local function starts(s, for_ms)
  s:step(C.RAFT_EVENT_PEER_STARTS, function(e) e.peer_starts.peer, e.peer_starts.for_ms = 3, for_ms end)
end

-- Everything that brings an election forward.
local HURRIES = {
  ['nothing else happens'] = function() end,
  ['a member finishes its start'] = function(s)
    starts(s, 1000)
    starts(s, 0)
  end,
  ['a candidate with a shorter log asks'] = function(s) s:receive(3, C.RAFT_REQUEST_VOTE, 3, { pre_vote = true }) end,
  ['a link comes up'] = peer_event(C.RAFT_EVENT_PEER_UP, 3),
  ['a link goes down'] = peer_event(C.RAFT_EVENT_PEER_DOWN, 3),
  ['it is told to campaign'] = function(s) s:step(C.RAFT_EVENT_CAMPAIGN) end,
}

local function promised()
  local s = server.new { term = 2, lease = 5, unconfirmed = {} }
  local answer = server.only(s:receive(2, C.RAFT_APPEND_ENTRIES, 2, { prev_log_index = 1, prev_log_term = 1 }))
  assert.equal(100, answer.append_response.vote_wait_ms)
  return s
end

describe('a voter that has promised a lease', function()
  for what, hurry in pairs(HURRIES) do
    it('campaigns just when the promise ends, if its leader seems gone and ' .. what, function()
      local s = promised()
      peer_event(C.RAFT_EVENT_PEER_GONE, 2)(s)
      hurry(s)
      for _ = 1, 99 do assert.equal(C.RAFT_FOLLOWER, tonumber(s:pass(1).role)) end
      assert.equal(s.now + 1, tonumber(s.e[0].wake_at))
      assert.equal(C.RAFT_PRE_CANDIDATE, tonumber(s:pass(1).role))
    end)
  end

  it('campaigns at once if its leader orders that', function()
    assert.equal(C.RAFT_CANDIDATE, tonumber(promised():receive(2, C.RAFT_TIMEOUT_NOW, 2).role))
  end)
end)
