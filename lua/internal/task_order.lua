-- internal/task_order.lua: finds the edits of a literal flow.tasks { NAME = { TASK, ... }, ... } that may give a result to another entry.
--
-- Entries are saved in sorted order. The cluster refuses a deploy that moves a saved key or input. It misses a swap of equal tasks if the
-- names are new and the inputs have changed too, or if the steps come from code that did not save them.
local bytecode, literal_calls = require 'tools.check.bytecode', require 'internal.literal_calls'
local sorted = require 'internal.names'.sorted

local task_order = {}

local COMPUTED = {} -- stands for each task that is not a literal, because two of them may be equal

---@class internal.task_table
---@field names string[] sorted
---@field repeats boolean? two entries have the same task
---@field place string? FILE:LINE

--- Reads the argument of `.tasks`, if an instruction begins such a call, and all keys are literal names.
---@param f lint.function
---@param at integer
---@return internal.task_table?
local function read_table(f, at)
  local callee, argument = f.code[at], f.code[at + 1]
  if callee.op ~= 'TGETS' or f.constants[callee.c] ~= 'tasks' then return nil end
  if argument.op ~= 'TNEW' and argument.op ~= 'TDUP' or argument.a ~= callee.a + 2 then return nil end
  local names, seen, repeats, task = {}, {}, false, COMPUTED
  for later = at + 2, #f.code do
    local step, call = f.code[later], bytecode.call(f, later)
    if call and call.a == callee.a then
      return { names = sorted(names), repeats = repeats, place = ('%s:%d'):format(f.file, f.lines[at]) }
    elseif step.op == 'TDUP' and step.a == argument.a + 1 then
      local first = f.constants[step.d].list[2] -- the list begins with index 0
      task = first and first[1] or COMPUTED
    elseif step.op == 'TSETS' and step.b == argument.a then
      names[f.constants[step.c]] = true
      repeats = repeats or seen[task]
      seen[task] = true
      task = COMPUTED
    elseif step.op:find '^TSET[VB]' and step.b == argument.a or step.op == 'TSETM' and step.a == argument.a + 1 then
      return nil
    end
  end
end

--- Counts the names that both tables have, and says whether one of them has another position.
---@param old internal.task_table
---@param new internal.task_table
---@return integer shared
---@return boolean has_moved
local function compare(old, new)
  local positions, shared, has_moved = {}, 0, false
  for position, name in ipairs(new.names) do positions[name] = position end
  for position, name in ipairs(old.names) do
    if positions[name] then
      shared = shared + 1
      has_moved = has_moved or positions[name] ~= position
    end
  end
  return shared, has_moved
end

--- Returns `tables` without those that `others` has too. Each of the others cancels only one, because two flows may use the same names.
---@param tables internal.task_table[]
---@param others internal.task_table[]
---@return internal.task_table[]
local function subtract(tables, others)
  local counts, rest = {}, {}
  for _, other in ipairs(others) do
    local key = table.concat(other.names, '\0')
    counts[key] = (counts[key] or 0) + 1
  end
  for _, one in ipairs(tables) do
    local key = table.concat(one.names, '\0')
    counts[key] = (counts[key] or 0) - 1
    if counts[key] < 0 then table.insert(rest, one) end
  end
  return rest
end

--- Returns the first of the tables that share the most names with `old`, if any shares one.
---@param old internal.task_table
---@param tables internal.task_table[]
---@return internal.task_table?
---@return integer? index
local function closest(old, tables)
  local best, most = nil, 0
  for index, new in ipairs(tables) do
    local shared = compare(old, new)
    if shared > most then best, most = index, shared end
  end
  return tables[best], best
end

--- Lists the tables in which a name has moved, or several are gone. One name that is replaced in its position is only renamed.
---@param before table the deployed code, as deploy.look returns it
---@param built table
---@return { old: internal.task_table, new: internal.task_table }[]
function task_order.changes(before, built)
  local old_tables, new_tables = literal_calls.collect(before, 'tasks', read_table), literal_calls.collect(built, 'tasks', read_table)
  local edited, changes = subtract(new_tables, old_tables), {}
  for _, old in ipairs(subtract(old_tables, new_tables)) do
    local new, index = closest(old, edited)
    if index then table.remove(edited, index) end
    new = new or not edited[1] and closest(old, new_tables) or { names = {} } -- two equal calls may have become one
    local shared, has_moved = compare(old, new)
    local is_reordered = has_moved or #old.names - shared >= 2
    if is_reordered and (old.repeats or new.repeats) then table.insert(changes, { old = old, new = new }) end
  end
  return changes
end

return task_order
