-- tidelock/libraries.lua: loads tidelock's shared libraries into a plain LuaJIT, or says what to install.
local libraries = {}

-- The rock's minor version. Later libraries keep their interface, but earlier ones may lack a part of it.
local SERIES = '0.12'

---@param version string
---@return integer rank greater for a later minor version
local function rank(version)
  local major, minor = version:match '^(%d+)%.(%d+)'
  return tonumber(major) * 1000 + tonumber(minor)
end

--- Loads a library, once per Lua state. busted forgets modules after each spec file, but FFI declarations cannot be repeated.
---@generic T
---@param module string the module that needs the library
---@param file string the library
---@param debian string the package that has it
---@param setup fun(library: ffi.namespace*): T
---@return T result of `setup`
function libraries.load(module, file, debian, setup)
  local registry = debug.getregistry()
  if registry[file] then return registry[file] end
  if not jit then
    error(('%s needs LuaJIT, and this is %s. Install luajit, and run the program with it (for specs: busted --lua=luajit).')
      :format(module, _VERSION), 0)
  end
  local ffi = require 'ffi'
  -- The source rock installs the library among the C modules.
  local loaded, library = pcall(ffi.load, package.searchpath(file:match '^[^.]+', package.cpath) or file)
  if not loaded then
    error(('%s needs %s. Install the package %s, or run `make install` and ldconfig, or set LD_LIBRARY_PATH. (%s)')
      :format(module, file, debian, library), 0)
  end
  ffi.cdef 'const char *tidelock_version(void);'
  local version = ffi.string(library.tidelock_version())
  if rank(version) < rank(SERIES) then
    error(('this rock needs libtidelock %s or later, but %s is version %s. Install the rock of that version.'):format(SERIES, file, version), 0)
  end
  registry[file] = setup(library)
  return registry[file]
end

return libraries
