-- containers.lua: the commands and probes in examples/containers, and the procedures in their comments. A container is a set of
-- namespaces with the names, mounts and variables that the file gives it. Docker and Kubernetes themselves are not tried.
--
--   unshare -rnmp --fork --kill-child --mount-proc build/release/tidelock run spec/live/containers.lua FILE DIRECTORY
local sys = require 'tidelock.sys'
local name, dir = arg[1], arg[2]
local machines = require 'spec.support.machines'(dir)
local path, read, sh = machines.path, machines.read, machines.sh

local file = assert(io.open('examples/containers/' .. name))
local text = file:read '*a'
file:close()

-- The lines of the command, which are indented alike.
local indent, command = text:match '\n( +)(exec tidelock start [^\n]+)'
for line in text:match('exec tidelock start [^\n]+\n(.*)'):gmatch '([^\n]*)\n' do
  if line:sub(1, #indent) ~= indent then break end
  command = command .. ' ' .. line:sub(#indent + 1)
end
command = command:gsub('%$%$', '$')
local key = command:match '%-%-key (%S+)'
local hosts = command:match '%-%-cluster (%S+)':gsub('%d=', ''):gsub(':7301', '')
local all = text:match "TIDELOCK_TO[^\n]-([%w.-]+:7301,[^'%s]+)"
assert(text:find('TIDELOCK_CLUSTER_KEY[^\n]- ' .. key:gsub('%p', '%%%0')) and all:gsub(':7301', '') == hosts)

-- Makes the contents of the image and the volumes.
sh([[mkdir -p $(dirname %s) && mount -t tmpfs none /usr/share && mkdir -p /usr/share/tidelock/examples &&
  mount --bind examples /usr/share/tidelock/examples && %s key new %s && %s key cert %s > %s]], key, sys.exe(), key, sys.exe(), key, path 'crt')

local pids, names = {}, {}
for host in hosts:gmatch '[^,]+' do
  names[#names + 1] = host
  machines.call(host, machines.add())
end
local count = #names

names[4] = names[3]:gsub('%d', function(digit) return digit + 1 end)
machines.call(names[4], machines.add())

-- A container has its own /tmp, which may hide the build.
sh('mkdir /run/bin && touch /run/bin/tidelock && mount --bind %s /run/bin/tidelock', sys.exe())
local root_mode = text:find 'readOnlyRootFilesystem: true' and 'ro' or 'rw'
local tmp_volume = text:match 'name: (%w+), mountPath: /tmp }'
local tmp_mode = tmp_volume and text:find('name: ' .. tmp_volume .. '[^\n]*\n +emptyDir:') and 'rw' or root_mode
local environment = ('TIDELOCK_CLUSTER_KEY=%s TIDELOCK_TO=%s POD_NAMESPACE=shop TMPDIR=/tmp HOME=/ PATH="/run/bin:$PATH"'):format(key, all)

---@param id integer
local function start(id)
  local steps = {
    'mkdir -p ' .. path('data' .. id),
    'mount -t tmpfs none /var/lib',
    'mkdir /var/lib/tidelock',
    ('mount --bind %s /var/lib/tidelock'):format(path('data' .. id)),
    ('mount -t tmpfs -o %s none /tmp'):format(tmp_mode),
    root_mode == 'ro' and 'mount -o remount,bind,ro /' or 'true',
    'cd /',
    ('export HOSTNAME=%s %s'):format(names[id]:match '^[^.]+', environment),
    command,
  }
  pids[id] = machines.spawn(id, 'log' .. id, 'unshare', '-m', 'sh', '-c', table.concat(steps, ' && '))
end

---@param id integer
local function stop(id)
  sys.kill(pids[id], 'TERM')
  assert(sys.wait(pids[id], true) == 0, read('log' .. id))
  pids[id] = nil
end

for id = 1, count do start(id) end

local function inside(number, words) return sh('nsenter --net=/run/netns/m%d %s', number, words) end

-- An operator in a container.
local function operate(words) return sh('cd %s && %s nsenter --target %d --net --mount tidelock %s', dir, environment, pids[1], words) end

-- The containers live, but found no cluster by themselves.
for i = 1, count do
  machines.wait('a waiting node', function() return read('log' .. i):find 'waits for tidelock init' end)
  inside(i, 'curl --fail --silent --insecure https://localhost:7301/livez')
  assert(not pcall(inside, i, 'curl --fail --silent --insecure https://localhost:7301/readyz'))
end
local init_at, init = text:match '\n#   [^\n]* exec [^\n]- tidelock ()(init[^#\n]*)'
assert(init_at < (text:find '%-%-detach %-%-wait' or text:find 'rollout status'))
operate(init)

-- The probes.
local asked = 0
for probe in text:gmatch 'path: (/%w+), port: tidelock, scheme: HTTPS' do
  asked = asked + 1
  for i = 1, count do
    machines.wait(probe, function() return pcall(inside, i, 'curl --fail --silent --insecure https://10.9.0.' .. i .. ':7301' .. probe) end)
  end
end
local check = text:match 'test: %[CMD, ([^%]]+)%]'
if check then
  asked = asked + 2
  for i = 1, count do machines.wait(check, function() return pcall(inside, i, (check:gsub("[,']", ''))) end) end
end
assert(asked == 2, 'the probes were not found')

-- A client that knows the service's name alone.
local token = operate 'token add anna --role admin':match '%S+'
local service = command:match '%-%-http%-host (%S+)'
for _, host in ipairs(service and { service, 'tidelock.shop', 'tidelock.shop.svc', 'tidelock.shop.svc.cluster.local', 'tidelock-nodes',
  'tidelock-nodes.shop.svc.cluster.local', 'tidelock-1.tidelock-nodes.shop.svc.cluster.local' } or { names[2] }) do
  machines.call(host, 2)
  local said = inside(3, ('curl -sS --cacert %s -H "Authorization: Bearer %s" https://%s:7301/v1/status'):format(path 'crt', token, host))
  assert(said:find '"leader"', host .. ': ' .. said)
end

-- A container is started again until its node may join in place of the one whose volume was lost.
sys.kill(pids[3], 'KILL')
sys.wait(pids[3], true)
sh('rm -r %s', path 'data3')
start(3)
assert(sys.wait(pids[3], true) ~= 0)
operate 'members remove 3'
operate('members add 3=' .. names[3] .. ':7301')
start(3)
operate 'members promote 3 --timeout 30000'

-- Runs the commands below a sentence of the file's first comment.
---@param sentence string
local function follow(sentence)
  local lines = assert(text:match('# ' .. sentence .. '.-\n#\n(.-\n)#?\n'), sentence)
  for line in lines:gmatch '#   ([^\n]+)' do
    local arguments = line:match ' exec .- tidelock (.*)'
    if arguments then
      operate((arguments:gsub('600000', '30000')))
    elseif line:find 'replicas=4$' or line:find 'up %-%-detach node%-4$' then
      start(4)
    else
      assert(line:find 'replicas=3$' or line:find 'stop node%-4$', line)
      stop(4)
    end
  end
end

operate 'call kv.set colour green --timeout 30000'
follow 'To back up'
sh('%s snapshot inspect %s', sys.exe(), path 'backup.snap')
assert(operate('export kv.rows'):find 'green')

follow 'To scale up'
follow 'To scale down'
follow 'To scale up' -- with a volume whose log lacks the removal

-- A founder is removed while it runs, and returns with its volume.
operate 'members remove 2'
assert(sys.wait(pids[2], true) == 78, read 'log2')
operate('members add 2=' .. names[2] .. ':7301')
start(2)
operate 'members promote 2 --timeout 30000'

-- The signal to end reaches the nodes.
for id = 1, #names do stop(id) end
