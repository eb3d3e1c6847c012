-- kv_nodes.lua: real nodes with the example kv.lua under the load generator, for growth.lua.
--
--   kv_nodes.with(LOADGEN, { nodes = 3 }, function(kv)      the options of tidelock.cluster; the nodes end with the function
--     kv:fill(0, 1000)                                      rows 0 to 999
--     kv:run(kv.leader, '-c 16 -d 16', 2)                   words of loadgen, and seconds
--   end)
local measure, report = require 'measure', require 'report'

local kv_nodes = { others = {} } -- for each run, the cores that other processes used
kv_nodes.__index = kv_nodes

local WARM_S = 0.2
local KV = 'spec/fixtures/0.4.0/examples/kv.lua' -- a release that is given as PROGRAM cannot load today's example

function kv_nodes.with(program, options, work)
  options.machines, options.mode, options.direct = { kv = KV }, 'live', true
  local c = require 'tidelock.cluster'(options)
  local ok, why = pcall(function()
    local self = setmetatable({ c = c, program = program, leader = c:wait_leader {} }, kv_nodes)
    c:wait_equal {}
    work(self)
  end)
  c:close()
  if not ok then error(why, 0) end
end

-- Puts the rows `from` up to `past`, without it.
function kv_nodes:fill(from, past)
  measure.run(self.program, ('-p rpc -P %d -q -b %d -n %d -c 16 -d 256 -t 3600'):format(self.leader.port, from, past - from))
  self.c:wait_equal { within = 60000 }
end

-- Loads one node. -> what loadgen says, and `asked_us`, `other_us`: CPU for a request at that node, and the mean of the other nodes
function kv_nodes:run(asked, words, seconds)
  local pids = { asked.pid }
  for _, node in ipairs(self.c:nodes()) do
    if node ~= asked then pids[#pids + 1] = node.pid end
  end
  words = ('-p rpc -P %d -C %s %s'):format(asked.port, table.concat(pids, ','), words)
  local window = measure.begin(pids, true)
  measure.run(self.program, ('%s -t %g'):format(words, WARM_S))
  local found = measure.run(self.program, ('%s -t %g'):format(words, seconds))
  table.insert(kv_nodes.others, measure.finish(window).other)
  if self.c:wait_leader {} ~= self.leader then error('another node leads since the last run, so its figures say nothing', 0) end
  if found.ops == 0 then error('nothing was answered within the run; raise SECS', 0) end
  local us = found.secs / found.sent * 1e6 -- the CPU time includes the requests that were out at the end
  found.asked_us = found.first_cpu * us
  found.other_us = #pids > 1 and (found.peer_cpu - found.first_cpu) / (#pids - 1) * us or nil
  return found
end

-- Measures each case in each round; every second round goes backwards. Each case gets `runs`, the list of what `run(case)` returned.
function kv_nodes.rounds(count, cases, run)
  for round = 1, count do
    for i = 1, #cases do
      local case = cases[round % 2 == 1 and i or #cases + 1 - i]
      case.runs = case.runs or {}
      table.insert(case.runs, run(case))
    end
  end
end

-- Prints a table with a row for each case, which begins with its `cells`. heads: of these cells, the rate, and the two kinds of CPU
function kv_nodes.print(heads, cases)
  table.insert(heads, #heads - 1, 'p50 us')
  table.insert(heads, #heads - 1, 'p99 us')
  report.head(heads)
  for _, case in ipairs(cases) do
    local cells, runs = { unpack(case.cells) }, case.runs
    cells[#cells + 1] = report.whole(runs, 'ops_s')
    for _, field in ipairs { 'p50_us', 'p99_us' } do cells[#cells + 1] = report.thousands((report.spread(runs, field))) end
    for _, field in ipairs { 'asked_us', 'other_us' } do
      cells[#cells + 1] = runs[1][field] and ('%.2f'):format(report.spread(runs, field)) or '-'
    end
    report.row(cells)
  end
  io.stdout:flush()
end

function kv_nodes.print_conditions(rounds, seconds, load_before)
  local mid, _, high = report.spread(kv_nodes.others)
  report.machine()
  print(('- medians of %d runs of %g s (lowest to highest); one client thread on the same cores; 16-byte keys'):format(rounds, seconds))
  print(('- load average %.1f before; other processes and the kernel took %.2f cores, at most %.2f'):format(load_before, mid, high))
end

return kv_nodes
