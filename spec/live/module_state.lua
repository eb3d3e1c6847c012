-- Deploys every module of spec/lua/nondeterministic on three real nodes, gives each node another history, and compares them. The digest
-- covers the state and the reply to every command. For spec/live/module_state_spec.lua; prints the number of modules.
local deploy, sys, wire = require 'internal.deploy', require 'tidelock.sys', require 'tidelock.wire'

local c = require 'tidelock.cluster' { nodes = 3, machine = 'examples/counter.lua', direct = true,
  flags = { '--heartbeat', '30', '--election', '1000' } }
local leader = c:wait_leader()
local restored, queried = c:node(leader.id % 3 + 1), c:node((leader.id + 1) % 3 + 1)

local commands, queries, modules = {}, {}, sys.files 'spec/lua/nondeterministic'
for _, path in ipairs(modules) do
  local mount = path:match '([%w_]+)%.lua$'
  local word = mount .. '=' .. path
  assert(c:deploy(word, { accept = { 'check@1' } }))
  local shape = assert(deploy.build(word, 'machine', true)).shape
  for name, args in pairs(shape.commands) do commands[mount .. '.' .. name] = args or '' end
  for name, args in pairs(shape.queries or {}) do queries[mount .. '.' .. name] = args or '' end
end

-- Later rounds repeat strings, pass a negative number, and leave out optional arguments: each makes some of the modules keep state.
local function arguments(declared, round)
  local list = {}
  for word in declared:gmatch '%S+' do
    if word:find ':bool' then list[#list + 1] = round == 4
    elseif not word:find ':' then list[#list + 1] = 'key' .. round % 2
    elseif round == 1 or not word:find '^%[' then list[#list + 1] = round == 3 and -1 or round end
  end
  return unpack(list)
end

local function run_commands(round)
  for name, declared in pairs(commands) do
    local _, err = c:call(name, arguments(declared, round))
    assert(not err or err.code == 'FAILED' or err.code == 'BAD_ARGS' and round == 3, err and name .. ': ' .. err.code .. ': ' .. err.message)
  end
end

local function run_queries(node, round)
  local client, replies = node:client(), {}
  client.read = 'stale'
  for name, declared in pairs(queries) do
    local value, err = client:query(name, arguments(declared, round))
    assert(not err, err and name .. ': ' .. err.message)
    replies[name] = value
  end
  client:close()
  return wire.pack_json(wire.pack(replies))
end

for round = 1, 3 do run_commands(round) end
c:wait_equal()
run_queries(queried, 1)
local snapshot = assert(c:snapshot(restored.id))
restored:kill()
restored:start()
for round = 4, 5 do run_commands(round) end
c:wait_equal()

assert(restored:said():find(('has read its snapshot at entry %d'):format(snapshot.index), 1, true), restored:said())
local replies = run_queries(leader, 3)
for _, node in ipairs(c:nodes()) do
  assert(node:status().parked_at == 0, node:status().parked_why)
  assert(run_queries(node, 3) == replies, replies)
end
print(#modules)
