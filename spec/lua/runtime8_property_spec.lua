-- Runtime 8 changes no result that was right. It keeps the messages of errors, and every charge to the unit. Its state also
-- has the histories of flows that have ended with an error; reopen_spec.lua compares the runtimes while those gather in a full state.
local comparison = require 'spec.support.runtime_comparison'
local reached = require 'spec.support.reached'

local CHANGES_A_CONSTANT_IN_A_STEP = [[
local LIMITS = { most = 3 }
return { name = 'x', version = 1, constants = { LIMITS = LIMITS }, commands = { run = function(ctx) ctx.start('f', 'a') end },
  flows = { f = function(flow) flow.step('s', function() LIMITS.most = 4 end) end } }]]

-- Storing the shorter message costs less.
local WITHOUT_LIBRARY_LINE = { synonyms = { ['%(tidelock%):%d+: '] = '' }, may_charge_less = true }

-- A rule that corrects a wrong result needs a row here. spec/support/runtime_comparison.lua describes the fields.
---@type comparison.exception[]
local EXCEPTIONS = {
  {
    name = 'a failed flow whose error names no line of the library',
    example = { service = CHANGES_A_CONSTANT_IN_A_STEP, free_bytes = 100000 },
    applies = function(case) return comparison.rewords_failures(case, WITHOUT_LIBRARY_LINE) end,
    prepare = comparison.reword_failures,
  },
}

local function without_histories(key, bytes) return not reached.is_history(key) and bytes or nil end

local RULES = { old = 7, exceptions = EXCEPTIONS, comparable_row = without_histories }

describe('runtime 8', function()
  comparison.declare_cases(RULES)
end)
