-- cli/dev_guard.lua: holds back the deploys of `tidelock dev` that endanger rows, until the user confirms them. Without --data, rows
-- may be lost, so it asks only if they would silently change their meaning.
--
-- dev's page polls /question.json, and answers with the control `confirm`. Each set of questions has a new id, so that a page cannot
-- confirm a save that it has not shown.
local sys, json, deploy, sorted = require 'tidelock.sys', require 'tidelock.json', require 'internal.deploy', require 'internal.names'.sorted
local checks = require 'internal.deploy_checks'

local HARMS_NO_ROW = { call = true, policy = true }

---@alias cli.dev_answer { key: string, permits: internal.permits } what a confirmation permits, and for which two versions

---@class cli.dev_guard
---@field audience table of cli/audience.lua
---@field cli table
---@field keeps_rows boolean dev has --data
---@field permits internal.permits of dev's options
---@field open table<string, { text: string, answer: cli.dev_answer }> the questions, by [NAME=]FILE
---@field agreed table<string, cli.dev_answer> the confirmed questions whose deploys are due, by [NAME=]FILE
---@field id? string
local guard = {}
guard.__index = guard

--- Adds the risks that only dev has, because it follows a file to any mount and version.
---@param stops internal.stop[]
---@param mount string at which the file was served so far
---@param before table the deployed code, as deploy.look returns it
---@param built table
local function add_risks(stops, mount, before, built)
  local old, new = before.shape, built.shape
  if mount ~= built.mount and before.hash ~= built.hash then
    table.insert(stops, checks.stop('mount', built, ('this would %s mount %s; %s keeps its rows and its old code. To use those rows, start dev '
      .. 'with %s=%s'):format(old and 'replace the service at the' or 'create the empty', built.mount, mount, mount, built.path)))
  end
  if old and (new.version < old.version or new.name ~= old.name) then
    local change = new.name == old.name and ('version from %.0f to %.0f'):format(old.version, new.version)
      or ('module from %s to %s'):format(old.name, new.name)
    table.insert(stops, checks.stop('version', built,
      ('this would change the %s. It may misread the rows, and going back would migrate them again'):format(change)))
  end
end

function guard:publish()
  local texts = {}
  for i, word in ipairs(sorted(self.open)) do texts[i] = self.open[word].text end
  self.id = texts[1] and sys.secret()
  self.audience.files['/question.json'] = { status = 200, type = 'application/json',
    body = self.id and json.encode { id = self.id, text = table.concat(texts, '\n') } or '{}' }
end

--- Confirms all open questions.
function guard:confirm()
  for word, question in pairs(self.open) do self.agreed[word] = question.answer end
  self.open = {}
  self:publish()
end

--- Ends the question about a file, because the file or the cluster has changed.
---@param word string
function guard:withdraw(word)
  if not self.open[word] then return end
  self.open[word] = nil
  self:publish()
  self.cli.say('the question about ', word, ' is withdrawn')
end

--- Returns the options of dev, and those that the user has confirmed for these two versions.
---@param before table the deployed code, as deploy.look returns it
---@param built table
---@param agreed cli.dev_answer?
---@return cli.dev_answer
function guard:permitted(before, built, agreed)
  local key, permits = before.hash .. built.hash, {}
  for option in pairs(agreed and agreed.key == key and agreed.permits or self.permits) do permits[option] = true end
  return { key = key, permits = permits }
end

--- Withdraws the options of dev that a deploy has used. Saves keep their version, so an option would also pass later mistakes.
---@param stops internal.stop[]
function guard:spend(stops)
  for _, stop in ipairs(stops) do
    if stop.option and not HARMS_NO_ROW[stop.kind] then self.permits[stop.option] = nil end
  end
end

---@param word string
---@param stops internal.stop[]
---@param answer cli.dev_answer what is permitted so far
function guard:ask(word, stops, answer)
  for _, stop in ipairs(stops) do answer.permits[stop.option] = true end
  local lines, options = checks.describe(stops)
  local text = ('%s is not deployed, and the old code keeps serving:\n%s'):format(word, lines)
  self.open[word] = { text = text, answer = answer }
  self:publish()
  while sys.isatty(0) and sys.entered() do end -- what was typed earlier is no answer
  self.cli.say(self.cli.lines(text))
  self.cli.say('To deploy it, ', sys.isatty(0) and 'type y and Enter, or ' or '', 'confirm at ', self.audience.url,
    '. To keep things as they are, change the file back. In a script, start dev with ', options)
end

--- Says what `tidelock deploy` would stop at.
---@param stops internal.stop[]
function guard:show(stops)
  for _, stop in ipairs(stops) do self.cli.say('warning: ', stop.text, ' (tidelock deploy would stop without ', stop.option, ')') end
end

--- Decides whether a file may be deployed now, and asks if not.
---@param one { word: string, mount: string }
---@param before table the deployed code, as deploy.look returns it
---@param built table
---@param stops internal.stop[] as checks.find returns them
---@param agreed cli.dev_answer?
---@return table? options for deploy.send
function guard:admit(one, before, built, stops, agreed)
  local answer, asked, shown = self:permitted(before, built, agreed), {}, {}
  if not self.keeps_rows and before.shape then
    for map in pairs(before.shape.state) do answer.permits['--drop ' .. map] = true end
    answer.permits['--accept ' .. checks.word('misfits', built)] = true
  end
  if self.keeps_rows and built.shape then add_risks(stops, one.mount, before, built) end
  for _, stop in ipairs(stops) do
    if not stop.option then return checks.send_options(answer.permits, built, { any_version = true }) end -- the cluster says why it refuses
    local is_harm = self.keeps_rows and not HARMS_NO_ROW[stop.kind] or stop.kind == 'shifted' and not deploy.runs_migrate(before, built)
    table.insert(is_harm and not answer.permits[stop.option] and asked or shown, stop)
  end
  if asked[1] then return self:ask(one.word, asked, answer) end
  self:show(shown)
  return checks.send_options(answer.permits, built, { any_version = true })
end

--- Asks about harm that only the cluster can find: rows that do not fit, or that a migrate has left behind. Its refusal names the options.
---@param word string
---@param before table
---@param built table
---@param refusal { code: string, message: string }
---@param agreed cli.dev_answer?
---@return boolean asked false: the deploy was refused for another reason
function guard:ask_after(word, before, built, refusal, agreed)
  local answer, stops = self:permitted(before, built, agreed), {}
  for option, name in (refusal.code == 'CONFLICT' and refusal.message or ''):gmatch '(%-%-(%l+) [%w_@]+)' do
    local kind = ({ drop = 'drop', accept = 'misfits' })[name]
    if kind and not answer.permits[option] then table.insert(stops, { kind = kind, text = refusal.message, option = option }) end
  end
  if stops[1] then self:ask(word, stops, answer) end
  return stops[1] ~= nil
end

--- Reads an answer from the terminal.
function guard:poll()
  if not (self.id and sys.isatty(0)) then return end
  local entered, first = sys.entered()
  if entered and first:lower() == 'y' then self:confirm() elseif entered then self.cli.say 'nothing was changed; y and Enter deploys it' end
end

---@param audience table of cli/audience.lua, with its `files`
---@param keeps_rows boolean
---@param permits internal.permits
---@param cli table
---@return cli.dev_guard
function guard.new(audience, keeps_rows, permits, cli)
  local self = setmetatable({ audience = audience, cli = cli, open = {}, agreed = {}, keeps_rows = keeps_rows, permits = permits }, guard)
  function audience.confirm(id)
    if not self.id or id ~= self.id then return 'this question is no longer open' end
    self:confirm()
  end
  return self
end

return guard
