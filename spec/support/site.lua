-- spec/support/site.lua: builds the website as `make site` does, but into a folder of the spec, and without rebuilding the binary.
local P = require 'spec.support.processes'

---@param folder string does not exist yet
---@param ... string the portable release, as `make dist` gives it
return function(folder, ...)
  local arguments = table.concat({ folder, ... }, ' ')
  local code, said = P.sh(('/usr/bin/python3 -B src/package/site/build.py %s build/lab/src/web %s 2>&1'):format(P.BIN, arguments))
  assert(code == 0, said)
end
