-- Keeps a deploy from giving one entry of flow.tasks the result of another (RULE_ENTRY_KEYS). common.lua has the rules for this code.
--
-- Entries are matched by position, in the sorted order of their keys, so a new or renamed key can shift entries of the same task.
-- Each step therefore saves its entry's key: as `index` if the entries are a list, and otherwise as `key`. Two lists are not compared,
-- because a version may divide the same tasks into lists of another length, which changes their indexes but not their positions.
local host, _, work = ...

local KEY_BYTES = 100

---@class work.order an entry of flow.tasks
---@field name string of the task
---@field input any
---@field label any the entry's key
---@field key? string|number
---@field index? integer

---@param orders work.order[]
---@return boolean
local function is_list(orders)
  for i, order in ipairs(orders) do
    if order.label ~= i then return false end
  end
  return true
end

---@param label any
---@return boolean
local function can_save(label)
  if type(label) == 'number' then return math.abs(label) < math.huge end -- a row holds only finite numbers
  return type(label) == 'string' and #label <= KEY_BYTES
end

---Gives each order the field that its step saves.
---@param orders work.order[]
---@return work.order[] orders
function work.add_entry_keys(orders)
  if not host.saves_entry_keys then return orders end
  local field = is_list(orders) and 'index' or 'key'
  for _, order in ipairs(orders) do
    if can_save(order.label) then order[field] = order.label end
  end
  return orders
end

---Returns the end of an error message if the key of a saved step now belongs to another entry of the same task, and otherwise nil.
---@param saved table
---@param orders work.order[]
---@param reached integer the index of the order at the step's position
---@return string?
function work.find_moved_entry(saved, orders, reached)
  local key = saved.key or not orders[reached].index and saved.index
  if not key or key == orders[reached].label then return nil end
  for _, order in ipairs(orders) do
    if order.label == key and order.name == saved.name then
      return ("has moved the entry '%s' of flow.tasks from there to another place in the sorted order of the keys"):format(key)
    end
  end
  return nil
end
