-- spec/support/npm.lua: the packages that spec/support/npm/package.json pins. All run on Node 18 and 20.
local sh = require 'spec.support.sh'

---@return string folder it contains node_modules
return function()
  local status, said = sh 'sh spec/support/npm/install.sh 2>&1'
  assert(status == 0, said)
  return (said:gsub('\n$', ''))
end
