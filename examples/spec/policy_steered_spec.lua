-- tidelock test examples/spec/policy_steered_spec.lua
local test = require 'tidelock.test'

describe('policy_steered', function()
  local h
  before_each(function() h = test.policy 'policy_steered.lua' end)

  it('grows, moves the leader, and shrinks', function()
    h:input { size = 5, leader = 0 }
    assert(h:join {})
    assert(h:join {})
    h:advance(5000)
    assert.same({ 1, 2, 3, 4, 5 }, h:voters())
    h:input { size = 5, leader = 5 }
    h:advance(5000)
    assert.equal(5, h:leader())
    h:input { size = 3, leader = 5 }
    h:advance(5000)
    assert.same({ 1, 2, 5 }, h:voters())
  end)

  it('follows the last good answer while the query fails', function()
    h:input { size = 5, leader = 0 }
    assert(h:join {})
    h:input(nil, 'the service migrates')
    assert(h:join {})
    h:advance(5000)
    assert.same({ 1, 2, 3, 4, 5 }, h:voters())
  end)

  it('leaves the leader alone if only the chosen node has a slow disk', function()
    local chosen = h:leader() % 3 + 1
    h:slow_disk(chosen, 200)
    h:advance(10000)
    h:input { size = 3, leader = chosen }
    h:advance(5000)
    assert.same({}, h:decisions())
  end)

  it('leaves the leader alone if the chosen node is down', function()
    h:silence(2)
    h:advance(5000)
    h:input { size = 3, leader = 2 }
    h:advance(5000)
    assert.same({}, h:decisions())
  end)
end)
