-- Nodes that start with their usual options on the wrong volume. With a pin, no second cluster serves; without one, it is noticed.
local P = require 'spec.support.processes'

local p, key

local function sh(line, ...) assert(P.sh(('cd %s && ' .. line):format(p.dir, ...)) == 0, line) end
local function address(id) return '127.0.0.1:' .. p.ports[id] end
local function has_ended(id) return P.sh('test -s ' .. p:path('n' .. id .. '.ended')) == 0 end
local function stop_all() for id = 1, 3 do p:stop(id, 'KILL') end end

local function start(founders, id, more)
  local how = founders == 0 and '' or founders == 3 and '--machine examples/kv.lua --cluster ' .. p.line
    or id == 1 and '--machine examples/kv.lua --cluster 1=' .. address(1) or ('--join %s,%s'):format(address(1), address(5 - id))
  p:start(id, 'n' .. id, ('%s --key %s %s'):format(how, p:path 'key', more or ''))
end

-- Returns the cluster of a node that has one, and whether it reports another.
local function ask(id)
  local _, said = p:run(('query tidelock.status --timeout 500 --to %s%s'):format(address(id), key))
  local cluster = not said:find '"role":"forming"' and said:match '"cluster":"(%x+)"'
  return cluster and cluster:find '[^0]' and cluster, said:find '"other_cluster":"%x' ~= nil
end

-- Founds a cluster of three, and keeps its directories as NAME/n1 and so on. Returns its id.
local function found(founders, name)
  for id = 1, founders do start(founders, id) end
  p:says('status --wait --timeout 30000' .. key, 0)
  for id = founders + 1, 3 do
    p:says(('members add %d=%s%s'):format(id, address(id), key), 0)
    start(founders, id)
    p:says(('members promote %d --timeout 30000%s'):format(id, key), 0)
  end
  p:says('call kv.set balance 100' .. key, 0)
  p:says(('backup %s%s'):format(p:path(name .. '.snapshot'), key), 0)
  local cluster = ask(1)
  stop_all()
  sh('mkdir %s && mv n1 n2 n3 %s', name, name)
  return cluster
end

local FAULTS = {
  wiped = function(id) sh('rm -r n%d/*', id) end,
  unmounted = function(id) sh('rm -r n%d', id) end,
  cloned = function(id) sh('rm -r n%d && cp -r real/n%d n%d', id, id % 3 + 1, id) end,
  swapped = function(id) sh('rm -r n%d && cp -r other/n%d .', id, id) end,
  restored = function(id)
    sh('rm -r n%d', id)
    p:says(('restore %s --data %s'):format(p:path 'real.snapshot', p:path('n' .. id)), 0)
  end,
}

local function prepare()
  p = P.new(3)
  key = ' --cluster-key ' .. p:path 'key'
  p:says('key new ' .. p:path 'key', 0)
end

-- Waits until a node has exited, waits for admission, or is in a cluster. Returns that cluster.
local function settle(id)
  local cluster
  p:wait(('node %d has settled'):format(id), function()
    local is_new = P.sh('test -e ' .. p:path('n' .. id .. '/vote')) ~= 0
    if has_ended(id) or is_new and p:read('n' .. id .. '.log'):find 'asking again' then return true end
    cluster = ask(id)
    return cluster
  end)
  return cluster
end

for _, founders in ipairs { 1, 3 } do
  describe(('a cluster that %s founded'):format(founders == 1 and 'one node' or 'three nodes'), function()
    local real
    lazy_setup(function()
      prepare()
      real = found(founders, 'real')
      found(founders, 'other')
    end)
    lazy_teardown(function() p:close() end)
    after_each(stop_all)

    local function begin(fault, count, more)
      sh('rm -rf n1 n2 n3 n?.log && cp -r real/n? .')
      for id = 1, count do FAULTS[fault](id) end
      for id = 3, 1, -1 do
        start(id > count and 0 or founders, id, more) -- with --join, an intact member would first ask for some seconds
      end
    end

    -- The intact members start again with their first options, whatever now runs at the other addresses.
    local function restart_intact(count, more)
      for id = count + 1, 3 do p:stop(id, 'KILL') end
      for id = count + 1, 3 do start(founders, id, more) end
      for id = count + 1, 3 do assert.equal(real, settle(id)) end
    end

    for _, fault in ipairs { 'wiped', 'unmounted', 'cloned', 'swapped', 'restored' } do
      for count = 1, 3 do
        it(('serves no second one with a pin: %d %s'):format(count, fault), function()
          begin(fault, count, '--cluster-id ' .. real)
          for id = 1, count do assert.is_falsy(settle(id)) end
          restart_intact(count, '--cluster-id ' .. real)
          if count == 1 then p:says(('query kv.get balance --timeout 30000 --to %s%s'):format(address(3), key), 0, '100') end
        end)

        it(('refuses or reports a second one without a pin: %d %s'):format(count, fault), function()
          begin(fault, count)
          for id = 1, count do
            local cluster = settle(id)
            assert.not_equal(real, cluster)
            if cluster and count < 3 then
              p:wait('it is noticed', function() return has_ended(id) or select(2, ask(id)) end)
            elseif cluster then -- no node of the real cluster is left, so only a client can tell
              p:says(('call kv.set balance 0 --cluster-id %s --to %s%s'):format(real, address(id), key), 3, real)
            end
          end
          restart_intact(count)
        end)
      end
    end

    if founders == 3 then return end

    it('stops its wiped founder for good, unless that is pinned to its new cluster', function()
      begin('wiped', 1)
      p:wait('the founder exits', function() return has_ended(1) end)
      assert.equal('78\n', p:read 'n1.ended')
      stop_all()
      local line = ('start --id 1 --data %s --listen %s --key %s'):format(p:path 'n1', address(1), p:path 'key')
      local second = p:says(line, 78, 'but cluster ' .. real):match '%-%-cluster%-id (%x+)'
      for id = 1, 3 do start(1, id, id == 1 and '--cluster-id ' .. second or '') end
      p:wait('it only reports', function() return select(2, ask(1)) end)
      assert.matches('a node of cluster ' .. real .. ' takes it', (select(2, p:run(('doctor --to %s%s'):format(address(1), key)))))
      p:says(('call kv.set a 1 --to %s%s'):format(address(1), key), 0)
    end)

    it('restarts its members although the founder was removed, and has founded another cluster', function()
      begin('wiped', 0)
      p:says('status --wait --timeout 30000' .. key, 0)
      p:says('members remove 1 --timeout 30000' .. key, 0)
      stop_all()
      FAULTS.wiped(1)
      start(1, 1)
      local second = assert(settle(1))
      restart_intact(1)
      p:says(('call kv.set a 1 --timeout 30000 --to %s%s'):format(address(2), key), 0)
      p:says(('doctor --to %s%s'):format(address(2), key), 1, ('%s: it is in cluster %s'):format(address(1), second))
    end)

    it('does not stop a founder that has had other members', function()
      begin('wiped', 0)
      p:says('status --wait --timeout 30000' .. key, 0)
      for id = 3, 2, -1 do p:says(('members remove %d --timeout 30000%s'):format(id, key), 0) end
      for id = 2, 3 do p:stop(id, 'KILL') end
      FAULTS.swapped(2)
      p:start(2, 'n2', '--key ' .. p:path 'key')
      p:wait('it reports the stray', function() return select(2, ask(1)) end)
      p:says(('call kv.set a 1 --to %s%s'):format(address(1), key), 0)
    end)

    it('is restored as one node that can be pinned from its first start', function()
      sh 'rm -rf n1'
      local said = p:says(('restore %s --data %s --cluster 1=%s'):format(p:path 'real.snapshot', p:path 'n1', address(1)), 0)
      local new = said:match 'now belongs to cluster (%x+)'
      assert.not_equal(real, new)
      start(1, 1, '--cluster-id ' .. new)
      p:says(('query kv.get balance --timeout 30000 --cluster-id %s --to %s%s'):format(new, address(1), key), 0, '100')
    end)
  end)
end
