-- Exports random maps, with and without the fast path, and reads them back through internal/records.lua: tidelock run round_trip.lua SEEDS
local cells, records, wire = require 'internal.cells', require 'internal.records', require 'tidelock.wire'
local cell = require 'internal.cell'
local path, seeds = assert(require 'tidelock.sys'.memory_file()), tonumber(arg[1])

local PIECES = { '', ' ', '\t', '\r', '\n', '\r\n', '"', "'", "''", ',', ';', '|', '=', '+', '-', '@', '0', '1', '007', '1.200', '1,234',
  '.', '5', 'e+3', 'E3', 'e0', 'true', 'FALSE', 'yes', '[', ']', '[1]', '{}', '{"a":1}', 'key', 'value',
  'sep=', 'é', '\239\187\191', 'a', 'b c' }
local NUMBERS = { 0, -1, 7, 1000, 1.5, 1.234, -100.125, 0.001, 0.1 + 0.2, 1e-7, 1e15, 2 ^ 53, 2 ^ 53 + 2, 1e21, -1e300, 5e-324,
  1e-4, 0.99e-4, 1e14, 1e14 - 1, -1e14, 1e14 - 0.5 }
local NAMES = { 'a', 'b', 'A', 'first name', 'value', 'key', 'expires', '$value', '$expires', '$marked',
  'a.b', 'n:int', 'x:skip', '=f', ' p', 'a;b', 'z\0', '' }

local function pick(list) return list[math.random(#list)] end
local function maybe(f) if math.random(3) > 1 then return f() end end
local function map() return (select(2, wire.unpack '\128')) end
local function bool() return math.random(2) == 1 end
local function number() return bool() and pick(NUMBERS) or (math.random() - 0.5) * 10 ^ math.random(-8, 20) end
local function int() return math.floor(number()) + 0 end

local function list(f, least)
  local out = {}
  for i = 1, math.random(least or 0, 3) do out[i] = f() end
  return out
end

local has_bytes
local function text()
  if math.random(200) > 1 then return table.concat(list(function() return pick(PIECES) end)) end
  has_bytes = true
  return pick { '\255\0', 'a\0b' }
end

local function record(f, names)
  local out = map()
  for _ = 1, math.random(0, 3) do out[names[math.random(#names)]] = f() end
  return out
end

local function scalar() return pick { text, text, number, bool }() end
local function any() return math.random(4) > 1 and scalar() or bool() and list(scalar) or record(any, NAMES) end

local KEYS = { text, int, scalar, function() return list(scalar, 2) end }
local MAPS = {
  { false, any }, { false, function() return record(any, { 'a', 'b', 'first name' }) end }, { false, function() return record(any, NAMES) end },
  { false, function() return { value = any() } end }, { ':text', text }, { ':number', number },
  { 'at:ms c:chars', function() return { at = math.random(0, 2 ^ 30) * 1024, c = text() } end }, { ':int[]', function() return list(int) end },
  { 'value:any [expires:int]', function() return { value = any(), expires = maybe(int) } end },
  { 'key:any n:int', function(key) return { key = math.random(9) > 1 and key or 'other', n = int() } end },
  { 'n:int ...', function()
    local row = record(any, NAMES)
    row.n = int()
    return row
  end },
  { 'name [note] n:int [x:number] ok:bool tags[] [at.city] [more:map]', function()
    return { name = text(), note = maybe(text), n = int(), x = maybe(number), ok = bool(), tags = list(text),
      at = maybe(function() return record(text, { 'city' }) end), more = maybe(function() return record(any, NAMES) end) }
  end },
}

local function json(value) return wire.pack_json(wire.pack(value)) end

local function check(seed, format, schema, rows, lines)
  local file = assert(io.open(path, 'wb'))
  file:write(table.concat(lines, '\r\n'), '\r\n')
  file:close()
  local ok, back = pcall(function()
    local reader, out = records.open(path, { format = format, multiline = true }), {}
    local convert = cells.importer(schema, reader, {})
    for one, line in reader.next do
      for _, item in ipairs(format == 'csv' and one or {}) do
        assert(tonumber(item) or not item:find '^%s*[=+@-]' and not item:find '^[\t\r]', 'a formula: ' .. item)
      end
      local key, value, expires = convert(one, line)
      out[#out + 1] = { key = key, value = value, expires = expires }
    end
    return out
  end)
  if not ok or json(back) ~= json(rows) then
    error(('seed %d, schema %s:\n%s\nwas %s\nis  %s'):format(seed, schema, table.concat(lines, '\n'), json(rows), json(back)), 0)
  end
end

-- Returns the file, or the error. The rows arrive in pieces that end anywhere.
local function export(schema, rows, for_spreadsheet)
  local packed, pieces = {}, {}
  for i, row in ipairs(rows) do packed[i] = wire.pack(row.key) .. wire.pack(row.value) .. wire.pack(row.expires) end
  local ok, err = pcall(cells.export, schema, function(f)
    local rest, size = '', math.random(100)
    for piece in table.concat(packed):gmatch(('.?'):rep(size)) do rest = f(rest .. piece) end
    assert(rest == '')
  end, function(piece) pieces[#pieces + 1] = piece end, for_spreadsheet)
  return ok and table.concat(pieces), err
end

local CLASSES, NO_CLASSES = cell.CLASSES, {}
for name in pairs(CLASSES) do NO_CLASSES[name] = '' end

local refused = 0
for seed = 1, seeds do
  math.randomseed(seed)
  has_bytes = false
  local kind, make_key, rows, lines = pick(MAPS), pick(KEYS), {}, {}
  local schema = kind[1] or nil
  for i = 1, math.random(0, 5) do
    local key = make_key()
    rows[i] = { key = key, value = kind[2](key), expires = math.random(8) == 1 and 1798192800000 + i or nil }
    lines[i] = json(rows[i])
  end
  check(seed, 'jsonl', schema, rows, lines)
  cell.CLASSES = NO_CLASSES -- so that Lua sees every row and writes every cell
  local expected = export(schema, rows, seed % 3 == 0)
  cell.CLASSES = CLASSES
  local csv, err = export(schema, rows, seed % 3 == 0)
  if csv ~= expected then error(('seed %d: C wrote\n%s\nbut Lua writes\n%s'):format(seed, csv, expected), 0) end
  if csv then check(seed, 'csv', schema, rows, { csv })
  elseif has_bytes and type(err) == 'table' and err.message:find 'JSON Lines' then refused = refused + 1
  else error(('seed %d: %s'):format(seed, json(err)), 0) end
end
print(('%d maps, %d refused'):format(seeds, refused))
