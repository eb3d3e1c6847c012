-- cli/dev_types.lua: tells the user of `tidelock dev` when the generated types beside a service are out of date.
local service_types, text_file = require 'internal.service_types', require 'tidelock.text_file'
local quote = require 'internal.shell'.quote

local dev_types = {}

local GENERATED = '`tidelock types` has written this' -- that command refuses to overwrite any other file

--- Returns a function that checks the types of a deployed module. It reports a file once each time that it becomes out of date.
---@param cli table
---@return fun(built: table)
function dev_types.checker(cli)
  local reported = {} ---@type table<string, string> the text of the file, by path
  return function(built)
    if built.kind ~= 'machine' then return end
    local path, shape = service_types.path(built.path), built.shape
    local stored = text_file.read(path)
    if not (stored and stored:find(GENERATED, 1, true)) then return end
    local is_stale = stored ~= service_types.write(shape.name, shape.state, shape.vars, shape.classes, next(shape.tasks) and built.bundle)
    if is_stale and stored ~= reported[path] then
      cli.say_verbatim('note: ', path, ' is out of date; to renew it, run: tidelock types ', quote(built.path))
    end
    reported[path] = is_stale and stored or nil
  end
end

return dev_types
