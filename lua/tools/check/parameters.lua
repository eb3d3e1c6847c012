-- tools/check/parameters.lua: the kinds of arguments that the host's functions accept, and the reasons why a value is invalid.
--
-- A kind is a function of a value, the place of the argument and the module. It returns the error and what to do about it; nil: no certain
-- error.
local value, words = require 'tools.check.value', require 'tools.check.words'

local parameters = {}

local YEAR_1973_MS = 1e11 -- a lower time is probably a duration

local texts = { string = 'text', number = 'a number', time = 'a time', boolean = 'true or false', table = 'a table',
  ['function'] = 'a function', map = 'a map', db = 'ctx.db', state = 'ctx.state', ctx = 'ctx', flow = 'flow', ['nil'] = 'nil' }

--- Describes a value; nil: unknown.
---@param one lint.value
---@return string?
function parameters.describe(one)
  local kind = value.type_of(one)
  return kind == 'map' and one.name and ("the map '%s'"):format(one.name) or texts[kind]
end

--- Says how to declare an argument that has another type in `args`.
---@param one lint.value
---@param wanted string a type of `args`
---@return string
function parameters.declare(one, wanted)
  return one.argument and ('; declare it as %s:%s'):format(one.argument, wanted) or ''
end

-- Makes a kind for values of one type.
local function of_type(wanted, text, declared)
  return function(one, what)
    local kind = value.type_of(one)
    if kind == nil or kind == wanted or kind == 'nil' or (wanted == 'number' and kind == 'time') then return nil end
    return ('%s must be %s, and is %s%s'):format(what, text, parameters.describe(one), declared and parameters.declare(one, declared) or '')
  end
end

local is_number, is_text = of_type('number', 'a number', 'number'), of_type('string', 'text')

local function is_whole(one, what)
  local is = value.is(one)
  if type(is) == 'number' and is % 1 ~= 0 then return what .. ' must be whole, and is ' .. is end
  return is_number(one, what)
end

-- Makes a kind for the integers of a range.
local function whole_in(least, most)
  return function(one, what)
    local is = value.is(one)
    if type(is) == 'number' and (is < least or is > most) then return ('%s must be from %d to %d, and is %s'):format(what, least, most, is) end
    return is_whole(one, what)
  end
end

-- --- keys and values -------------------------------------------------------------------------------------------------------------

local in_keys = { string = true, number = true, time = true, boolean = true, table = true, ['nil'] = true }
local loop_options = { limit = true, reverse = true, after = true, where = true }

-- Returns the first name in a table. A key can be a list, which has no names.
local function name_in(one)
  local fields = value.fields(one)
  for _, name in ipairs(words.sorted(fields)) do if fields[name] then return name end end
end

local function key(one, what)
  local kind = value.type_of(one)
  if kind == nil then return nil end
  local name = name_in(one)
  if in_keys[kind] and not name then return nil end
  return ('%s is text, a number, a boolean or a list of these, and this is %s'):format(what,
    name and ("a table with names; write a list, like { %s, ... }"):format(name) or parameters.describe(one))
end

local no_values = { map = true, db = true, state = true, ctx = true, flow = true, ['function'] = true }

-- Checks a value that is stored, sent or answered. has_constants: it is a row of a module with `constants`, which may name any function.
local function stored(one, what, _, has_constants)
  if no_values[value.type_of(one)] and not (has_constants and value.type_of(one) == 'function') then
    local is_map = value.type_of(one) == 'map'
    return ('%s is %s, and can only be text, a number, a boolean, a list or a table of these%s'):format(what, parameters.describe(one),
      is_map and '; collect its rows in a table' or '')
  end
  local fields = value.fields(one)
  for _, name in ipairs(words.sorted(fields)) do
    local inner = fields[name]
    local why = inner and no_values[value.type_of(inner)] and stored(inner, ("%s has a field '%s' that"):format(what, name), nil, has_constants)
    if why then return why end
  end
end

-- --- times -----------------------------------------------------------------------------------------------------------------------

local function duration(one, what)
  if value.type_of(one) == 'time' then
    return what .. ' is counted from now on, and this is a time; leave out ctx.now'
  end
  if value.type_of(one) == 'string' then
    return ('%s must be a number of milliseconds, and is text%s'):format(what, parameters.declare(one, 'ms'))
  end
  return is_number(one, what)
end

local function time(one, what)
  local is = value.is(one)
  if type(is) == 'number' and is > 0 and is < YEAR_1973_MS then
    return ('%s is in milliseconds since 1970, and %d has long passed; write ctx.now + %d'):format(what, is, is)
  end
  return duration(value.type_of(one) == 'time' and value.number or one, what)
end

-- Checks a duration that may also be a string like '1h'.
local function span(one, what)
  if value.type_of(one) ~= 'string' then return duration(one, what) end
  local literal = value.is(one)
  if literal and not (literal:find '^%d+[smhd]?$' or literal:find '^%d+ms$') then
    return what .. " must be a number of milliseconds, or a string like '5s', '2m', '1h' or '1d'"
  end
end

-- --- options ---------------------------------------------------------------------------------------------------------------------

local is_order, is_filter = of_type('boolean', 'true or false'), of_type('function', 'a function that gets key and row')

-- Checks what `by` and `page` choose: a key, or a table with names.
local selector

local function field_names(one, what)
  if value.type_of(one) == 'string' then return nil end
  return of_type('table', 'a field name or a list of them')(one, what)
end

local function group(one, what)
  if value.type_of(one) == 'number' then return is_whole(one, what) end
  return of_type('string', 'text or an integer')(one, what)
end

-- The valid values of each option in the last argument, and how to write them.
local options = {
  put = { example = '{ ttl = 5000 }', ttl = duration, expires = time },
  loop = { example = '{ limit = 10 }', limit = is_whole, reverse = is_order, after = key, where = is_filter },
  by = { example = '{ limit = 10 }', limit = is_whole, reverse = is_order, where = is_filter },
  page = { example = '{ limit = 10 }', limit = is_whole, reverse = is_order, where = is_filter, by = is_text, page = is_text,
    keys = function(one) return selector(one, 'the key') end },
  list = { row = of_type('function', 'a function that gets key and row, and returns what stands in the list') },
  clear = { example = '{ limit = 1000 }', limit = is_whole },
  sum = { field = is_text },
  patch = { example = "{ remove = 'note' }", remove = field_names },
  start = { example = '{ replace = true }', replace = is_order },
  task = { example = '{ priority = 7 }', priority = whole_in(0, 9), group = group },
  limits = { example = '{ running = 4 }', running = whole_in(0, 1e9), per_minute = whole_in(1, 1e9) },
  selector = { example = '{ from = 1, to = 10 }', from = key, to = key, prefix = key },
}

for _, more in ipairs { options.list, options.sum } do
  for name, kind in pairs(options.page) do more[name] = name ~= 'page' and kind or nil end
  more.after = key
end

local function checked_options(of)
  local known, set = options[of], {}
  for name in pairs(known) do set[name] = name ~= 'example' or nil end
  return function(one)
    local kind = value.type_of(one)
    if kind == nil or kind == 'nil' then return nil end
    if kind ~= 'table' then
      local number = type(value.is(one)) == 'number' and known.example:gsub('%d+', tostring(value.is(one)))
      return ('the options are a table, and this is %s; write %s'):format(parameters.describe(one), number or known.example)
    end
    local fields = value.fields(one)
    for _, name in ipairs(words.sorted(fields)) do
      if not set[name] then return ("there is no option '%s'; %s"):format(name, words.instead(name, set)) end
      local why = known[name](fields[name], 'the option ' .. name)
      if why then return why end
    end
  end
end

function selector(one, what)
  if loop_options[name_in(one)] then return ('the options come behind the selector; write (ctx.all, { %s = ... })'):format(name_in(one)) end
  if value.type_of(one) == 'table' and name_in(one) then return checked_options 'selector'(one) end
  return key(one, what)
end

-- --- names -----------------------------------------------------------------------------------------------------------------------

local function code(one)
  local is = value.is(one)
  if type(is) == 'string' then return words.bad_code(is) end
  local why = is_text(one, 'the code')
  return why and why .. "; write one like 'NOT_FOUND'"
end

local function message(one, what)
  return value.type_of(one) ~= 'number' and is_text(one, what) or nil
end

local function topic(one)
  local is = value.is(one)
  if type(is) == 'string' and not words.is_word(is) then
    return ("the topic '%s' is not made of a-z, 0-9 and _, after a letter; write '%s'"):format(is, words.as_word(is))
  end
  return is_text(one, 'the topic')
end

local function event_key(one)
  local why = is_text(one, 'the key')
  return why and (value.type_of(one) == 'number' and why .. ("; write ('%%d'):format(%s) for an id"):format(one.argument or '...') or why)
end

local function timer(one, _, module)
  local is = value.is(one)
  if value.type_of(one) == 'function' then
    return "a timer is given by its name, and this is a function; write it as timers.NAME = function(ctx, ...), and 'NAME' here"
  end
  if type(is) ~= 'string' then return is_text(one, 'the timer') end
  if module.timers[is] then return nil end
  return ("there is no timer '%s'; %s"):format(is, next(module.timers) and words.instead(is, module.timers)
    or ('write it: function timers.%s(ctx, ...)'):format(is))
end

-- Makes the kind for the name of a task or a flow.
local function declared_in(field, noun, example)
  return function(one, what, module)
    local is = value.is(one)
    if type(is) ~= 'string' then return is_text(one, what) end
    if module[field][is] then return nil end
    return ("there is no %s '%s'; %s"):format(noun, is, next(module[field]) and words.instead(is, module[field])
      or 'declare it: ' .. example:format(is))
  end
end

local task_name = declared_in('tasks', 'task', 'tasks = { %s = {} }')

-- Returns the known values of a table, in a fixed order.
local function elements(one)
  local given, list = value.fields(one), {}
  for i, item in ipairs(one.items or {}) do list[i] = item end
  for _, key_text in ipairs(words.sorted(given)) do list[#list + 1] = given[key_text] or given[tonumber(key_text)] end
  return list
end

-- Checks the argument of flow.tasks.
local function orders(one, what, module)
  for _, order in ipairs(elements(one)) do
    local parts = order.items or value.fields(order)
    local why = of_type('table', "a list like { 'book', input }")(order, 'each task')
      or task_name(parts[1] or value.any, 'the task', module) or checked_options 'task'(parts[3] or value.any)
    if why then return why end
  end
  return of_type('table', "a table like { room = { 'book', input }, car = { 'rent' } }")(one, what)
end

-- Checks the first argument of flow.wait.
local function signals(one, what)
  if name_in(one) then return "the signals are a list without names, like { 'paid', 'cancel' }; a timeout is the second argument" end
  for _, signal in ipairs(value.type_of(one) == 'table' and elements(one) or { one }) do
    if is_text(signal, what) then return is_text(signal, what) end
  end
end

-- Checks the third argument of map:add: a field, or the options.
local function add_field(one)
  if value.type_of(one) == 'table' then return checked_options 'put'(one) end
  return is_text(one, 'the field')
end

-- Checks the third argument of map:put: a word, or the options.
local function put_expiry(one)
  if value.type_of(one) ~= 'string' then return checked_options 'put'(one) end
  local word = value.is(one)
  if word == nil or word == 'keep_expiry' or word == 'no_expiry' then return nil end
  return ("'%s' is no expiry; write 'keep_expiry', 'no_expiry' or { ttl = 5000 }"):format(word)
end

-- Checks what map:patch sets.
local function fields(one, what, ...)
  return of_type('table', 'a table like { open = false }')(one, what) or stored(one, what, ...)
end

-- The kinds, each with the argument's name in errors.
local kinds = {
  key = { key, 'the key' }, value = { stored, 'the value' }, data = { stored, 'the data' },
  answer = { stored, 'the answer' }, message = { message, 'the message' }, format = { is_text, 'the format' }, name = { is_text, 'the name' },
  number = { is_number, 'the number' }, whole = { is_whole, 'the number' }, id = { is_whole, 'the id' },
  change = { of_type('function', 'a function that gets the row and returns the new one'), 'the change' },
  duration = { duration, 'the time' }, time = { time, 'the time' }, put_options = { checked_options 'put' },
  loop_options = { checked_options 'loop' }, by_options = { checked_options 'by' }, clear_options = { checked_options 'clear' },
  page_options = { checked_options 'page' }, list_options = { checked_options 'list' }, sum_options = { checked_options 'sum' },
  put_expiry = { put_expiry },
  add_field = { add_field }, fields = { fields, 'the fields' }, patch_options = { checked_options 'patch' }, selector = { selector, 'the key' },
  code = { code }, topic = { topic }, event_key = { event_key }, timer = { timer },
  task = { task_name, 'the task' }, orders = { orders, 'the tasks' }, signals = { signals, 'the signal' }, span = { span, 'the duration' },
  flow = { declared_in('flows', 'flow', 'function flows.%s(flow, input)'), 'the flow' },
  flow_id = { of_type('string', 'text', 'text'), 'the id' }, start_options = { checked_options 'start' },
  task_options = { checked_options 'task' }, group = { group, 'the group' }, limits = { checked_options 'limits' },
  step = { of_type('function', 'a function that gets ctx'), 'the step' },
}

-- nil may be intended; otherwise tools/check/host.lua reports a missing argument.
local function is_there(one) return not value.is_nil(one) end

--- Explains why the arguments of a call are invalid; nil: no certain error.
---@param module lint.module
---@param takes string a kind for each argument, in order; further arguments may be anything
---@param args lint.value[]
---@param from integer the place of the first one
---@param has_constants? boolean the call stores or copies a row of a module that declares `constants`
---@return string?
function parameters.look(module, takes, args, from, has_constants)
  for name in takes:gmatch '%S+' do
    local kind, one = kinds[name], args[from] and value.filter(args[from], is_there)
    local why = one and kind[1](one, kind[2], module, has_constants)
    if why then return why end
    from = from + 1
  end
end

return parameters
