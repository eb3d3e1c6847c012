-- tidelock run spec/live/ageing/round.lua ROUND PORT...: the clients of one round of spec/live/ageing_spec.lua.
--
-- It ends when all timers, sessions and flows of the round are gone, and raises an error if one kind of activity has not happened.
local client, sys = require 'tidelock.client', require 'tidelock.sys'

local ROUND, PORTS = tonumber(arg[1]), { unpack(arg, 2) }
local TIMEOUT_MS = 60000
local PROFILES, TIMERS, FLOWS, SESSIONS, LIVE_QUERIES, CONNECTIONS = 1000, 100, 20, 6, 12, 30

-- What each round adds to the service's counts.
local COUNTS = { rewrites = 1, computations = 1, timers = TIMERS, cancelled_timers = TIMERS, expired_rows = TIMERS, flows = FLOWS,
  closed_sessions = SESSIONS, expired_sessions = 1 }

local function port_of(number) return tonumber(PORTS[(ROUND + number) % #PORTS + 1]) end

local function connect(number) return assert(client.new('127.0.0.1:' .. port_of(number), { timeout = TIMEOUT_MS })) end

local db = connect(0)

local function must(value, err)
  if err then error(tostring(err), 2) end
  return value
end

local function wait(what, condition)
  local deadline = os.time() + TIMEOUT_MS / 1000
  while not condition() do
    assert(os.time() < deadline, 'not in time: ' .. what)
    client.sleep(10)
  end
end

local function rewrite_under_live_queries()
  local followers = {}
  for id = 1, LIVE_QUERIES do
    local live = must(connect(id):live('aged.document', id))
    followers[id] = { live = live, before = must(live:next(TIMEOUT_MS)).value }
  end
  must(db:call 'aged.rewrite')
  for id, follower in ipairs(followers) do
    local after = must(follower.live:next(TIMEOUT_MS)).value
    assert(#after ~= #follower.before, 'a live query has not shown the new size of its row')
    if id % 2 == 0 then follower.live:close() end -- the others end with this process
  end
end

local function fill_lua_heaps()
  must(db:call('aged.compute' .. ROUND))
  for number = 1, #PORTS do assert(must(connect(number):query 'aged.compute') > 0) end
end

local function run_timers()
  local watch = must(connect(1):watch 'aged.timers_set')
  must(db:call('aged.set_timers', TIMERS))
  must(watch:next(TIMEOUT_MS))
end

local function run_flows()
  must(db:call('aged.start_flows', FLOWS))
  local seen, left = {}, FLOWS
  local function echo(input, task)
    if not seen[task.id] then left = left - 1 end
    seen[task.id] = true
    return input
  end
  must(nil, connect(2):work('aged.echo', echo, { concurrency = FLOWS, stop = function() return left == 0 end }))
end

local function close_sessions()
  for number = 1, SESSIONS do
    local session = must(connect(number):session { ttl = 10 * TIMEOUT_MS })
    must(session:call('aged.visit', 'closed_sessions'))
    must(session:close())
  end
end

-- On a busy machine, a short session can expire before its first call.
local function abandon_session(ttl)
  local _, err = must(db:session { ttl = ttl }):call('aged.visit', 'expired_sessions')
  if err and err.code == 'SESSION_EXPIRED' then return abandon_session(2 * ttl) end
  must(nil, err)
end

-- Each client gets one answer, and then leaves in the middle of its next request.
local function drop_connections()
  local padding = ('x'):rep(ROUND * 100 % 8000)
  local exchanges = {
    { ('GET /v1/aged/counts HTTP/1.1\r\nHost: localhost\r\nPadding: %s\r\n\r\n'):format(padding), 'HTTP/1.1 200' },
    { ('*2\r\n$4\r\nECHO\r\n$%d\r\n%s\r\n'):format(#padding, padding), ('$%d\r\n'):format(#padding) },
  }
  for number = 1, CONNECTIONS do
    local request, expected = unpack(exchanges[number % #exchanges + 1])
    local socket = assert(sys.connect('127.0.0.1', port_of(number), TIMEOUT_MS / 1000))
    assert(socket:send(request .. request:sub(1, -10), TIMEOUT_MS / 1000))
    local answer = ''
    while #answer < #expected do answer = answer .. assert(socket:receive(TIMEOUT_MS / 1000)) end
    assert(answer:sub(1, #expected) == expected, answer)
    socket:close()
  end
end

abandon_session(100)
local defaults = must(db:call('aged.replace_profiles', PROFILES))
assert(defaults == (ROUND == 1 and 0 or PROFILES), 'the deploy has not rewritten all profiles')
rewrite_under_live_queries()
run_flows()
run_timers()
fill_lua_heaps()
close_sessions()
drop_connections()

for what, amount in pairs(COUNTS) do
  wait(('%d %s'):format(ROUND * amount, what), function() return must(db:query 'aged.counts')[what] == ROUND * amount end)
end
wait('the removal of the ended flows', function() return not must(db:query('aged.has_flows', FLOWS)) end)
wait('the end of all sessions', function() return must(db:status()).sessions == 0 end)
