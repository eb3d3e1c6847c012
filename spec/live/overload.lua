-- overload.lua: loads three small nodes far beyond each limit of lua/help/limits.md. spec/live/overload_spec.lua starts the nodes.
-- A client writes numbered rows meanwhile, and every row that was acknowledged must be on every node afterwards.
--
--   tidelock run spec/live/overload.lua TRIAL SCALE ADDRESS,ADDRESS,ADDRESS PID,PID,PID
--
-- SCALE 1 is the full load. Prints how many outcomes of each kind there were.
local sys, wire, client = require 'tidelock.sys', require 'tidelock.wire', require 'tidelock.client'
local scale, MB = tonumber(arg[2]), 1000000
local cluster = client.new(arg[3], { timeout = 60000 })
local ports, pids = {}, {}
for port in arg[3]:gmatch ':(%d+)' do ports[#ports + 1] = tonumber(port) end
for pid in arg[4]:gmatch '%d+' do pids[#pids + 1] = pid end

local function call(...)
  local value, err = cluster:call(...)
  assert(not err, err and err.message)
  return value
end

call('kv.set', 'small', 'END!')
local leader_id = assert(cluster:status()).leader
local leader, follower = ports[leader_id], ports[leader_id % 3 + 1]

local function scaled(n) return math.max(2, math.floor(n * scale)) end
local function value_of(bytes) return ('x'):rep(bytes) .. 'END!' end

-- Each encoder returns a request. Every answer that a trial waits for contains END! once.
local encode = {}

function encode.rpc(id, name, args, is_query)
  return wire.request(id, name, wire.pack(args), wire.pack { query = is_query or false, timeout_ms = 60000 })
end

function encode.resp(_, name, args)
  local words = { ('*%d\r\n$%d\r\n%s\r\n'):format(#args + 1, #name, name) }
  for i, word in ipairs(args) do words[i + 1] = ('$%d\r\n%s\r\n'):format(#tostring(word), word) end
  return table.concat(words)
end

local function get(path) return ('GET %s HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n'):format(path) end

function encode.http(_, name, args, is_query)
  local path, words = '/v1/' .. name:gsub('%.', '/'), {}
  if is_query then return get(path .. '?key=' .. args[1]) end
  for i, word in ipairs(args) do words[i] = type(word) == 'string' and '"' .. word .. '"' or word end
  local body = '[' .. table.concat(words, ',') .. ']'
  return ('POST %s HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Type: application/json\r\nContent-Length: %d\r\n\r\n%s'):format(path, #body, body)
end

local PROTOCOLS = { 'rpc', 'resp', 'http' }
local OUTCOMES = { ['END!'] = 'ok', BUSY = 'BUSY', TIMEOUT = 'TIMEOUT', LOST = 'LOST', NO_LEADER = 'NO_LEADER', TOO_LARGE = 'TOO_LARGE',
  BUDGET = 'BUDGET', BAD_ARGS = 'BAD_ARGS', COMPACTED = 'COMPACTED', SCRIPT = 'SCRIPT', PARKED = 'PARKED',
  UNKNOWN = 'UNKNOWN', from = 'began' }

local counts, peers = {}, {}

local function count(outcome, n) counts[outcome] = (counts[outcome] or 0) + n end

-- Opens a connection that sends `bytes` so many `times`, and expects `wanted` outcomes. With `deaf` it does not read.
local function open(port, bytes, times, wanted, deaf)
  local peer = { socket = assert(sys.connect('127.0.0.1', port, 30)), bytes = bytes, times = times, sent = 0, wanted = wanted, deaf = deaf,
    rest = '' }
  peers[#peers + 1] = peer
  return peer
end

local function send(peer)
  local put = peer.times > 0 and peer.socket:put(peer.bytes, peer.sent + 1)
  if put == nil then peer.times = 0 end
  if not put then return false end
  peer.sent = peer.sent + put
  if peer.sent == #peer.bytes then peer.sent, peer.times = 0, peer.times - 1 end
  return put > 0
end

-- Counts the outcomes that end within the new bytes.
local function scan(peer, bytes)
  local text = peer.rest .. bytes
  for word, outcome in pairs(OUTCOMES) do
    local at = text:find(word, math.max(1, #peer.rest - #word + 2), true)
    while at do
      local is_refused_query = peer.sends_queries and outcome == 'BUSY' -- a trial may allow BUSY only for its commands
      count(is_refused_query and 'BUSY_QUERY' or outcome, 1)
      peer.wanted, at = peer.wanted - 1, text:find(word, at + 1, true)
    end
  end
  peer.rest = text:sub(-10)
end

local function receive(peer)
  for round = 1, 16 do
    if peer.deaf or peer.wanted <= 0 then return round > 1 end
    local bytes, why = peer.socket:receive(0)
    if why == 'timeout' then return round > 1 end
    if bytes and bytes ~= '' then
      scan(peer, bytes)
    else
      count('closed', 1)
      peer.wanted, peer.times = 0, 0
    end
  end
  return true
end

-- The writer has one command in progress at a time, on a connection that it made before the load.
local writer = { socket = assert(sys.connect('127.0.0.1', follower, 30)), input = '', number = 0, due = 0, acknowledged = {} }

local function write_row()
  if not writer.waits and sys.now() >= writer.due then
    writer.number, writer.waits, writer.due = writer.number + 1, true, sys.now() + 0.05
    assert(writer.socket:send(encode.rpc(writer.number, 'kv.set', { arg[1] .. writer.number, writer.number })))
  end
  local bytes, why = writer.socket:receive(0)
  assert(why == 'timeout' or bytes and bytes ~= '', 'the node has closed the connection of a modest client')
  writer.input = writer.input .. (bytes or '')
  local used, id, err = wire.response(writer.input)
  if not used then return end
  writer.input, writer.waits = writer.input:sub(used + 1), false
  if not err then writer.acknowledged[#writer.acknowledged + 1] = id end
end

-- Runs all connections until those that read have their outcomes, and for at least `seconds`.
local function drive(seconds)
  local began = sys.now()
  repeat
    local moved, waiting = false, 0
    for i, peer in ipairs(peers) do
      local sent, received = send(peer), receive(peer)
      moved, waiting = moved or sent or received, waiting + (not peer.deaf and peer.wanted > 0 and 1 or 0)
      if i % 100 == 1 then write_row() end
    end
    if not moved then sys.sleep(0.005) end
    assert(sys.now() < began + 240, waiting .. ' clients still wait')
  until waiting == 0 and sys.now() >= began + (seconds or 0)
end

-- Opens `clients` connections, spread over the protocols, and over the leader and a follower. Each pipelines one request `times`.
local function crowd(clients, times, name, args, is_query, deaf)
  local bytes = {}
  for i, protocol in ipairs(PROTOCOLS) do bytes[i] = encode[protocol](1, name, args, is_query) end
  for i = 1, clients do
    local peer = open(i % 2 == 0 and leader or follower, bytes[i % 3 + 1], times, times, deaf)
    peer.sends_queries = is_query
  end
end

local trials = {}

function trials.query_pipelines()
  call('kv.set', 'large', value_of(MB))
  call('kv.set', 'medium', value_of(MB / 10))
  for _ = 1, 100 do cluster:query('kv.get', 'small') end -- so that nodes expect small answers
  for i, protocol in ipairs(PROTOCOLS) do
    open(i == 1 and follower or leader, encode[protocol](1, 'kv.get', { 'large' }, true):rep(scaled(200)), 1, scaled(200))
    open(i == 1 and leader or follower, encode[protocol](1, 'kv.get', { 'medium' }, true):rep(600), 1, 600)
  end
  drive()
end

function trials.many_query_pipelines()
  call('kv.set', 'large', value_of(MB))
  crowd(scaled(120), 10, 'kv.get', { 'large' }, true)
  drive()
end

function trials.command_pipelines()
  crowd(6, scaled(100), 'load.make', { MB })
  drive()
end

function trials.upload_pipelines()
  crowd(6, scaled(50), 'load.take', { value_of(MB) })
  drive()
end

function trials.small_pipelines()
  for i = 1, scaled(80) do
    local protocol = PROTOCOLS[i % 2 + 1]
    open(i % 4 < 2 and leader or follower, encode[protocol](1, 'load.take', { 'a' }):rep(8192), 1, 8192)
  end
  drive()
end

function trials.uploads()
  crowd(scaled(400), 1, 'load.take', { value_of(MB) })
  drive()
end

function trials.large_command_answers()
  crowd(scaled(600), 1, 'load.make', { MB })
  drive()
end

-- The followers read only after the change, one after the other, so the node has to keep the answer for all of them.
function trials.followers()
  call('kv.set', 'followed', 'END!')
  local requests = { get '/v1/kv/get?live&key=followed', encode.rpc(1, 'tidelock.live', { 'kv.get', { 'followed' } }) }
  for i = 1, scaled(1500) do open(follower, requests[i % 2 + 1], 1, 1) end
  drive()
  call('kv.set', 'followed', value_of(MB))
  local all = peers
  for _, peer in ipairs(all) do
    peers, peer.wanted = { peer }, 1
    drive()
  end
end

function trials.watchers()
  local requests = { get '/v1/watch?mount=load', encode.rpc(1, 'tidelock.watch', { 'load' }), encode.resp(1, 'SUBSCRIBE', { 'load.from' }) }
  for i = 1, scaled(1200) do open(follower, requests[i % 3 + 1], 1, i % 3 == 0 and 0 or 1) end
  drive(1)
  call('load.emit', 1, MB)
  for _, peer in ipairs(peers) do peer.wanted = math.huge end
  local all, delivered = peers, 0
  for _, peer in ipairs(all) do
    local before = counts.ok or 0
    while (counts.ok or 0) == before and peer.wanted > 0 do
      if not receive(peer) then sys.poll({ peer.socket }, 1) end
      write_row()
    end
    delivered = delivered + (counts.ok or 0) - before
  end
  counts = { ok = delivered, closed = counts.closed }
end

function trials.unread_answers()
  call('kv.set', 'large', value_of(MB))
  crowd(scaled(300), 20, 'kv.get', { 'large' }, true, true)
  crowd(scaled(300), 20, 'load.make', { MB }, false, true)
  crowd(6, 100, 'kv.get', { 'small' }, true)
  drive(5 * scale)
end

-- The answers that wait behind the first query of each pipeline fill the memory before that query has run.
function trials.waiting_answers()
  local bytes = encode.resp(1, 'load.slow', { MB }) .. encode.resp(1, 'ECHO', { ('x'):rep(MB / 100) }):rep(140)
  -- On a busy machine all may reach the protocol's fixed timeout. A query that waits for memory never does, so a deadlock still fails.
  for _, clients in ipairs { scaled(300), scaled(100), 2, 1 } do
    for _ = 1, clients do open(leader, bytes, 1, 1) end
    drive()
    if counts.ok then break end
  end
end

-- Clients that leave transactions open must give way to a query. Idle clients whose transactions have ended must stay connected.
function trials.open_transactions()
  local multi, get_large = encode.resp(1, 'MULTI', {}), encode.resp(1, 'GET', { 'large' })
  call('kv.set', 'large', value_of(MB))
  local idle = open(leader, multi .. get_large .. encode.resp(1, 'PING', {}) .. encode.resp(1, 'EXEC', {}), 1, 1)
  drive()
  local unfinished = multi .. encode.resp(1, 'SET', { 'a', ('x'):rep(MB) }) .. encode.resp(1, 'PING', {})
  OUTCOMES['QUEUED\r\n+Q'] = 'queued'
  for _ = 1, 16 do open(leader, unfinished, 1, 1) end
  drive()
  open(leader, get_large, 1, 1)
  drive()
  idle.bytes, idle.times, idle.wanted = get_large, 1, 1
  drive()
end

function trials.unread_streams()
  for i = 1, scaled(300) do
    open(follower, get '/v1/watch?mount=load', 1, 0, true)
    open(follower, get('/v1/load/grown?live&key=' .. i), 1, 0, true)
  end
  drive(1)
  for _ = 1, scaled(40) do
    call('load.emit', 3, MB)
    drive()
  end
  crowd(6, 100, 'kv.get', { 'small' }, true)
  drive(3 * scale)
end

function trials.unfinished_requests()
  local large = value_of(MB)
  local requests = { encode.rpc(1, 'tidelock.deploy', { {}, large:rep(8) }), encode.resp(1, 'SET', { large, large }),
    encode.http(1, 'kv.set', { large, large }), encode.resp(1, 'MULTI', {}) .. encode.resp(1, 'SET', { 'a', large }) .. '*1\r\n' }
  for i, request in ipairs(requests) do requests[i] = request:sub(1, -3) end
  for i = 1, scaled(600) do open(leader, requests[i % 4 + 1], 1, 0, true) end
  crowd(6, 100, 'kv.get', { 'small' }, true)
  drive(5 * scale)
end

function trials.oversized_requests()
  local bytes = encode.rpc(1, 'kv.set', { 'a', value_of(20 * MB) })
  for _ = 1, scaled(40) do open(leader, bytes, 1, 1) end
  drive()
end

function trials.deploys()
  local bytes = encode.rpc(1, 'tidelock.deploy', { {}, ('x'):rep(8 * MB) })
  for i = 1, scaled(20) do open(i % 2 == 0 and leader or follower, bytes, 1, 1) end
  drive()
end

-- Each control character takes six bytes in JSON.
function trials.json_expansion()
  for _ = 1, scaled(20) do
    open(follower, get '/v1/load/controls?key=2', 1, 1)
    open(follower, get '/v1/load/controls?key=7', 1, 1)
  end
  drive()
end

function trials.clients()
  local bytes = encode.rpc(1, 'kv.get', { 'small' }, true)
  for i = 1, 20000 do
    local peer = open(leader, bytes, 1, 1)
    send(peer)
    if i % 20 == 0 then
      local refused = counts.BUSY
      drive()
      for at = #peers, #peers - 19, -1 do
        if counts.BUSY ~= refused and refused then table.remove(peers, at).socket:close() end
      end
      if not counts.BUSY then writer.kept, peers = { peers, writer.kept }, {} end
    end
    if (counts.BUSY or 0) >= scaled(17000) then break end
  end
  assert(client.new('127.0.0.1:' .. leader):status().at_client_limit)
end

function trials.subscriptions()
  local watches, queries, long = {}, {}, {}
  for i = 1, scaled(100000) do
    watches[i], queries[i] = encode.rpc(i, 'tidelock.watch', { 'kv', 'none' }), encode.rpc(i, 'tidelock.live', { 'load.echo', { i } })
  end
  for i = 1, scaled(200) do long[i] = encode.rpc(i, 'tidelock.live', { 'load.echo', { i .. ('x'):rep(MB / 2) } }) end
  open(follower, table.concat(watches), 1, #watches)
  open(follower, table.concat(queries), 1, #queries)
  open(leader, table.concat(long), 1, #long)
  drive()
end

-- Long queries keep old versions of the rows that the writes replace.
function trials.long_queries()
  crowd(scaled(60), 40, 'load.slow', { 1 }, true)
  crowd(6, scaled(50), 'load.store', { value_of(MB) })
  drive()
end

function trials.hanging_member()
  local pid = pids[(leader_id + 1) % 3 + 1]
  os.execute('sh spec/support/pause.sh ' .. pid)
  local ok, why = pcall(function()
    crowd(6, scaled(50), 'load.store', { value_of(MB) })
    drive()
  end)
  os.execute('kill -CONT ' .. pid)
  assert(ok, why)
end

-- Several limits at once, over a state that is nearly full, while all nodes take snapshots.
function trials.together()
  for i = 1, 30 do call('kv.set', 'filled' .. i, value_of(MB)) end
  local unfinished = encode.http(1, 'kv.set', { value_of(MB), value_of(MB) }):sub(1, -3)
  for i = 1, 200 do
    local port = i % 2 == 0 and leader or follower
    open(port, unfinished, 1, 0, true)
    open(port, get '/v1/watch?mount=load', 1, 0, true)
    open(port, get('/v1/load/grown?live&key=' .. i), 1, 0, true)
  end
  crowd(100, 20, 'kv.get', { 'filled1' }, true, true)
  crowd(100, 5, 'load.make', { MB }, false, true)
  crowd(20, 10, 'load.slow', { 1 }, true, true)
  crowd(6, 20, 'load.store', { value_of(MB) }, false, true)
  open(leader, encode.rpc(1, 'load.emit', { 3, MB }), 20, 0, true)
  for _, port in ipairs(ports) do open(port, encode.rpc(1, 'tidelock.snapshot', {}), 1, 0, true) end
  crowd(6, 10, 'kv.get', { 'small' }, true)
  drive(15)
end

trials[arg[1]]()
for _, peer in ipairs(peers) do peer.socket:close() end
peers, writer.kept = {}, nil
collectgarbage()
while not writer.acknowledged[1] do write_row() end

-- A node that is ready has applied all rows, and answers from its own state.
for _, port in ipairs(ports) do
  local node, deadline = client.new('127.0.0.1:' .. port, { timeout = 60000 }), sys.now() + 120
  while select(2, node:query('tidelock.ready')) do
    assert(sys.now() < deadline, 'a node does not become ready again')
    sys.sleep(0.1)
  end
  for _, number in ipairs(writer.acknowledged) do
    local value, err = node:query('kv.get', arg[1] .. number)
    assert(value == number, ('the acknowledged row %d is lost: %s'):format(number, err and err.message))
  end
end

local words = {}
for outcome, n in pairs(counts) do words[#words + 1] = outcome .. ' ' .. n end
table.sort(words)
print(table.concat(words, ', '))
