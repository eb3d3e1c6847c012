-- The short searches of election.m, for three voters. large_spec.lua has the others.
-- Needs: model
local search = require 'spec.model.search'

local RUNNING_VOTER = 'a write is lost although a running voter has it'

describe('the model of the election', function()
  it('keeps its promises for two terms and one loss', function()
    assert.is_nil(search {})
  end)

  it('loses a write if the answer to a request of an earlier term is evidence', function()
    local broken, steps = search({ TERMS = 3, OLD_REQUEST_PROVES_NOTHING = false }, { 'silent_losses', 'delayed_requests' })
    assert.equal(RUNNING_VOTER, broken, steps)
    assert.matches('a voter refuses a request of an earlier term', steps)
  end)

  it('loses a write if a refusal is evidence before its term is stored', function()
    local broken, steps = search { UNSTORED_TERM_PROVES_NOTHING = false }
    assert.equal(RUNNING_VOTER, broken, steps)
    assert.matches('a voter refuses before it has stored the term', steps)
  end)

  it('loses a write if a voter that hears a leader stays silent', function()
    local broken, steps = search { IGNORED_REQUEST_IS_ANSWERED = false }
    assert.equal(RUNNING_VOTER, broken, steps)
    assert.matches('a voter that hears a leader ignores the request', steps)
  end)
end)
