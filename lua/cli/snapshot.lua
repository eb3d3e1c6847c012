-- cli/snapshot.lua: takes a snapshot now, or inspects a snapshot's file.
local sys, wire, client, files = require 'tidelock.sys', require 'tidelock.wire', require 'tidelock.client', require 'tidelock.files'
local backup_input, call, common = require 'cli.backup_input', require 'cli.call', require 'cli.common_options'

local snapshot = {
  summary = 'take a snapshot now, or inspect a snapshot file', part = 'Operate', pages = 'backups',
  forms = {
    { 'tidelock snapshot [--to H:P]', 'take a snapshot' },
    { 'tidelock snapshot inspect FILE|-', 'read the whole file, and summarize it; exit 1 with file and offset if it is damaged' },
  },
  paragraphs = { [[The first form waits until the node has written the snapshot and read it back, and a majority has the same state. It prints
    {"bytes":n,"index":n,"node":id,"term":n}: node is the one that took it. If the node knows no leader for 5 s, the command exits, and says
    why. If the deployed format fails, the snapshot has the default format, and "format_failed" has the error.]] },
  options = {
    common.to 'the node; of several, the first that answers', common.timeout('10m', 'stop waiting after this long; the node continues'),
    common.json 'with inspect, the summary as JSON',
    { '--raw', 'with inspect: write the bytes that the snapshot format produced to standard output' },
  },
}

local ANSWER_MS, SILENCE_SECONDS, LEADERLESS_SECONDS = 1000, 10, 5
local PING_SECONDS, CONNECTION_SILENCE_SECONDS = 5, 30 -- a node under load may read a waiting connection late

-- Prints progress: on a terminal in one line that changes, otherwise in a new line every 5 seconds. Short work prints nothing. -> tell(what,
-- percent), clear()
function snapshot.progress(cli)
  local tty, began, said = sys.isatty(2), sys.now(), sys.now()
  return function(what, percent)
    if what == '' or sys.now() - began < 1 then return end
    what = percent and ('%s %d%%'):format(what, percent) or what
    if tty and sys.now() - said >= 0.2 then
      said = sys.now()
      io.stderr:write(('\r%s \27[K'):format(what))
    elseif not tty and sys.now() - said >= 5 then
      said = sys.now()
      cli.say(what)
    end
  end, function() if tty and sys.now() - began >= 1 then io.stderr:write('\r\27[K') end end
end

-- Chooses the node to ask. Of several, it is the one that has applied most, preferably one that knows a leader: a node with a full disk
-- answers, but lags. -> a client of it, a second client to ask for progress, its address
function snapshot.connect(addresses, cli)
  addresses = require 'cli.status'.choose_cluster(addresses, cli)
  local why, reason, several, best, most, found = nil, nil, addresses:find(',', 1, true), nil, -1, nil
  for address in addresses:gmatch('[^,]+') do
    local c, bad = client.new(address)
    if not c then cli.stop(2, '--to: ', bad) end
    local ok, problem = c:connect(1)
    if ok and several then ok, problem = c:look(ANSWER_MS, false) end
    local applied = type(ok) == 'table' and (ok.leader ~= 0 and 2^53 or 0) + (ok.applied or 0) or 0
    if ok and applied > most then
      if best then best:close() end
      best, most, found = c, applied, address
    else c:close() end
    if problem then why, reason = problem, c.reason end
  end
  if not best then
    local _, _, unreached = require 'cli.status'.gather(addresses, ANSWER_MS)
    local refusal = unreached and unreached.denial or reason == 'tls' and why
    if refusal then cli.stop(unreached and unreached.denial and 7 or 3, 'no node can be asked: ', refusal) end
    cli.stop(3, why, '; start a node there (tidelock help running), or name another with --to or TIDELOCK_TO')
  end
  return best, client.new(found, { timeout = ANSWER_MS }), found
end

--- Returns a function that pings the waiting connection now and then, and says whether it is silent. Behind a proxy, one connection can go
--- silent while the node answers on others. Silence counts from a ping, because this process may have been suspended before it.
---@param c table a connected client
---@return fun(): boolean
local function watch_connection(c)
  local sign, pinged, unanswered_since = c.sign_at, sys.now(), nil
  return function()
    if c.sign_at ~= sign then sign, unanswered_since = c.sign_at, nil end
    if sys.now() > pinged + PING_SECONDS then
      pinged = sys.now()
      unanswered_since = unanswered_since or pinged
      c:post('tidelock.ping', wire.pack({}), { timeout_ms = ANSWER_MS }, ANSWER_MS)
    end
    return unanswered_since ~= nil and sys.now() > unanswered_since + CONNECTION_SILENCE_SECONDS
  end
end

-- Makes a node take a snapshot, or do another long task (`name`), and waits until it is done. Gives up early if the node knows no leader: it
-- can neither begin nor publish a snapshot then. -> packed answer, index; or nil, error
function snapshot.take(c, other, timeout, cli, name)
  local tell, clear = snapshot.progress(cli)
  local deadline = sys.now() + timeout / 1000 + 1
  local id = c:post(name or 'tidelock.snapshot', wire.pack({}), { timeout_ms = timeout }, ANSWER_MS)
  local heard, led = sys.now(), sys.now()
  local is_silent = watch_connection(c)
  local got, err, value, index
  repeat
    got, err, value, index = c:receive(id, c.now() + 300)
    if not got and err == 'timeout' then
      local node = other:status()
      if node then heard = sys.now() end
      local doing = node and node.snapshot and node.snapshot.doing
      if not node or node.leader ~= 0 or doing == 'taking' then led = sys.now() end
      if sys.now() > led + LEADERLESS_SECONDS then
        clear()
        return nil, { code = 'NO_LEADER', message = 'no leader was found in time', definite = name == nil }
      end
      if doing and node.leader ~= 0 then tell(doing, node.snapshot.percent) end
      if is_silent() then err = 'the connection to the node is silent' end
      if sys.now() > heard + SILENCE_SECONDS then err = 'the node is silent' end
    end
  until got or err ~= 'timeout' or sys.now() > deadline
  clear()
  if got and not err then return value, index end
  if got then return nil, select(2, wire.unpack(err)) end
  return nil, { code = err == 'timeout' and 'TIMEOUT' or 'LOST', message = 'no answer: ' .. tostring(err), definite = false }
end

-- Works like take, at the first of several nodes that can do it: a full disk, or a parked node, need not affect the others. -> packed answer,
-- index, address; or nil, error, address
function snapshot.take_somewhere(addresses, timeout, cli)
  while true do
    local c, other, address = snapshot.connect(addresses, cli)
    local value, index = snapshot.take(c, other, timeout, cli)
    c:close()
    other:close()
    if value then return value, index, address end
    local rest = {}
    for one in addresses:gmatch('[^,]+') do if one ~= address then rest[#rest + 1] = one end end
    if not rest[1] or not index.definite or index.code ~= 'BUSY' and index.code ~= 'PARKED' then return nil, index, address end
    addresses = table.concat(rest, ',')
  end
end

-- "kv.rows 3, kv.sets 0"
local function counts(map)
  local list = {}
  for name, count in pairs(map) do list[#list + 1] = ('%s %.0f'):format(name, count) end
  table.sort(list)
  return #list > 0 and table.concat(list, ', ') or 'none'
end

local function print_inspected(s)
  local function line(name, text, ...) io.stdout:write(('%-12s '):format(name), text:format(...), '\n') end
  line('entries', 'up to %.0f, term %.0f, chain %s', s.index, s.term, s.chain)
  line('cluster', '%s, configuration of entry %.0f', s.cluster_id, s.configuration_index)
  line('time', '%.0f (%s UTC)', s.stamp_ms, os.date('!%Y-%m-%d %H:%M:%S', s.stamp_ms / 1000))
  line('format', '%s %g', s.format.name, s.format.version)
  line('state', '%.0f rows, %.0f bytes', s.rows, s.bytes)
  line('maps', '%s', counts(s.maps))
  line('host rows', '%s', counts(s.host))
  line('digest', '%s, of the rows alone %s', s.digest, s.tree_digest)
  line('file', '%.0f bytes, %.0f chunks, hash %s', s.file_bytes, s.chunks, s.hash)
  line('runtime', '%s', s.fingerprint)
  line('verdict', '%s', s.verdict)
end

local function inspect(options, path, cli)
  if not path then cli.stop(2, 'snapshot inspect which file? like: tidelock snapshot inspect kv.snapshot') end
  path = backup_input.open(path, 1, cli)
  if options.raw then
    local ok, why = files.raw(path)
    if not ok then cli.stop(1, backup_input.explain(path, why)) end
    return 0
  end
  local packed, why, status = files.inspect(path)
  if not packed then cli.stop(status == 'NOT_FOUND' and 5 or 1, backup_input.explain(path, why)) end
  local _, found = wire.unpack(packed)
  found.verdict = backup_input.explain(path, found.verdict)
  if options.json then io.stdout:write(wire.pack_json(packed), '\n') else print_inspected(found) end
  return found.good and 0 or 1
end

function snapshot.run(options, rest, cli)
  if rest[1] == 'inspect' and not rest[3] then return inspect(options, rest[2], cli) end
  if rest[1] then cli.stop(2, 'snapshot takes no arguments, except inspect FILE') end
  local timeout = options.timeout or 600000
  local value, index = snapshot.take_somewhere(call.addresses(options), timeout, cli)
  return call.finish(options, value, index, cli)
end

return snapshot
