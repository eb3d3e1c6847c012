-- tools/sim/exhaustive/answers.lua: the ids that clients learn from answers.
--
-- A source is a field of a command's answers, also of a table within them: 'queue.pull.lease'. An answer that is no map is the source
-- 'queue.push'.
local wire = require 'tidelock.wire'
if jit then jit.off(true, true) end

local answers = { EACH = 4, DEPTH = 4, TEXT_BYTES = 200 } -- EACH: values that one answer gives to a source

local function collect(value, field, depth, found)
  if type(value) == 'table' and depth < answers.DEPTH then
    local names = {}
    for key in pairs(value) do if type(key) == 'string' then names[#names + 1] = key end end
    table.sort(names)
    for _, name in ipairs(names) do collect(value[name], name, depth + 1, found) end
    for _, element in ipairs(value) do collect(element, field, depth + 1, found) end
  elseif type(value) == 'number' or type(value) == 'string' and #value <= answers.TEXT_BYTES then
    local list = found[field] or {}
    found[field] = list
    if #list < answers.EACH then list[#list + 1] = value end
  end
end

--- Returns the first numbers and short texts of a packed answer, by their field; '' for those in no map.
---@return table<string, (string|number)[]>
function answers.values(bytes)
  local found = {}
  collect(select(2, wire.unpack(bytes)), '', 0, found)
  return found
end

local function with(known, source, packed)
  local list, more = { packed }, {}
  for i, other in ipairs(known[source] or {}) do
    if other == packed then return known end
    list[i + 1] = other
  end
  table.sort(list)
  for name, other in pairs(known) do more[name] = other end
  more[source], more[1] = list, nil
  return more
end

--- Returns what is known after an answer: a new table, or the same if the answer brings nothing new.
---@param known table<string, string[]> by source, packed values in order
---@param sources table<string, string> of this command, by field
function answers.learn(known, sources, bytes)
  local found = answers.values(bytes)
  for field, source in pairs(sources) do
    for _, value in ipairs(found[field] or {}) do known = with(known, source, wire.pack(value)) end
  end
  return known
end

--- Returns a text that is the same for equal knowledge, and only then. It is kept at known[1].
function answers.text(known)
  if known[1] then return known[1] end
  local parts = {}
  for source, list in pairs(known) do parts[#parts + 1] = ('%s %d '):format(source, #list) .. table.concat(list) end
  table.sort(parts)
  known[1] = #parts .. ' ' .. table.concat(parts)
  return known[1]
end

return answers
