-- cli/incident.lua: asks all nodes for their last minutes, and writes them as a script for the simulator.
local wire, client, sys, escape = require 'tidelock.wire', require 'tidelock.client', require 'tidelock.sys', require 'internal.escape'
local call, status, common = require 'cli.call', require 'cli.status', require 'cli.common_options'

local NODES_MAX = 7  -- of the simulator
local PROBES = 5     -- of a node's clock; the quickest answer counts
local LINES_MAX = 40 -- of the time line

local incident = {
  summary = 'export the last minutes of a cluster as a simulator script', part = 'Tools', pages = 'trials',
  forms = { { 'tidelock incident [FILE.lua] [--from WHEN] [--until WHEN] [--to H:P]' } },
  examples = {
    { 'tidelock incident', 'writes incident.lua, and the folder incident.files' },
    { 'tidelock sim incident.lua', 'plays it, and compares the run with the record' },
    { "tidelock incident night.lua --from '8m ago' --until '6m ago'", 'export two minutes into night.lua' },
  },
  paragraphs = { [[Each node keeps a record of its last ten minutes: leaders, time-outs, links, slow writes, and the requests that failed. This
    command asks all nodes for it, reads the commands from the log, and writes a script. It prints a time line, how far back that reaches, and
    which nodes did not answer. It needs no leader, and the role admin. The files hold all rows: only their owner can read them.]] },
  options = {
    { '--from WHEN', "begin no earlier: '5m ago', a time like 10:32 or 2026-12-25T10:32:00Z, or the index of an entry" },
    { '--until WHEN', 'end there (now)' },
    common.to(), common.timeout('2s', 'how long a node may take for an answer'),
    { '--json', 'print one object: script, files, began, ms, limit, first, last, commands, failed, silent, notes, timeline, sums' },
  },
  exits = '0 written, 1 the archive cannot be read or the files not written, 2 usage, 3 no node answers, 6 FILE exists, 7 not allowed',
}

local function moment_of(options, name, cli)
  if not options[name] then return nil end
  local now = math.floor(sys.wall() * 1000)
  local moment, why = require 'tools.replay.past'.parse_moment(options[name], now)
  if not moment then cli.stop(2, '--', name, ': ', why) end
  return options[name]:find 'ago%s*$' and { ago = now - moment.ms } or moment
end

-- Asks a node for its record, and finds out how its clock stands to this process's. -> the record, with offset and doubt (ms); nil, error
local function ask(node, timeout)
  local c = assert(client.new(node.via or node.address, { timeout = timeout }))
  local offset, doubt, record, err = nil, math.huge, nil, nil
  for _ = 1, PROBES do
    local sent = c.now()
    local boot, refusal = c:query('tidelock.recorded', 'clock')
    err = refusal or type(boot) ~= 'number' and { message = 'it does not tell its clock' } or nil
    if err then break end
    local half = (c.now() - sent) / 2
    if half < doubt then offset, doubt = sent + half - boot - 0.5, half end
  end
  if not err then record, err = c:query 'tidelock.recorded' end
  c:close()
  if err then return nil, err end
  local sound, why = require 'tools.incident.record'.check(record, node.id)
  if not sound then return nil, { message = why } end
  record.offset, record.doubt = offset, doubt + 1
  return record
end

-- Asks all voters. -> their records by id, their ids, those without a record as { id, why }, the nodes that answered
local function ask_all(options, timeout, cli)
  local addresses = call.addresses(options)
  local list, begins, unreached = status.gather(addresses, timeout)
  if not list then
    return nil, { code = unreached.denial and 'DENIED' or 'NO_LEADER', message = status.nobody(addresses, begins, unreached), definite = true }
  end
  local records, ids, silent, up, refusal = {}, {}, {}, {}, nil
  for _, node in ipairs(list) do
    if node.voter then
      local record, err
      if not node.down then record, err = ask(node, timeout) end
      records[node.id], ids[#ids + 1], refusal = record, node.id, refusal or err
      if record then up[#up + 1] = node
      else
        silent[#silent + 1] = { id = node.id, why = err and err.message or node.refuses or 'it does not answer' }
      end
    end
  end
  if #ids > NODES_MAX then cli.stop(1, ('this cluster has %d voters, and the simulator plays at most %d'):format(#ids, NODES_MAX)) end
  if up[1] then return { records = records, ids = ids, silent = silent, up = up, learners = #list - #ids } end
  return nil, { code = refusal and refusal.code == 'DENIED' and 'DENIED' or 'NO_LEADER', definite = true,
    message = 'no voter gives its record: ' .. (silent[1] and silent[1].why or 'there is none') }
end

local function remove(directory)
  local files = sys.files(directory) or {}
  for _, file in ipairs(files) do os.remove(file) end
  for _, file in ipairs(files) do
    repeat file = file:match '^(.*)/' until not file or #file <= #directory or not os.remove(file)
  end
  os.remove(directory)
end

-- Reads the log of the node that knows most of it as committed, and writes the files. -> the story; raises a sentence
local function write(asked, moments, path, directory, timeout)
  table.sort(asked.up, function(a, b) return a.applied > b.applied end)
  local c = assert(client.new(asked.up[1].via or asked.up[1].address, { timeout = math.max(timeout, 10000) }))
  local source, why = require 'tools.replay.past'.open { client = c }
  if not source then error(type(why) == 'table' and why.message or why, 0) end
  local ok, told = pcall(require 'tools.native.machine'.silently, require 'tools.incident.story'.make,
    { records = asked.records, ids = asked.ids, source = source, directory = directory, from = moments.from, to = moments.to })
  source:close()
  c:close()
  if not ok then error(told, 0) end
  if asked.learners > 0 then table.insert(told.notes, 'learners are not played, nor the requests that failed at them') end
  require 'tools.incident.script'.write(told, path, directory)
  return told
end

local function facts_of(told, asked, path, directory)
  local facts = { script = path, files = directory, began = told.began, ms = told.lasts, limit = told.limit, first = told.index + 1,
    last = told.last, commands = 0, failed = 0, silent = asked.silent, notes = told.notes, sums = told.sums, clocks_ms = 0,
    timeline = require 'tools.incident.script'.timeline(told) }
  for _, step in ipairs(told.steps) do
    local name = (step[2] == 'call' or step[2] == 'deploy') and (step[3].failed and 'failed' or 'commands')
    if name then facts[name] = facts[name] + 1 end
  end
  for _, record in pairs(asked.records) do facts.clocks_ms = math.max(facts.clocks_ms, math.ceil(record.doubt)) end
  return facts
end

local function print_text(facts, cli)
  local function say(format, ...) io.stdout:write(escape.line(format:format(...)), '\n') end
  say('%.1f s from %s on; not earlier, because %s', facts.ms / 1000, require 'tools.incident.script'.date(facts.began), facts.limit)
  local lines = facts.timeline
  for i, line in ipairs(lines) do
    if i <= LINES_MAX / 2 or i > #lines - LINES_MAX / 2 then say('%9.3f s  %s', line.at / 1000, line.what)
    elseif i == LINES_MAX / 2 + 1 then say('%11s  (%s more: the script has all)', '', cli.count(#lines - LINES_MAX, 'line')) end
  end
  say('%s of the log, %s that failed; nodes sent %s messages, and wrote %s times; their clocks are matched within %d ms',
    cli.count(facts.commands, 'request'), cli.thousands(facts.failed), cli.thousands(facts.sums.sent), cli.thousands(facts.sums.writes),
    facts.clocks_ms)
  for _, node in ipairs(facts.silent) do say('node %d gave no record: %s', node.id, node.why) end
  for _, note in ipairs(facts.notes) do say('note: %s', note) end
  say('wrote %s and %s; to play it: tidelock sim %s', facts.script, facts.files, require 'internal.shell'.quote(facts.script))
end

function incident.run(options, rest, cli)
  local path = rest[1] or 'incident.lua'
  if rest[2] or not path:find '[^/]%.lua$' then cli.stop(2, 'incident writes one file that ends in .lua, like: tidelock incident night.lua') end
  local directory = path:gsub('%.lua$', '.files')
  local moments = { from = moment_of(options, 'from', cli), to = moment_of(options, 'until', cli) }
  local timeout = options.timeout or 2000
  for _, name in ipairs { path, directory } do
    local there = io.open(name, 'rb')
    if there then
      there:close()
      cli.stop(6, name, ' is there already: give another name, or remove it')
    end
  end
  local asked, err = ask_all(options, timeout, cli)
  if not asked then return call.refused(options, err, cli, true) end
  local made, why = sys.private_directory(directory)
  if not made then cli.stop(1, why) end
  local ok, told = pcall(write, asked, moments, path, directory, timeout)
  if not ok then
    remove(directory)
    os.remove(path)
    cli.stop(1, tostring(told))
  end
  local facts = facts_of(told, asked, path, directory)
  if options.json then io.stdout:write(escape.json(wire.pack_json(wire.pack(facts))), '\n') else print_text(facts, cli) end
  return 0
end

return incident
