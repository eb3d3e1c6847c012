-- tools/sim/exhaustive/ids.lua: finds out which arguments take ids from which answers, by short runs of random calls.
--
-- An argument takes a field of its own name. It takes other answers if it changed nothing without one of them. A field counts only if the
-- service made its value. The result decides which calls the space has, and the output lists it; it is the same in each run.
local answers, clients = require 'tools.sim.exhaustive.answers', require 'tools.native.random_calls'
local forms, wire, world = require 'tools.sim.exhaustive.forms', require 'tidelock.wire', require 'tools.sim.exhaustive.world'
if jit then jit.off(true, true) end

local ids = {}

local RUNS, CALLS, SPINS_MAX = 80, 40, 2
local takes = {} -- the Lua type of each type that may hold an id
for name, row in pairs(require 'tidelock.api'.types) do takes[name] = (row.base == 'text' or row.base == 'int') and row.lua or nil end

-- --- runs ----------------------------------------------------------------------------------------------------------------------------

-- Returns a packed value for a slot: made up, or one that an answer of this run had.
local function choose(trial, run, slot)
  local draw, pool = trial.draw, run.pools[takes[slot.kind]]
  if not pool or not slot.rank or #pool == 0 or draw(3) == 1 then return slot.values[draw(#slot.values)] end
  local named = run.pools['.' .. slot.name]
  pool = named and draw(4) > 1 and named or pool
  return pool[#pool + 1 - draw(draw(#pool))] -- the latest ones most often
end

local function add_to_pool(run, name, value)
  run.pools[name] = run.pools[name] or {}
  table.insert(run.pools[name], value)
end

-- Notes the values of an answer. A source is `own` if it gave what no call had sent, and `repeats` if two changes gave the same.
local function note_answer(trial, run, form, bytes, changed)
  local found, fields = answers.values(bytes), {}
  for field in pairs(found) do fields[#fields + 1] = field end
  table.sort(fields)
  for _, field in ipairs(fields) do
    local name = field == '' and form.name or form.name .. '.' .. field
    local source = trial.sources[name] or { name = name, command = form.name, field = field, types = {} }
    trial.sources[name] = source
    for _, value in ipairs(found[field]) do
      local packed = wire.pack(value)
      local given = run.given[packed] or {}
      source.types[type(value)], source.changes = true, source.changes or changed
      source.own = source.own or not run.sent[packed]
      source.repeats = source.repeats or changed and given[source]
      if not run.given[packed] then add_to_pool(run, type(value), packed) end
      add_to_pool(run, '.' .. (field == '' and form.name:match '[^.]*$' or field), packed)
      run.given[packed], given[source] = given, true
    end
  end
end

-- Makes one call. -> the state after it
local function try(trial, run, state)
  local form, list = trial.forms[trial.draw(#trial.forms)], {}
  if (trial.spins[form] or 0) >= SPINS_MAX then return state end
  for i, slot in ipairs(form.slots) do list[i] = choose(trial, run, slot) end
  local call = forms.call(trial.space.offers, form, list, #list)
  local ok, answer, _, changed = trial.world:send(state, call, 1)
  if not ok then
    trial.spins[form] = (trial.spins[form] or 0) + (answer.code == 'BUDGET' and 1 or 0)
    return state
  end
  for i, slot in ipairs(form.slots) do
    run.sent[list[i]] = true
    if changed or call.query then
      local sources = {}
      for source in pairs(run.given[list[i]] or {}) do sources[source] = true end
      trial.successes[slot] = trial.successes[slot] or {}
      table.insert(trial.successes[slot], sources)
    end
  end
  note_answer(trial, run, form, answer, changed)
  return trial.world:sent(state, call, 1)
end

-- --- what follows --------------------------------------------------------------------------------------------------------------------

-- Returns few sources of ids that together gave the value of each success; nil: a success had a value from none.
local function needed(successes, candidates)
  local chosen = {}
  while #successes > 0 do
    local best, rest = nil, successes
    for _, source in ipairs(candidates) do
      local left = {}
      for _, success in ipairs(successes) do if not success[source] then left[#left + 1] = success end end
      if #left < #rest then best, rest = source, left end
    end
    if not best then return nil end
    chosen[#chosen + 1], successes = best, rest
  end
  return chosen[1] and chosen
end

local function link(trial, slot, all)
  local chosen, candidates = {}, {}
  for _, source in ipairs(all) do
    local fits = source.own and source.types[takes[slot.kind]]
    if fits and (source.field == '' and source.command:match '[^.]*$' or source.field) == slot.name then chosen[#chosen + 1] = source end
    if fits and source.changes and not source.repeats then candidates[#candidates + 1] = source end
  end
  local needs = needed(trial.successes[slot] or {}, candidates)
  if needs then slot.values = { slot.values[1] } end
  local has = {}
  for _, list in ipairs { needs or {}, chosen } do
    for _, source in ipairs(list) do
      if not has[source] then
        has[source], slot.sources[#slot.sources + 1] = true, source.name
        trial.space.sources[source.command] = trial.space.sources[source.command] or {}
        trial.space.sources[source.command][source.field] = source.name
      end
    end
  end
end

--- Gives the made-up slots of a space's forms their sources. stop(): true when there is no more time
function ids.link(space, stop)
  local trial = { space = space, forms = space.forms, draw = clients.chance(1), sources = {}, successes = {}, spins = {},
    world = world.new(space, { tells = true }) }
  local first, failure = trial.world:begin()
  for _ = 1, (failure or #space.forms == 0) and 0 or RUNS do
    local run, state = { pools = {}, given = {}, sent = {} }, first
    for i, call in ipairs(space.before) do
      for _, value in ipairs(wire.parts(call.args)) do run.sent[value] = true end
      note_answer(trial, run, call, trial.world.first_answers[i], not call.query)
    end
    for _ = 1, CALLS do
      if trial.world.parked or stop() then break end
      local due = trial.draw(12) == 1 and trial.world:until_due(state)
      state = due and trial.world:wait(state, due) or try(trial, run, state)
    end
  end
  trial.world:close()
  local all = {}
  for _, source in pairs(trial.sources) do all[#all + 1] = source end
  table.sort(all, function(a, b) return a.name < b.name end)
  for _, form in ipairs(space.forms) do
    for _, slot in ipairs(form.slots) do if slot.rank and takes[slot.kind] then link(trial, slot, all) end end
  end
end

return ids
