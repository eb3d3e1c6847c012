-- cli/manual.lua: the table of contents: every command and every page of the manual (lua/help), grouped by reader.
--
-- The dispatch of commands, `tidelock help`, COMMAND --help, completion and the man pages (src/package/manual.lua) all derive from it.
local pages, reasons = require 'tidelock.pages', require 'internal.reasons'

local manual = {}

-- The parts of the manual. A topic is the name of a page, followed by its summary.
local START = { title = 'Start',
  'installing  from source, or as a package',
  'tutorial    write, test, run and deploy a service in 15 minutes',
  'concepts    replicated state machines, kinds of module, a glossary',
  'howto       short answers to common questions; what tidelock cannot do',
  'shipping    from a prototype with a page to three nodes behind a proxy' }
local WRITE = { title = 'Write services',
  'services    how to write a service: state, maps, indexes, timers',
  'objects     porting plain Lua; objects that refer to each other; changing constants',
  'dev         a cluster on your machine that deploys each save',
  'debugging   the console, why a row has its value, the debugger',
  'users       guests, logins, and putting a service on the internet',
  'tasks       work outside the cluster, and its workers',
  'flows       long processes of steps, tasks, sleeps and signals',
  'deploy      new versions, migrations, rolling back',
  'data        importing and exporting CSV and JSON',
  'formats     modules that decide what snapshots look like',
  'policies    modules that manage the membership',
  'testing     unit tests, static checks, determinism, types for editors' }
local CALL = { title = 'Call them',
  'calling     calls from the shell: arguments, batches, dry runs',
  'sessions    exactly-once commands, events and live queries',
  'clients     the clients for JavaScript, Python and Lua',
  'consistency guarantees, read levels, cluster time',
  'http        calls over HTTP, and web pages',
  'redis       calls from Redis clients',
  'embedding   nodes inside your own program: libtidelock' }
local OPERATE = { title = 'Operate',
  'running     starting, checking and stopping nodes',
  'production  a checklist, and the Debian package',
  'upgrading   new versions of tidelock, or of the system',
  'changelog   what each version adds, and its upgrade steps',
  'compatibility  what later versions keep; reporting a bug',
  'members     adding, replacing and removing nodes',
  'security    encryption, tokens and certificates',
  'backups     backup, restore and snapshots',
  'repair      damaged, full or lost disks, and parked nodes',
  'monitoring  Prometheus metrics, alerts and OpenTelemetry traces' }
local TOOLS = { title = 'Tools',
  'scripts     Lua scripts that drive clients and clusters',
  'demos       presenting a cluster to an audience',
  'simulator   testing a service under simulated faults',
  'trials      trying a version on real data; replaying an incident',
  'histories   checking client histories for linearizability',
  'lab         learning Raft in a browser; the language of scenarios',
  'bench       measuring throughput and latency' }
local REFERENCE = { title = 'Reference',
  'api         module fields, ctx, maps, the Lua dialect, libraries',
  'configuration  the options of a node, and environment variables',
  'status      the fields of tidelock status --json',
  'errors      error codes, exit codes, and the warnings of a deploy',
  'limits      limits on sizes, counts and times',
  'protocol    MessagePack-RPC, and the admin requests',
  'building    libraries from conda-forge; LuaJIT with extensions',
  'old-versions  opening the data of the first releases' }

manual.parts = { START, WRITE, CALL, OPERATE, TOOLS, REFERENCE } ---@type { title: string, topics: string[] }[]
manual.about = {} ---@type table<string, string> the summary of each topic

for _, part in ipairs(manual.parts) do
  part.topics = {}
  for i, line in ipairs(part) do
    local topic, about = line:match '^([%l-]+) +(.*)'
    part.topics[i], manual.about[topic] = topic, about
  end
end

--- The pages of topics that replicated errors name. The text of those errors cannot change.
---@type table<string, string>
manual.aliases = { rewind = 'debugging', state = 'services' }

---@class cli.Section
---@field topic string its page
---@field heading string
---@field anchor string what a link has after the #
---@field text string Markdown, from the heading to the end of its subsections

--- Returns the sections of a page in order, without the page's title.
---@param topic string
---@return cli.Section[]
function manual.sections(topic)
  local text, starts, in_code = pages.text(topic) or '', {}, false
  for at, line in text:gmatch '()([^\n]*)\n' do
    if line:find '^ *```' then in_code = not in_code end
    local marks, heading = line:match '^(##+) (.*)'
    if marks and not in_code then starts[#starts + 1] = { at = at, level = #marks, heading = heading } end
  end
  local sections = {}
  for i, start in ipairs(starts) do
    local after = i + 1
    while starts[after] and starts[after].level > start.level do after = after + 1 end
    local last = starts[after] and starts[after].at - 2 or #text
    local anchor = start.heading:lower():gsub('[^%w _-]', ''):gsub(' ', '-')
    sections[i] = { topic = topic, heading = start.heading, anchor = anchor, text = text:sub(start.at, last) }
  end
  return sections
end

--- Returns the section of a page that has this anchor, if any.
---@param topic string
---@param anchor string
---@return cli.Section?
function manual.section(topic, anchor)
  for _, section in ipairs(manual.sections(topic)) do
    if section.anchor == anchor then return section end
  end
end

--- Finds a topic, which is the name of a page or an alias.
---@param name string
---@return string? topic the page that has it
function manual.find(name)
  local topic = manual.aliases[name] or name
  return pages.text(topic) and topic or nil
end

--- Returns the Markdown of a topic, if there is one of this name.
---@param name string
---@return string?
function manual.text(name) return pages.text(manual.aliases[name] or name) end

-- These commands are listed first, and others follow alphabetically. Of two that are equally close to a typo, the earlier one is suggested.
local ORDER = [[dev start call query repl at watch status doctor members transfer deploy undeploy code snapshot backup restore rebuild
  recover limits key token skip new check types test run sim incident lab bench history log why rehearse version help demo ]]

-- True if lua/cli/NAME.lua is a command, which means that it names its part. This reads the source, because loading a file would run it.
function manual.is_command(name) return (pages.file('lua/cli/' .. name .. '.lua') or ''):find [=[[%s.]part%s*=%s*['"]%u]=] ~= nil end

-- Returns the names of all commands, or of those in the part with this title.
function manual.commands(title)
  local list, seen = {}, {}
  for name in (ORDER .. table.concat(pages.topics('lua/cli/', '.lua'), ' ')):gmatch '%S+' do
    if not seen[name] and manual.is_command(name) and (not title or require('cli.' .. name).part == title) then list[#list + 1] = name end
    seen[name] = true
  end
  return list
end

-- Returns the pages and sections that explain a command, as PAGE or PAGE#ANCHOR.
function manual.pages_of(command)
  local list = {}
  for place in require('cli.' .. command).pages:gmatch '%S+' do list[#list + 1] = place end
  return list
end

-- Codes of errors of which a message cannot say all, and the pages that do.
local errors = { BUDGET = 'limits', DEPTH = 'limits', QUOTA = 'limits', TOO_LARGE = 'limits', NO_SESSION = 'sessions',
  SESSION_EXPIRED = 'sessions', PARKED = 'repair', SKIPPED = 'repair' }

-- Returns the name of the page that explains an error; nil: the error says all.
function manual.page_of_error(err)
  if reasons.match(err.message, 'row_upgrade') then return 'deploy' end
  return errors[err.code] or err.definite == false and 'errors' or nil
end

return manual
