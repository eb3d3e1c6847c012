-- memory_workloads.lua: the workloads of memory.lua, which runs each one on an empty server of memory_servers.lua.
local measure = require 'measure'

---@class bench.workload
---@field name string
---@field run fun(server: table)
---@field factor? number the manual's bound is this multiple of the state, plus 32 MiB; nil: the manual gives none
---@field bounds_peak? boolean that bound also holds for the peak
---@field memory_mib? integer of the node; 2 GiB by default
---@field node_only? boolean Redis has nothing like it

local ROWS = measure.setting('ROWS', 200000)
local STEP = 2000 -- keys in a call
local STEP_BYTES = 2000000
local ROW_OVERHEAD = 65 -- bytes that a row costs besides its value
local PRIME = 7919
local FIELDS = { 'visits:int=0', 'plan:text=free', 'verified:bool=false', 'score:int=0' }

local function step_for(size) return math.min(STEP, math.floor(STEP_BYTES / size)) end

local function put(server, first, count, size) server:each('put', first, count, step_for(size), size, 1, first + count) end
local function put_scattered(server, count, size) server:each('put', 0, count, step_for(size), size, PRIME, count) end

--- Returns how many rows with values of `size` take these bytes.
local function rows_in(bytes, size) return math.floor(bytes / (size + ROW_OVERHEAD)) end

-- --- small states, beside Redis ---

local SMALL_BYTES = ROWS * (200 + ROW_OVERHEAD)

local function million(server)
  if server.is_redis then return server:each('keys', 1, 5 * ROWS) end
  server:run('bench', '--each', '--keys', tostring(5 * ROWS), '--pipeline', '64', 'app.set', 'key-00000-{n}', '{value}')
end

local function grow(server)
  for size = 20, 460, 20 do put(server, 0, ROWS / 5, size) end
end

local function deploys(server)
  if server.is_redis then
    for _, size in ipairs { 225, 233, 243, 253, 260 } do put(server, 0, ROWS, size) end
    return
  end
  server:each('users', 0, ROWS, STEP, 200)
  for _, field in ipairs(FIELDS) do server:add_field(field) end
end

local function thin(server)
  put(server, 0, ROWS, 200)
  server:each('thin', 0, ROWS, STEP)
end

local function thin_then(size)
  return function(server)
    thin(server)
    put(server, ROWS, rows_in(0.9 * SMALL_BYTES, size), size)
  end
end

local function cut(server)
  put(server, 0, ROWS, 200)
  server:each('del', 0, 0.9 * ROWS, STEP, 1, ROWS)
  put(server, ROWS, rows_in(0.9 * SMALL_BYTES, 400), 400)
end

local function halve(server)
  local total = ROWS
  put(server, 0, total, 400)
  for round, size in ipairs { 1000, 2000, 3900 } do
    local count = rows_in(ROWS * (400 + ROW_OVERHEAD) / 2, size)
    server:each('halve', 0, total, STEP, 2 ^ (round - 1))
    put(server, total, count, size)
    total = total + count
  end
end

local function tiny(server)
  put(server, 0, 20 * ROWS, 1)
  server:each('del', 0, 14 * ROWS, STEP, 1000003, 20 * ROWS)
end

local function large_then_small(server)
  local count = rows_in(SMALL_BYTES, 6000)
  put(server, 0, count, 6000)
  server:each('thin', 0, count, STEP)
  put(server, count, 0.9 * ROWS, 200)
end

-- A time series, of which only one sample in 60 is kept.
local function thin_in_order(node)
  local batch = 10 * STEP
  for first = 0, 30 * ROWS - 1, batch do
    put(node, first, batch, 2)
    if first > 0 then node:each('keep', first - batch, batch, batch, 60) end
  end
end

-- The large rows come from malloc and their parts from the pool, so the parts cannot use the holes.
local function split(size)
  return function(node)
    local count = rows_in(14 * SMALL_BYTES, size)
    put(node, 0, count, size)
    node:each('split', 0, count, step_for(size), 2000)
  end
end

local function rewrite(count, size)
  return function(server)
    put(server, 0, count, size)
    server:restart()
    put_scattered(server, count, size)
  end
end

local function strings(server)
  for size = 8, 472, 8 do server:each('strings', 0, ROWS / 20, ROWS, size) end
end

-- --- calls and long queries ---

-- Each call holds 50 MB, in strings that come from the pool or from malloc.
local function large_calls(kind, name)
  return function(node)
    for _, size in ipairs { 300, 400, 3000, 20000 } do node:ask(kind, name, 0, math.floor(250 * ROWS / size), size) end
  end
end

local function never_idle(run)
  return function(node)
    node:keep_busy()
    run(node)
  end
end

-- --- a state at 90 % of state_bytes ---

local FULL_SIZE = 2000

local function full_count(node) return rows_in(0.9 * node:limit_bytes(), FULL_SIZE) end

local function full_grow(node)
  for size = FULL_SIZE / 2, FULL_SIZE, FULL_SIZE / 8 do put_scattered(node, full_count(node), size) end
end

local function full_deploy(node)
  node:each('users', 0, full_count(node), step_for(FULL_SIZE), FULL_SIZE - 40)
  node:add_field(FIELDS[1])
  node:add_field(FIELDS[2])
end

local function full_restart(node) rewrite(full_count(node), FULL_SIZE)(node) end

---@type bench.workload[]
local workloads = {
  { name = 'empty', factor = 1.5, run = function() end },
  { name = 'million', factor = 2, run = million },
  { name = 'grow', factor = 1.5, run = grow },
  { name = 'deploys', factor = 1.5, run = deploys },
  { name = 'thin', factor = 1.5, run = thin },
  { name = 'thin400', factor = 1.5, run = thin_then(400) },
  { name = 'thin6000', run = thin_then(6000) },
  { name = 'cut400', factor = 1.5, run = cut },
  { name = 'halve', factor = 1.5, run = halve },
  { name = 'tiny', factor = 2, run = tiny },
  { name = 'large200', run = large_then_small },
  { name = 'rewrite200', factor = 1.5, run = rewrite(ROWS, 200) },
  { name = 'rewrite20000', run = rewrite(math.floor(ROWS / 16), 20000) },
  { name = 'strings', factor = 1.5, run = strings },
  { name = 'thin_in_order', factor = 2, node_only = true, run = thin_in_order },
  { name = 'split6000', factor = 1.5, bounds_peak = true, node_only = true, run = split(6000) },
  { name = 'split100000', factor = 1.5, bounds_peak = true, node_only = true, run = split(100000) },
  { name = 'large_commands', factor = 1.5, node_only = true, run = large_calls('call', 'strings') },
  { name = 'large_queries', factor = 1.5, node_only = true, run = large_calls('query', 'read_strings') },
  { name = 'busy_grow', factor = 1.5, node_only = true, run = never_idle(grow) },
  { name = 'busy_thin', factor = 1.5, node_only = true, run = never_idle(thin) },
  { name = 'busy_halve', factor = 1.5, node_only = true, run = never_idle(halve) },
}

local FULL = { { 'full_grow', full_grow }, { 'full_deploy', full_deploy }, { 'full_restart', full_restart } }
for gib = 1, 2 do
  for _, case in ipairs(FULL) do
    table.insert(workloads, { name = ('%s_%dg'):format(case[1], gib), run = case[2], memory_mib = gib * 1024, node_only = true,
      factor = gib == 2 and 1.5 or nil })
  end
end

return workloads
