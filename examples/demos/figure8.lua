-- figure8.lua: Figure 8 of the Raft paper: an entry on a majority can still be overwritten.
--
--   tidelock demo figure8 --show        (always on virtual time; for ending (e), run a copy with the argument e)
local c = require 'tidelock.cluster' { title = 'Figure 8', mode = 'sim', nodes = 5, prevote = false, machine = 'examples/kv.lua' }
local safe = ... == 'e'
local function elect(id) c:sleep(1500) c:campaign(id) c:sleep(700) return c:node(id):status().role == 'leader' end
local function write(id, value) assert(not c:with { node = id, timeout = 100 }:call('kv.set', 'x', value), 'a minority has committed') end
c:guard()
c:hold_timeouts()
c:campaign(1)
local blue = c:wait_equal() + 1 -- the index of the first write

c:step('(a) Node 1 copies "blue" to node 2 only', function() c:partition({ 1, 2 }, 'rest') write(1, 'blue') end)
c:prompt('Next, node 1 crashes')
c:step('(b) Nodes 3 and 4 elect node 5, which stores "red" and copies nothing', function()
  c:kill(1) c:hold_entries(5)
  assert(elect(5))
  write(5, 'red')
end)
c:prompt('Next, node 5 crashes, and node 1 returns')
c:step(('(c) Node 1 leads again, and copies "blue" to node 3, %s the entry of its own term'):format(safe and 'with' or 'without'), function()
  c:kill(5) c:release_entries(5) c:partition({ 4 }, 'rest') c:start(1)
  if not safe then c:hold_entries(1, { from = blue + 1 }) end
  assert(elect(1) or elect(1)) -- its first attempt is in the term that node 5 has won
  assert(c:node(3):status().last >= blue and (c:node(1):status().commit >= blue) == safe, 'only an entry of its own term may commit "blue"')
end)
c:prompt('"blue" is on 3 of 5 nodes. Is it safe if node 1 crashes now?')
c:step(safe and '(e) Node 5 gets no majority' or '(d) Node 5 wins, because its last term is newer, and overwrites "blue"', function()
  c:kill(1) c:heal() c:start(5)
  if not safe then c:release_entries(1) end
  assert((elect(5) or elect(5)) ~= safe, 'the wrong log has won')
  assert(not safe or elect(2))
end)
local x = c:query('kv.get', 'x')
assert(x == (safe and 'blue' or 'red'), 'the wrong write has survived')
c:wait_commit()
c:note('Verdict: x is %s; copies commit an entry only in its own term', x)
