-- cli/task_groups.lua: the parts of `tidelock tasks` that list the groups of a task, pause and resume, and say how to end a wait.
local call, shell, wire = require 'cli.call', require 'internal.shell', require 'tidelock.wire'
local escape, work = require 'internal.escape', require 'cli.work_text'

local task_groups = {}

local PAGE_ROWS = 100
local FIRST_RUNTIME = 10 -- that has groups and pauses

--- The result is complete. Print it verbatim, because a group may look like a command.
---@param mount string
---@param name string
---@param group? string
---@return string
local function resume_command(mount, name, group)
  local command = shell.complete(('tidelock tasks %s --resume %s'):format(mount, name))
  if not group then return command end
  -- Within plain quotes, an escaped character would name another group.
  return command .. ' --group=' .. (escape.line(group) == group and shell.quote(group) or '$' .. escape.lua(group))
end

--- Returns lines that say how to end the waits of these tasks, or of these groups of the task `name`.
---@param mount string
---@param rows table<string, any>[]
---@param name? string
---@return string[]
function task_groups.advice(mount, rows, name)
  local lines, seen = {}, {} ---@type string[], table<string, true>
  for _, row in ipairs(rows) do
    local task = name or row.name
    local line = row.waits == 'paused' and 'to resume: ' .. resume_command(mount, task, row.waits_on ~= 'task' and row.group or nil)
      or row.waits and 'the service changes its limits with ctx.task_limit'
        .. (name and '' or shell.complete(('; to list them: tidelock tasks %s --groups %s'):format(mount, task)))
    if line and not seen[line] then lines[#lines + 1], seen[line] = line, true end
  end
  return lines
end

--- Reads the row of the whole task, and then those of at most `limit` groups.
---@param c tidelock.client
---@param mount string
---@param name string
---@param limit number
---@return { rows: table[], more: boolean }? found
---@return tidelock.error? error
---@return integer? index
local function read(c, mount, name, limit)
  local rows, args = {}, { name = name } ---@type table[], table<string, any>
  while true do
    args.limit = math.min(PAGE_ROWS, limit - math.max(#rows - 1, 0))
    local page, err, index = c:query(mount .. '.tasks.groups', args)
    if not page then return nil, err end
    for _, row in ipairs(page.rows) do rows[#rows + 1] = row end
    if not page.next or #rows > limit then return { rows = rows, more = page.next ~= nil }, nil, index end
    args.page = page.next
  end
end

--- Says why a pause may be a mistake, or what still stops tasks after a resume.
---@param mount string
---@param rows table[] from before the change, because a pause creates the row of its group
---@param options table<string, any>
---@param cli table
local function warn(mount, rows, options, cli)
  local group, is_known, paused = options.group, false, 0
  for _, row in ipairs(rows) do
    is_known, paused = is_known or row.group == group, paused + (row.group and row.paused and 1 or 0)
    if options.resume and (not row.group or row.group == group) and row.limits.running == 0 then
      cli.say('warning: the service still stops ', row.group and 'this group' or 'the whole task', ' with its own limit running = 0')
    end
  end
  local list = ('tidelock tasks %s --groups %s'):format(mount, options.pause or options.resume)
  if not is_known then cli.say('warning: this group has no ready or running task and no limit of its own; check its name: ', list) end
  if options.pause then return end
  if group and rows[1].paused then cli.say('warning: the whole task is still paused: tidelock tasks ', mount, ' --resume ', options.resume) end
  if not group and paused > 0 then cli.say('warning: the pause of ', cli.count(paused, 'group'), ' remains: ', list) end
end

--- Runs --groups, --pause or --resume.
---@param c tidelock.client
---@param mount string
---@param options table<string, any>
---@param cli table
---@return integer? status
---@return tidelock.error? refusal of the first query, for the caller to explain
function task_groups.run(c, mount, options, cli)
  local name, group = options.groups or options.pause or options.resume, options.group
  local limit = options.groups and (cli.number(options, 'limit', 1, 1000000) or PAGE_ROWS) or (group or options.resume) and math.huge or 1
  local found, err, index = read(c, mount, name, limit)
  if not found then
    local node = assert(err).code == 'UNKNOWN_COMMAND' and c:status()
    local runtime = node and node.service.limits.runtime or FIRST_RUNTIME
    if runtime >= FIRST_RUNTIME then return nil, err end
    err.message = ('groups and pauses need runtime %d, but the cluster is on runtime %d; finish its upgrade (tidelock help upgrading)')
      :format(FIRST_RUNTIME, runtime)
    return call.refused(options, err, cli, true)
  elseif options.groups then
    if options.json then call.print_answer(options, wire.pack(found), index) return 0 end
    for _, row in ipairs(found.rows) do work.print { work.group(row) } end
    work.print(task_groups.advice(mount, found.rows, name))
    if found.more then work.print { 'there are more: raise --limit' } end
    return 0
  end
  local value, refusal, changed_at = c:raw(mount .. (options.pause and '.tasks.pause' or '.tasks.resume'), wire.pack { name, group }, {})
  if not value then return call.refused(options, assert(refusal), cli) end
  local what, changed = (group and 'the group ' .. escape.lua(group) .. ' of ' or '') .. mount .. '.' .. name, value == wire.pack(true)
  if options.json then
    call.print_answer(options, value, changed_at)
  elseif options.pause then
    cli.say_verbatim(what, changed and ' is paused; running attempts continue' or ' is paused already', '; to resume: ',
      resume_command(mount, name, group))
  else
    cli.say_verbatim(what, changed and ' is resumed' or ' was not paused by an operator; nothing was changed')
  end
  warn(mount, found.rows, options, cli)
  return 0
end

return task_groups
