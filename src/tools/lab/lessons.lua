-- tools/lab/lessons.lua: records the lessons of the lab, for lab.mk.
--
--   tidelock run src/tools/lab/lessons.lua FOLDER FILE...     writes FOLDER/lessons/NAME.json for each, and their list, FOLDER/lessons.json
--
-- A scenario that fails is a lesson up to there, and an invalid one is left out: the specs tell of both, and they need this build for that.
local record, json = require 'tools.sim.scenario.record', require 'tidelock.json'

-- These come first, in this order. As in the tour, each comment begins a step, and explains it.
local RECOMMENDED = { elect = { 1, 'An election' }, split_vote = { 2, 'A split vote' }, cut_off_leader = { 3, 'A leader that is cut off' },
  figure_7 = { 4, 'Logs that differ' } }

local function write(path, text)
  local file = assert(io.open(arg[1] .. '/' .. path, 'w'))
  assert(file:write(text))
  assert(file:close())
end

local list = {}
for i = 2, #arg do
  local name, tour = arg[i]:match '([^/]*)%.txt$', arg[i]:find '/tour/' ~= nil
  local rank, label = unpack(RECOMMENDED[name] or { false, (name:gsub('^s?%d+_', ''):gsub('_', ' ')) })
  local lesson, title = record.lesson(arg[i], { by_paragraphs = tour or rank })
  if lesson then
    write('lessons/' .. name .. '.json', lesson)
    list[#list + 1] = { name = name, title = title, tour = tour, rank = rank or nil, label = tour and assert(title):gsub('%.$', '') or label }
  end
end
write('lessons.json', json.encode(list))
