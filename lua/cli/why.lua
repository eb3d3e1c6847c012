-- cli/why.lua: lists the entries that have changed a row.
local wire, sys, call = require 'tidelock.wire', require 'tidelock.sys', require 'cli.call'
local header, pack_args, common = require 'internal.header', require 'cli.pack_args', require 'cli.common_options'

local LIMIT, LIMIT_MAX, ELEMENTS_MAX = 20, 100000, 16

local why = {
  summary = 'list the commands that changed a row, newest first', part = 'Tools', pages = 'debugging',
  forms = { { 'tidelock why MOUNT.MAP KEY...' } },
  examples = {
    { 'tidelock why orders.orders 4711', 'each command, timer, migration and expiry that changed this row' },
    { 'tidelock why shop.stock berlin lamp', [[a key of two elements; or: '["berlin","lamp"]']] },
    { 'tidelock why kv.rows colour --before "5m ago"', 'only what is older' },
    { 'tidelock why kv.rows colour --data n1', "from a node's directory" },
  },
  paragraphs = { [[Each change has its index, time, caller and arguments, the line of Lua that wrote, and the row before and after. The command
    fetches the log and snapshots from one node, and applies them here. It ends by saying how far back it has looked. It needs the role
    admin.]] },
  options = {
    { '--limit N', 'show so many entries (20), at most 100000' },
    { '--before MOMENT', 'only entries before this index or time: 4711, 10:32, "5m ago", 2026-12-25T10:00:00Z' },
    { '--text', 'take the elements of the key as strings. Without it they are read as for tidelock call, and 4711 finds "4711", too' },
    { '--data DIR', 'read this directory instead; its last entries may never have been committed' },
    common.to(), common.timeout('5s', 'give up if a node does not answer for so long'),
    { '--json', 'print one line of JSON for each entry, with whole values; the last line is {"searched":{...}}' },
  },
  exits = '0 the row exists, or was changed; 5 neither, or there is no such map; 1 the archive could not be read',
}

local function pack_key(elements)
  if #elements == 1 then return elements[1] end
  return header('list', #elements) .. table.concat(elements)
end

-- Returns the packed keys that the words may mean, the most likely one first. A shell cannot tell the number 4711 from the text.
local function keys_of(words, options, cli, keys_max)
  local arguments = {}
  for i, word in ipairs(words) do arguments[i] = { word = word } end
  local elements = wire.parts(pack_args({ arguments = arguments, named = {}, options = options }, nil, cli))
  local as_list = #words == 1 and wire.parts(elements[1])
  elements = as_list or elements
  if #elements == 0 or #elements > ELEMENTS_MAX then cli.stop(2, 'a key has 1 to 16 elements') end
  local choices = { elements }
  for i, element in ipairs(elements) do
    local kind = type(select(2, wire.unpack(element)))
    if kind ~= 'string' and kind ~= 'number' and kind ~= 'boolean' or element == '\192' then
      cli.stop(2, 'the elements of a key are texts, numbers and booleans, not ', wire.pack_json(element))
    end
    for at = 1, (kind ~= 'string' and not as_list and 2 * #choices <= keys_max) and #choices or 0 do
      local other = { unpack(choices[at]) }
      other[i] = wire.pack(words[i])
      choices[#choices + 1] = other
    end
  end
  for i, choice in ipairs(choices) do choices[i] = pack_key(choice) end
  return choices
end

-- Ends the command because the past cannot be read. err: the cluster's error, if it gave one
local function fail(options, cli, text, err, code)
  if err and err.code ~= 'NOT_FOUND' then cli.stop(call.refused(options, err, cli, true)) end
  if options.json then call.print_error(options, { code = code == 5 and 'NOT_FOUND' or 'FAILED', message = text, definite = true }, cli) end
  cli.stop(code or 1, options.json and '' or text)
end

-- Returns the last entry to look at.
local function last_entry(source, reach, moment, options, cli)
  if not moment then return reach.last end
  local index, wrong = moment.index and math.min(moment.index - 1, reach.last), nil
  if not index then index, wrong = source:index_at(moment.ms - 1) end
  if not index then fail(options, cli, wrong, source:error(), not source:error() and 5 or nil) end
  if index < reach.first then
    fail(options, cli, ('no entry before %s is there: the past begins with entry %.0f (tidelock help debugging)'):format(options.before,
      reach.first), nil, 5)
  end
  return index
end

local function tell_end(found, source, reach, upto, cli)
  local time_text = require 'tools.replay.past'.time_text
  local searched = found.first > upto and ('no entry before %.0f is there'):format(upto + 1)
    or ('%s in entries %.0f to %.0f'):format(found.count == 0 and 'no change' or cli.count(found.count, 'change'), found.first, upto)
  local row = found.count > 0 and '' or found.exists and '; the row is older' or '; there is no such row'
  cli.say(searched, row, found.more and ('; for older ones: --before %.0f'):format(found.first) or '')
  cli.say(('%s has the past from entry %.0f on, since %s'):format(source.node and ('node %.0f'):format(source.node) or 'the directory',
    reach.first, time_text(reach.first_ms)), found.verified and ("; the replay has %s digest at entry %.0f"):format(
    source.warning and "this node's" or "the cluster's", found.verified) or '')
end

function why.run(options, words, cli)
  local past, why_text = require 'tools.replay.past', require 'cli.why_text'
  local name = table.remove(words, 1) or ''
  local mount, map = name:match '^([%w_]+)%.([^.]+)$'
  if not mount or not words[1] then cli.stop(2, 'why takes a map and a key, like: tidelock why orders.orders 4711') end
  if options.to and options.data then cli.stop(2, '--to and --data do not go together') end
  local row = { mount = mount, map = map, keys = keys_of(words, options, cli, require 'tools.native.changes'.KEYS_MAX) }
  local limit, moment, wrong = cli.number(options, 'limit', 1, LIMIT_MAX) or LIMIT, nil, nil
  if options.before then moment, wrong = past.parse_moment(options.before, sys.wall() * 1000) end
  if wrong then cli.stop(2, '--before ', wrong) end
  local timeout = options.timeout or 5000
  local client = not options.data and call.client(options, cli, timeout) or nil
  local source, closed, err = past.open { client = client, data = options.data, tell = call.noter(options, cli) }
  if not source then fail(options, cli, closed, err) end
  if client then client.notice = nil end -- a long search is no sign of trouble
  local reach, unknown = source:reach()
  if not reach then fail(options, cli, unknown, source:error()) end
  local upto = last_entry(source, reach, moment, options, cli)
  local warning = upto == reach.last and source.warning or nil
  if warning and not options.json then cli.say('warning: ', warning) end
  local function tell(entry)
    local written, trouble = io.stdout:write(options.json and why_text.json(entry) or why_text.text(entry, row.keys[1]))
    if not written or not io.stdout:flush() then cli.stop(1, 'standard output: ', trouble or 'it is closed') end
  end
  local function connect() return require 'tidelock.client'.new(call.addresses(options), { timeout = timeout }) end
  local function ahead(news)
    for _, line in ipairs(why_text.ahead(news, upto, row.keys[1])) do cli.say(line) end
  end
  local found, failure = require 'tools.replay.row_history'.find(source, row, upto, limit, tell, client and connect, not options.json and ahead)
  if failure then
    fail(options, cli, found.first <= upto and ('entries before %.0f were not searched: %s'):format(found.first, failure) or failure,
      source:error())
  end
  reach = found.reach or reach
  if not found.saw_map then
    local near = cli.nearest(name, found.maps or {})
    fail(options, cli, ('there is no map %s; %s'):format(name, near and 'did you mean ' .. near .. '?'
      or 'the services have ' .. ((found.maps or {})[1] and table.concat(found.maps, ' ') or 'none')), nil, 5)
  end
  if options.json then
    io.stdout:write('{"searched":', wire.pack_json(wire.pack { first = found.first, last = upto, more = found.more, exists = found.exists,
      verified = found.verified, reach = reach, warning = warning }), '}\n')
  else tell_end(found, source, reach, upto, cli) end
  source:close()
  return (found.count > 0 or found.exists) and 0 or 5
end

return why
