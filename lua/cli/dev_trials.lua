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
end

-- Ends the trial of a service, if one is in progress.
function methods:stop(word)
  local pid = self.running[word]
  if pid and not sys.wait(pid, false) then
    sys.kill(pid, 'KILL')
    sys.wait(pid, true)
  end
  self.running[word] = nil
end

-- Begins to call the commands of a service, as it is now. The process prints on standard error.
function methods:begin(word)
  self:stop(word)
  local words = { sys.exe(), 'run', '-e', "require 'cli.dev_trials'.serve(...)", word }
  for _, other in ipairs(self.words) do if other ~= word then words[#words + 1] = other end end
  self.running[word] = sys.spawn(words) or nil
end

function methods:close() for word in pairs(self.running) do self:stop(word) end end

---@param words string[] [NAME=]FILE of each service
function trials.new(words) return setmetatable({ words = words, running = {} }, methods) end

return trials
