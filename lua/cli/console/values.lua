-- cli/console/values.lua: writes the values of a stopped service (src/tools/replay/peek.h) as Lua would, and reads paths into them.
local escape, show, wire = require 'internal.escape', require 'cli.console.show', require 'tidelock.wire'

local values = {}

local NAME = '^[%a_][%w_]*$'
local WIDTH = 100 -- of a table that values.lines keeps in one line
local RANKS = { number = 1, string = 2, boolean = 3, other = 4 }
local ESCAPES = { ['"'] = '\\"', ['\\'] = '\\\\', ['\n'] = '\\n', ['\t'] = '\\t', ['\r'] = '\\r' }

-- Returns the fields of a table as { key, value }: those with numbers first, then the others by name.
function values.fields(value)
  local list = {}
  for i = 1, (value[1] == 'table' or value[1] == 'ctx') and #value[3] or 0, 2 do list[#list + 1] = { value[3][i], value[3][i + 1] } end
  table.sort(list, function(a, b)
    a, b = a[1], b[1]
    if a[1] ~= b[1] then return RANKS[a[1]] < RANKS[b[1]] end
    if a[1] == 'boolean' then return b[2] and not a[2] end
    return a[2] < b[2]
  end)
  return list
end

local function scalar(value)
  local kind, it = value[1], value[2]
  if kind == 'number' then return wire.pack_json(wire.pack(it)) end
  if kind == 'other' then return '<' .. escape.line(it) .. '>' end
  if kind ~= 'string' then return tostring(it) end
  return '"' .. escape.line((it:gsub('["\\\n\t\r]', ESCAPES))) .. '"' .. (value[3] > #it and ('... (%.0f bytes)'):format(value[3]) or '')
end

-- Returns the texts of a table's fields. write(value) makes that of a value.
local function parts(value, write)
  local list = {}
  for i, field in ipairs(values.fields(value)) do
    local key = field[1]
    local before = key[1] == 'number' and key[2] == i and '' or key[1] == 'string' and key[2]:find(NAME) and key[2] .. ' = '
      or '[' .. scalar(key) .. '] = '
    list[i] = before .. write(field[2])
  end
  local more = value[2] - #list
  if more > 0 then list[#list + 1] = ('<%.0f %s>'):format(more, list[1] and 'more' or more == 1 and 'field' or 'fields') end
  return list
end

-- Returns a value in one line.
function values.line(value)
  if value[1] ~= 'table' and value[1] ~= 'ctx' then return scalar(value) end
  return value[2] == 0 and '{}' or '{ ' .. table.concat(parts(value, values.line), ', ') .. ' }'
end

-- Returns a value with a line for each field of its long tables.
function values.lines(value, indent)
  local line, inner = values.line(value), (indent or '') .. '  '
  if value[1] ~= 'table' or show.width(line) + #inner <= WIDTH then return line end
  local list = parts(value, function(field) return values.lines(field, inner) end)
  return '{\n' .. inner .. table.concat(list, ',\n' .. inner) .. '\n' .. (indent or '') .. '}'
end

-- Reads order.items[2]["a b"] -> { 'order', 'items', 2, 'a b' }; nil: it has another form.
function values.path(text)
  local name, at = text:match '^([%a_][%w_]*)()'
  local path = { name }
  while at and at <= #text do
    local key, after = text:match('^%.([%a_][%w_]*)()', at)
    if not key then key, after = select(2, text:match('^%[(["\'])(.-)%1%]()', at)) end
    if not key then
      key, after = text:match('^%[([^]]+)%]()', at)
      local number = tonumber(key or '')
      if key == 'true' or key == 'false' then key = key == 'true' elseif number and number - number == 0 then key = number else return nil end
    end
    path[#path + 1], at = key, after
  end
  return name and path
end

return values
