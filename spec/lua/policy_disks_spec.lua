-- What a policy sees of full and slow disks, and which of its changes the machine refuses (src/machine/membership/policy.c).
local machine = require 'spec.support.machine'
local membership = require 'spec.support.membership'

local OBSERVATION = 13

local function five(review, runtime)
  return membership.new { 1, 2, 3, 4, 5, { id = 6, roles = membership.LEARNER }, runtime = runtime,
    policy = ("return { name = 'p', state = { seen = 'map' }, review = function(ctx, view) %s end }"):format(review) }
end

-- states: by id, 'full', 'slow' or 'silent'. The other members are healthy.
local function observe(m, states)
  local facts = {}
  for id = 1, 6 do
    facts[id] = { id, states[id] == 'silent' and m.now or 0, 0, true, false, false, states[id] == 'full', states[id] == 'slow' }
  end
  m:entry(OBSERVATION, machine.pack { 1, facts })
  assert.is_nil(m:membership().alarm)
  return m:membership()
end

describe('a policy', function()
  it('sees full and slow from runtime 7 on', function()
    local review = "local one = view.members[1] return { wait = 100, why = tostring(one.full) .. ' ' .. tostring(one.slow) }"
    assert.equal('true false', observe(five(review), { 'full' }).waiting.why)
    assert.equal('false true', observe(five(review), { 'slow' }).waiting.why)
    local held = five(review, 6)
    held:observe()
    assert.equal('nil nil', held:membership().waiting.why)
  end)

  it('sees for how long a member that was full has had space, also after a snapshot', function()
    local m = five 'return { wait = 100, why = tostring(view.members[1].space_ms) }'
    local seen = {}
    for i, state in ipairs { 'slow', 'full', 'healthy', 'slow', 'healthy', 'full', 'healthy' } do
      m.now = m.now + 1000
      seen[i] = observe(m, { state }).waiting.why
      assert.same(m:membership().members, m:through():membership().members)
    end
    assert.same({ 'nil', '0', '0', '1000', '2000', '0', '0' }, seen)
  end)

  it('waits with a change that takes away a majority with space, which an operator may make', function()
    for op, id in pairs { demote = 5, remove = 5, promote = 6 } do
      local m = five(("return { op = %q, id = %d, why = 'review ' .. ctx.db.seen:add('reviews', 1) }"):format(op, id))
      for _, third in ipairs { 'full', 'silent' } do
        local state = observe(m, { [2] = 'full', [3] = third, [6] = 'full' })
        assert.is_nil(state.decision)
        assert.matches(op .. ' ' .. id .. ' is refused, because no majority', state.waiting.why)
      end
      assert(m:through():ask('operator', { op = op, id = id }))
      assert.equal('review 1', observe(m, { [2] = 'full', [6] = 'full' }).decision.why)
    end
  end)

  it('may demote full voters one by one while no majority has space', function()
    assert(observe(five "return { op = 'demote', id = 2 }", { 'full', 'full', 'full' }).decision)
  end)
end)
