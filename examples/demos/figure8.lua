-- figure8.lua: Figure 8 of the Raft paper: an entry on a majority can still be overwritten.
--
--   tidelock demo figure8 --show        (always on virtual time)
--
-- It ends as in part (d) of the figure. For ending (e), run a copy with the argument e.
local safe = ... == 'e'

local c = require 'tidelock.cluster' {
  title = 'Figure 8',
  mode = 'sim',
  nodes = 5,
  prevote = false,
  machine = 'examples/kv.lua',
}

-- Lets a node campaign, and returns whether it has won.
local function elect(id)
  c:sleep(1500)
  c:campaign(id)
  c:sleep(700)
  return c:node(id):status().role == 'leader'
end

-- A node that was down may first campaign in a term that another node has already won.
local function elect_after_restart(id)
  return elect(id) or elect(id)
end

local function write_without_commit(id, value)
  local client = c:with { node = id, timeout = 100 }
  local committed = client:call('kv.set', 'x', value)
  assert(not committed, 'a minority has committed')
end

c:guard()
c:hold_timeouts()
c:campaign(1)
local blue = c:wait_equal() + 1 -- the index of the first write

c:step('(a) Node 1 copies "blue" to node 2 only', function()
  c:partition({ 1, 2 }, 'rest')
  write_without_commit(1, 'blue')
end, { focus = 'nodes logs' })

c:prompt('Next, node 1 crashes')
c:step('(b) Nodes 3 and 4 elect node 5, which stores "red" and copies nothing', function()
  c:kill(1)
  c:hold_entries(5)
  assert(elect(5))
  write_without_commit(5, 'red')
end, { focus = 'nodes logs' })

c:prompt('Next, node 5 crashes, and node 1 returns')
local copies = '(c) Node 1 leads again, and copies "blue" to node 3, %s the entry of its own term'
c:step(copies:format(safe and 'with' or 'without'), function()
  c:kill(5)
  c:release_entries(5)
  c:partition({ 4 }, 'rest')
  c:start(1)
  if not safe then
    c:hold_entries(1, { from = blue + 1 })
  end
  assert(elect_after_restart(1))
  assert(c:node(3):status().last >= blue, 'node 3 lacks "blue"')
  local committed = c:node(1):status().commit >= blue
  assert(committed == safe, 'only an entry of its own term may commit "blue"')
end, { focus = 'nodes logs' })

c:prompt('"blue" is on 3 of 5 nodes. Is it safe if node 1 crashes now?')
if safe then
  c:step('(e) Node 5 gets no majority', function()
    c:kill(1)
    c:heal()
    c:start(5)
    assert(not elect_after_restart(5), 'the wrong log has won')
    assert(elect(2))
  end, { focus = 'nodes logs' })
else
  c:step('(d) Node 5 wins, because its last term is newer, and overwrites "blue"', function()
    c:kill(1)
    c:heal()
    c:start(5)
    c:release_entries(1)
    assert(elect_after_restart(5), 'the wrong log has won')
  end, { focus = 'nodes logs' })
end

local x = c:query('kv.get', 'x')
assert(x == (safe and 'blue' or 'red'), 'the wrong write has survived')
c:wait_commit()
c:step(('Verdict: x is %s; copies commit an entry only in its own term'):format(x), nil, { focus = 'nodes logs' })
