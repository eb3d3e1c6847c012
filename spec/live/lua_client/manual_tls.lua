-- manual_tls.lua FILE ADDRESS TOKEN MS: queries a node with the function `connect` in FILE, and prints the answer or the error.
local ngx = rawget(_G, 'ngx')

-- nginx does not read /etc/hosts, so its sockets get the address of localhost here.
if ngx then
  local tcp = ngx.socket.tcp
  function ngx.socket.tcp()
    local socket = tcp()
    local connect = socket.connect
    function socket:connect(_, ...) return connect(self, '127.0.0.1', ...) end
    return socket
  end
end

local options = { connect = assert(loadfile(arg[1]))(), token = arg[3], timeout = tonumber(arg[4]) }
local client = assert(require 'tidelock.client'.new(arg[2], options))
local sum, err = client:query('n.sum', 'a')
print(tostring(sum or err))
