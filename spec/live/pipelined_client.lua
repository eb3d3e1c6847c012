-- pipelined_client.lua: adds to a counter in an ordered session, with many commands in flight, until the file STOP exists.
-- Command n must answer n, so a lost or repeated command ends it with an error. It prints each count that it has reached.
--
--   tidelock run spec/live/pipelined_client.lua COUNTER STOP
local client, sys, wire = require 'tidelock.client', require 'tidelock.sys', require 'tidelock.wire'
local counter, stop_file = arg[1], arg[2]

local WINDOW, PATIENCE_MS, SESSION_TTL_MS = 32, 3000, 600000
local ARGS = wire.pack { counter, 1 }
local session = assert(client.new(nil, { timeout = 60000 }):call('tidelock.session_open', SESSION_TTL_MS, 'ordered'))
local acknowledged = 0

-- Sends all unanswered commands up to `last` at once. Returns whether the node has answered them all.
local function send_window(node, last)
  if not node:connect(PATIENCE_MS / 1000) then return false end
  local ids = {}
  for seq = acknowledged + 1, last do
    ids[seq] = node:post('counter.add', ARGS, { session = session, seq = seq, done_below = acknowledged + 1 }, PATIENCE_MS)
  end
  for seq = acknowledged + 1, last do
    local got, err, value = node:receive(ids[seq], node.now() + PATIENCE_MS)
    if not got or err then return false end
    local _, count = wire.unpack(value)
    assert(count == seq, ('command %d has answered %d'):format(seq, count))
    acknowledged = seq
  end
  return true
end

local nodes, at = {}, 1
for address in os.getenv 'TIDELOCK_TO':gmatch '[^,]+' do table.insert(nodes, client.new(address)) end

io.stdout:setvbuf 'line'
while not io.open(stop_file) do
  local last = acknowledged + WINDOW
  repeat
    local is_answered = send_window(nodes[at], last)
    if not is_answered then nodes[at]:close() end
    at = at % #nodes + 1 -- so that nodes of both versions forward commands
    sys.sleep(0.01)
  until is_answered
  print(acknowledged)
end
