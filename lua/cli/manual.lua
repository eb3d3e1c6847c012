-- cli/manual.lua: the table of contents: every command and every page of the manual (lua/help), grouped by reader.
--
-- The dispatch of commands, `tidelock help`, COMMAND --help, completion and the man pages (src/package/manual.lua) all derive from it.
local manual = {}

-- The parts of the manual. A topic is the name of a page, followed by its summary.
local START = { title = 'Start',
  'tutorial    write, test, run and deploy a service in 15 minutes',
  'concepts    replicated state machines, the three hooks, a glossary',
  'installing  from source, as a package, or in containers' }
local WRITE = { title = 'Write services',
  'services    how to write a service: maps, indexes, timers, events',
  'deploy      new versions, migrations, rolling back',
  'snapshots   backup and restore; snapshots and their formats',
  'policies    modules that manage the membership',
  'testing     specs, static checks, determinism, types for editors' }
local CALL = { title = 'Call them',
  'calling     calls from the shell: arguments, batches, dry runs',
  'sessions    exactly-once commands, events and live queries',
  'consistency guarantees, read levels, parked nodes',
  'http        calls over HTTP, and web pages',
  'redis       calls from Redis clients',
  'lua         the Lua client',
  'console     the interactive console' }
local OPERATE = { title = 'Operate',
  'running     starting, monitoring, stopping and upgrading nodes',
  'members     adding, replacing and removing nodes',
  'security    encryption, tokens and certificates',
  'disks       what to do about a damaged, full or lost disk',
  'metrics     Prometheus metrics and alerts' }
local TOOLS = { title = 'Tools',
  'scripts     Lua scripts that drive clients and clusters',
  'simulator   testing a service under simulated faults',
  'trials      trying a version on real commands and real data',
  'rewind      finding the commands that changed a row',
  'incidents   replaying the last minutes of a cluster',
  'histories   checking client histories for linearizability',
  'lab         learning Raft in a browser',
  'bench       measuring throughput and latency' }
local REFERENCE = { title = 'Reference',
  'api         module fields, ctx, maps, the Lua dialect, libraries',
  'status      the fields of tidelock status --json',
  'errors      error codes and exit codes',
  'limits      limits on sizes, counts and times',
  'protocol    MessagePack-RPC, and the admin requests' }

-- Each command, its part (START has the everyday ones), and the pages that explain it, the most useful first.
-- Of two names that are equally close to a typo, "did you mean" suggests the earlier one.
local commands = {
  { 'dev', START, 'running deploy' }, { 'start', START, 'running security members' },
  { 'call', START, 'calling errors sessions' }, { 'query', START, 'calling consistency sessions' },
  { 'repl', START, 'console calling' }, { 'at', TOOLS, 'console' }, { 'watch', CALL, 'sessions' },
  { 'status', START, 'running status snapshots' }, { 'doctor', OPERATE, 'running security' },
  { 'members', OPERATE, 'members policies' }, { 'transfer', OPERATE, 'consistency members' },
  { 'deploy', START, 'deploy trials policies snapshots' }, { 'undeploy', WRITE, 'deploy' }, { 'code', WRITE, 'deploy services' },
  { 'snapshot', OPERATE, 'snapshots' }, { 'backup', START, 'snapshots' }, { 'restore', OPERATE, 'snapshots' },
  { 'rebuild', OPERATE, 'consistency' }, { 'recover', OPERATE, 'disks snapshots' }, { 'limits', OPERATE, 'limits' },
  { 'key', OPERATE, 'security' }, { 'token', OPERATE, 'security' }, { 'skip', OPERATE, 'consistency' },
  { 'new', START, 'tutorial services testing' }, { 'check', WRITE, 'testing' }, { 'types', WRITE, 'testing' }, { 'test', START, 'testing' },
  { 'run', TOOLS, 'scripts' }, { 'sim', TOOLS, 'simulator scripts' }, { 'incident', TOOLS, 'incidents' },
  { 'lab', TOOLS, 'lab simulator' }, { 'bench', TOOLS, 'bench' }, { 'history', TOOLS, 'histories' }, { 'log', OPERATE, 'disks trials' },
  { 'why', TOOLS, 'rewind' }, { 'rehearse', TOOLS, 'trials deploy' }, { 'version', REFERENCE, 'running' }, { 'help', REFERENCE, 'tutorial' },
}

manual.parts = { START, WRITE, CALL, OPERATE, TOOLS, REFERENCE } ---@type { title: string, commands: string[], topics: string[] }[]
manual.commands = {} ---@type string[]
manual.about = {} ---@type table<string, string> the summary of each topic
local explained = {}

for _, part in ipairs(manual.parts) do
  part.commands, part.topics = {}, {}
  for i, line in ipairs(part) do
    local topic, about = line:match '^(%l+) +(.*)'
    part.topics[i], manual.about[topic] = topic, about
  end
end
for i, row in ipairs(commands) do
  local name, part, pages = unpack(row)
  manual.commands[i], part.commands[#part.commands + 1], explained[name] = name, name, pages
end

-- Returns the names of the pages that explain a command.
function manual.pages_of(command)
  local list = {}
  for topic in explained[command]:gmatch '%l+' do list[#list + 1] = topic end
  return list
end

-- Codes of errors of which a message cannot say all, and the pages that do.
local errors = { BUDGET = 'limits', DEPTH = 'limits', QUOTA = 'limits', TOO_LARGE = 'limits', NO_SESSION = 'sessions',
  SESSION_EXPIRED = 'sessions', PARKED = 'consistency', SKIPPED = 'consistency' }

-- Returns the name of the page that explains an error; nil: the error says all.
function manual.page_of_error(err)
  if (err.message or ''):find('upgrade_row', 1, true) then return 'deploy' end
  return errors[err.code] or err.definite == false and 'errors' or nil
end

return manual
