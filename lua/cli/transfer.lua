-- cli/transfer.lua: transfers leadership to another node.
local call, wire = require 'cli.call', require 'tidelock.wire'
local overview, status, common = require 'cli.overview', require 'cli.status', require 'cli.common_options'

local transfer = {
  summary = 'make another node the leader', part = 'Operate', pages = 'consistency members',
  forms = { { 'tidelock transfer [ID]' } },
  examples = {
    { 'tidelock transfer 3', 'node 3 leads from now on' },
    { 'tidelock transfer', 'the node that answers and lacks the least of the log leads' },
  },
  paragraphs = { [[The leader waits until the other node has caught up, and then tells it to start an election. Commands wait meanwhile, and go
    to the new leader. If the other node declines, or does not take over in time (CONFLICT), the old leader continues. A leader that gets
    SIGTERM hands over in the same way. If node ID does not answer the leader, the command waits for it, as it may have just started.]] },
  options = { common.to(), common.timeout '5s', common.json() },
}

local DEFAULT_MS, LOOK_MS, STATUS_MS = 5000, 100, 1000

-- The last attempt has at least this long. With a few ms it would run out, and hide the leader's refusal.
local ATTEMPT_MS = 1000

-- True if the leader refused only because it has no connection to the node (raft_why_no_transfer). It needs up to 1.3 s to reach a node that
-- has just started.
local function may_pass(err) return err.code == 'CONFLICT' and (err.message or ''):find('^node %d+ does not answer') ~= nil end

-- Says why the node that did not answer, or did not take over, takes no entries, if that is so.
local function explain(err, addresses, cli)
  local id = err.code == 'CONFLICT' and tonumber((err.message or ''):match '^node (%d+) %a+ not ')
  local list = id and status.gather(addresses, STATUS_MS) or {}
  for _, node in ipairs(list) do
    if node.id == id and overview.waits_for_disk(node, list) then
      cli.say(('tidelock: node %.0f (%s) %s: %s'):format(id, node.address, overview.why_cut_off(node, list)))
    end
    local problem = node.id == id and overview.find(node, 'removed_file_held', 'disk_hung', 'disk_full')
    if problem then cli.say(('tidelock: node %.0f (%s): %s; %s'):format(id, node.address, problem.message, problem.advice)) end
    local slow_link = overview.find(node, 'link_slow')
    if slow_link then cli.say(('tidelock: node %.0f (%s): %s; %s'):format(node.id, node.address, slow_link.message, slow_link.advice)) end
  end
end

function transfer.run(options, rest, cli)
  local id = rest[1] and tonumber(rest[1])
  if #rest > 1 or rest[1] and (not id or id % 1 ~= 0 or id < 1 or id >= 2^53) then
    cli.stop(2, 'transfer takes the id of a node, or nothing: see tidelock status')
  end
  local timeout = cli.number(options, 'timeout', 1, 600000) or DEFAULT_MS
  local c, told = call.client(options, cli, timeout), false
  local deadline = c:clock() + timeout
  while true do
    local value, err, index = c:raw('tidelock.transfer', wire.pack { id }, {})
    if value or not may_pass(err) or c:clock() + LOOK_MS >= deadline then
      c:close()
      local code = call.finish(options, value, value and index or err, cli)
      if not value and not options.json then explain(err, call.addresses(options), cli) end
      return code
    end
    if not told then cli.say(('tidelock: node %.0f has yet to answer; waiting for it'):format(id)) end
    told = true
    c.sleep(LOOK_MS)
    c.timeout = math.max(math.min(timeout, ATTEMPT_MS), math.floor(deadline - c:clock()))
  end
end

return transfer
