-- tools/check/trial.lua: calls the commands and queries of a service with made-up arguments, and finds those that can never succeed.
--
-- Only running shows some errors: a field of a number that a map holds, a loop without an end, a row that its schema always refuses.
local determinism, machine = require 'tidelock.determinism', require 'tools.native.machine'
local made_up = require 'tools.test.random_calls'
local args, service = require 'tools.check.args', require 'tools.check.service'
local doubts, search, watch = require 'tools.check.trial_doubts', require 'tools.check.trial_search', require 'tools.check.trial_watch'

local trial = {}

local RUNS, STEPS = 3, 120
local SPENT_MAX = 60e6 -- instructions for one run
-- How many calls of a command are enough for a search: of one that the host refuses at some line, and of one that refuses by itself.
local SOUGHT_REFUSED, SOUGHT = 40, 300
-- By error code of the service's own mistakes: so many calls without a success are one, if some of them failed so.
local ENOUGH = { SCRIPT_ERROR = 20, DEPTH = 20, BUDGET = made_up.SPINS_MAX }
local SOME = 4
local REACHED = 10 -- calls that got as far as any other: fewer may have met what is rare

-- Returns the bundles of a service and of all that it calls, by mount.
local function company(is, out)
  out = out or {}
  out[is.mount] = is.bundle
  for mount in pairs(is.calls) do
    if not out[mount] then company(is.others[mount], out) end
  end
  return out
end

-- True if an error names an argument: `attempt to index local 'order' (a number value)`.
local function names_argument(run, message)
  for i = 1, debug.getinfo(run, 'u').nparams do
    if message:find(("local '%s'"):format(debug.getlocal(run, i)), 1, true) then return true end
  end
  return false
end

-- The function of a command or query, and its declared args.
local function function_of(is, call)
  local name = call.name:match '%.(.*)$'
  local one = is.commands[name] or is.queries[name]
  if type(one) == 'table' then return one.run, one.args end
  return one
end

local free = { any = true, json = true, map = true }

-- Returns whether declared arguments say all about their values, which a table without declared fields does not.
local function declares_all(text)
  for _, arg in ipairs(args.parse(text)) do if free[arg.of or arg.type] then return false end end
  return true
end

-- True if made-up arguments suit a command or query: they are declared, or the module's workload chose them, or plain values do.
local function suits(is, call, message)
  local one, declared = function_of(is, call)
  if declared and declares_all(declared) then return true end
  if is.table.workload and call.asked then return true end
  return type(one) == 'function' and not names_argument(one, message) and service.takes_plain_values(is, one)
end

-- Splits a refusal. -> its code, message, file, line, and the message without them
local function parts(refusal)
  local code, message = (refusal or ''):match '^([%u_]+): (.*)$'
  local file, line, why = (message or ''):match '^([^:\n]+):(%d+): (.*)$'
  return code, message, file, tonumber(line), why or message
end

-- True if one of the errors may come from what only real clients and real states have: an argument that names an index, an option or a page,
-- or rows that a migration made. `require` is there only while a module is loaded.
local function is_of_this_trial(is, call)
  for message in pairs(call.texts or { [call.refusal] = 1 }) do
    local is_absent = select(3, parts(message)) and message:find(': there is no ', 1, true)
      and not message:find(": there is no 'require' here", 1, true)
    if is_absent or message:find(':page: the page token ', 1, true) or message:find(' has no code: ', 1, true)
      or is.table.migrate and message:find('a nil value', 1, true) then return true end
  end
  return false
end

--- True if a command or query never succeeded, and that is a mistake in its code: it fails by itself, and the arguments suit it.
---@param is lint.module that has the command
---@param call tidelock.sim.call
---@return boolean
function trial.fails(is, call)
  local code, message, file, line = parts(call.refusal)
  if call.name:match '^[^.]*' ~= is.mount or call.ok > 0 then return false end
  if call.begun < (ENOUGH[code] or 1 / 0) or call.alike < SOME then return false end
  return suits(is, call, message) and not is_of_this_trial(is, call)
    and not service.is_excused(is, { file = file or is.main, line = line or 1 })
end

-- Makes a finding. own_file and own_line: where the service refuses the call by itself
local function finding(is, call, own_file, own_line)
  local code, _, file, line, why = parts(call.refusal)
  file, line = own_file or file, own_line or line
  if own_file then
    why = ('%s%s; mend it, or end this line with `-- check: as it is` if it is right'):format(code, why == '' and '' or ': ' .. why)
  end
  local found = { file = file or is.main, line = line or 1, call = call.name, code = code,
    text = ('%s fails here in %d of %d calls with made-up arguments, and never succeeds: %s%s'):format(call.name, call.alike, call.begun, why,
      why:find('; ', 1, true) and '' or '; mend it, or let its args or a workload(ctx) say how it is called') }
  found.key = ('%s:%d:%s'):format(found.file, found.line, found.text)
  return found
end

-- Makes some short runs. -> the runs, and their calls. Logs of the service are not written.
local function play(bundles)
  local runs, how = {}, { spins = {}, most = SPENT_MAX }
  for i = 1, RUNS do
    local steps = machine.silently(made_up.steps, bundles, i, STEPS, how)
    runs[i] = { modules = bundles, seed = i, now = steps[1] and steps[1].at or 0, steps = steps }
  end
  return runs, (determinism.told(runs))
end

-- Lists the commands that neither succeeded nor were found to fail: those that a search can judge, and those that may be right though it finds
-- nothing.
local function silent_ones(is, won, failing)
  local judged, others = {}, {}
  for name, one in pairs(is.commands) do
    local full = is.mount .. '.' .. name
    local list = doubts.may_be_right(is, one) and others or judged
    if not won[full] and not failing[full] then list[#list + 1] = full end
  end
  table.sort(judged)
  table.sort(others)
  return judged, others
end

-- True if a migration may have made rows that the search never saw.
local function misses_rows(is, filled)
  for map in pairs(is.table.migrate and is.maps or {}) do if not filled[is.mount .. '.' .. map] then return true end end
  return false
end

-- True if a command does not declare its arguments: then it may have stored a text as its number.
local function stores_anything(is)
  for _, one in pairs(is.commands) do
    local run, declared = type(one) == 'table' and one.run or one, type(one) == 'table' and one.args
    if not declared and type(run) == 'function' and debug.getinfo(run, 'u').nparams > 1 then return true end
  end
  return false
end

-- Lists the failing commands that may only have met rows of the wrong kind.
local function doubted_ones(is, failing)
  local out, is_open = {}, stores_anything(is)
  for name, one in pairs(failing) do
    if is_open and one.code == 'SCRIPT_ERROR' and is.commands[name:match '%.(.*)$'] then out[#out + 1] = name end
  end
  table.sort(out)
  return out
end

-- Returns the finding for a command of which a search found no call that succeeds; nil: it may be right. It names the refusal that stops the
-- calls that get furthest: they got past the others.
local function refusing(is, bundles, sought, found)
  local refusals, texts = watch.refusals_of(sought), {}
  for _, one in ipairs(refusals) do texts[one.text] = one.count end
  if is_of_this_trial(is, { texts = texts }) or found.supposed[sought.name] then return nil end
  if found.follows[sought.name] then return nil end
  local place = sought.calls >= SOUGHT_REFUSED and watch.place(bundles, sought)
  if not place or sought.calls < (select(3, parts(place.refusal.text)) and SOUGHT_REFUSED or SOUGHT) then return nil end
  if service.is_excused(is, { file = place.file or is.main, line = place.file and place.line or 1 }) then return nil end
  local refusal = place.refusal
  local one = finding(is, { name = sought.name, begun = sought.calls, alike = refusal.count, refusal = refusal.text }, place.file, place.line)
  one.unsure = refusal.count >= REACHED and found.unsure[sought.name] == true
  one.doubt = refusal.count < REACHED or one.unsure
  return one
end

-- Commands that wait for each other can none be the first that succeeds. If all of them were judged, and no other one is to blame, at least one
-- is wrong: then they are no doubts, and each names the others.
local function blame_circle(out, unsure)
  local circle = {}
  for _, one in ipairs(out) do
    if not one.doubt then return end
    if one.unsure then circle[one.call] = one end
  end
  for name in pairs(unsure) do if not circle[name] then return end end
  for name, one in pairs(circle) do
    local others = {}
    for other in pairs(circle) do if other ~= name then others[#others + 1] = other end end
    table.sort(others)
    one.doubt = false
    if others[1] then one.text = one.text:gsub('; mend it, or end', ('; mend it or %s, or end'):format(table.concat(others, ' or ')), 1) end
  end
end

-- Searches for calls of commands that succeed. Returns findings for those that have none and cannot be right. won, failing: the commands that
-- succeeded before, and that only failed; those that succeed after all are taken out; runs: gets those that made a command succeed first.
-- strict: true: commands that it cannot judge are sought, too
local function seek(is, bundles, won, failing, runs, strict)
  local out, sought_ones, left_out = {}, doubted_ones(is, failing), {}
  local names, others = silent_ones(is, won, failing)
  for name in pairs(failing) do left_out[name] = true end
  for _, name in ipairs(sought_ones) do left_out[name] = nil end
  for _, name in ipairs(names) do sought_ones[#sought_ones + 1] = name end
  for _, name in ipairs(strict and others or {}) do sought_ones[#sought_ones + 1] = name end
  if #sought_ones == 0 then return out end
  local found = search.run(is, bundles, sought_ones, left_out, won)
  for name in pairs(found.won) do won[name], failing[name] = true, nil end
  for _, name in ipairs(sought_ones) do runs[#runs + 1] = found.sought[name].success end
  if misses_rows(is, found.filled) then return out end
  for _, name in ipairs(names) do
    local lacks = found.sought[name].lacks
    local is_judged = not won[name] and not doubts.waits(is, is.commands[name:match '%.(.*)$'], won, found.made, lacks, found.reached[name])
    if is_judged then out[#out + 1] = refusing(is, bundles, found.sought[name], found) end
  end
  blame_circle(out, found.unsure)
  return out
end

-- Returns runs without the calls that took their whole budget: these changed nothing, and would take it again.
local function without_spins(runs)
  local out = {}
  for i, one in ipairs(runs) do
    local steps = {}
    for _, step in ipairs(one.steps) do if not step.spun then steps[#steps + 1] = step end end
    out[i] = { seed = one.seed, steps = steps }
  end
  return out
end

-- Returns findings for changes to copies of rows that got into no row. If the code may put the row later, a call may have ended before.
local function losing(is, seen)
  local out = {}
  for place, one in pairs(seen.lost) do
    local may_write = false
    for name, command in pairs(one.call and is.commands or is.timers) do
      may_write = may_write or (not one.call or one.call == is.mount .. '.' .. name) and doubts.may_write(is, command, one.map)
    end
    if is.sources[one.file] and not service.is_excused(is, one) then
      out[#out + 1] = { key = place, file = one.file, line = one.line, text = one.text, doubt = may_write and not one.wrote }
    end
  end
  return out
end

-- Returns findings for schedules of which no run went well.
local function late(is, bundles, seen)
  local out = {}
  for name, one in pairs(is.timers) do
    local failed = seen.failed[is.mount .. '.' .. name]
    if failed and failed.count >= RUNS and (type(one) == 'table' or (is.table.schedule or {})[name]) then
      local code, _, file, line, why = parts(failed.code .. ': ' .. failed.text)
      local found = { file = file or is.main, line = line or debug.getinfo(type(one) == 'table' and one.run or one, 'S').linedefined,
        text = ('the timer %s fails here each time that it is due: %s%s; mend it'):format(name, code, why == '' and '' or ': ' .. why) }
      found.key = ('%s:%d:%s'):format(found.file, found.line, found.text)
      found.doubt = is.table.migrate ~= nil or search.may_succeed(is, bundles, name)
      if not service.is_excused(is, found) then out[#out + 1] = found end
    end
  end
  return out
end

-- Adds a finding for each command of which no call succeeded and that has none, and leaves no doubt about the others.
local function demand_success(is, won, calls, out)
  local named, refusals = {}, {}
  for _, one in ipairs(out) do if one.call then named[one.call], one.doubt = true, nil end end
  for _, call in ipairs(calls) do refusals[call.name] = call.refusal end
  for name, one in pairs(is.commands) do
    local full, info = is.mount .. '.' .. name, debug.getinfo(type(one) == 'table' and one.run or one, 'S')
    local found = { call = full, file = info.source:sub(2), line = info.linedefined }
    if not is.sources[found.file] then found.file, found.line = is.main, 1 end
    found.text = ('no call of %s was seen to succeed%s; mend it, let its args or a workload(ctx) say how it is called, or end this line with '
      .. '`-- check: as it is`'):format(full, refusals[full] and ': ' .. refusals[full]:gsub('[;: ]+$', '') or '')
    found.key = ('%s:%d:%s'):format(found.file, found.line, found.text)
    if not won[full] and not named[full] and not service.is_excused(is, found) then out[#out + 1] = found end
  end
end

--- Calls everything that a service offers.
---@param is lint.module of a service in which nothing else was found, with the services that it calls
---@param strict boolean? true: a command is also a finding if no call of it was seen to succeed, though it may be right
---@return lint.finding[]? nil: the service does not even start, and why
---@return string? why
function trial.run(is, strict)
  if is.kind ~= 'machine' or not next(is.commands) then return {} end
  if next(is.wants) and not strict then return {} end
  local bundles, won, failing = company(is), {}, {}
  local ok, runs, calls = pcall(play, bundles)
  if not ok then return nil, tostring(runs) end
  for _, call in ipairs(calls) do
    won[call.name] = call.ok > 0 or nil
    if trial.fails(is, call) then failing[call.name] = finding(is, call) end
  end
  runs = without_spins(runs)
  local out = seek(is, bundles, won, failing, runs, strict)
  for _, one in pairs(failing) do out[#out + 1] = one end
  local seen = watch.run(bundles, runs)
  for _, list in ipairs { losing(is, seen), late(is, bundles, seen) } do for _, one in ipairs(list) do out[#out + 1] = one end end
  if strict then demand_success(is, won, calls, out) end
  table.sort(out, function(a, b) return a.key < b.key end)
  return out
end

return trial
