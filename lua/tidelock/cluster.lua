-- tidelock/cluster.lua: lets a script control a cluster: of real processes (mode 'live'), or of simulated nodes on virtual time (mode 'sim').
--
--   local c = require 'tidelock.cluster'{ nodes = 3, machines = { kv = 'examples/kv.lua' } }
--   assert(c:call('kv.set', 'colour', 'teal'))
--   local old = c:leader():kill()
--   c:wait_leader{ not_node = old, within = 5000 }
--   old:start()
--   c:wait_equal()
--
-- This file has the code for both modes; tools/cluster/live.lua and tools/cluster/sim.lua have the nodes. In mode 'live', the cluster
-- ends only processes that it started. Their files are in a temporary directory, which c:close() removes.
local tasks, calls, settled = require 'tools.cluster.tasks', require 'tools.cluster.call_history', require 'tools.cluster.is_idle'
local sessions, setting = require 'tidelock.session', require 'tools.cluster.script_options'
local recording, pins, presenter = require 'tools.cluster.recording', require 'tools.cluster.pins', require 'tools.cluster.presenter'
local node_facts, known = require 'tools.cluster.node_facts', require 'tools.cluster.options'
local link_delays, users = require 'tools.cluster.links', require 'tools.cluster.users'
local call_lines, duration_text = require 'tools.cluster.call_lines', require 'internal.duration_text'
local faults, terminal_view = require 'tools.cluster.faults', require 'tools.cluster.terminal_view'
local guard, steering = require 'tools.cluster.guard', require 'tools.cluster.steering'

local cluster, handle = {}, {}
cluster.__index, handle.__index = cluster, handle

local POLL_MS, LEADER_MS, EQUAL_MS = 20, 20000, 30000

local running = {} -- open clusters, in the order in which they were opened

-- --- opening ---

local snapshot_keys = { bytes = true, entries = true, every = true, keep = true }

local function is_whole(number, low, high)
  return type(number) == 'number' and number >= low and number <= high and number % 1 == 0
end

-- Checks the options of cluster{...}, and reports errors at the caller's line, before anything is started.
local function check(options)
  local function wrong(text) error('cluster: ' .. text, 4) end
  if type(options) ~= 'table' then wrong("takes a table, like { nodes = 3, machine = 'kv.lua' }") end
  local unknown = known.check(options)
  if unknown then wrong(unknown) end
  local mode = options.mode or 'live'
  if mode ~= 'live' and mode ~= 'sim' then wrong("mode '" .. tostring(mode) .. "' is not there; 'live' and 'sim' are") end
  mode = setting.mode or mode
  local most = mode == 'sim' and 7 or 9
  local nodes = setting.nodes or options.nodes
  if nodes ~= nil and not is_whole(nodes, 1, most) then
    wrong(('nodes must be a whole number from 1 to %d'):format(most))
  end
  if options.founders ~= nil and not is_whole(options.founders, 1, nodes or 3) then
    wrong('founders must be a whole number from 1 to nodes: the others join later, when they are started')
  end
  if options.seed ~= nil and not is_whole(options.seed, 0, 2^53 - 1) then wrong('seed must be a whole number below 2^53') end
  if options.timeout ~= nil and not is_whole(options.timeout, 1, 3600000) then wrong('timeout must be a whole number of ms') end
  if options.title ~= nil and type(options.title) ~= 'string' then wrong('title must be a string') end
  if options.prevote ~= nil and type(options.prevote) ~= 'boolean' then wrong('prevote must be true or false') end
  if options.prevote == false and mode ~= 'sim' then wrong('prevote = false needs virtual time: run the script with --mode sim') end
  if options.machines ~= nil and type(options.machines) ~= 'table' then wrong("machines must be a table: { kv = 'kv.lua' }") end
  if not options.machine and not next(options.machines or {}) then wrong("no machine; give machine = 'kv.lua'") end
  if options.machine and options.machines then wrong("give either machine or machines, like machines = { 'kv.lua', 'lock.lua' }") end
  for key, word in pairs(type(options.flags or {}) == 'table' and (options.flags or {}) or { false }) do
    if type(key) ~= 'number' or type(word) ~= 'string' and type(word) ~= 'number' then
      wrong('flags are a list of arguments for all nodes; zones, tags and priorities are by node')
    end
  end
  local invalid = node_facts.check(options, nodes or 3)
  if invalid then wrong(invalid) end
  for id, priority in pairs(options.priorities or {}) do
    if not is_whole(id, 1, nodes or 3) or not is_whole(priority, 0, 100) then
      wrong('priorities are whole numbers from 0 to 100 by the ids of nodes: { [2] = 10 }')
    end
  end
  for id, port in pairs(mode == 'live' and options.ports or {}) do
    if not is_whole(id, 1, nodes or 3) or not is_whole(port, 1, 65535) then wrong('ports are those of the nodes: { 7301, 7302, 7303 }') end
  end
  for key, number in pairs(options.snapshots or {}) do
    if not snapshot_keys[key] or not is_whole(number, 0, 2^50) then
      wrong('snapshots are whole numbers by name: bytes, entries, every, keep, like { entries = 1000, keep = 100 }')
    end
  end
  return mode
end

-- If a script on real time asks for virtual time, starts it again there, unless it has already had an effect.
local function start_over(options)
  if setting.start_over and not setting.has_acted() then setting.start_over(options) end
  error("cluster: mode 'sim' starts the script over on virtual time, and it has done something already; "
    .. 'run it by: tidelock run --mode sim FILE', 3)
end

--- Raises what would stop a deploy of the first modules.
---@param options table of the cluster
---@return string[] accepted the --accept of the nodes, which need not repeat the work
local function check_founders(options)
  local checks, words, accepted = require 'internal.deploy_checks', { options.policy }, {}
  for name, file in pairs(options.machines or { options.machine }) do
    table.insert(words, type(name) == 'string' and name .. '=' .. file or file)
  end
  local refusal, builds = checks.of_founders(words, options, true)
  if refusal then error('cluster: ' .. refusal, 0) end
  for i, built in ipairs(builds) do accepted[i] = checks.word('check', built) end
  return accepted
end

local function open(options, prepared)
  local mode = prepared and 'sim' or check(options)
  if mode == 'sim' and not setting.clock then start_over(options) end
  local how = {}
  for key, value in pairs(options) do how[key] = value end
  how.nodes = setting.nodes or options.nodes or 3
  how.accept = not prepared and check_founders(options) or nil
  local self = setmetatable({ mode = mode, timeout = options.timeout or 10000, free = {}, single = {}, clients = 0, requests = 0,
    cuts = {}, marks = {}, open_steps = 0 }, cluster)
  local links, why = link_delays.new(how, mode)
  self.links, self.zones = links or error('cluster: ' .. why, 2), node_facts.zones(how)
  self.back = require(mode == 'sim' and 'tools.cluster.sim' or 'tools.cluster.live').open(self, how)
  if next(self.links.latency) and self.back.no_link_faults then
    self.back:close()
    error('cluster: latency: ' .. self.back.no_link_faults, 2)
  end
  running[#running + 1] = self
  self.links:apply(self.back)
  known.note_ignored(options, mode, self.back.warn)
  self.list, self.dir, self.to, self.seed = self.back.list, self.back.dir, self.back.to, self.back.seed
  self.calls = calls.new(function() return self:time() end)
  self.recording = recording.new(function() return self.started and self:time() or 0 end, function()
    if not self.started then return nil end
    local events, base = self.back:events()
    return events, events and base - self.started
  end, self.mode == 'sim')
  self.recording:add('cluster', { title = options.title or setting.file or 'A cluster of tidelock', mode = mode, seed = self.seed,
    nodes = #self.list, zones = self.zones })
  for id = 1, self.back.founders do self.list[id]:start() end
  self.started = self.back.now()
  presenter.attach(self)
  return self
end

-- For tidelock/incident.lua: opens a simulated cluster whose disks options.prepare fills (tools/cluster/sim.lua).
function cluster.open_prepared(options) return open(options, true) end

-- --- nodes ---

-- Returns a node by its object or id. Reports errors at the script's line.
local function pick(self, which, level)
  local one = type(which) == 'table' and which or self.list[which]
  if not one or self.list[one.id] ~= one then
    error(('there is no node %s'):format(type(which) == 'table' and 'like this' or tostring(which)), (level or 2) + 1)
  end
  return one
end

function cluster:nodes() return self.list end
function cluster:node(id) return type(id) == 'table' and id or self.list[id] end

-- Returns the nodes of a zone.
function cluster:zone(name)
  local list = {}
  for id, zone in ipairs(self.zones or {}) do list[#list + 1] = zone == name and self.list[id] or nil end
  return list[1] and list or error(('zone: no node is in %s; see the option zones'):format(tostring(name)), 2)
end

for _, verb in ipairs { 'start', 'kill', 'stop', 'pause', 'resume', 'snapshot' } do
  cluster[verb] = function(self, which, ...)
    local one = pick(self, which)
    return one[verb](one, ...)
  end
end

-- Returns the status of each node; { id, down = true } for one that does not answer.
function cluster:status()
  local list = {}
  for i, n in ipairs(self.list) do list[i] = n:alive() and n:status() or { id = n.id, down = true } end
  return list
end

-- True if a committed change has removed the node. The node itself does not learn that while it is down or cut off.
local function is_removed(self, id)
  self.recording:poll()
  return self.recording.removed[id]
end

-- True if the node votes in the last committed configuration. Before the first one, the founders do.
local function is_voter(self, id)
  local members = self.recording.members
  if not members then return id <= self.back.founders end
  local voters = ' ' .. members:match '^[^,]*' .. ' '
  return voters:find(' ' .. id .. ' ', 1, true) ~= nil
end

-- Lists the nodes, except removed ones: { id, address, up, role, term, voter }.
function cluster:members()
  local list = {}
  for i, s in ipairs(self:status()) do
    if not is_removed(self, i) then
      list[#list + 1] = { id = s.id, address = self.list[i]:address(), up = not s.down, role = s.role, term = s.term,
        voter = is_voter(self, i) }
    end
  end
  return list
end

-- --- clients ---

-- Returns a client that no other task uses: of one node, or of all. Users share the clients, because a node limits their connections.
local function take(self, one, token)
  tasks.note_wait 'call'
  local place = one and one.id or 0
  self.free[place] = self.free[place] or {}
  local found = table.remove(self.free[place])
  if not found then
    self.clients = self.clients + 1
    found = self.back:client(one, self.timeout)
    found.name, found.own_token = 'c' .. self.clients, found.token
  end
  token = token or found.own_token
  if token ~= found.token then found:close() end -- a connection keeps the identity with which it began
  found.token = token
  return found, self.free[place]
end

local function give_back(c, free)
  free[#free + 1] = c
  tasks.note_wait 'time' -- whatever the task does next is no longer its first call
end

-- `options.again` is a command of a session that is sent again. If it may have run already, the history has it.
local function ask(self, options, verb, name, ...)
  local c, free = take(self, options.node, options.token)
  c.timeout, c.read, c.sent = options.timeout or self.timeout, options.read, nil
  local command = options.again
  local unchecked = verb == 'query' and options.read == 'stale' or command and command.may_have_run
  local call = (unchecked and self.calls.describe or self.calls.began)(self.calls, c.name, name, ...)
  call.is_query = verb == 'query'
  local request = call_lines.began(self, call, options, call.is_query)
  local value, err, index
  if options.session and verb == 'call' then
    value, err, index = options.session:call_by(c, name, ...)
    command = c.sent and c.sent.session and { ticket = c.sent, call = call, attempts = 0 }
    options.sent = command
  else
    c.ticket = command and command.ticket
    value, err, index = c[verb](c, name, ...)
    c.ticket = nil
  end
  if command then
    if err and command.may_have_run then err = require 'tidelock.client'.of_all(err, true) end
    command.may_have_run = command.may_have_run or not (err and err.definite)
    command.attempts = command.attempts + c.unknown + (err and 0 or 1) -- refused attempts have not reached a log
  end
  self.calls:ended(call, value, err)
  call_lines.ended(self, call, request, c, index, command)
  give_back(c, free)
  if err then return nil, err end -- no third value, because assert would raise it
  if verb == 'call' and value == nil then value = true end -- so that assert(c:call(...)) raises only for real errors
  return value, nil, index
end

local none = {}
function cluster:call(name, ...) return ask(self, none, 'call', name, ...) end
function cluster:query(name, ...) return ask(self, none, 'query', name, ...) end

-- Pins a query: the recording gets its answer at each node, whenever that changes. -> the number of the pin
function cluster:show(name, ...)
  self.pins = self.pins or pins.new(self)
  terminal_view.start(self)
  return (self.pins:add(name, ...))
end

--- Deploys with the checks of `tidelock deploy`.
---@param c table a client
---@param built table
---@param permits internal.permits
---@param options table of cluster:deploy
---@return table? answer
---@return table? err
local function checked_deploy(c, built, permits, options)
  local deploy, checks = require 'internal.deploy', require 'internal.deploy_checks'
  local before, err = deploy.before(c, built)
  if not before then return nil, err end
  local findings = before.hash ~= built.hash and checks.of_code(built, permits) or {}
  local stops = checks.split(checks.find(c, before, built, findings), permits)
  if stops[1] then return nil, require 'tidelock.wire'.error(checks.refusal(stops, built, true)) end
  local how = checks.send_options(permits, built, { budget = options.budget, any_version = options.any_version })
  return deploy.change(c, built, how, before)
end

-- Deploys [MOUNT=]FILE, and waits until it is active. options: budget; drop, accept: lists, as for `tidelock deploy`; kind: 'machine',
-- 'format' or 'policy', if the contents of the file shall not decide -> the answer; nil, err
function cluster:deploy(word, options)
  options = options or none
  local permits, wrong = require 'internal.deploy_checks'.permits(options)
  if not permits then error('deploy: ' .. wrong, 2) end
  local built, why = require 'internal.deploy'.build(word, options.kind or 'any', self.mode == 'sim')
  if not built then error('deploy: ' .. why, 2) end
  local c, free = take(self)
  c.timeout, c.read = self.timeout, nil
  local answer, err = checked_deploy(c, built, permits, options)
  give_back(c, free)
  return answer, err
end

-- Removes the service at a mount. { abort = true } ends its migration in progress instead. { kind = 'format' } or 'policy' returns to the
-- default format or policy. -> true, nil, index; nil, err
function cluster:undeploy(mount, options)
  local deploy, kind = require 'internal.deploy', options and options.kind
  local place = kind == 'format' and '' or kind == 'policy' and '(policy)' or mount
  if type(place) ~= 'string' then error('undeploy: which mount?', 2) end
  local c, free = take(self)
  c.timeout, c.read = self.timeout, nil
  local done, err, index = deploy.look(c, place), nil, nil
  if done then done, err, index = (options and options.abort and deploy.abort or deploy.remove)(c, place, done.hash) end
  give_back(c, free)
  if err then return nil, err end
  return done, nil, index
end

-- Converts the argument of change_members to the form for tidelock.members_change. A node that may need an invitation gets its address.
local function read_changes(self, what)
  local changes = {}
  for _, verb in ipairs { 'add', 'promote', 'demote', 'remove', 'replace' } do
    local list = what[verb]
    for _, which in ipairs(type(list) == 'table' and not list.id and list or { list }) do
      local one, with = pick(self, which, 3), verb == 'replace' and pick(self, what.by, 3) or nil
      local comes = verb == 'add' and one or with
      changes[#changes + 1] = { op = verb, id = one.id, with = with and with.id, address = comes and (comes.member or comes:address()) }
    end
  end
  return changes
end

-- Changes the members, and waits until the change is done: { promote = 4, demote = { 1, 2 } }, { replace = 3, by = 5 }. Waits for a new voter
-- that is joining. { add = 4 } invites node 4: it joins when it is started. options: force, why, timeout -> the answer, nil, index; nil, err
function cluster:change_members(what, options)
  local changes, how = read_changes(self, what), options or none
  local c, free = take(self)
  local answer, err, index = require 'internal.members'.change(c, changes, how, how.timeout or self.timeout)
  give_back(c, free)
  if err then return nil, err end
  return answer, nil, index
end

-- Starts a new cluster from a snapshot that the node takes now, like `tidelock backup` and `tidelock restore`. The founders run again, and
-- commands acknowledged after the snapshot are lost. -> { bytes, index, term } of the snapshot; nil, err
function cluster:restore(which)
  local one = pick(self, which)
  local snapshot, err = one:snapshot(self.timeout)
  if not snapshot then return nil, err end
  for _, link in pairs(self.cuts) do self.back:cut(link[1], link[2], false) end
  self.cuts, self.cuts_changed = {}, next(self.cuts) ~= nil
  local done, why = self.back:restore(one)
  if not done then return nil, { code = 'IO', message = why, definite = false } end
  self.links:apply(self.back)
  self.holds_timeouts = false -- the new cluster holds nothing
  faults.restored(self)
  steering.record(self)
  self:happened('restore', one.id, ('a new cluster begins with the snapshot of node %d'):format(one.id))
  return snapshot
end

local reads = { linearizable = true, lease = true, stale = true }

-- Returns an object with c:call and c:query under other conditions: within `timeout` ms, at one node, with read = 'lease' or 'stale', or
-- exactly once in a session, or as a user or a token.
function cluster:with(options)
  local session = options.session
  if type(session) == 'string' then session = sessions.of(session)
  elseif session ~= nil and getmetatable(session) ~= sessions then error('with: session is what c:session{} gave, or its text', 2) end
  if options.timeout ~= nil and not is_whole(options.timeout, 1, 3600000) then error('with: timeout must be a whole number of ms', 2) end
  if options.name ~= nil and (type(options.name) ~= 'string' or options.name == '') then error("with: name is a string, like 'Ann'", 2) end
  if options.read ~= nil and not reads[options.read] then error("with: read is 'linearizable', 'lease' or 'stale'", 2) end
  local token, why = users.token(self, options)
  if why then error('with: ' .. why, 2) end
  return setmetatable({ cluster = self, options = { token = token, timeout = options.timeout, read = options.read, session = session,
    name = options.name, user = options.user, node = options.node and pick(self, options.node) } }, handle)
end

function handle:call(name, ...) return ask(self.cluster, self.options, 'call', name, ...) end
function handle:query(name, ...) return ask(self.cluster, self.options, 'query', name, ...) end

--- Sends the command that ended last again, with the same number in its session. The history counts it once.
function handle:resend(...)
  if select('#', ...) > 0 then error('resend takes no arguments: it repeats the last command of this object', 2) end
  local sent = self.options.sent or error('resend: this object has sent no command in a session; use c:with { session = ... }:call first', 2)
  local again = setmetatable({ session = false, again = sent }, { __index = self.options })
  return ask(self.cluster, again, 'call', sent.call.name, unpack(sent.call.args, 1, sent.call.args.n))
end

-- Makes a client for one purpose. It is closed with the cluster.
local function own_client(self, one, timeout, token)
  local c = self.back:client(one, timeout)
  self.single[#self.single + 1], c.token = c, token or c.token
  return c
end

-- Opens a session: c:session{ ttl = ms, keep = false }. It is kept alive until session:close(), or until the cluster is closed. Use it in
-- c:with{ session = s }, or with its own call method. -> tidelock/session.lua; nil, error
local function open_session(self, options, token)
  local c = own_client(self, nil, self.timeout, token)
  local session, err = sessions.open(c, options)
  if not session then return nil, err end
  if (options or {}).keep ~= false then
    tasks.go(function()
      local keeper = own_client(self, nil, session.ttl, token)
      local kept, why
      repeat
        tasks.sleep(session.ttl / 3)
        if session.closed then return end
        kept, why = session:keep(keeper)
      until not kept and why.code == 'SESSION_EXPIRED'
    end)
  end
  return session
end

function cluster:session(options) return open_session(self, options) end
function handle:session(options) return open_session(self.cluster, options, self.options.token) end

-- Watches events: c:watch('kv.changed', { prefix, from, node }). -> tidelock/watch.lua
function cluster:watch(what, options)
  local one = options and options.node and pick(self, options.node)
  local watch, err = self.back:client(one, self.timeout):watch(what, options and { from = options.from, prefix = options.prefix })
  self.single[#self.single + 1] = watch
  return watch, err
end

-- Follows a query: c:live('kv.get', 'a'), or c:with{ node = 1 }:live('kv.get', 'a'). -> tidelock/live.lua
function handle:live(name, ...)
  local options = self.options
  local c = own_client(self.cluster, options.node, options.timeout or self.cluster.timeout, options.token)
  c.read = options.read
  local live, err = c:live(name, ...)
  self.cluster.single[#self.cluster.single + 1] = live
  return live, err
end

function cluster:live(name, ...) return self:with({}):live(name, ...) end

-- Starts a worker for a task: c:work('shop.charge', { './charge.sh' }), or with a Lua handler. -> tools/cluster/workers.lua
function cluster:work(name, handler, options) return require 'tools.cluster.workers'.new(self, name, handler, options) end

-- Checks that the results of clients' calls are linearizable: tools/cluster/call_history.lua. Raises an error with the reason if they are
-- not.
function cluster:check_history(mapping, options)
  return self.calls:check(mapping, options and options.seconds)
end

-- --- time and recorded events ---

function cluster.sleep(_, ms)
  tasks.note_wait 'time'
  tasks.sleep(guard.stretch(ms))
end

-- Runs f at the same time as the following code. -> a task; its wait() returns the results of f
function cluster.go(_, f, ...) return tasks.background(f, ...) end

-- Returns ms since the cluster was opened.
function cluster:time() return self.back.now() - self.started end

-- Records an action of the script on node `id`, or nil, and the links that it has changed. The presenter's controls set `by_hand` meanwhile.
-- `step` has the focus and the speed of a step.
function cluster:happened(kind, id, text, step)
  if not self.started then return end -- the first start of all nodes is not recorded
  text = text or ('%s node %d'):format(kind, id)
  local acted_at = self.acted_at -- see tools/cluster/live.lua
  self.acted_at = nil
  if self.back.tell then self.back:tell(kind, text, id) end
  self.recording:add('script', { what = kind, node = id, text = text, by_hand = self.by_hand or nil,
    focus = step and step.focus, speed = step and step.speed }, acted_at)
  faults.record(self, acted_at)
  if not self.cuts_changed then return end
  local links = {}
  for _, link in pairs(self.cuts) do links[#links + 1] = { link[1].id, link[2].id } end
  table.sort(links, function(a, b) return a[1] * 100 + a[2] < b[1] * 100 + b[2] end)
  self.cuts_changed = nil
  self.recording:add('links', { cut = links }, acted_at)
end

function cluster:note(format, ...)
  local text = select('#', ...) > 0 and format:format(...) or format
  self:happened('note', nil, text)
  self.back.say(('%6.2f s  %s\n'):format(self:time() / 1000, text))
end

cluster.step = require 'tools.cluster.step'
cluster.guard = guard.enable
cluster.display = require 'tools.cluster.display'

function cluster:prompt(text, options)
  tasks.note_wait 'time'
  guard.settle()
  for _, one in ipairs(running) do if one.back.catch_up then one.back:catch_up() end end
  return presenter.prompt(self, text, options, running)
end

-- Returns what the snapshot format has written into the node's newest snapshot; nil, why.
function cluster:snapshot_text(which) return require 'tools.native.snapshot_text'(pick(self, which)) end

-- Writes the recording as a web page, an animation or JSON lines: report{ html = FILE, svg = FILE, trace = FILE, title = TEXT }.
function cluster:report(options) return require 'tools.cluster.report'.write(self, options) end

-- --- waiting ---

-- Waits until f() returns a value, for at most `within` ms. Then raises an error with `what`: a string, or a function that returns one.
function cluster:wait(what, within, f)
  local deadline = self.back.now() + (within or LEADER_MS)
  repeat
    local value = f()
    if value then return value end
    tasks.note_wait 'time'
    tasks.sleep(POLL_MS)
  until self.back.now() > deadline
  error(('waited %d ms for %s%s'):format(within or LEADER_MS, type(what) == 'function' and what() or what, steering.reminder(self)), 0)
end

function cluster:leader()
  return self:wait_leader {}
end

-- The script did not stop this node, so its log says why it ended.
local function check_alive(n)
  local why = n:failed()
  if why then error(why, 0) end
end

function cluster:wait_leader(options)
  options = options or {}
  local not_node = options.not_node and pick(self, options.not_node)
  return self:wait('a leader', options.within, function()
    local best, term
    for _, n in ipairs(self.list) do
      check_alive(n)
      local s = n ~= not_node and n:alive() and n:status()
      if s and s.role == 'leader' and (not term or s.term > term) then best, term = n, s.term end
    end
    return best
  end)
end

local function describe(statuses)
  local parts = {}
  for i, s in ipairs(statuses) do
    parts[i] = s.down and ('node %d does not answer'):format(s.id) or ('node %d has applied entry %.0f of %.0f (digest %s)%s'):format(s.id,
      s.applied, s.last, s.digest:sub(1, 8), s.leader == 0 and ' and knows no leader' or '')
  end
  return table.concat(parts, '; ')
end

-- Waits until all nodes that were started, except removed ones, are up and have applied the same entries, with equal digests. -> applied index,
-- digest. It also waits for the seal of that state, so that an idle cluster stays at the returned index.
function cluster:wait_equal(options)
  local all, first_digest
  local list = self:wait(function() return 'all nodes equal: ' .. describe(all) end, (options or {}).within or EQUAL_MS, function()
    all = {}
    for _, n in ipairs(self.list) do
      check_alive(n)
      local s = n.joined and not n.left and (n:alive() and n:status() or { id = n.id, down = true })
      -- A removed node that the others can reach ends soon, and that is worth waiting for.
      if s and not ((s.down or next(self.cuts)) and is_removed(self, n.id)) then all[#all + 1] = s end
    end
    if not settled(all) then return false end
    first_digest = first_digest or all[1].digest
    for _, s in ipairs(all) do
      if s.agreed.sealing and s.digest == first_digest then return false end
    end
    return all
  end)
  return list[1].applied, list[1].digest
end

-- Waits until every running node knows that the entry `index` is committed; nil: the leader's last entry. -> index
function cluster:wait_commit(index, options)
  if type(index) == 'table' then index, options = nil, index end
  return self:wait('a commit on every node', (options or {}).within or EQUAL_MS, function()
    local all = self:status()
    if not index then
      for _, s in ipairs(all) do if s.role == 'leader' then index = s.last end end
    end
    for _, s in ipairs(all) do
      if not index or not s.down and (s.commit or 0) < index then return nil end
    end
    return index
  end)
end

-- --- faults ---

-- Reports a fault that this mode cannot cause as an error at the script's line.
local function must(verb, done, why)
  if not done then error(('%s: %s'):format(verb, why), 3) end
  return done
end

local function cut(self, from, to, on)
  local name = from.id * 100 + to.id
  if (self.cuts[name] ~= nil) == on then return true end
  local done, why = self.back:cut(from, to, on)
  if done then self.cuts[name], self.cuts_changed = on and { from, to } or nil, true end
  return done, why
end

local function names(list)
  local ids = {}
  for i, one in ipairs(list) do ids[i] = one.id end
  return table.concat(ids, ' ')
end

-- Splits the nodes into groups without links between them. A group is a list of nodes; one may be 'rest'. Nodes in no group form another group.
function cluster:partition(...)
  local groups, of, rest = {}, {}, {}
  for i = 1, select('#', ...) do
    local group = select(i, ...)
    if type(group) == 'table' and not group.id then
      local members = {}
      for j, which in ipairs(group) do
        members[j] = pick(self, which)
        if of[members[j].id] then error(('partition: node %d is in two groups'):format(members[j].id), 2) end
        of[members[j].id] = group
      end
      groups[#groups + 1] = members
    elseif group ~= 'rest' then error("partition: takes lists of nodes and 'rest', like c:partition({ 1 }, 'rest')", 2) end
  end
  for _, n in ipairs(self.list) do
    if not of[n.id] then
      of[n.id] = rest
      rest[#rest + 1] = n
    end
  end
  if #rest > 0 then groups[#groups + 1] = rest end
  for _, a in ipairs(self.list) do
    for _, b in ipairs(self.list) do
      if a ~= b then must('partition', cut(self, a, b, of[a.id] ~= of[b.id])) end
    end
  end
  local text = {}
  for i, group in ipairs(groups) do text[i] = names(group) end
  self:happened('partition', nil, 'partition: ' .. table.concat(text, ' | '))
end

-- Cuts or repairs links: those between two nodes, or those that a string like '2->1' names.
local function set_links(self, verb, a, b, one_way)
  local route, text = a, nil
  if type(a) == 'string' then
    if b ~= nil or one_way then error(("%s: a string like '2->1' takes no further argument; name a node by its number"):format(verb), 3) end
  else
    a, b = pick(self, a, 3).id, pick(self, b, 3).id
    if a == b and verb == 'cut' then error('cut: takes two nodes', 3) end
    route, text = a .. (one_way and '->' or '-') .. b, not one_way and ('%s %d and %d'):format(verb, a, b)
  end
  for _, link in ipairs(a == b and none or steering.links(self, route, verb)) do
    local done, why = cut(self, self.list[link[1]], self.list[link[2]], verb == 'cut')
    if not done then error(('%s: %s'):format(verb, why), 3) end
  end
  self:happened(verb, nil, text or verb .. ' ' .. route)
end

-- With { one_way = true }, only messages from a to b are lost.
function cluster:cut(a, b, options) set_links(self, 'cut', a, b, options and options.one_way) end
function cluster:reconnect(a, b) set_links(self, 'reconnect', a, b) end

-- Loses this fraction of the messages between nodes: 0.1, or { lost = 0.1, doubled = 0.05, overtaken = 0.1 }.
function cluster:lose(share)
  local all = type(share) == 'table' and share or { lost = share }
  must('lose', self.back:lose(all.lost or 0, all.doubled or 0, all.overtaken or 0))
  self.losing = math.max(all.lost or 0, all.doubled or 0, all.overtaken or 0) > 0
  faults.mark(self, 'lossy network', nil, self.losing and (all.lost or 0) ~= 0 and { share = all.lost })
  self:happened('lose', nil, ('messages between nodes: %g lost, %g doubled, %g overtaken'):format(all.lost or 0, all.doubled or 0,
    all.overtaken or 0))
end

-- slow(node, { disk = ms, script = ms, snapshots = ms }): the longest time for a write, an entry, a step of a snapshot; and `links`, the
-- longest delay to and from it. slow{ links = ms }: the longest delay between nodes, or `from` and `to` a node or a zone.
function cluster:slow(which, how)
  if type(which) == 'table' and (which.from or which.to) then
    local function place(given) return type(given) == 'table' and pick(self, given, 3).id or given end
    local from, to = place(which.from), place(which.to)
    must('slow', self.links:slow(self.back, from, to, which.links))
    self:happened('slow', nil, ('links from %s to %s take up to %s'):format(from or 'any node', to or 'any node', duration_text(which.links)))
  elseif type(which) == 'table' and which.links then
    must('slow', self.back:slow(nil, { links = which.links }))
    faults.mark(self, 'slow network', nil, which.links ~= 0 and { ms = which.links })
    self:happened('slow', nil, 'links take up to ' .. duration_text(which.links))
  else
    local one = pick(self, which)
    if type(how) ~= 'table' then error('slow: say what, like { disk = 50 }', 2) end
    if how.disk or how.script or how.snapshots or not how.links then
      must('slow', self.back:slow(one, how))
      for _, part in ipairs { 'disk', 'script', 'snapshots' } do
        faults.mark(self, 'slow ' .. part, one.id, how[part] and how[part] ~= 0 and { ms = how[part] })
      end
    end
    if how.links then
      must('slow', self.links:slow(self.back, one.id, nil, how.links))
      self.links:slow(self.back, nil, one.id, how.links)
    end
    self:happened('slow', one.id)
  end
  self.slowed = true
end

-- Sets the node's wall clock off by `ms` from now on.
function cluster:skew(which, ms)
  local one = pick(self, which)
  must('skew', self.back:skew(one, ms))
  faults.mark(self, ms > 0 and 'clock behind' or 'clock ahead', one.id, false)
  faults.mark(self, ms > 0 and 'clock ahead' or 'clock behind', one.id, ms ~= 0 and { ms = math.abs(ms) })
  self:happened('skew', one.id, ('the clock of node %d is off by %s'):format(one.id, duration_text(ms)))
end

-- Fills the node's disk; fill_disk(node, false) makes room again.
function cluster:fill_disk(which, on)
  local one = pick(self, which)
  must('fill_disk', self.back:fill(one, on ~= false))
  self.filled = true
  faults.mark(self, 'disk full', one.id, on ~= false)
  self:happened('fill_disk', one.id, ('the disk of node %d %s'):format(one.id, on ~= false and 'is full' or 'has room'))
end

-- Damages bytes of a stopped node: corrupt(node, { file = 'log' | 'vote', at = 'tail' | offset, bytes = n }). -> where
function cluster:corrupt(which, what)
  local one = pick(self, which)
  what = type(what) == 'table' and what or error("corrupt: say what, like { file = 'log', at = 'tail', bytes = 4 }", 2)
  if what.file ~= 'log' and what.file ~= 'vote' then error("corrupt: file is 'log' or 'vote'", 2) end
  local at = what.at ~= nil and what.at or 'tail'
  if at ~= 'tail' and not is_whole(at, 0, 2^50) then error("corrupt: at is 'tail' or an offset", 2) end
  local where = must('corrupt', self.back.corrupt(one, what.file, at ~= 'tail' and at or nil, what.bytes or 1))
  self:happened('corrupt', one.id, ('node %d: %s spoilt'):format(one.id, where))
  return where
end

-- Empties the disk of a stopped node, which thereby forgets its identity, its vote and its log.
function cluster:wipe(which)
  local one = pick(self, which)
  if one:alive() then error(('wipe: node %d runs; stop or kill it first'):format(one.id), 2) end
  must('wipe', self.back.wipe(one))
  one.left = nil
  faults.mark(self, 'disk wiped', one.id, true)
  self:happened('wipe', one.id, ('wipe the disk of node %d'):format(one.id))
  self.recording:wiped(one.id)
end

-- Repairs all links, and makes room on all disks. Nodes that are down or paused stay so.
function cluster:heal()
  for _, a in ipairs(self.list) do
    for _, b in ipairs(self.list) do if a ~= b then cut(self, a, b, false) end end
  end
  self.links:heal(self.back)
  if self.losing then self.back:lose(0, 0, 0) end
  if self.slowed then self.back:slow(nil, {}) end
  for _, n in ipairs(self.list) do
    if self.slowed then self.back:slow(n, {}) end
    if self.filled then self.back:fill(n, false) end
  end
  self.losing, self.slowed, self.filled = nil, nil, nil
  faults.unmark(self, 'heal')
  self:happened('heal', nil, 'heal')
end

-- --- closing ---

-- Ends all nodes. Raises the error of a failed task for which no code waited. failure: the error that has ended the script
function cluster:close(failure)
  local kept = {}
  for _, one in ipairs(running) do if one ~= self then kept[#kept + 1] = one end end
  if #kept == #running then return end
  local is_settled, task_failure = true, nil
  if self.pins and self.mode ~= 'sim' and not failure then
    self.pins.script_has_ended = true
    is_settled, task_failure = tasks.without_script(guard.settle) -- the last picture needs current pins
  end
  running = kept
  if self.back.catch_up and not failure then self.back:catch_up() end
  self.recording:add('ended', { ok = not failure, text = failure and tostring(failure) or 'the script has ended' })
  if self.pins and not failure then self.pins:warn_of_broken() end
  presenter.detach(self)
  if setting.html then self:report { html = setting.html } end
  for _, free in pairs(self.free) do for _, c in ipairs(free) do c:close() end end
  for _, c in ipairs(self.single) do c:close() end
  self.back:close()
  if #running == 0 then tasks.drop() end
  if not is_settled then error(task_failure, 0) end
  tasks.check()
end

-- Closes every cluster that a script left open.
function cluster.close_all(failure)
  while running[1] do running[#running]:close(failure) end
end

steering.extend(cluster)
known.enforce(cluster)
known.enforce(handle)

return setmetatable(cluster, { __call = function(_, options) return open(options) end })
