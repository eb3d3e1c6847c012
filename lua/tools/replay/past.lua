-- tools/replay/past.lua: the past of a cluster: its committed entries, and the state after any of them.
--
--   local source, why = past.open { client = client }      a live cluster; or { data = DIR }, a node's directory
--   local m, why = source:machine_at(4711)
--
-- A source fetches a snapshot and the records after it, and applies them in this process. It checks the crc and the chain of each record,
-- and holds the digest against the node's where that still knows it. Which rows an entry changed: tools/native/changes.lua.
-- All functions return nil, why when they fail; source:error() is then the error of the cluster, if it gave one. A third result,
-- 'expired', means that the archive no longer reaches back so far.
local native, node_files = require 'tools.native.past', require 'tools.replay.past_node'
local machine, stamp_search = require 'tools.native.machine', require 'tools.replay.stamp_search'
local dialect = require 'tools.old.dialect'

local past, methods = {}, {}
methods.__index = methods

local PIECE_BYTES, POLL_MS = 1024 * 1024, 20

-- Asks again how far the past reaches. self.base: the entries after it can be read. self.starts: where a replay can begin, the newest first:
-- { index, bytes } of snapshots, and index 0 for the empty state. self.warning: a sentence, if the node may lack acknowledged entries.
function methods:refresh()
  local list, why = self.files:list()
  if not list then return nil, why end
  local starts = {}
  for _, one in ipairs(list.snapshots) do
    if one[1] >= list.base and one[1] <= list.last then starts[#starts + 1] = { index = one[1], bytes = one[2] } end
  end
  if list.base == 0 then starts[#starts + 1] = { index = 0, bytes = 0 } end
  if not starts[1] then return nil, 'there is no snapshot from which the log continues (tidelock help repair)' end
  table.sort(starts, function(a, b) return a.index > b.index end)
  self.starts, self.base, self.last, self.node, self.warning = starts, list.base, list.last, list.node, list.warning
  return true
end

-- from: { client = a client of tidelock/client.lua, which stays the caller's, tell } or { data = DIR }. tell(sentence), if given, hears when
-- the source goes on with another node.
function past.open(from)
  local files, why
  if from.data then files, why = native.directory(from.data) else files = node_files.new(from.client, from.tell) end
  if not files then return nil, why end
  local self = setmetatable({ files = files }, methods)
  local ok, wrong = self:refresh()
  if ok then return self end
  files:close()
  return nil, wrong, files.error
end

function methods:close() self.files:close() end

-- Returns the cluster's error behind the last failure; nil: it was not the cluster's.
function methods:error() return self.files.error end

-- True if the source has gone on with another node since the last refresh. That node may have other snapshots.
function methods:has_moved() return self.node ~= nil and self.files:has_moved() end

local function snapshot_head(self, index)
  local front, why = self.files:snapshot_front(index)
  if not front then return nil, why end
  return native.snapshot_head(front)
end

-- Returns the cluster time of an entry in ms.
function methods:stamp_of(index)
  if index == 0 then return 0 end
  if index <= self.base then
    local head, why = snapshot_head(self, index)
    return head and head.stamp, why
  end
  local records, why = self.files:records(index, 1)
  if not records then return nil, why end
  local stamp, wrong = native.stamp(records, index)
  if stamp == 0 and index < self.last then return self:stamp_of(index + 1) end -- the entry that forms a cluster has no time
  return stamp, wrong
end

-- -> { first, first_ms, last, last_ms }: the earliest and the latest index whose state can be made, as of now
function methods:reach()
  local ok, why = self:refresh()
  if not ok then return nil, why end
  local reach = { last = self.last }
  for i = #self.starts, 1, -1 do -- an old file may be damaged, or have gone this moment
    reach.first = math.min(math.max(self.starts[i].index, 1), self.last)
    reach.first_ms, why = self:stamp_of(reach.first)
    if reach.first_ms then break end
  end
  if reach.first_ms then reach.last_ms, why = self:stamp_of(reach.last) end
  if not reach.last_ms then return nil, why end
  return reach
end

-- Shows a cluster time: '2026-12-25T10:00:00.000Z'.
past.time_text = require 'internal.time_text'

-- Returns the last entry stamped at or before this cluster time.
function methods:index_at(ms)
  local reach, why = self:reach()
  if not reach then return nil, why end
  if ms >= reach.last_ms then return reach.last end
  local found, failure = stamp_search(function(index) return self:stamp_of(index) end, ms, reach.first, reach.last, reach.last_ms)
  if found or failure then return found, failure end
  return nil, ('%s is too long ago: the past begins at %s, with entry %.0f (tidelock help debugging)'):format(past.time_text(math.max(ms, 0)),
    past.time_text(reach.first_ms), reach.first), 'expired'
end

-- Returns whole records from index `from` on, about 1 MiB at most, and the last index in them. If there are none yet, waits up to wait_ms;
-- then it returns '', from - 1. Checks each crc, and that each record follows the one before it.
function methods:records(from, wait_ms)
  for _ = 0, (wait_ms or 0) / POLL_MS do
    local records, why = self.files:records(from, PIECE_BYTES)
    if not records then return nil, why end
    if records ~= '' then
      local last, wrong = native.check(records, from)
      if not last then return nil, wrong end
      return records, last
    end
    if not wait_ms or wait_ms == 0 or not self.files:wait(math.min(POLL_MS, wait_ms)) then break end
  end
  return '', from - 1
end

-- Counts the seals among the entries from `first` to `last`.
function methods:count_seals(first, last)
  local count = 0
  while first <= last do
    local records, upto = self:records(first)
    if not records then return nil, upto end
    if records == '' then break end
    for _, seal in ipairs(native.seals(records)) do count = count + (seal.at <= last and 1 or 0) end
    first = upto + 1
  end
  return count
end

-- Tells a machine of the entries ahead of it that an operator had skipped. A machine that has parked at such an entry goes on.
function methods:prepare(m)
  local skipped, why = self.files:skipped(native.applied(m))
  if not skipped then return nil, why end
  for _, one in ipairs(skipped) do m:note_skip(one[1], one[2]) end
  return true
end

local function load(self, start, options)
  local m, why
  if start.index == 0 then m = machine.make(options or {}) else m, why = self.files:load(start, options or {}) end
  if not m then return nil, why end
  local ok, wrong = self:prepare(m)
  if ok then return m end
  m:close()
  return nil, wrong
end

-- Returns a machine with the state of one of self.starts.
function methods:load(start, options)
  local m, why = load(self, start, options)
  if not m or not native.has_dialect(m) then return m, why end
  local found
  found, why = dialect.find(self, start.index, function() return load(self, start) end)
  if found then
    native.set_dialect(m, found)
    return m
  end
  m:close()
  return nil, why
end

-- Applies the entries up to `index` to a machine, without answers. after_piece(applied), if given, is called between two pieces.
function methods:advance(m, index, after_piece)
  local applied = native.applied(m)
  while applied < index do
    local records, why = self.files:records(applied + 1, PIECE_BYTES, index)
    if not records then return nil, why end
    if native.size(records) == 0 then return nil, ('entry %.0f is not there yet'):format(applied + 1) end
    applied, why = native.apply(m, records, index)
    if not applied then return nil, why end
    if after_piece then after_piece(applied) end
  end
  return true
end

-- Returns the cluster's digest after an entry: the node's, or that of a snapshot. false: neither can say
local function digest_of(self, index)
  local digest, why = self.files:digest(index)
  for _, start in ipairs(digest == false and index > 0 and self.starts or {}) do
    if start.index == index then return (snapshot_head(self, index) or {}).digest or false end
  end
  return digest, why
end

function past.contradicts_seal(index)
  return ('the replay up to entry %.0f differs from what the cluster acknowledged: use the build of tidelock that wrote the log '
    .. '(tidelock help repair)'):format(index)
end

-- Returns a sentence if a machine's state contradicts a seal. A seal comes after the state that it describes, and a directory has no node
-- to ask for a digest, so there the next seals count too.
function methods:broken_seal(m)
  local broken = m:status().broken_seal
  for _, seal in ipairs(native.seals(not self.node and self:records(native.applied(m) + 1) or '')) do
    if not broken and (native.digest_at(m, seal.index) or seal.digest) ~= seal.digest then broken = seal.index end
  end
  return broken and past.contradicts_seal(broken)
end

-- Holds a machine's digest against the cluster's: at the machine's last entry, or else at the last multiple of 256, which a node remembers
-- for a million entries. -> the index at which they are equal; false: the cluster cannot say; or nil, why: they differ
function methods:verify(m)
  local applied, broken = native.applied(m), self:broken_seal(m)
  if broken then return nil, broken end
  for _, index in ipairs { applied, applied - applied % native.DIGEST_STEP } do
    local here = native.digest_at(m, index)
    local there, why = false, nil
    if here then there, why = digest_of(self, index) end
    if there == nil then return nil, why end
    if there == here then return index end
    if there then return nil, past.differs(index, here, there) end
  end
  return false
end

function past.differs(index, here, there)
  return ('the replay has the digest %s after entry %.0f, and the cluster had %s: use the version of tidelock that the nodes run, '
    .. 'and look for a parked node in tidelock status'):format(here, index, there)
end

-- Returns a machine with the state after this entry, and what `verify` says of it. options: fields of struct machine_options
function methods:machine_at(index, options)
  local ok, why = self:refresh()
  if not ok then return nil, why end
  if index > self.last then return nil, ('there is no entry %.0f yet: the last one is %.0f'):format(index, self.last) end
  local m
  for _, start in ipairs(self.starts) do -- if a snapshot is damaged, an older one does
    if start.index <= index then
      local made, wrong = self:load(start, options)
      m, why = made, why or wrong
      if m or self.files.error and self.files.error.code ~= 'NOT_FOUND' then break end
    end
  end
  if not m then
    return nil, why or ('entry %.0f is too long ago: the past begins with entry %.0f (tidelock help debugging)')
      :format(index, self.starts[#self.starts].index), not why and 'expired' or nil
  end
  local verified
  ok, why = machine.silently(self.advance, self, m, index)
  if ok then verified, why = self:verify(m) end
  if verified ~= nil then return m, verified end
  m:close()
  return nil, why
end

past.parse_moment = require 'tools.replay.moment'

return past
