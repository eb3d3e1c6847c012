-- cli/dev_exposure.lua: warns when a tunnel or proxy may give strangers all rights on the nodes of `tidelock dev`.
local dev_log, dev_webhooks, sys = require 'cli.dev_log', require 'cli.dev_webhooks', require 'tidelock.sys'

local dev_exposure = {}

local CHECK_S, TIMEOUT_MS = 1, 500
local ADVICE = ', and clients without a token have all rights there. Point a tunnel at the port of --webhooks PORT instead, '
  .. 'or limit those clients with tidelock token add anonymous'

---@return boolean is_open false also if the cluster does not answer
local function is_open_to_all(client)
  local tokens = client:query 'tidelock.tokens'
  for _, token in ipairs(tokens or {}) do
    if token.name == 'anonymous' then return token.roles['*'] == 'admin' end
  end
  return tokens ~= nil
end

--- Warns once of --http-host and once of a forwarded request, as soon as clients without a token have all rights.
---@param cluster table
---@param options table
---@param cli table
---@return fun() poll to call from time to time
function dev_exposure.watcher(cluster, options, cli)
  local client = cluster.back:client(nil, TIMEOUT_MS)
  local causes = { options['http-host'] and "--http-host lets a tunnel or proxy reach the nodes' ports" }
  local offsets = {}
  local was_forwarded = false
  local next_at = 0

  local function find_forwarded()
    for _, node in ipairs(cluster:nodes()) do
      for host in dev_log.read_lines(node.log, offsets):gmatch ' net: a forwarded request for host (%S*)' do
        if host ~= dev_webhooks.HOST then return node end
      end
    end
  end

  return function()
    if sys.now() < next_at then return end
    next_at = sys.now() + CHECK_S
    local node = not was_forwarded and find_forwarded()
    if node then
      was_forwarded = true
      causes[#causes + 1] = 'a tunnel or proxy has forwarded a request to ' .. node:address()
    end
    if not causes[1] or not is_open_to_all(client) then return end
    for _, cause in ipairs(causes) do cli.say('warning: ', cause, ADVICE) end
    causes = {}
  end
end

return dev_exposure
