-- What operators call: MOUNT.tasks.counts, list, show, history, retry, cancel, reopen, run and release. common.lua has the rules for this code.
local host, _, work = ...
local fail, preview = host.fail, work.preview
local COST, task_life, flow_life, queues = work.COST, work.tasks, work.flows, work.queues
local tasks, flows, steps, counters = work.tasks_map, work.flows_map, work.steps, work.counters

local SINCE, ATTEMPTS, NOTES = 3, 4, 6 -- as in tasks.lua
local WHOLE_BYTES, SMALL_BYTES = 262144, 256
local FIELDS_BYTES, SIGNAL_BYTES = 100, 400 -- of a listed flow, apart from its texts and lists; of an unhandled signal

-- The order of a list. The last state is listed only on request.
local TASK_STATES = { 'delayed', 'failed', 'finishing', 'ready', 'running', 'late', 'unknown' }
local FLOW_STATES = { 'failed', 'open', 'ended', 'error', 'unhandled' }
local FLOW_STATES_LISTED = 3 -- the others select among the ended flows

local function index_of(states, wanted, what)
  for i, state in ipairs(states) do
    if state == wanted then return i end
  end
  fail('BAD_ARGS', what and what .. ' must be one of ' .. table.concat(states, ' ') or 'page must be the `next` of an earlier answer')
end

local function map_of(state) return (state == 'late' or state == 'unknown') and counters or tasks end

---Iterates over the tasks in a state, by id. Ready ones are in two ranges.
local function tasks_in(name, state, after, limit)
  local function open(stored) return map_of(stored):pairs({ name, stored }, { after = after and { name, stored, after }, limit = limit }) end
  if state ~= 'ready' or not tasks:first({ name, 'queued' }) then return open(state) end
  local found, at = {}, 0
  for _, stored in ipairs({ 'ready', 'queued' }) do
    for key, row in open(stored) do table.insert(found, { key, row }) end
  end
  table.sort(found, function(a, b) return a[1][3] < b[1][3] end)
  return function()
    at = at + 1
    return unpack(found[at] or {})
  end
end

-- Counts -----------------------------------------------------------------------------------------------------------------------------

local function count_endings(ctx)
  local total = ctx.map()
  for _, name in ipairs(flow_life.names) do
    total[name] = {}
    for _, how in ipairs({ 'ok', 'error', 'cancelled' }) do total[name][how] = counters:get({ name, 'ended', how }) or 0 end
  end
  local errors = flows:len({ 'error' })
  return { total = total, error = errors, unhandled = flows:len({ 'unhandled' }), last_error = errors > 0 and counters:get('last_error') or nil }
end

---Returns since when the oldest ready task waits. Workers get the lowest ids first, so retries come before all tasks that were never tried.
local function oldest_ready(name)
  local key, row = tasks:first({ name, 'ready' })
  if not key then return nil end
  local since, low, high = row[SINCE], key[3], row[ATTEMPTS] > 0 and counters:get('serial') or 0
  while low < high do -- a binary search for the first that was never tried
    local middle = math.floor((low + high) / 2)
    key, row = tasks:pairs({ name, 'ready' }, { after = { name, 'ready', middle }, limit = 1 })()
    if key and row[ATTEMPTS] > 0 then low = key[3] else high = middle end
    since = math.min(since, key and row[SINCE] or since)
  end
  return since
end

---Like oldest_ready, for a task with ranks or limits. Those that may not run are left out, and only the next group counts.
local function oldest_runnable(name)
  if queues.waits(name, queues.WHOLE) then return nil end
  local since, row = oldest_ready(name), queues.peek(name)
  return row and math.min(row[SINCE], since or row[SINCE]) or since
end

work.query('tasks.counts', '', function(ctx)
  local counts, outcomes, ready_since, retrying, room = ctx.map(), ctx.map(), ctx.map(), ctx.map(), host.room()
  local waits = {}
  host.charge(COST.item * (#task_life.names + #flow_life.names))
  for _, name in ipairs(task_life.names) do
    counts[name] = {}
    for _, state in ipairs(task_life.STATES) do counts[name][state] = tasks:len({ name, state }) end
    outcomes[name] = { unknown = counters:len({ name, 'unknown' }), late = counters:len({ name, 'late' }) }
    if queues.is_plain(name) then
      ready_since[name] = oldest_ready(name)
    else
      counts[name].ready = counts[name].ready + tasks:len({ name, 'queued' })
      ready_since[name], waits[name] = oldest_runnable(name), queues.waits(name, queues.WHOLE)
    end
    local _, delayed = tasks:first({ name, 'delayed' })
    retrying[name] = delayed and { count = counts[name].delayed, code = delayed[NOTES].error.code }
  end
  return { held = task_life.is_held(), tasks = counts, outcomes = outcomes, ready_since = ready_since, retrying = retrying,
    stalled = counters:get('stalled'), room = room < 2 ^ 53 and room or nil, waits = next(waits) and waits,
    flows = { open = flows:len({ 'open' }), failed = flows:len({ 'failed' }) }, endings = count_endings(ctx) }
end)

-- Lists. A page token is the key of the last row that was read. ----------------------------------------------------------------------

local function list_tasks(state, name, page, limit)
  local rows, last_name, last_state, last_id = {}, '', 1, nil
  if page then
    last_name, last_state, last_id = page:match('^([%l%d_]+)%.(%l+)%.(%d+)$')
    last_state = index_of(TASK_STATES, #page <= 80 and last_state)
  end
  if name and not task_life.declared[name] then fail('NOT_FOUND', ("there is no task '%s'"):format(name)) end
  local only = state and index_of(TASK_STATES, state, 'state')
  for _, one in ipairs(name and { name } or task_life.names) do
    for i = only or 1, only or #TASK_STATES - 1 do
      local from = one == last_name and i == last_state and tonumber(last_id) or nil
      if from or one > last_name or one == last_name and i > last_state then
        for key, row in tasks_in(one, TASK_STATES[i], from, limit + 1) do
          local last = rows[limit]
          if last then return { rows = rows, next = ('%s.%s.%d'):format(last.name, last.state, last.id) } end
          host.charge(COST.item)
          rows[#rows + 1] = task_life.describe(key, row)
        end
      end
    end
  end
  return { rows = rows }
end

local function describe_error(packed, bytes)
  local err = work.unpack(packed)
  if err and err.data ~= nil then err.data = preview(host.pack(err.data, 'the data'), bytes) end
  return err
end

local function describe_flow(state, id, row, bytes)
  local shown = { id = id, name = row.name, state = state, since = row.since, step = row.step, error = describe_error(row.error, bytes),
    unhandled = flow_life.unhandled(row), cancelled = row.cancelled and true, awaits = row.awaits, due = row.due }
  if type(shown.awaits) == 'string' then shown.awaits = { row.awaits } end
  for _, task in ipairs(row.tasks or { row.task }) do
    shown.tasks = shown.tasks or {}
    shown.tasks[#shown.tasks + 1] = task or nil
  end
  if row.result then shown.result = preview(row.result, bytes) end
  if not host.keeps_histories then return shown end
  local open = state ~= 'ended' and row or row.error and host.kept_flow(id)
  if open then shown.version, shown.restarts, shown.steps = open.version, open.restarts, open.steps end
  if state == 'ended' and flows:has({ 'error', id }) then shown.kept = open ~= nil end
  shown.reopened = state == 'failed' and row.reopened ~= nil or nil
  return shown
end

-- A page ends early if the rows that it has read would exhaust the budget or the answer.
local function list_flows(state, name, page, limit)
  local first, after = state and index_of(FLOW_STATES, state, 'state') or 1, nil
  if name and not flow_life.declared[name] then fail('NOT_FOUND', ("there is no flow '%s'"):format(name)) end
  if page then
    local page_state, id = page:match('^(%l+)%.(.+)$')
    first = index_of(FLOW_STATES, #page <= flow_life.ID_BYTES + 10 and (state or page_state) == page_state and page_state)
    after = { page_state, id }
  end
  local answer_bytes, budget = host.limits()
  local rows, units, bytes, last = {}, budget / 2, answer_bytes / 2, {}
  for i = first, state and first or FLOW_STATES_LISTED do
    for key, row in flows:pairs({ FLOW_STATES[i] }, { after = i == first and after or nil }) do
      if #rows == limit or units < 0 or bytes < 0 then return { rows = rows, next = last[1] .. '.' .. last[2] } end
      if i > FLOW_STATES_LISTED then row = flows:get({ 'ended', key[2] }) end
      local size = #(row.result or row.error or '')
      host.charge(COST.item)
      last, units = key, units - 500 - size - COST.call * #(row.unhandled or '')
      if not name or row.name == name then
        rows[#rows + 1] = describe_flow(i > FLOW_STATES_LISTED and 'ended' or key[1], key[2], row)
        bytes = bytes - math.min(size, 2048) - #(row.unhandled or '') * SIGNAL_BYTES - #(row.step or '') * 2 - #(row.tasks or '') * 9
        if host.keeps_histories then bytes = bytes - FIELDS_BYTES - #key[2] - #row.name end -- its rows are larger, and must still fit
      end
    end
  end
  return { rows = rows }
end

work.query('tasks.list', '[flows:bool] [state:text(1..16)] [name:text(1..48)] [page] limit:int(1..1000)=100',
  function(_, of_flows, state, name, page, limit) return (of_flows and list_flows or list_tasks)(state, name, page, limit) end)

-- One task or flow -------------------------------------------------------------------------------------------------------------------

local function show_task(id, bytes)
  for _, name in ipairs(task_life.names) do
    for _, state in ipairs(TASK_STATES) do
      local row = map_of(state):get({ name, state, id }) or state == 'ready' and tasks:get({ name, 'queued', id })
      if row then return task_life.describe({ name, state, id }, row, bytes) end
    end
  end
  fail('NOT_FOUND', ('there is no task %s'):format(id))
end

local function describe_step(saved, row, position)
  local shown = { position = position, kind = saved.kind, name = saved.name, at = saved.at, signal = saved.signal,
    error = describe_error(saved.error, SMALL_BYTES), compensates = row.cancelled and position > row.cancelled or nil }
  if shown.error and shown.error.message then shown.error.message = work.shorten(shown.error.message, SMALL_BYTES) end
  if saved.result then shown.result = preview(saved.result, SMALL_BYTES) end
  if saved.kind == 'task' then shown.key = work.task_key(row, position, saved.name) end
  shown.task = row.tasks and row.tasks[position - row.steps + #row.tasks] or nil
  return shown
end

local function get_step(id, position) return steps:get({ id, position }) end

---@param read_step fun(id: string, position: integer): any
local function add_history(shown, row, limit, read_step)
  shown.version, shown.restarts, shown.steps, shown.input = row.version, row.restarts, row.steps, preview(read_step(shown.id, 0))
  shown.history = {}
  for position = math.max(1, row.steps - limit + 1), row.steps do
    table.insert(shown.history, describe_step(read_step(shown.id, position), row, position))
  end
end

local function show_ended(id)
  local ended = #id <= flow_life.ID_BYTES and flows:get({ 'ended', id })
  if not ended then fail('NOT_FOUND', ("there is no flow '%s'"):format(work.shorten(id, 200))) end
  return describe_flow('ended', id, ended, WHOLE_BYTES)
end

local function show_flow(id, limit)
  local row, state
  if #id <= flow_life.ID_BYTES then row, state = flow_life.find(id) end
  if not row then return show_ended(id) end
  local shown = describe_flow(state, id, row)
  add_history(shown, row, limit, get_step)
  shown.signals = {}
  for key, packed in flow_life.signals:pairs({ id }) do table.insert(shown.signals, { name = key[2], value = preview(packed, SMALL_BYTES) }) end
  host.charge(COST.item * (#shown.history + #shown.signals))
  return shown
end

local function check_id(id)
  if type(id) ~= 'number' and type(id) ~= 'string' then fail('BAD_ARGS', 'id must be the integer of a task or the string of a flow') end
  host.charge(COST.item * #task_life.names)
  return type(id) == 'string'
end

work.query('tasks.show', 'id:any limit:int(1..1000)=100', function(_, id, limit)
  return check_id(id) and show_flow(id, limit) or show_task(id, WHOLE_BYTES)
end)

-- Like tasks.show, but an ended flow has its history, too. That could exceed the limits within which earlier runtimes answer tasks.show.
local function show_history(_, id, limit)
  local shown = show_flow(id, limit)
  if not shown.kept then return shown end
  add_history(shown, host.kept_flow(id), limit, host.kept_step)
  host.charge(COST.item * #shown.history)
  return shown
end

if host.keeps_histories then work.query('tasks.history', 'id:text limit:int(1..1000)=100', show_history) end

-- Changes ----------------------------------------------------------------------------------------------------------------------------

local function found(id, changed)
  if changed == nil then fail('NOT_FOUND', ('there is no open or failed task %s'):format(id)) end
  return changed
end

work.command('tasks.retry', 'id:any', function(_, id)
  if check_id(id) then return flow_life.retry(id) end
  return found(id, task_life.retry(id))
end)

work.command('tasks.cancel', 'id:any [force:bool]', function(_, id, force)
  if check_id(id) then return flow_life.cancel(id, force) end
  return found(id, task_life.cancel(id))
end)

if host.keeps_histories then
  work.command('tasks.reopen', 'id:text', function(_, id) return flow_life.reopen(id) end)
  work.command('tasks.run', 'id:text position:int restarts:int=0', function(_, id, position, restarts)
    return flow_life.end_wait(id, position, restarts)
  end)
end

work.command('tasks.release', '', function()
  if not task_life.is_held() then return false end
  counters:put('restored', host.restored())
  counters:put('released', counters:add('serial', 1))
  return true
end)
