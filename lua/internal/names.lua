-- internal/names.lua: sets of names, { name = anything }.
local names = {}

--- Returns the names as strings, sorted.
---@param set table
---@return string[]
function names.sorted(set)
  local list = {}
  for name in pairs(set) do list[#list + 1] = tostring(name) end
  table.sort(list)
  return list
end

--- Returns the name most similar to the word, if one is similar enough.
---@param word string
---@param set table
---@return string?
function names.nearest(word, set)
  local distance = require 'tidelock.node'.distance -- here, so that the rest of the module loads without the binary
  local nearest, least = nil, #word < 4 and 2 or 3
  for _, name in ipairs(names.sorted(set)) do
    local far = distance(word:lower(), name:lower())
    if far < least then nearest, least = name, far end
  end
  return nearest
end

return names
