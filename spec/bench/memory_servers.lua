-- memory_servers.lua: one node or one Redis with memory_service.lua, for memory.lua. Both have the methods each, restart, state_mib and close.
local client, measure, sys = require 'tidelock.client', require 'measure', require 'tidelock.sys'

local MIB = 2 ^ 20
local PATIENCE_S = 600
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
  if self.load then stop(self.load, 'KILL') end
  if self.pid then stop(self.pid, 'KILL') end
  os.execute('rm -rf "' .. self.dir .. '"')
end

local function new(class)
  local port = measure.setting('PORT') or assert(sys.free_port())
  return setmetatable({ dir = assert(sys.tmpdir()), port = port, address = '127.0.0.1:' .. port }, class)
end

-- --- tidelock ---

local node = { close = close }
node.__index = node

--- Starts a command of tidelock against the node.
---@return integer pid
function node:spawn(command, ...)
  os.remove(self.dir .. '/' .. command)
  return assert(sys.spawn({ sys.exe(), command, '--to', self.address, ... }, self.dir .. '/' .. command))
end

function node:output(command) return assert(io.open(self.dir .. '/' .. command)):read '*a' end

--- Waits for that command, and raises an error with its output if it has failed.
function node:finish(command, pid)
  if sys.wait(pid, true) ~= 0 then error(command .. ' failed: ' .. self:output(command), 0) end
end

function node:run(command, ...) self:finish(command, self:spawn(command, ...)) end

function node:start()
  write(self.dir .. '/first.lua', SERVICE)
  self.pid = assert(sys.spawn({ sys.exe(), 'start', '--id', '1', '--data', self.dir .. '/data', '--listen', self.address,
    '--cluster', '1=' .. self.address, '--machine', self.dir .. '/first.lua', '--memory-bytes', self.memory_mib .. 'MiB' }, self.dir .. '/log'))
  self:run('status', '--wait', '--timeout', '10m')
  self.client = assert(client.new(self.address, { timeout = PATIENCE_S * 1000 }))
end

function node:restart()
  self:run('snapshot', '--timeout', '10m')
  stop(self.pid, 'TERM')
  self:start()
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
  write(self.dir .. '/next.lua', source)
  self:run('deploy', self.dir .. '/next.lua', '--timeout', '10m')
end

--- Sends long queries and writes without a pause, until the node is closed.
function node:keep_busy()
  self.load = self:spawn('bench', '--clients', '4', '--pipeline', '1', '--seconds', '1h', 'app.set', 'tick', '{value}', '+', 'app.scan')
end

function node:check_load()
  if sys.has_ended(self.load) then error('the load has ended: ' .. self:output 'bench', 0) end
end

function node:status() return assert(self.client:status()) end
function node:state_mib() return self:status().memory.state / MIB end
function node:limit_bytes() return self:status().service.limits.state_bytes end

-- --- Redis ---

local redis = { close = close, is_redis = true }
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
  node = function(memory_mib)
    local self = new(node)
    self.memory_mib = memory_mib
    self.fields = {}
    return self
  end,
  redis = function() return new(redis) end,
}
