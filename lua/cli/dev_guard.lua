-- cli/dev_guard.lua: holds back the deploys of `tidelock dev` that endanger rows, until the user confirms them. Without --data, rows
-- may be lost, so it asks only if they would silently change their meaning.
--
-- dev's page polls /question.json, and answers with the control `confirm`. Each set of questions has a new id, so that a page cannot
-- confirm a save that it has not shown.
local sys, json, deploy, sorted = require 'tidelock.sys', require 'tidelock.json', require 'internal.deploy', require 'internal.names'.sorted
local schema = require 'internal.schema'

-- The kinds of warning that need a confirmation. A script cannot answer, so ASKED_ALWAYS must not grow.
local ASKED_ALWAYS = { moved = true, shifted = true }
local ASKED_ON_TERMINAL = { replaced = true, class = true, numbers_moved = true, left_over = true, renamed = true }

---@class cli.dev_guard
---@field audience table of cli/audience.lua
---@field cli table
---@field keeps_rows boolean dev has --data
---@field confirms_all boolean dev has --yes
---@field open table<string, { text: string, key: string }> the questions, by [NAME=]FILE
---@field agreed table<string, string> the keys of the confirmed questions whose deploys are due, by [NAME=]FILE
---@field id? string
local guard = {}
guard.__index = guard

--- Lists what a deploy would do to the kept rows.
---@param mount string at which the file was served so far
---@param before table the deployed code, as deploy.look returns it
---@param built table
---@param deployed table[] as deploy.list returns it
---@return string[] risks
---@return string[] maps that would lose rows
local function risks_of(mount, before, built, deployed, cli)
  local risks, maps, old, new = {}, {}, before.shape, built.shape
  if mount ~= built.mount and before.hash ~= built.hash then
    risks[1] = ('%s mount %s; %s keeps its rows and its old code. To use those rows, start dev with %s=%s'):format(
      old and 'replace the service at the' or 'create the empty', built.mount, mount, mount, built.path)
  end
  if old and (new.version < old.version or new.name ~= old.name) then
    risks[#risks + 1] = ('change %s. It may misread the rows, and going back would migrate them again'):format(new.name == old.name
      and ('the version from %.0f to %.0f'):format(old.version, new.version) or ('the module from %s to %s'):format(old.name, new.name))
  end
  for _, one in ipairs(old and deployed or {}) do
    for _, map in ipairs(one.kind == 'machine' and one.mount == built.mount and sorted(one.rows or {}) or {}) do
      if deploy.loses_rows(before, built, { [map] = one.rows[map] }) then
        maps[#maps + 1], risks[#risks + 1] = map, ('remove %s.%s with %s'):format(built.mount, map, cli.count(one.rows[map], 'row'))
      end
    end
  end
  return risks, maps
end

---@param old schema.Field
---@param new schema.Field
---@return boolean
local function lacks_field(old, new)
  if not (old.fields and new.fields) then return false end
  for name, field in pairs(old.fields) do
    local kept = new.fields[name]
    if not kept and field.default ~= nil then return true end
    if kept and lacks_field(field, kept) then return true end
  end
  return false
end

--- Whether a schema no longer declares a field with a default. The cluster has stored that in every row, so no command could write one back.
--- Other changes are deployed with a note, which scripts rely on.
---@param before table the deployed code, as deploy.look returns it
---@param built table
---@return boolean
local function removes_field(before, built)
  if not deploy.changed_schemas(before, built) then return false end
  for map, new in pairs(built.shape.state) do
    local old = before.shape.state[map]
    if type(old) == 'string' and type(new) == 'string' and lacks_field(schema.row(old), schema.row(new)) then return true end
  end
  return false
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
  for word, question in pairs(self.open) do self.agreed[word] = question.key end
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

---@param word string
---@param key string identifies the deploy that a confirmation admits
---@param risks string[]
function guard:ask(word, key, risks)
  local text = ('%s is not deployed, and the old code keeps serving. The deploy would:\n  - %s'):format(word, table.concat(risks, '\n  - '))
  self.open[word] = { text = text, key = key }
  self:publish()
  while sys.isatty(0) and sys.entered() do end -- what was typed earlier is no answer
  self.cli.say(self.cli.lines(text))
  self.cli.say('To deploy it, ', sys.isatty(0) and 'type y and Enter, or ' or '', 'confirm at ', self.audience.url,
    '. To keep things as they are, change the file back. In a script, start dev with --yes.')
end

--- Prints the review of a save, except for the warnings to ask about.
---@param review internal.review
---@return string[] doubts those warnings
function guard:report(review)
  local doubts, omitted = {}, {}
  local migrates = deploy.runs_migrate(review.before, review.built)
  local is_attended = self.keeps_rows and sys.isatty(0)
  for _, warning in ipairs(review.warnings) do
    if review:is_refusal(warning) then -- no answer would get it deployed
      review:print(self.cli.say, review.is_refusal)
      return {}
    end
    local is_asked = ASKED_ALWAYS[warning.kind] or is_attended and ASKED_ON_TERMINAL[warning.kind]
    if is_asked and not migrates then
      doubts[#doubts + 1] = warning.text
      omitted[warning] = true
    end
  end
  review:print(self.cli.say, function(_, warning) return omitted[warning] end)
  return doubts
end

--- Decides whether a service may be deployed now, and asks if not.
---@param one { word: string, mount: string }
---@param before table the deployed code, as deploy.look returns it
---@param built table
---@param found { deployed: table[], doubts: string[] } what deploy.list and guard:report return
---@param agreed string? the key that the user has confirmed
---@return table? options for deploy.send. With keep_rows, the cluster also protects rows that were written after the count.
--- With strict, it refuses a schema that stored rows do not fit: only the cluster can tell.
function guard:admit(one, before, built, found, agreed)
  local risks, maps = {}, {}
  if self.keeps_rows then risks, maps = risks_of(one.mount, before, built, found.deployed, self.cli) end
  for _, doubt in ipairs(found.doubts) do risks[#risks + 1] = 'change stored rows: ' .. doubt end
  local key = before.hash .. built.hash .. table.concat(maps, ' ')
  local misfits_key = key .. ' misfits' -- that question comes second, so its answer covers both
  if self.confirms_all then
    agreed = misfits_key
    for _, risk in ipairs(risks) do self.cli.say('warning: --yes lets the deploy of ', one.word, ' ', risk) end
  end
  if risks[1] and agreed ~= key and agreed ~= misfits_key then return self:ask(one.word, key, risks) end
  local strict = self.keeps_rows and agreed ~= misfits_key and removes_field(before, built)
  return { any_version = true, keep_rows = self.keeps_rows and not maps[1], strict = strict, key = misfits_key }
end

--- Asks about a deploy that the cluster has refused because of `strict`.
---@param word string
---@param options table as guard:admit has returned them
---@param refusal { message: string }
---@return boolean asked false: it was refused for another reason
function guard:ask_about_misfits(word, options, refusal)
  local misfits = options.strict and refusal.message:match '(%d+ rows? do%l* not fit the new schema, such as .*); give the field'
  if misfits then self:ask(word, options.key, { 'leave rows that commands cannot write: ' .. misfits }) end
  return misfits and true or false
end

--- Reads an answer from the terminal.
function guard:poll()
  if not (self.id and sys.isatty(0)) then return end
  local entered, first = sys.entered()
  if entered and first:lower() == 'y' then self:confirm() elseif entered then self.cli.say 'nothing was changed; y and Enter deploys it' end
end

---@param audience table of cli/audience.lua, with its `files`
---@param options { data: string?, yes: boolean? } of dev
---@param cli table
---@return cli.dev_guard
function guard.new(audience, options, cli)
  local self = setmetatable({ audience = audience, cli = cli, open = {}, agreed = {} }, guard)
  self.keeps_rows = options.data ~= nil
  self.confirms_all = options.yes == true
  function audience.confirm(id)
    if not self.id or id ~= self.id then return 'this question is no longer open' end
    self:confirm()
  end
  return self
end

return guard
