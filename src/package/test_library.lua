-- package/test_library.lua: the Lua half of libtidelock-test.so, which runs the binary's tidelock.test in a plain LuaJIT.
--
-- src/cli/test_library.c passes the library's FFI namespace, and a function that finds the loader of an embedded module.
local library, find = ...

-- The embedded modules get a `require` of their own, because the rock has other modules named tidelock.node and tidelock.wire.
local loaded, environment = {}, setmetatable({}, { __index = _G })

---@param name string
---@return any module
local function run(name)
  local loader = find(name)
  if not loader then return require(name) end
  if debug.getinfo(loader, 'S').what ~= 'C' then
    setfenv(loader, environment)
    jit.off(loader, true) -- a compiled loop over pairs() can miss keys: LuaJIT's issues 827 and 1510
  end
  return loader(name)
end

function environment.require(name)
  loaded[name] = loaded[name] or run(name)
  return loaded[name]
end

environment.require 'internal.lua51'.restore(environment)
environment.require 'tools.native'.C = library
for name in ('base64 cron csv hash json policy'):gmatch '%S+' do package.preload['tidelock.' .. name] = environment.require end

--- Returns the spec that is being loaded: the outermost one on the stack, since it may require tidelock.test through a helper.
---@return string path
local function running_spec()
  local path, level = '', 2
  while debug.getinfo(level, 'S') do
    path, level = debug.getinfo(level, 'S').source:match '^@(.*_spec%.lua)$' or path, level + 1
  end
  return path
end

local added_paths = ''

-- busted requires tidelock.test again in each spec file.
return function()
  local test = run 'tidelock.test'
  local from, to = package.path:find(added_paths, 1, true)
  local others = from and package.path:sub(1, from - 1) .. package.path:sub(to + 1) or package.path
  added_paths = test.enter(running_spec())
  package.path = added_paths .. others
  if rawget(_G, 'utf8') == nil then rawset(_G, 'utf8', environment.require 'internal.utf8') end
  return test
end
