-- released_tails.lua: starts nodes on the directories that spec/fixtures/make_tails.sh recorded, and checks what each of them holds.
--
--   tidelock run spec/live/released_tails.lua NODE_BINARY DIRECTORY NEWEST_RUNTIME IDS [LATE_ID]
--
-- The nodes IDS, such as 23, start together. Node LATE_ID starts once they have taken a write. The directories name fixed ports, so
-- spec/live/released_tails_spec.lua runs this in network and process namespaces of its own. The nodes end with those.
local sys, client = require 'tidelock.sys', require 'tidelock.client'
local sealed = dofile 'spec/support/sealed.lua'

local binary, dir, newest, ids, late = arg[1], arg[2], tonumber(arg[3]), arg[4], arg[5]
local TIMEOUT = 60000
local addresses, nodes = {}, {}

local function expect(what, wanted, got, problem)
  if got ~= wanted then error(('%s: wanted %s, got %s'):format(what, tostring(wanted), tostring(problem or got)), 2) end
end

local function wait(what, condition)
  local deadline = sys.now() + TIMEOUT / 1000
  while not condition() do
    if sys.now() > deadline then error('not in time: ' .. what, 2) end
    sys.sleep(0.02)
  end
end

local function start(id)
  local address = '127.0.0.1:2730' .. id
  local pid = assert(sys.spawn({ binary, 'start', '--id', id, '--data', dir .. '/node' .. id, '--listen', address, '--trust-local',
    '--heartbeat', '20' }, ('%s/node%s.log'):format(dir, id)))
  local node = assert(client.new(address, { timeout = TIMEOUT }))
  node.read = 'stale' -- so that each node answers from its own state
  wait('an answer of node ' .. id, function()
    assert(not sys.wait(pid), ('node %s has ended'):format(id))
    local socket = sys.connect('127.0.0.1', tonumber(address:match '%d+$'), 1)
    if socket then socket:close() end
    return socket
  end)
  table.insert(addresses, address)
  table.insert(nodes, node)
end

-- Returns nil for a key that does not exist, and fails on any other error.
local function get(node, key)
  local value, problem = node:query('kv.get', key)
  assert(value ~= nil or problem.code == 'NOT_FOUND', tostring(problem))
  return value
end

-- Only 0.3.0 has this file: the number of quotes, as that release counted them on its Debian.
local function read_quotes()
  local file = io.open(dir .. '/quotes')
  if not file then return nil end
  local count = assert(file:read '*n')
  file:close()
  return count
end

local OLDEST_LIVE = 9

local function write_and_check(cluster, rows, visits)
  local runtime = #nodes == 3 and newest or OLDEST_LIVE -- a later switch waits for the silent member
  wait('the runtime', function() return assert(cluster:query 'tidelock.limits').runtime == runtime end)
  local session = assert(cluster:session { ttl = 10 * TIMEOUT }) -- repeats a write safely if a busy machine causes an election
  rows.new = ('with %d nodes'):format(#nodes)
  expect('the error of a new row', nil, select(2, session:call('kv.set', 'new', rows.new)))
  expect('a new count', visits, session:call('counter.add', 'visits', 1000))

  local statuses = {}
  wait('all nodes at one index', function()
    local index = sealed(unpack(nodes))
    for i, node in ipairs(nodes) do
      statuses[i] = assert(node:status())
      if statuses[i].applied ~= index then return false end
    end
    return true
  end)

  local quotes = read_quotes()
  for i, node in ipairs(nodes) do
    local at = ' at ' .. addresses[i]
    for _, key in ipairs { 'changed', 'removed', 'shared', 'last', 'unacknowledged', 'new' } do expect(key .. at, rows[key], get(node, key)) end
    expect('the counter' .. at, visits, node:query('counter.value', 'visits'))
    if quotes then expect('the quotes' .. at, quotes, node:query 'shop.quotes') end
    expect('the digest' .. at, assert(statuses[1].digest), statuses[i].digest)
  end
end

for id in ids:gmatch '%d' do start(id) end
local cluster = assert(client.new(table.concat(addresses, ','), { timeout = TIMEOUT }))

-- What make_tails.sh wrote, and saw acknowledged. It left the counter at 111.
local rows = { changed = 'new', shared = 'on three nodes', last = 'on two nodes' }
expect('the last acknowledged write', rows.last, get(cluster, 'last'))

-- The unacknowledged write takes effect if node 1 wins the first election. Beside node 3 alone, no other node can win.
rows.unacknowledged = get(cluster, 'unacknowledged')
if ids == '13' then expect('the unacknowledged write', 'on one node', rows.unacknowledged) end
if ids == '23' then expect('the unacknowledged write', nil, rows.unacknowledged) end

write_and_check(cluster, rows, 1111)

if late then
  start(late)
  write_and_check(cluster, rows, 2111)
end
