-- internal/runtime_switch.lua: keeps new code away from a cluster that has yet to switch to the newest runtime.
--
-- `check`, specs and `dev` run code under the newest runtime. An older one would run it by other rules, and keep those until its next deploy.
local node = require 'tidelock.node'

local runtime_switch = {}

local WAIT_MS, POLL_MS = 5000, 50 -- the switch follows within moments once the last member has restarted

--- Says what the switch waits for.
---@param status table of a node whose cluster is on an older runtime
---@return string why
---@return boolean? is_lasting only an operator can end the wait
local function obstacle(status)
  for _, problem in ipairs(status.problems or {}) do
    if problem.code == 'runtime_waits' then
      return ('%s; %s'):format(problem.message, problem.advice), status.runtime_switch.why ~= 'silent'
    end
  end
  if status.runtime_switch then return 'the switch is under way; try again' end
  return ("node %d runs version %s; upgrade all nodes to %s; until then, deploy with the previous release's command (tidelock help upgrading)")
    :format(status.id, status.version, node.version), true
end

--- Returns the refusal of new code, or nil if the cluster has the newest runtime. If no node tells, the deploy itself reports why.
---@param client table
---@return tidelock.error?
function runtime_switch.refusal(client)
  local deadline = client.now() + math.min(client.timeout, WAIT_MS)
  while true do
    local status = client:status()
    local runtime = status and status.service.limits.runtime
    if not runtime or runtime >= node.runtime then return nil end
    local why, is_lasting = obstacle(status)
    if is_lasting or client.now() > deadline then
      return { code = 'CONFLICT', definite = true, data = { runtime = runtime }, message = ('new code is tested under runtime %d, and '
        .. 'would run by other rules on this cluster, which has runtime %d: %s'):format(node.runtime, runtime, why) }
    end
    client.sleep(POLL_MS)
  end
end

return runtime_switch
