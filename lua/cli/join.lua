-- cli/join.lua: prepares `start --join`. Makes the node's identity durable, and asks a member to accept the node.
local node, client = require 'tidelock.node', require 'tidelock.client'
local call = require 'cli.call'

local join = {}

local RETRY_MS, ATTEMPT_MS, PATIENCE_MS, KNOWN_MS, LOOK_MS = 500, 2000, 15000, 3000, 1000

-- Describes this node for tidelock.join. The cluster keeps its values for what is not given.
local function describe(options, own, known)
  return { id = options.id, incarnation = own.incarnation, lives = own.lives, address = options.advertise or options.listen,
    zone = options.zone or known and known.zone, priority = options.priority or known and known.priority,
    tags = options.tags or known and next(known.tags) and known.tags or nil }
end

local function member_of(c, id)
  local answer = c:query('tidelock.members')
  for _, member in ipairs(answer and answer.members or {}) do
    if member.id == id then return member end
  end
end

-- True if this node already runs at the address where the others look for it. Then the directory is a copy, because one directory cannot be
-- open twice. A node that still reads its log identifies itself in its refusal.
local function runs_at(member, options, own)
  if not own.cluster or not member or member.address == (options.advertise or options.listen) then return false end
  local there = client.new(member.address, { timeout = LOOK_MS })
  local status, err = nil, nil
  if there and there:connect(LOOK_MS / 1000) then status, err = there:status() end
  if there then there:close() end
  status = status or err and err.data
  return type(status) == 'table' and status.id == options.id and status.cluster == own.cluster
end

-- Asks until the cluster accepts or refuses the node; waits for temporary obstacles. patience: how long to wait, in ms, if no node answers. ->
-- true; nil, error, true if no node answered
local function ask(c, options, own, patience, cli)
  local from, said = c.now(), nil
  while true do
    local member = member_of(c, options.id)
    if runs_at(member, options, own) then
      return nil, { code = 'BUSY', message = ('node %.0f still runs at %s: end it there before you start it elsewhere; this directory is a '
        .. 'copy of its directory, and must not run'):format(options.id, member.address) }
    end
    local answer, err = c:call('tidelock.join', describe(options, own, member))
    if answer then return true end
    if err.code == 'BAD_ARGS' and own.lives then -- an older leader does not know this field
      own.lives = nil
      answer, err = c:call('tidelock.join', describe(options, own, member))
      if answer then return true end
    end
    local passes, busy = client.may_pass(err)
    if not passes or c.now() >= from + (busy and PATIENCE_MS or patience) then return nil, err, passes and not busy end
    if said ~= err.code then cli.say('tidelock: ', err.message, '; asking again') end
    said = err.code
    c.sleep(RETRY_MS)
  end
end

-- Returns the cluster id of the members, as text; nil: no member says it. One that still reads its log has it in its refusal.
local function cluster_of(c)
  for _ = 1, #c.list do
    local status, err = c:status()
    status = status or type(err and err.data) == 'table' and err.data
    if status and status.cluster and status.cluster:find('[^0]') then return status.cluster end
    c:close()
    c.at = c.at % #c.list + 1
  end
end

-- Returns true if a member at these addresses says that the cluster has formed.
function join.has_formed(addresses, cli)
  local c, bad = client.new(addresses, { timeout = LOOK_MS })
  if not c then cli.stop(2, '--join: ', bad) end
  local cluster = cluster_of(c)
  c:close()
  return cluster ~= nil
end

-- Asks each address for its certificate. -> why this node does not trust a member; nil: it can ask one, or none answers
local function distrust(c)
  local reason
  for _ = 1, #c.list do
    local connected, why = c:connect(LOOK_MS / 1000)
    if connected then return nil end
    reason = reason or c.distrusts and why or nil
    c.at = c.at % #c.list + 1
  end
  return reason
end

-- options: id (a number), data, listen, advertise, zone, tags, priority, insecure. addresses: of members, as --join has them. -> exit code;
-- with 0 the node may run, and the second result is true if the cluster was told its address
function join.enter(options, addresses, cli)
  local incarnation, own, lives = node.join_begin(options)
  if not incarnation then
    cli.say('tidelock: ', lives)
    return own
  end
  local itself = { incarnation = incarnation, cluster = own, lives = lives[1] and lives }
  local c, bad = client.new(addresses, { timeout = ATTEMPT_MS })
  if not c then cli.stop(2, '--join: ', bad) end
  local strange = not own and distrust(c)
  if strange then
    c:close()
    cli.say('tidelock: ', strange, ' Compare ', options.key and options.key .. ' with the key file of a member'
      or '--tls-ca with the certificates of the members')
    return 3 -- asking again would not mend it
  end
  local cluster = cluster_of(c)
  if own and cluster and own ~= cluster then
    c:close()
    cli.say('tidelock: this directory belongs to cluster ', own, ', and ', addresses, ' to cluster ', cluster,
      ': to join that cluster, start with an empty directory')
    return 78
  end
  local ok, err, unheard = ask(c, options, itself, own and KNOWN_MS or PATIENCE_MS, cli)
  cluster = cluster or ok and cluster_of(c)
  c:close()
  if own and not ok and unheard then
    cli.say('tidelock: ', addresses, ' could not be told that node ', options.id, ' starts (', err.message,
      '); it starts all the same, as a member')
    return 0, false
  end
  if not ok then
    cli.say('tidelock: ', addresses, unheard and ' could not be asked' or (' does not let node %.0f in'):format(options.id), ': ',
      err.message)
    if err.code == 'DENIED' and (err.index or 0) == 0 then -- a refusal by the policy has an index
      cli.say("tidelock: to join, start needs the cluster's key (--key FILE), or in a cluster without a key an admin token (--token-file FILE)")
    end
    return call.exit_code(err, true)
  end
  if own then return 0, true end
  if not cluster then
    cli.say('tidelock: ', addresses, ' does not say of which cluster it is; run the same line again')
    return 3
  end
  local done, code, sentence = node.join_end(options, cluster)
  if done then return 0, true end
  cli.say('tidelock: ', sentence)
  return code
end

return join
