-- cells.packer, which packs plain lines in C, gives the rows, lines, notes and errors of cells.importer: tidelock run packed_lines.lua SEEDS
local cells, records, wire = require 'internal.cells', require 'internal.records', require 'tidelock.wire'
local path, random = assert(require 'tidelock.sys'.memory_file()), math.random

local ODD = { '', ' ', ' a', 'a ', '\ta', '"a"', '"a,b"', '"a\nb"', '"', 'a"b', "'", "'=1", "'a", '0', '-0', '00', '007', '-', '-a', '+1',
  '0.5', '-0.5', '0.00', '1.', '.5', '1.0', '1.x', '1.2x', '1.234', '1,5', '1e3', '1E+3', '12a', '1 000', '999999999999999', '9007199254740993',
  '-99999999999.99', '0x10', 'NA', 'true', 'total', 'é', '\194\160', '\255', '\239\187\191a', 'a\0b', '\0', '5s', '[1]', 'a@b.c' }
local TYPES = { 'text', 'text', 'text', 'int', 'int', 'number', 'number', 'number', 'bool', 'ms', 'any', 'chars', 'text[]' }
local EXTRA = { '', '$expires', '$marked', 'other', 'other:skip' }

local function pick(list) return list[random(#list)] end
local function sometimes(odds, value) return random(odds) == 1 and value or nil end

local function plain(kind)
  local whole = ('%s%.0f'):format(sometimes(4, '-') or '', random(10 ^ random(9)))
  if kind == 'number' then return whole .. pick { '', '.' .. random(0, 9), '.' .. random(0, 9) .. random(0, 9) } end
  return (kind == 'int' or kind == 'ms') and whole or kind == 'bool' and 'yes' or pick { 'k', 'Zoë ', 'a-' } .. whole
end

local function random_file()
  local key = pick { 'key', 'key', 'key:int', 'key:text', 'key:number' }
  local names, kinds, declared = { key }, { key:match ':(.*)' }, {}
  for i = 1, sometimes(10, random(14, 18)) or random(0, 3) do
    local name, kind, at = pick { 'b', 'a', 'Z' } .. i, sometimes(4, pick(TYPES)) or TYPES[random(8)], random(#names + 1)
    declared[i] = (sometimes(3, '[%s:%s]') or '%s:%s'):format(name, kind)
    names[#names + 1], kinds[#names + 1] = name, kind
    names[at], names[#names], kinds[at], kinds[#names] = names[#names], names[at], kinds[#names], kinds[at]
  end
  names[#names + 1] = sometimes(6, pick(EXTRA))
  local separator, line_end, odds = pick { ',', ',', ';', '\t', '|' }, pick { '\n', '\r\n', '\r' }, pick { 4, 30, 1e6 }
  local header = table.concat(names, separator .. (sometimes(15, ' ') or '')):gsub('^[^,;\t|]*', sometimes(15, '%0 ') or '%0')
  local lines = { (sometimes(5, '\239\187\191') or '') .. header .. line_end }
  for _ = 1, sometimes(100, 5000) or random(8) do -- the long ones cross windows
    local row = {}
    for i = 1, #names + (sometimes(odds * 5, random(-1, 1)) or 0) do row[i] = sometimes(odds, pick(ODD)) or plain(kinds[i]) end
    row[1] = sometimes(odds, 'Total') or row[1]
    lines[#lines + 1] = table.concat(row, separator) .. (sometimes(odds, pick { '\n', '\r', '\r\n', '\n\n', '' }) or line_end)
  end
  local options = { decimal = sometimes(4, pick { 'point', 'comma' }), ['drop-zeros'] = sometimes(5, true), no_quotes = sometimes(8, true),
    key = sometimes(6, pick { names[1], names[1] .. ',' .. names[#names] }), ['number-from'] = sometimes(20, '1') }
  return table.concat(lines), declared[1] and table.concat(declared, ' ') .. (sometimes(6, ' ...') or ''), options
end

local function general(schema, reader, options)
  local convert = cells.importer(schema, reader, options)
  return function()
    local record, line = reader.next()
    if record then return wire.pack { convert(record, line) }, line end
  end
end

local rows, packed = 0, 0

local function outcome(make, schema, options)
  local said, reader = {}, nil
  local ok, err = pcall(function()
    reader = records.open(path, { key = options.key, no_quotes = options.no_quotes })
    local next_packed = reader.next_packed
    function reader.next_packed(layout)
      local row, line = next_packed(layout)
      packed = packed + (row and 1 or 0)
      return row, line
    end
    for row, line in make(schema, reader, options) do said[#said + 1] = line .. ' ' .. row end
  end)
  rows = rows + #said / 2
  assert(ok or type(err) == 'table', err)
  for _, note in ipairs(reader and reader.notes or {}) do said[#said + 1] = type(note) == 'string' and note or ok and note() or '' end
  return table.concat(said, '\n') .. (ok and '' or wire.pack_json(wire.pack(err)))
end

for seed = 1, tonumber(arg[1]) do
  math.randomseed(seed)
  local text, schema, options = random_file()
  local file = assert(io.open(path, 'wb'))
  assert(file:write(text) and file:close())
  local got, wanted = outcome(cells.packer, schema, options), outcome(general, schema, options)
  if got ~= wanted then error(('seed %d, schema %s, file %q:\n%q, but wanted\n%q'):format(seed, schema, text, got, wanted)) end
end
assert(packed > rows / 10, 'too few rows took the short path')
print(('%.0f of %.0f rows were packed, and all are the same'):format(packed, rows))
