-- cli/tasks.lua: lists the tasks and flows of services, and retries, cancels or releases them.
local wire = require 'tidelock.wire'
local call, escape, work = require 'cli.call', require 'internal.escape', require 'cli.work_text'

local tasks = {
  summary = 'list tasks and flows; retry, cancel or release them', part = 'Operate', pages = 'tasks flows',
  usage = [=[
tidelock tasks [MOUNT]

  tidelock tasks                           counts for all services
  tidelock tasks shop --state failed       the failed tasks of shop, with their errors
  tidelock tasks shop --flows
  tidelock tasks shop --retry 17

With a MOUNT, the command needs the role deploy for it.

  --flows         list flows instead of tasks
  --state STATE   tasks: ready, delayed, running, finishing or failed; flows: open, failed or ended
  --limit N       list at most this many (100)
  --retry ID      run a failed done or flow again, give a failed task new tries, or end a backoff
  --cancel ID     end a task or flow with the error CANCELLED, or discard a failed one.
                  An ID of digits names a task, unless you add --flows. Any other ID names a flow
  --release       let workers take tasks again after a restore
  --timeout TIME  give up after this long (5s)
  --json          {"ok":value,"index":n} or {"error":{...}}; of a list, value has counts, rows and more]=],
  options = { flows = 'flag', state = 'value', limit = 'value', retry = 'value', cancel = 'value', release = 'flag', to = 'value',
    timeout = 'value', json = 'flag' },
}

local PAGE_ROWS = 100

-- What to say if an action has changed something, and if it has not.
local OUTCOMES = {
  retry = { 'runs again', 'has not failed and waits for no backoff; nothing was changed' },
  cancel = { 'is cancelled', 'has ended already; nothing was changed' },
  release = { 'hands out its tasks again', 'was not held; nothing was changed' },
}

---@param lines string[]
local function print_lines(lines)
  for _, line in ipairs(lines) do io.stdout:write(escape.line(line), '\n') end
end

---@param c tidelock.client
---@param options table<string, any>
---@param cli table
---@return integer status
local function show_all(c, options, cli)
  local node, err = c:status()
  if not node then return call.refused(options, err, cli, true) end
  local all = node.work or {}
  if options.json then call.print_answer(options, next(all) and wire.pack(all) or '\128', node.applied) return 0 end
  if not next(all) then cli.say('no service declares tasks or flows (tidelock help tasks)') end
  print_lines(work.counts(all))
  return 0
end

--- Reads pages until it has `limit` rows.
---@param c tidelock.client
---@param mount string
---@param filter table<string, any>
---@param limit integer
---@return table? found { rows, more }
---@return tidelock.error? error
local function read_rows(c, mount, filter, limit)
  local rows = {} ---@type table[]
  repeat
    filter.limit = math.min(PAGE_ROWS, limit - #rows)
    local page, err = c:query(mount .. '.tasks.list', filter)
    if not page then return nil, err end
    for _, row in ipairs(page.rows) do rows[#rows + 1] = row end
    filter.page = page.next
  until not filter.page or #rows >= limit
  return { rows = rows, more = filter.page ~= nil }
end

---@param err tidelock.error
---@param mount string
---@return tidelock.error
local function explain(err, mount)
  if err.code == 'UNKNOWN_COMMAND' then
    err.message = ('no service with tasks or flows runs as %s; tidelock tasks lists those that have them'):format(mount)
  end
  return err
end

---@param c tidelock.client
---@param mount string
---@param options table<string, any>
---@param cli table
---@return integer status
local function show_mount(c, mount, options, cli)
  local limit = cli.number(options, 'limit', 1, 1000000) or PAGE_ROWS
  local counts, err, index = c:raw(mount .. '.tasks.counts', wire.pack {}, {}, true)
  local found ---@type table?
  if counts then found, err = read_rows(c, mount, { flows = options.flows, state = options.state }, limit) end
  if not found then return call.refused(options, explain(assert(err), mount), cli, true) end
  found.counts = select(2, wire.unpack(counts))
  if options.json then call.print_answer(options, wire.pack(found), index) return 0 end
  print_lines(work.counts { [mount] = found.counts })
  for i, row in ipairs(found.rows) do print_lines(i == 1 and { '', work.row(row) } or { work.row(row) }) end
  if found.more then cli.say('there are more: narrow the list with --state, or raise --limit') end
  return 0
end

---@param c tidelock.client
---@param mount string
---@param action 'retry'|'cancel'|'release'
---@param options table<string, any>
---@param cli table
---@return integer status
local function change(c, mount, action, options, cli)
  local word = action ~= 'release' and options[action] or nil ---@type string?
  local task = word and not options.flows and word:find '^%d+$' and tonumber(word) or nil
  if task and task >= 2^53 then cli.stop(2, 'there is no task ', word, '; for a flow, add --flows') end
  local value, err, index = c:raw(('%s.tasks.%s'):format(mount, action), wire.pack { task or word }, {})
  if not value then return call.refused(options, explain(assert(err), mount), cli) end
  if options.json then call.print_answer(options, value, index) return 0 end
  local subject = word and (task and 'task ' or 'flow ') .. escape.line(word) or mount
  cli.say_verbatim(subject, ' ', OUTCOMES[action][value == wire.pack(false) and 2 or 1])
  return 0
end

---@param options table<string, any>
---@param words string[]
---@param cli table
---@return integer status
function tasks.run(options, words, cli)
  local mount, action = words[1], nil
  if words[2] or mount and not mount:find '^[%w_]+$' then cli.stop(2, 'tasks takes one mount or none, like: tidelock tasks shop') end
  for _, name in ipairs { 'retry', 'cancel', 'release' } do
    if options[name] and (action or options.state or options.limit) then
      cli.stop(2, '--', name, ' cannot be combined with --', action or options.state and 'state' or 'limit')
    end
    action = options[name] and name or action
  end
  if not mount and (action or options.flows or options.state or options.limit) then
    cli.stop(2, 'name the mount, like: tidelock tasks shop --', action == 'release' and action or action and action .. ' 17' or 'state failed')
  end
  local c = call.client(options, cli, options.timeout or 5000)
  local status = action and change(c, mount, action, options, cli) or mount and show_mount(c, mount, options, cli) or show_all(c, options, cli)
  c:close()
  return status
end

return tasks
