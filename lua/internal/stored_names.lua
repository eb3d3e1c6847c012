-- internal/stored_names.lua: warns before a deploy of the names in rows whose meaning the new version may change.
--
-- The cluster decides by the rule of src/script/host/stored_names.h. This module asks the same code, and adds guesses that are only fit
-- for warnings: a list that has shifted, and a constant that was renamed.
local node, wire, sorted = require 'tidelock.node', require 'tidelock.wire', require 'internal.names'.sorted

local stored_names = {}

local NAMES_PRINTED = 100

---@class internal.constant
---@field name string the name that rows get for this value
---@field strings table<string, string> its fields that are strings

---@class internal.compared_constants
---@field moved string the cluster's refusal; '': there is none
---@field old table<string, internal.constant> by the names that were asked for
---@field new table<string, internal.constant> likewise
---@field declared table<string, internal.constant> by all names of the new version

---@class internal.name_warnings
---@field moved? string the cluster refuses this from runtime 6 on, unless a migrate runs
---@field shifted? string
---@field dropped? string the cluster refuses this, unless a migrate removes those rows

--- Returns the string fields as Lua source, or nil if there are none.
---@param constant internal.constant
---@return string?
local function fields_of(constant)
  local fields = {}
  for i, key in ipairs(sorted(constant.strings)) do fields[i] = ('%s = %q'):format(key, constant.strings[key]) end
  return fields[1] and ('{ %s }'):format(table.concat(fields, ', '))
end

--- Returns the name of the only constant that has given string fields, by their text; false if several have them.
---@param declared table<string, internal.constant>
---@return table<string, string|false>
local function names_by_fields(declared)
  local names = {}
  for name, constant in pairs(declared) do
    local fields = name == constant.name and fields_of(constant)
    if fields then names[fields] = names[fields] == nil and name end
  end
  return names
end

--- Returns the name that the new version adds to `constants`, if it adds exactly one.
---@param old table shape
---@param new table shape
---@return string?
local function only_new_constant(old, new)
  local added = {}
  for name in pairs(new.constants) do
    if old.constants[name] == nil then added[#added + 1] = name end
  end
  return #added == 1 and added[1] or nil
end

--- Returns ", ADVICE: was = { ... }", or '' if a present name is no Lua expression.
---@param advice string
---@param entries { stored: string, present: string }[]
---@return string
local function was_line(advice, entries)
  local fields = {}
  for i = 1, math.min(#entries, NAMES_PRINTED) do
    local present = entries[i].present:gsub("'", '') -- see is_displaced in src/script/host/constants.c
    fields[i] = ('[%q] = %s'):format(entries[i].stored, present)
  end
  local line = ('was = { %s }'):format(table.concat(fields, ', '))
  return loadstring(line) and advice .. line or ''
end

---@param before table
---@param built table
---@param names string? a packed list; nil: all that rows could store
---@return internal.name_warnings
local function find(before, built, names)
  local packed = node.compare_constants(before.bundle, built.bundle, names)
  if not packed then return {} end
  local compared = select(2, wire.unpack(packed)) --[[@as internal.compared_constants]]
  local by_fields, shifted, dropped = names_by_fields(compared.declared), {}, {}
  local renamed_roots = {}
  for _, stored in ipairs(sorted(compared.old)) do
    local fields, now = fields_of(compared.old[stored]), compared.new[stored] or compared.declared[stored]
    local present = by_fields[fields]
    local root = stored:match '^[^.[]*'
    if now and present and fields_of(now) ~= fields then
      shifted[#shifted + 1] = { stored = stored, present = present, fields = fields }
    elseif not now and before.shape.constants[root] and not built.shape.constants[root] then
      present = not renamed_roots[root] and only_new_constant(before.shape, built.shape)
      renamed_roots[root] = true
      dropped[#dropped + 1] = present and { stored = root, present = present } or nil
    elseif not now and present then
      dropped[#dropped + 1] = { stored = stored, present = present }
    end
  end
  local warnings = { moved = compared.moved ~= '' and compared.moved or nil }
  if shifted[1] and not warnings.moved then
    warnings.shifted = ('rows store %s, which had %s; that is now %s, so these rows change their meaning. Leave each constant at its '
      .. 'place, and add new ones at the end of a list%s'):format(shifted[1].stored, shifted[1].fields, shifted[1].present,
      was_line(', or say what the stored names mean: ', shifted))
  end
  if dropped[1] then
    warnings.dropped = ('rows store %s, which this version does not declare%s'):format(dropped[1].stored,
      was_line('. If it was renamed, add ', dropped))
  end
  return warnings
end

--- Finds the warnings for a deploy. The node reads all rows of the service only if the two versions give a reason.
---@param client table
---@param before table the deployed code, as deploy.look returns it
---@param built table
---@return internal.name_warnings
function stored_names.warnings(client, before, built)
  if not (before.shape and built.shape and next(before.shape.constants)) or before.hash == built.hash then return {} end
  local possible = find(before, built)
  if not next(possible) then return possible end
  local names = client:raw('tidelock.code', wire.pack { built.mount, 'names' }, { query = true, read = 'linearizable' }, true)
  if names then return find(before, built, names) end
  for kind, text in pairs(possible) do -- a node of 0.5.0 cannot tell
    possible[kind] = text:gsub('^rows store', 'rows may store')
  end
  return possible
end

--- Returns a name that the old version could store, and that the new one lacks.
---@param before table the deployed code, as deploy.look returns it
---@param built table
---@return string?
function stored_names.first_dropped(before, built)
  if not (before.shape and built.shape and next(before.shape.constants)) then return nil end
  local packed = node.compare_constants(before.bundle, built.bundle)
  if not packed then return nil end
  local compared = select(2, wire.unpack(packed)) --[[@as internal.compared_constants]]
  for _, stored in ipairs(sorted(compared.old)) do
    if not (compared.new[stored] or compared.declared[stored]) then return stored end
  end
end

--- Tells whether the cluster refuses a deploy that moves a stored name.
---@param client table
---@return boolean
function stored_names.are_kept(client) return ((client:query 'tidelock.limits' or {}).runtime or 1) >= 6 end

return stored_names
