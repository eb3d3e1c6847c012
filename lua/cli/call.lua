-- cli/call.lua: sends one command or query from the shell. query.lua uses it too.
local sys, wire, client = require 'tidelock.sys', require 'tidelock.wire', require 'tidelock.client'
local address, escape, interface = require 'tidelock.address', require 'internal.escape', require 'internal.interface'
local manual, offers, pack_args, words = require 'cli.manual', require 'cli.offers', require 'cli.pack_args', require 'cli.words'
local option_slips, reasons = require 'cli.option_slips', require 'internal.reasons'

-- Time-outs: for a call; for questions about declarations, which another node may answer, and about why nothing is served; and until a waiting
-- request says why.
local DEFAULT_MS, LOOK_MS, TELL_MS = 5000, 1000, 2000
local STALE_MS = 500 -- for a list that one node alone can give
local SESSION_MS = 30000
local LOOKS = 8 -- status may wait for this many hanging nodes, one after the other

local call = {
  summary = 'run a command (or a query) of a service', part = 'Start', pages = 'calling errors sessions',
  forms = { { 'tidelock call MOUNT.NAME ARG...' }, { 'tidelock call [MOUNT]', 'list what the running services offer, or one of them' } },
  examples = {
    { 'tidelock call kv.set colour teal', 'run the command set of the service kv' },
    { 'tidelock call kv.set colour teal --nx', 'give an option of the command by name' },
    { 'tidelock call kv.set cert --file cert.pem', 'take a value from a file' },
    { 'tidelock call kv.set cert - < cert.pem', 'or from standard input' },
    { 'tidelock call kv.set flags -- --verbose', 'after --, nothing is an option' },
    { 'tidelock call --batch commands.json', 'one entry, all or nothing: [["kv.set", ["a", 1]], ...]' },
    { 'tidelock call tidelock.session_open 30000', [[open a session for 30 seconds; tidelock.session_keep ID extends it, and
      tidelock.session_end ID ends it]] },
  },
  paragraphs = {
    [[An argument is JSON if it begins with { [ or ", is true, false or null, or is a plain decimal number; otherwise it is a string. The
      argument - stands for the content of standard input, and --file NAME for the content of that file, unchanged and with its last line
      end.]],
    [[After MOUNT.NAME, --NAME is an option of the command if the command declares it (tidelock code MOUNT lists its arguments), and otherwise
      one of those below. Before MOUNT.NAME, those below always belong to tidelock.]],
    [[If both have the name, the command gets --as, --file and --traceparent. Any other goes to tidelock if the command's argument is also given
      by position. Otherwise the command gets a --timeout with a unit, such as 30s, and any value that tidelock's option cannot take; a value
      that suits both, as in --timeout 500, is refused. While TIDELOCK_DEV_USERS is set, --as is tidelock's unless
      the command declares it.]],
  },
  options = words.OPTIONS,
}

call.raw = true

-- Returns the nodes to ask -> HOST:PORT,HOST:PORT. Ends the command if the given addresses are invalid.
function call.addresses(options)
  local given, empty = options.to, nil
  if not given then given, empty = client.default_addresses() end
  if not given then return require 'cli.cli'.stop(2, empty) end
  local text, why = address.text(given)
  if not text then require 'cli.cli'.stop(2, options.to and '--to: ' or 'TIDELOCK_TO: ', why) end
  return text
end

function call.exit_code(err, is_query)
  local definite, code = wire.error_row(err.code)
  if definite == nil then definite, code = err.definite ~= false, 1 end -- the code of a service, or of a later version
  if is_query and not definite then return 3 end
  if err.definite == false and not is_query then return 4 end
  return code
end

-- True for text that the service stored as text. Bytes that are not UTF-8 come as bin, and are shown as JSON.
local function is_text(packed)
  local head = packed:byte(1)
  return head >= 0xA0 and head <= 0xBF or head >= 0xD9 and head <= 0xDB
end

function call.print_answer(options, value, index)
  local json = escape.json(wire.pack_json(value))
  if options.json then
    io.stdout:write(('{"ok":%s,"index":%.0f}\n'):format(json, index or 0))
    return
  end
  if not is_text(value) then io.stdout:write(json, '\n') return end
  local _, text = wire.unpack(value)
  -- A pipe or a file gets the raw text. On a terminal, stored control characters must not take effect.
  if sys.isatty(1) then text = escape.lines(text) end
  io.stdout:write(text, '\n')
end

-- Returns the name of the command of a batch that was refused; nil: it has none.
local function refused_name(err, batch)
  local _, list = wire.unpack(wire.rough(batch))
  local one = type(list) == 'table' and list[err.command]
  return type(one) == 'table' and type(one[1]) == 'string' and one[1] or nil
end

-- Says which command of a batch was refused. -> text
local function refused_one(err, batch)
  local name = refused_name(err, batch)
  return ('command %.0f%s: '):format(err.command, name and ', ' .. name or '')
end

-- Explains, as status would, why requests are not served. Takes at most about `ms`. -> a sentence; nil: the cluster serves requests
local function why_not(addresses, ms, gave_up)
  return require 'cli.status'.why_not(addresses, math.max(1, math.min(LOOK_MS, ms / LOOKS)), gave_up)
end

-- Makes a client of the nodes to ask, with `timeout` ms for each request. If a request waits long because the cluster does not serve it, the
-- client prints the reason once and keeps trying. to: other nodes than those of the options.
function call.client(options, cli, timeout, to)
  to = to or call.addresses(options)
  local c, wrong = client.new(to, { timeout = timeout })
  if not c then cli.stop(2, address.text(to) and '' or '--to: ', wrong) end
  options.client = c
  local ends = c.now() + timeout
  if options.json or timeout <= TELL_MS then return c end
  c.notice = { at = c.now() + TELL_MS, tell = function()
    local why = why_not(to, ends - c.now())
    if why then cli.say('tidelock: ', why, ('; trying again for %.0f s'):format(math.max(0, ends - c.now()) / 1000)) end
    options.told = why
  end }
  return c
end

-- Returns a function that shows a sentence as a note; nil with --json.
function call.noter(options, cli)
  return not options.json and function(text) cli.say('note: ', text) end or nil
end

-- The codes that both tidelock and services use.
local SHARED_CODES = { BAD_ARGS = true, CONFLICT = true, DENIED = true, EXISTS = true, NOT_FOUND = true }

---@param err table
---@param is_builtin boolean? the request was to tidelock itself
---@return boolean
local function is_from_service(err, is_builtin)
  if err.code == 'SCRIPT_ERROR' or wire.error_row(err.code) == nil then return true end
  return SHARED_CODES[err.code] == true and not is_builtin
end

-- batch: the packed batch, if the request was one. is_builtin: the request was to tidelock itself, not to a service
function call.print_error(options, err, cli, batch, is_builtin)
  if options.json then
    io.stdout:write('{"error":', wire.pack_json(wire.pack(err)), '}\n')
  else
    local message = err.message or ''
    local unsaid = err.definite == false and not message:find('outcome is unknown', 1, true)
    local topic = not message:find('(tidelock help ', 1, true) and manual.page_of_error(err)
    local say = is_from_service(err, is_builtin) and cli.say_verbatim or cli.say
    say(err.code, ': ', batch and err.command and refused_one(err, batch) or '', message, unsaid and '; the outcome is unknown' or '',
      topic and (' (tidelock help %s)'):format(topic) or '')
    -- BUSY blames earlier commands, which may wait for a majority: then the reason has to come last.
    local why = err.code == 'BUSY' and options.told
    if not options.told and (err.code == 'NO_LEADER' or err.code == 'TIMEOUT' or err.code == 'BUSY') then
      why = why_not(call.addresses(options), cli.likely_timeout(options) or DEFAULT_MS, message:find '^no answer: ')
    end
    if why then cli.say('tidelock: ', why) end
  end
end

-- Prints why a request to tidelock itself was refused. -> exit status
function call.refused(options, err, cli, is_query)
  call.print_error(options, err, cli, nil, true)
  return call.exit_code(err, is_query)
end

-- Prints why a list could not be read, and how to read it without a leader. -> exit status
function call.refused_list(options, err, cli)
  local code = call.refused(options, err, cli, true)
  if not options.json and not options.read and (err.code == 'NO_LEADER' or err.code == 'TIMEOUT') and options.client.reached then
    cli.say('tidelock: with --read stale, the asked node tells what it knows')
  end
  return code
end

-- Says what was probably meant by a name that the service does not have.
local function say_instead(options, name, cli)
  local c = client.new(call.addresses(options), { timeout = LOOK_MS })
  local text = interface.instead(c, name)
  c:close()
  if text then cli.say('tidelock: ', text) end
end

--- Advises --as after a failure under dev. Without a credential, the caller is the operator, who passes `allow` but has no ctx.user.
---@param options table
---@param name string
---@param cli table
local function advise_user(options, name, cli)
  if client.token or client.given_token() then return end
  local c = client.new(call.addresses(options), { timeout = LOOK_MS })
  local expects_user = require 'cli.dev_users'.expects_user(c, name)
  c:close()
  if expects_user then cli.say("tidelock: a call without a credential has no ctx.user; to call as one of dev's users, add --as NAME") end
end

-- Reads the file of --batch. -> its commands, packed
function call.read_batch(path, cli)
  local bytes, problem = require 'tidelock.text_file'.json(path)
  if not bytes then cli.stop(2, '--batch ', problem) end
  local head = bytes:byte(1)
  if not (head >= 0x90 and head <= 0x9F or head == 0xDC or head == 0xDD) then
    cli.stop(2, '--batch ', path, ' must be a list of commands: [["kv.set", ["a", 1]], ...]')
  end
  return bytes
end

-- If the caller gives no number, the clock gives one, and answers older than two time-outs are given up.
function call.session_flags(options, timeout, cli)
  if not options.session then
    if options.seq then cli.stop(2, '--seq goes with --session') end
    return {}
  end
  local seq = cli.number(options, 'seq', 1, 2^53 - 1)
  if seq then return { session = options.session, seq = seq, done_below = seq } end
  seq = math.floor(sys.wall() * 1e6)
  return { session = options.session, seq = seq, done_below = seq - 2 * timeout * 1000 }
end

-- Prints how a request to the host has ended. value: nil, if it was refused; at: the index of the answer, or the error. -> exit status
function call.finish(options, value, at, cli)
  if not value then return call.refused(options, at, cli) end
  call.print_answer(options, value, at)
  return 0
end

-- Sends a request to the host itself, with --to --timeout --json of `options`, and prints the answer. -> exit status
function call.host(name, args, options, cli)
  local c = call.client(options, cli, cli.timeout(options) or DEFAULT_MS)
  local value, err, at = c:raw(name, wire.pack(args), {})
  c:close()
  return call.finish(options, value, value and at or err, cli)
end

local NEEDS_MOUNT = ': write it with its mount, as the one word SERVICE.COMMAND, such as kv.set; tidelock call lists all'
local reads = { linearizable = true, lease = true, stale = true }

-- Ends the command if --read names no level.
function call.check_read(options, cli)
  if options.read and not reads[options.read] then
    cli.stop(2, '--read ', options.read, ': there are linearizable, lease and stale')
  end
end

-- Returns the nodes to ask what a command takes. A --to after the command's name may be the command's own argument. So it counts as an address
-- only if it has a port.
local function doors(line, to)
  if line.options.to or to and to:find(':%d') and address.text(to) then return { to } end
  local usual = call.addresses {}
  return to and address.text(to) and { usual, to } or { usual }
end

-- Asks what the mount offers. likely: words.likely -> the result of interface.of
local function ask(line, mount, likely, cli)
  local found, err
  local timeout = cli.likely_timeout(likely) or DEFAULT_MS
  local all = doors(line, likely.to)
  for i, to in ipairs(all) do
    local c = call.client(likely, cli, i < #all and math.min(timeout, LOOK_MS) or timeout, to)
    found, err = interface.of(c, mount, reads[likely.read] and likely.read)
    local told = false
    -- A live query waits for a cluster that cannot serve yet.
    while line.options.live and i == #all and c.reached and err and (client.may_pass(err) or err.code == 'PARKED') do
      if not told then cli.say('tidelock: ', err.message, '; trying again') end
      told, c.at = true, c.at % #c.list + 1
      c.sleep(100)
      found, err = interface.of(c, mount, reads[likely.read] and likely.read)
    end
    c:close()
    if found then break end
  end
  return found, err
end

-- Reads what the command declares from the deployed code. -> tidelock.Offer; nil: it is unknown; nil, exit status: no node could tell
local function look_up(line, cli)
  local mount, command = line.name:match('^([^.]+)%.(.+)$')
  if not mount or mount == 'tidelock' then return nil end
  local likely = words.likely(line)
  if not line.options.to and likely.to and not address.text(likely.to) then likely.to = nil end -- this is an argument of the command
  local found, err = ask(line, mount, likely, cli)
  if found == nil and err.code ~= 'BAD_ANSWER' then
    return nil, call.refused(likely, err, cli, true)
  end
  return found and (found.commands[command] or found.queries[command]) or nil
end

-- Describes the arguments of the named command. nil: no command is named, or no node knows it
local function help_of(line, cli)
  local mount, command = (line.name or ''):match('^([^.]+)%.(.+)$')
  if not mount or mount == 'tidelock' then return nil end
  local found = ask(line, mount, words.likely(line), cli)
  local offer = found and (found.commands[command] or found.queries[command])
  if not offer then return nil end
  return ('%s %s\n%s\nsee also:\n  tidelock help call    how arguments are written, and the options of tidelock\n'):format(line.name,
    offer.args and escape.line(offer.args) or '...   (it does not declare what it takes)',
    offer.help and '\n  ' .. escape.line(offer.help) .. '\n' or '')
end

-- Shows what the named command takes, if it declares that.
local function say_usage(name, options, cli, is_query)
  local mount, command = name:match '^([^.]+)%.(.+)$'
  if not mount or mount == 'tidelock' then return end
  local c = client.new(call.addresses(options), { timeout = LOOK_MS })
  local found = interface.of(c, mount, options.read)
  c:close()
  local offer = found and (found.commands[command] or found.queries[command])
  if not (offer and offer.args) then return end
  local usage = ('usage: tidelock %s %s %s'):format(is_query and 'query' or 'call', name, offer.args)
  cli.say_verbatim((usage:gsub(' $', '')))
end

-- Suggests the argument that was probably meant.
function call.near_argument(cli)
  return function(word, declared)
    local names = {}
    for i, arg in ipairs(declared) do names[i] = arg.name end
    return cli.nearest(word:gsub('-', '_'), names)
  end
end

local list_options = { to = true, timeout = true, read = true, json = true, ['cluster-key'] = true, ['tls-ca'] = true, ['tls-cert'] = true,
  ['tls-key'] = true, ['token-file'] = true, insecure = true, as = true }

-- Lists what the running services offer. name: nil, or 'kv' or 'kv.' for one service. -> exit status. Ends the command if there is nothing to
-- list, for then the line lacks a command.
local function list_offers(name, options, cli, is_query)
  local mount = name and name:gsub('%.$', '')
  local missing = is_query and 'name a query, like: tidelock query kv.get a' or 'name a command, like: tidelock call kv.set a 1'
  for option in pairs(options) do
    if not list_options[option] then cli.stop(2, missing) end -- it is about a command
  end
  local c, wrong = client.new(call.addresses(options), { timeout = cli.timeout(options) or TELL_MS })
  if not c then cli.stop(2, '--to: ', wrong) end
  local found, err = offers.of(c, mount, options.read)
  if found == nil and not options.read and (err.code == 'NO_LEADER' or err.code == 'TIMEOUT') then
    c.timeout = STALE_MS
    found = offers.of(c, mount, 'stale')
    if found then cli.say 'tidelock: no leader answers; this is what the asked node knows (--read stale)' end
  end
  c:close()
  if found == false then
    cli.stop(2, mount, NEEDS_MOUNT)
  elseif not found then
    cli.stop(err.code == 'DENIED' and 7 or 2, missing, '; this cluster could not list them: ', err.message)
  end
  if options.json then
    call.print_answer(options, wire.pack { commands = not is_query and next(found.commands) and found.commands or nil,
      queries = next(found.queries) and found.queries or nil })
    return 0
  end
  local text = (is_query and '' or offers.text('commands: tidelock call NAME ARG...', found.commands))
    .. offers.text('queries: tidelock query NAME ARG...', found.queries)
  io.stdout:write(text ~= '' and text or 'there are none; tidelock deploy brings a service\n')
  return 0
end

-- Sends a command that needs a session in a new one. The session is left to expire, because ending it would undo what such a command
-- usually does, like taking a lock. Adds the session to `flags`. -> as client:raw
local function in_session(c, name, packed, flags, note)
  local session, refused = c:session { ttl = SESSION_MS }
  if not session then
    refused.definite = true -- the command was not sent again
    return nil, refused
  end
  flags.session, flags.seq, flags.done_below = session.id, 1, 1
  local value, err, index = c:raw(name, packed, flags, flags.dry_run)
  if value and note then note(('it ran in a new session, which expires in %d s: --session %s'):format(SESSION_MS / 1000, session.id)) end
  return value, err, index
end

function call.go(list, cli, is_query)
  local began = client.now() - client.lookups_ms
  local line, bad = words.read(list, is_query)
  if not line then cli.stop(2, bad) end
  if line.help then
    io.stdout:write(help_of(line, cli) or require('cli.help').of(is_query and 'query' or 'call'))
    return 0
  end
  cli.encrypt(words.likely(line))
  local name, offer, failed = line.name, nil, nil
  if name and words.asks(line) then offer, failed = look_up(line, cli) end
  if failed then return failed end
  local declared = interface.arguments(offer)
  local given, wrong = words.place(line, declared, call.near_argument(cli))
  if not given then cli.stop(2, wrong) end
  option_slips.check(line, given, cli)
  local options, packed = given.options, nil
  client.insecure = options.insecure -- the word may have been an argument of the command
  if options.as then client.token = require 'cli.dev_users'.credential(options, cli) end
  call.check_read(options, cli)
  if options.batch then
    if name or is_query then cli.stop(2, '--batch goes with call, and without the name of a command') end
    name, packed = 'tidelock.batch', call.read_batch(options.batch, cli)
  elseif not name and given.named[1] then
    cli.stop(2, 'unknown option --', given.named[1].name, ' (tidelock help ', is_query and 'query' or 'call', ')')
  elseif not name or #given.arguments + #given.named == 0 and name:find '^[^.]+%.?$' then
    return list_offers(name, options, cli, is_query)
  elseif not name:find('.', 1, true) then
    cli.stop(2, name, NEEDS_MOUNT)
  else packed = pack_args(given, declared, cli) end
  local timeout = cli.timeout(options) or DEFAULT_MS
  local spent = client.now() - client.lookups_ms - began
  local c = call.client(options, cli, math.max(1, timeout - spent))
  if options.live then return require 'cli.query'.follow(c, name, packed, options, cli) end
  c.traceparent = options.traceparent or os.getenv('TRACEPARENT')
  local flags = call.session_flags(options, timeout, cli)
  local tries = options['dry-run'] and not is_query
  if tries then flags.dry_run = true end
  if is_query then flags.query = true end
  if options.read then flags.read = options.read end
  local value, err, index = c:raw(name, packed, flags, is_query or tries)
  if not value and err.code == 'NO_SESSION' and not flags.session and not is_query then
    value, err, index = in_session(c, name, packed, flags, call.noter(options, cli))
  end
  c:close()
  if not value then
    local code = call.exit_code(err, is_query or tries)
    call.print_error(options, err, cli, options.batch and packed)
    if err.code == 'UNKNOWN_COMMAND' and not options.json then
      local unknown = not options.batch and name or err.command and refused_name(err, packed)
      if unknown then say_instead(options, unknown, cli) end
    end
    if err.code == 'BAD_ARGS' and not options.json and reasons.match(err.message, 'undeclared_arguments') then
      say_usage(name, options, cli, is_query)
    elseif not options.json and is_from_service(err) and not reasons.match(err.message, 'needs_token') then
      advise_user(options, name, cli)
    end
    if code == 4 and flags.seq then
      cli.say(('tidelock: to learn the outcome, repeat the command with --session %s --seq %.0f: it runs only once')
        :format(flags.session, flags.seq))
    end
    return code
  end
  call.print_answer(options, value, index)
  return 0
end

function call.run(list, cli) return call.go(list, cli, false) end

return call
