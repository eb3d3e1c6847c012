-- The case of instructions.lua in which clients with sessions follow rooms of ten by live queries. rooms_load.mjs is the clients.
local measure = require 'measure'

local ROOMS, SEATS = 5, 10
local COMMANDS = math.ceil(measure.setting('REQUESTS', 20000) / 20) -- each costs about as much as 20 plain writes
local clients

--- Returns the number of commands that have run.
---@param c tidelock.client
---@return integer
local function said(c)
  local sum = 0
  for room = 0, ROOMS - 1 do
    for _, seat in ipairs(assert(c:call('rooms.room', room))) do sum = sum + seat.count end
  end
  return sum
end

---@type bench.case
return {
  name = 'command with a session and a live query, rooms of ten', service = 'spec/bench/rooms.lua', requests = COMMANDS,
  fill = function(_, c)
    measure.output 'sh spec/support/npm/install.sh'
    local addresses = table.concat(assert(c:call 'tidelock.ping').addresses, ' ')
    clients = assert(io.popen(('node spec/bench/rooms_load.mjs %d %s'):format(ROOMS, addresses), 'w'))
    measure.wait('each client has written', 120, function() return said(c) == ROOMS * SEATS end)
  end,
  run = function(_, c)
    clients:write(COMMANDS)
    clients:close()
    assert(said(c) == ROOMS * SEATS + COMMANDS, 'the clients have not run all their commands')
  end,
}
