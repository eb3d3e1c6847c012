-- Tasks: work that a command orders and a worker does outside the cluster. script/host/work.c applies this file to each module that
-- declares `tasks` or `flows`, and supplies `host`.
--
-- This is replicated code: its results, costs and rows are frozen with the runtime. The host does not restore it after a call, so a
-- call must not write to an upvalue or to a table that was made at load, nor pass such a table to the service.
local host, module = ...
local ipairs, type, min, max, floor = ipairs, type, math.min, math.max, math.floor
local at, now, fail = host.at, host.now, host.fail
local take_row, put_row, finish_row = host.take_row, host.put_row, host.finish_row

local OPEN_MAX, NAMES_MAX = 1000000, 200
local INLINE_BYTES, PREVIEW_BYTES, MESSAGE_BYTES, ERROR_DATA_BYTES = 256, 1024, 1024, 4096
local DONE_BATCH = 16 -- tasks that share a timer. machine/apply/due.c makes a separate call for each.
local SECOND, HOUR, DAY = 1000, 3600000, 86400000
local STATES = { 'ready', 'delayed', 'running', 'finishing', 'failed' }
for _, state in ipairs(STATES) do STATES[state] = true end

-- { name, state, id } -> a row. The state is in the key, so that queues, counts and lists are ranges of one map.
local tasks = host.map('tasks')
-- { id, INPUT or RESULT } -> a packed value that is too large to be copied with each change of state.
local payloads = host.map('payloads')
-- { name, lease } -> { ids, attempts, term, renewed, ms, expires, ends }. It stays until it expires, so a report need not find it.
local leases = host.map('leases')
-- 'serial': grows whenever a task becomes ready, and supplies the ids. 'released': the serial at the last release.
-- 'restored': host.restored() at that release. 'busy': when the last migration began that made the service answer BUSY; the host writes it.
local counters = host.map('work')

-- The fields of a row, which script/host/task_rows.c reads, too. INPUT and RESULT are packed values, or their sizes if they are in
-- `payloads`; RESULT is false until there is one. NOTES is a map that the common case does not need:
--   flow     what flows.lua passed to `order`           error    of the last attempt
--   unsure   an attempt may have had an effect          spent    attempts before the last retry by an operator
--   failure  the error of `done`                       traceparent  of the sampled call that ordered the task
local KEY, INPUT, SINCE, ATTEMPTS, RESULT, NOTES = 1, 2, 3, 4, 5, 6
local NO_NOTES = {}

local declared, names = {}, {}
local work = { tasks = declared, failed = {} }

-- Declarations -----------------------------------------------------------------------------------------------------------------------

---Refuses the module.
---@param message string
function work.refuse(message) error(host.main:sub(2) .. ': ' .. message, 0) end

---Refuses the module unless `name` can be that of a task or flow.
---@param kind 'tasks'|'flows'
---@param name any
---@return fun(message: string) refuse for further faults of this declaration
function work.check_name(kind, name)
  if type(name) ~= 'string' or #name > 48 or not name:find('^%l[%l%d_]*$') then
    work.refuse(kind .. ': a name is made of at most 48 of a-z, 0-9 and _, and begins with a letter')
  end
  return function(message) work.refuse(('%s.%s: %s'):format(kind, name, message)) end
end

local UNITS = { [''] = 1, ms = 1, s = SECOND, m = 60 * SECOND, h = HOUR, d = DAY }

---@param value any milliseconds, or a string like '5s'
---@return integer? ms
function work.duration(value)
  if type(value) == 'string' then
    local digits, unit = value:match('^(%d+)(%l*)$')
    value = UNITS[unit] and tonumber(digits) * UNITS[unit]
  end
  return type(value) == 'number' and value >= 0 and value < 1e15 and value == floor(value) and value or nil
end

local OPTIONS = {
  tries = { default = 5, least = 1, most = 1000000, wanted = 'an integer from 1 to 1,000,000' },
  timeout = { default = '1m', least = 1, most = 30 * DAY, wanted = "a duration from 1 ms to 30 days, like '1m'" },
  lease = { default = '10s', least = 100, most = HOUR, wanted = "a duration from 100 ms to 1 hour, like '10s'" },
  backoff = { default = '1s', least = 0, most = HOUR, wanted = "a duration of at most 1 hour, like '1s'" },
}

---@param name any
---@param given any
local function declare(name, given)
  local refuse = work.check_name('tasks', name)
  if name == 'tasks' then refuse('this name is reserved for operators; choose another') end
  if type(given) ~= 'table' then refuse('it must be a table like { tries = 5, done = function(ctx, input, result, err) end }') end
  local task = { timer = 'done.' .. name, input = 'ctx.task: the input of ' .. name }
  for field, value in next, given do
    if field == 'done' or field == 'simulate' then
      if type(value) ~= 'function' then refuse(field .. ' must be a function') end
      host.keep(value)
      task[field] = value
    elseif not OPTIONS[field] then
      refuse(("there is no field '%s'; there are tries timeout lease backoff done simulate"):format(tostring(field):sub(1, 64)))
    end
  end
  for field, option in pairs(OPTIONS) do
    local value = rawget(given, field)
    if value == nil then value = option.default end
    value = (field ~= 'tries' or type(value) == 'number') and work.duration(value)
    if not value or value < option.least or value > option.most then refuse(field .. ' must be ' .. option.wanted) end
    task[field] = value
  end
  declared[name], names[#names + 1] = task, name
end

local declarations = rawget(module, 'tasks')
if module.apply then work.refuse('tasks and flows need the tables commands and queries; a module with apply cannot have them') end
if declarations ~= nil and type(declarations) ~= 'table' then work.refuse('tasks must be a table like { mail = { tries = 5 } }') end
for name, given in next, declarations or {} do declare(name, given) end
if #names > NAMES_MAX then work.refuse(('tasks: more than %d names'):format(NAMES_MAX)) end

-- Rows -------------------------------------------------------------------------------------------------------------------------------

---Returns what a row holds for a packed value.
local function store(id, field, packed)
  local size = #packed
  if size <= INLINE_BYTES then return packed end
  payloads:put({ id, field }, packed)
  return size
end

---Returns the packed INPUT or RESULT.
local function fetch(id, row, field)
  return type(row[field]) == 'number' and payloads:get({ id, field }) or row[field]
end

---Completes the removal of a task whose row was taken.
local function discard(id, row)
  if type(row[INPUT]) == 'number' then payloads:del({ id, INPUT }) end
  if type(row[RESULT]) == 'number' then payloads:del({ id, RESULT }) end
end

local function unpack_or_nil(packed)
  if packed then return host.unpack(packed) end
  return nil
end

local function note(row, field, value)
  row[NOTES] = row[NOTES] or {}
  row[NOTES][field] = value
end

local function put(name, state, id, row)
  row[SINCE] = now()
  put_row(tasks, name, state, id, unpack(row, KEY, NOTES))
end

---Returns the state and row of a task, or nil.
local function find(name, id)
  for _, state in ipairs(STATES) do
    local row = tasks:get({ name, state, id })
    if row then return state, row end
  end
end

---Returns the row of a task if this attempt of it still runs.
local function running(name, id, attempt)
  local row = tasks:get({ name, 'running', id })
  return row and row[ATTEMPTS] == attempt and row
end

---@return integer? restored the last restore after which an operator has released the service
function work.restored() return counters:get('restored') end

local function is_held() return counters:get('restored') ~= host.restored() end

-- The life of a task. These functions take a row that the caller has removed from its old state. --------------------------------------

local function make_ready(name, id, row)
  counters:add('serial', 1)
  put(name, 'ready', id, row)
end

---Ends a task that has its result, or its last error.
local function finish(name, id, row)
  local task = declared[name]
  if task.done or (row[NOTES] or NO_NOTES).flow then
    put(name, 'finishing', id, row)
    at(row[SINCE], task.timer, id)
  elseif row[RESULT] then
    discard(id, row)
  else
    put(name, 'failed', id, row)
  end
end

---Ends a task with an error. The cluster that a backup came from may have made attempts that this one does not know.
local function give_up(name, id, row, err)
  err.definite = not ((row[NOTES] or NO_NOTES).unsure or is_held() or id <= (counters:get('released') or 0))
  note(row, 'error', err)
  finish(name, id, row)
end

local function end_attempt(ctx, name, id, row, err, definite, retry)
  if not definite then note(row, 'unsure', true) end
  local task, used = declared[name], row[ATTEMPTS] - ((row[NOTES] or NO_NOTES).spent or 0)
  if not retry or used >= task.tries then return give_up(name, id, row, err) end
  err.definite = definite
  note(row, 'error', err)
  if task.backoff == 0 then return make_ready(name, id, row) end
  local delay = min(task.backoff * 2 ^ min(used - 1, 22), HOUR)
  put(name, 'delayed', id, row)
  at(now() + delay - floor(delay * ctx.random() / 4), 'wake', name, id, row[ATTEMPTS])
end

---Orders a task. `flow`, `key` and `unsure` are for the tasks of flows.
---@return integer id
function work.order(name, input, flow, key, unsure)
  local task = declared[name]
  if not task then
    fail('SCRIPT_ERROR', ("there is no task '%s'; the module declares %s"):format(type(name) == 'string' and name:sub(1, 64) or type(name),
      names[1] and table.concat(names, ' ') or 'none'))
  end
  local packed = host.pack(input, task.input)
  local id = counters:add('serial', 1)
  if id > OPEN_MAX and tasks:len() >= OPEN_MAX then
    fail('QUOTA', 'the service has 1,000,000 open tasks, which is the limit; start workers, or cancel tasks (tidelock tasks)')
  end
  local traceparent = host.traceparent()
  local notes = (flow or traceparent) and { flow = flow, unsure = unsure or nil, traceparent = traceparent }
  put_row(tasks, name, 'ready', id, key or host.key(id), store(id, INPUT, packed), now(), 0, false, notes)
  host.admit()
  return id
end

host.on('task', function(_, name, input, extra)
  if extra ~= nil then fail('SCRIPT_ERROR', 'ctx.task: takes a name and one input; put several values into a table') end
  return work.order(name, input)
end)

host.on('wake', function(_, name, id, attempts)
  local row = tasks:get({ name, 'delayed', id })
  if row and row[ATTEMPTS] == attempts then make_ready(name, id, take_row(tasks, name, 'delayed', id)) end
end)

local function run_done(ctx, name, id)
  local row = take_row(tasks, name, 'finishing', id)
  if not row then return end
  local done, notes = declared[name].done, row[NOTES] or NO_NOTES
  if not (done or notes.flow) then return finish(name, id, row) end -- a deploy has removed `done`
  local input, result, err = fetch(id, row, INPUT), fetch(id, row, RESULT), nil
  discard(id, row) -- first, so that `done` can use the space in a full state
  if not result then err = notes.error end
  if notes.traceparent then host.continue_trace(notes.traceparent) end
  if notes.flow then work.flows.task_ended(ctx, notes.flow, id, unpack_or_nil(result), err) end -- before `done` can change `err`
  if done then return done(ctx, host.unpack(input), unpack_or_nil(result), err) end
end

local function keep_failed(name, id, err)
  local row = take_row(tasks, name, 'finishing', id)
  if not row then return end
  note(row, 'failure', { code = err.code, message = err.message })
  put(name, 'failed', id, row)
end

local function rerun_done(name, id, row)
  row[NOTES].failure = nil
  finish(name, id, row)
end

-- The host calls this after an internal timer has failed or was skipped. A timer without a hook runs none of the service's code.
host.on('failed', function(ctx, timer, err, args)
  local hook = work.failed[timer]
  if hook then return hook(ctx, err, unpack(args)) end
  at(now() + 10 * SECOND, timer, unpack(args))
end)

-- Workers ----------------------------------------------------------------------------------------------------------------------------

---Returns how many tasks, and how many bytes of their values, one call may handle.
local function portion()
  local answer_bytes, budget = host.limits()
  return floor(budget / 2500), min(answer_bytes - 100, budget / 10)
end

local function extend(ctx, name, lease, grant)
  if now() >= grant.ends then return end -- the timer decides, and must still see an outage
  grant.term, grant.renewed, grant.expires = ctx.term, now(), min(now() + grant.ms, grant.ends)
  leases:put({ name, lease }, grant)
end

local function hand_out(name, state, ids)
  local function large_input(id) return payloads:get({ id, INPUT }) end
  return host.hand_out(tasks, name, state, 0, ids, declared[name].lease, declared[name].timeout, large_input)
end

---Returns the tasks whose attempts under this lease still run.
local function still_held(name, grant)
  local ids, lowest = {}, host.list_ids(tasks, name, 'running', 1, 0)[1]
  for i, id in ipairs(lowest and grant.ids or {}) do
    if id >= lowest and running(name, id, grant.attempts[i]) then ids[#ids + 1] = id end
  end
  return ids
end

local function take(ctx, name, lease, most)
  if is_held() then return (hand_out(name, 'ready', {})) end
  local grant = leases:get({ name, lease })
  if grant then -- the answer was lost
    extend(ctx, name, lease, grant)
    return (hand_out(name, 'running', still_held(name, grant)))
  end
  local task, limit, bytes = declared[name], portion()
  local ids = host.list_ids(tasks, name, 'ready', min(most, limit), bytes)
  local answer, attempts = hand_out(name, 'ready', ids)
  if not ids[1] then return answer end
  grant = { ids = ids, attempts = attempts, ms = task.lease, ends = now() + task.timeout }
  extend(ctx, name, lease, grant)
  at(grant.expires, 'lease', name, lease)
  return answer
end

local function renew(ctx, name, list)
  local held = {}
  for _, lease in ipairs(list) do
    local grant, before = leases:get({ name, lease }), #held
    for i, id in ipairs(grant and still_held(name, grant) or {}) do held[before + i] = id end
    if #held > before then extend(ctx, name, lease, grant) end
  end
  return held
end

-- A renewal only changes the row, so this timer arms itself again until the lease has really expired.
host.on('lease', function(ctx, name, lease)
  local grant = leases:take({ name, lease })
  if not grant then return end
  local lost = still_held(name, grant)
  if lost[1] and (grant.expires > now() or grant.term ~= ctx.term or grant.renewed <= (counters:get('busy') or -1)) then
    if grant.expires <= now() then -- the worker may have been unable to renew or report
      grant.term, grant.renewed, grant.expires = ctx.term, now(), now() + grant.ms
      grant.ends = max(grant.ends, grant.expires)
    end
    leases:put({ name, lease }, grant)
    at(grant.expires, 'lease', name, lease)
    return
  end
  for _, id in ipairs(lost) do
    local err = grant.expires < grant.ends and { code = 'LEASE_EXPIRED', message = 'the worker stopped renewing its lease' }
      or { code = 'TIMED_OUT', message = 'the attempt took longer than its timeout' }
    end_attempt(ctx, name, id, take_row(tasks, name, 'running', id), err, false, true)
  end
end)

---@param ended integer[] gets the id if the caller must arm the timer of `done`
local function report_result(name, id, item, ended)
  local packed = host.pack(item.result == nil or item.result, 'the result')
  if declared[name].done and #packed <= INLINE_BYTES and finish_row(tasks, name, 'running', id, item.key, packed) then
    ended[#ended + 1] = id
    return true
  end
  local state, row = 'running', tasks:get({ name, 'running', id })
  if not row then state, row = find(name, id) end -- a late result
  if not row or row[KEY] ~= item.key or row[RESULT] then return false end
  tasks:del({ name, state, id })
  row[RESULT] = store(id, RESULT, packed)
  if type(row[RESULT]) == 'number' then host.admit() end
  if row[NOTES] then row[NOTES].failure, row[NOTES].error = nil, nil end
  finish(name, id, row)
  return true
end

---@param message string
---@return string shortened to a bounded length, between characters
function work.shorten(message)
  return #message <= MESSAGE_BYTES and message or (message:sub(1, MESSAGE_BYTES):gsub('[\192-\255][\128-\191]*$', ''))
end

local function report_error(ctx, name, id, item)
  local given = item.error
  if type(given) ~= 'table' or type(given.code) ~= 'string' or #given.code > 64 or type(given.message or '') ~= 'string' then
    fail('BAD_ARGS', 'the error of a report is { code, message, data, definite, retry }, with a code of at most 64 bytes')
  end
  if #host.pack({ given.data }, 'the error') - 1 > ERROR_DATA_BYTES then -- as deep as a flow will store it
    fail('TOO_LARGE', ('the data of the error has more than %d bytes'):format(ERROR_DATA_BYTES))
  end
  local row = running(name, id, item.attempt)
  if not row or row[KEY] ~= item.key then return false end
  local message = work.shorten(given.message or '')
  tasks:del({ name, 'running', id })
  end_attempt(ctx, name, id, row, { code = given.code, message = message, data = given.data }, given.definite == true, given.retry ~= false)
  return true
end

local function report(ctx, name, items)
  local counted, ended = {}, {}
  if type(items) ~= 'table' or items[1] == nil and next(items) then fail('BAD_ARGS', 'reports must be a list') end
  if items[portion() + 1] ~= nil then fail('TOO_LARGE', 'too many reports for one call; send fewer at a time') end
  for i, item in ipairs(items) do
    if type(item) ~= 'table' or type(item.id) ~= 'number' or type(item.key) ~= 'string' or type(item.attempt) ~= 'number' then
      fail('BAD_ARGS', 'a report is { id, key, attempt, result } or { id, key, attempt, error }')
    end
    if item.error == nil then
      counted[i] = report_result(name, item.id, item, ended)
    else
      counted[i] = report_error(ctx, name, item.id, item)
    end
  end
  for i = 1, #ended, DONE_BATCH do at(now(), declared[name].timer, unpack(ended, i, min(i + DONE_BATCH - 1, #ended))) end
  return counted
end

for _, name in ipairs(names) do
  local timer = declared[name].timer
  host.on(timer, function(ctx, id) return run_done(ctx, name, id) end)
  work.failed[timer] = function(_, err, id) keep_failed(name, id, err) end
  host.query(name .. '.ready', '', function()
    return tasks:first({ name, 'ready' }) ~= nil and not is_held() and counters:get('serial')
  end)
  host.command(name .. '.take', 'lease:text(1..128) max:int(1..1000)', function(ctx, lease, most) return take(ctx, name, lease, most) end)
  host.command(name .. '.renew', 'leases:text(1..128)[]', function(ctx, list) return renew(ctx, name, list) end)
  host.command(name .. '.report', 'reports:any', function(ctx, items) return report(ctx, name, items) end)
end

-- Only the simulator calls this, for the result of a simulated worker.
host.on('simulate', function(ctx, name, input)
  local simulate = declared[name].simulate
  return simulate and simulate(ctx, input)
end)

-- Operators --------------------------------------------------------------------------------------------------------------------------

---@param packed string|integer a packed value, or its size
---@return any value for a list: a large one is replaced by its size
function work.preview(packed)
  local size = type(packed) == 'number' and packed or #packed
  if size > PREVIEW_BYTES then return ('(%d bytes)'):format(size) end
  return host.unpack(packed)
end

---@return string[] names of all tasks that have rows, whether or not this version declares them
function work.open_names()
  local found, key = {}, tasks:first()
  while key do
    found[#found + 1] = key[1]
    key = tasks:range({ key[1], '~' }, nil, { limit = 1 })()
  end
  return found
end

---Returns the name, state and row of a task, or nil.
local function locate(id)
  for _, name in ipairs(names) do
    local state, row = find(name, id)
    if state then return name, state, row end
  end
end

---@param id integer
---@return boolean? cancelled false if it has already ended, nil if there is no such task
function work.cancel(id)
  local name, state, row = locate(id)
  if not name then return nil end
  if state == 'finishing' then return false end
  local notes = row[NOTES] or NO_NOTES
  tasks:del({ name, state, id })
  if state == 'failed' then
    local result = fetch(id, row, RESULT)
    discard(id, row)
    if notes.flow then work.flows.task_ended(nil, notes.flow, id, unpack_or_nil(result), notes.error) end
    return true
  end
  if state == 'running' then note(row, 'unsure', true) end
  give_up(name, id, row, { code = 'CANCELLED', message = 'the task was cancelled' })
  return true
end

local function retry(id)
  local name, state, row = locate(id)
  if not name then return nil end
  if state == 'finishing' then at(now(), declared[name].timer, id) end -- in case both its timer and the failure hook were skipped
  if state ~= 'failed' and state ~= 'delayed' then return false end
  tasks:del({ name, state, id })
  if row[NOTES].failure then
    rerun_done(name, id, row)
  else
    if state == 'failed' then row[NOTES].spent = row[ATTEMPTS] end
    make_ready(name, id, row)
  end
  return true
end

for verb, of_task in pairs({ retry = retry, cancel = work.cancel }) do
  host.command('tasks.' .. verb, 'id:any', function(ctx, id)
    if type(id) == 'string' then return work.flows[verb](ctx, id) end
    if type(id) ~= 'number' then fail('BAD_ARGS', 'id must be the integer of a task or the string of a flow') end
    local changed = of_task(id)
    if changed == nil then fail('NOT_FOUND', ('there is no task %s'):format(id)) end
    return changed
  end)
end

host.command('tasks.release', '', function()
  if not is_held() then return false end
  counters:put('restored', host.restored())
  counters:put('released', counters:add('serial', 1))
  return true
end)

host.query('tasks.counts', '', function(ctx)
  local counts = ctx.map()
  for _, name in ipairs(names) do
    counts[name] = {}
    for _, state in ipairs(STATES) do counts[name][state] = tasks:len({ name, state }) end
  end
  return { held = is_held(), tasks = counts, flows = work.flows.counts() }
end)

local function describe(key, row)
  local id, notes = key[3], row[NOTES] or NO_NOTES
  local function preview(field)
    local size = row[field]
    return work.preview(type(size) == 'number' and size > PREVIEW_BYTES and size or fetch(id, row, field))
  end
  local shown = { id = id, name = key[1], state = key[2], key = row[KEY], attempts = row[ATTEMPTS], since = row[SINCE],
    input = preview(INPUT), error = notes.failure or notes.error, flow = notes.flow }
  if row[RESULT] then shown.result = preview(RESULT) end
  return shown
end

-- The order is by name, state and id. A page token is the key of the previous page's last row.
local function list(state, name, page, limit)
  local rows, after = {}, nil
  if page then
    local last_name, last_state, id = page:match('^([%l%d_]+)%.(%l+)%.(%d+)$')
    if not id or #page > 80 then fail('BAD_ARGS', 'page must be the `next` of an earlier answer') end
    after = { last_name, last_state, tonumber(id) }
  end
  if name and not declared[name] then fail('NOT_FOUND', ("there is no task '%s'"):format(name)) end
  if state and not STATES[state] then fail('BAD_ARGS', 'state must be one of ' .. table.concat(STATES, ' ')) end
  for _, one in ipairs(name and { name } or names) do
    for key, row in tasks:pairs({ one, state }, { after = after, limit = limit + 1 }) do
      local last = rows[limit]
      if last then return { rows = rows, next = ('%s.%s.%d'):format(last.name, last.state, last.id) } end
      rows[#rows + 1] = describe(key, row)
    end
  end
  return { rows = rows }
end

host.query('tasks.list', '[flows:bool] [state:text(1..16)] [name:text(1..48)] [page] limit:int(1..1000)=100',
  function(_, flows, state, name, page, limit) return (flows and work.flows.list or list)(state, name, page, limit) end)

-- After a deploy ---------------------------------------------------------------------------------------------------------------------

-- Each portion is a timer. `after` only grows, so a `done` that fails again is not repeated.
host.on('rerun', function(_, name, after)
  local limit, before = min((portion()), 500), after
  for key, row in tasks:pairs({ name, 'failed' }, { after = { name, 'failed', after }, limit = limit }) do
    after = key[3]
    if row[NOTES].failure then
      tasks:del(key)
      rerun_done(name, after, row)
    end
  end
  if after > before then at(now(), 'rerun', name, after) end
end)

host.on('deployed', function(ctx)
  for _, name in ipairs(names) do
    if tasks:first({ name, 'failed' }) then at(now(), 'rerun', name, 0) end
  end
  if work.flows.deployed then work.flows.deployed(ctx) end
end)

return work
