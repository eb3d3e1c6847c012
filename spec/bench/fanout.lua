-- fanout.lua: how long a write waits while a live answer goes to many clients, and how soon a follower's client gets an answer.
--
--   make bench-fanout       (or: tidelock run spec/bench/fanout.lua CLIENTS ROUNDS)
local client, sys, wire = require 'tidelock.client', require 'tidelock.sys', require 'tidelock.wire'
local count, rounds = tonumber(arg[1]) or 9990, tonumber(arg[2]) or 9
local WRITE_SECONDS = 0.4 -- longer than a fan-out

local c = require 'tidelock.cluster' { nodes = 3, machines = { kv = 'examples/kv.lua' }, mode = 'live', direct = true }

--- Returns a socket that follows kv.get of the key.
---@param address string
---@param key string
---@return table
local function follow(address, key)
  local socket = assert(sys.connect('127.0.0.1', tonumber(address:match '%d+$'), 10))
  assert(socket:send(wire.pack { 0, 1, 'tidelock.live', { 'kv.get', { key } } }, 10))
  assert(assert(socket:receive(10)):find 'first')
  return socket
end

---@param what string
---@param seconds number[]
local function report(what, seconds)
  table.sort(seconds)
  print(('%s: %.2f ms (%.2f to %.2f)'):format(what, seconds[math.ceil(#seconds / 2)] * 1e3, seconds[1] * 1e3, seconds[#seconds] * 1e3))
end

local ok, why = pcall(function()
  local leader = c:wait_leader {}:address()
  local follower = c:node(c:node(1):address() == leader and 2 or 1):address()
  local writer = assert(client.new(leader))
  local function set(key, value) assert(not select(2, writer:call('kv.set', key, value))) end
  set('one', 'first')
  set('many', 'first')

  local socket, delays = follow(follower, 'one'), {}
  for i = 1, 51 do
    sys.sleep(0.03) -- a live query runs at most every 20 ms
    set('one', 'value' .. i)
    local began = sys.now()
    assert(assert(socket:receive(10)):find('value' .. i))
    delays[i] = sys.now() - began
  end
  socket:close()
  report('a live answer at a follower, after the acknowledgement', delays)

  local sockets, waits = {}, {}
  for i = 1, count do sockets[i] = follow(leader, 'many') end
  for round = 1, rounds do
    local value, ends = ('x'):rep(100) .. round, sys.now() + WRITE_SECONDS
    local key = 'many'
    waits[round] = 0
    repeat
      local began = sys.now()
      set(key, value)
      key, waits[round] = 'other', math.max(waits[round], sys.now() - began)
    until began > ends
    for _, one in ipairs(sockets) do assert(assert(one:receive(0.001)):find(value, 1, true)) end
  end
  report(('the longest wait of a write during a fan-out to %d clients'):format(count), waits)
end)
if not ok then io.stderr:write(tostring(why), '\n') end
c:close()
return ok and 0 or 1
