-- tidelock test examples/spec/policy_spares_spec.lua
local test = require 'tidelock.test'

local SPARE = { spare = 'yes' }

describe('policy_spares', function()
  local h
  before_each(function() h = test.policy 'policy_spares.lua' end)

  it('replaces a voter that is silent for 20 seconds with a spare, not with another learner', function()
    assert(h:request { op = 'add', id = 4 })
    assert(h:join { id = 4 })
    assert(h:join { id = 5, tags = SPARE })
    h:silence(2)
    h:advance(18000)
    assert.equal('node 2 is silent, and node 5 stands by', h:status().waiting.why)
    h:advance(4000)
    assert.same({ { op = 'replace', id = 2, with = 5, why = 'node 2 is gone; node 5 stood by' } }, h:decisions())
    assert.same({ 1, 3, 5 }, h:voters())
  end)

  it('waits until the spare has caught up', function()
    local spare = h:join { tags = SPARE, lag = 5000 }
    h:silence(2)
    h:advance(60000)
    assert.same({ 1, 2, 3 }, h:voters())
    h:lag(spare, 0)
    h:advance(5000)
    assert.same({ 1, 3, spare }, h:voters())
  end)

  it('replaces no second voter within ten minutes', function()
    h:join { tags = SPARE }
    h:join { tags = SPARE }
    h:silence(2)
    h:advance(22000)
    h:silence(3)
    h:advance(590000)
    assert.same({ 1, 3, 4 }, h:voters())
    h:advance(15000)
    assert.same({ 1, 4, 5 }, h:voters())
  end)

  it('lets only spares join uninvited', function()
    local _, err = h:join {}
    assert.equal('the policy spares says no: only spares join uninvited: start it with --tag spare=yes', err.message)
  end)
end)
