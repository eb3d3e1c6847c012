-- What check, deploy, backup and new do with snapshot formats.
local P = require 'spec.support.processes'

local JSONL = assert(io.open 'examples/formats/jsonl.lua'):read '*a'
local p

local function changed(name, old, new)
  local from, to = JSONL:find(old, 1, true)
  assert(from, old)
  return p:write(name .. '.lua', JSONL:sub(1, from - 1) .. new .. JSONL:sub(to + 1))
end

local function without_expiry() return changed('timeless', ', expires and { expires = expires }', '') end

local COUNTS = [[
return { name = 'counts', version = 1,
  write = function(out, view)
    for _, _, map in view:maps() do
      for key, n in map:pairs() do out:pack(key) out:write(('%.17g\n'):format(n)) end
    end
  end,
  read = function(inp, ctx)
    while true do
      local more, key = inp:unpack()
      if not more then return true end
      ctx.db.counter.count:put(key, tonumber(inp:lines()()))
    end
  end }]]

before_each(function() p = P.new(1) end)
after_each(function() p:close() end)

describe('check of a format', function()
  it('accepts the shipped ones', function()
    assert.equal('', p:says('check --strict examples/formats/*.lua spec/sim/deploys/format.lua', 0))
  end)

  for _, case in ipairs {
    { 'view:maps()', 'view:map()', "an empty state, the format jsonl 1 failed to write: ", "view has no 'map'" },
    { ', expires and { expires = expires }', '', 'rows that expire', 'sample.rows key "a" has lost its expiry time' },
    { 'expires = expires }', 'expires = expires + 1 }', 'had the expiry time 1800000000123 and came back with 1800000000124' },
    { 'expires and { expires = expires }', '{ expires = expires or 5 }', 'had no expiry time and came back with 5' },
    { 'out:write(', 'local _ = (expires or math.huge) > view.now and out:write(', 'rows that have expired', 'is lost' },
    { 'ctx.db[mount][name]:put(', 'local _ = value and ctx.db[mount][name]:put(', 'booleans as values', 'is lost' },
    { ':put(key,', ':put(tonumber(key) or key,', 'numbers as keys' },
    { 'map:pairs()', 'map:pairs(nil, { limit = 1000 })', 'many rows' },
    { 'in inp:lines()', "in (inp:read(65536) or ''):gmatch '[^\\n]+'", 'many rows', 'failed to read' },
    { 'ctx.db[mount]', "ctx.db[mount:match '%a+']", 'several maps and mounts' },
    { 'ctx.db[mount][name]', "ctx.db[mount][name:match '%a.*']", 'the maps of tasks' },
  } do
    it('finds the mistake ' .. case[2], function() p:says('check ' .. changed('wrong', case[1], case[2]), 1, unpack(case, 3)) end)
  end

  it('only notes rows for which the format is evidently not meant', function()
    p:says('check ' .. p:write('counts.lua', COUNTS), 0, 'note: ', 'name them too')
    p:says('check ' .. changed('picky', 'out:write(', "assert(type(key) == 'string') out:write("), 0, 'note: ', 'numbers as keys')
    p:says('check ' .. p:write('slip.lua', (COUNTS:gsub('view:maps', 'view:map'))), 1, "view has no 'map'")
  end)

  it('refuses an empty map that comes back as a list', function()
    local put = 'ctx.db[mount][name]:put('
    local lossy = "if json.encode(value) == '{}' then value = {} end "
    p:says('check ' .. changed('lossy', put, lossy .. put), 1, 'empty maps as values (tidelock help formats)')
    assert.equal('', p:says('check ' .. changed('exact', put, lossy:gsub('= {}', "= json.decode '{}'") .. put), 0))
  end)

  it('asks of a format for exports only that it writes', function()
    local export = "return { name = 'keys', version = 1, read = function() %s end, write = function(out, view)\n"
      .. 'for _, _, map in view:%s() do for key in map:pairs() do out:pack(key) end end end }'
    for _, read in ipairs { 'return true', "return nil, 'only for exports'" } do
      p:says('check ' .. p:write('keys.lua', export:format(read, 'maps')), 0, 'note: ', 'only for exports')
    end
    p:says('check examples/counter.lua ' .. p:path 'keys.lua', 0, 'only for exports')
    p:says('check ' .. p:write('keys.lua', export:format('return true', 'map')), 1, "view has no 'map'")
  end)

  it('holds a format to the rows of the services that are named', function()
    p:says('check examples/counter.lua ' .. p:write('counts.lua', COUNTS), 0, 'it fits the rows of these services')
    p:says('check examples/counter.lua ' .. p:write('off.lua', (COUNTS:gsub('format%(n%)', 'format(n + 1)'))), 1, 'counter.count key')
  end)
end)

describe('new --format', function()
  it('writes a format that passes check, and a spec that notices a mistake', function()
    p:says('new lines --format --dir ' .. p.dir, 0, 'tidelock deploy --format ')
    assert.equal('', p:says('check --strict ' .. p:path 'lines.lua', 0))
    p:says('test ' .. p:path 'lines_spec.lua', 0)
    p:write('lines.lua', (p:read 'lines.lua':gsub(', expires and { expires = expires }', '')))
    p:says('test ' .. p:path 'lines_spec.lua', 1, 'lines_spec.lua:12: ', 'shop.carts key ["ann",7] has lost its expiry time')
    p:says('new other --format --policy --dir ' .. p.dir, 2, 'either')
  end)
end)

describe('with a cluster,', function()
  before_each(function()
    p:start(1, 'n', ('--cluster %s --machine examples/kv.lua --machine examples/checkout.lua'):format(p.line))
    p:ready()
    p:says('call kv.set a 1', 0)
  end)

  it('deploy refuses a format that loses real rows, and notes one that may', function()
    local format = without_expiry()
    p:says('deploy --dry-run --format ' .. format, 0, 'has survived a round trip', 'note: later snapshots may fail: with rows that expire')
    p:says('call kv.set t 1 --ttl 1h', 0)
    for _, flag in ipairs { '--dry-run', '--yes' } do
      p:says(('deploy %s --format %s'):format(flag, format), 1, 'kv.rows key "t" has lost its expiry time', '--unchecked')
    end
    p:says('deploy --format default', 0, 'snapshots are rows already')
    p:says('deploy --format examples/formats/csv_orders.lua', 0, 'has survived a round trip')
  end)

  it('deploy takes --unchecked for a format that it has recognized, and for no other file', function()
    local format = changed('broken', 'view:maps()', 'view:map()')
    p:says('deploy ' .. format, 1, '--unchecked')
    p:says('deploy --unchecked examples/counter.lua', 2, '--unchecked goes with')
    p:says('deploy --unchecked ' .. format, 0)
  end)

  it('deploy accepts a format that needs all rows of a map, of which it has only a sample', function()
    p:says('deploy ' .. p:write('list.lua', [[return { name = 'list', version = 1, state = { items = 'map' },
      commands = { fill = function(ctx, from) for i = from, from + 2999 do ctx.db.items:put(i, 'x') end end } }]]), 0)
    for from = 1, 6001, 3000 do p:says('call list.fill ' .. from, 0) end
    local source = JSONL:gsub('out:write%(', "if mount == 'list' and key > 1 then assert(map:has(key - 1)) end out:write(", 1)
    p:says('deploy --format ' .. p:write('dense.lua', source), 0, 'warning: ', 'only a sample')
    p:says('snapshot', 0)
    p:says('deploy --format ' .. changed('broken', 'view:maps()', 'view:map()'), 1, '--unchecked')
  end)

  it('every kind of backup works while the deployed format is broken, and --format default removes it', function()
    p:says('backup --json --format default ' .. p:path 'first', 0, '"node":1') -- no format is deployed, so the node takes it
    p:says('deploy --unchecked --format ' .. changed('broken', 'view:maps()', 'view:map()'), 0)
    p:says('call kv.set a 2', 0)
    local index = p:says('backup ' .. p:path 'plain', 1, '"format":"rows"', '"format_failed":', 'add --format default'):match '"index":(%d+)'
    p:says(('backup %s --at %s'):format(p:path 'past', index), 1, '"format":"rows"', 'the deployed one failed')
    p:says(('backup %s --format examples/formats/jsonl.lua'):format(p:path 'lines'), 0, '"format":"jsonl"')
    for _, name in ipairs { 'plain', 'past', 'lines' } do p:says(('restore %s --data %s'):format(p:path(name), p:path(name .. '.data')), 0) end
    p:says('backup --format default ' .. p:path 'second', 0)
    p:stop(1)
    p:says(('restore %s --data %s'):format(p:path 'second', p:path 'new'), 0)
    p:start(1, 'new', '--cluster ' .. p.line)
    p:ready()
    assert.equal('2\n', p:says('query kv.get a', 0))
    p:says('deploy --format default', 0, 'snapshots are rows already')
  end)
end)
