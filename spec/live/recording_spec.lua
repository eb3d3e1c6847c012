-- The recording of a scripted cluster on real processes. RUNS=20 repeats the comparison with the nodes' logs.
local P = require 'spec.support.processes'

local RUNS = tonumber(os.getenv 'RUNS') or 1

local OPEN = [[
local sys = require 'tidelock.sys'
local c = require 'tidelock.cluster' { machines = { kv = 'examples/kv.lua' }, flags = { '--heartbeat', '30', '--election', '1000' } }
local function last(kind, id)
  local found
  c.recording:follow(function(line) if line.kind == kind and line.node == id then found = line end end)()
  return found or {}
end
]]

local FAULTS = [[
-- The script is blocked during the first election: it waits outside the cluster's methods.
local first
repeat
  sys.sleep(0.02)
  for _, n in ipairs(c:nodes()) do first = first or n:said():find('this node leads', 1, true) and n end
until first
local elected_by = c:time()
sys.sleep(0.02)
c.recording:poll()
for _, line in ipairs(c.recording.lines) do
  if line.role == 'leader' then assert(line.at <= elected_by, 'the line has the time at which it was read') break end
end

local function steps_down(n) c:wait('the recorded end of a leadership', 60000, function() return last('state', n.id).role ~= 'leader' end) end
local faults = {
  function(old) old:kill() c:wait_leader { not_node = old } old:start() end,
  function(old)
    old:pause()
    c:sleep(20)
    local before = last('state', old.id)
    c:wait_leader { not_node = old }
    assert(last('state', old.id) == before, 'a paused node has changed its role')
    old:resume()
  end,
  function(old) c:partition({ old }, 'rest') steps_down(old) c:wait_leader { not_node = old } c:heal() end }
while faults[1] do
  table.remove(faults, math.random(#faults))(c:leader())
  c:wait_equal()
end
for _, n in ipairs(c:nodes()) do n:stop() end

local function set_text(set)
  local list = {}
  for one in pairs(set) do list[#list + 1] = one end
  table.sort(list)
  return table.concat(list, ', ')
end
local logged, recorded, terms = {}, {}, {}
c.recording:follow(function(line)
  if line.role == 'leader' then recorded[('node %d in term %d'):format(line.node, line.term)] = true end
  if line.role == 'follower' then terms[line.node .. ' ' .. line.term] = true end
end)()
for _, n in ipairs(c:nodes()) do
  for term in n:said():gmatch 'this node leads in term (%d+)' do logged[('node %d in term %d'):format(n.id, term)] = true end
  for term in n:said():gmatch 'node %d leads in term (%d+)' do assert(terms[n.id .. ' ' .. term], 'a follower lacks term ' .. term) end
end
print(set_text(logged))
print(set_text(recorded))
]]

describe('the recording of real processes', function()
  local p
  before_each(function() p = P.new(0) end)
  after_each(function() p:close() end)

  local function play(code, seed)
    p:write('script.lua', OPEN .. code)
    local status, said = P.sh(('TMPDIR=%s timeout 300 %s run --seed %d %s 2>&1 < /dev/null'):format(p.dir, P.BIN, seed, p:path 'script.lua'))
    assert.equal(0, status, said)
    return said
  end

  for run = 1, RUNS do
    it('has the leaders and terms of the logs of the nodes, after a kill, a pause and a partition: run ' .. run, function()
      local logged, recorded = play(FAULTS, run):match '^([^\n]*)\n([^\n]*)\n$'
      assert.equal(logged, recorded)
      assert.is_true(select(2, logged:gsub('term', '')) >= 4, logged)
    end)
  end

  it('shows a cut-off replica lag and catch up, and a process that another program has killed', function()
    assert.equal('1\n', play([[
      local function shows(n, value) c:wait('a pinned answer', 60000, function() return last('shown', n.id).value == value end) end
      c:show('kv.get', 'a')
      local leader = c:leader()
      local lagging = c:node(leader.id % 3 + 1)
      assert(c:call('kv.set', 'a', 1))
      shows(lagging, 1)
      c:partition({ lagging }, 'rest')
      assert(c:with { node = leader }:call('kv.set', 'a', 2))
      shows(leader, 2)
      print(last('shown', lagging.id).value)
      c:heal()
      shows(lagging, 2)
      sys.kill(lagging.pid, 'KILL')
      c:wait('the end of the process', 60000, function() return last('stopped', lagging.id).at end)]], 1))
  end)
end)
