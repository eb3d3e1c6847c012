-- spec/support/proxy.lua: a real nginx or HAProxy in front of the nodes of spec/support/processes.lua.
local closed_port = require 'spec.support.closed_port'
local needs = require 'spec.support.needs'

local proxy = {}

-- Returns the configuration in examples/proxies, with only addresses and paths replaced. Nodes that `p` lacks are closed ports.
---@param p table its directory has cluster.crt
---@param name 'nginx'|'haproxy'
---@param port integer
---@param webhook_port? integer HAProxy's second port
---@return string
function proxy.of_manual(p, name, port, webhook_port)
  local site = p:path 'site.pem'
  assert(p.sh(('test -e %s || openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=db.example '
    .. '-addext subjectAltName=DNS:db.example -keyout %s.key -out %s.crt 2> /dev/null && cat %s.crt %s.key > %s'):gsub('%%s', site)) == 0)
  local text = assert(io.open(name == 'nginx' and 'examples/proxies/nginx.conf' or 'examples/proxies/haproxy.cfg')):read('*a')
  local ports = { p.ports[1], p.ports[2] or closed_port(), p.ports[3] or closed_port() }
  return (text:gsub('10%.0%.0%.(%d):7301', function(id) return '127.0.0.1:' .. ports[tonumber(id)] end)
    :gsub(':?%f[%d]443%f[%D]', '127.0.0.1:' .. port, 1)
    :gsub('bind :8443', function() return 'bind 127.0.0.1:' .. (webhook_port or closed_port()) end)
    :gsub('/etc/ssl/private/db%.example%.pem', site)
    :gsub('/etc/tidelock/cluster%.crt', p:path 'cluster.crt'))
end

-- Starts a proxy, which p:close() stops, and waits until it listens at `port`.
---@param p table
---@param name 'nginx'|'haproxy'
---@param port integer
---@param config string for nginx, the contents of the http block
function proxy.start(p, name, port, config)
  needs.check(name)
  local id = name .. port
  local words = '-db -f ' .. p:path(id .. '.conf')
  if name == 'nginx' then
    local folders = ('client_body proxy fastcgi uwsgi scgi'):gsub('%S+', '%0_temp_path ' .. p:path(id) .. '-%0;')
    config = ('daemon off; master_process off; pid %s.pid; events {} http { access_log off; %s\n%s}'):format(p:path(id), folders, config)
    words = '-e stderr -c ' .. p:path(id .. '.conf')
  else
    config = 'global\n  maxconn 300\n' .. config
  end
  p:write(id .. '.conf', config)
  local binary = p.binary
  p.binary = select(2, p.sh('PATH=$PATH:/usr/sbin:/sbin; command -v ' .. name)):match '%S+'
  assert(p.binary, name .. ' is not installed')
  p:background(words, id)
  p.binary = binary
  p:wait(name .. ' listens', function()
    assert(not io.open(p:path(id .. '.status')), p:read(id .. '.said'))
    return p.sh(('curl -s -m 60 -o /dev/null http://127.0.0.1:%d/livez'):format(port)) ~= 7
  end)
end

return proxy
