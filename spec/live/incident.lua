-- incident.lua FILE: real nodes under load lose their leader by a partition while a migration runs. Writes the incident to FILE, and prints
-- what `tidelock incident --json` said, and then the two leaders.
--
-- A node that stands still for a moment must not change the outcome. So the recorders take nothing below 1.5 s for an event. And no command is
-- under way when the migration begins or ends, or when the links return: milliseconds would decide whether it runs. The cut and the election
-- come under load. spec/sim/incidents/seeds.lua has load at all these moments.
local sys, wire = require 'tidelock.sys', require 'tidelock.wire'

local c = require 'tidelock.cluster' { nodes = 3, machines = { tally = 'spec/sim/incidents/tally.lua' }, timeout = 60000,
  flags = { '--heartbeat', '500', '--election', '3000' } }
assert(c:call('tally.add', 1, 1))

local sent = 0

-- Sends commands to each node while during() runs, and until each has answered three more. refuses(id): whether that node serves none now
local function under_load(refuses, during)
  local over, clients = false, {}
  for id = 1, 3 do
    clients[id] = c:go(function()
      local client, left = c:node(id):client(60000), 3
      while left > 0 do
        sent, left = sent + 1, over and left - 1 or left
        client:attempt('tally.add', wire.pack { sent % 5 + 1, sent }, { timeout_ms = refuses(id) and 200 or 50000 }, client.now() + 60000, {})
        c:sleep(40)
      end
      client:close()
    end)
  end
  if during then during() end
  over = true
  for _, client in ipairs(clients) do client:wait() end
end

local function none() return false end
local function all() return true end

local function some_commands()
  local before = sent
  c:wait('some commands', 60000, function() return sent > before + 20 end)
end

under_load(none, some_commands)

c:slow { links = 100 } -- the migration has 100 steps, and each crosses a link twice
local deploying = c:go(function() return c:deploy('tally=spec/sim/incidents/tally_v2.lua') end)
local old = c:wait('a migration', 60000, function()
  local leader = c:leader()
  local migration = ((leader:status() or {}).service or {}).migration
  return migration and migration.steps >= 3 and leader
end)
local new
under_load(all, function()
  c:partition({ old }, 'rest')
  new = c:wait_leader { not_node = old, within = 60000 }
end)
c:slow { links = 0 }
c:wait('the end of the migration', 60000, function()
  local status = new:status()
  return status and status.service.mounts.tally.version == 2 and not status.service.migration
end)
under_load(function(id) return id == old.id end)
c:heal()
deploying:wait()
under_load(none, some_commands)
c:wait_equal()

io.stdout:flush()
assert(os.execute(('%s incident %s --json --timeout 60000 --to %s'):format(sys.exe(), arg[1], c.to)) == 0)
print(old.id, new.id)
