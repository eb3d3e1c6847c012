-- tools/cluster/proxy.lua: the network between the nodes of a cluster in mode 'live': a process that forwards all traffic, and can cut,
-- delay or lose it when a script asks for that.
--
-- Each node listens on its own port, but the other nodes connect to a port of this process. A link begins with the byte C1 and a HELLO that
-- names its sender (wire/message.h), and carries that node's messages one way. Any other connection is a client's, and is only forwarded.
-- While a node's own port refuses connections, its port here does too, so that the others notice its end as they would without a proxy.
-- Orders come as lines on the control port, and each gets a line as answer: "cut FROM TO on|off", "lose LOST DOUBLED OVERTAKEN" (fractions of
-- the core's frames), "delay MS" (the maximum; 0: no delay), "link FROM TO LATENCY DELAY" (ms; a DELAY above 0 replaces the common one).
local sys, wire = require 'tidelock.sys', require 'tidelock.wire'

local proxy = {}

local PENDING_MAX, IDLE_SECONDS, MARK = 4 * 1024 * 1024, 3600, '\193'
local START_SECONDS, REOPEN_SECONDS = 30, 0.02

local cuts, loss, delay = {}, { lost = 0, doubled = 0, overtaken = 0 }, 0
local links, PLAIN = {}, { latency = 0 } -- by 'FROM TO'
local pairs_open = {} -- connections, by the accepted socket

-- Makes one direction: bytes from `source` go to `sink`.
local function lane(source, sink)
  return { source = source, sink = sink, queue = {}, bytes = 0, sent = 1, due = 0 }
end

local function close(one)
  if pairs_open[one.near] == nil then return end
  pairs_open[one.near] = nil
  one.near:close()
  one.far:close()
end

local function add(way, bytes)
  if bytes == '' then return end
  local link = links[way.name] or PLAIN
  local most = link.delay or delay
  -- Later data must not arrive earlier.
  way.due = math.max(way.due, sys.now() + (link.latency + (most > 0 and math.random(most) or 0)) / 1000)
  way.queue[#way.queue + 1] = { bytes = bytes, due = way.due }
  way.bytes = way.bytes + #bytes
end

-- Takes whole frames of a link, and loses, doubles or delays those of the core. false: the bytes are not frames.
local function add_frames(way)
  while true do
    local size, kind = wire.link_frame(way.input)
    if size == nil then return true end
    if not size then return false end
    local frame = way.input:sub(1, size)
    way.input = way.input:sub(size + 1)
    if kind ~= 'raft' or math.random() >= loss.lost then
      if kind == 'raft' and not way.held and math.random() < loss.overtaken then way.held = frame
      else
        add(way, frame)
        if kind == 'raft' and math.random() < loss.doubled then add(way, frame) end
        if way.held then add(way, way.held) end
        way.held = nil
      end
    end
  end
end

-- Takes bytes from the side that dialled. Forwards nothing until its HELLO says who it is.
local function take(one, bytes)
  local way = one.there
  if one.client then add(way, bytes) return true end
  way.input = (way.input or '') .. bytes
  if not one.from then
    if way.input:sub(1, 1) ~= MARK then
      one.client = true
      add(way, way.input)
      return true
    end
    local size, kind, from = wire.link_frame(way.input:sub(2))
    if size == nil then return true end
    if kind ~= 'hello' then return false end
    one.from, way.name, one.back.name = from, from .. ' ' .. one.to, one.to .. ' ' .. from
    if cuts[from .. ' ' .. one.to] then return false end
    add(way, MARK)
    way.input = way.input:sub(2)
  end
  return add_frames(way)
end

-- Reads the available input. false: the connection has ended.
local function receive(way, use)
  while way.bytes < PENDING_MAX do
    local bytes, why = way.source:receive(-1)
    if not bytes then return why == 'timeout' end
    if bytes == '' or use(bytes) == false then return false end
  end
  return true
end

-- Sends the data whose time has come. false: the receiver is gone.
local function send(way)
  local now = sys.now()
  while way.queue[1] and way.queue[1].due <= now do
    local first = way.queue[1]
    local count = way.sink:put(first.bytes, way.sent)
    if not count then return false end
    way.sent = way.sent + count
    if way.sent <= #first.bytes then return true end
    way.bytes, way.sent = way.bytes - #first.bytes, 1
    table.remove(way.queue, 1)
  end
  return true
end

local function step(one)
  local ok = receive(one.there, function(bytes) return take(one, bytes) end)
    and receive(one.back, function(bytes) add(one.back, bytes) end)
  -- Forward what arrived before the end, as far as the receiver takes it.
  if not (send(one.there) and send(one.back) and ok) then close(one) end
end

-- Listens again if the node does.
local function reopen(door)
  local far = sys.connect('127.0.0.1', door.port, 1)
  if not far then return end
  far:close()
  door.socket = sys.listen(door.listen)
end

local function accept(door)
  local near = door.socket:accept()
  if not near then return end
  local far, _, _, reason = sys.connect('127.0.0.1', door.port, 1)
  if not far then
    if reason == 'refused' then
      door.socket:close()
      door.socket = nil
    end
    near:close()
    return
  end
  pairs_open[near] = { near = near, far = far, to = door.id, there = lane(near, far), back = lane(far, near) }
end

local function obey(line)
  local word, a, b, c, d = line:match('^(%a+) (%S+) ?(%S*) ?(%S*) ?(%S*)$')
  if word == 'cut' then
    cuts[a .. ' ' .. b] = c == 'on' or nil
    for _, one in pairs(pairs_open) do
      if one.from and cuts[one.from .. ' ' .. one.to] then close(one) end
    end
  elseif word == 'lose' then loss = { lost = tonumber(a), doubled = tonumber(b), overtaken = tonumber(c) }
  elseif word == 'delay' then delay = tonumber(a)
  elseif word == 'link' then links[a .. ' ' .. b] = { latency = tonumber(c), delay = d ~= '0' and tonumber(d) or nil }
  else return 'what?' end
  return 'ok'
end

-- Reads orders of the script. false: the script has closed the connection.
local function listen_to(control)
  local bytes, why = control.socket:receive(-1)
  if not bytes then return why == 'timeout' end
  if bytes == '' then return false end
  control.input = control.input .. bytes
  for line in control.input:gmatch('([^\n]*)\n') do control.socket:send(obey(line) .. '\n') end
  control.input = control.input:match('[^\n]*$')
  return true
end

-- Returns what to wait for: sockets with input, sockets that can take output, and a time.
local function interests(doors, control)
  local reads, writes, due = { control.socket }, {}, sys.now() + IDLE_SECONDS
  for _, door in ipairs(doors) do
    if door.socket then reads[#reads + 1] = door.socket else due = sys.now() + REOPEN_SECONDS end
  end
  for _, one in pairs(pairs_open) do
    for _, way in ipairs { one.there, one.back } do
      if way.bytes < PENDING_MAX then reads[#reads + 1] = way.source end
      local first = way.queue[1]
      if first and first.due <= sys.now() then writes[#writes + 1] = way.sink elseif first then due = math.min(due, first.due) end
    end
  end
  return reads, due - sys.now(), writes
end

-- Runs until the script, which connects to the control port first, closes this connection. doors: a list of { id, listen = port, port = the
-- node's }.
function proxy.serve(control_port, doors)
  sys.end_with_parent()
  for _, door in ipairs(doors) do door.socket = assert(sys.listen(door.listen)) end
  local listener = assert(sys.listen(control_port))
  local control
  repeat
    sys.poll({ listener }, 1)
    control = listener:accept()
  until control
  control = { socket = control, input = '' }
  while listen_to(control) do
    for _, door in ipairs(doors) do
      if door.socket then accept(door) else reopen(door) end
    end
    for _, one in pairs(pairs_open) do step(one) end
    sys.poll(interests(doors, control))
  end
end

-- --- the script's side ---

local remote = {}
remote.__index = remote

-- Starts a proxy. doors: as for proxy.serve; log: its log file. -> r, with r:order(...) and r:close(); raises an error if the proxy does not
-- start
function proxy.start(doors, log)
  local port, held = sys.hold_port()
  if not port then error(held, 0) end
  local list = {}
  for i, door in ipairs(doors) do list[i] = ('{ id = %d, listen = %d, port = %d }'):format(door.id, door.listen, door.port) end
  local code = ("require 'tools.cluster.proxy'.serve(%d, { %s })"):format(port, table.concat(list, ', '))
  local self = setmetatable({ pid = assert(sys.spawn({ sys.exe(), 'run', '-e', code }, log)) }, remote)
  local deadline, ended = sys.now() + START_SECONDS, nil
  repeat
    self.socket = sys.connect('127.0.0.1', port, 1)
    if not self.socket then sys.sleep(0.005) end
    ended = ended or sys.wait(self.pid, false)
  until self.socket or ended or sys.now() > deadline
  held:close()
  if self.socket then return self end
  if not ended then
    sys.kill(self.pid, 'KILL')
    sys.wait(self.pid, true)
    error(('the process between the nodes did not start within %d s: the machine is too busy'):format(START_SECONDS), 0)
  end
  local file = assert(io.open(log))
  local said = file:read('*a'):match('([^\n]+)')
  file:close()
  error(('the process between the nodes ended with %d: %s'):format(ended, said or 'it said nothing'), 0)
end

-- Sends an order, and waits until it is done.
function remote:order(format, ...)
  assert(self.socket:send(format:format(...) .. '\n'))
  local answer = ''
  repeat
    local bytes = self.socket:receive(10)
    if not bytes or bytes == '' then error('the process between the nodes has ended', 0) end
    answer = answer .. bytes
  until answer:find('\n', 1, true)
  assert(answer == 'ok\n', answer)
end

function remote:link(...) self:order('link %d %d %d %d', ...) end

function remote:close()
  self.socket:close()
  sys.kill(self.pid, 'KILL')
  sys.wait(self.pid, true)
end

return proxy
