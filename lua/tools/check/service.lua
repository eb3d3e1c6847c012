-- tools/check/service.lua: checks a service that tidelock accepts: follows every function that the host calls (tools/check/flow.lua).
local schema, flow, variables = require 'internal.schema', require 'tools.check.flow', require 'tools.check.variables'
local escape, flow_object, parameters = require 'internal.escape', require 'tools.check.flow_object', require 'tools.check.parameters'
local stored, value = require 'tools.check.stored', require 'tools.check.value'
local redefined, second_result = require 'tools.check.redefined', require 'tools.check.second_result'
local hooks = require 'tidelock.api'.hooks

local service = {}

local any = value.any

local PLAIN_MAX = 4 -- arguments for which all combinations of types are tried

---@class lint.finding
---@field key string findings with the same key are reported once
---@field file string
---@field line integer
---@field text string the error, and what to do
---@field kind string? 'elsewhere': with other files it may be right; 'index': the line works, and an index stays empty; 'write': a note
--- of a write to the module; 'hook': a note that fails --strict; 'tolerated': a note of a script error in a trial
---@field counter string? of a write: the name of a variable that is only ever incremented
---@field branch string? names the instruction, if a condition may skip it
---@field call string? of a trial: the command or query of which no call succeeded
---@field doubt boolean? of a trial: a note, which does not fail the service
---@field is_unproven boolean? of a trial: other rows or arguments may avoid it, so it does not stop a deploy

-- Returns the arguments that the host passes to a command with declared `args`: each has its type, and further ones are nil.
local function declared(where, text, params)
  local list = schema.arguments(text)
  local out = {}
  for i, arg in ipairs(list) do
    if arg.rest then return out, true end
    local kind = schema.type(arg.type).lua
    out[i] = kind and kind ~= 'table' and value.typed(kind, arg.name) or any
    if arg.optional and not arg.default then out[i] = value.join(out[i], value.known(nil)) end
  end
  for i = #list + 1, params do
    out[i] = value.missing(("%s takes an argument %d, and its args declare %d; declare it, too"):format(where, i, #list))
  end
  return out, false
end

local HOOK_ARGUMENTS = { string = value.text, integer = value.number, ['tidelock.value'] = value.copy }

-- Lists all functions that the host calls: { where, run, args, open: there may be more, answers: the result must be a value,
-- commits: it can write }.
local function entries(is)
  local out, t = {}, is.table
  local function add(where, f, of, list, open)
    if type(f) ~= 'function' then return end
    out[#out + 1] = { where = where, run = f, args = { value.host('ctx', 'ctx', of), unpack(list or {}) }, open = open or false,
      answers = of == 'query' or where:find '^commands' ~= nil, commits = of == 'command' or of == 'timer' or of == 'migrate' }
  end
  for kind, of in pairs { commands = 'command', queries = 'query' } do
    for name, one in pairs(is[kind]) do
      local where, run = kind .. '.' .. name, type(one) == 'table' and one.run or one
      if type(one) == 'table' and type(one.args) == 'string' and type(run) == 'function' then
        add(where, run, of, declared(where, one.args, debug.getinfo(run, 'u').nparams - 1))
      else add(where, run, of, nil, true) end
    end
  end
  for name, one in pairs(is.timers) do add('timers.' .. name, type(one) == 'table' and one.run or one, 'timer', nil, true) end
  for name, task in pairs(is.tasks) do
    add(('tasks.%s.done'):format(name), task.done, 'command', { any, any, any, value.text })
    add(('tasks.%s.progress'):format(name), task.progress, 'command', { any, any })
    add(('tasks.%s.simulate'):format(name), task.simulate, 'workload', { any })
  end
  for name, one in pairs(is.flows) do
    out[#out + 1] = { where = 'flows.' .. name, run = type(one) == 'table' and one.run or one, open = false, answers = true,
      args = { value.host('flow', 'flow', 'flow'), any } }
    out[#out + 1] = type(one) == 'table' and one.cancel and { where = ('flows.%s.cancel'):format(name), run = one.cancel, open = false,
      args = { value.host('flow', 'flow', 'cancel'), any, value.table } } or nil
  end
  for _, hook in ipairs(hooks) do
    local list, open = {}, hook.type:find '%.%.%.%)'
    for name in hook.type:match '%b()':gmatch ': ([%w.]+)' do
      if name ~= 'tidelock.ctx' and not open then list[#list + 1] = HOOK_ARGUMENTS[name] or any end
    end
    if type(t[hook.name]) == 'table' then -- migrate, by version
      for version, f in pairs(t[hook.name]) do add(('%s[%d]'):format(hook.name, version), f, hook.kind, list, false) end
    elseif hook.kind ~= 'none' then add(hook.name, t[hook.name], hook.kind, list, open ~= nil)
    elseif type(t[hook.name]) == 'function' then out[#out + 1] = { where = hook.name, run = t[hook.name], args = list } end
  end
  for _, name in ipairs { 'observe', 'review', 'admit' } do if is.kind == 'policy' then add(name, t[name], 'policy', nil, true) end end
  for map, state in pairs(type(t.state) == 'table' and t.state or {}) do -- the functions of indexes get no ctx
    for name, f in pairs(type(state) == 'table' and state.index or {}) do
      f = type(f) == 'table' and f.each or f
      if type(f) == 'function' then
        out[#out + 1] = { where = ('state.%s.index.%s'):format(map, name), run = f, args = { value.key, value.copy }, is_index = true }
      end
    end
  end
  table.sort(out, function(a, b) return a.where < b.where end)
  return out
end

--- True if the line has a comment that allows the finding: `-- check: as it is`.
---@param is lint.module
---@param report { file: string, line: integer }
function service.is_excused(is, report)
  local line = 0
  for text in (is.sources[report.file] or ''):gmatch '([^\n]*)\n?' do
    line = line + 1
    if line == report.line then return text:find '%-%-.*check: as it is' ~= nil end
  end
  return false
end

-- Returns a finding at the line where a function begins.
---@param result { file: string, line: integer } of following the function
---@param text string
---@param kind string?
---@return lint.finding
local function at_definition(result, text, kind)
  return { key = ('%s:%d:%s'):format(result.file, result.line, text), file = result.file, line = result.line, text = text, kind = kind }
end

-- Checks the result of a command or query; nil: no error.
local function look_at_answer(is, result)
  local answer = result.returns and result.returns[1]
  local why = answer and parameters.look(is, 'answer', { answer }, 1)
  return why and at_definition(result, why)
end

-- Returns the note for a function whose second result the host drops; nil: it has none.
---@param is lint.module
---@param where string
---@param result lint.result
---@return lint.finding?
local function look_at_second_result(is, where, result)
  local line = result.returns and result.returns.second_at
  if is.third_party[result.file] then return nil end
  is.unread_results[where] = result.open and not line
  if not line then return nil end
  local text = ' returns a second result, which is dropped; return both in one table, or refuse with `return nil, reason`'
  return at_definition({ file = result.file, line = line }, where .. text)
end

-- Callbacks whose second parameter is easily left out. The name of the next one, at its position, shows that.
local SHIFTED = {
  { where = '^on_expire$', position = 2, name = 'key', parameters = 'ctx, map, key, value' },
  { where = '^tasks%..*%.done$', position = 3, name = 'err', parameters = 'ctx, input, result, err' },
}

-- Returns how often a function mentions a name after declaring it.
local function count_uses(is, info, name)
  local tokenize = require 'tools.native.tokens' -- loaded late, as in tools/check/redefined.lua
  local count, tokens, lines = 0, tokenize(is.sources[info.source:sub(2)] or '')
  for at, token in ipairs(tokens) do
    local is_inside = lines[at] >= info.linedefined and lines[at] <= info.lastlinedefined
    if is_inside and token == name and tokens[at - 1] ~= '.' then count = count + 1 end
  end
  return count - 1
end

-- Returns the finding for a callback that lacks a parameter, and uses the one that has moved into its place; nil: there is none.
---@param is lint.module
---@param entry { where: string, run: function }
---@return lint.finding?
local function look_at_parameters(is, entry)
  local info = debug.getinfo(entry.run, 'Su')
  for _, one in ipairs(SHIFTED) do
    local is_shifted = entry.where:find(one.where) and info.nparams < 4 and debug.getlocal(entry.run, one.position) == one.name
    if is_shifted and count_uses(is, info, one.name) > 0 then
      return at_definition({ file = info.source:sub(2), line = info.linedefined },
        ("%s lacks a parameter, so '%s' gets another value; write function(%s)"):format(entry.where, one.name, one.parameters))
    end
  end
end

-- Returns the finding for a timer that is passed a table of the module, and only tests whether its copy is that table; nil: there is none.
-- A timer that does anything else with the copy may recognize it by its contents, so that remains a note of the trial.
---@param is lint.module
---@param args lint.value[] of ctx.after or ctx.at
---@param followed table<string, { run: function, result: lint.result }>
---@return lint.finding?
local function look_at_copies(is, args, followed)
  local timer = followed['timers.' .. tostring(args[2] and value.is(args[2]))]
  for i = 3, timer and not is.third_party[timer.result.file] and #args or 0 do
    local name, sent, tests, line = debug.getlocal(timer.run, i - 1), value.is(args[i]), 0, nil
    for _, test in ipairs(name and type(sent) == 'table' and timer.result.identities or {}) do
      if test.register == i - 2 then tests, line = tests + 1, line or test.keys[sent] and test.line end
    end
    if line and count_uses(is, debug.getinfo(timer.run, 'S'), name) == tests then
      return at_definition({ file = timer.result.file, line = line },
        ("'%s' is a copy of the table that the timer was given, so it never equals that table; pass its key instead"):format(name))
    end
  end
end

-- A command or query with one of these names was probably meant as the hook. Single words such as init and migrate also suit commands.
local HOOKS = {}
for _, hook in ipairs(hooks) do HOOKS[hook.name] = hook.name:find '_' end

local function is_before(a, b)
  if a.file ~= b.file then return a.file < b.file end
  if a.line ~= b.line then return a.line < b.line end
  return a.text < b.text
end

-- True for a required file that never mentions ctx. A general library has branches that the service never takes, so a finding there is only a
-- note. The trial fails the service if a call does get there.
local function may_be_library(is, file) return file ~= is.main and not (is.sources[file] or ''):find '%f[%w_]ctx%f[^%w_]' end

-- Returns what all functions of a module share while they are followed.
local function new_run(is)
  local required = {}
  for _, one in pairs(is.env.package.loaded) do required[one] = true end
  return { module = is, names = setmetatable({}, { __index = is.standard }), codes = {}, foreign = {}, results = {}, called = {}, ways = {},
    work = 0, stored = stored.new(), assigned = variables.assigned(is), required = required, notes = {}, sent = {}, awaited = {},
    works = {}, armed = {} }
end

--- True if a function may work with numbers and texts as its arguments, so that made-up ones say something about it.
---@param is lint.module
---@param run function of a command or query, without declared args
function service.takes_plain_values(is, run)
  local params = debug.getinfo(run, 'u').nparams - 1
  if params > PLAIN_MAX then return false end
  for way = 0, 2 ^ math.max(0, params) - 1 do
    local given = { value.host('ctx', 'ctx', 'command') }
    for i = 1, params do given[i + 1] = bit.band(way, 2 ^ (i - 1)) == 0 and value.text or value.number end
    if #flow.call(new_run(is), value.known(run), given, false, 0).reports == 0 then return true end
  end
  return false
end

--- Checks a loaded service.
---@param is lint.module
---@return lint.finding[] by file and line; its field `notes` lists what may be intended
---@return boolean whole false: it was too large to check completely
function service.look(is)
  local found, seen, made, followed, run = {}, {}, {}, {}, new_run(is)
  local function take(result, more)
    for _, report in ipairs(result.reports) do
      if not seen[report.key] and not service.is_excused(is, report) then
        table.insert(may_be_library(is, report.file) and run.notes or found, report)
      end
      seen[report.key] = true
    end
    for _, one in ipairs(result.made) do made[#made + 1] = one end
    if more then take { reports = { more }, made = {} } end
  end
  for _, entry in ipairs(entries(is)) do
    local result = flow.call(run, value.known(entry.run), entry.args, entry.open, 0)
    followed[entry.where] = { run = entry.run, result = result }
    is.callees[entry.where] = result.calls
    is.library_writes[entry.where] = result.library_writes
    is.writers[entry.where] = next(result.writes) ~= nil
    local short, second = entry.where:match '^commands%.(.*)' or entry.where:match '^queries%.(.*)', debug.getlocal(entry.run, 2)
    if HOOKS[short] and not is.table[short] then
      table.insert(run.notes, at_definition(result, ('%s never runs as the hook %s; for that, move it out of the table %s')
        :format(entry.where, short, entry.where:match '^%a+'), 'hook'))
    end
    take { reports = { look_at_parameters(is, entry) }, made = {} }
    if entry.commits and result.false_at and not is.third_party[result.file] then
      take { reports = { at_definition({ file = result.file, line = result.false_at }, entry.where .. second_result.AFTER_FALSE) }, made = {} }
    elseif entry.answers or entry.where == 'apply' then
      run.notes[#run.notes + 1] = look_at_second_result(is, entry.where, result)
    end
    if debug.getlocal(entry.run, 1) == 'self' and (second == 'ctx' or second == 'flow') then -- its other findings follow from this
      take({ reports = {}, made = {} }, at_definition(result, entry.where .. ': define it with a dot, not with a colon'))
    elseif entry.is_index and result.returns and not result.gives then
      take(result, at_definition(result, entry.where .. ' returns nothing, so the index stays empty; return the key of the row in it', 'index'))
    else
      take(result, entry.answers and look_at_answer(is, result) or nil)
    end
  end
  while #made > 0 do -- functions that were created, and for which no call was found
    local one = table.remove(made)
    if not run.called[one.key] then take(flow.call(run, one, {}, true, 1)) end
  end
  if run.has_new_writes and flow.is_whole(run) then return service.look(is) end -- it took those tables for constants
  take { reports = variables.undefined(is, run.notes), made = {} }
  take { reports = redefined(is), made = {} }
  for _, args in ipairs(run.armed) do take { reports = { look_at_copies(is, args, followed) }, made = {} } end
  if flow.is_whole(run) and not is.table.upgrade_row then take { reports = stored.look(run.stored, is.table.state), made = {} } end
  if flow.is_whole(run) then take { reports = stored.look_at_fields(run.stored, is), made = {} } end
  if flow.is_whole(run) then flow_object.look_at_signals(run) end
  -- A branch that works for one caller may never be taken for the others. The trial fails the service if a call does crash there.
  for i = #found, 1, -1 do
    if run.works[found[i].branch] then table.insert(run.notes, table.remove(found, i)) end
  end
  found.notes = {}
  for _, note in ipairs(run.notes) do
    -- Scratch space is set somewhere, so a counter needs no proof by generated calls, which may never reach its line.
    if note.counter and not may_be_library(is, note.file) then
      take({ reports = {}, made = {} }, { key = note.counter, file = note.file, line = note.line,
        text = ("the counter '%s' starts again in each call; declare it in `vars`"):format(note.counter) })
    end
    if not service.is_excused(is, note) then table.insert(found.notes, note) end
  end
  is.notes = found.notes
  table.sort(found.notes, is_before)
  table.sort(found, is_before)
  return found, flow.is_whole(run)
end

---@param finding lint.finding
function service.text(finding) return escape.line(('%s:%d: %s'):format(finding.file, finding.line, finding.text)) end

return service
