-- Backups on the way back from a mistake: they keep the archive, survive the loss of their node, and say what a restore will repeat.
-- Needs: 0.11.0
local P = require 'spec.support.processes'

local p

local SHOP = [[
local shop = { name = 'shop', version = 1, state = { stock = 'map', files = 'map' }, commands = {}, tasks = { charge = {} } }
function shop.commands.put(ctx, value) ctx.db.stock:put('a', value) return ctx.index end
function shop.commands.fill(ctx) for i = 1, 15 do ctx.db.files:put(i, ('x'):rep(100000)) end end
return shop
]]

local function form(nodes, words)
  p = P.new(nodes)
  for id = 1, nodes do p:start(id, 'n' .. id, ('--cluster %s --machine %s %s'):format(p.line, p:write('shop.lua', SHOP), words or '')) end
  p:ready()
  p:says('call shop.fill', 0)
end

local function restore(file, data, ...) return p:says(('restore %s --data %s --keep-ids'):format(p:path(file), p:path(data)), 0, ...) end

after_each(function() p:close() end)

describe('a backup', function()
  it('names an unfinished deploy, and so does its restore', function()
    form(1)
    local migrate = "shop.version = 2 shop.migrate = { [shop.version] = function(ctx) \z
      if ctx.db.stock:add('a', 1) < 3 then return 'more' end end } return shop"
    p:says('deploy --yes ' .. p:write('shop.lua', (SHOP:gsub('return shop', migrate))), 0)
    local index = tonumber(p:says('audit', 0):match '(%d+) +%S+ +deploy')
    p:says(('backup %s --at %d'):format(p:path 'during', index), 0, 'a deploy of shop is unfinished', 'tidelock audit')
    restore('during', 'a', 'a deploy of shop is unfinished', 'tidelock audit')
    p:says(('backup %s --at %d --json'):format(p:path 'json', index), 0, '"unfinished_deploy":"shop"')
    p:says(('restore %s --data %s --json'):format(p:path 'json', p:path 'b'), 0, '"unfinished_deploy":"shop"')
    assert.falsy(p:says(('backup %s --at %d'):format(p:path 'before', index - 1), 0):find 'unfinished')
    assert.falsy(restore('before', 'c', 'timers, schedules and expiries', 'new keys'):find 'unfinished')
  end)

  it('leaves the oldest state in the archive, for this version and the last #0.11.0', function()
    local hold = '--runtime 9' -- the newest that the last version knows
    form(1, hold)
    p:says('backup ' .. p:path 'first', 0)
    p:stop(1)
    restore('first', 'new') -- so that the log does not begin at entry 1
    p:start(1, 'new', hold .. ' --past-bytes 5MiB --cluster ' .. p.line)
    p:ready()
    local indexes = {}
    for value = 1, 7 do
      indexes[value] = p:says('call shop.put ' .. value, 0):match '%d+'
      p:says('backup ' .. p:path('look' .. value), 0)
    end
    p:wait('the archive is trimmed', function() return tonumber((select(2, P.sh(('ls %s/past-s* | wc -l'):format(p:path 'new'))))) <= 3 end)
    for round, binary in ipairs { P.BIN, P.released '0.11.0' } do
      p:stop(1, 'KILL')
      p.binary = binary
      p:says('why shop.stock a --data ' .. p:path 'new', 0, '7 changes')
      P.sh(('rm -f %s/snapshot-*'):format(p:path 'new')) -- the start must read the archive, too
      p:start(1, 'new', hold)
      p:ready()
      p:says('why shop.stock a', 0, '7 changes')
      p:says('export shop.stock --at ' .. indexes[1], 0, '"value":1')
      p:says(("at %s -e 'row shop.stock a'"):format(indexes[3]), 0, '3\n')
      p:says(('backup %s --at %s'):format(p:path('past' .. round), indexes[2]), 0)
    end
  end)

  it('on standard output is the file of the next node, if the first stops after one piece', function()
    form(3)
    local script = p:write('script.lua', ([[
      local snapshot, sys, wire = require 'cli.snapshot', require 'tidelock.sys', require 'tidelock.wire'
      local pids, take, first, killed = { %d, %d, %d }, snapshot.take, nil, false
      function snapshot.take(...)
        local value, index = take(...)
        first = first or value and select(2, wire.unpack(value)).node
        return value, index
      end
      local function tell(what)
        if what ~= 'fetching' or killed then return end
        killed = true
        sys.kill(pids[first], 'KILL')
        io.stderr:write('killed ', first, '\n')
      end
      function snapshot.progress() return tell, function() end end
      local cli = { say = function(...) io.stderr:write(...) end, stop = function(_, ...) error(table.concat { ... }) end }
      assert(require 'cli.backup'.run({}, { '-' }, cli) == 0)]]):format(p.pids[1].pid, p.pids[2].pid, p.pids[3].pid))
    local status, said = p:run(('run %s > %s)'):format(script, p:path 'out'), '(')
    assert.equal(0, status, said)
    local index, node = said:match '"index":(%d+),"node":(%d)'
    assert.not_equal(assert(said:match 'killed (%d)'), node)
    assert.is_true(p:read 'out' == p:read(('n%s/snapshot-%016x'):format(node, tonumber(index))))
  end)

  it('can be made without a majority as its error says; its restored node names the old one that still runs', function()
    form(2)
    p:stop(2, 'KILL')
    p:says('backup ' .. p:path 'file', 3, '--at "0s ago"')
    p:says(('backup %s --at "0s ago"'):format(p:path 'file'), 0)
    restore('file', 'new')
    p:start(2, 'new', '--cluster ' .. p.line)
    p:wait('the advice', function() return p:read 'new.log':find 'stop all nodes of the old cluster' end)
  end)
end)
