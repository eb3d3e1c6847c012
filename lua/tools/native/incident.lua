-- tools/native/incident.lua: what writing and playing an incident needs of C (tools/sim/cluster/steering.h).
--
-- `w` is a world of tools/native/world.lua, `m` a machine of tools/native/machine.lua. Nodes are named by their ids in the world.
local native, wire = require 'tools.native', require 'tidelock.wire'
local ffi, C, whole = native.ffi, native.C, native.whole
if jit then jit.off(true, true) end

local incident = {}

local STATE, STEPS = 'state.snapshot', 'commands'
-- The simulator's checks need memory for each index from 1 on. So the entries of a state that is further get lower numbers.
local INDEX_MAX, INDEX_STEP = 200000, 1

local function unpacked(pack, ...)
  local out, values = native.buffer(), { ... }
  values[#values + 1] = out
  pack(unpack(values))
  return out.size > 0 and select(2, assert(wire.unpack(native.text(out)))) or nil
end

-- --- files ---

-- Calls f(disk, why) with a directory. f returns a status. -> true; nil, why
local function in_directory(directory, f)
  local disk, why = ffi.new 'struct disk *[1]', native.buffer()
  if C.disk_posix_open(directory, false, false, disk, why) ~= C.STATUS_OK then return nil, native.text(why) end
  local status = f(disk[0], why)
  disk[0].free(disk[0])
  if status == C.STATUS_OK then return true end
  return nil, ('%s: %s'):format(directory, why.size > 0 and native.text(why) or ffi.string(C.status_text(status)))
end

-- Writes the state of a machine into the directory. -> true; nil, why
function incident.save_state(m, directory)
  local parked = m:status().parked
  if parked then return nil, 'the state cannot be made: ' .. parked end
  return in_directory(directory, function(disk, why)
    local frozen = C.machine_freeze(m.m)
    local status = C.snapshot_take_or_default(frozen, ffi.new 'struct snapshot_options', disk, STATE,
      ffi.new 'struct snapshot_progress', ffi.new 'struct snapshot_seal', nil, why)
    C.machine_thaw(m.m, frozen)
    return status
  end)
end

-- Gives that state to the disks of all nodes, before any runs. index: of its last entry. -> true; nil, why
function incident.load_state(w, directory, index)
  local step = whole('index', index, 0, 2 ^ 53) > INDEX_MAX and 0ULL - (index - INDEX_MAX) or INDEX_STEP
  return in_directory(directory, function(disk, why)
    local report = ffi.new 'struct restore_report'
    for _, node in ipairs(w.numbers) do
      local status = C.restore_file(disk, STATE, ffi.new 'struct machine_options',
        ffi.new('struct restore_choices', { keep_tokens = true, keep_ids = true }), C.replica_world_disk(w.w, node), step,
        ffi.new 'struct snapshot_progress', report, why)
      if status ~= C.STATUS_OK then return status end
      if report.from ~= index then
        C.buffer_append_text(why, ('%s ends with entry %.0f: write that for index'):format(STATE, tonumber(report.from)))
        return C.STATUS_INVALID
      end
    end
    return C.STATUS_OK
  end)
end

-- Writes the steps that are too many for the script, a MessagePack list. -> true; nil, why
function incident.save_steps(directory, bytes)
  return in_directory(directory, function(disk) return C.storage_put_file(disk, STEPS, native.slice(bytes)) end)
end

-- -> the bytes; nil, why
function incident.load_steps(directory)
  local content = native.buffer()
  local done, why = in_directory(directory, function(disk) return C.storage_get_file(disk, STEPS, content) end)
  return done and native.text(content), why and ('the file %s of %s'):format(STEPS, why)
end

-- --- logs and rows ---

-- Splits whole records. -> a list of { index, term, stamp, kind (a word), payload, record }
function incident.entries(records)
  local list, entry, at, bytes = {}, ffi.new 'struct entry', 0, ffi.cast('const uint8_t *', records)
  while at < #records do
    if C.entry_decode(ffi.new('struct slice', bytes + at, #records - at), entry) ~= C.STATUS_OK then error('a record is damaged', 0) end
    list[#list + 1] = { index = tonumber(entry.index), term = tonumber(entry.term), stamp = tonumber(entry.stamp_ms),
      kind = ffi.string(C.entry_kind_name(entry.kind)), payload = native.text(entry.payload), record = records:sub(at + 1, at + entry.size) }
    at = at + entry.size
  end
  return list
end

local function by_name(summary)
  local maps = {}
  for _, map in ipairs(summary) do maps[map[1] .. '.' .. map[2]] = { rows = map[3], hash = map[4] } end
  return maps
end

-- Sums up the services' rows. -> { ['MOUNT.MAP'] = { rows, hash } }
function incident.rows(m) return by_name(unpacked(C.rows_summary_pack, m.m)) end
function incident.rows_of_node(w, id) return by_name(unpacked(C.replica_world_pack_rows_summary, w.w, w.numbers[id])) end

-- --- steering ---

-- Returns a node's answer to tidelock.recorded; nil: it is down.
function incident.recorded(w, id) return unpacked(C.replica_world_pack_recorded, w.w, w.numbers[id]) end

-- Returns the records of all applied entries, of a world with keep_log.
function incident.log(w) return native.text(C.replica_world_log(w.w)) end

function incident.delay_timeouts(w, id, ms) C.replica_world_delay_timeouts(w.w, w.numbers[id], ms) end
function incident.time_out(w, id, lost) C.replica_world_time_out(w.w, w.numbers[id], lost) end

--- Keeps all nodes at a runtime from their next start on.
function incident.hold_runtime(w, runtime)
  local held = whole('runtime', runtime, C.RUNTIME_OLDEST_LIVE, C.RUNTIME_NEWEST)
  for _, node in ipairs(w.numbers) do C.replica_world_hold_runtime(w.w, node, held) end
end

--- Returns the runtime at which simulated nodes must be held to continue a machine's state; nil: the newest.
function incident.older_runtime(m)
  local status = ffi.new 'struct machine_status'
  C.machine_get_status(m.m, status)
  return status.runtime < C.RUNTIME_NEWEST and math.max(tonumber(status.runtime), C.RUNTIME_OLDEST_LIVE) or nil
end

function incident.step_down(w, id) C.replica_world_step_down(w.w, w.numbers[id]) end
function incident.stall(w, from, to, on) C.replica_world_stall(w.w, w.numbers[from], w.numbers[to], on) end
function incident.hang(w, id, ms) C.replica_world_hang(w.w, w.numbers[id], whole('hang', ms, 0, 1e9)) end
function incident.has_steps_to_go(w, id) return C.replica_world_has_steps_to_go(w.w, w.numbers[id]) end

-- steps: nil lets the node propose all steps of migrations.
function incident.pace(w, id, steps)
  C.replica_world_pace_migration(w.w, w.numbers[id], steps ~= nil, whole('steps', steps or 0, 0, 1e9))
end

-- Sends a request, for w:reply. how: timeout, forward, by_name, user, claims, session, seq, done_below -> its number
function incident.ask(w, id, name, args, how)
  if C.pack_check(native.slice(args)) ~= C.STATUS_OK or not wire.parts(args) or args:find '^[\128-\143\222\223]' then
    error(name .. ': the arguments must be a list', 0)
  end
  local request = ffi.new('struct request', { name = native.slice(name), args = native.slice(args), forward = how.forward ~= false,
    timeout_ms = whole('timeout', how.timeout, 1, C.REQUEST_TIMEOUT_MS_MAX), by_name = how.by_name == true,
    user = native.slice(how.user or ''), session = native.slice(how.session or ''), seq = whole('seq', how.seq or 0, 0, 2 ^ 53),
    done_below = whole('done_below', how.done_below or 0, 0, 2 ^ 53) })
  local claims = (require 'tools.native.machine'.ticket(how) or {})[6]
  request.claims = native.slice(claims and wire.pack(claims) or '')
  return C.replica_world_ask(w.w, w.numbers[id], request)
end

return incident
