-- The protocol of workers: ready, take, renew, report and exchange. common.lua has the rules for this code.
local host, _, work = ...
local ipairs, type, len, min, max, floor = ipairs, type, string.len, math.min, math.max, math.floor
local at, now, fail, pack, take_row, finish_row = host.at, host.now, host.fail, host.pack, host.take_row, host.finish_row
local COST, task_life, tasks, payloads, counters = work.COST, work.tasks, work.tasks_map, work.payloads, work.counters
local declared, is_held, INLINE_BYTES, queues = task_life.declared, task_life.is_held, task_life.INLINE_BYTES, work.queues

local ERROR_DATA_BYTES = 4096
local DONE_BATCH = 16 -- tasks that share a timer. machine/apply/due.c makes a separate call for each.
local FREE_LEASES = 100 -- that are granted even in a full state, so that it can drain
local KEY, INPUT, ATTEMPTS, NOTES = 1, 2, 4, 6 -- as in tasks.lua
local LEASE_STEPS = 10

-- { name, lease } -> { ids, attempts, term, renewed, ms, expires, ends }. It stays until it expires, so a report need not find it.
local leases = work.leases

---Returns the row of a task if this attempt of it still runs.
local function running(name, id, attempt)
  local row = tasks:get({ name, 'running', id })
  return row and row[ATTEMPTS] == attempt and row
end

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

---Returns the tasks whose attempts under this lease still run. `wanted`: without those that their service has cancelled.
local function still_held(name, grant, wanted)
  local ids, lowest = {}, host.list_ids(tasks, name, 'running', 1, 0)[1]
  host.charge(COST.item * (lowest and #grant.ids or 0))
  for i, id in ipairs(lowest and grant.ids or {}) do
    local row = id >= lowest and running(name, id, grant.attempts[i])
    if row and not (wanted and row[NOTES] and row[NOTES].stopped) then ids[#ids + 1] = id end
  end
  return ids
end

---`step`: the timer of the lease waits for a multiple of this time, so that many leases share one log entry.
local function take(ctx, name, lease, most, step)
  if is_held() then return (hand_out(name, 'ready', {})) end
  local grant = leases:get({ name, lease })
  if grant then -- the answer was lost
    extend(ctx, name, lease, grant)
    return (hand_out(name, 'running', still_held(name, grant)))
  end
  local task, limit, bytes = declared[name], portion()
  most = min(most, limit)
  local ids = queues.is_plain(name) and host.list_ids(tasks, name, 'ready', most, bytes) or queues.pick(name, most, bytes)
  host.charge(COST.item * #ids)
  local answer, attempts = hand_out(name, 'ready', ids)
  if not ids[1] then return answer end
  grant = { ids = ids, attempts = attempts, ms = task.lease, ends = now() + task.timeout }
  extend(ctx, name, lease, grant)
  at(step and grant.expires + -grant.expires % step or grant.expires, 'lease', name, lease)
  if host.room(true) < 0 and leases:len() > FREE_LEASES then host.fit(true) end
  return answer
end

local function renew(ctx, name, list)
  local held = {}
  host.charge(COST.item * #list)
  for _, lease in ipairs(list) do
    local grant, before = leases:get({ name, lease }), #held
    for i, id in ipairs(grant and still_held(name, grant, true) or {}) do held[before + i] = id end
    if #held > before then extend(ctx, name, lease, grant) end
  end
  return held
end

-- A renewal only changes the row, so this timer arms itself again until the lease has really expired.
work.on('lease', function(ctx, name, lease)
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
    local err = { code = 'LEASE_EXPIRED', message = 'the worker stopped renewing its lease', definite = false }
    if grant.expires >= grant.ends then err.code, err.message = 'TIMED_OUT', 'the attempt took longer than its timeout' end
    task_life.end_attempt(ctx, name, id, take_row(tasks, name, 'running', id), err, true)
  end
end)

-- An error with too much data, such as a proxy's page, still tells whether to retry and whether the attempt had an effect.
local function report_error(ctx, name, id, item)
  local given = item.error
  if type(given) ~= 'table' or type(given.code) ~= 'string' or #given.code > 64 or type(given.message or '') ~= 'string' then
    fail('BAD_ARGS', 'the error of a report is { code, message, data, definite, retry }, with a code of at most 64 bytes')
  end
  local row = running(name, id, item.attempt)
  if not row or row[KEY] ~= item.key then return false end
  local err = { code = given.code, message = work.shorten(given.message or ''), data = given.data, definite = given.definite == true }
  local size = #err.message
  if err.data ~= nil then
    local ok, packed = pcall(pack, { err.data }, 'the error') -- as deep as a flow will store it
    if ok and #packed - 1 <= ERROR_DATA_BYTES then
      size = size + #packed
    else
      err.data, err.message = nil, work.shorten('(its data was dropped: over 4,096 bytes, or too deep) ' .. err.message)
    end
  end
  tasks:del({ name, 'running', id })
  return true, task_life.end_attempt(ctx, name, id, row, err, given.retry ~= false, size)
end

---Returns for each outcome whether it counts, and the id of the last timer of a `done`.
local function report(ctx, name, items)
  local counted, ended, timer = {}, {}, nil
  if type(items) ~= 'table' or items[1] == nil and next(items) then fail('BAD_ARGS', 'reports must be a list') end
  if items[portion() + 1] ~= nil then fail('TOO_LARGE', 'too many reports for one call; send fewer at a time') end
  host.charge(COST.item * #items)
  local plain_above, count = declared[name].done and task_life.restored_up_to() or math.huge, 0
  for i, item in ipairs(items) do
    if type(item) ~= 'table' or type(item.id) ~= 'number' or type(item.key) ~= 'string' or type(item.attempt) ~= 'number' then
      fail('BAD_ARGS', 'a report is { id, key, attempt, result } or { id, key, attempt, error }')
    end
    local id, packed = item.id, item.error == nil and pack(item.result == nil or item.result, 'the result')
    if not packed then
      counted[i], timer = report_error(ctx, name, id, item)
    elseif id > plain_above and len(packed) <= INLINE_BYTES and finish_row(tasks, name, 'running', id, item.key, packed) then
      count = count + 1 -- the task only lacks the timer of `done`
      counted[i], ended[count] = true, id
    else
      counted[i], timer = task_life.succeed(name, id, item.key, packed)
    end
  end
  for i = 1, count, DONE_BATCH do timer = at(now(), declared[name].timer, unpack(ended, i, min(i + DONE_BATCH - 1, count))) end
  return counted, timer
end

-- Several outcomes share the entry of their timer, so only a single one needs its `done` here.
local function exchange(ctx, name, items, lease, most)
  local counted, timer = report(ctx, name, items)
  local taken = take(ctx, name, lease, most, floor(declared[name].lease / LEASE_STEPS))
  if timer and not items[2] then task_life.run_done_now(ctx, name, items[1].id, timer) end
  return '\146' .. pack(counted, 'the answer') .. taken -- a list of two
end

local function is_ready(name)
  if queues.is_plain(name) then return tasks:first({ name, 'ready' }) ~= nil end
  return not queues.waits(name, queues.WHOLE) and (tasks:first({ name, 'ready' }) or queues.peek(name)) ~= nil
end

for _, name in ipairs(task_life.names) do
  work.query(name .. '.ready', '', function() return is_ready(name) and not is_held() and counters:get('serial') end)
  work.command(name .. '.take', 'lease:text(1..128) max:int(1..1000)', function(ctx, lease, most) return take(ctx, name, lease, most) end)
  work.command(name .. '.renew', 'leases:text(1..128)[]', function(ctx, list) return renew(ctx, name, list) end)
  work.command(name .. '.report', 'reports:any', function(ctx, items) return (report(ctx, name, items)) end)
  if host.controls_work then
    work.command(name .. '.exchange', 'reports:any lease:text(1..128) max:int(1..1000)',
      function(ctx, items, lease, most) return exchange(ctx, name, items, lease, most) end)
  end
end
