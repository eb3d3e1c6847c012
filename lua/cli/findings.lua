-- cli/findings.lua: shows what differs between the two machines of a pair (tools/native/pair.lua), as text and as JSON.
local escape, log, wire = require 'internal.escape', require 'cli.log', require 'tidelock.wire'
local time_text = require 'internal.time_text'

local findings = {}

local ROWS_TOLD = 20 -- of each map, as text

local json = log.json
local function unpacked(bytes) return (select(2, wire.unpack(wire.rough(bytes)))) end

--- Returns the code of a side's error; nil: it has not failed.
function findings.code(side) return side and side.failed and unpacked(side.value).code or nil end

--- True if a finding is about a row in which tidelock keeps tasks or flows.
function findings.is_internal(finding) return finding.map ~= nil and finding.map:find '%._' ~= nil end

local absent = { row = 'no row', timer = 'no such timer', events = 'no events', failure = 'no failure', code = 'no code' }

local function side_text(finding, side)
  if not side then return absent[finding.what] end
  if side.failed then
    local err = unpacked(side.value)
    return log.cut(('%s: %s%s'):format(err.code, err.message or '', err.data ~= nil and ' ' .. json(err.data) or ''))
  end
  local when = side.at and (finding.what == 'timer' and ' at ' or ' until ') .. time_text(side.at) or ''
  return log.cut(wire.pack_json(side.value)) .. when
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
  return (bare and '' or indent .. escape.line(heading(finding)) .. '\n') .. sides:format(inner, 'was',
    escape.line(side_text(finding, finding.was)), inner, other, escape.line(side_text(finding, finding.with)))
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
