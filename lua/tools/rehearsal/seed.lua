-- tools/rehearsal/seed.lua: one seed of a rehearsal: a simulated cluster is restored from a backup, and gets the deploy among clients and
-- faults.
--
-- The simulator checks after every event that the nodes agree, and that answers are true of the log. This file adds that the deploy ends well,
-- that the new version fails no call and no timer, and that the state is sound in the end.
local world, native = require 'tools.native.world', require 'tools.native.rehearsal'
local random_calls, wire = require 'tools.native.random_calls', require 'tidelock.wire'
local clients, faults = require 'tools.rehearsal.clients', require 'tools.rehearsal.faults'

local seed = {}

local NODES, WALL_START_MS, SKEW_MS_MAX = 3, 1700000000000, 1e12
local WRITE_MS, APPLY_MS, SNAPSHOT_MS = 2, 1, 20
local TURN_MS, LOOK_MS, ASK_MS = 5, 50, 2000
local BEFORE_MS, AFTER_MS, STALL_MS = 1500, 2000, 60000 -- of calls before and after the deploy; without progress once all is mended
local STEP = 1000 -- between the backup's last entry and the new cluster's first

-- The simulator's checks keep some bytes for each index. So a backup of a later entry begins here.
seed.INDEX_MAX = 100000

local function unpacked(bytes) return (select(2, wire.unpack(bytes))) end
local function fail(text) error({ failed = text }, 0) end

-- --- the cluster ---

local function new_cluster(number, how)
  local draw, prng = random_calls.chance(number)
  local w = world.new { seed = number, nodes = NODES, founders = NODES, bundles = {}, delay_ms = 3, write_ms = WRITE_MS, apply_ms = APPLY_MS,
    election_ms = 1000, heartbeat_ms = 100, snapshot_ms = SNAPSHOT_MS, snapshot_bytes = 2 ^ 26, snapshot_every = 0, snapshot_keep = draw(50),
    snapshot_entries = 50 + draw(300) + math.floor(how.head.rows / 20), sweep_rows = 0, invariants = how.invariants, trace = how.trace }
  local cluster = { world = w, nodes = NODES, draw = draw, prng = prng,
    ahead_ms = math.max(-SKEW_MS_MAX, math.min(SKEW_MS_MAX, how.head.stamp_ms - WALL_START_MS)) }
  function cluster.start(id)
    if w:look(id) then return end
    local started, why = w:start(id)
    if not started then fail(('node %d does not start: %s'):format(id, why)) end
  end
  function cluster.slow(id, ms) w:slow(id, ms or WRITE_MS, APPLY_MS, SNAPSHOT_MS) end
  function cluster.leader()
    local found, highest = nil, 0
    for id = 1, NODES do
      local up, paused, role, term = w:look(id)
      if up and not paused and role == 'leader' and term > highest then found, highest = id, term end
    end
    return found
  end
  -- Sends a request to a node, or to any. -> its number; nil: that node does not run
  function cluster.ask(name, args, options)
    local id = options.node or draw(NODES)
    local up, paused = w:look(id)
    if not up or paused then return nil end
    return w:request(id, name, args, options.timeout, nil, options.query, false, options.session, options.seq, options.seq, options.caller)
  end
  function cluster.status(id)
    local bytes = id and w:status(id)
    return bytes and unpacked(wire.rough(bytes))
  end
  return cluster
end

local function pass_time(cluster)
  local broken = cluster.world:run(TURN_MS)
  if broken then fail((broken:gsub('^at %d+ ms: ', ''))) end
end

-- Lets time pass until ready() is true.
local function wait(cluster, what, ready)
  local ends = cluster.world:now() + STALL_MS
  while not ready() do
    if cluster.world:now() > ends then fail(('%s within %d s'):format(what, STALL_MS / 1000)) end
    pass_time(cluster)
  end
end

-- --- the deploy ---

local function refused(err) fail(('the deploy failed: %s: %s'):format(err.code, err.message)) end

-- Sends the deploy until the log has taken it, as `tidelock deploy` does.
local function send(cluster, deploy)
  if not deploy.number then
    deploy.number = cluster.ask('tidelock.deploy', deploy.args, { timeout = ASK_MS })
    return
  end
  local kind, value, index = cluster.world:reply(deploy.number)
  if not kind then return end
  deploy.number, deploy.at = nil, cluster.world:now() + LOOK_MS
  if kind == 'ok' then deploy.index = index
  elseif kind == 'error' and index > 0 and unpacked(value).code ~= 'BUSY' then refused(unpacked(value)) end
end

-- Looks at the leader: for the end of the deploy, and from then on for timers that fail.
local function look(cluster, deploy, built)
  local status = cluster.status(cluster.leader())
  deploy.at = cluster.world:now() + LOOK_MS
  if not status or status.applied < deploy.index then return end
  local migration, in_force = status.service.migration or {}, status.service.mounts[built.mount]
  if migration.mount then
    if migration.steps ~= deploy.steps then deploy.steps, deploy.moved_at = migration.steps, cluster.world:now() end
    return
  end
  if in_force.hash ~= built.hash then refused(migration.failed or { code = 'CONFLICT', message = 'it was undone' }) end
  deploy.ended_at = deploy.ended_at or cluster.world:now()
  for _, failure in ipairs(status.service.failures) do
    local of_mount = (failure.what:match '%S+$' .. '.'):sub(1, #built.mount + 1) == built.mount .. '.'
    if of_mount and failure.entry > deploy.index then fail(('%s failed: %s: %s'):format(failure.what, failure.code, failure.message)) end
  end
end

-- Runs clients, faults and the deploy, until the new version has served a cluster without faults for a while.
local function live(cluster, how, report)
  local w, built = cluster.world, how.built
  local deploy = { at = w:now() + BEFORE_MS, args = wire.pack { how.facts, built.bundle }, moved_at = 0 }
  report.clients, report.faults = clients.new(cluster, how.keys), faults.draw(cluster, deploy.at, how.entries)
  report.clients:use(how.before, false)
  local calm_at
  repeat
    pass_time(cluster)
    local now, ended = w:now(), deploy.ended_at
    calm_at = calm_at or report.faults:turn() and now or nil
    if now >= deploy.at and deploy.index then look(cluster, deploy, built)
    elseif now >= deploy.at then send(cluster, deploy) end
    if deploy.ended_at and not ended then report.clients:use(built, true) end
    report.phase = deploy.ended_at and 'after the deploy' or (deploy.index or deploy.number) and 'during the deploy' or report.phase
    local wrong = report.clients:turn()
    if wrong then fail(wrong) end
    if calm_at and not deploy.ended_at and now > math.max(calm_at, deploy.moved_at) + STALL_MS then
      fail(('the deploy made no progress for %d s, though all faults were mended'):format(STALL_MS / 1000))
    end
  until calm_at and deploy.ended_at and now >= math.max(calm_at, deploy.ended_at) + AFTER_MS
end

-- Checks the state, once every node has all that the leader has applied.
local function judge(cluster, how)
  wait(cluster, 'no node led', cluster.leader)
  local applied = cluster.status(cluster.leader()).applied
  for id = 1, NODES do
    wait(cluster, ('node %d did not catch up'):format(id), function()
      local status = cluster.status(id) or fail(('node %d ended: %s'):format(id, cluster.world:last_words(id)))
      if status.parked_at > 0 then fail(('node %d is parked at entry %.0f: %s'):format(id, status.parked_at, status.parked_why)) end
      return status.applied >= applied
    end)
  end
  local m = native.machine_of(cluster.world, NODES)
  local holds, why = native.check_invariants(m)
  if not holds then fail(why) end
  local _, row = native.check_rows(m, how.built.mount)
  if row then fail(('the row %s of %s: %s'):format(wire.pack_json(row.key), row.map, row.error.message)) end
end

local function run(cluster, how, report)
  local restored, why = native.restore(cluster.world, NODES, how.path, math.min(STEP, seed.INDEX_MAX - how.head.index))
  if not restored then error({ unreadable = why }, 0) end
  for id = 1, NODES do
    cluster.world:skew(id, cluster.ahead_ms)
    cluster.start(id)
  end
  wait(cluster, 'the restored cluster elected no leader', cluster.leader)
  live(cluster, how, report)
  report.phase = 'in the end'
  judge(cluster, how)
end

--- Runs one seed. The same seed, file and version give the same run.
---@param number integer
---@param how table path and head (of the backup), before and built (the two versions, with bundle, hash and shape), facts, entries (that the
--- deploy took on one machine), keys (of the backup), invariants (hold them after every entry), trace
---@return table? report ms, struck, ok, ok_new, refused, unknown; of a seed that failed also: failed, phase
---@return string? why the file could not be restored
function seed.run(number, how)
  local cluster, report = new_cluster(number, how), { phase = 'before the deploy' }
  local ran, err = xpcall(function() run(cluster, how, report) end, function(e) return type(e) == 'table' and e or debug.traceback(e) end)
  local out, calls = { ms = cluster.world:now(), struck = report.faults and report.faults.struck or 0 }, report.clients or {}
  cluster.world:close()
  if not ran and type(err) ~= 'table' then error(err, 0) end
  if not ran and err.unreadable then return nil, err.unreadable end
  for _, name in ipairs { 'ok', 'ok_new', 'refused', 'unknown' } do out[name] = calls[name] or 0 end
  if not ran then out.failed, out.phase = err.failed, report.phase end
  return out
end

return seed
