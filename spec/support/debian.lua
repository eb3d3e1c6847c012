-- The Debian whose LuaJIT the specs run on. Old runtimes compute differently on each, so fixtures exist for both.
return require 'jit'.version:find 'beta' and 'debian12' or 'debian13'
