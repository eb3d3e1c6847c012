-- Flows: functions whose steps are saved. It runs after tasks.lua, under the same rules.
--
-- An advance is an internal timer. It replays the function up to its first new step, suspends it there, and performs that one step.
-- The host restores the module between timers, so a replay never sees what an earlier replay or step wrote to a global.
-- An open flow always has either a timer or a task, unless it waits for a signal without a timeout. An advance therefore runs only
-- when all saved steps have finished.
local host, module, work = ...
local at, now, fail, pack, unpack = host.at, host.now, host.fail, host.pack, host.unpack

local OPEN_MAX, STEPS_MAX, SIGNALS_MAX = 1000000, 1000, 100
local ID_BYTES, NAME_BYTES, SMALL_BYTES = 200, 100, 256
local PORTION, DAY = 100, 86400000
local STATES = { 'failed', 'open', 'ended' }

-- { state, id } -> { name, since, step }, and further fields by state:
--   open, failed  version, key (random), restored, steps (their number), traceparent (of ctx.start, if sampled)
--   open          timer and due, task, awaits (the name of a signal)
--   failed        error (packed)
--   ended         result or error (packed)
local flows = host.map('flows')
-- { id, 0 } -> the packed input. { id, position } -> { kind, name[, result][, error] }; the last two are packed.
local steps = host.map('steps')
-- { id, name, serial } -> the packed value of a signal that the flow has not yet waited for.
local signals = host.map('signals')
-- name -> the number of open and failed flows, unless that is 0. machine/code/open_work.c reads this map, too.
local unfinished = host.map('unfinished')

-- Declarations -----------------------------------------------------------------------------------------------------------------------

local declared, names = {}, {}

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
    elseif field ~= 'run' then
      refuse(("there is no field '%s'; there are run keep"):format(tostring(field):sub(1, 64)))
    end
  end
  host.keep(run)
  declared[name], names[#names + 1] = { run = run, keep = keep, timer = 'flow.' .. name }, name
end

local declarations = rawget(module, 'flows')
if declarations ~= nil and type(declarations) ~= 'table' then work.refuse('flows must be a table of functions') end
for name, given in next, declarations or {} do declare(name, given) end

---Raises an error unless `value` is a UTF-8 string of 1 to `most` bytes.
---@param code string BAD_ARGS for what a client may have sent; SCRIPT_ERROR inside a flow, which a refusal would end
local function check_string(value, most, what, code)
  if type(value) ~= 'string' then fail('SCRIPT_ERROR', ('%s must be a string, got %s'):format(what, type(value))) end
  if value == '' or #value > most or not utf8.len(value) then -- luacheck: read globals utf8
    fail(code, ('%s must be 1 to %d bytes of UTF-8'):format(what, most))
  end
end

local function check_duration(value, what)
  return work.duration(value) or fail('SCRIPT_ERROR', what .. " must be whole milliseconds, or a string like '5s'")
end

-- Replay -----------------------------------------------------------------------------------------------------------------------------

local function describe_step(kind, name)
  return kind == 'sleep' and 'flow.sleep' or ("flow.%s('%s')"):format(kind, name)
end

---Returns the `flow` that the function receives. Its methods check their arguments first, so that a misuse has no position.
---@param reach fun(kind: string, name: string, argument: any): any, any
local function make_handle(id, version, reach)
  return {
    id = id,
    version = version,
    step = function(name, f)
      check_string(name, NAME_BYTES, 'flow.step: the name', 'SCRIPT_ERROR')
      if type(f) ~= 'function' then fail('SCRIPT_ERROR', 'flow.step: takes a name and a function') end
      local result, err = reach('step', name, f)
      if err then error(err) end
      return result
    end,
    task = function(name, input)
      check_string(name, NAME_BYTES, 'flow.task: the name', 'SCRIPT_ERROR')
      return reach('task', name, input)
    end,
    sleep = function(duration) reach('sleep', 'sleep', check_duration(duration, 'flow.sleep: the duration')) end,
    wait = function(name, timeout)
      check_string(name, NAME_BYTES, 'flow.wait: the signal', 'SCRIPT_ERROR')
      return (reach('wait', name, timeout ~= nil and check_duration(timeout, 'flow.wait: the timeout')))
    end,
  }
end

---Runs a flow's function from its top, and raises SCRIPT_ERROR if that does not repeat the saved steps.
---@param checking? boolean stop at the last saved step
---@return table? step the first new one, { kind, name, argument }
---@return boolean? ok if there is no new step: whether the function returned
---@return any result its first result, or its error
---@return any err its second result
local function replay(id, row, checking)
  local position, stop, mismatch, over = 0, nil, nil, false
  local function reach(kind, name, argument)
    if over then fail('SCRIPT_ERROR', ('flow.%s cannot be called inside a step'):format(kind)) end
    position = position + 1
    local saved = steps:get({ id, position })
    if saved and (saved.kind ~= kind or saved.name ~= name) then mismatch = 'calls ' .. describe_step(kind, name) end
    if not saved or mismatch or checking and position == row.steps then
      stop = { kind = kind, name = name, argument = argument }
      host.suspend()
    end
    if saved.error then return nil, unpack(saved.error) end
    return saved.result and unpack(saved.result)
  end
  local ok, result, err = host.replay(declared[row.name].run, make_handle(id, row.version, reach), unpack(steps:get({ id, 0 })))
  over = true
  if not stop and position < row.steps then
    position = position + 1
    mismatch = ok and 'returns' or ('raises "%s"'):format(tostring(result):sub(1, 300))
  end
  if not mismatch then return stop, ok, result, err end
  local saved = steps:get({ id, position })
  error({ code = 'SCRIPT_ERROR', message = ('step %d of %s was %s, but version %d %s there'):format(position, row.name,
    describe_step(saved.kind, saved.name), host.version, mismatch) })
end

-- The life of a flow -----------------------------------------------------------------------------------------------------------------

---Returns the row and state of a flow that has not ended.
local function find(id)
  local row = flows:get({ 'open', id })
  if row then return row, 'open' end
  return flows:get({ 'failed', id }), 'failed'
end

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
  row.timer, row.due, row.task, row.awaits = nil, nil, nil, nil
end

---Small values are kept even in a full state, so that open flows can end.
local function admit(packed)
  if packed and #packed > SMALL_BYTES then host.admit() end
end

---Saves the outcome of the flow's last step, and lets the flow advance.
local function complete(id, row, kind, result, err)
  steps:put({ id, row.steps }, { kind = kind, name = row.step, result = result, error = err })
  stop_waiting(row)
  store(id, row, 0)
end

local function finish(id, row, state, result, err)
  stop_waiting(row)
  flows:del({ state, id })
  steps:clear({ id })
  signals:clear({ id })
  if unfinished:add(row.name, -1) == 0 then unfinished:del(row.name) end
  flows:put({ 'ended', id }, { name = row.name, since = now(), step = row.step, result = result, error = err },
    { ttl = declared[row.name].keep })
  admit(result or err)
end

---Packs a refusal, or the error of a task. Raises any other error again, which makes the flow fail.
local function pack_refusal(err)
  local code = type(err) == 'table' and err.code
  if type(code) ~= 'string' or not (host.is_refusal(code) or type(err.definite) == 'boolean') then error(err, 0) end
  local message = err.message and work.shorten(tostring(err.message))
  return pack({ code = code, message = message, data = err.data, definite = err.definite }, 'the error')
end

---As in a command, returning nil and an error is a refusal.
local function raise_returned(result, err)
  if result ~= nil or err == nil then return result end
  error(type(err) == 'table' and err or { code = 'FAILED', message = tostring(err) })
end

-- These begin a new step, which is already saved without an outcome.
local begin = {}

function begin.step(ctx, id, row, f)
  store(id, row, 0) -- first, because `f` may read or signal its own flow
  local saved = { kind = 'step', name = row.step }
  local ok, value = pcall(function() return raise_returned(f(ctx)) end)
  if ok then saved.result = pack(value, 'the result of the step ' .. row.step) else saved.error = pack_refusal(value) end
  steps:put({ id, row.steps }, saved)
  admit(saved.result or saved.error)
end

-- A cluster that is restored from a backup derives the same key. It may take another branch, so the key includes the task's name.
function begin.task(_, id, row, input)
  local key = host.derive_key(('%s %d %s'):format(row.key, row.steps, row.step))
  row.task = work.order(row.step, input, id, key, row.restored ~= host.restored())
  store(id, row, false)
end

function begin.sleep(_, id, row, ms) store(id, row, ms) end

function begin.wait(_, id, row, timeout)
  local key, value = signals:first({ id, row.step })
  if not key then
    row.awaits = row.step
    return store(id, row, timeout)
  end
  signals:del(key)
  complete(id, row, 'wait', value)
end

local function advance(ctx, id)
  local row = flows:get({ 'open', id })
  row.timer, row.due, row.awaits = nil, nil, nil
  if row.traceparent then host.continue_trace(row.traceparent) end
  local step, ok, result, err = replay(id, row)
  if not step then
    if ok then ok, result = pcall(raise_returned, result, err) end
    if ok then return finish(id, row, 'open', pack(result, 'the result of the flow')) end
    return finish(id, row, 'open', nil, pack_refusal(result))
  end
  if row.steps >= STEPS_MAX then
    fail('QUOTA', 'the flow has 1,000 steps, which is the limit; let a step start a new flow that continues the work')
  end
  host.step(step.name)
  row.steps, row.step = row.steps + 1, step.name
  steps:put({ id, row.steps }, { kind = step.kind, name = step.name })
  begin[step.kind](ctx, id, row, step.argument)
end

local function keep_failed(_, err, id)
  local row = flows:take({ 'open', id })
  row.timer, row.due, row.awaits, row.since, row.error = nil, nil, nil, now(), pack(err, 'the error')
  if err.code ~= 'SKIPPED' then row.step = host.step() or row.step end -- a skipped timer has not reset host.step
  flows:put({ 'failed', id }, row)
end

-- Each flow has a timer of its own name, so that failures and `tidelock why` name the flow.
for _, name in ipairs(names) do
  host.on(declared[name].timer, advance)
  work.failed[declared[name].timer] = keep_failed
end

local function reopen(id, row)
  flows:del({ 'failed', id })
  row.error = nil
  store(id, row, 0)
end

-- ctx.start, ctx.signal, ctx.flow ----------------------------------------------------------------------------------------------------

host.on('start', function(_, name, id, input)
  if not declared[name] then
    fail('SCRIPT_ERROR', ("ctx.start: there is no flow '%s'; the module declares %s"):format(tostring(name):sub(1, 64),
      names[1] and table.concat(names, ' ') or 'none'))
  end
  check_string(id, ID_BYTES, 'ctx.start: the id', 'BAD_ARGS')
  if find(id) or flows:has({ 'ended', id }) then fail('EXISTS', ("ctx.start: a flow with the id '%s' exists"):format(id)) end
  if flows:len({ 'open' }) + flows:len({ 'failed' }) >= OPEN_MAX then
    fail('QUOTA', 'the service has 1,000,000 open flows, which is the limit; wait until some end, or cancel them (tidelock tasks)')
  end
  steps:put({ id, 0 }, pack(input, 'ctx.start: the input'))
  unfinished:add(name, 1)
  store(id, { name = name, version = host.version, key = host.key(id), restored = work.restored(), steps = 0,
    traceparent = host.traceparent() }, 0)
  host.admit()
end)

host.on('signal', function(_, id, name, value)
  check_string(id, ID_BYTES, 'ctx.signal: the id', 'BAD_ARGS')
  check_string(name, NAME_BYTES, 'ctx.signal: the name', 'BAD_ARGS')
  local packed, row = pack(value == nil or value, 'ctx.signal: the value'), find(id)
  if not row then return false end
  if row.awaits == name then
    complete(id, row, 'wait', packed)
    admit(packed)
    return true
  end
  if signals:len({ id }) >= SIGNALS_MAX then
    fail('QUOTA', ("ctx.signal: the flow '%s' has %d signals that it has not waited for, which is the limit"):format(id, SIGNALS_MAX))
  end
  local last = signals:last({ id, name })
  signals:put({ id, name, last and last[3] + 1 or 1 }, packed)
  host.admit()
  return true
end)

host.on('flow', function(_, id)
  check_string(id, ID_BYTES, 'ctx.flow: the id', 'BAD_ARGS')
  local row, state = find(id)
  if not row then row, state = flows:get({ 'ended', id }), 'ended' end
  return row and { name = row.name, state = state, step = row.step, result = row.result and unpack(row.result),
    error = row.error and unpack(row.error) }
end)

-- What tasks.lua calls ---------------------------------------------------------------------------------------------------------------

work.flows = {}

function work.flows.task_ended(_, id, task, result, err)
  local row = flows:get({ 'open', id })
  if not row or row.task ~= task then return end -- the flow was cancelled
  complete(id, row, 'task', pack(result, 'the result'), err and pack(err, 'the error'))
end

function work.flows.counts() return { open = flows:len({ 'open' }), failed = flows:len({ 'failed' }) } end

local function describe(state, id, row)
  local shown = { id = id, name = row.name, state = state, since = row.since, step = row.step, error = row.error and unpack(row.error) }
  if row.result then shown.result = work.preview(row.result) end
  if shown.error and shown.error.data ~= nil then shown.error.data = work.preview(pack(shown.error.data, 'the data')) end
  return shown
end

-- The order is that of STATES, then by id. A page ends early if the rows that it has read would exhaust the budget.
function work.flows.list(state, name, page, limit)
  local function index_of(wanted, message)
    for i, one in ipairs(STATES) do
      if one == wanted then return i end
    end
    fail('BAD_ARGS', message)
  end
  local first, after = state and index_of(state, 'state must be one of open failed ended') or 1, nil
  if name and not declared[name] then fail('NOT_FOUND', ("there is no flow '%s'"):format(name)) end
  if page then
    local page_state, id = page:match('^(%l+)%.(.+)$')
    if #page > ID_BYTES + 10 or state and state ~= page_state then page_state = nil end
    first, after = index_of(page_state, 'page must be the `next` of an earlier answer'), { page_state, id }
  end
  local rows, units, last = {}, select(2, host.limits()) / 2, {}
  for i = first, state and first or #STATES do
    for key, row in flows:pairs({ STATES[i] }, { after = i == first and after or nil }) do
      if #rows == limit or units < 0 then return { rows = rows, next = last[1] .. '.' .. last[2] } end
      last, units = key, units - 500 - #(row.result or row.error or '')
      if not name or row.name == name then rows[#rows + 1] = describe(key[1], key[2], row) end
    end
  end
  return { rows = rows }
end

local function need(id)
  local row, state
  if #id <= ID_BYTES then row, state = find(id) end
  if not row then fail('NOT_FOUND', ("there is no open or failed flow '%s'"):format(id:sub(1, ID_BYTES))) end
  return row, state
end

function work.flows.retry(_, id)
  local row, state = need(id)
  if state == 'failed' then reopen(id, row) end
  return state == 'failed'
end

function work.flows.cancel(_, id)
  local row, state = need(id)
  local task = row.task
  finish(id, row, state, nil, pack({ code = 'CANCELLED', message = 'the flow was cancelled' }, 'the error'))
  if task then work.cancel(task) end
  return true
end

-- Deploys: machine/code/open_work.h --------------------------------------------------------------------------------------------------

local function refuse_dropped(kind, name)
  error({ code = 'CONFLICT', message = ("this version lacks the %s '%s', which has open or failed work; keep it until that has ended, "
    .. 'or cancel the work (tidelock tasks)'):format(kind, name) })
end

-- Checks the open flow `id`, or the declarations if that is ''. Returns the id of the next open flow.
host.on('check', function(_, id)
  if id == '' then
    for name in unfinished:pairs() do
      if not declared[name] then refuse_dropped('flow', name) end
    end
    for _, name in ipairs(work.open_names()) do
      if not work.tasks[name] then refuse_dropped('task', name) end
    end
  end
  local row = flows:get({ 'open', id })
  if row and row.steps > 0 then replay(id, row, true) end
  local key = flows:pairs({ 'open' }, { after = { 'open', id }, limit = 1 })()
  return key and key[2]
end)

-- Each portion is a timer. `after` only grows, so a flow that fails again is not repeated.
host.on('reopen', function(_, after)
  local last
  for key, row in flows:pairs({ 'failed' }, { after = { 'failed', after }, limit = PORTION }) do
    last = key[2]
    reopen(last, row)
  end
  if last then at(now(), 'reopen', last) end
end)

function work.flows.deployed()
  if flows:first({ 'failed' }) then at(now(), 'reopen', '') end
end
