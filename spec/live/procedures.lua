-- procedures.lua: procedures of the manual and commands in messages, run by a shell as they are printed. The nodes have a machine each, with
-- IPv6 addresses beyond loopback, and the paths have spaces.
--
--   unshare -rnmp --fork --kill-child --mount-proc build/release/tidelock run spec/live/procedures.lua DIRECTORY
local sys, quote = require 'tidelock.sys', require 'internal.shell'.quote
local founder = require 'spec.support.founder'
local machines = require 'spec.support.machines'(arg[1])

local TIMES = ' --heartbeat 50 --election 500'
local SETUP = ('cd %s && PATH=%s:$PATH && '):format(quote(arg[1]), quote(sys.exe():match '^(.*)/'))
local pids = {}

local function address(id) return ('[fd00::%d]:7301'):format(id) end

-- Runs a line of the shell on the operator's machine, and expects an exit code. -> what it wrote
local function run(code, line)
  local said, got = machines.sh('nsenter --net=/run/netns/m4 sh -c %s; echo "exit $?"', quote(SETUP .. line)):match '^(.*)exit (%d+)\n$'
  assert(tonumber(got) == code, ('%s: exit %s\n%s'):format(line, got, said))
  return said
end

local function start(id, line) pids[id] = machines.spawn(id, 'log' .. id, 'sh', '-c', SETUP .. 'exec ' .. line .. TIMES) end

local function own(id) return ("tidelock start --id %d --data 'node %d' --listen %s "):format(id, id, quote(address(id))) end

local function stop(id)
  sys.kill(pids[id], 'TERM')
  assert(sys.wait(pids[id], true) == 0, machines.read('log' .. id))
end

-- Invites a node, starts it by the printed line with these placeholders replaced, and makes it a voter.
local function grow(id, options, placeholders)
  local line = run(0, ('tidelock members add %s %s'):format(quote(id .. '=' .. address(id)), options)):match '\n(tidelock start [^\n]+)'
  assert(not line:find 'tidelock_%x', line)
  start(id, (line:gsub('[%u_]+', placeholders)))
  run(0, ('tidelock members promote %d %s'):format(id, options))
end

for id = 1, 4 do machines.sh('ip -n m%d addr add fd00::%d/64 dev eth0 nodad', machines.add(), id) end
machines.sh('cp examples/kv.lua %s', quote(machines.path 'k v.lua'))
local to = '--to ' .. quote(address(1))
local function settle(options) run(0, 'tidelock status --wait --timeout 30000 ' .. options) end

-- A cluster without a key, whose clients need a token, grows.
founder(machines.path 'node 1')
start(1, own(1) .. "--insecure --machine 'k v.lua' --cluster " .. quote('1=' .. address(1)))
settle(to)
run(0, "tidelock token add anna --role admin > 'anna token' " .. to)
local token = to .. " --token-file 'anna token'"
assert(run(7, 'tidelock token add anonymous --role read ' .. token):find '%-%-insecure')
run(0, 'tidelock token add anonymous --role read --insecure ' .. token)
grow(2, token .. ' --insecure', { DIR = "'node 2'" })

-- It gets a key, with the options that the manual names.
local section = require 'tidelock.pages'.text 'security':match '## Add a key to a running cluster(.*)'
run(0, 'tidelock key new cluster.key && tidelock key cert cluster.key > cluster.crt')
local rounds = 0
for options in section:gmatch 'Restart each node with `([^`]+)`' do
  rounds = rounds + 1
  for id = 1, 2 do
    stop(id)
    start(id, own(id) .. options .. (rounds == 1 and ' --insecure' or ''))
  end
  settle(to .. ' --cluster-key cluster.key')
end
assert(rounds == 2, section)
token = token .. ' --tls-ca cluster.crt'
run(0, 'tidelock token revoke anonymous ' .. token)
run(0, "cp cluster.key 'my key' && echo tidelock_0 > unknown")

-- Denied access is not reported as a cluster that is down.
for _, command in ipairs { 'status', 'status --json', 'doctor', 'rebuild 2', 'snapshot', 'backup b', 'call' } do
  for _, options in ipairs { '', '--tls-ca cluster.crt', '--tls-ca cluster.crt --token-file unknown' } do
    run(7, ('tidelock %s %s %s'):format(command, to, options))
  end
end

-- A node that nobody invited says how to invite it. An operator with a token alone is told to give the new node the key.
local refusal = run(7, own(4) .. "--key 'my key' --join " .. quote(address(1)))
assert(run(0, refusal:match 'To let it join: ([^\n]+)'):find("--key 'my key'\n", 1, true))
run(0, 'tidelock members remove 4 ' .. token)
grow(3, token, { DIR = "'node 3'", CLUSTER_KEY_FILE = "'my key'" })

-- Hints of the command line and of nodes keep the options.
assert(run(0, run(5, 'tidelock rebuild 9 ' .. token):match 'see ([^\n]+)'):find 'leads')
assert(run(0, run(5, 'tidelock token revoke nobody ' .. token):match '; (tidelock .-) shows all'):find 'anna')

-- A majority is lost: the last node is recovered, and the cluster grows again.
run(0, 'tidelock call kv.set colour teal ' .. token)
settle(token)
for id = 1, 3 do stop(id) end
run(0, "tidelock recover --data 'node 1' --force-new-cluster --keep-tokens")
start(1, own(1) .. "--key 'my key'")
settle(token)
grow(2, to .. " --cluster-key 'my key'", { DIR = "'new 2'" })
assert(run(0, 'tidelock query kv.get colour ' .. token) == 'teal\n')

-- The log of a new cluster says how to make its first token.
founder(machines.path 'new 3')
start(3, own(3):gsub('node 3', 'new 3') .. "--key 'my key' --machine 'k v.lua' --cluster " .. quote('3=' .. address(3)))
local hint
machines.wait('the hint', function()
  hint = machines.read 'log3':match 'there is none yet: (.-) makes the first one'
  return hint
end)
assert(run(0, (hint:gsub('NAME', 'bert'))):find 'tidelock_%x')
