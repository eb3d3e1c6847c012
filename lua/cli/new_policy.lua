-- cli/new_policy.lua: the files that `tidelock new NAME --policy` writes.
local MODULE = [[
-- NAME.lua: a membership policy that replaces a dead voter with a spare from its zone (tidelock help policies).
--
--   tidelock test NAME_spec.lua         the situations that you describe
--   tidelock check NAME.lua             dead voters, a lost zone and a flapping node
--   tidelock deploy --policy NAME.lua   put it into use
local DEAD_MS = 30000

---@type tidelock.policy
local policy = { name = 'NAME', version = 1, every = '1s' }

---@param view tidelock.policy.view
---@param zone string
local function find_spare(view, zone)
  for _, member in ipairs(view.members) do
    local is_ready = member.caught_up and member.silent_ms == 0 and not member.parked and not member.full
    if member.role == 'learner' and member.zone == zone and is_ready then return member end
  end
end

-- Runs when a member changes, and when its `wait` ends or `every` has passed. Only `wait` works while no majority has free space.
---@param view tidelock.policy.view
function policy.review(_, view)
  local longest_ms = 0
  for _, member in ipairs(view.members) do
    local spare = member.role == 'voter' and find_spare(view, member.zone)
    if spare and member.silent_ms >= DEAD_MS then
      return { op = 'replace', id = member.id, with = spare.id, why = ('node %d is dead'):format(member.id) }
    end
    if spare then longest_ms = math.max(longest_ms, member.silent_ms) end
  end
  if longest_ms > 0 then return { wait = DEAD_MS - longest_ms, why = 'a silent voter may return' } end
end

-- Runs before a node joins, and before an operator's change.
---@param change tidelock.policy.change
function policy.admit(_, _, change)
  if change.by == 'join' and change.zone == '' then return nil, 'start the node with --zone' end
  return true
end

return policy
]]

local SPEC = [[
-- NAME_spec.lua: tidelock test NAME_spec.lua
local test = require 'tidelock.test'

describe('NAME', function()
  local h
  before_each(function()
    h = test.policy('NAME.lua', { nodes = { { zone = 'a' }, { zone = 'b' }, { zone = 'c' } } })
  end)

  it('replaces a dead voter with the spare of its zone', function()
    assert.equal(4, h:join { zone = 'a' })
    assert.equal(5, h:join { zone = 'b' })
    h:silence(2)
    h:advance(29000)
    assert.same({ 1, 2, 3 }, h:voters())
    h:advance(3000)
    assert.same({ 1, 3, 5 }, h:voters())
    assert.same({ { op = 'replace', id = 2, with = 5, why = 'node 2 is dead' } }, h:decisions())
  end)

  it('waits until the spare has caught up', function()
    local spare = h:join { zone = 'a', lag = 100 }
    h:silence(1)
    h:advance(60000)
    assert.same({}, h:decisions())
    h:lag(spare, 0)
    h:advance(5000)
    assert.same({ 2, 3, spare }, h:voters())
  end)

  it('refuses a node without a zone', function()
    local _, err = h:join {}
    assert.equal('DENIED', err.code)
  end)
end)
]]

return { module = MODULE, spec = SPEC }
