-- tools/check/trial_watch.lua: repeats calls of a trial on hosts that watch lines and copies of rows, and lets every schedule run.
local machine, test, wire = require 'tools.native.machine', require 'tidelock.test', require 'tidelock.wire'

local watch = {}

local HOUR = 3600000
local JUMPS = { 60000, HOUR, 24 * HOUR, 31 * 24 * HOUR, 366 * 24 * HOUR } -- ms; the last one reaches every schedule
local DUE_MAX = 50 -- entries of one jump
local SPENT_MAX = 5e6 -- instructions of one run: each takes some hundred times as long while lines are watched

---@class lint.trial.place where a service refused a call
---@field refusal lint.trial.refusal
---@field file string? of the line that ran last
---@field line integer
---@field reached integer the line of the command's own function that ran last; 0: none did

---@class lint.trial.seen
---@field lost table<string, { call: string?, file: string, line: integer, map: string?, text: string, wrote: boolean }> changes that got into
--- no row, by place; wrote: the same call wrote to other rows
---@field failed table<string, { count: integer, text: string, code: string, fresh: boolean }> timers whose last run failed, by 'm.fine'; count:
--- of the runs that were looked at; fresh: also without any call

-- Runs steps again, up to number `ends`, or until they have cost too much. each: gets the host and the number of the step that ran. Returns
-- the host.
local function run_again(bundles, seed, steps, ends, each)
  local h = test.host_of(bundles, { seed = seed, copies = true })
  for i = 1, ends do
    if h.machine:spent() > SPENT_MAX then break end
    h.clock = steps[i].at
    h:step(steps[i])
    each(h, i)
  end
  return h
end

-- --- refusals --------------------------------------------------------------------------------------------------------------------

-- True if a call that was refused at `one` got further than one that was refused at `other`, or says more.
local function is_further(one, other)
  if one.reached ~= other.reached then return one.reached > other.reached end
  if one.line ~= other.line then return one.line > other.line end
  if one.refusal.weight ~= other.refusal.weight then return one.refusal.weight > other.refusal.weight end
  return one.refusal.count > other.refusal.count
end

-- Does the work of watch.furthest.
local function furthest(bundles, refusals)
  local best, states, seeds = nil, {}, {}
  for _, refusal in ipairs(refusals) do
    for _, call in ipairs(refusal.calls) do
      local state = states[call.seed]
      if not state then
        state = { steps = call.steps, ends = 0, refused = {} }
        states[call.seed], seeds[#seeds + 1] = state, call.seed
      end
      state.refused[call.at], state.ends = refusal, math.max(state.ends, call.at)
    end
  end
  for _, seed in ipairs(seeds) do
    local state = states[seed]
    run_again(bundles, seed, state.steps, state.ends, function(h, i)
      if not state.refused[i] then return end
      local file, line = (h.machine:last_line() or ''):match '^(.*):(%d+)$'
      local place = { refusal = state.refused[i], file = file, line = tonumber(line) or 0, reached = h.machine:reached_line() }
      if not best or is_further(place, best) then best = place end
    end):close()
  end
  return best
end

--- Returns where the refused calls of a command got furthest in its code. Those that were refused earlier got past, some time.
---@param bundles table<string, string>
---@param refusals lint.trial.refusal[]
---@return lint.trial.place? nil: there are no refusals
function watch.furthest(bundles, refusals) return machine.silently(furthest, bundles, refusals) end

--- Returns the refusals of a command, sorted by their texts.
--- Those that name a number which only a search sends are left out, if there are others.
---@param sought lint.trial.sought
---@return lint.trial.refusal[]
function watch.refusals_of(sought)
  local shapes, out = {}, {}
  for shape in pairs(sought.refusals) do shapes[#shapes + 1] = shape end
  table.sort(shapes)
  for _, shape in ipairs(shapes) do
    if not sought.refusals[shape].text:find '%de%+%d' then out[#out + 1] = sought.refusals[shape] end
  end
  for _, shape in ipairs(#out == 0 and shapes or {}) do out[#out + 1] = sought.refusals[shape] end
  return out
end

--- Returns where the calls of a command got furthest, as watch.furthest does. Keeps the answer.
---@param bundles table<string, string>
---@param sought lint.trial.sought
---@return lint.trial.place?
function watch.place(bundles, sought)
  if sought.place == nil then sought.place = watch.furthest(bundles, watch.refusals_of(sought)) or false end
  return sought.place or nil
end

-- --- lost changes and timers -------------------------------------------------------------------------------------------------------

-- Notes a change that got into no row, as a spec would report it. rows: those before the call
local function look_at_copies(h, seen, call, rows)
  local remark = h.machine:remark()
  local file, line, text = (remark or 'note: '):match '^([^:\n]+):(%d+): (.*)$'
  if not file or remark:find '^note: ' then return end
  local place = file .. ':' .. line
  local one = seen.lost[place] or { call = call, file = file, line = tonumber(line), text = text, wrote = false,
    map = text:match 'copy of a row that ([%w_]+) gave' }
  seen.lost[place], one.wrote = one, one.wrote or h.machine:rows() ~= rows
end

-- Lets time pass until every schedule has run. Returns the timers whose last run failed: { ['m.fine'] = { code, message } }.
local function pass_time(h, seen)
  local failed, well = {}, {}
  for _, ms in ipairs(JUMPS) do
    h.clock = h.clock + ms
    for _ = 1, DUE_MAX do
      local due, rows = h.machine:next_due(), h.machine:rows()
      if not due or due > h.clock then break end
      h:step { op = 'due' }
      look_at_copies(h, seen, nil, rows)
    end
    local now = {}
    for _, one in ipairs(select(2, wire.unpack(h.machine:info())).failures) do now[one.what:match '^the timer (.*)$' or ''] = one end
    for name in pairs(failed) do well[name] = well[name] or not now[name] end
    failed = now
  end
  for name in pairs(well) do failed[name] = not well[name] and failed[name] or nil end
  return failed
end

-- Does the work of watch.run.
local function run(bundles, runs)
  local seen = { lost = {}, failed = {} }
  for number = 0, #runs do
    local one, rows = runs[number] or { seed = 1, steps = {} }, ''
    local h = run_again(bundles, one.seed, one.steps, one.at or #one.steps, function(h, i)
      look_at_copies(h, seen, one.steps[i].name, rows)
      rows = h.machine:rows()
    end)
    for name, failure in pairs(pass_time(h, seen)) do
      local timer = seen.failed[name] or { count = 0, fresh = number == 0 }
      seen.failed[name], timer.count, timer.code, timer.text = timer, timer.count + (number > 0 and 1 or 0), failure.code, failure.message
    end
    h:close()
  end
  return seen
end

--- Repeats runs, and lets time pass at the end of each, and once without any steps.
---@param bundles table<string, string>
---@param runs { seed: integer, steps: table[], at: integer? }[] at: the last step
---@return lint.trial.seen
function watch.run(bundles, runs) return machine.silently(run, bundles, runs) end

return watch
