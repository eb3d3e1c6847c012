-- spec/support/records_cases.lua: seeded checks of internal/records.lua. It needs the binary's C modules, so spec/cli/records_spec.lua
-- starts it with `tidelock run THIS CHECK FILE SEEDS`.
local records, utf8, wire = require 'internal.records', require 'internal.utf8', require 'tidelock.wire'
local check, path, seeds = ...
local random = math.random

local function pick(list) return list[random(#list)] end
local function json(value) return wire.pack_json(wire.pack(value)) end
local function count_lines(text) return select(2, text:gsub('\n', '')) end
local PIECES = { 'a', 'b c', '7', ' ', '"', '""', ',', ';', '\t', '|', '\n', '\r\n', '\\', '{', '}', '[', ']', 'é', '€', '😀', 'key' }
local function text()
  local parts = {}
  for i = 1, random(0, 4) do parts[i] = pick(PIECES) end
  return table.concat(parts)
end

local function utf16(bytes, little)
  local function unit(n) return little and string.char(n % 256, math.floor(n / 256)) or string.char(math.floor(n / 256), n % 256) end
  return (bytes:gsub(utf8.charpattern, setmetatable({}, { __index = function(known, one)
    local n = utf8.codepoint(one)
    known[one] = n < 0x10000 and unit(n) or unit(0xD800 + math.floor((n - 0x10000) / 1024)) .. unit(0xDC00 + n % 1024)
    return known[one]
  end })))
end

-- Each generator returns the text before the first record, a function that writes one record, and the text after the last.
local function csv_form()
  local separator, newline = pick { ',', ';', '\t', '|' }, pick { '\n', '\r\n' }
  local head = pick { '', 'Report, March' .. newline .. newline } .. table.concat({ 'key', 'a', 'b' }, separator) .. newline
  return head, function(key)
    local record, cells = { key, text(), text() }, {}
    for i, cell in ipairs(record) do
      cells[i] = (cell:find('["\r\n%' .. separator .. ']') or random(5) == 1) and '"' .. cell:gsub('"', '""') .. '"' or cell
    end
    return record, table.concat(cells, separator), pick { '', '', separator } .. newline .. pick { '', '', newline, separator .. newline }
  end, ''
end

local function json_form()
  local head, between, tail = unpack(pick { { '', '\n', '' }, { '[', ',', ']' }, { '[\n', ' ,\r\n ', '\n]\n' }, { '{', ',\n', '}' },
    { '{"n":[1],"rows": [', ',\n', '],"more":null}' } })
  return head, function(key)
    local record = { key = key, value = pick { text(), random(1e6) / 8, true, { text(), { [text()] = text() } } } }
    return record, head == '{' and json(key) .. ':' .. json(record.value) or json(record), between
  end, tail
end

-- Returns a file and its records with their lines. `shift` bytes in the first key move the others to the end of the reader's first window.
local function generate(shift)
  local bytes, write, tail = pick { csv_form, json_form }()
  local expected, last, line = {}, random(2, 30), count_lines(bytes) + 1
  for i = 1, last do
    local record, written, after = write('k' .. i .. ('x'):rep(i == 1 and shift or 0))
    written = written .. (i < last and after or tail)
    expected[i], bytes, line = { record, line }, bytes .. written, line + count_lines(written)
  end
  return bytes, expected
end

local function read(bytes, encoding)
  local file = assert(io.open(path, 'wb'))
  file:write(bytes)
  file:close()
  local reader, all = records.open(path, { encoding = encoding, multiline = true }), {}
  for record, line in reader.next do all[#all + 1] = { record, line } end
  assert(reader.next() == nil and reader.bytes_read == #bytes and reader.size == #bytes)
  return all
end

local checks = {}

function checks.round_trip()
  local wide = random(4) == 1
  local bytes, expected = generate((wide and 32768 or 65536) - random(400))
  bytes = pick { '', '\239\187\191' } .. bytes
  local encoding = wide and pick { 'utf-16le', 'utf-16be' } or nil
  local got = read(wide and utf16(bytes, encoding == 'utf-16le') or bytes, encoding)
  assert(json(got) == json(expected), 'other records')
end

function checks.fuzz()
  local bytes = generate(random(10) == 1 and 65400 or 0)
  for _ = 1, random(4) do
    local at = random(math.max(1, #bytes - 1000), #bytes + 1)
    bytes = bytes:sub(1, at - 1) .. pick { '', pick(PIECES), '\r', '\0', 'null', string.char(random(0, 255)) }
      .. (random(8) > 1 and bytes:sub(at + random(0, 3)) or '')
  end
  local ok, fault = pcall(read, bytes)
  assert(ok or type(fault) == 'table' and fault.message and (fault.line or 1) <= #bytes + 1 and (fault.column or 1) >= 1, fault)
end

for seed = 1, tonumber(seeds) do
  math.randomseed(seed)
  local ok, fault = pcall(checks[check])
  if not ok then error(('seed %d: %s'):format(seed, type(fault) == 'table' and json(fault) or fault)) end
end
