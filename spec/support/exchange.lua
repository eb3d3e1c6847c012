-- spec/support/exchange.lua: sends raw bytes to a node, for requests that curl would not send.
local SCRIPT = [[
local sys = require 'tidelock.sys'
local socket = assert(sys.connect('127.0.0.1', tonumber(arg[1]), 1))
local bytes, piece = io.open(arg[2], 'rb'):read('*a'), tonumber(arg[3])
for at = 1, #bytes, piece do
  socket:send(bytes:sub(at, at + piece - 1))
  sys.sleep(tonumber(arg[4]))
end
while true do
  local got = socket:receive(60)
  if not got or got == '' then io.write(got and '<closed>' or '<nothing came for a minute>') break end
  io.write(got)
end
]]

---@param p table of spec/support/processes.lua
---@param port integer
---@param bytes string sent on one connection
---@param piece? integer bytes per write
---@param pause? number seconds after each write
---@return string received everything until the node closed the connection, followed by "<closed>"
return function(p, port, bytes, piece, pause)
  return select(2, p.sh(('%s run %s %d %s %d %g'):format(p.BIN, p:write('exchange.lua', SCRIPT), port, p:write('bytes', bytes),
    piece or #bytes, pause or 0)))
end
