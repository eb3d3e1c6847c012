-- tools/check/positions.lua: finds the declared lists whose elements a row would store by position.
local service = require 'tools.check.service'
local sorted = require 'internal.names'.sorted

local positions = {}

local TEXT = 'a row would store %s[%d] by its position, so moving an element needs `was`; '
  .. 'before rows exist, declare a table with keys instead'

---@param source string
---@return integer line the one that declares `constants`, or 1
local function declaring_line(source)
  local at = source:find '%f[%w_]constants%s*=' or 1
  local _, newlines = source:sub(1, at - 1):gsub('\n', '')
  return newlines + 1
end

--- Names values as script/host/constants.c does: the shortest path wins, then the first constant, then a position before a key.
---@param is lint.module
---@return lint.finding[]
function positions.find(is)
  local declared = is.kind == 'machine' and is.table.constants
  if not declared then return {} end
  local is_named, findings = {}, {}
  for _, value in next, declared do is_named[value] = true end
  for _, name in ipairs(sorted(declared)) do
    local list = type(declared[name]) == 'table' and declared[name] or {}
    for i, element in ipairs(list) do
      if (type(element) == 'table' or type(element) == 'function') and not is_named[element] then
        local finding = { file = is.main, line = declaring_line(is.sources[is.main]), text = TEXT:format(name, i) }
        if not service.is_excused(is, finding) then findings[#findings + 1] = finding end
        break
      end
    end
    for _, element in next, list do
      if type(element) ~= 'number' then is_named[element] = true end -- NaN cannot be a key
    end
  end
  return findings
end

return positions
