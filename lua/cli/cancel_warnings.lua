-- cli/cancel_warnings.lua: the warnings of `tidelock tasks --cancel`. They never refuse or ask, because scripts rely on the cancellation.
local cancel_warnings = {}

--- Whether a task of a flow, or the last attempt of one that is still open, has ended with an unknown outcome.
---@param c tidelock.client
---@param mount string
---@param history table[] the flow's steps
---@return boolean
local function has_unknown_outcome(c, mount, history)
  for _, step in ipairs(history) do
    local outcome = step.task and c:query(mount .. '.tasks.show', step.task) or step
    if outcome.error and outcome.error.definite == false then return true end
  end
  return false
end

--- Warns of unknown outcomes, because their tasks cannot run again once the flow is cancelled.
---@param c tidelock.client
---@param mount string
---@param ids string[]
---@param cli table
function cancel_warnings.of_flows(c, mount, ids, cli)
  local unknown = {} ---@type string[]
  for _, id in ipairs(ids) do
    local flow, err = c:query(mount .. '.tasks.show', id)
    if flow and not flow.cancelled and has_unknown_outcome(c, mount, flow.history or {}) then unknown[#unknown + 1] = id end
    if err and err.code ~= 'NOT_FOUND' then
      if err.code ~= 'UNKNOWN_COMMAND' then cli.say_verbatim('warning: the check for unknown outcomes stopped at flow ', id, ': ', err.code) end
      break
    end
  end
  if not unknown[1] then return end
  local place = unknown[2] and cli.count(#unknown, 'flow') .. ', such as ' or 'flow '
  cli.say_verbatim("warning: a task's outcome is unknown in ", place, unknown[1], '; after a cancellation, the task cannot run again. ',
    'Ask the provider whether it took effect. The `cancel` of a reopened flow gets a late result, ',
    'so if you settle the flow by hand, end it with --settle')
end

--- Warns if the id of a task is also that of a flow, which the operator may have meant.
---@param c tidelock.client
---@param mount string
---@param word string the id as it was typed
---@param cli table
local function of_task(c, mount, word, cli)
  local flow = c:query(mount .. '.tasks.show', word, 1)
  local task = flow and c:query(mount .. '.tasks.show', tonumber(word))
  if not task then return end
  cli.say('warning: this cancels task ', word, ' (', task.name, '), but a flow has the same ID; to cancel the flow: tidelock tasks ', mount,
    ' --flows --cancel ', word)
end

--- Warns before one cancellation, and leaves the client with the rest of its timeout.
---@param c tidelock.client
---@param mount string
---@param kind 'flow'|'task'|'timer'
---@param word string the id as it was typed
---@param cli table
function cancel_warnings.of_one(c, mount, kind, word, cli)
  local deadline = c:clock() + c.timeout
  c.timeout = math.ceil(c.timeout / 4)
  if kind == 'flow' then cancel_warnings.of_flows(c, mount, { word }, cli) end
  if kind == 'task' then of_task(c, mount, word, cli) end
  c.timeout = math.max(c.timeout, math.ceil(deadline - c:clock()))
end

return cancel_warnings
