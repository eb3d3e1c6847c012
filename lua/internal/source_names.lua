-- internal/source_names.lua: converts the name of a source in a bundle (src/script/module/require.h) to its name in errors, and to its file.
local source_names = {}

local ROCKS, ROCKS_TREE = '^lua_modules/', 'lua_modules/share/lua/5.1/'

--- Returns the name that errors show: dots become slashes, except in the main source, and .lua is appended.
---@param name string
---@param main? string the name of the main source
---@return string
function source_names.shown(name, main) return (name == main and name or name:gsub('%.', '/')) .. '.lua' end

--- Returns the path of a source's file, relative to the directory of the main file.
---@param name string
---@return string
function source_names.path(name) return (source_names.shown(name):gsub(ROCKS, ROCKS_TREE)) end

--- Like `path`, for a name that comes from a cluster. Returns nil if the name could lead out of the directory.
---@param name string
---@return string?
function source_names.safe_path(name)
  if name:find '^[%w_%-][%w_%-./]*$' and not name:find '[./][./]' then return source_names.path(name) end
end

--- Tells whether a source comes from LuaRocks.
---@param name string of the source, or as errors show it
---@return boolean
function source_names.is_rock(name) return name:find(ROCKS) ~= nil end

--- Returns the name of the source that `require` takes, or nil if there is none.
---@param module string the argument of `require`
---@param sources table<string, any> by name
---@return string?
function source_names.find(module, sources)
  for _, pattern in ipairs { '%s', '%s.init', 'lua_modules/%s', 'lua_modules/%s.init' } do
    if sources[pattern:format(module)] then return pattern:format(module) end
  end
end

return source_names
