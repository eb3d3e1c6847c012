-- The Debian whose LuaJIT computes like the one that the specs run on. Old runtimes differ between the two, so fixtures exist for both.
-- The name of the version does not tell: Ubuntu 24.04's is no beta, but computes like Debian 12's. src/script/README.md lists the differences.
return tonumber('0b11', 2) and 'debian13' or 'debian12'
