-- internal/runtime_hold.lua: the runtime at which TIDELOCK_RUNTIME holds the tools that try a service. Tools that replay a log ignore it,
-- because the log names its runtime.
local node = require 'tidelock.node'

local runtime_hold = {}

-- Makes an error that ends a command as cli.stop does, and that scripts and specs can show.
local function usage_error(text)
  return setmetatable({ exit = 2, text = text, message = text }, { __tostring = function() return text end })
end

--- Returns the held runtime, or nil if there is none. Raises an error if the variable is invalid.
---@return integer?
function runtime_hold.get()
  local text = os.getenv 'TIDELOCK_RUNTIME' or ''
  if text == '' then return nil end
  local valid, _, why = node.check { runtime = text }
  if not valid then error(usage_error(why:gsub('^%-%-runtime ', 'TIDELOCK_RUNTIME=')), 0) end
  return (node.quantity('count', text, 0, 2 ^ 31))
end

--- Returns the first runtime that accepts a module which `runtime` refuses, and the reason for that refusal; or nil.
---@param bundle string one that the newest runtime accepts
---@param runtime integer
---@return integer? needed
---@return string? why
function runtime_hold.needed(bundle, runtime)
  local why, newest = node.refusal(bundle, runtime)
  if not why then return nil end
  local needed = runtime + 1
  while needed < newest and node.refusal(bundle, needed) do needed = needed + 1 end
  return needed, why
end

--- Says why a module does not load under the hold. Returns nil if it loads, or if there is no hold.
---@param bundle string one that the newest runtime accepts
---@param hold integer?
---@return string?
function runtime_hold.refusal(bundle, hold)
  if not hold then return nil end
  local needed, why = runtime_hold.needed(bundle, hold)
  if not needed then return nil end
  return ('this module needs runtime %d, but --runtime or TIDELOCK_RUNTIME holds the runtime at %d; raise or remove the hold. '
    .. 'Runtime %d says: %s'):format(needed, hold, hold, why)
end

return runtime_hold
