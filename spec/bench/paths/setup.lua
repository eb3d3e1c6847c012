-- setup.lua: the servers, programs and files of one row. Each row gets new ones, so that it does not depend on the rows before it.
local client, json, sys = require 'tidelock.client', require 'tidelock.json', require 'tidelock.sys'
local measure, servers = require 'measure', require 'memory_servers'

local MEMORY_MIB, FILL_ROWS, PATIENCE_S = 2048, 5000, 60
-- The check of the service would take seconds at each start. A release that is given as PROGRAM has neither the check nor this option.
local ACCEPT = pcall(require, 'internal.deploy_checks') and { 'check@1' } or nil

---@alias paths.node { pid: integer, port: integer, client: tidelock.client }

---@class paths.setup
---@field inputs paths.inputs
---@field dir string
---@field opened { close: function }[]
local setup = { PYTHON = 'env PYTHONPATH=src/package/python /usr/bin/python3 -B', PROGRAMS = 'spec/bench/paths/programs' }
setup.__index = setup

---@param inputs paths.inputs
---@return paths.setup
function setup.new(inputs) return setmetatable({ inputs = inputs, dir = assert(sys.tmpdir()), opened = {} }, setup) end

--- Closes the resource at the end of the row.
---@generic T
---@param resource T
---@return T
function setup:keep(resource)
  table.insert(self.opened, resource)
  return resource
end

function setup:close()
  for i = #self.opened, 1, -1 do self.opened[i]:close() end
  os.execute(('rm -rf "%s"'):format(self.dir))
end

---@param name string
---@param content string|table a table is written as JSON
---@return string path
function setup:file(name, content)
  local path = self.dir .. '/' .. name
  local file = assert(io.open(path, 'w'))
  assert(file:write(type(content) == 'table' and json.encode(content) or content) and file:close())
  return path
end

--- Starts a cluster of one node, with the service `paths`.
---@param memory_mib integer?
---@return paths.node
function setup:node(memory_mib)
  os.execute(('cp spec/bench/paths/service/*.lua "%s"'):format(self.dir))
  local main = self:file('paths.lua', ("return require 'service'(require 'inputs'(%d))"):format(self.inputs.seed))
  -- The scrub would run during turns.
  local flags = { '--memory-bytes', (memory_mib or MEMORY_MIB) .. 'MiB', '--scrub-rate', 'off', '--past-bytes', 'off' }
  local cluster = require 'tidelock.cluster' { nodes = 1, machines = { main }, mode = 'live', accept = ACCEPT, flags = flags }
  local leader = self:keep(cluster):wait_leader {}
  local said = measure.output(('%s limits budget 1000000000 --to %s --timeout 1m --json'):format(sys.exe(), leader:address()))
  assert(json.decode(said).ok, said)
  return { pid = leader.pid, port = leader.port, client = self:keep(assert(client.new(leader:address(), { timeout = PATIENCE_S * 1000 }))) }
end

--- Starts a node that has all items of the inputs.
---@param memory_mib integer?
---@return paths.node
function setup:filled_node(memory_mib)
  local node, count = self:node(memory_mib), self.inputs.items
  for first = 1, count, FILL_ROWS do assert(node.client:call('paths.fill', first, math.min(count, first + FILL_ROWS - 1))) end
  assert(node.client:snapshot()) -- otherwise the node could take it during a turn
  return node
end

---@return table redis of spec/bench/memory_servers.lua
function setup:redis()
  local redis = self:keep(servers.redis())
  redis:start()
  return redis
end

---@param server { port: integer }
---@return userdata socket
function setup:connect(server) return self:keep(assert(sys.connect('127.0.0.1', server.port, PATIENCE_S))) end

--- Starts a side that is a program. For each turn, it reads a line with the seconds, and writes a line with the CPU seconds.
---@param runner string the command that runs the file
---@param file string in programs/
---@param ... string|number its arguments
---@return paths.side
function setup:program(runner, file, ...)
  local fifo = ('%s/answers-%d'):format(self.dir, #self.opened)
  os.execute(('mkfifo "%s"'):format(fifo))
  local command = ('exec %s %s/%s "%s" > "%s"'):format(runner, self.PROGRAMS, file, table.concat({ ... }, '" "'), fifo)
  local requests = self:keep(assert(io.popen(command, 'w')))
  local answers = self:keep(assert(io.open(fifo)))
  return function(seconds)
    requests:write(seconds, '\n')
    requests:flush()
    return tonumber(answers:read '*l') or error(file .. ' has failed; its message is above', 0)
  end
end

return setup
