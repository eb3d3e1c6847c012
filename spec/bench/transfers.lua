-- transfers.lua: SpacetimeDB's public benchmark, transfers between accounts, on tidelock, Redis with Lua, and etcd.
--
--   make bench-transfers       (or: tidelock run spec/bench/transfers.lua LOADGEN)
--
-- By environment: SECS=3 a run, REPS=3 rounds, ACCOUNTS=100000, CLIENTS=64, PIPELINE=40, PEERS="tidelock redis etcd". ALPHAS="0 1.5": how
-- accounts are drawn; account k comes in proportion to 1 / k^alpha. In each round, each peer starts, gets its accounts, runs and ends, so none
-- runs beside another; every second round goes backwards. In the end the sum of all accounts must be as it was.
local measure, peers, report = require 'measure', require 'transfer_peers', require 'report'

local setting = measure.setting
local load = { seconds = setting('SECS', 3), clients = setting('CLIENTS', 64), pipeline = setting('PIPELINE', 40) }
local how = { program = assert(arg[1], 'which loadgen?'), accounts = setting('ACCOUNTS', 100000), balance = 1000000000 }
local rounds, names, alphas = setting('REPS', 3), {}, {}
for name in (os.getenv 'PEERS' or 'tidelock redis etcd'):gmatch '%l+' do names[#names + 1] = name end
for alpha in (os.getenv 'ALPHAS' or '0 1.5'):gmatch '[%d.]+' do alphas[#alphas + 1] = tonumber(alpha) end

local titles = { tidelock = 'tidelock, three nodes', redis = 'Redis with Lua, one node', etcd = 'etcd, three nodes' }

-- Runs all transfers of one peer in one round. -> results by alpha
local function turn(name)
  local found = {}
  local ok, why = pcall(function()
    local bank = peers[name](how)
    for _, alpha in ipairs(alphas) do
      load.alpha = alpha
      found[alpha] = bank:run(load)
      io.stderr:write(('%s, alpha %g: %.0f transfers a second\n'):format(name, alpha, found[alpha].transfers_s))
    end
    local total = bank:total()
    if total ~= how.accounts * how.balance then error(('%s: the accounts have %.0f in the end'):format(name, total), 0) end
  end)
  peers.close()
  if not ok then error(why, 0) end
  return found
end

local function print_all(results, before)
  report.head { 'alpha', '', 'transfers a second', 'p50 ms', 'p99 ms' }
  for _, alpha in ipairs(alphas) do
    for _, name in ipairs(names) do
      local list = results[name][alpha]
      local function ms(field) return ('%.1f'):format(report.spread(list, field) / 1000) end
      report.row { alpha, titles[name], report.whole(list, 'transfers_s'), ms 'p50_us', ms 'p99_us' }
    end
  end
  report.machine()
  print(('- medians of %d rounds of %d s (lowest to highest); %d accounts; %d clients on the same cores, with %d requests out on each')
    :format(rounds, load.seconds, how.accounts, load.clients, load.pipeline))
  print(('- load average %.1f before'):format(before))
end

local results, before = {}, measure.load_average()
for _, name in ipairs(names) do
  if not peers[name] then error('PEERS: there are tidelock, redis and etcd, not ' .. name, 0) end
  results[name] = {}
  for _, alpha in ipairs(alphas) do results[name][alpha] = {} end
end
for round = 1, rounds do
  for i = 1, #names do
    local name = names[round % 2 == 1 and i or #names + 1 - i]
    for alpha, found in pairs(turn(name)) do table.insert(results[name][alpha], found) end
  end
end
print_all(results, before)
