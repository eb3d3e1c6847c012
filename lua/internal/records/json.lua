-- internal/records/json.lua: finds where the records of a JSON file begin and end. wire/json_read.c parses each one.
local wire, value_end = require 'tidelock.wire', require 'tidelock.text_file'.json_end
local find, match, sub, byte, char = string.find, string.match, string.sub, string.byte, string.char

local LOOKAHEAD, LONG = 4 * 2 ^ 20, '%d' .. ('[%d.]'):rep(15)

-- Moves to the next character that is not white space, and returns it; nil at the end of the file.
local function peek(input)
  local code = byte(input.text, input.at)
  if code and code > 32 then return char(code) end
  while true do
    local at, sign = match(input.text, '^[ \t\r\n]*()(.?)', input.at)
    input.at = at
    if sign ~= '' then return sign elseif input.ended then return nil end
    input.more()
  end
end

local function take(input, sign)
  if peek(input) ~= sign then return false end
  input.at = input.at + 1
  return true
end

local function quote_if_long(number)
  local whole, digits = match(number, '^%-?(%d+)$'), match(number, '^[-0.]*([%d.]*)'):gsub('%.', '')
  if #digits > 17 or whole and (#whole > 16 or #whole == 16 and whole > '9007199254740992') then return '"' .. number .. '"' end
end

-- Puts quotes around the numbers that have more digits than a Lua number holds.
local function quote_long_numbers(text)
  local in_string = false
  return (text:gsub('(\\?["\\]?)([^"\\]*)', function(sign, rest)
    if sign == '"' then in_string = not in_string end
    if not in_string then return sign .. rest:gsub('%-?%d[%d.eE+-]*', quote_if_long) end
  end))
end

-- Reads the next value, and returns it with its line.
local function read_value(input)
  if not peek(input) then input.fail(input.at, 'the JSON ends too early; is the file complete?') end
  local after = value_end(input.text, input.at)
  while not after and not input.ended do
    input.more()
    after = value_end(input.text, input.at)
  end
  local at, line, text = input.at, input.line(input.at), sub(input.text, input.at, (after or 0) - 1)
  local packed, why = wire.json_pack(input.exact and find(text, LONG) and quote_long_numbers(text) or text, true)
  if not packed then
    local what, lines, column = match(why, '^must be JSON: (.*) %(l?i?n?e? ?(%d*),? ?column (%d+)%)$')
    for _ = 2, tonumber(lines) or 1 do at = find(input.text, '\n', at, true) + 1 end
    for _ = 2, tonumber(column) do at = match(input.text, '^.[\128-\191]*()', at) or at end
    if find(input.text, '^%-?' .. LONG, at) then what = what .. '; with --convert, such a number is read as a string' end
    if find(input.text, '^null', at) and find(what, 'list', 1, true) then
      input.fail(at, 'a stored list cannot contain null; remove or replace it in the file, for example with jq')
    end
    input.fail(at, ('invalid JSON%s: %s'):format(input.line(at) > line and ' in the record from line ' .. line or '', what))
  end
  input.at = at + #text
  local unpacked, value = wire.unpack(packed)
  if not unpacked then input.fail(at, value) end
  return value, line
end

-- Calls `read` at each item of the array or object that begins here. A comma after the last item loses nothing, so it may stay.
local function each_item(input, close, read)
  input.at = input.at + 1
  while not take(input, close) do
    read()
    if not take(input, ',') and (peek(input) or close) ~= close then input.fail(input.at, 'invalid JSON: expected , or ' .. close) end
  end
end

local function read_name(input)
  if peek(input) and peek(input) ~= '"' then input.fail(input.at, 'invalid JSON: expected a name in double quotes') end
  local name, line = read_value(input)
  if not take(input, ':') then input.fail(input.at, 'invalid JSON: expected :') end
  return name, line
end

-- Looks at the object that begins a file. Returns 'records' if it is a record itself, and 'wrapper' if it holds an array of them.
-- Otherwise its members are the rows: 'keyed' by their names, or just 'values' if the user has named a field for the key.
local function shape_of(input, key)
  local after = value_end(input.text, input.at)
  while not (after and find(input.text, '%S', after)) and not input.ended and #input.text < LOOKAHEAD do
    input.more()
    after = value_end(input.text, input.at)
  end
  if after and find(input.text, '^%s*{', after) then return 'records' end
  local text, at, shape = input.text, input.at + 1, key == 'key' and 'keyed' or key and 'values' or 'records'
  while at do
    local name, value = match(text, '^%s*,?%s*"([^"]*)"%s*:%s*()', at)
    if name and name == key then return 'records' end
    if name and find(text, '^%[%s*{', value) then shape = 'wrapper' end
    at = name and value_end(text, value)
  end
  return shape
end

-- Calls `emit` with each record and its line.
local function walk(input, shape, notes, emit)
  local wrapped
  local function record() emit(read_value(input)) end
  local function member()
    local name, line = read_name(input)
    if shape == 'values' then return record() end
    if shape == 'keyed' then return emit({ key = name, value = (read_value(input)) }, line) end
    if peek(input) and #input.text - input.at < 4096 and not input.ended then input.more() end
    if not find(input.text, '^%[%s*{', input.at) then return read_value(input) end
    if wrapped then input.fail(input.at, ('both "%s" and "%s" hold records; select one, for example with jq'):format(wrapped, name)) end
    wrapped, notes[#notes + 1] = name, ('the records are those in "%s"; if the whole object is one record, use --format jsonl'):format(name)
    each_item(input, ']', record)
  end
  if shape == 'records' then while peek(input) do record() end
  elseif shape == 'array' then each_item(input, ']', record)
  else each_item(input, '}', member) end
  if peek(input) then input.fail(input.at, 'more follows the end of the JSON value; a file has one array, or one object on each line') end
end

---@param input records.Input
---@param key string|false
---@param reader table gets `keyed` and notes, and its `format` becomes jsonl for a sequence of records
---@return fun(): any, integer?
return function(input, key, reader)
  local first, lines = peek(input), reader.format == 'jsonl'
  if not first and not lines then error({ message = 'the file is empty; JSON without records is []' }, 0) end
  local shape = first == '[' and 'array' or first == '{' and not lines and shape_of(input, key) or 'records'
  if shape == 'keyed' then
    table.insert(reader.notes, 'each member of the object is a row; if the whole object is one record, use --format jsonl')
  end
  reader.format, reader.keyed = shape == 'records' and 'jsonl' or 'json', shape == 'keyed'
  return coroutine.wrap(function()
    walk(input, shape, reader.notes, function(record, line)
      if not record then error({ message = 'a record cannot be null or false', line = line }, 0) end
      coroutine.yield(record, line)
    end)
    while true do coroutine.yield() end
  end)
end
