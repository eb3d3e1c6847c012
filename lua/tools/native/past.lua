-- tools/native/past.lua: what tools/replay/past.lua needs of C: checks and applies records, builds machines, and reads a node's directory.
local native, machine, wire = require 'tools.native', require 'tools.native.machine', require 'tidelock.wire'
local ffi, C = native.ffi, native.C
if jit then jit.off(true, true) end

local past = { DIGEST_STEP = C.MACHINE_DIGEST_STEP }

local function whole(what, value) return native.whole(what, value, 0, 2 ^ 53) end

-- Pieces are texts, or slices of an inbox.
local function slice_of(piece) return type(piece) == 'string' and native.slice(piece) or ffi.new('struct slice', piece) end

-- --- answers ---

-- Gathers a large answer of a node in memory that is used again: Lua's texts would copy it a dozen times.
local inbox = {}
inbox.__index = inbox

function past.inbox() return setmetatable({ bytes = native.buffer(), reader = ffi.new 'struct pack_reader[1]' }, inbox) end
function inbox:clear() self.bytes.size = 0 end
function inbox:add(text) C.buffer_append(self.bytes, text, #text) end
function inbox:text() return native.text(self.bytes) end

-- Returns the bytes that answer request `id`, until the inbox changes, and the answer's index. nil: more must come.
-- false: the inbox has something else.
function inbox:answer(id)
  local reader, item = self.reader, ffi.new 'struct pack_item[6]'
  local items = { C.PACK_ARRAY, C.PACK_INT, C.PACK_INT, C.PACK_NIL, C.PACK_BIN, C.PACK_INT } -- [1, id, error, value, index]
  reader[0].at, reader[0]['end'] = self.bytes.data, self.bytes.data + self.bytes.size
  for i, kind in ipairs(items) do
    local status = C.pack_read(reader, item[i - 1])
    if status == C.STATUS_INCOMPLETE then return nil end
    if status ~= C.STATUS_OK or item[i - 1].type ~= kind or i == 1 and item[0].count ~= 5 then return false end
  end
  if item[1].integer ~= 1 or item[2].integer ~= id or reader[0].at ~= reader[0]['end'] then return false end
  return ffi.new('struct slice', item[4].bytes), tonumber(item[5].integer)
end

function past.size(piece) return type(piece) == 'string' and #piece or tonumber(piece.size) end

-- --- records and machines ---

function past.applied(m) return tonumber(C.machine_applied(m.m)) end

-- Whether the machine's runtime is so old that the dialect matters.
function past.has_dialect(m)
  local status = ffi.new 'struct machine_status'
  C.machine_get_status(m.m, status)
  return status.runtime < C.RUNTIME_SEALED
end

function past.set_dialect(m, dialect) C.machine_set_dialect(m.m, dialect) end

-- Returns a machine's digest after a recent entry; nil: it does not know it.
function past.digest_at(m, index)
  local digest = ffi.new 'struct hash128'
  if C.machine_digest_at(m.m, whole('index', index), digest) then return native.hex(digest.hi) .. native.hex(digest.lo) end
end

local function unfit(index)
  return ('entry %.0f is damaged, or is not the successor of the entry before it: ask another node'):format(index)
end

-- Returns the cluster time of the first record, which must be entry `index`.
function past.stamp(records, index)
  local entry = ffi.new 'struct entry'
  if C.entry_decode(native.slice(records), entry) ~= C.STATUS_OK or entry.index ~= index then return nil, unfit(index) end
  return tonumber(entry.stamp_ms)
end

-- Checks records that begin with entry `from`. -> the last index; or nil, why
function past.check(records, from)
  local run = ffi.new('struct entry_run', { last = whole('index', from - 1) })
  if not C.entry_follow(run, native.slice(records), -1ULL) then return nil, unfit(tonumber(run.last) + 1) end
  return tonumber(run.last)
end

--- Lists the seals among records: the entry `at` says that the cluster had `digest` after the entry `index`.
---@param records string
---@return { at: integer, index: integer, digest: string, dialect: integer }[]
function past.seals(records)
  local seals, entry, seal, offset = {}, ffi.new 'struct entry', ffi.new 'struct log_seal', 0
  local rest = native.slice(records)
  while offset < #records and C.entry_decode(rest, entry) == C.STATUS_OK do
    if C.log_seal_read(entry, seal) then
      local digest = native.hex(seal.digest.hi) .. native.hex(seal.digest.lo)
      seals[#seals + 1] = { dialect = tonumber(C.dialect_of_fingerprint(seal.fingerprint)),
        at = tonumber(entry.index), index = tonumber(seal.index), digest = digest }
    end
    rest.data, rest.size, offset = rest.data + entry.size, rest.size - entry.size, offset + entry.size
  end
  return seals
end

-- Checks the records that follow a machine's last entry, and applies those up to `upto`. -> the last index applied; or nil, why
function past.apply(m, records, upto)
  local run = ffi.new('struct entry_run', { last = C.machine_applied(m.m), chain = C.machine_chain(m.m), chained = true })
  local bytes, results = slice_of(records), m.results
  if not C.entry_follow(run, bytes, whole('index', upto)) then return nil, unfit(tonumber(run.last) + 1) end
  bytes.size, results.count, results.bytes.size, results.events.size = run.bytes, 0, 0, 0
  local applied = tonumber(C.machine_apply(m.m, bytes, false, results))
  if applied == tonumber(run.last) then return applied end
  return nil, ('entry %.0f cannot be applied here: %s'):format(applied + 1, m:status().parked or '')
end

-- --- snapshots ---

local function build(disk, name, index, fields)
  local options, made, why = ffi.new('struct machine_options', fields), ffi.new 'struct machine *[1]', native.buffer()
  local status = machine.silently(C.snapshot_build, disk, name, options, ffi.new 'struct snapshot_progress', made, nil, native.buffer(), why)
  if status ~= C.STATUS_OK then return nil, why.size > 0 and native.text(why) or ffi.string(C.status_text(status)) end
  local m = machine.wrap(made[0], options)
  if past.applied(m) == index then return m end
  m:close()
  return nil, ('the snapshot of entry %.0f holds another state'):format(index)
end

local function snapshot_name(index, name_of)
  local name = ffi.new('char[?]', C.DISK_NAME_MAX)
  name_of(name, whole('index', index))
  return name
end

-- Returns { stamp, digest } of a snapshot, from the first bytes of its file.
function past.snapshot_head(front)
  local disk, reader, head = C.disk_of_bytes(native.slice(front)), ffi.new 'struct snapshot_reader *[1]', ffi.new 'struct snapshot_head'
  local status = C.snapshot_reader_open(disk, 'snapshot', reader, native.buffer())
  if status == C.STATUS_OK then
    status = C.snapshot_head_unpack(C.snapshot_reader_head(reader[0]), head)
    C.snapshot_reader_close(reader[0])
  end
  disk.free(disk)
  if status == C.STATUS_UNSUPPORTED then return nil, 'a snapshot was written by a newer version; upgrade this command' end
  if status ~= C.STATUS_OK then return nil, 'the head of a snapshot is damaged: ask another node' end
  return { stamp = tonumber(head.stamp_ms), digest = native.hex(head.digest.hi) .. native.hex(head.digest.lo) }
end

-- Gathers the pieces of a snapshot's file in memory. file:add(piece); file:build(index, options) -> a machine; or nil, why
function past.snapshot_file()
  local file, bytes = {}, native.buffer()
  function file.add(_, piece) C.buffer_append(bytes, slice_of(piece).data, past.size(piece)) end
  function file.build(_, index, options)
    local disk = C.disk_of_bytes(ffi.new('struct slice', { bytes.data, bytes.size }))
    local m, why = build(disk, snapshot_name(index, C.snapshot_name), index, options)
    disk.free(disk)
    C.buffer_close(bytes)
    return m, why
  end
  return file
end

--- Applies an entry DEPLOY that is in no log, with the term and the time of the machine's last entry.
---@param m table a machine
---@param payload string
---@return boolean? ok, string? why
function past.deploy(m, payload)
  local frozen = C.machine_freeze(m.m)
  local term = tonumber(C.machine_frozen_head(frozen).term)
  C.machine_thaw(m.m, frozen)
  local ok, answer = machine.silently(m.apply, m, past.applied(m) + 1, term, C.ENTRY_DEPLOY, m:status().now, payload)
  return ok, ok == false and select(2, wire.unpack(answer)).message or answer
end

--- Takes a snapshot of a machine in memory, and gives it to `write` piece by piece.
---@param m table a machine
---@param write fun(piece: string)
---@return integer? term of the machine's last entry, string? why there is no snapshot, or why it has the default format
function past.write_snapshot(m, write)
  local disk, why, piece, frozen = C.sim_disk_new(1), native.buffer(), native.buffer(), C.machine_freeze(m.m)
  local term, offset = tonumber(C.machine_frozen_head(frozen).term), 0
  local failure = ffi.new 'struct format_failure'
  local status = C.snapshot_take_or_default(frozen, ffi.new 'struct snapshot_options', disk, 'snapshot',
    ffi.new 'struct snapshot_progress', ffi.new 'struct snapshot_seal', failure, why)
  C.machine_thaw(m.m, frozen)
  while status == C.STATUS_OK do
    piece.size = 0
    status = C.snapshot_read_piece(disk, 'snapshot', offset, 1024 * 1024, piece)
    if piece.size == 0 then break end
    offset = offset + tonumber(piece.size)
    write(native.text(piece))
  end
  disk.free(disk)
  if status == C.STATUS_OK then return term, failure.status ~= C.STATUS_OK and ffi.string(failure.why) or nil end
  return nil, why.size > 0 and native.text(why) or ffi.string(C.status_text(status))
end

-- --- a directory: the same methods as tools/replay/past_node.lua ---

local directory = {}
directory.__index = directory

function past.directory(path)
  local disk, why = ffi.new 'struct disk *[1]', native.buffer()
  if C.disk_posix_open(path, false, false, disk, why) ~= C.STATUS_OK then return nil, native.text(why) end
  return setmetatable({ path = path, disk = disk[0], skips = {} }, directory)
end

function directory:close()
  if self.reader then C.past_reader_free(self.reader) end
  if self.disk then self.disk.free(self.disk) end
  self.reader, self.disk = nil, nil
end

-- Says why a directory has no log. Returns nil if no node has been there.
local function why_no_log(path)
  local function go_on() return true end
  local ok, walked, reason = require 'tidelock.node'.walk_log(path, go_on, go_on)
  if not ok then return reason ~= 'empty' and walked or nil end
  return walked.restored and 'tidelock restore or recover made this directory, and it has no log yet: start its node, then ask again'
    or "this node has no log yet: it begins one when its cluster forms"
end

-- True if the node has mended its log by making it shorter, and a leader has yet to send the rest.
local function owes_entries(disk)
  local identity = ffi.new 'struct identity'
  return C.identity_load(disk, identity, native.buffer()) == C.STATUS_OK and identity.owed.term ~= 0
end

-- Reads the directory once: what a running node writes later is not seen. Refuses a log that has lost its end, unless its node knows that.
function directory:list()
  if self.listed then return self.listed end
  local out, why = native.buffer(), native.buffer()
  self.reader = self.reader or C.past_reader_new()
  local owes, noted = owes_entries(self.disk), ffi.new 'struct committed_entry' -- before the survey: a running node goes on in all files
  if C.committed_load(self.disk, noted) ~= C.STATUS_OK then return nil, self.path .. ': ' .. ffi.string(self.disk.error(self.disk)) end
  local status = C.past_reader_survey(self.reader, self.disk, out, why)
  if status ~= C.STATUS_OK then
    return nil, self.path .. ': ' .. (status == C.STATUS_NOT_FOUND and why_no_log(self.path) or native.text(why))
  end
  local list = select(2, wire.unpack(native.text(out)))
  if list.last < noted.index and not owes then
    return nil, ('%s: the log ends with entry %.0f, and file committed says that it had entry %.0f: ask another node')
      :format(self.path, list.last, tonumber(noted.index))
  end
  for _, snapshot in ipairs(list.snapshots) do -- no damage: the node may have got it from its leader, or taken it since the survey
    if snapshot[1] > list.last then
      list.warning = ('the log here ends with entry %.0f, and a snapshot beside it has later entries'):format(list.last)
    end
  end
  if owes then
    list.warning = ('the log here ends with entry %.0f, and this node may have lost later entries: ask another node'):format(list.last)
  end
  self.listed, self.searched = list, list.last
  return list
end

function directory:records(from, bytes)
  if from > self.listed.last then return '' end
  local out, why = native.buffer(), native.buffer()
  local status = C.past_reader_records(self.reader, self.disk, native.whole('index', from, 1, 2 ^ 53), bytes, out, why)
  local records = native.text(out)
  C.buffer_close(out)
  if status ~= C.STATUS_OK then return nil, self.path .. ': ' .. native.text(why) end
  return records
end

function directory.wait() return false end
function directory.digest() return false end

function directory:snapshot_front(index)
  local out = native.buffer()
  if C.past_read_snapshot(self.disk, index, 0, 64 * 1024, out) ~= C.STATUS_OK then return nil, ffi.string(self.disk.error(self.disk)) end
  return native.text(out)
end

function directory:load(start, options)
  local is_kept = C.snapshot_read_piece(self.disk, snapshot_name(start.index, C.snapshot_name), 0, 1, native.buffer()) == C.STATUS_NOT_FOUND
  return build(self.disk, snapshot_name(start.index, is_kept and C.past_snapshot_name or C.snapshot_name), start.index, options)
end

-- Looks for entries SKIP among the records after `after`, each of them once.
function directory:skipped(after)
  local run, found = ffi.new('struct entry_run', { last = after }), native.buffer()
  while run.last < self.searched do
    local records, why = self:records(tonumber(run.last) + 1, 1024 * 1024)
    if not records then return nil, why end
    run.skips = found
    if not C.entry_follow(run, native.slice(records), self.searched) then return nil, unfit(tonumber(run.last) + 1) end
  end
  self.searched = math.min(self.searched, after)
  local rest = native.text(found)
  while rest ~= '' do
    local ok, one, behind = wire.unpack_first(rest)
    if not ok then break end
    if type(one) == 'table' and type(one[1]) == 'number' then self.skips[#self.skips + 1] = one end
    rest = behind
  end
  return self.skips
end

return past
