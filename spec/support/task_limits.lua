-- spec/support/task_limits.lua: replays a log of spec/sim/tasks/tenants.lua, and checks its limits, pauses and progress after each entry.
-- Limits come from the service's own record, pauses from the log, and an attempt's group from its input.
local core, machine = require 'spec.support.core', require 'spec.support.machine'
local ffi, C = core.ffi, core.load 'wire/entry.h'

local task_limits = {}

local WHOLE, MINUTE, SECOND = '*', 60000, 1000

---@class task_limits.look the state between two entries
---@field record table the answer of the query `record`
---@field running table[] as tasks.list has them
---@field ready table[]
---@field open table<integer, boolean> by id, the tasks whose `done` has not run

---@return task_limits.look?
local function look_at(m)
  local record, page = m:query 'tenants.record', nil
  if not record then return nil end
  local look = { record = record, running = {}, ready = {}, open = {} }
  repeat
    local listed = assert(m:query('tenants.tasks.list', false, nil, 'run', page))
    for _, row in ipairs(listed.rows) do
      if look[row.state] then table.insert(look[row.state], row) end
      look.open[row.id] = row.state ~= 'late' or nil
    end
    page = listed.next
  until not page
  return look
end

local function scopes_of(task) return { WHOLE, task.input.group } end

local function limit_of(record, scope, field)
  return (record.limits[scope] or {})[field] or scope ~= WHOLE and record.per_group[field] or nil
end

-- Returns why no attempt of this task may begin beside those of `running`, or nil. The rate counts the attempts after `since`.
local function obstacle(replay, record, running, task, since)
  for _, scope in ipairs(scopes_of(task)) do
    local busy, begun = 0, 0
    for _, other in ipairs(running) do busy = busy + ((scope == WHOLE or other.input.group == scope) and 1 or 0) end
    for _, start in ipairs(replay.starts) do begun = begun + (start.scope == scope and start.at > since and 1 or 0) end
    local why = replay.paused[scope] and 'paused' or busy >= (limit_of(record, scope, 'running') or math.huge) and 'running'
      or begun >= (limit_of(record, scope, 'per_minute') or math.huge) and 'per_minute'
    if why then return why .. (scope == WHOLE and '_task' or '_group') end
  end
end

-- Returns the attempts that went on, and those that began.
local function split_attempts(before, after)
  local attempts, old, new = {}, {}, {}
  for _, task in ipairs(before.running) do attempts[task.id] = task.attempts end
  for _, task in ipairs(after.running) do table.insert(attempts[task.id] == task.attempts and old or new, task) end
  return old, new
end

local function check_attempts(replay, before, after, now)
  local running, new = split_attempts(before, after)
  for _, task in ipairs(new) do
    local why = obstacle(replay, before.record, running, task, now - MINUTE)
    assert(not why, ('task %d began despite %s'):format(task.id, tostring(why)))
    table.insert(running, task)
    for _, scope in ipairs(scopes_of(task)) do -- a rate counts from the moment at which it is set
      if limit_of(before.record, scope, 'per_minute') then table.insert(replay.starts, { scope = scope, at = now }) end
    end
  end
  replay.begun_at = new[1] and now or replay.begun_at
end

local function check_done(before, after)
  local ended, calls = 0, (after.record.totals.done or 0) - (before.record.totals.done or 0)
  for id in pairs(before.open) do ended = ended + (after.open[id] and 0 or 1) end
  assert(calls == ended, ('%d tasks have ended, but `done` has run %d times'):format(ended, calls))
end

local function check_progress(replay, after, index)
  for job, report in pairs(after.record.progress) do
    if report.index == index then
      local attempt, last = nil, replay.progress[job] or { attempt = 0 }
      for _, task in ipairs(after.running) do attempt = tostring(task.input.job) == job and task.attempts or attempt end
      assert(attempt, 'a task that does not run has made progress')
      assert(attempt > last.attempt or report.value > last.value, 'progress has gone back, or was repeated')
      replay.progress[job], replay.seen.progress = { attempt = attempt, value = report.value }, true
    end
  end
end

-- Returns a ready task that may run. The library counts attempts by the second, so a rate may hold that much longer.
local function find_runnable(replay, look, now)
  local found
  for _, task in ipairs(look.ready) do
    local why = obstacle(replay, look.record, look.running, task, now - MINUTE - SECOND)
    if why then replay.seen[why] = true else found = task end
  end
  return found
end

local function follow_pauses(replay, m, entry)
  if entry.kind ~= C.ENTRY_COMMAND or m.results.count == 0 or not m.results.list[0].ok then return end
  local name, args = unpack((machine.unpack_all(core.text(entry.payload))))
  if name == 'tenants.tasks.pause' or name == 'tenants.tasks.resume' then replay.paused[args[2] or WHOLE] = name == 'tenants.tasks.pause' end
  replay.seen.exchange = replay.seen.exchange or name == 'tenants.run.exchange'
end

local function follow(replay, m, record, entry)
  m.results.count, m.results.bytes.size, m.results.events.size = 0, 0, 0
  C.machine_apply(m.m, record, true, m.results)
  follow_pauses(replay, m, entry)
  local status, before, after = m:status(), replay.look, look_at(m)
  replay.look, replay.now = after, tonumber(status.now_ms)
  if not before then return end
  check_attempts(replay, before, after, replay.now)
  check_progress(replay, after, tonumber(entry.index))
  check_done(before, after)
  local runnable = status.next_due_ms > status.now_ms and find_runnable(replay, after, replay.now)
  assert(not runnable or m:query 'tenants.run.ready', 'a task may run, but workers are told that none is ready')
end

--- Raises the first fault, and adds what the log has shown to the set `seen`.
---@param log ffi.cdata* a slice with the whole log
---@param seen table<string, boolean>
function task_limits.check(log, seen)
  local m, entry = machine.empty {}, ffi.new 'struct entry'
  local replay, at = { paused = {}, starts = {}, progress = {}, seen = seen, begun_at = 0 }, 0
  while at < log.size do
    assert(C.entry_decode(ffi.new('struct slice', log.data + at, log.size - at), entry) == 0)
    local ok, err = pcall(follow, replay, m, ffi.new('struct slice', log.data + at, entry.size), entry)
    if not ok then error(('entry %d: %s'):format(tonumber(entry.index), tostring(err)), 0) end
    at = at + entry.size
  end
  local is_draining = replay.now - replay.begun_at < MINUTE
  assert(is_draining or not find_runnable(replay, replay.look, replay.now), 'a task that may run is left at the end')
  for name, count in pairs(replay.look.record.totals) do seen[name] = seen[name] or count > 0 end
  seen.deployed, seen.left = seen.deployed or replay.look.record.version > 1, seen.left or replay.look.ready[1] ~= nil
  m.own:close()
end

return task_limits
