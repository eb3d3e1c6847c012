-- Policies do on real nodes what they do in the test host, and a released autopilot survives an upgrade.
local P = require 'spec.support.processes'
local recorded = require 'spec.support.recorded'
local compiler = require 'spec.support.compiler'

local NEWEST = tonumber(require 'spec.support.machine'.C.RUNTIME_NEWEST)

local p
after_each(function() p:close() end)

local function join(id) p:start(id, 'n' .. id, '--join 127.0.0.1:' .. p.ports[1]) end

local function found(id, words)
  local founders = p.line:match '^[^,]+,[^,]+,[^,]+'
  p:start(id, 'n' .. id, ('--cluster %s %s'):format(founders, words))
end

-- Prints the members like '1v 2v 4l', and the policy's failure if there is one.
local MEMBERS = [[
local now = assert(assert(require 'tidelock.client'.new()):query 'tidelock.members')
local words = {}
for i, m in ipairs(now.members) do words[i] = m.id .. m.role:sub(1, 1) end
io.write(table.concat(words, ' '), now.joint and ' joint' or '', now.alarm or '')]]

local function has_members(expected) return select(2, p:run('run ' .. p:write('members.lua', MEMBERS))) == expected end

local function wait_for_members(expected)
  p:wait('the members ' .. expected, function() return has_members(expected) end)
end

local EVICT = [[
return { name = 'evict', every = '1s', admit = function() return true end,
  review = function(_, view)
    local slow, spare
    for _, m in ipairs(view.members) do
      if m.role == 'voter' and m.slow then slow = m end
      if m.role == 'learner' and m.steady_ms >= 1000 and not m.slow then spare = m end
    end
    if slow and spare then return { { op = 'promote', id = spare.id }, { op = 'demote', id = slow.id }, why = 'its disk is slow' } end
  end }]]

local EVICT_SPEC = [[
it('evicts', function()
  local h = require 'tidelock.test'.policy 'evict.lua'
  assert(h:join {})
  h:advance(5000)
  assert.same({ 1, 2, 3 }, h:voters())
  h:slow_disk(2, 150)
  h:advance(10000)
  assert.same({ 1, 3, 4 }, h:voters())
end)]]

local ENDLESS_MIGRATION = [[
ops.version = ops.version + 1
ops.state = { steps = 'map' }
ops.migrate = { [ops.version] = function(ctx)
  ctx.db.steps:add('count', 1)
  return 'more'
end }
return ops]]

describe('on real nodes', function()
  it('a policy evicts a voter with a slow disk, as in its spec', function()
    p = P.new(4)
    local policy = p:write('evict.lua', EVICT)
    p:says('test ' .. p:write('evict_spec.lua', EVICT_SPEC), 0)
    compiler.library(p:path 'disk.so', 'spec/support/hanging_disk.c')
    for id = 1, 3 do
      p.binary = ('LD_PRELOAD=%s SLOW=%s %s'):format(p:path 'disk.so', p:path('slow' .. id), P.BIN)
      found(id, '--machine examples/kv.lua --policy ' .. policy)
    end
    p.binary = P.BIN
    wait_for_members '1v 2v 3v'
    join(4)
    wait_for_members '1v 2v 3v 4l'
    p:write('slow2', '')
    p:wait('the eviction', function()
      p:run 'call kv.set colour teal'
      return has_members '1v 2l 3v 4v'
    end)
  end)

  -- examples/spec/policy_steered_spec.lua expects the same members.
  it('commands steer the members, and the last wish holds during a migration #long', function()
    p = P.new(5)
    for id = 1, 3 do found(id, '--machine examples/ops.lua --policy examples/policy_steered.lua') end
    p:wait('the service', function() return p:run 'call ops.resize 5' == 0 end)
    join(4)
    wait_for_members '1v 2v 3v 4l'

    local _, source = P.sh 'cat examples/ops.lua'
    local endless = source:gsub('return ops\n$', ENDLESS_MIGRATION)
    p:background('deploy --yes ' .. p:write('ops.lua', endless), 'deploy')
    local function is_migrating() return select(2, p:run 'query ops.wishes --timeout 500'):find 'BUSY' end
    p:wait('the migration', is_migrating)
    join(5)
    wait_for_members '1v 2v 3v 4v 5v'
    p:wait('that it still migrates', is_migrating)
    p:says('undeploy ops --abort --yes', 0)

    p:says('call ops.lead 5', 0)
    p:wait('the new leader', function() return select(2, p:run 'status --json'):match '"leader":(%d)' == '5' end)
    p:says('call ops.resize 3', 0)
    wait_for_members '1v 2v 3l 4l 5v'
  end)

  it("0.6.0's autopilot replaces dead voters on the newest runtime, after a restart from a snapshot, and after another deploy #long", function()
    p = P.new(6)
    if not recorded.open(p, '0.6.0/autopilot') then return pending(recorded.NO_NAMESPACE) end
    local policy = p:path 'policy.lua' -- the deployed autopilot, with dead = 3000 and steady = 500
    local third = 3 -- the voter beside nodes 1 and 2

    local function restart_in_turn()
      for _, id in ipairs { 1, 2, third } do
        p:stop(id)
        p:start(id, 'n' .. id)
        p:wait('its return', function() return p:run('query kv.count --to 127.0.0.1:' .. p.ports[id]) == 0 end)
      end
    end

    local function replace_third()
      p:says(('call kv.set key%d 1'):format(third), 0)
      join(third + 1)
      wait_for_members(('1v 2v %dv %dl'):format(third, third + 1))
      p:stop(third, 'KILL')
      third = third + 1
      wait_for_members(('1v 2v %dv'):format(third))
    end

    for id = 1, 3 do p:start(id, 'n' .. id) end
    wait_for_members '1v 2v 3v'
    p:wait('the newest runtime', function() return select(2, p:run 'limits runtime') == NEWEST .. '\n' end)
    replace_third()
    p:says('snapshot --to 127.0.0.1:' .. p.ports[1], 0)
    restart_in_turn()
    replace_third()
    p:says('deploy --yes --policy ' .. policy, 0)
    replace_third()
    assert.equal('3\n', p:says('query kv.count', 0))
  end)
end)
