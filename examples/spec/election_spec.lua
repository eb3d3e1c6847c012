-- tidelock test examples/spec/election_spec.lua
local test = require 'tidelock.test'

describe('election', function()
  it('passes the lead on in the order of entry, with growing tokens', function()
    local h = test.host 'election.lua'
    local ada, bob, cyd = h:session(), h:session(), h:session()
    local first = h:with { session = ada }:call('enter', 'jobs', 'ada')
    local second, third = h:with { session = bob }:call('enter', 'jobs', 'bob'), h:with { session = cyd }:call('enter', 'jobs', 'cyd')
    assert.is_true(first < second and second < third)
    assert.equal(first, h:with { session = ada }:call('enter', 'jobs', 'ada'))
    assert.same({ name = 'ada', token = first }, h:query('leader', 'jobs'))
    h:end_session(ada)
    assert.same({ name = 'bob', token = second }, h:query('leader', 'jobs'))
    h:with { session = bob }:call('resign', 'jobs')
    assert.same({ name = 'cyd', token = third }, h:query('leader', 'jobs'))
  end)
end)
