-- A script on virtual time has the lab's controls, and can stage the usual talks on Raft with any seed.
local P = require 'spec.support.processes'

local p
before_each(function() p = P.new(0) end)
after_each(function() p:close() end)

local function script(options, code)
  return p:write('talk.lua', ("local c = require 'tidelock.cluster' { machines = { kv = 'examples/kv.lua' }, %s }\n"):format(options) .. [[
    local function status(id) return c:node(id):status() end
    local function refused(text, method, ...)
      local ok, why = pcall(c[method], c, ...)
      assert(not ok and why:find(text, 1, true), method .. ': ' .. tostring(why))
    end
  ]] .. code)
end

local function passes(options, code) p:says('sim --seeds 1..5 ' .. script(options, code), 0) end

local LED = 'c:hold_timeouts() c:campaign(1) c:wait_equal()\n'

describe('a script on virtual time', function()
  it('decides who campaigns, also after a restart', function()
    passes('prevote = false', [[
      c:hold_timeouts()
      c:sleep(10000)
      for id = 1, 3 do assert(status(id).role == 'follower') end
      c:campaign(3)
      assert(c:leader().id == 3)
      c:wait_equal()
      local term = status(3).term
      c:kill(3) c:kill(2) c:partition({ 2 }, 'rest') c:start(2)
      c:sleep(10000)
      assert(status(1).term == term and status(2).term == term)
      c:release_timeouts()
      c:sleep(100)
      assert(status(1).term > term and status(2).term > term)]])
  end)

  it('delivers and drops single messages', function()
    passes('', [[
      c:hold_timeouts() c:hold('*') c:campaign(2)
      refused('no RequestVote is held', 'deliver', '2->1', 'RequestVote')
      local term = status(2).term
      c:drop('2->3')
      refused('no message is held', 'deliver', '2->3')
      c:deliver('2->1', 'PreVote')
      assert(status(2).term == term)
      c:deliver('1->2')
      assert(status(2).role == 'candidate' and status(1).term < status(2).term)
      c:deliver('2->*', 'all')
      assert(status(3).term == status(2).term and status(2).role == 'candidate')
      c:release('*')
      assert(c:leader().id == 2)
      c:wait_equal()]])
  end)

  it('holds entries from an index on, while heartbeats keep the leader', function()
    passes('', LED .. [[
      local last = status(1).last
      c:hold('1->*')
      for _, value in ipairs { 'a', 'b' } do assert(not c:with { node = 1, timeout = 50 }:call('kv.set', 'x', value)) end
      c:drop('1->*', 'all') -- so that both entries are sent again in one message
      c:hold_entries(1, { from = last + 2 })
      c:release('1->*')
      c:sleep(5000)
      assert(status(1).role == 'leader' and status(1).commit == last + 1 and status(2).last == last + 1)
      c:release_entries(1)
      c:wait_equal()
      assert(c:query('kv.get', 'x') == 'b')
      c:hold_entries(1)
      assert(not c:with { timeout = 3000 }:call('kv.set', 'x', 'c'))
      c:deliver('1->2')
      c:sleep(20)
      assert(c:with { node = 1, read = 'stale' }:query('kv.get', 'x') == 'c' and status(3).last < status(2).last)]])
  end)

  it('holds a snapshot as it holds the entries in it', function()
    passes('snapshots = { entries = 20, keep = 0 }', LED .. [[
      c:kill(3)
      for i = 1, 200 do assert(c:call('kv.set', 'x', i)) end
      c:sleep(2000) c:hold_entries(1) c:start(3) c:sleep(3000)
      assert(status(3).last < 20)
      c:release_entries(1) c:wait_equal()]])
  end)

  it('gets an error for a control that can have no effect', function()
    passes('', LED .. [[
      refused('leads already', 'campaign', 1)
      refused('still hears a leader', 'campaign', 2)
      refused('wants a node, 1 to 3', 'campaign', 4)
      refused('wants a way', 'hold', '1>2')
      refused('wants a message', 'deliver', '1->2', 'Vote')
      refused('from 1', 'drop', '1->2', 0)
      refused('no message is held', 'drop', '1->2')
      refused('not held', 'release', '1->2')
      refused('not held', 'release_entries', 1)
      refused('form', 'hold_entries', 1, { form = 3 })
      refused('from', 'hold_entries', 1, { from = 0 })
      refused('takes at most', 'hold', '1->2', 'AppendEntries')
      refused('held already', 'hold_timeouts')
      c:hold('1->3') c:sleep(200)
      refused('held only', 'deliver', '1->3', 50)
      refused('until c:release_timeouts', 'wait', 'nothing', 1, function() end)
      c:pause(3)
      refused('node 3 is paused', 'deliver', '1->3')
      c:kill(3)
      refused('node 3 is down', 'campaign', 3)
      refused('no message is held', 'deliver', '1->3')]])
  end)

  it('records held links, and no timer that is held', function()
    passes('', [[
      local held, longest = nil, 0
      c.recording:follow(function(line)
        if line.kind == 'held' then held = line.links elseif line.kind == 'timer' then longest = math.max(longest, line.left or 0) end
      end)
      ]] .. LED .. [[
      c:hold('2->3') c:hold_entries(1) c:sleep(10)
      assert(#held == 3 and held[3][1] == 2 and held[3][2] == 3)
      assert(c:restore(1))
      c:wait_equal()
      assert(#held == 0 and longest < 10000, longest)]])
  end)

  it('gives the talk on pre-vote, with and without', function()
    for prevote, outcome in pairs { ['true'] = '==', ['false'] = '>' } do
      passes('prevote = ' .. prevote, LED .. ([[
        c:release_timeouts()
        local term = status(1).term
        c:partition({ 3 }, 'rest') c:sleep(8000)
        assert(status(3).term %s term and status(1).term == term)
        c:heal() c:sleep(2000) c:wait_equal()
        assert(c:leader():status().term %s term)]]):format(outcome, outcome))
    end
  end)

  it('gives the talk on majorities', function()
    passes('nodes = 5', LED .. [[
      c:release_timeouts()
      c:kill(4) c:kill(5)
      assert(c:call('kv.set', 'x', 'three'))
      c:kill(3)
      assert(not c:with { node = 1, timeout = 3000 }:call('kv.set', 'x', 'two'))
      c:start(3)
      assert(c:query('kv.get', 'x') == 'two')]])
  end)
end)

describe('resend', function()
  for _, mode in ipairs { 'sim', 'live' } do
    it('returns the first result, and runs nothing again, in mode ' .. mode, function()
      p:says(('run --mode %s %s'):format(mode, script('nodes = 1', [[
        local ann, bob = c:with {}, c:with { session = assert(c:session {}) }
        assert(ann:call('kv.set', 'x', 'a'))
        for _, client in ipairs { ann, bob } do assert(select(2, pcall(client.resend, client)):find 'no command in a session') end
        local first = assert(bob:call('kv.cas', 'x', 'a', 'b'))
        assert(ann:call('kv.set', 'x', 'a'))
        assert(bob:query('kv.get', 'x'))
        assert(bob:resend() == first and c:query('kv.get', 'x') == 'a')
        assert(c:check_history() == 'linearizable')
        assert(bob:call('kv.cas', 'x', 'a', 'c') and c:query('kv.get', 'x') == 'c')]])), 0)
    end)
  end

  it('enters the history if it is the first attempt to run, and never denies an attempt that may have run', function()
    passes('', LED .. [[
      local bob = c:with { node = 2, timeout = 300, session = assert(c:session { ttl = 3600000, keep = false }) }
      c:kill(2)
      assert(select(2, bob:call('kv.set', 'x', 'a')).definite)
      c:start(2) c:sleep(2000)
      assert(bob:resend() and c:query('kv.get', 'x') == 'a' and c:check_history() == 'linearizable')
      c:kill(2)
      assert(select(2, bob:resend()).definite == false)]])
  end)
end)

describe('a script on real processes', function()
  it('is told to use virtual time', function()
    p:says('run ' .. script('nodes = 1', [[
      for name in ('campaign hold release deliver drop hold_entries release_entries hold_timeouts release_timeouts'):gmatch '%S+' do
        refused('--mode sim', name)
      end]]), 0)
    assert.matches('prevote = false needs virtual time', p:says('run ' .. script('prevote = false', ''), 1), 1, true)
  end)
end)
