-- internal/stored_names.lua: warns before a deploy of the names in rows whose meaning the new version may change.
--
-- The cluster decides by the rule of src/script/host/stored_names.h. This module asks the same code, and adds guesses that are only fit
-- for warnings: a list that has shifted, and a constant that was renamed.
local node, wire, sorted = require 'tidelock.node', require 'tidelock.wire', require 'internal.names'.sorted

local stored_names = {}

local NAMES_PRINTED = 100

---@class internal.constant
---@field name string the name that rows get for this value
---@field is_stated boolean `was` gives the name its meaning
---@field numbers table<string, string> its fields that are numbers, as text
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

--- Returns the set of a constant's fields as Lua source, such as `id = "dragon"`.
---@param constant internal.constant
---@param with_numbers boolean
---@return table<string, true>
local function fields_of(constant, with_numbers)
  local fields = {}
  for key, text in pairs(constant.strings) do fields[('%s = %q'):format(key, text)] = true end
  for key, text in pairs(with_numbers and constant.numbers or {}) do fields[('%s = %s'):format(key, text)] = true end
  return fields
end

---@param constant internal.constant
---@param fields table<string, true>
---@return boolean
local function has_fields(constant, fields)
  local own = fields_of(constant, true)
  for field in pairs(fields) do
    if not own[field] then return false end
  end
  return true
end

--- Returns a function that finds the name of the only constant that has all of some fields.
---@param declared table<string, internal.constant>
---@return fun(fields: table<string, true>): string?
local function finder_of(declared)
  local holders = {}
  for name, constant in pairs(declared) do
    local has_own_path = name == constant.name and not constant.is_stated
    for field in pairs(has_own_path and fields_of(constant, true) or {}) do
      holders[field] = holders[field] or {}
      table.insert(holders[field], constant)
    end
  end
  return function(fields)
    local fewest, found = nil, {}
    for field in pairs(fields) do
      local list = holders[field] or {}
      if not fewest or #list < #fewest then fewest = list end
    end
    for _, constant in ipairs(fewest or {}) do
      if has_fields(constant, fields) then found[#found + 1] = constant.name end
      if found[2] then return nil end
    end
    return found[1]
  end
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

--- Returns the advice with "was = { ... }" behind it, or '' if a present name is no Lua expression.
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
  local find_holder, shifted, dropped = finder_of(compared.declared), {}, {}
  local renamed_roots = {}
  for _, stored in ipairs(sorted(compared.old)) do
    local old, now = compared.old[stored], compared.new[stored] or compared.declared[stored]
    local is_position = stored:find "%d%]'*$" ~= nil
    local fields = fields_of(old, is_position and not next(old.strings))
    local present = not (now and has_fields(now, fields)) and find_holder(fields)
    local root = stored:match '^[^.[]*'
    if now and present and (old.is_stated or not now.is_stated) then -- a new entry of `was` says what the user wants
      shifted[#shifted + 1] = { stored = stored, present = present, fields = ('{ %s }'):format(table.concat(sorted(fields), ', ')) }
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
      was_line(', or give the service these entries of ', shifted))
  end
  if dropped[1] then
    warnings.dropped = ('rows store %s, which this version does not declare%s'):format(dropped[1].stored,
      was_line('. If it was renamed, give the service the field ', dropped))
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
