-- The manual's procedures work after each other, in every order, and so do the remedies that they print.
-- Each procedure takes the node that the one before it has changed, and leaves three voters.
local closed_port = require 'spec.support.closed_port'
local Operator = require 'spec.support.operator'
local P = require 'spec.support.processes'

local OLD_RUNTIME = 9
local cluster

local function move()
  local id = cluster.ids[3]
  cluster.p:stop(id)
  cluster:write()
  cluster:move(id, cluster.ids[1])
end

local function replace()
  local dead = table.remove(cluster.ids)
  cluster.p:stop(dead, 'KILL')
  cluster:check_writes(cluster.ids[1]) -- waits for a leader, so that the next write has a definite outcome
  cluster:write()
  cluster:invite('replace ' .. dead)
end

local function reload_keys(count)
  for _, id in ipairs(cluster.ids) do
    P.sh('kill -HUP ' .. cluster.p.pids[id].pid)
    cluster.p:wait('the keys of node ' .. id, function()
      local _, metrics = cluster.p:run(('query tidelock.metrics --to %s --cluster-key %s'):format(cluster:address(id), cluster.key))
      return select(2, metrics:gsub('tidelock_cluster_key{', '')) == count
    end)
  end
end

local function rotate()
  cluster.p:says('key rotate ' .. cluster.key, 0)
  reload_keys(2)
  cluster:write()
  cluster.p:says('key retire ' .. cluster.key, 0)
  reload_keys(1)
end

local function shut_down()
  cluster:stop_all()
  for _, id in ipairs(cluster.ids) do
    assert.equal('0\n', cluster.p:read(cluster.directories[id] .. '.ended'))
    assert(cluster:start(id))
  end
end

-- Returns the id of the survivor, which is stopped. It had all writes, so none may be lost.
local function force_new_cluster()
  local id = cluster.ids[3]
  cluster:stop_all 'KILL'
  cluster.ids = { id }
  local command = 'recover --force-new-cluster --keep-ids --data ' .. cluster:data(id)
  local code, printed = cluster.p:run(command)
  if code ~= 0 then
    local prefix = assert(printed:match 'names that begin with (%S+): move them elsewhere, or remove them', printed)
    P.sh(('rm -r %s/%s*'):format(cluster:data(id), prefix))
    printed = cluster.p:says(command, 0)
  end
  assert.equal(cluster:address(id), printed:match 'a cluster of its own at (%S+)%.')
  cluster.pin = assert(printed:match '%-%-cluster%-id %x+', printed)
  return id
end

local function grow()
  cluster:await_members()
  cluster:write()
  for _ = 1, 2 do cluster:ask('members promote ' .. cluster:invite 'add') end
  local survivor = table.remove(cluster.ids, 1)
  table.insert(cluster.ids, survivor)
end

local function recover()
  assert(cluster:start(force_new_cluster()))
  grow()
end

local function restore()
  local backup = cluster.p:path('backup' .. cluster.writes)
  cluster:ask('backup ' .. backup)
  cluster:ask 'call kv.set late after-the-backup'
  cluster:stop_all 'KILL'
  for _, id in ipairs(cluster.ids) do
    cluster:new_directory(id)
    cluster.p:says(('restore %s --data %s --keep-ids'):format(backup, cluster:data(id)), 0,
      'with --cluster and without --cluster-id')
  end
  cluster:found ''
  cluster.p:says('query kv.get late --timeout 60s' .. cluster:client_options(), 5, 'there is no such key')
end

local function runtime() return tonumber(cluster:ask 'limits runtime':match '(%d+)\n$') end

local function hold()
  cluster.hold = '--runtime ' .. runtime()
  for _, id in ipairs(cluster.ids) do
    cluster.p:stop(id)
    assert(cluster:start(id))
    cluster:settle()
  end
end

local PROCEDURES = {
  { name = 'move', run = move, page = 'members', text = '| A node moves |' },
  { name = 'replace', run = replace, page = 'members', text = 'tidelock members replace OLD NEW=HOST:PORT' },
  { name = 'rotate the key', run = rotate, page = 'security', text = '## Rotate keys and certificates' },
  { name = 'shut down', run = shut_down, page = 'running', text = '## Stop or reload a node' },
  { name = 'recover', run = recover, page = 'repair', text = '## The majority is lost' },
  { name = 'restore', run = restore, page = 'backups', text = '## Restore a backup' },
  { name = 'hold', run = hold, page = 'upgrading', text = '## Hold the runtime' },
}
local QUICK = { ['move, then recover'] = true, ['hold, then replace'] = true }

local function check()
  cluster:await_members()
  cluster:write()
  for _, id in ipairs(cluster.ids) do cluster:check_writes(id) end
  if not cluster.hold then return end
  for _, id in ipairs(cluster.ids) do
    local own = cluster:status(id):match '"runtime_hold":(%b{})':match '"own":(%d+)'
    assert.equal(cluster.hold, '--runtime ' .. own)
  end
  assert.equal(cluster.hold, '--runtime ' .. runtime())
end

local function begin()
  cluster.p:says('key new ' .. cluster.key, 0)
  for _, id in ipairs(cluster.ids) do cluster:new_directory(id) end
  cluster:found '--machine spec/fixtures/0.11.0/examples/kv.lua' -- it must also run under OLD_RUNTIME
  cluster:write()
  cluster:check_writes(cluster.ids[3])
end

describe('procedures:', function()
  before_each(function() cluster = Operator.new() end)
  after_each(function() cluster.p:close() end)

  it('each is in the manual', function()
    for _, procedure in ipairs(PROCEDURES) do
      assert.equal(0, (P.sh(("grep -qF '%s' lua/help/%s.md"):format(procedure.text, procedure.page))), procedure.name)
    end
  end)

  for _, first in ipairs(PROCEDURES) do
    for _, second in ipairs(PROCEDURES) do
      local title = first.name .. ', then ' .. second.name
      it(QUICK[title] and title or title .. ' #long', function()
        -- As after an upgrade, a newer runtime must be available for the hold to prevent anything.
        if first.run == hold then cluster.hold = '--runtime ' .. OLD_RUNTIME end
        begin()
        first.run()
        check()
        second.run()
        check()
      end)
    end
  end

  it('status shows a hold #long', function()
    begin()
    assert.is_nil(cluster:ask 'status':find 'runtime hold')
    hold()
    assert.equal(cluster.hold, cluster:ask 'status':match 'runtime hold: node %d has ([^\n]+)')
  end)

  it('recover finds a move that is in the snapshot #long', function()
    begin()
    move()
    check()
    cluster.p:says(('snapshot --to %s --cluster-key %s'):format(cluster:address(3), cluster.key), 0)
    assert.matches('\n3  snapshot at', cluster:ask 'status')
    recover()
    check()
  end)

  for _, has_started in ipairs { false, true } do
    local title = has_started and 'after its first start #long' or 'before its first start'
    it('a recovered node keeps its pin if it moves ' .. title, function()
      begin()
      local id = force_new_cluster()
      if has_started then
        assert(cluster:start(id))
        check()
        cluster:stop_all()
      end
      cluster:move(id, id)
      grow()
      shut_down()
      check()
    end)
  end
end)

describe('recover after a move that was never committed', function()
  it('prints how to start at the new address', function()
    local p = P.new(2)
    finally(function() p:close() end)
    for id = 1, 2 do p:start(id, 'n' .. id, '--machine examples/kv.lua --cluster ' .. p.line) end
    p:ready()
    p:says('call kv.set colour teal --timeout 60s', 0)
    for id = 1, 2 do p:stop(id, 'KILL') end
    p.ports[1] = closed_port()
    local address = '127.0.0.1:' .. p.ports[1]
    p:start(1, 'n1', ('--cluster 1=%s,2=127.0.0.1:%d'):format(address, closed_port()))
    p:wait('the node has noted the move', function() return P.sh('test -e ' .. p:path 'n1/moved') == 0 end)
    p:stop(1, 'KILL')
    local printed = p:says('recover --force-new-cluster --data ' .. p:path 'n1', 0)
    p:start(1, 'n1', assert(printed:match 'start it once with (.-)NEW_ADDRESS', printed) .. address)
    p:says('status --wait --timeout 60s --to ' .. address, 0)
    p:says('query kv.get colour --timeout 60s --to ' .. address, 0, 'teal')
  end)
end)
