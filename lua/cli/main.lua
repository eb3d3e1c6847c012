-- cli/main.lua: finds the subcommand, reads its options, and turns failures into exit codes.
--
-- A subcommand is a file beside this one that returns a cli.Command (cli/declaration.lua).
require 'internal.lua51'.restore(_G)

local declaration, manual, node = require 'cli.declaration', require 'cli.manual', require 'tidelock.node'

-- Names from other programs, and the commands that do the same here.
local elsewhere = { get = 'query', put = 'call', set = 'call', member = 'members', endpoint = 'status',
  dump = 'backup', save = 'backup', load = 'restore', server = 'start', serve = 'start', shell = 'repl',
  stop = 'help running', kill = 'help running', join = 'help members', leave = 'help members' }

local escape, shell, text_file = require 'internal.escape', require 'internal.shell', require 'tidelock.text_file'

-- Files that scripts and specs require from disk are read like the scripts themselves. Preloaded and embedded modules come first.
package.loaders[3] = function(name)
  local path, tried = package.searchpath(name, package.path)
  if not path then return tried end
  local chunk, why = text_file.load(path)
  return chunk or error(why, 0)
end

rawset(_G, 'utf8', require 'internal.utf8')

local cli = { commands = manual.commands }

-- Marks a part of a message that may have several lines. Every other part is escaped to stay within its line.
function cli.lines(text) return { lines = text } end

--- Joins the parts of a message, and escapes them.
function cli.message(...)
  local parts = { ... }
  for i, part in ipairs(parts) do parts[i] = type(part) == 'table' and escape.lines(part.lines) or escape.line(part) end
  return table.concat(parts)
end

function cli.say(...) io.stderr:write(shell.complete(cli.message(...)), '\n') end

-- Works like cli.say for a message that a service may have written: what looks like a command in it gets no options.
function cli.say_verbatim(...) io.stderr:write(cli.message(...), '\n') end

-- Names a number of things: '1 node', '3 nodes'.
function cli.count(number, thing) return ('%.0f %s%s'):format(number, thing, number == 1 and '' or 's') end

-- Shows a number: '1,234,567'.
function cli.thousands(number)
  local text = ('%.0f'):format(number):reverse():gsub('(%d%d%d)', '%1,'):reverse()
  return (text:gsub('^,', ''))
end

-- Ends the command with an exit code and a message.
function cli.stop(code, ...)
  error({ exit = code, text = cli.message(...) }, 0)
end

-- Returns the name most similar to the word, if one is similar enough. Every name of one or two letters is similar to every other, so a word of
-- two letters only lacks one that follows its first.
function cli.nearest(word, list)
  local best, least = nil, #word < 3 and 1 or #word < 4 and 2 or 3
  for _, name in ipairs(list) do
    local d = node.distance(word, name)
    if d < least then best, least = name, d end
  end
  if #word ~= 2 or best then return best end
  for _, name in ipairs(list) do
    if #name == 3 and name:sub(1, 1) == word:sub(1, 1) and node.distance(word, name) == 1 then return name end
  end
end

-- Returns the option that a word may have meant: one that differs by a letter, else one that it abbreviates, like secs, else a similar one.
local function nearest_option(word, known)
  local names, stem = {}, word:gsub('s$', '')
  for name in pairs(known) do names[#names + 1] = name end
  table.sort(names)
  local near = cli.nearest(word, names)
  if #stem < 3 or near and node.distance(word, near) == 1 then return near end
  for _, name in ipairs(names) do
    if name:sub(1, #stem) == stem then return name end
  end
  return near
end

--- Returns the changelog's step that removes or replaces this option of a command.
---@param command string
---@param name string
---@return string?
local function upgrade_step(command, name)
  for item in manual.text 'changelog':gsub('%*%*', ''):gsub('\n  ', ' '):gmatch '\n%- ([^\n]*)' do
    local is_removal = item:find '^Remove ' or item:find '^Replace '
    local names_command = item:find('`' .. command .. '[` ]') or item:find(' ' .. command .. ' scripts') -- `new` is also a plain word
    if is_removal and names_command and item:find('--' .. name .. '`', 1, true) then return item end
  end
end

-- Reads options: --name value, --name=value, flags. Options may be anywhere before `--`.
function cli.parse(command, words)
  local options, rest, at, plain = {}, {}, 1, false
  local known, rows = declaration.index(command.options)
  local long = {}
  for name, row in pairs(rows) do if row.short then long[row.short] = '--' .. name end end
  while words[at] do
    local word = not plain and long[words[at]] or words[at]
    local name, value = word:match('^%-%-([^=]*)=?(.*)$')
    if plain or not name or word == '--' then
      if word == '-h' and not plain then options.help = true elseif word == '--' and not plain then plain = true
      elseif not plain and word:match('^%-%a$') then
        cli.stop(2, 'unknown option ', word, ' (tidelock help ', command.name, ')')
      else rest[#rest + 1] = word end
    elseif name == 'help' then options.help = true
    else
      local kind = known[name]
      if not kind then
        local near, step = nearest_option(name, known), upgrade_step(command.name, name)
        if step then cli.stop(2, '--', name, ' is no longer an option. ', step, ' (tidelock help changelog)') end
        cli.stop(2, 'unknown option --', name, near and ('; did you mean --' .. near .. '?') or '', ' (tidelock help ', command.name, ')')
      end
      if kind == 'flag' then
        if value ~= '' then cli.stop(2, '--', name, ' takes no value') end
        options[name] = true
      else
        if not word:find('=', 1, true) then
          at = at + 1
          value = words[at]
          if value == nil then cli.stop(2, '--', name, ' wants a value') end
          if known[value:match('^%-%-([^=]+)')] then
            cli.stop(2, '--', name, ' has no value: ', value, ' follows it at once. Is a variable of the shell empty?')
          end
        end
        if kind == 'many' then
          options[name] = options[name] or {}
          table.insert(options[name], value)
        else options[name] = value end
      end
    end
    at = at + 1
  end
  return options, rest
end

-- Answers --help, and returns the exit code.
function cli.print_help(command)
  io.stdout:write(require 'cli.help'.of(command.name))
  return 0
end

--- Reads an option with the parser of src/base/quantity.h, or ends the command.
---@param kind 'count'|'size'|'ms'|'seconds'|'days' the last three are durations, and name the unit of a bare number
---@param options table
---@param name string
---@param low number
---@param high number
---@return number? value a count, bytes or milliseconds, like the bounds; nil if the option is not given
function cli.quantity(kind, options, name, low, high)
  if options[name] == nil then return nil end
  local value, why = node.quantity(kind, options[name], low, high)
  return value or cli.stop(2, '--', name, ' ', tostring(options[name]), ': ', why)
end

function cli.number(options, name, low, high) return cli.quantity('count', options, name, low, high) end

-- Reads a duration in which a bare number means seconds. The bounds and the result are in seconds, too.
function cli.seconds(options, name, low, high)
  local ms = cli.quantity('seconds', options, name, low * 1000, high * 1000)
  return ms and ms / 1000
end

local TIMEOUT_MS_MAX = 600000

-- Reads --timeout of a request, in ms. A command that has --to and is not `raw` finds the result in options.timeout.
function cli.timeout(options) return cli.quantity('ms', options, 'timeout', 1, TIMEOUT_MS_MAX) end

-- Like cli.timeout, but ignores an invalid value, which may be an argument of a service's command.
function cli.likely_timeout(options) return (node.quantity('ms', options.timeout or '', 1, TIMEOUT_MS_MAX)) end

--- Returns the system that --written-on or TIDELOCK_WRITTEN_ON names, if any.
---@param options table
---@return string?
function cli.written_on(options)
  local name = options['written-on'] or os.getenv 'TIDELOCK_WRITTEN_ON' or ''
  if name == 'debian12' or name == 'debian13' then return name end
  if name ~= '' then
    cli.stop(2, options['written-on'] and '--written-on ' or 'TIDELOCK_WRITTEN_ON=', tostring(name), ': expects debian12 or debian13')
  end
end

local TOKEN_BYTES_MAX = 16 * 1024 -- LOGIN_BYTES_MAX of src/net/client/login.h

-- Has clients use the token of --token-file or TIDELOCK_TOKEN.
function cli.use_token(options)
  local client = require 'tidelock.client'
  client.token, client.insecure = client.token or client.given_token(), options.insecure
  if options['token-file'] then
    local file, why = io.open(options['token-file'], 'rb')
    if not file then cli.stop(78, '--token-file ', why) end
    local text, problem = file:read(2 * TOKEN_BYTES_MAX)
    problem = problem or text_file.compressed(text or '')
    if problem then cli.stop(78, '--token-file ', options['token-file'], ': ', problem) end
    text, problem = text_file.plain(options['token-file'], text or '')
    if not text then return cli.stop(78, '--token-file ', problem) end
    if text:find('-----BEGIN', 1, true) then
      local has_key = text:find('PRIVATE KEY-----', 1, true)
      cli.stop(78, '--token-file ', options['token-file'], ': it has ', has_key and 'a key, and no token: a cluster key goes with --cluster-key'
        or 'certificates, and no token: these go with --tls-ca')
    end
    client.token = text:match('%S+') or cli.stop(78, '--token-file ', options['token-file'], ': it is empty')
    if #client.token > TOKEN_BYTES_MAX then cli.stop(78, '--token-file ', options['token-file'], ': a token has at most 16 KiB') end
    file:close()
  end
end

-- Has clients use the values of --cluster-id, --cluster-key, --tls-ca and --token-file, or of the environment.
function cli.encrypt(options)
  local transport = require 'tidelock.transport'
  shell.remember(options)
  cli.use_token(options)
  local client, wrong = require 'tidelock.client', nil
  local pin = options['cluster-id'] or client.cluster_id
  if pin then client.cluster_id, wrong = require 'tidelock.identity'.read(pin) end
  if wrong then cli.stop(2, options['cluster-id'] and '--cluster-id: ' or 'TIDELOCK_CLUSTER_ID: ', wrong) end
  if (options['tls-cert'] == nil) ~= (options['tls-key'] == nil) then cli.stop(2, '--tls-cert and --tls-key go together') end
  if options['cluster-key'] or options['tls-ca'] or options['tls-cert'] then
    local ca = options['tls-ca'] or os.getenv 'TIDELOCK_TLS_CA'
    transport.files = { key = options['cluster-key'], ca = ca or options['tls-cert'] and 'system',
      cert = options['tls-cert'], cert_key = options['tls-key'] }
  end
  local sound, why = transport.dialer {}
  if not sound then cli.stop(78, why) end
end

-- Ends the command because there is none of this name. likely: the name that was probably meant, if the caller knows
function cli.unknown(word, likely)
  if word:find '%.lua$' then likely = 'dev ' .. shell.quote(word) end
  local near = likely or elsewhere[word] or word:find('^[a-z][a-z0-9_]*%.[a-z][a-z0-9_]*$') and 'call ' .. word
    or manual.find(word) and 'help ' .. word or cli.nearest(word, manual.commands())
  cli.stop(2, 'unknown command ', word, near and ('; did you mean ' .. near .. '?') or '', ' (tidelock help)')
end

local function find(word)
  if not manual.is_command(word) then cli.unknown(word) end
  local command = require('cli.' .. word)
  command.name = word
  return command
end

-- Ends the command if services would compute differently on this LuaJIT.
function cli.check_luajit()
  local objection = node.luajit_objection()
  if objection then cli.stop(78, objection) end
end

-- Commands that run a service's code in this process. Plain clients work with any LuaJIT, and do not pay for the test.
local RUNS_SERVICES = ' at check demo deploy dev export incident recover rehearse restore run sim start test types why '

local function run(words)
  local word = table.remove(words, 1)
  if word == nil then
    io.stdout:write(require('cli.help').text())
    return 2
  end
  if word == '--complete' then return require 'cli.complete'.run(words, cli) end
  if word == '-h' or word == '--help' then word = 'help' elseif word == '--version' or word == '-v' then word = 'version' end
  local command = find(word)
  if RUNS_SERVICES:find(' ' .. word .. ' ', 1, true) then cli.check_luajit() end
  if command.raw then return command.run(words, cli) end
  local options, rest = cli.parse(command, words)
  local connects = declaration.index(command.options).to
  if connects then cli.encrypt(options) end
  if options.help then return cli.print_help(command) end
  if connects then options.timeout = cli.timeout(options) end
  return command.run(options, rest, cli) or 0
end

package.loaded['cli.cli'] = cli

local NO_MEMORY = 'not enough memory' -- LuaJIT raises this without calling the error handler

local words = {}
for i = 1, #arg do words[i] = arg[i] end
local ok, result = xpcall(function() return run(words) end, function(e)
  if type(e) == 'table' or e == NO_MEMORY then return e end
  return { exit = 70, text = 'bug: ' .. debug.traceback(tostring(e), 2) }
end)
if not ok and type(result) == 'string' then -- cli.say would need memory
  io.stderr:write('tidelock: ', result == NO_MEMORY and 'out of memory; give this command more memory, or less data' or result, '\n')
  return 70
end
local written, why = io.stdout:flush()
if ok and not written then ok, result = false, { exit = 1, text = 'standard output: ' .. why } end
if not ok and result.text and result.text ~= '' then cli.say('tidelock: ', cli.lines(result.text)) end
if not ok then result = result.exit or 70 end
-- The command of a watch gets TIDELOCK_KEY too, as the key of its event.
if result == 7 and os.getenv 'TIDELOCK_KEY' and not (os.getenv 'TIDELOCK_CLUSTER_KEY' or os.getenv 'TIDELOCK_TOPIC') then
  cli.say 'tidelock: to use the cluster key, rename TIDELOCK_KEY to TIDELOCK_CLUSTER_KEY'
end
return result
