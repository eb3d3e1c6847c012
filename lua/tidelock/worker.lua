-- tidelock/worker.lua: takes a service's tasks, runs a handler for each, and reports the outcomes (tidelock help tasks).
--
--   client:work('shop.charge', function(input, task) return result end, { concurrency = 4 })
--
-- One loop makes all requests, and each attempt is a coroutine that yields to it. The requests are idempotent, so they need no session:
-- after a failure, a later turn of the loop sends them again.
local check_options = require 'tidelock.options'.check
local transport, wire = require 'tidelock.transport', require 'tidelock.wire'

local CONCURRENCY_MAX, MESSAGE_BYTES_MAX = 1000, 1000
local TURN_MS, RETRY_MS, FULL_PAUSE_MAX_MS = 1000, 100, 5000
local HUNG_MS = 1000 -- after its timeout, a handler has this long to end
local HUNG_MAX = 100 -- hung handlers that take no slot
local OUTAGE_MS = 2000 -- longer than a failover
local QUIET_MS = 10000 -- without on_error, a worker prints each code of a failed attempt once in this time
local NO_EXCHANGE_MS = 60000 -- a cluster that lacks `exchange` may be upgraded meanwhile
local PROGRESS_MS, PROGRESS_REPORTS_MAX = 250, 100 -- between two calls of `progress`; in one call
local PROGRESS_RETRY_MS = 10000 -- during an outage, each call holds up the handlers for the client's timeout
local OUTAGE = { NO_LEADER = true, TIMEOUT = true, LOST = true }
local CROWDED = { BUSY = true, PARKED = true }
local REFUSED = { BAD_ARGS = true, BAD_REQUEST = true, TOO_LARGE = true, BUDGET = true } -- the same report would be refused again
local WAITING, task_error = {}, {} -- the first value that task.sleep yields; the metatable of what task.fail raises

---@class tidelock.task
---@field id integer
---@field key string the same in every attempt; pass it to the other side as an idempotency key
---@field attempt integer from 1
---@field traceparent? string the trace context of the command that ordered it
---@field sleep fun(ms: number) lets other attempts run and leases be renewed; raises an error if this attempt was stopped
---@field renew fun(): boolean renews the leases if that is due; false if this attempt was stopped
---@field progress fun(value: tidelock.value?) tells the service how far this attempt is; only the latest value counts
---@field fail fun(code: string, message?: string, options?: { definite?: boolean, retry?: boolean, data?: tidelock.value }) does not return

---@alias tidelock.handler fun(input: any, task: tidelock.task): tidelock.value?, any

---@class tidelock.work_options
---@field concurrency? integer how many attempts run at once (1)
---@field on_error? fun(err: table, task?: tidelock.task) gets failed attempts and other problems; the default writes to standard error
---@field stop? fun(): any is called at least once a second; after it returns true, the worker finishes its attempts and returns

---@class tidelock.worker
---@field package [string] any
local worker = {}
worker.__index = worker

-- Returns a string that no other worker has. math.random does not suffice, because Lua 5.1 gives every process the same numbers.
---@return string
local function unique_name()
  local file = io.open('/dev/urandom', 'rb')
  if not file then return ('%s-%s-%s'):format(os.time(), os.clock(), tostring {}) end
  file:setvbuf 'no'
  local bytes = file:read(12)
  file:close()
  return (bytes:gsub('.', function(byte) return ('%02x'):format(byte:byte()) end))
end

---@param client tidelock.client
---@param name string 'MOUNT.TASK'
---@param handler tidelock.handler
---@param options? tidelock.work_options
---@param unique? string the prefix of its leases, for simulations
---@return tidelock.worker
function worker.new(client, name, handler, options, unique)
  check_options('client:work', options)
  options = options or {}
  local slots = options.concurrency or 1
  if type(name) ~= 'string' or not name:find '^[^.]+%.[^.]+$' then error("work: name a task, like 'shop.charge'", 2) end
  if type(handler) ~= 'function' then error('work: the handler must be a function', 2) end
  if type(slots) ~= 'number' or slots % 1 ~= 0 or slots < 1 or slots > CONCURRENCY_MAX then
    error(('work: concurrency must be a whole number from 1 to %d'):format(CONCURRENCY_MAX), 2)
  end
  client:prefer_discovery() -- a worker may outlive the members that it was given
  return setmetatable({ client = client, now = client.now, name = name, handler = handler, slots = slots, should_stop = options.stop,
    on_error = options.on_error or function(err, task)
      local missing = err.code == 'UNKNOWN_COMMAND' and not task and 'the cluster has no task %s; waiting for a deploy that declares it'
      io.stderr:write(name, ': ', missing and missing:format(name) or tostring(err), '\n')
    end,
    has_callback = options.on_error ~= nil, quiet_until = 0,
    unique = unique or unique_name(), takes = 0, attempts = {}, hung = 0, said = {}, retry_at = 0, renew_at = math.huge,
    exchange_at = 0, progress_at = 0, progress_calls = 0, refusals = {} }, worker)
end

--- Makes the worker take no more tasks. It ends once it has reported those that it has.
function worker:stop() self.stopping = true end

-- Closes the connection that follows the query `ready`.
function worker:unfollow()
  if self.live then self.live:close() end
  self.live = nil
end

-- Handles a failed request. An outage is reported once, and not at each repetition.
---@param err table
local function request_failed(self, err)
  -- Attempts need no care: a report counts only for the task with its key, and a lease is renewed only where it was granted.
  if err.code == 'WRONG_CLUSTER' and self.client:follow_successor() then return self:unfollow() end
  local kind = OUTAGE[err.code] and 'outage' or err.code
  local repeated = self.said[kind]
  self.pause_ms = repeated and math.min(2 * self.pause_ms, TURN_MS) or RETRY_MS
  self.said[kind], self.retry_at = true, self.now() + self.pause_ms
  if err.code == 'WRONG_CLUSTER' and self.client.link and (self.client.link.is_lost or not self.client.link.cluster) then
    self.failure = err
    self:stop()
  elseif not repeated then self.on_error(err) end
end

---@param attempt table
---@param code string
---@param message string
local function tell(self, attempt, code, message)
  local task = attempt.task
  self.on_error(wire.error { code = code, message = ('task %.0f (key %s): %s'):format(task.id, task.key, message), definite = false }, task)
end

---@param verb 'take'|'renew'|'report'|'exchange'|'progress'
---@return any answer
---@return table? error
local function request(self, verb, ...)
  local answer, err = self.client:call(self.name .. '.' .. verb, ...)
  if not err then self.said.outage = nil end
  return answer, err
end

-- Returns whether a request failed because of the network or the cluster's condition, and not because of its contents.
---@param err table
---@return boolean
local function is_temporary(err) return OUTAGE[err.code] or CROWDED[err.code] or not err.definite end

---@param attempt table
---@param err table
local function progress_refused(self, attempt, err)
  if not self.refusals[err.code] then tell(self, attempt, err.code, 'its progress was refused: ' .. err.message) end
  self.refusals[err.code] = true
end

-- Sends the unsent progress of these attempts.
---@param attempts table[]
---@return table? error if some of it remains unsent
local function send_progress(self, attempts)
  local list, reports = {}, {}
  for _, attempt in ipairs(attempts) do
    if attempt.progress and #list < PROGRESS_REPORTS_MAX then list[#list + 1], reports[#list + 1] = attempt, attempt.progress end
  end
  if not list[1] then return nil end
  local answers, err = request(self, 'progress', reports)
  if err and is_temporary(err) then
    request_failed(self, err)
    return err
  end
  for i, attempt in ipairs(list) do
    local refusal = err or answers[i]
    if err and REFUSED[err.code] and list[2] then
      local failed = send_progress(self, { attempt })
      if failed then return failed end
    elseif type(refusal) == 'table' then progress_refused(self, attempt, refusal) end
    attempt.progress = nil
  end
  self.progress_calls = self.progress_calls + 1
  return send_progress(self, attempts)
end

local function send_due_progress(self)
  if self.now() < self.progress_at then return end
  self.progress_calls = 0
  local failed = send_progress(self, self.attempts)
  self.progress_at = self.now() + (failed and PROGRESS_RETRY_MS or PROGRESS_MS * self.progress_calls)
end

-- Renews all leases if that is due, and marks the attempts that they no longer hold.
local function renew(self)
  local began, leases, seen, held = self.now(), {}, {}, {}
  if began < self.renew_at then return end
  for _, attempt in ipairs(self.attempts) do
    if not (attempt.lost or seen[attempt.lease]) then seen[attempt.lease], leases[#leases + 1] = true, attempt.lease end
  end
  if not leases[1] then
    self.renew_at = math.huge
    return
  end
  local ids, err = request(self, 'renew', leases)
  self.renew_at = err and self.now() + RETRY_MS or began + self.lease_ms / 3
  if err then return request_failed(self, err) end
  for _, id in ipairs(ids) do held[id] = true end
  for _, attempt in ipairs(self.attempts) do
    attempt.lost = attempt.lost or not held[attempt.task.id]
    if not attempt.lost then attempt.leased_until = began + self.lease_ms end
  end
end

---@param attempt table
---@return table? error why the attempt must stop
local function stop_reason(self, attempt)
  if self.now() >= attempt.deadline then return { code = 'TIMED_OUT', message = 'the attempt exceeded its timeout' } end
  return attempt.lost and { code = 'LEASE_EXPIRED', message = 'the attempt was cancelled or lost its lease' } or nil
end

---@param taken { id: integer, key: string, attempt: integer, input: any, traceparent?: string }
---@param lease string
---@param timeout_ms number
---@return table attempt
local function new_attempt(self, taken, lease, timeout_ms)
  local task = { id = taken.id, key = taken.key, attempt = taken.attempt, traceparent = taken.traceparent, timeout_ms = timeout_ms }
  local attempt = { task = task, lease = lease, deadline = self.now() + timeout_ms, wake_at = 0,
    leased_until = self.asked_at + self.lease_ms, ends = self.asked_at + timeout_ms } -- the cluster keeps it at least until both
  -- With a socket, which only `tidelock work` passes, it returns early when the socket may have input.
  function task.sleep(ms, socket)
    attempt.wake_at, attempt.socket = self.now() + ms, socket
    coroutine.yield(WAITING)
    local reason = stop_reason(self, attempt)
    if reason then error(setmetatable(reason, task_error)) end
  end
  function task.renew()
    renew(self)
    send_due_progress(self)
    return not stop_reason(self, attempt)
  end
  local number = 0
  function task.progress(value)
    if attempt.outcome then return end
    local packed, why = wire.pack(value) -- a copy, because the handler may go on to change it
    if not packed then return progress_refused(self, attempt, { code = 'BAD_ARGS', message = why }) end
    number = number + 1
    attempt.progress = { id = task.id, key = task.key, attempt = task.attempt, number = number, value = select(2, wire.unpack(packed)) }
    send_due_progress(self)
  end
  function task.fail(code, message, options)
    check_options('task.fail', options)
    options = options or {}
    error(setmetatable({ code = code, message = message or code, data = options.data, definite = options.definite, retry = options.retry },
      task_error))
  end
  attempt.thread = coroutine.create(function()
    local reason = stop_reason(self, attempt) -- a handler that blocks may have delayed this one
    if reason then task.fail(reason.code, reason.message .. ' before it began', { definite = true }) end
    return self.handler(taken.input, task)
  end)
  return attempt
end

---@return integer
local function free_slots(self) return self.slots - #self.attempts + math.min(self.hung, HUNG_MAX) end

---@return boolean
local function can_take(self) return self.lease ~= nil or self.ready and not self.stopping and free_slots(self) > 0 end

local function new_lease(self)
  self.takes = self.takes + 1
  self.lease, self.asked_at = ('%s-%d'):format(self.unique, self.takes), self.now()
end

-- Adds the attempts that the answer to a take has brought.
---@param answer table
---@param repeated? boolean
local function accept(self, answer, repeated)
  local lease = self.lease
  self.lease, self.said = nil, {}
  if not answer.tasks[1] then
    self.ready = repeated and self.ready -- the tasks of the first answer may have expired, while others are ready
    return
  end
  self.has_new_attempts = true
  self.lease_ms = answer.lease_ms
  self.renew_at = math.min(self.attempts[1] and self.renew_at or math.huge, self.asked_at + answer.lease_ms / 3)
  for _, taken in ipairs(answer.tasks) do
    for _, earlier in ipairs(self.attempts) do earlier.lost = earlier.lost or earlier.task.id == taken.id end
    self.attempts[#self.attempts + 1] = new_attempt(self, taken, lease, answer.timeout_ms)
  end
end

-- A take whose answer was lost is repeated with the same lease, and so returns the same tasks.
local function take(self)
  local repeated = self.lease ~= nil
  if not repeated then new_lease(self) end
  local answer, err = request(self, 'take', self.lease, math.max(1, free_slots(self)))
  if not err then return accept(self, answer, repeated) end
  request_failed(self, err)
  if self.stopping then self.lease = nil end
end

-- Reports outcomes, and fills their slots in the same log entry if it can. Even if no task is ready, that saves the entry of `done`.
---@param outcomes table[]
---@return boolean[]? counted
---@return table? error
local function exchange(self, outcomes)
  if self.should_stop and self.should_stop() then self:stop() end
  local most = math.min(free_slots(self) + #outcomes, self.slots)
  if self.stopping or self.lease or most < 1 or self.now() < self.exchange_at then return request(self, 'report', outcomes) end
  new_lease(self)
  local answer, err = request(self, 'exchange', outcomes, self.lease, most)
  if not err then
    accept(self, answer[2])
    return answer[1]
  end
  if err.definite then self.lease = nil end -- otherwise a take asks for its tasks
  if is_temporary(err) then return nil, err end
  if err.code == 'UNKNOWN_COMMAND' then self.exchange_at = self.now() + NO_EXCHANGE_MS end
  return request(self, 'report', outcomes)
end

---@param attempt table
---@param result any
---@param err? table
local function finish(self, attempt, result, err)
  local task = attempt.task
  attempt.outcome = { id = task.id, key = task.key, attempt = task.attempt, result = result, error = err }
  if not err then return end
  err = wire.error { code = err.code, message = err.message, data = err.data, definite = err.definite == true }
  if self.has_callback or attempt.rejected then return self.on_error(err, task) end
  if self.now() >= self.quiet_until then self.quiet_until, self.printed = self.now() + QUIET_MS, {} end
  local code = tostring(err.code)
  if self.printed[code] then return end
  io.stderr:write(('%s: task %.0f, attempt %d: %s\n'):format(self.name, task.id, task.attempt, tostring(err)))
  self.printed[code] = true
end

-- Handles what an attempt's coroutine yielded, returned or raised.
---@param attempt table
---@param ok boolean
local function resumed(self, attempt, ok, ...)
  local result, err = ...
  if coroutine.status(attempt.thread) ~= 'dead' then
    if result == WAITING then return end
    return resumed(self, attempt, coroutine.resume(attempt.thread, coroutine.yield(...))) -- the handler waits in an outer scheduler
  end
  if ok and (result or err == nil) then return finish(self, attempt, result == nil or result) end
  if not ok then err = result end
  if getmetatable(err) == task_error then return finish(self, attempt, nil, setmetatable(err, nil)) end
  -- Another error may call itself definite, but it knows nothing of what the handler did before.
  finish(self, attempt, nil, { code = 'WORKER_ERROR', message = tostring(err):sub(1, MESSAGE_BYTES_MAX) })
end

-- Replaces an outcome that cannot be sent or stored. An error only loses its data. A result ends the task, because another attempt would
-- repeat the effect and fail in the same way.
---@param attempt table
---@param cause table
local function reject(self, attempt, cause)
  local err = attempt.outcome.error
  if err and (err.data ~= nil or #tostring(err.message) > MESSAGE_BYTES_MAX) then
    err.message = ((err.data ~= nil and '(its data was dropped) ' or '') .. tostring(err.message)):sub(1, MESSAGE_BYTES_MAX)
    err.data = nil
    return
  end
  attempt.rejected = true
  finish(self, attempt, nil, { code = 'BAD_RESULT', message = cause.message, retry = false })
end

-- Reports these attempts, and marks those that need no further report.
---@param list table[]
---@param refills? boolean whether it may also take tasks
---@return boolean answered
local function report(self, list, refills)
  if send_progress(self, list) then
    for _, attempt in ipairs(list) do attempt.wake_at = self.retry_at end
    return false
  end
  local outcomes = {}
  for i, attempt in ipairs(list) do outcomes[i] = attempt.outcome end
  local counted, err
  refills = refills and not list[1].repeated -- if `done` has parked the cluster, only its timer can be skipped for good
  if refills then counted, err = exchange(self, outcomes) else counted, err = request(self, 'report', outcomes) end
  local first, refused, is_full = list[1], err and REFUSED[err.code], err and err.code == 'QUOTA'
  if (refused or is_full) and list[2] then
    for _, attempt in ipairs(list) do if not report(self, { attempt }) then return false end end
    return true
  elseif err and is_full then -- it is reported again later, and alone, so that smaller ones pass
    if not first.pause_ms then tell(self, first, 'QUOTA', 'the worker keeps the outcome until there is room: ' .. err.message) end
    first.pause_ms = first.pause_ms and math.min(2 * first.pause_ms, FULL_PAUSE_MAX_MS) or RETRY_MS
    first.wake_at = self.now() + first.pause_ms
    return true
  elseif err and refused and not first.rejected then
    reject(self, first, err)
    return report(self, list)
  end
  for i, attempt in ipairs(list) do
    attempt.reported = not err or refused or err.code == 'UNKNOWN_COMMAND'
    -- While the lease holds, the answer false to a repetition means that the first report has counted.
    local was_counted = attempt.repeated and self.now() < math.min(attempt.leased_until, attempt.ends)
    if err and attempt.reported then
      tell(self, attempt, err.code, 'the outcome was not reported: ' .. err.message)
    elseif err then
      if i == 1 then request_failed(self, err) end
      attempt.repeated, attempt.wake_at = attempt.repeated or not err.definite, self.retry_at
    elseif not (counted[i] or attempt.outcome.error or was_counted) then
      local verdict = attempt.repeated and 'may not have counted' or 'did not count'
      tell(self, attempt, 'NOT_COUNTED', 'the task had already ended, so its result ' .. verdict)
    end
  end
  return not err or first.reported
end

-- Returns when an attempt next needs the loop. A handler is woken once for a lost lease, and once for its timeout.
---@param attempt table
---@return number
local function due_at(attempt)
  if attempt.outcome or attempt.hung then return attempt.wake_at end
  return math.min(attempt.wake_at, attempt.lost and not attempt.knows_loss and 0 or attempt.hung_at or attempt.deadline)
end

-- Resumes a handler, and gives it up if it runs on after its timeout. For one that blocks, this shows only when it yields or returns.
---@param attempt table
local function run(self, attempt)
  if attempt.lost then attempt.knows_loss, attempt.leased_until = true, 0 end
  if self.now() >= attempt.deadline then attempt.hung_at = attempt.hung_at or self.now() + HUNG_MS end
  resumed(self, attempt, coroutine.resume(attempt.thread))
  if attempt.outcome then attempt.wake_at = 0 end
  if attempt.hung then
    if attempt.outcome then self.hung = self.hung - 1 end
  elseif self.now() >= (attempt.hung_at or attempt.deadline + HUNG_MS) then
    if attempt.outcome then return tell(self, attempt, 'HANDLER_HUNG', 'the handler ran on after its timeout; check task.renew()') end
    attempt.hung, self.hung = true, self.hung + 1
    tell(self, attempt, 'HANDLER_HUNG', 'the handler still runs after its timeout, ' .. (self.hung <= HUNG_MAX and 'so its slot is freed'
      or ('and keeps its slot because %d others hang; restart the worker'):format(HUNG_MAX)))
  end
end

-- Runs the attempts that are due, and reports those that have ended. An attempt keeps its slot and its lease until it is reported.
local function advance(self)
  local ended, postponed, kept = {}, {}, {}
  self.has_new_attempts = false
  for _, attempt in ipairs(self.attempts) do
    renew(self)
    if not attempt.outcome and (attempt.socket or self.now() >= due_at(attempt)) then run(self, attempt) end
    if attempt.outcome and self.now() >= attempt.wake_at then table.insert(attempt.pause_ms and postponed or ended, attempt) end
  end
  local answered = not ended[1] or report(self, ended, true)
  for _, attempt in ipairs(postponed) do answered = answered and report(self, { attempt }) end
  for _, attempt in ipairs(self.attempts) do if not attempt.reported then kept[#kept + 1] = attempt end end
  self.attempts = kept
  send_due_progress(self)
end

---@param ms number
---@return number ms until the loop has something to do, at most `ms`
---@return table[] sockets for which attempts wait
local function idle_time(self, ms)
  local at, sockets = can_take(self) and self.retry_at or math.huge, {}
  for _, attempt in ipairs(self.attempts) do
    at = math.min(at, self.renew_at, due_at(attempt), attempt.progress and self.progress_at or math.huge)
    if not attempt.outcome then sockets[#sockets + 1] = attempt.socket end
  end
  return math.min(ms, at - self.now()), sockets
end

-- Waits until the query `ready` changes, one of the sockets has input, or `ms` have passed.
---@param ms number
---@param sockets table[]
local function listen(self, ms, sockets)
  local live = self.live
  if not live then return self.client.sleep(math.max(ms, 0)) end
  if sockets[1] and live.open and not live.client.heard[1] then
    sockets[#sockets + 1] = live.client.socket
    transport.poll(sockets, ms / 1000)
    ms = transport.poll({ live.client.socket }, -1) and 1 or 0
  elseif ms > 0 or not (can_take(self) or self.has_new_attempts) then
    ms = math.max(1, sockets[1] and math.min(ms, RETRY_MS) or ms)
  end
  local answer, err = live:next(ms)
  while answer do
    self.ready = answer.value and true or false
    if answer.error then request_failed(self, answer.error) end
    answer, err = live:next(0)
  end
  if live.open and self.closed_at then self.said.outage = nil end
  self.closed_at = not live.open and (self.closed_at or self.now()) or nil
  if self.closed_at and self.now() >= self.closed_at + math.min(self.client.timeout, OUTAGE_MS) then -- an idle worker makes no requests
    local why = live.outage and ': ' .. live.outage.why or ''
    request_failed(self, wire.error { code = 'NO_LEADER', message = 'no node with a leader is reachable' .. why, definite = true })
  end
  if err.code == 'TIMEOUT' then return end
  self:unfollow()
  request_failed(self, err)
end

--- Runs one turn of the loop, which waits for at most `ms` if there is nothing to do.
---@param ms number
---@return boolean running false once the worker has ended
function worker:step(ms)
  if self.should_stop and self.should_stop() then self:stop() end
  if self.stopping and #self.attempts == self.hung and not self.lease then
    self:unfollow()
    return false
  end
  if not self.live and not self.stopping and self.now() >= self.retry_at then
    local err
    self.live, err = self.client:live(self.name .. '.ready')
    if err then request_failed(self, err) else self.said, ms = {}, 0 end
  end
  listen(self, idle_time(self, self.live and ms or math.min(ms, RETRY_MS)))
  if self.should_stop and self.should_stop() then self:stop() end
  if can_take(self) and self.now() >= self.retry_at then take(self) end
  advance(self)
  return true
end

--- Works until the worker is stopped. It outlasts outages, and waits for a service that is not deployed yet.
---@return tidelock.error? failure WRONG_CLUSTER, if it has ended because its addresses lead to other clusters, which it may not follow
function worker:run()
  repeat until not self:step(TURN_MS)
  return self.failure
end

return worker
