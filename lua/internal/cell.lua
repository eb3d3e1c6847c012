-- internal/cell.lua: one cell of a table, as a value of a declared type and back. `write` returns only what `read` turns into the same value.
local quantity, wire = require 'tidelock.node'.quantity, require 'tidelock.wire'
local types = require 'tidelock.api'.types

local cell = {}
local find, byte = string.find, string.byte

---@class cell.Style how a file spells its values
---@field decimal? '.'|','
---@field commas? boolean commas separate its cells, so a point is a decimal point
---@field semicolons? boolean semicolons separate its cells, as where the comma is the decimal mark
---@field drop_zeros? boolean 007 is 7
---@field list_separator? string

local BOOLEANS = { ['true'] = true, yes = true, y = true, t = true, ['1'] = true, wahr = true, vrai = true,
  ['false'] = false, no = false, n = false, f = false, ['0'] = false, falsch = false, faux = false }
local APOSTROPHE, NINE, BRACKET, BRACE = byte("'9[{", 1, 4)

-- Each reader takes the text, the style and the declared field. It returns the value; or nil, what is wrong, and true if that is an ambiguity.
local readers = {}

local function trim(text) return text:match('^.*%S', text:find '%S') or '' end

-- True for text that needs an apostrophe before it: a formula, a blank text, and what would look like one of these with its apostrophe.
local function needs_mark(text)
  local rest = text:match "^'*()"
  return text:find('^[\t\r]', rest) or not text:find('^%s*[^%s=+@-]', rest)
end

function readers.text(text) return byte(text) == APOSTROPHE and needs_mark(text) and text:sub(2) or text end

-- Returns the decimal mark of digits and marks; nil: there are two readings.
local function decimal_mark(body, exponent, style)
  if exponent ~= '' and body:find '^%d[.,]%d+$' then return body:sub(2, 2) end -- scientific notation has no groups of thousands
  if body:find '^[1-9]%d?%d?[.,]%d%d%d$' then return style.commas and body:find '%.%d%d[1-9]$' and '.' or nil end
  local last = body:match '^.*([.,])' or '.'
  return body:find('%' .. last .. '.*%' .. last) and (last == '.' and ',' or '.') or last
end

function readers.number(text, style)
  if #text < 16 and (find(text, '^%-?[1-9]%d*$') or text == '0' or style.decimal ~= ',' and find(text, '^%-?[1-9]%d*%.%d%d?$')) then
    return tonumber(text)
  end
  if #text > 400 then return nil, 'is not a number' end
  if text:find '[^%d.]' then text = trim(text:gsub('\194\160', ' '):gsub('\226\128\175', ' '):gsub('^%s*\226\136\146', '-')) end
  local sign, body, exponent = text:match "^([+-]?)([%d.,' ]+)(.*)$"
  if not body or exponent ~= '' and not exponent:find '^[eE][+-]?%d+$' then return nil, 'is not a number' end
  local mark = style.decimal or decimal_mark(body, exponent, style)
  if not mark then return nil, 'has two readings: name the decimal mark with --decimal point or --decimal comma', true end
  local whole, fraction = body:match(mark == '.' and '^([^.]*)%.?(%d*)$' or '^([^,]*),?(%d*)$')
  local group = whole and whole:match '^[1-9]%d?%d?(%D)'
  if group and whole:gsub('%' .. group .. '%d%d%d%f[%D]', ''):find '^%d+$' then whole = whole:gsub('%D', '') end
  local value = whole and not whole:find '%D' and tonumber(sign .. whole .. '.' .. fraction .. exponent)
  if not value then return nil, 'is not a number' end
  if whole:find '^0%d' and not style.drop_zeros then return nil, 'would lose its leading zeros: allow that with --drop-zeros' end
  if math.abs(value) == math.huge or #whole > 15 and exponent == '' and ('%.0f'):format(tonumber(whole)) ~= whole then
    return nil, 'has more digits than a number holds: store it as text'
  end
  return value
end

function readers.int(text, style)
  local value, why = readers.number(text, style)
  if value and value % 1 ~= 0 then return nil, 'is not a whole number' end
  if value and #text > 4 and find(text, '[.,]%d*E%+') then return nil, 'was rounded by a spreadsheet: format the column to show all digits' end
  return value, why
end

function readers.ms(text, style)
  local ms = quantity('ms', text:match '^%s*(%d+[mshd]s?)%s*$' or '')
  if ms then return ms end
  return readers.int(text, style)
end

function readers.bool(text)
  return BOOLEANS[BOOLEANS[text] == nil and trim(text):lower() or text], 'is not true or false, yes or no, 1 or 0'
end

function readers.map(text)
  local packed, why = wire.json_pack(text)
  if not packed then return nil, why end
  return (select(2, wire.unpack(packed)))
end
readers.json = readers.text -- the command parses it

function readers.list(text, style, field)
  if text:find '^%s*%[' then return readers.map(text) end
  local separator, list = style.list_separator, {}
  if not separator and text:find '[,;|\n]' then return nil, 'may be one element or several: name what separates them with --list-separator' end
  separator = separator or ','
  for part in (readers.text(text) .. separator):gmatch('(.-)' .. separator:gsub('%p', '%%%0')) do
    if part:find '%S' then
      local value, why = readers[field.of](trim(part), style)
      if value == nil then return nil, 'has an element that ' .. why end
      list[#list + 1] = value
    end
  end
  return list
end

local function looks_numeric(text)
  return text:find '^%-?%d*%.?%d+$' or text:find '^[%d.-]+,[%d.,]*%d$' or text:find '^[%d.-]+[eE][+-]%d+$' or text:find '^%-?%d+e0$'
end

-- Without a type, a cell shows its own, much as in tidelock.csv. What is not plainly something else stays text: 007, +49, 12E3, 10.0.0.1.
function readers.any(text, style)
  local first = byte(text) or 0
  if first == APOSTROPHE then
    local rest = text:match "^'+(.*)"
    return (needs_mark(text) or readers.any(rest, { commas = true }) ~= rest) and text:sub(2) or text
  elseif first == BRACKET or first == BRACE then return readers.map(text) or text
  elseif first <= NINE and #text < 40 and find(text, '^%-?%d') and looks_numeric(text) then
    local value, why, ambiguous = readers.number(text, style)
    if value and not style.decimal and text:find(style.semicolons and ',.*,' or ',') then
      return nil, 'may be a number: name the decimal mark with --decimal point or --decimal comma, or give the column a type with --types'
    end
    return value or not ambiguous and text or nil, why
  elseif #text == 4 or #text == 5 then
    local word = text:lower()
    if word == 'true' or word == 'false' then return word == 'true' end
  end
  return text
end

-- 7 and '7' are different keys, and a service would not find a row under the wrong one.
function readers.key(text)
  if find(text, '^%-?[1-9]%d*$') or text == '0' then return nil, 'may be a number or a text: choose with --key COLUMN:int or COLUMN:text' end
  return readers.text(text)
end

--- The readers by the name of their type.
---@type table<string, fun(text: string, style: cell.Style, field: schema.Field): any, string?>
cell.readers = readers
for name, row in pairs(types) do readers[name] = readers[name] or readers[row.base] end

local WRITTEN = { commas = true }

local function is_utf8(text) return not wire.pack(text):find '^[\196-\198]' end -- other strings are packed as bin

local function quoted(text)
  return (find(text, '[",;|\t\r\n]') or find(text, '^ ') or find(text, ' $')) and '"' .. text:gsub('"', '""') .. '"' or text
end

-- Tries the spellings of a value, and lets the reader decide.
local function spell(value, field)
  local read = readers[field.type]
  if type(value) == 'string' and is_utf8(value) then
    if find(value, '%z') then return nil end -- import refuses a file with a zero byte
    if not needs_mark(value) and read(value, WRITTEN, field) == value then return value end
    return read("'" .. value, WRITTEN, field) == value and "'" .. value or nil
  end
  local packed = wire.pack(value)
  local text = wire.pack_json(packed)
  local again = read(text, WRITTEN, field)
  return (again == value or type(again) == 'table' and wire.pack(again) == packed) and text or nil
end

--- Returns the CSV cell for a value; nil: no cell of this type is read as this value.
---@param value tidelock.value
---@param field schema.Field
---@return string?
function cell.write(value, field)
  local kind, declared = type(value), field.type
  -- The common values skip the check by the reader, which takes five times as long.
  if kind == 'string' then
    local is_text = declared == 'text' or declared == 'key' or declared == 'any' and #value > 5
    if is_text and find(value, '^[a-zA-Z][ #-+--:<-{]*$') and byte(value, -1) ~= 32 then return value end
  elseif kind == 'number' and (declared == 'number' or declared == 'any' or declared == 'int' and value % 1 == 0) then
    local text = tostring(value)
    if tonumber(text) == value then return text end
  elseif kind == 'boolean' and (declared == 'bool' or declared == 'any') then return value and 'true' or 'false' end
  local text = spell(value, field)
  return text and quoted(text)
end

--- For each type, the classes of values for which append_cell (src/cli/bind_text.c) writes the same cell as `write`. b: booleans. i, f: whole
--- and other numbers without an exponent. w: strings that need no apostrophe. t: the same, but they may look like a number or a boolean.
--- The class - is an absent value, which depends on the column.
---@type table<string, string>
cell.CLASSES = { key = 'w' }
for name, row in pairs(types) do cell.CLASSES[name] = row.cell end

--- Works like `write`, but puts an apostrophe before all text that a spreadsheet might convert. Which texts are dates, amounts or formulas
--- depends on the program and its language, so only words without digits stay bare. Byte 239 begins the full-width = + - and @.
---@param value tidelock.value
---@param field schema.Field
---@return string?
function cell.write_marked(value, field)
  local text = cell.write(value, field)
  if not text or type(value) ~= 'string' or not is_utf8(value) then return text end
  local is_word = find(value, '^[a-zA-Z\195-\238]%D*$') and not (#value > 3 and readers.bool(value) ~= nil)
  return is_word and text or quoted("'" .. value)
end

--- Returns a reader for the cells of `write_marked`: after an apostrophe, the rest of the cell is text.
---@param read fun(text: string, style: cell.Style, field: schema.Field): any, string?
---@return fun(text: string, style: cell.Style, field: schema.Field): any, string?
function cell.marked_reader(read)
  return function(text, style, field)
    if byte(text) == APOSTROPHE then return text:sub(2) end
    return read(text, style, field)
  end
end

return cell
