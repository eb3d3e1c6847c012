-- cli/sim_calls.lua: evaluates the calls of each command and query after seeds of a service.
local lint_service, trial = require 'tools.check.service', require 'tools.check.trial'

local calls = {}

local ENOUGH = 20 -- with this many calls, at least one should have succeeded

--- Formats a table of all calls: how often each was made, and the results.
---@param list tidelock.sim.call[]
---@return string
function calls.text(list)
  local sorted = {}
  for i, call in ipairs(list) do sorted[i] = call end
  table.sort(sorted, function(a, b) return a.name < b.name end)
  local lines = { ('%9s %9s %9s %9s'):format('called', 'succeeded', 'refused', 'unknown') }
  for _, call in ipairs(sorted) do
    lines[#lines + 1] = ('%9d %9d %9d %9d  %s'):format(call.begun, call.ok, call.refused, call.unknown, call.name)
  end
  return table.concat(lines, '\n') .. '\n'
end

--- Adds what `tidelock check` finds by calling the service to what it found by reading it.
---@param found lint.finding[] of tools.check.files.look
---@param strict boolean? as for tools.check.trial
---@return lint.finding[] found
function calls.try(found, strict)
  for _, one in ipairs(found) do if not strict or one.kind ~= 'elsewhere' then return found end end
  if not found.is then return found end
  for _, one in ipairs(trial.run(found.is, strict) or {}) do found[#found + 1] = one end -- one that does not start is refused elsewhere
  return found
end

-- True if there were calls, and none succeeded.
local function none_succeeded(list)
  for _, call in ipairs(list) do if call.ok > 0 then return false end end
  return #list > 0
end

--- Reports what is wrong with a service: what `tidelock check` finds, and calls that never succeeded. Notes name calls that may be right.
---@param list tidelock.sim.call[]
---@param found lint.finding[] of calls.try
---@return string[] wrong, string[] notes
function calls.judge(list, found)
  local wrong, notes, named, is = {}, {}, {}, found.is
  local function add(one)
    local to = one.doubt and notes or wrong
    to[#to + 1] = lint_service.text(one)
  end
  for _, one in ipairs(found) do if one.call then named[one.call] = one else add(one) end end
  for _, call in ipairs(list) do
    local mount = call.name:match '^[^.]*'
    local owner = is and (is.mount == mount and is or is.others[mount])
    if call.ok > 0 then named[call.name] = nil end -- what check's own trial did not find, a client did
    local text = call.refusal and ('%s never succeeded in %d calls: %s; '):format(call.name, call.begun, (call.refusal:gsub(': $', '')))
    if text and owner and trial.fails(owner, call) then
      wrong[#wrong + 1], named[call.name] = text .. 'mend it, or let its args or a workload(ctx) say how it is called', nil
    elseif text and not named[call.name] and call.ok == 0 and call.begun >= ENOUGH then
      notes[#notes + 1] = text .. 'if clients call it in another way, write that as the function workload(ctx) of the module'
    elseif call.begun == 0 and owner and owner.table.workload then
      notes[#notes + 1] = call.name .. ' was never called: workload(ctx) leaves it out'
    end
  end
  for _, one in ipairs(found) do if named[one.call] then add(one) end end
  if none_succeeded(list) then wrong[#wrong + 1] = 'no request succeeded, so nothing was tested; let a workload(ctx) say how clients call' end
  return wrong, notes
end

--- Reports timers, on_expire and on_session_end that no seed has run.
---@param shape table what the service declares (tidelock.deploy)
---@param sums table of all seeds
---@return string[] notes
function calls.idle_timers(shape, sums)
  local notes = {}
  local function look(name, text)
    if sums.timers[shape.name .. '.' .. name] then return end
    notes[#notes + 1] = ('%s in %d seed%s of some %d simulated seconds; a spec can let more time pass '
      .. '(tidelock help testing)'):format(text:format(name), sums.seeds, sums.seeds == 1 and '' or 's', sums.ms / 1000 / sums.seeds)
  end
  for timer in pairs(shape.timers or {}) do look(timer, 'timer %s never fired') end
  for _, name in ipairs { 'on_expire', 'on_session_end' } do if shape[name] then look(name, '%s never ran') end end
  table.sort(notes)
  return notes
end

--- Returns the calls as plain values, for --json.
---@param list tidelock.sim.call[]
function calls.plain(list)
  local out = {}
  for i, call in ipairs(list) do
    out[i] = { name = call.name, called = call.begun, succeeded = call.ok, refused = call.refused, unknown = call.unknown,
      refusal = call.refusal }
  end
  return out
end

return calls
