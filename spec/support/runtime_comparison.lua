-- spec/support/runtime_comparison.lua: compares a runtime with the one before it, on generated logs.
--
-- Each entry runs under the old runtime, and on a copy of that machine which was raised to the new one. The copy is made again whenever
-- their rows differ, so that an allowed difference hides no later one.
--
-- An exception cannot accept an outcome. It can only change what is expected, without seeing what the new runtime did, or declare
-- synonyms. The answer, events, rows and charge are then all compared.
local core = require 'spec.support.core'
local machine = require 'spec.support.machine'
local progress = require 'spec.support.progress'
local random_log = require 'spec.support.random_log'
local reached = require 'spec.support.reached'
local seeds = require 'spec.support.seeds'
local services = require 'spec.support.random_services'
local C = require 'spec.support.vm_internals'
core.load 'machine/code/deploy_private.h'

---@class comparison.outcome
---@field ok boolean? nil if the entry has no answer
---@field answer string packed
---@field events string packed
---@field rows table<string, string> the whole state after the entry
---@field charge number
---@field synonyms? table<string, string> of the exceptions that expect this outcome

---@class comparison.case
---@field entry table
---@field before table the machine before the entry, under the old runtime; read only
---@field old comparison.outcome
---@field expected table<string, comparison.outcome> a cache, by the names of exceptions

-- An entry of a generated log, as a failure names it, or the source of a service whose command `run` is called. With `free_bytes`, the
-- entry is the one that fires the timers of that command, in a state that is so far below state_bytes.
---@alias comparison.example { seed: integer, index: integer } | { service: string, free_bytes?: integer }

---@class comparison.exception
---@field name string
---@field example comparison.example an entry that needs it
---@field applies fun(case: comparison.case, new: comparison.outcome): any
---@field prepare? fun(m: table, case: comparison.case) changes a copy of case.before, on which the old runtime then runs the entry again
---@field amend? fun(expected: comparison.outcome, case: comparison.case) edits the outcome of the old runtime
---@field extra_units? integer added to the expected charge
---@field synonyms? table<string, string> patterns to replace in answers, events and rows; an error with such a code keeps only its code

---@class comparison.rules
---@field old integer the runtime that is compared with the next
---@field exceptions comparison.exception[]
---@field may_reword? boolean the messages of errors are not compared
---@field may_charge_less? boolean
---@field comparable_row? fun(key: string, bytes: string): string? removes what differs in every log
---@field is_left_out? fun(entry: table): any whether the old runtime has no result to compare with
---@field left_out_states? table<string, true> the states of reached.lua that other entries seldom reach
---@field ordinary? comparison.example an entry that needs no exception, if the default one is left out
---@field with_changed_forms? boolean the services also use the forms whose meaning runtime 10 changes for new code
---@field raised_counters? string[] counters that the raise itself sets; the copy keeps their old values

local comparison = { ENTRIES = 50 }

local LOGS = 30
local QUERY_INTERVAL = 8 -- entries between two rounds of queries
local NO_TEXT = core.ffi.new 'struct slice'

-- --- outcomes ---

local function copy_of(fields)
  local copy = {}
  for key, field in next, fields do copy[key] = field end
  return copy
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

-- Whether a row records the runtime of a deploy (src/machine/code/deployed_runtime.h).
function comparison.is_runtime_record(key)
  local map = reached.map_of(key)
  return (map == C.HOST_MEMBERSHIP or map == C.HOST_MIGRATION) and key:find('\4runtime\0', 5, true) == 5
end

-- Whether a row ends with the number of a runtime: the limit, the record of a deploy, or a journal's line for that record.
local function holds_runtime(key, bytes)
  local map = reached.map_of(key)
  if map == C.HOST_LIMITS then return key:find('\4runtime\0', 1, true) end
  if map == C.HOST_JOURNAL then return comparison.is_runtime_record((machine.unpack(bytes))) end
  return comparison.is_runtime_record(key)
end

local function run(m, entry)
  if entry.query then return m.own:query(entry.query, machine.pack { 0 }, m.now) end
  return random_log.apply(m, entry)
end

-- Applies an entry, or runs the query that it names, and returns its outcome.
local function observe(m, entry)
  local spent = m.own:spent()
  local ok, answer, events = run(m, entry)
  return { ok = ok, answer = answer or '', events = events or '', rows = reached.rows(m), charge = m.own:spent() - spent }
end

-- Like observe, but the rows name the old runtime in place of the new one.
local function observe_new(rules, m, entry)
  local outcome = observe(m, entry)
  for key, bytes in next, outcome.rows do
    if bytes:byte(-1) == rules.old + 1 and holds_runtime(key, bytes) then outcome.rows[key] = bytes:sub(1, -2) .. string.char(rules.old) end
  end
  return outcome
end

-- Returns the outcome of a case under the old runtime, on a restarted copy of its machine that `prepare` has changed.
function comparison.rerun(case, prepare)
  local m = random_log.reloaded(case.before)
  prepare(m)
  local outcome = observe(m, case.entry)
  m.own:close()
  return outcome
end

-- --- the verdict ---

-- Removes from an unpacked value what the rules and `synonyms` leave open.
local function normalize(rules, synonyms, value)
  if type(value) == 'string' and value:find '^[\x82\x83]\xA4code' then value = machine.unpack(value) end -- a flow stores its error packed
  if type(value) == 'string' then
    for pattern, replacement in pairs(synonyms) do value = value:gsub(pattern, replacement) end
  elseif type(value) == 'table' then
    for key, field in pairs(value) do value[key] = normalize(rules, synonyms, field) end
    if synonyms[value.code] then return { code = value.code } end
    local is_error = type(value.code) == 'string' and value.code:find '^[%u_]+$' and type(value.message) == 'string'
    if is_error and rules.may_reword then value.message = nil end
  end
  return value
end

local function is_same_value(rules, synonyms, expected, actual)
  if expected == actual then return true end
  if not expected or not actual then return false end
  if not rules.may_reword and not synonyms then return false end
  local function decode(bytes) return normalize(rules, synonyms or {}, (machine.unpack_all(bytes))) end
  return is_equal(decode(expected), decode(actual))
end

local function is_same_row(rules, key, expected, new)
  local expected_row = expected.rows[key]
  local new_row = new.rows[key]
  if expected_row ~= new_row and rules.comparable_row then
    expected_row = expected_row and rules.comparable_row(key, expected_row)
    new_row = new_row and rules.comparable_row(key, new_row)
  end
  return is_same_value(rules, expected.synonyms, expected_row, new_row)
end

-- Returns the first difference between two outcomes, or nil.
local function difference(rules, expected, new)
  if expected.ok ~= new.ok or not is_same_value(rules, expected.synonyms, expected.answer, new.answer) then
    return ('the answer is %s %q, not %s %q'):format(new.ok, new.answer, expected.ok, expected.answer)
  end
  if not is_same_value({}, expected.synonyms, expected.events, new.events) then
    return ('the events are %q, not %q'):format(new.events, expected.events)
  end
  for _, rows in ipairs { expected.rows, new.rows } do
    for key in next, rows do
      if not is_same_row(rules, key, expected, new) then
        return ('the row %q is %q, not %q'):format(key, tostring(new.rows[key]), tostring(expected.rows[key]))
      end
    end
  end
  if rules.may_charge_less and new.charge < expected.charge then return nil end
  if new.charge ~= expected.charge then return ('the charge is %d, not %d'):format(new.charge, expected.charge) end
end

comparison.difference = difference

local function expect(case, exceptions)
  local expected = comparison.rerun(case, function(m)
    for _, exception in ipairs(exceptions) do
      if exception.prepare then exception.prepare(m, case) end
    end
  end)
  for _, exception in ipairs(exceptions) do
    if exception.amend then exception.amend(expected, case) end
    expected.charge = expected.charge + (exception.extra_units or 0)
    for pattern, replacement in pairs(exception.synonyms or {}) do
      expected.synonyms = expected.synonyms or {}
      expected.synonyms[pattern] = replacement
    end
  end
  return expected
end

-- Returns the set of the names of the exceptions that explain an outcome, or nil and its differences. An entry may need several, so it
-- tries each combination of those that apply, after all of its subsets.
local function explain(rules, case, new)
  local combinations = { {} }
  local differences = { difference(rules, case.old, new) }
  if #differences == 0 then return {} end
  for _, exception in ipairs(rules.exceptions) do
    if exception.applies(case, new) then
      for i = 1, #combinations do
        local combination = copy_of(combinations[i])
        table.insert(combination, exception)
        table.insert(combinations, combination)
      end
    end
  end
  for i = 2, #combinations do
    local names, set = {}, {}
    for _, exception in ipairs(combinations[i]) do
      table.insert(names, exception.name)
      set[exception.name] = true
    end
    local title = table.concat(names, ', and ')
    case.expected[title] = case.expected[title] or expect(case, combinations[i])
    local why = difference(rules, case.expected[title], new)
    if not why then return set end
    table.insert(differences, ('as %s: %s'):format(title, why))
  end
  return nil, table.concat(differences, '\n')
end

-- --- reworded errors of timers ---
--
-- A failed timer or hook stores its error. Near state_bytes, the length of the message decides whether the timer is kept, where the entry
-- ends, and how much space the next timer finds. So the old runtime runs the entry again, and only the timers that fail even without the
-- limit follow the new rules. They are rolled back, so they leave only their errors and charges, which are compared without the limit.

local before_part -- called before each timer or hook of a machine that has PART_HOOK

-- A callback cannot take structs by value, so it ignores its arguments.
local PART_HOOK = core.ffi.cast('void (*)(void)', function() before_part() end)

local function watch_parts(m, callback)
  before_part = callback
  m.m.part_runs = core.ffi.cast('void *', PART_HOOK)
end

local function lift_limit(m) m.m.limits.state_bytes = 0 end

-- Returns the outcome of the old runtime without state_bytes, and for each of its timers and hooks whether it has failed.
local function run_unlimited(case)
  local m = random_log.reloaded(case.before)
  local failures = {} -- before each part, and at the end
  local function count_failures() table.insert(failures, C.host_counter(m.m.tree, 'failed')) end
  lift_limit(m)
  watch_parts(m, count_failures)
  local outcome = observe(m, case.entry)
  count_failures()
  m.own:close()
  local has_failed = {}
  for part = 1, #failures - 1 do has_failed[part] = failures[part + 1] > failures[part] end
  return outcome, has_failed
end

-- The `prepare` of such an exception.
function comparison.reword_failures(m, case)
  local _, has_failed = run_unlimited(case)
  local old = m.m.limits.runtime
  local part = 0
  watch_parts(m, function()
    part = part + 1
    local runtime = has_failed[part] and old + 1 or old
    m.m.limits.runtime = runtime
    m.m.vm.load_rules = runtime
    m.m.vm.declare_rules = runtime
  end)
end

-- The `applies` of such an exception: without the limit, the entry stores other messages, but differs in nothing else.
---@param case comparison.case
---@param allowed { may_reword?: boolean, may_charge_less?: boolean, synonyms?: table<string, string> }
---@return boolean
function comparison.rewords_failures(case, allowed)
  if case.entry.kind ~= C.ENTRY_DUE then return false end
  local old = run_unlimited(case)
  local reworded = comparison.rerun(case, function(m)
    lift_limit(m)
    comparison.reword_failures(m, case)
  end)
  old.synonyms = allowed.synonyms
  return not is_equal(old.rows, reworded.rows) and not difference(allowed, old, reworded)
end

-- --- logs ---

local function copy_host_row(from, to, kind, name)
  local value = core.ffi.new 'struct slice'
  if C.host_get(from.m.tree, kind, core.slice(name), NO_TEXT, value) then
    C.host_put(to.m.tree, kind, core.slice(name), NO_TEXT, value)
  else
    C.host_del(to.m.tree, kind, core.slice(name), NO_TEXT)
  end
end

-- Returns a copy of a machine under the new runtime. An entry RUNTIME would take the index of the entry that is to be compared.
local function raised(rules, m)
  local copy = random_log.reloaded(m)
  local payload = machine.pack(rules.old + 1)
  assert(C.machine_raise_runtime(copy.m, core.slice(payload)) == C.VM_OK)
  -- Each raise restarts the time for which the founding members count as steady.
  copy_host_row(m, copy, C.HOST_MEMBERSHIP, 'steady')
  for _, name in ipairs(rules.raised_counters or {}) do copy_host_row(m, copy, C.HOST_COUNTERS, name) end
  C.tree_commit(copy.m.tree)
  return copy
end

local function make_log(rules, seed, length)
  progress.step(('seed %d of runtime %d'):format(seed, rules.old + 1))
  local options = { runtime = rules.old, without_messages = rules.may_reword, with_changed_forms = rules.with_changed_forms }
  return random_log.make(seed, length, options)
end

-- Applies the entries before `index` that a machine lacks, and returns the entry at `index`.
local function advance(m, log, index)
  for _, entry in ipairs(log) do
    if entry.index == index then return entry end
    if entry.index > m.index then random_log.apply(m, entry) end
  end
  error('the log has no entry ' .. index)
end

-- Compares one query of each mount on two machines with the same rows. The exceptions for entries apply to queries too.
local function compare_queries(rules, seed, m, copy)
  local number = m.index / QUERY_INTERVAL % services.FUNCTIONS + 1
  for _, mount in ipairs(services.MOUNTS) do
    local entry = { query = ('%s.q%d'):format(mount, number) }
    local case = { entry = entry, before = m, old = observe(m, entry), expected = {} }
    local names, why = explain(rules, case, observe_new(rules, copy, entry))
    assert(names, ('seed %d, query %s after index %d: %s'):format(seed, entry.query, m.index, why))
  end
end

-- Raises if an entry or a query of this seed's log differs without an exception. Adds the states and exceptions that it reaches to `counts`.
function comparison.compare_log(rules, seed, counts)
  local log = make_log(rules, seed, comparison.ENTRIES)
  local m = random_log.new_machine()
  local before = random_log.new_machine() -- catches up only at a difference, which is cheaper than a copy for each entry
  local copy
  for _, entry in ipairs(log) do
    local is_left_out = rules.is_left_out and rules.is_left_out(entry)
    local is_in_step = false
    if m.m.limits.runtime < rules.old or is_left_out then
      random_log.apply(m, entry)
    else
      copy = copy or raised(rules, m)
      if m.index % QUERY_INTERVAL == 0 then compare_queries(rules, seed, m, copy) end
      local old = observe(m, entry)
      local new = observe_new(rules, copy, entry)
      if difference(rules, old, new) then
        advance(before, log, entry.index)
        local names, why = explain(rules, { entry = entry, before = before, old = old, expected = {} }, new)
        assert(names, ('seed %d, index %d, kind %d: %s'):format(seed, entry.index, entry.kind, why))
        reached.count(counts, names)
      end
      reached.count(counts, entry.reached)
      is_in_step = is_equal(old.rows, new.rows)
    end
    if copy and not is_in_step then
      copy.own:close()
      copy = nil
    end
  end
  for _, one in ipairs { m, before, copy } do one.own:close() end
end

-- Fails unless so many logs have reached every state often, and needed each exception seldom.
function comparison.assert_coverage(rules, counts, logs)
  local states = {}
  for _, name in ipairs(reached.names(rules.old)) do
    if not (rules.left_out_states or {})[name] then table.insert(states, name) end
  end
  reached.assert_often(counts, states, logs / 6)
  for _, exception in ipairs(rules.exceptions) do
    assert((counts[exception.name] or 0) < logs * comparison.ENTRIES / 20, 'too frequent: ' .. exception.name)
  end
end

-- --- the test of the comparison ---

local function last_key(rows)
  local last = ''
  for key in next, rows do
    if key > last then last = key end
  end
  return last
end

local FALSE = machine.pack 'falsified'

local FALSIFICATIONS = {
  ['success'] = function(new) new.ok = not new.ok end,
  ['answer'] = function(new) new.answer = new.answer .. FALSE end,
  ['event'] = function(new) new.events = new.events .. FALSE end,
  ['row'] = function(new) new.rows[last_key(new.rows)] = FALSE end,
  ['insertion of a row'] = function(new) new.rows[last_key(new.rows) .. 'x'] = FALSE end,
  ['deletion of a row'] = function(new) new.rows[last_key(new.rows)] = nil end,
  ['charge'] = function(new, rules, old)
    if rules.may_charge_less then -- the expected charge is then only an upper bound
      local exception = rules.exceptions[1] or {}
      new.charge = math.max(old.charge, new.charge) + (exception.extra_units or 2 * C.BUDGET_STEP)
    end
    new.charge = new.charge + 1
  end,
}

-- Returns the machine before an example's entry, and that entry.
local function set_up(rules, example)
  if example.service then
    local m = machine.new { runtime = rules.old, x = example.service }
    assert(m:entry(C.ENTRY_LIMIT, machine.pack { 'budget', 100000 })) -- as in generated logs
    local entry = { term = 1, now = m.now + 1, kind = C.ENTRY_COMMAND, payload = machine.pack 'x.run' .. machine.pack {} }
    if example.free_bytes then
      m:cost 'x.run'
      local state_bytes = tonumber(m:status().footprint) + example.free_bytes
      assert(m:entry(C.ENTRY_RUNTIME, machine.pack(rules.old) .. machine.pack(state_bytes)))
      entry.kind = C.ENTRY_DUE
      entry.payload = ''
    end
    entry.index = m.index + 1
    return m, entry
  end
  local m = random_log.new_machine()
  return m, advance(m, make_log(rules, example.seed, example.index), example.index)
end

-- Checks that the entry `example` passes only with this exception, if one is given, and fails once any part of its outcome is falsified.
function comparison.assert_falsified_fails(rules, example, exception)
  rules = copy_of(rules)
  rules.exceptions = { exception }
  local m, entry = set_up(rules, example)
  local before = random_log.reloaded(m)
  local case = { entry = entry, before = before, old = observe(m, entry), expected = {} }
  local copy = raised(rules, before)
  local new = observe_new(rules, copy, entry)
  local names = assert(explain(rules, case, new))
  assert(not exception or next(names), 'the example no longer needs its exception; to find another, run more seeds without the exception')
  for part, falsify in pairs(FALSIFICATIONS) do
    local falsified = copy_of(new)
    falsified.rows = copy_of(new.rows)
    falsify(falsified, rules, case.old)
    assert(not explain(rules, case, falsified), ('a falsified %s passes'):format(part))
  end
  for _, one in ipairs { m, before, copy } do one.own:close() end
end

-- Returns how an example's outcome differs once `prepare` has changed the raised copy, or nil if the exceptions explain it.
---@param rules comparison.rules
---@param example comparison.example
---@param prepare fun(copy: table)
---@return string?
function comparison.unexplained(rules, example, prepare)
  local m, entry = set_up(rules, example)
  local before = random_log.reloaded(m)
  local copy = raised(rules, before)
  prepare(copy)
  local case = { entry = entry, before = before, old = observe(m, entry), expected = {} }
  local _, why = explain(rules, case, observe_new(rules, copy, entry))
  for _, one in ipairs { m, before, copy } do one.own:close() end
  return why
end

-- Declares the cases that every runtime has. `tag` ends the titles of the cases that apply the logs.
---@param rules comparison.rules
---@param tag? string
function comparison.declare_cases(rules, tag)
  local busted = require 'busted'
  local first, last, is_enough = seeds.covering(LOGS)
  local counts = {}
  busted.after_each(function() C.machine_sweep_rows = C.MACHINE_SWEEP_ROWS end)

  busted.it(('gives the answers, errors, events, rows and charges of runtime %d%s'):format(rules.old, tag or ''), function()
    for seed = first, last do comparison.compare_log(rules, seed, counts) end
  end)

  local coverage = is_enough and busted.it or busted.pending
  coverage('was compared in every state often, and seldom excused' .. (tag or ''), function()
    comparison.assert_coverage(rules, counts, last - first + 1)
  end)

  busted.it('fails with a falsified outcome of an ordinary entry', function()
    comparison.assert_falsified_fails(rules, rules.ordinary or { seed = 2, index = 7 })
  end)

  for _, exception in ipairs(rules.exceptions) do
    busted.it('fails with a falsified outcome of ' .. exception.name, function()
      comparison.assert_falsified_fails(rules, exception.example, exception)
    end)
  end
end

return comparison
