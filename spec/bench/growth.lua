-- growth.lua: what kv.set costs as one thing grows: the rows, the values, the nodes, the clients.
--
--   make bench-growth          (or: tidelock run spec/bench/growth.lua LOADGEN)
--
-- By environment: SECS=2 a run, REPS=3 runs a row; and the lists ROWS, VALUES, NODES and CLIENTS below, of which an empty one is left out.
-- The nodes take no snapshots: a run of seconds would have all of one or nothing. snapshot.lua measures those.
local client, kv_nodes, measure, report = require 'tidelock.client', require 'kv_nodes', require 'measure', require 'report'

local program = assert(arg[1], 'which loadgen?')
local seconds, rounds, load_before = measure.setting('SECS', 2), measure.setting('REPS', 3), measure.load_average()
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

-- The last row has one client that writes, and all others connected and quiet. It shows work that a node does for each client in each turn.
local function clients(cases)
  with_nodes(3, function(kv)
    kv:fill(0, KEYS)
    kv_nodes.rounds(rounds, cases, function(case) return kv:run(kv.leader, '-c ' .. case.size, seconds) end)
    local quiet, count = {}, cases[#cases].size - 2 -- beside the one that writes, and the one that asks who leads
    if count < 1 then return end
    for i = 1, count do
      quiet[i] = client.new(kv.leader:address())
      assert(quiet[i]:status())
    end
    local case = { cells = { ('1, beside %s quiet ones'):format(report.thousands(count)) } }
    kv_nodes.rounds(rounds, { case }, function() return kv:run(kv.leader, '-c 1', seconds) end)
    cases[#cases + 1] = case
    for _, one in ipairs(quiet) do one:close() end
  end)
end

local failed = false -- a part that fails does not cost the others their figures
for _, part in ipairs {
  { rows, 'rows', cases_of('ROWS', '10000 100000 1000000 10000000'), 'Three nodes, 1,024 outstanding, 64-byte values' },
  { values, 'bytes of a value', cases_of('VALUES', '16 256 4096 65536'), 'Three nodes, 256 outstanding, 1,000 rows' },
  { nodes, 'nodes', cases_of('NODES', '1 3 5 7'), '1,024 outstanding, 100,000 rows of 64-byte values' },
  { clients, 'clients', cases_of('CLIENTS', '1 10 100 1000 10000'), 'Three nodes, one request out on each, 100,000 rows of 64-byte values' },
} do
  local run, title, cases, how = unpack(part)
  local ok, why = true, nil
  if cases[1] then ok, why = pcall(run, cases) end
  if not ok then
    io.stderr:write(title, ': ', tostring(why), '\n')
    failed = true
  elseif cases[1] then
    print(('\n%s:\n'):format(how))
    kv_nodes.print({ title, 'commands a second', 'CPU us a command, leader', 'a follower' }, cases)
  end
end
if not kv_nodes.others[1] then return failed and 1 or 0 end
kv_nodes.print_conditions(rounds, seconds, load_before)
print '- kv.set on rows drawn at random; all nodes on this disk and these cores; no snapshots'
return failed and 1 or 0
