-- tools/replay/row_history.lua: finds the entries that have changed a row, the newest first.
--
-- The past is a row of stretches, each from one snapshot to the next. A stretch can only be applied forward, so each is replayed whole, the
-- newest one first, and its findings are told as soon as those of the newer ones were.
--
-- So an old change is told late: any newer stretch may have changed the row, and changed it back. Meanwhile a scout finds the change that
-- has lasted. It looks at the row in the snapshots alone, and replays only the newest stretch at whose ends the row differs.
--
-- Copies of this process replay the next long stretches side by side. They only save time: if one fails, this process does its stretch.
local changes, machine = require 'tools.native.changes', require 'tools.native.machine'
local past, sys, wire = require 'tools.replay.past', require 'tidelock.sys', require 'tidelock.wire'

local row_history = {}

local MANY = 1000 -- changes of the row in one piece of the log
local NODES_MAX = 9 -- whose snapshots one search tries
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
    saw_map = changes.saw_map(m), rows = changes.rows(m) }
end

-- Searches the entries after `start` up to `upto`. -> what `examine` says; or nil, why, true if it was the snapshot that could not be had
local function search(source, start, upto, row)
  local m, unread = source:load(start)
  if not m then return nil, unread, true end
  local stretch, why = machine.silently(examine, source, m, start, upto, row)
  m:close()
  return stretch, why
end

-- Goes back through the snapshots from starts[at] on, while they have the same row. -> { place, stretch }: the snapshot of starts[place] is
-- the oldest of these, and `stretch` is what `examine` says of the entries before it, if the row differs at their beginning
local function scout(source, starts, at, row)
  local rows
  for place = at, #starts do
    local m = starts[place].bytes <= SMALL_BYTES and source:load(starts[place])
    if not m then return { place = math.max(at, place - 1) } end
    changes.watch(m, row)
    rows = rows or changes.rows(m)
    local differs = changes.rows(m) ~= rows
    local stretch = differs and machine.silently(examine, source, m, starts[place], starts[place - 1].index, row) or nil
    m:close()
    if differs then return { place = place - 1, stretch = stretch } end
  end
  return { place = #starts }
end

-- --- copies ---

-- Has a copy of this process call work(source), with a source of its own. -> { pid, pipe }; nil: there is no copy
local function start_copy(connect, work)
  local pid, pipe = sys.fork(function() return wire.pack((assert(work(assert(past.open { client = connect() }))))) end)
  return pid and { pid = pid, pipe = pipe }
end

-- Waits for a copy, or ends it if it is not `wanted`. -> what its work returned; nil: it has failed, or is not wanted
local function end_copy(copy, wanted)
  if not copy or not copy.pid then return wanted and copy and copy.result or nil end
  if not wanted then sys.kill(copy.pid, 'KILL') end
  local packed = sys.drain(copy.pipe)
  if sys.wait(copy.pid, true) ~= 0 or not wanted then return nil end
  local ok, result = wire.unpack(packed)
  return ok and result or nil
end

-- Has copies search the stretch of starts[at], which ends at `upto`, and the next ones.
local function start_copies(run, at, upto, row)
  local starts, free = run.starts, run.cores - (run.scout and 1 or 0)
  for place = at, run.cores > 1 and #starts > 1 and #starts or 0 do
    local start, last = starts[place], place == at and upto or starts[place - 1].index
    if free == 0 or math.max(start.bytes, (starts[place - 1] or start).bytes) > SMALL_BYTES then break end
    if not run.copies[place] and last - start.index >= LONG_ENTRIES then
      run.copies[place] = start_copy(run.connect, function(source) return search(source, start, last, row) end)
      if run.copies[place] then run.copies[place].upto = last end
    end
    if not run.copies[place] or run.copies[place].pid then free = free - 1 end
  end
end

-- Searches the stretch of starts[at], or takes what a copy has found there. Returns what `search` does.
local function stretch_at(run, at, upto, row)
  start_copies(run, at, upto, row)
  local copy = run.copies[at]
  run.copies[at] = nil
  local stretch = end_copy(copy, copy and copy.upto == upto)
  if stretch then return stretch end
  return search(run.source, run.starts[at], upto, row)
end

-- --- the change that has lasted ---

-- Whether a scout from starts[at] on can save the user a long wait.
local function is_worth_scouting(starts, at)
  return at + 2 <= #starts and starts[at].index - starts[#starts - 1].index >= LONG_ENTRIES and starts[at].bytes <= SMALL_BYTES
end

-- Waits for the scout, or does its work, once the stretch of starts[at] is searched. Keeps the stretch that it has replayed.
local function hear_scout(run, at, row)
  local starts = run.starts
  if run.scout then start_copies(run, at + 1, starts[at].index, row) end
  local heard = end_copy(run.scout, true) or scout(run.source, starts, at, row)
  run.scout = nil
  if heard.stretch then
    end_copy(run.copies[heard.place + 1], false)
    run.copies[heard.place + 1] = { upto = starts[heard.place].index, result = heard.stretch }
  end
  return heard
end

-- Tells what is known of a row that the stretch of starts[at] has not changed.
local function tell_ahead(run, at, stretch, row, ahead)
  local starts = run.starts
  ahead { rows = select(2, wire.unpack(stretch.rows)), since = starts[at].index }
  local heard = hear_scout(run, at, row)
  local entries = heard.stretch and heard.stretch.entries or {}
  if heard.place > at then ahead { entry = entries[#entries], first = starts[heard.place].index + 1, last = starts[at].index } end
end

-- --- the search ---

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

-- Searches on before found.first, from the snapshots that the source knows. -> why it has failed; nil: it has not
local function search_starts(source, found, row, upto, limit, tell, connect, ahead)
  local why
  local starts = source.starts
  local run = { source = source, starts = starts, copies = {}, connect = connect, cores = connect and math.min(sys.cores(), COPIES_MAX) or 1 }
  for at, start in ipairs(starts) do
    local last = found.first - 1
    if start.index < last or at == #starts and not found.maps and start.index == upto then
      found.more = found.more or found.count == limit
      if found.more then break end
      local watched = { mount = row.mount, map = row.map, keys = row.keys, keep = limit - found.count }
      local scouts = ahead and last == upto and is_worth_scouting(starts, at)
      if scouts and run.cores > 1 then run.scout = start_copy(connect, function(own) return scout(own, starts, at, watched) end) end
      local stretch, wrong, unread = stretch_at(run, at, last, watched)
      if stretch then take(found, start, stretch, watched.keep, tell) end
      if scouts and stretch and found.count == 0 and found.saw_map then tell_ahead(run, at, stretch, watched, ahead)
      elseif run.scout and stretch and found.count < limit then hear_scout(run, at, watched) end
      run.scout = end_copy(run.scout, false)
      why = unread and why or wrong
      local err = unread and source:error() -- if a snapshot is damaged or gone, the stretch before it goes further
      if not stretch and (not unread or err and err.code ~= 'NOT_FOUND') then break end
    end
  end
  for _, copy in pairs(run.copies) do end_copy(copy, false) end
  return why
end

-- Calls tell(entry) for the last `limit` entries up to `upto` that changed the row; tools/native/changes.lua describes them.
-- row: { mount, map, keys }. connect(), if given, makes a new client of the cluster, for a copy of this process.
-- ahead(news), if given, hears what is known before the first entry is told, if that takes long. There are two kinds of news, in this order:
--   { rows, since }           the rows after `upto`, as changes.rows lists them; no entry after `since` has changed them
--   { entry, first, last }    `entry` made them so, and each later snapshot has them; only the entries `first` to `last` may have changed
--                             them and changed them back. No `entry`: the snapshots have them from `first` - 1 on
-- Returns what it has found, also if it fails, and then why:
--   count       entries that were told
--   first       all changes from this entry to `upto` were told
--   more        true: there are older changes, or entries that were not searched because of the limit
--   exists      the row is there after entry `upto`; maps: the names of all maps there; saw_map: the row's map has existed
--   verified    the newest index at which the replay's digest was held against the cluster's
--   reach       as source:reach() says, if the past has become shorter meanwhile
function row_history.find(source, row, upto, limit, tell, connect, ahead)
  local found, why = { count = 0, first = upto + 1, more = false }, nil
  for _ = 1, NODES_MAX do
    why = search_starts(source, found, row, upto, limit, tell, connect, ahead)
    if not why or not source:has_moved() or not source:refresh() then break end
    ahead = nil
    if found.first - 1 <= source.starts[#source.starts].index then break end -- this node's past ends here
  end
  return ended(source, found, why)
end

return row_history
