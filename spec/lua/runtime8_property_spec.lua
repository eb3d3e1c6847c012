-- Runtime 8 changes no result that was right. It keeps the messages of errors, and every charge to the unit. Its state also
-- has the histories of flows that have ended with an error; reopen_spec.lua compares the runtimes while those gather in a full state.
local comparison = require 'spec.support.runtime_comparison'
local reached = require 'spec.support.reached'
local seeds = require 'spec.support.seeds'
local C = require 'spec.support.vm_internals'

local LOGS = 30

-- A rule that corrects a wrong result needs a row here. spec/support/runtime_comparison.lua describes the fields, and
-- runtime7_property_spec.lua has examples.
---@type comparison.exception[]
local EXCEPTIONS = {}

local function without_histories(key, bytes) return not reached.is_history(key) and bytes or nil end

local RULES = { old = 7, exceptions = EXCEPTIONS, comparable_row = without_histories }

describe('runtime 8', function()
  after_each(function() C.machine_sweep_rows = C.MACHINE_SWEEP_ROWS end)

  local first, last, is_enough = seeds.covering(LOGS)
  local counts = {}

  it('gives the answers, errors, events, rows and charges of runtime 7', function()
    for seed = first, last do comparison.compare_log(RULES, seed, counts) end
  end)

  it('was compared in every state often, and seldom excused', function()
    if not is_enough then return pending(seeds.TOO_FEW) end
    comparison.assert_coverage(RULES, counts, last - first + 1)
  end)

  it('fails with a falsified outcome of an ordinary entry', function() comparison.assert_falsified_fails(RULES, { seed = 2, index = 7 }) end)

  for _, exception in ipairs(EXCEPTIONS) do
    it('fails with a falsified outcome of ' .. exception.name, function()
      comparison.assert_falsified_fails(RULES, exception.example, exception)
    end)
  end
end)
