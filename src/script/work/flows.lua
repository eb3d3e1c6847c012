-- Flows: functions whose steps are saved. It runs after tasks.lua, under the same rules.
local _, _, work = ...

local function none() return { open = 0, failed = 0 } end

work.flows = { counts = none }
