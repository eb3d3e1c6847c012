-- spec/support/compiler.lua: compiles the C that specs need with the compiler of the build, because the system's `cc` may be too old.
local sh = require 'spec.support.sh'

local compiler = {}

---@type string begins a command that compiles a user's program, which chooses its own standard
compiler.CC = os.getenv 'CC' or 'cc'

---@type string begins a command that compiles the project's own C
compiler.C23 = compiler.CC .. ' -std=gnu23'

---@type string the `nm` that comes with the compiler, because the system may have none
compiler.NM = '$(' .. compiler.CC .. ' -print-prog-name=nm)'

-- Builds a shared library, usually for LD_PRELOAD. It gets its name last, so that specs which run in parallel can share the path.
---@param path string
---@param inputs string sources, and further flags or libraries
function compiler.library(path, inputs)
  local command = '%s -O1 -shared -fPIC -pthread -o %s.$$ %s 2>&1 && mv %s.$$ %s'
  local status, said = sh(command:format(compiler.C23, path, inputs, path, path))
  assert(status == 0, said)
end

return compiler
