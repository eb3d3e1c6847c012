-- balancer.lua PORT: a client with `discover` reaches a node through a balancer, which drops connections while the client waits.
local socket = require 'socket'
local dialed, drops, is_down = {}, 0, false

local function connect(host, port, seconds)
  dialed[#dialed + 1] = host
  if host == 'balancer' and is_down then return nil, 'connection refused' end
  local plain = socket.tcp()
  plain:settimeout(seconds)
  assert(plain:connect('127.0.0.1', port))
  local wrapper, own_drops = {}, drops
  function wrapper.settimeout(_, time) plain:settimeout(time) end
  function wrapper.send(_, ...) return plain:send(...) end
  function wrapper.close() plain:close() end
  function wrapper.receive(_, count)
    if own_drops < drops then return nil, 'closed' end
    return plain:receive(count)
  end
  return wrapper
end

local client = assert(require 'tidelock.client'.new('balancer:' .. arg[1], { connect = connect, discover = true, timeout = 30000 }))
local live = assert(client:live('n.sum', 'a'))
assert(live:next(30000).value == 0 and #client.list == 2)
for sum = 1, 3 do
  assert(client:call('n.add', 'a'))
  drops = drops + 1
  assert(live:next(30000).value == sum)
  -- This drop shows only after the request has been sent.
  assert(client:query('n.sum', 'a'))
  client.socket.is_open, drops = function() return true end, drops + 1
  assert(client:query('n.sum', 'a') == sum)
end
assert(not table.concat(dialed, ' '):find '127', table.concat(dialed, ' '))

is_down, drops = true, drops + 1
assert(client:query('n.sum', 'a') == 3 and dialed[#dialed] == '127.0.0.1')
print 'done'
