-- tools/check/module.lua: loads a service into this process, as real functions and tables. They are examined, and never called.
--
-- Only a bundle that tidelock has loaded in its sandbox is loaded here, so it does not use anything that is forbidden to services.
local base64, csv, hash, json = require 'tidelock.base64', require 'tidelock.csv', require 'tidelock.hash', require 'tidelock.json'
local wire = require 'tidelock.wire'

local module = {}

---@class lint.module
---@field mount string
---@field kind string machine, format or policy
---@field version integer
---@field table table what the file returned
---@field env table its global names
---@field maps table<string, true>
---@field timers table<string, any>
---@field commands table<string, any>
---@field queries table<string, any>
---@field dispatches boolean it has apply
---@field others table<string, lint.module> services that it may call
---@field calls table<string, true> services that it calls and that are there
---@field wants table<string, true> services that it calls and that are not there
---@field bundle string
---@field sources table<string, string> by file name

-- --- the sandbox's names, as far as loading needs them ---------------------------------------------------------------------------------

-- Works like pairs, with the sandbox's order, so that loops build the same tables in each process.
function module.sorted_pairs(t)
  local keys = {}
  for key in next, t do keys[#keys + 1] = key end
  local rank = { boolean = 1, number = 2, string = 3 }
  table.sort(keys, function(a, b)
    local one, other = rank[type(a)] or 4, rank[type(b)] or 4
    if one ~= other then return one < other end
    if one == 1 then return not a and b end
    return one < 4 and a < b
  end)
  local i = 0
  return function()
    i = i + 1
    if keys[i] ~= nil then return keys[i], t[keys[i]] end
  end
end

local function ipow(x, n)
  local y = 1
  for _ = 1, math.abs(n) do y = y * x end
  return n < 0 and 1 / y or y
end

local function library(from, more)
  local out = {}
  for name, f in next, from do out[name] = f end
  for name, f in next, more or {} do out[name] = f end
  return out
end

-- Makes the globals of a module, with a require that finds its files.
local function environment(sources)
  local env = { _VERSION = 'Lua 5.1', string = string, table = library(table), math = library(math, { ipow = ipow }), bit = bit,
    utf8 = require 'internal.utf8',
    os = { time = function() return 0 end, date = function(format, seconds) return os.date(format, seconds or 0) end },
    pairs = module.sorted_pairs }
  for name in ('assert error getmetatable ipairs next pcall rawequal rawget rawset select setmetatable tonumber tostring type unpack')
    :gmatch '%S+' do env[name] = _G[name] end
  local loaded = { ['tidelock.json'] = json, ['tidelock.csv'] = csv, ['tidelock.hash'] = hash, ['tidelock.base64'] = base64 }
  function env.require(name)
    if loaded[name] == nil then
      local chunk, why = loadstring(sources[name] or error('there is no ' .. name, 0), '=' .. name .. '.lua')
      if not chunk then error(why, 0) end
      loaded[name] = setfenv(chunk, env)() or true
    end
    return loaded[name]
  end
  return env
end

-- --- loading -------------------------------------------------------------------------------------------------------------------------

local function set_of(list)
  local out = {}
  for name in next, type(list) == 'table' and list or {} do out[name] = true end
  return out
end

--- Returns the mount of a bundle: the module's own name, unless another one was given.
---@param bundle string
---@return string
function module.mount_of(bundle) return select(2, wire.unpack(bundle))[3] end

--- Loads a bundle. Raises an error if plain Lua cannot load it.
---@param bundle string
---@return lint.module
function module.load(bundle)
  local _, opened = wire.unpack(bundle)
  local sources, files = {}, {}
  for _, file in ipairs(opened[5]) do sources[file[1]], files[file[1] .. '.lua'] = file[2], file[2] end
  local env = environment(sources)
  local is = env.require(opened[4])
  local function field(name) return type(is[name]) == 'table' and is[name] or {} end
  return { mount = opened[3], kind = opened[2], version = is.version or 1, table = is, env = env, maps = set_of(is.state),
    timers = field 'timers', commands = field 'commands', queries = field 'queries', dispatches = is.apply ~= nil, others = {}, calls = {},
    wants = {}, bundle = bundle, sources = files, main = opened[4] .. '.lua' }
end

-- Returns the names of library functions in an environment, { [function] = 'table.insert' }, and of the libraries themselves.
function module.names(env)
  local names = { [json.encode] = 'json.encode', [json.decode] = 'json.decode', [csv.encode] = 'csv.encode', [csv.decode] = 'csv.decode',
    [hash.sha256] = 'hash.sha256', [hash.xxh3] = 'hash.xxh3', [base64.encode] = 'base64.encode' }
  for name, one in next, env do
    names[one] = names[one] or name
    if type(one) == 'table' then
      for field, f in next, one do
        if type(f) == 'function' then names[f] = name .. '.' .. field end
      end
    end
  end
  return names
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
