-- cli/console/request.lua: runs a line that names a command or a query. Its words are those of `tidelock call`.
local call, pack_args, words = require 'cli.call', require 'cli.pack_args', require 'cli.words'
local escape, interface, wire = require 'internal.escape', require 'internal.interface', require 'tidelock.wire'
local cli, nearest, show = require 'cli.cli', require 'internal.names'.nearest, require 'cli.console.show'
local option_slips = require 'cli.option_slips'

local request = {}

-- The options of `tidelock call` that one line may have, with what each does.
request.options = { ['dry-run'] = 'run it, and undo it', json = 'print JSON', text = 'take all words as text', read = 'LEVEL of a query',
  timeout = 'MS', session = 'ID: run it once', seq = 'its number in the session', file = 'NAME: a value from a file',
  batch = 'FILE of commands' }

local function check(given)
  for name in pairs(given.options) do
    if name == 'live' then cli.stop(2, '--live follows a query outside the console: tidelock query --live') end
    if not request.options[name] then cli.stop(2, '--', name, ' is for a whole console: give it when you start one') end
  end
  local reads_input = given.options.batch == '-'
  for _, list in ipairs { given.arguments, given.named } do
    for _, one in ipairs(list) do reads_input = reads_input or one.input == '-' and not given.options.text end
  end
  if reads_input then cli.stop(2, 'the console reads standard input itself: --file NAME gives the content of a file, "-" a dash') end
  call.check_read(given.options, cli)
end

-- Returns the name, the packed arguments and the options of a line.
local function read(console, line)
  local offer
  if line.name and not line.name:find '^tidelock%.' and words.asks(line) then
    local likely = words.likely(line) -- or they are the command's own arguments
    console.json = console.json or likely.json
    console:refresh((likely.read == 'stale' or likely.read == 'lease') and likely.read or nil, cli.likely_timeout(likely))
    offer = console.catalog:offer(line.name)
  end
  local declared = interface.arguments(offer)
  local given, wrong = words.place(line, declared, call.near_argument(cli))
  if not given then cli.stop(2, wrong) end
  check(given)
  option_slips.check(line, given, cli)
  local options = given.options
  if options.batch then
    if line.name or line.is_query then cli.stop(2, '--batch goes without the name of a command') end
    return 'tidelock.batch', call.read_batch(options.batch, cli), options
  end
  if not (line.name or ''):find('.', 1, true) then cli.stop(2, 'name a command or query with its mount, like kv.get; `services` lists them') end
  return line.name, pack_args(given, declared, cli), options
end

-- Adds to an error what was probably meant.
local function suggest(console, name, err)
  console:refresh_quietly()
  local all = console.catalog:named 'commands'
  for other, offer in pairs(console.catalog:named 'queries') do all[other] = offer end
  if all[name] then return end
  local near = nearest(name, all)
  local advice = console.catalog:named 'maps'[name] and ('`rows %s` shows this map'):format(name) or near and 'did you mean ' .. near .. '?'
  err.message = (err.message or '') .. '; ' .. (advice or '`services` lists what there is')
end

local function print_answer(console, value, index)
  local json = show.json(show.packed(value))
  local text = json:sub(1, 1) == '"' and escape.lines((select(2, wire.unpack(value)))) or json
  console:print(text .. '\n', { ok = show.packed(value), index = index or 0 })
end

-- Sends the request of a line, and prints its answer. list: console.Word[]; is_query: the line began with `query`
function request.run(console, list, is_query)
  local as_text, plain = false, {}
  for _, one in ipairs(list) do as_text = as_text or one.word == '--text' end
  for i, one in ipairs(list) do plain[i] = as_text and one.text or one.word end
  local line, bad = words.read(plain, is_query)
  if not line then cli.stop(2, bad) end
  if line.help then return console.verbs.help.run(console, { line.name }) end
  console.json = console.json or line.options.json
  local name, packed, options = read(console, line)
  console.json = console.json or options.json
  local timeout = cli.timeout(options) or console.timeout
  local flags = call.session_flags(options, timeout, cli)
  -- A name that the catalog has as a query is sent as one, so that another node is asked if the answer is lost.
  is_query = is_query or not options['dry-run'] and not flags.session and console:is_query(name)
  flags.query, flags.read = is_query or nil, options.read or is_query and console.read or nil
  flags.dry_run = not is_query and options['dry-run'] or nil
  local only_reads = is_query or flags.dry_run or false
  local value, err, index = console.backend.client:raw(name, packed, flags, only_reads, timeout)
  if value then return print_answer(console, value, index) end
  if err.code == 'UNKNOWN_COMMAND' and not options.batch and not name:find '^tidelock%.' then suggest(console, name, err) end
  if err.definite == false and flags.seq then
    err.message = ('%s; to learn the outcome, repeat the line with --session %s --seq %.0f'):format(err.message, flags.session, flags.seq)
  end
  console:refuse(err, only_reads, options.batch and packed)
end

return request
