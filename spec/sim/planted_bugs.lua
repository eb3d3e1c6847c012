-- sim/planted_bugs.lua: the planted bugs, and what finds each. `make bugs` plants them one at a time (sim/find_planted_bugs.lua).
--
-- A row has the name that stands in PLANTED_BUG(name) (src/base/planted_bug.h), what the code does wrong then, and what finds it: a seed of
-- the simulator, or spec files. A name stands in one place of src/, or its row says in how many: so none comes to mean two things. A row
-- begins with its name, where the Makefile looks for it. Each subject has a file of its own beside this one.
local subjects = {
  'brief', 'client', 'cost', 'deploy', 'disk', 'door', 'index', 'join', 'key', 'live', 'map', 'member', 'mend', 'packing', 'page', 'raft',
  'recorder', 'removed', 'request', 'room', 'row', 'schedule', 'service', 'snapshot', 'state', 'store', 'tester',
}

local rows = {}
for _, subject in ipairs(subjects) do
  for _, row in ipairs(require('spec.sim.planted_' .. subject .. '_bugs')) do rows[#rows + 1] = row end
end
return rows
