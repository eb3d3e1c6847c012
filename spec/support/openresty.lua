-- spec/support/openresty.lua: runs Lua scripts in nginx with OpenResty's Lua module, as Debian builds them.
local needs = require 'spec.support.needs'
local sh = require 'spec.support.sh'

local UNAVAILABLE = 77

local openresty = {}

-- Unpacks the packages if necessary.
---@return string? reason why this machine cannot get them
function openresty.missing()
  needs.check 'tools' -- so that `make test` downloads nothing
  local status, said = sh 'sh spec/support/unpack_openresty.sh 2>&1'
  if status == UNAVAILABLE then return (said:gsub('\n$', '')) end
  assert(status == 0, said)
end

---@param directory string for nginx's files
---@return string command to be followed by a script and its arguments; it needs LUA_PATH
function openresty.command(directory) return 'sh spec/live/lua_client/openresty.sh ' .. directory end

return openresty
