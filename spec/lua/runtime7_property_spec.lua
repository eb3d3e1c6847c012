-- Runtime 7 changes no result that was right. Unlike runtime 6, it also keeps the messages of errors, and every charge to the unit.
local comparison = require 'spec.support.runtime_comparison'
local core = require 'spec.support.core'
local machine = require 'spec.support.machine'
local C = require 'spec.support.vm_internals'
core.load 'machine/code/deploy_private.h'

-- Generated services truncate messages, so the advice may end anywhere in these 21 characters.
local ADVICE = '%(tidelock check ' .. ('[-%l ]?'):rep(21)

local STORES_AN_UNDECLARED_FUNCTION = [[
local function f() end
return { name = 'x', version = 1, state = { rows = 'map' }, commands = { run = function(ctx)
  local _, err = pcall(function() ctx.state.rows[1] = { f } end)
  ctx.state.rows[1] = tostring(err)
  return tostring(err)
end } }]]

local SHARING = 'ctx%.state[^:]*: it shares a table with .*'

local SHARES_A_TABLE = [[
return { name = 'x', version = 1, state = { rows = 'map' }, commands = { run = function(ctx)
  local shared = {}
  ctx.state.rows[1], ctx.state.rows[2] = { shared }, { shared }
end } }]]

local SHARES_A_TABLE_IN_A_TIMER = [[
return { name = 'x', version = 1, state = { rows = 'map' }, commands = { run = function(ctx) ctx.after(1, 'share') end },
  timers = { share = function(ctx)
    local shared = {}
    ctx.state.rows[1], ctx.state.rows[2] = { shared }, { shared }
  end } }]]

local function mentions(pattern)
  return function(case)
    for _, bytes in pairs(case.old.rows) do
      if bytes:find(pattern) then return true end
    end
    return case.old.answer:find(pattern)
  end
end

-- Returns the payload of the deploy that an entry begins or continues.
local function deploy_of(case)
  if case.entry.kind == C.ENTRY_DEPLOY then return case.entry.payload end
  local found = core.ffi.new 'struct slice'
  assert(C.migration_get(case.before.m, 'deploy', found))
  return core.text(found)
end

local function is_refused_for_removed_position(case)
  if case.old.ok ~= false then return false end
  if not case.old.answer:find('rows store DEFAULTS.kind, which was the same as KINDS[3]', 1, true) then return false end
  return deploy_of(case):find('\nKINDS[3] = nil\n', 1, true)
end

-- A deploy compares no names if the active version seems to have none.
local function skip_comparison(m, case)
  local mount = machine.unpack(deploy_of(case)).mount
  C.vm_mount_find(m.m.vm, core.slice(mount)).names_hash = 0
end

-- A rule that corrects a wrong result needs a row here. spec/support/runtime_comparison.lua describes the fields, and
-- runtime6_property_spec.lua has examples.
---@type comparison.exception[]
local EXCEPTIONS = {
  {
    name = 'a deploy that removes the position of a constant that is stored by key',
    example = { seed = 19, index = 33 },
    applies = is_refused_for_removed_position,
    prepare = skip_comparison,
  },
  {
    name = 'an error that names check --constants',
    example = { service = STORES_AN_UNDECLARED_FUNCTION },
    applies = mentions(ADVICE),
    synonyms = { [ADVICE] = '(tidelock check' },
  },
  {
    name = 'an error that names the fields of a shared table',
    example = { service = SHARES_A_TABLE },
    applies = mentions(SHARING),
    synonyms = { [SHARING] = 'it shares a table' },
  },
  {
    name = 'a failed timer whose reworded error counts against state_bytes',
    example = { service = SHARES_A_TABLE_IN_A_TIMER, free_bytes = 850 }, -- only runtime 7 has space to keep the timer
    applies = function(case)
      return comparison.rewords_failures(case, { synonyms = { [ADVICE] = '(tidelock check', [SHARING] = 'it shares a table' } })
    end,
    prepare = comparison.reword_failures,
  },
}

local RULES = { old = 6, exceptions = EXCEPTIONS }

describe('runtime 7', function()
  comparison.declare_cases(RULES)

  it('names check --constants in the error about an undeclared constant', function()
    local function message(runtime) return (machine.new { runtime = runtime, x = STORES_AN_UNDECLARED_FUNCTION }:call 'x.run') end
    assert.matches('(tidelock check prints the whole line)', message(6), 1, true)
    assert.matches('(tidelock check --constants lists all)', message(7), 1, true)
  end)
end)
