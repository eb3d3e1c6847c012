-- cli/replay_without.lua: `log replay --without INDEX`: says what would differ if one command had never come.
local call, findings, log = require 'cli.call', require 'cli.findings', require 'cli.log'
local machine, pair, past = require 'tools.native.machine', require 'tools.native.pair', require 'tools.replay.past'
local wire = require 'tidelock.wire'

local without = {}

local ASK_MS = 10000

local function open(options, dir, cli)
  local source, why, err = past.open(dir and { data = dir } or { client = call.client(options, cli, ASK_MS), tell = call.noter(options, cli) })
  if not source then cli.stop(err and call.exit_code(err, true) or 1, why) end
  -- Returns the results of a method of the source, or ends the command with its error.
  local function must(value, ...)
    if value then return value, ... end
    cli.stop(source:error() and call.exit_code(source:error(), true) or 1, (...))
  end
  return source, must
end

local function show(options, difference)
  local what, finding = log.describe(difference.kind, difference.payload), difference.findings[1]
  if options.json then
    io.stdout:write(('{"index":%.0f,"kind":"%s","what":%s,%s\n'):format(difference.index, difference.kind, log.json(what),
      findings.json(finding, 'without'):sub(2)))
  else
    io.stdout:write(('%6.0f  %s\n'):format(difference.index, log.line(what)), findings.text(finding, '        ', 'without', true))
  end
end

-- Makes a pair with the state before the entry `index`.
local function begin(source, must, index)
  local real = must(source:machine_at(index - 1))
  local other = must(real:through())
  must(source:prepare(other))
  local both = pair.new(real, { without = index })
  both:join(other)
  return both
end

-- Applies the entries up to `last`, or a few more. -> how many answers differ, and whether a worker's report is among them
local function apply(both, source, must, last, options, cli)
  local changed, has_report = 0, false
  while both:applied() < last do
    local records = must(source:records(both:applied() + 1, ASK_MS))
    if records == '' then cli.stop(3, ('entry %.0f did not come from the node; try again'):format(both:applied() + 1)) end
    local done, stop, why = machine.silently(both.apply_all, both, records, function(difference)
      changed = changed + 1
      has_report = has_report or findings.is_of_report(difference)
      show(options, difference)
    end)
    if stop == 'other parked' then cli.stop(1, ('without it, a node parks at entry %.0f: '):format(both:applied()), why) end
    if not done then cli.stop(1, ('entry %.0f cannot be applied: '):format(both:applied() + 1), why) end
  end
  return changed, has_report
end

local function mounts_of(m) return select(2, wire.unpack(m:info())).mounts end
local function code_side(code) return code and { value = wire.pack(('%s %.0f'):format(code.module, code.version)) } end

-- Prints the mounts whose code differs in the end: a later deploy may fail in one state alone. -> how many
local function print_code(both, options)
  local was, with, mounts = mounts_of(both.real), mounts_of(both.other), {}
  for mount, code in pairs(was) do mounts[#mounts + 1] = code.hash ~= (with[mount] or {}).hash and mount or nil end
  for mount in pairs(with) do mounts[#mounts + 1] = not was[mount] and mount or nil end
  table.sort(mounts)
  for _, mount in ipairs(mounts) do
    local finding = { what = 'code', mount = mount, was = code_side(was[mount]), with = code_side(with[mount]) }
    io.stdout:write(options.json and findings.json(finding, 'without') .. '\n' or findings.text(finding, '', 'without'))
  end
  return #mounts
end

-- dir: a node's directory; nil: ask the cluster
function without.run(options, dir, cli)
  local index = cli.number(options, 'without', 1, 2 ^ 53)
  local source, must = open(options, dir, cli)
  local reach = must(source:reach())
  if index > reach.last then cli.stop(5, ('there is no entry %.0f: the last committed one is %.0f'):format(index, reach.last)) end
  if index <= reach.first and reach.first > 1 then
    cli.stop(5, ('entry %.0f is too long ago: the earliest that can be left out is %.0f (tidelock help debugging)')
      :format(index, reach.first + 1))
  end
  local kind, payload = pair.first_entry((must(source:records(index, ASK_MS))))
  if kind ~= 'command' and kind ~= 'batch' then
    cli.stop(2, ('entry %.0f is of the kind %s: name a command or a batch (tidelock why finds the one that changed a row)'):format(index, kind))
  end
  if not options.json then cli.say(('without entry %.0f: '):format(index), log.cut(log.describe(kind, payload))) end
  local both = begin(source, must, index)
  local changed, has_report = apply(both, source, must, reach.last, options, cli)
  local mounts = print_code(both, options)
  local rows, timers = findings.print_states(both, options.json, 'without', cli)
  local counts = both:counts()
  if has_report then cli.say(findings.REPORTS_NOTE) end
  if counts.left_out > 1 then cli.say('note: its client sent it ', cli.count(counts.left_out, 'time'), ' in a session; all are left out') end
  cli.say(('%.0f of %.0f later commands would have had another answer; after entry %.0f, %s%s and %s would differ'):format(changed,
    counts.commands, both:applied(), mounts > 0 and ('the code of %s, '):format(cli.count(mounts, 'mount')) or '', cli.count(rows, 'row'),
    cli.count(timers, 'timer')))
  both:close()
  source:close()
  return changed + mounts + rows + timers > 0 and 1 or 0
end

return without
