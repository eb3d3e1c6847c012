-- growth.lua: what kv.set costs as one thing grows: the rows, the values, the nodes, the clients. Then what a linearizable kv.get costs.
--
--   make bench-growth          (or: tidelock run spec/bench/growth.lua LOADGEN)
--
-- By environment: SECS=1 a run, REPS=3 runs a row; and the lists ROWS, VALUES, NODES, CLIENTS and READS below. An empty list is left out.
-- One row alone: make bench-growth ROWS= NODES= CLIENTS= READS= VALUES=65536
-- The nodes take no snapshots: a run of seconds would have all of one or nothing. snapshot.lua measures those.
local kv_nodes, measure, report = require 'kv_nodes', require 'measure', require 'report'

local program = assert(arg[1], 'which loadgen?')
local seconds, rounds, load_before = measure.setting('SECS', 1), measure.setting('REPS', 3), measure.load_average()
local SHAPE = '-c 16 -d 64'
local VALUE_KEYS, VALUE_SHAPE = 1000, '-c 16 -d 16'
local KEYS = 100000

local function with_nodes(count, work) kv_nodes.with(program, { nodes = count, snapshots = { bytes = 0 } }, work) end

local function cases_of(name, default)
  local cases = {}
  for word in (os.getenv(name) or default):gmatch '%d+' do
    cases[#cases + 1] = { size = tonumber(word), cells = { report.thousands(tonumber(word)) } }
  end
  return cases
end

local function rows(cases)
  with_nodes(3, function(kv)
    local there = 0
    for _, case in ipairs(cases) do
      if case.size <= there then error('ROWS: each number must be larger than the one before it', 0) end
      kv:fill(there, case.size)
      there = case.size
      kv_nodes.rounds(rounds, { case }, function() return kv:run(kv.leader, ('%s -K %d'):format(SHAPE, there), seconds) end)
    end
  end)
end

local function values(cases)
  with_nodes(3, function(kv)
    kv_nodes.rounds(rounds, cases, function(case)
      return kv:run(kv.leader, ('%s -K %d -v %d'):format(VALUE_SHAPE, VALUE_KEYS, case.size), seconds)
    end)
  end)
end

local function nodes(cases)
  for _, case in ipairs(cases) do
    with_nodes(case.size, function(kv)
      kv:fill(0, KEYS)
      kv_nodes.rounds(rounds, { case }, function() return kv:run(kv.leader, SHAPE, seconds) end)
    end)
  end
end

local function clients(cases)
  with_nodes(3, function(kv)
    kv:fill(0, KEYS)
    kv_nodes.rounds(rounds, cases, function(case) return kv:run(kv.leader, '-c ' .. case.size, seconds) end)
  end)
end

---@param offset integer from the leader's id to that of the node that is asked
---@return fun(cases: table[])
local function reads(offset)
  return function(cases)
    with_nodes(3, function(kv)
      kv:fill(0, KEYS)
      kv_nodes.rounds(rounds, cases, function(case)
        local node, connections = kv.c:node((kv.leader.id + offset - 1) % 3 + 1), math.min(case.size, 16)
        return kv:run(node, ('-a kv.get -v 0 -K %d -c %d -d %d'):format(KEYS, connections, case.size / connections), seconds)
      end)
    end)
  end
end

local failed = false -- a part that fails does not cost the others their figures
for _, part in ipairs {
  { rows, 'rows', cases_of('ROWS', '100000 10000000'), 'Three nodes, 1,024 outstanding, 64-byte values' },
  { values, 'bytes of a value', cases_of('VALUES', '256 4096 65536'), 'Three nodes, 256 outstanding, 1,000 rows' },
  { nodes, 'nodes', cases_of('NODES', '1 5'), '1,024 outstanding, 100,000 rows of 64-byte values' },
  { clients, 'clients', cases_of('CLIENTS', '100 10000'), 'Three nodes, one request out on each, 100,000 rows of 64-byte values' },
  { reads(0), 'outstanding', cases_of('READS', '1 1024'), 'Linearizable reads at the leader of three nodes, 100,000 rows' },
  { reads(1), 'outstanding', cases_of('READS', '1 1024'), 'Linearizable reads at a follower, 100,000 rows' },
} do
  local run, title, cases, how = unpack(part)
  local ok, why = true, nil
  if cases[1] then ok, why = pcall(run, cases) end
  if not ok then
    io.stderr:write(title, ': ', tostring(why), '\n')
    failed = true
  elseif cases[1] then
    print(('\n%s:\n'):format(how))
    kv_nodes.print({ title, 'requests a second', 'CPU us a request, the node asked', 'each other node' }, cases)
  end
end
if not kv_nodes.others[1] then return failed and 1 or 0 end
kv_nodes.print_conditions(rounds, seconds, load_before)
print '- rows drawn at random; all nodes on this disk and these cores; no snapshots'
return failed and 1 or 0
