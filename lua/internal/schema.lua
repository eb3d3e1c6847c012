-- internal/schema.lua: the declarations `args` and `row` of a service, as the node's own parsers read them.
local api, wire = require 'tidelock.api', require 'tidelock.wire'

local schema, NO_TYPE = {}, {}

--- An argument, a row or a field of a row. The members that are not listed here are those of type_pack_field (src/script/module/type.h).
---@class schema.Field
---@field type string a name from src/wire/types.h, or 'list'
---@field of? string the type of a list's elements
---@field fields? table<string, schema.Field> of a map, or of each map in a list; nil: it may have any
---@field optional? boolean a caller may leave it out, also because it has a default
---@field word? string the declaration of an argument: '[ttl:ms]', 'at.city at.zip:int'
---@field [string] any

-- Gives lists a type of their own, and indexes fields by name.
---@return schema.Field
local function arrange(field)
  field.optional = field.optional or field.default ~= nil
  if field.list then field.type, field.of = 'list', field.type end
  local list = field.fields or field.open and {}
  field.fields = list and {}
  for _, one in ipairs(list or {}) do field.fields[one.name] = arrange(one) end
  return field
end

schema.arrange = arrange

local function describe(kind, text, maps)
  local state = {}
  for name, map in pairs(maps or {}) do state[name] = type(map) == 'table' and map or { row = map } end
  return (select(2, wire.unpack(assert(api.describe(kind, text, maps and { state = state })))))
end

---@alias schema.Maps table<string, any> by the name of a map, its `row` or its declaration. Without them, a reference means any map.

--- Raises an error if the declaration is invalid.
---@param text string 'key [n:int=1] more...'
---@param maps? schema.Maps
---@return schema.Field[]
function schema.arguments(text, maps)
  local list, by_name, last = describe('args', text, maps), {}, nil
  for _, one in ipairs(list) do by_name[one.name] = arrange(one) end
  for space, word in text:gmatch '(%s*)(%S+)' do
    local named = by_name[word:match '^%[?([%w_]*)'] -- none: an old default holds a line break
    last = assert(named or last)
    last.word = last.word and last.word .. (named and ' ' or space) .. word or word
  end
  return list
end

--- Raises an error if the declaration is invalid.
---@param text string 'name age:int [email] lines[].sku'
---@param maps? schema.Maps
---@return schema.Field
function schema.row(text, maps) return arrange(describe('row', text, maps)) end

--- Returns a row of src/wire/types.h. It is empty for other names, such as 'list' or a type of a newer node.
---@param name string
---@return table<string, any>
function schema.type(name) return api.types[name] or NO_TYPE end

return schema
