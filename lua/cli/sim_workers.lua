-- cli/sim_workers.lua: runs seeds ahead in other processes, with the same results and output as in one.
--
-- A worker only reports seeds that pass silently. After anything else (a failure, an error, a crash or output), the workers are stopped, and
-- this process runs that seed and the rest itself. The kernel kills the workers when this process ends.
local sys, wire = require 'tidelock.sys', require 'tidelock.wire'

local HEAD, HEAD_PATTERN, HEAD_BYTES = '\0seed%10d', '^%zseed *(%d+)$', 15

---@class cli.sim_worker
---@field pid integer
---@field pipe file*?

--- Starts a process that runs every `step`th seed. It runs ahead until its pipe is full.
---@param run fun(seed: integer): any
---@param passed fun(result: any): boolean?
---@param first integer
---@param last integer
---@param step integer
---@return cli.sim_worker?
local function start(run, passed, first, last, step)
  local pid, fd = sys.fork(function()
    for seed = first, last, step do
      local result = run(seed)
      if not passed(result) then break end
      local bytes = wire.pack(result)
      assert(io.stdout:write(HEAD:format(#bytes), bytes))
      assert(io.stdout:flush())
    end
    return ''
  end, true)
  if not pid then return nil end
  local pipe = io.open('/dev/fd/' .. fd, 'rb')
  sys.close(fd)
  return { pid = pid, pipe = pipe }
end

--- Waits for a worker's next result.
---@param worker cli.sim_worker?
---@return any result nil if it has none
local function receive(worker)
  local pipe = worker and worker.pipe
  if not pipe then return nil end
  local size = tonumber((pipe:read(HEAD_BYTES) or ''):match(HEAD_PATTERN) or '')
  local bytes = size and pipe:read(size)
  if not bytes or #bytes < size then return nil end
  local ok, result = wire.unpack(bytes)
  return ok and result or nil
end

---@param workers table<integer, cli.sim_worker>
local function stop(workers)
  for place, worker in pairs(workers) do
    sys.kill(worker.pid, 'KILL')
    sys.wait(worker.pid, true)
    if worker.pipe then worker.pipe:close() end
    workers[place] = nil
  end
end

--- Returns a function that gives the result of run(seed). Call it for the seeds from `first` to `last` in order, with the same `run`.
--- The first seed runs in this process, because a faulty service usually fails at once.
---@param first integer
---@param last integer
---@param jobs integer the number of workers
---@param passed fun(result: any): boolean?
---@return fun(run: (fun(seed: integer): any), seed: integer): any
return function(first, last, jobs, passed)
  local workers = {}
  jobs = math.min(jobs, last - first)
  return function(run, seed)
    if seed == first or jobs < 2 then return run(seed) end
    if seed == first + 1 then
      io.stdout:flush()
      for i = 0, jobs - 1 do workers[i] = start(run, passed, seed + i, last, jobs) end
    end
    local result = receive(workers[(seed - first - 1) % jobs])
    if result == nil or seed == last then stop(workers) end
    if result == nil then return run(seed) end
    return result
  end
end
