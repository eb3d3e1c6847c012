-- cli/dev_trials.lua: has other processes call the commands of the services that `tidelock dev` runs. These calls may take many seconds, in
-- which dev has to deploy what is saved, and to end at Ctrl-C.
local sys = require 'tidelock.sys'

local trials, methods = {}, {}
methods.__index = methods

-- Calls the commands of the first file, and prints the findings. The other files are of services that it may call. Runs in a
-- process that ends with its parent.
function trials.serve(word, ...)
  if not sys.end_with_parent() then return end
  require 'cli.dev_log'.silence()
  local deploy, list = require 'internal.deploy', {}
  for _, one in ipairs { word, ... } do
    local built = deploy.build(one)
    if built then list[#list + 1] = built elseif one == word then return end -- it is being saved again
  end
  require 'cli.check'.call(list, require 'cli.cli'.say)
  local stop = require 'internal.deploy_checks'.of_code(list[1], {})[1]
  if stop then require 'cli.cli'.say('tidelock deploy would stop without ', stop.option, ': ', stop.text) end
end

-- Ends the trial of a service, if one is in progress.
function methods:stop(word)
  local trial = self.running[word]
  if not trial then return end
  if not sys.has_ended(trial.pid) then sys.kill(trial.pid, 'KILL') end
  sys.wait(trial.pid, true)
  trial.output:close()
  self.running[word] = nil
end

-- Begins to call the commands of a service, as it is now.
function methods:begin(word)
  self:stop(word)
  local words = { sys.exe(), 'run', '-e', "require 'cli.dev_trials'.serve(...)", word }
  for _, other in ipairs(self.words) do if other ~= word then words[#words + 1] = other end end
  local say = self.report()
  local output, why = io.open(self.path, 'w+')
  local pid
  if output then pid, why = sys.spawn(words, self.path) end
  os.remove(self.path) -- both processes have it open, and the next trial needs the name
  if not pid then return say(('the commands of %s were not tried: %s'):format(word, why)) end
  self.running[word] = { pid = pid, output = output, say = say }
end

-- Prints the findings of the trials that have ended.
function methods:poll()
  for word, trial in pairs(self.running) do
    if sys.has_ended(trial.pid) then
      for line in trial.output:lines() do trial.say(line) end
      self:stop(word)
    end
  end
end

function methods:close() for word in pairs(self.running) do self:stop(word) end end

---@param words string[] [NAME=]FILE of each service
---@param dir string for temporary files
---@param report dev_findings.Report
function trials.new(words, dir, report)
  return setmetatable({ words = words, path = dir .. '/trial', report = report, running = {} }, methods)
end

return trials
