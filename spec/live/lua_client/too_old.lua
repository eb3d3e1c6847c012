-- too_old.lua: nodes that know no request of tidelock's own, so they may belong to different clusters.
local wire = require 'tidelock.wire'

local now, requested = 0, {}

local function connect()
  local output = ''
  local socket = { settimeout = function() end, close = function() end }
  function socket.send(_, bytes)
    local _, request = wire.unpack(bytes)
    requested[request[3]] = true
    output = output .. wire.pack { 1, request[2], { code = 'UNKNOWN_COMMAND', message = 'unknown', definite = true }, false }
    return #bytes
  end
  function socket.receiveany()
    local bytes = output
    output = ''
    return bytes, 'timeout'
  end
  return socket
end

local client = assert(require 'tidelock.client'.new('127.0.0.1:1,127.0.0.1:2', { connect = connect, now = function() return now end,
  sleep = function(ms) now = now + ms end }))
local _, err = client:call('n.add', 'a')
assert(not requested['n.add'], 'the command was sent')
assert(err and err.definite and err.message:find 'upgrade the nodes first', tostring(err))
print 'done'
