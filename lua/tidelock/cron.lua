---@meta tidelock.cron
-- luacheck: ignore
-- tidelock/cron.lua: types of the library tidelock.cron, for editors. tidelock has its functions in C.
local cron = {}

---@param expression string like '30 6 * * mon-fri', of at most 500 bytes
---@param time number in ms, like ctx.now
---@param zone? string one of the service's time_zones; UTC by default
---@return integer? due the first time after `time`, in ms; nil: the expression or the zone is wrong
---@return string? why for the user who entered them
function cron.next(expression, time, zone) end

return cron
