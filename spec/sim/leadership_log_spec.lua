-- What a node logs while it has no leader (replica/leadership_log.c).
local W = require 'spec.support.replicas'

describe('a node without a leader', function()
  it('reports a lost majority if a voter dies during the election', function()
    local w = W.formed()
    w:settle()
    local leader = w:leader()
    local last, other = (leader + 1) % 3, (leader + 2) % 3
    local lines = W.warnings('raft', finally)
    w:cut(last, other) -- `last` hears the requests for votes, but nobody can win
    w:crash(leader)
    w:run(100)
    w:crash(other)
    w:run(2000)
    assert.same({ ('writes stop here: no leader, and no majority to elect one; no answer from node %d, node %d'):format(
      math.min(leader, other) + 1, math.max(leader, other) + 1) }, lines)
  end)
end)
