-- tools/cluster/other_calls.lua: records the calls that do not come from the script, such as those of browsers.
--
-- It compares each node's counters of requests over time, so its cost does not depend on the load. The counters have no arguments.
local tasks = require 'tools.cluster.tasks'

local other_calls = {}

local POLL_MS, TIMEOUT_MS = 200, 1000
local UNKNOWN = 'other' -- the counter for names that a node does not know; while it starts, that may be any name
local POLLED = { list = true, groups = true, show = true, history = true } -- of MOUNT.tasks, by a node's page (src/web/tasks.js)

---@param metrics string in the text format of Prometheus
---@return table<string, table<string, number>> counters by the name of a call: ok, refused, unknown and seconds
local function counters_of(metrics)
  local all = {}
  for name, result, count in metrics:gmatch '\ntidelock_requests_total{command="([^"]*)",result="(%a+)"} (%S+)' do
    all[name] = all[name] or {}
    all[name][result] = tonumber(count)
  end
  for name, seconds in metrics:gmatch '\ntidelock_request_duration_seconds_sum{command="([^"]*)"} (%S+)' do
    if all[name] then all[name].seconds = tonumber(seconds) end
  end
  return all
end

--- Returns the latest error of a call at a node, if the node remembers one.
---@return { code: string, message: string }?
local function latest_error(client, name, result)
  for _, one in ipairs(client:call 'tidelock.notable' or {}) do
    if one.command == name and one.result == result then return { code = one.code, message = one.message } end
  end
end

--- Records one reply for each outcome that a call has had between two readings. `ms` is the mean of all these calls.
local function record(cluster, node, client, name, before, now)
  local function added(field) return (now[field] or 0) - (before[field] or 0) end
  for _, result in ipairs { 'ok', 'refused', 'unknown' } do
    if added(result) > 0 and not (name == UNKNOWN and result == 'ok') then
      cluster.requests = cluster.requests + 1
      cluster.recording:add('reply', { request = cluster.requests, name = name, to = node.id, count = added(result), ok = result == 'ok',
        definite = result ~= 'unknown', value = result ~= 'ok' and latest_error(client, name, result) or nil,
        ms = math.floor(added 'seconds' * 10000 / (added 'ok' + added 'refused' + added 'unknown')) / 10 })
    end
  end
end

--- The counters do not say who has called, so a name is left out while the script uses it.
---@param cluster table
---@return fun(name: string, since: number): boolean is_own whether the script has pinned that name, or used it since that time
local function follow_script(cluster)
  local open, ended = {}, {} -- names by request; times by name
  cluster.recording:follow(function(line)
    if line.kind == 'request' then
      open[line.request] = line.name
    elseif line.kind == 'reply' and open[line.request] then
      open[line.request], ended[line.name], ended[UNKNOWN] = nil, line.at, line.at
    end
  end)
  return function(name, since)
    cluster.recording:poll()
    for _, pin in ipairs(cluster.pins and cluster.pins.list or {}) do if name == pin.name or name == UNKNOWN then return true end end
    for _, called in pairs(open) do if name == called or name == UNKNOWN then return true end end
    return ended[name] ~= nil and ended[name] >= since - POLL_MS
  end
end

---@param cluster table
---@param node table
---@param is_own fun(name: string, since: number): boolean
local function watch_node(cluster, node, is_own)
  local client, known, known_pid, known_at = cluster.back:client(node, TIMEOUT_MS), {}, nil, 0
  while not cluster.recording.ended do
    local pid, asked_at = node.pid, cluster:time()
    local metrics = pid and not node.paused and client:call 'tidelock.metrics'
    if metrics and pid == node.pid then
      if pid ~= known_pid then known, known_pid = {}, pid end -- a new process counts from 0
      for name, now in pairs(counters_of(metrics)) do
        local is_listed = name == 'tidelock.batch' or not (name:find '^tidelock%.' or POLLED[name:match '%.tasks%.(%a+)$'])
        if is_listed and not is_own(name, known_at) then record(cluster, node, client, name, known[name] or {}, now) end
        known[name] = now
      end
      known_at = asked_at
    end
    tasks.sleep(POLL_MS)
  end
  client:close()
end

--- Starts a task for each node, so that a node that hangs delays no other.
---@param cluster table
function other_calls.watch(cluster)
  local is_own = follow_script(cluster)
  for _, node in ipairs(cluster:nodes()) do tasks.go(watch_node, cluster, node, is_own) end
end

return other_calls
