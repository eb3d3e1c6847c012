-- The searches of election.m that `make test-model` adds to those of small_spec.lua.
-- Needs: model
local search = require 'spec.model.search'

---@param constants spec.model_constants
---@param only string[]?
local function expect_no_loss(constants, only)
  local broken, output = search(constants, only)
  assert.is_nil(broken, output)
  print(output:match '%d+ states, %d+ rules fired')
end

describe('the model of the election keeps its promises', function()
  it('for two losses', function()
    expect_no_loss { LOSSES = 2 }
  end)

  it('for three terms', function()
    expect_no_loss { TERMS = 3 }
  end)

  it('for five voters', function()
    expect_no_loss({ NODES = 5, LOSSES = 2 }, { 'silent_losses', 'ignored_requests' })
  end)

  it('while a voter is added', function()
    expect_no_loss({ OLD_VOTERS = 2, ENTRIES = 2, LOSSES = 2 }, { 'silent_losses', 'evident_losses' })
  end)

  it('while a voter is removed', function()
    expect_no_loss({ NEW_VOTERS = 2, ENTRIES = 2, LOSSES = 2 }, { 'silent_losses', 'evident_losses' })
  end)

  it('while a voter is replaced', function()
    expect_no_loss({ NODES = 4, OLD_VOTERS = 3, NEW_VOTERS = 3, LOSSES = 2 }, { 'silent_losses', 'evident_losses', 'ignored_requests' })
  end)
end)

-- If one of these cases finds no loss any more, the manual can promise more.
describe('the model of the election loses a write', function()
  it('that only silent voters have', function()
    local broken = search { EXCUSE_SILENT_VOTERS = false }
    assert.equal('a write is lost although a silent voter has it', broken)
  end)

  it('that only a new voter has, if one old voter has lost the change without evidence', function()
    local broken = search({ NODES = 4, OLD_VOTERS = 3, NEW_VOTERS = 3, EXCUSE_UNKNOWN_VOTERS = false }, { 'silent_losses' })
    assert.equal('a write is lost although a voter has it that the winner does not know', broken)
  end)

  it('that only a new voter has, if all old voters have lost the change with evidence', function()
    local broken = search({ OLD_VOTERS = 2, LOSSES = 2, EXCUSE_UNKNOWN_VOTERS = false }, { 'evident_losses' })
    assert.equal('a write is lost although a voter has it that the winner does not know', broken)
  end)

  it('of an earlier term, if its holder has lost the entry that committed it', function()
    local broken = search({ TERMS = 4, ENTRIES = 2, EXCUSE_INHERITED_WRITES = false }, { 'silent_losses' })
    assert.equal('a write is lost although a voter has it, without the later entry that committed it', broken)
  end)

  it('if a message outlives a restart of its receiver', function()
    local broken = search { NO_MESSAGE_OUTLIVES_ITS_RECEIVER = false }
    assert.equal('a write is lost although a running voter has it', broken)
  end)
end)
