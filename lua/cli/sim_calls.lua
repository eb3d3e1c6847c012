-- cli/sim_calls.lua: evaluates the calls of each command and query after seeds of a service.
local lint_service, trial = require 'tools.check.service', require 'tools.check.trial'

local calls = {}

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
---@param found lint.finding[] of internal.project.look
---@param strict boolean? as for tools.check.trial
---@param examples? tools.example[]
---@param work? tidelock.sim.work how flows ended in the seeds
---@return lint.finding[] found
function calls.try(found, strict, examples, work)
  for _, one in ipairs(found) do if not strict or one.kind ~= 'elsewhere' then return found end end
  if not found.is then return found end
  for _, one in ipairs(trial.run(found.is, strict, examples, work and work.flows) or {}) do -- a failed start is reported elsewhere
    found[#found + 1] = one
  end
  return found
end

-- True if there were calls, and none succeeded.
local function none_succeeded(list)
  for _, call in ipairs(list) do if call.ok > 0 then return false end end
  return #list > 0
end

--- Returns the failures that `tidelock check` finds, and notes about what the calls did not test.
---@param list tidelock.sim.call[]
---@param found lint.finding[] of calls.try
---@return string[] wrong, string[] notes
function calls.judge(list, found)
  local wrong, notes, succeeded, reported, is = {}, {}, {}, {}, found.is
  for _, call in ipairs(list) do succeeded[call.name] = call.ok > 0 end
  for _, one in ipairs(found) do
    if not one.call then
      table.insert(one.doubt and notes or wrong, lint_service.text(one))
    elseif not one.doubt and not succeeded[one.call] then
      wrong[#wrong + 1], reported[one.call] = lint_service.text(one), true
    end
  end
  for _, call in ipairs(list) do
    local has_workload = is and is.table.workload and call.name:match '^[^.]*' == is.mount
    if call.ok == 0 and call.refusal and not reported[call.name] then
      local advice = has_workload and 'workload(ctx) can take ids from ctx.results'
        or 'show a successful call in a spec or in workload(ctx), which can take ids from ctx.results'
      notes[#notes + 1] = ('%s never succeeded in %d calls: %s; %s'):format(call.name, call.begun, call.refusal:gsub(': $', ''), advice)
    elseif call.begun == 0 and has_workload then
      notes[#notes + 1] = call.name .. ' was never called: workload(ctx) leaves it out'
    end
  end
  if none_succeeded(list) then notes[#notes + 1] = 'no request succeeded, so nothing was tested' end
  return wrong, notes
end

--- Adds notes for the script errors that the seeds have tolerated, unless `wrong` or `notes` has them.
---@param list tidelock.sim.call[]
---@param is lint.module?
---@param wrong string[]
---@param notes string[]
---@return string[] wrong, string[] notes
function calls.add_tolerated(list, is, wrong, notes)
  local errors, said = {}, { unpack(wrong) }
  for _, text in ipairs(notes) do said[#said + 1] = text end
  for _, call in ipairs(list) do
    for _, message in ipairs(call.errors) do errors[#errors + 1] = { name = call.name, message = message } end
  end
  for _, one in ipairs(is and trial.tolerated(is, errors, said) or {}) do notes[#notes + 1] = lint_service.text(one) end
  return wrong, notes
end

--- Reports timers, flows, `done`, on_expire and on_session_end that no seed has run.
---@param shape table what the service declares (tidelock.deploy)
---@param sums table of all seeds
---@return string[] notes
function calls.idle_timers(shape, sums)
  local notes = {}
  local function look(name, text, prefix)
    if sums.timers[shape.name .. '.' .. (prefix or '') .. name] then return end
    notes[#notes + 1] = ('%s in %d seed%s of some %d simulated seconds; a spec can let more time pass '
      .. '(tidelock help testing)'):format(text:format(name), sums.seeds, sums.seeds == 1 and '' or 's', sums.ms / 1000 / sums.seeds)
  end
  for timer in pairs(shape.timers or {}) do look(timer, 'timer %s never fired') end
  for _, name in ipairs { 'on_expire', 'on_session_end' } do if shape[name] then look(name, '%s never ran') end end
  for task, has_done in pairs(shape.done_of_tasks) do if has_done then look(task, 'done of the task %s never ran', '_done.') end end
  for flow in pairs(shape.flows) do look(flow, 'the flow %s never ran', '_flow.') end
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
