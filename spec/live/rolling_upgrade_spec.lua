-- An operator upgrades a cluster of a released version node by node, the leader last, while clients read and write.
-- Needs: 0.1.0 0.2.0 0.3.0 0.4.0 0.5.0 0.6.0 0.7.0 0.8.0
local P = require 'spec.support.processes'
local needs = require 'spec.support.needs'
local releases = require 'spec.support.releases'

local NEWEST = require 'spec.support.machine'.C.RUNTIME_NEWEST

local p, clients, RELEASED

local function form(version)
  local examples = 'spec/fixtures/' .. version .. '/examples'
  RELEASED = P.released(version)
  p, clients = P.new(3), {}
  p.binary = RELEASED
  for id = 1, 3 do
    p:start(id, 'n' .. id, ('--machine @/kv.lua --machine @/queue.lua --machine @/counter.lua '):gsub('@', examples)
      .. '--snapshot-entries 300 --snapshot-keep 100 --cluster ' .. p.line)
  end
  p:ready()
end

-- Clients of both versions read and write a few keys, and write down what they were told.
local function begin_clients()
  local to = p.line:gsub('%d=', '')
  for i, binary in ipairs { RELEASED, P.BIN, P.BIN } do
    local pid = p:path('client' .. i .. '.pid')
    P.sh(('%s run spec/live/history_client.lua %s 1-%d %s > /dev/null 2>&1 & echo $! > %s'):format(binary, to, i,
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

local function upgrade(id)
  p:stop(id)
  p.binary = P.BIN
  p:start(id, 'n' .. id, '--snapshot-entries 300 --snapshot-keep 100')
  p:ready()
end

local function upgrades_under_load()
  p:says('call kv.set colour teal --ttl 1h', 0)
  p:says('call counter.add apples 3', 0)
  p:says('call queue.push letters hello', 0)
  local session = select(2, p:run('call tidelock.session_open 600000')):match('[%w-]+')
  local first = p:says(('call --session %s --seq 1 counter.add pears 2'):format(session), 0)
  begin_clients()

  local last = leader()
  local one, two = last % 3 + 1, (last + 1) % 3 + 1
  upgrade(one)
  p:says('call kv.set mixed 1', 0)
  p:says('snapshot', 0)
  assert.equal(first, p:says(('call --session %s --seq 1 counter.add pears 2'):format(session), 0))
  -- A leader of the new version leads one of the old, and the other way round.
  p:transfer(one)
  p:says('call kv.set mixed 2', 0)
  p:stop(two, 'KILL')
  p:start(two, 'n' .. two)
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
  assert.equal(first, p:says(('call --session %s --seq 1 counter.add pears 2'):format(session), 0))
  p:says('query counter.value pears', 0, '2')
  P.sh(('cat %s > %s'):format(p:path('history.*'), p:path('history')))
  p:says('history check ' .. p:path('history'), 0, 'linearizable')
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
  p:start(back, 'n' .. back)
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

for _, version in ipairs(needs.VERSIONS) do
  describe('an upgrade from #' .. version .. (needs.RECENT[version] and '' or ' #long'), function()
    before_each(function() form(version) end)
    it('goes node by node under load, and loses nothing', upgrades_under_load)
    if releases.RUNTIMES[version] < NEWEST then it('keeps the old version from a state that it cannot compute', keeps_old_version_out) end
  end)
end
