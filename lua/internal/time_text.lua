-- internal/time_text.lua: shows a cluster time, given in ms, as 2026-12-25T10:00:00.000Z.
---@param ms number
---@return string
return function(ms) return os.date('!%Y-%m-%dT%H:%M:%S', math.floor(ms / 1000)) .. ('.%03dZ'):format(ms % 1000) end
