-- A wait ends when its cause ends: seeds of long faults (spec/support/recovery.lua), and scripts on virtual time, whose election timeout
-- is one second. SEEDS=A..B runs other seeds, and lists all that fail.
local P = require 'spec.support.processes'
local recovery = require 'spec.support.recovery'
local seeds = require 'spec.support.seeds'
local FIRST, LAST = seeds.range(100)

local SERVICE = [[return { name = 'n', version = 1, vars = { n = 0 },
  commands = { add = function(ctx) ctx.state.n = ctx.state.n + 1 end } }]]

local PRELUDE = [[
local function open(options)
  options.nodes, options.machine, options.timeout = options.nodes or 3, arg[1], 500
  options.policy = arg[2]
  local c = require 'tidelock.cluster'(options)
  return c, c:wait_leader().id
end

local function write_for(c, ms, pause, node)
  local ends = c:time() + ms
  while c:time() < ends do
    c:go(function() c:with { node = node }:call 'n.add' end)
    c:sleep(pause)
  end
end

local function writes_within(c, ms)
  local began = c:time()
  while not c:call 'n.add' do
    assert(c:time() - began < ms, 'writes have not resumed')
    c:sleep(100)
  end
end
]]

local p
before_each(function() p = P.new(0) end)
after_each(function() p:close() end)

local function play(script, policy)
  local files = { p:write('script.lua', PRELUDE .. script), p:write('n.lua', SERVICE), policy and p:write('policy.lua', policy) }
  p:says('run --mode sim ' .. table.concat(files, ' '), 0)
end

local function run_seeds(kind)
  local failures = {}
  for seed in seeds.each(FIRST, LAST) do
    local broken = recovery(seed, kind)
    if broken then failures[#failures + 1] = ('seed %d: %s'):format(seed, broken) end
  end
  if #failures > 0 then error(table.concat(failures, '\n'), 0) end
end

describe('writes resume within seconds', function()
  it(('after faults of up to ten minutes, seeds %s to %s'):format(FIRST, LAST), function() run_seeds 'passing' end)
  it(('beside a minority with lasting faults of nodes and links, seeds %s to %s'):format(FIRST, LAST), function() run_seeds 'lasting' end)
  it(('after a connection has gone silent for good, seeds %s to %s'):format(FIRST, LAST), function() run_seeds 'silent' end)
  it(("after the leader's links have become too slow, seeds %s to %s"):format(FIRST, LAST), function() run_seeds 'degraded' end)

  it('through a follower that has space again, although it has long refused a snapshot', function()
    play [[
      local c = open { priorities = { 10 }, snapshots = { entries = 20, keep = 0 } }
      c:sleep(3000)
      c:fill_disk(3)
      write_for(c, 150000, 1000)
      c:kill(2)
      c:heal()
      writes_within(c, 5000)]]
  end)

  it('after a full leader has failed to hand over', function()
    play [[
      local c, leader = open {}
      local one, other = leader % 3 + 1, (leader + 1) % 3 + 1
      c:go(function() write_for(c, 5000, 100) end)
      c:sleep(2500)
      c:fill_disk(leader)
      c:hold_disk(one)
      c:hold_disk(other)
      c:sleep(2500)
      c:release_disk(one)
      c:release_disk(other)
      writes_within(c, 8000)]]
  end)

  it('after an election has failed during one stall of all disks', function()
    play [[
      for seed = 1, 6 do
        local c, leader = open { seed = seed }
        c:sleep(1500)
        for id = 1, 3 do c:hold_disk(id) end
        c:go(function() write_for(c, 4000, 100, leader) end)
        c:hold(leader .. '->*')
        c:hold('*->' .. leader)
        c:sleep(1200 + 90 * seed)
        c:release '*'
        c:sleep(15000)
        for id = 1, 3 do c:release_disk(id) end
        writes_within(c, 8000)
        c:close()
      end]]
  end)

  it('after all nodes have voted for themselves during a stall of their first write', function()
    play [[
      for _, nodes in ipairs { 3, 5 } do
        local c = open { nodes = nodes }
        local running = nodes == 3 and 3 or 4
        writes_within(c, 5000) -- a new cluster deploys its service only once it has heard from all founders
        for id = 1, nodes do c:kill(id) end
        c:hold '*'
        for id = 1, running do c:start(id) end
        for id = 1, running do c:hold_disk(id) end
        c:sleep(3000)
        c:release '*'
        c:sleep(20000)
        for id = 1, running do c:release_disk(id) end
        writes_within(c, 5000)
        c:close()
      end]]
  end)

  it('after the candidate has died or frozen while the disks of its voters hung', function()
    play [[
      for seed = 1, 6 do
        local c, leader = open { seed = seed }
        local voter, candidate = leader % 3 + 1, (leader + 1) % 3 + 1
        local dies = seed <= 3 -- otherwise its links stay up, so the voters do not know that it is gone
        c:sleep(1500)
        c:hold_disk(leader)
        c:hold_disk(voter)
        write_for(c, 4000, 100, leader)
        c:sleep(60000)
        if dies then c:kill(candidate) else c:pause(candidate) end
        c:sleep(1000)
        c:release_disk(leader)
        c:release_disk(voter)
        writes_within(c, dies and 3000 or 8000)
        c:close()
      end]]
  end)

  it('through the only node that can win, which has refused its vote while its disk hung', function()
    play [[
      for seed = 1, 3 do
        local c, leader = open { seed = seed }
        local voter, candidate = leader % 3 + 1, (leader + 1) % 3 + 1
        c:sleep(1500)
        c:hold_entries(leader) -- so its log is ahead of the others
        c:hold_disk(leader)
        c:hold_disk(voter)
        write_for(c, 4000, 100, leader)
        c:sleep(60000)
        c:kill(candidate)
        c:release_entries(leader)
        c:sleep(1000)
        c:release_disk(leader)
        c:release_disk(voter)
        writes_within(c, 9000)
        assert(c:wait_leader().id == leader)
        c:close()
      end]]
  end)

  it('after a full leader has chosen a voter whose disk hangs', function()
    play [[
      local c = open { nodes = 5, priorities = { 10 } }
      c:sleep(3000)
      for to = 2, 4 do -- each loses the leadership again by priority, and is a later choice from then on
        c:with { node = 1, timeout = 3000 }:call('tidelock.transfer', to)
        c:wait('node 1 leads', 20000, function() return c:leader() and c:leader().id == 1 end)
        c:sleep(300)
      end
      c:hold_disk(5)
      write_for(c, 1000, 100)
      c:fill_disk(1)
      write_for(c, 2000, 50)
      writes_within(c, 5000)]]
  end)

  it('through a spare, if one voter is full and another is frozen', function()
    play([[
      local c = open { nodes = 4, founders = 3, priorities = { 10 } }
      c:sleep(3000)
      c:fill_disk(2)
      write_for(c, 5000, 200, 1)
      c:node(3):pause()
      write_for(c, 2000, 200, 1)
      c:start(4)
      c:sleep(5000)
      assert(c:with { node = 1 }:call 'n.add')]], "return require 'tidelock.policy'.autopilot { target = 3, steady = 1000, dead = 2000 }")
  end)
end)

describe('a full leader', function()
  it('causes few elections if the only voter with space is too slow to lead', function()
    play [[
      local c, leader = open {}
      c:slow((leader + 1) % 3 + 1, { disk = 2500 })
      c:fill_disk(leader)
      c:fill_disk(leader % 3 + 1)
      write_for(c, 240000, 4000)
      local term = c:wait_leader { within = 60000 }:status().term
      assert(term < 35, term)]]
  end)

  it('lets voters with slow disks elect each other', function()
    play [[
      local c, leader = open {}
      c:slow(leader % 3 + 1, { disk = 2500 })
      c:slow((leader + 1) % 3 + 1, { disk = 2500 })
      c:fill_disk(leader)
      write_for(c, 240000, 4000)
      local now = c:wait_leader { within = 60000 }
      assert(now.id ~= leader and now:status().term < 20, now:status().term)]]
  end)

  it('says in its list of members that it is full', function()
    play [[
      local c, leader = open { nodes = 1 }
      c:fill_disk(leader)
      write_for(c, 3000, 100)
      assert(c:node(leader):status().members[1].full)]]
  end)
end)

describe('a voter with the highest priority', function()
  it('keeps the leadership although each of its entries takes a few heartbeats', function()
    play [[
      local c = open { priorities = { 10 } }
      c:sleep(3000)
      c:slow(1, { script = 300 })
      c:with { node = 1, timeout = 3000 }:call('tidelock.transfer', 2)
      write_for(c, 20000, 1000)
      assert(c:leader().id == 1)]]
  end)

  it('leads soon after its disk has recovered, although transfers to it have failed', function()
    play [[
      local c = open { priorities = { 10 } }
      c:sleep(3000)
      assert(c:with { node = 1, timeout = 3000 }:call('tidelock.transfer', 2))
      c:hold_disk(1)
      c:call 'n.add'
      for _ = 1, 3 do assert(not c:with { node = 2, timeout = 3000 }:call('tidelock.transfer', 1)) end
      c:release_disk(1)
      c:wait('node 1 leads', 12000, function() return c:leader() and c:leader().id == 1 end)]]
  end)
end)

describe('a new leader', function()
  it('never tells its policy that the dead leader is up', function()
    play([[
      local c = open { priorities = { 10 } }
      c:sleep(3000)
      assert(c:leader().id == 1)
      c:kill(1)
      c:sleep(5000)
      assert(c:change_members({ remove = 1 }, { timeout = 5000 }))]], [[
      return { name = 'p', state = { faults = 'map' },
        review = function(ctx, view)
          if view.leader == 1 then ctx.db.faults:del 'up' end
          if view.leader ~= 1 and view.members[1].silent_ms == 0 then ctx.db.faults:put('up', true) end
        end,
        admit = function(ctx)
          if ctx.db.faults:get 'up' then return nil, 'a review has seen node 1 as up' end
          return true
        end }]])
  end)

  it('lets a request wait until it knows that the dead leader is down', function()
    play [[
      local c, dead = open {}
      c:sleep(3000)
      c:kill(dead)
      repeat c:sleep(10) until c:leader()
      local leader = c:leader().id
      local ok, err = c:with { node = leader, timeout = 5000 }:call('tidelock.members_change', { { op = 'demote', id = 6 - dead - leader } })
      assert(not ok and err.code == 'CONFLICT', tostring(err))]]
  end)

  it("keeps an operator's transfer to a member that restarts", function()
    play [[
      local c, leader = open {}
      local other = leader % 3 + 1
      c:kill(other)
      c:sleep(3000)
      assert(c:with { node = leader }:call('tidelock.members_change', { { op = 'transfer', id = other } }, { force = true }))
      c:sleep(300)
      c:start(other)
      c:sleep(3000)
      assert(c:leader().id == other)]]
  end)

  it('reviews after a withdrawal, although no majority has space', function()
    play([[
      local c = open { priorities = { 10 } }
      c:sleep(3000)
      c:fill_disk(2)
      write_for(c, 3000, 100)
      c:kill(3)
      c:sleep(5000)
      local waiting = c:with { node = 1, read = 'stale' }:query('tidelock.members').waiting
      assert(waiting and waiting.why == 'REVIEWED')]], [[
      return { name = 'p', state = { tried = 'map' }, admit = function() return true end, review = function(ctx, view)
        if view.voters_up == #view.members then return nil end
        if ctx.db.tried:get(3) then return { wait = 3600000, why = 'REVIEWED' } end
        ctx.db.tried:put(3, true)
        return { op = 'transfer', id = 3 }
      end }]])
  end)

  it("withdraws a policy's transfer to a member that is down at once", function()
    play([[
      local c = open { nodes = 4, priorities = { 10 } }
      c:sleep(3000)
      c:kill(4)
      c:sleep(4000)
      assert(c:change_members({ remove = 4 }, { timeout = 5000 }))]], [[
      return { name = 'p', state = { tried = 'map' }, admit = function() return true end, review = function(ctx, view)
        if view.voters_up == 4 or ctx.db.tried:get(4) then return nil end
        ctx.db.tried:put(4, true)
        return { op = 'transfer', id = 4 }
      end }]])
  end)
end)
