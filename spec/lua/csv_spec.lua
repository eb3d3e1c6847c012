-- csv.decode on cells that people type, and on lines that each runtime encodes.
local core = require 'spec.support.core'
local machine = require 'spec.support.machine'
local seeds = require 'spec.support.seeds'
local snapshot = require 'spec.support.snapshot'

local source = [[
local csv, json = require 'tidelock.csv', require 'tidelock.json'
local loaded = csv.decode '007,TRUE'
return { name = 't', version = 1, state = { rows = 'map' }, commands = {
  loaded = function() return loaded end,
  put = function(ctx, key, value) ctx.db.rows:put(key, value) end,
  encode = function(_, list) return csv.encode(list) end,
  json = function(_, list) return json.encode(list) end,
  decode = function(_, line, separator) return (csv.decode(line, separator)) end,
  recode = function(_, line) return csv.encode((csv.decode(line))) end,
  decode_to_json = function(_, line) return json.encode((csv.decode(line))) end,
} }]]

local function quoted(cell) return '"' .. cell:gsub('"', '""') .. '"' end

local pieces = { "'", '"', '[', ']', '{', '}', ',', ':', ' ', '=', '+', '-', '.', '0', '1', '200', 'e', 'E', 'true', 'TRUE', 'null', 'x', '\\n',
  '\n', '\0', '\255', 'é', '\239\187\191', '[1]', '{}', '"a"', '$map', '$base64' }

local function draw_string(random)
  local out = {}
  for i = 1, random(5) - 1 do out[i] = pieces[random(#pieces)] end
  return table.concat(out)
end

local function draw_value(random, depth)
  local roll = random(depth < 3 and 10 or 8)
  if roll <= 4 then return draw_string(random) end
  if roll == 5 then return random(2) == 1 end
  if roll == 6 then return (random(20000) - 10000) / 1000 end
  if roll == 7 then return (random(2000) - 1000) / 7 * 10 ^ (random(50) - 25) end
  if roll == 8 then return ({ -0.0, 2 ^ 53, 2 ^ 53 + 2, -2 ^ 55, 1e21, 5e-324, 1.7976931348623157e308 })[random(7)] end
  local out = { map = roll == 9 or nil }
  for i = 1, random(4) - 1 do out[out.map and draw_string(random) or i] = draw_value(random, depth + 1) end
  return out
end

describe('csv.decode', function()
  local machines = {}
  for runtime = 1, 3 do machines[runtime] = machine.new { runtime = runtime, t = source } end
  local m = machines[3]

  it('returns typed cells as they were typed', function()
    for _, cell in ipairs { '[urgent] call back', '{name}', '"Hi" he said', '"Hi"', "'tis", "'80s", "'quoted'", '[1, 2]', '[1.0]', '[1,null]',
      '{"b":1,"a":2}', '{"a":null}', '[1] ', '"a\\u000a"', '12E3', '1e5', '5e0', '1.200', '-12.000', '007' } do
      assert.same({ 7, cell }, m:call('t.decode', '7,' .. quoted(cell)))
    end
  end)

  it('returns a quoted cell with a line break, and says what to do with its first line alone', function()
    assert.same({ 1, 'a\nb' }, m:call('t.decode', '1,"a\nb"'))
    assert.matches('append .* the next line', select(2, m:call('t.decode', '1,"a')).message)
    assert.matches('does not end$', select(2, machines[2]:call('t.decode', '1,"a')).message)
  end)

  it('returns a number that has one reading', function()
    for _, separator in ipairs { ',', ';', '\t' } do
      local line = ('19.50 0.250 1234.500 1.2345 1.5E+20 1E-05 1.234'):gsub(' ', separator)
      assert.same({ 19.5, 0.25, 1234.5, 1.2345, 1.5e20, 1e-5, separator == ',' and 1.234 or '1.234' }, m:call('t.decode', line, separator))
    end
  end)

  it('keeps the results of runtime 2 there', function()
    assert.same({ 'tis', { 1, 2 }, 'Hi', 12000, 1.2 }, machines[2]:call('t.decode', [['tis,"[1, 2]","""Hi""",12E3,1.200]]))
    assert.matches("has a ' before it", select(2, machines[2]:call('t.decode', '[draft]')).message)
    assert.same({ 7, 'TRUE' }, machines[2]:call 't.loaded')
  end)

  it('has the same rules while a module loads', function() assert.same({ '007', true }, m:call 't.loaded') end)

  it('returns the values that runtime 2 or 3 encoded, at the same cost', function()
    for seed in seeds.each(seeds.shifted(1, 100 + seeds.some(3000))) do
      local random, list = core.random(seed), {}
      for i = 1, random(5) do list[i] = draw_value(random, 0) end
      local line = machines[2]:call('t.encode', list)
      assert.equal(line, m:call('t.encode', list), 'seed ' .. seed)
      assert.equal(m:call('t.json', list), m:call('t.decode_to_json', line), 'seed ' .. seed)
      local first = machines[1]:call('t.encode', list)
      local before = machines[2]:call('t.decode_to_json', first) -- runtime 1 did not protect a leading byte-order mark
      if not first:find '^\239\187\191' then assert.equal(before, m:call('t.decode_to_json', first), 'seed ' .. seed) end
      -- Runtime 3 charges the time of a large exponent, and in JSON also of any exponent and of -0.
      local is_slow = line:find 'e[+-]%d%d%d' or line:find 'e[+-]%d%d[%]},]' or line:find '%-0[%]},]'
      assert.is_true(is_slow ~= nil or m:cost('t.decode', line) <= machines[2]:cost('t.decode', line), ('seed %d: %q'):format(seed, line))
    end
  end)

  it('interprets a leading apostrophe, quote or bracket only if encode writes the same cell', function()
    for seed in seeds.each(seeds.shifted(1, 100 + seeds.some(3000))) do
      local random = core.random(seed)
      local cell = pieces[({ 1, 2, 3, 5, 29, 30, 31 })[random(7)]] .. draw_string(random)
      local value = assert(m:call('t.decode', quoted(cell)))[1]
      if value ~= cell then
        local line = m:call('t.recode', quoted(cell)) -- `value` has lost the difference between {} and []
        assert.is_true(line == cell or line == quoted(cell), ('seed %d: %q is written as %q'):format(seed, cell, line))
      end
    end
  end)

  it('restores a snapshot that a CSV format wrote under any runtime', function()
    local file = assert(io.open 'examples/formats/csv_orders.lua')
    local format = assert(machine.format(file:read '*a'))
    file:close()
    snapshot.with_disk(function(disk)
      for runtime = 1, 3 do
        local one, random = machine.new { runtime = runtime, t = source }, core.random(runtime)
        for key, value in ipairs { 'TRUE', "'tis", '[urgent]', '1.200', 1.234, '=1' } do one:call('t.put', key, value) end
        for key = 10, 100 do one:call('t.put', key, draw_value(random, 0)) end
        assert.same({ 'OK', '' }, { unpack({ snapshot.take(one, disk, 'a', { format = format }) }, 1, 2) })
        assert.equal(one:digest(), assert(snapshot.build(disk, 'a')):digest())
      end
    end)
  end)
end)
