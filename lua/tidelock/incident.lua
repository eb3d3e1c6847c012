-- tidelock/incident.lua: plays what `tidelock incident` has written, on simulated nodes (tidelock help trials).
--
--   local r = require 'tidelock.incident'.open { nodes = { 1, 2, 3 }, leader = 1, files = 'incident.files', ... }
--   r:at(1200):cut(1, 2)
--   r:at(2350):time_out(2)
--   return r:at(9000):compare { leaders = { 1, 2 }, ... }
--
-- Simulated nodes are not exactly as quick as real ones. So a step may wait a moment for what was done before it in the cluster: a fault
-- waits for earlier commands of the log, and every step for the steps of a migration. All later steps then come as much later.
local cluster, tasks, setting = require 'tidelock.cluster', require 'tools.cluster.tasks', require 'tools.cluster.script_options'
local native, outcome = require 'tools.native.incident', require 'tools.incident.outcome'
local wire, deploy = require 'tidelock.wire', require 'internal.deploy'
local bundle_of, hash_of = require 'tidelock.node'.bundle, require 'tidelock.node'.hash
local is_end_user = require 'tools.native.machine'.is_end_user

local incident = {}

---@class tidelock.incident
---@field cluster table of tidelock.cluster. Its node 1 is the first of `nodes`, and so on
local player = {}
player.__index = player

local SIM_START_MS = 1700000001000 -- the wall clock of a new world
local FORM_MS = 100                -- a world needs about this time for its first leader
local SETTLE_MS = 200              -- a step waits at most so long for what came before it
local MIGRATE_MS = 60000           -- and at most so long for a migration that goes on
local LOGGED_MS = 600000           -- time-out of a request of the log
local CLOSE_MS = 2                 -- a link that was cut takes messages for so long
local RETRY_MS = 20
local LATE_TIMEOUTS = 10           -- a node's own election time-out fires so many time-outs late: only where the script has none

local function must(done, why)
  if not done then error(why, 0) end
  return done
end

-- Returns the node of the cluster that plays a recorded one.
local function pick(self, id)
  return self.nodes[id] or error(('there is no node %s in this incident'):format(tostring(id)), 3)
end

local function leads(self, one)
  local _, _, role = self.world:look(one.id)
  return role == 'leader'
end

local function steer(self, one)
  native.delay_timeouts(self.world, one.id, LATE_TIMEOUTS * self.election)
  native.pace(self.world, one.id, self.paced and 0 or nil)
end

local function pace(self, paced)
  self.paced = paced
  for _, one in ipairs(self.cluster:nodes()) do steer(self, one) end
end

-- --- time ---

-- Notes the answers that have come. -> true if no request waits that a step should wait for
local function collect(self)
  local open, awaited = {}, false
  for _, one in ipairs(self.open) do
    local kind, value, index, definite = nil, nil, nil, nil
    if one.number then kind, value, index, definite = self.world:reply(one.number) end
    if kind then
      local err = kind == 'error' and select(2, wire.unpack(wire.rough(value))) or kind == 'died' and { code = 'LOST' } or nil
      one.code, one.index, one.definite = err and err.code or 'ok', index, kind == 'ok' or kind == 'error' and definite
      one.value = not err and value or nil
      if err then err.definite = one.definite end
      if one.how.opens and not err then self.sessions[one.how.opens] = select(2, wire.unpack(value)) end
      self.cluster.calls:ended(one.call, nil, err)
    else
      open[#open + 1], awaited = one, awaited or one.awaited
    end
  end
  self.open = open
  return not awaited
end

-- Waits until ready() holds, for at most `ms`. Later steps come as much later. -> whether it holds
local function delay(self, ms, ready)
  local began = tasks.now()
  while not ready() and tasks.now() - began < ms do tasks.sleep(1) end
  self.late = self.late + tasks.now() - began
  return ready()
end

local function settle(self)
  delay(self, SETTLE_MS, function() return collect(self) end)
  for _, one in ipairs(self.open) do one.awaited = false end
end

local function await_migration(self)
  local one, applied, moved = self.migrates, nil, tasks.now()
  self.migrates = nil
  delay(self, MIGRATE_MS, function()
    if not native.has_steps_to_go(self.world, one.id) then return true end
    if tasks.now() - moved < SETTLE_MS then return false end
    local before = applied
    applied, moved = (one:status() or {}).applied, tasks.now()
    return applied == before
  end)
end

-- Lets the times of the script, and those of the cluster's report, begin now.
local function begin(self)
  local c = self.cluster
  c.recording:poll()
  self.zero, c.started = tasks.now(), tasks.now()
  c.recording:rewind()
end

--- Lets virtual time pass until this time of the incident.
---@param ms number since it began
---@return tidelock.incident self
function player:at(ms)
  if type(ms) ~= 'number' or not (ms >= 0 and ms <= 1e9) then error('at: wants ms from 0 to 1e9', 2) end
  if not self.zero then begin(self) end
  self.now = ms
  local at = self.zero + self.late + ms
  if at > tasks.now() then tasks.wait(at, function() collect(self) end) end
  if self.deployed then settle(self) end
  self.deployed = nil
  if self.migrates then await_migration(self) end
  return self
end

-- --- faults ---

local function add_link_verb(verb, text, is_fault, change)
  player[verb] = function(self, from, to)
    local a, b = pick(self, from), pick(self, to)
    if is_fault then settle(self) end
    change(self.world, a.id, b.id, is_fault)
    if verb == 'cut' then self.closed_at = tasks.now() + CLOSE_MS end
    self.cluster:happened(is_fault and 'cut' or 'heal', nil, text:format(from, to))
  end
end

local function cut(w, a, b, on) w:cut(a, b, on) end

-- cut(from, to), join(from, to): the link of one way breaks, and can be made again. stall, flow: it stays, and its messages wait.
add_link_verb('cut', 'the link from %d to %d fails', true, cut)
add_link_verb('join', 'the link from %d to %d returns', false, cut)
add_link_verb('stall', 'no message gets from %d to %d', true, native.stall)
add_link_verb('flow', 'messages get from %d to %d again', false, native.stall)

local function send(self, one)
  local how = one.how
  local mapped = self.sessions[how.session or one.of_session or '']
  local args = one.of_session and mapped and wire.pack { mapped } or one.args
  -- A session of the state has the sign of another cluster, and so would be closed to its token. An end user's has no such sign.
  local user = (mapped or not (how.session or one.of_session) or is_end_user(how.user)) and how.user or nil
  one.number = native.ask(self.world, one.node.id, one.name, args, { timeout = how.timeout or LOGGED_MS, forward = how.forward, user = user,
    claims = user and how.claims, by_name = how.by_name, session = mapped and how.session and mapped or how.session, seq = how.seq,
    done_below = how.done_below })
end

--- Ends a node as kill -9 does.
---@param id integer
function player:kill(id)
  local one = pick(self, id)
  settle(self)
  if one:alive() then one:kill() end
end

---@param id integer
function player:start(id)
  local one = pick(self, id)
  if not one:alive() then steer(self, one:start()) end
end

--- Has a node stand still until `resume`.
---@param id integer
function player:pause(id)
  local one = pick(self, id)
  settle(self)
  if one:alive() then one:pause() end
end

---@param id integer
function player:resume(id)
  local one = pick(self, id)
  if one:alive() and one.paused then one:resume() end
  for _, request in ipairs(self.open) do if request.node == one and not request.number then send(self, request) end end
end

--- Has the disk of a node begin no write for a time.
---@param id integer
---@param ms integer
function player:hang(id, ms)
  local one = pick(self, id)
  settle(self)
  native.hang(self.world, one.id, ms)
  self.cluster:happened('slow', one.id, ('the disk of node %d hangs for %d ms'):format(id, ms))
end

--- Sets how long a write of a node takes on average.
---@param id integer
---@param ms integer 0: it is quick
function player:slow(id, ms)
  local one = pick(self, id)
  self.world:slow(one.id, math.max(1, ms), 0, 1)
  self.cluster:happened('slow', one.id, ('the disk of node %d takes %d ms a write'):format(id, ms))
end

-- --- elections ---

--- Fires the election time-out of a node, unless it hears a leader.
---@param id integer
---@param how? 'in vain' the node did not win by it: its requests for votes are lost
function player:time_out(id, how)
  local one = pick(self, id)
  native.time_out(self.world, one.id, how ~= nil)
  self.cluster:happened('note', one.id, ('the election time-out of node %d fires%s'):format(id, how and ', in vain' or ''))
end

local function elect(self, one, ms)
  local began = tasks.now()
  local again = began + RETRY_MS
  return delay(self, ms, function()
    -- After a restart a candidate waits half an election timeout for silent voters, and each retry would begin that wait again.
    local may_retry = (tasks.now() - began) % self.election < self.election / 4
    local _, _, role = self.world:look(one.id)
    if role == 'leader' then return not native.has_steps_to_go(self.world, one.id) or not self.paced and one:status().service.migration end
    if may_retry and tasks.now() >= again and role ~= 'candidate' then
      again = tasks.now() + RETRY_MS
      native.time_out(self.world, one.id, false)
    end
  end)
end

--- Waits until a node leads, for at most two election time-outs. Fires its time-out again meanwhile.
---@param id integer
function player:leads(id) elect(self, pick(self, id), 2 * self.election) end

--- Has a leader give up, as one does that hears no majority or whose disk hangs.
---@param id integer
function player:step_down(id)
  local one = pick(self, id)
  settle(self)
  native.step_down(self.world, one.id)
end

--- Has a leader hand over.
---@param from integer
---@param to integer
function player:transfer(from, to)
  local old, new = pick(self, from), pick(self, to)
  settle(self)
  if leads(self, old) and not old.paused then
    native.ask(self.world, old.id, 'tidelock.transfer', wire.pack { new.id }, { timeout = self.election })
  end
  self.cluster:happened('note', old.id, ('node %d hands over to node %d'):format(from, to))
end

-- --- requests ---

local function ask(self, list, node, name, args, how)
  if self.closed_at then delay(self, CLOSE_MS, function() return tasks.now() >= self.closed_at end) end
  local one = { at = self.now or 0, node = node, name = name, args = args, how = how, awaited = not how.failed or how.failed == 'BUSY',
    call = self.cluster.calls:began('node ' .. how.node, name) }
  if name == 'tidelock.session_keep' or name == 'tidelock.session_end' then one.of_session = (select(2, wire.unpack(args)) or {})[1] end
  if self.opening[how.session or one.of_session or ''] and not self.sessions[how.session or one.of_session] then settle(self) end
  if how.opens then self.opening[how.opens] = true end
  list[#list + 1], self.open[#self.open + 1] = one, one
  if not node.paused then send(self, one) end
end

---@class tidelock.incident_request
---@field node integer gets it
---@field was? string 'ok', or the code of the refusal that the log gives
---@field failed? string in place of `was`: the code with which it failed; the log does not have it
---@field timeout? integer ms
---@field forward? boolean false: the node does not pass it on to the leader

---@class tidelock.incident_call: tidelock.incident_request
---@field name string 'kv.set'
---@field args? tidelock.value[]
---@field packed? string in place of `args`: their MessagePack
---@field answer? tidelock.value that the log gives

--- Sends a command, and does not wait for its answer.
---@param how tidelock.incident_call
function player:call(how)
  if type(how) ~= 'table' or type(how.name) ~= 'string' then
    error("call: takes a table, like { node = 1, name = 'kv.del', args = { 'a' } }", 2)
  end
  ask(self, self.calls, pick(self, how.node), how.name, how.packed or must(wire.pack(how.args or {})), how)
end

---@class tidelock.incident_deploy: tidelock.incident_request
---@field mount string
---@field code? string the main file, from the folder of the incident's files on; without it, an undeploy
---@field expect string the hash of the recorded code that it follows
---@field hash? string of the recorded code
---@field drop? string[] the maps whose rows it may delete
---@field accept_misfits? boolean
---@field paced? boolean its migration makes only the steps that `migrate` allows

--- Sends a deploy. The next step waits for its answer.
---@param how tidelock.incident_deploy
function player:deploy(how)
  local node, bundle = pick(self, how.node), how.bundle
  if how.code then
    local path = how.code:sub(1, 1) == '/' and how.code or self.directory .. '/' .. how.code
    local accepted, why, refused = bundle_of(how.mount, path, how.kind)
    bundle = must(accepted or self.runtime and refused, why) -- an older runtime may accept what the newest refuses
    self.hashes[how.hash or ''] = how.hash and hash_of(bundle)
  end
  local facts = { kind = how.kind or 'machine', mount = how.mount, expect = self.hashes[how.expect] or how.expect, budget = how.budget,
    any_version = how.any_version, drop = how.drop, accept_misfits = how.accept_misfits, abort = how.abort }
  settle(self)
  if how.paced then pace(self, true) end
  ask(self, self.deploys, node, bundle and 'tidelock.deploy' or 'tidelock.undeploy', must(wire.pack { facts, bundle }), how)
  self.cluster:happened('step', node.id, ('%s of %s at node %d'):format(bundle and 'deploy' or 'undeploy', how.kind or how.mount, how.node))
  self.deployed = true
end

--- Lets a leader make steps of a paced migration. The next step of the script waits for them.
---@param id integer
---@param steps integer
---@param last? 'last' the recorded migration has ended with them: other code may make more
function player:migrate(id, steps, last)
  local one = pick(self, id)
  settle(self)
  if last then pace(self, false) elseif self.paced then native.pace(self.world, one.id, steps) end
  self.migrates = one
end

--- Plays commands and steps of migrations from the file `commands`, each at its time.
---@param first integer
---@param last integer
function player:commands(first, last)
  self.stored = self.stored or must(wire.parts(must(native.load_steps(self.directory))))
  for number = first, last do
    local _, step = wire.unpack(self.stored[number] or error(('commands: the file has only %d'):format(#self.stored), 2))
    self:at(step[1])
    if step[2] == 'migrate' then self:migrate(step[3], step[4], step[5]) else self:call(step[3]) end
  end
end

--- Puts other code in force, of whatever version. Call it before the first `at`.
---@param word string 'MOUNT=FILE', as for tidelock deploy
---@param options? { drop: string[]?, accept: string[]? }
function player:code(word, options)
  if self.zero then error('code: call it before the first r:at', 2) end
  if self.runtime then error('code: new code needs the newest runtime; remove the option runtime from this script', 2) end
  local built = must(deploy.build(word, 'machine', true))
  local before = self.cluster:leader():status().service.mounts[built.mount]
  local done, err = self.cluster:deploy(word, { any_version = true, drop = options and options.drop, accept = options and options.accept })
  if not done then error(('code: %s: %s'):format(err.code, err.message), 2) end
  if before then self.hashes[before.hash] = built.hash end
end

-- --- the end ---

local function leaders_of(self)
  local by_term, terms, ids = {}, {}, {}
  for _, line in ipairs(self.cluster.recording.lines) do
    if line.role == 'leader' and not by_term[line.term] then by_term[line.term], terms[#terms + 1] = self.ids[line.node], line.term end
  end
  table.sort(terms)
  for i, term in ipairs(terms) do ids[i] = by_term[term] end
  return ids
end

--- Prints how this run compares with the record. A part that `recorded` lacks is not compared.
---@param recorded { leaders?: integer[], code?: table, rows?: table }
---@return integer code 0: nothing differs; else 1
function player:compare(recorded)
  delay(self, self.election, function() return collect(self) and not self.open[1] end)
  local is, furthest = { leaders = leaders_of(self) }, nil
  for _, one in ipairs(self.cluster:nodes()) do
    local _, status = wire.unpack(self.world:status(one.id) or '')
    if type(status) == 'table' and (not furthest or status.applied > furthest.applied) then furthest = status end
  end
  if furthest then is.code, is.rows = outcome.code(furthest.service), native.rows_of_node(self.world, furthest.id) end
  local report = outcome.compare(recorded, is, self.deploys, self.calls)
  report[#report + 1] = ('%s; %.1f s were played, and steps waited for %.1f s more'):format(report.differences == 0
    and 'nothing that was compared differs from the record' or 'this run differs from the record', (self.now or 0) / 1000, self.late / 1000)
  setting.say(table.concat(report, '\n') .. '\n')
  return report.differences == 0 and 0 or 1
end

---@class tidelock.incident_options
---@field nodes integer[] the ids of the voters, at most 7
---@field leader? integer at the beginning
---@field election integer ms
---@field heartbeat integer ms
---@field files string the folder beside the script
---@field index integer the last entry of the state there
---@field began integer cluster time, in ms since the Unix epoch
---@field paced? boolean the state is within a migration
---@field runtime? integer the nodes stay at this older runtime, so that recorded deploys get the rules that they had

local function check(options)
  local function wrong(text) error('incident: ' .. text, 3) end
  if type(options) ~= 'table' or type(options.nodes) ~= 'table' then wrong 'takes a table, as tidelock incident writes it' end
  for _, name in ipairs { 'election', 'heartbeat', 'index', 'began' } do
    if type(options[name]) ~= 'number' then wrong(name .. ' must be a number') end
  end
  if type(options.files) ~= 'string' then wrong 'files must name the folder beside the script' end
  if options.heartbeat < 1 or options.heartbeat >= options.election then wrong 'heartbeat must be at least 1, and less than election' end
  if setting.nodes and setting.nodes ~= #options.nodes then wrong 'the script names its nodes: leave out --nodes' end
end

--- Starts simulated nodes with the recorded state, and has the first leader elected.
---@param options tidelock.incident_options
---@return tidelock.incident
function incident.open(options)
  check(options)
  local self = setmetatable({ ids = options.nodes, nodes = {}, election = options.election, late = 0, open = {}, calls = {}, deploys = {},
    sessions = {}, opening = {}, hashes = {}, runtime = options.runtime }, player)
  self.directory = options.files:sub(1, 1) == '/' and options.files or ((setting.file or ''):match '^.*/' or './') .. options.files
  local unled_ms = options.leader and 0 or options.election + options.heartbeat -- until no node counts on the one that formed the cluster
  self.cluster = cluster.open_prepared { nodes = #options.nodes, may_fail = true, -- the recorded cluster's policy may have failed
    world = { election_ms = options.election, heartbeat_ms = options.heartbeat, delay_ms = 1, write_ms = 1, apply_ms = 0, sweep_rows = 0 },
    prepare = function(w)
      must(native.load_state(w, self.directory, options.index))
      for id = 1, #options.nodes do w:skew(id, options.began - FORM_MS - unled_ms - SIM_START_MS) end
      if options.runtime then native.hold_runtime(w, options.runtime) end
    end }
  self.world = self.cluster.back.world
  for place, id in ipairs(options.nodes) do self.nodes[id] = self.cluster:node(place) end
  pace(self, true)
  local first = pick(self, options.leader or options.nodes[1])
  if not elect(self, first, 10 * options.election) then
    error(('incident: node %d does not come to lead: %s'):format(self.ids[first.id], first:failed() or 'it gets no majority'), 2)
  end
  if not options.leader then
    native.step_down(self.world, first.id)
    tasks.sleep(unled_ms)
  end
  self.late = 0
  pace(self, options.paced == true)
  return self
end

return incident
