-- tools/native/world.lua: replicas on virtual time (tools/sim/cluster/world.h), for lua/tools/cluster/sim.lua.
--
--   world.new(options) -> w        options: seed, nodes, founders, bundles (a list of texts), delay_ms, write_ms, apply_ms, election_ms,
--                                  heartbeat_ms, snapshot_ms, snapshot_bytes, snapshot_entries, snapshot_every, snapshot_keep,
--                                  trace (a transcript to standard output), sweep_rows (0: as a real node; else by the seed), keep_log,
--                                  invariants, record, no_pre_vote
--   w:METHOD(...)                  nodes are named by their ids, from 1; times are virtual ms
local native = require 'tools.native'
local ffi, C, whole = native.ffi, native.C, native.whole
if jit then jit.off(true, true) end

local LUA_BYTES_MAX, SLOW_MS_MAX, WHOLE_MAX, RESTORE_STEP = 256 * 1024 * 1024, 60000, 9e15, 1000

local world, methods = {}, {}
methods.__index = methods

-- In a local, a function is found sooner. These are called all the time.
local run, settled, look = C.replica_world_run_to_news, C.replica_world_settled, C.replica_world_look

-- Returns the number of the node with this id, which must be up or down, if `up` says so.
local function node_of(self, id, up)
  local node = self.numbers[id] or error(('there is no node %s'):format(tostring(id)), 0)
  if up ~= nil and look(self.w, node).up ~= up then error(('node %d %s'):format(id, up and 'is down' or 'runs already'), 0) end
  return node
end

local function slow_ms(what, ms) return whole(what, ms, 0, SLOW_MS_MAX) end

function world.new(options)
  local nodes, seed = whole('nodes', options.nodes, 1, C.REPLICA_WORLD_NODES_MAX), whole('seed', options.seed, 0, 2 ^ 64 - 2048)
  local how = ffi.new('struct replica_world_options', { seed = seed, nodes = nodes, lua_bytes_max = LUA_BYTES_MAX,
    sweep_rows = options.sweep_rows or seed % 3 == 0 and 0 or seed % 40 + 1, keep_log = options.keep_log == true,
    invariants = options.invariants == true, record = options.record == true, no_pre_vote = options.no_pre_vote == true,
    delay_ms_max = whole('delay_ms', options.delay_ms, 1, SLOW_MS_MAX) })
  for _, name in ipairs { 'write_ms', 'apply_ms', 'snapshot_ms' } do how[name .. '_max'] = slow_ms(name, options[name]) end
  for _, name in ipairs { 'election_ms', 'heartbeat_ms' } do how[name] = slow_ms(name, options[name]) end
  for option, field in pairs { bytes = 'bytes', entries = 'entries', every = 'every_ms', keep = 'keep' } do
    how.snapshots[field] = whole('snapshots.' .. option, options['snapshot_' .. option], 0, WHOLE_MAX)
  end
  how.snapshots.keep_bytes = C.NODE_SNAPSHOT_KEEP_BYTES
  local founders, line = whole('founders', options.founders, 1, nodes), ffi.new('char[?]', C.REPLICA_WORLD_LINE_BYTES)
  local bundles = native.pack_texts(options.bundles)
  C.replica_world_line(founders, line)
  local w = ffi.gc(C.replica_world_new(how, line, native.slice(bundles)), C.replica_world_free)
  for i = founders, nodes - 1 do C.replica_world_flags(w, i, i + 1, '', native.slice(bundles)) end
  if options.trace then C.replica_world_trace(w, ffi.new('struct trace_sink', { C.transcript_print })) end
  local numbers = {} -- by id
  for i = 1, nodes do numbers[i] = i - 1 end
  return setmetatable({ w = w, numbers = numbers, at = tonumber(C.replica_world_now(w)) }, methods)
end

function methods:close()
  C.replica_world_free(ffi.gc(self.w, nil))
  native.close(self, 'the cluster')
end

-- --- time ---

function methods:now() return self.at end

-- Runs for `ms`, or until something happens that a script may wait for (replica_world_run_to_news). Returns nil, or what a check of the
-- simulator found broken.
function methods:run(ms)
  local broken = native.string(run(self.w, whole('ms', ms, 0, 1e15)))
  self.at = tonumber(C.replica_world_now(self.w))
  return broken
end

function methods:stopped_for_news() return C.replica_world_stopped_for_news(self.w) end

--- Returns the first failure of a membership policy on any node, or nil.
---@return string?
function methods:policy_error() return native.string(C.replica_world_hooks(self.w).policy_error):match '.+' end

function methods:record_messages(on) C.replica_world_record_messages(self.w, on) end
function methods:record_pending() C.replica_world_record_pending(self.w) end

-- Returns the events of the nodes since the last call, as JSON lines; nil: there are none.
function methods:events()
  local events = C.replica_world_take_events(self.w)
  return events.size > 0 and native.text(events) or nil
end

-- Makes the nodes report the progress that they have held back.
function methods:record_frame() C.replica_world_record_frame(self.w) end

-- Adds a line of the script to the transcript, if there is one.
function methods:tell(what, text, id)
  local transcript = C.replica_world_transcript(self.w)
  if not C.transcript_begin(transcript, self.at, id and node_of(self, id) + 1 or 0, 'script') then return end
  C.transcript_text(transcript, 'what', what)
  C.transcript_text(transcript, 'text', text)
  C.transcript_end(transcript)
end

-- --- nodes ---

-- Returns true; or nil, why it refused.
function methods:start(id)
  local node = node_of(self, id, false)
  if C.replica_world_start(self.w, node) then return true end
  return nil, ffi.string(C.replica_world_fatal(self.w, node))
end

function methods:crash(id) C.replica_world_crash(self.w, node_of(self, id)) end
function methods:stop(id) C.replica_world_stop(self.w, node_of(self, id, true)) end

-- Gives a node of a C world a zone, tags or a priority, from its next start on.
---@param facts { zone?: string, tags?: table<string, string>, priority?: integer }
function world.describe(w, node, facts)
  local to, zone, tags = C.replica_world_self(w, node), facts.zone, next(facts.tags or {}) and require 'tidelock.wire'.pack(facts.tags)
  if zone then
    if type(zone) ~= 'string' or #zone >= ffi.sizeof(to.zone) then error('zone: expects a string of at most 63 bytes', 0) end
    to.zone_given, to.zone = true, zone
  end
  if tags then
    to.tags_given, to.tags_bytes = true, whole('bytes of tags', #tags, 0, ffi.sizeof(to.tags))
    ffi.copy(to.tags, tags, #tags)
  end
  if facts.priority then C.replica_world_priority(w, node, whole('priority', facts.priority, 0, 100)) end
end

function methods:describe(id, facts) world.describe(self.w, node_of(self, id), facts) end

-- Gives the disks of the first `founders` nodes what `tidelock restore` makes of the newest snapshot of a node of another world. Call it before
-- any node runs. Returns true; or nil, why.
function methods:restore(old, id, founders)
  local source, name, why = C.replica_world_disk(old.w, node_of(old, id)), ffi.new('char[?]', C.DISK_NAME_MAX), native.buffer()
  local index, count = ffi.new 'raft_index[1]', ffi.new 'size_t[1]'
  if C.snapshot_list(source, index, 1, count) ~= C.STATUS_OK or count[0] == 0 then return nil, 'the node has no snapshot' end
  C.snapshot_name(name, index[0])
  local options = ffi.new('struct machine_options', { lua_bytes_max = LUA_BYTES_MAX })
  for i = 0, whole('founders', founders, 1, #self.numbers) - 1 do
    if C.restore_file(source, name, options, ffi.new('struct restore_choices', { keep_tokens = true }), C.replica_world_disk(self.w, i),
      RESTORE_STEP, ffi.new 'struct snapshot_progress', ffi.new 'struct restore_report', why) ~= C.STATUS_OK then
      return nil, native.text(why)
    end
  end
  return true
end

-- Does what start --join does to a directory: makes its identity, and completes it if `cluster`, the id from status, is given. Returns the
-- node's incarnation; nil: its disk did not accept it.
function methods:joiner(id, cluster)
  local high, low = ('0000000000000000' .. (cluster or '')):match '(%x%x%x%x%x%x%x%x)(%x%x%x%x%x%x%x%x)$'
  local cluster_id = ffi.cast('uint64_t', tonumber(high, 16)) * 2 ^ 32 + tonumber(low, 16)
  local incarnation = C.replica_world_joiner(self.w, node_of(self, id, false), cluster_id)
  return incarnation ~= 0 and tonumber(incarnation) or nil
end

-- Returns the message with which the node ended itself, or refused to start; nil: there is none.
function methods:last_words(id)
  local why = ffi.string(C.replica_world_fatal(self.w, node_of(self, id)))
  return why ~= '' and why or nil
end

local roles = { [0] = 'follower', 'pre-candidate', 'candidate', 'leader' }

-- Returns up, paused, role or nil, term.
function methods:look(id)
  local seen = look(self.w, node_of(self, id))
  return seen.up, seen.paused, seen.raft and roles[seen.role] or nil, tonumber(seen.term)
end

-- Returns the node's answer to tidelock.status, packed; nil: it is down.
function methods:status(id)
  local node, out = node_of(self, id), native.buffer()
  if not look(self.w, node).up then return nil end
  C.replica_world_pack_status(self.w, node, out)
  return native.text(out)
end

---@return integer? id of the node that leads in the highest term
function methods:leader()
  local node = C.replica_world_leader(self.w)
  return node ~= C.REPLICA_WORLD_NOBODY and node + 1 or nil
end

function methods:committed() return tonumber(C.replica_world_committed(self.w)) end

--- Returns the packed membership and its history at the running node that has applied the most; nothing if none is beyond `applied`.
---@param applied number
---@return string? membership, string? history, number? applied
function methods:membership(applied)
  local newest
  for _, node in ipairs(self.numbers) do
    local machine = look(self.w, node).up and C.replica_world_machine(self.w, node)
    local index = machine and tonumber(C.machine_applied(machine)) or 0
    if index > applied then newest, applied = machine, index end
  end
  if not newest then return end
  local membership, history = native.buffer(), native.buffer()
  C.machine_pack_membership(newest, membership)
  C.machine_pack_membership_history(newest, history)
  return native.text(membership), native.text(history), applied
end

-- --- clients ---

-- Runs a query on the state of a running node, outside the simulation. Returns whether it succeeded, and the packed value or error map.
function methods:peek(id, name, args)
  local out = native.buffer()
  return C.replica_world_peek(self.w, node_of(self, id, true), native.slice(name), native.slice(args), out), native.text(out)
end

local reads = { linearizable = C.READ_LINEARIZABLE, lease = C.READ_LEASE, stale = C.READ_STALE }

local request = ffi.new 'struct request'

local function byte_of(digits) return string.char(tonumber(digits, 16)) end

-- Sends a request with a packed list of arguments. caller: a packed ticket with its user and claims. Returns its number.
-- With `token`, a SHA-256 in hex or '' for an end user, the node first checks the caller's rights. A refusal returns nil, code, message.
function methods:request(id, name, args, timeout_ms, read, query_only, dry_run, session, seq, done_below, caller, token)
  ffi.fill(request, ffi.sizeof(request))
  assert(C.request_read_ticket(native.slice(caller or ''), request))
  request.name, request.args, request.timeout_ms = native.slice(name), native.slice(args), whole('timeout', timeout_ms, 0, 4e9)
  request.query_only, request.dry_run, request.forward = query_only or false, dry_run or false, true
  request.read = reads[read or 'linearizable'] or error(('read: there is no %s'):format(tostring(read)), 0)
  request.session, request.seq = native.slice(session or ''), whole('seq', session and seq or 0, 0, WHOLE_MAX)
  request.done_below = whole('done_below', session and done_below or 0, 0, WHOLE_MAX)
  local replica = token and C.replica_world_replica(self.w, node_of(self, id))
  if replica ~= nil then
    local who, refusal = ffi.new 'struct replica_caller', ffi.new 'struct replica_refusal'
    if token ~= '' then who.token = native.slice((token:gsub('..', byte_of))).data end
    if not C.replica_admits(replica, who, request, refusal) then
      return nil, ffi.string(C.error_row(refusal.code).name), ffi.string(refusal.why)
    end
  end
  return C.replica_world_ask(self.w, node_of(self, id), request)
end

-- Returns whether a node issues guests' credentials; nil: it cannot know yet.
function methods:allows_guests(id)
  local replica = C.replica_world_replica(self.w, node_of(self, id))
  if replica ~= nil and (C.replica_allows_guests(replica) or C.replica_knows_access(replica)) then return C.replica_allows_guests(replica) end
end

-- Returns 'ok', 'error' or 'died', the packed value or error map, index, definite; nil: there is no reply yet.
function methods:reply(number)
  if not settled(self.w, number) then return nil end
  local reply = C.replica_world_reply(self.w, number)
  return reply.replies == 0 and 'died' or reply.ok and 'ok' or 'error', native.text(reply.value), tonumber(reply.index), reply.definite
end

-- Begins a watch with the packed arguments of tidelock.watch. Returns its number; or nil, the packed error.
function methods:watch(id, args, timeout_ms)
  local wrong = native.buffer()
  local number = C.replica_world_watch(self.w, node_of(self, id), native.slice(args), whole('timeout', timeout_ms, 0, 4e9), wrong)
  if number == 2 ^ 32 - 1 then return nil, native.text(wrong) end
  return number
end

function methods:unwatch(number) C.replica_world_unwatch(self.w, number) end

local kinds = { 'started', 'event', 'position', 'ended', 'gone' }

-- Returns one of these kinds and its packed value (tools/sim/cluster/watchers.h); or nothing yet.
function methods:next_event(number)
  local out = native.buffer()
  local kind = kinds[tonumber(C.replica_world_next(self.w, number, out))]
  if kind then return kind, native.text(out) end
end

local follower = ffi.new 'struct replica_world_follower[1]'

-- Returns how often a live query answered, whether it has ended, and its last notification, packed; nil: its node is gone.
function methods:follower(number)
  if not C.replica_world_follower(self.w, number, follower) or follower[0].gone then return nil end
  return follower[0].answers, follower[0].ended, native.text(follower[0].told)
end

function methods:unfollow(number) C.replica_world_follower_leaves(self.w, number) end

-- --- the lab's controls (tools/sim/cluster/holding.h) ---

function methods:campaign(id) return C.replica_world_time_out(self.w, node_of(self, id), false) end
function methods:hold(from, to, held) return C.replica_world_hold(self.w, node_of(self, from), node_of(self, to), held) end
function methods:hold_entries(id, first) return C.replica_world_hold_entries(self.w, node_of(self, id), first) end
function methods:is_held(from, to) return C.replica_world_is_held(self.w, node_of(self, from), node_of(self, to)) end
function methods:hold_disk(id, held) return C.replica_world_hold_disk(self.w, node_of(self, id), held) end
function methods:crash_keeping(id) C.replica_world_crash_keeping(self.w, node_of(self, id, true)) end
function methods:wipe(id) C.replica_world_wipe(self.w, node_of(self, id, false)) end
function methods:dismiss_checks() C.replica_world_history_lost(self.w) end
function methods:hold_timeouts(held) return C.replica_world_hold_timeouts(self.w, held) end

---@return number? at when the message arrives or was dropped; nil: none is held
function methods:take_held(from, to, kind, deliver)
  local at = C.replica_world_take_held(self.w, node_of(self, from), node_of(self, to), kind, deliver)
  return at ~= 0 and tonumber(at) or nil
end

-- --- faults of links, disks, clocks and threads ---

function methods:cut(from, to, on) C.replica_world_cut(self.w, node_of(self, from), node_of(self, to), on and true or false) end

-- Returns a share of frames in parts in a million.
local function parts(share)
  if type(share) ~= 'number' or not (share >= 0 and share <= 1) then error('a share from 0 to 1 is wanted', 0) end
  return math.floor(share * 1000000 + 0.5)
end

-- lost, doubled, overtaken: the shares of frames between nodes
function methods:lose(...)
  local lost, doubled, overtaken = ...
  C.replica_world_lose(self.w, ffi.new('struct replica_world_loss', parts(lost), parts(doubled), parts(overtaken)))
end

function methods:delay(ms) C.replica_world_delay(self.w, math.max(1, slow_ms('links', ms))) end

function methods:link(from, to, latency_ms, delay_ms)
  C.replica_world_link(self.w, node_of(self, from), node_of(self, to), slow_ms('latency', latency_ms), slow_ms('links', delay_ms))
end

-- ms of a write, of an entry, of a step of a snapshot
function methods:slow(id, disk, script, snapshots)
  local node = node_of(self, id)
  C.replica_world_slow(self.w, node, slow_ms('disk', disk), slow_ms('script', script))
  C.replica_world_slow_snapshots(self.w, node, slow_ms('snapshots', snapshots))
end

function methods:throttle(id, ms) C.replica_world_throttle(self.w, node_of(self, id), slow_ms('ms', ms)) end
function methods:starve(id) C.replica_world_starve(self.w, node_of(self, id, true)) end

--- Lets the links to a node pass no message that is larger than `bytes`; with 0 they pass all.
---@param id integer
---@param bytes integer
function methods:narrow(id, bytes)
  for _, from in ipairs(self.numbers) do C.replica_world_room(self.w, from, node_of(self, id), bytes) end
end

function methods:pause(id, ms) C.replica_world_pause(self.w, node_of(self, id), whole('ms', ms, 0, 1e15)) end
function methods:resume(id) C.replica_world_resume(self.w, node_of(self, id)) end

function methods:skew(id, ms)
  if type(ms) ~= 'number' or not (ms >= -1e12 and ms <= 1e12) then error('skew: wants ms within 1e12', 0) end
  C.replica_world_skew(self.w, node_of(self, id), ms)
end

--- Moves the wall clocks of all nodes by the same amount, which may be decades.
---@param ms integer
function methods:skew_all(ms)
  for _, node in ipairs(self.numbers) do C.replica_world_skew(self.w, node, ms) end
end

function methods:fill(id, on) C.sim_disk_full(C.replica_world_disk(self.w, node_of(self, id)), on and true or false) end

local files = { log = C.DAMAGE_LOG, vote = C.DAMAGE_VOTE }

-- Checks what is to be damaged: 'log' or 'vote', an offset or nil (the end of the file), the number of bytes.
local function place_of(file, at, bytes)
  return files[file] or error(('corrupt: there is no file %s'):format(tostring(file)), 0), at and whole('at', at, 0, WHOLE_MAX) or -1ULL,
    whole('bytes', bytes, 0, C.DAMAGE_BYTES_MAX)
end

-- Returns text about the damage; or nil, why there is none.
function methods:damage(id, ...)
  local node, where = node_of(self, id, false), native.buffer()
  local file, at, bytes = place_of(...)
  if C.damage_bytes(C.replica_world_disk(self.w, node), file, at, bytes, where) ~= C.STATUS_OK then return nil, native.text(where) end
  C.replica_world_damaged(self.w, node)
  return native.text(where)
end

-- Does the same to the real directory of a stopped node.
function world.damage(directory, ...)
  local disk, where, file, at, bytes = ffi.new 'struct disk *[1]', native.buffer(), place_of(...)
  if C.disk_posix_open(directory, false, true, disk, where) ~= C.STATUS_OK then return nil, native.text(where) end
  local damaged = C.damage_bytes(disk[0], file, at, bytes, where) == C.STATUS_OK
  disk[0].free(disk[0])
  if damaged then return native.text(where) end
  return nil, native.text(where)
end

return world
