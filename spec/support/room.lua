-- spec/support/room.lua: whole nodes with little room on their disks (spec/support/replicas.lua).
local core = require 'spec.support.core'
local W = require 'spec.support.replicas'
local C = W.C

local MB = 1024 * 1024

local room = { MB = MB }

-- As a node is started: a snapshot after much log, and much of the log kept behind it.
room.DEFAULTS = { bytes = 64 * MB, keep = 100000, keep_bytes = 512 * MB }

room.service = [[ return { name = 'counter', version = 1, state = { count = 'map' }, commands = {
  add = { args = 'name n:int=1', run = function(ctx, name, n) return ctx.db.count:add(name, n) end },
  keep = function(ctx, k, v) ctx.db.count:put(k, v) end },
  queries = { value = { args = 'name', run = function(ctx, name) return ctx.db.count:get(name) or 0 end } } } ]]

local function disk(w, node) return C.replica_world_disk(w.world, node) end

-- The disk of a node, for the functions of sim_disk.
room.disk = disk

-- How many bytes are on the disk of a node. The next file of its log does not count: a node reckons with that, made or not.
function room.disk_bytes(w, node)
  local spare = room.has_file(w, node, 'log-spare') and #require('spec.support.log_files').read(disk(w, node), 'log-spare') or 0
  return tonumber(C.replica_world_disk_bytes(w.world, node)) - spare
end

-- Gives the volume of a node another size, in bytes; 0: it has no bound.
function room.small(w, node, bytes) C.sim_disk_set_size(disk(w, node), bytes) end

-- Starts nodes with these options of W.new. size: bytes of each node's volume; nil: no bound. -> the world, once a leader serves
function room.world(more, size)
  local o = { segment_bytes = 64 * 1024, snapshot_ms_max = 20, snapshots = {} }
  for k, v in pairs(room.DEFAULTS) do o.snapshots[k] = v end
  for k, v in pairs(more or {}) do o[k] = v end
  local w = W.new(o)
  for i = 0, w.nodes - 1 do room.small(w, i, size or 0) end
  w:start_all()
  w:ready()
  return w
end

function room.has_file(w, node, name)
  local file = core.ffi.new('struct disk_file *[1]')
  local d = disk(w, node)
  if tonumber(d.open(d, name, 0, file)) ~= 0 then return false end
  d.close(d, file[0])
  return true
end

return room
