-- machines.lua: network namespaces as machines, joined by a bridge. Each has an address and a name of its own, the cluster's key and a
-- certificate. While clients on another machine write and read, a cluster forms, gets and loses members, keys and certificates, and a member
-- comes back at another address. No request may fail, except while a key is retired, which closes all connections. Then nodes without the
-- key come, and get nowhere.
--
--   unshare -rnmp --fork --kill-child --mount-proc build/release/tidelock run spec/live/machines.lua DIRECTORY
--
-- spec/live/machines_spec.lua runs it. All that it makes ends with its process, because the namespaces do.
local sys, client = require 'tidelock.sys', require 'tidelock.client'
local founder = require 'spec.support.founder'

-- --- the clients ------------------------------------------------------------------------------------------------------------------

-- Asks `one` over and over until the file DIRECTORY/over is there. Prints each failure with the step in which it happened, then the count.
local function go_on(dir, one)
  local function read(name)
    local file = io.open(dir .. '/' .. name)
    local text = file and file:read '*a'
    if file then file:close() end
    return text
  end
  local count = 0
  while not read 'over' do
    count = count + 1
    local began_before = not read 'retired'
    local why, is_lost = one(count)
    local may_fail = is_lost and began_before and read 'retiring'
    if why and not may_fail then print('failed', read 'step', why) end
    io.stdout:flush()
    sys.sleep(0.01)
  end
  print(count)
end

local loads = {}

-- Through any node; a new client, with connections of its own, for every 20 values.
function loads.call(dir, addresses, token)
  local c
  go_on(dir, function(count)
    if count % 20 == 1 then
      if c then c:close() end
      c = assert(client.new(addresses, { timeout = 10000, ca = dir .. '/ca.crt', token = token }))
    end
    local _, err = c:call('kv.set', 'called', count)
    if err then return err.code .. ' ' .. err.message, err.code == 'LOST' end
    local got, problem = c:query('kv.get', 'called')
    if problem then return problem.code .. ' ' .. problem.message, problem.code == 'LOST' end
    assert(got == count, ('%d was written, and %s read'):format(count, tostring(got)))
  end)
end

-- By HTTP, through the first node alone, as a tool does that knows no other; a new connection for each request.
function loads.http(dir, addresses, token)
  local tls = assert(sys.tls { ca = dir .. '/ca.crt' })
  local host, port = addresses:match '^([^:]+):(%d+)'
  go_on(dir, function(count)
    local deadline = sys.now() + 5 -- a failure before it is a closed connection, and no timeout
    local socket, why = sys.connect(host, tonumber(port), 5, tls)
    if not socket then return why, sys.now() < deadline end
    local args = count % 2 == 0 and '["posted"]' or ('["posted",%d]'):format(count)
    socket:send(('POST /v1/kv/%s HTTP/1.1\r\nHost: %s\r\nAuthorization: Bearer %s\r\nContent-Type: application/json\r\n'
      .. 'Content-Length: %d\r\nConnection: close\r\n\r\n%s'):format(count % 2 == 0 and 'get' or 'set', host, token, #args, args))
    local answer, bytes = ''
    repeat
      bytes, why = socket:receive(10)
      answer = answer .. (bytes or '')
    until not bytes or bytes == ''
    socket:close()
    if answer:find '^HTTP/1.1 200' then return end
    return why or answer:gsub('\r\n', ' '), answer:find 'LOST' or answer == '' and sys.now() < deadline
  end)
end

if loads[arg[1]] then return loads[arg[1]](unpack(arg, 2)) end

-- --- the machines -----------------------------------------------------------------------------------------------------------------

local dir, began = arg[1], sys.now()
local machines = require 'spec.support.machines'(dir)
local path, read, write, sh, wait = machines.path, machines.read, machines.write, machines.sh, machines.wait
local machine, call = machines.add, machines.call
local pids, loading = {}, {} -- processes by node; those of the clients
local ALL = 'machine-1:7301,machine-2:7301,machine-3:7301,machine-4:7301'

local function step(text)
  write('step', text)
  print(('%5.1f s  %s'):format(sys.now() - began, text))
  io.stdout:flush()
end

local function spawn(number, log, ...) return machines.spawn(number, log, sys.exe(), ...) end

local function start(id, number, ...)
  pids[id] = spawn(number, 'n' .. id .. '.log', 'start', '--id', tostring(id), '--data', path('n' .. id), '--listen', '0.0.0.0:7301',
    '--heartbeat', '50', '--election', '500', ...)
end

local KEYS = { '--key', path 'key', '--tls-cert', path 'node.crt', '--tls-key', path 'node.key' }

-- Runs tidelock on the clients' machine, as an operator who has the key.
local function operate(words)
  return sh('TIDELOCK_TO=%s TIDELOCK_CLUSTER_KEY=%s nsenter --net=/run/netns/m1 %s %s', ALL, path 'key', sys.exe(), words)
end

local function complete() operate 'status --wait --up all --timeout 30000' end

-- Has each node read its keys and certificates again.
local function reload()
  local line = 'the keys were read again'
  for id, pid in pairs(pids) do
    local log = 'n' .. id .. '.log'
    local before = select(2, read(log):gsub(line, ''))
    sys.kill(pid, 'HUP')
    wait('node ' .. id .. ' reads its keys', function() return select(2, read(log):gsub(line, '')) > before end)
  end
end

-- Signs a certificate for all machines.
local function certify()
  sh([[cd %s && openssl req -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout new.key -out new.csr -subj /CN=node &&
    openssl x509 -req -in new.csr -CA ca.crt -CAkey ca.key -CAcreateserial -days 30 -extfile names -out new.crt &&
    mv new.key node.key && mv new.crt node.crt]], dir)
end

-- The certificate that a machine shows to clients.
local function shown(name)
  return sh('nsenter --net=/run/netns/m1 openssl s_client -connect %s:7301 < /dev/null 2> /dev/null | openssl x509', name)
end

-- --- what happens -------------------------------------------------------------------------------------------------------------------

local function prepare()
  write('names', 'subjectAltName=DNS:machine-1,DNS:machine-2,DNS:machine-3,DNS:machine-4\n')
  sh([[cd %s && openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout ca.key -out ca.crt -subj /CN=authority -days 30]],
    dir)
  certify()
  sh('%s key new %s && %s key new %s', sys.exe(), path 'key', sys.exe(), path 'other')
  machine() -- the clients'
end

-- All start at the same time, before two of them have names.
local function form()
  local line = '1=machine-1:7301,2=machine-2:7301,3=machine-3:7301'
  for id = 1, 3 do
    founder(path('n' .. id))
    start(id, machine(), '--cluster', line, '--machine', 'examples/kv.lua', unpack(KEYS))
  end
  call('machine-1', 2)
  wait('a node misses the names', function() return select(2, read 'n1.log':gsub('at machine%-%d:7301: no ', '')) == 2 end)
  call('machine-2', 3)
  call('machine-3', 4)
  complete()
end

-- Clients that ask until the end.
local function begin_load()
  local token = operate 'token add shop --role kv=write':match '%S+'
  for _, kind in ipairs { 'call', 'http' } do
    loading[kind] = spawn(1, kind .. '.said', 'run', 'spec/live/machines.lua', kind, dir, ALL, token)
  end
  sys.sleep(1)
end

-- Another machine takes the place of the third.
local function replace()
  operate 'members replace 3 4=machine-4:7301'
  local number = machine()
  call('machine-4', number)
  start(4, number, '--join', 'machine-1:7301', '--advertise', 'machine-4:7301', unpack(KEYS))
  wait('the third node ends', function()
    local status = sys.wait(pids[3])
    assert(not status or status == 78, status)
    return status
  end)
  pids[3] = nil
  complete()
end

local function rotate()
  sh('%s key rotate %s', sys.exe(), path 'key')
  reload()
  sys.kill(pids[4], 'TERM') -- so links begin while both keys are there
  assert(sys.wait(pids[4], true) == 0)
  start(4, 5, unpack(KEYS))
  complete()
  sh('%s key retire %s', sys.exe(), path 'key')
  write('retiring', '')
  reload()
  complete() -- the links were closed too, and a command that was forwarded on one is lost
  write('retired', '')
end

local function renew()
  local before = read 'node.crt'
  assert(shown 'machine-1' == before)
  certify()
  assert(read 'node.crt' ~= before)
  reload()
  for _, name in ipairs { 'machine-1', 'machine-2', 'machine-4' } do
    assert(shown(name) == read 'node.crt', name .. ' shows its old certificate')
  end
end

-- The leader comes back on another machine, which has its name.
local function move()
  wait('the second node leads', function() return pcall(operate, 'transfer 2') end) -- a busy machine may be late for it
  sys.kill(pids[2], 'TERM')
  assert(sys.wait(pids[2], true) == 0)
  sh 'ip netns delete m3'
  local number = machine()
  call('machine-2', number)
  start(2, number, unpack(KEYS))
  complete()
end

-- Ends the clients, and counts.
local function end_load()
  write('over', '')
  for kind, pid in pairs(loading) do
    assert(sys.wait(pid, true) == 0, read(kind .. '.said'))
    local said = read(kind .. '.said')
    print(('         %d requests by %s'):format(assert(tonumber(said), said), kind))
  end
end

-- Nobody answers at the old address, not even to refuse: the others have to give up the links that they have.
local function lose()
  sh 'ip -n m5 link set eth0 down'
  sys.kill(pids[4], 'KILL')
  sys.wait(pids[4], true)
  local number = machine()
  call('machine-4', number)
  start(4, number, unpack(KEYS))
  complete()
end

-- Nodes that want to be members, without the key and with another one.
local function keep_out()
  local number = machine()
  call('machine-5', number)
  local function try(id, log, keys)
    local line = ('1=machine-1:7301,2=machine-2:7301,%d=machine-5:7301'):format(id)
    start(id, number, '--cluster', line, '--machine', 'examples/kv.lua', unpack(keys))
    wait('node ' .. id .. ' is refused', function() return read('n' .. id .. '.log'):find(log, 1, true) end)
    sys.kill(pids[id], 'TERM')
    sys.wait(pids[id], true)
  end
  try(5, 'takes only members that have the cluster\'s key', { '--insecure' })
  try(6, 'does not trust: is it of another key?', { '--key', path 'other' })
  -- A frame that had been read would have said who it is from, and the log whom it refuses.
  for id = 1, 4 do assert(not read('n' .. id .. '.log'):find 'node [56]', 'a node without the key was heard') end
  assert(not operate 'members':find 'machine%-5')
  local refused = operate 'query tidelock.metrics':match 'tidelock_refused_members_total (%d+)'
  assert(tonumber(refused) > 1, 'not all were counted')
  assert(select(2, read 'n1.log':gsub('was refused as a member', '')) == 1, 'who has no key fills the log')
end

local ok, why = xpcall(function()
  step 'three machines are made'
  prepare()
  step 'a cluster forms'
  form()
  step 'clients use it'
  begin_load()
  step 'a machine is replaced'
  replace()
  step 'the key is changed'
  rotate()
  step 'certificates are renewed'
  renew()
  step 'the leader gets another address'
  move()
  step 'requests are counted'
  end_load()
  step 'a machine is lost, and its node returns on another one'
  lose()
  step 'a node without the key comes'
  keep_out()
  step 'done'
end, debug.traceback)
if not ok then
  print(why)
  print(sh('tail -n 15 %s/*.log %s/*.said', dir, dir))
  os.exit(1)
end
