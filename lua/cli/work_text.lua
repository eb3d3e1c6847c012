-- cli/work_text.lua: describes tasks and flows, for the commands tasks, status, doctor and undeploy. Callers escape the lines.
local client, wire = require 'tidelock.client', require 'tidelock.wire'

---@class cli.work_counts the answer of MOUNT.tasks.counts
---@field held boolean
---@field tasks table<string, table<string, integer>> by name, then by state
---@field flows { open: integer, failed: integer }

local work = {}

local STATES = { 'ready', 'delayed', 'running', 'finishing', 'failed' }
local NAMED_MAX = 3 -- failed tasks, and failed flows, that status and doctor name for each service
local NAMING_MS = 1000

---@param map table<string, any>
---@return string[]
local function sorted_keys(map)
  local keys = {} ---@type string[]
  for key in pairs(map) do keys[#keys + 1] = key end
  table.sort(keys)
  return keys
end

--- Returns a line for each kind of task, and one for the flows of each service.
---@param all table<string, cli.work_counts> by mount
---@return string[]
function work.counts(all)
  local lines = {} ---@type string[]
  for _, mount in ipairs(sorted_keys(all)) do
    local counts = all[mount]
    if counts.held then lines[#lines + 1] = ('%s: HELD since a restore; workers get no tasks until --release'):format(mount) end
    for _, name in ipairs(sorted_keys(counts.tasks)) do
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

--- Names the first failed tasks or flows with their errors. That needs a leader and the role deploy; otherwise the result is empty.
---@param node table a node's status
---@param mount string
---@param filter table<string, any>
---@return string
local function name_failed(node, mount, filter)
  local c = node.leader ~= 0 and client.new(node.address, { timeout = NAMING_MS })
  if not c then return '' end
  filter.state, filter.limit = 'failed', NAMED_MAX
  local page, named = c:query(mount .. '.tasks.list', filter), ''
  c:close()
  for _, row in ipairs(page and page.rows or {}) do
    local id = type(row.id) == 'string' and ('%s %s'):format(row.name, wire.pack_json(wire.pack(row.id))) or ('%.0f'):format(row.id)
    named = ('%s; %s %s: %s: %s'):format(named, filter.flows and 'flow' or 'task', id, row.error.code, row.error.message or '')
  end
  return named
end

--- Finds work that waits for an operator, as the node that has applied most reports it.
---@param nodes table[] the status of each member
---@return { what: string, todo: string }[] troubles `what` may quote a service's errors
function work.troubles(nodes)
  local troubles, node = {}, nil ---@type { what: string, todo: string }[], table?
  for _, one in ipairs(nodes) do
    if one.work and (not node or one.applied > node.applied) then node = one end
  end
  for _, mount in ipairs(sorted_keys(node and node.work or {})) do
    local counts = assert(node).work[mount] ---@type cli.work_counts
    ---@param count integer
    ---@param what string
    ---@param filter table<string, any>
    local function add_failed(count, what, filter)
      if count == 0 then return end
      troubles[#troubles + 1] = { what = ('%s: %.0f FAILED%s'):format(what, count, name_failed(assert(node), mount, filter)),
        todo = ('correct the cause, then deploy or use --retry: tidelock tasks %s%s --state failed'):format(mount,
          filter.flows and ' --flows' or '') }
    end
    if counts.held then
      troubles[#troubles + 1] = { what = ('tasks of %s: HELD since a restore, because the old cluster may have run them'):format(mount),
        todo = ('cancel those that must not run again, then run tidelock tasks %s --release'):format(mount) }
    end
    for _, name in ipairs(sorted_keys(counts.tasks)) do
      add_failed(counts.tasks[name].failed, ('tasks %s.%s'):format(mount, name), { name = name })
    end
    add_failed(counts.flows.failed, 'flows of ' .. mount, { flows = true })
  end
  return troubles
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
