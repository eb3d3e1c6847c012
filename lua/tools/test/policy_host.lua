-- tools/test/policy_host.lua: runs a membership policy in a real state machine, on virtual time (lua/help/policies.md).
--
-- The host plays the leader (src/machine/membership/README.md): it proposes observations and requests, and carries out decisions.
-- The machine builds ctx and the view, calls the policy, and validates its operations.
-- This leader's rules are simplified. policy_cluster.lua has the same methods, on simulated nodes.
local machine, packed, wire = require 'tools.native.machine', require 'tools.packed', require 'tidelock.wire'
local common = require 'tools.test.policy_common'

local NOOP, CONFIGURATION, BUNDLE, COMMAND, LIMIT, MEMBERSHIP, OBSERVATION = 1, 2, 3, 4, 10, 12, 13
local START, VOTER, LEARNER = 1700000000000, 1, 4
local ELECTION_MS, REVIEW_MS = 1000, 250 -- with a node's defaults: until silence is noticed, and between two reviews

---@alias tidelock.test.node { id?: integer, zone?: string, tags?: table<string, string>, priority?: integer, lag?: integer }
---@alias tidelock.test.policy_options { nodes?: integer|tidelock.test.node[], now?: integer, may_fail?: boolean, observer?: 'node' }

---@class tidelock.test.policy_host
---@field package machine table
---@field package nodes table<integer, table> every node that was ever a member: its true `lag`, `parked` and `silent_since`
---@field package [string] any
local host = {}
host.__index = host

local check_fields, decode = common.check_fields, common.decode
local function encode(value) return assert(wire.pack(value)) end

-- Packs a list whose element at `tags_at` is a map, even if it is empty.
local function pack_with_tags(list, tags_at)
  local parts = {}
  for i, value in ipairs(list) do parts[i] = i == tags_at and next(value) == nil and '\128' or encode(value) end
  return packed.list(#parts, parts)
end

local function address_of(id) return ('node%s:7301'):format(id) end

-- Applies an entry. Returns its answer, or nil and an error.
local function apply(self, kind, payload)
  self.index = self.index + 1
  local ok, bytes = self.run(self.machine.apply, self.machine, self.index, self.term, kind, self.clock, payload)
  if ok == nil and bytes then error('the policy made its nodes park: ' .. bytes, 0) end
  self.state = decode((self.machine:membership()))
  if self.state.alarm and not self.may_fail then common.fail(self.state.alarm) end
  if ok == false then return nil, decode(bytes) end
  return bytes and decode(bytes)
end

local function ids_of(self, role) return common.ids_of(self.state.members, role) end

local function is_noticed(self, node) return node.silent_since ~= nil and self.clock >= node.silent_since + ELECTION_MS end

local function can_lead(node) return not node.silent_since and not node.parked and node.lag == 0 end

local function has_majority(self, voters)
  local up = 0
  for _, id in ipairs(voters) do up = up + (self.nodes[id].silent_since and 0 or 1) end
  return up > #voters / 2
end

local function begin_term(self, leader)
  self.leader_id, self.term = leader, self.term + 1
  apply(self, NOOP, '')
end

-- Keeps the leader, or elects the voter with the highest priority. Returns whether entries can be committed.
local function elect(self)
  local voters, best = ids_of(self, 'voter'), nil
  if not has_majority(self, voters) then return false end
  for _, id in ipairs(voters) do
    local node = self.nodes[id]
    if id == self.leader_id and not node.parked and not is_noticed(self, node) then return not node.silent_since end
    if can_lead(node) and (not best or node.priority > self.nodes[best].priority) then best = id end
  end
  if best then begin_term(self, best) end
  return best ~= nil
end

-- Carries out the pending decision, or withdraws it if it needs a node that cannot take part.
local function carry_out(self)
  local decision, voters = self.state.decision, {}
  if not decision then return end
  local made = common.decision(decision)
  local first = made[1] or made
  if decision.by == 'policy' then table.insert(self.decided, made) end
  for _, member in ipairs(decision.members and decode(decision.members) or {}) do
    voters[#voters + 1] = (member[4] or VOTER) == VOTER and member[1] or nil
  end
  if decision.members and has_majority(self, voters) then
    apply(self, CONFIGURATION, decision.members)
  elseif not decision.members and first.id ~= self.leader_id and can_lead(self.nodes[first.id]) then
    begin_term(self, first.id)
  else
    apply(self, MEMBERSHIP, encode { 'leader', false, decision.index, {} })
  end
end

-- Returns a member's part of an observation. Only the copy of a running cluster has full or slow disks.
local function observed(id, node, silent_since, caught_up)
  if not node.full and not node.slow then return { id, silent_since, node.lag, caught_up, node.parked } end
  return { id, silent_since, node.lag, caught_up, node.parked, false, node.full, node.slow }
end

-- Proposes what is new about the members. Without news, it proposes an entry only if `is_due`.
local function observe(self, is_due)
  if not elect(self) then return end
  local news = {}
  for _, member in ipairs(self.state.members) do
    local node = self.nodes[member.id]
    local silent, caught_up = is_noticed(self, node), node.lag == 0 or member.role == 'voter' and member.caught_up
    if silent ~= (member.silent_ms > 0) or node.lag ~= member.lag or caught_up ~= member.caught_up or node.parked ~= member.parked then
      news[#news + 1] = observed(member.id, node, silent and node.silent_since or 0, caught_up)
    end
  end
  if not news[1] and not is_due then return end
  self.observed_at = self.clock
  apply(self, OBSERVATION, encode { self.leader_id, news })
  carry_out(self)
end

-- Returns when the next review is due, or math.huge.
local function next_review(self)
  if not elect(self) then return math.huge end
  local due = self.state.leader ~= self.leader_id and 0 or self.machine:status().review_due or math.huge
  return math.max(due, self.observed_at + self.review_ms, self.clock)
end

local function request(self, by, change)
  observe(self)
  if not elect(self) then return nil, { code = 'NO_LEADER', message = 'the cluster has no leader' } end
  local address = change.address or (change.op == 'add' and address_of(change.id)) or ''
  local one = pack_with_tags({ change.op or '', change.id or 0, change.with or 0, address, by == 'join' and change.id or 0, change.zone or '',
    change.tags or {}, change.priority or 0 }, 7)
  return apply(self, MEMBERSHIP, packed.list(4, { encode(by), encode(change.force == true), encode(0), packed.list(1, { one }) }))
end

local function new_node(given) return { lag = given.lag or 0, parked = false, priority = given.priority or 0 } end

local function node_of(self, id) return self.nodes[id] or error(('node %s was never a member'):format(tostring(id)), 0) end

--- Starts a cluster under a bundled policy. test.policy describes the options.
---@param bundle string
---@param options tidelock.test.policy_options
---@return tidelock.test.policy_host
local function new(bundle, options)
  check_fields('the table of options', options, 'nodes now may_fail observer')
  local self = setmetatable({ machine = machine.new {}, index = 0, term = 1, clock = options.now or START,
    bundle = bundle, may_fail = options.may_fail, nodes = {}, decided = {}, review_ms = REVIEW_MS, observed_at = 0 }, host)
  -- The machine logs every decision, which would bury the output of specs. Show the log only for a policy that writes to it.
  self.run = bundle:find 'ctx%.log' and function(f, ...) return f(...) end or machine.silently
  local nodes, members = options.nodes or 3, {}
  for id = 1, type(nodes) == 'table' and #nodes or nodes do
    local given = type(nodes) == 'table' and nodes[id] or {}
    check_fields('a founder', given, 'zone tags priority')
    self.nodes[id] = new_node(given)
    members[id] = pack_with_tags({ id, id, address_of(id), VOTER, given.priority or 0, given.zone or '', given.tags or {} }, 7)
  end
  apply(self, CONFIGURATION, packed.list(#members, members))
  if not self.state.members[1] then
    error("nodes is invalid; give 1 to 32, like { { zone = 'a', tags = { disk = 'ssd' }, priority = 1 } }", 0)
  end
  local _, err = apply(self, BUNDLE, bundle)
  if err then error(err.message, 0) end
  observe(self, true)
  return self
end

--- Copies the members of a running cluster, and deploys a bundled policy, whose memory is empty. Its first review is at the next `advance`.
---@param bundle string
---@param members tidelock.policy.member[]
---@param limits table<string, integer> the cluster's, with its runtime
---@param now integer
---@return tidelock.test.policy_host? host, string? why the policy is refused
local function of_members(bundle, members, limits, now)
  local self = setmetatable({ machine = machine.new { runtime = limits.runtime }, index = 0, term = 1, may_fail = true, nodes = {},
    decided = {}, review_ms = REVIEW_MS, observed_at = 0, run = machine.silently, bundle = bundle }, host)
  local listed, unsteady, by_steadiness = {}, {}, { unpack(members) }
  for i, member in ipairs(members) do
    local id, silent_since = member.id, member.silent_ms > 0 and now - math.max(member.silent_ms, ELECTION_MS) or nil
    self.nodes[id] = { lag = member.caught_up and 0 or math.max(member.lag, 1), parked = member.parked, priority = member.priority,
      silent_since = silent_since, full = member.full, slow = member.slow }
    self.leader_id = member.is_leader and id or self.leader_id
    listed[i] = pack_with_tags({ id, id, member.address, member.role == 'voter' and VOTER or LEARNER, member.priority, member.zone,
      member.tags }, 7)
    unsteady[i] = { id, 0, 0, false, false }
  end
  -- A member is steady from the observation that says so. Replay one for each, at the time when it happened.
  table.sort(by_steadiness, function(a, b) return a.steady_ms > b.steady_ms end)
  self.clock = math.max(1, now - by_steadiness[1].steady_ms)
  apply(self, CONFIGURATION, packed.list(#listed, listed))
  apply(self, OBSERVATION, encode { self.leader_id or 0, unsteady })
  for _, member in ipairs(by_steadiness) do
    local node = self.nodes[member.id]
    self.clock = math.max(1, now - member.steady_ms)
    apply(self, OBSERVATION, encode { self.leader_id or 0, { observed(member.id, node, node.silent_since or 0, member.caught_up) } })
  end
  self.clock = now
  apply(self, NOOP, '')
  for name, value in pairs(limits) do apply(self, LIMIT, encode { name, value }) end -- the machine refuses those that operators cannot set
  local _, err = apply(self, BUNDLE, bundle)
  if not err then return self end
  self:close()
  return nil, err.message
end

--- Lets time pass. The leader notices silence after a second, and the policy is reviewed whenever that is due.
---@param ms integer
function host:advance(ms)
  if type(ms) ~= 'number' or ms < 0 or ms % 1 ~= 0 then error('advance: give a whole number of ms, from 0', 2) end
  local goal = self.clock + ms
  while true do
    local review = next_review(self)
    local at = review
    for _, node in pairs(self.nodes) do
      if node.silent_since and not is_noticed(self, node) then at = math.min(at, node.silent_since + ELECTION_MS) end
    end
    self.clock = math.min(at, goal)
    if at > goal then return end
    observe(self, at == review)
  end
end

--- Lets a node ask to join as a learner, by default with the next id. It has caught up at once, unless it has a `lag`.
---@param node? tidelock.test.node
---@return integer? id, tidelock.err? refusal
function host:join(node)
  node = node or {}
  check_fields('a node', node, 'id zone tags priority lag')
  local change = { op = 'add', id = node.id or table.maxn(self.nodes) + 1, zone = node.zone, tags = node.tags, priority = node.priority }
  for _, invited in ipairs(self.state.invited) do change.address = invited.id == change.id and invited.address or change.address end
  local _, err = request(self, 'join', change)
  if err then return nil, err end
  self.nodes[change.id] = new_node(node)
  carry_out(self)
  observe(self, true)
  return change.id
end

--- Asks for a change as an operator does. `force` bypasses the policy's admit.
---@param change { op: string, id: integer, with?: integer, address?: string, force?: boolean }
---@return true? admitted, tidelock.err? refusal
function host:request(change)
  check_fields('a change', change, 'op id with address force')
  local _, err = request(self, 'operator', change)
  if err then return nil, err end
  carry_out(self)
  return true
end

--- Makes nodes stop answering.
---@param ... integer
function host:silence(...)
  for _, id in ipairs { ... } do node_of(self, id).silent_since = node_of(self, id).silent_since or self.clock end
end

--- Makes silent or parked nodes work again.
---@param ... integer
function host:resume(...)
  for _, id in ipairs { ... } do node_of(self, id).silent_since, node_of(self, id).parked = nil, false end
  observe(self)
end

--- Sets how many entries a node lacks. With 0 it has caught up.
---@param id integer
---@param entries integer
function host:lag(id, entries)
  node_of(self, id).lag = require 'tools.native'.whole('lag', entries, 0, 2 ^ 53)
  observe(self)
end

--- Parks a node: it still votes, but applies no entries.
---@param id integer
function host:park(id)
  node_of(self, id).parked = true
  observe(self)
end

--- Sets the answer of the query that the policy names as its `input`. With `failure`, the query fails with that message.
---@param value any
---@param failure string?
function host:input(value, failure)
  local stand_in = self.stand_in or common.stand_in(self.bundle)
  local args = common.input_args(stand_in, value, failure)
  if not self.stand_in then apply(self, BUNDLE, stand_in.bundle) end
  self.stand_in = stand_in
  local _, err = apply(self, COMMAND, encode(stand_in.put) .. encode(args))
  if err then error('input: ' .. err.message, 0) end
end

local function needs_nodes() error("this host has no disks; use test.policy(file, { observer = 'node' })", 2) end

--- Fills a node's disk, or frees it with `false`.
---@type fun(self: tidelock.test.policy_host, id: integer, is_full?: boolean)
host.fill_disk = needs_nodes

--- Makes each write to a node's log take `ms`.
---@type fun(self: tidelock.test.policy_host, id: integer, ms: integer)
host.slow_disk = needs_nodes

--- Stops a node, and empties its disk.
---@type fun(self: tidelock.test.policy_host, id: integer)
host.wipe = needs_nodes

---@return integer[] ids in ascending order
function host:voters() return ids_of(self, 'voter') end

---@return integer[] ids in ascending order
function host:learners() return ids_of(self, 'learner') end

---@return integer? id nil while no leader can commit entries
function host:leader() return elect(self) and self.leader_id or nil end

---@return tidelock.policy.decision[] decisions of `review`, oldest first; invitations are in host:status()
function host:decisions() return { unpack(self.decided) } end

---@return string? why the policy has failed; needs the option may_fail
function host:failure() return self.state.alarm end

--- Returns the membership as of the last entry.
---@return { members: tidelock.policy.member[], invited: table[], waiting?: table }
function host:status() return self.state end

---@return integer ms the cluster time
function host:now() return self.clock end

function host:close() self.machine:close() end

return { new = new, of_members = of_members }
