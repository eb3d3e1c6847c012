-- cli/work_text.lua: describes tasks and flows, for the commands tasks, status, doctor and undeploy. Only work.print escapes the lines.
local client, sorted, wire = require 'tidelock.client', require 'internal.names'.sorted, require 'tidelock.wire'
local escape = require 'internal.escape'

---@class cli.work_counts the answer of MOUNT.tasks.counts
---@field held boolean
---@field tasks table<string, table<string, integer>> by name, then by state
---@field flows { open: integer, failed: integer }
---@field outcomes? table<string, { late: integer, unknown: integer }> by name
---@field waits? table<string, string> by name, why the whole task waits
---@field endings? { error: integer, unhandled: integer } of the ended flows that are still kept

local work = {}

local STATES = { 'ready', 'delayed', 'running', 'finishing', 'failed' }
local NAMED_MAX = 3 -- failed tasks, and failed flows, that status and doctor name for each service
local NAMING_MS = 1000
local WAITS = { paused = 'paused by an operator', running = 'at its limit of running tasks', per_minute = 'at its limit per minute' }

---@param lines string[]
function work.print(lines)
  for _, line in ipairs(lines) do io.stdout:write(escape.line(line), '\n') end
end

---@param prefix string
---@param reason? string may be one of a later version
---@return string
local function why(prefix, reason) return reason and prefix .. (WAITS[reason] or reason) or '' end

--- Names the states whose count is not 0, including those of a later version.
---@param counts? table<string, integer>
---@param shown? string[] states to leave out
---@return string
local function unusual(counts, shown)
  local text, is_shown = '', {}
  counts = counts or {}
  for _, state in ipairs(shown or {}) do is_shown[state] = true end
  for _, state in ipairs(sorted(counts)) do
    local count = counts[state]
    if not is_shown[state] and type(count) == 'number' and count > 0 then text = ('%s, %.0f %s'):format(text, count, state) end
  end
  return text
end

--- Returns a line for each kind of task, and one for the flows of each service.
---@param all table<string, cli.work_counts> by mount
---@return string[]
function work.counts(all)
  local lines = {} ---@type string[]
  for _, mount in ipairs(sorted(all)) do
    local counts = all[mount]
    if counts.held then lines[#lines + 1] = ('%s: HELD since a restore; workers get no tasks until --release'):format(mount) end
    for _, name in ipairs(sorted(counts.tasks)) do
      local parts = {} ---@type string[]
      for i, state in ipairs(STATES) do parts[i] = ('%.0f %s'):format(counts.tasks[name][state], state) end
      lines[#lines + 1] = ('%-24s %s'):format(mount .. '.' .. name, table.concat(parts, ', '))
        .. unusual(counts.tasks[name], STATES) .. unusual((counts.outcomes or {})[name]) .. why('; ', (counts.waits or {})[name])
    end
    lines[#lines + 1] = ('%-24s %.0f open, %.0f failed'):format(mount .. ' flows', counts.flows.open, counts.flows.failed)
      .. unusual(counts.flows, { 'open', 'failed' }) .. unusual(counts.endings)
  end
  return lines
end

---@param value any
---@return string
local function json(value) return wire.pack_json(wire.pack(value)) end

---@param ms number
---@return string
local function date(ms) return os.date('!%Y-%m-%d %H:%M:%S UTC', ms / 1000) --[[@as string]] end

--- Joins the parts of a line with those of the fields that the row has, and with its error.
---@param parts string[]
---@param row table<string, any>
---@param fields string[]
---@return string
local function join(parts, row, fields)
  for _, field in ipairs(fields) do parts[#parts + 1] = row[field] ~= nil and field .. ' ' .. json(row[field]) or nil end
  if row.error then parts[#parts + 1] = ('%s: %s'):format(row.error.code, row.error.message or '') end
  if row.kind == 'task' and row.error and row.error.definite == false then parts[#parts + 1] = '(the outcome is unknown)' end
  return table.concat(parts, '  ')
end

--- Says what a task or flow waits for, or else names a flow's last step.
---@param row table<string, any>
---@return string?
local function waiting(row)
  if row.waits then return why(row.waits_on == 'group' and 'waits: its group is ' or 'waits: the whole task is ', row.waits) end
  if row.awaits then return 'waits for the signal ' .. table.concat(row.awaits, ' or ') .. (row.due and ' until ' .. date(row.due) or '') end
  if row.tasks then return ('waits for the task%s %s'):format(row.tasks[2] and 's' or '', table.concat(row.tasks, ', ')) end
  if row.due and row.due > row.since then return 'sleeps until ' .. date(row.due) end
  if row.waits_for then return ('has lost leases, so it waits to run alone after task %.0f'):format(row.waits_for) end
  return row.step and 'step ' .. json(row.step)
end

--- Describes a row of MOUNT.tasks.list.
---@param row table<string, any>
---@return string
function work.row(row)
  local state = row.state
  if row.reopened then state = state .. ', reopened' end
  if row.cancelled then state = state .. (state == 'running' and ', told to stop' or ', being cancelled') end
  if row.kept == false then state = state .. ', history gone' end
  local kind = type(row.id) == 'string' and 'flow ' or 'task '
  local parts = { kind .. json(row.id), row.name, state, 'since ' .. date(row.since), waiting(row) }
  for _, signal in ipairs(row.unhandled or {}) do parts[#parts + 1] = ('unhandled signal %s %s'):format(signal.name, json(signal.value)) end
  return join(parts, row, { 'priority', 'group', 'attempts', 'key', 'flow', 'version', 'restarts', 'input', 'result' })
end

--- Describes a row of MOUNT.tasks.groups.
---@param row table<string, any>
---@return string
function work.group(row)
  local counts = ('%-24s %.0f ready, %.0f running'):format(row.group and 'group ' .. json(row.group) or 'whole task', row.ready, row.running)
  return counts .. (next(row.limits) and '; limits ' .. json(row.limits) or '') .. why('; ', row.waits)
end

---@param mount string
---@param kept integer
---@param lost integer
---@return string
function work.timer_counts(mount, kept, lost)
  return ('%-24s %.0f failed'):format(mount .. ' timers', kept) .. unusual { lost = lost }
end

--- Describes a row of tidelock.failed_timers.
---@param row internal.failed_timer
---@return string
function work.timer(row)
  return join({ 'timer ' .. json(row.id), row.name, 'failed at ' .. date(row.since), 'failures ' .. json(row.failures),
    'args ' .. wire.pack_json(row.args) }, row, {})
end

---@param row internal.pending_timer
---@return string
function work.pending_timer(row)
  if row.schedule then return join({ 'schedule ' .. json(row.id), row.name, 'next at ' .. date(row.due) }, row, {}) end
  return join({ 'timer ' .. json(row.id), row.name, 'due at ' .. date(row.due), 'args ' .. wire.pack_json(row.args) }, row, {})
end

--- Describes the answer of MOUNT.tasks.show.
---@param shown table<string, any>
---@return string[]
function work.details(shown)
  local lines = { work.row(shown) }
  if shown.error and shown.error.data ~= nil then lines[2] = 'data of the error ' .. json(shown.error.data) end
  for _, step in ipairs(shown.history or {}) do
    local parts = { ('%4d'):format(step.position), step.at and date(step.at) or 'before the upgrade',
      (step.compensates and 'cancel: ' or '') .. step.kind .. (step.kind ~= 'sleep' and step.name and ' ' .. step.name or '') }
    lines[#lines + 1] = join(parts, step, { 'task', 'key', 'signal', 'result' })
  end
  for _, signal in ipairs(shown.signals or {}) do lines[#lines + 1] = ('buffered signal %s %s'):format(signal.name, json(signal.value)) end
  if shown.kept then
    lines[#lines + 1] = 'after --reopen, you can retry or cancel it; if it was cancelled before, only its `cancel` continues, '
      .. 'and the tasks of `run` do not run again'
  elseif shown.kept == false then
    lines[#lines + 1] = 'its input and history are gone: it ended before runtime 8, was too large, or made room for newer ones'
  elseif shown.state == 'ended' then
    lines[#lines + 1] = 'its input and history are gone: only a flow that can be reopened keeps them'
  end
  return lines
end

--- Names the first failed tasks or flows of a problem, with their errors. That needs a leader and the role deploy; otherwise, and for
--- other problems, the result is empty.
---@param node table a node's status
---@param problem cli.problem
---@return string
function work.name_failed(node, problem)
  local mount, name = unpack(problem.subject)
  local filter = ({ tasks_failed = { name = name }, flows_failed = { flows = true } })[problem.code] ---@type table<string, any>?
  local c = filter and node.leader ~= 0 and client.new(node.via or node.address, { timeout = NAMING_MS })
  if not (filter and c) then return '' end
  filter.state, filter.limit = 'failed', NAMED_MAX
  local page, named = c:query(mount .. '.tasks.list', filter), ''
  c:close()
  for _, row in ipairs(page and page.rows or {}) do
    local id = type(row.id) == 'string' and ('%s %s'):format(row.name, json(row.id)) or ('%.0f'):format(row.id)
    named = ('%s; %s %s: %s: %s'):format(named, filter.flows and 'flow' or 'task', id, row.error.code, row.error.message or '')
  end
  return named
end

--- Counts the tasks and the flows that have not ended.
---@param counts cli.work_counts
---@return integer tasks
---@return integer flows
function work.unfinished(counts)
  local tasks = 0
  for _, states in pairs(counts.tasks) do
    for _, state in ipairs(STATES) do tasks = tasks + states[state] end
  end
  return tasks, counts.flows.open + counts.flows.failed
end

return work
