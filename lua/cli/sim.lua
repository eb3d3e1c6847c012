-- cli/sim.lua: the simulator: runs seeds of a service, a script on virtual time, or a scenario of a few cores.
local node, sys, wire, reasons = require 'tidelock.node', require 'tidelock.sys', require 'tidelock.wire', require 'internal.reasons'
local sim, shrink, swarm = require 'tidelock.sim', require 'tools.test.shrink', require 'tools.native.swarm'
local calls, check, sim_script = require 'cli.sim_calls', require 'cli.check', require 'cli.sim_script'
local deploy, shell = require 'internal.deploy', require 'internal.shell'
local examples, modules = require 'tools.test.examples', require 'cli.modules'
local project, lint_service = require 'internal.project', require 'tools.check.service'

local SEEDS = { 1, 100 }
local EACH_S, EACH_LINE_S = 1, 5 -- seconds between two progress messages: on a terminal, elsewhere

local thousands = require 'cli.cli'.thousands

-- --- scenarios ---------------------------------------------------------------------------------------------------------------------

local function play_text(file, cli)
  local ok, output, why, kind = require('tools.sim.scenario').run(file)
  io.stdout:write(output)
  if not ok then cli.stop(kind == 'input' and 78 or 1, cli.lines(why)) end
  return 0
end

-- --- options -----------------------------------------------------------------------------------------------------------------------

local function seeds_of(options, cli)
  if options.seed and options.seeds then cli.stop(2, '--seed is one, --seeds are many: say one of them') end
  if options.seed then
    local seed = cli.number(options, 'seed', 0, 2^53 - 1)
    return { seed, seed }
  end
  if not options.seeds then return SEEDS end
  local first, last = sim_script.range(options.seeds)
  if not first then cli.stop(2, '--seeds ', options.seeds, ': wants A..B, like 1..1000') end
  return { first, last }
end

-- Returns how many processes run seeds.
local function jobs_of(options, cli)
  local from_environment = { jobs = (os.getenv 'TIDELOCK_JOBS' or ''):match '.+' }
  if not options.jobs and from_environment.jobs and not from_environment.jobs:find '^[1-9]%d*$' then
    cli.stop(2, 'TIDELOCK_JOBS is not a positive integer; correct or unset it')
  end
  return cli.number(options.jobs and options or from_environment, 'jobs', 1, 256) or sys.cores()
end

-- why: what the file is, or why it is not a service.
local function not_for_this(options, names, cli, exit, why)
  for _, name in ipairs(names) do
    if options[name] then cli.stop(exit, cli.lines(why .. '\n(--'), name, ' is for a ', name == 'html' and 'script' or 'service', ')') end
  end
end

local function faults_of(options, cli)
  if not options.faults then return nil end
  if options.faults == 'none' then return {} end
  local known, list = {}, {}
  for _, name in ipairs(sim.faults()) do known[name] = true end
  for name in (options.faults .. ','):gmatch('([^,]*),') do
    if not known[name] then
      cli.stop(2, "--faults: there is no fault '", name, "'; there are ", table.concat(sim.faults(), ' '), '; or none, alone')
    end
    list[#list + 1] = name
  end
  return list
end

-- Runs a file that is not a service as a script on virtual time; `why` says why it is not a service.
local function run_script(file, why, options, cli)
  local source, unreadable = sim_script.read(file)
  if not source then cli.stop(78, unreadable) end
  local script = { source = source, name = file, args = {}, seed = cli.number(options, 'seed', 0, 2^53 - 1),
    nodes = cli.number(options, 'nodes', 1, 7), trace = options.trace, html = options.html }
  local code, failed
  if options.seeds then
    local seeds = seeds_of(options, cli)
    code, failed = sim_script.seeds(script, seeds[1], seeds[2], jobs_of(options, cli))
  else code, failed = sim_script.once(script) end
  if code == 'service' then cli.stop(78, cli.lines(why)) end
  if failed then
    local has_run = require 'tidelock.node'.parse(source) ~= nil
    cli.stop(has_run and code or 78, cli.lines(failed))
  end
  return code
end

-- --- results ------------------------------------------------------------------------------------------------------------------------

local function struck_text(struck)
  local parts, all = {}, 0
  for _, name in ipairs(sim.faults()) do
    if struck[name] then
      parts[#parts + 1] = name .. ' ' .. struck[name]
      all = all + struck[name]
    end
  end
  return all == 0 and 'no fault struck' or ('%s faults struck: %s'):format(thousands(all), table.concat(parts, ', '))
end

local function summary(sums, seconds)
  return ('%s seed%s, %s simulated seconds (%.0f a second), %s events; commands and queries: %s ok, %s refused, %s unknown; %s'):format(
    thousands(sums.seeds), sums.seeds == 1 and '' or 's', thousands(sums.ms / 1000), sums.ms / 1000 / math.max(seconds, 0.001),
    thousands(sums.events), thousands(sums.ok), thousands(sums.refused), thousands(sums.unknown), struck_text(sums.struck))
    .. (sums.ok == 0 and sums.refusal and '\nno answer was ok; the first refusal: ' .. sums.refusal or '')
    .. '\n' .. calls.text(sums.calls) .. (sums.work and require 'tools.sim.work_summary'.text(sums.work) or '')
    .. (sums.hooks and require 'tools.sim.hooks'.text(sums.hooks) or '')
end

-- Returns the command line that repeats the seed.
local function again(file, others, seed, options)
  local words = { shell.quote(file) }
  for i, other in ipairs(others) do words[i + 1] = shell.quote(other) end
  return ('tidelock sim %s --seed %.0f%s%s'):format(table.concat(words, ' '), seed, options.nodes and ' --nodes ' .. options.nodes or '',
    options.faults and ' --faults ' .. options.faults or '') .. (options.zones and ' --zones ' .. shell.quote(options.zones) or '')
    .. (options['call-all'] and ' --call-all' or '')
end

-- Returns the path by which a script in `directory` ('', or it ends in /) names a file.
local function named_from(directory, file)
  if file:sub(1, #directory) == directory then return file:sub(#directory + 1) end
  return file:sub(1, 1) == '/' and file or (sys.cwd() or '') .. '/' .. file
end

-- Writes a script into `directory`. make(names): its text, for a script that names the files thus. -> its path; nil, why
local function write_into(directory, files, ending, make)
  local path, names = ('%s%s.%s.lua'):format(directory, files[1]:match('[^/]*$'):gsub('%.lua$', ''), ending), {}
  for i, file in ipairs(files) do names[i] = named_from(directory, file) end
  local out, why = io.open(path, 'w')
  if not out then return nil, why end
  local written, bad = out:write(make(names))
  local closed, late = out:close()
  if written and closed then return path end
  os.remove(path)
  return nil, path .. ': ' .. (bad or late)
end

-- Writes FILE.ENDING.lua beside the service, the first of `files`. If that place takes no file, writes it to a temporary directory. -> its path
local function write_script(files, ending, make, cli)
  local path, why = write_into(files[1]:match '^.*/' or '', files, ending, make)
  if path then return path end
  local directory, missing = sys.tmpdir()
  if not directory then cli.stop(1, cli.lines(why .. '\n' .. missing)) end
  cli.say('note: ', why, '; the script is in ', directory)
  path, why = write_into(directory .. '/', files, ending, make)
  return path or cli.stop(1, cli.lines(why))
end

-- Writes a short script of a failing seed. -> the script, its path
local function shrink_seed(file, others, report, progress, cli)
  local bundles = {}
  for i, other in ipairs(others) do bundles[i] = assert(node.bundle('', other, 'any')) end
  local small = shrink.run(assert(node.bundle('', file, 'any')), bundles, report, progress)
  local function make(names) return shrink.scenario(small, names[1], { unpack(names, 2) }) end
  return small, write_script({ file, unpack(others) }, ('seed%.0f'):format(report.seed), make, cli)
end

local function print_shrunk(small, path)
  local words = {}
  for i, strike in ipairs(small.strikes) do words[i] = shrink.describe(strike) end
  io.stdout:write(('shrunk to %d strike%s%s on %d node%s: %s\n'):format(#words, #words == 1 and '' or 's',
    small.requests and (' and %d command%s'):format(#small.requests, #small.requests == 1 and '' or 's') or '',
    small.nodes, small.nodes == 1 and '' or 's', #words == 0 and 'no fault is needed' or table.concat(words, '; ')))
  io.stdout:write('tidelock sim ', shell.quote(path), '\n')
end

local function print_json(sums, seconds, wrong, report, line, small, path)
  local out = { calls = calls.plain(sums.calls), work = sums.work, hooks = sums.hooks, wrong = #wrong > 0 and wrong or nil,
     seeds = sums.seeds, ms = sums.ms, events = sums.events, ok = sums.ok, refused = sums.refused, unknown = sums.unknown,
    struck = next(sums.struck) and sums.struck or nil, seconds = seconds }
  if report then
    out.seed, out.failed, out.phase, out.at, out.again = report.seed, report.failed, report.phase, report.at, line
    if small then
      out.scenario, out.strikes = path, {}
      for i, strike in ipairs(small.strikes) do out.strikes[i] = shrink.describe(strike) end
    end
  end
  io.stdout:write(wire.pack_json(wire.pack(out)), '\n')
end

-- --- seeds of a service ---------------------------------------------------------------------------------------------------------------

-- Looks through the service. -> the files of services that it calls, named on the command line or found beside it; what lint finds in it;
-- and what it finds in each named service
local function look(file, named)
  local list = { { bundle = assert(node.bundle('', file)), path = file } }
  for i, other in ipairs(named) do list[i + 1] = { bundle = node.bundle('', other), path = other } end
  local found, beside = project.look(list)
  local others = {}
  for i, other in ipairs(named) do others[i] = other end
  for _, other in ipairs(beside) do others[#others + 1] = other end
  return others, found[1], found
end

-- Returns what is wrong with the service beside the seed that failed, and notes. No more calls are made for a seed that is looked at.
-- findings: a list for each service that clients call
local function judge(findings, sums, one_seed, strict, example_calls)
  local found = { is = findings[1].is }
  for _, of_service in ipairs(findings) do
    if not one_seed then calls.try(of_service, strict, example_calls, sums.work) end
    for _, one in ipairs(of_service) do found[#found + 1] = one end
  end
  if not one_seed then return calls.add_tolerated(sums.calls, found.is, calls.judge(sums.calls, found)) end
  local wrong = {}
  for i, one in ipairs(found) do wrong[i] = lint_service.text(one) end
  return wrong, {}
end

-- Prints the result in words.
local function print_result(file, called, sums, seconds, wrong, notes, report, line, small, path)
  if report then
    io.stdout:write(('seed %.0f, %s, at %d ms: %s\n'):format(report.seed, report.phase, report.at, report.failed), line, '\n')
    if small then print_shrunk(small, path) end
  end
  io.stdout:write(summary(sums, seconds))
  for _, service in ipairs(report and {} or called) do
    local shape = assert(deploy.shape(assert(node.bundle('', service))))
    local prefix = called[2] and shape.name .. ': ' or ''
    for _, text in ipairs(calls.idle_timers(shape, sums)) do notes[#notes + 1] = prefix .. text end
  end
  for _, text in ipairs(sums.work and require 'tools.sim.work_summary'.notes(sums.work) or {}) do notes[#notes + 1] = text end
  for _, text in ipairs(wrong) do io.stdout:write(text, '\n') end
  for _, text in ipairs(notes) do io.stdout:write('note: ', text, '\n') end
  if not report and #wrong > 0 and sums.ok > 0 then io.stdout:write(file, ': no seed failed, but the service cannot work as it is\n') end
end

-- Returns a function that writes a progress line now and then: on a terminal, over the previous one. With nil, it removes the line.
local function progress_line(clock)
  local tty, said = sys.isatty(2), clock()
  return function(text)
    if not text then return tty and io.stderr:write('\r\27[K') end
    if clock() - said < (tty and EACH_S or EACH_LINE_S) then return end
    said = clock()
    io.stderr:write(tty and '\r\27[K' or '', text, tty and '' or '\n')
  end
end

local function run_orders(file, named, options, cli)
  for _, name in ipairs { 'seeds', 'nodes', 'trace', 'shrink', 'examples', 'call-all' } do
    if options[name] then cli.stop(2, '--', name, ' is for seeds, and --exhaustive runs none: say one of them') end
  end
  local others, found = look(file, named)
  local files, wrong = { file, unpack(others) }, {}
  for _, one in ipairs(found) do wrong[#wrong + 1] = not one.doubt and lint_service.text(one) or nil end
  local function write(make) return write_script(files, 'order', make, cli) end
  return require 'cli.sim_orders'.run(files, options, wrong, progress_line(os.clock), write)
end

-- Returns the example calls: those of --examples, or else those that succeed in the specs of the services.
local function examples_of(files, options, cli)
  if options.examples == 'none' then return {} end
  if options.examples then
    local ok, list = pcall(examples.load, options.examples)
    return ok and list or cli.stop(78, cli.lines(tostring(list)))
  end
  local all = {}
  for _, file in ipairs(files) do
    local list, note = examples.collect(file, assert(node.bundle('', file)))
    if note then cli.say('note: ', note) end
    for _, example in ipairs(list) do all[#all + 1] = example end
  end
  return all
end

-- Returns the option with which a failed seed gets the same examples again. They are saved, because specs change and may not be deterministic.
local function examples_option(file, report, options, has_workload, cli)
  local path = options.examples
  if not path and report.examples[1] and (options['call-all'] or not has_workload) then
    path = write_script({ file }, ('seed%.0f.examples'):format(report.seed), function() return examples.text(report.examples) end, cli)
  end
  return path and ' --examples ' .. shell.quote(path) or ''
end

local function run_seeds(sorted, options, cli)
  local files, zones = modules.files(sorted), modules.zones(options, sorted, cli)
  local file, named = files[1], { unpack(files, 2) }
  local shape = sorted.services[1] and deploy.shape(assert(node.bundle('', file)))
  local jobs = jobs_of(options, cli)
  local clock = jobs > 1 and sys.now or os.clock -- the CPU time of this process omits the workers
  local began, progress = clock(), progress_line(clock)
  if options.trace and not options.seed then cli.stop(2, '--trace shows one seed: say --seed N') end
  local others, found = {}, {}
  if shape then others, found = look(file, { unpack(sorted.services, 2) }) end
  local called, findings = { shape and file }, { found }
  if options['call-all'] then
    if not shape then cli.stop(2, '--call-all is for services; name their files, too') end
    called = { file, unpack(others) }
    findings = select(3, look(file, others))
  end
  for i = math.max(#sorted.services, 1) + 1, #files do others[#others + 1] = files[i] end
  if not shape and options.examples then cli.stop(2, '--examples is for a service; name its file, too') end
  local how = { seeds = seeds_of(options, cli), faults = faults_of(options, cli), nodes = cli.number(options, 'nodes', 1, 7),
    others = others, trace = options.trace, examples = shape and examples_of(called, options, cli) or {}, zones = zones,
    call_all = options['call-all'] }
  how.through = require 'cli.sim_workers'(how.seeds[1], how.seeds[2], jobs, function(report) return report and not report.failed end)
  function how.each(report, sums)
    progress(('seed %.0f, to %.0f: %s simulated seconds'):format(report.seed, how.seeds[2], thousands(sums.ms / 1000)))
  end
  local ok, sums, failed, report = pcall(sim.run, file, how)
  if not ok then cli.stop(78, cli.lines(sums)) end
  local seconds, line, small, path = clock() - began, nil, nil, nil
  sums = sums or report.sums
  if failed then
    line = again(file, named, report.seed, options) .. examples_option(file, report, options, shape and shape.workload, cli)
    if options.shrink then small, path = shrink_seed(file, others, report, progress, cli) end
  end
  progress(nil)
  local wrong, notes = judge(findings, sums, report or options.trace, options.strict, how.examples)
  if options.json then
    print_json(sums, seconds, wrong, report, line, small, path)
  elseif options.trace then
    if failed then cli.say(('seed %.0f, %s, at %d ms: '):format(report.seed, report.phase, report.at), cli.lines(failed)) end
    if small then cli.say('tidelock sim ', shell.quote(path)) end
    for _, text in ipairs(wrong) do cli.say(cli.lines(text)) end
  else print_result(file, called, sums, seconds, wrong, notes, report, line, small, path) end
  return (failed or #wrong > 0) and 1 or 0
end

local FAULTS = {} ---@type cli.Row[]
for i, fault in ipairs(swarm.faults()) do FAULTS[i] = { fault.name, fault.help } end

return {
  summary = 'simulate a service under faults, or run a script or scenario', part = 'Tools', pages = 'simulator scripts',
  forms = {
    { 'tidelock sim SERVICE.lua [OTHER.lua...] [OPTION...]' },
    { 'tidelock sim [SERVICE.lua...] [POLICY.lua] [FORMAT.lua] [OPTION...]' },
    { 'tidelock sim SERVICE.lua [OTHER.lua...] --exhaustive N [OPTION...]' },
    { 'tidelock sim SCRIPT.lua [--seed N | --seeds A..B] [--nodes N] [--trace] [--html OUT]' },
    { 'tidelock sim SCENARIO.txt' },
  },
  examples = {
    { 'tidelock new --from bank,demos/partition', 'copy the examples used below' },
    { 'tidelock sim examples/bank.lua', '100 seeds of a service' },
    { 'tidelock sim my.lua --seeds 1..1000 --shrink', 'more seeds; writes a short script of the one that fails' },
    { 'tidelock sim my.lua --seed 17 --trace', 'what happened, one JSON object a line' },
    { 'tidelock sim my.seed17.lua', 'the short script' },
    { 'tidelock sim my.lua --exhaustive 4', 'every order of four calls, with one fault between them' },
    { 'tidelock sim my.lua --exhaustive 3 --once pay', 'also fails if a retry of pay takes effect again' },
    { 'tidelock sim my.lua policy.lua format.lua', 'with a membership policy and a snapshot format; the service is optional' },
    { 'tidelock sim examples/demos/partition.lua', 'a script' },
    { 'tidelock sim spec/scenario/026_figure_8.txt', 'a scenario of a few cores, step by step' },
  },
  paragraphs = {
    [[A service is a file that returns a module. The simulator runs real nodes on modelled time, network and disks. Clients call the service
      while faults occur. Each seed gives another run, and the same seed gives the same run everywhere with this version of tidelock.
      Clients make the calls that workload(ctx) returns, or calls of several users that are generated from the declared args and the
      service's specs (tidelock help simulator).]],
    [[A seed fails if invariant(ctx) does not hold on a node after an entry, if a client's answer is not the one that the log gives, if a timer
      or a flow fails, or if a valid call ends with SCRIPT_ERROR. The command ends at the first seed that fails, and prints the reason and the
      line that repeats it. Then it lists how often each command was called, with the results, how flows ended, and the mistakes that `tidelock
      check` finds. OTHER.lua are services that this one calls; those in the same directory need not be named.]],
    [[A policy and a format are recognized by their contents. A policy gets zones, spare nodes and long outages; a format takes all snapshots. A
      seed fails if one of them fails. The report says how often they ran.]],
    [[With --exhaustive the simulator runs no seeds. It lists a few calls, and tries every order of them on one node's state, with waits and a
      fault between them. It prints a shortest order that fails, and writes FILE.order.lua, which repeats it. Or it says that none exists, or
      that a bound has cut it short. It also takes --strict and --json. Its --faults are lost, late, crash and failover; --seed gives the
      service other random numbers.]],
    [[A script drives a cluster (tidelock.cluster) on virtual time, as with `tidelock run --mode sim`. The exit code is the script's, or 1 if
      the script fails or the simulator finds a broken promise. A scenario prints its transcript; the exit code is 1 if another one was
      expected.]],
  },
  options = {
    { '--seed N', 'run this seed alone' },
    { '--seeds A..B', 'the seeds to run, up to the first that fails (default: 1..100 for a service; for a script, its own seed or 1)' },
    { '--jobs N', 'processes that run seeds (default: TIDELOCK_JOBS, or one for each core); the results are the same' },
    { '--nodes N', 'size of the cluster, 1 to 7 (default: the seed or the script decides)' },
    { '--policy FILE', 'the same as naming the file, but it must be a membership policy' },
    { '--format FILE', 'the same as naming the file, but it must be a snapshot format' },
    { '--zones LIST', 'for a policy: the zones that the nodes get in turn, separated by commas (default: a,b,c)' },
    { '--trace', [[print everything that happens in one run to stdout; a script then writes to stderr. "Recorded runs" on the page of a node
      shows it (tidelock help http)]] },
    { '--shrink', [[reduce the seed that fails to a few faults and commands, in FILE.seedN.lua beside the service; if that place takes no file,
      in a temporary directory (TMPDIR)]] },
    { '--html OUT', 'for a script: write a page that shows leaders, faults and calls over time, also if the script fails' },
    { '--call-all', 'clients call all services, each by its own workload or by generated calls (default: only the first)' },
    { '--examples FILE', 'for a service: take example calls from this file, and run no specs; `none` takes no examples' },
    { '--strict', 'for a service: also fail for a command of which no call was seen to succeed, and for a flow that only ended with errors' },
    { '--json', 'print one object: what was run, and what failed' },
    { '--exhaustive N', 'try every order of up to N calls, 1 to 20' },
    { '--plan FILE', 'for --exhaustive: the calls to choose from, and those that come first (tidelock help simulator)' },
    { '--once LIST', 'for --exhaustive: commands, separated by commas, that must not take effect twice when they are sent again' },
    { '--max-faults N', 'for --exhaustive: faults in one order, 0 to 4 (default: 1)' },
    { '--max-waits N', 'for --exhaustive: how often time passes in one order, 0 to 20 (default: 2)' },
    { '--max-seconds TIME', 'for --exhaustive: cut the search short after this time (default: 60s; a bare number is seconds)' },
    { '--max-states N', 'for --exhaustive: or at so many states in memory, of up to 100 bytes each (default: 10000000)' },
    { '--faults LIST', 'the faults that may occur, separated by commas, or none (default: all; each seed draws some of them):', list = FAULTS },
  },
  exits = '0 all well, 1 a seed, an order, a script or a scenario failed, 2 usage, 4 --exhaustive was cut short, 78 the file is invalid',
  run = function(options, files, cli)
    if #files == 0 and not (options.policy or options.format) then cli.stop(2, 'sim takes one file: tidelock sim FILE') end
    local file, named = files[1] or options.policy or options.format, { unpack(files, 2) }
    for _, name in ipairs { 'plan', 'once', 'max-faults', 'max-waits', 'max-seconds', 'max-states' } do
      if options[name] and not options.exhaustive then cli.stop(2, '--', name, ' goes with --exhaustive N') end
    end
    if file:lower():find('%.txt$') then
      not_for_this(options, { 'seed', 'seeds', 'faults', 'nodes', 'trace', 'shrink', 'json', 'html', 'strict', 'exhaustive', 'examples',
        'policy', 'format', 'zones', 'call-all' }, cli, 2, file .. ' is a scenario')
      return play_text(file, cli)
    end
    if not file:lower():find('%.lua$') then cli.stop(2, file, ': a service or a script ends in .lua, a scenario in .txt') end
    local there, missing = io.open(file)
    if not there then cli.stop(2, missing) end
    there:close()
    local bytes, why = require 'tools.native.machine'.silently(node.bundle, '', file, 'any') -- a script must not print twice
    if bytes or not files[1] then
      not_for_this(options, { 'html' }, cli, 2, file .. ' is a service')
      local sorted = require 'tools.native.machine'.silently(modules.sort, files, options, cli, 78, true)
      if not options.exhaustive then return run_seeds(sorted, options, cli) end
      if sorted.policy or sorted.format or options.zones then cli.stop(2, '--exhaustive runs no policy and no format; leave it out') end
      return run_orders(file, named, options, cli)
    end
    if #named > 0 then cli.stop(2, cli.lines(why .. '\n(more files are for a service that calls others)')) end
    local source = sim_script.read(file) or ''
    local prints = source:find '%f[%w_]print%f[^%w_]' and not source:find '%f[%w_]version%s*=' -- every module declares a version
    -- A script that ran to its end without any effect is a module whose last line, the return, is missing.
    if not prints and reasons.match(why, 'returns_nothing') then cli.stop(78, cli.lines(check.advised(why))) end
    -- It is no script: node.bundle refuses `require 'tidelock.cluster'` before it runs anything.
    if not prints and reasons.match(why, 'slow_load') then cli.stop(78, cli.lines(why)) end
    not_for_this(options, { 'faults', 'shrink', 'json', 'strict', 'exhaustive', 'examples', 'policy', 'format', 'zones', 'call-all' },
      cli, 78, why)
    return run_script(file, why, options, cli)
  end,
}
