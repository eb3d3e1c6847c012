-- tools/sim/work_summary.lua: what became of tasks and flows in seeds of the simulator.
local escape, sorted, wire = require 'internal.escape', require 'internal.names'.sorted, require 'tidelock.wire'

local summary = {}

local SIGNALS_SHOWN = 8

---@class tidelock.sim.endings
---@field ok integer
---@field error integer
---@field cancelled integer
---@field example? string one of the errors
---@field codes? table<string, integer> the errors by code

---@class tidelock.sim.work
---@field flows table<string, tidelock.sim.endings> by MOUNT.FLOW
---@field open integer flows at the end
---@field failed integer flows at the end
---@field unhandled integer flows that ended with unhandled signals
---@field signals? table<string, true> the names of such signals
---@field unknown integer tasks that ended with an unknown outcome
---@field late integer results that came after that
---@field wait_ms integer the longest time for which a task was ready during the faults

---@param err { code: string, message?: string }
---@return string
function summary.example(err) return (err.message or '') == '' and err.code or err.code .. ': ' .. err.message end

-- Counts the errors of one sample by MOUNT.FLOW and code. An error is also told if its flow fails instead of ending, or if the ending
-- is undone, so the replicated count of endings says how many of them count.
---@param codes table<string, table<string, integer>>
---@param counted table<string, integer> the sum of each flow's codes
---@param errors { mount: string, flow: string, code: string }[]
---@param counts table<string, table> by mount
local function count_codes(codes, counted, errors, counts)
  for i = #errors, 1, -1 do
    local err = errors[i]
    local name, code = err.mount .. '.' .. err.flow, escape.line(err.code)
    local ended = counts[err.mount] and counts[err.mount].endings.total[err.flow].error or 0
    if (counted[name] or 0) < ended then
      counted[name] = (counted[name] or 0) + 1
      codes[name] = codes[name] or {}
      codes[name][code] = (codes[name][code] or 0) + 1
    end
  end
end

--- Returns the summary of one seed, and a service that has a failed flow. What is kept only for a time is counted when its number rises,
--- so the summary misses what appears in the entry in which something else expires.
---@param samples string a MessagePack list of service_work_samples
---@param fault_ms integer after this time the clocks jump, so waits are not measured
---@return tidelock.sim.work?, string? mount
function summary.of_seed(samples, fault_ms)
  local work = { flows = {}, open = 0, failed = 0, unhandled = 0, unknown = 0, late = 0, wait_ms = 0 }
  local list, kept, latest, examples, failed = select(2, wire.unpack(samples)), {}, {}, {}, nil
  local codes, counted = {}, {}
  local function count_rise(field, key, count)
    work[field], kept[field .. key] = work[field] + math.max(0, count - (kept[field .. key] or 0)), count
  end
  for _, rows in ipairs(table.remove(list)) do
    for _, row in ipairs(rows) do
      work.signals = work.signals or {}
      for _, signal in ipairs(row.unhandled) do work.signals[escape.line(signal.name)] = true end
    end
  end
  for i = 1, #list, 3 do
    count_codes(codes, counted, list[i + 2], list[i + 1])
    for mount, counts in pairs(list[i + 1]) do
      local err = counts.endings and counts.endings.last_error
      if counts.endings then
        latest[mount] = counts
        count_rise('unhandled', mount, counts.endings.unhandled)
      end
      if err then examples[mount .. '.' .. err.name] = summary.example(err) end
      for name, outcomes in pairs(counts.outcomes or {}) do
        count_rise('unknown', mount .. '.' .. name, outcomes.unknown)
        count_rise('late', mount .. '.' .. name, outcomes.late)
        if list[i] <= list[1] + fault_ms then work.wait_ms = math.max(work.wait_ms, list[i] - (counts.ready_since[name] or list[i])) end
      end
    end
  end
  for _, mount in ipairs(sorted(latest)) do
    local flows = latest[mount].flows
    work.open, work.failed, failed = work.open + flows.open, work.failed + flows.failed, failed or flows.failed > 0 and mount or nil
    for name, ended in pairs(latest[mount].endings.total) do
      work.flows[mount .. '.' .. name], ended.example = ended, examples[mount .. '.' .. name]
      ended.codes = codes[mount .. '.' .. name]
    end
  end
  return next(latest) and work, failed
end

--- Adds one seed's summary to `sum`, and returns that.
---@param sum table
---@param work table
---@return tidelock.sim.work
function summary.add(sum, work)
  for field, value in pairs(work) do
    if field == 'wait_ms' and type(value) == 'number' then sum[field] = math.max(sum[field] or 0, value)
    elseif type(value) == 'table' then sum[field] = summary.add(sum[field] or {}, value)
    elseif type(value) == 'number' then sum[field] = (sum[field] or 0) + value
    else sum[field] = sum[field] or value end
  end
  return sum
end

---@param work tidelock.sim.work
---@return string
function summary.text(work)
  local lines, signals = {}, sorted(work.signals or {})
  if signals[SIGNALS_SHOWN + 1] then signals[SIGNALS_SHOWN + 1] = '...' end
  for i, name in ipairs(sorted(work.flows)) do
    local flow = work.flows[name]
    lines[i] = escape.line(('%9d %9d %9d  %s%s'):format(flow.ok, flow.error, flow.cancelled, name,
      flow.example and (' (%s)'):format(flow.example) or ''))
  end
  if lines[1] then
    table.insert(lines, 1, ('%9s %9s %9s'):format('ended ok', 'error', 'cancelled'))
    lines[#lines + 1] = ('flows: %d still open, %d failed, %d ended with unhandled signals'):format(work.open, work.failed, work.unhandled)
      .. (signals[1] and ': ' .. table.concat(signals, ', ', 1, math.min(#signals, SIGNALS_SHOWN + 1)) or '')
  end
  lines[#lines + 1] = ('tasks: %d unknown outcomes, %d late results; the oldest ready task waited %d ms\n'):format(work.unknown, work.late,
    work.wait_ms)
  return table.concat(lines, '\n')
end

--- Returns a note for each flow that has ended with errors, with their number by code.
---@param work tidelock.sim.work
---@return string[]
function summary.notes(work)
  local notes = {}
  for _, name in ipairs(sorted(work.flows)) do
    local flow, parts = work.flows[name], {}
    for i, code in ipairs(sorted(flow.codes or {})) do parts[i] = ('%d %s'):format(flow.codes[code], code) end
    if parts[1] then
      local noun = flow.error == 1 and 'flow' or 'flows'
      notes[#notes + 1] = ('%d %s of %s ended with an error: %s'):format(flow.error, noun, name, table.concat(parts, ', '))
    end
  end
  return notes
end

return summary
