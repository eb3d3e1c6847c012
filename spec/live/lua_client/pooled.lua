-- pooled.lua PORT: in OpenResty, queries a node to which a Redis library has left a connection in nginx's pool.
local ngx, port = rawget(_G, 'ngx'), tonumber(arg[1])

-- Does what lua-resty-redis does for connect, ping and set_keepalive. Returns how often the connection was used before.
local function ping()
  local socket = ngx.socket.tcp()
  assert(socket:connect('127.0.0.1', port))
  assert(socket:send 'PING\r\n')
  assert(socket:receive() == '+PONG')
  local uses = socket:getreusedtimes()
  assert(socket:setkeepalive(0))
  return uses
end

ping()
local client = assert(require 'tidelock.client'.new('127.0.0.1:' .. port, { timeout = 20000 }))
local sum, err = client:query('n.sum', 'a')
assert(sum == 0, tostring(err))
client:close()
assert(ping() == 1, "the client took the Redis library's connection")
print 'done'
