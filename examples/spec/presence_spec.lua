-- tidelock test examples/spec/presence_spec.lua
local test = require 'tidelock.test'

describe('presence', function()
  it('lists a visitor in one room, until its session ends', function()
    local h = test.host 'presence.lua'
    local ada, bob = h:session(), h:session()
    h:with { session = ada }:call('join', 'lobby', 'ada')
    h:with { session = bob }:call('join', 'lobby', 'bob')
    assert.same({ 'ada', 'bob' }, h:query('names', 'lobby'))
    h:with { session = bob }:call('join', 'attic', 'bob')
    h:end_session(ada)
    assert.same({ {}, { 'bob' } }, { h:query('names', 'lobby'), h:query('names', 'attic') })
  end)
end)
