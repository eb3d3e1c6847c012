-- shadow.lua: the speed of kv.set on three nodes with and without `deploy --shadow` on the same machine, and the nodes' CPU for a command.
--
--   make bench-shadow       (or: tidelock run spec/bench/shadow.lua SECONDS [RATE])
--
-- One load runs all the time, and so does one shadow, which a signal stops and lets go on. A pair is two short slices, one with the shadow and
-- one without, in an order that is drawn: what drifts or comes in turns favours neither. The result is the median of the pairs' ratios, so
-- that a snapshot or a slow disk in some slices does not count. In its slices the shadow also works on the commands of the others, so it
-- costs up to twice as much there as one that is never stopped. A shadow that gets no CPU slows nothing down: so this says what it compared.
local json, sys, load, measure = require 'tidelock.json', require 'tidelock.sys', require 'tidelock.load', require 'measure'
local nodes, requests = require 'cli.bench_nodes', require 'cli.bench_requests'
local seconds, rate = tonumber(arg[1]) or 70, tonumber(arg[2]) or 0

local SLICE_S, SETTLE_S, WARM_S, AIM, READ_ENTRIES = 0.2, 0.02, 3, 0.95, 500000

local c = require 'tidelock.cluster' { nodes = 3, machines = { kv = 'examples/kv.lua' }, mode = 'live', direct = true }
local next_version, out, pid = c.dir .. '/kv_next.lua', c.dir .. '/shadow.out', nil

local function said() return measure.output('cat ' .. out) end

local function begin_shadow()
  measure.output(("sed 's/version = 4/version = 5/' examples/kv.lua > %s"):format(next_version))
  pid = assert(sys.spawn({ sys.exe(), 'deploy', 'kv=' .. next_version, '--shadow', '1h', '--json', '--to', c.to }, out))
  measure.wait('a shadow', 120, function() return said():find 'runs beside' end)
end

-- -> its report
local function end_shadow()
  sys.kill(pid, 'CONT')
  sys.kill(pid, 'INT')
  local exit = sys.wait(pid, true)
  pid = nil
  return (exit == 0 or exit == 3) and json.decode(said():match '\n({.*})\n$') or error(said(), 0)
end

-- The load of `tidelock bench` without options.
local function begin_load(address)
  local request = assert(requests.of({ 'kv.set', 'bench-{n}', '{value}' }, { size = 64 }))
  local running = load.new { connections = 16, depth = rate > 0 and 1024 or 16, rate = rate, numbers = 100000, zipf = 0, warm_seconds = 0,
    seconds = 86400, second_share = 0, requests = { request.parts } }
  assert(nodes.connect(running, { address }, {}, 2000))
  return running
end

-- Returns a function that gives the ns for which the threads of all nodes have run.
local function nodes_clock()
  local paths = {}
  for id = 1, 3 do
    for path in measure.output(('ls /proc/%d/task/*/schedstat'):format(c:node(id).pid)):gmatch '%S+' do paths[#paths + 1] = path end
  end
  return function()
    local sum = 0
    for _, path in ipairs(paths) do
      local file = assert(io.open(path))
      sum = sum + file:read '*n'
      file:close()
    end
    return sum
  end
end

-- -> { speed = commands a second, cpu = the nodes' microseconds for a command }
local function slice(running, clock, with)
  sys.kill(pid, with and 'CONT' or 'STOP')
  if not with then running:go(SETTLE_S) end -- the nodes end what the shadow has asked for
  local began, used, good = sys.now(), clock(), running:counts().good
  running:go(SLICE_S)
  local commands = math.max(1, running:counts().good - good)
  return { speed = commands / (sys.now() - began), cpu = (clock() - used) / 1000 / commands }
end

-- -> the median of what `of` makes of the pairs, and the ends of its 95 % confidence interval, by the binomial distribution
local function median(all, of)
  local list = {}
  for i, pair in ipairs(all) do list[i] = of(pair) end
  table.sort(list)
  local edge = math.max(1, math.floor(#list / 2 - 0.98 * math.sqrt(#list)))
  return (list[math.floor((#list + 1) / 2)] + list[math.ceil((#list + 1) / 2)]) / 2, list[edge], list[#list + 1 - edge]
end

local function tell(all, what, field, format)
  local ratio, low, high = median(all, function(pair) return pair.with[field] / pair.without[field] end)
  print(('%s: ' .. format .. ' with a shadow, ' .. format .. ' without; ratio %.3f (95 %% confidence: %.3f to %.3f)'):format(what,
    median(all, function(pair) return pair.with[field] end), median(all, function(pair) return pair.without[field] end), ratio, low, high))
  return low, high
end

-- Reads the last entries of the log, as a shadow that is behind does, from nodes without a load. -> their microseconds of CPU for an entry
local function cost_of_reading(address, clock)
  local source = assert(require 'tools.replay.past'.open { client = assert(require 'tidelock.client'.new(address, { timeout = 60000 })) })
  local first, used = math.max(source.base, source.last - READ_ENTRIES), clock()
  local at = first
  while at < source.last do at = select(2, assert(source:records(at + 1))) end
  return (clock() - used) / 1000 / (at - first)
end

local ok, why = pcall(function()
  local address, all = c:wait_leader {}:address(), {}
  c:wait_equal {}
  begin_shadow()
  local running = begin_load(address)
  running:go(WARM_S)
  local clock, ends = nodes_clock(), sys.now() + seconds
  math.randomseed(1)
  while sys.now() < ends or #all < 6 do
    local pair, first = {}, math.random(2) == 1
    for _, with in ipairs { first, not first } do pair[with and 'with' or 'without'] = slice(running, clock, with) end
    all[#all + 1] = pair
  end
  local counts = running:counts()
  running:close()
  assert(counts.refused == 0, 'commands have failed')
  local report = end_shadow()
  print(('%d pairs of %.1f s; the shadow compared %.0f commands, and left %.0f'):format(#all, SLICE_S, report.commands,
    report.behind + report.missed))
  local low, high = tell(all, 'commands a second', 'speed', '%.0f')
  tell(all, 'CPU of all nodes for a command', 'cpu', '%.2f us')
  c:wait_equal { within = 60000 }
  print(('CPU of all nodes for handing an entry to a shadow: %.3f us'):format(cost_of_reading(address, clock)))
  print(('at most 5 %% slower: %s'):format(low >= AIM and 'yes' or high < AIM and 'no' or 'the run cannot say'))
end)
if pid then
  sys.kill(pid, 'KILL')
  sys.wait(pid, true)
end
if not ok then io.stderr:write(tostring(why), '\n') end
c:close()
return ok and 0 or 1
