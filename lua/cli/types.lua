-- cli/types.lua: writes the types of services for editors.
local types = require 'internal.service_types'

return {
  summary = 'generate type definitions of a service for your editor', part = 'Write services', pages = 'testing',
  usage = [[
tidelock types FILE.lua ...

Writes FILE_types.lua beside each service, for editors that know LuaCATS, like those with lua-language-server. The file has a class for each
map that declares its rows. To use it, write this line above a function of the service:

  ---@param ctx stock.ctx

Write the file anew when `state` changes.]],
  options = {},
  run = function(_, words, cli)
    if #words == 0 then cli.stop(2, 'types of which file? tidelock types stock.lua') end
    for _, path in ipairs(words) do
      local written, why = types.write_beside(path)
      if not written then cli.stop(1, cli.lines(why)) end
      io.stdout:write(written, '\n')
    end
  end,
}
