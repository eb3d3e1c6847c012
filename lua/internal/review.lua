-- internal/review.lua: the review of a deploy: what it changes for stored data, and one list of warnings, for deploy, rehearse and dev.
--
-- To add a warning, add a function to CHECKS, and its kind to KINDS and lua/help/errors.md. A warning stops a deploy, so what correct
-- programs often do is a note. Any request may fail, for example if the deployer lacks a role.
local constant_changes, deploy, escape = require 'internal.constant_changes', require 'internal.deploy', require 'internal.escape'
local bytecode, stored_names = require 'tools.check.bytecode', require 'internal.stored_names'
local review_calls, row_changes = require 'internal.review_calls', require 'internal.row_changes'
local task_order, wire, sorted = require 'internal.task_order', require 'tidelock.wire', require 'internal.names'.sorted

local ABOUT_ROWS = { moved = true, dropped = true, class = true, class_rule = true, unknown = true } -- beyond the listed changes
local CLASSES_EVERYWHERE, MARKS_IGNORED = 6, 7 -- the runtimes of these rules; stored services may have been deployed before them

---@alias internal.warning { kind: string, text: string, is_note: boolean? }
---@alias internal.listed { rows: table<string, integer>?, variables: table<string, integer>? }

---@class internal.review
---@field changes string[]
---@field names string[] the names and classes that lead to a change
---@field warnings internal.warning[]
---@field notes string[] what could not be checked, or is only worth knowing
---@field has_read_rows boolean?
---@field rows internal.row_change[] what stored rows will see
---@field other_changes internal.change[] those that no row sees, or all that rows might see if they were not read
---@field may_change_rows boolean? rows were not read, and other_changes are all there is to go by
---@field drops_variables boolean?
---@field item table? see review:listed
---@field client table only its method `raw` is used
---@field before table the deployed code, as deploy.look returns it
---@field built table
---@field declared internal.compared? for all names that rows could store
local review = {}
review.__index = review

---@type table<string, true>
review.KINDS = { arguments = true, call = true, class = true, class_rule = true, conversion = true, dropped = true, left_over = true,
  moved = true, numbers_moved = true, renamed = true, reordered = true, replaced = true, shifted = true, skipped = true, task_order = true,
  unknown = true, version = true }

---@param kind string
---@param text string? nil: there is nothing to warn of
---@param is_note boolean? it is harmless in this case
function review:warn(kind, text, is_note)
  assert(review.KINDS[kind], kind)
  if not text then return end
  if is_note then table.insert(self.notes, text) else table.insert(self.warnings, { kind = kind, text = text }) end
end

--- Asks tidelock.code about the mount.
---@param what string
---@return string? packed
function review:ask(what)
  return (self.client:raw('tidelock.code', wire.pack { self.built.mount, what }, { query = true, read = 'linearizable' }, true))
end

--- Returns the service's item of tidelock.code. It is empty if no node says.
---@return internal.listed
function review:listed()
  self.item = self.item or deploy.listed(self.client, self.built.mount) or {}
  return self.item
end

--- Reads which names the rows store, if a change or a warning depends on them.
---@param self internal.review
---@return string? names a packed list; nil: the rows were not read
---@return table<string, table<string, integer>>? uses the number of rows, by map and name
local function read_rows(self)
  local packed = (self.declared.names[1] or self.declared.depends_on_rows) and self:ask 'uses'
  if not packed then return nil end
  local uses, names = select(2, wire.unpack(packed)), {}
  for _, counts in pairs(uses) do
    for name in pairs(counts) do names[name] = true end
  end
  return wire.pack(sorted(names)), uses
end

---@param self internal.review
---@param warnings internal.warning[]
---@param migrates boolean
local function warn_of_names(self, warnings, migrates)
  for _, warning in ipairs(warnings) do
    local text = self.has_read_rows and warning.text or warning.text:gsub('^rows store', 'rows may store')
    local is_left_to_cluster = warning.kind == 'dropped' and migrates -- it refuses the deploy if such a row remains
    self:warn(warning.kind, text, warning.is_note or is_left_to_cluster)
  end
end

---@param self internal.review
local function check_constants(self)
  local old, new = self.before.shape, self.built.shape
  if not (old and new) then return end
  if not (next(old.constants) or next(old.classes) or next(new.classes)) then return end
  local kept = deploy.kept_members(self.before, self.built, self:listed().rows)
  local plan = { before = self.before, built = self.built, kept = kept,
    converts = deploy.converts_rows(self.before, self.built), migrates = deploy.runs_migrate(self.before, self.built) }
  local declared = stored_names.compare(plan)
  local stored, names, uses = declared, nil, nil
  self.declared = declared
  if declared then names, uses = read_rows(self) end
  if names then stored = stored_names.compare(plan, names) end
  if not (declared and stored) then
    return self:warn('unknown', 'the constants and classes of the two versions could not be compared; check their changes by hand')
  end
  self.has_read_rows = names ~= nil
  self.may_change_rows = not names and declared.changes[1] ~= nil
  self.rows = names and row_changes.find(stored, uses, self:listed()) or {}
  self.other_changes = row_changes.unseen(declared.changes, self.rows)
  local judged = declared.depends_on_rows and stored or declared
  local lines, additions = constant_changes.lines(judged.changes)
  for _, addition in ipairs(additions) do table.insert(lines, addition.text) end
  self.changes = lines
  self.names = judged.names
  warn_of_names(self, judged.warnings, plan.migrates)
  warn_of_names(self, stored.hidden_moves, plan.migrates)
end

--- A variable under a new name begins with its initial value, so a counter would give its numbers again.
---@param self internal.review
local function check_variables(self)
  local old, new = self.before.shape, self.built.shape
  if not (old and new) then return end
  if new.state.vars ~= nil and not next(new.vars) then return end -- the service now reads those rows as a map
  local dropped, added = {}, {}
  for _, name in ipairs(sorted(new.vars)) do
    if old.vars[name] == nil then table.insert(added, name) end
  end
  for _, name in ipairs(sorted(old.vars)) do
    local stored = new.vars[name] == nil and self:listed().variables -- if no node says, the variable may have a row
    if new.vars[name] == nil and (not stored or stored[name]) then table.insert(dropped, name) end
  end
  if not dropped[1] or deploy.may_migrate(self.before, self.built, dropped) or deploy.may_migrate(self.before, self.built, added) then
    return
  end
  self.drops_variables = true
  local loss = ('this version drops the %s %s, so nothing reads what may be stored there'):format(dropped[2] and 'variables' or 'variable',
    table.concat(dropped, ', '))
  if not added[1] then return table.insert(self.notes, loss) end
  self:warn('renamed', ('%s, and adds %s. A renamed variable begins with its initial value: keep the old name, or declare both and copy the '
    .. 'value in a migrate'):format(loss, table.concat(added, ', ')))
end

--- The entries of `migrate` are chosen by the version alone, which a module of another name need not raise.
---@param self internal.review
local function check_version(self)
  local old, new = self.before.shape, self.built.shape
  if not (old and new) or new.name == old.name or new.version > old.version or not (old.migrate or new.migrate) then return end
  if not next(deploy.kept_members(self.before, self.built, self:listed().rows)) then return end
  self:warn('version', ('%s %.0f takes over the rows of %s %.0f, so no migrate runs now, and a later deploy may repeat one; give it a version '
    .. 'above %.0f'):format(new.name, new.version, old.name, old.version, old.version))
end

--- The first deploy with constants under RULE_CLASSES_EVERYWHERE changes what some functions see, although their source is the same.
---@param self internal.review
local function check_class_rule(self)
  local old, new = self.before.shape, self.built.shape
  if not self.declared or not next(new.constants) then return end
  local version, maps = self.declared.new, {}
  for old_name, map in pairs(deploy.kept_members(self.before, self.built)) do
    local class = version.classes[map]
    local keeps_class = class and old.classes[old_name] ~= nil and new.state[map] ~= nil
    if keeps_class and (new.on_expire or stored_names.has_defaults(version, class.object)) then maps[map] = true end
  end
  if not next(maps) then return end
  local text = ('from this deploy on, filters, index functions and on_expire get the rows of %s with their class. To keep their results, '
    .. 'use rawget for a field that the class also has, and begin on_expire with setmetatable(row, nil)')
    :format(table.concat(sorted(maps), ', '))
  if not next(old.constants) then return self:warn('class_rule', text) end
  local deployed_under = self:ask 'runtime'
  if not deployed_under then
    table.insert(self.notes, 'the node does not say whether this service was last deployed before runtime 6. If so, then ' .. text)
  elseif select(2, wire.unpack(deployed_under)) < CLASSES_EVERYWHERE then
    self:warn('class_rule', text)
  end
end

---@param f lint.function
---@param name string
---@return boolean
local function reads_global(f, name)
  for _, instruction in ipairs(f.code) do
    local constant = f.constants[instruction.d]
    if instruction.op == 'GGET' and constant == name or instruction.op == 'FNEW' and reads_global(constant, name) then return true end
  end
  return false
end

---@param code table as deploy.look returns it
---@return boolean
local function uses_next(code)
  for _, file in ipairs(code.files) do
    local chunk = bytecode.load(file[2])
    if chunk and reads_global(bytecode.read(chunk), 'next') then return true end
  end
  return false
end

---@param self internal.review
local function check_next_rule(self)
  local old, new = self.before.shape, self.built.shape
  if not (old and new) then return end
  if old.edition ~= 2 or next(new.constants) then return end
  local packed = self:ask 'runtime'
  local deployed_under = packed and select(2, wire.unpack(packed)) or 0
  if deployed_under >= MARKS_IGNORED or not uses_next(self.before) then return end
  table.insert(self.notes, 'from this deploy on, a table of 32 or more keys that next has seen behaves like a small one: in a call that uses '
    .. 'it, put refuses holes and other keys than 1 to n. If the service needs such values, declare `constants`')
end

---@param self internal.review
local function check_conversions(self)
  local dropped = self.declared and self.declared.first_dropped
  self:warn('skipped', deploy.skipped_versions(self.client, self.before, self.built))
  self:warn('skipped', deploy.late_migration(self.before, self.built))
  self:warn('arguments', deploy.kept_arguments(self.client, self.before, self.built, dropped))
end

--- Describes the work that the new code may continue, such as '2 open flows and 1 task'. Failed flows and tasks count too.
---@param self internal.review
---@param with_tasks boolean
---@return string? text nil: there is none
local function describe_open_work(self, with_tasks)
  local packed = self.client:raw(self.built.mount .. '.tasks.counts', wire.pack {}, { query = true, read = 'linearizable' }, true)
  if not packed then return with_tasks and 'open flows and tasks' or 'open flows' end
  local counts = select(2, wire.unpack(packed))
  local flows, tasks, parts = counts.flows.open + counts.flows.failed, 0, {}
  local ended = counts.endings and counts.endings.error or 0 -- a service that loads only by the rules of runtime 3 has none
  for _, by_state in pairs(with_tasks and counts.tasks or {}) do
    for _, count in pairs(by_state) do tasks = tasks + count end
  end
  if flows > 0 then table.insert(parts, ('%.0f open %s'):format(flows, flows == 1 and 'flow' or 'flows')) end
  if tasks > 0 then table.insert(parts, ('%.0f %s'):format(tasks, tasks == 1 and 'task' or 'tasks')) end
  if ended > 0 then table.insert(parts, ('%.0f ended %s that may be reopened'):format(ended, ended == 1 and 'flow' or 'flows')) end
  return parts[1] and table.concat(parts, ' and ')
end

---@param self internal.review
local function check_open_work(self)
  if not deploy.runs_migrate(self.before, self.built) then return end
  if not (next(self.before.shape.flows) or next(self.before.shape.tasks)) then return end
  local open = describe_open_work(self, true)
  if not open then return end
  table.insert(self.notes, ('migrate does not convert the inputs of %s, so the new code and its workers must still understand them '
    .. '(tidelock help flows)'):format(open))
end

---@param self internal.review
local function check_task_order(self)
  if not (self.before.shape and next(self.before.shape.flows)) then return end
  local changes = task_order.changes(self.before, self.built)
  local open = changes[1] and describe_open_work(self, false)
  for _, change in ipairs(open and changes or {}) do
    local old, new = change.old, change.new
    local now = new.place and ('%s now has { %s }'):format(new.place, table.concat(new.names, ', ')) or 'these names are gone'
    self:warn('task_order', ("flow.tasks at %s of version %.0f has { %s }, and %s. Entries are matched in sorted order, so one may get "
      .. "another's result, and the service has %s; keep the old call behind a test of flow.version (tidelock help flows)")
      :format(old.place, self.before.shape.version, table.concat(old.names, ', '), now, open))
  end
end

local CHECKS = { check_constants, check_variables, check_version, check_class_rule, check_next_rule, check_conversions, check_open_work,
  check_task_order, review_calls.check_order, review_calls.check }

--- Reviews a deploy, and changes nothing.
---@param client table
---@param before table the deployed code, as deploy.look returns it
---@param built table
---@return internal.review
function review.of(client, before, built)
  local self = setmetatable({ client = client, before = before, built = built, changes = {}, names = {}, warnings = {}, notes = {},
    rows = {}, other_changes = {} }, review)
  if before.hash == built.hash then return self end
  self:warn('unknown', before.unloadable and 'the versions were not compared, because ' .. before.unloadable)
  for _, check in ipairs(CHECKS) do
    local ok, why = pcall(check, self)
    if not ok then self:warn('unknown', ('a part of the review failed (%s); check the changes by hand'):format(tostring(why))) end
  end
  return self
end

--- Whether the cluster will refuse the deploy in the words of this warning.
---@param warning internal.warning
---@return boolean
function review:is_refusal(warning)
  return warning.kind == 'moved' and not deploy.runs_migrate(self.before, self.built)
end

--- Whether a warning says that rows change in a way that the lists of changes do not show.
---@return boolean
function review:warns_of_rows()
  for _, warning in ipairs(self.warnings) do
    if ABOUT_ROWS[warning.kind] then return true end
  end
  return false
end

--- Whether the deploy is known to leave the stored rows as they are, apart from its migrate.
---@return boolean
function review:leaves_rows()
  return not (self:warns_of_rows() or self.rows[1] or self.may_change_rows or self.drops_variables)
end

---@param say fun(...: string)
---@param warnings? internal.warning[] those to print, if the user gets the others in another way
function review:print(say, warnings)
  row_changes.print(say, self)
  for _, warning in ipairs(warnings or self.warnings) do say('warning: ', warning.text) end
  for _, note in ipairs(self.notes) do say('note: ', note) end
end

--- Returns the field `review` of --json, or nil if the review is empty. Its strings are escaped, because constants may hold any bytes.
---@return table?
function review:value()
  if not (self.changes[1] or self.rows[1] or self.other_changes[1] or self.warnings[1] or self.notes[1]) then return nil end
  local value = { changes = {}, names = {}, notes = {} }
  for field, list in pairs(value) do
    for i, text in ipairs(self[field]) do list[i] = escape.controls(text) end
  end
  value.rows_read, value.rows = self.has_read_rows or false, row_changes.value(self.rows)
  value.other_changes = {}
  for i, change in ipairs(self.other_changes) do value.other_changes[i] = escape.controls(change.text) end
  value.warnings = {}
  for i, warning in ipairs(self.warnings) do value.warnings[i] = { kind = warning.kind, text = escape.controls(warning.text) } end
  return value
end

return review
