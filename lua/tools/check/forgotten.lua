-- tools/check/forgotten.lua: looks for a call whose answer or rows show that an earlier command's write to the module was forgotten.
--
-- It asks the same call twice: once as a node would, and once with the module as the command has left it. A memo gives the same answer both
-- times. A cache of rows may not, so the answers must differ both when the command's rows are kept and when they are rolled back: a cache that
-- the command made stale differs only in the first case, and one that it updated only in the second.
local test, wire = require 'tidelock.test', require 'tidelock.wire'

local LATER_MAX = 12 -- calls that are asked after each command
local SPENT_MAX = 60e6 -- instructions of one run

-- Runs a call, and rolls it back. Returns its packed answer or error; nil: it crashed, as a kept ctx makes it do.
local function answer_of(h, step)
  local ticket = step.ticket and wire.pack(step.ticket)
  local ok, answer
  if step.op == 'query' then ok, answer = h.machine:query(step.name, step.args, h.clock, ticket)
  else ok, answer = h.machine:try(step.name, step.args, ticket, h.clock) end
  if ok or answer and select(2, wire.unpack(answer)).code ~= 'SCRIPT_ERROR' then return answer end
end

-- Calls `write`. Returns whether `later` would answer otherwise if the module kept the writes.
local function differs(h, write, later)
  h.machine:keep_modules(true)
  write()
  local kept = answer_of(h, later)
  h.machine:keep_modules(false)
  local real = answer_of(h, later)
  return kept and real and kept ~= real
end

-- Applies the command at `at`. Returns a call that shows its forgotten write: the same again, or one of the next.
local function witness(h, steps, at, is_valid)
  local step = steps[at]
  for i = at, math.min(at + LATER_MAX, #steps) do
    if steps[i].name and is_valid(steps[i]) and differs(h, function() answer_of(h, step) end, steps[i]) then
      return differs(h, function() h:step(step) end, steps[i]) and steps[i] or nil
    end
  end
  h:step(step)
end

-- Returns the rows after the steps before `at`, then `first` with the command at `at`, and then that command again.
local function rows_after(bundles, run, at, first, keeps)
  local h, step = test.host_of(bundles, { seed = run.seed }), run.steps[at]
  for i = 1, at - 1 do
    h.clock = run.steps[i].at
    if run.steps[i].op ~= 'query' and not run.steps[i].err then h:step(run.steps[i]) end
  end
  h.clock = step.at
  h.machine:keep_modules(keeps)
  first(h, step)
  local rows = h:step(step) and h.machine:rows()
  h:close()
  return rows
end

-- Whether the command at `at`, if it is repeated, would write other rows if the module kept its writes.
local function shows_in_rows(bundles, run, at)
  for _, first in ipairs { answer_of, function(h, step) h:step(step) end } do
    local kept, real = rows_after(bundles, run, at, first, true), rows_after(bundles, run, at, first, false)
    if not (kept and real) or kept == real then return false end
  end
  return true
end

--- Repeats a run of tools/test/random_calls.lua.
---@param bundles table<string, string>
---@param run { seed: integer, steps: table[] }
---@param is_valid fun(step: table): boolean
---@param found fun(command: table, later: table) called for each pair of steps that shows a forgotten write
---@param is_suspect? fun(command: table): boolean, boolean? whether to examine a command, and also its rows, which is slow; nil: all
return function(bundles, run, is_valid, found, is_suspect)
  local h = test.host_of(bundles, { seed = run.seed })
  for at, step in ipairs(run.steps) do
    if h.machine:spent() > SPENT_MAX then break end
    h.clock = step.at
    local examines, with_rows = step.op == 'call' and step.ok and is_valid(step), nil
    if examines and is_suspect then examines, with_rows = is_suspect(step) end
    if examines then
      local later = witness(h, run.steps, at, is_valid) or with_rows and shows_in_rows(bundles, run, at) and step
      if later then found(step, later) end
    elseif not step.err then
      h:step(step)
    end
  end
  h:close()
end
