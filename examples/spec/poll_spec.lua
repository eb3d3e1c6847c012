-- tidelock test examples/spec/poll_spec.lua
local test = require 'tidelock.test'

describe('poll', function()
  it('counts each choice, and all of them', function()
    local h = test.host 'poll.lua'
    assert.same({ votes = 0, total = 0 }, h:query('result', 'tea'))
    for _, choice in ipairs { 'tea', 'coffee', 'tea' } do h:call('vote', choice) end
    assert.same({ votes = 2, total = 3 }, h:query('result', 'tea'))
    assert.holds(h, 'vars', { total = 3 })
  end)
end)
