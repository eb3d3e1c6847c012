-- table.lua: what run.sh found, as tables for the README: the figures, and tidelock / peer from each round's pair of runs; then the same
-- for other protocols and builds. A ratio within the noise is printed as "level".
--
--   tidelock run spec/bench/peers/table.lua results.jsonl conditions.txt
package.path = arg[0]:gsub('[^/]*$', '') .. '../?.lua;' .. package.path
local report = require 'report'
local spread, thousands = report.spread, report.thousands

local names = { etcd = 'etcd', libraft = 'C raft', redis = 'Redis, one node' }
-- Peers that differ from tidelock in one thing
local variants = {
  { peer = 'tidelock-tls', name = 'with TLS' }, { peer = 'websocket', name = 'WebSocket with JSON' },
  { peer = 'resp', name = 'Redis protocol' }, { peer = 'http', name = 'HTTP' }, { peer = 'baseline', name = 'baseline' },
}
local is_variant = { itself = true }
for _, variant in ipairs(variants) do is_variant[variant.peer] = true end
local peers, rows, seen, runs, others, bad = {}, {}, {}, {}, {}, {}

local function add(to, key, value)
  to[key] = to[key] or {}
  table.insert(to[key], value)
end

local function read(path)
  for line in io.lines(path) do
    local function field(name) return tonumber(line:match('"' .. name .. '":([-%d.]+)')) end
    local peer = line:match('"peer":"([%w-]+)"')
    if peer then
      local outstanding = field('outstanding') or 'steady'
      local key = peer .. ' ' .. outstanding
      if not seen[peer] and peer ~= 'tidelock' and not is_variant[peer] then peers[#peers + 1] = peer end
      if not seen[outstanding] and outstanding ~= 'steady' then rows[#rows + 1] = outstanding end
      seen[peer], seen[outstanding] = true, true
      add(runs, key, { round = field('round'), rate = field('ops_s'), p50 = field('p50_us'), p99 = field('p99_us'),
        p999 = field('p999_us'), other = field('other_cpu'), cpu = field('peer_cpu') / field('ops_s') })
      add(others, 1, field('other_cpu'))
      local lost = field('errors') + field('unanswered')
      if lost > 0 then bad[#bad + 1] = ('%s at %s, round %d: %d'):format(peer, outstanding, field('round'), lost) end
    end
  end
end

local function middle(key, name) return (spread(runs[key], name)) end

-- A run beside which others used half a core or more says little.
local function disturbed(key)
  for _, run in ipairs(runs[key]) do
    if run.other >= 0.5 then return true end
  end
  return false
end

local function figures(key)
  if not runs[key] then return '-' end
  return ('%s (%s, %s)%s'):format(thousands(middle(key, 'rate')), thousands(middle(key, 'p50')), thousands(middle(key, 'p99')),
    disturbed(key) and ' *' or '')
end

-- The same figure of two peers, from the runs of each round: upper / lower. -> the median, the lowest, the highest
local function ratios(upper, lower, outstanding, name)
  local list, ours = {}, {}
  for _, run in ipairs(runs[upper .. ' ' .. outstanding] or {}) do ours[run.round] = run[name] end
  for _, run in ipairs(runs[lower .. ' ' .. outstanding] or {}) do
    if ours[run.round] then list[#list + 1] = ours[run.round] / run[name] end
  end
  return spread(list)
end

--- Returns the range of the ratios between the two clusters of tidelock. Either could be the divisor, so it holds the inverses too.
---@param outstanding integer|'steady'
---@param name 'rate'|'cpu'|'p99'
---@return number? low nil: no round has both runs
---@return number? high
local function noise(outstanding, name)
  local _, low, high = ratios('tidelock', 'itself', outstanding, name)
  if not low then return nil end
  return math.min(low, 1 / high), math.max(high, 1 / low)
end

local function range(low, high) return low and ('%.2f to %.2f'):format(low, high) or '-' end

local function ratio(upper, lower, outstanding, name)
  local mid, low, high = ratios(upper, lower, outstanding, name)
  local noise_low, noise_high = noise(outstanding, name)
  if not mid or not noise_low then return '-' end
  local is_level = noise_low <= mid and mid <= noise_high
  return ('**%s** (%s)'):format(is_level and 'level' or ('%.2f'):format(mid), range(low, high))
end

local function print_table()
  local heads = { 'Outstanding', 'tidelock' }
  for _, peer in ipairs(peers) do
    heads[#heads + 1] = names[peer] or peer
    heads[#heads + 1] = 'tidelock / ' .. heads[#heads]:match '^[^,]+'
  end
  heads[#heads + 1] = 'tidelock / itself'
  report.head(heads)
  for _, outstanding in ipairs(rows) do
    local cells = { thousands(outstanding), figures('tidelock ' .. outstanding) }
    for _, peer in ipairs(peers) do
      cells[#cells + 1] = figures(peer .. ' ' .. outstanding)
      cells[#cells + 1] = ratio('tidelock', peer, outstanding, 'rate')
    end
    cells[#cells + 1] = range(noise(outstanding, 'rate'))
    report.row(cells)
  end
end

local function print_cpu()
  local all = { 'tidelock', unpack(peers) }
  local heads = { 'Outstanding' }
  for _, peer in ipairs(all) do heads[#heads + 1] = names[peer] or peer end
  print('\nCPU time of all nodes for a command, in us.\n')
  report.head(heads)
  for _, outstanding in ipairs(rows) do
    local cells = { thousands(outstanding) }
    for _, peer in ipairs(all) do
      local key = peer .. ' ' .. outstanding
      cells[#cells + 1] = runs[key] and ('%.1f'):format(1e6 * middle(key, 'cpu')) or '-'
    end
    report.row(cells)
  end
end

local function print_latency()
  if not seen.steady then return end
  local all = { 'tidelock', unpack(peers) }
  for _, variant in ipairs(variants) do all[#all + 1] = variant.peer end
  all[#all + 1] = 'itself'
  print('\nLatency at a steady rate, in us, counted from when each command was due.\n')
  report.head { 'System', 'p50', 'p99', 'p99.9', "tidelock's p99 / this one" }
  for _, peer in ipairs(all) do
    local key = peer .. ' steady'
    if runs[key] then
      local cells = { (names[peer] or peer) .. (disturbed(key) and ' *' or '') }
      for _, percentile in ipairs { 'p50', 'p99', 'p999' } do cells[#cells + 1] = thousands(middle(key, percentile)) end
      cells[#cells + 1] = peer ~= 'tidelock' and ratio('tidelock', peer, 'steady', 'p99') or ''
      report.row(cells)
    end
  end
end

local function print_variants()
  local shown = {}
  for _, variant in ipairs(variants) do
    if seen[variant.peer] and seen.tidelock then shown[#shown + 1] = variant end
  end
  if #shown == 0 or #rows == 0 then return end
  print('\nOther protocols and builds, as ratios to tidelock by MessagePack-RPC without TLS. Its own row has the noise.\n')
  report.head { 'Outstanding', 'Variant', 'Commands/s (p50, p99 us)', 'Ratio of rates', 'Ratio of CPU time per command' }
  for _, outstanding in ipairs(rows) do
    report.row { thousands(outstanding), 'MessagePack-RPC', figures('tidelock ' .. outstanding),
      range(noise(outstanding, 'rate')), range(noise(outstanding, 'cpu')) }
    for _, variant in ipairs(shown) do
      report.row { '', variant.name, figures(variant.peer .. ' ' .. outstanding),
        ratio(variant.peer, 'tidelock', outstanding, 'rate'), ratio(variant.peer, 'tidelock', outstanding, 'cpu') }
    end
  end
end

read(arg[1])
print('Durable commands a second (p50, p99 in us), and tidelock / peer from runs right beside each other; above 1 tidelock is ahead.\n'
  .. 'level: the median lies within the range of tidelock / itself.\n'
  .. '* beside a run of it something else used half a core or more.\n')
print_table()
print_cpu()
print_latency()
print_variants()
report.machine()
for line in io.lines(arg[2]) do print(line) end
local mid, _, high = spread(others[1])
if mid then print(('- CPU beside peer and client (the kernel\'s own threads included): %.2f cores, at most %.2f'):format(mid, high)) end
if #bad > 0 then print('- NOT CLEAN, refused or unanswered requests: ' .. table.concat(bad, '; ')) end
