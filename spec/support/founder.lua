-- spec/support/founder.lua: lets a new node found its cluster without `tidelock init`, as in a script.
local ffi = require 'ffi'

ffi.cdef 'int mkdir(const char *path, unsigned mode);'

--- Makes the directory, and the file `founder` in it. The directory of a member or of a restore stays as it is.
---@param data string
---@return string data
return function(data)
  ffi.C.mkdir(data, tonumber('750', 8))
  local file = io.open(data .. '/identity') or io.open(data .. '/restored') or io.open(data .. '/founder', 'w')
  if file then file:close() end
  return data
end
