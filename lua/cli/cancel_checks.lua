-- cli/cancel_checks.lua: finds the doubtful cancellations that `tidelock tasks --cancel` refuses without --force.
local cancel_checks = {}

---@param format string
---@return tidelock.error
local function conflict(format, ...) return { code = 'CONFLICT', message = format:format(...), definite = true } end

--- Reads a task or a flow. One that does not exist is no error here, because the cancellation will say so.
---@param c tidelock.client
---@param mount string
---@param ... any the id, and how many steps to read
---@return table? shown
---@return tidelock.error? error
local function show(c, mount, ...)
  local shown, err = c:query(mount .. '.tasks.show', ...)
  if not err or err.code == 'NOT_FOUND' or err.code == 'UNKNOWN_COMMAND' then return shown --[[@as table?]] end
  return nil, { code = err.code, definite = true, message = 'nothing was cancelled, because a check failed: ' .. (err.message or '') }
end

--- Refuses flows with a task whose outcome is unknown, because it cannot run again once the flow is cancelled.
---@param c tidelock.client
---@param mount string
---@param ids string[]
---@return tidelock.error?
function cancel_checks.of_flows(c, mount, ids)
  for _, id in ipairs(ids) do
    local flow, err = show(c, mount, id)
    if err then return err end
    for _, step in ipairs(flow and not flow.cancelled and flow.history or {}) do
      local task, problem ---@type table?, tidelock.error?
      if step.task then task, problem = show(c, mount, step.task) end
      if problem then return problem end
      local failure = (task or step).error
      if failure and failure.definite == false then
        return conflict("a task's outcome is unknown in flow %s, and a cancellation keeps the task from running again. Use --retry to learn "
          .. 'the outcome. --force ends the flow without its `cancel`; to run that all the same: tidelock call %s.tasks.cancel --text -- %s',
          id, mount, require 'internal.shell'.quote(id))
      end
    end
  end
end

--- Refuses a task whose id is also that of a flow, which the operator may have meant.
---@param c tidelock.client
---@param mount string
---@param word string the id as it was typed
---@return tidelock.error?
function cancel_checks.of_task(c, mount, word)
  local flow, err = show(c, mount, word, 1)
  if not flow then return err end
  local task, problem = show(c, mount, tonumber(word))
  if not task then return problem end
  return conflict('%s is the ID of both a task (%s) and a flow; add --force to cancel the task, or --flows to cancel the flow', word, task.name)
end

return cancel_checks
