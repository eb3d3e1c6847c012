-- tools/test/random_calls.lua: makes random commands and queries for `check` and the determinism check, from a seed.
--
-- The calls are those of a simulated cluster's clients (tools/native/random_calls.lua): by the module's workload or its declared args, with
-- what earlier calls took and answered. Here time passes between them, sessions come and go, and now and then an argument is an edge case.
-- Workers answer the tasks, so that `done` and flows run too, and an operator cancels some of the flows that declare `cancel`.
local clients, test, wire = require 'tools.native.random_calls', require 'tidelock.test', require 'tidelock.wire'
local node, sorted = require 'tidelock.node', require 'internal.names'.sorted
local is_end_user = require 'tools.native.machine'.is_end_user

local made_up = { SPINS_MAX = 4 }

local function pick(draw, list) return list[draw(#list)] end

-- --- edge cases ----------------------------------------------------------------------------------------------------------------

local lists = { { 3, 1, 2, 5, 4 }, {}, { n = 1, name = 'a' } }

-- By the type of the argument that they replace. A number or a duration may also come as text.
local edges = {
  string = { '', 'a\0b', ('x'):rep(2000), '\255\254', '\195\169', '0', 'a b', '-1', 'true', '\127', 'a/b', ('key'):rep(400), unpack(lists) },
  number = { -1 / math.huge, 0, -1, 2 ^ 31, -2 ^ 31, 2 ^ 53, -2 ^ 53, 2 ^ 53 - 1, 1e300, 5e-324, 0.1, 0 / 0, 1 / 0, -1 / 0, 0.5, 1e15,
    '12', '5s', '1d', unpack(lists) },
  table = lists,
}

-- Puts an edge case in place of one argument.
local function to_the_edge(draw, list)
  if list.n == 0 then return end
  local at = draw(list.n)
  local choice = edges[type(list[at])]
  if choice then list[at] = pick(draw, choice) end
end

-- --- sequences -----------------------------------------------------------------------------------------------------------------

-- Returns what makes the calls of each mount, sorted by mount.
local function makers_of(bundles, prng, examples)
  local makers, why = {}, nil
  for _, mount in ipairs(sorted(bundles)) do
    local maker, wrong = clients.new(bundles[mount], prng, examples)
    makers[#makers + 1], why = maker, why or wrong
    if maker then
      local _, shape = wire.unpack(node.describe(bundles[mount]))
      maker.mount, maker.tasks, maker.cancellable = mount, sorted(shape.tasks), {}
      for _, name in ipairs(sorted(shape.cancel_of_flows)) do
        maker.cancellable[#maker.cancellable + 1] = shape.cancel_of_flows[name] == true and name or nil
      end
    end
  end
  if #makers == 0 then error(why, 0) end
  return makers
end

local function unpack_list(bytes)
  local list = { n = 0 }
  for i, part in ipairs(wire.parts(bytes)) do
    local _, value = wire.unpack(part)
    list.n, list[i] = i, value
  end
  return list
end

-- Returns a step with the next call of some client; nil: it pauses. asked: by a workload. If it is, also returns the client.
local function next_call(draw, maker, now_ms)
  local name, args, query, ticket, client
  local random = draw(3) == 1
  if random then name, args, query, ticket = maker:make_up() end
  if not name then
    client = draw(4)
    name, args, query, ticket = maker:next(client, now_ms)
  end
  if not name then return nil end
  local list = unpack_list(args)
  if random and draw(2) == 1 then to_the_edge(draw, list) end
  return { op = query and 'query' or 'call', name = name, args = test.pack_list(list.n, list), list = list, asked = not random,
    ticket = ticket }, client
end

local function pass_time(draw, h, pauses)
  h.clock = h.clock + pick(draw, pauses or { 1, 10, 100, 1000, 10000, 60000 })
  for _ = 1, 20 do
    local due = h.machine:next_due()
    if not due or due > h.clock then return end
    h:step { op = 'due' }
  end
end

local function call(h, name, ...)
  local list = { n = select('#', ...), ... }
  local ok, answer = h:step { op = 'call', name = name, args = test.pack_list(list.n, list), list = list }
  return ok and select(2, wire.unpack(answer))
end

-- Takes a few tasks of one name. Most get the answer of `simulate`; the others fail for good, or lose their worker.
local function work(draw, h, maker, now_ms)
  local task, reports = pick(draw, maker.tasks), {}
  local name = maker.mount .. '.' .. task
  local taken = call(h, name .. '.take', 'lease ' .. h.index, 4)
  for _, one in ipairs(taken and taken.tasks or {}) do
    local fate, result, err = draw(8), maker:simulate(task, one.input, now_ms)
    if err then err.definite, err.retry = true, false end
    if fate <= 2 then result, err = nil, { code = 'FAILED', message = 'a simulated worker failed', definite = fate == 1, retry = false } end
    if fate < 8 then reports[#reports + 1] = { id = one.id, key = one.key, attempt = one.attempt, result = result, error = err } end
  end
  if reports[1] then call(h, name .. '.report', reports) end
end

local function cancel_flows(draw, h, maker)
  local ok, page = h.machine:query(maker.mount .. '.tasks.list', wire.pack { true, 'open', pick(draw, maker.cancellable) }, h.clock)
  for _, row in ipairs(ok and select(2, wire.unpack(page)).rows or {}) do
    if draw(3) == 1 then call(h, maker.mount .. '.tasks.cancel', row.id) end
  end
end

-- Gives some commands the ticket of a session, and all that can only be called in one. session: { id, seq, user }, or {} at first.
-- Returns true if an earlier command had the same ticket: this one gets its answer, and does not run.
local function add_ticket(draw, h, session, step, demanded)
  if draw(6) > 1 and not demanded then return end
  local user = step.ticket and step.ticket[4]
  if not session.id or draw(8) == 1 or user ~= session.user then -- a real session serves only the user who opened it
    local ok, bytes = h:step { op = 'session', what = { 'open', pick(draw, { 1000, 60000, 600000 }), is_end_user(user) and user or nil } }
    session.id, session.seq, session.user = ok and select(2, wire.unpack(bytes)) or nil, 0, user
  end
  if not session.id then return end
  local repeats = session.seq > 0 and draw(3) == 1
  if not repeats then session.seq = session.seq + 1 end
  step.ticket = { session.id, session.seq, math.max(1, session.seq - 3), unpack(step.ticket or {}, 4) }
  return repeats
end

-- Sets step.ok, or step.err to the error. `spins` counts how often each command took its whole budget; false: it has succeeded.
local function note_outcome(spins, step, ok, answer)
  local name = step.name
  if ok then step.ok, spins[name] = true, false return end
  step.err = select(2, wire.unpack(answer))
  if step.err.code == 'BUDGET' and spins[name] ~= false then spins[name] = (spins[name] or 0) + 1 end
end

-- Makes and runs `count` steps from a seed on a new host. Returns the list, for other hosts. A command that only ever takes its whole budget
-- is given up after SPINS_MAX calls. `how` has these fields, or none. most: instructions after which the run ends. spins: a table that runs
-- share, so that the calls of all count. examples: a list of tools.example. pauses: the ms that may pass between steps.
-- runtime: an older one, for stored code.
function made_up.steps(bundles, seed, count, how)
  how = how or {}
  local spins = how.spins or {}
  local draw, prng = clients.chance(seed)
  local makers, session = makers_of(bundles, prng, how.examples), {}
  local h = test.host_of(bundles, { seed = seed, recording = true, runtime = how.runtime })
  local began = h.clock
  for _ = 1, count do
    if draw(4) == 1 then pass_time(draw, h, how.pauses) end
    local maker = pick(draw, makers)
    if maker.tasks[1] and draw(3) == 1 then work(draw, h, maker, h.clock - began) end
    if maker.cancellable[1] and draw(10) == 1 then cancel_flows(draw, h, maker) end
    local step, client = next_call(draw, maker, h.clock - began)
    if step and (spins[step.name] or 0) < made_up.SPINS_MAX then
      local repeats = step.op == 'call' and add_ticket(draw, h, session, step, maker:demands_session(step.name))
      local ok, answer = h:step(step)
      if not repeats then note_outcome(spins, step, ok, answer) end
      if client and not repeats then maker:add_result(client, ok and 'ok' or 'refused', answer) end
      if ok and step.op == 'call' and not repeats then maker:learn(step.name, step.args, answer) end
    end
    if how.most and h.machine:spent() > how.most then break end
  end
  h:close()
  return h.steps
end

return made_up
