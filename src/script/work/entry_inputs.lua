-- Keeps a deploy from moving an input of flow.tasks to another entry's result (RULE_TASK_INPUTS_STAY). common.lua has the rules for this code.
--
-- The keys that entry_keys.lua compares do not show a reordered list, or renamed entries. Each step therefore also saves a `digest` of
-- its input. An input that differs from its step's is no conflict, because a version may add a field to it.
local host, _, work = ...
local steps = work.steps

---@class work.order
---@field digest? integer kept, so that a replay packs each input only once

---Returns the digest of an entry's input. Other steps, and those of older code, have none.
---@param order? work.order
---@return integer?
function work.digest(order)
  if not order or order.label == nil or not host.task_inputs_stay() then return nil end
  return host.hash(host.pack(order.input, 'flow.tasks: the input of ' .. order.name))
end

---Returns the end of an error message if the input of a saved step now belongs to another entry of the same task, and otherwise nil.
---@param saved table
---@param orders work.order[]
---@param reached integer the index of the order at the step's position
---@param id string
---@param position integer
---@return string?
function work.find_moved_input(saved, orders, reached, id, position)
  if not saved.digest then return nil end
  local function has_input(order)
    if order.name ~= saved.name then return false end
    order.digest = order.digest or work.digest(order)
    return order.digest == saved.digest
  end
  if has_input(orders[reached]) then return nil end
  for i, order in ipairs(orders) do
    if has_input(order) then
      local own = steps:get({ id, position - reached + i }) -- two entries may have had this input from the start
      if not own or own.digest ~= saved.digest then return 'has moved its input to another entry of flow.tasks' end
    end
  end
  return nil
end
