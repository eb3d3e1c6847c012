-- deploys/taken_back.lua: a new cluster begins with a snapshot from before a deploy, while the migration of that deploy goes on. Its clients
-- must not be told that it is done, though an earlier migration of the mount has succeeded.
local c = require 'tidelock.cluster' { mode = 'sim', nodes = 3, machines = { tenant = 'spec/sim/deploys/first.lua' } }

local function deploy(label) return c:deploy('tenant=spec/sim/deploys/' .. label .. '.lua') end

c:leader()
for i = 1, 200 do assert(c:call('tenant.put', 'k' .. i)) end
assert(deploy 'in_steps')
assert(deploy 'back_at_once')
c:slow(1, { snapshots = 200 })
local from
local one = c:go(function()
  for i = 1, 20 do assert(c:call('tenant.put', 'k' .. i)) end
  from = c:leader():status().applied
  return deploy 'in_steps_2'
end)
local other = c:go(function() -- waits for the same migration
  c:wait('the migration', 5000, function() return from and c:leader():status().service.migration end)
  return deploy 'in_steps_2'
end)
assert(c:restore(1).index <= from, 'the snapshot has the deploy')
for _, task in ipairs { one, other } do
  local answer, err = task:wait()
  print(answer and 'done' or err.definite and 'refused' or 'unknown')
end
print(c:query 'tenant.count'[2])
