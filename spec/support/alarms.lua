-- spec/support/alarms.lua: one seed of transient faults, each on one node or on all nodes together. They destroy nothing, so they must
-- cost no voter, no lease and little time. spec/sim/README.md states the checks.
local core = require 'spec.support.core'
local W = require 'spec.support.replicas'
local C = core.load('base/prng.h', 'wire/members.h')

local ROUNDS, STEP_MS, WRITE_MS_MAX = 10, 10, 2

-- How long writes may stop while no fault is active: so many election timeouts, syncs and round trips. A blip ends within an election
-- timeout, so the leader could stay. Its bound has time for an election only if syncs are fast.
local GAP = { timeouts = 8, syncs = 16, trips = 20 }
local GAP_AFTER_BLIP = { timeouts = 2, syncs = 4, trips = 20 }

local function on_link(set, on)
  return function(w, target)
    set(w.world, target.node, target.peer, on)
    set(w.world, target.peer, target.node, on)
  end
end

local function on_node(delay)
  return function(w, target, left_ms) delay(w.world, target.node, left_ms) end
end

local function crash(w, target) w:crash(target.node) end

-- Also ends a start that hangs.
local function restart(w, target)
  w:crash(target.node)
  w:start(target.node)
end

-- Each start takes a while, and the node crashes again soon after it.
local function restart_often(w, target, _, seed)
  if C.replica_world_look(w.world, target.node).up then
    if seed:one_in(5) then C.replica_world_hang_start(w.world, target.node) end
  elseif seed:one_in(20) then
    restart(w, target)
  end
end

-- `hold` runs at every step of a fault, so that no other fault ends it early.
-- on_links: strikes the links of a node. looks_fatal: is evidence that a process has ended, so it is never part of a blip.
-- may_last: on all nodes, it may last for many election timeouts. The two others would cost too much CPU.
local FAULTS = {
  { name = 'dropped packets', on_links = true, hold = on_link(C.replica_world_stall, true), clear = on_link(C.replica_world_stall, false) },
  { name = 'refused connections', on_links = true, looks_fatal = true, may_last = true,
    hold = on_link(C.replica_world_cut, true), clear = on_link(C.replica_world_cut, false) },
  { name = 'a stalled disk', may_last = true, hold = on_node(C.replica_world_hang) },
  { name = 'a pause', may_last = true, hold = on_node(C.replica_world_pause) },
  { name = 'a crash', looks_fatal = true, may_last = true, hold = crash, clear = restart },
  { name = 'a restart loop', looks_fatal = true, hold = restart_often, clear = restart },
}

local Seed = {}
Seed.__index = Seed

function Seed:draw(least, most) return tonumber(C.prng_between(self.prng, math.floor(least), math.floor(most))) end
function Seed:one_in(count) return self:draw(1, count) == 1 end
function Seed:now() return tonumber(C.replica_world_now(self.w.world)) end

-- Draws a cluster with a spare. In some seeds `autopilot` replaces a voter that is down for `dead_ms`, which no fault of a single node
-- explains. A policy makes each restart several times dearer, so the other seeds have none.
function Seed:form()
  local timeout, delay_ms = self:draw(700, 1300), self:draw(1, self:one_in(4) and 20 or 3)
  self.voters = self:one_in(5) and 5 or 3
  self.timeout, self.trip_ms = timeout, 2 * delay_ms
  self.slow_ms = self:draw(timeout / 10, 2.5 * timeout)
  self.dead_ms = 8 * timeout + 4 * self.slow_ms
  self.has_policy = self:one_in(4)
  local bundles = self.has_policy and W.governed(('autopilot { target = %d, dead = %d }'):format(self.voters, self.dead_ms)) or nil
  local w = W.new { seed = self:draw(1, 2 ^ 32), nodes = self.voters + 1, founders = self.voters, bundles = bundles,
    election_ms = timeout, heartbeat_ms = self:draw(timeout / 10, timeout / 5), delay_ms_max = delay_ms, write_ms_max = WRITE_MS_MAX,
    offers_writes = self:one_in(2), gathers = self:one_in(2) }
  self.w = w
  if self:one_in(4) then
    for node = 0, self.voters - 1 do C.replica_world_priority(w.world, node, self:draw(0, 2)) end
  end
  w:start_all()
  w:ready()
  local spare = { op = 'add', id = self.voters + 1, address = 'h:730' .. self.voters }
  w:until_true('the spare is invited', function() return w:change(0, { spare }).ok end)
  w:until_true('the spare joins', function() return w:join(self.voters, 0).ok end)
  if not self:one_in(4) then
    w:until_true('leases are on', function() return w:call(0, 'tidelock.limits', 'lease_drift_ms', 10).ok end)
  end
  C.replica_world_reject(w.world, true)
end

-- Each node has a client, which writes several times in an election timeout.
function Seed:step()
  local w = self.w
  w:run(STEP_MS)
  for node = 0, w.nodes - 1 do
    local request = self.requests[node]
    if request and C.replica_world_settled(w.world, request) then
      if C.replica_world_reply(w.world, request).ok then self.written_at = self:now() end
      self.requests[node] = nil
    elseif not request and self:one_in(self.timeout / STEP_MS / 2) and C.replica_world_look(w.world, node).up then
      self.requests[node] = w:ask(node, { timeout = 60000 }, 'counter.add', 'n')
    end
  end
end

-- Returns the leader, the spare or any voter; or nil, which means all nodes.
function Seed:draw_victim()
  local choice, leader = self:draw(1, 7), self.w:leader()
  if choice <= 2 then return nil end
  if choice <= 4 then return self.voters end
  if choice <= 6 and leader ~= W.NOBODY then return leader end
  return self:draw(0, self.voters - 1)
end

-- Returns the nodes or links that a fault strikes. Without a victim, these are all.
function Seed:targets(fault, victim)
  local targets = {}
  for node = 0, self.w.nodes - 1 do
    local is_struck = victim == nil or victim == node
    if not fault.on_links then
      if is_struck then targets[#targets + 1] = { node = node } end
    else
      for peer = 0, node - 1 do
        if is_struck or victim == peer then targets[#targets + 1] = { node = node, peer = peer } end
      end
    end
  end
  return targets
end

-- Adds a fault to the round's spans. It reaches and leaves each of its targets with a lag of its own.
function Seed:draw_fault(fault, is_blip, spans)
  local victim = self:draw_victim()
  local longest, lag = 2 * self.timeout, self.timeout
  if is_blip then
    longest, lag = 0.6 * self.timeout, self.timeout / 20
  elseif fault.may_last and not victim and (self.has_policy or self:one_in(8)) then
    longest, lag = 4 * self.dead_ms, 3 * self.timeout
  end
  local lasts = self:draw(longest / 3, longest)
  table.insert(self.story, ('%s on %s for %d ms'):format(fault.name, victim and 'node ' .. victim + 1 or 'all nodes', lasts))
  for _, target in ipairs(self:targets(fault, victim)) do
    local from = self:draw(0, lag / STEP_MS)
    local to = math.max(from + 1, self:draw(lasts / STEP_MS, (lasts + lag) / STEP_MS))
    table.insert(spans, { fault = fault, target = target, from = from, to = to })
    spans.last = math.max(spans.last, to)
  end
end

function Seed:run_faults(is_blip)
  local spans = { last = 0 }
  self.story = {}
  while #spans == 0 do
    for _, fault in ipairs(FAULTS) do
      if self:one_in(3) and not (is_blip and fault.looks_fatal) then self:draw_fault(fault, is_blip, spans) end
    end
  end
  for step = 0, spans.last do
    for _, span in ipairs(spans) do
      if step >= span.from and step < span.to then span.fault.hold(self.w, span.target, (span.to - step) * STEP_MS, self) end
      if step == span.to and span.fault.clear then span.fault.clear(self.w, span.target) end
    end
    self:step()
  end
end

-- Runs until a write succeeds that is so late that no election from before can be under way.
function Seed:check_gaps(gap, sync_ms)
  local bound = gap.timeouts * self.timeout + gap.syncs * sync_ms + gap.trips * self.trip_ms
  local calm_at = self:now() + 2 * self.timeout + 3 * sync_ms
  self.written_at = self:now()
  while self.written_at < calm_at do
    self:step()
    if self:now() - self.written_at > bound then error(('writes stop for more than %d ms'):format(bound), 0) end
  end
end

function Seed:check_voters()
  local members, pending = core.ffi.new 'struct members', core.ffi.new 'bool[1]'
  for node = 0, self.voters - 1 do
    if not C.replica_world_members(self.w.world, node, members, pending) then error('a voter has stopped: ' .. self.w:fatal(node), 0) end
    for i = 0, tonumber(members.count) - 1 do
      local member = members.list[i]
      local votes = bit.band(member.roles, C.MEMBER_VOTER) ~= 0
      if votes ~= (member.id <= self.voters) then error('the voters have changed', 0) end
    end
  end
end

function Seed:round()
  local before = self.sync_ms
  if self:one_in(4) then self.sync_ms = before == 0 and self.slow_ms or 0 end
  local sync_ms = math.max(before, self.sync_ms) + 2 * WRITE_MS_MAX
  if self.sync_ms ~= before then
    self.story = { 'all disks changed their speed' }
    for node = 0, self.w.nodes - 1 do C.replica_world_throttle(self.w.world, node, self.sync_ms) end
    self:check_gaps(GAP_AFTER_BLIP, sync_ms)
  end
  local is_blip = self:one_in(self.sync_ms == 0 and 6 or 2)
  self:run_faults(is_blip)
  self:check_gaps(is_blip and GAP_AFTER_BLIP or GAP, sync_ms)
  self:check_voters()
end

-- Runs a seed. Returns what it has found broken, or nil.
return function(seed)
  local self = setmetatable({ prng = core.ffi.new 'struct prng', requests = {}, sync_ms = 0, story = { 'the start' } }, Seed)
  C.prng_seed(self.prng, seed)
  local ok, why = pcall(function()
    self:form()
    for _ = 1, ROUNDS do self:round() end
  end)
  local broken = not ok and ('%s (at %d ms, election timeout %d ms, syncs %d ms, after %s)')
    :format(why, self:now(), self.timeout, self.sync_ms, table.concat(self.story, ', '))
  C.replica_world_free(core.ffi.gc(self.w.world, nil))
  return broken or nil
end
