-- internal/row_history.lua: finds the entries that have changed a row, the newest first.
--
-- The past is a row of stretches, each from one snapshot to the next. A stretch can only be applied forward, so each is replayed whole, the
-- newest one first, and its findings are told before the next one is read.
local changes, machine = require 'internal.native.changes', require 'internal.native.machine'

local row_history = {}

local MANY = 1000 -- changes of the row in one piece of the log

-- Applies a stretch. While most entries change the row, only the last ones count, so the others are noted without their lines.
local function advance_quickly(source, m, from, upto)
  local count, before = 0, from
  return source:advance(m, upto, function(applied)
    local many = changes.count(m) - count > MANY and upto - applied > 2 * (applied - before)
    changes.detail(m, many and 'indexes' or 'lines')
    count, before = changes.count(m), applied
  end)
end

-- Applies a stretch, and notes everything from the entry `first` on.
local function advance_exactly(source, m, row, first, upto)
  local ok, why = source:advance(m, first - 1)
  if not ok then return nil, why end
  changes.watch(m, row)
  return source:advance(m, upto)
end

-- Replays the entries after `start` up to `upto`, on a machine with the state of `start`. -> the last row.keep entries that changed the row,
-- the oldest first, and how many there are in all; or nil, why
local function replay(source, m, start, upto, row)
  changes.watch(m, row)
  local ok, why = advance_quickly(source, m, start.index, upto)
  if not ok then return nil, why end
  local entries, count, whole = changes.take(m), changes.count(m), true
  for _, entry in ipairs(entries) do whole = whole and entry.writes ~= nil end
  if whole then return entries, count end
  local again, wrong = source:load(start)
  if not again then return nil, wrong end
  ok, why = advance_exactly(source, again, row, entries[1].index, upto)
  entries = ok and changes.take(again)
  again:close()
  if not ok then return nil, why end
  return entries, count
end

-- Searches the stretch that ends where `found.first` says, and tells what it has. -> true; or nil, why
local function search(source, m, start, row, found, tell)
  local entries, count = replay(source, m, start, found.first - 1, row)
  if not entries then return nil, count end
  local verified, why = source:verify(m)
  if verified == nil then return nil, why end
  if not found.maps then found.maps, found.exists = changes.maps(m), changes.has_row(m) end
  found.verified, found.saw_map = found.verified or verified or nil, found.saw_map or changes.saw_map(m)
  found.more = count > #entries
  found.first = found.more and entries[1].index or start.index + 1
  for i = #entries, 1, -1 do tell(entries[i]) end
  found.count = found.count + #entries
  return true
end

-- Returns what was found, and why the search has failed. It has not if the node has meanwhile removed all that was left to search.
local function ended(source, found, why)
  local err = source:error()
  if not why or not found.maps or not err or err.code ~= 'NOT_FOUND' then return found, why end
  local reach = source:reach()
  if not reach or reach.first < found.first - 1 or source.base == 0 then return found, why end
  found.reach = reach
  return found
end

-- Calls tell(entry) for the last `limit` entries up to `upto` that changed the row; internal/native/changes.lua describes them.
-- row: { mount, map, keys }. Returns what it has found, also if it fails, and then why:
--   count       entries that were told
--   first       all changes from this entry to `upto` were told
--   more        true: there are older changes, or entries that were not searched because of the limit
--   exists      the row is there after entry `upto`; maps: the names of all maps there; saw_map: the row's map has existed
--   verified    the newest index at which the replay's digest was held against the cluster's
--   reach       as source:reach() says, if the past has become shorter meanwhile
function row_history.find(source, row, upto, limit, tell)
  local found, unread = { count = 0, first = upto + 1, more = false }, nil
  local starts = source.starts
  for at, start in ipairs(starts) do
    if start.index < found.first - 1 or at == #starts and not found.maps and start.index == upto then
      found.more = found.more or found.count == limit
      if found.more then break end
      local m, why = source:load(start) -- if it is damaged, the stretch before it goes further
      unread = not m and (unread or why) or nil
      if m then
        local watched = { mount = row.mount, map = row.map, keys = row.keys, keep = limit - found.count }
        local ok, wrong = machine.silently(search, source, m, start, watched, found, tell)
        m:close()
        if not ok then return ended(source, found, wrong) end
      elseif source:error() and source:error().code ~= 'NOT_FOUND' then break end
    end
  end
  return ended(source, found, unread)
end

return row_history
