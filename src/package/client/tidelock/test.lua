-- tidelock/test.lua: tidelock.test for a plain LuaJIT. The module itself is inside the library: see src/package/test_library.lua.
local FILE = 'libtidelock-test.so.0'

return require 'tidelock.libraries'.load('tidelock.test', FILE, 'libtidelock-dev', function(library)
  return assert(package.loadlib(FILE, 'tidelock_test_open'))(library)
end)()
