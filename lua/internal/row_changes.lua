-- internal/row_changes.lua: says which changes of constants and classes the stored rows will see, for the review of a deploy.
--
-- It names maps and counts rows, but never has their keys, which may be secrets.
local constant_changes, escape, sorted = require 'internal.constant_changes', require 'internal.escape', require 'internal.names'.sorted

local row_changes = {}

local LINES_PRINTED, LINE_BYTES = 8, 300

---@class internal.row_change
---@field name string a stored name, or 'class of MAP'
---@field maps table<string, integer> the rows that use it; empty if the node does not count them
---@field changes internal.change[]
---@field rank integer lower for what matters more

--- A change in the value itself comes before one in something that it refers to, and that before a mere addition.
---@param pair internal.pair
---@return integer
local function rank_of(pair)
  local rank = 3
  for _, change in ipairs(pair.sees) do
    if not change.added then rank = math.min(rank, change.text == pair.change and 1 or 2) end
  end
  return rank
end

---@param compared internal.compared for the names that rows store
---@param uses table<string, table<string, integer>>? by map and name
---@param rows table<string, integer> by map
---@return internal.row_change[]
function row_changes.find(compared, uses, rows)
  local found = {}
  for _, name in ipairs(compared.names) do
    local maps, member = {}, not compared.old.names[name] and name:match '^class of (.*)'
    if member then maps[rows[member] and member or 'vars'] = rows[member] or 1 end
    for map, counts in pairs(uses or {}) do maps[map] = maps[map] or counts[name] end
    table.insert(found, { name = name, maps = maps, changes = compared.found[name].sees, rank = rank_of(compared.found[name]) })
  end
  table.sort(found, function(a, b) return a.rank < b.rank or a.rank == b.rank and a.name < b.name end)
  return found
end

---@param changes internal.change[]
---@param found internal.row_change[]
---@return internal.change[] unseen those that are listed for no stored name
function row_changes.unseen(changes, found)
  local is_seen, unseen = {}, {}
  for _, one in ipairs(found) do
    for _, change in ipairs(one.changes) do is_seen[change.text] = true end
  end
  for _, change in ipairs(changes) do
    if not is_seen[change.text] then table.insert(unseen, change) end
  end
  return unseen
end

---@param one internal.row_change
---@return string
local function line_of(one)
  local places = {}
  for _, map in ipairs(sorted(one.maps)) do
    table.insert(places, ('%.0f %s of %s'):format(one.maps[map], one.maps[map] == 1 and 'row' or 'rows', map))
  end
  local texts, additions = constant_changes.lines(one.changes)
  for _, addition in ipairs(additions) do table.insert(texts, addition.text) end
  return ('%s%s: %s'):format(one.name, places[1] and ', in ' .. table.concat(places, ' and ') or '', table.concat(texts, '; '))
end

local function print_lines(say, lines)
  for i = 1, math.min(#lines, LINES_PRINTED) do say('  ~ ', constant_changes.shorten(lines[i], LINE_BYTES)) end
  if #lines > LINES_PRINTED then say(('  and %d more, which deploy --json lists'):format(#lines - LINES_PRINTED)) end
end

---@param say fun(...: string)
---@param found internal.row_change[]
---@param others internal.change[]
---@param has_read_rows boolean?
function row_changes.print(say, found, others, has_read_rows)
  local seen, added = {}, {}
  for i, one in ipairs(found) do seen[i] = line_of(one) end
  if found[1] then say 'stored rows will see these changes:' end
  print_lines(say, seen)
  if not others[1] then return end
  say(not has_read_rows and 'stored rows were not read, and may change with these constants and classes:'
    or found[1] and 'other changes in constants and classes:' or 'changes in constants and classes, which no stored row uses:')
  local lines, additions = constant_changes.lines(others)
  print_lines(say, lines)
  for i, addition in ipairs(additions) do added[i] = addition.added end
  if added[1] then say('  + ', constant_changes.shorten(table.concat(added, ', '), LINE_BYTES)) end
end

--- Returns the field `rows` of --json.
---@param found internal.row_change[]
---@return { name: string, maps: { map: string, rows: integer }[], changes: string[] }[]
function row_changes.value(found)
  local value = {}
  for i, one in ipairs(found) do
    value[i] = { name = escape.line(one.name), maps = {}, changes = {} }
    for k, map in ipairs(sorted(one.maps)) do value[i].maps[k] = { map = map, rows = one.maps[map] } end
    for k, change in ipairs(one.changes) do value[i].changes[k] = escape.line(change.text) end
  end
  return value
end

return row_changes
