-- tools/check/public.lua: lists what end users can reach in a service: its functions with `allow`, and what these give to ctx.call.
local escape, sorted = require 'internal.escape', require 'tools.check.words'.sorted

local public = {}

-- Adds to `found` all that a function calls, directly or not.
---@param is lint.module
---@param short string the name of a command or query
---@param found table<string, true>
local function add_callees(is, short, found)
  for name in pairs(is.callees['commands.' .. short] or is.callees['queries.' .. short] or is.callees.apply or {}) do
    local mount, callee = name:match '^([^.]*)%.(.*)$'
    local owner = not found[name] and (mount == is.mount and is or is.others[mount])
    found[name] = true
    if owner then add_callees(owner, callee, found) end
  end
  return found
end

--- Returns one line for each function that end users may call. The service must have been analysed, and those that it calls too.
---@param is lint.module
---@return string[]
function public.lines(is)
  local lines = {}
  for _, offers in ipairs { is.commands, is.queries } do
    for _, short in ipairs(sorted(offers)) do
      local allow = type(offers[short]) == 'table' and offers[short].allow
      if allow then
        local callees = table.concat(sorted(add_callees(is, short, {})), ', '):gsub('^%?', 'a computed name')
        lines[#lines + 1] = escape.line(('public: %s %s.%s for %s%s'):format(offers == is.commands and 'command' or 'query', is.mount, short,
          type(allow) == 'table' and 'the role ' .. allow.role or allow, callees ~= '' and '; it calls ' .. callees or ''))
      end
    end
  end
  if is.callees.on_login then lines[#lines + 1] = ('public: hook %s.on_login for users'):format(is.mount) end
  return lines
end

return public
