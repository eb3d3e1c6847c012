-- Runtime 6 changes no result that was right. It may reword an error, and charge less.
local comparison = require 'spec.support.runtime_comparison'
local core = require 'spec.support.core'
local machine = require 'spec.support.machine'
local random_log = require 'spec.support.random_log'
local reached = require 'spec.support.reached'
local services = require 'spec.support.random_services'
local C = require 'spec.support.vm_internals'
core.load('machine/apply/session.h', 'machine/code/deploy_private.h', 'machine/code/waiting.h')

local DRAWS = 16 -- of measure_sampling

-- A session counts the bytes of the answers that it keeps, which a reworded error changes. The answers themselves are compared.
local function without_answer_bytes(facts)
  local list = machine.unpack(facts)
  list[core.ffi.offsetof('struct session_facts', 'bytes') / 8 + 1] = 0
  return machine.pack(list)
end

-- Only runtime 6 records the runtime of a deploy, and has lines for that in the journal of a migration. What a journal restores is compared.
local function comparable_row(key, bytes)
  local map = reached.map_of(key)
  local counts_journal = map == C.HOST_MIGRATION and key:find('\4facts\0', 5, true) == 5
  if comparison.is_runtime_record(key) or map == C.HOST_JOURNAL or counts_journal then return nil end
  if map == C.HOST_SESSIONS then return without_answer_bytes(bytes) end
  return bytes
end

local function error_of(outcome)
  local answer = outcome.ok == false and machine.unpack(outcome.answer)
  if type(answer) == 'table' and answer.message then return answer end
  return { message = '' }
end

-- Counts a pattern, such as an error's code, in the answer and the rows of an outcome.
local function count_text(outcome, pattern)
  local count = select(2, outcome.answer:gsub(pattern, ''))
  for _, bytes in pairs(outcome.rows) do count = count + select(2, bytes:gsub(pattern, '')) end
  return count
end

-- --- deploys ---

-- If the entry begins a deploy, or continues one that waits, returns its mount, its payload, and the bundle that it replaces.
local function deploy_of(case)
  local found = core.ffi.new 'struct slice'
  local payload
  if case.entry.kind == C.ENTRY_DEPLOY then payload = case.entry.payload end
  if case.entry.kind == C.ENTRY_MIGRATE and C.migration_get(case.before.m, 'deploy', found) then payload = core.text(found) end
  if not payload then return nil end
  local mount = machine.unpack(payload).mount
  if not C.machine_find_bundle(case.before.m, core.slice(mount), found) then return nil end
  return { mount = mount, payload = payload, active = core.text(found) }
end

local function edits_constants(case)
  local deploy = deploy_of(case)
  return deploy and services.edits_of_constants(deploy.active) ~= services.edits_of_constants(deploy.payload)
end

-- Whether an error is about a moved name that a row stored before the entry. Bundles do not count, because their source has every name.
local function refuses_stored_name(case, err)
  if not reached.is_about_moved_name(err) then return false end
  local name = assert(err.message:match 'rows store (.-), which was the same as', err.message)
  for _, bytes in pairs(reached.rows(case.before)) do
    local is_bundle = bytes:find('local function ', 1, true)
    if not is_bundle and bytes:find(name, 1, true) then return true end
  end
  return false
end

local function expect_conflict(expected, case)
  expected.ok = false
  expected.answer = machine.pack { code = 'CONFLICT', message = '' }
  expected.events = ''
  local m = random_log.reloaded(case.before)
  if case.entry.kind == C.ENTRY_MIGRATE then
    C.waiting_end(m.m, true, core.slice(expected.answer))
    C.tree_commit(m.m.tree)
  end
  expected.rows = reached.rows(m)
  m.own:close()
end

-- Returns the key and the value of the row that says which schema the map `rows` fits (src/machine/code/fitting.h).
local function map_row(case)
  local key = core.buffer()
  C.host_key(key, C.HOST_MAPS, core.slice(deploy_of(case).mount), core.slice 'rows')
  key = core.buffer_text(key)
  return key, reached.rows(case.before)[key]
end

-- If a bundle gives the map a schema, returns that row without the schema's hash. A plus sign says that rows may use constants.
local function unchecked(row, bundle)
  if not bundle:find(services.SCHEMA) then return row end
  local number, hash = unpack((machine.unpack_all(row)))
  local had_constants = hash and hash:find('+', 1, true)
  if had_constants or services.has_constants(bundle) then return machine.pack(number) .. machine.pack '+' end
  return machine.pack(number)
end

local function mark_for_check(m, case)
  local deploy = deploy_of(case)
  local _, row = map_row(case)
  local marked = unchecked(row, deploy.payload)
  C.host_put(m.m.tree, C.HOST_MAPS, core.slice(deploy.mount), core.slice 'rows', core.slice(marked))
  C.tree_commit(m.m.tree)
end

-- A refusal takes the mark back. While the new version waits, the active one decides on it.
local function expect_mark(expected, case)
  local key, row = map_row(case)
  if not expected.ok then
    expected.rows[key] = row
  elseif expected.rows['\0\0\0' .. string.char(C.HOST_MIGRATION) .. '\4waits\0'] then
    expected.rows[key] = unchecked(row, deploy_of(case).active)
  end
end

-- Writes a record like that of runtime 6, for a mount that no log has. It stays uncommitted, so that it also counts as written by the entry,
-- which decides where a step of an index build ends.
local function write_record(m) C.host_put(m.m.tree, C.HOST_MEMBERSHIP, core.slice 'runtime', core.slice 'z', core.slice '\6') end

local function reads_index_in_migrate(case)
  if case.entry.kind ~= C.ENTRY_DEPLOY then return false end
  for body in case.entry.payload:gmatch 'migrate = function(.-)\nend' do
    if body:find "rows:%a+%('n'" then return true end
  end
  return case.entry.payload:find 'function m%.migrate%(ctx%) m%.commands' ~= nil
end

-- --- charges ---

-- Changes the limits, but not their rows.
local function add_to_budgets(m, units)
  for _, name in ipairs { 'budget', 'user_budget', 'migrate_budget' } do m.m.limits[name] = m.m.limits[name] + units end
end

-- Instructions are charged at samples. Each call into the library of tasks and flows drops those since the last sample, and draws the next
-- one from the units left (budget_pause). So a saving before such a call can raise the charge, as a larger budget does under runtime 5.
-- Returns by how much: up to the highest charge of a few such budgets, plus their spread for the draws that were not tried. It is 0 for an
-- entry without such a call.
local function measure_sampling(case)
  local charges = {}
  for draw = 1, DRAWS do
    local outcome = comparison.rerun(case, function(m) add_to_budgets(m, draw - 1) end)
    charges[draw] = outcome.charge
  end
  local highest = math.max(unpack(charges))
  local spread = highest - math.min(unpack(charges))
  return highest - charges[1] + spread
end

local UPDATES_AN_OPEN_ROW = [[
return { name = 'x', version = 1, state = { rows = 'map' }, commands = { run = function(ctx)
  ctx.state.rows[1] = { inner = {} }
  local row = ctx.state.rows[1]
  for i = 1, 100 do row['field' .. i] = i end
  for _ = 1, 50 do ctx.db.rows:update(1, function(copy) return copy end) end
  return row.field1
end } }]]

---@type comparison.exception[]
local EXCEPTIONS = {
  {
    -- The outcome after a restart is the right one, and the comparison runs an exception's entry on a restarted machine.
    name = 'an entry whose outcome under runtime 5 depends on a restart',
    example = { seed = 1, index = 11 },
    applies = function(case) return case.before:status().waiting end,
  },
  {
    name = 'a deploy that runtime 6 refuses for a moved name',
    example = { seed = 215, index = 14 },
    applies = function(case, new) return edits_constants(case) and refuses_stored_name(case, error_of(new)) end,
    amend = expect_conflict,
  },
  {
    name = 'a deploy that checks rows again, because constants have changed',
    example = { seed = 211, index = 9 },
    applies = function(case) return case.entry.kind == C.ENTRY_DEPLOY and edits_constants(case) end,
    prepare = mark_for_check,
    amend = expect_mark,
  },
  {
    name = 'a deploy whose record of its runtime counts against state_bytes',
    example = { seed = 238, index = 30 },
    applies = function(case) return case.entry.kind == C.ENTRY_DEPLOY and case.before.m.limits.state_bytes > 0 end,
    prepare = write_record,
  },
  {
    name = 'a failed timer whose longer error counts against state_bytes',
    example = { seed = 70018002, index = 49 },
    applies = function(case) return comparison.rewords_failures(case, { may_reword = true, may_charge_less = true }) end,
    prepare = comparison.reword_failures,
  },
  {
    -- Runtime 5 takes any converted row for a list when it decides whether the stored row has the fault of a write.
    name = 'a write over a converted row whose fault runtime 5 blames on the wrong side',
    example = { seed = 239, index = 10 },
    applies = function(case, new)
      return count_text(case.old, services.SCHEMA) > 0 and count_text(new, 'BAD_ARGS') ~= count_text(case.old, 'BAD_ARGS')
    end,
    -- A service that catches an error without a code says its type, as a word of its own.
    synonyms = { BAD_ARGS = 'BAD_ARGS', SCRIPT_ERROR = 'BAD_ARGS', ['%f[^%z ]string '] = 'BAD_ARGS ' },
    extra_units = 2 * C.BUDGET_STEP, -- other instructions handle the other error, and may reach one more sample
  },
  {
    name = 'a migrate that catches the longer error for an index',
    example = { seed = 39, index = 8 },
    applies = reads_index_in_migrate,
    extra_units = 40, -- pcall charges by the length of a message: up to 4 more units, for each of ten catches
  },
  {
    name = 'a call that exceeds its budget only under runtime 5',
    example = { service = UPDATES_AN_OPEN_ROW },
    applies = function(case, new) return count_text(new, 'BUDGET') < count_text(case.old, 'BUDGET') end,
    prepare = function(m) add_to_budgets(m, 10 * tonumber(m.m.limits.budget)) end,
    amend = function(expected, case) expected.charge = math.min(expected.charge, case.old.charge) end,
  },
  {
    name = 'a call whose last charge passes its budget by more',
    example = { seed = 7000058, index = 17 },
    applies = function(case) return case.old.charge >= case.before.m.limits.budget end,
    extra_units = 5000, -- after a saving, another operation is the last, and it is charged in full
  },
  {
    name = 'a lower charge that has moved a sample of the instructions',
    example = { seed = 220, index = 32 },
    applies = function(case, new) return new.charge > case.old.charge end,
    amend = function(expected, case) expected.charge = expected.charge + measure_sampling(case) end,
  },
}

local RULES = {
  old = 5,
  exceptions = EXCEPTIONS,
  may_reword = true,
  may_charge_less = true,
  comparable_row = comparable_row,
  is_left_out = reached.declares_was, -- runtime 5 does not know that field
}

describe('runtime 6', function()
  comparison.declare_cases(RULES, ' #long')
end)
