-- Decides which ready tasks a worker gets: priorities, the turns of groups, limits and pauses. common.lua has the rules for this code.
--
-- A plain task has the default priority and no group, and only its row under 'ready'. Others wait under 'queued', and have rows here. All
-- those rows share one prefix, so a single lookup tells that a task uses none of this.
local host, _, work = ...
local at, now, fail, min, floor = host.at, host.now, host.fail, math.min, math.floor
local COST, tasks, counters, task_life = work.COST, work.tasks_map, work.counters, work.tasks
local declared = task_life.declared

local PRIORITY_MAX, DEFAULT_PRIORITY, GROUP_BYTES, LIMIT_MAX = 9, 5, 100, 1000000000
local SECOND, MINUTE, PORTION = 1000, 60000, 100
local TASK_BYTES = 200 -- in an answer, apart from the input
local INPUT, NOTES = 2, 6 -- as in tasks.lua

-- A level is the digit of PRIORITY_MAX minus a priority, so that the first key is the most urgent one. A turn is a value of 'serial'.
--   { name, Q, 'waiting', group, level, id }  a queued task            { name, Q, 'running', group, id }  an attempt of a group
--   { name, Q, 'group', group }               a work.group             { name, Q, 'turn', level, turn }   a group that may run
--   { name, 'plain' }                         the turn of the plain tasks
local Q, NO_GROUP, WHOLE = 'q', '', 0
local PLAIN_LEVEL = tostring(PRIORITY_MAX - DEFAULT_PRIORITY)

---@alias work.limits { running: integer?, per_minute: integer? }
---@alias work.wait 'paused'|'running'|'per_minute'

---@class work.group
---@field turns table<string, integer> by each level that has tasks. A group keeps them while it waits, so it does not lose its place
---@field waits? work.wait if nil, its turns are listed
---@field limits? work.limits its own
---@field paused? true by an operator
---@field starts? integer[] the time of the last attempt of a second, and that second's number of attempts, for a minute
---@field due? integer of the timer 'group'

local queues = { WHOLE = WHOLE }
work.queues = queues

-- Arguments --------------------------------------------------------------------------------------------------------------------------

local function is_whole(value, least, most) return type(value) == 'number' and value >= least and value <= most and value == floor(value) end

---Returns the name of a field that is neither `first` nor `second`.
local function find_other(given, first, second)
  for field in next, given do
    if field ~= first and field ~= second then return type(field) == 'string' and work.shorten(field, 64) or type(field) end
  end
end

---@param group any
---@param what string
---@param code string as for work.check_string
---@return string
function queues.check_group(group, what, code)
  if is_whole(group, -2 ^ 53, 2 ^ 53) then return ('%.0f'):format(group + 0) end
  if type(group) ~= 'string' then fail('SCRIPT_ERROR', ('%s must be a string or an integer, got %s'):format(what, type(group))) end
  work.check_string(group, GROUP_BYTES, what, code)
  return group
end

---Checks the options of an order, and returns nil for a plain task.
---@param options any
---@param what string
---@param code string as for work.check_string
---@return { priority: integer?, group: string? }?
function queues.rank(options, what, code)
  if options == nil then return nil end
  local other = type(options) ~= 'table' and type(options) or find_other(options, 'priority', 'group')
  if other then
    fail('SCRIPT_ERROR', ("%s: the options are { priority, group }, but got '%s'; put several values into one input"):format(what, other))
  end
  local priority, group = rawget(options, 'priority'), rawget(options, 'group')
  if priority ~= nil and not is_whole(priority, 0, PRIORITY_MAX) then fail(code, what .. ': the priority must be an integer from 0 to 9') end
  if priority == DEFAULT_PRIORITY then priority = nil end
  if group ~= nil then group = queues.check_group(group, what .. ': the group', code) end
  return (priority or group) and { priority = priority, group = group } or nil
end

---@param given any
---@return work.limits? copy
---@return string? why
function queues.read_limits(given)
  if type(given) ~= 'table' or find_other(given, 'running', 'per_minute') then
    return nil, 'must be a table like { running = 4, per_minute = 60 }'
  end
  local running, per_minute = rawget(given, 'running'), rawget(given, 'per_minute')
  if running ~= nil and not is_whole(running, 0, LIMIT_MAX) or per_minute ~= nil and not is_whole(per_minute, 1, LIMIT_MAX) then
    return nil, 'must be integers up to 10^9: running from 0, and per_minute from 1'
  end
  return { running = running, per_minute = per_minute }
end

for name, task in pairs(declared) do
  if task.per_group ~= nil then
    local limits, why = queues.read_limits(task.per_group)
    task.per_group = limits or work.refuse(('tasks.%s: per_group %s'):format(name, why))
  end
end

-- Groups -----------------------------------------------------------------------------------------------------------------------------

---@return work.group
local function load(name, group) return counters:get({ name, Q, 'group', group }) or { turns = {} } end

local function limit_of(name, group, row, field)
  local own = row.limits and row.limits[field]
  if own or group == WHOLE or group == NO_GROUP then return own end
  return declared[name] and declared[name].per_group and declared[name].per_group[field]
end

local function count_running(name, group)
  return group == WHOLE and tasks:len({ name, 'running' }) or counters:len({ name, Q, 'running', group })
end

---Forgets the attempts that began over a minute ago, and counts the others.
local function count_starts(row)
  local starts, count = row.starts or {}, 0
  while starts[1] and starts[1] + MINUTE <= now() do
    table.remove(starts, 1)
    table.remove(starts, 1)
  end
  for i = 2, #starts, 2 do count = count + starts[i] end
  row.starts = starts[1] and starts
  return count
end

local function note_start(name, group, row)
  if not limit_of(name, group, row, 'per_minute') then return end
  local starts = row.starts or {}
  local last = #starts - 1
  if last < 1 or floor(starts[last] / SECOND) < floor(now() / SECOND) then last = last + 2 end
  starts[last], starts[last + 1], row.starts = now(), (starts[last + 1] or 0) + 1, starts
end

---Returns how many more attempts may begin, and why if that is none.
---@return integer
---@return work.wait?
local function room_of(name, group, row)
  local started, running = count_starts(row), limit_of(name, group, row, 'running')
  local slots = running and running - count_running(name, group) or math.huge
  local rate = (limit_of(name, group, row, 'per_minute') or math.huge) - started
  local why = row.paused and 'paused' or rate <= 0 and 'per_minute' or slots <= 0 and 'running' or nil
  return why and 0 or min(slots, rate), why
end

local function set_turn(name, group, row, level, turn)
  if not row.waits and row.turns[level] then counters:del({ name, Q, 'turn', level, row.turns[level] }) end
  if not row.waits and turn then counters:put({ name, Q, 'turn', level, turn }, group) end
  row.turns[level] = turn
end

---Stores a group after any change: lists its turns if it may run, arms its timer, and deletes the row once it says nothing.
local function store(name, group, row)
  local _, waits = room_of(name, group, row)
  if (waits == nil) ~= (row.waits == nil) then
    for level, turn in pairs(row.turns) do
      if waits then counters:del({ name, Q, 'turn', level, turn }) else counters:put({ name, Q, 'turn', level, turn }, group) end
    end
    counters:add('serial', 1) -- wakes the workers
    task_life.review_turn(name)
  end
  row.waits = waits
  local is_idle, starts = not next(row.turns), row.starts
  local due = starts and (waits == 'per_minute' and starts[1] or is_idle and starts[#starts - 1])
  if due and not (row.due and row.due <= due + MINUTE) then
    row.due = due + MINUTE
    at(row.due, 'group', name, group)
  end
  if is_idle and not (starts or row.limits or row.paused or group ~= WHOLE and counters:first({ name, Q, 'running', group })) then
    counters:del({ name, Q, 'group', group })
  else
    counters:put({ name, Q, 'group', group }, row)
  end
end

work.on('group', function(_, name, group)
  local row = load(name, group)
  if row.due and row.due <= now() then row.due = nil end
  store(name, group, row)
end)

-- A deploy may have changed `per_group`. Until this walk reaches a group, queues.pick keeps it within a lower limit.
work.on('regroup', function(_, name, after)
  local groups = {}
  for key in counters:pairs({ name, Q, 'group' }, { after = { name, Q, 'group', after }, limit = PORTION }) do table.insert(groups, key[4]) end
  for _, group in ipairs(groups) do store(name, group, load(name, group)) end
  if groups[PORTION] then at(now(), 'regroup', name, groups[PORTION]) end
end)

table.insert(work.reruns, function(code)
  for _, name in ipairs(code and {} or task_life.names) do
    if counters:first({ name, Q, 'group' }) then at(now(), 'regroup', name, WHOLE) end
  end
end)

---Changes a group, or with WHOLE the task, and returns whether the field was set before.
---@param name string
---@param group string|0
---@param field 'limits'|'paused'
---@param value any
---@return boolean
function queues.set(name, group, field, value)
  local row = load(name, group)
  local was_set = row[field] ~= nil
  row[field] = value
  store(name, group, row)
  counters:add('serial', 1) -- the whole task may be free again without a change of `waits`
  return was_set
end

-- Tasks ------------------------------------------------------------------------------------------------------------------------------

local function place_of(rank) return rank.group or NO_GROUP, tostring(PRIORITY_MAX - (rank.priority or DEFAULT_PRIORITY)) end

---Lists a task that is being stored under 'queued'.
---@param name string
---@param id integer
---@param rank table as queues.rank returns it
function queues.enter(name, id, rank)
  local group, level = place_of(rank)
  local row = load(name, group)
  host.charge(COST.item)
  counters:put({ name, Q, 'waiting', group, level, id }, true)
  if row.turns[level] then return end
  set_turn(name, group, row, level, counters:add('serial', 1))
  store(name, group, row)
end

---Forgets that a task waits or runs. Call it whenever it leaves a state.
---@param name string
---@param id integer
---@param rank table
function queues.leave(name, id, rank)
  local group, level = place_of(rank)
  if not (counters:del({ name, Q, 'running', group, id }) or counters:del({ name, Q, 'waiting', group, level, id })) then return end
  local row = load(name, group)
  if not counters:first({ name, Q, 'waiting', group, level }) then set_turn(name, group, row, level, nil) end
  store(name, group, row)
end

---Whether only list_ids is needed for this task.
---@param name string
---@return boolean
function queues.is_plain(name) return not (host.controls_work and counters:first({ name, Q })) end

---Begins the attempt of a group's first task at this level, and moves the group to the end of the round.
local function serve(name, group, level, id, row)
  counters:del({ name, Q, 'waiting', group, level, id })
  counters:put({ name, Q, 'running', group, id }, true)
  note_start(name, group, row)
  local turn = counters:add('serial', 1)
  set_turn(name, group, row, level, counters:first({ name, Q, 'waiting', group, level }) and turn or nil)
  store(name, group, row)
end

local function size_of(name, state, id)
  local input = tasks:get({ name, state, id })[INPUT]
  return TASK_BYTES + (type(input) == 'number' and input or #input)
end

---Chooses the tasks of a take, and counts their attempts. The caller must hand them out.
---@param name string
---@param most integer
---@param bytes integer of the answer; the first task may exceed it
---@return integer[] ids
function queues.pick(name, most, bytes)
  local whole, ids, plain_turn = load(name, WHOLE), {}, counters:get({ name, 'plain' }) or 0
  most = min(most, (room_of(name, WHOLE, whole)))
  local plain, used, spare = host.list_ids(tasks, name, 'ready', most, math.huge), 0, PORTION
  while #ids < most and spare > 0 do
    local key, group = counters:first({ name, Q, 'turn' })
    local id = plain[used + 1]
    local is_plain = id and not (key and (key[4] < PLAIN_LEVEL or key[4] == PLAIN_LEVEL and key[5] < plain_turn))
    if not (is_plain or key) then break end
    local row = not is_plain and load(name, group)
    if row and room_of(name, group, row) == 0 then -- a deploy has lowered its limit
      store(name, group, row)
      spare = spare - 1
    else
      id = row and counters:first({ name, Q, 'waiting', group, key[4] })[6] or id
      bytes = bytes - size_of(name, row and 'queued' or 'ready', id)
      if bytes < 0 and ids[1] then break end
      if row then serve(name, group, key[4], id, row) else used, plain_turn = used + 1, counters:add('serial', 1) end
      note_start(name, WHOLE, whole)
      table.insert(ids, id)
    end
  end
  if used > 0 then counters:put({ name, 'plain' }, plain_turn) end
  if whole.starts then store(name, WHOLE, whole) end
  host.charge(COST.item * #ids)
  return ids
end

---Returns why a group waits. It reads no clock, so that a live query need not run again for that.
---@param name string
---@param group string|0
---@return work.wait?
function queues.waits(name, group)
  local row = load(name, group)
  if group ~= WHOLE or row.waits and row.waits ~= 'running' then return row.waits end
  local running = limit_of(name, WHOLE, row, 'running') -- plain tasks end without a word to this file
  return running and count_running(name, WHOLE) >= running and 'running' or nil
end

---Whether the group of a task has room, also if that task is not queued.
---@param name string
---@param rank? table
---@return boolean
function queues.may_run(name, rank) return not (rank and rank.group) or room_of(name, rank.group, load(name, rank.group)) > 0 end

---Returns the row of the queued task whose turn is next, or nil.
---@param name string
---@return table?
function queues.peek(name)
  local key, group = counters:first({ name, Q, 'turn' })
  return key and tasks:get({ name, 'queued', counters:first({ name, Q, 'waiting', group, key[4] })[6] })
end

-- Operators --------------------------------------------------------------------------------------------------------------------------

---Adds its rank to the description of a task, and why it waits.
---@param shown table
---@param row table
function queues.describe_task(shown, row)
  local rank = row[NOTES] and row[NOTES].rank or {}
  shown.priority, shown.group = rank.priority, rank.group
  if shown.state ~= 'ready' or queues.is_plain(shown.name) then return end
  local of_task = queues.waits(shown.name, WHOLE)
  shown.waits = of_task or rank.group and queues.waits(shown.name, rank.group)
  shown.waits_on = shown.waits and (of_task and 'task' or 'group')
end

local function describe_group(ctx, name, group)
  local row, limits = load(name, group), ctx.map()
  limits.running, limits.per_minute = limit_of(name, group, row, 'running'), limit_of(name, group, row, 'per_minute')
  local ready = group == WHOLE and tasks:len({ name, 'ready' }) + tasks:len({ name, 'queued' }) or counters:len({ name, Q, 'waiting', group })
  host.charge(COST.item)
  return { group = group ~= WHOLE and group or nil, ready = ready, running = count_running(name, group), limits = limits,
    paused = row.paused, waits = queues.waits(name, group) }
end

local function need(name) return declared[name] or fail('NOT_FOUND', ("there is no task '%s'"):format(name)) end

local function list_groups(ctx, name, page, limit)
  need(name)
  local rows, count = {}, 0 ---@type table[], integer
  if not page then rows[1] = describe_group(ctx, name, WHOLE) end
  for key in counters:pairs({ name, Q, 'group' }, { after = { name, Q, 'group', page or NO_GROUP }, limit = limit + 1 }) do
    if count == limit then return { rows = rows, next = rows[#rows].group } end
    count, rows[#rows + 1] = count + 1, describe_group(ctx, name, key[4])
  end
  return { rows = rows }
end

local function pause(name, group, paused)
  need(name)
  local was_paused = queues.set(name, group or WHOLE, 'paused', paused or nil)
  if paused then host.fit(true) end
  return was_paused ~= paused
end

if host.controls_work then
  work.query('tasks.groups', 'name:text(1..48) [page:text(1..100)] limit:int(1..1000)=100', list_groups)
  work.command('tasks.pause', 'name:text(1..48) [group:text(1..100)]', function(_, name, group) return pause(name, group, true) end)
  work.command('tasks.resume', 'name:text(1..48) [group:text(1..100)]', function(_, name, group) return pause(name, group, false) end)
end
