-- tools/check/rows.lua: parses the schema of a map's rows (src/script/module/row_schema.h), which tidelock has already accepted.
local args = require 'tools.check.args'

local rows = {}

---@class lint.row: lint.arg
---@field fields? table<string, lint.row> of a map, or of each map in a list; nil: it may have any
---@field open? boolean a row may have other fields, too

-- Finds a field, or adds it as a map that is there for what is inside it.
local function inner(fields, name, is_list)
  local field = fields[name] or { name = name, type = is_list and 'list' or 'map', of = is_list and 'map' or nil, implied = true }
  field.fields = field.fields or {}
  fields[name] = field
  return field.fields
end

-- A map that is there for its fields must be there if one of them must.
local function settle(fields)
  for _, field in pairs(fields) do
    if field.fields then settle(field.fields) end
    if field.implied then
      field.implied, field.optional = nil, true
      for _, one in pairs(field.fields) do field.optional = field.optional and one.optional end
    end
  end
end

--- 'name age:int [email] lines[].sku' -> what a row is
---@param text string
---@return lint.row
function rows.parse(text)
  local row = { type = 'map', fields = {}, open = false }
  for word in text:gmatch '%S+' do
    if word:sub(1, 1) == ':' then return args.type(word, 'text') end
    local optional = word:match '^%[(.*)%]$'
    local fields, rest, equals = row.fields, (optional or word):match '^([^=]*)(=?)'
    while true do
      local name, list, more = rest:match '^([%w_]+)(%[?%]?)%.(.+)$'
      if not name then break end
      fields, rest = inner(fields, name, list ~= ''), more
    end
    if word == '...' then row.open = true
    else
      local name, kind = rest:match '^([%w_]+)(.*)$'
      local field = args.type(kind, 'text')
      field.name, field.optional, field.fields = name, optional ~= nil or equals ~= '', fields[name] and fields[name].fields
      fields[name] = field
    end
  end
  settle(row.fields)
  return row
end

--- Returns what a module declares of the rows of a map; nil: nothing, or they are no maps
---@param module lint.module
---@param map? string
---@return lint.row?
function rows.of(module, map)
  local state = type(module.table.state) == 'table' and module.table.state[map]
  local text = type(state) == 'table' and state.row
  if type(text) ~= 'string' then return nil end
  module.rows = module.rows or {}
  module.rows[map] = module.rows[map] or rows.parse(text)
  return module.rows[map].fields and module.rows[map] or nil
end

--- Looks for a field of such rows: 'address.zip'. Lists are passed, as in 'lines.sku' for 'lines[].sku'.
---@param row lint.row
---@param path string
---@return string? name the first one that no row has; nil: the field may be there
---@return table<string, lint.row>? fields that there are in its place
function rows.missing(row, path)
  for name in path:gmatch '[^.]+' do
    if row.open or not row.fields then return nil end
    if not row.fields[name] then return name, row.fields end
    row = row.fields[name]
  end
end

return rows
