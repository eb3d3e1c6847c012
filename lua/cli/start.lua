-- cli/start.lua: runs one node.
local node, check, sys = require 'tidelock.node', require 'cli.check', require 'tidelock.sys'
local shell, address, http_files = require 'internal.shell', require 'tidelock.address', require 'cli.http_files'
local text_file, wire = require 'tidelock.text_file', require 'tidelock.wire'

local start = {
  summary = 'run one node', part = 'Start', pages = 'configuration running security members',
  forms = {
    { 'tidelock start --id N --data DIR --listen H:P --key FILE --cluster 1=H:P,2=H:P,... --machine [NAME=]FILE' },
    { 'tidelock start --id N --data DIR --listen H:P --key FILE [--join H:P]' },
  },
  paragraphs = { [[Every node needs --key, --tls-ca, --trust-local or --insecure. New nodes need the same --cluster and --machine, and wait
    until tidelock init founds the cluster. The same line serves for every later start, but the code then comes from the log. Directories that
    tidelock restore made need no --machine and no init. A node that joins a cluster needs --join instead: it becomes a learner when an operator
    (tidelock members add) or the policy lets it in. --machine FILE also takes a policy or a format, which it recognizes by the contents.]] },
  options = {},
  rows = node.options(), ---@type { name: string, argument: string, help: string, values: string, variable: string, traits: integer }[]
}

local MANY, RELOADS = 2, 4 -- traits of src/library/options.h

local config_keys = {} ---@type string[]
for i, row in ipairs(start.rows) do
  local many, notes = bit.band(row.traits, MANY) ~= 0, {}
  for _, note in ipairs { row.values, (row.variable:gsub('^.', 'or %0')), bit.band(row.traits, RELOADS) ~= 0 and 'SIGHUP reloads it' or '' } do
    notes[#notes + 1] = note ~= '' and note or nil
  end
  row.text = row.help .. (notes[1] and ' [' .. table.concat(notes, '; ') .. ']' or '')
  start.options[i] = { ('--%s %s'):format(row.name, row.argument):gsub(' $', ''), row.text, many = many }
  row.text = row.text .. (many and ' [repeatable]' or '')
  if row.name ~= 'config' then config_keys[#config_keys + 1] = row.name:gsub('-', '_') end
end
table.insert(start.options, { '--accept check@VERSION', 'form the cluster although tidelock check has findings in a module of this version',
  many = true })
start.kinds = require 'cli.declaration'.index(start.options)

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

-- The configuration is a plain table: its file has no functions, and cannot run for ever.
local function read_config(path, options, cli)
  local chunk, why = text_file.load(path)
  if not chunk then cli.stop(78, '--config ', why) end
  setfenv(chunk, setmetatable({}, { __index = function(_, name)
    error(("%s is not defined; for text, write '%s'"):format(name, name), 0)
  end }))
  debug.sethook(function() error('runs too long', 0) end, '', 1000000)
  local ok, config = pcall(chunk)
  debug.sethook()
  if not ok or type(config) ~= 'table' then
    cli.stop(78, '--config ', path, ': ', ok and 'must return a table' or tostring(config))
  end
  for key, value in pairs(config) do
    local name = tostring(key):gsub('_', '-')
    local kind = start.kinds[name]
    if not kind or name == 'config' then
      local near = cli.nearest(tostring(key), config_keys)
      cli.stop(78, '--config ', path, ': unknown key ', tostring(key), near and '; did you mean ' .. near .. '?' or '',
        ' (tidelock help configuration)')
    end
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
      elseif type(value) == 'number' and value % 1 == 0 then options[name] = ('%.0f'):format(value)
      elseif type(value) == 'string' or type(value) == 'number' then options[name] = tostring(value)
      else cli.stop(78, '--config ', path, ': ', tostring(key), ' must be text or a number, as its flag takes it') end
    end
  end
end

--- Explains why a node cannot read a file that its operator sees. systemd sets INVOCATION_ID for the processes of a unit.
---@param path string
---@return string
local function home_hint(path)
  local is_in_home = path:find '^/home/' or path:find '^/root/'
  local is_hidden = os.getenv 'INVOCATION_ID' and is_in_home and not has_file(path:match '^(.*)/(.*)$')
  return is_hidden and '; if the unit hides home directories (ProtectHome), move the file to /etc/tidelock' or ''
end

-- Checks each module in a separate process, because a file can crash the parser. Then bundles it here.
function start.bundle(words, cli, exit)
  local bundles = {}
  for i, word in ipairs(words) do
    local name, path = word:match('^([^=/]*)=(.*)$')
    if name and not name:match('^[a-z][a-z0-9_]*$') then
      cli.stop(2, '--machine ', word, ': a mount is named by small letters, digits and _, and begins with a letter')
    end
    if not check.survives(word) then cli.stop(exit, word, ': LuaJIT itself cannot load this file') end
    local bytes, why = node.bundle(name or '', path or word, name and 'machine' or 'any')
    if not bytes then cli.stop(exit, cli.lines(check.explained(why, name, path or word)), home_hint(path or word)) end
    bundles[i] = bytes
  end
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

--- Ends the command at what would stop a deploy of these modules, and logs the notes of `check`. A copy of this process does the work, so
--- that the node does not keep the memory.
---@param words string[] [NAME=]FILE
---@param accept string[]?
---@param warn fun(text: string)
---@param cli table
---@param only_reads boolean? makes no generated calls
local function check_founders(words, accept, warn, cli, only_reads)
  local pid, pipe = assert(sys.fork(function()
    local refusal, builds = require 'internal.deploy_checks'.of_founders(words, { accept = accept, only_reads = only_reads })
    if not refusal then check.warn(builds, warn) end
    return refusal or ''
  end))
  local refusal = sys.drain(pipe)
  local has_failed = sys.wait(pid, true) ~= 0
  if has_failed and not only_reads then -- a greedy command can exhaust a small machine, which says nothing against the code
    warn 'the generated calls of the check did not finish, so the code is only read; run tidelock check on a larger machine'
    return check_founders(words, accept, warn, cli, true)
  end
  if has_failed then cli.stop(78, 'the check of the code has failed; run tidelock check on the files, or add --accept check@VERSION') end
  if refusal ~= '' then cli.stop(78, cli.lines(refusal)) end
end

-- Bundles the services, and the format and policy, with which the cluster is formed. Only a first start needs them, so later starts work
-- without the files, and so does a node that joins.
local function bundles_of(options, accept, cli)
  local is_first, warn = is_first_start(options.data), warn_in(options['log-format'])
  local function build()
    local bundles = start.bundle(options.machine or {}, cli, 78)
    for _, kind in ipairs { 'format', 'policy' } do bundles[#bundles + 1] = start.other(kind, options[kind], cli) end
    local seen = {}
    for _, bundle in ipairs(bundles) do
      local kind = select(2, wire.unpack(bundle))[2]
      if seen[kind] and kind ~= 'machine' then cli.stop(78, 'a cluster has one ', kind, '; name only one') end
      seen[kind] = true
    end
    if (options.machine or {})[1] and not seen.machine then cli.stop(78, '--machine names no service; a cluster needs one, too') end
    local words = { unpack(options.machine or {}) }
    words[#words + 1] = options.policy
    if is_first and words[1] then check_founders(words, accept, warn, cli) end
    return bundles
  end
  if is_first and not options.join then return build() end
  local built, result = pcall(build)
  if built then return result end
  if result.exit ~= 78 then error(result, 0) end
  warn(result.text .. (is_first and '; without this file, the node can only join a cluster that has formed'
    or '; the node starts without this file, for the code is in its log'))
  return {}
end

local REFUSES_ZERO = { ['cluster-id'] = true, runtime = true } -- in other variables, 0 means the default

-- Adds the options that the environment sets, and ends the command unless all options are valid.
local function validate(options, cli)
  local variables = {}
  for _, row in ipairs(start.rows) do
    local value = os.getenv(row.variable) or ''
    if not options[row.name] and value ~= '' and (tonumber(value) ~= 0 or REFUSES_ZERO[row.name]) then
      options[row.name], variables[row.name] = value, row.variable .. '='
    end
  end
  for option, name in pairs { ['cluster-id'] = 'TIDELOCK_CLUSTER_ID', ['tls-ca'] = options.join and 'TIDELOCK_TLS_CA' } do
    if not options[option] and os.getenv(name) == '' then cli.stop(2, name, ' is empty; give it a value, or unset it') end
  end
  local valid, code, why = node.check(options)
  if not valid then cli.stop(code, (why:gsub('^%-%-(%S+) ', variables))) end
  if (tonumber(options.election) or math.huge) < 50 then -- the bound of the problem election_short
    warn_in(options['log-format'])(('--election %s is in milliseconds, so elections may never end; for seconds, write %ss')
      :format(options.election, options.election))
  end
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

-- Says which option is missing, and how it is written in the file of --config if there is one.
local function stop_missing(options, cli, option, line)
  cli.stop(2, 'start needs ', option, options.config and (', or %s in %s'):format(line, options.config) or '')
end

function start.run(options, rest, cli)
  if rest[1] then cli.stop(2, 'start takes only options, not the argument ', rest[1]) end
  local read_again = reload(options, cli)
  if options.config then read_config(options.config, options, cli) end
  if options.cluster then options.cluster = options.cluster:gsub('%s*,%s*', ','):match('^%s*(.-)%s*$') end
  if options.join then
    local list, why = address.text(options.join)
    options.join = list or cli.stop(2, '--join: ', why)
  end
  local accept = options.accept
  options.accept = nil -- no option of the node itself
  validate(options, cli)
  if not options.id then stop_missing(options, cli, '--id N', 'id = N') end
  if not options.data then stop_missing(options, cli, '--data DIR', "data = 'DIR'") end
  if not options.listen then stop_missing(options, cli, '--listen HOST:PORT', "listen = 'HOST:PORT'") end
  if options.join and not options.cluster and (options.machine or options.format or options.policy) then
    cli.stop(2, '--join goes without --machine, --format and --policy: the cluster has them. With --cluster, too, this node joins only if the '
      .. 'cluster has formed without its directory')
  end
  local shown = http_files.of(options, cli)
  sys.end_with_parent()
  local _, code, why = node.run(options, { bundles = bundles_of(options, accept, cli), http_files = shown, reload = read_again })
  if code == 0 or why == '' then return code end
  if options.join then -- a refusal may name a command, which needs the options by which this node has reached the cluster
    local default_ca = os.getenv 'TIDELOCK_TLS_CA' or 'system'
    local trusted = options['tls-ca'] or options['tls-cert'] and not options.key and default_ca or nil
    shell.remember { to = options.join, ['cluster-key'] = options.key, ['tls-ca'] = trusted, ['token-file'] = options['token-file'],
      ['tls-cert'] = options['tls-ca'] and options['tls-cert'], ['tls-key'] = options['tls-ca'] and options['tls-key'],
      insecure = options.insecure }
  end
  sys.say('tidelock: ' .. shell.complete(why) .. '\n')
  return code
end

return start
