-- The life of a task: work that a command orders and a worker does outside the cluster. common.lua has the rules for this code.
local host, module, work = ...
local ipairs, type, len, min, floor = ipairs, type, string.len, math.min, math.floor -- len is much faster than the sandbox's #
local at, now, fail, take_row, put_row = host.at, host.now, host.fail, host.take_row, host.put_row
local COST = work.COST

local OPEN_MAX, NAMES_MAX, INLINE_BYTES, PORTION = 1000000, 200, 256, 100
local HOUR, DAY, REVIEW_MS, REVIEWED_MAX = 3600000, 86400000, 1000, 1000
local STATES = { 'ready', 'delayed', 'running', 'finishing', 'failed' }
local STORED_STATES = { 'ready', 'delayed', 'running', 'finishing', 'failed', 'queued' }

-- { name, state, id } -> a row. The state is in the key, so that queues, counts and lists are ranges of one map. A ready task with a rank has
-- the state 'queued' (queues.lua), which users see as 'ready'.
local tasks = work.tasks_map
-- { id, INPUT or RESULT } -> a packed value that is too large to be copied with each change of state.
local payloads = work.payloads
-- Beside what common.lua lists:
--   { name, 'unknown', id }  the row of a task that has ended with an unknown outcome, until its `keep` is over
--   { name, 'late', id }     the same, once a result has come; RESULT is in the row, whatever its size
--   { name, 'turn' }         the id of the one suspect task that may run      { name, 'suspect', id }  one that waits for that turn
--   { name, 'review' }       the timer of that name is armed
local counters = work.counters

-- The fields of a row, which script/host/task_rows.c reads, too. INPUT and RESULT are packed values, or their sizes if they are in
-- `payloads`; RESULT is false until there is one. NOTES is a map that the common case does not need:
--   flow     the id of the flow that waits for it       error     of the last attempt
--   unsure   an attempt may have had an effect          restored  the cluster of a backup may have run it, too
--   failure  the error of `done`                        spent     attempts before the last retry by an operator
--   lost     leases that it has lost in a row           last      its flow is being cancelled, so it gets no further attempt
--   rank     its priority and group                     stopped   its service has cancelled it, so its worker is told to stop
--   progress  the attempt and number of the last report
--   traceparent  of the call that ordered the task     for_user  an end user has caused it, so `done` and `progress` get public errors
local KEY, INPUT, SINCE, ATTEMPTS, RESULT, NOTES = 1, 2, 3, 4, 5, 6
local NO_NOTES = {}

local declared, names = {}, {}
local task_life = { declared = declared, names = names, STATES = STATES, INLINE_BYTES = INLINE_BYTES }
work.tasks = task_life

-- Declarations -----------------------------------------------------------------------------------------------------------------------

local OPTIONS = {
  tries = { default = 5, least = 1, most = 1000000, wanted = 'an integer from 1 to 1,000,000' },
  timeout = { default = '1m', least = 1, most = 30 * DAY, wanted = "a duration from 1 ms to 30 days, like '1m'" },
  lease = { default = '10s', least = 100, most = HOUR, wanted = "a duration from 100 ms to 1 hour, like '10s'" },
  backoff = { default = '1s', least = 0, most = HOUR, wanted = "a duration of at most 1 hour, like '1s'" },
  keep = { default = '1d', least = 1, most = 3660 * DAY, wanted = "a duration from 1 ms to 10 years, like '7d'" },
}

---@param name any
---@param given any
local function declare(name, given)
  local refuse = work.check_name('tasks', name)
  if name == 'tasks' then refuse('this name is reserved for operators; choose another') end
  if type(given) ~= 'table' then refuse('it must be a table like { tries = 5, done = function(ctx, input, result, err) end }') end
  local task, is_typed = { timer = 'done.' .. name, input = 'ctx.task: the input of ' .. name }, false
  for field, value in next, given do
    if field == 'done' or field == 'simulate' or field == 'progress' and host.controls_work then
      if type(value) ~= 'function' then refuse(field .. ' must be a function') end
      host.keep(value)
      task[field] = value
    elseif field == 'per_group' and host.controls_work then
      task.per_group = value -- queues.lua checks it
    elseif (field == 'input' or field == 'result') and host.declare_types then
      is_typed = true
    elseif not OPTIONS[field] then
      refuse(("there is no field '%s'; there are tries timeout lease backoff keep done simulate%s%s"):format(tostring(field):sub(1, 64),
        host.controls_work and ' progress per_group' or '', host.declare_types and ' input result' or ''))
    end
  end
  for field, option in pairs(OPTIONS) do
    local value = rawget(given, field)
    if value == nil then value = option.default end
    value = (field ~= 'tries' or type(value) == 'number') and work.duration(value)
    if not value or value < option.least or value > option.most then refuse(field .. ' must be ' .. option.wanted) end
    task[field] = value
  end
  if is_typed then
    local input_type, why = host.declare_types(module, name, given)
    task.input_type = why and refuse(why) or input_type
  end
  declared[name], names[#names + 1] = task, name
end

local declarations = rawget(module, 'tasks')
if declarations ~= nil and type(declarations) ~= 'table' then work.refuse('tasks must be a table like { mail = { tries = 5 } }') end
for name, given in next, declarations or {} do declare(name, given) end
if #names > NAMES_MAX then work.refuse(('tasks: more than %d names'):format(NAMES_MAX)) end

-- Rows -------------------------------------------------------------------------------------------------------------------------------

---Returns what a row holds for a packed value.
local function store(id, field, packed)
  local size = len(packed)
  if size <= INLINE_BYTES then return packed end
  payloads:put({ id, field }, packed)
  return size
end

---Returns the packed INPUT or RESULT.
local function fetch(id, row, field)
  return type(row[field]) == 'number' and payloads:get({ id, field }) or row[field]
end

---@param id integer
---@param row table
---@return any
function task_life.input_of(id, row) return host.unpack(fetch(id, row, INPUT)) end

---Completes the removal of a task whose row was taken, and returns its packed input and result. If its outcome is unknown, a record
---stays for a late result.
local function discard(name, id, row)
  local input, result = row[INPUT], row[RESULT]
  if type(input) == 'number' then input = payloads:take({ id, INPUT }) end
  if type(result) == 'number' then result = payloads:take({ id, RESULT }) end
  if result then return input, result end
  if row[NOTES].error.definite then return input end
  local err = { code = row[NOTES].error.code, message = row[NOTES].error.message, definite = false }
  work.abridge(err)
  counters:put({ name, 'unknown', id }, { row[KEY], row[INPUT], now(), row[ATTEMPTS], false, { error = err, flow = row[NOTES].flow } },
    { ttl = declared[name].keep })
  return input
end

local function note(row, field, value)
  row[NOTES] = row[NOTES] or {}
  row[NOTES][field] = value
end

local function put(name, state, id, row)
  row[SINCE] = now()
  put_row(tasks, name, state, id, unpack(row, KEY, NOTES))
end

---Returns the state under which a task with these notes is ready. The caller must store it there.
local function enter_queue(name, id, notes)
  if not notes.rank then return 'ready' end
  work.queues.enter(name, id, notes.rank)
  return 'queued'
end

---Returns the state and row of a task, or nil.
local function find(name, id)
  for _, state in ipairs(STORED_STATES) do
    local row = tasks:get({ name, state, id })
    if row then return state, row end
  end
end

---@return boolean held after a restore, until an operator releases the service
function task_life.is_held() return counters:get('restored') ~= host.restored() end

---@return number id the highest of the tasks that the cluster of a backup may have run
function task_life.restored_up_to()
  local restored = host.restored()
  return not restored and 0 or counters:get('restored') ~= restored and math.huge or counters:get('released') or 0
end

-- The life of a task. These functions take a row that the caller has removed from its old state. --------------------------------------

-- A task that crashes its worker makes its neighbours lose their leases too. Such tasks therefore take turns, before they run out of tries.
local function make_ready(name, id, row)
  local lost = (row[NOTES] or NO_NOTES).lost
  if lost then counters:del({ name, 'suspect', id }) end
  if lost and lost >= min(2, declared[name].tries - 1) then
    if counters:has({ name, 'turn' }) then
      counters:put({ name, 'suspect', id }, true)
      task_life.review_turn(name)
      return put(name, 'delayed', id, row)
    end
    counters:put({ name, 'turn' }, id)
    task_life.review_turn(name)
  end
  counters:add('serial', 1)
  put(name, enter_queue(name, id, row[NOTES] or NO_NOTES), id, row)
end

---A suspect whose group may not run would hold up those of other groups. Call this when that may have begun: a timer then passes the turn on.
---@param name string
function task_life.review_turn(name)
  if work.queues.is_plain(name) or counters:has({ name, 'review' }) or not counters:first({ name, 'suspect' }) then return end
  counters:put({ name, 'review' }, true)
  at(now() + REVIEW_MS, 'review', name)
end

work.on('review', function(_, name)
  local function may_run(row) return work.queues.may_run(name, row[NOTES].rank) end
  counters:del({ name, 'review' })
  local id = counters:get({ name, 'turn' })
  local row = id and tasks:get({ name, 'queued', id })
  if not row or may_run(row) then return end
  for key in counters:pairs({ name, 'suspect' }, { limit = REVIEWED_MAX }) do
    if may_run(tasks:get({ name, 'delayed', key[3] })) then
      tasks:del({ name, 'queued', id })
      work.queues.leave(name, id, row[NOTES].rank)
      counters:del({ name, 'turn' })
      make_ready(name, key[3], take_row(tasks, name, 'delayed', key[3]))
      return make_ready(name, id, row)
    end
  end
end)

---Call it when a task ends an attempt, or needs none any more. It frees the task's place in its group, and among the suspects.
local function pass_turn(name, id, row)
  local notes = row[NOTES] or NO_NOTES
  if notes.rank then work.queues.leave(name, id, notes.rank) end
  if not notes.lost then return end
  counters:del({ name, 'suspect', id })
  if counters:get({ name, 'turn' }) ~= id then return end
  counters:del({ name, 'turn' })
  while not counters:has({ name, 'turn' }) do -- a deploy may have raised `tries`, so that some are no longer suspect
    local key = counters:first({ name, 'suspect' })
    if not key then return end
    counters:del(key)
    make_ready(name, key[3], take_row(tasks, name, 'delayed', key[3]))
  end
end

---Whether its service has cancelled a task that cannot have had an effect. That is no failure.
local function is_withdrawn(row) return row[NOTES].stopped and row[ATTEMPTS] == 0 and row[NOTES].error.definite end

---Ends a task that has its result, or its last error. Returns the id of the timer of `done`, if it needs one.
local function finish(name, id, row)
  local task = declared[name]
  if id <= task_life.restored_up_to() then note(row, 'restored', true) end
  if task.done or (row[NOTES] or NO_NOTES).flow then
    put(name, 'finishing', id, row)
    return at(row[SINCE], task.timer, id)
  elseif row[RESULT] or is_withdrawn(row) then
    discard(name, id, row)
  else
    put(name, 'failed', id, row)
  end
end

local function give_up(name, id, row, err)
  local notes = row[NOTES] or NO_NOTES
  err.definite = not (notes.unsure or notes.restored or id <= task_life.restored_up_to())
  note(row, 'error', err)
  if not is_withdrawn(row) then host.report('task', name, id, err.code, err.message) end
  return finish(name, id, row)
end

---Ends an attempt that has failed. `size`: the bytes of the error, if a worker has sent it.
---@param ctx table
---@param name string
---@param id integer
---@param row table
---@param err { code: string, message: string, data: any, definite: boolean }
---@param retry boolean
---@param size? integer
---@return integer? timer of `done`
function task_life.end_attempt(ctx, name, id, row, err, retry, size)
  pass_turn(name, id, row)
  note(row, 'lost', not size and err.code == 'LEASE_EXPIRED' and ((row[NOTES] or NO_NOTES).lost or 0) + 1 or nil)
  if not err.definite then note(row, 'unsure', true) end
  local task, used = declared[name], row[ATTEMPTS] - (row[NOTES].spent or 0)
  local is_final = not retry or used >= task.tries or row[NOTES].last or row[NOTES].stopped
  if row[NOTES].stopped then err.code, err.message = 'CANCELLED', 'the task was cancelled' end
  if size and host.room(is_final and (task.done or row[NOTES].flow)) < size then work.abridge(err) end
  if is_final then return give_up(name, id, row, err) end
  note(row, 'error', err)
  if task.backoff == 0 then return make_ready(name, id, row) end
  local delay = min(task.backoff * 2 ^ min(used - 1, 22), HOUR)
  put(name, 'delayed', id, row)
  at(now() + delay - floor(delay * ctx.random() / 4), 'wake', name, id, row[ATTEMPTS])
end

---Takes a result, also one that comes after its attempt or its task has ended.
---@param name string
---@param id integer
---@param key string
---@param packed string
---@return boolean counted whether it is the task's outcome
---@return integer? timer of `done`
function task_life.succeed(name, id, key, packed)
  local state, row = 'running', tasks:get({ name, 'running', id })
  if not row then state, row = find(name, id) end
  row = row or counters:get({ name, 'unknown', id })
  if not row or row[KEY] ~= key or row[RESULT] then return false end
  local timer
  if state then
    tasks:del({ name, state, id })
    pass_turn(name, id, row)
    row[RESULT] = store(id, RESULT, packed)
    if row[NOTES] then row[NOTES].failure, row[NOTES].error = nil, nil end
    timer = finish(name, id, row)
  else
    row[SINCE], row[RESULT] = now(), packed
    counters:del({ name, 'unknown', id })
    counters:put({ name, 'late', id }, row, { ttl = declared[name].keep })
  end
  if #packed > INLINE_BYTES then host.fit(true) end
  return state ~= nil, timer
end

---Returns the declaration of a task, or raises an error.
---@param name any
---@return table
function task_life.need(name)
  return declared[name] or fail('SCRIPT_ERROR', ("there is no task '%s'; the module declares %s")
    :format(type(name) == 'string' and name:sub(1, 64) or type(name), names[1] and table.concat(names, ' ') or 'none'))
end

---Orders a task. A flow passes its id, and the key that it has derived. The caller checks the limit of the state.
---@param name any
---@param input any
---@param rank? table as queues.rank returns it
---@param flow? string
---@param key? string
---@param restored? boolean
---@return integer id
function task_life.order(name, input, rank, flow, key, restored)
  local task = declared[name] or task_life.need(name)
  local packed = host.pack(input, task.input)
  if task.input_type then packed = host.complete_input(task.input_type, packed) end
  local id = host.next_task_id(tasks, name, counters) or counters:add('serial', 1)
  if id > OPEN_MAX and tasks:len() >= OPEN_MAX then
    fail('QUOTA', 'the service has 1,000,000 open tasks, which is the limit; start workers, or cancel tasks (tidelock tasks)')
  end
  if not key then key, restored = host.key(id, name) end
  local traceparent, for_user = host.traceparent(), (task.done or task.progress) and host.for_user()
  local notes = (flow or traceparent or restored or for_user or rank)
    and { flow = flow, restored = restored or nil, traceparent = traceparent, for_user = for_user, rank = rank } or nil
  put_row(tasks, name, rank and enter_queue(name, id, notes) or 'ready', id, key, store(id, INPUT, packed), now(), 0, false, notes)
  return id
end

---Whether a reopened flow may order this task again. Its `done` has already had its one effect, and one try means at most once.
---@param name string
---@return boolean
function task_life.may_repeat(name) return declared[name] ~= nil and not declared[name].done and declared[name].tries > 1 end

---Returns the late result of a task, packed. It stays listed if the task has a `done`, which was given the error and is not told.
---@param name string
---@param id integer
---@return string?
function task_life.take_late(name, id)
  local record = counters:get({ name, 'late', id })
  local has_done = declared[name] and declared[name].done
  if record and not has_done then counters:del({ name, 'late', id }) end
  return record and record[RESULT]
end

---Orders a flow's failed task again, with new tries. While an earlier attempt can still report a result, the task also keeps its id.
---@param name string
---@param input any
---@param flow string
---@param before { id: integer?, key: string, unsure: boolean, rank: table? }
---@param restored boolean
---@return integer id
function task_life.order_again(name, input, flow, before, restored)
  local packed, serial = host.pack(input, declared[name].input), host.next_task_id(tasks, name, counters) or counters:add('serial', 1)
  if declared[name].input_type then packed = host.complete_input(declared[name].input_type, packed) end
  local record = before.id and counters:take({ name, 'unknown', before.id })
  local id, attempts = record and before.id or serial, record and record[ATTEMPTS] or 0
  local notes = { flow = flow, restored = restored or nil, traceparent = host.traceparent(), unsure = before.unsure or nil, spent = attempts }
  notes.rank = before.rank
  put_row(tasks, name, enter_queue(name, id, notes), id, before.key, store(id, INPUT, packed), now(), attempts, false, notes)
  return id
end

work.on('task', function(_, name, input, options)
  if options ~= nil and not host.ranks_tasks() then
    fail('SCRIPT_ERROR', 'ctx.task: takes a name and one input; put several values into a table')
  end
  local id = task_life.order(name, input, options ~= nil and work.queues.rank(options, 'ctx.task', 'BAD_ARGS') or nil)
  host.admit(true)
  return id
end, COST.order)

work.on('wake', function(_, name, id, attempts)
  local row = tasks:get({ name, 'delayed', id })
  if row and row[ATTEMPTS] == attempts then make_ready(name, id, take_row(tasks, name, 'delayed', id)) end
end)

local function run_done(ctx, name, id)
  local row = take_row(tasks, name, 'finishing', id)
  if not row then return end
  local done, notes = declared[name].done, row[NOTES] or NO_NOTES
  if not (done or notes.flow) then return finish(name, id, row) end -- a deploy has removed `done`
  local input, result = discard(name, id, row) -- first, so that `done` can use the space in a full state
  local err = not result and notes.error or nil
  if notes.traceparent then host.continue_trace(notes.traceparent) end
  if notes.flow then work.flows.task_ended(notes.flow, id, result, err) end -- before `done` can change `err`
  if notes.flow or err then host.fit() end
  if notes.for_user then host.for_user(true) end
  err = err and host.conceal(err)
  if done then return host.call(row[KEY], notes.restored, done, ctx, host.unpack(input), result and host.unpack(result), err, row[KEY]) end
end

---Runs the `done` of a task that has just ended within the worker's command, in place of a log entry of its own. If that fails, the
---timer repeats it, and keeps the failure.
---@param ctx table
---@param name string
---@param id integer
---@param timer integer the id of that timer, which is due now
function task_life.run_done_now(ctx, name, id, timer)
  host.as_timer(pcall, function()
    host.cancel(now(), timer)
    host.charge(COST.call + COST.item)
    local result, err = run_done(ctx, name, id)
    if result == nil and err ~= nil then error(err, 0) end
    if result ~= nil then host.pack(result, 'the answer') end -- a timer fails if its result cannot be stored
  end)
end

local function keep_failed(name, id, err)
  local row = take_row(tasks, name, 'finishing', id)
  if not row then return end
  note(row, 'failure', err)
  put(name, 'failed', id, row)
end

local function rerun_done(name, id, row)
  row[NOTES].failure = nil
  finish(name, id, row)
end

for _, name in ipairs(names) do
  local timer = declared[name].timer
  work.on(timer, function(ctx, id) return run_done(ctx, name, id) end, COST.call + COST.item)
  work.failed[timer] = function(err, id) keep_failed(name, id, err) end
end

-- Only the simulator calls this, for the result of a simulated worker.
work.on('simulate', function(ctx, name, input)
  local simulate = declared[name].simulate
  return simulate and (host.call('', false, simulate, ctx, input))
end)

-- Each portion is a timer. `after` only grows, so a `done` that fails again is not repeated.
work.on('rerun', function(_, name, after, code)
  local last
  for key, row in tasks:pairs({ name, 'failed' }, { after = { name, 'failed', after }, limit = work.may_rerun(code) and PORTION or 0 }) do
    local failure = row[NOTES].failure
    last = key[3]
    if failure and declared[name] and (not code or failure.code == code) then
      tasks:del(key)
      rerun_done(name, last, row)
    end
  end
  if last then at(now(), 'rerun', name, last, code) end
end)

table.insert(work.reruns, function(code)
  for _, name in ipairs(names) do
    if tasks:first({ name, 'failed' }) then at(now(), 'rerun', name, 0, code) end
  end
end)

-- What operators and flows ask for -----------------------------------------------------------------------------------------------------

---Returns the name, state and row of a task, or nil.
local function locate(id)
  for _, name in ipairs(names) do
    local state, row = find(name, id)
    if state then return name, state, row end
  end
end

---@param id integer
---@param gently? boolean let a running attempt end, so that its outcome becomes known
---@return boolean? cancelled false if it has already ended, nil if there is no such task
function task_life.cancel(id, gently)
  local name, state, row = locate(id)
  if not name or not row then
    for _, one in ipairs(names) do
      if counters:del({ one, 'late', id }) then return true end
    end
    return nil
  end
  if state == 'finishing' then return false end
  if state == 'running' and gently then
    note(row, 'last', true)
    tasks:put({ name, state, id }, row)
    return true
  end
  tasks:del({ name, state, id })
  if state == 'failed' then
    local notes, _, result = row[NOTES], discard(name, id, row)
    if notes.flow then work.flows.task_ended(notes.flow, id, result, notes.error) end
    return true
  end
  pass_turn(name, id, row)
  if state == 'running' then note(row, 'unsure', true) end
  give_up(name, id, row, { code = 'CANCELLED', message = 'the task was cancelled' })
  return true
end

---Cancels a task for its service. A running attempt keeps its slot until it ends.
---@param id integer
---@return boolean
function task_life.stop(id)
  local name, state, row = locate(id)
  if not name or not row or state == 'finishing' or state == 'failed' then return false end
  note(row, 'stopped', true)
  tasks:put({ name, state, id }, row)
  if state ~= 'running' then return task_life.cancel(id) == true end
  return true
end

---@param id integer
---@return boolean? retried false if it needs no retry, nil if there is no such task
function task_life.retry(id)
  local name, state, row = locate(id)
  if not name or not row then return nil end
  if state == 'finishing' then at(now(), declared[name].timer, id) end -- in case both its timer and the failure hook were skipped
  if state ~= 'failed' and state ~= 'delayed' then return false end
  tasks:del({ name, state, id })
  if row[NOTES].failure then
    rerun_done(name, id, row)
  else
    if state == 'failed' then row[NOTES].spent, row[NOTES].stopped = row[ATTEMPTS], nil end
    make_ready(name, id, row)
  end
  return true
end

---@param key { [1]: string, [2]: string, [3]: integer } the name, state and id
---@param row table
---@param bytes? integer the largest value that is shown
---@return table
function task_life.describe(key, row, bytes)
  local id, notes = key[3], row[NOTES] or NO_NOTES
  local state = key[2] == 'queued' and 'ready' or key[2]
  local shown = { id = id, name = key[1], state = state, key = row[KEY], attempts = row[ATTEMPTS], since = row[SINCE],
    input = work.preview(fetch(id, row, INPUT), bytes), error = notes.failure or notes.error, flow = notes.flow }
  if row[RESULT] then shown.result = work.preview(fetch(id, row, RESULT), bytes) end
  if notes.lost and counters:has({ key[1], 'suspect', id }) then shown.waits_for = counters:get({ key[1], 'turn' }) end
  if state == 'running' and notes.stopped then shown.cancelled = true end
  work.queues.describe_task(shown, row)
  return shown
end

-- ctx.cancel calls this with an id that is no timer's, and is too new to have been both (RULE_ONE_COUNTER).
work.on('refuse_cancel', function(_, id)
  if not locate(id) then return end
  fail('SCRIPT_ERROR', ('ctx.cancel: %d is the id of a task, and not of a timer; write ctx.cancel_task(id)'):format(id))
end)
