-- Clients of a cluster on virtual time, where some node is of no use: it hangs and still takes connections, restarts, or is cut off.
local closed_port = require 'spec.support.closed_port'
local seeds = require 'spec.support.seeds'
require 'spec.support.preloaded'
local BIN = (os.getenv('TIDELOCK_BUILD') or 'build/release') .. '/tidelock'

-- Plays a script with `c`, a cluster of three whose client begins with node 1, over some seeds.
local function play(code)
  local name = os.tmpname()
  local script = name .. '.lua'
  local file = assert(io.open(script, 'w'))
  file:write("local c = require 'tidelock.cluster' { nodes = 3, timeout = 5000, mode = 'sim',\n"
    .. "machines = { 'examples/kv.lua', 'examples/counter.lua' } }\n"
    .. 'c:wait_equal()\n' .. code)
  file:close()
  local pipe = assert(io.popen(('timeout 600 %s sim %s --seeds 1..%d 2>&1; echo "#!$?"'):format(BIN, script, seeds.some(20))))
  local said = pipe:read('*a')
  pipe:close()
  os.remove(name)
  os.remove(script)
  assert.equal('0', said:match('#!(%d+)\n$'), said)
end

describe('a client whose leader dies during its deploy', function()
  it('hears from the others how it ended', function()
    play [[
      assert(c:call('kv.set', 'colour', 'teal'))
      c:sleep(1000)
      local answer, why
      local task = c:go(function() answer, why = c:deploy 'kv=examples/kv_v2.lua' end)
      c:sleep(math.random(20))
      c:leader():kill()
      task:wait()
      assert(answer, why and why.message)
      assert(c:query('kv.cell', 'colour').value == 'teal')
    ]]
  end)
end)

describe('a client whose first node hangs', function()
  it('writes and reads at the others, within its time', function()
    play [[
      c:pause(1)
      c:wait_leader { not_node = c:node(1) }
      assert(c:call('kv.set', 'colour', 'teal'))
      assert(c:query('kv.get', 'colour') == 'teal')
    ]]
  end)

  it('leaves a node that hangs while a query waits there', function()
    play [[
      assert(c:call('kv.set', 'colour', 'teal')) -- by node 1, and the connection stays
      c:pause(1)
      c:wait_leader { not_node = c:node(1) }
      assert(c:query('kv.get', 'colour') == 'teal')
    ]]
  end)

  it('does not give a command to a connection that was quiet, and hangs now', function()
    play [[
      assert(c:call('kv.set', 'colour', 'teal'))
      c:pause(1)
      c:wait_leader { not_node = c:node(1) }
      c:sleep(600)
      assert(c:call('kv.set', 'colour', 'red'))
    ]]
  end)

  it('sends a session\'s command again elsewhere, once', function()
    play [[
      local session = assert(c:session { ttl = 30000 })
      c:pause(1)
      assert(c:with { session = session }:call('counter.add', 'n', 1) == 1)
      assert(c:query('counter.value', 'n') == 1)
    ]]
  end)
end)

describe('a client whose first node is cut off', function()
  it('goes to one that hears of a leader', function()
    play [[
      c:partition({ 1 }, { 2, 3 })
      c:wait_leader { not_node = c:node(1) }
      c:sleep(3000) -- so long the old leader, or its follower, may take it for one
      assert(c:call('kv.set', 'colour', 'teal'))
      assert(c:query('kv.get', 'colour') == 'teal')
    ]]
  end)
end)

describe('a client that is left alone for long', function()
  it('does not lose its first command to a node that has restarted', function()
    play [[
      for id = 1, 3 do
        assert(c:call('kv.set', 'colour', id))
        c:stop(id) c:start(id) c:wait_equal()
      end
    ]]
  end)
end)

describe('a client that every node puts off', function()
  it('never waits for one of them longer than it has time', function()
    local pipe = assert(io.popen(BIN .. [[ run -e '
      local c = require "tidelock.client".new("127.0.0.1:]] .. closed_port() .. [[,127.0.0.1:]] .. closed_port() .. [[,127.0.0.1:]]
        .. closed_port() .. [[", { timeout = 1000 })
      local longest = 0
      function c.attempt(_, _, _, _, _, how) longest = math.max(longest, how.patience) return "unreached", "busy" end
      c:call("kv.get", "a")
      print(longest)' 2>&1]]))
    local said = pipe:read('*a')
    pipe:close()
    assert.is_true(tonumber(said) > 100 and tonumber(said) <= 1000, said)
  end)
end)

describe('a client whose command a deposed leader refuses', function()
  it('sends it again at once', function()
    play [[
      local old = c:wait_leader()
      c:partition({ old }, 'rest')
      local put = c:go(function() return c:with { node = old, timeout = 30000 }:call('kv.set', 'a', 2) end)
      assert(c:with { node = c:wait_leader { not_node = old } }:call('kv.set', 'a', 3))
      c:heal()
      local healed = c:time()
      assert(put:wait())
      assert(c:time() - healed < 3000, c:time() - healed)
    ]]
  end)
end)

describe('a watch whose events one node has dropped', function()
  local DROPPED = [[
    local function emit(key) assert(c:call('kv.set', key, 1, { ttl = 1 })) c:sleep(1000) end
    local watch = assert(c:watch('kv'))
    emit 'a'
    emit 'b'
    local from = watch:next().id
    watch:close()
    local function drop(id) assert(c:snapshot(id)) c:node(id):kill() c:node(id):start() end
    drop(1)
  ]]

  it('waits for the others while the cluster is down', function()
    play(DROPPED .. [[
      for id = 2, 3 do c:node(id):kill() end
      c:sleep(3000)
      c:go(function() c:sleep(2000) c:node(2):start() end)
      assert(assert(assert(c:watch('kv', { from = from })):next()).key == 'b')
    ]])
  end)

  it('ends without waiting for a lost node if the cluster serves', function()
    play(DROPPED .. [[
      drop(2)
      c:node(3):kill()
      assert(select(2, c:watch('kv', { from = from })).code == 'COMPACTED')
    ]])
  end)
end)

describe('a client that polls a stream with short waits', function()
  for _, fault in ipairs { 'c:node(1):pause()', "c:partition({ c:node(1) }, 'rest')" } do
    it('resumes at another node after ' .. fault, function()
      play([[
        assert(c:call('kv.set', 'a', 1))
        local live, watch = assert(c:live('kv.get', 'a')), assert(c:watch('kv'))
        assert(live:next().value == 1)
        ]] .. fault .. [[

        repeat until c:with { node = 2, timeout = 1000 }:call('kv.set', 'a', 2)
        repeat until c:with { node = 2, timeout = 1000 }:call('kv.set', 'b', 2, { ttl = 1 })
        local from, answer, event = c:time(), nil, nil
        repeat
          answer, event = answer or live:next(20), event or watch:next(20)
          assert(c:time() - from < 15000, 'a stream is stale')
        until answer and event
        assert(answer.value == 2 and event.key == 'b')
      ]])
    end)
  end
end)
