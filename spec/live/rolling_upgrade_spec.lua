-- An operator upgrades a cluster of the previous release node by node, the leader last, while clients read and write.
-- Needs: 0.11.0
local P = require 'spec.support.processes'
local needs = require 'spec.support.needs'
local releases = require 'spec.support.releases'

local NEWEST = require 'spec.support.machine'.C.RUNTIME_NEWEST

local FREQUENT_SNAPSHOTS = '--snapshot-entries 300 --snapshot-keep 100'

-- A flow fails if an entry of flow.tasks gets another entry's result. No worker takes `approve` before the end of the case, so every second
-- flow stays in the middle of its first flow.tasks until then, while its signals are buffered.
local TRIPS_SERVICE = [[
local trips = { name = 'trips', version = VERSION, edition = 2, state = { totals = 'map' }, commands = {}, queries = {}, flows = {} }
local RETRIED = { lease = '3s', tries = 100, backoff = '10ms' } -- a restart can lose the answer that hands out a task
trips.tasks = { book = RETRIED, approve = RETRIED }

local function run_all(flow, orders)
  local results = flow.tasks(orders)
  for key, order in pairs(orders) do assert(results[key] == order[2], 'an entry has a wrong result') end
end

function trips.flows.trip(flow, needs_visa)
  local leg = 0
  repeat
    leg = leg + 1
    local label = ('%s/%d '):format(flow.id, leg)
    local visa = needs_visa and leg == 1 and { 'approve', label .. 'visa' } or nil
    run_all(flow, { car = { 'book', label .. 'car' }, room = { 'book', label .. 'room' }, visa = visa })
    run_all(flow, { { 'book', label .. 'out' }, { 'book', label .. 'back' } })
    flow.step('count', function(ctx) ctx.db.totals:add('legs', 1) end)
  until flow.wait 'next' == 'end'
  flow.step('end', function(ctx) ctx.db.totals:add('ended', 1) end)
end

local function signal(ctx, count, value)
  for id = 1, count do assert(ctx.signal('trip-' .. id, 'next', value, { buffer = true }), 'a flow is lost') end
end

function trips.commands.advance(ctx, round, count)
  local older = (round - 1) * count
  signal(ctx, older, 'leg')
  for id = older + 1, older + count do ctx.start('trip', 'trip-' .. id, id % 2 == 0) end
end

function trips.commands.finish(ctx, rounds, count) signal(ctx, rounds * count, 'end') end
function trips.queries.total(ctx, what) return ctx.db.totals:get(what) or 0 end
return trips]]

local VERSION = needs.LATEST
local HELD = releases.RUNTIMES[VERSION]

local p, clients, RELEASED
local environment -- begins each command line

local function form(options, has_tls)
  local examples = 'spec/fixtures/' .. VERSION .. '/examples'
  RELEASED = P.released(VERSION)
  p, clients = P.new(3), {}
  p.binary, p.as_typed = RELEASED, true
  p.times = '--heartbeat 20 --election 10000' -- a stalled leader must stay, or a call outside a session has an unknown outcome
  environment = ''
  if has_tls then
    p:says('key new ' .. p:path 'key', 0)
    p.times = p.times .. ' --key ' .. p:path 'key' -- every start has these options
    environment = ('export TIDELOCK_CLUSTER_KEY=%s; '):format(p:path 'key')
    function p:run(words, before) return P.run(self, words, environment .. (before or '')) end
  end
  for id = 1, 3 do
    p:start(id, 'n' .. id, ('--machine @/kv.lua --machine @/queue.lua --machine @/counter.lua '):gsub('@', examples)
      .. (options or FREQUENT_SNAPSHOTS) .. ' --cluster ' .. p.line)
  end
  p:ready()
end

-- Clients of both versions read and write a few keys, and write down what they were told.
local function begin_clients()
  local to = p.line:gsub('%d=', '')
  for i, binary in ipairs { RELEASED, P.BIN, P.BIN } do
    local pid = p:path('client' .. i .. '.pid')
    P.sh(environment .. ('%s run spec/live/history_client.lua %s 1-%d %s > /dev/null 2>&1 & echo $! > %s'):format(binary, to, i,
      p:path('history.' .. i), pid))
    clients[i] = p:read('client' .. i .. '.pid'):match('%d+')
  end
end

local function end_clients()
  for _, pid in ipairs(clients) do P.sh('kill -9 ' .. pid) end
  clients = {}
end

after_each(function()
  end_clients()
  p:close()
end)

local function leader()
  local found
  p:wait('a leader', function()
    for id, role in select(2, p:run('status --json')):gmatch('"id":(%d),"last".-"role":"(%l+)"') do
      if role == 'leader' then found = tonumber(id) end
    end
    return found
  end)
  return found
end

-- All nodes have applied the same.
local function equal()
  local digests
  p:wait('equal digests', function()
    digests = {}
    local applied = {}
    for at, digest in select(2, p:run('status --json')):gmatch('"applied":(%d+).-"digest":"(%x+)"') do
      applied[#applied + 1], digests[#digests + 1] = at, digest
    end
    return #digests == 3 and applied[1] == applied[2] and applied[2] == applied[3] and digests[1] == digests[2]
      and digests[2] == digests[3]
  end)
end

local function check_history()
  P.sh(('cat %s > %s'):format(p:path 'history.*', p:path 'history'))
  p:says('history check ' .. p:path 'history', 0, 'linearizable')
end

-- The only step of the changelog: a node of this version that has no key gets --trust-local.
local function start(id, options)
  local needs_trust = p.binary == P.BIN and not p.times:find '%-%-key'
  p:start(id, 'n' .. id, (needs_trust and '--trust-local ' or '') .. (options or ''))
end

local function restart(id, binary, options, signal)
  p:stop(id, signal)
  p.binary = binary
  start(id, options)
  p:ready()
end

local function upgrade(id) restart(id, P.BIN, FREQUENT_SNAPSHOTS) end

local function upgrades_under_load()
  p:says('call kv.set colour teal --ttl 1h', 0)
  p:says('call counter.add apples 3', 0)
  p:says('call queue.push letters hello', 0)
  local session = p:says('call tidelock.session_open 600000', 0):match('[%w-]+')
  local add_once = ('call --timeout 60000 --session %s --seq 1 counter.add pears 2'):format(session)
  local first = p:says(add_once, 0)
  begin_clients()

  local last = leader()
  local one, two = last % 3 + 1, (last + 1) % 3 + 1
  upgrade(one)
  p:says('call kv.set mixed 1', 0)
  p:says('snapshot', 0)
  assert.equal(first, p:says(add_once, 0))
  -- A leader of the new version leads one of the old, and the other way round.
  p:transfer(one)
  p:says('call kv.set mixed 2', 0)
  p:stop(two, 'KILL')
  start(two)
  p:ready()
  p.binary = RELEASED
  p:transfer(last)
  p:says('query kv.get mixed', 0, '2')
  upgrade(two)
  upgrade(last)

  end_clients()
  p:wait('the newer rules', function() return select(2, p:run('limits')):find('runtime +' .. NEWEST) end)
  equal()
  p:says('query kv.get colour', 0, 'teal')
  p:says('query counter.value apples', 0, '3')
  assert.equal(first, p:says(add_once, 0))
  p:says('query counter.value pears', 0, '2')
  check_history()
end

local function keeps_old_version_out()
  p:says('call counter.add apples 1', 0)
  p:says('limits', 0)
  local last = leader()
  local back = last % 3 + 1
  for _, id in ipairs { back, (last + 1) % 3 + 1, last } do upgrade(id) end
  p:wait('the newer rules', function() return select(2, p:run('limits')):find('runtime +' .. NEWEST) end)
  p:stop(back)
  p.binary = RELEASED
  start(back)
  p.binary = P.BIN
  p:wait('it waits', function() return select(2, p:run('status')):find 'WAITS' or select(2, p:run('status')):find 'PARKED' end)
  p:says('status --wait --timeout 500', 3)
  assert.is_nil(select(2, p:run 'status'):match '[^\n]*tidelock rebuild.*')
  for i = 2, 5 do p:says('call counter.add apples 1', 0, tostring(i)) end
  p:says('snapshot --to 127.0.0.1:' .. p.ports[leader()], 0)
  upgrade(back)
  equal()
  p:says('query counter.value apples --read stale --to 127.0.0.1:' .. p.ports[back], 0, '5')
end

describe('an upgrade from #' .. VERSION, function()
  before_each(function() form() end)
  it('goes node by node under load, and loses nothing', upgrades_under_load)
  if HELD < NEWEST then it('keeps the old version from a state that it cannot compute', keeps_old_version_out) end
end)

describe('an upgrade from #' .. VERSION .. ' that holds the runtime', function()
  local OPTIONS = '--snapshot-keep 10 --past-bytes '
  local BALLAST = [[return { name = 'ballast', version = 1, state = { rows = 'map' },
    commands = { fill = function(ctx, part) for i = 1, 10 do ctx.db.rows:put(part * 10 + i, ('x'):rep(100000)) end end } }]]
  local MOST_SNAPSHOTS = 32 -- at 4 MB each, twice what an archive of 64 MiB holds
  local marks -- marks[n] is an entry at which the counter was n

  before_each(function() marks = {} end)

  local function to(id) return ' --to 127.0.0.1:' .. p.ports[id] end

  local function mark()
    local answer = p:says('call counter.add marks 1 --json', 0)
    table.insert(marks, (assert(answer:match '"index":(%d+)', answer)))
  end

  local function await_load()
    for i = 1, #clients do
      local function history() return select(2, P.sh('cat ' .. p:path('history.' .. i))) end
      local size = #history()
      p:wait('an answer to client ' .. i, function() return history():find('%f[%w]ok%f[%W]', size) end)
    end
  end

  local function without_load(...)
    P.pause(unpack(clients))
    for _, step in ipairs { ... } do step() end
    P.sh('kill -CONT ' .. table.concat(clients, ' '))
  end

  local function snapshot()
    mark()
    for id = 1, 3 do
      p:wait('a snapshot of node ' .. id, function() -- the command allows only a second for the TLS handshake
        local status, said = p:run('snapshot' .. to(id))
        return status == 0 or not said:find 'connect: Connection timed out' and error(said, 0)
      end)
    end
  end

  -- The leader goes last, and ends by leader_signal.
  local function roll(binary, options, after_restart, leader_signal)
    local last = leader()
    for step = 1, 3 do
      restart((last + step - 1) % 3 + 1, binary, options, step == 3 and leader_signal or nil)
      await_load()
      mark()
      if after_restart then after_restart() end
    end
  end

  -- Takes snapshots until each archive has lost a snapshot that is younger than its first.
  local function thin_archives()
    local seen = { {}, {}, {} }
    for _ = 1, MOST_SNAPSHOTS do
      snapshot()
      local thinned = {}
      for id = 1, 3 do
        local files = select(2, P.sh('ls ' .. p:path('n' .. id)))
        for name in files:gmatch 'past%-s%S+' do seen[id][name] = true end
        for name in pairs(seen[id]) do
          if name > (files:match 'past%-s%S+' or name) and not files:find(name, 1, true) then thinned[id] = true end
        end
      end
      if thinned[1] and thinned[2] and thinned[3] then return end
    end
    error(('an archive was not thinned after %d snapshots'):format(MOST_SNAPSHOTS))
  end

  it('can be undone under load, after snapshots and with a thinned archive', function()
    form(OPTIONS .. '64MiB')
    p:says('deploy ' .. p:write('ballast.lua', BALLAST), 0)
    for part = 1, 4 do p:says('call ballast.fill ' .. part, 0) end
    begin_clients()
    -- A follower that lags during a compaction receives a snapshot, and its archive starts over.
    without_load(equal, snapshot)
    roll(P.BIN, OPTIONS .. '64MiB --runtime ' .. HELD)
    without_load(equal, snapshot, thin_archives) -- only snapshots with little log between them are thinned
    roll(RELEASED, OPTIONS .. '64MiB')
    end_clients()
    equal()
    snapshot()
    equal()

    for id = 1, 3 do
      assert.equal(#marks, tonumber(p:says('query counter.value marks --read stale' .. to(id), 0)))
      for n = id, #marks, 3 do
        local said = p:says(("at %s -e 'query counter.value marks'%s"):format(marks[n], to(id)), 0)
        assert.equal(n, tonumber(said:match '(%d+)\n$'), said)
      end
    end
    check_history()
  end)

  local function keeps_flows_and_commands(has_tls)
    local TRIPS = 4 -- that begin in each round
    local rounds, deploys = 0, 0

    local function deploy(runtime)
      local binary = p.binary
      deploys = deploys + 1
      p.binary = runtime == NEWEST and P.BIN or RELEASED -- the new command deploys nothing under a hold
      p:says('deploy --timeout 60000 ' .. p:write('trips.lua', (TRIPS_SERVICE:gsub('VERSION', deploys))), 0)
      p.binary = binary
    end

    local function work(task)
      local script = "require 'tidelock.client'.new():work('trips.%s', function(input) return input end, { concurrency = 8 })"
      p:background('run ' .. p:write(task .. '.lua', script:format(task)), task)
    end

    -- Does not wait for the flows, so the next restart finds them at any step.
    local function next_round()
      rounds = rounds + 1
      p:says(('call trips.advance %d %d'):format(rounds, TRIPS), 0)
    end

    -- A deploy replays all open flows, and the next version must load the snapshots.
    local function end_stage(runtime)
      p:wait('runtime ' .. runtime, function() return tonumber((select(2, p:run 'limits runtime'))) == runtime end)
      deploy(runtime)
      next_round()
      snapshot()
      without_load(equal)
    end

    local function roll_under_pipeline(binary, options, leader_signal)
      local name = 'pipeline' .. rounds
      local function acknowledged() return tonumber(p:read(name .. '.said'):match '(%d+)\n$') or 0 end
      local function await_progress()
        local before = acknowledged()
        p:wait('answers to the pipeline', function() return acknowledged() > before end)
      end
      local function after_restart()
        next_round()
        await_progress()
      end
      p:background(('run spec/live/pipelined_client.lua %s %s'):format(name, p:path(name .. '.stop')), name)
      await_progress()
      roll(binary, options, after_restart, leader_signal)
      p:write(name .. '.stop', '')
      p:wait('the end of the pipeline', function() return P.sh('test -s ' .. p:path(name .. '.status')) == 0 end)
      assert.equal('0\n', p:read(name .. '.status'), p:read(name .. '.said'))
      assert.equal(acknowledged(), tonumber(p:says('query counter.value ' .. name, 0)))
    end

    form(nil, has_tls)
    deploy(HELD)
    work 'book'
    begin_clients()
    end_stage(HELD)
    roll_under_pipeline(P.BIN, FREQUENT_SNAPSHOTS .. ' --runtime ' .. HELD, 'KILL')
    end_stage(HELD)
    roll_under_pipeline(RELEASED, FREQUENT_SNAPSHOTS, 'KILL')
    end_stage(HELD)
    roll_under_pipeline(P.BIN, FREQUENT_SNAPSHOTS)
    end_stage(NEWEST)
    work 'approve'
    p:says(('call trips.finish %d %d'):format(rounds, TRIPS), 0)
    p:wait('the end of all flows', function() return tonumber(p:says('query trips.total ended', 0)) == rounds * TRIPS end)
    end_clients()
    equal()

    local legs = TRIPS * rounds * (rounds + 1) / 2 -- a trip has one for each round since its start
    for id = 1, 3 do assert.equal(legs, tonumber(p:says('query trips.total legs --read stale' .. to(id), 0))) end
    check_history()
  end

  it('keeps open flows on the way there, on the way back, and at the switch to the newest runtime', function()
    keeps_flows_and_commands(false)
  end)
  it('keeps them with TLS too', function() keeps_flows_and_commands(true) end)
end)
