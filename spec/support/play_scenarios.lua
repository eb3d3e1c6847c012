-- spec/support/play_scenarios.lua: plays scenarios in one process, and says what `tidelock sim` would for each.
--
--   tidelock run spec/support/play_scenarios.lua FILE...     a line for each: FILE, and why it failed, if it did
local scenario = require 'tools.sim.scenario'
for _, path in ipairs(arg) do
  local ok, _, why = scenario.run(path)
  print(path .. ' ' .. (ok and 'ok' or why:gsub('\n', ' / ')))
  io.stdout:flush() -- the next one may end the process
end
