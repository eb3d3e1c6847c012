-- The replay of a flow's function, and the object `flow` that it receives. common.lua has the rules for this code.
local host, _, work = ...
local fail, unpack, operation = host.fail, host.unpack, host.operation
local COST, carried = work.COST, work.carried

local NAME_BYTES, SIGNALS_MAX, TASKS_MAX = 100, 16, 100

-- { state, id } -> a flow; flows.lua lists the fields.
work.flows_map = host.map('flows')
-- { id, 0 } -> the packed input. { id, position } -> { kind, name, at[, signal][, public][, result][, error][, ...] }. `result` and `error`
-- are packed. carried.lua explains the field `marks`, entry_keys.lua `key` and `index`, entry_inputs.lua `digest`, and reopen.lua `task`.
local steps = host.map('steps')
work.steps = steps

---Returns the error of a step or a flow, in the form that the service gets.
---@param saved { error: string?, public: boolean? } `public`: the service wrote the error itself
---@return table?
function work.error_of(saved)
  local err = work.unpack(saved.error)
  return err and (saved.public and err or host.conceal(err))
end

---Raises an error unless `value` is a UTF-8 string of 1 to `most` bytes.
---@param value any
---@param most integer
---@param what string
---@param code string BAD_ARGS for what a client may have sent; SCRIPT_ERROR inside a flow, which a refusal would end
function work.check_string(value, most, what, code)
  if type(value) ~= 'string' then fail('SCRIPT_ERROR', ('%s must be a string, got %s'):format(what, type(value))) end
  if value == '' or #value > most or not utf8.len(value) then -- luacheck: read globals utf8
    fail(code, ('%s must be 1 to %d bytes of UTF-8'):format(what, most))
  end
end

local function check_name(name, what) work.check_string(name, NAME_BYTES, what, 'SCRIPT_ERROR') end

-- A duration is often a difference of times, which may be fractional or have just passed.
local function check_duration(value, what)
  if type(value) == 'number' and value == value then value = math.max(0, math.ceil(value)) end
  if type(value) == 'number' and host.is_date(value) then fail('SCRIPT_ERROR', what .. ' is over 31 years; give the time until a date') end
  return work.duration(value) or fail('SCRIPT_ERROR', what .. " must be milliseconds, or a string like '5s'")
end

---Returns a copy of the list of signals, which the service cannot change.
local function check_signals(given)
  local names = {}
  for i, name in next, given do
    if i ~= #names + 1 or i > SIGNALS_MAX then
      fail('SCRIPT_ERROR', ("flow.wait: takes a signal, or a list of up to %d like { 'paid', 'cancel' }"):format(SIGNALS_MAX))
    end
    check_name(name, 'flow.wait: the signal')
    names[i] = name
  end
  if not names[1] then fail('SCRIPT_ERROR', 'flow.wait: the list of signals is empty') end
  return names
end

---Returns a list of { name, input, label, rank }.
local function check_orders(given)
  local orders = {}
  local function refuse()
    fail('SCRIPT_ERROR', ("flow.tasks: takes a table of up to %d tasks, like { room = { 'book', input }, car = { 'rent' } }"):format(TASKS_MAX))
  end
  if type(given) ~= 'table' then refuse() end
  for label, order in next, given do
    if type(order) ~= 'table' or #orders == TASKS_MAX or rawget(order, host.ranks_tasks() and 4 or 3) ~= nil then refuse() end
    check_name(rawget(order, 1), 'flow.tasks: the name')
    orders[#orders + 1] = { name = rawget(order, 1), input = rawget(order, 2), label = label, rank = work.rank(rawget(order, 3), 'flow.tasks') }
  end
  return work.add_entry_keys(orders)
end

---Returns the key of a flow's task. A cluster that is restored from a backup derives the same key. It may take another branch, so the key
---includes the task's name.
---@param row table
---@param position integer
---@param name string
---@return string
function work.task_key(row, position, name) return host.derive_key(('%s %d %s'):format(row.key, position, name)) end

local function describe_step(kind, name)
  return (kind == 'sleep' or kind == 'restart') and 'flow.' .. kind or ("flow.%s('%s')"):format(kind, name)
end

---Returns the `flow` that the function receives. Its methods check their arguments first, so that a misuse has no position.
---@param id string
---@param row table
---@param reach fun(kind: string, name: string, argument: any, more: any): table?, integer? nil: the replay is suspended, so return at once
---@param watch? carried
local function make_handle(id, row, reach, watch)
  local function task_outcome(name, saved, position)
    if not saved then return nil end
    if saved.error then return nil, work.error_of(saved), work.task_key(row, position, name) end
    return work.unpack(saved.result)
  end
  local methods = {}
  function methods.step(name, f)
    check_name(name, 'flow.step: the name')
    if type(f) ~= 'function' then fail('SCRIPT_ERROR', 'flow.step: takes a name and a function') end
    local saved = reach('step', name, f)
    if not saved then return nil end
    if saved.error then error(work.error_of(saved)) end
    return (carried.unpack(watch, saved))
  end
  function methods.task(name, input, options)
    check_name(name, 'flow.task: the name')
    return task_outcome(name, reach('task', name, { { name = name, input = input, rank = work.rank(options, 'flow.task') } }, 1))
  end
  function methods.tasks(given)
    local orders, results, errors, keys = check_orders(given), {}, nil, nil
    host.charge(COST.call * #orders)
    for i, order in ipairs(orders) do
      local saved, position = reach('task', order.name, orders, i)
      if not saved then return nil end
      local result, err, key = task_outcome(order.name, saved, position)
      results[order.label] = result
      if err then
        errors, keys = errors or {}, keys or {}
        errors[order.label], keys[order.label] = err, key
      end
    end
    return results, errors, keys
  end
  function methods.sleep(duration) reach('sleep', 'sleep', check_duration(duration, 'flow.sleep: the duration')) end
  function methods.wait(signals, timeout)
    local names = check_signals(type(signals) == 'table' and signals or { signals or false })
    local saved = reach('wait', table.concat(names, ' | '), names, timeout ~= nil and check_duration(timeout, 'flow.wait: the timeout'))
    if not saved then return nil end
    if type(signals) ~= 'table' or not saved.result then return (work.unpack(saved.result)) end
    return unpack(saved.result), saved.signal or names[1]
  end
  function methods.restart(input)
    if row.cancelled then fail('SCRIPT_ERROR', 'flow.restart cannot be called while the flow is cancelled') end
    reach('restart', 'restart', input, work.last_received(id, row))
  end
  return { id = id, version = row.version, step = operation(COST.call, methods.step), task = operation(COST.call, methods.task),
    tasks = operation(COST.call, methods.tasks), sleep = operation(COST.call, methods.sleep), wait = operation(COST.call, methods.wait),
    restart = operation(COST.call, methods.restart) }
end

---Returns what a function `cancel` gets: the steps and tasks that ran before it.
local function list_finished(id, count, watch)
  local list = {}
  host.charge(COST.call * count)
  for position = 1, count do
    local saved = steps:get({ id, position })
    if saved.kind == 'step' or saved.kind == 'task' then
      list[#list + 1] = { kind = saved.kind, name = saved.name, result = carried.unpack(watch, saved), error = work.error_of(saved) }
    end
  end
  return list
end

---Runs a flow's function from its top, and raises SCRIPT_ERROR if that does not repeat the saved steps.
---@param id string
---@param row table
---@param f function the flow's `run`, or its `cancel`
---@param run_step? fun(name: string, f: function): table|false|nil may run a new step, and return what it has saved if the replay is to go on.
---Without it, the replay stops at the last saved step
---@param watch? carried
---@return table? step at which it has stopped, { kind, name, argument, more }
---@return boolean? ok if there is no new step: whether the function returned
---@return any result its first result, or its error
---@return any err its second result
function work.replay(id, row, f, run_step, watch)
  local position, stop, mismatch, failure, is_inside = row.cancelled or 0, nil, nil, nil, false
  local function reach(kind, name, argument, more)
    if is_inside then fail('SCRIPT_ERROR', ('flow.%s cannot be called inside a step'):format(kind)) end
    if watch and watch.tables[1] then host.note_use(argument) end -- the step may store what the flow's function has changed
    position = position + 1
    local saved = position <= row.steps and steps:get({ id, position }) ---@type table|false|nil
    if not saved and kind == 'step' and run_step then
      is_inside = true
      local ok, result = pcall(run_step, name, argument)
      is_inside, saved, failure = false, ok and result, not ok and result
    end
    if saved then mismatch = work.find_mismatch(saved, kind, name, argument, more, id, position) or mismatch end
    if not saved or mismatch or not run_step and position == row.steps then
      stop = { kind = kind, name = name, argument = argument, more = more }
      return host.suspend()
    end
    return saved, position
  end
  host.for_user(row.for_user)
  local flow, input = make_handle(id, row, reach, watch), unpack(steps:get({ id, 0 }))
  local ok, result, err
  if row.cancelled then
    ok, result, err = host.replay(f, flow, input, list_finished(id, row.cancelled, watch))
  else
    ok, result, err = host.replay(f, flow, input)
  end
  is_inside = true
  if failure then error(failure, 0) end -- here, where the flow's own pcall cannot catch it
  if not stop and position < row.steps then
    position, result = position + 1, type(result) == 'table' and host.quotes_errors() and rawget(result, 'message') or result
    mismatch = ok and 'returns there' or ('raises "%s" there'):format(host.charged(tostring, result):sub(1, 300))
  end
  if not mismatch then return stop, ok, result, err end
  local saved = steps:get({ id, position })
  error({ code = 'SCRIPT_ERROR', message = ('step %d of %s was %s, but version %d %s'):format(position, row.name,
    describe_step(saved.kind, saved.name), host.version, mismatch) })
end

-- Stored errors can name the lines above, so new code belongs here (see flows.lua).

---Compares a saved step with the one that a replay has reached, and returns what the code does instead, or nil if they match.
---@param saved table
---@param kind string
---@param name string
---@param argument any for a task: all orders of this call
---@param more any for a task: the index of its order
---@param id string
---@param position integer
---@return string?
function work.find_mismatch(saved, kind, name, argument, more, id, position)
  if saved.kind ~= kind or saved.name ~= name then return ('calls %s there'):format(describe_step(kind, name)) end
  if kind ~= 'task' then return nil end
  return work.find_moved_entry(saved, argument, more) or work.find_moved_input(saved, argument, more, id, position)
end

---Checks the options of a flow's task. Older code may pass anything there, which has no effect.
---@param options any
---@param what string
---@return table? rank
function work.rank(options, what) return options ~= nil and host.ranks_tasks() and work.queues.rank(options, what, 'SCRIPT_ERROR') or nil end
