-- tools/test/policy_cluster.lua: the host of test.policy (lua/help/policies.md).
--
-- It runs simulated nodes, and only causes faults and sends requests. So it has no rules of its own about what a policy sees.
local common, wire = require 'tools.test.policy_common', require 'tidelock.wire'
local machine, native, world = require 'tools.native.machine', require 'tools.native', require 'tools.native.world'

local NODES, START = native.C.REPLICA_WORLD_NODES_MAX, 1700000000000
local ELECTION_MS, HEARTBEAT_MS, REQUEST_MS, FORM_MS = 1000, 100, 5000, 120000
local SETTLE_MS = 500     -- for the leader to complete a change, and to observe the result
local READ_MS = 10000     -- between two readings of the history, which keeps only the last decisions
local NARROW_BYTES = 1024 -- the links to a lagging node pass no larger message, so it still answers heartbeats
local LAG_MAX = 100000

---@alias tidelock.test.node { id?: integer, zone?: string, tags?: table<string, string>, priority?: integer, lag?: integer }
---@alias tidelock.test.policy_options { nodes?: integer|tidelock.test.node[], now?: integer, may_fail?: boolean }

---@class tidelock.test.policy_host
---@field package nodes table<integer, { is_parked?: boolean, is_wiped?: boolean, stuck_at?: number }> all that were ever members
---@field package [string] any
local host = {}
host.__index = host

-- Reads the membership from the running node that has applied the most.
local function read_state(self)
  local state, history, applied = self.world:membership(self.applied)
  if not state then return end
  self.state, self.applied = common.decode(state), applied
  for _, line in ipairs(common.decode(history)) do
    if line.by == 'policy' and line.index > self.decided_at then
      table.insert(self.decided, common.decision(line))
      self.decided_at = line.index
    end
  end
  if self.state.alarm and not self.may_fail then common.fail(self.state.alarm) end
end

local function run(self, ms)
  local goal = self.world:now() + ms
  repeat
    local broken = self.world:run(goal - self.world:now())
    if broken then error('the simulator found a broken promise: ' .. broken, 0) end
  until self.world:now() >= goal
end

-- Sends a request to the leader. Returns its number, or nil if no node leads.
local function send(self, name, args)
  local leader = self.world:leader()
  return leader and self.world:request(leader, name, assert(wire.pack(args)), REQUEST_MS)
end

-- Waits for the end of a request. Returns its error, or nil.
local function ask(self, name, args)
  local number = send(self, name, args)
  if not number then return { code = 'NO_LEADER', message = 'the cluster has no leader' } end
  while not self.world:reply(number) do run(self, 1) end
  read_state(self)
  local outcome, bytes = self.world:reply(number)
  if outcome == 'died' then return { code = 'NO_LEADER', message = 'the leader has stopped' } end
  return outcome == 'error' and common.decode(bytes) or nil
end

local function must_put(self, what, args)
  local err = ask(self, self.stand_in.put, args)
  if err then error(('%s: needs a cluster that can write, but %s'):format(what, err.message), 0) end
end

local function write(self) send(self, self.stand_in.put, { 'load', true }) end

local function node_of(self, id) return self.nodes[id] or error(('node %s was never a member'):format(tostring(id)), 0) end

local function address_of(id) return ('h:%d'):format(7299 + id) end

--- Lets time pass. The policy is reviewed whenever that is due.
---@param ms integer
function host:advance(ms)
  if type(ms) ~= 'number' or ms < 0 or ms % 1 ~= 0 then error('advance: give a whole number of ms, from 0', 0) end
  local step = self.has_load and HEARTBEAT_MS or READ_MS
  for passed = 0, ms - 1, step do
    if self.has_load then write(self) end
    run(self, math.min(step, ms - passed))
    if passed % READ_MS == 0 then read_state(self) end
  end
  read_state(self)
end

--- Lets a node ask to join as a learner, by default with the next id. It catches up, unless it has a `lag`.
---@param node? tidelock.test.node
---@return integer? id, tidelock.err? refusal
function host:join(node)
  node = node or {}
  common.check_fields('a node', node, 'id zone tags priority lag')
  local id = native.whole('the id of a node', node.id or table.maxn(self.nodes) + 1, 1, NODES)
  if self.nodes[id] and not self.nodes[id].is_wiped then error(('join: node %d has data; call h:wipe(%d) first'):format(id, id), 0) end
  self.world:crash(id)
  self.world:wipe(id)
  self.world:describe(id, node)
  local tags = next(node.tags or {}) and node.tags
  local err = ask(self, 'tidelock.join', { { id = id, incarnation = self.world:joiner(id), address = address_of(id), zone = node.zone,
    tags = tags, priority = node.priority } })
  if err then return nil, err end
  self.nodes[id] = {}
  self:lag(id, node.lag or 0)
  self.world:joiner(id, self.cluster_id)
  assert(self.world:start(id))
  self:advance(SETTLE_MS)
  return id
end

--- Asks for a change as an operator does. `force` bypasses the policy's admit.
---@param change { op: string, id: integer, with?: integer, address?: string, force?: boolean }
---@return true? admitted, tidelock.err? refusal
function host:request(change)
  common.check_fields('a change', change, 'op id with address force')
  local one = { op = change.op, id = change.id, with = change.with, address = change.address }
  if one.op == 'add' and one.id then one.address = one.address or address_of(one.id) end
  local err = ask(self, 'tidelock.members_change', { { one }, { force = change.force == true } })
  if err then return nil, err end
  self:advance(SETTLE_MS)
  return true
end

--- Makes nodes stop answering.
---@param ... integer
function host:silence(...)
  for _, id in ipairs { ... } do
    node_of(self, id).is_parked = false
    self.world:crash(id)
  end
end

--- Makes silent or parked nodes work again.
---@param ... integer
function host:resume(...)
  for _, id in ipairs { ... } do
    if node_of(self, id).is_parked then self:silence(id) end
    if not self.world:look(id) then self.world:start(id) end -- a node that was removed or wiped may refuse, and stays silent
  end
  self:advance(SETTLE_MS)
end

--- Withholds entries from a follower, and writes until it lacks this many. With 0 it catches up.
---@param id integer
---@param entries integer
function host:lag(id, entries)
  local node = node_of(self, id)
  if native.whole('lag', entries, 0, LAG_MAX) == 0 then
    node.stuck_at = nil
    return self.world:narrow(id, 0)
  end
  if id == self.world:leader() then error(('lag: node %d leads, so it has every entry; choose another node'):format(id), 0) end
  node.stuck_at = node.stuck_at or self.world:committed()
  self.world:narrow(id, NARROW_BYTES)
  must_put(self, 'lag', { 'load', ('x'):rep(NARROW_BYTES) })
  while self.world:committed() < node.stuck_at + entries do
    for _ = 2, math.min(100, node.stuck_at + entries - self.world:committed()) do
      write(self)
      run(self, 0)
    end
    must_put(self, 'lag', { 'load', true })
  end
end

--- Parks a node: it still votes, but applies no entries.
---@param id integer
function host:park(id)
  node_of(self, id).is_parked = true
  self.world:starve(id)
  write(self)
  self:advance(SETTLE_MS)
end

--- Fills a node's disk, or frees it with `false`.
---@param id integer
---@param is_full? boolean
function host:fill_disk(id, is_full)
  node_of(self, id)
  self.world:fill(id, is_full ~= false)
  self.has_load = true
end

--- Makes each write to a node's log take `ms`.
---@param id integer
---@param ms integer
function host:slow_disk(id, ms)
  node_of(self, id)
  self.world:throttle(id, ms)
  self.has_load = true -- nodes learn about their disks by writing
end

--- Stops a node, and empties its disk.
---@param id integer
function host:wipe(id)
  self:silence(id)
  self.world:fill(id, false)
  self.world:wipe(id)
  self.nodes[id].is_wiped = true
end

--- Sets the answer of the query that the policy names as its `input`. With `failure`, the query fails with that message.
---@param value any
---@param failure string?
function host:input(value, failure) must_put(self, 'input', common.input_args(self.stand_in, value, failure)) end

---@return integer[] ids in ascending order
function host:voters() return common.ids_of(self.state.members, 'voter') end

---@return integer[] ids in ascending order
function host:learners() return common.ids_of(self.state.members, 'learner') end

---@return integer? id nil while no leader can commit entries
function host:leader() return self.world:leader() end

---@return tidelock.policy.decision[] decisions of `review`, oldest first; invitations are in host:status()
function host:decisions() return { unpack(self.decided) } end

---@return string? why the policy has failed; needs the option may_fail
function host:failure() return self.state.alarm end

--- Returns the membership as of the last entry.
---@return { members: tidelock.policy.member[], invited: table[], waiting?: table }
function host:status() return self.state end

---@return integer ms the cluster time
function host:now() return self.epoch + self.world:now() end

function host:close() self.world:close() end

-- The nodes' logs would bury the output of specs. Show them only for a policy that writes to the log.
local quiet_host = {}
for name, method in pairs(host) do quiet_host[name] = function(...) return machine.silently(method, ...) end end
quiet_host.__index = quiet_host

local function have_reported(members, founders)
  for _, member in ipairs(members) do
    local given = founders[member.id]
    local lacks_tags = next(given.tags or {}) and not next(member.tags)
    if lacks_tags or member.zone ~= (given.zone or '') or member.priority ~= (given.priority or 0) then return false end
  end
  return true
end

-- Starts the founders, lets node 1 win the first election, and waits until all have reported their zones and tags.
local function found(self, founders)
  self.world:skew_all(self.epoch - START)
  for id, given in ipairs(founders) do
    common.check_fields('a founder', given, 'zone tags priority')
    self.nodes[id] = {}
    self.world:describe(id, given)
    assert(self.world:start(id))
  end
  run(self, HEARTBEAT_MS)
  self.world:campaign(1)
  local deadline = self:now() + FORM_MS
  repeat
    self:advance(ELECTION_MS)
    if self:now() > deadline then error("the founders did not form a cluster; check their zones and tags, like { disk = 'ssd' }", 0) end
  until self.state and have_reported(self.state.members, founders)
  self:advance(SETTLE_MS)
  self.cluster_id = common.decode(assert(self.world:status(self.world:leader() or 1))).cluster
end

--- Starts a cluster under a bundled policy.
---@param bundle string
---@param options tidelock.test.policy_options
---@return tidelock.test.policy_host
local function new(bundle, options)
  common.check_fields('the table of options', options, 'nodes now may_fail')
  local nodes, founders = options.nodes or 3, {}
  for id = 1, native.whole('nodes', type(nodes) == 'table' and #nodes or nodes, 1, NODES) do
    founders[id] = type(nodes) == 'table' and nodes[id] or {}
  end
  local self = { stand_in = common.stand_in(bundle), may_fail = options.may_fail, nodes = {}, decided = {}, decided_at = 0, applied = 0 }
  self.world = world.new { seed = 1, nodes = NODES, founders = #founders, bundles = { self.stand_in.bundle, bundle },
    election_ms = ELECTION_MS, heartbeat_ms = HEARTBEAT_MS, delay_ms = 1, write_ms = 0, apply_ms = 0,
    snapshot_ms = 0, snapshot_bytes = 0, snapshot_entries = 0, snapshot_every = 0, snapshot_keep = LAG_MAX, sweep_rows = 0 }
  self.epoch = native.whole('now', options.now or START, 0, 2 ^ 53) - self.world:now()
  setmetatable(self, bundle:find 'ctx%.log' and host or quiet_host)
  machine.silently(found, self, founders)
  return self
end

return { new = new }
