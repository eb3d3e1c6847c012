-- The order of a client's commands, and its notice of a lost session, at real nodes. The cases are in sessions/.
-- Needs: python node npm
local P = require 'spec.support.processes'
local npm = require 'spec.support.npm'

local MACHINES = '--machine spec/live/sessions/journal.lua --machine examples/lock.lua --machine examples/election.lua '
  .. '--machine examples/presence.lua'
local PROGRAMS = { JavaScript = 'node spec/live/sessions/cases.mjs',
  Python = 'env PYTHONPATH=src/package/python /usr/bin/python3 -B -W error spec/live/sessions/cases.py' }
PROGRAMS['JavaScript and Python'] = PROGRAMS.JavaScript -- it starts a candidate of each

-- Starts `count` nodes before the cases of this block. -> a function that declares a case
local function cluster(count, prepare)
  local p, addresses, pids = nil, {}, {}
  lazy_setup(function()
    p = P.new(count)
    assert(P.sh(('cp build/src/web/client.js %s/client.mjs && ln -s %s/node_modules %s'):format(p.dir, npm(), p.dir)) == 0)
    for id = 1, count do
      p:start(id, 'n' .. id, ('%s --cluster %s'):format(MACHINES, p.line))
      addresses[id], pids[id] = '127.0.0.1:' .. p.ports[id], p.pids[id].pid
    end
    p:ready()
    if prepare then prepare(p) end
  end)
  lazy_teardown(function() p:close() end)
  return function(title, language, case)
    it(('%s, in %s'):format(title, language), function()
      if language == 'Lua' then return p:says(('run spec/live/sessions/%s.lua'):format(case), 0) end
      local status, said = P.sh(('timeout 60 %s %s %s %s %s 2>&1')
        :format(PROGRAMS[language], case, p.dir, table.concat(addresses, ','), table.concat(pids, ' ')))
      assert.same({ 0, '' }, { status, said })
    end)
  end
end

describe('a client of three nodes', function()
  local case = cluster(3)
  for _, language in ipairs { 'JavaScript', 'Python' } do
    case('keeps its order through BUSY, a timeout, a new session and a hung leader', language, 'order')
  end
end)

describe('the holder of a lock', function()
  cluster(3)('outlasts a killed leader, and is followed when it is killed or ends', 'JavaScript and Python', 'lock')
end)

local function small_sessions(p) p:says('call tidelock.limits session_bytes 65536 --timeout 60000', 0) end

describe('a client of one node', function()
  local case = cluster(1, small_sessions)
  for _, language in ipairs { 'JavaScript', 'Python' } do case('completes a burst that fills its session', language, 'burst') end
  for _, language in ipairs { 'JavaScript', 'Python', 'Lua' } do
    case('gives up a session by its own clock', language, 'notice')
    case('does not take the answer to a query for a renewal', language, 'query')
  end
  case('holds in turns, releases after an error, and learns of a lost lease', 'JavaScript', 'hold')
  case('holds until it is closed, and refuses a wrong holder or field', 'Python', 'hold')
  case('stays present when its session is replaced', 'JavaScript', 'presence')
  case('never leads together with another when links are cut', 'JavaScript and Python', 'election')
end)
