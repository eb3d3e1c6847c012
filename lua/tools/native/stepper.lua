-- tools/native/stepper.lua: real cores, run step by step (tools/sim/cores/stepper.h), for lua/tools/sim/scenario.lua.
--
--   stepper.new(options) -> s        options: nodes, voters, learners, priorities, and the fields of `plain` and `core` below
--   s:METHOD(id, ...)                as in tools/sim/cores/stepper.h. An invalid node, message or number raises an error.
local native = require 'tools.native'
local ffi, C = native.ffi, native.C
if jit then jit.off(true, true) end

local NUMBER_MAX = 9007199254740992
-- In a local, a function is found sooner. These are called all the time.
local nodes_of, node_of, count_of, raft_status = C.stepper_nodes, C.stepper_node, C.stepper_count, C.raft_get_status

-- --- checks: each gets the stepper, an argument, and the arguments before it; and returns the argument ---

local function number(_, value) return native.whole('the stepper', value, 0, NUMBER_MAX) end

local function node(s, id)
  if number(s, id) < 1 or id > nodes_of(s) then error(('there is no node %.0f'):format(id), 0) end
  return id
end

local function is_up(s, id) return node_of(s, id).raft ~= nil end

local function up(s, id)
  if not is_up(s, node(s, id)) then error(('node %d is down'):format(id), 0) end
  return id
end

local function down(s, id)
  if is_up(s, node(s, id)) then error(('node %d is up'):format(id), 0) end
  return id
end

local function flag(_, value) return value and true or false end

local function number_or_flag(value)
  if type(value) == 'boolean' then return value end
  return number(nil, value)
end

local function node_or_none(s, id) return id == 0 and 0 or node(s, id) end

-- The end of a way; 0: a node outside.
local function to(s, id, from)
  if id == from then error('a way to itself', 0) end
  return node_or_none(s, id)
end

-- The place of a message on a way, from 1, the oldest.
local function place(s, value, from, into)
  if number(s, value) < 1 or value > count_of(s, from, into) then error('there is no such message', 0) end
  return value - 1
end

local function text(_, value) return tostring(value) end

local function word_of(words)
  return function(_, value) return words[value] or error(('%s: is not known'):format(tostring(value)), 0) end
end

-- --- configurations ---

local function put_list(configuration, name, from)
  if #from > C.RAFT_MEMBERS_MAX then error(('%s: more than %d'):format(name, C.RAFT_MEMBERS_MAX), 0) end
  for i, value in ipairs(from) do configuration[name][i - 1] = number(nil, value) end
end

-- Makes a configuration of { voters, learners, priorities }. Priorities are in the order of voters; missing ones are 0.
local function configuration_of(_, from)
  local out = ffi.new 'struct raft_configuration'
  for _, name in ipairs { 'voters', 'learners', 'priorities' } do put_list(out, name, from[name] or {}) end
  out.voters_count, out.learners_count = #(from.voters or {}), #(from.learners or {})
  return out
end

-- --- messages: their fields have the names of the Raft paper, where it has them ---

local REQUEST = { 'request_vote', lastLogIndex = 'last_log_index', lastLogTerm = 'last_log_term', transfer = 'transfer' }
local VOTE = { 'vote_response', voteGranted = 'granted' }
local kinds = {
  RequestVote = { C.RAFT_REQUEST_VOTE, REQUEST }, PreVote = { C.RAFT_REQUEST_VOTE, REQUEST, true },
  VoteReply = { C.RAFT_VOTE_RESPONSE, VOTE }, PreVoteReply = { C.RAFT_VOTE_RESPONSE, VOTE, true },
  AppendEntries = { C.RAFT_APPEND_ENTRIES, { 'append_entries', prevLogIndex = 'prev_log_index', prevLogTerm = 'prev_log_term',
    leaderCommit = 'leader_commit', round = 'round', epoch = 'epoch' } },
  AppendReply = { C.RAFT_APPEND_RESPONSE, { 'append_response', success = 'success', matchIndex = 'match_index', rejectIndex = 'reject_index',
    hintIndex = 'hint_index', hintTerm = 'hint_term', round = 'round', epoch = 'epoch', voteWait = 'vote_wait_ms' } },
  InstallSnapshot = { C.RAFT_INSTALL_SNAPSHOT, { 'install_snapshot', lastIncludedIndex = 'last_included_index',
    lastIncludedTerm = 'last_included_term', epoch = 'epoch' } },
  TimeoutNow = { C.RAFT_TIMEOUT_NOW, {} },
}

local function kind_of(message)
  for name, kind in pairs(kinds) do
    if message.type == kind[1] and (not (kind[2] == REQUEST or kind[2] == VOTE) or message[kind[2][1]].pre_vote == (kind[3] or false)) then
      return name, kind[2]
    end
  end
end

local function plain(value) return type(value) == 'cdata' and tonumber(value) or value end

local function message_table(at)
  local message = at.message
  local name, fields = kind_of(message)
  local out = { type = name, from = tonumber(message.from), to = tonumber(message.to), term = tonumber(message.term) }
  for field, member in pairs(fields) do
    if field ~= 1 then out[field] = plain(message[fields[1]][member]) end
  end
  if name == 'AppendEntries' then
    local run, first = 0, out.prevLogIndex + 1
    out.entries = {}
    for index = first, tonumber(message.append_entries.last_index) do
      while run + 1 < at.runs_count and at.runs[run + 1].first <= index do run = run + 1 end
      out.entries[index - first + 1] = tonumber(at.runs[run].term)
    end
  end
  return out
end

-- Reads the entries of a message, one run each.
local function runs_of(append, entries)
  if #entries > C.STEPPER_SENT_MAX then error(('entries: more than %d'):format(C.STEPPER_SENT_MAX), 0) end
  local runs = ffi.new('struct raft_run[?]', #entries + 1)
  for i, term in ipairs(entries) do runs[i - 1].first, runs[i - 1].term = append.prev_log_index + i, number(nil, term) end
  append.last_index = append.prev_log_index + #entries
  return runs, #entries
end

-- --- the status of a node ---

local function list(from, count)
  local out = {}
  for i = 1, tonumber(count) do out[i] = tonumber(from[i - 1]) end
  return out
end

local roles = { [0] = 'follower', 'pre-candidate', 'candidate', 'leader' }
local transfers = { [0] = 'none', 'begun', 'refused', 'failed', 'over' }
local changes = { [0] = 'none', 'taken', 'not-leader', 'too-early', 'pending', 'transferring', 'stale', 'no-voters', 'unsound', 'too-many',
  'behind', 'no-abort' }
local reads = { [0] = 'none', 'waiting', 'answered', 'refused', 'lost' }

local function peers_of(of)
  local out = {}
  for i = 0, tonumber(of.peers_count) - 1 do
    local peer = of.peers[i]
    out[tonumber(peer.id)] = { next = tonumber(peer.next_index), match = tonumber(peer.match_index), inflight = peer.inflight_messages,
      window = peer.window_messages, caught_up = peer.caught_up, voter = peer.voter,
      state = peer.replicating and 'replicates' or peer.snapshot and 'snapshots' or 'probes' }
  end
  return out
end

local function offered(s, id)
  local range = ffi.new 'raft_index[2]'
  return C.stepper_offered(s, id, range, range + 1) and { first = tonumber(range[0]), last = tonumber(range[1]) } or nil
end

-- The structs are used again: they are large.
local status, configuration = ffi.new 'struct raft_status', ffi.new 'struct raft_configuration'

-- Returns what is asked for all the time: { up, and for a running node: role, term, voted, leader, commit, durable, transfer_to }.
local function glance(s, id)
  local raft = node_of(s, id).raft
  if raft == nil then return { up = false } end
  raft_status(raft, status)
  return { up = true, role = roles[tonumber(status.role)], term = tonumber(status.current_term), voted = tonumber(status.voted_for),
    leader = tonumber(status.leader), commit = tonumber(status.commit_index), durable = tonumber(status.durable_index),
    transfer_to = tonumber(status.transfer_to) }
end

local function configuration_at(at)
  local now = configuration
  C.raft_get_configuration(at.raft, now)
  return { id = tonumber(now.id), voters = list(now.voters, now.voters_count), learners = list(now.learners, now.learners_count),
    old_voters = list(now.old_voters, now.old_voters_count), priorities = list(now.priorities, now.voters_count) }
end

-- Returns the same and { disk = { term, voted, base, log }, waiting, and for a running node: base, log, offered, peers,
-- configuration = { id, voters, old_voters, learners, priorities }, transferred, lease }. `log` lists the terms of all entries, including those
-- up to `base`, which a snapshot holds. `offered` is { first, last }, or nil.
local function status_of(s, id)
  local at, out = node_of(s, id), glance(s, id)
  out.waiting = tonumber(C.stepper_waiting(s, id))
  out.disk = { term = tonumber(at.disk_term), voted = tonumber(at.disk_vote), base = tonumber(at.disk_base),
    log = list(at.disk_terms + 1, at.disk_last) }
  if not out.up then return out end
  out.base, out.log, out.offered, out.peers = tonumber(at.base), list(at.terms + 1, at.last), offered(s, id), peers_of(status)
  out.configuration, out.lease, out.transferred = configuration_at(at), C.stepper_has_lease(s, id),
    transfers[tonumber(C.stepper_transferred(s, id))]
  return out
end

-- --- methods ---

local methods = {}

-- Makes a method of a C function. There is a check for each argument. `words` names the results, if they are an enum.
local function method(call, checks, words)
  local first, second, third, fourth = unpack(checks)
  return function(self, a, b, c, d)
    local s = self.s
    local result
    a = first and first(s, a)
    b = second and second(s, b, a)
    c = third and third(s, c, a, b)
    if fourth then result = call(s, a, b, c, fourth(s, d))
    elseif third then result = call(s, a, b, c)
    elseif second then result = call(s, a, b)
    elseif first then result = call(s, a)
    else result = call(s) end
    if type(result) ~= 'cdata' then return result end
    result = tonumber(result)
    return words and words[result] or result
  end
end

methods.committed = method(C.stepper_committed, {})
methods.crash = method(C.stepper_crash, { up, number })
methods.propose = method(C.stepper_propose, { up, number })
methods.read = method(C.stepper_read, { up, flag })
methods.gone = method(C.stepper_gone, { up, node })
methods.link = method(C.stepper_link, { up, node, flag })
methods.step_down = method(C.stepper_step_down, { up, text })
methods.change = method(C.stepper_change, { up, configuration_of, number, flag }, changes)
methods.abort_change = method(C.stepper_abort_change, { up }, changes)
methods.transfer = method(C.stepper_transfer, { up, node_or_none }, transfers)
methods.campaign = method(C.stepper_campaign, { up })
methods.compact = method(C.stepper_compact, { up, number, number })
methods.pass = method(C.stepper_pass, { node_or_none, number })
methods.count = method(count_of, { node, to })
methods.deliver = method(C.stepper_deliver, { node, to, place })
methods.drop = method(C.stepper_drop, { node, to, place })
methods.duplicate = method(C.stepper_duplicate, { node, to, place })
methods.cut = method(C.stepper_cut, { node, node, flag })
methods.hold_disk = method(C.stepper_hold_disk, { node, flag })
methods.hold_entries = method(C.stepper_hold_entries, { node, flag })
methods.persist = method(C.stepper_persist, { up, number })
methods.fail_disk = method(C.stepper_fail_disk, { up })
methods.fail_read = method(C.stepper_fail_read, { up })
methods.copy_disk = method(C.stepper_copy_disk, { node })
methods.set_back = method(C.stepper_set_back, { down })
methods.wipe = method(C.stepper_wipe, { down })
methods.park = method(C.stepper_park, { node, word_of { able = C.RAFT_ABLE, ['last-choice'] = C.RAFT_LAST_CHOICE, unable = C.RAFT_UNABLE } })
methods.start = method(C.stepper_start, { down, number, flag })
methods.status = method(status_of, { node })
methods.glance = method(glance, { node })
methods.configuration = method(function(s, id) return configuration_at(node_of(s, id)) end, { up })

local broken, trace = C.stepper_broken, C.stepper_trace
function methods:broken() return native.string(broken(self.s)) end
function methods:trace() return ffi.string(trace(self.s)) end

-- Returns a list of { from, to, count } of the ways between nodes that have messages.
function methods:busy_ways()
  local s, out = self.s, {}
  local nodes = nodes_of(s)
  for from = 1, nodes do
    for into = 1, nodes do
      local count = from ~= into and count_of(s, from, into) or 0
      if count > 0 then out[#out + 1] = { from, into, count } end
    end
  end
  return out
end

-- Returns a message that is on its way, as a table.
function methods:message(from, into, at)
  to(self.s, into, node(self.s, from))
  return message_table(C.stepper_message(self.s, from, into, place(self.s, at, from, into)))
end

-- Delivers a message that the script made.
function methods:receive(from)
  local kind = kinds[from.type] or error(('there is no message %s'):format(tostring(from.type)), 0)
  local message, fields, runs, count = ffi.new 'struct raft_message', kind[2], nil, 0
  message.type, message.from, message.to = kind[1], number(nil, from.from), up(self.s, from.to)
  message.term = number(nil, from.term or 0)
  if from.from < 1 then error('a message from nobody', 0) end
  for field, member in pairs(fields) do
    local value = from[field]
    if field ~= 1 and value ~= nil then message[fields[1]][member] = number_or_flag(value) end
  end
  if kind[3] then message[fields[1]].pre_vote = true end
  if from.type == 'AppendEntries' then runs, count = runs_of(message.append_entries, from.entries or {}) end
  C.stepper_receive(self.s, message, runs, count)
end

-- Sets the disk of a node that is down. `terms` lists the terms of its entries; those up to `base` are in a snapshot.
function methods:set_disk(id, term, voted, terms, base)
  if #terms >= C.CORE_LOG_MAX or number(nil, base) > #terms then error('base: beyond the log, or the log is too long', 0) end
  local log = ffi.new('raft_term[?]', #terms + 1)
  for i, one in ipairs(terms) do
    if number(nil, one) < (terms[i - 1] or 1) or one > term then error("terms must not fall, nor be above the node's", 0) end
    log[i - 1] = one
  end
  C.stepper_set_disk(self.s, down(self.s, id), number(nil, term), number(nil, voted), log, #terms, base)
end

-- Installs the offered snapshot up to `index`; 0: the earliest. Returns true if the core accepted it.
function methods:install(id, index)
  local range = offered(self.s, up(self.s, id))
  if not range or index ~= 0 and (index < range.first or index > range.last) then error('this snapshot was not offered', 0) end
  return C.stepper_install(self.s, id, index)
end

-- Returns 'none', 'waiting', 'answered', 'refused' or 'lost', and the index.
function methods:read_state(read)
  local index = ffi.new 'raft_index[1]'
  local state = C.stepper_read_state(self.s, native.whole('read', read, 0, 2 ^ 32 - 1), index)
  return reads[tonumber(state)], tonumber(index[0])
end

-- Returns the ms until a node's next deadline; nil: it has none.
function methods:wake_in(id)
  local ms = C.stepper_wake_in(self.s, node(self.s, id))
  return ms ~= -1ULL and tonumber(ms) or nil
end

function methods:close()
  C.stepper_free(ffi.gc(self.s, nil))
  native.close(self, 'the stepper')
end

-- --- a new stepper ---

local plain_options = { nodes = 3, entry_bytes = 100, start_wait_ms = 0 }
local core_options = { election_timeout_ms = 1000, heartbeat_ms = 100, window_messages = 8, window_bytes = 100000, message_bytes_max = 10000,
  uncommitted_entries_max = 1000, lease_drift_ms = 0, follow_priority = false, no_pre_vote = false, no_check_quorum = false,
  no_stickiness = false, seed = 0 }

local stepper = {}

-- Returns all options of a stepper: the given ones, and the usual values of the others.
function stepper.with_defaults(options)
  local all = {}
  for _, from in ipairs { plain_options, core_options, options } do
    for name, value in pairs(from) do all[name] = value end
  end
  return all
end

function stepper.new(options)
  local o, all = ffi.new 'struct stepper_options', stepper.with_defaults(options)
  local function put(into, usual)
    for name in pairs(usual) do into[name] = number_or_flag(all[name]) end
  end
  put(o, plain_options)
  put(o.cores, core_options)
  o.formed = configuration_of(nil, options)
  if o.nodes < 1 or o.nodes > C.CORE_NODES_MAX then error(('nodes: wants 1 to %d'):format(C.CORE_NODES_MAX), 0) end
  if o.entry_bytes < 1 then error('entry_bytes: wants 1 or more', 0) end
  local cores = o.cores
  if cores.heartbeat_ms < 1 or cores.heartbeat_ms >= cores.election_timeout_ms then error('heartbeat_ms: wants less than an election', 0) end
  if cores.window_messages < 1 or cores.window_messages > 256 then error('window_messages: wants 1 to 256', 0) end
  return stepper.wrap(ffi.gc(C.stepper_new(o), C.stepper_free))
end

-- Gives a struct stepper these methods.
function stepper.wrap(s) return setmetatable({ s = s }, { __index = methods }) end

return stepper
