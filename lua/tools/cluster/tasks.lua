-- tools/cluster/tasks.lua: the concurrent tasks of a script: coroutines that wait for a time or an event.
--
-- The script itself runs outside any coroutine. While it waits, its tasks run. Tasks work the same on virtual and on real time; the driver
-- hides the difference. driver.now() gives ms. driver.idle(at, list) lets time pass until `at`, or until a waiter in the list may have its
-- event.
local tasks = {}

local TASKS_MAX = 10000

local driver
local idle            -- replaces driver.idle, if set
local waiting = {}    -- in the order in which they began to wait
local current         -- the task that runs; nil: the script itself
local alive, failed = 0, nil

local task = {}
task.__index = task

function tasks.drive(by) driver = by end

-- Lets f(driver, at, list) pass the time from now on, in place of driver.idle.
function tasks.idle_by(f) idle = f end

function tasks.now() return driver.now() end

local function pack(...) return { n = select('#', ...), ... } end

local function resume(self, ...)
  local outer = current
  current = self
  local results = pack(coroutine.resume(self.thread, ...))
  current = outer
  if coroutine.status(self.thread) ~= 'dead' then return end
  alive = alive - 1
  self.done = true
  if results[1] then self.results = results
  else
    self.failure = results[2]
    failed = failed or self
  end
end

-- Checks all waiters once, and resumes those whose event or time has come.
local function turn()
  local before, now = waiting, driver.now()
  waiting = {}
  for _, waiter in ipairs(before) do
    local value = waiter.ready and waiter.ready()
    if value or now >= waiter.at then
      waiter.value, waiter.done = value, true
      if waiter.task then resume(waiter.task) end
    else waiting[#waiting + 1] = waiter end
  end
end

-- Raises the error of a failed task for which no other task waited.
function tasks.check()
  local one = failed
  failed = nil
  if one then error(one.failure, 0) end
end

-- Waits until ready() returns a value, or until the time `at` (ms). Input on `socket`, if given, also triggers a check. -> the result of ready
function tasks.wait(at, ready, socket)
  local waiter = { at = at, ready = ready, socket = socket, task = current }
  waiting[#waiting + 1] = waiter
  if current then
    coroutine.yield()
    return waiter.value
  end
  while true do
    turn()
    if waiter.done then break end
    tasks.check()
    local soonest = math.huge
    for _, one in ipairs(waiting) do soonest = math.min(soonest, one.at) end
    if soonest == math.huge then error('every task waits for another: nothing will ever happen', 0) end
    if idle then idle(driver, soonest, waiting) else driver.idle(soonest, waiting) end
  end
  tasks.check()
  return waiter.value
end

function tasks.sleep(ms) tasks.wait(driver.now() + ms) end

-- Starts f(...) as a task. It runs at once until it first waits.
function tasks.go(f, ...)
  if alive >= TASKS_MAX then error(('go: %d tasks run already'):format(TASKS_MAX), 3) end
  local self = setmetatable({ thread = coroutine.create(f) }, task)
  alive = alive + 1
  resume(self, ...)
  return self
end

-- Like tasks.go, for a task of the script's own. Those of the library, such as the keeper of a session, never make the script busy.
function tasks.background(f, ...)
  local self = tasks.go(f, ...)
  self.background_since = driver.now()
  self.runs_script = true
  return self
end

--- Like pcall(f), while the tasks that run code of the script are suspended. A task cannot suspend the script, so there it skips f.
---@param f function
---@return boolean ok
---@return any failure
function tasks.without_script(f)
  if current then return true end
  local suspended, others = {}, {}
  for _, waiter in ipairs(waiting) do
    local runs_script = waiter.task and waiter.task.runs_script
    table.insert(runs_script and suspended or others, waiter)
  end
  waiting = others
  local ok, failure = pcall(f)
  for _, waiter in ipairs(suspended) do table.insert(waiting, waiter) end
  return ok, failure
end

-- Notes what the current task is about to wait for. It is parked while it has done nothing but make one call.
---@param what 'call'|'time'
function tasks.note_wait(what)
  if current then current.parked = what == 'call' and current.parked == nil end
end

-- Returns true if a background task runs. One that was parked before `since` does not: it only awaits the outcome of what the script has
-- staged. A younger one may be a loop in its first round.
---@param since number ms
---@return boolean
function tasks.is_busy(since)
  for _, waiter in ipairs(waiting) do
    local began = waiter.task and waiter.task.background_since
    if began and (began >= since or not waiter.task.parked) then return true end
  end
  return current ~= nil
end

-- Waits until the task has ended. -> the results of its function; raises its error if it failed
function task:wait()
  if not self.done then tasks.wait(math.huge, function() return self.done end) end
  if failed == self then failed = nil end
  if self.results then return unpack(self.results, 2, self.results.n) end
  error(self.failure, 0)
end

-- Drops all tasks, because their cluster is gone.
function tasks.drop()
  waiting, alive = {}, 0
end

return tasks
