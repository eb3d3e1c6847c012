-- The recording of a scripted cluster on virtual time, and its bounds.
local P = require 'spec.support.processes'

local OPEN = [[
local c = require 'tidelock.cluster' { nodes = 4, founders = 3, machines = { kv = 'examples/kv.lua' }, snapshots = { keep = 0 } }
local function list(kind, text)
  local found = {}
  c.recording:follow(function(line) found[#found + 1] = line.kind == kind and text(line) or nil end)()
  print(table.concat(found, ', '))
end
]]

describe('the recording', function()
  local p
  before_each(function() p = P.new(0) end)
  after_each(function() p:close() end)

  local function run(words, code)
    p:write('script.lua', code)
    local status, said = P.sh(('timeout 300 %s %s %s 2>&1 < /dev/null'):format(P.BIN, words, p:path 'script.lua'))
    assert.equal(0, status, said)
    return said
  end
  local function play(code) return run('run --mode sim', OPEN .. code) end

  it('has each deploy and snapshot once, the links, and the answers of a replica that lags', function()
    assert.equal('kv, n 1, (policy), n removed\ntaken, installed\n6, 0\nNOT_FOUND, 1, 3\n3\n', play [[
      local leader = c:leader()
      local lagging = c:node(leader.id % 3 + 1)
      local at_leader = c:with { node = leader }
      assert(c:deploy 'n=examples/counter.lua')
      assert(c:deploy('examples/policy_spares.lua', { kind = 'policy' }))
      assert(c:undeploy 'n')
      lagging:kill():start()
      c:wait_equal()
      c:show('kv.get', 'a')
      c:sleep(200)
      assert(at_leader:call('kv.set', 'a', 1))
      c:sleep(200)
      c:partition({ lagging }, 'rest')
      assert(at_leader:call('kv.set', 'a', 2))
      c:sleep(200)
      assert(at_leader:call('kv.set', 'a', 3))
      assert(c:snapshot(leader))
      c:sleep(3000)
      c:heal()
      c:sleep(3000)
      list('deployed', function(line) return line.mount == 'n' and 'n ' .. (line.version or 'removed') or line.mount end)
      list('snapshot', function(line) return line.installed and 'installed' or 'taken' end)
      list('links', function(line) return #line.cut end)
      list('shown', function(line) return line.node == lagging.id and (line.value or line.error:match '^[%u_]+') end)
      print(#c.calls.list)]])
  end)

  it('tells members and wait_equal that a dead node was replaced', function()
    assert.equal('123/, 123/4, 234/\n2\t3\t4\n', play [[
      c:wait_equal()
      c:kill(1)
      c:wait_leader()
      assert(c:change_members { add = 4 })
      c:start(4)
      assert(c:change_members { replace = 1, by = 4 })
      c:wait_equal()
      list('members', function(line) return table.concat(line.voters) .. '/' .. table.concat(line.learners) end)
      local members = c:members()
      print(members[1].id, members[2].id, members[#members].id)]])
  end)

  it('changes nothing in a run by followers and pinned queries', function()
    local code = [[
      local task = c:go(function() for i = 1, 50 do c:call('kv.set', 'a', i) end end)
      c:go(function() task:wait() print(c:time()) end)
      c:leader():kill()
      task:wait()
      c:sleep(500)
      print(c:time(), c:call('kv.set', 'b', 1))
      list('state', function(line) return line.at .. line.role end)
      list('progress', function(line) return line.at .. ' ' .. line.applied end)]]
    assert.equal(play(code), play("c:show('kv.get', 'a') c.back.between = function() end\n" .. code))
  end)

  it('drops old calls but no roles, and keeps the totals and the last progress', function()
    assert.equal('true\ttrue\t3\t250000\t7\n', run('run', [[
      local recording = require 'tools.cluster.recording'.new(function() return 0 end, function() end)
      recording:add('cluster')
      recording:add('progress', { node = 2, applied = 7 })
      for i = 1, 250000 do
        if i % 100000 == 1 then recording:add('state', { node = 1, term = i }) end
        recording:add('reply', { request = i, ok = true, definite = true })
      end
      local roles, replies, applied = 0, 0, nil
      recording:follow(function(line)
        if line.kind == 'state' then roles = roles + 1 end
        if line.kind == 'reply' then replies = replies + (line.count or 1) end
        applied = line.applied or applied
      end)
      print(#recording.lines <= 200000, recording.lines[1].thinned, roles, replies, applied)]]))
  end)
end)
