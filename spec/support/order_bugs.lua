-- support/order_bugs.lua: writes the services of spec/sim/order_bugs.lua, and their mended twins, into a directory.
local order_bugs = { rows = require 'spec.sim.order_bugs' }

--- Writes the service of a row, with the mistake or mended. -> its path
function order_bugs.write(directory, row, mended)
  local from = assert(io.open('spec/sim/order_bugs/' .. row[1] .. '.lua'))
  local text, path = from:read '*a', ('%s/%s.lua'):format(directory, row[1])
  from:close()
  local first, last = text:find(row[2], 1, true)
  assert(first and not text:find(row[2], last, true), row[1] .. ' must have the text to mend once')
  local to = assert(io.open(path, 'w'))
  to:write(mended and text:sub(1, first - 1) .. row[3] .. text:sub(last + 1) or text)
  to:close()
  return path
end

return order_bugs
