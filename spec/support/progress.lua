-- spec/support/progress.lua: tells spec/support/suite.sh that a job is still working.
--
-- The suite ends a job whose progress file stops changing, and reports the last line of that file.
local progress = {}

local path = os.getenv 'SPEC_PROGRESS'
local ACTION_BYTES = 120 -- a command can contain a whole script
local current = 'outside a case'
local current_step, last_action = current, nil

---@param place string
local function append(place)
  if not path then return end
  local file = assert(io.open(path, 'a'))
  file:write(place, '\n')
  file:close()
end

---@param place string where the job is, such as 'in "the name of a case"'
function progress.report(place)
  current, current_step, last_action = place, place, nil
  append(place)
end

---@param step string a step within the last reported place, such as 'seed 7'
function progress.step(step)
  current_step, last_action = ('%s, at %s'):format(current, step), nil
  append(current_step)
end

-- An action that repeats the last one is no progress, because the job may be polling forever.
---@param action string what the job begins within its last step, such as 'tidelock snapshot'
function progress.action(action)
  if action == last_action then return end
  last_action = action
  append(('%s, after it began: %s'):format(current_step, action:sub(1, ACTION_BYTES):match '[^\n]*'))
end

return progress
