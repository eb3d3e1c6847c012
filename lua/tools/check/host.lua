-- tools/check/host.lua: the host's API for modules: the fields of ctx, the methods of maps, and the rules for calling them.
local api, declared, flow_object = require 'tidelock.api', require 'internal.schema', require 'tools.check.flow_object'
local parameters, stored = require 'tools.check.parameters', require 'tools.check.stored'
local value, words = require 'tools.check.value', require 'tools.check.words'

local host = {}

local rows = value.host('loop', 'rows', '')
local results = { integer = value.number, number = value.number, string = value.text, boolean = value.boolean, ROW = value.copy,
  ['ROW?'] = value.copy, RECORD = value.copy, ['fun(): tidelock.key, ROW, integer?'] = rows }

-- Makes the rule for calling a member of tidelock.api; nil: it is no function. A rule has the least and the most arguments, their kinds
-- (`takes`, see parameters.lua), the result (`gives`), and whether the function changes anything. optional: the required arguments may be nil.
-- stores: the second argument holds fields of a row. gives_key: the results are a key and its row.
local function rule_of(member)
  local arguments, result = member.type:match '^fun(%b()):? ?(.*)$'
  if not arguments then return nil end
  arguments = arguments:sub(2, -2):gsub('%b{}', ''):gsub('%b()', '')
  local least, most = select(2, arguments:gsub('%w:', '')), select(2, arguments:gsub(':', ''))
  local second = member.checks:match '^key (%S+)'
  return { least, not arguments:find '%.%.%.$' and most or nil, takes = member.checks, gives = results[result],
    writes = not member.places.query, optional = arguments:find '%?%f[,%z]' ~= nil,
    stores = second == 'value' or second == 'fields', gives_key = result == 'tidelock.key?, ROW?' }
end

-- The type of each member of ctx, the rules of its functions, and its members in each kind of call.
local types, functions, fields_of = {}, {}, { command = {}, policy = {}, workload = {} }
for _, member in ipairs(api.ctx) do
  types[member.name], functions[member.name] = member.type, rule_of(member)
  for place, set in pairs(fields_of) do set[member.name] = member.places[place] or nil end
end

local of_flow, methods, of_indexes = {}, {}, {}
for _, member in ipairs(api.flow) do of_flow[member.name] = rule_of(member) end
for _, member in ipairs(api.map) do (member.kind == 'INDEXED' and of_indexes or methods)[member.name] = rule_of(member) end
methods.put.gives = value.nothing

--- Returns the rule for calling a method of a map.
---@param name string
function host.method(name) return methods[name] or of_indexes[name] end

-- Returns the names of the indexes that a map declares, { name = true }; nil: none.
local function indexes(module, map)
  local state = type(module.table.state) == 'table' and module.table.state[map]
  if type(state) ~= 'table' then return nil end
  local out = {}
  for name in pairs(state.index or {}) do out[name] = true end
  for _, name in ipairs(state.unique or {}) do out[name] = true end
  return next(out) and out
end

-- Names in other systems, and the function here that does the same.
local meant = {
  map = { remove = 'del', delete = 'del', set = 'put', save = 'put', merge = 'patch', count = 'len', size = 'len', exists = 'has',
    contains = 'has', incr = 'add', increment = 'add', each = 'pairs', ipairs = 'pairs', iterate = 'pairs', pop = 'take', find = 'get' },
  ctx = { time = 'now', error = 'fail', rand = 'random', state = 'db', maps = 'db', timer = 'after', publish = 'emit', event = 'emit',
    guid = 'uuid', print = 'log' },
}
host.meant = meant

local function fields(of) return fields_of[of] or fields_of.command end

-- Kinds of calls that change nothing, and where to do it instead.
local readers = { query = 'a query', invariant = 'an invariant', where = 'where' }

local function reads_only(of) return readers[of] ~= nil end

local function instead(of) return of == 'where' and 'do it in the loop' or 'make it a command' end

-- --- fields ----------------------------------------------------------------------------------------------------------------------

local function field_of_ctx(say, of, name)
  if of == 'policy' and name == 'state' then
    say "ctx of a policy has no field 'state'; its maps are in ctx.db, as in ctx.db.NAME:get(key)"
    return value.any
  end
  if not fields(of)[name] then
    say(("ctx%s has no field '%s'; %s"):format(of == 'workload' and ' of a workload' or of == 'policy' and ' of a policy' or '', name,
      words.instead(name, fields(of), meant.ctx)))
    return value.any
  end
  if name == 'db' or name == 'state' then return value.host(name, name, of) end
  if not functions[name] then return value.host('fact', name, of) end
  if functions[name].writes and reads_only(of) then
    say(('ctx.%s: %s changes nothing; %s'):format(name, readers[of], instead(of)))
    return value.any
  end
  return value.host('function', name, of)
end

local function no_index(map)
  return ("the map '%s' has no index; declare one: state = { %s = { row = 'field ...', index = { NAME = 'field' } } }")
    :format(map.name, map.name)
end

local function method_of_map(module, say, map, name)
  if methods[name] or (of_indexes[name] and indexes(module, map.name)) then return value.host('method', name, map.of) end
  if of_indexes[name] and not meant.map[name] then
    say(no_index(map))
  else
    say(("the map '%s' has no method '%s'; %s"):format(map.name, name, words.likely(name, methods, meant.map)
      or ("the row '%s' is ctx.db.%s:get('%s')"):format(name, map.name, name)))
  end
  return value.any
end

--- Checks the use of `ctx.state.NAME`.
---@param module lint.module
---@param say fun(text: string)
---@param of string the kind of call
---@param name string
---@param is_assigned boolean
function host.check_state(module, say, of, name, is_assigned)
  if not module.members[name] then
    if of == 'migrate' then return end -- it may be a map of the previous version
    say(("ctx.state has no '%s'; %s"):format(name, words.likely(name, module.members, {}) or "declare it in the module's vars or state"))
  elseif is_assigned and module.members[name] == 'map' then
    say(('ctx.state.%s is a map, and cannot be replaced; assign to its rows'):format(name))
  elseif is_assigned and reads_only(of) then
    say(('ctx.state.%s: %s does not write; %s'):format(name, readers[of], instead(of)))
  end
end

--- Returns the value of `object.name`, where object belongs to the host. say(text): called for an error.
---@param module lint.module
function host.field(module, say, object, name)
  if object.what == 'ctx' then return field_of_ctx(say, object.of, name) end
  if object.what == 'flow' then return flow_object.field(say, object.of, name, fields 'command') end
  if object.what == 'state' then
    host.check_state(module, say, object.of, name, false)
    return value.any
  end
  if object.what == 'db' then
    -- In migrate, the maps of the previous version exist too.
    if module.maps[name] or object.of == 'migrate' then return value.host('map', name, object.of) end
    say(("there is no map '%s'; %s"):format(name, next(module.maps) and words.instead(name, module.maps)
      or ("name it in the module's state: state = { %s = 'map' }"):format(name)))
    return value.any
  end
  if object.what == 'map' then return method_of_map(module, say, object, name) end
  if object.what == 'fact' then
    if not types[object.name]:find '^integer' then return value.any end
    say(('ctx.%s is a number, and has no fields'):format(object.name))
    return value.any
  end
  local what = (object.what == 'flow_function' and 'flow.' or 'ctx.') .. object.name
  say(('%s is a function, and has no fields; call it: %s(...)'):format(what, what))
  return value.any
end

--- Checks `map[key]` with an unknown key. It may be the name of a method only if the result is called at once.
function host.no_row(say, map, key, is_called)
  local kind = value.type_of(key)
  if is_called and (kind == nil or kind == 'string') then return end
  local is = value.is(key)
  say(("a row of the map '%s' is not its field; write ctx.db.%s:get(%s)"):format(map.name, map.name, is and tostring(is) or 'key'))
end

-- --- calls -----------------------------------------------------------------------------------------------------------------------

-- Checks the number of arguments. open: there may be more.
local function check_count(say, what, rule, args, from, open)
  local least, most = rule[1], rule[2]
  local count = #args - from + 1
  if most and count > most then
    say(('%s takes at most %d argument%s, and gets %d; leave the others out'):format(what, most, most == 1 and '' or 's', count))
    return false
  end
  if not open and count < least then
    say(('%s takes at least %d argument%s, and gets %d'):format(what, least, least == 1 and '' or 's', count))
    return false
  end
  for i = from, from + least - 1 do
    if args[i] and value.is_nil(args[i]) and not rule.optional then
      say(('%s: argument %d is nil%s'):format(what, i - from + 1, args[i].why and ': ' .. args[i].why or '; give it a value'))
      return false
    end
  end
  return true
end

local function check_kinds(module, say, what, rule, args, from)
  local has_constants = (rule.stores or rule == functions.copy) and module.table.constants ~= nil
  local why = rule.takes and parameters.look(module, rule.takes, args, from, has_constants)
  if why then say(what .. ': ' .. why) end
end

-- Checks that a command of another service gets as many arguments as it declares. A possible table at the end may hold some of them by name.
local function check_given(say, name, to, args)
  local last = args[#args] and value.type_of(args[#args])
  if type(to) ~= 'table' or type(to.args) ~= 'string' or last == nil or last == 'table' then return end
  local list, count = declared.arguments(to.args), #args - 1
  for i, one in ipairs(list) do
    if one.rest then return end
    if i > count and not one.optional then
      return say(("ctx.call: '%s' wants %s, too; it takes %s"):format(name, one.name, to.args))
    end
  end
  if count > #list then say(("ctx.call: '%s' takes %s, and gets %d arguments"):format(name, #list > 0 and to.args or 'none', count)) end
end

local function check_call(module, say, args, open, of)
  local name = value.is(args[1])
  if type(name) ~= 'string' then return end
  local mount, command = name:match '^([^.]*)%.(.*)$'
  if not mount then
    say(("ctx.call: '%s' names no service; write 'SERVICE.%s'"):format(name, name))
  elseif of == 'migrate' then
    say 'ctx.call: migrate changes the maps of its own service alone; write to them directly'
  else
    local other = mount == module.mount and module or module.others[mount]
    if other and other ~= module then module.calls[mount] = true end
    if not other then
      module.wants[mount] = true
      say(("ctx.call: there is no service '%s' here; if it is another file, name it, too: %s=FILE"):format(mount, mount), 'elsewhere')
    elseif not other.dispatches and not other.commands[command] and not other.queries[command] then
      local both = {}
      for _, list in ipairs { other.commands, other.queries } do for one in pairs(list) do both[one] = true end end
      say(("ctx.call: there is no '%s'; %s"):format(name, words.instead(command, both)))
    elseif other.commands[command] and reads_only(of) then
      say(("ctx.call: '%s' is a command, and %s calls none; %s"):format(name, of == 'where' and 'where' or 'a query',
        of == 'where' and instead(of) or 'make this a command'))
    elseif not open then
      check_given(say, name, other.commands[command] or other.queries[command], args)
    end
  end
end

local by_option = { page = true, list = true, sum = true }

-- Checks the name of an index, which some methods have among their options.
local function check_index(module, say, method, map, given)
  if by_option[method] then given = given and value.fields(given).by end
  local named = given and value.is(given)
  if (not by_option[method] and not of_indexes[method]) or type(named) ~= 'string' or not map or not map.name then return end
  local known = indexes(module, map.name)
  if known and not known[named] then
    say(("%s: the map '%s' has no index '%s'; %s"):format(method, map.name, named, words.instead(named, known)))
  elseif not known then
    say(no_index(map))
  end
end

-- Checks the field that `sum` or `add` is told. Of `add`, tools/check/stored.lua looks at the first name, as it does at fields that are put.
local function check_field(module, say, f, map, args)
  local options = f.name == 'sum' and args[2]
  local one = options and value.fields(options).field or f.name == 'add' and args[4]
  local field, schema = one and value.is(one), map and map.name and stored.schema(module, map.name)
  if type(field) ~= 'string' or not schema or (f.name == 'sum' and f.of == 'migrate') then return end
  local name, there = stored.missing(schema, field)
  if name and (f.name == 'sum' or there ~= schema.fields) then
    say(("%s: the schema of the map '%s' has no field '%s'; %s"):format(f.name, map.name, field, words.instead(name, there)))
  end
end

-- Returns what a method gives. Rows of a map with a schema are known by its name. In migrate they may be as an earlier version left them.
local function given(module, f, rule, map, options)
  if not map or not map.name or f.of == 'migrate' or not stored.schema(module, map.name) then return rule.gives or value.any end
  if rule.gives == value.copy then return value.row(map.name) end
  if f.name == 'list' and not (options and value.fields(options).row) then return value.rows(map.name) end
  return rule.gives == rows and value.host('loop', 'rows', map.name) or rule.gives or value.any
end

--- Checks a call of a function of the host. args: from 1; open: there may be more. Returns the result; nil: the call does not return.
---@param module lint.module
function host.call(module, say, f, args, open)
  if f.what == 'fact' then
    say(('ctx.%s is no function; write ctx.%s, without ()'):format(f.name, f.name))
    return value.any
  end
  if f.what == 'function' or f.what == 'flow_function' then
    local owner = f.what == 'function' and 'ctx' or 'flow'
    local what, rule = owner .. '.' .. f.name, (owner == 'ctx' and functions or of_flow)[f.name]
    if args[1] and args[1].what == owner then
      say(('%s: call it with a dot, %s(...), not with a colon'):format(what, what))
    elseif check_count(say, what, rule, args, 1, open) then
      check_kinds(module, say, what, rule, args, 1)
      if f.name == 'call' then check_call(module, say, args, open, f.of) end
    end
    if f.name == 'fail' or f.name == 'restart' then return nil end
    return rule.gives or value.any
  end
  if f.what == 'loop' then return value.any end
  if f.what ~= 'method' then
    say(('%s is no function%s'):format(parameters.describe(f),
      f.what == 'map' and ('; ctx.db.%s:get(key) gives a row, and ctx.db.%s:pairs() goes through all'):format(f.name, f.name) or ''))
    return value.any
  end
  local rule, map = host.method(f.name), args[1]
  local few, kind = not open and #args <= rule[1], map and value.type_of(map)
  if map and kind ~= 'map' and (few or kind) then
    say(('call %s of a map with a colon: map:%s(...), not map.%s(...)'):format(f.name, f.name, f.name))
  elseif rule.writes and reads_only(f.of) then
    say(('%s: %s does not write; %s'):format(f.name, readers[f.of], instead(f.of)))
  elseif check_count(say, f.name, rule, args, 2, open) then
    check_kinds(module, say, f.name, rule, args, 2)
    check_index(module, say, f.name, map, args[2])
    check_field(module, say, f, map, args)
  end
  return given(module, f, rule, map, args[2])
end

return host
