-- tools/check/trial_rows.lua: learns from the rows that commands made which other rows they could make, and makes such ones up.
--
-- A command may wait for rows that a search hardly reaches: with a hundred votes, an empty purse, the last of ten steps. So it is also called
-- on rows that nobody wrote. They have the keys, fields and kinds of values that real rows have. A field that only ever gets texts of the
-- program gets one of those that some command writes. A number stays within bounds that many rows kept, and a number that no call moved stays.
local args, code, module = require 'tools.check.args', require 'tools.check.trial_code', require 'tools.check.module'

local rows, methods = {}, {}
methods.__index = methods

local KEPT = 30 -- values of a field, and rows of a map, that are remembered
local NUMBERS = 1000 -- different numbers of a field that are counted
local DEPTH = 5 -- of tables in rows
local MANY = 20 -- rows that say something about those that were not seen
local VARIED = 3 -- different numbers that show a range
local SECONDS, MILLISECONDS = 1e9, 1e12 -- numbers from here on are times, in these units
local COPIES = { 10, 100, 500 }
local LIST_MAX = 12
local BOARD = 3 -- elements of a list from which on it keeps its length, if all others have the same
local AGES, AGED_EACH = { 60000, 3600000, 86400000, 31 * 86400000, 3660 * 86400000 }, 12 -- ms; one of so many rows is as if it were so old
local AT_LIMIT = 3 -- rows that reached a limit
local SEEN, SEEN_MORE = 40, 60 -- all rows, of which none went beyond the limit of an argument, and beyond a number in the code
local ID_SIZE = 32 -- texts of one length from here on are ids that the host made

---@class lint.trial.field what the rows of a map have in one place
---@field map table that has it
---@field name string
---@field count integer rows that have it
---@field seen any[] some of the values; times as { value, clock }
---@field fixed boolean all are texts of the program
---@field size integer|false? of all its lists; false: it varies
---@field texts table<string, true> as long as it is fixed: those that it had
---@field is_own boolean? no call brought one of them: the code has it
---@field numbers table<number, integer> how many rows had each number
---@field varied integer how many numbers these are
---@field bounds number[]? what limits_of found; nil: it has to look again
---@field falls boolean a call made the number of a row less
---@field rises boolean

-- --- learning --------------------------------------------------------------------------------------------------------------------

local function map_of(self, name)
  local map = self.maps[name]
  if not map then
    map = { name = name, count = 0, fields = {}, order = {}, rows = {}, shapes = {}, relations = {} }
    self.maps[name] = map
  end
  return map
end

local function field_of(map, path, name)
  local field = map.fields[path]
  if not field then
    field = { map = map, name = name, path = path, count = 0, seen = {}, fixed = true, texts = {}, numbers = {}, varied = 0,
      falls = false, rises = false }
    map.fields[path], map.order[#map.order + 1] = field, field
  end
  return field
end

-- Keeps some of all that came, each with the same chance.
local function sample(self, list, count, one)
  if #list < KEPT then list[#list + 1] = one
  elseif self.draw(count) <= KEPT then list[self.draw(KEPT)] = one end
end

-- given: numbers that calls brought; a field that gets one of these as it is does not move
local function note_number(field, value, before, given)
  if type(before) == 'number' and not given[value] then
    field.rises, field.falls = field.rises or value > before, field.falls or value < before
  end
  field.bounds = nil
  if not field.numbers[value] and field.varied == NUMBERS then return end
  if not field.numbers[value] then field.varied, field.numbers[value] = field.varied + 1, 0 end
  field.numbers[value] = field.numbers[value] + 1
end

local function learn_value(self, map, path, name, value, clock, depth, before, given)
  local field = field_of(map, path, name)
  field.count = field.count + 1
  sample(self, field.seen, field.count, { value = value, clock = clock })
  if type(value) == 'number' then note_number(field, value, before, given) end
  if type(value) == 'string' and field.fixed then field.texts[value], field.is_own = true, field.is_own or not given[value] end
  if type(value) == 'string' and not self.words.known[value] then field.fixed = false end
  if type(value) ~= 'table' or depth > DEPTH then return end
  field.size = (field.size == nil or field.size == #value) and #value
  for key, one in module.sorted_pairs(value) do
    local is_named, was = type(key) == 'string', type(before) == 'table' and before[key] or nil
    if is_named and not self.words.known[key] then key, is_named = '*', false end
    learn_value(self, map, path .. '.' .. (is_named and key or '*'), is_named and key or name, one, clock, depth + 1, was, given)
  end
end

-- Returns the fields of a row, and the parts of its key by the names 'key 1', 'key 2'.
local function with_key(key, value)
  local out = {}
  for name, one in pairs(type(value) == 'table' and value or {}) do if type(name) == 'string' then out[name] = one end end
  for i, part in ipairs(type(key) == 'table' and key or { key }) do out['key ' .. i] = part end
  return out
end

-- Notes how the fields of a row compare with each other: `taken` is never more than `places`, and nobody plays against himself.
local function relate(map, parts)
  for a, one in pairs(parts) do
    for b, other in pairs(type(one) ~= 'table' and type(a) == 'string' and parts or {}) do
      if a ~= b and type(one) == type(other) and type(one) ~= 'boolean' then
        local known = map.relations[a .. ' ' .. b] or { a = a, b = b, count = 0, same = 0, more = 0 }
        map.relations[a .. ' ' .. b], known.count = known, known.count + 1
        if one == other and one ~= 0 then known.same = known.same + 1 end
        if one > other then known.more = known.more + 1 end
      end
    end
  end
end

local function shape_of(key)
  local out = {}
  for i, part in ipairs(type(key) == 'table' and key or { key }) do out[i] = type(part) end
  return table.concat(out, ' ')
end

-- Returns the path of the field that a part of a key is.
local function place_in_key(i, parts) return ('key %d/%d'):format(i, #parts) end

--- Remembers a row that a command made.
---@param name string 'kv.rows'
---@param key any
---@param value any
---@param clock integer
---@param before any the row's value before the call; nil: there was none
---@param given table<any, true> the numbers and texts that calls brought since then
function methods:learn(name, key, value, clock, before, given)
  local map = map_of(self, name)
  map.count = map.count + 1
  map.shapes[shape_of(key)] = true
  sample(self, map.rows, map.count, { key = key, value = value, clock = clock })
  local parts = type(key) == 'table' and key or { key }
  for i, part in ipairs(parts) do learn_value(self, map, place_in_key(i, parts), 'key', part, clock, DEPTH, nil, given) end
  learn_value(self, map, '', name:match '[^.]*$', value, clock, 0, before, given)
  relate(map, with_key(key, value))
end

-- Returns the least and the greatest number that a command takes.
local function bounds_of_arguments(one)
  if type(one) ~= 'table' or not one.args then return -1 / 0, 1 / 0 end
  local least, most = 1 / 0, -1 / 0
  for _, arg in ipairs(args.parse(one.args)) do
    local kind = arg.of or arg.type
    if kind ~= 'text' and kind ~= 'chars' then least, most = math.min(least, arg.least or -1 / 0), math.max(most, arg.most or 1 / 0) end
  end
  return least, most
end

--- Lets rows have what a command or timer writes that can succeed.
---@param is lint.module
---@param one table|function
function methods:allow(is, one)
  if type(code.function_of(one)) ~= 'function' then return end
  local uses = code.uses(is, one)
  uses.least, uses.most = bounds_of_arguments(one)
  self.writers[#self.writers + 1] = uses
  for _, map in pairs(self.maps) do for _, field in ipairs(map.order) do field.bounds = nil end end
end

--- Lets rows also have what some functions write that never succeeded; nil: no more.
---@param guests lint.trial.uses[]?
function methods:invite(guests)
  for _ = 1, #self.guests do table.remove(self.writers) end
  self.guests = guests or {}
  for _, uses in ipairs(self.guests) do self.writers[#self.writers + 1] = uses end
end

-- Lists the fields of some maps whose numbers no call moved yet, though a function could: it adds to them, or stores a sum there.
local function still_ones(self, uses, maps)
  local out = {}
  for name in pairs(maps) do
    for _, field in ipairs(self.maps[name] and self.maps[name].order or {}) do
      local may_move = uses.counts[field.name] or uses.gets.add and uses.values[field.name]
      if may_move and field.varied > 0 and not (field.rises and field.falls) then out[#out + 1] = field end
    end
  end
  return out
end

--- True if a function may move numbers that no call has moved yet.
---@param uses lint.trial.uses
function methods:may_move(uses) return #still_ones(self, uses, self.maps) > 0 end

--- Lets numbers move in maps to which a command wrote that may do so: it does that seldom, but it gets there.
---@param uses lint.trial.uses of the command
---@param maps table<string, true> 'kv.rows'
---@return boolean some do
function methods:free(uses, maps)
  local fields = still_ones(self, uses, maps)
  for _, field in ipairs(fields) do field.rises, field.falls, field.bounds = true, true, nil end
  return #fields > 0
end

-- --- making up -------------------------------------------------------------------------------------------------------------------

-- Returns a value as it would be if it had been written longer ago.
local function older(value, ms)
  if type(value) == 'table' then
    local out = {}
    for key, one in pairs(value) do out[key] = older(one, ms) end
    return out
  end
  if type(value) ~= 'number' or value < SECONDS then return value end
  return value - (value < MILLISECONDS and math.floor(ms / 1000) or ms)
end

local function pick(self, list) if #list > 0 then return list[self.draw(#list)] end end

-- Lists what those functions mention that may write to a map.
local function writers_of(self, map)
  local out, short = {}, map.name:match '[^.]*$'
  for _, uses in ipairs(self.writers) do if uses.writes_to[short] or uses.writes_to[''] then out[#out + 1] = uses end end
  return out
end

-- Returns what commands write into a field of a map: values in the code, and whether there are others.
local function written(self, map, name)
  local values, computes = {}, false
  for _, uses in ipairs(writers_of(self, map)) do
    for value in module.sorted_pairs(uses.stored[name] or {}) do values[#values + 1] = value end
    computes = computes or uses.computes[name] or uses.gets.add and uses.values[name]
  end
  return values, computes
end

-- Returns a value as it would be if it had been written as long ago as it was when it was seen: only times change.
local function moved(value, from, clock)
  if type(value) == 'table' then
    local out = {}
    for key, one in pairs(value) do out[key] = moved(one, from, clock) end
    return out
  end
  if type(value) ~= 'number' or value < SECONDS then return value end
  return value + (value < MILLISECONDS and math.floor((clock - from) / 1000) or clock - from)
end

-- True if commands that never succeeded, and are supposed to, may write a field.
local function is_open(self, name)
  for _, uses in ipairs(self.guests) do
    if uses.computes[name] or uses.stored[name] or uses.gets.add and uses.values[name] then return true end
  end
  return false
end

-- True if a number at one end of a field's numbers is a limit. beside: the next one; moves: calls moved numbers in this direction. Then many
-- rows must have stopped there. Otherwise it is the limit of an argument, or stands in the code.
local function is_limit(self, field, last, beside, moves)
  local counts, is_of_argument = field.numbers, self.words.limits[last]
  local is_named = is_of_argument or self.words.is_number[last] and (last < beside or last > KEPT)
  if not moves then return is_named and counts[last] >= AT_LIMIT and field.count >= (is_of_argument and SEEN or SEEN_MORE) end
  if field.varied < VARIED or counts[last] < MANY or counts[last] * 2 < counts[beside] then return false end
  return is_named or field.varied <= KEPT
end

-- Returns the bounds of a field that only ever gets arguments as they are, by what the commands declare.
local function declared_limits(self, field, seen_least, seen_most)
  local least, most, takes = seen_least, seen_most, false
  for _, uses in ipairs(writers_of(self, field.map)) do
    if uses.counts[field.name] or uses.gets.add and uses.values[field.name] then return -1 / 0, 1 / 0 end
    if uses.takes[field.name] then takes, least, most = true, math.min(least, uses.least or -1 / 0), math.max(most, uses.most or 1 / 0) end
  end
  if not takes then return -1 / 0, 1 / 0 end
  return least, most
end

-- Returns the bounds that a field's numbers kept. A number that no call ever moved stays.
local function limits_of(self, field)
  if field.count < MANY or field.varied == 0 or is_open(self, field.name) then return -1 / 0, 1 / 0 end
  if not field.bounds then
    local list, least, most = {}, -1 / 0, 1 / 0
    for number in pairs(field.numbers) do list[#list + 1] = number end
    table.sort(list)
    local last, is_still = #list, not field.rises and not field.falls
    if last == 1 and is_still then least, most = list[1], list[1] end
    if last > 1 and last < NUMBERS then
      least = is_limit(self, field, list[1], list[2], field.falls) and list[1] or least
      most = is_limit(self, field, list[last], list[last - 1], field.rises) and list[last] or most
    end
    if last > 1 and is_still then
      local low, high = declared_limits(self, field, list[1], list[last])
      least, most = math.max(least, low), math.min(most, high)
    end
    field.bounds = { least, most }
  end
  return field.bounds[1], field.bounds[2]
end

local function other_number(self, field, old, pool)
  if math.abs(old) >= SECONDS then return old end
  local way, number = self.draw(8), old
  if way == 1 then number = old + 1 elseif way == 2 then number = old - 1
  elseif way <= 4 then number = pool('number') + self.draw(3) - 2
  elseif way == 5 then number = 10 ^ self.draw(6)
  elseif way == 6 then number = 0
  elseif way == 7 then number = -self.draw(5)
  elseif #self.words.numbers > 0 then number = pick(self, self.words.numbers) + self.draw(3) - 2 end
  if math.abs(number) >= SECONDS then number = old end -- a time
  local least, most = limits_of(self, field)
  number = math.max(least, math.min(most, number))
  return old == math.floor(old) and math.floor(number) or number
end

-- Returns a text that a field may have. One that only ever had texts of the program gets another one of these, if a command that writes the
-- field does more with it than to compare it: mostly one that something is compared with.
local function other_text(self, map, field, pool)
  if not field.fixed or field.count < MANY then return pool('text') end
  local texts, sought, all = {}, {}, {}
  for _, uses in ipairs(writers_of(self, map)) do
    for text in pairs(uses.computes[field.name] and uses.values or {}) do texts[text] = true end
    for text in pairs(uses.takes[field.name] and uses.compared or {}) do texts[text] = true end -- a client may send these
  end
  for _, text in ipairs(self.words.compared) do if texts[text] then sought[#sought + 1] = text end end
  for text in module.sorted_pairs(texts) do all[#all + 1] = text end
  return pick(self, #sought > 0 and self.draw(4) > 1 and sought or all)
end

local another

local function other_table(self, map, path, name, old, pool, clock)
  local out, keys = {}, {}
  for key, one in pairs(old) do out[key], keys[#keys + 1] = one, key end
  local field = map.fields[path]
  local is_board = field and field.size == #old and #old >= BOARD and field.count >= SEEN
  if #old > 0 and not is_board and self.draw(2) == 1 then -- a list of another length
    if self.draw(3) == 1 then table.remove(out) return out end
    for i = #out + 1, math.min(LIST_MAX, #out + self.draw(LIST_MAX)) do
      out[i] = another(self, map, path .. '.*', name, out[self.draw(#old)], pool, clock)
    end
    return out
  end
  table.sort(keys, function(a, b) return tostring(a) < tostring(b) end)
  if #keys == 0 then return out end
  local key = pick(self, keys)
  local is_named = type(key) == 'string' and self.words.known[key]
  local one = another(self, map, path .. '.' .. (is_named and key or '*'), is_named and key or name, out[key], pool, clock)
  if one ~= nil or type(key) == 'string' then out[key] = one end
  return out
end

-- Returns a value that a place in a row may have instead of `old`; nil: none.
function another(self, map, path, name, old, pool, clock)
  local field, values, computes = map.fields[path], written(self, map, name)
  local way = self.draw(4)
  if way == 1 and #values > 0 then
    local value = pick(self, values)
    if value == code.NIL then return nil end
    return value
  end
  if not field then return old end
  if way == 2 or type(old) ~= 'table' and not computes and path ~= '' then
    local one = pick(self, field.seen)
    return moved(one.value, one.clock, clock)
  end
  if type(old) == 'number' then return other_number(self, field, old, pool) end
  if type(old) == 'string' then return other_text(self, map, field, pool) or old end
  if type(old) == 'boolean' and path ~= '' then return self.draw(2) == 1 end
  return type(old) == 'table' and other_table(self, map, path, name, old, pool, clock) or old
end

-- Sets a field that a row does not have, though some command can write it.
local function add_field(self, map, value, pool)
  local names = {}
  for _, uses in ipairs(writers_of(self, map)) do
    for name in pairs(uses.stored) do if value[name] == nil then names[#names + 1] = name end end
  end
  if #names == 0 then return end
  table.sort(names)
  local name, into, inner = pick(self, names), value, {}
  for _, one in module.sorted_pairs(value) do if type(one) == 'table' and one[1] == nil then inner[#inner + 1] = one end end
  if #inner > 0 and self.draw(2) == 1 then into = pick(self, inner) end
  local values, computes = written(self, map, name)
  local one = #values > 0 and pick(self, values) or nil
  if one == nil or computes and self.draw(2) == 1 then one = self.draw(3) == 1 or pool(self.draw(2) == 1 and 'text' or 'number') end
  if one ~= code.NIL then into[name] = one end
end

-- True if the fields of a row compare as in all others.
local function is_usual(map, key, value)
  local parts = with_key(key, value)
  for _, known in pairs(map.relations) do
    local one, other = parts[known.a], parts[known.b]
    if type(one) == 'number' and type(other) == 'number' then
      if known.more == 0 and known.same >= MANY / 2 and one > other then return false end
    elseif type(one) == 'string' and one == other and known.same == 0 and known.count >= MANY * 2 then return false end
  end
  return true
end

-- Returns a key like that of a row, mostly with another part.
local function other_key(self, map, key, pool)
  local out, parts = {}, type(key) == 'table' and key or { key }
  for i, part in ipairs(parts) do out[i] = part end
  local at = self.draw(#parts + 1)
  local part, field = out[at], map.fields[place_in_key(at, parts)]
  if type(part) == 'number' then out[at] = other_number(self, field, part, pool) end
  if type(part) == 'string' and not field.fixed then out[at] = pool('key')
  elseif type(part) == 'string' and not field.is_own then -- a word that clients choose, such as a region
    local texts = {}
    for text in module.sorted_pairs(field.texts) do texts[#texts + 1] = text end
    out[at] = pick(self, self.draw(2) == 1 and self.words.texts or texts) or part
  end
  return type(key) == 'table' and out or out[1]
end

-- Returns a row with other numbers, as large or as small as they can be: conditions often want two at once. Mostly all go one way.
local function shaken(self, map, value)
  local out, all = {}, self.draw(3)
  for name, one in module.sorted_pairs(value) do
    local field, way = map.fields['.' .. name], all < 3 and all or self.draw(4)
    out[name] = one
    if field and type(one) == 'number' and math.abs(one) < SECONDS then
      local least, most = limits_of(self, field)
      if way == 1 then out[name] = math.max(least, math.min(most, 10 ^ (2 + self.draw(4))))
      elseif way == 2 then out[name] = math.max(least, math.min(0, most)) end
    end
  end
  return out
end

--- Returns a row that commands could write: a value and, if none is given, a key; nil: none is known.
---@param name string 'kv.rows'
---@param key any nil: that of some row
---@param old any the row that is there
---@param pool fun(kind: string): any gives texts and numbers that calls use
---@param clock integer
---@return any key, any value, integer copies how many more rows there are to be like it
function methods:suppose(name, key, old, pool, clock)
  local map = self.maps[name]
  if not map or #map.rows == 0 then return nil end
  local from = pick(self, map.rows)
  local value = old
  if old == nil then value = moved(from.value, from.clock, clock) end
  if key == nil then key = other_key(self, map, from.key, pool) end
  local is_shaken = type(value) == 'table' and value[1] == nil and self.draw(4) == 1
  if is_shaken then
    local changed = shaken(self, map, value)
    if is_usual(map, key, changed) then value = changed end
  end
  for _ = 1, is_shaken and 0 or self.draw(3) - 1 do
    local changed = moved(another(self, map, '', name:match '[^.]*$', value, pool, clock), clock, clock) -- a copy
    if type(changed) == 'table' and self.draw(8) == 1 then add_field(self, map, changed, pool) end
    if changed ~= nil and is_usual(map, key, changed) then value = changed end
  end
  if self.draw(AGED_EACH) == 1 then value = older(value, pick(self, AGES)) end
  if old == nil and not is_usual(map, key, value) then return nil end
  return key, value, self.draw(12) == 1 and pick(self, COPIES) or 0
end

--- Returns the key of a row that could be beside another one: one part differs, or none.
---@param name string 'kv.rows'
---@param key any
---@param pool fun(kind: string): any
function methods:sibling(name, key, pool) return other_key(self, self.maps[name], key, pool) end

-- True if a text is as long as all that a field had, or these are no ids.
local function is_as_long(field, text)
  for _, one in ipairs(field.seen) do
    if type(one.value) ~= 'string' or #one.value < ID_SIZE or #one.value ~= #field.seen[1].value then return true end
  end
  return #text == #field.seen[1].value
end

--- True if a map may have a row with this key: others have keys of these types, and the same fixed texts in them.
---@param name string 'kv.rows'
---@param key any
function methods:fits(name, key)
  local map = self.maps[name]
  if not map or not map.shapes[shape_of(key)] then return false end
  local parts = type(key) == 'table' and key or { key }
  for i, part in ipairs(parts) do
    local field = map.fields[place_in_key(i, parts)]
    local is_known = not field.fixed or not field.is_own or field.texts[part]
    if type(part) == 'string' and field.count >= MANY and not is_known then return false end
    if type(part) == 'string' and not is_as_long(field, part) then return false end
  end
  return true
end

---@param draw fun(n: integer): integer
---@param words lint.trial.words
function rows.new(draw, words) return setmetatable({ draw = draw, words = words, maps = {}, writers = {}, guests = {} }, methods) end

return rows
