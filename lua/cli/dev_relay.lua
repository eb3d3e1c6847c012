-- cli/dev_relay.lua: a port of `tidelock dev` that passes some HTTP requests to a running node, and refuses everything else.
--
-- Only the request line is read here. The node parses, checks and bounds the rest, and the added `Connection: close` makes it ignore any
-- further request. It still accepts an upgrade to a WebSocket.
local file_server, sys, tasks = require 'cli.file_server', require 'tidelock.sys', require 'tools.cluster.tasks'

local dev_relay = {}

---@class cli.relay_rules
---@field admit fun(line: string): string? gets a request line without its end, and returns the one for the node; nil: it is refused
---@field refusal string
---@field line_bytes_max integer
---@field connections_max integer
---@field exchange_ms number for a request and its response

---@alias cli.relay_exchange { deadline: number } shared by both directions of a connection

local RETRY_MS = 5
local LINE_MS = 5000 -- short, so that idle connections soon make room for others
local LINGER_MS = 60000 -- for a side that accepts nothing, or stays after the other has ended
local NO_NODE = { status = 503, body = 'no node is running; try again' }

---@param exchange cli.relay_exchange
---@return string? bytes nil at the end of the stream, or after the deadline
local function receive(socket, exchange)
  local bytes = tasks.wait(exchange.deadline, function()
    local got, why = socket:receive(-1)
    if why ~= 'timeout' or tasks.now() >= exchange.deadline then return got or '' end -- the deadline may have moved
  end, socket)
  if bytes ~= '' and tasks.now() < exchange.deadline then return bytes end
end

--- Sends `bytes`, then all that comes from `source`. It keeps reading if `target` has closed, because closing a socket with unread
--- input could discard the response.
---@param bytes string?
---@param exchange cli.relay_exchange
local function copy(bytes, source, target, exchange)
  local received_at = tasks.now()
  while bytes and tasks.now() < math.min(exchange.deadline, received_at + LINGER_MS) do
    local count = target:put(bytes, 1)
    if count and count < #bytes then
      bytes = bytes:sub(count + 1)
      tasks.sleep(RETRY_MS)
    else
      bytes = receive(source, exchange)
      received_at = tasks.now()
    end
  end
  target:finish()
  exchange.deadline = math.min(exchange.deadline, tasks.now() + LINGER_MS)
end

---@param exchange cli.relay_exchange
local function refuse(sender, answer, exchange)
  sender:put(file_server.bytes_of(answer), 1)
  sender:finish()
  repeat until not receive(sender, exchange)
end

local last_chosen = 1 -- the id of the node that is asked first

--- Connects to the leader, because the user may have cut off other nodes. Without one, any node that answers will do.
local function connect(cluster)
  local nodes, first, chosen = cluster:nodes(), last_chosen, nil
  for i = 0, #nodes - 1 do
    local node = nodes[(first - 1 + i) % #nodes + 1]
    local status = node.pid and not node.paused and node:status()
    if status then chosen, last_chosen = node, node.id end
    if status and status.role == 'leader' then break end
  end
  return chosen and sys.connect('127.0.0.1', chosen.port, 1)
end

---@param rules cli.relay_rules
local function serve(sender, cluster, rules)
  local exchange = { deadline = tasks.now() + LINE_MS }
  local input = ''
  repeat
    local bytes = receive(sender, exchange)
    if not bytes then return end
    input = input .. bytes
  until input:find '[^ -\255\r]' or #input > rules.line_bytes_max -- the end of the line, or a binary protocol
  local line, rest = input:match '^(%u+ [!-\255]+ HTTP/1%.[01])\r\n(.*)$'
  line = line and rules.admit(line)
  if not line then return refuse(sender, { status = 404, body = rules.refusal }, exchange) end
  local node = connect(cluster)
  exchange.deadline = tasks.now() + (node and rules.exchange_ms or LINE_MS)
  if not node then return refuse(sender, NO_NODE, exchange) end
  local upload = tasks.go(copy, line .. '\r\nConnection: close\r\n' .. rest, sender, node, exchange)
  copy('', node, sender, exchange)
  upload:wait()
  node:close()
end

--- Serves a port for ever, so it must run as a task.
---@param listener { accept: function } a socket of sys.listen
---@param cluster table
---@param rules cli.relay_rules
function dev_relay.run(listener, cluster, rules)
  local open = 0
  while true do
    tasks.wait(math.huge, function() return open < rules.connections_max end) -- the others wait in the listener's backlog
    local sender = tasks.wait(math.huge, function() return listener:accept() end, listener)
    while sender do
      open = open + 1
      tasks.go(function(socket)
        serve(socket, cluster, rules)
        socket:close()
        open = open - 1
      end, sender)
      sender = open < rules.connections_max and listener:accept()
    end
  end
end

return dev_relay
