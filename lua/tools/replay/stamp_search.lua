-- tools/replay/stamp_search.lua: finds an entry by its cluster time. Stamps rise, except where tidelock.sync_time took the time back.

---Returns the last index in [low, high) whose stamp is at most `ms`; nil if there is none; nil, why if a stamp cannot be read.
---@param stamp_of fun(index: integer): integer?, string?
---@param ms integer
---@param low integer
---@param high integer
---@param high_ms integer the stamp of `high`
---@return integer?, string?
local function search(stamp_of, ms, low, high, high_ms)
  if low >= high then return nil end
  local middle = low + math.floor((high - low) / 2)
  local stamp, why = stamp_of(middle)
  if not stamp then return nil, why end
  if stamp <= ms or stamp > high_ms then -- in the second case, time went back after `middle`
    local found, failure = search(stamp_of, ms, middle + 1, high, high_ms)
    if found or failure then return found, failure end
  end
  if stamp <= ms then return middle end
  return search(stamp_of, ms, low, middle, stamp)
end

return search
