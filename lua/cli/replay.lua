-- cli/replay.lua: `log replay`: applies a node's log again, once with its own code and once with other code.
--
-- The log is read twice, because a cut can drop earlier entries: only at the end it is known which entries are valid. The last entries may
-- never have been committed; this node cannot tell.
local node, wire, machine, deploy, log = require 'tidelock.node', require 'tidelock.wire', require 'tools.native.machine',
  require 'internal.deploy', require 'cli.log'
local escape, findings, pair = require 'internal.escape', require 'cli.findings', require 'tools.native.pair'
local log_walk = require 'internal.log_walk'

local replay = {}

-- Names a record in a way that lasts while a running node packs and removes files.
local function place_of(number, file) return tonumber(file:sub(5), 16) * 2 ^ 22 + number end

-- Returns the place of the valid record for each index, and the targets of all SKIP entries: the index of an entry, and perhaps a part of it.
local function survey(dir, cli)
  local last, places, skips = 0, {}, {}
  local function record(number, file, _, index, _, _, kind, payload)
    places[index], last = place_of(number, file), index
    if kind == 'skip' then
      local ok, list = wire.unpack(payload)
      skips[index] = ok and list or nil
    end
    return true
  end
  local function frame(_, _, kind, first, end_index)
    if kind == 'cut' then
      for index = first, last do places[index], skips[index] = nil, nil end
      last = math.min(last, end_index)
    elseif kind == 'reset' then
      places, skips, last = {}, {}, end_index
    elseif kind == 'segment' then
      last = end_index
    end
    return true
  end
  local ok, walked = log_walk.run(dir, record, frame)
  if not ok then cli.stop(1, walked) end
  if last < walked.committed then
    cli.stop(1, ('%s: the log ends with entry %.0f, and file committed says that it had entry %.0f')
      :format(walked.place, last, walked.committed))
  end
  return places, skips, last
end

-- Returns a machine with the newest snapshot, or an empty one, and the index that it has applied.
local function begin(dir, cli)
  local snapshots, why = node.snapshots(dir)
  if not snapshots then cli.stop(1, why) end
  for _, snapshot in ipairs(snapshots) do
    if not snapshot.damaged then
      local m, wrong = machine.open(dir, snapshot.index)
      if not m then cli.stop(1, wrong) end
      return m, snapshot.index
    end
  end
  return machine.open(), 0
end

local function shown(ok, answer)
  if ok == nil then return '' end
  if ok then return wire.pack_json(answer) end
  local _, map = wire.unpack(answer)
  return ('%s: %s'):format(map.code, map.message or '')
end

local function show(options, index, kind, payload, ok, answer, other_ok, other_answer)
  local what = log.describe(kind, payload)
  if options.json then
    local with = other_answer and (',"with":%s,"with_ok":%s'):format(log.packed_json(other_answer), tostring(other_ok)) or ''
    io.stdout:write(('{"index":%.0f,"kind":"%s","what":%s,"ok":%s,"answer":%s%s}\n'):format(index, kind, log.json(what),
      tostring(ok == nil and 'null' or ok), answer and log.packed_json(answer) or 'null', with))
  elseif other_answer then
    io.stdout:write(('%6.0f  %s\n        was  %s\n        with %s\n'):format(index, log.line(what), log.line(shown(ok, answer)),
      log.line(shown(other_ok, other_answer))))
  else
    io.stdout:write(('%6.0f  %-8s %s%s\n'):format(index, kind, log.line(what), ok ~= nil and '  -> ' .. log.line(shown(ok, answer)) or ''))
  end
end

-- The kinds of entries that run the policy, or an operator's request. Their result is shown, and a failure of the policy, too.
local asked = { membership = true, observation = true }
local alarm

local function show_decision(options, m, index)
  local _, told = wire.unpack((m:membership()))
  local d = told.decision
  if d and d.index == index and not options.json then
    local changes = {}
    for i, c in ipairs(d.changes) do changes[i] = c[1] .. ' ' .. ('%.0f'):format(c[2]) .. (c[3] > 0 and (' with %.0f'):format(c[3]) or '') end
    io.stdout:write(('        decided by %s%s: %s: %s\n'):format(d.by, d.force and ' (forced)' or '', table.concat(changes, ', '),
      escape.line(d.why)))
  elseif d and d.index == index then
    io.stdout:write(('{"index":%.0f,"decision":%s}\n'):format(index, log.json(d)))
  end
  if told.alarm and told.alarm ~= alarm and not options.json then
    io.stdout:write(('        the policy %s failed: %s\n'):format(told.policy, escape.line(told.alarm)))
  end
  alarm = told.alarm
end

-- Calls each(index, kind, payload, record) with the valid entries after `applied`, until it returns why the replay cannot go on.
local function walk(dir, places, applied, cli, each)
  local stopped
  local ok, wrong = log_walk.run(dir, function(number, file, _, index, _, _, kind, payload, record)
    if places[index] ~= place_of(number, file) or index <= applied then return true end
    if index > applied + 1 then
      stopped = ('entries %.0f to %.0f are not here; if the node runs, it has given them back meanwhile: try again')
        :format(applied + 1, index - 1)
    else
      stopped, applied = each(index, kind, payload, record), index
    end
    return not stopped
  end, function() return true end)
  if not ok then cli.stop(1, wrong) end
  if stopped then cli.stop(1, stopped) end
end

local function note_skips(m, skips, applied)
  for index, skipped in pairs(skips) do
    if index > applied and skipped[1] > applied then m:note_skip(skipped[1], skipped[2]) end
  end
end

local function replay_alone(options, dir, cli)
  local places, skips, last = survey(dir, cli)
  local m, applied = begin(dir, cli)
  note_skips(m, skips, applied)
  walk(dir, places, applied, cli, function(index, kind, payload, record)
    local good, answer = m:apply_record(record)
    if good == nil and answer then return ('entry %.0f parks a node: %s'):format(index, answer) end
    show(options, index, kind, payload, good, answer)
    if asked[kind] then show_decision(options, m, index) end
    local broken = kind == 'noop' and m:status().broken_seal
    return broken and require 'tools.replay.past'.contradicts_seal(broken)
  end)
  cli.say(('entries %.0f to %.0f; those at the end may never have been committed'):format(applied + 1, last))
  return 0
end

local function replay_with(options, dir, cli)
  local other, why = deploy.build(options.with)
  if not other then cli.stop(1, cli.lines(why)) end
  local places, skips = survey(dir, cli)
  local m, applied = begin(dir, cli)
  local both, with, changed = pair.new(m, { bundle = other.bundle }), begin(dir, cli), 0
  note_skips(m, skips, applied)
  note_skips(with, skips, applied)
  both:join(with)
  local has_report = false
  local function show_difference(difference)
    local was, is = difference.findings[1].was, difference.findings[1].with
    changed = changed + 1
    has_report = has_report or findings.is_of_report(difference)
    show(options, difference.index, difference.kind, difference.payload, not was.failed, was.value, not is.failed, is.value)
  end
  local function apply(index, _, _, record)
    local _, stop, wrong = both:apply_all(record, show_difference)
    if stop == 'refused' then return ('%s cannot take over after entry %.0f: %s'):format(other.path, index, wrong) end
    if stop == 'other parked' then return ('entry %.0f parks a node with %s: %s'):format(index, other.path, wrong) end
    return stop and ('entry %.0f parks a node: %s'):format(index, wrong)
  end
  local refused = apply(applied, nil, nil, '')
  if refused then cli.stop(1, refused) end
  walk(dir, places, applied, cli, apply)
  if not both:has_code() then cli.stop(5, 'no mount ', other.mount, ' ever was in this log') end
  local rows, timers = findings.print_states(both, options.json, 'with', cli)
  if rows + timers > 0 then cli.say(('in the end, %s and %s would differ'):format(cli.count(rows, 'row'), cli.count(timers, 'timer'))) end
  if has_report then cli.say(findings.REPORTS_NOTE) end
  if both:counts().commands == 0 and applied > 0 then
    cli.say(('note: no command was tried, because none follows the newest snapshot (entry %.0f); try deploy --shadow'):format(applied))
  end
  cli.say(('%d of %d commands would have had another answer with %s'):format(changed, both:counts().commands, other.path))
  both:close()
  return changed > 0 and 1 or 0
end

function replay.run(options, dir, cli) return (options.with and replay_with or replay_alone)(options, dir, cli) end

return replay
