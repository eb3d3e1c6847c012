-- cli/tasks.lua: lists and shows the tasks, flows and timers of services, and runs, retries, reopens, cancels, settles or releases them.
local sys, wire = require 'tidelock.sys', require 'tidelock.wire'
local call, work, common = require 'cli.call', require 'cli.work_text', require 'cli.common_options'
local failed_timers, packed = require 'internal.failed_timers', require 'tools.packed'
local cancel_checks, task_groups = require 'cli.cancel_checks', require 'cli.task_groups'
local flow_actions, pending_timers = require 'cli.flow_actions', require 'internal.pending_timers'

local tasks = {
  summary = 'show tasks, flows and timers; pause, run, retry, reopen, cancel or release them', part = 'Operate', pages = 'tasks flows',
  forms = { { 'tidelock tasks [MOUNT [ID]]' } },
  examples = {
    { 'tidelock tasks', 'counts for all services' },
    { 'tidelock tasks shop --state failed', 'the failed tasks of shop, with their errors' },
    { 'tidelock tasks shop --flows', 'the flows of shop' },
    { 'tidelock tasks shop order-5', 'one flow: its history, and what it waits for' },
    { 'tidelock tasks shop 17', 'one task, with its whole input and result' },
    { 'tidelock tasks shop --retry 17', 'retry one task' },
    { 'tidelock tasks shop --name mail --state failed --retry all', 'retry all failed tasks of one name' },
    { 'tidelock tasks shop --groups mail', 'the groups of a task, with their limits and pauses' },
    { 'tidelock tasks shop --pause mail --group acme', 'pause one group of a task' },
    { 'tidelock tasks shop --reopen order-5', 'reopen a flow that ended with an error' },
    { 'tidelock tasks shop --code UNAVAILABLE --reopen all', 'reopen all flows that ended with this error' },
    { 'tidelock tasks shop --settle order-5', 'end a flow for good, after you have settled its order by hand' },
    { 'tidelock tasks shop --flows --run order-5', "end a flow's sleep or timeout now" },
    { 'tidelock tasks shop --timers --retry all', 'retry its failed timers and hooks' },
    { 'tidelock tasks shop --pending', 'its pending timers and schedules' },
    { 'tidelock tasks shop --pending --run 17', 'run a pending timer now' },
    { 'tidelock tasks shop --pending --name remind --cancel all', 'cancel all pending timers of one name' },
  },
  paragraphs = { [[With a MOUNT, the command needs the role deploy for it. An ID of digits names a task, unless you add --flows, --reopen or
    --settle. Any other ID names a flow. With --name, --state, --code, --timers, --pending or --reopen, the ID `all` selects what the list
    holds at that moment, except schedules; the command shows the count, and asks first. --reopen all continues after a flow that it cannot
    reopen, and then exits with the code of that refusal.]],
    [[--cancel needs --force if a flow has the same ID as the task, or if a task of the flow has an unknown outcome.]] },
  options = {
    { '--flows', 'list flows instead of tasks' },
    { '--timers', 'list failed timers and hooks instead of tasks; an ID names one of them' },
    { '--pending', 'list pending timers and schedules instead of tasks' },
    { '--groups TASK', 'list the counts, limits and pauses of a task and of its groups' },
    { '--name NAME', 'only the tasks, flows or timers of this name' },
    { '--state STATE', [[tasks: ready, delayed, running, finishing, failed, late or unknown. Flows: open, failed or ended; error and unhandled
      select among the ended]] },
    { '--code CODE', 'only the flows that ended with this error; --reopen all then skips those whose history is gone' },
    { '--limit N', 'at most this many rows, or last steps of a flow (100); for `all`, no limit' },
    { '--retry ID', 'run a failed done, flow or timer again, give a failed task new tries, or end a backoff' },
    { '--reopen ID', 'turn a flow that ended with an error into a failed one, which you can retry or cancel' },
    { '--run ID', "with --pending: run a timer now, or add one run of a schedule. With --flows: end one flow's sleep or timeout" },
    { '--cancel ID', 'end a task or flow with the error CANCELLED, or discard a failed or pending timer, or a failed or late task' },
    { '--force', 'with --cancel: end a flow at once, without running its function cancel; or cancel a task whose ID a flow has too' },
    { '--settle ID', 'end one flow for good and discard its history, without its function cancel, even if it has ended with an error' },
    { '--yes', 'do not ask for confirmation; `all` needs it without a terminal' },
    { '--pause TASK', 'give workers no tasks of this name until --resume; running attempts continue' },
    { '--resume TASK', "end an operator's pause; the service's own limits remain" },
    { '--group GROUP', 'with --pause or --resume: only this group, whose pause is separate from that of the whole task' },
    { '--release', 'let workers take tasks again after a restore' },
    common.to(), common.timeout '5s',
    common.json 'for a list, value has rows, more and usually counts; for `all`, selected, changed and, with --reopen, refused',
  },
}

local PAGE_ROWS = 100
local LOST_ID = 0 -- stands for a service's count of failed timers that were not kept

-- What to say if an action has changed something, and if it has not.
local OUTCOMES = {
  retry = { 'runs again', 'has not failed and waits for no backoff; nothing was changed' },
  cancel = { 'is cancelled', 'has ended already; nothing was changed', flow = 'is being cancelled already; --force ends it at once' },
  release = { 'hands out its tasks again', 'was not held; nothing was changed' },
  run = { 'runs now; if it is a schedule, its next run stays due' },
}
local PAST_TENSE = { retry = 'retried', cancel = 'cancelled', run = 'started' }
local NEW_KEYS_WARNING = 'warning: timers, schedules and expiries that fired after the backup fire again, and their tasks and flows get '
  .. 'new keys, so a provider may repeat their work (tidelock help tasks keys-after-a-restore)'

---@param options table<string, any>
---@return string? flag the option that selects timers instead of tasks
local function timer_flag(options)
  if options.pending then return '--pending' end
  if options.timers then return '--timers' end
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
  if not next(all) then cli.say('no service declares tasks or flows (tidelock help tasks); tidelock tasks MOUNT --pending lists timers') end
  work.print(work.counts(all))
  local keeping = {} ---@type table<string, table>
  for _, failure in ipairs(node.service.failures) do
    if failure.kept then keeping[failure.mount] = failure end
  end
  for _, mount in ipairs(require 'internal.names'.sorted(keeping)) do
    work.print { work.timer_counts(mount, keeping[mount].kept, keeping[mount].lost) }
  end
  return 0
end

---@param row table<string, any>
---@param code? string
---@return boolean
local function matches_code(row, code) return not code or row.error ~= nil and row.error.code == code end

--- Reads pages until it has `limit` rows.
---@param c tidelock.client
---@param mount string
---@param filter table<string, any>
---@param limit number
---@param keep? fun(row: table): any returns what to keep of a row; nil skips it
---@return table? found { rows, more }, and for timers { kept, lost }
---@return tidelock.error? error
---@return integer? index for timers
local function read_rows(c, mount, filter, limit, keep)
  if filter.pending or filter.timers then
    return (filter.pending and pending_timers or failed_timers).read(c, mount, limit, function(row)
      if filter.name and row.name ~= filter.name then return nil end
      if keep then return keep(row) end
      return row
    end)
  end
  local rows = {} ---@type any[]
  local args = { flows = filter.flows, state = filter.state, name = filter.name } -- nodes cannot select by code
  repeat
    args.limit = math.min(PAGE_ROWS, limit - #rows)
    local page, err = c:query(mount .. '.tasks.list', args)
    if not page then return nil, err end
    for _, row in ipairs(page.rows) do
      if matches_code(row, filter.code) then rows[#rows + 1] = not keep and row or keep and keep(row) or nil end
    end
    args.page = page.next
  until not args.page or #rows >= limit
  return { rows = rows, more = args.page ~= nil }
end

---@param err tidelock.error
---@param mount string
---@return tidelock.error
local function explain(err, mount)
  if err.code == 'UNKNOWN_COMMAND' then
    err.message = ('no service with tasks or flows runs as %s; for its timers add --timers or --pending, or see tidelock tasks. %s')
      :format(mount, flow_actions.OLD_CODE)
  end
  return err
end

---@param found table from read_rows
---@return string
local function pack_timers(found)
  local rows = {} ---@type string[]
  for i, row in ipairs(found.rows) do rows[i] = row.packed end
  local fields = { rows = packed.list(#rows, rows) }
  for name, value in pairs(found) do fields[name] = fields[name] or wire.pack(value) end
  return packed.map(fields)
end

---@param filters string the options that narrow the list
---@param cli table
local function say_more(filters, cli)
  io.stdout:flush() -- both streams may go to one pipe
  cli.say('there are more: narrow the list with ', filters, ', or raise --limit')
end

---@param mount string
---@param found table from read_rows
---@param cli table
local function print_timers(mount, found, cli)
  work.print { work.timer_counts(mount, found.kept, found.lost) }
  for _, row in ipairs(found.rows) do work.print { work.timer(row) } end
  if found.more then say_more('--timers --name', cli) end
end

---@param c tidelock.client
---@param mount string
---@param options table<string, any>
---@param cli table
---@return integer status
local function show_pending(c, mount, options, cli)
  local limit = cli.number(options, 'limit', 1, 1000000) or PAGE_ROWS
  local found, err, index = read_rows(c, mount, { pending = true, name = options.name }, limit)
  if not found then return call.refused(options, explain(assert(err), mount), cli, true) end
  if options.json then
    call.print_answer(options, pack_timers(found), index)
    return 0
  end
  for _, row in ipairs(found.rows) do work.print { work.pending_timer(row) } end
  if not found.rows[1] then cli.say(mount, ' has no pending timers', options.name and ' of this name' or '') end
  if found.more then say_more('--name', cli) end
  return 0
end

---@param c tidelock.client
---@param mount string
---@param options table<string, any>
---@param cli table
---@return integer status
local function show_mount(c, mount, options, cli)
  if options.pending then return show_pending(c, mount, options, cli) end
  local limit = cli.number(options, 'limit', 1, 1000000) or PAGE_ROWS
  -- A plain list also shows failed timers.
  local timers, refusal, read_at ---@type table?, tidelock.error?, integer?
  if options.timers or not (options.flows or options.state or options.name or options.json) then
    timers, refusal, read_at = read_rows(c, mount, { timers = true, name = options.name }, limit)
  end
  if options.timers then
    if not timers then return call.refused(options, assert(refusal), cli, true) end
    if options.json then call.print_answer(options, pack_timers(timers), read_at) else print_timers(mount, timers, cli) end
    return 0
  end
  local counts, err, index = c:raw(mount .. '.tasks.counts', wire.pack {}, {}, true)
  if timers and timers.kept + timers.lost > 0 then
    print_timers(mount, timers, cli)
    if err and err.code == 'UNKNOWN_COMMAND' then return 0 end
  end
  local found ---@type table?
  if counts then found, err = read_rows(c, mount, options, limit) end
  if not found then return call.refused(options, explain(assert(err), mount), cli, true) end
  found.counts = select(2, wire.unpack(counts))
  if options.json then call.print_answer(options, wire.pack(found), index) return 0 end
  work.print(work.counts { [mount] = found.counts })
  for i, row in ipairs(found.rows) do work.print(i == 1 and { '', work.row(row) } or { work.row(row) }) end
  work.print(task_groups.advice(mount, found.rows))
  if found.more then say_more('--name or --state', cli) end
  return 0
end

---@param word string
---@param options table<string, any>
---@param cli table
---@return number|string id of a task or a flow
local function read_id(word, options, cli)
  local flag = timer_flag(options)
  if flag and not word:find '^%d+$' then cli.stop(2, 'the ID of a timer is a number; tidelock tasks MOUNT ', flag, ' lists them') end
  local task = not options.flows and word:find '^%d+$' and tonumber(word)
  if task and task >= 2^53 then cli.stop(2, 'there is no task ', word, '; for a flow, add --flows') end
  return task or word
end

---@param c tidelock.client
---@param mount string
---@param id number|string
---@param options table<string, any>
---@param cli table
---@return integer status
local function show_one(c, mount, id, options, cli)
  local name, args = mount .. '.tasks.show', { id, cli.number(options, 'limit', 1, 1000) }
  if options.timers then name, args = 'tidelock.failed_timers', { mount, id } end
  local value, err, index = c:raw(name, wire.pack(args), {}, true)
  if not value then return call.refused(options, explain(assert(err), mount), cli, true) end
  local _, shown = wire.unpack(value)
  if not options.timers and shown.kept then
    local with_history, read_at = flow_actions.read_history(c, mount, wire.pack(args), value, cli)
    value, index = with_history, read_at or index
  end
  if options.json then call.print_answer(options, value, index) return 0 end
  work.print(options.timers and { work.timer(failed_timers.one(value)) } or work.details(select(2, wire.unpack(value))))
  if not options.timers then work.print(task_groups.advice(mount, { shown })) end
  return 0
end

--- Returns the request that changes one task, flow or timer, as the arguments of client:raw.
---@param mount string
---@param action string
---@param id? number|string
---@param options table<string, any>
---@return string name
---@return string args
---@return table options
local function request(mount, action, id, options)
  if options.pending then return 'tidelock.pending_timer_change', wire.pack { mount, action, id }, {} end
  if options.timers then return 'tidelock.failed_timer_change', wire.pack { mount, action, id }, {} end
  return ('%s.tasks.%s'):format(mount, action), wire.pack { id, options.force }, {}
end

--- Reads the ids that `all` selects.
---@param c tidelock.client
---@param mount string
---@param options table<string, any>
---@param cli table
---@return table? found from read_rows, with `schedules` if it has omitted one, and for --reopen the counts `by_code`
---@return tidelock.error? error
local function select_all(c, mount, options, cli)
  local filter = { timers = options.timers, pending = options.pending, flows = options.flows, state = options.state, name = options.name }
  filter.code = options.code
  if options.reopen then filter.flows, filter.state = true, options.state or 'error' end
  local seen, schedules = {}, false ---@type table<any, true>, boolean
  local by_code, skipped = {}, 0 ---@type table<string, integer>, integer
  local found, err = read_rows(c, mount, filter, cli.number(options, 'limit', 1, 1000000) or math.huge, function(row)
    if options.reopen and options.code and row.kept == false then
      skipped = skipped + 1
      return nil
    elseif options.reopen then
      if row.kept == nil then return nil end -- it has not ended with an error
      by_code[row.error.code] = (by_code[row.error.code] or 0) + 1
      return row.id
    end
    if options.pending and row.schedule then
      schedules = true
      return nil
    end
    -- A row that changes its state may be on two pages. Late results are discarded only on request.
    if seen[row.id] or row.state == 'ended' or row.state == 'late' and not options.state then return nil end
    seen[row.id] = true
    return row.id
  end)
  if not found then return nil, err end
  if options.reopen and not (options.state or options.name) then
    for _, id in ipairs(found.rows) do
      if id == 'all' then cli.stop(2, '`all` is also the ID of a flow; to reopen the whole list, add --state error') end
    end
  end
  if skipped > 0 then cli.say('skipping ', cli.count(skipped, 'flow'), ' whose history is gone') end
  found.schedules, found.by_code = schedules, by_code
  return found
end

--- Changes a selection. It reads all ids first, so work that fails again is not repeated.
---@param c tidelock.client
---@param mount string
---@param action 'run'|'retry'|'reopen'|'cancel'
---@param options table<string, any>
---@param cli table
---@return integer status
local function change_all(c, mount, action, options, cli)
  local noun = timer_flag(options) and 'timer' or (options.flows or options.reopen) and 'flow' or 'task'
  local found, err = select_all(c, mount, options, cli)
  if not found then return call.refused(options, explain(assert(err), mount), cli, true) end
  local selected, changed, last_index = cli.count(#found.rows, noun), 0, 0
  c.notice = nil -- a long run is no sign of trouble
  local doubt = action == 'cancel' and noun == 'flow' and not options.force and cancel_checks.of_flows(c, mount, found.rows)
  if doubt then return call.refused(options, doubt, cli) end
  if found.rows[1] and not options.yes then
    if action == 'reopen' then flow_actions.say_codes(found.by_code, cli) end
    if not (sys.isatty(0) and sys.isatty(2)) then cli.stop(2, 'this would ', action, ' ', selected, ' of ', mount, '; add --yes') end
    if not require 'cli.deploy'.agreed(options, cli, ('%s %s of %s?'):format(action, selected, mount)) then return 1 end
  end
  if action == 'reopen' then return flow_actions.reopen_all(c, mount, found, options, cli) end
  for _, id in ipairs(found.rows) do
    local value, refusal, index = c:raw(request(mount, action, id, options))
    if refusal and refusal.code ~= 'NOT_FOUND' then -- otherwise it has ended meanwhile
      cli.say('stopped after changing ', changed, ' of ', selected, '; it is safe to repeat the command')
      return call.refused(options, explain(refusal, mount), cli)
    end
    changed, last_index = changed + (value == wire.pack(true) and 1 or 0), index or last_index
  end
  if action == 'cancel' and (found.lost or 0) > 0 and not (options.name or found.more) then
    local _, refusal = c:raw(request(mount, action, LOST_ID, options))
    if refusal and refusal.code ~= 'NOT_FOUND' then return call.refused(options, refusal, cli) end
    cli.say('reset the count of ', cli.count(found.lost, 'lost timer'))
  end
  if options.json then call.print_answer(options, wire.pack { selected = #found.rows, changed = changed }, last_index) return 0 end
  cli.say(PAST_TENSE[action], ' ', changed, ' of ', selected, found.more and '; --limit has left more' or '')
  if changed < #found.rows and options.pending then cli.say('the others fired or were cancelled meanwhile; a timer set again has a new ID') end
  if found.schedules and action == 'run' then cli.say('`all` omits schedules; add a run of one with --run ID') end
  if not found.rows[1] and noun ~= 'timer' then flow_actions.offer_reopen(c, mount, options, cli) end
  if action == 'retry' and changed > 0 then
    cli.say('they may fail again; to see those that do: tidelock tasks ', mount,
      options.timers and ' --timers' or options.flows and ' --flows --state failed' or ' --state failed')
    if options.flows then cli.say('to see those that end with an error: tidelock tasks ', mount, ' --flows --state error') end
  end
  return 0
end

---@param c tidelock.client
---@param mount string
---@param action 'run'|'retry'|'reopen'|'cancel'|'settle'|'release'
---@param options table<string, any>
---@param cli table
---@return integer status
local function change(c, mount, action, options, cli)
  local word = action ~= 'release' and options[action] or nil ---@type string?
  if action == 'reopen' then return flow_actions.reopen(c, mount, options.reopen, options, cli) end
  if action == 'settle' then return flow_actions.settle(c, mount, options.settle, options, cli) end
  if action == 'run' and options.flows then return flow_actions.run(c, mount, options.run, options, cli) end
  local id = word and read_id(word, options, cli)
  local kind = timer_flag(options) and 'timer' or type(id) == 'string' and 'flow' or 'task'
  if word and action == 'cancel' and not options.force then
    local doubt = kind == 'flow' and cancel_checks.of_flows(c, mount, { word }) or kind == 'task' and cancel_checks.of_task(c, mount, word)
    if doubt then return call.refused(options, doubt, cli) end
  end
  local value, err, index = c:raw(request(mount, action, id, options))
  if word and err and err.code == 'NOT_FOUND' and not timer_flag(options) then
    flow_actions.explain_not_found(c, mount, word, err, options.force)
  end
  if not value then return call.refused(options, explain(assert(err), mount), cli) end
  if action == 'release' and value == wire.pack(true) then cli.say(NEW_KEYS_WARNING) end
  if options.json then call.print_answer(options, value, index) return 0 end
  local outcomes = OUTCOMES[action]
  cli.say_verbatim(word and kind .. ' ' .. word or mount, ' ', value ~= wire.pack(false) and outcomes[1] or outcomes[kind] or outcomes[2])
  return 0
end

---@param mount? string
---@param id? string
---@param options table<string, any>
---@param cli table
---@return integer status
local function run_for_groups(mount, id, options, cli)
  local action = options.pause and 'pause' or options.resume and 'resume' or 'groups'
  if options.group and action == 'groups' then cli.stop(2, '--group needs --pause or --resume; --groups TASK lists the groups') end
  if options.group == '' then cli.stop(2, '--group is empty; name a group, or omit the option for the whole task') end
  for other in ('groups resume flows timers pending name state code limit run retry reopen cancel force settle release'):gmatch '%S+' do
    local fits = other == action or other == 'limit' and action == 'groups'
    if options[other] and not fits then cli.stop(2, '--', action, ' cannot be combined with --', other) end
  end
  if id or not mount then cli.stop(2, '--', action, ' takes a mount and no ID, like: tidelock tasks shop --', action, ' mail') end
  local c = call.client(options, cli, options.timeout or 5000)
  local status, err = task_groups.run(c, mount --[[@as string]], options, cli)
  c:close()
  return status or call.refused(options, explain(assert(err), mount --[[@as string]]), cli, true)
end

---@param options table<string, any>
---@param words string[]
---@param cli table
---@return integer status
function tasks.run(options, words, cli)
  local mount, id, action = words[1], words[2], nil
  local selection = options.state and 'state' or options.name and 'name' or options.code and 'code'
  local flag = timer_flag(options)
  local is_bulk = (selection or flag or options.reopen) and (options.run or options.retry or options.reopen or options.cancel) == 'all'
  local of_list = not is_bulk and (selection or options.limit and 'limit')
  if words[3] or mount and not mount:find '^[%w_]+$' then cli.stop(2, 'tasks takes at most a mount and an ID, like: tidelock tasks shop 17') end
  if options.groups or options.pause or options.resume or options.group then return run_for_groups(mount, id, options, cli) end
  if options.flows and not flag and options.run and (options.run == 'all' or selection) then
    cli.stop(2, '--flows --run takes no `all`, --name or --state; name one flow, like: tidelock tasks shop --flows --run order-5')
  end
  for _, name in ipairs { 'run', 'retry', 'reopen', 'cancel', 'settle', 'release' } do
    if options[name] and (action or of_list) then
      local takes_all = name ~= 'release' and name ~= 'settle'
      cli.stop(2, '--', name, ' cannot be combined with --', action or of_list, not action and selection and takes_all
        and ('; for the whole selection, write --%s all'):format(name) or '')
    end
    action = options[name] and name or action
  end
  if id and (action or selection) then cli.stop(2, 'an ID after the mount shows it, and cannot be combined with --', action or selection) end
  for _, name in ipairs { 'flows', 'state', 'code', 'force', 'reopen', 'settle', 'release' } do
    if flag and options[name] then cli.stop(2, flag, ' cannot be combined with --', name) end
  end
  if options.pending and (options.timers or options.retry or id) then
    cli.stop(2, '--pending cannot be combined with --timers, --retry or a plain ID; use --run ID or --cancel ID')
  end
  if options.run and not (options.pending or options.flows) then cli.stop(2, '--run needs --pending for a timer, or --flows for a flow') end
  local selects_unended = options.state == 'open' or options.state == 'failed'
  if options.code and selects_unended then
    cli.stop(2, '--state ', options.state, ' cannot be combined with --code, which selects ended flows')
  end
  if options.reopen and selects_unended then
    cli.stop(2, options.state, ' flows have not ended, so they cannot be reopened; use --state error')
  end
  if flag and not mount then cli.stop(2, 'name the mount, like: tidelock tasks shop ', flag) end
  if options.force and not options.cancel then cli.stop(2, '--force needs --cancel') end
  if not mount and (action or options.flows or of_list) then
    local example_id = (action == 'reopen' or action == 'settle') and ' order-5' or action == 'release' and '' or ' 17'
    cli.stop(2, 'name the mount, like: tidelock tasks shop --', action and action .. example_id or 'state failed')
  end
  if options.code then
    options.flows = true
    options.state = options.state or options.code == 'CANCELLED' and 'ended' or 'error' -- the state `error` omits cancelled flows
  end
  local c = call.client(options, cli, options.timeout or 5000)
  local status = action and (is_bulk and change_all or change)(c, mount, action, options, cli)
    or id and show_one(c, mount, read_id(id, options, cli), options, cli)
    or mount and show_mount(c, mount, options, cli) or show_all(c, options, cli)
  c:close()
  return status
end

return tasks
