-- tools/check/library.lua: the effects of the sandbox's functions, as far as tools/check/flow.lua needs them.
local environment, parameters, value = require 'tools.check.environment', require 'tools.check.parameters', require 'tools.check.value'

local library = {}

local any = value.any

-- Functions that write to their first argument.
local writers = { rawset = true, setmetatable = true, ['table.insert'] = true, ['table.remove'] = true, ['table.sort'] = true }

local function set_of(text)
  local out = {}
  for name in text:gmatch '%S+' do out[name] = true end
  return out
end

-- Functions whose first argument is a table; functions that accept any value; functions that do not change a table's names.
local of_tables = set_of 'pairs ipairs next unpack rawget rawset table.insert table.remove table.sort table.concat table.maxn'
local of_anything = set_of 'type tostring assert error pcall xpcall print select rawequal table.pack'
local readers = set_of('pairs ipairs next unpack rawget type tostring assert print rawequal table.insert table.remove table.sort table.concat '
  .. 'table.maxn json.encode')

--- True if a function does not change the names of its first argument.
---@param name string? 'table.insert'
function library.only_reads(name) return readers[name] == true end

-- The type of the result, for functions that have a single one.
local gives = {}
for name in pairs(set_of 'string.len math.floor math.ceil math.abs math.max math.min math.sqrt math.ipow os.time') do
  gives[name] = value.number
end
for name in pairs(set_of('tostring string.format string.sub string.upper string.lower string.rep string.reverse table.concat json.encode '
  .. 'hash.sha256 hash.hmac_sha256 hash.xxh3 base64.encode utf8.char utf8.lower utf8.upper utf8.fold utf8.compose utf8.sub')) do
  gives[name] = value.text
end

-- Says what to write instead if a function for tables gets a map.
local for_maps = {
  pairs = 'write for key, value in ctx.db.%s:pairs() do', ipairs = 'write for key, value in ctx.db.%s:pairs() do',
  next = 'ctx.db.%s:first() gives the first key, or nil',
  ['table.insert'] = 'write ctx.db.%s:put(key, value)', ['table.remove'] = 'write ctx.db.%s:del(key)',
}

-- Explains why a function of the sandbox cannot take this value; nil: it can, as far as is known.
local function refused(name, first)
  local kind = value.type_of(first)
  if kind == nil or kind == 'table' or kind == 'nil' or of_anything[name] then return nil end
  if kind == 'map' then
    return ("%s: the map '%s' is no table; %s"):format(name, first.name,
      (for_maps[name] or 'collect its rows in one: for key, value in ctx.db.%s:pairs() do'):format(first.name))
  elseif kind == 'db' or kind == 'state' or kind == 'ctx' then
    return ('%s: %s shows nothing of what it has; name what you want of it'):format(name, parameters.describe(first))
  elseif name:find '^math%.' and (kind == 'function' or kind == 'boolean') then
    return ('%s wants a number, and gets %s'):format(name, parameters.describe(first))
  elseif of_tables[name] then
    return ('%s wants a table, and gets %s%s'):format(name, parameters.describe(first), parameters.declare(first, 'json'))
  end
end

-- Returns an element in a loop. Elements of a module's table still belong to it.
local function element(walk, at, from) return walk:index(at, from, any) end

local lua_types = { time = 'number', map = 'userdata', state = 'userdata', db = 'table', ctx = 'table' }

local calls = {}

function calls.error() return nil end

function calls.assert(walk, at, args, open)
  if not args[1] then return {}, true end
  if args[1] == value.nothing then walk:say(at, value.nothing.why) end
  local first = value.filter(args[1], function(one) return value.truth(one) ~= false end)
  if not first then return nil end
  local out = { first }
  for i = 2, #args do out[i] = args[i] end
  return out, open
end

function calls.pcall(walk, at, args, open)
  local rest = {}
  for i = 2, #args do rest[i - 1] = args[i] end
  local reports = walk.result.reports
  if args[1] then
    walk.result.reports = {}
    walk:call(at, args[1], rest, open)
    reports, walk.result.reports = walk.result.reports, reports
    for _, report in ipairs(reports) do if not report.kind then walk:tell(report) end end
  end
  return { any }, true
end

function calls.xpcall(walk, at, args, open)
  walk:hand_over({ args[2] }, 1)
  return calls.pcall(walk, at, { args[1], unpack(args, 3) }, open)
end

function calls.require(walk, at, args)
  local name = args[1] and value.is(args[1])
  if type(name) ~= 'string' then return { any } end
  local ok, result = environment.require(walk.run.module.env, name)
  if not ok and result == ("module '%s' not found"):format(name) then walk:say(at, result .. '; add its file, or correct the name', 'field') end
  return { ok and value.known(result) or any }
end

--- Reports a literal time zone that the service does not declare.
---@param walk table
---@param at any
---@param name string of the function
---@param argument lint.value?
local function check_time_zone(walk, at, name, argument)
  local zone = argument and value.is(argument)
  if type(zone) ~= 'string' then return end
  for _, declared in ipairs(walk.run.module.table.time_zones or {}) do
    if declared == zone then return end
  end
  walk:say(at, ("%s: the time zone '%s' is not declared; add it to the service's list time_zones"):format(name, zone))
end

local zone_argument = { ['os.date'] = 3, ['os.time'] = 2 }

-- The second value of the loop is an element: `state` says of which table.
local function loop(_, _, args) return { value.host('loop', 'pairs', ''), args[1] or any, any } end
calls.pairs, calls.ipairs = loop, loop

function calls.rawget(walk, at, args) return { args[1] and args[2] and walk:index(at, args[1], args[2]) or any } end

function calls.getmetatable(_, _, args)
  local of = args[1] and value.is(args[1])
  local meta = type(of) == 'table' and getmetatable(of)
  return { type(meta) == 'table' and value.known(meta) or any }
end

-- Returns the values of one round of a loop.
function library.round(walk, at, iterator, state)
  if iterator.what == 'loop' and iterator.name == 'rows' then return { any, iterator.of ~= '' and value.row(iterator.of) or value.copy } end
  if iterator.what == 'loop' then return { any, element(walk, at, state) } end
  local list = walk:call(at, iterator, { state, any }, true) or {}
  for i, one in ipairs(list) do -- in the last round, the iterator returns nil
    list[i] = value.filter(one, function(each) return i > 1 or not value.is_nil(each) end) or any
  end
  return list
end

function calls.type(_, _, args)
  local kind = args[1] and value.type_of(args[1])
  return { kind and value.known(lua_types[kind] or kind) or value.text }
end

--- Calls a function of the sandbox. Returns the results, nil if it does not return; and true if there may be more.
function library.call(walk, at, name, args, open)
  local why = args[1] and refused(name, args[1])
  if why then
    walk:say(at, why)
    return {}, true
  end
  if zone_argument[name] then check_time_zone(walk, at, name, args[zone_argument[name]]) end
  if writers[name] and args[1] then
    walk:write(at, args[1], nil, name == 'rawset' and args[2] or nil, args[3])
    walk:hand_over(args, 2)
    return { name == 'setmetatable' and (args[1].kind == 'made' and value.table or args[1]) or any }, false
  end
  if calls[name] then return calls[name](walk, at, args, open) end
  walk:hand_over(args, 1)
  return { gives[name] }, not gives[name]
end

return library
