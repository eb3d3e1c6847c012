-- The queue of examples/lock.lua, with the JavaScript and Python clients at real nodes. The cases are in locks/.
-- Needs: python node npm
local P = require 'spec.support.processes'
local npm = require 'spec.support.npm'

local VERSION_3, CURRENT = 'spec/fixtures/0.5.0/examples/lock.lua', 'examples/lock.lua'

describe('a lock', function()
  local p, addresses, pids

  local function succeeds(command) assert.same({ 0, '' }, { P.sh(('(%s) 2>&1'):format(command)) }) end

  local function start(nodes, service)
    p, addresses, pids = P.new(nodes), {}, {}
    succeeds(('cp build/src/web/client.js %s/client.mjs && ln -s %s/node_modules %s'):format(p.dir, npm(), p.dir))
    for id = 1, nodes do
      p:start(id, 'n' .. id, ('--machine %s --cluster %s'):format(service, p.line))
      addresses[id], pids[id] = '127.0.0.1:' .. p.ports[id], p.pids[id].pid
    end
    p:ready()
  end
  after_each(function() p:close() end)

  local function run(language, case)
    local program = language == 'JavaScript' and 'node spec/live/locks/cases.mjs' or '/usr/bin/python3 -B -W error spec/live/locks/cases.py'
    succeeds(('TIDELOCK_TO=%s PYTHONPATH=src/package/python timeout 100 %s %s %s %s')
      :format(table.concat(addresses, ','), program, case, p.dir, table.concat(pids, ' ')))
  end

  for _, language in ipairs { 'JavaScript', 'Python' } do
    it('serves 80 waiters, of which 20 give up and 5 are killed, with under 600 entries, in ' .. language, function()
      start(1, CURRENT)
      run(language, 'crowd')
      local entries = 0
      for line in p:says('log cat ' .. p:path 'n1', 0):gmatch '%d+  term [^\n]*' do
        if not line:find 'seal of entry' then entries = entries + 1 end -- the number of seals depends on timing
      end
      assert(entries > 160 and entries < 600, entries)
    end)

    it('keeps no waiter that has gone, and leaves none waiting, in ' .. language, function()
      start(3, CURRENT)
      run(language, 'races')
    end)

    it('of version 3 serves this client without tickets, in ' .. language, function()
      start(1, VERSION_3)
      run(language, 'plain')
    end)
  end

  it('is all that a cancelled Python task gives up, with asyncio, anyio and uvloop', function()
    start(1, CURRENT)
    succeeds(('TIDELOCK_TO=%s PYTHONPATH=src/package/python timeout 100 /usr/bin/python3 -B spec/live/locks/cancel.py'):format(addresses[1]))
  end)

  it('keeps its holder and its queue when the current version is deployed over version 3', function()
    start(1, VERSION_3)
    for _, owner in ipairs { 'ada', 'bob', 'cyd' } do p:says('call lock.acquire door --wait --ttl 1h ' .. owner, 0) end
    p:says('call lock.release door 1', 0)
    p:says('deploy --yes ' .. CURRENT, 0)
    local session = p:says('call tidelock.session_open 600000', 0):match '%S+'
    p:says(('call --session %s --seq 1 lock.acquire door dan --ticket --ttl 1h'):format(session), 0, '"ticket":5')
    p:says('call lock.acquire door cyd --wait', 0, '{"place":1}')
    for _, turn in ipairs { { 'bob', 4 }, { 'cyd', 6 }, { 'dan', 7 } } do
      p:says('query lock.holder door', 0, ('{"owner":"%s","token":%d,"ttl":3600000}'):format(turn[1], turn[2]))
      p:says('call lock.release door ' .. turn[2], 0)
    end
  end)
end)
