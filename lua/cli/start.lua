-- cli/start.lua: runs one node.
local node, check, sys = require 'tidelock.node', require 'cli.check', require 'tidelock.sys'
local shell, transport = require 'internal.shell', require 'tidelock.transport'
local join, text_file, wire = require 'cli.join', require 'tidelock.text_file', require 'tidelock.wire'
local http_files, data_files = require 'cli.http_files', require 'tidelock.files'

local start = {
  summary = 'run one node', part = 'Start', pages = 'running security members',
  usage = [[
tidelock start --id N --data DIR --listen H:P [--cluster 1=H:P,2=H:P,... --machine [NAME=]FILE | --join H:P]

The first start of every node needs the same --cluster and --machine: the nodes find each other and form the cluster. Later
starts need neither: the code is in the log. Directories that tidelock restore made need --cluster alone. A node that joins a cluster
needs --join instead: it becomes a learner when an operator (tidelock members add) or the policy lets it in.

  --id N                 this node, a whole number from 1
  --data DIR             its data directory; created if it does not exist (the parent must exist)
  --listen H:P           the address where it listens, for members and clients
  --join H:P,...         members that it asks to let it join; later, members that it tells its new address. With --cluster, too, one line fits
                         every start: a new directory joins if the cluster has formed already, and forms it otherwise
  --token-file FILE      with --join: an admin token (or TIDELOCK_TOKEN), if the cluster has no key and limits clients without a token
  --advertise H:P        the address where other nodes reach it, if that is not --listen (behind a proxy or NAT); --cluster has it, too
  --zone Z   --tag K=V   its location and other facts, for policies; --tag may be given more than once
  --priority N (0)       0 to 100; the voter with the highest priority that has caught up leads
  --cluster LINE         all members: 1=127.0.0.1:7301,2=127.0.0.1:7302,...; again only after all have moved to new addresses
  --machine [NAME=]FILE  a service; may be given more than once
  --format FILE          the snapshot format, on a first start: a Lua module (default: rows as MessagePack)
  --policy FILE          the membership policy, on a first start: a Lua module (default: manual, operators decide)
  --config FILE          a Lua file that returns a table with the same keys; options on the command line win. SIGHUP reads log_level again
  --heartbeat MS (100)   --election MS (1000; each time a random value up to twice that)
  --snapshot-bytes N|off (67108864)   take a snapshot after so many bytes of log, but not less than the last one had; sooner on a small disk
  --snapshot-entries N|off (off)   --snapshot-every MS|off (off)   take one after so many entries, or after so long
  --snapshot-keep ENTRIES (100000)   log entries kept before a snapshot, at most 512 MiB and a quarter of the disk:
                                     a node that lags by fewer needs no snapshot
  --snapshot-chunk BYTES (262144)   size of the pieces of a snapshot, on disk and on the network
  --snapshot-rate BYTES/S (no limit)   speed at which snapshots are sent   --snapshot-zstd   compress snapshots
  --past-bytes N|off (536870912, or four snapshots if that is more)   old log and snapshots that are kept for tidelock why and at;
                                     they hold deleted rows, and go first when the disk fills (tidelock help rewind)
  --scrub-rate BYTES/S|off (1048576)   speed at which memory and the log are checked for corruption; snapshot files at half of it
  --max-clients N (10000)   client connections, up to 100000, as far as memory and `ulimit -Hn` allow (tidelock help limits)
  --written-on debian12|debian13   the system on which 0.3.0 or older wrote the log, if the node asks for it (tidelock help upgrading)
  --log-level error|warn|info|debug|trace   --log-format text|json
  --record FILE          append role changes and other events as JSON lines; the recording of a scripted cluster reads them
  --trace FILE           append the spans of sampled requests, for an OpenTelemetry collector (tidelock help tracing)
  --resp MOUNT|off (kv)  the service that GET, SET and other commands of Redis clients mean; off refuses such clients (tidelock help redis)
  --http-host NAME       another name by which browsers may call this node: of a proxy, or in a name server; more than once
  --http-origin ORIGIN   pages of this site may call this node, as in https://shop.example; * stands for all sites; more than once
  --http-files PATH      a folder, or a file, that browsers get below /files/; SIGHUP reads it again (tidelock help http)
  --key FILE             the cluster's key (tidelock key): connections are encrypted, and members prove to each other that they have it
  --tls-cert FILE   --tls-key FILE   a certificate for clients, with its key, in place of the node's own
  --tls-ca FILE          without --key: who signed the certificates of the members
  --allow-plain          take connections without encryption, too: while a running cluster gets its key; beyond loopback with --insecure
  --insecure             listen beyond loopback without a key: anybody who reaches the port may do everything]],
  options = { id = 'value', data = 'value', listen = 'value', advertise = 'value', cluster = 'value', machine = 'many', config = 'value',
    heartbeat = 'value', election = 'value', format = 'value', policy = 'value', join = 'value', zone = 'value', tag = 'many',
    priority = 'value', ['token-file'] = 'value', ['snapshot-bytes'] = 'value', ['snapshot-entries'] = 'value',
    ['snapshot-every'] = 'value', ['snapshot-keep'] = 'value', ['snapshot-chunk'] = 'value', ['snapshot-rate'] = 'value',
    ['snapshot-zstd'] = 'flag', ['scrub-rate'] = 'value', ['log-level'] = 'value', ['log-format'] = 'value', resp = 'value',
    insecure = 'flag', key = 'value', ['tls-cert'] = 'value', ['tls-key'] = 'value', ['tls-ca'] = 'value', ['allow-plain'] = 'flag',
    ['http-host'] = 'many', ['http-origin'] = 'many', ['http-files'] = 'value', ['past-bytes'] = 'value', record = 'value',
    ['max-clients'] = 'value', trace = 'value', ['written-on'] = 'value' },
}

-- Formats a remark about a service or a file in the style of the node's log.
local function warn_in(format)
  return function(text)
    if format == 'json' then text = wire.pack_json(wire.pack { level = 'warn', comp = 'check', msg = text }) end
    sys.say(text .. '\n')
  end
end

local function has_file(data, name)
  local file = data and io.open(data .. '/' .. name)
  return file and file:close() or false
end

-- The directory need not be empty: it may hold the node's own log file, or lost+found.
local function is_first_start(data) return not has_file(data, 'identity') and not has_file(data, 'restored') end

-- The configuration is a plain table: its file has no functions, and cannot run for ever. Version 0.1.0 accepted any encoding, so files that it
-- accepted still work.
local function read_config(path, options, cli)
  local text, why, line = text_file.source(path)
  local chunk
  if text then chunk, why = loadstring(text, '@' .. path)
  elseif line then chunk = loadfile(path, 't') end
  if not chunk then cli.stop(78, '--config ', why) end
  setfenv(chunk, {})
  debug.sethook(function() error('runs too long', 0) end, '', 1000000)
  local ok, config = pcall(chunk)
  debug.sethook()
  if not ok or type(config) ~= 'table' then
    cli.stop(78, '--config ', path, ': ', ok and 'must return a table' or tostring(config))
  end
  for key, value in pairs(config) do
    local name = tostring(key):gsub('_', '-')
    local kind = start.options[name]
    if not kind or name == 'config' then cli.stop(78, '--config ', path, ': unknown key ', tostring(key)) end
    if options[name] == nil then
      if kind == 'many' and type(value) == 'table' then
        local list = {}
        for i, v in ipairs(value) do list[i] = tostring(v) end
        for k, v in pairs(value) do if type(k) == 'string' then list[#list + 1] = k .. '=' .. tostring(v) end end
        table.sort(list)
        options[name] = list
      elseif kind == 'many' then options[name] = { tostring(value) }
      elseif kind == 'flag' then
        if type(value) ~= 'boolean' then cli.stop(78, '--config ', path, ': ', tostring(key), ' must be true or false') end
        options[name] = value or nil
      elseif type(value) == 'string' or type(value) == 'number' then options[name] = tostring(value)
      else cli.stop(78, '--config ', path, ': ', tostring(key), ' must be text or a number, as its flag takes it') end
    end
  end
  if line and is_first_start(options.data) then cli.stop(78, '--config ', why) end
  if line then warn_in(options['log-format'])('--config ' .. why) end
end

-- Checks each module in a separate process, because a file can crash the parser. Then bundles it here. warn(text): called for what can only
-- fail
function start.bundle(words, cli, exit, warn)
  local bundles, list = {}, {}
  for i, word in ipairs(words) do
    local name, path = word:match('^([^=/]*)=(.*)$')
    if name and not name:match('^[a-z][a-z0-9_]*$') then
      cli.stop(2, '--machine ', word, ': a mount is named by small letters, digits and _, and begins with a letter')
    end
    if not check.survives(word) then cli.stop(exit, word, ': LuaJIT itself cannot load this file') end
    local bytes, why = node.bundle(name or '', path or word)
    if not bytes then cli.stop(exit, cli.lines(why)) end
    bundles[i], list[i] = bytes, { bundle = bytes, path = path or word }
  end
  if warn then check.warn(list, warn) end
  return bundles
end

-- Bundles a file of another kind: 'format', 'policy'. -> bytes; nil if there is no path
function start.other(kind, path, cli)
  if not path then return nil end
  if not check.survives(path) then cli.stop(78, path, ': LuaJIT itself cannot load this file') end
  local bytes, why = node.bundle('', path, kind)
  if not bytes then cli.stop(78, cli.lines(why)) end
  return bytes
end

-- Bundles the services, and the format and policy, with which the cluster is formed. Only a first start needs them, so later starts work
-- without the files.
local function bundles_of(options, cli)
  local is_first, warn = is_first_start(options.data), warn_in(options['log-format'])
  local function build()
    local bundles = start.bundle(options.machine or {}, cli, 78, is_first and warn or nil)
    for _, kind in ipairs { 'format', 'policy' } do bundles[#bundles + 1] = start.other(kind, options[kind], cli) end
    return bundles
  end
  if is_first then return build() end
  local built, result = pcall(build)
  if built then return result end
  if result.exit ~= 78 then error(result, 0) end
  warn(result.text .. '; the node starts without this file, for the code is in its log')
  return {}
end

-- Reads the node's zone, tags and priority. nil: none was given.
local function self_of(options, id, cli)
  local self = { id = id, data = options.data, listen = options.listen, advertise = options.advertise, insecure = options.insecure,
    key = options.key, tls_cert = options['tls-cert'], tls_key = options['tls-key'], tls_ca = options['tls-ca'],
    allow_plain = options['allow-plain'], zone = options.zone, priority = cli.number(options, 'priority', 0, 100) }
  if self.zone and (#self.zone > 63 or self.zone:find('%c')) then cli.stop(2, '--zone: text of at most 63 bytes') end
  for _, word in ipairs(options.tag or {}) do
    local key, value = word:match('^([^=]+)=(.*)$')
    if not key then cli.stop(2, '--tag ', word, ': write it as KEY=VALUE') end
    self.tags = self.tags or {}
    self.tags[key] = value
  end
  local packed = self.tags and wire.pack(self.tags)
  if packed and (#packed > 256 or #options.tag > 8) then cli.stop(2, '--tag: at most 8 of them, and 256 bytes in all') end
  self.tags_packed = packed
  return self
end

-- Reads a threshold that can be off. 0: off; nil: not given.
local function threshold(options, name, low, cli)
  local text = options[name]
  if text == 'off' then return 0 end
  if text and not tonumber(text) then cli.stop(2, '--', name, ' ', text, ': wants a whole number, or off') end
  return cli.number(options, name, low, 2^50)
end

-- Reads a size from the environment. -> bytes; nil: it is not set, empty or 0
local function bytes_from_environment(name, low, cli)
  local text, high = os.getenv(name) or '', 2^50
  local n = tonumber(text)
  if n == 0 then return nil end
  if text ~= '' and not (n and n % 1 == 0 and n >= low and n <= high) then
    cli.stop(2, ('%s=%s: wants a whole number of bytes from %.0f to %.0f; without it, the node finds a size itself')
      :format(name, text, low, high))
  end
  return n
end

-- Returns a function for a running node that reads again what can change: the log level of --config, which a flag on the command line
-- overrides, and the files for browsers -> the name of the level, a list of files; or nil
local function reload(options, cli)
  local config, level = options.config, options['log-level']
  return (config or options['http-files']) and function()
    local fresh, path = { data = options.data }, options['http-files']
    if config and not pcall(read_config, config, fresh, cli) then return nil end
    local files = path and http_files.read(path)
    if path and not files then return nil end
    return level or fresh['log-level'] or 'info', files
  end
end

-- Refuses options for keys that do not go together.
local function check_keys(options, cli)
  local why = node.keys_objection { key = options.key, tls_cert = options['tls-cert'], tls_key = options['tls-key'], tls_ca = options['tls-ca'],
    allow_plain = options['allow-plain'] }
  if why then cli.stop(2, why) end
end

-- With --cluster and --join, one line fits every start of a node. A new directory joins the cluster if that has formed: the node has lost its
-- old one. Otherwise it forms the cluster with the others, or is a member already, and --join is left out.
local function choose_way(options, id, cli)
  local who = has_file(options.data, 'identity') and data_files.who(options.data)
  -- A directory stays new if its first start found no member to ask, and so waited in vain for the cluster to form.
  local is_new = is_first_start(options.data) or who and who.cluster == ('0'):rep(16) and not has_file(options.data, 'restored')
  if who and who.joins or is_new and join.has_formed(options.join, cli) then
    options.advertise = options.advertise or (',' .. options.cluster):match((',%d=([^,]+)'):format(id))
    options.cluster, options.machine, options.format, options.policy = nil, nil, nil, nil
  else
    options.join = nil
  end
end

-- Says which option is missing, and how it is written in the file of --config if there is one.
local function stop_missing(options, cli, option, line)
  cli.stop(2, 'start needs ', option, options.config and (', or %s in %s'):format(line, options.config) or '')
end

function start.run(options, rest, cli)
  if rest[1] then cli.stop(2, 'start takes no words, only options: not ', rest[1]) end
  local read_again = reload(options, cli)
  if options.config then read_config(options.config, options, cli) end
  if options.cluster then options.cluster = options.cluster:gsub('%s*,%s*', ','):match('^%s*(.-)%s*$') end
  local id = cli.number(options, 'id', 1, 2^53)
  if not id then stop_missing(options, cli, '--id N', 'id = N') end
  if not options.data then stop_missing(options, cli, '--data DIR', "data = 'DIR'") end
  if not options.listen then stop_missing(options, cli, '--listen HOST:PORT', "listen = 'HOST:PORT'") end
  if not options.listen:find(':', 1, true) then
    local port = options.listen:find('^%d+$')
    cli.stop(2, '--listen ', options.listen, ': write HOST:PORT, like ', port and '127.0.0.1:' or '', options.listen, port and '' or ':7301')
  end
  if options.advertise and not options.advertise:find(':', 1, true) then
    cli.stop(2, '--advertise ', options.advertise, ': write HOST:PORT')
  end
  for _, name in ipairs(options['http-host'] or {}) do
    if not name:find('^[%w.-]+$') then cli.stop(2, '--http-host ', name, ': write a host name without port, like db.example') end
  end
  for _, origin in ipairs(options['http-origin'] or {}) do
    if origin ~= '*' and not origin:find('^%a+://[%w.:%[%]-]+$') then
      cli.stop(2, '--http-origin ', origin, ': write it as browsers do, without a path: https://shop.example')
    end
  end
  local heartbeat = cli.number(options, 'heartbeat', 1, 60000) or 100
  local election = cli.number(options, 'election', 2, 600000) or 1000
  if heartbeat * 2 > election then cli.stop(2, '--election must be at least twice --heartbeat') end
  local level, format = options['log-level'] or 'info', options['log-format'] or 'text'
  if not ({ error = 1, warn = 1, info = 1, debug = 1, trace = 1 })[level] then
    cli.stop(2, '--log-level ', level, ': there are error warn info debug trace')
  end
  if format ~= 'text' and format ~= 'json' then cli.stop(2, '--log-format ', format, ': there are text and json') end
  if options.join and not options.cluster and (options.machine or options.format or options.policy) then
    cli.stop(2, '--join goes without --machine, --format and --policy: the cluster has them. With --cluster, too, this node joins only if the '
      .. 'cluster has formed without its directory')
  end
  if options.resp and not options.resp:match('^[a-z][a-z0-9_]*$') then
    cli.stop(2, '--resp ', options.resp, ': wants the name of a mount, like kv, or off')
  end
  local shown, lua_bytes = http_files.of(options, cli), bytes_from_environment('TIDELOCK_LUA_BYTES_MAX', 2^20, cli)
  local memory_bytes = bytes_from_environment('TIDELOCK_MEMORY_BYTES', 2^26, cli)
  local written_on = cli.written_on(options)
  check_keys(options, cli)
  sys.end_with_parent()
  if options.join then
    -- With --tls-cert alone, the members show certificates of an authority that this machine trusts.
    local trusted = options['tls-ca'] or options['tls-cert'] and not options.key and (os.getenv 'TIDELOCK_TLS_CA' or 'system') or nil
    transport.files = { key = options.key, ca = trusted, cert = options['tls-cert'], cert_key = options['tls-key'] }
    cli.use_token(options)
    shell.remember { to = options.join, ['cluster-key'] = options.key, ['tls-ca'] = trusted, ['token-file'] = options['token-file'],
      ['tls-cert'] = options['tls-ca'] and options['tls-cert'], ['tls-key'] = options['tls-ca'] and options['tls-key'] }
    if options.cluster then choose_way(options, id, cli) end
  end
  local self, told = self_of(options, id, cli), false
  if options.join then
    local code
    code, told = join.enter(self, options.join, cli)
    if code ~= 0 then return code end
  end
  local code, why = node.run {
    id = id, data = options.data, listen = options.listen, advertise = options.advertise, cluster = options.cluster, heartbeat = heartbeat,
    election = election, log_level = level, log_format = format, insecure = options.insecure, record = options.record, trace = options.trace,
    key = self.key, tls_cert = self.tls_cert, tls_key = self.tls_key, tls_ca = self.tls_ca, allow_plain = self.allow_plain,
    resp = options.resp ~= 'off' and (options.resp or 'kv') or nil,
    http_hosts = options['http-host'] and table.concat(options['http-host'], ','),
    http_origins = options['http-origin'] and table.concat(options['http-origin'], ','), http_files = shown,
    lua_bytes_max = lua_bytes, memory_bytes = memory_bytes, clients_max = cli.number(options, 'max-clients', 1, 100000),
    snapshot_bytes = threshold(options, 'snapshot-bytes', 4096, cli),
    snapshot_entries = threshold(options, 'snapshot-entries', 1, cli),
    snapshot_every = threshold(options, 'snapshot-every', 100, cli),
    snapshot_keep = cli.number(options, 'snapshot-keep', 0, 2^50),
    snapshot_chunk = cli.number(options, 'snapshot-chunk', 4096, 16 * 1024 * 1024) or 0,
    snapshot_rate = cli.number(options, 'snapshot-rate', 1024, 2^50) or 0,
    snapshot_zstd = options['snapshot-zstd'],
    past_bytes = threshold(options, 'past-bytes', 4096, cli),
    scrub_rate = threshold(options, 'scrub-rate', 1024, cli),
    bundles = bundles_of(options, cli), zone = self.zone, priority = self.priority, tags_packed = self.tags_packed,
    joins = told, reload = read_again, written_on = written_on,
  }
  if code ~= 0 and why ~= '' then sys.say('tidelock: ' .. why .. '\n') end
  return code
end

return start
