-- reads.lua: linearizable reads a second at the leader and at each follower, one node at a time.
--
--   make bench-reads           (or: tidelock run spec/bench/reads.lua LOADGEN)
--
-- By environment: SECS=2 a run, REPS=3 rounds, OUTSTANDING="1 256 1024", on at most 16 connections.
local kv_nodes, measure, report = require 'kv_nodes', require 'measure', require 'report'

local program = assert(arg[1], 'which loadgen?')
local seconds, rounds, load_before = measure.setting('SECS', 2), measure.setting('REPS', 3), measure.load_average()
local KEYS, CONNECTIONS_MAX = 100000, 16

kv_nodes.with(program, { nodes = 3 }, function(kv)
  kv:fill(0, KEYS)
  local cases, names = {}, { 'the leader', 'one follower', 'the other' }
  for word in (os.getenv 'OUTSTANDING' or '1 256 1024'):gmatch '%d+' do
    local connections = math.min(tonumber(word), CONNECTIONS_MAX)
    local depth = math.floor(word / connections)
    for i, name in ipairs(names) do
      cases[#cases + 1] = { cells = { report.thousands(connections * depth), name }, node = kv.c:node((kv.leader.id + i - 2) % 3 + 1),
        words = ('-a kv.get -v 0 -K %d -c %d -d %d'):format(KEYS, connections, depth) }
    end
  end
  kv_nodes.rounds(rounds, cases, function(case) return kv:run(case.node, case.words, seconds) end)
  kv_nodes.print({ 'outstanding', 'asked at', 'reads a second', 'CPU us a read, that node', 'each other node' }, cases)
end)
kv_nodes.print_conditions(rounds, seconds, load_before)
print '- linearizable kv.get without a lease, of 100,000 rows of 64-byte values drawn at random; three nodes; no writes meanwhile'
