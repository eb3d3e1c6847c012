-- tidelock test examples/spec/policy_office_hours_spec.lua
local test = require 'tidelock.test'

local MINUTE, HOUR, DAY = 60000, 3600000, 86400000
local MONDAY = 1700438400000 -- 2023-11-20, midnight in Greenwich

-- Starts a cluster on a day of that week, with one learner.
local function start(day, hour, voters)
  local h = test.policy('policy_office_hours.lua', { nodes = voters, now = MONDAY + day * DAY + hour * HOUR })
  assert(h:join {})
  return h
end

describe('policy_office_hours', function()
  it('promotes a learner only in office hours, Monday to Friday', function()
    for _, case in ipairs { { 0, 9, 3 }, { 4, 16.75, 3 }, { 0, 8.75, 2 }, { 4, 17, 2 }, { 5, 12, 2 }, { 6, 12, 2 } } do
      local h = start(case[1], case[2], 2)
      h:advance(MINUTE)
      assert.equal(case[3], #h:voters())
    end
  end)

  it('says what waits, and does it when the office opens', function()
    local h = start(0, 8.75, 2)
    h:advance(10 * MINUTE)
    assert.truthy(h:status().waiting.why:find('^until the office opens: node 3'))
    h:advance(6 * MINUTE)
    assert.same({ 1, 2, 3 }, h:voters())
  end)

  it('replaces a dead voter at any hour', function()
    local h = start(6, 3, 3)
    h:silence(2)
    h:advance(MINUTE)
    assert.same({ 1, 3, 4 }, h:voters())
  end)

  it('replaces a dead voter while another change waits for the morning', function()
    local h = start(6, 3, 3)
    h:silence(assert(h:join {}))
    h:advance(HOUR + MINUTE)
    assert.truthy(h:status().waiting.why:find('^until the office opens'))
    h:silence(2)
    h:advance(MINUTE)
    assert.same({ 1, 3, 4 }, h:voters())
  end)

  it('swaps a full voter at any hour', function()
    local h = start(0, 0, 3)
    h:fill_disk(2)
    h:advance(MINUTE)
    assert.same({ 1, 3, 4 }, h:voters())
  end)

  it('refuses operators outside office hours, unless they force the change', function()
    local h = start(0, 8.75, 3)
    local _, err = h:request { op = 'transfer', id = 2 }
    assert.truthy(err.message:find("the office is closed until 9 o'clock", 1, true))
    assert(h:request { op = 'transfer', id = 2, force = true })
    h:advance(20 * MINUTE)
    assert(h:request { op = 'transfer', id = 3 })
    assert.equal(3, h:leader())
  end)
end)
