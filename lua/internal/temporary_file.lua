-- internal/temporary_file.lua: a file without a name, which disappears however the process ends.
local sys = require 'tidelock.sys'

---@return file*? file
---@return string directory_or_why
return function()
  local directory, why = sys.tmpdir()
  if not directory then return nil, why end
  local file = assert(io.open(directory .. '/rows', 'w+b'))
  os.remove(directory .. '/rows')
  os.remove(directory)
  return file, directory:match '^.*/'
end
