-- restart.lua: what restart.sh found, as a table with a column for each peer.
--
--   tidelock run spec/bench/peers/restart.lua restart.jsonl restart.txt
package.path = arg[0]:gsub('[^/]*$', '') .. '../?.lua;' .. package.path
local json, report = require 'tidelock.json', require 'report'

local names = { redis = 'Redis, one node' }
local peers, found = {}, {}
for line in io.lines(arg[1]) do
  local one = json.decode(line)
  if not found[one.peer] then peers[#peers + 1], found[one.peer] = one.peer, {} end
  found[one.peer][one.test] = found[one.peer][one.test] or {}
  table.insert(found[one.peer][one.test], one)
end

local function megabytes(list, field) return ('%.1f'):format(list[1][field] * 1024 / 1e6) end
local function percent(list, field) return ('%.3f'):format(list[1][field]) end

local heads = { '' }
for i, peer in ipairs(peers) do heads[i + 1] = names[peer] or peer end
report.head(heads)
for _, row in ipairs {
  { 'all nodes killed: ms until the first right read', 'all', 'first_ms', report.whole },
  { 'a follower killed: ms until its first right read', 'follower', 'first_ms', report.whole },
  { 'resident MB of the largest node', 'filled', 'rss_kib', megabytes },
  { 'resident MB after a restart', 'restarted', 'rss_kib', megabytes },
  { 'idle CPU of all nodes, % of a core', 'filled', 'cpu', percent },
  { 'MB on the disk of a node', 'disk', 'kib', megabytes },
} do
  local cells = { row[1] }
  for i, peer in ipairs(peers) do
    local list = found[peer][row[2]]
    cells[i + 1] = list and row[4](list, row[3]) or '-'
  end
  report.row(cells)
end
report.machine()
for line in io.lines(arg[2]) do print(line) end
