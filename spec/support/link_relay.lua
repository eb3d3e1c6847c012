-- spec/support/link_relay.lua: a TCP proxy in front of each node, whose connections can be slow or go silent. Run it with
-- `tidelock run FILE ORDER_FILE BYTES_PER_SECOND PORT:NODE_PORT...`; spec/support/relayed.lua does.
--
-- A silent connection stays open and is read, but nothing passes, not even its end. The relay takes orders from ORDER_FILE, which it then
-- removes. They name nodes by their position in the arguments, and each line that it prints is an event and such a position.
local sys = require 'tidelock.sys'

local order_file, bytes_per_second = arg[1], tonumber(arg[2])
local POLL_S, CONNECT_S = 0.02, 60
local BURST_S = 0.1 -- a direction that was idle may send this much at once

---@class relay.Trap when a connection goes silent
---@field turns? integer after its sides have taken so many turns to send
---@field bytes? integer after it has carried so many bytes
---@field beside? integer the trap waits for a connection that begins while so many others to the node are in use

---@class relay.Connection
---@field node integer
---@field directions relay.Direction[] from the dialler, and back
---@field turns integer
---@field bytes integer
---@field speaker? relay.Direction
---@field trap? relay.Trap
---@field is_silent? boolean

---@class relay.Direction
---@field from userdata
---@field to userdata
---@field unsent string
---@field free_at number the time until which earlier bytes occupy it

local nodes = {} ---@type { listener: userdata, port: integer, traps: relay.Trap[] }[]
local connections = {} ---@type table<relay.Connection, true>

local function report(event, node)
  io.stdout:write(event, ' ', node, '\n')
  io.stdout:flush()
end

local function close(connection)
  for _, direction in ipairs(connection.directions) do direction.from:close() end
  connections[connection] = nil
  if connection.trap and not connection.is_silent then table.insert(nodes[connection.node].traps, connection.trap) end
  report('closed', connection.node)
end

local function silence(connection)
  connection.is_silent = true
  report('silent', connection.node)
end

---@return relay.Connection[]
local function open_connections(node)
  local found = {}
  for connection in pairs(connections) do
    if connection.node == node and connection.directions[1].from:is_open() then table.insert(found, connection) end
  end
  return found
end

-- --- orders ---

local orders = {}

function orders.silence(node)
  for _, connection in ipairs(open_connections(node)) do silence(connection) end
end

-- Closes the links to a node, and sets a trap for the successor of each.
function orders.redial(node, turns)
  for _, connection in ipairs(open_connections(node)) do
    close(connection)
    table.insert(nodes[node].traps, { turns = turns })
  end
end

function orders.trap(node, trap) table.insert(nodes[node].traps, trap) end

local function take_orders()
  local run = loadfile(order_file)
  if not run then return end
  setfenv(run, orders)()
  os.remove(order_file)
end

-- --- connections ---

local function accept(node)
  local near = nodes[node].listener:accept()
  if not near then return end
  local far = sys.connect('127.0.0.1', nodes[node].port, CONNECT_S)
  if not far then return near:close() end
  local connection = { node = node, turns = 0, bytes = 0,
    directions = { { from = near, to = far, unsent = '', free_at = 0 }, { from = far, to = near, unsent = '', free_at = 0 } } }
  connections[connection] = true
  report('opened', node)
end

-- A node may cancel a connection before it sends anything, so only the first bytes take a trap.
---@return relay.Trap?
local function take_trap(node)
  local traps = nodes[node].traps
  local in_use = 0
  for _, connection in ipairs(open_connections(node)) do
    if connection.bytes > 0 then in_use = in_use + 1 end
  end
  if traps[1] and in_use >= (traps[1].beside or 0) then return table.remove(traps, 1) end
end

---@return boolean is_open
local function receive(connection, direction)
  local bytes, why = direction.from:receive(-1)
  if not bytes or bytes == '' then return why == 'timeout' end
  if connection.is_silent then return true end
  if connection.bytes == 0 then connection.trap = take_trap(connection.node) end
  if connection.speaker ~= direction then connection.turns = connection.turns + 1 end
  connection.speaker = direction
  connection.bytes = connection.bytes + #bytes
  local trap = connection.trap
  if trap and (connection.turns > (trap.turns or math.huge) or connection.bytes > (trap.bytes or math.huge)) then
    silence(connection)
  else
    direction.unsent = bytes
  end
  return true
end

local function send(direction)
  local now = sys.wall()
  direction.free_at = math.max(direction.free_at, now - BURST_S)
  local allowed = math.floor((now - direction.free_at) * bytes_per_second)
  local count = direction.to:put(direction.unsent:sub(1, math.max(allowed, 0)), 1) or #direction.unsent
  direction.unsent = direction.unsent:sub(count + 1)
  direction.free_at = direction.free_at + count / bytes_per_second
end

-- Adds the sockets that the connection waits for to `awaited`.
local function pass(connection, awaited)
  for _, direction in ipairs(connection.directions) do
    if direction.unsent == '' and not direction.has_ended then direction.has_ended = not receive(connection, direction) end
    if direction.unsent ~= '' then send(direction) end
    if direction.has_ended and not connection.is_silent then return close(connection) end
  end
  for _, direction in ipairs(connection.directions) do
    if direction.unsent == '' and not direction.has_ended then table.insert(awaited, direction.from) end
  end
end

for node = 1, #arg - 2 do
  local port, node_port = arg[node + 2]:match '(%d+):(%d+)'
  nodes[node] = { listener = assert(sys.listen(tonumber(port))), port = tonumber(node_port), traps = {} }
end
while true do
  local awaited = {}
  take_orders()
  for node in ipairs(nodes) do
    accept(node)
    table.insert(awaited, nodes[node].listener)
  end
  for connection in pairs(connections) do pass(connection, awaited) end
  sys.poll(awaited, POLL_S)
end
