-- spec/support/policy_faults.lua: runs a seed in which `autopilot` meets full disks or a stop of the whole cluster, and returns what it
-- has found broken, or nil. spec/sim/README.md states the checks.
local core = require 'spec.support.core'
local W = require 'spec.support.replicas'
local C = core.load('base/prng.h', 'wire/members.h')

local CLUSTER_TIME_MS = 1700000000000 -- when a world begins
local STEADY_MS, DEAD_MS, BEGINS_MS, HOUR_MS = 3000, 20000, 30000, 3600000

-- Waits until `begins`, so that a seed can fill disks first. A blind one ignores them, like the autopilot of 0.6.0.
local POLICY = [[
local pilot = require 'tidelock.policy'.autopilot { target = $target, steady = $steady, dead = $dead }
return { name = 'pilot', every = $every, admit = pilot.admit,
  review = function(ctx, view)
    if view.now < $begins then return { wait = $begins - view.now, why = 'it is too early' } end
    if $blind then
      for _, member in ipairs(view.members) do member.full = nil end
    end
    return pilot.review(ctx, view)
  end }]]

local Seed = {}
Seed.__index = Seed

function Seed:draw(least, most) return tonumber(C.prng_between(self.prng, least, most)) end
function Seed:one_in(count) return self:draw(1, count) == 1 end
function Seed:now() return tonumber(C.replica_world_now(self.w.world)) end
function Seed:fill(node) C.sim_disk_full(C.replica_world_disk(self.w.world, node), true) end

-- Returns the first `count` nodes in random order.
function Seed:shuffled(count)
  local nodes = {}
  for node = 0, count - 1 do table.insert(nodes, self:draw(1, node + 1), node) end
  return nodes
end

function Seed:form(options)
  local settings = { target = options.target, steady = STEADY_MS, dead = DEAD_MS, blind = options.blind, every = options.every,
    begins = CLUSTER_TIME_MS + (options.begins or 0) }
  local policy = POLICY:gsub('%$(%a+)', function(name) return tostring(settings[name]) end)
  local w = W.new { seed = self:draw(1, 2 ^ 32), nodes = options.voters + options.spares, founders = options.voters,
    bundles = W.with_policy(policy), election_ms = self:draw(700, 1300), heartbeat_ms = 200, delay_ms_max = self:draw(1, 10) }
  self.w = w
  w:start_all()
  w:ready()
  for node = options.voters, w.nodes - 1 do
    w:until_true('a spare joins', function() return w:join(node, 0).ok end)
  end
  self:must_write 'at first'
end

function Seed:leader()
  self.w:until_true('a node leads', function() return self.w:leader() ~= W.NOBODY end)
  return self.w:leader()
end

function Seed:write()
  local reply = self.w:call(self:leader(), 'counter.add', 'n')
  if not reply.ok then return false, reply.message end
  assert(reply.value > self.acknowledged, 'an acknowledged write is lost')
  self.acknowledged = reply.value
  return true
end

function Seed:write_for(ms)
  local ends = self:now() + ms
  while self:now() < ends do
    self:write()
    self.w:run(self:draw(500, 1500))
  end
end

function Seed:must_write(when)
  local ok, why
  for _ = 1, 10 do
    ok, why = self:write()
    if ok then return end
    self.w:run(1000)
  end
  error(('writes have stopped %s: %s'):format(when, why), 0)
end

-- Returns 'voter' or 'learner'; nil if the node was removed.
function Seed:role(node)
  local members, pending = core.ffi.new 'struct members', core.ffi.new 'bool[1]'
  assert(C.replica_world_members(self.w.world, self:leader(), members, pending))
  for i = 0, tonumber(members.count) - 1 do
    local member = members.list[i]
    if member.id == node + 1 then return bit.band(member.roles, C.MEMBER_VOTER) ~= 0 and 'voter' or 'learner' end
  end
end

function Seed:check_replaced(node)
  self.w:crash(node)
  self:write_for(DEAD_MS + 10000)
  self:must_write 'after the death of a voter'
  assert(self:role(node) == nil, 'a dead voter was not replaced')
end

local themes = {}

-- The disks of a minority fill before the policy acts.
function themes.full_minority(self)
  local voters = self:one_in(2) and 5 or 3
  local spares = self:draw(0, voters == 3 and 2 or 1)
  local blind = self:one_in(2)
  self:form { voters = voters, spares = spares, target = 3, blind = blind, begins = BEGINS_MS }
  local order = self:shuffled(voters)
  local full = { unpack(order, 1, (voters - 1) / 2) }
  for _, node in ipairs(full) do self:fill(node) end
  self:write_for(BEGINS_MS - self:now() + 3 * STEADY_MS)
  self:must_write 'although a majority had space'
  for node = 0, self.w.nodes - 1 do assert(self:role(node), 'a member that is up was removed') end
  if not blind then
    local expected = voters + spares > 3 and 'learner' or 'voter'
    for _, node in ipairs(full) do assert(self:role(node) == expected, 'a full member is not a ' .. expected) end
  end
  if spares == 2 then self:check_replaced(order[voters]) end
end

-- The nodes stop one after another, and stay down for longer than `dead`. They apply their logs slowly, and the first to stop starts last.
function themes.shutdown(self)
  local voters = self:one_in(4) and 5 or 3
  self:form { voters = voters, spares = 1, target = voters }
  local w = self.w
  local late = self:draw(0, voters - 1)
  local stop = self:one_in(3) and C.replica_world_crash or C.replica_world_stop
  stop(w.world, late)
  w:run(1000)
  self:write_for(self:draw(1000, 5000))
  for _, node in ipairs(self:shuffled(w.nodes)) do
    if node ~= late then stop(w.world, node) end
    w:run(self:draw(1, 500))
  end
  w:run(self:draw(2 * DEAD_MS, HOUR_MS))
  local others = self:shuffled(w.nodes)
  for _, node in ipairs(others) do
    if node ~= late then w:start(node) end
  end
  w:run(100)
  local applying_ms = self:draw(1, 8000)
  for _, node in ipairs(others) do
    if node ~= late then C.replica_world_hang_machine(w.world, node, applying_ms) end
  end
  self:must_write 'after the restart'
  self:write_for(self:draw(1, 5000))
  w:start(late)
  self:write_for(3000)
  for node = 0, voters - 1 do assert(self:role(node) == 'voter', 'a healthy voter was removed') end
  self:check_replaced(self:draw(0, voters - 1))
end

-- Two of three voters are full for an hour, under a policy that asks for frequent reviews and does not help.
function themes.full_majority(self)
  self:form { voters = 3, spares = 2, target = 3, blind = true, every = "'1s'" }
  local w = self.w
  local first, second = unpack(self:shuffled(3))
  self:fill(first)
  self:fill(second)
  self:write_for(20000)
  assert(not self:write(), 'a majority still has space')
  local before = w:status(self:leader())
  w:run(HOUR_MS)
  local leader = self:leader()
  local logged = tonumber(w:status(leader).last - before.last)
  assert(logged < 10, ('%d entries were logged without news'):format(logged))
  w:crash(leader)
  w:start(leader)
  w:ready()
  assert(w:status(self:leader()).term > before.term, 'there was no election')
  local rescue = { { op = 'promote', id = 4 }, { op = 'promote', id = 5 }, { op = 'demote', id = first + 1 },
    { op = 'demote', id = second + 1 } }
  w:until_true("the operator's change is accepted", function() return w:change(self:leader(), rescue).ok end)
  self:must_write "after the operator's change"
end

return function(theme, seed)
  local self = setmetatable({ prng = core.ffi.new 'struct prng', acknowledged = 0 }, Seed)
  C.prng_seed(self.prng, seed)
  local ok, why = pcall(themes[theme], self)
  if self.w then C.replica_world_free(core.ffi.gc(self.w.world, nil)) end
  return not ok and why or nil
end
