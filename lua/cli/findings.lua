-- cli/findings.lua: shows what differs between the two machines of a pair (tools/native/pair.lua), as text and as JSON.
local escape, log, wire = require 'internal.escape', require 'cli.log', require 'tidelock.wire'
local packed, time_text = require 'tools.packed', require 'internal.time_text'

local findings = {}

local ROWS_TOLD = 20 -- of each map, as text
local CONTEXT_BYTES = 60 -- of a long value, before the first byte that differs
local TASK_INPUT, TASK_RESULT = 2, 5 -- in the row of a task (src/script/work/tasks.lua)

local json = log.json
local function unpacked(bytes) return (select(2, wire.unpack(wire.rough(bytes)))) end

--- Returns the code of a side's error; nil: it has not failed.
function findings.code(side) return side and side.failed and unpacked(side.value).code or nil end

--- True if a finding is about a row in which tidelock keeps tasks or flows.
function findings.is_internal(finding) return finding.map ~= nil and finding.map:find '%._' ~= nil end

findings.REPORTS_NOTE = 'note: reports of workers had other answers. Tasks are numbered in order, so with one more or less, later reports '
  .. 'miss their tasks, and unrelated flows and rows can differ too'

--- True if a difference is in the answer to a worker's report.
---@param difference { kind: string, payload: string }
---@return boolean
function findings.is_of_report(difference)
  local verb = log.describe(difference.kind, difference.payload):match '^[^.%s]+%.[^.%s]+%.(%l+) '
  return verb == 'report' or verb == 'exchange'
end

local absent = { row = 'no row', timer = 'no such timer', events = 'no events', failure = 'no failure', code = 'no code' }

--- Returns the packed value that a packed string holds; any other value stays.
---@param bytes string
---@return string
local function unwrap(bytes)
  local inner = unpacked(bytes)
  return type(inner) == 'string' and wire.pack_json(inner) and inner or bytes
end

--- Rows of tasks and flows hold the service's values as strings of MessagePack, which JSON would show as base64.
---@param bytes string such a row
---@return string row with those values in their place
local function readable_work(bytes)
  local row, parts = unpacked(bytes), wire.parts(bytes)
  if not parts then return unwrap(bytes) end
  if row[1] ~= nil then
    for _, at in ipairs { TASK_INPUT, TASK_RESULT } do parts[at] = parts[at] and unwrap(parts[at]) end
    return packed.list(#parts, parts)
  end
  local fields = {}
  for at = 1, #parts, 2 do
    local name = unpacked(parts[at])
    fields[name] = (name == 'result' or name == 'error') and unwrap(parts[at + 1]) or parts[at + 1]
  end
  return packed.map(fields)
end

local function value_text(finding, side)
  if not side then return absent[finding.what] end
  if side.failed then
    local err = unpacked(side.value)
    return ('%s: %s%s'):format(err.code, err.message or '', err.data ~= nil and ' ' .. json(err.data) or '')
  end
  return findings.is_internal(finding) and wire.pack_json(readable_work(side.value)) or wire.pack_json(side.value)
end

--- Drops the common beginning of two texts, if they would otherwise be cut before they differ.
---@param was string
---@param with string
---@return string was, string with
local function from_difference(was, with)
  if was == with or log.cut(was) ~= log.cut(with) then return was, with end
  local at = 1
  while was:byte(at) == with:byte(at) do at = at + 1 end
  local first = was:find('[^\128-\191]', at - CONTEXT_BYTES) or at
  return '...' .. was:sub(first), '...' .. with:sub(first)
end

local function deadline_text(finding, side)
  if not side or side.failed or not side.at then return '' end
  return (finding.what == 'timer' and ' at ' or ' until ') .. time_text(side.at)
end

local function heading(finding)
  if finding.what == 'id' then return 'the last ctx.id of ' .. finding.mount end
  if finding.what == 'code' then return 'the code of ' .. finding.mount end
  if finding.what ~= 'row' then return finding.what end
  return ('%s %s %s%s'):format(findings.is_internal(finding) and 'internal row' or 'row', finding.map, log.cut(wire.pack_json(finding.key)),
    finding.since and (', since entry %.0f'):format(finding.since) or '')
end

--- Returns the lines of a finding.
---@param other string the word for the other machine's side: 'with' or 'without'
---@param bare? boolean without a heading
function findings.text(finding, indent, other, bare)
  local sides = ('%s%-' .. #other .. 's %s\n'):rep(2)
  local inner = bare and indent or indent .. '  '
  local was, with = from_difference(value_text(finding, finding.was), value_text(finding, finding.with))
  return (bare and '' or indent .. escape.line(heading(finding)) .. '\n') .. sides:format(inner, 'was',
    log.line(was) .. deadline_text(finding, finding.was), inner, other, log.line(with) .. deadline_text(finding, finding.with))
end

local function side_json(finding, side)
  if not side then return 'null' end
  local when = side.at and (',"%s":%.0f'):format(finding.what == 'timer' and 'at' or 'expires', side.at) or ''
  return ('{"%s":%s%s}'):format(side.failed and 'error' or 'value', log.packed_json(side.value), when)
end

--- Returns a finding as a JSON object, with whole values. `other` names the field of the other machine's side.
function findings.json(finding, other)
  return ('{"differs":"%s"%s%s%s,"was":%s,"%s":%s}'):format(finding.what,
    finding.map and (',"map":%s,"key":%s'):format(json(finding.map), log.packed_json(finding.key)) or '',
    finding.mount and ',"mount":' .. json(finding.mount) or '', finding.since and (',"since":%.0f'):format(finding.since) or '',
    side_json(finding, finding.was), other, side_json(finding, finding.with))
end

--- Prints the rows and timers in which the two states differ at the end of a replay. As text, it prints the first of each map.
---@return integer rows
---@return integer timers
function findings.print_states(pair, as_json, other, cli)
  local counts, places, sums = {}, {}, { row = 0, timer = 0 }
  pair:compare_states(function(finding)
    local place = finding.map and 'rows of ' .. finding.map or 'timers'
    if not counts[place] then places[#places + 1] = place end
    counts[place], sums[finding.what] = (counts[place] or 0) + 1, sums[finding.what] + 1
    if as_json then io.stdout:write(findings.json(finding, other), '\n')
    elseif counts[place] <= ROWS_TOLD then io.stdout:write(findings.text(finding, '', other)) end
  end)
  for _, place in ipairs(as_json and {} or places) do
    if counts[place] > ROWS_TOLD then
      io.stdout:write(('%s more %s differ; --json prints all\n'):format(cli.thousands(counts[place] - ROWS_TOLD), place))
    end
  end
  io.stdout:flush()
  return sums.row, sums.timer
end

return findings
