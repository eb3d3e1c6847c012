-- run.lua: the CPU time of ordinary Lua, reads, clients and tasks, each beside a peer. spec/bench/README.md describes the method.
--
--   make bench-paths      Settings by environment: ONLY=pattern SEED=0 REPS=5 rounds, SECS=0.1 a turn
--
-- rows/ lists what is measured. service/ runs in the nodes, and programs/ has the sides that are processes of their own.
package.path = 'spec/bench/?.lua;spec/bench/paths/service/?.lua;' .. package.path
local measure, report, setup = require 'measure', require 'report', require 'setup'

--- Repeats the work for at least `seconds`, checks its results, and returns the CPU seconds that it took each time.
---@alias paths.side fun(seconds: number): number

---@class paths.row
---@field work string
---@field peer string
---@field goal number? the highest ratio that we aim for
---@field start fun(s: paths.setup): paths.side, paths.side returns our side, and the peer's

local SEED, ROUNDS, TURN_S = measure.setting('SEED', 0), measure.setting('REPS', 5), measure.setting('SECS', 0.1)
local WARM_TURNS = 5 -- JavaScript needs over a thousand calls until its code is compiled
local inputs = require 'inputs'(SEED)

---@return paths.row[]
local function selected_rows()
  local rows = {}
  for _, group in ipairs { 'small_nodes', 'lua', 'clients', 'reads', 'tasks' } do
    for _, row in ipairs(require('rows.' .. group)(inputs)) do
      if row.work:find(os.getenv 'ONLY' or '') then table.insert(rows, row) end
    end
  end
  if #rows == 0 then error('ONLY matches no row; give a Lua pattern for the column "Work", such as ONLY=pairs', 0) end
  return rows
end

--- Lets the two sides take turns. Every second round goes backwards.
---@param ours paths.side
---@param theirs paths.side
---@return { ours: number, theirs: number, ratio: number }[] rounds
local function take_turns(ours, theirs)
  ours(WARM_TURNS * TURN_S)
  theirs(WARM_TURNS * TURN_S)
  local rounds = {}
  for i = 1, ROUNDS do
    local round = {}
    if i % 2 == 1 then round.ours = ours(TURN_S) end
    round.theirs = theirs(TURN_S)
    if i % 2 == 0 then round.ours = ours(TURN_S) end
    round.ratio = round.ours / round.theirs
    rounds[i] = round
  end
  return rounds
end

---@param number number
---@return string
local function rounded(number) return number >= 100 and report.thousands(number) or (number >= 10 and '%.1f' or '%.2f'):format(number) end

---@param row paths.row
local function print_row(row)
  local s = setup.new(inputs)
  local ok, rounds = pcall(function() return take_turns(row.start(s)) end)
  s:close()
  if not ok then error(('%s: %s'):format(row.work, tostring(rounds)), 0) end
  local function us(side) return rounded(report.spread(rounds, side) * 1e6) end
  local ratio, low, high = report.spread(rounds, 'ratio')
  local goal = row.goal and row.goal .. (ratio > row.goal and ', **missed**' or '') or ''
  report.row { row.work, us 'ours', row.peer, us 'theirs', ('**%s** (%s to %s)'):format(rounded(ratio), rounded(low), rounded(high)), goal }
  io.stdout:flush()
end

local rows, load_before = selected_rows(), measure.load_average()
report.head { 'Work', 'CPU, us', 'Peer', "Peer's CPU, us", 'Ratio', 'Goal' }
for _, row in ipairs(rows) do print_row(row) end
report.machine()
print(('- seed %d; medians of %d rounds of %g s (lowest to highest); load average %.1f before'):format(SEED, ROUNDS, TURN_S, load_before))
