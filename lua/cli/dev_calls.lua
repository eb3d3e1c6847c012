-- cli/dev_calls.lua: adds the calls of all clients to the recording of `tidelock dev`.
--
-- It compares each node's counters of requests over time, so its cost does not depend on the load. The counters have no arguments.
local dev_calls = {}

local POLL_MS, TIMEOUT_MS = 200, 1000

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
    if added(result) > 0 then
      cluster.requests = cluster.requests + 1
      cluster.recording:add('reply', { request = cluster.requests, name = name, to = node.id, count = added(result), ok = result == 'ok',
        definite = result ~= 'unknown', value = result ~= 'ok' and latest_error(client, name, result) or nil,
        ms = math.floor(added 'seconds' * 10000 / (added 'ok' + added 'refused' + added 'unknown')) / 10 })
    end
  end
end

--- Starts a task for each node, so that a node that hangs delays no other.
---@param cluster table
function dev_calls.watch(cluster)
  for _, node in ipairs(cluster:nodes()) do
    cluster:go(function()
      local client, known, known_pid = cluster.back:client(node, TIMEOUT_MS), {}, nil
      while true do
        local pid = node.pid
        local metrics = pid and not node.paused and client:call 'tidelock.metrics'
        if metrics and pid == node.pid then
          if pid ~= known_pid then known, known_pid = {}, pid end -- a new process counts from 0
          for name, now in pairs(counters_of(metrics)) do
            if name == 'tidelock.batch' or not name:find '^tidelock%.' then record(cluster, node, client, name, known[name] or {}, now) end
            known[name] = now
          end
        end
        cluster:sleep(POLL_MS)
      end
    end)
  end
end

return dev_calls
