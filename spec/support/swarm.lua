-- spec/support/swarm.lua: one seed of the simulator (tools/sim/swarm/swarm.h) with its own workload (spec/support/sim/builtin.h).
local core = require 'spec.support.core'
local simulated_status = require 'spec.support.simulated_status'
local ffi = core.ffi
local C = core.load('base/trace.h', 'spec/support/sim/builtin.h', 'tools/sim/swarm/faults.h')

C.log_setup(os.getenv('LOG') and C.LOG_DEBUG or C.LOG_ERROR, C.LOG_TEXT)

local M = { C = C }
local bundles, governed
local packed -- the bundles of the present run, which C borrows

-- A snapshot format that keeps every row.
M.FORMAT = [[return { name = 'packed', version = 1,
  write = function(out, view)
    for mount, name, map in view:maps() do
      for key, value, expires in map:pairs() do out:pack { mount, name, key, value, expires } end
    end
  end,
  read = function(inp, ctx)
    while true do
      local more, row = inp:unpack()
      if not more then return true end
      local mount, name, key, value, expires = unpack(row)
      ctx.db[mount][name]:put(key, value, expires and { expires = expires })
    end
  end }]]

M.PAUSE_COUNTS = { 'begun', 'recalled', 'interrupted', 'handovers', 'cancelled', 'formats_given_up', 'installed' }

-- A leader may hand over to a higher priority just after a write. Status is then right that nobody leads, and is compared with a new write.
local ELECTIONS_MAX = 3

-- Takes out one node after another until writes stop. -> what `tidelock status` says wrongly on the way; nil: nothing
local function find_false_status(swarm, nodes)
  local served, elections = true, 0 -- the phase of the lasting fault has ended with a write
  while true do
    local summary = simulated_status(C.swarm_world(swarm), nodes)
    if summary.writes == served then
      if not served then return nil end
      served = C.swarm_lose_another_node(swarm)
    elseif served and elections < ELECTIONS_MAX and C.swarm_write_after_election(swarm) then
      elections = elections + 1
    else
      return ('%s, but status says: %s'):format(served and 'writes are served' or 'no write is served', table.concat(summary.says, '; '))
    end
  end
end

-- Runs a seed; -> { broken, phase, at, ms, events, ok, refused, unknown, strikes, committed, hash, ... }, and with `traced` its
-- transcript.
-- The books, and a policy that decides soon.
local function with_policy(list)
  local machine = require 'spec.support.machine'
  local source = assert(assert(io.open('lua/tidelock/policy.lua')):read('*a'))
  local text = "return require 'tidelock.policy'.autopilot { target = 3, steady = 400, dead = 1500, forget = 6000 }"
  local bundle = machine.pack { 1, 'policy', '', 'policy', { { 'policy', text }, { 'tidelock.policy', source } } }
  return machine.pack { machine.unpack(list)[1], bundle }
end

-- Adds a snapshot format in Lua to a list of bundles.
local function with_format(packed_list)
  local machine = require 'spec.support.machine'
  local list = machine.unpack(packed_list)
  list[#list + 1] = assert(machine.format(M.FORMAT))
  return machine.pack(list)
end

-- `at_rest` gets the swarm after its verdict.
function M.run(seed, options, traced, at_rest)
  if not bundles then
    local buffer = core.buffer()
    C.builtin_bundles(buffer)
    bundles = core.buffer_text(buffer)
  end
  local books = ffi.gc(C.builtin_new(seed), C.builtin_free)
  governed = governed or with_policy(bundles)
  packed = options and options.churn == 2 and governed or bundles
  if options and options.format then packed = with_format(packed) end
  local o = ffi.new('struct swarm_options', { seed = seed, clients = 8, commands_per_second = 100, fault_ms = 15000,
    faults = -1ULL, bundles = core.slice(packed), workload = C.builtin_workload(books) })
  for k, v in pairs(options or {}) do
    if k ~= 'ignores_status' then o[k] = v end
  end
  local swarm = ffi.gc(C.swarm_new(o), C.swarm_free)
  local r, transcript = ffi.new('struct swarm_report'), traced and core.buffer()
  if traced then
    C.replica_world_trace(C.swarm_world(swarm), ffi.new('struct trace_sink', { C.transcript_gather, transcript }))
  end
  C.swarm_run(swarm, r)
  if at_rest then at_rest(swarm) end
  C.swarm_run_lasting_fault(swarm)
  local compares_status = ffi.string(r.phase) == 'lasting fault' and not (options and options.ignores_status)
  local lie = r.broken == nil and compares_status and find_false_status(swarm, r.nodes) or nil
  local out = { phase = ffi.string(r.phase), hash = tostring(r.hash), broken = r.broken ~= nil and ffi.string(r.broken) or lie }
  local numbers = { 'ms', 'events', 'ok', 'refused', 'unknown', 'strikes', 'committed', 'taken', 'installed', 'asked', 'granted', 'joined',
    'removed', 'lost', 'worn', 'erased', 'rotted', 'refusals', 'rescues', 'streams_ended', 'events_watched' }
  for _, name in ipairs(numbers) do out[name] = tonumber(r[name]) end
  out.at = tonumber(C.replica_world_now(C.swarm_world(swarm)))
  out.pauses = {}
  for _, name in ipairs(M.PAUSE_COUNTS) do out.pauses[name] = tonumber(C.replica_world_pauses(C.swarm_world(swarm))[name]) end
  out.round_trips = tonumber(C.replica_world_hooks(C.swarm_world(swarm)).round_trips)
  C.swarm_free(ffi.gc(swarm, nil))
  C.builtin_free(ffi.gc(books, nil))
  return out, traced and core.buffer_text(transcript)
end

return M
