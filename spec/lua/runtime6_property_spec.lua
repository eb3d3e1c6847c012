-- Runtime 6 changes no result that was right. A generated log runs under runtime 5, and on a copy of that machine which was raised to
-- runtime 6. The copy is made again whenever their rows differ, so that an allowed difference hides no later one.
local core = require 'spec.support.core'
local machine = require 'spec.support.machine'
local random_log = require 'spec.support.random_log'
local reached = require 'spec.support.reached'
local seeds = require 'spec.support.seeds'
local services = require 'spec.support.random_services'
local C = require 'spec.support.vm_internals'
core.load 'machine/apply/session.h'
core.load 'machine/code/deploy_private.h'

local LOGS, ENTRIES = 30, 50
local OLD, NEW = 5, 6
local RECORD_BYTES = 73 -- of the row with the runtime of a deploy (src/machine/code/deployed_runtime.h), for a mount of one letter

-- Returns a copy of a machine under the new runtime. An entry RUNTIME would take the index of the entry that is to be compared.
local function raised(m, state_bytes)
  local copy = random_log.reloaded(m)
  local payload = machine.pack(NEW) .. (state_bytes and machine.pack(state_bytes) or '')
  assert(C.machine_raise_runtime(copy.m, core.slice(payload)) == C.VM_OK)
  C.tree_commit(copy.m.tree)
  return copy
end

-- Errors may be reworded. This removes the message of each error in a value.
local function drop_messages(value)
  if type(value) ~= 'table' then return value end
  if value.code then value.message = nil end
  for _, field in pairs(value) do drop_messages(field) end
  return value
end

local function decode(bytes) return drop_messages((machine.unpack_all(bytes))) end

-- A session counts the bytes of the answers that it keeps, which a reworded error changes. The answers themselves are compared.
local function without_answer_bytes(facts)
  local list = machine.unpack(facts)
  list[core.ffi.offsetof('struct session_facts', 'bytes') / 8 + 1] = 0
  return machine.pack(list)
end

-- Returns the rows without those that record a runtime: one of the limits, that of a deploy, and the journal of a migration, which has
-- lines for the latter. What a journal restores is still compared.
local function comparable_rows(m)
  local rows = reached.rows(m)
  for key in next, rows do
    local map = reached.map_of(key)
    local is_of_deploy = (map == C.HOST_MEMBERSHIP or map == C.HOST_MIGRATION) and key:find('\4runtime\0', 5, true) == 5
    local is_of_journal = map == C.HOST_JOURNAL or map == C.HOST_MIGRATION and key:find('\4facts\0', 5, true) == 5
    if map == C.HOST_LIMITS or is_of_deploy or is_of_journal then rows[key] = nil end
    if map == C.HOST_SESSIONS then rows[key] = without_answer_bytes(rows[key]) end
  end
  return rows
end

-- Whether the row of a map has kept its number, and lost the hash of the schema that its rows fit (src/machine/code/fitting.c).
local function loses_schema_hash(key, before, after)
  local is_of_map = reached.map_of(key) == C.HOST_MAPS and not key:find '@' -- otherwise it is that of an index
  return is_of_map and before and before ~= after and after == machine.pack((machine.unpack_all(before))[1])
end

-- Applies an entry, and returns what it has answered, emitted, changed and cost.
local function observe(m, entry)
  local before, spent = comparable_rows(m), m.own:spent()
  local ok, answer, events = random_log.apply(m, entry)
  local changes, lost_hashes, has_work = {}, {}, false
  for key, bytes in next, comparable_rows(m) do
    if bytes ~= before[key] then changes[key] = bytes end
    lost_hashes[key] = loses_schema_hash(key, before[key], bytes)
    before[key] = nil
    has_work = has_work or reached.map_of(key) == C.HOST_BUNDLES and bytes:find('m.flows = ', 1, true) ~= nil
  end
  for key in pairs(before) do changes[key] = 'deleted' end
  local cost = m.own:spent() - spent
  return { ok = ok, answer = answer or '', events = events, changes = changes, lost_hashes = lost_hashes, cost = cost, has_work = has_work }
end

local function is_equal(a, b)
  if type(a) ~= 'table' or type(b) ~= 'table' then return a == b end
  for key, field in next, a do
    if not is_equal(field, b[key]) then return false end
  end
  for key in next, b do
    if a[key] == nil then return false end
  end
  return true
end

local function is_same_value(old, new) return old == new or old and new and is_equal(decode(old), decode(new)) end

-- Returns what differs between two outcomes, or nil.
local function difference(old, new)
  if old.ok ~= new.ok or not is_same_value(old.answer, new.answer) then return ('the answer %q became %q'):format(old.answer, new.answer) end
  if old.events ~= new.events then return 'the events differ' end
  for _, changes in ipairs { old.changes, new.changes } do
    for key in pairs(changes) do
      if not is_same_value(old.changes[key], new.changes[key]) then
        return ('the row %q is %q, not %q'):format(key, tostring(new.changes[key]), tostring(old.changes[key]))
      end
    end
  end
  local is_exhausted = old.ok == false and machine.unpack(old.answer).code == 'BUDGET' -- its last charge may pass the limit by any amount
  if new.cost > old.cost and not is_exhausted then return ('the cost rose from %d to %d'):format(old.cost, new.cost) end
end

-- Counts a pattern, such as an error's code, in what an entry has answered or stored.
local function count_text(outcome, pattern)
  local count = select(2, outcome.answer:gsub(pattern, ''))
  for _, bytes in pairs(outcome.changes) do count = count + select(2, bytes:gsub(pattern, '')) end
  return count
end

-- For an entry that begins or continues a deploy, returns the bundle in force and the payload of that deploy.
local function find_versions(m, entry)
  local found, payload = core.ffi.new 'struct slice', nil
  if entry.kind == C.ENTRY_DEPLOY then payload = entry.payload end
  if entry.kind == C.ENTRY_MIGRATE and C.migration_get(m.m, 'deploy', found) then payload = core.text(found) end
  if not payload then return end
  local is_replaced = C.machine_find_bundle(m.m, core.slice(machine.unpack(payload).mount), found)
  return { in_force = is_replaced and core.text(found) or '', deployed = payload }
end

local function error_of(outcome) return outcome.ok == false and machine.unpack(outcome.answer) or { message = '' } end

local function edits_constants(versions)
  return versions and services.edits_of_constants(versions.in_force) ~= services.edits_of_constants(versions.deployed)
end

-- Whether an entry has marked the rows of a map as still to be checked (src/machine/code/fitting.c).
local function leaves_unchecked(outcome)
  for key, bytes in pairs(outcome.changes) do
    if reached.map_of(key) == C.HOST_MAPS and bytes:sub(-2) == machine.pack '+' then return true end
  end
end

local MOVED, WAS = 'a deploy that runtime 6 refuses for a moved name', 'a deploy with `was`, which runtime 5 does not know'
local MARKS = 'a deploy that only marks rows for a check, because constants have changed'
local LACKS_SPACE = 'a deploy that lacks only the space for the record of its runtime'

-- The differences that are allowed. Each test gets both outcomes, and the result of find_versions.
local EXCEPTIONS = {
  ['a call that exceeds its budget only under runtime 5'] = function(old, new)
    return count_text(new, 'BUDGET') < count_text(old, 'BUDGET')
  end,
  -- Runtime 5 takes any converted row for a list when it decides whether the stored row has the fault of a write.
  ['a write over a converted row whose fault runtime 5 blames on the wrong side'] = function(old, new)
    local blamed_on_caller = count_text(new, 'BAD_ARGS') - count_text(old, 'BAD_ARGS')
    local function script_errors(outcome) return count_text(outcome, 'SCRIPT_ERROR') + count_text(outcome, 'string') end -- if caught
    return blamed_on_caller * (script_errors(new) - script_errors(old)) < 0
  end,
  ['a migrate that copies the longer error for an index'] = function(_, new)
    return count_text(new, 'because each deploy of a service with constants') > 0
  end,
  -- After the library of tasks and flows, the next sample of instructions is drawn from the units left (budget_pause).
  ['a lower charge that has moved a sample of the instructions'] = function(old, new)
    local sampled_alike = setmetatable({ cost = new.cost - C.BUDGET_STEP }, { __index = new })
    return new.has_work and not difference(old, sampled_alike)
  end,
  [MOVED] = function(_, new, versions) return edits_constants(versions) and reached.is_about_moved_name(error_of(new)) end,
  ['a deploy that checks rows again, because constants have changed'] = function(old, new, versions)
    return edits_constants(versions) and (new.cost > old.cost or leaves_unchecked(new))
  end,
  -- Without constants in the active version, the mark for that check is only the absence of a hash.
  [MARKS] = function(old, new, versions)
    local other_changes = {}
    for key, bytes in pairs(new.changes) do
      if old.changes[key] or not new.lost_hashes[key] then other_changes[key] = bytes end
    end
    return edits_constants(versions) and not difference(old, setmetatable({ changes = other_changes }, { __index = new }))
  end,
  [LACKS_SPACE] = function(old, new)
    return new.with_space and not difference(old, new.with_space)
  end,
  [WAS] = function(old, _, versions)
    return versions and versions.deployed:find 'm%.was = {' and error_of(old).message:find "there is no field 'was'"
  end,
}

local RESTART_MATTERS = 'an entry whose outcome under runtime 5 depends on a restart'

-- Applies an entry under the old runtime. While a version waits, that runtime has two outcomes, and the one after a restart is right.
local function observe_old(m, entry, counts)
  if not m:status().waiting then return observe(m, entry) end
  local restarted = random_log.reloaded(m)
  local outcome = observe(restarted, entry)
  restarted.own:close()
  reached.count(counts, { [RESTART_MATTERS] = not is_equal(outcome, observe(m, entry)) or nil })
  return outcome
end

-- Applies an entry to the copy of `m`. If it is a deploy that finds the state full, `with_space` is its outcome with RECORD_BYTES more.
local function observe_new(m, copy, entry)
  local outcome = observe(copy, entry)
  local err = error_of(outcome)
  if entry.kind == C.ENTRY_DEPLOY and err.code == 'QUOTA' and err.message:find 'state_bytes' then
    local larger = raised(m, tonumber(m.m.limits.state_bytes) + RECORD_BYTES)
    outcome.with_space = observe(larger, entry)
    larger.own:close()
  end
  return outcome
end

-- Returns the set of the names under which the comparison of two outcomes is counted. Raises if they differ without a reason.
local function judge(old, new, versions, where)
  local why = difference(old, new)
  if not why then return { [new.cost < old.cost and 'the same outcome for less' or 'the same outcome'] = true } end
  local reasons = {}
  for name, applies in pairs(EXCEPTIONS) do reasons[name] = applies(old, new, versions) and true or nil end
  assert(next(reasons), where .. why)
  return reasons
end

-- The runtime is one of the limits, so those always differ. Any other row takes space, and so decides when the state is full.
local function rows_without_limits(m)
  local rows = reached.rows(m)
  for key in next, rows do
    if reached.map_of(key) == C.HOST_LIMITS then rows[key] = nil end
  end
  return rows
end

local function compare_log(seed, counts)
  local m, copy = random_log.new_machine(), nil
  for _, entry in ipairs(random_log.make(seed, ENTRIES, { runtime = OLD, without_messages = true })) do
    if m.m.limits.runtime < OLD then
      random_log.apply(m, entry)
    else
      copy = copy or raised(m)
      local versions = find_versions(m, entry)
      local new = observe_new(m, copy, entry) -- first, because it may copy `m`
      local old = observe_old(m, entry, counts)
      reached.count(counts, judge(old, new, versions, ('seed %d, entry %d of kind %d: '):format(seed, entry.index, entry.kind)))
      reached.count(counts, entry.reached)
      if not is_equal(rows_without_limits(m), rows_without_limits(copy)) then
        copy.own:close()
        copy = nil
      end
    end
  end
  for _, one in ipairs { m, copy } do one.own:close() end
end

describe('runtime 6', function()
  after_each(function() C.machine_sweep_rows = C.MACHINE_SWEEP_ROWS end)

  local first, last, is_enough = seeds.covering(LOGS)
  local counts = {}

  it('gives the answers, error codes, events and rows of runtime 5, at no higher cost', function()
    for seed = first, last do compare_log(seed, counts) end
  end)

  it('differs only as allowed in the rare logs that fill the state during a deploy, or add constants to a schema', function()
    local rare = {}
    for _, seed in ipairs { 196, 211, 238 } do compare_log(seed, rare) end
    for _, name in ipairs { MARKS, LACKS_SPACE } do assert.truthy(rare[name], 'these seeds no longer reach ' .. name) end
  end)

  it('was compared in every state often, and seldom excused', function()
    if not is_enough then return pending(seeds.TOO_FEW) end
    local logs = last - first + 1
    reached.assert_often(counts, { RESTART_MATTERS, MOVED, WAS, unpack(reached.names(OLD)) }, logs / 6)
    for name in pairs(EXCEPTIONS) do assert.is_true((counts[name] or 0) < logs * ENTRIES / 20, name) end
  end)
end)
