-- spec/support/simulated_status.lua: what `tidelock status` reports about a simulated cluster. The nodes' answers and the summary
-- (lua/cli/overview.lua) are the real ones; this file replaces only the sockets and the clock of lua/cli/status.lua.
local core = require 'spec.support.core'
local C, ffi = core.load('tools/sim/cluster/world.h', 'wire/problems.h', 'wire/request.h'), core.ffi
package.path = './lua/?.lua;' .. package.path
package.loaded['tidelock.wire'] = package.loaded['tidelock.wire'] or dofile 'src/package/client/tidelock/wire.lua'
local overview, wire = require 'cli.overview', require 'tidelock.wire'

local READ_MS, PATIENCE_MS, PAUSE_MS = 1000, 2500, 50

local function run(world, ms)
  local broken = C.replica_world_run(world, ms)
  if broken ~= nil then error(ffi.string(broken), 0) end
end

local function gather(world, nodes)
  local list = {}
  for id = 1, nodes do
    local process, node = C.replica_world_look(world, id - 1), { down = true }
    if process.up and not process.paused then
      local status, problems = core.buffer(), core.buffer()
      C.replica_world_pack_status(world, id - 1, status)
      local packed = core.buffer_text(status)
      C.problems_pack(core.slice(packed), core.slice '', problems)
      node = select(2, assert(wire.unpack(packed)))
      node.problems = select(2, assert(wire.unpack(core.buffer_text(problems))))
    end
    node.id, node.address, node.voter = id, 'h:' .. id, true
    list[id] = node
  end
  return list
end

local function is_led(world, list)
  local read = ffi.new('struct request', { name = core.slice 'tidelock.members', args = core.slice '\144', timeout_ms = READ_MS,
    forward = true, query_only = true })
  local asked, confirmed = {}, false
  for _, node in ipairs(list) do asked[#asked + 1] = not node.down and C.replica_world_ask(world, node.id - 1, read) or nil end
  run(world, READ_MS)
  for _, request in ipairs(asked) do confirmed = confirmed or C.replica_world_reply(world, request).ok end
  return confirmed
end

local function examine(world, nodes)
  local list = gather(world, nodes)
  if not overview.is_in_doubt(list) then return list end
  local confirmed = is_led(world, list)
  list = gather(world, nodes)
  if not confirmed and not overview.is_in_doubt(list) then return list end
  return list, confirmed
end

-- All nodes must be voters. -> the result of overview.of
return function(world, nodes)
  local deadline = C.replica_world_now(world) + PATIENCE_MS
  while true do
    local list, confirmed = examine(world, nodes)
    if not overview.will_pass(list, confirmed) or C.replica_world_now(world) >= deadline then return overview.of(list, confirmed) end
    run(world, PAUSE_MS)
  end
end
