-- cli/test.lua: runs a user's specs; runs services again under hostile conditions.
local sys = require 'tidelock.sys'

local function is_file(path)
  local file = io.open(path, 'rb')
  if not file then return false end
  local readable = file:read(0) ~= nil or file:seek('end') == 0
  file:close()
  return readable
end

-- Ends the command because the files have no test. Perhaps one of them is a service.
local function stop_idle(files, cli)
  for _, path in ipairs(files) do
    if require 'tidelock.node'.bundle('', path) then
      cli.stop(1, 'nothing ran: ', path, ' is a service, not a spec; tidelock test --check-determinism ',
        require 'internal.shell'.quote(path), ' tries it')
    end
  end
  cli.stop(1, 'nothing ran')
end

-- Finds the files that the words name. A directory stands for all *_spec.lua in it and below.
local function files_of(words, cli)
  local out = {}
  for _, word in ipairs(words) do
    if is_file(word) then out[#out + 1] = word
    else
      local found, all = {}, sys.files(word)
      if not all then cli.stop(2, word, ': there is no such file or directory') end
      table.sort(all)
      for _, path in ipairs(all) do
        if path:find('_spec%.lua$') then found[#found + 1] = path end
      end
      if #found == 0 then cli.stop(2, word, ': there is no *_spec.lua in it (tidelock help testing)') end
      for _, path in ipairs(found) do out[#out + 1] = path end
    end
  end
  return out
end

-- Prints each note about the services of the specs once: those from running them, and those that `tidelock check` finds in their code.
local function print_notes()
  local test, noted, analysed = require 'tidelock.test', {}, {}
  function test.note(text)
    local subject = text:gsub(' %(key .*', '') -- one row is enough as an example
    if not noted[subject] then io.stdout:write('  note    ', text, '\n') end
    noted[subject] = true
  end
  function test.on_bundle(bundle)
    if analysed[bundle] then return end
    analysed[bundle] = true
    local project, service = require 'internal.project', require 'tools.check.service'
    for _, note in ipairs(project.notes_of(bundle)) do test.note(service.text(note)) end
  end
end

-- Writes the LCOV file, and prints the summary.
local function write_coverage(report, path, cli)
  local lcov, summary = report:coverage()
  io.stdout:write(summary)
  local file, why = io.open(path, 'w')
  if not file then cli.stop(1, 'cannot write the coverage: ', why) end
  local written, bad = file:write(lcov)
  local closed, late = file:close()
  if not (written and closed) then cli.stop(1, 'cannot write the coverage: ', path, ': ', bad or late) end
end

local function run_specs(options, words, cli)
  if #words == 0 then words = { sys.files('spec') and 'spec' or '.' } end
  local runner = require 'tools.test.runner'
  local counts = { passed = 0, failed = 0, pending = 0 }
  local marks = { passed = '  ok      ', failed = '  FAILED  ', pending = '  pending ' }
  local out = { filter = options.filter }
  function out.tell(kind, title, why)
    counts[kind] = counts[kind] + 1
    io.stdout:write(marks[kind], title, '\n')
    if why then io.stdout:write('      ', (why:gsub('\n', '\n      ')), '\n') end
  end
  print_notes()
  local coverage = options['coverage-file'] or options.coverage and 'lcov.info'
  local report = (coverage or options.profile) and require 'tools.test.line_report'.new() or nil
  require 'tidelock.test'.line_report = report
  local files = files_of(words, cli)
  for _, path in ipairs(files) do
    io.stdout:write(path, '\n')
    runner.run(path, out)
    io.stdout:flush()
  end
  io.stdout:write(('%d passed, %d failed, %d pending\n'):format(counts.passed, counts.failed, counts.pending))
  if counts.passed + counts.failed + counts.pending == 0 then stop_idle(files, cli) end
  if report and options.profile then io.stdout:write(report:profile()) end
  if coverage then write_coverage(report, coverage, cli) end
  return counts.failed > 0 and 1 or 0
end

return {
  summary = 'run the specs of a service, or check that it is deterministic', part = 'Start', pages = 'testing',
  forms = { { 'tidelock test [SPEC...]' }, { 'tidelock test --check-determinism FILE...' } },
  paragraphs = {
    [[Runs spec files (describe, it, before_each, assert: as in busted). For a directory, it runs each *_spec.lua in it; the default is `spec`,
      or else this directory. In a spec, require 'tidelock.test' gives a host for the service (tidelock help testing).]],
    [[--check-determinism runs a service several times, each time in another process: with other hash seeds and addresses, restored from a
      snapshot before each entry, with and without garbage collection, with little free memory, with tables that have grown in other ways,
      without queries. Every answer, event, digest and budget must be the same at each step. FILE is a service or a spec. For a service, the
      commands are generated from its workload and its declared args, with edge cases: -0, 2^53, NaN, empty, zero bytes, long. For a spec, the
      calls that it made are repeated. If something differs, the command prints the shortest sequence that shows it, as a script for `tidelock
      run`; that is a bug in tidelock.]],
  },
  options = {
    { '--filter TEXT', 'run only tests with TEXT in their title' },
    { '--profile', 'list the lines of the services that spent most of the budget' },
    { '--coverage', 'write which lines of the services ran to lcov.info, and print a summary' },
    { '--coverage-file FILE', 'like --coverage, with another file' },
    { '--check-determinism', 'run services under conditions that must not affect them' },
    'options of --check-determinism:',
    { '--seed N', 'seed of the generated commands (1)' },
    { '--runs N', 'number of sequences for each service (8)' },
    { '--commands N', 'number of commands in each sequence (120)' },
    { '--strict', 'also fail for a command of which no call was seen to succeed' },
    { '--again FILE', 'used by tidelock itself, to run one sequence in another process' },
  },
  exits = '1 a spec failed, or something differs',
  run = function(options, words, cli)
    if options.again then return require('tidelock.determinism').worker(options.again) end
    if not options['check-determinism'] then
      for _, name in ipairs { 'seed', 'runs', 'commands', 'strict' } do
        if options[name] then cli.stop(2, '--', name, ' is for --check-determinism') end
      end
      return run_specs(options, words, cli)
    end
    for _, name in ipairs { 'profile', 'coverage', 'coverage-file' } do
      if options[name] then cli.stop(2, '--', name, ' is for specs; run it without --check-determinism') end
    end
    if #words == 0 then cli.stop(2, 'check which file? like: tidelock test --check-determinism kv.lua') end
    local how = { seed = cli.number(options, 'seed', 1, 2 ^ 53), runs = cli.number(options, 'runs', 1, 10000),
      commands = cli.number(options, 'commands', 1, 10000), strict = options.strict }
    return require('cli.determinism')(files_of(words, cli), how, cli)
  end,
}
