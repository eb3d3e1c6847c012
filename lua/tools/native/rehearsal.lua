-- tools/native/rehearsal.lua: a backup's state in a machine of this process, or in a simulated cluster (tools/replay/rehearsal.h).
--
-- A row is { map = 'mount.name', key, value }, with key and value packed.
local native, machine, wire = require 'tools.native', require 'tools.native.machine', require 'tidelock.wire'
local ffi, C = native.ffi, native.C
if jit then jit.off(true, true) end

local rehearsal = {}

-- Builds a machine from the file of a snapshot. -> the machine, { index, term, stamp_ms, rows, bytes }; or nil, why, whether it is missing
function rehearsal.open(path)
  local options, made, head = ffi.new 'struct machine_options', ffi.new 'struct machine *[1]', ffi.new 'struct snapshot_head'
  C.log_setup(C.LOG_NONE, C.LOG_TEXT)
  local built, why, missing = machine.with_file(path, function(disk, name, wrong)
    return C.snapshot_build(disk, name, options, ffi.new 'struct snapshot_progress', made, head, native.buffer(), wrong)
  end)
  if not built then return nil, why, missing end
  local facts = {}
  for _, name in ipairs { 'index', 'term', 'stamp_ms', 'rows', 'bytes' } do facts[name] = tonumber(head[name]) end
  return machine.wrap(made[0], options), facts
end

-- Gives the disks of a world's first `nodes` nodes what `tidelock restore` makes of a file. The state moves by `step` entries, which may be
-- negative. Call it before any node runs. -> true; or nil, why
function rehearsal.restore(world, nodes, path, step)
  local choices = ffi.new('struct restore_choices', { keep_tokens = true, keep_ids = true })
  local done, why = machine.with_file(path, function(disk, name, wrong)
    return C.restore_file(disk, name, ffi.new 'struct machine_options', choices, C.replica_world_disk(world.w, 0), ffi.cast('int64_t', step),
      ffi.new 'struct snapshot_progress', ffi.new 'struct restore_report', wrong)
  end)
  for node = 1, done and nodes - 1 or 0 do C.replica_world_copy_disk(world.w, 0, node) end
  return done, why
end

-- Returns the machine of a simulated node that is up, for the checks below. It is valid until the world runs on.
function rehearsal.machine_of(world, id)
  assert(world:look(id), 'the node is down')
  return { m = C.replica_world_machine(world.w, id - 1) }
end

local kinds = { deploy = C.ENTRY_DEPLOY, migrate = C.ENTRY_MIGRATE, runtime = C.ENTRY_RUNTIME }

-- Applies the next entry, of one of these kinds. -> true, the packed answer; false, the packed error, the key for rehearsal.row; or nil,
-- why the machine parked
function rehearsal.apply(m, kind, term, stamp_ms, payload)
  local record, key, results = native.buffer(), native.buffer(), m.results
  local entry = ffi.new('struct entry', { index = C.machine_applied(m.m) + 1, term = term, stamp_ms = stamp_ms, kind = kinds[kind],
    payload = native.slice(payload) })
  C.entry_encode(record, entry, 0)
  results.count, results.bytes.size, results.events.size = 0, 0, 0
  local applied = C.rehearsal_apply(m.m, ffi.new('struct slice', { record.data, record.size }), results, key)
  C.buffer_close(record)
  if applied ~= entry.index then return nil, m:status().parked end
  return results.count == 0 or results.list[0].ok, native.text(results.bytes), native.text(key)
end

--- Switches the machine of a backup to the newest runtime, as the leader of a restored cluster does.
---@param m table
---@param head table of rehearsal.open
---@return boolean? ok
---@return string? why the machine parked
function rehearsal.raise_runtime(m, head) return rehearsal.apply(m, 'runtime', head.term, head.stamp_ms, wire.pack(C.RUNTIME_NEWEST)) end

local function unpacked(pack, ...)
  local out, arguments = native.buffer(), { ... }
  arguments[#arguments + 1] = out
  pack(unpack(arguments))
  return (select(2, wire.unpack(native.text(out))))
end

-- Returns the row with a key that rehearsal.apply gave; nil: no service has it.
function rehearsal.row(m, key) return unpacked(C.rehearsal_pack_row, m.m, native.slice(key)) end

-- Returns how many rows of a mount its module cannot read, or does not take by its schemas; and the first of them, with its `error`.
function rehearsal.check_rows(m, mount)
  local found = unpacked(C.rehearsal_check_rows, m.m, native.slice(mount))
  return found.failed, found.first
end

-- Returns true if the invariants of all modules hold; else nil, why.
function rehearsal.check_invariants(m)
  local why = native.buffer()
  if C.rehearsal_check_invariants(m.m, why) then return true end
  return nil, native.text(why)
end

-- Returns at most `most` keys of each map of a mount.
function rehearsal.keys(m, mount, most) return unpacked(C.rehearsal_pack_keys, m.m, native.slice(mount), most) end

return rehearsal
