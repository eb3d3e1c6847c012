-- split.lua: two candidates split the vote, and random timeouts end the tie.
--
--   tidelock demo split --show        (always on virtual time, because it steers single messages)
local c = require 'tidelock.cluster' {
  title = 'A split vote',
  mode = 'sim',
  nodes = 4,
  prevote = false,
  machine = 'examples/kv.lua',
}
c:guard()
c:hold_timeouts()

c:step('Four nodes have no leader', nil, { focus = 'nodes' })
c:prompt('Next, two of them time out together')
c:step('Nodes 1 and 3 campaign, and each reaches another voter first', function()
  c:hold('*')
  c:campaign(1)
  c:campaign(3)
  c:deliver('1->2', 'RequestVote')
  c:deliver('3->4', 'RequestVote')
  c:release('*')
  c:release_timeouts()
end, { focus = 'nodes', speed = 0.02 })
local split_term = c:node(1):status().term

c:prompt('Each has 2 of 4 votes, and needs 3. Whose random timeout ends first?')
c:step('The first node to time out wins a later term', function()
  c:wait_leader { within = 120000 }
  c:wait_commit()
end, { focus = 'nodes' })

local leader = c:leader()
assert(leader:status().term > split_term, 'the vote was not split')
c:step(('Verdict: term %d had no leader; node %d leads term %d'):format(split_term, leader.id, leader:status().term),
  nil, { focus = 'nodes' })
