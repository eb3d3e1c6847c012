-- tidelock incident on real nodes. spec/cli/incident_spec.lua has more kinds of incidents, of simulated ones.
local P = require 'spec.support.processes'

local p
after_each(function() p:close() end)

local function play(name)
  local status, said = P.sh(('%s sim %s 2>&1'):format(P.BIN, p:path(name)))
  assert.equal(0, status, said .. p:read(name))
  return said
end

describe('tidelock incident', function()
  it('repeats a partition during a deploy on virtual time', function()
    p = P.new(0)
    local status, said = P.sh(('TMPDIR=%s timeout -s KILL 600 %s run spec/live/incident.lua %s 2>&1'):format(p.dir, P.BIN, p:path 'night.lua'))
    assert.equal(0, status, said)
    assert.truthy(said:find 'its migration begins.*links fail.*node %d leads.*the migration has ended.*links return', said)
    local played = play 'night.lua'
    assert.truthy(played:find(('^same +leaders [^\n]*%s, [^\n]*%s'):format(said:match '(%d)\t(%d)\n$')), played)
    for _, line in ipairs { 'deploys +%d+ of the log succeeded', 'commands +%d+ of the log gave the recorded answer',
      'commands +%d+ failed with the recorded code', 'code +tally is at version 2', 'rows +100 in 1 map' } do
      assert.truthy(played:find('\nsame +' .. line), played)
    end
    assert.equal('600\n700\n', select(2, P.sh(('stat -c %%a %s %s'):format(p:path 'night.lua', p:path 'night.files'))))
  end)

  it('records failed commands, and no request about tokens', function()
    p = P.new(3)
    p:start(1, 'n1', '--machine examples/kv.lua --cluster ' .. p.line) -- alone, it refuses everything
    p:wait('the node answers', function() return p:run('query tidelock.recorded --timeout 200') == 0 end)
    p:says('run ' .. p:write('ask.lua', [[
      local client, wire = require 'tidelock.client'.new(nil, { timeout = 60000 }), require 'tidelock.wire'
      for _, name in ipairs { 'kv.set', 'tidelock.tokens', 'tidelock.auth' } do
        assert(client:attempt(name, wire.pack { 'sent to ' .. name }, { timeout_ms = 1 }, client.now() + 60000, {}) == 'answered')
      end
      for name in client:raw('tidelock.recorded', wire.pack {}, {}, true):gmatch 'sent to (%l+)' do
        assert(name == 'kv')
        print 'kept'
      end]]), 0, 'kept')
  end)

  it('needs no leader, names the nodes that are gone, and plays sessions and batches', function()
    p = P.new(3)
    p.times = '--heartbeat 100 --election 1000'
    for id = 1, 3 do p:start(id, 'n' .. id, '--machine examples/kv.lua --cluster ' .. p.line) end
    p:ready()
    p:transfer(1) -- otherwise an election could fall between the two kills
    p:says('run ' .. p:write('calls.lua', [[
      local client = require 'tidelock.client'.new(nil, { timeout = 60000 })
      local session = assert(client:session { ttl = 600000 })
      for _ = 1, 3 do assert(session:call('kv.incr', 'n')) end
      assert(client:call('tidelock.batch', { 'kv.incr', { 'n' } }, { 'kv.set', { 'a', 1 } }))]]), 0)
    p:says('status --wait --timeout 60000', 0)
    for id = 2, 3 do p:stop(id, 'KILL') end
    local to = ' --timeout 10000 --to 127.0.0.1:' .. p.ports[1]
    local said = p:says('incident ' .. p:path 'gone.lua' .. to, 0)
    assert.truthy(said:find 'node 2 is gone' and said:find 'node 3 gave no record: it does not answer', said)
    assert.truthy(play 'gone.lua':find '\nsame +rows +2 in 1 map')
    p:says('incident ' .. p:path 'gone.lua' .. to, 6)
    p:says('incident ' .. p:path 'early.lua' .. ' --until "1h ago"' .. to, 1)
    assert.is_true(P.sh('test -e ' .. p:path 'early.files') ~= 0)
  end)
end)
