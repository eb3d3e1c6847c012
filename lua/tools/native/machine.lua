-- tools/native/machine.lua: a machine in this process (machine/machine.h), for trying a service and for replaying a log.
--
-- Answers and events are MessagePack bytes. An answer is: true, the value; or false, the error map.
local native = require 'tools.native'
local ffi, C = native.ffi, native.C
if jit then jit.off(true, true) end

local machine, methods = {}, {}
methods.__index = methods

local function whole(what, value) return native.whole(what, value, 0, 2 ^ 53) end

local function free_results(results)
  C.mem_free(results.list)
  C.buffer_close(results.bytes)
  C.buffer_close(results.events)
end

-- Takes over a struct machine, which was made with these options.
function machine.wrap(pointer, options)
  return setmetatable({ m = ffi.gc(pointer, C.machine_free), options = options,
    results = ffi.gc(ffi.new 'struct machine_results', free_results) }, methods)
end

-- Makes an empty machine. fields: of struct machine_options.
function machine.make(fields)
  local options = ffi.new('struct machine_options', fields)
  options.hooks = C.machine_tool_hooks()
  return machine.wrap(C.machine_new(options), options)
end

local flags = { copies = C.INSTRUMENT_ROW_COPIES, collect = C.INSTRUMENT_GC_ALWAYS, keep = C.INSTRUMENT_GC_NEVER,
  mixed = C.INSTRUMENT_TABLES_HASHED, roomy = C.INSTRUMENT_TABLES_OVERSIZED, ballast = C.INSTRUMENT_HEAP_FILLED,
  litter = C.INSTRUMENT_HEAP_SCARCE, second_results = C.INSTRUMENT_SECOND_RESULTS }

local UPGRADE = 'upgrade this command (tidelock help upgrading)'

--- Says why this binary cannot run the Lua of a cluster on this runtime. Returns nil if it can.
---@param runtime integer
---@return string?
function machine.refusal(runtime)
  if runtime <= C.RUNTIME_NEWEST then return nil end
  return ('the cluster is on runtime %.0f, and this version knows only up to %d; %s'):format(runtime, C.RUNTIME_NEWEST, UPGRADE)
end

local function why_parked(status) return ffi.string(status.parked_why) .. (status.parked_too_old and '; ' .. UPGRADE or '') end

-- options: runtime, a number of script/language/runtime.h (default: the newest); the flags above (tools/test/instrument.h)
function machine.new(options)
  local instruments = 0
  for name, flag in pairs(flags) do instruments = instruments + (options[name] and flag or 0) end
  return machine.make { instruments = instruments,
    runtime = native.whole('runtime', options.runtime or C.RUNTIME_NEWEST, C.RUNTIME_FIRST, C.RUNTIME_NEWEST) }
end

local function reason(status, why) return why.size > 0 and native.text(why) or ffi.string(C.status_text(status)) end

-- Builds a machine from the file of a snapshot. -> the machine; or nil, why
local function build(disk, name, options, why)
  local made, configuration = ffi.new 'struct machine *[1]', native.buffer()
  local status = C.snapshot_build(disk, name, options, ffi.new 'struct snapshot_progress', made, nil, configuration, why)
  if status ~= C.STATUS_OK then return nil, reason(status, why) end
  return machine.wrap(made[0], options)
end

-- Returns an empty machine; or one from the snapshot at `index` in a node's directory; or nil, why.
function machine.open(directory, index)
  C.log_setup(C.LOG_ERROR, C.LOG_TEXT)
  if not directory then return machine.make {} end
  local disk, why, name = ffi.new 'struct disk *[1]', native.buffer(), ffi.new('char[?]', C.DISK_NAME_MAX)
  C.snapshot_name(name, whole('index', index)) -- may raise an error: before the directory is open
  if C.disk_posix_open(directory, false, false, disk, why) ~= C.STATUS_OK then return nil, native.text(why) end
  local made, wrong = build(disk[0], name, ffi.new 'struct machine_options', why)
  disk[0].free(disk[0])
  return made, wrong
end

-- Calls f(disk, name, why) with the directory and the name of a file. -> true; or nil, why, whether the file is missing
function machine.with_file(path, f)
  local directory, name = path:match '^(.*/)([^/]*)$'
  local disk, why = ffi.new 'struct disk *[1]', native.buffer()
  local status = C.disk_posix_open(directory or '.', false, false, disk, why)
  if status == C.STATUS_OK then
    status = f(disk[0], name or path, why)
    disk[0].free(disk[0])
  end
  if status == C.STATUS_OK then return true end
  return nil, why.size > 0 and native.text(why) or ffi.string(C.status_text(status)), status == C.STATUS_NOT_FOUND
end

local function restore_log(level, ok, ...)
  C.log_set_level(level)
  if not ok then error((...), 0) end
  return ...
end

-- Returns the results of f(...). Meanwhile nothing is logged: made-up calls make services and timers complain.
function machine.silently(f, ...) return restore_log(C.log_set_level(C.LOG_NONE), pcall(f, ...)) end

-- --- callers ---

--- Returns whether a name is an end user's (wire/user.h).
---@param user string?
function machine.is_end_user(user) return type(user) == 'string' and user:find('|', 1, true) ~= nil end

--- Returns a packed error as a node sends it to an end user.
---@param err string
---@return string
function machine.redact(err)
  local out = native.buffer()
  return C.user_redact_error(native.slice(err), out) and native.text(out) or err
end

--- Returns the ticket (wire/entry.h) of a caller, not packed. Raises an error if no request can carry it.
---@param caller { user?: string, claims?: table }
---@param session? table a ticket, whose session, seq and done_below are kept
---@return table? ticket `session`, if the caller has no name
function machine.ticket(caller, session)
  if (caller.user or '') == '' then return session end
  local ticket = { '', 0, 0, caller.user }
  if caller.claims ~= nil and (type(caller.claims) ~= 'table' or next(caller.claims)) then ticket[5], ticket[6] = '', caller.claims end
  if not C.request_read_ticket(native.slice(require 'tidelock.wire'.pack(ticket) or '?'), ffi.new 'struct request') then
    error(("user: must be a string of at most %d bytes, or an end user like 'dev|ann' of at most %d; only an end user has claims, which are "
      .. 'a map of at most %d bytes'):format(C.REQUEST_USER_MAX, C.USER_NAME_MAX, C.USER_CLAIMS_MAX), 0)
  end
  if session then ticket[1], ticket[2], ticket[3] = session[1], session[2], session[3] end
  return ticket
end

-- --- entries and queries ---

-- Returns the first answer; nil: there is none.
local function answer(results)
  if results.count == 0 then return nil end
  local one = results.list[0]
  return one.ok, ffi.string(results.bytes.data + one.offset, one.size)
end

-- Empties the results for the next call.
local function cleared(self)
  local results = self.results
  results.count, results.bytes.size, results.events.size = 0, 0, 0
  return results
end

-- The status is valid until the next call.
local status = ffi.new 'struct machine_status'
local function status_of(self)
  C.machine_get_status(self.m, status)
  return status
end

local function next_index(self) return tonumber(C.machine_applied(self.m)) + 1 end

-- Applies the record of entry `index`.
local function apply(self, record, index)
  local results = cleared(self)
  if C.machine_apply(self.m, record, true, results) ~= index then return nil, why_parked(status_of(self)) end
  return answer(results)
end

-- Applies a record of the log, which must be the next one. Returns the answer; nil: it has none; nil, why: the machine parked.
function methods:apply_record(record)
  local bytes, entry = native.slice(record), ffi.new 'struct entry'
  if C.entry_decode(bytes, entry) ~= C.STATUS_OK or tonumber(entry.index) ~= next_index(self) then
    error('apply_record: wants the next record', 0)
  end
  return apply(self, bytes, tonumber(entry.index))
end

-- Returns the events of the last entry as one list; nil: there are none.
local function events_of(results)
  if results.events.size == 0 then return nil end
  local list, reader, event, count = native.buffer(), ffi.new 'struct pack_reader[1]', ffi.new 'struct slice', 0
  local all = ffi.new('struct slice', { results.events.data, results.events.size })
  reader[0] = C.pack_reader_make(all)
  while reader[0].at < reader[0]['end'] and C.pack_skip(reader, C.PACK_DEPTH_MAX, event) == C.STATUS_OK do count = count + 1 end
  C.pack_array(list, count)
  return native.text(list) .. native.text(all)
end

-- Applies an entry as apply_record does. Returns the events, too.
local entry, record = ffi.new 'struct entry', native.buffer()
function methods:apply(index, term, kind, stamp_ms, payload)
  record.size = 0
  if index ~= next_index(self) then error('apply: wants the next index', 0) end
  entry.index, entry.term, entry.stamp_ms = index, whole('term', term), whole('now', stamp_ms)
  entry.kind, entry.payload = native.whole('kind', kind, 1, C.ENTRY_KINDS - 1), native.slice(payload)
  C.entry_encode(record, entry, 0)
  C.machine_self_calls(self.m).is_answered = true -- no old version has run this entry
  local ok, bytes = apply(self, ffi.new('struct slice', { record.data, record.size }), index)
  return ok, bytes, events_of(self.results)
end

-- Answers a query at now_ms; 0: at the last entry's time. ticket: packed, for the caller
function methods:query(name, args, now_ms, ticket)
  C.machine_ask_for(self.m, native.slice(ticket or ''))
  C.machine_query(self.m, native.slice(name), native.slice(args), whole('now', now_ms), cleared(self))
  return answer(self.results)
end

-- Runs a command, and takes it back. ticket: nil, or a packed [session, seq, done_below].
function methods:try(name, args, ticket, now_ms)
  C.machine_try(self.m, native.slice(name), native.slice(args), native.slice(ticket or ''), whole('now', now_ms), cleared(self))
  return answer(self.results)
end

--- While `on`, what calls write into modules stays.
---@param on boolean
function methods:keep_modules(on) C.machine_keep_modules(self.m, on) end

--- Replaces the value of a row, if it exists, and bypasses the service.
---@param map string MOUNT.MAP, without indexes
---@param key string packed
---@param value string packed, as it is stored
function methods:replace_value(map, key, value) C.machine_replace_value(self.m, native.slice(map), native.slice(key), native.slice(value)) end

-- Says that a later entry, or a part of it, will be skipped.
function methods:note_skip(index, part)
  C.machine_skip_part(self.m, whole('index', index), whole('part', part or 0))
end

-- --- reports ---

function methods:status()
  local s = status_of(self)
  local out = { applied = tonumber(s.applied), now = tonumber(s.now_ms), rows = tonumber(s.rows), bytes = tonumber(s.quota_bytes),
    sessions = tonumber(s.sessions), timers = tonumber(s.timers), timers_failed = tonumber(s.timers_failed), spent = tonumber(s.spent),
    digest = native.hex(s.digest.hi) .. native.hex(s.digest.lo) }
  if s.next_due_ms ~= -1ULL then out.next_due = tonumber(s.next_due_ms) end
  if s.review_due_ms ~= -1ULL then out.review_due = tonumber(s.review_due_ms) end
  if s.migrating or s.sweeping then out.migrating = ffi.string(s.migrating_mount) end
  if s.parked_at > 0 then out.parked = why_parked(s) end
  if s.broken_seal > 0 then out.broken_seal = tonumber(s.broken_seal) end
  return out
end

-- One figure of the status: the whole takes as long as a short command.
function methods:spent()
  C.machine_get_marks(self.m, status)
  return tonumber(status.spent)
end

-- Returns when a timer, a row or a session is due, in ms; nil: none is.
function methods:next_due()
  local due = status_of(self).next_due_ms
  return due ~= -1ULL and tonumber(due) or nil
end

-- Returns the error of the first timer, on_expire or on_session_end that failed in this machine; nil: none failed.
function methods:timer_failure() return native.string(C.machine_timer_failure(self.m)) end

local function packed(pack, m)
  local out = native.buffer()
  pack(m, out)
  return native.text(out)
end

-- Returns what status says of the services.
function methods:info() return packed(C.machine_pack_info, self.m) end
function methods:rows() return packed(C.machine_pack_rows, self.m) end
function methods:indexes() return packed(C.machine_pack_indexes, self.m) end

-- Returns what machine_pack_membership and machine_pack_membership_history write.
function methods:membership()
  return packed(C.machine_pack_membership, self.m), packed(C.machine_pack_membership_history, self.m)
end

-- Returns the warning about the service's code that ran; nil: there is none.
function methods:remark() return native.string(C.machine_take_warning(self.m)) end

-- Returns how a packed answer differs from the `returns` of its command or query; nil: it does not.
-- With a `task`, `name` is its mount, and the answer is a worker's result.
local mismatch = native.buffer()
function methods:answer_mismatch(name, bytes, task)
  mismatch.size = 0
  if C.machine_check_answer(self.m, native.slice(name), task, native.slice(bytes), mismatch) then return nil end
  return name .. (task and '.' .. task or '') .. ': ' .. native.text(mismatch)
end

-- Returns the bytes that the format wrote into a snapshot which is known to be intact.
function machine.format_output(disk, name)
  local reader, section, piece, ended = ffi.new 'struct snapshot_reader *[1]', ffi.new 'uint32_t[1]', ffi.new 'struct slice', ffi.new 'bool[1]'
  local pieces = {}
  assert(C.snapshot_reader_open(disk, name, reader, native.buffer()) == C.STATUS_OK)
  while C.snapshot_reader_next(reader[0], section, piece, ended) == C.STATUS_OK and not ended[0] do
    if section[0] == C.SNAPSHOT_SECTION_SERVICE then pieces[#pieces + 1] = native.text(piece) end
  end
  C.snapshot_reader_close(reader[0])
  return table.concat(pieces)
end

-- Returns a machine that was made from a snapshot of this one, nil, and what the format wrote; or nil, why. format: the bundle of a snapshot
-- format, or nil.
function methods:through(format)
  if status_of(self).parked_at > 0 then error('through: the machine is parked', 0) end
  local disk, why = C.sim_disk_new(1), native.buffer()
  local frozen = C.machine_freeze(self.m)
  local taken = C.snapshot_take(frozen, ffi.new('struct snapshot_options', { format = native.slice(format or '') }), disk, 'snapshot',
    ffi.new 'struct snapshot_progress', ffi.new 'struct snapshot_seal', why)
  C.machine_thaw(self.m, frozen)
  local made, wrong = nil, reason(taken, why)
  if taken == C.STATUS_OK then made, wrong = build(disk, 'snapshot', self.options, why) end
  local output = made and format and machine.format_output(disk, 'snapshot')
  disk.free(disk)
  return made, wrong, output
end

function methods:close()
  C.machine_free(ffi.gc(self.m, nil))
  native.close(self, 'the machine')
end

return machine
