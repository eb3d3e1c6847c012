-- tools/check/value.lua: the possible values of a variable, as far as the module's text shows them: abstract values. Equal ones are the same
-- table.
local value = {}

---@class lint.value
---@field kind string any: unknown; known: the value `is`; missing: nil, and `why`; inside: a value from the module's table `is`;
--- host: an object of the host, by `name`; made: a table that only the running function has, with its certain `fields`; copy: a copy of a row;
--- closure: a function that was created there; typed: only its `type` is known; some: one of `list`
---@field key string
---@field type string? for kind typed: the result of type(), or 'time': milliseconds since 1970
---@field map string? for kind copy: the name of the map, if that says what its rows are
---@field path string? for kind copy: the field of the row that it was in
---@field rows_of string? for kind copy: it is a list of rows of this map
---@field argument string? for kind typed: the name of the declared argument
---@field items lint.value[]? of a created table: the list elements that its constructor has

local SOME_MAX = 12 -- with more, the value counts as unknown

local all = setmetatable({}, { __mode = 'v' })
local numbers, next_number = setmetatable({}, { __mode = 'k' }), 0

-- Returns a number for a table or function, which stays the same while it exists.
local function number_of(object)
  if not numbers[object] then
    next_number = next_number + 1
    numbers[object] = next_number
  end
  return numbers[object]
end
value.number_of = number_of

local function intern(key, fields)
  local found = all[key]
  if found then return found end
  fields.key = key
  all[key] = fields
  return fields
end

value.any = intern('any', { kind = 'any' })
value.copy = intern('copy', { kind = 'copy' })

-- The key of a row has one of several types, none of which has named fields. A helper to which it was passed may take rows as well.
value.key, value.passed_key = intern('key', { kind = 'any' }), intern('passed key', { kind = 'any' })

-- Makes a copy of a row of a map that says what its rows are. path: what is in this field of the row, 'address'; nil: the row
function value.row(map, path)
  return intern(('copy of %s %s'):format(map, path or ''), { kind = 'copy', map = map, path = path })
end

-- Makes a list of copies of a map's rows.
function value.rows(map) return intern('copies of ' .. map, { kind = 'copy', rows_of = map }) end

-- Makes a known value, which may be nil.
function value.known(is)
  local kind = type(is)
  if kind == 'table' or kind == 'function' or kind == 'userdata' then return intern(kind .. number_of(is), { kind = 'known', is = is }) end
  return intern(kind .. (kind == 'number' and ('%.17g'):format(is) or tostring(is)), { kind = 'known', is = is })
end

-- Makes nil, with a sentence that says why.
function value.missing(why) return intern('missing' .. why, { kind = 'missing', why = why }) end

value.nothing = value.missing 'put gives nothing back, not even whether it went well: if it does not, the command ends there'

function value.inside(is) return intern('inside' .. number_of(is), { kind = 'inside', is = is }) end

-- Makes an object of the host: ctx, db, state, a map, flow, or one of their functions. of: the kind of call for which it exists.
function value.host(what, name, of)
  return intern(('host %s %s %s'):format(what, name, of), { kind = 'host', what = what, name = name, of = of })
end

-- Makes a value whose type is known. argument: its name in the declared `args`.
function value.typed(type_name, argument)
  return intern(('typed %s %s'):format(type_name, argument or ''), { kind = 'typed', type = type_name, argument = argument })
end

value.number, value.text, value.boolean = value.typed 'number', value.typed 'string', value.typed 'boolean'
value.time, value.table, value.func = value.typed 'time', value.typed 'table', value.typed 'function'

local other_facts = { session = true, user = true, claims = true, results = true } -- the fields of ctx that are no numbers
local host_types = { map = 'map', db = 'db', state = 'state', ctx = 'ctx', flow = 'flow', method = 'function', ['function'] = 'function',
  flow_function = 'function', loop = 'function' }

-- Returns the result of type(); 'time', 'map', 'db', 'state', 'ctx' and 'flow' for the host's own objects; nil: unknown.
function value.type_of(one)
  if one.kind == 'some' then
    local kind = value.type_of(one.list[1])
    for _, other in ipairs(one.list) do if value.type_of(other) ~= kind then return nil end end
    return kind
  end
  if one.kind == 'typed' then return one.type end
  if one.kind == 'known' then return type(one.is) end
  if one.kind == 'missing' then return 'nil' end
  if one.kind == 'made' then return 'table' end
  if one.kind == 'closure' then return 'function' end
  if one.kind ~= 'host' then return nil end
  if one.what == 'fact' then
    return one.name == 'now' and 'time' or not other_facts[one.name] and 'number' or nil
  end
  return host_types[one.what]
end

-- Reduces a value that is put into a table: an inner table keeps only its items, so that values do not grow without end.
local function field_of(one)
  local kind = value.type_of(one)
  if kind == nil then return value.any end
  if one.kind == 'missing' or one.kind == 'typed' then return one end
  if one.kind == 'known' and kind ~= 'table' and kind ~= 'function' then return one end
  if one.kind == 'made' and one.items and one.items[1] then
    return intern('list ' .. one.place, { kind = 'typed', type = 'table', items = one.items })
  end
  return value.typed(kind)
end

-- True for a function of the module, or one with plain values around it: keeping it in a table makes no value that grows without end.
local function is_small(one)
  if one.kind ~= 'closure' then return type(one.is) == 'function' end
  for i = 0, one.code.upvalues_count - 1 do
    local kind = one.upvalues[i].kind
    if kind == 'made' or kind == 'closure' or kind == 'some' then return false end
  end
  return true
end

-- Makes a table that the running function created. fields: its certain fields, { name = value }. place: identifies it.
function value.made(fields, place, items)
  local list, kept = {}, {}
  for name, one in pairs(fields) do
    kept[name] = (name == 'where' or name == 'row') and is_small(one) and one or field_of(one) -- tools/check/flow.lua looks at these
    list[#list + 1] = tostring(name) .. '=' .. kept[name].key
  end
  table.sort(list)
  return intern(('made %s %s'):format(place, table.concat(list, '\0')), { kind = 'made', fields = kept, place = place, items = items })
end

-- Returns the known fields of a table and their values, for a created table and for one of the module.
function value.fields(one)
  if one.kind == 'made' then return one.fields end
  local out = {}
  if one.kind == 'known' and type(one.is) == 'table' then
    for name, is in next, one.is do out[name] = value.known(is) end
  end
  return out
end

-- Makes a function that was created there. upvalues: from 0; its field of_module identifies those that were created while the module loaded.
function value.closure(code, upvalues)
  local list = {}
  for i = 0, code.upvalues_count - 1 do list[i + 1] = upvalues[i].key end
  return intern(('closure %d (%s)'):format(number_of(code), table.concat(list, ',')), { kind = 'closure', code = code, upvalues = upvalues })
end

--- Returns the same function with the host's objects around it as they are for another kind of call.
function value.closure_of(one, of)
  local upvalues = { of_module = one.upvalues.of_module }
  for i = 0, one.code.upvalues_count - 1 do
    local was = one.upvalues[i]
    upvalues[i] = was.kind == 'host' and value.host(was.what, was.name, of) or was
  end
  return value.closure(one.code, upvalues)
end

-- Returns the list of possible values.
function value.each(one)
  return ipairs(one.kind == 'some' and one.list or { one })
end

local function some(list)
  if #list == 0 then return nil end
  if #list == 1 then return list[1] end
  if #list > SOME_MAX then return value.any end
  table.sort(list, function(a, b) return a.key < b.key end)
  local keys = {}
  for i, one in ipairs(list) do keys[i] = one.key end
  return intern('some ' .. table.concat(keys, '|'), { kind = 'some', list = list })
end

-- Joins two values: the result may be either. nil stands for no value yet.
function value.join(a, b)
  if a == b or b == nil then return a end
  if a == nil then return b end
  local list, seen = {}, {}
  for _, both in ipairs { a, b } do
    for _, one in value.each(both) do
      if not seen[one] then list[#list + 1] = one end
      seen[one] = true
    end
  end
  return some(list)
end

-- Returns the possible values of a variable or field that calls assign, given its value after loading. A table or function stays among them,
-- so that writes and calls through it are still followed.
function value.changeable(loaded)
  local kind = value.type_of(loaded)
  return (kind == nil or kind == 'table' or kind == 'function') and value.join(loaded, value.any) or value.any
end

-- Keeps the possible values for which `keep` holds; nil: none.
function value.filter(from, keep)
  local list = {}
  for _, one in value.each(from) do if keep(one) then list[#list + 1] = one end end
  return some(list)
end

-- Returns true or false; nil: it may be either.
function value.truth(one)
  if one.kind == 'any' or one.kind == 'copy' or one.kind == 'inside' then return nil end
  if one.kind == 'missing' then return false end
  if one.kind == 'known' then return one.is ~= nil and one.is ~= false end
  if one.kind == 'host' and one.what == 'fact' then return nil end
  if one.kind == 'typed' and one.type == 'boolean' then return nil end
  return true
end

function value.is_nil(one) return one.kind == 'missing' or (one.kind == 'known' and one.is == nil) end

-- Returns the value itself if it is known: a text, a number, a function, a table of the module.
function value.is(one) return one.kind == 'known' and one.is or nil end

return value
