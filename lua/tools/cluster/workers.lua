-- tools/cluster/workers.lua: the workers of a script's cluster (c:work): processes of `tidelock work`, or Lua handlers within the script.
local client, sys, transport = require 'tidelock.client', require 'tidelock.sys', require 'tidelock.transport'
local tasks, worker = require 'tools.cluster.tasks', require 'tidelock.worker'
local call_lines, known = require 'tools.cluster.call_lines', require 'tools.cluster.options'

local STOP_MS, TURN_MS = 600000, 100

---@class tidelock.cluster_worker
---@field package [string] any
local workers = {}
workers.__index = workers

---@param state 'running'|'killed'|'stopped'
local function record(self, state) self.cluster.recording:add('worker', { client = self.label, task = self.name, state = state }) end

-- Starts `tidelock work` with the credentials that the script's own clients use. Its command finds this binary as `tidelock`.
---@return integer pid
local function spawn(self)
  local c, files = self.cluster, transport.default_files()
  local directory = assert(sys.follow_links(sys.exe())):match '^.*/' -- once the binary is replaced, its path is a link in /proc
  local words = { 'env', '-u', 'TIDELOCK_CLUSTER_KEY', '-u', 'TIDELOCK_TLS_CA', 'TIDELOCK_TO=' .. c.to,
    ('PATH=%s:%s'):format(directory, os.getenv 'PATH' or '/usr/bin:/bin') }
  words[#words + 1] = files.key and 'TIDELOCK_CLUSTER_KEY=' .. files.key
  words[#words + 1] = files.ca and 'TIDELOCK_TLS_CA=' .. files.ca
  for _, word in ipairs { sys.exe(), 'work', self.name, '--concurrency=' .. (self.options.concurrency or 1) } do words[#words + 1] = word end
  if (client.token or '') ~= '' then -- other users can read a command line, but not the cluster's directory
    assert(c.back.write_file(c.dir .. '/token', client.token))
    words[#words + 1] = '--token-file=' .. c.dir .. '/token'
  end
  words[#words + 1] = '--'
  for _, word in ipairs(self.handler) do words[#words + 1] = word end
  return assert(sys.spawn(words, self.options.log))
end

-- Runs a Lua worker as a task of the script. A killed one stays suspended at its next request, so it neither renews nor reports.
local function run_inside(self)
  local loop ---@type tidelock.worker
  local c = self.cluster
  local own = c.back:client(nil, c.timeout)
  local call = own.call
  local function unless_killed(...)
    if self.loop ~= loop then
      own:close()
      loop:unfollow()
      tasks.wait(math.huge)
    end
    return ...
  end
  function own.call(_, name, ...)
    unless_killed()
    local one = c.calls:describe(self.label, name) -- without the leases, which tell a viewer nothing
    local request = call_lines.began(c, one, { name = self.label })
    local value, err, index = call(own, name, ...)
    c.calls:ended(one, nil, err)
    call_lines.ended(c, one, request, own, index)
    return unless_killed(value, err, index)
  end
  c.single[#c.single + 1], c.leases = own, (c.leases or 0) + 1
  loop = worker.new(own, self.name, self.handler, { concurrency = self.options.concurrency, stop = unless_killed,
    on_error = self.options.on_error or function() end }, ('script-%d'):format(c.leases))
  self.loop = loop
  local task = tasks.go(function()
    repeat until not loop:step(TURN_MS)
    self.loop = nil
  end)
  task.runs_script = true
end

---@return boolean
function workers:alive()
  if self.pid then self.exit = sys.wait(self.pid, false) end
  if self.exit then self.pid = nil end
  return (self.pid or self.loop) ~= nil
end

---@return tidelock.cluster_worker
function workers:start()
  if self:alive() then error('the worker runs already', 2) end
  if type(self.handler) == 'function' then run_inside(self) else self.pid, self.exit = spawn(self), nil end
  self.cluster:happened('worker', nil, ('start a worker of %s (%s)'):format(self.name, self.label))
  record(self, 'running')
  return self
end

function workers:close()
  if self:alive() and self.pid then
    sys.kill(self.pid, 'KILL')
    sys.wait(self.pid, true)
  end
  self.pid, self.loop = nil, nil
end

-- A process keeps the cluster that it knows, so the restored one needs a new process.
function workers:follow_restore()
  if not (self:alive() and self.pid) then return end
  self:close()
  self.pid = spawn(self)
end

-- Ends the worker at once, as kill -9 does.
---@return tidelock.cluster_worker
function workers:kill()
  self:close()
  self.cluster:happened('worker', nil, ('kill a worker of %s (%s)'):format(self.name, self.label))
  record(self, 'killed')
  return self
end

-- Waits until the worker has finished its attempts and ended.
function workers:stop()
  if self.loop then self.loop:stop() elseif self:alive() then sys.kill(self.pid, 'TERM') end
  self.cluster:wait('the worker to stop', STOP_MS, function() return not self:alive() end)
  record(self, 'stopped')
end

---@param c table the cluster
---@param name string 'MOUNT.TASK'
---@param handler tidelock.handler|string[] a function, or the words of a command
---@param options? { concurrency?: integer, on_error?: function, log?: string, name?: string }
---@return tidelock.cluster_worker
function workers.new(c, name, handler, options)
  if type(handler) ~= 'function' and (type(handler) ~= 'table' or not handler[1]) then
    error("work: give a function or a command, like c:work('shop.charge', { './charge.sh' })", 2)
  end
  if type(handler) == 'table' and c.mode == 'sim' then error("work: a command cannot run in mode 'sim'; give a function", 2) end
  local self = setmetatable({ cluster = c, name = name, handler = handler, options = options or {} }, workers)
  known.note_ignored(self.options, type(handler) == 'function' and 'function' or 'command', c.back.warn)
  c.workers = (c.workers or 0) + 1
  self.label = tostring(self.options.name or ('worker ' .. c.workers))
  c.single[#c.single + 1] = self
  return self:start()
end

return workers
