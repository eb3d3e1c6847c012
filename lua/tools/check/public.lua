-- tools/check/public.lua: lists what end users can reach in a service: its functions with `allow`, and what these give to ctx.call.
local callees, escape, sorted = require 'tools.check.callees', require 'internal.escape', require 'tools.check.words'.sorted

local public = {}

--- Returns one line for each function that end users may call. The service must have been analysed, and those that it calls too.
---@param is lint.module
---@return string[]
function public.lines(is)
  local lines = {}
  for _, offers in ipairs { is.commands, is.queries } do
    for _, short in ipairs(sorted(offers)) do
      local allow = type(offers[short]) == 'table' and offers[short].allow
      if allow then
        local called = table.concat(sorted(callees.of_name(is, short)), ', '):gsub('^%?', 'a computed name')
        lines[#lines + 1] = escape.line(('public: %s %s.%s for %s%s%s'):format(offers == is.commands and 'command' or 'query', is.mount, short,
          type(allow) == 'table' and 'the role ' .. allow.role or allow,
          allow == 'guests' and offers[short].webhook and ', and for anybody as a webhook' or '',
          called ~= '' and '; it calls ' .. called or ''))
      end
    end
  end
  if is.callees.on_login then lines[#lines + 1] = ('public: hook %s.on_login for users'):format(is.mount) end
  return lines
end

return public
