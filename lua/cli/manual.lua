-- cli/manual.lua: the content of each page of the manual, and which pages explain a command.
--
-- `tidelock help`, COMMAND --help and the manual pages for `man` (src/package/manual.lua) read this table.
local manual = {}

-- The content of each page (lua/help), in a line.
manual.about = {
  bench = 'how to measure a cluster, and read the numbers',
  calling = 'how arguments, options and addresses are written; batches, dry runs',
  consistency = 'which values reads see; transfers, parked nodes, states that differ',
  console = 'how to type commands, look at rows, and step through the past',
  deploy = 'how to change a running service: versions, migrations, the way back',
  disks = 'what a node does when its disk is damaged, full, gone or set back',
  errors = 'error codes and exit codes, and what to do',
  histories = 'the format of histories, and what the checker finds',
  http = 'calls over HTTP; the page of a node, and pages of your own',
  incidents = 'how to repeat the last minutes of a cluster on virtual time',
  installing = 'packages, containers, and where the files are',
  lab = 'the Raft core in a browser: a tour, lessons, free play',
  limits = 'how large, how many and how long things may be',
  lua = 'the client for programs in Lua',
  members = 'how nodes join, vote, move and leave',
  metrics = 'metrics for Prometheus, and the alarms to set',
  policies = 'modules that decide who is a member',
  protocol = 'MessagePack-RPC, and every request to tidelock itself',
  redis = 'how Redis clients call services',
  rewind = 'why a row is as it is; what a node keeps of its past',
  running = 'how to start, watch, end and upgrade nodes',
  scripts = 'how to drive clients and clusters from Lua scripts',
  security = 'encryption, tokens and certificates',
  services = 'how to write a service: arguments, ctx, maps, indexes, time',
  sessions = 'commands that run exactly once; events and live queries',
  simulator = 'how to try a service under faults, and repeat a failure',
  snapshots = 'snapshots and their formats, backup and restore, a lost majority',
  testing = 'specs, tidelock check, determinism, types for editors',
  trials = 'how to try a version on real commands and real data; what if a command had never come',
}

-- The pages that explain each command, the one with the most about it first.
local explained = {
  lab = 'lab simulator',
  dev = 'running deploy', start = 'running security members', call = 'calling errors sessions', query = 'calling consistency sessions',
  watch = 'sessions', status = 'running snapshots', doctor = 'running security', members = 'members policies', transfer = 'consistency members',
  deploy = 'deploy trials policies snapshots', undeploy = 'deploy', code = 'deploy services', snapshot = 'snapshots', backup = 'snapshots',
  restore = 'snapshots', rebuild = 'consistency', recover = 'snapshots', limits = 'limits', key = 'security', token = 'security',
  skip = 'consistency', new = 'services testing', check = 'testing', types = 'testing', test = 'testing', run = 'scripts',
  why = 'rewind',
  help = 'services running', repl = 'console calling', at = 'console',
  incident = 'incidents',
  sim = 'simulator scripts', bench = 'bench', history = 'histories', log = 'disks snapshots trials', version = 'running',
  rehearse = 'trials deploy',
}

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
