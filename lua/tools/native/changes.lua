-- tools/native/changes.lua: which rows the entries change that a machine applies, and by which line of Lua (tools/replay/changes.h).
--
--   changes.watch(m)                       all rows of services
--   changes.watch(m, { mount = 'kv', map = 'rows', keys = { wire.pack 'a' }, keep = 20 })      some rows, and only the last 20 entries
--   m:apply_record(record)
--   for _, entry in ipairs(changes.take(m)) do ... end
--
-- An entry is { index, stamp, kind, payload, writes }. Its writes are in their order; those that were undone, or left the row as it was, are
-- not among them. A write has:
--   mount, map, key     the key is MessagePack
--   before, after       MessagePack; nil: there is no row
--   before_expires, after_expires     cluster time, of a row with a ttl
--   before_version, after_version     of the module that wrote the row, if the row says it
--   lines               { 'stock.lua:12', 'orders.lua:30' }: the line that wrote, then those that called it; empty: the host wrote
--   code                the text of the first of these lines, or nil
--   call                in a batch: which of its commands wrote, from 1
--   part, part_args     'the timer orders.remind' with its MessagePack arguments, 'on_expire of kv', ...; or nil
--   dropped             true: the row has gone with the watched map
-- Nothing of this alters answers, rows or digests.
local native, wire = require 'tools.native', require 'tidelock.wire'
local ffi, C = native.ffi, native.C
if jit then jit.off(true, true) end

local changes = { KEYS_MAX = C.CHANGES_KEYS_MAX }

local details = { lines = C.CHANGES_LINES, rows = C.CHANGES_ROWS, indexes = C.CHANGES_INDEXES }

-- Says how much is noted from the next entry on. 'lines': everything; a command that changes a watched row may run twice for that. 'rows':
-- no lines, code and calls. 'indexes': entries have no writes, and no payload.
function changes.detail(m, detail) C.machine_set_detail(m.m, details[detail]) end

-- Begins anew. options: mount, map, keys: at most KEYS_MAX; keep: entries (default: as many as fit into 256 MiB); detail (default: 'lines').
-- -> true; nil: one of the keys can be no key
function changes.watch(m, options)
  options = options or {}
  local keys = native.buffer()
  for _, key in ipairs(options.keys or {}) do C.buffer_append(keys, key, #key) end
  local rows = ffi.new('struct changes_rows', { mount = native.slice(options.mount or ''), map = native.slice(options.map or ''),
    keys = { keys.data, keys.size } })
  local good = C.machine_watch_changes(m.m, rows, native.whole('keep', options.keep or 2 ^ 53, 1, 2 ^ 53))
  C.buffer_close(keys)
  if not good then return nil end
  changes.detail(m, options.detail or 'lines')
  return true
end

-- Counts the entries that have changed a watched row since `watch`, also those that were taken or dropped.
function changes.count(m) return tonumber(C.machine_changes_count(m.m)) end

-- True if the watched map has existed since `watch`.
function changes.saw_map(m) return C.machine_changes_saw_map(m.m) end

-- True if one of the watched keys has a row now.
function changes.has_row(m) return C.machine_has_watched_row(m.m) end

-- Returns the watched rows as they are stored now: a MessagePack list of { key, after, after_expires, after_version }, as of a write.
function changes.rows(m)
  local out = native.buffer()
  C.machine_pack_watched_rows(m.m, out)
  return native.text(out)
end

-- Returns the entries since the last call, the oldest first.
function changes.take(m)
  local entries, one = {}, native.buffer()
  while C.machine_take_change(m.m, one) do
    local _, entry = wire.unpack(native.text(one))
    entries[#entries + 1], one.size = entry, 0
  end
  return entries
end

-- Returns the maps of the services as they are now: { 'kv.rows', ... }.
function changes.maps(m)
  local out = native.buffer()
  C.machine_pack_maps(m.m, out)
  return (select(2, wire.unpack(native.text(out))))
end

return changes
