-- moved_name.lua: a node freezes, and comes back on another machine under the same name. The old machine still accepts connections.
--
--   unshare -rnmp --fork --kill-child --mount-proc build/release/tidelock run spec/live/moved_name.lua DIRECTORY
--
-- spec/live/machines_spec.lua runs this.
local sys = require 'tidelock.sys'
local founder = require 'spec.support.founder'
local machines = require 'spec.support.machines'(arg[1])

local function start(id, data)
  local machine = machines.add()
  machines.call('db' .. id, machine)
  return machines.spawn(machine, data .. '.log', sys.exe(), 'start', '--id', tostring(id), '--data', founder(machines.path(data)),
    '--listen', '0.0.0.0:7300', '--cluster', '1=db1:7300,2=db2:7300', '--machine', 'examples/kv.lua', '--insecure')
end

local function silent_links()
  return tonumber(machines.sh('curl -s http://10.9.0.1:7300/v1/status'):match '"silent_links":%s*([1-9]%d*)') or 0
end

machines.sh 'ip addr add 10.9.0.254/24 dev switch'
start(1, 'first')
local old = start(2, 'old')
machines.sh('%s status --wait --up all --timeout 60000 --to db1:7300', sys.exe())
machines.sh('%s transfer 1 --timeout 60000 --to db1:7300', sys.exe())

sys.kill(old, 'STOP')
machines.sh('cp -a %s %s', machines.path 'old', machines.path 'new')
start(2, 'new')

-- The open link goes silent, and so does the first probe of the old machine. The next attempt must look the name up again.
local most = 0
machines.wait('the link to the new machine works', function()
  most = math.max(most, silent_links())
  assert(most <= 2, 'node 1 keeps dialling the old machine')
  return machines.read('first.log'):find 'gives signs of life again'
end)
assert(most > 0, 'no link went silent')
