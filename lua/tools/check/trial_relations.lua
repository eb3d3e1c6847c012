-- tools/check/trial_relations.lua: learns how numbers compare with those of other rows: no revision of a page has a greater number than the
-- page.
--
-- Rows that a trial supposes keep to this. A bound counts if rows reached it often, while it moved: then a search would have gone beyond it.
local wire = require 'tidelock.wire'

local relations, methods = {}, {}
methods.__index = methods

local TOUCHED, MOVED = 10, 3 -- rows at the bound, and different places where it was then
local LINKED, KINDS = 100, 5 -- rows that named a row of another map, and different ones of these, when none named a row that is not there
local EACH = 40 -- rows of a map that are looked at
local SECONDS = 1e9 -- numbers from here on are times

-- Returns the numbers of a row by their places, and what may be another row's key. Both are kept with the row.
local function parts_of(row)
  if row.numbers then return row.numbers, row.names end
  local key, value = type(row[3]) == 'table' and row[3] or { row[3] }, type(row[4]) == 'table' and row[4] or { [''] = row[4] }
  row.numbers, row.names, row.packed = {}, {}, wire.pack(row[3])
  for i, part in ipairs(key) do
    if type(part) == 'number' then row.numbers[i] = part end
    row.names[i] = wire.pack(part)
  end
  for name, one in pairs(value) do
    if type(name) == 'string' and type(one) == 'number' and one < SECONDS then row.numbers[name] = one end
    if type(name) == 'string' and (type(one) == 'string' or type(one) == 'number') then row.names[name] = wire.pack(one) end
  end
  return row.numbers, row.names
end

-- Sorts rows by their maps. -> { ['kv.rows'] = { rows by their packed keys, list } }
local function sorted(rows)
  local maps = {}
  for _, row in pairs(rows) do
    parts_of(row)
    local name = row[1] .. '.' .. row[2]
    local map = maps[name] or { list = {}, rows = {} }
    maps[name], map.list[#map.list + 1], map.rows[row.packed] = map, row, row
  end
  return maps
end

local function child(t, key)
  local one = t[key]
  if not one then one = {} t[key] = one end
  return one
end

-- Notes how a number compares with another one.
local function note(known, one, other)
  local by = one - other
  if not known.most or by > known.most then known.most, known.count, known.kinds, known.moved = by, 0, {}, 0 end
  if by < known.most then return end
  known.count = known.count + 1
  if not known.kinds[other] then known.kinds[other], known.moved = true, known.moved + 1 end
end

local function note_all(known, mine, theirs)
  for a, one in pairs(mine) do
    local by_other = child(known, a)
    for b, other in pairs(theirs) do note(child(by_other, b), one, other) end
  end
end

--- Learns from the rows that a state has.
---@param rows table<any, any[]> { mount, map, key, value } of each
function methods:learn(rows)
  local maps = sorted(rows)
  for name, map in pairs(maps) do
    for i = 1, math.min(#map.list, EACH) do
      local row = map.list[i]
      for to in pairs(self.maps) do
        note_all(child(child(self.counts, name), to), row.numbers, { count = maps[to] and #maps[to].list or 0 })
      end
      for at, packed in pairs(row.names) do
        local by_map = child(child(self.links, name), at)
        for to in pairs(self.maps) do
          local link, other = child(by_map, to), maps[to] and maps[to].rows[packed]
          if not other or to == name then link.broken = true
          elseif not link.broken then
            child(link, 'keys')[packed], link.count = true, (link.count or 0) + 1
            note_all(child(link, 'known'), row.numbers, other.numbers)
          end
        end
      end
    end
  end
end

-- True if numbers are within the bounds that are known.
local function keeps(known, mine, theirs)
  for a, one in pairs(mine) do
    for b, other in pairs(theirs) do
      local bound = known[a] and known[a][b]
      if bound and bound.count >= TOUCHED and bound.moved >= MOVED and bound.most <= 0 and bound.most >= -1 and one - other > bound.most then
        return false
      end
    end
  end
  return true
end

-- True if rows always have the row that they name, and this was seen with many.
local function must_be_there(link)
  local kinds = 0
  for _ in pairs(link.keys or {}) do kinds = kinds + 1 end
  return not link.broken and kinds >= KINDS and link.count >= LINKED
end

--- True if a row may be among others.
---@param rows table<any, any[]>
---@param row any[] { mount, map, key, value }
---@return boolean
function methods:allows(rows, row)
  local maps, name = sorted(rows), row[1] .. '.' .. row[2]
  parts_of(row)
  local is_new = not (maps[name] and maps[name].rows[row.packed])
  for to, known in pairs(self.counts[name] or {}) do
    local count = (maps[to] and #maps[to].list or 0) + (to == name and is_new and 1 or 0)
    if not keeps(known, row.numbers, { count = count }) then return false end
  end
  for at, by_map in pairs(self.links[name] or {}) do
    for to, link in pairs(by_map) do
      local other = not link.broken and maps[to] and maps[to].rows[row.names[at]]
      if not other and row.names[at] and must_be_there(link) then return false end
      if other and not keeps(link.known, row.numbers, other.numbers) then return false end
    end
  end
  for from, by_place in pairs(self.links) do
    for at, by_map in pairs(by_place) do
      local link = by_map[name]
      for _, other in ipairs(link and not link.broken and maps[from] and maps[from].list or {}) do
        if other.names[at] == row.packed and not keeps(link.known, other.numbers, row.numbers) then return false end
      end
    end
  end
  return true
end

---@param maps table<string, true> that have rows, 'kv.rows'; more may come
function relations.new(maps) return setmetatable({ maps = maps, counts = {}, links = {} }, methods) end

return relations
