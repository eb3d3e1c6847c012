-- tools/check/trial_search.lua: looks for calls of commands that succeed, where a short trial found none.
--
-- A command may need others first: a loan is asked for, granted, and paid out before it can be settled. So the search calls all commands on one
-- state for long, with what their rows and answers hold, and begins anew when nothing new happens. Each time it leaves out some commands, for
-- one that closes or deletes everything would spoil the others' state.
--
-- Then the search calls the commands that never succeeded on rows that others could have written (tools/check/trial_possible.lua). A command
-- that fails there, too, cannot succeed.
local args, doubts, machine = require 'tools.check.args', require 'tools.check.trial_doubts', require 'tools.native.machine'
local clients, test = require 'tools.native.random_calls', require 'tidelock.test'
local possible, relations = require 'tools.check.trial_possible', require 'tools.check.trial_relations'
local supposed_rows = require 'tools.check.trial_rows'
local state_of, suppose = require 'tools.check.trial_state', require 'tools.check.trial_suppose'
local values, wire, words = require 'tools.check.trial_values', require 'tidelock.wire', require 'tools.check.trial_words'

local search = {}

local STEPS, LONGEST = 6000, 1500 -- calls of all states together, and of one
local PATIENCE = { 100, 200, 800 } -- calls of one state without anything new
local SPENT_MAX, ROWS_MAX = 30e6, 500 -- instructions, of all states together; rows of one state
local FEW = { 1, 2, false } -- rows that most calls of one state are about; false: all
local LOOK_EACH = 2 -- successes between two looks at the rows
local STATES = 4 -- that are kept for supposed rows
local KEPT_EACH = 6 -- of the refusals with one text, the first, 6th, 36th... are kept: different lines may refuse so

---@class lint.trial.sought
---@field name string
---@field calls integer
---@field ok? integer the number of the call, of all, with which it succeeded first
---@field success? lint.trial.moment this call
---@field lacks table<string, true> the maps in which it did not find a row
---@field refusals table<string, lint.trial.refusal> by their texts without the call's values
---@field place? lint.trial.place|false what watch.place found

---@class lint.trial.found
---@field sought table<string, lint.trial.sought> by name
---@field won table<string, true> the commands that succeeded, also of other services
---@field filled table<string, true> the maps that had rows, 'kv.rows'
---@field made table<string, true> the same without those that only had rows after a call on supposed ones
---@field supposed table<string, true> the commands that succeeded on rows which others could have written
---@field follows table<string, true> those that would succeed if others could that never did
---@field unsure table<string, true> those that wait for each other

---@class lint.trial.refusal
---@field count integer
---@field text string its code and message
---@field weight integer how much it says, as random_calls.weight does
---@field calls lint.trial.moment[] some of the calls that were refused so, the first one included

---@class lint.trial.moment a call, as tools.check.trial_watch repeats it
---@field seed integer of the state
---@field steps table[] all that happened to the state
---@field at integer the number of the step that is the call

-- --- what can be called ----------------------------------------------------------------------------------------------------------

-- Returns the arguments of a command as it declares them. If it declares none, they have the names of its function's parameters.
local function arguments_of(is, one)
  if type(one) == 'table' and one.args then return args.parse(one.args) end
  local run, out = type(one) == 'table' and one.run or one, {}
  local info, kind = debug.getinfo(run, 'u'), doubts.is_free(is, one) and 'any' or 'plain'
  for i = 2, info.nparams do out[i - 1] = { name = debug.getlocal(run, i), type = kind } end
  if info.isvararg then out[#out + 1] = { name = 'more', type = kind, rest = true } end
  return out
end

-- Lists the commands of services, sorted by name, without those in `left_out`.
local function commands_of(modules, left_out)
  local out = {}
  for _, is in ipairs(modules) do
    for name, one in pairs(is.commands) do
      local run = type(one) == 'table' and one.run or one
      if type(run) == 'function' and not left_out[is.mount .. '.' .. name] then
        out[#out + 1] = { name = is.mount .. '.' .. name, args = arguments_of(is, one), is = is, one = one,
          session = type(one) == 'table' and one.session }
      end
    end
  end
  table.sort(out, function(a, b) return a.name < b.name end)
  return out
end

-- --- one state -------------------------------------------------------------------------------------------------------------------

local function moment(state) return { seed = state.number, steps = state.host.steps, at = #state.host.steps } end

local function note_refusal(state, sought, list, err)
  if type(err) ~= 'table' then return end
  state_of.note_missed(state, sought.name, list, err)
  if state.missed[sought.name] then sought.lacks[state.missed[sought.name].row.map] = true end
  local shape = state_of.shape(err, list)
  local known = sought.refusals[shape]
  if not known then
    known = { count = 0, text = ('%s: %s'):format(err.code, tostring(err.message)), calls = {},
      weight = clients.weight(err.code, tostring(err.message)) }
    sought.refusals[shape], state.idle = known, 0
  end
  known.count = known.count + 1
  if known.count == KEPT_EACH ^ #known.calls then known.calls[#known.calls + 1] = moment(state) end
end

local function learn(run, state, command, list, answer)
  state.wins_of[command.name] = (state.wins_of[command.name] or 0) + 1
  run.won[command.name], state.won[command.name] = true, list
  state.values:learn_call(command.name:match '%.(.*)$', command.args, list, answer)
  state.wins = state.wins + 1
  if state.wins <= LOOK_EACH or state.wins % LOOK_EACH == 0 then state_of.look(run, state) end
end

-- Returns the commands that are sought and have not succeeded yet.
local function open_ones(run)
  local open = {}
  for _, command in ipairs(run.commands) do
    local sought = run.sought[command.name]
    if sought and not sought.ok then open[#open + 1] = command end
  end
  return open
end

-- Returns a call that the module's workload makes, and its arguments; nil: it makes none.
local function asked(run, state)
  local client = state.workload and state.draw(4) == 1 and state.workload
  local name, packed, query
  if client then name, packed, query = client:next(state.draw(4), state.host.clock - state.began) end
  if not name or query or not run.by_name[name] then return nil end
  local list = { n = 0 }
  for i, part in ipairs(wire.parts(packed)) do list.n, list[i] = i, select(2, wire.unpack(part)) end
  return run.by_name[name], list
end

-- Chooses a command that never succeeded, or another one that may help it, and its arguments.
local function choose(run, state, open)
  local command, list = asked(run, state)
  if command then return command, list end
  local from = (#state.helpers == 0 or not open[1].is_timer and state.draw(3) == 1) and open or state.helpers
  command = from[state.draw(#from)]
  local other = from[state.draw(#from)] -- what always succeeds, like making new things, is done less often
  if state.number % 3 > 0 and (state.wins_of[other.name] or 0) < (state.wins_of[command.name] or 0) then command = other end
  local way, missed, won = state.draw(8), state.missed[command.name], state.won[command.name]
  if way <= 2 and missed then return command, state.values:instead(missed.list, missed.row) end
  if way >= 6 and won then return command, state.values:like(command.args, won) end
  return command, state.values:list(command.args)
end

-- Begins a state. In every other one, some commands do not help.
local function begin(run, number)
  local draw, prng = clients.chance(number)
  local state = { number = number, draw = draw, host = test.host_of(run.bundles, { seed = number, recording = true }), idle = 0, wins = 0,
    helpers = {}, sessions = {}, users = {}, filled = {}, rows = {}, by_id = {}, missed = {}, won = {}, wins_of = {},
    looks = 0, best = {}, given = {}, patience = PATIENCE[draw(#PATIENCE)] }
  state.values = values.new(draw, run.words, run.modules, FEW[draw(#FEW)])
  for _, command in ipairs(run.commands) do
    if not command.is_timer and (number % 2 == 1 or draw(4) > 1) then state.helpers[#state.helpers + 1] = command end
  end
  state.began, state.workload = state.host.clock, run.workload and clients.new(run.workload, prng)
  state_of.look(run, state)
  return state
end

-- True if a state has cost too much, or has become too large to be looked at.
local function is_spent(run, h)
  return run.spent + h.machine:spent() > SPENT_MAX or h.machine:row_count() > ROWS_MAX
end

-- Keeps the states in which most commands succeeded.
local function keep(run, state)
  state.breadth = 0
  for _ in pairs(state.won) do state.breadth = state.breadth + 1 end
  table.insert(run.states, state)
  table.sort(run.states, function(a, b)
    if a.breadth ~= b.breadth then return a.breadth > b.breadth end
    return a.number < b.number
  end)
  if #run.states > STATES then table.remove(run.states).host:close() end
end

-- Calls commands on one state until nothing new happens, or all have succeeded.
local function play(run, number)
  local state = begin(run, number)
  local h, open = state.host, open_ones(run)
  local last = math.min(STEPS, run.steps + LONGEST)
  while #open > 0 and state.idle < state.patience and run.steps < last do
    if run.steps % LOOK_EACH == 0 and is_spent(run, h) then break end
    if state.draw(6) == 1 then state_of.pass_time(run, state) end
    local command, list = choose(run, state, open)
    local sought = run.sought[command.name]
    run.steps, state.idle = run.steps + 1, state.idle + 1
    local ok, answer = state_of.call(state, command, list)
    if sought then sought.calls = sought.calls + 1 end
    if ok then
      learn(run, state, command, list, answer)
      if sought and not sought.ok then sought.ok, sought.success, open = run.steps, moment(state), open_ones(run) end
    elseif sought then note_refusal(state, sought, list, answer) end
  end
  run.spent = run.spent + h.machine:spent()
  keep(run, state)
end

-- --- the whole -------------------------------------------------------------------------------------------------------------------

-- Returns the bounds of declared arguments as a set.
local function limits_of(commands)
  local limits = {}
  for _, command in ipairs(commands) do
    for _, arg in ipairs(command.args) do
      local is_text = arg.type == 'text' or arg.type == 'chars'
      for _, number in ipairs { not is_text and arg.least or nil, not is_text and arg.most or nil } do limits[number] = true end
    end
  end
  return limits
end

--- Looks for calls of commands that succeed.
---@param is lint.module
---@param bundles table<string, string> of the service and of all that it calls, by mount
---@param names string[] the commands
---@param left_out table<string, true> commands that need not be called, for they only fail
---@param won table<string, true> commands that succeeded before
---@return lint.trial.found
function search.run(is, bundles, names, left_out, won)
  local modules, seen = { is }, { [is.mount] = true }
  for _, one in ipairs(modules) do -- it grows
    for mount in pairs(one.calls) do
      if not seen[mount] then modules[#modules + 1], seen[mount] = one.others[mount], true end
    end
  end
  table.sort(modules, function(a, b) return a.mount < b.mount end)
  local run = { bundles = suppose.bundles(modules), modules = modules, commands = commands_of(modules, left_out), by_name = {},
    words = words.meant(is), sought = {}, won = {}, supposed = {}, follows = {}, unsure = {}, made = {}, filled = {}, maps = {},
    states = {}, plain = bundles, steps = 0, spent = 0, workload = is.table.workload and is.bundle }
  run.rows, run.relations = supposed_rows.new((clients.chance(1)), run.words), relations.new(run.filled)
  run.relates, run.words.limits = true, limits_of(run.commands)
  for _, command in ipairs(run.commands) do run.by_name[command.name] = command end
  for _, name in ipairs(names) do
    run.sought[name] = { name = name, calls = 0, lacks = {}, refusals = {} }
    if not run.by_name[name] then table.insert(run.commands, { name = name, args = {}, is_timer = true }) end
  end
  for number = 1, STEPS do
    if run.steps >= STEPS or run.spent > SPENT_MAX or #open_ones(run) == 0 then break end
    machine.silently(play, run, number)
  end
  machine.silently(possible.try_all, run, open_ones(run), won)
  for _, state in ipairs(run.states) do state.host:close() end
  return run
end

--- Returns whether a timer may succeed that is due now, in some state that the service can have.
---@param is lint.module
---@param bundles table<string, string>
---@param timer string
---@return boolean
function search.may_succeed(is, bundles, timer)
  local name = suppose.timer(is.mount, timer)
  return search.run(is, bundles, { name }, {}, {}).supposed[name] == true
end

return search
