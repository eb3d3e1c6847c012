-- clients.lua: the CPU time of a client's process for one call, beside the usual Redis client of its language, which sends rows as JSON.
local exchange, setup = require 'exchange', require 'setup'

---@class paths.client
---@field name string
---@field peer string
---@field runner string
---@field file string in programs/; its arguments are SYSTEM PORT OPERATION KIND FILE
---@field prepare? fun(s: paths.setup, node: paths.node)

---@type paths.client
local JAVASCRIPT = { name = 'JavaScript', peer = 'ioredis', runner = 'node', file = 'client.mjs' }
---@type paths.client
local PYTHON = { name = 'blocking Python', peer = 'redis-py', runner = setup.PYTHON, file = 'client.py' }
---@type paths.client
local LUA = { name = 'plain Lua', peer = 'lua-redis', runner = 'luajit', file = 'client.lua' }

--- Puts the client that the node serves beside the value's file, where it finds `ws`.
function JAVASCRIPT.prepare(s, node)
  s:file('client.mjs', exchange.http(s:connect(node), 'GET /client.js', ''))
  os.execute(('ln -s "$PWD/build/npm/node_modules" "%s"'):format(s.dir))
end

---@class paths.value
---@field name string
---@field kind 'text'|'bytes'|'rows'
---@field content string of its file

---@param client paths.client
---@param operation 'write'|'read'
---@param value paths.value
---@param goal number?
---@return paths.row
local function row(client, operation, value, goal)
  local function start(s)
    local node, redis, file = s:node(), s:redis(), s:file('value', value.content)
    if client.prepare then client.prepare(s, node) end
    return s:program(client.runner, client.file, 'tidelock', node.port, operation, value.kind, file),
      s:program(client.runner, client.file, 'redis', redis.port, operation, value.kind, file)
  end
  return { work = ('%s: %s %s'):format(client.name, operation, value.name), peer = client.peer, goal = goal, start = start }
end

---@param inputs paths.inputs
---@return paths.row[]
return function(inputs)
  local function large(kind, content) return { name = ('%.0f KB of %s'):format(#content / 1000, kind), kind = kind, content = content } end
  local size, octets, words = inputs.size(100000), {}, {}
  for i = 1, size do octets[i], words[i] = string.char(inputs.number(i, 256)), inputs.word(i) end
  local bytes, text = large('bytes', table.concat(octets)), large('text', table.concat(words, ' '):sub(1, size))
  local rows = large('rows', require 'tidelock.json'.encode(inputs.list(inputs.size(1400))))
  local small = { name = inputs.size(64) .. ' bytes', kind = 'text', content = text.content:sub(1, inputs.size(64)) }
  return {
    row(JAVASCRIPT, 'write', bytes, 10),
    row(JAVASCRIPT, 'read', bytes, 3),
    row(JAVASCRIPT, 'write', rows, 2),
    row(JAVASCRIPT, 'read', small),
    row(PYTHON, 'write', small, 4),
    row(PYTHON, 'read', small, 4),
    row(PYTHON, 'write', rows),
    row(LUA, 'write', text),
    row(LUA, 'write', rows),
    row(LUA, 'read', small),
  }
end
