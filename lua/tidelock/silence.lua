-- tidelock/silence.lua: the addresses that were silent a moment ago. The clients of a process share them, and try them last, so that a
-- server which makes a client for each request does not wait for a hung node each time.
local transport = require 'tidelock.transport'

local silence = {}

local REMEMBER_SECONDS = 10
local ADDRESSES_MAX = 256

---@type table<string, number|false> when each address was found silent; false once it has answered
local noted, count = {}, 0

--- Notes that an address has not answered.
---@param name string
function silence.note(name)
  if noted[name] == nil then count = count + 1 end
  if count > ADDRESSES_MAX then noted, count = {}, 1 end
  noted[name] = transport.now()
end

--- Notes that a client tries an address. If it was silent, the other clients leave the test to this one.
---@param name string
function silence.renew(name)
  if noted[name] then silence.note(name) end
end

--- Notes that an address has answered.
---@param name string
function silence.forget(name)
  if noted[name] then noted[name] = false end
end

--- Returns true if the address was silent a moment ago.
---@param name string
---@return boolean
function silence.is_recent(name)
  if not noted[name] then return false end
  return math.abs(transport.now() - noted[name]) < REMEMBER_SECONDS -- the clock may be set back
end

return silence
