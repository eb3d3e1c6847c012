-- cli/doctor_keys.lua: compares the keys of nodes, for tidelock doctor.
local sys = require 'tidelock.sys'
local transport = require 'tidelock.transport'

local keys = {}

-- Says how long ago a time was, in seconds since the Unix epoch.
local function ago(seconds)
  local past = math.max(0, sys.wall() - seconds)
  for _, unit in ipairs { { 86400, 'days' }, { 3600, 'hours' }, { 60, 'minutes' } } do
    if past >= 2 * unit[1] then return ('%.0f %s ago'):format(past / unit[1], unit[2]) end
  end
  return ('%.0f seconds ago'):format(past)
end

-- libtidelock handles no signals, so SIGHUP would end the program around an embedded node.
keys.RELOAD = 'send the node SIGHUP (reopen an embedded node instead)'

-- Returns why TLS fails on a node's link to a member; nil: it does not, or the node does not say.
function keys.tls_error(said, member)
  for name in pairs(said and said.metrics or {}) do
    local id, reason = name:match '^tidelock_member_tls_error{member="(%d+)",reason="(.*)"}$'
    if tonumber(id) == member then return reason end
  end
end

-- Returns the keys of a node, the oldest first.
local function of_node(said)
  local list = {}
  for name, place in pairs(said and said.metrics or {}) do
    local key = name:match '^tidelock_cluster_key{sha256="(%x+)"}$'
    if key then list[place] = key end
  end
  return list
end

-- Returns the keys of the file by which this command is encrypted, the oldest first, and its `name`. plain: the command uses no TLS
function keys.own()
  local files = transport.default_files()
  local list = transport.keys()
  list.name, list.plain = files.key, not files.key and not files.ca
  return list
end

-- True if the keys of `a` became those of `b` by tidelock key rotate or retire: new ones come last, and the oldest goes first.
local function is_older(a, b)
  for place, key in ipairs(b) do
    if key == a[#a] then return place < #b or #b < #a end
  end
  return false
end

-- Finds the nodes that still have older keys than others, or than this command. own: the result of keys.own
local function compare_keys(nodes, said, own, add)
  local newest, lists = own[1] and own, {}
  for _, node in ipairs(nodes) do
    local list = of_node(said[node.id])
    list.name = ('the key file of node %.0f'):format(node.id)
    lists[node] = list[1] and list or nil
    if list[1] and (not newest or is_older(newest, list)) then newest = list end
  end
  for _, node in ipairs(nodes) do
    local list = lists[node]
    if list and table.concat(list, ' ') ~= table.concat(newest, ' ') then
      add(node, 'it has other keys than ' .. newest.name,
        ('copy %s there, and %s; until then, do not run tidelock key retire'):format(newest.name, keys.RELOAD))
    end
  end
end

-- Finds nodes that take connections without TLS, and says who still needs that.
local function check_plain(nodes, said, own, add)
  local without = {}
  for _, node in ipairs(nodes) do
    if said[node.id] and said[node.id].metrics.tidelock_members_proven == 0 then without[#without + 1] = ('%.0f'):format(node.id) end
  end
  for _, node in ipairs(nodes) do
    local metrics = said[node.id] and said[node.id].metrics or {}
    if metrics.tidelock_plain_allowed == 1 then
      local last = metrics.tidelock_plain_request_seconds
      local clients = own.plain and 'this command used that'
        or last == 0 and 'no client has used that since it started ' .. ago(metrics.process_start_time_seconds)
        or 'a client used that ' .. ago(last)
      add(node, 'it takes connections without TLS (--allow-plain), and ' .. clients,
        without[1] and ('first start node %s with --key FILE --allow-plain added'):format(table.concat(without, ', '))
          or own.plain and 'ask again with --cluster-key or --tls-ca, to see whether others use it'
          or last == 0 and 'start it without --allow-plain'
          or 'give all clients the certificates (tidelock help security), then start it without --allow-plain')
    end
  end
end

-- Compares the keys of all nodes. nodes, said: as for doctor.find; own: the result of keys.own; add: takes node, trouble, what to do
function keys.compare(nodes, said, own, add)
  compare_keys(nodes, said, own, add)
  check_plain(nodes, said, own, add)
end

return keys
