-- cli/dev_webhooks.lua: the port of `tidelock dev --webhooks`, which relays webhooks to a node and refuses everything else.
local dev_relay, sys, tasks = require 'cli.dev_relay', require 'tidelock.sys', require 'tools.cluster.tasks'

local dev_webhooks = {}

-- The host of an absolute target takes precedence over the header Host, which stays as it is because a signature may cover it.
local HOST = 'webhooks.localhost'

---@type cli.relay_rules
local RULES = {
  admit = function(line)
    local rest = line:match '^POST (/v1/webhooks/[%w_-]+/[%w_-]+ .*)$'
    return rest and 'POST http://' .. HOST .. rest
  end,
  refusal = 'this port serves only POST /v1/webhooks/MOUNT/NAME, without a query string',
  line_bytes_max = 2048, connections_max = 64, exchange_ms = 60000,
}

--- Opens the port of --webhooks, if that is given. Ends the command if the port is in use.
---@param options table
---@param cli table
---@return fun(cluster: table) begin serves the port from then on, whenever dev waits
function dev_webhooks.listen(options, cli)
  local port = cli.number(options, 'webhooks', 1, 65535)
  if not port then return function() end end
  local listener, why = sys.listen(port)
  if not listener then cli.stop(75, 'port ', port, ': ', why, '; choose another with --webhooks PORT') end
  return function(cluster)
    tasks.go(dev_relay.run, listener, cluster, RULES)
    cli.say(('point your tunnel at http://127.0.0.1:%d, which serves only POST /v1/webhooks/MOUNT/NAME'):format(port))
  end
end

return dev_webhooks
