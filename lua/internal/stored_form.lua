-- internal/stored_form.lua: reads converted rows (src/script/host/graph.h) outside the script host, where the module's constants are unknown.
local stored_form = {}

local NUMBERS = { inf = 1 / 0, ['-inf'] = -1 / 0, nan = 0 / 0 }
local TAGS = { ['%list'] = true, ['%pairs'] = true, ['%class'] = true, ['%meta'] = true }
local CHANGES_MAX = 8

---@param row any unpacked, without the mark of upgrade_row
---@return boolean
function stored_form.is_converted(row) return type(row) == 'table' and row[1] == '\1v' and type(row[2]) == 'table' and #row == 3 end

--- Returns the stored form of a converted row's outermost value, which has the named fields.
---@param row any[]
---@return any
function stored_form.root(row) return type(row[3]) == 'table' and row[2][row[3]['%ref']] or row[3] end

--- Returns the Lua data of a row. An object appears as its fields, and a constant as { ['%const'] = name }.
---@param row any
---@param comparable? boolean keep metatables as fields, and replace each key that is a table with a label
---@return any
function stored_form.revive(row, comparable)
  if not stored_form.is_converted(row) then return row end
  local tables = {} -- by position in `shared`, or by the name of a constant
  local function revive(form, into)
    if type(form) ~= 'table' then return form end
    if form['%number'] then return NUMBERS[form['%number']] end
    local id = form['%ref'] or form['%const']
    if id then
      tables[id] = tables[id] or { ['%const'] = form['%const'] }
      return tables[id]
    end
    into = into or {}
    for name, value in pairs(form) do
      if not TAGS[name] then into[name] = revive(value) end
    end
    if comparable then into['%class'], into['%meta'] = form['%class'], revive(form['%meta']) end
    for i, value in ipairs(form['%list'] or {}) do into[i] = revive(value) end
    for i, pair in ipairs(form['%pairs'] or {}) do
      local key = revive(pair[1])
      into[comparable and type(key) == 'table' and ('[%s]'):format(key['%const'] or ('table ' .. i)) or key] = revive(pair[2])
    end
    return into
  end
  for i, form in ipairs(row[2]) do revive(form, revive { ['%ref'] = i }) end
  return revive(row[3])
end

local function path_of(place)
  local steps = {}
  while place.parent do
    local key = place.key
    table.insert(steps, 1, type(key) ~= 'string' and ('[%s]'):format(key) or key:find '^%[' and key or '.' .. key)
    place = place.parent
  end
  return (table.concat(steps):gsub('^%.', ''))
end

--- Returns the paths of the fields in which two rows differ, outermost first; '...' stands for further ones.
---@param before any
---@param after any
---@return string[]
function stored_form.changed_fields(before, after)
  local paths, seen, queue = {}, {}, { { a = stored_form.revive(before, true), b = stored_form.revive(after, true) } }
  for _, place in ipairs(queue) do
    local a, b = place.a, place.b
    if type(a) ~= 'table' or type(b) ~= 'table' then
      if a ~= b and (a == a or b == b) and place.parent then paths[#paths + 1] = #paths < CHANGES_MAX and path_of(place) or '...' end
      if #paths > CHANGES_MAX then break end
    elseif not (seen[a] and seen[b]) then
      local keys = {}
      seen[a], seen[b] = true, true
      for key in pairs(a) do keys[#keys + 1] = key end
      for key in pairs(b) do if a[key] == nil then keys[#keys + 1] = key end end
      table.sort(keys, function(x, y) return tostring(x) < tostring(y) end)
      for _, key in ipairs(keys) do queue[#queue + 1] = { a = a[key], b = b[key], key = key, parent = place } end
    end
  end
  return paths
end

return stored_form
