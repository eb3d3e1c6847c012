-- tools/check/stored.lua: finds indexes of fields that no row has, and fields that the schema of a map lacks. Collects what a module puts into
-- its maps and reads from their rows, and compares it with `state`.
local declarations, value, words = require 'internal.schema', require 'tools.check.value', require 'tools.check.words'
local lookup = require 'tools.check.module'.lookup

local stored = {}

---@class lint.stored_map
---@field names table<string, boolean> fields of the rows that were made to be put there
---@field unknown boolean rows are put there that can have any fields
---@field copied boolean copies of rows are put there, perhaps of another map's
---@field is_filled boolean? the code creates rows; otherwise it only changes those from elsewhere, such as an import
---@field file string of the first `put`
---@field line integer

---@class lint.named a field, and a line that names it
---@field map string
---@field name string
---@field file string
---@field line integer

---@class lint.stored
---@field put table<string, lint.named> fields of rows that were made to be put somewhere
---@field read table<string, lint.named> fields that are read from copies of rows
---@field written table<string, boolean> fields that tables are given that may be copies of rows
---@field maps table<string, lint.stored_map>
---@field names table<string, boolean> fields that any row gets, by `put` or by a write to a copy
---@field unknown boolean copies may get any field
---@field lost boolean rows are put into maps that are not known

---@return lint.stored
function stored.new() return { maps = {}, names = {}, put = {}, read = {}, written = {}, unknown = false, lost = false } end

--- Returns the schema of a map's rows; nil: it has none, or its rows have no fields.
---@param module lint.module
---@param map? string
---@return schema.Field?
function stored.schema(module, map)
  local state = type(module.table.state) == 'table' and module.table.state[map]
  if type(state) ~= 'table' or type(state.row) ~= 'string' then return nil end
  module.rows = module.rows or {}
  module.rows[map] = module.rows[map] or declarations.row(state.row, module.table.state)
  return module.rows[map].fields and module.rows[map] or nil
end

--- Looks for a field in a schema: 'address.zip', or 'lines.sku' for 'lines[].sku'.
---@param row schema.Field
---@param path string
---@return string? name the first part of the path that no row has; nil: the field may exist
---@return table<string, schema.Field>? fields those that exist in its place
function stored.missing(row, path)
  for name in path:gmatch '[^.]+' do
    if row.open or not row.fields then return nil end
    if not row.fields[name] then return name, row.fields end
    row = row.fields[name]
  end
end

-- Notes that a line names a field.
local function note(list, map, name, file, line)
  list[('%s %s %s %d'):format(map, name, file, line)] = { map = map, name = name, file = file, line = line }
end

--- Notes that a field of a row is read.
---@param all lint.stored
function stored.read(all, map, name, file, line) note(all.read, map, name, file, line) end

--- Notes a row that is put into a map. map, row: nil if the call does not show it
---@param all lint.stored
---@param is_change boolean? the call cannot create a row
function stored.put(all, map, row, file, line, is_change)
  if not map then
    all.lost = true
    return
  end
  local one = all.maps[map] or { names = {}, unknown = row == nil, copied = false, file = file, line = line }
  all.maps[map] = one
  one.is_filled = one.is_filled or not is_change
  if file < one.file or (file == one.file and line < one.line) then one.file, one.line = file, line end
  for _, is in value.each(row or value.any) do
    local kind = value.type_of(is)
    if is.kind == 'copy' then one.copied = true
    elseif kind == nil or (kind == 'table' and is.kind ~= 'made' and is.kind ~= 'known') then one.unknown = true
    else
      for name in pairs(value.fields(is)) do
        one.names[name], all.names[name] = true, true
        if type(name) == 'string' then note(all.put, map, name, file, line) end
      end
    end
  end
end

--- Notes a write to a field of any table; it may be a copy of a row. name: nil if it is not known; is_new: the running function has made
--- the table, so it is no copy
---@param all lint.stored
function stored.write(all, name, is_new)
  if name then all.names[name], all.written[name] = true, all.written[name] or not is_new else all.unknown = true end
end

-- Returns the names of the fields that an index reads, without what is inside them: `tags` of 'tags[]'. None for a function, or 'key[2]'.
local function fields_of(index)
  local out = {}
  for _, path in ipairs(type(index) == 'table' and index or { index }) do
    if type(path) == 'string' and not path:find '^key%[%d' then out[#out + 1] = path:match '^[^.%[]+' end
  end
  return out
end

-- Returns the declared indexes of a map, { name = fields }.
local function indexes_of(declared)
  local out = {}
  for name, index in pairs(declared.index or {}) do out[name] = fields_of(index) end
  for _, name in ipairs(declared.unique or {}) do out[name] = out[name] or fields_of(name) end
  return out
end

-- Whether a field has a default, or one inside it has.
local function has_default(field)
  for _, inside in pairs(field.fields or {}) do
    if has_default(inside) then return true end
  end
  return field.default ~= nil
end

-- Whether the schema of a map requires this field, or has a default for it or for one inside it.
local function is_guaranteed(state, declared, name)
  local field = type(declared.row) == 'string' and (declarations.row(declared.row, state).fields or {})[name]
  return field and (not field.optional or has_default(field))
end

--- Reports each index that stays empty, because no row of the map has its field.
---@param all lint.stored
---@param state table? of the module
---@return lint.finding[]
function stored.look(all, state)
  local found, any_field = {}, all.unknown
  if all.lost then return found end
  for _, map in pairs(all.maps) do any_field = any_field or map.unknown end
  for name, declared in pairs(type(state) == 'table' and state or {}) do
    local map = type(declared) == 'table' and all.maps[name]
    if map and map.is_filled and not map.unknown and not (map.copied and any_field) then
      local there = map.copied and all.names or map.names
      for index, fields in pairs(indexes_of(declared)) do
        for _, field in ipairs(fields) do
          if not there[field] and not is_guaranteed(state, declared, field) then
            local text = ("no row that is put into the map '%s' has the field '%s' of its index '%s'; %s"):format(name, field, index,
              next(there) and words.instead(field, there) or 'put a table with this field')
            found[#found + 1] = { key = text, file = map.file, line = map.line, text = text, kind = 'index' }
          end
        end
      end
    end
  end
  return found
end

-- Whether an object may inherit `name` from a class among the module's constants, at any depth.
local function is_inherited(constant, name, seen)
  if type(constant) ~= 'table' or seen[constant] then return false end
  seen[constant] = true
  local found, computed = lookup(setmetatable({}, { __index = rawget(constant, '__index') }), name)
  if found ~= nil or computed then return true end
  for _, inner in next, constant do
    if is_inherited(inner, name, seen) then return true end
  end
  return false
end

--- Reports fields that the schema of a map lacks: of rows that are put there, which is refused; and of those that are read. A row that was read
--- may have been given other fields, to answer with. Before a schema came, rows may have had them, too: then only a field that is nearly
--- called like one of the schema is reported.
---@param all lint.stored
---@param module lint.module
---@return lint.finding[]
function stored.look_at_fields(all, module)
  local found = {}
  local function look(one, text)
    local schema = stored.schema(module, one.map)
    local name, fields = stored.missing(schema or {}, one.name)
    if not name then return end
    text = text:format(one.map, one.name, words.instead(name, fields))
    found[#found + 1] = { key = text .. one.file .. one.line, file = one.file, line = one.line, text = text }
  end
  for _, one in pairs(all.put) do look(one, "put: the schema of the map '%s' has no field '%s'; %s") end
  for _, one in pairs(all.unknown and {} or all.read) do
    local name, fields = stored.missing(stored.schema(module, one.map) or {}, one.name)
    if name and not all.written[name] and (module.version == 1 or words.nearest(name, fields))
      and not is_inherited(module.table.constants, name, {}) then
      look(one, "the schema of the map '%s' has no field '%s'; %s")
    end
  end
  return found
end

return stored
