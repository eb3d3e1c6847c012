-- tools/check/trial_possible.lua: calls the commands that never succeeded on rows that others could have written (tools/check/trial_rows.lua).
--
-- It changes a row, and calls a command about it. If the call gets further than before, the next ones are about the same rows: so a command
-- finds its way past one condition after the other. A command that fails here, too, cannot succeed.
local code, doubts, module = require 'tools.check.trial_code', require 'tools.check.trial_doubts', require 'tools.check.module'
local state_of, suppose = require 'tools.check.trial_state', require 'tools.check.trial_suppose'
local watch, wire = require 'tools.check.trial_watch', require 'tidelock.wire'

local possible = {}

local SUPPOSED, SAME = 1500, 50 -- calls on all states, and on one after the other
local FOLLOWING = 500 -- calls of a command on rows that others could write if they succeeded
local CHANGES = 4 -- of a row, until it is another one
local SIBLING_EACH = 3 -- of so many rows that a call is about, one gets another row beside it
local FIRST, DUE_EACH = 4, 20 -- rows of a map that are changed most; of so many calls, time passes before one
local PATIENT = 100 -- calls that are about the same rows, and get no further
local FRESH, AFTER = 3, 4 -- rows that a command wrote when it succeeded, and calls of each other command about them
local SPINS_MAX, SPENT_MAX = 8, 500e6 -- calls that took their whole budget, and instructions of all: beyond these, nothing can be said
local COUNT_EACH = 8 -- calls between two looks at the instructions
local STIRRED, STIR_EACH = 100, 4 -- calls of commands that may move numbers which never moved: at first, and later one of so many

local function spent(run)
  local sum = 0
  for _, state in ipairs(run.states) do sum = sum + state.host.machine:spent() end
  return sum
end

-- True if the calls have cost too much to go on.
local function is_spent(run)
  run.asked = run.asked + 1
  if run.asked % COUNT_EACH == 0 then run.too_dear = run.too_dear or spent(run) > run.spent_before + SPENT_MAX end
  return run.too_dear or run.spins > SPINS_MAX
end

-- Returns the key and the value of a row of a map, mostly of one of the first; nil: none is taken.
local function row_there(state, name)
  local there = {}
  for _, row in ipairs(state.draw(4) > 1 and state.list or {}) do
    if row[1] .. '.' .. row[2] == name then there[#there + 1] = row end
    if #there == FIRST then break end
  end
  local row = #there > 0 and there[state.draw(#there)]
  if row then return row[3], row[4] end
end

-- True if a key is a number above those of all rows of its map: ctx.id() may give it to the next one.
local function is_to_come(state, name, key)
  local is_filled = false
  for _, row in pairs(type(key) == 'number' and state.rows or {}) do
    if row[1] .. '.' .. row[2] == name and type(row[3]) == 'number' then
      if row[3] >= key then return false end
      is_filled = true
    end
  end
  return is_filled
end

-- Returns the place of a row that a call is about: its key, or a part of it, is an argument.
local function row_about(state, list)
  local there, given = {}, {}
  for i = 1, list.n do if type(list[i]) ~= 'table' and list[i] ~= nil then given[list[i]] = true end end
  for _, row in ipairs(state.list) do
    for _, part in ipairs(type(row[3]) == 'table' and row[3] or { row[3] }) do
      if given[part] then there[#there + 1] = row break end
    end
  end
  local row = #there > 0 and there[state.draw(#there)]
  if row then return row[1] .. '.' .. row[2], row[3], row[4] end
end

-- Writes a row that a command may need. about: arguments of a call that the row is to be about
-- -> the row, and its copies; the arguments of a call that looked for it
local function suppose_row(run, state, command, about)
  local missed, name = state.missed[command.name], run.maps[state.draw(math.max(1, #run.maps))]
  local key, old
  if about and not (missed and state.draw(2) == 1) then name, key, old = row_about(state, about) end
  if not key and missed and state.draw(2) == 1 then
    name, key = command.name:match '^[^.]*' .. '.' .. missed.row.map, missed.row.key
    if not run.rows:fits(name, key) then return nil end
  elseif name then
    missed = nil
    if not key then key, old = row_there(state, name) end
  else return nil end
  local function pool(kind) return state.values:plain(kind) end
  if about and key and old ~= nil and state.draw(SIBLING_EACH) == 1 then
    local other = run.rows:sibling(name, key, pool)
    if wire.pack(other) ~= wire.pack(key) then key, old = other, nil end
  end
  local value, copies
  for _ = 1, CHANGES do
    key, value, copies = run.rows:suppose(name, key, old, pool, state.host.clock)
    if key == nil or old == nil or copies > 0 or wire.pack(value) ~= wire.pack(old) then break end
  end
  if key == nil or is_to_come(state, name, key) or not run.rows:fits(name, key) then return nil end
  local mount, map = name:match '^(.-)%.(.*)$'
  if copies == 0 and not run.relations:allows(state.list, { mount, map, key, value }) then return nil end
  if not suppose.put(state.host, name, key, value, copies) then return nil end
  if copies == 0 then state_of.look(run, state) end
  return { map = map, name = name, key = key, value = value, copies = copies, old = old }, missed and missed.list
end

-- True if no map is empty that ever had rows: a timer that goes through one finds nothing to fail at there.
local function has_all_maps(run, state)
  local there = {}
  for _, row in pairs(state.rows) do there[row[1] .. '.' .. row[2]] = true end
  for _, name in ipairs(run.maps) do if not there[name] then return false end end
  return true
end

-- Returns the line of a command's function that refuses so, by the code and the message that stand there; 0: none does, or a row was not there.
local function rank_of(command, err)
  if type(err) ~= 'table' or type(err.data) == 'table' and err.data.map then return 0 end
  command.lines = command.lines or command.one and code.lines_of_texts(command.one) or {}
  return command.lines[err.message] or command.lines[err.code] or 0
end

-- Gives a row the value that it had before; it may have had none.
local function take_back(run, state, row)
  suppose.put(state.host, row.name, row.key, row.old, 0)
  state_of.look(run, state)
end

-- True if a call took its whole budget.
local function spins(err) return type(err) == 'table' and err.code == 'BUDGET' end

-- Notes how far a call got. If it got less far than the best one because of the row that was changed, or has no end, the row is changed back.
local function note_way(run, state, command, list, err, row)
  local best, rank = state.best[command.name], rank_of(command, err)
  local is_changed = row and row.copies == 0
  if spins(err) then
    run.spins = run.spins + 1
    state.best[command.name] = nil
    if is_changed then take_back(run, state, row) end
  elseif rank > (best and best.rank or 0) then state.best[command.name] = { list = list, rank = rank, tries = 0 }
  elseif best then
    best.tries = best.tries + 1
    if best.tries > PATIENT then state.best[command.name] = nil
    elseif list == best.list and rank < best.rank and is_changed and row.old ~= nil then take_back(run, state, row) end
  end
end

-- Supposes a row, and calls a command. -> whether it succeeded
local function try(run, state, command)
  if state.draw(DUE_EACH) == 1 then state_of.pass_time(run, state) end
  state.supposes = true
  local best = state.draw(3) > 1 and state.best[command.name] or nil
  local row, list = suppose_row(run, state, command, best and best.list)
  local ok, answer
  list = best and best.list or list
  for _ = 1, 2 do
    list = list or state.values:list(command.args, row)
    ok, answer = state_of.call(state, command, list)
    if ok then break end
    state_of.note_missed(state, command.name, list, answer)
    note_way(run, state, command, list, answer, row)
    list = nil
  end
  if row and row.copies > 0 then suppose.put(state.host, row.name, row.key, nil, row.copies) end
  state.supposes = false
  if not ok or command.is_timer and not has_all_maps(run, state) then return false end
  state_of.look(run, state)
  return true
end

-- Lists the commands that succeeded and may move numbers that no call moved yet.
local function list_movers(run, won)
  run.movers = {}
  for _, command in ipairs(run.commands) do
    if (run.won[command.name] or won[command.name]) and not command.is_timer then
      command.uses = command.uses or code.uses(command.is, command.one)
      if run.rows:may_move(command.uses) then run.movers[#run.movers + 1] = command end
    end
  end
end

-- Calls a command that succeeded before on a supposed row: it may move numbers that no call moved yet.
local function stir(run, state, won)
  if #run.movers == 0 then return end
  local command = run.movers[state.draw(#run.movers)]
  state.supposes = true
  local row = suppose_row(run, state, command)
  local ok, err = state_of.call(state, command, state.values:list(command.args, row))
  if not ok and spins(err) then run.spins = run.spins + 1 end
  if row and row.copies > 0 then suppose.put(state.host, row.name, row.key, nil, row.copies) end
  state.supposes = false
  if not ok then return end
  state_of.look(run, state)
  if run.rows:free(command.uses, state.written) then list_movers(run, won) end
end

-- Lets supposed rows have what the functions write that can succeed.
local function allow_all(run, won)
  for _, command in ipairs(run.commands) do
    if run.won[command.name] or won[command.name] then run.rows:allow(command.is, command.one) end
  end
  for _, is in ipairs(run.modules) do
    for _, name in ipairs { 'init', 'on_expire', 'on_session_end' } do run.rows:allow(is, is.table[name]) end
    for _, one in module.sorted_pairs(is.timers) do run.rows:allow(is, one) end
  end
end

local function list_maps(run)
  run.maps = {}
  for name in pairs(run.filled) do run.maps[#run.maps + 1] = name end
  table.sort(run.maps)
end

-- True if a command succeeds on rows which others would write, if these could succeed. theirs: what the others mention
local function succeeds_after(run, command, theirs)
  local does = false
  run.rows:invite(theirs)
  for number = 1, #theirs > 0 and FOLLOWING or 0 do
    does = is_spent(run) or try(run, run.states[math.floor(number / SAME) % #run.states + 1], command)
    if does then break end
  end
  run.rows:invite()
  return does
end

-- Returns the only one of some commands that can make the first row of a map; nil: several can. a: who needs it, and does not count
local function maker_of(map, uses, after, a)
  local maker
  for b in ipairs(uses) do
    local is_first = a ~= b and uses[b].creates[map]
    for c in pairs(is_first and after[b] or {}) do is_first = is_first and not uses[c].creates[map] end
    if is_first and maker then return nil end
    maker = is_first and b or maker
  end
  return maker
end

-- Returns which of some commands certainly come after another one: they look for rows that only this one makes first. after[a][b]
local function order_of(uses, empty, lacks)
  local after = {}
  for a in ipairs(uses) do after[a] = {} end
  for _ in ipairs(uses) do
    for a in ipairs(uses) do
      for map in pairs(empty) do
        local maker = lacks[a][map] and maker_of(map, uses, after, a)
        if maker then after[a][maker] = true end
      end
    end
  end
  return after
end

-- Returns the maps that never had rows.
local function empty_maps(run)
  local empty = {}
  for _, is in ipairs(run.modules) do for map in pairs(is.maps) do empty[map] = not run.made[is.mount .. '.' .. map] or nil end end
  return empty
end

-- True if a command looks for rows that another one makes, which succeeds: but never in a way that makes them.
local function comes_late(run, command)
  for map in pairs(empty_maps(run)) do
    for _, writer in ipairs(run.sought[command.name].lacks[map] and run.rows.writers or {}) do
      if writer.creates[map] then return true end
    end
  end
  return false
end

-- Returns which of some commands read what only another one of them writes, also by way of others: needs[a][b].
local function needs_of(run, open, uses)
  local needs, empty, lacks = {}, empty_maps(run), {}
  for a, command in ipairs(open) do lacks[a] = run.sought[command.name].lacks end
  local after = order_of(uses, empty, lacks)
  for a in ipairs(open) do
    needs[a] = {}
    for b in ipairs(open) do
      needs[a][b] = a ~= b and not after[b][a] and doubts.follows(uses[a], uses[b], run.rows.writers, empty, lacks[a])
    end
  end
  for via in ipairs(open) do
    for a in ipairs(open) do for b in ipairs(open) do needs[a][b] = needs[a][b] or needs[a][via] and needs[via][b] end end
  end
  return needs
end

-- Returns what the commands mention that never succeeded, without what they read behind the place that no call passed: it stopped none.
local function uses_of(run, open)
  local uses = {}
  for i, command in ipairs(open) do
    local place = not command.is_timer and watch.place(run.plain, run.sought[command.name])
    run.reached[command.name] = place and place.reached > 0 and place.reached or nil
    uses[i] = command.is_timer and code.new() or code.uses(command.is, command.one, run.reached[command.name])
  end
  return uses
end

-- Finds those of the commands that never succeeded which only need rows of the others: these are to blame.
local function find_followers(run, open)
  local uses = uses_of(run, open)
  local needs = needs_of(run, open, uses)
  for a, command in ipairs(open) do
    local theirs, follows = {}, false
    for b in ipairs(open) do
      if a ~= b and not needs[b][a] then theirs[#theirs + 1], follows = uses[b], follows or needs[a][b] end
      if a ~= b and needs[a][b] and needs[b][a] then run.unsure[command.name] = true end
    end
    run.follows[command.name] = follows or #open > 1 and comes_late(run, command) or succeeds_after(run, command, theirs) or nil
  end
  for a, command in ipairs(open) do -- of two that share a map, either may need the other
    for b, other in ipairs(open) do
      local is_open = a ~= b and not run.follows[command.name] and not run.follows[other.name]
      for map in pairs(is_open and uses[b].writes_to or {}) do if uses[a].gets[map] then run.unsure[command.name] = true end end
    end
  end
  for _, command in ipairs(open) do if not run.follows[command.name] then return end end
  for _, command in ipairs(open) do run.follows[command.name], run.unsure[command.name] = nil, true end
end

-- Notes that a command may be right. The others may need what it wrote, so they are called about that.
local function accept(run, state, open, at)
  local command = table.remove(open, at)
  run.supposed[command.name] = true
  if not command.is_timer then run.rows:allow(command.is, command.one) end
  list_maps(run)
  for _, row in ipairs(command.is_timer and {} or { unpack(state.fresh, 1, FRESH) }) do
    for i = #open, 1, -1 do
      for _ = 1, open[i] and not open[i].is_timer and AFTER or 0 do
        local about = { map = row[2], key = row[3], value = row[4] }
        if state_of.call(state, open[i], state.values:list(open[i].args, about)) then
          state_of.look(run, state)
          accept(run, state, open, i)
          break
        end
      end
    end
  end
end

--- Calls the commands that a search did not see succeed on rows that others could have written.
---@param run lint.trial.found gets supposed, follows and unsure
---@param open table[] these commands
---@param won table<string, true> commands that succeeded before
function possible.try_all(run, open, won)
  run.supposes, run.relates, run.spins, run.reached = true, false, 0, {}
  run.asked, run.spent_before = 0, spent(run)
  allow_all(run, won)
  list_maps(run)
  list_movers(run, won)
  for name in pairs(run.filled) do run.made[name] = true end
  for number = 1, #open > 0 and STIRRED or 0 do
    if not is_spent(run) then stir(run, run.states[number % #run.states + 1], won) end
  end
  local number, last = 0, SUPPOSED
  while number < last and #open > 0 and not is_spent(run) do
    number = number + 1
    run.tide = math.floor(number * 3 / SUPPOSED) % 3
    local state = run.states[math.floor(number / SAME) % #run.states + 1]
    if number % STIR_EACH == 0 then stir(run, state, won) end
    local at = state.draw(#open)
    if try(run, state, open[at]) then
      accept(run, state, open, at)
      last = number + SUPPOSED
    end
  end
  if #open > 0 and not is_spent(run) then find_followers(run, open) end
  for _, command in ipairs(is_spent(run) and open or {}) do run.supposed[command.name] = true end
end

return possible
