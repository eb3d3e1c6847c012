-- Commands of one client that are on their way at once (replica/requests/order.c): they enter the log in the order in which the client sent
-- them, also while leadership moves.
local core = require 'spec.support.core'
local W = require 'spec.support.replicas'
local seeds = require 'spec.support.seeds'

-- Asks a node for commands, several each ms, and calls `trouble` each ms. -> how many ran, how many of them behind a later one
local function pipeline(w, at, trouble, session)
  local asked = {}
  for ms = 1, 400 do
    trouble(ms)
    for _ = 1, 3 do
      asked[#asked + 1] = w:ask(at, { timeout = 20000, sender = 7, session = session, seq = #asked + 1 }, 'counter.add', 'x')
    end
    w:run(1)
  end
  local ran, late, greatest = 0, 0, 0
  for _, number in ipairs(asked) do
    local reply = w:wait(number)
    if reply.ok then
      ran = ran + 1
      if reply.value < greatest then late = late + 1 end -- each adds 1, and answers the sum
      greatest = math.max(greatest, reply.value)
    end
  end
  return ran, late
end

-- Holds the order while trouble(w, ms, leader, random) moves leadership. `same`: the node that is asked leads at first. `once`: the commands
-- have a session, so they are sent again where others would have an unknown outcome.
local function hold(trouble, same, once)
  for seed = 1, seeds.some(6) do
    local w, random = W.formed { seed = seed }, core.random(seed)
    local leader = w:leader()
    local at = (leader + (same and 0 or 1 + seed % 2)) % 3
    local session = once and w:call(at, 'tidelock.session_open', 60000).value
    local ran, late = pipeline(w, at, function(ms) trouble(w, ms, leader, random) end, session or nil)
    assert.equal(0, late, ('seed %d: of %d commands, so many ran behind a later one'):format(seed, ran))
    assert(ran > 200)
  end
end

local function transfer(w, random)
  local leader = w:leader()
  if leader ~= W.NOBODY then w:ask(leader, {}, 'tidelock.transfer', (leader + random(1, 2)) % 3 + 1) end
end

local function transfer_often(w, ms, _, random)
  if ms % 60 == 30 then transfer(w, random) end
end

describe('commands of one client enter the log in their order', function()
  it('while leadership is transferred', function() hold(transfer_often) end)
  it('while the node that was asked gives up leadership', function() hold(transfer_often, true) end)

  it('while the leader ends', function()
    hold(function(w, ms, leader)
      if ms == 30 then w.C.replica_world_stop(w.world, leader) end
    end)
  end)

  it('while the leader is cut off, and comes back', function()
    hold(function(w, ms, leader)
      if ms == 30 or ms == 330 then w:isolate(leader, ms == 30) end
    end)
  end)

  local function break_links(w, ms, _, random)
    if ms % 130 == 20 then transfer(w, random) end
    if random(1, 15) == 1 then
      w.C.replica_world_break(w.world, random(0, 2), random(0, 2))
      w:run(10) -- until both ends know: the simulator brings what is sent meanwhile, without what was lost before it
    end
  end

  it('while links break, too', function() hold(break_links) end)
  it('and those of a session, which are sent again', function() hold(break_links, false, true) end)

  it('and those of a session while the leader hangs', function()
    hold(function(w, ms, leader)
      if ms == 30 then w.C.replica_world_pause(w.world, leader, 3000) end
    end, false, true)
  end)
end)
