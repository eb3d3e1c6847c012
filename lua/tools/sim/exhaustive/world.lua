-- tools/sim/exhaustive/world.lua: a machine and its clients, and the steps that they can take: calls, retries, faults and time.
--
-- No function changes a state: each step gives a new one. A state stays usable until a step is taken from an earlier one.
--
--   state    level (of the branch), clock (ms), term; calls, faults, waits, steps: how many led here; clients
--   clients  known: by source, the ids that answers brought; open: requests that may come again; sessions: { id, seq } of each client;
--            used: the calls that are made only once, and were made; text: all of this, the same for clients that will act alike
--   call     name, args (packed), payload, query, session, allow; lenient: its SCRIPT_ERROR fails nothing; single: it is made only once
local answers, branch, machine = require 'tools.sim.exhaustive.answers', require 'tools.native.branch', require 'tools.native.machine'
local native, wire = require 'tools.native', require 'tidelock.wire'
if jit then jit.off(true, true) end

local DAY = 24 * 3600 * 1000

local world, methods = { WAIT_MAX = 3660 * DAY }, {} -- ms: a deadline that is further away does not count
methods.__index = methods

local CONFIGURATION, BUNDLE = 2, 3
local START = 1700000000000 -- ms; the same as in seeds
local LUA_BYTES = 64 * 1024 * 1024 -- likewise
local SESSION_TTL, KEEP_EVERY = 7 * DAY, 6 * DAY
local CALLS_TAKE = 1000 -- ms: more than all steps between two waits
local REFUSALS_KEPT = 10000
local FAILS = { SCRIPT_ERROR = true, BUDGET = true, DEPTH = true }
local COMMAND, text_of = branch.COMMAND, branch.text

local function value_of(bytes) return (select(2, wire.unpack(bytes))) end

local function copy(from)
  local to = {}
  for key, value in pairs(from) do to[key] = value end
  return to
end

-- --- clients -------------------------------------------------------------------------------------------------------------------------

-- Gives the clients their text. -> them
local function sealed(clients)
  local parts = { answers.text(clients.known), #clients.open, clients.used }
  for _, request in ipairs(clients.open) do
    parts[#parts + 1] = ('%s %s %s %d '):format(request.teaches, request.client or 0, request.ran, #request.payload) .. request.payload
  end
  for _, session in ipairs(clients.sessions) do parts[#parts + 1] = session.id .. ' ' .. session.seq end
  clients.text = table.concat(parts, '\n')
  return clients
end

-- Returns the ticket for a client's next command. Like tidelock/session.lua, it says which answers have arrived.
local function next_ticket(clients, client)
  local session = clients.sessions[client]
  local seq = session.seq + 1
  local lowest = seq
  for _, request in ipairs(clients.open) do
    if request.fault == 'lost' and request.session == session.id then lowest = math.min(lowest, request.seq) end
  end
  return { session.id, seq, lowest }
end

-- Returns the payload of a client's next call. If the function has a rule, client 1 is the end user dev|a, with the role that it needs.
local function payload_of(call, clients, client)
  local ticket = call.session and next_ticket(clients, client)
  if call.allow then
    local claims = type(call.allow) == 'table' and call.allow or nil
    ticket = machine.ticket({ user = 'dev|' .. string.char(97 + (client - 1) % 26), claims = claims }, ticket)
  end
  return ticket and call.payload .. wire.pack(ticket) or call.payload
end

local function count_seq(clients, client)
  local session = clients.sessions[client]
  clients.sessions = copy(clients.sessions)
  clients.sessions[client] = { id = session.id, seq = session.seq + 1 }
end

-- --- entries -------------------------------------------------------------------------------------------------------------------------

local function following(state, entries, ms)
  return { level = state.level + entries, clock = state.clock + ms, term = state.term, calls = state.calls, faults = state.faults,
    waits = state.waits, steps = state.steps + 1, clients = state.clients }
end

-- Returns how an entry or a query failed; nil: it did not.
local function failure_of(self, result)
  if not result.failed then return nil end
  self.parked = result.parked
  return text_of(result.why)
end

-- Reads the answer of a call. -> ok; the packed answer if the caller needs it, or the error; a failure
local function read(self, call, result)
  local failure = failure_of(self, result)
  local offer = self.space.offers[call.name]
  if result.ok and offer and offer.returns then failure = failure or self.branch.machine:answer_mismatch(call.name, text_of(result.answer)) end
  if result.ok then return true, (self.tells or self.sources[call.name]) and text_of(result.answer), failure end
  if result.parked then return false, { code = 'PARKED', message = '' }, failure end
  local bytes = text_of(result.answer)
  local err = self.refusals[bytes]
  if not err then
    self.refusals_count = (self.refusals_count + 1) % REFUSALS_KEPT
    if self.refusals_count == 0 then self.refusals = {} end
    err = value_of(bytes)
    self.refusals[bytes] = err
  end
  if FAILS[err.code] and not (call.lenient and err.code == 'SCRIPT_ERROR') then
    failure = failure or ('%s ends with %s: %s; mend it, or refuse such a call with ctx.fail'):format(call.name, err.code, err.message)
  end
  return false, err, failure
end

-- Applies an entry that no call makes, at the state's clock. -> a failure, the result
local function apply(self, state, kind, payload)
  local result = self.branch:apply(state.level, kind, state.term, state.clock, payload)
  state.level = state.level + 1
  if result.ran.size > 0 then self.ran = text_of(result.ran) end
  return failure_of(self, result), result
end

local function open_session(self, state)
  state.clock = state.clock + 1
  local failure, result = apply(self, state, branch.SESSION, wire.pack { 'open', SESSION_TTL })
  return failure, { id = value_of(text_of(result.answer)), seq = 0 }
end

-- Lets the clients keep their sessions alive, from the state's clock up to `end_ms`. They do so at fixed times, so equal states stay equal.
-- -> a failure
local function keep_sessions(self, state, end_ms)
  local first = math.max(1, math.ceil((state.clock - CALLS_TAKE - START) / KEEP_EVERY))
  for ms = START + first * KEEP_EVERY, end_ms, KEEP_EVERY do
    state.clock = math.max(state.clock, ms)
    for _, session in ipairs(state.clients.sessions) do
      local failure = apply(self, state, branch.SESSION, wire.pack { 'keep', session.id })
      if failure then return failure end
    end
  end
end

-- --- steps ---------------------------------------------------------------------------------------------------------------------------

--- Runs a call, 1 ms after the step before. client: whose session it is sent in, if it needs one
---@return boolean ok, any answer packed, or the error, string? failure, boolean changed
function methods:send(state, call, client)
  local payload = payload_of(call, state.clients, client)
  local result = call.query and self.branch:query(state.level, state.clock, payload)
    or self.branch:apply(state.level, COMMAND, state.term, state.clock + 1, payload)
  local ok, answer, failure = read(self, call, result)
  return ok, answer, failure, result.changed
end

--- Returns the state after `send`. answer: packed, if the call succeeded. fault: nil; 'lost': the client gets no answer, and may send the
--- command again; 'late': the client has sent it twice, and the other copy may still arrive. changed: of `send`
function methods:sent(state, call, client, answer, fault, changed)
  local entries = call.query and 0 or 1
  local after, before = following(state, entries, entries), state.clients
  after.calls = state.calls + 1
  local sources = after.calls ~= self.last_call and self.sources[call.name]
  local known = answer and sources and fault ~= 'lost' and answers.learn(before.known, sources, answer) or before.known
  local in_session = call.session and not call.query
  if not (fault or in_session or call.single or known ~= before.known) then return after end
  local clients = copy(before)
  clients.known = known
  if call.single then clients.used = before.used .. call.payload end
  if fault then
    local session = in_session and before.sessions[client]
    after.faults, clients.open = state.faults + 1, copy(before.open)
    clients.open[#clients.open + 1] = { call = call, fault = fault, step = after.steps, ran = changed, client = session and client,
      teaches = (sources or session) and fault == 'lost' or false, session = session and session.id, seq = session and session.seq + 1,
      payload = payload_of(call, before, client) }
  end
  if in_session then count_seq(clients, client) end
  after.clients = sealed(clients)
  return after
end

--- Returns whether a call that is made only once has been made.
function world.has_made(state, call) return state.clients.used:find(call.payload, 1, true) ~= nil end

--- Lets the open request at this place arrive again, with its ticket. A client that has lost its session since sends it in the new one.
---@return table state, string? failure, boolean ok, any answer
function methods:again(state, at)
  local after, clients, request = following(state, 1, 1), copy(state.clients), state.clients.open[at]
  local call, payload = request.call, request.payload
  clients.open = copy(clients.open)
  table.remove(clients.open, at)
  if request.fault == 'lost' and request.session and request.session ~= clients.sessions[request.client].id then
    payload = payload_of(call, clients, request.client)
    count_seq(clients, request.client)
  end
  local result = self.branch:apply(state.level, COMMAND, state.term, after.clock, payload)
  local ok, answer, failure = read(self, call, result)
  if result.changed and request.ran and self.once[call.name] then
    failure = failure or ('%s has taken effect twice: it came again, and changed a row, a timer or the events'):format(call.name)
  end
  local sources = ok and request.teaches and state.calls ~= self.last_call and self.sources[call.name]
  if sources then clients.known = answers.learn(clients.known, sources, answer) end
  after.clients = sealed(clients)
  return after, failure, ok, answer
end

--- Returns the ms until the first deadline, or the last one: 0 if it has come; nil if there is none within world.WAIT_MAX.
function methods:until_due(state, last)
  local due = self.branch:deadline(state.level, last or false)
  return due > 0 and due - state.clock <= world.WAIT_MAX and math.max(0, due - state.clock) or nil
end

--- Lets time pass. If something is due then, the leader writes one entry for it.
---@return table state, string? failure
function methods:wait(state, ms)
  local after, due = following(state, 0, 0), self:until_due(state)
  local failure = keep_sessions(self, after, state.clock + ms)
  after.clock, after.waits = state.clock + ms, state.waits + 1
  if not failure and due and due <= ms then failure = apply(self, after, branch.DUE, '') end
  return after, failure
end

--- Lets time pass without a leader. The next one begins its term, and has not got to what is due yet.
---@return table state, string? failure
function methods:failover(state, ms)
  local after = following(state, 0, ms)
  after.faults, after.term = state.faults + 1, state.term + 1
  return after, (apply(self, after, branch.NOOP, ''))
end

--- Ends a client's session. The client starts again, and opens another.
---@return table state, string? failure
function methods:crash(state, client)
  local after, clients = following(state, 0, 1), copy(state.clients)
  after.faults = state.faults + 1
  local failure = apply(self, after, branch.SESSION, wire.pack { 'end', clients.sessions[client].id })
  if failure then return after, failure end
  clients.sessions = copy(clients.sessions)
  failure, clients.sessions[client] = open_session(self, after)
  after.clients = sealed(clients)
  return after, failure
end

--- Returns whether no equal state was noted before. steps: how many led here, if that matters; else 0
function methods:is_new(state, steps)
  return self.branch:visit(state.level, state.clock, ((steps * 64 + state.calls) * 64 + state.faults) * 64 + state.waits, state.clients.text)
end

-- --- beginning -----------------------------------------------------------------------------------------------------------------------

--- Returns the first state: the services are in force, each client has a session if it needs one, and the calls `before` have run.
---@return table state, string? failure
function methods:begin()
  local space = self.space
  local clients = sealed { known = {}, open = {}, sessions = {}, used = '' }
  local state = { level = 0, clock = START, term = 1, calls = 0, faults = 0, waits = 0, steps = 0, clients = clients }
  local failure = apply(self, state, branch.NOOP, '')
  for client = 1, space.clients do
    if failure then return state, failure end
    failure, clients.sessions[client] = open_session(self, state)
  end
  sealed(clients)
  for i, call in ipairs(space.before) do
    if failure then return state, failure end
    local ok, answer
    ok, answer, failure = self:send(state, call, 1)
    if not ok and not failure then error(('before[%d]: %s is refused: %s: %s'):format(i, call.name, answer.code, answer.message), 0) end
    state.calls = -math.huge -- these calls do not count, so none is the last one
    state, self.first_answers[i] = self:sent(state, call, 1, ok and answer), ok and answer
  end
  state.calls, state.steps = 0, 0
  return state, failure
end

--- Makes a machine with these bundles in force. Raises an error if one is refused. seed: of ctx.random
function world.machine(bundles, seed)
  local m = machine.make { lua_bytes_max = LUA_BYTES, runtime = native.C.RUNTIME_NEWEST }
  m:apply(1, 1, CONFIGURATION, START, ('all orders, seed %.0f'):format(seed))
  for i, bundle in ipairs(bundles) do
    local ok, why = m:apply(i + 1, 1, BUNDLE, START, bundle)
    if ok == false or ok == nil and why then
      m:close()
      error(ok == false and value_of(why).message or why, 0)
    end
  end
  return m
end

--- Makes a world of a space (tools/sim/exhaustive/space.lua). how: tells, every answer is returned; prunes, as for branch.new;
--- last_call, after so many calls none follows, so clients need not remember answers.
--- Callers read `ran`, the timers and handlers of the latest entry that had some, a line each; `parked`, no further step is possible; and
--- `first_answers`, those of the calls `before`.
function world.new(space, how)
  return setmetatable({ space = space, sources = space.sources, once = space.once, tells = how.tells, refusals = {}, refusals_count = 0,
    last_call = how.last_call, first_answers = {},
    branch = branch.new(world.machine(space.bundles, space.seed), how.prunes or false) }, methods)
end

function methods:close() self.branch:close() end

return world
