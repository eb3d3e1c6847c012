-- tools/cluster/sim.lua: the nodes of a cluster in mode 'sim': replicas in a simulated world, on virtual time.
--
-- Each cluster has a world, and the script's clock is that of the oldest. Scripts get here through lua/tools/cluster/prelude.lua.
local world, wire, machines = require 'tools.native.world', require 'tidelock.wire', require 'tidelock.node'
local reasons, node_facts = require 'internal.reasons', require 'tools.cluster.node_facts'
local client, tasks, setting = require 'tidelock.client', require 'tools.cluster.tasks', require 'tools.cluster.script_options'
local steering = require 'tools.cluster.steering'
local join_targets = require 'tools.cluster.join_targets'

local virtual, node = {}, {}
virtual.__index, node.__index = virtual, node

local WALL_START_MS, PAUSE_MS, STOP_MS, JOIN_MS, RETRY_MS = 1700000000000, 1e14, 60000, 60000, 500
local LINKS_MS, WRITE_MS, APPLY_MS, SNAPSHOT_MS, ELECTION_MS, HEARTBEAT_MS = 3, 2, 1, 20, 1000, 100
local SNAPSHOT_BYTES, SNAPSHOT_KEEP = 64 * 1024 * 1024, 100000 -- the defaults of `tidelock start`
local SLICE_MS = 10

local opened = {} -- the open clusters, oldest first; the `base` of each: virtual ms when its world began
local clock = 0 -- virtual ms while no world is open

local driver = {}
local function time_of(self) return self.base + self.world:now() end
function driver.now() return opened[1] and time_of(opened[1]) or clock end

-- Records the logs and pins of this instant.
local function record_frame(self)
  self.wants_frame = false
  self.world:record_frame()
  self.cluster.recording:poll()
end

-- Runs the world until `at`, or until it has news. The script must not continue between slices: it could notice something earlier than in a
-- run that nobody watches.
local function run_world(self, at, between)
  local cluster = self.cluster
  local sliced = between or cluster.recording.followers[1]
  self.world:record_messages(cluster.recording.followers[1] ~= nil)
  if self.wants_frame then record_frame(self) end
  repeat
    local slice = (self.slow_motion or self.frame_ms) and 1 or SLICE_MS
    local left = math.max(1, math.ceil(at - time_of(self)))
    local broken = self.world:run(sliced and math.min(left, slice - self.world:now() % slice) or left)
    setting.rest() -- virtual time has passed, so the script does not hang
    cluster.recording:poll()
    if broken then error(('the simulator found a broken promise: %s (seed %.0f)'):format(broken, self.seed), 0) end
    local failure = not self.options.may_fail and self.world:policy_error()
    if failure then error(('%s (seed %.0f); if the script expects that, give the cluster may_fail = true'):format(failure, self.seed), 0) end
    local news = self.world:stopped_for_news()
    if self.frame_ms and self.world:now() % self.frame_ms == 0 then record_frame(self) end
  until between and between() or news or time_of(self) >= at
end

-- Several worlds advance by 1 ms at a time, so that none is ahead when another has news.
function driver.idle(at)
  local first = opened[1]
  if first then run_world(first, opened[2] and driver.now() + 1 or at, first.between) else clock = at end
  for i = 2, #opened do
    while time_of(opened[i]) < driver.now() do run_world(opened[i], driver.now()) end
  end
  setting.clock(WALL_START_MS + driver.now())
end

-- --- clients ---

local own = setmetatable({ now = driver.now, sleep = tasks.sleep }, { __index = client })
own.__index = own

function own:close() self.to = nil end

-- Connects to one run of a node: a restart breaks the connection. A node that hangs accepts connections, too.
function own:connect()
  local one = self.list[self.at]
  if not one:alive() then return nil, ('node %d is down'):format(one.id) end
  if self.to ~= one or self.life ~= one.life then self.to, self.life, self.sign_at, self.asked = one, one.life, nil, {} end
  return true
end

local function refuse(entry, code, message) entry.refusal = wire.pack { code = code, message = message } end

-- Answers tidelock.guest, which a real node does outside its replica.
local function admit_guest(one, entry)
  local allowed, backing = one.world:allows_guests(one.id), one.backing
  if allowed == nil then return refuse(entry, 'NO_LEADER', 'this node has not caught up with a leader: try again, or ask another') end
  if not allowed then return refuse(entry, 'DENIED', "no deployed command or query has allow = 'guests' (tidelock help users)") end
  backing.guests = backing.guests + 1
  local user = ('guest|%032x'):format(backing.guests)
  entry.said = wire.pack { token = backing:credential(user), user = user }
end

-- Sends a request to a node. A paused node gets it when it continues.
local function deliver(one, entry)
  entry.world = one.world
  if one.paused then
    one.held[#one.held + 1] = entry
  elseif entry.name == 'tidelock.status' then
    entry.said = one.world:status(one.id)
  elseif entry.name == 'tidelock.guest' then
    admit_guest(one, entry)
  else
    local token = entry.from.token
    local caller = one.backing.callers[token]
    local number, code, why = one.world:request(one.id, entry.name, entry.args, entry.timeout, entry.read, entry.query, entry.dry_run,
      entry.session, entry.seq, entry.done_below, caller, caller and '' or token and require 'tidelock.hash'.sha256(token))
    if not number then return refuse(entry, code, why) end
    entry.number, entry.of_end_user = number, caller ~= nil
    if entry.name == 'tidelock.live' then entry.from.followed, entry.from.followed_world = entry.number, one.world end
  end
end

function own:post(name, args, options)
  self.id = self.id + 1
  local entry = { name = name, args = args, timeout = options.timeout_ms, read = options.read,
    from = self, query = options.query, dry_run = options.dry_run, session = options.session, seq = options.seq,
    done_below = options.done_below }
  self.asked[self.id] = entry
  deliver(self.to, entry)
  return self.id, true
end

-- Converts an error map to the form in which a client gets it.
local function as_sent(packed, index, definite)
  local _, map = wire.unpack(packed)
  map.definite, map.index = definite, index
  return wire.pack(map)
end

function own:receive(id, deadline)
  local entry = self.asked[id]
  local function outcome()
    -- A restore begins another world, which does not know the request.
    if entry.died or entry.world and entry.world ~= self.to.world then return { 'died' } end
    if entry.said then return { 'ok', entry.said, 0 } end
    if entry.refusal then return { 'error', entry.refusal, 0, true } end
    if not entry.number then return nil end
    local kind, value, index, definite = self.to.world:reply(entry.number)
    -- The world keeps the full error, for its checkers.
    if kind == 'error' and entry.of_end_user then value = require 'tools.native.machine'.redact(value) end
    return kind and { kind, value, index, definite }
  end
  -- An answer takes some time. One that is there already needs a timer, because the world has no news of it.
  local reply = outcome()
  if reply then tasks.sleep(1) else reply = tasks.wait(deadline, outcome) end
  if not reply then return nil, 'timeout' end
  self.asked[id], self.sign_at = nil, driver.now()
  if reply[1] == 'ok' then return true, nil, reply[2], reply[3] end
  if reply[1] == 'error' then return true, as_sent(reply[2], reply[3], reply[4]), nil, reply[3] end
  return nil, 'the node died'
end

-- --- watches ---

-- Waits for the next step of the watch. -> its kind, its packed value; nil: there was none in time
local function watch_step(self, deadline)
  local got = tasks.wait(deadline, function()
    if self.seen_world ~= self.list[1].world then return { 'gone' } end
    local what, bytes = self.seen_world:next_event(self.seen)
    return what and { what, bytes }
  end)
  if got then return got[1], got[2] end
end

function own:subscribe(name, args, deadline)
  local one = self.list[self.at]
  if not one.world:look(one.id) then return 'unreached', ('node %d is down'):format(one.id) end
  if one.paused then
    tasks.sleep(math.max(1, deadline - driver.now()))
    return 'timeout', 'timeout'
  end
  if name == 'tidelock.live' then
    self.answers = 1
    return client.subscribe(self, name, args, deadline)
  end
  local number, err = one.world:watch(one.id, args, math.max(1, math.floor(deadline - driver.now())))
  if not number then return 'answered', err end
  self.seen, self.seen_world = number, one.world
  local what, bytes = watch_step(self, deadline)
  if what == 'started' then return 'answered', nil, bytes end
  if what == 'ended' then return 'answered', bytes end
  return what and 'lost' or 'timeout', what and 'the node died' or 'timeout'
end

-- Waits for the next answer of the live query that was asked last.
local function hear_live(self, deadline)
  local got = tasks.wait(deadline, function()
    if not self.to or self.followed_world ~= self.to.world then return { 'gone' } end -- a restore has begun another world
    local answers, ended, told = self.to.world:follower(self.followed)
    if not answers then return { 'gone' } end
    return (ended or answers > self.answers) and { ended and 'tidelock.live_end' or 'tidelock.live', told, answers }
  end)
  if not got then return nil, 'timeout' end
  if got[1] == 'gone' then return nil, 'the node died' end
  self.answers = got[3]
  return got[1], string.char(0x91) .. got[2]
end

function own:hear(deadline)
  if self.followed then return hear_live(self, deadline) end
  local what, bytes = watch_step(self, deadline)
  if what == 'event' or what == 'position' then return 'tidelock.' .. what, bytes end
  if what == 'ended' then return 'tidelock.watch_end', string.char(0x91) .. bytes end
  return nil, what and 'the node died' or 'timeout'
end

function own:is_well()
  local status = self.list[self.at]:status()
  return status ~= nil and status.leader ~= 0
end

function own:unwatch()
  local backing = self.list[1].backing
  local current = not backing.closed and backing.world -- an earlier world is freed
  if self.seen and self.seen_world == current then current:unwatch(self.seen) end
  if self.followed and self.followed_world == current then current:unfollow(self.followed) end
  self.seen_world, self.followed_world = nil, nil
end

function own:status() return self.list[self.at]:status() end

-- Returns the status of the first node that is up.
function own:query_status()
  for _, one in ipairs(self.list) do
    local said = one:status()
    if said then return said end
  end
end

local function new_client(list, timeout)
  return setmetatable({ list = list, at = 1, id = 0, timeout = timeout }, own)
end

-- --- nodes ---

function node:address() return ('h:%d'):format(7299 + self.id) end

local function check_up(self)
  if not self:alive() then error(('node %d does not run'):format(self.id), 3) end
end

function node:run()
  self.formed = true
  self.life = (self.life or 0) + 1
  self.world:start(self.id)
end

-- Does what start --join does: asks until the cluster accepts or refuses the node, and then runs it.
local function enter(self, targets)
  local asked = new_client(targets, JOIN_MS)
  local deadline, answer, err = driver.now() + JOIN_MS, nil, nil
  repeat
    local incarnation = self.world:joiner(self.id)
    if incarnation then
      local facts = node_facts.of(self.backing.options, self.id)
      facts.id, facts.incarnation, facts.address = self.id, incarnation, self:address()
      answer, err = asked:call('tidelock.join', facts)
    end
    if err and not client.may_pass(err) then break end
    if not answer then tasks.sleep(RETRY_MS) end
  until answer or driver.now() >= deadline
  local known = answer and asked:query_status()
  if not known then
    self.refused = err and err.message or 'nobody answered'
    return
  end
  self.world:joiner(self.id, known.cluster)
  self.let_in = true
  self.wiped = nil
  self:run()
end

function node:start()
  if self:alive() then error(('node %d runs already'):format(self.id), 2) end
  if self.left then error(('node %d was removed: its directory is of no use any more'):format(self.id), 2) end
  self.joined = true
  local targets = not self.formed and join_targets(self)
  if targets then
    self.refused = nil
    self.cluster:happened('join', self.id)
    tasks.go(enter, self, targets)
    return self
  end
  self:run() -- if it refuses to start, failed() has the reason
  self.wanted = true
  self.cluster:happened('start', self.id)
  return self
end

-- Ends the requests that wait for a node: their clients learn that the node is gone.
local function gone(self)
  for _, entry in ipairs(self.held) do entry.died = true end
  self.held, self.paused, self.wanted, self.stopping = {}, nil, nil, nil
end

--- Kills a node. With `keep`, its pending writes reach the disk first.
---@param one table
---@param keep boolean?
function virtual.crash(one, keep)
  record_frame(one.backing) -- its last state stays on the screen
  if keep then one.world:crash_keeping(one.id) else one.world:crash(one.id) end
  gone(one)
end

function node:kill()
  check_up(self)
  virtual.crash(self)
  self.cluster:happened('kill', self.id)
  return self
end

function node:stop()
  check_up(self)
  if self.paused then error(('node %d is paused: resume it first'):format(self.id), 2) end
  self.world:stop(self.id)
  self.wanted, self.stopping = nil, true
  self.cluster:happened('stop', self.id)
  local down = tasks.wait(driver.now() + STOP_MS, function() return not self:alive() end)
  if not down then error(('node %d did not stop within %d ms%s'):format(self.id, STOP_MS, steering.reminder(self.cluster)), 2) end
  gone(self)
  return 0
end

function node:pause()
  check_up(self)
  record_frame(self.backing)
  self.world:pause(self.id, PAUSE_MS)
  self.paused = true
  self.cluster:happened('pause', self.id)
  return self
end

function node:resume()
  check_up(self)
  self.world:resume(self.id)
  self.paused = nil
  self.backing.wants_frame = true -- for pins that it has missed
  local held = self.held
  self.held = {}
  for _, entry in ipairs(held) do deliver(self, entry) end
  self.cluster:happened('resume', self.id)
  return self
end

function node:client(timeout) return new_client({ self }, timeout or 5000) end

-- Makes the node take a snapshot now, within ms (60000). -> { bytes, index, term } | nil, error
function node:snapshot(within) return self:client(within or 60000):snapshot() end

function node:status()
  local bytes = not self.paused and self.world:status(self.id)
  if not bytes then return nil end
  local _, answer = wire.unpack(bytes)
  return answer
end

-- Runs a query with packed arguments on the node's own state. -> packed value; nil, error; nil if the node is down
function node:peek(name, args)
  if not self:alive() then return nil end -- a follower of the recording may have killed it during this frame
  local ok, packed = self.world:peek(self.id, name, args)
  if ok then return packed end
  return nil, (select(2, wire.unpack(packed)))
end

function node:alive() return (self.world:look(self.id)) end

function node:said() return self.world:last_words(self.id) or '' end

function node:failed()
  if self.refused then return ('node %d may not join: %s'):format(self.id, self.refused) end
  if not self.wanted and not self.let_in or self:alive() then return nil end
  if reasons.match(self:said(), 'removed') then
    self.left, self.wanted, self.let_in = true, nil, nil
    return nil
  end
  if not self.wanted then return nil end
  return ('node %d ended: %s'):format(self.id, self:said())
end

-- --- the cluster's part ---

-- Bundles `[name=]file`, or name = file, as a starting node would load it.
local function bundles(options)
  local list = {}
  for name, file in pairs(options.machines or { options.machine }) do
    local mount, path = '', file
    if type(name) == 'string' then mount = name else
      local before, after = file:match('^([^=/]*)=(.*)$')
      if before then mount, path = before, after end
    end
    local bytes, why = machines.bundle(mount, path, mount == '' and 'any' or 'machine')
    if not bytes then error('cluster: ' .. why, 0) end
    list[#list + 1] = bytes
  end
  for _, kind in ipairs { 'format', 'policy' } do
    if options[kind] then
      local bytes, why = machines.bundle('', options[kind], kind)
      list[#list + 1] = bytes or error('cluster: ' .. why, 0)
    end
  end
  require 'tools.sim.hooks'.sort(list) -- refuses a second policy or format
  return list
end

-- Switches to virtual time.
function virtual.begin()
  tasks.drive(driver)
  setting.clock(WALL_START_MS)
end

local function begin_world(self)
  local begun = world.new(self.begins)
  for id = 1, self.options.nodes do begun:describe(id, node_facts.of(self.options, id)) end
  return begun
end

-- A viewer may set `between` in the result: a function that is called at least every 10 virtual ms, and returns true if it has changed the
-- cluster. `frame_ms` asks for frames at that interval, and `wants_frame` for one before time passes.
-- Beside the options of a cluster: world, other options for tools/native/world.lua; prepare(world), called before any node starts.
function virtual.open(cluster, options)
  if opened[1] and (setting.trace or setting.html) then
    error('cluster: --trace and --html record one cluster at a time: close the other first, or call c:report of each', 0)
  end
  local self = setmetatable({ list = {}, seed = setting.seed or options.seed or 1, base = 0, callers = {}, guests = 0 }, virtual)
  self.wants_frame = true
  local snapshots = options.snapshots or {}
  self.begins = { seed = self.seed + #opened, nodes = options.nodes, bundles = bundles(options), sweep_rows = 0,
    founders = options.founders or options.nodes, delay_ms = LINKS_MS,
    write_ms = WRITE_MS, apply_ms = APPLY_MS, election_ms = ELECTION_MS, heartbeat_ms = HEARTBEAT_MS, snapshot_ms = SNAPSHOT_MS,
    snapshot_bytes = snapshots.bytes or SNAPSHOT_BYTES, snapshot_entries = snapshots.entries or 0, snapshot_every = snapshots.every or 0,
    snapshot_keep = snapshots.keep or SNAPSHOT_KEEP, trace = setting.trace, record = true, no_pre_vote = options.prevote == false }
  self.options = options
  for name, value in pairs(options.world or {}) do self.begins[name] = value end
  self.world = begin_world(self)
  if opened[1] then
    self.base = driver.now() - self.world:now()
    for id = 1, options.nodes do self.world:skew(id, self.base) end
  end
  if options.prepare then options.prepare(self.world) end
  self.cluster, self.founders = cluster, options.founders or options.nodes
  for id = 1, options.nodes do
    self.list[id] = setmetatable({ id = id, name = 'node ' .. id, cluster = cluster, world = self.world, backing = self, held = {} }, node)
  end
  opened[#opened + 1] = self
  setting.clock(WALL_START_MS + driver.now())
  return self
end

-- Ends all nodes, and starts the founders again with the newest snapshot of one of them. -> true; nil, why
function virtual:restore(one)
  for _, n in ipairs(self.list) do if n:alive() then n:kill() end end
  tasks.sleep(1) -- lets waiting clients learn that no answer will come
  local old, now = self.world, driver.now()
  self.begins.seed = self.begins.seed + 1
  local new = begin_world(self)
  local done, why = new:restore(old, one.id, self.founders)
  if not done then
    new:close()
    return nil, why
  end
  old:close()
  self.cluster.recording:restored()
  self.world, self.base = new, now - new:now()
  for id, n in ipairs(self.list) do
    n.world, n.joined, n.let_in, n.left, n.refused = new, nil, nil, nil, nil
    n.formed = nil
    new:skew(id, self.base)
    if id <= self.founders then n:start() end
  end
  return true
end

-- Returns the new events of the nodes as JSON lines, or nil; and the time at which their clock began.
function virtual:events() return self.world:events(), self.base end

-- A client of all nodes may begin with any of them: it knows only addresses.
function virtual:client(one, timeout) return new_client(one and { one } or self.list, timeout) end

-- Returns a token that stands for an end user.
function virtual:credential(user, role)
  local token = ('simulated %s %s'):format(user, role or '')
  self.callers[token] = wire.pack(require 'tools.native.machine'.ticket { user = user, claims = { role = role } })
  return token
end

function virtual.now() return driver.now() end
virtual.say, virtual.write_file = setting.say, setting.write_file
function virtual.warn(text) setting.say(text, true) end

-- Writes a line to the transcript, if there is one.
function virtual:tell(what, text, id) self.world:tell(what, text, id) end

--- Returns the lines about the messages that are in flight or held, as JSON, and does not record them.
---@return string
function virtual:pending()
  self.cluster.recording:poll()
  self.world:record_pending()
  return self.world:events()
end

--- Brings the recorded logs, messages and pins up to this instant, for a frame that stays on the screen.
function virtual:catch_up()
  if self.closed then return end
  if self.cluster.pins then self.cluster.pins.due = true end -- a pin's `text` may depend on the script's variables
  record_frame(self)
  self.world:record_pending()
  self.cluster.recording:poll()
end

function virtual:cut(from, to, on)
  self.world:cut(from.id, to.id, on)
  return true
end

function virtual:lose(lost, doubled, overtaken)
  self.world:lose(lost, doubled, overtaken)
  return true
end

-- of: a node, or nil for the links between all. Values missing in `how` return to their defaults.
function virtual:slow(of, how)
  if of then self.world:slow(of.id, how.disk or WRITE_MS, how.script or APPLY_MS, how.snapshots or SNAPSHOT_MS)
  else self.world:delay(how.links or LINKS_MS) end
  return true
end

function virtual:skew(one, ms)
  self.world:skew(one.id, type(ms) == 'number' and self.base + ms or ms)
  return true
end

function virtual:fill(one, on)
  self.world:fill(one.id, on)
  return true
end

function virtual.wipe(one)
  one.world:wipe(one.id)
  one.let_in, one.wiped = nil, true
  one.formed = nil
  one.wanted = nil
  for id = 1, one.backing.founders do
    if not one.backing.list[id].wiped then return true end
  end
  one.world:dismiss_checks() -- the founders form a new cluster, whose log contradicts the old one
  return true
end

function virtual.corrupt(one, file, at, bytes)
  if one:alive() then return nil, ('node %d runs: stop or kill it first'):format(one.id) end
  return one.world:damage(one.id, file, at, bytes)
end

function virtual:close()
  clock, self.closed = driver.now(), true
  for i = #opened, 1, -1 do if opened[i] == self then table.remove(opened, i) end end
  self.world:close()
end

return virtual
