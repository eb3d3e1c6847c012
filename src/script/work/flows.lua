-- The life of a flow: a function whose steps are saved. common.lua has the rules for this code.
--
-- An advance is an internal timer. It replays the function up to its first new step, suspends it there, and performs that one step. The host
-- restores the module between timers, so a replay never sees what an earlier replay or step wrote to a global. An open flow always has a timer
-- or tasks, unless it waits for a signal without a timeout, so an advance runs only when all saved steps have finished.
-- One replay for each step takes quadratic time. So a long flow runs consecutive calls of flow.step inside one replay.
-- Up to runtime 7, stored errors can name the lines that lead to a service's code, down to the timer `check`. These lines must keep
-- their numbers, so add new code at the end. spec/lua/library_lines_spec.lua lists them.
local host, module, work = ...
local at, now, fail, pack, unpack = host.at, host.now, host.fail, host.pack, host.unpack
local COST, check_string, task_life, counters, steps = work.COST, work.check_string, work.tasks, work.counters, work.steps
local carried = work.carried

local OPEN_MAX, STEPS_MAX, SIGNALS_MAX = 1000000, 1000, 100
local ID_BYTES, NAME_BYTES, SMALL_BYTES = 200, 100, 256
local LONG_FROM, STEPS_AT_ONCE, PORTION, DAY = 16, 100, 100, 86400000
local UNCERTAIN = 0 -- differs from every host.restored()

-- { state, id } -> { name, since, step }, and further fields by state:
--   open, failed  version, key, restored, steps (their number), traceparent (of ctx.start), restarts, received (signals.lua),
--                 cancelled (the number of steps before `cancel` took over), for_user (an end user has caused it), and see reopen.lua
--   open          timer and due, tasks (for the last steps, the ids of their tasks, or false once they have ended),
--                 awaits (names of signals), careful (the next steps get an advance each)
--   failed        error (packed), public (as below, if it was reopened)
--   ended         result or error (packed), public (end users may see that error),
--                 unhandled (a list of { name, value }, each value packed or its size)
-- { 'error', id } and { 'unhandled', id } -> true, as long as an ended flow with that trouble is kept.
local flows = work.flows_map
-- { id, name, serial } -> the packed value of a signal that the flow has not yet waited for.
local signals = host.map('signals')
-- name -> the number of open and failed flows, unless that is 0. machine/code/open_work.c reads this map, too.
local unfinished = host.map('unfinished')

-- Declarations -----------------------------------------------------------------------------------------------------------------------

local declared, names = {}, {}
local flow_life = { declared = declared, names = names, signals = signals, ID_BYTES = ID_BYTES }
work.flows = flow_life

---@param name any
---@param given any
local function declare(name, given)
  local refuse = work.check_name('flows', name)
  if type(given) == 'function' then given = { run = given } end
  local run = type(given) == 'table' and rawget(given, 'run')
  if type(run) ~= 'function' then refuse("it must be a function, or a table like { run = function(flow, input) end, keep = '7d' }") end
  local keep = DAY
  for field, value in next, given do
    if field == 'keep' then
      keep = work.duration(value) or 0
      if keep < 1 or keep > 3660 * DAY then refuse("keep must be a duration from 1 ms to 10 years, like '7d'") end
    elseif field == 'cancel' then
      if type(value) ~= 'function' then refuse('cancel must be a function(flow, input, steps)') end
      host.keep(value)
    elseif field ~= 'run' then
      refuse(("there is no field '%s'; there are run keep cancel"):format(tostring(field):sub(1, 64)))
    end
  end
  host.keep(run)
  declared[name], names[#names + 1] = { run = run, cancel = rawget(given, 'cancel'), keep = keep, timer = 'flow.' .. name }, name
end

local declarations = rawget(module, 'flows')
if declarations ~= nil and type(declarations) ~= 'table' then work.refuse('flows must be a table of functions') end
for name, given in next, declarations or {} do declare(name, given) end

-- The life of a flow -----------------------------------------------------------------------------------------------------------------

---Returns the row and state of a flow that has not ended.
---@param id string
---@return table?, string
function flow_life.find(id)
  local row = flows:get({ 'open', id })
  if not row then return flows:get({ 'failed', id }), 'failed' end
  if row.task then row.tasks, row.task = { row.task }, nil end -- runtime 3 stored one task and one signal
  if type(row.awaits) == 'string' then row.awaits = { row.awaits } end
  return row, 'open'
end
local find = flow_life.find

---Stores an open flow, which advances after `ms`. If that is false, a task or signal must wake it.
local function store(id, row, ms)
  row.since = now()
  if ms then
    row.due = row.since + ms
    row.timer = at(row.due, declared[row.name].timer, id)
  end
  flows:put({ 'open', id }, row)
end

local function stop_waiting(row)
  if row.timer then host.cancel(row.due, row.timer) end
  row.timer, row.due, row.awaits = nil, nil, nil
end

local function replay(id, row, run_step, watch)
  local flow = declared[row.name]
  return work.replay(id, row, row.cancelled and (flow.cancel or function() end) or flow.run, run_step, watch)
end

---Appends a step without an outcome, and returns its row. A task has an `order`.
local function add_step(id, row, kind, name, order)
  if row.steps - (row.cancelled or 0) >= STEPS_MAX then
    fail('QUOTA', 'the flow has 1,000 steps, which is the limit; let it start over with flow.restart(input)')
  end
  host.charge(COST.item)
  host.step(work.shorten(name, NAME_BYTES))
  host.forget_history(id) -- only the last tasks can be repeated
  row.steps, row.step = row.steps + 1, name
  local saved = { kind = kind, name = name, at = now(), key = order and order.key, index = order and order.index, digest = work.digest(order) }
  steps:put({ id, row.steps }, saved)
  return saved
end

local function save_outcome(id, position, result, err, signal)
  local saved = steps:get({ id, position })
  saved.result, saved.error, saved.signal = result, err, signal
  steps:put({ id, position }, saved)
end

local function receive(id, row, name, packed)
  save_outcome(id, row.steps, packed, nil, row.step ~= name and name or nil)
  stop_waiting(row)
  store(id, row, 0)
end

---Removes the signals that a flow has not waited for, and returns them.
local function take_unhandled(id)
  local list
  for key, packed in signals:pairs({ id }) do
    list = list or {}
    list[#list + 1] = { name = key[2], value = #packed <= SMALL_BYTES and packed or #packed }
  end
  if list then signals:clear({ id }) end
  return list
end

---`how` is 'ok', 'error' or 'cancelled'. `packed` is the result, or else the error.
local function finish(id, row, state, how, packed, public)
  work.settle_history(id, row, how)
  local kept = { ttl = declared[row.name].keep }
  local ended = { name = row.name, since = now(), step = row.step, unhandled = take_unhandled(id), public = public }
  ended[how == 'ok' and 'result' or 'error'] = packed
  stop_waiting(row)
  flows:del({ state, id })
  steps:clear({ id })
  if unfinished:add(row.name, -1) == 0 then unfinished:del(row.name) end
  flows:put({ 'ended', id }, ended, kept)
  counters:add({ row.name, 'ended', how }, 1)
  if ended.unhandled then flows:put({ 'unhandled', id }, true, kept) end
  if how ~= 'error' then return end
  local err = unpack(packed)
  host.report('flow', row.name, id, err.code, err.message)
  flows:put({ 'error', id }, true, kept)
  counters:put('last_error', { id = id, name = row.name, at = now(), code = work.shorten(err.code, 64),
    message = work.shorten(err.message or '', SMALL_BYTES) })
end

local function finish_cancelled(id, row, state)
  finish(id, row, state, 'cancelled', pack({ code = 'CANCELLED', message = 'the flow was cancelled' }, 'the error'), true)
end

local function put_failed(id, row, err)
  work.forget_replaced(id, row)
  flows:del({ 'open', id })
  row.timer, row.due, row.awaits, row.careful, row.since, row.error = nil, nil, nil, nil, now(), pack(err, 'the error')
  flows:put({ 'failed', id }, row)
end

-- It may run metamethods of the service, so its instructions are charged, and must not change.
local function copy_error(err) return { code = err.code, message = err.message, data = err.data, definite = err.definite } end

---Packs a refusal, or the error of a task. Raises any other error again, which makes the flow fail.
---@return string packed
---@return true? public
local function pack_refusal(caught)
  local err, public = host.reveal(caught)
  local copy = type(err) == 'table' and host.charged(copy_error, err) or {}
  if type(copy.code) ~= 'string' or not (host.is_refusal(copy.code) or type(copy.definite) == 'boolean') then error(caught, 0) end
  copy.message = copy.message and work.shorten(host.charged(tostring, copy.message))
  return pack(copy, 'the error'), public
end

---As in a command, returning nil and an error is a refusal.
local function raise_returned(result, err)
  if result ~= nil or err == nil then return result end
  error(type(err) == 'table' and err or { code = 'FAILED', message = tostring(err) })
end

local function is_uncertain(row) return row.restored ~= host.restored() end

local function take_results(rows, result, err) return raise_returned(result, err), rows end

---Runs a step's function, and returns what it has saved. `ms`: as for `store`.
local function run_step(ctx, id, row, name, f, ms, watch)
  local saved = add_step(id, row, 'step', name)
  store(id, row, ms) -- first, because `f` may read or signal its own flow
  local key = ('%s %d %s'):format(row.key, row.steps, row.step)
  if watch then host.note_use(watch.tables) end -- earlier changes are not this step's
  local ok, value, rows = pcall(function() return take_results(host.call_step(key, is_uncertain(row), f, ctx)) end)
  if ok then saved.result = pack(value, 'the result of the step ' .. row.step) else saved.error, saved.public = pack_refusal(value) end
  if ok and watch then
    carried.check(watch, rows)
    host.report_carried()
    saved.marks = carried.mark(watch, value, rows)
  end
  steps:put({ id, row.steps }, saved)
  return saved
end

-- These begin the step at which a replay has stopped.
local begin = {}

function begin.step(ctx, id, row, step, watch) run_step(ctx, id, row, step.name, step.argument, 0, watch) end

function begin.task(_, id, row, step)
  row.tasks = {}
  for i = step.more, #step.argument do
    local order, name = step.argument[i], step.argument[i].name
    add_step(id, row, 'task', name, order)
    host.charge(COST.order)
    table.insert(row.tasks, (task_life.order(name, order.input, order.rank, id, work.task_key(row, row.steps, name), is_uncertain(row))))
  end
  store(id, row, false)
end

function begin.sleep(_, id, row, step)
  add_step(id, row, 'sleep', step.name)
  store(id, row, step.argument)
end

function begin.wait(_, id, row, step)
  local first, value
  add_step(id, row, 'wait', step.name)
  for _, name in ipairs(step.argument) do
    local key, packed = signals:first({ id, name })
    if key and (not first or key[3] < first[3]) then first, value = key, packed end
  end
  if first then
    signals:del(first)
    return receive(id, row, first[2], value)
  end
  row.awaits = step.argument
  store(id, row, step.more)
end

function begin.restart(_, id, row, step)
  if row.steps == 0 then fail('SCRIPT_ERROR', 'flow.restart: the flow has made no step since it started, so it would loop forever') end
  steps:clear({ id })
  steps:put({ id, 0 }, pack(step.argument, 'flow.restart: the input'))
  row.key, row.version, row.restarts = host.derive_key(row.key .. ' restart'), host.version, (row.restarts or 0) + 1
  row.steps, row.step, row.received = 0, nil, step.more
  store(id, row, 0)
end

---A write that breaks a schema is a refusal, which a flow may catch. If it does not, that is a bug, and a deploy repeats the step.
local function is_uncaught_schema_error(id, row, err)
  local saved = row.steps > (row.cancelled or 0) and steps:get({ id, row.steps })
  local own = saved and saved.kind == 'step' and work.unpack(saved.error)
  return own and own.code == 'BAD_ARGS' and type(own.data) == 'table' and own.data.map and own.data.field
    and type(err) == 'table' and rawget(err, 'code') == own.code and own
end

---Handles a function that has returned or raised.
local function conclude(id, row, ok, result, err)
  local bug = not ok and is_uncaught_schema_error(id, row, result)
  if bug then
    steps:del({ id, row.steps })
    row.steps = row.steps - 1
    host.report('flow', row.name, id, bug.code, bug.message)
    return put_failed(id, row, bug)
  end
  if ok then ok, result = pcall(raise_returned, result, err) end
  if not ok then return finish(id, row, 'open', 'error', pack_refusal(result)) end
  if row.cancelled then return finish_cancelled(id, row, 'open') end
  finish(id, row, 'open', 'ok', pack(result, 'the result of the flow'))
end

local function advance(ctx, id)
  local row, watch = assert(find(id)), carried.new()
  local before, most = row.steps, row.steps >= LONG_FROM and not row.careful and row.steps + STEPS_AT_ONCE or 0
  row.timer, row.due, row.awaits = nil, nil, nil
  if row.traceparent then host.continue_trace(row.traceparent) end
  if row.reopened then return flow_life.continue_reopened(id, row) end
  local step, ok, result, err = replay(id, row, function(name, f)
    local copy = row.steps < most and host.enter_step(f)
    if not copy then return nil end
    local ran, saved = pcall(run_step, ctx, id, row, name, f, false, watch)
    local may_go_on = host.leave_step(copy)
    if watch then host.note_use(watch.tables) end -- undoing the step's assignments is no change
    if not ran then error(saved, 0) end
    return may_go_on and saved
  end, watch)
  if watch then carried.check(watch) end
  if step and step.kind ~= 'step' then row.careful = nil end
  if not step then
    conclude(id, row, ok, result, err)
    if ok then host.report_carried() end
  elseif step.kind == 'step' and row.steps > before then
    store(id, row, 0) -- the replay has stopped at a step that has just run, or that needs an advance of its own
  else
    begin[step.kind](ctx, id, row, step, watch)
  end
  host.fit()
end

local function keep_failed(err, id)
  local row = assert(find(id))
  if row.steps >= LONG_FROM and not row.careful and err.code ~= 'SKIPPED' then
    row.careful = true -- the failure may have undone sound steps of the same advance, or may come from their sum
    return store(id, row, 0)
  end
  if err.code ~= 'SKIPPED' then row.step = host.step() or row.step end -- a skipped timer has not reset host.step
  put_failed(id, row, err)
end

for _, name in ipairs(names) do -- each flow has a timer of its own name, so that failures and `tidelock why` name the flow
  work.on(declared[name].timer, advance, COST.call + COST.item)
  work.failed[declared[name].timer] = keep_failed
end

local function resume(id, row)
  flows:del({ 'failed', id })
  row.error = nil
  if row.public then row.public = nil end
  store(id, row, 0)
end

-- ctx.start, ctx.signal, ctx.flow ----------------------------------------------------------------------------------------------------

work.on('start', function(_, name, id, input, options)
  if not declared[name] then
    fail('SCRIPT_ERROR', ("ctx.start: there is no flow '%s'; the module declares %s"):format(host.charged(tostring, name):sub(1, 64),
      names[1] and table.concat(names, ' ') or 'none'))
  end
  check_string(id, ID_BYTES, 'ctx.start: the id', 'BAD_ARGS')
  if find(id) then fail('EXISTS', ("ctx.start: a flow with the id '%s' exists"):format(id)) end
  if flows:has({ 'ended', id }) then
    if type(options) ~= 'table' or not rawget(options, 'replace') then
      fail('EXISTS', ("ctx.start: a flow with the id '%s' exists; it has ended, so { replace = true } may replace it"):format(id))
    end
    for _, state in ipairs({ 'ended', 'error', 'unhandled' }) do flows:del({ state, id }) end
  end
  flow_life.check_room()
  steps:put({ id, 0 }, pack(input, 'ctx.start: the input'))
  unfinished:add(name, 1)
  local key, uncertain = host.key(id)
  store(id, { name = name, version = host.version, key = key, restored = uncertain and UNCERTAIN or counters:get('restored'), steps = 0,
    traceparent = host.traceparent(), for_user = host.for_user() }, 0)
  host.admit(true)
end, COST.order)

work.on('signal', function(_, id, name, value, options)
  check_string(id, ID_BYTES, 'ctx.signal: the id', 'BAD_ARGS')
  check_string(name, NAME_BYTES, 'ctx.signal: the name', 'BAD_ARGS')
  local packed, row = pack(value == nil or value, 'ctx.signal: the value'), find(id)
  if not row then return false end
  for _, awaited in ipairs(row.awaits or {}) do
    if awaited == name then
      receive(id, row, name, packed)
      host.fit()
      return true
    end
  end
  if not work.should_buffer(id, row, name, options) then return false end
  if signals:len({ id }) >= SIGNALS_MAX then
    fail('QUOTA', ("ctx.signal: the flow '%s' has %d signals that it has not waited for, which is the limit"):format(id, SIGNALS_MAX))
  end
  local last = signals:last({ id, name }) -- runtime 3 counted each name alone
  signals:put({ id, name, math.max(last and last[3] + 1 or 0, counters:add('signals', 1)) }, packed)
  host.admit()
  return true
end, COST.order)

---@param row table of an ended flow
---@return { name: string, value: any }[]?
function flow_life.unhandled(row)
  local list = row.unhandled and {}
  host.charge(COST.call * #(row.unhandled or ''))
  for i, signal in ipairs(row.unhandled or {}) do list[i] = { name = signal.name, value = work.preview(signal.value) } end
  return list
end

work.on('flow', function(_, id)
  check_string(id, ID_BYTES, 'ctx.flow: the id', 'BAD_ARGS')
  local row, state = find(id)
  if not row then row, state = flows:get({ 'ended', id }), 'ended' end
  return row and { name = row.name, state = state, step = row.step, result = work.unpack(row.result), error = work.error_of(row),
    unhandled = flow_life.unhandled(row) }
end)

-- What tasks and operators ask for -----------------------------------------------------------------------------------------------------

---@param id string
---@param task integer
---@param result string|false packed
---@param err? table
function flow_life.task_ended(id, task, result, err)
  local row, is_waiting, found = find(id), false, false
  if not row or not row.tasks then return end -- the flow was cancelled
  for i, one in ipairs(row.tasks) do
    if one == task then
      row.tasks[i], found = false, true
      save_outcome(id, row.steps - #row.tasks + i, result or nil, err and pack(err, 'the error'))
      if err and not err.definite then host.note_task(id, row.steps - #row.tasks + i, task) end
    end
    is_waiting = is_waiting or row.tasks[i]
  end
  if not is_waiting then row.tasks = nil end
  if found then store(id, row, not is_waiting and 0) end
end

local function need(id)
  local row, state
  if #id <= ID_BYTES then row, state = find(id) end
  if not row then fail('NOT_FOUND', ("there is no open or failed flow '%s'"):format(id:sub(1, ID_BYTES))) end
  return row, state
end

---@type fun(id: string): boolean whether it was retried
function flow_life.retry(id)
  local row, state = need(id)
  if state == 'failed' then resume(id, row) end
  return state == 'failed'
end

---Ends a flow. Without `force`, its `cancel` runs first, once the outcomes of its tasks are known. Returns false if that has taken over.
---@param id string
---@param force? boolean
---@param cancel_task? fun(id: integer, gently: any): boolean in place of an operator's way to cancel its tasks
function flow_life.cancel(id, force, cancel_task)
  local row, state = need(id)
  local compensates = (declared[row.name].cancel or row.cancelled) and not force
  if compensates and row.cancelled then return row.reopened ~= nil and flow_life.retry(id) end
  if compensates then
    stop_waiting(row)
    flows:del({ state, id })
    row.cancelled, row.error = row.steps, nil
    if row.reopened then flow_life.hand_to_cancel(id, row) end
    store(id, row, not row.tasks and 0)
  else
    finish_cancelled(id, row, state)
  end
  for _, task in ipairs(row.tasks or {}) do
    if task then (cancel_task or task_life.cancel)(task, compensates) end
  end
  return true
end

-- Deploys: machine/code/open_work.h --------------------------------------------------------------------------------------------------

local function refuse_dropped(kind, name)
  error({ code = 'CONFLICT', message = ("this version lacks the %s '%s', which has open or failed work; keep it until that has ended, "
    .. 'or cancel the work (tidelock tasks)'):format(kind, name) })
end

-- Checks the open flow `id`, or the declarations if that is ''. Returns the id of the next open flow.
work.on('check', function(_, id)
  if id == '' then
    for name in unfinished:pairs() do
      if not declared[name] then refuse_dropped('flow', name) end
    end
    local key = work.tasks_map:first()
    while key do
      if not task_life.declared[key[1]] then refuse_dropped('task', key[1]) end
      key = work.tasks_map:range({ key[1], '~' }, nil, { limit = 1 })()
    end
  end
  local row = flows:get({ 'open', id })
  if row and row.steps > (row.cancelled or 0) then replay(id, row) end
  local key = flows:pairs({ 'open' }, { after = { 'open', id }, limit = 1 })()
  return key and key[2]
end, COST.call + 2 * COST.item)

-- Each portion is a timer. `after` only grows, so a flow that fails again is not repeated.
work.on('reopen', function(_, after, code)
  local last
  for key, row in flows:pairs({ 'failed' }, { after = { 'failed', after }, limit = work.may_rerun(code) and PORTION or 0 }) do
    last = key[2]
    if not code or unpack(row.error).code == code and row.reopened ~= code then resume(last, row) end
  end
  if last then at(now(), 'reopen', last, code) end
end)

table.insert(work.reruns, function(code)
  if flows:first({ 'failed' }) then at(now(), 'reopen', '', code) end
end)

-- Reopened flows (see reopen.lua), and waits that an operator ends -------------------------------------------------------------------

function flow_life.check_room()
  if flows:len({ 'open' }) + flows:len({ 'failed' }) >= OPEN_MAX then
    fail('QUOTA', 'the service has 1,000,000 open flows, which is the limit; wait until some end, or cancel them (tidelock tasks)')
  end
end

---Counts a flow that is about to be stored as open or failed.
---@param name string
function flow_life.count_new(name)
  flow_life.check_room()
  unfinished:add(name, 1)
end

---Whether a step's error is the one with which its reopened flow had ended. A flow that has caught it may have ended for another reason.
local function has_ended_flow(saved, row) return saved.error ~= nil and unpack(saved.error).code == row.reopened end

---Predicts for an operator whether a reopened flow will repeat something. The tasks of one flow.tasks were ordered at one time, but only a
---replay knows for sure which they are.
---@param id string
---@param row table
---@return boolean
function flow_life.will_repeat(id, row)
  local last = steps:get({ id, row.steps })
  for position = row.steps, (row.cancelled or 0) + 1, -1 do
    local saved = steps:get({ id, position })
    if position < row.steps and (saved.kind ~= 'task' or last.kind ~= 'task' or saved.at ~= last.at) then break end
    if has_ended_flow(saved, row) and (saved.kind == 'step' or task_life.may_repeat(saved.name)) then return true end
  end
  return false
end

---Gives a task of a reopened flow its late result, and returns whether there is one.
local function use_late_result(id, position, saved)
  local late = saved.task and task_life.take_late(saved.name, saved.task)
  if not late then return false end
  saved.result, saved.error, saved.task = late, nil, nil
  steps:put({ id, position }, saved)
  return true
end

---Orders a failed task of a reopened flow again, unless it has a late result. Returns its id if it runs again, and otherwise false.
local function repeat_task(id, row, position, order)
  local saved = steps:get({ id, position })
  if not saved.error then return false end
  host.charge(COST.order)
  if use_late_result(id, position, saved) or not task_life.may_repeat(order.name) then return false end
  local before = { id = saved.task, key = work.task_key(row, position, order.name), unsure = not unpack(saved.error).definite }
  before.rank = order.rank
  saved.error, saved.task = nil, nil
  steps:put({ id, position }, saved)
  return task_life.order_again(order.name, order.input, id, before, is_uncertain(row))
end

---Repeats the failed ones among the last tasks, if one of them has ended the flow. Their inputs are not saved, so a replay finds them.
local function repeat_tasks(id, row)
  local step = replay(id, row)
  local first, has_cause, runs, tasks = row.steps - step.more + 1, false, false, {}
  for position = first, row.steps do has_cause = has_cause or has_ended_flow(steps:get({ id, position }), row) end
  for i = 1, has_cause and step.more or 0 do
    tasks[i] = repeat_task(id, row, first + i - 1, step.argument[i])
    runs = runs or tasks[i]
  end
  row.tasks = runs and tasks or nil
end

---Whether a reopened flow will give late results to its `cancel`. Once that has made a step, it must keep seeing the same outcomes.
---@param row table
---@return boolean
function flow_life.offers_late_results(row) return row.unknown ~= nil and row.unknown.last == row.steps and row.cancelled == row.steps end

---The first advance of a reopened flow. A step that has failed has had no effect, so without its row it simply runs again.
---@param id string
---@param row table
function flow_life.continue_reopened(id, row)
  local last = row.steps > (row.cancelled or 0) and steps:get({ id, row.steps })
  if last and last.kind == 'step' and has_ended_flow(last, row) then
    steps:del({ id, row.steps })
    row.steps = row.steps - 1
  elseif last and last.kind == 'task' then
    repeat_tasks(id, row)
  elseif flow_life.offers_late_results(row) then
    for position = row.unknown.first, row.steps do use_late_result(id, position, steps:get({ id, position })) end
  end
  row.reopened = nil
  store(id, row, not row.tasks and 0)
  host.fit()
end

---After a restore, the old cluster may have reopened the flow too, and repeated its last tasks with success.
local function doubt_last_tasks(id, row)
  for position = row.steps, 1, -1 do
    local saved = steps:get({ id, position })
    if saved.kind ~= 'task' then return end
    local err = task_life.may_repeat(saved.name) and work.unpack(saved.error)
    if err then
      err.definite = false
      save_outcome(id, position, nil, pack(err, 'the error'))
    end
  end
end

---Nothing of a reopened flow runs again when `cancel` takes over, but that must know what has become of its tasks.
---@param id string
---@param row table
function flow_life.hand_to_cancel(id, row)
  row.reopened, row.public = nil, nil
  host.charge(COST.call * row.steps)
  for position = 1, row.steps do use_late_result(id, position, steps:get({ id, position })) end
  if is_uncertain(row) then doubt_last_tasks(id, row) end
end

---Ends a sleep or the timeout of a wait. The position and the number of restarts name it, so a repeated request ends no later one.
---@param id string
---@param position integer
---@param restarts integer
---@return boolean ended false if that step is over
function flow_life.end_wait(id, position, restarts)
  local row = need(id)
  local now_restarts = row.restarts or 0
  if restarts < now_restarts or restarts == now_restarts and position < row.steps then return false end
  local saved = restarts == now_restarts and position == row.steps and steps:get({ id, position })
  if not saved or saved.kind ~= 'sleep' and saved.kind ~= 'wait' or row.awaits and not row.timer then
    fail('CONFLICT', ("step %d of the flow '%s' is no sleep, and no wait with a timeout"):format(position, id))
  end
  if not row.timer or row.due <= now() or row.cancelled == position then return false end
  stop_waiting(row)
  store(id, row, 0)
  return true
end
