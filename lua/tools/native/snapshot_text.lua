-- tools/native/snapshot_text.lua: c:snapshot_text, which reads what the cluster's format has written into a node's snapshot.
local machine, native = require 'tools.native.machine', require 'tools.native'
local ffi, C = native.ffi, native.C

---@param disk ffi.cdata*
---@return string? text
---@return string? why
local function read(disk)
  local index, count, name = ffi.new 'raft_index[1]', ffi.new 'size_t[1]', ffi.new('char[?]', C.DISK_NAME_MAX)
  if C.snapshot_list(disk, index, 1, count) ~= C.STATUS_OK or count[0] == 0 then return nil, 'the node has no snapshot' end
  C.snapshot_name(name, index[0])
  local why = native.buffer()
  if C.snapshot_check(disk, name, nil, why) ~= C.STATUS_OK then return nil, native.text(why) end
  return machine.format_output(disk, name)
end

--- Returns the services' rows in the node's newest snapshot.
---@param node table
---@return string? text
---@return string? why
return function(node)
  if node.world then return read(C.replica_world_disk(node.world.w, node.world.numbers[node.id])) end
  local disk, why = ffi.new 'struct disk *[1]', native.buffer()
  if C.disk_posix_open(node.data, false, false, disk, why) ~= C.STATUS_OK then return nil, native.text(why) end
  local text, problem = read(disk[0])
  disk[0].free(disk[0])
  return text, problem
end
