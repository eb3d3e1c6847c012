-- Reopens a flow that has ended with an error, from its kept history (rows/flow_histories.h). common.lua has the rules for this code.
--
-- Reopening only makes the flow `failed`, so its `cancel` sees the steps as they were. When the function continues, flows.lua repeats
-- what has ended it.
-- Its field `reopened` has the code with which it had ended, until it has dealt with its last step.
--
-- A `cancel` that has made no step gets the late results of the last tasks of `run` (RULE_LATE_RESULTS_TO_CANCEL). A flow that has ended
-- before that rule may have been settled by hand, so only a mark in the history permits this. Reopening turns the mark into the field
-- `unknown`, { first, last }, which has the positions of those tasks, and stays with the flow if it ends again.
local host, _, work = ...
local fail = host.fail
local COST, flow_life, flows, steps = work.COST, work.flows, work.flows_map, work.steps

local MARK = 0 -- among the noted tasks, a position that no step has

---Returns the rows of a flow that may be reopened: as it has ended, and as it was before.
local function need_history(id)
  if flow_life.find(id) then fail('CONFLICT', ("the flow '%s' has not ended"):format(id)) end
  local ended = flows:get({ 'ended', id })
  if not ended then fail('NOT_FOUND', ("there is no ended flow '%s'"):format(id)) end
  if not flows:has({ 'error', id }) then
    fail('CONFLICT', ("the flow '%s' %s, so it cannot be reopened"):format(id, ended.error and 'was cancelled to its end' or 'has succeeded'))
  end
  if not flow_life.declared[ended.name] then
    fail('CONFLICT', ("the service no longer declares the flow '%s'; deploy a version that does"):format(ended.name))
  end
  local row = host.kept_flow(id)
  if not row then
    fail('CONFLICT', ("the history of the flow '%s' is gone: it ended before runtime 8, was too large, or made room for newer ones"):format(id))
  end
  return ended, row
end

---Returns the position of the first of a flow's last tasks whose outcome is unknown, or nil.
---@param id string
---@param row table
---@return integer?
local function first_unknown(id, row)
  for position = 1, row.steps do
    if host.kept_task(id, position) then return position end
  end
  return nil
end

---Returns the field `unknown`. If only some of the last tasks were repeated, the history notes only those, so the others are kept from before.
---@param id string
---@param row table
---@return { first: integer, last: integer }
local function find_unknown(id, row)
  local first = assert(first_unknown(id, row))
  if row.unknown and row.unknown.last == row.steps then first = math.min(first, row.unknown.first) end
  return { first = first, last = row.steps }
end

---Puts the steps and signals back. A task whose outcome is unknown gets its id, by which a late result is found.
local function restore_steps(id, row)
  host.charge(COST.item * row.steps)
  host.restore_history(id)
  if host.kept_task(id, MARK) then row.unknown = find_unknown(id, row) end
  for position = 1, row.steps do
    local task = host.kept_task(id, position)
    if task then
      local saved = steps:get({ id, position })
      saved.task = task
      steps:put({ id, position }, saved)
    end
  end
  host.forget_history(id)
end

---@param id string
---@return { compensates: boolean, cancelled: boolean, repeats: boolean, late: true? } facts for the operator: whether the flow declares
---`cancel`, whether that has taken over, whether continuing will run the last step or tasks again, and whether `cancel` will get late results
function flow_life.reopen(id)
  work.check_string(id, flow_life.ID_BYTES, 'the id', 'BAD_ARGS')
  local ended, row = need_history(id)
  flow_life.count_new(row.name)
  restore_steps(id, row)
  for _, state in ipairs({ 'ended', 'error', 'unhandled' }) do flows:del({ state, id }) end
  row.timer, row.due, row.awaits, row.careful, row.tasks = nil, nil, nil, nil, nil
  row.since, row.error, row.public = host.now(), ended.error, ended.public
  row.reopened = host.unpack(ended.error).code
  flows:put({ 'failed', id }, row)
  host.admit(true)
  return { compensates = flow_life.declared[row.name].cancel ~= nil, cancelled = row.cancelled ~= nil,
    repeats = flow_life.will_repeat(id, row), late = flow_life.offers_late_results(row) or nil }
end

---Removes the history of the flow that had this id before. ctx.start cannot, because a migration that fails would not bring it back.
---@param id string
---@param row table
function work.forget_replaced(id, row)
  if row.steps == 0 then host.forget_history(id) end
end

---Keeps the history of a flow that ends with an error, and removes that of any other.
---@param id string
---@param row table
---@param how 'ok'|'error'|'cancelled'
function work.settle_history(id, row, how)
  if how ~= 'error' then return host.forget_history(id) end
  work.forget_replaced(id, row)
  if host.gives_late_results_to_cancel and first_unknown(id, row) then host.note_task(id, MARK, 0) end
  host.keep_history(id)
end
