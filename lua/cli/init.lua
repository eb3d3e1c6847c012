-- cli/init.lua: founds a cluster.
--
-- A node sees only its own links, so this command first asks every address that it or the nodes know of.
local call, client, common = require 'cli.call', require 'tidelock.client', require 'cli.common_options'
local reasons = require 'internal.reasons'
local status, sys, wire, sorted = require 'cli.status', require 'tidelock.sys', require 'tidelock.wire', require 'internal.names'.sorted

local init = {
  summary = 'found a new cluster, once', part = 'Start', pages = 'running shipping production',
  forms = { { 'tidelock init' } },
  examples = { { 'tidelock init --to 10.0.0.1:7301 --cluster-key cluster.key', 'found the cluster of this node' } },
  paragraphs = { [[Nodes with empty directories wait until this command is sent to one of them. It waits for all nodes of their --cluster, and
    returns when the cluster takes writes. Run it by hand, and not at every start: a volume that is not mounted is empty too. It founds nothing
    if an address of --to, or of the nodes' --cluster or --join, answers for a cluster, or if a member of a cluster has dialled a node.
    Repeating it changes nothing. Nodes that join, and directories that tidelock restore or recover has written, do not need it.]] },
  options = { common.to(), common.timeout '60s', common.json() },
  exits = '0 the cluster takes writes; 3 it does not yet; 6 another cluster exists; 7 a node denies access',
}

-- A request lets its node found the cluster until its timeout, also if this command is interrupted.
local DEFAULT_MS, ATTEMPT_MS, STATUS_MS, PAUSE_MS = 60000, 2000, 1000, 100
local NO_TOKEN = "init takes no token, so give --cluster-key FILE or a member's --tls-cert. A cluster that exists or is upgraded needs no init"

--- Asks the given addresses, and then those that their nodes' options name.
---@param given string
---@return table<string, table> told as for status.ask_new
local function survey(given)
  local told, named = {}, given
  for _ = 1, 3 do -- the founders that the first answers name may have a --join of their own
    status.ask_new(named, STATUS_MS, told)
    local addresses = {}
    for _, node in pairs(told) do
      for _, member in ipairs(node.awaits_init and node.members or {}) do table.insert(addresses, member.address) end
      if node.awaits_init and node.join then table.insert(addresses, (node.join:gsub('%d+=', ''))) end
    end
    named = table.concat(addresses, ',')
  end
  return told
end

---@class cli.init_plan
---@field target? string the address that gets the request
---@field waiting? string an address whose node waits for this command
---@field formed? string an address that answers for a cluster
---@field delay? string why nothing may be founded yet
---@field denial? string
---@field conflict? string why nothing must be founded

---@param given string
---@param told table<string, table>
---@return cli.init_plan
local function plan(given, told)
  local found = {}
  for address in given:gmatch '[^,]+' do
    local node = told[address]
    -- A follower may never catch up, for example with a full disk.
    if node and not node.down and (not found.target or node.role == 'leader') then found.target = address end
  end
  for _, address in ipairs(sorted(told)) do
    local node = told[address]
    if node.awaits_init then found.waiting = found.waiting or address end
    if node.awaits_init and node.other_cluster ~= '' then
      found.conflict = ('a member of cluster %s has dialled node %.0f, so nothing was founded: mount its volume, or replace the node (tidelock '
        .. 'help members). If that cluster is gone for good, restart the node'):format(node.other_cluster, node.id)
    end
    if node.role and node.role ~= 'forming' then found.formed = found.formed or address end
    if node.denies then found.denial = ('%s: %s'):format(address, reasons.match(node.refuses, 'needs_token') and NO_TOKEN or node.refuses) end
    -- Neither says whether it belongs to a cluster.
    if node.starting or node.refuses then found.delay = ('%s: %s'):format(address, node.refuses or 'it is starting') end
  end
  if not found.target then found.delay = found.delay or ('no node answers at ' .. given) end
  return found
end

--- Names the founders that have no link to this node.
---@param node table a status
---@return string?
local function describe_missing(node)
  local missing = {}
  for _, member in ipairs(node.awaits_init and node.members or {}) do
    if member.id ~= node.id and not member.linked then
      table.insert(missing, ('node %.0f at %s %s'):format(member.id, member.address,
        member.complaint ~= '' and 'is refused: ' .. member.complaint or 'does not answer'))
    end
  end
  return missing[1] and table.concat(missing, '; ')
end

---@param code string
---@param message string
---@return tidelock.error
local function failure(code, message) return { code = code, message = message, definite = true } end

---@param address string
---@return table? status of the node, once its cluster takes writes
---@return tidelock.error? error
local function send(address)
  local c = assert(client.new(address, { timeout = ATTEMPT_MS }))
  local value, err = c:raw('tidelock.init', wire.pack {}, {})
  if value then value, err = c:status() end
  c:close()
  return value, err
end

function init.run(options, rest, cli)
  if rest[1] then cli.stop(2, 'init founds a cluster, and takes only options, such as --to; tidelock new makes a project') end
  local given = call.addresses(options)
  client.token = false -- an empty node knows no token, and one would take the place of the key
  local deadline = sys.now() + (cli.number(options, 'timeout', 1, 86400000) or DEFAULT_MS) / 1000
  local is_new, formed_before, said, err
  repeat
    local told = survey(given)
    local found = plan(given, told)
    local node, why = nil, found.delay or describe_missing(told[found.target])
    is_new = is_new or found.waiting ~= nil
    err = why and failure('NO_LEADER', why)
    if found.denial then
      err = failure('DENIED', found.denial)
    elseif found.conflict then
      err = failure('CONFLICT', found.conflict)
    elseif found.waiting and found.formed then
      -- Another init may have formed this very cluster between the two answers, so only the next round is proof.
      local text = '%s answers for cluster %s, so nothing was founded. If the empty node at %s belongs to it, mount its volume, or replace '
        .. 'the node (tidelock help members); otherwise correct the addresses'
      err = failure(formed_before and 'CONFLICT' or 'NO_LEADER', text:format(found.formed, told[found.formed].cluster, found.waiting))
    elseif not why then
      node, err = send(found.target)
    end
    if node then
      if options.json then return call.finish(options, wire.pack { cluster = node.cluster, founded = is_new }, 0, cli) end
      cli.say('cluster ', node.cluster, is_new and ' is founded, and takes writes' or ' exists already, so nothing was founded')
      return 0
    end
    if not client.may_pass(err) then break end
    if why and why ~= said and not options.json then cli.say('waiting: ', why) end
    formed_before, said = found.formed, why
    client.sleep(PAUSE_MS)
  until sys.now() >= deadline
  options.told = assert(err).message
  return call.refused(options, err, cli, true)
end

return init
