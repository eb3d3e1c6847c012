-- cli/dev_initial.lua: notes the edits of `init` and of initial values that a deploy of `tidelock dev` leaves without effect.
local bytecode, module = require 'tools.check.bytecode', require 'tools.check.module'
local sorted, stored_form, wire = require 'internal.names'.sorted, require 'internal.stored_form', require 'tidelock.wire'

local dev_initial = {}

local START_OVER = 'start dev again without its rows (with --data, add --reset)'

--- Compares data by its contents. All functions count as equal, because rows store only their names.
---@param old any
---@param new any
---@param skipped table<table, true> tables of `new` that count as equal; this adds those that it visits
---@return boolean
local function is_same(old, new, skipped)
  if type(old) ~= type(new) then return false end
  if type(new) ~= 'table' then return old == new or type(new) == 'function' or old ~= old and new ~= new end
  if skipped[new] then return true end
  skipped[new] = true
  for key, value in next, new do
    local is_comparable = type(key) ~= 'table' and type(key) ~= 'function' -- each load of a module makes its own objects
    if is_comparable and not is_same(rawget(old, key), value, skipped) then return false end
  end
  for key in next, old do
    if type(key) ~= 'table' and type(key) ~= 'function' and rawget(new, key) == nil then return false end
  end
  return true
end

--- Returns what a function does, without what depends on its place in the file.
---@param f lint.function
---@return table
local function behaviour(f)
  local constants = {}
  for i, constant in pairs(f.constants) do
    constants[i] = type(constant) == 'table' and constant.code and behaviour(constant) or constant
  end
  local upvalues = {}
  for i, upvalue in pairs(f.upvalues) do upvalues[i] = upvalue.name end
  return { f.code, f.numbers, constants, upvalues }
end

---@param service lint.module
---@return table? behaviour nil: it has no init
local function read_init(service)
  local is_lua, f = pcall(bytecode.read, service.table.init)
  return is_lua and behaviour(f) or nil
end

---@param client table
---@param mount string
---@param name string
---@return table? row nil: the variable has none, or the cluster does not answer
local function read_row(client, mount, name)
  local page = client:query('tidelock.rows', mount, 'vars', { key = name })
  return page and page.rows[1]
end

---@param old lint.module
---@param new lint.module
---@param name string
---@return boolean
local function has_new_initial(old, new, name)
  local constants = {} -- a deploy does change their contents, so a walk collects them to be skipped
  is_same(new.table.constants, new.table.constants, constants)
  return not is_same((old.table.vars or {})[name], new.table.vars[name], constants)
end

--- Call this before a deploy, because only a variable that already has a row ignores its initial value.
---@param client table
---@param before table the deployed code, as deploy.look returns it
---@param built table
---@return fun(cli: table) tell prints the notes, after the deploy has succeeded
function dev_initial.prepare(client, before, built)
  if not before.shape or before.hash == built.hash then return function() end end
  local has_old, old = pcall(module.load, before.bundle)
  local has_new, new = pcall(module.load, built.bundle)
  if not (has_old and has_new) then return function() end end -- check.warn reports code that it cannot analyse
  local edited = {}
  for _, name in ipairs(sorted(built.shape.vars)) do
    if has_new_initial(old, new, name) and read_row(client, built.mount, name) then table.insert(edited, name) end
  end
  return function(cli)
    if built.shape.init and not is_same(read_init(old), read_init(new), {}) then
      cli.say(('note: the new init of %s did not run, because init runs only at the first deploy. Change the rows in a migrate, or %s')
        :format(built.mount, START_OVER))
    end
    for _, name in ipairs(edited) do
      local row = read_row(client, built.mount, name) -- a migrate may have set it
      if row and not is_same(stored_form.revive(row.value), new.table.vars[name], {}) then
        local is_short = type(row.value) == 'number' or type(row.value) == 'boolean'
        local value = is_short and ' ' .. wire.pack_json(wire.pack(row.value)) or ''
        cli.say('note: the variable ', name, ' keeps its stored value', value, ', so its new initial value has no effect. ',
          'Set it in a command or a migrate, or ', START_OVER)
      end
    end
  end
end

return dev_initial
