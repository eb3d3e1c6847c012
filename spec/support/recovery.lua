-- spec/support/recovery.lua: one seed of faults that last from a second to ten minutes. When they end, a healthy majority must write
-- within the bound that the manual promises. spec/sim/README.md states the checks.
local core = require 'spec.support.core'
local W = require 'spec.support.replicas'
local C = core.load('base/prng.h', 'tools/sim/cluster/holding.h')

local BOUND = { timeouts = 8, syncs = 16, trips = 20, ms = 3000 }
local DOWN_TIMEOUTS = 10 -- until a node with a hung disk counts as down
local GIVE_UP_TIMEOUTS = 10 -- until a leader that serves nobody on its slow links steps down
local LONGEST_MS, REPLAY_MS, WRITE_MS_MAX = 600000, 60000, 2
local STEP_MS, STEPS_OF_FAULTS, WRITES_DURING_FAULTS = 50, 2000, 200
-- A held disk or a pause can be ended at any time, so they are begun for longer than a seed runs.
local FOREVER_MS = 10 * LONGEST_MS

local function cut_links(cuts_out, cuts_in, on)
  return function(seed, node)
    for peer = 0, seed.voters - 1 do
      if peer ~= node and cuts_out then seed.w:cut(node, peer, on) end
      if peer ~= node and cuts_in then seed.w:cut(peer, node, on) end
    end
  end
end

local function hold_disk(seed, node) C.replica_world_hold_disk(seed.w.world, node, true) end
local function release_disk(seed, node) C.replica_world_hold_disk(seed.w.world, node, false) end
local function crash(seed, node) seed.w:crash(node) end

local function start(seed, node)
  if seed:is_up(node) then return end
  seed.w:start(node)
  seed.has_restarted = true
end

local function fill_disk(full)
  return function(seed, node) C.sim_disk_full(C.replica_world_disk(seed.w.world, node), full) end
end

-- The writes that have gathered pass, and the disk stalls again.
local function stutter(seed, node)
  release_disk(seed, node)
  seed.w:run(1)
  hold_disk(seed, node)
end

local function restart(seed, node)
  crash(seed, node)
  start(seed, node)
end

local function start_with_slow_replay(seed, node)
  local committed = tonumber(C.replica_world_committed(seed.w.world))
  C.replica_world_slow_replay(seed.w.world, node, math.ceil(REPLAY_MS / committed))
  restart(seed, node)
end

-- begin and clear act on one node, and so does `again`, at random times in between.
-- may_stay: the fault may remain on one voter after the others have ended. on_one: it strikes only one node.
-- awaited_ms: if it stays, safety makes voters that have restarted wait so long for its node, whose log may be the newest.
-- delays_writes: a leader that has also lost a link needs this disk for each write, until it counts as down.
-- needs_log: not with compaction, where a snapshot that replaces the replay waits for the entries that the machine has already been given.
local FAULTS = {
  { name = 'a full disk', may_stay = true, begin = fill_disk(true), clear = fill_disk(false) },
  { name = 'a stalled disk', may_stay = true, awaited_ms = 30000, delays_writes = true, begin = hold_disk, clear = release_disk },
  { name = 'a disk that stalls again and again', delays_writes = true, begin = hold_disk, again = stutter, clear = release_disk },
  { name = 'a slow disk', delays_writes = true,
    begin = function(seed, node) C.replica_world_throttle(seed.w.world, node, seed:draw(seed.timeout / 2, 3 * seed.timeout)) end,
    clear = function(seed, node) C.replica_world_throttle(seed.w.world, node, seed.sync_ms) end },
  { name = 'a pause', may_stay = true,
    begin = function(seed, node) C.replica_world_pause(seed.w.world, node, FOREVER_MS) end,
    clear = function(seed, node) C.replica_world_resume(seed.w.world, node) end },
  { name = 'a crash', may_stay = true, begin = crash, clear = start },
  { name = 'a restart loop', begin = restart, again = restart, clear = start },
  { name = 'a crash with a slow replay', on_one = true, needs_log = true, begin = crash, clear = start_with_slow_replay },
  { name = 'a partition', may_stay = true, begin = cut_links(true, true, true), clear = cut_links(true, true, false) },
  { name = 'no incoming links', begin = cut_links(false, true, true), clear = cut_links(false, true, false) },
  { name = 'no outgoing links', begin = cut_links(true, false, true), clear = cut_links(true, false, false) },
}

local FAULT = {}
for _, fault in ipairs(FAULTS) do FAULT[fault.name] = fault end

local function cut_one_link(cuts_out, cuts_in)
  return function(seed, node)
    if cuts_out then seed.w:cut(node, seed.unreached, true) end
    if cuts_in then seed.w:cut(seed.unreached, node, true) end
  end
end

local function flap_one_link(seed, node)
  local is_cut = seed:one_in(2)
  seed.w:cut(node, seed.unreached, is_cut)
  seed.w:cut(seed.unreached, node, is_cut)
end

-- In a seed of lasting faults, each node of a minority keeps one fault from each of the first two lists.
local OF_NODES = { FAULT['a full disk'], FAULT['a stalled disk'], FAULT['a disk that stalls again and again'], FAULT['a slow disk'],
  FAULT['a pause'], FAULT['a crash'], FAULT['a restart loop'] }
local OF_LINKS = { FAULT['a partition'], FAULT['no incoming links'], FAULT['no outgoing links'],
  { name = 'one cut link', begin = cut_one_link(true, true) },
  { name = 'one cut outgoing link', begin = cut_one_link(true, false) },
  { name = 'one cut incoming link', begin = cut_one_link(false, true) },
  { name = 'one link that flaps', begin = flap_one_link, again = flap_one_link } }
local PASSING = { FAULT['a full disk'], FAULT['a stalled disk'], FAULT['a slow disk'], FAULT['a pause'], FAULT['a crash'] }

-- A seed draws its faults from one theme, because a few kinds meet each other more often than all would. A theme without names has all.
local THEMES = {
  { compacts = true },
  { compacts = false },
  { 'a full disk', 'a stalled disk', compacts = true },
  { 'a full disk', 'a stalled disk', 'a slow disk', compacts = true },
  { 'a stalled disk', 'a disk that stalls again and again', 'a slow disk', 'a crash', 'a partition', compacts = true },
  { 'a crash with a slow replay', 'a full disk', 'a crash', 'a partition', compacts = false },
}

local Seed = {}
Seed.__index = Seed

function Seed:draw(least, most) return tonumber(C.prng_between(self.prng, math.floor(least), math.floor(most))) end
function Seed:one_in(count) return self:draw(1, count) == 1 end
function Seed:one_of(list) return list[self:draw(1, #list)] end
function Seed:now() return tonumber(C.replica_world_now(self.w.world)) end
function Seed:is_up(node) return C.replica_world_look(self.w.world, node).up end
function Seed:tell(...) table.insert(self.story, string.format(...)) end

function Seed:form()
  local delay_ms = self:draw(1, self:one_in(4) and 20 or 3)
  self.voters = self:one_in(5) and 5 or 3
  self.timeout, self.trip_ms = self:draw(700, 1300), 2 * delay_ms
  self.sync_ms = self:one_in(6) and self:draw(10, self.timeout / 2 - 2 * WRITE_MS_MAX) or 0
  self.theme = self:one_of(THEMES)
  local w = W.new { seed = self:draw(1, 2 ^ 32), nodes = self.voters, election_ms = self.timeout,
    heartbeat_ms = self:draw(self.timeout / 10, self.timeout / 5), delay_ms_max = delay_ms, write_ms_max = WRITE_MS_MAX,
    snapshots = self.theme.compacts and { entries = 40, keep = 0 } or nil }
  self.w = w
  if self:one_in(3) then
    for node = 0, self.voters - 1 do C.replica_world_priority(w.world, node, self:draw(0, 2)) end
  end
  w:start_all()
  w:ready()
  if self:one_in(4) then
    w:until_true('leases are on', function() return w:call(0, 'tidelock.limits', 'lease_drift_ms', 10).ok end)
  end
  for node = 0, self.voters - 1 do C.replica_world_throttle(w.world, node, self.sync_ms) end
  C.replica_world_reject(w.world, self:one_in(2))
  self:run_with_writes(3 * self.timeout, {})
end

-- Returns the leader, followed by the other voters in a random order.
function Seed:draw_order()
  local leader = self.w:leader()
  if leader == W.NOBODY then leader = 0 end
  local order = {}
  for node = 0, self.voters - 1 do
    if node ~= leader then table.insert(order, self:draw(1, #order + 1), node) end
  end
  table.insert(order, 1, leader)
  return order
end

-- Returns the leader, one follower, a majority with the leader, all followers, or all voters.
function Seed:draw_victims(only_one)
  local order = self:draw_order()
  local groups = { { 1, 1 }, { 2, 2 }, { 1, (self.voters + 1) / 2 }, { 2, self.voters }, { 1, self.voters } }
  local group = groups[self:draw(1, only_one and 2 or #groups)]
  return { unpack(order, group[1], group[2]) }
end

function Seed:ask(node) return self.w:ask(node, { timeout = self.timeout + 8 * self.sync_ms + self.down_ms }, 'counter.add', 'n') end

function Seed:repeat_faults(strikes, step_ms)
  for _, strike in ipairs(strikes) do
    for _, victim in ipairs(strike.fault.again and strike.victims or {}) do
      if self:one_in(math.max(1, strike.every_ms / step_ms)) then strike.fault.again(self, victim) end
    end
  end
end

-- A long time takes as many steps and writes as a short one.
function Seed:run_with_writes(ms, strikes)
  local step_ms = math.max(STEP_MS, math.floor(ms / STEPS_OF_FAULTS))
  local steps_per_write = math.max(2, ms / step_ms / WRITES_DURING_FAULTS)
  local ends_at = self:now() + ms
  while self:now() < ends_at do
    local node = self:draw(0, self.voters - 1)
    if self:one_in(steps_per_write) and self:is_up(node) then self:ask(node) end
    self:repeat_faults(strikes, step_ms)
    self.w:run(step_ms)
  end
end

function Seed:draw_fault(other, stays)
  local in_theme, choices = {}, {}
  for _, name in ipairs(self.theme) do in_theme[name] = true end
  for _, fault in ipairs(FAULTS) do
    local fits = (fault.may_stay or not stays) and not (fault.needs_log and self.theme.compacts)
    if fits and fault ~= other and (#self.theme == 0 or in_theme[fault.name]) then choices[#choices + 1] = fault end
  end
  return self:one_of(choices)
end

function Seed:strike(strikes, lasts_ms, stays)
  local fault = self:draw_fault(strikes[1] and strikes[1].fault, stays)
  local strike = { fault = fault, stays = stays, victims = self:draw_victims(stays or fault.on_one),
    every_ms = math.max(self:draw(500, 15000), lasts_ms / 40) }
  for _, victim in ipairs(strike.victims) do fault.begin(self, victim) end
  table.insert(strikes, strike)
  self:tell('at %d ms %s on %s%s', self:now(), fault.name, table.concat(strike.victims, '+'), stays and ', which stays' or '')
end

-- Returns true if a fault stays on one voter.
function Seed:run_faults()
  local lasts_ms = self:one_in(8) and LONGEST_MS or math.floor(1000 * (LONGEST_MS / 1000) ^ (self:draw(0, 100) / 100))
  local lag_ms = self:draw(0, math.min(lasts_ms, self:one_of { 30, 2500, lasts_ms }))
  local strikes, staying = {}, self:one_of { 0, 0, 1, 2, 2 } -- the number of the fault that stays
  self:strike(strikes, lasts_ms, staying == 1)
  self:run_with_writes(lag_ms, strikes)
  if staying > 0 or not self:one_in(3) then self:strike(strikes, lasts_ms, staying == 2) end
  self:run_with_writes(lasts_ms - lag_ms, strikes)
  for _, strike in ipairs(strikes) do
    for _, victim in ipairs(strike.stays and {} or strike.victims) do strike.fault.clear(self, victim) end
  end
  for node = 0, self.voters - 1 do start(self, node) end -- one may have stopped because its disk was full
  self:tell('their end at %d ms', self:now())
  local stays = strikes[staying]
  if not stays then return false end
  stays.fault.begin(self, stays.victims[1])
  self.safety_ms = self.has_restarted and stays.fault.awaited_ms or 0
  return true
end

function Seed:bound_ms()
  return BOUND.timeouts * self.timeout + BOUND.syncs * (self.sync_ms + 2 * WRITE_MS_MAX) + BOUND.trips * self.trip_ms + BOUND.ms
end

-- Each running node gets a write several times in an election timeout, because a request may wait at a node that is still sick.
function Seed:check_writes_for(ms)
  local bound = self:bound_ms()
  local written_at, calm_at, requests = self:now(), self:now() + ms, {}
  while written_at <= calm_at do
    local node = self:draw(0, self.voters - 1)
    if self:is_up(node) then requests[self:ask(node)] = true end
    self:repeat_faults(self.lasting, STEP_MS)
    self.w:run(STEP_MS)
    for request in pairs(requests) do
      if C.replica_world_settled(self.w.world, request) then
        if C.replica_world_reply(self.w.world, request).ok then written_at = self:now() end
        requests[request] = nil
      end
    end
    if self:now() - written_at > bound + self.safety_ms + self.down_ms then error(('writes stop for more than %d ms'):format(bound), 0) end
  end
end

function Seed:lose_voter()
  local victim = self:draw_victims(true)[1]
  crash(self, victim)
  self:tell('at %d ms a crash of %d, which stays', self:now(), victim)
end

function Seed:run()
  self:form()
  local has_lost_one = self:run_faults()
  if not has_lost_one then
    if self:one_in(2) then self:check_writes_for(self:draw(0, 3 * self.timeout)) end
    self:lose_voter()
  end
  self:check_writes_for(4 * self.timeout)
end

function Seed:begin_lasting_faults(minority)
  local strikes = {}
  for _, node in ipairs(minority) do
    for _, faults in ipairs { OF_NODES, OF_LINKS } do
      local strike = { fault = self:one_of(faults), victims = { node }, every_ms = self:draw(500, 15000) }
      table.insert(strikes, self:draw(1, #strikes + 1), strike)
    end
  end
  for _, strike in ipairs(strikes) do
    strike.fault.begin(self, strike.victims[1])
    table.insert(self.lasting, strike)
    self:tell('at %d ms %s on %d, which stays', self:now(), strike.fault.name, strike.victims[1])
    self:run_with_writes(self:one_of { 0, 300, 3000 }, self.lasting)
  end
end

function Seed:run_passing_fault(victims)
  local fault = self:one_of(PASSING)
  self:tell('at %d ms %s on %s', self:now(), fault.name, table.concat(victims, '+'))
  for _, node in ipairs(victims) do fault.begin(self, node) end
  self:run_with_writes(self:one_of { 100, 2000, 12000 }, self.lasting)
  for _, node in ipairs(victims) do
    fault.clear(self, node)
    start(self, node) -- it may have stopped because its disk was full
  end
  self:tell('its end at %d ms', self:now())
end

function Seed:run_lasting()
  self:form()
  C.replica_world_reject(self.w.world, false) -- a link that rejects connections looks like a process that has ended
  local order = self:draw_order()
  if self:one_in(4) then table.insert(order, table.remove(order, 1)) end -- the leader stays healthy
  local sick = (self.voters - 1) / 2
  local healthy = { unpack(order, sick + 1) }
  self.unreached = self:one_of(healthy)
  self:tell('single links lead to %d', self.unreached)
  self:begin_lasting_faults { unpack(order, 1, sick) }
  if not self:one_in(3) then self:run_passing_fault(self:one_in(3) and healthy or { self:one_of(healthy) }) end
  for _, strike in ipairs(self.lasting) do
    if strike.fault.delays_writes then self.down_ms = DOWN_TIMEOUTS * self.timeout end
    if self.has_restarted then self.safety_ms = strike.fault.awaited_ms or self.safety_ms end
  end
  self:check_writes_for(20 * self.timeout)
end

-- One connection goes silent for good: an open one, or the next one at an early step. A voter crashes before or after that is noticed.
function Seed:run_silent()
  self:form()
  if self:one_in(3) then self:run_passing_fault(self:draw_victims(true)) end
  local order = self:draw_order()
  local from = table.remove(order, self:draw(1, #order))
  local to, step = self:one_of(order), self:one_in(3) and 0 or self:draw(1, 8)
  C.replica_world_silence(self.w.world, from, to, step)
  if step > 0 then C.replica_world_break(self.w.world, from, to) end
  self:tell('at %d ms silence from %d to %d at step %d', self:now(), from, to, step)
  self:run_with_writes(self:one_of { 0, 100, 3000, 15000 }, {})
  for _ = 1, (self.voters - 1) / 2 do self:lose_voter() end
  self:check_writes_for(20 * self.timeout)
end

-- Writes more than a degraded link carries, through any node, and checks the gaps between successes.
function Seed:overload(ms, load)
  local ends_at, written_at, requests = self:now() + ms, self:now(), {}
  while self:now() < ends_at do
    local node = self:draw(0, self.voters - 1)
    if self:is_up(node) then requests[self.w:ask(node, { timeout = load.timeout }, 'counter.note', load.text)] = true end
    self.w:run(load.every_ms)
    for request in pairs(requests) do
      if C.replica_world_settled(self.w.world, request) then
        if C.replica_world_reply(self.w.world, request).ok then written_at = self:now() end
        requests[request] = nil
      end
    end
    if self:now() - written_at > load.gap_ms then error(('writes stop for more than %d ms'):format(load.gap_ms), 0) end
  end
end

-- The leader's links carry only a part of the load, for good. Some seeds meet a passing fault first, and another while the queues are full.
function Seed:run_degraded()
  self:form()
  if self:one_in(3) then
    self:run_passing_fault(self:draw_victims(true))
    self:check_writes_for(4 * self.timeout)
  end
  local load = { text = ('x'):rep(self:draw(15000, 30000)), every_ms = self:draw(150, 300), timeout = self:draw(4, 6) * self.timeout }
  load.gap_ms = self:bound_ms() + load.timeout + GIVE_UP_TIMEOUTS * self.timeout
  local leader, rate = self:draw_order()[1], math.floor(#load.text * 1000 / load.every_ms * self:draw(30, 70) / 100)
  for peer = 0, self.voters - 1 do C.replica_world_bandwidth(self.w.world, leader, peer, rate) end
  self:tell('at %d ms %d bytes a second from %d', self:now(), rate, leader)
  if self:one_in(3) then
    local ms = self:draw(0, 20 * self.timeout)
    self:overload(ms, load)
    self:run_passing_fault(self:draw_victims(true))
    -- A leader that is elected again must first send what it has accepted so far.
    load.gap_ms = load.gap_ms + ms / load.every_ms * #load.text * 1000 / rate - ms
  end
  self:overload(load.gap_ms + 15 * self.timeout, load)
end

local RUNS = { passing = Seed.run, lasting = Seed.run_lasting, silent = Seed.run_silent, degraded = Seed.run_degraded }

-- Runs a seed of one of the kinds in RUNS. Returns what it has found broken, or nil.
return function(seed, kind)
  local self = setmetatable({ prng = core.ffi.new 'struct prng', story = {}, lasting = {}, safety_ms = 0, down_ms = 0 }, Seed)
  C.prng_seed(self.prng, seed)
  local ok, why = pcall(RUNS[kind], self)
  local broken = not ok and ('%s (at %d ms, election timeout %d ms, syncs %d ms, %d voters numbered from 0, after %s)')
    :format(why, self:now(), self.timeout, self.sync_ms, self.voters, table.concat(self.story, '; '))
  C.replica_world_free(core.ffi.gc(self.w.world, nil))
  return broken or nil
end
