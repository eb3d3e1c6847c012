-- cli/log.lua: reads a node's log.
local escape, node, wire = require 'internal.escape', require 'tidelock.node', require 'tidelock.wire'
local log_walk, common = require 'internal.log_walk', require 'cli.common_options'

local log = {}

-- The kinds of entries that hold a single value, which is shown as it is.
local whole = { batch = true, configuration = true, membership = true, observation = true, runtime = true, limit = true, skip = true,
  session = true, failed_timer = true, pending_timer = true }

-- Names the end user who sent an entry. at: the place of the ticket among its values
local function end_user_of(payload, at)
  local ok, ticket = wire.unpack(payload:find('|', 1, true) and require 'tools.packed'.values(payload)[at] or '')
  if not ok or type(ticket) ~= 'table' or not tostring(ticket[4]):find('|', 1, true) then return '' end
  return (' by %s%s'):format(ticket[4], ticket[6] and ' ' .. (wire.pack_json(wire.pack(ticket[6])) or '?') or '')
end

function log.describe(kind, payload)
  if kind == 'command' then
    local head = payload:byte(1)
    local skip = head >= 0xA0 and head < 0xC0 and 1 + head - 0xA0 or head == 0xD9 and 2 + payload:byte(2) or nil
    if skip then
      local ok, name = wire.unpack(payload:sub(1, skip))
      return (ok and name or '?') .. ' ' .. (wire.pack_json(payload:sub(skip + 1)) or '?') .. end_user_of(payload, 3)
    end
  elseif whole[kind] then return (wire.pack_json(payload) or '?') .. (kind == 'batch' and end_user_of(payload, 2) or '')
  elseif kind == 'deploy' then
    local ok, facts, bundle = wire.unpack_first(payload)
    return ok and wire.pack_json(wire.pack(facts)) .. ' ' .. #bundle .. ' bytes of code' or '?'
  elseif kind == 'import' then
    local batch = wire.parts(payload)
    return batch and batch[5] and ('%s, %d records'):format(select(2, wire.unpack(batch[1])), #wire.parts(batch[5])) or '?'
  elseif kind == 'noop' and payload ~= '' then return ('seal of entry %.0f'):format(tonumber((select(2, wire.unpack_first(payload)))) or 0)
  elseif kind == 'migrate' then return (select(2, wire.unpack(payload)))
  elseif kind == 'bundle' then return #payload .. ' bytes of code' end
  return ''
end

function log.cut(text) return #text > 160 and text:sub(1, 157) .. '...' or text end

--- Returns a text as the part of a line: short, and without control characters.
function log.line(text) return escape.line(log.cut(text)) end

--- Returns the JSON of a packed value, or of a Lua value, without control characters.
function log.packed_json(packed) return escape.json(wire.pack_json(packed)) end
function log.json(value) return log.packed_json(wire.pack(value)) end

-- Reads all files, and prints the entries if `what` is 'cat'. -> { wrong: a sentence, damaged: the kind of file, if a node may repair it,
-- torn: the place of an incomplete last write, lines: of the report }
local function walk(dir, what, options)
  local records, frames, ends = 0, 0, nil
  local function record(file, offset, index, term, stamp, kind, payload)
    records, ends = records + 1, index
    if what == 'cat' and options.json then
      io.stdout:write(('{"index":%.0f,"term":%.0f,"stamp":%.0f,"kind":"%s","file":"%s","offset":%.0f,"payload":%s}\n')
        :format(index, term, stamp, kind, file, offset, log.json(log.describe(kind, payload))))
    elseif what == 'cat' then
      io.stdout:write(('%6.0f  term %-3.0f %-13.0f %-13s %s\n'):format(index, term, stamp, kind,
        log.line(log.describe(kind, payload))))
    end
    return true
  end
  local base
  local function tell(...)
    if what == 'cat' and not options.json then io.stdout:write('        ', string.format(...), '\n') end
  end
  local function frame(_, _, kind, first, last)
    if kind == 'segment' then
      if not base and last > 0 then tell('base: the log begins after entry %.0f', last) end
      base, ends = base or last, last
      return true
    end
    frames = frames + 1
    if kind == 'gone' then
      local text = ('the node has compacted entries %.0f to %.0f meanwhile'):format(first, last)
      if options.json then require 'cli.cli'.say('note: ', text) else tell('gone: %s', text) end
    elseif kind == 'cut' then
      tell('cut: entries from %.0f on were dropped, the log ended at %.0f', first, last)
      base, ends = math.min(base, last), first - 1
    elseif kind == 'reset' then
      tell('reset: all entries were dropped for a snapshot, the log continues after %.0f', last)
      base, ends = last, last
    end
    return true
  end
  local ok, walked, reason
  if what == 'cat' then
    ok, walked, reason = log_walk.run(dir, function(_, ...) return record(...) end, frame)
  else
    ok, walked, reason = node.walk_log(dir, record, frame)
  end
  if not ok then return { wrong = walked, damaged = reason ~= 'empty' and reason } end
  if (ends or 0) < walked.committed then
    return { damaged = 'log', wrong = ('%s: the log ends with entry %.0f, and file committed says that it had entry %.0f')
      :format(walked.place, ends or 0, walked.committed) }
  end
  local snapshots, why = node.snapshots(dir)
  if what == 'cat' and snapshots and snapshots[#snapshots] and snapshots[#snapshots].damaged then -- a running node may have just removed it
    snapshots, why = node.snapshots(dir)
  end
  if not snapshots then return { wrong = why } end
  for _, snapshot in ipairs(snapshots) do
    tell('snapshot: %s holds the state at entry %.0f, %.0f bytes%s', snapshot.file, snapshot.index, snapshot.bytes,
      snapshot.damaged and '; it is damaged: ' .. snapshot.damaged or '')
  end
  local newest, wrong = snapshots[1] and snapshots[1].index or 0, nil
  for _, snapshot in ipairs(snapshots) do wrong = wrong or snapshot.damaged end
  if not wrong and (base or 0) > newest then
    wrong = ('the log begins after entry %.0f, but the newest snapshot here ends with entry %.0f: the entries between them are gone')
      :format(base, newest)
  end
  if walked.bad_identity then wrong = wrong or 'file identity: one of its two copies is damaged' end
  local damaged = wrong and 'other'
  local lines = { ('%d entries in %d frames, all intact; term %.0f, voted for %.0f; up to entry %.0f')
    :format(records, frames, walked.term, walked.voted, ends or 0) }
  if walked.unbegun then lines[1] = 'no log yet: the first start of a node in this directory makes it' end
  if walked.unbegun and walked.restored and newest == 0 then
    wrong = 'tidelock restore or recover made this directory, and its snapshot is gone: put the file snapshot-* back, or restore again'
  end
  if #snapshots > 0 then lines[2] = ('%d snapshots, all intact; the newest holds the state at entry %.0f'):format(#snapshots, newest) end
  if walked.bad_note then
    lines[#lines + 1] = 'file committed is damaged, so nothing shows whether the log has lost its last writes; '
      .. 'a node starts without that file, and writes it again'
  end
  return { wrong = wrong, damaged = damaged, torn = walked.torn and walked.place, lines = lines }
end

-- A running node writes and removes files while they are read, and that can look like damage. Damage stays where it is: so a finding
-- counts when the next walk has the same one. -> { wrong } or { report }
local function verify(dir)
  local before = {}
  for _ = 1, log_walk.WALKS_MAX do
    local found = walk(dir, 'verify', {})
    if found.wrong and found.wrong == before.wrong then return found end
    if not found.wrong and (not found.torn or before.torn) then
      if found.torn and found.torn == before.torn then
        found.lines[1] = ('%s; %s: the last write is incomplete: a crash interrupted it before it was acknowledged, or it was damaged since')
          :format(found.lines[1], found.torn)
      end
      local foreign = node.foreign_files(dir)
      if foreign ~= '' then found.lines[#found.lines + 1] = 'foreign files, which a node ignores: ' .. escape.line(foreign) end
      return { report = table.concat(found.lines, '\n') .. '\n' }
    end
    before = { wrong = found.wrong, torn = found.torn or before.torn }
  end
  return { wrong = 'the files change faster than they can be read, so nothing was verified: try again under less load, or stop the node' }
end

-- Says how far a damaged log is intact, as status and recover count: behind damaged headers, too, and with the snapshot and the file fetched.
local function tell_intact(dir, cli)
  local newest = (node.snapshots(dir) or {})[1]
  local upto, last = node.whole_up_to(dir, newest and not newest.damaged and newest.index or 0)
  if not upto then return end
  cli.say(('the log is intact up to entry %.0f'):format(upto), last > upto and (', and has had entries up to %.0f'):format(last) or '')
end

-- Says what is wrong, and what to do about damage that a node may repair. Other errors include their advice.
local function tell_wrong(found, dir, cli)
  cli.say('tidelock: ', found.wrong)
  if found.damaged == 'log' then tell_intact(dir, cli) end
  if not found.damaged then return end
  cli.say('keep this directory; a node repairs most damage when it starts while the other members run (tidelock help repair)')
  cli.say('if the node still runs, its memory may hold the only intact copy: run tidelock backup FILE first, and tidelock snapshot '
    .. '--to H:P for each damaged node. Then restart one node at a time, with tidelock status --wait after each')
end

local command = {
  describe = log.describe, cut = log.cut, line = log.line, json = log.json, packed_json = log.packed_json,
  summary = "print, verify or replay a node's log", part = 'Operate', pages = 'repair trials',
  forms = {
    { 'tidelock log cat DIR', 'print its entries, one a line, and the snapshots beside it' },
    { 'tidelock log verify DIR', 'check every checksum and number, of the snapshots too; exit 1 with file and offset if something is damaged' },
    { 'tidelock log replay DIR', 'apply the entries after the newest snapshot again, and print their answers' },
    { 'tidelock log replay [DIR] --without INDEX', [[say what would differ if that command had never come; without DIR, read the running
      cluster's log]] },
  },
  examples = {
    { 'tidelock new --from kv_v2', 'copy the examples used below' },
    { 'tidelock log replay data1 --with kv=examples/kv_v2.lua', 'compare a new version with the deployed one' },
    { 'tidelock log replay --without 4711', 'show what entry 4711 has caused' },
  },
  paragraphs = { 'The node of DIR may run meanwhile.' },
  options = {
    { '--with [MOUNT=]FILE', [[replay: applies the entries with this code in place of the mount's, too, and prints the commands whose answers
      differ, then the rows and timers that differ in the end; exit 1 if any answers differ]], many = true, once = true },
    { '--without INDEX', [[replay: applies the later entries without this command or batch, too, and prints the answers, rows, timers and code
      that differ; exit 1 if there are any, 5 if the archive does not reach that far]], many = true, once = true },
    common.to 'with --without: nodes to ask',
    { '--json', 'cat, replay: print entries and answers whole, one JSON object a line' },
  },
  run = function(options, words, cli)
    local what, dir = words[1], words[2]
    for _, name in ipairs { 'with', 'without' } do
      if options[name] and options[name][2] then cli.stop(2, 'a replay tries one change: give --', name, ' once') end
      options[name] = options[name] and options[name][1]
    end
    if options.without and (what ~= 'replay' or words[3] or options.with or dir and options.to) or options.to and not options.without then
      cli.stop(2, 'log replay DIR --without INDEX, or log replay --without INDEX [--to H:P,...]; --with is a replay of its own')
    end
    if options.without then return require('cli.replay_without').run(options, dir, cli) end
    if what == 'replay' and dir and not words[3] then return require('cli.replay').run(options, dir, cli) end
    if (what ~= 'cat' and what ~= 'verify') or not dir or words[3] or options.with then
      cli.stop(2, 'log cat DIR, log verify DIR, or log replay DIR [--with FILE]')
    end
    local found = what == 'verify' and verify(dir) or walk(dir, what, options)
    if found.wrong then tell_wrong(found, dir, cli) elseif what == 'verify' then io.stdout:write(found.report) end
    return found.wrong and 1 or 0
  end,
}

return command
