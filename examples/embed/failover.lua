-- Three nodes in one LuaJIT process. The program closes the leader, and continues with the other two.
--
--   luajit failover.lua ../kv.lua 1=127.0.0.1:7301,2=127.0.0.1:7302,3=127.0.0.1:7303 init     # "init" only for the first run
local tidelock = require 'tidelock.node'

local service, cluster, is_new = arg[1], arg[2], arg[3] == 'init'
assert(cluster and (is_new or not arg[3]), 'usage: luajit failover.lua KV.LUA 1=HOST:PORT,2=HOST:PORT,3=HOST:PORT [init]')

local function check(value, err)
  if err then error(tostring(err), 2) end
  return value
end

local nodes = {}
for id = 1, 3 do
  nodes[id] = check(tidelock.open { id = id, data = 'data' .. id, cluster = cluster, service = service, trust_local = true,
    election_ms = 300, timeout = 30000 })
end
if is_new then check(nodes[1]:init()) end

-- Any member accepts requests. A session repeats a command until it has an answer, and the command runs once.
check(check(nodes[1]:session()):call('kv.set', 'colour', 'teal'))

local leader
repeat leader = check(nodes[1]:status()).leader until leader ~= 0
local one, other = nodes[leader % 3 + 1], nodes[(leader + 1) % 3 + 1]
local colour = check(other:live('kv.get', 'colour'))
print('colour: ' .. check(colour:next()).value)

print(('closing node %d, the leader'):format(leader))
nodes[leader]:close()

check(check(one:session()):call('kv.set', 'colour', 'red'))
print('colour: ' .. check(colour:next()).value)
one:close()
other:close()
