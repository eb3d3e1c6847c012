-- tools/check/trial_suppose.lua: gives the services of a trial more commands: one writes any row, and others do what timers do.
local test, wire = require 'tidelock.test', require 'tidelock.wire'

local suppose = {}

local NAME = 'suppose_in_a_trial' -- of the module, and of the command

-- The module of a service, with these commands. `copies` more rows have other keys; without a value, they are removed again.
local text = ([[
local is = require '%s'
is.commands = is.commands or {}
is.commands.NAME = function(ctx, map, key, value, copies)
  local rows = ctx.db[map]
  if copies == 0 and value == nil then rows:del(key) elseif copies == 0 then rows:put(key, value) end
  local last = type(key) == 'table' and key[#key] or key
  for i = 1, copies do
    local part = type(last) == 'number' and last + 0.5 + i or tostring(last) .. '+' .. i
    if type(key) == 'table' then key[#key] = part else key = part end
    if value == nil then rows:del(key) else rows:put(key, value) end
  end
end
for name, one in pairs(is.timers or {}) do
  local run = type(one) == 'table' and one.run or one
  is.commands['NAME_' .. name] = function(ctx) run(ctx, ctx.now) end
end
return is
]]):gsub('NAME', NAME)

--- Returns the bundles of services with these commands.
---@param modules lint.module[]
---@return table<string, string> by mount
function suppose.bundles(modules)
  local out = {}
  for _, is in ipairs(modules) do
    local _, opened = wire.unpack(is.bundle)
    if not is.dispatches then
      opened[5][#opened[5] + 1] = { NAME, text:format(opened[4]) }
      table.sort(opened[5], function(a, b) return a[1] < b[1] end)
      opened[4] = NAME
    end
    out[is.mount] = wire.pack(opened)
  end
  return out
end

--- Returns the name of the command that does what a timer does.
---@param mount string
---@param timer string
function suppose.timer(mount, timer) return ('%s.%s_%s'):format(mount, NAME, timer) end

--- Writes or removes a row, or copies of it.
---@param host tidelock.test.host of such bundles
---@param name string the map: 'kv.rows'
---@param key any
---@param value any nil: they are removed
---@param copies integer 0: the row itself
---@return boolean ok false: the service's schema forbids it
function suppose.put(host, name, key, value, copies)
  local mount, map = name:match '^(.-)%.(.*)$'
  local list = { n = 4, map, key, value, copies }
  local fine, bytes = pcall(test.pack_list, 4, list)
  return fine and host:step { op = 'call', name = mount .. '.' .. NAME, args = bytes, list = list } or false
end

return suppose
