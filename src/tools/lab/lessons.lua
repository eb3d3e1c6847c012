-- tools/lab/lessons.lua: records the lessons of the lab, for lab.mk.
--
--   tidelock run src/tools/lab/lessons.lua FOLDER FILE...     writes FOLDER/lessons/NAME.json for each, and their list, FOLDER/lessons.json
--
-- A scenario that fails is a lesson up to there, and an invalid one is left out: the specs tell of both, and they need this build for that.
local record, json = require 'tools.sim.scenario.record', require 'tidelock.json'

local function write(path, text)
  local file = assert(io.open(arg[1] .. '/' .. path, 'w'))
  assert(file:write(text))
  assert(file:close())
end

local list = {}
for i = 2, #arg do
  local name, tour = arg[i]:match '([^/]*)%.txt$', arg[i]:find '/tour/' ~= nil
  local lesson, title = record.lesson(arg[i], { by_paragraphs = tour })
  if lesson then
    write('lessons/' .. name .. '.json', lesson)
    list[#list + 1] = { name = name, title = title, tour = tour }
  end
end
write('lessons.json', json.encode(list))
