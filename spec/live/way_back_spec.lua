-- The way back from mistakes, as a user types it: renamed and removed maps, and backups of a past state.
local processes, sh = require 'spec.support.processes', require 'spec.support.sh'

local function service(p, version, state)
  return 'shop=' .. p:write(('v%d.lua'):format(version), ([[
return { name = 'shop', version = %d, state = { %s },
  commands = { put = function(ctx, map, key, price) ctx.db[map]:put(key, { price = price }) end, pad = function() end },
  queries = { get = function(ctx, map, key) return ctx.db[map]:get(key) end } }]]):format(version, state))
end

describe('the way back', function()
  local p
  local function start(nodes, words)
    p = processes.new(nodes)
    local first = service(p, 1, "items = { row = '[price:any] ...', index = { price = 'price' } }")
    for id = 1, nodes do p:start(id, 'n' .. id, ('--cluster %s --machine %s %s'):format(p.line, first, words or '')) end
    p:ready()
    p:says('call shop.put items pear 3', 0)
    p:says('call shop.put items plum 4', 0)
  end
  after_each(function() p:close() end)

  it('renames a map, refuses to remove its rows, and warns if no archive is kept', function()
    start(1, '--past-bytes off')
    local renamed = service(p, 2, "goods = { was = 'items', row = '[price:any] ...', index = { price = 'price' } }")
    local said = p:says('deploy --dry-run ' .. renamed, 0, '~ map items is renamed to goods, and keeps its rows (2)')
    assert.is_nil(said:find '[-+] [mi]%l+ ')
    assert.is_nil(p:says('deploy ' .. renamed, 0):find 'removed')
    p:says('query shop.get goods pear', 0, '{"price":3}')
    for _, map in ipairs { 'items', 'goods' } do
      assert.is_nil(p:says('why shop.' .. map .. ' pear', 0, 'a deploy renamed the map items to goods'):find 'dropped')
    end
    p:says('deploy --dry-run ' .. service(p, 3, "other = 'map'"), 6, 'shop.goods')
    p:says('deploy ' .. service(p, 3, "other = 'map'"), 6, 'would remove shop.goods with 2 rows')
    p:says('undeploy --keep-rows shop', 6, 'would remove shop.goods with 2 rows')
    local to = ' --to 127.0.0.1:' .. p.ports[1]
    p:says('undeploy shop' .. to, 0, 'removed shop.goods with 2 rows', 'no node keeps an archive', 'export shop.goods' .. to .. ' --at ',
      '| tidelock import shop.goods' .. to .. ' - --missing\n')
    assert.is_nil(p:says('deploy ' .. renamed, 0):find 'removed')
    p:says('call shop.put goods fig 1', 0)
    p:says('deploy --drop goods --json ' .. service(p, 3, "other = 'map'"), 0, ',"removed":{"at":', '"rows":{"goods":1}')
  end)

  it('shows a rename before what its migrate did to the row', function()
    start(1)
    p:says('deploy shop=' .. p:write('v2.lua', [[return { name = 'shop', version = 2, state = { goods = { was = 'items' } },
      commands = { pad = function() end },
      migrate = { [2] = function(ctx) ctx.db.goods:put('pear', { price = 30 }) ctx.db.goods:del('plum') end } }]]), 0)
    assert.matches('after +{"price":30}.*renamed the map items to goods.*before +{"price":3}\n +after +{"price":3}',
      p:says('why shop.goods pear', 0))
    assert.matches('after +no row.*renamed the map items to goods', p:says('why shop.goods plum', 0))
  end)

  it('runs the printed line after compaction, restarts and a new leader, though the first node never saw the deploy', function()
    start(3, '--snapshot-keep 0')
    p:transfer(2)
    p:stop(1)
    p:says('call shop.put items fig 5', 0)
    local line = p:says('deploy --drop items ' .. service(p, 2, "other = 'map'"), 0, 'removed shop.items with 3 rows', 'filled the archive (')
      :match '\n  tidelock (export shop.items %-%-at %d+ %-%-unmigrated | tidelock import shop.items [^\n]+)'
    local fill = p:write('fill.lua', "local c = require 'tidelock.client'.new() for _ = 1, 20 do c:call('shop.pad', ('x'):rep(900000)) end")
    for _ = 1, 2 do
      p:says('run ' .. fill, 0)
      for id = 2, 3 do p:says('snapshot --to 127.0.0.1:' .. p.ports[id], 0) end
    end
    for id = 2, 3 do
      p:wait('compaction', function() return sh(('ls %s/past-log-*'):format(p:path('n' .. id))) == 0 end)
      p:stop(id, 'KILL')
    end
    for id = 1, 3 do p:start(id, 'n' .. id, '--snapshot-keep 0') end
    p:ready()
    p:transfer(1)
    p:says(('%s --to 127.0.0.1:%d'):format(line:match '(.*) |', p.ports[1]), 5, 'too long ago')
    p:says('deploy ' .. service(p, 3, "items = { row = '[price:any] ...', index = { price = 'price' } }"), 0)
    p:says('call shop.put items plum 9', 0)
    local nodes = p.line:gsub('%d+=', '')
    local status, said = sh(('export TIDELOCK_TO=%s PATH=$(dirname %s):$PATH; (tidelock %s) 2>&1'):format(nodes, p.binary, line))
    assert.equal(0, status, said)
    for key, price in pairs { pear = 3, plum = 9, fig = 5 } do p:says('query shop.get items ' .. key, 0, ('{"price":%d}'):format(price)) end
  end)

  it('restores the state from before a wrong command, through standard output', function()
    start(1)
    local index = p:says('call shop.put items pear 5 --json', 0):match '"index":(%d+)'
    p:says('call shop.put items pear 0', 0)
    local function backup(words, to) return sh(('%s backup - --to 127.0.0.1:%d %s 2>&1 > %s'):format(p.binary, p.ports[1], words, to)) end
    assert.equal(0, (backup('', p:path 'now')))
    p:says('snapshot inspect ' .. p:path 'now', 0, 'shop.items 2')
    local status, said = backup('', '/dev/full')
    assert.same({ 1, true }, { status, said:find 'is incomplete' ~= nil })
    assert.equal(0, (backup('--at ' .. index, p:path 'then')))
    p:says(('backup %s --at "0s ago"'):format(p:path 'by_time'), 0, '"index":')
    p:says(('backup %s --at 9999'):format(p:path 'future'), 5, 'no entry 9999 yet')
    p:stop(1)
    p:says(('restore %s --data %s'):format(p:path 'then', p:path 'restored'), 0, 'at entry ' .. index)
    p:start(1, 'restored', '--cluster ' .. p.line)
    p:ready()
    p:says('query shop.get items pear', 0, '{"price":5}')
  end)
end)
