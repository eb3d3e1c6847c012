-- limits.lua: the table of limits in lua/help/limits.md, each tried at ten times its size, at a node that spec/live/limits_spec.lua started.
-- Prints how many answers of which kind there were.
--
--   tidelock run spec/live/limits.lua WHAT PORT
local sys, wire, client = require 'tidelock.sys', require 'tidelock.wire', require 'tidelock.client'
local port = tonumber(arg[2])
local MB = 1024 * 1024

local function connect()
  local socket, why
  for _ = 1, 100 do -- the node may have begun just now
    socket, why = sys.connect('127.0.0.1', port, 5)
    if socket then return socket end
    sys.sleep(0.05)
  end
  error(why, 0)
end

local function request(id, name, args, options) return wire.request(id, name, wire.pack(args), wire.pack(options or { query = false })) end

-- Sends what the other side takes, says that this was all, and reads until the connection is closed. -> what came
local function talk(socket, bytes)
  local sent, came, deadline = 0, {}, sys.now() + 60
  while true do
    local more = sent < #bytes and (socket:put(bytes, sent + 1) or #bytes - sent) or 0
    sent = sent + more
    if more > 0 and sent == #bytes then socket:finish() end
    if more == 0 then sys.poll({ socket }, 5, sent < #bytes and { socket } or nil) end
    local got, why = socket:receive(0)
    if got == '' or (not got and why ~= 'timeout') then return table.concat(came) end
    came[#came + 1] = got
    assert(sys.now() < deadline, 'the connection is not closed')
  end
end

-- Adds the answers in `text` to `counts`, by the code of their error, or as ok.
local function count(text, counts)
  local at = 1
  while at <= #text do
    local used, id, err = wire.response(text:sub(at, at + 500))
    if not used then used, id, err = wire.response(text:sub(at)) end
    if not used then counts.cut = 1 break end
    local code = type(id) == 'string' and id or err and select(2, wire.unpack(err)).code or 'ok'
    counts[code], at = (counts[code] or 0) + 1, at + used
  end
  return counts
end

local function show(counts)
  local words = {}
  for code, n in pairs(counts) do words[#words + 1] = code .. ' ' .. n end
  table.sort(words)
  print(#words > 0 and table.concat(words, ', ') or 'closed')
end

local function show_first(...) -- each on a connection of its own
  for _, bytes in ipairs { ... } do show(count(talk(connect(), bytes), {})) end
end

-- The node serves others meanwhile.
local function serves()
  local other = client.new('127.0.0.1:' .. port, { timeout = 60000 })
  local value, err = other:query('kv.get', 'none')
  assert(value == nil and err and err.code == 'NOT_FOUND', err and err.message)
  other:close()
end

local tries = {}

function tries.request()
  show_first(request(1, 'kv.set', { 'a', ('x'):rep(20 * MB) }), request(1, 'tidelock.deploy', { {}, ('x'):rep(90 * MB) }))
  serves()
end

function tries.words()
  show_first('\148\0\1\166kv.set' .. ('\145'):rep(320) .. '\1', '\148\0\1\166kv.set' .. ('\145'):rep(1280) .. '\1',
    request(1, ('x'):rep(2560), {}), request(1, 'kv.get', { 'a' }, { timeout_ms = 6000000 }),
    request(1, 'kv.set', { 'a', 1 }, { session = ('x'):rep(640), seq = 1 }))
  serves()
end

local function count_open(sockets)
  serves()
  local open = 0
  for _, socket in ipairs(sockets) do open = open + (socket:is_open() and 1 or 0) end
  return open
end

-- Sends all but the end of a large request on each of `total` new connections, and returns their sockets.
local function send_unfinished(total)
  local sockets = {}
  local bytes = request(1, 'tidelock.deploy', { {}, ('x'):rep(8 * MB) }):sub(1, -100)
  for i = 1, total do
    sockets[i] = connect()
    sockets[i]:send(bytes)
    if i % 40 == 0 then serves() end
  end
  return sockets
end

-- Requests that never end: more of them than all connections together may keep. The node closes such a request after 30 s, and
-- the flood can take longer than that. A second, small batch therefore shows how many requests the node keeps after the flood.
function tries.unfinished()
  for _, socket in ipairs(send_unfinished(320)) do socket:close() end
  local deadline = sys.now() + 25
  local sockets = send_unfinished(40)
  local open
  repeat -- the kernel may still hold the last bytes, so the node has yet to count them
    open = count_open(sockets)
  until open <= 32 or sys.now() > deadline
  print(open)
end

-- Ten times as many as one client may have in progress: it is not read from until some of them ended.
function tries.calls()
  local bytes = {}
  for id = 1, 81920 do bytes[id] = request(id, 'kv.get', { 'a' }, { query = true }) end
  show(count(talk(connect(), table.concat(bytes)), {}))
end

-- Reads until so many were told BUSY, and then for a moment more. -> how many were
local function busy(sockets, wanted)
  local told, ends, deadline = 0, {}, sys.now() + 60
  while true do
    sys.poll(sockets, told < wanted and 1 or 0.2)
    local came = false
    for i, socket in ipairs(sockets) do
      local got = socket:receive(0)
      if got and got ~= '' then
        local text = (ends[i] or '') .. got
        told, ends[i], came = told + select(2, text:gsub('BUSY', '')), text:sub(-3), true
      end
    end
    if told >= wanted and not came then return told end
    assert(sys.now() < deadline, told .. ' were refused')
  end
end

-- At a node that finds no leader: ten times as many bytes as may be in progress there, each request from another client.
function tries.arguments()
  local sockets, bytes = {}, request(1, 'kv.set', { 'a', ('x'):rep(MB) }, { timeout_ms = 100000 })
  for i = 1, 640 do
    sockets[i] = connect()
    assert(sockets[i]:send(bytes))
  end
  print(busy(sockets, 640 - 63))
end

function tries.watches()
  local socket, bytes = connect(), {}
  for id = 1, 100000 do bytes[id] = request(id, 'tidelock.watch', { 'kv' }, { timeout_ms = 600000 }) end
  show(count(talk(socket, table.concat(bytes)), {}))
  serves()
end

-- Ten times the events that are kept, for somebody who does not read them.
function tries.events()
  local c, came = client.new('127.0.0.1:' .. port, { timeout = 60000 }), nil
  for _ = 1, 5 do -- after 30 s without a read the node closes the connection instead, and a busy machine may need that long
    local socket = connect()
    socket:send(request(1, 'tidelock.watch', { 'flood' }, { timeout_ms = 600000 }))
    local answer = assert(socket:receive(60)) -- the watch has begun, so all events are for it
    for _ = 1, 40 do assert(not select(2, c:call('flood.go'))) end
    came = answer .. talk(socket, '')
    if came:find('tidelock.watch_end', 1, true) then break end
  end
  assert(came:find('COMPACTED', 1, true), came:sub(-200))
  local counts = count(came, {})
  print(counts.ok, (counts['tidelock.event'] or 0) < 40, counts['tidelock.watch_end'])
end

function tries.members()
  local bytes = {}
  for id = 2, 321 do
    bytes[id - 1] = request(id, 'tidelock.members_change', { { { op = 'add', id = id, address = id .. '.invalid:7301' } } })
  end
  show(count(talk(connect(), table.concat(bytes)), {}))
end

-- Pieces of a snapshot, all at once.
function tries.pieces()
  local c, bytes = client.new('127.0.0.1:' .. port, { timeout = 60000 }), {}
  local snapshot, err = c:snapshot()
  assert(not err, err and err.message)
  for id = 1, 400 do bytes[id] = request(id, 'tidelock.snapshot_read', { snapshot.index, 0, MB }) end
  local counts = count(talk(connect(), table.concat(bytes)), {})
  print(counts.ok >= 4, counts.ok + counts.BUSY)
end

-- For a member that hangs: the rest waits in the log, on disk. In a cluster of its own; prints how many MiB its leader took.
function tries.member()
  local c = require 'tidelock.cluster' { nodes = 3, machines = { kv = 'examples/kv.lua' }, mode = 'live', direct = true }
  local leader, peak = c:wait_leader {}, 0
  local other = c:node(leader.id % 3 + 1)
  c:wait_equal {}
  other:pause()
  for _ = 1, 160 do assert(c:call('kv.set', 'a', ('x'):rep(1000000))) end
  for line in io.lines('/proc/' .. leader.pid .. '/status') do peak = tonumber(line:match('^VmHWM:%s+(%d+)')) or peak end
  other:resume()
  c:wait_equal {}
  c:close()
  print(math.floor(peak / 1024))
end

-- From somebody who speaks like a member: a frame of 320 MiB.
function tries.frame()
  show_first('\193\0\0\0\20' .. ('\0'):rep(100))
  serves()
end

tries[arg[1]]()
