-- cli/watch.lua: prints events as they come, or runs a command for each.
local command, wire, client = require 'tidelock.command', require 'tidelock.wire', require 'tidelock.client'
local call, interface, transport = require 'cli.call', require 'internal.interface', require 'tidelock.transport'
local common = require 'cli.common_options'

local watch = {
  summary = 'print the events of a service as they happen', part = 'Call them', pages = 'sessions', raw = true,
  forms = { { 'tidelock watch MOUNT[.TOPIC] [PREFIX] [--from ID] [-- CMD ARG...]' } },
  examples = {
    { 'tidelock watch lock.granted', 'print one line for each event: ID TOPIC KEY DATA' },
    { 'tidelock watch orders paid/ --from 8123.1-89abcdef', 'events whose key begins with paid/, after this id' },
    { [[tidelock watch lock -- sh -c 'echo "$TIDELOCK_TOPIC $TIDELOCK_KEY"']], 'run a command for each event' },
    { 'tidelock watch mail.sent -- jq .subject', "the command reads the event's data" },
  },
  paragraphs = {
    [[Prints new events; with PREFIX, only those whose key begins with it. With --from, it prints all events after that id, each exactly once,
      whichever node is asked. An id is INDEX.N-CCCCCCCC, as printed; INDEX.N works, too, and so does INDEX, for the end of an entry (call
      --json prints it). If the node fails, watch continues at another. Exit 6 (COMPACTED): no node has the events after this id any more; the
      message names an id to continue from.]],
    [[CMD runs once for each event, one after another. Its standard input is the event's data: text as it is, anything else as JSON. The
      variables TIDELOCK_TOPIC, TIDELOCK_KEY, TIDELOCK_ID and TIDELOCK_DATA are set; the last one is empty if the data is over 64 KiB. If CMD
      fails, watch ends with its status, and prints the id to continue from. Words like LANG=C before CMD set more variables. CMD may run
      tidelock. It gets the environment of watch, and none of its options but the file of the cluster's key, in TIDELOCK_CLUSTER_KEY.]],
  },
  options = {
    { '--from ID', 'begin after this event' },
    common.to 'nodes to watch, one at a time',
    { '--json', 'print {"id":...,"topic":...,"key":...,"data":...}' },
  },
}

local DATA_BYTES_MAX = 64 * 1024 -- size of a variable; Linux allows at most 128 KiB
local LOOK_MS = 1000

-- Returns text unchanged, and anything else as JSON.
local function as_text(event)
  return type(event.data) == 'string' and event.data or wire.pack_json(event.packed)
end

-- Runs a command for one event. Words NAME=VALUE before it are variables, as in a shell. -> its exit status
local function run(words, event, cli)
  local data, key = as_text(event), transport.default_files().key
  local variables = { 'TIDELOCK_TOPIC=' .. event.topic, 'TIDELOCK_KEY=' .. event.key, 'TIDELOCK_ID=' .. event.id,
    'TIDELOCK_DATA=' .. (#data > DATA_BYTES_MAX and '' or data), key and 'TIDELOCK_CLUSTER_KEY=' .. key or 'TIDELOCK_CLUSTER_KEY' }
  for i, variable in ipairs(variables) do variables[i] = variable:gsub('%z', '') end
  local first = 1
  while words[first + 1] and words[first]:find('^[%a_][%w_]*=') do
    variables[#variables + 1], first = words[first], first + 1
  end
  local status, why = command.run({ unpack(words, first) }, variables, data)
  if why then cli.say('tidelock: ', why) end
  return status
end

local function print_event(options, event)
  if options.json then
    io.stdout:write(('{"id":"%s","topic":"%s","key":%s,"data":%s}\n'):format(event.id, event.topic,
      wire.pack_json(wire.pack(event.key)), wire.pack_json(event.packed)))
  else
    local plain = event.key:find('^[%w_./:@+-]+$') ~= nil
    io.stdout:write(('%s %s %s %s\n'):format(event.id, event.topic, plain and event.key or wire.pack_json(wire.pack(event.key)),
      wire.pack_json(event.packed)))
  end
  io.stdout:flush()
end

-- Checks the names first: with a mistyped one, the watch would wait for ever. -> why nothing is served, if it said so
local function look(addresses, what, cli)
  local mount, topic = what:match('^([^.]*)%.?(.*)$')
  local c = client.new(addresses, { timeout = LOOK_MS })
  local found, err = interface.of(c, mount, 'stale')
  c:close()
  local why = err and err.code == 'NO_LEADER' and require 'cli.status'.why_not(addresses, LOOK_MS)
  if why then
    cli.say('tidelock: ', why, '; trying again')
    return why
  end
  if found == false then
    cli.say('tidelock: there is no mount ', mount, ' yet')
    return nil
  end
  local topics = found and found.topics
  if not topics then return end
  for _, known in ipairs(topics) do if topic == '' or known == topic then return end end
  cli.say('tidelock: ', mount, topic == '' and ' emits no events' or ' never emits ' .. topic, #topics > 0 and ', but ' or '',
    table.concat(topics, ', '), '; waiting for code that emits it')
end

local function follow(options, words, seen, err, cli)
  local event
  while seen do
    event, err = seen:next()
    if event and words then
      local status = run(words, event, cli)
      if status ~= 0 then
        cli.say('tidelock: the command failed at event ', event.id, ' with ', tostring(status), '; to continue after it: --from ', event.id)
        return status
      end
    elseif event then print_event(options, event) else break end
  end
  call.print_error(options, err, cli)
  if err.data and err.data.first then cli.say('tidelock: to continue with the oldest events that are left: --from ', err.data.first) end
  return call.exit_code(err, true)
end

function watch.run(words, cli)
  local before, after = {}, nil
  for _, word in ipairs(words) do
    if after then after[#after + 1] = word elseif word == '--' then after = {} else before[#before + 1] = word end
  end
  local options, rest = cli.parse(watch, before)
  cli.encrypt(options)
  if options.help then return cli.print_help(watch) end
  if after and #after == 0 then cli.stop(2, 'write a command after --') end
  if #rest < 1 or #rest > 2 or not rest[1]:find('^[a-z][a-z0-9_]*%.?[a-z0-9_]*$') then
    cli.stop(2, 'name a service, like: tidelock watch lock, or a topic, like lock.granted, and perhaps a prefix of keys')
  end
  local c, why = client.new(call.addresses(options))
  if not c then cli.stop(2, '--to: ', why) end
  options.told = look(call.addresses(options), rest[1], cli)
  function c.report(text) cli.say('tidelock: ', text) end
  function c.waits(err) if not options.told then cli.say('tidelock: ', err.message, '; trying again') end end
  local seen, err = c:watch(rest[1], { prefix = rest[2], from = options.from })
  c:close()
  local code = follow(options, after, seen, err, cli)
  if seen then seen:close() end
  return code
end

return watch
