-- tools/check/trial_values.lua: chooses arguments for the calls of a trial, from what its rows and earlier calls hold.
--
-- A row stays together with its key, and a call with its answer. Most calls take their arguments from one of these, by the names of arguments
-- and fields. So the id of a loan comes with the loan's owner, and a token with the name of the door that it opens.
local pattern_text, rows = require 'tools.test.pattern_text', require 'tools.check.rows'

local values, methods = {}, {}
methods.__index = methods

local CALLS, ROWS, DEPTH = 12, 16, 4 -- calls, and rows of each map, that are remembered; depth at which tables are looked through
local FIRST = 2 -- rows of each map that are always remembered
local NEAR = 9 -- numbers are drawn so near to the least one of a range
local SIZE_MAX = 64 -- of a text that is as long as a number says which the service mentions
local times = { 1, 1000, 60000, 3600000, 86400000 }
local plain = { 'a', 'b', 'c', 'd' }
local signs = { '1234567890', 'ABCDEFGH', 'abcdefgh' }

---@class lint.trial.holder
---@field named table<string, any[]> scalars by the name of what holds them
---@field names string[] the keys of named, in the order in which they came
---@field text string[]
---@field number number[]
---@field whole any the value of a row
---@field map string of a row
---@field key any[] of a row: its parts; false: a fixed one

-- 'orders', 'order' and 'order_id' name the same. A service has few names, so each is looked at once.
local stems = {}
local function stem(name)
  if not stems[name] then stems[name] = name:gsub('_id$', ''):gsub('(..)s$', '%1') end
  return stems[name]
end

-- Adds a value, and what is in it, to a holder.
local function keep(self, holder, name, value, depth)
  if type(value) == 'table' then
    local keys = {}
    if depth < DEPTH then for key in pairs(value) do keys[#keys + 1] = key end end
    table.sort(keys, function(a, b) return tostring(a) < tostring(b) end)
    for _, key in ipairs(keys) do keep(self, holder, type(key) == 'string' and key or name, value[key], depth + 1) end
    return
  end
  if type(value) ~= 'string' and type(value) ~= 'number' then return end
  local list = holder[type(value) == 'string' and 'text' or 'number']
  list[#list + 1] = value
  name = stem(name)
  if not holder.named[name] then holder.named[name], holder.names[#holder.names + 1] = {}, name end
  table.insert(holder.named[name], value)
end

local function new_holder() return { named = {}, names = {}, text = {}, number = {} } end

-- Remembers the words of the service that a command took, also for later states: the steps of an order.
local function prefer(self, arg, value)
  if not arg or not self.words.is_text[value] then return end
  arg.taken = arg.taken or {}
  for _, one in ipairs(arg.taken) do if one == value then return end end
  table.insert(arg.taken, value)
end

--- Remembers a call that succeeded.
---@param declared lint.arg[]
---@param list any[] with n
---@param answer any
function methods:learn_call(name, declared, list, answer)
  local holder = new_holder()
  for i = 1, list.n do
    keep(self, holder, declared[i] and declared[i].name or 'id', list[i], 0)
    prefer(self, declared[i], list[i])
  end
  keep(self, holder, type(answer) == 'table' and name or 'id', answer, 0)
  self.latest = { declared = declared, list = list }
  table.insert(self.calls, holder)
  if #self.calls > CALLS then table.remove(self.calls, 1) end
end

-- Returns what a row holds. A fixed text in a longer key, as in { 'link', a, b }, says what the row is, and no client sends it.
local function holder_of(self, map, key, value)
  local holder, parts = new_holder(), type(key) == 'table' and key or { key }
  holder.whole, holder.map, holder.key = value, map, {}
  for i, part in ipairs(parts) do
    holder.key[i] = (#parts == 1 or not self.words.fixed[part]) and part
    keep(self, holder, map, holder.key[i], 0)
  end
  if #parts == 1 then holder.named.id = { key } end
  keep(self, holder, map, value, 0)
  return holder
end

-- Notes that a field has what an argument of the latest call brought: then rows give this argument by that field, too. A text of one letter
-- may be there by chance.
local function compare(self, holder)
  for i = 1, self.latest.list.n do
    local value, arg = self.latest.list[i], self.latest.declared[i]
    local name = arg and type(value) == 'string' and #value > 1 and stem(arg.name)
    local fields = name and self.fields_of[name] or {}
    if name then self.fields_of[name] = fields end
    for _, field in ipairs(name and holder.names or {}) do
      for _, one in ipairs(holder.named[field]) do
        if one == value and field ~= name and not fields[field] then fields[field], fields[#fields + 1] = true, field end
      end
    end
  end
end

-- Counts how often each row of a map was seen changed. Returns the numbers of the rows that changed most, FIRST at most.
local function most_changed(self, list, from, ends)
  local best = {}
  for i = from, ends do
    local id = list[i].id
    local known = self.changes[id] or { count = 0 }
    if known.row ~= list[i] then known.row, known.count = list[i], known.count + 1 end
    self.changes[id] = known
    local at = #best + 1
    while at > 1 and known.count > best[at - 1].count do at = at - 1 end
    if at <= FIRST then table.insert(best, at, { row = i, count = known.count }) end
    best[FIRST + 1] = nil
  end
  return best
end

--- Remembers some rows of each map, and first those to which most has happened.
---@param list any[] { mount, map, key, value, id = map and key as text } of each, map by map; the same table as long as nothing changes
function methods:learn_rows(list)
  local from = 1
  self.maps = {}
  while from <= #list do
    local ends, map, rows_of_map = from, list[from][2], {}
    while list[ends + 1] and list[ends + 1][1] == list[from][1] and list[ends + 1][2] == map do ends = ends + 1 end
    local first = most_changed(self, list, from, ends)
    for i = 1, math.min(ends - from + 1, ROWS) do
      local row = list[first[i] and first[i].row or from - 1 + self.draw(ends - from + 1)]
      row.holder = row.holder or holder_of(self, map, row[3], row[4])
      rows_of_map[i] = row.holder
      if self.latest then compare(self, rows_of_map[i]) end
    end
    self.maps[#self.maps + 1], from = rows_of_map, ends + 1
  end
end

local function pick(self, list) return #list > 0 and list[self.draw(#list)] or nil end

-- Returns a row of any map. It may be one of the first few, so that much happens to the same ones.
local function any_row(self)
  local rows_of_map = pick(self, self.maps)
  return rows_of_map and rows_of_map[self.draw(math.min(self.few, #rows_of_map))]
end

-- Returns a row or a call, the latest ones most often.
local function any_holder(self)
  local count = #self.calls
  if count == 0 or self.draw(self.few < ROWS and 4 or 2) > 1 and #self.maps > 0 then return any_row(self) end
  return self.calls[count + 1 - self.draw(self.draw(count))]
end

-- Returns a value that a holder has under a name, or in a field that had the values of such an argument before.
local function named(self, holder, name, kind)
  if not holder then return nil end
  local fields = self.fields_of[stem(name)] or {}
  local field = (not holder.named[stem(name)] or self.draw(3) == 1) and pick(self, fields) or stem(name)
  local value = pick(self, holder.named[field] or {})
  return type(value) == kind and value or nil
end

-- Returns a value that some call or row has; nil: none is taken this time.
local function known(self, arg, kind, holder)
  local way, of_kind = self.draw(12), kind == 'string' and 'text' or 'number'
  local value = way <= 6 and named(self, holder, arg.name or '', kind) or nil
  for _ = 1, value == nil and way <= 8 and 4 or 0 do value = value or named(self, any_holder(self), arg.name or '', kind) end
  if value == nil and way <= 9 and holder then value = pick(self, holder[of_kind]) end
  if value == nil and way == 10 then value = pick(self, (any_holder(self) or holder or new_holder())[of_kind]) end
  return value
end

-- --- by type ---------------------------------------------------------------------------------------------------------------------

local function fit_text(arg, text)
  local least, most = arg.least or 0, arg.most or 1 / 0
  if #text < least then text = (text .. ('x'):rep(math.min(least, 70000))):sub(1, math.min(math.max(least, 1), 70000)) end
  return #text > most and text:sub(1, most) or text
end

local function new_text(self, arg)
  local way, words = self.draw(10), self.words
  local text
  if way == 1 then text = pick(self, words.texts)
  elseif way == 2 then text = pick(self, words.usual)
  elseif way == 3 and #words.patterns > 0 then
    local pattern = pick(self, words.patterns)
    text = pattern:find '[%%%[^]' and pattern_text.make(self.draw, pattern) or pattern
  elseif way == 4 then
    self.fresh = self.fresh + 1
    text = 'n' .. self.fresh
  elseif way == 5 then
    local size = pick(self, words.numbers) or 0 -- a code may have six digits or four capitals, and no pattern
    local from = self.draw(8)
    text = size > 0 and size <= SIZE_MAX and pick(self, signs):rep(size):sub(from, from + size - 1) or nil
  elseif way == 6 then text = pick(self, words.compared)
  end
  if not text and arg.name and self.draw(2) == 1 then text = arg.name .. self.draw(3) end
  return text or pick(self, plain)
end

local function text_of(self, arg, holder)
  local taken = arg.taken and self.draw(5) == 1 and pick(self, arg.taken)
  return fit_text(arg, taken or known(self, arg, 'string', holder) or new_text(self, arg))
end

-- Puts a number into the bounds of an argument.
local function fit_number(self, arg, number, whole)
  if whole then number = math.floor(number) end
  if number >= (arg.least or -1 / 0) and number <= (arg.most or 1 / 0) then return number end
  local least = arg.least or math.min(0, arg.most)
  local width = math.min((arg.most or 1 / 0) - least, NEAR)
  if self.draw(8) == 1 and arg.most then return arg.most end
  return least + (whole and self.draw(math.floor(width) + 1) - 1 or width * self.draw(9) / 9)
end

local function number_of(self, arg, holder, whole)
  local number = known(self, arg, 'number', holder)
  local way = self.draw(12)
  if number and way == 1 then number = number + 1 elseif number and way == 2 then number = number - 1
  elseif number and way == 3 then number = -number end -- takes back what another call gave
  if not number and way <= 3 then
    number = pick(self, self.words.numbers)
    number = number and number + self.draw(3) - 2
  elseif not number and way == 4 then number = 10 ^ self.draw(6)
  elseif way == 5 then number = arg.most or number end -- all of it: 100 percent
  return fit_number(self, arg, number or self.draw(6), whole)
end

local function ms_of(self, arg, holder)
  return fit_number(self, arg, known(self, arg, 'number', holder) or pick(self, times), true)
end

local scalar

-- Returns a table with the fields that the service reads somewhere, or that a schema has.
local function table_of(self, fields, holder, depth)
  local out = {}
  for _, field in ipairs(fields) do
    local left_out = self.draw(field.optional and 2 or 12) == 1
    if not left_out then out[field.name] = scalar(self, field, holder, depth + 1) end
  end
  return out
end

local function sorted(fields)
  local out = {}
  for _, field in pairs(fields) do out[#out + 1] = field end
  table.sort(out, function(a, b) return a.name < b.name end)
  return out
end

-- Returns any value: a row as it is, one by the schema of a map, a table with the fields that the service reads, or something plain.
local function free_value(self, arg, holder, depth)
  local way = self.draw(8)
  if way == 1 and holder and holder.whole ~= nil then return holder.whole end
  if way <= 3 and depth < 2 and #self.schemas > 0 then return table_of(self, sorted(pick(self, self.schemas).fields), holder, depth) end
  if way <= 5 and depth < 2 and #self.fields > 0 then return table_of(self, self.fields, holder, depth) end
  if way == 6 and depth < 2 then return { scalar(self, { name = arg.name, type = 'any' }, holder, depth + 1) } end
  if arg.type == 'map' then return { n = self.draw(5) } end
  if way == 7 and arg.type ~= 'json' then return text_of(self, arg, holder) end
  return number_of(self, arg, holder, true)
end

local makers = { text = text_of, chars = text_of, ms = ms_of,
  int = function(self, arg, holder) return number_of(self, arg, holder, true) end,
  number = function(self, arg, holder) return number_of(self, arg, holder, false) end,
  plain = function(self, arg, holder) return self.draw(2) == 1 and text_of(self, arg, holder) or number_of(self, arg, holder, true) end,
  bool = function(self) return self.draw(2) == 1 end, flag = function(self) return self.draw(2) == 1 end }

-- Returns a value for an argument or a field: a scalar, a list, or a map with the fields of a schema.
function scalar(self, arg, holder, depth)
  if arg.type == 'list' then
    local least, out = arg.least_count or 0, {}
    local count = math.max(least, math.min(arg.most_count or 1 / 0, self.draw(4) - 1))
    local one = { name = arg.name, type = arg.of, least = arg.least, most = arg.most, fields = arg.fields }
    for i = 1, count do out[i] = scalar(self, one, holder, depth) end
    return out
  end
  if arg.fields then return table_of(self, sorted(arg.fields), holder, depth) end
  return (makers[arg.type] or free_value)(self, arg, holder, depth)
end

-- Returns true if a value suits a declared argument of a plain type.
local function suits(arg, value)
  local is_text = arg.type == 'text' or arg.type == 'chars' or arg.type == 'plain'
  return type(value) == (is_text and 'string' or 'number') or arg.type == 'plain'
end

-- Puts the parts of a row's key in place of the first arguments: keys often have the order of a command's arguments.
local function begin_with_key(self, declared, list)
  local row = any_row(self)
  for i, part in ipairs(row and row.key or {}) do
    if part and declared[i] and not declared[i].rest and suits(declared[i], part) then list[i] = part end
  end
end

--- Returns the arguments of a call that did not find a row, with the key of one that is there.
---@param list any[] with n
---@param missed { map: string, key: any } what the host says of the row
function methods:instead(list, missed)
  local found, out = {}, { n = list.n }
  for _, one in ipairs(self.maps) do if one[1].map == missed.map then found = one end end
  local row = pick(self, found)
  for i = 1, list.n do
    out[i] = list[i]
    for at, part in ipairs(type(missed.key) == 'table' and missed.key or { missed.key }) do
      if row and part == list[i] and type(row.key[at]) == type(part) then out[i] = row.key[at] end
    end
  end
  return out
end

--- Returns the arguments of a call with one or two of them changed: another client votes, or the same one for something else.
---@param declared lint.arg[]
---@param list any[] with n
function methods:like(declared, list)
  local other, out = self:list(declared), { n = list.n }
  for i = 1, list.n do out[i] = list[i] end
  for _ = 1, list.n > 0 and self.draw(2) or 0 do
    local i = self.draw(list.n)
    if i <= other.n then out[i] = other[i] end
  end
  return out
end

--- Returns a list of arguments, with its length in n.
---@param declared lint.arg[]
---@param about? { map: string, key: any, value: any } a row that most of them are from
function methods:list(declared, about)
  local out, way = { n = 0 }, self.draw(8)
  local holder = about and holder_of(self, about.map, about.key, about.value) or way < 8 and any_holder(self) or nil -- otherwise all are new
  for _, arg in ipairs(declared) do
    for _ = 1, arg.rest and self.draw(4) - 1 or 1 do
      out.n = out.n + 1
      if not arg.optional or self.draw(2) == 1 then out[out.n] = scalar(self, arg, way > 5 and any_holder(self) or holder, 0) end
    end
  end
  if self.draw(6) == 1 then begin_with_key(self, declared, out) end
  return out
end

--- Returns the name of a client: one that the service looks for, or any text.
function methods:user() return self.draw(2) == 1 and pick(self, self.words.compared) or text_of(self, { name = 'user' }, any_holder(self)) end

--- Returns a text or a number for a row, as calls have them. Many of the texts are those that the service looks for: in keys, or elsewhere.
---@param kind 'key'|'text'|'number' key: a text in a key
function methods:plain(kind)
  local sought = kind ~= 'number' and self.draw(3) == 1 and pick(self, kind == 'key' and self.words.patterns or self.words.compared)
  return sought or scalar(self, { name = '', type = kind == 'number' and 'int' or 'text' }, any_holder(self), 0)
end

---@param draw fun(n: integer): integer
---@param words lint.trial.words
---@param modules lint.module[]
---@param few? integer calls are mostly about so many rows of each map; nil: about all
function values.new(draw, words, modules, few)
  local self = setmetatable({ draw = draw, words = words, few = few or ROWS, fresh = 0, calls = {}, maps = {}, changes = {},
    fields_of = {}, schemas = {}, fields = {} }, methods)
  for _, is in ipairs(modules) do
    local maps = {}
    for map in pairs(is.maps) do maps[#maps + 1] = map end
    table.sort(maps)
    for _, map in ipairs(maps) do self.schemas[#self.schemas + 1] = rows.of(is, map) end
  end
  for _, name in ipairs(words.fields) do self.fields[#self.fields + 1] = { name = name, type = 'any' } end
  return self
end

return values
