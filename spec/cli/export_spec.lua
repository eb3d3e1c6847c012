-- `tidelock export` on a real node, and the conversion of cells in both directions.
local P, seeds = require 'spec.support.processes', require 'spec.support.seeds'

local SHOP = [=[
local shop = { name = 'shop', version = %d, commands = {}, state = { %s free = 'map',
  items = { row = 'name [price:number] [count:int] [sold:bool] [tags[]]', index = { name = 'name' } } } }
function shop.commands.fill(ctx)
  ctx.db.items:put('a', { name = '=1+1', price = 1.5, tags = { 'x', 'y' } }, { expires = 2 ^ 42 })
  ctx.db.items:put('7', { name = 'Zoë, "Z"', sold = false })
  ctx.db.free:put({ 'eu', 7 }, '\255')
  ctx.db.free:put(true, ctx.map())
  ctx.db.old:put(1, 0.1)
end
function shop.commands.bytes(ctx) ctx.db.items:put('bytes', { name = '\255' }) end
%s
return shop
]=]

local ITEMS = '{"key":"7","value":{"name":"Zoë, \\"Z\\"","sold":false}}\n'
  .. '{"key":"a","value":{"name":"=1+1","price":1.5,"tags":["x","y"]},"expires":4398046511104}\n'

describe('tidelock export', function()
  local p, filled

  local function deploy(version, maps, more) p:says('deploy ' .. p:write('shop.lua', SHOP:format(version, maps, more or '')), 0) end

  setup(function()
    p = P.new(1)
    local source = SHOP:format(1, "old = 'map', copy = 'map',", '')
    p:start(1, 'n1', ('--cluster %s --machine %s'):format(p.line, p:write('shop.lua', source)))
    p:ready()
    filled = p:says('call --json shop.fill', 0):match '"index":(%d+)'
  end)
  teardown(function() p:close() end)

  it('writes JSON Lines, or CSV by the name of the file', function()
    assert.equal(ITEMS, p:says('export shop.items', 0))
    assert.equal('', p:says('export shop.copy', 0))
    p:says('export shop.items -o ' .. p:path 'items.csv', 0)
    assert.equal('key:text,count,name,price,sold,tags,$expires\r\n7,,"Zoë, ""Z""",,false,,\r\n'
      .. 'a,,\'=1+1,1.5,,"[""x"",""y""]",4398046511104\r\n', p:read 'items.csv')
  end)

  it('writes what import reads back', function()
    local rows = p:says('export shop.free', 0)
    assert.equal('{"key":true,"value":{}}\n{"key":["eu",7],"value":{"$base64":"/w=="}}\n', rows)
    p:says('import shop.copy ' .. p:write('free.csv', p:says('export shop.free --format csv', 0)), 0)
    assert.equal(rows, p:says('export shop.copy', 0))
  end)

  it('leaves the file alone if CSV cannot hold a row, and reports a failed write', function()
    p:says('call shop.bytes', 0)
    p:says('export shop.items -o ' .. p:write('kept.csv', 'before'), 1, 'the row "bytes"', 'JSON Lines')
    assert.equal('before', p:read 'kept.csv')
    p:says('export shop.items -o /dev/full', 1, 'is incomplete')
  end)

  it('reads a past state, also of a removed map', function()
    deploy(2, '')
    p:says('export shop.old', 5, 'there is no map shop.old', '--at')
    assert.equal('key:number,value\r\n1,0.1\r\n', p:says('export shop.old --format csv --at ' .. filled, 0))
    assert.equal(ITEMS, p:says('export shop.items --at ' .. filled, 0))
  end)

  it('refuses a state in the middle of a migration', function()
    local before = p:sealed()
    deploy(3, "steps = 'map',", "function shop.migrate(ctx) return ctx.db.steps:add('n', 1) < 3 and 'more' or nil end")
    assert.falsy(p:says('export shop.items --at ' .. before + 1, 1, 'shop is being migrated'):find '"key"')
    p:says('export shop.steps', 0, '{"key":"n","value":3}')
  end)

  it('converts rows with upgrade_row', function()
    deploy(4, '', "function shop.upgrade_row(map, key, value) assert(map == 'items', 'no way') value.count = 3 return value end")
    p:says('export shop.items', 0, '{"key":"7","value":{"count":3,')
    assert.falsy(p:says('export shop.free', 1, 'a row cannot be read: {"key":true', 'no way'):find '"value"')
  end)
end)

describe('cells', function()
  local p
  setup(function() p = P.new(1) end)
  teardown(function() p:close() end)

  it('round-trip through CSV and JSON Lines', function()
    p:says('run spec/cli/data/round_trip.lua ' .. seeds.some(10000), 0, ' maps, ')
  end)

  it('are converted by the schema, and never guessed', function()
    p:says('run spec/cli/data/cells.lua', 0, 'all cases pass')
  end)
end)
