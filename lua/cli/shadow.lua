-- cli/shadow.lua: `deploy --shadow`: runs a new version beside the one in force, on the commands that the cluster commits.
--
-- Both versions run in this process (tools/native/pair.lua), on a copy of the state. The cluster is only read.
local call, deploy, report = require 'cli.call', require 'internal.deploy', require 'cli.shadow_report'
local machine, pair, past = require 'tools.native.machine', require 'tools.native.pair', require 'tools.replay.past'
local review, sys, wire = require 'internal.review', require 'tidelock.sys', require 'tidelock.wire'

local shadow = {}

local ASK_MS, POLL_S = 2000, 0.1 -- for one request; between two when the log has nothing new
local FULL_BYTES = 256 * 1024 -- after so many records, more are probably there
local TELL_S, TELL_TERMINAL_S = 10, 1
local LAST_S = 3 -- for the entries that were committed when it is told to end
local SILENT_S = 60 -- without an answer of any node
local NAMES_TOLD = 12

local function unpacked(bytes) return (select(2, wire.unpack(bytes))) end

local function names_text(names)
  table.sort(names)
  return table.concat(names, ', ', 1, math.min(#names, NAMES_TOLD))
    .. (#names > NAMES_TOLD and (' and %d more'):format(#names - NAMES_TOLD) or '')
end

-- Writes a line to standard error, over the line of progress on a terminal.
local function say(run, ...)
  if run.terminal then io.stderr:write '\r\27[K' end
  run.cli.say(...)
end

local function finish(run, ended, note, exit)
  run.ended, run.exit = ended, exit
  if note then run.report:note(note) end
end

-- --- the two machines ---

-- Says that the comparison begins. From here on, Ctrl-C ends the shadow with its report.
local function announce(run, in_force)
  local own, built = run.pair:own_maps(), run.built
  run.first, run.missed = run.pair:applied(), -run.pair:counts().alone -- what came before does not count
  sys.on_interrupt()
  say(run, ('%s: version %.0f runs beside version %.0f after entry %.0f; Ctrl-C ends it with its report'):format(built.mount,
    built.shape.version, in_force.version, run.pair:applied()))
  run.uncompared = own
  if own[1] then
    run.report:note(('rows of %s were not compared: only one version has such a map, or migrate may have changed their form'):format(
      names_text(own)))
  end
end

-- Gives the pair a copy of the real machine with the new version in force, if the mount still has the code that it had at first.
local function join(run)
  local both, built = run.pair, run.built
  local in_force = unpacked(both.real:info()).mounts[built.mount]
  if both.other then both.other:close() end
  both.other = nil
  if not in_force or run.hash and in_force.hash ~= run.hash then
    return finish(run, 'deploy', ('somebody %s, so the shadow ended with entry %.0f'):format(in_force
      and ('deployed version %.0f of %s'):format(in_force.version, built.mount) or 'removed ' .. built.mount, both:applied()), 6)
  end
  local other, why = both.real:through()
  if not other then return finish(run, 'failed', 'the state cannot be copied: ' .. why, 1) end
  both:join(other)
  run.source:prepare(other) -- if this fails, so does the next request for records
  local placed, _, refused = both:apply_all('', run.each)
  if not placed then return finish(run, 'failed', ('%s cannot take over: %s'):format(built.path, refused), 1) end
  if run.hash then say(run, ('the shadow begins anew after entry %.0f'):format(both:applied())) else announce(run, in_force) end
  run.hash = in_force.hash
end

local function take_difference(run, difference)
  local group = run.report:add(difference)
  if group and group.how then say(run, ('entry %.0f: %s: %s'):format(difference.index, group.name, group.how)) end
end

-- Works on run.records for a moment.
local function apply(run)
  local both = run.pair
  local stop, from = machine.silently(both.apply, both, run.records, run.each, run.from)
  if stop == 'done' then run.records, run.from = '', 0
  elseif stop == 'more' or stop == 'alone' then run.from = from
  elseif stop == 'other parked' then
    finish(run, 'failed', ('with %s, a node parks at entry %.0f: %s'):format(run.built.path, both:applied(), from), 1)
  else finish(run, 'failed', ('entry %.0f cannot be applied: %s'):format(both:applied() + 1, from), 1) end
  if stop == 'alone' then machine.silently(join, run) end
end

-- Takes the newest state of the cluster. -> true; nil, why
local function load(run)
  local reach, why = run.source:reach()
  if not reach then return nil, why end
  local real, wrong = run.source:machine_at(reach.last)
  if not real then return nil, wrong end
  if run.pair then
    run.missed = run.missed + reach.last - run.pair:applied()
    run.pair:replace_real(real)
  else run.pair, run.first = pair.new(real, { shadow = true, bundle = run.built.bundle }), reach.last end
  run.committed = reach.last
  apply(run)
  return true
end

-- --- following the log ---

local function leave_node(client)
  client:close()
  client.at = client.at % #client.list + 1
end

-- Deals with a request for records that failed: the nodes may be electing a leader, or have dropped these entries.
local function recover(run, why)
  local reach = run.source:reach()
  if reach and reach.first > run.pair:applied() and load(run) then
    return say(run, ('the nodes had dropped entries up to %.0f before the shadow read them'):format(reach.first))
  end
  local err = run.source:error()
  if err and err.code == 'DENIED' then return finish(run, 'failed', why, 7) end
  if not run.silent_since then say(run, 'the log cannot be read: ', why, '; trying again') end
  run.silent_since = run.silent_since or sys.now()
  if sys.now() - run.silent_since > run.patience then finish(run, 'failed', 'the log cannot be read: ' .. why, 3) end
  leave_node(run.client)
  sys.sleep(POLL_S)
end

-- Asks a leader how far the log is committed. If the node at hand lags behind that, the client leaves it.
local function look_ahead(run)
  local _, _, index = run.client:raw('tidelock.code', wire.pack {}, { query = true, read = 'linearizable' }, true)
  if not index or run.starved and run.committed > run.pair:applied() then leave_node(run.client) end
  run.committed, run.starved = math.max(run.committed, index or 0), true
  return index ~= nil
end

-- Fetches records, or works on those that are there. -> whether the log had nothing more for now
local function step(run)
  if run.records == '' then
    local records, last = run.source:records(run.pair:applied() + 1, 0)
    if not records then return recover(run, last) end
    run.records, run.silent_since, run.committed = records, nil, math.max(run.committed, last)
    run.starved, run.short = run.starved and records == '', #records < FULL_BYTES
  end
  apply(run)
  return run.short and run.records == ''
end

local function tell_progress(run)
  local cli, behind = run.cli, math.max(0, run.committed - run.pair:applied())
  local line = ('%s commands, %s differ; %s; %.0f s left'):format(cli.thousands(run.pair:counts().commands),
    cli.thousands(run.report.differences + run.report.consequences),
    behind > 0 and ('%s entries behind the cluster'):format(cli.thousands(behind)) or 'not behind the cluster',
    math.max(0, run.ends - sys.now()))
  if run.terminal then io.stderr:write('\r\27[K', line) else cli.say(line) end
end

local function follow(run)
  local looked, told = sys.now(), sys.now()
  while not run.ended and sys.now() < run.ends and not sys.interrupted() do
    if step(run) then sys.sleep(math.max(0, math.min(POLL_S, run.ends - sys.now()))) end
    if sys.now() - looked >= TELL_TERMINAL_S and not run.ended then
      look_ahead(run)
      looked = sys.now()
      if run.terminal or looked - told >= TELL_S then
        tell_progress(run)
        told = looked
      end
    end
  end
  if run.ended then return end
  local ended, knows = sys.interrupted() and 'interrupt' or 'time', look_ahead(run)
  local goal, ends = run.committed, sys.now() + LAST_S
  while not run.ended and run.pair:applied() < goal and sys.now() < ends do
    if step(run) and run.pair:applied() < goal then sys.sleep(POLL_S) end
  end
  if run.ended then return end
  run.committed = goal -- later entries came after the end
  if not run.hash then finish(run, ended, 'nothing was compared: a deploy was in progress all the time; try again after it', 3)
  elseif knows then finish(run, ended)
  else finish(run, ended, 'no leader answered in the end: later entries may be missing', 3) end
end

-- --- the command ---

local function conclude(run, options)
  local both, built, cli, told = run.pair, run.built, run.cli, run.report
  local counts, uncalled = both:counts(), {}
  local facts = { mount = built.mount, version = built.shape.version, first = run.first + 1, last = both:applied(), commands = counts.commands,
    behind = run.ended ~= 'deploy' and math.max(0, run.committed - both:applied()) or 0, missed = run.missed + counts.alone, ended = run.ended,
    uncompared_maps = run.uncompared, review = run.review }
  told:take_costs(both:costs(), unpacked(both.real:info()).limits.budget)
  for name in pairs(built.shape.commands or {}) do
    if not told.calls[built.mount .. '.' .. name] then uncalled[#uncalled + 1] = built.mount .. '.' .. name end
  end
  if uncalled[1] then told:note('not called meanwhile, unless in a batch or by a service: ' .. names_text(uncalled)) end
  if facts.missed > 0 then
    told:note(report.not_compared(facts.missed, cli) .. ' in between: a deploy was in progress, or the nodes had dropped entries')
  end
  if facts.behind > 0 and run.ended ~= 'failed' then
    told:note(report.not_compared(facts.behind, cli) .. ' in the end: the shadow was behind (see --eager)')
  end
  if run.terminal then io.stderr:write '\r\27[K' end
  if options.json then told:print_json(facts) else told:print(facts, cli) end
  both:close()
  return told.differences + told.consequences > 0 and 1 or run.exit or facts.missed + facts.behind + #run.uncompared > 0 and 3 or 0
end

--- Runs the shadow, and prints its report.
---@param seconds number
---@param built table of internal/deploy.lua
---@return integer exit
function shadow.run(options, seconds, built, cli)
  local patience = (options.timeout or SILENT_S * 1000) / 1000
  local client = call.client(options, cli, patience * 1000)
  local before, err = deploy.before(client, built, options['local-tzdata'])
  if built.kept_rules then cli.say('note: ', built.kept_rules) end
  if not before then return call.refused(options, err, cli, true) end
  if before.hash == '' then cli.stop(5, 'there is no mount ', built.mount, ' to run beside; name one, like kv=', built.path) end
  if before.shape and before.shape.name == built.shape.name and before.shape.version >= built.shape.version and before.hash ~= built.hash then
    cli.say(('note: %s is version %.0f; a deploy needs a higher one than that'):format(built.mount, before.shape.version))
  end
  local too_early = require 'internal.runtime_switch'.refusal(client)
  if too_early then
    too_early.message = too_early.message .. '. To try the new rules now, run tidelock rehearse on a backup'
    return call.refused(options, too_early, cli)
  end
  local reviewed = review.of(client, before, built)
  reviewed:print(cli.say)
  local run = { cli = cli, client = client, built = built, report = report.new(), records = '', from = 0, missed = 0, patience = patience,
    terminal = sys.isatty(2), uncompared = {}, review = reviewed:value() }
  function run.each(difference) take_difference(run, difference) end
  if not options.eager and not sys.yield_cpu() then cli.say 'note: this process cannot lower its priority, so it competes for the CPU' end
  local loaded, why
  run.source, why, err = past.open { client = client }
  if run.source then
    loaded, why = load(run)
    err = run.source:error()
  end
  if not loaded then cli.stop(err and call.exit_code(err, true) or 1, why) end
  if run.ended then cli.stop(run.exit, run.report.notes[1]) end
  if not run.hash then cli.say 'a deploy is in progress: the shadow begins after it' end
  client.timeout, client.notice, run.ends = math.min(ASK_MS, client.timeout), nil, sys.now() + seconds
  follow(run)
  return conclude(run, options)
end

return shadow
