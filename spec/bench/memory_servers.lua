-- memory_servers.lua: a node or a Redis with memory_service.lua, for memory.lua. Both have the methods each, restart, resident, state_mib
-- and close.
local client, measure, sys = require 'tidelock.client', require 'measure', require 'tidelock.sys'
local founder = require 'spec.support.founder'

local MIB = 2 ^ 20
local PATIENCE_S = 600
local CGROUP = os.getenv 'CGROUP'
local SERVICE = assert(io.open 'spec/bench/memory_service.lua'):read '*a'

local function write(path, text)
  local file = assert(io.open(path, 'w'))
  assert(file:write(text) and file:close())
end

local function stop(pid, signal)
  sys.kill(pid, signal)
  sys.wait(pid, true)
end

local function close(self)
  for pid in pairs(self.commands) do stop(pid, 'KILL') end
  if self.pid then stop(self.pid, 'KILL') end
  self.held:close()
  if self.cgroup then os.remove(self.cgroup) end
  os.execute('rm -rf "' .. self.dir .. '"')
end

---@param field 'RssAnon'|'VmHWM'
---@return number mib
local function resident(self, field)
  local file = assert(io.open(('/proc/%d/status'):format(self.pid)))
  local kib = file:read('*a'):match(field .. ':%s*(%d+)')
  file:close()
  if not kib then error('the server at ' .. self.address .. ' has ended', 0) end
  return kib / 1024
end

local function new(class)
  local port, held = assert(sys.hold_port())
  return setmetatable({ dir = assert(sys.tmpdir()), port = port, held = held, address = '127.0.0.1:' .. port, commands = {} }, class)
end

-- --- tidelock ---

local node = { close = close, resident = resident }
node.__index = node

--- Starts a command of tidelock against the node.
---@return integer pid
function node:spawn(command, ...)
  self.spawned = self.spawned + 1
  local output = ('%s/%s-%d'):format(self.dir, command, self.spawned)
  local pid = assert(sys.spawn({ sys.exe(), command, '--to', self.address, ... }, output))
  self.commands[pid] = { name = command, output = output }
  return pid
end

--- Waits for that command, and raises an error with its output if it has failed.
---@return string output
function node:finish(pid)
  local command = self.commands[pid]
  local code = sys.wait(pid, true)
  self.commands[pid] = nil
  local file = assert(io.open(command.output))
  local output = file:read '*a'
  file:close()
  if code ~= 0 and code ~= command.expected_code then error(command.name .. ' failed: ' .. output, 0) end
  return output
end

--- Ends that command as Ctrl-C does.
---@return string output
function node:interrupt(pid)
  self.commands[pid].expected_code = 130
  sys.kill(pid, 'INT')
  return self:finish(pid)
end

function node:run(command, ...) self:finish(self:spawn(command, ...)) end

--- Returns the words that run the node in a control group of its own, whose limit the node then finds by itself.
local function in_cgroup(self)
  self.cgroup = ('%s/tidelock-%d'):format(CGROUP, self.port)
  sys.mkdir(self.cgroup)
  local is_version_2 = io.open(self.cgroup .. '/memory.max') ~= nil
  write(self.cgroup .. (is_version_2 and '/memory.max' or '/memory.limit_in_bytes'), self.memory_mib .. 'M')
  return { 'sh', '-c', 'echo $$ > "$0/cgroup.procs" && exec "$@"', self.cgroup, sys.exe(), 'start' }
end

--- Starts the process, and does not wait for it.
---@param options string[] more words of `tidelock start`
function node:launch(options)
  local words = CGROUP and in_cgroup(self) or { sys.exe(), 'start', '--memory-bytes', self.memory_mib .. 'MiB' }
  local own = { '--id', tostring(self.id), '--data', founder(self.dir .. '/data'), '--listen', self.address, '--trust-local' }
  for _, word in ipairs(own) do table.insert(words, word) end
  for _, word in ipairs(options) do table.insert(words, word) end
  self.pid = assert(sys.spawn(words, self.dir .. '/log'))
  self.client = assert(client.new(self.address, { timeout = PATIENCE_S * 1000 }))
end

function node:stop()
  stop(self.pid, 'TERM')
  self.pid = nil
end

--- Starts the node as the only voter.
function node:start()
  self:launch { '--cluster', '1=' .. self.address, '--machine', 'app=spec/bench/memory_service.lua' }
  self:run('status', '--wait', '--timeout', '10m')
end

function node:restart()
  self:run('snapshot', '--timeout', '10m')
  self:stop()
  self:start()
end

--- Begins a deploy.
---@return integer pid
function node:spawn_deploy(source)
  write(self.dir .. '/next.lua', source)
  return self:spawn('deploy', self.dir .. '/next.lua', '--timeout', '10m')
end

---@param kind 'call'|'query'
function node:ask(kind, name, ...)
  local _, failure = self.client[kind](self.client, 'app.' .. name, ...)
  if failure then error(name .. ': ' .. tostring(failure), 0) end
end

--- Runs a command for `count` keys from `first` on, in calls of `step` keys, so that each call fits its budget.
function node:each(name, first, count, step, ...)
  for at = first, first + count - 1, step do self:ask('call', name, at, math.min(step, first + count - at), ...) end
end

--- Deploys a version whose users have one more field. The deploy waits until the defaults of the previous one are stored.
function node:add_field(field)
  table.insert(self.fields, field)
  local source = SERVICE:gsub('version = 1', 'version = ' .. #self.fields + 1):gsub('name bio', '%0 ' .. table.concat(self.fields, ' '))
  self:finish(self:spawn_deploy(source))
end

--- Sends long queries and writes without a pause, until the node is closed.
function node:keep_busy()
  self.load = self:spawn('bench', '--clients', '4', '--pipeline', '1', '--seconds', '1h', 'app.set', 'tick', '{value}', '+', 'app.scan')
end

function node:check_load()
  if sys.has_ended(self.load) then error('the load has ended: ' .. self:finish(self.load), 0) end
end

function node:status() return assert(self.client:status()) end
function node:state_mib() return self:status().memory.state / MIB end
function node:limit_bytes() return self:status().service.limits.state_bytes end

-- --- Redis ---

local redis = { close = close, resident = resident, is_redis = true }
redis.__index = redis

local SCRIPT = 'local app = (function() ' .. SERVICE .. [[ end)()
local rows, numbers = {}, {}
function rows.put(_, key, value) redis.call('SET', key, value) end
function rows.del(_, key) redis.call('DEL', key) end
for i = 2, #ARGV do numbers[i - 1] = tonumber(ARGV[i]) end
app.commands[ARGV[1] ]({ db = { rows = rows } }, unpack(numbers))
return 'done']]

function redis:cli(words) return measure.output(('redis-cli -h 127.0.0.1 -p %d %s 2>&1'):format(self.port, words)) end

function redis:start()
  write(self.dir .. '/script.lua', SCRIPT)
  self.pid = assert(sys.spawn({ 'redis-server', '--port', tostring(self.port), '--bind', '127.0.0.1', '--save', '', '--dir', self.dir },
    self.dir .. '/log'))
  measure.wait('Redis answers', PATIENCE_S, function() return self:cli 'ping' == 'PONG\n' end)
end

function redis:restart()
  self:cli 'shutdown save'
  sys.wait(self.pid, true)
  self:start()
end

function redis:each(name, first, count, _, ...)
  local said = self:cli(('--eval "%s/script.lua" , %s'):format(self.dir, table.concat({ name, first, count, ... }, ' ')))
  if said ~= 'done\n' then error(name .. ': ' .. said, 0) end
end

function redis:state_mib() return self:cli('info memory'):match 'used_memory:(%d+)' / MIB end

return {
  node = function(memory_mib, id)
    local self = new(node)
    self.id = id or 1
    self.spawned = 0
    self.memory_mib = memory_mib
    self.fields = {}
    return self
  end,
  redis = function() return new(redis) end,
}
