-- internal/row_history.lua: finds the entries that have changed a row, the newest first.
--
-- The past is a row of stretches, each from one snapshot to the next. A stretch can only be applied forward, so each is replayed whole, the
-- newest one first, and its findings are told as soon as those of the newer ones were.
--
-- Copies of this process replay the next long stretches side by side. They only save time: if one fails, this process does its stretch.
local changes, machine = require 'internal.native.changes', require 'internal.native.machine'
local past, sys, wire = require 'internal.past', require 'tidelock.sys', require 'tidelock.wire'

local row_history = {}

local MANY = 1000 -- changes of the row in one piece of the log
local COPIES_MAX = 3 -- at a time: a node serves four readers
local LONG_ENTRIES, SMALL_BYTES = 20000, 32 * 1024 * 1024 -- a copy gets a stretch of at least so many, between snapshots of at most so many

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

local function examine(source, m, start, upto, row)
  local entries, count = replay(source, m, start, upto, row)
  if not entries then return nil, count end
  local verified, why = source:verify(m)
  if verified == nil then return nil, why end
  return { entries = entries, count = count, verified = verified, maps = changes.maps(m), exists = changes.has_row(m),
    saw_map = changes.saw_map(m) }
end

-- Searches the entries after `start` up to `upto`. -> what `examine` says; or nil, why, true if it was the snapshot that could not be had
local function search(source, start, upto, row)
  local m, unread = source:load(start)
  if not m then return nil, unread, true end
  local stretch, why = machine.silently(examine, source, m, start, upto, row)
  m:close()
  return stretch, why
end

-- Has copies search the stretch of starts[at], which ends at `upto`, and the next ones. copies: { pid, pipe, upto } by the place of the start
local function start_copies(copies, starts, at, upto, row, connect)
  local most = math.min(sys.cores(), COPIES_MAX)
  for place = at, most > 1 and #starts > 1 and math.min(at + most - 1, #starts) or 0 do
    local start, last = starts[place], place == at and upto or starts[place - 1].index
    local small = math.max(start.bytes, (starts[place - 1] or start).bytes) <= SMALL_BYTES
    if not small then break end
    if not copies[place] and last - start.index >= LONG_ENTRIES then
      local pid, pipe = sys.fork(function()
        return wire.pack((assert(search(assert(past.open { client = connect() }), start, last, row))))
      end)
      copies[place] = pid and { pid = pid, pipe = pipe, upto = last }
    end
  end
end

-- Ends a copy. Returns what it has found, if its stretch ends at `upto`; nil: it has failed, or is of no use.
local function end_copy(copies, place, upto)
  local copy = copies[place]
  if not copy then return nil end
  copies[place] = nil
  if copy.upto ~= upto then sys.kill(copy.pid, 'KILL') end
  local packed = sys.drain(copy.pipe)
  if sys.wait(copy.pid, true) ~= 0 or copy.upto ~= upto then return nil end
  local ok, stretch = wire.unpack(packed)
  return ok and stretch or nil
end

-- Tells the last entries of a stretch, at most `most`.
local function take(found, start, stretch, most, tell)
  local entries = stretch.entries
  local told = math.min(#entries, most)
  if not found.maps then found.maps, found.exists = stretch.maps, stretch.exists end
  found.verified, found.saw_map = found.verified or stretch.verified or nil, found.saw_map or stretch.saw_map
  found.more = stretch.count > told
  found.first = found.more and entries[#entries - told + 1].index or start.index + 1
  for i = #entries, #entries - told + 1, -1 do tell(entries[i]) end
  found.count = found.count + told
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
-- row: { mount, map, keys }. connect(), if given, makes a new client of the cluster, for a copy of this process.
-- Returns what it has found, also if it fails, and then why:
--   count       entries that were told
--   first       all changes from this entry to `upto` were told
--   more        true: there are older changes, or entries that were not searched because of the limit
--   exists      the row is there after entry `upto`; maps: the names of all maps there; saw_map: the row's map has existed
--   verified    the newest index at which the replay's digest was held against the cluster's
--   reach       as source:reach() says, if the past has become shorter meanwhile
function row_history.find(source, row, upto, limit, tell, connect)
  local found, why = { count = 0, first = upto + 1, more = false }, nil
  local starts, copies = source.starts, {}
  for at, start in ipairs(starts) do
    local last = found.first - 1
    if start.index < last or at == #starts and not found.maps and start.index == upto then
      found.more = found.more or found.count == limit
      if found.more then break end
      local watched = { mount = row.mount, map = row.map, keys = row.keys, keep = limit - found.count }
      if connect then start_copies(copies, starts, at, last, watched, connect) end
      local stretch, wrong, unread = end_copy(copies, at, last), nil, nil
      if not stretch then stretch, wrong, unread = search(source, start, last, watched) end
      if stretch then take(found, start, stretch, watched.keep, tell) end
      why = unread and why or wrong
      local err = unread and source:error() -- if a snapshot is damaged or gone, the stretch before it goes further
      if not stretch and (not unread or err and err.code ~= 'NOT_FOUND') then break end
    end
  end
  for place in pairs(copies) do end_copy(copies, place) end
  return ended(source, found, why)
end

return row_history
