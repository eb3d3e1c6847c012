-- tools/check/module.lua: loads a service into this process, as real functions and tables. They are examined, and never called.
--
-- Only a bundle that tidelock has loaded in its sandbox is loaded here, so loading it ends, and needs nothing that services lack.
local base64, csv, hash, json = require 'tidelock.base64', require 'tidelock.csv', require 'tidelock.hash', require 'tidelock.json'
local environment, source_names, wire = require 'tools.check.environment', require 'internal.source_names', require 'tidelock.wire'

local module = {}

---@class lint.module
---@field mount string
---@field kind string machine, format or policy
---@field version integer
---@field table table what the file returned
---@field env table its global names
---@field maps table<string, true>
---@field members table<string, 'map'|'variable'> of ctx.state
---@field timers table<string, any>
---@field tasks table<string, table>
---@field flows table<string, any>
---@field commands table<string, any>
---@field queries table<string, any>
---@field dispatches boolean it has apply
---@field others table<string, lint.module> services that it may call
---@field calls table<string, true> services that it calls and that are there
---@field callees table<string, table<string, true>> by function, as 'commands.pay', what it gives to ctx.call
---@field library_writes table<string, lint.finding[]> by function, its writes to the module in third-party code
---@field writers table<string, boolean> by function; true: it may write to the module
---@field unread_results table<string, boolean> by function; true: only a call can show whether it returns a second result
---@field wants table<string, true> services that it calls and that are not there
---@field bundle string
---@field sources table<string, string> by file name
---@field main string the name of the main file
---@field third_party table<string, boolean> by file name: nothing is reported in these
---@field standard table<any, string> the names of the sandbox's functions and libraries: 'table.insert'
---@field notes lint.finding[] of static analysis; tools/check/service.lua sets them
---@field written table<table, true> tables of the module that calls may change; tools/check/flow.lua adds them
---@field sets_own_index table<table, true> classes to which the author's code assigns `self.__index = self` during calls

local function set_of(list)
  local out = {}
  for name in next, type(list) == 'table' and list or {} do out[name] = true end
  return out
end

--- Returns the mount of a bundle: the module's own name, unless another one was given.
---@param bundle string
---@return string
function module.mount_of(bundle) return select(2, wire.unpack(bundle))[3] end

--- Returns a bundle that runs more code when its main file has returned. All lines keep their numbers.
---@param bundle string
---@param code string statements that change the module's table, `m`
---@return string
function module.amended(bundle, code)
  local _, opened = wire.unpack(bundle)
  for _, file in ipairs(opened[5]) do
    if file[1] == opened[4] then
      local body = file[2]:gsub('^\239\187\191', ''):gsub('^#', '--')
      file[2] = ('local m = (function(...) %s\nend)(...) %s return m'):format(body, code)
    end
  end
  return wire.pack(opened)
end

-- Returns the names of library functions in an environment, { [function] = 'table.insert' }, and of the libraries themselves.
local function names_of(env)
  local names = { [json.encode] = 'json.encode', [json.decode] = 'json.decode', [csv.encode] = 'csv.encode', [csv.decode] = 'csv.decode',
    [hash.sha256] = 'hash.sha256', [hash.xxh3] = 'hash.xxh3', [hash.hmac_sha256] = 'hash.hmac_sha256', [base64.encode] = 'base64.encode',
    [json.parse] = 'json.parse' }
  for name, one in next, env do
    if type(one) ~= 'string' then names[one] = name end
    if type(one) == 'table' and one ~= env then
      for field, f in next, one do
        if type(f) == 'function' then names[f] = names[f] or name .. '.' .. field end
      end
    end
  end
  return names
end

-- Finds the files that the author did not write: those of LuaRocks, and copies beside the service, which usually carry a copyright notice or
-- the header of LDoc. If the main file has one too, such a notice says nothing, and a file that mentions ctx was written for tidelock.
local function find_third_party(files, main)
  local function has_notice(file)
    local source = files[file]:lower()
    return (source:find 'copyright' or source:find '%-%- *@module ' or source:find '%-%- *@classmod ') ~= nil
  end
  local out, is_distinctive = {}, not has_notice(main)
  for file, source in pairs(files) do
    out[file] = source_names.is_rock(file) or is_distinctive and has_notice(file) and not source:find '%f[%w_]ctx%.'
  end
  return out
end

--- Loads a bundle. Raises an error if plain Lua cannot load it.
---@param bundle string
---@param unwrap? fun(result: table): table finds the module in what the file returns
---@return lint.module
function module.load(bundle, unwrap)
  local _, opened = wire.unpack(bundle)
  local sources, files = {}, {}
  for _, file in ipairs(opened[5]) do sources[file[1]], files[source_names.shown(file[1], opened[4])] = file[2], file[2] end
  local env = environment.new(sources, opened[4])
  local standard = names_of(env) -- before the module adds its own globals
  local ok, is = environment.require(env, opened[4])
  if not ok then error(is, 0) end
  if unwrap then is = unwrap(is) end
  local function field(name) return type(is[name]) == 'table' and is[name] or {} end
  local maps, members = set_of(is.state), {}
  for name in pairs(maps) do members[name] = 'map' end
  for key, listed in next, field 'vars' do members[type(key) == 'number' and listed or key] = 'variable' end
  maps.vars = maps.vars or is.vars ~= nil or nil
  return { mount = opened[3], kind = opened[2], version = is.version or 1, table = is, env = env, maps = maps, members = members,
    timers = field 'timers', commands = field 'commands', queries = field 'queries', dispatches = is.apply ~= nil, others = {}, calls = {},
    wants = {}, callees = {}, bundle = bundle, sources = files, main = opened[4] .. '.lua', standard = standard,
    written = {}, sets_own_index = {}, library_writes = {}, unread_results = {}, tasks = field 'tasks', flows = field 'flows',
    writers = {}, third_party = find_third_party(files, opened[4] .. '.lua') }
end

-- True if a table of the module contains a table or function at any depth.
function module.holds(t, kind, seen)
  seen = seen or {}
  if seen[t] then return false end
  seen[t] = true
  for _, one in next, t do
    if type(one) == kind or (type(one) == 'table' and module.holds(one, kind, seen)) then return true end
  end
  return false
end

-- Returns the value of `t[key]`, with metatables applied; or nil, and the function that would compute it.
function module.lookup(t, key)
  for _ = 1, 20 do
    local found = rawget(t, key)
    if found ~= nil then return found end
    local meta = getmetatable(t)
    local index = type(meta) == 'table' and rawget(meta, '__index')
    if type(index) ~= 'table' then return nil, index or nil end
    t = index
  end
end

return module
