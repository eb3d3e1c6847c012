-- Runtime 9 changes no result that was right. Only the charge of a count and the saved keys of flow.tasks differ in generated logs.
-- Those logs reopen no flow, so reopen_spec.lua compares the late results.
local comparison = require 'spec.support.runtime_comparison'
local machine = require 'spec.support.machine'
local reached = require 'spec.support.reached'

local NUMBER_BYTES = 8

local COUNTS_BESIDE_AN_EXPIRED_ROW = [[
return { name = 'x', version = 1, state = { rows = 'map', others = 'map' }, commands = { run = function(ctx)
  ctx.db.rows:put(1, 1)
  ctx.after(1, 'count')
  ctx.db.others:put(1, 1, { ttl = 1 })
end }, timers = { count = function(ctx) ctx.db.rows:len() end } }]]

local ORDERS_TWO_TASKS = [[
return { name = 'x', version = 1, tasks = { job = {} }, commands = { run = function(ctx) ctx.start('f', 'a') end },
  flows = { f = function(flow) flow.tasks { { 'job' }, { 'job' } } end } }]]

local function has_spent_budget(outcome)
  if outcome.answer:find('BUDGET', 1, true) then return true end
  for _, bytes in pairs(outcome.rows) do
    if bytes:find('BUDGET', 1, true) then return true end
  end
  return false
end

-- Returns the keys of the steps that an entry has added for a flow.tasks, each with its index. Such a call has two entries here, whose keys
-- differ only in the position at their end.
local function new_entries(case, rows)
  local before = reached.rows(case.before)
  local added = {}
  for key, bytes in pairs(rows) do
    if not before[key] and bytes:find('\xA4kind\xA4task', 1, true) then table.insert(added, key) end
  end
  table.sort(added)
  local indexes = {}
  for i = 2, #added do
    local first, second = added[i - 1], added[i]
    if first:sub(1, -NUMBER_BYTES - 1) == second:sub(1, -NUMBER_BYTES - 1) then indexes[first], indexes[second] = 1, 2 end
  end
  return indexes
end

local function without_index(_, bytes)
  if not bytes:find('\xA4kind\xA4task', 1, true) then return bytes end
  local step = machine.unpack(bytes)
  step.index = nil
  return machine.pack(step)
end

local function save_indexes(expected, case)
  for key, index in pairs(new_entries(case, expected.rows)) do
    local step = machine.unpack(expected.rows[key])
    step.index = index
    expected.rows[key] = machine.pack(step)
  end
end

-- A rule that corrects a wrong result needs a row here. spec/support/runtime_comparison.lua describes the fields.
---@type comparison.exception[]
local EXCEPTIONS = {
  {
    -- expired_counts_spec.lua checks the amounts.
    name = 'a count that pays less for expired rows',
    example = { service = COUNTS_BESIDE_AN_EXPIRED_ROW, free_bytes = 100000 },
    applies = function(case, new)
      return has_spent_budget(case.old) or not comparison.difference({ may_charge_less = true, comparable_row = without_index }, case.old, new)
    end,
    prepare = function(m) m.m.limits.runtime = 9 end, -- the other two rules take effect only when the modules are loaded again
  },
  {
    name = 'steps that save the keys of their entries',
    example = { service = ORDERS_TWO_TASKS, free_bytes = 100000 },
    applies = function(case) return next(new_entries(case, case.old.rows)) end,
    amend = save_indexes,
  },
}

local RULES = { old = 8, exceptions = EXCEPTIONS }

describe('runtime 9', function()
  comparison.declare_cases(RULES)
end)
