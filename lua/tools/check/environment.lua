-- tools/check/environment.lua: imitates the globals of a module (src/script/language/environment.h) with plain Lua, as far as loading needs
-- them. spec/cli/check_ordinary_spec.lua compares the names with those of the sandbox.
local bytecode, source_names = require 'tools.check.bytecode', require 'internal.source_names'

local environment = {}

local BUILT_IN = { ['tidelock.json'] = true, ['tidelock.csv'] = true, ['tidelock.hash'] = true, ['tidelock.base64'] = true,
  ['tidelock.cron'] = true, ['tidelock.plain_errors'] = true }

local AVAILABLE = '_VERSION assert error getmetatable ipairs next pcall rawequal rawget rawset select setmetatable tonumber type unpack xpcall'

-- By library; '' stands for the globals.
local NO_EFFECT = { [''] = 'collectgarbage print', coroutine = 'running', debug = 'gethook sethook traceback', io = 'type',
  jit = 'flush off on status', math = 'randomseed' }
local UNAVAILABLE = {
  [''] = 'dofile gcinfo loadfile module newproxy',
  coroutine = 'create resume status wrap yield',
  debug = 'debug getfenv getlocal getregistry getupvalue setfenv setlocal setmetatable setupvalue',
  io = 'close flush input lines open output popen read tmpfile write',
  ['io.stdin'] = 'close flush lines read seek setvbuf write',
  ['io.stdout'] = 'close flush lines read seek setvbuf write',
  ['io.stderr'] = 'close flush lines read seek setvbuf write',
  os = 'clock execute exit remove rename tmpname',
  package = 'loadlib seeall',
  string = 'dump',
}

--- The functions that raise when a service calls them, with their errors.
---@type table<function, string>
environment.unavailable = setmetatable({}, { __mode = 'k' })

local ADVICE = { io = 'pass data as arguments, and log with print', ['os.clock'] = 'use ctx.now', coroutine = 'use a loop or a closure',
  loadfile = 'use require', dofile = 'use require' }

--- Works like pairs, with the sandbox's order, so that loops build the same tables in each process.
---@param t table
---@return function
local function sorted_pairs(t)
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

---@param from table
---@param more? table
---@return table
local function copy(from, more)
  local out = {}
  for name, f in next, from do out[name] = f end
  for name, f in next, more or {} do out[name] = f end
  return out
end

--- Sets each listed name to what `make` returns for it, and creates missing libraries.
---@param env table
---@param lists table<string, string>
---@param make fun(name: string): any
local function define(env, lists, make)
  for path, names in pairs(lists) do
    local library = env
    for part in path:gmatch '[^.]+' do
      library[part] = library[part] or {}
      library = library[part]
    end
    for name in names:gmatch '%S+' do library[name] = make(path == '' and name or path .. '.' .. name) end
  end
end

---@param name string
---@return function
local function make_unavailable(name)
  local advice = ADVICE[name] or ADVICE[name:match '^[^.]*'] or 'remove the call'
  local why = ('%s is not available in a service; %s'):format(name, advice)
  local function raise() error(why, 2) end
  environment.unavailable[raise] = why
  return raise
end

--- Returns a tostring that shows a number instead of an address, as the sandbox does. Libraries recognize LuaJIT by `builtin#2`, and would
--- then use functions that a service lacks.
---@return fun(value: any): string
local function make_tostring()
  local numbers, count = {}, 0
  return function(value)
    local meta = getmetatable(value)
    if type(value) ~= 'function' and (type(value) ~= 'table' or type(meta) == 'table' and meta.__tostring) then return tostring(value) end
    if not numbers[value] then count, numbers[value] = count + 1, count + 1 end
    return ('%s: 0x%08x'):format(type(value), numbers[value])
  end
end

--- Adds a require that searches like src/script/module/require.h.
---@param env table
---@param sources table<string, string>
---@param main string
local function add_require(env, sources, main)
  local loaded, preload = env.package.loaded, env.package.preload
  for name, library in pairs(env) do
    if type(library) == 'table' and not sources[name] then loaded[name] = library end
  end
  for name, f in pairs { ['table.new'] = env.table.new, ['table.clear'] = env.table.clear } do loaded[name] = not sources[name] and f or nil end
  function env.require(name)
    if loaded[name] or BUILT_IN[name] then return loaded[name] or require(name) end
    local chunk = preload[name]
    if not chunk then
      local found = source_names.find(name, sources) or error(("module '%s' not found"):format(name), 0)
      chunk = setfenv(assert(bytecode.load(sources[found], '=' .. source_names.shown(found, main))), env)
    end
    local result = chunk(name)
    if result ~= nil then loaded[name] = result elseif loaded[name] == nil then loaded[name] = true end
    return loaded[name]
  end
end

--- Returns the text that a reader of `load` gives; nil if it gives something else.
---@param reader function
---@return string?
local function read_pieces(reader)
  local pieces = {}
  while true do
    local piece = reader()
    if piece == nil or piece == '' then return table.concat(pieces) end
    if type(piece) ~= 'string' and type(piece) ~= 'number' then return nil end
    pieces[#pieces + 1] = piece
  end
end

--- Adds the functions of src/script/module/loaded_code.h. Loaded code gets an environment of its own, by which it is recognized.
---@param env table
local function add_load(env)
  local viewed = setmetatable({}, { __mode = 'k' })
  local function set_globals(f, globals)
    local view = setmetatable({}, { __index = globals, __newindex = globals })
    viewed[view] = globals
    return setfenv(f, view)
  end
  local function find(f) return type(f) == 'function' and f or (debug.getinfo((f or 1) + 2, 'f') or { func = print }).func end
  function env.load(source, name, mode, globals)
    if mode and not mode:find 't' then return nil, 'attempt to load chunk with wrong mode' end
    if type(source) == 'function' then
      source, name = read_pieces(source), name or '=(load)'
      if not source then return nil, 'reader function must return a string' end
    end
    local f, why = bytecode.load(source, name)
    if not f then return nil, why end
    return set_globals(f, type(globals) == 'table' and globals or env)
  end
  function env.loadstring(...) return env.load(...) end
  function env.getfenv(f) return viewed[getfenv(find(f))] or env end
  function env.setfenv(f, globals)
    f = find(f)
    return viewed[getfenv(f)] and set_globals(f, globals) or error('setfenv: only code from load can have other globals', 2)
  end
end

--- Creates the globals of a module.
---@param sources table<string, string> by their names in the bundle
---@param main string the name of the main source
---@return table
function environment.new(sources, main)
  local env = {
    string = copy(string), bit = copy(bit), utf8 = copy(require 'internal.utf8'), pairs = sorted_pairs, tostring = make_tostring(),
    table = { concat = table.concat, insert = table.insert, remove = table.remove, sort = table.sort, getn = function(t) return #t end,
      foreach = table.foreach, foreachi = table.foreachi, ---@diagnostic disable-line: deprecated
      new = function() return {} end, clear = require 'table.clear',
      maxn = table.maxn, move = table.move, unpack = unpack, pack = function(...) return { n = select('#', ...), ... } end },
    math = copy(math, { mod = math.fmod, ipow = function(x, n) return x ^ n end }),
    os = { time = function(date) return date and os.time(date) or 0 end, difftime = os.difftime, getenv = function() return nil end,
      setlocale = function(name) return (not name or name == '' or name == 'C') and 'C' or nil end,
      date = function(format, seconds) return os.date(format, seconds or 0) end },
    package = { loaded = {}, preload = {}, path = '', cpath = '', config = package.config },
    debug = { getmetatable = getmetatable,
      getinfo = function(level) return (type(level) == 'function' or level <= 3) and debug.getinfo(print, 'Sln') or nil end },
    jit = { version = 'LuaJIT 2.1', version_num = 20100, os = 'Other', arch = 'other' },
  }
  env._G = env
  for name in AVAILABLE:gmatch '%S+' do env[name] = _G[name] end
  define(env, NO_EFFECT, function() return function() end end)
  define(env, UNAVAILABLE, make_unavailable)
  add_load(env)
  add_require(env, sources, main)
  return env
end

--- Calls `require` of a module's globals. Meanwhile strings have a metatable of their own, with the module's string library, so that the
--- module can use the methods that it adds, and cannot change those of this process.
---@param env table
---@param name string
---@return boolean ok
---@return any result or the error
function environment.require(env, name)
  local own = getmetatable ''
  debug.setmetatable('', { __index = env.string })
  local ok, result = pcall(env.require, name)
  debug.setmetatable('', own)
  return ok, result
end

return environment
