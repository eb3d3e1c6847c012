-- tools/test/policy_host.lua: runs a membership policy in a real state machine, on virtual time, for `check` and `deploy --policy`.
--
-- The host plays the leader (src/machine/membership/README.md): it proposes observations and requests, and carries out decisions.
-- The machine builds ctx and the view, calls the policy, and validates its operations.
-- This leader's rules are simplified, so it is fast enough for hours, and can copy any cluster. Specs get the simulated nodes of
-- policy_cluster.lua, which describes the methods.
local machine, packed, wire = require 'tools.native.machine', require 'tools.packed', require 'tidelock.wire'
local common = require 'tools.test.policy_common'

local NOOP, CONFIGURATION, BUNDLE, COMMAND, LIMIT, MEMBERSHIP, OBSERVATION = 1, 2, 3, 4, 10, 12, 13
local START, VOTER, LEARNER = 1700000000000, 1, 4
local ELECTION_MS, REVIEW_MS = 1000, 250 -- with a node's defaults: until silence is noticed, and between two reviews

---@class tidelock.test.simple_policy_host: tidelock.test.policy_host
---@field package machine table
---@field package nodes table<integer, table> every node that was ever a member: its true `lag`, `parked` and `silent_since`
---@field package [string] any
local host = {}
host.__index = host

local decode = common.decode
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
  local ok, bytes = machine.silently(self.machine.apply, self.machine, self.index, self.term, kind, self.clock, payload)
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

--- Starts a cluster under a bundled policy.
---@param bundle string
---@param options { nodes: tidelock.test.node[] }
---@return tidelock.test.policy_host
local function new(bundle, options)
  local self = setmetatable({ machine = machine.new {}, index = 0, term = 1, clock = START,
    bundle = bundle, nodes = {}, decided = {}, review_ms = REVIEW_MS, observed_at = 0 }, host)
  local members = {}
  for id, given in ipairs(options.nodes) do
    self.nodes[id] = new_node(given)
    members[id] = pack_with_tags({ id, id, address_of(id), VOTER, given.priority or 0, given.zone or '', given.tags or {} }, 7)
  end
  apply(self, CONFIGURATION, packed.list(#members, members))
  assert(self.state.members[1], 'the founders are invalid')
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
    decided = {}, review_ms = REVIEW_MS, observed_at = 0, bundle = bundle }, host)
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

function host:advance(ms)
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

function host:join(node)
  node = node or {}
  local change = { op = 'add', id = node.id or table.maxn(self.nodes) + 1, zone = node.zone, tags = node.tags, priority = node.priority }
  for _, invited in ipairs(self.state.invited) do change.address = invited.id == change.id and invited.address or change.address end
  local _, err = request(self, 'join', change)
  if err then return nil, err end
  self.nodes[change.id] = new_node(node)
  carry_out(self)
  observe(self, true)
  return change.id
end

function host:request(change)
  local _, err = request(self, 'operator', change)
  if err then return nil, err end
  carry_out(self)
  return true
end

function host:silence(...)
  for _, id in ipairs { ... } do node_of(self, id).silent_since = node_of(self, id).silent_since or self.clock end
end

function host:resume(...)
  for _, id in ipairs { ... } do node_of(self, id).silent_since, node_of(self, id).parked = nil, false end
  observe(self)
end

function host:lag(id, entries)
  node_of(self, id).lag = entries
  observe(self)
end

function host:park(id)
  node_of(self, id).parked = true
  observe(self)
end

function host:input(value, failure)
  local stand_in = self.stand_in or common.stand_in(self.bundle)
  local args = common.input_args(stand_in, value, failure)
  if not self.stand_in then apply(self, BUNDLE, stand_in.bundle) end
  self.stand_in = stand_in
  local _, err = apply(self, COMMAND, encode(stand_in.put) .. encode(args))
  if err then error('input: ' .. err.message, 0) end
end

function host:voters() return ids_of(self, 'voter') end
function host:learners() return ids_of(self, 'learner') end
function host:decisions() return { unpack(self.decided) } end
function host:failure() return self.state.alarm end
function host:status() return self.state end
function host:close() self.machine:close() end

return { new = new, of_members = of_members }
