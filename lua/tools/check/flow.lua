-- tools/check/flow.lua: follows what a function does with values that are known before it runs: ctx, its maps, the tables of the module.
--
-- This is abstract interpretation of LuaJIT's bytecode. For each instruction it computes the possible values of each register, until nothing
-- changes any more. Then one more pass reports errors. Only certain errors are reported. A write to the module, which the host undoes
-- after the call, is no error, and becomes a note. Third-party code is followed, but nothing is reported in it: its writes
-- only tell tools/check/trial.lua which commands to examine.
local bytecode, flow_object, host = require 'tools.check.bytecode', require 'tools.check.flow_object', require 'tools.check.host'
local module_of, value = require 'tools.check.module', require 'tools.check.value'
local library, parameters = require 'tools.check.library', require 'tools.check.parameters'
local environment, patch, stored = require 'tools.check.environment', require 'tools.check.patch', require 'tools.check.stored'
local second_result = require 'tools.check.second_result'

local flow = {}

local WORK_MAX = 300000 -- instructions for one module, some seconds; the rest is not checked
local DEPTH_MAX = 40
local WAYS_MAX = 24 -- different lists of arguments with which one function is followed; after that, it is called with unknown ones

local any, known, holds = value.any, value.known, module_of.holds

---@class lint.values the results of a call
---@field [integer] lint.value
---@field second_at integer? a line that returns a second result, other than the reason of a refusal

---@class lint.result
---@field returns lint.values? nil: the function does not return
---@field open boolean the function may return more values
---@field reports lint.finding[]
---@field file string of the code
---@field line integer? of its last return
---@field false_at integer? a line that returns false and a second value
---@field made lint.value[] functions that it created
---@field gives boolean? a path ends with `return VALUE`
---@field changed integer? the line that changes the first argument
---@field calls table<string, true> the names that it may give to ctx.call; '?': one that is computed
---@field writes table<any, true> the tables and variables of the module that it may change
---@field library_writes lint.finding[] the writes to the module that it may make in third-party code
---@field identities? { register: integer, line: integer, keys: table }[] where it tests whether a register holds one of these keys

local function file_of(f) return debug.getinfo(f, 'S').source:sub(2) end

-- True for a function of the sandbox, or in C: these are not followed.
local function is_foreign(run, f)
  if f.kind ~= 'known' or type(f.is) ~= 'function' then return false end
  if run.foreign[f.is] == nil then run.foreign[f.is] = run.names[f.is] ~= nil or not run.module.sources[file_of(f.is)] end
  return run.foreign[f.is]
end

-- --- following one function -------------------------------------------------------------------------------------------------------------

local walk = {}
walk.__index = walk

-- Adds an element to a list, unless its key is already there: a function may be called in several ways.
local function add(list, one)
  if list[one.key] then return end
  list[one.key] = true
  list[#list + 1] = one
end

function walk:tell(report) add(self.result.reports, report) end

-- Reports an error at an instruction. kind: field, elsewhere (an error that a pcall may catch), or none.
function walk:say(at, text, kind)
  if not self.final or self.run.module.third_party[self.code.file] then return end
  local file, line = self.code.file, self.code.lines[at] or 0
  self.said = true
  self:tell { key = ('%s:%d:%s'):format(file, line, text), file = file, line = line, text = text, kind = kind, branch = self.branch }
end

-- Notes a write that the host undoes. Each variable or table gets one note, at the first line that was found.
--- counter: the name of a variable that is only ever incremented
function walk:note_write(at, target, what, counter)
  if not self.final then return end
  self.result.writes[target] = true
  local file, line = self.code.file, self.code.lines[at] or 0
  if self.run.module.third_party[file] then
    return add(self.result.library_writes, { key = target, file = file, line = line, text = what })
  end
  add(self.run.notes, { key = target, kind = 'write', file = file, line = line, counter = counter,
    text = ('%s, which is restored when the call ends; keep what later calls need in ctx.state (tidelock help services)'):format(what) })
end

-- Records a function that is created there.
function walk:make(closure) add(self.result.made, closure) end

function walk:sayer(at)
  return function(text, kind) self:say(at, text, kind) end
end

-- Takes over the findings of a called function.
function walk:adopt(result)
  if not self.final then return end
  for _, report in ipairs(result.reports) do self:tell(report) end
  for _, one in ipairs(result.made) do add(self.result.made, one) end
  for _, write in ipairs(result.library_writes) do add(self.result.library_writes, write) end
  for t in pairs(result.writes) do self.result.writes[t] = true end
  for name in pairs(result.calls) do self.result.calls[name] = true end
end

-- Reports that nil is used; `what` says how. register: where the nil is.
function walk:is_nil(at, one, register, what)
  if value.is_nil(one) then self:refuse(at, one, register, what) end
end

-- Reports that a value is used in a way that its type does not allow. wanted: the type of `args` that would be right.
function walk:refuse(at, one, register, what, wanted)
  local name = register and bytecode.variable(self.code, register, at) or one.argument
  self:say(at, one.why or ('%s is %s here, and %s%s'):format(name and "'" .. name .. "'" or 'this', parameters.describe(one), what,
    wanted and parameters.declare(one, wanted) or ''))
end

-- Reports a test of a variable with the result of `put`, which is always nil. Expressions like `put(...) or true` are intended.
function walk:ask(at, one, register)
  if one == value.nothing and bytecode.variable(self.code, register, at) then self:say(at, one.why) end
end

-- Records that a register is compared with a table of the module, or is looked up in one. A metatable may go by its contents instead.
function walk:note_identity(at, register, other, is_key)
  if not self.final or other.kind ~= 'known' or type(other.is) ~= 'table' or getmetatable(other.is) then return end
  table.insert(self.result.identities, { register = register, line = self.code.lines[at], keys = is_key and other.is or { [other.is] = true } })
end

local function name_of_key(key)
  local is = value.is(key)
  if type(is) == 'string' then return is end
end

-- Returns the result of a metatable's function for a missing field.
function walk:ask_index(t, f, key)
  local result = flow.call(self.run, known(f), { known(t), key }, false, self.depth + 1)
  self:adopt(result)
  return result.returns and result.returns[1] or any
end

-- Reads a key of a module's table, as it was loaded.
function walk:read_loaded(t, key)
  local is = value.is(key)
  if is == nil then
    local _, f = module_of.lookup(t, {})
    local inside = (holds(t, 'table') or holds(t, 'function')) and value.inside(t) or any
    return f and value.join(inside, self:ask_index(t, f, key)) or inside
  end
  local found, f = module_of.lookup(t, is)
  if f then return self:ask_index(t, f, key) end
  if found ~= nil then
    if type(found) == 'table' and not self.run.names[found] then
      self.run.names[found] = (self.run.names[t] and self.run.names[t] .. '.' or '') .. tostring(is)
    end
    return known(found)
  end
  local name = self.run.names[t]
  return value.missing(("there is no '%s'%s; define it, or mend the name"):format(tostring(is), name and " in '" .. name .. "'" or ''))
end

-- Reads a key of a module's table. If calls write to the table, the key may have any other value.
function walk:read_table(t, key)
  local loaded = self:read_loaded(t, key)
  return self.run.module.written[t] and value.changeable(loaded) or loaded
end

-- True if the value that an instruction puts into its register is called there: `f` in `map[f](map, key)`.
function walk:is_called(at)
  local register = self.code.code[at].a
  for i = at + 1, #self.code.code do
    local other = self.code.code[i]
    if other.a == register then return other.op:find '^CALL' ~= nil end
  end
  return false
end

-- Reads a field of the host's own objects.
function walk:index_host(at, one, key, sure)
  local name = name_of_key(key)
  local function say(text) if sure then self:say(at, text, one.what == 'ctx' and 'field' or nil) end end
  if name then return host.field(self.run.module, say, one, name) end
  if one.what == 'map' then host.no_row(say, one, key, self:is_called(at)) end
  return any
end

-- Reads `text:name` and `list:name`: text has the functions of string, a table has those that it was given.
local function index_plain(strings, one, key)
  local name, kind = name_of_key(key), value.type_of(one)
  if kind == 'string' then
    if not name then return any end
    return strings[name] and known(strings[name]) or value.missing(("text has no '%s'; write a function for it%s"):format(name,
      one.argument and (', or declare %s:json if it is a table'):format(one.argument) or ''))
  end
  if one.kind ~= 'made' or not name or one.fields[name] or not table[name] then return any end
  return value.missing(("a table has no method '%s'; write table.%s(...)"):format(name, name))
end

-- Reads a field of a row whose map says what its rows are, or an element of a list in it.
function walk:read_row(at, row, key, sure)
  local name = name_of_key(key)
  if not name then return row.path and row or value.copy end
  name = row.path and row.path .. '.' .. name or name
  if sure and self.final then stored.read(self.run.stored, row.map, name, self.code.file, self.code.lines[at] or 0) end
  return value.row(row.map, name)
end

-- Reports a field that is read from a key. For a string, that gives nil and no error.
function walk:read_key(at, one, name)
  if not name or self.run.module.env.string[name] then return end
  local text = ("'%s' is read from the key of a row, which has no fields; the key comes first, as in function(key, row)"):format(name)
  if one == value.key then return self:say(at, text) end
  if not self.final or self.run.module.third_party[self.code.file] then return end
  local file, line = self.code.file, self.code.lines[at] or 0
  add(self.run.notes, { key = file .. line .. text, file = file, line = line, text = text })
end

local indexed = { string = true, table = true }
local writes_row = { put = true, update = true, insert = true, patch = true }

function walk:index(at, object, key, register)
  local result
  for _, one in value.each(object) do
    local got, kind = any, value.type_of(one)
    if (one == any or one.type == 'map') and writes_row[name_of_key(key)] then self:note_put(at) end -- perhaps of a map
    if one.kind == 'known' and kind == 'table' then got = self:read_table(one.is, key)
    elseif one == object and (one == value.key or one == value.passed_key) then self:read_key(at, one, name_of_key(key))
    elseif one.map then got = self:read_row(at, one, key, one == object)
    elseif one.rows_of then got = value.row(one.rows_of)
    elseif one.kind == 'inside' or one.kind == 'copy' then got = one
    elseif one.kind == 'host' then got = self:index_host(at, one, key, one == object)
    elseif indexed[kind] then got = index_plain(self.run.module.env.string, one, key)
    elseif kind and one == object then self:refuse(at, one, register, 'has no fields', 'json') end
    result = value.join(result, got)
  end
  return result
end

-- Adds a table and all tables in it to a set. Returns the set.
local function collect_tables(t, set)
  if set[t] then return set end
  set[t] = true
  for _, one in next, t do
    if type(one) == 'table' then collect_tables(one, set) end
  end
  return set
end

function walk:name_table(t) return self.run.names[t] and "the table '" .. self.run.names[t] .. "'" or 'a table of the module' end

-- Handles a write to a table of the module (kind known), or to any table in it (kind inside).
function walk:write_module(at, one, sure, is_change)
  local inside = one.kind == 'inside'
  for t in pairs(inside and collect_tables(one.is, {}) or { [one.is] = true }) do
    self.run.has_new_writes = self.run.has_new_writes or not self.run.module.written[t]
    self.run.module.written[t] = true
    if is_change then self.result.writes[t] = true end
  end
  if not is_change then
    if self.final and not self.run.module.third_party[self.code.file] then self.run.module.sets_own_index[one.is] = true end
    return
  end
  self:note_write(at, one.is, ('this %s to %s%s'):format(sure and not inside and 'writes' or 'may write', inside and 'what is in ' or '',
    self:name_table(one.is)))
end

-- Notes a call with which a library changes an object that the author keeps in the module: `queue:push(job)`.
function walk:look_at_library_writes(at, result, args)
  if not next(result.writes) or not self.run.module.third_party[result.file] then return end
  for _, arg in ipairs(args) do
    local object = value.is(arg)
    if type(object) == 'table' and not self.run.required[object] then
      for t in pairs(collect_tables(object, {})) do
        if result.writes[t] then return self:note_write(at, object, 'this call may write to ' .. self:name_table(object)) end
      end
    end
  end
end

-- Handles a write to a table. key, given: what is written, if the instruction shows it.
function walk:write(at, object, register, key, given)
  local sets_own_index = key == known '__index' and given == object
  for _, one in value.each(object) do
    local t = (one.kind == 'known' or one.kind == 'inside') and type(one.is) == 'table' and one.is
    if t and (one.kind == 'known' or holds(t, 'table')) then
      local index = rawget(t, '__index')
      local is_change = not sets_own_index or index ~= nil and not rawequal(index, t) -- as in script/module/pristine.h
      self:write_module(at, one, one == object, is_change)
    elseif one.kind == 'copy' then
      self.result.changed = self.result.changed or self.code.lines[at]
    elseif one == object and one.kind == 'host' then
      local map = one.what == 'map'
      self:say(at, map and ("rows of the map '%s' are put: ctx.db.%s:put(key, value)"):format(one.name, one.name)
        or 'ctx and ctx.db cannot be written to; keep state in maps')
    elseif one == object and value.type_of(one) and value.type_of(one) ~= 'table' then
      self:refuse(at, one, register, 'takes no fields', 'json')
    end
  end
end

-- --- calls -----------------------------------------------------------------------------------------------------------------------------------

local function is_followed(run, f)
  return f.kind == 'closure' or (f.kind == 'known' and type(f.is) == 'function' and not is_foreign(run, f))
end

-- True for a function of the sandbox that does not change the fields of its first argument.
function walk:only_reads(f) return library.only_reads(f.kind == 'known' and self.run.names[f.is]) end

-- Functions that are passed to another function may be called with any arguments.
function walk:hand_over(args, from)
  for i = from, #args do
    for _, one in value.each(args[i]) do
      if is_followed(self.run, one) then
        self:adopt(flow.call(self.run, one, {}, true, self.depth + 1))
      end
    end
  end
end

-- Notes which fields a row has that is put. row: nil if the call does not show it; is_change: it cannot create a row
function walk:note_put(at, maps, row, is_change)
  for _, map in value.each(maps or any) do
    stored.put(self.run.stored, map.what == 'map' and map.name or nil, row, self.code.file, self.code.lines[at] or 0, is_change)
  end
end

-- Returns a copy of a row of the map.
function walk:copy_of(map)
  return stored.schema(self.run.module, map and map.name) and map.of ~= 'migrate' and value.row(map.name) or value.copy
end

-- Checks the function for `map:update`: if it never returns anything, its changes are lost.
function walk:look_at_update(at, map, f)
  if not f or not is_followed(self.run, f) then return self:note_put(at, map) end
  local result = flow.call(self.run, f, { self:copy_of(map) }, false, self.depth + 1)
  self:adopt(result)
  local row = result.returns and result.returns[1]
  local new_row = row and value.filter(row, function(one) return one.kind ~= 'copy' and not value.is_nil(one) end)
  self:note_put(at, map, row, not new_row)
  if result.changed and not result.gives then
    self:say(at, ('update: its function changes the row in line %d and returns nothing, which deletes the row; return what the row is to be')
      :format(result.changed))
  end
end

-- Checks the function that a loop or page asks which rows to keep: it changes nothing.
function walk:look_at_where(map, options)
  local where = options and value.fields(options).where
  if not where or not is_followed(self.run, where) then return end
  local is_shared = where.kind == 'known' -- it may also serve other maps and callers
  self:adopt(flow.call(self.run, is_shared and where or value.closure_of(where, 'where'),
    { value.key, is_shared and any or self:copy_of(map) }, is_shared, self.depth + 1))
end

-- Follows the function that makes something else of each row of a list.
function walk:look_at_row(map, options)
  local row = options and value.fields(options).row
  if not row or not is_followed(self.run, row) then return end
  local is_shared = row.kind == 'known' and options.kind == 'made'
  self:adopt(flow.call(self.run, row, { value.key, is_shared and any or self:copy_of(map) }, is_shared, self.depth + 1))
end

-- Follows the function of a flow's step. It gets a command's ctx, and its result is stored.
function walk:look_at_step(say, f)
  if not f or not is_followed(self.run, f) then return end
  self.run.called[f.key] = true
  local step = f.kind == 'closure' and value.closure_of(f, 'step') or f
  local result = flow.call(self.run, step, { value.host('ctx', 'ctx', 'command') }, false, self.depth + 1)
  self:adopt(result)
  local why = result.returns and parameters.look({}, 'answer', result.returns, 1)
  if why then say('flow.step: ' .. why) end
  local assigned = f.kind == 'closure' and flow_object.assigned_variable(f.code, f.upvalues.of_module)
  if assigned then
    say(("flow.step: the step assigns '%s', a variable of its flow, and later steps do not see that; return the value, as in %s = "
      .. 'flow.step(...)'):format(assigned, assigned))
  end
  if result.false_at then say('flow.step: the step' .. second_result.AFTER_FALSE) end
end

-- Notes the field that `map:add` changes. It may have got options instead.
function walk:note_added(at, map, field)
  if not field or value.type_of(field) == 'table' or value.is_nil(field) then return end
  local name = value.is(field)
  self:note_put(at, map, type(name) == 'string' and value.made({ [name:match '^[^.]*'] = value.number }, 'add ' .. name) or nil, true)
end

function walk:call_host(at, f, args, open, sure)
  local say = sure and self:sayer(at) or function() end
  local got = host.call(self.run.module, say, f, args, open)
  if self.final and f.what == 'function' and f.name == 'call' then
    local name = args[1] and value.is(args[1])
    self.result.calls[type(name) == 'string' and name or '?'] = true
  end
  if self.final and f.what == 'function' and (f.name == 'after' or f.name == 'at') then table.insert(self.run.armed, args) end
  if self.final then flow_object.note_signals(self.run, f, args, self.code.file, self.code.lines[at] or 0) end
  if f.what == 'method' and host.method(f.name).stores then self:note_put(at, args[1], args[3], f.name == 'patch') end
  local mistake = f.what == 'method' and f.name == 'patch' and patch.mistake(self.run.module, self.code.file, self.code.lines[at] or 0)
  if mistake then say(mistake) end
  if f.what == 'method' and f.name == 'add' then self:note_added(at, args[1], args[4]) end
  if f.what == 'method' and f.name == 'update' then self:look_at_update(at, args[1], args[3])
  elseif f.what == 'flow_function' and f.name == 'step' then self:look_at_step(say, args[2])
  else self:hand_over(args, 1) end
  if f.what == 'method' then self:look_at_where(args[1], args[#args]) end
  if f.what == 'method' and f.name == 'list' then self:look_at_row(args[1], args[2]) end
  if f.what == 'method' and host.method(f.name).gives_key then return { any, self:copy_of(args[1]), second_at = self.code.lines[at] }, true end
  return got and { got } or nil, true
end

-- Calls one value. Returns the list of results (nil: the call never returns), and true if there may be more.
function walk:call_one(at, f, args, open, sure, register)
  if f.kind == 'host' then return self:call_host(at, f, args, open, sure) end
  if sure and environment.unavailable[f.is or f] then self:say(at, environment.unavailable[f.is], 'field') end
  if is_foreign(self.run, f) then return library.call(self, at, self.run.names[f.is] or '?', args, open) end
  local run_of_table = f.kind == 'known' and type(f.is) == 'table' and not getmetatable(f.is) and rawget(f.is, 'run')
  if type(run_of_table) == 'function' then f = known(run_of_table) end -- commands that are tables can be called
  local meta = f.kind == 'known' and type(f.is) == 'table' and getmetatable(f.is)
  if type(meta) == 'table' and type(meta.__call) == 'function' then f, args = known(meta.__call), { f, unpack(args) } end
  if is_followed(self.run, f) then
    local result = flow.call(self.run, f, args, open, self.depth + 1)
    self:adopt(result)
    self:look_at_library_writes(at, result, args)
    return result.returns, result.open
  end
  local kind = value.type_of(f)
  if sure and kind and kind ~= 'function' and kind ~= 'table' then self:refuse(at, f, register, 'is called') end
  if f.kind == 'inside' then
    for _, one in next, f.is do
      -- The call may never reach this function, so it is no mistake if the function takes more arguments.
      if type(one) == 'function' then self:adopt(flow.call(self.run, known(one), args, true, self.depth + 1)) end
    end
  end
  self:hand_over(args, 1)
  return {}, true
end

function walk:call(at, f, args, open, register)
  local returns, more, back = {}, false, false
  for i, one in ipairs(args) do args[i] = one == value.key and value.passed_key or one end
  for _, one in value.each(f) do
    local list, others = self:call_one(at, one, args, open, one == f, register)
    if list then
      for i = 1, math.max(#list, #returns) do
        returns[i] = value.join(returns[i] or back and (more and any or known(nil)) or nil, list[i] or (others and any or known(nil)))
      end
      back, more = true, more or others
      returns.second_at = returns.second_at or list.second_at
    end
  end
  if not back then return nil end
  return returns, more
end

-- --- a whole function ------------------------------------------------------------------------------------------------------------------------

local instructions = require 'tools.check.instructions'

local function copy_state(state)
  local out = { multi = state.multi }
  for register, one in pairs(state) do if type(register) == 'number' then out[register] = one end end
  return out
end

-- Merges a state into the known state before an instruction. Returns true if this changed it.
function walk:reach(at, state)
  local old = self.states[at]
  if not old then
    self.states[at] = copy_state(state)
    return true
  end
  local news = false
  for register, one in pairs(state) do
    if type(register) == 'number' then
      local both = value.join(old[register], one)
      if both ~= old[register] then old[register], news = both, true end
    end
  end
  if state.multi ~= old.multi then
    local a, b = old.multi, state.multi
    if not (a and b and a.open == b.open and table.concat(a.keys, ' ') == table.concat(b.keys, ' ')) then old.multi, news = b, true end
  end
  return news
end

-- Runs one instruction on a copy of its state, and passes the state to its successors.
function walk:step(at, each)
  self.run.work = self.run.work + 1
  local instruction, state = self.code.code[at], copy_state(self.states[at])
  local first = state[0]
  local ways = instructions.run(self, state, instruction, at)
  if first and first.kind == 'copy' and state[0] ~= first and self.code.params > 0 then
    self.result.changed = self.result.changed or self.code.lines[at]
  end
  for _, way in ipairs(ways) do each(way[1], way[2]) end
end

function walk:all()
  local waiting = { 1 }
  while #waiting > 0 and self.run.work < WORK_MAX do
    self:step(table.remove(waiting), function(to, state)
      if self:reach(to, state) then waiting[#waiting + 1] = to end
    end)
  end
  if self.run.work >= WORK_MAX then return end
  self.final = true
  local branched = false
  for at, instruction in ipairs(self.code.code) do
    self.said, self.branch = false, branched and ('%s:%d:%d'):format(self.code.file, self.code.lines[at] or 0, at) or nil
    if self.states[at] then self:step(at, function() end) end
    if self.states[at] and self.branch and not self.said then self.run.works[self.branch] = true end
    branched = branched or instruction.op:find '^IS' ~= nil or instruction.op == 'FORI'
  end
end

-- Returns the registers whose variables an inner function may change: their values are unknown.
local function changed_inside(code)
  if code.shared then return code.shared end
  code.shared = {}
  for _, inner in pairs(code.constants) do
    if type(inner) == 'table' and inner.code then
      for i = 0, inner.upvalues_count - 1 do
        local from = inner.upvalues[i]
        if from.is_local and not from.constant then code.shared[from.index] = true end
      end
    end
  end
  return code.shared
end

local function opened(run, f)
  if f.kind == 'closure' then return f.code, f.upvalues end
  local code = run.codes[f.is]
  if not code then
    code = bytecode.read(f.is)
    run.codes[f.is] = code
  end
  local upvalues = { of_module = {} }
  for i = 0, code.upvalues_count - 1 do
    local name, is = debug.getupvalue(f.is, i + 1)
    if type(is) == 'table' and not run.names[is] then run.names[is] = name end
    upvalues[i] = is == nil and value.missing(("'%s' is nil when the file has been loaded; define it above"):format(name)) or known(is)
    if run.assigned.upvalues[code.file][name] then upvalues[i] = value.changeable(upvalues[i]) end
    upvalues.of_module[i] = debug.upvalueid(f.is, i + 1)
  end
  return code, upvalues
end

local function key_of(f, args, open)
  local keys = { f.key, open and '...' or '' }
  for i = 1, #args do keys[i + 2] = args[i].key end
  return table.concat(keys, '\0')
end

-- Returns the same arguments, but keeps only the knowledge about the host's values.
local function widened(args)
  local out = {}
  for i, one in ipairs(args) do out[i] = one.kind == 'host' and one or any end
  return out
end

local unseen = { returns = {}, open = true, reports = {}, made = {}, writes = {}, library_writes = {}, calls = {}, gives = true }

--- True if the whole module was followed.
function flow.is_whole(run) return run.work < WORK_MAX end

--- Follows a call of a function. args: from 1; open: there may be more arguments, of any type.
---@return lint.result
function flow.call(run, f, args, open, depth)
  if depth > DEPTH_MAX or run.work >= WORK_MAX or is_foreign(run, f) then return unseen end
  run.called[f.key] = true
  local key = key_of(f, args, open)
  if run.results[key] then return run.results[key] end
  local code, upvalues = opened(run, f)
  run.ways[code] = (run.ways[code] or 0) + 1
  if run.ways[code] > WAYS_MAX then
    args = widened(args)
    key = key_of(f, args, open)
    if run.results[key] then return run.results[key] end
  end
  run.results[key] = unseen -- for recursive calls
  local self = setmetatable({ run = run, code = code, upvalues = upvalues, states = { {} }, depth = depth, shared = changed_inside(code),
    args = args, result = { open = false, reports = {}, made = {}, writes = {}, library_writes = {}, calls = {}, identities = {},
      file = code.file } }, walk)
  for i = 0, code.params - 1 do
    self.states[1][i] = args[i + 1] or (open and any or value.missing 'this argument is never given; give it, or leave it out')
    if self.shared[i] then self.states[1][i] = any end
  end
  self:all()
  if run.work >= WORK_MAX then return unseen end
  run.results[key] = self.result
  return self.result
end

return flow
