-- spec/support/reached.lua: the states that a generated log must reach often, or the specs that use it prove little.
local core = require 'spec.support.core'
local C = require 'spec.support.vm_internals'
core.load('rows/host_rows.h', 'wire/entry.h')

local reached = {}

local key, value = core.ffi.new 'struct slice', core.ffi.new 'struct slice'

-- Returns all rows of a machine, the host's too, as { [key] = bytes }.
function reached.rows(m)
  local rows, cursor = {}, C.tree_cursor_open(m.m.tree, core.slice '', core.slice '', false)
  while C.tree_cursor_next(cursor, key, value) do rows[core.text(key)] = core.text(value) end
  C.tree_cursor_close(cursor)
  return rows
end

--- Whether a row belongs to the kept history of a flow (src/rows/flow_histories.h).
function reached.is_history(row_key) return row_key:find('\0\0\0\11\4history', 1, true) == 1 end

-- Returns the number of a row's map, or its kind if it is a row of the host.
function reached.map_of(row_key) return C.row_number(core.slice(row_key)) end

-- Whether the machine has this row of a deploy in progress. src/machine/code/README.md says which phase has which rows.
local function has_deploy_row(m, name)
  return C.host_get(m.m.tree, C.HOST_MIGRATION, core.slice(name), core.ffi.new 'struct slice', value)
end

-- Returns the phase that the next MIGRATE entry continues, or nil.
local function deploy_phase(m, status)
  if not status.migrating then return m.m.sweep.waits and 'cleanup' or status.waiting and 'wait' or nil end
  if has_deploy_row(m, 'back') then return 'rollback' end
  if has_deploy_row(m, 'check') then return 'check' end
  return has_deploy_row(m, 'indexed') and 'build' or 'migrate'
end

-- Returns what the states below need to know of a machine between two entries.
function reached.look(m)
  local status, waiting = m:status(), m.m.waiting
  local look = { rows = reached.rows(m), migrates = status.migrating, timers_failed = status.timers_failed, catalog = m.m.catalog_version }
  look.phase = deploy_phase(m, status)
  if status.waiting then
    local mount = m.m.vm.waiting ~= nil and m.m.vm.waiting.mount or nil
    look.waiting = { mount = core.ffi.string(waiting.mount), position = core.buffer_text(waiting.position), maps = {} }
    look.waiting.has_constants = mount.names_hash ~= 0
    for i = 0, tonumber(mount.maps_count) - 1 do look.waiting.maps[mount.maps[i].number] = mount.maps[i].indexes_count > 0 end
  end
  return look
end

local function is_converted(bytes) return bytes:find '\x93\xA2\1v[\x90-\x9F]' ~= nil end -- script/host/graph.h

-- Whether a row is in the indexes that a waiting version has built so far.
local function is_indexed(waiting, row_key) return waiting.maps[reached.map_of(row_key)] and row_key <= waiting.position end

local function has_row(look, test)
  for row_key, bytes in next, look.rows do
    if test(row_key, bytes) then return true end
  end
  return false
end

local function step_of(phase)
  return function(before, _, entry) return before.phase == phase and entry.kind == C.ENTRY_MIGRATE end
end

-- Each test gets the looks before and after an entry, the entry, and its error or nil.
local STATES = {
  ['a waiting version with constants'] = function(_, after) return after.waiting and after.waiting.has_constants end,
  ['a waiting version without constants'] = function(_, after) return after.waiting and not after.waiting.has_constants end,
  -- history_spec.lua restarts a machine before each entry.
  ['a restart between two steps of a build'] = function(before, after)
    return before.waiting and after.waiting and before.waiting.position ~= '' and before.waiting.position ~= after.waiting.position
  end,
  ['a restart after a waiting version without constants has read a converted row'] = function(before, after, entry)
    local waiting = before.waiting
    if not waiting or waiting.has_constants or not after.waiting or entry.kind ~= C.ENTRY_MIGRATE then return false end
    return has_row(before, function(row_key, bytes) return is_indexed(waiting, row_key) and is_converted(bytes) end)
  end,
  ['a write that a waiting version follows'] = function(before, after)
    return before.waiting
      and has_row(after, function(row_key, bytes) return is_indexed(before.waiting, row_key) and bytes ~= before.rows[row_key] end)
  end,
  ['a switch to a version that has waited'] = function(before, after) return before.waiting and after.catalog ~= before.catalog end,
  ['a migration in steps'] = function(before, _, entry) return before.migrates and entry.kind == C.ENTRY_MIGRATE end,
  ['a step of the phase migrate'] = step_of 'migrate',
  ['a step of the phase cleanup'] = step_of 'cleanup',
  ['a switch at a DEPLOY entry'] = function(before, after, entry)
    local is_deploy = entry.kind == C.ENTRY_DEPLOY and not entry.payload:find('\xA8undeploy', 1, true)
    return is_deploy and after.catalog ~= before.catalog
  end,
  ['a command that stores a converted row'] = function(before, after, entry)
    return entry.kind == C.ENTRY_COMMAND
      and has_row(after, function(row_key, bytes) return bytes ~= before.rows[row_key] and is_converted(bytes) end)
  end,
  ['a row that stores an alias'] = function(before, after)
    local function stores_alias(row_key, bytes) return bytes ~= before.rows[row_key] and bytes:find '%%const.DEFAULTS%.kind' end
    return has_row(after, stores_alias)
  end,
  ['a refused deploy'] = function(_, _, entry, err) return entry.kind == C.ENTRY_DEPLOY and err end,
  ['a failed timer'] = function(before, after) return after.timers_failed > before.timers_failed end,
  ['a call that exceeds its budget'] = function(_, _, _, err) return err and err.code == 'BUDGET' end,
}

-- Whether an error is the refusal of a deploy that would change what a stored name means.
function reached.is_about_moved_name(err) return err.code == 'CONFLICT' and err.message:find 'what they mean from now on' ~= nil end

-- Whether an entry deploys a module with the field `was`.
function reached.declares_was(entry)
  return entry.kind == C.ENTRY_DEPLOY and entry.payload:find 'm%.was = {' and not entry.payload:find 'm%.was = nil, nil'
end

local STATES_OF_RUNTIME_6 = {
  ['a deploy that is refused for a moved name'] = function(_, _, _, err) return err and reached.is_about_moved_name(err) end,
  ['an accepted deploy with `was`'] = function(_, _, entry, err) return not err and reached.declares_was(entry) end,
}

-- random_log.lua aims at these only from runtime 7 on.
local STATES_OF_RUNTIME_7 = {
  ['a step of the phase build'] = step_of 'build',
  ['a step of the phase check'] = step_of 'check',
  ['a step of the phase rollback'] = step_of 'rollback',
}

local function accepts(verb)
  return function(_, _, entry, err) return entry.kind == C.ENTRY_COMMAND and not err and entry.payload:find('.job.' .. verb, 1, true) end
end

local STATES_OF_RUNTIME_10 = {
  ['an exchange'] = accepts 'exchange',
  ['a report of progress'] = accepts 'progress',
  ['a task that waits with a priority or a group'] = function(_, after)
    return has_row(after, function(row_key) return row_key:find('\4queued\0', 1, true) end)
  end,
}

local BY_RUNTIME = { STATES, [6] = STATES_OF_RUNTIME_6, [7] = STATES_OF_RUNTIME_7, [10] = STATES_OF_RUNTIME_10 }

-- Returns the names of the states that a log of this runtime can reach.
function reached.names(runtime)
  local names = {}
  for since, states in pairs(BY_RUNTIME) do
    for name in pairs(runtime >= since and states or {}) do table.insert(names, name) end
  end
  return names
end

-- Returns the set of the states that an entry has reached.
function reached.states(before, after, entry, err)
  local states = {}
  for _, tests in pairs(BY_RUNTIME) do
    for name, test in pairs(tests) do states[name] = test(before, after, entry, err) and true or nil end
  end
  return states
end

-- Adds a set of states to their counts.
function reached.count(counts, states)
  for name in pairs(states) do counts[name] = (counts[name] or 0) + 1 end
end

-- Fails unless each of the names has at least this count. With SEEDS, it prints all counts.
function reached.assert_often(counts, names, least)
  local rare, all = {}, {}
  for _, name in ipairs(names) do
    if (counts[name] or 0) < least then table.insert(rare, name) end
  end
  for name, count in pairs(counts) do table.insert(all, ('%6d  %s'):format(count, name)) end
  table.sort(all)
  local summary = '\n' .. table.concat(all, '\n')
  if os.getenv 'SEEDS' then print(summary) end
  assert(#rare == 0, ('reached fewer than %d times: %s; the counts are%s'):format(least, table.concat(rare, '; '), summary))
end

return reached
