-- cli/work_text.lua: describes tasks and flows, for the commands tasks, status, doctor and undeploy. Callers escape the lines.
local client, sorted, wire = require 'tidelock.client', require 'internal.names'.sorted, require 'tidelock.wire'

---@class cli.work_counts the answer of MOUNT.tasks.counts
---@field held boolean
---@field tasks table<string, table<string, integer>> by name, then by state
---@field flows { open: integer, failed: integer }

local work = {}

local STATES = { 'ready', 'delayed', 'running', 'finishing', 'failed' }
local NAMED_MAX = 3 -- failed tasks, and failed flows, that status and doctor name for each service
local NAMING_MS = 1000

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
    end
    lines[#lines + 1] = ('%-24s %.0f open, %.0f failed'):format(mount .. ' flows', counts.flows.open, counts.flows.failed)
  end
  return lines
end

--- Describes a row of MOUNT.tasks.list.
---@param row table<string, any>
---@return string
function work.row(row)
  local is_flow = type(row.id) == 'string'
  local parts = { is_flow and 'flow ' .. wire.pack_json(wire.pack(row.id)) or ('task %.0f'):format(row.id), row.name,
    row.state .. os.date('!  since %Y-%m-%d %H:%M:%S UTC', row.since / 1000) }
  for _, field in ipairs { 'attempts', 'key', 'flow', 'step', 'input', 'result' } do
    if row[field] ~= nil then parts[#parts + 1] = field .. ' ' .. wire.pack_json(wire.pack(row[field])) end
  end
  if row.error then parts[#parts + 1] = ('%s: %s'):format(row.error.code, row.error.message or '') end
  return table.concat(parts, '  ')
end

--- Names the first failed tasks or flows of a problem, with their errors. That needs a leader and the role deploy; otherwise, and for
--- other problems, the result is empty.
---@param node table a node's status
---@param problem cli.problem
---@return string
function work.name_failed(node, problem)
  local mount, name = unpack(problem.subject)
  local filter = ({ tasks_failed = { name = name }, flows_failed = { flows = true } })[problem.code] ---@type table<string, any>?
  local c = filter and node.leader ~= 0 and client.new(node.address, { timeout = NAMING_MS })
  if not (filter and c) then return '' end
  filter.state, filter.limit = 'failed', NAMED_MAX
  local page, named = c:query(mount .. '.tasks.list', filter), ''
  c:close()
  for _, row in ipairs(page and page.rows or {}) do
    local id = type(row.id) == 'string' and ('%s %s'):format(row.name, wire.pack_json(wire.pack(row.id))) or ('%.0f'):format(row.id)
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
