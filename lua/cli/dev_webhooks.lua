-- cli/dev_webhooks.lua: the port of `tidelock dev --webhooks`, which relays webhooks to a node and refuses everything else.
--
-- Only the request line is read here. The node parses and bounds the rest, and the added `Connection: close` makes it ignore whatever
-- follows that one request.
local file_server, sys, tasks = require 'cli.file_server', require 'tidelock.sys', require 'tools.cluster.tasks'

local dev_webhooks = {}

-- The host of an absolute target takes precedence over the header Host, which stays as it is because a signature may cover it.
local HOST = 'webhooks.localhost'

local LINE_BYTES_MAX, CONNECTIONS_MAX, CONNECTION_MS, RETRY_MS = 2048, 64, 60000, 5
local LINE_MS = 5000 -- short, so that idle connections soon make room for others
local NOT_A_WEBHOOK = { status = 404, body = 'this port serves only POST /v1/webhooks/MOUNT/NAME, without a query string' }
local NO_NODE = { status = 503, body = 'no node is running; try again' }

---@return string? bytes nil at the end of the stream, or after the deadline
local function receive(socket, deadline)
  local bytes = tasks.wait(deadline, function()
    local got, why = socket:receive(-1)
    if why ~= 'timeout' then return got or '' end
  end, socket)
  if bytes ~= '' and tasks.now() < deadline then return bytes end
end

--- Sends `bytes`, then all that comes from `source`. It keeps reading if `target` has closed, because closing a socket with unread
--- input could discard the response.
---@param bytes string?
local function copy(bytes, source, target, deadline)
  while bytes do
    local count = target:put(bytes, 1)
    if count and count < #bytes and tasks.now() < deadline then
      bytes = bytes:sub(count + 1)
      tasks.sleep(RETRY_MS)
    else
      bytes = receive(source, deadline)
    end
  end
  target:finish()
end

local function refuse(sender, answer, deadline)
  sender:put(file_server.bytes_of(answer), 1)
  sender:finish()
  repeat until not receive(sender, deadline)
end

--- Connects to the leader, because the user may have cut off other nodes. Without one, any node that answers will do.
local function connect(cluster)
  local chosen
  for _, node in ipairs(cluster:nodes()) do
    local status = node.pid and not node.paused and node:status()
    if status and (not chosen or status.role == 'leader') then chosen = node end
  end
  return chosen and sys.connect('127.0.0.1', chosen.port, 1)
end

local function serve(sender, cluster)
  local deadline = tasks.now() + LINE_MS
  local input = ''
  repeat
    local bytes = receive(sender, deadline)
    if not bytes then return end
    input = input .. bytes
  until input:find '[^ -~\r]' or #input > LINE_BYTES_MAX -- the end of the line, or a binary protocol
  local line, rest = input:match '^POST (/v1/webhooks/[%w_-]+/[%w_-]+ HTTP/1%.[01]\r\n)(.*)$'
  if not line then return refuse(sender, NOT_A_WEBHOOK, deadline) end
  deadline = tasks.now() + CONNECTION_MS
  local node = connect(cluster)
  if not node then return refuse(sender, NO_NODE, deadline) end
  local request = 'POST http://' .. HOST .. line .. 'Connection: close\r\n' .. rest
  local upload = tasks.go(copy, request, sender, node, deadline)
  copy('', node, sender, deadline)
  upload:wait()
  node:close()
end

local function accept_all(listener, cluster)
  local open = 0
  while true do
    tasks.wait(math.huge, function() return open < CONNECTIONS_MAX end) -- the others wait in the listener's backlog
    local sender = tasks.wait(math.huge, function() return listener:accept() end, listener)
    while sender do
      open = open + 1
      tasks.go(function(socket)
        serve(socket, cluster)
        socket:close()
        open = open - 1
      end, sender)
      sender = open < CONNECTIONS_MAX and listener:accept()
    end
  end
end

--- Opens the port of --webhooks, if that is given. Ends the command if the port is in use.
---@param options table
---@param cli table
---@return fun(cluster: table) begin serves the port from then on, whenever dev waits
function dev_webhooks.listen(options, cli)
  local port = cli.number(options, 'webhooks', 1, 65535)
  if not port then return function() end end
  local listener, why = sys.listen(port)
  if not listener then cli.stop(75, 'port ', port, ': ', why, '; choose another with --webhooks PORT') end
  return function(cluster)
    tasks.go(accept_all, listener, cluster)
    cli.say(('point your tunnel at http://127.0.0.1:%d, which serves only POST /v1/webhooks/MOUNT/NAME'):format(port))
  end
end

return dev_webhooks
