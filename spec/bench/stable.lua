-- stable.lua: a leader that is only busy, flooded or far away must keep its office.
--
--   make bench-stable CASE=busy|flood|far SECS=600
--
-- Three nodes with default timeouts have a network namespace each, and a client writes 200 times a second. Every 10 s the leader's
-- process is stopped for 500 ms, so that its followers probe it. Exits with 1 if the term changes, or a follower takes it for unplugged.
--
--   busy    a loop at the lowest priority runs for each of two cores
--   flood   up to 1,000 connections a second go to the leader, whose accept queue holds 128
--   far     each packet between nodes takes 50 to 100 ms, in a relay between TUN devices, which needs no netem
local sys, client, ffi = require 'tidelock.sys', require 'tidelock.client', require 'ffi'
local founder = require 'spec.support.founder'

local case, seconds = arg[1], tonumber(arg[2])
local deadline = sys.now() + seconds + 10

-- --- child processes ------------------------------------------------------------------------------------------------------------

local children = {}

function children.spin()
  while sys.now() < deadline do end
end

---@param host string
function children.connect(host)
  local open, count = {}, 0
  while sys.now() < deadline do
    for _ = 1, 10 do
      count = count + 1
      if open[count % 500] then open[count % 500]:close() end
      open[count % 500] = sys.connect(host, 7300, 0.001)
    end
    sys.sleep(0.01)
  end
end

-- Makes tun1 to tun3, and passes each IPv4 packet to the device that the last byte of its destination names. Keeps their order.
function children.relay()
  ffi.cdef [[
    int open(const char *, int, ...); int ioctl(int, unsigned long, ...);
    long read(int, void *, size_t); long write(int, const void *, size_t);
    struct stable_pollfd { int fd; short events, revents; }; int poll(struct stable_pollfd *, unsigned long, int);
  ]]
  local O_RDWR_NONBLOCK, TUNSETIFF, TUN_WITHOUT_HEADER, POLLIN = 0x802, 0x400454ca, 0x1001, 1
  local C, devices, buffer, queues = ffi.C, ffi.new 'struct stable_pollfd[3]', ffi.new 'uint8_t[2048]', {}
  for id = 1, 3 do
    local request = ffi.new('struct { char name[16]; short flags; char rest[22]; }', 'tun' .. id, TUN_WITHOUT_HEADER)
    devices[id - 1].fd, devices[id - 1].events, queues[id] = C.open('/dev/net/tun', O_RDWR_NONBLOCK), POLLIN, {}
    assert(C.ioctl(devices[id - 1].fd, TUNSETIFF, request) == 0, 'cannot make a TUN device')
  end
  while sys.now() < deadline + 60 do
    C.poll(devices, 3, 2)
    for id, queue in ipairs(queues) do
      local fd = devices[id - 1].fd
      for size in function() return tonumber(C.read(fd, buffer, 2048)) end do
        if size <= 0 then break end
        local to = buffer[0] == 0x45 and queues[buffer[19]]
        if to then to[#to + 1] = { at = sys.now() + 0.05 + 0.05 * math.random(), bytes = ffi.string(buffer, size) } end
      end
      while queue[1] and queue[1].at <= sys.now() do
        local bytes = table.remove(queue, 1).bytes
        C.write(fd, bytes, #bytes)
      end
    end
  end
end

if children[case] then return children[case](arg[3]) end

-- --- the run --------------------------------------------------------------------------------------------------------------------

assert(case == 'busy' or case == 'flood' or case == 'far', 'CASE must be busy, flood or far')
local machines = require 'spec.support.machines'(arg[3])
local function host(id) return '10.9.0.' .. id end
local function address(id) return host(id) .. ':7300' end
local function child(name, nice, ...)
  sys.spawn({ 'nice', '-n', tostring(nice), sys.exe(), 'run', arg[0], name, tostring(seconds), ... }, machines.path(name))
end

machines.sh 'ip addr add 10.9.0.254/24 dev switch'
if case == 'far' then
  child('relay', 0)
  machines.wait('the relay runs', function() return machines.sh('ip link'):find 'tun3' end)
end
local pids = {}
for id = 1, 3 do
  machines.add()
  if case == 'flood' then machines.sh('ip netns exec m%d sh -c "echo 128 > /proc/sys/net/core/somaxconn"', id) end
  if case == 'far' then -- the more specific route leaves only the client on the bridge
    machines.sh('ip link set tun%d netns m%d && ip -n m%d link set tun%d up && ip -n m%d route add 10.9.0.0/30 dev tun%d src %s',
      id, id, id, id, id, id, host(id))
  end
  pids[id] = machines.spawn(id, 'log' .. id, sys.exe(), 'start', '--id', tostring(id), '--data', founder(machines.path('n' .. id)),
    '--listen', address(id), '--cluster', ('1=%s,2=%s,3=%s'):format(address(1), address(2), address(3)), '--machine', 'examples/kv.lua',
    '--insecure')
end
machines.sh('%s status --wait --timeout 60000 --to %s', sys.exe(), address(1))

---@param id integer
---@return table status
local function status(id)
  local c = assert(client.new(address(id), { timeout = 10000 }))
  local answer = assert(c:query 'tidelock.status')
  c:close()
  return answer
end

local first = status(1)
local leader, began, loads = first.leader, sys.now(), {}
local writer = sys.spawn({ sys.exe(), 'bench', '--to', address(leader), '--rate', '200', '--clients', '2', '--keys', '1000', '--seconds',
  tostring(seconds) }, machines.path 'writer')
for _ = 1, case == 'busy' and 2 or 0 do child('spin', 19) end
if case == 'flood' then child('connect', 0, host(leader)) end
while sys.now() + 9.5 < began + seconds do
  sys.sleep(9.5)
  sys.kill(pids[leader], 'STOP')
  sys.sleep(0.5)
  sys.kill(pids[leader], 'CONT')
  loads[#loads + 1] = tonumber(machines.sh('cat /proc/loadavg'):match '%S+')
end
sys.wait(writer, true)

local counters = machines.sh('ip netns exec m%d nstat -asz TcpPassiveOpens TcpExtListenOverflows', leader)
local round_trip = machines.sh('ip netns exec m%d ss -tin dst %s', leader % 3 + 1, address(leader)):match ' rtt:([%d.]+)'
local terms = status(leader % 3 + 1).term - first.term
local _, alarms = (machines.read 'log1' .. machines.read 'log2' .. machines.read 'log3'):gsub('has acknowledged nothing', '')
table.sort(loads)
print(machines.read 'writer')
print(('%s, %d s, %d stops: %d new terms, %d false alarms; load average %.1f to %.1f; round trip %s ms; %s connections, %s overflows'):format(
  case, seconds, #loads, terms, alarms, loads[1], loads[#loads], round_trip, counters:match 'Opens%s+(%d+)', counters:match 'flows%s+(%d+)'))
if terms + alarms == 0 then return 0 end
for id = 1, 3 do print(machines.read('log' .. id)) end
return 1
