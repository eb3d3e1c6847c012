-- internal/column_types.lua: chooses one type for each column of a CSV file that no schema declares, and describes the result as a schema.
local cell, escape, schemas, wire = require 'internal.cell', require 'internal.escape', require 'internal.schema', require 'tidelock.wire'
local any, number = cell.readers.any, cell.readers.number ---@type function, function

local column_types = {}

local SAMPLE_RECORDS, SAMPLE_BYTES = 10000, 4 * 2 ^ 20

--- What R, PostgreSQL, MySQL, pandas and spreadsheets write for a missing value.
---@type table<string, true>
column_types.MISSING = {}
for mark in ('NA \\N NULL null NaN nan <NA> NaT None N/A n/a #N/A'):gmatch '%S+' do column_types.MISSING[mark] = true end

-- Returns the kind of a cell, true if export would have spelled its value differently, and the value.
local function kind_of(text, style)
  if text == '' then return 'empty' elseif column_types.MISSING[text] then return 'missing' end
  local value = any(text, style)
  if type(value) == 'string' then return text:find '^%-?%.%d+$' and number(text, style) and 'fraction' or 'text' end
  if type(value) == 'table' then return text:find '^{' and 'map' or 'any[]' end
  if value == nil then return 'number', true end -- reading it will ask for --decimal
  local kind = type(value) == 'boolean' and 'bool' or value % 1 == 0 and math.abs(value) <= 2 ^ 53 and not text:find '%.' and 'int' or 'number'
  return kind, text ~= tostring(value) and text ~= wire.pack_json(wire.pack(value)), value
end

-- Returns the type that holds all kinds of cells in a column, and true if they are mixed.
local function type_of(column, exported)
  local found
  for kind in pairs(column.seen) do
    if kind == 'fraction' then kind = exported and 'text' or 'number' end
    if kind == 'missing' and (exported or not column.slot) then kind = 'text' end -- a whole row cannot be absent
    if kind == 'int' and found == 'number' or kind == 'number' and found == 'int' then found = 'number'
    elseif kind ~= 'empty' and kind ~= 'missing' then
      if found and found ~= kind then return exported and 'any' or 'text', true end
      found = kind
    end
  end
  return found or 'text'
end

-- Export marks each text that looks like something else, so in its files every cell shows its own type. They carry no signature.
local function has_header_of_export(reader)
  local names = reader.columns
  for i = 3, #names do if names[i] < names[i - 1] and names[i] ~= '$expires' then return false end end
  return reader.crlf and reader.separator:find '[,\t]' and (names[1] == 'key' or names[1]:find '^key:%l+$')
end

-- Shows `watch` the records before they are converted: all of a file, or the first of a pipe and then each one as it is read.
local function survey(reader, watch)
  local read, kept, at = reader.again and reader.again().next or reader.next, {}, 0
  local ok, fault = pcall(function()
    for record, line in read do
      watch(record, line)
      if not reader.again then kept[#kept + 1] = { record, line } end
      if not reader.again and (#kept == SAMPLE_RECORDS or reader.bytes_read > SAMPLE_BYTES) then return end
    end
  end)
  if reader.again then return end -- the second reading meets the same fault
  function reader.next()
    at = at + 1
    if kept[at] then return kept[at][1], kept[at][2] elseif not ok then error(fault, 0) end
    local record, line = read()
    if record then watch(record, line) end
    return record, line
  end
end

local function read_text(text, style) return text:byte() == 39 and any(text, style) or text end
local function read_other(text, style)
  local value, why = any(text, style)
  if type(value) == 'string' then return number(text, style) end
  return value, why
end

-- Returns the note with the schema, and appends further notes to `remarks`.
local function describe(columns, exported, partial, remarks)
  local words, others = {}, {}
  for _, column in ipairs(columns) do
    local kind, mixed = column.field.type == 'key' and 'text' or column.field.type, nil ---@type string, boolean?
    if column.untyped then kind, mixed = type_of(column, exported) end
    if column.read == read_text then kind = 'text' end -- also if the first records of a pipe had no value in it
    local name = escape.line(column.slot or '')
    local word = (kind == 'text' and column.slot and name or name .. ':' .. kind)
    if column.seen.empty or column.seen.missing and kind ~= 'text' and kind ~= 'any' then word = '[' .. word .. ']' end
    table.insert(name:find '^[%w_]*$' and pcall(schemas.row, word) and words or others, word)
    if mixed then
      remarks[#remarks + 1] = ('%s has cells of several types, or one number in two spellings%s'):format(escape.line(column.name), not exported
        and (column.seen.text and (', so it is text; see line %d'):format(column.seen.text) or ', so it is text')
        or ', which they keep because the file looks like an export; --types COLUMN:text makes them text')
    end
  end
  if others[1] then
    words[#words + 1], remarks[#remarks + 1] = '...', 'these columns have names that a schema cannot declare: ' .. table.concat(others, ', ')
  end
  return (partial and "the undeclared columns were read as '%s'" or "the columns were read as row = '%s'"):format(table.concat(words, ' '))
end

--- Sets `read` of each column that is `untyped`, and adds a note with the schema.
---@param columns cells.Column[] those that no schema declares
---@param reader records.Reader its `next` may be replaced
---@param style cell.Style
---@param partial boolean a schema declares other columns
function column_types.choose(columns, reader, style, partial)
  local exported, chosen = has_header_of_export(reader), false
  for _, column in ipairs(columns) do column.seen, column.spellings = {}, {} end
  survey(reader, function(record, line)
    for _, column in ipairs(columns) do
      local text, seen = record[column.at], column.seen --[[@as table]]
      local kind, respelled, value = kind_of(text, style)
      if type(value) == 'number' and column.untyped then
        local spelling = respelled and text or true
        if (column.spellings[value] or spelling) ~= spelling then kind = 'text' end -- 1.10 and 1.1 may be two versions
        column.spellings[value] = spelling
      end
      if respelled and column.untyped and not chosen then exported = false end
      if not seen[kind] then
        seen[kind] = line
        if column.read == read_other and type_of(column) == 'text' then
          error({ line = line, column = column.at, message = ('%s: "%s" does not have the type of the cells above it; choose with --types '
            .. 'COLUMN:text or COLUMN:any'):format(escape.line(column.name), escape.line(text:sub(1, 60))) }, 0)
        end
      end
    end
  end)
  chosen = true
  for _, column in ipairs(columns) do
    if column.untyped and not exported then column.read = type_of(column) == 'text' and read_text or read_other end
  end
  table.insert(reader.notes, function() return describe(columns, exported, partial, reader.notes) end)
end

return column_types
