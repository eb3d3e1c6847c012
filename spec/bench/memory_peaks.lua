-- memory_peaks.lua: the workloads of memory.lua in which pipelined commands rewrite all rows while the nodes take snapshots.
--
-- A workload is named LOAD_PERCENT_MEMORY, such as `three_95_1g`. See LOADS, FILLS and MEMORIES.
local json, measure, sys = require 'tidelock.json', require 'measure', require 'tidelock.sys'
local overlap, servers = require 'memory_overlap', require 'memory_servers'

---@class bench.load
---@field run fun(trial: bench.trial)
---@field voters? integer 1 by default
---@field value_bytes? integer of each row; 1,000 by default
---@field entry_rows? integer that one command rewrites; 100 by default
---@field options? string[] more words of `tidelock start`
---@field never_pauses? boolean
---@field has_long_pauses? boolean no limit applies to the wait of a write

---@class bench.peak_workload
---@field name string
---@field load bench.load
---@field fill { percent: integer, of: 'state_bytes'|'memory' }
---@field memory_mib integer
---@field limits_wait boolean

---@class bench.trial one run of a workload
---@field workload bench.peak_workload
---@field nodes table[] of memory_servers.lua; clients ask the first one
---@field overlaps bench.overlap[] of the nodes that are measured
---@field busy_loops integer[] process ids
---@field value_bytes integer
---@field entry_rows integer
---@field limit_bytes integer the cluster's state_bytes
---@field target_bytes number the size that the state is to have
---@field row_bytes number what a row adds to the state
---@field rows integer that the commands rewrite
---@field largest_entry_rows integer
---@field writes table the result of `tidelock bench`

local MIB = 2 ^ 20
local MARGIN_MIB = 96
local PIPELINE = 256
local SNAPSHOTS = 2 -- that each node ends under the load; the second one must reuse the memory that the first one has freed
local PASSES = 3 -- over all rows, which end a load sooner
local MISSED_ENTRIES = 30000 -- at least, so that a catch-up lasts for more than one snapshot
local OVERLAP_MIB = 4 -- a run with less has not filled even the smallest allowance for old rows
local FILL_BYTES = 2000000 -- of a command that fills the state
local PATIENCE_S = 300
local MIGRATED_SHARE = 0.2 -- of the state
local MIGRATION_STEP_ROWS = 2000
local MIGRATION = assert(io.open 'spec/bench/memory_migration.lua'):read '*a'

-- --- the cluster and its state ---

local function add_node(trial)
  local node = servers.node(trial.workload.memory_mib, #trial.nodes + 1)
  table.insert(trial.nodes, node)
  return node
end

-- The archive would keep four more snapshots of each node on the disk.
local function launch(trial, node, ...)
  local options = { '--past-bytes', 'off', ... }
  for _, word in ipairs(trial.workload.load.options or {}) do table.insert(options, word) end
  node:launch(options)
end

local function start_voters(trial)
  local members = {}
  for id = 1, trial.workload.load.voters or 1 do members[id] = id .. '=' .. add_node(trial).address end
  for _, node in ipairs(trial.nodes) do
    launch(trial, node, '--cluster', table.concat(members, ','), '--machine', 'app=spec/bench/memory_service.lua')
    table.insert(trial.overlaps, overlap.new(node))
  end
  local first = trial.nodes[1]
  first:run('status', '--wait', '--timeout', '10m')
  trial.limit_bytes = measure.wait('the cluster sets state_bytes', PATIENCE_S, function()
    local bytes = first:limit_bytes()
    return bytes > 0 and bytes
  end)
  local fill = trial.workload.fill
  local whole_bytes = fill.of == 'memory' and trial.workload.memory_mib * MIB or trial.limit_bytes
  trial.target_bytes = fill.percent / 100 * whole_bytes
end

local function state_bytes(node)
  node:ask('query', 'read_strings', 0, 0, 0) -- a follower has then applied all that was committed
  return node:status().memory.state
end

--- Adds rows to a service until they take `bytes`.
---@return integer rows
local function fill(trial, mount, bytes)
  local node = trial.nodes[1]
  local function put(first, count)
    local _, failure = node.client:call(mount .. '.put', first, count, trial.value_bytes, 1, first + count)
    if failure then error('the fill has failed: ' .. tostring(failure), 0) end
  end
  local step = math.floor(FILL_BYTES / (trial.value_bytes + 100))
  local before = state_bytes(node)
  put(0, step)
  put(step, step)
  local middle = state_bytes(node)
  put(2 * step, step)
  local after = state_bytes(node)
  trial.row_bytes = (after - middle) / step -- the first rows have shorter keys
  local rows = 3 * step + math.floor((bytes - (after - before)) / trial.row_bytes)
  for first = 3 * step, rows - 1, step do put(first, math.min(step, rows - first)) end
  return rows
end

-- --- rewrites and snapshots ---

local function entries_per_pass(trial) return math.ceil(trial.rows / trial.entry_rows) end

local function spawn_load(node, clients, pipeline, ...)
  return node:spawn('bench', '--json', '--warmup', '0', '--seconds', PATIENCE_S .. 's', '--clients', tostring(clients),
    '--pipeline', tostring(pipeline), ...)
end

local function stop_load(node, pid)
  local result = json.decode(node:interrupt(pid):match '{.*}')
  if result.answered == 0 then error('a load got no answer: ' .. json.encode(result.errors), 0) end
  return result
end

--- Sends pipelined rewrites until `step` returns true. It calls `step` about every 20 ms.
---@param step fun(has_made_passes: boolean): boolean
local function rewrite_until(trial, step)
  local node = trial.nodes[1]
  local last_index = node:status().applied + PASSES * entries_per_pass(trial)
  local writer = spawn_load(node, 1, PIPELINE, 'app.rewrite', tostring(trial.entry_rows), tostring(trial.value_bytes), tostring(trial.rows))
  measure.wait('the rewrites have overlapped a snapshot on each node', PATIENCE_S, function()
    if sys.has_ended(writer) then error('the rewrites have ended: ' .. node:finish(writer), 0) end
    return step(node:status().applied >= last_index)
  end)
  trial.writes = stop_load(node, writer)
end

-- A snapshot fails if the other voters pause for too long to confirm its digest. It has held its rows all the same.
local function keep_snapshotting(node)
  if node.snapshot and not sys.has_ended(node.snapshot) then return end
  if node.snapshot then
    local ok, why = pcall(node.finish, node, node.snapshot)
    if not ok and not tostring(why):find 'no majority could say' then error(why, 0) end
  end
  node.snapshot = node:spawn('snapshot', '--timeout', '10m')
end

-- A snapshot at low priority can take minutes under this load. Once all rows were rewritten, it holds the most that it ever will.
local function is_done(trial, watched, has_made_passes)
  return watched.snapshots >= SNAPSHOTS or has_made_passes and watched.entries >= entries_per_pass(trial)
end

--- Keeps a snapshot running on each node, and takes a sample of each.
---@param counts? fun(status: table): boolean see overlap:sample
local function snapshot_step(trial, counts)
  for _, watched in ipairs(trial.overlaps) do
    keep_snapshotting(watched.node)
    watched:sample(counts)
  end
end

local function rewrite_during_snapshots(trial)
  rewrite_until(trial, function(has_made_passes)
    snapshot_step(trial)
    for _, watched in ipairs(trial.overlaps) do
      if not is_done(trial, watched, has_made_passes) then return false end
    end
    return true
  end)
end

-- --- the loads ---

local function rewrite(trial)
  trial.rows = fill(trial, 'app', trial.target_bytes)
  rewrite_during_snapshots(trial)
end

local function beside_busy_loops(trial)
  trial.rows = fill(trial, 'app', trial.target_bytes)
  for i = 1, 2 do
    trial.busy_loops[i] = assert(sys.spawn({ 'timeout', tostring(PATIENCE_S), 'sh', '-c', 'while :; do :; done' }, '/dev/null'))
  end
  rewrite_during_snapshots(trial)
end

local function with_long_queries(trial)
  trial.rows = fill(trial, 'app', trial.target_bytes)
  local readers = spawn_load(trial.nodes[1], 8, 1, 'app.scan')
  rewrite_during_snapshots(trial)
  stop_load(trial.nodes[1], readers)
end

-- A migration keeps the old value of each row, and that counts as state. So the state reaches its target at the last step.
-- The migrating service refuses commands, so the pipelined rewrites go to the other one.
local function during_migration(trial)
  local node = trial.nodes[1]
  node:finish(node:spawn_deploy(MIGRATION))
  fill(trial, 'old', MIGRATED_SHARE * trial.target_bytes)
  trial.rows = fill(trial, 'app', (1 - 2 * MIGRATED_SHARE) * trial.target_bytes)
  trial.largest_entry_rows = MIGRATION_STEP_ROWS
  local deploy = node:spawn_deploy((MIGRATION:gsub('version = 1', 'version = 2')))
  local function is_migrating(status) return status.service.migration ~= nil end
  measure.wait('the migration begins', PATIENCE_S, function() return is_migrating(node:status()) or sys.has_ended(deploy) end)
  rewrite_until(trial, function()
    snapshot_step(trial, is_migrating)
    return sys.has_ended(deploy)
  end)
  node:finish(deploy)
end

-- A learner misses the rewrites, and then applies them from the leader's log as fast as it can. Only the learner is measured.
local function catch_up(trial)
  local leader, learner = trial.nodes[1], add_node(trial)
  local _, failure = leader.client:call('tidelock.members_change', { { op = 'add', id = learner.id, address = learner.address } })
  if failure then error('the learner was not added: ' .. tostring(failure), 0) end
  launch(trial, learner, '--join', leader.address)
  trial.rows = fill(trial, 'app', trial.target_bytes)
  learner:run('snapshot', '--timeout', '10m')
  learner:stop()
  local least_index = leader:status().applied + MISSED_ENTRIES
  rewrite_until(trial, function(has_made_passes) return has_made_passes and leader:status().applied >= least_index end)
  trial.writes = {} -- no client waits for the learner

  -- A requested snapshot would wait for the end of the catch-up.
  launch(trial, learner, '--snapshot-every', '100ms')
  local last_index = leader:status().applied
  local watched = overlap.new(learner)
  trial.overlaps = { watched }
  measure.wait('the learner catches up', PATIENCE_S, function()
    local status = watched:sample()
    if status.snapshot.doing == 'receiving' then error("the learner fetches the leader's snapshot instead of its log", 0) end
    -- A snapshot at low priority may show little progress before the catch-up has ended. Its own end then tells the overlap.
    local knows_overlap = watched.snapshots > 0 or watched.entries >= entries_per_pass(trial) or status.snapshot.doing == ''
    return status.applied >= last_index and knows_overlap
  end)
end

---@type table<string, bench.load>
local LOADS = {
  rewrite = { run = rewrite },
  three = { run = rewrite, voters = 3 },
  catch_up = { run = catch_up, has_long_pauses = true },
  migration = { run = during_migration },
  queries = { run = with_long_queries },
  busy_loops = { run = beside_busy_loops },
  small_rows = { run = rewrite, value_bytes = 8, entry_rows = 500 },
  alone = { run = rewrite, options = { '--scrub-rate', 'off' }, never_pauses = true }, -- the scrub has views of its own
  full_snapshot = { run = rewrite, value_bytes = 2000, entry_rows = 1000 },
}

local FILLS = { [95] = 'state_bytes', [90] = 'state_bytes', [39] = 'memory' }
local MEMORIES = { ['512m'] = 512, ['1g'] = 1024, ['2g'] = 2048 }
local ALL = { '512m', '1g', '2g' }

-- Each row stands for one workload for each of its fills and memories.
local MATRIX = {
  { 'rewrite', { 95, 39 }, ALL },
  { 'three', { 95, 39 }, ALL },
  { 'catch_up', { 95, 39 }, ALL },
  { 'migration', { 95, 39 }, ALL },
  { 'queries', { 95, 39 }, ALL },
  { 'busy_loops', { 95, 39 }, { '512m' } },
  { 'small_rows', { 95, 39 }, ALL },
  { 'alone', { 39 }, ALL },
  { 'full_snapshot', { 90 }, { '1g', '2g' } },
}

-- --- a run ---

local peaks = { workloads = {} }

for _, row in ipairs(MATRIX) do
  local load_name, percents, memories = unpack(row)
  local load = LOADS[load_name]
  for _, percent in ipairs(percents) do
    for _, memory in ipairs(memories) do
      table.insert(peaks.workloads, { name = ('%s_%d_%s'):format(load_name, percent, memory), load = load,
        fill = { percent = percent, of = FILLS[percent] }, memory_mib = MEMORIES[memory],
        limits_wait = memory == '512m' and not load.has_long_pauses })
    end
  end
end

local function bound_mib(trial)
  if trial.workload.fill.of == 'memory' then return trial.workload.memory_mib end
  return (trial.limit_bytes + trial.largest_entry_rows * trial.row_bytes) / MIB + MARGIN_MIB
end

--- Returns the figures of the worst node: the smallest overlap, and the largest of all others.
local function summarize(trial)
  local found = { bound = bound_mib(trial), overlap = math.huge, failed = trial.writes.failed }
  found.wait_ms = trial.writes.latency_us and trial.writes.latency_us.max / 1000
  local function raise(field, value) found[field] = value and math.max(found[field] or 0, value) end
  for _, watched in ipairs(trial.overlaps) do
    watched:sample(function() return false end)
    local overlap_mib = watched.entries * trial.entry_rows * trial.row_bytes / MIB
    if overlap_mib < OVERLAP_MIB then error(('node %d applied too few rewrites during a snapshot'):format(watched.node.id), 0) end
    found.overlap = math.min(found.overlap, overlap_mib)
    raise('state', watched.state_bytes / MIB)
    raise('peak', watched.node:resident 'VmHWM')
    raise('pauses', watched.pauses)
    raise('pause_ms', watched.pause_ms)
  end
  return found
end

--- Runs a workload on a new cluster.
---@param workload bench.peak_workload
---@return table found state, peak, bound and overlap in MiB; pauses, pause_ms, wait_ms, failed and seconds
function peaks.run(workload)
  local began = sys.now()
  local entry_rows = workload.load.entry_rows or 100
  local trial = { workload = workload, nodes = {}, overlaps = {}, busy_loops = {}, value_bytes = workload.load.value_bytes or 1000,
    entry_rows = entry_rows, largest_entry_rows = entry_rows }
  local ok, found = pcall(function()
    start_voters(trial)
    workload.load.run(trial)
    return summarize(trial)
  end)
  for _, pid in ipairs(trial.busy_loops) do
    sys.kill(pid, 'TERM')
    sys.wait(pid, true)
  end
  for _, node in ipairs(trial.nodes) do node:close() end
  if not ok then error(found, 0) end
  found.seconds = sys.now() - began
  return found
end

return peaks
