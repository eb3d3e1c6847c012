-- spec/support/progress.lua: tells spec/support/suite.sh that a job is still working.
--
-- The suite ends a job whose progress file stops changing, and reports the last line of that file.
local progress = {}

local path = os.getenv 'SPEC_PROGRESS'
local current = 'outside a case'

---@param place string
local function append(place)
  if not path then return end
  local file = assert(io.open(path, 'a'))
  file:write(place, '\n')
  file:close()
end

---@param place string where the job is, such as 'in "the name of a case"'
function progress.report(place)
  current = place
  append(place)
end

---@param step string a step within the last reported place, such as 'seed 7'
function progress.step(step)
  append(('%s, at %s'):format(current, step))
end

return progress
