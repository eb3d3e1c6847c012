-- cli/dev_catch_up.lua: waits until the nodes of `tidelock dev` have replayed their logs, and finished an interrupted migration.
local sys, wire = require 'tidelock.sys', require 'tidelock.wire'

local dev_catch_up = {}

local STALL_MS, MIGRATION_MS, REPORT_MS, STATUS_MS, POLL_MS = 30000, 30000, 10000, 1000, 20
local EXIT_CONFIG = 78

---@param node table
---@return table? status
---@return string? why there is none; a node that is starting says how far it has come
local function ask_status(node)
  local asked = node:client(STATUS_MS)
  asked:begin_status() -- client:status would repeat the request until its timeout
  local status, refusal = asked:end_status(sys.now() + STATUS_MS / 1000)
  asked:close()
  if status then return status end
  local _, err = wire.unpack(refusal or '')
  return nil, asked.unreached or type(err) == 'table' and err.message or refusal
end

--- Some steps of a node's start report no progress, but Linux counts what a process reads. The unit hides dev's own requests.
---@param pid integer
---@return string text empty on other systems
local function describe_reads(pid)
  local file = io.open(('/proc/%d/io'):format(pid))
  if not file then return '' end
  local bytes = (file:read '*a' or ''):match 'rchar: (%d+)'
  file:close()
  return bytes and (' after reading %d MiB'):format(tonumber(bytes) / 2 ^ 20) or ''
end

--- Describes how far a node has come. The text changes only when the node makes progress, and not with elections.
---@param node table
---@return string text
---@return table? status
local function describe(node)
  local name = 'node ' .. node.id
  if not node:alive() then return node:failed() or name .. (node.left and ' was removed from the cluster' or ' does not run') end
  -- A node creates its files only once it has its port. Until then, an answer at that port may come from another cluster.
  local identity = io.open(node.data .. '/identity')
  if not identity then return name .. ' has not created its files' end
  identity:close()
  local status, why = ask_status(node)
  if not status then return ('%s is not ready (%s)%s'):format(name, why, describe_reads(node.pid)) end
  local text = ('%s has applied entry %.0f'):format(name, status.applied)
  if status.parked_at > 0 then return ('%s, and is parked: %s'):format(text, status.parked_why), status end
  if status.snapshot.doing ~= '' then
    text = ('%s, and is %s a snapshot (%.0f%%)'):format(text, status.snapshot.doing, status.snapshot.percent)
  end
  return text, status
end

---@param status table
---@param id integer
---@return boolean
local function has_member(status, id)
  for _, member in ipairs(status.members) do
    if member.id == id then return true end
  end
  return false
end

--- Returns the leader's status. If the leader is a member that the user has added and started, a follower's status stands in for it.
---@param cluster table
---@param statuses table<integer, table>
---@return table?
local function find_leader(cluster, statuses)
  for _, status in pairs(statuses) do
    local own = cluster:node(status.leader)
    local speaks_for_leader = status.role == 'leader' or not (own and own.pid)
    if speaks_for_leader and has_member(status, status.leader) and next(status.service) then return status end
  end
end

--- Raises an error if a member has ended. A removed node whose port has changed refuses its directory with another reason than
--- the removal, so a refusal counts once every running node has named it as a member.
---@param cluster table
---@param node table
---@param statuses table<integer, table>
local function check_exit(cluster, node, statuses)
  local failure = node:failed()
  if not failure then return end
  for id, other in ipairs(cluster:nodes()) do
    local may_object = other.pid and (not statuses[id] or statuses[id].members[1] and not has_member(statuses[id], node.id))
    if node.exit == EXIT_CONFIG and may_object then return end
  end
  error(failure, 0)
end

--- Stops the nodes that are no longer members. One that was down at its removal may not know of it.
---@param cluster table
---@param leader table its status
---@param say fun(...: string)
local function retire_removed(cluster, leader, say)
  for id, node in ipairs(cluster:nodes()) do
    if not has_member(leader, id) then
      if node:alive() then node:kill() end
      node.left = true
      node.wanted = nil
      say(('node %d was removed from the cluster, so dev does not run it'):format(id))
    end
  end
end

--- Waits until dev's members have applied the leader's log, for as long as one of the awaited nodes makes progress.
--- Raises an error if none does, or if a member ends. Returns early at Ctrl-C.
---@param cluster table
---@param say fun(...: string)
function dev_catch_up.wait_for_nodes(cluster, say)
  local goal = math.huge -- one fixed entry, because the nodes are hardly ever equal while clients write
  local seen, progressed_at, reported_at = {}, cluster:time(), cluster:time()
  while not sys.interrupted() do
    local texts, statuses, awaited, has_left = {}, {}, {}, true
    for id, node in ipairs(cluster:nodes()) do texts[id], statuses[id] = describe(node) end
    local leader = find_leader(cluster, statuses)
    if leader then goal = math.min(goal, leader.last) end -- a later leader may have a shorter log
    for id, node in ipairs(cluster:nodes()) do
      check_exit(cluster, node, statuses)
      has_left = has_left and node.left
      local is_ready = statuses[id] and statuses[id].leader ~= 0 and statuses[id].applied >= goal
      if not leader or node.wanted and has_member(leader, id) and not is_ready then table.insert(awaited, texts[id]) end
    end
    if has_left then error('all nodes of dev were removed from the cluster; to delete their data and start again, add --reset', 0) end
    if not awaited[1] then return retire_removed(cluster, assert(leader), say) end
    local _, any = next(statuses)
    for _, member in ipairs(any and not leader and any.members or {}) do
      local text = ('node %d at %s is a member that dev does not start'):format(member.id, member.address)
      if not cluster:node(member.id) then table.insert(awaited, text) end
    end
    local situation = ('%s: %s'):format(leader and 'the nodes to apply their logs' or 'a leader', table.concat(awaited, '; '))
    if not seen[situation] then progressed_at = cluster:time() end
    seen[situation] = true
    if cluster:time() - progressed_at > STALL_MS then
      error(('no node has made progress for %d s while dev waited for %s'):format(STALL_MS / 1000, situation), 0)
    end
    if cluster:time() - reported_at > REPORT_MS then
      say('waiting for ', situation)
      reported_at = cluster:time()
    end
    cluster:sleep(POLL_MS)
  end
end

---@param cluster table
---@return string? mount of the service that a node is migrating
local function migrating(cluster)
  for _, status in ipairs(cluster:status()) do
    if status.service and status.service.migration then return status.service.migration.mount end
  end
end

--- A service answers BUSY while it migrates. The wait is bounded, because a faulty migration may make progress forever.
---@param cluster table
---@param cli table
function dev_catch_up.wait_for_migration(cluster, cli)
  local mount, deadline = migrating(cluster), cluster:time() + MIGRATION_MS
  if not mount then return end
  cli.say(('waiting up to %d s for the migration of %s. To end it: tidelock undeploy %s --abort --to %s')
    :format(MIGRATION_MS / 1000, mount, mount, cluster.to))
  while migrating(cluster) and not sys.interrupted() do
    if cluster:time() > deadline then return cli.say('warning: ', mount, ' answers BUSY until its migration ends') end
    cluster:sleep(POLL_MS)
  end
end

return dev_catch_up
