-- A talk for crowded.mjs: pictures with little room, a paused leader and a joint configuration. The argument is the report's file.
local c = require 'tidelock.cluster' { mode = 'sim', nodes = 6, founders = 3, machines = { kv = 'examples/kv.lua' } }
c:show('kv.get', 'colour')
assert(c:change_members { add = 4 })
c:start(4)
assert(c:with { name = 'Ann' }:call('kv.set', 'colour', 'green'))
assert(c:with { name = 'Bob' }:query('kv.get', 'colour'))
assert(not c:with { name = 'Cleo at the back door' }:query('kv.get', 'size'))
c:wait_equal()
c:sleep(500)
c:display { file = 'examples/poll.lua', block = 'vote =' }
for _, focus in ipairs { 'nodes', 'nodes logs', 'nodes code', 'nodes code logs', 'nodes calls events', 'nodes logs timeline' } do
  c:step(focus, nil, { focus = focus })
  c:prompt(focus)
end

local leader = c:leader()
local stays, leaves = leader.id % 3 + 1, (leader.id + 1) % 3 + 1
c:pause(stays)
c:kill(4) -- the new voters have no majority, so the configuration stays joint
c:change_members({ promote = { 4 }, demote = { leaves } }, { force = true, timeout = 100 })
leader:pause()
for _, focus in ipairs { 'nodes', 'nodes logs' } do
  c:step(focus, nil, { focus = focus })
  c:prompt('joint, ' .. focus)
end
c:report { html = ... }
