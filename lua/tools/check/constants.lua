-- tools/check/constants.lua: finds the declaration of `constants` that a service lacks, and a call whose answer depends on it.
--
-- The rules are in the host alone. The text to print is pasted into a copy of the module, and revised until the host has no objection
-- that it can meet. Storing a copy of a table is often intended, so a service that starts only fails if an answer differs.
local declarable, module, service = require 'tools.check.declarable', require 'tools.check.module', require 'tools.check.service'
local machine, test, wire = require 'tools.native.machine', require 'tidelock.test', require 'tidelock.wire'
local clients, generated = require 'tools.native.random_calls', require 'tools.test.random_calls'
local escape, sorted, trial = require 'internal.escape', require 'internal.names'.sorted, require 'tools.check.trial'
local forgotten, literal, node = require 'tools.check.forgotten', require 'tidelock.determinism'.literal, require 'tidelock.node'
local private = require 'tools.check.private'

local constants = {}

local RUNS, STEPS, SPENT_MAX = 3, 120, 5e6
local OF_SIZE = { BUDGET = true, DEPTH = true, TOO_LARGE = true } -- a declaration changes what a call costs
local OF_HOST = { SCRIPT_ERROR = true, BAD_ARGS = true }

local CANNOT_START = 'the service starts only with declarations'
local UNPROVEN = 'no generated call has needed more constants, but other calls may'

-- The host's advice is part of replicated errors, so it cannot change. Where it is wrong, one of these remedies replaces it.
local HOST_ADVICE = 'add constants = { ([%w_]+) = [%w_]+ } to the service %b()'
local NOT_COVERED = 'declaring %s does not cover it, so move it into a variable of its own at the top of the file, and add that to `constants`'
local CHANGED = 'calls change %s, so it cannot be a constant; keep what changes in ctx.state only'
local WRITTEN = '%s:%d may write to %s; add it to `constants` only if each call leaves it as it was, and keep what changes in ctx.state'

---@class lint.plan what to paste into a module
---@field is lint.module
---@field bundle string of the module, with the statements of `exports`
---@field ending lint.ending
---@field holder string? the variable that the file returns
---@field variables table<string, lint.declarable> by name
---@field initials table the `vars` that belong to these variables
---@field declared table<string, string> the code of each constant that the module has
---@field added table<string, boolean> by name; false: the host has objected
---@field remedies table<string, string> by name, what to do instead of declaring it
---@field doubtful table<string, boolean> by name; true: calls write to it, and the host decides whether that is a change
---@field written table<string, true> by name, the variables to which calls write, even if that changes nothing
---@field singletons table<string, lint.declarable> by the variable of ctx.state that begins as a copy of it
---@field exports lint.export[] what to paste into required files
---@field inherits boolean such a copy also gets the methods of later versions

---@param plan lint.plan
---@return string[] statements that precede the file's `return`
local function lines_of(plan)
  local holder, codes, fields, copies = plan.holder or 'service', {}, {}, {}
  for name, code in pairs(plan.declared) do codes[name] = code end
  for name, is_added in pairs(plan.added) do codes[name] = is_added and plan.variables[name].code or codes[name] end
  for i, name in ipairs(sorted(codes)) do
    fields[i] = ('%s = %s'):format(name:find '^[%a_][%w_]*$' and name or '[' .. literal(name) .. ']', codes[name])
  end
  local lines = { ('%s.constants = { %s }'):format(holder, table.concat(fields, ', ')) }
  for i, name in ipairs(sorted(plan.singletons)) do
    local singleton = plan.singletons[name]
    local form = plan.inherits and not getmetatable(singleton.value) and 'setmetatable(ctx.copy(%s), { __index = %s })' or 'ctx.copy(%s)'
    copies[i] = ('ctx.state.%s = ' .. form):format(name, singleton.code, singleton.code)
  end
  if copies[1] and plan.is.table.init then
    lines[#lines + 1] = ('local own_init = %s.init'):format(holder)
    copies[#copies + 1] = 'return own_init(ctx)'
  end
  if copies[1] then lines[#lines + 1] = ('%s.init = function(ctx) %s end'):format(holder, table.concat(copies, '; ')) end
  return lines
end

-- Returns the bundles of the service, with statements pasted in, and of those that it calls.
local function pasted(plan, lines)
  local bundles, holder = trial.bundles_of(plan.is, {}), plan.holder or 'service'
  local opening = plan.holder and '' or ('local service = %s\n'):format(plan.ending.result)
  local text = ('%s%s\nreturn %s'):format(opening, table.concat(lines, '\n'), holder)
  bundles[plan.is.mount] = declarable.with_ending(plan.bundle, plan.ending, text)
  return bundles
end

-- Returns why a service does not load or start; nil: it does.
local function start_error(bundles, mount)
  local refusal = node.refusal(bundles[mount])
  if refusal then return refusal end
  local ok, h = pcall(test.host_of, bundles, {})
  if not ok then return tostring(h) end
  h:close()
end

--- Tells whether an error of the host concerns the declaration of constants.
---@param message string
---@return boolean
function constants.is_objection(message)
  for _, phrase in ipairs { 'changed the constant', 'constants = {', 'prints the whole line', 'check --constants' } do
    if message:find(phrase, 1, true) then return true end
  end
  return false
end

-- Makes generated calls. Returns their runs, or nil if the service does not start; and the errors that concern its constants.
---@return { seed: integer, steps: table[] }[]? runs, string[] objections
local function try(is, bundles)
  local why, runs, objections = start_error(bundles, is.mount), {}, {}
  if why then return nil, { why } end
  local function note(err) objections[#objections + 1] = err and constants.is_objection(err.message) and err.message or nil end
  for seed = 1, clients.service(bundles[is.mount]) and RUNS or 0 do
    runs[seed] = { seed = seed, steps = generated.steps(bundles, seed, STEPS, { most = SPENT_MAX }) }
    local h = test.host_of(bundles, { seed = seed })
    for _, step in ipairs(runs[seed].steps) do
      h.clock = step.at
      h:step(step)
      note(step.err)
    end
    for _, err in ipairs(trial.background_errors(is, h)) do note(err) end
    h:close()
  end
  return runs, objections
end

-- Changes the plan to meet an objection. Returns false if it cannot. A name that was taken out is never added again, so the search ends.
---@param plan lint.plan
---@param objection string
local function revise(plan, objection)
  local unwanted = objection:match 'changed the constant ([%w_]+)' or objection:match 'constants%.([%w_]+): only'
  local name = unwanted or objection:match 'constants = { ([%w_]+)'
  local variable = plan.variables[name]
  if not variable then return false end
  if not unwanted then
    if plan.doubtful[name] then
      plan.doubtful[name] = nil
      plan.added[name] = nil
      plan.remedies[name] = nil
    end
    if plan.added[name] == false or plan.remedies[name] then return false end
    if plan.added[name] then -- the host names a function after its source line, on which another function may begin
      plan.remedies[name] = NOT_COVERED:format(name)
      plan.added[name] = variable.is_likely
    else
      plan.added[name] = true
    end
    return true
  end
  for key, initial in next, variable.owns['function'] and plan.initials or {} do
    if rawequal(initial, variable.value) and not plan.singletons[key] then
      plan.singletons[key] = variable
      return true
    end
  end
  if not plan.added[name] then return false end
  plan.added[name] = false
  if objection:find 'changed the constant' then plan.remedies[name] = CHANGED:format(name) end
  return true
end

-- Applies a step to each host.
---@return boolean is_witness the first host's answer differs from all others, and is the service's own
---@return boolean diverges the states may differ from here on
local function compare(hosts, step)
  local first, differences, is_comparable, is_applied = nil, 0, step.name ~= nil, false
  for i, h in ipairs(hosts) do
    h.clock = step.at
    local ok, answer = h:step(step)
    local code = ok == false and select(2, wire.unpack(answer)).code
    if i == 1 then first = answer end
    if answer ~= first then differences = differences + 1 end
    if OF_SIZE[code] or i == 1 and OF_HOST[code] then is_comparable = false end
    if ok and step.op ~= 'query' then is_applied = true end
  end
  return is_comparable and differences == #hosts - 1, is_applied and differences > 0
end

-- Returns the first call that has another answer with `bundles` than with each of `others`.
local function witness(runs, bundles, others)
  for _, run in ipairs(runs) do
    local hosts, found = { test.host_of(bundles, { seed = run.seed }) }, nil
    for i, other in ipairs(others) do hosts[i + 1] = test.host_of(other, { seed = run.seed }) end
    for _, step in ipairs(run.steps) do
      local is_witness, diverges = compare(hosts, step)
      if is_witness then found = step end
      if is_witness or diverges then break end
    end
    for _, h in ipairs(hosts) do h:close() end
    if found then return found end
  end
end

-- Adds `value` and the tables within it to the set `found`, and returns that.
---@param value any
---@param found table<table, true>
---@return table<table, true>
local function tables_in(value, found)
  if type(value) ~= 'table' or found[value] then return found end
  found[value] = true
  for _, inner in next, value do tables_in(inner, found) end
  return found
end

-- Takes the variables out of the plan that hold a table to which calls write. Generated calls may never reach the write.
-- A write that restores or repeats a value is no change, and a class has no substitute, so the host may still ask for one.
---@param plan lint.plan
---@param loaded lint.module the instance that has the plan's variables
local function exclude_changed(plan, loaded)
  service.look(loaded)
  for name, variable in pairs(plan.variables) do
    local tables = tables_in(variable.value, {})
    for class in pairs(loaded.sets_own_index) do
      if tables[class] then plan.written[name] = true end
    end
    for _, note in ipairs(loaded.notes) do
      if note.kind == 'write' and tables[note.key] then
        plan.written[name] = true
        plan.added[name] = false
        plan.doubtful[name] = variable.owns['function']
        plan.remedies[name] = WRITTEN:format(note.file, note.line, name)
      end
    end
  end
end

-- Returns the plan that reading the code suggests.
---@param origins table<string, lint.origin>? as for declarable.list
---@return lint.plan
local function first_plan(bundle, is, ending, origins)
  local list, loaded = declarable.list(bundle, ending, origins)
  local plan = { is = is, bundle = bundle, ending = ending, variables = {}, declared = {}, added = {}, remedies = {}, doubtful = {},
    written = {}, singletons = {}, exports = {}, inherits = true, initials = loaded.table.vars or {},
    holder = ending.result:gsub('%-%-[^\n]*', ''):match '^%s*([%a_][%w_]*)[%s;]*$' }
  local is_declared = {}
  for _, variable in ipairs(list) do plan.variables[variable.name] = variable end
  for name, value in next, loaded.table.constants or {} do
    local variable = plan.variables[name]
    local has_variable = variable and rawequal(variable.value, value)
    plan.declared[name] = has_variable and variable.code or ('%s.constants[%s]'):format(plan.holder or 'service', literal(name))
    plan.variables[name] = has_variable and variable or nil
    plan.remedies[name] = NOT_COVERED:format(name)
    is_declared[value] = true
  end
  for name, variable in pairs(plan.variables) do plan.added[name] = variable.is_likely and not is_declared[variable.value] or nil end
  local may_write = not is.notes or next(is.written) -- without notes, the module has not been analysed
  if may_write then exclude_changed(plan, loaded) end
  return plan
end

-- Returns what would still be wrong after the paste; nil: nothing that generated calls show.
local function remaining(plan, runs, bundles, objections)
  local why = objections[1] and objections[1]:gsub(HOST_ADVICE, plan.remedies)
  for _, run in ipairs(runs) do
    forgotten(bundles, run, function(step) return clients.is_plain(step.args) end, function(step)
      why = why or trial.about(plan.is, step, 'changes a variable of a closure or of the file, which no row stores; keep it in a field').text
    end)
  end
  return why
end

local function text_of(plan, finding, runs, bundles, objections)
  local lines, why = lines_of(plan), remaining(plan, runs, bundles, objections)
  local place = plan.holder and ('put this before `return %s`:'):format(plan.holder)
    or 'replace the `return` of the file with `local service =`, and end the file with:'
  if not plan.holder then lines[#lines + 1] = 'return service' end
  for i, line in ipairs(lines) do lines[i] = '    ' .. escape.line(line) end
  table.insert(lines, 1, ('%s; %s'):format(service.text(finding), place))
  for _, export in ipairs(plan.exports) do
    table.insert(lines, escape.line(('  Rows need private values of a file, so put this before its `return` at %s:'):format(export.place)))
    table.insert(lines, '    ' .. escape.line(export.statement))
  end
  local is_initial = tables_in(plan.initials, {})
  for _, name in ipairs(sorted(plan.added)) do
    local variable = plan.variables[name]
    local is_data = not getmetatable(variable.value) and not variable.owns['function']
    if plan.added[name] and is_initial[variable.value] and is_data then
      local caution = '  A constant cannot change. If calls change %s, leave it out, and give `vars` a new table in its place.'
      lines[#lines + 1] = caution:format(name)
    end
  end
  if why then lines[#lines + 1] = escape.line('  This remains to be corrected: ' .. why) end
  return table.concat(lines, '\n')
end

-- Whether the plan declares a class. A service with `classes` may need no name for its classes and their bases.
---@param plan lint.plan
---@return boolean
local function adds_class(plan)
  if next(plan.is.table.classes or {}) then return false end
  for name, is_added in pairs(plan.added) do
    local value = plan.variables[name].value
    if is_added and type(value) == 'table' and rawget(value, '__index') then return true end
  end
  return false
end

-- Returns a finding at the file's `return`.
---@param plan lint.plan
---@param text string
---@return lint.finding
local function at_ending(plan, text)
  local _, newlines = plan.ending.head:gsub('\n', '')
  return { file = plan.is.main, line = newlines + 1, text = text }
end

-- Returns what shows that the service needs the plan, which `bundles` have; nil: nothing does.
---@param plan lint.plan
---@param runs table[]
---@param bundles table<string, string>
---@return lint.finding?
local function evidence(plan, runs, bundles)
  local is = plan.is
  local original = trial.bundles_of(is, {})
  if start_error(original, is.mount) then return at_ending(plan, CANNOT_START) end
  -- Any constant changes how ctx.db stores rows, so the answer must also differ from that of a module with an unused one.
  local control = is.table.constants and original or pasted(plan, { (plan.holder or 'service') .. '.constants = { unused = {} }' })
  local step = witness(runs, bundles, { original, control })
  return step and trial.about(is, step, "has another outcome if rows keep the module's tables and functions, as in plain Lua")
end

-- Revises the plan until the host has no objection that it can meet. Returns the plan's bundles, and the results of `try` for them.
---@param plan lint.plan
---@param preamble string statements that precede those of the plan
local function settle(plan, preamble)
  local bundles, runs, objections
  repeat
    bundles = pasted(plan, { preamble, unpack(lines_of(plan)) })
    runs, objections = try(plan.is, bundles)
    local is_revised = false
    for _, objection in ipairs(objections) do is_revised = is_revised or revise(plan, objection) end
  until not is_revised
  return bundles, runs, objections
end

-- Adds the private values of libraries that rows need, if an expression leads to them.
---@param plan lint.plan
local function add_private(plan)
  local expressions = private.expressions(plan.is, plan.ending, plan.variables)
  for _, one in ipairs(expressions) do
    plan.variables[one.name] = { name = one.name, code = one.code, value = {}, owns = {}, is_likely = false }
  end
  settle(plan, private.exposure(expressions))
end

-- Lets each required file export its file-level locals that rows need, if the host asks for one of them.
---@param plan lint.plan
local function add_exports(plan)
  local is = plan.is
  local exposed, origins = private.with_locals_exposed(is.bundle)
  if not (next(origins) and declarable.ending_of(exposed)) then return end -- a file may have no room for more locals
  local estimate = first_plan(exposed, is, plan.ending, origins)
  for global in pairs(origins) do plan.variables[global] = estimate.variables[global] end
  plan.bundle = exposed
  settle(plan, '')
  local wanted = {} -- by file, the set of its locals to export
  for global, origin in pairs(origins) do
    if plan.added[global] then wanted[origin.file] = {} end
  end
  for global, origin in pairs(origins) do
    local is_wanted = plan.added[global] or plan.added[global] == nil and estimate.added[global]
    if is_wanted and wanted[origin.file] then wanted[origin.file][origin.name] = true end
    plan.added[global] = nil
    plan.variables[global] = nil
  end
  plan.bundle, plan.exports = private.with_exports(is, wanted)
  for _, export in ipairs(plan.exports) do
    plan.variables[export.name] = { name = export.name, code = export.name, value = {}, owns = {}, is_likely = true }
    plan.added[export.name] = true
  end
end

-- Generated calls may never reach the code that stores an object, so this names a library's metatable that is not declared.
---@param plan lint.plan
---@return string?
local function suggest_private(plan)
  for _, one in ipairs(private.expressions(plan.is, plan.ending, plan.variables)) do
    if one.code:find '^getmetatable' and not one.is_declared then
      return ('no generated call has needed more constants; if rows store objects of this library, add `%s = %s`'):format(one.name, one.code)
    end
  end
end

-- Settles the plan, and returns what to print.
---@param plan lint.plan
---@param is_asked boolean?
---@return string? lines, boolean? is_needed, string? objection the first one that remains
local function conclude(plan, is_asked)
  local is = plan.is
  plan.inherits = true
  local bundles, runs, objections = settle(plan, '')
  local objection = objections[1]
  local is_changed = next(plan.singletons) ~= nil
  for _, is_added in pairs(plan.added) do is_changed = is_changed or is_added end
  if runs and next(plan.singletons) then -- a copy that inherits finds the initial value of a field that was set to nil
    plan.inherits = false
    plan.inherits = not witness(runs, pasted(plan, lines_of(plan)), { bundles })
  end
  local proof = is_changed and runs and evidence(plan, runs, bundles)
  local is_refused = not runs and objection and constants.is_objection(objection)
  local finding = proof or at_ending(plan, is_refused and CANNOT_START or UNPROVEN)
  local is_excused = service.is_excused(is, finding)
  if proof and not is_excused then return text_of(plan, finding, runs, bundles, objections), true, objection end
  if not is_asked and (is_excused or not adds_class(plan)) then return nil end
  if not is_changed then
    local about_library = suggest_private(plan)
    local remedy = objection and plan.remedies[objection:match(HOST_ADVICE)]
    finding.text = about_library or remedy or 'found nothing to add to `constants`'
    local declaration = not (about_library or objection) and next(plan.declared) and ':\n    ' .. escape.line(lines_of(plan)[1])
    return service.text(finding) .. (declaration or ''), false, objection
  end
  return text_of(plan, finding, runs or {}, bundles, objections), false, objection
end

-- Whether the service needs a declaration other than those of the variables to which calls write. A service that lacks only those
-- may be correct, so it gets a note.
---@param plan lint.plan as first_plan has returned it
---@return boolean?
local function needs_unwritten(plan)
  for name in pairs(plan.written) do
    plan.added[name] = false
    plan.doubtful[name] = nil
  end
  local _, is_needed = conclude(plan)
  return is_needed
end

local function advice(bundle, is, is_asked)
  local ending = declarable.ending_of(bundle)
  if not ending and is_asked then error('the file must run to a `return` that is outside any block', 0) end
  if not ending then return nil end
  local plan = first_plan(bundle, is or module.load(bundle), ending)
  if not (is_asked or next(plan.added) or next(plan.declared)) then return nil end
  local lines, is_needed, objection = conclude(plan, is_asked)
  if is_needed and next(plan.written) then is_needed = needs_unwritten(first_plan(bundle, plan.is, ending)) end
  if not (lines and objection) then return lines, is_needed end
  add_private(plan)
  add_exports(plan)
  return conclude(plan, true), is_needed -- what only a library's private value adds fails nothing
end

--- Replaces the host's advice in an error, if it names a variable that is already declared, or to which calls write. It makes no
--- generated calls, because dev repeats it every second while a file is refused.
---@param text string
---@param bundle string
---@param is lint.module? as for constants.advice
---@return string
function constants.corrected(text, bundle, is)
  local ending = text:find(HOST_ADVICE) and declarable.ending_of(bundle)
  if not ending then return text end
  local plan = first_plan(bundle, is or module.load(bundle), ending)
  return (text:gsub(HOST_ADVICE, plan.remedies))
end

--- Returns a finding with the lines to paste, if the service needs them or has an undeclared class.
---@param bundle string
---@param is lint.module? with the services that it calls; nil: tidelock has refused the bundle
---@param is_asked boolean? true: returns a finding in any case
---@return string? lines
---@return boolean? is_needed the service does not start without them, or gives another answer
function constants.advice(bundle, is, is_asked) return machine.silently(advice, bundle, is, is_asked) end

return constants
