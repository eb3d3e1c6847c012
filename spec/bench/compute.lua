-- The CPU time of the programs in compute/ as a command, relative to plain `luajit -joff` (`make bench-compute`).
--
-- Both sides run the same source in this process, in pairs with alternating order, and must return the same result.
-- Settings by environment: PAIRS=101, ONLY=pattern, RUNTIME=2 (default: the newest).
require('jit').off()
local machine = require 'spec.support.machine'

local PAIRS = tonumber(os.getenv('PAIRS')) or 101
local SERVICE = [[
local run = (function() %s end)()
return { name = 'bench', version = 1, state = {}, commands = { run = function(_, seed) return run(seed) end } }]]

---@param run fun(seed: integer): string
---@param seed integer
---@return { seconds: number, result: string }
local function measure(run, seed)
  local started = os.clock()
  local result = run(seed)
  return { seconds = os.clock() - started, result = result }
end

---@param list number[]
---@param share number
---@return number
local function quantile(list, share)
  table.sort(list)
  return list[math.ceil(#list * share)]
end

---@param name string
local function compare(name)
  local file = assert(io.open('spec/bench/compute/' .. name .. '.lua'))
  local source = file:read('*a')
  file:close()
  local host = machine.new { bench = SERVICE:format(source), runtime = tonumber(os.getenv('RUNTIME')) }
  local function command(seed)
    local result, failure = host:call('bench.run', seed)
    return result or error(failure.message)
  end
  local sides, times, ratios = { command, assert(loadstring(source))() }, { {}, {} }, {}
  local spent = tonumber(host:status().spent)
  for pair = 1, PAIRS do
    local runs = {}
    for turn = pair, pair + 1 do
      local side = turn % 2 + 1
      runs[side] = measure(sides[side], pair)
      times[side][pair] = runs[side].seconds * 1000
    end
    assert(runs[1].result == runs[2].result, name .. ': the results differ')
    ratios[pair] = runs[1].seconds / runs[2].seconds
  end
  print(('%-13s %10.2f %10.2f %9.0f   %.2f (%.2f to %.2f)'):format(name, quantile(times[1], 0.5), quantile(times[2], 0.5),
    (tonumber(host:status().spent) - spent) / PAIRS, quantile(ratios, 0.5), quantile(ratios, 0.25), quantile(ratios, 0.75)))
end

print(('%-13s %10s %10s %9s   %s'):format('', 'command ms', 'luajit ms', 'units', 'median ratio (quartiles)'))
for _, name in ipairs { 'sort_records', 'order_book', 'strings' } do
  if name:find(os.getenv('ONLY') or '') then compare(name) end
end
