-- incident.lua FILE: real nodes under load lose their leader by a partition while a migration runs. Writes the incident to FILE, and prints
-- what `tidelock incident --json` said, and then the two leaders.
local sys, wire = require 'tidelock.sys', require 'tidelock.wire'

local c = require 'tidelock.cluster' { nodes = 3, machines = { tally = 'spec/sim/incidents/tally.lua' }, timeout = 60000 }
assert(c:call('tally.add', 1, 1))

local over, sent, clients = false, 0, {}
for id = 1, 3 do
  clients[id] = c:go(function()
    local client = c:node(id):client(500)
    while not over do
      sent = sent + 1
      client:attempt('tally.add', wire.pack { sent % 5 + 1, sent }, { timeout_ms = 500 }, client.now() + 60000, {})
      c:sleep(40)
    end
    client:close()
  end)
end
c:wait('some commands', 60000, function() return sent > 20 end)

c:slow { links = 60 } -- the migration has 100 steps, and each crosses a link twice
local deploying = c:go(function() return c:deploy('tally=spec/sim/incidents/tally_v2.lua') end)
local old = c:wait('a migration', 60000, function()
  local leader = c:leader()
  local migration = ((leader:status() or {}).service or {}).migration
  return migration and migration.steps >= 3 and leader
end)
c:partition({ old }, 'rest')
c:slow { links = 0 }
local new = c:wait_leader { not_node = old, within = 60000 }
c:wait('the end of the migration', 60000, function()
  local status = new:status()
  return status and status.service.mounts.tally.version == 2 and not status.service.migration
end)
c:heal()
deploying:wait()
local before = sent
c:wait('more commands', 60000, function() return sent > before + 20 end)
over = true
for _, client in ipairs(clients) do client:wait() end
c:wait_equal()

io.stdout:flush()
assert(os.execute(('%s incident %s --json --timeout 60000 --to %s'):format(sys.exe(), arg[1], c.to)) == 0)
print(old.id, new.id)
