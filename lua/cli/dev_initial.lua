-- cli/dev_initial.lua: notes the edits of `init` and of initial values that a deploy of `tidelock dev` leaves without effect.
local module = require 'tools.check.module'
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

---@param service lint.module
---@return string? text of the lines of init itself, without what it calls
local function init_text(service)
  local info = type(service.table.init) == 'function' and debug.getinfo(service.table.init, 'S')
  local source = info and service.sources[info.source:sub(2)]
  if not (info and source) then return nil end
  local lines = {}
  for line in (source .. '\n'):gmatch '(.-)\n' do table.insert(lines, line) end
  return table.concat(lines, '\n', info.linedefined, math.min(info.lastlinedefined, #lines)) -- Lua also ends a line at a lone CR
end

--- Call this after a deploy has succeeded, because its migrate may have set a variable.
---@param client table
---@param before table the previous code, as deploy.look returns it
---@param built table
---@param cli table
function dev_initial.note(client, before, built, cli)
  if not before.shape or before.hash == built.hash then return end
  local has_old, old = pcall(module.load, before.bundle)
  local has_new, new = pcall(module.load, built.bundle)
  if not (has_old and has_new) then return end -- check.warn reports code that it cannot analyse
  if built.shape.init and init_text(old) ~= init_text(new) then
    cli.say('note: the new init of ', built.mount, ' did not run, because init runs only at the first deploy. ',
      'Raise the version and change the rows in a migrate, or ', START_OVER)
  end
  for _, name in ipairs(sorted(built.shape.vars)) do
    local previous, initial = (old.table.vars or {})[name], new.table.vars[name]
    local constants = {} -- a deploy does change their contents, so a walk collects them to be skipped
    is_same(new.table.constants, new.table.constants, constants)
    local is_edited = previous ~= nil and not is_same(previous, initial, constants)
    local page = is_edited and client:query('tidelock.rows', built.mount, 'vars', { key = name })
    local row = page and page.rows[1]
    if row and not is_same(stored_form.revive(row.value), initial, {}) then
      local is_short = type(row.value) == 'number' or type(row.value) == 'boolean'
      local value = is_short and ' ' .. wire.pack_json(wire.pack(row.value)) or ''
      cli.say('note: the variable ', name, ' keeps its stored value', value, ', so its new initial value has no effect. ',
        'Set it in a command, or raise the version and set it in a migrate, or ', START_OVER)
    end
  end
end

return dev_initial
