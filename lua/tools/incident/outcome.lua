-- tools/incident/outcome.lua: compares how an incident ended on virtual time with how it ended in the cluster.
--
-- An outcome is { leaders = { ID... }, code = { MOUNT = { version, hash, migration } }, rows = { ['MOUNT.MAP'] = { rows, hash } } }. Each
-- comparison adds lines to a report, and counts what differs. A line says only what was compared.
local escape, wire = require 'internal.escape', require 'tidelock.wire'

local outcome = {}

local EXAMPLES = 5 -- requests that differ are named up to this number

-- Reads the code of an outcome from `service` of a status. migration: how many steps the one in progress has made
function outcome.code(service)
  local code, migration = {}, service.migration or {}
  for mount, one in pairs(service.mounts or {}) do
    code[mount] = { version = one.version, hash = one.hash, migration = migration.mount == mount and migration.steps or nil }
  end
  return code
end

local function names(a, b)
  local list = {}
  for name in pairs(a) do list[#list + 1] = name end
  for name in pairs(b) do if a[name] == nil then list[#list + 1] = name end end
  table.sort(list)
  return list
end

local function add(report, verdict, what, format, ...)
  report[#report + 1] = ('%-10s %-9s %s'):format(verdict, what, escape.line(format:format(...)))
  if verdict == 'DIFFERS' then report.differences = report.differences + 1 end
end

local function compare_leaders(report, was, is)
  was, is = table.concat(was, ', '), table.concat(is, ', ')
  if was == is then add(report, 'same', 'leaders', '%s', was) else add(report, 'DIFFERS', 'leaders', '%s; recorded: %s', is, was) end
end

local function code_text(one)
  if not one then return 'is not there' end
  return ('is at version %s%s'):format(one.version, one.migration and (', and its migration at step %d'):format(one.migration) or '')
end

local function compare_code(report, was, is)
  for _, mount in ipairs(names(was, is)) do
    local old, new = code_text(was[mount]), code_text(is[mount])
    if old ~= new then add(report, 'DIFFERS', 'code', '%s %s; recorded: it %s', mount, new, old)
    elseif was[mount].hash ~= is[mount].hash then add(report, 'DIFFERS', 'code', '%s %s as recorded, with another text', mount, new)
    else add(report, 'same', 'code', '%s %s', mount, new) end
  end
end

local function rows_text(count) return ('%d row%s'):format(count, count == 1 and '' or 's') end

local function compare_rows(report, was, is)
  local rows, maps, before = 0, 0, report.differences
  for _, map in ipairs(names(was, is)) do
    local old, new = was[map] or { rows = 0 }, is[map] or { rows = 0 }
    if old.rows ~= new.rows then add(report, 'DIFFERS', 'rows', '%s has %s; recorded: %d', map, rows_text(new.rows), old.rows)
    elseif old.hash ~= new.hash then
      add(report, 'DIFFERS', 'rows', '%s has %s, as many as recorded, but other keys or values (times and random numbers are others here)', map,
        rows_text(new.rows))
    else rows, maps = rows + old.rows, maps + 1 end
  end
  if maps > 0 or report.differences == before then
    add(report, 'same', 'rows', '%d in %d map%s, by a hash of keys and values', rows, maps, maps == 1 and '' or 's')
  end
end

-- Judges one request. one: how (of the script), code ('ok', an error's, or nil: no answer), definite, value, index. -> a key of `verdicts`
local function judge(one)
  local how = one.how
  if how.failed then
    if one.code == how.failed and (one.index or 0) == 0 then return 'failed' end
    return (one.code == 'ok' or (one.index or 0) > 0) and 'other' or 'failed_otherwise'
  end
  if not one.definite then return 'open' end
  if one.code ~= how.was then return 'other' end
  if one.code ~= 'ok' then return 'refused' end
  local answer = how.packed_answer or how.answer ~= nil and wire.pack(how.answer)
  return not answer and 'ended' or answer == one.value and 'answered' or 'other'
end

local verdicts = {
  { 'answered', 'same', 'of the log gave the recorded answer' },
  { 'ended', 'same', 'of the log succeeded as recorded, by the outcome alone' },
  { 'refused', 'same', 'of the log were refused with the recorded code' },
  { 'failed', 'same', 'failed with the recorded code' },
  { 'failed_otherwise', 'similar', 'failed as recorded, with another code' },
  { 'open', 'unchecked', 'of the log got no definite answer here' },
  { 'other', 'DIFFERS', 'ended otherwise' },
}

local function example(one)
  local how = one.how
  local answer = how.packed_answer or how.answer ~= nil and wire.pack(how.answer)
  local is, was = one.code or 'no answer', how.failed or how.was
  if is == 'ok' and was == 'ok' then is, was = (wire.pack_json(one.value) or '?'):sub(1, 80), wire.pack_json(answer) or '?' end
  return ('%21sat %d ms, %s at node %d: %s'):format('', one.at, escape.line(one.name), how.node, escape.line(is .. '; recorded: ' .. was))
end

local function compare_requests(report, what, list)
  local by = {}
  for _, one in ipairs(list) do
    if one.how.was or one.how.failed then
      local verdict = judge(one)
      by[verdict] = by[verdict] or {}
      table.insert(by[verdict], one)
    end
  end
  for _, verdict in ipairs(verdicts) do
    local found = by[verdict[1]] or {}
    if found[1] then add(report, verdict[2], what, '%d %s', #found, verdict[3]) end
    for i = 1, verdict[2] ~= 'same' and math.min(#found, EXAMPLES) or 0 do report[#report + 1] = example(found[i]) end
    if verdict[2] ~= 'same' and #found > EXAMPLES then report[#report + 1] = ('%21sand %d more'):format('', #found - EXAMPLES) end
  end
end

--- Returns a note if workers have made some of these calls. A task's key is random, so their reports miss the tasks of a replay.
---@param calls { how: tidelock.incident_call }[]
---@return string?
function outcome.tasks_note(calls)
  local tasks = {}
  for _, call in ipairs(calls) do
    local task, verb = call.how.name:match '^([^.]+%.[^.]+)%.(%l+)$'
    if call.how.was == 'ok' and (verb == 'take' or verb == 'report' or verb == 'exchange') then tasks[task] = true end
  end
  if not next(tasks) then return nil end
  return ('the tasks %s cannot be replayed: new ones get other keys, so the reports of workers do not count, and what depends on them differs')
    :format(table.concat(names(tasks, {}), ', '))
end

-- was, is: outcomes; a part that either lacks is not compared. deploys, commands: lists for `judge`. -> the lines, with `differences`
function outcome.compare(was, is, deploys, commands)
  local report = { differences = 0 }
  if was.leaders then compare_leaders(report, was.leaders, is.leaders) end
  compare_requests(report, 'deploys', deploys)
  compare_requests(report, 'commands', commands)
  if not is.rows then add(report, 'unchecked', 'rows', 'no node runs at the end') end
  if was.code and is.code then compare_code(report, was.code, is.code) end
  if was.rows and is.rows then compare_rows(report, was.rows, is.rows) end
  local note = report.differences > 0 and outcome.tasks_note(commands)
  if note then report[#report + 1] = 'note: ' .. escape.line(note) end
  return report
end

return outcome
