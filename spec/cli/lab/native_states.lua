-- spec/cli/lab/native_states.lua: says how the binary's cores stand after each line of some scenarios, for wasm.mjs beside it.
--
--   tidelock run spec/cli/lab/native_states.lua FOLDER FILE...     writes FOLDER/NAME.states: for each line its number, a blank, and JSON
local record, wire = require 'tools.sim.scenario.record', require 'tidelock.wire'

local MESSAGES = 3 -- of each way

local function state_of(s, count)
  local nodes, messages = {}, {}
  for id = 1, count do
    local now = s:status(id)
    local kept = now.up and now or now.disk
    nodes[id] = { role = now.role or 'down', term = kept.term, voted = kept.voted, base = kept.base, log = table.concat(kept.log, ' '),
      leader = now.leader, commit = now.commit, durable = now.durable, waiting = now.waiting, wakeIn = s:wake_in(id) }
  end
  for _, way in ipairs(s:busy_ways()) do
    for place = 1, math.min(way[3], MESSAGES) do
      local message = s:message(way[1], way[2], place)
      message.entries = message.entries and table.concat(message.entries, ' ')
      messages[#messages + 1] = message
    end
  end
  return wire.pack_json(wire.pack { nodes = nodes, messages = messages[1] and messages, committed = s:committed() })
end

for i = 2, #arg do
  local out = assert(io.open(('%s/%s.states'):format(arg[1], arg[i]:match '([^/]*)%.txt$'), 'w'))
  local count = 3
  for line in io.lines(arg[i]) do count = tonumber(line:match '^nodes (%d)') or count end
  local lesson, why, failed = record.lesson(arg[i], { after_line = function(s, number) out:write(number, ' ', state_of(s, count), '\n') end })
  assert(lesson and not failed, failed or why)
  out:close()
end
